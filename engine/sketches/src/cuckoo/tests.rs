use alloc::boxed::Box;

use reprise_keyspace::data::pace::{at_once, step};

use super::*;
use crate::testing::Field::{Bytes, Unsigned};
use crate::testing::{assert_refused, digest, item, of_fields, random, reloaded};

fn filter(buckets: u64, bucket_size: u64, expansion: u64) -> Cuckoo {
    let settings = Settings {
        buckets,
        bucket_size,
        max_iterations: 20,
        expansion,
    };
    Cuckoo::new(settings, &mut Allowance::default()).unwrap()
}

fn add(cuckoo: &mut Cuckoo, item: &[u8]) -> Result<(), AddError> {
    at_once(cuckoo.add(item, &mut Allowance::default(), &mut Pace::endless()))
}

fn delete(cuckoo: &mut Cuckoo, item: &[u8]) {
    at_once(cuckoo.delete(Probe::of(item), &mut Pace::endless()));
}

#[test]
fn no_count_is_too_small_whatever_is_added_deleted_and_compacted() {
    let random = &mut random(1);
    for (buckets, size, expansion) in [(8, 1, 1), (4, 3, 1), (16, 4, 0), (8, 2, 2), (1, 255, 1)] {
        let (mut cuckoo, mut counts) = (filter(buckets, size, expansion), [0; 150]);
        for round in 0..1500 {
            let n = random.below(150) as usize;
            // The filter fills, and then empties.
            if random.below(1500) >= round {
                counts[n] += usize::from(add(&mut cuckoo, &item(n)).is_ok());
            } else if counts[n] > 0 {
                delete(&mut cuckoo, &item(n));
                counts[n] -= 1;
            }
            if round % 250 == 249 {
                at_once(cuckoo.compact(Extent::All, &mut Pace::endless()));
                cuckoo = reloaded(&cuckoo);
                assert!((0..150).all(|n| cuckoo.count(&item(n)) >= counts[n]));
                let slots =
                    |it: &SubFilter<_>| Vec::from_iter(it.bytes.pieces(0..it.bytes.len())).concat();
                let used = cuckoo
                    .filters
                    .iter()
                    .flat_map(slots)
                    .filter(|it| *it != FREE);
                let expected: usize = counts.iter().sum();
                assert_eq!((used.count(), cuckoo.items as usize), (expected, expected));
            }
        }
    }
}

#[test]
fn no_item_is_missed_and_few_others_are_found() {
    const TRIALS: u64 = 10_000;
    let random = &mut random(2);
    // (Buckets of three cross the ends of pages.)
    for (buckets, size, expansion, count) in
        [(16_384, 3, 0, 25_000), (256, 2, 2, 3000), (512, 4, 1, 5000)]
    {
        let (mut cuckoo, first) = (filter(buckets, size, expansion), random.below(1 << 60));
        (first..first + count).for_each(|n| add(&mut cuckoo, &item(n)).unwrap());
        assert!((first..first + count).all(|n| cuckoo.contains(&item(n))));
        let others = first + count..first + count + TRIALS;
        let found = others.filter(|n| cuckoo.contains(&item(n))).count() as u64;
        let stated = TRIALS * 2 * size * cuckoo.filters.len() as u64 / 255;
        assert!(
            (stated / 4..=stated).contains(&found),
            "{found} of {stated}"
        );
    }
}

#[test]
fn an_item_for_which_there_is_no_room_changes_nothing() {
    let (mut cuckoo, mut refused) = (filter(8, 3, 0), 0);
    for n in 0..60 {
        let before = digest(&cuckoo);
        if add(&mut cuckoo, &item(n)) == Err(AddError::Full) {
            assert_eq!(digest(&cuckoo), before);
            refused += 1;
        }
    }
    assert!(refused >= 36);
}

#[test]
fn compaction_frees_sub_filters_in_steps() {
    let mut cuckoo = filter(256, 2, 2);
    (0..2000).for_each(|n| add(&mut cuckoo, &item(n)).unwrap());
    assert_eq!(cuckoo.filters.len(), 3);
    cuckoo.filters[0].bytes.write(0, &[FREE; 512]);
    cuckoo.filters[2].bytes.write(100, &[FREE; 1948]);
    let kept = Vec::from_iter((0..2000).filter(|n| cuckoo.contains(&item(n))));
    let (mut in_steps, mut pace) = (cuckoo.clone(), Pace::new(100));
    let mut work = Box::pin(in_steps.compact(Extent::All, &mut pace));
    let steps = (0..).take_while(|_| step(work.as_mut()).is_none()).count();
    drop(work);
    at_once(cuckoo.compact(Extent::All, &mut Pace::endless()));
    assert!(steps > 20 && digest(&in_steps) == digest(&cuckoo));
    assert_eq!(cuckoo.filters.len(), 2);
    assert!(kept.iter().all(|n| cuckoo.contains(&item(n))));
}

#[test]
fn fields_that_contradict_each_other_are_refused() {
    let numbers = [2, 2, 1, 0, 2, 20, 2, 2].map(Unsigned);
    let fields = [&numbers[..], &[Bytes(&[1; 4]), Unsigned(4), Bytes(&[0; 8])]].concat();
    let changes = [
        (0, Unsigned(0)),
        (0, Unsigned(3)),
        (1, Unsigned(3)),
        (1, Unsigned(1 << 63)),
        (4, Unsigned(0)),
        (4, Unsigned(256)),
        (5, Unsigned(0)),
        (5, Unsigned(1 << 16)),
        (6, Unsigned(0)),
        (6, Unsigned(3)),
        (9, Unsigned(2)),
        (10, Bytes(&[0; 9])),
    ];
    assert_refused::<Cuckoo>(4, &fields, &changes);
    let earlier = [Unsigned(1), Unsigned(2), Unsigned(4), Bytes(&[1; 4])];
    assert_eq!(of_fields::<Cuckoo>(3, &earlier).unwrap().items, 4);
}

#[test]
fn no_change_of_a_header_breaks_its_filter() {
    let (header, fuzz) = (
        filter(2, 2, 2).header(),
        crate::exercises::FUZZ_TARGETS[1].1,
    );
    for at in 0..header.len() {
        assert!(Cuckoo::of_header(&header[..at], &mut Allowance::default()).is_none());
        for byte in [0, 1, 0x80, 0xFF] {
            fuzz(&[&header[..at], &[byte], &header[at + 1..]].concat());
        }
    }
}
