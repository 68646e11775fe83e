//! The expiry times of a hash's fields, or of a set's members, indexed by name and by time.
//!
//! Both indexes are [`HashTable`]s, so that clones are cheap for any size. The fields of the second one start with
//! their position in the order, which that table uses instead of a hash:
//!
//! ```text
//! field  time in Unix milliseconds (48 bits) | hash of the hash's field (16 bits) | the hash's field
//! ```
//!
//! The 16 bits of hash distribute fields that expire at the same time.

use crate::hashtable::HashTable;
use alloc::vec::Vec;
use smallvec::SmallVec;

/// The latest possible expiry, around the year 10889.
pub const MAX_TIME_MS: u64 = (1 << 48) - 1;

/// Expiry times in Unix milliseconds. Here a member of a set counts as a field.
#[derive(Clone, Debug)]
pub struct Times {
    by_field: HashTable,
    by_time: HashTable,
    /// The earliest expiry.
    next: Option<u64>,
}

impl Times {
    pub(super) fn new(hash_key: (u64, u64)) -> Times {
        Times {
            by_field: HashTable::new(hash_key),
            by_time: HashTable::in_order(),
            next: None,
        }
    }

    /// Number of fields with an expiry.
    pub fn len(&self) -> usize {
        self.by_field.len()
    }

    /// Whether no field has one.
    pub fn is_empty(&self) -> bool {
        self.by_field.is_empty()
    }

    /// The fields that have an expiry, with that.
    pub fn iter(&self) -> impl Iterator<Item = (&[u8], u64)> {
        let places = self.by_time.iter().map(|(place, _)| split(place));
        places.map(|(time, field)| (field, time))
    }

    /// Whether one is a clone of the other, and neither has changed since.
    pub fn is_clone_of(&self, other: &Times) -> bool {
        self.by_field.is_clone_of(&other.by_field)
    }

    /// The earliest expiry.
    pub fn next(&self) -> Option<u64> {
        self.next
    }

    pub(super) fn memory_bytes(&self) -> usize {
        size_of::<Times>() + self.by_field.memory_bytes() + self.by_time.memory_bytes()
    }

    /// A field's expiry.
    pub fn get(&self, field: &[u8]) -> Option<u64> {
        time_of(self.by_field.get(field)?)
    }

    /// Sets or removes a field's expiry.
    pub(super) fn set(&mut self, field: &[u8], time: Option<u64>) {
        let (hash, time) = (
            self.by_field.hash(field),
            time.map(|it| it.min(MAX_TIME_MS)),
        );
        let old = self.by_field.get_hashed(hash, field).and_then(time_of);
        if old == time {
            return;
        }
        if let Some(old) = old {
            self.by_time.remove(&place(hash, field, old));
        }
        match time {
            Some(time) => {
                self.by_field.put(hash, field, &time.to_le_bytes(), true);
                self.by_time.insert(&place(hash, field, time), b"");
            }
            None => {
                self.by_field.remove_hashed(hash, field);
            }
        }
        self.next = match (self.next, time) {
            // A time that is not later than the earliest one replaces it, whichever field had that.
            (Some(next), Some(time)) if time <= next => Some(time),
            (Some(next), _) if old != Some(next) => Some(next),
            _ => self.first(),
        };
    }

    fn first(&self) -> Option<u64> {
        self.by_time.first().map(|place| split(place).0)
    }

    /// The latest expiry.
    pub fn last(&self) -> Option<u64> {
        self.by_time.last().map(|place| split(place).0)
    }

    /// Up to `limit` fields that expire before `before`, from the table's earliest leaves.
    pub fn due(&self, before: u64, limit: usize) -> Vec<Vec<u8>> {
        let mut due = Vec::new();
        if self.next.is_none_or(|next| next >= before) {
            return due;
        }
        // Leaves are in order of time, but entries within a leaf are not.
        let horizon = before << 16;
        for (place, _) in self.by_time.iter_until(horizon) {
            let (time, field) = split(place);
            if time < before {
                due.push(field.to_vec());
                if due.len() >= limit {
                    break;
                }
            }
        }
        due
    }

    /// Removes up to `limit` expiry times before `before`, and returns their fields.
    pub(super) fn take_due(&mut self, before: u64, limit: usize) -> Vec<Vec<u8>> {
        let due = self.due(before, limit);
        for field in &due {
            let hash = self.by_field.hash(field);
            if let Some(time) = self.by_field.get_hashed(hash, field).and_then(time_of) {
                self.by_time.remove(&place(hash, field, time));
                self.by_field.remove_hashed(hash, field);
            }
        }
        if !due.is_empty() {
            self.next = self.first();
        }
        due
    }

    /// Number of fields that expire before `before`.
    pub fn count_due(&self, before: u64) -> usize {
        if self.next.is_none_or(|next| next >= before) {
            return 0;
        }
        self.by_time
            .iter_until(before << 16)
            .filter(|(place, _)| split(place).0 < before)
            .count()
    }

    pub(super) fn free_step(&mut self, budget: usize) -> bool {
        self.next = None;
        let each = budget.div_ceil(2);
        self.by_field.free_step(each) & self.by_time.free_step(each)
    }

    /// Checks the consistency; `has` tells whether the hash contains a field.
    pub(super) fn invariants(&self, has: impl Fn(&[u8]) -> bool) {
        self.by_field.invariants();
        self.by_time.invariants();
        assert_eq!(self.by_field.len(), self.by_time.len());
        for (place, _) in self.by_time.iter() {
            let (time, field) = split(place);
            assert_eq!(self.get(field), Some(time));
            assert!(has(field), "a time of a field that is not there");
        }
        let least = self.by_time.iter().map(|(place, _)| split(place).0).min();
        assert_eq!((self.next, self.first()), (least, least));
    }
}

/// Decodes a value of the index by name.
fn time_of(value: &[u8]) -> Option<u64> {
    Some(u64::from_le_bytes(value.try_into().ok()?))
}

/// The key in the index by time of a field with this hash.
fn place(hash: u64, field: &[u8], time: u64) -> SmallVec<u8, 64> {
    let mut place = SmallVec::from((time << 16 | hash & 0xFFFF).to_be_bytes());
    place.extend_from_slice_copy(field);
    place
}

/// Splits a key of the index by time into time and field.
fn split(place: &[u8]) -> (u64, &[u8]) {
    match place.split_first_chunk::<8>() {
        Some((word, field)) => (u64::from_be_bytes(*word) >> 16, field),
        None => (0, place),
    }
}
