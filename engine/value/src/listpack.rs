//! The listpack: a short list of strings and integers in contiguous memory, in Redis's format, so that snapshots can
//! copy it unchanged.
//!
//! ```text
//! listpack  total-bytes u32 | count u16 | entry … | 0xFF              little-endian throughout
//! entry     element | backlen                                         elements as in `element.rs`
//! ```
//!
//! `count` is 65535 if there are at least that many entries; then they must be counted. `backlen` is the length of the
//! element in groups of 7 bits, most significant first; all bytes but the first have the high bit set. So it can be
//! read from its end, for backward iteration. It takes 1 byte up to 127, 2 below 16383, 3 below 2097151, 4 below
//! 268435455, otherwise 5. Redis 8.8 to 8.10 write one byte less for exactly these three lengths; that is accepted, and widened.
//!
//! Streams consist of listpacks, and lists of entries in this encoding. Hashes, sets and sorted sets are converted to
//! listpacks when they are written ([`Pack::write_listpack`](super::pack::Pack::write_listpack)).

use super::compact_bytes::{CompactBytes, reserve};
use super::element::{Element, checked_size, decode, read_u32, size_at};
pub use super::element::{Entry, Text};
use alloc::vec::Vec;

pub(super) const HEADER: usize = 6;
pub(super) const END: u8 = 0xFF;
pub(super) const COUNT_UNKNOWN: u16 = u16::MAX;

/// Maximum size in bytes up to which elements may be added; larger collections use other structures.
pub const SAFE_BYTES: usize = 1 << 30;

/// A list of strings and integers in Redis's listpack format, always valid.
#[derive(Clone, PartialEq, Eq)]
pub struct Listpack {
    bytes: CompactBytes,
}

/// The position of an entry. Valid until the listpack changes before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pos(usize);

/// The bytes are not a valid listpack, or not valid for this type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("malformed listpack")]
pub struct Malformed;

impl Default for Listpack {
    fn default() -> Self {
        Self::new()
    }
}

impl core::fmt::Debug for Listpack {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

impl Listpack {
    /// An empty list.
    pub fn new() -> Listpack {
        let bytes = alloc::vec![HEADER as u8 + 1, 0, 0, 0, 0, 0, END];
        Listpack {
            bytes: bytes.into(),
        }
    }

    /// Checks untrusted bytes and converts them.
    pub fn from_bytes(mut bytes: Vec<u8>) -> Result<Listpack, Malformed> {
        if checked(&bytes).is_err() {
            bytes = with_wide_backlens(&bytes).ok_or(Malformed)?;
            checked(&bytes)?;
        }
        Ok(Listpack {
            bytes: bytes.into(),
        })
    }

    /// The list in Redis's format.
    #[inline]
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Converts the list to bytes in Redis's format.
    pub(crate) fn into_bytes(self) -> Vec<u8> {
        self.bytes.into_vec()
    }

    /// Number of entries. Takes linear time from 65535 entries on.
    pub fn len(&self) -> usize {
        match self.stored_count() {
            COUNT_UNKNOWN => self.iter().count(),
            count => count.into(),
        }
    }

    /// Whether there are no entries.
    pub fn is_empty(&self) -> bool {
        self.bytes.len() == HEADER + 1
    }

    /// Heap memory.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.bytes.memory_bytes()
    }

    /// The first entry.
    #[inline]
    pub fn first(&self) -> Option<Pos> {
        self.at(HEADER)
    }

    /// The last entry.
    #[inline]
    pub fn last(&self) -> Option<Pos> {
        self.prev(Pos(self.bytes.len() - 1))
    }

    /// The entry after `pos`.
    pub fn next(&self, pos: Pos) -> Option<Pos> {
        self.at(after(&self.bytes, pos.0))
    }

    /// The entry before `pos`.
    #[inline]
    pub(crate) fn prev(&self, pos: Pos) -> Option<Pos> {
        (pos.0 > HEADER).then(|| Pos(before(&self.bytes, pos.0)))
    }

    /// The entry at `pos`.
    #[inline]
    #[cfg(test)]
    pub(crate) fn get(&self, pos: Pos) -> Entry<'_> {
        decode(&self.bytes, pos.0).0
    }

    /// All entries in order.
    #[inline]
    pub fn iter(&self) -> Iter<'_> {
        self.iter_from(Pos(HEADER))
    }

    /// The entries from `pos` on.
    #[inline]
    pub(crate) fn iter_from(&self, pos: Pos) -> Iter<'_> {
        Iter {
            bytes: &self.bytes,
            front: pos.0,
            back: self.bytes.len() - 1,
        }
    }

    /// Appends an entry.
    pub fn append(&mut self, text: &[u8]) {
        self.append_with(text.len() + 10, |w| w.text(text));
    }

    /// Appends an integer.
    pub fn append_int(&mut self, value: i64) {
        self.append_with(10, |w| w.int(value));
    }

    /// Appends several entries but updates the header only once. `room` is a hint for their total size in bytes.
    pub fn append_with(&mut self, room: usize, write: impl FnOnce(&mut Appender<'_>)) {
        let count = self.bytes.edit(|bytes| {
            reserve(bytes, bytes.len() + room);
            bytes.pop();
            let mut appender = Appender { bytes, count: 0 };
            write(&mut appender);
            let count = appender.count;
            bytes.push(END);
            count
        });
        self.store_total();
        let stored = self.stored_count();
        if stored != COUNT_UNKNOWN {
            self.store_count(usize::from(stored) + count);
        }
    }

    /// Replaces the entry at `pos` by an integer; `pos` remains valid.
    #[inline]
    pub(crate) fn replace_int(&mut self, pos: Pos, value: i64) {
        match (&mut self.bytes[pos.0], value) {
            (old @ 0..128, 0..128) => *old = value as u8,
            _ => self.replace(pos, &Element::of_int(value)),
        }
    }

    fn replace(&mut self, pos: Pos, element: &Element<'_>) {
        let (old, new) = (after(&self.bytes, pos.0) - pos.0, linked_size(element));
        self.bytes.resize_range(pos.0, old, new);
        write_linked(element, &mut self.bytes[pos.0..]);
        self.store_total();
    }

    fn stored_count(&self) -> u16 {
        u16::from_le_bytes([self.bytes[4], self.bytes[5]])
    }

    fn store_count(&mut self, count: usize) {
        let count = count.min(COUNT_UNKNOWN.into()) as u16;
        self.bytes[4..HEADER].copy_from_slice(&count.to_le_bytes());
    }

    fn store_total(&mut self) {
        // Callers stay below `SAFE_BYTES`.
        let total = self.bytes.len() as u32;
        self.bytes[..4].copy_from_slice(&total.to_le_bytes());
    }

    fn at(&self, at: usize) -> Option<Pos> {
        (self.bytes[at] != END).then_some(Pos(at))
    }
}

impl<'a> IntoIterator for &'a Listpack {
    type Item = Entry<'a>;
    type IntoIter = Iter<'a>;

    fn into_iter(self) -> Iter<'a> {
        self.iter()
    }
}

/// Appends entries in [`Listpack::append_with`].
#[derive(Debug)]
pub struct Appender<'a> {
    bytes: &'a mut Vec<u8>,
    count: usize,
}

impl Appender<'_> {
    /// Appends an entry.
    #[inline]
    pub fn text(&mut self, text: &[u8]) {
        self.element(&Element::of_text(text));
    }

    /// Appends an integer.
    #[inline]
    pub fn int(&mut self, value: i64) {
        if (0..128).contains(&value) {
            self.count += 1;
            self.bytes.extend_from_slice(&[value as u8, 1]);
        } else {
            self.element(&Element::of_int(value));
        }
    }

    fn element(&mut self, element: &Element<'_>) {
        self.count += 1;
        element.append_to(self.bytes);
        match element.size() {
            size @ 0..128 => self.bytes.push(size as u8),
            size => {
                let mut backlen = [0; BACKLEN_MAX];
                let len = write_backlen(size, &mut backlen);
                self.bytes.extend(backlen.into_iter().take(len));
            }
        }
    }
}

/// Iterates over the entries of a listpack, or a part of one, from both ends.
#[derive(Clone, Debug)]
pub struct Iter<'a> {
    bytes: &'a [u8],
    front: usize,
    back: usize,
}

impl<'a> Iter<'a> {
    /// Iterates over valid entries that start at `front` and end at `back`.
    #[inline]
    pub(super) fn between(bytes: &'a [u8], front: usize, back: usize) -> Iter<'a> {
        Iter { bytes, front, back }
    }

    /// The position of the next entry.
    #[inline]
    pub(crate) fn pos(&self) -> Option<Pos> {
        (self.front < self.back).then_some(Pos(self.front))
    }

    /// The next entry, if it is stored as an integer.
    #[inline(always)]
    pub(super) fn next_int(&mut self) -> Option<i64> {
        if let (true, Some(&small @ 0..128)) = (self.front < self.back, self.bytes.get(self.front))
        {
            self.front += 2;
            return Some(small.into());
        }
        match self.next()? {
            Entry::Int(value) => Some(value),
            Entry::Str(_) => None,
        }
    }

    /// Skips up to `count` entries without decoding them.
    #[inline(always)]
    pub(crate) fn pass(&mut self, count: usize) {
        for _ in 0..count {
            if self.front == self.back {
                return;
            }
            self.front = after(self.bytes, self.front);
        }
    }
}

impl<'a> Iterator for Iter<'a> {
    type Item = Entry<'a>;

    #[inline(always)]
    fn next(&mut self) -> Option<Entry<'a>> {
        if self.front == self.back {
            return None;
        }
        let (entry, size) = decode(self.bytes, self.front);
        self.front += size + backlen_size(size);
        Some(entry)
    }
}

impl DoubleEndedIterator for Iter<'_> {
    #[inline]
    fn next_back(&mut self) -> Option<Self::Item> {
        if self.front == self.back {
            return None;
        }
        self.back = before(self.bytes, self.back);
        Some(decode(self.bytes, self.back).0)
    }
}

/// Checks untrusted bytes completely, then iterates over their entries.
pub(super) fn checked(bytes: &[u8]) -> Result<Iter<'_>, Malformed> {
    let len = bytes.len();
    if len < HEADER + 1 || bytes[len - 1] != END || read_u32(bytes, 0) as usize != len {
        return Err(Malformed);
    }
    let (mut at, mut count) = (HEADER, 0usize);
    while at < len - 1 {
        at = check_entry(&bytes[..len - 1], at).ok_or(Malformed)?;
        count += 1;
    }
    match u16::from_le_bytes([bytes[4], bytes[5]]) {
        COUNT_UNKNOWN => {}
        stored if usize::from(stored) == count => {}
        _ => return Err(Malformed),
    }
    Ok(Iter::between(bytes, HEADER, len - 1))
}

/// A copy in which all backlens have their usual length. It is still to be checked.
#[cold]
fn with_wide_backlens(bytes: &[u8]) -> Option<Vec<u8>> {
    let body = bytes.strip_suffix(&[END])?;
    let mut wide = body.get(..HEADER)?.to_vec();
    let mut at = HEADER;
    while at < body.len() {
        let size = checked_size(body, at)?;
        let is_backlen = |len: &usize| {
            (body.get(at + size..at + size + len)).and_then(read_backlen) == Some(size)
        };
        let found = [backlen_size(size), backlen_size(size) - 1]
            .into_iter()
            .find(is_backlen)?;
        let mut backlen = [0; BACKLEN_MAX];
        let len = write_backlen(size, &mut backlen);
        wide.extend_from_slice(&body[at..at + size]);
        wide.extend_from_slice(&backlen[..len]);
        at += size + found;
    }
    wide.push(END);
    let total = u32::try_from(wide.len()).ok()?;
    wide[..4].copy_from_slice(&total.to_le_bytes());
    (read_u32(bytes, 0) as usize == bytes.len()).then_some(wide)
}

/// Checks the entry at `at` in `bytes`, which exclude the end mark; returns its end.
fn check_entry(bytes: &[u8], at: usize) -> Option<usize> {
    let size = checked_size(bytes, at)?;
    let end = at.checked_add(size)?.checked_add(backlen_size(size))?;
    // Redis decodes the number but assumes its canonical length. So the backlen must have both the right value and the
    // right length, or backward iteration would fail.
    let backlen = bytes.get(at + size..end)?;
    (read_backlen(backlen) == Some(size)).then_some(end)
}

/// Encoded length of an element with its backlen.
#[inline]
pub(super) fn linked_size(element: &Element<'_>) -> usize {
    let size = element.size();
    size + backlen_size(size)
}

/// Writes an element and its backlen.
#[inline]
pub(super) fn write_linked(element: &Element<'_>, out: &mut [u8]) {
    element.write(out);
    write_backlen(element.size(), &mut out[element.size()..]);
}

/// Maximum length of a backlen.
pub(super) const BACKLEN_MAX: usize = 5;

/// Writes the backlen for an element of `size` bytes; returns the backlen's length.
#[inline]
pub(super) fn write_backlen(size: usize, out: &mut [u8]) -> usize {
    if size < 128 {
        out[0] = size as u8;
        return 1;
    }
    let groups = backlen_size(size);
    for (i, byte) in out[..groups].iter_mut().enumerate() {
        let bits = (size >> (7 * (groups - 1 - i))) as u8 & 127;
        *byte = if i == 0 { bits } else { bits | 128 };
    }
    groups
}

/// Length of the backlen for an element of `size` bytes.
#[inline]
pub(super) fn backlen_size(size: usize) -> usize {
    match size {
        0..=127 => 1,
        128..16383 => 2,
        16383..2097151 => 3,
        2097151..268435455 => 4,
        _ => 5,
    }
}

/// Reads the backlen that ends at the end of `bytes`; `None` if its start is missing.
fn read_backlen(bytes: &[u8]) -> Option<usize> {
    let mut value = 0u64;
    for (i, byte) in bytes.iter().rev().take(5).enumerate() {
        value |= u64::from(byte & 127) << (7 * i);
        if byte & 128 == 0 {
            return usize::try_from(value).ok();
        }
    }
    None
}

/// The end of the valid entry at `at`.
#[inline(always)]
pub(super) fn after(bytes: &[u8], at: usize) -> usize {
    match size_at(bytes, at) {
        size @ 0..128 => at + size + 1,
        size => at + size + backlen_size(size),
    }
}

/// The start of the valid entry that ends at `end`.
#[inline(always)]
pub(super) fn before(bytes: &[u8], end: usize) -> usize {
    if let size @ 0..128 = bytes[end - 1] {
        return end - 1 - usize::from(size);
    }
    // Entries are valid, so each one ends with a backlen.
    let size = read_backlen(&bytes[..end]).unwrap_or(0);
    end - size - backlen_size(size)
}

#[cfg(test)]
#[path = "listpack_tests.rs"]
mod tests;
