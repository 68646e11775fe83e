//! A chunk: a short sequence of list elements in listpack encoding, with unused space at both ends, so that pushing and
//! popping there moves no data.
//!
//! ```text
//! buffer   gap | entry … | unused capacity          entries as in `listpack.rs`
//! ```
//!
//! The header and end mark of a listpack are added only when the chunk is written.

use crate::mover::Mover;
use alloc::vec::Vec;
use core::iter::successors;

use super::{End, Limits};
use crate::element::{Element, Entry, decode};
use crate::listpack::{
    COUNT_UNKNOWN, END, HEADER, Iter, Listpack, after, before, linked_size, write_linked,
};
use crate::number::parse_i64;
use crate::size_class::size_class;

/// Size of a listpack's header and end mark.
const FRAME: usize = HEADER + 1;

/// Buffers up to this size are never shrunk.
const SMALL_BUFFER: usize = 256;

/// A sequence of elements.
#[derive(Clone, Default)]
pub struct Chunk {
    buf: Vec<u8>,
    /// Offset of the first entry.
    start: u32,
    count: u32,
}

/// A text to search for, with its integer value parsed only once.
#[derive(Clone, Copy, Debug)]
pub struct Needle<'a> {
    text: &'a [u8],
    int: Option<i64>,
}

impl<'a> Needle<'a> {
    /// Prepares a search for `text`.
    pub fn new(text: &'a [u8]) -> Needle<'a> {
        let int = parse_i64(text);
        Needle { text, int }
    }

    /// Whether an element equals the text.
    #[inline]
    pub fn is(&self, entry: Entry<'_>) -> bool {
        match entry {
            Entry::Str(text) => text == self.text,
            Entry::Int(value) => self.int == Some(value),
        }
    }
}

impl core::fmt::Debug for Chunk {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

impl Chunk {
    /// Converts a listpack.
    pub fn from_listpack(list: Listpack) -> Chunk {
        let count = list.len() as u32;
        let mut buf = list.into_bytes();
        buf.pop();
        Chunk {
            buf,
            start: HEADER as u32,
            count,
        }
    }

    /// An empty chunk with room for `bytes` bytes of entries that will be added at the given end.
    pub(super) fn with_room(bytes: usize, end: End) -> Chunk {
        let mut buf = Vec::with_capacity(bytes);
        if end == End::Front {
            buf.resize(bytes, 0);
        }
        Chunk {
            start: buf.len() as u32,
            buf,
            count: 0,
        }
    }

    /// Appends the chunk as a listpack.
    pub fn write_listpack(&self, out: &mut Vec<u8>) {
        let total = self.listpack_bytes() as u32;
        let count = self.count.min(COUNT_UNKNOWN.into()) as u16;
        out.reserve(total as usize);
        out.extend_from_slice(&total.to_le_bytes());
        out.extend_from_slice(&count.to_le_bytes());
        out.extend_from_slice(self.entries());
        out.push(END);
    }

    /// Size as a listpack in bytes.
    #[inline]
    pub fn listpack_bytes(&self) -> usize {
        self.entries().len() + FRAME
    }

    /// Whether an element of `len` bytes may be added.
    #[inline]
    pub(super) fn takes(&self, len: usize, limits: &Limits) -> bool {
        limits.allow(self.listpack_bytes(), self.len(), len)
            // A single element may have any length.
            || (self.is_empty() && len < limits.plain_at)
    }

    /// Whether an element of `len` bytes may replace the one at `index`.
    pub(super) fn takes_instead(&self, index: usize, len: usize, limits: &Limits) -> bool {
        if len >= limits.plain_at {
            return false;
        }
        let at = self.offset(index);
        let rest = self.listpack_bytes() - (self.after(at) - at);
        // Replacing does not change the number of elements, so only the size matters.
        self.len() == 1 || limits.allow_bytes(rest, len)
    }

    /// Number of elements.
    #[inline]
    pub fn len(&self) -> usize {
        self.count as usize
    }

    /// Whether there are no elements.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// See [`Mover`].
    pub(super) fn defrag(&mut self, mover: &mut Mover<'_>) {
        mover.move_vec(&mut self.buf);
    }

    /// Heap memory.
    #[inline]
    pub(crate) fn memory_bytes(&self) -> usize {
        self.buf.capacity()
    }

    /// All elements.
    #[inline]
    pub fn iter(&self) -> Iter<'_> {
        self.iter_from(0)
    }

    /// The elements from `index` on.
    #[inline]
    pub(crate) fn iter_from(&self, index: usize) -> Iter<'_> {
        Iter::between(&self.buf, self.offset(index), self.buf.len())
    }

    /// The elements before `index`.
    #[inline]
    pub(crate) fn iter_to(&self, index: usize) -> Iter<'_> {
        Iter::between(&self.buf, self.start as usize, self.offset(index))
    }

    /// Calls `visit` with `count` elements from index `from` on, until it returns false. Returns whether it never did.
    #[inline(always)]
    pub(super) fn visit(
        &self,
        from: usize,
        count: usize,
        visit: &mut impl FnMut(Entry<'_>) -> bool,
    ) -> bool {
        // (With `Iterator::all`, each element would cost two calls.)
        let mut entries = self.iter_from(from);
        for _ in 0..count {
            if let Some(entry) = entries.next()
                && !visit(entry)
            {
                return false;
            }
        }
        true
    }

    /// Adds an element at the start.
    pub(crate) fn push_front(&mut self, text: &[u8]) {
        let element = Element::of_text(text);
        let len = linked_size(&element);
        let at = match (self.start as usize).checked_sub(len) {
            Some(at) => {
                self.start = at as u32;
                at
            }
            None => self.insert_gap(self.start as usize, len),
        };
        write_linked(&element, &mut self.buf[at..]);
        self.count += 1;
    }

    /// Adds an element at the end.
    pub fn push_back(&mut self, text: &[u8]) {
        self.insert_at(self.buf.len(), &Element::of_text(text));
    }

    /// Adds an element of another chunk at the end.
    pub(super) fn push_entry(&mut self, entry: Entry<'_>) {
        let element = match entry {
            Entry::Int(value) => Element::of_int(value),
            Entry::Str(text) => Element::of_str(text),
        };
        let at = self.buf.len();
        self.buf.resize(at + linked_size(&element), 0);
        write_linked(&element, &mut self.buf[at..]);
        self.count += 1;
    }

    /// Inserts an element before `index`, which may be the number of elements.
    pub fn insert(&mut self, index: usize, text: &[u8]) {
        self.insert_at(self.offset(index), &Element::of_text(text));
    }

    /// Replaces the element at `index`.
    pub fn replace(&mut self, index: usize, text: &[u8]) {
        let element = Element::of_text(text);
        let at = self.offset(index);
        let end = self.after(at);
        if linked_size(&element) == end - at {
            return write_linked(&element, &mut self.buf[at..]);
        }
        self.remove_bytes(at, end, 1);
        self.insert(index, text);
    }

    /// Removes `count` elements from `index` on; all must exist.
    pub fn remove(&mut self, index: usize, count: usize) {
        let from = self.offset(index);
        let to = self.offset(index + count);
        self.remove_bytes(from, to, count);
    }

    /// Removes up to `count` elements that equal `needle`, after skipping the first `skip` such elements.
    pub(crate) fn remove_equal(&mut self, needle: &Needle<'_>, skip: usize, count: usize) {
        self.remove_equal_from(self.start as usize, needle, skip, count);
    }

    /// Removes up to `count` elements that equal `needle`, those nearest to an end. Returns their number.
    pub(super) fn remove_nearest(&mut self, needle: &Needle<'_>, end: End, count: usize) -> usize {
        let (start, len) = (self.start as usize, self.buf.len());
        let is_hit = |at: &usize| needle.is(decode(&self.buf, *at).0);
        let first_hit = match end {
            End::Front => successors(Some(start), |at| (*at < len).then(|| self.after(*at)))
                .take_while(|at| *at < len)
                .find(is_hit),
            End::Back => successors(Some(len), |at| (*at > start).then(|| self.before(*at)))
                .skip(1)
                .filter(is_hit)
                .take(count)
                .last(),
        };
        let before = self.len();
        if let Some(at) = first_hit.filter(|_| count > 0) {
            self.remove_equal_from(at, needle, 0, count);
        }
        before - self.len()
    }

    /// Like [`Chunk::remove_equal`], among the entries from offset `at` on.
    fn remove_equal_from(&mut self, mut at: usize, needle: &Needle<'_>, skip: usize, count: usize) {
        let (mut kept_to, mut seen, mut removed) = (at, 0, 0);
        while at < self.buf.len() && removed < count {
            let end = self.after(at);
            let hit = needle.is(decode(&self.buf, at).0);
            seen += usize::from(hit);
            if hit && seen > skip {
                removed += 1;
            } else {
                if removed > 0 {
                    self.buf.copy_within(at..end, kept_to);
                }
                kept_to += end - at;
            }
            at = end;
        }
        self.buf.drain(kept_to..at);
        self.count -= removed as u32;
        self.shrink_buffer();
    }

    /// Moves the elements from `index` on to a new chunk.
    pub(crate) fn split_off(&mut self, index: usize) -> Chunk {
        let at = self.offset(index);
        let mut buf = Vec::with_capacity(size_class(self.buf.len() - at));
        buf.extend_from_slice(&self.buf[at..]);
        let count = self.count - index as u32;
        self.buf.truncate(at);
        self.count -= count;
        self.compact();
        Chunk {
            buf,
            start: 0,
            count,
        }
    }

    /// Frees unused capacity.
    pub(crate) fn compact(&mut self) {
        let len = self.entries().len();
        if size_class(len) < self.buf.capacity() {
            let mut buf = Vec::with_capacity(size_class(len));
            buf.extend_from_slice(self.entries());
            self.buf = buf;
            self.start = 0;
        }
    }

    /// Checks the consistency.
    pub fn invariants(&self) {
        let mut list = Vec::new();
        self.write_listpack(&mut list);
        let list = Listpack::from_bytes(list).expect("a chunk is a listpack");
        assert_eq!(list.len(), self.len());
    }

    #[inline]
    fn entries(&self) -> &[u8] {
        &self.buf[self.start as usize..]
    }

    /// End of the entry at `at`.
    #[inline]
    fn after(&self, at: usize) -> usize {
        after(&self.buf, at)
    }

    /// Start of the entry that ends at `end`.
    #[inline]
    fn before(&self, end: usize) -> usize {
        before(&self.buf, end)
    }

    /// Offset of the element at `index`, or the end of the entries.
    #[inline(always)]
    fn offset(&self, index: usize) -> usize {
        let back = self.len() - index;
        if index <= back {
            (0..index).fold(self.start as usize, |at, _| self.after(at))
        } else {
            (0..back).fold(self.buf.len(), |at, _| self.before(at))
        }
    }

    fn insert_at(&mut self, at: usize, element: &Element<'_>) {
        let at = self.insert_gap(at, linked_size(element));
        write_linked(element, &mut self.buf[at..]);
        self.count += 1;
    }

    /// Inserts `n` bytes of space at `at` by moving the shorter side; returns their offset.
    fn insert_gap(&mut self, at: usize, n: usize) -> usize {
        let front = at - self.start as usize;
        if front < self.buf.len() - at {
            self.room_in_front(n);
            let start = self.start as usize;
            self.buf.copy_within(start..start + front, start - n);
            self.start -= n as u32;
            return start - n + front;
        }
        self.room_behind(n);
        let (at, len) = (self.start as usize + front, self.buf.len());
        self.buf.resize(len + n, 0);
        self.buf.copy_within(at..len, at + n);
        at
    }

    /// Ensures a gap of at least `n` bytes before the first entry.
    fn room_in_front(&mut self, n: usize) {
        if self.start as usize >= n {
            return;
        }
        let len = self.entries().len();
        let from = self.start as usize;
        let cap = self.buf.capacity();
        // All unused space moves to this side. There must be enough of it, or alternating pushes would move data each
        // time.
        if cap - len >= n + len / 8 {
            let end = self.buf.len();
            self.buf.resize(cap, 0);
            self.buf.copy_within(from..end, cap - len);
            self.start = (cap - len) as u32;
        } else {
            let cap = size_class(len + n);
            let mut buf = Vec::with_capacity(cap);
            buf.resize(cap - len, 0);
            buf.extend_from_slice(self.entries());
            self.start = (cap - len) as u32;
            self.buf = buf;
        }
    }

    /// Ensures capacity for `n` more bytes after the last entry.
    fn room_behind(&mut self, n: usize) {
        let (len, start) = (self.buf.len(), self.start as usize);
        if self.buf.capacity() - len >= n {
            return;
        }
        if start >= n + (len - start) / 8 {
            self.buf.drain(..start);
            self.start = 0;
        } else {
            self.buf.reserve_exact(size_class(len + n) - len);
        }
    }

    /// Removes the bytes from `from` to `to`, which contain `count` entries.
    fn remove_bytes(&mut self, from: usize, to: usize, count: usize) {
        let start = self.start as usize;
        if from - start < self.buf.len() - to {
            if from > start {
                self.buf.copy_within(start..from, start + to - from);
            }
            self.start += (to - from) as u32;
        } else {
            self.buf.drain(from..to);
        }
        self.count -= count as u32;
        self.shrink_buffer();
    }

    fn shrink_buffer(&mut self) {
        let cap = self.buf.capacity();
        if cap > SMALL_BUFFER && self.entries().len() < cap / 4 {
            self.compact();
        }
    }
}
