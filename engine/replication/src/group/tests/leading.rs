//! When a leader serves, steps down, hands over and changes the members.

use super::*;
use crate::group::Group;

fn is_handing_over(bench: &Bench) -> bool {
    bench.replication.group.is_handing_over()
}

fn hand_over_to_b(bench: &mut Bench) {
    bench.order(GroupOrder::HandOver("b:2".parse().ok()));
}

#[test]
fn a_leader_serves_when_its_first_mark_is_committed() {
    let mut bench = Bench::idle().elected();
    assert!(!bench.serves());
    bench.acknowledge(&[C]);
    assert!(bench.serves());
}

#[test]
fn a_leader_stops_serving_when_nothing_was_committed_for_the_command_timeout() {
    let mut bench = Bench::leader();
    bench.pass(2 * COMMAND_TIMEOUT_US);
    bench.write();
    bench.pass(COMMAND_TIMEOUT_US - 1);
    bench.journal.append_command(&[b"DEL", b"k"]);
    bench.acknowledge(&[B]);
    bench.pass(COMMAND_TIMEOUT_US - 1);
    assert!(bench.serves());
    bench.pass(1);
    assert!(bench.leads() && !bench.serves());
}

#[test]
fn a_leader_steps_down_for_a_later_one_only() {
    for (number, leads) in [(1, true), (3, false)] {
        let mut bench = Bench::leader();
        bench.promote(B, number, Role::Leader);
        bench.turn();
        assert_eq!(bench.leads(), leads);
    }
}

#[test]
fn a_leader_steps_down_when_no_majority_supports_it() {
    let mut bench = Bench::leader();
    for (member, leads) in [(B, true), (C, false)] {
        bench.other(member).supports = None;
        bench.turn();
        assert_eq!(bench.leads(), leads);
    }
}

#[test]
fn a_member_does_not_lead_while_it_has_writes_to_discard() {
    let mut bench = Bench::leader();
    (bench.facts.is_quiet, bench.other(B).can_win) = (false, true);
    bench.replication.group.set_void(true);
    bench.turn();
    let own = bench.own();
    assert!(!bench.leads() && !own.can_win && own.is_behind);
    assert_eq!(own.supports, Some(B));
    bench.replication.group.set_void(false);
    bench.turn();
    assert!(bench.own().can_win);
}

#[test]
fn a_leader_whose_commits_stall_steps_down_if_disks_are_the_cause() {
    use Fitness::{Lagging, Reluctant, Stuck, Unfit};
    for (disk_works, others, steps_down) in [
        (true, [Stuck, Stuck], true),
        (true, [Stuck, Reluctant], false),
        (false, [Unfit, Lagging], true),
        (false, [Unfit, Unfit], false),
    ] {
        let mut bench = Bench::leader();
        bench.write();
        // Nobody is recent enough for a handover.
        (0..3).for_each(|_| bench.pass(TIMEOUT_US));
        bench.facts.disk_works = disk_works;
        bench.set_fitness(others);
        bench.turn();
        assert!(bench.leads());
        bench.pass(COMMAND_TIMEOUT_US);
        assert_eq!(bench.logged("No longer leading"), steps_down);
    }
}

#[test]
fn a_successor_follows_the_leader_has_caught_up_and_is_fit() {
    let spoilers: [fn(&mut Bench); 4] = [
        |bench| bench.other(B).supports = None,
        |bench| bench.other(B).ballot.term = term(1, B),
        |bench| bench.other(B).fitness = Fitness::Reluctant,
        |bench| {
            bench.write();
            bench.acknowledge(&[C]);
            (0..3).for_each(|_| bench.pass(TIMEOUT_US));
        },
    ];
    for spoil in spoilers {
        let mut bench = Bench::leader();
        spoil(&mut bench);
        hand_over_to_b(&mut bench);
        assert!(bench.serves());
    }
}

/// DNS may remember for a while that a member's name was gone.
#[test]
fn a_member_that_another_cannot_call_is_neither_spare_nor_the_first_successor() {
    for (unreached, other) in [(B, C), (C, B)] {
        let mut bench = Bench::leader();
        let spare = |bench: &Bench| bench.replication.group.view(bench.now).spare;
        assert_eq!(spare(&bench), 1);
        bench.other(other).unreached = Vec::from([unreached]);
        bench.turn();
        assert_eq!(spare(&bench), 0);
        bench.order(GroupOrder::HandOver(None));
        assert_eq!(bench.own().successor, Some(other));
    }
}

#[test]
fn a_member_tells_whom_it_hears_but_cannot_call() {
    let mut bench = Bench::leader();
    assert_eq!(bench.own().unreached, []);
    let address = bench.other(C).address.take().unwrap();
    bench.replication.group.on_unreachable(&address);
    bench.turn();
    assert_eq!(bench.own().unreached, [C]);
    let view = bench.replication.group.view(bench.now);
    assert!(view.spare == 0 && view.members[2].is_behind);
}

#[test]
fn a_handover_waits_for_the_successor_and_for_half_done_commands() {
    let mut bench = Bench::leader();
    bench.write();
    bench.acknowledge(&[C]);
    hand_over_to_b(&mut bench);
    assert!(bench.leads() && !bench.serves());
    bench.facts.is_quiet = false;
    bench.acknowledge(&[B]);
    assert!(bench.leads());
    bench.facts.is_quiet = true;
    bench.turn();
    assert!(!bench.leads());
    bench.others.iter_mut().for_each(|s| s.supports = None);
    for (us, choice) in [(TIMEOUT_US - 1, B), (1, A)] {
        bench.pass(us);
        assert_eq!(bench.own().supports, Some(choice));
    }
}

#[test]
fn a_handover_that_fails_is_not_tried_again_for_ten_timeouts() {
    let mut bench = Bench::leader();
    (bench.facts.is_retiring, bench.facts.is_quiet) = (true, false);
    bench.turn();
    for (us, hands_over) in [
        (TIMEOUT_US - 1, true),
        (1, false),
        (10 * TIMEOUT_US - 1, false),
        (1, true),
    ] {
        bench.pass(us);
        assert_eq!(is_handing_over(&bench), hands_over);
    }
}

#[test]
fn a_successor_that_does_not_catch_up_leaves_the_leader_in_office() {
    let mut bench = Bench::leader();
    bench.write();
    bench.acknowledge(&[C]);
    hand_over_to_b(&mut bench);
    bench.pass(TIMEOUT_US);
    assert!(bench.serves() && bench.own().ballot.term == term(2, A));
}

#[test]
fn a_leader_stands_again_for_a_supporter_that_has_promised_a_later_term() {
    for (supports, has_written) in [(true, false), (true, true), (false, false)] {
        let mut bench = Bench::leader();
        if has_written {
            bench.write();
        }
        bench.other(C).ballot.term = term(5, B);
        bench.other(C).supports = supports.then_some(A);
        bench.turn();
        // Commits get their time first.
        assert_eq!(bench.leads(), has_written || !supports);
        bench.pass(TIMEOUT_US);
        assert_eq!(bench.own().ballot.term.number, if supports { 6 } else { 2 });
    }
}

#[test]
fn a_leader_gets_past_the_term_of_an_earlier_generation_in_one_election() {
    let mut bench = Bench::idle();
    bench.member().recover().unwrap();
    bench.turn();
    assert!(bench.serves());
    (bench.other(C).ballot.term, bench.other(C).supports) = (term(50, C), Some(A));
    bench.turn();
    assert_eq!(bench.own().ballot.term, term(51, A));
}

#[test]
fn members_do_not_change_during_a_handover_or_without_a_reason() {
    let mut bench = Bench::leader();
    let position = bench.own().ballot.position();
    bench.facts.is_quiet = false;
    hand_over_to_b(&mut bench);
    let old = bench.other(C).address.replace("d:4".parse().unwrap());
    bench.replication.group.on_unreachable(&old.unwrap());
    bench
        .member()
        .settings
        .addresses
        .push("d:4".parse().unwrap());
    bench.turn();
    assert_eq!(bench.own().ballot.position(), position);
    bench.pass(TIMEOUT_US);
    assert!(
        bench
            .own()
            .ballot
            .stamp
            .unwrap()
            .to_string()
            .contains("@d:4")
    );
}

/// A member that restarts during the change may need that one's vote, and have no other way to its address.
#[test]
fn a_member_that_is_removed_keeps_its_seat_while_it_counts() {
    let mut bench = Bench::leader();
    let has_seat = |bench: &mut Bench| bench.member().seats().unwrap().of(C).is_some();
    bench.order(GroupOrder::Remove("c:3".parse().unwrap()));
    assert!(!bench.member().voter.is_settled() && has_seat(&mut bench));
    bench.acknowledge(&[B, C]);
    assert!(!has_seat(&mut bench));
    bench.acknowledge(&[B, C]);
    assert!(bench.member().voter.is_settled() && !has_seat(&mut bench));
}

/// A leader whose third member is a witness, and whose first mark nobody has acknowledged.
fn witnessed() -> Bench {
    let bench = Bench::with_seat(&format!("w{C}@c:3"));
    bench.wait_for_leases().elected()
}

#[test]
fn a_witness_gets_a_mark_before_its_commit_only_if_that_needs_it() {
    let spoilers: [fn(&mut Bench); 3] = [
        |bench| bench.other(B).is_stopping = true,
        |bench| bench.other(B).supports = None,
        |bench| bench.acknowledge(&[B]),
    ];
    for spoil in spoilers {
        let mut bench = witnessed();
        assert_eq!(bench.own().for_witness, None);
        spoil(&mut bench);
        bench.turn();
        assert!(bench.own().for_witness.is_some());
    }
}

#[test]
fn late_calls_of_a_dead_process_do_not_replace_the_status_of_its_successor() {
    let mut bench = Bench::idle();
    let mut other = bench.other(B).clone();
    other.process = Id(99);
    let (text, group) = (other.to_string(), &mut bench.replication.group);
    let process = |group: &Group| group.member.as_ref().unwrap().peers.get(B).unwrap().process;
    group.hear(bench.now, None, text.as_bytes()).unwrap();
    assert_eq!(process(group), B);

    // When the one that we know has ended, a call is news.
    group.on_unreachable(other.address.as_ref().unwrap());
    group.hear(bench.now, None, text.as_bytes()).unwrap();
    assert_eq!(process(group), other.process);
}
