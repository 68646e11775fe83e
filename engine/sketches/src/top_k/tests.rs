use alloc::vec;
use alloc::vec::Vec;
use core::cmp::Reverse;

use super::*;
use crate::testing::Field::{Bytes, Double, Unsigned};
use crate::testing::{assert_refused, digest, item, of_fields, random, reloaded, zipf};

#[test]
fn the_most_frequent_items_are_listed_and_no_count_is_too_large() {
    const ITEMS: usize = 5000;
    let random = &mut random(1);
    for (k, width, depth, most) in [(10, 200, 4, 1), (20, 300, 5, 9), (200, 5000, 3, 1)] {
        let (mut sketch, mut counts) = (TopK::new(k, width, depth, 0.9).unwrap(), vec![0; ITEMS]);
        for _ in 0..20_000 {
            let (n, increment) = (zipf(random, ITEMS), 1 + random.below(most) as u32);
            counts[n] += increment;
            sketch.add(&item(n), increment);
        }
        sketch.invariants();
        assert!((0..ITEMS).all(|n| sketch.estimate(&item(n)) <= counts[n]));
        let mut top = Vec::from_iter(0..ITEMS);
        top.sort_by_key(|n| Reverse(counts[*n]));
        let (k, is_listed) = (k as usize, |n: &&usize| sketch.is_listed(&item(n)));
        assert!(top[..k].iter().filter(is_listed).count() * 10 >= k * 9);
        for n in &top[..k / 2] {
            assert!(is_listed(&n) && sketch.estimate(&item(n)) * 100 >= counts[*n] * 95);
        }
    }
}

#[test]
fn a_large_heap_finds_the_items_that_it_has() {
    let (mut sketch, random) = (TopK::new(2100, 20_000, 3, 0.9).unwrap(), &mut random(3));
    for _ in 0..20_000 {
        sketch.add(&item(zipf(random, 10_000)), 1);
    }
    for sketch in [&sketch, &reloaded(&sketch)] {
        sketch.invariants();
        let mut listed = Vec::from_iter(sketch.heap.iter().map(Entry::item));
        listed.sort_unstable();
        listed.dedup();
        assert_eq!(listed.len(), 2100);
        let mut all = (0..10_000).map(item);
        assert!(all.all(|it| sketch.is_listed(&it) == listed.binary_search(&&it[..]).is_ok()));
    }
}

#[test]
fn a_sketch_goes_on_in_the_same_way_after_it_was_saved() {
    let random = &mut random(2);
    let mut sketch = TopK::new(5, 4, 3, 0.95).unwrap();
    let mut restarted = sketch.clone();
    for round in 0..2000 {
        let n = zipf(random, 50);
        // Redis would lose the end of the first, and all of the second.
        let item = [b"a\0b".to_vec(), Vec::new(), item(n)][n.min(2)].clone();
        let increment = random.below(4) as u32;
        let [one, other] = [&mut sketch, &mut restarted].map(|it| it.add(&item, increment));
        assert_eq!(
            one.as_ref().map(Entry::item),
            other.as_ref().map(Entry::item)
        );
        if round % 100 == 0 {
            restarted = reloaded(&restarted);
        }
    }
    assert!(sketch.draws > 500 && digest(&sketch) == digest(&restarted));
    assert!(restarted.is_listed(b"a\0b") && restarted.is_listed(b""));
}

/// If chance depended only on the cell and the item, an attempt that has failed would fail for ever.
#[test]
fn a_count_decays_as_fast_by_one_increment_as_by_many() {
    let expected: f64 = (1..=20)
        .map(|count| libm::pow(0.8, -f64::from(count)))
        .sum();
    for (increment, repeats) in [(3000, 1), (1, 3000)] {
        let mut attempts = 0;
        for n in 0..100 {
            let mut sketch = TopK::new(1, 1, 1, 0.8).unwrap();
            sketch.add(b"old", 20);
            let new = item(n);
            (0..repeats).for_each(|_| drop(sketch.add(&new, increment)));
            attempts += 3001 - sketch.estimate(&new);
        }
        let ratio = f64::from(attempts) / 100.0 / expected;
        assert!((0.88..1.12).contains(&ratio), "{increment}: {ratio}");
    }
}

#[test]
fn a_decay_close_to_one_takes_few_draws_for_a_large_increment() {
    let mut sketch = TopK::new(1, 1, 1, 0.99998).unwrap();
    sketch.add(b"old", 50_000);
    sketch.add(b"new", 100_000);
    let attempts = |count| libm::pow(0.99998, -f64::from(count));
    let expected = 100_001.0 - (1..=50_000).map(attempts).sum::<f64>();
    assert!((f64::from(sketch.estimate(b"new")) - expected).abs() < 100.0);
    assert!(sketch.draws < 20, "{}", sketch.draws);
}

#[test]
fn without_decay_every_attempt_takes_one() {
    let mut sketch = TopK::new(2, 1, 1, 1.0).unwrap();
    sketch.add(b"old", 10);
    sketch.add(b"new", 9);
    assert_eq!([b"old", b"new"].map(|it| sketch.estimate(it)), [1, 0]);
    sketch.add(b"new", 100_000);
    assert_eq!([b"old", b"new"].map(|it| sketch.estimate(it)), [0, 100_000]);
}

#[test]
fn fields_that_contradict_each_other_are_refused() {
    // With a pointer, and the length of an item that Redis has cut short.
    let entry = [fingerprint(b"a"), 99, 0xDEAD, 0xBEEF, 3, 0].map(u32::to_le_bytes);
    let settings = [Unsigned(1), Unsigned(2), Unsigned(1), Double(0.9)];
    let strings = [Bytes(&[0; 16]), Bytes(entry.as_flattened()), Bytes(b"a\0")];
    let fields = [&settings[..], &strings].concat();
    assert!(of_fields::<TopK>(0, &fields).unwrap().is_listed(b"a"));
    let changes = [
        (0, Unsigned(0)),
        (0, Unsigned(2)),
        (0, Unsigned(u32::MAX.into())),
        (1, Unsigned(0)),
        (2, Unsigned(1 << 61)),
        (3, Double(0.0)),
        (3, Double(f64::NAN)),
        (5, Bytes(&[0; 25])),
        (6, Bytes(b"")),
        (6, Bytes(b"a")),
    ];
    assert_refused::<TopK>(0, &fields, &changes);
}
