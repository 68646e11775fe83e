//! `cluster-forward` to a node that the test plays.

use super::migration::node;

const MOVED: &[u8] = b"-MOVED 15495 127.0.0.1:1\r\n";

/// How many redirections a blocking command follows, if each comes after so many milliseconds.
fn redirections_followed(after_ms: u64) -> usize {
    let mut node = node(false, "cluster-forward yes\ncluster-forward-timeout 1000");
    assert_eq!(node.run("BLPOP {a}list 0"), "");
    let call = node.called_with("FORWARD");
    node.receive(call, b"+OK\r\n");
    for followed in 0..200 {
        node.advance(after_ms);
        node.receive(call, MOVED);
        let reply = node.heard(0);
        if !reply.is_empty() {
            assert!(reply.starts_with("-CLUSTERDOWN No node"), "{reply}");
            return followed;
        }
    }
    panic!("the command never ends");
}

#[test]
fn a_blocking_command_that_is_always_redirected_ends() {
    assert_eq!(redirections_followed(50), 19);
    assert_eq!(redirections_followed(2000), 32);
}
