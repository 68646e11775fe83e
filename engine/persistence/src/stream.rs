//! Writes a snapshot to a temporary file: open, write in pieces, sync, close.
//!
//! The owner renames the file when it is complete. Pieces are sent without waiting for answers, but the producer asks
//! [`Stream::wants_more`] first, so memory stays bounded however slow the disk is.

use super::outbox::{Answer, Outbox, Ticket};
use alloc::collections::VecDeque;
use alloc::string::String;
use alloc::vec;
use bytes::Bytes;
use reprise_base::face::{DiskError, DiskRequest, FileId, OpenMode};

/// Bytes between incremental syncs, so that the last sync is short (Redis: 4 MB).
const SYNC_EVERY: u64 = 4 << 20;
/// The producer must pause once this many bytes are in flight.
const MAX_UNDER_WAY: u64 = 4 << 20;

/// An operation in flight. `stream` identifies the stream, so that late answers to an aborted one are ignored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct StreamWait {
    pub stream: u32,
    pub op: StreamOp,
}

/// The kind of a stream's operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StreamOp {
    Open,
    Write,
    Sync,
    Close,
}

#[derive(Debug)]
pub(super) enum StreamProgress {
    Going,
    /// The file is complete, durable and closed.
    Finished,
    Failed(StreamOp, DiskError),
}

#[derive(Debug)]
pub(super) struct Stream {
    number: u32,
    file: FileId,
    pub path: String,
    incremental_sync: bool,
    opened: bool,
    ended: bool,
    /// Lengths of the writes in flight.
    under_way: VecDeque<u64>,
    under_way_bytes: u64,
    unsynced: u64,
    /// Bytes pushed so far.
    pub len: u64,
    wrap: fn(StreamWait) -> Ticket,
}

impl Stream {
    /// Opens the file. `wrap` makes the owner's tickets.
    pub(crate) fn start(
        number: u32,
        file: FileId,
        path: String,
        incremental_sync: bool,
        wrap: fn(StreamWait) -> Ticket,
        outbox: &mut Outbox,
    ) -> Stream {
        let request = DiskRequest::Open {
            file,
            path: path.clone(),
            mode: OpenMode::Create,
        };
        let stream = Stream {
            number,
            file,
            path,
            incremental_sync,
            opened: false,
            ended: false,
            under_way: VecDeque::new(),
            under_way_bytes: 0,
            unsynced: 0,
            len: 0,
            wrap,
        };
        outbox.disk(request, stream.ticket(StreamOp::Open));
        stream
    }

    /// Whether the producer may push more.
    pub(crate) fn wants_more(&self) -> bool {
        !self.ended && self.under_way_bytes < MAX_UNDER_WAY
    }

    /// Writes the next piece.
    pub(crate) fn push(&mut self, piece: Bytes, outbox: &mut Outbox) {
        if piece.is_empty() {
            return;
        }
        let bytes = piece.len() as u64;
        self.len += bytes;
        self.unsynced += bytes;
        self.under_way_bytes += bytes;
        self.under_way.push_back(bytes);
        outbox.disk(
            DiskRequest::Write {
                file: self.file,
                data: vec![piece],
            },
            self.ticket(StreamOp::Write),
        );
        if self.incremental_sync && self.unsynced >= SYNC_EVERY {
            self.unsynced = 0;
            outbox.disk(
                DiskRequest::Sync { file: self.file },
                self.ticket(StreamOp::Sync),
            );
        }
    }

    /// Syncs and closes the file.
    pub(crate) fn end(&mut self, outbox: &mut Outbox) {
        self.ended = true;
        outbox.disk(
            DiskRequest::Sync { file: self.file },
            self.ticket(StreamOp::Sync),
        );
        outbox.disk(
            DiskRequest::Close { file: self.file },
            self.ticket(StreamOp::Close),
        );
    }

    /// Handles the answer to an operation of this stream. After an error the owner must call
    /// [`abort`](Stream::abort).
    pub(crate) fn on_disk(&mut self, wait: StreamWait, result: Answer) -> StreamProgress {
        if wait.stream != self.number {
            return StreamProgress::Going;
        }
        if wait.op == StreamOp::Write {
            self.under_way_bytes -= self.under_way.pop_front().unwrap_or(0);
        }
        match (result, wait.op) {
            (Err(error), op) => StreamProgress::Failed(op, error),
            (Ok(_), StreamOp::Open) => {
                self.opened = true;
                StreamProgress::Going
            }
            (Ok(_), StreamOp::Close) => {
                self.opened = false;
                StreamProgress::Finished
            }
            (Ok(_), _) => StreamProgress::Going,
        }
    }

    /// Closes and deletes the file.
    pub(crate) fn abort(self, outbox: &mut Outbox) {
        let path = self.close(outbox);
        outbox.remove(path);
    }

    /// Closes the file as it is; returns its path.
    pub(crate) fn close(self, outbox: &mut Outbox) -> String {
        // The open may still be in flight, but the file must be closed only once.
        if !self.ended {
            outbox.close(self.file);
        }
        self.path
    }

    fn ticket(&self, op: StreamOp) -> Ticket {
        (self.wrap)(StreamWait {
            stream: self.number,
            op,
        })
    }
}
