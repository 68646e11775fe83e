//! The memory of all clients, and which one uses the most: for `maxmemory-clients`, and as a part of `maxmemory`.
//!
//! Tracked only while such a limit is set. A session's entry is updated whenever its output, its incomplete request
//! or its other data has changed; [`super::Session::memory`] takes constant time.

use alloc::collections::BTreeSet;

/// A client with more than this many bytes of unread replies has a *backlog*, until it has less memory than
/// `BACKLOG_END_BYTES`.
pub const BACKLOG_BYTES: usize = 12 << 20;
const BACKLOG_END_BYTES: usize = 1 << 20;

/// The total memory, and the clients that can be evicted, by memory.
#[derive(Debug, Default)]
pub(super) struct Weights {
    pub on: bool,
    /// No client has to be evicted, so `order` stays empty: it would change with each request.
    pub is_total_only: bool,
    total: u64,
    /// The part of `total` of clients that have a backlog.
    backlog_total: u64,
    /// Memory in bytes and client id.
    order: BTreeSet<(usize, u64)>,
}

/// A session's memory, as last tracked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Weight {
    bytes: usize,
    /// Whether the session is in `order`.
    ordered: bool,
    /// `bytes` if the client has a backlog, and else 0.
    backlog_bytes: usize,
}

impl Weight {
    /// Memory in bytes.
    pub(crate) fn bytes(self) -> u64 {
        self.bytes as u64
    }
}

impl Weights {
    /// Removes a session's entry.
    pub(crate) fn remove(&mut self, id: u64, weight: &mut Weight) {
        self.total -= weight.bytes as u64;
        self.backlog_total -= weight.backlog_bytes as u64;
        if weight.ordered {
            self.order.remove(&(weight.bytes, id));
        }
        *weight = Weight::default();
    }

    /// Replaces a session's entry. `is_behind` tells whether a backlog begins.
    #[inline]
    pub(crate) fn update(
        &mut self,
        (id, weight): (u64, &mut Weight),
        (bytes, evictable): (usize, bool),
        is_behind: impl FnOnce() -> bool,
    ) {
        let had_backlog = weight.backlog_bytes > 0;
        self.set(id, weight, bytes, evictable);
        if had_backlog || bytes > BACKLOG_BYTES {
            let has_backlog = bytes > BACKLOG_END_BYTES && (had_backlog || is_behind());
            self.backlog_total -= weight.backlog_bytes as u64;
            weight.backlog_bytes = if has_backlog { bytes } else { 0 };
            self.backlog_total += weight.backlog_bytes as u64;
        }
    }

    #[inline]
    fn set(&mut self, id: u64, weight: &mut Weight, bytes: usize, evictable: bool) {
        if self.is_total_only && !weight.ordered {
            self.total = self.total - weight.bytes as u64 + bytes as u64;
            weight.bytes = bytes;
        } else {
            self.set_in_order(id, weight, bytes, evictable);
        }
    }

    #[cold]
    fn set_in_order(&mut self, id: u64, weight: &mut Weight, bytes: usize, evictable: bool) {
        let new = Weight {
            bytes,
            ordered: evictable && !self.is_total_only,
            backlog_bytes: 0,
        };
        if *weight == new {
            return;
        }
        self.remove(id, weight);
        self.total += bytes as u64;
        if new.ordered {
            self.order.insert((bytes, id));
        }
        *weight = new;
    }

    pub(crate) fn backlog_total(&self) -> u64 {
        self.backlog_total
    }

    /// The total in bytes.
    pub(crate) fn total(&self) -> u64 {
        self.total
    }

    /// The client that uses the most memory, among those that can be evicted.
    pub(crate) fn heaviest(&self) -> Option<u64> {
        self.order.last().map(|&(_, id)| id)
    }
}
