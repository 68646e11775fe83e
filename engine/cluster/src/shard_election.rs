//! `cluster-shard-failover`: where no majority of the primaries is left, a majority of a shard's own nodes elects its
//! primary. `docs/internals/cluster.md` has the argument.

use super::Cluster;
use super::bus::Header;
use super::node::NodeKey;
use super::state::LEASE_SLACK_MS;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_base::Now;

impl Cluster {
    /// How many nodes are a majority of our shard, if its replicas alone can be one.
    pub(super) fn shard_quorum(&self) -> Option<usize> {
        let primary = self
            .nodes
            .get(self.nodes.primary_of(self.nodes.my_key())?)?;
        let size = primary.replicas.len() + 1;
        (self.settings.shard_failover && size > 2 && !self.group.is_active())
            .then_some(size / 2 + 1)
    }

    /// When the oldest ping was sent that we need for a lease from a majority of our shard; `u64::MAX` if we need none.
    pub(super) fn answered_by_shard(&self) -> Option<u64> {
        let Some(quorum) = self.shard_quorum() else {
            return Some(u64::MAX);
        };
        let replicas = self.nodes.me().replicas.iter();
        let mut answered: Vec<Option<u64>> =
            replicas.map(|key| self.nodes.node(*key).lease).collect();
        answered.sort_unstable_by(|a, b| b.cmp(a));
        answered[quorum - 2]
    }

    /// Whether we are a replica that would take part in an election by the shard: the primaries cannot hold one, and
    /// ours has been silent for so long that it holds no lease from us.
    pub(super) fn needs_shard_election(&self, now: Now) -> bool {
        let Some(primary) = self.nodes.me().primary.and_then(|key| self.nodes.get(key)) else {
            return false;
        };
        let silent_ms = now
            .mono_ms()
            .saturating_sub(primary.data_received.unwrap_or(primary.created));
        self.shard_quorum().is_some()
            && self.doubts_primary()
            && silent_ms > self.settings.node_timeout_ms + 2 * LEASE_SLACK_MS
            && !self.reaches_majority()
    }

    /// Why we, a replica, do not vote for another one of our primary.
    pub(super) fn shard_refusal(&self, now: Now, request: &Header<'_>) -> Option<String> {
        if !self.needs_shard_election(now) {
            return Some("its master is up, or the masters can vote".into());
        }
        let stands = !self.settings.replica_no_failover;
        (stands && request.offset < self.my_offset()).then(|| "I have newer data".into())
    }

    /// Whether a node is another replica of our primary.
    pub(super) fn is_sibling(&self, key: NodeKey) -> bool {
        let primary = self.nodes.me().primary;
        primary.is_some()
            && self
                .nodes
                .get(key)
                .is_some_and(|node| node.primary == primary)
    }
}
