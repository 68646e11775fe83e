//! A replica sets its data aside before a history that nobody ordered replaces it.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_test_disk::{Disk, Fault, Loss};

use super::work;
use crate::engine::tests::node::{Node, config};
use crate::face::{ConnId, DiskRequest};
use crate::features::replication::tests::replica::{asked, payloads, snapshot};

/// Answers the replica's next request with the data of these commands, under an ID made of this letter.
fn send_data(node: &mut Node, letter: &str, commands: &[&str]) -> ConnId {
    let (link, _) = asked(node);
    let reply = format!("+FULLRESYNC {} 7\r\n", letter.repeat(40));
    node.receive(link, reply.as_bytes());
    node.receive(link, &payloads(&snapshot(commands))[0]);
    node.advance(500);
    link
}

/// A replica with the key `k` of the history `a`, whose link has just broken.
fn orphan(settings: &str) -> Node {
    let settings = format!("replicaof 10.0.0.9 7000\n{settings}");
    let mut node = Node::start(config(&settings), Disk::default());
    let link = send_data(&mut node, "a", &["SET k 1"]);
    node.lose(link);
    node
}

/// For each file that was set aside, the keys of a server that is started on it.
fn set_aside(node: &Node) -> Vec<String> {
    let paths = node.disk.paths().into_iter();
    let keys = |path| {
        let mut disk = Disk::default();
        disk.put("dump.rdb", node.disk.content(path).unwrap());
        Node::start(config(""), disk).run("KEYS *")
    };
    paths
        .filter(|it| it.contains("set-aside"))
        .map(keys)
        .collect()
}

#[test]
fn a_primary_that_returns_empty_destroys_nothing() {
    for settings in [
        "save 3600 100",
        "appendonly yes",
        "appendonly yes\nrepl-diskless-load flush-before-load",
    ] {
        for restarts in [false, true] {
            let mut node = orphan(settings);
            if restarts {
                node = node.restart(Loss::All, 0);
            }
            send_data(&mut node, "b", &[]);
            assert_eq!(node.info("master_link_status"), "up", "{:?}", node.log);
            assert_eq!(node.run("DBSIZE"), ":0");
            assert_eq!(node.logged("set aside in dump-set-aside-1.rdb"), 1);
            let node = node.restart(Loss::All, 0);
            assert_eq!(set_aside(&node), ["*1 $1 k"], "{settings}");
        }
    }
}

#[test]
fn a_crash_at_any_moment_leaves_the_data_in_some_file() {
    for answers in 0..40 {
        let mut node = orphan("appendonly yes");
        let (link, _) = asked(&mut node);
        node.hold = true;
        node.receive(
            link,
            format!("+FULLRESYNC {} 7\r\n", "b".repeat(40)).as_bytes(),
        );
        node.receive(link, &payloads(&snapshot(&[]))[0]);
        work(&mut node, answers);
        let mut node = node.restart(Loss::All, 0);
        assert!(
            node.run("DBSIZE") == ":1" || set_aside(&node) == ["*1 $1 k"],
            "{answers}"
        );
    }
}

#[test]
fn later_events_overwrite_nothing_and_fill_no_disk() {
    let large = format!("SET large {}", "x".repeat(5000));
    let mut node = orphan("save 3600 100\nrdbcompression no");
    let link = send_data(&mut node, "a", &[&large]);
    node.lose(link);
    for letter in "bcdefghijklmn".split_terminator("").skip(1) {
        let link = send_data(&mut node, letter, &["SET small 1"]);
        node.lose(link);
    }
    let files = set_aside(&node);
    assert_eq!((files.len(), files[0].as_str()), (10, "*1 $5 large"));
}

#[test]
fn an_order_or_the_same_history_sets_nothing_aside() {
    let mut node = orphan("appendonly yes");
    send_data(&mut node, "a", &["SET k 2"]);
    let mut node = node.restart(Loss::All, 0);
    send_data(&mut node, "a", &["SET k 3"]);
    node.run("REPLICAOF 10.0.0.8 7000");
    let link = send_data(&mut node, "b", &["SET other 1"]);
    assert_eq!(node.run("KEYS *"), "*1 $5 other");
    assert!(set_aside(&node).is_empty());

    // The order is used up.
    node.lose(link);
    send_data(&mut node, "c", &[]);
    assert_eq!(set_aside(&node), ["*1 $5 other"]);

    let mut cache = orphan("");
    send_data(&mut cache, "b", &[]);
    assert_eq!(
        (cache.run("DBSIZE").as_str(), cache.disk.paths().len()),
        (":0", 0)
    );
}

#[test]
fn the_data_stays_until_the_disk_takes_it() {
    let mut node = orphan("save 3600 100");
    let next = node.disk.operations;
    node.disk.faults = (next..next + 1000).map(|n| (n, Fault::Full)).collect();
    send_data(&mut node, "b", &[]);
    node.advance(7000);
    assert_eq!(node.run("GET k"), "$1 1");
    assert_eq!(node.logged("Can't set this replica's data aside"), 2);
    node.disk.faults.clear();
    node.advance(6000);
    assert_eq!(node.run("DBSIZE"), ":0");
    assert_eq!(set_aside(&node), ["*1 $1 k"]);
}

#[test]
fn the_files_are_reported_until_they_are_removed() {
    let files =
        |node: &mut Node| ["files", "last_file"].map(|it| node.info(&format!("set_aside_{it}")));
    let mut node = orphan("save 3600 100");
    send_data(&mut node, "b", &[]);
    let mut node = node.restart(Loss::All, 0);
    node.advance(500);
    let path = String::from("dump-set-aside-1.rdb");
    assert_eq!(files(&mut node), ["1", &path]);
    assert!(
        node.engine
            .metrics(node.now)
            .contains("redis_set_aside_files 1")
    );
    node.disk.perform(&DiskRequest::Remove { path }).unwrap();
    node.advance(6000);
    assert_eq!(files(&mut node), ["0", ""]);
}

#[test]
fn a_start_removes_the_temporary_files_of_a_crash() {
    let mut disk = Disk::default();
    disk.put("temp-sync.rdb", b"REDIS");
    disk.put("temp-set-aside.rdb", b"REDIS");
    let mut node = Node::start(config("replicaof 10.0.0.9 7000\nsave 3600 100"), disk);
    node.advance(500);
    assert!(!(node.disk.paths().iter()).any(|path| path.starts_with("temp-")));
}
