//! Which claim to a slot wins, and what the loser does.

use super::bench::{Bench, REPLICA, SIBLING, STRANGER, id, slots_of};
use super::*;
use crate::epoch::Claim;
use crate::slots::SlotSet;

/// A node claims these slots, and those that it has. It is a primary from then on.
pub(crate) fn claim(bench: &mut Bench, from: usize, epoch: u64, slots: &str) {
    let mut slots = SlotSet::parse(slots.as_bytes()).unwrap();
    slots.unite(&bench.node(from).slots);
    claim_only(bench, from, epoch, &slots);
}

fn claim_only(bench: &mut Bench, from: usize, epoch: u64, slots: &SlotSet) {
    let (node, slots, serving) = (bench.key(from), slots.bitmap(), true);
    bench.c.nodes.make_primary(node);
    let known = &mut bench.node(from).config_epoch;
    *known = epoch.max(*known);
    bench.run(|c, _| {
        c.on_claim(&Claim {
            node,
            epoch,
            slots,
            serving,
        })
    });
}

#[test]
fn a_new_epoch_is_above_all_that_are_known_and_durable_at_once() {
    let mut bench = Bench::new(2);
    assert_eq!(bench.run(Cluster::bump_config_epoch), (false, 3));
    bench.node(0).config_epoch = 7;
    assert_eq!(bench.run(Cluster::bump_config_epoch), (true, 8));
    bench.c.current_epoch = 11;
    assert_eq!(bench.run(Cluster::bump_config_epoch), (true, 12));
    assert_eq!(bench.c.advertised.as_ref().unwrap().config_epoch, 12);
    assert_eq!(bench.c.epoch_version(), bench.c.version());
}

#[test]
fn a_primary_may_have_been_replaced_if_it_has_had_replicas_and_no_majority() {
    for (me, is_returning, expected) in [
        (0, false, true),
        (2, false, false),
        (2, true, true),
        (REPLICA, true, false),
    ] {
        let mut bench = Bench::new(me);
        bench.c.health.returning = is_returning;
        assert!(!bench.c.may_have_been_replaced(bench.now));
        bench.pass(10_000);
        assert_eq!(bench.c.may_have_been_replaced(bench.now), expected);
    }
    let mut bench = Bench::with(0, 1, &[]);
    (bench.c.health.returning, bench.c.health.is_settled) = (true, false);
    assert!(!bench.c.may_have_been_replaced(bench.now));
}

#[test]
fn only_the_answer_to_a_later_ping_shows_that_a_replica_still_follows() {
    let mut bench = Bench::new(0);
    bench.pass(1);
    let since = bench.now;
    let is_unheard = |bench: &mut Bench| bench.run(|c, now| c.ask_unheard_replicas(now, since));
    assert!(is_unheard(&mut bench) && is_unheard(&mut bench));
    assert_eq!(bench.take(Kind::Ping).len(), 2);
    for (replica, expected) in [(REPLICA, true), (SIBLING, false)] {
        bench.node(replica).lease = Some(since.mono_ms());
        assert_eq!(is_unheard(&mut bench), expected);
    }
}

#[test]
fn only_a_higher_epoch_takes_a_slot() {
    for (epoch, wins) in [(2, false), (3, false), (4, true)] {
        let mut bench = Bench::new(0);
        claim(&mut bench, 1, epoch, "200-200");
        assert_eq!(bench.owns(1, 200), wins);
    }
}

#[test]
fn with_equal_epochs_only_a_primary_that_does_not_serve_and_has_the_smaller_name_gives_way() {
    for (other, epoch, i_serve, serving, yields) in [
        (2, 2, false, true, true),
        (2, 1, false, true, false),
        (0, 2, false, true, false),
        (2, 2, true, true, false),
        (2, 2, false, false, false),
    ] {
        let mut bench = Bench::new(1);
        if !i_serve {
            bench.c.set_data_state(DataState::Unconfirmed);
        }
        let (node, slots) = (bench.key(other), SlotSet::from_iter([100]));
        let slots = slots.bitmap();
        bench.run(|c, _| {
            c.on_claim(&Claim {
                node,
                epoch,
                slots,
                serving,
            })
        });
        assert_eq!(bench.owns(other, 100), yields);
    }
}

#[test]
fn a_slot_that_its_owner_has_given_up_goes_to_any_claim_but_not_for_a_late_packet() {
    for (epoch, is_given_up) in [(3, true), (4, true), (2, false)] {
        let mut bench = Bench::new(0);
        let mut rest = slots_of(2);
        rest.remove(200);
        claim_only(&mut bench, 2, epoch, &rest);
        claim(&mut bench, 1, 2, "200-200");
        assert_eq!(bench.owns(1, 200), is_given_up);
    }
}

/// Who takes a new epoch when two primaries have the same.
#[test]
fn collisions_go_by_service_if_the_two_compete_and_else_by_name() {
    #[derive(Clone, Copy, PartialEq)]
    enum Other {
        Unrelated,
        WithOurSlots,
        OfOurShard,
        RedisOfOurShard,
    }
    use Other::*;
    for (other, kind, i_serve, it_serves, moves) in [
        (2, Unrelated, true, true, true),
        (0, Unrelated, true, false, false),
        (2, Unrelated, false, false, false),
        (0, WithOurSlots, true, false, true),
        (0, WithOurSlots, true, true, false),
        (2, WithOurSlots, false, true, false),
        (2, WithOurSlots, false, false, true),
        (0, OfOurShard, true, false, true),
        (0, RedisOfOurShard, true, false, false),
    ] {
        let mut bench = Bench::new(1);
        if !i_serve {
            bench.c.set_data_state(DataState::Unconfirmed);
        }
        if matches!(kind, OfOurShard | RedisOfOurShard) {
            bench.node(other).shard = bench.node(1).shard;
        }
        if kind == RedisOfOurShard {
            bench.node(other).says = Some(MessageFlags::default());
        }
        let (key, slots) = (
            bench.key(other),
            slots_of(if kind == WithOurSlots { 1 } else { other }),
        );
        for (epoch, expected) in [(1, false), (2, moves)] {
            bench.node(other).config_epoch = epoch;
            bench.run(|c, _| c.resolve_collision(key, slots.bitmap(), !it_serves));
            assert_eq!(bench.epoch() != 2, expected);
        }
    }
}

#[test]
fn a_replica_has_no_part_in_a_collision() {
    for (me, other) in [(0, STRANGER), (REPLICA, STRANGER), (REPLICA, 2)] {
        let mut bench = Bench::new(me);
        bench.node(other).config_epoch = bench.epoch();
        bench.node(other).shard = bench.node(me).shard;
        let (key, epoch) = (bench.key(other), bench.epoch());
        bench.run(|c, _| c.resolve_collision(key, SlotSet::new().bitmap(), true));
        assert_eq!(bench.epoch(), epoch);
    }
}

#[test]
fn a_shard_follows_its_elected_replica_and_keeps_its_keys() {
    for me in [0, SIBLING] {
        let mut bench = Bench::new(me);
        bench.c.settings.allow_replica_migration = false;
        bench.c.data_origin.on_promotion();
        claim(&mut bench, REPLICA, 4, "0-99");
        assert!(bench.follows(REPLICA) && bench.c.has_synced_with_shard());
        let deletes = |decision: &Decision| matches!(decision, Decision::DeleteSlotKeys { .. });
        assert!(!bench.decisions.iter().any(deletes));
    }
}

#[test]
fn a_primary_deletes_the_keys_of_the_slots_that_it_loses_to_another_shard() {
    let mut bench = Bench::new(0);
    claim(&mut bench, 1, 4, "5-6 200-200");
    let slots = alloc::vec![5, 6];
    assert!(
        bench
            .decisions
            .contains(&Decision::DeleteSlotKeys { slots })
    );
    assert!(!bench.c.is_replica());
}

#[test]
fn a_replica_that_follows_its_slots_to_another_shard_has_none_of_its_data() {
    for may_migrate in [false, true] {
        let mut bench = Bench::new(REPLICA);
        bench.c.settings.allow_replica_migration = may_migrate;
        claim(&mut bench, 1, 4, "0-99");
        assert_eq!(bench.follows(1), may_migrate);
        assert_eq!(bench.c.has_synced_with_shard(), !may_migrate);
    }
}

#[test]
fn primaries_without_any_slots_settle_a_collision_without_a_majority() {
    let mut bench = Bench::new(0);
    (0..3).for_each(|node| bench.c.nodes.unassign_all(bench.key(node)));
    bench.run(Cluster::update_state);
    bench.node(1).config_epoch = 1;
    let other = bench.key(1);
    bench.run(|c, _| c.resolve_collision(other, SlotSet::new().bitmap(), true));
    assert_eq!(bench.epoch(), 4);
}

#[test]
fn a_replica_follows_a_claim_to_slots_without_an_owner_only_if_its_sibling_makes_it() {
    for (claimant, follows) in [(SIBLING, true), (STRANGER, false)] {
        let mut bench = Bench::new(REPLICA);
        bench.c.nodes.unassign_all(bench.key(0));
        claim(&mut bench, claimant, 4, "0-99");
        assert_eq!(bench.follows(claimant), follows);
    }
}

#[test]
fn subscribers_leave_the_slots_that_the_shard_has_lost() {
    let mut bench = Bench::new(REPLICA);
    claim(&mut bench, 1, 4, "5-5 200-200");
    let slots = alloc::vec![5];
    assert_eq!(bench.decisions, [Decision::DropShardChannels { slots }]);
}

/// A replica that does not migrate, and knows this of primary 1. That one has no slots, and then claims these.
fn outbid(is_redis: bool, shard: Option<usize>, slots: &str) -> Bench {
    let mut bench = Bench::new(REPLICA);
    bench.c.settings.allow_replica_migration = false;
    bench.c.nodes.unassign_all(bench.key(1));
    bench.node(1).shard = shard.and_then(|of| bench.node(of).shard);
    if is_redis {
        bench.node(1).says = Some(MessageFlags::default());
    }
    claim(&mut bench, 1, 4, slots);
    bench
}

#[test]
fn a_successor_is_known_by_its_shard_or_as_a_redis_with_just_our_slots() {
    assert!(outbid(false, Some(0), "0-100").follows(1));
    assert!(outbid(true, None, "0-99").follows(1));
    assert!(outbid(true, None, "0-100").follows(0));
    assert!(outbid(false, Some(1), "0-99").follows(0));
}

#[test]
fn a_replica_waits_until_a_node_with_just_its_slots_shows_what_it_is() {
    for (slots, is_redis, shard, follows) in [
        ("0-99", false, None, false),
        ("0-99", false, Some(0), true),
        ("0-99", false, Some(2), false),
        ("0-99", true, None, true),
        ("0-100", true, None, false),
    ] {
        let mut bench = outbid(false, None, slots);
        let key = bench.key(1);
        bench.run(|c, _| c.check_possible_successor(key));
        bench.node(1).shard = shard.and_then(|of| bench.node(of).shard);
        if is_redis {
            bench.node(1).says = Some(MessageFlags::default());
        }
        bench.run(|c, _| c.check_possible_successor(key));
        assert_eq!(bench.follows(1), follows);
    }
}

#[test]
fn a_primary_that_loses_its_last_slots_follows_only_a_later_primary_of_its_shard() {
    for (epoch, follows) in [(1, false), (2, true)] {
        let mut bench = Bench::new(0);
        bench.c.settings.allow_replica_migration = false;
        claim(&mut bench, REPLICA, epoch, "900-900");
        claim(&mut bench, 1, 4, "0-99");
        assert_eq!(bench.follows(REPLICA), follows);
    }
}

#[test]
fn a_slot_that_is_being_imported_waits_for_setslot_although_its_source_has_given_it_up() {
    for (claimant, is_imported, waits) in [
        (STRANGER, false, true),
        (2, false, false),
        (2, true, true),
        (REPLICA, true, false),
    ] {
        let mut bench = Bench::new(0);
        let source = bench.key(1);
        bench.c.nodes.slots.importing.insert(100, source);
        bench.c.nodes.slots.unclaimed.insert(100);
        if is_imported {
            bench.c.mark(100, crate::marks::MarkKind::Imported, source);
        }
        claim(&mut bench, claimant, 4, "100-100");
        assert_eq!(bench.owns(1, 100), waits);
    }
}

/// The replica has replaced us without knowing of a slot that we have just got, and claims that, too, when it has our data.
#[test]
fn a_primary_follows_its_own_replica_that_has_taken_its_first_slots_from_it() {
    for (claimant, before, slots, follows) in [
        (REPLICA, "", "0-98", true),
        (REPLICA, "", "900-900", false),
        (REPLICA, "900-900", "0-98", false),
        (STRANGER, "", "0-98", false),
    ] {
        let mut bench = Bench::new(0);
        let record = alloc::format!("taken {} {} 99", id(50), id(1));
        assert!(bench.c.ledger_mut().load(record.as_bytes()));
        claim(&mut bench, claimant, 4, before);
        claim(&mut bench, claimant, 4, slots);
        assert_eq!(bench.follows(claimant), follows);
    }
}
