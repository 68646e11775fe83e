//! The keys that a transaction or script has read and written: they are locked while
//! [other clients are served in its middle](crate::features::long_commands::interleaving).
//!
//! Keys are kept as hashes, and without their database. That can only lock too many.

use alloc::vec::Vec;

/// With more uses of keys than this, all keys count as used: sorting them would take more than a step.
pub(crate) const USES_MAX: usize = 4096;

/// How a key is used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Use {
    Write,
    Read,
}

/// See the module's documentation.
#[derive(Clone, Debug, Default)]
pub(crate) struct UsedKeys {
    uses: Vec<(u64, Use)>,
    /// It may have used any key, or has done something else that others must not come between.
    all: bool,
}

impl UsedKeys {
    #[inline]
    pub fn clear(&mut self) {
        self.uses.clear();
        self.all = false;
    }

    /// The number of uses so far.
    pub fn len(&self) -> usize {
        self.uses.len()
    }

    /// Takes back the uses after the first `len`: their command has not taken effect.
    pub fn truncate(&mut self, len: usize) {
        self.uses.truncate(len);
    }

    pub fn add_all(&mut self) {
        self.all = true;
    }

    pub fn has_all(&self) -> bool {
        self.all
    }

    #[inline]
    pub(crate) fn add(&mut self, hash: u64, how: Use) {
        self.all |= self.uses.len() == USES_MAX;
        if !self.all && self.uses.last() != Some(&(hash, how)) {
            self.uses.push((hash, how));
        }
    }

    /// Must be called between the last addition and [`UsedKeys::use_of`].
    pub fn sort(&mut self) {
        self.uses.sort_unstable();
    }

    /// The strongest use of a key.
    pub(crate) fn use_of(&self, hash: u64) -> Option<Use> {
        let first = self.uses.partition_point(|(other, _)| *other < hash);
        let (found, how) = *self.uses.get(first)?;
        (found == hash).then_some(how)
    }
}
