//! How a node's map follows the group of its shard, and what the group is told of the map.

use super::bench::{Bench, REPLICA, SIBLING, STRANGER, THIRD, id};
use super::candidates::led_by;
use super::claims::claim;
use super::*;
use crate::bus::Extension;
use crate::marks::MarkKind;
use alloc::format;
use alloc::string::ToString;
use alloc::vec::Vec;

fn members(bench: &Bench) -> Vec<NodeId> {
    let mut ids = Vec::from_iter(bench.c.shard_map().nodes.into_iter().map(|(id, _)| id));
    ids.sort_unstable();
    ids
}

fn set_role(bench: &mut Bench, group: Option<u64>, seated: &[usize], leader: Option<usize>) {
    let role = GroupRole {
        group,
        seated: seated.iter().copied().map(id).collect(),
        leader: leader.map(id),
    };
    bench.run(|c, now| c.set_group_role(now, Some(role)));
}

/// A node's ping has not said that it has the directive.
fn make_outsider(bench: &mut Bench, node: usize) {
    let key = bench.key(node);
    bench.c.note_group_shards(key, &[]);
}

fn move_to_second_shard(bench: &mut Bench, node: usize) {
    let (key, primary) = (bench.key(node), bench.key(1));
    bench.c.nodes.follow(key, Some(primary));
    bench.node(node).shard = bench.node(1).shard;
}

#[test]
fn members_stay_in_a_shard_whose_last_slots_move_away() {
    for (me, is_shard_known) in [(0, true), (0, false), (REPLICA, true), (REPLICA, false)] {
        let mut bench = Bench::new(me);
        led_by(&mut bench, 0);
        bench.c.nodes.unassign_all(bench.key(1));
        bench.node(1).shard.take_if(|_| !is_shard_known);
        claim(&mut bench, 1, 4, "0-99");
        assert!(bench.owns(1, 0) && !bench.follows(1), "{me}");
    }
}

#[test]
fn a_leader_stays_when_it_gives_away_its_last_slot() {
    let mut bench = Bench::new(0);
    led_by(&mut bench, 0);
    for slot in 0..100 {
        let heir = id(1).to_string();
        (bench.run(|c, now| c.set_slot_node(now, slot, heir.as_bytes(), 0))).unwrap();
    }
    assert!(bench.owns(1, 99) && !bench.c.is_replica());
}

#[test]
fn a_leader_claims_the_slots_of_a_member_but_not_those_that_have_left_the_shard() {
    for (is_seated, is_settled) in [(true, true), (false, true), (true, false)] {
        let mut bench = Bench::new(0);
        claim(&mut bench, REPLICA, 4, "0-9");
        bench.c.nodes.slots.unclaimed.insert(9);
        bench.node(REPLICA).lease = Some(bench.now.mono_ms());
        bench.run(Cluster::update_state);
        if !is_settled {
            bench.now.mono_us += 60_000_000;
        }
        let seated = [0, if is_seated { REPLICA } else { SIBLING }];
        set_role(&mut bench, Some(1), &seated, Some(0));
        assert_eq!(bench.owns(0, 0), is_seated && is_settled);
        assert!(!bench.owns(0, 9) && bench.owns(1, 100));
        assert_eq!(bench.logged("Claiming 9 slots"), is_seated && is_settled);
    }
    let mut bench = Bench::new(0);
    led_by(&mut bench, 0);
    assert_eq!(bench.epoch(), 1);
}

/// The leader, just after a member has claimed these slots, of which the second primary has given up the first ten.
fn leader_with_stale_member(slots: &str) -> Bench {
    let mut bench = Bench::new(0);
    bench.c.nodes.slots.unclaimed.insert_range(100..110);
    claim(&mut bench, REPLICA, 0, slots);
    bench.pass(1);
    led_by(&mut bench, 0);
    bench
}

/// These nodes answer a ping of this moment.
fn answer(bench: &mut Bench, nodes: &[usize]) {
    for &node in nodes {
        let now = bench.now.mono_ms();
        (bench.node(node).lease, bench.node(node).ping_sent) = (Some(now), None);
    }
    bench.pass(1);
}

#[test]
fn a_leader_claims_the_slots_of_a_member_only_when_the_other_shards_have_answered() {
    for has_new_owner in [false, true] {
        let mut bench = leader_with_stale_member("100-109");
        let asked = Vec::from_iter(bench.take(Kind::Ping).iter().map(|sent| sent.to));
        assert_eq!(asked, [id(1), id(2)]);
        answer(&mut bench, &[1]);
        led_by(&mut bench, 0);
        assert!(bench.owns(REPLICA, 100));
        if has_new_owner {
            claim(&mut bench, 2, 3, "100-109");
        }
        answer(&mut bench, &[2]);
        led_by(&mut bench, 0);
        assert!(bench.owns(if has_new_owner { 2 } else { 0 }, 100));
    }
}

#[test]
fn a_leader_asks_again_when_a_member_claims_more_slots() {
    let mut bench = leader_with_stale_member("100-104");
    answer(&mut bench, &[1, 2]);
    claim(&mut bench, REPLICA, 0, "105-109");
    led_by(&mut bench, 0);
    assert!(bench.owns(REPLICA, 100) && bench.owns(REPLICA, 109));
}

#[test]
fn a_leader_waits_for_no_owner_that_is_away() {
    for flag in [Flags::PFAIL, Flags::FAIL] {
        let mut bench = leader_with_stale_member("100-109");
        bench.node(2).flags.set(flag);
        answer(&mut bench, &[1]);
        led_by(&mut bench, 0);
        assert!(bench.owns(0, 100));
    }
}

#[test]
fn a_leader_claims_no_slot_of_a_member_that_its_shard_has_offered_to_another() {
    let mut bench = leader_with_stale_member("100-109");
    let ledger = format!("offered {} {} 100-104", id(50), id(1));
    assert!(bench.c.ledger_mut().load(ledger.as_bytes()));
    answer(&mut bench, &[1, 2]);
    led_by(&mut bench, 0);
    assert!(bench.owns(REPLICA, 104) && bench.owns(0, 105));
}

#[test]
fn a_member_remembers_the_taken_slots_that_it_has_seen_with_its_leader() {
    for (me, leader, record, slots, is_owned) in [
        (REPLICA, Some(0), "taken", "98-99", true),
        (REPLICA, Some(0), "taken", "99-100", false),
        (REPLICA, Some(0), "offered", "98-99", false),
        (REPLICA, None, "taken", "98-99", false),
        (0, Some(0), "taken", "98-99", false),
    ] {
        let mut bench = Bench::new(me);
        set_role(&mut bench, Some(1), &[0, REPLICA], leader);
        let ledger = format!("{record} {} {} {slots}", id(50), id(1));
        assert!(bench.c.ledger_mut().load(ledger.as_bytes()));
        set_role(&mut bench, Some(1), &[0, REPLICA], None);
        claim(&mut bench, 2, 9, "98-99");
        bench.run(Cluster::follow_group);
        assert_eq!(bench.c.has_leader_owned(id(50)), is_owned, "{ledger}");
        bench.c.ledger_mut().remove(id(50));
        bench.run(Cluster::follow_group);
        assert!(!bench.c.has_leader_owned(id(50)));
    }
}

/// Otherwise it would answer that the keys which have moved do not exist, and take new ones.
#[test]
fn a_leader_goes_on_moving_the_slots_that_it_claims_from_a_member() {
    let mut bench = Bench::new(0);
    claim(&mut bench, REPLICA, 4, "0-9");
    bench.c.ledger_mut().mark(7, MarkKind::Migrating, id(1));
    bench.node(REPLICA).lease = Some(bench.now.mono_ms());
    bench.run(Cluster::update_state);
    led_by(&mut bench, 0);
    assert!(bench.owns(0, 7));
    let target = bench.key(1);
    assert_eq!(bench.c.nodes.slots.migrating, [(7, target)].into());
}

#[test]
fn a_member_of_a_shard_without_slots_follows_its_leader_once_that_is_a_primary() {
    for (has_slots, is_primary, is_seated) in [
        (false, true, true),
        (true, true, true),
        (false, false, true),
        (false, true, false),
    ] {
        let mut bench = Bench::new(REPLICA);
        if !has_slots {
            bench.c.nodes.unassign_all(bench.key(0));
        }
        if is_primary {
            bench.c.nodes.make_primary(bench.key(SIBLING));
        }
        let seated = [0, REPLICA, if is_seated { SIBLING } else { THIRD }];
        set_role(&mut bench, Some(1), &seated, Some(SIBLING));
        let follows = !has_slots && is_primary && is_seated;
        assert_eq!(bench.follows(SIBLING), follows);
        bench.forget();
        set_role(&mut bench, Some(1), &seated, Some(SIBLING));
        assert!(!bench.logged("Reconfiguring"));
    }
}

#[test]
fn the_leader_of_a_shard_without_slots_waits_for_half_a_second_and_needs_no_votes() {
    let mut bench = Bench::new(REPLICA);
    bench.c.nodes.unassign_all(bench.key(0));
    led_by(&mut bench, REPLICA);
    for (ms, is_replica) in [(499, true), (1, false)] {
        bench.now.mono_us += ms * 1000;
        led_by(&mut bench, REPLICA);
        assert_eq!(bench.c.is_replica(), is_replica);
    }
}

#[test]
fn data_is_the_shards_until_the_node_is_in_another_one_also_after_a_restart() {
    let mut bench = Bench::new(REPLICA);
    assert!(bench.c.shard_map().has_shard_data);
    led_by(&mut bench, 0);
    assert!(bench.c.shard_map().has_shard_data);
    // The node's primary has left, and taken it along.
    for node in [0, REPLICA] {
        bench.node(node).shard = bench.node(1).shard;
    }
    led_by(&mut bench, REPLICA);
    assert!(!bench.c.shard_map().has_shard_data && bench.take(Kind::AuthRequest).is_empty());

    let mut text = String::new();
    bench.c.group.write(&mut text);
    bench.c.group = Default::default();
    bench.c.group.load(&text);
    set_role(&mut bench, Some(1), &[0, REPLICA], None);
    assert!(!bench.c.shard_map().has_shard_data);
    // The node's primary leads the group: only the shard's name is new.
    set_role(&mut bench, Some(1), &[0, REPLICA], Some(0));
    assert!(bench.c.shard_map().has_shard_data);
    set_role(&mut bench, Some(2), &[REPLICA], None);
    assert!(!bench.c.shard_map().has_shard_data);
}

#[test]
fn the_group_of_the_data_is_saved_once() {
    let mut bench = Bench::new(REPLICA);
    for (group, leader, saves) in [(1, None, true), (1, Some(0), false), (2, None, true)] {
        bench.stalls = true;
        set_role(&mut bench, Some(group), &[0, REPLICA], leader);
        assert_eq!(bench.is_saving(), saves);
        bench.stalls = false;
        bench.pass(1);
    }
}

#[test]
fn a_node_keeps_its_seat_until_it_is_known_to_have_gone_elsewhere() {
    let all = [0, REPLICA, SIBLING].map(id);
    let mut bench = Bench::new(REPLICA);
    assert_eq!(members(&bench), all);
    assert_eq!(bench.c.shard_map().primary, Some(id(0)));
    // The sibling has been elected, and we have yet to follow it.
    bench.c.nodes.make_primary(bench.key(SIBLING));
    assert_eq!(members(&bench), all[..2]);
    led_by(&mut bench, 0);
    assert_eq!(members(&bench), all);
    // The sibling follows a successor that we do not know as a member.
    bench.c.nodes.make_replica(bench.key(SIBLING));
    move_to_second_shard(&mut bench, SIBLING);
    bench.node(SIBLING).shard = None;
    assert_eq!(members(&bench), all[..2]);
    bench.node(1).shard = bench.node(0).shard;
    assert_eq!(members(&bench), all);
    bench.node(SIBLING).shard = bench.node(2).shard;
    assert_eq!(members(&bench), all[..2]);
}

/// Otherwise the node would take it for one without the directive, and give up its data.
#[test]
fn a_nodes_primary_is_a_member_even_if_it_is_known_as_a_replica() {
    let mut bench = Bench::with(REPLICA, 3, &[REPLICA]);
    let (me, primary) = (bench.key(REPLICA), bench.key(0));
    bench.c.nodes.unassign_all(primary);
    bench.c.nodes.make_replica(primary);
    bench.c.nodes.follow(primary, Some(me));
    bench.c.start_in_group();
    assert_eq!(members(&bench), [0, REPLICA].map(id));
}

#[test]
fn a_node_that_has_lost_its_data_looks_for_it_wherever_a_member_may_be() {
    let possible_member = |bench: &Bench| bench.c.shard_map().possible_member;
    let mut bench = Bench::new(0);
    // The node has not heard that its predecessor follows it.
    bench.c.nodes.make_primary(bench.key(REPLICA));
    set_role(&mut bench, None, &[], None);
    assert_eq!(possible_member(&bench), None, "it has never had a group");
    set_role(&mut bench, Some(1), &[0], None);
    assert_eq!(possible_member(&bench), None);
    set_role(&mut bench, None, &[], None);
    assert_eq!(possible_member(&bench), Some(id(REPLICA)));
    bench.node(REPLICA).shard = None;
    assert_eq!(possible_member(&bench), None);

    // After a restart, no node has answered yet.
    bench.node(SIBLING).lease = None;
    assert_eq!(possible_member(&bench), None, "the group calls that one");
    bench.node(REPLICA).lease = None;
    assert_eq!(possible_member(&bench), Some(id(REPLICA)));
    make_outsider(&mut bench, REPLICA);
    assert_eq!(possible_member(&bench), None);
    bench.node(STRANGER).lease = None;
    assert_eq!(possible_member(&bench), Some(id(STRANGER)));
    bench.node(STRANGER).flags.set(Flags::HANDSHAKE);
    assert_eq!(possible_member(&bench), None);
    bench.node(1).lease = None;
    bench.run(|c, _| c.leave_shard());
    assert_eq!(possible_member(&bench), None, "its shard is a new one");
}

#[test]
fn a_node_without_the_directive_is_neither_a_member_nor_a_witness() {
    let mut bench = Bench::new(REPLICA);
    led_by(&mut bench, 0);
    assert!(!bench.c.shard_map().has_outsiders);
    make_outsider(&mut bench, SIBLING);
    make_outsider(&mut bench, 1);
    let map = bench.c.shard_map();
    assert!(map.has_outsiders && map.witnesses == [id(2)]);
    assert_eq!(members(&bench), [0, REPLICA].map(id));
    let key = bench.key(SIBLING);
    bench.c.note_group_shards(key, &[Extension::GROUP_SHARDS]);
    bench.c.group.forget(&id(1));
    let map = bench.c.shard_map();
    assert!(!map.has_outsiders && map.witnesses == [id(1), id(2)]);
}

#[test]
fn witnesses_are_the_four_working_primaries_after_the_shards_name() {
    let mut bench = Bench::with(REPLICA, 8, &[REPLICA, STRANGER]);
    bench.node(REPLICA).shard = Some(id(5));
    bench.fail(6);
    assert_eq!(bench.c.shard_map().witnesses, [5, 7, 1, 2].map(id));
}

#[test]
fn an_order_to_lead_lasts_for_the_timeout_or_until_it_is_fulfilled() {
    let mut bench = Bench::new(REPLICA);
    led_by(&mut bench, 0);
    assert!(!bench.c.is_ordered_to_lead());
    bench.run(|c, now| c.failover(now, false, false)).unwrap();
    for (ms, lasts) in [
        (bench.c.settings.manual_failover_timeout_ms, true),
        (1, false),
    ] {
        bench.now.mono_us += ms * 1000;
        led_by(&mut bench, 0);
        assert_eq!(bench.c.shard_map().is_ordered, lasts);
        assert_eq!(bench.logged("Manual failover timed out"), !lasts);
    }
    bench.run(|c, now| c.failover(now, false, true)).unwrap();
    assert!(bench.c.is_replica());
    led_by(&mut bench, REPLICA);
    assert!(bench.owns(REPLICA, 0));
    led_by(&mut bench, REPLICA);
    assert!(!bench.c.is_ordered_to_lead());
}

#[test]
fn a_manual_failover_ends_when_the_group_begins_to_decide() {
    let mut bench = Bench::new(REPLICA);
    bench.run(|c, now| c.failover(now, false, false)).unwrap();
    assert!(bench.c.manual.in_progress());
    led_by(&mut bench, 0);
    assert!(!bench.c.manual.in_progress());
}

#[test]
fn the_directive_is_announced_once_and_not_to_redis() {
    let mut bench = Bench::new(0);
    let (ours, redis) = (Some(bench.key(1)), Some(bench.key(2)));
    bench.node(2).says = Some(MessageFlags::default());
    assert_eq!(bench.c.group_extension(ours), None);
    for is_news in [true, false] {
        bench.run(Cluster::announce_group_shards);
        assert_eq!(bench.take(Kind::Pong).is_empty(), !is_news);
    }
    assert_eq!(bench.c.group_extension(ours), Some(Extension::GROUP_SHARDS));
    assert_eq!(bench.c.group_extension(redis), None);
    let mut started = Bench::new(0);
    started.c.start_in_group();
    assert!(started.c.group.is_active() && started.c.group_extension(None).is_some());
}

#[test]
fn a_slot_is_open_on_either_side_of_a_move() {
    for is_source in [true, false] {
        let (mut bench, other) = (Bench::new(0), id(1).to_string());
        assert!(!bench.c.has_open_slots());
        let opened = bench.run(|c, now| match is_source {
            true => c.set_slot_migrating(now, 0, other.as_bytes()),
            false => c.set_slot_importing(now, 100, other.as_bytes()),
        });
        assert!(opened.is_ok() && bench.c.has_open_slots());
    }
}
