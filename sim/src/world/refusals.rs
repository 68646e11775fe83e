//! Finds the times in which a node must refuse operations.

use super::World;
use crate::checkers::minority::{Minority, Position};
use crate::checkers::refusals::{Reason, Refusals};
use crate::checkers::replica_lag::ReplicaLag;
use crate::network::EndRef;
use crate::node::Node;
use crate::time::{MS, Micros, SEC};
use std::collections::BTreeMap;

/// How long a primary pauses for `CLUSTER FAILOVER` at least, by a clock that runs fast.
pub(super) const PAUSE_US: Micros = 4_990 * MS;

/// How long a primary pauses for `FAILOVER` at least, by the shortest timeout that worlds give it.
const SHORT_PAUSE_US: Micros = 495 * MS;

/// How long a primary of a cluster waits after its start or after a minority: two seconds (after a minority, no more than
/// the node timeout), which may count from its last periodic run before.
const REJOIN_US: Micros = 1_800 * MS;

/// The times in which nodes must refuse operations, and what is followed to find them.
#[derive(Default)]
pub(super) struct RefusalCheckers {
    pub times: Refusals,
    minority: Minority,
    /// For each running node with `min-replicas-to-write`.
    lags: BTreeMap<u16, ReplicaLag>,
}

impl RefusalCheckers {
    /// A node has started.
    pub(crate) fn on_boot(&mut self, node: &Node, now: Micros) {
        let number = |name| node.program.directive(name)?.parse::<u64>().ok();
        if let Some(needed) = number("min-replicas-to-write") {
            let max_lag_s = number("min-replicas-max-lag").unwrap_or(10);
            self.lags
                .insert(node.id, ReplicaLag::new(needed as usize, max_lag_s, now));
        }
        if node.program.directive("cluster-enabled").is_some() && !node.is_stranger() {
            self.times
                .add(node.id, Reason::Rejoining, now..now + REJOIN_US);
        }
    }

    /// A node's process ended.
    pub(crate) fn gone(&mut self, node: u16, now: Micros) {
        if let Some(lag) = self.lags.remove(&node) {
            self.times
                .add(node, Reason::TooFewReplicas, lag.lacks_until(now));
        }
        self.times.gone(node, now);
    }

    /// In its last turn a node has heard from a replica, on this connection if that is known.
    pub(crate) fn on_replica_heard(&mut self, node: &Node, now: Micros, end: Option<EndRef>) {
        if let Some(lag) = self.lags.get_mut(&node.id) {
            let lacked = lag.on_heard(end, node.last_turn(now));
            self.times.add(node.id, Reason::TooFewReplicas, lacked);
        }
    }

    /// In its last turn a node has logged a line.
    pub(crate) fn on_log(&mut self, node: &Node, now: Micros, line: &str) {
        if ReplicaLag::is_new_replica(line) {
            self.on_replica_heard(node, now, None);
        } else if line.starts_with("Manual failover requested by replica") {
            self.times
                .add(node.id, Reason::Handover, now..now + PAUSE_US);
        } else if line.starts_with("FAILOVER requested to") {
            self.times
                .add(node.id, Reason::Handover, now..now + SHORT_PAUSE_US);
        } else if line.starts_with("FAILOVER to") {
            self.times.end(node.id, Reason::Handover, now);
        }
    }
}

impl World<'_> {
    /// Follows the role, the link and the append-only file of a node after its turn.
    pub(super) fn update_refusals(&mut self, id: u16) {
        let (node, times) = (&self.nodes[usize::from(id)], &mut self.refusals.times);
        let Some(standing) = node.standing() else {
            return;
        };
        if !standing.primary {
            times.end(id, Reason::Handover, self.now);
            times.end(id, Reason::Rejoining, self.now);
        }
        let is_stale = !standing.primary
            && !standing.link_up
            && node.program.directive("replica-serve-stale-data") == Some("no");
        times.set(id, Reason::StaleData, self.now, is_stale);
        times.set(id, Reason::NoLog, self.now, node.lacks_synced_log());
    }

    /// Follows which peers a cluster node can reach.
    pub(super) fn update_reachability(&mut self, id: u16) {
        let owners = &self.owners[usize::from(id)];
        if owners.is_empty() {
            return;
        }
        let (node, net, now) = (&self.nodes[usize::from(id)], &self.net, self.now);
        let reached = owners.iter().copied().filter(|&other| {
            let open = !net.is_blocked(id, other) && !net.is_blocked(other, id);
            other == id || self.nodes[usize::from(other)].running() && open
        });
        let primary = node.standing().is_some_and(|standing| standing.primary);
        let position = Position {
            owners: owners.clone(),
            reached: reached.collect(),
            healthy: primary && node.paused_until <= now && node.slowness == 1,
        };
        let Some(since) = self.refusals.minority.observe(id, now, position) else {
            return;
        };
        let (refuses_from, times) = (
            since + self.cluster.node_timeouts.end() + SEC,
            &mut self.refusals.times,
        );
        times.add(id, Reason::Minority, refuses_from..now);
        if refuses_from < now && primary {
            let wait_us = REJOIN_US.min(self.cluster.node_timeouts.start() - 200 * MS);
            times.add(id, Reason::Rejoining, now..now + wait_us);
        }
    }

    /// Like [`World::update_reachability`] for all nodes, after a change that may concern any of them.
    pub(super) fn update_reachability_of_all(&mut self) {
        (0..self.nodes.len() as u16).for_each(|id| self.update_reachability(id));
    }
}
