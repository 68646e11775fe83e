//! C1–C5: slots, epochs and votes.
//!
//! C3 and C4 are checked on the messages that a node sends on the bus, across its restarts. C1, C2 and C5 are checked
//! on the nodes' views of the cluster.

use super::{Invariant, Violation};
use crate::bus::{Packet, REQUEST, VOTE};
use crate::network::Host;
use crate::probe::ClusterProbe;
use crate::time::Micros;
use std::collections::{BTreeMap, BTreeSet};

/// Checks bus messages and the nodes' views.
#[derive(Debug, Default)]
pub(crate) struct Cluster {
    /// For each voter and epoch: the candidate that got its vote.
    votes: BTreeMap<(u16, u64), Host>,
    /// For each node: the epochs to which its present process is bound, and those of earlier processes.
    bound: BTreeMap<u16, [Bound; 2]>,
    /// For each config epoch: the slots that primaries claimed in it.
    claims: BTreeMap<u64, BTreeSet<SlotRange>>,
}

/// First slot, last slot, owner.
type SlotRange = (u16, u16, String);

/// The newest epochs to which a node is bound. An epoch that it only heard of may be forgotten in a crash, but not one
/// in which it stood for election, voted, or owned its slots (C4).
#[derive(Clone, Copy, Debug, Default)]
struct Bound {
    /// The current epoch of a vote or a request for votes.
    current: u64,
    /// The node's own config epoch while it was a primary.
    config: u64,
}

impl Cluster {
    /// The node's process ended: its successors are bound to the same epochs.
    pub(crate) fn gone(&mut self, node: u16) {
        let [now, before] = self.bound.entry(node).or_default();
        before.current = before.current.max(now.current);
        before.config = before.config.max(now.config);
        *now = Bound::default();
    }

    /// The node was reset: it is a primary without slots, in any epoch.
    pub(crate) fn on_reset(&mut self, node: u16) {
        for bound in self.bound.entry(node).or_default() {
            bound.config = 0;
        }
    }

    /// The node has got an older `nodes.conf`: nothing binds it.
    pub(crate) fn on_rollback(&mut self, node: u16) {
        self.bound.remove(&node);
        self.votes.retain(|(voter, _), _| *voter != node);
    }

    /// Checks a packet that a node sent to a peer.
    pub(crate) fn on_packet(
        &mut self,
        node: u16,
        peer: Host,
        at: Micros,
        packet: &Packet,
    ) -> Option<Violation> {
        let (epoch, config) = (packet.current_epoch, packet.config_epoch);
        // One process may send messages on several connections in another order than it created them.
        let [now, before] = self.bound.entry(node).or_default();
        if epoch < before.current {
            let text = format!(
                "node {node} names epoch {epoch} after an election of {}",
                before.current
            );
            return Some(Violation::new(Invariant::DurableEpochs, at, text));
        }
        if matches!(packet.kind, REQUEST | VOTE) && !packet.is_trial {
            now.current = now.current.max(epoch);
        }
        if packet.from_primary {
            if config < before.config {
                let text = format!(
                    "node {node} is a primary of epoch {config} after one of {}",
                    before.config
                );
                return Some(Violation::new(Invariant::DurableEpochs, at, text));
            }
            now.config = now.config.max(config);
        }
        if packet.kind != VOTE || packet.is_trial {
            return None;
        }
        let other = self
            .votes
            .insert((node, epoch), peer)
            .filter(|other| *other != peer)?;
        let text = format!("node {node} voted twice in epoch {epoch}: for {other} and for {peer}");
        Some(Violation::new(Invariant::OneVote, at, text))
    }

    /// Checks the view of a node.
    pub(crate) fn observe(
        &mut self,
        node: u16,
        at: Micros,
        probe: &ClusterProbe,
    ) -> Option<Violation> {
        if !probe.primary {
            return None;
        }
        for (first, last, owner) in &probe.slots {
            if *owner != probe.my_id {
                continue;
            }
            let claims = self.claims.entry(probe.config_epoch).or_default();
            let rival =
                |(from, to, other): &&SlotRange| other != owner && from <= last && first <= to;
            if let Some((from, _, other)) = claims.iter().find(rival) {
                let (slot, epoch) = (from.max(first), probe.config_epoch);
                let text = format!(
                    "node {node} ({owner}) and {other} both own slot {slot} in epoch {epoch}"
                );
                return Some(Violation::new(Invariant::OneOwner, at, text));
            }
            claims.insert((*first, *last, owner.clone()));
        }
        None
    }

    /// Whether all nodes report `ok` and the same slot owners (C5).
    pub(crate) fn converged(views: &[ClusterProbe]) -> bool {
        views.iter().all(|view| view.state_ok)
            && views.windows(2).all(|pair| pair[0].slots == pair[1].slots)
    }

    /// Names two owners of slots that have the same epoch (C2).
    pub(crate) fn collision(views: &[ClusterProbe]) -> Option<String> {
        let owners: BTreeSet<&str> = views
            .iter()
            .flat_map(|view| view.slots.iter().map(|(.., owner)| owner.as_str()))
            .collect();
        let mut epochs: BTreeMap<u64, &str> = BTreeMap::new();
        for view in views
            .iter()
            .filter(|view| view.primary && owners.contains(view.my_id.as_str()))
        {
            if let Some(other) = epochs.insert(view.config_epoch, &view.my_id) {
                let (id, epoch) = (&view.my_id, view.config_epoch);
                return Some(format!("{other} and {id} share epoch {epoch}"));
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bus::PONG;

    /// Each packet is sent by a new process of the same node.
    fn found(sent: &[(Host, u16, u64)]) -> Option<Invariant> {
        let mut cluster = Cluster::default();
        let violation = sent.iter().find_map(|&(peer, kind, epoch)| {
            let packet = Packet {
                kind,
                current_epoch: epoch,
                config_epoch: epoch,
                from_primary: kind == PONG,
                ..Packet::default()
            };
            cluster.gone(0);
            cluster.on_packet(0, peer, 1, &packet)
        });
        violation.map(|violation| violation.invariant)
    }

    #[test]
    fn second_votes_and_lower_epochs_are_found() {
        assert_eq!(
            found(&[(1, VOTE, 5), (1, VOTE, 5), (2, VOTE, 6), (2, 0, 6)]),
            None
        );
        assert_eq!(
            found(&[(1, VOTE, 5), (2, VOTE, 5)]),
            Some(Invariant::OneVote)
        );
        assert_eq!(
            found(&[(1, REQUEST, 5), (2, 0, 4)]),
            Some(Invariant::DurableEpochs)
        );
        assert_eq!(
            found(&[(1, PONG, 5), (2, PONG, 4)]),
            Some(Invariant::DurableEpochs)
        );
        assert_eq!(found(&[(1, 0, 5), (2, 0, 4)]), None);
    }

    fn view(id: &str, epoch: u64, slots: &[(u16, u16, &str)]) -> ClusterProbe {
        ClusterProbe {
            my_id: id.into(),
            config_epoch: epoch,
            state_ok: true,
            primary: true,
            slots: slots
                .iter()
                .map(|&(first, last, owner)| (first, last, owner.into()))
                .collect(),
            ..ClusterProbe::default()
        }
    }

    #[test]
    fn slots_with_two_owners_and_shared_epochs_are_found() {
        let mut cluster = Cluster::default();
        assert_eq!(
            cluster.observe(0, 1, &view("a", 1, &[(0, 9, "a"), (10, 19, "b")])),
            None
        );
        assert_eq!(cluster.observe(1, 1, &view("b", 2, &[(0, 19, "b")])), None);
        assert!(
            cluster
                .observe(2, 1, &view("c", 1, &[(9, 9, "c")]))
                .is_some()
        );

        let slots = [(0, 9, "a"), (10, 19, "b")];
        assert!(Cluster::converged(&[
            view("a", 1, &slots),
            view("b", 2, &slots)
        ]));
        assert!(!Cluster::converged(&[
            view("a", 1, &slots),
            view("b", 2, &slots[..1])
        ]));
        assert_eq!(
            Cluster::collision(&[view("a", 1, &slots), view("b", 2, &slots)]),
            None
        );
        assert!(Cluster::collision(&[view("a", 2, &slots), view("b", 2, &slots)]).is_some());
    }
}
