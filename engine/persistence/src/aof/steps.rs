//! The chains of disk operations that change the set of files, and their error messages.

use super::super::appender::Appender;
use super::super::manifest::Manifest;
use super::super::{Settings, file, lock};
use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec;
use bytes::Bytes;
use reprise_base::face::{DiskRequest, FileId, Now, OpenMode};
use reprise_base::rdb;

/// A step of a chain, named in the log if it fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AofStep {
    MakeDir,
    Lock,
    OpenIncrement,
    SyncIncrement,
    Truncate,
    Base,
    Mark,
    MoveStray,
    RenameBase,
    RenameIncrement,
    SyncFiles,
    RemoveHistory,
    OpenManifest,
    WriteManifest,
    SyncManifest,
    RenameManifest,
    SyncDir,
}

/// What a chain does, with the data needed at its end.
#[derive(Debug)]
pub(super) enum Purpose {
    /// Opens the files at startup.
    Start {
        target: Manifest,
        file: FileId,
        path: String,
        offset: u64,
        created: bool,
        last: u64,
        before_last: Option<(u64, u64)>,
    },
    /// Creates the increment that collects writes until the first base is complete.
    Rotate {
        target: Manifest,
        file: FileId,
        path: String,
    },
    /// Replaces the old files by the new base.
    Switch {
        target: Manifest,
        base_path: String,
        base_len: u64,
        increment_path: Option<String>,
    },
    /// Creates the next rewrite's increment in advance.
    Prepare {
        target: Manifest,
        file: FileId,
        path: String,
    },
    /// Shortens the increment, which then has this appender.
    Cut(Box<Appender>),
    /// Updates the manifest, for the same files.
    Manifest { target: Manifest },
    /// Creates the directory and locks the append-only file, for a CONFIG SET that switches it on or moves it.
    Lock,
}

impl Purpose {
    /// The manifest after this chain, if the chain changes it.
    pub(super) fn target(&self) -> Option<&Manifest> {
        match self {
            Purpose::Start { target, .. }
            | Purpose::Rotate { target, .. }
            | Purpose::Switch { target, .. }
            | Purpose::Prepare { target, .. }
            | Purpose::Manifest { target } => Some(target),
            Purpose::Cut(_) | Purpose::Lock => None,
        }
    }
}

pub(super) fn open(file: FileId, path: &str, mode: OpenMode) -> DiskRequest {
    DiskRequest::Open {
        file,
        path: path.into(),
        mode,
    }
}

/// Makes the names in the directory of the append-only file durable.
pub(super) fn sync_dir(settings: &Settings) -> DiskRequest {
    let path = settings.append_dirname.clone();
    DiskRequest::SyncDir { path }
}

/// A path without its directory.
pub(super) fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or_default()
}

/// The log message if the directory of the append-only file cannot be made.
pub(crate) fn dir_failure(settings: &Settings, why: &str) -> String {
    let dir = &settings.append_dirname;
    format!("Can't open or create append-only dir {dir}: {why}")
}

/// Creates an empty increment and opens it for append, so that writes continue correctly after a truncation. A crash
/// may have left a file of that name: it is emptied and synced, or its old content could reappear.
pub(super) fn create_increment(file: FileId, path: &str) -> [(AofStep, DiskRequest); 4] {
    [
        (AofStep::OpenIncrement, open(file, path, OpenMode::Create)),
        (AofStep::OpenIncrement, DiskRequest::Sync { file }),
        (AofStep::OpenIncrement, DiskRequest::Close { file }),
        (AofStep::OpenIncrement, open(file, path, OpenMode::Append)),
    ]
}

/// Replaces the manifest: write a temporary file, sync it, rename it, sync the directory.
pub(crate) fn manifest_requests(settings: &Settings, target: &Manifest) -> [DiskRequest; 6] {
    manifest_steps(settings, target).map(|(_, request)| request)
}

pub(super) fn manifest_steps(
    settings: &Settings,
    target: &Manifest,
) -> [(AofStep, DiskRequest); 6] {
    let (from, to) = (settings.temp_manifest_path(), settings.manifest_path());
    let data = vec![Bytes::from(target.format())];
    [
        (
            AofStep::OpenManifest,
            open(file::MANIFEST, &from, OpenMode::Create),
        ),
        (
            AofStep::WriteManifest,
            DiskRequest::Write {
                file: file::MANIFEST,
                data,
            },
        ),
        (
            AofStep::SyncManifest,
            DiskRequest::Sync {
                file: file::MANIFEST,
            },
        ),
        (
            AofStep::WriteManifest,
            DiskRequest::Close {
                file: file::MANIFEST,
            },
        ),
        (AofStep::RenameManifest, DiskRequest::Rename { from, to }),
        (AofStep::SyncDir, sync_dir(settings)),
    ]
}

pub(super) fn empty_snapshot(now: Now, settings: &Settings) -> Bytes {
    let mut encoder = rdb::Encoder::new(rdb::Options {
        compress: true,
        checksum: settings.rdb_checksum,
    });
    encoder.begin(&rdb::Header {
        redis_version: settings.redis_version,
        ctime_s: now.unix_us / 1_000_000,
        used_memory: 0,
        replication: None,
        aof_base: true,
    });
    encoder.end();
    encoder.take()
}

pub(super) fn failure_text(
    step: AofStep,
    purpose: &Purpose,
    settings: &Settings,
    why: &str,
) -> String {
    let dir = &settings.append_dirname;
    let manifest = format!("{}.manifest", settings.append_filename);
    let increment = match purpose {
        Purpose::Start { path, .. }
        | Purpose::Rotate { path, .. }
        | Purpose::Prepare { path, .. } => file_name(path),
        Purpose::Switch { increment_path, .. } => increment_path.as_deref().map_or("", file_name),
        Purpose::Cut(appender) => file_name(&appender.path),
        Purpose::Manifest { .. } | Purpose::Lock => "",
    };
    match step {
        AofStep::MakeDir => dir_failure(settings, why),
        AofStep::Lock => lock::refusal(settings, why),
        AofStep::OpenIncrement => format!("Can't open the append-only file {increment}: {why}"),
        AofStep::SyncIncrement => format!("Fail to fsync the AOF file: {why}"),
        AofStep::Truncate => format!("Error truncating the AOF file {increment}: {why}"),
        AofStep::Base => format!("Write error writing append only file on disk: {why}"),
        AofStep::Mark => format!("Can't create a file in the append-only dir {dir}: {why}"),
        AofStep::MoveStray => {
            format!("Can't rename a file that the AOF manifest does not name: {why}")
        }
        AofStep::RenameBase => {
            let to = match purpose {
                Purpose::Switch { base_path, .. } => base_path.as_str(),
                _ => "its place",
            };
            let from = settings.temp_base_path();
            format!("Error trying to rename the temporary AOF base file {from} into {to}: {why}")
        }
        AofStep::RenameIncrement => {
            let from = settings.temp_increment_path();
            format!(
                "Error trying to rename the temporary AOF incr file {from} into {increment}: {why}"
            )
        }
        AofStep::OpenManifest => format!("Can't open the AOF manifest file temp-{manifest}: {why}"),
        AofStep::WriteManifest => {
            format!("Error trying to write the temporary AOF manifest file temp-{manifest}: {why}")
        }
        AofStep::SyncManifest => format!("Fail to fsync the temp AOF file temp-{manifest}: {why}."),
        AofStep::RenameManifest => {
            format!(
                "Error trying to rename the temporary AOF manifest file temp-{manifest} into {manifest}: {why}"
            )
        }
        AofStep::RemoveHistory => format!("Can't remove a history file of the AOF: {why}"),
        AofStep::SyncFiles | AofStep::SyncDir => {
            format!("Fail to fsync AOF directory {dir}: {why}.")
        }
    }
}
