//! The time that a group adds to its timeouts for a very large request.
//!
//! One command cannot be interrupted. The leader copies it to its journal, then the followers copy it to their data and
//! journals, and each is silent meanwhile. The commit waits for the network and the disks, too. But such a request takes many
//! turns to arrive, so the member that receives it can warn the others in its status.

/// The bytes of a request for each second of slack. Smaller requests get none.
const BYTES_PER_SECOND: u64 = 16 << 20;

/// The most slack, in seconds: that of a request which fills the default `client-query-buffer-limit`.
const LONGEST_S: u64 = 64;

/// The slack that this member's own clients need.
#[derive(Debug, Default)]
pub(crate) struct Slack {
    seconds: u64,
    /// In monotonic microseconds.
    until_us: u64,
}

impl Slack {
    /// A request has grown to this size. True if that needs more slack than there was.
    pub(crate) fn note_request(&mut self, now_us: u64, bytes: u64) -> bool {
        let (before, needed) = (self.seconds(now_us), bytes / BYTES_PER_SECOND);
        // A smaller request does not prolong the slack of a larger one.
        let until_us = now_us + in_us(needed);
        if until_us > self.until_us {
            (self.seconds, self.until_us) = (needed, until_us);
        }
        self.seconds(now_us) > before
    }

    /// Lets the present slack begin anew; false if there is none.
    pub(crate) fn renew(&mut self, now_us: u64) -> bool {
        let is_running = now_us < self.until_us;
        if is_running {
            self.until_us = now_us + in_us(self.seconds);
        }
        is_running
    }

    pub(crate) fn seconds(&self, now_us: u64) -> u64 {
        match now_us < self.until_us {
            true => self.seconds,
            false => 0,
        }
    }
}

/// A size that the request stays below which has caused a slack of these microseconds; 0 without a slack.
pub(crate) fn request_bytes(slack_us: u64) -> u64 {
    match slack_us / in_us(1) {
        0 => 0,
        seconds => (seconds + 1) * BYTES_PER_SECOND,
    }
}

/// What a slack of these seconds adds to a timeout, in microseconds.
pub(crate) fn in_us(seconds: u64) -> u64 {
    seconds.min(LONGEST_S) * 1_000_000
}
