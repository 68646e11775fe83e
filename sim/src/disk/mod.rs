//! A node's disk: a page cache, a platter, and their difference.
//!
//! ```text
//!   requests ──FIFO──▶ system (page cache, directory cache) ──Sync/SyncDir──▶ platter
//!                              │ lost or torn at power failure                    │ survives
//! ```
//!
//! An [append](DiskRequest::is_append) overtakes the requests in the queue, as in the runtime.
//!
//! Killing a process only closes its files. A power failure leaves the platter and a random part of what was not
//! synced: a prefix, some sectors, torn sectors, zeros, or the size without the data; the same for directory entries.
//! After a failed sync, pages count as clean although they were not written, so the next sync succeeds without them
//! (DISK-7), as on Linux.

mod file;

use file::{Files, Inode};
use serde::{Deserialize, Serialize};

use crate::rng::Rng;
use crate::time::{MS, Micros, SEC};
use reprise_engine::{DiskError, DiskErrorKind, DiskReply, DiskRequest, FileId, OpId, OpenMode};
use std::collections::{BTreeMap, VecDeque};

/// The behaviour of a disk, drawn from the seed.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct DiskSettings {
    /// Mean duration of an operation other than a sync.
    pub op_us: u64,
    /// Mean duration of a sync.
    pub sync_us: u64,
    /// Sector size: these bytes survive or are lost together.
    pub sector: usize,
    /// Whether data that was not synced may survive out of order (DISK-2, DISK-3, DISK-10), or only as a prefix.
    pub holes: bool,
    /// Whether changes of a directory are durable without a sync: no DISK-9.
    #[serde(default)]
    pub keeps_names: bool,
}

impl Default for DiskSettings {
    fn default() -> Self {
        DiskSettings {
            op_us: 30,
            sync_us: 500,
            sector: 512,
            holes: true,
            keeps_names: false,
        }
    }
}

/// Active faults; all zero if there are none.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct DiskFaults {
    /// Writes per thousand that fail with EIO after a part was written (DISK-6).
    pub write_eio: u64,
    /// Reads per thousand that fail with EIO.
    pub read_eio: u64,
    /// Syncs per thousand that fail with EIO while their pages are marked clean (DISK-7).
    pub sync_eio: u64,
    /// Additional mean duration of a sync (DISK-8).
    pub slow_sync_us: u64,
    /// When `slow_sync_us` ends; a sync in progress ends then, too.
    pub slow_sync_until: Micros,
    /// Free bytes (DISK-5); `None` for no limit.
    pub space: Option<u64>,
}

/// A disk with its queue of requests.
#[derive(Debug)]
pub struct Disk {
    settings: DiskSettings,
    rng: Rng,
    faults: DiskFaults,
    files: Files,
    open: BTreeMap<FileId, (usize, OpenMode, String)>,
    /// Locked files. Only one process uses a disk at a time, so locks never conflict.
    locks: BTreeMap<FileId, String>,
    queue: VecDeque<(OpId, DiskRequest, Micros)>,
    /// Appends that overtake the queue, with the times at which they are done.
    appends: VecDeque<(OpId, DiskRequest, Micros)>,
    delays: VecDeque<(Micros, Micros)>,
    /// A corrupted file with its old content, until a process has found the corruption.
    corrupted: Option<(String, Vec<u8>)>,
    /// Answers since the checkers last looked, as far as they need them.
    pub events_seen: Vec<DiskEvent>,
    /// Number of failed syncs.
    pub failed_syncs: u64,
    /// Number of requests that failed for other reasons than a missing file.
    pub failures: u64,
    /// When a request of the current process first failed.
    pub first_failure: Option<Micros>,
}

/// An answer of the disk, as the checkers see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskEvent {
    /// A file was renamed.
    Rename {
        /// The new name.
        to: String,
    },
    /// A sync of a file.
    Sync {
        /// The file's present name.
        path: String,
        /// Whether it succeeded.
        ok: bool,
    },
    /// A sync of a directory.
    SyncDir {
        /// The directory; empty for the working directory.
        path: String,
        /// Whether it succeeded.
        ok: bool,
    },
    /// A write to a file.
    Write {
        /// The file's present name.
        path: String,
        /// Whether all of it was written.
        ok: bool,
    },
}

impl DiskEvent {
    /// Whether the operation failed.
    pub(crate) fn is_failure(&self) -> bool {
        match self {
            DiskEvent::Rename { .. } => false,
            DiskEvent::Sync { ok, .. }
            | DiskEvent::SyncDir { ok, .. }
            | DiskEvent::Write { ok, .. } => !ok,
        }
    }
}

/// The effects of a power failure.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct CrashReport {
    /// Files of whose unsynced part something survived behind a hole or a torn sector, with the offset of the first
    /// wrong byte. The operator truncates a log there.
    pub damaged: Vec<(String, u64)>,
    /// Number of unsynced bytes that were lost.
    pub lost_bytes: u64,
}

impl Disk {
    /// An empty disk.
    pub fn new(settings: DiskSettings, rng: Rng) -> Disk {
        Disk {
            settings,
            rng,
            faults: DiskFaults::default(),
            files: Files::default(),
            open: BTreeMap::new(),
            locks: BTreeMap::new(),
            corrupted: None,
            queue: VecDeque::new(),
            appends: VecDeque::new(),
            delays: VecDeque::new(),
            events_seen: Vec::new(),
            failed_syncs: 0,
            failures: 0,
            first_failure: None,
        }
    }

    /// Replaces all files by durable ones: an initial image, an older image (NODE-5), or nothing (NODE-4).
    pub(crate) fn restore(&mut self, image: &BTreeMap<String, Vec<u8>>) {
        self.open.clear();
        self.locks.clear();
        self.queue.clear();
        self.appends.clear();
        self.files = Files::from_image(image);
    }

    /// The files after a power failure in which all unsynced data is lost.
    pub(crate) fn durable_image(&self) -> BTreeMap<String, Vec<u8>> {
        self.files.durable_image()
    }

    /// The files that a process sees.
    pub(crate) fn visible_image(&self) -> BTreeMap<String, Vec<u8>> {
        self.files.visible_image()
    }

    /// Whether this file exists, or may exist again after a power failure.
    pub(crate) fn has(&self, path: &str) -> bool {
        self.files.has(path)
    }

    /// The active faults.
    pub fn faults(&mut self) -> &mut DiskFaults {
        &mut self.faults
    }

    /// Limits the space to the used bytes plus `extra`.
    pub(crate) fn limit_space(&mut self, extra: u64) {
        self.faults.space = Some(extra);
    }

    /// Queues a request. Returns when it will be done if it waits for no other: call [`Disk::complete`] then. Otherwise its
    /// turn comes after those before it.
    #[must_use]
    pub(crate) fn submit(&mut self, now: Micros, op: OpId, request: DiskRequest) -> Option<Micros> {
        let may_pass = || !self.queue.iter().any(|(_, earlier, _)| earlier.is_append());
        let is_busy = !self.queue.is_empty() || !self.appends.is_empty();
        if request.is_append() && is_busy && may_pass() {
            let due =
                now + self.until_appended(now) + 1 + self.rng.exponential(self.settings.op_us);
            self.appends.push_back((op, request, due));
            return Some(due);
        }
        self.queue.push_back((op, request, now));
        (self.queue.len() == 1).then(|| now + self.duration(now))
    }

    /// Executes an append that is due, or else the first request of the queue. Also returns when the next one of the queue
    /// will be done, if it begins now.
    pub(crate) fn complete(
        &mut self,
        now: Micros,
    ) -> Option<(OpId, Result<DiskReply, DiskError>, Option<Micros>)> {
        let overtakes = self.appends.front().is_some_and(|&(.., due)| due <= now);
        let (op, request, since) = match overtakes {
            true => self.appends.pop_front()?,
            false => self.queue.pop_front()?,
        };
        let about = self.event_of(&request);
        let result = self.perform(request);
        self.events_seen
            .extend(about.and_then(|about| about(result.is_ok())));
        let failed = |error: &DiskError| error.kind != DiskErrorKind::NotFound;
        if result.as_ref().is_err_and(failed) {
            self.failures += 1;
            self.first_failure.get_or_insert(now);
        }
        let took = now.saturating_sub(since);
        if took > 50 * MS {
            self.delays.push_back((now, took));
        }
        let next = (!overtakes && !self.queue.is_empty()).then(|| now + self.duration(now));
        Some((op, result, next))
    }

    /// Returns a function that gives the [`DiskEvent`] for a request, once it is known whether it succeeded.
    fn event_of(
        &self,
        request: &DiskRequest,
    ) -> Option<impl FnOnce(bool) -> Option<DiskEvent> + use<>> {
        let named = |file: &FileId| self.open.get(file).map(|(.., path)| path.clone());
        let unknown = match request {
            DiskRequest::Rename { to, .. } => DiskEvent::Rename { to: to.clone() },
            DiskRequest::Sync { file } => DiskEvent::Sync {
                path: named(file)?,
                ok: false,
            },
            DiskRequest::SyncDir { path } => DiskEvent::SyncDir {
                path: path.trim_matches(['.', '/']).to_owned(),
                ok: false,
            },
            DiskRequest::Write { file, .. } => DiskEvent::Write {
                path: named(file)?,
                ok: false,
            },
            _ => return None,
        };
        Some(move |done: bool| {
            let mut seen = unknown;
            match &mut seen {
                DiskEvent::Rename { .. } if !done => return None,
                DiskEvent::Rename { .. } => {}
                DiskEvent::Sync { ok, .. }
                | DiskEvent::SyncDir { ok, .. }
                | DiskEvent::Write { ok, .. } => *ok = done,
            }
            Some(seen)
        })
    }

    /// The longest time that a request took or has waited within the last minute.
    pub(crate) fn recent_delay(&mut self, now: Micros) -> Micros {
        while self
            .delays
            .front()
            .is_some_and(|&(at, _)| at + 60 * SEC < now)
        {
            self.delays.pop_front();
        }
        let waiting = self
            .queue
            .front()
            .map_or(0, |&(.., since)| now.saturating_sub(since));
        self.delays
            .iter()
            .map(|&(_, delay)| delay)
            .max()
            .unwrap_or(0)
            .max(waiting)
    }

    /// The start of the request in progress.
    pub(crate) fn waiting_since(&self) -> Option<Micros> {
        self.queue.front().map(|&(.., since)| since)
    }

    /// The process was killed. The request in progress may be half done. The page cache remains, but clean pages may be
    /// read again from the platter: returns the files that were changed by that after a failed sync, as in
    /// [`CrashReport::damaged`].
    pub(crate) fn process_died(&mut self) -> Vec<(String, u64)> {
        self.half_done();
        self.open.clear();
        self.locks.clear();
        self.files.evict_clean()
    }

    /// Power failed: the platter remains, and a part of the unsynced data.
    pub(crate) fn power_failed(&mut self) -> CrashReport {
        self.half_done();
        self.open.clear();
        self.locks.clear();
        let settings = self.settings;
        if settings.keeps_names {
            self.files.sync_dirs();
        }
        self.files
            .power_failed(&mut self.rng, settings.sector, settings.holes)
    }

    /// Corrupts a bit or a sector while no process runs, at a place where a server must notice it: in a snapshot, a
    /// manifest, or a part of an increment with a checksum. Returns the place, if there is one. Does nothing while an
    /// earlier corruption has not been found: only one file's old content is kept.
    pub(crate) fn corrupt(&mut self, pick: u64, sector: bool) -> Option<(String, u64)> {
        if self.corrupted.is_some() {
            return None;
        }
        let mut places = Vec::new();
        for (path, bytes) in self.files.durable_image() {
            let covered = match path.rsplit('.').next() {
                Some("manifest") if find_last(&bytes, b"#SUM:").is_some() => bytes.len(),
                Some("rdb") if !path.contains("temp-") => bytes.len(),
                Some("aof") if path.ends_with(".incr.aof") => {
                    find_last(&bytes, b"#SUM:").unwrap_or(0)
                }
                _ => 0,
            };
            if covered > 0 && self.files.visible(&path) == Some(&bytes[..]) {
                places.push((path, bytes, covered));
            }
        }
        let count = (places.len() as u64).max(1);
        let (path, bytes, covered) = places.into_iter().nth((pick % count) as usize)?;
        let at = (pick / count % covered as u64) as usize;
        let mut corrupted = bytes.clone();
        if sector {
            let start = at / self.settings.sector * self.settings.sector;
            let end = (start + self.settings.sector).min(covered);
            // Overwrite with the beginning of the file: data of a valid form.
            let len = (end - start).min(start);
            corrupted.copy_within(0..len, start);
        } else {
            corrupted[at] ^= 1 << (pick >> 61);
        }
        let increment = path.ends_with(".incr.aof");
        let noticed = |&at: &usize| {
            corrupted[at] != bytes[at] && (!increment || keeps_checksum(&bytes, &corrupted, at))
        };
        (0..bytes.len()).find(noticed)?;
        self.files.overwrite(&path, &corrupted);
        self.corrupted = Some((path.clone(), bytes));
        Some((path, at as u64))
    }

    /// A process has loaded the files without finding the corruption: it was in nothing that matters.
    pub(crate) fn forget_corruption(&mut self) {
        self.corrupted = None;
    }

    /// Whether a file is corrupted, and no server has found that yet.
    pub(crate) fn is_corrupted(&self) -> bool {
        self.corrupted.is_some()
    }

    /// Whether a file was corrupted, and has not been restored.
    pub(crate) fn has_corruption(&self) -> bool {
        self.corrupted.is_some()
    }

    /// Restores the corrupted file; returns whether there was one.
    pub(crate) fn restore_corrupted(&mut self) -> bool {
        let Some((path, bytes)) = self.corrupted.take() else {
            return false;
        };
        self.files.overwrite(&path, &bytes);
        true
    }

    /// Whether a file has only zeros from this offset on.
    pub(crate) fn ends_in_zeros(&self, path: &str, from: u64) -> bool {
        let end = self
            .files
            .visible(path)
            .and_then(|bytes| bytes.get(from as usize..));
        end.is_some_and(|end| end.iter().all(|byte| *byte == 0))
    }

    /// Truncates a file durably, as an operator's repair does.
    pub(crate) fn repair(&mut self, path: &str, len: u64) {
        self.files.repair(path, len as usize);
    }

    fn half_done(&mut self) {
        self.first_failure = None;

        // (What follows an append has not begun; for what it overtakes, that is one of the outcomes.)
        let head = self.appends.pop_front().or_else(|| self.queue.pop_front());
        self.queue.clear();
        self.appends.clear();
        match head {
            Some((_, DiskRequest::Write { file, data }, _)) => {
                let total: usize = data.iter().map(|piece| piece.len()).sum();
                let kept = self.rng.below(total as u64 + 1) as usize;
                if let Ok(inode) = self.writable(file) {
                    inode.append(&data.concat()[..kept]);
                }
            }
            Some((_, request, _)) if self.rng.chance(500) => {
                self.perform(request).ok();
            }
            _ => {}
        }
    }

    /// How long it takes until all appends that overtake the queue are done.
    fn until_appended(&self, now: Micros) -> Micros {
        (self.appends.back()).map_or(0, |&(.., due)| due.saturating_sub(now))
    }

    /// How long the first request of the queue takes from now. It overtakes no append.
    fn duration(&mut self, now: Micros) -> Micros {
        let is_sync = matches!(
            self.queue.front(),
            Some((_, DiskRequest::Sync { .. } | DiskRequest::SyncDir { .. }, _))
        );
        self.until_appended(now)
            + if is_sync {
                let slow = self.rng.exponential(self.faults.slow_sync_us);
                let left = self.faults.slow_sync_until.saturating_sub(now);
                1 + self.rng.exponential(self.settings.sync_us) + slow.min(left)
            } else {
                1 + self.rng.exponential(self.settings.op_us)
            }
    }

    fn writable(&mut self, file: FileId) -> Result<&mut Inode, DiskError> {
        match self.open.get(&file) {
            Some(&(inode, OpenMode::Append | OpenMode::Create, _)) => Ok(self.files.inode(inode)),
            _ => Err(failure(DiskErrorKind::Io, "Bad file descriptor")),
        }
    }

    fn perform(&mut self, request: DiskRequest) -> Result<DiskReply, DiskError> {
        match request {
            DiskRequest::Open { file, path, mode } => {
                let inode = self.files.open(&path, mode)?;
                self.open.insert(file, (inode, mode, path));
                Ok(DiskReply::Opened {
                    len: self.files.inode(inode).len() as u64,
                })
            }
            DiskRequest::Read { file, offset, len } => {
                if self.rng.chance(self.faults.read_eio) {
                    return Err(failure(DiskErrorKind::Io, "Input/output error"));
                }
                match self.open.get(&file) {
                    Some(&(inode, OpenMode::Read, _)) => Ok(DiskReply::Data(
                        self.files.inode(inode).read(offset, len).to_vec(),
                    )),
                    _ => Err(failure(DiskErrorKind::Io, "Bad file descriptor")),
                }
            }
            DiskRequest::Write { file, data } => self.write(file, &data.concat()),
            DiskRequest::Sync { file } => {
                let fails = self.rng.chance(self.faults.sync_eio);
                let inode = self.writable(file)?;
                if fails {
                    inode.forget_dirty();
                    self.failed_syncs += 1;
                    return Err(failure(DiskErrorKind::Io, "Input/output error"));
                }
                inode.sync();
                Ok(DiskReply::Done)
            }
            DiskRequest::Truncate { path, len } => {
                self.files.find(&path)?.truncate(len as usize);
                Ok(DiskReply::Done)
            }
            DiskRequest::Lock { file, path, .. } => {
                let had = |(other, held): (&FileId, &String)| *other != file && *held == path;
                if self.locks.iter().any(had) {
                    return Err(failure(DiskErrorKind::Locked, "another server uses it"));
                }
                self.locks.insert(file, path);
                Ok(DiskReply::Done)
            }
            DiskRequest::Close { file } => match self.open.remove(&file) {
                None if self.locks.remove(&file).is_some() => Ok(DiskReply::Done),
                Some(_) => Ok(DiskReply::Done),
                None => Err(failure(DiskErrorKind::Io, "Bad file descriptor")),
            },
            DiskRequest::Rename { from, to } => {
                let renamed = self.files.rename(&from, &to)?;
                for (.., path) in self.open.values_mut().filter(|(.., path)| *path == from) {
                    path.clone_from(&to);
                }
                Ok(renamed)
            }
            DiskRequest::Remove { path } => self.files.remove(&path),
            DiskRequest::MakeDir { path } => self.files.make_dir(&path),
            DiskRequest::List { path } => self.files.list(&path),
            DiskRequest::Space { .. } => Ok(DiskReply::Space {
                free_bytes: self.faults.space.unwrap_or(u64::MAX),
            }),
            // Files have no times here, so no choice between them can rest on one.
            DiskRequest::Modified { path } => {
                (self.files.find(&path)).map(|_| DiskReply::Modified { unix_us: 0 })
            }
            DiskRequest::SyncDir { path } => {
                if self.rng.chance(self.faults.sync_eio) {
                    self.failed_syncs += 1;
                    return Err(failure(DiskErrorKind::Io, "Input/output error"));
                }
                self.files.sync_dir(&path);
                Ok(DiskReply::Done)
            }
        }
    }

    fn write(&mut self, file: FileId, bytes: &[u8]) -> Result<DiskReply, DiskError> {
        let broken = self.rng.chance(self.faults.write_eio);
        let part = self.rng.below(bytes.len() as u64 + 1);
        let space = self.faults.space;
        let inode = self.writable(file)?;
        if broken {
            inode.append(&bytes[..part as usize]);
            return Err(DiskError {
                written: part,
                ..failure(DiskErrorKind::Io, "Input/output error")
            });
        }
        let fits = space.unwrap_or(u64::MAX).min(bytes.len() as u64);
        inode.append(&bytes[..fits as usize]);
        self.faults.space = space.map(|space| space - fits);
        if fits < bytes.len() as u64 {
            let error = failure(DiskErrorKind::NoSpace, "No space left on device");
            return Err(DiskError {
                written: fits,
                ..error
            });
        }
        Ok(DiskReply::Done)
    }
}

/// Whether a checksum covers this byte of an increment, and is still there after the corruption. The last bytes before a
/// crash have none, because the next process starts a new checksum.
fn keeps_checksum(bytes: &[u8], corrupted: &[u8], at: usize) -> bool {
    let next = bytes[at..].windows(5).position(|part| part == b"#SUM:");
    next.is_some_and(|next| {
        let note = at + next..bytes.len().min(at + next + 40);
        !bytes[note.clone()].starts_with(b"#SUM:0:") && bytes[note.clone()] == corrupted[note]
    })
}

fn find_last(bytes: &[u8], what: &[u8]) -> Option<usize> {
    (bytes.windows(what.len())).rposition(|piece| piece == what)
}

fn failure(kind: DiskErrorKind, message: &str) -> DiskError {
    DiskError {
        kind,
        written: 0,
        message: message.to_owned(),
    }
}

#[cfg(test)]
mod tests;
