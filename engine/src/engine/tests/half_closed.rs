//! How long a client that has closed its side of the connection is served.

use alloc::format;
use alloc::string::String;

use super::node::{Node, client, config, later};
use crate::testing::shown;
use reprise_test_disk::Disk;

/// What a client receives for its requests, if its connection is closed as soon as the engine allows it.
fn replies(settings: &str, requests: &str) -> String {
    let mut node = Node::start(config(settings), Disk::default());
    node.hold = true;
    node.feed(0, requests.as_bytes(), 0);
    for _ in 0..10_000 {
        node.settle();
        if !node.engine.works_for(client(0)) {
            return shown(&node.sent(client(0)));
        }
        node.answer_one();
        node.turn();
    }
    panic!("it is never closed: {requests}");
}

#[test]
fn requests_are_answered_that_redis_executes_before_it_reads_on() {
    let script = "EVAL \"for i = 1, 3e6 do end return 1\" 0";
    for (settings, requests, expected) in [
        ("", "SAVE", "+OK"),
        ("", "DEBUG RELOAD", "+OK"),
        ("", "BGSAVE", "+Background saving started"),
        ("save 1000 1", "FLUSHALL\r\nSAVE", "+OK +OK"),
        ("", "CONFIG SET appendonly yes", "+OK"),
        ("appendonly yes\nappendfsync always", "SET a 1", "+OK"),
        ("", script, ":1"),
        (
            "",
            &format!("MULTI\r\n{script}\r\nEXEC"),
            "+OK +QUEUED *1 :1",
        ),
    ] {
        assert_eq!(replies(settings, &format!("{requests}\r\n")), expected);
        let both = replies(settings, &format!("{requests}\r\nINCR n\r\n"));
        assert_eq!(both, format!("{expected} :1"));
    }
}

#[test]
fn nobody_waits_for_keys_replicas_or_a_pause_on_behalf_of_such_a_client() {
    for request in ["BLPOP q 0", "WAIT 1 0", "CLIENT PAUSE 1000\r\nGET a"] {
        let heard = replies("", &format!("{request}\r\nINCR n\r\n"));
        assert!(!heard.contains(":1"), "{request}");
    }
}

#[test]
fn a_disk_that_does_not_answer_keeps_it_only_for_seconds() {
    let settings = config("appendonly yes\nappendfsync always");
    let mut node = Node::start(settings, Disk::default());
    node.hold = true;
    assert_eq!(node.run("SET a 1"), "");
    for (ms, is_kept) in [(4900, true), (200, false)] {
        node.now = later(node.now, ms);
        node.turn();
        node.settle();
        assert_eq!(node.engine.works_for(client(0)), is_kept);
    }
}

#[test]
fn a_debugged_script_does_not_keep_its_client() {
    let mut node = Node::start(config(""), Disk::default());
    node.hold = true;
    node.run("SCRIPT DEBUG SYNC");
    node.run("EVAL \"while true do end\" 0");
    node.run("continue");
    node.turn();
    assert!(node.engine.state.suspended.script_can_continue());
    assert!(!node.engine.works_for(client(0)));
}
