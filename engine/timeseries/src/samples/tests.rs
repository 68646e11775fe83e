use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;

pub(crate) fn seeded(cases: u32) -> ProptestConfig {
    ProptestConfig {
        rng_seed: RngSeed::Fixed(942_300_000),
        failure_persistence: None,
        ..ProptestConfig::with_cases(cases)
    }
}

/// Values of every form, and the changes between them.
pub(crate) fn value() -> impl Strategy<Value = f64> {
    prop_oneof![
        4 => (-30_000..30_000i32, 0..4u8).prop_map(|(n, decimals)| f64::from(n) / libm::pow(10.0, decimals.into())),
        1 => any::<u64>().prop_map(f64::from_bits),
        1 => any::<i64>().prop_map(|n| (n >> (n & 63)) as f64),
        1 => prop::sample::select(&[0.0, -0.0, f64::NAN, f64::INFINITY, 5e-324, 9e15, -8.9e15, 0.1 + 0.2][..]),
    ]
}

/// Samples with steps of every size.
pub(crate) fn ascending() -> impl Strategy<Value = Vec<Sample>> {
    let step = prop_oneof![
        Just(1000),
        1..1100u64,
        any::<u64>().prop_map(|n| 1 + (n >> (1 + n % 63)))
    ];
    prop::collection::vec((step, value(), 0..3usize), 0..300).prop_map(|runs| {
        let samples = runs
            .into_iter()
            .flat_map(|(step, value, repeats)| alloc::vec![(step, value); 1 + repeats]);
        let with_times = samples.scan(0u64, |time, (step, value)| {
            *time = time.checked_add(step)?;
            Some(Sample { time: *time, value })
        });
        with_times.collect()
    })
}

pub(crate) fn bits(samples: impl IntoIterator<Item = Sample>) -> Vec<(u64, u64)> {
    (samples.into_iter().map(|it| (it.time, it.value.to_bits()))).collect()
}

fn filled(samples: impl IntoIterator<Item = Sample>) -> Samples {
    let mut all = Samples::default();
    (samples.into_iter()).for_each(|sample| all.put(sample, Capacity::LARGEST));
    all
}

#[derive(Clone, Debug)]
enum Change {
    Put(u64, f64),
    Remove(u64, u64),
    Forget(u64),
}

fn change() -> impl Strategy<Value = Change> {
    prop_oneof![
        30 => (0..200u64, value()).prop_map(|(time, value)| Change::Put(time, value)),
        2 => (0..200u64, 0..120u64).prop_map(|(from, len)| Change::Remove(from, from + len)),
        1 => (0..150u64).prop_map(Change::Forget),
    ]
}

proptest! {
    #![proptest_config(seeded(60))]

    #[test]
    fn every_double_and_time_comes_back(samples in ascending()) {
        let all = filled(samples.iter().copied());
        all.invariants();
        prop_assert_eq!(bits(all.iter_from(0)), bits(samples));
        prop_assert!(all.tree().into_iter().flat_map(OrderedMap::iter).all(|(_, chunk)| chunk.memory() <= 1024));
    }

    #[test]
    fn changes_agree_with_a_map_and_leave_clones_alone(
        changes in prop::collection::vec((change(), 0..210u64, 0..210u64), 0..150),
        chunk_len in 1..20u32,
    ) {
        let (mut all, mut model) = (Samples::default(), BTreeMap::new());
        let capacity = Capacity::of_samples(chunk_len);
        let listed = |model: &BTreeMap<u64, u64>| Vec::from_iter(model.clone());
        for (change, from, to) in changes {
            let (clone, before) = (all.clone(), listed(&model));
            match change {
                Change::Put(time, value) => {
                    all.put(Sample { time, value }, capacity);
                    model.insert(time, value.to_bits());
                }
                Change::Remove(from, to) => {
                    let mut next = Some(from);
                    while let Some(from) = next {
                        next = all.remove_some(from, to, capacity);
                    }
                    model.retain(|time, _| !(from..=to).contains(time));
                }
                Change::Forget(time) => {
                    let time = time.min(all.last().map_or(0, |last| last.time));
                    all.forget_before(time);
                    model.retain(|other, _| *other >= time);
                }
            }
            all.invariants();
            prop_assert_eq!(bits(clone.iter_from(0)), before);
            prop_assert_eq!(bits(all.iter_from(0)), listed(&model));
            prop_assert_eq!(all.at(from).map(f64::to_bits), model.get(&from).copied());
            prop_assert_eq!(all.before(from).map(|it| it.time), model.range(..from).next_back().map(|it| *it.0));
            prop_assert_eq!(all.count_from(from), (model.range(from..).count(), all.chunks_from(from).count()));
            for reverse in [false, true] {
                let (mut times, mut found, mut read) = (from..=to, Vec::new(), Vec::new());
                while all.read(&mut times, reverse, &mut found).is_some() {
                    read.extend(bits(found.iter().copied()));
                }
                if reverse {
                    read.reverse();
                }
                let mut expected = listed(&model);
                expected.retain(|(time, _)| (from..=to).contains(time));
                prop_assert_eq!(read, expected);
            }
        }
    }
}

#[test]
fn usual_series_take_few_bytes() {
    const LEN: u64 = 50_000;
    fn noise(n: u64) -> u64 {
        reprise_value::siphash::siphash((1, 2), &n.to_le_bytes())
    }
    type Shape = fn(u64) -> (u64, f64);
    let shapes: [(&str, Shape, f64); 5] = [
        ("constant", |n| (n * 1000, 7.0), 0.3),
        (
            "counter",
            |n| (n * 1000, (n * 10 + noise(n) % 10) as f64),
            1.1,
        ),
        (
            "gauge",
            |n| (n * 1000, (noise(n) % 10_000) as f64 / 100.0),
            2.3,
        ),
        (
            "jitter",
            |n| {
                (
                    n * 1000 + noise(!n) % 50,
                    (2000 + noise(n) % 500) as f64 / 100.0,
                )
            },
            2.7,
        ),
        (
            "random",
            |n| (n * 1000, noise(n) as f64 / u64::MAX as f64),
            8.3,
        ),
    ];
    for (name, shape, most) in shapes {
        let all = filled(
            (0..LEN)
                .map(shape)
                .map(|(time, value)| Sample { time, value }),
        );
        let bytes = all.memory() as f64 / LEN as f64;
        assert!(bytes <= most, "{name}: {bytes}");
    }
}

#[test]
fn a_change_copies_one_chunk_of_a_shared_series() {
    let sample = |n: u64| Sample {
        time: 2 * n,
        value: (n * n % 1009) as f64,
    };
    let clone = filled((0..20_000).map(sample));
    let mut all = clone.clone();
    all.put(
        Sample {
            time: 9001,
            value: 0.5,
        },
        Capacity::LARGEST,
    );
    let chunks = all.tree().unwrap().iter();
    let kept = |(last, chunk): &(&u64, &ClosedChunk)| {
        (clone.tree().unwrap().get(*last)).is_some_and(|old| Rc::ptr_eq(&old.words, &chunk.words))
    };
    assert_eq!(chunks.filter(kept).count(), clone.tree().unwrap().len() - 1);
}
