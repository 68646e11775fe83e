//! The files of a replica around a full synchronisation. Here: it is elected while the new data is in no file yet.

mod promotion;
mod set_aside;

use alloc::format;
use reprise_test_disk::{Disk, Fault, Loss};

use crate::engine::tests::node::{Node, config, later};
use crate::face::ConnId;
use crate::features::replication::tests::replica::{asked, payloads, snapshot};

/// Lets the disk answer `answers` requests, with a turn before each.
pub(crate) fn work(node: &mut Node, answers: usize) {
    for _ in 0..answers {
        if node.exited.is_none() {
            node.now = later(node.now, 50);
            node.turn();
            node.settle();
            node.answer_one();
            node.settle();
        }
    }
}

/// A replica that has just got its primary's data, and whose disk does not answer by itself.
pub(crate) fn without_base(settings: &str) -> Node {
    let settings = format!("appendonly yes\n{settings}");
    let mut node = Node::start(config(&settings), Disk::default());
    node.join(1);
    synchronise(&mut node);
    assert!(node.engine.state.persistence.writes_first_base());
    node
}

/// Promotes the replica as its group would, which does not wait for its files.
fn elect(node: &mut Node) {
    let state = &mut node.engine.state;
    (state.replication).unset_primary(node.now, &mut state.keyspace.journal);
    node.turn();
    node.settle();
}

/// Has the server get a primary's data, in which `k` is 1. From then on its disk does not answer by itself.
fn synchronise(node: &mut Node) -> ConnId {
    let payload = &payloads(&snapshot(&["SET k 1"]))[0];
    node.run("REPLICAOF 10.0.0.9 7000");
    let (conn, _) = asked(node);
    let answer = format!("+FULLRESYNC {} 7\r\n", "a".repeat(40));
    node.receive(conn, answer.as_bytes());
    node.hold = true;
    node.receive(conn, payload);
    node.turn();
    node.settle();
    conn
}

#[test]
fn an_acknowledged_write_survives_a_crash() {
    for write in ["INCR k", "EVAL \"return redis.call('incr', 'k')\" 0"] {
        for answers in 0..30 {
            let mut node = without_base("appendfsync always");
            work(&mut node, answers);
            elect(&mut node);
            let mut reply = node.send(1, write);
            for _ in 0..200 {
                if reply.is_empty() {
                    work(&mut node, 1);
                    reply = node.heard(1);
                }
            }
            assert_eq!(reply, ":2", "{write} {answers}");
            let mut node = node.restart(Loss::All, 0);
            assert_eq!(node.run("GET k"), "$1 2", "{write} {answers}");
        }
    }
}

#[test]
fn reads_and_messages_go_on_while_a_write_waits() {
    let mut node = without_base("appendfsync always");
    elect(&mut node);
    assert_eq!(node.send(1, "INCR k"), "");
    assert_eq!(node.run("GET k"), "$1 1");
    assert_eq!(node.run("PUBLISH channel hello"), ":0");
    assert_eq!(node.run("PING"), "+PONG");
}

#[test]
fn a_write_that_waits_is_refused_when_the_base_fails() {
    let mut node = without_base("appendfsync always");
    elect(&mut node);
    assert_eq!(node.send(1, "INCR k"), "");
    let next = node.disk.operations;
    node.disk.faults = (next..next + 1000).map(|n| (n, Fault::Full)).collect();
    work(&mut node, 200);
    assert!(node.heard(1).starts_with("-MISCONF"));
}

#[test]
fn writes_wait_with_everysec_too() {
    let mut node = without_base("appendfsync everysec");
    elect(&mut node);
    assert_eq!(node.send(1, "INCR k"), "");
    work(&mut node, 200);
    assert_eq!(node.heard(1), ":2");
}

#[test]
fn an_error_of_the_old_file_lasts_until_the_base_is_complete() {
    let mut node = Node::start(config("appendonly yes"), Disk::default());
    let next = node.disk.operations;
    node.disk.faults = (next..next + 1000).map(|n| (n, Fault::Full)).collect();
    node.run("SET k 0");
    assert!(node.run("SET k 0").starts_with("-MISCONF"));
    synchronise(&mut node);
    elect(&mut node);
    assert!(node.run("INCR k").starts_with("-MISCONF"));
    node.disk.faults.clear();
    work(&mut node, 200);
    node.hold = false;
    assert_eq!(node.run("INCR k"), ":2");
}

#[test]
fn the_first_base_follows_an_earlier_rewrite_that_fails_late() {
    for failing in 0..20 {
        let mut node = Node::start(config("appendonly yes"), Disk::default());
        node.hold = true;
        node.run("BGREWRITEAOF");
        work(&mut node, 1);
        synchronise(&mut node);
        let next = node.disk.operations;
        node.disk.faults = [(next + failing, Fault::Full)].into_iter().collect();
        work(&mut node, 200);
        let persistence = &node.engine.state.persistence;
        assert!(persistence.synced_offset().is_some(), "{failing}");
    }
}

#[test]
fn a_replica_that_must_not_ignore_disk_errors_exits_at_the_next_write() {
    for (ignores, exit_code) in [("yes", None), ("no", Some(1))] {
        let settings = format!("appendonly yes\nreplica-ignore-disk-write-errors {ignores}");
        let mut node = Node::start(config(&settings), Disk::default());
        let payload = &payloads(&snapshot(&["SET k 1"]))[0];
        let conn =
            crate::features::replication::tests::replica::synchronised(&mut node, 7, payload);
        node.advance(1000);
        let next = node.disk.operations;
        node.disk.faults = (next..next + 1000).map(|n| (n, Fault::Full)).collect();
        let write = b"*2\r\n$4\r\nINCR\r\n$1\r\nk\r\n";
        node.receive(conn, write);
        node.advance(1000);
        node.receive(conn, b"*1\r\n$4\r\nPING\r\n");
        assert_eq!(node.exited, None);
        node.receive(conn, write);
        assert_eq!(node.exited, exit_code);
    }
}

#[test]
fn the_stream_waits_while_a_slow_disk_takes_the_new_data() {
    let settings = config("appendonly yes\nmaxmemory 10mb");
    let mut node = Node::start(settings, Disk::default());
    let primary = synchronise(&mut node);
    let mut write = alloc::vec::Vec::new();
    crate::resp::write_command(&mut write, &[b"SET", b"k", &b"x".repeat(1 << 20)]);
    let mut sent = 0;
    while node.engine.room(primary, 1) > 0 && sent < 20 {
        node.receive(primary, &write);
        sent += 1;
    }
    assert!((12..15).contains(&sent), "{sent}");
    node.hold = false;
    node.advance(200);
    assert!(node.engine.room(primary, 1) > 0);
    assert_eq!(node.info("master_link_status"), "up");
}
