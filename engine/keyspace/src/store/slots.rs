//! The store in cluster mode: the size of each slot, its keys, and slots whose keys are hidden.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use super::Store;
use crate::value::slot::{SLOTS, slot_of};

/// In cluster mode a hash, and so a position in a table, has the slot above this many bits.
pub const SLOT_SHIFT: u32 = 50;

/// How much of a slot is in one database.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SlotSize {
    /// The number of keys.
    pub keys: usize,
    /// The memory of their entries and values.
    pub bytes: usize,
}

/// This many slots are counted in one allocation.
const PAGE_SLOTS: usize = 128;

type Page = [SlotSize; PAGE_SLOTS];

/// The sizes of all slots in one database, in pages that are made for their first key. Empty outside of cluster mode.
#[derive(Debug, Default)]
pub(super) struct SlotSizes(Vec<Option<Box<Page>>>);

impl SlotSizes {
    /// Counts a new key, in cluster mode.
    pub(crate) fn add(&mut self, hash: u64, bytes: usize) {
        if self.0.is_empty() {
            self.0 = vec![None; usize::from(SLOTS) / PAGE_SLOTS];
        }
        let slot = (hash >> SLOT_SHIFT) as usize;
        let page = self.0[slot / PAGE_SLOTS]
            .get_or_insert_with(|| Box::new([SlotSize::default(); PAGE_SLOTS]));
        let size = &mut page[slot % PAGE_SLOTS];
        size.keys += 1;
        size.bytes += bytes;
    }

    #[inline]
    fn of_hash(&mut self, hash: u64) -> Option<&mut SlotSize> {
        let slot = (hash >> SLOT_SHIFT) as usize;
        Some(&mut self.0.get_mut(slot / PAGE_SLOTS)?.as_mut()?[slot % PAGE_SLOTS])
    }

    /// The memory of a key has changed.
    #[inline]
    pub(crate) fn resize(&mut self, hash: u64, before: usize, after: usize) {
        if let Some(size) = self.of_hash(hash) {
            size.bytes = size.bytes + after - before;
        }
    }

    /// A key was removed.
    #[inline]
    pub(crate) fn remove(&mut self, hash: u64, bytes: usize) {
        if let Some(size) = self.of_hash(hash) {
            size.keys -= 1;
            size.bytes -= bytes;
        }
    }

    fn of(&self, slot: u16) -> SlotSize {
        let (page, at) = (
            usize::from(slot) / PAGE_SLOTS,
            usize::from(slot) % PAGE_SLOTS,
        );
        let page = self.0.get(page).and_then(Option::as_ref);
        page.map(|page| page[at]).unwrap_or_default()
    }

    /// The slots for which something is counted, in order.
    fn counted(&self) -> impl Iterator<Item = (u16, SlotSize)> {
        let pages = (0..).step_by(PAGE_SLOTS).zip(&self.0);
        let pages =
            pages.filter_map(|(first, page)| Some((first..).zip(page.as_ref()?.iter().copied())));
        pages
            .flatten()
            .filter(|(_, size)| size.keys | size.bytes != 0)
    }

    /// Whether both count the same.
    pub(crate) fn agrees_with(&self, other: &SlotSizes) -> bool {
        self.0 == other.0 || self.counted().eq(other.counted())
    }
}

/// A bit for each slot, as in the packets of the cluster bus.
pub type SlotBits = [u8; SLOTS as usize / 8];

/// Whether a slot's bit is set.
#[inline]
pub(super) fn has_slot(bits: &SlotBits, slot: u16) -> bool {
    bits[usize::from(slot / 8)] & (1 << (slot % 8)) != 0
}

impl Store {
    /// Hides the keys of these slots, which are on their way here or away: clients cannot list or count them, and they
    /// neither expire nor are evicted.
    pub fn hide_slots(&mut self, slots: Option<&SlotBits>) {
        self.hidden = slots.map(|bits| Box::new(*bits));
    }

    /// Whether the key with this hash is [hidden](Store::hide_slots).
    #[inline]
    pub fn hides_hash(&self, hash: u64) -> bool {
        (self.hidden.as_ref()).is_some_and(|bits| has_slot(bits, (hash >> SLOT_SHIFT) as u16))
    }

    /// Whether a key is [hidden](Store::hide_slots).
    #[inline]
    pub fn hides(&self, key: &[u8]) -> bool {
        self.hidden.is_some() && self.hides_hash(u64::from(slot_of(key)) << SLOT_SHIFT)
    }

    /// The number of keys in a database that are not hidden.
    pub(crate) fn visible_len(&self, db: usize) -> usize {
        let database = &self.databases[db];
        if self.hidden.is_none() {
            return database.len();
        }
        let sizes = database.slots.counted();
        let hidden = sizes.filter(|(slot, _)| self.hides_hash(u64::from(*slot) << SLOT_SHIFT));
        database.len() - hidden.map(|(_, size)| size.keys).sum::<usize>()
    }

    /// A key of the first slot from `from` on that has one and is not hidden, or else of the first such slot of all.
    pub(crate) fn visible_key(&self, db: usize, from: u16) -> Option<Vec<u8>> {
        let mut slots = (from..SLOTS).chain(0..from);
        let slot = slots.find(|&slot| {
            self.slot_size_in(db, slot) > 0 && !self.hides_hash(u64::from(slot) << SLOT_SHIFT)
        })?;
        self.some_slot_keys(db, slot, 1).pop()
    }

    /// The keys and memory of a cluster slot, in all databases.
    pub fn slot_usage(&self, slot: u16) -> SlotSize {
        let sizes = self.databases.iter().map(|d| d.slots.of(slot));
        sizes.fold(SlotSize::default(), |sum, size| SlotSize {
            keys: sum.keys + size.keys,
            bytes: sum.bytes + size.bytes,
        })
    }

    /// The cluster slots that have keys in any database, in order.
    pub fn slots_with_keys(&self) -> Vec<u16> {
        let sizes = self.databases.iter().flat_map(|d| d.slots.counted());
        let mut slots: Vec<u16> = sizes.map(|(slot, _)| slot).collect();
        slots.sort_unstable();
        slots.dedup();
        slots
    }

    /// Number of keys in a cluster slot, in all databases.
    pub fn slot_size(&self, slot: u16) -> usize {
        self.slot_usage(slot).keys
    }

    /// Number of keys in a cluster slot, in one database.
    pub fn slot_size_in(&self, db: usize, slot: u16) -> usize {
        self.databases[db].slots.of(slot).keys
    }

    /// Up to `most` keys of a cluster slot, at a cost that does not depend on the size of the slot.
    pub fn some_slot_keys(&self, db: usize, slot: u16, most: usize) -> Vec<Vec<u8>> {
        let most = most.min(self.slot_size_in(db, slot));
        let mut keys = Vec::new();
        let mut at = Some(u64::from(slot) << SLOT_SHIFT);
        while let Some(position) = at.filter(|_| keys.len() < most) {
            at = self.databases[db].table.walk(position, |_, entry| {
                if slot_of(entry.key()) == slot {
                    keys.push(entry.key().to_vec());
                }
            });
        }
        keys.truncate(most);
        keys
    }
}
