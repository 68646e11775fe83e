//! Slots that move key by key, as the [ledger](super::ledger) tells a shard's replicas of them.
//!
//! A primary goes by its table of open slots, which is in nodes.conf. A replica that replaces it fills its own table from
//! the marks. They precede the moved keys in the journal, so whoever lacks a key knows where it has gone. A mark outlasts
//! the move for a while, since a replica may be elected that has not heard of its end.

use super::Cluster;
use super::node::{Node, NodeId, NodeKey};
use super::slots::SlotSet;
use alloc::format;
use alloc::vec::Vec;
use reprise_base::{LogLevel, Now};

/// What an operator has last said about a slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MarkKind {
    /// The slot's keys go to the peer.
    Migrating,
    /// The slot's keys come from the peer.
    Importing,
    /// All keys have come, and the slot is this shard's.
    Imported,
}

/// The slots in one step with one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mark {
    /// How far the slots have got.
    pub step: MarkKind,
    /// The primary on the other side at that time.
    pub peer: NodeId,
    /// A slot is in one mark at most.
    pub slots: SlotSet,
}

impl Cluster {
    /// Marks a slot.
    pub(super) fn mark(&mut self, slot: u16, step: MarkKind, peer: NodeKey) {
        if step == MarkKind::Imported {
            self.completed_imports.insert(slot);
        }
        if let Some(peer) = self.nodes.get(peer) {
            self.moves.ledger.mark(slot, step, peer.id);
        }
    }

    /// Our data is that of another primary now: the slots that were open there are open here, and no others.
    pub fn inherit_open_slots(&mut self, now: Now) {
        let table = &mut self.nodes.slots;
        if !(table.migrating.is_empty() && table.importing.is_empty() && self.imported.is_empty()) {
            self.imported.clear();
            table.migrating.clear();
            table.importing.clear();
            self.touch(true);
        }
        self.reopen_slots(now);
    }

    /// Opens the marked slots that have not reached their target, as far as this node knows.
    pub fn reopen_slots(&mut self, now: Now) {
        self.reopen(now, self.moves.ledger.marks().to_vec());
    }

    /// Like `reopen_slots`, but only for the slots that this node gives away. (A target imports the slots again whose keys it
    /// has.)
    pub fn reopen_migrating_slots(&mut self, now: Now) {
        self.reopen_migrating_among(now, &self.nodes.me().slots.clone());
    }

    /// Takes slots from another primary of our group. Those whose keys were moving away go on with that.
    pub(super) fn inherit_slots(&mut self, now: Now, slots: &SlotSet) {
        self.take_slots(now, slots);
        self.reopen_migrating_among(now, slots);
        self.settle(now);
    }

    fn reopen_migrating_among(&mut self, now: Now, slots: &SlotSet) {
        let mut marks = self.moves.ledger.marks().to_vec();
        marks.retain(|mark| mark.step == MarkKind::Migrating);
        (marks.iter_mut()).for_each(|mark| mark.slots.intersect(slots));
        self.reopen(now, marks);
    }

    fn reopen(&mut self, now: Now, marks: Vec<Mark>) {
        let me = self.nodes.my_key();
        for Mark { step, peer, slots } in marks {
            let Some(peer) = self.nodes.find(&peer).filter(|peer| *peer != me) else {
                continue;
            };
            let mut open = SlotSet::new();
            for slot in slots.iter() {
                let is_mine = self.nodes.me().slots.contains(slot);
                let table = &mut self.nodes.slots;
                let earlier = match (step, is_mine) {
                    (MarkKind::Migrating, true) => {
                        self.imported.remove(&slot);
                        table.migrating.insert(slot, peer)
                    }
                    (MarkKind::Migrating, false) => continue,
                    (_, false) => table.importing.insert(slot, peer),
                    (_, true) => {
                        self.note_import(now, slot, peer);
                        continue;
                    }
                };
                open.extend(earlier.is_none().then_some(slot));
            }
            if !open.is_empty() {
                let side = if step == MarkKind::Migrating {
                    "to"
                } else {
                    "from"
                };
                let (slots, id) = (open.text(), self.nodes.node(peer).id);
                self.log(
                    LogLevel::Notice,
                    format!("Slots {slots} are still moving {side} {id}"),
                );
                self.touch(true);
            }
        }
    }

    /// What a primary with the newest data of its shard does about open slots. Returns whether the ledger has marks that
    /// [`Cluster::forget_old_marks`] would change.
    pub fn tend_open_slots(&mut self, now: Now, leads_group: bool) -> bool {
        let table = &self.nodes.slots;
        if table.migrating.is_empty() && table.importing.is_empty() {
            return !self.moves.ledger.marks().is_empty();
        }
        self.follow_targets();
        self.complete_imports(now, leads_group);
        // (Slots are also opened by a nodes.conf, and for keys that were loaded.)
        let table = &self.nodes.slots;
        let migrating =
            (table.migrating.iter()).map(|(slot, to)| (*slot, MarkKind::Migrating, *to));
        let importing =
            (table.importing.iter()).map(|(slot, from)| (*slot, MarkKind::Importing, *from));
        let open = migrating.chain(importing);
        let unmarked = open.filter(|(slot, ..)| self.moves.ledger.mark_of(*slot).is_none());
        for (slot, step, peer) in unmarked.collect::<Vec<_>>() {
            self.mark(slot, step, peer);
        }
        let is_old = |mark: &Mark| {
            mark.step == MarkKind::Imported || !mark.slots.iter().all(|slot| self.is_open(slot))
        };
        self.moves.ledger.marks().iter().any(is_old)
    }

    /// Forgets the marks of moves that have ended. An import that could not be completed is an operator's business again.
    pub fn forget_old_marks(&mut self) {
        for Mark { step, peer, slots } in self.moves.ledger.marks().to_vec() {
            let may_be_claimed = step == MarkKind::Imported && !self.hears_shard_of(peer);
            for slot in slots.iter() {
                if may_be_claimed && self.nodes.me().slots.contains(slot) {
                    continue;
                }
                if !self.is_open(slot) {
                    self.moves.ledger.unmark(slot);
                } else if step == MarkKind::Imported {
                    self.moves.ledger.mark(slot, MarkKind::Importing, peer);
                }
            }
        }
    }

    /// Sends clients to the node that has replaced the target of a slot.
    fn follow_targets(&mut self) {
        let mut targets: Vec<NodeKey> = self.nodes.slots.migrating.values().copied().collect();
        targets.sort_unstable();
        targets.dedup();
        for old in targets {
            let new = self.successor_of(self.nodes.node(old).id);
            let new = new
                .filter(|node| node.is_primary())
                .and_then(|node| self.nodes.find(&node.id));
            if let Some(new) = new.filter(|new| ![old, self.nodes.my_key()].contains(new)) {
                let targets = self.nodes.slots.migrating.values_mut();
                targets.filter(|to| **to == old).for_each(|to| *to = new);
                self.touch(false);
            }
        }
    }

    /// Claims the slots whose import the primary before us has completed, without our hearing its claim in time.
    /// That one may be back, with nothing but these slots. Of two primaries of one shard, the later one is the leader of
    /// its group; without a group, only an election that this process has won tells.
    fn complete_imports(&mut self, now: Now, leads_group: bool) {
        let (me, table) = (self.nodes.my_key(), &self.nodes.slots);
        let is_predecessor = |node| {
            self.are_of_one_shard(me, node)
                && (leads_group || self.nodes.me().former_primary == Some(node))
        };
        let is_complete = |slot: &u16| {
            let Some(mark) = self.moves.ledger.mark_of(*slot) else {
                return false;
            };
            let is_given_up = |owner| {
                let source = self.nodes.find(&mark.peer);
                table.unclaimed.contains(*slot)
                    && source.is_some_and(|source| self.are_of_one_shard(source, owner))
            };
            match table.owner(*slot) {
                Some(owner) if owner == me => false,
                Some(owner) if is_predecessor(owner) => true,
                // (It has claimed the slot, and has stepped down since.)
                None if is_predecessor(table.importing[slot]) => true,
                owner => mark.step == MarkKind::Imported && owner.is_none_or(is_given_up),
            }
        };
        let slots: SlotSet = table
            .importing
            .keys()
            .copied()
            .filter(is_complete)
            .collect();
        if slots.is_empty() || !self.is_settled(now) {
            return;
        }
        for slot in slots.iter() {
            self.nodes.slots.importing.remove(&slot);
            let peer = self.moves.ledger.mark_of(slot).map(|mark| mark.peer);
            if let Some(source) = peer.and_then(|id| self.nodes.find(&id)) {
                self.note_import(now, slot, source);
                self.mark(slot, MarkKind::Imported, source);
            }
        }
        self.log(
            LogLevel::Notice,
            format!("Completing the import of slots {}", slots.text()),
        );
        self.take_slots(now, &slots);
    }

    /// Whether a slot has just come here key by key, from a shard to which this node of another one may belong. The
    /// source may have had the slot from any shard: so that also holds if this `is_first` claim may come from an election.
    /// During the start the marks cannot tell. Then [`Cluster::reconcile`] goes by the keys.
    pub(super) fn may_have_imported_from(&self, slot: u16, node: NodeKey, is_first: bool) -> bool {
        let mark = self.moves.ledger.mark_of(slot);
        let source = mark
            .filter(|mark| mark.step != MarkKind::Migrating && !self.is_replaying_ledger())
            .and_then(|mark| self.node_named(mark.peer));
        let shards = source.map(|source| source.shard.zip(self.nodes.node(node).shard));
        shards.is_some_and(|known| is_first || known.is_none_or(|(one, other)| one == other))
            && !self.are_of_one_shard(self.nodes.my_key(), node)
    }

    /// The primary that has replaced us without knowing of the slots that we had just imported, if we have no others
    /// left. It may need us as a replica before it can claim them.
    pub(super) fn replacement_without_imports(&self) -> Option<NodeKey> {
        let successor = self.replacement()?;
        let mut slots = self.nodes.me().slots.iter();
        slots
            .all(|slot| self.is_imported(slot))
            .then_some(successor)
    }

    /// Another primary of our shard that has more slots, while we have marks.
    fn replacement(&self) -> Option<NodeKey> {
        let (me, marks) = (self.nodes.me(), self.moves.ledger.marks());
        if me.is_replica() || marks.is_empty() && self.imported.is_empty() {
            return None;
        }
        let is_larger_sibling =
            |node: &Node| node.shard == Some(self.my_shard()) && node.slots.len() > me.slots.len();
        let (successor, _) = (self.nodes.iter()).find(|(_, node)| is_larger_sibling(node))?;
        Some(successor)
    }

    fn is_imported(&self, slot: u16) -> bool {
        match self.moves.ledger.mark_of(slot) {
            Some(mark) => mark.step != MarkKind::Migrating,
            None => self.imported.contains_key(&slot),
        }
    }

    /// For a primary that does not lead its group: if it has been replaced, and is left with slots whose keys
    /// have all moved away, hands them over to their targets and follows its successor.
    ///
    /// The successor has not claimed them because it has heard a target's claim, which a failover there has undone since.
    /// Neither of us could serve without the other as its replica.
    pub fn end_moves_if_replaced(&mut self, now: Now, is_empty: impl Fn(u16) -> bool) {
        if self.group.is_active() || self.replacement().is_none() {
            return;
        }
        let me = self.nodes.my_key();
        let target_of = |slot| {
            // (The mark follows all writes to the slot in the journal, so the data here lacks none of them.)
            let mark = self.moves.ledger.mark_of(slot)?;
            let target = self.nodes.find(&self.successor_of(mark.peer)?.id)?;
            let has_left = self.nodes.slots.migrating.contains_key(&slot) && is_empty(slot);
            let can_take =
                self.nodes.node(target).is_primary() && !self.are_of_one_shard(me, target);
            (has_left && can_take).then_some((slot, target))
        };
        let own = (self.nodes.me().slots.iter()).filter(|slot| !self.is_imported(*slot));
        let Some(moves) = own.map(target_of).collect::<Option<Vec<_>>>() else {
            return;
        };
        for (slot, target) in moves {
            let id = self.nodes.node(target).id;
            let text = format!("Handing slot {slot} over to {id}: its keys have all moved");
            self.log(LogLevel::Notice, text);
            self.nodes.slots.migrating.remove(&slot);
            self.drop_channels(alloc::vec![slot]);
            self.nodes.assign(slot, Some(target));
            self.handovers.add(slot, target, now.mono_ms());
        }
        self.settle(now);
    }

    /// Whether two nodes are the same, or one has the other's data.
    pub(super) fn are_of_one_shard(&self, one: NodeKey, other: NodeKey) -> bool {
        let (Some(a), Some(b)) = (self.nodes.get(one), self.nodes.get(other)) else {
            return false;
        };
        match (a.shard, b.shard) {
            (Some(a), Some(b)) => a == b,
            _ => one == other || a.former_primary == Some(other) || b.former_primary == Some(one),
        }
    }
}
