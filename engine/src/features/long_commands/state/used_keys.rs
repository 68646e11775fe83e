//! The keys that a transaction or script has read and written: they are locked while
//! [other clients are served in its middle](crate::features::long_commands::interleaving).
//!
//! Keys are kept as hashes, and without their database. That can only lock too many.

use alloc::vec::Vec;

use crate::executor::state::key_locks::Use;

/// With more uses of keys than this, all keys count as used: locking them would take more than a step.
pub(crate) const USES_MAX: usize = 4096;

/// The hashes of the keys that were used, in the order of use.
#[derive(Clone, Debug, Default)]
pub(crate) struct UsedKeys {
    uses: Vec<(u64, Use)>,
    /// The request may have used any key, or has done something else that others must not come between.
    all: bool,
}

impl UsedKeys {
    #[inline]
    pub(crate) fn clear(&mut self) {
        self.uses.clear();
        self.all = false;
    }

    /// The number of uses so far.
    pub(crate) fn len(&self) -> usize {
        self.uses.len()
    }

    /// Takes back the uses after the first `len`: their command has not taken effect.
    pub(crate) fn truncate(&mut self, len: usize) {
        self.uses.truncate(len);
    }

    pub(crate) fn add_all(&mut self) {
        self.all = true;
    }

    pub(crate) fn has_all(&self) -> bool {
        self.all
    }

    #[inline]
    pub(crate) fn add(&mut self, hash: u64, how: Use) {
        self.all |= self.uses.len() == USES_MAX;
        if !self.all && self.uses.last() != Some(&(hash, how)) {
            self.uses.push((hash, how));
        }
    }

    /// All uses. A key may come more than once.
    pub(crate) fn uses(&self) -> impl Iterator<Item = (u64, Use)> {
        self.uses.iter().copied()
    }
}
