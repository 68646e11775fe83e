//! Random entries, and their prefetch.
//!
//! A sample takes one random word for its segment, and then one for each slot that it tries. So where in the stream of
//! words the next sample begins is known only when the buckets of this one have arrived: samples wait for memory one
//! after the other. But two series of samples that begin at different words soon come to the same word, and are equal
//! from there on. So the prefetch begins a series at several words of the coming stream at once, and follows each until
//! it meets another. Together they cover the true one.

use core::{mem, ptr};

use smallvec::SmallVec;

use super::segment::{SLOTS, Segment, prefetch, untagged};
use super::{Place, Table};
use crate::random::Random;

/// This many series are followed together: about as many cache misses as a processor overlaps.
const SERIES: usize = 16;

/// Most words that one prefetch covers. That takes a few microseconds.
const WORDS_MAX: usize = 512;

/// A sample seldom takes more words.
const WORDS_PER_SAMPLE: usize = 3;

/// A table with fewer entries is probably in the cache.
const ENTRIES_MIN: usize = 4096;

/// Takes samples of tables as `Table::sample` does, and prefetches the coming ones. The longer it has been the only
/// user of the random stream, the further it looks ahead.
#[derive(Debug, Default)]
pub struct Sampler {
    /// The database of the last sample, and the stream's position after it.
    last: (usize, u64),
    /// The position since which all words have gone to samples of that database.
    since: u64,
    /// The position up to which samples are prefetched.
    until: u64,
}

impl Sampler {
    /// A sample of the table of database `db`, which is one of about `count` that are taken in a row.
    #[inline(always)]
    pub fn sample(
        &mut self,
        (db, table): (usize, &Table),
        random: &mut Random,
        count: usize,
    ) -> Option<Place> {
        let position = random.position();
        if self.last != (db, position) {
            (self.since, self.until) = (position, position);
        }
        if position >= self.until && table.len() >= ENTRIES_MIN {
            self.prefetch(table, random, count);
        }
        let place = table.sample(|| random.word());
        self.last = (db, random.position());
        place
    }

    /// Prefetches the buckets and entries of coming samples, at least `count`.
    #[inline(never)]
    fn prefetch(&mut self, table: &Table, random: &mut Random, count: usize) {
        let used = usize::try_from(random.position() - self.since).unwrap_or(usize::MAX);
        let words = used.max(count * WORDS_PER_SAMPLE).min(WORDS_MAX);
        self.until = random.position() + words as u64;
        table.visit_samples(random.peek(words), |entry| prefetch(entry));
    }
}

/// A series of samples.
#[derive(Clone, Copy)]
struct Series {
    /// The segment of its current sample.
    segment: usize,
    /// The index of its next word, which chooses a slot.
    next: usize,
}

impl Segment {
    #[inline]
    fn slots(&self) -> usize {
        self.buckets.len() * SLOTS
    }

    #[inline]
    fn random_slot(&self, word: u64) -> usize {
        (word % self.slots() as u64) as usize
    }
}

impl Table {
    /// An entry near a random position; `None` only if the table is empty. `random` returns random words.
    #[inline(always)]
    pub(crate) fn sample(&self, mut random: impl FnMut() -> u64) -> Option<Place> {
        if self.len == 0 {
            return None;
        }
        let index = self.next_with_entries(self.segment_index(random()));
        let segment = &self.segments[index];
        let mut at = segment.random_slot(random());
        loop {
            let (b, i) = (at / SLOTS, at % SLOTS);
            if !segment.buckets.at(b).slots[i].is_null() {
                return Some(Place {
                    segment: index as u32,
                    bucket: b as u16,
                    slot: i as u8,
                });
            }
            // Drawing again rather than taking the next slot keeps the choice within the segment uniform; in a sparse
            // segment, search on instead.
            at = if (segment.len as usize) * 4 > segment.slots() {
                segment.random_slot(random())
            } else {
                (at + 1) % segment.slots()
            };
        }
    }

    /// The first segment with entries from `index` on. The table must have some.
    #[inline]
    fn next_with_entries(&self, mut index: usize) -> usize {
        while self.segments[index].len == 0 {
            index = (index + 1) % self.segments.len();
        }
        index
    }

    /// Visits the entries of the samples that up to [`WORDS_MAX`] words will give, and some others.
    #[inline(always)]
    pub(super) fn visit_samples(&self, words: &[u64], mut visit: impl FnMut(*mut u8)) {
        let mut is_begun = [false; WORDS_MAX];
        let mut begin = |at: usize| {
            let located = self.locate(*words.get(at)?);
            self.prefetch_located(located);
            let (segment, next) = (located.segment, at + 1);
            (!mem::replace(&mut is_begun[at], true)).then_some(Series { segment, next })
        };
        let starts = (0..words.len()).step_by(words.len().div_ceil(SERIES).max(1));
        let mut all: SmallVec<Series, SERIES> = starts.filter_map(&mut begin).collect();
        let mut all = &mut all[..];
        let mut slots = [&ptr::null_mut(); SERIES];
        while !all.is_empty() {
            for (series, slot) in all.iter_mut().zip(&mut slots) {
                let segment = &self.segments[self.next_with_entries(series.segment)];
                let at = segment.random_slot(words.get(series.next).map_or(0, |word| *word));
                *slot = &segment.buckets.at(at / SLOTS).slots[at % SLOTS];
                prefetch(ptr::from_ref(*slot).cast());
                series.next += 1;
            }
            let mut kept = 0;
            for (i, slot) in slots.iter().enumerate().take(all.len()) {
                let next = if slot.is_null() {
                    Some(all[i]).filter(|series| series.next < words.len())
                } else {
                    visit(untagged(**slot));
                    begin(all[i].next)
                };
                if let Some(next) = next {
                    all[kept] = next;
                    kept += 1;
                }
            }
            all = &mut all[..kept];
        }
    }
}
