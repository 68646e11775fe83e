//! What [eviction](crate::exec::evict) remembers from one command to the next.

use alloc::vec::Vec;

use crate::config::MaxmemoryPolicy;

/// Most candidates in the pool.
const POOL_MAX: usize = 16;

/// The best candidates found so far. They may have been deleted or used since they were sampled.
#[derive(Debug, Default)]
pub struct Pool {
    /// (score, database, key), the best candidate last.
    pub(crate) candidates: Vec<(u64, usize, Vec<u8>)>,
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
    /// See [`Engine::refuse_room`](crate::Engine::refuse_room).
    #[cfg(feature = "verify")]
    pub(crate) refusals: u64,
}

impl Pool {
    /// Keeps a key if it is among the best candidates.
    pub(crate) fn offer(&mut self, score: u64, db: usize, key: &[u8]) {
        let at = self.candidates.partition_point(|c| c.0 < score);
        if self.candidates.len() == POOL_MAX {
            if at == 0 {
                return;
            }
            if self.candidates.iter().any(|c| c.1 == db && c.2 == key) {
                return;
            }
            self.candidates.remove(0);
            self.candidates.insert(at - 1, (score, db, key.to_vec()));
        } else if !self.candidates.iter().any(|c| c.1 == db && c.2 == key) {
            self.candidates.insert(at, (score, db, key.to_vec()));
        }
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
