//! The rules that make a group safe: promises, votes, commits, changes of members, and leases.
//!
//! A [`Voter`] has no clock, network or disk, and takes no initiative. Its methods may be called in any order, and with
//! any [`Ballot`] that a member has ever shown, as long as the caller keeps to this:
//!
//! - It takes and acknowledges data only from the leader of [`Voter::durable_term`], and none once that has changed.
//! - It takes only data that [`Voter::may_take`] allows, and no snapshot from before that leader's position at the handshake.
//! - While [`Voter::syncs_first`], it acknowledges only what is on its disk. That holds for a leader's own copy, too.
//! - It drops only marks that the leader of its term lacks, when its record is saved and no other save is under way.
//! - It calls [`Voter::unbind`] only when the leases that it has granted have run out at their holder.

#[cfg(test)]
mod tests;

use super::marks::{Log, Marks};
use super::record::Record;
use super::retention::{Policy, Retention};
use super::seats::Seats;
use super::stamp::{Id, MAX_NUMBER, Position, Roster, Stamp, Term};
use alloc::collections::BTreeMap;

/// What a member shows of itself. If its term is a candidate's, it is a vote for that one.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Ballot {
    pub member: Id,
    /// The term that the member has promised on its disk.
    pub term: Term,
    /// The member's role in that term. A member that has stopped standing or leading never does so again in the same term.
    pub role: Role,
    pub stamp: Option<Stamp>,
    /// The member's position is at least that of all that it has acknowledged under this name.
    pub is_intact: bool,
    pub is_witness: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Role {
    Follower,
    Candidate,
    Leader,
}

/// The state on which a member's votes and commits depend.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Voter {
    /// The record as it is to be. `saved` has it as it was last saved.
    record: Record,
    saved: Option<Record>,
    stamp: Option<Stamp>,
    /// The last mark with a term or members. It is never acknowledged before it is on the disk, so none is forgotten.
    changed: Position,
    synced: Position,
    retention: Retention,
    /// The mark to which the leader of this term has sent us back.
    back_to: Option<(Term, Position)>,
    /// The leader of our term may hold a lease of ours.
    is_bound: bool,
    role_state: RoleState,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum RoleState {
    Follower,
    Candidate {
        /// Whether each voter is intact.
        votes: BTreeMap<Id, bool>,
        /// The first stamp of a group or a generation. All of its members have to vote.
        charter: Option<Stamp>,
    },
    Leader {
        marks: Marks,
        /// The offset of the term's first mark.
        first: u64,
    },
}

impl Ballot {
    pub(crate) fn position(&self) -> Position {
        position_of(self.stamp.as_ref())
    }
}

fn position_of(stamp: Option<&Stamp>) -> Position {
    stamp.map(|stamp| stamp.position).unwrap_or_default()
}

impl Voter {
    /// A server starts with this record and data of this stamp. If they do not fit, it is a new member named `fresh`.
    pub(crate) fn start(
        saved: Option<Record>,
        stamp: Option<Stamp>,
        is_witness: bool,
        fresh: Id,
    ) -> Voter {
        let has_data = |record: &Record| record.floor <= position_of(stamp.as_ref());
        let saved = saved.filter(|record| record.is_witness == is_witness && has_data(record));
        let mut record = saved.clone().unwrap_or(Record::new(fresh, is_witness));
        let stamp = match is_witness {
            true => record.witnessed.clone(),
            false => stamp,
        };
        let position = position_of(stamp.as_ref());
        // The server acknowledges its first data before its floor is saved, so that data may have been lost.
        let may_lack_data = !is_witness && stamp.is_none() && record.term != Term::default();
        record.term = record.term.max(position.term);
        let is_intact = record.is_complete && !may_lack_data;
        Voter {
            retention: Retention::start(record.is_complete, is_intact, position),
            is_bound: ![Id::default(), record.member].contains(&record.term.leader),
            record,
            saved,
            stamp,
            changed: position,
            synced: Position::default(),
            back_to: None,
            role_state: RoleState::Follower,
        }
    }

    // ── What it is ──────────────────────────────────────────────────────────────────────────────

    pub(crate) fn name(&self) -> Id {
        self.record.member
    }

    pub(crate) fn is_witness(&self) -> bool {
        self.record.is_witness
    }

    pub(crate) fn is_intact(&self) -> bool {
        self.retention.is_intact()
    }

    pub(crate) fn is_bound(&self) -> bool {
        self.is_bound
    }

    pub(crate) fn stamp(&self) -> Option<&Stamp> {
        self.stamp.as_ref()
    }

    pub(crate) fn position(&self) -> Position {
        position_of(self.stamp())
    }

    /// The term that we have promised, or are about to.
    pub(crate) fn term(&self) -> Term {
        self.record.term
    }

    /// The promised term, once it is durable.
    pub(crate) fn durable_term(&self) -> Option<Term> {
        let saved = self.saved.as_ref()?;
        (saved.term == self.record.term).then_some(saved.term)
    }

    pub(crate) fn role(&self) -> Role {
        match self.role_state {
            RoleState::Follower => Role::Follower,
            RoleState::Candidate { .. } => Role::Candidate,
            RoleState::Leader { .. } => Role::Leader,
        }
    }

    /// Our ballot; `None` until our name is durable.
    pub(crate) fn ballot(&self) -> Option<Ballot> {
        let saved = self.saved.as_ref()?;
        Some(Ballot {
            member: saved.member,
            term: saved.term,
            role: (self.durable_term()).map_or(Role::Follower, |_| self.role()),
            stamp: match saved.is_witness {
                true => saved.witnessed.clone(),
                false => self.stamp.clone(),
            },
            is_intact: self.is_intact(),
            is_witness: saved.is_witness,
        })
    }

    /// Whether a server's position can be compared with ours.
    pub(crate) fn is_kin(&self, ballot: &Ballot) -> bool {
        (self.stamp.as_ref().zip(ballot.stamp.as_ref()))
            .is_none_or(|(ours, theirs)| ours.lineage() == theirs.lineage())
    }

    /// Whether data with this stamp may replace ours: it is of our group, and not of an earlier generation.
    pub(crate) fn may_take(&self, theirs: &Stamp) -> bool {
        (self.stamp.as_ref())
            .is_none_or(|ours| ours.group == theirs.group && ours.lineage() <= theirs.lineage())
    }

    // ── Its disk ────────────────────────────────────────────────────────────────────────────────

    /// The record that the member's file should have.
    pub(crate) fn record(&self) -> &Record {
        &self.record
    }

    pub(crate) fn is_saved(&self) -> bool {
        self.saved.as_ref() == Some(&self.record)
    }

    /// This earlier result of [`Voter::record`] is durable, and no other save is under way.
    pub(crate) fn on_saved(&mut self, saved: Record) {
        if saved.member == self.record.member {
            (self.retention).on_saved(saved.is_complete || self.record.is_complete);
            self.saved = Some(saved);
        }
    }

    /// Our files have the data up to this position, and get the rest by this policy.
    pub(crate) fn on_synced(&mut self, synced: Position, policy: Policy) {
        if self.is_witness() {
            return;
        }
        self.synced = synced;
        let data = self.stamp.as_ref().map(|stamp| stamp.position);
        (self.retention).on_synced(&mut self.record.is_complete, data, synced, policy);
        if policy == Policy::Stopping || self.record.floor < self.changed && self.changed <= synced
        {
            let kept = self.back_to().map_or(synced, |target| target.min(synced));
            self.record.floor = self.record.floor.max(kept);
        }
    }

    /// Whether we may acknowledge only what is on our disk.
    pub(crate) fn syncs_first(&self) -> bool {
        self.retention.syncs_first() || self.synced < self.changed
    }

    // ── Following ───────────────────────────────────────────────────────────────────────────────

    /// Promises a candidate's term, unless we may not.
    pub(crate) fn vote(&mut self, candidate: &Ballot) -> bool {
        let may = candidate.role == Role::Candidate
            && candidate.term > self.record.term
            && !self.is_bound;
        if may {
            (self.record.term, self.role_state) = (candidate.term, RoleState::Follower);
        }
        may
    }

    /// Promises a leader's term and grants it a lease, unless we may not. Its election has ended all earlier leases.
    pub(crate) fn follow(&mut self, leader: &Ballot) -> bool {
        let may = leader.role == Role::Leader
            && leader.term >= self.record.term
            && leader.member != self.name()
            && (leader.stamp.as_ref()).is_some_and(|stamp| self.may_take(stamp));
        if may {
            (self.record.term, self.role_state, self.is_bound) =
                (leader.term, RoleState::Follower, true);
        }
        may
    }

    /// Notes that the leases we have granted have run out.
    pub(crate) fn unbind(&mut self) {
        self.is_bound = false;
    }

    /// Whether this ballot shows that the leader of our term has stopped leading, and so holds no lease.
    pub(crate) fn shows_resignation(&self, ballot: &Ballot) -> bool {
        let term = self.record.term;
        ballot.member == term.leader
            && (ballot.term > term || ballot.term == term && ballot.role == Role::Follower)
    }

    /// Notes that the leader of our term has told this process that it has this position.
    pub(crate) fn on_admitted(&mut self, leaders: Position) {
        self.retention.on_admitted(leaders, self.position());
    }

    /// Our data has reached a mark with this stamp, or was replaced by a snapshot that has it.
    pub(crate) fn on_stamp(&mut self, stamp: Option<Stamp>) {
        (self.stamp, self.back_to) = (stamp, None);
        self.changed = self.position();
        // A primary that founds a shard's group asks its replicas for no vote.
        self.record.term = self.record.term.max(self.changed.term);
        self.retention.on_position(self.position());
    }

    /// Notes that our data has reached a mark with this index.
    pub(crate) fn on_index(&mut self, index: u64) {
        if let Some(stamp) = &mut self.stamp {
            stamp.position.index = index;
        }
        self.retention.on_position(self.position());
    }

    /// The leader of our term lacks our marks after this one, so none of them is committed. Our files are going to lose them.
    pub(crate) fn prepare_going_back(&mut self, target: Position) {
        self.back_to = Some((self.record.term, target));
        self.record.floor = self.record.floor.min(target);
    }

    /// The mark to which we are going back. Another term ends that: its leader may have the later ones.
    pub(crate) fn back_to(&self) -> Option<Position> {
        let (term, target) = self.back_to?;
        (term == self.record.term).then_some(target)
    }

    pub(crate) fn give_up_going_back(&mut self) {
        self.back_to = None;
    }

    /// Our data has gone back to that mark, which has this stamp.
    pub(crate) fn on_went_back(&mut self, stamp: Stamp) {
        self.synced = Position::default();
        self.retention.on_went_back(stamp.position);
        self.on_stamp(Some(stamp));
    }

    /// As a witness: keeps a stamp of our term's leader. We then count as a holder of all data up to it.
    pub(crate) fn witness(&mut self, stamp: &Stamp) {
        let is_next = stamp.position.term == self.record.term && stamp.position > self.position();
        if self.is_witness() && is_next {
            self.record.witnessed = Some(stamp.clone());
            self.stamp = Some(stamp.clone());
        }
    }

    // ── Standing ────────────────────────────────────────────────────────────────────────────────

    /// Stands for a term after `seen` and our own, unless we may not. Only a charter lets us without the group's data.
    pub(crate) fn stand(&mut self, seen: Term, charter: Option<Stamp>) -> bool {
        let (number, leader) = (seen.max(self.record.term).number + 1, self.name());
        let may = !self.is_bound
            && !self.is_witness()
            && (self.stamp.is_some() || charter.is_some())
            && number <= MAX_NUMBER;
        if may {
            self.record.term = Term { number, leader };
            let votes = BTreeMap::new();
            self.role_state = RoleState::Candidate { votes, charter };
        }
        may
    }

    /// Whether this would be a vote for us if it had our term: no voter may have newer data.
    pub(crate) fn would_count(&self, ballot: &Ballot) -> bool {
        self.is_kin(ballot) && ballot.position() <= self.position()
    }

    /// Counts a ballot, if it is a vote for us.
    pub(crate) fn count(&mut self, ballot: &Ballot) {
        let is_vote = ballot.term == self.record.term && self.would_count(ballot);
        if let (RoleState::Candidate { votes, .. }, true) = (&mut self.role_state, is_vote) {
            votes.insert(ballot.member, ballot.is_intact);
        }
    }

    /// Whether we may [take office](Voter::take_office).
    pub(crate) fn is_elected(&self) -> bool {
        let RoleState::Candidate { votes, charter } = &self.role_state else {
            return false;
        };
        let vote = |id: Id| match id == self.name() {
            true => Some(self.is_intact()),
            false => votes.get(&id).copied(),
        };
        self.durable_term().is_some()
            && match (charter, &self.stamp) {
                (Some(charter), _) => charter.roster.has_all(|id| vote(id).is_some()),
                (None, Some(stamp)) => stamp.rosters().all(|roster| roster.elects(vote)),
                (None, None) => false,
            }
    }

    /// Begins to lead, if we are elected.
    pub(crate) fn take_office(&mut self, log: &mut impl Log) {
        let is_elected = self.is_elected();
        let (RoleState::Candidate { charter, .. }, true) = (&mut self.role_state, is_elected)
        else {
            return;
        };
        let mut stamp = (charter.take().or(self.stamp.take())).expect("it was elected with one");
        let marks = Marks::begin(&mut stamp, self.record.term, log);
        self.retention.on_elected(stamp.position);
        self.on_stamp(Some(stamp));
        self.role_state = RoleState::Leader {
            first: marks.last,
            marks,
        };
    }

    /// Stops standing or leading.
    pub(crate) fn resign(&mut self) {
        self.role_state = RoleState::Follower;
    }

    // ── Leading ─────────────────────────────────────────────────────────────────────────────────

    pub(crate) fn marks(&self) -> Option<&Marks> {
        match &self.role_state {
            RoleState::Leader { marks, .. } => Some(marks),
            _ => None,
        }
    }

    fn leading(&mut self) -> Option<(&mut Marks, &mut Stamp)> {
        match &mut self.role_state {
            RoleState::Leader { marks, .. } => Some((marks, self.stamp.as_mut()?)),
            _ => None,
        }
    }

    /// Whether we lead, and the data that we have inherited is committed.
    pub(crate) fn is_established(&self) -> bool {
        matches!(&self.role_state, RoleState::Leader { marks, first } if marks.committed >= *first)
    }

    /// Whether we lead and no other member can be elected, given who has granted us a lease in this term that still runs.
    /// The next roster need not agree: once our term is committed, it elects nobody alone before we have ended the change.
    pub(crate) fn has_lease(&self, has_granted: impl Fn(Id) -> bool) -> bool {
        let counts = |id| id == self.name() || has_granted(id);
        self.is_established() && (self.stamp()).is_some_and(|stamp| stamp.roster.has_quorum(counts))
    }

    /// Marks the writes since the last mark.
    pub(crate) fn mark_writes(&mut self, log: &mut impl Log) {
        if let Some((marks, stamp)) = self.leading() {
            marks.mark_writes(stamp, log);
        }
    }

    /// Commits what enough members have. `held`: up to which offset a member, or we, have acknowledged this term's journal.
    pub(crate) fn commit(&mut self, held: impl Fn(Id) -> u64) {
        if let Some((marks, stamp)) = self.leading() {
            marks.commit(stamp, held);
        }
    }

    /// The stamp of our last mark with a term or members, once it is on our disk.
    pub(crate) fn synced_change(&self) -> Option<Stamp> {
        let stamp = self.stamp.as_ref().filter(|_| self.marks().is_some())?;
        (self.synced >= self.changed).then(|| Stamp {
            position: self.changed,
            ..stamp.clone()
        })
    }

    /// Whether we lead, and our disk has a mark of our term. Until then, a witness may keep a mark that only a follower has on disk.
    pub(crate) fn may_send_back(&self) -> bool {
        self.marks().is_some() && self.synced.term == self.record.term
    }

    /// Up to which offset a witness with this ballot counts as a holder.
    pub(crate) fn held_by_witness(&self, ballot: &Ballot) -> u64 {
        let has_change = ballot.is_witness && ballot.position() == self.changed;
        (self.marks().filter(|_| has_change)).map_or(0, |marks| marks.changed)
    }

    /// Whether we lead, and no change of members is under way.
    pub(crate) fn is_settled(&self) -> bool {
        self.marks().is_some_and(Marks::allow_change)
            && self.stamp.as_ref().is_some_and(|s| s.next.is_none())
    }

    /// Begins a change to these members, if we are [settled](Voter::is_settled). Until it ends, both rosters count.
    pub(crate) fn begin_change(&mut self, roster: Roster, seats: Seats, log: &mut impl Log) {
        let is_settled = self.is_settled();
        if let Some((marks, stamp)) = self.leading().filter(|_| is_settled) {
            stamp.seats = seats;
            marks.begin_change(stamp, roster, log);
            self.changed = self.position();
        }
    }

    /// Ends a change whose beginning is committed, and drops the seat of the `leaving` member; false if there is none.
    pub(crate) fn end_change(&mut self, leaving: Option<Id>, log: &mut impl Log) -> bool {
        let has_ended =
            (self.leading()).is_some_and(|(marks, stamp)| marks.end_change(stamp, leaving, log));
        if has_ended {
            self.changed = self.position();
        }
        has_ended
    }
}
