//! What [eviction](crate::features::memory::evict) remembers from one command to the next.

use alloc::vec::Vec;
use reprise_eviction::{Adaptive, HitRatios};

use crate::config::MaxmemoryPolicy;
use crate::store::{EntryRef, Place, Sampler, same_key};

/// Most candidates in the pool.
const POOL_MAX: usize = 16;

/// Most bytes of a candidate's buffer that its key does not use.
const SPARE_BYTES_MAX: usize = 256;

/// The best candidates found so far. They may have been deleted or used since they were sampled.
#[derive(Debug, Default)]
pub(crate) struct Pool {
    /// The best candidate is the last.
    pub(crate) candidates: Vec<Candidate>,
    /// The buffer of a former candidate's key, for the next one.
    pub(crate) spare_key: Vec<u8>,
    pub(crate) sampler: Sampler,
    /// What the adaptive policies have instead of candidates.
    pub(crate) adaptive: Adaptive,
    /// What the policy would achieve with less or more memory.
    pub(crate) hit_ratios: HitRatios,
    /// The policy that the scores are for.
    pub(crate) policy: Option<MaxmemoryPolicy>,
    /// Where the search in the index of deadlines continues.
    pub(crate) cursor: (u64, u64),
    /// The database that the last random key came from.
    pub(crate) next_db: usize,
    /// `maxmemory` when room was last made, and the bytes that counted against it.
    pub(crate) limit: u64,
    pub(crate) used: u64,
    /// Bytes that were waiting to be freed then.
    pub(crate) garbage: usize,
    /// No room could be made then.
    pub(crate) was_exhausted: bool,
    /// The log has said that indexes are not built further for lack of memory.
    pub(crate) has_stalled_indexes: bool,
    /// See [`Engine::refuse_room`](crate::Engine::refuse_room).
    #[cfg(feature = "verify")]
    pub(crate) refusals: u64,
}

/// A key that may be evicted.
#[derive(Debug)]
pub(crate) struct Candidate {
    score: u64,
    pub db: usize,
    pub key: Vec<u8>,
    /// Tells most keys apart without reading them.
    ends: u64,
    /// Where it was when it was sampled.
    pub place: Place,
}

/// A number made of the first and the last bytes of a key.
fn ends(key: &[u8]) -> u64 {
    let word = |bytes: Option<&[u8; 8]>| bytes.map_or(0, |bytes| u64::from_le_bytes(*bytes));
    word(key.first_chunk()) ^ word(key.last_chunk()).rotate_left(4)
}

impl Pool {
    /// Keeps a key if it is among the best candidates.
    #[inline]
    pub(crate) fn offer(&mut self, score: u64, db: usize, place: Place, entry: EntryRef<'_>) {
        if self.candidates.len() < POOL_MAX || score > self.candidates[0].score {
            self.add(score, db, place, entry.key());
        }
    }

    /// Adds a key that is not there yet; in a full pool, instead of the worst.
    fn add(&mut self, score: u64, db: usize, place: Place, key: &[u8]) {
        let ends = ends(key);
        let is_same = |c: &Candidate| c.ends == ends && same_key(&c.key, key) && c.db == db;
        if self.candidates.iter().any(is_same) {
            return;
        }
        if self.candidates.len() == POOL_MAX {
            self.spare_key = self.candidates.remove(0).key;
        }
        let at = self.candidates.iter().filter(|c| c.score < score).count();
        let key = self.copy_key(key);
        self.candidates.insert(
            at,
            Candidate {
                score,
                db,
                key,
                ends,
                place,
            },
        );
    }

    /// A copy of a key, in the spare buffer unless that is much too large.
    #[inline]
    pub(crate) fn copy_key(&mut self, key: &[u8]) -> Vec<u8> {
        let mut copy = core::mem::take(&mut self.spare_key);
        copy.clear();
        copy.extend_from_slice(key);
        copy.shrink_to(key.len() + SPARE_BYTES_MAX);
        copy
    }
}

#[cfg(feature = "verify")]
impl Pool {
    /// Whether the simulator makes some requests for room fail.
    pub(crate) fn has_refusals(&self) -> bool {
        self.refusals != 0
    }

    pub(crate) fn refuses_next(&mut self) -> bool {
        self.refusals = self.refusals.rotate_right(1);
        self.refusals & 1 == 1
    }
}

#[cfg(not(feature = "verify"))]
impl Pool {
    pub(crate) fn has_refusals(&self) -> bool {
        false
    }

    pub(crate) fn refuses_next(&mut self) -> bool {
        false
    }
}
