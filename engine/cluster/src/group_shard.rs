//! `group-shards`: the nodes of a shard are a group, and elect their leader themselves.
//!
//! The group decides who has the data, so the cluster only follows it: the leader claims the slots of its group's other
//! nodes. It asks the primaries for their votes, which tells it if its map is old; without them it claims the slots all
//! the same. No claim can lose a write, since a primary that does not lead serves nothing.
//!
//! What must not happen is that a node takes the slots of one shard with the data of another. So nodes.conf says under
//! which name of a shard it has got its group's data, on a line that other servers and older releases skip:
//!
//! ```text
//! vars group <16 hexadecimal digits> groupShard <name>
//! ```

use super::Cluster;
use super::bus::{Extension, MessageFlags};
use super::ledger::{Record, Stage};
use super::node::{Node, NodeId, NodeKey};
use super::slots::SlotSet;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Write as _;
use reprise_base::{LogLevel, Now};

/// A shard asks at most this many other primaries to be its witnesses.
const WITNESSES: usize = 4;

/// The leader of a shard without slots waits this long: its primary may be leaving for another shard.
const SLOTLESS_WAIT_MS: u64 = 500;

const LINE: &str = "vars group ";

/// What a node's group has decided.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupRole {
    /// The group of this node's data.
    pub group: Option<u64>,
    /// The nodes that have a seat in it.
    pub seated: Vec<NodeId>,
    /// The group's leader. That is this node only while it has a lease.
    pub leader: Option<NodeId>,
}

/// What a node's group has to know of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardMap {
    /// The shard's primary.
    pub primary: Option<NodeId>,
    /// The shard's nodes, but for those that are known to have no `group-shards`, each with the address for its replicas.
    pub nodes: Vec<(NodeId, (String, u16))>,
    /// The shard has nodes that are known to have no `group-shards`.
    pub has_outsiders: bool,
    /// The primaries that are to be its witnesses.
    pub witnesses: Vec<NodeId>,
    /// Nothing says that this node's data is of another shard.
    pub has_shard_data: bool,
    /// If this node has lost its group's data: a node that may have it, although it is not among `nodes`.
    pub possible_member: Option<NodeId>,
    /// This node has been sent `CLUSTER FAILOVER`.
    pub is_ordered: bool,
}

/// This node's part in that. Times are monotonic milliseconds.
#[derive(Debug, Default)]
pub(super) struct GroupShard {
    /// The directive is set.
    is_on: bool,
    /// `None` while the cluster decides this node's role itself.
    role: Option<GroupRole>,
    leads_since: Option<u64>,
    /// A group, and the name that our shard had when that was last known to be its group.
    origin: Option<(u64, NodeId)>,
    order: Option<Order>,
    /// The nodes whose last ping has not said that they have the directive.
    outsiders: BTreeSet<NodeId>,
    /// The slots of other members that we are about to claim, and since when we ask the other shards about them.
    pending_claim: Option<(SlotSet, u64)>,
    /// The records `taken` whose slots we have seen with our leader.
    owned_records: BTreeSet<NodeId>,
}

#[derive(Clone, Copy, Debug)]
struct Order {
    until: u64,
    needs_votes: bool,
}

impl GroupShard {
    pub(super) fn is_active(&self) -> bool {
        self.role.is_some()
    }

    pub(super) fn forget(&mut self, id: &NodeId) {
        self.outsiders.remove(id);
    }

    pub(super) fn write(&self, text: &mut String) {
        if let Some((group, shard)) = self.origin {
            let _ = writeln!(text, "{LINE}{group:016x} groupShard {shard}");
        }
    }

    pub(super) fn load(&mut self, text: &str) {
        let line = text.lines().find_map(|line| line.strip_prefix(LINE));
        self.origin = line.and_then(|line| {
            let (group, shard) = line.trim().split_once(" groupShard ")?;
            Some((
                u64::from_str_radix(group, 16).ok()?,
                NodeId::parse(shard.as_bytes())?,
            ))
        });
    }
}

impl Cluster {
    /// Before [`Cluster::start`]: this node starts with `group-shards`.
    pub fn start_in_group(&mut self) {
        (self.group.is_on, self.group.role) = (true, Some(GroupRole::default()));
    }

    /// Tells all nodes that this one has been given `group-shards` while it runs.
    pub fn announce_group_shards(&mut self, now: Now) {
        if !core::mem::replace(&mut self.group.is_on, true) {
            self.pong_all(now);
        }
    }

    /// Takes what this node's group has decided; `None` if that has no say in its role.
    pub fn set_group_role(&mut self, now: Now, role: Option<GroupRole>) {
        self.note_owned_records();
        if role.is_some() != self.group.is_active() {
            self.reset_manual();
            self.election.reset();
            // Replication has to be told again whom to follow.
            self.replication_target = None;
        }
        let leads = role
            .as_ref()
            .is_some_and(|role| role.leader == Some(self.my_id()));
        let since = self.group.leads_since.unwrap_or(now.mono_ms());
        (self.group.leads_since, self.group.role) = (leads.then_some(since), role);
        self.follow_group(now);
        self.todo.failover |= leads;
        self.settle(now);
    }

    /// What this node's group has to know.
    pub fn shard_map(&self) -> ShardMap {
        let primary = self.nodes.primary_of(self.nodes.my_key());
        let in_shard = |key| self.is_in_shard(key, primary);
        let is_outsider = |node: &Node| self.group.outsiders.contains(&node.id);
        let members = self.nodes.iter().filter(|(key, _)| in_shard(*key));
        let (outsiders, members): (Vec<&Node>, Vec<&Node>) = members
            .map(|(_, node)| node)
            .partition(|node| is_outsider(node));
        let others = self.nodes.iter().filter(|(key, node)| {
            node.votes() && !node.failed() && !is_outsider(node) && !in_shard(*key)
        });
        // Each shard begins at its own name, so that all primaries have about as many to witness.
        let mut witnesses: Vec<NodeId> = others.map(|(_, node)| node.id).collect();
        witnesses.sort_unstable_by_key(|id| (*id < self.my_shard(), *id));
        witnesses.truncate(WITNESSES);
        let place = |node: &Node| (node.id, (node.ip.clone(), self.replication_port(node)));
        ShardMap {
            primary: primary.map(|key| self.nodes.node(key).id),
            nodes: members.into_iter().map(place).collect(),
            has_outsiders: !outsiders.is_empty(),
            witnesses,
            has_shard_data: self.has_shard_data(),
            possible_member: self.possible_member(primary),
            is_ordered: self.is_ordered_to_lead(),
        }
    }

    /// Whether slots are moving key by key, to or from this node.
    pub fn has_open_slots(&self) -> bool {
        !self.nodes.slots.migrating.is_empty() || !self.nodes.slots.importing.is_empty()
    }

    /// Whether `CLUSTER FAILOVER` has told this node to lead its group.
    pub fn is_ordered_to_lead(&self) -> bool {
        self.group.order.is_some()
    }

    /// A node keeps its seat until it is known to have gone elsewhere.
    fn is_in_shard(&self, key: NodeKey, primary: Option<NodeKey>) -> bool {
        let theirs = self.nodes.primary_of(key);
        let is_ours = |key| self.is_seated(key) || self.are_of_one_shard(self.nodes.my_key(), key);
        key == self.nodes.my_key()
            || Some(key) == primary
            || theirs.is_some() && theirs == primary
            || self.is_seated(key) && theirs.is_none_or(is_ours)
    }

    /// The seats are lost with the data, and the roles in nodes.conf may be old. So any node may be a member until it has
    /// answered, and so may another primary of our shard.
    fn possible_member(&self, primary: Option<NodeKey>) -> Option<NodeId> {
        let shard = Some(self.my_shard());
        let has_data = (self.group.role.as_ref()).is_some_and(|role| role.group.is_some());
        if has_data || self.group.origin.map(|(_, name)| name) != shard {
            return None;
        }
        let (_, node) = self.nodes.iter().find(|(key, node)| {
            (node.lease.is_none() || node.shard == shard)
                && !node.in_handshake()
                && !self.group.outsiders.contains(&node.id)
                && !self.is_in_shard(*key, primary)
        })?;
        Some(node.id)
    }

    /// Whether a node has a seat in our group, and has not said that it is of another shard or has no group.
    fn is_seated(&self, key: NodeKey) -> bool {
        let (node, role) = (self.nodes.node(key), self.group.role.as_ref());
        role.is_some_and(|role| role.seated.contains(&node.id))
            && node.shard.is_none_or(|shard| shard == self.my_shard())
            && !self.group.outsiders.contains(&node.id)
    }

    fn has_shard_data(&self) -> bool {
        let Some(group) = self.group.role.as_ref().and_then(|role| role.group) else {
            return true;
        };
        let is_renamed = |(known, shard)| known == group && shard != self.my_shard();
        let primary = self.nodes.me().primary;
        !self.group.origin.is_some_and(is_renamed) && primary.is_none_or(|key| self.is_seated(key))
    }

    /// Makes the map of the cluster fit the group, but for the election of a replica.
    pub(super) fn follow_group(&mut self, now: Now) {
        self.note_owned_records();
        let pending_claim = self.group.pending_claim.take();
        let is_over = |order: &mut Order| now.mono_ms() > order.until;
        if !self.is_replica() || !self.group.is_active() {
            self.group.order = None;
        } else if self.group.order.take_if(is_over).is_some() {
            self.log(LogLevel::Warning, "Manual failover timed out.".into());
        }
        let Some(GroupRole {
            group: Some(group),
            leader,
            ..
        }) = self.group.role
        else {
            return;
        };
        let leader = leader.and_then(|id| self.nodes.find(&id));
        let is_confirmed = leader.is_some() && leader == self.nodes.me().primary;
        let origin = Some((group, self.my_shard()));
        let is_new = self.group.origin.is_none_or(|(known, _)| known != group);
        if (is_new || is_confirmed) && self.group.origin != origin {
            self.group.origin = origin;
            self.touch(true);
        }
        match leader.filter(|_| self.has_shard_data()) {
            Some(leader) if leader == self.nodes.my_key() => {
                self.take_slots_of_members(now, pending_claim);
            }
            Some(leader) if self.has_missed(leader) => self.follow_successor(leader),
            _ => {}
        }
    }

    /// Whether our leader has become the primary without taking slots by which we would have noticed that.
    fn has_missed(&self, leader: NodeKey) -> bool {
        self.nodes.node(leader).is_primary()
            && self.is_seated(leader)
            && self.shard_slots().is_empty()
            && self.nodes.me().primary != Some(leader)
    }

    /// An election that has crossed a move of slots leaves some of them with the former primary.
    ///
    /// But a member may also claim slots by a map of any age, and seem right while we have not heard their owner. Our new
    /// epoch would take them from that owner, so the other shards have to answer first.
    fn take_slots_of_members(&mut self, now: Now, pending: Option<(SlotSet, u64)>) {
        let slots = self.slots_of_members();
        if slots.is_empty() || !self.is_settled(now) {
            return;
        }
        let pending = pending.filter(|(known, _)| slots.is_subset(known));
        let since = pending.map_or(now.mono_ms(), |(_, since)| since);
        let is_asked = |c: &Cluster, key| !c.is_seated(key) && !c.nodes.node(key).suspected();
        if self.ask_owners(now, since, is_asked) {
            self.group.pending_claim = Some((slots, since));
            return;
        }
        let text = format!(
            "Claiming {} slots of a former leader of the shard",
            slots.len()
        );
        self.log(LogLevel::Warning, text);
        self.inherit_slots(now, &slots);
    }

    /// The slots of the other members, but for those that may have gone to another shard.
    fn slots_of_members(&self) -> SlotSet {
        let me = self.nodes.my_key();
        let mut slots = SlotSet::new();
        for (key, node) in self.nodes.iter() {
            if key != me && node.votes() && self.is_seated(key) {
                slots.unite(&node.slots);
            }
        }
        slots.subtract(&self.nodes.slots.unclaimed);
        // The record of an offer goes when the target has said that it has not taken the slots.
        slots.subtract(&self.ledger().slots_in(Stage::Offered));
        slots
    }

    /// Whether we have seen the slots of a record `taken` with the leader that we followed. Then it is not from an old backup.
    pub fn has_leader_owned(&self, record: NodeId) -> bool {
        self.group.owned_records.contains(&record)
    }

    fn note_owned_records(&mut self) {
        let leader = self.group.role.as_ref().and_then(|role| role.leader);
        let leader = leader.filter(|id| *id != self.my_id());
        let leader = leader.and_then(|id| self.node_named(id));
        let is_owned = |record: &&Record| {
            self.has_leader_owned(record.id)
                || record.stage == Stage::Taken
                    && leader.is_some_and(|leader| record.slots.is_subset(&leader.slots))
        };
        let records = self.ledger().records().iter().filter(is_owned);
        self.group.owned_records = records.map(|record| record.id).collect();
    }

    /// `CLUSTER FAILOVER`: the leader hands over to this node. Whatever the options, only the group makes it lead.
    pub(super) fn order_to_lead(&mut self, now: Now, needs_votes: bool) {
        let until = now.mono_ms() + self.settings.manual_failover_timeout_ms;
        self.group.order = Some(Order { until, needs_votes });
        let text = "Manual failover user request accepted.";
        self.log(LogLevel::Warning, text.into());
        self.todo.failover = true;
    }

    /// If we are a replica that leads its group, and so has to replace its primary: whether that takes votes.
    pub(super) fn claim_needs_votes(&self, now: Now) -> Option<bool> {
        let primary = self.nodes.get(self.nodes.me().primary?)?;
        let since = self.group.leads_since.filter(|_| self.has_shard_data())?;
        if primary.slots.is_empty() {
            return (now.mono_ms() >= since + SLOTLESS_WAIT_MS).then_some(false);
        }
        Some(self.reaches_majority() && self.group.order.is_none_or(|order| order.needs_votes))
    }

    /// Whether a forced request for votes comes from the leader of a group.
    pub(super) fn stands_for_group(&self, candidate: &Node, primary: &Node) -> bool {
        let is_member = |node: &Node| !self.group.outsiders.contains(&node.id);
        self.group.is_on && is_member(candidate) && is_member(primary)
    }

    /// What our pings to this node say of the directive. Redis logs extensions that it does not know.
    pub(super) fn group_extension(&self, to: Option<NodeKey>) -> Option<Extension<'static>> {
        let says = to.and_then(|key| self.nodes.get(key)?.says);
        let is_redis = says.is_some_and(|says| !says.any(MessageFlags::REPRISE));
        (self.group.is_on && !is_redis).then_some(Extension::GROUP_SHARDS)
    }

    /// Notes what a node's ping says of it.
    pub(super) fn note_group_shards(&mut self, sender: NodeKey, extensions: &[Extension<'_>]) {
        let id = self.nodes.node(sender).id;
        match extensions.contains(&Extension::GROUP_SHARDS) {
            true => self.group.outsiders.remove(&id),
            false => self.group.outsiders.insert(id),
        };
    }
}
