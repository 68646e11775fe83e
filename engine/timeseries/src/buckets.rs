//! Divides time into buckets of equal length.

/// A way to divide time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Buckets {
    /// From 1 to `i64::MAX` milliseconds.
    pub duration: u64,
    /// A time at which a bucket begins.
    pub alignment: u64,
}

/// One bucket. The first may be shorter than the others: it begins at 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Bucket {
    pub start: u64,
    /// The start of the next one.
    pub end: u64,
}

impl Buckets {
    /// The bucket that has this time.
    #[inline]
    pub(crate) fn of(self, time: u64) -> Bucket {
        let (within, first) = (time % self.duration, self.alignment % self.duration);
        let elapsed = (within.checked_sub(first)).unwrap_or_else(|| within + self.duration - first);
        Bucket {
            start: time.saturating_sub(elapsed),
            end: time.saturating_add(self.duration - elapsed),
        }
    }
}

impl Bucket {
    #[inline]
    pub(crate) fn contains(self, time: u64) -> bool {
        (self.start..self.end).contains(&time)
    }
}
