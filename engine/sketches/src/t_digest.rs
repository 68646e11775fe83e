//! t-digests (Dunning and Ertl, 2019), with the same centroids as Redis's.
//!
//! A centroid stands for neighbouring observations by their mean and their number, its weight. Neighbours are joined as
//! far as the [`Scale`] allows: much around the median, and not at all at the ends.
//!
//! Redis collects observations in a buffer, which any read or save joins with the centroids. What it ends up with then
//! depends on who has read when, and a snapshot has no room for a buffer. Here every write ends with its observations
//! joined: the centroids are those of a Redis that is read after each write, and a read changes nothing.

mod centroids;
mod codec;
pub(crate) mod commands;
mod estimates;
mod order;

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::f64::consts::TAU;

use reprise_base::data_type::{DataType, Mover, Purpose, Saver, ShowElement, TypeInfo};
use reprise_keyspace::data::pace::Pace;
use reprise_keyspace::store::RegisteredCollection;
use smallvec::SmallVec;

use crate::command::{Figures, show_figures};
use centroids::{Builder, Centroid, Centroids};
pub(crate) use codec::TYPE;

const COMPRESSION_MAX: u64 = 10_000_000;

/// Up to here, sums of weights and their halves are exact in a double.
const WEIGHT_MAX: f64 = (1u64 << 52) as f64;

/// With up to this many centroids, a write goes through all of them.
const FEW_CENTROIDS: usize = 1024;

#[derive(Clone, Debug, Default)]
pub(crate) struct TDigest {
    centroids: Centroids,
    /// The number of observations.
    weight: f64,
    /// The least and the greatest of them.
    min: f64,
    max: f64,
    /// How often all centroids were gone through.
    compressions: u64,
    compression: u32,
}

/// Says which weight a centroid may have.
#[derive(Clone, Copy)]
struct Scale {
    total: f64,
    normalizer: f64,
}

impl Scale {
    fn new(compression: f64, total: f64) -> Scale {
        let normalizer = compression / (TAU * total * libm::log(total));
        Scale { total, normalizer }
    }

    /// Whether a centroid may have `weight` if its predecessors have the weight `before`.
    #[inline]
    fn allows(self, before: f64, weight: f64) -> bool {
        let size = weight * self.normalizer;
        let is_within = |quantile: f64| size <= quantile * (1.0 - quantile);
        is_within(before / self.total) && is_within((before + weight) / self.total)
    }
}

impl TDigest {
    /// `None` if the compression is 0, or exceeds the limit.
    pub(crate) fn new(compression: u64) -> Option<TDigest> {
        let is_valid = (1..=COMPRESSION_MAX).contains(&compression);
        is_valid.then(|| TDigest::empty(compression as u32))
    }

    fn empty(compression: u32) -> TDigest {
        TDigest {
            compression,
            min: f64::MAX,
            max: f64::MIN,
            ..TDigest::default()
        }
    }

    /// Redis's room for centroids and buffered observations. It leaves one place free.
    fn capacity(&self) -> usize {
        6 * self.compression as usize + 10
    }

    /// How many observations are joined with the centroids at a time.
    fn batch_len(&self) -> usize {
        (self.capacity() - 1)
            .saturating_sub(self.centroids.len())
            .max(1)
    }

    fn has_room_for(&self, weight: f64) -> bool {
        self.weight + weight <= WEIGHT_MAX
    }

    /// Whether `count` observations are too few to go through all centroids for them. That is due when the centroids are as
    /// many as the compression, about twice as many as it leaves.
    fn takes_singly(&self, count: usize) -> bool {
        let len = self.centroids.len();
        len > FEW_CENTROIDS && count * 128 < len && len + count < self.compression as usize
    }

    /// Adds finite observations, for which it has room.
    pub(crate) async fn add(&mut self, mut values: &[f64], pace: &mut Pace) {
        if self.takes_singly(values.len()) {
            for value in values {
                self.count(*value, *value, 1.0);
                let scale = Scale::new(self.compression.into(), self.weight);
                self.centroids.insert(*value, scale);
            }
            return;
        }
        while !values.is_empty() {
            let batch;
            (batch, values) = values.split_at(values.len().min(self.batch_len()));
            let batch = batch.iter().copied().map(Centroid::single);
            let mut sorted: SmallVec<_, 8> = batch.clone().collect();
            sorted.sort_unstable_by(|a, b| a.mean.total_cmp(&b.mean));
            self.absorb(&sorted, batch, pace).await;
        }
    }

    /// Adds the observations of another digest, for which it has room.
    pub(crate) async fn merge(&mut self, other: &TDigest, pace: &mut Pace) {
        let mut centroids = other.centroids.iter().peekable();
        while centroids.peek().is_some() {
            let mut batch = Vec::with_capacity(self.batch_len().min(other.centroids.len()));
            for centroid in centroids.by_ref().take(self.batch_len()) {
                batch.push(centroid);
                pace.spend(1).await;
            }
            self.absorb(&batch, batch.iter().copied(), pace).await;
        }
        self.count(other.min, other.max, 0.0);
    }

    fn count(&mut self, least: f64, greatest: f64, weight: f64) {
        self.min = if least < self.min { least } else { self.min };
        self.max = if greatest > self.max {
            greatest
        } else {
            self.max
        };
        self.weight += weight;
    }

    /// Joins a batch with the centroids. It is given sorted, and as it came.
    async fn absorb(
        &mut self,
        sorted: &[Centroid],
        batch: impl Iterator<Item = Centroid>,
        pace: &mut Pace,
    ) {
        let weight = sorted.iter().map(|centroid| centroid.weight).sum();
        self.count(sorted[0].mean, sorted[sorted.len() - 1].mean, weight);
        self.compressions = (self.compressions).wrapping_add((self.weight > 1.0).into());
        let mut scale = Scale::new(self.compression.into(), self.weight);
        let old = &self.centroids;
        self.centroids = match order::as_in_redis(old, sorted, batch) {
            Some(all) => joined(all.into_iter(), scale, pace).await,
            None => joined(order::interleaved(old, sorted), scale, pace).await,
        };
        // Only a tiny compression with enormous weights leaves more than Redis could load.
        while self.centroids.len() >= self.capacity() - 1 {
            scale.normalizer /= 2.0;
            self.centroids = joined(self.centroids.iter(), scale, pace).await;
        }
    }

    fn figures(&self) -> Figures<9> {
        let memory = size_of::<TDigest>() + self.memory();
        [
            ("Compression", self.compression.into()),
            ("Capacity", self.capacity() as u64),
            ("Merged nodes", self.centroids.len() as u64),
            ("Unmerged nodes", 0),
            ("Merged weight", self.weight as u64),
            ("Unmerged weight", 0),
            ("Observations", self.weight as u64),
            ("Total compressions", self.compressions),
            ("Memory usage", memory as u64),
        ]
    }
}

/// Joins each of sorted centroids with the one before, if the scale allows it.
async fn joined(
    mut all: impl Iterator<Item = Centroid>,
    scale: Scale,
    pace: &mut Pace,
) -> Centroids {
    let (mut builder, mut before, mut next) = (Builder::default(), 0.0, all.next());
    while let Some(mut centroid) = next {
        let mut count = 1;
        next = all.next();
        while let Some(other) = next.filter(|it| scale.allows(before, centroid.weight + it.weight))
        {
            (centroid, next, count) = (centroid.joined_with(other), all.next(), count + 1);
        }
        before += centroid.weight;
        builder.push(centroid);
        pace.spend(count).await;
    }
    builder.finish()
}

impl RegisteredCollection for TDigest {}

impl DataType for TDigest {
    fn info(&self) -> &'static TypeInfo {
        &TYPE
    }

    fn len(&self) -> usize {
        self.centroids.len()
    }

    fn is_empty(&self) -> bool {
        false
    }

    fn memory(&self) -> usize {
        self.centroids.memory()
    }

    fn copy(&self) -> Box<dyn DataType> {
        Box::new(self.clone())
    }

    fn digest(&self, add: &mut dyn FnMut(&[&[u8]])) {
        let ends = [self.min, self.max].map(f64::to_le_bytes);
        add(&[&self.compression.to_le_bytes(), ends.as_flattened()]);
        for (centroid, index) in self.centroids.iter().zip(0u32..) {
            let numbers = [centroid.mean, centroid.weight].map(f64::to_le_bytes);
            add(&[&index.to_le_bytes(), numbers.as_flattened()]);
        }
    }

    fn digest_structure(&self, add: &mut dyn FnMut(&[&[u8]])) {
        add(&[&self.compressions.to_le_bytes()]);
    }

    fn allocations(&self) -> usize {
        self.centroids.allocations()
    }

    fn free_step(&mut self, budget: usize) -> bool {
        self.centroids.free_step(budget)
    }

    fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        self.centroids.defrag(from, mover)
    }

    fn save(self: Rc<Self>, _: &[u8], _: Purpose) -> Box<dyn Saver> {
        codec::saver(self)
    }

    fn preview(&self, most: usize, show: &mut ShowElement<'_>) {
        let [compression, _, centroids, .., observations, _, _] = self.figures();
        show_figures(&[observations, compression, centroids], most, show);
    }

    fn invariants(&self) {
        self.centroids.invariants();
        let all = || self.centroids.iter();
        assert!(self.weight == all().map(|it| it.weight).sum() && self.weight <= WEIGHT_MAX);
        assert!(all().all(|it| (self.min..=self.max).contains(&it.mean)));
        assert!(self.min.is_finite() && self.max.is_finite());
        assert!(self.compression > 0 && self.centroids.len() <= self.capacity());
    }
}

#[cfg(test)]
mod tests;
