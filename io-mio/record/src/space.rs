//! The disk space that a recording leaves to the data's own files.
//!
//! The *reserve* is what must stay free: room for a snapshot, for a rewrite of the append-only file and for its growth until
//! then, and a margin for what is written between two measurements. The recording may use the rest, its *budget*.

use reprise_engine::Engine;
use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// The margin is the size of the file system divided by this, within these bounds.
const MARGIN_PARTS: u64 = 20;
const MARGIN_BYTES: (u64, u64) = (256 << 10, 256 << 20);

/// `auto-aof-rewrite-min-size` counts for at most the size of the file system divided by this: a huge one only turns rewrites
/// off.
const GROWTH_PARTS: u64 = 4;

/// The size of a file system, and how much of it this process may still use.
#[derive(Clone, Copy, Debug)]
pub struct Space {
    /// The size of the file system.
    pub total_bytes: u64,
    /// What a process without privileges may still write.
    pub free_bytes: u64,
}

impl Space {
    /// The space of the file system with this directory; `None` if it does not tell.
    pub fn of(dir: &Path) -> Option<Space> {
        #[cfg(test)]
        if let Some(space) = crate::tests::simulated_space(dir) {
            return Some(space);
        }
        let found = rustix::fs::statvfs(dir).ok().filter(|it| it.f_blocks > 0)?;
        Some(Space {
            total_bytes: found.f_blocks.saturating_mul(found.f_frsize),
            free_bytes: found.f_bavail.saturating_mul(found.f_frsize),
        })
    }
}

/// What the data's files may need.
#[derive(Clone, Debug, Default)]
pub(crate) struct Demand {
    /// The directory of the data's files.
    dir: PathBuf,
    snapshot_bytes: u64,
    /// The size below which the append-only file is not rewritten, if there is one.
    rewrite_min_bytes: Option<u64>,
}

impl Demand {
    pub(crate) fn of(engine: &Engine, snapshot_bytes: u64) -> Demand {
        let config = engine.config();
        Demand {
            dir: config.dir.0.clone().into(),
            snapshot_bytes,
            rewrite_min_bytes: (config.appendonly).then_some(config.auto_aof_rewrite_min_size),
        }
    }

    /// This demand, as it concerns a recording in this directory: nothing, if that is on another file system.
    pub(crate) fn beside(self, recording: &Path) -> Demand {
        let device = |dir: &Path| fs::metadata(dir).map(|it| it.dev());
        match (device(&self.dir), device(recording)) {
            (Ok(data), Ok(own)) if data != own => Demand::default(),
            _ => self,
        }
    }

    pub(crate) fn reserve_bytes(&self, space: Space) -> u64 {
        let margin = (space.total_bytes / MARGIN_PARTS).clamp(MARGIN_BYTES.0, MARGIN_BYTES.1);
        let for_log = self.rewrite_min_bytes.map_or(0, |least| {
            let growth = least.min(space.total_bytes / GROWTH_PARTS);
            growth.max(self.snapshot_bytes) + self.snapshot_bytes
        });
        margin + self.snapshot_bytes + for_log
    }
}

/// Estimates the size of a snapshot from the memory that the data takes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SnapshotSize {
    /// The size of the last complete snapshot, and the memory of its data.
    last: Option<(u64, u64)>,
    /// The size and the memory of the snapshot that is being written.
    current: (u64, u64),
}

impl SnapshotSize {
    pub(crate) fn begin(&mut self, data_bytes: u64) {
        self.current = (0, data_bytes.max(1));
    }

    pub(crate) fn add(&mut self, bytes: usize) {
        self.current.0 += bytes as u64;
    }

    pub(crate) fn end(&mut self) {
        self.last = Some(self.current);
    }

    /// Data that was added since the last snapshot counts in full. Before the first, half of all does, so that one is tried.
    pub(crate) fn estimate(&self, data_bytes: u64) -> u64 {
        match self.last {
            None => data_bytes / 2,
            Some((bytes, then)) if data_bytes >= then => bytes + (data_bytes - then),
            Some((bytes, then)) => {
                (u128::from(bytes) * u128::from(data_bytes) / u128::from(then)) as u64
            }
        }
    }
}

/// A recording's directory, for a reader that keeps temporary files in it.
#[derive(Clone, Debug)]
pub struct Directory {
    /// Where the directory is.
    pub path: PathBuf,
    pub(crate) reserve_bytes: u64,
}

impl Directory {
    /// Checks that `bytes` more bytes leave room for the data. Temporary files may take half of the reserve, which the
    /// recorder then frees again.
    ///
    /// # Errors
    /// They do not.
    pub fn check_room(&self, bytes: u64) -> io::Result<()> {
        match Space::of(&self.path) {
            Some(space) if space.free_bytes < bytes + self.reserve_bytes / 2 => {
                Err(io::Error::new(
                    io::ErrorKind::StorageFull,
                    "the rest of the disk is kept for the data's own files",
                ))
            }
            _ => Ok(()),
        }
    }
}
