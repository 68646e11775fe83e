//! Statistics about the process for INFO: memory, CPU time, the longest turn.

use crate::container::Container;
use crate::sys;
use reprise_engine::{MemoryReport, TurnReport};
use std::fs::File;
use std::os::unix::fs::FileExt;

/// The allocator's name in INFO.
const ALLOCATOR: &str = "mimalloc";

/// Minimum interval between two reports.
pub(crate) const INTERVAL_US: u64 = 100_000;

/// A container can be resized: its limit is read again after this many microseconds.
const CONTAINER_INTERVAL_US: u64 = 5_000_000;

/// Finds the turn with the most CPU time, with few system calls.
///
/// CPU time cannot exceed wall time, so the CPU clock is read only after turns whose wall time exceeds the record. The
/// difference to its last reading may include earlier turns; it is read often enough that these are at most
/// [`TurnMeter::SLACK_US`], which is the maximum error.
pub(crate) struct TurnMeter {
    longest_us: u64,
    mark_us: u64,
    since_mark_us: u64,
    turns: TurnReport,
}

impl TurnMeter {
    const SLACK_US: u64 = 200;

    /// Starts to measure this thread.
    pub(crate) fn new() -> TurnMeter {
        TurnMeter {
            longest_us: 0,
            mark_us: sys::thread_cpu_us(),
            since_mark_us: 0,
            turns: TurnReport::default(),
        }
    }

    /// Records time spent on requests.
    pub(crate) fn requests(&mut self, wall_us: u64) {
        self.turns.requests_us += wall_us;
    }

    /// Records time spent on timers.
    pub(crate) fn tick(&mut self, wall_us: u64) {
        self.turns.ticks_us += wall_us;
    }

    /// Records the end of a turn with its wall time.
    pub(crate) fn turn(&mut self, wall_us: u64) {
        self.turns.add(TurnReport {
            count: 1,
            total_us: wall_us,
            longest_us: wall_us,
            ..TurnReport::default()
        });
        self.since_mark_us += wall_us;
        if self.since_mark_us <= Self::SLACK_US && wall_us <= self.longest_us {
            return;
        }
        let cpu_us = sys::thread_cpu_us();
        if wall_us > self.longest_us {
            self.longest_us = self.longest_us.max(wall_us.min(cpu_us - self.mark_us));
        }
        (self.mark_us, self.since_mark_us) = (cpu_us, 0);
    }

    /// The turns since the last call.
    pub(crate) fn take_turns(&mut self) -> TurnReport {
        std::mem::take(&mut self.turns)
    }

    /// The longest turn since the last call.
    fn take_longest(&mut self) -> u64 {
        std::mem::take(&mut self.longest_us)
    }
}

/// Collects the statistics.
pub(crate) struct Reporter {
    statm: Option<File>,
    page_bytes: u64,
    system_bytes: u64,
    container: Container,
    /// The container's limit, and when that is read again.
    container_bytes: Option<u64>,
    container_due_us: u64,
}

impl Reporter {
    /// Opens the files that are read for each report.
    pub(crate) fn new() -> Reporter {
        Reporter {
            statm: File::open("/proc/self/statm").ok(),
            page_bytes: sys::page_bytes(),
            system_bytes: sys::system_pages() * sys::page_bytes(),
            container: Container::own(),
            container_bytes: None,
            container_due_us: 0,
        }
    }

    /// The memory that the container allows, if it has a limit.
    pub(crate) fn container_bytes(&mut self, now_us: u64) -> Option<u64> {
        if now_us >= self.container_due_us {
            self.container_due_us = now_us + CONTAINER_INTERVAL_US;
            self.container_bytes = self.container.limit(self.system_bytes);
        }
        self.container_bytes
    }

    /// The container's limit, or else the machine's memory.
    pub(crate) fn available_bytes(&mut self, now_us: u64) -> u64 {
        self.container_bytes(now_us).unwrap_or(self.system_bytes)
    }

    /// The process's resident memory; 0 if it is not known.
    pub(crate) fn rss_bytes(&self) -> u64 {
        let rss_bytes = self.rss_pages().map(|pages| pages * self.page_bytes);
        rss_bytes.or_else(sys::resident_bytes).unwrap_or(0)
    }

    /// The current statistics, with the longest turn since the last report.
    pub(crate) fn report(&self, turns: &mut TurnMeter) -> MemoryReport {
        let (cpu_user, cpu_sys) = sys::process_cpu();
        MemoryReport {
            rss_bytes: self.rss_bytes(),
            system_bytes: self.system_bytes,
            cpu_user,
            cpu_sys,
            process_id: std::process::id(),
            allocator: ALLOCATOR,
            longest_turn_cpu_us: turns.take_longest(),
            turns: turns.take_turns(),
        }
    }

    fn rss_pages(&self) -> Option<u64> {
        let mut buffer = [0; 128];
        let n = self.statm.as_ref()?.read_at(&mut buffer, 0).ok()?;
        std::str::from_utf8(&buffer[..n])
            .ok()?
            .split(' ')
            .nth(1)?
            .parse()
            .ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waiting_does_not_count_as_cpu_time() {
        let mut meter = TurnMeter::new();
        // An hour of wall time, but only the CPU time of this test.
        meter.turn(3_600_000_000);
        assert!(meter.longest_us < 60_000_000);
    }

    #[test]
    fn report_has_all_figures() {
        let report = Reporter::new().report(&mut TurnMeter::new());
        assert!(report.rss_bytes > 100_000 && report.system_bytes > report.rss_bytes);
    }
}
