//! The files of a replica around a full synchronisation, if it keeps any.
//!
//! ```text
//! snapshot begins ─▶ old data set aside, if nobody ordered this history ─▶ data replaced ─▶ new data saved ─▶ link up
//! ```
//!
//! Both steps write an ordinary snapshot of the store. The old files stay as they are until the new ones are complete.

use alloc::format;

use crate::engine::Engine;
use crate::face::{LogLevel, Now};
use crate::features::persistence::driver::snapshot::Reader;
use crate::replication::Filter;

impl Engine {
    /// A snapshot begins to arrive. If our data has to be set aside first, returns its number of changes.
    pub(super) fn changes_to_set_aside(&mut self) -> Option<u64> {
        let state = &self.state;
        let history = state.replication.unordered_history()?;
        let has_data = self.has_keys() || state.keyspace.store.functions().next().is_some();
        // After a crash we cannot continue a history, but the base of the append-only file still names it.
        let loaded = state.persistence.loaded_replication().id.as_ref();
        let is_ours =
            self.sync.full_syncs == 0 && loaded.is_some_and(|id| history.matches(id.as_bytes()));
        if !state.persistence.keeps_files() || !has_data || is_ours {
            return None;
        }
        let text = format!(
            "The master has another history ({history}), and nobody has ordered that: it may have lost its data. \
             Setting ours aside before it is replaced"
        );
        self.state.log(LogLevel::Warning, text);
        Some(self.state.keyspace.changes)
    }

    /// Whether our data must stay, because it is not set aside yet.
    pub(crate) fn awaits_set_aside(&self) -> bool {
        let changes = self
            .sync
            .incoming
            .as_ref()
            .and_then(|it| it.set_aside_changes);
        changes.is_some_and(|changes| !self.state.persistence.has_set_aside(changes))
    }

    /// Begins to set our data aside, if that is due and possible. The file is completed even if the transfer breaks, so that
    /// the next need not wait for it.
    pub(crate) fn set_data_aside(&mut self, now: Now) {
        if self.awaits_set_aside()
            && self.may_replace_data()
            && self.may_begin_snapshot(Reader::SetAside)
            && (self.state.persistence).begin_set_aside(now, self.state.keyspace.changes)
        {
            self.begin_snapshot(now, Reader::SetAside, Filter::ALL, self.file_origin());
        }
    }

    /// The store has the data of a full synchronisation: has it written to the files.
    pub(crate) fn save_synchronised(&mut self, now: Now) {
        let (keyspace, persistence) = (&mut self.state.keyspace, &mut self.state.persistence);
        if persistence.keeps_files() {
            let keys: usize = keyspace.store.databases().iter().map(|db| db.len()).sum();
            persistence.save_synchronised(now, keys as u64, &mut keyspace.changes);
        }
    }

    /// Tells replication whether the files have the data of the last full synchronisation.
    pub(crate) fn note_saved_data(&mut self) {
        let is_saved = self.state.persistence.poll_synchronised();
        self.state.replication.set_unsaved(!is_saved);
    }

    /// Ends the snapshot of data that is set aside if its file has failed, and leaves no temporary file at a shutdown.
    pub(crate) fn end_useless_files(&mut self) {
        if self.shutdown.is_some() {
            self.state.persistence.abort_set_aside();
            if self.flushing() {
                self.state.persistence.remove_received();
            }
        }
        if !self.state.persistence.writes_set_aside() {
            self.cancel_snapshot(Reader::SetAside);
        }
    }

    /// Looks for files with data that was set aside, for INFO.
    pub(crate) fn watch_set_aside(&mut self, now: Now) {
        if !self.starting() && self.shutdown.is_none() {
            let persistence = &mut self.state.persistence;
            let may_have_files = self.state.replication.following() && persistence.keeps_files();
            persistence.watch_set_aside(now, may_have_files);
        }
    }
}
