//! Lazy freeing: large deleted data waits here and is freed in small steps.

#![warn(clippy::wildcard_enum_match_arm)]

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::entry::{Entry, Object, Spares, ValueRef};
use super::expiry::ExpiryIndex;
use super::indexes::{Index, Indexes};
use super::table::Table;

/// Values with more heap memory than this are freed in steps, others immediately.
const LARGE_VALUE: usize = 16 * 1024;

/// Approximate memory freed per unit of budget: one leaf or node of a collection.
const CHUNK_BYTES: usize = 4096;

/// An index has at most one allocation for this many bytes.
const SMALLEST_BLOCK_BYTES: usize = 16;

/// Deleted data that is not freed yet.
#[derive(Default)]
pub(crate) struct Garbage {
    pieces: VecDeque<Piece>,
    /// Total approximate memory of `pieces`.
    bytes: usize,
    /// Number of keys and values freed in steps.
    freed: u64,
    /// Spare blocks, which are not counted. Each step frees them, so that they keep no page from being returned.
    pub(super) spares: Spares,
}

struct Piece {
    what: Contents,
    /// Approximate memory of what is left.
    bytes: usize,
}

enum Contents {
    /// A table with its entries.
    Table(Table),
    /// The expiry index of a removed table.
    Times(ExpiryIndex),
    /// A module's index of a removed table.
    Index(Box<dyn Index>),
    /// A large value.
    Value {
        object: Object,
        /// Freeing has started, so the object no longer knows its size.
        partly_freed: bool,
    },
}

/// The cost of freeing a value in chunks, approximately its number of allocations.
fn chunks(object: &Object) -> usize {
    match object {
        Object::Module(value) => 1 + value.allocations(),
        Object::Str(_)
        | Object::Hash(_)
        | Object::Set(_)
        | Object::Stream(_)
        | Object::ZSet(_)
        | Object::List(_) => 1 + object.memory() / CHUNK_BYTES,
    }
}

impl Garbage {
    /// Frees an entry that was removed from its table; a large value is freed later.
    pub(crate) fn add_entry(&mut self, entry: Entry) {
        if let Some(object) = entry.view().resident_object()
            && object.memory() > LARGE_VALUE
        {
            // This clone keeps the value alive when the entry is dropped.
            self.add_object(object.clone());
        }
        self.spares.keep(entry);
    }

    /// Frees a value, later if it is large.
    pub(crate) fn add_object(&mut self, object: Object) {
        let bytes = object.memory();
        if bytes > LARGE_VALUE {
            let partly_freed = false;
            self.add(
                Contents::Value {
                    object,
                    partly_freed,
                },
                bytes,
            );
        }
    }

    /// Frees a table and its entries later; `entry_bytes` is the entries' memory.
    pub(crate) fn add_table(&mut self, table: Table, entry_bytes: usize) {
        let bytes = entry_bytes + table.bytes();
        self.add(Contents::Table(table), bytes);
    }

    /// Frees an expiry index later.
    pub(crate) fn add_times(&mut self, times: ExpiryIndex) {
        if times.len() > 0 {
            // The index's memory is included in that of the entries.
            self.add(Contents::Times(times), 0);
        }
    }

    /// Frees the indexes of modules later.
    pub(super) fn add_indexes(&mut self, indexes: Indexes) {
        for index in indexes.into_vec() {
            if index.memory() > 0 {
                self.add(Contents::Index(index), 0);
            }
        }
    }

    fn add(&mut self, what: Contents, bytes: usize) {
        self.bytes += bytes;
        self.pieces.push_back(Piece { what, bytes });
    }

    /// Takes over another store's pending garbage, but not its count of freed values.
    pub(crate) fn append(&mut self, mut other: Garbage) {
        self.bytes += other.bytes;
        self.pieces.append(&mut other.pieces);
    }

    /// Frees about `budget` keys and chunks of values (some kilobytes each). Returns whether nothing is left.
    pub(crate) fn free_some(&mut self, budget: usize) -> bool {
        self.spares.clear();
        let mut budget = budget;
        while budget > 0
            && let Some(Piece { what, bytes }) = self.pieces.pop_front()
        {
            self.bytes -= bytes;
            if let Some((what, bytes)) = self.free_part(what, bytes, &mut budget) {
                self.bytes += bytes;
                self.pieces.push_front(Piece { what, bytes });
            }
        }
        self.pieces.is_empty()
    }

    /// Frees part of one piece; returns the rest and its approximate memory.
    fn free_part(
        &mut self,
        what: Contents,
        bytes: usize,
        budget: &mut usize,
    ) -> Option<(Contents, usize)> {
        match what {
            Contents::Table(mut table) => {
                let (len, mut large) = (table.len(), Vec::new());
                let freed = &mut self.freed;
                let done = table.free_some(budget, |value| {
                    if let ValueRef::Object(object) = value
                        && object.memory() > LARGE_VALUE
                    {
                        // The clone keeps the value alive, as in `add_entry`.
                        large.push(object.clone());
                        return 1;
                    }
                    *freed += 1;
                    match value {
                        ValueRef::Object(object) => chunks(object),
                        ValueRef::Inline(_) | ValueRef::Int(_) => 1,
                    }
                });
                let moved: usize = large.iter().map(Object::memory).sum();
                large.into_iter().for_each(|object| self.add_object(object));
                let left = bytes.saturating_sub(moved) as u128 * table.len() as u128;
                let left = (left / len.max(1) as u128) as usize;
                (!done).then_some((Contents::Table(table), left))
            }
            Contents::Times(mut times) => {
                (!times.free_some(budget)).then_some((Contents::Times(times), bytes))
            }
            Contents::Index(mut index) => {
                let spent = (*budget).min(1 + index.memory() / SMALLEST_BLOCK_BYTES);
                *budget -= spent;
                (!index.free_step(spent)).then_some((Contents::Index(index), bytes))
            }
            Contents::Value {
                mut object,
                partly_freed,
            } => {
                let whole = chunks(&object);
                if !partly_freed && whole <= *budget {
                    *budget -= whole;
                    self.freed += 1;
                    return None;
                }
                let spent = core::mem::take(budget);
                let done = object.free_some(spent);
                self.freed += u64::from(done);
                let left = bytes.saturating_sub(spent.saturating_mul(CHUNK_BYTES));
                let partly_freed = true;
                (!done).then_some((
                    Contents::Value {
                        object,
                        partly_freed,
                    },
                    left,
                ))
            }
        }
    }

    /// Approximate memory of the pending data.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Number of pending keys and values.
    pub(crate) fn len(&self) -> usize {
        let count = |piece: &Piece| match &piece.what {
            Contents::Table(table) => table.len(),
            Contents::Times(_) | Contents::Index(_) => 0,
            Contents::Value { .. } => 1,
        };
        self.pieces.iter().map(count).sum()
    }

    /// Number of keys and values freed in steps since startup or [`Garbage::reset_freed`].
    pub(crate) fn freed(&self) -> u64 {
        self.freed
    }

    /// Frees everything at once, which does not count for [`Garbage::freed`].
    pub(crate) fn free_all(&mut self) {
        let freed = self.freed;
        self.free_some(usize::MAX);
        self.freed = freed;
    }

    /// Resets [`Garbage::freed`] to 0.
    pub(crate) fn reset_freed(&mut self) {
        self.freed = 0;
    }
}
