//! Keys and values as applications have them, the same in each run: a few keys are hot, and sizes vary widely.

use crate::data::scatter;
use std::f64::consts::TAU;

/// A sequence of pseudo-random numbers.
#[derive(Default)]
pub(crate) struct Random {
    drawn: u64,
}

impl Random {
    fn next(&mut self) -> u64 {
        self.drawn += 1;
        scatter(self.drawn)
    }

    /// A number below `bound`.
    pub(crate) fn below(&mut self, bound: u64) -> u64 {
        self.next() % bound
    }

    /// A number from 0 up to 1, without 1.
    fn fraction(&mut self) -> f64 {
        (self.next() >> 11) as f64 / (1u64 << 53) as f64
    }

    /// A text of `len` hexadecimal digits.
    pub(crate) fn digits(&mut self, len: usize) -> String {
        let parts = (0..len.div_ceil(16)).map(|_| format!("{:016x}", self.next()));
        let mut text: String = parts.collect();
        text.truncate(len);
        text
    }

    /// A text of log-normal length: one in ten has more than 2.8 times the median.
    pub(crate) fn text(&mut self, median: usize) -> String {
        // The Box-Muller transform.
        let normal = (-2.0 * (1.0 - self.fraction()).ln()).sqrt() * (TAU * self.fraction()).cos();
        let len = (median as f64 * (0.8 * normal).exp()) as usize;
        self.digits(len.clamp(4, 20 * median))
    }
}

/// Draws numbers below a bound by Zipf's law, with the exponent 0.9.
pub(crate) struct Zipf {
    /// The weights of the ranks, summed up.
    sums: Vec<f64>,
}

impl Zipf {
    /// For a bound of at least 1.
    pub(crate) fn new(bound: u64) -> Zipf {
        let sums = (1..=bound).scan(0.0, |sum, rank| {
            *sum += (rank as f64).powf(-0.9);
            Some(*sum)
        });
        Zipf {
            sums: sums.collect(),
        }
    }

    /// A number. The frequent ones are not neighbours.
    pub(crate) fn draw(&self, random: &mut Random) -> usize {
        let point = random.fraction() * self.sums[self.sums.len() - 1];
        self.sums.partition_point(|sum| *sum <= point) * 7919 % self.sums.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_keys_are_hot() {
        let (zipf, mut random, mut counts) = (Zipf::new(1000), Random::default(), [0; 1000]);
        (0..20_000).for_each(|_| counts[zipf.draw(&mut random)] += 1);
        // The weights add up to 10.52, of which the first rank has 1 and the second 0.536.
        assert!((1750..2050).contains(&counts[0]), "{}", counts[0]);
        assert!((900..1150).contains(&counts[919]), "{}", counts[919]);
    }

    #[test]
    fn lengths_spread_around_their_median() {
        let mut random = Random::default();
        let mut lengths: Vec<usize> = (0..2000).map(|_| random.text(100).len()).collect();
        lengths.sort_unstable();
        assert!((93..108).contains(&lengths[1000]), "{}", lengths[1000]);
        assert!((250..310).contains(&lengths[1800]), "{}", lengths[1800]);
    }
}
