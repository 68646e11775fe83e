//! Lists the keys of a database that match a pattern (KEYS), exactly as they were when that began, in steps.
//!
//! A listing visits the table in hash order. A key ahead of it that is created, changed or removed is *settled* at that
//! moment: listed if it belongs to the list, and skipped when the listing gets there. Any number of listings may run,
//! also beside a snapshot. One whose table is flushed or replaced is completed at once.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::database::Store;
use super::entry::EntryRef;
use super::key::{Hasher, Key};
use super::slots::{SlotBits, has_slot};
use super::table::Table;
use crate::resp::Output;
use crate::value::glob::glob_match;
use crate::value::slot::slot_of;

/// Names a listing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ListingId(u64);

/// The listings under way.
#[derive(Default)]
pub(super) struct Listings {
    all: Vec<Listing>,
    last_id: u64,
}

struct Listing {
    id: ListingId,
    db: usize,
    pattern: Box<[u8]>,
    /// Keys that expire before this time, in Unix milliseconds, are left out.
    due_before: u64,
    /// So are those of these slots.
    hidden: Option<Box<SlotBits>>,
    /// The next position in the table; `None` at its end.
    from: Option<u64>,
    /// The matching keys from there on that are settled, by their hash.
    settled: BTreeMap<u64, Vec<Box<[u8]>>>,
    /// The keys so far, as bulk strings, and their number.
    found: Output,
    count: usize,
}

impl Listing {
    fn matches(&self, key: &[u8]) -> bool {
        *self.pattern == *b"*" || glob_match(&self.pattern, key, false)
    }

    fn is_settled(&self, key: Key<'_>) -> bool {
        (self.settled.get(&key.hash)).is_some_and(|keys| keys.iter().any(|k| **k == *key.bytes))
    }

    /// Lists an entry whose key matches, unless it is expired or hidden.
    fn add(&mut self, entry: EntryRef<'_>) {
        let is_hidden =
            (self.hidden.as_ref()).is_some_and(|bits| has_slot(bits, slot_of(entry.key())));
        if !is_hidden && entry.deadline().is_none_or(|at| at >= self.due_before) {
            self.found.bulk(entry.key());
            self.count += 1;
        }
    }

    /// Goes on for about `units`, of which a short key takes [`KEY_UNITS`].
    fn step(&mut self, table: &Table, hasher: &Hasher, units: usize) {
        let mut spent = 0;
        while spent < units
            && let Some(from) = self.from
        {
            spent += 1;
            let hash_of = |key: &[u8]| hasher.hash(key);
            self.from = table.walk_once(from, hash_of, |_, entry| {
                let key = entry.key();
                spent += KEY_UNITS + key.len() / 16;
                if self.matches(key)
                    && (self.settled.is_empty() || !self.is_settled(hasher.key(key)))
                {
                    self.add(entry);
                }
            });
        }
        while let Some(first) = self.settled.first_entry()
            && self.from.is_none_or(|from| *first.key() < from)
        {
            first.remove();
        }
    }
}

/// The work of looking at a key, which waits for memory, in the units of a long command.
const KEY_UNITS: usize = 6;

impl Listings {
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// To be called before a key is changed or removed, with its entry, and before one is created.
    #[cold]
    pub fn settle(&mut self, db: usize, key: Key<'_>, entry: Option<EntryRef<'_>>) {
        for listing in &mut self.all {
            let is_ahead = listing.db == db && listing.from.is_some_and(|from| key.hash >= from);
            if is_ahead && listing.matches(key.bytes) && !listing.is_settled(key) {
                let keys = listing.settled.entry(key.hash).or_default();
                keys.push(key.bytes.into());
                entry.into_iter().for_each(|entry| listing.add(entry));
            }
        }
    }

    /// To be called before a database loses its table.
    pub fn complete(&mut self, db: usize, table: &Table, hasher: &Hasher) {
        for listing in self.all.iter_mut().filter(|listing| listing.db == db) {
            listing.step(table, hasher, usize::MAX);
        }
    }

    /// Two databases have changed their numbers.
    pub fn swapped(&mut self, a: usize, b: usize) {
        for listing in &mut self.all {
            listing.db = match listing.db {
                db if db == a => b,
                db if db == b => a,
                db => db,
            };
        }
    }
}

impl Store {
    /// Whether it takes more than `units` to look at all keys of a database.
    pub(crate) fn is_long_to_list(&self, db: usize, units: usize) -> bool {
        self.databases[db].len() * KEY_UNITS > units
    }

    /// Begins to list the keys that match a pattern, and neither expire before `due_before` nor are hidden.
    pub(crate) fn begin_listing(
        &mut self,
        db: usize,
        pattern: &[u8],
        due_before: u64,
    ) -> ListingId {
        self.listings.last_id += 1;
        let id = ListingId(self.listings.last_id);
        self.listings.all.push(Listing {
            id,
            db,
            pattern: pattern.into(),
            due_before,
            hidden: self.hidden.clone(),
            from: Some(0),
            settled: BTreeMap::new(),
            found: Output::default(),
            count: 0,
        });
        id
    }

    /// Goes on with a listing for about `units`. At its end, returns the keys as an array.
    pub(crate) fn listing_step(&mut self, id: ListingId, units: usize) -> Option<Output> {
        let at = self.listings.all.iter().position(|l| l.id == id)?;
        let listing = &mut self.listings.all[at];
        listing.step(&self.databases[listing.db].table, &self.hasher, units);
        listing.from.is_none().then(|| {
            let (listing, mut out) = (self.listings.all.remove(at), Output::default());
            out.array(listing.count);
            out.append(listing.found);
            out
        })
    }

    /// Gives up a listing.
    pub(crate) fn cancel_listing(&mut self, id: ListingId) {
        self.listings.all.retain(|listing| listing.id != id);
    }

    /// Whether any listing is under way.
    #[cfg(test)]
    pub(crate) fn is_listing(&self) -> bool {
        !self.listings.is_empty()
    }
}
