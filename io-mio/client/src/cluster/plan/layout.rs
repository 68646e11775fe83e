//! The layout of a new cluster: which nodes are primaries, with which slots and which replicas.

use crate::slot::SLOTS;
use std::collections::VecDeque;
use std::ops::RangeInclusive;

/// A primary and its replicas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Shard {
    pub primary: usize,
    pub slots: RangeInclusive<u16>,
    pub replicas: Vec<usize>,
}

/// What the failure of one host could take at once. Less is better, and the first field counts first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Crowding {
    /// Replicas on the host of their primary.
    pub with_primary: usize,
    /// Pairs of replicas of one primary on one host.
    pub with_sibling: usize,
}

/// A first layout for nodes on these hosts: primaries on as many hosts as possible, each with `replicas` replicas. Nodes that
/// remain are further replicas. There must be nodes for 1 to 16,384 shards.
pub(crate) fn draft(hosts: &[&str], replicas: usize) -> Vec<Shard> {
    let mut primaries = alternate_hosts(hosts);
    let mut spare = primaries.split_off(hosts.len() / (replicas + 1));
    // With as many hosts as primaries, the first spare node would be on the first primary's host.
    if !spare.is_empty() {
        spare.rotate_left(1);
    }
    let ranges = slot_ranges(primaries.len());
    let mut shards: Vec<Shard> = (primaries.into_iter().zip(ranges))
        .map(|(primary, slots)| Shard {
            primary,
            slots,
            replicas: Vec::new(),
        })
        .collect();
    let regular = (0..shards.len()).flat_map(|shard| std::iter::repeat_n(shard, replicas));
    for shard in regular.chain((0..shards.len()).cycle()).take(spare.len()) {
        let shard = &mut shards[shard];
        let elsewhere = |node: &usize| hosts[*node] != hosts[shard.primary];
        let chosen = spare.iter().position(elsewhere).unwrap_or(0);
        shard.replicas.push(spare.remove(chosen));
    }
    shards
}

/// Exchanges replicas between shards for as long as that lessens the crowding.
///
/// If a replica still shares its primary's host afterwards, each other replica is on that host or has its primary there,
/// or the two would have been exchanged. So no other choice of replicas does better.
pub(crate) fn spread(shards: &mut [Shard], hosts: &[&str]) {
    let places: Vec<(usize, usize)> = (shards.iter().enumerate())
        .flat_map(|(index, shard)| (0..shard.replicas.len()).map(move |place| (index, place)))
        .collect();
    let mut has_improved = true;
    while std::mem::take(&mut has_improved) {
        for (index, &(one, place)) in places.iter().enumerate() {
            for &(other, other_place) in &places[index..] {
                if let Ok(pair) = shards.get_disjoint_mut([one, other]) {
                    has_improved |= exchange_if_better(pair, (place, other_place), hosts);
                }
            }
        }
    }
}

pub(crate) fn crowding<'a>(
    shards: impl IntoIterator<Item = &'a Shard>,
    hosts: &[&str],
) -> Crowding {
    let mut crowding = Crowding::default();
    for shard in shards {
        for (place, &replica) in shard.replicas.iter().enumerate() {
            let is_beside = |node: &&usize| hosts[**node] == hosts[replica];
            crowding.with_primary += usize::from(is_beside(&&shard.primary));
            crowding.with_sibling += shard.replicas[..place].iter().filter(is_beside).count();
        }
    }
    crowding
}

fn exchange_if_better(pair: [&mut Shard; 2], places: (usize, usize), hosts: &[&str]) -> bool {
    let [one, other] = pair;
    let before = crowding([&*one, &*other], hosts);
    std::mem::swap(&mut one.replicas[places.0], &mut other.replicas[places.1]);
    let is_better = crowding([&*one, &*other], hosts) < before;
    if !is_better {
        std::mem::swap(&mut one.replicas[places.0], &mut other.replicas[places.1]);
    }
    is_better
}

/// The first node of each host, then the second of each, and so on.
fn alternate_hosts(hosts: &[&str]) -> Vec<usize> {
    let mut queues: VecDeque<VecDeque<usize>> = VecDeque::new();
    for (node, host) in hosts.iter().enumerate() {
        match queues.iter_mut().find(|queue| hosts[queue[0]] == *host) {
            Some(queue) => queue.push_back(node),
            None => queues.push_back([node].into()),
        }
    }
    let mut order = Vec::new();
    while let Some(mut queue) = queues.pop_front() {
        if let Some(node) = queue.pop_front() {
            order.push(node);
            queues.push_back(queue);
        }
    }
    order
}

fn slot_ranges(count: usize) -> Vec<RangeInclusive<u16>> {
    let share = f32::from(SLOTS) / count as f32;
    let (mut first, mut exact_end) = (0, 0.0);
    let range = |later: usize| {
        exact_end += share;
        let highest = SLOTS - 1 - later as u16;
        let last = match later {
            0 => highest,
            _ => ((exact_end - 1.0).round() as u16).clamp(first, highest),
        };
        std::mem::replace(&mut first, last + 1)..=last
    };
    (0..count).rev().map(range).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn members(shards: &[Shard]) -> Vec<(usize, Vec<usize>)> {
        let members = |shard: &Shard| (shard.primary, shard.replicas.clone());
        shards.iter().map(members).collect()
    }

    #[test]
    fn each_slot_is_given_once() {
        assert_eq!(slot_ranges(3), [0..=5460, 5461..=10_922, 10_923..=16_383]);
        for count in (1..200).chain([1_000, 9_999, 16_383, 16_384]) {
            let ranges = slot_ranges(count);
            assert!(ranges.iter().all(|range| !range.is_empty()), "{count}");
            assert!(ranges.into_iter().flatten().eq(0..SLOTS), "{count}");
        }
    }

    #[test]
    fn primaries_are_on_different_hosts() {
        let shards = draft(&["a", "a", "b", "b", "c", "c"], 1);
        assert_eq!(members(&shards), [(0, vec![3]), (2, vec![5]), (4, vec![1])]);
    }

    #[test]
    fn nodes_that_remain_become_replicas() {
        let shards = draft(&["a"; 19], 4);
        let counts: Vec<usize> = shards.iter().map(|shard| shard.replicas.len()).collect();
        assert_eq!(counts, [6, 5, 5]);
    }

    #[test]
    fn pairs_are_apart_unless_one_host_has_most_nodes() {
        for code in 0..3_usize.pow(8) {
            let host = |node: u32| ["a", "b", "c"][code / 3_usize.pow(node) % 3];
            let hosts: Vec<&str> = (0..8).map(host).collect();
            let mut shards = draft(&hosts, 1);
            spread(&mut shards, &hosts);
            let on = |host: &&str| hosts.iter().filter(|other| *other == host).count();
            let unavoidable = hosts.iter().map(on).max().unwrap().saturating_sub(4);
            let found = crowding(&shards, &hosts).with_primary;
            assert_eq!(found, unavoidable, "{hosts:?}");
        }
    }

    #[test]
    fn siblings_are_apart_too() {
        let hosts = ["a", "a", "a", "b", "b", "b", "c", "c", "c"];
        let mut shards = draft(&hosts, 2);
        spread(&mut shards, &hosts);
        assert_eq!(crowding(&shards, &hosts), Crowding::default());
    }
}
