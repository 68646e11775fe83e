//! The steps of requests: each goes to the executor, and its session is made ready for the next.

use alloc::boxed::Box;
use alloc::vec::Vec;

use super::batch::{Batch, BatchedRequest, Origin, RequestKind};
use super::timing::{self, LongPart, Running, Timing};
use super::{ADOPT_MIN_BYTES, Precision, StepClock, Turn};
use crate::client::{Blocked, ReplyMode, Session, alert, limits};
use crate::executor::execute::{self, Gated};
use crate::executor::handle::Executor;
use crate::executor::replies;
use crate::executor::request::{Request, with_words};
use crate::executor::server_state::{Conditions, ServerState};
use crate::face::Now;
use crate::features::memcached::Rest;
use crate::features::memory::client_memory::Closing;
use crate::features::monitoring::logs::is_large;
use crate::features::persistence::long_append;
use crate::features::scripting::debugging;
use crate::features::{forwarding, memcached};
use crate::resp::{ProtocolError, split_words};

impl Turn<'_> {
    /// Executes the request at this index of the batch. With a clock, also does the steps of the requests that follow it in its
    /// pipeline, for as long as each leaves nothing but its reply. Returns the time of the next step if the clock has given it.
    #[inline(never)]
    pub(super) fn execute_pipeline(
        &mut self,
        mut now: Now,
        mut at: usize,
        mut clock: Option<&mut StepClock<'_>>,
    ) -> Option<Now> {
        let (batch, state) = (&self.scratch.batch, &mut self.engine.state);
        let mut item = &batch.requests[at];
        let source = &mut self.scratch.sources[item.source as usize];
        let Some(mut session) = state.sessions.clients.take(source.conn) else {
            (source.halted, source.done) = (true, usize::MAX);
            return None;
        };
        let all = source.origin.bytes(self.reads);
        let (before, next_step, unblocks) = loop {
            if state.config.maxmemory_clients != 0 && !session.is(alert::CLOSING) {
                Closing!(state).enforce_memory_limit(Some(&mut session), now);
            }
            // Another client's command may have closed it, too.
            if session.is(alert::CLOSING) {
                (source.halted, self.at) = (true, at + 1);
                state.sessions.clients.put(session);
                return None;
            }
            let before @ (processed, reply_from) = (state.stats.processed, session.out.position());
            let unblocks = execute_request(
                state,
                &mut session,
                now,
                (batch, item),
                (&source.origin, all),
            );
            let replied = session.out.position().wrapping_sub(reply_from);
            let next = (batch.requests.get(at + 1)).filter(|next| next.source == item.source);
            let (Some(next), Some(clock)) = (next, &mut clock) else {
                break (before, None, unblocks);
            };
            if !leaves_nothing(state, &session) || is_large(&state.config, item.len as u64, replied)
            {
                break (before, None, unblocks);
            }
            let then = clock(precision_between(item, next));
            if let Some(number) = session
                .last_command
                .filter(|_| state.stats.processed != processed)
            {
                let micros = then.mono_us.saturating_sub(now.mono_us);
                if state.logs.want(&state.config, micros) {
                    break (before, Some(then), unblocks);
                }
                Timing!(state).add(number, micros);
            }
            source.done = item.start + item.len;
            session.note_executed(item.len);
            state.sessions.clients.note_output(&mut session);
            (now, at, item) = (then, at + 1, next);
        };
        let conn = session.conn;
        self.at = at + 1;
        self.end_request(now, at, session, before);
        if unblocks {
            self.engine.state.sessions.unblock(conn);
        }
        next_step
    }

    /// Finds out what has become of a request. `processed` is the command count before it ran.
    #[inline(never)]
    fn end_request(
        &mut self,
        now: Now,
        at: usize,
        session: Box<Session>,
        (processed, reply_from): (u64, u64),
    ) {
        let (item, state) = (&self.scratch.batch.requests[at], &mut self.engine.state);
        let source = &mut self.scratch.sources[item.source as usize];
        // (The transaction may be another client's, whose script keeps the server busy.)
        if (state.suspended.transaction.as_ref()).is_some_and(|begun| begun.conn == source.conn) {
            source.done = item.start + item.len;
            self.exec = Some(at);
            return state.sessions.clients.put(session);
        }
        // A postponed request is kept.
        if !session.is_postponed() {
            source.done = item.start + item.len;
        }
        if matches!(session.blocked.as_deref(), Some(Blocked::Steps)) {
            self.long_part = Some((LongPart::Beginning, now.mono_us));
        }
        let waits = || matches!(session.blocked.as_deref(), Some(Blocked::Keys(_)));
        let ran = (state.stats.processed != processed || waits()).then_some(session.last_command);
        let since = (now.mono_us, reply_from);
        self.after_request(now, at, session, ran.flatten(), since);
        self.wait_for_deferred_requests(at);
    }

    /// Leaves a client's further requests to the next turn, if the engine has a deferred request to perform after this one. Else a
    /// snapshot would have the writes that follow its BGSAVE, and INFO would not know of it.
    #[inline]
    pub(super) fn wait_for_deferred_requests(&mut self, at: usize) {
        let state = &mut self.engine.state;
        if state.pending.requests.is_empty() {
            return;
        }
        let source = &mut self.scratch.sources[self.scratch.batch.requests[at].source as usize];
        if !source.halted
            && source.done < source.origin.bytes(self.reads).len()
            && let Some(session) = state.sessions.clients.get_mut(source.conn)
        {
            source.halted = true;
            session.is_held_up = true;
            state.sessions.clients.resume(source.conn);
        }
    }

    /// After a request: `ran` is the command that was executed, which began at `since_us` and whose reply begins at
    /// `reply_from`.
    #[inline(always)]
    pub(super) fn after_request(
        &mut self,
        now: Now,
        at: usize,
        mut session: Box<Session>,
        ran: Option<u16>,
        (since_us, reply_from): (u64, u64),
    ) {
        let item = &self.scratch.batch.requests[at];
        let source = &mut self.scratch.sources[item.source as usize];
        let state = &mut self.engine.state;
        source.halted = !session.runs();
        session.note_executed(item.len);
        let conn = source.conn;
        if session.is(alert::CLOSING) && session.out.pending() == 0 {
            state.sessions.clients.doom(conn);
        }
        let overrun = limits::overrun(&mut session, &state.config, now);
        if let Some(number) = ran {
            let len = item.len as u64;
            let (waits, goes_on) = match session.blocked.as_deref() {
                Some(Blocked::Keys(_)) => (true, true),
                Some(Blocked::Script | Blocked::Steps) => (false, true),
                _ => (false, false),
            };
            let replied = session.out.position().saturating_sub(reply_from);
            self.running = Some(Running {
                number,
                since_us,
                at: Some(at),
                reply_bytes: replied,
                large: is_large(&state.config, len, replied),
                waits,
                goes_on,
            });
        }
        if !overrun {
            return state.sessions.clients.put_with_output(session);
        }
        state.sessions.clients.put(session);
        Closing!(state).close_for_output(conn, now);
        source.halted = true;
        state.sessions.clients.queue_output(conn);
    }
}

/// Whether nothing has to be done between a session's request and its next, except to count it and to note its reply.
#[inline(always)]
fn leaves_nothing(state: &ServerState, session: &Session) -> bool {
    session.runs()
        && limits::is_exempt(session)
        && !state.is(Conditions::SCRIPT)
        && state.suspended.transaction.is_none()
        && state.pending.requests.is_empty()
        && state.debug.stall_us == 0
        && !state.debug.reloading
        && !timing::counts_slots(&state.config, state.conditions)
}

/// How exact the time between two requests has to be.
#[inline(always)]
fn precision_between(last: &BatchedRequest, next: &BatchedRequest) -> Precision {
    match (&last.kind, &next.kind) {
        (
            RequestKind::Command { number, shape, .. },
            RequestKind::Command { number: again, .. },
        ) if number == again && shape.is_quick => Precision::Rough,
        _ => Precision::Exact,
    }
}

/// Executes a request of the batch; `all` is the bytes of its origin. True if its session is blocked, and is to be unblocked
/// afterwards.
#[inline(always)]
fn execute_request(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    (batch, item): (&Batch, &BatchedRequest),
    (origin, all): (&Origin, &[u8]),
) -> bool {
    let bytes = &all[item.start..][..item.len];
    let RequestKind::Command {
        args,
        canonical,
        command,
        number,
        shape,
        hash,
    } = item.kind
    else {
        return execute_other(state, session, now, &item.kind, bytes);
    };
    let lends = item.len >= ADOPT_MIN_BYTES;
    if lends {
        long_append::before_request(state, item.len);
    }
    if let (true, Origin::Kept(kept)) = (lends, origin) {
        state.keyspace.store.set_request_buffer(kept.clone());
        state.keyspace.effects.request = kept.part(bytes).filter(|_| canonical);
    }
    let places = &batch.args[args.0 as usize..args.1 as usize];
    let unblocks = with_words(
        places,
        bytes,
        #[inline(always)]
        |args| {
            let request = Request {
                args,
                raw: canonical.then_some(bytes),
                command: command.map(|command| (usize::from(number), command)),
                first_hash: (shape.key != 0).then_some(hash),
            };
            dispatch_inlined(state, session, now, request)
        },
    );
    if lends {
        state.keyspace.store.clear_request_buffer();
        state.keyspace.effects.request = None;
    }
    unblocks
}

/// Gives a request to the executor again, when its long command has done its steps.
#[inline(never)]
pub(super) fn dispatch(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    request: Request<'_>,
) {
    execute_or_forward(state, session, now, request);
}

#[inline(never)]
fn dispatch_other(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    request: Request<'_>,
) -> bool {
    dispatch_inlined(state, session, now, request)
}

/// Gives a client's request to the executor, or to the feature above it whose business it is. True if the session is to be
/// unblocked afterwards.
#[inline(always)]
fn dispatch_inlined(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    request: Request<'_>,
) -> bool {
    if session.is(alert::DEBUGGING | alert::FORWARDED) {
        return dispatch_rare(state, session, now, request);
    }
    execute_or_forward(state, session, now, request);
    false
}

#[inline(always)]
fn execute_or_forward(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    request: Request<'_>,
) {
    if let Gated::Forward(number) = execute::process_inlined(state, session, now, request) {
        forwarding::process(state, session, now, number, request.args);
    } else if state.is(Conditions::NOT_SERVING) {
        forwarding::note_command(state, session);
    }
}

/// Dispatches a request of the script debugger, or of a remote session. True if the session is to be unblocked.
#[inline(never)]
fn dispatch_rare(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    request: Request<'_>,
) -> bool {
    if session.is(alert::DEBUGGING) {
        debugging::process(&mut Executor::of(state), session, now, request);
        return false;
    }
    let refusal = forwarding::remote::begin_request(&mut state.forwarding.remotes, session);
    match (refusal, session.is(alert::FORWARDED_MEMCACHED)) {
        (Some(error), false) => {
            execute::reject(state, session, session.out.position(), None, error)
        }
        (None, false) => dispatch(state, session, now, request),
        (_, true) => {
            let executor = Executor::of(state);
            return memcached::process_forwarded(executor, session, now, request.args)
                == Rest::Steps;
        }
    }
    forwarding::remote::after_request(&mut state.forwarding.remotes, &state.suspended, session);
    false
}

/// Executes a request that is no array of RESP. True if its session is to be unblocked afterwards.
#[inline(never)]
fn execute_other(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    kind: &RequestKind,
    bytes: &[u8],
) -> bool {
    match *kind {
        RequestKind::Command { .. } => unreachable!("the caller executes it"),
        RequestKind::Inline { line } => match split_words(&bytes[..line]) {
            // A replica that is loading sends empty lines as keepalives.
            Some(words) if words.is_empty() => state.replication.keepalive(now, session.conn),
            Some(words) => {
                let words: Vec<&[u8]> = words.iter().map(Vec::as_slice).collect();
                let command = state.index.find(words[0]);
                let request = Request::new(&words, command);
                return dispatch_other(state, session, now, request);
            }
            None => refuse_invalid(state, session, now, ProtocolError::UnbalancedQuotes),
        },
        RequestKind::Broken(error) => refuse_invalid(state, session, now, error),
        RequestKind::Memcached { frame, hash } => {
            match memcached::process(Executor::of(state), session, now, (frame, bytes), hash) {
                Rest::Nothing if state.is(Conditions::NOT_SERVING) => {
                    forwarding::note_change(state, session.conn)
                }
                Rest::Nothing => {}
                Rest::Steps => return true,
                Rest::All => {
                    forwarding::leader::begin_memcached(state, session, now, (frame, bytes))
                }
            }
        }
    }
    false
}

/// Replies to a protocol error, and closes the connection.
fn refuse_invalid(state: &mut ServerState, session: &mut Session, now: Now, error: ProtocolError) {
    let reply = error.reply();
    state.stats.error(&reply);
    let start = session.out.position();
    if session.reply_mode == ReplyMode::On {
        session.out.error(&reply);
    }
    if session.is(alert::REPLICA) {
        replies::cut_talking_replica(state, session, now, start);
    }
    session.set(alert::CLOSING, true);
}
