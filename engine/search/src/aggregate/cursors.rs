//! Cursors: results of aggregations that are kept until their user has read them.
//!
//! An aggregation with a cursor runs to its end at once. So its rows are those of one moment, and the cursor holds on to no
//! index. Work in steps cannot reach the catalog, so it gets a [`Lease`], through which it takes the rows and puts back the rest.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cell::RefCell;

use reprise_base::resp::Output;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::pace::Pace;

use super::results::Results;

const NO_ROOM: CommandError = CommandError::fixed(
    "SEARCH_LIMIT_OVER The cursors of this database would need too much memory",
);

/// What a cursor takes besides its rows.
const CURSOR_BYTES: usize = 512;

/// Units of freeing a value.
const FREED_VALUE: usize = 2;

/// The rows that are left; none while they are made or read.
type Rest = Rc<RefCell<Option<Results>>>;

/// The cursors of a database.
#[derive(Default)]
pub(crate) struct Cursors {
    open: BTreeMap<u64, Cursor>,
    /// The rows of closed cursors, which are freed in steps.
    closed: Vec<Results>,
    /// As of the last call that could change it.
    memory: usize,
}

/// Whose a cursor is. Nobody else finds it.
#[derive(PartialEq, Eq)]
pub(crate) struct Owner {
    pub index: Box<[u8]>,
    pub user: Box<[u8]>,
}

/// How a cursor is read.
#[derive(Clone, Copy)]
pub(crate) struct Reading {
    /// The rows in one reply.
    pub count: usize,
    pub idle_ms: u64,
}

struct Cursor {
    owner: Owner,
    reading: Reading,
    used_ms: u64,
    rest: Rest,
    /// The memory of the cursor's rows when they were last seen.
    memory: usize,
}

impl Cursor {
    fn is_leased(&self) -> bool {
        Rc::strong_count(&self.rest) > 1
    }

    /// Whether the cursor has been read to its end, has lost its reader, or has timed out.
    fn is_over(&self, now_ms: u64) -> bool {
        let is_idle = now_ms.saturating_sub(self.used_ms) > self.reading.idle_ms;
        !self.is_leased() && (is_idle || self.rest.borrow().is_none())
    }
}

/// The limits on a new cursor.
pub(crate) struct Limits {
    pub per_index: usize,
    /// For the rows of all.
    pub bytes: usize,
}

impl Cursors {
    /// Opens a cursor whose rows are still to be made. `random` gives its id.
    pub(crate) fn open(
        &mut self,
        owner: Owner,
        reading: Reading,
        limits: Limits,
        random: u64,
        now_ms: u64,
    ) -> Result<Lease, CommandError> {
        self.close_idle(now_ms);
        if self.of_index(&owner.index) >= limits.per_index {
            return Err(CommandError::text(format!(
                "SEARCH_LIMIT_OVER INDEX_CURSOR_LIMIT of {} has been reached for an index",
                limits.per_index
            )));
        }
        // Lua and JavaScript lose no digits of it.
        let id = ((random >> 18) + 1..).find(|id| !self.open.contains_key(id));
        let lease = Lease {
            id: id.expect("there are fewer cursors than numbers"),
            count: reading.count,
            room: limits
                .bytes
                .saturating_sub(self.open.values().map(|it| it.memory).sum()),
            rest: Rest::default(),
        };
        let cursor = Cursor {
            owner,
            reading,
            used_ms: now_ms,
            rest: Rc::clone(&lease.rest),
            memory: 0,
        };
        self.open.insert(lease.id, cursor);
        self.account();
        Ok(lease)
    }

    /// Takes the rows of a cursor to read them, unless somebody else does. `change` may alter how it is read from now on.
    pub(crate) fn lease(
        &mut self,
        id: u64,
        owner: &Owner,
        now_ms: u64,
        change: impl FnOnce(&mut Reading),
    ) -> Option<(Lease, Results)> {
        let cursor = self.find(id, owner, now_ms).filter(|it| !it.is_leased())?;
        let results = cursor.rest.take()?;
        change(&mut cursor.reading);
        cursor.used_ms = now_ms;
        let lease = Lease {
            id,
            count: cursor.reading.count,
            room: usize::MAX,
            rest: Rc::clone(&cursor.rest),
        };
        Some((lease, results))
    }

    /// Closes a cursor; false if there is none.
    pub(crate) fn close(&mut self, id: u64, owner: &Owner, now_ms: u64) -> bool {
        self.find(id, owner, now_ms).is_some() && self.close_all(|own, _| own == id) > 0
    }

    fn find(&mut self, id: u64, owner: &Owner, now_ms: u64) -> Option<&mut Cursor> {
        (self.open.get_mut(&id)).filter(|cursor| cursor.owner == *owner && !cursor.is_over(now_ms))
    }

    /// Closes those that are over; returns how many of them had rows left.
    pub(crate) fn close_idle(&mut self, now_ms: u64) -> usize {
        let before = self.closed.len();
        for cursor in self.open.values_mut().filter(|it| it.is_leased()) {
            cursor.used_ms = now_ms;
        }
        self.close_all(|_, cursor| cursor.is_over(now_ms));
        self.closed.len() - before
    }

    pub(crate) fn drop_index(&mut self, index: &[u8]) {
        self.close_all(|_, cursor| *cursor.owner.index == *index);
    }

    fn close_all(&mut self, is_closed: impl Fn(u64, &Cursor) -> bool) -> usize {
        let before = self.open.len();
        self.open.retain(|id, cursor| {
            let is_closed = is_closed(*id, cursor);
            self.closed
                .extend(is_closed.then(|| cursor.rest.take()).flatten());
            !is_closed
        });
        self.account();
        before - self.open.len()
    }

    fn account(&mut self) {
        self.memory = self.closed.iter().map(|results| results.memory).sum();
        for cursor in self.open.values_mut() {
            cursor.memory = cursor
                .rest
                .borrow()
                .as_ref()
                .map_or(cursor.memory, |it| it.memory);
            self.memory += CURSOR_BYTES + cursor.memory;
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.open.len()
    }

    pub(crate) fn of_index(&self, index: &[u8]) -> usize {
        self.open
            .values()
            .filter(|it| *it.owner.index == *index)
            .count()
    }

    pub(crate) fn memory(&self) -> usize {
        self.memory
    }

    /// Whether [`Cursors::upkeep`] will never have anything to do.
    pub(crate) fn is_empty(&self) -> bool {
        self.open.is_empty() && self.closed.is_empty()
    }

    /// Whether there are rows to be freed.
    pub(crate) fn has_upkeep(&self) -> bool {
        !self.closed.is_empty()
    }

    /// Closes idle cursors, and does `units` units of freeing.
    pub(crate) fn upkeep(&mut self, now_ms: u64, units: usize) {
        self.free_closed(units);
        self.close_idle(now_ms);
    }

    /// Closes all, and frees some of their rows; returns whether those were the last.
    pub(crate) fn free_step(&mut self, budget: usize) -> bool {
        self.close_all(|_, _| true);
        self.free_closed(budget);
        self.is_empty()
    }

    fn free_closed(&mut self, mut units: usize) {
        while units > 0
            && let Some(results) = self.closed.last_mut()
        {
            match results.pop() {
                Some(row) => units = units.saturating_sub(FREED_VALUE * (1 + row.len())),
                None => _ = self.closed.pop(),
            }
        }
    }
}

/// The right to read a cursor. If it is dropped without a reply, the cursor is closed.
pub(crate) struct Lease {
    id: u64,
    count: usize,
    /// The rows that are left may have this much memory.
    room: usize,
    rest: Rest,
}

impl Lease {
    /// Replies the next rows and the cursor's id, or 0 if they are the last.
    pub(crate) async fn reply(
        self,
        mut results: Results,
        out: &mut Output,
        pace: &mut Pace,
    ) -> Outcome {
        if results.rows.len() > self.count && results.memory > self.room {
            return Err(NO_ROOM);
        }
        out.array(2);
        results.reply(self.count, out, pace).await;
        if results.rows.is_empty() {
            out.int(0);
        } else {
            out.int(self.id as i64);
            self.rest.replace(Some(results));
        }
        Ok(())
    }
}
