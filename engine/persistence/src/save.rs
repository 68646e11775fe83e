//! The snapshot file: when a save is due, and how the new file replaces the old one.
//!
//! ```text
//! temp file: open ─ writes ─ (a sync each 4 MB) ─ sync ─ close
//! commit:    lock ─ marker (see `order`) ─ rename over dbfilename ─ sync directory ─ done
//! ```
//!
//! The old snapshot is untouched until the rename, and the new one survives a power failure after the directory's
//! sync. Only then do the changes count as saved. After an error the temporary file is removed.

use super::aof::Aof;
use super::chain::{Chain, Progress};
use super::file;
use super::order::{Fingerprint, Order, SnapshotId};
use super::outbox::{Action, Answer, Outbox, Ticket};
use super::policy::SAVE_RETRY_MS;
use super::stream::{Stream, StreamOp, StreamProgress, StreamWait};
use super::{Settings, lock};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use bytes::Bytes;
use reprise_base::face::{DiskErrorKind, DiskReply, DiskRequest, Now};

/// Which operation of a save a disk answer belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wait {
    Stream(StreamWait),
    Chain,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SaveOperation {
    Lock,
    LockLog,
    Mark,
    Rename,
    SyncDir,
}

/// Counters and times for INFO.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Figures {
    pub saves: u64,
    pub last_failed: bool,
    pub consecutive_failures: u64,
    /// Unix time in seconds of the last successful save, or of startup.
    pub last_save_s: u64,
    pub last_duration_ms: Option<u64>,
}

/// A background save that begins as soon as it can.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Next {
    /// By BGSAVE SCHEDULE.
    Scheduled,
    /// BGSAVE has replied that it has started, so it counts as in progress.
    Promised,
}

#[derive(Debug)]
pub(super) struct Save {
    pub figures: Figures,
    pub next: Option<Next>,
    /// The number of changes that the last snapshot contains.
    saved_changes: u64,
    last_save_ms: u64,
    last_try_ms: Option<u64>,
    running: Option<Running>,
    number: u32,
    /// `dbfilename` at startup.
    usual_name: String,
    /// See [`Persistence::keep_earlier_files`](crate::Persistence::keep_earlier_files).
    pub is_unmarked: bool,
}

#[derive(Debug)]
struct Running {
    background: bool,
    started_ms: u64,
    changes: u64,
    stream: Option<Stream>,
    chain: Option<Chain<SaveOperation>>,
    target: String,
    fingerprint: Fingerprint,
    /// The number of the first base that has all of its data.
    seq: u64,
    /// The temporary file is complete, and waits for the commit.
    complete: Option<String>,
    /// The append-only file was asked to catch up with it.
    has_asked_log: bool,
    /// The snapshot on the disk has other content.
    is_new: bool,
}

impl Running {
    fn id(&self) -> SnapshotId {
        SnapshotId::new(&self.target, Some(&self.fingerprint))
    }
}

impl Save {
    pub(crate) fn new(now: Now, settings: &Settings) -> Save {
        Save {
            figures: Figures {
                last_save_s: now.unix_us / 1_000_000,
                ..Figures::default()
            },
            next: None,
            saved_changes: 0,
            last_save_ms: now.mono_ms(),
            last_try_ms: None,
            running: None,
            number: 0,
            usual_name: settings.db_filename.clone(),
            is_unmarked: false,
        }
    }

    pub(crate) fn running(&self) -> bool {
        self.running.is_some()
    }

    pub(crate) fn in_background(&self) -> bool {
        self.running
            .as_ref()
            .is_some_and(|running| running.background)
    }

    pub(crate) fn started_ms(&self) -> Option<u64> {
        self.running.as_ref().map(|running| running.started_ms)
    }

    /// Changes that are in no snapshot file. A foreground save (SAVE) blocks everybody until it is done, so its
    /// changes count as saved already, as in Redis.
    pub(crate) fn unsaved(&self, changes: u64) -> u64 {
        let running = self.running.as_ref().filter(|running| !running.background);
        changes.saturating_sub(running.map_or(self.saved_changes, |running| running.changes))
    }

    /// Marks the data set as of `changes` as saved: it was just loaded or received.
    pub(crate) fn set_saved(&mut self, changes: u64) {
        self.saved_changes = changes;
    }

    pub(crate) fn wants_more(&self) -> bool {
        self.running
            .as_ref()
            .and_then(|running| running.stream.as_ref())
            .is_some_and(Stream::wants_more)
    }

    /// Whether a save should start now, for a save point, because one was scheduled, or to let writes through again.
    /// Call only while no snapshot is being written.
    pub(crate) fn due(
        &self,
        now: Now,
        changes: u64,
        settings: &Settings,
        outbox: &mut Outbox,
    ) -> bool {
        let ms = now.mono_ms();
        let may_try = !self.figures.last_failed
            || self
                .last_try_ms
                .is_none_or(|last| ms.saturating_sub(last) > SAVE_RETRY_MS);
        if self.running() || !may_try {
            return false;
        }
        let unsaved = self.unsaved(changes);
        let point = settings.save_points.iter().find(|point| {
            unsaved >= point.changes && ms.saturating_sub(self.last_save_ms) / 1000 > point.seconds
        });
        if let Some(point) = point {
            outbox.notice(format!(
                "{} changes in {} seconds. Saving...",
                point.changes, point.seconds
            ));
        }
        // (Without writes, no save point would ever be reached.)
        point.is_some() || self.next.is_some() || self.stops_writes(settings)
    }

    /// Whether writes are refused until a save succeeds.
    pub(crate) fn stops_writes(&self, settings: &Settings) -> bool {
        self.figures.last_failed
            && settings.stop_writes_on_save_error
            && !settings.save_points.is_empty()
    }

    /// Opens the file. `changes`: the number of changes that the snapshot contains. `seq`: its place among the bases.
    pub(crate) fn begin(
        &mut self,
        now: Now,
        background: bool,
        changes: u64,
        seq: u64,
        settings: &Settings,
        outbox: &mut Outbox,
    ) {
        // (INFO does not show a foreground save, so it cannot stand for a promised one.)
        self.next
            .take_if(|next| background || *next == Next::Scheduled);
        self.number += 1;
        self.figures.saves += 1;
        self.last_try_ms = Some(now.mono_ms());
        if background {
            outbox.notice("Background saving started".into());
        }
        let wrap = |wait| Ticket::Save(Wait::Stream(wait));
        let (path, incremental) = (
            settings.temp_snapshot_path(),
            settings.rdb_save_incremental_fsync,
        );
        let stream = Stream::start(self.number, file::SNAPSHOT, path, incremental, wrap, outbox);
        self.running = Some(Running {
            background,
            started_ms: now.mono_ms(),
            changes,
            stream: Some(stream),
            chain: None,
            target: settings.db_filename.clone(),
            fingerprint: Fingerprint::default(),
            seq,
            complete: None,
            has_asked_log: false,
            is_new: false,
        });
    }

    pub(crate) fn push(&mut self, piece: Bytes, outbox: &mut Outbox) {
        if let Some(running) = &mut self.running
            && let Some(stream) = &mut running.stream
        {
            running.fingerprint.update(&piece);
            stream.push(piece, outbox);
        }
    }

    /// Gives a complete snapshot its name, once an append-only file that counts as later has synced the same data.
    pub(crate) fn commit(&mut self, aof: &mut Aof, settings: &Settings, outbox: &mut Outbox) {
        let Some(running) = self.running.as_mut().filter(|it| it.complete.is_some()) else {
            return;
        };
        if running.seq == 0 && !self.is_unmarked {
            if !core::mem::replace(&mut running.has_asked_log, true) {
                aof.catch_up_with_snapshot();
            }
            if aof.lags_behind_snapshot() {
                return;
            }
        }
        let mut steps = Vec::new();
        if !self.is_unmarked {
            let lock = match running.target == self.usual_name {
                true => file::SNAPSHOT_LOCK,
                false => file::OTHER_SNAPSHOT_LOCK,
            };
            steps.push((
                SaveOperation::Lock,
                lock::lock_snapshot(lock, &running.target, 0),
            ));
            running.is_new = aof.order.add_snapshot(running.id());
        }
        if !self.is_unmarked && aof.may_exist() {
            let extent = match running.seq {
                0 => aof.durable_extent(),
                _ => aof.order.log_end,
            };
            let marker = aof.order.mark(running.id(), running.seq, extent);
            let dir = || settings.append_dirname.clone();
            steps.push((SaveOperation::Mark, DiskRequest::MakeDir { path: dir() }));
            // (A marker beside another server's append-only file would make it load our snapshot.)
            steps.extend((!aof.locked).then(|| (SaveOperation::LockLog, lock::lock_aof(settings))));
            let create = marker.create(file::SNAPSHOT_MARKER, settings);
            steps.extend(create.map(|request| (SaveOperation::Mark, request)));
            steps.push((SaveOperation::Mark, DiskRequest::SyncDir { path: dir() }));
        }
        let from = running.complete.take().unwrap_or_default();
        let (to, path) = (running.target.clone(), ".".to_string());
        steps.push((SaveOperation::Rename, DiskRequest::Rename { from, to }));
        steps.push((SaveOperation::SyncDir, DiskRequest::SyncDir { path }));
        running.chain = Some(Chain::start(steps, Ticket::Save(Wait::Chain), outbox));
    }

    pub(crate) fn end(&mut self, outbox: &mut Outbox) {
        if let Some(stream) = self
            .running
            .as_mut()
            .and_then(|running| running.stream.as_mut())
        {
            stream.end(outbox);
        }
    }

    /// Aborts the save on request, without counting a failure. If its file is complete, the save goes on.
    pub(crate) fn call_off(&mut self, outbox: &mut Outbox) {
        if self
            .running
            .as_ref()
            .is_some_and(|running| running.stream.is_some())
        {
            self.drop_running(outbox);
            outbox.warn("Background saving terminated by signal 10".into());
        }
    }

    pub(crate) fn on_disk(
        &mut self,
        now: Now,
        wait: Wait,
        result: Answer,
        order: &mut Order,
        settings: &Settings,
        outbox: &mut Outbox,
    ) {
        let Some(running) = &mut self.running else {
            return;
        };
        match (wait, &mut running.stream, &mut running.chain) {
            (Wait::Stream(wait), Some(stream), _) => match stream.on_disk(wait, result) {
                StreamProgress::Going => {}
                StreamProgress::Finished => {
                    running.complete = Some(stream.path.clone());
                    running.stream = None;
                }
                StreamProgress::Failed(op, error) => {
                    let path = &stream.path;
                    let dir = &settings.dir;
                    let why = &error.message;
                    outbox.warn(match op {
                        StreamOp::Open => format!(
                            "Failed opening the temp RDB file {path} (in server root dir {dir}) for saving: {why}"
                        ),
                        StreamOp::Write => format!("Write error saving DB on disk(rdbSaveRio): {why}"),
                        StreamOp::Sync => format!("Write error saving DB on disk(fsync): {why}"),
                        StreamOp::Close => format!("Write error saving DB on disk(fclose): {why}"),
                    });
                    self.fail(now, outbox);
                }
            },
            (Wait::Chain, _, Some(chain)) => {
                // Where no lock can be made, the save goes on without one.
                let result = result.or_else(|error| {
                    match matches!(
                        chain.current(),
                        Some(SaveOperation::Lock | SaveOperation::LockLog)
                    ) && error.kind != DiskErrorKind::Locked
                    {
                        true => Ok(DiskReply::Done),
                        false => Err(error),
                    }
                });
                match chain.on_disk(&result, Ticket::Save(Wait::Chain), outbox) {
                    Progress::Going => {}
                    Progress::Done => {
                        order.on_saved(running.id(), settings, outbox);
                        self.succeed(now, outbox);
                    }
                    Progress::Failed(step, error) => {
                        if running.is_new && step != SaveOperation::SyncDir {
                            order.on_not_saved(running.id(), settings, outbox);
                        }
                        let (temp, target, dir) = (
                            settings.temp_snapshot_path(),
                            &running.target,
                            &settings.dir,
                        );
                        let why = &error.message;
                        outbox.warn(match step {
                        SaveOperation::Lock => lock::snapshot_refusal(target, settings, why),
                        SaveOperation::LockLog => lock::refusal(settings, why),
                        SaveOperation::Mark => format!(
                            "Error recording in {} that {target} is saved: {why}",
                            settings.append_dirname
                        ),
                        SaveOperation::Rename => format!(
                            "Error moving temp DB file {temp} on the final destination {target} (in server root \
                             dir {dir}): {why}"
                        ),
                        SaveOperation::SyncDir => format!("Write error saving DB on disk(fsyncFileDir): {why}"),
                    });
                        outbox.remove(temp);
                        self.fail(now, outbox);
                    }
                }
            }
            _ => {}
        }
    }

    fn succeed(&mut self, now: Now, outbox: &mut Outbox) {
        let Some(running) = self.running.take() else {
            return;
        };
        outbox.notice("DB saved on disk".into());
        if running.background {
            outbox.notice("Background saving terminated with success".into());
            self.figures.last_duration_ms = Some(now.mono_ms() - running.started_ms);
        }
        self.saved_changes = running.changes;
        self.last_save_ms = now.mono_ms();
        self.figures.last_save_s = now.unix_us / 1_000_000;
        self.figures.last_failed = false;
        self.figures.consecutive_failures = 0;
        outbox.push(Action::SaveDone);
    }

    fn fail(&mut self, now: Now, outbox: &mut Outbox) {
        if let Some(running) = self.running.as_ref().filter(|running| running.background) {
            outbox.warn("Background saving error".into());
            self.figures.last_failed = true;
            self.figures.consecutive_failures += 1;
            self.figures.last_duration_ms = Some(now.mono_ms() - running.started_ms);
        }
        self.drop_running(outbox);
    }

    fn drop_running(&mut self, outbox: &mut Outbox) {
        if let Some(running) = self.running.take() {
            if let Some(stream) = running.stream {
                stream.abort(outbox);
            }
            outbox.push(Action::SaveAborted);
        }
    }
}
