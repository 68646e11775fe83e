//! `CONFIG SET appendonly yes` answers when acknowledged writes survive a crash.

use reprise_test_disk::{Disk, Loss};

use crate::engine::tests::node::{Node, config};
use crate::features::persistence::tests::first_base::work;

const ON: &str = "CONFIG SET appendonly yes";

/// A server without files, with three clients, whose disk does not answer by itself.
fn with_slow_disk() -> Node {
    let mut node = Node::start(config(""), Disk::default());
    (1..3).for_each(|n| node.join(n));
    node.run("SET k 1");
    node.hold = true;
    node
}

#[test]
fn a_kill_right_after_the_reply_loses_no_write() {
    let transaction = "MULTI\r\nCONFIG SET appendonly yes\r\nECHO a\r\nEXEC\r\n";
    for (request, end) in [
        ("CONFIG SET appendonly yes\r\n", "+OK"),
        (transaction, "$1 a"),
    ] {
        let mut node = with_slow_disk();
        node.feed(1, request.as_bytes(), 0);
        work(&mut node, 1);
        assert_eq!(node.run("INCR k"), ":2", "others are served meanwhile");
        let is_answered = (0..100).any(|_| {
            work(&mut node, 1);
            node.heard(1).ends_with(end)
        });
        assert!(is_answered, "{:?}", node.log);
        assert_eq!(node.restart(Loss::Nothing, 0).run("GET k"), "$1 2");
    }
}

#[test]
fn a_repeated_order_waits_too_and_other_changes_do_not() {
    let mut node = with_slow_disk();
    assert_eq!(node.send(1, ON), "");
    work(&mut node, 6);
    assert_eq!(node.send(2, ON), "");
    assert_eq!(node.run("CONFIG SET port 7001"), "+OK");
    work(&mut node, 100);
    assert_eq!([node.heard(1), node.heard(2)], ["+OK", "+OK"]);
}

#[test]
fn switching_the_file_off_again_ends_the_wait() {
    let mut node = with_slow_disk();
    assert_eq!(node.send(1, ON), "");
    work(&mut node, 6);
    assert_eq!(node.run("CONFIG SET appendonly no"), "+OK");
    assert_eq!(node.heard(1), "+OK");
}
