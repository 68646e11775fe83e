//! The work between commands: to compress what waits, to train, to expand what is hot, and to sweep.
//!
//! A *sweep* looks at all entries when the settings or the dictionaries have changed. It adds values to the queue, takes
//! them from retired dictionaries, and expands them if compression is off.
//!
//! Only a write may add memory beyond `maxmemory`. So all that is done here gets a `ceiling` for [`Store::bytes`].

use alloc::borrow::Cow;
use alloc::rc::Rc;
use alloc::vec::Vec;

use smallvec::SmallVec;

use super::codec::{Context, Expander};
use super::family::Family;
use super::heat::Heat;
use super::queue::Waiting;
use super::{Codec, CompressedTotals, Compression, Settings, work};
use crate::config::{DataConfig, MaxmemoryPolicy};
use crate::data_type::FlatForm;
use crate::face::Now;
use crate::store::entry::{Cold, Entry, EntryRef, Object, Shape, ValueRef};
use crate::store::{Database, Place, Store};
use crate::value::hashtable::prefetch_lines;

/// A value is compressed only if that saves its key's memory divided by this.
const SAVING: usize = 5;

/// A training takes the size of the data divided by this as samples, within these bounds.
const DATA_PER_SAMPLES: usize = 64;
const SAMPLE_BYTES_MIN: usize = 32 << 10;
const SAMPLE_BYTES_MAX: usize = 1 << 20;

/// Under a lower `maxmemory`, samples and dictionaries would take more than they save.
const TRAINING_LIMIT_MIN: u64 = 1 << 20;

/// A group from the queue has about this many bytes at most.
const GROUP_BYTES: usize = 16 << 10;

/// A queue that is longer than twice the keys by this many places has mostly those of deleted keys, and does not wait.
const LONG_QUEUE: usize = 1024;

/// In one step, this many groups may be compressed to make room for hot values.
const EXCHANGES: usize = 2;

/// The units of a step. While steps leave work over, it gets `UNITS_PER_ADDED_BYTE` more for each byte that has joined a
/// queue since the last one.
const STEP_UNITS: usize = 100_000;
const UNITS_PER_ADDED_BYTE: usize = 12;
const STEP_UNITS_MAX: usize = 4_000_000;

/// Where room is short, values that were used last stay expanded: `maxmemory` divided by this.
const SPARED_SHARE: u64 = 16;

/// While files are loaded, at most this many bytes stay expanded. The commands of an append-only file may edit them again.
const SPARED_LOADING_BYTES: usize = 8 << 20;

/// Where the sweep is.
#[derive(Default)]
pub(super) struct Sweep {
    /// A database, and a position in its table.
    next: Option<(usize, u64)>,
    /// Another follows.
    repeats: bool,
}

impl Sweep {
    fn request(&mut self) {
        self.repeat_if_running();
        self.next.get_or_insert((0, 0));
    }

    pub(crate) fn repeat_if_running(&mut self) {
        self.repeats |= self.next.is_some_and(|next| next != (0, 0));
    }
}

fn has_long_queue(database: &Database) -> bool {
    database.compression.queue.len() > 2 * database.len() + LONG_QUEUE
}

/// Whether a string is probably compressed or encrypted already, judged by how many of 128 bytes differ. Of random bytes
/// about 100 do, of text fewer than 65.
fn looks_random(bytes: &[u8]) -> bool {
    let mut seen = [false; 256];
    for quarter in bytes.chunks(bytes.len().div_ceil(4)) {
        (quarter.iter().take(32)).for_each(|byte| seen[usize::from(*byte)] = true);
    }
    seen.iter().filter(|seen| **seen).count() > 85
}

impl Compression {
    /// A copy of an entry with its value compressed, if that has at most `most_bytes` of memory; and the work.
    fn cold_copy(
        &mut self,
        entry: EntryRef<'_>,
        most_bytes: usize,
        data_bytes: usize,
    ) -> (Option<Entry>, usize) {
        let (bytes, form, is_object): (Cow<'_, [u8]>, _, _) = match entry.resident() {
            Ok(ValueRef::Inline(bytes)) => (bytes.into(), None, false),
            Ok(ValueRef::Object(Object::Str(text))) => (text[..].into(), None, true),
            Ok(ValueRef::Object(Object::Module(value))) => {
                let form = value.flat_form().expect("it was admitted");
                let mut bytes = Vec::with_capacity(value.memory());
                (form.write)(value, &mut bytes);
                (bytes.into(), Some(form), true)
            }
            Ok(_) => unreachable!("it was admitted"),
            Err(cold) => {
                let (source, Shape { len, is_object }) = (cold.source(), cold.shape());
                (
                    source.expand(cold.stored(), len).into(),
                    source.form,
                    is_object,
                )
            }
        };
        if form.is_none() && !entry.is_cold() && looks_random(&bytes) {
            return (None, work::LOOK);
        }
        let sample_bytes =
            (data_bytes / DATA_PER_SAMPLES).clamp(SAMPLE_BYTES_MIN, SAMPLE_BYTES_MAX);
        let sample_bytes = self.settings.may_train.then_some(sample_bytes);
        let (family, context) = self.family(form, sample_bytes);
        let len = bytes.len();
        if !entry.is_cold() && family.passes_over(len) {
            family.note_outcome(len, false);
            return (None, work::LOOK);
        }
        let frame = family.compress(context, &bytes, sample_bytes);
        let stored = [&Shape { len, is_object }.prefix()[..], &frame].concat();
        let fits = frame.len() < len && stored.len() <= usize::from(u16::MAX);
        let copy = fits.then(|| entry.to_cold(Cold::new(Rc::clone(family.current())), &stored));
        let copy = copy.filter(|copy| copy.view().memory() <= most_bytes);
        family.note_outcome(len, copy.is_some());
        self.account();
        (copy, work::compress(len))
    }

    fn family(
        &mut self,
        form: Option<&'static FlatForm>,
        sample_bytes: Option<usize>,
    ) -> (&mut Family, &mut Context) {
        let codec = self.codec.get_or_insert_with(|| Codec {
            context: Context::new(),
            expander: Expander::new(),
            families: Vec::new(),
            heat: Heat::default(),
        });
        let families = &mut codec.families;
        let at = families.iter().position(|family| family.is_for(form));
        let at = at.unwrap_or_else(|| {
            families.push(Family::new(form, &codec.expander, sample_bytes));
            families.len() - 1
        });
        (&mut families[at], &mut codec.context)
    }

    fn account(&mut self) {
        let families = self.codec.iter().flat_map(|codec| &codec.families);
        self.memory = families.map(Family::memory).sum();
    }

    /// Does a step of a training, if one has its samples; returns the work.
    fn train(&mut self) -> Option<usize> {
        let codec = self.codec.as_mut().filter(|_| self.settings.is_on)?;
        let family = codec.families.iter_mut().find(|it| it.is_training())?;
        let (work, has_taken_over) = family.train(&mut codec.context, &codec.expander);
        self.counts.trained += u64::from(has_taken_over);
        self.tidy();
        Some(work)
    }

    fn tidy(&mut self) {
        for family in self.codec.iter_mut().flat_map(|codec| &mut codec.families) {
            if family.tidy() {
                self.sweep.request();
            }
        }
        self.account();
    }
}

impl Store {
    /// Gives compression its settings and the time. To be called before its steps.
    pub fn prepare_compression(&mut self, config: &DataConfig, now: Now) {
        self.unload();
        let settings = Settings {
            is_on: config.value_compression,
            idle_s: config.value_compression_idle_time,
            min_bytes: config.value_compression_min_size as usize,
            spared_bytes: match config.maxmemory_policy {
                // A write is refused only when all has been tried.
                MaxmemoryPolicy::NoEviction => 0,
                _ => (config.maxmemory / SPARED_SHARE) as usize,
            },
            may_train: config.maxmemory == 0 || config.maxmemory >= TRAINING_LIMIT_MIN,
        };
        let state = &mut self.compression;
        let before = core::mem::replace(&mut state.settings, settings);
        if before.is_on != settings.is_on || settings.is_on && before.min_bytes > settings.min_bytes
        {
            state.sweep.request();
        }
        state.now_ms = now.mono_ms();
    }

    /// Whether compression is on, or has left anything behind.
    #[inline]
    pub fn has_compression(&self) -> bool {
        let state = &self.compression;
        state.settings.is_on || state.codec.is_some() || state.sweep.next.is_some()
    }

    /// Does a step of the work that is due; returns whether there may be more.
    pub fn compress_due(&mut self, ceiling: usize) -> bool {
        self.release_dictionaries();
        let state = &self.compression;
        let spared_bytes = state.settings.spared_bytes;
        let added = if state.is_behind {
            state.added_bytes
        } else {
            0
        };
        let units = STEP_UNITS
            + added
                .saturating_mul(UNITS_PER_ADDED_BYTE)
                .min(STEP_UNITS_MAX);
        let mut spent = self.expand_hot(STEP_UNITS, ceiling);
        while spent < units
            && let Some(work) = (self.compression.train())
                .or_else(|| self.due_queue().map(|db| self.compress_group(db, true)))
                // (A replica does not come to evict.)
                .or_else(|| {
                    (self.bytes() > ceiling).then(|| self.compress_surplus(spared_bytes))?
                })
                .or_else(|| self.sweep_bucket(ceiling))
        {
            spent += work;
        }
        (self.compression.added_bytes, self.compression.is_behind) = (0, spent >= units);
        spent >= units
    }

    /// Compresses a few values, however new they are. Returns the work; `None` if nothing is left to try.
    pub fn compress_for_room(&mut self) -> Option<usize> {
        let spared_bytes = self.compression.settings.spared_bytes;
        let training = self.compression.train();
        let work =
            (self.compress_surplus(spared_bytes)).or_else(|| self.sweep_bucket(self.bytes()));
        work.into_iter()
            .chain(training)
            .reduce(usize::saturating_add)
    }

    /// Compresses what a step of loading has added: the data may not fit into memory otherwise.
    pub fn compress_loaded(&mut self, config: &DataConfig, now: Now) {
        if !config.value_compression {
            return;
        }
        self.prepare_compression(config, now);
        let spared_bytes = match config.maxmemory {
            0 => SPARED_LOADING_BYTES,
            limit => SPARED_LOADING_BYTES.min((limit / SPARED_SHARE) as usize),
        };
        while self.compress_surplus(spared_bytes).is_some() {
            self.compression.train();
        }
    }
}

impl Store {
    /// Gives the oldest places their turn, unless the queues have no more than `spared_bytes`. Returns the work.
    fn compress_surplus(&mut self, spared_bytes: usize) -> Option<usize> {
        let queues = self.databases.iter().map(|it| &it.compression.queue);
        let has_surplus = queues.map(|queue| queue.value_bytes()).sum::<usize>() > spared_bytes;
        let (_, db) = has_surplus.then(|| self.oldest_queue())??;
        let before = self.compression.counts.compressed;
        let work = self.compress_group(db, !self.compression.is_desperate);
        self.compression.is_desperate = self.compression.counts.compressed == before;
        Some(work)
    }

    /// Expands values that are read often, for about `units` of work. If there is no room, they take that of others. Returns
    /// the work.
    fn expand_hot(&mut self, units: usize, ceiling: usize) -> usize {
        let (mut spent, mut exchanges) = (0, 0);
        while spent < units
            && let Some((db, hash)) =
                (self.compression.codec.as_mut()).and_then(|it| it.heat.hot.pop())
        {
            let table = &self.databases[db].table;
            let Some(place) = table.find_by(hash, |it| {
                it.is_cold() && self.hasher.hash(it.key()) == hash
            }) else {
                continue;
            };
            let len = CompressedTotals::of(table.entry(place)).original_bytes;
            while self.bytes().saturating_add(len) > ceiling
                && exchanges < EXCHANGES
                && let Some((_, db)) = self.oldest_queue()
            {
                spent += self.compress_group(db, true);
                exchanges += 1;
            }
            spent += self.expand_if_room(db, hash, place, ceiling);
        }
        spent
    }

    /// Expands a key's value, if that is compressed.
    pub(crate) fn expand_key(&mut self, db: usize, key: &[u8]) {
        let key = self.hasher.key(key);
        if let Some((place, entry)) = self.find_entry(db, key)
            && entry.is_cold()
        {
            self.expand(db, key.hash, place);
        }
    }

    /// Expands a value that is about to be edited.
    #[cold]
    pub(in crate::store) fn expand(&mut self, db: usize, hash: u64, place: Place) {
        let copy = self.entry(db, place).to_resident();
        self.change_form(db, hash, place, copy);
    }

    /// Returns the work.
    fn expand_if_room(&mut self, db: usize, hash: u64, place: Place, ceiling: usize) -> usize {
        let entry = self.entry(db, place);
        let (totals, bytes) = (CompressedTotals::of(entry), self.bytes());
        if bytes.saturating_add(totals.original_bytes - totals.compressed_bytes) > ceiling {
            return work::LOOK;
        }
        let copy = entry.to_resident();
        if bytes - entry.memory() + copy.view().memory() + size_of::<Waiting>() <= ceiling {
            self.change_form(db, hash, place, copy);
        }
        work::expand(totals.original_bytes)
    }

    /// Replaces an entry by one with the same value in another form. The old block is freed, and not kept for the next entry.
    fn change_form(&mut self, db: usize, hash: u64, place: Place, copy: Entry) {
        let (database, counts) = (&mut self.databases[db], &mut self.compression.counts);
        let old = database.table.entry(place);
        counts.compressed += u64::from(!old.is_cold());
        counts.expanded += u64::from(!copy.view().is_cold());
        database.compression.remove(old);
        (database.compression.totals).add(CompressedTotals::of(copy.view()));
        database.replace_by_copy(hash, place, copy);
        self.enqueue(db, hash, place);
    }

    /// Frees the dictionaries that nothing needs.
    fn release_dictionaries(&mut self) {
        let state = &mut self.compression;
        state.tidy();
        let is_idle = !state.settings.is_on || self.databases.iter().all(Database::is_empty);
        state
            .codec
            .take_if(|codec| is_idle && !codec.families.iter().any(Family::has_values));
        state.account();
    }

    /// Since when the oldest places wait, and their database.
    fn oldest_queue(&self) -> Option<(u64, usize)> {
        let since = self
            .databases
            .iter()
            .map(|it| it.compression.queue.since_ms());
        since
            .zip(0..)
            .filter_map(|(since, db)| Some((since?, db)))
            .min()
    }

    fn due_queue(&self) -> Option<usize> {
        let (
            Compression {
                settings, now_ms, ..
            },
            (since_ms, db),
        ) = (&self.compression, self.oldest_queue()?);
        match !settings.is_on || since_ms + u64::from(settings.idle_s) * 1000 <= *now_ms {
            true => Some(db),
            false => self.databases.iter().position(has_long_queue),
        }
    }

    /// Gives the first places of a queue their turn; returns the work. With `spares_used`, values that were used while they
    /// waited go to its end.
    fn compress_group(&mut self, db: usize, spares_used: bool) -> usize {
        let group = self.databases[db].compression.queue.take(GROUP_BYTES);
        self.prefetch(group.iter().map(|waiting| (db, waiting.hash())));
        let turn = |waiting| work::LOOK + self.compress_waiting(db, waiting, spares_used);
        group.into_iter().map(turn).sum()
    }

    fn compress_waiting(&mut self, db: usize, waiting: Waiting, spares_used: bool) -> usize {
        let (mut hash, hasher, data_bytes) = (0, self.hasher, self.bytes());
        let table = &mut self.databases[db].table;
        let is_waiting = |entry: EntryRef<'_>| {
            hash = hasher.hash(entry.key());
            Waiting::new(hash, entry.ticket()) == waiting
        };
        let Some(place) = table.find_by(waiting.hash(), is_waiting) else {
            return 0;
        };
        let mut entry = table.entry_mut(place);
        let was_used = entry.was_used();
        entry.set_ticket(0);
        if was_used && spares_used || self.compression.admits(*entry).is_none() {
            self.enqueue(db, hash, place);
            return 0;
        }
        let most = entry.memory() - entry.memory() / SAVING;
        let (copy, work) = self.compression.cold_copy(*entry, most, data_bytes);
        match copy {
            Some(copy) => self.change_form(db, hash, place, copy),
            None => self.compression.counts.incompressible += 1,
        }
        work
    }

    /// Goes on with the sweep, if there is one; returns the work.
    fn sweep_bucket(&mut self, ceiling: usize) -> Option<usize> {
        let (db, position) = self.compression.sweep.next?;
        let mut places = SmallVec::<Place, 16>::new();
        let next = self.databases[db].table.walk(position, |place, entry| {
            prefetch_lines(entry.address(), 0);
            places.push(place);
        });
        let work = places
            .into_iter()
            .map(|place| work::LOOK + self.sweep_entry(db, place, ceiling));
        let work = work::LOOK + work.sum::<usize>();
        let later = || (db + 1..self.databases.len()).find(|db| !self.databases[*db].is_empty());
        let sweep = &mut self.compression.sweep;
        sweep.next = (next.map(|position| (db, position)))
            .or_else(|| Some((later()?, 0)))
            .or_else(|| core::mem::take(&mut sweep.repeats).then_some((0, 0)));
        Some(work)
    }

    fn sweep_entry(&mut self, db: usize, place: Place, ceiling: usize) -> usize {
        let (entry, bytes) = (self.databases[db].table.entry(place), self.bytes());
        let (hasher, state) = (self.hasher, &mut self.compression);
        let hash = || hasher.hash(entry.key());
        match entry.resident() {
            Ok(_) if entry.ticket() == 0 && state.admits(entry).is_some() => {
                self.enqueue(db, hash(), place);
                0
            }
            Err(_) if !state.settings.is_on => self.expand_if_room(db, hash(), place, ceiling),
            Err(cold) if cold.source().is_retired.get() => {
                let room = entry.memory().saturating_add(ceiling.saturating_sub(bytes));
                let (hash, (copy, work)) = (hash(), state.cold_copy(entry, room, bytes));
                match copy {
                    Some(copy) => self.change_form(db, hash, place, copy),
                    None => return work + self.expand_if_room(db, hash, place, ceiling),
                }
                work
            }
            Ok(_) | Err(_) => 0,
        }
    }
}
