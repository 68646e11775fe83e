//! Makes writes wait while what they leave behind would take the process beyond `maxmemory` and its headroom: the journal
//! that the disk has not taken yet, and the old content of values that a snapshot or a long command still needs.
//!
//! Both go by themselves, so nothing is evicted or refused for them. Reads go on, and the connections of clients that wait
//! are not read.
//!
//! Waste that does not go by itself [lowers the limit](crate::state::waste) instead.

use alloc::format;

use super::Engine;
use crate::data::allowance::margin;
use crate::exec::evict;
use crate::exec::parts::Conditions;
use crate::face::{LogLevel, WasteReport};
use crate::state::waste::Level;

impl Engine {
    /// Decides whether writes wait in the next turn.
    #[inline]
    pub(super) fn update_backpressure(&mut self) {
        if let Some((report, level)) = self.parts.waste.unseen.take() {
            self.bound_waste(report, level);
        }
        let must_wait = self.parts.config.maxmemory > 0
            && (self.disk_is_behind() | self.keeps_too_much_old_content());
        if must_wait != self.parts.is(Conditions::BACKPRESSURE) {
            self.parts.set(Conditions::BACKPRESSURE, must_wait);
            if !must_wait {
                self.parts.update_pause();
            }
        }
    }

    /// What follows from a report if eviction does not keep the process within its headroom.
    fn bound_waste(&mut self, report: WasteReport, level: Level) {
        let keeps_old = self.snapshot_under_way() || self.has_long_command();
        let parts = &mut self.parts;
        let limit = if evict::follows_primary(parts) {
            0
        } else {
            parts.config.maxmemory
        };
        let was_lowered = parts.waste.lowered(limit) < limit;
        (parts.waste).note_old_content(report, (limit, margin(limit)), level, keeps_old);
        parts.waste.lower_if_exceeded(report, limit, level);
        let lowered = parts.waste.lowered(limit);
        if lowered < limit && !was_lowered {
            let text = format!(
                "The process holds {} bytes, more than 'maxmemory' and its headroom, and defragmentation has not returned \
                 them. While that lasts, the data may use at most {lowered} bytes. Check that 'activedefrag' is on, raise \
                 maxmemory, or restart the server",
                level.held
            );
            parts.log(LogLevel::Warning, text);
        }
    }

    /// Whether a replica should not read its primary's stream now. It does while it writes its first base, which may take
    /// longer than the primary waits.
    pub(super) fn replica_waits_for_memory(&self) -> bool {
        self.parts.is(Conditions::BACKPRESSURE) && !self.parts.persistence.writes_first_base()
    }

    /// (If the disk fails, writes are refused instead.)
    fn disk_is_behind(&self) -> bool {
        let parts = &self.parts;
        let unwritten = |from| parts.keyspace.journal.end().saturating_sub(from);
        parts.persistence.needed_from().map_or(0, unwritten) > margin(parts.config.maxmemory)
            && !parts.is(Conditions::DISK_ERROR)
    }

    /// The store counts what a snapshot keeps of small values. Which pieces of large ones were copied shows only in the
    /// runtime's reports.
    fn keeps_too_much_old_content(&mut self) -> bool {
        let (has_snapshot, parts) = (self.snapshot_under_way(), &mut self.parts);
        let long_commands = parts.long.queue.len();
        let before = core::mem::replace(&mut parts.waste.long_commands, long_commands);
        // Writers get a turn after each long command, or a series of those could keep them out.
        parts.waste.is_crowded &= has_snapshot || long_commands >= before.max(1);
        let (limit, kept) = (
            parts.config.maxmemory,
            parts.keyspace.store.kept_for_walk_bytes() as u64,
        );
        parts.waste.is_crowded
            || kept > margin(limit)
                && evict::used(parts) + kept > limit.saturating_add(margin(limit))
    }
}
