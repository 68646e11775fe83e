//! How far a survey is. A terminal gets a bar and findings that are redrawn; a pipe gets a line for each finding.

use super::ratio;
use crate::cli::failure::Result;
use crate::cli::output::{self, ERASE_LINE};
use std::time::{Duration, Instant};

const REDRAW_PERIOD: Duration = Duration::from_millis(300);
const BAR_WIDTH: usize = 60;
const KEYS_PER_NOTE: u64 = 1_000_000;

/// See the module.
pub(crate) struct Progress {
    /// The keys that were looked at.
    pub sampled: u64,
    total: u64,
    /// The percentage at the beginning of the current step.
    percent: f64,
    is_terminal: bool,
    drawn: Instant,
}

impl Progress {
    /// For a database with `total` keys.
    pub(crate) fn new(total: u64) -> Progress {
        Progress {
            sampled: 0,
            total,
            percent: 0.0,
            is_terminal: output::is_terminal(),
            drawn: Instant::now(),
        }
    }

    /// Counts a key, and notes each million.
    pub(crate) fn count_key(&mut self) -> Result {
        self.sampled += 1;
        match self.sampled % KEYS_PER_NOTE {
            0 => self.note(&format!("Sampled {} keys so far", self.sampled)),
            _ => Ok(()),
        }
    }

    /// Prints a finding, unless stdout is a terminal.
    pub(crate) fn note(&self, finding: &str) -> Result {
        match self.is_terminal {
            true => Ok(()),
            false => output::print_line(format!("[{:05.2}%] {finding}", self.percent)),
        }
    }

    /// On a terminal, draws the bar and the findings from time to time, and leaves the cursor above them.
    pub(crate) fn end_step(&mut self, findings: impl FnOnce() -> Vec<String>) -> Result {
        self.percent = 100.0 * ratio(self.sampled, self.total);
        if !self.is_terminal || self.drawn.elapsed() < REDRAW_PERIOD {
            return Ok(());
        }
        self.drawn = Instant::now();
        let lines = [self.bar(), findings()].concat();
        // Lines are cut at the right margin, so that their number is that of the rows.
        output::print("\x1b[?7l")?;
        self.print(&lines)?;
        output::print(format!("\x1b[?7h\x1b[{}A\r", lines.len()))
    }

    /// Prints the bar for the last time, with these lines below it.
    pub(crate) fn print_final(&self, lines: Vec<String>) -> Result {
        if self.is_terminal {
            output::print("\x1b[J")?;
        }
        self.print(&[self.bar(), lines].concat())
    }

    /// Prints the heading of a summary, and how many keys it is about.
    pub(crate) fn begin_summary(&self, is_complete: bool) -> Result {
        const HEADING: &str = "\n-------- summary -------\n";
        if self.is_terminal {
            self.print_final(Vec::new())?;
            return output::print_line(HEADING);
        }
        output::print_line(HEADING)?;
        let count = format!("Sampled {} keys in the keyspace!", self.sampled);
        if is_complete {
            output::print_line(count)
        } else {
            self.note(&count)
        }
    }

    fn print(&self, lines: &[String]) -> Result {
        let erase = if self.is_terminal { ERASE_LINE } else { "" };
        let lines: Vec<String> = lines
            .iter()
            .map(|line| format!("{erase}{line}\n"))
            .collect();
        output::print(lines.concat())
    }

    fn bar(&self) -> Vec<String> {
        let share = ratio(self.sampled, self.total).min(1.0);
        let done = (share * BAR_WIDTH as f64).round() as usize;
        let (done, left) = ("|".repeat(done), "-".repeat(BAR_WIDTH - done));
        let bar = match self.is_terminal {
            true => format!("\x1b[32m{done}\x1b[31m{left}\x1b[39m"),
            false => "keys scanned".into(),
        };
        vec![
            format!("{:6.2}% {bar}", 100.0 * share),
            format!("Keys sampled: {}", self.sampled),
        ]
    }
}
