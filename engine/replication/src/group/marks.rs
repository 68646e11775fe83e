//! A leader's marks: which of them are committed, and when the members may change.

use super::stamp::{Id, Mark, Position, Roster, Stamp, Term, mark_command};
use alloc::collections::VecDeque;
use alloc::string::ToString;
use reprise_base::journal::Journal;

/// The marks of a leader's term. Offsets are the journal's, and each is the end of a mark.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Marks {
    /// The marks that too few members have yet.
    pending: VecDeque<u64>,
    /// The offset of the last mark.
    pub last: u64,
    /// The last mark with a term or a roster.
    pub changed: u64,
    /// The last mark that every later leader will have.
    pub committed: u64,
}

/// Where marks go.
pub(crate) trait Log {
    /// Appends a mark. Returns the offset after it.
    fn append_mark(&mut self, mark: &Mark) -> u64;
}

impl Log for Journal {
    fn append_mark(&mut self, mark: &Mark) -> u64 {
        self.append_command(&mark_command(&mark.to_string()));
        self.end()
    }
}

impl Marks {
    /// Appends the first mark of a term.
    pub(crate) fn begin(stamp: &mut Stamp, term: Term, log: &mut impl Log) -> Marks {
        stamp.position = Position { term, index: 0 };
        let first = log.append_mark(&Mark::Whole(stamp.clone()));
        Marks {
            pending: VecDeque::from([first]),
            last: first,
            changed: first,
            committed: 0,
        }
    }

    /// Appends a mark for the writes since the last one.
    pub(crate) fn mark_writes(&mut self, stamp: &mut Stamp, log: &mut impl Log) {
        stamp.position.index += 1;
        self.last = log.append_mark(&Mark::Index(stamp.position.index));
        self.pending.push_back(self.last);
    }

    /// Appends a mark from which on this roster counts, too. No other change may be under way.
    pub(crate) fn begin_change(&mut self, stamp: &mut Stamp, roster: Roster, log: &mut impl Log) {
        stamp.next = Some(roster).filter(|next| *next != stamp.roster);
        self.mark_change(stamp, log);
    }

    /// Ends a change whose beginning is committed, and drops the seat of the `leaving` member; false if there is none.
    pub(crate) fn end_change(
        &mut self,
        stamp: &mut Stamp,
        leaving: Option<Id>,
        log: &mut impl Log,
    ) -> bool {
        let Some(next) = stamp.next.take_if(|_| self.allow_change()) else {
            return false;
        };
        stamp.roster = next;
        if leaving.is_some() {
            stamp.seats.all.retain(|seat| seat.holder != leaving);
        }
        self.mark_change(stamp, log);
        true
    }

    fn mark_change(&mut self, stamp: &mut Stamp, log: &mut impl Log) {
        stamp.position.index += 1;
        self.last = log.append_mark(&Mark::Whole(stamp.clone()));
        self.pending.push_back(self.last);
        self.changed = self.last;
    }

    /// Commits the marks that enough members of each roster have. `held`: up to where a member has the journal.
    pub(crate) fn commit(&mut self, stamp: &Stamp, held: impl Fn(Id) -> u64) {
        if self.pending.is_empty() {
            return;
        }
        let held_by = |roster: &Roster| {
            let offsets = || roster.voters().map(&held);
            let holders = |at: u64| roster.votes_of(|id| held(id) >= at);
            let enough = offsets().filter(|at| holders(*at) >= roster.quorum());
            enough.max().unwrap_or(0)
        };
        let held = stamp.rosters().map(held_by).min().unwrap_or(0);
        while let Some(mark) = self.pending.front().filter(|mark| **mark <= held) {
            self.committed = *mark;
            self.pending.pop_front();
        }
    }

    /// The first mark that is not committed.
    pub(crate) fn first_pending(&self) -> Option<u64> {
        self.pending.front().copied()
    }

    /// One change at a time, and none before our own term is committed: every quorum then knows the last one.
    pub(crate) fn allow_change(&self) -> bool {
        self.committed >= self.changed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The model has a log of its own.
    #[test]
    fn the_journal_returns_the_offset_after_a_mark() {
        let mut journal = Journal::new(1000);
        let end = journal.append_mark(&Mark::Index(7));
        assert!(end > 1000);
        assert_eq!(end, journal.end());
    }
}
