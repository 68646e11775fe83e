//! The keys of slots that a primary has lost to a newer claim.
//!
//! They are deleted, here and on the replicas, if the new owner is of another shard. One of our shard may have been elected
//! without them, so that ours are the only copy. We may hear of its claim from a third node,
//! and not know its shard, or only the one that it had before. So in doubt the keys stay until that node names its shard.

use super::bus::{Extension, Header, MessageFlags};
use super::ledger::Stage;
use super::node::NodeKey;
use super::slots::SlotSet;
use super::{Cluster, Decision};
use alloc::vec::Vec;

impl Cluster {
    /// We have lost slots to `owner`. `is_first`: it had none before, as far as we know.
    pub(super) fn give_up_keys(&mut self, owner: NodeKey, is_first: bool, slots: Vec<u16>) {
        if slots.is_empty() || self.are_of_one_shard(self.nodes.my_key(), owner) {
            return;
        }
        let node = self.nodes.node(owner);
        let is_in_doubt = is_first || node.shard.is_none() || self.kept_slots.overlaps(&node.slots);
        match is_in_doubt {
            true => self.kept_slots.extend(slots),
            false => self.decide(Decision::DeleteSlotKeys { slots }),
        }
    }

    /// The slots whose keys stay until their owner has named its shard.
    pub fn kept_slots(&self) -> &SlotSet {
        &self.kept_slots
    }

    /// After a restart no shard's name is known. So the keys of these slots of other nodes wait, too, and of those that we
    /// have offered.
    pub fn keep_loaded_keys(&mut self, foreign: &[u16]) {
        let mut slots = self.moves.ledger.slots_in(Stage::Offered);
        slots.subtract(&self.nodes.me().slots);
        slots.extend(foreign.iter().copied());
        self.kept_slots.unite(&slots);
    }

    /// After a ping: decides on the keys that we have kept of its sender's slots.
    pub(super) fn decide_on_kept_keys(
        &mut self,
        sender: NodeKey,
        header: &Header<'_>,
        extensions: &[Extension<'_>],
    ) {
        let node = self.nodes.get(sender);
        let Some(node) = node.filter(|node| self.kept_slots.overlaps(&node.slots)) else {
            return;
        };
        // A packet from before the claim may name a shard that its sender has left since.
        if header.config_epoch < node.config_epoch {
            return;
        }
        // (Redis 7.0 names no shard.)
        let is_named = extensions.iter().any(|e| matches!(e, Extension::Shard(_)));
        if node.has_said(MessageFlags::REPRISE) && !is_named {
            return;
        }
        let mut slots = self.kept_slots.clone();
        slots.intersect(&node.slots);
        self.kept_slots.subtract(&slots);
        let is_coming_back = |slot: &u16| {
            let record = self.moves.ledger.of_slot(*slot);
            self.nodes.slots.importing.contains_key(slot)
                || record.is_some_and(|r| matches!(r.stage, Stage::Importing | Stage::Taken))
        };
        let slots: Vec<u16> = slots.iter().filter(|slot| !is_coming_back(slot)).collect();
        if !slots.is_empty() && !self.are_of_one_shard(self.nodes.my_key(), sender) {
            self.decide(Decision::DeleteSlotKeys { slots });
        }
    }
}
