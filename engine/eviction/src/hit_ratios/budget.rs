//! Keeps the estimate's work below a hundredth of one processor, by choosing the size of the sample.

/// The units of work allowed in a second. A unit is one use of a sampled key, or its insertion into one miniature,
/// and takes some 150 nanoseconds.
const UNITS_PER_S: f64 = 30_000.0;

/// The further units allowed after a quiet time, and after the sample has shrunk.
const BURST: f64 = 100_000.0;
const AFTER_SHRINKING: f64 = 3000.0;

/// The sample may grow after a period of this length in which keys were used, and twice the work would have been well within the
/// budget.
const QUIET_US: u64 = 10_000_000;
const QUIET_UNITS: f64 = 0.4 * UNITS_PER_S * (QUIET_US / 1_000_000) as f64;

/// What should become of the sample.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Shrink,
    Keep,
    MayDouble,
}

/// A token bucket.
#[derive(Debug)]
pub(super) struct Budget {
    tokens: f64,
    /// When the tokens were last counted, in monotonic microseconds.
    counted_us: u64,
    /// When the present period began, and the units in it.
    period: (u64, f64),
    /// Whether the server has used any key in this period.
    was_busy: bool,
}

impl Budget {
    pub(crate) fn new() -> Budget {
        Budget {
            tokens: BURST,
            counted_us: 0,
            period: (0, 0.0),
            was_busy: false,
        }
    }

    /// Counts the work since the last call. `is_busy`: keys were read meanwhile, if only outside of the sample.
    pub(crate) fn spend(&mut self, units: usize, is_busy: bool, now_us: u64) -> Verdict {
        self.was_busy |= is_busy;
        let elapsed_s = now_us.saturating_sub(self.counted_us) as f64 / 1e6;
        self.tokens = (self.tokens + elapsed_s * UNITS_PER_S).min(BURST) - units as f64;
        self.counted_us = now_us;
        self.period.1 += units as f64;
        if self.tokens < 0.0 {
            (self.tokens, self.period) = (AFTER_SHRINKING, (now_us, 0.0));
            return Verdict::Shrink;
        }
        if now_us < self.period.0 + QUIET_US {
            return Verdict::Keep;
        }
        let (_, units) = core::mem::replace(&mut self.period, (now_us, 0.0));
        match core::mem::take(&mut self.was_busy) && units < QUIET_UNITS {
            true => Verdict::MayDouble,
            false => Verdict::Keep,
        }
    }
}
