//! The writes that an index has not got yet. Its queries wait until there are none.
//!
//! A large key is indexed in steps. Meanwhile the index takes no other write, so the names of all keys that change are noted
//! here. Their values are read when their turn comes. If writers bring large keys faster than that, they index them themselves:
//! the memory of the index must not come long after the writes were accepted.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::pin::Pin;

use reprise_keyspace::data::pace::{LOOKUP, step};
use reprise_keyspace::store::{Hasher, Object, Table};

use super::{NAME_BYTES, Name};
use crate::index::{AT_ONCE_BYTES_MAX, Contents, SearchIndex, Written};
use crate::source::Source;

/// A key with more bytes to index is large. This many take about a millisecond, or ten if all words are new.
const SMALL_BYTES_MAX: usize = 16 << 10;

/// Writers have to help once values of this many bytes have been put off.
const PUT_OFF_BYTES_MAX: usize = 8 << 20;

type LargeWrite = Pin<Box<dyn Future<Output = Written>>>;

#[derive(Default)]
pub(super) struct Backlog {
    keys: BTreeSet<Name>,
    key_bytes: usize,
    /// The sizes of the values that were put off since it was last empty, each up to [`AT_ONCE_BYTES_MAX`].
    put_off_bytes: usize,
    running: Option<(Name, LargeWrite)>,
    /// What large writes have replaced.
    replaced: Vec<Rc<Contents>>,
    /// While a query waits: how many more large writes it lets go in steps. Writers must not keep it waiting for ever.
    writes_left: Option<usize>,
}

impl Backlog {
    pub(super) fn is_empty(&self) -> bool {
        self.keys.is_empty() && self.running.is_none()
    }

    pub(super) fn needs_upkeep(&self) -> bool {
        !self.is_empty() || !self.replaced.is_empty()
    }

    pub(super) fn memory(&self) -> usize {
        self.key_bytes
    }

    /// Gives the index a write, now or later. Returns about the units of work that it took.
    pub(super) fn write(
        &mut self,
        index: &mut SearchIndex,
        key: &[u8],
        value: Option<&Object>,
        deadline: Option<u64>,
    ) -> usize {
        let write = || index.write_at_once(key, value, deadline, self.at_once_bytes());
        (self.running.is_none().then(write).flatten()).unwrap_or_else(|| {
            self.put_off_bytes += value.map_or(0, Object::memory).min(AT_ONCE_BYTES_MAX);
            self.add(key.into());
            LOOKUP
        })
    }

    fn at_once_bytes(&self) -> usize {
        match self.put_off_bytes {
            ..PUT_OFF_BYTES_MAX => SMALL_BYTES_MAX,
            _ => AT_ONCE_BYTES_MAX,
        }
    }

    pub(super) fn set_deadline(
        &mut self,
        index: &mut SearchIndex,
        key: &[u8],
        deadline: Option<u64>,
    ) {
        match self.running {
            Some(_) => self.add(key.into()),
            None => index.set_deadline(key, deadline),
        }
    }

    /// Lets the running write begin again, so that the index can get another definition.
    pub(super) fn interrupt(&mut self) {
        if let Some((key, _)) = self.running.take() {
            self.add(key);
        }
    }

    fn add(&mut self, key: Name) {
        let bytes = NAME_BYTES + key.len();
        self.key_bytes += usize::from(self.keys.insert(key)) * bytes;
    }

    /// Notes that a query waits. Returns whether it has been overtaken so often that it should do the rest at once.
    pub(super) fn wait(&mut self) -> bool {
        *self.writes_left.get_or_insert(self.keys.len() + 2) == 0
    }

    /// Does about `units` units of work.
    pub(super) fn step(
        &mut self,
        index: &mut SearchIndex,
        (table, hasher): (&Table, &Hasher),
        units: usize,
    ) {
        self.free_step(units / LOOKUP);
        let mut spent = 0;
        while self.running.is_none()
            && spent <= units
            && let Some(key) = self.keys.pop_first()
        {
            self.key_bytes -= NAME_BYTES + key.len();
            let entry = (table.find(hasher.hash(&key), &key)).map(|place| table.entry(place));
            let value = entry
                .and_then(|it| it.read_collection(|it| Source::is_one(it).then(|| it.clone()))?);
            let deadline = entry.and_then(|it| it.deadline());
            if let Some(units) =
                index.write_at_once(&key, value.as_ref(), deadline, self.at_once_bytes())
            {
                spent += units;
                continue;
            }
            let write = index.write_large((Rc::clone(&key), value, deadline), units);
            self.running = Some((key, Box::pin(write)));
            self.writes_left = self.writes_left.map(|it| it.saturating_sub(1));
        }
        if let Some((key, write)) = &mut self.running
            && let Some(written) = step(write.as_mut())
        {
            self.replaced.push(index.finish(key, written));
            self.running = None;
        }
        if self.is_empty() {
            (self.writes_left, self.put_off_bytes) = (None, 0);
        }
    }

    /// Frees about `budget` blocks of what was replaced; returns whether none is left.
    pub(super) fn free_step(&mut self, budget: usize) -> bool {
        (self.replaced).pop_if(|old| Rc::get_mut(old).is_none_or(|it| it.free_step(budget)));
        self.replaced.is_empty()
    }
}
