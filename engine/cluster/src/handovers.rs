//! Slots that an operator moved from this node to another one, until the new owner claims them.
//!
//! `SETSLOT … NODE` is answered at once on both sides of a move: a reshard sends thousands of these commands, one
//! after the other, and must not wait for the disk each time. To keep the slot's ownership safe from crashes, the old
//! owner remembers it until the new owner claims it in a packet; and a node claims only what is durable. If the new
//! owner has lost the command in a crash, the old one repeats it with an UPDATE about the new owner itself. (Redis
//! ignores that; then the result is as after a power failure of Redis nodes.)
//!
//! Only in a cluster with nodes of Redis does the target wait until it has claimed the slot. Redis 7.0.13 to 7.2.3
//! remembers that a slot's owner has once denied it, so that a late packet of the old owner could take the slot away.
//!
//! In nodes.conf such a slot is the new owner's, and marked as migrating to it. It must not be ours there: we may have
//! taken a higher epoch than the new owner's since, and after a restart our claim would make it delete the keys.

use super::marks::MarkKind;
use super::node::{Flags, NodeKey};
use super::nodes::Nodes;
use super::slots::{Bitmap, SlotSet, bit};
use super::{Cluster, deferred::Deferred};
use alloc::collections::BTreeMap;
use alloc::format;
use reprise_base::{LogLevel, Now};

/// Milliseconds between repeated UPDATEs to a new owner that does not claim its slot.
const REPEAT_MS: u64 = 1000;

/// For each slot its new owner, and when the last UPDATE was sent (monotonic milliseconds).
#[derive(Clone, Debug, Default)]
pub(super) struct Handovers(BTreeMap<u16, (NodeKey, u64)>);

impl Handovers {
    /// Adds a slot that was moved from us to `to`.
    pub(crate) fn add(&mut self, slot: u16, to: NodeKey, now_ms: u64) {
        self.0.insert(slot, (to, now_ms));
    }

    /// Forgets all slots.
    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }

    /// The nodes as nodes.conf must show them, with these slots marked; `None` if there are none.
    pub(crate) fn marked(&self, nodes: &Nodes) -> Option<Nodes> {
        let table = &nodes.slots;
        let mut open = (self.0.iter())
            .filter(|(slot, (to, _))| table.owner(**slot) == Some(*to))
            .filter(|(slot, _)| !table.importing.contains_key(slot))
            .map(|(slot, (to, _))| (*slot, *to))
            .peekable();
        open.peek()?;
        let mut marked = nodes.clone();
        marked.slots.migrating.extend(open);
        Some(marked)
    }

    /// Takes the marks of [`Handovers::marked`] out of nodes that were loaded.
    pub(crate) fn take_marks(nodes: &mut Nodes) -> Handovers {
        let table = &mut nodes.slots;
        let all = core::mem::take(&mut table.migrating).into_iter();
        let (given, migrating): (BTreeMap<_, _>, _) =
            all.partition(|(slot, to)| table.owner(*slot) == Some(*to));
        table.migrating = migrating;
        Handovers(
            given
                .into_iter()
                .map(|(slot, to)| (slot, (to, 0)))
                .collect(),
        )
    }
}

impl Cluster {
    /// Handles the slots that a node claims in a packet.
    pub(super) fn on_slots_claimed(&mut self, claimant: NodeKey, slots: &Bitmap) {
        let open = self.handovers.0.len();
        (self.handovers.0).retain(|slot, (to, _)| *to != claimant || !bit(slots, *slot));
        if self.handovers.0.len() < open {
            self.touch(false);
        }
    }

    /// The new owner was replaced by its replica before it claimed the slots: they belong to the replica.
    pub(super) fn reassign_handovers(&mut self, from: NodeKey, successor: NodeKey) {
        for (slot, (to, _)) in &mut self.handovers.0 {
            if *to == from && self.nodes.slots.owner(*slot) == Some(from) {
                self.nodes.assign(*slot, Some(successor));
                *to = successor;
                self.saver.touch(false);
            }
        }
        self.todo.update_state = true;
    }

    /// Repeats the UPDATE to new owners that do not claim their slots.
    pub(super) fn repeat_handovers(&mut self, now: Now) {
        if self.handovers.0.is_empty() {
            return;
        }
        for (failed, successor) in self.failed_over_targets() {
            self.reassign_handovers(failed, successor);
        }
        let at = now.mono_ms();
        let table = &self.nodes.slots;
        // (If a slot has yet another owner now, we learned that from packets, and need not remember it.)
        (self.handovers.0).retain(|slot, (to, _)| table.owner(*slot) == Some(*to));
        let mut due: BTreeMap<NodeKey, SlotSet> = BTreeMap::new();
        for (slot, (to, told)) in &mut self.handovers.0 {
            if at.saturating_sub(*told) >= REPEAT_MS {
                *told = at;
                due.entry(*to).or_default().insert(*slot);
            }
        }
        for (taker, slots) in due {
            self.send_handover(taker, &slots);
        }
    }

    /// Failed new owners, each with the replica that replaced it.
    fn failed_over_targets(&self) -> alloc::vec::Vec<(NodeKey, NodeKey)> {
        let failed = |key: &NodeKey| self.nodes.get(*key).is_some_and(|node| node.failed());
        let takers: alloc::collections::BTreeSet<NodeKey> =
            (self.handovers.0.values().map(|(to, _)| *to).filter(failed)).collect();
        let successor = |of: NodeKey| {
            let heirs = |node: &super::node::Node| node.votes() && node.former_primary == Some(of);
            let found = self.nodes.iter().find(|(_, node)| heirs(node));
            found.map(|(key, _)| (of, key))
        };
        takers.into_iter().filter_map(successor).collect()
    }

    fn send_handover(&mut self, taker: NodeKey, slots: &SlotSet) {
        let Some(node) = self.nodes.get(taker) else {
            return;
        };
        let body = super::bus::Body::Update {
            config_epoch: node.config_epoch,
            node: node.id,
            slots: slots.bitmap(),
        };
        if let (Some(conn), Some(packet)) = (node.link, self.durable_packet(body)) {
            self.send(conn, super::bus::Kind::Update, packet);
        }
    }

    /// The old owner tells us that an operator moved slots to us, which we forgot in a crash.
    pub(super) fn on_handover(&mut self, now: Now, giver: NodeKey, slots: &Bitmap) {
        let me = self.nodes.my_key();
        let given = SlotSet::from_bitmap(slots);
        // (A giver that follows us since its last slot has gone owns nothing.)
        let is_givers = |slot| self.nodes.slots.owner(slot).is_none_or(|key| key == giver);
        // A packet can be so late that the slot has moved back since, with its keys.
        let is_late = |slot| {
            self.completed_imports.contains(slot) && !self.nodes.slots.importing.contains_key(&slot)
        };
        let forgotten = |slot: &u16| is_givers(*slot) && !is_late(*slot);
        let forgotten: alloc::vec::Vec<u16> = given.iter().filter(forgotten).collect();
        let id = self.nodes.node(giver).id;
        if forgotten.is_empty() || !self.nodes.me().flags.any(Flags::PRIMARY) {
            let text = format!("Discarding UPDATE message about myself from {id}.");
            return self.log(LogLevel::Verbose, text);
        }
        let text = format!("{id} gave {} slots to me.", forgotten.len());
        self.log(LogLevel::Notice, text);
        for slot in forgotten {
            self.nodes.slots.importing.remove(&slot);
            self.nodes.assign(slot, Some(me));
            self.note_import(now, slot, giver);
            self.mark(slot, MarkKind::Imported, giver);
        }
        self.bump_epoch();
        self.todo.update_state = true;
        let version = self.touch(true);
        self.defer(version, Deferred::Pong);
    }
}
