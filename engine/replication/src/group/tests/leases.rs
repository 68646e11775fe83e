//! For how long a member is bound to its leader, and for how long that relies on it.

use super::*;

#[test]
fn a_member_that_has_started_votes_only_after_the_longest_lease() {
    let mut bench = Bench::started();
    bench.silent = Vec::from([B]);
    bench.promote(C, 2, Role::Candidate);
    bench.pass(LONGEST_US - 1);
    assert_eq!(bench.own().ballot.term, term(1, B));
    assert_eq!(bench.member().next_us - bench.now.mono_us, 1);
    bench.pass(1);
    assert_eq!(bench.own().ballot.term, term(2, C));
    assert!(bench.member().next_us > bench.now.mono_us);
}

/// B has just been heard as the leader, at 7 s by its own clock. Now it is silent, and C stands.
fn bound() -> Bench {
    let mut bench = Bench::idle();
    bench.promote(B, 1, Role::Leader);
    bench.other(B).sent_us = 7_000_000;
    bench.turn();
    bench.silent.push(B);
    bench.promote(C, 2, Role::Candidate);
    bench
}

#[test]
fn a_lease_binds_for_the_timeout_and_its_holder_relies_on_four_fifths() {
    let mut bench = bound();
    bench.pass(TIMEOUT_US - 1);
    let own = bench.own();
    assert_eq!((own.ballot.term, own.lease_us), (term(1, B), 7_480_000));
    bench.pass(1);
    let own = bench.own();
    assert_eq!((own.ballot.term, own.lease_us), (term(2, C), 0));
}

#[test]
fn a_lease_keeps_its_length_when_the_timeout_is_shortened() {
    let mut bench = bound();
    bench.member().settings.timeout_us /= 2;
    bench.pass(TIMEOUT_US - 1);
    assert_eq!(bench.own().ballot.term, term(1, B));
}

#[test]
fn a_lease_ends_when_its_holder_has_stepped_down() {
    let mut bench = bound();
    bench.silent.clear();
    bench.promote(B, 1, Role::Follower);
    bench.turn();
    assert_eq!(bench.own().ballot.term, term(2, C));
}

#[test]
fn a_leader_relies_on_the_longest_lease_of_its_term_that_makes_a_majority() {
    let mut bench = Bench::leader();
    let now_us = bench.now.mono_us;
    (bench.others[0].lease_us, bench.others[1].lease_us) = (now_us + 100, now_us + 200);
    bench.turn();
    assert_eq!(bench.serves_for_us(), 200);
    bench.other(C).ballot.term = term(1, B);
    bench.turn();
    assert_eq!(bench.serves_for_us(), 100);
}

#[test]
fn a_jump_of_unix_time_shortens_a_lease_for_good() {
    for (jump_us, lost_us) in [(10_000, 0), (10_001, 10_001), (5_000_000, LONGEST_US)] {
        let mut bench = Bench::leader();
        let before = bench.serves_for_us();
        for jumps in 1..=2 {
            bench.now.unix_us += jump_us;
            assert_eq!(bench.serves_for_us(), before - jumps * lost_us);
            bench.turn();
        }
        bench.now.unix_us -= 2 * jump_us;
        bench.pass(50_000);
        assert_eq!(bench.serves_for_us(), before - 2 * lost_us - 50_000);
    }
}
