//! A list of byte strings in one buffer that is reused.

use alloc::vec::Vec;
use core::ops::Range;

/// A list of words.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Words {
    bytes: Vec<u8>,
    ends: Vec<usize>,
}

/// A larger buffer is freed when the list is cleared.
const KEEP: usize = 64 * 1024;

impl Words {
    /// Removes all words, but keeps the buffer unless it is larger than `KEEP`.
    #[inline]
    pub fn clear(&mut self) {
        if self.bytes.capacity() > KEEP {
            self.bytes = Vec::new();
        }
        self.bytes.clear();
        self.ends.clear();
    }

    /// Appends a word.
    #[inline]
    pub fn push(&mut self, word: &[u8]) {
        self.bytes.extend_from_slice(word);
        self.ends.push(self.bytes.len());
    }

    /// Appends a word that `write` produces.
    pub(crate) fn push_with(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        write(&mut self.bytes);
        self.ends.push(self.bytes.len());
    }

    /// The number of words.
    pub fn len(&self) -> usize {
        self.ends.len()
    }

    /// Whether there are no words.
    pub fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }

    /// Total length of all words in bytes.
    pub fn bytes(&self) -> usize {
        self.bytes.len()
    }

    /// The words with these indexes.
    pub fn range(&self, part: Range<usize>) -> impl ExactSizeIterator<Item = &[u8]> {
        part.map(|i| {
            let start = i.checked_sub(1).map_or(0, |before| self.ends[before]);
            &self.bytes[start..self.ends[i]]
        })
    }

    /// All words.
    #[inline]
    pub fn iter(&self) -> impl Iterator<Item = &[u8]> {
        let mut start = 0;
        (self.ends.iter()).map(move |&end| &self.bytes[core::mem::replace(&mut start, end)..end])
    }
}
