//! What follows if a member's disk is slow, or fails.

use super::*;

/// A leads, its commits need its own disk, and a write waits for that.
fn waiting_leader() -> Bench {
    let mut bench = Bench::leader();
    bench.replication.settings.acks_when_durable = true;
    bench.synced = Some(bench.journal.end());
    bench.write();
    bench.acknowledge(&[B]);
    bench
}

#[test]
fn a_member_whose_disk_has_lagged_lets_others_lead_for_a_while() {
    let mut bench = waiting_leader();
    bench.pass(COMMAND_TIMEOUT_US);
    assert!(!bench.leads());
    bench.synced = None;
    bench.set_fitness([Fitness::Reluctant, Fitness::Unfit]);
    let position = bench.own().ballot.position();
    bench.stamp_of(B).position = position;
    bench.other(B).can_win = true;
    bench.others.iter_mut().for_each(|s| s.supports = None);
    bench.turn();
    assert_eq!(bench.own().supports, Some(B));
    // Nobody else can, so it does.
    bench.other(B).can_win = false;
    bench.turn();
    assert_eq!(bench.own().supports, Some(A));
    bench.other(B).can_win = true;
    bench.pass(5 * COMMAND_TIMEOUT_US);
    assert_eq!(bench.own().supports, Some(A));
}

#[test]
fn a_leader_gives_way_if_a_write_waits_too_long_for_two_of_its_syncs() {
    use Fitness::{Lagging, Willing};
    for (others, leads) in [(Willing, false), (Lagging, true)] {
        let mut bench = waiting_leader();
        bench.set_fitness([others; 2]);
        let first = bench.journal.end();
        bench.write();
        bench.acknowledge(&[B]);
        bench.pass(COMMAND_TIMEOUT_US / 2);
        bench.synced = Some(first);
        bench.turn();
        bench.pass(COMMAND_TIMEOUT_US / 2 - 1);
        assert!(bench.serves());
        bench.pass(1);
        assert_eq!((bench.leads(), bench.serves()), (leads, leads));
    }
}

#[test]
fn a_member_that_can_acknowledge_no_write_is_no_spare() {
    let spare = |bench: &Bench| bench.replication.group.view(bench.now).spare;
    let mut leader = Bench::leader();
    assert_eq!(spare(&leader), 1);
    // What a follower says while it has no link to its leader.
    let mut follower = Bench::idle();
    follower.promote(B, 2, Role::Leader);
    follower.turn();
    assert_eq!(spare(&follower), 0);
    leader.other(C).is_behind = follower.own().is_behind;
    leader.turn();
    assert_eq!(spare(&leader), 0);
    // Without its first base, a server has no synced offset.
    let mut bench = Bench::leader();
    bench.replication.set_synced(None);
    (bench.replication).update_group(bench.now, &mut bench.journal, bench.facts);
    assert_eq!(spare(&bench), 0);
}

#[test]
fn a_follower_takes_no_data_while_too_much_waits_for_a_disk_that_fails() {
    let mut bench = Bench::idle();
    bench.promote(B, 2, Role::Leader);
    for (is_clogged, primary) in [(false, ("b", 2)), (true, ("", 0)), (false, ("b", 2))] {
        bench.facts.is_clogged = is_clogged;
        bench.turn();
        assert_eq!(
            bench.replication.following.as_ref().unwrap().primary(),
            primary
        );
        assert_eq!(bench.own().supports, Some(B));
    }
}

#[test]
fn a_leader_whose_disk_fails_does_not_wait_for_commits_that_need_it() {
    let mut bench = waiting_leader();
    bench.facts.disk_works = false;
    bench.pass(TIMEOUT_US - 1);
    assert!(bench.leads());
    bench.pass(1);
    assert!(!bench.leads());
}

#[test]
fn a_leader_hands_over_to_a_slow_disk_only_if_its_own_fails() {
    let mut bench = waiting_leader();
    bench.set_fitness([Fitness::Lagging; 2]);
    bench.acknowledge(&[B, C]);
    bench.pass(COMMAND_TIMEOUT_US);
    assert_eq!(bench.own().fitness, Fitness::Stuck);
    assert!(bench.serves());
    bench.facts.disk_works = false;
    bench.turn();
    assert!(!bench.leads());
}

#[test]
fn a_failing_disk_shows_also_without_a_leader() {
    let mut bench = Bench::idle();
    for id in [B, C] {
        bench.other(id).is_behind = true;
    }
    bench.set_fitness([Fitness::Stuck, Fitness::Unfit]);
    bench.turn();
    let view = bench.replication.group.view(bench.now);
    assert_eq!(view.leader, None);
    let behind = Vec::from_iter(view.members.iter().map(|member| member.is_behind));
    assert_eq!(behind, [false, true, false]);
}

/// A new handshake would end in a full synchronisation, beside the reload.
#[test]
fn a_member_that_is_going_back_does_not_connect_while_it_saves_its_floor() {
    let mut bench = Bench::idle();
    bench.promote(B, 2, Role::Leader);
    bench.turn();
    let (now, link) = (bench.now, reprise_base::ConnId::outgoing(1));
    bench.replication.connecting(link);
    (bench.replication).closed(now, &mut bench.journal, link, "");
    let voter = &mut bench.member().voter;
    voter.prepare_going_back(voter.position());
    bench.log.clear();
    bench.pass(TIMEOUT_US / 2);
    assert!(!bench.logged("Connecting to MASTER"));
    bench.replication.group.give_up_going_back();
    bench.turn();
    assert!(bench.logged("Connecting to MASTER"));
}
