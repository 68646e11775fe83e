//! The distributions that `--keystats` prints: of the memory of keys, and of the lengths of their names.

use super::ratio;
use crate::cli::failure::Result;
use crate::cli::format::size;
use hdrhistogram::Histogram;

const MAX_KEY_BYTES: u64 = 1 << 40;
const SIGNIFICANT_DIGITS: u8 = 4;
const NAME_BOUNDS: [u64; 8] = [
    1 << 5,
    1 << 8,
    1 << 16,
    1 << 20,
    1 << 24,
    1 << 27,
    1 << 29,
    u64::MAX,
];

/// How much memory keys take.
pub(crate) struct KeySizes(Histogram<u64>);

impl KeySizes {
    /// No keys yet.
    pub(crate) fn new() -> Result<KeySizes> {
        let histogram = Histogram::new_with_max(MAX_KEY_BYTES, SIGNIFICANT_DIGITS);
        Ok(KeySizes(histogram.map_err(|error| error.to_string())?))
    }

    /// Counts a key.
    pub(crate) fn add(&mut self, bytes: u64) {
        self.0.saturating_record(bytes);
    }

    /// A table of percentiles, each halfway from the one before to 100.
    pub(crate) fn lines(&self) -> Vec<String> {
        let mut lines = vec![
            "Key size Percentile Total keys".into(),
            "-------- ---------- -----------".into(),
        ];
        let mut keys = 0;
        let steps = self.0.iter_quantiles(1);
        for step in steps.filter(|step| step.count_since_last_iteration() > 0) {
            keys += step.count_since_last_iteration();
            let is_last = keys == self.0.len();
            let percent = if is_last {
                100.0
            } else {
                100.0 * step.quantile_iterated_to()
            };
            let bytes = size(step.value_iterated_to());
            lines.push(format!("{bytes:>8} {percent:9.4}% {keys:11}"));
        }
        let (mean, deviation) = (size(self.0.mean() as u64), size(self.0.stdev() as u64));
        lines.push(format!(
            "Note: 0.01% size precision, Mean: {mean}, StdDeviation: {deviation}"
        ));
        lines
    }
}

/// How long the names of keys are.
#[derive(Default)]
pub(crate) struct NameLengths {
    counts: [u64; NAME_BOUNDS.len()],
    total_bytes: u64,
    longest: u64,
}

impl NameLengths {
    /// Counts a name.
    pub(crate) fn add(&mut self, name: &[u8]) {
        let length = name.len() as u64;
        self.counts[NAME_BOUNDS.partition_point(|&bound| bound < length)] += 1;
        self.total_bytes += length;
        self.longest = self.longest.max(length);
    }

    /// A table of how many names have at most each length.
    pub(crate) fn lines(&self) -> Vec<String> {
        let mut lines = vec![
            "Key name length Percentile Total keys".into(),
            "--------------- ---------- -----------".into(),
        ];
        let (all, mut keys) = (self.counts.iter().sum(), 0);
        let ranges = NAME_BOUNDS.into_iter().zip(self.counts);
        for (bound, count) in ranges.filter(|&(_, count)| count > 0) {
            keys += count;
            let (length, percent) = (size(bound.min(self.longest)), ratio(100 * keys, all));
            lines.push(format!("{length:>15} {percent:9.4}% {keys:11}"));
        }
        let mean = self.total_bytes.checked_div(all).map_or("0".into(), size);
        lines.push(format!(
            "Total key length is {} ({mean} avg)",
            size(self.total_bytes)
        ));
        lines
    }
}
