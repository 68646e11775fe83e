//! When a replica frees its old data before it has the new.

use alloc::format;
use alloc::vec::Vec;

use super::node::{Node, config};
use super::replica::{asked, payloads, snapshot};
use crate::face::{ConnId, WasteReport};
use reprise_test_disk::{Disk, Loss};

/// A server with the key `old` that has got the first half of a snapshot with the key `new`; and the other half.
fn halfway(settings: &str) -> (Node, ConnId, Vec<u8>) {
    let mut node = Node::start(config(settings), Disk::default());
    node.run("SET old 1");
    node.run("REPLICAOF 10.0.0.9 7000");
    let (conn, _) = asked(&mut node);
    let mut first = payloads(&snapshot(&["SET new 1"]))[0].clone();
    let second = first.split_off(first.len() / 2);
    node.receive(
        conn,
        format!("+FULLRESYNC {} 7\r\n", "a".repeat(40)).as_bytes(),
    );
    node.receive(conn, &first);
    node.advance(100);
    (node, conn, second)
}

fn keys(node: &Node) -> usize {
    node.engine.parts.keyspace.store.databases()[0].len()
}

#[test]
fn the_old_data_goes_before_the_new_comes() {
    let (mut node, conn, rest) = halfway("repl-diskless-load flush-before-load");
    assert_eq!(keys(&node), 0);
    assert!(node.run("GET old").starts_with("-LOADING"));
    node.receive(conn, &rest);
    node.advance(100);
    assert_eq!(node.run("KEYS *"), "*1 $3 new");

    let (mut node, ..) = halfway("repl-diskless-load swapdb");
    assert_eq!(node.run("GET old"), "$1 1");
}

#[test]
fn after_a_failed_transfer_neither_the_history_nor_the_files_go_on() {
    let settings = "repl-diskless-load flush-before-load\nappendonly yes\nappendfsync always";
    let (mut node, conn, _) = halfway(settings);
    node.lose(conn);
    node.advance(1500);
    assert!(asked(&mut node).1.starts_with("PSYNC $1 ? "));
    assert_eq!(node.run("REPLICAOF NO ONE"), "+OK");
    assert_eq!(node.run("SET own 1"), "+OK");
    let mut node = node.restart(Loss::All, 0);
    assert_eq!(node.run("KEYS *"), "*1 $3 own");
}

#[test]
fn a_member_of_a_group_keeps_its_data() {
    let settings =
        "repl-diskless-load flush-before-load\nreplicaof 10.0.0.9 7000\nmin-replicas-to-ack 1";
    let mut alone = Node::start(config(""), Disk::default());
    alone.run("SET old 1");
    alone.run("SAVE");
    let mut node = alone.restart_as(config(settings), Loss::All, 0);
    node.engine.flush_before_load(node.now);
    assert_eq!(keys(&node), 1);
}

/// A replica with 100 kB of old keys that has got three quarters of 200 kB of new ones; and the rest.
fn short_of_room(settings: &str, available_bytes: Option<u64>) -> (Node, ConnId, Vec<u8>) {
    let fill = |name: &str, keys: u32| {
        let script =
            format!("for i = 1, {keys} do redis.call('set', '{name}' .. i, ('x'):rep(1000)) end");
        format!("EVAL \"{script}\" 0")
    };
    let mut alone = Node::start(config(""), Disk::default());
    alone.run(&fill("old", 100));
    alone.run("SAVE");
    let settings = format!("replicaof 10.0.0.9 7000\n{settings}");
    let mut node = alone.restart_as(config(&settings), Loss::All, 0);
    if let Some(available_bytes) = available_bytes {
        node.engine.report_waste(WasteReport {
            available_bytes,
            ..WasteReport::default()
        });
    }
    let (conn, _) = asked(&mut node);
    let mut first = payloads(&snapshot(&[&fill("new", 200)]))[0].clone();
    let rest = first.split_off(first.len() / 4 * 3);
    let reply = format!("+FULLRESYNC {} 7\r\n", "a".repeat(40));
    node.receive(conn, reply.as_bytes());
    node.receive(conn, &first);
    node.advance(100);
    (node, conn, rest)
}

#[test]
fn the_old_data_goes_only_if_both_do_not_fit() {
    for (settings, available, old_keys) in [
        ("maxmemory 280kb", Some(1 << 30), 0),
        (
            "maxmemory 280kb\nrepl-diskless-load on-empty-db",
            Some(1 << 30),
            0,
        ),
        ("maxmemory 50%", Some(560 << 10), 0),
        ("", Some(370 << 10), 0),
        ("maxmemory 1mb", Some(1 << 30), 100),
        ("", Some(1 << 20), 100),
        (
            "maxmemory 280kb\nrepl-diskless-load swapdb",
            Some(1 << 30),
            100,
        ),
        // As when a recording of an earlier release is played.
        ("maxmemory 280kb", None, 100),
    ] {
        let (mut node, conn, rest) = short_of_room(settings, available);
        assert_eq!(keys(&node), old_keys, "{settings}");
        let reply = node.run("EXISTS old1");
        assert_eq!(reply.starts_with("-LOADING"), old_keys == 0, "{reply}");
        node.receive(conn, &rest);
        node.advance(100);
        assert_eq!(node.run("EXISTS old1 new1 new200"), ":2", "{settings}");
        assert_eq!(node.info("master_replid"), "a".repeat(40));
        assert_eq!(node.info("master_link_status"), "up");
        assert_eq!(node.info("slave_priority"), "100");
    }
}

#[test]
fn after_the_old_data_has_gone_for_lack_of_room_its_history_does_not_go_on() {
    let (mut node, conn, _) = short_of_room("maxmemory 280kb", Some(1 << 30));
    node.lose(conn);
    node.advance(1500);
    assert!(asked(&mut node).1.starts_with("PSYNC $1 ? "));
    assert_eq!(node.run("DBSIZE"), ":0");
    assert_eq!(node.info("slave_priority"), "0", "no sentinel promotes it");
}

#[test]
fn a_member_of_a_group_keeps_its_data_without_room() {
    let (mut node, ..) = short_of_room("maxmemory 1mb", Some(1 << 30));
    node.run("CONFIG SET min-replicas-to-ack 1");
    node.run("CONFIG SET maxmemory 280kb");
    node.advance(100);
    assert!(node.engine.incoming.is_some());
    assert_eq!((keys(&node), node.logged("Keeping the old data")), (100, 1));
}
