//! A series: its samples, labels and settings, and its ends of compaction rules.

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use reprise_base::config::{DuplicatePolicy, SeriesEncoding};
use reprise_base::data_type::{DataType, Mover, Purpose, Saver, ShowElement, TypeInfo};
use reprise_keyspace::data::pace::{LOOKUP, Pace};
use reprise_keyspace::store::RegisteredCollection;
use reprise_value::copy_on_write::make_mut;
use reprise_value::number::ItoaBuffer;
use reprise_value::size_class::size_class;

use crate::labels::Labels;
use crate::number::ValueText;
use crate::rdb;
use crate::rule::Rule;
use crate::samples::{Capacity, Sample, Samples};

/// A time series: its samples, labels and settings, and its ends of compaction rules.
#[derive(Clone, Debug)]
pub(crate) struct Series {
    pub samples: Samples,
    pub labels: Labels,
    /// How much older than the last sample the others may be, in milliseconds; 0 for any age.
    pub retention: u64,
    pub chunk_bytes: u32,
    /// The form in snapshots. In memory all samples are compressed.
    pub encoding: SeriesEncoding,
    /// `None` only in a series of Redis that follows `ts-duplicate-policy`.
    pub duplicate_policy: Option<DuplicatePolicy>,
    extras: Option<Rc<Extras>>,
}

/// What most series lack.
#[derive(Clone, Debug, Default)]
struct Extras {
    ignore: Ignore,
    links: Links,
}

/// Under the policy `LAST`, a sample is dropped if it is no further from the last one than this.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Ignore {
    pub time: u64,
    pub value: f64,
}

/// A series' ends of compaction rules. A rule is in force only while both ends name each other: so a copy, or a key that
/// has taken the name of a deleted one, is linked to nothing.
#[derive(Clone, Debug, Default)]
pub(crate) struct Links {
    pub source: Option<Rc<[u8]>>,
    pub rules: Vec<Rule>,
}

/// The samples that reads see.
#[derive(Clone, Copy)]
pub(crate) struct Retained<'a> {
    pub samples: &'a Samples,
    /// The time from which they are shown.
    pub oldest: u64,
}

impl<'a> Retained<'a> {
    pub(crate) fn iter_from(self, time: u64) -> impl Iterator<Item = Sample> + use<'a> {
        self.samples.iter_from(time.max(self.oldest))
    }

    pub(crate) fn before(self, time: u64) -> Option<Sample> {
        (self.samples.before(time)).filter(|sample| sample.time >= self.oldest)
    }

    /// The retained times between `from` and `to`.
    pub(crate) fn within(self, from: u64, to: u64) -> RangeInclusive<u64> {
        from.max(self.oldest)..=to
    }
}

impl Default for Series {
    fn default() -> Series {
        Series {
            samples: Samples::default(),
            labels: Labels::default(),
            retention: 0,
            chunk_bytes: 4096,
            encoding: SeriesEncoding::Compressed,
            duplicate_policy: Some(DuplicatePolicy::Block),
            extras: None,
        }
    }
}

impl Series {
    #[inline]
    pub(crate) fn retained(&self) -> Retained<'_> {
        let last = self.samples.last().filter(|_| self.retention > 0);
        Retained {
            samples: &self.samples,
            oldest: last.map_or(0, |last| last.time.saturating_sub(self.retention)),
        }
    }

    #[inline]
    pub(crate) fn capacity(&self) -> Capacity {
        match self.encoding {
            SeriesEncoding::Compressed => Capacity::of_bytes(self.chunk_bytes),
            SeriesEncoding::Uncompressed => Capacity::of_samples(self.chunk_bytes / 16),
        }
    }

    /// Adds a sample, or replaces the one at its time. A new last one ends the retention of old ones for good.
    #[inline]
    pub(crate) fn put(&mut self, sample: Sample) {
        let is_later = (self.samples.last()).is_some_and(|last| sample.time > last.time);
        self.samples.put(sample, self.capacity());
        if is_later && self.retention > 0 {
            self.samples.forget_before(self.retained().oldest);
        }
        if !self.rules().is_empty() {
            let (rules, source) = self.rules_mut();
            (rules.iter_mut()).for_each(|rule| rule.on_put(source, sample));
        }
    }

    /// Removes the samples with these times.
    pub(crate) async fn remove(&mut self, from: u64, to: u64, pace: &mut Pace) {
        /// Units of work to remove a chunk.
        const REMOVED_CHUNK: usize = 2 * LOOKUP;
        let (mut next, capacity) = (Some(from), self.capacity());
        (self.rules_mut().0.iter_mut()).for_each(|rule| rule.counted = None);
        while let Some(from) = next {
            next = self.samples.remove_some(from, to, capacity);
            pace.spend(REMOVED_CHUNK).await;
        }
    }

    #[inline]
    pub(crate) fn ignore(&self) -> Ignore {
        (self.extras.as_ref()).map_or(Ignore::default(), |extras| extras.ignore)
    }

    pub(crate) fn set_ignore(&mut self, ignore: Ignore) {
        self.change_extras(|extras| extras.ignore = ignore);
    }

    pub(crate) fn source(&self) -> Option<&Rc<[u8]>> {
        self.extras.as_ref()?.links.source.as_ref()
    }

    #[inline]
    pub(crate) fn rules(&self) -> &[Rule] {
        (self.extras.as_ref()).map_or(&[], |extras| &extras.links.rules)
    }

    pub(crate) fn rule_to(&self, destination: &[u8]) -> Option<&Rule> {
        (self.rules().iter()).find(|rule| *rule.destination == *destination)
    }

    pub(crate) fn has_source(&self, key: &[u8]) -> bool {
        self.source().is_some_and(|source| **source == *key)
    }

    pub(crate) fn change_links(&mut self, change: impl FnOnce(&mut Links)) {
        self.change_extras(|extras| {
            change(&mut extras.links);
            extras.links.rules.shrink_to_fit();
        });
    }

    /// The rules, for changing them, with the samples that they aggregate.
    #[inline]
    pub(crate) fn rules_mut(&mut self) -> (&mut [Rule], Retained<'_>) {
        let (oldest, samples) = (self.retained().oldest, &self.samples);
        let rules = (self.extras.as_mut()).map(|extras| &mut make_mut(extras).links.rules[..]);
        (rules.unwrap_or_default(), Retained { samples, oldest })
    }

    fn change_extras(&mut self, change: impl FnOnce(&mut Extras)) {
        change(make_mut(self.extras.get_or_insert_default()));
        self.extras.take_if(|extras| {
            let Links { source, rules } = &extras.links;
            extras.ignore == Ignore::default() && source.is_none() && rules.is_empty()
        });
    }
}

impl Extras {
    #[inline(never)]
    fn memory(&self) -> usize {
        let Links { source, rules } = &self.links;
        let names = (rules.iter().map(|rule| &rule.destination)).chain(source);
        let names: usize = names.map(|name| size_class(16 + name.len())).sum();
        size_class(16 + size_of::<Extras>()) + size_class(size_of_val(&rules[..])) + names
    }
}

impl RegisteredCollection for Series {}

impl DataType for Series {
    fn info(&self) -> &'static TypeInfo {
        &rdb::SERIES
    }

    fn len(&self) -> usize {
        self.samples.stored()
    }

    fn is_empty(&self) -> bool {
        false
    }

    fn memory(&self) -> usize {
        let extras = self.extras.as_ref().map_or(0, |extras| extras.memory());
        self.samples.memory() + self.labels.memory() + extras
    }

    fn copy(&self) -> Box<dyn DataType> {
        Box::new(self.clone())
    }

    fn digest(&self, add: &mut dyn FnMut(&[&[u8]])) {
        const SAMPLES_AT_ONCE: usize = 256;
        let settings = [
            self.retention,
            self.chunk_bytes.into(),
            self.encoding as u64,
            rdb::policy_number(self.duplicate_policy),
            self.ignore().time,
            self.ignore().value.to_bits(),
        ];
        let settings = settings.map(u64::to_le_bytes);
        add(&[b"settings", settings.as_flattened(), self.labels.bytes()]);
        let (mut samples, mut bytes) = (self.samples.iter_from(0).peekable(), Vec::new());
        while samples.peek().is_some() {
            bytes.clear();
            let some = samples.by_ref().take(SAMPLES_AT_ONCE);
            bytes.extend(some.flat_map(rdb::plain_bytes));
            add(&[b"samples", &bytes]);
        }
    }

    /// The links, which DUMP leaves out.
    fn digest_structure(&self, add: &mut dyn FnMut(&[&[u8]])) {
        if let Some(source) = self.source() {
            add(&[b"source", source]);
        }
        for (position, rule) in self.rules().iter().enumerate() {
            let mut bytes = (position as u64).to_le_bytes().to_vec();
            rdb::rule_fields(rule, |field| bytes.extend(field.bits().to_le_bytes()));
            add(&[b"rule", &rule.destination, &bytes]);
        }
    }

    fn allocations(&self) -> usize {
        self.samples.stored_chunks() + usize::from(!self.labels.is_empty()) + self.rules().len()
    }

    fn free_step(&mut self, budget: usize) -> bool {
        self.samples.free_step(budget)
    }

    fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        if from == 0 {
            self.labels.defrag(mover);
            self.extras
                .iter_mut()
                .for_each(|extras| _ = mover.move_counted(extras));
        }
        usize::try_from(self.samples.defrag(from as u64, mover)?).ok()
    }

    fn save(self: Rc<Self>, key: &[u8], purpose: Purpose) -> Box<dyn Saver> {
        rdb::saver(self, key, purpose)
    }

    fn preview(&self, most: usize, show: &mut ShowElement<'_>) {
        for Sample { time, value } in self.retained().iter_from(0).take(most) {
            show(&ItoaBuffer::new(time as i64), Some(&ValueText::new(value)));
        }
    }

    fn invariants(&self) {
        self.samples.invariants();
        assert!(self.chunk_bytes > 0);
        let durations = self.rules().iter().map(|rule| rule.buckets.duration);
        durations.for_each(|duration| assert!((1..=i64::MAX as u64).contains(&duration)));
    }
}
