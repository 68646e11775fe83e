//! What a world of the kind `shards` may take from its cluster, and what that must then do without.

use super::World;
use crate::node::Node;
use std::collections::BTreeSet;

impl World<'_> {
    /// Whether a node's group serves, and would go on without any one of its members.
    pub(super) fn shard_can_spare(&self, id: u16) -> bool {
        let now = self.now;
        let Some(own) = self.nodes[usize::from(id)].group(now) else {
            return false;
        };
        let is_settled = |node: &Node| {
            node.group(now)
                .is_some_and(|one| one.group == own.group && one.serves && one.is_settled)
        };
        let members = (self.nodes.iter())
            .filter(|node| (self.group.member(node.id)).is_some_and(|one| one.group == own.group));
        // A follower may not have heard yet that a change has ended.
        let is_ready = |node: &Node| {
            node.group(now).is_some_and(|one| one.rosters.len() == 1)
                && node.group_view(now).spare > 0
                && !node.shutdown_requested
                && !node.program.is_passive()
        };
        // For a moment, the others still count on a member that has lost its data.
        let exists = |name: &u64| {
            let mut all = self.nodes.iter().filter_map(|node| node.group(now));
            all.any(|one| one.name == *name)
        };
        self.nodes.iter().any(is_settled)
            && members.clone().all(is_ready)
            && own.rosters.iter().flatten().all(exists)
    }

    /// One node, if all run and are in step, and the operator has no order left.
    pub(super) fn choose_absent_node(&self) -> BTreeSet<u16> {
        let nodes = self.plan.servers();
        let is_whole = |node: &Node| node.standing().is_some_and(|one| !one.loading);
        let owners: BTreeSet<u16> = self.owners.iter().flatten().copied().collect();
        let is_calm = self
            .nodes
            .iter()
            .all(is_whole)
            && self.owners.iter().all(|view| *view == owners)
            && owners.len() > 2
            && self.dismissed.is_empty()
            // (Who moves keys needs all nodes to end a move.)
            && !self.plan.moves_keys();
        let chosen = (self.plan.seed % u64::from(nodes)) as u16;
        let absent = BTreeSet::from([chosen]);
        let is_found = crate::members::leaves_a_known_address(self.plan, &absent);
        match is_calm && is_found && self.shard_can_spare(chosen) {
            true => absent,
            false => BTreeSet::new(),
        }
    }
}
