//! What the simulator's checkers read of a member.

use super::Group;
use super::member::Member;
use super::stamp::{Roster, Stamp};
use super::voter::Role;
use alloc::vec::Vec;
use reprise_base::Now;

/// A member of a group. Names are numbers here.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupProbe {
    /// The member's name.
    pub name: u64,
    /// The group decides the member's role.
    pub is_active: bool,
    /// The member has all that it has acknowledged.
    pub is_intact: bool,
    /// The member has no data.
    pub is_witness: bool,
    /// The member is about to exit.
    pub is_retiring: bool,
    /// The member is a candidate.
    pub stands: bool,
    /// The member is a leader.
    pub leads: bool,
    /// The member leads, and may execute commands now.
    pub serves: bool,
    /// The member leads, and no change of members is under way.
    pub is_settled: bool,
    /// The member leads, and its position is committed.
    pub is_committed: bool,
    /// The member leads, and waits for a successor to catch up.
    pub is_handing_over: bool,
    /// The number and the leader of the term that the member has promised.
    pub term: [u64; 2],
    /// The term that the member's statuses show, which is its vote.
    pub vote: [u64; 2],
    /// The group of the member's data.
    pub group: Option<u64>,
    /// How new the member's data is: generation, number and leader of the term, index.
    pub position: [u64; 4],
    /// The members of each roster that counts for the member's data.
    pub rosters: Vec<Vec<u64>>,
    /// The panel of each of these rosters. Only a shard's has any primaries in it.
    pub panels: Vec<Vec<u64>>,
}

impl Group {
    /// The member's state; `None` without a group, and until `group.conf` has been read.
    pub fn probe(&self, now: Now) -> Option<GroupProbe> {
        let Member { voter, local, .. } = self.member.as_ref()?;
        let (lineage, at) = (voter.stamp().map(Stamp::lineage), voter.position());
        let generation = lineage.map_or(0, |(_, generation)| generation);
        let rosters = || voter.stamp().into_iter().flat_map(Stamp::rosters);
        let vote = voter.ballot().map(|ballot| ballot.term).unwrap_or_default();
        let panel = |roster: &Roster| {
            let panel = roster.voters().skip(roster.members().len());
            panel.map(|id| id.0).collect()
        };
        Some(GroupProbe {
            name: voter.name().0,
            is_active: self.is_active,
            is_intact: voter.is_intact(),
            is_witness: voter.is_witness(),
            is_retiring: local.facts.is_retiring,
            stands: voter.role() == Role::Candidate,
            leads: self.leads(),
            serves: self.serves_for_us(now) > 0,
            is_settled: voter.is_settled(),
            is_committed: (voter.marks()).is_some_and(|marks| marks.first_pending().is_none()),
            is_handing_over: self.is_handing_over(),
            term: [voter.term().number, voter.term().leader.0],
            vote: [vote.number, vote.leader.0],
            group: lineage.map(|(group, _)| group.0),
            position: [generation, at.term.number, at.term.leader.0, at.index],
            rosters: rosters()
                .map(|roster| roster.members().iter().map(|id| id.0).collect())
                .collect(),
            panels: rosters().map(panel).collect(),
        })
    }
}
