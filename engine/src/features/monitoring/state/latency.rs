//! The samples of LATENCY: slow events by kind.

use alloc::collections::{BTreeMap, VecDeque};

use crate::face::Now;

/// Samples that are kept per event.
pub(crate) const SAMPLES_MAX: usize = 160;

/// The samples of one event.
#[derive(Clone, Debug, Default)]
pub(crate) struct Series {
    /// (Unix time in seconds, milliseconds), the oldest first; only the slowest of each second.
    pub samples: VecDeque<(u64, u64)>,
    /// The slowest sample ever, in milliseconds.
    pub max: u64,
}

/// All events that took at least `latency-monitor-threshold`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Latency {
    pub(crate) events: BTreeMap<&'static str, Series>,
}

impl Latency {
    /// Adds an event that took `ms` milliseconds.
    pub(crate) fn add(&mut self, now: Now, event: &'static str, ms: u64) {
        let series = self.events.entry(event).or_default();
        series.max = series.max.max(ms);
        let second = now.unix_us / 1_000_000;
        match series.samples.back_mut() {
            Some(last) if last.0 == second => last.1 = last.1.max(ms),
            _ => {
                if series.samples.len() == SAMPLES_MAX {
                    series.samples.pop_front();
                }
                series.samples.push_back((second, ms));
            }
        }
    }
}
