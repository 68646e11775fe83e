//! A replica that has no room for two datasets frees its own before it loads its primary's.
//!
//! By default it does so only when the whole snapshot is in a file, so that a broken transfer costs it nothing:
//!
//! ```text
//! load beside the old data, and write to a file ─┬─ it fits ─────────────────────────────▶ replace the data
//!                                                └─ it does not: only check the rest ─▶ free the data ─▶ load the file
//! ```
//!
//! The file is written only if room is likely to lack. If that guess was wrong, the transfer begins anew.
//!
//! With `repl-diskless-load flush-before-load` the old data goes when the snapshot begins, unless a group counts on it.
//! With `swapdb` it stays until the new data is loaded.

use alloc::format;

use crate::config::ReplDisklessLoad;
use crate::engine::Engine;
use crate::executor::handle::Executor;
use crate::face::{LogLevel, Now};
use crate::features::memory::evict::MemoryUse;
use crate::features::scripting::libraries;
use crate::store::Signal;

/// Items that are freed in one turn.
pub(crate) const FREED_IN_STEP: usize = 1024;

/// Without `maxmemory`, the two datasets may take this percentage of the available memory.
const AVAILABLE_PERCENT: u64 = 75;

/// A snapshot is written to a file if it would not fit with this many times the size of the old data.
const EXPECTED_GROWTH: u64 = 2;

/// Old data of less than the limit divided by this stays in any case: the headroom has room for it.
const NEGLIGIBLE_PARTS: u64 = 16;

/// Our primary's stream may take the headroom divided by this while it waits for a snapshot.
const STREAM_PARTS: u64 = 4;

impl Engine {
    /// Gives up our data for the snapshot that is arriving, if the directive says so and that is possible now.
    pub(crate) fn flush_before_load(&mut self, now: Now) {
        if self.wants_flush() && !self.awaits_set_aside() && self.may_replace_data() {
            self.drop_data(now);
        }
    }

    /// Whether the snapshot waits, because our data is to go first and is still being set aside.
    pub(super) fn flush_waits(&self) -> bool {
        self.wants_flush() && self.awaits_set_aside()
    }

    fn wants_flush(&self) -> bool {
        self.flushes_first()
            && !self.state.replication.loads_without_data()
            && self
                .sync
                .incoming
                .as_ref()
                .is_some_and(|it| !it.is_loaded())
    }

    fn flushes_first(&self) -> bool {
        self.state.config.repl_diskless_load.flushes_first()
            && !self.state.replication.holds_acknowledged_writes()
    }

    /// Keeps the snapshot that is arriving within the memory limit. True if it must not go on in this turn.
    pub(crate) fn make_room(&mut self, now: Now) -> bool {
        let Some(is_only_checked) = self.sync.incoming.as_ref().map(|it| it.is_only_checked())
        else {
            return false;
        };
        self.set_data_aside(now);
        self.flush_before_load(now);
        if is_only_checked || self.lacks_room() {
            let state = &mut self.state;
            if state.persistence.received().is_absent() {
                (state.replication).retry_with_file(now, &mut state.keyspace.journal);
                return true;
            }
            self.rely_on_file();
        }
        let store = &mut self.state.keyspace.store;
        let frees =
            (is_only_checked || self.state.replication.loads_without_data()) && store.garbage() > 0;
        if frees {
            store.free_some(FREED_IN_STEP);
        }
        frees || self.flush_waits()
    }

    /// The snapshot does not fit beside our data: from now on it goes to its file only.
    fn rely_on_file(&mut self) {
        let (Some(incoming), state) = (&mut self.sync.incoming, &mut self.state) else {
            return;
        };
        if let Some(why) = state.persistence.received().error() {
            incoming.fail(format!(
                "no memory for it beside the old data, and it can't be written to {}: {why}. Make room on that disk or in \
                 memory, or allow the old data to go first by `repl-diskless-load flush-before-load`",
                state.config.dir.0
            ));
        } else if !incoming.is_only_checked() {
            incoming.stop_loading(&mut state.keyspace.store);
            let text = "MASTER <-> REPLICA sync: No room for both the old and the new data: receiving all of it into a file first";
            state.log(LogLevel::Notice, text);
        }
    }

    /// Whether as much of our primary's stream waits here as the limits allow. The rest then waits at the primary.
    pub(super) fn stream_buffer_is_full(&self) -> bool {
        let (config, replication) = (&self.state.config, &self.state.replication);
        let exceeds = |headroom| {
            let expected = self
                .sync
                .incoming
                .as_ref()
                .map_or(0, |it| it.expected_bytes());
            let data = expected.max(MemoryUse!(self.state).used() + self.incoming_bytes());
            let room = config.maxmemory.saturating_sub(data);
            replication.stream_buffer().0 > room.saturating_add(headroom / STREAM_PARTS)
        };
        replication.stream_buffer_is_full()
            || config.replica_full_sync_buffer_limit == 0
                && self.headroom_bytes().is_some_and(exceeds)
    }

    /// Whether our primary's snapshot is arriving.
    pub fn receives_snapshot(&self) -> bool {
        self.sync.incoming.is_some()
    }

    /// The memory of the part of a snapshot that has been loaded.
    pub(crate) fn incoming_bytes(&self) -> u64 {
        self.sync.incoming.as_ref().map_or(0, |it| it.bytes())
    }

    /// Whether the snapshot that begins may turn out not to fit beside our data.
    pub(super) fn may_lack_room(&self) -> bool {
        let expected = self.state.keyspace.store.bytes() as u64 * EXPECTED_GROWTH;
        self.state.replication.needs_file() || self.exceeds_room(expected)
    }

    /// Whether a snapshot is being loaded that does not fit beside our data.
    fn lacks_room(&self) -> bool {
        (self.sync.incoming.as_ref())
            .is_some_and(|it| !it.is_loaded() && self.exceeds_room(it.bytes()))
    }

    /// Whether our data has to go before `new_bytes` of new data may be loaded.
    fn exceeds_room(&self, new_bytes: u64) -> bool {
        let (state, config) = (&self.state, &self.state.config);
        // (Earlier releases kept the data, and their recordings have no reports.)
        let Some(report) = state.waste.report() else {
            return false;
        };
        let room = match (config.maxmemory, report.available_bytes) {
            (0, 0) => u64::MAX,
            (0, available) => available / 100 * AVAILABLE_PERCENT,
            (maxmemory, _) => maxmemory,
        };
        config.repl_diskless_load != ReplDisklessLoad::SwapDb
            && !self.flushes_first()
            && MemoryUse!(state).used() + new_bytes > room
            && state.keyspace.store.bytes() as u64 > room / NEGLIGIBLE_PARTS
            && self.has_keys()
    }

    pub(crate) fn has_keys(&self) -> bool {
        let databases = self.state.keyspace.store.databases();
        databases.iter().any(|database| !database.is_empty())
    }

    fn drop_data(&mut self, now: Now) {
        self.files.snapshot_job = None;
        self.state.persistence.abort_set_aside();
        self.sync.full_syncs += 1;
        let state = &mut self.state;
        state.log(
            LogLevel::Notice,
            "MASTER <-> REPLICA sync: Flushing old data",
        );
        state.keyspace.write(Signal::All, |store| {
            store.replace(store.blank());
        });
        state.keyspace.effects.data_replaced();
        state.own_keys.clear();
        libraries::refresh(&mut Executor::of(state));
        (state.replication).data_dropped(now, &mut state.keyspace.journal);
        // If the transfer fails, what is written from then on must not follow the old data in the files.
        state.persistence.abort_save();
        state.persistence.rebase(state.keyspace.journal.end());
        state.sessions.clients.release(u64::MAX);
        state.update_conditions();
    }
}
