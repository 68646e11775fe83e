//! One numbered database: its table of keys, its expiry indexes, and the account of its memory.

use alloc::vec::Vec;

use super::compression::DatabaseCompression;
use super::entry::{Collection, Entry, Object, ValueRef};
use super::expiry::ExpiryIndex;
use super::indexes::Indexes;
use super::key::Hasher;
use super::sizes::{Bin, Sizes};
use super::slots::SlotSizes;
use super::table::{Place, Table};
use super::types::{Footprint, Kind, TypeSizes};

/// Memory of one entry in an expiry index: a pair in a B-tree that is about two thirds full.
pub const DEADLINE_BYTES: usize = 24;

/// The time of all entries in the index of blessed keys, which is thus in the order of their hashes.
const BLESSED: u64 = 1;

/// One numbered database.
pub struct Database {
    pub(super) table: Table,
    /// (expiry, hash) of every key with an expiry.
    pub(super) deadlines: ExpiryIndex,
    /// (earliest field expiry, hash) of every key with expiring fields or members.
    pub(super) field_times: ExpiryIndex,
    /// ([`BLESSED`], hash) of every key that is never evicted.
    pub(super) blessed: ExpiryIndex,
    pub(super) indexes: Indexes,
    /// Memory of the entries, their values, and all indexes.
    pub(super) bytes: usize,
    pub(super) sizes: Sizes,
    pub(super) types: TypeSizes,
    pub(super) slots: SlotSizes,
    pub(super) compression: DatabaseCompression,
    /// The running snapshot's position in this table; `None` if it has passed this table or does not include it.
    pub(super) walk_from: Option<u64>,
}

impl Database {
    pub(super) fn new() -> Database {
        Database {
            table: Table::default(),
            deadlines: ExpiryIndex::default(),
            field_times: ExpiryIndex::default(),
            blessed: ExpiryIndex::default(),
            indexes: Indexes::default(),
            bytes: 0,
            sizes: Sizes::default(),
            types: TypeSizes::default(),
            slots: SlotSizes::default(),
            compression: DatabaseCompression::default(),
            walk_from: None,
        }
    }

    /// The database's memory, with that of its table.
    #[inline]
    pub(super) fn memory(&self) -> usize {
        self.bytes + self.table.bytes() + self.compression.memory()
    }

    /// Accounts for a key whose memory has changed.
    #[inline]
    pub(super) fn resize(&mut self, hash: u64, before: usize, after: usize) {
        self.bytes = self.bytes + after - before;
        self.slots.resize(hash, before, after);
    }

    /// Moves a key in the index of expiry times.
    #[inline]
    pub(super) fn move_deadline(&mut self, hash: u64, old: Option<u64>, new: Option<u64>) {
        move_in_index(&mut self.deadlines, &mut self.bytes, hash, old, new);
    }

    /// Moves a hash in the index of its fields' earliest expiry.
    #[inline]
    pub(super) fn move_field_time(&mut self, hash: u64, old: Option<u64>, new: Option<u64>) {
        move_in_index(&mut self.field_times, &mut self.bytes, hash, old, new);
    }

    /// Adds a key to the index of blessed keys, or removes it.
    pub(super) fn index_blessed(&mut self, hash: u64, is_blessed: bool) {
        let (old, new) = (
            (!is_blessed).then_some(BLESSED),
            is_blessed.then_some(BLESSED),
        );
        move_in_index(&mut self.blessed, &mut self.bytes, hash, old, new);
    }

    /// Number of keys that are never evicted.
    pub fn blessed(&self) -> usize {
        self.blessed.len()
    }

    /// The hashes of those keys, from this one on.
    pub(crate) fn blessed_from(&self, hash: u64) -> impl Iterator<Item = u64> {
        self.blessed
            .iter_from((BLESSED, hash))
            .map(|(_, hash)| hash)
    }

    /// Replaces an entry by one with the same key and value.
    pub(super) fn replace_by_copy(&mut self, hash: u64, place: Place, fresh: Entry) {
        let memory = fresh.view().memory();
        self.types.add(fresh.view());
        let gone = self.table.replace(place, fresh);
        self.types.remove(gone.view());
        self.resize(hash, gone.view().memory(), memory);
    }

    /// Number of keys.
    pub fn len(&self) -> usize {
        self.table.len()
    }

    /// Whether there are no keys.
    pub fn is_empty(&self) -> bool {
        self.table.is_empty()
    }

    /// Number of keys with an expiry.
    pub fn expires(&self) -> usize {
        self.deadlines.len()
    }

    /// Memory of the expiry indexes of keys and hash fields.
    pub fn deadline_bytes(&self) -> usize {
        (self.deadlines.len() + self.field_times.len()) * DEADLINE_BYTES
    }

    /// Number of hashes with expiring fields.
    pub fn timed_hashes(&self) -> usize {
        self.field_times.len() - self.timed_sets()
    }

    /// Number of sets with expiring members.
    pub fn timed_sets(&self) -> usize {
        self.types.timed_sets.keys
    }

    /// The earliest expiry of any field or member.
    #[inline]
    pub(crate) fn next_field_time(&self) -> Option<u64> {
        self.field_times.first().map(|first| first.0)
    }

    /// Mean time to live of the keys that expire next, in milliseconds from `now_ms` (`avg_ttl` in INFO).
    pub fn mean_ttl_ms(&self, now_ms: u64) -> u64 {
        let (sum, n) = self
            .deadlines
            .iter()
            .take(64)
            .fold((0, 0), |(sum, n), (at, _)| {
                (sum + u128::from(at.saturating_sub(now_ms)), n + 1)
            });
        sum.checked_div(n).unwrap_or(0) as u64
    }

    /// Histogram of value sizes.
    pub fn sizes(&self) -> &Sizes {
        &self.sizes
    }

    /// The types that have keys, by the names that TYPE replies.
    pub fn footprints_by_type(&self) -> Vec<(&'static str, Footprint)> {
        let keys = self.len();
        let of_no_key =
            self.indexes.bytes() + (self.field_times.len() + self.blessed.len()) * DEADLINE_BYTES;
        let bytes = self.bytes - of_no_key + keys * Table::BYTES_PER_PLACE;
        self.types.list(Footprint { keys, bytes })
    }

    /// The hash table, read-only.
    pub fn table(&self) -> &Table {
        &self.table
    }

    /// Checks the indexes and accounts; O(n).
    pub(super) fn invariants(&self, hasher: &Hasher, is_walking: bool) {
        self.table.invariants(|key| hasher.hash(key));
        self.compression.invariants(&self.table, hasher);
        self.deadlines.invariants();
        self.field_times.invariants();
        self.blessed.invariants();
        let mut bytes = (self.deadlines.len() + self.blessed.len()) * DEADLINE_BYTES;
        let (mut expiring, mut timed, mut blessed) = (0, 0, 0);
        let (mut sizes, mut slots) = (Sizes::default(), SlotSizes::default());
        let mut types = TypeSizes::default();
        bytes += self.field_times.len() * DEADLINE_BYTES + self.indexes.invariants(&self.table);
        let mut at = Some(0);
        while let Some(position) = at {
            at = self.table.walk(position, |_, entry| {
                bytes += entry.memory();
                if hasher.by_slot() {
                    slots.add(hasher.hash(entry.key()), entry.memory());
                }
                types.add(entry);
                sizes.add(Bin::of_entry(entry));
                if let Some(deadline) = entry.deadline() {
                    expiring += 1;
                    let hash = hasher.hash(entry.key());
                    assert!(
                        self.deadlines.contains((deadline, hash)),
                        "a deadline is in the index"
                    );
                }
                if entry.is_blessed() {
                    blessed += 1;
                    assert!(self.blessed.contains((BLESSED, hasher.hash(entry.key()))));
                }
                if let Some(time) = entry.next_time() {
                    timed += 1;
                    let hash = hasher.hash(entry.key());
                    assert!(
                        self.field_times.contains((time, hash)),
                        "a field's time is in the index"
                    );
                }
                assert!(
                    is_walking || !entry.marked(),
                    "marks are the running snapshot's"
                );
            });
        }
        assert_eq!(
            self.deadlines.len(),
            expiring,
            "the index holds no other deadline"
        );
        assert_eq!(
            self.field_times.len(),
            timed,
            "the index holds no other time"
        );
        assert_eq!(self.blessed.len(), blessed);
        assert_eq!(self.bytes, bytes, "bytes are accounted exactly");
        assert!(self.types.counted().eq(types.counted()), "and by type");
        assert_eq!(self.types.timed_sets, types.timed_sets);
        assert!(self.slots.agrees_with(&slots), "so are those of slots");
        assert_eq!(self.sizes, sizes, "each value counts where its size is");
    }
}

/// What a database keeps account of for an object.
pub(super) struct Measures {
    pub(super) len: usize,
    pub(super) memory: usize,
    pub(super) bin: Bin,
    pub(super) kind: Option<Kind>,
    pub(super) next_time: Option<u64>,
}

impl Measures {
    #[inline(always)]
    fn new(object: &Object) -> Measures {
        let len = object.len();
        Measures {
            len,
            memory: object.memory(),
            bin: Bin::with_len(object, len),
            kind: Kind::of(object),
            next_time: ValueRef::Object(object).next_time(),
        }
    }

    #[inline(never)]
    pub(super) fn of_any(object: &Object) -> Measures {
        Measures::new(object)
    }

    /// Measures an object of the type `C`: the assertion leaves the compiler one arm of each `match`.
    #[inline(always)]
    pub(super) fn of<C: Collection>(object: &Object) -> Measures {
        assert!(C::of(object).is_some());
        Measures::new(object)
    }
}

/// Moves a key in an expiry index from its old time to the new one.
#[inline]
fn move_in_index(
    times: &mut ExpiryIndex,
    bytes: &mut usize,
    hash: u64,
    old: Option<u64>,
    new: Option<u64>,
) {
    if old == new {
        return;
    }
    if let Some(old) = old {
        times.remove((old, hash));
        *bytes -= DEADLINE_BYTES;
    }
    if let Some(new) = new {
        times.insert((new, hash));
        *bytes += DEADLINE_BYTES;
    }
}
