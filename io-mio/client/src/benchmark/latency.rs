//! What a test has measured, and its percentiles and distributions as `redis-benchmark` defines them.

use hdrhistogram::Histogram;
use std::time::Duration;

/// With this, latencies are recorded in steps of 8 µs or more, as redis-benchmark records them.
const LOWEST_US: u64 = 10;
/// Longer latencies count as this one.
const HIGHEST_US: u64 = 3_600_000_000;

/// The result of a test, or a thread's part of it.
#[derive(Clone)]
pub struct Measurement {
    /// The requests that got a reply.
    pub answered: u64,
    /// The requests that were due, but had no reply at the deadline.
    pub unanswered: u64,
    /// The replies that were errors, such as redirections, and did not end the test.
    pub errors: u64,
    /// The sum of the latencies of the answered requests.
    pub total_us: u64,
    /// From the beginning of the test to its end.
    pub elapsed: Duration,
    latencies_us: Histogram<u64>,
}

/// A line of a distribution: `count` requests took at most `us`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Percentile {
    /// The share of all requests that the line stands for.
    pub percent: f64,
    /// The latency.
    pub us: u64,
    /// The requests.
    pub count: u64,
}

/// An empty one, for latencies in steps of a microsecond or a thousandth of them.
impl Default for Measurement {
    fn default() -> Measurement {
        Measurement::with_resolution(1, 3)
    }
}

impl Measurement {
    /// An empty measurement, for latencies with `digits` significant digits (at most 5).
    pub fn new(digits: u8) -> Measurement {
        Measurement::with_resolution(LOWEST_US, digits)
    }

    fn with_resolution(lowest_us: u64, digits: u8) -> Measurement {
        let latencies_us = Histogram::new_with_bounds(lowest_us, HIGHEST_US, digits);
        Measurement {
            answered: 0,
            unanswered: 0,
            errors: 0,
            total_us: 0,
            elapsed: Duration::ZERO,
            latencies_us: latencies_us.expect("the bounds and the digits are valid"),
        }
    }

    /// Adds requests that were answered after this time.
    pub fn add_answered(&mut self, latency: Duration, requests: u64) {
        let us = self.record(latency, requests);
        self.answered += requests;
        self.total_us = self.total_us.saturating_add(us.saturating_mul(requests));
    }

    /// Adds requests that have waited for this time in vain.
    pub(crate) fn add_unanswered(&mut self, waited: Duration, requests: u64) {
        self.record(waited, requests);
        self.unanswered += requests;
    }

    fn record(&mut self, latency: Duration, requests: u64) -> u64 {
        let us = latency.as_micros().min(HIGHEST_US.into()) as u64;
        // Recording none would still move the minimum and the maximum.
        if requests > 0 {
            self.latencies_us.saturating_record_n(us, requests);
        }
        us
    }

    /// Adds the part of another thread.
    pub fn merge(&mut self, other: &Measurement) {
        self.answered += other.answered;
        self.unanswered += other.unanswered;
        self.errors += other.errors;
        self.total_us = self.total_us.saturating_add(other.total_us);
        self.elapsed = self.elapsed.max(other.elapsed);
        let added = self.latencies_us.add(&other.latencies_us);
        added.expect("all histograms have the same bounds");
    }

    /// Answered requests per second.
    pub fn throughput(&self) -> f64 {
        self.answered as f64 / self.elapsed.as_secs_f64().max(1e-9)
    }

    /// The latency that this share of the requests has at most, in milliseconds.
    pub fn percentile_ms(&self, percent: f64) -> f64 {
        let rank = (percent / 100.0 * self.latencies_us.len() as f64).round() as u64;
        let step = self.recorded().find(|step| step.count >= rank);
        ms(step.map_or(0, |step| step.us))
    }

    /// The mean, the minimum, the percentiles 50, 95 and 99, and the maximum, in milliseconds.
    pub(crate) fn summary_ms(&self) -> [f64; 6] {
        let latencies = &self.latencies_us;
        let min = latencies.lowest_equivalent(latencies.min());
        let [p50, p95, p99, max] = [50.0, 95.0, 99.0, 100.0].map(|p| self.percentile_ms(p));
        [latencies.mean() / 1e3, ms(min), p50, p95, p99, max]
    }

    /// The percentiles 0, 50, 75, 87.5, … as far as they differ, and 100.
    pub(crate) fn by_percentile(&self) -> Vec<Percentile> {
        let (mut steps, mut percent) = (Vec::new(), 0.0);
        for step in self.recorded() {
            if percent <= step.percent {
                steps.push(Percentile { percent, ..step });
            }
            if step.count == self.latencies_us.len() {
                steps.push(step);
            }
            while percent <= step.percent && percent < 100.0 {
                percent = (percent + 100.0) / 2.0;
            }
        }
        steps
    }

    /// The share of requests up to each 0.1 ms, and from 2.1 ms on up to each millisecond, as far as it differs.
    pub(crate) fn by_latency(&self) -> Vec<Percentile> {
        let mut recorded = self.recorded().peekable();
        let mut steps: Vec<Percentile> = Vec::new();
        let (mut level, mut stride, mut count) = (100, 100, 0);
        while recorded.peek().is_some() {
            let us = self.latencies_us.highest_equivalent(level);
            while let Some(step) = recorded.next_if(|step| step.us <= us) {
                count = step.count;
            }
            if steps.last().is_none_or(|last| last.count != count) {
                steps.push(self.step(us, count));
            }
            level += stride;
            if us > 2_000 {
                stride = 1_000;
            }
        }
        steps
    }

    /// A step for each latency that occurs.
    fn recorded(&self) -> impl Iterator<Item = Percentile> {
        self.latencies_us.iter_recorded().scan(0, |count, value| {
            *count += value.count_at_value();
            Some(self.step(value.value_iterated_to(), *count))
        })
    }

    fn step(&self, us: u64, count: u64) -> Percentile {
        let percent = 100.0 * count as f64 / self.latencies_us.len() as f64;
        Percentile { percent, us, count }
    }
}

/// Microseconds as milliseconds.
pub(crate) fn ms(us: u64) -> f64 {
    us as f64 / 1e3
}
