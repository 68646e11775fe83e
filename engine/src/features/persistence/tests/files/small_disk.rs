//! A disk that is smaller than `auto-aof-rewrite-min-size`.

use alloc::format;

use crate::engine::tests::node::{Node, config};
use reprise_test_disk::{Disk, Loss};

#[test]
fn writes_wait_for_an_early_rewrite_and_none_is_refused() {
    for policy in ["everysec", "always"] {
        let settings = format!("appendonly yes\nappendfsync {policy}");
        let mut node = Node::start(config(&settings), Disk::default());
        node.disk.capacity = Some(1 << 20);
        node.join(1);
        let (value, mut waits) = ("v".repeat(20_000), 0);
        for n in 0..200 {
            // No time passes unless a write waits, so the writer is faster than any rewrite.
            let mut reply = node.run(&format!("MSET k {value} n {n}"));
            if reply.is_empty() {
                assert_eq!(node.send(1, "STRLEN k"), ":20000");
                node.advance(300);
                (reply, waits) = (node.heard(0), waits + 1);
            }
            assert_eq!(reply, "+OK", "{n}: {:?}", node.log);
        }
        assert!(waits > 2, "{waits}");
        assert_eq!(node.restart(Loss::Nothing, 0).run("GET n"), "$3 199");
    }
}
