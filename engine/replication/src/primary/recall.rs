//! A member that lacks more than the backlog has: the engine reads the rest from the append-only file into the journal.
//!
//! The member is refused meanwhile, and asks again at its next heartbeat. So nothing here depends on its connection.

use super::Serving;
use crate::{Action, Context, Replication};
use alloc::format;
use alloc::vec::Vec;
use bytes::Bytes;
use reprise_base::journal::Journal;

pub(super) const READS_FILE: &str =
    "NOMASTERLINK The leader is reading what this member lacks from its append-only file";

/// For how long the journal is kept for a member that does not ask again, in microseconds.
const KEEP_US: u64 = 10_000_000;

/// What the journal is being extended by, or has been.
#[derive(Debug, Default)]
pub(super) struct Recall {
    /// The journal is kept from this offset on, until this time in monotonic microseconds.
    kept: Option<(u64, u64)>,
    /// The first offset that is being read.
    reading: Option<u64>,
    /// The file does not have what is before this offset.
    floor: u64,
}

impl Recall {
    pub(super) fn kept_from(&self) -> Option<u64> {
        self.kept.map(|(from, _)| from)
    }

    pub(super) fn expire(&mut self, now_us: u64) {
        self.kept.take_if(|(_, until_us)| now_us >= *until_us);
    }

    /// A replica continues at this offset, and its link keeps the journal from there on.
    pub(super) fn on_continued(&mut self, position: u64) {
        self.kept.take_if(|(from, _)| position <= *from);
    }
}

impl Serving {
    /// Whether a member that has our history up to `position` is to wait for the file.
    pub(super) fn recalls(&mut self, cx: &mut Context<'_>, position: u64) -> bool {
        // The member must not reach its output limit before it has caught up.
        let (limit, recall) = (cx.settings.output_hard_bytes / 2, &mut self.recall);
        let is_near = limit == 0 || cx.journal.end().saturating_sub(position) <= limit;
        if !is_near
            || self
                .backlog
                .is_none_or(|first| position < first.max(recall.floor))
        {
            return false;
        }
        let from = recall
            .kept_from()
            .map_or(position, |from| from.min(position));
        recall.kept = Some((from, cx.now.mono_us + KEEP_US));
        let start = cx.journal.start();
        if position < start && recall.reading.is_none() {
            let bytes = start - position;
            (cx.out).notice(format!(
                "Reading {bytes} bytes for a member from the append-only file"
            ));
            recall.reading = Some(position);
            cx.out.push(Action::Recall(position..start));
        }
        position < start
    }
}

impl Replication {
    /// The answer to [`Action::Recall`]: the bytes before the offset `end`; none if the file does not have them.
    pub fn recalled(&mut self, journal: &mut Journal, end: u64, pieces: Vec<Bytes>) {
        let recall = &mut self.serving.recall;
        // (The history may have been replaced meanwhile.)
        let Some(from) = recall.reading.take() else {
            return;
        };
        if pieces.is_empty() {
            (recall.floor, recall.kept) = (from + 1, None);
        } else if end == journal.start() {
            journal.prepend(pieces);
        }
    }
}
