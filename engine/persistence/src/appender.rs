//! Writes the journal to one increment file, and tracks what is written and what is synced.
//!
//! At most one write is in flight. New journal bytes go with the next one, so a slow disk makes batches larger, not
//! queues longer (under `always` this is group commit: one write and one sync for all commands of a batch). Nothing
//! is buffered here: a failed write is read from the journal again.
//!
//! Replies wait for the write under every policy, so no write is put off: neither to gather more, nor for a sync.

use super::aof_sum::{self, NOTE_BYTES, RunningChecksum};
use super::outbox::{Answer, Outbox, Ticket};
use super::policy::{Failure, RETRY_MS, Remedy, SLOW_SYNC_MS, remedy};
use super::recall::{Landmark, Landmarks};
use super::{Fsync, aof};
use alloc::collections::VecDeque;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;
use core::mem;
use reprise_base::face::{DiskRequest, FileId, Now};
use reprise_base::journal::Journal;

/// Largest write: it bounds the loss from a torn batch, and is enough to keep a fast disk busy. A longer backlog is written
/// in pieces.
const MAX_BATCH: u64 = 8 << 20;
/// Of the places where a piece can end, about one in this many bytes is remembered.
const CUT_BYTES: u64 = 64 << 10;
/// Milliseconds between syncs under `everysec`, and between checksums.
const SECOND_MS: u64 = 1000;
/// Write errors are logged at most this often.
const ERROR_LOG_MS: u64 = 30_000;

/// What the appender must know from its owner at each call.
#[derive(Clone, Copy, Debug)]
pub(super) struct Conditions {
    pub fsync: Fsync,
    /// Leave syncs to the kernel for now (`no-appendfsync-on-rewrite` while a snapshot is written).
    pub hold_sync: bool,
    /// Write and sync without delay: the file is being closed, or the server stops.
    pub hurry: bool,
    /// Put `#TS:` lines between commands.
    pub timestamps: bool,
    /// Replies depend on this file: under `always` an error ends the process.
    pub promised: bool,
    /// Say before each write which part of the replication stream it has.
    pub announces_stream: bool,
}

/// An event that the owner must react to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Fine,
    /// Promised durability is lost: exit.
    Fatal,
}

#[derive(Debug)]
pub(super) struct Appender {
    pub file: FileId,
    pub path: String,
    /// Length in bytes of the intact part of the file.
    pub len: u64,
    /// The file contains the journal up to this offset.
    pub written: u64,
    /// The journal is durable up to this offset.
    pub synced: u64,
    /// The file is durable up to this length in bytes.
    pub synced_len: u64,
    /// From this offset on the journal belongs to the next increment.
    pub limit: u64,
    flight: Flight,
    /// Offsets between two commands that are not written yet, ascending. A piece ends at one if it can, so that a
    /// process that is killed leaves no part of a command.
    cuts: VecDeque<u64>,
    /// What the sync in flight will make durable.
    syncing: Option<Syncing>,
    /// Number of successful writes, and how many of them are durable.
    writes: u64,
    synced_writes: u64,
    /// When the last sync began.
    pub last_sync_ms: u64,
    /// When the sync in flight began, or was last reported as slow.
    slow_since_ms: u64,
    retry_ms: Option<u64>,
    last_error_log_ms: Option<u64>,
    /// The second in the last `#TS:` line.
    timestamp_s: u64,
    /// The journal's database at the start of the file, until a SELECT for it has been written.
    select: Option<u32>,
    /// Bytes to write before the journal's: notes, a SELECT, or the rest of a partly written line.
    prefix: Bytes,
    /// The notes at the end of the write in flight.
    note: Bytes,
    /// The replication ID and the database for the `#HISTORY` note that is to end the file.
    history: Option<(String, u32)>,
    /// The offset in the last `#HISTORY` note if nothing follows it; and the value once the write in flight succeeds.
    history_at: Option<u64>,
    next_history_at: Option<u64>,
    /// The last note that has announced a part of the stream is of another history than the present one.
    has_new_id: bool,
    landmarks: Landmarks,
    /// Whether the file ends with a complete command, and not inside a backlog.
    at_boundary: bool,
    /// Checksum of the bytes since the last checksum note; `None` if unknown, then a restart note is written first.
    sum: Option<RunningChecksum>,
    /// The value of `sum` once the write in flight succeeds.
    next_sum: Option<RunningChecksum>,
    /// The nearest non-empty increment before this one: sequence number and length.
    pub follows: Option<(u64, u64)>,
    /// When the last checksum was written.
    noted_ms: u64,
    /// The last write error, until a write succeeds.
    pub write_error: Option<String>,
    /// The sync error, if one failed. It is never cleared: nobody knows which bytes of this file are durable.
    pub sync_error: Option<String>,
    /// For how many periods of [`SLOW_SYNC_MS`] writes have passed a sync.
    pub delayed_syncs: u64,
}

/// What a sync makes durable, if the write sent with it succeeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Syncing {
    /// The journal up to this offset.
    to: u64,
    /// This many writes.
    writes: u64,
    /// The file up to this length in bytes.
    len: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Flight {
    None,
    /// A write of `bytes`, after which the file contains the journal up to `to`; `whole`: that was the journal's end.
    Write {
        bytes: u64,
        to: u64,
        whole: bool,
    },
    /// Truncating the `partial` bytes that a failed write left; the write would have reached `to`. `fatal`: the process
    /// exits afterwards.
    Truncate {
        partial: u64,
        to: u64,
        fatal: bool,
    },
}

impl Appender {
    /// An appender to an open file of `len` bytes that durably contains the journal up to `offset`. `db` is the
    /// journal's selected database there; if unknown, the journal's next command selects one.
    pub(crate) fn new(
        file: FileId,
        path: String,
        len: u64,
        offset: u64,
        db: Option<u32>,
        now: Now,
    ) -> Appender {
        Appender {
            file,
            path,
            len,
            written: offset,
            synced: offset,
            synced_len: len,
            limit: u64::MAX,
            flight: Flight::None,
            cuts: VecDeque::new(),
            syncing: None,
            writes: 0,
            synced_writes: 0,
            last_sync_ms: now.mono_ms(),
            slow_since_ms: 0,
            retry_ms: None,
            last_error_log_ms: None,
            timestamp_s: 0,
            select: db,
            prefix: Bytes::new(),
            note: Bytes::new(),
            history: None,
            history_at: None,
            next_history_at: None,
            has_new_id: true,
            landmarks: Landmarks::default(),
            at_boundary: true,
            sum: (len == 0).then(RunningChecksum::default),
            next_sum: None,
            follows: None,
            noted_ms: now.mono_ms(),
            write_error: None,
            sync_error: None,
            delayed_syncs: 0,
        }
    }

    /// Sends what is due: a write, a sync, or both.
    pub(crate) fn pump(
        &mut self,
        now: Now,
        journal: &Journal,
        conditions: Conditions,
        outbox: &mut Outbox,
    ) {
        // (After a failed sync the file may have a gap, and nothing after it could be loaded.)
        if self.sync_error.is_some() {
            return;
        }
        let end = journal.sealed().min(self.limit);
        self.remember_cut(end);
        if self.flight != Flight::None {
            return;
        }
        let conditions = Conditions {
            hold_sync: conditions.hold_sync && !conditions.hurry,
            ..conditions
        };
        self.retry_ms.take_if(|at| now.mono_ms() >= *at);
        let note_due = self.note_due(now, conditions) || self.history_due() || self.probe_due();
        // A checksum is written before the sync of the bytes that it covers.
        let note_first = note_due && self.written >= end;
        let sync_due = self.sync_due(now, conditions);
        if sync_due && !note_first {
            self.sync(now, outbox);
        }
        let nothing = self.written >= end && !self.is_inside_line() && !note_due;
        if nothing || !self.may_write(conditions) {
            return;
        }
        self.report_slow_sync(now, conditions, outbox);
        self.write(now, journal, end, conditions, outbox);
        if sync_due && note_first {
            // Under `everysec` the sync is sent after the write's answer, so that a slow sync can be told from a slow
            // write.
            if conditions.fsync != Fsync::EverySec || conditions.hurry {
                self.sync(now, outbox);
            }
            return;
        }
        if conditions.fsync == Fsync::Always && !conditions.hold_sync {
            self.sync(now, outbox);
        }
    }

    /// Whether a write must show that an error is over, even if there is nothing to write: what has failed may have been
    /// a note that is no longer wanted, and clients' writes are refused.
    fn probe_due(&self) -> bool {
        self.write_error.is_some()
            && self.retry_ms.is_none()
            && self.syncing.is_none()
            && !self.may_note()
    }

    /// Whether the file contains the journal up to the limit, with its checksum, and no operation is in flight.
    pub(crate) fn drained(&self) -> bool {
        if self.sync_error.is_some() {
            // After a sync error nothing more is written.
            return !self.busy();
        }
        // Do not wait for a checksum that the disk has no room for.
        let note = self.may_note() && self.write_error.is_none();
        let unfinished = self.is_inside_line() || note;
        self.written >= self.limit && !self.busy() && !unfinished
    }

    /// After a write error: ends the file at its last sync, as if the next had failed.
    pub(crate) fn give_up(&mut self) {
        self.sync_error.clone_from(&self.write_error);
    }

    /// The journal has dropped its keepalives after this offset, which may stay in the file. False if some are being written.
    pub(crate) fn rewind(&mut self, to: u64) -> bool {
        if self.flight != Flight::None || !self.at_boundary || !self.prefix.is_empty() {
            return false;
        }
        if self.written > to {
            (self.written, self.synced) = (to, self.synced.min(to));
            (self.history_at, self.landmarks) = (None, Landmarks::default());
        }
        if let Some(syncing) = &mut self.syncing {
            syncing.to = syncing.to.min(to);
        }
        self.cuts.clear();
        true
    }

    /// Sets or clears the `#HISTORY` note that ends the file.
    pub(crate) fn name_history(&mut self, history: Option<(&str, u32)>) {
        if self.history.as_ref().map(|(id, db)| (id.as_str(), *db)) != history {
            let id = history.map(|(id, _)| id);
            self.has_new_id |= self.history.as_ref().map(|(id, _)| id.as_str()) != id;
            self.history = history.map(|(id, db)| (id.into(), db));
        }
    }

    /// The places from which the replication stream can be read back, if the file has that.
    pub(crate) fn landmarks(&self) -> Option<&Landmarks> {
        (self.history.is_some() && self.sync_error.is_none()).then_some(&self.landmarks)
    }

    /// Remembers the end of the file, if a checksum ends there and no SELECT of our own is to follow.
    fn note_landmark(&mut self) {
        let is_checked = self.sum.as_ref().is_some_and(|sum| sum.bytes() == 0);
        if self.history.is_some() && is_checked && self.at_boundary && self.select.is_none() {
            self.landmarks.add(Landmark {
                position: self.len,
                offset: self.written,
            });
        }
    }

    /// Whether the `#HISTORY` note is still missing or not durable.
    pub(crate) fn needs_history_note(&self) -> bool {
        let ends = self.history_at == Some(self.written);
        self.history.is_some() && (!ends || self.is_dirty() || self.busy())
    }

    fn history_due(&self) -> bool {
        let there = self.history_at == Some(self.written);
        self.history.is_some() && !there && self.at_boundary && self.syncing.is_none()
    }

    /// Whether the file ends inside an incomplete line of our own, such as a note.
    fn is_inside_line(&self) -> bool {
        !self.at_boundary && !self.prefix.is_empty()
    }

    /// Whether a sync or write is in flight.
    pub(crate) fn busy(&self) -> bool {
        self.flight != Flight::None || self.syncing.is_some()
    }

    /// Whether a sync is in flight, or a write that a sync follows.
    pub(crate) fn syncing(&self) -> bool {
        self.syncing.is_some()
    }

    /// Syncs now if anything is not durable. Returns whether a sync is in flight.
    pub(crate) fn sync_rest(&mut self, now: Now, outbox: &mut Outbox) -> bool {
        if self.syncing.is_none() && self.is_dirty() && self.sync_error.is_none() {
            self.sync(now, outbox);
        }
        self.syncing.is_some()
    }

    /// When [`pump`](Appender::pump) must be called even if nothing else happens, in milliseconds.
    pub(crate) fn deadline_ms(&self, conditions: Conditions) -> Option<u64> {
        if self.flight != Flight::None || self.sync_error.is_some() {
            return None;
        }
        let sync = (conditions.fsync == Fsync::EverySec
            && self.syncing.is_none()
            && !conditions.hold_sync)
            .then_some(self.last_sync_ms + SECOND_MS)
            .filter(|_| self.is_dirty() && self.sync_error.is_none());
        let note_ms = (self.noted_ms + SECOND_MS).max(self.retry_ms.unwrap_or(0));
        let note = self.may_note().then_some(note_ms);
        [sync, note, self.retry_ms].into_iter().flatten().min()
    }

    /// What the next increment's `#PREV` note says: about this one or, if it is empty, about the one before it.
    pub(crate) fn before_next(&self) -> Option<(u64, u64)> {
        let name = self.path.strip_suffix(".incr.aof");
        let number = name.and_then(|name| name.rsplit('.').next()?.parse().ok());
        match (number, self.len) {
            (_, 0) => self.follows,
            (Some(number), len) => Some((number, len)),
            (None, _) => None,
        }
    }

    /// Handles the answer to a write.
    pub(crate) fn on_write(
        &mut self,
        now: Now,
        result: Answer,
        conditions: Conditions,
        outbox: &mut Outbox,
    ) -> Verdict {
        let Flight::Write { bytes, to, whole } = self.flight else {
            return Verdict::Fine;
        };
        self.flight = Flight::None;
        let Err(error) = result else {
            self.len += bytes;
            self.writes += 1;
            self.written = to;
            self.at_boundary = whole;
            self.prefix = Bytes::new();
            self.history_at = self.next_history_at;
            mem::swap(&mut self.sum, &mut self.next_sum);
            self.note_landmark();
            self.retry_ms = None;
            if self.write_error.take().is_some() {
                outbox.warn("AOF write error looks solved, Redis can write again.".into());
            }
            return Verdict::Fine;
        };
        let written = error.written.min(bytes);
        if self.may_log(now) {
            outbox.warn(if written == 0 {
                format!("Error writing to the AOF file: {}", error.message)
            } else {
                format!("Short write while writing to the AOF file: (nwritten={written}, expected={bytes})")
            });
        }
        self.write_error = Some(error.message);
        self.retry_ms = Some(now.mono_ms() + RETRY_MS);
        let promised = conditions.promised && to > self.written;
        let fatal = remedy(Failure::Write, conditions.fsync, promised) == Remedy::Exit;
        if fatal {
            outbox.warn(
                "Can't recover from AOF write error when the AOF fsync policy is 'always'. Exiting...".into(),
            );
        }
        if written > 0 {
            self.flight = Flight::Truncate {
                partial: written,
                to,
                fatal,
            };
            let request = DiskRequest::Truncate {
                path: self.path.clone(),
                len: self.len,
            };
            outbox.disk(request, Ticket::Aof(aof::Wait::Truncate(self.file)));
        } else if fatal {
            return Verdict::Fatal;
        }
        Verdict::Fine
    }

    /// Handles the answer to the truncation after a failed write.
    pub(crate) fn on_truncate(&mut self, result: Answer, outbox: &mut Outbox) -> Verdict {
        let Flight::Truncate { partial, to, fatal } = self.flight else {
            return Verdict::Fine;
        };
        self.flight = Flight::None;
        if let Err(error) = result {
            outbox.warn(format!(
                "Could not remove short write from the append-only file.  Redis may refuse to load the AOF \
                 the next time it starts.  ftruncate: {}",
                error.message
            ));
            // The truncation failed, so the partial write stays in the file: continue after it.
            self.writes += 1;
            self.sum = None;
            self.len += partial;
            let prefix = (self.prefix.len() as u64).min(partial);
            drop(self.prefix.split_to(prefix as usize));
            let journal = (to - self.written).min(partial - prefix);
            self.written += journal;
            let note = partial - prefix - journal;
            if note > 0 {
                self.prefix = self.note.split_off(note as usize);
            }
            self.at_boundary = false;
        }
        if fatal { Verdict::Fatal } else { Verdict::Fine }
    }

    /// Handles the answer to a sync.
    pub(crate) fn on_sync(
        &mut self,
        result: Answer,
        conditions: Conditions,
        outbox: &mut Outbox,
    ) -> Verdict {
        let Some(Syncing { to, writes, len }) = self.syncing.take() else {
            return Verdict::Fine;
        };
        match result {
            Ok(_) if self.sync_error.is_none() => {
                // The write sent together with the sync may have failed.
                self.synced = self.synced.max(to.min(self.written));
                self.synced_len = self.synced_len.max(len.min(self.len));
                self.synced_writes = self.synced_writes.max(writes.min(self.writes));
                Verdict::Fine
            }
            Ok(_) => Verdict::Fine,
            Err(error)
                if remedy(Failure::Sync, conditions.fsync, conditions.promised) == Remedy::Exit =>
            {
                outbox.warn(format!(
                    "Can't persist AOF for fsync error when the AOF fsync policy is 'always': {}. Exiting...",
                    error.message
                ));
                Verdict::Fatal
            }
            Err(error) => {
                outbox.warn(format!("Fail to fsync the AOF file: {}", error.message));
                self.sync_error = Some(error.message);
                Verdict::Fine
            }
        }
    }

    fn sync_due(&self, now: Now, conditions: Conditions) -> bool {
        let due = match conditions.fsync {
            _ if conditions.hurry => true,
            Fsync::Always => true,
            Fsync::EverySec => now.mono_ms() >= self.last_sync_ms + SECOND_MS,
            Fsync::No => false,
        };
        due && self.syncing.is_none()
            && self.is_dirty()
            && self.sync_error.is_none()
            && !conditions.hold_sync
    }

    /// Up to where the next write goes, if the journal ends at `end`.
    fn cut_batch(&self, end: u64) -> u64 {
        let to = self.written + MAX_BATCH;
        if end <= to {
            return end;
        }
        let within = self.cuts.partition_point(|&cut| cut <= to);
        self.cuts.range(..within).next_back().map_or(to, |&cut| cut)
    }

    /// Remembers that a piece can end at `end`, in place of the last such offset if those around that one are close.
    fn remember_cut(&mut self, end: u64) {
        while self.cuts.front().is_some_and(|&cut| cut <= self.written) {
            self.cuts.pop_front();
        }
        if end <= self.cuts.back().map_or(self.written, |&last| last) {
            return;
        }
        let before_last = self.cuts.iter().nth_back(1);
        if end - before_last.map_or(self.written, |&cut| cut) < CUT_BYTES {
            self.cuts.pop_back();
        }
        self.cuts.push_back(end);
    }

    /// Whether anything in the file is not durable, including notes.
    fn is_dirty(&self) -> bool {
        self.synced_writes < self.writes
    }

    fn sync(&mut self, now: Now, outbox: &mut Outbox) {
        self.syncing = Some(match self.flight {
            Flight::Write { to, bytes, .. } => Syncing {
                to,
                writes: self.writes + 1,
                len: self.len + bytes,
            },
            _ => Syncing {
                to: self.written,
                writes: self.writes,
                len: self.len,
            },
        });
        (self.last_sync_ms, self.slow_since_ms) = (now.mono_ms(), now.mono_ms());
        outbox.disk(
            DiskRequest::Sync { file: self.file },
            Ticket::Aof(aof::Wait::Sync(self.file)),
        );
    }

    /// Whether a write may be sent now: not right after an error, and under `always` only after the sync of the last one.
    fn may_write(&self, conditions: Conditions) -> bool {
        self.retry_ms.is_none() && (self.syncing.is_none() || conditions.fsync != Fsync::Always)
    }

    /// Reports a sync of `everysec` that writes have been passing for two seconds.
    fn report_slow_sync(&mut self, now: Now, conditions: Conditions, outbox: &mut Outbox) {
        let is_late = self.syncing.is_some() && now.mono_ms() >= self.slow_since_ms + SLOW_SYNC_MS;
        if is_late && conditions.fsync == Fsync::EverySec {
            self.slow_since_ms = now.mono_ms();
            self.delayed_syncs += 1;
            outbox.notice(
                "Asynchronous AOF fsync is taking too long (disk is busy?). Writing the AOF buffer without \
                 waiting for fsync to complete, this may slow down Redis."
                    .into(),
            );
        }
    }

    fn write(
        &mut self,
        now: Now,
        journal: &Journal,
        end: u64,
        conditions: Conditions,
        outbox: &mut Outbox,
    ) {
        // (A note alone may begin a file, too.)
        let begins_file = self.len == 0 && self.history_due();
        if self.at_boundary && self.prefix.is_empty() && (self.written < end || begins_file) {
            self.prefix = self.prefix_due(now, end, conditions).into();
        }
        let to = self.cut_batch(end);
        let mut data = Vec::new();
        data.extend((!self.prefix.is_empty()).then(|| self.prefix.clone()));
        data.extend(journal.read_for_file(self.written, to - self.written));
        self.next_sum.clone_from(&self.sum);
        // A restart note is not a part of what the next checksum covers.
        let mut uncovered = 0;
        if self.sum.is_none() && self.prefix.starts_with(RunningChecksum::RESTART) {
            self.next_sum = Some(RunningChecksum::default());
            uncovered = RunningChecksum::RESTART.len();
        }
        let may_note = to == end;
        let is_time = self.note_time(now, conditions);
        let history = self.history.as_ref().filter(|_| may_note);
        let mut note = history.map_or_else(String::new, |(id, db)| {
            let at = self.len + data.iter().map(|piece| piece.len() as u64).sum::<u64>();
            aof_sum::history_note(id, *db, to, at)
        });
        self.next_history_at = history.map(|_| to);
        if data.is_empty() && note.is_empty() && !self.may_note() {
            // A probe. No checksum is under way, so its restart says nothing.
            note += RunningChecksum::RESTART_TEXT;
            self.next_sum = Some(RunningChecksum::default());
        } else if let Some(sum) = &mut self.next_sum {
            for piece in &data {
                sum.update(&piece[mem::take(&mut uncovered)..]);
            }
            sum.update(note.as_bytes());
            if may_note && (sum.bytes() >= NOTE_BYTES || is_time) {
                note += &sum.note();
                self.noted_ms = now.mono_ms();
            }
        }
        self.note = note.into();
        data.extend((!self.note.is_empty()).then(|| self.note.clone()));
        let bytes = data.iter().map(|piece| piece.len() as u64).sum();
        self.flight = Flight::Write {
            bytes,
            to,
            whole: to == end,
        };
        outbox.disk(
            DiskRequest::Write {
                file: self.file,
                data,
            },
            Ticket::Aof(aof::Wait::Write(self.file)),
        );
    }

    /// Whether a checksum note is due, if there is anything to cover.
    fn note_time(&self, now: Now, conditions: Conditions) -> bool {
        conditions.hurry || now.mono_ms() >= self.noted_ms + SECOND_MS
    }

    /// Whether to write a checksum note even if there is nothing else to write.
    fn note_due(&self, now: Now, conditions: Conditions) -> bool {
        self.may_note() && self.note_time(now, conditions)
    }

    /// Whether a checksum note can be written now: it would cover something, the file ends with a complete command, and
    /// no sync is in flight.
    fn may_note(&self) -> bool {
        let uncovered = self.sum.as_ref().is_some_and(|sum| sum.bytes() > 0);
        uncovered && self.at_boundary && self.syncing.is_none()
    }

    /// What must be written before the next command: a checksum restart, a `#PREV` note, a `#TS:` line, a SELECT, and the
    /// note that the journal follows up to `end`.
    fn prefix_due(&mut self, now: Now, end: u64, conditions: Conditions) -> String {
        let follows_note = self.history_at == Some(self.written) && self.select.is_none();
        let mut prefix = String::new();
        if self.sum.is_none() {
            prefix += RunningChecksum::RESTART_TEXT;
        }
        if let Some(previous) = self.follows.filter(|_| self.len == 0) {
            prefix += &aof_sum::previous_note(previous);
        }
        let seconds = now.unix_us / 1_000_000;
        if conditions.timestamps && seconds > self.timestamp_s {
            prefix += &format!("#TS:{seconds}\r\n");
            self.timestamp_s = seconds;
        }
        if let Some(db) = self.select.take() {
            let db = format!("{db}");
            prefix += &format!("*2\r\n$6\r\nSELECT\r\n${}\r\n{db}\r\n", db.len());
        }
        if let Some((id, _)) = self
            .history
            .as_ref()
            .filter(|_| conditions.announces_stream)
        {
            let is_implied = !mem::take(&mut self.has_new_id) && follows_note;
            let from = (id.as_str(), self.written, self.len + prefix.len() as u64);
            prefix += &aof_sum::stream_note(end - self.written, (!is_implied).then_some(from));
        }
        prefix
    }

    fn may_log(&mut self, now: Now) -> bool {
        let ms = now.mono_ms();
        let may = self
            .last_error_log_ms
            .is_none_or(|last| ms > last + ERROR_LOG_MS);
        if may {
            self.last_error_log_ms = Some(ms);
        }
        may
    }
}
