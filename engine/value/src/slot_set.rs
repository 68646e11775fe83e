//! Sets of cluster slots.

use super::slot::SLOTS;
use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Write as _;
use core::ops::Range;

/// Bytes of a bitmap of all slots.
pub const BITMAP: usize = SLOTS as usize / 8;

/// A bitmap of all slots, as in packets: slot `n` is bit `n % 8` of byte `n / 8`.
pub type Bitmap = [u8; BITMAP];

/// Whether a bitmap contains a slot.
pub fn bit(map: &Bitmap, slot: u16) -> bool {
    map.get(usize::from(slot / 8))
        .is_some_and(|byte| byte & (1 << (slot % 8)) != 0)
}

fn count(map: &Bitmap) -> u16 {
    let words = map.as_chunks().0.iter();
    let ones: u64 = words
        .map(|word| u64::from(u64::from_le_bytes(*word).count_ones()))
        .sum();
    ones as u16
}

/// A set of slots that stores its size.
#[derive(Clone, PartialEq, Eq)]
pub struct SlotSet {
    bits: Box<Bitmap>,
    len: u16,
}

impl SlotSet {
    /// The empty set.
    pub fn new() -> SlotSet {
        SlotSet {
            bits: Box::new([0; BITMAP]),
            len: 0,
        }
    }

    /// The set of the slots in a bitmap.
    pub fn from_bitmap(bits: &Bitmap) -> SlotSet {
        SlotSet {
            bits: Box::new(*bits),
            len: count(bits),
        }
    }

    /// The set as a bitmap.
    pub fn bitmap(&self) -> &Bitmap {
        &self.bits
    }

    /// The number of slots.
    pub fn len(&self) -> u16 {
        self.len
    }

    /// Whether the set is empty.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Whether the set contains a slot.
    pub fn contains(&self, slot: u16) -> bool {
        bit(&self.bits, slot)
    }

    /// Adds a slot; false if it was in the set already.
    pub fn insert(&mut self, slot: u16) -> bool {
        let new = slot < SLOTS && !self.contains(slot);
        if new {
            self.bits[usize::from(slot / 8)] |= 1 << (slot % 8);
            self.len += 1;
        }
        new
    }

    /// Removes a slot; false if it was not in the set.
    pub fn remove(&mut self, slot: u16) -> bool {
        let there = self.contains(slot);
        if there {
            self.bits[usize::from(slot / 8)] &= !(1 << (slot % 8));
            self.len -= 1;
        }
        there
    }

    /// Adds a range of slots.
    pub fn insert_range(&mut self, slots: Range<u16>) {
        self.change_range(slots, |word, mask| word | mask);
    }

    /// Removes a range of slots.
    pub fn remove_range(&mut self, slots: Range<u16>) {
        if !self.is_empty() {
            self.change_range(slots, |word, mask| word & !mask);
        }
    }

    fn change_range(&mut self, slots: Range<u16>, change: impl Fn(u64, u64) -> u64) {
        let (mut at, end) = (slots.start, slots.end.min(SLOTS));
        let words = self.bits.as_chunks_mut().0;
        while at < end {
            let width = (64 - at % 64).min(end - at);
            let word = &mut words[usize::from(at / 64)];
            let before = u64::from_le_bytes(*word);
            let after = change(before, u64::MAX >> (64 - width) << (at % 64));
            *word = after.to_le_bytes();
            self.len = self.len + after.count_ones() as u16 - before.count_ones() as u16;
            at += width;
        }
    }

    /// The longest start of a range whose slots are all in the set, or all not.
    pub fn alike(&self, slots: Range<u16>) -> Range<u16> {
        let inverse = if self.contains(slots.start) { !0 } else { 0 };
        let (mut at, words) = (slots.start, self.bits.as_chunks().0);
        while at < slots.end {
            let others = (u64::from_le_bytes(words[usize::from(at / 64)]) ^ inverse) >> (at % 64);
            if others != 0 {
                return slots.start..slots.end.min(at + others.trailing_zeros() as u16);
            }
            at += 64 - at % 64;
        }
        slots
    }

    /// Removes the slots that are not in `other`.
    pub fn intersect(&mut self, other: &SlotSet) {
        self.combine(other, |ours, theirs| ours & theirs);
    }

    /// Removes the slots of another set.
    pub fn subtract(&mut self, other: &SlotSet) {
        if !self.is_empty() && !other.is_empty() {
            self.combine(other, |ours, theirs| ours & !theirs);
        }
    }

    /// Adds the slots of another set.
    pub fn unite(&mut self, other: &SlotSet) {
        if !other.is_empty() {
            self.combine(other, |ours, theirs| ours | theirs);
        }
    }

    fn combine(&mut self, other: &SlotSet, bits: impl Fn(u8, u8) -> u8) {
        for (ours, theirs) in self.bits.iter_mut().zip(other.bitmap()) {
            *ours = bits(*ours, *theirs);
        }
        self.len = count(&self.bits);
    }

    /// Whether another set has all of these slots.
    pub fn is_subset(&self, other: &SlotSet) -> bool {
        let pairs = self.bits.iter().zip(other.bitmap());
        pairs.fold(0, |extra, (ours, theirs)| extra | (ours & !theirs)) == 0
    }

    /// Whether another set has any of these slots.
    pub fn overlaps(&self, other: &SlotSet) -> bool {
        let pairs = self.bits.iter().zip(other.bitmap());
        pairs.fold(0, |both, (ours, theirs)| both | (ours & theirs)) != 0
    }

    /// Reads slots and ranges with spaces between them, as in CLUSTER NODES.
    pub fn parse(text: &[u8]) -> Option<SlotSet> {
        let slot = |text: &str| text.parse().ok().filter(|slot| *slot < SLOTS);
        let (mut slots, mut next) = (SlotSet::new(), 0);
        for range in core::str::from_utf8(text).ok()?.split_ascii_whitespace() {
            let (first, last) = range.split_once('-').unwrap_or((range, range));
            let (first, last) = (slot(first)?, slot(last)?);
            // (In order, so that no text takes longer than all slots once.)
            if first < next || last < first {
                return None;
            }
            slots.insert_range(first..last + 1);
            next = last + 1;
        }
        Some(slots)
    }

    /// The ranges as `first-last`, with spaces between them.
    pub fn text(&self) -> String {
        let range = |(first, last)| alloc::format!("{first}-{last}");
        let ranges: Vec<String> = self.ranges().into_iter().map(range).collect();
        ranges.join(" ")
    }

    /// The slots, in order.
    pub fn iter(&self) -> impl Iterator<Item = u16> + '_ {
        self.runs().flatten()
    }

    /// The ranges of consecutive slots, in order.
    pub fn runs(&self) -> impl Iterator<Item = Range<u16>> + '_ {
        let (mut at, mut left) = (0, self.len);
        core::iter::from_fn(move || {
            if left == 0 {
                return None;
            }
            if !self.contains(at) {
                at = self.alike(at..SLOTS).end;
            }
            let run = self.alike(at..SLOTS);
            (at, left) = (run.end, left - (run.end - run.start));
            Some(run)
        })
    }

    /// The ranges of consecutive slots: first and last of each.
    pub fn ranges(&self) -> Vec<(u16, u16)> {
        self.runs().map(|run| (run.start, run.end - 1)).collect()
    }

    /// Appends the ranges as in CLUSTER NODES, each after a space.
    pub fn write_ranges(&self, text: &mut String) {
        for (first, last) in self.ranges() {
            let _ = if first == last {
                write!(text, " {first}")
            } else {
                write!(text, " {first}-{last}")
            };
        }
    }
}

impl Extend<u16> for SlotSet {
    fn extend<I: IntoIterator<Item = u16>>(&mut self, slots: I) {
        for slot in slots {
            self.insert(slot);
        }
    }
}

impl FromIterator<u16> for SlotSet {
    fn from_iter<I: IntoIterator<Item = u16>>(slots: I) -> SlotSet {
        let mut set = SlotSet::new();
        set.extend(slots);
        set
    }
}

impl Default for SlotSet {
    fn default() -> SlotSet {
        SlotSet::new()
    }
}

impl core::fmt::Debug for SlotSet {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        let mut text = String::new();
        self.write_ranges(&mut text);
        write!(f, "{{{}}}", text.trim_start())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::collections::BTreeSet;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn slot_sets_behave_like_sets(ops in proptest::collection::vec((any::<bool>(), 0u16..SLOTS), 0..300)) {
            let mut set = SlotSet::new();
            let mut model = BTreeSet::new();
            for (insert, slot) in ops {
                if insert {
                    prop_assert_eq!(set.insert(slot), model.insert(slot));
                } else {
                    prop_assert_eq!(set.remove(slot), model.remove(&slot));
                }
            }
            prop_assert_eq!(usize::from(set.len()), model.len());
            prop_assert_eq!(set.iter().collect::<Vec<_>>(), model.iter().copied().collect::<Vec<_>>());
            let from_ranges: BTreeSet<u16> = set.ranges().into_iter().flat_map(|(a, b)| a..=b).collect();
            prop_assert_eq!(from_ranges, model);
            prop_assert_eq!(SlotSet::from_bitmap(set.bitmap()), set);
        }
    }

    proptest! {
        #[test]
        fn ranges_act_like_their_slots(ops in proptest::collection::vec((any::<bool>(), 0u16..SLOTS, 0u16..300), 0..60)) {
            let (mut set, mut model) = (SlotSet::new(), SlotSet::new());
            for (insert, first, len) in ops {
                // (Many near the last slot, and so near each other.)
                let first = if len % 2 == 0 { first } else { SLOTS - 1 - first % 400 };
                let slots = first..(first + len).min(SLOTS);
                let alike = slots.clone().take_while(|slot| set.contains(*slot) == set.contains(first));
                prop_assert_eq!(set.alike(slots.clone()).len(), alike.count());
                if insert {
                    set.insert_range(slots.clone());
                    model.extend(slots);
                } else {
                    set.remove_range(slots.clone());
                    slots.for_each(|slot| _ = model.remove(slot));
                }
                prop_assert!(set == model);
            }
            prop_assert!(set.iter().eq((0..SLOTS).filter(|slot| model.contains(*slot))));
        }
    }

    #[test]
    fn ranges_include_the_first_and_last_slot() {
        let mut set = SlotSet::new();
        for slot in [0, 1, 2, 7, 16382, 16383] {
            set.insert(slot);
        }
        assert_eq!(set.ranges(), [(0, 2), (7, 7), (16382, 16383)]);
        let mut text = String::new();
        set.write_ranges(&mut text);
        assert_eq!(text, " 0-2 7 16382-16383");
        assert!(!set.insert(SLOTS), "beyond the last slot");
        for slot in (60..200).chain(256..320) {
            set.insert(slot);
        }
        assert_eq!(set.ranges()[2..4], [(60, 199), (256, 319)]);
    }
}
