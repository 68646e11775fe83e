//! The place of the files' data in the replication history: written for the next process, and read from the last one.
//!
//! Each server names it at an orderly stop. A member of a group names it with every write, so that it also continues after a crash.

use alloc::vec::Vec;

use crate::engine::Engine;
use crate::face::Now;
use crate::replication::{Backlog, RdbInfo, ReplId};

impl Engine {
    /// Tells the append-only file which history its next write is to name. Call it after the journal was sealed.
    pub(crate) fn name_history(&mut self) {
        let has_stream = self.files_have_stream();
        let (is_stopping, state) = (self.flushing(), &mut self.state);
        let (replication, journal) = (&state.replication, &state.keyspace.journal);
        let is_named = match replication.group().is_active() {
            true => has_stream,
            false => is_stopping,
        };
        let info = is_named.then(|| replication.rdb_info(journal)).flatten();
        let history = (info.as_ref()).map(|info| (info.replid.as_str(), info.stream_db));
        state.persistence.name_history(history, journal.end());
    }

    /// Whether the files have exactly the data that the replication stream gives.
    pub(super) fn files_have_stream(&self) -> bool {
        let state = &self.state;
        !(state.keyspace.journal.has_differed()
            || state.own_keys.has_writes
            || state.replication.has_unapplied())
    }

    /// After loading: goes on from the history that the files name, if they do.
    pub(super) fn restore_history(&mut self, now: Now) {
        let state = &mut self.state;
        let loaded = state.persistence.take_loaded_backlog();
        let found = state.persistence.loaded_replication();
        if state.persistence.loaded_history()
            && let (Some(id), Some(offset), Some(db)) = (&found.id, found.offset, found.selected_db)
            && let (Some(replid), Ok(stream_db)) = (ReplId::parse(id.as_bytes()), u32::try_from(db))
        {
            let info = RdbInfo {
                stream_db,
                replid,
                offset,
            };
            let earlier_ids = (loaded.earlier_ids.iter())
                .filter_map(|(id, until)| Some((ReplId::parse(id.as_bytes())?, *until)));
            let (data, keepalives) =
                (loaded.bytes).split_at(loaded.bytes.len() - loaded.keepalive_bytes);
            let backlog = Backlog {
                data,
                keepalives,
                earlier_ids: Vec::from_iter(earlier_ids),
            };
            (state.replication).restored(now, &mut state.keyspace.journal, info, &backlog);
            if (stream_db as usize) < state.keyspace.store.databases().len() {
                state.persistence.inherit_db(stream_db);
            }
        }
    }
}
