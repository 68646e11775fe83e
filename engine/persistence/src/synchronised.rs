//! Gets the data of a full synchronisation into the files, and tells when it is there.

use super::Persistence;
use reprise_base::face::Now;

/// What the files owe to the last full synchronisation.
#[derive(Debug, Default)]
pub(super) struct Synchronised {
    /// The number of changes that a snapshot file must contain; `None` once some file has them.
    changes: Option<u64>,
}

impl Persistence {
    /// Whether there are save points or an append-only file, which a full synchronisation has to take care of.
    pub fn keeps_files(&self) -> bool {
        // (Recordings of earlier releases have no answers of the disk for that.)
        !self.settings.is_cache() && !self.save.is_unmarked
    }

    /// The data of a full synchronisation is in memory, with `keys` keys: requests the first base of the append-only file, or
    /// else a snapshot file. Call it after [`rebase`](Persistence::rebase).
    ///
    /// The keys are added to `changes`, so that save points replace the old snapshot beside an append-only file, too.
    pub fn save_synchronised(&mut self, now: Now, keys: u64, changes: &mut u64) {
        *changes += keys.max(1);
        self.synchronised.changes = Some(*changes);
        self.poll_synchronised();
        self.tick(now, *changes);
    }

    /// Whether a start would find that data. If not, schedules a save, unless one is running or a rewrite is to do it.
    pub fn poll_synchronised(&mut self) -> bool {
        let Some(changes) = self.synchronised.changes else {
            return true;
        };
        let is_saved = match self.settings.append_only {
            true => self.aof.synced().is_some(),
            false if !self.keeps_files() => true,
            false => !self.saving_in_foreground() && self.save.unsaved(changes) == 0,
        };
        if is_saved {
            self.synchronised.changes = None;
        } else if !self.settings.append_only && !self.saving() {
            self.schedule_save();
        }
        is_saved
    }

    /// Whether the last attempt to write that data has failed.
    pub fn fails_to_save(&self) -> bool {
        match self.settings.append_only {
            true => self.aof.error().is_some() || self.rewrite_has_failed(),
            false => self.save.figures.last_failed,
        }
    }
}
