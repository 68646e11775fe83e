//! Cuckoo filters (Fan and others, 2014), with the same bytes as Redis's.
//!
//! A sub-filter has a power of two of buckets, and a bucket has slots of one byte: a fingerprint, or 0 if it is free. An
//! item has two buckets in each sub-filter, and either follows from the other and the fingerprint. If all are full, other
//! fingerprints move to their second bucket; if that fails, a sub-filter is added.

mod codec;
pub(crate) mod commands;

use alloc::vec::Vec;
use core::ops::Range;

use reprise_keyspace::data::allowance::Allowance;
use reprise_keyspace::data::pace::Pace;

use crate::command::Figures;
use crate::filter::{self, Filter};
use crate::murmur::hash64;
use crate::paged::PAGE;
use crate::sub_filters::Refusal;
use crate::sub_filters::{SubFilter, SubFilters};
pub(crate) use codec::TYPE;

const FREE: u8 = 0;

const BUCKET_SIZE_MAX: u64 = 255;
const ITERATIONS_MAX: u64 = 65_535;
const SUB_FILTERS_MAX: usize = 65_535;

/// In a larger sub-filter, Redis looks for an item in other slots than it moves it to.
const SLOTS_MAX: u64 = 1 << 32;

#[derive(Clone, Debug, Default)]
pub(crate) struct Cuckoo {
    filters: SubFilters<Shape>,
    settings: Settings,
    items: u64,
    /// Since the last compaction.
    deletions: u64,
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Settings {
    /// The buckets of the first sub-filter: a power of two.
    pub buckets: u64,
    pub bucket_size: u64,
    /// How many fingerprints may move to make room for one.
    pub max_iterations: u64,
    /// A sub-filter has this many times the buckets of the one before: a power of two, or 0 if the filter does not grow.
    pub expansion: u64,
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Shape {
    buckets: u64,
    bucket_size: usize,
}

/// Why an item was not added.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AddError {
    /// The filter does not grow.
    Full,
    CannotGrow(Refusal),
}

/// An item, or a fingerprint in one of its buckets.
#[derive(Clone, Copy)]
struct Probe {
    /// A hash whose lowest bits are the number of a bucket.
    hash: u64,
    fingerprint: u8,
}

impl Probe {
    fn of(item: &[u8]) -> Probe {
        let hash = hash64(item, 0);
        let fingerprint = (hash % 255 + 1) as u8;
        Probe { hash, fingerprint }
    }

    /// This fingerprint in its other bucket.
    fn other(self) -> Probe {
        let hash = self.hash ^ (u64::from(self.fingerprint) * 0x5bd1_e995);
        Probe { hash, ..self }
    }
}

impl SubFilter<Shape> {
    fn bucket(&self, probe: Probe) -> Range<usize> {
        let start = (probe.hash & (self.shape.buckets - 1)) as usize * self.shape.bucket_size;
        start..start + self.shape.bucket_size
    }

    /// The first slot of a bucket that has this content.
    fn find_in_bucket(&self, probe: Probe, content: u8) -> Option<usize> {
        let bucket = self.bucket(probe);
        let mut start = bucket.start;
        self.bytes.pieces(bucket).find_map(|slots| {
            start += slots.len();
            Some(start - slots.len() + slots.iter().position(|slot| *slot == content)?)
        })
    }

    /// The first slot of either of the probe's buckets that has this content.
    fn find(&self, probe: Probe, content: u8) -> Option<usize> {
        (self.find_in_bucket(probe, content))
            .or_else(|| self.find_in_bucket(probe.other(), content))
    }

    /// Changes the first slot of both buckets that has `old`; returns whether there is one.
    fn replace(&mut self, probe: Probe, old: u8, new: u8) -> bool {
        let slot = self.find(probe, old);
        slot.inspect(|at| self.bytes.write(*at, &[new])).is_some()
    }

    fn put(&mut self, probe: Probe) -> bool {
        self.replace(probe, FREE, probe.fingerprint)
    }

    /// Puts a fingerprint into a slot of its bucket, and returns the one that was there.
    fn exchange(&mut self, probe: Probe, turn: usize) -> Probe {
        let at = self.bucket(probe).start + turn % self.shape.bucket_size;
        let [fingerprint] = self.bytes.read(at);
        self.bytes.write(at, &[probe.fingerprint]);
        Probe {
            fingerprint,
            ..probe
        }
    }

    /// Makes room by moving up to `moves` fingerprints. If that is not enough, all move back.
    async fn put_by_moving(&mut self, mut probe: Probe, moves: usize, pace: &mut Pace) -> bool {
        for turn in 0..moves {
            probe = self.exchange(probe, turn).other();
            if let Some(at) = self.find_in_bucket(probe, FREE) {
                self.bytes.write(at, &[probe.fingerprint]);
                return true;
            }
            pace.spend(units_of_put(self.shape.bucket_size)).await;
        }
        for turn in (0..moves).rev() {
            probe = self.exchange(probe.other(), turn);
            pace.spend(1).await;
        }
        false
    }
}

impl Cuckoo {
    /// For valid settings.
    pub(crate) fn new(settings: Settings, allowance: &mut Allowance) -> Result<Cuckoo, Refusal> {
        let mut cuckoo = Cuckoo {
            settings,
            ..Cuckoo::default()
        };
        cuckoo.grow(allowance)?;
        Ok(cuckoo)
    }

    /// Adds an empty sub-filter.
    fn grow(&mut self, allowance: &mut Allowance) -> Result<(), Refusal> {
        let buckets = match self.filters.last() {
            Some(newest) => newest.shape.buckets * self.settings.expansion,
            None => self.settings.buckets,
        };
        let slots = buckets.saturating_mul(self.settings.bucket_size);
        if !(1..=SLOTS_MAX).contains(&slots) || self.filters.len() == SUB_FILTERS_MAX {
            return Err(Refusal::Limit);
        }
        let shape = Shape {
            buckets,
            bucket_size: self.settings.bucket_size as usize,
        };
        self.filters.push(shape, slots as usize, allowance)
    }

    pub(crate) async fn add(
        &mut self,
        item: &[u8],
        allowance: &mut Allowance,
        pace: &mut Pace,
    ) -> Result<(), AddError> {
        let (probe, newest) = (Probe::of(item), self.filters.len() - 1);
        let moves = self.settings.max_iterations as usize;
        if !self
            .filters
            .iter_mut()
            .rev()
            .any(|filter| filter.put(probe))
            && !self.filters[newest].put_by_moving(probe, moves, pace).await
        {
            if self.settings.expansion == 0 {
                return Err(AddError::Full);
            }
            self.grow(allowance).map_err(AddError::CannotGrow)?;
            self.filters[newest + 1].put(probe);
        }
        self.items = self.items.saturating_add(1);
        Ok(())
    }

    /// How often the item's fingerprint is in its buckets. If these are the same, it counts twice, as in Redis.
    pub(crate) fn count(&self, item: &[u8]) -> usize {
        let probe = Probe::of(item);
        let count = |filter: &SubFilter<Shape>| {
            let buckets = [probe, probe.other()].map(|it| filter.bytes.pieces(filter.bucket(it)));
            let slots = buckets.into_iter().flatten().flatten();
            slots.filter(|slot| **slot == probe.fingerprint).count()
        };
        self.filters.iter().map(count).sum()
    }

    /// Whether the next deletion makes them more than a tenth of the items, so that a compaction follows.
    fn compacts_after_deletion(&self) -> bool {
        let (deletions, items) = (
            self.deletions.saturating_add(1),
            self.items.saturating_sub(1),
        );
        self.filters.len() > 1 && deletions as f64 > items as f64 * 0.1
    }

    /// Deletes the item's newest fingerprint, if there is one.
    async fn delete(&mut self, probe: Probe, pace: &mut Pace) {
        let mut filters = self.filters.iter_mut().rev();
        if !filters.any(|filter| filter.replace(probe, probe.fingerprint, FREE)) {
            return;
        }
        let compacts = self.compacts_after_deletion();
        self.items = self.items.saturating_sub(1);
        self.deletions = self.deletions.saturating_add(1);
        if compacts {
            self.compact(Extent::WhileFreeing, pace).await;
        }
    }

    fn has(&self, probe: Probe) -> bool {
        (self.filters.iter()).any(|filter| filter.find(probe, probe.fingerprint).is_some())
    }

    /// Moves fingerprints to older sub-filters, and frees the newest ones if that empties them.
    async fn compact(&mut self, extent: Extent, pace: &mut Pace) {
        for index in (1..self.filters.len()).rev() {
            let is_emptied = self.move_to_older(index, pace).await;
            if is_emptied && index == self.filters.len() - 1 {
                self.filters.pop();
            } else if extent == Extent::WhileFreeing {
                break;
            }
        }
        self.deletions = 0;
    }

    /// Returns whether all fingerprints of a sub-filter have found a slot.
    async fn move_to_older(&mut self, index: usize, pace: &mut Pace) -> bool {
        let (older, newer) = self.filters.split_at_mut(index);
        let SubFilter { shape, bytes } = &mut newer[0];
        let (mut is_emptied, mut slots) = (true, Vec::new());
        for number in 0..bytes.len().div_ceil(PAGE) {
            slots.clear();
            slots.extend_from_slice(bytes.page(number).unwrap_or_default());
            let mut has_changed = false;
            for (slot, at) in slots.iter_mut().zip(number * PAGE..) {
                if *slot == FREE {
                    continue;
                }
                // An older sub-filter has no more buckets, so the number of this one is enough of the hash.
                let probe = Probe {
                    hash: (at / shape.bucket_size) as u64,
                    fingerprint: *slot,
                };
                let taker = older.iter_mut().position(|filter| filter.put(probe));
                match taker {
                    Some(_) => (*slot, has_changed) = (FREE, true),
                    None => is_emptied = false,
                }
                let tried = taker.map_or(index, |taker| taker + 1);
                pace.spend(tried * units_of_put(shape.bucket_size)).await;
            }
            if has_changed {
                bytes.write(number * PAGE, &slots);
            }
            pace.spend(1 + slots.len() / 32).await;
        }
        is_emptied
    }

    /// The most units of work that moves may take for this many items. Few moves are like any work on a word of a request.
    fn moving_units(&self, items: usize) -> usize {
        const FEW_MOVES: u64 = 64;
        let moves = self.settings.max_iterations.saturating_sub(FEW_MOVES);
        items * moves as usize * units_of_put(self.settings.bucket_size as usize)
    }

    /// The most units of work that a compaction takes.
    fn compaction_units(&self) -> usize {
        let slots = self.filters.total_bytes() - self.filters[0].bytes.len();
        slots * self.filters.len() * units_of_put(self.settings.bucket_size as usize)
    }

    fn figures(&self) -> Figures<8> {
        // The size is Redis's for the same filter, and close to ours.
        let size = 40 + 16 * self.filters.len() + self.filters.total_bytes();
        [
            ("Size", size as u64),
            ("Number of buckets", self.settings.buckets),
            ("Number of filters", self.filters.len() as u64),
            ("Number of items inserted", self.items),
            ("Number of items deleted", self.deletions),
            ("Bucket size", self.settings.bucket_size),
            ("Expansion rate", self.settings.expansion),
            ("Max iterations", self.settings.max_iterations),
        ]
    }
}

/// How far a compaction goes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Extent {
    /// Through all sub-filters.
    All,
    /// Up to the first that cannot be freed.
    WhileFreeing,
}

fn units_of_put(bucket_size: usize) -> usize {
    3 + bucket_size / 16
}

impl Filter for Cuckoo {
    type Shape = Shape;

    const LOADCHUNK: &'static [u8] = b"CF.LOADCHUNK";

    fn header(&self) -> Vec<u8> {
        codec::header(self)
    }

    fn check_header(&self) {
        let described = Cuckoo::of_header(&self.header(), &mut Allowance::default());
        let bytes = described.map(|cuckoo| cuckoo.filters.total_bytes());
        assert_eq!(bytes, Some(self.filters.total_bytes()));
    }

    fn sub_filters(&self) -> &SubFilters<Shape> {
        &self.filters
    }

    fn sub_filters_mut(&mut self) -> &mut SubFilters<Shape> {
        &mut self.filters
    }

    fn contains(&self, item: &[u8]) -> bool {
        self.has(Probe::of(item))
    }
}

filter::data_type!(Cuckoo);

#[cfg(test)]
mod tests;
