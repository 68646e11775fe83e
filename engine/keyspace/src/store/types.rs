//! The number of keys of each type in a database, and their memory. Updated on each write, so that reading it is cheap
//! for any number of keys.
//!
//! Strings are not counted: they are what is left of the database's own account. So writing one costs nothing here.

use alloc::vec::Vec;

use super::database::DEADLINE_BYTES;
use super::entry::{EntryRef, Object};
use super::table::Table;

/// The types that are neither strings nor registered, by the names that TYPE replies.
const CORE: [&str; 5] = ["list", "set", "zset", "hash", "stream"];
const SETS: u8 = 1;

/// A number of keys, and the sum of what MEMORY USAGE replies for them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Footprint {
    /// The number of keys.
    pub keys: usize,
    /// The keys' memory.
    pub bytes: usize,
}

impl Footprint {
    /// The footprint of one key: its entry, its value, and its places in the table and in the index of expiry.
    #[inline]
    pub fn of(entry: EntryRef<'_>) -> Footprint {
        let expiry = usize::from(entry.deadline().is_some()) * DEADLINE_BYTES;
        Footprint {
            keys: 1,
            bytes: entry.memory() + Table::BYTES_PER_PLACE + expiry,
        }
    }
}

impl core::ops::AddAssign for Footprint {
    #[inline]
    fn add_assign(&mut self, more: Footprint) {
        self.keys += more.keys;
        self.bytes += more.bytes;
    }
}

impl core::ops::SubAssign for Footprint {
    #[inline]
    fn sub_assign(&mut self, less: Footprint) {
        self.keys -= less.keys;
        self.bytes -= less.bytes;
    }
}

/// A type that is counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// By its index in [`CORE`].
    Core(u8),
    /// A set with expiring members, which needs a later version of snapshots.
    TimedSet,
    Registered(&'static str),
}

impl Kind {
    /// The kind of an entry's value, which is not loaded.
    #[inline(always)]
    fn of_entry(entry: EntryRef<'_>) -> Option<Kind> {
        match entry.resident() {
            Ok(_) => Kind::of(entry.resident_object()?),
            Err(cold) => (!cold.is_string()).then(|| Kind::Registered(cold.type_name())),
        }
    }

    /// `None` for a string.
    #[inline(always)]
    pub(crate) fn of(object: &Object) -> Option<Kind> {
        Some(match object {
            Object::Str(_) => return None,
            Object::List(_) => Kind::Core(0),
            Object::Set(set) if set.next_time().is_some() => Kind::TimedSet,
            Object::Set(_) => Kind::Core(SETS),
            Object::ZSet(_) => Kind::Core(2),
            Object::Hash(_) => Kind::Core(3),
            Object::Stream(_) => Kind::Core(4),
            Object::Module(value) => Kind::Registered(value.info().name),
        })
    }
}

/// The number of keys of each type in a database, and their memory.
#[derive(Debug, Default)]
pub(super) struct TypeSizes {
    core: [Footprint; CORE.len()],
    /// They are not among the sets of `core`.
    pub(super) timed_sets: Footprint,
    /// In the order of their names.
    registered: Vec<(&'static str, Footprint)>,
}

impl TypeSizes {
    /// Counts an entry that was put into the table.
    #[inline]
    pub(crate) fn add(&mut self, entry: EntryRef<'_>) {
        if let Some(kind) = Kind::of_entry(entry) {
            *self.of(kind) += Footprint::of(entry);
        }
    }

    /// An entry has left the table.
    #[inline]
    pub(crate) fn remove(&mut self, entry: EntryRef<'_>) {
        if let Some(kind) = Kind::of_entry(entry) {
            *self.of(kind) -= Footprint::of(entry);
        }
    }

    /// The memory of an object has changed, but not its type.
    #[inline(always)]
    pub(crate) fn resize(&mut self, kind: Option<Kind>, before: usize, after: usize) {
        if let Some(kind) = kind.filter(|_| before != after) {
            let footprint = self.of(kind);
            footprint.bytes = footprint.bytes + after - before;
        }
    }

    /// The object of an entry has taken the place of one with another type, and this much memory.
    #[cold]
    pub(crate) fn convert(&mut self, entry: EntryRef<'_>, old: Option<Kind>, old_bytes: usize) {
        self.add(entry);
        if let Some(kind) = old {
            let mut footprint = Footprint::of(entry);
            footprint.bytes =
                footprint.bytes + old_bytes - entry.object().map_or(0, Object::memory);
            *self.of(kind) -= footprint;
        }
    }

    /// The types that have keys, by the names that TYPE replies. `all` is the footprint of the whole database.
    pub(crate) fn list(&self, all: Footprint) -> Vec<(&'static str, Footprint)> {
        let mut strings = all;
        self.counted()
            .for_each(|(_, footprint)| strings -= footprint);
        let strings = (strings != Footprint::default()).then_some(("string", strings));
        strings.into_iter().chain(self.counted()).collect()
    }

    /// Like `list`, without strings.
    pub(crate) fn counted(&self) -> impl Iterator<Item = (&'static str, Footprint)> {
        let mut core = self.core;
        core[usize::from(SETS)] += self.timed_sets;
        let all = (CORE.into_iter().zip(core)).chain(self.registered.iter().copied());
        all.filter(|(_, footprint)| *footprint != Footprint::default())
    }

    #[inline(always)]
    fn of(&mut self, kind: Kind) -> &mut Footprint {
        match kind {
            Kind::Core(index) => &mut self.core[usize::from(index)],
            Kind::TimedSet => &mut self.timed_sets,
            Kind::Registered(name) => self.of_registered(name),
        }
    }

    fn of_registered(&mut self, name: &'static str) -> &mut Footprint {
        let all = &mut self.registered;
        let same = (all.iter()).position(|(known, _)| core::ptr::eq(*known, name));
        let found = same.map_or_else(|| all.binary_search_by_key(&name, |it| it.0), Ok);
        let index = found.unwrap_or_else(|index| {
            all.insert(index, (name, Footprint::default()));
            index
        });
        &mut all[index].1
    }
}
