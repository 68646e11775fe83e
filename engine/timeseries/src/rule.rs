//! A compaction rule, as its source keeps it: it aggregates the last bucket, and says what has to change in the destination.

use alloc::rc::Rc;
use core::mem;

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
    /// The source's last bucket, if it was aggregated again and only its end has changed since.
    pub counted: Option<Counted>,
}

/// The samples of a bucket, aggregated except for the last. So that one can be replaced without reading the others.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Counted {
    before_last: Accumulator,
    last: Option<Sample>,
    /// The lowest and highest [`Retained::oldest`] with which the same samples count.
    oldest: (u64, u64),
}

impl Counted {
    fn add(&mut self, sample: Sample) {
        if let Some(last) = self.last.replace(sample) {
            self.before_last.add(last);
        }
        self.oldest.1 = self.oldest.1.min(sample.time);
    }

    fn holds_for(&self, source: Retained<'_>) -> bool {
        (self.oldest.0..=self.oldest.1).contains(&source.oldest)
    }

    /// The aggregate, and whether the bucket has samples. `next` is the sample that follows it.
    fn end(&self, next: Option<Sample>) -> (Accumulator, bool) {
        let mut accumulator = self.before_last;
        self.last.into_iter().for_each(|last| accumulator.add(last));
        if let Some((state, next)) = accumulator.time_weighted().zip(next) {
            state.end(next);
        }
        (accumulator, self.last.is_some())
    }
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
            counted: None,
        }
    }

    /// What the open bucket comes to so far.
    pub(crate) fn latest(&self) -> Option<Sample> {
        Some(Sample {
            time: self.open?,
            value: self.accumulator.result()?,
        })
    }

    /// The source has got this sample, in whatever way.
    #[inline]
    pub(crate) fn on_put(&mut self, source: Retained<'_>, sample: Sample) {
        let Some(counted) = &mut self.counted else {
            return;
        };
        match counted.last.filter(|_| counted.holds_for(source)) {
            Some(last) if last.time == sample.time => counted.last = Some(sample),
            Some(last) if (last.time..self.buckets.of(last.time).end).contains(&sample.time) => {
                counted.add(sample);
            }
            _ => self.counted = None,
        }
    }

    /// Whether the source's last sample can be replaced without reading its bucket.
    pub(crate) fn has_counted(&self, source: Retained<'_>) -> bool {
        self.counted.is_some_and(|it| it.holds_for(source))
    }

    /// The source has got a new last sample. Returns the bucket that this has closed.
    pub(crate) fn on_append(&mut self, sample: Sample) -> Option<Sample> {
        let counts = self.accumulator.aggregator.takes(sample.value);
        let (bucket, mut closed) = (self.buckets.of(sample.time), None);
        if self.open < Some(bucket.start) {
            let had_samples = mem::take(&mut self.has_samples) && self.open.is_some();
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
        let counted = match self.counted {
            Some(counted) if counted.holds_for(source) => counted,
            _ => self.count(source, bucket, pace).await.0,
        };
        (self.accumulator, self.counted) = (counted.end(None).0, Some(counted));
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

    async fn aggregate(
        &self,
        source: Retained<'_>,
        bucket: Bucket,
        pace: &mut Pace,
    ) -> (Accumulator, bool) {
        let (counted, next) = self.count(source, bucket, pace).await;
        counted.end(next)
    }

    /// Reads a bucket, and the sample that follows it. As in Redis, this takes every sample, also NaN: a replica of either
    /// has to come to the same values.
    async fn count(
        &self,
        source: Retained<'_>,
        bucket: Bucket,
        pace: &mut Pace,
    ) -> (Counted, Option<Sample>) {
        let mut counted = Counted {
            before_last: Accumulator::new(self.accumulator.aggregator),
            last: None,
            oldest: (source.oldest, u64::MAX),
        };
        if let Some(state) = counted.before_last.time_weighted() {
            let neighbour = source.before(bucket.start);
            state.begin(bucket.start, bucket.end, neighbour);
            counted.oldest.1 = neighbour.map_or(u64::MAX, |it| it.time);
        }
        let mut samples = source.iter_from(bucket.start).peekable();
        while let Some(sample) = samples.next_if(|sample| sample.time < bucket.end) {
            counted.add(sample);
            pace.spend(1).await;
        }
        (counted, samples.next())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use reprise_keyspace::data::pace::at_once;

    use super::*;
    use crate::series::Series;

    proptest! {
        #[test]
        fn a_counted_bucket_gives_what_reading_it_again_gives(
            changes in proptest::collection::vec((0u8..12, 0u64..40, -9i8..9), 1..80),
        ) {
            let (mut series, pace) = (Series::default(), &mut Pace::endless());
            let buckets = Buckets { duration: 100, alignment: 3 };
            let rules = (1..=15).map(|n| Rule::new(&[n], Aggregator::numbered(n.into()).unwrap(), buckets));
            series.change_links(|links| links.rules.extend(rules));
            for (kind, distance, value) in changes {
                let last = series.samples.last().map_or(1000, |last| last.time);
                let time = match kind {
                    0 => {
                        series.retention = distance * 3;
                        continue;
                    }
                    1 => {
                        at_once(series.remove(last - distance, last - distance / 2, pace));
                        continue;
                    }
                    2 => (last - distance).max(series.retained().oldest),
                    3..7 => last + distance,
                    _ => last,
                };
                series.put(Sample { time, value: f64::from(value) / 7.0 });
                let (rules, source) = series.rules_mut();
                for rule in rules.iter_mut().filter(|_| time <= last) {
                    let last = source.samples.last().unwrap().time;
                    let mut anew = Rule { counted: None, ..rule.clone() };
                    at_once(rule.on_upsert(source, time, last, pace));
                    at_once(anew.on_upsert(source, time, last, pace));
                    let bits = |rule: &Rule| rule.accumulator.result().map(f64::to_bits);
                    prop_assert_eq!(bits(rule), bits(&anew));
                    prop_assert!(time != last || rule.has_counted(source));
                }
            }
        }
    }
}
