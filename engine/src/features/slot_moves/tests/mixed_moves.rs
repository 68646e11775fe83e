//! `CLUSTER SETSLOT` on a slot that is being moved as a whole. The test plays the other node.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::engine::tests::pair::{MIGRATION, OTHER, Pair, Says, claim, pong};
use crate::face::ConnId;
use crate::features::slot_moves;
use crate::features::slot_moves::Context;

const OK: &[u8] = b"+OK\r\n";

/// The source of the slot of `{b}`, which waits for the answer to `PREPARE` on this connection.
fn preparing() -> (Pair, ConnId) {
    let mut pair = Pair::new("");
    let order = format!("CLUSTER MIGRATESLOTS SLOTSRANGE 3300 3301 NODE {OTHER}");
    assert_eq!(pair.node.run(&order), "+OK");
    let call = pair.node.called_with("BEGIN");
    pair.node.receive(call, OK);
    assert!(sent(&mut pair, call).contains("PREPARE"));
    (pair, call)
}

fn sent(pair: &mut Pair, call: ConnId) -> String {
    String::from_utf8_lossy(&pair.node.sent(call)).into()
}

/// The target of the slot of `{a}`, which has got a key. Client 0 is the source, and client 1 an operator.
fn importing() -> Pair {
    let mut pair = Pair::new("");
    let begin = format!("CLUSTER TRANSFER BEGIN {MIGRATION} {OTHER} 15495-15496");
    assert_eq!(pair.node.run(&begin), "+OK");
    let data = r#"CLUSTER TRANSFER DATA "*3\r\n$3\r\nSET\r\n$3\r\n{a}\r\n$1\r\n1\r\n""#;
    assert_eq!(pair.node.run(data), "+OK");
    pair.node.join(1);
    pair
}

fn open_for_import(pair: &mut Pair) -> String {
    (pair.node).send(1, &format!("CLUSTER SETSLOT 15495 IMPORTING {OTHER}"))
}

#[test]
fn a_slot_that_its_target_may_have_taken_is_not_opened() {
    let (mut pair, call) = preparing();
    pair.node.receive(call, OK);
    assert!(sent(&mut pair, call).contains("TAKE"));
    let reply = (pair.node).run(&format!("CLUSTER SETSLOT 3300 MIGRATING {OTHER}"));
    assert!(reply.contains("is changing hands"), "{reply}");
    assert_eq!(pair.node.run("SET {b} 1"), "");
}

#[test]
fn a_migration_ends_if_an_operator_takes_a_slot_out_of_its_offer() {
    let (mut pair, call) = preparing();
    let open = format!("CLUSTER SETSLOT 3300 MIGRATING {OTHER}");
    for order in ["MULTI", &open, "CLUSTER SETSLOT 3300 STABLE"] {
        pair.node.run(order);
    }
    assert_eq!(pair.node.run("EXEC"), "*2 +OK +OK");
    assert_eq!(pair.node.logged("an operator has ended it"), 1);
    assert!(pair.node.closed.contains(&call));
}

#[test]
fn a_slot_is_not_imported_over_the_copy_that_a_migration_has_brought() {
    let mut pair = importing();
    let reply = open_for_import(&mut pair);
    assert!(reply.contains("still have a copy"), "{reply}");
    assert_eq!(pair.node.send(1, "CLUSTER MIGRATION CANCEL ALL"), ":1");
    pair.node.advance(100);
    assert_eq!(open_for_import(&mut pair), "+OK");
    assert!(!pair.has_keys_in(15495));
}

#[test]
fn a_slot_is_not_imported_over_keys_that_are_being_deleted() {
    let mut pair = Pair::new("");
    assert_eq!(pair.node.run("SET {b} 1"), "+OK");
    assert_eq!(pair.node.run("CLUSTER DELSLOTS 3300"), "+OK");
    slot_moves::trim(
        &mut Context::of(&mut pair.node.engine.state),
        [3300].into_iter(),
    );
    let order = format!("CLUSTER SETSLOT 3300 IMPORTING {OTHER}");
    let reply = pair.node.run(&order);
    assert!(reply.contains("still have a copy"), "{reply}");
    pair.node.advance(100);
    assert_eq!(pair.node.run(&order), "+OK");
    assert!(!pair.has_keys_in(3300));
}

#[test]
fn a_slot_that_was_taken_is_claimed_although_an_operator_would_import_it() {
    let mut pair = Pair::new("");
    let record = format!("taken {MIGRATION} {OTHER} 15495");
    pair.load_ledger(&record);
    pair.node.join(1);
    let reply = open_for_import(&mut pair);
    assert!(reply.contains("is changing hands"), "{reply}");
}

#[test]
fn the_copy_of_a_slot_is_deleted_if_an_operator_takes_it_out_of_its_import() {
    let mut pair = importing();
    assert_eq!(pair.node.send(1, "CLUSTER DELSLOTS 15495"), "+OK");
    pair.answer_for(200, &claim(OTHER, "8000-16383", 1, OTHER));
    assert!(!pair.has_keys_in(15495));
}

#[test]
fn a_slot_that_was_taken_is_opened_only_when_its_source_has_stopped_claiming_it() {
    let mut pair = importing();
    for step in ["PREPARE", "TAKE"] {
        assert_eq!(pair.node.run(&format!("CLUSTER TRANSFER {step}")), "+OK");
    }
    let open = format!("CLUSTER SETSLOT 15495 MIGRATING {OTHER}");
    pair.answer_for(200, &claim(OTHER, "8000-16383", 1, OTHER));
    let reply = pair.node.send(1, &open);
    assert!(reply.contains("is changing hands"), "{reply}");
    pair.answer_for(100, &claim(OTHER, "8000-15494 15497-16383", 1, OTHER));
    assert_eq!(pair.node.send(1, &open), "+OK");
}

#[test]
fn a_source_says_at_once_that_it_has_given_its_slots_up() {
    let (mut pair, call) = preparing();
    pair.node.receive(call, OK);
    pair.node.receive(call, OK);
    pair.sent_pings();
    let taken = claim(OTHER, "3300-3301 8000-16383", 3, OTHER);
    pair.node.receive(pair.link, &taken);
    let claims: Vec<_> = pair.sent_pings().into_iter().map(|ping| ping.0).collect();
    assert_eq!(claims, ["0-3299 3302-7999"]);
}

#[test]
fn a_slot_that_was_taken_goes_on_to_a_redis_only_when_its_source_has_stopped_claiming_it() {
    let mut pair = Pair::new("");
    let record = format!("taken {MIGRATION} {OTHER} 3300");
    pair.load_ledger(&record);
    let claim = |slots| pong(OTHER, slots, 1, OTHER, Says::IsRedis);
    pair.answer_for(100, &claim("3300 8000-16383"));
    let order = format!("CLUSTER MIGRATESLOTS SLOTSRANGE 3300 3300 NODE {OTHER}");
    assert_eq!(pair.node.run(&order), "+OK");
    for (slots, has_begun) in [("3300 8000-16383", false), ("8000-16383", true)] {
        pair.answer_for(200, &claim(slots));
        let calls = core::mem::take(&mut pair.node.asked_for);
        let is_import = |call| {
            pair.node.open(call);
            sent(&mut pair, call).contains("IMPORTING")
        };
        assert_eq!(calls.into_iter().any(is_import), has_begun);
    }
}
