//! When replies to CLUSTER commands wait for the disk, and what clients see when slots change.

use alloc::format;
use alloc::vec::Vec;

use super::{Disk, Server};
use crate::config::{AppendFsync, Config, DataConfig};
use crate::resp::{self, write_command};
use crate::testing::{conn, join, shown};

/// The nodes.conf of a replica whose primary does not answer.
const REPLICA: &str = "\
    1111111111111111111111111111111111111111 127.0.0.1:1@10001 master - 0 0 1 connected 0-16383\n\
    2222222222222222222222222222222222222222 127.0.0.1:21790@31790 myself,slave \
    1111111111111111111111111111111111111111 0 0 1 connected\n\
    vars currentEpoch 1 lastVoteEpoch 0\n";

fn replica() -> Server {
    let config = Config {
        port: 21790,
        appendonly: true,
        data: DataConfig {
            cluster_enabled: true,
            ..DataConfig::default()
        },
        ..Config::default()
    };
    Server::with_conf(config, REPLICA)
}

#[test]
fn nodes_conf_is_not_written_before_it_was_read() {
    let mut server = replica();
    server.disk = Disk::Hangs;
    server.advance(1000);
    assert_eq!(server.asked.len(), 1, "{:?}", server.asked);
    server.disk = Disk::Works;
    server.advance(1000);
    let name = "$40 2222222222222222222222222222222222222222";
    assert_eq!(server.run("CLUSTER MYID"), name);
    assert_eq!(server.run("GET a"), "-MOVED 15495 127.0.0.1:1");
}

#[test]
fn resetting_a_replica_deletes_its_data_durably() {
    let mut server = replica();
    server.advance(1000);
    assert!(!server.written.contains("FLUSHALL"));
    assert_eq!(server.run("CLUSTER RESET"), "+OK");
    server.advance(1000);
    assert!(server.written.contains("FLUSHALL"), "{}", server.written);
    assert!(server.run("ROLE").starts_with("*3 $6 master"));
}

#[test]
fn commands_reply_when_nodes_conf_is_durable() {
    let mut server = Server::cluster();
    server.disk = Disk::Hangs;
    assert_eq!(server.pipeline(&["CLUSTER BUMPEPOCH", "ECHO x"]), "");
    assert_eq!(server.run("CLUSTER SAVECONFIG"), "");
    server.disk = Disk::Works;
    server.settle();
    // Commands that arrived meanwhile are executed in the next turn.
    assert_eq!(server.replies(), "+BUMPED 1");
    assert_eq!(server.pipeline(&[]), "$1 x +OK");
}

/// Resharding sends thousands of these commands, one after another.
#[test]
fn setslot_replies_at_once_unless_the_epoch_changes() {
    let mut server = Server::cluster();
    server.disk = Disk::Hangs;
    let orders = ["CLUSTER ADDSLOTS 1 2", "CLUSTER DELSLOTS 1"];
    assert_eq!(server.ask(&orders.join("\n")), ["+OK", "+OK"]);
    assert_eq!(server.run("CLUSTER BUMPEPOCH"), "");
    server.disk = Disk::Works;
    server.settle();
    assert_eq!(server.replies(), "+BUMPED 1");
    server.disk = Disk::Hangs;
    assert_eq!(server.run("CLUSTER SETSLOT 2 STABLE"), "+OK");
}

#[test]
fn transactions_do_not_wait_for_the_disk() {
    let mut server = Server::cluster();
    server.disk = Disk::Hangs;
    let commands = [
        "MULTI",
        "CLUSTER ADDSLOTS 1",
        "CLUSTER SAVECONFIG",
        "EXEC",
        "ECHO x",
    ];
    let reply = server.pipeline(&commands);
    assert_eq!(reply, "+OK +QUEUED +QUEUED *2 +OK +OK $1 x");
}

#[test]
fn failed_saves_of_nodes_conf_are_retried_and_reported() {
    let mut server = Server::cluster();
    server.disk = Disk::Full;
    assert_eq!(server.run("CLUSTER BUMPEPOCH"), "+BUMPED 1");
    // The save is repeated after a second.
    assert_eq!(server.run("CLUSTER SAVECONFIG"), "");
    server.advance(1100);
    assert_eq!(
        server.replies(),
        "-ERR error saving the cluster node config: No space left on device"
    );
    server.disk = Disk::Works;
    assert_eq!(server.run("CLUSTER FLUSHSLOTS"), "");
    server.advance(1100);
    assert_eq!(server.replies(), "+OK");
    assert_eq!(server.run("CLUSTER SAVECONFIG"), "+OK");
}

#[test]
fn asking_applies_to_one_command() {
    let mut server = Server::cluster();
    let asking = |server: &Server| {
        let session = server.engine.state.sessions.clients.get(conn()).unwrap();
        session.is(crate::client::alert::ASKING)
    };
    for (command, holds) in [
        ("ASKING", true),
        ("ASKING", true),
        ("GET a", false),
        ("ASKING", true),
        ("NOSUCH", false),
        ("ASKING", true),
        ("MULTI", true),
        ("ECHO x", true),
        ("EXEC", false),
    ] {
        server.run(command);
        assert_eq!(asking(&server), holds, "after {command}");
    }
}

/// The nodes.conf of a primary that has all slots and knows a second primary.
const NEIGHBOURS: &str = "\
    1111111111111111111111111111111111111111 127.0.0.1:1@10001 master - 0 0 1 connected\n\
    2222222222222222222222222222222222222222 127.0.0.1:21790@31790 myself,master - 0 0 2 connected 0-16383\n\
    vars currentEpoch 2 lastVoteEpoch 0\n";

/// With `appendfsync always`, a crash must not restore the ownership of a slot whose keys have moved away. Nor may it open a
/// slot again whose move was cancelled: source and target would send clients to each other.
#[test]
fn an_owner_opens_and_closes_a_slot_durably_with_appendfsync_always() {
    let open = "CLUSTER SETSLOT 7 MIGRATING 1111111111111111111111111111111111111111";
    let keep = "CLUSTER SETSLOT 7 NODE 2222222222222222222222222222222222222222";
    let failed = "-ERR error saving the cluster node config: No space left on device";
    for order in [open, "CLUSTER SETSLOT 7 STABLE", keep] {
        for (policy, disk, reply) in [
            (AppendFsync::EverySec, Disk::Hangs, "+OK"),
            (AppendFsync::Always, Disk::Works, "+OK"),
            (AppendFsync::Always, Disk::FullForNodesConf, failed),
        ] {
            let config = Config {
                port: 21790,
                appendonly: true,
                appendfsync: policy,
                data: DataConfig {
                    cluster_enabled: true,
                    ..DataConfig::default()
                },
                ..Config::default()
            };
            let mut server = Server::with_conf(config, NEIGHBOURS);
            server.advance(1000);
            if order != open {
                assert_eq!(server.run(open), "+OK");
                server.advance(1000);
            }
            server.disk = disk;
            assert_eq!(server.run(order), reply, "{order}");
        }
    }
}

/// After OK a tool would move keys, or tell other nodes, and a crash would undo the order.
#[test]
fn setslot_reports_a_failed_save_that_it_has_waited_for() {
    let config = Config {
        port: 21790,
        data: DataConfig {
            cluster_enabled: true,
            ..DataConfig::default()
        },
        ..Config::default()
    };
    let mut server = Server::with_conf(config, NEIGHBOURS);
    server.advance(1000);
    let importing = "CLUSTER SETSLOT 7 IMPORTING 1111111111111111111111111111111111111111";
    assert_eq!(server.run("CLUSTER DELSLOTS 7"), "+OK");
    assert_eq!(server.run(importing), "+OK");
    server.advance(1000);
    server.disk = Disk::Full;
    let order = "CLUSTER SETSLOT 7 NODE 2222222222222222222222222222222222222222";
    let failed = "-ERR error saving the cluster node config: No space left on device";
    assert_eq!(server.run(order), failed);
    server.disk = Disk::Works;
    assert_eq!(server.run(order), "");
    server.advance(1100);
    assert_eq!(server.replies(), "+OK");
}

/// redis-cli's rebalance sends SETSLOT also to a node that it has emptied before.
#[test]
fn emptied_primary_accepts_setslot() {
    const LAST: &str = "\
        1111111111111111111111111111111111111111 127.0.0.1:1@10001 master - 0 0 1 connected 1-16383\n\
        2222222222222222222222222222222222222222 127.0.0.1:21790@31790 myself,master - 0 0 2 connected 0\n\
        vars currentEpoch 2 lastVoteEpoch 0\n";
    let config = Config {
        port: 21790,
        data: DataConfig {
            cluster_enabled: true,
            ..DataConfig::default()
        },
        ..Config::default()
    };
    let mut server = Server::with_conf(config, LAST);
    server.advance(1000);
    let owner = "NODE 1111111111111111111111111111111111111111";
    for slot in 0..2 {
        let order = format!("CLUSTER SETSLOT {slot} {owner}");
        assert_eq!(server.run(&order), "+OK");
        assert!(server.run("ROLE").starts_with("*5 $5 slave"));
    }
    let refusal = "-ERR Please use SETSLOT only with masters.";
    assert_eq!(server.run("CLUSTER SETSLOT 1 STABLE"), refusal);
    (0..61).for_each(|_| server.advance(1000));
    assert_eq!(server.run(&format!("CLUSTER SETSLOT 1 {owner}")), refusal);
}

#[test]
fn blocked_clients_are_redirected_once_the_slot_has_moved() {
    let config = Config {
        port: 21790,
        data: DataConfig {
            cluster_enabled: true,
            ..DataConfig::default()
        },
        ..Config::default()
    };
    let mut server = Server::with_conf(config, NEIGHBOURS);
    (0..5).for_each(|_| server.advance(1000));
    assert_eq!(server.run("BLPOP a 0"), "");
    let other = join(&mut server.engine, 1);
    let goes =
        |to: &str| format!("CLUSTER SETSLOT 15495 {to} 1111111111111111111111111111111111111111");
    let tell = |server: &mut Server, command: &str| {
        let words = resp::split_words(command.as_bytes()).unwrap();
        let words: Vec<&[u8]> = words.iter().map(Vec::as_slice).collect();
        let mut request = Vec::new();
        write_command(&mut request, &words);
        let reads = [(other, &request[..])];
        let mut turn = server.engine.receive(&reads);
        while turn.step(server.now) {}
        drop(turn);
        server.advance(1000);
        let reply: Vec<u8> = server.engine.output(other).flatten().copied().collect();
        server.engine.sent(other, reply.len());
        shown(&reply)
    };
    assert_eq!(tell(&mut server, &goes("MIGRATING")), "+OK");
    let asked = tell(&mut server, "BLPOP a 0");
    assert_eq!(asked, "-ASK 15495 127.0.0.1:1");
    assert_eq!(server.replies(), "");
    assert_eq!(tell(&mut server, &goes("NODE")), "+OK");
    // (The new owner of the slot is not running.)
    let sent_away = server.replies();
    assert!(
        [
            "-MOVED 15495 127.0.0.1:1",
            "-CLUSTERDOWN The cluster is down"
        ]
        .contains(&&*sent_away),
        "{sent_away}"
    );
}

/// Redis waits two seconds after its start, during which another node could claim its slots; a node that never had any
/// need not wait.
#[test]
fn node_serves_its_first_slots_at_once() {
    let mut server = Server::cluster();
    assert_eq!(server.run("CLUSTER ADDSLOTSRANGE 0 16383"), "+OK");
    let state = |server: &mut Server| {
        let info = server.run("CLUSTER INFO");
        info.contains("cluster_state:ok")
    };
    assert!(state(&mut server));
}

#[test]
fn redirections_count_as_errors() {
    let mut server = Server::cluster();
    server.run("GET a");
    server.run("MGET a b");
    let errors = &server.engine.state.stats.errors;
    assert_eq!(errors.get(&b"CLUSTERDOWN"[..]), Some(&2));
}
