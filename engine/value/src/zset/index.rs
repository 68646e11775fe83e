//! An index from a member's hash to the leaf that contains the member.
//!
//! ```text
//! segment  count u64 | entry …           entries sorted by hash
//! entry    hash << 32 | leaf
//! ```
//!
//! An entry takes eight bytes, since the member itself is only in its leaf. Members with the same hash have an entry
//! each, and lookups check all their leaves.
//!
//! The index uses linear hashing: whenever the average segment is full, the table grows by one segment, which is split
//! from the next one in turn. A segment's number is the leading bits of its hashes in reverse. So each segment covers
//! one range of hashes, and iteration in hash order is not disturbed by growth. Within a segment, an entry's position
//! is roughly proportional to its hash.

use super::chunked::Chunked;
use crate::copy_on_write::make_mut_slice;
use crate::hashtable::probe;
use crate::mover::Mover;
use crate::size_class::size_class;
use alloc::rc::Rc;
use alloc::vec::Vec;

/// Average number of entries in a segment.
const MEAN_ENTRIES: usize = 64;
/// Size of the reference counts before a segment.
const RC_HEADER: usize = 16;

/// An index from a member's hash to the leaf that contains the member.
#[derive(Clone, Default)]
pub(super) struct Index {
    segments: Chunked<Segment>,
    len: usize,
    memory: usize,
}

/// The entries of one range of hashes.
#[derive(Clone, Default)]
struct Segment(Option<Rc<[u64]>>);

#[inline]
fn hash_of(entry: u64) -> u32 {
    (entry >> 32) as u32
}

#[inline]
fn entry_of(hash: u32, leaf: u32) -> u64 {
    u64::from(hash) << 32 | u64::from(leaf)
}

/// The segment for a hash among `count`, and the number of leading bits that all its hashes share.
#[inline]
fn locate(count: usize, hash: u32) -> (usize, u32) {
    let (count, level) = (count as u64, count.max(1).ilog2());
    let backwards = u64::from(hash.reverse_bits());
    let wide = backwards & ((2 << level) - 1);
    let number = if wide < count {
        wide
    } else {
        wide & !(1 << level)
    };
    let is_split = number & ((1 << level) - 1) < count.saturating_sub(1 << level);
    (number as usize, level + u32::from(is_split))
}

/// The entries of an index whose size is known in advance.
pub(super) struct IndexBuilder {
    /// For each segment, in no order.
    segments: Vec<Vec<u64>>,
    len: usize,
}

impl IndexBuilder {
    pub(super) fn new(entries: usize) -> IndexBuilder {
        IndexBuilder {
            segments: alloc::vec![Vec::new(); entries.div_ceil(MEAN_ENTRIES)],
            len: 0,
        }
    }

    /// See [`Index::insert`].
    #[inline]
    pub(super) fn push(&mut self, hash: u32, leaf: u32) {
        let number = locate(self.segments.len(), hash).0;
        let entries = &mut self.segments[number];
        if entries.len() == entries.capacity() {
            entries.reserve_exact(MEAN_ENTRIES);
        }
        entries.push(entry_of(hash, leaf));
        self.len += 1;
    }

    pub(super) fn memory_bytes(&self) -> usize {
        self.len * size_of::<u64>()
    }

    /// Gives an index, which began empty, its next segment. Returns the number of its entries; `None` if there is no next.
    pub(super) fn move_segment(&mut self, index: &mut Index) -> Option<usize> {
        let mut entries = core::mem::take(self.segments.get_mut(index.segments.len())?);
        entries.sort_unstable();
        let segment = Segment::of(&entries);
        index.memory += segment.memory_bytes();
        index.segments.push(segment);
        (index.len, self.len) = (index.len + entries.len(), self.len - entries.len());
        Some(entries.len())
    }
}

impl Segment {
    fn of(entries: &[u64]) -> Segment {
        if entries.is_empty() {
            return Segment(None);
        }
        let room = (size_class(RC_HEADER + 8 + entries.len() * 8) - RC_HEADER) / 8;
        let mut shared: Rc<[u64]> = core::iter::repeat_n(0, room).collect();
        let words = make_mut_slice(&mut shared);
        words[0] = entries.len() as u64;
        words[1..=entries.len()].copy_from_slice(entries);
        Segment(Some(shared))
    }

    #[inline]
    fn entries(&self) -> &[u64] {
        match &self.0 {
            Some(words) => &words[1..=words[0] as usize],
            None => &[],
        }
    }

    fn memory_bytes(&self) -> usize {
        self.0
            .as_ref()
            .map_or(0, |words| RC_HEADER + words.len() * 8)
    }

    /// The first position in the segment with a hash of at least `hash`. All hashes in the segment share `bits` leading
    /// bits.
    #[inline]
    fn place_of(&self, hash: u32, bits: u32) -> usize {
        /// Counting the lower hashes among so many entries needs no branch, which could not be predicted.
        const WINDOW: usize = 8;
        let entries = self.entries();
        let estimate = |hash: u32| {
            let within = hash.checked_shl(bits).unwrap_or(0);
            ((u64::from(within) * entries.len() as u64) >> 32) as usize
        };
        let mut at = estimate(hash);
        if let Some(last_start) = entries.len().checked_sub(WINDOW) {
            // The estimate for the entry there is off by about as much as that for this hash.
            let nearer = (2 * at).saturating_sub(estimate(hash_of(entries[at])));
            let start = nearer.saturating_sub(WINDOW / 2).min(last_start);
            let window = entries[start..][..WINDOW].iter();
            let lower: usize = window.map(|it| usize::from(hash_of(*it) < hash)).sum();
            at = start + lower;
            if (1..WINDOW).contains(&lower) {
                return at;
            }
        }
        while at > 0 && hash_of(entries[at - 1]) >= hash {
            at -= 1;
        }
        while at < entries.len() && hash_of(entries[at]) < hash {
            at += 1;
        }
        at
    }

    fn insert(&mut self, at: usize, entry: u64) {
        let count = self.entries().len();
        let full = self.0.as_ref().is_none_or(|words| words.len() == count + 1);
        if full {
            let mut entries: smallvec::SmallVec<u64, 128> =
                smallvec::SmallVec::from(self.entries());
            entries.insert(at, entry);
            *self = Segment::of(&entries);
            return;
        }
        if let Some(words) = &mut self.0 {
            let words = make_mut_slice(words);
            words.copy_within(1 + at..1 + count, 2 + at);
            words[1 + at] = entry;
            words[0] += 1;
        }
    }

    fn remove(&mut self, at: usize) {
        let Some(words) = &mut self.0 else { return };
        let words = make_mut_slice(words);
        let count = words[0] as usize;
        words.copy_within(2 + at..1 + count, 1 + at);
        words[0] -= 1;
        if size_class(RC_HEADER + 8 + count * 8) <= self.memory_bytes() / 2 {
            *self = Segment::of(self.entries());
        }
    }
}

/// A hash with its segment, if the index has any, and the number of leading bits that the segment's hashes share.
#[derive(Clone, Copy)]
pub(super) struct Lookup<'a> {
    segment: Option<&'a Segment>,
    hash: u32,
    bits: u32,
}

impl<'a> Lookup<'a> {
    /// The leaves that may contain a member with this hash.
    #[inline(always)]
    pub(super) fn leaves(self) -> impl Iterator<Item = u32> + use<'a> {
        let entries = match self.segment {
            Some(segment) => &segment.entries()[segment.place_of(self.hash, self.bits)..],
            None => &[],
        };
        (entries.iter())
            .take_while(move |entry| hash_of(**entry) == self.hash)
            .map(|entry| *entry as u32)
    }

    /// Prefetches the address of the segment, which the other prefetches read.
    #[inline]
    pub(super) fn prefetch_segment(self) {
        self.segment.inspect(|segment| probe::prefetch_at(*segment));
    }

    /// Prefetches what [`Lookup::leaves`] reads first.
    #[inline]
    pub(super) fn prefetch(self) {
        self.prefetch_lines(2);
    }

    /// Prefetches what the removal of the hash reads and moves.
    #[inline]
    pub(super) fn prefetch_removal(self) {
        self.prefetch_lines(2 * MEAN_ENTRIES / 8);
    }

    #[inline]
    fn prefetch_lines(self, lines: usize) {
        if let Some(Segment(Some(words))) = self.segment {
            // Estimates the position from the segment's capacity: reading its number of entries would wait for
            // memory.
            let within = u64::from(self.hash.checked_shl(self.bits).unwrap_or(0));
            let at = ((within * words.len() as u64) >> 32) as usize;
            probe::prefetch_words(&words[..1], 1);
            probe::prefetch_words(&words[at.saturating_sub(4)..], lines);
        }
    }
}

impl Index {
    /// Moves the segments of a chunk; returns whether another follows. See [`Mover`].
    pub(super) fn defrag(&mut self, chunk: usize, mover: &mut Mover<'_>) -> bool {
        let segments = self.segments.own_chunk(chunk).iter_mut();
        (segments.flat_map(|segment| &mut segment.0)).for_each(|entries| mover.move_slice(entries));
        chunk + 1 < self.segments.chunks()
    }

    /// Heap memory.
    pub(super) fn memory_bytes(&self) -> usize {
        self.memory + self.segments.memory_bytes()
    }

    #[inline]
    fn locate(&self, hash: u32) -> (usize, u32) {
        locate(self.segments.len(), hash)
    }

    /// Begins the lookup of a hash. Does not read its segment yet.
    #[inline(always)]
    pub(super) fn lookup(&self, hash: u32) -> Lookup<'_> {
        let (mut segment, mut bits) = (None, 0);
        if self.len > 0 {
            let number;
            (number, bits) = self.locate(hash);
            segment = Some(self.segments.get(number));
        }
        Lookup {
            segment,
            hash,
            bits,
        }
    }

    /// The leaves that may contain a member with this hash.
    #[inline(always)]
    pub(super) fn leaves(&self, hash: u32) -> impl Iterator<Item = u32> {
        self.lookup(hash).leaves()
    }

    /// Prefetches what a lookup of this hash reads first.
    #[inline]
    pub(super) fn prefetch(&self, hash: u32) {
        self.lookup(hash).prefetch();
    }

    fn segment_mut(&mut self, hash: u32) -> (&mut Segment, u32) {
        if self.segments.len() == 0 {
            self.segments.push(Segment::default());
        }
        let (number, bits) = self.locate(hash);
        (self.segments.get_mut(number), bits)
    }

    /// Adds an entry: a member with this hash is in this leaf.
    pub(super) fn insert(&mut self, hash: u32, leaf: u32) {
        let (segment, bits) = self.segment_mut(hash);
        let before = segment.memory_bytes();
        let at = segment.place_of(hash, bits);
        segment.insert(at, entry_of(hash, leaf));
        let after = segment.memory_bytes();
        self.memory = self.memory - before + after;
        self.len += 1;
        if self.len > self.segments.len() * MEAN_ENTRIES {
            self.split();
        }
    }

    /// The position of an entry, which must exist.
    fn find(segment: &Segment, bits: u32, hash: u32, leaf: u32) -> usize {
        let mut at = segment.place_of(hash, bits);
        while segment.entries()[at] as u32 != leaf {
            at += 1;
        }
        at
    }

    /// Removes the entry for a member with this hash in this leaf, which must exist.
    pub(super) fn remove(&mut self, hash: u32, leaf: u32) {
        let (segment, bits) = self.segment_mut(hash);
        let before = segment.memory_bytes();
        let at = Index::find(segment, bits, hash, leaf);
        segment.remove(at);
        let after = segment.memory_bytes();
        self.memory = self.memory - before + after;
        self.len -= 1;
        if self.segments.len() > 1 && self.len < self.segments.len() * MEAN_ENTRIES / 3 {
            self.join();
        }
    }

    /// Updates the entry of a member that moved to another leaf.
    pub(super) fn replace(&mut self, hash: u32, from: u32, to: u32) {
        let (segment, bits) = self.segment_mut(hash);
        let at = Index::find(segment, bits, hash, from);
        if let Some(words) = &mut segment.0 {
            make_mut_slice(words)[1 + at] = entry_of(hash, to);
        }
    }

    /// Splits the next segment in turn.
    #[cold]
    fn split(&mut self) {
        let count = self.segments.len();
        let level = count.ilog2();
        if level >= 31 {
            return;
        }
        let segment = self.segments.get_mut(count - (1 << level));
        let entries = segment.entries();
        let cut = entries.partition_point(|entry| hash_of(*entry) >> (31 - level) & 1 == 0);
        let (low, high) = entries.split_at(cut);
        let (low, high) = (Segment::of(low), Segment::of(high));
        self.memory -= segment.memory_bytes();
        self.memory += low.memory_bytes() + high.memory_bytes();
        *segment = low;
        self.segments.push(high);
    }

    /// Merges the last segment with the one that it was split from.
    #[cold]
    fn join(&mut self) {
        let Some(last) = self.segments.pop() else {
            return;
        };
        let count = self.segments.len();
        let segment = self.segments.get_mut(count - (1 << count.ilog2()));
        let mut entries: smallvec::SmallVec<u64, 128> = smallvec::SmallVec::from(segment.entries());
        entries.extend_from_slice_copy(last.entries());
        self.memory -= segment.memory_bytes() + last.memory_bytes();
        *segment = Segment::of(&entries);
        self.memory += segment.memory_bytes();
    }

    /// The (hash, leaf) pairs from `hash` to the end of its segment, in hash order, and the smallest hash of the next
    /// segment, if there is one.
    pub(super) fn run(&self, hash: u32) -> (impl Iterator<Item = (u32, u32)>, Option<u32>) {
        let (mut entries, mut end): (&[u64], Option<u32>) = (&[], None);
        if self.len > 0 {
            let (number, bits) = self.locate(hash);
            let segment = self.segments.get(number);
            entries = &segment.entries()[segment.place_of(hash, bits)..];
            let last = hash | u32::MAX.checked_shr(bits).unwrap_or(0);
            end = last.checked_add(1);
        }
        let pairs = entries.iter().map(|entry| (hash_of(*entry), *entry as u32));
        (pairs, end)
    }

    /// Frees about `budget` segments; returns whether everything is freed.
    pub(super) fn free_step(&mut self, budget: &mut usize) -> bool {
        (self.len, self.memory) = (0, 0);
        self.segments.free_step(budget)
    }

    /// Checks the consistency.
    pub(super) fn invariants(&self) {
        let (mut len, mut memory) = (0, 0);
        for (number, segment) in self.segments.iter().enumerate() {
            let entries = segment.entries();
            assert!(entries.is_sorted_by_key(|entry| hash_of(*entry)));
            for entry in entries {
                let (own, bits) = self.locate(hash_of(*entry));
                assert_eq!(own, number);
                assert!(hash_of(entries[0] ^ *entry).leading_zeros() >= bits);
            }
            len += entries.len();
            memory += segment.memory_bytes();
        }
        self.segments.invariants();
        assert_eq!((self.len, self.memory), (len, memory));
    }

    /// Number of entries.
    pub(super) fn len(&self) -> usize {
        self.len
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::collections::BTreeSet;
    use alloc::vec::Vec;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn index_behaves_like_a_set(ops in prop::collection::vec((0u8..8, any::<u16>(), any::<u16>()), 1..60)) {
            let (mut index, mut model) = (Index::default(), BTreeSet::new());
            // A permutation of 32-bit numbers, which distributes a few numbers over all hashes.
            let spread = |n: u32| n.wrapping_mul(0x9E37_79B1) ^ n >> 7;
            for (what, from, n) in ops {
                for i in 0..u32::from(n % 500) {
                    let (hash, leaf) = (spread(u32::from(from) % 4000 + i), i % 3);
                    match what {
                        0..4 => if model.insert((hash, leaf)) { index.insert(hash, leaf) },
                        4..7 => if model.remove(&(hash, leaf)) { index.remove(hash, leaf) },
                        _ => if model.contains(&(hash, leaf)) && model.insert((hash, 7)) {
                            model.remove(&(hash, leaf));
                            index.replace(hash, leaf, 7);
                        },
                    }
                    let mut leaves: Vec<u32> = index.leaves(hash).collect();
                    leaves.sort_unstable();
                    prop_assert!(leaves.into_iter().eq(model.range((hash, 0)..=(hash, u32::MAX)).map(|e| e.1)));
                }
                index.invariants();
                let (mut all, mut next) = (Vec::new(), Some(0));
                while let Some(at) = next {
                    let (pairs, end) = index.run(at);
                    all.extend(pairs);
                    next = end;
                }
                prop_assert!(all.is_sorted_by_key(|pair| pair.0));
                all.sort_unstable();
                prop_assert!(all.iter().eq(&model));
            }
        }
    }
}
