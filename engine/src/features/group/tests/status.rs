//! What `GROUP STATUS` says.

use alloc::format;
use reprise_test_disk::Disk;

use crate::engine::tests::node::{Node, client, config};

#[test]
fn a_member_warns_the_others_while_a_very_large_request_arrives() {
    let mut node = super::alone::leader();
    node.feed(0, b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$300000000\r\n", 0);
    for (megabytes, warns) in [(1, false), (16, true)] {
        node.feed(0, &alloc::vec![b'x'; megabytes << 20], 0);
        node.receive(client(0), &[b'x'; 1400]);
        let status = node
            .engine
            .state
            .replication
            .group_mut()
            .next_status(node.now);
        assert_eq!(status.unwrap().contains(";slack=1"), warns);
    }
}

#[test]
fn the_status_says_if_the_members_log_in_without_all_rights() {
    let user = "user peer on >secret +psync +replconf +ping\nmasteruser peer\nmasterauth secret";
    let lines = format!("group 127.0.0.1:6379,127.0.0.1:6380\n{user}");
    let mut node = Node::start(config(&lines), Disk::default());
    assert_eq!(node.run("CLIENT FORWARD OFF"), "+OK");
    for (rights, lacks_rights) in [("", true), ("+group", true), ("+@all ~* &*", false)] {
        assert_eq!(node.run(format!("ACL SETUSER peer {rights}").trim()), "+OK");
        let status = node.run("GROUP STATUS");
        assert_eq!(
            status.contains("needs all rights"),
            lacks_rights,
            "{status}"
        );
        assert!(status.contains("founding needs all members"), "{status}");
    }
}
