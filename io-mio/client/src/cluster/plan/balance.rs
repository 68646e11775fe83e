//! Which primaries give how many slots to which, so that each has its share.

use crate::slot::SLOTS;

/// A primary that takes part. Together they have all slots, and a weight above zero.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Holding {
    pub slots: usize,
    pub weight: f32,
}

/// A number of slots that go from one primary to another.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Transfer {
    pub source: usize,
    pub target: usize,
    pub slots: usize,
}

pub(crate) fn total_weight(holdings: &[Holding]) -> f32 {
    holdings.iter().map(|holding| holding.weight).sum()
}

/// Whether a primary is further from its share than the threshold. As in redis-cli, a threshold of 0 is never reached.
pub(crate) fn is_needed(holdings: &[Holding], threshold_percent: f32) -> bool {
    let is_off = |(holding, share): (&Holding, i64)| match holding.slots {
        0 => share > 1,
        slots => (100.0 - 100.0 * share as f64 / slots as f64).abs() as f32 > threshold_percent,
    };
    threshold_percent > 0.0 && holdings.iter().zip(shares(holdings)).any(is_off)
}

/// Each primary with the number of slots that it has too many, or lacks if that is negative; in ascending order.
pub(crate) fn surpluses(holdings: &[Holding]) -> Vec<(usize, i64)> {
    let surplus = |(holding, share): (&Holding, i64)| holding.slots as i64 - share;
    let mut surpluses: Vec<i64> = holdings.iter().zip(shares(holdings)).map(surplus).collect();
    // Shares are rounded down. The rest goes to those who give nothing, or else to any that is not to be emptied.
    let rest = usize::try_from(surpluses.iter().sum::<i64>()).unwrap_or(0);
    let mut takers: Vec<usize> = (0..holdings.len()).collect();
    takers.retain(|&node| holdings[node].weight > 0.0);
    if takers.iter().any(|&node| surpluses[node] <= 0) {
        takers.retain(|&node| surpluses[node] <= 0);
    }
    for &node in takers.iter().cycle().take(rest) {
        surpluses[node] -= 1;
    }
    let mut surpluses: Vec<(usize, i64)> = surpluses.into_iter().enumerate().collect();
    surpluses.sort_by_key(|&(_, surplus)| surplus);
    surpluses
}

/// Pairs the two ends of [`surpluses`] until they meet.
pub(crate) fn transfers(mut surpluses: Vec<(usize, i64)>) -> Vec<Transfer> {
    let mut transfers = Vec::new();
    let mut rest = &mut surpluses[..];
    while let [(target, lack), .., (source, surplus)] = rest
        && *lack < 0
        && *surplus > 0
    {
        let slots = (-*lack).min(*surplus);
        transfers.push(Transfer {
            source: *source,
            target: *target,
            slots: slots as usize,
        });
        *lack += slots;
        *surplus -= slots;
        let (front, back) = (usize::from(*lack == 0), usize::from(*surplus == 0));
        let end = rest.len() - back;
        rest = &mut rest[front..end];
    }
    transfers
}

fn shares(holdings: &[Holding]) -> impl Iterator<Item = i64> {
    let per_weight = f32::from(SLOTS) / total_weight(holdings);
    let share = move |holding: &Holding| (per_weight * holding.weight).min(SLOTS.into()) as i64;
    holdings.iter().map(share)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn holdings(nodes: &[(usize, f32)]) -> Vec<Holding> {
        let holding = |&(slots, weight)| Holding { slots, weight };
        nodes.iter().map(holding).collect()
    }

    fn balanced(nodes: &[(usize, f32)]) -> Vec<usize> {
        let mut slots: Vec<usize> = nodes.iter().map(|node| node.0).collect();
        for transfer in transfers(surpluses(&holdings(nodes))) {
            slots[transfer.source] -= transfer.slots;
            slots[transfer.target] += transfer.slots;
        }
        slots
    }

    #[test]
    fn slots_follow_the_weights() {
        let nodes = [(5461, 1.0), (5462, 1.0), (5461, 1.0), (0, 1.0)];
        assert_eq!(balanced(&nodes), [4096; 4]);
        let nodes = [(5461, 2.0), (5462, 1.0), (5461, 1.0)];
        assert_eq!(balanced(&nodes), [8192, 4096, 4096]);
    }

    #[test]
    fn a_node_without_weight_gets_none_of_the_rest() {
        let nodes = [(0, 0.0), (16_384, 1.0), (0, 1.0), (0, 1.0)];
        assert_eq!(balanced(&nodes), [0, 5461, 5462, 5461]);
        let nodes = [(1, 0.0), (5461, 1.0), (5461, 1.0), (5461, 1.0)];
        assert_eq!(balanced(&nodes), [0, 5462, 5461, 5461]);
    }

    #[test]
    fn small_differences_are_left_alone() {
        let near = holdings(&[(8292, 1.0), (8092, 1.0)]);
        assert!(!is_needed(&near, 2.0));
        assert!(is_needed(&near, 1.0));
        assert!(is_needed(&holdings(&[(16_384, 1.0), (0, 0.001)]), 2.0));
    }
}
