//! `value-compression`: strings and documents that are not in use are compressed with zstd, and with dictionaries that are
//! trained on them.
//!
//! ```text
//!                    its turn comes, and it was not used meanwhile
//! written ──▶ queue ───────────────────────────────────────────────▶ cold, if that saves a fifth
//!             ▲ ▲ │ it was used                                         │
//!             │ └─┘                                                     │
//!             └──────────────── it is edited, or read often ────────────┘
//! ```
//!
//! A [cold value](super::entry::ColdRef) is the same value to every reader, because its entry expands it when asked. To
//! compress or expand one is no write: it leaves no notice, and neither snapshots nor indexes hear of it.
//!
//! This file has the state, and what commands pay. `steps.rs` has the work between commands.

mod codec;
mod family;
mod heat;
mod queue;
mod steps;
mod training;

use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;

use super::Store;
use super::entry::{EntryRef, Object, ValueRef};
use super::key::Hasher;
use super::table::{Place, Table};
use crate::data_type::FlatForm;
pub(super) use codec::Dictionary;
use codec::{Context, Expander};
use family::Family;
use heat::Heat;
use queue::{Queue, Waiting};
use steps::Sweep;

/// Longer values are not compressed: that takes more than a millisecond, and cannot be done in steps when they are read.
pub(super) const VALUE_BYTES_MAX: usize = 256 << 10;

/// A command that uses many compressed values keeps the expanded copies of at most this many.
const COPIES_MAX: usize = 4;

/// Units of work, of about a nanosecond.
mod work {
    /// To find an entry and look at it.
    pub(crate) const LOOK: usize = 100;

    pub(crate) const fn compress(len: usize) -> usize {
        2000 + 6 * len
    }

    pub(crate) const fn expand(len: usize) -> usize {
        1000 + len
    }

    pub(crate) const fn search(len: usize) -> usize {
        2000 + 8 * len
    }
}

/// The directives.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Settings {
    is_on: bool,
    idle_s: u32,
    min_bytes: usize,
    /// Where room is short, about this many bytes of the values that were used last stay expanded.
    spared_bytes: usize,
    /// Whether `maxmemory` has room for dictionaries.
    may_train: bool,
}

/// What has happened since the start, or since statistics were reset.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CompressionCounts {
    /// Values that were compressed.
    pub compressed: u64,
    /// Values that were left as they are, because too little would be saved.
    pub incompressible: u64,
    /// Commands' uses of compressed values.
    pub hits: u64,
    /// Values that have left the compressed form, because they were edited or hot, or compression was turned off.
    pub expanded: u64,
    /// Dictionaries that were trained and put to use.
    pub trained: u64,
}

/// The compressed values that there are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CompressedTotals {
    /// The number of values.
    pub values: usize,
    /// The values' length before compression.
    pub original_bytes: usize,
    /// The values' length after compression.
    pub compressed_bytes: usize,
}

/// For INFO.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CompressionReport {
    /// The totals of all databases.
    pub totals: CompressedTotals,
    /// Places in the queues.
    pub waiting: usize,
    /// Dictionaries in memory.
    pub dictionaries: usize,
    /// The memory of dictionaries, samples and queues.
    pub overhead_bytes: usize,
    /// Events.
    pub counts: CompressionCounts,
    /// How often a value was decompressed for any purpose. INFO does not show it.
    pub decompressions: u64,
    /// The most expanded copies that entries have kept at a time. INFO does not show it.
    pub most_copies: usize,
}

/// A database's part of the state.
#[derive(Default)]
pub(super) struct DatabaseCompression {
    queue: Queue,
    totals: CompressedTotals,
}

impl CompressedTotals {
    fn of(entry: EntryRef<'_>) -> CompressedTotals {
        let of_cold = entry.resident().err().map(|cold| CompressedTotals {
            values: 1,
            original_bytes: cold.shape().len,
            compressed_bytes: cold.stored().len(),
        });
        of_cold.unwrap_or_default()
    }

    fn add(&mut self, other: CompressedTotals) {
        self.values += other.values;
        self.original_bytes += other.original_bytes;
        self.compressed_bytes += other.compressed_bytes;
    }
}

impl DatabaseCompression {
    #[inline]
    pub(crate) fn memory(&self) -> usize {
        self.queue.memory()
    }

    /// An entry leaves the table.
    #[inline]
    pub(crate) fn remove(&mut self, entry: EntryRef<'_>) {
        if entry.is_cold() {
            let gone = CompressedTotals::of(entry);
            self.totals.values -= 1;
            self.totals.original_bytes -= gone.original_bytes;
            self.totals.compressed_bytes -= gone.compressed_bytes;
        }
    }

    /// Checks the totals, and that each ticket has its place in the queue; O(n).
    pub(crate) fn invariants(&self, table: &Table, hasher: &Hasher) {
        let places: BTreeSet<u64> = self.queue.iter().map(Waiting::hash).collect();
        let (mut totals, mut at) = (CompressedTotals::default(), Some(0));
        while let Some(position) = at {
            at = table.walk(position, |_, entry| {
                totals.add(CompressedTotals::of(entry));
                let place = || Waiting::new(hasher.hash(entry.key()), entry.ticket()).hash();
                let is_right = entry.ticket() == 0 || !entry.is_cold() && places.contains(&place());
                assert!(is_right, "a ticket has its place in the queue");
            });
        }
        assert_eq!(self.totals, totals, "compressed values are counted");
    }
}

/// What exists only once a value has been tried.
struct Codec {
    context: Context,
    expander: Rc<Expander>,
    families: Vec<Family>,
    heat: Heat,
}

/// The store's part of the state.
#[derive(Default)]
pub(super) struct Compression {
    settings: Settings,
    /// The time of the last step, in monotonic milliseconds.
    now_ms: u64,
    last_ticket: u8,
    codec: Option<Codec>,
    /// The memory of the families, as it is included in the store's.
    memory: usize,
    sweep: Sweep,
    /// The size of the values that have joined a queue since the last step, and whether that step left work over.
    added_bytes: usize,
    is_behind: bool,
    /// The last group that was compressed for room gave none.
    is_desperate: bool,
    /// Where the last loaded value was.
    loaded_db: usize,
    /// Uses of compressed values since the expanded copies were last dropped.
    uses_since_unload: usize,
    counts: CompressionCounts,
}

impl Compression {
    /// The state for an empty store that is to take this one's place.
    pub(crate) fn blank(&self) -> Compression {
        Compression {
            settings: self.settings,
            now_ms: self.now_ms,
            counts: self.counts,
            ..Compression::default()
        }
    }

    /// Another store's data takes the place of this one's.
    pub(crate) fn replace(&mut self, other: Compression) {
        let counts = self.counts;
        *self = Compression { counts, ..other };
    }

    #[inline]
    pub(crate) fn memory(&self) -> usize {
        self.memory
    }

    /// Databases have changed their numbers.
    pub(crate) fn on_swap(&mut self) {
        self.sweep.repeat_if_running();
    }

    /// A command uses a compressed value.
    #[cold]
    pub(crate) fn count_use(&mut self, db: usize, hash: u64) {
        self.counts.hits += 1;
        self.uses_since_unload += 1;
        if let Some(codec) = &mut self.codec {
            (codec.heat).count(db, hash, self.now_ms, self.settings.idle_s);
        }
    }

    /// The size of a value that may be compressed, and its form unless it is a string.
    #[inline]
    fn admits(&self, entry: EntryRef<'_>) -> Option<(usize, Option<&'static FlatForm>)> {
        let (len, form) = match entry.resident().ok()? {
            ValueRef::Inline(bytes) => (bytes.len(), None),
            ValueRef::Object(Object::Str(text)) => (text.len(), None),
            ValueRef::Object(Object::Module(value)) => (value.memory(), Some(value.flat_form()?)),
            ValueRef::Int(_) | ValueRef::Object(_) => return None,
        };
        let sizes = self.settings.min_bytes..=VALUE_BYTES_MAX;
        (self.settings.is_on && sizes.contains(&len)).then_some((len, form))
    }
}

impl Store {
    /// A value was written or expanded: it joins the queue, if it may be compressed and is not there yet.
    #[inline(always)]
    pub(super) fn enqueue(&mut self, db: usize, hash: u64, place: Place) {
        if self.compression.settings.is_on {
            self.enqueue_if_admitted(db, hash, place);
        }
    }

    #[inline(never)]
    fn enqueue_if_admitted(&mut self, db: usize, hash: u64, place: Place) {
        let (database, state) = (&mut self.databases[db], &mut self.compression);
        let mut entry = database.table.entry_mut(place);
        if entry.ticket() == 0
            && let Some((len, _)) = state.admits(*entry)
        {
            state.last_ticket = state.last_ticket % Waiting::TICKETS + 1;
            entry.set_ticket(state.last_ticket);
            let waiting = Waiting::new(hash, state.last_ticket);
            state.added_bytes += len;
            database.compression.queue.push(waiting, len, state.now_ms);
        }
    }

    /// Drops the expanded copies that entries have made for their readers. To be called after each command.
    #[inline(always)]
    pub fn unload(&mut self) {
        let codec = self.compression.codec.as_ref();
        if codec.is_some_and(|codec| !codec.expander.loaded.borrow().is_empty()) {
            self.unload_all();
        }
    }

    /// To be called before a key is used: drops the expanded copies if they may be many.
    #[inline(always)]
    pub(super) fn limit_copies(&mut self) {
        if self.compression.uses_since_unload >= COPIES_MAX {
            self.unload_all();
        }
    }

    #[cold]
    fn unload_all(&mut self) {
        let state = &mut self.compression;
        state.uses_since_unload = 0;
        let Some(codec) = &state.codec else {
            return;
        };
        for key in codec.expander.loaded.take() {
            let (hash, count) = (self.hasher.hash(&key), self.databases.len());
            // An entry does not know its database.
            let found = (state.loaded_db..count)
                .chain(0..state.loaded_db)
                .find(|&db| {
                    let database = &self.databases[db];
                    let place = (database.compression.totals.values > 0)
                        .then(|| database.table.find(hash, &key))
                        .flatten();
                    place.is_some_and(|place| self.databases[db].table.entry_mut(place).unload())
                });
            state.loaded_db = found.unwrap_or(state.loaded_db);
        }
    }

    /// The figures of compression.
    pub fn compression_report(&self) -> CompressionReport {
        let state = &self.compression;
        let families = state.codec.iter().flat_map(|codec| &codec.families);
        let expander = state.codec.as_ref().map(|codec| &codec.expander);
        let mut report = CompressionReport {
            decompressions: expander.map_or(0, |it| it.decompressions.get()),
            most_copies: expander.map_or(0, |it| it.most_loaded.get()),
            dictionaries: families.map(Family::len).sum(),
            overhead_bytes: state.memory,
            counts: state.counts,
            ..CompressionReport::default()
        };
        for DatabaseCompression { queue, totals } in self.databases.iter().map(|it| &it.compression)
        {
            report.totals.add(*totals);
            report.waiting += queue.len();
            report.overhead_bytes += queue.memory();
        }
        report
    }

    /// Resets [`CompressionReport::counts`].
    pub fn reset_compression_counts(&mut self) {
        self.compression.counts = CompressionCounts::default();
    }
}
