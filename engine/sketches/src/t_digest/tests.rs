use reprise_base::random::Random;
use reprise_keyspace::data::pace::at_once;

use super::*;
use crate::testing::Field::{self, Double, Unsigned};
use crate::testing::{assert_refused, digest, of_fields, random, reloaded, uniform};

const QUANTILES: [f64; 9] = [0.001, 0.01, 0.1, 0.3, 0.5, 0.7, 0.9, 0.99, 0.999];

fn add(digest: &mut TDigest, values: &[f64]) {
    at_once(digest.add(values, &mut Pace::endless()));
}

fn of_values(compression: u64, values: &[f64], at_a_time: usize) -> TDigest {
    let mut digest = TDigest::new(compression).unwrap();
    (values.chunks(at_a_time)).for_each(|values| add(&mut digest, values));
    digest
}

/// Uniform, exponential, ascending and descending.
fn streams(random: &mut Random, len: usize) -> [Vec<f64>; 4] {
    [
        (0..len).map(|_| uniform(random)).collect(),
        (0..len).map(|_| -libm::log1p(-uniform(random))).collect(),
        (0..len).map(|n| n as f64).collect(),
        (0..len).map(|n| -libm::sqrt(n as f64)).collect(),
    ]
}

/// Asserts the bound of `docs/reference/sketches.md`: a rank is off by at most 20 · √(q (1 − q)) / compression of all observations.
fn assert_accurate(digest: &TDigest, values: &[f64]) {
    digest.invariants();
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    let total = sorted.len() as f64;
    assert_eq!(
        (digest.min, digest.max),
        (sorted[0], sorted[sorted.len() - 1])
    );
    for q in QUANTILES {
        let most = 20.0 * libm::sqrt(q * (1.0 - q)) / f64::from(digest.compression) + 1.0 / total;
        let estimate = digest.quantile(q);
        let found = sorted.partition_point(|value| *value < estimate) as f64 / total;
        assert!((found - q).abs() <= most, "quantile {q} is at {found}");
        let share = digest.cdf(sorted[(q * total) as usize]);
        assert!((share - q).abs() <= most, "the share {q} is {share}");
    }
}

#[test]
fn ranks_keep_their_error_however_the_observations_come() {
    for values in streams(&mut random(1), 6000) {
        for (compression, at_a_time) in [(100, 1), (100, 6000), (50, 7), (500, 100)] {
            let digest = of_values(compression, &values, at_a_time);
            assert_accurate(&digest, &values);
            assert!(digest.centroids.len() <= compression as usize);
        }
        let mut merged = TDigest::new(100).unwrap();
        for part in values.chunks(500) {
            at_once(merged.merge(&of_values(100, part, 50), &mut Pace::endless()));
        }
        assert_accurate(&merged, &values);
    }
}

#[test]
fn a_large_digest_takes_observations_singly_and_goes_on_in_the_same_way_after_it_was_saved() {
    for values in streams(&mut random(2), 12_000) {
        let mut large = of_values(8000, &values[..6000], 6000);
        let mut restarted = large.clone();
        for (round, some) in values[6000..].chunks(3).enumerate() {
            add(&mut large, some);
            add(&mut restarted, some);
            if round % 500 == 250 {
                restarted = reloaded(&restarted);
            }
        }
        assert!(large.compressions < 5 && digest(&large) == digest(&restarted));
        assert_accurate(&large, &values);
        assert!((QUANTILES.iter()).all(|q| large.quantile(*q) == restarted.quantile(*q)));
    }
}

#[test]
fn a_value_that_comes_very_often_is_found_at_its_quantiles() {
    let random = &mut random(4);
    for (compression, at_a_time) in [(20, 1), (100, 40), (300, 900)] {
        let values = Vec::from_iter((0..3000).map(|_| random.below(9).saturating_sub(6) as f64));
        let digest = reloaded(&of_values(compression, &values, at_a_time));
        assert_eq!([0.0, 0.3, 1.0].map(|q| digest.quantile(q)), [0.0, 0.0, 2.0]);
    }
}

#[test]
fn single_observations_give_exact_answers() {
    let values = Vec::from_iter((0..1024).map(f64::from));
    let digest = of_values(100_000, &values, 100);
    for (rank, value) in (0..).zip(values) {
        assert_eq!(digest.by_rank(rank, false), value);
        assert_eq!(digest.by_rank(1023 - rank, true), value);
        assert_eq!(digest.rank(value, false), rank as i64);
        assert_eq!(digest.rank(value - 0.5, true), 1024 - rank as i64);
    }
    let mean = at_once(digest.trimmed_mean(0.25, 0.5, &mut Pace::endless()));
    assert_eq!(mean, 383.5);
}

#[test]
fn the_largest_doubles_give_finite_answers() {
    let random = &mut random(3);
    let extreme =
        |_| [f64::MAX, f64::MIN][random.below(2) as usize] * (1.0 - uniform(random) / 9.0);
    let digest = reloaded(&of_values(5, &Vec::from_iter((0..500).map(extreme)), 9));
    let estimates = QUANTILES.map(|q| digest.quantile(q));
    assert!(estimates.is_sorted() && estimates.iter().all(|it| it.is_finite()));
    let shares = [-1e308, 0.0, 1e308].map(|value| digest.cdf(value));
    assert!(shares.is_sorted() && shares[0] > 0.0 && shares[2] < 1.0);
    assert!(at_once(digest.trimmed_mean(0.0, 0.3, &mut Pace::endless())).is_finite());
}

#[test]
fn a_digest_stays_within_what_redis_loads_up_to_the_greatest_weight() {
    let mut digest = of_values(1, &[1.0, 2.0, 3.0], 1);
    while digest.has_room_for(digest.weight + 2.0) {
        let (copy, ends) = (digest.clone(), [digest.min - 1.0, digest.max + 1.0]);
        at_once(digest.merge(&copy, &mut Pace::endless()));
        add(&mut digest, &ends);
        digest = reloaded(&digest);
    }
    assert!(digest.weight > WEIGHT_MAX / 2.0);
}

fn fields(ends: [f64; 2], buffered: u64, centroids: &[[f64; 2]]) -> Vec<Field<'static>> {
    let mut fields = Vec::from([10.0, ends[0], ends[1]].map(Double));
    fields.extend([70, centroids.len() as u64, buffered, 0].map(Unsigned));
    fields.extend([0.0, buffered as f64].map(Double));
    fields.extend(centroids.iter().map(|[mean, _]| Double(*mean)));
    fields.extend(centroids.iter().map(|[_, weight]| Double(*weight)));
    fields
}

#[test]
fn what_redis_makes_of_one_observation_loads() {
    let digest: TDigest = of_fields(0, &fields([7.0; 2], 1, &[])).unwrap();
    assert_eq!((digest.weight, digest.quantile(0.5)), (1.0, 7.0));
    let later = fields([7.0, 8.0], 0, &[[0.0, 0.0], [8.0, 1.0]]);
    assert_eq!(of_fields::<TDigest>(0, &later).unwrap().max, 8.0);
}

#[test]
fn fields_that_contradict_each_other_are_refused() {
    let changes = [
        (0, Double(0.0)),
        (0, Double(10.5)),
        (0, Double(1e18)),
        (1, Double(f64::NAN)),
        (1, Double(9.0)),
        (2, Double(f64::INFINITY)),
        (4, Unsigned(u64::MAX)),
        (9, Double(4.0)),
        (10, Double(f64::NAN)),
        (11, Double(-1.0)),
        (11, Double(1.5)),
        (12, Double(WEIGHT_MAX)),
    ];
    let fields = fields([1.0, 5.0], 0, &[[2.0, 2.0], [3.0, 2.0]]);
    assert_refused::<TDigest>(0, &fields, &changes);
}
