//! The queue of persistence actions, and which component waits for each disk answer.
//!
//! The disk answers appends in their order, and all other requests in theirs, so a queue of tickets is enough to route the
//! answers.

use super::{aof, backup, save, set_aside, stream};
use alloc::collections::VecDeque;
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;
use reprise_base::face::{ConnId, DiskError, DiskReply, DiskRequest, FileId, LogLevel};

/// The disk's answer to a request.
pub(super) type Answer = Result<DiskReply, DiskError>;

/// An action that the engine must execute, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub enum Action {
    /// Send this request to the disk, and its answer to [`super::Persistence::on_disk`].
    Disk(DiskRequest),
    /// Write a line to the log.
    Log {
        /// Severity.
        level: LogLevel,
        /// The line.
        text: String,
    },
    /// Loading is complete and [`super::Persistence::poll_load`] has returned every item. The append-only file is not
    /// open yet; [`Action::Ready`] follows, after a rewrite if there are no files yet.
    Loaded,
    /// Startup is complete: the append-only file is open if it is on. Clients may be served.
    Ready,
    /// The files cannot be loaded, or the append-only file cannot be opened: exit with code 1. Nothing was
    /// overwritten, and the reasons are in the log.
    LoadFailed,
    /// The snapshot and the append-only file are being compared, and one of them is loaded: call
    /// [`super::Persistence::on_digest`].
    WantDigest,
    /// A rewrite is due: call [`super::Persistence::begin_rewrite`] at the next command boundary outside MULTI, and
    /// write a snapshot of that moment.
    WantRewrite,
    /// A save is due: call [`super::Persistence::begin_save`] and write a snapshot.
    WantSave,
    /// Stop writing the base: the rewrite failed or was aborted.
    RewriteAborted,
    /// The rewrite is complete and durable.
    RewriteDone,
    /// Stop writing the snapshot file: the save failed or was aborted.
    SaveAborted,
    /// The snapshot file is in place and durable.
    SaveDone,
    /// The answer to [`super::Persistence::recall`]: the journal up to this offset, in pieces; none if it could not be read.
    Recalled(u64, Vec<Bytes>),
    /// The files of the backup are at rest again. If a client has waited for that: who, and the error of its order.
    BackupAnswer(Option<ConnId>, Option<String>),
    /// Exit at once with code 1: promised durability is lost.
    Exit,
}

/// The component that waits for a disk answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ticket {
    Aof(aof::Wait),
    Backup(backup::Wait),
    /// A piece of the file that is being loaded.
    LoadPiece,
    /// The current step of loading.
    LoadStep,
    Recall,
    Received(stream::StreamWait),
    Save(save::Wait),
    SetAside(set_aside::Wait),
    /// Nobody waits: the result does not matter.
    Nobody,
}

#[derive(Debug, Default)]
pub(super) struct Outbox {
    actions: VecDeque<Action>,
    tickets: VecDeque<Ticket>,
}

impl Outbox {
    pub(crate) fn push(&mut self, action: Action) {
        debug_assert!(
            !matches!(action, Action::Disk(_)),
            "disk requests need a ticket"
        );
        self.actions.push_back(action);
    }

    pub(crate) fn disk(&mut self, request: DiskRequest, ticket: Ticket) {
        self.actions.push_back(Action::Disk(request));
        self.tickets.push_back(ticket);
    }

    /// Closes a file; nobody waits for that.
    pub(crate) fn close(&mut self, file: FileId) {
        self.disk(DiskRequest::Close { file }, Ticket::Nobody);
    }

    /// Deletes a file; nobody waits for that.
    pub(crate) fn remove(&mut self, path: String) {
        self.disk(DiskRequest::Remove { path }, Ticket::Nobody);
    }

    pub(crate) fn log(&mut self, level: LogLevel, text: String) {
        self.actions.push_back(Action::Log { level, text });
    }

    pub(crate) fn notice(&mut self, text: String) {
        self.log(LogLevel::Notice, text);
    }

    pub(crate) fn warn(&mut self, text: String) {
        self.log(LogLevel::Warning, text);
    }

    /// Whether no disk request is unanswered.
    pub(crate) fn is_quiet(&self) -> bool {
        self.tickets.is_empty()
    }

    /// Removes an action that was not polled yet; false if it was.
    pub(crate) fn take_back(&mut self, action: &Action) -> bool {
        let at = self.actions.iter().position(|a| a == action);
        at.and_then(|at| self.actions.remove(at)).is_some()
    }

    pub(crate) fn next_action(&mut self) -> Option<Action> {
        self.actions.pop_front()
    }

    /// Which component gets the next answer; `Nobody` for an unexpected one.
    pub(crate) fn next_ticket(&mut self) -> Ticket {
        self.tickets.pop_front().unwrap_or(Ticket::Nobody)
    }

    /// Which component gets the next answer to an append.
    pub(crate) fn next_append_ticket(&mut self) -> Ticket {
        let is_append = |ticket: &Ticket| matches!(ticket, Ticket::Aof(aof::Wait::Write(_)));
        let at = self.tickets.iter().position(is_append);
        (at.and_then(|at| self.tickets.remove(at))).unwrap_or(Ticket::Nobody)
    }
}
