//! Chooses the content of a dictionary from samples, in small steps.
//!
//! Each sample adds to a count of its *grams*, the strings of eight bytes in it. Then the samples are divided into as many
//! parts as the dictionary has segments. A step takes the segment of one part whose different grams are most frequent, and
//! clears their counts, so that no later segment repeats them. This is the method of zstd's own trainer, which takes
//! 100 ms at once. Source: Liao et al., *Effective Construction of Relative Lempel-Ziv Dictionaries* (2016).

use alloc::vec;
use alloc::vec::Vec;
use core::ops::Range;

use super::codec;

const GRAM_BYTES: usize = 8;
const SEGMENT_BYTES: usize = 512;

/// Only this much of a value is a sample: a dictionary matters less for the rest.
const SAMPLE_BYTES_MAX: usize = 4096;

/// The content is at most the size of the samples divided by this, and at most `CONTENT_BYTES_MAX`.
const SAMPLES_PER_CONTENT: usize = 8;
const CONTENT_BYTES_MAX: usize = 64 << 10;

/// The size of the samples divided by this is held out, up to `HELD_OUT_BYTES_MAX`.
const HELD_OUT_SHARE: usize = 4;
const HELD_OUT_BYTES_MAX: usize = 48 << 10;

/// Samples that the content is not chosen from. They give the entropy tables, and show how good the dictionary is.
#[derive(Default)]
pub(crate) struct HeldOut {
    bytes: Vec<u8>,
    sizes: Vec<usize>,
}

impl HeldOut {
    pub(crate) fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Takes out the last one.
    pub(crate) fn pop(&mut self) -> Option<Vec<u8>> {
        let size = self.sizes.pop()?;
        Some(self.bytes.split_off(self.bytes.len() - size))
    }
}

/// The choice of a dictionary's content from samples, in small steps.
pub(crate) struct Training {
    wanted_bytes: usize,
    samples: Vec<u8>,
    held_out: HeldOut,
    /// By the hash of a gram. Its length is a power of two.
    counts: Vec<u8>,
    /// The parts that have been searched, and the segments that were taken from them.
    searched: usize,
    segments: Vec<Range<usize>>,
}

impl Training {
    /// A training that takes about `wanted_bytes` of samples.
    pub(crate) fn new(wanted_bytes: usize) -> Training {
        Training {
            wanted_bytes,
            samples: Vec::with_capacity(wanted_bytes + SAMPLE_BYTES_MAX),
            held_out: HeldOut::default(),
            counts: vec![0; wanted_bytes.next_power_of_two()],
            searched: 0,
            segments: Vec::new(),
        }
    }

    pub(crate) fn memory(&self) -> usize {
        self.samples.len() + self.held_out.len() + self.counts.len()
    }

    pub(crate) fn wants_samples(&self) -> bool {
        self.samples.len() < self.wanted_bytes
    }

    pub(crate) fn add_sample(&mut self, value: &[u8]) {
        let sample = &value[..value.len().min(SAMPLE_BYTES_MAX)];
        // The held-out samples are spread evenly over the others.
        let most = (self.wanted_bytes / HELD_OUT_SHARE).min(HELD_OUT_BYTES_MAX);
        if self.held_out.len() * self.wanted_bytes <= self.samples.len() * most {
            self.held_out.bytes.extend_from_slice(sample);
            return self.held_out.sizes.push(sample.len());
        }
        self.samples.extend_from_slice(sample);
        for gram in sample.windows(GRAM_BYTES) {
            let index = self.index_of(gram);
            self.counts[index] = self.counts[index].saturating_add(1);
        }
    }

    /// Searches the next part; returns its length, or `None` if all have been searched.
    pub(crate) fn search_part(&mut self) -> Option<usize> {
        let content_bytes = (self.wanted_bytes / SAMPLES_PER_CONTENT).min(CONTENT_BYTES_MAX);
        let parts = content_bytes / SEGMENT_BYTES;
        let len = (self.searched < parts).then(|| self.samples.len() / parts)?;
        let start = self.searched * len;
        self.searched += 1;
        let grams = self.samples[start..][..len].windows(GRAM_BYTES);
        let grams: Vec<usize> = grams.map(|gram| self.index_of(gram)).collect();
        if let Some(best) = self.best_window(&grams) {
            (grams[best.clone()].iter()).for_each(|index| self.counts[*index] = 0);
            (self.segments).push(start + best.start..start + best.end + GRAM_BYTES - 1);
        }
        Some(len)
    }

    /// The dictionary, if anything repeats in the samples.
    pub(crate) fn finish(self) -> Option<(Vec<u8>, HeldOut)> {
        // The first segments are the best, and the end of a dictionary is the cheapest to refer to.
        let segments = self.segments.into_iter().rev();
        let content: Vec<&[u8]> = segments.map(|segment| &self.samples[segment]).collect();
        let content = Some(content.concat()).filter(|content| !content.is_empty())?;
        let trained = codec::finalize(&content, &self.held_out.bytes, &self.held_out.sizes)?;
        Some((trained, self.held_out))
    }

    fn index_of(&self, gram: &[u8]) -> usize {
        let bits = u64::from_le_bytes(gram.try_into().expect("a gram has eight bytes"));
        (bits.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (64 - self.counts.len().ilog2())) as usize
    }

    /// The grams of the best segment; `None` if none of them repeats.
    fn best_window(&self, grams: &[usize]) -> Option<Range<usize>> {
        const WIDTH: usize = SEGMENT_BYTES - GRAM_BYTES + 1;
        const PLACES: usize = 8192;
        // For the grams in the window, by a part of their hash: how many there are, and what the first has added.
        let mut inside = vec![(0u16, 0u8); PLACES];
        let (mut score, mut best_score, mut best) = (0, 0, None);
        for (at, &index) in grams.iter().enumerate() {
            let (count, worth) = &mut inside[index % PLACES];
            if *count == 0 {
                *worth = self.counts[index].saturating_sub(1);
                score += usize::from(*worth);
            }
            *count += 1;
            if at >= WIDTH {
                let (count, worth) = &mut inside[grams[at - WIDTH] % PLACES];
                *count -= 1;
                score -= if *count == 0 { usize::from(*worth) } else { 0 };
            }
            if score > best_score {
                (best_score, best) = (score, Some((at + 1).saturating_sub(WIDTH)..at + 1));
            }
        }
        best
    }
}
