//! The hash table of a database: extendible hashing over segments of cache-line buckets.
//!
//! ```text
//! hash:  | directory bits (depth) | tag: 16 bits | fingerprint: 8 bits | …
//!
//! directory ──► segment: 1–64 buckets of 64 bytes, filled to about 0.85
//!               bucket:  [7 fingerprints, overflow count][7 × (tag in the high 16 bits, entry pointer)]
//! ```
//!
//! The directory selects a segment; the tag selects the home bucket by range reduction (`tag × buckets >> 16`), so
//! buckets are in hash order. A full segment grows by a few buckets up to 64, then splits by the next hash bit. A
//! segment that loses entries shrinks, and merges with its sibling when both are small. So each step is bounded, and
//! segments are well filled for any number of keys.
//!
//! A directory has at most 2¹⁴ places; a segment that must split further is replaced by a child directory. In cluster
//! mode hashes start with the key's slot: a slot's keys are adjacent, and a slot with millions of keys does not slow
//! down the others.
//!
//! A position is a hash prefix, stored in the high bits of a `u64`. SCAN and snapshots visit positions in ascending
//! order and need no other state, even if the table grows or shrinks meanwhile. After a merge, a position may lie
//! between hashes with the same tag; then the full hash decides.
//!
//! Source: Fagin et al., *Extendible Hashing* (1979); Lu et al., *Dash* (2020).
#![allow(unsafe_code)]

mod directory;
mod fetch;
mod hints;
mod sample;
mod segment;
mod sweep;

use alloc::vec;
use alloc::vec::Vec;
use core::ptr;

use smallvec::SmallVec;

use super::cursor::PAGE_ALIGNMENT;
use super::entry::{Entry, EntryMut, EntryRef, ValueRef};
use crate::value::mover::Mover;
use directory::{DIRECTORY_BITS, Directories};
pub(super) use fetch::fetch;
pub(super) use hints::Hints;
pub use sample::Sampler;
use segment::{
    MAX_BUCKETS, SLOTS, Segment, TAG_SHIFT, buckets_for, next_size, prefetch, tag_of, untagged,
    with_tag,
};
pub use sweep::Sweep;

/// Maximum number of hash bits resolved by all directories. A cluster slot reaches it with seven billion keys; a table
/// without slots would exceed any memory first.
const MAX_DEPTH: u32 = 38;

/// Two siblings with at most this many entries together are merged. That is a third of what causes a split, to avoid
/// repeated merging and splitting.
const MERGE_MAX_ENTRIES: u32 = 128;
/// A sparse segment is checked for shrinking whenever its number of entries is a multiple of this.
const SHRINK_EVERY: usize = 8;
/// A shrinking segment is checked for merging whenever its number of entries is a multiple of this.
const MERGE_EVERY: u32 = 16;

/// The low bits of a position are always zero: directory bits and tag use only those above.
pub const POSITION_ZEROS: u32 = 64 - MAX_DEPTH - 16;

/// The place of an entry. Valid until the table changes.
#[derive(Clone, Copy, Debug)]
pub struct Place {
    segment: u32,
    bucket: u16,
    slot: u8,
}

/// The hash table, which owns its entries.
pub struct Table {
    directories: Directories,
    segments: Vec<Segment>,
    len: usize,
    /// Memory of the segments.
    bytes: usize,
}

/// A hash, and the index of its segment. Valid until the table changes.
#[derive(Clone, Copy, Debug)]
pub struct Located {
    hash: u64,
    segment: usize,
}

/// Whether two keys are equal; for the usual lengths without a call.
#[inline(always)]
pub fn same_key(a: &[u8], b: &[u8]) -> bool {
    fn same_ends<const N: usize>(a: &[u8], b: &[u8]) -> bool {
        a.first_chunk::<N>() == b.first_chunk() && a.last_chunk::<N>() == b.last_chunk()
    }
    a.len() == b.len()
        && match a.len() {
            4..8 => same_ends::<4>(a, b),
            8..16 => same_ends::<8>(a, b),
            16..=32 => same_ends::<16>(a, b),
            _ => a == b,
        }
}

impl Default for Table {
    fn default() -> Table {
        let mut table = Table {
            directories: Directories::new(),
            segments: vec![Segment::new(0, 0, 1)],
            len: 0,
            bytes: 0,
        };
        table.bytes = table.segments[0].bytes();
        table
    }
}

impl Table {
    /// Number of entries.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there are no entries.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Memory of a slot for one entry.
    pub const BYTES_PER_PLACE: usize = size_of::<segment::Bucket>() / segment::SLOTS;

    /// Memory of the table without its entries.
    pub fn bytes(&self) -> usize {
        self.bytes + self.directories.bytes
    }

    #[inline]
    fn segment_index(&self, hash: u64) -> usize {
        self.directories.find(hash)
    }

    /// Prefetches the segment for a hash. In large tables, segments do not fit into the lower cache levels.
    #[inline(always)]
    pub fn prefetch_segment(&self, hash: u64) {
        self.prefetch_located(self.locate(hash));
    }

    /// Finds the segment for a hash, without reading it.
    #[inline(always)]
    pub fn locate(&self, hash: u64) -> Located {
        let segment = self.segment_index(hash);
        Located { hash, segment }
    }

    /// [`Table::prefetch_segment`] for a segment that has been found.
    #[inline(always)]
    pub fn prefetch_located(&self, located: Located) {
        let segment = self.segments.as_ptr().wrapping_add(located.segment);
        prefetch(segment.cast());
        prefetch(segment.cast::<u8>().wrapping_add(64));
    }

    /// Preallocates an empty table for this many entries (up to the limit of one directory), assuming evenly
    /// distributed hashes, so that it need not grow.
    pub fn expect(&mut self, entries: usize) {
        // How many entries a segment can hold without a split, with a margin for uneven distribution.
        const MOST: usize = MAX_BUCKETS as usize * SLOTS * 4 / 5;
        if self.len > 0 || self.segments.len() > 1 {
            return;
        }
        let bits = (usize::BITS - (entries / MOST).leading_zeros()).min(DIRECTORY_BITS);
        if bits == 0 {
            return;
        }
        // A fill level of 0.85, rounded to whole groups; the few segments with more entries will grow.
        let buckets = ((entries >> bits).min(MOST) * 20 / (17 * SLOTS)) as u16 & !7;
        self.segments = (0..1u64 << bits)
            .map(|prefix| Segment::new(bits as u8, prefix << (64 - bits), buckets.max(8)))
            .collect();
        self.directories = Directories::even(bits);
        self.bytes = self.segments.iter().map(Segment::bytes).sum();
    }

    /// Finds the entry with this key.
    #[inline]
    pub fn find(&self, hash: u64, key: &[u8]) -> Option<Place> {
        Some(self.search_key(hash, key)?.0)
    }

    /// Like [`Table::find`], with the entry.
    #[inline]
    pub(super) fn find_entry(
        &self,
        hash: u64,
        key: &[u8],
        hints: &Hints,
    ) -> Option<(Place, EntryRef<'_>)> {
        let (place, entry) = self.search_with_hints(hash, key, hints)?;
        // SAFETY: a search gives a live entry of ours; the borrow is of `self`.
        Some((place, unsafe { EntryRef::from_raw(entry) }))
    }

    /// Like [`Table::find`], with exclusive access to the entry.
    #[inline(always)]
    pub(super) fn find_entry_mut(
        &mut self,
        hash: u64,
        key: &[u8],
        hints: &Hints,
    ) -> Option<(Place, EntryMut<'_>)> {
        let (place, entry) = self.search_with_hints(hash, key, hints)?;
        // SAFETY: as above, and the borrow of `self` is unique.
        Some((place, unsafe { EntryMut::from_raw(entry) }))
    }

    /// Finds the first entry that has this hash's tag and fingerprint and for which `is` returns true.
    #[inline]
    pub fn find_by(&self, hash: u64, is: impl FnMut(EntryRef<'_>) -> bool) -> Option<Place> {
        Some(self.search(hash, is)?.0)
    }

    #[inline(always)]
    fn search_with_hints(&self, hash: u64, key: &[u8], hints: &Hints) -> Option<(Place, *mut u8)> {
        if let Some(place) = hints.get(hash)
            && let Some(Segment { buckets, .. }) = self.segments.get(place.segment as usize)
            && usize::from(place.bucket) < buckets.len()
            && let Some(&slot) = buckets.at(usize::from(place.bucket)).slots.get(usize::from(place.slot))
            && !slot.is_null()
            // SAFETY: the slot is not null, so it is a live entry of ours; `&self`.
            && same_key(unsafe { EntryRef::from_raw(untagged(slot)) }.key(), key)
        {
            return Some((place, untagged(slot)));
        }
        self.search_and_hint(hash, key, hints)
    }

    /// A prefetch looks into two buckets only, and a pipeline often has one key.
    #[inline(never)]
    fn search_and_hint(&self, hash: u64, key: &[u8], hints: &Hints) -> Option<(Place, *mut u8)> {
        self.search_key(hash, key)
            .inspect(|(place, _)| hints.set(hash, *place))
    }

    #[inline(never)]
    fn search_key(&self, hash: u64, key: &[u8]) -> Option<(Place, *mut u8)> {
        self.search(hash, |entry| same_key(entry.key(), key))
    }

    /// [`Table::find_by`], with the entry's address.
    #[inline(always)]
    fn search(
        &self,
        hash: u64,
        mut is: impl FnMut(EntryRef<'_>) -> bool,
    ) -> Option<(Place, *mut u8)> {
        let index = self.segment_index(hash);
        let segment = &self.segments[index];
        let tag = segment.tag(hash);
        let (fingerprint, mut b) = (segment.fingerprint(hash), segment.home(tag));
        for _ in 0..segment.probes() {
            let bucket = segment.buckets.at(b);
            let mut matches = bucket.matches(fingerprint);
            while matches != 0 {
                let i = (matches.trailing_zeros() / 8) as usize;
                let slot = bucket.slots[i];
                if tag_of(slot) == tag && !slot.is_null() {
                    // SAFETY: the slot is not null, so it is a live entry of ours; `&self`.
                    if is(unsafe { EntryRef::from_raw(untagged(slot)) }) {
                        let place = Place {
                            segment: index as u32,
                            bucket: b as u16,
                            slot: i as u8,
                        };
                        return Some((place, untagged(slot)));
                    }
                }
                matches &= matches - 1;
            }
            if !bucket.overflowed() {
                return None;
            }
            b = segment.after(b);
        }
        None
    }

    #[inline]
    fn slot(&self, place: Place) -> *mut u8 {
        let bucket = self.segments[place.segment as usize]
            .buckets
            .at(usize::from(place.bucket));
        let slot = bucket.slots[usize::from(place.slot)];
        assert!(!slot.is_null(), "a place outlived its entry");
        slot
    }

    /// The number of entries in each bucket.
    pub fn bucket_sizes(&self) -> impl Iterator<Item = usize> {
        let filled =
            |bucket: &segment::Bucket| bucket.slots.iter().filter(|s| !s.is_null()).count();
        (self.segments.iter()).flat_map(move |segment| segment.buckets.iter().map(filled))
    }

    /// The entry at a place.
    #[inline]
    pub fn entry(&self, place: Place) -> EntryRef<'_> {
        // SAFETY: a slot that is not null holds a live entry of ours; the borrow is of `self`.
        unsafe { EntryRef::from_raw(untagged(self.slot(place))) }
    }

    /// Exclusive access to the entry at a place.
    #[inline]
    pub fn entry_mut(&mut self, place: Place) -> EntryMut<'_> {
        // SAFETY: as above, and the borrow of `self` is unique.
        unsafe { EntryMut::from_raw(untagged(self.slot(place))) }
    }

    /// Replaces an entry by another with the same key; returns the old one.
    pub fn replace(&mut self, place: Place, entry: Entry) -> Entry {
        let old = self.slot(place);
        let segment = &mut self.segments[place.segment as usize];
        segment.buckets.at_mut(usize::from(place.bucket)).slots[usize::from(place.slot)] =
            with_tag(entry.into_raw(), tag_of(old));
        // SAFETY: the table no longer holds `old`.
        unsafe { Entry::from_raw(untagged(old)) }
    }

    /// Moves the buckets at a position, if the mover wants that. Returns the places of their entries, and the next
    /// position, as [`Table::walk`] does.
    pub(super) fn defrag_buckets(
        &mut self,
        position: u64,
        mover: &mut Mover<'_>,
    ) -> (SmallVec<Place, 16>, Option<u64>) {
        let index = self.segment_index(position);
        let segment = &mut self.segments[index];
        let home = segment.home(segment.tag(position));
        segment.buckets.defrag(home, mover);
        let mut places = SmallVec::new();
        let next = self.walk(position, |place, entry| {
            prefetch(entry.address());
            places.push(place);
        });
        (places, next)
    }

    /// Moves an entry, if the mover wants that. It keeps its place.
    pub(super) fn defrag_entry(&mut self, place: Place, mover: &mut Mover<'_>) -> EntryMut<'_> {
        let (old, entry) = (self.slot(place), self.entry(place));
        if mover.wants_at(entry.address(), entry.size()) {
            // SAFETY: the slot holds a live entry of ours, and is overwritten before the table is used again.
            let moved = unsafe { Entry::from_raw(untagged(old)) }.moved();
            let buckets = &mut self.segments[place.segment as usize].buckets;
            buckets.at_mut(usize::from(place.bucket)).slots[usize::from(place.slot)] =
                with_tag(moved.into_raw(), tag_of(old));
        }
        self.entry_mut(place)
    }

    /// Removes an entry.
    pub fn remove(&mut self, place: Place) -> Entry {
        let old = self.slot(place);
        let segment = &mut self.segments[place.segment as usize];
        segment.remove(usize::from(place.bucket), usize::from(place.slot));
        self.len -= 1;
        let (len, buckets) = (segment.len as usize, segment.buckets.len());
        // Not on every removal: when keys are removed in hash order, the remaining ones are clustered and do not fit
        // into fewer buckets yet.
        if buckets > 2 && len * 3 < buckets * SLOTS && len.is_multiple_of(SHRINK_EVERY) {
            let before = segment.bytes();
            segment.resize(buckets_for(segment.len));
            self.bytes = self.bytes + segment.bytes() - before;
        }
        if len <= MERGE_MAX_ENTRIES as usize && (len as u32).is_multiple_of(MERGE_EVERY) {
            self.merge(place.segment as usize);
        }
        // SAFETY: the table no longer holds `old`.
        unsafe { Entry::from_raw(untagged(old)) }
    }

    /// Inserts an entry whose key is new. `rehash` computes a key's hash, which is needed if a segment splits.
    pub fn insert(&mut self, hash: u64, entry: Entry, rehash: impl Fn(&[u8]) -> u64) -> Place {
        let raw = entry.into_raw();
        loop {
            let index = self.segment_index(hash);
            let segment = &mut self.segments[index];
            let (tag, fingerprint) = (segment.tag(hash), segment.fingerprint(hash));
            if let Some((bucket, slot)) = segment.place(raw, tag, fingerprint) {
                self.len += 1;
                return Place {
                    segment: index as u32,
                    bucket,
                    slot,
                };
            }
            let buckets = segment.buckets.len() as u16;
            assert!(
                u32::from(segment.depth) < MAX_DEPTH,
                "a segment at the greatest depth is full"
            );
            if buckets < MAX_BUCKETS {
                let before = segment.bytes();
                segment.resize(next_size(buckets));
                self.bytes = self.bytes + segment.bytes() - before;
            } else {
                self.split(hash, index, &rehash);
            }
        }
    }

    /// Splits a full segment in two by the next hash bit.
    fn split(&mut self, hash: u64, index: usize, rehash: &impl Fn(&[u8]) -> u64) {
        let depth = self.segments[index].depth;
        let old = core::mem::replace(&mut self.segments[index], Segment::new(0, 0, 1));
        let [low, high] = old.split(|entry| {
            // SAFETY: a slot that is not null holds a live entry of ours.
            rehash(unsafe { EntryRef::from_raw(entry) }.key())
        });
        self.bytes = self.bytes - old.bytes() + low.bytes() + high.bytes();
        let above = self.segments.len();
        self.segments[index] = low;
        self.segments.push(high);
        self.directories.split(hash, u32::from(depth), index, above);
    }

    /// Merges a segment with its sibling as long as both are small.
    fn merge(&mut self, mut index: usize) {
        loop {
            let segment = &self.segments[index];
            let Some(other) = segment.sibling().map(|at| self.segment_index(at)) else {
                return;
            };
            let sibling = &self.segments[other];
            if sibling.depth != segment.depth || segment.len + sibling.len > MERGE_MAX_ENTRIES {
                return;
            }
            let (low, high) = if segment.prefix < sibling.prefix {
                (index, other)
            } else {
                (other, index)
            };
            let (prefix, depth) = (self.segments[low].prefix, self.segments[low].depth);
            self.bytes -= self.segments[low].bytes() + self.segments[high].bytes();
            let merged = Segment::merged(&self.segments[low], &self.segments[high]);
            self.bytes += merged.bytes();
            self.segments[low] = merged;
            self.directories.merge(prefix, u32::from(depth), low);
            self.segments.swap_remove(high);
            index = low;
            if let Some(moved) = self.segments.get(high) {
                let (prefix, depth) = (moved.prefix, u32::from(moved.depth));
                self.directories.renumber(prefix, depth, high);
                if low == self.segments.len() {
                    index = high;
                }
            }
            if self.segments.len() * 4 <= self.segments.capacity() {
                self.segments.shrink_to(self.segments.len() * 2);
            }
        }
    }

    /// Visits the entries from `position` on that have the same home bucket, wherever they are stored, and returns the
    /// next position; `None` at the end. Positions ascend from 0; their low [`POSITION_ZEROS`] bits are zero.
    ///
    /// If the table has shrunk since the position was returned, some earlier entries may be repeated.
    pub fn walk(&self, position: u64, visit: impl FnMut(Place, EntryRef<'_>)) -> Option<u64> {
        self.walk_where(position, |_| true, visit)
    }

    /// Like [`Table::walk`], but never repeats entries. `hash_of` computes a key's hash.
    pub fn walk_once(
        &self,
        position: u64,
        hash_of: impl Fn(&[u8]) -> u64,
        visit: impl FnMut(Place, EntryRef<'_>),
    ) -> Option<u64> {
        self.walk_where(position, |entry| hash_of(entry.key()) >= position, visit)
    }

    /// Goes on from where [`Table::walk_once`] has got to the nearest position that a [`Cursor`](super::Cursor) can name.
    pub fn end_page(
        &self,
        position: u64,
        hash_of: impl Fn(&[u8]) -> u64,
        mut visit: impl FnMut(Place, EntryRef<'_>),
    ) -> Option<u64> {
        let end = position.checked_next_multiple_of(PAGE_ALIGNMENT);
        let is_inside = |hash: u64| end.is_none_or(|end| hash < end);
        let mut next = Some(position);
        while let Some(at) = next.filter(|at| is_inside(*at)) {
            next = self.walk_once(at, &hash_of, |place, entry| {
                if is_inside(hash_of(entry.key())) {
                    visit(place, entry);
                }
            });
        }
        end
    }

    /// Like [`Table::walk`]; `is_ahead` decides about entries whose tag alone does not tell whether they are before the
    /// position.
    fn walk_where(
        &self,
        position: u64,
        is_ahead: impl Fn(EntryRef<'_>) -> bool,
        mut visit: impl FnMut(Place, EntryRef<'_>),
    ) -> Option<u64> {
        let index = self.segment_index(position);
        let segment = &self.segments[index];
        let depth = u32::from(segment.depth);
        let from = segment.tag(position);
        let between = position << (depth + 16) != 0;
        let home = segment.home(from);
        let mut b = home;
        for _ in 0..segment.probes() {
            let bucket = segment.buckets.at(b);
            for (i, &slot) in bucket.slots.iter().enumerate() {
                let tag = tag_of(slot);
                if !slot.is_null() && segment.home(tag) == home && tag >= from {
                    let place = Place {
                        segment: index as u32,
                        bucket: b as u16,
                        slot: i as u8,
                    };
                    // SAFETY: a slot that is not null holds a live entry of ours; `&self`.
                    let entry = unsafe { EntryRef::from_raw(untagged(slot)) };
                    if tag > from || !between || is_ahead(entry) {
                        visit(place, entry);
                    }
                }
            }
            if !bucket.overflowed() {
                break;
            }
            b = segment.after(b);
        }
        // In units of 2^(48 - depth): the first tag of the next bucket, or the end of the segment.
        let unit = TAG_SHIFT - depth;
        let prefix = (segment.prefix >> 1) >> (63 - depth);
        let next = (u128::from(prefix) << 16) + u128::from(segment.first_tag(home + 1));
        u64::try_from(next << unit).ok()
    }

    /// Frees entries of a discarded table until `budget` is used up. `cost` returns each value's cost, or takes over
    /// the value to free it separately. Returns whether no entry is left.
    pub fn free_some(
        &mut self,
        budget: &mut usize,
        mut cost: impl FnMut(ValueRef<'_>) -> usize,
    ) -> bool {
        while let Some(segment) = self.segments.last_mut() {
            for b in 0..segment.buckets.len() {
                for slot in segment
                    .buckets
                    .at_mut(b)
                    .slots
                    .iter_mut()
                    .filter(|s| !s.is_null())
                {
                    if *budget == 0 {
                        return false;
                    }
                    let raw = untagged(core::mem::replace(slot, ptr::null_mut()));
                    self.len -= 1;
                    // SAFETY: the table no longer holds the entry.
                    let entry = unsafe { Entry::from_raw(raw) };
                    // A cold value is freed like a short string.
                    let value = entry.view().resident().unwrap_or(ValueRef::Inline(&[]));
                    *budget = budget.saturating_sub(cost(value));
                }
            }
            self.bytes -= segment.bytes();
            self.segments.pop();
        }
        true
    }

    /// Checks the table's consistency; O(n).
    ///
    /// # Panics
    /// An invariant does not hold.
    pub fn invariants(&self, hash_of: impl Fn(&[u8]) -> u64) {
        let mut count = 0;
        self.directories.invariants();
        let bytes: usize = self.segments.iter().map(Segment::bytes).sum();
        assert_eq!(self.bytes, bytes, "the table counts its bytes");
        for (index, segment) in self.segments.iter().enumerate() {
            assert_eq!(
                self.segment_index(segment.prefix),
                index,
                "a segment is found where its hashes begin"
            );
            segment.check_overflows();
            let mut len = 0;
            for bucket in segment.buckets.iter() {
                for (i, &slot) in bucket
                    .slots
                    .iter()
                    .enumerate()
                    .filter(|(_, s)| !s.is_null())
                {
                    // SAFETY: a slot that is not null holds a live entry of ours.
                    let entry = unsafe { EntryRef::from_raw(untagged(slot)) };
                    let hash = hash_of(entry.key());
                    assert_eq!(
                        self.segment_index(hash),
                        index,
                        "an entry is in the segment of its hash"
                    );
                    assert_eq!(
                        tag_of(slot),
                        segment.tag(hash),
                        "an entry's tag is its hash's"
                    );
                    assert_eq!(
                        bucket.fingerprint(i),
                        segment.fingerprint(hash),
                        "an entry's fingerprint is its hash's"
                    );
                    assert!(
                        self.find(hash, entry.key()).is_some(),
                        "an entry is found by its key"
                    );
                    len += 1;
                }
            }
            assert_eq!(segment.len, len, "a segment counts its entries");
            count += len as usize;
        }
        assert_eq!(self.len, count, "the table counts its entries");
    }
}

impl Drop for Table {
    fn drop(&mut self) {
        self.free_some(&mut { usize::MAX }, |_| 0);
    }
}

#[cfg(test)]
mod tests;
