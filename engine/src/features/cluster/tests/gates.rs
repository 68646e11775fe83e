//! The checks before commands, against recorded replies of Redis.

use alloc::format;

use super::{Disk, Server};
use crate::config::Config;

// The expected replies are those of Redis 7.0.15.

#[test]
fn stale_replica_refuses_data_commands() {
    const DOWN: &str =
        "-MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to \\'no\\'.";
    const READONLY: &str = "-READONLY You can\\'t write against a read only replica.";
    const ABORT: &str = "-EXECABORT Transaction discarded because of previous errors.";
    let mut server = Server::new(Config {
        replica_serve_stale_data: false,
        ..Config::default()
    });
    // Also for commands that arrive in the same read.
    assert_eq!(
        server.pipeline(&["REPLICAOF 127.0.0.1 1", "SET a 1"]),
        format!("+OK {READONLY}")
    );
    let replies =
        server.ask("GET a\nPING\nECHO a\nSET a 1\nMULTI\nGET a\nECHO a\nEXEC\nMULTI\nECHO a\nEXEC");
    let expected = [
        DOWN, DOWN, "$1 a", READONLY, "+OK", DOWN, "+QUEUED", ABORT, "+OK", "+QUEUED", "*1 $1 a",
    ];
    assert_eq!(replies, expected);
}

#[test]
fn writes_fail_with_too_few_replicas() {
    const FEW: &str = "-NOREPLICAS Not enough good replicas to write.";
    let mut server = Server::new(Config {
        min_replicas_to_write: 1,
        ..Config::default()
    });
    let replies = server.ask("SET a 1\nGET a\nMULTI\nSET a 1\nEXEC\nMULTI\nGET a\nEXEC");
    let abort = "-EXECABORT Transaction discarded because of previous errors.";
    let expected = [FEW, "$-1", "+OK", FEW, abort, "+OK", "+QUEUED", "*1 $-1"];
    assert_eq!(replies, expected);
}

#[test]
fn writes_and_pings_fail_after_a_failed_save() {
    const MISCONF: &str = "-MISCONF Redis is configured to save RDB snapshots, but it\\'s currently unable to \
                           persist to disk.";
    let mut server = Server::new(Config::default());
    assert_eq!(server.run("SET a 1"), "+OK");
    server.disk = Disk::Full;
    server.run("BGSAVE");
    server.advance(300);
    server.replies();
    for command in ["SET a 1", "PING", "PING x", "DEL a"] {
        let reply = server.run(command);
        assert!(reply.starts_with(MISCONF), "{command}: {reply}");
    }
    assert_eq!(server.run("GET a"), "$1 1");
    server.disk = Disk::Works;
    server.run("BGSAVE");
    server.advance(300);
    server.replies();
    assert_eq!(server.run("SET a 1"), "+OK");
}

/// The counts are those of Redis 8.8.0.
#[test]
fn commands_that_a_cluster_would_refuse_are_counted() {
    let mut server = Server::new(Config {
        cluster_compatibility_sample_ratio: 100,
        ..Config::default()
    });
    server.advance(100);
    for (command, count) in [
        ("GET a", 0),
        ("MGET a b", 1),
        ("MGET {a}1 {a}2", 0),
        ("SELECT 0", 0),
        ("SELECT 1", 1),
        ("SWAPDB 0 0", 1),
        ("MOVE a 2", 1),
        ("COPY a {a}b", 0),
        ("COPY a {a}b DB 1", 1),
        ("SORT a BY nosort GET #", 0),
        ("SORT a BY w_*", 1),
        ("SORT a BY w_{a}*", 0),
        ("EVAL \"return redis.call('mget', 'a', 'b')\" 0", 1),
    ] {
        let counted = |server: &mut Server| -> u64 {
            let stats = server.run("INFO stats");
            let (_, after) = stats.split_once("cluster_incompatible_ops:").unwrap();
            after.split(' ').next().unwrap().parse().unwrap()
        };
        let before = counted(&mut server);
        server.run(command);
        assert_eq!(counted(&mut server) - before, count, "{command}");
    }
    server.run("CONFIG SET cluster-compatibility-sample-ratio 0");
    assert!(
        !server
            .run("INFO stats")
            .contains("cluster_incompatible_ops")
    );
}
