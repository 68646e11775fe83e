//! `group-shards`: tells the cluster what this node's group has decided, and the group who is in the shard.

use super::Engine;
use crate::cluster::node::NodeId;
use crate::cluster::{Cluster, GroupRole};
use crate::config::Endpoint;
use crate::face::Now;
use crate::replication::{Shard, ShardRole};

/// What each side was last told.
#[derive(Debug, Default)]
pub(crate) struct ShardNews {
    role: Option<ShardRole>,
    /// The map of the cluster is read again when this changes: its version, its next periodic work, and an operator's order.
    map: (u64, u64, bool),
}

impl Engine {
    /// True if the group has something new to act on.
    pub(super) fn exchange_shard_news(&mut self, now: Now) -> bool {
        let role = self.state.replication.group().shard_role();
        let is_new = role != self.group.shard_news.role.as_ref();
        if is_new {
            self.group.shard_news.role = role.cloned();
            let role = role.map(for_cluster);
            self.with_cluster(now, |cluster| cluster.set_group_role(now, role));
        }
        let cluster = self.state.in_cluster_mut();
        cluster.announce_group_shards(now);
        let map = (
            cluster.version(),
            cluster.next_cron_us(),
            cluster.is_ordered_to_lead(),
        );
        if core::mem::replace(&mut self.group.shard_news.map, map) == map && !is_new {
            return false;
        }
        let shard = for_group(cluster);
        (self.state.replication.group_mut()).set_shard(shard)
    }
}

fn for_cluster(role: &ShardRole) -> GroupRole {
    let node = |address: &Endpoint| {
        let name = address.node().filter(|_| !address.is_witness())?;
        NodeId::parse(name.as_bytes())
    };
    GroupRole {
        group: role.group,
        seated: role.seats.iter().filter_map(node).collect(),
        leader: role.leader.as_ref().and_then(node),
    }
}

fn for_group(cluster: &Cluster) -> Shard {
    let map = cluster.shard_map();
    let node = |id: NodeId| Endpoint::of_node(id.as_str(), false);
    let witness = |id: NodeId| Endpoint::of_node(id.as_str(), true);
    Shard {
        me: node(cluster.my_id()),
        primary: map.primary.map(node),
        nodes: (map.nodes.into_iter().map(|(id, place)| (node(id), place))).collect(),
        has_outsiders: map.has_outsiders,
        witnesses: map.witnesses.into_iter().map(witness).collect(),
        has_shard_data: map.has_shard_data,
        possible_member: map.possible_member.map(node),
        may_take_over: !cluster.settings().replica_no_failover,
        is_ordered: map.is_ordered,
    }
}
