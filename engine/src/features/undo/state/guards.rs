//! Notes which keys are written while an undo is open. The recording tells a plan what was written before it was made, and its
//! guard what has been written since: so no write goes unseen, not even one that leaves the key as it was.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use crate::acl::UserId;
use crate::data::keyspace::NoticeReader;
use crate::face::Now;
use crate::store::{Notice, Store};

/// A plan ends if it is not used for so long, in milliseconds, unless it belongs to a connection.
const IDLE_MS: u64 = 600_000;

/// The keys that were written since an undo was planned.
pub(crate) struct Guard {
    /// The plan's id.
    pub id: String,
    pub user: UserId,
    /// The client with whose connection it ends.
    pub client: Option<u64>,
    used_ms: u64,
    /// Hashes of the keys, mixed with their databases. (A tree, since it must grow in small steps.)
    keys: BTreeSet<u64>,
    /// Databases that were replaced; `None` for all.
    databases: BTreeSet<Option<usize>>,
    has_overflowed: bool,
    /// There are writes that neither it nor its plan knows of: the steps of another plan, or a part of a transaction.
    pub has_missed: bool,
}

/// What a guard knows of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sighting {
    /// Nobody has written it since this server has made the step's plan.
    Untouched,
    /// No client has written it since the guard began, but it may differ from what the plan has seen.
    NotWritten,
    Written,
    /// Too many keys were written to note them.
    Overflow,
    /// There is no guard.
    Unguarded,
}

/// All guards, the oldest first. It reads the store's notices only while there are any.
#[derive(Default)]
pub(crate) struct Guards {
    all: Vec<Guard>,
    /// A step of an undo is writing.
    pub is_undoing: bool,
    /// The most keys that they note together, by the memory that there is.
    pub keys_max: usize,
}

impl Guards {
    /// The most that there are at once.
    const MAX: usize = 8;

    /// The most keys that they note together without `maxmemory`.
    pub const KEYS_MAX: usize = if cfg!(test) { 100 } else { 4_000_000 };

    /// The memory that a noted key takes.
    const KEY_BYTES: u64 = 20;

    /// Lets the noted keys take a quarter of the headroom, if there is a `maxmemory`.
    pub fn limit_memory(&mut self, headroom_bytes: Option<u64>) {
        let fitting = headroom_bytes.map_or(u64::MAX, |bytes| bytes / 4 / Guards::KEY_BYTES);
        self.keys_max = fitting.min(Guards::KEYS_MAX as u64) as usize;
    }

    pub fn begin(&mut self, id: String, user: UserId, client: Option<u64>, now: Now) -> &mut Guard {
        self.all.push(Guard {
            id,
            user,
            client,
            used_ms: now.mono_ms(),
            keys: BTreeSet::new(),
            databases: BTreeSet::new(),
            has_overflowed: false,
            has_missed: false,
        });
        self.all.last_mut().expect("it was added")
    }

    /// Returns the ids of those that have ended.
    pub fn end(&mut self, is_over: impl Fn(&Guard) -> bool) -> impl Iterator<Item = String> {
        (self.all.extract_if(.., move |guard| is_over(guard))).map(|guard| guard.id)
    }

    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// The one that has to end before another begins.
    pub fn in_the_way(&self) -> Option<&String> {
        let least_used = (self.all.iter()).min_by_key(|it| (it.client.is_some(), it.used_ms));
        Some(&least_used.filter(|_| self.all.len() >= Guards::MAX)?.id)
    }

    pub fn idle(&self, now: Now) -> impl Iterator<Item = &String> {
        let is_idle =
            move |it: &&Guard| it.client.is_none() && now.mono_ms() > it.used_ms + IDLE_MS;
        self.all.iter().filter(is_idle).map(|guard| &guard.id)
    }

    /// Whether the user has such a plan, which then counts as used.
    pub fn touch(&mut self, id: &[u8], user: UserId, now: Now) -> bool {
        let mut all = self.all.iter_mut();
        let found = all.find(|guard| guard.id.as_bytes() == id && guard.user == user);
        found.map(|guard| guard.used_ms = now.mono_ms()).is_some()
    }

    /// Asks the guard of a plan, or else that of the client's connection.
    pub fn sighting(
        &mut self,
        (plan, client): (&[u8], u64),
        (db, hash): (usize, u64),
        now: Now,
    ) -> Sighting {
        let own = self.all.iter().position(|it| it.id.as_bytes() == plan);
        let found = own.or_else(|| self.all.iter().position(|it| it.client == Some(client)));
        let Some(guard) = found.map(|at| &mut self.all[at]) else {
            return Sighting::Unguarded;
        };
        guard.used_ms = now.mono_ms();
        let is_replaced = guard.databases.contains(&None) || guard.databases.contains(&Some(db));
        if guard.has_overflowed {
            Sighting::Overflow
        } else if is_replaced || guard.keys.contains(&mixed(db, hash)) {
            Sighting::Written
        } else if own.is_some() && !guard.has_missed {
            Sighting::Untouched
        } else {
            Sighting::NotWritten
        }
    }

    /// A step of this plan has written. Noting its key would take memory for each key of a flush.
    pub fn note_step(&mut self, plan: &[u8]) {
        for guard in &mut self.all {
            guard.has_missed |= guard.id.as_bytes() != plan;
        }
    }

    fn note_key(&mut self, key: u64) {
        for guard in self.all.iter_mut().filter(|guard| !guard.has_overflowed) {
            guard.keys.insert(key);
        }
        if self.all.iter().map(|it| it.keys.len()).sum::<usize>() > self.keys_max
            && let Some(largest) = self.all.iter_mut().max_by_key(|it| it.keys.len())
        {
            (largest.keys, largest.has_overflowed) = (BTreeSet::new(), true);
        }
    }

    fn note_database(&mut self, db: Option<usize>) {
        for guard in &mut self.all {
            guard.databases.insert(db);
        }
    }
}

impl NoticeReader for Guards {
    fn read(&mut self, notice: Notice<'_>, store: &Store) {
        match notice {
            _ if self.is_undoing => {}
            Notice::KeyWritten { db, key } | Notice::KeyRemoved { db, key } => {
                self.note_key(mixed(db, store.hasher().hash(key)));
            }
            Notice::DatabaseReplaced { db } => self.note_database(Some(db)),
            Notice::AllReplaced => self.note_database(None),
        }
    }

    /// A key that a mistake has let expire is restored all the same.
    fn hears_of_server(&self) -> bool {
        false
    }
}

fn mixed(db: usize, hash: u64) -> u64 {
    hash.wrapping_add(db as u64)
}
