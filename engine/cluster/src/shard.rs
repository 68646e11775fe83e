//! Shard names: 40 characters that a primary shares with its replicas, and which a failover does not change.
//!
//! Since Redis 7.2 nodes announce the name of their shard in every ping. A node's packets say whose replica it is,
//! and a late or missing shard name must not move a node to another shard; so the name only helps to find a
//! primary's successor where slots cannot. Redis 7.0
//! logs unknown extensions, so it is sent our shard's name only once per connection.
//!
//! A replica takes the name of its shard from its primary, or else from another replica; it announces none before it has
//! heard the primary's. In nodes.conf the name is one more of the `vars`, which Redis 7.0 ignores.

use super::Cluster;
use super::bus::{Extension, Header, Kind, MessageFlags};
use super::node::{Node, NodeId, NodeKey};
use reprise_base::ConnId;

impl Cluster {
    /// The name of this node's shard (CLUSTER MYSHARDID).
    pub fn my_shard(&self) -> NodeId {
        let me = self.nodes.me();
        me.shard.unwrap_or(me.id)
    }

    /// The shard extension of a ping. Nodes of Reprise and those that have announced their own shard always get it. Others
    /// get it only with our first PONG on a link that they opened, to find out whether they support it: by then they know us.
    pub(super) fn shard_extension(
        &mut self,
        conn: ConnId,
        kind: Kind,
    ) -> Option<Extension<'static>> {
        let me = self.nodes.me();
        let sure = match me.primary.and_then(|key| self.nodes.get(key)) {
            Some(primary) if me.is_replica() => primary.shard.is_some(),
            _ => !me.is_replica(),
        };
        // A packet has the role that is saved. With the new shard's name a new replica would pass for its primary.
        let primary = me
            .primary
            .and_then(|key| self.nodes.get(key))
            .map(|node| node.id);
        let is_saved = (self.advertised.as_ref()).is_some_and(|claims| claims.primary == primary);
        let shard = me.shard.filter(|_| sure && is_saved)?;
        let link = self.links.get_mut(&conn)?;
        let understood = link
            .node
            .and_then(|key| self.nodes.get(key))
            .is_some_and(|node| node.shard.is_some() || node.has_said(MessageFlags::REPRISE));
        let first = kind == Kind::Pong && link.inbound && !link.told_shard;
        link.told_shard |= first;
        (understood || first).then_some(Extension::Shard(shard))
    }

    /// Handles a member's announcement of its shard's name.
    pub(super) fn on_shard_name(&mut self, sender: NodeKey, shard: NodeId) {
        self.nodes.node_mut(sender).shard = Some(shard);
        if self.is_replica() && self.nodes.me().primary == Some(sender) {
            self.join_shard();
        }
        if !self.may_take_slots() && self.is_replaced_by(self.nodes.node(sender)) {
            self.follow_successor(sender);
        }
    }

    /// A replica that has not heard its primary takes the shard's name from another replica: if it were promoted under a name of
    /// its own, that primary would not know its successor. Only a name that comes in one packet with our primary's ID counts.
    pub(super) fn learn_shard_from_sibling(
        &mut self,
        header: &Header<'_>,
        extensions: &[Extension<'_>],
    ) {
        let primary = self.nodes.me().primary.and_then(|key| self.nodes.get(key));
        let is_sibling =
            primary.is_some_and(|our| our.shard.is_none() && header.primary == Some(our.id));
        // (A replica of Redis may still announce the shard that it has left.)
        if !is_sibling || !header.message.any(MessageFlags::REPRISE) {
            return;
        }
        for extension in extensions {
            if let Extension::Shard(shard) = extension {
                self.take_shard_name(*shard);
            }
        }
    }

    /// Whether this node is a primary only until it follows its successor. Until then it must not be given slots.
    pub fn is_replaced(&self) -> bool {
        self.nodes.iter().any(|(_, node)| self.is_replaced_by(node))
    }

    /// Whether a node was elected in our place, although it has none of our slots: it has given them away since.
    fn is_replaced_by(&self, node: &Node) -> bool {
        let me = self.nodes.me();
        me.is_primary()
            && me.slots.is_empty()
            && node.is_primary()
            && node.has_said(MessageFlags::REPRISE)
            && node.shard == Some(self.my_shard())
            && node.config_epoch > me.config_epoch
    }

    /// Takes the name of our primary's shard, if it is known.
    pub(super) fn join_shard(&mut self) {
        let me = self.nodes.me();
        let primary = me.primary.and_then(|key| self.nodes.get(key));
        if let Some(shard) = primary.and_then(|node| node.shard) {
            self.take_shard_name(shard);
        }
    }

    fn take_shard_name(&mut self, shard: NodeId) {
        if self.nodes.me().shard != Some(shard) {
            self.nodes.me_mut().shard = Some(shard);
            self.touch(false);
        }
    }

    /// Follows a primary while our old shard goes on. If we are promoted before we have heard the new shard's name, we must
    /// not have the old one: that shard's primary would claim our slots, without their keys.
    pub(super) fn move_to_shard_of(&mut self, primary: NodeKey) {
        if self.nodes.node(primary).shard.is_none() && self.nodes.me().primary != Some(primary) {
            self.leave_shard();
        }
        self.set_primary(primary);
    }

    /// Takes a new shard name, because we left our shard.
    pub(super) fn leave_shard(&mut self) {
        let shard = NodeId::draw(&mut self.rng);
        self.nodes.me_mut().shard = Some(shard);
        self.touch(true);
    }
}
