//! What a t-digest says about its observations.
//!
//! Half the weight of a centroid is taken to be on either side of its mean, spread evenly up to the next. A single
//! observation is exactly where it is, and so are the least and the greatest. The terms are in Redis's order, so the
//! results have the same last digits.

use reprise_keyspace::data::pace::Pace;

use super::TDigest;
use super::centroids::Centroid;

impl Centroid {
    /// The part of half its weight that is not spread.
    fn unspread(self) -> f64 {
        if self.weight == 1.0 { 0.5 } else { 0.0 }
    }
}

/// How far a value is on the way from `low` to `high`, also if their distance is too large for a double.
fn share(value: f64, low: f64, high: f64) -> f64 {
    match (high - low).is_finite() {
        true => (value - low) / (high - low),
        false => (value / 2.0 - low / 2.0) / (high / 2.0 - low / 2.0),
    }
}

/// An estimate between two numbers. Where its terms have overflowed, it is found again from its share of the way.
fn between(low: f64, high: f64, estimate: f64, share: f64) -> f64 {
    let estimate = match estimate.is_finite() {
        true => estimate,
        false => low * (1.0 - share) + high * share,
    };
    estimate.min(high).max(low)
}

impl TDigest {
    /// The share of the observations that are less than a value; those equal to it count half. NaN if there are none.
    pub(crate) fn cdf(&self, value: f64) -> f64 {
        let (total, min, max) = (self.weight, self.min, self.max);
        let Some([first, last]) = self.centroids.ends() else {
            return f64::NAN;
        };
        let tail = |share: f64, end: Centroid| (1.0 + share * (end.weight / 2.0 - 1.0)) / total;
        match value {
            _ if value < min => 0.0,
            _ if value > max => 1.0,
            _ if self.centroids.len() == 1 => 0.5,
            _ if value < first.mean && value == min => 0.5 / total,
            _ if value < first.mean => tail(share(value, min, first.mean), first),
            _ if value > last.mean && value == max => 1.0 - 0.5 / total,
            _ if value > last.mean => 1.0 - tail(share(value, max, last.mean), last),
            _ => (self.weight_below(value)).map_or(1.0 - 0.5 / total, |below| below / total),
        }
    }

    /// The weight below a value from the first mean on; `None` if it is only the last one's.
    fn weight_below(&self, value: f64) -> Option<f64> {
        let (mut before, mut centroids) = self.centroids.near_value(value);
        let (mut left, mut right) = (centroids.next()?, centroids.next()?);
        while left.mean < value && right.mean <= value {
            before += left.weight;
            (left, right) = (right, centroids.next()?);
        }
        if left.mean == value {
            let rest = [left, right].into_iter().chain(centroids);
            let equal = rest.take_while(|it| it.mean == value).map(|it| it.weight);
            return Some(before + equal.sum::<f64>() / 2.0);
        }
        let spread = (left.weight + right.weight) / 2.0 - left.unspread() - right.unspread();
        let distance = right.mean - left.mean;
        let part = match (spread * distance).is_finite() {
            true => spread * (value - left.mean) / distance,
            false => spread * share(value, left.mean, right.mean),
        };
        Some(before + left.weight / 2.0 + left.unspread() + part)
    }

    /// The value below which this share of the observations is. NaN if there are none.
    pub(crate) fn quantile(&self, quantile: f64) -> f64 {
        let (total, min, max) = (self.weight, self.min, self.max);
        let Some([first, last]) = self.centroids.ends() else {
            return f64::NAN;
        };
        let rank = quantile * total;
        if self.centroids.len() == 1 {
            first.mean
        } else if rank < 1.0 {
            min
        } else if rank < first.weight / 2.0 {
            let share = (rank - 1.0) / (first.weight / 2.0 - 1.0);
            between(min, first.mean, min + share * (first.mean - min), share)
        } else if rank > total - 1.0 {
            max
        } else if total - rank <= last.weight / 2.0 {
            let share = (total - rank - 1.0) / (last.weight / 2.0 - 1.0);
            between(last.mean, max, max - share * (max - last.mean), 1.0 - share)
        } else {
            self.value_at(rank).unwrap_or(max)
        }
    }

    /// The value at a rank from the middle of the first centroid on; `None` from that of the last.
    fn value_at(&self, rank: f64) -> Option<f64> {
        let (before, mut centroids) = self.centroids.near_rank(rank);
        let (mut left, mut right) = (centroids.next()?, centroids.next()?);
        let mut start = before + left.weight / 2.0;
        let end = loop {
            match start + (left.weight + right.weight) / 2.0 {
                end if end > rank => break end,
                end => (start, left, right) = (end, right, centroids.next()?),
            }
        };
        let (done, rest) = (
            rank - start - left.unspread(),
            end - rank - right.unspread(),
        );
        Some(match (done < 0.0, rest <= 0.0) {
            (true, _) => left.mean,
            (_, true) => right.mean,
            _ => {
                let average = (left.mean * rest + right.mean * done) / (rest + done);
                between(left.mean, right.mean, average, done / (rest + done))
            }
        })
    }

    /// How many observations are less than a value, or in `reverse` greater; those equal to it count half. −1 if it is
    /// beyond the end at which the counting begins, and −2 if there are none.
    pub(crate) fn rank(&self, value: f64, reverse: bool) -> i64 {
        let total = self.weight as i64;
        let below = || self.cdf(value) * self.weight;
        match (value < self.min, value > self.max, reverse) {
            _ if total == 0 => -2,
            (true, _, false) | (_, true, true) => -1,
            (true, _, true) | (_, true, false) => total,
            // Either rank is rounded down from a half.
            (_, _, false) => libm::ceil(below() - 0.5) as i64,
            (_, _, true) => total - libm::round(below()) as i64,
        }
    }

    /// The observation with `rank` smaller ones, or in `reverse` greater ones. Beyond the last it is infinite.
    pub(crate) fn by_rank(&self, rank: u64, reverse: bool) -> f64 {
        let (rank, total) = (rank as f64, self.weight);
        match reverse {
            _ if total == 0.0 => f64::NAN,
            false if rank == 0.0 => self.min,
            true if rank == 0.0 => self.max,
            false if rank >= total => f64::INFINITY,
            true if rank >= total => f64::NEG_INFINITY,
            false => self.quantile(rank / total),
            true => self.quantile((total - rank - 1.0) / total),
        }
    }

    /// The mean of the observations between two quantiles. NaN if there are none.
    pub(crate) async fn trimmed_mean(&self, low: f64, high: f64, pace: &mut Pace) -> f64 {
        let (start, end) = (
            libm::floor(self.weight * low),
            libm::ceil(self.weight * high),
        );
        let (mut before, mut sum, mut count) = (0.0, 0.0, 0.0);
        // The sum in a unit in which it cannot overflow.
        let (unit, mut small_sum) = (2.0 * super::WEIGHT_MAX, 0.0);
        for Centroid { mean, weight } in self.centroids.iter() {
            let taken = (weight - (start - before).clamp(0.0, weight)).min(end - before);
            (sum, small_sum) = (sum + mean * taken, small_sum + mean / unit * taken);
            (before, count) = (before + weight, count + taken);
            if before >= end {
                break;
            }
            pace.spend(1).await;
        }
        match (self.centroids.ends(), sum.is_finite()) {
            (Some([only, _]), _) if self.centroids.len() == 1 => only.mean,
            (_, true) => sum / count,
            (_, false) => (small_sum / count * unit).clamp(self.min, self.max),
        }
    }
}
