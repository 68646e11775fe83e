//! `--latency` and `--latency-history`: the least, greatest and mean time of a PING, in milliseconds.

use super::sampler::Sampler;
use crate::cli::failure::Result;
use crate::cli::format::Format;
use crate::cli::output;
use crate::target::Target;
use std::time::{Duration, Instant};

/// For people, updates one line for ever. For programs, prints one line after the interval.
pub(crate) fn run(target: &Target, format: Format, interval: Option<Duration>) -> Result {
    let interval = interval.unwrap_or(Duration::from_secs(1));
    let (mut sampler, mut summary) = (Sampler::connect(target)?, Summary::new());
    loop {
        summary.add(sampler.time_ping()?);
        if format.is_for_people() {
            summary.print(format)?;
        } else if summary.start.elapsed() > interval {
            return summary.print(format);
        }
    }
}

/// Prints after every PING, and begins anew after each interval.
pub(crate) fn run_history(target: &Target, format: Format, interval: Option<Duration>) -> Result {
    let interval = interval.unwrap_or(Duration::from_secs(15));
    let (mut sampler, mut summary) = (Sampler::connect(target)?, Summary::new());
    loop {
        summary.add(sampler.time_ping()?);
        summary.print(format)?;
        let elapsed = summary.start.elapsed();
        if elapsed > interval {
            output::print_line(format!(" -- {:.2} seconds range", elapsed.as_secs_f64()))?;
            summary = Summary::new();
        }
    }
}

struct Summary {
    start: Instant,
    min: Duration,
    max: Duration,
    total: Duration,
    count: u64,
}

impl Summary {
    fn new() -> Summary {
        Summary {
            start: Instant::now(),
            min: Duration::MAX,
            max: Duration::ZERO,
            total: Duration::ZERO,
            count: 0,
        }
    }

    fn add(&mut self, latency: Duration) {
        self.min = self.min.min(latency);
        self.max = self.max.max(latency);
        self.total += latency;
        self.count += 1;
    }

    /// The bounds are whole numbers, rounded outwards so that the mean lies between them.
    fn print(&self, format: Format) -> Result {
        let (min, max) = (self.min.as_millis(), self.max.as_micros().div_ceil(1_000));
        let count = self.count;
        let mean = self.total.as_secs_f64() * 1e3 / count as f64;
        output::print(match format {
            Format::Standard | Format::Table => {
                format!("\x1b[0G\x1b[2Kmin: {min}, max: {max}, avg: {mean:.2} ({count} samples)")
            }
            Format::Raw => format!("{min} {max} {mean:.2} {count}\n"),
            Format::Csv => format!("{min},{max},{mean:.2},{count}\n"),
            Format::Json | Format::QuotedJson => format!(
                "{{\"min\": {min}, \"max\": {max}, \"avg\": {mean:.2}, \"count\": {count}}}\n"
            ),
        })
    }
}
