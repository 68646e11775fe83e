//! Makes writes wait while what they leave behind would take the process beyond `maxmemory` and its headroom: the journal
//! that the disk has not taken yet, and the old content of values that a snapshot or a long command still needs.
//!
//! Both go by themselves, so nothing is evicted or refused for them. Reads go on. The connections of clients that wait are
//! not read, nor is a replica's link to its primary.
//!
//! Writes also wait while they would take the disk space that a rewrite of the append-only file needs.
//!
//! Waste that does not go by itself [lowers the limit](crate::features::memory::state::waste) instead.

use alloc::format;

use crate::data::allowance::margin;
use crate::engine::Engine;
use crate::executor::server_state::Conditions;
use crate::face::{LogLevel, WasteReport};
use crate::features::memory::evict::MemoryUse;
use crate::features::memory::state::waste::Level;
use crate::features::memory::{evict, unread_replies};
use crate::features::persistence::driver::snapshot::Reader;

/// Writes wait at most this many microseconds in a row for a snapshot that replicas read.
const WAIT_FOR_REPLICAS_US: u64 = 2_000_000;

impl Engine {
    /// Decides whether writes wait in the next turn.
    #[inline]
    pub(crate) fn update_backpressure(&mut self) {
        if let Some((report, level)) = self.state.waste.unseen.take() {
            self.bound_waste(report, level);
        }
        unread_replies::retry_long_reads(&mut self.state.long, &mut self.state.sessions, self.now);
        let is_limited = self.state.config.maxmemory > 0;
        let keeps_too_much = is_limited && self.keeps_too_much_old_content();
        match keeps_too_much && self.snapshot_reader() == Some(Reader::Replicas) {
            true => self.limit_wait_for_replicas(),
            false => self.state.waste.waits_for_replicas_since_us = None,
        }
        // (No rewrite can begin before a suspended script or transaction has ended.)
        let lacks_room = self.state.persistence.lacks_room() && !self.state.suspended.owns_data();
        let must_wait = keeps_too_much || lacks_room || is_limited && self.disk_is_behind();
        if must_wait != self.state.is(Conditions::BACKPRESSURE) {
            self.state.set(Conditions::BACKPRESSURE, must_wait);
            if !must_wait {
                self.state.update_pause();
            }
        }
    }

    /// Gives up a full synchronisation for which writes have waited too long: its pace is that of another host.
    fn limit_wait_for_replicas(&mut self) {
        let (now, state) = (self.now, &mut self.state);
        let since_us = *(state.waste.waits_for_replicas_since_us).get_or_insert(now.mono_us);
        if now.mono_us.saturating_sub(since_us) < WAIT_FOR_REPLICAS_US {
            return;
        }
        let text = "Giving up a full synchronisation: its replica reads so slowly that the old values kept for it exceed \
                    'maxmemory', and writes had to wait. Check that replica and its network, or raise maxmemory";
        state.log(LogLevel::Warning, text);
        (state.replication).snapshot_ended(now, &mut state.keyspace.journal, false);
        self.cancel_snapshot(Reader::Replicas);
    }

    /// What follows from a report if eviction does not keep the process within its headroom.
    fn bound_waste(&mut self, report: WasteReport, level: Level) {
        let keeps_old = self.snapshot_under_way() || self.has_long_command();
        let state = &mut self.state;
        let limit = if evict::follows_primary(&state.config, state.conditions) {
            0
        } else {
            state.config.maxmemory
        };
        let was_lowered = state.waste.lowered(limit) < limit;
        (state.waste).note_old_content(report, (limit, margin(limit)), level, keeps_old);
        state.waste.lower_if_exceeded(report, limit, level);
        let lowered = state.waste.lowered(limit);
        if lowered < limit && !was_lowered {
            let text = format!(
                "The process holds {} bytes, more than 'maxmemory' and its headroom, and defragmentation has not returned \
                 them. While that lasts, the data may use at most {lowered} bytes. Check that 'activedefrag' is on, raise \
                 maxmemory, or restart the server",
                level.held
            );
            state.log(LogLevel::Warning, text);
        }
    }

    /// (If the disk fails, writes are refused instead.)
    fn disk_is_behind(&self) -> bool {
        self.state.has_long_unwritten_journal() && !self.state.is(Conditions::DISK_ERROR)
    }

    /// The store counts what a snapshot keeps of small values. Which pieces of large ones were copied shows only in the
    /// runtime's reports.
    fn keeps_too_much_old_content(&mut self) -> bool {
        let (has_snapshot, state) = (self.snapshot_under_way(), &mut self.state);
        let long_commands = state.long.queue.len();
        let before = core::mem::replace(&mut state.waste.long_commands, long_commands);
        // Writers get a turn after each long command, or a series of those could keep them out.
        state.waste.is_crowded &= has_snapshot || long_commands >= before.max(1);
        let (limit, kept) = (
            state.config.maxmemory,
            state.keyspace.store.kept_for_walk_bytes() as u64,
        );
        state.waste.is_crowded
            || kept > margin(limit)
                && MemoryUse!(state).used() + kept > limit.saturating_add(margin(limit))
    }
}
