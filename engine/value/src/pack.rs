//! The pack: elements stored one after the other in as few bytes as possible. Small hashes, sets and sorted sets are
//! packs.
//!
//! ```text
//! pack  element …                         as in `element.rs`
//! ```
//!
//! Unlike a listpack, a pack has no header, end mark, or backward lengths. Its length and number of elements are in its
//! handle of fourteen bytes, which leaves room for the tag of a surrounding enum. Iterating backwards needs one forward
//! pass first. Packs are converted to listpacks when they are [written](Pack::write_listpack).
//!
//! Each text has only one encoding, so elements are found by comparing bytes.

use super::compact_bytes::CompactBytes;
use super::element::{Element, Entry, checked_size, decode, is_shortest, size_at};
use super::hashtable::prefetch_lines;
use super::listpack::{self, BACKLEN_MAX, END, HEADER, Malformed, write_backlen};
use super::mover::Mover;
use super::size_class::size_class;
use crate::siphash::siphash;
use alloc::vec::Vec;
use xxhash_rust::xxh3::xxh3_64;

/// A pack of this size gives a listpack of at most [`listpack::SAFE_BYTES`] for any content.
const SAFE_BYTES: usize = listpack::SAFE_BYTES / 2;

/// Means that there are, or once were, at least this many elements; then they must be counted, as in a listpack.
const COUNT_UNKNOWN: u16 = u16::MAX;

/// A sequence of elements.
#[derive(Clone, PartialEq, Eq)]
pub struct Pack {
    bytes: CompactBytes,
    count: u16,
}

// An enum of a pack or a box then takes sixteen bytes.
const _: () = assert!(size_of::<Pack>() == 14);

/// The position of an element, or the end. Valid until the pack changes before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Pos(usize);

impl Default for Pack {
    fn default() -> Self {
        Self::new()
    }
}

impl core::fmt::Debug for Pack {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

impl Pack {
    /// An empty pack.
    pub fn new() -> Pack {
        Pack {
            bytes: CompactBytes::default(),
            count: 0,
        }
    }

    /// Converts a listpack, which is checked.
    ///
    /// # Errors
    /// The bytes are not a valid listpack.
    pub fn from_listpack(bytes: &[u8]) -> Result<Pack, Malformed> {
        if let Some(pack) = Pack::from_usual_listpack(bytes) {
            return Ok(pack);
        }
        let Ok(entries) = listpack::checked(bytes) else {
            // Its backlens may only have to be widened.
            return Pack::from_listpack(listpack::Listpack::from_bytes(bytes.to_vec())?.bytes());
        };
        Ok(Pack::of(bytes.len(), entries.map(Element::of_entry)))
    }

    /// Converts a listpack in one pass, if it is valid and counted, and its elements have their shortest form and a backlen
    /// of one byte.
    fn from_usual_listpack(list: &[u8]) -> Option<Pack> {
        let (&[a, b, c, d, e, f], mut rest) = list.strip_suffix(&[END])?.split_first_chunk()?;
        let (total, count) = (u32::from_le_bytes([a, b, c, d]), u16::from_le_bytes([e, f]));
        if total as usize != list.len() || count == COUNT_UNKNOWN {
            return None;
        }
        let mut bytes = Vec::with_capacity(size_class(rest.len().checked_sub(count.into())?));
        for _ in 0..count {
            let size = checked_size(rest, 0).filter(|size| *size < 128)?;
            if usize::from(*rest.get(size)?) != size || !is_shortest(&rest[..size]) {
                return None;
            }
            append_start(&mut bytes, rest, size);
            rest = &rest[size + 1..];
        }
        rest.is_empty().then(|| Pack {
            bytes: bytes.into(),
            count,
        })
    }

    /// A pack of these elements; `room` is a hint for their total size in bytes.
    pub(super) fn of<'a>(room: usize, elements: impl Iterator<Item = Element<'a>>) -> Pack {
        let (mut bytes, mut count) = (Vec::with_capacity(room), 0);
        for element in elements {
            element.append_to(&mut bytes);
            count += 1;
        }
        // Copied to a new allocation, because allocators may not shrink one in place.
        Pack {
            bytes: CompactBytes::copy_of(&bytes),
            count: stored(count),
        }
    }

    /// Every other element, beginning with the one at index `first`.
    pub(super) fn every_other(&self, first: usize) -> Pack {
        let chosen = || self.column(first, 2);
        Pack::of_slices(chosen().map(<[u8]>::len).sum(), chosen())
    }

    /// The elements of two packs of the same length, in turns.
    pub(super) fn interleaved(&self, other: &Pack) -> Pack {
        let pairs = self.slices().zip(other.slices());
        let size = self.bytes.len() + other.bytes.len();
        Pack::of_slices(size, pairs.flat_map(|(ours, theirs)| [ours, theirs]))
    }

    /// A pack of encoded elements of `size` bytes in total.
    fn of_slices<'a>(size: usize, elements: impl Iterator<Item = &'a [u8]>) -> Pack {
        let (mut bytes, mut count) = (Vec::with_capacity(size_class(size)), 0);
        elements.for_each(|element| {
            bytes.extend_from_slice(element);
            count += 1;
        });
        Pack {
            bytes: bytes.into(),
            count: stored(count),
        }
    }

    /// Number of elements. Takes linear time from 65535 elements on.
    #[inline]
    pub fn len(&self) -> usize {
        match self.count {
            COUNT_UNKNOWN => self.iter().count(),
            count => count.into(),
        }
    }

    /// Whether there are no elements.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// See [`Mover`].
    pub(super) fn defrag(&mut self, mover: &mut Mover<'_>) {
        self.bytes.defrag(mover);
    }

    /// Prefetches the first elements.
    #[inline]
    pub fn prefetch(&self) {
        prefetch_lines(self.bytes.as_ptr(), self.bytes.len().min(256));
    }

    /// Heap memory.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.bytes.memory_bytes()
    }

    /// Whether there is room for elements of `add` bytes in total, including their headers.
    pub(crate) fn has_room(&self, add: usize) -> bool {
        self.bytes.len().saturating_add(add) <= SAFE_BYTES
    }

    /// All elements in order.
    #[inline]
    pub fn iter(&self) -> Iter<'_> {
        Iter { rest: &self.bytes }
    }

    /// Size as a listpack in bytes.
    pub fn listpack_bytes(&self) -> usize {
        let links = self.sizes().map(listpack::backlen_size).sum::<usize>();
        HEADER + self.bytes.len() + links + 1
    }

    /// Appends the pack as a listpack.
    pub fn write_listpack(&self, out: &mut Vec<u8>) {
        /// Copies of this fixed length cost no more than shorter ones; the next element overwrites the excess.
        const CHUNK: usize = 16;
        let (start, bytes) = (out.len(), &self.bytes[..]);
        let most = match self.count {
            COUNT_UNKNOWN => self.listpack_bytes(),
            count => HEADER + bytes.len() + usize::from(count) * BACKLEN_MAX + 1,
        };
        out.resize(start + most, 0);
        let list = &mut out[start..];
        let (mut from, mut to) = (0, HEADER);
        while from < bytes.len() {
            let size = size_at(bytes, from);
            if size <= CHUNK && from + CHUNK <= bytes.len() && to + CHUNK <= list.len() {
                list[to..to + CHUNK].copy_from_slice(&bytes[from..from + CHUNK]);
            } else {
                list[to..to + size].copy_from_slice(&bytes[from..from + size]);
            }
            to += size;
            to += write_backlen(size, &mut list[to..]);
            from += size;
        }
        list[to] = END;
        let total = to + 1;
        list[..4].copy_from_slice(&(total as u32).to_le_bytes());
        list[4..HEADER].copy_from_slice(&stored(self.len()).to_le_bytes());
        out.truncate(start + total);
    }

    /// Divides the elements into groups of `each`, and returns whether the groups' first elements are all different.
    pub(crate) fn all_differ(&self, each: usize) -> bool {
        if self.fingerprints_differ(each) {
            return true;
        }
        // Sorts by a hash, since there may be very many. It needs no secret key: elements with equal hashes are
        // compared.
        let mut names: Vec<(u64, &[u8])> = (self.column(0, each))
            .map(|element| (siphash((0, 0), element), element))
            .collect();
        names.sort_unstable_by_key(|(hash, _)| *hash);
        let differ =
            |run: &[(u64, &[u8])]| run.len() == 1 || (run.len() == 2 && run[0].1 != run[1].1);
        names.chunk_by(|a, b| a.0 == b.0).all(differ)
    }

    /// Proves [`Pack::all_differ`] for few groups, unless two fingerprints happen to be the same.
    fn fingerprints_differ(&self, each: usize) -> bool {
        const FEW: usize = 128;
        let (mut fingerprints, mut filter) = ([0u32; FEW], [0u64; 32]);
        self.column(0, each).enumerate().all(|(at, name)| {
            let hash = xxh3_64(name);
            let (word, bit) = (&mut filter[(hash >> 59) as usize], 1 << (hash >> 53 & 63));
            if at == FEW || *word & bit != 0 && fingerprints[..at].contains(&(hash as u32)) {
                return false;
            }
            *word |= bit;
            fingerprints[at] = hash as u32;
            true
        })
    }

    /// Checks the consistency; O(n).
    pub fn invariants(&self) {
        let again = Pack::of(0, self.iter().map(Element::of_entry));
        assert!(again.bytes == self.bytes, "not the shortest form of these");
        assert!(self.count == again.count || self.count == COUNT_UNKNOWN);
        let mut listpack = Vec::new();
        self.write_listpack(&mut listpack);
        assert_eq!(listpack.len(), self.listpack_bytes());
        assert!(Pack::from_listpack(&listpack).is_ok_and(|back| back.bytes == self.bytes));
    }

    /// The position of the first element, or the end.
    #[inline]
    pub(super) fn first(&self) -> Pos {
        Pos(0)
    }

    /// The end position.
    #[inline]
    pub(super) fn end(&self) -> Pos {
        Pos(self.bytes.len())
    }

    /// The position after the element at `pos`.
    #[inline(always)]
    pub(super) fn next(&self, pos: Pos) -> Pos {
        Pos(pos.0 + size_at(&self.bytes, pos.0))
    }

    /// The position of the `n`-th element; `None` if there is none.
    pub(super) fn nth(&self, n: usize) -> Option<Pos> {
        let mut at = 0;
        for _ in 0..n {
            if at == self.bytes.len() {
                return None;
            }
            at += size_at(&self.bytes, at);
        }
        (at < self.bytes.len()).then_some(Pos(at))
    }

    /// The element at `pos`, which must not be the end.
    #[inline]
    pub(super) fn get(&self, pos: Pos) -> Entry<'_> {
        decode(&self.bytes, pos.0).0
    }

    /// The elements from `pos` on.
    #[inline]
    pub(super) fn iter_from(&self, pos: Pos) -> Iter<'_> {
        Iter {
            rest: &self.bytes[pos.0..],
        }
    }

    /// Finds an element among the first ones of groups of `each` elements; returns the group's index and the position.
    #[inline]
    pub(super) fn find(&self, element: &Element<'_>, each: usize) -> Option<(usize, Pos)> {
        self.search(element, each).ok()
    }

    /// Like [`Pack::find`]. If the element is absent, the error is the position of the last group, or the end of an
    /// empty pack.
    #[inline(always)]
    pub(super) fn search(&self, element: &Element<'_>, each: usize) -> Result<(usize, Pos), Pos> {
        let bytes = &self.bytes[..];
        let (first, last) = element.ends();
        let (mut at, mut previous, mut number) = (0, 0, 0);
        while at < bytes.len() {
            let end = at + size_at(bytes, at);
            // Similar names often differ only at the ends.
            if bytes[at] == first && bytes[end - 1] == last && element.is(&bytes[at..end]) {
                return Ok((number, Pos(at)));
            }
            (previous, at) = (at, end);
            for _ in 1..each {
                at += size_at(bytes, at);
            }
            number += 1;
        }
        Err(Pos(previous))
    }

    /// Inserts elements before `pos`.
    pub(super) fn insert(&mut self, pos: Pos, elements: &[Element<'_>]) {
        let size = elements.iter().map(Element::size).sum();
        self.bytes.resize_range(pos.0, 0, size);
        let mut at = pos.0;
        for element in elements {
            element.write(&mut self.bytes[at..]);
            at += element.size();
        }
        self.count = match self.count {
            COUNT_UNKNOWN => COUNT_UNKNOWN,
            count => stored(usize::from(count) + elements.len()),
        };
    }

    /// Appends elements.
    pub(super) fn append(&mut self, elements: &[Element<'_>]) {
        self.insert(self.end(), elements);
    }

    /// Replaces the element at `pos`.
    pub(super) fn replace(&mut self, pos: Pos, element: &Element<'_>) {
        let old = size_at(&self.bytes, pos.0);
        self.bytes.resize_range(pos.0, old, element.size());
        element.write(&mut self.bytes[pos.0..]);
    }

    /// Removes up to `count` elements, starting at `pos`.
    pub(super) fn remove(&mut self, pos: Pos, count: usize) {
        let (mut end, mut removed) = (pos.0, 0);
        while removed < count && end < self.bytes.len() {
            end += size_at(&self.bytes, end);
            removed += 1;
        }
        self.bytes.resize_range(pos.0, end - pos.0, 0);
        if self.count != COUNT_UNKNOWN {
            self.count -= removed as u16;
        }
    }

    /// The encoded elements.
    #[inline(always)]
    pub(super) fn slices(&self) -> impl Iterator<Item = &[u8]> {
        let mut rest = &self.bytes[..];
        core::iter::from_fn(move || {
            if rest.is_empty() {
                return None;
            }
            let element;
            (element, rest) = rest.split_at(size_at(rest, 0));
            Some(element)
        })
    }

    /// The encoded element with index `column` in each group of `each`.
    #[inline(always)]
    pub(super) fn column(&self, column: usize, each: usize) -> impl Iterator<Item = &[u8]> {
        let (mut elements, mut skipped) = (self.slices(), column);
        core::iter::from_fn(move || {
            for _ in 0..core::mem::replace(&mut skipped, each - 1) {
                elements.next()?;
            }
            elements.next()
        })
    }

    fn sizes(&self) -> impl Iterator<Item = usize> {
        self.slices().map(<[u8]>::len)
    }
}

/// Appends the first `size` bytes of `source`. A copy of a fixed length needs no call, and no branch on the length.
#[inline(always)]
fn append_start(out: &mut Vec<u8>, source: &[u8], size: usize) {
    const CHUNK: usize = 32;
    match source.first_chunk::<CHUNK>() {
        Some(chunk) if size <= CHUNK && out.capacity() - out.len() >= CHUNK => {
            let end = out.len() + size;
            out.extend_from_slice(chunk);
            out.truncate(end);
        }
        _ => out.extend_from_slice(&source[..size]),
    }
}

/// The stored count for this many elements.
fn stored(count: usize) -> u16 {
    count.min(COUNT_UNKNOWN.into()) as u16
}

impl<'a> IntoIterator for &'a Pack {
    type Item = Entry<'a>;
    type IntoIter = Iter<'a>;

    fn into_iter(self) -> Iter<'a> {
        self.iter()
    }
}

/// Iterates over the elements of a pack.
#[derive(Clone, Debug)]
pub struct Iter<'a> {
    rest: &'a [u8],
}

impl<'a> Iterator for Iter<'a> {
    type Item = Entry<'a>;

    #[inline(always)]
    fn next(&mut self) -> Option<Entry<'a>> {
        if self.rest.is_empty() {
            return None;
        }
        let (entry, size) = decode(self.rest, 0);
        self.rest = &self.rest[size..];
        Some(entry)
    }
}

#[cfg(test)]
#[path = "pack_tests.rs"]
mod tests;
