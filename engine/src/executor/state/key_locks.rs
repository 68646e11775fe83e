//! The table of locked keys: who holds each, and whether others may still read it.
//!
//! A [`Holder`] locks all its keys at once, and releases them at once. So the requests that wait for any of its keys share one
//! queue, [`Until::Unlocked`](crate::client::Until::Unlocked). [`crate::executor::locks`] says which requests have to wait.
//!
//! Keys are kept as their hashes. A collision can only make a request wait that need not.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::ops::Bound::{Included, Unbounded};

use crate::client::Holder;
use crate::data::lookups::Lookups;
use crate::store::Key;

/// The least of all holders.
const FIRST_HOLDER: Holder = Holder::Interleaving;

/// How a holder uses a key. The stronger use is the greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Use {
    /// Others may read the key, but not write it.
    Read,
    /// Others may not use the key.
    Write,
}

/// The names of keys on which clients are blocked, each with its database.
pub(crate) type BlockedKeys = BTreeSet<(usize, Box<[u8]>)>;

/// All locks on keys.
#[derive(Default)]
pub(crate) struct KeyLocks {
    /// Each lock, by the hash of its key.
    locks: BTreeMap<(u64, Holder), Use>,
    holders: BTreeMap<Holder, Holding>,
}

/// What one holder has locked.
#[derive(Default)]
struct Holding {
    /// The database of the keys; `None` locks their names in all databases.
    db: Option<usize>,
    hashes: Vec<u64>,
    /// The patterns of further keys that the long write reads, as in `SORT … BY`.
    patterns: Option<Rc<Lookups>>,
    /// The keys of blocked commands such as BLMOVE that could have been served but for this holder.
    unserved: BlockedKeys,
}

impl Holding {
    fn covers(&self, db: Option<usize>) -> bool {
        self.db.zip(db).is_none_or(|(own, db)| own == db)
    }
}

impl KeyLocks {
    /// Whether writes have to pass the gate of locks.
    #[inline]
    pub(crate) fn needs_gate(&self) -> bool {
        self.has_long_write() || self.has_transfers()
    }

    /// Locks keys, given by their hashes, in one database or in all. A holder may also have no key.
    pub(crate) fn lock(
        &mut self,
        holder: Holder,
        db: Option<usize>,
        keys: impl IntoIterator<Item = (u64, Use)>,
    ) {
        let holding = self.holders.entry(holder).or_default();
        holding.db = db;
        for (hash, how) in keys {
            let strongest = self.locks.entry((hash, holder)).or_insert_with(|| {
                holding.hashes.push(hash);
                how
            });
            *strongest = how.max(*strongest);
        }
    }

    /// Has the long write also read-lock all keys that its patterns can name.
    pub(crate) fn lock_patterns(&mut self, patterns: Option<Rc<Lookups>>) {
        self.holders.entry(Holder::LongWrite).or_default().patterns = patterns;
    }

    /// Notes that a command which is blocked on these keys is to be served when a holder releases its locks.
    pub(crate) fn serve_after(&mut self, holder: Holder, db: usize, keys: &[Box<[u8]>]) {
        if let Some(holding) = self.holders.get_mut(&holder) {
            (holding.unserved).extend(keys.iter().map(|key| (db, key.clone())));
        }
    }

    /// Releases all keys of a holder. Returns the keys whose blocked commands [are to be served](KeyLocks::serve_after).
    #[must_use]
    pub(crate) fn release(&mut self, holder: Holder) -> BlockedKeys {
        let holding = self.holders.remove(&holder).unwrap_or_default();
        for hash in holding.hashes {
            self.locks.remove(&(hash, holder));
        }
        holding.unserved
    }

    /// Whether a holder has its locks now.
    #[inline]
    pub(crate) fn is_held_by(&self, holder: Holder) -> bool {
        self.holders.contains_key(&holder)
    }

    /// Whether a long write is being prepared.
    #[inline]
    pub(crate) fn has_long_write(&self) -> bool {
        self.is_held_by(Holder::LongWrite)
    }

    /// Whether a MIGRATE has keys.
    #[inline]
    pub(crate) fn has_transfers(&self) -> bool {
        matches!(self.holders.keys().next_back(), Some(Holder::Transfer(_)))
    }

    /// Who has locked a key, in this database or in any.
    pub(crate) fn holders_of(
        &self,
        db: Option<usize>,
        key: Key<'_>,
    ) -> impl Iterator<Item = Holder> {
        let by_name = (self.locks)
            .range((Included((key.hash, FIRST_HOLDER)), Unbounded))
            .map_while(move |(&(hash, holder), _)| (hash == key.hash).then_some(holder));
        let by_pattern = (self.holders.get(&Holder::LongWrite))
            .and_then(|holding| holding.patterns.as_ref())
            .filter(|patterns| patterns.may_ask_for(key.bytes))
            .map(|_| Holder::LongWrite);
        (by_name.chain(by_pattern)).filter(move |holder| self.holders[holder].covers(db))
    }

    /// The MIGRATE that is sending a key.
    pub(crate) fn transfer_of(&self, db: usize, key: Key<'_>) -> Option<Holder> {
        (self.holders_of(Some(db), key)).find(|holder| matches!(holder, Holder::Transfer(_)))
    }

    /// How a holder uses the key with this hash.
    pub(crate) fn use_by(&self, holder: Holder, hash: u64) -> Option<Use> {
        self.locks.get(&(hash, holder)).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::face::ConnId;

    fn transfer(client: u32) -> Holder {
        Holder::Transfer(Some(ConnId::accepted(client, 0)))
    }

    fn key(hash: u64) -> Key<'static> {
        Key { bytes: b"", hash }
    }

    fn holders(locks: &KeyLocks, db: Option<usize>, hash: u64) -> Vec<Holder> {
        locks.holders_of(db, key(hash)).collect()
    }

    #[test]
    fn a_key_is_locked_until_its_last_holder_releases_it() {
        let mut locks = KeyLocks::default();
        locks.lock(transfer(1), Some(0), [(7, Use::Read), (8, Use::Read)]);
        locks.lock(transfer(2), Some(0), [(7, Use::Read)]);
        locks.lock(Holder::LongWrite, Some(0), [(6, Use::Read), (7, Use::Read)]);
        let all = [Holder::LongWrite, transfer(1), transfer(2)];
        assert_eq!(holders(&locks, Some(0), 7), all);
        assert!(locks.release(transfer(1)).is_empty());
        assert_eq!(locks.transfer_of(0, key(7)), Some(transfer(2)));
        assert_eq!(holders(&locks, None, 8), []);
        assert!(locks.release(transfer(2)).is_empty());
        assert_eq!(locks.transfer_of(0, key(7)), None);
        assert!(locks.has_long_write() && !locks.has_transfers());
        assert!(locks.release(Holder::LongWrite).is_empty());
        assert!(locks.locks.is_empty() && locks.holders.is_empty());
    }

    #[test]
    fn a_lock_holds_in_one_database_or_in_all() {
        let mut locks = KeyLocks::default();
        locks.lock(transfer(1), Some(3), [(7, Use::Read)]);
        locks.lock(Holder::Interleaving, None, [(9, Use::Read)]);
        assert_eq!(holders(&locks, Some(0), 7), []);
        assert_eq!(holders(&locks, Some(3), 7), [transfer(1)]);
        assert_eq!(holders(&locks, None, 7), [transfer(1)]);
        assert_eq!(holders(&locks, Some(5), 9), [Holder::Interleaving]);
    }

    #[test]
    fn the_strongest_use_of_a_key_counts() {
        let mut locks = KeyLocks::default();
        let uses = [
            (1, Use::Read),
            (1, Use::Write),
            (1, Use::Read),
            (2, Use::Read),
        ];
        locks.lock(Holder::Interleaving, None, uses);
        let found = [1, 2, 3].map(|hash| locks.use_by(Holder::Interleaving, hash));
        assert_eq!(found, [Some(Use::Write), Some(Use::Read), None]);
        assert_eq!(locks.use_by(Holder::LongWrite, 1), None);
    }

    #[test]
    fn blocked_commands_are_served_after_the_holder_that_stopped_them() {
        let mut locks = KeyLocks::default();
        locks.lock(transfer(1), Some(0), [(7, Use::Read)]);
        locks.lock(transfer(2), Some(0), [(8, Use::Read)]);
        let list: Box<[u8]> = Box::from(&b"list"[..]);
        locks.serve_after(transfer(2), 4, core::slice::from_ref(&list));
        assert!(locks.release(transfer(1)).is_empty());
        assert_eq!(locks.release(transfer(2)), [(4, list)].into());
    }
}
