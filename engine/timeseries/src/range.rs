//! Reads a range of a series: filters its samples, and aggregates them in buckets.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use reprise_keyspace::data::allowance::Allowance;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::pace::Pace;

use crate::aggregator::{Accumulator, Aggregator};
use crate::buckets::{Bucket, Buckets};
use crate::samples::Sample;
use crate::series::Retained;
use crate::time_weighted::{Side, between_samples};

/// One command shows at most this many buckets without samples.
const EMPTY_BUCKETS_MAX: u64 = 1 << 22;

/// About the bytes that the time of such a bucket, and each of its values, have in a reply.
const TIME_BYTES: usize = 20;
const VALUE_BYTES: usize = 8;

const TOO_MANY_BUCKETS: CommandError = CommandError::fixed(
    "ERR TSDB: more than 4194304 empty buckets; use COUNT, a shorter range or longer buckets",
);

/// Units of work for each value that is shown.
const SHOWN_VALUE: usize = 5;

/// What is asked of a series.
#[derive(Clone, Debug)]
pub(crate) struct Range {
    pub from: u64,
    pub to: u64,
    pub reverse: bool,
    /// The most rows.
    pub count: usize,
    /// Only these times, which are sorted.
    pub times: Option<Box<[u64]>>,
    /// Only these values.
    pub values: Option<RangeInclusive<f64>>,
    pub aggregation: Option<Aggregation>,
}

#[derive(Clone, Debug)]
pub(crate) struct Aggregation {
    pub aggregators: Vec<Aggregator>,
    pub buckets: Buckets,
    /// A bucket is shown with a time that is this much after its start.
    pub offset: u64,
    /// Whether buckets without samples are shown between the others.
    pub shows_empty: bool,
}

impl Range {
    /// All samples, as they are.
    pub(crate) const ALL: Range = Range {
        from: 0,
        to: u64::MAX,
        reverse: false,
        count: usize::MAX,
        times: None,
        values: None,
        aggregation: None,
    };

    fn accepts(&self, sample: &Sample) -> bool {
        (self.values.as_ref()).is_none_or(|values| values.contains(&sample.value))
            && (self.times.as_ref()).is_none_or(|times| times.binary_search(&sample.time).is_ok())
    }

    /// Leaves out the times at both ends that the filter would refuse.
    fn narrow(&self, within: &RangeInclusive<u64>) -> Option<RangeInclusive<u64>> {
        let Some(times) = &self.times else {
            return Some(within.clone());
        };
        let mut times = times.iter().filter(|time| within.contains(time));
        let first = times.next()?;
        Some(*first..=*times.next_back().unwrap_or(first))
    }
}

/// Reads ranges for one command.
pub(crate) struct Reader {
    empty_buckets_left: u64,
    /// For the empty buckets.
    allowance: Allowance,
    found: Vec<Sample>,
}

impl Default for Reader {
    fn default() -> Reader {
        Reader::within(Allowance::default())
    }
}

impl Reader {
    /// A reader for a command with this allowance.
    pub(crate) fn within(allowance: Allowance) -> Reader {
        Reader {
            empty_buckets_left: EMPTY_BUCKETS_MAX,
            allowance,
            found: Vec::new(),
        }
    }

    /// Calls `show` with the time and the values of each row, and returns their number. `latest` is the open bucket of a rule
    /// that leads to the series.
    ///
    /// # Errors
    /// There are too many empty buckets.
    pub(crate) async fn read(
        &mut self,
        (series, latest): (Retained<'_>, Option<Sample>),
        range: &Range,
        pace: &mut Pace,
        show: impl FnMut(u64, &[f64]),
    ) -> Result<usize, CommandError> {
        let mut rows = Rows {
            show,
            left: range.count,
            empty_buckets_left: &mut self.empty_buckets_left,
            allowance: &mut self.allowance,
            pace,
        };
        let mut aggregating =
            (range.aggregation.as_ref()).map(|it| Aggregating::new(series, range, it));
        let mut times = series.within(range.from, range.to);
        let last = series.samples.last().map(|last| last.time);
        let mut latest = latest.filter(|it| times.contains(&it.time) && Some(it.time) > last);
        while rows.left > 0 {
            let found = &mut self.found;
            let decoded = (!range.reverse || latest.is_none()).then(|| {
                times = range.narrow(&times)?;
                series.samples.read(&mut times, range.reverse, found)
            });
            match decoded.flatten() {
                Some(decoded) => rows.pace.spend(decoded).await,
                None if latest.is_some() => _ = found.splice(.., latest.take()),
                None => break,
            }
            if range.values.is_some() || range.times.is_some() {
                found.retain(|sample| range.accepts(sample));
            }
            let mut rest = &found[..];
            while let Some(first) = rest.first().filter(|_| rows.left > 0) {
                let taken = match &mut aggregating {
                    None => {
                        rows.show(first.time, &[first.value]).await;
                        1
                    }
                    Some(aggregating) => {
                        if !(aggregating.bucket).is_some_and(|it| it.contains(first.time)) {
                            aggregating.begin_bucket(*first, &mut rows).await?;
                        }
                        aggregating.add(rest)
                    }
                };
                rest = &rest[taken..];
            }
        }
        if let Some(aggregating) = aggregating.as_mut().filter(|_| rows.left > 0) {
            aggregating.end(&mut rows).await?;
        }
        Ok(range.count - rows.left)
    }
}

/// Where rows go.
struct Rows<'a, F> {
    show: F,
    left: usize,
    empty_buckets_left: &'a mut u64,
    allowance: &'a mut Allowance,
    pace: &'a mut Pace,
}

impl<F: FnMut(u64, &[f64])> Rows<'_, F> {
    async fn show(&mut self, time: u64, values: &[f64]) {
        if self.left > 0 {
            (self.show)(time, values);
            self.left -= 1;
            self.pace.spend(values.len() * SHOWN_VALUE).await;
        }
    }
}

/// Turns samples into buckets. "First" and "next" are in the direction of the range.
struct Aggregating<'a> {
    range: &'a Range,
    how: &'a Aggregation,
    has_twa: bool,
    /// The bucket of the last sample.
    bucket: Option<Bucket>,
    /// Each with whether it has taken a sample of this bucket.
    accumulators: Vec<(Accumulator, bool)>,
    /// The last sample of this bucket that is a number.
    last_number: Option<Sample>,
    neighbours: Neighbours<'a>,
    values: Vec<f64>,
}

impl<'a> Aggregating<'a> {
    fn new(series: Retained<'a>, range: &'a Range, how: &'a Aggregation) -> Aggregating<'a> {
        let accumulators = (how.aggregators.iter()).map(|it| (Accumulator::new(*it), false));
        Aggregating {
            range,
            how,
            has_twa: how.aggregators.contains(&Aggregator::Twa),
            bucket: None,
            accumulators: accumulators.collect(),
            last_number: None,
            neighbours: Neighbours {
                series,
                known: None,
            },
            values: Vec::new(),
        }
    }

    /// Adds the first sample, and those after it that are in the same bucket. Returns their number.
    fn add(&mut self, samples: &[Sample]) -> usize {
        let is_inside = |it: &&Sample| self.bucket.is_some_and(|bucket| bucket.contains(it.time));
        let samples = &samples[..1 + samples[1..].iter().take_while(is_inside).count()];
        for (accumulator, has_samples) in &mut self.accumulators {
            *has_samples |= accumulator.add_all(samples);
        }
        let last_number = samples.iter().rfind(|it| !it.value.is_nan());
        self.last_number = last_number.copied().or(self.last_number);
        samples.len()
    }

    /// Shows what comes before the bucket of this sample.
    async fn begin_bucket(
        &mut self,
        sample: Sample,
        rows: &mut Rows<'_, impl FnMut(u64, &[f64])>,
    ) -> Outcome {
        let bucket = self.how.buckets.of(sample.time);
        let (mut neighbour, mut first_empty) = (self.last_number.take(), None);
        if let Some(previous) = self.bucket {
            let next = Some(sample).filter(|sample| !sample.value.is_nan());
            self.show_bucket(previous, next, rows).await;
            first_empty = self.step(previous, self.range.reverse);
        } else if self.has_twa {
            neighbour = (self
                .neighbours
                .next(sample.time, !self.range.reverse, rows.pace))
            .await;
            first_empty = Some(self.ends().0);
        }
        if let Some((first, last)) = first_empty.zip(self.step(bucket, !self.range.reverse)) {
            self.show_empty(first, last, rows).await?;
        }
        self.bucket = Some(bucket);
        let (start, end) = self.bounds(bucket);
        let (near, far) = if self.range.reverse {
            (end, start)
        } else {
            (start, end)
        };
        for (accumulator, has_samples) in &mut self.accumulators {
            *has_samples = false;
            accumulator.reset();
            if let Some(state) = accumulator.time_weighted() {
                state.begin(near, far, neighbour);
            }
        }
        Ok(())
    }

    /// Shows what is left after the last sample.
    async fn end(&mut self, rows: &mut Rows<'_, impl FnMut(u64, &[f64])>) -> Outcome {
        let (first, last) = self.ends();
        let mut first_empty = Some(first);
        if let Some(bucket) = self.bucket {
            let next = match self.last_number.filter(|_| self.has_twa) {
                Some(last) => {
                    self.neighbours
                        .next(last.time, self.range.reverse, rows.pace)
                        .await
                }
                None => None,
            };
            self.show_bucket(bucket, next, rows).await;
            first_empty = self.step(bucket, self.range.reverse);
        }
        // Only `twa` knows something of the buckets before the first sample and after the last.
        match first_empty.filter(|_| self.has_twa && self.range.from <= self.range.to) {
            Some(first) => self.show_empty(first, last, rows).await,
            None => Ok(()),
        }
    }

    /// `next` is the sample that follows the bucket.
    async fn show_bucket(
        &mut self,
        bucket: Bucket,
        next: Option<Sample>,
        rows: &mut Rows<'_, impl FnMut(u64, &[f64])>,
    ) {
        if !self.how.shows_empty
            && self
                .accumulators
                .iter()
                .all(|(_, has_samples)| !has_samples)
        {
            return;
        }
        let (start, end) = self.bounds(bucket);
        self.values.clear();
        for (accumulator, has_samples) in &mut self.accumulators {
            let value = match (accumulator.time_weighted(), *has_samples) {
                (Some(state), true) => {
                    next.into_iter().for_each(|next| state.end(next));
                    accumulator.result()
                }
                (Some(_), false) => {
                    let before = self.neighbours.around(start, rows.pace).await.0;
                    let after = self.neighbours.around(end, rows.pace).await.1;
                    Some(between_samples(start, end, before, after))
                }
                (None, true) => accumulator.result(),
                (None, false) => None,
            };
            (self.values).push(value.unwrap_or(accumulator.result_of_none()));
        }
        rows.show(bucket.start + self.how.offset, &self.values)
            .await;
    }

    /// Shows these buckets and those between them, if that is asked for. There are none if `last` comes before `first`.
    async fn show_empty(
        &mut self,
        first: Bucket,
        last: Bucket,
        rows: &mut Rows<'_, impl FnMut(u64, &[f64])>,
    ) -> Outcome {
        let span = match self.range.reverse {
            false => last.end.checked_sub(first.end),
            true => first.end.checked_sub(last.end),
        };
        let Some(span) = span.filter(|_| self.how.shows_empty) else {
            return Ok(());
        };
        let (mut before, mut after) = Default::default();
        if self.has_twa {
            (before, after) = self
                .neighbours
                .around(self.bounds(first).0, rows.pace)
                .await;
            if before[0].is_none() || after[0].is_none() {
                return Ok(());
            }
        }
        let count = (span / self.how.buckets.duration + 1).min(rows.left as u64);
        let left = rows.empty_buckets_left.checked_sub(count);
        *rows.empty_buckets_left = left.ok_or(TOO_MANY_BUCKETS)?;
        let bucket_bytes = TIME_BYTES + VALUE_BYTES * self.accumulators.len();
        rows.allowance.grow_by(count as usize * bucket_bytes)?;
        let mut bucket = first;
        for _ in 0..count {
            let (start, end) = self.bounds(bucket);
            let values = (self.accumulators.iter()).map(|(it, _)| match it.aggregator {
                Aggregator::Twa => between_samples(start, end, before, after),
                _ => it.result_of_none(),
            });
            self.values.splice(.., values);
            rows.show(bucket.start + self.how.offset, &self.values)
                .await;
            bucket = self.step(bucket, self.range.reverse).unwrap_or(bucket);
        }
        Ok(())
    }

    /// The neighbouring bucket.
    fn step(&self, bucket: Bucket, backwards: bool) -> Option<Bucket> {
        let time = if backwards {
            bucket.start.checked_sub(1)?
        } else {
            bucket.end
        };
        Some(self.how.buckets.of(time))
    }

    /// The first and the last bucket of the range. An open end is the series' own.
    fn ends(&self) -> (Bucket, Bucket) {
        let last = self.neighbours.series.samples.last();
        let to = match (self.range.to, last) {
            (to, Some(last)) if to >= i64::MAX as u64 && !self.range.reverse => last.time.min(to),
            (to, _) => to,
        };
        let (from, to) = (
            self.how.buckets.of(self.range.from),
            self.how.buckets.of(to),
        );
        if self.range.reverse {
            (to, from)
        } else {
            (from, to)
        }
    }

    /// The part of a bucket that is in the range.
    fn bounds(&self, bucket: Bucket) -> (u64, u64) {
        (
            bucket.start.max(self.range.from),
            bucket.end.min(self.range.to),
        )
    }
}

/// Finds the numbers around a time, whatever the filters say.
struct Neighbours<'a> {
    series: Retained<'a>,
    /// The last answer. It holds for all times between its samples, so that a run of NaNs is read only once.
    known: Option<(Side, Side)>,
}

impl Neighbours<'_> {
    /// The nearest samples before this time, and from it on.
    async fn around(&mut self, time: u64, pace: &mut Pace) -> (Side, Side) {
        let holds = |(before, after): &(Side, Side)| {
            before[0].is_none_or(|it| it.time < time) && after[0].is_none_or(|it| it.time >= time)
        };
        if let Some(known) = self.known.filter(holds) {
            return known;
        }
        let before = match time.checked_sub(1) {
            Some(to) => self.first_two(self.series.within(0, to), true, pace).await,
            None => Side::default(),
        };
        let after = (self.first_two(self.series.within(time, u64::MAX), false, pace)).await;
        *self.known.insert((before, after))
    }

    /// The nearest one on one side of a sample at this time.
    async fn next(&mut self, time: u64, backwards: bool, pace: &mut Pace) -> Option<Sample> {
        match backwards {
            true => self.around(time, pace).await.0[0],
            false => self.around(time + 1, pace).await.1[0],
        }
    }

    async fn first_two(
        &self,
        mut times: RangeInclusive<u64>,
        reverse: bool,
        pace: &mut Pace,
    ) -> Side {
        let (mut side, mut found) = (Side::default(), Vec::new());
        while side[1].is_none()
            && let Some(decoded) = self.series.samples.read(&mut times, reverse, &mut found)
        {
            let numbers = found.iter().filter(|sample| !sample.value.is_nan());
            let open = side.iter_mut().filter(|place| place.is_none());
            open.zip(numbers)
                .for_each(|(place, sample)| *place = Some(*sample));
            pace.spend(decoded).await;
        }
        side
    }
}
