//! When a replica stands for election, and when it has won.

use super::bench::{Bench, OFFSET, REAL, REPLICA, SIBLING, STRANGER, THIRD, TIMEOUT, id};
use super::*;
use crate::bus::Body;
use alloc::vec::Vec;

const TRIAL: MessageFlags = MessageFlags::TRIAL;
const WAITS: &str = "Start of election delayed";
const ASKS: &str = "Starting a failover election";

/// The wait that the node has announced last, in milliseconds.
fn delay(bench: &Bench) -> u64 {
    let line = bench.log.iter().rfind(|line| line.starts_with(WAITS));
    line.unwrap().split(' ').nth(5).unwrap().parse().unwrap()
}

/// Makes the bench's node a replica whose primary has failed, and for which the others would vote.
fn waiting(mut bench: Bench) -> Bench {
    bench.fail(0);
    bench.votes([1, 2], TRIAL);
    bench
}

/// Makes the bench's node a replica that has just asked for votes.
fn standing(bench: Bench) -> Bench {
    let mut bench = waiting(bench);
    bench.until(ASKS, 1000).unwrap();
    bench.forget();
    bench
}

fn alone() -> Bench {
    Bench::with(REPLICA, 3, &[REPLICA, STRANGER])
}

#[test]
fn a_replica_asks_when_the_lease_of_its_primary_has_ended() {
    let mut bench = waiting(alone());
    assert_eq!(bench.c.election.wake_ms, Some(bench.now.mono_ms() + 350));
    assert_eq!(bench.until(ASKS, 1000), Some(350));
    const { assert!(350 > state::LEASE_SLACK_MS) };
    assert_eq!(bench.c.epochs().0, 4);
    let requests = bench.take(Kind::AuthRequest);
    assert!(
        !requests
            .iter()
            .any(|sent| sent.message.any(MessageFlags::FORCE_ACK))
    );
}

#[test]
fn the_timer_of_an_election_fires_once_at_its_time() {
    let mut bench = waiting(alone());
    for (ms, is_due) in [(349, false), (1, true), (1, false)] {
        bench.now.mono_us += ms * 1000;
        assert_eq!(bench.c.election.wakes(bench.now), is_due);
    }
}

#[test]
fn a_replica_waits_for_the_lease_that_it_has_given_itself() {
    let replicas = Vec::from_iter([REPLICA].into_iter().chain(STRANGER..STRANGER + 40));
    let mut bench = Bench::with(REPLICA, 6, &replicas);
    bench.c.neighbours.promised_ms = Some(bench.now.mono_ms());
    bench.fail(0);
    bench.votes(1..6, TRIAL);
    bench.pass(TIMEOUT + 300);
    assert_eq!(bench.until(ASKS, 1000), Some(50));
}

#[test]
fn replicas_wait_a_second_for_each_with_newer_data_that_may_stand() {
    let none = Flags::default();
    for (offsets, flags, rank) in [
        ([OFFSET, OFFSET - 1], none, 0),
        ([OFFSET + 1, OFFSET], none, 1),
        ([OFFSET + 1, OFFSET + 2], none, 2),
        ([OFFSET + 1, OFFSET + 2], Flags::NOFAILOVER, 1),
    ] {
        let mut bench = Bench::with(THIRD, 3, &[REPLICA, SIBLING, THIRD]);
        bench.node(REPLICA).repl_offset = offsets[0];
        bench.node(SIBLING).repl_offset = offsets[1];
        bench.node(SIBLING).flags.set(flags);
        bench.fail(0);
        assert!((351..650).contains(&(delay(&bench) - 1000 * rank)));
    }
}

#[test]
fn a_replica_adds_no_random_wait_for_one_that_cannot_stand() {
    for flags in [Flags::FAIL, Flags::NOFAILOVER] {
        let mut bench = Bench::new(REPLICA);
        bench.node(SIBLING).flags.set(flags);
        bench.fail(0);
        assert_eq!(delay(&bench), 350);
    }
}

#[test]
fn a_replica_that_hears_of_newer_data_waits_longer() {
    let mut bench = waiting(Bench::with(REPLICA, 3, &[REPLICA, SIBLING, THIRD]));
    assert!(!bench.logged("rank updated"));
    bench.node(SIBLING).repl_offset += 1;
    bench.node(THIRD).repl_offset += 1;
    assert_eq!(bench.until(ASKS, 3000), Some(delay(&bench) + 2000));
    assert!(bench.logged("rank updated to #2, added 2000 milliseconds"));
}

#[test]
fn replicas_of_several_failed_primaries_ask_in_the_order_of_those() {
    for (others, expected) in [(&[][..], 350), (&[2, REPLICA], 350), (&[0], 375)] {
        let mut bench = Bench::new(STRANGER);
        others.iter().for_each(|node| bench.fail(*node));
        bench.fail(1);
        assert_eq!(delay(&bench), expected);
    }
}

#[test]
fn a_replica_takes_an_epoch_only_when_a_majority_would_vote_for_it() {
    let mut bench = alone();
    bench.fail(0);
    bench.votes([1, STRANGER], TRIAL);
    bench.forget();
    assert_eq!(bench.until(ASKS, 3 * TIMEOUT), None);
    let trials = bench.take(Kind::AuthRequest);
    assert!(trials.iter().all(|t| t.to == id(2) && t.message.any(TRIAL)));
    assert_eq!(trials.len() as u64, 3 * TIMEOUT / 100);
    bench.votes([2], TRIAL);
    assert!(bench.logged(ASKS));
}

#[test]
fn a_redis_gets_no_trial_and_is_assumed_to_agree_while_it_answers() {
    for (flags, asks) in [
        (Flags::default(), true),
        (Flags::PFAIL, false),
        (Flags::FAIL, false),
    ] {
        let mut bench = alone();
        bench.node(2).says = Some(MessageFlags::default());
        bench.node(2).flags.set(flags);
        bench.fail(0);
        bench.votes([1], TRIAL);
        bench.pass(349);
        assert!(bench.take(Kind::AuthRequest).iter().all(|t| t.to == id(1)));
        assert_eq!(bench.until(ASKS, 100).is_some(), asks);
    }
}

#[test]
fn it_takes_the_votes_of_a_majority_of_all_primaries() {
    for (primaries, needed) in [(3, 2), (4, 3), (5, 3), (6, 4)] {
        let mut bench = Bench::with(REPLICA, primaries, &[REPLICA, STRANGER]);
        bench.fail(0);
        bench.votes(1..primaries, TRIAL);
        bench.until(ASKS, 1000).unwrap();
        bench.votes((1..needed).chain([1, STRANGER]), REAL);
        bench.votes([needed], TRIAL);
        assert!(bench.c.is_replica());
        bench.votes([needed], REAL);
        assert!(bench.owns(REPLICA, 0) && bench.decisions.contains(&Decision::Promote));
        assert_eq!(bench.epoch(), primaries as u64 + 1);
    }
}

#[test]
fn the_winner_claims_the_epoch_of_its_votes_and_no_later_one() {
    let mut bench = standing(alone());
    bench.c.current_epoch = 9;
    for voter in [1, 2] {
        bench.hear(voter, Body::AuthAck, |header| header.current_epoch = 4);
    }
    assert_eq!(bench.epoch(), 4);
}

#[test]
fn the_winner_leaves_the_slots_that_its_primary_has_given_up() {
    let mut bench = standing(alone());
    bench.c.nodes.slots.unclaimed.insert(7);
    bench.votes([1, 2], REAL);
    assert!(bench.owns(REPLICA, 6) && !bench.owns(REPLICA, 7));
}

#[test]
fn request_and_promotion_wait_for_the_disk() {
    let mut bench = waiting(alone());
    bench.pass(349);
    bench.forget();
    bench.stalls = true;
    bench.pass(1);
    bench.run(Cluster::run_deferred);
    assert!(bench.logged(ASKS) && bench.sent.is_empty());
    bench.stalls = false;
    bench.pass(0);
    assert!(!bench.take(Kind::AuthRequest).is_empty());
    bench.stalls = true;
    bench.votes([1, 2], REAL);
    bench.run(Cluster::run_deferred);
    assert!(bench.c.promotion_pending() && !bench.decisions.contains(&Decision::Promote));
    assert!(bench.sent.is_empty());
    bench.stalls = false;
    bench.pass(0);
    assert!(bench.decisions.contains(&Decision::Promote));
    assert!(!bench.take(Kind::Pong).is_empty());
}

#[test]
fn a_request_that_has_waited_for_the_disk_ends_with_its_election() {
    let mut bench = waiting(alone());
    bench.pass(349);
    bench.forget();
    bench.stalls = true;
    bench.pass(1);
    bench.node(0).flags.clear(Flags::FAIL);
    bench.pass(1);
    bench.stalls = false;
    bench.pass(0);
    assert!(bench.take(Kind::AuthRequest).is_empty());
}

#[test]
fn a_promotion_that_waits_for_the_disk_ends_when_the_node_follows_another() {
    let mut bench = standing(Bench::new(REPLICA));
    bench.stalls = true;
    bench.votes([1, 2], REAL);
    let (me, sibling) = (bench.key(REPLICA), bench.key(SIBLING));
    bench.c.nodes.unassign_all(me);
    bench.c.nodes.make_primary(sibling);
    bench.run(|c, _| c.set_primary(sibling));
    assert!(!bench.c.promotion_pending());
    bench.run(|c, _| c.promote());
    assert!(!bench.decisions.contains(&Decision::Promote));
}

#[test]
fn only_the_last_vote_and_two_claims_wait_for_a_stalled_disk() {
    let mut bench = Bench::new(2);
    bench.stalls = true;
    for _ in 0..3 {
        bench.request(REPLICA, MessageFlags::FORCE_ACK);
        let version = bench.c.touch(true);
        bench.c.defer(version, Deferred::Pong);
    }
    let is_vote = |(_, what): &(u64, Deferred)| matches!(what, Deferred::Vote { .. });
    assert_eq!(
        Vec::from_iter(bench.c.deferred.iter().map(is_vote)),
        [false, true, false]
    );
    bench.stalls = false;
    bench.pass(0);
    let vote = bench.take(Kind::AuthAck).remove(0);
    assert_eq!(bus::decode(&vote.bytes).unwrap().header.current_epoch, 6);
}

/// By then the voters may have elected another replica.
#[test]
fn votes_count_for_two_timeouts() {
    for (late_ms, wins) in [(2 * TIMEOUT, true), (2 * TIMEOUT + 1, false)] {
        let mut bench = standing(alone());
        bench.pass(late_ms);
        bench.votes([1, 2], REAL);
        assert_eq!(!bench.c.is_replica(), wins);
    }
}

#[test]
fn votes_do_not_count_once_the_primary_is_back() {
    let mut bench = standing(alone());
    bench.votes([1], REAL);
    bench.node(0).flags.clear(Flags::FAIL);
    bench.pass(1);
    bench.fail(0);
    bench.votes([1, 2], REAL);
    assert!(bench.c.is_replica());
    assert_eq!(bench.until(ASKS, 1000), None, "it needs another trial");
}

#[test]
fn the_next_attempt_depends_on_who_else_has_stood() {
    for (rival, flags, is_old, after_ms) in [
        (SIBLING, TRIAL, false, 4 * TIMEOUT),
        (STRANGER, REAL, true, 4 * TIMEOUT),
        (SIBLING, REAL, false, 2 * TIMEOUT),
        (STRANGER, REAL, false, 200),
    ] {
        let mut bench = standing(Bench::new(REPLICA));
        bench.hear(rival, Body::AuthRequest, |header| {
            header.current_epoch -= u64::from(is_old);
            header.message.set(flags);
        });
        bench.pass(after_ms);
        assert!(!bench.logged(WAITS));
        assert_eq!(bench.until(WAITS, 1), Some(1));
        assert_eq!(bench.until(ASKS, 700), None, "it needs another trial");
    }
}

#[test]
fn repeated_collisions_with_another_shard_double_the_waits() {
    let mut bench = Bench::with(STRANGER, 5, &[REPLICA, STRANGER]);
    (0..2).for_each(|node| bench.fail(node));
    for (pause_ms, stagger_ms) in [(200, 50), (400, 100), (800, 200)] {
        bench.votes(2..5, TRIAL);
        bench.until(ASKS, 1000).unwrap();
        bench.hear(REPLICA, Body::AuthRequest, |_| {});
        assert_eq!(bench.until(WAITS, 1000), Some(pause_ms + 1));
        assert_eq!(delay(&bench), stagger_ms);
    }
}

#[test]
fn after_a_split_vote_replicas_with_equal_data_take_turns() {
    for (me, other, offset, flags, rank) in [
        (REPLICA, SIBLING, OFFSET, Flags::default(), 0),
        (SIBLING, REPLICA, OFFSET, Flags::default(), 1),
        (SIBLING, REPLICA, OFFSET - 1, Flags::default(), 0),
        (SIBLING, REPLICA, OFFSET, Flags::FAIL, 0),
    ] {
        let mut bench = standing(Bench::new(me));
        bench.node(other).repl_offset = offset;
        bench.node(other).flags.set(flags);
        bench.request(other, REAL);
        bench.pass(2 * TIMEOUT + 1);
        assert_eq!(delay(&bench) / 1000, rank);
    }
}

/// Redis would refuse, and be bound to the sibling again.
#[test]
fn after_a_split_vote_a_replica_waits_until_redis_is_free() {
    for (me, other, rank_ms) in [(REPLICA, SIBLING, 0), (SIBLING, REPLICA, 1000)] {
        let mut bench = Bench::new(me);
        (1..3).for_each(|voter| bench.node(voter).says = Some(MessageFlags::default()));
        bench.fail(0);
        bench.request(other, REAL);
        bench
            .until(ASKS, 1000)
            .expect("the first attempt does not wait");
        bench.pass(TIMEOUT);
        bench.request(other, REAL);
        bench.pass(TIMEOUT + 1);
        bench.request(other, TRIAL);
        bench.request(STRANGER, REAL);
        assert_eq!(
            bench.until(ASKS, 3 * TIMEOUT),
            Some(TIMEOUT + 349 + rank_ms)
        );
    }
}

#[test]
fn a_refused_candidate_begins_anew_when_it_learns_the_claim_of_its_primary() {
    let update = |bench: &mut Bench| {
        let slots = bench.node(0).slots.clone();
        let (config_epoch, node, slots) = (9, id(0), slots.bitmap());
        bench.forget();
        bench.hear(
            1,
            Body::Update {
                config_epoch,
                node,
                slots,
            },
            |_| {},
        );
        bench.until(WAITS, 1).is_some()
    };
    assert!(update(&mut standing(alone())));
    assert!(!update(&mut waiting(alone())));
}

fn stands(change: impl FnOnce(&mut Bench)) -> bool {
    let mut bench = Bench::new(REPLICA);
    change(&mut bench);
    bench.fail(0);
    bench.logged(WAITS)
}

#[test]
fn a_replica_stands_only_for_a_primary_with_slots_and_if_it_may() {
    assert!(stands(|_| {}));
    assert!(!stands(|bench| bench.c.settings.replica_no_failover = true));
    assert!(!stands(|bench| bench.c.nodes.unassign_all(bench.key(0))));
}

#[test]
fn a_replica_with_old_data_does_not_stand() {
    let limit_ms = 11 * TIMEOUT + 1000;
    assert!(stands(|bench| bench.observe(OFFSET, Some(limit_ms))));
    assert!(!stands(|bench| bench.observe(OFFSET, Some(limit_ms + 1))));
    assert!(!stands(|bench| bench.observe(OFFSET, None)));
    assert!(!stands(|bench| bench.c.data_origin.change(false)));
    assert!(!stands(|bench| {
        bench.c.settings.no_empty_promotion = true;
        bench.observe(0, Some(0));
    }));
    assert!(stands(|bench| bench.c.settings.no_empty_promotion = true));
    assert!(stands(|bench| bench.observe(0, Some(0))));
}

#[test]
fn a_replica_without_all_data_stands_only_if_no_other_with_more_can() {
    let none = Flags::default();
    for (more, flags, expected) in [
        (1, none, false),
        (0, none, true),
        (1, Flags::FAIL, true),
        (1, Flags::NOFAILOVER, true),
    ] {
        let incomplete = stands(|bench| {
            bench.observe(View::INCOMPLETE_OFFSET, Some(0));
            bench.node(SIBLING).repl_offset = View::INCOMPLETE_OFFSET + more;
            bench.node(SIBLING).flags.set(flags);
        });
        let foreign = stands(|bench| {
            bench.c.settings.replica_validity_factor = 0;
            bench.c.data_origin.change(false);
            bench.node(SIBLING).repl_offset = more;
            bench.node(SIBLING).flags.set(flags);
        });
        assert_eq!([incomplete, foreign], [expected; 2]);
    }
    assert!(stands(|bench| {
        bench.c.settings.replica_validity_factor = 0;
        bench.observe(OFFSET - 1, None);
    }));
}

#[test]
fn votes_against_one_primary_do_not_count_against_the_next() {
    let mut bench = standing(Bench::new(REPLICA));
    let (sibling, slots) = (bench.key(SIBLING), bench.node(0).slots.clone());
    bench.c.nodes.make_primary(sibling);
    bench.c.nodes.assign_all(&slots, Some(sibling));
    bench.node(SIBLING).flags.set(Flags::FAIL);
    bench.run(|c, _| c.set_primary(sibling));
    bench.votes([1, 2], REAL);
    assert!(bench.c.is_replica());
}

/// Makes the shard of the bench's node a group with this leader.
pub(crate) fn led_by(bench: &mut Bench, leader: usize) {
    let role = GroupRole {
        group: Some(1),
        seated: Vec::from([0, REPLICA, SIBLING].map(id)),
        leader: Some(id(leader)),
    };
    bench.run(|c, now| c.set_group_role(now, Some(role)));
}

#[test]
fn the_leader_of_a_group_asks_at_once_and_again_with_growing_pauses() {
    let mut bench = Bench::new(REPLICA);
    led_by(&mut bench, REPLICA);
    assert!(
        bench.take(Kind::AuthRequest)[0]
            .message
            .any(MessageFlags::FORCE_ACK)
    );
    for (voter, pause_ms) in [(1, 100), (2, 200), (1, 400)] {
        bench.votes([voter], REAL);
        assert!(bench.c.is_replica(), "each attempt needs its own majority");
        assert!(bench.until(ASKS, 2 * pause_ms).unwrap() >= pause_ms);
    }
    bench.votes([1, 2], REAL);
    assert!(bench.owns(REPLICA, 0) && bench.epoch() == 7);
}

#[test]
fn the_votes_for_the_leader_of_a_group_end_with_its_office() {
    let mut bench = Bench::new(REPLICA);
    led_by(&mut bench, REPLICA);
    led_by(&mut bench, SIBLING);
    bench.pass(1);
    bench.votes([1, 2], REAL);
    led_by(&mut bench, REPLICA);
    assert!(bench.c.is_replica());
}

#[test]
fn the_leader_of_a_group_does_without_votes_only_if_no_majority_can_give_them() {
    for (away, flags, takes_over) in [
        (1, Flags::FAIL, false),
        (2, Flags::FAIL, true),
        (2, Flags::PFAIL, true),
    ] {
        let mut bench = Bench::new(REPLICA);
        (0..away).for_each(|node| bench.node(node).flags.set(flags));
        led_by(&mut bench, REPLICA);
        assert_eq!(bench.owns(REPLICA, 0) && bench.epoch() == 4, takes_over);
    }
}
