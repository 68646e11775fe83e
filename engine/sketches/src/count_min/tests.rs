use alloc::vec;

use reprise_keyspace::data::pace::at_once;

use super::commands::dimensions;
use super::*;
use crate::testing::Field::{Bytes, Unsigned};
use crate::testing::{assert_refused, digest, item, payload, random, reloaded, zipf};

fn merged(sources: &[(&CountMin, i64)]) -> Option<CountMin> {
    at_once(CountMin::merged(sources, &mut Pace::endless()))
}

#[test]
fn estimates_are_never_too_small_and_seldom_too_large() {
    const ITEMS: usize = 4000;
    let random = &mut random(1);
    for (error, probability) in [(0.01, 0.01), (0.002, 0.1), (0.05, 0.5), (0.0005, 0.05)] {
        let (width, depth) = dimensions(error, probability);
        let (mut sketch, mut counts) = (CountMin::new(width, depth, 4).unwrap(), vec![0; ITEMS]);
        for _ in 0..10_000 {
            let (n, increment) = (zipf(random, ITEMS), random.below(20));
            counts[n] += increment;
            assert_eq!(
                sketch.add(&item(n), increment as i64),
                Some(sketch.estimate(&item(n)))
            );
        }
        let sketch = reloaded(&sketch);
        assert_eq!(sketch.total, counts.iter().sum());
        let excess = |n: usize| sketch.estimate(&item(n)).checked_sub(counts[n]);
        let is_beyond = |n: &usize| excess(*n).unwrap() as f64 > error * sketch.total as f64;
        let beyond = (0..ITEMS).filter(is_beyond).count();
        assert!(beyond as f64 <= probability * ITEMS as f64, "{beyond}");
    }
}

#[test]
fn a_merge_is_the_sketch_of_all_increments() {
    let random = &mut random(2);
    for (width, count, bytes) in [(7, 100, 2), (3001, 4, 1), (3001, 1000, 4), (3001, 1000, 8)] {
        let [mut a, mut b, mut all] = [(); 3].map(|()| CountMin::new(width, 3, bytes).unwrap());
        for _ in 0..count {
            let (one, other) = (item(random.word()), item(random.word()));
            a.add(&one, 5);
            b.add(&other, 7);
            all.add(&one, 10);
            all.add(&other, 21);
        }
        let sum = merged(&[(&a, 2), (&b, 3)]).unwrap();
        assert!(digest(&sum) == digest(&all));
        let rest = merged(&[(&b, -3), (&sum, 1), (&a, -1)]).unwrap();
        assert!(digest(&reloaded(&rest)) == digest(&a));
        for weight in [-1, counter_max(bytes) as i64, i64::MAX, i64::MIN] {
            assert!(merged(&[(&a, weight), (&b, 1)]).is_none());
        }
    }
}

#[test]
fn the_depth_for_a_power_of_two_is_its_exponent() {
    assert!((1..32).all(|n| dimensions(0.5, libm::exp2(-(n as f64))) == (4, n)));
}

#[test]
fn fields_that_contradict_each_other_are_refused() {
    let fields = [Unsigned(2), Unsigned(1), Unsigned(0), Bytes(&[1; 8])];
    let changes = [
        (0, Unsigned(0)),
        (0, Unsigned((1 << 62) + 2)),
        (1, Unsigned(2)),
        (1, Unsigned(u64::MAX)),
        (3, Bytes(&[1; 12])),
    ];
    assert_refused::<CountMin>(0, &fields, &changes);
    let fields = [
        Unsigned(2),
        Unsigned(1),
        Unsigned(0),
        Unsigned(4),
        Bytes(&[1; 8]),
    ];
    assert_refused::<CountMin>(
        1,
        &fields,
        &[0, 2, 3, 260].map(|bytes| (3, Unsigned(bytes))),
    );
}

#[test]
fn an_increment_beyond_the_range_of_any_counter_changes_nothing() {
    for bytes in [1, 2, 4, 8] {
        let (mut sketch, max) = (CountMin::new(2, 9, bytes).unwrap(), counter_max(bytes));
        assert_eq!(sketch.add(b"a", max as i64), Some(max));
        let full = digest(&sketch);
        // `b` shares some of the counters of `a`.
        assert_eq!([1, -1].map(|by| sketch.add(b"b", by)), [None; 2]);
        assert!(digest(&reloaded(&sketch)) == full);
        assert_eq!(sketch.add(b"a", 1 - max as i64), Some(1));
        assert_eq!((sketch.add(b"a", -2), sketch.total), (None, 1));
    }
}

#[test]
fn only_another_cell_size_is_written_as_version_1() {
    let version = |bytes| payload(&CountMin::new(2, 2, bytes).unwrap())[9];
    assert_eq!([1, 2, 4, 8].map(version), [1, 1, 0, 1]);
}
