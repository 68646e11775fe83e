//! Which slots should move next, so that all shards have their share.
//!
//! Every move makes the sum of the squares of the shards' weights smaller, so the moves come to an end.

use super::slots::SlotSet;
use alloc::vec::Vec;

/// A shard as the plan sees it.
#[derive(Clone, Debug, Default)]
pub struct Share {
    /// The shard's slots in ascending order, each with a weight above zero.
    pub slots: Vec<(u16, u64)>,
    /// The shard is to give all its slots away.
    pub drains: bool,
}

impl Share {
    /// The weight of all its slots.
    pub fn weight(&self) -> u64 {
        let weights = self.slots.iter().map(|(_, weight)| *weight);
        weights.fold(0, u64::saturating_add)
    }
}

/// How to plan.
#[derive(Clone, Copy, Debug)]
pub struct Rules {
    /// Two shards count as equal if they differ by no more than this percentage of the mean.
    pub tolerance_percent: u64,
    /// The heaviest slots move first. Otherwise the last ones do, which keeps ranges together.
    pub heaviest_first: bool,
    /// The most slots in one move.
    pub most_slots: usize,
}

/// Slots that should move, and between which shards, by their index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    /// The source.
    pub from: usize,
    /// The target.
    pub to: usize,
    /// The slots.
    pub slots: SlotSet,
}

/// The next move; `None` if the shards are balanced, or as nearly as their slots allow.
pub fn next_move(shares: &[Share], rules: Rules) -> Option<Move> {
    let weights: Vec<u64> = shares.iter().map(Share::weight).collect();
    let staying = || (0..shares.len()).filter(|at| !shares[*at].drains);
    let to = staying().min_by_key(|at| weights[*at])?;
    let total = weights.iter().copied().fold(0, u64::saturating_add);
    let mean = total / staying().count() as u64;
    let lacking = mean.saturating_sub(weights[to]);
    if let Some(from) = shares.iter().position(|s| s.drains && !s.slots.is_empty()) {
        let mut slots = choose(&shares[from], lacking, rules);
        slots.extend(
            shares[from]
                .slots
                .last()
                .filter(|_| slots.is_empty())
                .map(|slot| slot.0),
        );
        return Some(Move { from, to, slots });
    }
    let mut sources: Vec<usize> = staying().collect();
    sources.sort_by_key(|at| core::cmp::Reverse(weights[*at]));
    sources.into_iter().find_map(|from| {
        let difference = weights[from] - weights[to];
        if difference <= mean / 100 * rules.tolerance_percent {
            return None;
        }
        // Up to the mean, so that no slot moves twice; if none fits into that, halfway.
        let amounts = [
            lacking.min(weights[from].saturating_sub(mean)),
            difference / 2,
        ];
        let mut choices = amounts
            .into_iter()
            .map(|amount| choose(&shares[from], amount, rules));
        let slots = choices.find(|slots| !slots.is_empty())?;
        Some(Move { from, to, slots })
    })
}

/// Slots of a shard that weigh no more than `amount` together.
fn choose(share: &Share, mut amount: u64, rules: Rules) -> SlotSet {
    let mut slots: Vec<(u16, u64)> = share.slots.iter().rev().copied().collect();
    if rules.heaviest_first {
        slots.sort_by_key(|(_, weight)| core::cmp::Reverse(*weight));
    }
    let fits = |(_, weight): &(u16, u64)| {
        amount
            .checked_sub(*weight)
            .map(|rest| amount = rest)
            .is_some()
    };
    let chosen = slots.into_iter().filter(fits).take(rules.most_slots);
    chosen.map(|(slot, _)| slot).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use reprise_base::random::Random;

    const EXACT: Rules = Rules {
        tolerance_percent: 0,
        heaviest_first: false,
        most_slots: 256,
    };

    fn shares(sizes: &[u16], mut weight: impl FnMut(u16) -> u64) -> Vec<Share> {
        let mut slots = 0..;
        let share = |size: &u16| Share {
            slots: (slots.by_ref().take(usize::from(*size)))
                .map(|slot| (slot, weight(slot)))
                .collect(),
            drains: false,
        };
        sizes.iter().map(share).collect()
    }

    /// Carries out all moves; returns how many slots have moved.
    fn balance(shares: &mut [Share], rules: Rules) -> usize {
        let mut moved = 0;
        while let Some(Move { from, to, slots }) = next_move(shares, rules) {
            let leaving = shares[from]
                .slots
                .extract_if(.., |(slot, _)| slots.contains(*slot));
            let leaving: Vec<_> = leaving.collect();
            assert!((1..=rules.most_slots).contains(&leaving.len()));
            moved += leaving.len();
            assert!(moved < 50_000, "the moves do not end");
            shares[to].slots.extend(leaving);
            shares[to].slots.sort_unstable();
        }
        moved
    }

    fn weights(shares: &[Share]) -> Vec<u64> {
        shares.iter().map(Share::weight).collect()
    }

    #[test]
    fn a_new_shard_gets_its_share_and_no_other_slot_moves() {
        let mut all = shares(&[5461, 5462, 5461, 0], |_| 1);
        assert_eq!(balance(&mut all, EXACT), 4096);
        assert_eq!(weights(&all), [4096; 4]);
        assert_eq!(balance(&mut shares(&[5461, 5462, 5461], |_| 1), EXACT), 0);
    }

    #[test]
    fn a_shard_that_drains_is_shared_out() {
        let mut all = shares(&[4096; 4], |_| 1);
        all[1].drains = true;
        assert_eq!(balance(&mut all, EXACT), 4096);
        assert_eq!(weights(&all), [5462, 0, 5461, 5461]);
        let mut alone = shares(&[9], |_| 1);
        alone[0].drains = true;
        assert_eq!(next_move(&alone, EXACT), None);
    }

    #[test]
    fn a_slot_that_outweighs_all_others_ends_up_alone() {
        let mut all = shares(&[100, 100, 100], |slot| if slot == 7 { 10_000 } else { 1 });
        balance(&mut all, EXACT);
        assert_eq!(all[0].slots, [(7, 10_000)]);
        assert!(all[1].weight().abs_diff(all[2].weight()) <= 1);
    }

    #[test]
    fn any_weights_come_to_rest_within_the_tolerance() {
        for seed in 0..40 {
            let mut random = Random::new([seed; 32], "balance");
            let sizes: Vec<u16> = (0..2 + random.below(6))
                .map(|_| random.below(3) as u16 * 300)
                .collect();
            let mut all = shares(&sizes, |_| 1 + random.below(10).pow(3));
            let rules = Rules {
                tolerance_percent: 5,
                heaviest_first: seed % 2 == 0,
                most_slots: 64,
            };
            balance(&mut all, rules);
            let weights = weights(&all);
            let mean = weights.iter().sum::<u64>() / weights.len() as u64;
            let spread = weights.iter().max().unwrap() - weights.iter().min().unwrap();
            assert!(spread <= (mean / 20).max(2 * 730), "{seed}: {weights:?}");
        }
    }
}
