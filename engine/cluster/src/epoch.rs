//! Config epochs: which claim to a slot is the newest.
//!
//! Every primary claims its slots under a config epoch, and the highest one wins. Epochs from elections are unique. A
//! node can also take one on its own: for an operator's command, or at the end of a slot's migration. Then two nodes
//! may pick the same, and one of them must pick again.

use super::bus::{Kind, MessageFlags};
use super::marks::MarkKind;
use super::node::{Flags, NodeKey};
use super::slots::{Bitmap, SlotSet};
use super::{Cluster, Decision};
use alloc::format;
use alloc::vec::Vec;
use core::ops::Range;
use reprise_base::{LogLevel, Now};

/// A claim to slots, as received in a packet.
pub(super) struct Claim<'a> {
    /// The claiming node.
    pub node: NodeKey,
    /// The sender's config epoch.
    pub epoch: u64,
    /// The sender's slots.
    pub slots: &'a Bitmap,
    /// The packet comes from the claiming node itself, and it serves its slots now.
    pub serving: bool,
}

impl Cluster {
    /// The highest epoch that we know.
    pub(super) fn max_epoch(&self) -> u64 {
        self.nodes.max_config_epoch().max(self.current_epoch)
    }

    /// Takes the highest epoch without an election; false if we have it already.
    pub(super) fn bump_epoch(&mut self) -> bool {
        let mine = self.nodes.me().config_epoch;
        if mine != 0 && mine == self.max_epoch() {
            return false;
        }
        self.take_unvoted_epoch();
        true
    }

    /// Whether we claim slots that a replica may have taken over without our knowing.
    pub fn may_have_been_replaced(&self, now: Now) -> bool {
        let me = self.nodes.me();
        // (After a restart, our replicas may have told us that they have left, but not yet what has become of the slots.)
        let had_replicas = !me.replicas.is_empty() || self.health.returning && self.nodes.len() > 1;
        me.votes() && had_replicas && !self.is_settled(now)
    }

    /// Whether some of our replicas have answered no ping that was sent since then. Pings those that have none to answer.
    pub fn ask_unheard_replicas(&mut self, now: Now, since: Now) -> bool {
        let replicas = self.nodes.me().replicas.iter();
        let unheard: Vec<_> = (replicas.map(|key| self.nodes.node(*key)))
            .filter(|node| node.lease < Some(since.mono_ms()))
            .map(|node| node.link.filter(|_| node.ping_sent.is_none()))
            .collect();
        for conn in unheard.iter().flatten() {
            self.ping(now, *conn, Kind::Ping);
        }
        !unheard.is_empty()
    }

    /// Takes a new epoch without an election.
    pub(super) fn take_unvoted_epoch(&mut self) {
        let epoch = self.take_next_epoch();
        self.log(LogLevel::Warning, format!("New configEpoch set to {epoch}"));
    }

    pub(super) fn take_next_epoch(&mut self) -> u64 {
        self.current_epoch = self.max_epoch().saturating_add(1);
        self.nodes.me_mut().config_epoch = self.current_epoch;
        self.epoch_version = self.touch(true);
        self.current_epoch
    }

    /// Another primary has the same epoch. The one with the smaller name takes a new epoch. Exception: if both claim
    /// the same slots or are of one shard, and only one serves slots, that one does. So a returning primary cannot win its
    /// slots back with old data by its name alone, nor those that its successor has given away. Any other collision
    /// waits until we know that we have not been replaced: the new epoch would be higher than our successor's.
    pub(super) fn resolve_collision(
        &mut self,
        other: NodeKey,
        other_slots: &Bitmap,
        other_down: bool,
    ) {
        let me = self.nodes.me();
        let Some(node) = self.nodes.get(other) else {
            return;
        };
        if !me.is_primary() || !node.is_primary() || node.config_epoch != me.config_epoch {
            return;
        }
        let other_slots = SlotSet::from_bitmap(other_slots);
        // (Redis goes by the names alone.)
        let is_sibling = node.has_said(MessageFlags::REPRISE)
            && self.are_of_one_shard(self.nodes.my_key(), other);
        let contested = me.slots.overlaps(&other_slots) || is_sibling;
        let i_serve = self.serves() && !me.slots.is_empty();
        let other_serves = !other_down && !other_slots.is_empty();
        let i_move = match (contested, i_serve, other_serves) {
            (true, true, false) => true,
            (true, false, true) => false,
            (false, ..) if self.health.size > 0 && !self.is_up_to_date() => false,
            _ => me.id < node.id,
        };
        if !i_move {
            return;
        }
        let id = node.id;
        let epoch = self.take_next_epoch();
        let text =
            format!("WARNING: configEpoch collision with node {id}. configEpoch set to {epoch}");
        self.log(LogLevel::Verbose, text);
    }

    /// Assigns slots to a claim where it is newer than the known one. A node that loses its last slot, or whose
    /// primary does, then follows the new owner.
    pub(super) fn on_claim(&mut self, claim: &Claim<'_>) {
        let me = self.nodes.my_key();
        if claim.node == me {
            self.log(
                LogLevel::Warning,
                "Discarding UPDATE message about myself.".into(),
            );
            return;
        }
        let my_primary = self.nodes.primary_of(me);
        // Packets from a node's time as a replica, if they are believed (see is_late), take its slots from it and send
        // its replicas back to the primary that it replaced. Its next claim then finds the slots without an owner.
        let former = self.nodes.node(claim.node).former_primary;
        let replaced_ours = self.is_replica() && former.is_some() && former == my_primary;
        let is_first = self.nodes.node(claim.node).slots.is_empty();
        let (mut ours, mut lost) = (Vec::new(), Vec::new());
        let mut keep_imported_slot = None;
        let mut new = SlotSet::from_bitmap(claim.slots);
        let claimed = usize::from(new.len());
        self.note_unclaimed(claim, &new);
        new.subtract(&self.nodes.node(claim.node).slots);
        for run in self.like_runs(&new) {
            let slot = run.start;
            let owner = self.nodes.slots.owner(slot);
            if !self.claim_wins(slot, claim) {
                continue;
            }
            if owner == Some(me) && self.has_just_imported(slot, claim.node) {
                keep_imported_slot = Some(slot);
                continue;
            }
            if owner == Some(me) && self.may_have_imported_from(slot, claim.node, is_first) {
                // The keys stay, and an operator completes the import once more.
                (self.nodes.slots.importing).extend(run.clone().map(|slot| (slot, claim.node)));
            } else {
                if owner == Some(me) {
                    lost.extend(run.clone());
                }
                if owner.map_or(replaced_ours, |owner| Some(owner) == my_primary) {
                    ours.extend(run.clone());
                }
            }
            // (It may be a late packet of the source's own source, and SETSLOT has to know whose claim to outbid.)
            let is_doubtful =
                self.nodes.slots.is_unclaimed(slot) && !self.are_of_one_shard(me, claim.node);
            if let Some(source) = self
                .nodes
                .slots
                .importing
                .get_mut(&slot)
                .filter(|source| Some(**source) == owner && !is_doubtful)
            {
                // After a failover the slot that we import has a new owner: continue with that one.
                *source = claim.node;
            }
            self.nodes.slots.migrating.remove(&slot);
            self.nodes.assign_range(run, Some(claim.node));
            self.todo.update_state = true;
            self.touch(true);
        }
        self.announce_release(&lost);
        self.contested_import = keep_imported_slot.or(self.contested_import);
        self.keep_imported_slot();
        if is_first && former.is_some() && former == my_primary && !ours.is_empty() {
            self.note_replacement(claim.node, &ours);
        }
        if self.after_claim(claim, claimed, ours) {
            self.give_up_keys(claim.node, is_first, lost);
        }
    }

    /// Notes which of its slots a node has given up, while their new owner is not known yet.
    fn note_unclaimed(&mut self, claim: &Claim<'_>, claimed: &SlotSet) {
        let node = self.nodes.node(claim.node);
        // A late packet has slots that the node has given up since, which would win against their new owner with its newer
        // epoch. And it lacks those that the node has got since, which its successor would not take.
        if claim.epoch < node.config_epoch {
            return;
        }
        let mut slots = node.slots.clone();
        let unclaimed = &mut self.nodes.slots.unclaimed;
        unclaimed.subtract(&slots);
        slots.subtract(claimed);
        unclaimed.unite(&slots);
    }

    /// Splits slots into ranges to which a claim does the same. One that moves key by key is a range by itself.
    fn like_runs(&self, slots: &SlotSet) -> Vec<Range<u16>> {
        let table = &self.nodes.slots;
        let open = table.importing.keys().chain(table.migrating.keys());
        let single: SlotSet = open.chain(self.imported.keys()).copied().collect();
        let records = self.moves.ledger.records().iter();
        let sets = records.map(|record| &record.slots);
        let marked = self.moves.ledger.marks().iter().map(|mark| &mark.slots);
        let sets = sets.chain(marked).chain([&single, &table.unclaimed]);
        let mut runs = Vec::new();
        for mut rest in slots.runs() {
            while !rest.is_empty() {
                let run = match single.contains(rest.start) {
                    true => rest.start..rest.start + 1,
                    false => sets.clone().fold(rest.clone(), |run, set| set.alike(run)),
                };
                let (run, _) = self.nodes.with_one_owner(run);
                rest.start = run.end;
                runs.push(run);
            }
        }
        runs
    }

    fn claim_wins(&self, slot: u16, claim: &Claim<'_>) -> bool {
        if self.nodes.slots.is_unclaimed(slot) {
            return !self.is_left_to_us(slot, claim.node);
        }
        let Some(owner) = self
            .nodes
            .slots
            .owner(slot)
            .and_then(|key| self.nodes.get(key))
        else {
            return true;
        };
        // At the same epoch, a node that serves the slot wins against us if we do not serve it. If its name is the smaller
        // one it takes a new epoch instead: two nodes whose packets cross must not both give way.
        let yields = owner.flags.any(Flags::MYSELF)
            && owner.id < self.nodes.node(claim.node).id
            && owner.config_epoch == claim.epoch
            && claim.serving
            && !self.serves();
        owner.config_epoch < claim.epoch
            || yields
            || self.has_handed_over(slot, claim.node, claim.epoch)
    }

    /// Whether a slot that we import, and that its owner has given up, waits for SETSLOT in spite of this node's claim. Not if
    /// the primary before us has had that order, nor if the slot has gone to a third shard instead.
    fn is_left_to_us(&self, slot: u16, claimant: NodeKey) -> bool {
        let table = &self.nodes.slots;
        let Some(owner) = table.owner(slot) else {
            return false;
        };
        let mark = self.moves.ledger.mark_of(slot);
        let is_complete = mark.is_some_and(|mark| mark.step == MarkKind::Imported);
        table.importing.contains_key(&slot)
            && !self.are_of_one_shard(self.nodes.my_key(), claimant)
            && (is_complete || self.are_of_one_shard(owner, claimant))
    }

    /// Returns false if we follow another node now.
    fn after_claim(&mut self, claim: &Claim<'_>, claimed: usize, ours: Vec<u16>) -> bool {
        let me = self.nodes.my_key();
        let shard = self.nodes.primary_of(me);
        let emptied = shard
            .and_then(|key| self.nodes.get(key))
            .is_some_and(|node| node.slots.is_empty());
        // (A node of Reprise that claims just what was ours may be one with which we are swapping slots.)
        let node = self.nodes.node(claim.node);
        let is_redis = node.says.is_some() && !node.has_said(MessageFlags::REPRISE);
        let replaces = node.former_primary == shard
            || node.shard == Some(self.my_shard())
            || is_redis && claimed == ours.len();
        // A node of an unknown shard that claims just what was ours may have been elected in our absence.
        let may_replace = node.shard.is_none() && claimed == ours.len();
        if !ours.is_empty() && emptied {
            // A replica can wait for the shard's name, and so can a member of a group. Other primaries cannot.
            let can_wait = self.is_replica() || self.group.is_active();
            let leaves = self.may_migrate() || may_replace && !can_wait || self.has_successor();
            if replaces {
                self.follow_successor(claim.node);
                return false;
            }
            if leaves && self.may_leave_for(claim.node, &ours) {
                self.leave_for(claim.node, ours);
                return false;
            }
            self.possible_successor = (may_replace && !leaves).then_some(claim.node);
        }
        if !ours.is_empty() {
            self.decide(Decision::DropShardChannels { slots: ours });
        }
        !self.leave_sub_replica()
    }

    /// Follows the sender of a ping, if it has taken our shard's last slots, and now turns out to have been elected.
    pub(super) fn check_possible_successor(&mut self, sender: NodeKey) {
        let awaited = self.possible_successor.filter(|key| *key == sender);
        let Some(node) = awaited.and_then(|key| self.nodes.get(key)) else {
            return;
        };
        let is_redis = !node.has_said(MessageFlags::REPRISE);
        if !is_redis && node.shard.is_none() {
            return;
        }
        self.possible_successor = None;
        let was_elected = is_redis || node.shard == Some(self.my_shard());
        if was_elected && node.votes() && self.shard_slots().is_empty() {
            self.follow_successor(sender);
        }
    }

    /// Follows a node of another shard that has taken these slots, our last. But a primary whose shard goes on without it
    /// follows its successor there.
    pub(super) fn leave_for(&mut self, heir: NodeKey, lost: Vec<u16>) {
        let successor = self.newest_of_shard().filter(|key| *key != heir);
        if successor.is_some() {
            self.drop_channels(lost);
        }
        self.follow_successor(successor.unwrap_or(heir));
    }

    /// For a primary: the node of its shard that has slots under the highest epoch.
    fn newest_of_shard(&self) -> Option<NodeKey> {
        let me = self.nodes.my_key();
        (self.nodes.iter())
            .filter(|(key, node)| node.votes() && self.are_of_one_shard(me, *key))
            .max_by_key(|(_, node)| node.config_epoch)
            .map(|(key, _)| key)
            .filter(|_| !self.is_replica())
    }

    /// Whether we are a primary whose shard goes on under a later one.
    fn has_successor(&self) -> bool {
        let epoch = |key| self.nodes.node(key).config_epoch;
        self.newest_of_shard().map(epoch) > Some(self.nodes.me().config_epoch)
    }

    /// Becomes a replica of the node that has our shard's data now.
    pub(super) fn follow_successor(&mut self, successor: NodeKey) {
        let id = self.nodes.node(successor).id;
        let text =
            format!("Configuration change detected. Reconfiguring myself as a replica of {id}");
        self.log(LogLevel::Warning, text);
        self.set_primary(successor);
    }

    /// If our primary has become a replica, follows that one's primary, unless that is us.
    pub(super) fn leave_sub_replica(&mut self) -> bool {
        let me = self.nodes.my_key();
        let grand = self
            .nodes
            .me()
            .primary
            .and_then(|key| self.nodes.get(key))
            .and_then(|node| node.primary);
        let Some(grand) = grand.filter(|key| *key != me) else {
            return false;
        };
        // Never follow a node that follows us, directly or indirectly.
        let mut up = Some(grand);
        for _ in 0..self.nodes.len() {
            let Some(key) = up else { break };
            if key == me {
                return false;
            }
            up = self.nodes.get(key).and_then(|node| node.primary);
        }
        let id = self.nodes.node(grand).id;
        let text =
            format!("I'm a sub-replica! Reconfiguring myself as a replica of grandmaster {id}");
        self.log(LogLevel::Warning, text);
        self.set_primary(grand);
        true
    }

    /// Makes us a replica of a node. We must have no slots.
    pub(super) fn set_primary(&mut self, primary: NodeKey) {
        let me = self.nodes.my_key();
        debug_assert!(primary != me && self.nodes.me().slots.is_empty());
        let before = if self.nodes.me().is_primary() {
            Some(me)
        } else {
            self.nodes.me().primary
        };
        // A replica also becomes a primary by CLUSTER RESET, without data and in a new shard.
        let successor = before.is_some_and(|before| {
            self.are_of_one_shard(before, primary)
                && self.nodes.node(primary).former_primary == Some(before)
        });
        if before != Some(primary) {
            self.data_origin.change(successor);
            self.nodes.forget_successors(primary);
        }
        if self.nodes.me().is_primary() {
            self.nodes.make_replica(me);
            self.nodes.slots.migrating.clear();
            self.nodes.slots.importing.clear();
            self.imported.clear();
            self.completed_imports = SlotSet::new();
            // A promotion that is not durable yet is cancelled.
            self.deferred
                .retain(|(_, deferred)| !matches!(deferred, super::deferred::Deferred::Promotion));
        }
        let mut left = self.shard_slots().clone();
        self.nodes.follow(me, Some(primary));
        left.subtract(self.shard_slots());
        self.drop_channels(left.iter().collect());
        self.join_shard();
        self.possible_successor = None;
        self.kept_slots = SlotSet::new();
        self.election.reset();
        self.reset_manual();
        self.todo.update_state = true;
        self.touch(true);
    }
}
