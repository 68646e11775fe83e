//! The line on a terminal that shows how a test is going. Files and pipes get only results.

use super::latency::Measurement;
use super::output::print;
use std::io::{self, IsTerminal};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

/// How often the line changes.
pub(crate) const INTERVAL: Duration = Duration::from_millis(250);

/// How far a thread has come. It has its own cache line, because it is written all the time.
#[derive(Default)]
#[repr(align(128))]
pub(crate) struct Counters {
    answered: AtomicU64,
    total_us: AtomicU64,
}

impl Counters {
    /// Called by the thread.
    pub(crate) fn publish(&self, measurement: &Measurement) {
        self.answered.store(measurement.answered, Relaxed);
        self.total_us.store(measurement.total_us, Relaxed);
    }
}

/// The line; it is erased when this is dropped.
pub(crate) struct Progress {
    title: String,
    last: Sample,
    width: usize,
}

#[derive(Clone, Copy, Default)]
struct Sample {
    seconds: f64,
    answered: f64,
    total_ms: f64,
}

impl Progress {
    /// `None` if standard output is no terminal.
    pub(crate) fn on_terminal(title: &[u8]) -> Option<Progress> {
        io::stdout().is_terminal().then(|| Progress {
            title: String::from_utf8_lossy(title).into_owned(),
            last: Sample::default(),
            width: 0,
        })
    }

    /// Shows the figures since the last call, and since the beginning.
    pub(crate) fn show(&mut self, elapsed: Duration, threads: &[Counters]) {
        let sum = |read: fn(&Counters) -> u64| threads.iter().map(|c| read(c) as f64).sum::<f64>();
        let now = Sample {
            seconds: elapsed.as_secs_f64(),
            answered: sum(|counters| counters.answered.load(Relaxed)),
            total_ms: sum(|counters| counters.total_us.load(Relaxed)) / 1e3,
        };
        let (rps, avg) = now.since(std::mem::replace(&mut self.last, now));
        let (overall_rps, overall_avg) = now.since(Sample::default());
        let line = format!(
            "{}: rps={rps:.1} (overall: {overall_rps:.1}) avg_msec={avg:.3} (overall: {overall_avg:.3})",
            self.title
        );
        self.replace(&line);
    }

    /// A terminal that has gone is reported when the results are written.
    fn replace(&mut self, line: &str) {
        self.width = self.width.max(line.chars().count());
        if self.width > 0 {
            let _ = print(format!("{line:0$}\r", self.width.min(u16::MAX.into())));
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.replace("");
    }
}

impl Sample {
    /// Requests per second, and their mean latency in milliseconds.
    fn since(self, earlier: Sample) -> (f64, f64) {
        let answered = self.answered - earlier.answered;
        let mean = (self.total_ms - earlier.total_ms) / answered.max(1.0);
        (answered / (self.seconds - earlier.seconds), mean)
    }
}
