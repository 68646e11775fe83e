//! C11: who becomes a primary in an epoch has a majority of that epoch's votes.
//!
//! The ledger has the votes that were sent on the bus, whatever the candidate has counted.

use super::{Invariant, Violation};
use crate::bus::{Packet, VOTE};
use crate::time::Micros;
use std::collections::BTreeMap;

/// The ledger of votes.
#[derive(Debug, Default)]
pub struct Elections {
    /// For each candidate and epoch: its voters, and whether each was a primary.
    votes: BTreeMap<(u16, u64), BTreeMap<u16, bool>>,
}

/// Who may elect a primary.
#[derive(Clone, Copy, Debug)]
pub struct Electorate {
    /// The number of primaries with slots, the one that is replaced included.
    pub primaries: usize,
    /// The number of the shard's nodes, if they may elect their primary themselves.
    pub shard: Option<usize>,
}

impl Elections {
    /// A node has sent a packet to a peer. `is_primary`: it is one now. (A packet shows the role that was durable when
    /// it was made, and a node that has just been elected votes at once.)
    pub fn on_packet(&mut self, node: u16, is_primary: bool, peer: u16, packet: &Packet) {
        if packet.kind == VOTE && !packet.is_trial {
            let voters = self.votes.entry((peer, packet.current_epoch)).or_default();
            voters.insert(node, is_primary || packet.from_primary);
        }
    }

    /// Checks a node that has become a primary in this epoch. `siblings`: the other replicas of its old primary. One of
    /// them may win an earlier election before its vote is sent.
    pub fn judge(
        &self,
        node: u16,
        at: Micros,
        epoch: u64,
        electorate: Electorate,
        siblings: &[u16],
    ) -> Option<Violation> {
        let voters = self.votes.get(&(node, epoch)).cloned().unwrap_or_default();
        let of_primaries = voters.values().filter(|is_primary| **is_primary).count();
        // In its shard, the candidate has its own vote.
        let is_of_shard =
            |(voter, is_primary): &(&u16, &bool)| !**is_primary || siblings.contains(voter);
        let of_shard = voters.iter().filter(is_of_shard).count() + 1;
        let is_elected = of_primaries > electorate.primaries / 2
            || electorate
                .shard
                .is_some_and(|nodes| nodes > 2 && of_shard > nodes / 2);
        (!is_elected).then(|| {
            let text = format!(
                "n{node} is a primary in epoch {epoch} with the votes of {of_primaries} of {} primaries; its voters are {:?}",
                electorate.primaries,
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
    fn is_elected(votes: &[(u16, u16, Packet)], primaries: usize, shard: Option<usize>) -> bool {
        let mut elections = Elections::default();
        for (voter, candidate, packet) in votes {
            elections.on_packet(*voter, false, *candidate, packet);
        }
        elections
            .judge(9, 0, 5, Electorate { primaries, shard }, &[8])
            .is_none()
    }

    #[test]
    fn a_sibling_votes_for_the_shard_though_it_has_become_a_primary() {
        assert!(is_elected(&[(8, 9, vote(5))], 3, Some(3)));
        assert!(!is_elected(&[(7, 9, vote(5))], 3, Some(3)));
    }

    #[test]
    fn only_binding_votes_of_the_epoch_for_the_candidate_count_and_each_once() {
        let with = |second, primaries| is_elected(&[(1, 9, vote(5)), second], primaries, None);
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
        assert_eq!(
            elections.judge(
                9,
                0,
                5,
                Electorate {
                    primaries: 3,
                    shard: None
                },
                &[]
            ),
            None
        );
    }

    #[test]
    fn a_shard_elects_with_a_majority_of_its_nodes_where_it_may() {
        let votes = [(
            4,
            9,
            Packet {
                from_primary: false,
                ..vote(5)
            },
        )];
        assert!(is_elected(&votes, 3, Some(3)));
        assert!(!is_elected(&votes, 3, Some(4)));
        assert!(!is_elected(&votes, 3, None));
    }
}
