//! The conditions of `EXEC`.

use alloc::format;
use alloc::string::String;
use reprise_test_disk::Disk;

use crate::engine::tests::node::{Node, config};
use crate::engine::tests::pair::Pair;
use crate::features::group::tests::trio::Trio;
use crate::features::replication::tests::replica::{acknowledge, replica_of};

const ABORTED: &str = "*-1";

fn start(lines: &str) -> Node {
    Node::start(config(lines), Disk::default())
}

fn ping_if(node: &mut Node, conditions: &str) -> String {
    assert_eq!(node.run("MULTI"), "+OK");
    assert_eq!(node.run("PING"), "+QUEUED");
    let reply = node.run(&format!("EXEC {conditions}"));
    assert_eq!(node.run("DISCARD"), "-ERR DISCARD without MULTI");
    reply
}

#[test]
fn a_transaction_runs_only_if_all_conditions_hold() {
    let mut node = start("");
    for line in [
        "DEBUG SET-ACTIVE-EXPIRE 0",
        "MSET s nx n 12",
        "RPUSH l 1",
        "SET old v PX 5",
    ] {
        node.run(line);
    }
    node.advance(10);
    for holding in [
        "ifeq s nx",
        "IFEQ n 12",
        "IFNE n 012",
        "IFNE no v",
        "XX l NX no",
        "NX old",
        "IFNE old v",
    ] {
        assert_eq!(ping_if(&mut node, holding), "*1 +PONG", "{holding}");
    }
    for failing in [
        "IFEQ s x",
        "IFEQ no \"\"",
        "IFNE n 12",
        "XX s NX l",
        "XX old",
        "IFEQ old v",
    ] {
        assert_eq!(ping_if(&mut node, failing), ABORTED, "{failing}");
    }
    for (invalid, why) in [
        ("IFEQ l 1", "WRONGTYPE"),
        ("IFNE l 1", "WRONGTYPE"),
        ("IFEQ s", "invalid check condition syntax"),
        ("NX s then", "invalid check condition syntax"),
    ] {
        let reply = ping_if(&mut node, invalid);
        assert!(
            reply.starts_with("-EXECABORT") && reply.contains(why),
            "{reply}"
        );
    }
    assert_eq!(
        node.run("COMMAND GETKEYS EXEC IFEQ nx xx XX b"),
        "*2 $2 nx $1 b"
    );
}

#[test]
fn a_condition_takes_the_right_to_read_its_key() {
    let mut node = start("user u on nopass +@all ~a %W~w db=1");
    node.run("AUTH u x");
    assert_eq!(ping_if(&mut node, ""), "*1 +PONG");
    assert!(ping_if(&mut node, "NX a").contains("NOPERM No permissions to access database"));
    node.run("SELECT 1");
    assert_eq!(ping_if(&mut node, "NX a"), "*1 +PONG");
    for hidden in ["NX w", "XX a IFEQ b 1"] {
        assert!(ping_if(&mut node, hidden).contains("NOPERM No permissions to access a key"));
    }
}

/// A failover could take back what the client has learnt.
#[test]
fn the_outcome_waits_for_the_replicas_like_a_read() {
    for (condition, reply) in [("XX k", "*0"), ("NX k", ABORTED)] {
        let mut node = Pair::new("repl-diskless-sync-delay 0\nmin-replicas-to-ack 1").node;
        replica_of(&mut node, 1);
        acknowledge(&mut node, 1, "0");
        node.join(5);
        assert_eq!(node.send(5, "SET k v"), "");
        node.run("MULTI");
        assert_eq!(node.run(&format!("EXEC {condition}")), "");
        let offset = node.engine.state.keyspace.journal.end();
        acknowledge(&mut node, 1, &format!("{offset}"));
        assert_eq!(node.heard(0), reply);
    }
}

#[test]
fn a_follower_has_its_leader_decide() {
    let mut group = Trio::group(["", "", "group-witness yes"]);
    for at in 0..3 {
        assert_eq!(group.run(at, "DEL k; MULTI; SET k 1; EXEC NX k"), "*1 +OK");
        assert_eq!(group.run(at, "MULTI; SET k 2; EXEC NX k"), ABORTED);
        assert_eq!(group.run(at, "MULTI; PING; EXEC IFEQ k 1"), "*1 +PONG");
        assert_eq!(group.run(at, "MULTI; SET k 3; EXEC IFEQ k; GET k"), "$1 1");
    }
}

#[test]
fn the_keys_of_conditions_count_for_the_slot() {
    let mut cluster = Trio::cluster([""; 3]);
    assert_eq!(cluster.run(1, "MULTI; SET a 1; EXEC NX {a}b"), "*1 +OK");
    assert!(
        cluster
            .run(1, "MULTI; SET a 2; EXEC NX b")
            .starts_with("-CROSSSLOT")
    );
    assert!(
        cluster
            .run(0, "MULTI; PING; EXEC NX a")
            .starts_with("-MOVED 15495")
    );

    let mut cluster = Trio::cluster(["cluster-forward yes"; 3]);
    assert_eq!(cluster.run(0, "MULTI; SET a 1; EXEC NX a"), "*1 +OK");
    assert_eq!(cluster.run(0, "MULTI; SET a 2; EXEC NX a"), ABORTED);
    assert_eq!(cluster.run(0, "MULTI; PING; EXEC IFEQ a 1"), "*1 +PONG");
    assert!(
        cluster
            .run(0, "MULTI; SET a 2; EXEC NX b")
            .contains("CROSSSLOT")
    );
    assert_eq!(cluster.run(0, "GET a"), "$1 1");
}
