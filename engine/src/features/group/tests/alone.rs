//! A group of one member, for other tests.

use reprise_test_disk::Disk;

use crate::engine::tests::node::{Node, client, config};

/// The only member of a group, which leads.
pub(super) fn leader() -> Node {
    let mut node = Node::start(config("group 127.0.0.1:6379"), Disk::default());
    let conn = node.connected();
    for _ in 0..40 {
        let request = node.sent(conn);
        node.receive(client(0), &request);
        let answer = node.sent(client(0));
        node.receive(conn, &answer);
        node.advance(50);
    }
    assert_eq!(node.info("group_state"), "leader");
    node
}
