//! Stands in for the runtime while a file of calls is played that another release has written.
//!
//! That release's engine had other replies, and asked other things of the disk. So this engine gets the recorded requests,
//! connections and times, but all its output is taken at once, and the disk's answers are matched to its own requests.
//! A file has only the answers, so they are matched by their kind and order:
//!
//! * An answer with content (a length, bytes, names) goes to the next request for such content. So the same data is loaded,
//!   and loading ends at the same call.
//! * A plain "done" goes to the oldest request, if that needs nothing more.
//! * Unless each reply waits for a sync, releases differ in how often they write and sync the append-only file. Those
//!   requests succeed at once, and the answers that are left over let other work on files end a little earlier.
//! * Nothing may end later: once the recording has a reply that this engine still owes, the disk catches up.
//! * Earlier releases looked once for a file that this one does not know. That "not found" must fail no other request.

use super::old_group::{OldGroup, had_group};
use reprise_engine::config::AppendFsync;
use reprise_engine::{
    ConnId, DiskError, DiskErrorKind, DiskReply, DiskRequest, Effect, Engine, Input, Now, OpId,
    OpenMode, Status, ThreadsReport,
};
use std::collections::{HashMap, HashSet, VecDeque};

#[derive(Default)]
pub(super) struct StandIn {
    /// Disk requests without an answer.
    requests: VecDeque<(OpId, DiskRequest)>,
    /// The files are loaded and open.
    is_ready: bool,
    /// The last connection in each slot.
    accepted: HashMap<usize, ConnId>,
    /// The newest connection that the engine has asked for.
    last_outgoing: Option<ConnId>,
    /// Clients that have got no output since they last sent something.
    unanswered: HashSet<ConnId>,
    /// The last of these reports. It changes nothing, so it takes the place of an answer that the engine does not get:
    /// work that any input causes is done at the same call.
    threads: ThreadsReport,
    /// A "not found" has come that no request of this engine was waiting for.
    has_missed_file: bool,
    pub old_group: OldGroup,
    /// Something was recorded that cannot be repeated, so the data may differ from now on.
    pub has_diverged: bool,
}

impl StandIn {
    /// Passes a recorded input on.
    pub(crate) fn handle(&mut self, engine: &mut Engine, now: Now, input: Input) {
        match &input {
            Input::Disk { result, .. } => return self.on_answer(engine, now, result),
            Input::Accepted { conn, .. } => {
                // The recorded engine may have closed a connection that this one has kept.
                if let Some(conn) = self.accepted.insert(conn.index(), *conn) {
                    self.unanswered.remove(&conn);
                    let reason = String::new();
                    engine.handle(now, Input::Closed { conn, reason });
                }
            }
            // An old group's primary also connected to absent members, only to see whether they were running.
            Input::Connected { conn, .. } if !had_group(engine) => {
                self.has_diverged |= Some(*conn) > self.last_outgoing;
            }
            Input::Threads(report) => self.threads.clone_from(report),
            _ => {}
        }
        engine.handle(now, input);
    }

    /// A connection has sent bytes.
    pub(crate) fn on_received(&mut self, conn: ConnId) {
        if conn.is_outgoing() {
            self.has_diverged |= Some(conn) > self.last_outgoing;
        } else {
            self.unanswered.insert(conn);
        }
    }

    /// The recorded engine has sent this many bytes to a connection.
    pub(crate) fn on_sent(&mut self, engine: &mut Engine, now: Now, conn: ConnId, len: usize) {
        while self.unanswered.contains(&conn) && self.complete_oldest(engine, now) {}
        self.has_diverged |= self.old_group.differs(conn, len);
    }

    /// Takes all effects and all output.
    pub(crate) fn drain(&mut self, engine: &mut Engine, now: Now) {
        while let Some(effect) = engine.poll_effect() {
            match effect {
                Effect::Disk { op, request } if self.is_answered_at_once(engine, &request) => {
                    let result = Ok(DiskReply::Done);
                    engine.handle(now, Input::Disk { op, result });
                }
                Effect::Disk { op, request } => self.requests.push_back((op, request)),
                Effect::Connect { conn, .. } => self.last_outgoing = Some(conn),
                Effect::Status(Status::Ready { .. }) => self.is_ready = true,
                _ => {}
            }
        }
        while let Some(conn) = engine.poll_output() {
            let len = engine.output(conn).map(<[u8]>::len).sum();
            self.old_group.on_output(engine, conn);
            engine.sent(conn, len);
            self.unanswered.remove(&conn);
        }
    }

    /// Whether the recorded engine and this one may differ in their requests for the append-only file.
    fn paces_its_log(&self, engine: &Engine) -> bool {
        let config = engine.config();
        self.is_ready && config.appendonly && config.appendfsync != AppendFsync::Always
    }

    fn is_answered_at_once(&self, engine: &Engine, request: &DiskRequest) -> bool {
        // (Only an append may overtake other requests.)
        let is_sync = matches!(request, DiskRequest::Sync { file } if file.is_increment());
        self.paces_its_log(engine) && (request.is_append() || is_sync && self.requests.is_empty())
    }

    fn on_answer(&mut self, engine: &mut Engine, now: Now, result: &Result<DiskReply, DiskError>) {
        let fits = |requests: &VecDeque<(OpId, DiskRequest)>| {
            (requests.front()).is_some_and(|(_, request)| is_answer_to(request, result))
        };
        match result {
            Ok(DiskReply::Done) => {}
            Ok(_) => while !fits(&self.requests) && self.complete_oldest(engine, now) {},
            Err(error) if error.kind == DiskErrorKind::NotFound => {
                let is_expected =
                    (self.requests.front()).is_some_and(|(_, request)| may_miss_its_file(request));
                if !is_expected && !std::mem::replace(&mut self.has_missed_file, true) {
                    return engine.handle(now, Input::Threads(self.threads.clone()));
                }
            }
            // If it is not known what has failed, it is not known which writes were refused.
            Err(_) => self.has_diverged |= self.paces_its_log(engine) || self.requests.is_empty(),
        }
        let mut causes_work = false;
        if fits(&self.requests)
            && let Some((op, request)) = self.requests.pop_front()
        {
            causes_work = !request.is_append();
            let result = result.clone();
            engine.handle(now, Input::Disk { op, result });
        }
        if !causes_work {
            engine.handle(now, Input::Threads(self.threads.clone()));
        }
    }

    /// Lets the oldest request succeed. False if there is none, or only the recording can know its answer.
    fn complete_oldest(&mut self, engine: &mut Engine, now: Now) -> bool {
        let Some((op, request)) = self.requests.front() else {
            return false;
        };
        let reply = match request {
            DiskRequest::Open { mode, .. } if *mode != OpenMode::Read => {
                DiskReply::Opened { len: 0 }
            }
            _ if is_answer_to(request, &Ok(DiskReply::Done)) => DiskReply::Done,
            _ => return false,
        };
        let (op, result) = (*op, Ok(reply));
        self.requests.pop_front();
        engine.handle(now, Input::Disk { op, result });
        self.drain(engine, now);
        true
    }
}

/// Whether "not found" is an ordinary answer to a request.
fn may_miss_its_file(request: &DiskRequest) -> bool {
    use DiskRequest::{List, Open, Remove};
    matches!(
        request,
        List { .. }
            | Remove { .. }
            | Open {
                mode: OpenMode::Read,
                ..
            }
    )
}

/// Whether a request can have this result.
fn is_answer_to(request: &DiskRequest, result: &Result<DiskReply, DiskError>) -> bool {
    use DiskRequest::{Close, List, Modified, Open, Read, Space, Sync, Write};
    match (request, result) {
        (Close { .. } | Read { .. } | Sync { .. } | Write { .. }, Err(error)) => {
            error.kind != DiskErrorKind::NotFound
        }
        (_, Err(_)) => true,
        (List { .. }, Ok(reply)) => matches!(reply, DiskReply::Names(_)),
        (Modified { .. }, Ok(reply)) => matches!(reply, DiskReply::Modified { .. }),
        (Space { .. }, Ok(DiskReply::Space { .. })) => true,
        (Open { .. }, Ok(reply)) => matches!(reply, DiskReply::Opened { .. }),
        (Read { .. }, Ok(reply)) => matches!(reply, DiskReply::Data(_)),
        (_, Ok(reply)) => *reply == DiskReply::Done,
    }
}
