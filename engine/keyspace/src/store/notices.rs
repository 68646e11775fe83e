//! Notices: the store says which keys and databases have changed.
//!
//! Each operation that changes a value, an expiry or memcached's metadata leaves a [`Notice`], whoever calls it. Uses of a
//! key, its `raw` mark and defragmentation leave none. Notices are queued until
//! [`Keyspace::deliver_notices`](crate::data::keyspace::Keyspace::deliver_notices). While nobody listens, none is made.
//!
//! A notice comes with a [`Signal`], since Redis does not tell clients of every write. A writer can choose the signal, but
//! cannot withhold the notice: what has to follow the data, such as an index, never sees signals.

use alloc::vec::Vec;
use core::ops::Range;

use super::Store;

/// Between commands, the queue keeps room for at most this many notices, and for `KEPT_KEY_BYTES` of their keys.
const KEPT_NOTICES: usize = 256;
const KEPT_KEY_BYTES: usize = 16 << 10;

/// What has changed. Its reader finds the store as it is after all queued notices.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notice<'a> {
    /// A key was created or written. Its value may be the same as before.
    KeyWritten {
        /// The key's database.
        db: usize,
        /// The key's name.
        key: &'a [u8],
    },
    /// A key was removed.
    KeyRemoved {
        /// The key's database.
        db: usize,
        /// The key's name.
        key: &'a [u8],
    },
    /// A database was emptied, or swapped with another.
    DatabaseReplaced {
        /// The number of the database.
        db: usize,
    },
    /// All databases were replaced by those of a snapshot, or by empty ones.
    AllReplaced,
}

/// Which clients hear of a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signal {
    /// Clients that watch the key, cache it or are blocked on it. The default.
    All,
    /// Like `All`, for a change that no client has made: NOLOOP does not apply in broadcast mode.
    ByServer,
    /// Clients that watch or cache the key: entries were removed from a stream.
    Watchers,
    /// Clients that are blocked on the key: a consumer group has lost entries, or is gone.
    Blocked,
    /// None: only an encoding or a consumer group has changed, or nothing at all, or the key is being loaded.
    None,
}

/// What a write does to its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Write {
    Set,
    Remove,
}

#[derive(Debug)]
enum Subject {
    /// The range is that of its name in [`Notices::keys`].
    Key(usize, Range<usize>, Write),
    Database(usize),
    All,
}

/// The queue of notices.
#[derive(Debug, Default)]
pub(super) struct Notices {
    /// Whether anybody listens.
    pub are_wanted: bool,
    queue: Vec<(Subject, Signal)>,
    keys: Vec<u8>,
}

impl Notices {
    /// Queues a notice for a key. The caller has checked that notices are wanted.
    #[cold]
    pub(crate) fn add_key(&mut self, db: usize, key: &[u8], write: Write) {
        // A command may write one long key once for each of many fields.
        let name = match self.queue.last() {
            Some((Subject::Key(_, last, _), _)) if self.keys[last.clone()] == *key => last.clone(),
            _ => {
                self.keys.extend_from_slice(key);
                self.keys.len() - key.len()..self.keys.len()
            }
        };
        (self.queue).push((Subject::Key(db, name, write), Signal::All));
    }

    /// Queues a notice for a database, or for all of them.
    pub(crate) fn add_database(&mut self, db: Option<usize>) {
        if self.are_wanted {
            (self.queue).push((db.map_or(Subject::All, Subject::Database), Signal::All));
        }
    }
}

impl Store {
    /// Says whether anybody listens to notices.
    pub(crate) fn want_notices(&mut self, wanted: bool) {
        self.notices.are_wanted = wanted;
    }

    /// Whether anybody listens to notices.
    pub fn wants_notices(&self) -> bool {
        self.notices.are_wanted
    }

    /// The number of queued notices.
    #[inline]
    pub fn queued_notices(&self) -> usize {
        self.notices.queue.len()
    }

    /// The queued notices in order. Of several in a row for one key and with one signal, only the last.
    pub(crate) fn notices(&self) -> impl Iterator<Item = (Notice<'_>, Signal)> {
        let runs = self.notices.queue.chunk_by(|a, b| match (&a.0, &b.0) {
            (Subject::Key(db, name, _), Subject::Key(next_db, next_name, _)) => {
                (db, name, a.1) == (next_db, next_name, b.1)
            }
            _ => false,
        });
        runs.filter_map(<[_]>::last).map(|(subject, signal)| {
            let notice = match *subject {
                Subject::Key(db, ref name, write) => {
                    let key = &self.notices.keys[name.clone()];
                    match write {
                        Write::Set => Notice::KeyWritten { db, key },
                        Write::Remove => Notice::KeyRemoved { db, key },
                    }
                }
                Subject::Database(db) => Notice::DatabaseReplaced { db },
                Subject::All => Notice::AllReplaced,
            };
            (notice, *signal)
        })
    }

    /// Empties the queue.
    pub(crate) fn clear_notices(&mut self) {
        let Notices { queue, keys, .. } = &mut self.notices;
        queue.clear();
        keys.clear();
        queue.shrink_to(KEPT_NOTICES);
        keys.shrink_to(KEPT_KEY_BYTES);
    }

    /// Gives `signal` to the notices from index `first` on, unless they have got one already.
    #[inline]
    pub(crate) fn set_signal(&mut self, first: usize, signal: Signal) {
        for (_, own) in self.notices.queue.iter_mut().skip(first) {
            if *own == Signal::All {
                *own = signal;
            }
        }
    }

    /// Calls `write`, whose notices get this signal.
    #[inline]
    pub(crate) fn with_signal<R>(
        &mut self,
        signal: Signal,
        write: impl FnOnce(&mut Store) -> R,
    ) -> R {
        let before = self.queued_notices();
        let result = write(self);
        self.set_signal(before, signal);
        result
    }

    /// Queues a notice for a key that was not written, where Redis signals a change nevertheless.
    pub(crate) fn announce(&mut self, db: usize, key: &[u8]) {
        if self.notices.are_wanted {
            let found = self.find(db, self.hasher.key(key));
            (self.notices).add_key(db, key, found.map_or(Write::Remove, |_| Write::Set));
        }
    }

    /// Queues a notice that all data was replaced, after it was loaded key by key.
    pub fn announce_all(&mut self) {
        self.notices.add_database(None);
    }

    /// Takes the place of another store, with all its work in progress, and returns what it was. The listeners stay.
    pub fn exchange(&mut self, mut other: Store) -> Store {
        core::mem::swap(self, &mut other);
        core::mem::swap(&mut self.notices, &mut other.notices);
        self.announce_all();
        other
    }
}
