//! Leases: a member that has heard its leader votes for nobody else for a while, so the leader may answer reads alone.
//!
//! The member counts that while from when it has heard a status, and the leader a shorter one from when it has sent it.
//! That is safe unless one's clock runs a quarter faster than the other's.

use reprise_base::Now;

/// No lease is longer, in microseconds, whatever the configuration. A member that has started waits so long before it votes.
pub(crate) const LONGEST_US: u64 = 1_000_000;

/// Unix time has jumped if it has gained this many microseconds on the monotonic clock between two readings.
const JUMP_US: i128 = 10_000;

/// The part of a lease of this length on which its holder relies.
pub(crate) fn usable(length_us: u64) -> u64 {
    length_us / 5 * 4
}

/// The time of a lease's holder: monotonic time, and all jumps ahead of Unix time.
///
/// A monotonic clock stands still while its machine is suspended. Unix time shows the gap afterwards.
#[derive(Debug)]
pub(crate) struct Clock {
    ahead_us: u64,
    /// Unix time less monotonic time, at the last reading.
    difference_us: i128,
}

fn difference(now: Now) -> i128 {
    i128::from(now.unix_us) - i128::from(now.mono_us)
}

impl Clock {
    pub(crate) fn new(now: Now) -> Clock {
        Clock {
            ahead_us: 0,
            difference_us: difference(now),
        }
    }

    pub(crate) fn read(&self, now: Now) -> u64 {
        let gain = difference(now) - self.difference_us;
        // A longer jump ends no more leases.
        let jump = (gain > JUMP_US).then(|| gain.min(LONGEST_US.into()) as u64);
        now.mono_us + self.ahead_us + jump.unwrap_or(0)
    }

    /// Makes a jump last, also if Unix time is set back again.
    pub(crate) fn update(&mut self, now: Now) {
        self.ahead_us = self.read(now) - now.mono_us;
        self.difference_us = difference(now);
    }
}
