//! Where the earlier terms end in a member's data. Two members find the last mark that they share by it.

use super::stamp::{Position, Stamp, Term};
use alloc::collections::VecDeque;

/// A member that has been away for more terms gets all data.
const MAX_TERMS: usize = 16;

/// The last marks of the terms before the data's own, in ascending order. None is missing after the first.
#[derive(Debug, Default)]
pub(crate) struct TermEnds(VecDeque<Position>);

impl TermEnds {
    /// The data had the `old` stamp, and has gone on to a mark with the `new` one.
    pub(crate) fn on_mark(&mut self, old: Option<&Stamp>, new: Option<&Stamp>) {
        match old.zip(new) {
            Some((old, new)) if old.lineage() == new.lineage() => {
                if old.position.term != new.position.term {
                    self.0.push_back(old.position);
                }
                if self.0.len() > MAX_TERMS {
                    self.0.pop_front();
                }
            }
            _ => self.0.clear(),
        }
    }

    /// The data has gone back to this term.
    pub(crate) fn go_back(&mut self, term: Term) {
        self.0.retain(|end| end.term < term);
    }

    /// As a leader: our last mark of this earlier term, or of one before. We lack all later marks up to the end of that term.
    pub(crate) fn last_up_to(&self, term: Term) -> Option<Position> {
        self.0.iter().rfind(|end| end.term <= term).copied()
    }

    /// As a follower at the position `own`, whose leader has said [that](TermEnds::last_up_to) of its term: the last mark that both have.
    pub(crate) fn shared(&self, own: Position, leaders: Position) -> Option<Position> {
        let mut ends = self.0.iter().copied().chain([own]);
        let end = ends.find(|end| end.term == leaders.term)?;
        Some(end.min(leaders))
    }
}
