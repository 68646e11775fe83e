//! Scans of a node's keys, and of a slot that moves key by key.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::engine::tests::node::Node;
use crate::engine::tests::pair::OTHER;
use crate::features::slot_moves::tests::migration::node;

fn fill(node: &mut Node, keys: core::ops::Range<usize>) {
    let pairs = Vec::from_iter(keys.map(|n| format!("{{a}}{n} v")));
    assert_eq!(node.run(&format!("MSET {}", pairs.join(" "))), "+OK");
}

/// Adds the keys of a reply to `found`, and returns its cursor.
fn take_page(reply: &str, found: &mut Vec<String>) -> String {
    assert!(reply.starts_with("*2 "), "{reply}");
    let mut words = reply
        .split(' ')
        .filter(|word| !word.starts_with(['$', '*']));
    let cursor = words.next().unwrap().into();
    found.extend(words.map(String::from));
    cursor
}

/// In one large slot, the table has finer positions than a cursor can name.
#[test]
fn the_pages_of_a_large_slot_have_each_key_once() {
    let mut node = node(true, "long-command-step 1000");
    fill(&mut node, 0..20_000);
    for count in [10, 200] {
        let (mut cursor, mut found) = (String::from("0"), Vec::new());
        while found.is_empty() || cursor != "0" {
            let mut reply = node.run(&format!("SCAN {cursor} COUNT {count}"));
            while reply.is_empty() {
                node.advance(1);
                reply = node.heard(0);
            }
            cursor = take_page(&reply, &mut found);
        }
        assert_eq!(found.len(), 20_000);
        assert_eq!(BTreeSet::from_iter(found).len(), 20_000);
    }
}

#[test]
fn a_slot_that_moves_key_by_key_is_read_at_its_source_and_then_at_its_target() {
    let (mut source, mut target) = (node(true, ""), node(false, ""));
    fill(&mut source, 0..100);
    source.run(&format!("CLUSTER SETSLOT 15495 MIGRATING {OTHER}"));
    target.run(&format!("CLUSTER SETSLOT 15495 IMPORTING {OTHER}"));
    let (mut cursor, mut found, mut moved) = (String::from("0-{a}-0"), Vec::new(), 0..80);
    while cursor != "0" {
        for n in moved.by_ref().take(15) {
            assert_eq!(source.run(&format!("DEL {{a}}{n}")), ":1");
            target.run("ASKING");
            assert_eq!(target.run(&format!("SET {{a}}{n} v")), "+OK");
        }
        let command = format!("CLUSTERSCAN {cursor} COUNT 5 SLOT 15495");
        let mut reply = source.run(&command);
        if reply.starts_with("-ASK 15495") {
            target.run("ASKING");
            reply = target.run(&command);
        }
        cursor = take_page(&reply, &mut found);
    }
    assert_eq!(BTreeSet::from_iter(found).len(), 100);
}

#[test]
fn a_scan_of_several_slots_stops_at_one_that_moves_until_the_move_is_called_off() {
    let mut source = node(true, "");
    fill(&mut source, 0..3);
    source.run(&format!("CLUSTER SETSLOT 15495 MIGRATING {OTHER}"));
    let before = crate::value::slot::hash_tag(15490);
    let mut found = Vec::new();
    let reply = source.run(&format!("CLUSTERSCAN 0-{{{before}}}-0 COUNT 100"));
    let command = format!("CLUSTERSCAN {} COUNT 100", take_page(&reply, &mut found));
    assert!(source.run(&command).starts_with("-ASK 15495"));
    source.run("CLUSTER SETSLOT 15495 STABLE");
    take_page(&source.run(&command), &mut found);
    assert_eq!(found.len(), 6);
}
