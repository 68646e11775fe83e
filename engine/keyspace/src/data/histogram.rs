//! A histogram of a command's execution times.

use alloc::boxed::Box;
use alloc::vec::Vec;

/// Execution times of one command. Each microsecond below 8 has a bucket; from there, each power of two has eight, up
/// to 2²⁸ µs (over four minutes). Longer times count in the last bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Histogram(Box<[u32; Histogram::BUCKETS]>);

impl Default for Histogram {
    fn default() -> Histogram {
        Histogram(Box::new([0; Histogram::BUCKETS]))
    }
}

impl Histogram {
    const BUCKETS: usize = 8 * 26;

    /// Adds one call's time.
    #[inline]
    pub fn add(&mut self, micros: u64) {
        self.add_many(micros, 1);
    }

    /// Adds `calls` calls that took this long each.
    #[inline]
    pub fn add_many(&mut self, micros: u64, calls: u32) {
        let bucket = if micros < 8 {
            micros as usize
        } else {
            let power = micros.ilog2();
            ((power - 2) as usize * 8 + (micros >> (power - 3)) as usize) - 8
        };
        let count = &mut self.0[bucket.min(Histogram::BUCKETS - 1)];
        *count = count.saturating_add(calls);
    }

    /// The upper bound of a bucket, in microseconds.
    pub fn limit(bucket: usize) -> u64 {
        match bucket {
            0..8 => bucket as u64,
            _ => {
                let (power, part) = (bucket / 8 + 2, bucket % 8);
                ((9 + part as u64) << (power - 3)) - 1
            }
        }
    }

    /// The time, in microseconds, within which this percentage of the calls ended.
    pub fn percentile(&self, percent: f64) -> u64 {
        let total: u64 = self.0.iter().map(|&n| u64::from(n)).sum();
        let rank = (libm::ceil(total as f64 * percent / 100.0) as u64).max(1);
        let mut seen = 0;
        for (bucket, &count) in self.0.iter().enumerate() {
            seen += u64::from(count);
            if seen >= rank {
                return Histogram::limit(bucket);
            }
        }
        0
    }

    /// Cumulative counts at powers of two: (microseconds, calls that took at most that long). Powers that add no call
    /// are left out.
    pub fn by_powers(&self) -> Vec<(u64, u64)> {
        let mut powers: Vec<(u64, u64)> = Vec::new();
        let mut seen = 0;
        for (bucket, &count) in self.0.iter().enumerate().filter(|(_, count)| **count > 0) {
            seen += u64::from(count);
            let power = Histogram::limit(bucket).max(1).next_power_of_two();
            match powers.last_mut() {
                Some(last) if last.0 == power => last.1 = seen,
                _ => powers.push((power, seen)),
            }
        }
        powers
    }
}
