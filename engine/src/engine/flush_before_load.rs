//! `repl-diskless-load flush-before-load`: a replica that has no room for two datasets frees its own before it loads its
//! primary's.

use super::Engine;
use crate::config::ReplDisklessLoad;
use crate::face::{LogLevel, Now};
use crate::scripting::libraries;
use crate::store::Signal;

/// Items that are freed in one turn.
const FREED_IN_STEP: usize = 1024;

impl Engine {
    /// A snapshot begins to arrive: gives up our data, if the directive says so and nobody counts on it.
    pub(super) fn flush_before_load(&mut self, now: Now) {
        if self.parts.config.repl_diskless_load != ReplDisklessLoad::FlushBeforeLoad {
            return;
        }
        if self.parts.replication.counts_for_group() || !self.may_replace_data() {
            let text = "Keeping the old data until the new is loaded: a replication group, a script or a shutdown needs it";
            return self.parts.log(LogLevel::Notice, text);
        }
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

    /// Frees a part of the old data; true if the snapshot has to wait for that.
    pub(super) fn make_room(&mut self) -> bool {
        let store = &mut self.parts.keyspace.store;
        let waits = self.parts.replication.loads_without_data() && store.garbage() > 0;
        if waits {
            store.free_some(FREED_IN_STEP);
        }
        waits
    }
}
