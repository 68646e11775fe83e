//! The whole engine loads a snapshot at start-up.

use alloc::format;
use alloc::vec::Vec;
use reprise_test_disk::{Disk, Loss};

use crate::engine::tests::node::{Node, config};
use crate::features::replication::tests::replica::replica_of;

/// A snapshot of two strings with another value between them, of type `kind`.
fn snapshot(kind: u8, value: &[u8]) -> Vec<u8> {
    let string = |key: &[u8], value: &[u8]| {
        let (key, value) = ([&[key.len() as u8], key], [&[value.len() as u8], value]);
        [key.concat(), value.concat()].concat()
    };
    [
        b"REDIS0010\xfe\x00\x00".to_vec(),
        string(b"a", b"1"),
        [&[kind, 1, b'k'], value, &[0]].concat(),
        string(b"z", b"2"),
        // (No checksum.)
        b"\xff\0\0\0\0\0\0\0\0".to_vec(),
    ]
    .concat()
}

/// Which values Redis skips and which it refuses; some are only found to be invalid when they are inserted.
#[test]
fn empty_collections_are_skipped_and_invalid_ones_refused() {
    const LISTPACK: &[u8] = b"\x07\x07\0\0\0\0\0\xff";
    const ZIPLIST: &[u8] = b"\x0b\x0b\0\0\0\x0a\0\0\0\0\0\xff";
    for (kind, value, refused) in [
        (1, &b"\0"[..], ""),
        (2, b"\0", ""),
        (4, b"\0", ""),
        (5, b"\0", ""),
        (10, ZIPLIST, ""),
        (12, ZIPLIST, ""),
        (13, ZIPLIST, ""),
        (14, b"\0", ""),
        (16, LISTPACK, ""),
        (17, LISTPACK, ""),
        (18, b"\0", ""),
        (9, b"\x02\0\xff", "Zipmap integrity check failed."),
        (
            11,
            b"\x08\x02\0\0\0\0\0\0\0",
            "key 'k': Intset integrity check failed.",
        ),
        (
            11,
            b"\x0c\x02\0\0\0\x02\0\0\0\x02\0\x01\0",
            "key 'k': Intset integrity check failed.",
        ),
        // (A duplicate key.)
        (0, b"\x01v\x00\x01a\x01v", "duplicated key 'a'"),
    ] {
        let mut disk = Disk::default();
        disk.put("dump.rdb", &snapshot(kind, value));
        let mut node = Node::start(config(""), disk);
        if refused.is_empty() {
            assert_eq!(node.run("MGET a k z"), "*3 $1 1 $-1 $1 2", "{kind}");
            assert_eq!(node.logged("skipping empty key: k"), 1, "{kind}");
            assert_eq!(node.logged("empty keys skipped: 1."), 1, "{kind}");
        } else {
            assert_eq!(node.logged(refused), 1, "{kind}: {:?}", node.log);
            assert_eq!(node.exited, Some(1), "{kind}");
        }
    }
}

/// `appendonly` can be changed while data is loaded, and takes effect afterwards.
#[test]
fn the_append_only_file_can_be_switched_while_loading() {
    for (from, to) in [("no", "yes"), ("yes", "no")] {
        let mut node = Node::start(config(&format!("appendonly {from}")), Disk::default());
        node.run("MSET a 1 b 2 c 3");
        if from == "no" {
            assert_eq!(node.run("SAVE"), "+OK");
        }
        let slowly = config(&format!("appendonly {from}\nkey-load-delay 1000000"));
        let mut node = node.restart_as(slowly, Loss::Nothing, 1);
        assert_eq!(node.info("loading"), "1");
        assert_eq!(node.run(&format!("CONFIG SET appendonly {to}")), "+OK");
        assert_eq!(node.info("loading"), "1");
        assert_eq!(node.run("CONFIG SET key-load-delay 0"), "+OK");
        node.advance(2000);
        let on = if to == "yes" { "1" } else { "0" };
        assert_eq!(node.info("aof_enabled"), on);
        node.run("SET d 4");
        node.advance(2000);
        let mut node = node.restart_as(config("appendonly yes"), Loss::Nothing, 1);
        let found = if to == "yes" { "$1 4" } else { "$-1" };
        assert_eq!(node.run("MGET a d"), format!("*2 $1 1 {found}"));
    }
}

/// Requests come while the file is loaded. The rest of it would continue keys that are gone.
#[test]
fn nothing_is_evicted_while_loading() {
    let mut node = Node::start(config("appendonly yes"), Disk::default());
    for n in 0..20 {
        node.run(&format!("SET k{n} v"));
    }
    let slowly =
        "appendonly yes\nkey-load-delay 1000000\nmaxmemory 1\nmaxmemory-policy allkeys-random";
    let mut node = node.restart_as(config(slowly), Loss::Nothing, 1);
    node.advance(10_000);
    assert_eq!(node.info("loading"), "1");
    assert_eq!(node.info("evicted_keys"), "0");
    node.advance(20_000);
    assert_eq!(node.info("evicted_keys"), "20");
}

/// The log has what the replicas got, and clients may subscribe before it is loaded.
#[test]
fn loading_publishes_no_message_again() {
    let settings = "appendonly yes\nrepl-diskless-sync-delay 0";
    let mut node = Node::start(config(settings), Disk::default());
    replica_of(&mut node, 1);
    for line in ["SET a 1", "SET b 1", "PUBLISH news old", "SET c 1"] {
        node.run(line);
    }
    let slowly = config("appendonly yes\nkey-load-delay 1000000");
    let mut node = node.restart_as(slowly, Loss::Nothing, 1);
    node.join(1);
    node.send(1, "SUBSCRIBE news");
    assert_eq!(node.info("loading"), "1");
    node.advance(20_000);
    assert_eq!(node.run("PUBLISH news new"), ":1");
    assert_eq!(node.heard(1), "*3 $7 message $4 news $3 new");
}

/// DEBUG RELOAD replaces the functions, too.
#[test]
fn functions_are_replaced_by_those_of_the_file() {
    let mut node = Node::start(config(""), Disk::default());
    let load = |name: &str| {
        let code = format!("redis.register_function(\'{name}\', function() return 1 end)");
        format!("FUNCTION LOAD \"#!lua name={name}\\n{code}\"")
    };
    assert_eq!(node.run(&load("one")), "$3 one");
    assert_eq!(node.run("SAVE"), "+OK");
    assert_eq!(node.run(&load("two")), "$3 two");
    assert_eq!(node.run("DEBUG RELOAD NOSAVE"), "+OK");
    let list = node.run("FUNCTION LIST");
    assert!(list.contains("one") && !list.contains("two"), "{list}");
}

#[test]
fn a_log_with_a_database_that_is_missing_now_is_refused() {
    for (commands, db) in [(["SELECT 3", "SET k 1"], 3), (["SET k 1", "MOVE k 2"], 2)] {
        for fewer in ["databases 2", "cluster-enabled yes"] {
            let mut node = Node::start(config("appendonly yes"), Disk::default());
            commands.iter().for_each(|line| drop(node.run(line)));
            let settings = config(&format!("appendonly yes\n{fewer}"));
            let node = node.restart_as(settings, Loss::Nothing, 1);
            assert_eq!(node.exited, Some(1), "{commands:?} {fewer}");
            assert_eq!(node.logged("a database that this server does not have"), 1);
            let mut node = node.restart_as(config("appendonly yes"), Loss::Nothing, 1);
            node.run(&format!("SELECT {db}"));
            assert_eq!(node.run("GET k"), "$1 1");
        }
    }
}
