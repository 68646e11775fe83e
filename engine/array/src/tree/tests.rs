use alloc::collections::BTreeMap;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;

#[derive(Clone, Debug)]
enum Change {
    /// Sets a run of values of one length, at evenly spaced indexes; a negative distance goes downwards.
    Set(u64, u64, i64, usize),
    Remove(u64, u64),
}

fn change() -> impl Strategy<Value = Change> {
    let index = || prop_oneof![4 => 0..3000u64, 1 => 0..u64::MAX, 1 => u64::MAX - 9..u64::MAX];
    let len = prop_oneof![3 => 0..9usize, 2 => 0..400usize, 1 => 990..1100usize];
    let span = prop_oneof![0..3u64, 0..2000u64, any::<u64>()];
    prop_oneof![
        3 => (index(), 1..200u64, -3..4i64, len).prop_map(|(at, n, step, len)| Change::Set(at, n, step, len)),
        1 => (index(), span).prop_map(|(low, span)| Change::Remove(low, low.saturating_add(span))),
    ]
}

fn owned<'a>(elements: impl Iterator<Item = Element<'a>>) -> Vec<(u64, Vec<u8>)> {
    elements.map(|(at, value)| (at, value.to_vec())).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 40, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn a_tree_equals_a_map_and_its_clones_stay(changes in prop::collection::vec(change(), 1..30), from in 0..3000u64) {
        let (mut tree, mut model) = (Tree::default(), BTreeMap::new());
        for (round, change) in changes.into_iter().enumerate() {
            let (clone, before) = (tree.clone(), Vec::from_iter(model.clone()));
            match change {
                Change::Set(at, count, step, len) => {
                    let indexes = (0..count).map_while(|n| at.checked_add_signed(n as i64 * step));
                    let (indexes, value) = (Vec::from_iter(indexes.filter(|&it| it < u64::MAX)), vec![round as u8; len]);
                    match step {
                        1 => tree.set_all(at, &vec![&value[..]; indexes.len()]),
                        _ => indexes.iter().for_each(|index| tree.set((*index, &value))),
                    }
                    model.extend(indexes.into_iter().map(|index| (index, value.clone())));
                }
                Change::Remove(low, high) => {
                    tree.remove(low, high);
                    model.retain(|at, _| !(low..=high).contains(at));
                }
            }
            tree.invariants();
            prop_assert!(owned(clone.upwards(0)) == before);
            prop_assert_eq!((tree.count, tree.last()), (model.len(), model.keys().last().copied()));
            prop_assert_eq!(tree.below(from), (model.range(..from).count(), model.range(..from).last().map(|it| *it.0)));
            prop_assert_eq!(tree.get(from), model.get(&from).map(Vec::as_slice));
        }
        let range = |range| model.range(range).map(|(at, value): (&u64, &Vec<u8>)| (*at, &value[..]));
        prop_assert!(tree.upwards(from).eq(range(from..=u64::MAX)));
        prop_assert!(tree.downwards(from).eq(range(0..=from).rev()));

        let mut builder = Builder::default();
        range(from..=u64::MAX).chain(range(0..=from)).for_each(|element| builder.push(element));
        let built = builder.finish();
        built.invariants();
        prop_assert!(built.upwards(0).eq(tree.upwards(0)));
    }
}

#[test]
fn memory_follows_the_elements_in_any_order_and_after_deletions() {
    const COUNT: u64 = 5000;
    type Order = fn(u64) -> u64;
    let orders: [(Order, usize); 4] = [
        (|n| n, 12),
        (|n| COUNT - n, 13),
        // Downwards into the gap behind a full leaf.
        (|n| if n < 64 { n } else { 2 * COUNT - n }, 13),
        (|n| (n * 7919 % COUNT) << 40, 19),
    ];
    for (index, most) in orders {
        let mut tree = Tree::default();
        (0..COUNT).for_each(|n| tree.set((index(n), b"1234567")));
        assert!(tree.bytes <= most * tree.count, "{}", tree.bytes);
        for n in (0..COUNT).filter(|n| n % 50 != 0) {
            tree.remove(index(n), index(n));
        }
        assert!(tree.bytes <= 25 * tree.count, "{}", tree.bytes);
    }
}

#[test]
fn a_long_value_is_not_copied_by_its_neighbours() {
    let mut tree = Tree::default();
    tree.set((5, &[7; 5000]));
    let address = tree.get(5).unwrap().as_ptr();
    for index in [6, 4, 3, 7] {
        tree.set((index, b"short"));
    }
    tree.remove(6, 6);
    assert_eq!(tree.get(5).unwrap().as_ptr(), address);
}

#[test]
fn a_long_range_is_removed_as_subtrees_and_freed_in_steps() {
    let mut builder = Builder::default();
    (0..100_000).for_each(|index| builder.push((index, b"x")));
    let mut tree = builder.finish();
    let mut removed = tree.remove(10, 99_990);
    assert_eq!((tree.count, tree.invariants()), (19, 1));
    let nodes = removed.nodes;
    let steps = (0..).take_while(|_| !removed.free(&mut 100)).count();
    assert!(
        nodes > 1500 && steps.abs_diff(nodes / 100) <= 2,
        "{nodes} in {steps}"
    );
}
