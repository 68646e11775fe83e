//! Keeps the append-only file from filling its disk.
//!
//! A rewrite needs room for the new base before it can delete anything, so a log that has filled the disk can never shrink.
//! Two rules prevent that:
//!
//! * A rewrite is due early if free space is short, whatever `auto-aof-rewrite-min-size` says.
//! * From when a rewrite is due until it ends, new writes may take only a part of the free space. Beyond that they wait.
//!
//! The free space is the answer to a disk request, so recordings and the simulator have it like any other. Between two
//! answers it is estimated from what the append-only file has written.

use super::super::outbox::{Answer, Outbox, Ticket};
use super::super::policy::FAILURES_BEFORE_BACKOFF;
use super::super::{Persistence, Settings};
use super::{Aof, State, Wait};
use reprise_base::face::{DiskReply, DiskRequest, Now};

/// A log that has grown by less since its last rewrite is not rewritten for space.
const MIN_GROWTH_BYTES: u64 = 256 << 10;

/// The free space is measured again when the log has grown by that space divided by this, within these bounds.
const MEASURE_PARTS: u64 = 32;
const MEASURE_BYTES: (u64, u64) = (64 << 10, 64 << 20);

/// While the log grows more slowly it is measured this often, since other programs use the disk, too.
const MEASURE_MS: u64 = 1000;

/// Writes wait for a rewrite unless the free space is more than this many times what they have taken since it was due.
const FREE_PER_WRITTEN: u64 = 3;

/// What is known of the disk's space.
#[derive(Debug, Default)]
pub(super) struct Room {
    /// The most bytes that the log and a new base can have together; `None` if the disk does not tell.
    capacity_bytes: Option<u64>,
    /// When the last measurement began, and how many bytes they had then.
    measured: Option<(u64, u64)>,
    is_measuring: bool,
    /// The size of the log when the present rewrite became due.
    size_when_due: Option<u64>,
    writes_wait: bool,
}

impl Persistence {
    /// Whether new writes must wait until a rewrite has freed disk space.
    pub fn lacks_room(&self) -> bool {
        self.aof.room.writes_wait
    }
}

impl Aof {
    /// Measures the free space if that is due, and decides whether writes wait.
    pub(crate) fn watch_room(&mut self, now: Now, settings: &Settings, outbox: &mut Outbox) {
        if self.chain.is_some() && !self.rewriting() {
            // The files that a rewrite has replaced are still being deleted.
            self.room.size_when_due = None;
            return;
        }
        if !self.may_rewrite_for_room(settings) {
            (self.room.size_when_due, self.room.writes_wait) = (None, false);
            return;
        }
        let size = self.current_size() + self.unwritten();
        let (used, free) = (self.used_bytes(), self.free_bytes());
        let is_due = self.rewriting()
            || self.is_short_of_room(settings)
                && self.figures.consecutive_failures < FAILURES_BEFORE_BACKOFF;
        let room = &mut self.room;
        room.size_when_due = is_due.then(|| room.size_when_due.unwrap_or(size));
        room.writes_wait = (room.size_when_due)
            .is_some_and(|then| size.saturating_sub(then) >= free / FREE_PER_WRITTEN);
        let step = (free / MEASURE_PARTS).clamp(MEASURE_BYTES.0, MEASURE_BYTES.1);
        let is_stale = room.measured.is_none_or(|(ms, then)| {
            used.abs_diff(then) >= step
                || (used != then || room.writes_wait) && now.mono_ms() >= ms + MEASURE_MS
        });
        if is_stale && !room.is_measuring {
            (room.measured, room.is_measuring) = (Some((now.mono_ms(), used)), true);
            let path = settings.append_dirname.clone();
            outbox.disk(DiskRequest::Space { path }, Ticket::Aof(Wait::Space));
        }
    }

    pub(super) fn on_space(&mut self, result: Answer) {
        self.room.is_measuring = false;
        let used = self.room.measured.map_or(0, |(_, used)| used);
        self.room.capacity_bytes = match result {
            // Without any space no rewrite can help. Or it is not needed: root may write beyond what is reported.
            Ok(DiskReply::Space { free_bytes }) if free_bytes > 0 || self.rewriting() => {
                Some(free_bytes.saturating_add(used))
            }
            _ => None,
        };
    }

    /// Whether a rewrite may free some space, and the operator has not turned automatic ones off.
    pub(super) fn may_rewrite_for_room(&self, settings: &Settings) -> bool {
        self.state == State::On
            && self.growth_bytes() >= MIN_GROWTH_BYTES
            && settings.aof_rewrite_percentage > 0
            && !self.keeps_history
    }

    /// Whether a rewrite is due because a later one might not fit.
    pub(super) fn is_short_of_room(&self, settings: &Settings) -> bool {
        let (growth, free) = (self.growth_bytes(), self.free_bytes());
        // The new base may be as large as the whole log. Of the space beyond that, the log has taken half.
        let is_tight = free <= self.current_size() + growth;
        let is_worthwhile = self.has_room_for_last_base() && growth >= self.figures.base_size / 10;
        // (In the end it is tried in any case: the data may have shrunk.)
        self.may_rewrite_for_room(settings) && (is_tight && is_worthwhile || free <= growth)
    }

    pub(super) fn has_room_for_last_base(&self) -> bool {
        self.free_bytes() >= self.figures.base_size
    }

    /// The estimate of the disk's free space.
    pub(super) fn free_bytes(&self) -> u64 {
        let capacity = self.room.capacity_bytes.unwrap_or(u64::MAX);
        capacity.saturating_sub(self.used_bytes())
    }

    fn growth_bytes(&self) -> u64 {
        self.current_size().saturating_sub(self.figures.base_size)
    }

    /// The size of the log, and of the base that is being written.
    fn used_bytes(&self) -> u64 {
        let base = self.rewrite.as_ref().map_or(0, |rewrite| {
            (rewrite.base.as_ref()).map_or(rewrite.base_len, |base| base.len)
        });
        self.current_size() + base
    }
}
