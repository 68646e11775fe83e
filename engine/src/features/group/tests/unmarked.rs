//! Writes whose mark has not arrived.

use super::trio::Trio;
use crate::replication::mark_command;
use crate::resp::write_command;
use alloc::vec::Vec;

/// Otherwise the follower could become the leader with a forwarded write, and without its receipt.
#[test]
fn a_follower_applies_a_write_only_with_its_mark() {
    let mut trio = Trio::new();
    let follower = (trio.leader() + 1) % 3;
    let node = trio.node(follower);
    let link = node.engine.state.sessions.primary.as_ref().unwrap().conn;
    assert_eq!(node.run("READONLY"), "+OK");
    let (mut write, mut mark) = (Vec::new(), Vec::new());
    write_command(&mut write, &[b"SET", b"k", b"v"]);
    write_command(&mut mark, &mark_command("1000"));
    node.receive(link, &write);
    assert_eq!(node.run("GET k"), "$-1");
    node.receive(link, &mark);
    assert_eq!(node.run("GET k"), "$1 v");
}
