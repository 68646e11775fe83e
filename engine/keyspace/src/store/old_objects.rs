//! Remembers the values of some type as they were when a [query](crate::module::query) began, which looks them up over
//! many steps.
//!
//! A value that is changed or removed is *settled* at that moment: a clone is kept, which shares its memory. If the table
//! is flushed or replaced, all are settled at once.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;

use super::entry::{Entry, EntryRef, Object};
use super::table::Table;

/// What is kept of a value.
enum Settled {
    /// `None` for a key that had expired.
    Object(Option<Object>),
    /// A compressed value. It is expanded only if it is looked up.
    Cold(Entry),
}

/// The values of one type as they were when a long query began.
pub(crate) struct OldObjects {
    pub db: usize,
    /// Keys that expire before this time, in Unix milliseconds, do not exist.
    due_before: u64,
    is_wanted: fn(&Object) -> bool,
    settled: BTreeMap<Box<[u8]>, Settled>,
    /// The table is gone: keys that are not settled did not exist.
    is_complete: bool,
}

impl OldObjects {
    pub(crate) fn new(db: usize, due_before: u64, is_wanted: fn(&Object) -> bool) -> OldObjects {
        OldObjects {
            db,
            due_before,
            is_wanted,
            settled: BTreeMap::new(),
            is_complete: false,
        }
    }

    /// A clone of an entry's value, if that is wanted and had not expired at the beginning.
    pub(crate) fn shown(&self, entry: EntryRef<'_>) -> Option<Object> {
        self.wanted(entry).flatten()
    }

    /// `None` if the value is not wanted, `Some(None)` if it had expired.
    fn wanted(&self, entry: EntryRef<'_>) -> Option<Option<Object>> {
        let is_live = entry.deadline().is_none_or(|at| at >= self.due_before);
        let clone =
            |value: &Object| (self.is_wanted)(value).then(|| is_live.then(|| value.clone()));
        entry.read_collection(clone).flatten()
    }

    /// A key's old value, or `Some(None)` if it had none. `None` if the table still has it as it was.
    pub(crate) fn settled(&self, key: &[u8]) -> Option<Option<Object>> {
        let value = |settled: &Settled| match settled {
            Settled::Object(value) => value.clone(),
            Settled::Cold(entry) => self.shown(entry.view()),
        };
        (self.settled.get(key).map(value)).or(self.is_complete.then_some(None))
    }

    /// To be called before an entry is changed or removed.
    pub(super) fn settle(&mut self, entry: EntryRef<'_>) {
        if self.is_complete || self.settled.contains_key(entry.key()) {
            return;
        }
        let value = match entry.resident() {
            Ok(_) => self.wanted(entry).map(Settled::Object),
            Err(cold) if cold.is_string() => None,
            Err(_) => entry.cold_copy().map(Settled::Cold),
        };
        if let Some(value) = value {
            self.settled.insert(entry.key().into(), value);
        }
    }

    /// To be called before the database loses its table.
    pub(super) fn complete(&mut self, table: &Table) {
        let mut position = (!self.is_complete).then_some(0);
        while let Some(at) = position {
            position = table.walk(at, |_, entry| self.settle(entry));
        }
        self.is_complete = true;
    }

    /// Takes out one of the settled values, to be freed. No further ones are kept.
    pub(crate) fn take(&mut self) -> Option<Option<Object>> {
        self.is_complete = true;
        Some(match self.settled.pop_first()?.1 {
            Settled::Object(value) => value,
            Settled::Cold(_) => None,
        })
    }
}
