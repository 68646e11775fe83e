//! Sends what clients publish to the other nodes.

use super::Cluster;
use super::bus::{Body, Kind};
use super::node::{Flags, Node, NodeKey};
use crate::ConnId;
use alloc::vec::Vec;

impl Cluster {
    /// Sends a message to all other nodes; a sharded one, to those of our shard.
    pub fn publish(&mut self, channel: &[u8], message: &[u8], sharded: bool) {
        let Some(packet) = self.durable_packet(Body::Publish {
            sharded,
            channel,
            message,
        }) else {
            return;
        };
        let (kind, receivers): (Kind, Vec<NodeKey>) = match sharded {
            true => (Kind::PublishShard, self.shard_members().collect()),
            false => (
                Kind::Publish,
                self.nodes.iter().map(|(key, _)| key).collect(),
            ),
        };
        for &key in &receivers {
            if let Some(conn) = self.link_for_messages(key)
                && !self.may_reach_another(key, &receivers)
            {
                self.send(conn, kind, packet.clone());
            }
        }
    }

    fn shard_members(&self) -> impl Iterator<Item = NodeKey> {
        let primary = self.nodes.primary_of(self.nodes.my_key());
        let replicas = primary.map(|key| &self.nodes.node(key).replicas);
        (primary.into_iter()).chain(replicas.into_iter().flatten().copied())
    }

    fn link_for_messages(&self, key: NodeKey) -> Option<ConnId> {
        let node = self.nodes.node(key);
        node.link
            .filter(|_| !node.flags.any(Flags::MYSELF.with(Flags::HANDSHAKE)))
    }

    /// Whether the link to a node may lead to another receiver, which has taken its address and would get the message twice.
    fn may_reach_another(&self, key: NodeKey, receivers: &[NodeKey]) -> bool {
        let has_answered = |conn| self.links.get(&conn).is_some_and(|link| link.has_answered);
        if self.link_for_messages(key).is_some_and(has_answered) {
            return false;
        }
        let is_at = |one: &Node, other: &Node| one.bus_port == other.bus_port && one.ip == other.ip;
        receivers.iter().any(|&other| {
            is_at(self.nodes.node(other), self.nodes.node(key))
                && (self.link_for_messages(other))
                    .is_some_and(|conn| has_answered(conn) || other < key)
        })
    }
}
