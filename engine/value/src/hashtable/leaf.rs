//! A leaf of the hash table: some dozens of entries in one reference-counted allocation.
//!
//! ```text
//! used u64 | count u16 | slots u16 | depth u32     header, in the machine's own byte order
//! tag × slots                                      low byte of each entry's hash
//! size × slots                                     size of each entry in bytes; 255: see the entry
//! next bits × slots                                the eight bits of each entry's hash from bit `depth` on
//! entry …                                          in the order of the tags, up to `used`
//!
//! entry   [size u64, if its byte is 255] field length (7 bits a byte, low first) | field | value
//! ```
//!
//! A lookup compares sixteen tags at once, and adds up the sizes before the matching one to find the entry. So it reads
//! only the cache lines of the header and of the entry. No offsets or pointers are stored.
//!
//! A leaf splits by the next hash bit of its entries. `next_bits` contains eight of these bits, so fields must be hashed
//! again only for every eighth split. (Bits are counted from the highest one; bits from 64 on are zero.)

use super::probe;
use crate::copy_on_write::make_mut_slice;
use crate::mover::Mover;
use crate::size_class::size_class;
use alloc::rc::Rc;
use core::ops::Range;
use smallvec::SmallVec;

/// Maximum number of entries, unless all their hashes are equal. With this number, a lookup reads two cache lines
/// before the entry: up to the end of the sizes.
pub(super) const MAX_ENTRIES: usize = 48;
const _: () = assert!(RC_HEADER + HEADER + 2 * MAX_ENTRIES == 2 * LINE);
/// Maximum size of a leaf's allocation, unless a single entry needs more.
pub(super) const MAX_BYTES: usize = 4096;

/// Size of a cache line. Allocations of several lines are aligned to one.
const LINE: usize = 64;
const HEADER: usize = 16;
/// Number of one-byte arrays with an element for each slot.
const ARRAYS: usize = 3;
/// The depth of a leaf whose `next_bits` are not valid.
const NO_NEXT_BITS: u32 = 64;
/// Size of the reference counts before the bytes.
const RC_HEADER: usize = 16;
/// In the array of sizes: the size is stored in the entry.
const SIZE_IN_ENTRY: u8 = 255;

/// Some dozens of entries of a hash table, in one reference-counted allocation.
#[derive(Clone)]
pub(super) struct Leaf(Rc<[u8]>);

/// The position of an entry in its leaf.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct EntryPosition {
    index: usize,
    start: usize,
    field: Range<usize>,
    value: Range<usize>,
}

impl EntryPosition {
    fn size(&self) -> usize {
        self.value.end - self.start
    }
}

/// Encoded size of an entry, without its elements in the arrays.
fn entry_size(field: usize, value: usize) -> usize {
    let size = varint_len(field) + field + value;
    if size < SIZE_IN_ENTRY.into() {
        size
    } else {
        size + 8
    }
}

fn varint_len(value: usize) -> usize {
    (value.checked_ilog2().unwrap_or(0) / 7 + 1) as usize
}

/// Writes an entry to the start of `out`; returns its value for the array of sizes.
fn write_entry(out: &mut [u8], field: &[u8], value: &[u8]) -> u8 {
    let size = entry_size(field.len(), value.len());
    let (short, mut at) = match u8::try_from(size) {
        Ok(short) if short != SIZE_IN_ENTRY => (short, 0),
        _ => {
            out[..8].copy_from_slice(&(size as u64).to_ne_bytes());
            (SIZE_IN_ENTRY, 8)
        }
    };
    let mut rest = field.len();
    while rest >= 128 {
        out[at] = rest as u8 | 128;
        rest >>= 7;
        at += 1;
    }
    out[at] = rest as u8;
    at += 1;
    out[at..at + field.len()].copy_from_slice(field);
    at += field.len();
    out[at..at + value.len()].copy_from_slice(value);
    short
}

impl Leaf {
    /// See [`Mover`].
    pub(super) fn defrag(&mut self, mover: &mut Mover<'_>) {
        mover.move_slice(&mut self.0);
    }

    /// An empty leaf.
    pub(super) fn empty() -> Leaf {
        Leaf::with_room(0, 0, 0)
    }

    /// An empty leaf of this depth with room for `entries` entries that take `data` bytes in total.
    fn with_room(depth: u32, entries: usize, data: usize) -> Leaf {
        let slots = entries.next_multiple_of(16);
        let bytes = size_class(needed(entries, data)) - RC_HEADER;
        let mut leaf = Leaf(core::iter::repeat_n(0, bytes).collect());
        let bytes = leaf.bytes_mut();
        set_used(bytes, HEADER + ARRAYS * slots);
        bytes[10..12].copy_from_slice(&(slots as u16).to_ne_bytes());
        bytes[12..HEADER].copy_from_slice(&depth.to_ne_bytes());
        leaf
    }

    /// Number of entries.
    #[inline]
    pub(super) fn count(&self) -> usize {
        usize::from(u16::from_ne_bytes([self.0[8], self.0[9]]))
    }

    /// Capacity of the arrays, a multiple of 16.
    #[inline]
    fn slots(&self) -> usize {
        usize::from(u16::from_ne_bytes([self.0[10], self.0[11]]))
    }

    #[inline]
    fn used(&self) -> usize {
        let mut used = [0; 8];
        used.copy_from_slice(&self.0[..8]);
        u64::from_ne_bytes(used) as usize
    }

    /// The hash bit at which `next_bits` starts.
    #[inline]
    fn depth(&self) -> u32 {
        let mut depth = [0; 4];
        depth.copy_from_slice(&self.0[12..HEADER]);
        u32::from_ne_bytes(depth)
    }

    /// Offset of the first entry.
    #[inline]
    fn data(&self) -> usize {
        HEADER + ARRAYS * self.slots()
    }

    fn data_len(&self) -> usize {
        self.used() - self.data()
    }

    #[inline]
    fn sizes(&self) -> &[u8] {
        let slots = self.slots();
        &self.0[HEADER + slots..HEADER + 2 * slots]
    }

    fn next_bits(&self) -> &[u8] {
        &self.0[HEADER + 2 * self.slots()..self.data()]
    }

    fn tag(&self, index: usize) -> u8 {
        self.0[HEADER + index]
    }

    /// Mutable access to the bytes, which are copied first if a snapshot shares them.
    #[inline]
    fn bytes_mut(&mut self) -> &mut [u8] {
        make_mut_slice(&mut self.0)
    }

    /// Size of the allocation.
    pub(super) fn memory_bytes(&self) -> usize {
        RC_HEADER + self.0.len()
    }

    /// Whether an entry of these lengths may be added, or replace `old`, without exceeding the leaf's maximum size.
    pub(super) fn has_room(&self, field: usize, value: usize, old: Option<&EntryPosition>) -> bool {
        let (entries, freed) = match old {
            Some(place) => (self.count(), place.size()),
            None => (self.count() + 1, 0),
        };
        let data = (self.data_len() - freed).saturating_add(entry_size(field, value));
        entries <= 1 || (entries <= MAX_ENTRIES && needed(entries, data) <= MAX_BYTES)
    }

    /// Prefetches the header and the arrays of tags and sizes.
    #[inline]
    pub(super) fn prefetch(&self) {
        // The first line also contains the reference counts; the slice starts 16 bytes later.
        probe::prefetch(&self.0, (RC_HEADER + HEADER + 2 * MAX_ENTRIES) / LINE);
    }

    /// Prefetches the first entry that a lookup with this tag compares or, if there is none, the place where a new
    /// entry would be added.
    #[inline]
    pub(super) fn prefetch_entry(&self, tag: u8) {
        let (count, slots) = (self.count(), self.slots());
        let (tags, _) = self.0[HEADER..HEADER + slots].as_chunks::<16>();
        let (sizes, _) = self.sizes().as_chunks::<16>();
        let mut start = self.data();
        for (group, (tags, sizes)) in tags.iter().zip(sizes).enumerate() {
            let hits = probe::matches(tags, tag);
            let first = hits.trailing_zeros() as usize;
            let Some(before) = probe::sum_first(sizes, first.min(16)) else {
                return;
            };
            start += before;
            if hits != 0 {
                if group * 16 + first < count && start < self.0.len() {
                    probe::prefetch(&self.0[start..], 1 + usize::from(sizes[first]) / LINE);
                    probe::prefetch(
                        &self.0[(start + sizes[first] as usize).min(self.0.len() - 1)..],
                        1,
                    );
                }
                return;
            }
        }
        let used = self.used();
        if used < self.0.len() {
            probe::prefetch(&self.0[used..], 2);
        }
    }

    /// Finds a field; `tag` is the low byte of its hash.
    #[inline]
    pub(super) fn find(&self, tag: u8, field: &[u8]) -> Option<EntryPosition> {
        let (count, slots) = (self.count(), self.slots());
        let (tags, _) = self.0[HEADER..HEADER + slots].as_chunks::<16>();
        for (group, tags) in tags.iter().enumerate() {
            let before = group * 16;
            if before >= count {
                break;
            }
            let mut hits = probe::matches(tags, tag);
            if count - before < 16 {
                hits &= (1 << (count - before)) - 1;
            }
            while hits != 0 {
                let place = self.place(before + hits.trailing_zeros() as usize);
                if self.0[place.field.clone()] == *field {
                    return Some(place);
                }
                hits &= hits - 1;
            }
        }
        None
    }

    /// The position of the `index`-th entry.
    #[inline(always)]
    pub(super) fn place(&self, index: usize) -> EntryPosition {
        let (groups, _) = self.sizes().as_chunks::<16>();
        let mut start = self.data();
        for (group, sizes) in groups.iter().take(index / 16 + 1).enumerate() {
            match probe::sum_first(sizes, (index - group * 16).min(16)) {
                Some(sum) => start += sum,
                None => return self.place_by_walking(index),
            }
        }
        self.place_at(index, start)
    }

    #[cold]
    fn place_by_walking(&self, index: usize) -> EntryPosition {
        let mut place = self.place_at(0, self.data());
        for i in 1..=index {
            place = self.place_at(i, place.value.end);
        }
        place
    }

    /// Size of the `index`-th entry, which starts at `start`.
    #[inline]
    fn size_at(&self, index: usize, start: usize) -> usize {
        match self.sizes()[index] {
            SIZE_IN_ENTRY => {
                let mut size = [0; 8];
                size.copy_from_slice(&self.0[start..start + 8]);
                u64::from_ne_bytes(size) as usize
            }
            short => short.into(),
        }
    }

    #[inline(always)]
    fn place_at(&self, index: usize, start: usize) -> EntryPosition {
        let size = self.size_at(index, start);
        let mut at = match self.sizes()[index] {
            SIZE_IN_ENTRY => start + 8,
            _ => start,
        };
        let mut byte = self.0[at];
        let mut field = usize::from(byte & 127);
        let mut shift = 7;
        while byte & 128 != 0 {
            at += 1;
            byte = self.0[at];
            field |= usize::from(byte & 127) << shift;
            shift += 7;
        }
        let value = at + 1 + field;
        EntryPosition {
            index,
            start,
            field: at + 1..value,
            value: value..start + size,
        }
    }

    /// The value of an entry.
    #[inline]
    pub(super) fn value(&self, place: &EntryPosition) -> &[u8] {
        &self.0[place.value.clone()]
    }

    /// The leaf's allocation, and where the value of an entry is in it.
    pub(super) fn share(&self, place: EntryPosition) -> (Rc<[u8]>, Range<usize>) {
        (Rc::clone(&self.0), place.value)
    }

    /// The field and value of an entry.
    pub(super) fn pair(&self, place: &EntryPosition) -> (&[u8], &[u8]) {
        (&self.0[place.field.clone()], self.value(place))
    }

    /// The entries from `index` on.
    pub(super) fn iter_from(&self, index: usize) -> LeafIter<'_> {
        let start = if index == 0 {
            self.data()
        } else {
            self.start_of(index)
        };
        LeafIter {
            leaf: self,
            index,
            start,
        }
    }

    fn start_of(&self, index: usize) -> usize {
        if index >= self.count() {
            self.used()
        } else {
            self.place(index).start
        }
    }

    /// All entries.
    pub(super) fn iter(&self) -> LeafIter<'_> {
        self.iter_from(0)
    }

    /// Adds an entry with this hash, whose field must be new.
    pub(super) fn insert(&mut self, hash: u64, field: &[u8], value: &[u8]) {
        let (count, slots, used) = (self.count(), self.slots(), self.used());
        let size = entry_size(field.len(), value.len());
        if count == slots || used + size > self.0.len() {
            *self = self.copied(self.count() + 1, self.data_len() + size);
        }
        let (slots, used, depth) = (self.slots(), self.used(), self.depth());
        let bytes = self.bytes_mut();
        bytes[HEADER + count] = hash as u8;
        bytes[HEADER + slots + count] = write_entry(&mut bytes[used..], field, value);
        bytes[HEADER + 2 * slots + count] = next_bits(hash, depth);
        set_used(bytes, used + size);
        set_count(bytes, count + 1);
    }

    /// Replaces an entry's value.
    pub(super) fn replace(&mut self, place: &EntryPosition, value: &[u8]) {
        if place.value.len() == value.len() {
            return self.bytes_mut()[place.value.clone()].copy_from_slice(value);
        }
        let field: SmallVec<u8, 64> = SmallVec::from(&self.0[place.field.clone()]);
        let (old, new) = (place.size(), entry_size(field.len(), value.len()));
        let used = self.used() - old + new;
        if used > self.0.len() {
            // The arrays may have moved; only the index remains valid.
            *self = self.copied(self.count(), self.data_len() - old + new);
        }
        let (start, slots, end) = (self.place(place.index).start, self.slots(), self.used());
        let bytes = self.bytes_mut();
        bytes.copy_within(start + old..end, start + new);
        bytes[HEADER + slots + place.index] = write_entry(&mut bytes[start..], &field, value);
        set_used(bytes, end - old + new);
        self.shrink();
    }

    /// Removes an entry.
    pub(super) fn remove(&mut self, place: &EntryPosition) {
        let (count, slots, used, data) = (self.count(), self.slots(), self.used(), self.data());
        let bytes = self.bytes_mut();
        for array in 0..ARRAYS {
            let start = HEADER + array * slots;
            bytes.copy_within(start + place.index + 1..start + count, start + place.index);
        }
        debug_assert!(place.start >= data);
        bytes.copy_within(place.value.end..used, place.start);
        set_used(bytes, used - place.size());
        set_count(bytes, count - 1);
        self.shrink();
    }

    /// Moves to a smaller allocation when half of the current one is unused.
    fn shrink(&mut self) {
        if size_class(needed(self.count(), self.data_len())) <= self.memory_bytes() / 2 {
            *self = self.copied(self.count(), self.data_len());
        }
    }

    /// A copy with capacity for `entries` entries of `data` bytes in total, but at least for the existing ones.
    fn copied(&self, entries: usize, data: usize) -> Leaf {
        self.copied_to(self.depth(), entries, data)
    }

    fn copied_to(&self, depth: u32, entries: usize, data: usize) -> Leaf {
        let mut copy = Leaf::with_room(depth, entries, data);
        copy.take(self);
        copy
    }

    /// Appends all entries of `other` with unchanged `next_bits`. There must be enough room.
    fn take(&mut self, other: &Leaf) {
        let (count, slots, used) = (self.count(), self.slots(), self.used());
        let (more, data) = (other.count(), &other.0[other.data()..other.used()]);
        let bytes = self.bytes_mut();
        for (array, entries) in [&other.0[HEADER..], other.sizes(), other.next_bits()]
            .into_iter()
            .enumerate()
        {
            let start = HEADER + array * slots + count;
            bytes[start..start + more].copy_from_slice(&entries[..more]);
        }
        bytes[used..used + data.len()].copy_from_slice(data);
        set_used(bytes, used + data.len());
        set_count(bytes, count + more);
    }

    /// Splits the leaf into entries whose hash bit number `bit` is clear, and those where it is set.
    pub(super) fn split(&self, bit: u32, hash_of: impl Fn(&[u8]) -> u64) -> (Leaf, Leaf) {
        let knows = (self.depth()..self.depth() + u8::BITS).contains(&bit);
        let depth = if knows { self.depth() } else { bit };
        // The new `next_bits` and the position of each entry.
        let mut entries: SmallVec<(u8, Range<usize>), MAX_ENTRIES> = SmallVec::new();
        let mut start = self.data();
        for index in 0..self.count() {
            let end = start + self.size_at(index, start);
            let next_bits = match knows {
                true => self.next_bits()[index],
                false => next_bits(hash_of(self.pair(&self.place_at(index, start)).0), depth),
            };
            entries.push((next_bits, start..end));
            start = end;
        }
        let goes_right = |next_bits: u8| usize::from(next_bits << (bit - depth) >> 7);
        let (mut counts, mut sizes) = ([0; 2], [0; 2]);
        for (next_bits, entry) in &entries {
            counts[goes_right(*next_bits)] += 1;
            sizes[goes_right(*next_bits)] += entry.len();
        }
        let mut halves = [
            Leaf::with_room(depth, counts[0], sizes[0]),
            Leaf::with_room(depth, counts[1], sizes[1]),
        ];
        let slots = [halves[0].slots(), halves[1].slots()];
        let (mut count, mut used) = ([0; 2], [halves[0].used(), halves[1].used()]);
        let mut bytes = halves.each_mut().map(Leaf::bytes_mut);
        for (index, (next_bits, entry)) in entries.into_iter().enumerate() {
            let half = goes_right(next_bits);
            let (bytes, slots, at) = (&mut bytes[half], slots[half], HEADER + count[half]);
            bytes[at] = self.tag(index);
            bytes[at + slots] = self.sizes()[index];
            bytes[at + 2 * slots] = next_bits;
            copy_entry(&self.0, entry.clone(), bytes, used[half]);
            used[half] += entry.len();
            count[half] += 1;
        }
        for (half, bytes) in bytes.iter_mut().enumerate() {
            set_used(bytes, used[half]);
            set_count(bytes, count[half]);
        }
        halves.into()
    }

    /// Merges two leaves, unless the result would soon have to split again.
    pub(super) fn merged(&self, other: &Leaf) -> Option<Leaf> {
        let (entries, data) = (
            self.count() + other.count(),
            self.data_len() + other.data_len(),
        );
        if entries > 1 && (entries > MAX_ENTRIES * 3 / 8 || data > MAX_BYTES * 3 / 8) {
            return None;
        }
        let depth = match self.depth() == other.depth() {
            true => self.depth(),
            false => NO_NEXT_BITS,
        };
        let mut both = self.copied_to(depth, entries, data);
        both.take(other);
        Some(both)
    }

    /// Checks the consistency; `hash_of` computes a field's hash.
    pub(super) fn invariants(&self, hash_of: impl Fn(&[u8]) -> u64) {
        let mut end = self.data();
        assert!(self.count() <= self.slots() && self.slots().is_multiple_of(16));
        for index in 0..self.count() {
            let place = self.place(index);
            assert_eq!(place, self.place_by_walking(index));
            assert_eq!(place.start, end);
            let (field, value) = self.pair(&place);
            assert_eq!(place.size(), entry_size(field.len(), value.len()));
            assert_eq!(self.tag(index), hash_of(field) as u8);
            let known = self.depth() < NO_NEXT_BITS;
            assert!(!known || self.next_bits()[index] == next_bits(hash_of(field), self.depth()));
            end = place.value.end;
        }
        assert_eq!(end, self.used());
        assert!(self.used() <= self.0.len());
    }
}

/// Size of the allocation for `entries` entries of `data` bytes in total.
#[inline]
fn needed(entries: usize, data: usize) -> usize {
    RC_HEADER + HEADER + ARRAYS * entries.next_multiple_of(16) + data
}

/// The eight bits of a hash from bit `depth` on.
#[inline]
fn next_bits(hash: u64, depth: u32) -> u8 {
    (hash.checked_shl(depth).unwrap_or(0) >> (u64::BITS - u8::BITS)) as u8
}

/// Copies an entry from another leaf to offset `at`.
#[inline]
fn copy_entry(from: &[u8], entry: Range<usize>, to: &mut [u8], at: usize) {
    /// Copying a fixed length is faster; the next entry overwrites the excess.
    const CHUNK: usize = 32;
    match (
        from[entry.start..].first_chunk::<CHUNK>(),
        to[at..].first_chunk_mut(),
    ) {
        (Some(from), Some(to)) if entry.len() <= CHUNK => *to = *from,
        _ => to[at..at + entry.len()].copy_from_slice(&from[entry]),
    }
}

fn set_used(bytes: &mut [u8], used: usize) {
    bytes[..8].copy_from_slice(&(used as u64).to_ne_bytes());
}

fn set_count(bytes: &mut [u8], count: usize) {
    // At most `MAX_ENTRIES`, unless more entries have the same 64-bit hash.
    bytes[8..10].copy_from_slice(&(count as u16).to_ne_bytes());
}

/// Iterates over a leaf's entries in storage order.
#[derive(Clone)]
pub(super) struct LeafIter<'a> {
    leaf: &'a Leaf,
    index: usize,
    start: usize,
}

impl<'a> LeafIter<'a> {
    /// Index of the next entry.
    pub(super) fn index(&self) -> usize {
        self.index
    }

    /// The leaf being iterated.
    pub(super) fn leaf(&self) -> &'a Leaf {
        self.leaf
    }
}

impl Iterator for LeafIter<'_> {
    type Item = EntryPosition;

    fn next(&mut self) -> Option<EntryPosition> {
        if self.index >= self.leaf.count() {
            return None;
        }
        let place = self.leaf.place_at(self.index, self.start);
        self.index += 1;
        self.start = place.value.end;
        Some(place)
    }
}
