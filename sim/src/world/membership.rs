//! OP-3: the operator takes nodes out of a cluster, and brings back those that are left out.

use super::{Phase, World};
use crate::faults::Fault;
use crate::node::{Node, PORT, ip};
use crate::scenario::{name, number};
use crate::time::{Micros, SEC};
use crate::tuning::{END_WAITING, READMISSION};
use std::collections::BTreeSet;

/// How long the operator waits for Sentinels that were reset.
const PATIENCE_US: Micros = 21 * SEC;

impl World<'_> {
    /// Resets a replica, unless its group cannot do without it.
    pub(super) fn dismiss(&mut self, id: u16) {
        let node = &self.nodes[usize::from(id)];
        if self.is_needed(id) {
            return;
        }
        // By name: its primary may have announced the address of another shard's node.
        let me = node.members().into_iter().find(|one| one.id == name(id));
        let (Some(primary), Some(view)) = (me.and_then(|me| me.follows), node.cluster()) else {
            return;
        };
        if let Some((slot, ..)) = view.slots.iter().find(|(.., owner)| *owner == primary) {
            if node
                .follows(&self.net)
                .is_some_and(|at| name(at) != primary)
            {
                self.marks.hit("operator.found-misled-replica");
            }
            self.dismissed.insert(id, *slot);
            self.operate(id, "CLUSTER RESET".into());
        }
    }

    /// Whether a node is a member that its shard's group cannot do without.
    fn is_needed(&self, id: u16) -> bool {
        self.plan.has_group_shards() && !self.shard_can_spare(id)
    }

    /// Whether a fault would take its disk from such a member.
    pub(super) fn wipes_needed_member(&self, fault: Fault) -> bool {
        matches!(fault, Fault::Wipe { node, .. } if self.is_needed(node))
    }

    /// Sends a node to another primary. A member of a group goes to whoever has that one's shard now, if it is a
    /// replica and its group can do without it.
    pub(super) fn order_to_follow(&mut self, id: u16, mut primary: u16) {
        let follows = |id: u16| self.nodes[usize::from(id)].follows(&self.net);
        if self.plan.has_group_shards() {
            if follows(id).is_none() || self.is_needed(id) {
                return;
            }
            primary = follows(primary).unwrap_or(primary);
        }
        self.operate(id, format!("CLUSTER REPLICATE {}", name(primary)));
    }

    /// Has a node that was reset meet the others, and follow whoever has the slots of its old shard now.
    pub(super) fn readmit(&mut self, id: u16) {
        let node = &self.nodes[usize::from(id)];
        let (Some(&slot), Some(view)) = (self.dismissed.get(&id), node.cluster()) else {
            return;
        };
        let known = Vec::from_iter(node.members().iter().filter_map(|one| number(&one.id)));
        for other in (0..self.nodes.len() as u16).filter(|other| !known.contains(other)) {
            self.meet(id, other);
        }
        let is_idle = view.primary && view.slots.iter().all(|(.., owner)| *owner != view.my_id);
        if is_idle && let Some(owner) = self.cluster.newest_owner(slot) {
            self.operate(id, format!("CLUSTER REPLICATE {}", name(owner)));
        }
    }

    /// Repeats what orders that were lost or came too early should have done.
    pub(super) fn repair_membership(&mut self) {
        self.introduce_forgotten();
        for id in Vec::from_iter(self.dismissed.keys().copied()) {
            self.readmit(id);
        }
        self.undo_ordered_circles();
        self.redirect_unwatched_replicas();
        self.restore_forgotten_servers();
        self.end_passing_waits();
        self.end_lockouts();
    }

    /// Gives the user of other servers its rights back.
    fn end_lockouts(&mut self) {
        if self.phase != Phase::Restart && self.plan.has_lockouts() {
            (0..self.plan.servers()).for_each(|id| self.operate(id, READMISSION.into()));
        }
    }

    /// Turns `min-replicas-to-ack` off where orders may have turned it on.
    fn end_passing_waits(&mut self) {
        let ends = |(_, fault): &(_, Fault)| matches!(fault, Fault::Command { line, .. } if *line == END_WAITING);
        if self.phase != Phase::Restart && self.plan.faults.iter().any(ends) {
            (0..self.plan.servers()).for_each(|id| self.operate(id, END_WAITING.into()));
        }
    }

    /// `SENTINEL RESET` forgets the servers that are away, or follow another primary. When the Sentinels have had their time, the
    /// operator gives the group the primary that most of them name.
    fn restore_forgotten_servers(&mut self) {
        let is_reset = |(_, fault): &(_, Fault)| matches!(fault, Fault::Command { line, .. } if line.starts_with("SENTINEL RESET"));
        let is_due = (self.now - self.plan.chaos_until).is_multiple_of(PATIENCE_US)
            && self.now > self.plan.chaos_until;
        if !is_due || self.phase == Phase::Restart || !self.plan.faults.iter().any(is_reset) {
            return;
        }
        let named = Vec::from_iter(self.nodes.iter().filter_map(Node::named_primary));
        let count = |one: &&u16| named.iter().filter(|other| other == one).count();
        if let Some(&primary) = named.iter().max_by_key(count) {
            self.promote(primary);
        }
    }

    /// Sentinels find replicas only at a primary. One that they have missed stays with its old primary, and the new
    /// one's replies may wait for it: the operator sends it there.
    fn redirect_unwatched_replicas(&mut self) {
        let Some(primary) = self.nodes.iter().find_map(Node::named_primary) else {
            return;
        };
        let follows = |id: u16| self.nodes[usize::from(id)].follows(&self.net);
        let is_left = |id: &u16| {
            !self.sentinels.have_found(*id)
                && *id != primary
                && follows(*id).is_some_and(|upstream| {
                    upstream != primary && follows(upstream) == Some(primary)
                })
        };
        for id in Vec::from_iter((0..self.plan.servers()).filter(is_left)) {
            self.marks.hit("operator.redirected-replica");
            self.operate(id, format!("REPLICAOF {} {PORT}", ip(primary)));
        }
    }

    /// Has each node meet those that the plan lets it forget, and that it does not know.
    pub(super) fn introduce_forgotten(&mut self) {
        let forgotten = self
            .plan
            .faults
            .iter()
            .filter_map(|(_, fault)| match fault {
                Fault::Forget { other, .. } => Some(*other),
                _ => None,
            });
        for other in forgotten.collect::<BTreeSet<u16>>() {
            for node in 0..self.nodes.len() as u16 {
                let members = self.nodes[usize::from(node)].members();
                if !members.is_empty()
                    && !members
                        .iter()
                        .any(|member| number(&member.id) == Some(other))
                {
                    self.marks.hit("cluster.forgotten");
                    self.meet(node, other);
                }
            }
        }
    }

    /// A node with an outdated view obeys an order to follow a replica. If that has closed a circle, the operator sends the
    /// node to a primary.
    fn undo_ordered_circles(&mut self) {
        for (_, fault) in &self.plan.faults {
            let Fault::Replicate { node, primary } = *fault else {
                continue;
            };
            let follows = |id: &u16| self.nodes[usize::from(*id)].follows(&self.net);
            let mut chain = std::iter::successors(Some(primary), follows).take(self.nodes.len());
            if self.phase == Phase::Converge
                && follows(&node) == Some(primary)
                && chain.any(|id| id == node)
                && let Some(&owner) = self.owners[usize::from(node)].first()
            {
                self.operate(node, format!("CLUSTER REPLICATE {}", name(owner)));
            }
        }
    }

    fn meet(&mut self, node: u16, other: u16) {
        let address = self.net.address_of(other);
        self.cluster.bans.on_meet(other, address);
        self.operate(node, format!("CLUSTER MEET {} {PORT}", ip(address)));
    }
}
