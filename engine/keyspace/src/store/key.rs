//! Keys with their hashes, which define the order in the tables.

use crate::value::siphash::siphash;
use crate::value::slot::slot_of;

/// A key with its hash.
#[derive(Clone, Copy, Debug)]
pub struct Key<'a> {
    /// The key's bytes.
    pub bytes: &'a [u8],
    /// [`Hasher::hash`] of them.
    pub hash: u64,
}

/// The hash function for keys: SipHash-1-3 with a secret key, against hash flooding. In cluster mode the hash starts
/// with the slot, so that a slot's keys are adjacent.
#[derive(Clone, Copy, Debug)]
pub struct Hasher {
    keys: (u64, u64),
    by_slot: bool,
}

impl Hasher {
    /// A hasher with its secret keys; `by_slot` in cluster mode.
    pub fn new(keys: (u64, u64), by_slot: bool) -> Hasher {
        Hasher { keys, by_slot }
    }

    /// The hash of a key.
    #[inline]
    pub fn hash(&self, key: &[u8]) -> u64 {
        let hash = siphash(self.keys, key);
        if self.by_slot {
            u64::from(slot_of(key)) << 50 | hash >> 14
        } else {
            hash
        }
    }

    /// Whether hashes start with the cluster slot.
    pub fn by_slot(&self) -> bool {
        self.by_slot
    }

    /// The secret keys, also used by the hash tables of collections.
    pub fn keys(&self) -> (u64, u64) {
        self.keys
    }

    /// A key together with its hash.
    #[inline]
    pub fn key<'a>(&self, bytes: &'a [u8]) -> Key<'a> {
        Key {
            bytes,
            hash: self.hash(bytes),
        }
    }
}
