//! A sweep over all entries in steps, for eviction.
//!
//! Each step takes an eighth of one segment, chosen by the fingerprints. A sweep in the order of hashes would empty one
//! part of the table after the other: segments would shrink and grow all the time, and a cluster's slots would lose
//! their keys one after the other. Unlike a walk, a sweep may skip or repeat some entries while the table changes.

use alloc::vec::Vec;

use super::segment::{prefetch, untagged};
use super::{EntryRef, Place, Table};

/// A sweep passes each segment so often. A power of two.
const PASSES: u8 = 8;

/// The position of a sweep.
#[derive(Clone, Copy, Debug, Default)]
pub struct Sweep {
    pass: u8,
    segment: usize,
}

impl Table {
    /// The number of steps after which a sweep begins again.
    pub fn sweep_steps(&self) -> usize {
        self.segments.len() * usize::from(PASSES)
    }

    /// Adds the places of the next step to `places`, and prefetches their entries.
    pub fn sweep(&self, sweep: &mut Sweep, places: &mut Vec<Place>) {
        if sweep.segment >= self.segments.len() {
            (sweep.pass, sweep.segment) = ((sweep.pass + 1) % PASSES, 0);
        }
        let buckets = &self.segments[sweep.segment].buckets;
        for (b, bucket) in buckets.iter().enumerate() {
            let mut matches = bucket.matches_masked(sweep.pass, PASSES - 1);
            while matches != 0 {
                let slot = (matches.trailing_zeros() / 8) as u8;
                let entry = bucket.slots[usize::from(slot)];
                if !entry.is_null() {
                    prefetch(untagged(entry));
                    places.push(Place {
                        segment: sweep.segment as u32,
                        bucket: b as u16,
                        slot,
                    });
                }
                matches &= matches - 1;
            }
        }
        sweep.segment += 1;
    }

    /// The entry, if any, that is now at a place from before the table changed.
    #[inline]
    pub fn get(&self, place: Place) -> Option<EntryRef<'_>> {
        let buckets = &self.segments.get(place.segment as usize)?.buckets;
        let bucket = usize::from(place.bucket);
        let is_filled =
            bucket < buckets.len() && !buckets.at(bucket).slots[usize::from(place.slot)].is_null();
        is_filled.then(|| self.entry(place))
    }
}
