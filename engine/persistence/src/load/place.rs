//! Which offset of which replication history the loaded data has reached, by the `#HISTORY` notes and the commands since.

use super::super::aof_sum;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_base::rdb::LoadedReplication;

/// Follows the notes and commands of an append-only file.
#[derive(Debug, Default)]
pub(super) struct Place {
    /// The ID and the offset after the last whole command or transaction; `None` if the file does not say.
    reached: Option<(String, u64)>,
    /// The database that is selected there.
    db: u32,
    /// The part of the file that the last note has announced as the stream after `reached`, and that is not applied yet.
    announced: (u64, u64),
    /// The database of a SELECT that is not applied yet.
    next_db: Option<u32>,
}

impl Place {
    /// Takes a note that ends at this position of its file.
    pub(super) fn on_note(&mut self, note: &[u8], end: u64) {
        self.announced = (0, 0);
        if let Some((bytes, from)) = aof_sum::read_stream(note, end) {
            if let Some((id, offset)) = from {
                self.reached = Some((id.into(), offset));
            }
            self.announced = (end, end.saturating_add(bytes));
        } else if aof_sum::is_history(note) {
            let history = aof_sum::read_history(note, end).unwrap_or_default();
            let db = history.selected_db.and_then(|db| u32::try_from(db).ok());
            self.reached = history.id.zip(history.offset).filter(|_| db.is_some());
            self.db = db.unwrap_or(self.db);
        }
    }

    /// Takes a command, which counts once it is [applied](Place::on_applied).
    pub(super) fn on_command(&mut self, command: &[Vec<u8>]) {
        if let [name, db] = command
            && name.eq_ignore_ascii_case(b"SELECT")
        {
            let db = core::str::from_utf8(db).ok().and_then(|db| db.parse().ok());
            self.next_db = db.or(self.next_db);
        }
    }

    /// All commands up to this position of the file are applied.
    pub(super) fn on_applied(&mut self, end: u64) {
        self.db = self.next_db.take().unwrap_or(self.db);
        let (from, to) = self.announced;
        match &mut self.reached {
            Some((_, offset)) if from < end && end <= to => {
                *offset = offset.saturating_add(end - from);
                self.announced.0 = end;
            }
            _ => self.reached = None,
        }
    }

    /// Another file follows.
    pub(super) fn end_file(&mut self) {
        self.announced = (0, 0);
    }

    /// The ID, the offset and the selected database, if they are known.
    pub(super) fn known(&self) -> Option<(&str, u64, u32)> {
        let (id, offset) = self.reached.as_ref()?;
        Some((id, *offset, self.db))
    }

    /// The same, as a snapshot would say it.
    pub(super) fn history(&self) -> Option<LoadedReplication> {
        let (id, offset, db) = self.known()?;
        Some(LoadedReplication {
            id: Some(id.into()),
            offset: Some(offset),
            selected_db: Some(db.into()),
        })
    }
}
