//! The append-only file: a set of files, listed by a [`Manifest`], that together log every write.
//!
//! ```text
//!                          prepare     begin_rewrite(at)                     end of the snapshot
//!  increment n ───────────────┼───────────────┤ drain, sync                            │
//!  make n+1, manifest(base, n, n+1) ─────────▶├─────────── increment n+1 ──────────────┼────────────────▶
//!                         snapshot as of `at` ├── temp base ── sync ──┤ rename, manifest(new base, n+1) │ delete old
//! ```
//!
//! The next increment is created before the rewrite begins, so new writes wait only for the last sync of the old one.
//!
//! # Durability by `appendfsync` policy
//!
//! * `always`: [`Aof::durable`] is the synced offset; replies to later writes are held. A failed write or sync ends
//!   the process outside a group, since clients were promised durability. (A checksum written on its own promises nothing: if it
//!   fails it is retried, as under the other policies.)
//! * `everysec`: replies are held until the kernel has the write, so that they survive the end of the process. A sync is
//!   sent at most a second after the first byte that needs it, even if no more writes come.
//! * `no`: the same, but the kernel decides when to sync.
//!
//! What happens when the disk fails: see `policy`. When it runs out of space: see `room`.

mod chains;
mod cut;
mod power;
mod rewrite;
mod room;
mod steps;

pub(super) use steps::{dir_failure, manifest_requests};

use super::aof_sum::RunningChecksum;
use super::appender::{Appender, Conditions, Verdict};
use super::chain::Chain;
use super::manifest::{Entry, Manifest};
use super::order::{Extent, Order};
use super::outbox::{Action, Answer, Outbox};
use super::recall::Landmark;
use super::stream::{Stream, StreamWait};
use super::{Fsync, Settings, file, lock};
use alloc::collections::BTreeSet;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::ops::Range;
use reprise_base::face::{DiskRequest, FileId, Now};
use reprise_base::journal::Journal;
use steps::{AofStep, Purpose, manifest_steps};

/// Which part of the append-only file a disk answer belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wait {
    Write(FileId),
    Sync(FileId),
    Truncate(FileId),
    Chain,
    Space,
    Base(StreamWait),
}

/// Whether the append-only file is on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Off,
    /// On, but the data set is still loading: no file is open.
    Starting,
    /// Switched on, but no complete base exists yet: the first rewrite is pending or running.
    Waiting,
    On,
    /// Switched off, but the last bytes are not durable yet.
    Closing,
}

/// Progress of a flush before a shutdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FlushState {
    /// Wait for more disk answers.
    Pending,
    /// Everything is durable, or there is no append-only file.
    Done,
    /// The file cannot be made durable now: the disk has failed, or the first base is not complete.
    Failed,
}

/// An increment created in advance, see [`Aof::prepared`].
#[derive(Debug)]
struct PreparedIncrement {
    file: FileId,
    path: String,
}

#[derive(Debug)]
struct Rewrite {
    at: u64,
    /// The journal's selected database at `at`.
    db: Option<u32>,
    started_ms: u64,
    /// The base being written; `None` once it is complete.
    base: Option<Stream>,
    base_path: String,
    base_len: u64,
    /// The lowest number that the base may get.
    min_seq: u64,
    /// For a base made of commands: the checksum of the bytes since the last checksum note.
    commands: Option<RunningChecksum>,
    stage: Stage,
    /// Why writing the base failed; the rewrite is aborted when the current chain ends.
    base_error: Option<String>,
    /// For a first base: up to where the journal had been replied to when it was complete.
    replied_to: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    /// The old increment gets its last bytes and is synced.
    Drain,
    /// The new increment is being created.
    Rotate,
    /// The new increment is in use; the base is being written.
    Base,
    /// The manifest is being switched to the new base.
    Switch,
}

/// File sizes in bytes, as found by loading.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Sizes {
    /// All files that hold data.
    pub total: u64,
    pub base: u64,
    /// The last increment.
    pub last: u64,
    /// The last increment's sequence number and length.
    pub newest: Option<(u64, u64)>,
    /// The sequence number and length of the nearest non-empty increment before the last.
    pub before_last: Option<(u64, u64)>,
    /// The manifest on disk still lists increments that are history now.
    pub manifest_is_old: bool,
}

/// Counters and times for INFO.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Figures {
    pub rewrites: u64,
    pub consecutive_failures: u64,
    pub last_rewrite_ms: Option<u64>,
    pub last_rewrite_failed: bool,
    pub delayed_syncs: u64,
    /// Size in bytes after the last rewrite, or of the base at the start.
    pub base_size: u64,
}

#[derive(Debug)]
pub(super) struct Aof {
    pub state: State,
    pub manifest: Manifest,
    pub order: Order,
    /// A snapshot waits until the journal is synced up to here.
    snapshot_needs: u64,
    /// Names of increments that an interrupted or failed switch has left, and the manifest did not list.
    pub strays: BTreeSet<String>,
    /// Files that a rewrite has replaced are not deleted.
    pub keeps_history: bool,
    pub figures: Figures,
    pub scheduled: bool,
    /// The database in which the loaded replication history goes on. A primary that continues it sends no SELECT, so an
    /// increment begins with this one if the journal knows of none.
    pub inherited_db: Option<u32>,
    appender: Option<Appender>,
    chain: Option<(Purpose, Chain<AofStep>)>,
    /// A chain whose directory sync failed and must be retried.
    retry: Option<(u64, Purpose)>,
    rewrite: Option<Rewrite>,
    room: room::Room,
    /// The next rewrite's increment: empty, open, and already in the manifest.
    prepared: Option<PreparedIncrement>,
    /// The data was loaded from a snapshot file, and the first base must still be written from it.
    first_base_from_snapshot: bool,
    /// The last first base was needed because the data was replaced, not because the file was switched on.
    pub was_rebased: bool,
    /// The start of the current rewrite was already logged, while its increment was being created.
    start_logged: bool,
    streams: u32,
    dir_made: bool,
    /// The append-only file is locked, or locking is not possible here.
    pub locked: bool,
    /// A CONFIG SET waits for the lock.
    lock_requested: bool,
    /// Why the lock for a CONFIG SET could not be taken.
    pub lock_refusal: Option<String>,
    /// Total size of all files except the current increment.
    settled_bytes: u64,
    /// An older increment that still holds needed data lacks its end: a sync has failed, or it took no more writes.
    old_sync_error: Option<String>,
    dir_error: Option<String>,
    /// Why the last attempt at a first base failed; before the first one for replaced data, the error of the old file.
    first_base_error: Option<String>,
    /// The journal's sealed end at the last pump.
    sealed: u64,
    durable: u64,
    flush_to: Option<u64>,
    /// Up to here the journal is to be synced without delay.
    pub urgent_to: u64,
    /// See [`crate::Persistence::set_in_group`].
    pub is_in_group: bool,
    /// The last backoff before a rewrite: in minutes, or in seconds while writes are refused.
    backoff_steps: u64,
    pub backoff_since_ms: Option<u64>,
}

impl Aof {
    /// What is durable was written, what was written is in the journal, and what was not can still be read there.
    pub(crate) fn invariants(&self, journal: &Journal) {
        if let Some(appender) = &self.appender {
            assert!(appender.synced <= appender.written && appender.synced_len <= appender.len);
            assert!((journal.start()..=journal.sealed()).contains(&appender.written));
        }
    }

    pub(crate) fn new(enabled: bool) -> Aof {
        Aof {
            state: if enabled { State::Starting } else { State::Off },
            manifest: Manifest::default(),
            order: Order::default(),
            snapshot_needs: 0,
            strays: BTreeSet::new(),
            keeps_history: false,
            figures: Figures::default(),
            scheduled: false,
            inherited_db: None,
            appender: None,
            chain: None,
            retry: None,
            rewrite: None,
            room: room::Room::default(),
            prepared: None,
            first_base_from_snapshot: false,
            was_rebased: false,
            start_logged: false,
            streams: 0,
            dir_made: false,
            locked: false,
            lock_requested: false,
            lock_refusal: None,
            settled_bytes: 0,
            old_sync_error: None,
            dir_error: None,
            first_base_error: None,
            sealed: 0,
            durable: 0,
            flush_to: None,
            urgent_to: 0,
            is_in_group: false,
            backoff_steps: 0,
            backoff_since_ms: None,
        }
    }

    // ---- state

    pub(crate) fn rewriting(&self) -> bool {
        self.rewrite.is_some() || self.preparing()
    }

    /// Whether the increment for a rewrite is being made.
    pub(super) fn preparing(&self) -> bool {
        let running = self.chain.iter().map(|(purpose, _)| purpose);
        let mut purposes = running.chain(self.retry.iter().map(|(_, purpose)| purpose));
        purposes.any(|purpose| matches!(purpose, Purpose::Prepare { .. }))
    }

    /// Whether the append-only file was switched on and its first base is incomplete, so it cannot restore data yet.
    pub(crate) fn writes_first_base(&self) -> bool {
        // (At startup the snapshot file still has all the data.)
        self.state == State::Waiting && !self.first_base_from_snapshot
    }

    pub(crate) fn rewrite_started_ms(&self) -> Option<u64> {
        self.rewrite.as_ref().map(|rewrite| rewrite.started_ms)
    }

    pub(crate) fn base_is_commands(&self) -> bool {
        self.rewrite
            .as_ref()
            .is_some_and(|rewrite| rewrite.commands.is_some())
    }

    pub(crate) fn wants_base(&self) -> bool {
        let base = self
            .rewrite
            .as_ref()
            .filter(|rewrite| rewrite.base_error.is_none())
            // (The old increment's last bytes go first, because replies may wait for them; unless it takes none.)
            .filter(|rewrite| rewrite.stage != Stage::Drain || self.has_failed_write())
            .and_then(|rewrite| rewrite.base.as_ref());
        base.is_some_and(Stream::wants_more)
    }

    /// Replies to commands up to this journal offset may be sent.
    pub(crate) fn durable(&self) -> u64 {
        self.durable
    }

    /// The journal offset up to which data is on stable storage; `None` if the append-only file is off or incomplete.
    pub(crate) fn synced(&self) -> Option<u64> {
        let appender = self.appender.as_ref().filter(|_| self.state == State::On)?;
        self.old_sync_error.is_none().then_some(appender.synced)
    }

    /// The oldest journal offset that still has to be written to the file.
    pub(crate) fn needed_from(&self) -> Option<u64> {
        if let Some(appender) = &self.appender {
            return Some(appender.written);
        }
        match (&self.chain, &self.rewrite) {
            (Some((Purpose::Start { offset, .. }, _)), _) => Some(*offset),
            (Some((Purpose::Cut(next), _)), _) => Some(next.written),
            (_, Some(rewrite)) if self.state == State::Waiting => Some(rewrite.at),
            _ => None,
        }
    }

    /// Why write commands must be refused: the operating system's error text.
    pub(crate) fn error(&self) -> Option<&str> {
        let appender = self.appender.as_ref().filter(|_| self.state != State::Off);
        let of_appender = appender.and_then(|appender| {
            appender
                .write_error
                .as_ref()
                .or(appender.sync_error.as_ref())
        });
        of_appender
            .or(self.old_sync_error.as_ref())
            .or(self.dir_error.as_ref())
            .or(self.first_base_error.as_ref())
            .map(String::as_str)
    }

    /// See [`crate::Persistence::failed_append`].
    pub(crate) fn failed_append(&self) -> Option<(u64, &str)> {
        let is_promised = matches!(self.state, State::On | State::Closing);
        let appender = self.appender.as_ref().filter(|_| is_promised)?;
        // (Loading would end before this increment.)
        if let Some(why) = &self.old_sync_error {
            return Some((0, why));
        }
        let why = (appender.write_error.as_ref()).or(appender.sync_error.as_ref())?;
        Some((appender.written, why))
    }

    pub(crate) fn current_size(&self) -> u64 {
        self.settled_bytes + self.appender.as_ref().map_or(0, |appender| appender.len)
    }

    /// Journal bytes that are not in the file yet.
    pub(crate) fn unwritten(&self) -> u64 {
        self.appender
            .as_ref()
            .map_or(0, |appender| self.sealed.saturating_sub(appender.written))
    }

    /// `aof_delayed_fsync`.
    pub(crate) fn delayed_syncs(&self) -> u64 {
        self.figures.delayed_syncs
            + self
                .appender
                .as_ref()
                .map_or(0, |appender| appender.delayed_syncs)
    }

    /// Whether the last increment is being synced.
    pub(crate) fn syncing(&self) -> bool {
        self.appender.as_ref().is_some_and(Appender::syncing)
    }

    pub(crate) fn sync_under_way(&self) -> bool {
        self.appender
            .as_ref()
            .is_some_and(|appender| appender.synced < appender.written && appender.busy())
    }

    pub(crate) fn deadline_ms(&self, settings: &Settings, snapshotting: bool) -> Option<u64> {
        let retry = self.retry.as_ref().map(|retry| retry.0);
        let Some(appender) = &self.appender else {
            return retry;
        };
        let append = appender.deadline_ms(self.conditions(settings, snapshotting));
        append.into_iter().chain(retry).min()
    }

    // ---- snapshots

    /// For a snapshot that begins now: the number of the first base that will have all of its data (see `order`).
    pub(crate) fn place_snapshot(&mut self) -> u64 {
        // (After a failed sync, loading stops at the last good one.)
        if self.state == State::On && !self.has_failed_sync() {
            return 0;
        }
        let is_continued =
            self.rewrite.is_some() && matches!(self.state, State::On | State::Waiting);
        let earlier_base_is_coming = !is_continued && (self.rewrite.is_some() || self.switching());
        let next = (self.manifest.base_seq + 1).max(self.order.next_base_seq);
        self.order.next_base_seq = next + u64::from(earlier_base_is_coming);
        self.order.next_base_seq
    }

    /// Whether a start could find an append-only file of ours beside a snapshot that is saved now.
    pub(crate) fn may_exist(&self) -> bool {
        self.state != State::Off
            || self.rewriting()
            || self.switching()
            // (Parts that a crash has left without a manifest must keep a marker, or they look like another program's.)
            || (!self.manifest.is_empty() || self.order.has_markers()) && !self.order.log_is_foreign
    }

    /// How much of the append-only file is durable, if it is in use and no sync has failed.
    pub(crate) fn durable_extent(&self) -> Option<Extent> {
        let is_open = matches!(self.state, State::On | State::Closing) && !self.has_failed_sync();
        let appender = self.appender.as_ref().filter(|_| is_open)?;
        let is_current = |entry: &&Entry| appender.path.ends_with(&entry.name);
        Some(Extent {
            base_seq: self.manifest.base.as_ref().map_or(0, |base| base.seq),
            increment_seq: self.manifest.increments.iter().find(is_current)?.seq,
            bytes: appender.synced_len,
        })
    }

    /// Has everything so far synced without delay: the file is to count as later than a snapshot, also after a power failure.
    pub(crate) fn catch_up_with_snapshot(&mut self) {
        self.snapshot_needs = self.sealed;
    }

    /// Whether the sync of `catch_up_with_snapshot` is still to come.
    pub(crate) fn lags_behind_snapshot(&self) -> bool {
        self.synced().is_some_and(|at| at < self.snapshot_needs) && self.error().is_none()
    }

    // ---- every turn

    /// Sends new journal bytes to the disk and advances whatever is running.
    pub(crate) fn pump(
        &mut self,
        now: Now,
        journal: &Journal,
        settings: &Settings,
        snapshotting: bool,
        outbox: &mut Outbox,
    ) {
        if let Some(appender) = &self.appender {
            // The journal does not continue where the file ends: appending would leave a gap or mix in another
            // history. Callers must `rebase` first; this check guards against a missing call.
            let next = appender.written.min(appender.limit);
            if next < journal.start() || next > journal.sealed() {
                self.rebase(journal.sealed(), outbox);
            }
        }
        self.sealed = journal.sealed();
        if let Some((_, purpose)) = self.retry.take_if(|retry| now.mono_ms() >= retry.0)
            && let Some(target) = purpose.target()
        {
            let steps = manifest_steps(settings, target);
            self.start_chain(purpose, steps, outbox);
        }
        let conditions = self.conditions(settings, snapshotting);
        if let Some(appender) = &mut self.appender {
            appender.pump(now, journal, conditions, outbox);
        }
        self.step(now, settings, outbox);
        self.finish_closing(settings, outbox);
        self.release(settings, snapshotting);
    }

    fn conditions(&self, settings: &Settings, snapshotting: bool) -> Conditions {
        let draining = self
            .rewrite
            .as_ref()
            .is_some_and(|rewrite| rewrite.stage == Stage::Drain);
        Conditions {
            fsync: settings.fsync,
            hold_sync: settings.no_fsync_on_rewrite && (snapshotting || self.rewrite.is_some()),
            hurry: self.flush_to.is_some()
                || self.urgent_to > 0 && self.synced().is_some_and(|at| at < self.urgent_to)
                || self.lags_behind_snapshot()
                || self.state == State::Closing
                || draining
                || self.completing(),
            timestamps: settings.aof_timestamps,
            promised: matches!(self.state, State::On | State::Closing) && !self.is_in_group,
            announces_stream: self.is_in_group,
        }
    }

    /// Whether the first base is complete and being switched to. From then on the increment must contain every write
    /// whose reply was sent, so replies are held as `appendfsync` requires.
    fn completing(&self) -> bool {
        let complete = |rewrite: &Rewrite| rewrite.base.is_none() && rewrite.stage >= Stage::Base;
        self.state == State::Waiting
            && (self.switching() || self.rewrite.as_ref().is_some_and(complete))
    }

    /// Whether the switch to a new base is running or waiting for a retry.
    fn switching(&self) -> bool {
        let running = self.chain.iter().map(|(purpose, _)| purpose);
        let mut purposes = running.chain(self.retry.iter().map(|(_, purpose)| purpose));
        purposes.any(|purpose| matches!(purpose, Purpose::Switch { .. }))
    }

    fn release(&mut self, settings: &Settings, snapshotting: bool) {
        let conditions = self.conditions(settings, snapshotting);
        let promised = matches!(self.state, State::On | State::Closing) || self.completing();
        let is_left_to_group = self.is_in_group && self.error().is_some();
        let needs_sync =
            conditions.fsync == Fsync::Always && !conditions.hold_sync && !is_left_to_group;
        let durable = match &self.appender {
            Some(appender) if promised && needs_sync => appender.synced,
            Some(appender) if promised && self.error().is_none() => appender.written,
            _ => self.sealed,
        };
        self.durable = self.durable.max(durable);
    }

    /// Whether everything is durable since [`Aof::flush`] was called for a shutdown.
    pub(crate) fn flush_state(&self) -> FlushState {
        let Some(target) = self.flush_to else {
            return FlushState::Done;
        };
        match (&self.appender, self.state) {
            (_, State::Off | State::Starting) => FlushState::Done,
            (_, State::Waiting) if self.first_base_from_snapshot => FlushState::Done,
            (_, State::Waiting) => FlushState::Failed,
            _ if self.error().is_some() => FlushState::Failed,
            (Some(appender), _) if appender.synced < target || appender.needs_history_note() => {
                FlushState::Pending
            }
            _ => FlushState::Done,
        }
    }

    /// Write and sync without delay from now on, until [`Aof::end_flush`].
    pub(crate) fn flush(&mut self, journal: &Journal, outbox: &mut Outbox) {
        self.flush_to = Some(journal.sealed());
        if !matches!(self.state, State::Off | State::Starting) {
            outbox.notice("Calling fsync() on the AOF file.".into());
        }
    }

    /// Flushes what was added to the journal since [`Aof::flush`]; false if nothing was, or if there is no complete
    /// append-only file.
    pub(crate) fn flush_rest(&mut self, journal: &Journal) -> bool {
        let idle = matches!(self.state, State::Off | State::Starting | State::Waiting);
        let grown = self
            .flush_to
            .is_some_and(|target| target < journal.sealed());
        if grown && !idle {
            self.flush_to = Some(journal.sealed());
        }
        grown && !idle
    }

    /// Has the file end with a `#HISTORY` note, if it is complete and takes the journal up to `end`.
    pub(crate) fn name_history(&mut self, history: Option<(&str, u32)>, end: u64) {
        let is_complete = self.synced().is_some();
        if let Some(appender) = &mut self.appender {
            appender.name_history(history.filter(|_| is_complete && end <= appender.limit));
        }
    }

    /// The file that has these offsets of the replication stream, and the landmarks around them.
    pub(crate) fn place_of(&self, offsets: &Range<u64>) -> Option<(&str, [Landmark; 2])> {
        let appender = self.appender.as_ref()?;
        Some((&appender.path, appender.landmarks()?.around(offsets)?))
    }

    pub(crate) fn end_flush(&mut self) {
        self.flush_to = None;
    }

    // ---- disk answers

    pub(crate) fn on_disk(
        &mut self,
        now: Now,
        wait: Wait,
        result: Answer,
        settings: &Settings,
        snapshotting: bool,
        outbox: &mut Outbox,
    ) {
        let conditions = self.conditions(settings, snapshotting);
        let verdict = match (wait, &mut self.appender) {
            (Wait::Write(file), Some(appender)) if appender.file == file => {
                appender.on_write(now, result, conditions, outbox)
            }
            (Wait::Sync(file), Some(appender)) if appender.file == file => {
                appender.on_sync(result, conditions, outbox)
            }
            (Wait::Truncate(file), Some(appender)) if appender.file == file => {
                appender.on_truncate(result, outbox)
            }
            (Wait::Chain, _) => self.on_chain(now, result, settings, outbox),
            (Wait::Space, _) => {
                self.on_space(result);
                Verdict::Fine
            }
            (Wait::Base(wait), _) => {
                self.on_base(wait, result, outbox);
                Verdict::Fine
            }
            _ => Verdict::Fine,
        };
        if verdict == Verdict::Fatal {
            return outbox.push(Action::Exit);
        }
        self.step(now, settings, outbox);
        self.finish_closing(settings, outbox);
        self.release(settings, snapshotting);
    }

    // ---- helpers

    /// The steps that must precede any change in the directory: create it, and lock the append-only file.
    fn dir_steps(&self, settings: &Settings) -> Vec<(AofStep, DiskRequest)> {
        let mut steps = Vec::new();
        if !self.dir_made {
            let path = settings.append_dirname.clone();
            steps.push((AofStep::MakeDir, DiskRequest::MakeDir { path }));
            let path = ".".to_string();
            steps.push((AofStep::MakeDir, DiskRequest::SyncDir { path }));
        }
        if !self.locked {
            steps.push((AofStep::Lock, lock::lock_aof(settings)));
        }
        steps
    }

    /// The file id for the next increment: the one that the current increment does not use.
    fn other_file(&self) -> FileId {
        match &self.appender {
            Some(appender) if appender.file == file::INCREMENT_A => file::INCREMENT_B,
            _ => file::INCREMENT_A,
        }
    }
}
