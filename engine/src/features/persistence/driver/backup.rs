//! Gives a backup its snapshot, and its client the answer.

use alloc::format;
use alloc::string::String;

use super::snapshot::Reader;
use crate::client::{Pending, Until};
use crate::engine::Engine;
use crate::executor::state::sessions::Answer;
use crate::face::{ConnId, Now};
use crate::replication::Filter;

impl Engine {
    /// Begins the snapshot of a pending backup when no other is in the way, and ends that of one which has failed.
    pub(crate) fn advance_backup(&mut self, now: Now) {
        if self.shutdown.is_some() {
            self.state
                .persistence
                .interrupt_backup("the server shuts down");
        }
        if !self.state.persistence.writes_backup_base() {
            self.cancel_snapshot(Reader::Backup);
        }
        if self.state.persistence.backup_is_pending()
            && self.shutdown.is_none()
            && self.files.reload.is_none()
            && !self.files.save_wanted
            && self.may_begin_snapshot(Reader::Backup)
        {
            let state = &mut self.state;
            state.keyspace.journal.seal();
            state.persistence.begin_backup(now, &state.keyspace.journal);
            self.begin_snapshot(now, Reader::Backup, Filter::ALL, self.file_origin());
        }
    }

    pub(super) fn answer_backup(&mut self, asker: Option<ConnId>, refusal: Option<String>) {
        if let Some(conn) = asker {
            let error = refusal.map(|why| format!("ERR {why}"));
            (self.state).complete(conn, Pending::Backup, Answer::ok_unless(error.as_deref()));
        }
        self.state.sessions.wake(Until::StateChanges);
    }
}
