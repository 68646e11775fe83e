//! What the store notes about the use of keys: which are new, for adaptive eviction, and all that happens to a sample of
//! them, for the estimate of hit ratios. Both are noted by hash, and cost one branch while they are not wanted.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::Database;

/// Most new keys that wait to be taken. Only a single command that adds more, or the load of a file, gets there.
const ARRIVALS_MAX: usize = 1 << 14;

/// Most events that wait to be taken. With more, the sample is made smaller.
const EVENTS_MAX: usize = 4096;

/// Which new keys are noted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Arrivals {
    /// None.
    #[default]
    None,
    /// All that are inserted.
    All,
    /// Keys that get an expiry, when they are inserted or later.
    Expiring,
}

/// What happened to a key of the sample, or to its whole database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Use {
    /// The key was read.
    Hit,
    /// The key was looked for, and is not there.
    Miss,
    /// The key was created or changed.
    Write,
    /// The key was deleted or has expired, or a client has asked to delete it when it was not there.
    Delete,
    /// The key was evicted.
    Evict,
    /// The database was emptied.
    Flush,
    /// The database was swapped with the one whose number is in place of the hash.
    Swap,
}

/// One use of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UseEvent {
    /// The key's hash.
    pub hash: u64,
    /// The key's database.
    pub db: u32,
    /// What happened.
    pub kind: Use,
}

/// A sample of all keys: those for which the low half of the hash is below a bound.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KeySample(u32);

impl KeySample {
    /// All keys, but for one in four billion.
    pub const ALL: KeySample = KeySample(u32::MAX);

    /// Whether the key with this hash belongs to it.
    #[inline(always)]
    pub fn contains(self, hash: u64) -> bool {
        (hash as u32) < self.0
    }

    /// The sample's share of all keys.
    pub fn rate(self) -> f64 {
        f64::from(self.0) / f64::from(u32::MAX)
    }

    /// A sample that is `factor` times as large, but not empty. The larger of the two contains the smaller.
    pub fn scaled(self, factor: f64) -> KeySample {
        KeySample(((f64::from(self.0) * factor) as u32).max(1))
    }
}

/// What the store notes about new keys, and about the use of a sample of keys.
#[derive(Debug, Default)]
pub struct Usage {
    wanted: Arrivals,
    /// Database and hash of new keys, the oldest first.
    pub arrivals: VecDeque<(usize, u64)>,
    /// The keys whose uses are noted; none by default.
    pub sample: KeySample,
    /// The uses of the sample's keys, the oldest first.
    pub events: Vec<UseEvent>,
    /// Whether access fields may have been written under an adaptive policy.
    pub was_adaptive: bool,
}

impl Usage {
    /// Chooses which new keys are noted from now on, and forgets those so far.
    pub fn want_arrivals(&mut self, wanted: Arrivals) {
        (self.wanted, self.arrivals) = (wanted, VecDeque::new());
    }

    /// Which new keys are noted.
    #[inline]
    pub fn wanted_arrivals(&self) -> Arrivals {
        self.wanted
    }

    /// A key was inserted.
    #[inline(always)]
    pub(super) fn on_insert(&mut self, db: usize, hash: u64, expires: bool) {
        if self.wanted != Arrivals::None && (expires || self.wanted == Arrivals::All) {
            self.add_arrival(db, hash);
        }
        self.note(db, hash, Use::Write);
    }

    /// A key that had no expiry has got one.
    #[inline]
    pub(super) fn on_first_deadline(&mut self, db: usize, hash: u64) {
        if self.wanted == Arrivals::Expiring {
            self.add_arrival(db, hash);
        }
    }

    fn add_arrival(&mut self, db: usize, hash: u64) {
        if self.arrivals.len() < ARRIVALS_MAX {
            self.arrivals.push_back((db, hash));
        }
    }

    /// Notes a use of a key, if that is in the sample.
    #[inline(always)]
    pub fn note(&mut self, db: usize, hash: u64, kind: Use) {
        if self.sample.contains(hash) {
            self.add_event(db, hash, kind);
        }
    }

    /// A database loses its keys.
    pub(super) fn on_flush(&mut self, db: usize, database: &Database) {
        if !database.is_empty() {
            // (Every sample that is not empty has the hash 0.)
            self.note(db, 0, Use::Flush);
        }
    }

    /// Two databases were swapped.
    pub(super) fn on_swap(&mut self, a: usize, b: usize) {
        if self.sample.contains(0) {
            self.add_event(a, b as u64, Use::Swap);
        }
    }

    #[cold]
    fn add_event(&mut self, db: usize, hash: u64, kind: Use) {
        let db = u32::try_from(db).unwrap_or(u32::MAX);
        let event = UseEvent { hash, db, kind };
        if let Some(last) = self.events.last_mut()
            && (last.hash, last.db) == (hash, db)
            // One command may write its key several times. An eviction is noted after its deletion.
            && matches!((last.kind, kind), (Use::Write, Use::Write) | (Use::Delete, Use::Evict))
        {
            *last = event;
            return;
        }
        self.events.push(event);
        if self.events.len() >= EVENTS_MAX {
            self.halve_sample();
        }
    }

    fn halve_sample(&mut self) {
        let sample = self.sample.scaled(0.5);
        self.sample = sample;
        (self.events).retain(|event| event.kind == Use::Swap || sample.contains(event.hash));
        // Events on whole databases, or on a few hot keys, may remain.
        self.events.truncate(EVENTS_MAX * 3 / 4);
    }
}
