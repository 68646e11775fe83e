//! Copies of several elements, in one buffer.

use smallvec::SmallVec;

use crate::value::listpack::Entry;

/// Texts in a fixed order. A few short ones need no allocation.
#[derive(Default)]
pub(crate) struct Texts {
    bytes: SmallVec<u8, 64>,
    ends: SmallVec<usize, 4>,
}

impl Texts {
    /// Makes room for `texts` texts, with `bytes` bytes in all.
    pub(crate) fn reserve(&mut self, texts: usize, bytes: usize) {
        self.ends.reserve_exact(texts);
        self.bytes.reserve_exact(bytes);
    }

    /// Appends the text of an element.
    pub(crate) fn push(&mut self, element: Entry<'_>) {
        self.bytes.extend_from_slice_copy(&element.text());
        self.ends.push(self.bytes.len());
    }

    /// Number of texts.
    pub(crate) fn len(&self) -> usize {
        self.ends.len()
    }

    /// Number of bytes in all texts.
    pub(crate) fn total_bytes(&self) -> usize {
        self.bytes.len()
    }

    /// The text at `index`, which must exist.
    pub(crate) fn get(&self, index: usize) -> &[u8] {
        let start = index.checked_sub(1).map_or(0, |before| self.ends[before]);
        &self.bytes[start..self.ends[index]]
    }

    /// All texts in order.
    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = &[u8]> + ExactSizeIterator {
        (0..self.len()).map(|index| self.get(index))
    }
}
