//! S6: a Sentinel that has stood still finds nobody down and drives no failover for the next 30 seconds (TILT).

use super::{Invariant, Violation};
use crate::time::{MS, Micros};
use std::ops::Range;

/// A little more than the pause that begins TILT, and a little less than its duration.
const PAUSE_US: Micros = 2_010 * MS;
const TILT_US: Micros = 29_900 * MS;

/// The events that need timers that can be trusted.
const EVENTS: [&str; 4] = ["+sdown", "+odown", "+try-failover", "+selected-slave"];

/// Follows the turns of one process.
#[derive(Debug, Default)]
pub(crate) struct Tilt {
    last_turn: Option<Micros>,
    until: Micros,
}

impl Tilt {
    /// Notes that the Sentinel has run during this time.
    pub(crate) fn on_turn(&mut self, turn: Range<Micros>) {
        if (self.last_turn.replace(turn.end)).is_some_and(|last| turn.start > last + PAUSE_US) {
            self.until = turn.start + TILT_US;
        }
    }

    /// Checks a line of its log.
    pub(crate) fn on_log(&self, node: u16, at: Micros, line: &str) -> Option<Violation> {
        (at < self.until && EVENTS.iter().any(|event| line.starts_with(event))).then(|| {
            let ms = (at + TILT_US - self.until) / MS;
            let text = format!("n{node} stood still until {ms} ms ago, and now reports {line}");
            Violation::new(Invariant::Tilt, at, text)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::SEC;

    #[test]
    fn only_a_long_pause_forbids_verdicts_and_only_for_a_time() {
        let holds = |pause_s: u64, at_s: u64, line| {
            let mut tilt = Tilt::default();
            for s in [5, 5 + pause_s] {
                tilt.on_turn(s * SEC..s * SEC);
            }
            tilt.on_log(4, at_s * SEC, line).is_none()
        };
        assert!(holds(1, 20, "+sdown master"));
        assert!(!holds(3, 20, "+sdown master"));
        assert!(holds(3, 20, "+switch-master"));
        assert!(holds(3, 40, "+sdown master"));
    }
}
