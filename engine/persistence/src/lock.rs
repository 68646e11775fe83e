//! File locks, so that two servers with the same files do no harm to each other.
//!
//! ```text
//! dir                                      locked at startup if possible: the owner's temporary files have fixed
//!                                          names, so that it overwrites those left by a crash
//! <dbfilename>.lock                        must be locked before the snapshot is replaced
//! appenddirname/<appendfilename>.lock      must be locked before the append-only file is read or written
//! ```
//!
//! * **Snapshot**: a server with save points locks it at startup, and does not start if another has it. Any other server
//!   locks it at its first save, which fails otherwise. The lock is kept until the process ends.
//! * **Append-only file**: a second server refuses to start, and CONFIG SET fails, after a short wait for a process
//!   that may be shutting down. Servers with the same `appenddirname` but different `appendfilename`s do not
//!   conflict. The lock is kept until the process ends.
//! * If the file system has no locks, or the lock file cannot be created, a warning is logged and the server
//!   continues.
//! * Redis ignores the lock and its file.

use super::Settings;
use super::file;
use super::outbox::{Answer, Outbox};
use super::policy::LOCK_TIMEOUT_MS;
use alloc::format;
use alloc::string::{String, ToString};
use reprise_base::face::{DiskErrorKind, DiskReply, DiskRequest, FileId};

/// The lock on the working directory.
pub(super) fn lock_dir() -> DiskRequest {
    DiskRequest::Lock {
        file: file::DIR_LOCK,
        path: ".".to_string(),
        patience_ms: 0,
    }
}

/// The lock on the append-only file.
pub(super) fn lock_aof(settings: &Settings) -> DiskRequest {
    DiskRequest::Lock {
        file: file::AOF_LOCK,
        path: settings.lock_path(),
        patience_ms: LOCK_TIMEOUT_MS,
    }
}

/// The lock on the snapshot of this name.
pub(super) fn lock_snapshot(file: FileId, name: &str, patience_ms: u64) -> DiskRequest {
    DiskRequest::Lock {
        file,
        path: format!("{name}.lock"),
        patience_ms,
    }
}

/// The log message if another server has locked the snapshot.
pub(super) fn snapshot_refusal(name: &str, settings: &Settings, why: &str) -> String {
    format!(
        "Can't use the snapshot {name} in {}: {why}. {OWN_DIRECTORY}",
        settings.dir
    )
}

const OWN_DIRECTORY: &str = "Give each server a directory of its own, with --dir DIRECTORY.";

/// The log message if another server has locked the append-only file.
pub(super) fn refusal(settings: &Settings, why: &str) -> String {
    format!(
        "Can't use the append-only file {} in dir {}: {why}. {OWN_DIRECTORY}",
        settings.append_filename, settings.append_dirname
    )
}

/// Evaluates the answer to locking the append-only file: an error if another server has it. Continues with a warning
/// if locking is not possible here.
pub(super) fn judge(result: Answer, settings: &Settings, outbox: &mut Outbox) -> Answer {
    let Err(error) = result else { return result };
    if error.kind == DiskErrorKind::Locked {
        return Err(error);
    }
    outbox.warn(format!(
        "Can't lock {}: {}. Make sure that no other server uses this append-only file.",
        settings.lock_path(),
        error.message
    ));
    Ok(DiskReply::Done)
}
