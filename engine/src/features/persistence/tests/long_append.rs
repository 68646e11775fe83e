//! Who waits while a long request is written to the append-only file.

use alloc::format;
use alloc::vec::Vec;

use crate::engine::tests::node::{Node, config};
use crate::resp::write_command;

/// A server whose disk does not answer. Client 0 has set `early`, and then `long` to a value that takes several writes.
fn writing(policy: &str) -> Node {
    let config = config(&format!("appendonly yes\nappendfsync {policy}"));
    let mut node = Node::start(config, Default::default());
    for command in [
        "MSET old 1 later 1 gone 1",
        "TS.CREATE series",
        "TS.CREATE sums",
        "TS.CREATERULE series sums AGGREGATION sum 1000",
    ] {
        assert_eq!(node.run(command), "+OK");
    }
    node.hold = true;
    let mut requests = Vec::new();
    write_command(&mut requests, &[b"SET", b"early", b"1"]);
    node.feed(0, &requests, 0);
    node.settle();
    requests.clear();
    write_command(
        &mut requests,
        &[b"SET", b"long", &alloc::vec![b'v'; 30 << 20]],
    );
    node.feed(0, &requests, 0);
    node.settle();
    node
}

/// The reply that a new client gets at once.
fn ask(node: &mut Node, n: u32, command: &str) -> alloc::string::String {
    node.join(n);
    node.send(n, command)
}

#[test]
fn reads_of_unchanged_keys_wait_only_for_the_writes_before_a_long_request() {
    for policy in ["everysec", "always"] {
        let node = &mut writing(policy);
        assert_eq!(ask(node, 1, "STRLEN long"), "");
        assert_eq!(ask(node, 2, "GET early"), "");
        while node.heard(0).is_empty() {
            assert_eq!(node.heard(2), "");
            assert!(node.answer_one());
            node.settle();
        }
        assert_eq!(node.heard(2), "$1 1");
        assert_eq!(node.send(2, "MGET old missing"), "*2 $1 1 $-1");
        assert_eq!(node.send(2, "PING"), "+PONG");

        let waiting = [
            "SET later 2",
            "GET later",
            "DEL gone",
            "EXISTS old gone",
            "TS.ADD series 1 1",
            "TS.GET sums LATEST",
            "DBSIZE",
            "EVAL_RO \"return redis.call('STRLEN', 'long')\" 1 old",
            "SWAPDB 0 1",
            "GET old",
        ];
        for (n, command) in (3..).zip(waiting) {
            assert_eq!(ask(node, n, command), "", "{command}");
        }
        assert_eq!(node.heard(0) + &node.heard(1), "");
        node.engine.invariants();
        node.hold = false;
        node.settle();
        assert_eq!([node.heard(0), node.heard(1)], ["+OK", ":31457280"]);
        assert!((3..).zip(waiting).all(|(n, _)| !node.heard(n).is_empty()));
        assert!(!node.engine.state.keyspace.store.wants_notices());
    }
}
