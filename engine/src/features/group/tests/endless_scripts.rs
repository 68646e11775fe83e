//! A script that does not end.

use alloc::format;
use reprise_test_disk::Loss;

use super::alone::leader;
use crate::engine::tests::node::{Node, later};

const KILLED: &str = "-ERR Script killed because it has blocked its group";

/// A leader that runs this request of client 1. Its script is given up half a second after others begin to get BUSY.
fn running(request: &str) -> Node {
    let mut node = leader();
    let limits = "CONFIG SET busy-reply-threshold 10 group-command-timeout 100 save \"1 1\"";
    assert_eq!(node.run(limits), "+OK");
    assert_eq!(node.run("SET k old"), "+OK");
    node.join(1);
    node.hold = true;
    node.feed(1, request.as_bytes(), 1);
    node
}

/// Lets the script run in steps of 10 ms, at most this many. The disk answers nothing meanwhile.
fn run_script(node: &mut Node, steps: usize) {
    for _ in 0..steps {
        if node.engine.state.suspended.script.is_some() {
            node.now = later(node.now, 10);
            node.turn();
            node.settle();
        }
    }
}

#[test]
fn the_writes_of_an_endless_script_are_never_shown_or_saved() {
    let eval = "EVAL \"redis.call('set', 'k', 'new') while true do end\" 0\r\n";
    let transaction = format!("MULTI\r\nSET other 1\r\n{eval}{eval}EXEC\r\n");
    for (request, queued) in [(eval, ""), (&transaction, "+OK +QUEUED +QUEUED +QUEUED ")] {
        let mut node = running(request);
        run_script(&mut node, 40);
        assert!(node.run("PING").starts_with("-BUSY"));
        assert!(node.engine.state.replication.group().leads());
        run_script(&mut node, 20);
        assert!(!node.engine.state.replication.group().leads());
        assert!(node.run("GET k").starts_with("-LOADING"));
        let reply = node.heard(1);
        assert!(reply.starts_with(&format!("{queued}{KILLED}")), "{reply}");
        node.engine.invariants();

        node.hold = false;
        node.advance(3000);
        assert_eq!(node.info("group_state"), "leader");
        assert_eq!(node.send(1, "MGET k other"), "*2 $3 old $-1");
        assert_eq!(node.run("EVAL \"return redis.call('incr', 'n')\" 0"), ":1");
        node.engine.invariants();
        let mut node = node.restart(Loss::All, 0);
        assert_eq!(node.run("READONLY"), "+OK");
        assert_eq!(node.run("MGET k other n"), "*3 $3 old $-1 $1 1");
    }
}

#[test]
fn an_endless_script_that_only_reads_is_killed_and_the_leader_stays() {
    let mut node = running("EVAL \"redis.call('get', 'k') while true do end\" 0\r\n");
    run_script(&mut node, 60);
    let reply = node.heard(1);
    assert!(reply.starts_with(KILLED), "{reply}");
    assert_eq!(node.logged("No longer leading"), 0);
    assert_eq!(node.run("GET k"), "$3 old");
}
