//! Checks rules that must hold for ever, across crashes: each sent packet is recorded and compared with earlier ones.

use super::super::bus::{self, Body};
use super::super::node::NodeId;
use super::super::slots::SlotSet;
use alloc::collections::BTreeMap;

/// The record of all sent packets, against which each new one is checked.
#[derive(Default)]
pub(crate) struct Ledger {
    /// Do not check claims, because the test creates two owners of a slot in one epoch.
    pub claims_unchecked: bool,
    /// (voter, epoch) → candidate: one vote per epoch (C3).
    votes: BTreeMap<(NodeId, u64), usize>,
    /// The highest epoch that each node has sent (C4).
    told: BTreeMap<NodeId, u64>,
    /// The claim of each epoch (C1).
    claims: BTreeMap<u64, BTreeMap<u16, NodeId>>,
    /// Each node's last claim, which needs no second check.
    last: BTreeMap<NodeId, (u64, SlotSet)>,
}

impl Ledger {
    /// Records a packet that a host sends to another.
    pub(crate) fn enter(&mut self, to: Option<usize>, bytes: &[u8]) {
        let packet = bus::decode(bytes).expect("what we send is well-formed");
        let header = &packet.header;
        let (sender, epoch) = (header.sender, header.current_epoch);
        let told = self.told.entry(sender).or_default();
        *told = (*told).max(epoch);
        if packet.body == Body::AuthAck
            && !header.message.any(bus::MessageFlags::TRIAL)
            && let Some(to) = to
        {
            let first = *self.votes.entry((sender, epoch)).or_insert(to);
            assert_eq!(first, to, "{sender:?} voted twice in epoch {epoch}");
        }
        if self.claims_unchecked || header.primary.is_some() || header.config_epoch == 0 {
            return;
        }
        let claim = (header.config_epoch, SlotSet::from_bitmap(header.slots));
        if self.last.get(&sender) == Some(&claim) {
            return;
        }
        self.last.insert(sender, claim);
        let claims = self.claims.entry(header.config_epoch).or_default();
        for slot in SlotSet::from_bitmap(header.slots).iter() {
            let owner = *claims.entry(slot).or_insert(sender);
            assert_eq!(
                owner, sender,
                "slot {slot} has two owners in epoch {}",
                header.config_epoch
            );
        }
    }

    /// Whether a primary's last packet claimed a slot.
    pub(crate) fn last_claimed(&self, node: NodeId, slot: u16) -> bool {
        self.last
            .get(&node)
            .is_some_and(|(_, slots)| slots.contains(slot))
    }

    /// The highest epoch that a node has sent.
    pub(crate) fn told(&self, node: NodeId) -> Option<u64> {
        self.told.get(&node).copied()
    }
}
