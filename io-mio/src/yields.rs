//! Decides when the poll loop yields its CPU between the steps of long work, such as a snapshot.
//!
//! The loop never sleeps during such work. So a thread that wakes up on the same CPU, such as a client that has got its
//! reply, would wait for the end of the loop's time slice: a millisecond or more. After a yield it runs at once.
//!
//! But a thread that never sleeps either keeps the CPU for a whole slice after each yield, and the work would all but
//! stop. So long yields may take only a small share of the time.

/// Microseconds from one yield to the next. One after each of the shortest steps would add a fifth to their time.
const INTERVAL_US: u64 = 30;

/// A yield is long if it takes this many microseconds.
const LONG_US: u64 = 500;

/// Long yields may take the elapsed time divided by this.
const PARTS: u64 = 64;

/// Long yields may exceed their share by this many microseconds: a single one does not mean that the CPU is contended.
const BURST_US: u64 = 5000;

/// Decides when the poll loop yields its CPU between the steps of long work.
#[derive(Default)]
pub(crate) struct Yields {
    /// When the last yield ended, in monotonic microseconds.
    last_us: u64,
    /// When the long yields so far will be within their share.
    paid_off_us: u64,
}

impl Yields {
    /// Whether the loop should yield now.
    pub(crate) fn is_due(&self, now_us: u64) -> bool {
        now_us >= self.last_us + INTERVAL_US && self.paid_off_us <= now_us + BURST_US * PARTS
    }

    /// Notes a yield that lasted from one time to the other.
    pub(crate) fn note(&mut self, from_us: u64, until_us: u64) {
        self.last_us = until_us;
        // A process that was stopped for a minute must not pay for an hour.
        let took_us = (until_us - from_us).min(2 * BURST_US);
        if took_us >= LONG_US {
            self.paid_off_us = self.paid_off_us.max(from_us) + took_us * PARTS;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STEPS: u64 = 100_000;
    const STEP_US: u64 = 100;

    /// Long work in which a yield after each step would take so long. Returns the steps without a yield, and the time
    /// of all yields.
    fn work(yield_us: impl Fn(u64) -> u64) -> (u64, u64) {
        let (mut yields, mut now_us, mut refused) = (Yields::default(), 0, 0);
        for step in 0..STEPS {
            now_us += STEP_US;
            if yields.is_due(now_us) {
                yields.note(now_us, now_us + yield_us(step));
                now_us += yield_us(step);
            } else {
                refused += 1;
            }
        }
        (refused, now_us - STEPS * STEP_US)
    }

    #[test]
    fn threads_that_soon_sleep_again_always_get_the_cpu() {
        assert_eq!(work(|_| 300).0, 0);
    }

    #[test]
    fn short_steps_share_a_yield() {
        let mut yields = Yields::default();
        yields.note(100, 102);
        assert_eq!([110, 140].map(|at_us| yields.is_due(at_us)), [false, true]);
    }

    #[test]
    fn rare_long_yields_change_nothing() {
        assert_eq!(work(|step| if step % 3000 == 0 { 4000 } else { 1 }).0, 0);
    }

    #[test]
    fn a_thread_that_never_sleeps_gets_little_from_yields() {
        let (_, lost_us) = work(|_| 3000);
        assert!(lost_us < STEPS * STEP_US / 50, "{lost_us}");
    }

    #[test]
    fn yields_resume_within_a_second_after_the_process_was_stopped() {
        let mut yields = Yields::default();
        yields.note(0, 60_000_000);
        assert!(yields.is_due(61_000_000));
    }

    #[test]
    fn yields_resume_when_the_cpu_is_free_again() {
        let (refused, _) = work(|step| if step < 10_000 { 3000 } else { 1 });
        assert!((9000..13_000).contains(&refused), "{refused}");
    }
}
