//! The leaves of the tree: elements in the order of their indexes, packed into bytes.
//!
//! ```text
//! leaf      element…
//! element   head [holes] value      head: the value's length × 2, plus 1 if holes precede it
//! ```
//!
//! `head` and `holes` are LEB128. The holes are counted from the previous element, for the first one from index 0.

use alloc::vec::Vec;

use reprise_value::varint;

/// An index, and the value there.
pub(crate) type Element<'a> = (u64, &'a [u8]);

/// No element has more bytes before its value.
pub(crate) const HEADER_MAX: usize = 20;

/// Reads the elements of a leaf.
#[derive(Clone)]
pub(crate) struct Elements<'a> {
    rest: &'a [u8],
    /// The index after the last one that was read.
    after: u64,
}

impl<'a> Elements<'a> {
    pub(crate) fn of(leaf: &'a [u8]) -> Elements<'a> {
        Elements {
            rest: leaf,
            after: 0,
        }
    }

    /// Skips the elements before `index`; returns how many.
    #[inline]
    pub(crate) fn skip_to(&mut self, index: u64) -> usize {
        let (mut ahead, mut count) = (self.clone(), 0);
        while ahead.next().is_some_and(|(at, _)| at < index) {
            (*self, count) = (ahead.clone(), count + 1);
        }
        count
    }

    /// The index of the last element that was read or skipped.
    pub(crate) fn previous(&self) -> Option<u64> {
        self.after.checked_sub(1)
    }

    /// The bytes of the elements that are left.
    pub(crate) fn bytes_left(&self) -> usize {
        self.rest.len()
    }
}

impl<'a> Iterator for Elements<'a> {
    type Item = Element<'a>;

    #[inline(always)]
    fn next(&mut self) -> Option<Element<'a>> {
        let head = varint::take(&mut self.rest)?;
        let holes = match head & 1 {
            0 => 0,
            _ => varint::take(&mut self.rest)?,
        };
        let index = self.after + holes;
        self.after = index + 1;
        Some((index, self.rest.split_off(..(head >> 1) as usize)?))
    }
}

/// Writes a leaf.
#[derive(Default)]
pub(crate) struct Packer {
    pub bytes: Vec<u8>,
    /// The index after the last one that was written.
    pub after: u64,
}

impl Packer {
    /// Adds an element behind all others.
    #[inline]
    pub(crate) fn push(&mut self, (index, value): Element<'_>) {
        let holes = index - self.after;
        let head = (value.len() as u64) << 1 | u64::from(holes > 0);
        varint::push(&mut self.bytes, head);
        if holes > 0 {
            varint::push(&mut self.bytes, holes);
        }
        self.bytes.extend_from_slice(value);
        self.after = index + 1;
    }
}

/// The bytes of `leaf` with `elements` between those before `behind` and those from `rest` on.
pub(crate) fn spliced<'a>(
    leaf: &[u8],
    behind: &Elements<'_>,
    elements: impl Iterator<Item = Element<'a>>,
    mut rest: Elements<'_>,
) -> Vec<u8> {
    let mut packer = Packer {
        bytes: Vec::with_capacity(leaf.len() + 8 * HEADER_MAX),
        after: behind.after,
    };
    (packer.bytes).extend_from_slice(&leaf[..leaf.len() - behind.rest.len()]);
    elements.for_each(|element| packer.push(element));
    if let Some(next) = rest.next() {
        packer.push(next);
    }
    packer.bytes.extend_from_slice(rest.rest);
    packer.bytes
}
