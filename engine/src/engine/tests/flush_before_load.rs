//! `repl-diskless-load flush-before-load`.

use alloc::format;
use alloc::vec::Vec;

use super::node::{Node, config};
use super::replica::{asked, payloads, snapshot};
use crate::face::ConnId;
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
