//! Fewer pings in a cluster that is neither tiny nor [large](super::neighbours), while all is well.
//!
//! If all ping all twice in a node timeout, and primaries each other four times, traffic grows fast with the number of
//! nodes. So outside its own shard a node sends only the pings that it needs:
//!
//! - A primary needs recent leases from a majority, not from all. It pings those whose leases are oldest.
//! - Any other two nodes exchange one ping in a node timeout, whichever of them comes first. The moments are random, so
//!   every node is pinged by some other all the time.
//!
//! A node that finds another late asks all to ping that one, and pings everybody at the full rate until all is well
//! again. A node whose slots, role or settings change tells all at once.

use super::Cluster;
use super::bus::{Kind, MessageFlags};
use super::cron::PERIOD_MS;
use super::node::{Node, NodeKey};
use super::state::State;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use reprise_base::Now;

/// Pings are sparse from this many nodes of Reprise on. Fewer would not find a silent node soon enough.
const MIN_NODES: usize = 9;

/// A ping is late after this long, or a quarter of the node timeout.
const LATE_MS: u64 = 1000;

/// Another node's pings put ours off for at most this many node timeouts: they do not show that our own link works.
const MAX_POSTPONED: u64 = 2;

/// What decides whether this node's pings are sparse.
#[derive(Debug, Default)]
pub(super) struct Sparse {
    /// See [`Cluster::keep_pings_dense`].
    pub is_disabled: bool,
    /// The cluster is of that size, and all is well.
    pub is_on: bool,
    /// Some node is late, and the others were asked to ping it.
    has_reported: bool,
    /// When each node last pinged us, in monotonic milliseconds.
    pinged_ms: BTreeMap<NodeKey, u64>,
}

impl Sparse {
    /// A node has pinged us.
    pub(crate) fn on_ping(&mut self, now: Now, sender: NodeKey) {
        self.pinged_ms.insert(sender, now.mono_ms());
    }
}

impl Cluster {
    /// Makes this node ping as earlier releases did, so that their recordings play: an answer fits only its own ping.
    pub fn keep_pings_dense(&mut self) {
        self.sparse.is_disabled = true;
    }

    /// Whether pings are sparse while all is well.
    pub(super) fn may_be_sparse(&self) -> bool {
        let ours = (self.nodes.iter()).filter(|(_, node)| node.has_said(MessageFlags::REPRISE));
        !self.sparse.is_disabled
            && self.settings.ping_interval_ms == 0
            && !self.is_large()
            && ours.count() >= MIN_NODES
    }

    /// Decides whether pings are sparse now, and reports the first nodes that are late.
    pub(super) fn check_sparse(&mut self, now: Now) {
        (self.sparse.pinged_ms).retain(|key, _| self.nodes.get(*key).is_some());
        if !self.may_be_sparse() {
            self.sparse.is_on = false;
            return;
        }
        let limit = LATE_MS.min(self.settings.node_timeout_ms / 4);
        let is_late = |(_, node): &(NodeKey, &Node)| {
            let waited = (node.ping_sent).map(|ping| now.mono_ms().saturating_sub(ping.mono));
            !node.failed() && !node.in_handshake() && waited > Some(limit)
        };
        let late = self.nodes.iter().filter(is_late);
        let late: Vec<NodeKey> = late.map(|(key, _)| key).collect();
        if !late.is_empty() && !self.sparse.has_reported {
            self.ask_to_ping(now, &late);
        }
        self.sparse.has_reported = !late.is_empty();
        self.sparse.is_on = late.is_empty() && self.state(now) == State::Ok;
        if self.sparse.is_on && self.nodes.me().is_primary() {
            self.renew_leases(now);
        }
    }

    /// Pings as many primaries as it takes to have leases from a majority that are at most a quarter of the timeout old.
    fn renew_leases(&mut self, now: Now) {
        let recent = (now.mono_ms()).saturating_sub(self.settings.node_timeout_ms / 4);
        let mut missing = self.quorum();
        let mut old = Vec::new();
        for (key, node) in self.nodes.iter() {
            if !node.votes() || node.failed() {
                continue;
            }
            if key == self.nodes.my_key() || node.ping_sent.is_some() || node.lease >= Some(recent)
            {
                missing = missing.saturating_sub(1);
            } else if let Some(conn) = node.link {
                old.push((node.lease, conn));
            }
        }
        old.sort_unstable();
        for (_, conn) in old.into_iter().take(missing) {
            self.ping(now, conn, Kind::Ping);
        }
    }

    /// Whether a ping to this node, which would be due at the full rate, can wait.
    pub(super) fn postpones_ping(&mut self, now: Now, key: NodeKey) -> bool {
        let (node, me) = (self.nodes.node(key), self.nodes.my_key());
        let is_lessor = node.votes() && self.nodes.me().is_primary();
        let is_in_shard = self.nodes.primary_of(key) == self.nodes.primary_of(me);
        let is_spared = self.sparse.is_on && !is_in_shard && !node.failed();
        let Some(pong) = node.pong_received.filter(|_| is_spared) else {
            return false;
        };
        let (at, timeout) = (now.mono_ms(), self.settings.node_timeout_ms);
        if is_lessor {
            return at <= pong.mono + timeout / 2;
        }
        let pinged = self.sparse.pinged_ms.get(&key).copied().unwrap_or(0);
        let heard = pinged.clamp(pong.mono, pong.mono + MAX_POSTPONED * timeout);
        // Each periodic run in the last quarter of the timeout is equally likely to send it.
        let left = (heard + timeout).saturating_sub(at);
        left > timeout / 4 || self.random_below(left) >= PERIOD_MS
    }

    /// Pings all nodes that we are not waiting for.
    pub(super) fn ping_all(&mut self, now: Now) {
        let idle = (self.nodes.iter()).filter(|(_, node)| node.ping_sent.is_none());
        let conns: Vec<_> = idle.filter_map(|(_, node)| node.link).collect();
        for conn in conns {
            self.ping(now, conn, Kind::Ping);
        }
    }
}
