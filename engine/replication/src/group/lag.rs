//! Whether a member's disk keeps up, and whether it has lately.

/// For how many command timeouts a disk that was late counts as slow. Without that memory, members with slow disks would take
/// turns as candidates: each seems sound as soon as its last sync has ended.
const REMEMBERED_TIMEOUTS: u64 = 5;

/// How long data has waited for the disk. Times are monotonic microseconds.
#[derive(Debug, Default)]
pub(crate) struct Lag {
    /// The offset that the disk is to reach next, and since when the oldest data before it has waited.
    awaited: Option<(u64, u64)>,
    /// Since when data beyond that offset has waited.
    queued_since_us: Option<u64>,
    slow_until_us: u64,
}

impl Lag {
    /// Notes which offset the disk is to reach next, if anything waits for that, and where the data ends.
    pub(crate) fn update(&mut self, now_us: u64, awaited: Option<u64>, end: u64) {
        if self.awaited.map(|(offset, _)| offset) != awaited {
            let since_us = self.queued_since_us.take().unwrap_or(now_us);
            self.awaited = awaited.map(|offset| (offset, since_us));
        }
        if awaited.is_some_and(|offset| end > offset) {
            self.queued_since_us.get_or_insert(now_us);
        }
    }

    /// Whether data, or the member's file that is being saved since then, has waited for the timeout. That is remembered.
    pub(crate) fn check(
        &mut self,
        now_us: u64,
        saving_since_us: Option<u64>,
        timeout_us: u64,
    ) -> bool {
        let waits = [self.awaited.map(|(_, since_us)| since_us), saving_since_us];
        let is_late = (waits.into_iter().flatten()).any(|since_us| now_us >= since_us + timeout_us);
        if is_late {
            self.slow_until_us = now_us + REMEMBERED_TIMEOUTS * timeout_us;
        }
        is_late
    }

    /// Whether the disk is late, or was a short while ago.
    pub(crate) fn is_recent(&self, now_us: u64) -> bool {
        now_us < self.slow_until_us
    }
}
