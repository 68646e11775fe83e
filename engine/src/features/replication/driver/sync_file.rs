//! Full synchronisation through a file (`repl-diskless-sync no`, or a replica that must know the length in advance):
//! an ordinary save, whose file is then read and sent piece by piece, as fast as the replicas take it.
//!
//! ```text
//! save ─ open ─ send the length ─┬─ read ─ send ─┐
//!                                └───────────────┴─ close (and delete: `rdb-del-sync-files`)
//! ```
//!
//! Another save may replace the file by renaming a new one over it; the open file keeps its content.

use alloc::format;
use alloc::string::String;

use crate::engine::Engine;
use crate::engine::disk::DiskOwner;
use crate::face::{DiskError, DiskReply, DiskRequest, FileId, LogLevel, Now, OpenMode};
use crate::features::persistence::driver::snapshot::REPLICA_PENDING_MAX;
use crate::rdb::Origin;

/// The ID of the file while it is open.
const FILE: FileId = FileId(0x2_0003);

/// Bytes per read.
const PIECE: u64 = 64 << 10;

/// A snapshot file that is sent to replicas.
#[derive(Debug)]
pub(crate) struct SyncFile {
    /// The path of the file (`dbfilename`) when the save began.
    path: String,
    stage: Stage,
    /// No replica wants it any more: close it when the disk has replied.
    unwanted: bool,
}

#[derive(Debug)]
enum Stage {
    Saving,
    Opening,
    /// Sending the file: the next offset and the length.
    Sending {
        at: u64,
        len: u64,
        /// A piece is being read.
        reading: bool,
    },
}

impl Engine {
    /// Begins a save for replicas. False if another snapshot is in progress or being sent.
    pub(super) fn begin_sync_file(&mut self, now: Now, origin: Origin) -> bool {
        if self.sync.sync_file.is_some() || !self.begin_save_for(now, true, origin) {
            return false;
        }
        self.sync.sync_file = Some(SyncFile {
            path: self.state.config.dbfilename.clone(),
            stage: Stage::Saving,
            unwanted: false,
        });
        true
    }

    /// Whether the save in progress is for replicas.
    pub(super) fn saves_for_replicas(&self) -> bool {
        let saving = |sync: &SyncFile| matches!(sync.stage, Stage::Saving);
        self.sync.sync_file.as_ref().is_some_and(saving)
    }

    /// All replicas of this synchronisation are gone. An unfinished save goes on: its file is still useful.
    pub(super) fn cancel_sync_file(&mut self) {
        let Some(sync) = &mut self.sync.sync_file else {
            return;
        };
        match sync.stage {
            Stage::Saving => self.sync.sync_file = None,
            Stage::Opening | Stage::Sending { reading: true, .. } => sync.unwanted = true,
            Stage::Sending { .. } => self.close_sync_file(),
        }
    }

    /// A save was completed, or has failed: opens its file if it was for replicas.
    pub(crate) fn sync_file_saved(&mut self, now: Now, ok: bool) {
        if !self.saves_for_replicas() {
            return;
        }
        if !ok {
            return self.sync_file_failed(now);
        }
        let Some(sync) = &mut self.sync.sync_file else {
            return;
        };
        sync.stage = Stage::Opening;
        let request = DiskRequest::Open {
            file: FILE,
            path: sync.path.clone(),
            mode: OpenMode::Read,
        };
        self.disk(DiskOwner::SyncFile, request);
    }

    /// Handles a disk reply for the file.
    pub(crate) fn on_sync_file_reply(&mut self, now: Now, result: Result<DiskReply, DiskError>) {
        let Some(sync) = &mut self.sync.sync_file else {
            // Invariant: every request for the file is answered before `sync_file` is cleared.
            return;
        };
        let state = &mut self.state;
        match (&mut sync.stage, result) {
            (_, Err(error)) => {
                let (opening, unwanted) = (matches!(sync.stage, Stage::Opening), sync.unwanted);
                let what = if opening { "Opening" } else { "Reading" };
                let text = format!("{what} the DB file for synchronization: {}", error.message);
                state.log(LogLevel::Warning, text);
                if !opening {
                    self.close_sync_file();
                }
                self.sync.sync_file = None;
                if !unwanted {
                    self.sync_file_failed(now);
                }
            }
            (_, Ok(_)) if sync.unwanted => self.close_sync_file(),
            (Stage::Opening, Ok(DiskReply::Opened { len })) => {
                sync.stage = Stage::Sending {
                    at: 0,
                    len,
                    reading: false,
                };
                (state.replication).snapshot_size(now, &mut state.keyspace.journal, len);
            }
            (Stage::Sending { at, len, reading }, Ok(DiskReply::Data(piece))) => {
                *reading = false;
                *at += piece.len() as u64;
                let (short, done) = (piece.is_empty(), *at >= *len);
                (state.replication).snapshot_chunk(now, &mut state.keyspace.journal, &piece.into());
                if done || short {
                    self.close_sync_file();
                    let state = &mut self.state;
                    (state.replication).snapshot_ended(now, &mut state.keyspace.journal, done);
                }
            }
            (_, Ok(_)) => {}
        }
    }

    /// Reads the next piece, if the replicas keep up.
    pub(crate) fn sync_file_step(&mut self) {
        let behind = || self.state.replication.snapshot_pending() > REPLICA_PENDING_MAX;
        let Some(SyncFile {
            stage: Stage::Sending { at, len, reading },
            ..
        }) = &mut self.sync.sync_file
        else {
            return;
        };
        if *reading || behind() {
            return;
        }
        *reading = true;
        let request = DiskRequest::Read {
            file: FILE,
            offset: *at,
            len: PIECE.min(*len - *at) as u32,
        };
        self.disk(DiskOwner::SyncFile, request);
    }

    fn sync_file_failed(&mut self, now: Now) {
        self.sync.sync_file = None;
        let state = &mut self.state;
        (state.replication).snapshot_ended(now, &mut state.keyspace.journal, false);
    }

    fn close_sync_file(&mut self) {
        let Some(SyncFile { path, .. }) = self.sync.sync_file.take() else {
            return;
        };
        self.disk(DiskOwner::Nobody, DiskRequest::Close { file: FILE });
        let config = &self.state.config;
        if config.rdb_del_sync_files && !config.appendonly && config.save.0.is_empty() {
            self.disk(DiskOwner::Nobody, DiskRequest::Remove { path });
        }
    }
}
