//! A replica that has no room for two datasets frees its own before it goes on to load its primary's.
//!
//! With `repl-diskless-load flush-before-load` it does so when the snapshot begins, with `swapdb` never. Otherwise it serves
//! its old data for as long as both fit. Data that a replication group counts on always stays.

use super::Engine;
use crate::config::ReplDisklessLoad;
use crate::exec::evict;
use crate::face::{LogLevel, Now};
use crate::scripting::libraries;
use crate::store::Signal;

/// Items that are freed in one turn.
const FREED_IN_STEP: usize = 1024;

/// Without `maxmemory`, the two datasets may take so many percent of the available memory.
const AVAILABLE_PERCENT: u64 = 75;

/// Our primary's stream may take one part in so many of the headroom while it waits for a snapshot.
const STREAM_PARTS: u64 = 4;

impl Engine {
    /// A snapshot begins to arrive: gives up our data, if the directive says so and nobody counts on it.
    pub(super) fn flush_before_load(&mut self, now: Now) {
        if self.parts.config.repl_diskless_load != ReplDisklessLoad::FlushBeforeLoad {
            return;
        }
        if !self.may_drop_data() {
            return self.log_kept_data();
        }
        self.drop_data(now);
    }

    /// Gives up our data if it no longer fits beside the snapshot, and frees a part of it. True if the snapshot has to wait
    /// for that.
    pub(super) fn make_room(&mut self, now: Now) -> bool {
        if self.lacks_room() {
            if self.may_drop_data() {
                let text = "MASTER <-> REPLICA sync: No room for both the old and the new data";
                self.parts.log(LogLevel::Notice, text);
                self.drop_data(now);
            } else if let Some(incoming) = &mut self.incoming
                && !core::mem::replace(&mut incoming.has_lacked_room, true)
            {
                self.log_kept_data();
            }
        }
        let store = &mut self.parts.keyspace.store;
        let waits = self.parts.replication.loads_without_data() && store.garbage() > 0;
        if waits {
            store.free_some(FREED_IN_STEP);
        }
        waits
    }

    /// Whether as much of our primary's stream waits here as the limits allow. The rest then waits at the primary.
    pub(super) fn stream_buffer_is_full(&self) -> bool {
        let (config, replication) = (&self.parts.config, &self.parts.replication);
        let exceeds = |headroom| {
            let expected = self.incoming.as_ref().map_or(0, |it| it.expected_bytes());
            let data = expected.max(evict::used(&self.parts) + self.incoming_bytes());
            let room = config.maxmemory.saturating_sub(data);
            replication.stream_buffer().0 > room.saturating_add(headroom / STREAM_PARTS)
        };
        replication.stream_buffer_is_full()
            || config.replica_full_sync_buffer_limit == 0
                && self.headroom_bytes().is_some_and(exceeds)
    }

    /// The memory of the part of a snapshot that has been loaded.
    pub(super) fn incoming_bytes(&self) -> u64 {
        self.incoming.as_ref().map_or(0, |it| it.bytes())
    }

    /// Whether a snapshot is being loaded for which our data should go.
    fn lacks_room(&self) -> bool {
        let (parts, config) = (&self.parts, &self.parts.config);
        // (Earlier releases kept the data, and their recordings have no reports.)
        let (Some(incoming), Some(report)) = (&self.incoming, parts.waste.report()) else {
            return false;
        };
        let room = match (config.maxmemory, report.available_bytes) {
            (0, 0) => u64::MAX,
            (0, available) => available / 100 * AVAILABLE_PERCENT,
            (maxmemory, _) => maxmemory,
        };
        let store = &parts.keyspace.store;
        config.repl_diskless_load != ReplDisklessLoad::SwapDb
            && !incoming.is_loaded()
            && evict::used(parts) + incoming.bytes() > room
            && store
                .databases()
                .iter()
                .any(|database| !database.is_empty())
    }

    fn may_drop_data(&self) -> bool {
        !self.parts.replication.counts_for_group() && self.may_replace_data()
    }

    fn log_kept_data(&mut self) {
        let text = "Keeping the old data until the new is loaded: a replication group, a script or a shutdown needs it";
        self.parts.log(LogLevel::Notice, text);
    }

    fn drop_data(&mut self, now: Now) {
        self.snapshot_job = None;
        self.full_syncs += 1;
        let parts = &mut self.parts;
        parts.log(
            LogLevel::Notice,
            "MASTER <-> REPLICA sync: Flushing old data",
        );
        parts.keyspace.write(Signal::All, |store| {
            store.replace(store.blank());
        });
        parts.keyspace.effects.data_replaced();
        parts.own_keys.clear();
        libraries::refresh(parts);
        (parts.replication).data_dropped(now, &mut parts.keyspace.journal);
        // If the transfer fails, what is written from then on must not follow the old data in the files.
        parts.persistence.abort_save();
        parts.persistence.rebase(parts.keyspace.journal.end());
        parts.sessions.clients.release(u64::MAX);
        parts.update_conditions();
    }
}
