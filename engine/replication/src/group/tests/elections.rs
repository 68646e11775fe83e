//! Whom a member supports, and when it stands.

use super::super::Shard;
use super::*;

fn role(bench: &mut Bench) -> (Role, u64) {
    let ballot = bench.own().ballot;
    (ballot.role, ballot.term.number)
}

fn leave_out_a(stamp: &mut Stamp) {
    let text = format!("{A} 1.{B}.0 2/{B},{C} = 0 {B}@b:2,{C}@c:3");
    *stamp = text.parse().unwrap();
}

#[test]
fn a_member_stands_only_while_a_majority_without_newer_data_supports_it() {
    let mut bench = Bench::idle();
    assert_eq!(bench.own().supports, Some(A));
    assert_eq!(role(&mut bench), (Role::Follower, 1));
    bench.other(B).supports = Some(A);
    bench.stamp_of(B).position.index = 1;
    bench.turn();
    assert_eq!(role(&mut bench), (Role::Follower, 1));
    bench.other(C).supports = Some(A);
    bench.turn();
    assert_eq!(role(&mut bench), (Role::Candidate, 2));
    // The candidate goes on, although another would be a better choice now.
    bench.other(B).can_win = true;
    bench.turn();
    assert_eq!(role(&mut bench), (Role::Candidate, 2));
    bench.other(C).supports = Some(B);
    bench.turn();
    assert_eq!(role(&mut bench), (Role::Follower, 2));
    assert_eq!(bench.own().supports, Some(B));
}

#[test]
fn a_candidate_stands_again_only_after_a_later_term_of_a_supporter() {
    let mut bench = Bench::idle();
    bench.other(B).supports = Some(A);
    bench.turn();
    // The vote of one that may have forgotten is not enough.
    bench.other(C).supports = Some(A);
    bench.other(C).ballot.term = term(2, A);
    bench.other(C).ballot.is_intact = false;
    bench.turn();
    assert_eq!(role(&mut bench), (Role::Candidate, 2));
    bench.other(B).ballot.term = term(5, C);
    bench.turn();
    assert_eq!(role(&mut bench), (Role::Candidate, 6));
}

#[test]
fn a_member_that_could_not_lead_does_not_say_that_it_can_win() {
    let spoilers: [fn(&mut Bench); 5] = [
        |bench| bench.member().local.facts.is_stopping = true,
        |bench| bench.member().local.is_incomplete = true,
        |bench| bench.member().local.is_stuck = true,
        |bench| bench.set_fitness([Fitness::Stuck; 2]),
        |bench| bench.silent = Vec::from([B, C]),
    ];
    for (index, spoil) in spoilers.into_iter().enumerate() {
        let mut bench = Bench::idle();
        assert!(bench.own().can_win && bench.member().obstacle.is_none());
        spoil(&mut bench);
        if index > 2 {
            bench.pass(TIMEOUT_US);
        }
        let now = bench.now;
        bench.member().update(now, &mut Default::default());
        assert!(!bench.own().can_win && bench.member().obstacle.is_some());
    }
    let mut bench = Bench::idle();
    bench.set_fitness([Fitness::Stuck, Fitness::Willing]);
    bench.turn();
    assert!(bench.own().can_win);
}

#[test]
fn a_leader_of_an_earlier_term_is_supported_but_gets_no_lease() {
    let mut bench = Bench::idle();
    bench.promote(C, 2, Role::Candidate);
    bench.turn();
    assert_eq!(bench.own().supports, Some(C));
    bench.promote(C, 2, Role::Follower);
    bench.promote(B, 1, Role::Leader);
    bench.turn();
    let own = bench.own();
    assert_eq!(
        (own.supports, own.lease_us, own.can_win),
        (Some(B), 0, false)
    );
    assert!(bench.member().obstacle.is_none() && bench.member().followed().is_none());
}

#[test]
fn a_member_follows_a_new_leader_that_has_a_seat_for_it() {
    for has_seat in [true, false] {
        let mut bench = Bench::idle();
        if !has_seat {
            leave_out_a(bench.stamp_of(C));
        }
        bench.promote(C, 2, Role::Leader);
        bench.turn();
        assert_eq!(bench.own().ballot.term == term(2, C), has_seat);
        assert_eq!(bench.member().followed().is_some(), has_seat);
    }
}

#[test]
fn a_member_that_is_bound_supports_nobody_else() {
    let mut bench = Bench::started();
    bench.silent = Vec::from([B]);
    bench.turn();
    assert_eq!(bench.own().supports, None);
}

#[test]
fn a_candidate_of_another_group_or_without_a_place_for_the_member_gets_no_vote() {
    for change in [|stamp: &mut Stamp| stamp.group = C, leave_out_a] {
        let mut bench = Bench::idle();
        change(bench.stamp_of(C));
        bench.promote(C, 2, Role::Candidate);
        bench.turn();
        assert_eq!(bench.own().ballot.term, term(1, B));
    }
}

#[test]
fn the_last_leaders_choice_comes_before_newer_data() {
    let mut bench = Bench::idle();
    bench.others.iter_mut().for_each(|s| s.can_win = true);
    bench.stamp_of(B).position.index = 1;
    bench.turn();
    assert_eq!(bench.own().supports, Some(B));
    bench.other(B).successor = Some(C);
    bench.turn();
    assert_eq!(bench.own().supports, Some(C));
}

#[test]
fn a_member_that_recovers_its_group_follows_no_leader_that_returns() {
    let mut bench = Bench::idle();
    bench.member().recover().unwrap();
    bench.promote(B, 9, Role::Leader);
    let now = bench.now;
    let status = Status {
        serial: 99,
        ..bench.other(B).clone()
    };
    let member = bench.member();
    member.hear(now, None, status).unwrap();
    member.update(now, &mut Default::default());
    assert_eq!(member.voter.term(), term(2, A));
    assert_eq!(member.voter.role(), Role::Candidate);
}

/// The member would take a later term each time that the new generation's leader stands again to get past its last one.
#[test]
fn a_member_does_not_stand_while_it_hears_of_a_later_generation() {
    for (group, stands) in [(A, false), (C, true)] {
        let mut bench = Bench::idle();
        let stamp = format!("{group} 2.{C}.0 1/{C} = 1 {C}@c:3,-@a:1,-@b:2");
        *bench.stamp_of(C) = stamp.parse().unwrap();
        bench.other(B).supports = Some(A);
        bench.turn();
        assert_eq!(bench.own().ballot.role == Role::Candidate, stands);
        let obstacle = bench.member().obstacle.clone().unwrap_or_default();
        assert_eq!(obstacle.contains("c:3 has data of a later"), !stands);
    }
}

fn shard_of(primary: &str) -> Shard {
    Shard {
        me: "a:1".parse().unwrap(),
        primary: primary.parse().ok(),
        nodes: Default::default(),
        has_outsiders: false,
        witnesses: Vec::new(),
        has_shard_data: true,
        possible_member: None,
        may_take_over: false,
        is_ordered: false,
    }
}

#[test]
fn a_primary_founds_no_group_while_another_node_may_have_the_data_that_it_has_lost() {
    let (mut bench, mut shard) = (Bench::idle(), shard_of("a:1"));
    assert!(bench.member().shard_founder(&shard).is_ok());
    shard.possible_member = "b:2".parse().ok();
    let obstacle = bench.member().shard_founder(&shard).unwrap_err();
    assert!(obstacle.contains("b:2 may have it"), "{obstacle}");
}

#[test]
fn a_node_that_may_not_take_over_stands_again_if_it_has_led_last() {
    for has_led in [false, true] {
        let mut bench = Bench::idle();
        if has_led {
            bench = bench.elected();
        }
        bench.member().shard = Some(shard_of("b:2"));
        assert_eq!(bench.member().reason_not_to_stand().is_none(), has_led);
    }
}

#[test]
fn a_node_that_may_not_take_over_leads_until_another_has_its_data() {
    for (is_behind, is_passive) in [(true, false), (true, true), (false, false)] {
        let mut bench = Bench::idle();
        let mut shard = shard_of("b:2");
        for node in ["a:1", "b:2", "c:3"] {
            shard
                .nodes
                .insert(node.parse().unwrap(), Default::default());
        }
        bench.member().shard = Some(shard);
        bench.member().voter.on_index(is_behind.into());
        bench
            .others
            .iter_mut()
            .for_each(|it| it.is_passive = is_passive);
        bench.turn();
        let stands = bench.member().reason_not_to_stand().is_none();
        assert_eq!(stands, is_behind && !is_passive);
        if stands {
            bench = bench.elected();
            bench.member().shard.as_mut().unwrap().primary = "a:1".parse().ok();
            assert_eq!(bench.own().fitness, Fitness::Reluctant);
            bench.acknowledge(&[B, C]);
            assert!(bench.logged("Handing the group over"));
        }
    }
}

#[test]
fn a_recovery_asks_to_stop_only_members_that_are_away() {
    let mut bench = Bench::idle();
    let empty = Id(4);
    (bench.other(C).ballot.member, bench.other(C).ballot.stamp) = (empty, None);
    bench.silent.push(B);
    bench.other(C).process = empty;
    bench.pass(TIMEOUT_US / 2);
    bench.pass(TIMEOUT_US);
    bench.order(GroupOrder::Recover { force: false });
    let Some(super::super::GroupEvent::Outcome(_, Err(text))) =
        bench.replication.group.poll_event()
    else {
        panic!("it is refused");
    };
    assert!(
        text.contains("by b:2, c:3 (which has lost its data)."),
        "{text}"
    );
    assert!(
        text.ends_with("make sure first that b:2 does not run"),
        "{text}"
    );
}
