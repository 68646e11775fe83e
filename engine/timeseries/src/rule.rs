//! A compaction rule, as its source keeps it: it aggregates the last bucket, and says what has to change in the destination.

use alloc::rc::Rc;

use reprise_keyspace::data::pace::Pace;

use crate::aggregator::{Accumulator, Aggregator};
use crate::buckets::{Bucket, Buckets};
use crate::samples::Sample;
use crate::series::Retained;

/// A compaction rule, as its source keeps it.
#[derive(Clone, Debug)]
pub(crate) struct Rule {
    pub destination: Rc<[u8]>,
    pub buckets: Buckets,
    /// The start of the bucket that is being aggregated; `None` before the rule's first sample.
    pub open: Option<u64>,
    /// Whether a sample that counts was appended to that bucket.
    pub has_samples: bool,
    pub accumulator: Accumulator,
}

/// What the destination has to do after samples were deleted.
#[derive(Debug, Default)]
pub(crate) struct Deletion {
    /// The buckets at the two ends, if they still have samples.
    pub changed: [Option<Sample>; 2],
    /// The first and last time of the buckets that are gone.
    pub removed: Option<(u64, u64)>,
    /// The open bucket is empty now: the destination's last one has to be [opened again](Rule::reopen).
    pub is_emptied: bool,
}

impl Deletion {
    /// Whether the destination stays as it is.
    pub(crate) fn is_empty(&self) -> bool {
        self.changed == [None; 2] && self.removed.is_none() && !self.is_emptied
    }
}

impl Rule {
    pub(crate) fn new(destination: &[u8], aggregator: Aggregator, buckets: Buckets) -> Rule {
        Rule {
            destination: destination.into(),
            buckets,
            open: None,
            has_samples: false,
            accumulator: Accumulator::new(aggregator),
        }
    }

    /// What the open bucket comes to so far.
    pub(crate) fn latest(&self) -> Option<Sample> {
        Some(Sample {
            time: self.open?,
            value: self.accumulator.result()?,
        })
    }

    /// The source has got a new last sample. Returns the bucket that this has closed.
    pub(crate) fn on_append(&mut self, sample: Sample) -> Option<Sample> {
        let counts = self.accumulator.aggregator.takes(sample.value);
        let (bucket, mut closed) = (self.buckets.of(sample.time), None);
        if self.open < Some(bucket.start) {
            let had_samples = core::mem::take(&mut self.has_samples) && self.open.is_some();
            let mut neighbour = None;
            if had_samples && let Some(state) = self.accumulator.time_weighted() {
                neighbour = Some(state.previous).filter(|last| !last.value.is_nan());
                if counts {
                    state.end(sample);
                }
            }
            closed = self.latest().filter(|_| had_samples);
            self.open = Some(bucket.start);
            self.accumulator.reset();
            if let Some(state) = self.accumulator.time_weighted() {
                state.begin(bucket.start, bucket.end, neighbour);
            }
        }
        if counts {
            self.accumulator.add(sample);
            self.has_samples = true;
        }
        closed
    }

    /// A sample was inserted or replaced at this time. Returns its bucket, if that is a closed one.
    pub(crate) async fn on_upsert(
        &mut self,
        source: Retained<'_>,
        time: u64,
        last: u64,
        pace: &mut Pace,
    ) -> Option<Sample> {
        let bucket = self.buckets.of(time);
        if bucket != self.buckets.of(last) {
            return self.closed(source, bucket, pace).await;
        }
        self.recount(source, bucket, pace).await;
        if self.open.is_none() {
            (self.open, self.has_samples) = (Some(bucket.start), true);
        }
        None
    }

    /// The samples with these times were deleted, when the last one was at `last`.
    pub(crate) async fn on_delete(
        &mut self,
        source: Retained<'_>,
        (from, to): (u64, u64),
        last: u64,
        pace: &mut Pace,
    ) -> Deletion {
        let (open, mut deletion) = (self.buckets.of(last), Deletion::default());
        if to >= open.start {
            deletion.is_emptied = !self.recount(source, open, pace).await;
        }
        if from < open.start {
            let (first, last) = (self.buckets.of(from), self.buckets.of(to));
            let left = self.closed(source, first, pace).await;
            let right = match to < open.start {
                true if last == first => left,
                true => self.closed(source, last, pace).await,
                false => None,
            };
            let from = if left.is_some() {
                first.end
            } else {
                first.start
            };
            let to = match right.is_none() && to < open.start {
                true => Some(last.start),
                false => last.start.checked_sub(1),
            };
            (deletion.changed, deletion.removed) = ([left, right], to.map(|to| (from, to)));
        }
        deletion
    }

    /// Makes the bucket with this time the open one, if it has samples.
    pub(crate) async fn reopen(&mut self, source: Retained<'_>, time: u64, pace: &mut Pace) {
        let bucket = self.buckets.of(time);
        self.open = self
            .recount(source, bucket, pace)
            .await
            .then_some(bucket.start);
    }

    /// Aggregates the open bucket anew; returns whether it has samples.
    async fn recount(&mut self, source: Retained<'_>, bucket: Bucket, pace: &mut Pace) -> bool {
        let has_samples;
        (self.accumulator, has_samples) = self.aggregate(source, bucket, pace).await;
        has_samples
    }

    /// The destination's sample for a bucket, if that has samples.
    async fn closed(
        &self,
        source: Retained<'_>,
        bucket: Bucket,
        pace: &mut Pace,
    ) -> Option<Sample> {
        let (accumulator, has_samples) = self.aggregate(source, bucket, pace).await;
        has_samples.then(|| Sample {
            time: bucket.start,
            value: accumulator.result().unwrap_or(f64::NAN),
        })
    }

    /// As in Redis, this takes every sample, also NaN: a replica of either has to come to the same values.
    async fn aggregate(
        &self,
        source: Retained<'_>,
        bucket: Bucket,
        pace: &mut Pace,
    ) -> (Accumulator, bool) {
        let mut accumulator = Accumulator::new(self.accumulator.aggregator);
        if let Some(state) = accumulator.time_weighted() {
            state.begin(bucket.start, bucket.end, source.before(bucket.start));
        }
        let (mut samples, mut has_samples) = (source.iter_from(bucket.start).peekable(), false);
        while let Some(sample) = samples.next_if(|sample| sample.time < bucket.end) {
            accumulator.add(sample);
            has_samples = true;
            pace.spend(1).await;
        }
        if let Some((state, next)) = accumulator.time_weighted().zip(samples.next()) {
            state.end(next);
        }
        (accumulator, has_samples)
    }
}
