//! Many migrations, one after the other, whose records are joined. The test plays the other node.

use alloc::format;
use alloc::string::String;

use crate::engine::tests::pair::{OTHER, Pair, claim};

/// The name of a migration in a series.
fn name(number: u16) -> String {
    format!("{}{number:016x}", "4".repeat(24))
}

fn ledger(pair: &Pair) -> String {
    pair.node.engine.state.in_cluster().ledger().text()
}

/// Has taken the slots from 8000 to 8002 in a series.
fn target() -> Pair {
    let mut pair = Pair::new("");
    for (number, slot) in (1..).zip(8000..8003) {
        let begin = format!("CLUSTER TRANSFER BEGIN {} {OTHER} {slot}", name(number));
        assert_eq!(pair.node.run(&begin), "+OK");
        assert_eq!(pair.node.run("CLUSTER TRANSFER TAKE"), "+OK");
        pair.answer_for(200, &claim(OTHER, &format!("{}-16383", slot + 1), 1, OTHER));
    }
    assert_eq!(
        ledger(&pair),
        format!("taken {} {OTHER} 8000-8002", name(3))
    );
    pair
}

fn outcome(pair: &mut Pair, number: u16, slots: &str) -> String {
    (pair.node).run(&format!(
        "CLUSTER TRANSFER OUTCOME {} {slots}",
        name(number)
    ))
}

#[test]
fn a_joined_record_answers_for_slots_that_were_passed_on_but_not_for_a_later_migration() {
    let mut pair = target();
    assert_eq!(pair.node.run("CLUSTER DELSLOTS 8000"), "+OK");
    assert_eq!(outcome(&mut pair, 1, "8000"), "+TAKEN");
    assert_eq!(outcome(&mut pair, 4, "8003"), "+DROPPED");
}

/// The target has only found the record, so it claims nothing unasked.
#[test]
fn a_target_that_has_lost_the_end_of_a_series_claims_the_rest_when_it_is_asked() {
    let mut pair = Pair::new("");
    let record = format!("taken {} {OTHER} 8000-8001", name(2));
    let cluster = pair.node.engine.state.in_cluster_mut();
    assert!(cluster.ledger_mut().load(record.as_bytes()));
    let pong = claim(OTHER, "8000-16383", 1, OTHER);
    pair.answer_for(200, &pong);
    assert_eq!(outcome(&mut pair, 3, "8000-8002"), "+TAKEN");
    pair.answer_for(200, &pong);
    let slots = pair.node.engine.state.in_cluster().shard_slots();
    assert_eq!(slots.text(), "0-8001");
    assert_eq!(outcome(&mut pair, 3, "8002"), "+DROPPED");
}

#[test]
fn a_source_joins_the_offers_of_slots_that_it_has_lost_and_asks_only_about_the_others() {
    let mut pair = Pair::new("");
    let offer = |number, slots| format!("offered {} {OTHER} {slots}", name(number));
    let records = [offer(1, "8001"), offer(2, "8002"), offer(3, "7999-8000")];
    let cluster = pair.node.engine.state.in_cluster_mut();
    assert!(cluster.ledger_mut().load(records.join(";").as_bytes()));
    pair.answer_for(200, &claim(OTHER, "8000-16383", 1, OTHER));
    let joined = [offer(2, "8001-8002"), offer(3, "7999-8000")];
    assert_eq!(ledger(&pair), joined.join(";"));
    pair.node
        .called_with(&format!("{}\r\n$9\r\n7999-7999\r\n", name(3)));
}

/// Orders an import, and returns its name.
fn order(pair: &mut Pair, slot: u16) -> String {
    let reply = (pair.node).run(&format!("CLUSTER MIGRATION IMPORT {slot} {slot}"));
    reply[reply.len() - 40..].into()
}

fn has_begun(pair: &Pair, id: &str) -> bool {
    pair.node.logged(&format!("Migration {id} begins")) > 0
}

#[test]
fn further_orders_wait_for_each_other_and_fail_with_one_that_has_begun() {
    let mut pair = Pair::new("cluster-slot-migration-series-after 1");
    let ids = [8000, 8001, 8002, 8003, 8004].map(|slot| order(&mut pair, slot));
    let begun = |pair: &Pair| ids.each_ref().map(|id| has_begun(pair, id));
    let cancel = |pair: &mut Pair, id| pair.node.run(&format!("CLUSTER MIGRATION CANCEL ID {id}"));
    assert_eq!(begun(&pair), [true, true, false, false, false]);
    let refusal = "-ERR overlapping import exists for slot 8002";
    assert_eq!(pair.node.run("CLUSTER MIGRATION IMPORT 8002 8002"), refusal);

    assert_eq!(cancel(&mut pair, &ids[2]), ":1");
    let begin = format!("CLUSTER TRANSFER BEGIN {} {OTHER} 8001", ids[1]);
    assert_eq!(pair.node.run(&begin), "+OK");
    assert_eq!(pair.node.run("CLUSTER TRANSFER TAKE"), "+OK");
    assert_eq!(begun(&pair), [true, true, false, true, false]);

    assert_eq!(cancel(&mut pair, &ids[3]), ":1");
    let failure = format!("{} has failed: it waited for migration {}", ids[4], ids[3]);
    assert_eq!(pair.node.logged(&failure), 1);
    assert_ne!(order(&mut pair, 8002)[..24], ids[4][..24]);
}
