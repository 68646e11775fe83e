//! A leaf of a sorted set: up to 64 members with their scores, in order, in one reference-counted allocation.
//!
//! ```text
//! count u16 | slots u16 | data u32         number of members, capacity of the arrays, size of all members
//! tag   u8  × slots                        low byte of each member's hash
//! score f64 × slots
//! end   u32 × slots                        end of each member, relative to the first one's start
//! member …
//! ```
//!
//! The arrays are in native byte order, the header is little-endian; `slots` is a multiple of four. Searching for a
//! member compares sixteen tags at once; searching for a position uses binary search over the scores.

use super::tree::Hash;
use crate::copy_on_write::make_mut_slice;
use crate::hashtable::probe;
use crate::mover::Mover;
use crate::size_class::size_class;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cmp::Ordering;

/// Maximum number of members: one word has a bit for each.
pub(super) const MAX_ENTRIES: usize = 64;
/// Maximum size of a leaf's allocation, unless a single member needs more.
pub(super) const MAX_BYTES: usize = 2048;

const HEADER: usize = 8;
/// Size of the reference counts before the bytes.
const RC_HEADER: usize = 16;
/// Bytes per slot in the arrays.
const SLOT: usize = 13;

/// Up to 64 members with their scores, in order, in one reference-counted allocation.
#[derive(Clone, Default)]
pub(super) struct Leaf(Option<Rc<[u8]>>);

/// The arrays of a leaf, to read several members.
#[derive(Clone, Copy, Default)]
pub(super) struct Pairs<'a> {
    scores: &'a [[u8; 8]],
    ends: &'a [[u8; 4]],
    members: &'a [u8],
}

impl<'a> Pairs<'a> {
    /// Number of members.
    #[inline]
    pub(super) fn len(&self) -> usize {
        self.scores.len()
    }

    /// The score and member at index `at`, if there is one.
    #[inline(always)]
    pub(super) fn get(&self, at: usize) -> Option<(f64, &'a [u8])> {
        let score = f64::from_ne_bytes(*self.scores.get(at)?);
        let end = |at: usize| u32::from_ne_bytes(self.ends[at]) as usize;
        Some((
            score,
            &self.members[at.checked_sub(1).map_or(0, end)..end(at)],
        ))
    }
}

/// The members of a leaf that is being filled in order.
#[derive(Default)]
pub(super) struct OpenLeaf {
    hashes: Vec<Hash>,
    scores: Vec<[u8; 8]>,
    ends: Vec<[u8; 4]>,
    members: Vec<u8>,
}

impl OpenLeaf {
    /// See [`Leaf::has_room`].
    #[inline]
    pub(super) fn has_room(&self, member: usize) -> bool {
        Leaf::may_have(self.hashes.len() + 1, self.members.len() + member)
    }

    #[inline]
    pub(super) fn push(&mut self, hash: Hash, score: f64, member: &[u8]) {
        self.members.extend_from_slice(member);
        self.hashes.push(hash);
        self.scores.push(score.to_ne_bytes());
        self.ends.push((self.members.len() as u32).to_ne_bytes());
    }

    pub(super) fn hashes(&self) -> &[Hash] {
        &self.hashes
    }

    pub(super) fn to_leaf(&self) -> Leaf {
        let mut leaf = Leaf::with_room(self.hashes.len(), self.members.len());
        let (slots, bytes) = (leaf.slots(), leaf.bytes_mut());
        for (tag, hash) in bytes[HEADER..].iter_mut().zip(&self.hashes) {
            *tag = hash.tag();
        }
        for (at, array) in [
            (slots, self.scores.as_flattened()),
            (9 * slots, self.ends.as_flattened()),
            (SLOT * slots, &self.members),
        ] {
            bytes[HEADER + at..][..array.len()].copy_from_slice(array);
        }
        set_counts(bytes, self.hashes.len(), self.members.len());
        leaf
    }

    pub(super) fn clear(&mut self) {
        self.hashes.clear();
        self.scores.clear();
        self.ends.clear();
        self.members.clear();
    }
}

/// The order of (score, member) pairs. Scores are never NaN, and 0 equals −0.
#[inline]
pub(super) fn order(a: (f64, &[u8]), b: (f64, &[u8])) -> Ordering {
    a.0.partial_cmp(&b.0)
        .unwrap_or(Ordering::Equal)
        .then_with(|| a.1.cmp(b.1))
}

impl Leaf {
    /// See [`Mover`].
    pub(super) fn defrag(&mut self, mover: &mut Mover<'_>) {
        self.0.iter_mut().for_each(|bytes| mover.move_slice(bytes));
    }

    /// An empty leaf with capacity for `entries` members of `data` bytes in total, rounded up to the size class.
    fn with_room(entries: usize, data: usize) -> Leaf {
        let slots = entries.max(1).next_multiple_of(4);
        let class = size_class(RC_HEADER + HEADER + SLOT * slots + data);
        let spare = class - (RC_HEADER + HEADER + SLOT * slots + data);
        let more = spare / (SLOT + data / entries.max(1)) / 4 * 4;
        let slots = slots + more.min(MAX_ENTRIES - slots.min(MAX_ENTRIES));
        let mut bytes: Rc<[u8]> = core::iter::repeat_n(0, class - RC_HEADER).collect();
        if let Some(bytes) = Rc::get_mut(&mut bytes) {
            bytes[2..4].copy_from_slice(&(slots as u16).to_le_bytes());
        }
        Leaf(Some(bytes))
    }

    #[inline]
    fn bytes(&self) -> &[u8] {
        self.0.as_deref().unwrap_or(&[0; HEADER])
    }

    /// Mutable access to the bytes, which are copied first if a snapshot shares them.
    #[inline]
    fn bytes_mut(&mut self) -> &mut [u8] {
        make_mut_slice(self.0.get_or_insert_with(|| Rc::new([0; HEADER])))
    }

    /// Number of members.
    #[inline]
    pub(super) fn count(&self) -> usize {
        count_of(self.bytes())
    }

    #[inline]
    fn slots(&self) -> usize {
        slots_of(self.bytes())
    }

    /// Total size of the members.
    #[inline]
    fn data_len(&self) -> usize {
        data_of(self.bytes())
    }

    #[inline]
    fn scores(&self) -> &[[u8; 8]] {
        let (bytes, slots) = (self.bytes(), self.slots());
        bytes[HEADER + slots..HEADER + 9 * slots].as_chunks().0
    }

    #[inline]
    fn ends(&self) -> &[[u8; 4]] {
        let (bytes, slots) = (self.bytes(), self.slots());
        bytes[HEADER + 9 * slots..HEADER + SLOT * slots]
            .as_chunks()
            .0
    }

    #[inline]
    fn end(&self, at: usize) -> usize {
        u32::from_ne_bytes(self.ends()[at]) as usize
    }

    #[inline]
    fn start(&self, at: usize) -> usize {
        if at == 0 { 0 } else { self.end(at - 1) }
    }

    /// Size of the allocation.
    pub(super) fn memory_bytes(&self) -> usize {
        self.0.as_ref().map_or(0, |bytes| RC_HEADER + bytes.len())
    }

    /// Required size for `entries` members of `data` bytes in total.
    fn needed(entries: usize, data: usize) -> usize {
        RC_HEADER + HEADER + SLOT * entries.next_multiple_of(4) + data
    }

    /// Whether a member of this length may be added without exceeding the leaf's maximum size.
    #[inline]
    pub(super) fn has_room(&self, member: usize) -> bool {
        Leaf::may_have(self.count() + 1, self.data_len().saturating_add(member))
    }

    #[inline]
    fn may_have(entries: usize, data: usize) -> bool {
        entries == 1 || entries <= MAX_ENTRIES && Leaf::needed(entries, data) <= MAX_BYTES
    }

    /// The score at index `at`.
    #[inline]
    pub(super) fn score(&self, at: usize) -> f64 {
        f64::from_ne_bytes(self.scores()[at])
    }

    /// The member at index `at`.
    #[inline]
    pub(super) fn member(&self, at: usize) -> &[u8] {
        let slots = self.slots();
        let (ends, members) = self.bytes()[HEADER + 9 * slots..].split_at(4 * slots);
        let end = |at: usize| u32::from_ne_bytes(ends.as_chunks().0[at]) as usize;
        &members[at.checked_sub(1).map_or(0, end)..end(at)]
    }

    /// The score and member at index `at`.
    #[inline]
    pub(super) fn pair(&self, at: usize) -> (f64, &[u8]) {
        (self.score(at), self.member(at))
    }

    /// All scores and members.
    #[inline]
    pub(super) fn pairs(&self) -> Pairs<'_> {
        let (count, slots) = (self.count(), self.slots());
        let (scores, rest) = self.bytes()[HEADER + slots..].split_at(8 * slots);
        let (ends, members) = rest.split_at(4 * slots);
        Pairs {
            scores: &scores.as_chunks().0[..count],
            ends: ends.as_chunks().0,
            members,
        }
    }

    /// The [`order`] of the pair at index `at` and another. The member is read only if the scores are equal.
    #[inline]
    pub(super) fn compare(&self, at: usize, score: f64, member: &[u8]) -> Ordering {
        let by_score = self.score(at).partial_cmp(&score);
        (by_score.unwrap_or(Ordering::Equal)).then_with(|| self.member(at).cmp(member))
    }

    /// Prefetches the leaf.
    #[inline]
    pub(super) fn prefetch(&self) {
        // Four lines in each round: the loop itself would cost more than they do.
        let bytes = self.bytes();
        for round in 0..bytes.len().div_ceil(256).min(6) {
            for line in 0..4 {
                probe::prefetch_at(bytes.as_ptr().wrapping_add(256 * round + 64 * line));
            }
        }
    }

    /// The index of a member; `tag` is the low byte of its hash.
    #[inline]
    pub(super) fn find(&self, tag: u8, member: &[u8]) -> Option<usize> {
        self.tagged(tag).find(|&at| self.member(at) == member)
    }

    /// The indexes of the members with this tag.
    #[inline]
    pub(super) fn tagged(&self, tag: u8) -> impl Iterator<Item = usize> {
        let (bytes, count) = (self.bytes(), self.count());
        // The last group may extend into the scores; matches there are discarded.
        let (groups, _) = bytes[HEADER..].as_chunks::<16>();
        let mut hits = 0;
        for (group, tags) in groups.iter().take(count.div_ceil(16)).enumerate() {
            hits |= u64::from(probe::matches(tags, tag)) << (16 * group);
        }
        core::iter::from_fn(move || {
            let at = hits.trailing_zeros() as usize;
            hits &= hits.wrapping_sub(1);
            (at < count).then_some(at)
        })
    }

    /// Number of members with scores below `score`, or equal to it if `inclusive`.
    #[inline]
    pub(super) fn scores_below(&self, score: f64, inclusive: bool) -> usize {
        self.scores()[..self.count()].partition_point(|bytes| {
            let it = f64::from_ne_bytes(*bytes);
            it < score || (inclusive && it == score)
        })
    }

    /// Number of members that sort before (score, member).
    #[inline]
    pub(super) fn place_of(&self, score: f64, member: &[u8]) -> usize {
        let mut low = self.scores_below(score, false);
        if low == self.count() || self.score(low) != score {
            return low;
        }
        let mut high = self.count();
        while low < high {
            let middle = (low + high) / 2;
            if self.compare(middle, score, member).is_lt() {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        low
    }

    /// Number of members for which `before` returns true; they must come first.
    pub(super) fn members_before(&self, before: &impl Fn(&[u8]) -> bool) -> usize {
        let (mut low, mut high) = (0, self.count());
        while low < high {
            let middle = (low + high) / 2;
            if before(self.member(middle)) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        low
    }

    /// Inserts a member at index `at`.
    pub(super) fn insert(&mut self, at: usize, tag: u8, score: f64, member: &[u8]) {
        let (count, slots, data) = (self.count(), self.slots(), self.data_len());
        if count == slots || HEADER + SLOT * slots + data + member.len() > self.bytes().len() {
            let mut larger = Leaf::with_room(count + 1, data + member.len());
            larger.take(self, 0, count);
            *self = larger;
        }
        let slots = self.slots();
        let (start, base) = (self.start(at), HEADER + SLOT * slots);
        let bytes = self.bytes_mut();
        bytes.copy_within(base + start..base + data, base + start + member.len());
        bytes[base + start..base + start + member.len()].copy_from_slice(member);
        let ends = HEADER + 9 * slots;
        bytes.copy_within(ends + 4 * at..ends + 4 * count, ends + 4 * at + 4);
        bytes[ends + 4 * at..ends + 4 * at + 4].copy_from_slice(&(start as u32).to_ne_bytes());
        for end in bytes[ends + 4 * at..ends + 4 * count + 4].as_chunks_mut().0 {
            *end = (u32::from_ne_bytes(*end) + member.len() as u32).to_ne_bytes();
        }
        let scores = HEADER + slots;
        bytes.copy_within(scores + 8 * at..scores + 8 * count, scores + 8 * at + 8);
        bytes[scores + 8 * at..scores + 8 * at + 8].copy_from_slice(&score.to_ne_bytes());
        bytes.copy_within(HEADER + at..HEADER + count, HEADER + at + 1);
        bytes[HEADER + at] = tag;
        set_counts(bytes, count + 1, data + member.len());
    }

    /// Changes the score of `member`, which is at index `at`, and moves it to index `to`, counted without the member
    /// itself.
    pub(super) fn move_to(&mut self, at: usize, to: usize, score: f64, member: &[u8]) {
        let slots = self.slots();
        let (tags, rest) = self.bytes_mut()[HEADER..].split_at_mut(slots);
        let (scores, rest) = rest.split_at_mut(8 * slots);
        let (ends, members) = rest.split_at_mut(4 * slots);
        let (scores, ends) = (scores.as_chunks_mut().0, ends.as_chunks_mut().0);
        let end = |ends: &[[u8; 4]], at: usize| u32::from_ne_bytes(ends[at]) as usize;
        let (tag, len, old_end) = (tags[at], member.len(), end(ends, at));
        // The members in between move by one place towards `at`.
        let new_end = if at <= to {
            let new_end = end(ends, to);
            members.copy_within(old_end..new_end, old_end - len);
            for i in at..to {
                (tags[i], scores[i]) = (tags[i + 1], scores[i + 1]);
                ends[i] = ((end(ends, i + 1) - len) as u32).to_ne_bytes();
            }
            new_end
        } else {
            let start = to.checked_sub(1).map_or(0, |before| end(ends, before));
            members.copy_within(start..old_end - len, start + len);
            for i in (to..at).rev() {
                (tags[i + 1], scores[i + 1]) = (tags[i], scores[i]);
                ends[i + 1] = ((end(ends, i) + len) as u32).to_ne_bytes();
            }
            start + len
        };
        members[new_end - len..new_end].copy_from_slice(member);
        (tags[to], scores[to]) = (tag, score.to_ne_bytes());
        ends[to] = (new_end as u32).to_ne_bytes();
    }

    /// Removes `n` members from index `at` on.
    pub(super) fn remove(&mut self, at: usize, n: usize) {
        let (count, slots, data) = (self.count(), self.slots(), self.data_len());
        if n >= count {
            self.0 = None;
            return;
        }
        let (start, end) = (self.start(at), self.end(at + n - 1));
        let base = HEADER + SLOT * slots;
        let bytes = self.bytes_mut();
        bytes.copy_within(base + end..base + data, base + start);
        let ends = HEADER + 9 * slots;
        bytes.copy_within(ends + 4 * (at + n)..ends + 4 * count, ends + 4 * at);
        for it in bytes[ends + 4 * at..ends + 4 * (count - n)]
            .as_chunks_mut()
            .0
        {
            *it = (u32::from_ne_bytes(*it) - (end - start) as u32).to_ne_bytes();
        }
        let scores = HEADER + slots;
        bytes.copy_within(scores + 8 * (at + n)..scores + 8 * count, scores + 8 * at);
        bytes.copy_within(HEADER + at + n..HEADER + count, HEADER + at);
        set_counts(bytes, count - n, data - (end - start));
        self.shrink();
    }

    /// Moves to a smaller allocation when half of the current one is unused.
    fn shrink(&mut self) {
        let (count, data) = (self.count(), self.data_len());
        let (needed, half) = (Leaf::needed(count, data), self.memory_bytes() / 2);
        if needed <= half && size_class(needed) <= half {
            let mut smaller = Leaf::with_room(count, data);
            smaller.take(self, 0, count);
            *self = smaller;
        }
    }

    /// Appends the members `from..to` of `other`. There must be enough room.
    fn take(&mut self, other: &Leaf, from: usize, to: usize) {
        if from == to {
            return;
        }
        let (count, slots, data) = (self.count(), self.slots(), self.data_len());
        let (more, theirs) = (to - from, other.slots());
        let (start, end) = (other.start(from), other.end(to - 1));
        let (source, base) = (other.bytes(), HEADER + SLOT * theirs);
        let bytes = self.bytes_mut();
        let at = HEADER + SLOT * slots + data;
        bytes[at..at + end - start].copy_from_slice(&source[base + start..base + end]);
        bytes[HEADER + count..HEADER + count + more]
            .copy_from_slice(&source[HEADER + from..HEADER + to]);
        let (at, base) = (HEADER + slots, HEADER + theirs);
        bytes[at + 8 * count..at + 8 * (count + more)]
            .copy_from_slice(&source[base + 8 * from..base + 8 * to]);
        let at = HEADER + 9 * slots;
        let new = bytes[at + 4 * count..at + 4 * (count + more)]
            .as_chunks_mut()
            .0;
        for (new, old) in new.iter_mut().zip(&other.ends()[from..to]) {
            let end = u32::from_ne_bytes(*old) - start as u32 + data as u32;
            *new = end.to_ne_bytes();
        }
        set_counts(bytes, count + more, data + end - start);
    }

    /// The index that splits the members' total size in half.
    pub(super) fn middle(&self) -> usize {
        let count = self.count();
        let half = (SLOT * count + self.data_len()) / 2;
        let cut = (1..count).find(|&at| SLOT * at + self.start(at) >= half);
        cut.unwrap_or(count - 1)
    }

    /// Keeps the first `at` members and returns the others.
    pub(super) fn split_off(&mut self, at: usize) -> Leaf {
        let (count, data) = (self.count(), self.data_len());
        let (mut left, mut right) = (
            Leaf::with_room(at, self.start(at)),
            Leaf::with_room(count - at, data - self.start(at)),
        );
        left.take(self, 0, at);
        right.take(self, at, count);
        *self = left;
        right
    }

    /// Merges two adjacent leaves, unless the result would soon have to split again.
    pub(super) fn joined(&self, next: &Leaf) -> Option<Leaf> {
        let entries = self.count() + next.count();
        let data = self.data_len() + next.data_len();
        if entries > MAX_ENTRIES * 3 / 4 || Leaf::needed(entries, data) > MAX_BYTES * 3 / 4 {
            return None;
        }
        let mut both = Leaf::with_room(entries, data);
        both.take(self, 0, self.count());
        both.take(next, 0, next.count());
        Some(both)
    }

    /// Whether the leaf is small enough to be merged with a neighbour.
    pub(super) fn is_small(&self) -> bool {
        let count = self.count();
        count < MAX_ENTRIES / 4 && Leaf::needed(count, self.data_len()) < MAX_BYTES / 4
    }

    /// Checks the consistency; `tag_of` computes a member's tag.
    pub(super) fn invariants(&self, tag_of: impl Fn(&[u8]) -> u8) {
        let count = self.count();
        assert!(count <= self.slots() && self.slots().is_multiple_of(4));
        assert!(HEADER + SLOT * self.slots() + self.data_len() <= self.bytes().len());
        assert_eq!(self.start(count), self.data_len());
        for at in 0..count {
            let (score, member) = self.pair(at);
            assert!(!score.is_nan() && self.start(at) <= self.end(at));
            assert_eq!(self.bytes()[HEADER + at], tag_of(member));
            assert_eq!(self.find(tag_of(member), member), Some(at));
            if at > 0 {
                assert!(order(self.pair(at - 1), (score, member)).is_lt());
            }
        }
    }
}

/// The header; 0 for an empty leaf without an allocation.
#[inline]
fn header(bytes: &[u8]) -> u64 {
    bytes
        .first_chunk()
        .map_or(0, |header| u64::from_le_bytes(*header))
}

#[inline]
fn count_of(bytes: &[u8]) -> usize {
    usize::from(header(bytes) as u16)
}

#[inline]
fn slots_of(bytes: &[u8]) -> usize {
    usize::from((header(bytes) >> 16) as u16)
}

#[inline]
fn data_of(bytes: &[u8]) -> usize {
    (header(bytes) >> 32) as usize
}

#[inline]
fn set_counts(bytes: &mut [u8], count: usize, data: usize) {
    bytes[..2].copy_from_slice(&(count as u16).to_le_bytes());
    bytes[4..8].copy_from_slice(&(data as u32).to_le_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;
    use proptest::prelude::*;

    proptest! {
        /// Inserting, moving and removing as on a sorted vector.
        #[test]
        fn leaf_behaves_like_a_sorted_vec(ops in prop::collection::vec((0u8..6, 0u8..40, -3i32..4), 1..200)) {
            let (mut leaf, mut model) = (Leaf::default(), Vec::<(f64, Vec<u8>)>::new());
            let name = |n: u8| alloc::vec![n; usize::from(n % 9)];
            for (what, n, score) in ops {
                let (member, score) = ([&[n][..], &name(n)].concat(), f64::from(score));
                let found = model.iter().position(|m| m.1 == member);
                prop_assert_eq!(leaf.find(n, &member), found);
                match found {
                    Some(at) if what < 3 => {
                        model.remove(at);
                        let to = model.partition_point(|m| order((m.0, &m.1), (score, &member)).is_lt());
                        leaf.move_to(at, to, score, &member);
                        model.insert(to, (score, member));
                    }
                    Some(at) => {
                        let n = usize::from(what - 2).min(model.len() - at);
                        model.drain(at..at + n);
                        leaf.remove(at, n);
                    }
                    None => {
                        let at = leaf.place_of(score, &member);
                        leaf.insert(at, n, score, &member);
                        model.insert(at, (score, member));
                    }
                }
                leaf.invariants(|member| member[0]);
                prop_assert!((0..leaf.count()).map(|at| leaf.pair(at)).eq(model.iter().map(|m| (m.0, &m.1[..]))));
                if model.len() > 1 {
                    let mut left = leaf.clone();
                    let right = left.split_off(leaf.middle());
                    left.invariants(|member| member[0]);
                    right.invariants(|member| member[0]);
                    if let Some(both) = left.joined(&right) {
                        both.invariants(|member| member[0]);
                        prop_assert!((0..both.count()).map(|at| both.pair(at)).eq(model.iter().map(|m| (m.0, &m.1[..]))));
                    }
                }
            }
        }
    }
}
