//! A primary that restarts with a `nodes.conf` from its time as a replica, and so follows one of its own replicas.
//!
//! The others would take its slots from it, and nobody stands for election for slots without an owner. But its replicas
//! repeat its claim in their packets. From these it learns what it has forgotten.

use super::Cluster;
use super::bus::Header;
use super::node::NodeKey;
use super::nodes::Nodes;
use super::slots::SlotSet;
use alloc::format;
use reprise_base::{LogLevel, Now};

/// After loading nodes.conf, with the epoch of our own line. If our primary follows us, that is the epoch of the promotion that
/// it has forgotten, and our packets have to go on repeating it.
pub(super) fn keep_forgotten_epoch(nodes: &mut Nodes, epoch: u64) {
    let follows_us = |key: &NodeKey| nodes.node(*key).primary == Some(nodes.my_key());
    if let Some(primary) = nodes.me().primary.filter(follows_us) {
        nodes.node_mut(primary).config_epoch = epoch;
    }
}

impl Cluster {
    /// Replaces our primary, if the sender follows us under a newer claim to its slots than it has itself.
    pub(super) fn recall_promotion(&mut self, now: Now, sender: NodeKey, header: &Header<'_>) {
        let followed = self.nodes.me().primary;
        let Some(primary) = followed.filter(|_| header.primary == Some(self.my_id())) else {
            return;
        };
        let (node, epoch) = (self.nodes.node(primary), header.config_epoch);
        if !node.votes() || epoch <= node.config_epoch {
            return;
        }
        // (A sender that has heard us call ourselves a replica names no slots any more.)
        let slots = SlotSet::from_bitmap(header.slots);
        if slots.overlaps(&node.slots) || slots.is_empty() && sender == primary {
            let text = format!(
                "Taking over the master: nodes.conf is outdated. {} knows me as its master in epoch {epoch}.",
                header.sender
            );
            self.log(LogLevel::Warning, text);
            self.nodes.me_mut().config_epoch = epoch;
            // If the primary has heard of our promotion, it has given its slots up: to us.
            let ours = if slots.is_empty() {
                &self.nodes.node(primary).slots
            } else {
                &slots
            };
            self.nodes.slots.unclaimed.subtract(&ours.clone());
            self.reset_manual();
            self.replace_primary(now);
        }
    }
}
