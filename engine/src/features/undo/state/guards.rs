//! Notes which keys are written while an undo is open. The recording tells a plan what was written before it was made, and its
//! guard what has been written since: so no write goes unseen, not even one that leaves the key as it was.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::elements::{Extent, Place, Reach};
use crate::acl::UserId;
use crate::data::keyspace::{Keyspace, NoticeReader};
use crate::face::Now;
use crate::store::{Notice, Store};

/// A plan ends if it is not used for this long, in milliseconds, unless it belongs to a connection.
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
    /// What is known of how these keys were written: see [`Mark`]. `None` if there was no room for that.
    marks: Option<BTreeSet<u64>>,
    /// Databases that were replaced; `None` for all.
    databases: BTreeSet<Option<usize>>,
    has_overflowed: bool,
    /// There are writes that neither it nor its plan knows of: the steps of another plan, or a part of a transaction.
    pub has_missed: bool,
}

/// A fact about a key or one of its elements. A guard keeps its hash.
#[derive(Clone, Copy)]
enum Mark {
    /// All writes of the key have named their elements, or only removed some.
    ByElement = 1,
    /// The key has expired, or was evicted.
    Vanished,
    /// The key's deadline was set or removed.
    Deadline,
    /// The element was set or removed.
    Assigned,
    /// A number was added to the element, or to some within it.
    Added,
    /// A path within the element was written.
    Within,
}

impl Mark {
    fn of(self, key: u64, element: &[u8]) -> u64 {
        xxh3_64_with_seed(element, key ^ (self as u64).rotate_right(8))
    }

    /// The marks of a command on a key. `None` if it writes the whole key.
    fn all_of(reach: &Reach<'_>, key: u64) -> Option<Vec<u64>> {
        let own = if reach.adds {
            Mark::Added
        } else {
            Mark::Assigned
        };
        let mut marks = Vec::new();
        match &reach.extent {
            Extent::Whole => return None,
            Extent::Deadline => marks.push(Mark::Deadline.of(key, b"")),
            // A step sees that an element is gone, and one that comes back is named.
            Extent::Range => {}
            Extent::Places(places) => {
                for place in places {
                    marks.push(own.of(key, &place.name));
                    marks.extend(place.parents().map(|it| Mark::Within.of(key, it)));
                }
            }
        }
        Some(marks)
    }
}

/// What a guard knows of an element.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ElementSighting {
    /// No client has written it since the guard began.
    NotWritten,
    /// Clients have only added to it.
    Added,
    Written,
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
    /// While the notices of a command that writes by element are read: its key, and its marks.
    command: Option<(u64, Vec<u64>)>,
    /// The most keys that they note together, by the memory that there is.
    pub keys_max: usize,
}

impl Guards {
    /// The most that there are at once.
    const MAX: usize = 8;

    /// The most keys that they note together without `maxmemory`.
    pub(crate) const KEYS_MAX: usize = if cfg!(test) { 100 } else { 4_000_000 };

    /// The memory that a noted key takes.
    const KEY_BYTES: u64 = 20;

    /// Lets the noted keys take a quarter of the headroom, if there is a `maxmemory`.
    pub(crate) fn limit_memory(&mut self, headroom_bytes: Option<u64>) {
        let fitting = headroom_bytes.map_or(u64::MAX, |bytes| bytes / 4 / Guards::KEY_BYTES);
        self.keys_max = fitting.min(Guards::KEYS_MAX as u64) as usize;
    }

    pub(crate) fn begin(
        &mut self,
        id: String,
        user: UserId,
        client: Option<u64>,
        now: Now,
    ) -> &mut Guard {
        self.all.push(Guard {
            id,
            user,
            client,
            used_ms: now.mono_ms(),
            keys: BTreeSet::new(),
            marks: Some(BTreeSet::new()),
            databases: BTreeSet::new(),
            has_overflowed: false,
            has_missed: false,
        });
        self.all.last_mut().expect("it was added")
    }

    /// Returns the ids of those that have ended.
    pub(crate) fn end(&mut self, is_over: impl Fn(&Guard) -> bool) -> impl Iterator<Item = String> {
        (self.all.extract_if(.., move |guard| is_over(guard))).map(|guard| guard.id)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// The one that has to end before another begins.
    pub(crate) fn in_the_way(&self) -> Option<&String> {
        let least_used = (self.all.iter()).min_by_key(|it| (it.client.is_some(), it.used_ms));
        Some(&least_used.filter(|_| self.all.len() >= Guards::MAX)?.id)
    }

    pub(crate) fn idle(&self, now: Now) -> impl Iterator<Item = &String> {
        let is_idle =
            move |it: &&Guard| it.client.is_none() && now.mono_ms() > it.used_ms + IDLE_MS;
        self.all.iter().filter(is_idle).map(|guard| &guard.id)
    }

    /// Whether the user has such a plan, which then counts as used.
    pub(crate) fn touch(&mut self, id: &[u8], user: UserId, now: Now) -> bool {
        let mut all = self.all.iter_mut();
        let found = all.find(|guard| guard.id.as_bytes() == id && guard.user == user);
        found.map(|guard| guard.used_ms = now.mono_ms()).is_some()
    }

    /// Asks the guard of a plan, or else that of the client's connection.
    pub(crate) fn sighting(
        &mut self,
        (plan, client): (&[u8], u64),
        (db, hash): (usize, u64),
        now: Now,
    ) -> Sighting {
        let Some(guard) = self.position(plan, client).map(|at| &mut self.all[at]) else {
            return Sighting::Unguarded;
        };
        guard.used_ms = now.mono_ms();
        if guard.has_overflowed {
            Sighting::Overflow
        } else if guard.is_replaced(db) || guard.keys.contains(&mixed(db, hash)) {
            Sighting::Written
        } else if guard.has_seen_all_since(plan) {
            Sighting::Untouched
        } else {
            Sighting::NotWritten
        }
    }

    /// Asks the same guard about an element of a key, or with `None` about its deadline.
    pub(crate) fn element_sighting(
        &self,
        (plan, client): (&[u8], u64),
        (db, hash): (usize, u64),
        place: Option<&Place<'_>>,
    ) -> ElementSighting {
        let (guard, key) = (
            self.position(plan, client).map(|at| &self.all[at]),
            mixed(db, hash),
        );
        let Some(guard) = guard.filter(|it| it.is_replaced(db) || it.keys.contains(&key)) else {
            return ElementSighting::NotWritten;
        };
        let has = |mark: Mark, element: &[u8]| {
            (guard.marks.as_ref()).is_some_and(|marks| marks.contains(&mark.of(key, element)))
        };
        let has_around = |mark| {
            place.is_some_and(|it| has(mark, &it.name) || it.parents().any(|it| has(mark, it)))
        };
        let is_written = guard.is_replaced(db)
            || !has(Mark::ByElement, b"")
            || has(Mark::Vanished, b"")
            || has_around(Mark::Assigned)
            || place.map_or(has(Mark::Deadline, b""), |it| has(Mark::Within, &it.name));
        match (is_written, has_around(Mark::Added)) {
            (true, _) => ElementSighting::Written,
            (false, true) => ElementSighting::Added,
            (false, false) => ElementSighting::NotWritten,
        }
    }

    /// Whether a plan and its guard together know of every write.
    pub(crate) fn has_seen_all_since(&self, plan: &[u8]) -> bool {
        self.all.iter().any(|guard| guard.has_seen_all_since(plan))
    }

    fn position(&self, plan: &[u8], client: u64) -> Option<usize> {
        let own = self.all.iter().position(|it| it.id.as_bytes() == plan);
        own.or_else(|| self.all.iter().position(|it| it.client == Some(client)))
    }

    /// A step has taken increments back from an element. No step may do so again, of whichever plan.
    pub(crate) fn note_subtraction(&mut self, (db, hash): (usize, u64), element: &[u8]) {
        let key = mixed(db, hash);
        self.command = Some((key, Vec::from([Mark::Assigned.of(key, element)])));
        self.note_key(key);
        self.command = None;
    }

    /// A step of this plan has written. Noting its key would take memory for each key of a flush.
    pub(crate) fn note_step(&mut self, plan: &[u8]) {
        for guard in &mut self.all {
            guard.has_missed |= guard.id.as_bytes() != plan;
        }
    }

    fn note_key(&mut self, key: u64) {
        let command = self.command.as_ref().filter(|it| it.0 == key);
        for guard in self.all.iter_mut().filter(|guard| !guard.has_overflowed) {
            let (is_first, by_element) = (guard.keys.insert(key), Mark::ByElement.of(key, b""));
            match (&mut guard.marks, command) {
                (Some(marks), Some((_, own))) => {
                    marks.extend(own.iter().copied().chain(is_first.then_some(by_element)))
                }
                (Some(marks), None) => _ = marks.remove(&by_element),
                (None, _) => {}
            }
        }
        self.keep_within_memory();
    }

    /// Marks go first. Without them, a key that was written counts as written in all its elements.
    fn keep_within_memory(&mut self) {
        let marks = |guard: &Guard| guard.marks.as_ref().map_or(0, BTreeSet::len);
        while self
            .all
            .iter()
            .map(|it| it.keys.len() + marks(it))
            .sum::<usize>()
            > self.keys_max
            && let Some(largest) =
                (self.all.iter_mut().filter(|it| marks(it) > 0)).max_by_key(|it| marks(it))
        {
            largest.marks = None;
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

impl Guard {
    fn is_replaced(&self, db: usize) -> bool {
        self.databases.contains(&None) || self.databases.contains(&Some(db))
    }

    fn has_seen_all_since(&self, plan: &[u8]) -> bool {
        self.id.as_bytes() == plan && !self.has_missed
    }
}

/// Delivers the notices of a command with these words. If there are guards, they learn which elements it has written.
#[inline]
pub(crate) fn deliver_notices(keyspace: &mut Keyspace, db: usize, words: &[&[u8]]) {
    if keyspace.store.queued_notices() > 0 {
        deliver_with_marks(keyspace, db, words);
    }
}

#[cold]
fn deliver_with_marks(keyspace: &mut Keyspace, db: usize, words: &[&[u8]]) {
    let hasher = *keyspace.store.hasher();
    let (Some(guards), Some(name)) = (keyspace.reader_mut::<Guards>(), words.get(1)) else {
        return keyspace.deliver_notices();
    };
    let key = mixed(db, hasher.hash(name));
    guards.command = Mark::all_of(&Reach::of(words, name), key).map(|marks| (key, marks));
    keyspace.deliver_notices();
    if let Some(guards) = keyspace.reader_mut::<Guards>() {
        guards.command = None;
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

    /// Expiry is no write: a key that a mistake has let expire is restored all the same. But if a client creates it anew, its
    /// elements are no longer those that the plan has seen.
    fn read_by_server(&mut self, notice: Notice<'_>, store: &Store) {
        if let Notice::KeyRemoved { db, key } = notice {
            let mark = Mark::Vanished.of(mixed(db, store.hasher().hash(key)), b"");
            let all = self.all.iter_mut().filter_map(|guard| guard.marks.as_mut());
            all.for_each(|marks| _ = marks.insert(mark));
            self.keep_within_memory();
        }
    }
}

fn mixed(db: usize, hash: u64) -> u64 {
    hash.wrapping_add(db as u64)
}
