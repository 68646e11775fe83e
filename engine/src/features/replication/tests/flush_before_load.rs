//! When a replica frees its old data before it has the new.

use alloc::format;
use alloc::vec::Vec;
use reprise_test_disk::{Disk, Fault, Loss};

use super::replica::{asked, payloads, snapshot};
use crate::engine::tests::node::{Node, config, later};
use crate::face::{ConnId, WasteReport};
use crate::features::memory::evict::MemoryUse;
use crate::features::persistence::tests::first_base::work;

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
    node.engine.state.keyspace.store.databases()[0].len()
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
fn a_replica_that_replies_wait_for_keeps_its_data() {
    let settings = "repl-diskless-load flush-before-load\nmin-replicas-to-ack 1";
    let (node, ..) = short_of_room(settings, Some(1 << 30));
    assert!(node.engine.sync.incoming.is_some());
    assert_eq!(keys(&node), 100);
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

/// The memory of the old and the new data.
fn data_bytes(node: &Node) -> u64 {
    MemoryUse!(node.engine.state).used() + node.engine.incoming_bytes()
}

fn has_temporary_file(node: &Node) -> bool {
    (node.disk.paths().iter()).any(|path| path.starts_with("temp-"))
}

#[test]
fn the_snapshot_waits_in_a_file_only_if_both_do_not_fit() {
    let plenty = Some(1 << 30);
    for (settings, available, waits) in [
        ("maxmemory 280kb", plenty, true),
        ("maxmemory 280kb\nappendonly yes", plenty, true),
        ("maxmemory 280kb\nsave 3600 1", plenty, true),
        (
            "maxmemory 280kb\nrepl-diskless-load on-empty-db",
            plenty,
            true,
        ),
        ("maxmemory 280kb\nmin-replicas-to-ack 1", plenty, true),
        ("maxmemory 50%", Some(560 << 10), true),
        ("", Some(370 << 10), true),
        ("maxmemory 1mb", plenty, false),
        ("", Some(1 << 20), false),
        ("maxmemory 280kb\nrepl-diskless-load swapdb", plenty, false),
        // As when a recording of an earlier release is played.
        ("maxmemory 280kb", None, false),
    ] {
        let (mut node, conn, rest) = short_of_room(settings, available);
        assert_eq!(node.run("EXISTS old1 old100"), ":2", "{settings}");
        assert_eq!(has_temporary_file(&node), waits, "{settings}");
        assert_eq!(data_bytes(&node) < 280 << 10, waits, "{settings}");
        node.receive(conn, &rest);
        node.advance(500);
        assert_eq!(node.run("EXISTS old1 new1 new200"), ":2", "{settings}");
        assert_eq!(node.info("master_replid"), "a".repeat(40));
        assert_eq!(node.info("master_link_status"), "up");
        assert_eq!(node.info("slave_priority"), "100");
        assert!(!has_temporary_file(&node), "{settings}");
        node.receive(conn, b"*2\r\n$3\r\nDEL\r\n$4\r\nnew1\r\n");
        assert_eq!(keys(&node), 199);
    }
}

#[test]
fn a_transfer_that_breaks_leaves_the_old_data() {
    for settings in ["maxmemory 280kb", "maxmemory 280kb\nappendonly yes"] {
        let (mut node, conn, _) = short_of_room(settings, Some(1 << 30));
        node.lose(conn);
        node.advance(1500);
        assert_eq!(node.run("DBSIZE"), ":100");
        assert_eq!(node.info("slave_priority"), "100");
        assert!(!has_temporary_file(&node));
    }
}

#[test]
fn a_damaged_snapshot_is_noticed_before_the_old_data_goes() {
    let (mut node, conn, mut rest) = short_of_room("maxmemory 280kb", Some(1 << 30));
    *rest.last_mut().unwrap() ^= 1;
    node.receive(conn, &rest);
    node.advance(500);
    assert_eq!(node.run("DBSIZE"), ":100");
    assert_eq!(node.info("replica_failed_loads"), "1");
}

#[test]
fn without_room_in_memory_or_on_disk_the_old_data_stays() {
    let (mut node, conn, rest) = short_of_room("maxmemory 280kb", Some(1 << 30));
    let next = node.disk.operations;
    node.disk.faults = [(next + 1, Fault::Full)].into();
    node.receive(conn, &rest);
    node.advance(500);
    assert_eq!(node.run("DBSIZE"), ":100");
    assert_eq!(node.logged("repl-diskless-load flush-before-load"), 1);
}

#[test]
fn a_snapshot_that_is_larger_than_expected_is_asked_for_again() {
    let (mut node, conn, _) = short_of_room("maxmemory 1mb", Some(1 << 30));
    node.run("CONFIG SET maxmemory 200kb");
    node.advance(100);
    assert!(node.closed.contains(&conn));
    assert_eq!(node.run("DBSIZE"), ":100");
    node.run("CONFIG SET maxmemory 1mb");
    let (conn, _) = asked(&mut node);
    node.receive(
        conn,
        format!("+FULLRESYNC {} 7\r\n$100\r\n", "a".repeat(40)).as_bytes(),
    );
    assert!(has_temporary_file(&node));
}

/// A cluster or a group may change the role at any moment, and a machine may fail.
#[test]
fn the_data_is_whole_whatever_interrupts_the_loading_of_the_file() {
    for (answers, crashes) in (0..45).step_by(2).flat_map(|n| [(n, false), (n, true)]) {
        let (mut node, conn, rest) = short_of_room("maxmemory 280kb\nsave 3600 1", Some(1 << 30));
        node.hold = true;
        node.receive(conn, &rest);
        work(&mut node, answers);
        if crashes {
            node = node.restart(Loss::All, 0);
        } else {
            let state = &mut node.engine.state;
            (state.replication).unset_primary(node.now, &mut state.keyspace.journal);
            node.hold = false;
            node.advance(500);
        }
        let found = (keys(&node), node.run("EXISTS old1 new1"));
        assert!(
            matches!((found.0, found.1.as_str()), (100 | 200, ":1")),
            "{answers} {found:?}"
        );
    }
}

#[test]
fn the_link_outlives_the_loading_of_the_file() {
    let (mut node, conn, rest) = short_of_room("maxmemory 280kb\nrepl-timeout 3", Some(1 << 30));
    node.hold = true;
    node.receive(conn, &rest);
    while !node.engine.loads_received() {
        work(&mut node, 1);
    }
    node.sent(conn);
    for _ in 0..5 {
        node.now = later(node.now, 1000);
        assert!(node.run("GET old1").starts_with("-LOADING"));
        assert_eq!(node.engine.room(conn, 100), 0);
    }
    assert_eq!(node.sent(conn), b"\n\n\n\n\n");
    node.hold = false;
    node.advance(500);
    assert_eq!((keys(&node), node.closed.contains(&conn)), (200, false));
}
