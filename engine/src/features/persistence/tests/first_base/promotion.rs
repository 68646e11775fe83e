//! A replica shows its link as up, and can be promoted, only when its files have the data of its full synchronisation.

use alloc::format;
use alloc::string::String;
use reprise_test_disk::{Disk, Fault, Loss};

use super::{synchronise, work};
use crate::engine::tests::node::{Node, config};

const WITH_FILES: [&str; 4] = [
    "save 3600 100",
    "appendonly yes",
    "appendonly yes\nappendfsync no\nsave 3600 100",
    "appendonly yes\naof-use-rdb-preamble no",
];

fn unsaved(settings: &str) -> Node {
    let mut node = Node::start(config(settings), Disk::default());
    node.join(1);
    node.run("SET old 1");
    node.run("SAVE");
    synchronise(&mut node);
    node
}

/// Lets the disk work until the condition holds, and then cuts the power.
fn keys_after_crash(mut node: Node, mut is_ready: impl FnMut(&mut Node) -> bool) -> String {
    let answers = (0..200).find(|_| {
        let is_ready = is_ready(&mut node);
        work(&mut node, usize::from(!is_ready));
        is_ready
    });
    assert!(answers.is_some(), "{:?}", node.log);
    node.restart(Loss::All, 0).run("KEYS *")
}

#[test]
fn a_link_that_is_up_means_that_the_data_is_on_disk() {
    for settings in WITH_FILES {
        for (field, value) in [
            ("master_link_status", "up"),
            ("master_sync_in_progress", "0"),
            ("slave_priority", "100"),
        ] {
            let keys = keys_after_crash(unsaved(settings), |node| node.info(field) == value);
            assert_eq!(keys, "*1 $1 k", "{settings} {field}");
        }
    }
}

#[test]
fn a_promotion_waits_for_the_disk() {
    let id = "a".repeat(40);
    for settings in WITH_FILES {
        for order in ["REPLICAOF NO ONE", &format!("PSYNC {id} 8 FAILOVER")] {
            let mut node = unsaved(settings);
            assert_eq!(node.send(1, order), "");
            assert_eq!(node.run("GET k"), "$1 1");
            let keys = keys_after_crash(node, |node| node.info("role") == "master");
            assert_eq!(keys, "*1 $1 k", "{settings} {order}");
        }
    }
}

#[test]
fn so_does_one_that_was_queued_before_the_data_came() {
    let mut node = Node::start(config("appendonly yes"), Disk::default());
    node.join(1);
    node.send(1, "MULTI");
    node.send(1, "SLAVEOF NO ONE");
    synchronise(&mut node);
    assert_eq!(node.send(1, "EXEC"), "");
    let keys = keys_after_crash(node, |node| node.info("role") == "master");
    assert_eq!(keys, "*1 $1 k");
}

#[test]
fn nothing_is_acknowledged_before_it_is_on_disk() {
    let mut node = Node::start(config("save 3600 100"), Disk::default());
    let link = synchronise(&mut node);
    node.receive(link, b"*3\r\n$8\r\nREPLCONF\r\n$6\r\nGETACK\r\n$1\r\n*\r\n");
    let acks = |node: &mut Node| String::from_utf8(node.sent(link)).unwrap();
    assert!(acks(&mut node).ends_with("ACK\r\n$1\r\n0\r\n"));
    let keys = keys_after_crash(node, |node| acks(node).contains("ACK\r\n$2\r\n44\r\n"));
    assert_eq!(keys, "*1 $1 k");
}

#[test]
fn a_save_that_fails_is_repeated_and_holds_no_order_up() {
    for is_promoted in [false, true] {
        let mut node = unsaved("save 3600 100\nstop-writes-on-bgsave-error no");
        let next = node.disk.operations;
        node.disk.faults = (next..next + 1000).map(|n| (n, Fault::Full)).collect();
        node.hold = false;
        node.advance(1000);
        assert_eq!(node.info("master_link_status"), "down");
        if is_promoted {
            assert_eq!(node.run("REPLICAOF NO ONE"), "+OK");
        }
        node.disk.faults.clear();
        node.advance(6000);
        assert_eq!(node.restart(Loss::All, 0).run("KEYS *"), "*1 $1 k");
    }
}

#[test]
fn save_points_count_the_keys_of_a_synchronisation() {
    let mut node = unsaved("appendonly yes\nsave 1 1");
    node.hold = false;
    node.advance(3000);
    assert_eq!(node.info("rdb_saves"), "2");
    assert_eq!(node.info("rdb_changes_since_last_save"), "0");
}

#[test]
fn a_replica_without_files_writes_none() {
    let mut node = Node::start(config(""), Disk::default());
    node.run("SET old 1");
    let operations = node.disk.operations;
    synchronise(&mut node);
    assert_eq!(node.info("master_link_status"), "up");
    node.hold = false;
    node.advance(1000);
    assert_eq!(node.disk.operations, operations);
}
