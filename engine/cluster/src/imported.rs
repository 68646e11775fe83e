//! Slots that an operator has recently given to this node, until their old owner knows of it.
//!
//! They come by the end of an import, or by DELSLOTS and ADDSLOTS, as `redis-cli --cluster fix` sends them. If the old
//! owner took a new epoch just before, its claim looks newer than ours. Then we take a newer epoch: otherwise we would
//! delete the keys, and nobody would own the slot once the old owner is told to give it up, too.
//!
//! They are kept in nodes.conf, on a line of their own that other servers and older releases skip:
//!
//! ```text
//! vars importedFrom-<name> <first>-<last>[,<first>-<last>]… …
//! ```

use super::Cluster;
use super::deferred::Deferred;
use super::ledger::Stage;
use super::node::{NodeId, NodeKey};
use super::slots::SlotSet;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Write as _;
use reprise_base::{LogLevel, Now};

const VARIABLE: &str = "importedFrom-";

/// For each slot its old owner, and a time (monotonic milliseconds): that node may not know of the move until it has
/// answered a ping that was sent after that time.
pub(super) type Imported = BTreeMap<u16, (NodeKey, u64)>;

impl Cluster {
    /// Remembers that an operator has given us a slot of `old_owner`.
    pub(super) fn note_import(&mut self, now: Now, slot: u16, old_owner: NodeKey) {
        let until = now.mono_ms() + self.settings.node_timeout_ms * 2;
        self.imported.insert(slot, (old_owner, until));
    }

    /// Whether an operator has given us this slot of `claimant` or of the node that it has replaced, and we have not
    /// offered it to anybody since.
    pub(super) fn has_just_imported(&self, slot: u16, claimant: NodeKey) -> bool {
        let record = self.moves.ledger.of_slot(slot);
        // (An old owner that has no slots left may have joined our shard.)
        let is_heir = |from| {
            self.are_of_one_shard(from, claimant)
                && !self.are_of_one_shard(self.nodes.my_key(), claimant)
        };
        (self.imported.get(&slot)).is_some_and(|(from, _)| *from == claimant || is_heir(*from))
            && record.is_none_or(|record| record.stage != Stage::Offered)
    }

    /// Takes a new epoch to keep a slot that an operator gave us, if its old owner's claim looks newer. That epoch counts
    /// for all our slots, so it waits until we know that we have not been replaced.
    pub(super) fn keep_imported_slot(&mut self) {
        let is_ready = self.is_up_to_date() || self.imported.is_empty();
        let contested = self.contested_import.take_if(|_| is_ready);
        let Some(slot) = contested.filter(|_| !self.imported.is_empty()) else {
            return;
        };
        let epoch = self.take_next_epoch();
        let text = format!("configEpoch set to {epoch}, since slot {slot} was imported already");
        self.log(LogLevel::Notice, text);
        let version = self.touch(true);
        self.defer(version, Deferred::Pong);
    }

    /// Forgets imported slots whose old owner cannot claim them any more. Time alone does not tell, nor does a
    /// packet without the claim: after a partition its packets from before the import still arrive.
    pub(super) fn forget_known_imports(&mut self) {
        self.keep_imported_slot();
        if self.contested_import.is_some() {
            return;
        }
        let before = self.imported.len();
        self.imported.retain(|_, (from, until)| {
            (self.nodes.get(*from)).is_some_and(|node| node.lease < Some(*until))
        });
        if self.imported.len() < before {
            self.touch(false);
        }
    }

    /// Appends the line for nodes.conf, if there are such slots.
    pub(super) fn write_imported(&self, text: &mut String) {
        let mut by_old_owner: BTreeMap<NodeId, SlotSet> = BTreeMap::new();
        for (slot, (from, _)) in &self.imported {
            if let Some(node) = self.nodes.get(*from) {
                by_old_owner.entry(node.id).or_default().insert(*slot);
            }
        }
        if by_old_owner.is_empty() {
            return;
        }
        text.push_str("vars");
        for (id, slots) in by_old_owner {
            let _ = write!(text, " {VARIABLE}{id} {}", slots.text().replace(' ', ","));
        }
        text.push('\n');
    }

    /// Reads them from a nodes.conf whose nodes are loaded.
    pub(super) fn load_imported(&mut self, now: Now, text: &str) {
        for line in text.lines().filter_map(|line| line.strip_prefix("vars ")) {
            let words: Vec<&str> = line.split_ascii_whitespace().collect();
            for [variable, value] in words.as_chunks().0 {
                let from = (variable.strip_prefix(VARIABLE))
                    .and_then(|name| self.nodes.find(&NodeId::parse(name.as_bytes())?));
                let slots = SlotSet::parse(value.replace(',', " ").as_bytes());
                if let (Some(from), Some(slots)) = (from, slots) {
                    (slots.iter()).for_each(|slot| self.note_import(now, slot, from));
                }
            }
        }
    }
}
