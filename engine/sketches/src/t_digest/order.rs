//! The order in which old and new centroids are joined.
//!
//! It is that of their means. But if two have the same mean and different weights, it matters which is first, and in Redis
//! that is up to an unstable sort. Any order is as accurate; to have the same digits, a small digest takes Redis's.

use alloc::vec::Vec;
use core::iter::from_fn;

use super::centroids::{Centroid, Centroids};

/// Up to this many centroids get Redis's order: the capacity for a compression of 200.
const AS_IN_REDIS_MAX: usize = 1210;

/// Redis's sort takes quadratic time on equal means, so it is given up after this many comparisons for each centroid.
const COMPARISONS_MAX: usize = 24;

/// With a sorted batch. Of equal means, the old one is first.
pub(super) fn interleaved(old: &Centroids, batch: &[Centroid]) -> impl Iterator<Item = Centroid> {
    let (mut runs, mut run, mut batch) = (old.runs(), &[][..], batch);
    from_fn(move || {
        if run.is_empty() {
            run = runs.next().unwrap_or_default();
        }
        match (run, batch) {
            ([first, ..], [new, ..]) if new.mean >= first.mean => run.split_off_first().copied(),
            (_, []) => run.split_off_first().copied(),
            _ => batch.split_off_first().copied(),
        }
    })
}

/// With a batch, sorted and as it came; `None` where [`interleaved`] is the order.
pub(super) fn as_in_redis(
    old: &Centroids,
    sorted: &[Centroid],
    batch: impl Iterator<Item = Centroid>,
) -> Option<Vec<Centroid>> {
    if old.len() + sorted.len() > AS_IN_REDIS_MAX {
        return None;
    }
    let mut all = interleaved(old, sorted);
    let mut last = all.next()?;
    all.find(|it| {
        let before = core::mem::replace(&mut last, *it);
        before.mean == it.mean && before.weight != it.weight
    })?;
    quicksort(old.iter().chain(batch).collect())
}

/// With Lomuto's partition around the middle element. `None` if it is given up.
fn quicksort(mut all: Vec<Centroid>) -> Option<Vec<Centroid>> {
    let mut comparisons = COMPARISONS_MAX * all.len();
    let mut parts = Vec::from([&mut all[..]]);
    while let Some(part) = parts.pop() {
        comparisons = comparisons.checked_sub(part.len())?;
        match part {
            [a, b] if a.mean > b.mean => part.swap(0, 1),
            [_, _, _, ..] => {
                let (last, mut less) = (part.len() - 1, 0);
                part.swap(last / 2, last);
                for at in 0..last {
                    if part[at].mean < part[last].mean {
                        part.swap(less, at);
                        less += 1;
                    }
                }
                part.swap(less, last);
                let (before, rest) = part.split_at_mut(less);
                parts.extend([before, &mut rest[1..]]);
            }
            _ => {}
        }
    }
    Some(all)
}
