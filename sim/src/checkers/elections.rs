//! C11: who becomes a primary in an epoch has a majority of that epoch's votes.
//!
//! The ledger has the votes that were sent on the bus, whatever the candidate has counted.

use super::{Invariant, Violation};
use crate::bus::{Packet, VOTE};
use crate::time::Micros;
use std::collections::BTreeMap;

/// The ledger of votes.
#[derive(Debug, Default)]
pub(crate) struct Elections {
    /// For each candidate and epoch: its voters, and whether each was a primary.
    votes: BTreeMap<(u16, u64), BTreeMap<u16, bool>>,
}

impl Elections {
    /// A node has sent a packet to a peer. `is_primary`: it is one now. (A packet shows the role that was durable when
    /// it was made, and a node that has just been elected votes at once.)
    pub(crate) fn on_packet(&mut self, node: u16, is_primary: bool, peer: u16, packet: &Packet) {
        if packet.kind == VOTE && !packet.is_trial {
            let voters = self.votes.entry((peer, packet.current_epoch)).or_default();
            voters.insert(node, is_primary || packet.from_primary);
        }
    }

    /// Checks a node that has become a primary in this epoch. `primaries`: how many have slots, the replaced one included.
    pub(crate) fn judge(
        &self,
        node: u16,
        at: Micros,
        epoch: u64,
        primaries: usize,
    ) -> Option<Violation> {
        let voters = self.votes.get(&(node, epoch)).cloned().unwrap_or_default();
        let of_primaries = voters.values().filter(|is_primary| **is_primary).count();
        (of_primaries <= primaries / 2).then(|| {
            let text = format!(
                "n{node} is a primary in epoch {epoch} with the votes of {of_primaries} of {primaries} primaries; its voters are {:?}",
                voters.keys()
            );
            Violation::new(Invariant::ElectedByMajority, at, text)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn vote(current_epoch: u64) -> Packet {
        Packet {
            kind: VOTE,
            current_epoch,
            from_primary: true,
            ..Packet::default()
        }
    }

    /// Whether n9 is elected in epoch 5 after these votes: voter, candidate, packet.
    fn is_elected(votes: &[(u16, u16, Packet)], primaries: usize) -> bool {
        let mut elections = Elections::default();
        for (voter, candidate, packet) in votes {
            elections.on_packet(*voter, false, *candidate, packet);
        }
        elections.judge(9, 0, 5, primaries).is_none()
    }

    #[test]
    fn only_binding_votes_of_the_epoch_for_the_candidate_count_and_each_once() {
        let with = |second, primaries| is_elected(&[(1, 9, vote(5)), second], primaries);
        assert!(with((2, 9, vote(5)), 3));
        assert!(!with((2, 9, vote(5)), 4));
        assert!(!with((1, 9, vote(5)), 3));
        assert!(!with((2, 9, vote(4)), 3));
        assert!(!with((2, 8, vote(5)), 3));
        assert!(!with(
            (
                2,
                9,
                Packet {
                    is_trial: true,
                    ..vote(5)
                }
            ),
            3
        ));
        assert!(!with(
            (
                2,
                9,
                Packet {
                    from_primary: false,
                    ..vote(5)
                }
            ),
            3
        ));
    }

    #[test]
    fn a_primary_counts_before_its_packets_say_that_it_is_one() {
        let mut elections = Elections::default();
        elections.on_packet(1, false, 9, &vote(5));
        elections.on_packet(
            2,
            true,
            9,
            &Packet {
                from_primary: false,
                ..vote(5)
            },
        );
        assert_eq!(elections.judge(9, 0, 5, 3), None);
    }
}
