//! Fingerprints of evicted keys, and the share of probation that follows from those that return.
//!
//! ```text
//! bucket, for 12 keys of the cache:  | 15 evicted from probation, the newest first | 1 evicted from the main part |
//! ```
//!
//! The first and the last place of all buckets hold equally many of the latest evictions from either part. A key that
//! returns from there would have stayed if its part had been a little larger, so that part grows. The share comes to rest
//! where both would gain the same.

use alloc::vec;
use alloc::vec::Vec;
use reprise_value::hashtable::prefetch_lines;

const KEYS_PER_BUCKET: usize = 12;

/// A bucket's place for the main part; all before it are for probation.
const MAIN: usize = 15;

/// The fingerprints of one bucket; 0 marks a free place.
type Bucket = [u16; MAIN + 1];

/// A table with more buckets is not copied when it is resized, which would take too long: it begins empty.
const COPIED_BUCKETS_MAX: usize = 1 << 15;

/// The initial, least and greatest share of the cache for probation.
const SHARE_AT_FIRST: f64 = 0.1;
const SHARE_MIN: f64 = 0.02;
const SHARE_MAX: f64 = 0.6;

/// A key that returns moves the share by the room of this many keys.
const STEP_KEYS: f64 = 2.0;

/// The part of the cache from which a key was evicted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    Probation,
    Main,
}

/// The fingerprints of evicted keys.
#[derive(Debug)]
pub(crate) struct Ghosts {
    buckets: Vec<Bucket>,
    probation_share: f64,
}

impl Default for Ghosts {
    fn default() -> Ghosts {
        Ghosts {
            buckets: Vec::new(),
            probation_share: SHARE_AT_FIRST,
        }
    }
}

impl Ghosts {
    #[inline]
    pub(crate) fn bytes(&self) -> usize {
        self.buckets.len() * size_of::<Bucket>()
    }

    /// The share of the cache that keys on probation should have.
    pub(crate) fn probation_share(&self) -> f64 {
        self.probation_share
    }

    /// Resizes the table if it does not suit a cache of `keys` keys. Some ghosts are forgotten then.
    pub(crate) fn fit(&mut self, keys: usize) {
        let (old, wanted) = (self.buckets.len(), keys.div_ceil(KEYS_PER_BUCKET));
        if (old - old / 4..=old + old / 16).contains(&wanted) {
            return;
        }
        let new = wanted + wanted / 16;
        self.buckets = if old > 0 && new <= COPIED_BUCKETS_MAX {
            let overlapping = |at: usize| self.buckets[(2 * at + 1) * old / (2 * new)];
            (0..new).map(overlapping).collect()
        } else {
            vec![Bucket::default(); new]
        };
    }

    /// A key's bucket and fingerprint. The bucket is chosen by bits of the hash that the queue of probation keeps, and that
    /// are not a cluster's slot.
    #[inline]
    fn locate(&self, db: usize, hash: u64) -> (usize, u16) {
        let name = hash ^ (db as u64).wrapping_mul(0x9E37_79B9_7F4A_7C15);
        let bucket = (u64::from((name >> 16) as u32) * self.buckets.len() as u64) >> 32;
        (bucket as usize, (name as u16).max(1))
    }

    #[inline]
    pub(crate) fn prefetch(&self, db: usize, hash: u64) {
        let (at, _) = self.locate(db, hash);
        prefetch_lines(self.buckets.as_ptr().wrapping_add(at), 0);
    }

    /// Remembers an evicted key, in place of the oldest of its bucket.
    pub(crate) fn add(&mut self, db: usize, hash: u64, part: Part) {
        let (at, fingerprint) = self.locate(db, hash);
        let Some(bucket) = self.buckets.get_mut(at) else {
            return;
        };
        match part {
            Part::Main => bucket[MAIN] = fingerprint,
            Part::Probation => {
                bucket.copy_within(..MAIN - 1, 1);
                bucket[0] = fingerprint;
            }
        }
    }

    /// Whether a new key was evicted lately. If so, forgets its ghost and may move the share. `keys` is the cache's size.
    pub(crate) fn take(&mut self, db: usize, hash: u64, keys: usize) -> bool {
        let (at, fingerprint) = self.locate(db, hash);
        let Some(bucket) = self.buckets.get_mut(at) else {
            return false;
        };
        let Some(age) = bucket.iter().position(|ghost| *ghost == fingerprint) else {
            return false;
        };
        bucket[age] = 0;
        let step = match age {
            0 => STEP_KEYS,
            MAIN => -STEP_KEYS,
            _ => return true,
        };
        let share = self.probation_share + step / keys.max(1) as f64;
        self.probation_share = share.clamp(SHARE_MIN, SHARE_MAX);
        true
    }
}
