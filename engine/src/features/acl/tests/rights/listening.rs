//! Keyspace notifications and broadcast invalidations.

use alloc::format;
use alloc::string::String;

use super::{Node, shared_server, talk};

const RULES: &str = "~app:* &* +@all db=0 '(~sec:* +set)' '(~other:* +get db=1)'";

/// What the user hears of a write.
fn heard(node: &mut Node, db: usize, key: &str) -> String {
    node.send(1, &format!("SELECT {db}"));
    node.send(1, &format!("HSET {key} field 1"));
    node.advance(1);
    node.heard(0)
}

#[track_caller]
fn assert_hears_only_of_readable_keys(node: &mut Node, messages: usize) {
    for (db, key, is_readable) in [
        (0, "app:|a", true),
        (1, "app:a", false),
        (0, "sec:a", false),
        (0, "sec:|app:a", false),
        (0, "other:a", false),
        (1, "other:a", true),
    ] {
        let heard = heard(node, db, key);
        let expected = if is_readable { messages } else { 0 };
        assert_eq!(heard.matches('>').count(), expected, "{db} {key}: {heard}");
    }
}

#[test]
fn keyspace_notifications_tell_only_of_readable_keys() {
    let node = &mut shared_server("notify-keyspace-events hKESTIV", RULES);
    talk(node, "HELLO 3\nPSUBSCRIBE __*");
    assert_hears_only_of_readable_keys(node, 6);
    node.send(1, "PUBLISH __other@0__:sec:a text");
    assert!(node.heard(0).ends_with("text"));
}

#[test]
fn broadcast_invalidations_tell_only_of_readable_keys() {
    let node = &mut shared_server("", RULES);
    talk(node, "HELLO 3\nCLIENT TRACKING ON BCAST");
    assert_hears_only_of_readable_keys(node, 1);
}
