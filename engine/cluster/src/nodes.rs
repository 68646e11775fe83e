//! All known nodes, and the owners of all slots.
//!
//! Nodes refer to each other by [`NodeKey`]. Removing a node removes every reference to it in this map, so keys found
//! here are valid. Look up keys that were stored elsewhere with [`Nodes::get`].

use super::node::{Flags, Node, NodeId, NodeKey};
use super::slots::{SlotSet, SlotTable};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::num::NonZeroU32;
use core::ops::Range;

/// No more nodes are added than this; Redis Cluster is designed for a thousand.
const MAX_NODES: usize = 16_384;

/// All known nodes and the slot table.
#[derive(Clone, Debug)]
pub struct Nodes {
    members: BTreeMap<NodeKey, Node>,
    names: BTreeMap<NodeId, NodeKey>,
    next: NonZeroU32,
    me: NodeKey,
    /// The slot table. Owners are changed only by `Nodes::assign`.
    pub slots: SlotTable,
}

impl Nodes {
    /// A cluster with only this node.
    pub fn new(me: Node) -> Nodes {
        let key = NodeKey(NonZeroU32::MIN);
        Nodes {
            names: BTreeMap::from([(me.id, key)]),
            members: BTreeMap::from([(key, me)]),
            next: NonZeroU32::MIN.saturating_add(1),
            me: key,
            slots: SlotTable::new(),
        }
    }

    /// This node's key.
    pub fn my_key(&self) -> NodeKey {
        self.me
    }

    /// This node.
    pub fn me(&self) -> &Node {
        &self.members[&self.me]
    }

    /// This node.
    pub(crate) fn me_mut(&mut self) -> &mut Node {
        self.node_mut(self.me)
    }

    /// Finds a node by a key that may be outdated.
    pub fn get(&self, key: NodeKey) -> Option<&Node> {
        self.members.get(&key)
    }

    /// Finds a node by a key that may be outdated.
    pub fn get_mut(&mut self, key: NodeKey) -> Option<&mut Node> {
        self.members.get_mut(&key)
    }

    /// The node of a key that was just taken from this map.
    pub fn node(&self, key: NodeKey) -> &Node {
        &self.members[&key]
    }

    /// The node of a key that was just taken from this map.
    pub(crate) fn node_mut(&mut self, key: NodeKey) -> &mut Node {
        self.members
            .get_mut(&key)
            .expect("removal clears every reference to a node")
    }

    /// Finds a node by its name.
    pub fn find(&self, id: &NodeId) -> Option<NodeKey> {
        self.names.get(id).copied()
    }

    /// Finds a node by its name as text.
    pub(crate) fn find_text(&self, id: &[u8]) -> Option<NodeKey> {
        self.find(&NodeId::parse(id)?)
    }

    /// The number of nodes, including this one and those in handshake.
    pub fn len(&self) -> usize {
        self.members.len()
    }

    /// Always false, since this node is included.
    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// All nodes, in the order in which they were added.
    pub fn iter(&self) -> impl Iterator<Item = (NodeKey, &Node)> {
        self.members.iter().map(|(key, node)| (*key, node))
    }

    /// All nodes, sorted by name.
    pub fn by_name(&self) -> impl Iterator<Item = &Node> {
        self.names.values().map(|key| self.node(*key))
    }

    /// A primary's replicas, sorted by name: all nodes must list them in the same order, since clients compare the
    /// replies.
    pub(crate) fn replicas_by_name(&self, primary: NodeKey) -> Vec<NodeKey> {
        let replicas = self.get(primary).map(|node| node.replicas.clone());
        let mut replicas = replicas.unwrap_or_default();
        replicas.sort_unstable_by_key(|key| self.node(*key).id);
        replicas
    }

    /// All keys, for loops that change nodes.
    pub fn keys(&self) -> Vec<NodeKey> {
        self.members.keys().copied().collect()
    }

    /// Adds a node; `None` if its name exists already or there are too many.
    pub fn add(&mut self, node: Node) -> Option<NodeKey> {
        if self.names.contains_key(&node.id) || self.members.len() >= MAX_NODES {
            return None;
        }
        let key = NodeKey(self.next);
        self.next = self.next.checked_add(1)?;
        self.names.insert(node.id, key);
        self.members.insert(key, node);
        Some(key)
    }

    /// Removes a node, except this one. Its slots then have no owner and its replicas no primary, and its failure
    /// reports are deleted.
    pub fn remove(&mut self, key: NodeKey) -> Option<Node> {
        if key == self.me {
            return None;
        }
        self.unassign_all(key);
        self.slots.migrating.retain(|_, to| *to != key);
        self.slots.importing.retain(|_, from| *from != key);
        self.follow(key, None);
        let node = self.members.remove(&key)?;
        self.names.remove(&node.id);
        for other in self.members.values_mut() {
            other.reports.remove(&key);
            other.replicas.retain(|replica| *replica != key);
            for reference in [&mut other.primary, &mut other.former_primary] {
                if *reference == Some(key) {
                    *reference = None;
                }
            }
        }
        Some(node)
    }

    /// Sets a node's real name; false if another node has it.
    pub(crate) fn rename(&mut self, key: NodeKey, id: NodeId) -> bool {
        if self.names.contains_key(&id) {
            return false;
        }
        let old = core::mem::replace(&mut self.node_mut(key).id, id);
        self.names.remove(&old);
        self.names.insert(id, key);
        true
    }

    /// Changes a slot's owner, in the slot table and in the nodes' own sets.
    pub(crate) fn assign(&mut self, slot: u16, owner: Option<NodeKey>) {
        self.assign_range(slot..slot + 1, owner);
    }

    /// Like `Nodes::assign`, for a set of slots.
    pub(crate) fn assign_all(&mut self, slots: &SlotSet, owner: Option<NodeKey>) {
        slots.runs().for_each(|run| self.assign_range(run, owner));
    }

    /// Like `Nodes::assign`, for a range of slots.
    pub(crate) fn assign_range(&mut self, slots: Range<u16>, owner: Option<NodeKey>) {
        let mut rest = slots.clone();
        while !rest.is_empty() {
            let (run, old) = self.with_one_owner(rest.clone());
            rest.start = run.end;
            if let Some(old) = old {
                self.node_mut(old).slots.remove_range(run);
            }
        }
        self.slots.set_owner(slots.clone(), owner);
        self.slots.unclaimed.remove_range(slots.clone());
        let Some(owner) = owner else { return };
        let node = self.node_mut(owner);
        let is_first = node.slots.is_empty();
        node.slots.insert_range(slots);
        // A primary that gets its first slot may get spare replicas by migration.
        if is_first
            && self
                .members
                .values()
                .any(|n| n.is_primary() && !n.replicas.is_empty())
        {
            self.node_mut(owner).flags.set(Flags::MIGRATE_TO);
        }
    }

    /// The longest start of a range whose slots have the same owner, and that owner.
    pub(crate) fn with_one_owner(&self, slots: Range<u16>) -> (Range<u16>, Option<NodeKey>) {
        let owner = self.slots.owner(slots.start);
        let run = match owner {
            Some(owner) => self.node(owner).slots.alike(slots),
            None => self.slots.without_owner(slots),
        };
        (run, owner)
    }

    /// Splits slots into ranges with one owner that claims them, and leaves out the others.
    pub(crate) fn claimed_runs(&self, slots: &SlotSet) -> Vec<(Range<u16>, NodeKey)> {
        let mut runs = Vec::new();
        for mut rest in slots.runs() {
            while !rest.is_empty() {
                let (run, owner) = self.with_one_owner(self.slots.unclaimed.alike(rest.clone()));
                rest.start = run.end;
                let owner = owner.filter(|_| !self.slots.unclaimed.contains(run.start));
                runs.extend(owner.map(|owner| (run, owner)));
            }
        }
        runs
    }

    /// The ranges of consecutive slots with the same owner, in order: first, last and owner.
    pub fn ranges(&self) -> Vec<(u16, u16, NodeKey)> {
        let mut all = Vec::new();
        for (key, node) in self.iter().filter(|(_, node)| !node.slots.is_empty()) {
            let ranges = node.slots.ranges().into_iter();
            all.extend(ranges.map(|(first, last)| (first, last, key)));
        }
        all.sort_unstable();
        all
    }

    /// Removes all slots of a node.
    pub(crate) fn unassign_all(&mut self, key: NodeKey) {
        if let Some(node) = self.get(key).filter(|node| !node.slots.is_empty()) {
            self.assign_all(&node.slots.clone(), None);
        }
    }

    /// Makes a node the replica of another one, in both entries.
    pub fn follow(&mut self, replica: NodeKey, primary: Option<NodeKey>) {
        let Some(node) = self.members.get_mut(&replica) else {
            return;
        };
        let old = core::mem::replace(&mut node.primary, primary);
        if let Some(old) = old.and_then(|old| self.members.get_mut(&old)) {
            old.replicas.retain(|key| *key != replica);
            if old.replicas.is_empty() {
                old.flags.clear(Flags::MIGRATE_TO);
            }
        }
        if let Some(new) = primary.and_then(|new| self.members.get_mut(&new)) {
            new.replicas.push(replica);
            new.flags.set(Flags::MIGRATE_TO);
        }
    }

    /// Makes a node a primary; false if it was one.
    pub(crate) fn make_primary(&mut self, key: NodeKey) -> bool {
        let node = self.node(key);
        if node.is_primary() {
            return false;
        }
        let former = node.primary;
        self.follow(key, None);
        let me = self.me;
        let node = self.node_mut(key);
        node.former_primary = former;
        node.flags.clear(Flags::REPLICA);
        node.flags.set(Flags::PRIMARY);
        if former.is_some() && key != me {
            node.flags.set(Flags::MIGRATE_TO);
            // What failed was a replica, which has been elected since. As a failed primary it would be replaced at
            // once, perhaps by the node that it has replaced.
            if node.flags.any(Flags::FAIL.with(Flags::PFAIL)) {
                node.flags.clear(Flags::FAIL.with(Flags::PFAIL));
                node.reports.clear();
                node.ping_sent = None;
            }
        }
        true
    }

    /// Makes a node a replica whose primary is not known yet.
    pub(crate) fn make_replica(&mut self, key: NodeKey) {
        let node = self.node_mut(key);
        node.flags.clear(Flags::PRIMARY.with(Flags::MIGRATE_TO));
        node.flags.set(Flags::REPLICA);
        node.former_primary = None;
    }

    /// Forgets who has replaced a node that is a primary again, perhaps of another shard: those lack its present data.
    /// The one that it has replaced in turn has the same history.
    pub(super) fn forget_successors(&mut self, key: NodeKey) {
        let replaced = self.node(key).former_primary;
        for (other, node) in &mut self.members {
            if node.former_primary == Some(key) && Some(*other) != replaced {
                node.former_primary = None;
            }
        }
    }

    /// The primary of a node's shard: the node itself, or the one it replicates.
    pub fn primary_of(&self, key: NodeKey) -> Option<NodeKey> {
        let node = self.get(key)?;
        if node.is_primary() {
            Some(key)
        } else {
            node.primary
        }
    }

    /// The highest config epoch of all nodes.
    pub(crate) fn max_config_epoch(&self) -> u64 {
        self.members
            .values()
            .map(|node| node.config_epoch)
            .max()
            .unwrap_or(0)
    }

    /// Checks that both sides of every relation agree. For tests and the simulator.
    pub fn invariants(&self) {
        let mut next = 0;
        let mut owned = 0;
        for (first, last, owner) in self.ranges() {
            assert!(next <= first, "two nodes have slot {first}");
            assert!(
                self.slots.all_have(next..first, None),
                "an owner lacks a slot before {first}"
            );
            next = last + 1;
            assert!(
                self.slots.all_have(first..next, Some(owner)),
                "slots {first}-{last} have another owner"
            );
            owned += next - first;
        }
        assert!(
            self.slots.all_have(next..reprise_value::slot::SLOTS, None),
            "an owner lacks a slot from {next} on"
        );
        assert_eq!(
            owned,
            self.members.values().map(|n| n.slots.len()).sum::<u16>()
        );
        assert_eq!(self.names.len(), self.members.len());
        for (key, node) in self.iter() {
            assert_eq!(self.find(&node.id), Some(key));
            assert!(
                !node.is_replica() || node.slots.is_empty(),
                "a replica owns slots"
            );
            for replica in &node.replicas {
                assert_eq!(
                    self.node(*replica).primary,
                    Some(key),
                    "a replica follows another"
                );
            }
            if let Some(primary) = node.primary {
                assert!(
                    self.node(primary).replicas.contains(&key),
                    "a primary does not know its replica"
                );
                assert_ne!(primary, key, "a node follows itself");
            }
            assert!(
                node.reports.keys().all(|by| self.get(*by).is_some()),
                "a report of a forgotten node"
            );
        }
    }
}
