//! Transactions in a cluster: what holds for a command alone must hold for it at `EXEC`.

use alloc::format;

use crate::engine::tests::node::Node;
use crate::engine::tests::pair::{OTHER, Pair};
use crate::features::replication::tests::replica::{acknowledge, replica_of};
use crate::features::slot_moves::tests::migration::node;

fn queue(node: &mut Node, commands: &[&str]) {
    assert_eq!(node.run("MULTI"), "+OK");
    for command in commands {
        assert_eq!(node.run(command), "+QUEUED");
    }
}

#[test]
fn a_key_that_moves_before_exec_is_not_written_on_the_source() {
    for (has_moved, reply) in [(false, "*2 :0 :8"), (true, "-TRYAGAIN")] {
        let mut node = node(true, "");
        node.run("SET {a}count 7");
        node.run(&format!("CLUSTER SETSLOT 15495 MIGRATING {OTHER}"));
        queue(&mut node, &["SPUBLISH {a}news 1", "INCR {a}count"]);
        if has_moved {
            node.join(1);
            assert_eq!(node.send(1, "DEL {a}count"), ":1");
        }
        let got = node.run("EXEC");
        assert!(got.starts_with(reply), "{got}");
    }
}

#[test]
fn a_target_executes_it_as_it_would_without_the_channel() {
    for (second, reply) in [("GET {a}x", "*3"), ("GET {a}y", "-TRYAGAIN")] {
        let mut node = node(false, "");
        node.run(&format!("CLUSTER SETSLOT 15495 IMPORTING {OTHER}"));
        node.run("ASKING");
        queue(&mut node, &["SPUBLISH {a}news 1", "INCR {a}x", second]);
        let got = node.run("EXEC");
        assert!(got.starts_with(reply), "{got}");
    }
}

#[test]
fn a_node_in_a_minority_executes_only_what_it_would_one_by_one() {
    let reads = "cluster-allow-reads-when-down yes";
    let only_reads = &format!("{reads}\ncluster-allow-pubsubshard-when-down no");
    for (settings, command, reply) in [
        ("", "PING", "*2"),
        ("", "GET {b}", "-CLUSTERDOWN"),
        ("", "SET {b} 1", "-CLUSTERDOWN"),
        (reads, "GET {b}", "*2"),
        (reads, "SET {b} 1", "-CLUSTERDOWN"),
        (only_reads, "GET {b}", "-CLUSTERDOWN"),
    ] {
        let mut node = Pair::new(settings).node;
        queue(&mut node, &[command, "SPUBLISH {b}news 1"]);
        node.advance(5000);
        let got = node.run("EXEC");
        assert!(got.starts_with(reply), "{settings}, {command}: {got}");
    }
}

#[test]
fn a_cursor_is_no_missing_key() {
    let mut node = node(true, "");
    node.run("SET {a}here 1");
    node.run(&format!("CLUSTER SETSLOT 15495 MIGRATING {OTHER}"));
    queue(&mut node, &["CLUSTERSCAN 0-{a}-0"]);
    let got = node.run("EXEC");
    assert!(got.contains("{a}here"), "{got}");
}

/// A primary with `min-replicas-to-ack`, whose replica (client 1) has acknowledged everything.
fn leader() -> Node {
    let mut node = Pair::new("repl-diskless-sync-delay 0\nmin-replicas-to-ack 1").node;
    replica_of(&mut node, 1);
    acknowledge(&mut node, 1, "0");
    acknowledge_all(&mut node);
    node.join(2);
    node
}

fn acknowledge_all(node: &mut Node) {
    let offset = node.engine.state.keyspace.journal.end();
    acknowledge(node, 1, &format!("{offset}"));
}

#[test]
fn setslot_waits_for_replicas_in_a_transaction_too() {
    let mut node = leader();
    queue(
        &mut node,
        &[&format!("CLUSTER SETSLOT 7 MIGRATING {OTHER}")],
    );
    assert_eq!(node.run("EXEC"), "");
    acknowledge_all(&mut node);
    assert_eq!(node.heard(0), "*1 +OK");
}

#[test]
fn a_transaction_shows_no_unacknowledged_keys_of_a_slot() {
    for command in [
        "CLUSTER COUNTKEYSINSLOT 3300",
        "CLUSTER GETKEYSINSLOT 3300 1",
    ] {
        let mut node = leader();
        queue(&mut node, &[command]);
        assert_eq!(node.send(2, "SET {b} 1"), "");
        assert_eq!(node.run("EXEC"), "");
        acknowledge_all(&mut node);
        assert!(node.heard(0).starts_with("*1 "));
    }
}

#[test]
fn setslot_waits_for_a_pause_that_begins_before_exec() {
    let mut node = leader();
    queue(
        &mut node,
        &[&format!("CLUSTER SETSLOT 7 MIGRATING {OTHER}")],
    );
    assert_eq!(node.send(2, "CLIENT PAUSE 500 WRITE"), "+OK");
    node.run("EXEC");
    assert!(!node.engine.state.in_cluster().is_open(7));
    node.advance(700);
    assert!(node.engine.state.in_cluster().is_open(7));
}
