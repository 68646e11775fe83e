//! What `GROUP STATUS` says.

use alloc::format;
use reprise_test_disk::Disk;

use crate::engine::tests::node::{Node, config};

#[test]
fn the_status_says_if_the_members_log_in_without_all_rights() {
    let user = "user peer on >secret +psync +replconf +ping\nmasteruser peer\nmasterauth secret";
    let lines = format!("group 127.0.0.1:6379,127.0.0.1:6380\n{user}");
    let mut node = Node::start(config(&lines), Disk::default());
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
