//! The queue of keys on probation, in eight bytes a key.
//!
//! ```text
//! | first 48 bits of the hash | database modulo 1024: 10 bits | memory: 6 bits |
//! ```
//!
//! 48 bits of a hash are enough to find an entry in the table. The memory is the key's at admission, to the nearest power of √2.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use reprise_base::face::Now;
use reprise_keyspace::store::{Place, Store};

use super::ghosts::Ghosts;

/// The queue grows and shrinks by this many keys.
const CHUNK_KEYS: usize = 128;

/// The number of keys that are prefetched together.
const PREFETCHED: usize = 16;

const DATABASES: usize = 1 << 10;
const WEIGHT_BITS: u32 = 6;

/// A key in the queue.
#[derive(Clone, Copy, Debug)]
pub(super) struct Queued(u64);

impl Queued {
    fn new(db: usize, hash: u64, weight: usize) -> Queued {
        // The exponent of weight² × √2.
        let weight = weight.clamp(1, 1 << 31) as u128;
        let half_powers = (weight * weight * 181 / 128).ilog2();
        Queued(hash & !0xFFFF | ((db % DATABASES) as u64) << WEIGHT_BITS | u64::from(half_powers))
    }

    fn hash(self) -> u64 {
        self.0 & !0xFFFF
    }

    fn first_db(self) -> usize {
        (self.0 >> WEIGHT_BITS) as usize % DATABASES
    }

    fn weight(self) -> usize {
        let half_powers = self.0 % (1 << WEIGHT_BITS);
        let in_128ths: u64 = if half_powers % 2 == 1 { 181 } else { 128 };
        ((in_128ths << (half_powers / 2)) / 128) as usize
    }

    /// The key's database and place, if it still exists.
    pub(crate) fn find(self, store: &Store) -> Option<(usize, Place)> {
        let mut databases = (self.first_db()..store.databases().len()).step_by(DATABASES);
        databases.find_map(|db| {
            let place = store.database(db).table().find_by(self.hash(), |_| true)?;
            Some((db, place))
        })
    }
}

#[derive(Debug)]
struct Chunk {
    /// When its first key was admitted, in monotonic microseconds.
    begun_us: u64,
    keys: Vec<Queued>,
}

/// The keys on probation, the oldest first.
#[derive(Debug, Default)]
pub(super) struct Probation {
    chunks: VecDeque<Chunk>,
    /// How many keys of the first chunk have left.
    left: usize,
    len: usize,
    weight: usize,
}

impl Probation {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// The memory of the queued keys.
    pub(crate) fn weight(&self) -> usize {
        self.weight
    }

    /// The queue's own memory, but for the unused ends of two chunks: those would make a full cache evict in bursts.
    #[inline]
    pub(crate) fn bytes(&self) -> usize {
        self.len * size_of::<Queued>() + self.len / CHUNK_KEYS * size_of::<Chunk>()
    }

    /// An upper bound of the time that any key has spent in the queue, in seconds.
    pub(crate) fn longest_stay_s(&self, now: Now) -> u64 {
        let since = |chunk: &Chunk| now.mono_us.saturating_sub(chunk.begun_us) / 1_000_000 + 1;
        self.chunks.front().map_or(0, since)
    }

    pub(crate) fn push(&mut self, db: usize, hash: u64, weight: usize, now: Now) {
        let queued = Queued::new(db, hash, weight);
        match self.chunks.back_mut() {
            Some(chunk) if chunk.keys.len() < CHUNK_KEYS => chunk.keys.push(queued),
            _ => {
                let (begun_us, mut keys) = (now.mono_us, Vec::with_capacity(CHUNK_KEYS));
                keys.push(queued);
                self.chunks.push_back(Chunk { begun_us, keys });
            }
        }
        self.len += 1;
        self.weight += queued.weight();
    }

    /// Takes the oldest key.
    pub(crate) fn pop(&mut self) -> Option<Queued> {
        let keys = &self.chunks.front()?.keys;
        let queued = keys[self.left];
        self.left += 1;
        if self.left == keys.len() {
            self.chunks.pop_front();
            self.left = 0;
        }
        self.len -= 1;
        self.weight -= queued.weight();
        Some(queued)
    }

    /// Before a [`Probation::pop`]: now and then, prefetches what the next ones lead to.
    #[inline]
    pub(crate) fn prefetch(&self, store: &Store, ghosts: &Ghosts) {
        let Some(chunk) = self.chunks.front() else {
            return;
        };
        if self.left.is_multiple_of(PREFETCHED) {
            let next = chunk.keys[self.left..].iter().take(PREFETCHED);
            let lookups = next.map(|queued| (queued.first_db(), queued.hash()));
            for (db, hash) in lookups.clone() {
                store.database(db).table().prefetch_segment(hash);
                ghosts.prefetch(db, hash);
            }
            store.prefetch(lookups);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_queued_key_keeps_its_memory_to_a_fifth() {
        for weight in (24..5000).chain([1 << 20, 123_456_789, 1 << 31]) {
            let queued = Queued::new(1500, u64::MAX, weight);
            assert!(queued.weight().abs_diff(weight) <= weight / 5, "{weight}");
            assert_eq!((queued.first_db(), queued.hash()), (476, !0xFFFF));
        }
    }
}
