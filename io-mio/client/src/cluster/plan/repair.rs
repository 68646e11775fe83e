//! Which repair a slot needs, from what each primary has of it.
//!
//! A slot changes its owner only where it must, or where a move had begun: a node that loses a slot to another's claim
//! deletes its keys.

use crate::cluster::slots;
use std::cmp::Reverse;

/// What one primary has of a slot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Stake {
    pub node: usize,
    pub claims: bool,
    pub keys: u64,
    pub mark: Mark,
}

/// The state that `CLUSTER SETSLOT` has left.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Mark {
    #[default]
    None,
    /// To this node, if it answers.
    Migrating(Option<usize>),
    Importing,
}

/// What to do with the keys and the marks of a slot that has one owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Repair {
    /// Complete the move that had begun. Clients follow it meanwhile, as they did before.
    Finish { target: usize },
    /// Bring all keys to the owner, and remove the marks.
    Gather,
    /// Only remove the marks: a move was announced, and no key has left.
    Close,
}

impl Stake {
    pub(crate) fn is_migrating(&self) -> bool {
        matches!(self.mark, Mark::Migrating(_))
    }

    /// Whether the node has to give up keys or a mark, unless it is the owner.
    pub(crate) fn is_involved(&self) -> bool {
        self.keys > 0 || self.mark != Mark::None
    }
}

/// The node that claims the slot, if exactly one does.
pub(crate) fn sole_owner(stakes: &[Stake]) -> Option<usize> {
    let mut claimants = stakes.iter().filter(|stake| stake.claims);
    let first = claimants.next()?;
    claimants.next().is_none().then_some(first.node)
}

/// Who should have the slot: one that claims it, then the one with the most keys, then the one that it was going to.
pub(crate) fn best_owner(stakes: &[Stake]) -> Option<usize> {
    let rank = |stake: &&Stake| {
        let direction = (stake.mark == Mark::Importing, !stake.is_migrating());
        Reverse((stake.claims, stake.keys, direction))
    };
    stakes.iter().min_by_key(rank).map(|stake| stake.node)
}

pub(crate) fn choose(stakes: &[Stake], owner: usize) -> Repair {
    let of = |node: usize| stakes.iter().find(|stake| stake.node == node);
    if let Some(Mark::Migrating(Some(target))) = of(owner).map(|stake| stake.mark)
        && target != owner
        && of(target).is_some_and(|stake| stake.mark == Mark::Importing || stake.keys > 0)
    {
        return Repair::Finish { target };
    }
    let has_strays = (stakes.iter()).any(|stake| stake.node != owner && stake.keys > 0);
    match !has_strays && stakes.iter().any(Stake::is_migrating) {
        true => Repair::Close,
        false => Repair::Gather,
    }
}

/// Owners for slots that have neither one nor keys: each run goes to the primary with the fewest slots. `sizes` has
/// the primaries and their numbers of slots.
pub(crate) fn cover_empty(empty: &[u16], mut sizes: Vec<(usize, usize)>) -> Vec<(u16, usize)> {
    let mut owners = Vec::new();
    for (first, last) in slots::ranges(empty) {
        if let Some((node, size)) = sizes.iter_mut().min_by_key(|(_, size)| *size) {
            *size += (first..=last).len();
            owners.extend((first..=last).map(|slot| (slot, *node)));
        }
    }
    owners
}

#[cfg(test)]
mod tests {
    use super::Mark::{Importing, Migrating};
    use super::*;

    const TO_1: Mark = Migrating(Some(1));
    const NONE: Mark = Mark::None;

    fn stakes(nodes: &[(bool, u64, Mark)]) -> Vec<Stake> {
        let stake = |(node, &(claims, keys, mark))| Stake {
            node,
            claims,
            keys,
            mark,
        };
        nodes.iter().enumerate().map(stake).collect()
    }

    #[test]
    fn each_state_has_its_repair() {
        let finish = Repair::Finish { target: 1 };
        for (marks, keys, repair) in [
            ([TO_1, Importing, NONE], [5, 0, 0], finish),
            ([TO_1, Importing, NONE], [5, 2, 0], finish),
            ([TO_1, NONE, NONE], [5, 2, 0], finish),
            ([TO_1, Importing, Importing], [5, 2, 1], finish),
            ([TO_1, NONE, NONE], [5, 0, 0], Repair::Close),
            ([TO_1, NONE, Importing], [5, 0, 0], Repair::Close),
            ([Migrating(None), NONE, NONE], [5, 0, 0], Repair::Close),
            ([NONE, NONE, TO_1], [5, 0, 0], Repair::Close),
            ([TO_1, NONE, Importing], [5, 0, 1], Repair::Gather),
            ([NONE, Importing, NONE], [1, 9, 0], Repair::Gather),
            ([NONE, NONE, TO_1], [5, 0, 3], Repair::Gather),
        ] {
            let state = stakes(&[0, 1, 2].map(|node| (node == 0, keys[node], marks[node])));
            assert_eq!(choose(&state, 0), repair, "{state:?}");
        }
    }

    #[test]
    fn a_claim_counts_more_than_keys_and_keys_more_than_marks() {
        for (first, second, is_sole) in [
            ((false, 9, Importing), (true, 1, NONE), true),
            ((true, 1, NONE), (true, 2, NONE), false),
            ((false, 1, Importing), (false, 2, NONE), false),
            ((true, 0, TO_1), (true, 0, NONE), false),
            ((false, 0, NONE), (false, 0, Importing), false),
        ] {
            let state = stakes(&[first, second]);
            assert_eq!(best_owner(&state), Some(1), "{state:?}");
            assert_eq!(sole_owner(&state), is_sole.then_some(1), "{state:?}");
        }
    }

    #[test]
    fn empty_slots_go_to_the_smallest_primary() {
        let owners = cover_empty(&[1, 2, 3, 9], vec![(4, 12), (7, 10)]);
        assert_eq!(owners, [(1, 7), (2, 7), (3, 7), (9, 4)]);
    }
}
