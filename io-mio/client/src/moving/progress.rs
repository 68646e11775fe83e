//! Says how far a step has come.

use super::say;
use crate::cluster::console::{self, Tone};
use std::io::{self, IsTerminal};
use std::time::{Duration, Instant};

/// How often: on a terminal, where each report replaces the last, and in a log.
const ON_TERMINAL: Duration = Duration::from_millis(250);
const IN_LOG: Duration = Duration::from_secs(10);

/// See the module.
pub(super) struct Progress {
    start: Instant,
    reported: Instant,
    is_terminal: bool,
}

impl Progress {
    pub(super) fn new() -> Progress {
        Progress {
            start: Instant::now(),
            reported: Instant::now(),
            is_terminal: io::stdout().is_terminal(),
        }
    }

    pub(super) fn report(&mut self, text: impl FnOnce() -> String) {
        let period = if self.is_terminal {
            ON_TERMINAL
        } else {
            IN_LOG
        };
        if self.reported.elapsed() >= period {
            self.reported = Instant::now();
            match self.is_terminal {
                true => console::write(format!("\x1b[K{}\r", text())),
                false => say(Tone::Plain, text()),
            }
        }
    }

    /// Says what the step has done, and how long that took.
    pub(super) fn finish(self, text: &str) {
        let seconds = self.start.elapsed().as_secs_f64();
        drop(self);
        say(Tone::Step, format!("{text} in {seconds:.1} s"));
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if self.is_terminal {
            console::write("\x1b[K");
        }
    }
}
