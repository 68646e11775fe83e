//! Reads a part of a long string [in steps](super::long), as it was when the command began.
//!
//! The string is [held](Held), not cloned: a write meanwhile would have to copy all of a string that has a clone.

use core::ops::Range;

use super::context::Text;
use super::pace::Pace;
use crate::value::long_text::Held;

/// The bytes that are still to be read.
pub(crate) struct Blocks {
    text: Held,
    /// Where the next block begins in the string.
    at: usize,
    wanted: Range<usize>,
    bytes_per_unit: usize,
}

impl Blocks {
    /// The `wanted` bytes of a string, if they take more than `units`.
    ///
    /// `None` also if the string is held already: with a second holder a write would copy it, which takes longer than
    /// to read it at once.
    pub(crate) fn of(
        text: &Text<'_>,
        wanted: Range<usize>,
        bytes_per_unit: usize,
        units: usize,
    ) -> Option<Blocks> {
        let Text::Long(text) = text else {
            return None;
        };
        (wanted.len() / bytes_per_unit > units && !text.is_held()).then(|| {
            let mut text = text.hold();
            Blocks {
                at: text.skip_to(wanted.start),
                text,
                wanted,
                bytes_per_unit,
            }
        })
    }

    /// The units of reading them all.
    pub(crate) fn units(&self) -> usize {
        self.wanted.len() / self.bytes_per_unit
    }

    /// Calls `look` with the next bytes, at least one, and their index in the string; `None` at the end.
    pub(crate) async fn next<R>(
        &mut self,
        pace: &mut Pace,
        look: impl FnOnce(usize, &[u8]) -> R,
    ) -> Option<R> {
        if self.at >= self.wanted.end {
            return None;
        }
        let (start, mut result) = (self.at, None);
        self.text.read(|block| {
            self.at += block.len();
            let (from, to) = (self.wanted.start.max(start), self.wanted.end.min(self.at));
            result = Some(look(from, &block[from - start..to - start]));
        });
        pace.spend((self.at - start) / self.bytes_per_unit).await;
        result
    }
}
