//! The values of a database that wait to be compressed, oldest first.
//!
//! It has only hashes, so that a write pays almost nothing and a deletion nothing. A place whose entry has gone is dropped
//! when its turn comes.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use smallvec::SmallVec;

/// The memory of a place.
const PLACE_BYTES: usize = size_of::<Waiting>();

/// A batch has at most this many places, which joined within `BATCH_MS`.
const BATCH_MAX: usize = 256;
const BATCH_MS: u64 = 500;

/// This many places are taken at a time, and their entries prefetched together.
pub(crate) const GROUP: usize = 8;

/// A key's hash, with its entry's ticket in the lowest bits, which tables do not use.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Waiting(u64);

impl Waiting {
    /// Tickets are from 1 to this.
    pub(crate) const TICKETS: u8 = 63;

    pub(crate) fn new(hash: u64, ticket: u8) -> Waiting {
        Waiting(hash & !u64::from(Waiting::TICKETS) | u64::from(ticket))
    }

    pub(crate) fn hash(self) -> u64 {
        self.0
    }
}

struct Batch {
    /// When the batch's first and its last place were added, in monotonic milliseconds.
    first_ms: u64,
    last_ms: u64,
    places: Vec<Waiting>,
    taken: usize,
    /// About the size of the values that are not taken.
    value_bytes: usize,
}

/// The values of a database that wait to be compressed, oldest first.
#[derive(Default)]
pub(crate) struct Queue {
    batches: VecDeque<Batch>,
    len: usize,
    value_bytes: usize,
}

impl Queue {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    #[inline]
    pub(crate) fn memory(&self) -> usize {
        self.len * PLACE_BYTES
    }

    /// About the size of the values, as they were when they were added.
    pub(crate) fn value_bytes(&self) -> usize {
        self.value_bytes
    }

    /// Since when the first places wait, in monotonic milliseconds.
    pub(crate) fn since_ms(&self) -> Option<u64> {
        self.batches.front().map(|batch| batch.last_ms)
    }

    pub(crate) fn push(&mut self, place: Waiting, value_bytes: usize, now_ms: u64) {
        let is_open = |it: &Batch| it.places.len() < BATCH_MAX && now_ms < it.first_ms + BATCH_MS;
        if !self.batches.back().is_some_and(is_open) {
            self.batches.push_back(Batch {
                first_ms: now_ms,
                last_ms: now_ms,
                places: Vec::new(),
                taken: 0,
                value_bytes: 0,
            });
        }
        let batch = self.batches.back_mut().expect("one is open");
        batch.places.push(place);
        batch.last_ms = now_ms;
        batch.value_bytes += value_bytes;
        self.value_bytes += value_bytes;
        self.len += 1;
    }

    /// Takes the first places: a group, or fewer if their values are larger than `most_bytes`.
    pub(crate) fn take(&mut self, most_bytes: usize) -> SmallVec<Waiting, GROUP> {
        let Some(batch) = self.batches.front_mut() else {
            return SmallVec::new();
        };
        let left = &batch.places[batch.taken..];
        let count = (most_bytes * left.len() / batch.value_bytes.max(1)).clamp(1, GROUP);
        let group = SmallVec::from(&left[..count.min(left.len())]);
        let value_bytes = batch.value_bytes * group.len() / left.len();
        batch.taken += group.len();
        batch.value_bytes -= value_bytes;
        self.value_bytes -= value_bytes;
        self.len -= group.len();
        if batch.taken == batch.places.len() {
            self.batches.pop_front();
        }
        group
    }

    /// All places; O(n).
    pub(crate) fn iter(&self) -> impl Iterator<Item = Waiting> {
        (self.batches.iter()).flat_map(|batch| batch.places[batch.taken..].iter().copied())
    }
}
