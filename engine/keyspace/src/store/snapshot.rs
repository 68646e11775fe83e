//! Iterating over a snapshot: all databases exactly as they were when it began, in bounded steps.
//!
//! The walk visits each table in hash order. Concurrent writes are handled as follows:
//!
//! - Before an entry ahead of the walk is changed or removed, a copy is *saved* and the entry is marked, so that the
//!   walk skips it. Large values are shared, not copied.
//! - New entries ahead of the walk are marked, too. The walk clears the marks it passes, so none remain when it ends.
//! - The walk takes over flushed tables. Swapped databases keep their old numbers.
//!
//! Only one walk can run at a time. After [`Store::abandon_walk`], it saves no more copies, but continues through the
//! remaining tables to clear its marks.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::Store;
use super::entry::{Entry, EntryRef, Object, OwnedValue, ValueRef};
use super::item::ItemMeta;
use super::key::Hasher;
use super::table::{Place, Table};
use crate::value::long_text::Held;

/// A key at the time when the snapshot began.
#[derive(Debug)]
pub struct SnapshotItem<'a> {
    /// The key's database.
    pub db: usize,
    /// The key.
    pub key: &'a [u8],
    /// The key's value.
    pub value: SnapshotValue<'a>,
    /// The key's expiry in Unix milliseconds.
    pub deadline: Option<u64>,
    /// The key's access clock.
    pub access: u32,
    /// What memcached keeps with it.
    pub item: Option<ItemMeta>,
    /// Whether it is never evicted.
    pub is_blessed: bool,
}

/// A value at the time when the snapshot began.
#[derive(Debug)]
pub enum SnapshotValue<'a> {
    /// A value that can be copied or shared.
    Plain(ValueRef<'a>),
    /// A long string, read in blocks while it may change.
    Held(Held),
}

/// Size of a database when the snapshot began.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DatabaseSize {
    /// The database's number.
    pub db: usize,
    /// Number of keys.
    pub keys: usize,
    /// Number of keys with an expiry.
    pub expires: usize,
}

/// Longer strings are held (see [`Held`]) rather than shared: changing a shared string copies all of it.
const HOLD_MIN_BYTES: usize = 256 << 10;

/// A saved value counts as at most this many bytes: of a larger one, mostly only some pieces change.
const COUNTED_BYTES_MAX: usize = 1 << 20;

/// How many saved entries one step returns.
const SAVED_PER_STEP: usize = 8;

struct Saved {
    db: usize,
    key: Vec<u8>,
    value: SavedValue,
    /// This key's part of [`Walk::saved_bytes`].
    bytes: usize,
    deadline: Option<u64>,
    access: u32,
    item: Option<ItemMeta>,
    is_blessed: bool,
}

enum SavedValue {
    Plain(OwnedValue),
    /// A compressed value. It is expanded only when it is written.
    Cold(Entry),
    Held(Held),
}

/// Holds the value if it is a long string.
fn hold_long_string(value: ValueRef<'_>) -> Option<Held> {
    match value {
        ValueRef::Object(Object::Str(text)) if text.len() > HOLD_MIN_BYTES => Some(text.hold()),
        _ => None,
    }
}

/// A table that the walk still has to visit.
struct Target {
    /// The database's number when the walk began.
    db: usize,
    at: TableState,
}

enum TableState {
    /// The table is now that of this database.
    Live(usize),
    /// The database was flushed, and the walk owns its table: the table, the next position, and the entries' memory.
    Detached(Table, u64, usize),
}

/// The state of a snapshot's walk through all databases.
pub(super) struct Walk {
    targets: VecDeque<Target>,
    saved: VecDeque<Saved>,
    /// About the memory of `saved`.
    saved_bytes: usize,
    /// The size of all entries that were saved, without collections and held strings, which they share.
    copied_bytes: u64,
    /// The snapshot was abandoned; the walk only clears marks.
    abandoned: bool,
}

impl Walk {
    /// Whether entries must still be saved before changes.
    pub(super) fn saves_changes(&self) -> bool {
        !self.abandoned
    }

    #[cold]
    pub(super) fn save(&mut self, db: usize, entry: EntryRef<'_>) {
        let number = self
            .targets
            .iter()
            .find(|t| matches!(t.at, TableState::Live(live) if live == db))
            .map_or(db, |t| t.db);
        let text = match entry.resident_object() {
            Some(Object::Str(text)) if text.len() <= HOLD_MIN_BYTES => text.len(),
            _ => 0,
        };
        self.copied_bytes += (entry.size() + text) as u64;
        let bytes = size_of::<Saved>() + entry.memory().min(COUNTED_BYTES_MAX);
        self.saved_bytes += bytes;
        self.saved.push_back(Saved {
            bytes,
            db: number,
            key: entry.key().to_vec(),
            value: match entry.resident() {
                Ok(value) => hold_long_string(value)
                    .map_or_else(|| SavedValue::Plain(value.to_owned()), SavedValue::Held),
                Err(_) => SavedValue::Cold(entry.rebuilt(None, None)),
            },
            deadline: entry.deadline(),
            access: entry.access(),
            item: entry.item(),
            is_blessed: entry.is_blessed(),
        });
    }

    /// Called when a database is flushed: keeps its table, or returns it if the walk does not need it.
    pub(super) fn detach(
        &mut self,
        db: usize,
        table: Table,
        from: u64,
        entry_bytes: usize,
    ) -> Option<Table> {
        let is_it = |t: &Target| matches!(t.at, TableState::Live(live) if live == db);
        if self.abandoned {
            self.targets.retain(|t| !is_it(t));
            return Some(table);
        }
        match self.targets.iter_mut().find(|t| is_it(t)) {
            Some(target) => {
                target.at = TableState::Detached(table, from, entry_bytes);
                None
            }
            None => Some(table),
        }
    }

    pub(super) fn is_finished(&self) -> bool {
        self.targets.is_empty() && self.saved.is_empty()
    }

    pub(super) fn swapped(&mut self, a: usize, b: usize) {
        for target in &mut self.targets {
            match &mut target.at {
                TableState::Live(live) if *live == a => *live = b,
                TableState::Live(live) if *live == b => *live = a,
                _ => {}
            }
        }
    }
}

impl Store {
    /// Starts a walk and returns the databases' sizes; `None` if one is already running.
    pub fn begin_walk(&mut self) -> Option<Vec<DatabaseSize>> {
        if self.walk.is_some() {
            return None;
        }
        let mut sizes = Vec::new();
        let mut targets = VecDeque::new();
        for db in 0..self.databases.len() {
            if self.databases[db].is_empty() {
                continue;
            }
            let database = &mut self.databases[db];
            database.walk_from = Some(0);
            sizes.push(DatabaseSize {
                db,
                keys: database.len(),
                expires: database.expires(),
            });
            targets.push_back(Target {
                db,
                at: TableState::Live(db),
            });
        }
        self.walk = Some(Walk {
            targets,
            saved: VecDeque::new(),
            saved_bytes: 0,
            copied_bytes: 0,
            abandoned: false,
        });
        Some(sizes)
    }

    /// Whether a walk is running.
    pub fn walking(&self) -> bool {
        self.walk.is_some()
    }

    /// Number of saved entries that the walk has not returned yet.
    pub fn saved_ahead(&self) -> usize {
        self.walk.as_ref().map_or(0, |w| w.saved.len())
    }

    /// About the memory that only the walk still needs: saved entries, and flushed tables.
    pub fn kept_for_walk_bytes(&self) -> usize {
        let flushed = |target: &Target| match target.at {
            TableState::Live(_) => 0,
            TableState::Detached(_, _, bytes) => bytes,
        };
        (self.walk.as_ref()).map_or(0, |walk| {
            walk.saved_bytes + walk.targets.iter().map(flushed).sum::<usize>()
        })
    }

    /// Bytes of keys and strings that were copied for the walk because they changed ahead of it.
    pub fn copied_bytes(&self) -> u64 {
        self.walk.as_ref().map_or(0, |walk| walk.copied_bytes)
    }

    /// Abandons the snapshot. The walk ends immediately or after further [`Store::walk_step`] calls, which return
    /// nothing.
    pub fn abandon_walk(&mut self) {
        let Some(mut walk) = self.walk.take() else {
            return;
        };
        (walk.abandoned, walk.saved_bytes) = (true, 0);
        for saved in walk.saved.drain(..) {
            if let SavedValue::Plain(OwnedValue::Object(object)) = saved.value {
                self.discard_object(object);
            }
        }
        let mut targets = core::mem::take(&mut walk.targets);
        for target in targets.drain(..) {
            match target.at {
                TableState::Detached(table, _, bytes) => self.garbage.add_table(table, bytes),
                TableState::Live(_) => walk.targets.push_back(target),
            }
        }
        self.walk = (!walk.is_finished()).then_some(walk);
    }

    /// Passes some saved entries to `visit` or, if there are none, the entries of the next bucket. Returns whether the
    /// walk is complete.
    pub fn walk_step(&mut self, mut visit: impl FnMut(SnapshotItem<'_>)) -> bool {
        let Some(mut walk) = self.walk.take() else {
            return true;
        };
        let some = walk.saved.len().min(SAVED_PER_STEP);
        for saved in walk.saved.drain(..some) {
            walk.saved_bytes -= saved.bytes;
            let owned;
            let value = match saved.value {
                SavedValue::Held(held) => SnapshotValue::Held(held),
                SavedValue::Plain(value) => {
                    owned = value;
                    SnapshotValue::Plain(owned.view())
                }
                SavedValue::Cold(entry) => {
                    owned = entry.into_parts().value;
                    SnapshotValue::Plain(owned.view())
                }
            };
            visit(SnapshotItem {
                db: saved.db,
                key: &saved.key,
                value,
                deadline: saved.deadline,
                access: saved.access,
                item: saved.item,
                is_blessed: saved.is_blessed,
            });
        }
        if walk.is_finished() {
            return true;
        }
        let Some(target) = walk.targets.front_mut().filter(|_| some == 0) else {
            self.walk = Some(walk);
            return false;
        };
        let (table, from) = match &mut target.at {
            TableState::Live(live) => {
                let database = &mut self.databases[*live];
                let from = database.walk_from.unwrap_or(0);
                (&mut database.table, from)
            }
            TableState::Detached(table, from, _) => (table, *from),
        };
        let (abandoned, hasher) = (walk.abandoned, self.hasher);
        let next = step(table, from, &hasher, target.db, &mut |item| {
            if !abandoned {
                visit(item);
            }
        });
        match (&mut target.at, next) {
            (TableState::Live(live), next) => {
                self.databases[*live].walk_from = next;
                if next.is_none() {
                    walk.targets.pop_front();
                }
            }
            (TableState::Detached(_, from, _), Some(next)) => *from = next,
            (TableState::Detached(..), None) => {
                if let Some(Target {
                    at: TableState::Detached(table, _, bytes),
                    ..
                }) = walk.targets.pop_front()
                {
                    self.garbage.add_table(table, bytes);
                }
            }
        }
        let done = walk.is_finished();
        if !done {
            self.walk = Some(walk);
        }
        done
    }
}

fn step(
    table: &mut Table,
    from: u64,
    hasher: &Hasher,
    db: usize,
    visit: &mut impl FnMut(SnapshotItem<'_>),
) -> Option<u64> {
    let mut marked: smallvec::SmallVec<Place, 32> = smallvec::SmallVec::new();
    let hash_of = |key: &[u8]| hasher.hash(key);
    let next = table.walk_once(from, hash_of, |place, entry| {
        if entry.marked() {
            marked.push(place);
            return;
        }
        entry.read(|value| {
            visit(SnapshotItem {
                db,
                key: entry.key(),
                value: hold_long_string(value)
                    .map_or(SnapshotValue::Plain(value), SnapshotValue::Held),
                deadline: entry.deadline(),
                access: entry.access(),
                item: entry.item(),
                is_blessed: entry.is_blessed(),
            });
        });
    });
    for place in marked {
        table.entry_mut(place).mark(false);
    }
    next
}

#[cfg(test)]
mod tests {
    use super::super::Deadline;
    use super::super::entry::Value;
    use super::super::key::Key;
    use super::*;
    use alloc::collections::BTreeMap;
    use proptest::prelude::*;

    type Model = BTreeMap<(usize, u16), (i64, Option<u64>)>;

    fn key(store: &Store, k: u16) -> (Vec<u8>, u64) {
        let bytes = k.to_le_bytes().to_vec();
        let hash = store.hasher().hash(&bytes);
        (bytes, hash)
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(60))]
        /// Whatever is written, flushed or swapped meanwhile, the walk returns each key of the start exactly once, with
        /// its old value; the store stays consistent.
        #[test]
        fn a_walk_returns_the_data_of_its_start(ops in prop::collection::vec((0u8..20, 0usize..3, 0u16..400, 0u64..4), 1..3000)) {
            let mut store = Store::new(3, Hasher::new((1, 2), false));
            let (mut model, mut walking): (Model, Option<Model>) = Default::default();
            let mut got = Model::new();
            let mut walks = 0;
            for (i, (op, db, k, ttl)) in ops.into_iter().enumerate() {
                let (bytes, hash) = key(&store, k);
                let key = Key { bytes: &bytes, hash };
                match op {
                    0..8 => {
                        let deadline = [Deadline::Keep, Deadline::Clear, Deadline::At(500), Deadline::At(900)][ttl as usize];
                        store.set(db, key, Value::Int(i as i64), deadline, 0);
                        let old = model.get(&(db, k)).and_then(|v| v.1);
                        let new = match deadline { Deadline::Keep => old, Deadline::Clear => None, Deadline::At(at) => Some(at) };
                        model.insert((db, k), (i as i64, new));
                    }
                    8..12 => {
                        if let Some(place) = store.find(db, key) {
                            store.delete(db, key, place);
                        }
                        model.remove(&(db, k));
                    }
                    12 if k < 20 => {
                        store.flush(db);
                        model.retain(|&(d, _), _| d != db);
                    }
                    13 if k < 40 => {
                        store.swap(0, db);
                        model = model.into_iter().map(|((d, k), v)| ((if d == 0 { db } else if d == db { 0 } else { d }, k), v)).collect();
                    }
                    14 => {
                        if let Some(place) = store.find(db, key) {
                            let deadline = (ttl > 0).then_some(ttl);
                            store.set_deadline(db, key, place, deadline);
                            model.get_mut(&(db, k)).unwrap().1 = deadline;
                        }
                    }
                    15 if k < 20 => {
                        store.abandon_walk();
                        walking = None;
                    }
                    15.. if walking.is_none() && store.walking() => {
                        store.walk_step(|_| panic!("an abandoned walk is silent"));
                    }
                    15.. if walking.is_none() => {
                        if store.begin_walk().is_some() {
                            walking = Some(model.clone());
                            got.clear();
                        }
                    }
                    _ => {
                        let mut twice = false;
                        let done = store.walk_step(|item| {
                            let k = u16::from_le_bytes(item.key.try_into().unwrap());
                            let SnapshotValue::Plain(ValueRef::Int(n)) = item.value else { panic!() };
                            twice |= got.insert((item.db, k), (n, item.deadline)).is_some();
                        });
                        prop_assert!(!twice);
                        if done && let Some(expected) = walking.take() {
                            prop_assert_eq!(&got, &expected);
                            walks += 1;
                        }
                    }
                }
                if i % 97 == 0 { store.invariants(); }
                store.free_some(10);
            }
            store.invariants();
            let _ = walks;
        }
    }

    #[test]
    fn saved_entries_are_returned_in_small_steps() {
        let mut store = Store::new(1, Hasher::new((1, 2), false));
        let set = |store: &mut Store, value| {
            for k in 0..2000 {
                let (bytes, hash) = key(store, k);
                let key = Key {
                    bytes: &bytes,
                    hash,
                };
                store.set(0, key, Value::Int(value), Deadline::Clear, 0);
            }
        };
        set(&mut store, 1);
        assert!(store.begin_walk().is_some());
        set(&mut store, 2);
        assert_eq!(store.saved_ahead(), 2000);
        let (mut seen, mut done) = (0, false);
        while !done {
            let before = seen;
            done = store.walk_step(|item| {
                let value = &item.value;
                core::assert_matches!(value, SnapshotValue::Plain(ValueRef::Int(1)));
                seen += 1;
            });
            assert!(seen - before <= SAVED_PER_STEP);
        }
        assert_eq!(seen, 2000);
    }

    #[test]
    fn owned_values_equal_those_of_the_entry() {
        core::assert_matches!(OwnedValue::Int(3).view(), ValueRef::Int(3));
        core::assert_matches!(
            OwnedValue::Bytes(Vec::from(*b"x")).view(),
            ValueRef::Inline(b"x")
        );
    }
}
