//! Divides keys by their hashes into shares, which a plan works through one after the other.
//!
//! A key needs far more memory while it is planned than its name has. The number of keys is not known in advance, so the first
//! share begins with all of them, and is halved whenever it has grown too large. Each share reads the recording again.

use reprise_record::past::{Key, Past};
use xxhash_rust::xxh3::xxh3_128_with_seed;

/// A share that needs more than this is halved, down to one part in so many of all keys. Further only if memory is short.
const USUAL_BYTES: u64 = 64 << 20;
const USUAL_PARTS: u64 = 8;

/// No share is smaller than one part in so many: a plan that needs more of them is better refused.
const PARTS_MAX: u64 = 1024;

/// Stands for a key where its name is not needed.
pub fn digest(key: Key<'_>) -> u128 {
    xxh3_128_with_seed(key.name, key.db as u64)
}

/// The keys whose hashes are in a range.
pub struct Share {
    first: u64,
    last: u64,
    /// What its keys need so far, and the most that they may.
    bytes: u64,
    bytes_max: u64,
}

impl Share {
    pub fn first(past: &Past) -> Share {
        Share {
            first: 0,
            last: u64::MAX,
            bytes: 0,
            bytes_max: past.spare_bytes() / 2,
        }
    }

    pub fn has(&self, key: Key<'_>) -> bool {
        (self.first..=self.last).contains(&(digest(key) as u64))
    }

    /// Counts a key that needs so many bytes. True if the share was halved: the caller drops the keys that it no longer has.
    pub fn add(&mut self, bytes: usize) -> bool {
        self.bytes += bytes as u64;
        let width = self.last - self.first;
        let is_too_large = self.bytes > USUAL_BYTES && width > u64::MAX / USUAL_PARTS
            || self.bytes > self.bytes_max && width > u64::MAX / PARTS_MAX;
        if is_too_large {
            (self.last, self.bytes) = (self.first + width / 2, self.bytes / 2);
        }
        is_too_large
    }

    pub fn next(self) -> Option<Share> {
        let first = self.last.checked_add(1)?;
        Some(Share {
            first,
            last: first.saturating_add(self.last - self.first),
            bytes: 0,
            ..self
        })
    }
}
