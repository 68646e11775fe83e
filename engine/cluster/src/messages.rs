//! Sends what clients publish to the other nodes.

use super::Cluster;
use super::bus::{Body, Kind};
use super::node::{Flags, NodeKey};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use reprise_base::ConnId;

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
        let (kind, conns) = match sharded {
            true => (Kind::PublishShard, self.links_to(self.shard_members())),
            false => (
                Kind::Publish,
                self.links_to(self.nodes.iter().map(|(key, _)| key)),
            ),
        };
        for conn in conns {
            self.send(conn, kind, packet.clone());
        }
    }

    fn shard_members(&self) -> impl Iterator<Item = NodeKey> {
        let primary = self.nodes.primary_of(self.nodes.my_key());
        let replicas = primary.map(|key| &self.nodes.node(key).replicas);
        (primary.into_iter()).chain(replicas.into_iter().flatten().copied())
    }

    /// The links to these members, but for those that may lead to one of them twice: a link that has not answered
    /// yet may end at a node that has taken over the address.
    fn links_to(&self, receivers: impl Iterator<Item = NodeKey>) -> Vec<ConnId> {
        let mut proven = Vec::new();
        let mut unproven = BTreeMap::new();
        for node in receivers.map(|key| self.nodes.node(key)) {
            let is_member = !node.flags.any(Flags::MYSELF.with(Flags::HANDSHAKE));
            let Some(conn) = node.link.filter(|_| is_member) else {
                continue;
            };
            let address = (node.bus_port, &node.ip);
            if self.links.get(&conn).is_some_and(|link| link.has_answered) {
                proven.push((address, conn));
            } else {
                unproven.entry(address).or_insert(conn);
            }
        }
        for (address, _) in &proven {
            unproven.remove(address);
        }
        (proven.into_iter().chain(unproven).map(|(_, conn)| conn)).collect()
    }
}
