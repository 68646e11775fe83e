//! `CLUSTER IMPORT-FROM` a server that the test plays.

use alloc::format;
use alloc::vec::Vec;

use crate::engine::tests::node::Node;
use crate::face::ConnId;
use crate::features::replication::tests::replica::{acknowledge, replica_of};
use crate::features::slot_moves::tests::migration::{dumped, node};

/// Begins an import, whose last `SCAN` finds the key `{a}new`.
fn begin(node: &mut Node) -> ConnId {
    assert_eq!(node.run("CLUSTER IMPORT-FROM 10.0.0.1 7000"), "");
    let call = node.called_with("SCAN");
    node.receive(call, b"*2\r\n$1\r\n0\r\n*1\r\n$6\r\n{a}new\r\n");
    call
}

/// The other server's replies to `PTTL` and `DUMP`.
fn key() -> Vec<u8> {
    let mut node = node(true, "");
    node.run("SET {a}here 1");
    let payload = dumped(&mut node);
    let head = format!(":-1\r\n${}\r\n", payload.len());
    [head.as_bytes(), &payload, b"\r\n"].concat()
}

/// Acknowledges all that the replica, client 1, has been sent.
fn catch_up(node: &mut Node) {
    let end = node.engine.state.keyspace.journal.end();
    acknowledge(node, 1, &format!("{end}"));
}

/// A primary with a replica that has all its data.
fn with_replica(settings: &str) -> Node {
    let mut node = node(true, &format!("repl-diskless-sync-delay 0\n{settings}"));
    replica_of(&mut node, 1);
    catch_up(&mut node);
    catch_up(&mut node);
    node
}

#[test]
fn the_reply_waits_for_the_disk() {
    let mut node = node(true, "appendonly yes\nappendfsync always");
    let call = begin(&mut node);
    node.hold = true;
    node.receive(call, &key());
    assert_eq!(node.heard(0), "");
    node.hold = false;
    node.advance(10);
    assert_eq!(node.heard(0), ":1");
}

#[test]
fn the_reply_waits_for_replicas() {
    let mut node = with_replica("min-replicas-to-ack 1");
    let call = begin(&mut node);
    node.receive(call, &key());
    assert_eq!(node.heard(0), "");
    catch_up(&mut node);
    assert_eq!(node.heard(0), ":1");
}

#[test]
fn wait_counts_only_replicas_that_have_the_keys() {
    let mut node = with_replica("");
    let call = begin(&mut node);
    node.receive(call, &key());
    assert_eq!(node.heard(0), ":1");
    assert_eq!(node.run("WAIT 1 0"), "");
    catch_up(&mut node);
    assert_eq!(node.heard(0), ":1");
}

#[test]
fn a_key_that_has_expired_here_does_not_keep_the_imported_one_out() {
    let mut node = node(true, "enable-debug-command yes");
    node.run("DEBUG SET-ACTIVE-EXPIRE 0");
    assert_eq!(node.run("SET {a}new old PX 10"), "+OK");
    node.advance(50);
    let call = begin(&mut node);
    node.receive(call, &key());
    assert_eq!(node.heard(0), ":1");
    assert_eq!(node.run("GET {a}new"), "$1 1");
}

/// The import on the slot's other owner may have passed its keys, or may pass them yet.
#[test]
fn it_fails_if_a_slot_goes_or_comes() {
    for (before, meanwhile) in [("PING", "DELSLOTS"), ("CLUSTER DELSLOTS 15495", "ADDSLOTS")] {
        let mut node = node(true, "cluster-require-full-coverage no");
        node.join(1);
        node.send(1, before);
        assert_eq!(node.run("CLUSTER IMPORT-FROM 10.0.0.1 7000"), "");
        let call = node.called_with("SCAN");
        node.receive(call, b"*2\r\n$1\r\n7\r\n*0\r\n");
        assert_eq!(node.send(1, &format!("CLUSTER {meanwhile} 15495")), "+OK");
        node.receive(call, b"*2\r\n$1\r\n0\r\n*0\r\n");
        let reply = node.heard(0);
        assert!(reply.contains("slots have changed"), "{meanwhile}: {reply}");
    }
}

/// A key that arrives again with the same value is no news: `SCAN` may name it twice, and an import may be repeated.
#[test]
fn a_key_that_exists_with_another_value_is_kept_and_named() {
    let conflict = "-ERR 0 keys were imported, but not 1 that exist here with other values, such as \\'{a}new\\'. \
                    REPLACE overwrites them";
    for (before, reply) in [
        ("SET {a}new 1", ":0"),
        ("SET {a}new 2", conflict),
        ("SET {a}new 1 EX 100", conflict),
        ("RPUSH {a}new 1", conflict),
    ] {
        let mut node = node(true, "");
        node.run(before);
        let dump = node.run("DUMP {a}new");
        let call = begin(&mut node);
        node.receive(call, &key());
        assert_eq!(node.heard(0), reply, "{before}");
        assert_eq!(node.run("DUMP {a}new"), dump);

        assert_eq!(node.run("CLUSTER IMPORT-FROM 10.0.0.1 7000 REPLACE"), "");
        let call = node.called_with("SCAN");
        node.receive(call, b"*2\r\n$1\r\n0\r\n*1\r\n$6\r\n{a}new\r\n");
        node.receive(call, &key());
        assert_eq!(node.heard(0), ":1");
        assert_eq!(node.run("GET {a}new"), "$1 1");
    }
}
