//! Each reason for which a node refuses its vote.

use super::bench::{Bench, OFFSET, REAL, REPLICA, SIBLING, STRANGER, TIMEOUT, id};
use super::*;
use crate::bus::Body;
use crate::slots::SlotSet;

const TRIAL: MessageFlags = MessageFlags::TRIAL;
const FORCED: MessageFlags = MessageFlags::FORCE_ACK;

/// A primary that knows that the first one has failed.
fn voter() -> Bench {
    let mut bench = Bench::new(2);
    bench.fail(0);
    bench
}

/// Whether the node has sent a vote, which must be for this candidate.
fn has_voted(bench: &mut Bench, candidate: usize) -> bool {
    let votes = bench.take(Kind::AuthAck);
    assert!(votes.len() <= 1 && votes.iter().all(|vote| vote.to == id(candidate)));
    !votes.is_empty()
}

fn grants(bench: &mut Bench, candidate: usize, flags: MessageFlags) -> bool {
    bench.request(candidate, flags);
    has_voted(bench, candidate)
}

#[test]
fn a_working_primary_is_replaced_only_by_order() {
    for (flags, is_granted) in [(REAL, false), (TRIAL, false), (FORCED, true)] {
        let mut bench = Bench::new(2);
        bench.node(0).flags.set(Flags::PFAIL);
        assert_eq!(grants(&mut bench, REPLICA, flags), is_granted);
        assert_eq!(bench.logged("its master is up"), flags == REAL);
    }
}

#[test]
fn only_primaries_with_slots_vote_and_only_for_replicas() {
    for me in [SIBLING, STRANGER] {
        let mut bench = Bench::new(me);
        bench.fail(0);
        assert!(!grants(&mut bench, REPLICA, FORCED));
        assert!(!bench.logged("Failover auth"));
    }
    let mut bench = voter();
    assert!(!grants(&mut bench, 1, FORCED));
    assert!(bench.logged("it is a master node"));
    let me = bench.key(2);
    bench.c.nodes.unassign_all(me);
    assert!(!grants(&mut bench, REPLICA, REAL));
}

#[test]
fn a_node_votes_once_in_an_epoch_and_in_no_older_one() {
    let mut bench = voter();
    bench.fail(1);
    assert!(grants(&mut bench, REPLICA, REAL));
    bench.hear(STRANGER, Body::AuthRequest, |_| {});
    assert!(!has_voted(&mut bench, STRANGER));
    bench.c.current_epoch += 2;
    bench.hear(STRANGER, Body::AuthRequest, |h| h.current_epoch -= 1);
    assert!(!has_voted(&mut bench, STRANGER));
    bench.hear(STRANGER, Body::AuthRequest, |_| {});
    assert!(has_voted(&mut bench, STRANGER));
}

#[test]
fn a_vote_is_durable_before_it_is_sent_and_names_its_epoch() {
    let mut bench = voter();
    bench.c.current_epoch += 1;
    bench.stalls = true;
    bench.hear(REPLICA, Body::AuthRequest, |_| {});
    bench.run(|c, now| c.run_deferred(now));
    assert!(bench.sent.is_empty());
    bench.c.current_epoch += 1;
    bench.stalls = false;
    bench.pass(0);
    let vote = bench.take(Kind::AuthAck).remove(0);
    assert_eq!(bus::decode(&vote.bytes).unwrap().header.current_epoch, 4);
}

#[test]
fn a_trial_needs_no_epoch_and_binds_nobody() {
    let mut bench = voter();
    bench.request(REPLICA, TRIAL);
    assert!(bench.take(Kind::AuthAck)[0].message.any(TRIAL));
    assert_eq!(bench.c.epochs(), (3, 0));
    assert!(grants(&mut bench, SIBLING, REAL));
    bench.hear(SIBLING, Body::AuthRequest, |header| {
        header.current_epoch -= 1;
        header.message.set(TRIAL);
    });
    assert!(has_voted(&mut bench, SIBLING));
}

/// The first may have won, and its claim be on its way.
#[test]
fn after_a_vote_the_other_replicas_of_that_primary_wait_for_two_timeouts() {
    let mut bench = voter();
    assert!(grants(&mut bench, REPLICA, REAL));
    assert!(grants(&mut bench, REPLICA, REAL));
    bench.pass(2 * TIMEOUT - 1);
    assert!(!grants(&mut bench, SIBLING, FORCED));
    bench.pass(1);
    assert!(grants(&mut bench, SIBLING, REAL));
}

#[test]
fn a_replica_without_data_is_refused_while_one_with_data_may_stand() {
    let none = Flags::default();
    for (offset, flags, request, is_granted) in [
        (OFFSET, none, REAL, false),
        (OFFSET, none, FORCED, true),
        (0, none, REAL, true),
        (OFFSET, Flags::FAIL, REAL, true),
        (OFFSET, Flags::PFAIL, REAL, true),
        (OFFSET, Flags::NOFAILOVER, REAL, true),
    ] {
        let mut bench = voter();
        bench.node(REPLICA).repl_offset = 0;
        bench.node(SIBLING).repl_offset = offset;
        bench.node(SIBLING).flags.set(flags);
        assert_eq!(grants(&mut bench, REPLICA, request), is_granted);
    }
    let mut bench = Bench::with(2, 3, &[REPLICA]);
    bench.fail(0);
    bench.node(REPLICA).repl_offset = 0;
    // (That directive is about the node that has it.)
    bench.c.settings.no_empty_promotion = true;
    assert!(grants(&mut bench, REPLICA, REAL));
}

#[test]
fn a_candidate_with_an_old_claim_is_told_the_new_one() {
    let mut bench = voter();
    bench.hear(REPLICA, Body::AuthRequest, |header| {
        (header.current_epoch, header.config_epoch) = (4, 0);
    });
    assert!(!has_voted(&mut bench, REPLICA));
    assert_eq!(bench.take(Kind::Update)[0].to, id(REPLICA));
}

#[test]
fn an_update_names_only_slots_that_are_claimed_and_durable() {
    let update = |bench: &mut Bench, about| {
        let (to, about) = (bench.key(REPLICA), bench.key(about));
        bench.run(|c, _| c.send_update(to, about));
        let sent = bench.take(Kind::Update).remove(0);
        match bus::decode(&sent.bytes).unwrap().body {
            Body::Update {
                config_epoch,
                slots,
                ..
            } => (config_epoch, SlotSet::from_bitmap(slots).text()),
            _ => unreachable!(),
        }
    };
    let mut bench = voter();
    bench.c.nodes.slots.unclaimed.insert(0);
    assert_eq!(update(&mut bench, 0), (1, "1-99".into()));
    bench.stalls = true;
    bench.run(|c, _| c.take_next_epoch());
    assert_eq!(update(&mut bench, 2), (3, "200-299".into()));
}

#[test]
fn leaders_of_a_group_get_votes_at_any_pace_but_only_against_their_own_shard() {
    for (is_group, has_left, is_granted) in [
        (true, false, true),
        (true, true, false),
        (false, false, false),
    ] {
        let mut bench = voter();
        if is_group {
            bench.run(Cluster::announce_group_shards);
        }
        assert!(grants(&mut bench, SIBLING, REAL));
        if has_left {
            bench.node(0).shard = bench.node(1).shard;
        }
        assert!(!grants(&mut bench, REPLICA, REAL));
        assert_eq!(grants(&mut bench, REPLICA, FORCED), is_granted);
    }
}
