//! After [blunders](crate::blunders) an operator puts things right, without restarting a server. That must be possible:
//! the phases that follow find any state that no order ends.

use super::{Phase, World};
use crate::node::{Node, PORT, ip};
use crate::time::{Micros, SEC};

/// By then the last blunders have arrived, and their pauses are over.
const SETTLE_US: Micros = 5 * SEC;

/// Ends what would keep a node from being emptied or from following another, or would give it work again.
const CALM: &str = "CONFIG SET min-replicas-to-ack 0 min-replicas-to-write 0 \
    cluster-forward no cluster-rebalance no cluster-seeds ''";

/// Undoes the orders that change no directive.
const RESTORE: &str = "ACL SETUSER peer reset on >secret ~* &* +@all ; DEBUG SET-ACTIVE-EXPIRE 1";

impl World<'_> {
    /// Gives the orders that are still needed in the phases `Repair` and `Rebuild`, and ends these.
    pub(super) fn repair(&mut self) {
        let since = self.now - self.plan.chaos_until;
        if !since.is_multiple_of(SEC) || !matches!(self.phase, Phase::Repair | Phase::Rebuild) {
            return;
        }
        self.operator.forget();
        match self.phase {
            Phase::Repair if since <= SETTLE_US => self.restore_settings(),
            Phase::Repair if !self.plan.drops_keys => self.keep_data(),
            Phase::Repair if self.plan.layout.is_none() => {
                for id in 0..self.plan.servers() {
                    self.operate(id, format!("{CALM} ; FAILOVER ABORT"));
                }
                self.promote(self.intended_primary);
                self.enter(Phase::Audit);
            }
            // (Also blank nodes are reset once: they may ban each other.)
            Phase::Repair if since > SETTLE_US + SEC && self.nodes.iter().all(is_blank) => {
                self.enter(Phase::Rebuild);
            }
            Phase::Repair => self.reset_all(),
            _ => self.create_cluster(),
        }
    }

    fn restore_settings(&mut self) {
        for id in 0..self.plan.servers() {
            self.nodes[usize::from(id)].restore_settings();
            self.schedule_node(id);
            self.operate(id, RESTORE.into());
        }
    }

    /// After slips, which have cost no data.
    fn keep_data(&mut self) {
        let servers = 0..self.plan.servers();
        if self.plan.layout.is_none() {
            servers.for_each(|id| self.operate(id, "FAILOVER ABORT".into()));
            self.promote(self.intended_primary);
        } else {
            // Two nodes that have both announced a wrong address do not find each other again.
            for (id, other) in servers.skip(1).flat_map(|id| [(0, id), (id, 0)]) {
                let address = ip(self.net.address_of(other));
                self.operate(id, format!("CLUSTER MEET {address} {PORT}"));
            }
        }
        self.enter(Phase::Audit);
    }

    fn reset_all(&mut self) {
        for id in 0..self.plan.servers() {
            // (Other nodes take packets with such an epoch for damaged.)
            let view = self.nodes[usize::from(id)].cluster();
            let is_far_ahead = view.is_some_and(|view| view.current_epoch >= 1 << 40);
            let is_hard = is_far_ahead || (self.plan.seed + u64::from(id) / 3).is_multiple_of(2);
            let how = if is_hard { "HARD" } else { "SOFT" };
            self.operate(id, format!("{CALM} ; FLUSHALL ; CLUSTER RESET {how}"));
        }
    }

    /// As `redis-cli --cluster create` does, with the shards of the plan.
    fn create_cluster(&mut self) {
        let views: Option<Vec<_>> = self.nodes.iter().map(Node::cluster).collect();
        let (Some(layout), Some(views)) = (&self.plan.layout, views) else {
            return;
        };
        let first = ip(self.net.address_of(0));
        let mut orders = Vec::new();
        for (id, view) in (0..).zip(&views) {
            let members = self.nodes[usize::from(id)].members();
            match layout.primary_of(id) {
                None if view.slots.iter().all(|(.., owner)| *owner != view.my_id) => {
                    let (first, last) = layout.slots_of(id);
                    orders.push((id, format!("CLUSTER ADDSLOTSRANGE {first} {last}")));
                }
                _ if members.len() < views.len() => {
                    orders.push((id, format!("CLUSTER MEET {first} {PORT}")));
                }
                Some(primary) if view.primary => {
                    let name = &views[usize::from(primary)].my_id;
                    orders.push((id, format!("CLUSTER REPLICATE {name}")));
                }
                _ => {}
            }
        }
        if orders.is_empty() {
            self.marks.hit("cluster.rebuilt");
            self.restore_settings();
            self.enter(Phase::Audit);
        }
        for (id, line) in orders {
            self.operate(id, line);
        }
    }
}

/// Whether a node knows no other, and has no slots and no keys.
fn is_blank(node: &Node) -> bool {
    (node.cluster()).is_some_and(|view| view.primary && view.slots.is_empty())
        && node.members().len() == 1
        && node.dump().is_some_and(|keys| keys.is_empty())
}
