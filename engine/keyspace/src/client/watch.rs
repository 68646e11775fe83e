//! WATCH: each watched key has a version that increases with every change, and EXEC compares it. Blocked clients
//! ([`Waits`]) and client-side caches ([`Tracking`]) are informed of changes from here, too.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::tracking::Tracking;
use super::waits::Waits;

/// A key that one session watches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Watched {
    /// The database it is in.
    pub db: usize,
    /// The key.
    pub key: Vec<u8>,
    /// Its version at WATCH.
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

    /// A key changed.
    #[inline]
    pub fn touch(&mut self, db: usize, key: &[u8]) {
        self.touch_watchers(db, key);
        self.waits.touch(db, key);
    }

    /// A key changed in a way that cannot unblock a client.
    #[inline]
    pub fn touch_watchers(&mut self, db: usize, key: &[u8]) {
        self.touch_in_database(db, key);
        self.tracking.touch(key);
    }

    #[doc(hidden)]
    #[deprecated = "use `touch_by_server`"]
    pub fn touch_by_nobody(&mut self, db: usize, key: &[u8]) {
        self.touch_by_server(db, key);
    }

    /// A key was deleted by the server itself: it expired or was evicted.
    #[inline]
    pub fn touch_by_server(&mut self, db: usize, key: &[u8]) {
        self.touch_in_database(db, key);
        self.waits.touch(db, key);
        self.tracking.touch_by_server(key);
    }

    /// A key changed together with its whole database; blocked clients and caches are informed separately.
    #[inline]
    pub fn touch_in_database(&mut self, db: usize, key: &[u8]) {
        if !self.keys.is_empty() {
            self.touch_slow(db, key);
        }
    }

    #[cold]
    fn touch_slow(&mut self, db: usize, key: &[u8]) {
        if let Some(entry) = self.keys.get_mut(&(db, key.to_vec())) {
            entry.version += 1;
        }
    }

    /// All data was replaced.
    pub fn touch_all(&mut self) {
        self.keys.values_mut().for_each(|entry| entry.version += 1);
        self.waits.touch_database(None);
        self.tracking.touch_all();
    }

    /// The watched keys of a database, needed before it is flushed or swapped.
    pub fn in_database(&self, db: usize) -> Vec<Vec<u8>> {
        self.keys
            .range((db, Vec::new())..(db + 1, Vec::new()))
            .map(|((_, key), _)| key.clone())
            .collect()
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
    pub fn check_counts(&self, watchers: &BTreeMap<(usize, &Vec<u8>), usize>) {
        let own = (self.keys.iter()).map(|((db, key), entry)| ((*db, key), entry.watchers));
        assert!(own.eq(watchers.iter().map(|(key, n)| (*key, *n))));
    }
}
