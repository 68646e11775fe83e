//! Command times for commands that scripts call.
//!
//! The engine only learns the time between the steps of a turn, and a script may call many commands in one step. Some
//! calls get a step of their own (see [`needs_own_step`]) and are measured like a client's command: the first calls of
//! commands without the FAST flag, a sample of all calls, and every call of commands that take long. The other calls
//! are estimated with the mean of the measured ones. If the whole step took less than the sum of the estimates, they
//! are scaled down. So the times of the commands never add up to more than the time of the script, and the script's
//! own work is not counted for any command.

use smallvec::SmallVec;

use crate::data::stats::{CommandStats, Stats};

/// Most different commands that are counted in one step; the time of others stays with the script.
const MOST: usize = 32;

/// The time that a script takes at least besides its commands (lookup, call, reply), in nanoseconds.
const SCRIPT_NS: f64 = 1000.0;

/// The estimate for a command that was never measured, in nanoseconds.
const UNKNOWN_NS: f64 = 500.0;

/// Commands that scripts have called since the clock last advanced.
#[derive(Debug, Default)]
pub(crate) struct Nested {
    /// Command numbers, and the number of calls of each.
    calls: SmallVec<(u16, u32), 8>,
    /// Scripts that have begun.
    scripts: u32,
    apart: bool,
}

/// The number of measured calls, and their total time in microseconds.
#[inline]
pub(crate) fn timed(stats: &CommandStats) -> (u64, u64) {
    (
        stats.calls.saturating_sub(stats.guessed_calls),
        stats.micros.saturating_sub(stats.guessed_micros),
    )
}

impl Nested {
    /// A script begins.
    #[inline]
    pub(crate) fn begin(&mut self) {
        self.scripts = if self.calls.is_empty() {
            1
        } else {
            self.scripts.saturating_add(1)
        };
    }

    /// The next step consists of a single call.
    pub(crate) fn set_apart(&mut self, stats: &mut Stats, tracking: bool) {
        self.share_out(stats, 0, tracking);
        self.apart = true;
    }

    /// Counts a call.
    #[inline]
    pub(crate) fn note(&mut self, number: usize) {
        let number = number as u16;
        if let Some((_, calls)) = self.calls.iter_mut().find(|(n, _)| *n == number) {
            *calls += 1;
        } else if self.calls.len() < MOST {
            self.calls.push((number, 1));
        }
    }

    /// Leaves out the last call: it goes on in steps, which are measured.
    pub(crate) fn take_back(&mut self, number: usize) {
        self.calls.retain_mut(|(called, calls)| {
            *calls -= u32::from(usize::from(*called) == number);
            *calls > 0
        });
        self.apart = false;
    }

    /// Whether this step consists of a single call.
    #[inline]
    pub(crate) fn needs_own_step(&self) -> bool {
        self.apart
    }

    /// Whether no command was called.
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.calls.is_empty()
    }

    /// The step is over and took `micros`. (If the clock has not advanced, the calls are added to the next step.)
    #[inline]
    pub(crate) fn settle(&mut self, stats: &mut Stats, micros: u64, tracking: bool) {
        if micros > 0 || self.apart {
            self.share_out(stats, micros, tracking);
        }
    }

    fn share_out(&mut self, stats: &mut Stats, micros: u64, tracking: bool) {
        let mut parts: SmallVec<f64, 8> = SmallVec::new();
        let mut sum = SCRIPT_NS * f64::from(self.scripts);
        for &(number, calls) in &self.calls {
            let part = expected_ns(&stats.commands[usize::from(number)]) * f64::from(calls);
            parts.push(part);
            sum += part;
        }
        let whole = micros as f64 * 1000.0;
        let scale = if whole < sum { whole / sum } else { 1.0 };
        for (&(number, calls), part) in self.calls.iter().zip(parts) {
            let stats = &mut stats.commands[usize::from(number)];
            let ns = match self.apart {
                true => micros * 1000,
                false => (part * scale) as u64,
            };
            let sum = ns + u64::from(stats.nanos);
            stats.micros += sum / 1000;
            stats.nanos = (sum % 1000) as u16;
            if !self.apart {
                stats.guessed_calls += u64::from(calls);
                stats.guessed_micros += sum / 1000;
            }
            if tracking {
                let each = ns / (1000 * u64::from(calls));
                stats.times.get_or_insert_default().add_many(each, calls);
            }
        }
        self.clear();
    }

    /// Clears all calls.
    fn clear(&mut self) {
        self.calls.clear();
        self.scripts = 0;
        self.apart = false;
    }
}

/// The expected time of a call, in nanoseconds.
fn expected_ns(stats: &CommandStats) -> f64 {
    match timed(stats) {
        (0, _) | (_, 0) => UNKNOWN_NS,
        (calls, micros) => micros as f64 * 1000.0 / calls as f64,
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    fn noted(numbers: &[usize]) -> Nested {
        let mut nested = Nested::default();
        nested.begin();
        numbers.iter().for_each(|number| nested.note(*number));
        nested
    }

    fn micros(stats: &Stats) -> Vec<u64> {
        stats.commands.iter().map(|s| s.micros).collect()
    }

    /// Statistics with means of 1 and 90 microseconds, and a third command without any.
    fn known() -> Stats {
        let mut stats = Stats::new(3);
        (stats.commands[0].calls, stats.commands[0].micros) = (1000, 1000);
        (stats.commands[1].calls, stats.commands[1].micros) = (1000, 90_000);
        stats
    }

    #[test]
    fn estimated_times_use_the_measured_mean() {
        let mut stats = known();
        let mut nested = noted(&[0, 1, 1, 2, 2]);
        nested.settle(&mut stats, 5_000_000, true);
        assert_eq!(micros(&stats), [1001, 90_180, 1]);
        assert!(nested.is_empty());
        // Estimates do not change the measured mean.
        nested = noted(&[0; 500]);
        nested.settle(&mut stats, 5_000_000, true);
        assert_eq!(stats.commands[0].micros, 1501);
    }

    #[test]
    fn estimates_are_scaled_down_in_a_short_step() {
        let mut stats = known();
        // Expected: 1 and 180 µs for the commands and 1 µs for the script; they took 91 µs.
        noted(&[0, 1, 1]).settle(&mut stats, 91, true);
        assert_eq!(micros(&stats), [1000, 90_090, 0]);
        assert_eq!(stats.commands[0].nanos, 500);
    }

    #[test]
    fn times_below_clock_resolution_add_up() {
        let mut stats = Stats::new(1);
        let mut nested = Nested::default();
        for step in 1..=16 {
            nested.begin();
            nested.note(0);
            // (The clock advances in every fourth step.)
            nested.settle(&mut stats, if step % 4 == 0 { 8 } else { 0 }, true);
        }
        assert_eq!((stats.commands[0].micros, stats.commands[0].nanos), (8, 0));
    }

    #[test]
    fn step_with_a_single_call_is_measured() {
        let mut stats = known();
        let mut nested = noted(&[0]);
        nested.apart = true;
        nested.settle(&mut stats, 5000, true);
        assert_eq!(stats.commands[0].micros, 6000);
        assert!(!nested.apart);
    }
}
