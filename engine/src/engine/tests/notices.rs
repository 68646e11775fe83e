//! The store's notices: which clients hear of which writes.

use alloc::format;
use reprise_test_disk::Disk;

use super::node::{Node, config};
use crate::features::replication::tests::propagation::live;

/// Commands that prepare the key `k`; a command; and the number of changes that it counts as.
type Case = (&'static str, &'static str, u64);

const GROUP: &str = "XADD k 1 f v ; XADD k 2 f v ; XGROUP CREATE k g 0";
const PENDING: &str = "XADD k 1 f v ; XGROUP CREATE k g 0 ; XREADGROUP GROUP g c STREAMS k >";

/// What breaks a WATCH of `k`, and invalidates it.
const HEARD: &[Case] = &[
    ("SET k v", "SET k v", 1),
    ("SET k v", "APPEND k \"\"", 1),
    ("SET k v", "EXPIRE k 100", 1),
    ("SET k v", "EXPIRE k -1", 1),
    ("SET k v", "RENAME k other", 1),
    ("SET k v", "MOVE k 1", 1),
    ("SET k v", "FLUSHDB", 1),
    ("SET k v", "SWAPDB 0 1", 1),
    ("SET k v", "BITFIELD k SET u8 0 1 SET u8 8 0", 2),
    ("SET other v", "COPY other k", 1),
    ("PFADD k a", "PFCOUNT k", 1),
    ("SADD k a", "SADD k a b c", 2),
    ("SADD k a b", "SPOP k 5", 2),
    ("RPUSH k a b", "LTRIM k 0 -1", 0),
    ("RPUSH k a b", "LTRIM k 1 0", 2),
    ("RPUSH k a b a", "LREM k 0 a", 2),
    ("RPUSH k a b", "LINSERT k AFTER a c", 1),
    ("RPUSH k a b", "LPOP k 2", 2),
    ("RPUSH k a b", "LMOVE k other LEFT LEFT", 1),
    ("ZADD k 1 a", "ZADD k 2 a 3 b", 2),
    ("ZADD k 1 a 2 b", "ZPOPMIN k 2", 2),
    ("ZADD k 1 a 2 b", "ZREMRANGEBYRANK k 0 -1", 2),
    ("HSET k a 1 b 2", "HEXPIRE k 100 FIELDS 3 a b c", 2),
    ("PING", "HSETEX k EXAT 1 FIELDS 2 a 1 b 2", 2),
    ("PING", "XGROUP CREATE k g 0 MKSTREAM", 1),
    (GROUP, "XTRIM k MAXLEN 0", 2),
    (GROUP, "XDEL k 1 9", 1),
    (PENDING, "XACKDEL k g IDS 1 1", 2),
    ("SET k v PX 50", "@200", 1),
    ("HSET k a 1 b 2 ; HPEXPIRE k 50 FIELDS 1 a", "@200", 1),
];

/// What does neither, although most of it writes.
const UNHEARD: &[Case] = &[
    ("SET k v", "SET k w NX", 0),
    ("SET k 1", "SETBIT k 0 0", 0),
    ("SET k v", "BITFIELD k SET u8 0 118", 0),
    ("PFADD k a", "PFADD k a", 0),
    ("SADD k a", "SADD k a", 0),
    ("SADD k a", "SREM k b", 0),
    ("SADD k a ; SADD other a", "SMOVE other k a", 1),
    ("RPUSH k a", "LREM k 0 b", 0),
    ("RPUSH k a", "LINSERT k AFTER b c", 0),
    ("ZADD k 1 a", "ZADD k GT 0 a", 0),
    ("ZADD k 1 a", "ZREM k b", 0),
    ("ZADD k 1 a", "SORT k ALPHA", 0),
    ("HSET k a 1", "HEXPIRE k 100 XX FIELDS 1 a", 0),
    ("HSET k a 1", "HGETEX k PERSIST FIELDS 1 a", 0),
    (GROUP, "XGROUP CREATE k g 0", 0),
    (GROUP, "XGROUP CREATE k h 0", 1),
    (GROUP, "XGROUP DESTROY k g", 1),
    (GROUP, "XREADGROUP GROUP g c STREAMS k >", 2),
    (GROUP, "XSETID k 9", 1),
    (GROUP, "XTRIM k MAXLEN 9", 0),
    (PENDING, "XACK k g 1", 1),
    (PENDING, "XNACK k g FAIL IDS 1 1", 1),
    (PENDING, "XAUTOCLAIM k g c 0 0", 1),
];

/// A server whose client 1 watches `k` after these commands.
fn watched(settings: &str, before: &str) -> Node {
    let mut node = Node::start(config(settings), Disk::default());
    #[cfg(feature = "verify")]
    node.engine.keep_mirror();
    live(&mut node, before);
    node.join(1);
    node.send(1, "WATCH k");
    node
}

fn is_watch_broken(node: &mut Node) -> bool {
    node.engine.invariants();
    node.send(1, "MULTI");
    node.send(1, "EXEC") == "*-1"
}

fn check(cases: &[Case], is_heard: bool) {
    // With steps of one unit, commands that can go on in steps do.
    for settings in ["", "long-command-step 1"] {
        for &(before, command, changes) in cases {
            let mut node = watched(settings, before);
            node.join(2);
            node.send(2, "HELLO 3");
            node.send(2, "CLIENT TRACKING ON BCAST PREFIX k");
            let changes = changes + node.engine.state.keyspace.changes;
            live(&mut node, command);
            let found = (
                node.heard(2).contains("invalidate"),
                is_watch_broken(&mut node),
                node.engine.state.keyspace.changes,
            );
            assert_eq!(found, (is_heard, is_heard, changes), "{command} {settings}");
        }
    }
}

#[test]
fn changes_break_watches_and_invalidate_caches() {
    check(HEARD, true);
}

#[test]
fn writes_that_redis_does_not_signal_reach_no_client() {
    check(UNHEARD, false);
}

#[test]
fn a_replaced_database_breaks_only_watches_of_keys_that_differ() {
    let hidden = "DEBUG SET-ACTIVE-EXPIRE 0 ; SELECT 1 ; SET k v PX 50 ; SELECT 0";
    for (before, command, is_broken) in [
        ("SET other v", "FLUSHALL", false),
        ("SET k v", "SELECT 1 ; FLUSHDB", false),
        ("SET k v", "FLUSHALL", true),
        (hidden, "SWAPDB 0 1", true),
        (hidden, "@100 ; SWAPDB 0 1", false),
        ("SET other v", "DEBUG RELOAD", true),
    ] {
        let mut node = watched("", before);
        live(&mut node, command);
        assert_eq!(
            is_watch_broken(&mut node),
            is_broken,
            "{before} ; {command}"
        );
    }
}

/// A second watcher shares the first one's entry, which has to know that the key has come or gone.
#[test]
fn a_flush_is_judged_by_the_key_as_it_was_last() {
    for (before, between, is_broken) in [("PING", "SET k v", true), ("SET k v", "DEL k", false)] {
        let mut node = Node::start(config(""), Disk::default());
        live(&mut node, &format!("{before} ; WATCH k ; {between}"));
        node.join(1);
        node.send(1, "WATCH k");
        node.run("FLUSHALL");
        assert_eq!(is_watch_broken(&mut node), is_broken, "{between}");
    }
}

#[test]
fn notices_are_made_only_while_somebody_listens() {
    let mut node = Node::start(config(""), Disk::default());
    for (begin, end) in [
        ("WATCH k", "UNWATCH"),
        ("CLIENT TRACKING ON", "CLIENT TRACKING OFF"),
        ("BLPOP k 0.05", "@200"),
    ] {
        assert!(!node.engine.state.keyspace.store.wants_notices());
        node.run(begin);
        assert!(node.engine.state.keyspace.store.wants_notices(), "{begin}");
        live(&mut node, &format!("{end} ; SET other v"));
    }
    assert!(!node.engine.state.keyspace.store.wants_notices());
}
