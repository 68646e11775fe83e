//! Writes a small file such as nodes.conf atomically, so that a crash at any point leaves either the old or the new file, and reports when
//! the new one is durable.
//!
//! A save has six steps, each sent when the previous one was answered: create a temporary file, write, sync and close
//! it, rename it, and sync the directory. So the file is not overwritten in place, unless the
//! runtime cannot replace it ([`FileId::is_configuration`]). After an error the save starts over with a new temporary file, since a failed sync leaves the old one in an unknown state.
//! An error stops only what waits for the save.

use crate::{DiskError, DiskReply, DiskRequest, FileId, OpenMode};
use alloc::string::String;
use alloc::vec;
use bytes::Bytes;

/// Delay in milliseconds between an error and the next attempt.
const RETRY_MS: u64 = 1000;

/// The state of the file.
#[derive(Clone, Debug)]
pub struct Saver {
    file: FileId,
    path: String,
    /// Increased by every change of the file's content.
    version: u64,
    /// The last version that survives a crash.
    durable: u64,
    /// A change must be saved at once, without waiting for others.
    urgent: bool,
    run: Option<Run>,
    retry_at: Option<u64>,
    /// The last save that has ended has failed.
    has_failed: bool,
}

#[derive(Clone, Debug)]
struct Run {
    version: u64,
    text: Bytes,
    step: ReplaceStage,
}

#[derive(Clone, Debug)]
enum ReplaceStage {
    Opening,
    Writing,
    Syncing,
    Closing,
    Renaming,
    SyncingDir,
    /// Closing the file after this error.
    Abandoning(DiskError),
}

/// The result of a disk answer.
pub enum Progress {
    /// Send this request next.
    Next(DiskRequest),
    /// This version is durable.
    Saved(u64),
    /// The save of this version failed.
    Failed(u64, DiskError),
    /// No save was under way.
    Idle,
}

impl Saver {
    /// Starts without changes; `version` 0 is the loaded content. Nobody else may use the id `file`.
    pub fn new(file: FileId, path: &str) -> Saver {
        Saver {
            file,
            path: path.into(),
            version: 0,
            durable: 0,
            urgent: false,
            run: None,
            retry_at: None,
            has_failed: false,
        }
    }

    /// Records a change; returns its version.
    pub fn touch(&mut self, urgent: bool) -> u64 {
        self.version += 1;
        self.urgent |= urgent;
        self.version
    }

    /// The version of the current state.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// The last version that survives a crash.
    pub fn durable(&self) -> u64 {
        self.durable
    }

    /// Whether the last save that has ended has failed.
    pub fn has_failed(&self) -> bool {
        self.has_failed
    }

    /// Whether to start a save now. `lazily`: also for changes that are not urgent.
    pub fn wanted(&self, now_ms: u64, lazily: bool) -> bool {
        self.run.is_none()
            && self.version > self.durable
            && (self.urgent || lazily)
            && self.retry_at.is_none_or(|at| now_ms >= at)
    }

    /// Starts to save the current version, which has this text.
    pub fn begin(&mut self, text: String) -> DiskRequest {
        self.urgent = false;
        self.retry_at = None;
        self.run = Some(Run {
            version: self.version,
            text: text.into(),
            step: ReplaceStage::Opening,
        });
        DiskRequest::Open {
            file: self.file,
            path: self.temporary(),
            mode: OpenMode::Create,
        }
    }

    /// Handles the answer to the last request.
    pub fn on_disk(&mut self, now_ms: u64, result: Result<DiskReply, DiskError>) -> Progress {
        let Some(run) = &mut self.run else {
            return Progress::Idle;
        };
        let file = self.file;
        let (next, request) = match (&run.step, result) {
            (ReplaceStage::Abandoning(error), _) => {
                let error = error.clone();
                return self.fail(now_ms, error);
            }
            (ReplaceStage::Writing | ReplaceStage::Syncing, Err(error)) => {
                (ReplaceStage::Abandoning(error), DiskRequest::Close { file })
            }
            (_, Err(error)) => return self.fail(now_ms, error),
            (ReplaceStage::Opening, Ok(_)) => (
                ReplaceStage::Writing,
                DiskRequest::Write {
                    file,
                    data: vec![run.text.clone()],
                },
            ),
            (ReplaceStage::Writing, Ok(_)) => (ReplaceStage::Syncing, DiskRequest::Sync { file }),
            (ReplaceStage::Syncing, Ok(_)) => (ReplaceStage::Closing, DiskRequest::Close { file }),
            (ReplaceStage::Closing, Ok(_)) => {
                let (from, to) = (self.temporary(), self.path.clone());
                let request = DiskRequest::Rename { from, to };
                return self.step(ReplaceStage::Renaming, request);
            }
            (ReplaceStage::Renaming, Ok(_)) => {
                return self.step(ReplaceStage::SyncingDir, sync_name(&self.path));
            }
            (ReplaceStage::SyncingDir, Ok(_)) => {
                self.durable = run.version;
                self.run = None;
                self.has_failed = false;
                return Progress::Saved(self.durable);
            }
        };
        self.step(next, request)
    }

    fn step(&mut self, next: ReplaceStage, request: DiskRequest) -> Progress {
        if let Some(run) = &mut self.run {
            run.step = next;
        }
        Progress::Next(request)
    }

    fn fail(&mut self, now_ms: u64, error: DiskError) -> Progress {
        let version = self.run.take().map_or(self.durable, |run| run.version);
        self.urgent = true;
        self.has_failed = true;
        self.retry_at = Some(now_ms + RETRY_MS);
        Progress::Failed(version, error)
    }

    /// Counts a version as durable although its save has failed. The next change is saved again.
    pub fn tolerate_failure(&mut self, version: u64) {
        self.durable = version;
        self.urgent = self.version > version;
        self.retry_at = None;
    }

    fn temporary(&self) -> String {
        self.path.clone() + ".tmp"
    }
}

/// The request that makes the name of a file durable.
///
/// A file that is read at the start needs that, too: the last process may have died after renaming it, and a power
/// failure would then bring back the file before it.
pub fn sync_name(path: &str) -> DiskRequest {
    let directory = match path.rsplit_once('/') {
        Some(("", _)) => "/",
        Some((directory, _)) => directory,
        None => ".",
    };
    DiskRequest::SyncDir {
        path: directory.into(),
    }
}
