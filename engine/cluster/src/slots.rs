//! The table with the owner of each of the 16384 slots.

use super::node::NodeKey;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::ops::Range;
use reprise_value::slot::SLOTS;
pub use reprise_value::slot_set::SlotSet;
pub(crate) use reprise_value::slot_set::{BITMAP, Bitmap, bit};

/// The owner of each slot, and the slots that this node is migrating or importing.
#[derive(Clone, Debug)]
pub struct SlotTable {
    owner: Vec<Option<NodeKey>>,
    /// Slots whose owner does not claim them any more. The owner stays in the table, so that clients are redirected
    /// instead of refused, but any node may claim them.
    pub unclaimed: SlotSet,
    /// Our slots that are migrating to another node.
    pub migrating: BTreeMap<u16, NodeKey>,
    /// Other nodes' slots that we are importing.
    pub importing: BTreeMap<u16, NodeKey>,
}

impl SlotTable {
    /// No slot has an owner.
    pub fn new() -> SlotTable {
        SlotTable {
            owner: alloc::vec![None; usize::from(SLOTS)],
            unclaimed: SlotSet::new(),
            migrating: BTreeMap::new(),
            importing: BTreeMap::new(),
        }
    }

    /// The owner of a slot.
    #[inline]
    pub fn owner(&self, slot: u16) -> Option<NodeKey> {
        self.owner.get(usize::from(slot)).copied().flatten()
    }

    /// Changes only this table; [`super::nodes::Nodes::assign`] also updates the nodes' sets.
    pub(super) fn set_owner(&mut self, slots: Range<u16>, owner: Option<NodeKey>) {
        self.owner[usize::from(slots.start)..usize::from(slots.end)].fill(owner);
    }

    /// The longest start of a range whose slots have no owner.
    pub(super) fn without_owner(&self, slots: Range<u16>) -> Range<u16> {
        let mut end = slots.start;
        while end + 64 <= slots.end && self.all_have(end..end + 64, None) {
            end += 64;
        }
        let owned = (end..slots.end).find(|slot| self.owner(*slot).is_some());
        slots.start..owned.unwrap_or(slots.end)
    }

    /// Whether all these slots have this owner.
    pub(super) fn all_have(&self, slots: Range<u16>, owner: Option<NodeKey>) -> bool {
        let entries = &self.owner[usize::from(slots.start)..usize::from(slots.end)];
        // (Without an early exit the compiler compares many at once.)
        entries
            .iter()
            .fold(true, |all, entry| all & (*entry == owner))
    }

    /// Whether no node claims the slot now.
    pub fn is_unclaimed(&self, slot: u16) -> bool {
        self.owner(slot).is_none() || self.unclaimed.contains(slot)
    }
}

impl Default for SlotTable {
    fn default() -> SlotTable {
        SlotTable::new()
    }
}
