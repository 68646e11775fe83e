//! Lists the keys of a database that match a pattern (KEYS, SCAN, RANDOMKEY), exactly as they were when that began, in steps.
//!
//! A listing visits the table in hash order. A key ahead of it that is created, changed or removed is *settled* at that
//! moment: whether it belongs to the list is noted for when the listing gets there. Any number of listings may run,
//! also beside a snapshot. One whose table is flushed or replaced is completed at once.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::{Rc, Weak};
use alloc::vec::Vec;
use core::cell::RefCell;

use super::Store;
use super::cursor::Cursor;
use super::entry::EntryRef;
use super::key::{Hasher, Key};
use super::old_objects::OldObjects;
use super::old_values::OldValues;
use super::slots::{SlotBits, has_slot};
use super::table::Table;
use crate::acl::KeyRights;
use crate::resp::Output;
use crate::value::glob::glob_match;
use crate::value::siphash::siphash;
use crate::value::slot::slot_of;

/// Names a listing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListingId(u64);

/// The listings under way, and who else is told of changes in the same way.
#[derive(Default)]
pub(super) struct Listings {
    all: Vec<Listing>,
    last_id: u64,
    /// The old values that long commands need. Those commands own them.
    old_values: Vec<Weak<RefCell<OldValues>>>,
    old_objects: Vec<Weak<RefCell<OldObjects>>>,
}

/// How much of a database is listed.
pub(crate) enum Extent {
    All,
    Page(Page),
    /// One key, which a random number chooses among all; without any, the null of the client's protocol.
    One {
        random: u64,
        resp3: bool,
    },
}

/// What SCAN lists of a database.
pub(crate) struct Page {
    /// Where the page begins.
    pub cursor: Cursor,
    /// How many keys are still to be looked at.
    pub keys: u64,
    /// The name of the type that keys must have, in lower case.
    pub kind: Option<Vec<u8>>,
}

/// A key that has changed since the listing began.
struct Settled {
    key: Box<[u8]>,
    belongs: bool,
}

struct Listing {
    id: ListingId,
    db: usize,
    pattern: Box<[u8]>,
    /// Keys that the user may not read are left out.
    rights: KeyRights,
    /// Keys that expire before this time, in Unix milliseconds, are left out.
    due_before: u64,
    /// Keys of these slots are left out.
    hidden: Option<Box<SlotBits>>,
    extent: Extent,
    /// The next position in the table; `None` at its end.
    from: Option<u64>,
    /// The matching keys from there on that are settled, by their hash.
    settled: BTreeMap<u64, Vec<Settled>>,
    /// The keys so far, as bulk strings, and their number.
    found: Output,
    count: usize,
    /// For [`Extent::One`]: the key with the lowest rank so far.
    chosen: Option<(u64, Box<[u8]>)>,
}

impl Listing {
    fn matches(&self, key: &[u8]) -> bool {
        self.rights.may_read(key)
            && (*self.pattern == *b"*" || glob_match(&self.pattern, key, false))
    }

    fn page(&self) -> Option<&Page> {
        match &self.extent {
            Extent::Page(page) => Some(page),
            Extent::All | Extent::One { .. } => None,
        }
    }

    fn is_settled(&self, key: Key<'_>) -> bool {
        (self.settled.get(&key.hash)).is_some_and(|keys| keys.iter().any(|k| *k.key == *key.bytes))
    }

    /// Whether an entry whose key matches is neither expired nor hidden, and has the type that is asked for.
    fn belongs(&self, entry: EntryRef<'_>) -> bool {
        let is_hidden =
            (self.hidden.as_ref()).is_some_and(|bits| has_slot(bits, slot_of(entry.key())));
        let kind = self.page().and_then(|page| page.kind.as_deref());
        !is_hidden
            && entry.deadline().is_none_or(|at| at >= self.due_before)
            && kind.is_none_or(|kind| kind == entry.type_name().as_bytes())
    }

    fn add(&mut self, key: &[u8]) {
        if let Extent::One { random, .. } = self.extent {
            let rank = siphash((random, 0), key);
            if self.chosen.as_ref().is_none_or(|chosen| rank < chosen.0) {
                self.chosen = Some((rank, key.into()));
            }
            return;
        }
        self.found.bulk(key);
        self.count += 1;
    }

    fn visit(&mut self, entry: EntryRef<'_>, hasher: &Hasher) {
        let key = entry.key();
        if self.matches(key)
            && (self.settled.is_empty() || !self.is_settled(hasher.key(key)))
            && self.belongs(entry)
        {
            self.add(key);
        }
    }

    /// The position from which it goes on; `None` if it is complete.
    fn next(&self) -> Option<u64> {
        (self.from).filter(|_| self.page().is_none_or(|page| page.keys > 0))
    }

    /// Goes on for about `units`, of which a short key takes [`KEY_UNITS`].
    fn step(&mut self, table: &Table, hasher: &Hasher, units: usize) {
        let mut spent = 0;
        while spent < units
            && let Some(from) = self.next()
        {
            spent += 1;
            let (hash_of, mut met) = (|key: &[u8]| hasher.hash(key), 0);
            self.from = table.walk_once(from, hash_of, |_, entry| {
                met += 1;
                spent += KEY_UNITS + entry.key().len() / 16;
                self.visit(entry, hasher);
            });
            if let Extent::Page(page) = &mut self.extent {
                page.keys = page.keys.saturating_sub(met);
                if let Some(from) = self.from.filter(|_| page.keys == 0) {
                    self.from = table.end_page(from, hash_of, |_, entry| self.visit(entry, hasher));
                }
            }
        }
        while let Some(first) = self.settled.first_entry()
            && self.from.is_none_or(|from| *first.key() < from)
        {
            let keys = first.remove().into_iter().filter(|key| key.belongs);
            keys.for_each(|settled| self.add(&settled.key));
        }
    }
}

/// The work of looking at a key, which waits for memory, in the units of a long command.
const KEY_UNITS: usize = 6;

/// Calls `tell` with those that are still wanted, and forgets the others.
fn tell<T>(all: &mut Vec<Weak<RefCell<T>>>, mut tell: impl FnMut(&mut T)) {
    all.retain(|old| {
        old.upgrade()
            .map(|old| tell(&mut old.borrow_mut()))
            .is_some()
    });
}

impl Listings {
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.all.is_empty() && self.old_values.is_empty() && self.old_objects.is_empty()
    }

    /// To be called before a key is changed or removed, with its entry, and before one is created.
    #[cold]
    pub(crate) fn settle(&mut self, db: usize, key: Key<'_>, entry: Option<EntryRef<'_>>) {
        tell(&mut self.old_values, |old| {
            if old.db == db {
                old.settle(key.bytes, entry);
            }
        });
        tell(&mut self.old_objects, |old| {
            if let Some(entry) = entry.filter(|_| old.db == db) {
                old.settle(entry);
            }
        });
        for listing in &mut self.all {
            let is_ahead = listing.db == db && listing.next().is_some_and(|from| key.hash >= from);
            if is_ahead && listing.matches(key.bytes) && !listing.is_settled(key) {
                let settled = Settled {
                    key: key.bytes.into(),
                    belongs: entry.is_some_and(|entry| listing.belongs(entry)),
                };
                listing.settled.entry(key.hash).or_default().push(settled);
            }
        }
    }

    /// To be called before a database loses its table.
    pub(crate) fn complete(&mut self, db: usize, table: &Table, hasher: &Hasher) {
        tell(&mut self.old_values, |old| {
            if old.db == db {
                old.complete(table);
            }
        });
        tell(&mut self.old_objects, |old| {
            if old.db == db {
                old.complete(table);
            }
        });
        for listing in self.all.iter_mut().filter(|listing| listing.db == db) {
            listing.step(table, hasher, usize::MAX);
        }
    }

    /// Two databases have changed their numbers.
    pub(crate) fn swapped(&mut self, a: usize, b: usize) {
        let swap = |db: &mut usize| {
            *db = match *db {
                db if db == a => b,
                db if db == b => a,
                db => db,
            };
        };
        self.all
            .iter_mut()
            .for_each(|listing| swap(&mut listing.db));
        tell(&mut self.old_values, |old| swap(&mut old.db));
        tell(&mut self.old_objects, |old| swap(&mut old.db));
    }
}

impl Store {
    /// Whether it takes more than `units` to look at up to `keys` keys of a database.
    pub(crate) fn is_long_to_list(&self, db: usize, keys: u64, units: usize) -> bool {
        keys.min(self.databases[db].len() as u64) as usize * KEY_UNITS > units
    }

    /// Begins to list the keys that match a pattern and may be read, and neither expire before `due_before` nor are hidden.
    pub(crate) fn begin_listing(
        &mut self,
        db: usize,
        pattern: &[u8],
        rights: KeyRights,
        due_before: u64,
        extent: Extent,
    ) -> ListingId {
        self.listings.last_id += 1;
        let id = ListingId(self.listings.last_id);
        self.listings.all.push(Listing {
            id,
            db,
            pattern: pattern.into(),
            rights,
            due_before,
            hidden: self.hidden.clone(),
            from: Some(match &extent {
                Extent::Page(page) => page.cursor.table_position(),
                Extent::All | Extent::One { .. } => 0,
            }),
            extent,
            settled: BTreeMap::new(),
            found: Output::default(),
            count: 0,
            chosen: None,
        });
        id
    }

    /// Goes on with a listing for about `units`. At its end, returns the keys as an array; for a page, after
    /// the next cursor; for one key, that or null.
    pub fn listing_step(&mut self, id: ListingId, units: usize) -> Option<Output> {
        let at = self.listings.all.iter().position(|l| l.id == id)?;
        let listing = &mut self.listings.all[at];
        listing.step(&self.databases[listing.db].table, &self.hasher, units);
        listing.next().is_none().then(|| {
            let (listing, mut out) = (self.listings.all.remove(at), Output::default());
            if let Extent::One { resp3, .. } = listing.extent {
                out.resp3 = resp3;
                match listing.chosen {
                    Some((_, key)) => out.bulk(&key),
                    None => out.null(),
                }
                return out;
            }
            if let Some(page) = listing.page() {
                out.array(2);
                out.bulk_int(page.cursor.next_in_table(listing.from));
            }
            out.array(listing.count);
            out.append(listing.found);
            out
        })
    }

    /// Keeps these up to date until they are dropped.
    pub(crate) fn keep_old_values(&mut self, old: OldValues) -> Rc<RefCell<OldValues>> {
        let old = Rc::new(RefCell::new(old));
        tell(&mut self.listings.old_values, |_| {});
        self.listings.old_values.push(Rc::downgrade(&old));
        old
    }

    /// Keeps the old whole values of a query up to date until they are dropped.
    pub(crate) fn keep_old_objects(&mut self, old: &Rc<RefCell<OldObjects>>) {
        tell(&mut self.listings.old_objects, |_| {});
        self.listings.old_objects.push(Rc::downgrade(old));
    }

    /// Gives up a listing.
    pub fn cancel_listing(&mut self, id: ListingId) {
        self.listings.all.retain(|listing| listing.id != id);
    }

    /// Whether any listing is under way.
    #[cfg(feature = "verify")]
    pub fn is_listing(&self) -> bool {
        !self.listings.is_empty()
    }
}
