//! Time: the event queue, and each node's clocks.
//!
//! World time is in microseconds since the start of the world. Nodes cannot read it: each has a monotonic clock that
//! drifts, and a wall clock that is skewed, jumps and may stand still.

use reprise_engine::Now;
use std::cmp::Ordering;
use std::collections::{BinaryHeap, VecDeque};

/// Microseconds since the start of the world.
pub type Micros = u64;

/// One millisecond of world time.
pub const MS: Micros = 1_000;
/// One second of world time.
pub const SEC: Micros = 1_000_000;

/// The Unix time, in microseconds, at which every world begins.
const WORLD_EPOCH_US: u64 = 1_700_000_000_000_000;

/// Events ordered by time, and by order of scheduling where times are equal.
#[derive(Debug)]
pub(crate) struct Queue<E> {
    heap: BinaryHeap<Entry<E>>,
    next_seq: u64,
}

#[derive(Debug)]
struct Entry<E> {
    at: Micros,
    seq: u64,
    event: E,
}

impl<E> PartialEq for Entry<E> {
    fn eq(&self, other: &Self) -> bool {
        self.seq == other.seq
    }
}

impl<E> Eq for Entry<E> {}

impl<E> PartialOrd for Entry<E> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<E> Ord for Entry<E> {
    fn cmp(&self, other: &Self) -> Ordering {
        // `BinaryHeap` pops its greatest element: the earliest must be the greatest.
        (other.at, other.seq).cmp(&(self.at, self.seq))
    }
}

impl<E> Default for Queue<E> {
    fn default() -> Self {
        Queue {
            heap: BinaryHeap::new(),
            next_seq: 0,
        }
    }
}

impl<E> Queue<E> {
    /// Schedules an event.
    pub(crate) fn push(&mut self, at: Micros, event: E) {
        self.heap.push(Entry {
            at,
            seq: self.next_seq,
            event,
        });
        self.next_seq += 1;
    }

    /// Removes the earliest event, with its time.
    pub(crate) fn pop(&mut self) -> Option<(Micros, E)> {
        self.heap.pop().map(|entry| (entry.at, entry.event))
    }
}

/// A node's clocks (CLK-1 to CLK-4). The monotonic clock drifts, and stops with its machine; the wall clock also jumps and stops.
#[derive(Clone, Debug, Default)]
pub struct NodeClock {
    drift_ppm: i64,
    wall_offset_us: i64,
    frozen_wall_us: Option<u64>,
    /// When the machine was last suspended, and for how long before that.
    suspension: (Micros, Micros),
    suspended_us: u64,
}

impl NodeClock {
    /// Clocks with an initial error of `skew_us`, which gain `drift_ppm` microseconds a second.
    pub fn new(skew_us: i64, drift_ppm: i64) -> NodeClock {
        NodeClock {
            drift_ppm,
            wall_offset_us: skew_us,
            ..NodeClock::default()
        }
    }

    /// What the node's clocks show at a world time.
    pub fn now(&self, world: Micros) -> Now {
        let (from, until) = self.suspension;
        let asleep_us = self.suspended_us + (world.clamp(from, until) - from);
        let mono_us = self.mono(world.saturating_sub(asleep_us));
        let wall = WORLD_EPOCH_US
            .wrapping_add(mono_us + asleep_us)
            .saturating_add_signed(self.wall_offset_us);
        Now {
            mono_us,
            unix_us: self.frozen_wall_us.unwrap_or(wall),
        }
    }

    /// The earliest world time at which the monotonic clock shows at least `mono_us`.
    pub(crate) fn world_at(&self, mono_us: u64) -> Micros {
        let rate = (1_000_000 + self.drift_ppm) as u64;
        let rest = (mono_us % rate * SEC).div_ceil(rate);
        let asleep_us = self.suspended_us + (self.suspension.1 - self.suspension.0);
        ((mono_us / rate).saturating_mul(SEC)).saturating_add(rest + asleep_us)
    }

    /// Stops the monotonic clock for a time. The last such time must be over.
    pub(crate) fn suspend(&mut self, world: Micros, for_us: u64) {
        self.suspended_us += self.suspension.1 - self.suspension.0;
        self.suspension = (world, world + for_us);
    }

    /// Whether the wall clock stands still.
    #[allow(dead_code, reason = "only a planted bug calls it")]
    pub(crate) fn is_frozen(&self) -> bool {
        self.frozen_wall_us.is_some()
    }

    /// Sets the wall clock forward or back.
    pub(crate) fn jump(&mut self, by_us: i64) {
        self.wall_offset_us = self.wall_offset_us.saturating_add(by_us);
    }

    /// Stops the wall clock, or continues it at the right time.
    pub(crate) fn freeze(&mut self, world: Micros, frozen: bool) {
        self.frozen_wall_us = frozen.then(|| self.now(world).unix_us);
    }

    /// Ends a freeze. Skew remains: correcting it would be another jump.
    pub(crate) fn heal(&mut self) {
        self.frozen_wall_us = None;
    }

    fn mono(&self, world: Micros) -> u64 {
        let rate = (1_000_000 + self.drift_ppm) as u64;
        world / SEC * rate + world % SEC * rate / SEC
    }
}

/// When a process was active, and when it was not: paused, or too slow to finish a turn.
///
/// Durability guarantees in seconds (`appendfsync everysec`) count only the time in which the process was active.
#[derive(Clone, Debug, Default)]
pub struct ActiveTime {
    last: Micros,
    gaps: VecDeque<(Micros, Micros)>,
}

impl ActiveTime {
    /// An idle process runs its cron ten times a second; with a longer gap it was not active.
    const LONGEST_STEP: Micros = 300 * MS;

    /// Starts with the process.
    pub(crate) fn begin(now: Micros) -> ActiveTime {
        ActiveTime {
            last: now,
            gaps: VecDeque::new(),
        }
    }

    /// Records that the process is active now.
    pub fn mark(&mut self, now: Micros) {
        if now > self.last + Self::LONGEST_STEP {
            self.gaps.push_back((self.last, now));
        }
        while self
            .gaps
            .front()
            .is_some_and(|&(_, until)| until + 60 * SEC < now)
        {
            self.gaps.pop_front();
        }
        self.last = now;
    }

    /// The latest time from which the process was active for `span` until `now`.
    pub(crate) fn ran_since(&self, now: Micros, span: Micros) -> Micros {
        let standing = (now > self.last + Self::LONGEST_STEP).then_some((self.last, now));
        let (mut at, mut left) = (now, span);
        for (from, until) in self.gaps.iter().copied().chain(standing).rev() {
            if from >= at {
                continue;
            }
            let ran = at.saturating_sub(until);
            if ran >= left {
                break;
            }
            (at, left) = (from, left - ran);
        }
        at.saturating_sub(left)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn events_at_the_same_time_keep_their_order() {
        let mut queue = Queue::default();
        for (at, name) in [(5, 'c'), (1, 'a'), (5, 'd'), (1, 'b'), (9, 'e')] {
            queue.push(at, name);
        }
        let order: String = std::iter::from_fn(|| queue.pop().map(|(_, name)| name)).collect();
        assert_eq!(order, "abcde");
    }

    #[test]
    fn frozen_wall_clock_does_not_stop_the_monotonic_clock() {
        let mut clock = NodeClock::new(2_000, 0);
        clock.freeze(1_000, true);
        let (a, b) = (clock.now(1_000), clock.now(9_000));
        assert_eq!(a.unix_us, b.unix_us);
        assert_eq!(b.mono_us - a.mono_us, 8_000);
        clock.freeze(9_000, false);
        assert_eq!(clock.now(9_000).unix_us, WORLD_EPOCH_US + 9_000 + 2_000);
        clock.jump(-5_000_000);
        assert!(clock.now(9_000).unix_us < a.unix_us);
    }

    proptest! {
        #[test]
        fn world_time_of_a_deadline_is_exact(drift in -500i64..=500, mono in 0u64..1 << 50) {
            let clock = NodeClock::new(0, drift);
            let world = clock.world_at(mono);
            prop_assert!(clock.now(world).mono_us >= mono);
            prop_assert!(world == 0 || clock.now(world - 1).mono_us < mono);
        }
    }

    #[test]
    fn pauses_do_not_count_as_active_time() {
        let mut ran = ActiveTime::begin(0);
        for at in (0..=2_000).step_by(100) {
            ran.mark(at * MS);
        }
        assert_eq!(ran.ran_since(2 * SEC, SEC), SEC);
        assert_eq!(ran.ran_since(2 * SEC, 9 * SEC), 0);
        // Paused from 2 s to 7 s; asked during the pause and after it.
        assert_eq!(ran.ran_since(5 * SEC, SEC), SEC);
        ran.mark(7 * SEC);
        ran.mark(7 * SEC + 200 * MS);
        assert_eq!(ran.ran_since(7 * SEC + 200 * MS, SEC), SEC + 200 * MS);
        assert_eq!(
            ran.ran_since(7 * SEC + 200 * MS, 100 * MS),
            7 * SEC + 100 * MS
        );
        assert_eq!(ran.ran_since(SEC, 500 * MS), 500 * MS);
    }
}
