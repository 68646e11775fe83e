//! The cluster's part in moving slots as a whole: who serves and claims the slots of the [ledger](super::ledger).

use super::Cluster;
use super::bus::{Kind, MessageFlags};
use super::deferred::Deferred;
use super::ledger::{Ledger, Record, Stage};
use super::node::{Node, NodeId, NodeKey};
use super::slots::{Bitmap, SlotSet};
use super::state::State;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use reprise_base::Now;

/// What happens to commands on slots that this node has offered to another one and still owns.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Offer {
    /// Commands are executed: the target has not been told to take the slots yet.
    Open,
    /// Commands wait until it is known whether the target has taken the slots.
    #[default]
    Undecided,
    /// Commands are refused, because the outcome has been unknown for too long.
    Overdue,
    /// Commands are redirected to this node, which has taken them and is about to claim them.
    Taken(NodeId),
}

/// How far this node's data, and so its ledger, can be relied on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DataState {
    /// The files are being loaded.
    Loading,
    /// With `min-replicas-to-ack`: too few replicas follow us, so another node may have newer data.
    Unconfirmed,
    /// The data is the shard's newest, as far as can be known.
    #[default]
    Current,
}

/// What this node knows about its shard's migrations.
#[derive(Debug, Default)]
pub(super) struct Moves {
    pub ledger: Ledger,
    data: DataState,
    /// The files have been loaded once. A reload does not touch the ledger.
    has_loaded: bool,
    /// By migration. Not a part of the data: who has only that must assume [`Offer::Undecided`].
    offers: BTreeMap<NodeId, Offer>,
    /// The records `taken` whose source has since sent a claim without their slots.
    released: BTreeSet<NodeId>,
    /// The nodes whose last packet has said that they do not serve.
    down: BTreeSet<NodeKey>,
    /// The nodes whose last ping has said that they await the outcome of an offer to our shard.
    awaiting: BTreeSet<NodeKey>,
    /// A former replica has taken slots of our shard, but not all.
    replaced_by: Option<NodeKey>,
    /// This node has taken the last slots of our shard while our files were being loaded.
    emptied_by: Option<NodeKey>,
}

impl Cluster {
    /// The shard's ledger.
    pub fn ledger(&self) -> &Ledger {
        &self.moves.ledger
    }

    /// The shard's ledger, for changing it.
    pub fn ledger_mut(&mut self) -> &mut Ledger {
        &mut self.moves.ledger
    }

    /// Sets the state of the data. Call it with [`Cluster::observe`].
    pub fn set_data_state(&mut self, state: DataState) {
        self.moves.data = state;
        self.moves.has_loaded |= !self.is_loading();
    }

    fn is_loading(&self) -> bool {
        self.moves.data == DataState::Loading
    }

    /// Whether the ledger is one of the past, from the part of the files that has been loaded so far.
    pub(super) fn is_replaying_ledger(&self) -> bool {
        self.is_loading() && !self.moves.has_loaded
    }

    /// Sets what happens to commands on the slots of a migration; `None` forgets it.
    pub fn set_offer(&mut self, id: NodeId, offer: Option<Offer>) {
        match offer {
            Some(offer) => self.moves.offers.insert(id, offer),
            None => self.moves.offers.remove(&id),
        };
    }

    /// What happens to commands on a slot, as far as migrations are concerned.
    #[inline]
    pub fn offer_of(&self, slot: u16) -> Offer {
        match self.moves.ledger.of_slot(slot) {
            Some(record)
                if record.stage == Stage::Offered && self.nodes.me().slots.contains(slot) =>
            {
                let offer = self.moves.offers.get(&record.id);
                offer.copied().unwrap_or_default()
            }
            _ => Offer::Open,
        }
    }

    /// The slots of this node, or of its primary.
    pub fn shard_slots(&self) -> &SlotSet {
        let primary = self.nodes.primary_of(self.nodes.my_key());
        let primary = primary.and_then(|key| self.nodes.get(key));
        &primary.unwrap_or(self.nodes.me()).slots
    }

    /// A node by its name.
    pub fn node_named(&self, id: NodeId) -> Option<&Node> {
        self.nodes.get(self.nodes.find(&id)?)
    }

    /// The primary that has the data of a former one now: that node, the one that it follows, or the one that has
    /// replaced it. `None` if it was forgotten.
    pub fn successor_of(&self, id: NodeId) -> Option<&Node> {
        let key = self.nodes.find(&id)?;
        let node = self.nodes.node(key);
        if let Some(primary) = node.primary.and_then(|key| self.nodes.get(key)) {
            return Some(primary);
        }
        let heirs = self.nodes.iter().map(|(_, other)| other).filter(|other| {
            let same_shard = node.shard.is_some() && other.shard == node.shard;
            other.votes() && (same_shard || other.former_primary == Some(key))
        });
        let heir = heirs.max_by_key(|heir| heir.config_epoch);
        Some(heir.filter(|_| node.slots.is_empty()).unwrap_or(node))
    }

    /// Whether all nodes answer that may have a former primary's data. One that is away may have been elected, and come back
    /// with a claim to all slots that the shard had.
    pub fn hears_shard_of(&self, id: NodeId) -> bool {
        let Some(primary) = self.successor_of(id) else {
            return true;
        };
        let is_member = |node: &Node| {
            let follows = node.primary.and_then(|key| self.nodes.get(key));
            let shard_of = follows.unwrap_or(node).id;
            shard_of == primary.id
                || shard_of == id
                || node.shard.is_some() && node.shard == primary.shard
        };
        let mut nodes = self.nodes.iter().map(|(_, node)| node);
        !nodes.any(|node| (node.failed() || node.suspected()) && is_member(node))
    }

    /// Whether we are a replica that has yet to hear from an owner of slots: one that has neither failed nor answered a ping
    /// within the node timeout, which is pinged now, or one to which our primary has given slots.
    pub fn ask_unheard_owners(&mut self, now: Now) -> bool {
        if !self.is_replica() {
            return false;
        }
        let since = now.mono_ms().saturating_sub(self.settings.node_timeout_ms);
        self.ask_owners(now, since, |_, _| true)
            || self.shard_slots().overlaps(&self.nodes.slots.unclaimed)
    }

    /// Whether some owners of slots for which `is_asked` holds have neither failed nor answered a ping that was sent since
    /// this time, in monotonic milliseconds. Pings those that have none to answer.
    pub(super) fn ask_owners(
        &mut self,
        now: Now,
        since: u64,
        is_asked: impl Fn(&Cluster, NodeKey) -> bool,
    ) -> bool {
        let unheard: Vec<_> = (self.nodes.iter())
            .filter(|(_, node)| node.votes() && !node.failed() && node.lease < Some(since))
            .filter(|(key, _)| is_asked(self, *key))
            .map(|(_, node)| node.link.filter(|_| node.ping_sent.is_none()))
            .collect();
        for conn in unheard.iter().flatten() {
            self.ping(now, *conn, Kind::Ping);
        }
        !unheard.is_empty()
    }

    /// Notes whether a node serves, by its packet.
    pub(super) fn note_down(&mut self, node: NodeKey, is_down: bool) {
        match is_down {
            true => self.moves.down.insert(node),
            false => self.moves.down.remove(&node),
        };
    }

    /// Whether we still own slots that we have offered to the shard of this primary of Reprise. Our pings say so, since our
    /// question may not get through for a long time.
    pub(super) fn awaits_outcome_from(&self, node: NodeKey) -> bool {
        let Some(node) = self.nodes.get(node) else {
            return false;
        };
        let is_open = |record: &Record| {
            record.stage == Stage::Offered
                && record.slots.overlaps(&self.nodes.me().slots)
                && (self.successor_of(record.peer)).is_some_and(|target| target.id == node.id)
        };
        node.has_said(MessageFlags::REPRISE) && self.ledger().records().iter().any(is_open)
    }

    /// Notes whether a node's ping has said that.
    pub(super) fn note_awaiting(&mut self, node: NodeKey, awaits: bool) {
        match awaits {
            true => self.moves.awaiting.insert(node),
            false => self.moves.awaiting.remove(&node),
        };
    }

    /// Whether an owner of some of these slots may yet ask for the outcome of an offer. It says so, or that it does not serve:
    /// one that is loading, or lacks its quorum, does not know its ledger yet.
    pub fn has_owner_that_may_ask(&self, slots: &SlotSet) -> bool {
        let keys = self.moves.down.iter().chain(&self.moves.awaiting);
        let mut nodes = keys.filter_map(|key| self.nodes.get(*key));
        nodes.any(|node| node.slots.overlaps(slots))
    }

    /// Whether all nodes answer.
    pub fn hears_all(&self) -> bool {
        !(self.nodes.iter()).any(|(_, node)| node.failed() || node.suspected())
    }

    /// The other primaries of our shard. There are some after two elections with different maps.
    fn sibling_primaries(&self) -> impl Iterator<Item = &Node> {
        let (me, shard) = (self.nodes.my_key(), Some(self.my_shard()));
        (self.nodes.iter())
            .filter(move |(key, node)| *key != me && node.is_primary() && node.shard == shard)
            .map(|(_, node)| node)
    }

    /// The slots of those primaries.
    pub fn slots_of_siblings(&self) -> SlotSet {
        let mut slots = SlotSet::new();
        (self.sibling_primaries()).for_each(|node| slots.unite(&node.slots));
        slots
    }

    /// Claims slots whose keys this shard has, under the highest epoch.
    pub fn take_slots(&mut self, now: Now, slots: &SlotSet) {
        let me = self.nodes.my_key();
        self.nodes.assign_all(slots, Some(me));
        self.bump_epoch();
        let version = self.touch(true);
        self.defer(version, Deferred::Pong);
        self.todo.update_state = true;
        self.settle(now);
    }

    /// Whether a slot of ours has been taken by the target of a migration, and this claim is the target's or that of a
    /// later owner. It wins whatever our epoch is: the target may not have heard of that yet.
    pub(super) fn has_handed_over(&self, slot: u16, claimant: NodeKey, epoch: u64) -> bool {
        let Offer::Taken(taker) = self.offer_of(slot) else {
            return false;
        };
        // We may know only the target's old epoch, and that of the primary before us may be higher.
        let is_later = |taker: &Node| {
            taker.config_epoch < epoch && !self.are_of_one_shard(self.nodes.my_key(), claimant)
        };
        self.nodes.node(claimant).id == taker || self.node_named(taker).is_some_and(is_later)
    }

    /// We have lost these slots. If we had offered them, their target waits for a packet without them: see
    /// [`Cluster::contender`].
    pub(super) fn announce_release(&mut self, lost: &[u16]) {
        let mut records = lost.iter().filter_map(|slot| self.ledger().of_slot(*slot));
        if records.any(|record| record.stage == Stage::Offered) {
            let version = self.touch(true);
            self.defer(version, Deferred::Pong);
        }
    }

    /// A primary has claimed these slots itself: notes which of those that we have taken from it are not among them.
    pub(super) fn note_released(&mut self, by: NodeKey, claimed: &Bitmap) {
        let id = self.nodes.node(by).id;
        let records = self.moves.ledger.records().iter();
        let released = records.filter(|record| {
            record.stage == Stage::Taken
                && match self.successor_of(record.peer) {
                    Some(source) if source.id == id => {
                        !record.slots.overlaps(&SlotSet::from_bitmap(claimed))
                    }
                    _ => self.moves.released.contains(&record.id),
                }
        });
        self.moves.released = released.map(|record| record.id).collect();
    }

    /// See `Ledger::join`. The source has to release the slots of such a record anew.
    pub fn join_records(&mut self, at_rest: impl Fn(&Record) -> bool) -> Vec<NodeId> {
        let joined = self.moves.ledger.join(at_rest);
        self.moves.released.retain(|id| !joined.contains(id));
        joined
    }

    /// The node from which we have taken some of these slots, if it may still claim them. Then they must not move on:
    /// only this shard's ledger defends them against that claim.
    pub fn contender(&self, slots: &SlotSet) -> Option<&Node> {
        let records = self.moves.ledger.records().iter();
        records
            .filter(|record| record.stage == Stage::Taken && record.slots.overlaps(slots))
            .filter(|record| !self.moves.released.contains(&record.id))
            .filter_map(|record| self.successor_of(record.peer))
            .find(|source| source.id != self.my_id())
    }

    /// Whether we may follow a node of another shard that has left us no slot. Not if we have just taken the slots from
    /// it: our data is the only valid one. While the ledger that would say so is being loaded, that is decided later.
    pub(super) fn may_leave_for(&mut self, node: NodeKey, lost: &[u16]) -> bool {
        if self.is_loading() {
            self.moves.emptied_by = Some(node);
            return false;
        }
        !lost.iter().any(|slot| self.moves.ledger.has_taken(*slot))
    }

    /// Whether a majority has told us what has happened in our absence, and our data is the shard's newest.
    pub(super) fn is_up_to_date(&self) -> bool {
        self.health.is_settled && self.moves.data == DataState::Current
    }

    /// Whether the cluster is up, and our data may be shown. Packets say so, for collisions of epochs.
    pub(super) fn serves(&self) -> bool {
        self.health.state() == State::Ok && self.moves.data == DataState::Current
    }

    /// Whether our data may give us slots that we do not own yet.
    pub(super) fn may_take_slots(&self) -> bool {
        let mut records = self.moves.ledger.records().iter();
        match self.moves.data {
            DataState::Loading => true,
            DataState::Unconfirmed => false,
            DataState::Current => records.any(|record| record.stage == Stage::Taken),
        }
    }

    /// A former replica of our shard has claimed its first slots, which were ours. It was elected, unless they were
    /// offered to it.
    pub(super) fn note_replacement(&mut self, by: NodeKey, slots: &[u16]) {
        let id = self.nodes.node(by).id;
        let mut records = slots
            .iter()
            .filter_map(|slot| self.moves.ledger.of_slot(*slot));
        if !records.any(|record| record.stage == Stage::Offered && record.peer == id) {
            self.moves.replaced_by = Some(by);
        }
    }

    /// Follows a node that has replaced our shard's primary without knowing of the slots that it had just taken. It
    /// claims them, too, when it has the shard's data. Also makes up for what [`Cluster::may_leave_for`] has put off.
    pub(super) fn follow_replacement(&mut self) {
        if self.is_loading() {
            return;
        }
        if let Some(heir) = self.moves.emptied_by.take()
            && self.nodes.get(heir).is_some_and(Node::votes)
            && self.shard_slots().is_empty()
            && self.moves.ledger.slots_in(Stage::Taken).is_empty()
        {
            // (The subscriptions have ended with the claim.)
            self.leave_for(heir, Vec::new());
        }
        // The leader of a group needs nobody to follow it in the cluster, and takes the slots itself.
        if self.group.is_active() {
            self.moves.replaced_by = None;
            return;
        }
        if let Some(successor) = self.replacement_without_imports() {
            self.leave_slots_to(successor);
        }
        let successor = self.moves.replaced_by.take();
        let Some(successor) = successor.filter(|key| self.nodes.get(*key).is_some_and(Node::votes))
        else {
            return;
        };
        let me = self.nodes.my_key();
        let rest = self.shard_slots();
        // (Offered slots that it does not claim have gone to their target, whose claim may come after its own.)
        let is_sibling = self.nodes.node(successor).shard == Some(self.my_shard());
        let is_moving = |slot| {
            let ledger = &self.moves.ledger;
            let is_offered = || {
                ledger
                    .of_slot(slot)
                    .is_some_and(|r| r.stage == Stage::Offered)
            };
            ledger.has_taken(slot) || is_sibling && is_offered()
        };
        if !rest.is_empty()
            && rest.iter().all(is_moving)
            && self.nodes.primary_of(me) != Some(successor)
        {
            self.leave_slots_to(successor);
        }
    }

    /// Follows a node that does not claim our slots yet, and may never do so.
    fn leave_slots_to(&mut self, successor: NodeKey) {
        self.drop_channels(self.nodes.me().slots.iter().collect());
        self.nodes.unassign_all(self.nodes.my_key());
        self.follow_successor(successor);
    }
}
