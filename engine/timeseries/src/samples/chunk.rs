//! Chunks: runs of [coded](super::coding) samples, which can only be read from their beginning.

use alloc::rc::Rc;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use reprise_value::size_class::size_class;
use reprise_value::vectorise::vectorised;

use super::Sample;
use super::bits::{BitReader, BitWriter};
use super::coding::{Coder, SAMPLE_BITS_MAX};

/// With its reference counts, a chunk fills a block of 1 KB. A change in its middle codes all of it again.
const BITS_MAX: u32 = (1024 - 16) * 8 - SAMPLE_BITS_MAX;
const SAMPLES_MAX: u32 = 4096;

/// When a chunk is full.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Capacity {
    bits: u32,
    samples: u32,
}

impl Capacity {
    pub(crate) const LARGEST: Capacity = Capacity {
        bits: BITS_MAX,
        samples: SAMPLES_MAX,
    };

    pub(crate) fn of_bytes(bytes: u32) -> Capacity {
        Capacity {
            bits: bytes.saturating_mul(8).min(BITS_MAX),
            ..Capacity::LARGEST
        }
    }

    pub(crate) fn of_samples(samples: u32) -> Capacity {
        Capacity {
            samples: samples.clamp(1, SAMPLES_MAX),
            ..Capacity::LARGEST
        }
    }
}

/// A chunk that is being written.
#[derive(Clone, Debug, Default)]
pub(crate) struct OpenChunk {
    pub bits: BitWriter,
    coder: Coder,
    first: u64,
    count: u32,
}

impl OpenChunk {
    pub(crate) fn len(&self) -> usize {
        self.count as usize
    }

    #[inline]
    pub(crate) fn push(&mut self, sample: Sample) {
        if self.count == 0 {
            (self.first, self.coder) = (sample.time, Coder::new(sample.time));
        }
        self.coder.write(&mut self.bits, sample);
        self.count += 1;
    }

    #[inline]
    pub(crate) fn is_full(&self, capacity: Capacity) -> bool {
        self.bits.len() >= capacity.bits || self.count >= capacity.samples
    }

    /// The time of its last sample, and the chunk. It has samples.
    pub(crate) fn close(self) -> (u64, ClosedChunk) {
        let chunk = ClosedChunk {
            words: self.bits.words().into(),
            first: self.first,
            count: self.count,
        };
        (self.coder.time(), chunk)
    }

    /// The chunk's samples, followed by one more.
    pub(crate) fn view(&self, tail: Sample) -> Chunk<'_> {
        Chunk {
            first: if self.count > 0 {
                self.first
            } else {
                tail.time
            },
            last: tail.time,
            words: self.bits.words(),
            coded: self.count,
            tail: Some(tail),
        }
    }
}

/// A chunk that is replaced as a whole.
#[derive(Clone, Debug)]
pub(crate) struct ClosedChunk {
    pub words: Rc<[u64]>,
    first: u64,
    count: u32,
}

impl ClosedChunk {
    pub(crate) fn len(&self) -> usize {
        self.count as usize
    }

    pub(crate) fn memory(&self) -> usize {
        size_class(16 + size_of_val(&*self.words))
    }

    /// `last` is the time of its last sample.
    pub(crate) fn view(&self, last: u64) -> Chunk<'_> {
        Chunk {
            first: self.first,
            last,
            words: &self.words,
            coded: self.count,
            tail: None,
        }
    }
}

/// A chunk of either kind. It has samples.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Chunk<'a> {
    /// The times of its first and last samples.
    pub first: u64,
    pub last: u64,
    words: &'a [u64],
    coded: u32,
    tail: Option<Sample>,
}

impl<'a> Chunk<'a> {
    pub(crate) fn len(&self) -> usize {
        self.coded as usize + usize::from(self.tail.is_some())
    }

    /// The memory of its samples.
    pub(crate) fn bytes(&self) -> usize {
        size_of_val(self.words) + self.tail.map_or(0, |tail| size_of_val(&tail))
    }

    /// Replaces `found` by the samples with these times.
    pub(crate) fn read(self, times: RangeInclusive<u64>, found: &mut Vec<Sample>) {
        found.resize(self.len(), Sample::default());
        let ((from, to), room) = (times.into_inner(), &mut found[..]);
        let len = vectorised(
            #[inline(always)]
            move || {
                let mut len = 0;
                for sample in self.samples() {
                    if sample.time > to {
                        break;
                    }
                    room[len] = sample;
                    len += usize::from(sample.time >= from);
                }
                len
            },
        );
        found.truncate(len);
    }

    #[inline]
    pub(crate) fn samples(self) -> ChunkSamples<'a> {
        ChunkSamples {
            coder: Coder::new(self.first),
            input: BitReader {
                words: self.words,
                at: 0,
            },
            coded: self.coded,
            tail: self.tail,
        }
    }
}

/// The samples of a chunk, in order.
pub(crate) struct ChunkSamples<'a> {
    coder: Coder,
    input: BitReader<'a>,
    coded: u32,
    tail: Option<Sample>,
}

impl Iterator for ChunkSamples<'_> {
    type Item = Sample;

    #[inline(always)]
    fn next(&mut self) -> Option<Sample> {
        let Some(left) = self.coded.checked_sub(1) else {
            return self.tail.take();
        };
        self.coded = left;
        Some(self.coder.read(&mut self.input))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        let len = self.coded as usize + usize::from(self.tail.is_some());
        (len, Some(len))
    }
}
