//! One relay: sends its requests, and passes the replies on to the client.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;

use super::pipeline::{self, command_of};
use super::scripts::{self, ScriptForwarding};
use super::watches::{self, Outlook};
use super::{command_timeout_us, info, memcached, mirror};
use crate::client::{Queued, Session, alert};
use crate::data::error::CommandError;
use crate::executor::execute::{self, Request, Watching};
use crate::executor::request::effective_flags;
use crate::executor::server_state::ServerState;
use crate::executor::table::{Command, Properties, flag};
use crate::face::{ConnId, Now};
use crate::features::forwarding::gate::not_in_transaction;
use crate::features::forwarding::plan::{self, error};
use crate::features::forwarding::state::frames::Up;
use crate::features::forwarding::state::relays::{Entry, Mirror, Relay, Relayed, Stage, Watches};
use crate::features::group::gate::{self as leader_gate, Membership};
use crate::features::long_commands::state::KeptRequest;
use crate::features::settings::gate as settings;
use crate::features::tracking;
use crate::replication::NOT_LEADER;
use crate::resp::{Decoded, Limits, Output, Partial, RawReply, decode, write_command};

/// How often a transaction looks whether this server has caught up, in microseconds.
const RETRY_US: u64 = 2000;

/// A relay with its client, both taken out of the server's state.
pub(super) struct Exchange<'a> {
    pub state: &'a mut ServerState,
    pub session: &'a mut Session,
    pub relay: &'a mut Relay,
    pub now: Now,
}

/// A reply or messages from the leader.
pub(super) enum Received<'a> {
    Short(&'a [u8]),
    Long(Bytes),
}

impl Received<'_> {
    fn bytes(&self) -> &[u8] {
        match self {
            Received::Short(bytes) => bytes,
            Received::Long(bytes) => bytes,
        }
    }

    pub(super) fn write(self, out: &mut Output) {
        match self {
            Received::Short(bytes) => out.raw(bytes),
            Received::Long(bytes) => out.shared(bytes),
        }
    }
}

/// Does something with a client's relay, and lets the client go on if that has ended. `None` if it has no relay.
pub(super) fn with(
    state: &mut ServerState,
    now: Now,
    conn: ConnId,
    act: impl FnOnce(&mut Exchange<'_>),
) -> Option<()> {
    let mut relay = state.forwarding.relays.by_client.remove(&conn)?;
    let session = state.sessions.clients.take(conn);
    let mut session = session.expect("a relay ends with its session");
    act(&mut Exchange {
        state,
        session: &mut session,
        relay: &mut relay,
        now,
    });
    if !relay.entries.is_empty() {
        state.forwarding.relays.by_client.insert(conn, relay);
    } else {
        (session.blocked, session.active_ms) = (None, now.mono_ms());
        if !session.query.is_empty() {
            session.is_held_up = true;
            state.sessions.clients.resume(conn);
        }
    }
    state.sessions.clients.put_with_output(session);
    Some(())
}

fn words(queued: &Queued) -> Vec<&[u8]> {
    queued.args.iter().map(|a| a.of(&queued.request)).collect()
}

impl Exchange<'_> {
    fn first_is(&self, is_meant: impl Fn(&Command) -> bool) -> bool {
        let first = self.relay.entries.front().filter(|it| !it.asks_to_queue);
        (first.and_then(|entry| command_of(&self.state.index, entry))).is_some_and(is_meant)
    }

    fn is_exec(&self) -> bool {
        self.first_is(|command| command.is(flag::EXEC))
    }

    fn is_watch(&self) -> bool {
        self.first_is(|command| command.has(Properties::WATCHES))
    }

    pub(super) fn is_info(&self) -> bool {
        self.first_is(|command| command.name == "info")
    }

    /// The commands of the client's transaction.
    fn queued(&self) -> impl Iterator<Item = (&'static Command, &Queued)> {
        let queue = self.session.multi.iter().flat_map(|multi| &multi.queue);
        queue.map(|queued| (self.state.index.all()[usize::from(queued.number)], queued))
    }

    fn mirror(&mut self) -> Option<&mut Mirror> {
        let tunnel = self.state.forwarding.relays.tunnel.as_mut()?;
        tunnel.mirrors.get_mut(&self.session.conn)
    }

    // ── Sending ─────────────────────────────────────────────────────────────────────────────────

    /// Sends all requests on the open tunnel, unless the only one can be answered at once.
    pub(super) fn send(&mut self) {
        if self.is_exec()
            && let Some(CommandError(why)) = self.flaw_of_transaction()
        {
            return self.fail(1, &discarded(&String::from_utf8_lossy(&why)));
        }
        let state = &mut *self.state;
        if !mirror::update_session(
            &mut state.forwarding.relays,
            &state.acl,
            self.session,
            self.now,
        ) {
            return self.give_up();
        }
        if self.is_watch()
            && let Relayed::Command(request) = &self.relay.entries[0].request
        {
            watches::begin(self.state, self.session, &request.words()[1..]);
        }
        match (self.is_exec()).then(|| watches::outlook(self.state, self.session, self.now)) {
            None | Some(Outlook::Send) => {}
            Some(Outlook::Wait) if self.now.mono_us < self.relay.deadline_us => {
                return (self.state.forwarding).look_again_at(self.now.mono_us + RETRY_US);
            }
            Some(Outlook::Wait | Outlook::Abort) => {
                return self.answer(Received::Long(plan::aborted(self.session.out.resp3)));
            }
        }
        let handle = self.mirror().expect("the client forwards").handle;
        let (state, session, relay) = (&mut *self.state, &*self.session, &mut *self.relay);
        let relays = &mut state.forwarding.relays;
        let mut tunnel = relays.tunnel.take().expect("it is open");
        relay.number = relays.next_number;
        relays.next_number += relay.entries.iter().map(|entry| entry.count).sum::<u64>();
        let since = tunnel.committed.expect("it is open");
        relay.stage = Stage::UnderWay { since };
        let batch = Up::Batch {
            handle,
            number: relay.number,
            receipts: relay.receipts(),
            caching: session.tracking.as_ref().is_some_and(|mode| mode.caching),
            asks_to_queue: relay.entries[0].asks_to_queue,
            left_us: (session.kept_deadline_us()).map(|us| us.saturating_sub(self.now.mono_us)),
        };
        tunnel.send(&batch, b"");
        for entry in &mut relay.entries {
            let (script, bytes) = encode(&mut ScriptForwarding!(state), session, entry);
            entry.script = script;
            tunnel.send_requests(&mut state.calls, handle, &bytes);
        }
        state.forwarding.relays.tunnel = Some(tunnel);
    }

    /// The error for a transaction with a command that would concern the wrong server.
    fn flaw_of_transaction(&self) -> Option<CommandError> {
        let means_the_same = |command: &Command| {
            let properties = Properties::ANY_NODE
                | Properties::SHOWS
                | Properties::OF_GROUP
                | Properties::CHANGES_SESSION;
            leader_gate::needs_leader(command)
                || command.is(flag::NO_STATE)
                || command.has(properties)
        };
        let (flawed, _) = self.queued().find(|(command, queued)| {
            !means_the_same(command) && {
                let words = words(queued);
                !settings::concerns(command, &words)
                    && !leader_gate::debugs_leader(&self.state.config, command, &words)
            }
        })?;
        Some(not_in_transaction(flawed))
    }

    // ── Receiving ───────────────────────────────────────────────────────────────────────────────

    /// The first request is blocked at the leader, at most for `left_us`. From now on it is `request`, unless that is empty.
    pub(super) fn on_blocked(&mut self, request: &[u8], left_us: Option<u64>) {
        self.relay.is_blocked = true;
        (self.session).keep_deadline(left_us.map(|us| self.now.mono_us.saturating_add(us)));
        let limits = Limits {
            bulk: u64::from(u32::MAX),
            unauthenticated: false,
        };
        let mut places = Vec::new();
        if let Relayed::Command(kept) = &mut self.relay.entries[0].request
            && kept.bytes != request
            && let Ok(Decoded::Command { .. }) =
                decode(request, &mut Partial::default(), &mut places, &limits)
            && self.state.index.all()[kept.number].arity_ok(places.len())
        {
            let words: Vec<&[u8]> = places.iter().map(|place| place.of(request)).collect();
            *kept = KeptRequest::new(kept.number, &words);
        }
    }

    /// Takes the reply to the next request that the leader has got.
    pub(super) fn on_reply(&mut self, reply: Received<'_>) {
        if self.relay.stage == Stage::Waiting {
            return;
        }
        let is_exec = self.is_exec();
        let failure = RawReply(reply.bytes()).error();
        if is_exec && self.relay.replies + 1 < self.relay.entries[0].count {
            self.relay.replies += 1;
            if let Some(failure) = failure {
                (self.relay.early_error).get_or_insert_with(|| Bytes::copy_from_slice(failure));
            }
            return;
        }
        if let Some(why) = self.relay.early_error.take() {
            return self.fail(1, &discarded(&String::from_utf8_lossy(&why)));
        }
        if failure == Some(NOT_LEADER.as_bytes()) && self.first_is(|it| it.is(flag::ADMIN)) {
            // The order has waited for a handover. It was not begun, and no request follows it.
            self.relay.stage = Stage::Waiting;
            return;
        }
        let has_run = failure.is_none() && !(is_exec && is_null(reply.bytes()));
        if has_run && self.relay.entries[0].asks_to_queue {
            self.queue_here();
        } else if has_run {
            self.note_success();
        }
        // (After a reply from a receipt, the client's new session at the leader still watches.)
        let is_direct = matches!(self.relay.stage, Stage::UnderWay { .. });
        if let Some(mirror) = self.mirror().filter(|_| is_exec && is_direct) {
            mirror.watches = Watches::None;
        }
        match has_run && self.is_info() {
            true => self.answer_info(reply.bytes()),
            false => self.answer(reply),
        }
    }

    /// The leader would queue the first request.
    fn queue_here(&mut self) {
        if let Relayed::Command(kept) = &self.relay.entries[0].request {
            let (words, command) = (kept.words(), self.state.index.all()[kept.number]);
            let flags = effective_flags(&self.state.scripts, command, &words);
            let request = Request::new(&words, Some((kept.number, command)));
            execute::queue(self.session, kept.number, flags, &request);
        }
    }

    /// The leader has executed the first request.
    fn note_success(&mut self) {
        if let Some(sha) = self.relay.entries[0].script {
            scripts::note_sent(&mut self.state.forwarding.relays, sha);
        }
        let changes = |command: &Command| command.has(Properties::CHANGES_SESSION);
        let repeated: Vec<KeptRequest> = match &self.relay.entries[0].request {
            _ if self.is_exec() => (self.queued().filter(|(command, _)| changes(command)))
                .map(|(_, queued)| KeptRequest::new(queued.number.into(), &words(queued)))
                .collect(),
            Relayed::Command(request) if self.first_is(changes) => {
                Vec::from([KeptRequest::new(request.number, &request.words())])
            }
            _ => return,
        };
        if !repeated.is_empty() {
            self.repeat_here(&repeated);
        }
    }

    /// Changes the client's own session as these commands have changed that at the leader.
    fn repeat_here(&mut self, requests: &[KeptRequest]) {
        for request in requests {
            self.execute_here(request);
        }
        let session = &*self.session;
        // A reply from a receipt comes from an earlier session.
        let is_same =
            session.hears_from_leader && matches!(self.relay.stage, Stage::UnderWay { .. });
        let (conn, listens) = (session.conn, mirror::listens(session));
        (self.mirror().into_iter()).for_each(|mirror| mirror.listens = is_same.then_some(listens));
        self.state.forwarding.relays.changed.push(conn);
    }

    /// Executes a command for the client at this server, and returns the reply instead of sending it.
    fn execute_here(&mut self, kept: &KeptRequest) -> Vec<u8> {
        let (state, session) = (&mut *self.state, &mut *self.session);
        let (start, muted_from) = (session.out.position(), session.muted_from);
        let (words, command) = (kept.words(), state.index.all()[kept.number]);
        let request = Request::new(&words, Some((kept.number, command)));
        execute::execute(state, session, self.now, kept.number, command, &request);
        session.muted_from = muted_from;
        session.out.take_back(start)
    }

    // ── Answering ───────────────────────────────────────────────────────────────────────────────

    /// Nobody can tell whether the first request was executed, or what its reply was. A closed connection says that.
    pub(super) fn give_up(&mut self) {
        self.relay.entries.clear();
        self.session.set(alert::CLOSING, true);
        if self.session.out.pending() == 0 {
            self.state.sessions.clients.doom(self.session.conn);
        }
    }

    /// The leader has refused the tunnel: requests that need it get this error.
    pub(super) fn refuse(&mut self, text: &str) {
        let needs_tunnel = leader_gate::forwards(self.session)
            && !pipeline::is_for_this_server(&Membership!(self.state), self.session, self.relay);
        if self.relay.stage == Stage::Waiting && needs_tunnel {
            self.fail(usize::MAX, text);
        }
    }

    /// Answers the first requests, at most `count`, with an error.
    pub(super) fn fail(&mut self, count: usize, text: &str) {
        for _ in 0..count.min(self.relay.entries.len()) {
            self.state.stats.error(text.as_bytes());
            let reply = match &self.relay.entries[0].request {
                Relayed::Command(_) => error(text),
                Relayed::Memcached(frame, request) => memcached::error((*frame, request), text),
            };
            self.answer(Received::Long(reply));
        }
    }

    /// Answers the first request, an `INFO`, with the leader's reply if there is one.
    pub(super) fn answer_info(&mut self, of_leader: &[u8]) {
        let Relayed::Command(request) = &self.relay.entries[0].request else {
            unreachable!("INFO is a command");
        };
        let own = self.execute_here(&KeptRequest::new(request.number, &request.words()));
        let reply = info::merge(self.session, &own, of_leader);
        self.answer(Received::Long(reply.into()));
    }

    /// Answers the first request.
    fn answer(&mut self, reply: Received<'_>) {
        let (state, session) = (&mut *self.state, &mut *self.session);
        let entry = self.relay.entries.pop_front().expect("a request waits");
        let command = command_of(&state.index, &entry);
        if command.is_some_and(|command| command.is(flag::EXEC)) {
            execute::discard(&mut Watching!(state), session);
            state.forwarding.relays.changed.push(session.conn);
        }
        tracking::end_caching(session, command);
        let relay = &mut *self.relay;
        (relay.number, relay.replies) = (relay.number + entry.count, 0);
        relay.is_blocked = false;
        relay.deadline_us = self.now.mono_us + command_timeout_us(&state.config);
        session.commands += 1;
        if let Relayed::Memcached(frame, _) = entry.request {
            session.skip_bytes = frame.skip();
        }
        let start = session.out.position();
        let is_error = RawReply(reply.bytes()).error().is_some();
        if let Some(multi) = session.multi.as_mut().filter(|_| entry.asks_to_queue) {
            multi.aborted |= is_error;
        }
        reply.write(&mut session.out);
        // The confirmations of subscriptions are pushes, which CLIENT REPLY does not suppress.
        if !is_error
            && command.is_some_and(|it| it.is(flag::PUBSUB) && it.is(flag::ALLOW_SUBSCRIBED))
        {
            session.muted_from = session.out.position();
        }
        session.end_reply(start);
    }
}

fn is_null(reply: &[u8]) -> bool {
    reply.starts_with(b"*-1") || reply.starts_with(b"_")
}

fn discarded(why: &str) -> String {
    let why = why.strip_prefix("ERR ").unwrap_or(why);
    format!("EXECABORT Transaction discarded because of: {why}")
}

/// A request as the leader gets it, and the script that it gives to the leader.
fn encode(
    cx: &mut ScriptForwarding<'_>,
    session: &Session,
    entry: &Entry,
) -> (Option<crate::script::Sha>, Bytes) {
    let mut bytes = Vec::new();
    let request = match &entry.request {
        Relayed::Command(request) if entry.asks_to_queue => return (None, request.bytes.clone()),
        Relayed::Command(request) => request,
        Relayed::Memcached(_, request) => {
            write_command(&mut bytes, &[request]);
            return (None, bytes.into());
        }
    };
    if !session.is(alert::MULTI) {
        let command = cx.index.all()[request.number];
        let (script, instead) = scripts::prepare(cx, session, command, || request.words());
        return (
            script,
            instead.map_or_else(|| request.bytes.clone(), Bytes::from),
        );
    }
    // MONITOR shows it, so it is spelt like the client's EXEC.
    let is_lower = request.bytes.ends_with(b"exec\r\n");
    write_command(&mut bytes, &[if is_lower { b"multi" } else { b"MULTI" }]);
    for queued in session.multi.iter().flat_map(|multi| &multi.queue) {
        let command = cx.index.all()[usize::from(queued.number)];
        let (_, instead) = scripts::prepare(cx, session, command, || words(queued));
        bytes.extend_from_slice(instead.as_deref().unwrap_or(&queued.request));
    }
    bytes.extend_from_slice(&request.bytes);
    (None, bytes.into())
}
