//! The samples of a series, in the order of their times.
//!
//! ```text
//! closed chunks, in a tree by their last times | the open chunk | the last sample
//! ```
//!
//! The last sample is not coded yet, because counters replace it again and again. Where chunks end depends on the history,
//! and differs after a restart; so nothing but figures of memory may depend on it.

pub(crate) mod bits;
mod chunk;
mod coding;
#[cfg(test)]
pub(crate) mod tests;

use alloc::rc::Rc;
use alloc::vec::Vec;
use core::ops::{Range, RangeInclusive};

use reprise_base::data_type::Mover;
use reprise_value::copy_on_write::make_mut;
use reprise_value::ordered_map::OrderedMap;

pub(crate) use chunk::{Capacity, Chunk};
use chunk::{ClosedChunk, OpenChunk};

/// A chunk's share of the tree, whose nodes are half full.
const TREE_ENTRY_BYTES: usize = 2 * size_of::<(u64, ClosedChunk)>();

/// A leaf of the tree has about this many chunks.
const LEAF_CHUNKS: usize = 32;

/// A value at a time in milliseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Sample {
    pub time: u64,
    pub value: f64,
}

/// The samples of a series, in the order of their times.
#[derive(Clone, Debug, Default)]
pub(crate) struct Samples {
    closed: Option<Rc<Closed>>,
    open: OpenChunk,
    /// `None` if there are no samples at all.
    last: Option<Sample>,
    /// Earlier samples are gone, even if their chunk is still there. Never above the last one.
    floor: u64,
}

#[derive(Clone, Debug, Default)]
struct Closed {
    chunks: OrderedMap<u64, ClosedChunk>,
    samples: usize,
    bytes: usize,
}

/// Reading.
impl Samples {
    pub(crate) fn last(&self) -> Option<Sample> {
        self.last
    }

    /// The number of samples, with those that are gone but not freed.
    pub(crate) fn stored(&self) -> usize {
        let closed = self.closed.as_ref().map_or(0, |closed| closed.samples);
        closed + self.open.len() + usize::from(self.last.is_some())
    }

    /// The number of chunks, with those that are gone but not freed.
    pub(crate) fn stored_chunks(&self) -> usize {
        self.tree().map_or(0, OrderedMap::len) + usize::from(self.last.is_some())
    }

    /// The numbers of samples from this time on, and of the chunks that have them.
    pub(crate) fn count_from(&self, time: u64) -> (usize, usize) {
        let time = time.max(self.floor);
        let (mut samples, mut chunks) = (self.stored(), self.stored_chunks());
        for chunk in self.all_chunks().take_while(|chunk| chunk.first < time) {
            if chunk.last < time {
                (samples, chunks) = (samples - chunk.len(), chunks - 1);
            } else {
                samples -= chunk.samples().take_while(|it| it.time < time).count();
            }
        }
        (samples, chunks)
    }

    /// Whether there are at least `wanted` samples from a time on.
    pub(crate) fn has_from(&self, time: u64, wanted: usize) -> bool {
        let (time, mut count) = (time.max(self.floor), 0);
        wanted <= self.stored()
            && self.chunks_from(time).any(|chunk| {
                count += match chunk.first >= time {
                    true => chunk.len(),
                    false => chunk.samples().filter(|it| it.time >= time).count(),
                };
                count >= wanted
            })
    }

    /// At least the number of samples with these times, or a number above `enough`.
    pub(crate) fn estimate(&self, times: Range<u64>, enough: usize) -> usize {
        let mut count = 0;
        for chunk in self.chunks_from(times.start) {
            if chunk.first >= times.end || count > enough {
                break;
            }
            count += chunk.len();
        }
        count
    }

    /// The value at a time.
    pub(crate) fn at(&self, time: u64) -> Option<f64> {
        let sample = match self.last? {
            last if last.time <= time => last,
            _ => self.iter_from(time).next()?,
        };
        (sample.time == time).then_some(sample.value)
    }

    /// The samples from this time on.
    pub(crate) fn iter_from(&self, time: u64) -> impl Iterator<Item = Sample> + use<'_> {
        let time = time.max(self.floor);
        let samples = self.chunks_from(time).flat_map(Chunk::samples);
        samples.skip_while(move |sample| sample.time < time)
    }

    /// The last sample before this time.
    pub(crate) fn before(&self, time: u64) -> Option<Sample> {
        let samples = self.chunk_until(time.checked_sub(1)?)?.samples();
        let last = samples.take_while(|sample| sample.time < time).last();
        last.filter(|sample| sample.time >= self.floor)
    }

    /// Replaces `found` by what the first chunk has of these times, or in `reverse` order, the last one; and takes them
    /// out of `times`. Returns the size of that chunk, or `None` if there is no further one.
    pub(crate) fn read(
        &self,
        times: &mut RangeInclusive<u64>,
        reverse: bool,
        found: &mut Vec<Sample>,
    ) -> Option<usize> {
        let (from, to) = (self.floor.max(*times.start()), *times.end());
        let chunk = match reverse {
            false => self.chunks_from(from).next(),
            true => self.chunk_until(to),
        };
        let chunk = chunk.filter(|chunk| from <= to && chunk.first <= to && chunk.last >= from)?;
        chunk.read(from..=to, found);
        let rest = if reverse {
            found.reverse();
            chunk.first.checked_sub(1).map(|to| from..=to)
        } else {
            chunk.last.checked_add(1).map(|from| from..=to)
        };
        *times = rest.unwrap_or(RangeInclusive::new(1, 0));
        Some(chunk.len())
    }

    /// The chunks that end at this time or later. The first may have samples that are gone.
    pub(crate) fn chunks_from(&self, time: u64) -> impl Iterator<Item = Chunk<'_>> {
        self.stored_from(time.max(self.floor))
    }

    fn all_chunks(&self) -> impl Iterator<Item = Chunk<'_>> {
        self.stored_from(0)
    }

    fn stored_from(&self, time: u64) -> impl Iterator<Item = Chunk<'_>> {
        let closed = self.tree().map(|tree| tree.iter_from(&time));
        let closed = (closed.into_iter().flatten()).map(|(last, chunk)| chunk.view(*last));
        closed.chain(self.open_chunk().filter(|chunk| chunk.last >= time))
    }

    /// The last chunk that begins at this time or earlier.
    fn chunk_until(&self, time: u64) -> Option<Chunk<'_>> {
        let around = self.stored_from(time).next().or(self.open_chunk());
        around.filter(|chunk| chunk.first <= time).or_else(|| {
            let (last, chunk) = self.tree()?.below(&time)?;
            Some(chunk.view(*last))
        })
    }

    fn open_chunk(&self) -> Option<Chunk<'_>> {
        Some(self.open.view(self.last?))
    }

    fn tree(&self) -> Option<&OrderedMap<u64, ClosedChunk>> {
        self.closed.as_ref().map(|closed| &closed.chunks)
    }
}

/// Writing.
impl Samples {
    /// Adds a sample, or replaces the one at its time.
    #[inline]
    pub(crate) fn put(&mut self, sample: Sample, capacity: Capacity) {
        match self.last {
            Some(last) if sample.time < last.time => return self.put_earlier(sample, capacity),
            Some(last) if sample.time > last.time => {
                self.open.push(last);
                if self.open.is_full(capacity) {
                    let full = core::mem::take(&mut self.open);
                    self.add_closed(full);
                }
            }
            _ => {}
        }
        self.last = Some(sample);
    }

    #[inline(never)]
    fn put_earlier(&mut self, sample: Sample, capacity: Capacity) {
        if sample.time < self.floor {
            // What is gone must not come back behind it.
            let (gone, mut from) = (core::mem::take(&mut self.floor) - 1, Some(0));
            while let Some(time) = from {
                from = self.remove_some(time, gone, capacity);
            }
        }
        self.change_chunk(sample.time, capacity, |samples| {
            match samples.binary_search_by_key(&sample.time, |sample| sample.time) {
                Ok(at) => samples[at] = sample,
                Err(at) => samples.insert(at, sample),
            }
        });
    }

    /// The samples before this time, which is not after the last one, are gone. Each call frees a few of their chunks.
    #[inline]
    pub(crate) fn forget_before(&mut self, time: u64) {
        const CHUNKS_PER_CALL: usize = 4;
        self.floor = self.floor.max(time);
        for _ in 0..CHUNKS_PER_CALL {
            match self.tree().and_then(OrderedMap::first) {
                Some((&last, _)) if last < self.floor => drop(self.take_closed(last)),
                _ => return,
            }
        }
    }

    /// Removes the samples with these times from the first chunk that has some. Returns where to go on.
    pub(crate) fn remove_some(&mut self, from: u64, to: u64, capacity: Capacity) -> Option<u64> {
        let from = from.max(self.floor);
        let chunk = self.stored_from(from).next();
        let chunk = chunk.filter(|chunk| from <= to && chunk.first <= to)?;
        let (is_whole, last) = (from <= chunk.first && chunk.last <= to, chunk.last);
        if !is_whole || self.take_closed(last).is_none() {
            self.change_chunk(from, capacity, |samples| {
                samples.retain(|sample| !(from..=to).contains(&sample.time));
            });
        }
        if self.last.is_none_or(|last| last.time < self.floor) {
            *self = Samples::default();
        }
        last.checked_add(1)
    }

    /// Codes the first chunk anew that ends at this time or later.
    fn change_chunk(
        &mut self,
        time: u64,
        capacity: Capacity,
        change: impl FnOnce(&mut Vec<Sample>),
    ) {
        let chunk = self.stored_from(time).next().expect("no time is too late");
        let (last, mut samples) = (chunk.last, Vec::with_capacity(chunk.len() + 1));
        samples.extend(chunk.samples());
        change(&mut samples);
        if self.take_closed(last).is_some() {
            return self.add_closed_chunks(&samples, capacity);
        }
        if samples.is_empty()
            && let Some((&last, chunk)) = self.tree().and_then(OrderedMap::last)
        {
            samples.extend(chunk.view(last).samples());
            self.take_closed(last);
        }
        (self.open, self.last) = Default::default();
        (samples.into_iter()).for_each(|sample| self.put(sample, capacity));
    }

    /// Adds one chunk, or halves if these samples are too many: the next change in it then has room.
    fn add_closed_chunks(&mut self, samples: &[Sample], capacity: Capacity) {
        let mut chunk = OpenChunk::default();
        for sample in samples {
            if chunk.is_full(capacity) {
                let (left, right) = samples.split_at(samples.len() / 2);
                self.add_closed_chunks(left, capacity);
                return self.add_closed_chunks(right, capacity);
            }
            chunk.push(*sample);
        }
        if chunk.len() > 0 {
            self.add_closed(chunk);
        }
    }

    #[inline(never)]
    fn add_closed(&mut self, chunk: OpenChunk) {
        let closed = make_mut(self.closed.get_or_insert_default());
        let (last, chunk) = chunk.close();
        closed.samples += chunk.len();
        closed.bytes += chunk.memory() + TREE_ENTRY_BYTES;
        closed.chunks.insert(last, chunk);
    }

    /// Removes the closed chunk that ends at this time, if there is one.
    fn take_closed(&mut self, last: u64) -> Option<ClosedChunk> {
        self.tree()?.get(&last)?;
        let closed = make_mut(self.closed.as_mut()?);
        let chunk = closed.chunks.remove(&last)?;
        closed.samples -= chunk.len();
        closed.bytes -= chunk.memory() + TREE_ENTRY_BYTES;
        self.closed.take_if(|closed| closed.chunks.is_empty());
        Some(chunk)
    }
}

/// What the store asks of a value.
impl Samples {
    #[inline]
    pub(crate) fn memory(&self) -> usize {
        let closed = |closed: &Rc<Closed>| 16 + size_of::<Closed>() + closed.bytes;
        self.open.bits.memory() + self.closed.as_ref().map_or(0, closed)
    }

    /// Frees about `chunks` chunks; returns whether the rest can be dropped at once.
    pub(crate) fn free_step(&mut self, chunks: usize) -> bool {
        let own = self.closed.as_mut().and_then(Rc::get_mut);
        own.is_none_or(|closed| closed.chunks.free_step(chunks / LEAF_CHUNKS))
    }

    /// Moves the first chunk that ends at this time or later; returns a time for the next one.
    pub(crate) fn defrag(&mut self, time: u64, mover: &mut Mover<'_>) -> Option<u64> {
        let closed = self.closed.as_mut().and_then(Rc::get_mut);
        let moved = closed.and_then(|closed| {
            let last = *closed.chunks.iter_from(&time).next()?.0;
            if let Some(chunk) = closed.chunks.defrag(&last, mover, &mut |_, _| {}) {
                mover.move_slice(&mut chunk.words);
            }
            Some(last + 1)
        });
        if moved.is_none() {
            self.open.bits.defrag(mover);
        }
        moved
    }

    pub(crate) fn invariants(&self) {
        let (mut previous, mut count) = (None, 0);
        for chunk in self.all_chunks() {
            assert_eq!(chunk.samples().next().map(|it| it.time), Some(chunk.first));
            for sample in chunk.samples() {
                assert!(previous < Some(sample.time), "times increase");
                (previous, count) = (Some(sample.time), count + 1);
            }
            assert_eq!(previous, Some(chunk.last));
        }
        assert_eq!(count, self.stored());
        assert_eq!(previous, self.last.map(|last| last.time));
        assert!(self.floor <= previous.unwrap_or(0));
        if let Some(closed) = &self.closed {
            closed.chunks.invariants();
            let bytes = (closed.chunks.iter()).map(|(_, it)| it.memory() + TREE_ENTRY_BYTES);
            assert_eq!(closed.bytes, bytes.sum());
        }
    }
}
