//! Counts of reads and misses, in which older ones weigh less, and the hit ratios that follow from them.

use reprise_base::face::Now;
use reprise_keyspace::data::stats::Stats;

use super::caches::{BySize, OWN};

/// The counts are halved after this time, once they cover this many reads.
const HALF_LIFE_US: u64 = 600_000_000;
const HALVED_READS_MIN: f64 = 100_000.0;

/// The decaying counts of reads and misses.
#[derive(Debug)]
pub(super) struct Counts {
    reads: f64,
    /// The server's own misses.
    misses: f64,
    /// The miniatures' misses, scaled to all keys.
    simulated: BySize<f64>,
    /// The server's hits and misses when they were last counted.
    seen: (u64, u64),
    /// When the counts began or were last halved, in monotonic microseconds.
    halved_us: Option<u64>,
}

impl Counts {
    pub(crate) fn new(stats: &Stats) -> Counts {
        Counts {
            reads: 0.0,
            misses: 0.0,
            simulated: BySize::default(),
            seen: (stats.hits, stats.misses),
            halved_us: None,
        }
    }

    pub(crate) fn reads(&self) -> f64 {
        self.reads
    }

    /// Adds the server's reads since the last call, and the miniatures' misses among them.
    pub(crate) fn add(&mut self, stats: &Stats, simulated: BySize<f64>, now: Now) {
        let hits = stats.hits.saturating_sub(self.seen.0);
        let misses = stats.misses.saturating_sub(self.seen.1);
        self.seen = (stats.hits, stats.misses);
        self.reads += (hits + misses) as f64;
        self.misses += misses as f64;
        for (count, added) in self.simulated.iter_mut().zip(simulated) {
            *count += added;
        }
        let halved_us = *self.halved_us.get_or_insert(now.mono_us);
        if now.mono_us >= halved_us + HALF_LIFE_US && self.reads >= HALVED_READS_MIN {
            self.halved_us = Some(now.mono_us);
            let own = [&mut self.reads, &mut self.misses].into_iter();
            own.chain(&mut self.simulated).for_each(|n| *n /= 2.0);
        }
    }

    /// The estimated hit ratio for each size. There must have been reads.
    pub(crate) fn hit_ratios(&self) -> BySize<f64> {
        let own = self.simulated[OWN];
        // The miniatures miss too often or too seldom by about the same factor. With few misses that is not known.
        let doubt = self.reads / 100.0;
        let factor = (self.misses + doubt) / (own + doubt);
        let mut ratios = (self.simulated).map(|simulated| {
            let misses = self.misses + (simulated - own) * factor;
            (1.0 - misses / self.reads).clamp(0.0, 1.0)
        });
        // Where more memory seems to hit less often, that is mostly an error of the sample.
        for size in OWN + 1..ratios.len() {
            ratios[size] = ratios[size].max(ratios[size - 1]);
        }
        for size in (0..OWN).rev() {
            ratios[size] = ratios[size].min(ratios[size + 1]);
        }
        ratios
    }
}
