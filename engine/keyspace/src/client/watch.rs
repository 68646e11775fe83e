//! WATCH: each watched key has a version that increases with every change, and EXEC compares it. Changes come as the
//! store's notices, which are passed on from here to blocked clients ([`Waits`]) and client-side caches ([`Tracking`]).

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::tracking::Tracking;
use super::waits::Waits;
use crate::store::{Notice, Signal, Store};

/// A key that one session watches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Watched {
    /// The database it is in.
    pub db: usize,
    /// The key.
    pub key: Vec<u8>,
    /// The key's version at WATCH.
    pub version: u64,
    /// The key existed at WATCH but had expired already: its deletion is no change.
    pub was_expired: bool,
    /// The key did not exist at WATCH.
    pub was_absent: bool,
}

/// The shortest sorted run in a session's list of watched keys.
///
/// The list consists of sorted runs whose lengths are the bits of its own length, the longest first, and then of fewer
/// keys than this in any order. So a key is found and added in logarithmic time, without an index.
const SHORTEST_RUN: usize = 16;

impl Watched {
    fn name(&self) -> (usize, &[u8]) {
        (self.db, &self.key)
    }

    /// Whether a session's list has a key.
    pub fn is_in(list: &[Watched], db: usize, key: &[u8]) -> bool {
        let (mut runs, unsorted) = list.split_at(list.len() - list.len() % SHORTEST_RUN);
        while let Some(bit) = runs.len().checked_ilog2() {
            let run;
            (run, runs) = runs.split_at(1 << bit);
            if run.binary_search_by_key(&(db, key), Watched::name).is_ok() {
                return true;
            }
        }
        unsorted.iter().any(|it| it.name() == (db, key))
    }

    /// Adds the key to a session's list.
    pub fn add_to(self, list: &mut Vec<Watched>) {
        list.push(self);
        let len = list.len();
        if len.is_multiple_of(SHORTEST_RUN) {
            // (The stable sort merges the runs that it finds.)
            list[len - (1 << len.trailing_zeros())..].sort_by(|a, b| a.name().cmp(&b.name()));
        }
    }
}

#[derive(Debug, Default)]
struct Version {
    version: u64,
    watchers: usize,
    /// The key's [`expiry`] as of the last notice: when its database is replaced, it is too late to look.
    expiry: Option<u64>,
}

/// When a key expires, in Unix milliseconds; `u64::MAX` for never. `None` if it does not exist.
fn expiry(store: &Store, db: usize, key: &[u8]) -> Option<u64> {
    let (_, entry) = store.find_entry(db, store.hasher().key(key))?;
    Some(entry.deadline().unwrap_or(u64::MAX))
}

/// All keys whose changes matter to some session.
#[derive(Debug, Default)]
pub struct Watches {
    /// The keys of blocking commands.
    pub waits: Waits,
    /// The keys that clients have cached.
    pub tracking: Tracking,
    keys: BTreeMap<(usize, Vec<u8>), Version>,
    watchers: usize,
}

impl Watches {
    /// Starts to watch a key; returns its version.
    pub fn watch(&mut self, db: usize, key: &[u8]) -> u64 {
        let entry = self.keys.entry((db, key.to_vec())).or_default();
        entry.watchers += 1;
        entry.version
    }

    /// Like [`Watches::watch`], for a key of this store.
    pub(crate) fn watch_in(&mut self, store: &Store, db: usize, key: &[u8]) -> u64 {
        let version = self.watch(db, key);
        if let Some(entry) = self.keys.get_mut(&(db, key.to_vec())) {
            entry.expiry = expiry(store, db, key);
        }
        version
    }

    /// Stops watching a key; true if it is unchanged.
    pub fn unwatch(&mut self, watched: &Watched) -> bool {
        let key = (watched.db, watched.key.clone());
        let Some(entry) = self.keys.get_mut(&key) else {
            return false;
        };
        let unchanged = entry.version == watched.version;
        entry.watchers -= 1;
        if entry.watchers == 0 {
            self.keys.remove(&key);
        }
        unchanged
    }

    /// The version of a watched key; 0 if it is not watched.
    pub fn version(&self, db: usize, key: &[u8]) -> u64 {
        self.keys.get(&(db, key.to_vec())).map_or(0, |v| v.version)
    }

    /// Whether any client watches, caches or waits for keys.
    pub(crate) fn need_notices(&self) -> bool {
        !self.keys.is_empty() || !self.waits.is_empty() || self.tracking.is_on()
    }

    /// Reads the store's queued notices. Keys with an expiry before `due_before` count as expired.
    pub(crate) fn read_notices(&mut self, store: &Store, due_before: u64) {
        let mut is_flushed = false;
        for (notice, signal) in store.notices() {
            match notice {
                Notice::KeyWritten { db, key } | Notice::KeyRemoved { db, key } => {
                    self.key_changed(db, key, signal, || expiry(store, db, key));
                }
                Notice::DatabaseReplaced { db } => {
                    self.database_replaced(store, db, due_before);
                    is_flushed = true;
                }
                Notice::AllReplaced => {
                    for ((db, key), entry) in &mut self.keys {
                        entry.expiry = expiry(store, *db, key);
                    }
                    if signal != Signal::None {
                        self.touch_all();
                    }
                }
            }
        }
        // One message for all databases of a command. (Redis sends none at SWAPDB, and leaves stale caches.)
        if is_flushed {
            self.tracking.touch_all();
        }
    }

    fn key_changed(
        &mut self,
        db: usize,
        key: &[u8],
        signal: Signal,
        expiry: impl FnOnce() -> Option<u64>,
    ) {
        if !self.keys.is_empty()
            && let Some(entry) = self.keys.get_mut(&(db, key.to_vec()))
        {
            entry.version += u64::from(!matches!(signal, Signal::Blocked | Signal::None));
            entry.expiry = expiry();
        }
        if !matches!(signal, Signal::Watchers | Signal::None) {
            self.waits.touch(db, key);
        }
        match signal {
            Signal::All | Signal::Watchers => self.tracking.touch(db, key),
            Signal::ByServer => self.tracking.touch_by_server(db, key),
            Signal::Blocked | Signal::None => {}
        }
    }

    fn database_replaced(&mut self, store: &Store, db: usize, due_before: u64) {
        self.waits.touch_database(Some(db));
        for ((_, key), entry) in self.keys.range_mut((db, Vec::new())..(db + 1, Vec::new())) {
            let (old, new) = (entry.expiry, expiry(store, db, key));
            // An absent or expired key is unchanged if there is an expired one in its place.
            let is_same = match new {
                Some(new) => new < due_before && old.is_none_or(|old| old < due_before),
                None => old.is_none(),
            };
            entry.version += u64::from(!is_same);
            entry.expiry = new;
        }
    }

    /// All data was replaced.
    pub fn touch_all(&mut self) {
        self.keys.values_mut().for_each(|entry| entry.version += 1);
        self.waits.touch_database(None);
        self.tracking.touch_all();
    }

    /// Number of watched keys.
    pub fn len(&self) -> usize {
        self.keys.len()
    }

    /// Whether no key is watched.
    pub fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// Number of sessions that watch keys.
    pub fn watchers(&self) -> usize {
        self.watchers
    }

    /// A session started (`true`) or stopped to watch keys.
    pub fn count_watcher(&mut self, begins: bool) {
        self.watchers = if begins {
            self.watchers + 1
        } else {
            self.watchers - 1
        };
    }

    /// Checks how many sessions watch each key.
    ///
    /// # Panics
    /// The numbers differ.
    pub(crate) fn check_counts(&self, watchers: &BTreeMap<(usize, &Vec<u8>), usize>) {
        let own = (self.keys.iter()).map(|((db, key), entry)| ((*db, key), entry.watchers));
        assert!(own.eq(watchers.iter().map(|(key, n)| (*key, *n))));
    }
}
