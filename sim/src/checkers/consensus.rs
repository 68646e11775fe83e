//! G3 to G5: the safety properties of Raft, for the members of all groups in a world.
//!
//! They break at the election or the commit that goes wrong. Clients notice that only if a write of theirs is among what
//! is lost, and if they read it afterwards.
//!
//! The witnesses that the nodes of a cluster keep are not seen here, so a panel always counts as agreeing.

use super::Invariant;
use crate::probe::GroupProbe;
use std::collections::{BTreeMap, BTreeSet};

/// The number and the leader of a term.
type Term = [u64; 2];

/// As [`GroupProbe::position`].
type Position = [u64; 4];

/// A broken invariant, and what the member has done.
pub(crate) type Breach = (Invariant, String);

/// Checks the votes and commits of a group. Members are known by their names.
#[derive(Debug, Default)]
pub(crate) struct Consensus {
    /// The terms that each member has shown as its vote.
    votes: BTreeMap<u64, BTreeSet<Term>>,
    /// The newest position that each member has ever had.
    reached: BTreeMap<u64, Position>,
    /// The terms that have had a leader, by group and generation.
    offices: BTreeMap<[u64; 2], BTreeMap<Term, Office>>,
}

#[derive(Debug)]
struct Office {
    /// The position with which its leader was elected.
    inherited: Position,
    committed: Option<Position>,
    /// No later than the mark with which its rosters have last changed.
    changed: Position,
}

impl Consensus {
    /// Notes what a member may have told the others. Returns whether its vote has gone back (G3).
    pub(crate) fn note(&mut self, member: &GroupProbe) -> Option<Breach> {
        let reached = self.reached.entry(member.name).or_default();
        *reached = member.position.max(*reached);
        let votes = self.votes.entry(member.name).or_default();
        votes.insert(member.vote);
        let latest = votes.last().filter(|latest| **latest > member.vote)?;
        let (vote, latest) = (show_term(member.vote), show_term(*latest));
        let text = format!("votes for the term {vote} after it has voted for {latest}");
        Some((Invariant::KeptVotes, text))
    }

    /// G4 and G5 for a member that a turn has changed like this.
    pub(crate) fn check_leader(&mut self, before: &GroupProbe, after: &GroupProbe) -> Vec<Breach> {
        let Some(group) = after.group.filter(|_| after.leads) else {
            return Vec::new();
        };
        let lineage = [group, after.position[0]];
        let offices = self.offices.entry(lineage).or_default();
        let office = offices.entry(after.term).or_insert(Office {
            inherited: before.position,
            committed: None,
            changed: first_mark(after),
        });
        let (is_new, joint_since) = (!before.leads, office.changed);
        let changes =
            !is_new && (&before.rosters, &before.panels) != (&after.rosters, &after.panels);
        if changes {
            office.changed = before.position;
            office.changed[3] += 1;
        }
        let commits = after.is_committed && office.committed != Some(after.position);
        if commits {
            office.committed = Some(after.position);
        }
        let lost = (is_new || commits).then(|| lost_commit(offices)).flatten();
        let alone = match () {
            () if is_new => self.lacks_votes(before, after),
            () if changes => self.changes_alone(before, after, joint_since),
            () => self.lacks_copies(before, after, commits),
        };
        let lost = lost.map(|text| (Invariant::CompleteLeaders, text));
        let alone = alone.map(|text| (Invariant::Majorities, text));
        lost.into_iter().chain(alone).collect()
    }

    fn lacks_votes(&self, before: &GroupProbe, leader: &GroupProbe) -> Option<String> {
        // A new group or generation has had no roster.
        let is_founder = (before.group, before.position[0]) != (leader.group, leader.position[0]);
        let has_voted = |name| (self.votes.get(&name)).is_some_and(|it| it.contains(&leader.term));
        let is_elected = is_founder || majorities(before, has_voted).all(|agrees| agrees);
        let term = show_term(leader.term);
        (!is_elected).then(|| format!("leads the term {term} without a majority of each roster"))
    }

    fn changes_alone(
        &self,
        before: &GroupProbe,
        now: &GroupProbe,
        joint: Position,
    ) -> Option<String> {
        let is_agreed = match before.rosters.len() {
            1 => now.rosters.len() == 2,
            _ => self.holders(before, joint).all(|agrees| agrees),
        };
        (!is_agreed)
            .then(|| "goes on to a roster without a majority of the old one and the new one".into())
    }

    fn lacks_copies(&self, before: &GroupProbe, now: &GroupProbe, commits: bool) -> Option<String> {
        if commits && !self.holders(now, now.position).all(|agrees| agrees) {
            let position = show(now.position);
            return Some(format!(
                "commits {position} without a majority of each roster"
            ));
        }
        // A next roster may be younger than the first mark.
        let is_early = || self.holders(now, first_mark(now)).next() == Some(false);
        (now.serves && !before.serves && is_early())
            .then(|| "serves before a majority has its first mark".into())
    }

    /// For each roster of a leader: whether a majority has reached this position.
    fn holders(&self, leader: &GroupProbe, position: Position) -> impl Iterator<Item = bool> {
        majorities(leader, move |name| {
            self.reached.get(&name).is_some_and(|at| *at >= position)
        })
    }
}

fn first_mark(leader: &GroupProbe) -> Position {
    let [generation, number, name, _] = leader.position;
    [generation, number, name, 0]
}

/// A commit that the leader of a later term has lacked at its election. Either may have happened first.
fn lost_commit(offices: &BTreeMap<Term, Office>) -> Option<String> {
    let mut committed = None;
    offices.iter().find_map(|(term, office)| {
        let lost = committed.filter(|committed| *committed > office.inherited);
        committed = committed.max(office.committed);
        let (term, inherited, lost) = (show_term(*term), show(office.inherited), show(lost?));
        Some(format!(
            "leads, and {lost} is committed, but the leader of the term {term} was elected with {inherited}"
        ))
    })
}

/// For each roster of a member: whether a majority agrees.
fn majorities(member: &GroupProbe, agrees: impl Fn(u64) -> bool) -> impl Iterator<Item = bool> {
    (member.rosters.iter().zip(&member.panels)).map(move |(names, panel)| {
        let panel_votes = usize::from(!panel.is_empty());
        let votes = names.iter().filter(|name| agrees(**name)).count() + panel_votes;
        2 * votes > names.len() + panel_votes
    })
}

fn show_term([number, leader]: Term) -> String {
    format!("{number}.{:04x}", leader >> 48)
}

fn show([_, number, leader, index]: Position) -> String {
    format!("{}.{index}", show_term([number, leader]))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A follower among the members 1, 2 and 3, with data of the term that 1 has led first.
    fn follower(name: u64, vote: Term, index: u64) -> GroupProbe {
        GroupProbe {
            name,
            term: vote,
            vote,
            group: Some(9),
            position: [0, 1, 1, index],
            rosters: vec![vec![1, 2, 3]],
            panels: vec![Vec::new()],
            ..GroupProbe::default()
        }
    }

    fn broken(
        consensus: &mut Consensus,
        before: &GroupProbe,
        after: &GroupProbe,
    ) -> Vec<Invariant> {
        let vote = consensus.note(after);
        let all = vote
            .into_iter()
            .chain(consensus.check_leader(before, after));
        all.map(|(invariant, _)| invariant).collect()
    }

    /// The member 1 commits the index 5, which the member 2 has up to `copied`.
    fn commit(consensus: &mut Consensus, copied: u64) -> Vec<Invariant> {
        consensus.note(&follower(2, [1, 1], copied));
        let mut leader = follower(1, [1, 1], 5);
        (leader.leads, leader.is_committed) = (true, true);
        broken(consensus, &leader, &leader)
    }

    /// The member 3 takes office with this index.
    fn elect(consensus: &mut Consensus, index: u64) -> Vec<Invariant> {
        let candidate = follower(3, [2, 3], index);
        let mut leader = candidate.clone();
        (leader.leads, leader.position) = (true, [0, 2, 3, 0]);
        broken(consensus, &candidate, &leader)
    }

    #[test]
    fn commits_and_elections_need_a_majority() {
        assert_eq!(commit(&mut Consensus::default(), 5), []);
        assert_eq!(
            commit(&mut Consensus::default(), 4),
            [Invariant::Majorities]
        );
        assert_eq!(elect(&mut Consensus::default(), 5), [Invariant::Majorities]);
    }

    #[test]
    fn a_later_leader_needs_what_is_committed() {
        for (index, expected) in [(5, &[][..]), (4, &[Invariant::CompleteLeaders])] {
            let consensus = &mut Consensus::default();
            commit(consensus, 5);
            consensus.note(&follower(2, [2, 3], 5));
            assert_eq!(elect(consensus, index), expected);
        }
    }

    #[test]
    fn a_vote_does_not_go_back() {
        let consensus = &mut Consensus::default();
        assert_eq!(consensus.note(&follower(2, [2, 3], 0)), None);
        let breach = consensus.note(&follower(2, [1, 1], 0));
        assert_eq!(breach.map(|it| it.0), Some(Invariant::KeptVotes));
    }
}
