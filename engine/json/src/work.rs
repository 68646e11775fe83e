//! The work of one command: it goes in steps, and it is bounded.
//!
//! A short path can ask for work that grows as a high power of the document's size, such as `$..*..*..*`. The limits are
//! so high that a query which looks at each value a few times never meets them.

use reprise_keyspace::data::allowance::{Allowance, NO_MEMORY};
use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::pace::{BYTES_PER_UNIT, Pace};

/// What a command may do on the smallest document: units of work, matches, and bytes of its reply or of growth.
const UNITS: usize = 1 << 25;
const MATCHES: usize = 1 << 20;
pub(crate) const BYTES: usize = 512 << 20;

/// A query asks for too much.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LimitError {
    /// The query takes too long.
    #[error("the path takes too much work")]
    Work,
    /// The query, or a part of it, matches too often.
    #[error("the path has too many matches")]
    Matches,
    /// The reply, or what a write adds, is too large.
    #[error("the result is too large")]
    Bytes,
    /// The query has a regular expression that is too large.
    #[error("the regular expression is too large")]
    Regex,
    /// The query needs more memory than `maxmemory` leaves.
    #[error("there is not enough memory")]
    Memory,
}

impl From<LimitError> for CommandError {
    fn from(error: LimitError) -> CommandError {
        match error {
            LimitError::Memory => NO_MEMORY,
            _ => CommandError::text(alloc::format!("ERR {error}")),
        }
    }
}

pub(crate) struct Work {
    /// What is spent on this alone counts for no limit: it is for work that the request's size bounds.
    pub pace: Pace,
    units_left: usize,
    bytes_left: usize,
    matches_max: usize,
    /// What a reply or the journal may still take without the allowance.
    unchecked_bytes: usize,
    /// The longest list of matches so far.
    most_matches: usize,
    allowance: Allowance,
}

impl Work {
    /// For a command whose documents and arguments have `bytes` bytes.
    #[inline]
    pub(crate) fn new(pace: Pace, bytes: usize) -> Work {
        Work {
            pace,
            units_left: bytes.saturating_mul(32).saturating_add(UNITS),
            bytes_left: bytes.saturating_mul(8).saturating_add(BYTES),
            matches_max: bytes.saturating_mul(2).saturating_add(MATCHES),
            // Enough for the text of the documents.
            unchecked_bytes: bytes.saturating_mul(3),
            most_matches: 0,
            allowance: Allowance::default(),
        }
    }

    /// Limits the command's memory, too.
    #[inline]
    pub(crate) fn within(self, allowance: Allowance) -> Work {
        Work { allowance, ..self }
    }

    /// Counts `bytes` more bytes of memory.
    #[inline]
    pub(crate) fn grow_by(&mut self, bytes: usize) -> Result<(), LimitError> {
        self.allowance.grow_by(bytes).or(Err(LimitError::Memory))
    }

    pub(crate) fn unlimited(pace: Pace) -> Work {
        Work::new(pace, usize::MAX)
    }

    /// With limits that a fuzzer reaches in milliseconds.
    pub(crate) fn small() -> Work {
        Work {
            units_left: 1 << 15,
            ..Work::new(Pace::new(16), 0)
        }
    }

    /// Counts work that was done, and ends the step if it is full.
    #[inline]
    pub(crate) async fn spend(&mut self, units: usize) -> Result<(), LimitError> {
        self.units_left = self.units_left.checked_sub(units).ok_or(LimitError::Work)?;
        self.pace.spend(units).await;
        Ok(())
    }

    /// Counts `units`, and `bytes` bytes for the reply or the journal.
    #[inline]
    pub(crate) async fn write(&mut self, units: usize, bytes: usize) -> Result<(), LimitError> {
        self.bytes_left = self
            .bytes_left
            .checked_sub(bytes)
            .ok_or(LimitError::Bytes)?;
        match self.unchecked_bytes.checked_sub(bytes) {
            Some(left) => self.unchecked_bytes = left,
            None => self.grow_by(bytes)?,
        }
        self.spend(units + 2 * bytes / BYTES_PER_UNIT).await
    }

    /// Checks the length of a list of matches.
    #[inline]
    pub(crate) fn hold(&mut self, matches: usize) -> Result<(), LimitError> {
        /// A match, and its step from its parent.
        const MATCH_BYTES: usize = 48;
        if matches > self.most_matches {
            self.grow_by((matches - self.most_matches) * MATCH_BYTES)?;
            self.most_matches = matches;
        }
        (matches <= self.matches_max)
            .then_some(())
            .ok_or(LimitError::Matches)
    }
}
