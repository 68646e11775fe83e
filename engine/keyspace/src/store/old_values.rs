//! Remembers what the keys of some patterns had when a long SORT began, which looks them up over many steps.
//!
//! A matching key that is created, changed or removed is *settled* at that moment: what the patterns make of its old
//! value is copied. If the table is flushed or replaced, all matching keys are settled at once.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::entry::{Entry, EntryRef, Object, ValueRef};
use super::table::Table;
use crate::value::number::ItoaBuffer;

/// A string or a field of a hash, if there is one.
pub(crate) type PatternValue = Option<Box<[u8]>>;

/// The keys that have an element between `before` and `after`; with a `field`, that field of their hashes.
pub struct KeyPattern {
    pub before: Box<[u8]>,
    pub after: Box<[u8]>,
    pub field: Option<Box<[u8]>>,
}

impl KeyPattern {
    fn matches(&self, key: &[u8]) -> bool {
        (key.strip_prefix(&*self.before)).is_some_and(|rest| rest.ends_with(&self.after))
    }

    /// What the pattern refers to in a value. Fields that expire before `due_before` do not exist.
    pub fn find(&self, value: ValueRef<'_>, due_before: u64) -> PatternValue {
        KeyPattern::read(value, self.field.as_deref(), due_before)
    }

    /// A copy of a string, or with a `field`, of that field of a hash.
    pub fn read<T: for<'t> From<&'t [u8]>>(
        value: ValueRef<'_>,
        field: Option<&[u8]>,
        due_before: u64,
    ) -> Option<T> {
        match (value, field) {
            (ValueRef::Object(Object::Hash(hash)), Some(field)) => {
                (hash.at(due_before).get(field)).map(|value| T::from(&value.text()))
            }
            (ValueRef::Inline(text), None) => Some(T::from(text)),
            (ValueRef::Int(n), None) => Some(T::from(&ItoaBuffer::new(n))),
            (ValueRef::Object(Object::Str(text)), None) => Some(T::from(text)),
            _ => None,
        }
    }
}

/// What is kept of a key that existed.
enum Settled {
    /// What each pattern finds in it.
    PatternValue(Vec<PatternValue>),
    /// A compressed value. It is expanded only if it is looked up.
    Cold(Entry),
}

/// What the keys of some patterns had when a long SORT began.
pub(crate) struct OldValues {
    pub db: usize,
    /// Keys and fields that expire before this time, in Unix milliseconds, do not exist.
    pub due_before: u64,
    pub patterns: Vec<KeyPattern>,
    /// `None` if the key did not exist.
    settled: BTreeMap<Box<[u8]>, Option<Settled>>,
    /// The table is gone: keys that are not settled did not exist.
    is_complete: bool,
}

impl OldValues {
    pub(crate) fn new(db: usize, due_before: u64, patterns: Vec<KeyPattern>) -> OldValues {
        OldValues {
            db,
            due_before,
            patterns,
            settled: BTreeMap::new(),
            is_complete: false,
        }
    }

    /// Whether one of the patterns can name this key.
    pub(crate) fn matches(&self, key: &[u8]) -> bool {
        self.patterns.iter().any(|pattern| pattern.matches(key))
    }

    /// Whether all matching keys are in this database as they were.
    pub(crate) fn are_current_in(&self, db: usize) -> bool {
        self.db == db && self.settled.is_empty() && !self.is_complete
    }

    /// Whether an entry had not expired at the beginning.
    pub(crate) fn shows(&self, entry: EntryRef<'_>) -> bool {
        entry.deadline().is_none_or(|at| at >= self.due_before)
    }

    /// What the pattern with this index finds in a key, or `Some(None)` if the key did not exist. `None` if the table still
    /// has it as it was.
    pub(crate) fn settled(&self, key: &[u8], pattern: usize) -> Option<Option<PatternValue>> {
        let find = |value: ValueRef<'_>| self.patterns[pattern].find(value, self.due_before);
        let found = |settled: &Settled| match settled {
            Settled::PatternValue(all) => all[pattern].clone(),
            Settled::Cold(entry) => entry.view().read(find),
        };
        (self.settled.get(key).map(|it| it.as_ref().map(found)))
            .or(self.is_complete.then_some(None))
    }

    /// To be called before a key is changed or removed, with its entry, and before one is created.
    pub(super) fn settle(&mut self, key: &[u8], entry: Option<EntryRef<'_>>) {
        if !self.is_complete && self.matches(key) && !self.settled.contains_key(key) {
            let found = |entry: EntryRef<'_>| match entry.cold_copy() {
                Some(copy) => Settled::Cold(copy),
                None => {
                    let find = |pattern: &KeyPattern| pattern.find(entry.value(), self.due_before);
                    Settled::PatternValue(self.patterns.iter().map(find).collect())
                }
            };
            let found = entry.filter(|entry| self.shows(*entry)).map(found);
            self.settled.insert(key.into(), found);
        }
    }

    /// To be called before the database loses its table.
    pub(super) fn complete(&mut self, table: &Table) {
        let mut position = (!self.is_complete).then_some(0);
        while let Some(at) = position {
            position = table.walk(at, |_, entry| self.settle(entry.key(), Some(entry)));
        }
        self.is_complete = true;
    }

    /// Forgets up to `keys` settled keys; returns whether all are forgotten.
    pub(crate) fn forget_some(&mut self, keys: usize) -> bool {
        self.is_complete = true;
        (0..keys).any(|_| self.settled.pop_first().is_none())
    }
}
