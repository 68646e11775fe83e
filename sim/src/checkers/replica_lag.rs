//! R9: with `min-replicas-to-write`, a primary refuses writes when too few replicas have spoken within `min-replicas-max-lag`.
//!
//! As in Redis, connections count, and one that has just been synchronised has no lag.

use crate::network::EndRef;
use crate::time::{MS, Micros, SEC};
use std::ops::Range;

/// What a replica has sent may wait so long behind a script.
const SLACK_US: Micros = 600 * MS;

/// When one process has last heard from its replicas.
#[derive(Debug)]
pub(crate) struct ReplicaLag {
    needed: usize,
    /// For how long a replica counts after it has spoken.
    counts_us: Micros,
    /// The connections that spoke last, if they are known, and when; the latest first. At most `needed`.
    heard: Vec<(Option<EndRef>, Micros)>,
    /// From when on too few count, unless more speak.
    enough_until: Micros,
}

impl ReplicaLag {
    /// For a process that starts now with these values of the two directives.
    pub(crate) fn new(needed: usize, max_lag_s: u64, now: Micros) -> ReplicaLag {
        ReplicaLag {
            needed,
            // (Lag is counted in whole seconds.)
            counts_us: (max_lag_s + 1) * SEC + SLACK_US,
            heard: Vec::new(),
            enough_until: now,
        }
    }

    /// Whether a line of its log says that a replica has been synchronised.
    pub(crate) fn is_new_replica(line: &str) -> bool {
        line.starts_with("Synchronization with replica")
            || line.starts_with("Partial resynchronization request from")
    }

    /// Notes that the primary has heard from a replica in a turn. Returns the time before, in which it had too few.
    pub(crate) fn on_heard(&mut self, end: Option<EndRef>, turn: Range<Micros>) -> Range<Micros> {
        let lacked = self.lacks_until(turn.start);
        self.heard
            .retain(|(known, _)| end.is_none() || *known != end);
        self.heard.insert(0, (end, turn.end));
        self.heard.truncate(self.needed);
        let last_needed = self.heard.get(self.needed - 1);
        self.enough_until = turn
            .start
            .max(last_needed.map_or(0, |(_, at)| at + self.counts_us));
        lacked
    }

    /// The time until now in which it has had too few replicas; empty if it has enough.
    pub(crate) fn lacks_until(&self, now: Micros) -> Range<Micros> {
        self.enough_until..now
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::ConnRef;

    #[test]
    fn each_connection_counts_once_and_for_the_allowed_lag() {
        let mut lag = ReplicaLag::new(2, 1, 0);
        let mut hear = |index, s: u64| {
            let conn = ConnRef::for_test(index);
            lag.on_heard(Some(EndRef { conn, side: 1 }), s * SEC..s * SEC)
        };
        assert_eq!(hear(0, 1), 0..SEC);
        assert_eq!(hear(0, 2), SEC..2 * SEC);
        assert_eq!(hear(1, 3), 2 * SEC..3 * SEC);
        assert!(hear(1, 4).is_empty());
        assert_eq!(hear(1, 6), 4 * SEC + SLACK_US..6 * SEC);
    }
}
