//! Why a replica of a cluster becomes a primary: what is promised depends on the operator's order, if there is one.

use crate::bus::{Packet, REQUEST};
use crate::time::Micros;
use std::collections::BTreeMap;

/// The reason for a promotion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mandate {
    /// The primary has failed.
    Automatic,
    /// `CLUSTER FAILOVER`, which the replica accepted at this time.
    Coordinated(Micros),
    /// `CLUSTER FAILOVER FORCE`, or a failure during a manual failover.
    Forced,
    /// `CLUSTER FAILOVER TAKEOVER`.
    Takeover,
}

/// Follows the orders that nodes accept. Only their logs say when they do.
#[derive(Debug, Default)]
pub(crate) struct Mandates(BTreeMap<u16, Order>);

#[derive(Clone, Copy, Debug, Default)]
struct Order {
    accepted_at: Micros,
    /// The replica believes that it has all of its paused primary's writes.
    has_caught_up: bool,
    is_takeover: bool,
    /// The last request for votes was by an order.
    has_asked: bool,
}

impl Mandates {
    /// A node has logged a line.
    pub(crate) fn on_log(&mut self, node: u16, at: Micros, line: &str) {
        let order = self.0.entry(node).or_default();
        if line.ends_with("failover user request accepted.") {
            (order.accepted_at, order.has_caught_up) = (at, false);
        }
        order.has_caught_up |= line.ends_with("manual failover can start.");
        order.has_caught_up &= !line.starts_with("Manual failover suspended");
        order.is_takeover |= line.starts_with("Taking over the master");
    }

    /// A node has sent a packet.
    pub(crate) fn on_packet(&mut self, node: u16, packet: &Packet) {
        if packet.kind == REQUEST && !packet.is_trial {
            self.0.entry(node).or_default().has_asked = packet.is_forced;
        }
    }

    /// When the node has last accepted an order, if it has not been promoted since.
    pub(crate) fn ordered_at(&self, node: u16) -> Option<Micros> {
        Some(self.0.get(&node)?.accepted_at).filter(|at| *at > 0)
    }

    /// The node's process ended.
    pub(crate) fn gone(&mut self, node: u16) {
        self.0.remove(&node);
    }

    /// The node has become a primary: why.
    pub(crate) fn take(&mut self, node: u16) -> Mandate {
        match self.0.remove(&node).unwrap_or_default() {
            order if order.is_takeover => Mandate::Takeover,
            order if !order.has_asked => Mandate::Automatic,
            order if order.has_caught_up => Mandate::Coordinated(order.accepted_at),
            _ => Mandate::Forced,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mandate(lines: &[&str], is_forced: bool) -> Mandate {
        let mut mandates = Mandates::default();
        (1..)
            .zip(lines)
            .for_each(|(at, line)| mandates.on_log(0, at, line));
        mandates.on_packet(
            0,
            &Packet {
                kind: REQUEST,
                is_forced,
                ..Packet::default()
            },
        );
        mandates.take(0)
    }

    #[test]
    fn the_last_order_counts_if_votes_were_requested_for_it() {
        let manual = "Manual failover user request accepted.";
        let ready = "All master replication stream processed, manual failover can start.";
        let forced = "Forced failover user request accepted.";
        assert_eq!(mandate(&[manual, ready], true), Mandate::Coordinated(1));
        assert_eq!(mandate(&[manual, ready], false), Mandate::Automatic);
        assert_eq!(mandate(&[manual, ready, forced], true), Mandate::Forced);
        let suspended = "Manual failover suspended: the master no longer says that it is paused.";
        assert_eq!(mandate(&[manual, ready, suspended], true), Mandate::Forced);
        assert_eq!(
            mandate(&["Taking over the master (user request)."], false),
            Mandate::Takeover
        );
    }
}
