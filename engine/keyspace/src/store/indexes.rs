//! Indexes: what modules derive from the values of a database.
//!
//! An index hears of the same changes as the readers of [notices](super::notices), but at once and with the value. It is
//! a part of its database: it is loaded, swapped, flushed and accounted with it.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::any::Any;

use super::Store;
use super::entry::{EntryRef, Object};
use super::key::Hasher;
use super::table::{Place, Table};
use crate::module::Module;
use crate::value::mover::Mover;

/// What a module derives from the values of one database. It includes keys that have expired but are still there.
pub trait Index: Any {
    /// Whether the index hears of hashes, lists and the like, too. Otherwise only of registered types; never of short
    /// strings.
    fn follows_core_types(&self) -> bool;

    /// A key's value is about to be changed, replaced or removed. The next call is [`Index::after_change`] for this key.
    /// It is left out for a compressed value that is replaced or removed.
    fn before_change(&mut self, key: &[u8], value: &Object);

    /// A key was created or written, or with `None`, has lost its value. The value may be the same as before.
    fn after_change(&mut self, key: &[u8], value: Option<&Object>, deadline: Option<u64>);

    /// Only the expiry of a key has changed. Told if it follows core types.
    fn after_new_deadline(&mut self, _key: &[u8], _deadline: Option<u64>) {}

    /// What takes its place when its database is flushed, if that is not a new one.
    fn after_flush(&self) -> Option<Box<dyn Index>> {
        None
    }

    /// The heap memory that it owns, in constant time; 0 when it is new. Eviction depends on it.
    fn memory(&self) -> usize;

    /// Frees about `budget` allocations of a flushed index; returns whether the rest can be dropped at once.
    fn free_step(&mut self, budget: usize) -> bool;

    /// A key's value is about to be defragmented: lets go of the blocks that it shares with it, which could not move
    /// otherwise. The next call is [`Index::defrag_key`] for this key.
    fn before_defrag(&mut self, _key: &[u8], _value: &Object) {}

    /// A pass of defragmentation has come to this key: moves what the index has for it. An index may leave that out.
    /// A compressed value is not expanded for this, and is `None`.
    fn defrag_key(&mut self, _key: &[u8], _value: Option<&Object>, _mover: &mut Mover<'_>) {}

    /// Panics if it does not agree with the keys of its database.
    fn invariants(&self, table: &Table);
}

/// Makes an empty index, with the store's secret for hashing.
pub type NewIndex = fn(&Hasher) -> Box<dyn Index>;

/// The indexes of one database. They are made for its first value of a registered type.
#[derive(Default)]
pub(super) struct Indexes {
    all: Vec<Box<dyn Index>>,
    follow_core_types: bool,
    /// The indexes' memory, as it is included in the database's.
    bytes: usize,
}

impl Indexes {
    /// Whether changes of this value have to be told.
    #[inline(always)]
    pub(crate) fn follow(&self, value: &Object) -> bool {
        matches!(value, Object::Module(_)) || self.follow_core_types
    }

    /// Whether changes of an entry's value have to be told. The value is not loaded.
    fn follow_entry(&self, entry: EntryRef<'_>) -> bool {
        match entry.resident() {
            Ok(_) => entry.resident_object().is_some_and(|it| self.follow(it)),
            Err(cold) => !cold.is_string() || self.follow_core_types && entry.is_object(),
        }
    }

    /// Makes them, unless they exist.
    fn prepare(&mut self, modules: &[&Module], hasher: &Hasher) {
        if self.all.is_empty() {
            let makers = modules.iter().filter_map(|it| it.across_keys.index);
            self.all.extend(makers.map(|new| new(hasher)));
        }
    }

    #[inline(never)]
    pub(crate) fn before_change(&mut self, key: &[u8], value: &Object) {
        (self.all.iter_mut()).for_each(|index| index.before_change(key, value));
    }

    /// `accounted` is the database's memory.
    #[inline(never)]
    pub(crate) fn after_change(
        &mut self,
        key: &[u8],
        new: Option<EntryRef<'_>>,
        accounted: &mut usize,
    ) {
        let value = new.and_then(|entry| entry.object());
        let deadline = new.and_then(|entry| entry.deadline());
        (self.all.iter_mut()).for_each(|index| index.after_change(key, value, deadline));
        self.account(accounted);
    }

    #[inline]
    pub(crate) fn after_new_deadline(
        &mut self,
        key: &[u8],
        deadline: Option<u64>,
        accounted: &mut usize,
    ) {
        if self.follow_core_types {
            (self.all.iter_mut()).for_each(|index| index.after_new_deadline(key, deadline));
            self.account(accounted);
        }
    }

    /// The indexes for the database after a flush.
    pub(crate) fn after_flush(&self, modules: &[&Module], hasher: &Hasher) -> Indexes {
        let mut next = Indexes::default();
        for (at, index) in self.all.iter().enumerate() {
            if let Some(successor) = index.after_flush() {
                next.prepare(modules, hasher);
                next.all[at] = successor;
            }
        }
        next
    }

    pub(crate) fn before_defrag(&mut self, entry: EntryRef<'_>) {
        if let Some(value) = entry.resident_object().filter(|value| self.follow(value)) {
            (self.all.iter_mut()).for_each(|index| index.before_defrag(entry.key(), value));
        }
    }

    pub(crate) fn defrag_key(&mut self, entry: EntryRef<'_>, mover: &mut Mover<'_>) {
        if self.follow_entry(entry) {
            let value = entry.resident_object();
            (self.all.iter_mut()).for_each(|index| index.defrag_key(entry.key(), value, mover));
        }
    }

    /// The indexes' memory, as it is included in the database's.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    fn account(&mut self, accounted: &mut usize) {
        let bytes = self.all.iter().map(|index| index.memory()).sum();
        *accounted = *accounted + bytes - core::mem::replace(&mut self.bytes, bytes);
    }

    pub(crate) fn into_vec(self) -> Vec<Box<dyn Index>> {
        self.all
    }

    /// Checks them, and returns their memory.
    pub(crate) fn invariants(&self, table: &Table) -> usize {
        self.all.iter().for_each(|index| index.invariants(table));
        self.all.iter().map(|index| index.memory()).sum()
    }
}

impl Store {
    /// A database's index of this type; `None` stands for an empty one.
    pub fn index<I: Index>(&self, db: usize) -> Option<&I> {
        let mut all = self.databases[db].indexes.all.iter();
        all.find_map(|index| (&**index as &dyn Any).downcast_ref())
    }

    /// Changes a database's index of this type, such as by a new definition; `None` if no module has one.
    pub fn edit_index<I: Index, R>(
        &mut self,
        db: usize,
        change: impl FnOnce(&mut I, &Table) -> R,
    ) -> Option<R> {
        let database = &mut self.databases[db];
        let indexes = &mut database.indexes;
        indexes.prepare(self.modules, &self.hasher);
        let mut all = indexes.all.iter_mut();
        let index = all.find_map(|index| (&mut **index as &mut dyn Any).downcast_mut())?;
        let result = change(index, &database.table);
        indexes.follow_core_types = indexes.all.iter().any(|it| it.follows_core_types());
        indexes.account(&mut database.bytes);
        Some(result)
    }

    /// Whether a database has any index.
    pub fn has_indexes(&self, db: usize) -> bool {
        !self.databases[db].indexes.all.is_empty()
    }

    /// Tells the indexes that a key has lost its `old` entry, or has got the one at `new`, or both.
    #[inline(never)]
    pub(super) fn tell_indexes(
        &mut self,
        db: usize,
        old: Option<EntryRef<'_>>,
        new: Option<Place>,
    ) {
        let database = &mut self.databases[db];
        let (indexes, new) = (
            &mut database.indexes,
            new.map(|at| database.table.entry(at)),
        );
        let is_followed = |entry: &EntryRef<'_>| indexes.follow_entry(*entry);
        let (old, new) = (old.filter(is_followed), new.filter(is_followed));
        let Some(key) = old.or(new).map(|entry| entry.key()) else {
            return;
        };
        indexes.prepare(self.modules, &self.hasher);
        if let Some(value) = old.and_then(EntryRef::resident_object) {
            indexes.before_change(key, value);
        }
        indexes.after_change(key, new, &mut database.bytes);
    }
}
