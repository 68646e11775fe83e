//! Votes, requests for votes and promotions that wait until nodes.conf is durable.

use super::bus::Kind;
use super::node::{Flags, NodeKey};
use super::{Cluster, Decision};
use bytes::Bytes;
use reprise_base::Now;

/// Something that waits for a version of nodes.conf to be durable.
#[derive(Clone, Debug)]
pub(crate) enum Deferred {
    /// A request for votes in this epoch, sent to all nodes; dropped if that election has ended.
    AuthRequest {
        /// The election's epoch.
        epoch: u64,
        /// The packet.
        packet: Bytes,
    },
    /// A vote.
    Vote {
        /// The replica that gets the vote.
        candidate: NodeKey,
        /// The packet.
        packet: Bytes,
    },
    /// A PONG with our new claim to slots, sent to all nodes.
    Pong,
    /// Our promotion to primary; dropped if we are a replica again.
    Promotion,
}

impl Cluster {
    /// Sends or does something once a version is durable. The queue stays short even if the disk accepts nothing:
    /// only the last request, vote and promotion matter, and two claims are enough.
    pub(super) fn defer(&mut self, version: u64, deferred: Deferred) {
        debug_assert!(
            self.deferred
                .back()
                .is_none_or(|(last, _)| *last <= version),
            "versions rise"
        );
        let same =
            |other: &Deferred| core::mem::discriminant(other) == core::mem::discriminant(&deferred);
        let keep = usize::from(matches!(deferred, Deferred::Pong));
        let mut seen = 0;
        self.deferred.retain(|(_, other)| {
            seen += usize::from(same(other));
            !same(other) || seen <= keep
        });
        self.deferred.push_back((version, deferred));
    }

    /// Sends or does what has waited for the durable version.
    pub(super) fn run_deferred(&mut self, now: Now) {
        while let Some((version, _)) = self.deferred.front() {
            if *version > self.saver.durable() {
                break;
            }
            let Some((_, deferred)) = self.deferred.pop_front() else {
                break;
            };
            match deferred {
                Deferred::AuthRequest { epoch, packet } => {
                    if self.election.is_waiting_for(epoch) {
                        self.broadcast(Kind::AuthRequest, &packet);
                    }
                }
                Deferred::Vote { candidate, packet } => {
                    if let Some(conn) = self.link_for_vote(candidate) {
                        self.send(conn, Kind::AuthAck, packet);
                    }
                }
                Deferred::Pong => self.pong_all(now),
                Deferred::Promotion => self.promote(),
            }
        }
    }

    /// Ends replication, unless we are a replica again.
    pub(super) fn promote(&mut self) {
        if !self.is_replica() && self.replication_target.take().is_some() {
            self.decide(Decision::Promote);
        }
    }

    /// Whether our claim to the slots of a former primary is not durable yet: until then we do not serve them.
    pub(super) fn promotion_pending(&self) -> bool {
        self.deferred
            .iter()
            .any(|(_, deferred)| matches!(deferred, Deferred::Promotion))
    }

    /// Sends a packet to every member with a link.
    pub(super) fn broadcast(&mut self, kind: Kind, packet: &Bytes) {
        let skip = Flags::MYSELF.with(Flags::HANDSHAKE);
        let conns: alloc::vec::Vec<_> = self
            .nodes
            .iter()
            .filter(|(_, node)| !node.flags.any(skip))
            .filter_map(|(_, node)| node.link)
            .collect();
        for conn in conns {
            self.send(conn, kind, packet.clone());
        }
    }
}
