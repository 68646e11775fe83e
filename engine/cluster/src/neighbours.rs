//! Whom a node pings in a large cluster, so that its traffic grows with the logarithm of the number of nodes.
//!
//! In a smaller cluster everybody pings everybody. In a large one a node pings only its *neighbours*: its shard, and the
//! nodes that follow it in the order of names, which has nothing to do with where they are. If one of them is late, it
//!
//! - asks all others to ping that node, so that they come to suspect it as early as in a small cluster;
//! - pings everybody itself until all is well again: it may be the one who is cut off.
//!
//! A primary's lease (see `state`) then comes from its neighbours, not from a majority. That is as safe: only its replicas
//! can replace it, and a replica that has answered a ping without doubts does not stand for election for a node timeout.

use super::Cluster;
use super::bus::MessageFlags;
use super::node::{Flags, Node, NodeKey};
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use reprise_base::Now;

/// A cluster with more nodes is large.
const SMALL_NODES: usize = 32;

/// A replica keeps its promise from this size on: its primary may know a few nodes more.
const PROMISING_NODES: usize = 24;

/// A ping to a neighbour is late after this long, or a quarter of the node timeout.
const LATE_MS: u64 = 200;

/// The state of this node among its neighbours.
#[derive(Debug, Default)]
pub(super) struct Neighbours {
    /// Empty in a small cluster.
    keys: BTreeSet<NodeKey>,
    /// Something is wrong, so everybody is pinged.
    is_alarmed: bool,
    /// The nodes that others were asked to ping, and that have not answered since.
    reported: BTreeSet<NodeKey>,
    /// As a replica: when we last answered our primary without doubts, in monotonic milliseconds.
    pub promised_ms: Option<u64>,
}

impl Cluster {
    /// Whether only neighbours are pinged while all is well.
    pub(super) fn is_large(&self) -> bool {
        self.nodes.len() > SMALL_NODES && self.settings.ping_interval_ms == 0
    }

    /// Whether a node has to be pinged regularly now.
    pub(super) fn watches(&self, key: NodeKey) -> bool {
        let neighbours = &self.neighbours;
        neighbours.keys.is_empty()
            || neighbours.is_alarmed
            || neighbours.keys.contains(&key)
            || self.nodes.node(key).failed()
    }

    /// Chooses the neighbours, and reacts if one is late.
    pub(super) fn check_neighbours(&mut self, now: Now) {
        self.neighbours.keys = if self.is_large() {
            self.choose_neighbours()
        } else {
            BTreeSet::new()
        };
        let (at, timeout) = (now.mono_ms(), self.settings.node_timeout_ms);
        let primary = self.nodes.me().primary;
        let is_late = |key: &NodeKey| {
            let limit = if Some(*key) == primary {
                LATE_MS.min(timeout / 4)
            } else {
                timeout / 4
            };
            let node = self.nodes.node(*key);
            !node.failed()
                && node
                    .ping_sent
                    .is_some_and(|ping| at.saturating_sub(ping.mono) > limit)
        };
        let late: BTreeSet<NodeKey> = (self.neighbours.keys.iter().copied().chain(primary))
            .filter(is_late)
            .collect();
        self.neighbours.is_alarmed = !self.neighbours.keys.is_empty()
            && (!late.is_empty()
                || self.nodes.me().is_primary()
                    && !(self.is_settled(now) && self.has_trusting_replicas())
                || self.nodes.iter().any(|(_, node)| node.suspected()));
        let new: Vec<NodeKey> = late
            .difference(&self.neighbours.reported)
            .copied()
            .collect();
        self.neighbours.reported = late;
        if !new.is_empty() {
            self.ask_to_ping(now, &new);
        }
    }

    fn choose_neighbours(&self) -> BTreeSet<NodeKey> {
        let me = self.nodes.me();
        let members = || {
            self.nodes
                .by_name()
                .filter(|node| !node.in_handshake() && !node.failed())
        };
        let following = members()
            .filter(|node| node.id > me.id)
            .chain(members().filter(|node| node.id < me.id));
        let following = following.take(self.nodes.len().ilog2() as usize);
        let mut keys: BTreeSet<NodeKey> = following
            .filter_map(|node| self.nodes.find(&node.id))
            .collect();
        if let Some(primary) = self.nodes.primary_of(self.nodes.my_key()) {
            keys.extend(self.nodes.node(primary).replicas.iter().chain([&primary]));
        }
        keys.remove(&self.nodes.my_key());
        keys
    }

    /// Whether all our replicas would say so before they stand for election, and none does.
    fn has_trusting_replicas(&self) -> bool {
        let trusts = |node: &Node| {
            node.has_said(MessageFlags::REPRISE)
                && !node.has_said(MessageFlags::DOUBTS)
                && !node.failed()
        };
        (self.nodes.me().replicas.iter()).all(|key| trusts(self.nodes.node(*key)))
    }

    /// When the oldest of the last pings was sent that our neighbours have answered, if that gives us a lease.
    pub(super) fn answered_by_neighbours(&self) -> Option<u64> {
        let replicas = self
            .nodes
            .me()
            .replicas
            .iter()
            .map(|key| self.nodes.node(*key));
        if self.neighbours.keys.is_empty()
            || !replicas
                .clone()
                .all(|node| node.has_said(MessageFlags::REPRISE))
        {
            return None;
        }
        let others = self
            .neighbours
            .keys
            .iter()
            .filter_map(|key| self.nodes.get(*key));
        let all = replicas.chain(others.filter(|node| !node.flags.any(Flags::FAIL)));
        all.map(|node| node.lease).min()?
    }

    /// Whether we are a replica whose primary counts as failing.
    pub(super) fn doubts_primary(&self) -> bool {
        let primary = self.nodes.me().primary.and_then(|key| self.nodes.get(key));
        primary.is_some_and(|node| node.failed() || node.suspected())
    }

    /// Until when, in monotonic milliseconds, our primary may hold a lease from us.
    pub(super) fn promised_until_ms(&self) -> Option<u64> {
        let promised_ms = self
            .neighbours
            .promised_ms
            .filter(|_| self.nodes.len() > PROMISING_NODES);
        promised_ms.map(|at| at + self.settings.node_timeout_ms)
    }
}
