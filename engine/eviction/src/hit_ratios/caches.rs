//! The keys of the sample, and the miniature caches of all sizes that hold them.
//!
//! Each cache is treated as an application treats a cache: what it misses is written to it, if the key has a value.

use alloc::vec::Vec;
use hashbrown::HashTable;

use super::miniature::{Id, Miniature, Policy, SampledKey};

/// The sizes of the caches, in percent of the server's memory.
pub(super) const PERCENTS: [u32; 7] = [25, 50, 75, 100, 150, 200, 400];

/// The index of the server's own size.
pub(super) const OWN: usize = 3;
const _: () = assert!(PERCENTS[OWN] == 100);

/// A number for each size.
pub(super) type BySize<T> = [T; PERCENTS.len()];

/// Most keys in all caches together.
pub(super) const KEYS_MAX: usize = 1 << 14;

/// A key's database and hash.
pub(super) type Name = (u32, u64);

/// What the server has under a key.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stored {
    pub bytes: u32,
    /// As in [`SampledKey`].
    pub deadline: u64,
}

/// The sampled keys, and one miniature cache for each size.
#[derive(Debug, Default)]
pub(super) struct Caches<M> {
    /// By [`Id`].
    keys: Vec<SampledKey>,
    free: Vec<Id>,
    ids: HashTable<Id>,
    miniatures: BySize<M>,
    /// The bytes that each cache may hold.
    pub capacities: BySize<u64>,
    /// Insertions into any cache, since this was last reset.
    pub insertions: usize,
    /// Where the search for expired keys continues.
    next_checked: usize,
}

/// Spreads the hashes of the sample, whose first bits may be a cluster's slot.
fn spread(hash: u64) -> u64 {
    hash.wrapping_mul(0x9E37_79B9_7F4A_7C15)
}

fn holders<M: Miniature>(miniatures: &mut [M], id: Id) -> impl Iterator<Item = &mut M> {
    miniatures.iter_mut().filter(move |cache| cache.holds(id))
}

impl<M: Miniature> Caches<M> {
    /// The number of keys that any cache holds.
    pub(crate) fn len(&self) -> usize {
        self.ids.len()
    }

    /// The memory of the simulation itself.
    pub(crate) fn memory(&self) -> usize {
        self.keys.capacity() * size_of::<SampledKey>()
            + self.free.capacity() * size_of::<Id>()
            + self.ids.allocation_size()
            + self.miniatures.iter().map(M::memory).sum::<usize>()
    }

    /// The mean memory of the keys in the cache of the server's size, or else in a larger one.
    pub(crate) fn mean_bytes(&self) -> Option<u64> {
        let mean = |cache: &M| cache.bytes().checked_div(cache.len() as u64);
        self.miniatures[OWN..].iter().find_map(mean)
    }

    /// Finds a key, and forgets it if it has expired.
    pub(crate) fn find(&mut self, (db, hash): Name, now_ms: u64) -> Option<Id> {
        let is_same = |id: &Id| {
            let key = &self.keys[usize::from(*id)];
            (key.db, key.hash) == (db, hash)
        };
        let id = *self.ids.find(spread(hash), is_same)?;
        (!self.forget_if_expired(id, now_ms)).then_some(id)
    }

    /// Which caches do not hold a key.
    pub(crate) fn misses(&self, id: Id) -> BySize<bool> {
        self.miniatures.each_ref().map(|cache| !cache.holds(id))
    }

    /// Adds a key, which [`Caches::on_use`] must get next. There must be less than [`KEYS_MAX`].
    pub(crate) fn add(&mut self, (db, hash): Name) -> Id {
        let id = self.free.pop().unwrap_or_else(|| {
            self.keys.push(SampledKey::default());
            self.miniatures.iter_mut().for_each(M::add_id);
            (self.keys.len() - 1) as Id
        });
        self.keys[usize::from(id)] = SampledKey {
            hash,
            db,
            ..SampledKey::default()
        };
        let rehash = |id: &Id| spread(self.keys[usize::from(*id)].hash);
        self.ids.insert_unique(spread(hash), id, rehash);
        id
    }

    /// Gives a key its present size and expiry.
    pub(crate) fn update(&mut self, id: Id, stored: Stored) {
        let key = &mut self.keys[usize::from(id)];
        if key.bytes != stored.bytes {
            holders(&mut self.miniatures, id).for_each(|cache| cache.resize(id, key, stored.bytes));
        }
        (key.bytes, key.deadline) = (stored.bytes, stored.deadline);
    }

    /// The server has missed a key. Caches that hold it count a use; the others get it if it is written.
    pub(crate) fn on_miss(&mut self, id: Id, policy: &Policy) {
        let key = &mut self.keys[usize::from(id)];
        holders(&mut self.miniatures, id).for_each(|cache| cache.on_use(id, key, policy));
        (key.used_s, key.is_awaited) = (policy.now_s, true);
    }

    /// The server has read or written a key. Caches that hold it count a use, and the others get it.
    pub(crate) fn on_use(&mut self, id: Id, policy: &Policy) {
        let is_refill = core::mem::take(&mut self.keys[usize::from(id)].is_awaited);
        for cache in &mut self.miniatures {
            if !cache.holds(id) {
                self.keys[usize::from(id)].holders += 1;
                self.insertions += 1;
                cache.insert(id, &self.keys, policy);
            } else if !is_refill {
                cache.on_use(id, &self.keys[usize::from(id)], policy);
            }
        }
        self.keys[usize::from(id)].used_s = policy.now_s;
        for size in 0..PERCENTS.len() {
            while self.miniatures[size].bytes() > self.capacities[size] {
                let id = self.miniatures[size].choose(&self.keys, policy);
                self.miniatures[size].remove(id, &self.keys[usize::from(id)]);
                self.keys[usize::from(id)].holders -= 1;
                if self.keys[usize::from(id)].holders == 0 {
                    self.forget(id);
                }
            }
        }
    }

    /// Removes a key from all caches.
    pub(crate) fn forget(&mut self, id: Id) {
        let key = &mut self.keys[usize::from(id)];
        holders(&mut self.miniatures, id).for_each(|cache| cache.remove(id, key));
        key.holders = 0;
        if let Ok(entry) = self.ids.find_entry(spread(key.hash), |other| *other == id) {
            entry.remove();
            self.free.push(id);
        }
    }

    /// Removes the keys for which this holds.
    pub(crate) fn forget_where(&mut self, is_gone: impl Fn(Name) -> bool) {
        for id in 0..self.keys.len() {
            let key = self.keys[id];
            if key.holders > 0 && is_gone((key.db, key.hash)) {
                self.forget(id as Id);
            }
        }
        if self.ids.is_empty() {
            *self = Caches {
                capacities: self.capacities,
                ..Caches::default()
            };
        }
    }

    /// Checks some keys, and removes those that have expired. The server does not report that of keys it has evicted.
    pub(crate) fn expire_some(&mut self, count: usize, now_ms: u64) {
        for _ in 0..count.min(self.keys.len()) {
            self.next_checked = (self.next_checked + 1) % self.keys.len();
            self.forget_if_expired(self.next_checked as Id, now_ms);
        }
    }

    fn forget_if_expired(&mut self, id: Id, now_ms: u64) -> bool {
        let key = &self.keys[usize::from(id)];
        let has_expired = key.holders > 0 && key.deadline < now_ms;
        if has_expired {
            self.forget(id);
        }
        has_expired
    }

    /// Checks the totals, and the key that was last checked for expiry: that takes little time, and reaches all in turn.
    pub(crate) fn invariants(&self) {
        assert_eq!(self.ids.len() + self.free.len(), self.keys.len());
        for cache in &self.miniatures {
            assert!(cache.len() <= self.len() && (cache.len() == 0) == (cache.bytes() == 0));
        }
        if let Some(key) = self.keys.get(self.next_checked) {
            let holds = |cache: &&M| cache.holds(self.next_checked as Id);
            let holders = self.miniatures.iter().filter(holds).count();
            assert_eq!(usize::from(key.holders), holders);
        }
    }

    /// Two databases were swapped.
    pub(crate) fn swap(&mut self, a: u32, b: u32) {
        for key in self.keys.iter_mut().filter(|key| [a, b].contains(&key.db)) {
            key.db ^= a ^ b;
        }
    }
}
