//! The first writes that do not reach the append-only file.

use alloc::format;
use alloc::string::String;
use reprise_test_disk::{Disk, Fault, Loss};

use crate::engine::tests::node::{Node, config};

const IOERR: &str = "-IOERR The command may have been executed, but a restart would undo it \
                     (MISCONF Errors writing to the AOF file: No space left on device)";

/// A server with `k`, whose disk has just become full.
fn with_full_disk(policy: &str) -> Node {
    let settings = format!("appendonly yes\nappendfsync {policy}");
    let mut node = Node::start(config(&settings), Disk::default());
    assert_eq!(node.run("SET k 1"), "+OK");
    let next = node.disk.operations;
    node.disk.faults = (next..next + 1000).map(|n| (n, Fault::Full)).collect();
    node
}

#[test]
fn the_first_write_is_not_acknowledged() {
    for policy in ["everysec", "no"] {
        for write in ["INCR k", "EVAL \"return redis.call('incr', 'k')\" 0"] {
            let mut node = with_full_disk(policy);
            assert_eq!(node.run(write), IOERR);
            assert!(node.run("INCR k").starts_with("-MISCONF"));
            assert_eq!(node.run("GET k"), "$1 2");
            node.disk.faults.clear();
            node.advance(2000);
            assert_eq!(node.run("INCR k"), ":3");
            assert_eq!(node.restart(Loss::Nothing, 0).run("GET k"), "$1 3");
        }
    }
}

#[test]
fn only_the_replies_of_writes_are_replaced() {
    let mut node = with_full_disk("everysec");
    node.join(1);
    node.join(2);
    node.hold = true;
    let pipeline = "ECHO a\r\nINCR k\r\nGET k\r\nMULTI\r\nINCR k\r\nEXEC\r\nECHO b\r\n";
    node.feed(1, pipeline.as_bytes(), 0);
    assert_eq!(node.send(2, "GET k"), "");
    node.hold = false;
    node.advance(10);
    let expected = format!("$1 a {IOERR} $1 2 +OK +QUEUED {IOERR} $1 b");
    assert_eq!(node.heard(1), expected);
    assert_eq!(node.heard(2), "$1 3");
}

#[test]
fn a_client_that_is_served_by_the_write_gets_the_error_too() {
    let mut node = with_full_disk("everysec");
    node.join(1);
    assert_eq!(node.send(1, "BLPOP list 0"), "");
    assert_eq!(node.run("RPUSH list a"), IOERR);
    assert_eq!(node.heard(1), IOERR);
}

#[test]
fn a_client_that_has_blocked_since_is_closed() {
    let mut node = with_full_disk("everysec");
    node.join(1);
    node.feed(1, b"INCR k\r\nBLPOP list 0\r\n", 0);
    node.advance(10);
    assert_eq!(node.heard(1), "");
    assert_eq!(node.info("connected_clients"), "1");
}

/// What a client hears of a write on the keys of `setup` that does not reach the file, and whose reply is completed in steps.
/// The client must be closed.
#[track_caller]
fn heard_of_long_reply(setup: &str, requests: &[u8]) -> String {
    let mut node = Node::start(
        config("appendonly yes\nlong-command-step 1"),
        Disk::default(),
    );
    node.run(setup);
    let next = node.disk.operations;
    node.disk.faults = (next..next + 1000).map(|n| (n, Fault::Full)).collect();
    node.join(1);
    node.hold = true;
    node.feed(1, requests, 0);
    (0..20).for_each(|_| node.turn());
    node.hold = false;
    node.advance(10);
    assert_eq!(node.info("connected_clients"), "1");
    node.heard(1)
}

#[test]
fn a_transaction_whose_reply_is_completed_in_steps_sends_no_part_of_it() {
    let requests = b"MULTI\r\nINCR k\r\nSMEMBERS s\r\nINCR k\r\nEXEC\r\n";
    let heard = heard_of_long_reply("SADD s a b c d e f g h", requests);
    assert!("+OK +QUEUED +QUEUED +QUEUED".starts_with(&heard), "{heard}");
}

#[test]
fn a_pop_whose_reply_is_completed_in_steps_sends_no_part_of_it() {
    let heard = heard_of_long_reply("RPUSH l a b c d e f g h", b"RPOP l 8\r\n");
    assert_eq!(heard, "");
}

#[test]
fn a_script_that_ends_after_the_failure_is_not_acknowledged() {
    let mut node = Node::start(
        config("appendonly yes\nlong-command-step 1"),
        Disk::default(),
    );
    node.run("EVAL \"for i = 1, 2000 do redis.call('sadd', 's', 'm' .. i) end\" 0");
    let next = node.disk.operations;
    node.disk.faults = (next..next + 1000).map(|n| (n, Fault::Full)).collect();
    node.join(1);
    node.hold = true;
    node.send(0, "INCR k");
    let script = "redis.call('incr', 'n') return #redis.call('sunion', 's', 's')";
    node.send(1, &format!("EVAL \"{script}\" 2 n s"));
    while node.answer_one() {
        node.settle();
    }
    assert_eq!(node.heard(1), "");
    node.hold = false;
    node.advance(500);
    assert_eq!(node.heard(0), IOERR);
    assert_eq!(node.heard(1), IOERR);
}

#[test]
fn writes_are_refused_while_a_file_that_was_switched_on_gets_no_base() {
    let mut node = Node::start(config(""), Disk::default());
    node.run("SET k 1");
    // (Its directory and its lock are made first.)
    let next = node.disk.operations + 4;
    node.disk.faults = (next..next + 1000).map(|n| (n, Fault::Full)).collect();
    assert_eq!(node.run("CONFIG SET appendonly yes"), "+OK");
    node.advance(500);
    assert!(node.run("INCR k").starts_with("-MISCONF"));
    node.disk.faults.clear();
    node.advance(5000);
    assert_eq!(node.run("INCR k"), ":2");
    assert_eq!(node.restart(Loss::Nothing, 0).run("GET k"), "$1 2");
}
