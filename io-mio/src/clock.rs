//! Reads the clocks rarely, and still times commands exactly enough.
//!
//! The engine times commands by the difference between the times of two steps. In the first steps of a turn each gets a
//! new time: turns of unpipelined requests are short and are timed exactly. After those, and where a pipeline repeats a
//! quick command, only one step in eight does, unless the coarse clock, which costs a quarter, has moved meanwhile: so a
//! slow command is always distinguished from the fast ones around it.

use crate::sys;
use reprise_engine::{Now, Precision};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// The steps of a turn that are all timed.
const EXACT_STEPS: u32 = 16;
/// After `EXACT_STEPS`, one step in this many is timed.
const STRIDE: u32 = 8;

/// The monotonic clock and the wall clock.
pub(crate) struct Clock {
    origin: Instant,
    /// Unix time at `origin`, in microseconds, by the last reading of the wall clock.
    unix_at_origin: u64,
    last: Now,
    coarse: u64,
    steps: u32,
    /// Start of the current turn.
    turn_us: u64,
}

impl Clock {
    /// Starts the monotonic clock at zero.
    pub(crate) fn new() -> Clock {
        let mut clock = Clock {
            origin: Instant::now(),
            unix_at_origin: 0,
            last: Now::default(),
            coarse: 0,
            steps: 0,
            turn_us: 0,
        };
        clock.now();
        clock
    }

    /// Reads both clocks.
    pub(crate) fn now(&mut self) -> Now {
        let unix = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .unwrap_or(Duration::ZERO);
        let mono_us = self.origin.elapsed().as_micros() as u64;
        let unix_us = unix.as_micros() as u64;
        self.unix_at_origin = unix_us.saturating_sub(mono_us);
        self.last = Now { mono_us, unix_us };
        self.last
    }

    /// Reads the monotonic clock only.
    pub(crate) fn mono_us(&self) -> u64 {
        self.origin.elapsed().as_micros() as u64
    }

    /// The current time. Unix time is derived from the last [`Clock::now`], so within a turn both clocks advance
    /// together.
    pub(crate) fn fresh(&mut self) -> Now {
        let mono_us = self.mono_us();
        self.last = Now {
            mono_us,
            unix_us: self.unix_at_origin + mono_us,
        };
        self.last
    }

    /// The time that was last given out.
    pub(crate) fn last(&self) -> Now {
        self.last
    }

    /// Starts a turn. To be called before its first [`Clock::step`].
    pub(crate) fn turn(&mut self) {
        self.steps = 0;
        self.coarse = sys::coarse_ns();
    }

    /// The time for the next step of the turn.
    #[inline]
    pub(crate) fn step(&mut self, precision: Precision) -> Now {
        self.steps = self.steps.wrapping_add(1);
        let is_exact = precision == Precision::Exact && self.steps <= EXACT_STEPS;
        let due = is_exact || self.steps.is_multiple_of(STRIDE) || {
            let coarse = sys::coarse_ns();
            let moved = coarse != self.coarse;
            self.coarse = coarse;
            moved
        };
        if due {
            self.time_step();
        }
        self.last
    }

    #[inline(never)]
    fn time_step(&mut self) {
        let mono_us = self.fresh().mono_us;
        if self.steps == 1 {
            self.turn_us = mono_us;
        }
    }

    /// The time of the last turn's first step, in microseconds.
    pub(crate) fn turn_us(&self) -> u64 {
        self.turn_us
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_is_monotonic_within_a_turn() {
        let mut clock = Clock::new();
        let mut last = clock.now();
        clock.turn();
        for _ in 0..1000 {
            let now = clock.step(Precision::Exact);
            assert!(now >= last);
            last = now;
        }
    }
}
