//! `rdb-key-save-delay` and `key-load-delay`: they slow saving and loading down, so that tests can act in between.

use crate::face::Now;

/// Delays saving or loading by a time per key, without blocking clients.
#[derive(Debug, Default)]
pub(crate) struct KeyDelay {
    /// When the next key may be processed, in nanoseconds of the monotonic clock.
    next_ns: u64,
}

impl KeyDelay {
    /// Whether the next key has to wait. `delay` is the directive's value: microseconds per key or, if negative, keys
    /// per microsecond. Zero means no delay.
    pub(crate) fn must_wait(&self, now: Now, delay: i32) -> bool {
        delay != 0 && now.mono_us < self.next_us()
    }

    /// Adds the delay for `keys` keys that were processed.
    pub(crate) fn charge(&mut self, now: Now, delay: i32, keys: u64) {
        let amount = u64::from(delay.unsigned_abs());
        let delay_ns = match delay {
            0 => 0,
            1.. => keys.saturating_mul(amount * 1000),
            _ => keys.saturating_mul(1000) / amount,
        };
        // Kept in nanoseconds, so that delays below a microsecond add up.
        self.next_ns = self
            .next_ns
            .max(now.mono_us.saturating_mul(1000))
            .saturating_add(delay_ns);
    }

    /// When the next key may be processed, in monotonic microseconds.
    pub(crate) fn next_us(&self) -> u64 {
        self.next_ns / 1000
    }
}
