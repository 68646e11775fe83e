//! The rules that serve progress, or the truth of what a member says. The model checks those that serve safety.

use super::super::founding::charter;
use super::*;
use crate::group::stamp::Mark;
use alloc::vec::Vec;

impl Log for Vec<Mark> {
    fn append_mark(&mut self, mark: &Mark) -> u64 {
        self.push(mark.clone());
        self.len() as u64
    }
}

fn seats(generation: u64) -> Seats {
    let all = Vec::new();
    Seats { generation, all }
}

fn roster(members: u64) -> Roster {
    Roster::majority((1..=members).map(Id).collect())
}

fn save(voter: &mut Voter) {
    voter.on_saved(voter.record().clone());
}

/// A member of a group of its own, in this generation.
fn member(name: u64, generation: u64) -> Voter {
    let stamp = charter(Id(9), Vec::from([Id(name)]), seats(generation));
    let mut voter = Voter::start(None, Some(stamp), false, Id(name));
    save(&mut voter);
    voter
}

fn elect(mut voter: Voter, log: &mut Vec<Mark>) -> Voter {
    assert!(voter.stand(Term::default(), None));
    save(&mut voter);
    voter.take_office(log);
    voter
}

fn ballot(voter: &Voter) -> Ballot {
    voter.ballot().unwrap()
}

#[test]
fn a_candidacy_is_shown_once_it_is_durable() {
    let mut voter = member(1, 0);
    assert!(voter.stand(Term::default(), None));
    assert_eq!(ballot(&voter).role, Role::Follower);
    save(&mut voter);
    assert_eq!(ballot(&voter).role, Role::Candidate);
}

#[test]
fn a_replica_that_gets_a_mark_has_promised_its_term() {
    let leader = elect(member(1, 0), &mut Vec::new());
    let mut replica = Voter::start(None, None, false, Id(2));
    replica.on_stamp(leader.stamp().cloned());
    assert_eq!(replica.term(), leader.term());
}

#[test]
fn a_member_votes_once_and_only_for_a_candidate() {
    let (mut voter, leader) = (member(2, 0), elect(member(1, 0), &mut Vec::new()));
    let mut shown = ballot(&leader);
    assert!(!voter.vote(&shown));
    shown.role = Role::Candidate;
    assert!(voter.vote(&shown) && !voter.vote(&shown));
}

#[test]
fn a_leader_does_not_follow_itself() {
    let mut leader = elect(member(1, 0), &mut Vec::new());
    assert!(!leader.follow(&ballot(&leader)));
}

#[test]
fn another_generation_is_neither_counted_nor_followed_back() {
    let (old, mut new) = (elect(member(1, 0), &mut Vec::new()), member(2, 1));
    assert!(!old.would_count(&ballot(&new)) && old.would_count(&ballot(&member(2, 0))));
    assert!(!new.follow(&ballot(&old)));
}

#[test]
fn a_lazy_member_stays_complete_until_it_has_data() {
    let mut voter = Voter::start(None, None, false, Id(1));
    voter.on_synced(Position::default(), Policy::Lazy);
    assert!(voter.record().is_complete);
}

#[test]
fn a_save_under_an_earlier_name_is_ignored() {
    let mut voter = Voter::start(None, None, false, Id(2));
    voter.on_saved(Record::new(Id(1), false));
    assert_eq!(voter.ballot(), None);
}

#[test]
fn an_elected_member_is_intact() {
    let before = member(1, 0);
    let mut record = before.record().clone();
    record.is_complete = false;
    let voter = Voter::start(Some(record), before.stamp().cloned(), false, Id(2));
    assert!(!voter.is_intact());
    assert!(elect(voter, &mut Vec::new()).is_intact());
}

#[test]
fn no_term_is_too_large_to_be_read() {
    let (mut voter, leader) = (member(1, 0), Id(2));
    let number = MAX_NUMBER - 1;
    assert!(voter.stand(Term { number, leader }, None));
    assert!(!voter.stand(Term::default(), None));
}

#[test]
fn a_change_is_settled_when_its_end_is_committed() {
    let log = &mut Vec::new();
    let mut leader = elect(member(1, 0), log);
    leader.commit(|_| 1);
    assert!(leader.is_settled());
    leader.begin_change(roster(2), seats(0), log);
    leader.commit(|_| 2);
    assert!(!leader.is_settled() && leader.end_change(None, log) && !leader.is_settled());
    leader.commit(|_| 3);
    assert!(leader.is_settled());
}

#[test]
fn a_mark_is_pending_until_it_is_committed() {
    let log = &mut Vec::new();
    let mut leader = elect(member(1, 0), log);
    leader.mark_writes(log);
    for (held, pending) in [(0, Some(1)), (1, Some(2)), (2, None)] {
        leader.commit(|_| held);
        assert_eq!(leader.marks().unwrap().first_pending(), pending);
    }
}

#[test]
fn writes_change_neither_the_record_nor_the_offer_to_witnesses() {
    let log = &mut Vec::new();
    let mut leader = elect(member(1, 0), log);
    leader.on_synced(leader.position(), Policy::Always);
    save(&mut leader);
    let offer = leader.synced_change().unwrap();
    leader.mark_writes(log);
    leader.on_synced(leader.position(), Policy::Always);
    assert!(leader.is_saved());
    assert_eq!(leader.synced_change(), Some(offer));
}

#[test]
fn a_resignation_is_shown_and_lets_followers_unbind() {
    let (mut follower, mut leader) = (member(2, 0), elect(member(1, 0), &mut Vec::new()));
    assert!(follower.follow(&ballot(&leader)) && follower.is_bound());
    leader.resign();
    assert!(follower.shows_resignation(&ballot(&leader)));
    follower.unbind();
    assert!(!follower.is_bound());
}
