//! One server of the model: a voter, and the data and files that `connect.rs` keeps for it.

use super::super::marks::Log;
use super::super::record::Record;
use super::super::stamp::{Id, Mark, Position, Roster, Stamp, Term};
use super::super::term_ends::TermEnds;
use super::super::voter::Voter;
use crate::group::retention::Policy;
use alloc::sync::Arc;
use alloc::vec::Vec;

/// Names are numbers below this.
pub(crate) const NAMES: usize = 12;

/// A server's data, as its marks. Each mark with only an index stands for a write. Offsets count marks.
#[derive(Clone, Debug, Default, PartialEq, Hash)]
pub(crate) struct Data(pub Vec<Entry>);

#[derive(Clone, Debug, PartialEq, Hash)]
pub(crate) struct Entry {
    pub position: Position,
    /// Only a mark with a term or members has one.
    pub stamp: Option<Arc<Stamp>>,
}

/// A set of names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Hash)]
pub(crate) struct Names(u16);

/// What a candidate or a leader has heard in its term.
#[derive(Clone, Copy, Debug, Default, PartialEq, Hash)]
pub(crate) struct Tally {
    /// The members whose votes were counted as intact. No later ballot takes that back.
    pub intact_votes: Names,
    /// What each name has acknowledged; 0 if that is committed.
    pub held: [u8; NAMES],
    /// The members whose leases still run.
    pub grants: Names,
}

/// What a restart does to a server's files.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Fault {
    /// The files stay as they are, synced or not.
    Kill,
    /// What is not synced is gone.
    PowerLoss,
    /// Like `PowerLoss`, but the record that was being saved has arrived.
    PowerLossAfterSave,
    Wipe,
    LoseData,
    LoseRecord,
    /// The data of a server at rest is replaced by a copy from before its last change of term or members. After an
    /// orderly stop it is one that only lacks the last mark.
    RollBack,
    /// The server starts with the other value of `group-witness`.
    ChangeKind,
}

#[derive(Clone, Debug, PartialEq, Hash)]
pub(crate) struct Server {
    pub voter: Voter,
    /// In memory, and what a power loss leaves of it.
    pub data: Data,
    pub synced: Data,
    /// The durable record, and one that is being saved.
    file: Option<Arc<Record>>,
    pub saving: Option<Arc<Record>>,
    pub is_lazy: bool,
    pub is_stopping: bool,
    /// While it is not intact: the term whose leader has admitted it.
    pub admitted: Option<Term>,
    /// The term of its last lease, until its leader has that.
    pub granted: Option<Term>,
    pub tally: Tally,
}

impl Data {
    pub(crate) fn position(&self) -> Position {
        self.0.last().map(|e| e.position).unwrap_or_default()
    }

    pub(crate) fn has(&self, position: Position) -> bool {
        self.0.iter().any(|entry| entry.position == position)
    }

    pub(crate) fn is_prefix_of(&self, other: &Data) -> bool {
        other.0.starts_with(&self.0)
    }

    fn term_ends(&self) -> TermEnds {
        let (mut ends, mut data) = (TermEnds::default(), Data::default());
        for entry in &self.0 {
            let old = data.stamp();
            data.0.push(entry.clone());
            ends.on_mark(old.as_ref(), data.stamp().as_ref());
        }
        ends
    }

    pub(crate) fn stamp(&self) -> Option<Stamp> {
        let last = self.0.iter().rev().find_map(|e| e.stamp.as_deref())?;
        Some(Stamp {
            position: self.position(),
            ..last.clone()
        })
    }
}

impl Log for Data {
    fn append_mark(&mut self, mark: &Mark) -> u64 {
        let term = self.position().term;
        let (position, stamp) = match mark {
            Mark::Whole(stamp) => (stamp.position, Some(Arc::new(stamp.clone()))),
            &Mark::Index(index) => (Position { term, index }, None),
            Mark::End => panic!("a voter ends no group"),
        };
        self.0.push(Entry { position, stamp });
        self.0.len() as u64
    }
}

impl Names {
    /// The members of its rosters.
    pub(crate) fn of(stamp: &Stamp) -> Names {
        let members = stamp.rosters().flat_map(Roster::members);
        Names(members.fold(0, |bits, name| bits | 1 << name.0))
    }

    pub(crate) fn meets(self, other: Names) -> bool {
        self.0 & other.0 != 0
    }

    pub(crate) fn has(self, name: Id) -> bool {
        self.0 & (1 << name.0) != 0
    }

    pub(crate) fn set(&mut self, name: Id, is_in: bool) {
        self.0 = self.0 & !(1 << name.0) | (u16::from(is_in) << name.0);
    }
}

impl Fault {
    /// Whether the fault takes what was durable.
    pub(crate) fn destroys(self) -> bool {
        !matches!(
            self,
            Fault::Kill | Fault::PowerLoss | Fault::PowerLossAfterSave
        )
    }
}

impl Server {
    pub(crate) fn new(name: Id, is_witness: bool, is_lazy: bool) -> Server {
        Server {
            voter: Voter::start(None, None, is_witness, name),
            data: Data::default(),
            synced: Data::default(),
            file: None,
            saving: None,
            is_lazy,
            is_stopping: false,
            admitted: None,
            granted: None,
            tally: Tally::default(),
        }
    }

    fn policy(&self) -> Policy {
        match (self.is_stopping, self.is_lazy) {
            (true, _) => Policy::Stopping,
            (false, true) => Policy::Lazy,
            (false, false) => Policy::Always,
        }
    }

    /// Whether the server's disk has nothing left to do.
    pub(crate) fn is_at_rest(&self) -> bool {
        self.saving.is_none() && self.data == self.synced
    }

    /// Whether a restart now must leave it intact.
    pub(crate) fn should_remember(&self) -> bool {
        self.is_at_rest()
            && self.voter.is_intact()
            && self.voter.stamp().is_some()
            && self.policy() != Policy::Lazy
    }

    /// Up to where it acknowledges its data.
    pub(crate) fn acknowledged(&self) -> usize {
        match (
            self.voter.syncs_first(),
            self.synced.is_prefix_of(&self.data),
        ) {
            (false, _) => self.data.0.len(),
            (true, true) => self.synced.0.len(),
            (true, false) => 0,
        }
    }

    /// Takes a leader's next mark, or a snapshot if it cannot continue.
    pub(crate) fn receive(&mut self, leaders: &Data) {
        if self.data.0.is_empty() || !self.data.is_prefix_of(leaders) {
            self.data = leaders.clone();
            return self.voter.on_stamp(self.data.stamp());
        }
        let entry = leaders.0[self.data.0.len()].clone();
        match entry.stamp.as_deref() {
            Some(stamp) => self.voter.on_stamp(Some(stamp.clone())),
            None => self.voter.on_index(entry.position.index),
        }
        self.data.0.push(entry);
    }

    /// False if there is nothing to drop, or a snapshot is needed.
    pub(crate) fn be_sent_back(&mut self, leader: &Server) -> bool {
        let own = self.voter.position();
        let may = leader.voter.may_send_back() && own.term < leader.voter.term();
        let last = leader.data.term_ends().last_up_to(own.term).filter(|_| may);
        let shared = last.and_then(|last| self.data.term_ends().shared(own, last));
        let target = shared.filter(|target| *target < own);
        target
            .inspect(|target| self.voter.prepare_going_back(*target))
            .is_some()
    }

    /// The files follow with the next sync.
    pub(crate) fn go_back(&mut self) {
        let target = self.voter.back_to().expect("it was sent back");
        self.data.0.retain(|entry| entry.position <= target);
        self.voter
            .on_went_back(self.data.stamp().expect("it has that mark"));
    }

    /// Syncs the next mark, or all of a snapshot.
    pub(crate) fn sync(&mut self) {
        match self.synced.is_prefix_of(&self.data) && !self.synced.0.is_empty() {
            true => (self.synced.0).push(self.data.0[self.synced.0.len()].clone()),
            false => self.synced = self.data.clone(),
        }
    }

    fn begin_save(&mut self) {
        if self.saving.is_none() && !self.voter.is_saved() {
            self.saving = Some(Arc::new(self.voter.record().clone()));
        }
    }

    pub(crate) fn finish_save(&mut self) {
        let record = self.saving.take().expect("a save is under way");
        self.voter.on_saved(Record::clone(&record));
        self.file = Some(record);
        self.begin_save();
    }

    /// Tells the voter of the disk, and begins to save its record, as each turn does.
    pub(crate) fn end_turn(&mut self, syncs_slowly: bool, saves_slowly: bool) {
        if !syncs_slowly {
            self.synced.0.clone_from(&self.data.0);
        }
        // (Files that have yet to go back count for nothing.)
        let synced = Some(self.synced.position()).filter(|at| *at <= self.data.position());
        self.voter
            .on_synced(synced.unwrap_or_default(), self.policy());
        self.begin_save();
        if self.saving.is_some() && !saves_slowly {
            self.finish_save();
        }
        self.admitted.take_if(|_| self.voter.is_intact());
    }

    /// Whether this fault can happen now, and differs from a power loss.
    pub(crate) fn can_suffer(&self, fault: Fault) -> bool {
        match fault {
            Fault::Kill => self.data != self.synced,
            Fault::PowerLossAfterSave => self.saving.is_some(),
            Fault::LoseData => !self.synced.0.is_empty(),
            Fault::RollBack => self.is_at_rest() && !self.data.0.is_empty(),
            Fault::PowerLoss | Fault::Wipe | Fault::LoseRecord | Fault::ChangeKind => true,
        }
    }

    pub(crate) fn restart(&mut self, fault: Fault, fresh: Id) {
        let is_witness = self.voter.is_witness() != (fault == Fault::ChangeKind);
        let kept = &mut self.synced.0;
        match fault {
            Fault::Kill | Fault::PowerLoss | Fault::ChangeKind => {}
            Fault::PowerLossAfterSave => self.file = self.saving.take(),
            Fault::Wipe => (*kept, self.file) = (Vec::new(), None),
            Fault::LoseData => kept.clear(),
            Fault::LoseRecord => self.file = None,
            Fault::RollBack => {
                let is_lost = |entry: &Entry| self.is_stopping || entry.stamp.is_some();
                kept.truncate(kept.iter().rposition(is_lost).expect("it has a stamp"));
            }
        }
        if fault != Fault::Kill {
            self.data = self.synced.clone();
        }
        let record = self.file.as_deref().cloned();
        self.voter = Voter::start(record, self.data.stamp(), is_witness, fresh);
        if is_witness {
            (self.data, self.synced) = Default::default();
        }
        (self.saving, self.admitted, self.granted) = (None, None, None);
        self.is_stopping = false;
    }
}
