//! A turn of the event loop: executes all requests that were received from all connections, one per step.
//!
//! Requests are decoded a batch ahead, across pipelines and connections. Before the first of them is executed, the
//! keys of the whole batch are hashed and their buckets and entries prefetched, so that the cache misses overlap.
//! This only affects speed, not results.

mod batch;
mod heads;
mod plain;
mod repeats;
#[cfg(test)]
mod tests;

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::mem;
use smallvec::SmallVec;

use crate::client::{Blocked, ReplyMode, Session, alert, limits};
use crate::cluster::slot_of;
use crate::engine::Engine;
use crate::exec::logs::{Ended, is_large};
use crate::exec::long;
use crate::exec::parts::{Conditions, Parts};
use crate::exec::{client_memory, transaction};
use crate::exec::{execute, replies};
use crate::face::{ConnId, Now};
use crate::resp::{Arg, ProtocolError, split_words};

use crate::exec::execute::Gated;
use crate::exec::long::steps;
use crate::exec::request::Request;
use crate::scripting::debugging;
use crate::{forward, memcached_commands, migrate, scripting};
pub(crate) use batch::Scratch;
use batch::{Origin, RequestKind};

/// A request this long that fills its buffer: the store may adopt the buffer instead of copying.
const ADOPT_MIN_BYTES: usize = 256 << 10;

/// How exact the time of a step has to be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Precision {
    /// It separates the times of different commands.
    Exact,
    /// It lies between two calls of one quick command, so the time of the last step will mostly do.
    Rough,
}

/// Gives the time of the step that begins.
pub type StepClock<'c> = dyn FnMut(Precision) -> Now + 'c;

/// A command that was executed, and whose time is measured.
#[derive(Clone, Copy, Debug)]
struct Running {
    number: u16,
    since_us: u64,
    /// Its index in the batch; `None` if it was queued in the current transaction.
    at: Option<usize>,
    /// The size of its reply.
    reply_bytes: u64,
    /// The request or its reply is large enough for COMMANDLOG.
    large: bool,
    /// It is blocked on keys.
    waits: bool,
    /// It is blocked on keys, or goes on in steps: its time is counted when it ends.
    goes_on: bool,
}

/// A part of a long command.
#[derive(Clone, Copy, Debug)]
enum LongPart {
    /// The call of its handler, which may do the first step.
    Beginning,
    Step,
}

/// A turn in progress. When it is dropped, requests that were not executed are kept for later.
pub struct Turn<'a> {
    engine: &'a mut Engine,
    reads: &'a [(ConnId, &'a [u8])],
    scratch: Scratch,
    /// The index of the next request in the batch.
    at: usize,
    /// The index of the source that is being decoded.
    source: usize,
    /// Some of the reads are from links between servers; these are handled first.
    link_reads: bool,
    /// The index of EXEC in the batch, while its transaction is running.
    exec: Option<usize>,
    /// A transaction from an earlier batch is running: one of its scripts was suspended, or it had to wait.
    resumes_exec: bool,
    /// The last command, which took until the next step begins.
    running: Option<Running>,
    /// Steps of long commands in this turn.
    long_steps: u64,
    /// The last part of a long command and when it began, until its time is counted.
    long_part: Option<(LongPart, u64)>,
    /// DEBUG SLEEP was called in this turn.
    stalled: bool,
    /// The number of commands executed before this turn.
    processed: u64,
}

impl<'a> Turn<'a> {
    pub(crate) fn new(engine: &'a mut Engine, reads: &'a [(ConnId, &'a [u8])]) -> Turn<'a> {
        let mut scratch = mem::take(&mut engine.scratch);
        scratch.batch.clear();
        scratch.sources.clear();
        let processed = engine.parts.stats.processed;
        let resumes_exec = engine.parts.suspended.transaction.is_some();
        let mut turn = Turn {
            engine,
            reads,
            scratch,
            at: 0,
            source: 0,
            link_reads: false,
            exec: None,
            resumes_exec,
            running: None,
            long_steps: 0,
            long_part: None,
            stalled: false,
            processed,
        };
        turn.open_sources();
        turn
    }

    /// Executes the next request, or after the last one a step of a long command; false if there is nothing to do.
    #[inline]
    pub fn step(&mut self, now: Now) -> bool {
        self.step_on(now, None)
    }

    /// Does one step or more, and asks the clock once for each. The result is that of [`Turn::step`] with those times, but
    /// pipelines are faster. Only the last of the steps can have begun a long command.
    #[inline]
    pub fn steps(&mut self, clock: &mut StepClock<'_>) -> bool {
        self.step_on(clock(Precision::Exact), Some(clock))
    }

    /// Does a step; with a clock, maybe more.
    fn step_on(&mut self, now: Now, clock: Option<&mut StepClock<'_>>) -> bool {
        // (The time of DEBUG SLEEP counts for the command.)
        if self.engine.parts.debug.stall_us > 0 {
            return false;
        }
        if let Some(running) = self.running.take() {
            self.count_time(now, running);
        }
        if self.long_part.is_some() {
            self.count_long_time(now);
        }
        // A running script blocks all clients until `busy-reply-threshold`; then they get BUSY.
        if self.engine.parts.is(Conditions::SCRIPT) {
            // The script or transaction may itself wait for MIGRATE. (Clients that get BUSY need not wait.)
            if self.engine.parts.suspended.transfers.suspends_server()
                && self.engine.parts.suspended.busy().is_none()
            {
                return self.serve_only_links(now);
            }
            if !scripting::advance(&mut self.engine.parts, now) {
                self.engine.begin(now);
                return true;
            }
        }
        if self.exec_can_step() {
            self.step_exec(now);
            return true;
        }
        if self.engine.parts.debug.reloading {
            return self.serve_only_links(now);
        }
        loop {
            if self.at == self.scratch.batch.requests.len() && !self.next_batch(now) {
                return steps::can_step(&self.engine.parts) && self.step_long(now);
            }
            let item = &self.scratch.batch.requests[self.at];
            self.at += 1;
            if !self.scratch.sources[item.source as usize].halted {
                if !self.execute_plain(now, self.at - 1, clock) {
                    self.execute_request(now, self.at - 1);
                }
                return true;
            }
        }
    }

    /// The last step of a turn in which clients wait. The links' bytes, handled at its end, need its time.
    #[cold]
    fn serve_only_links(&mut self, now: Now) -> bool {
        if self.link_reads {
            self.engine.begin(now);
        }
        false
    }

    /// Does a step of a long command, unless this turn has had its share.
    #[cold]
    fn step_long(&mut self, now: Now) -> bool {
        // (A write that has to wait at its end goes back in front of its session's requests.)
        self.close_sources(self.stalled);
        let parts = &mut self.engine.parts;
        let requests = parts.stats.processed.saturating_sub(self.processed);
        if self.long_steps >= steps::steps_after(requests) {
            return false;
        }
        self.long_steps += 1;
        self.long_part = Some((LongPart::Step, now.mono_us));
        steps::step(parts, now, dispatch);
        // (Its write may have been prepared.)
        self.resumes_exec = parts.suspended.transaction.is_some();
        true
    }

    /// Counts the time of the last part of a long command, which is now over.
    #[cold]
    fn count_long_time(&mut self, now: Now) {
        if let Some((part, since_us)) = self.long_part.take() {
            let micros = now.mono_us.saturating_sub(since_us);
            match part {
                LongPart::Beginning => steps::count_beginning(&mut self.engine.parts.long, micros),
                LongPart::Step => steps::count_time(&mut self.engine.parts, now, micros),
            }
        }
    }

    /// Counts the time of the last command, which is now over.
    #[inline]
    fn count_time(&mut self, now: Now, running: Running) {
        let parts = &mut self.engine.parts;
        let micros = now.mono_us.saturating_sub(running.since_us);
        if running.goes_on {
            if running.waits {
                self.note_time_before_waiting(running, micros);
            } else if running.large {
                self.record(now, running, None);
            }
            return;
        }
        scripting::count_step_time(parts, micros);
        let stats = &mut parts.stats.commands[usize::from(running.number)];
        stats.add_time(micros, parts.config.latency_tracking);
        if parts.is(Conditions::CLUSTER) && parts.config.measures_slots() {
            self.count_for_slot(&running, micros);
        }
        let parts = &self.engine.parts;
        if running.large || parts.logs.want(&parts.config, micros) {
            self.record(now, running, Some(micros));
        }
    }

    /// A command is now blocked on keys: its time counts when it ends.
    #[cold]
    fn note_time_before_waiting(&mut self, running: Running, micros: u64) {
        let Some(at) = running.at else {
            return;
        };
        let source = &self.scratch.sources[self.scratch.batch.requests[at].source as usize];
        let session = (self.engine.parts.sessions.clients).get_mut(source.conn);
        if let Some(Blocked::Keys(waiting)) = session.and_then(|s| s.blocked.as_deref_mut()) {
            waiting.micros += micros;
        }
    }

    /// Counts what the last command has used for the slot of its keys.
    #[cold]
    fn count_for_slot(&mut self, running: &Running, micros: u64) {
        let parts = &mut self.engine.parts;
        let command = parts.index.all()[usize::from(running.number)];
        let first_slot = |bytes: &[u8], args: &[Arg]| {
            let (mut slot, word) = (None, |i: usize| args[i].of(bytes));
            // (Contradictory arguments have no keys.)
            let _ = command.each_key(args.len(), word, |i, _| {
                slot = slot.or(Some(slot_of(word(i))));
            });
            slot
        };
        let (len, slot) = match running.at {
            Some(at) => {
                let item = &self.scratch.batch.requests[at];
                let RequestKind::Command { args, .. } = item.kind else {
                    return;
                };
                let source = &self.scratch.sources[item.source as usize];
                let bytes = &source.origin.bytes(self.reads)[item.start..item.start + item.len];
                let args = &self.scratch.batch.args[args.0 as usize..args.1 as usize];
                (item.len, first_slot(bytes, args))
            }
            None => {
                let transaction = parts.suspended.transaction.as_ref();
                let Some(queued) = transaction.and_then(|transaction| transaction.last()) else {
                    return;
                };
                (
                    queued.request.len(),
                    first_slot(&queued.request, &queued.args),
                )
            }
        };
        let Some(slot) = slot else {
            return;
        };
        let used = parts.stats.of_slot(slot);
        used.cpu_us += micros;
        used.bytes_in += len as u64;
        used.bytes_out += running.reply_bytes;
    }

    /// Adds the last command to the logs that have to remember it; without its time if it goes on.
    #[cold]
    fn record(&mut self, now: Now, running: Running, micros: Option<u64>) {
        let parts = &mut self.engine.parts;
        let inline;
        let (conn, len, words): (ConnId, usize, Vec<&[u8]>) = match running.at {
            None => {
                let Some(transaction) = &parts.suspended.transaction else {
                    return;
                };
                let Some(queued) = transaction.last() else {
                    return;
                };
                let words = queued.args.iter().map(|a| a.of(&queued.request)).collect();
                (transaction.conn, queued.request.len(), words)
            }
            Some(at) => {
                let item = &self.scratch.batch.requests[at];
                let source = &self.scratch.sources[item.source as usize];
                let bytes = source.origin.bytes(self.reads);
                let bytes = &bytes[item.start..item.start + item.len];
                let words = match item.kind {
                    RequestKind::Command { args, .. } => {
                        let ranges = &self.scratch.batch.args[args.0 as usize..args.1 as usize];
                        ranges.iter().map(|a| a.of(bytes)).collect()
                    }
                    RequestKind::Inline { line } => {
                        inline = split_words(&bytes[..line]).unwrap_or_default();
                        inline.iter().map(Vec::as_slice).collect()
                    }
                    RequestKind::Memcached { frame, .. } => match frame.shown(bytes) {
                        Some(words) => words.into_vec(),
                        None => return,
                    },
                    RequestKind::Broken(_) => return,
                };
                (source.conn, item.len, words)
            }
        };
        let ended = Ended {
            command: parts.index.all()[usize::from(running.number)],
            words: &words,
            micros,
            request_bytes: len as u64,
            reply_bytes: running.reply_bytes,
            waited: false,
        };
        let client = parts.sessions.clients.get(conn);
        ended.record(&mut parts.logs, now, &parts.config, client);
        parts.logs.add_waiting(&parts.config);
    }

    /// How many microseconds the whole server must stop now (DEBUG SLEEP): do not read, write or accept anything in
    /// that time, as if the process were stopped. [`Turn::step`] does nothing until this was called. Afterwards keep
    /// stepping, or drop the turn, which keeps the remaining requests.
    pub fn stall(&mut self) -> Option<u64> {
        let stall = mem::take(&mut self.engine.parts.debug.stall_us);
        self.stalled |= stall > 0;
        (stall > 0).then_some(stall)
    }

    /// The engine, between two steps.
    #[inline]
    pub fn engine(&self) -> &Engine {
        self.engine
    }

    /// [`Engine::drain_changes`], between two steps.
    pub fn drain_changes(&mut self, out: &mut Vec<u8>) -> bool {
        self.engine.drain_changes(out)
    }

    /// Ends the turn without changing the data any further, for the player of a recording. The engine cannot serve afterwards.
    pub fn abandon(mut self) {
        (self.exec, self.resumes_exec, self.link_reads) = (None, false, false);
    }

    #[inline(never)]
    fn execute_request(&mut self, now: Now, at: usize) {
        let item = &self.scratch.batch.requests[at];
        let source = &mut self.scratch.sources[item.source as usize];
        let parts = &mut self.engine.parts;
        let Some(mut session) = parts.sessions.clients.take(source.conn) else {
            source.halted = true;
            source.done = usize::MAX;
            return;
        };
        // Another client's command may have closed it.
        if session.is(alert::CLOSING) {
            source.halted = true;
            return parts.sessions.clients.put(session);
        }
        let bytes = source.origin.bytes(self.reads);
        let bytes = &bytes[item.start..item.start + item.len];
        if parts.config.maxmemory_clients != 0 {
            client_memory::enforce(parts, Some(&mut session), now);
            if session.is(alert::CLOSING) {
                source.halted = true;
                return parts.sessions.clients.put(session);
            }
        }
        let (processed, reply_from) = (parts.stats.processed, session.out.position());
        match item.kind {
            RequestKind::Command {
                args,
                canonical,
                shape,
                hash,
            } => {
                let ranges = &self.scratch.batch.args[args.0 as usize..args.1 as usize];
                let lends = item.len >= ADOPT_MIN_BYTES
                    && item.len == source.origin.bytes(self.reads).len();
                if let (true, Origin::Kept(kept)) = (lends, &source.origin) {
                    parts.keyspace.store.set_request_buffer(kept.clone());
                }
                with_words(ranges, bytes, |words| {
                    let request = shape.request(words, canonical.then_some(bytes), hash);
                    dispatch(parts, &mut session, now, request);
                });
                if lends {
                    parts.keyspace.store.clear_request_buffer();
                }
            }
            RequestKind::Inline { line } => match split_words(&bytes[..line]) {
                // A replica that is loading sends empty lines as keepalives.
                Some(words) if words.is_empty() => parts.replication.keepalive(now, source.conn),
                Some(words) => {
                    let words: Vec<&[u8]> = words.iter().map(Vec::as_slice).collect();
                    let command = parts.index.find(words[0]);
                    let request = Request {
                        args: &words,
                        raw: None,
                        command,
                        first_hash: None,
                    };
                    dispatch(parts, &mut session, now, request);
                }
                None => refuse_invalid(parts, &mut session, now, ProtocolError::UnbalancedQuotes),
            },
            RequestKind::Broken(error) => refuse_invalid(parts, &mut session, now, error),
            RequestKind::Memcached { frame, hash } => {
                if memcached_commands::process(parts, &mut session, now, (frame, bytes), hash) {
                    let conn = session.conn;
                    self.end_request(now, at, session, (processed, reply_from));
                    return self.engine.parts.unblock(conn);
                }
            }
        }
        self.end_request(now, at, session, (processed, reply_from));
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
        let (item, parts) = (&self.scratch.batch.requests[at], &mut self.engine.parts);
        let source = &mut self.scratch.sources[item.source as usize];
        // (The transaction may be another client's, whose script keeps the server busy.)
        if (parts.suspended.transaction.as_ref()).is_some_and(|begun| begun.conn == source.conn) {
            source.done = item.start + item.len;
            self.exec = Some(at);
            return parts.sessions.clients.put(session);
        }
        // Keep a request that waits for the end of a pause.
        if session.blocked.as_deref() != Some(&Blocked::Paused) {
            source.done = item.start + item.len;
        }
        if session.blocked.as_deref() == Some(&Blocked::Steps) {
            self.long_part = Some((LongPart::Beginning, now.mono_us));
        }
        let waits = || matches!(session.blocked.as_deref(), Some(Blocked::Keys(_)));
        let ran = (parts.stats.processed != processed || waits()).then_some(session.last_command);
        let since = (now.mono_us, reply_from);
        self.after_request(now, at, session, ran.flatten(), since);
        self.wait_for_deferred_requests(at);
    }

    /// Leaves a client's further requests to the next turn, if the engine has a deferred request to perform after this one. Else a
    /// snapshot would have the writes that follow its BGSAVE, and INFO would not know of it.
    #[inline]
    fn wait_for_deferred_requests(&mut self, at: usize) {
        let parts = &mut self.engine.parts;
        if parts.pending.requests.is_empty() {
            return;
        }
        let source = &mut self.scratch.sources[self.scratch.batch.requests[at].source as usize];
        if !source.halted
            && source.done < source.origin.bytes(self.reads).len()
            && let Some(session) = parts.sessions.clients.get_mut(source.conn)
        {
            source.halted = true;
            session.is_held_up = true;
            parts.sessions.clients.resume(source.conn);
        }
    }

    /// After a request: `ran` is the command that was executed, which began at `since_us` and whose reply begins at
    /// `reply_from`.
    #[inline(always)]
    fn after_request(
        &mut self,
        now: Now,
        at: usize,
        mut session: Box<Session>,
        ran: Option<u16>,
        (since_us, reply_from): (u64, u64),
    ) {
        let item = &self.scratch.batch.requests[at];
        let source = &mut self.scratch.sources[item.source as usize];
        let parts = &mut self.engine.parts;
        source.halted = !session.runs();
        session.note_executed(item.len);
        let conn = source.conn;
        if session.is(alert::CLOSING) && session.out.pending() == 0 {
            parts.sessions.clients.doom(conn);
        }
        let overrun = limits::overrun(&mut session, &parts.config, now);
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
                large: is_large(&parts.config, len, replied),
                waits,
                goes_on,
            });
        }
        if !overrun {
            return parts.sessions.clients.put_with_output(session);
        }
        parts.sessions.clients.put(session);
        client_memory::close_for_output(parts, conn, now);
        source.halted = true;
        parts.sessions.clients.queue_output(conn);
    }

    /// Whether the next step belongs to a transaction.
    #[inline]
    fn exec_can_step(&self) -> bool {
        (self.exec.is_some() || self.resumes_exec)
            && !self.engine.parts.suspended.delays_transaction()
    }

    /// Executes the next command of the current transaction, or ends it.
    #[cold]
    fn step_exec(&mut self, now: Now) {
        let parts = &mut self.engine.parts;
        let taken = (parts.suspended.transaction.take()).and_then(|mut transaction| {
            let gone = transaction.gone.take();
            let is_gone = gone.is_some();
            let session = gone.or_else(|| parts.sessions.clients.take(transaction.conn))?;
            Some((transaction, session, is_gone))
        });
        let Some((mut transaction, mut session, is_gone)) = taken else {
            (self.exec, self.resumes_exec) = (None, false);
            return;
        };
        let reply_from = session.out.position();
        let processed = parts.stats.processed;
        if transaction::step(
            &mut transaction,
            parts,
            &mut session,
            now,
            migrate::begin_nested,
        ) && !transaction.needs_preparation()
        {
            let replied = session.out.position().saturating_sub(reply_from);
            let (conn, write) = (transaction.conn, transaction.take_write());
            if write.is_some() || parts.suspended.delays_transaction() {
                // Its time is counted when it ends. Requests after EXEC have to wait.
                transaction.interrupted = true;
                session.out.suspend(transaction.start);
                // (Other batches may come before it goes on.)
                self.resumes_exec = true;
                if let Some(at) = self.exec.take() {
                    let source = self.scratch.batch.requests[at].source;
                    self.scratch.sources[source as usize].halted = true;
                }
            } else {
                self.running = (transaction.last())
                    .filter(|_| parts.stats.processed != processed)
                    .filter(|_| !transaction.last_goes_on(&session))
                    .map(|queued| Running {
                        number: queued.number,
                        since_us: now.mono_us,
                        at: None,
                        reply_bytes: replied,
                        large: is_large(&parts.config, queued.request.len() as u64, replied),
                        waits: false,
                        goes_on: false,
                    });
            }
            match is_gone {
                true => transaction.gone = Some(session),
                false => parts.sessions.clients.put(session),
            }
            parts.suspended.transaction = Some(transaction);
            if let Some(write) = write {
                long::interleaving::begin(parts, now, conn, *write);
            }
            return;
        }
        let at = self.exec.take();
        self.resumes_exec = false;
        let since = (transaction.since.mono_us, transaction.start);
        let (exec, interrupted) = (transaction.exec as u16, transaction.interrupted);
        let ran = (!transaction.needs_preparation()).then_some(exec);
        match ran {
            Some(_) => execute::end_exec(parts, &mut session, now, *transaction),
            None => transaction::postpone(*transaction, parts, &mut session),
        }
        match at.filter(|_| !interrupted && !is_gone) {
            Some(at) => {
                self.after_request(now, at, session, ran, since);
                self.wait_for_deferred_requests(at);
            }
            None if is_gone => self.engine.release_session(session),
            None => {
                let conn = session.conn;
                let overrun = limits::overrun(&mut session, &parts.config, now);
                session.is_held_up = true;
                parts.sessions.clients.put(session);
                if overrun {
                    client_memory::close_for_output(parts, conn, now);
                }
                parts.sessions.clients.queue_output(conn);
                parts.sessions.clients.resume(conn);
            }
        }
    }

    /// Decodes the next batch; false if there is nothing left.
    fn next_batch(&mut self, now: Now) -> bool {
        self.scratch.batch.clear();
        self.at = 0;
        self.engine.begin(now);
        self.receive_links();
        self.decode_ahead();
        !self.scratch.batch.requests.is_empty()
    }

    /// Gives the requests that were not executed back to their sessions; with `resume` they go on in the next turn.
    #[inline]
    fn close_sources(&mut self, resume: bool) {
        let parts = &mut self.engine.parts;
        for source in self.scratch.sources.drain(..) {
            let Some(session) = parts.sessions.clients.get_mut(source.conn) else {
                continue;
            };
            session.request_bytes = 0;
            session.awaited_bytes = 0;
            if session.is(alert::CLOSING) {
                continue;
            }
            let bytes = source.origin.bytes(self.reads);
            if source.done.max(source.decoded) >= bytes.len() && source.done == source.decoded {
                continue;
            }
            if source.done == source.decoded {
                session.awaited_bytes = source.partial.wanted(0);
                session.partial = source.partial;
                session.partial_args = source.partial_args;
            }
            session.query = match source.origin {
                Origin::Kept(kept) if source.done == 0 => kept.into_vec(),
                origin => origin.bytes(self.reads)[source.done..].to_vec(),
            };
            parts.sessions.clients.weigh(source.conn);
            if resume {
                parts.sessions.clients.resume(source.conn);
            }
        }
    }

    /// Handles the bytes that links between servers have received.
    fn receive_links(&mut self) {
        if core::mem::take(&mut self.link_reads) {
            for &(conn, bytes) in self.reads {
                self.engine.receive_link(conn, bytes);
            }
        }
    }
}

/// Gives a client's request to the executor, or to the feature above it whose business it is.
#[inline(always)]
fn dispatch(parts: &mut Parts, session: &mut Session, now: Now, request: Request<'_>) {
    if session.is(alert::DEBUGGING) {
        debugging::process(parts, session, now, request);
    } else if let Gated::Forward(number) = execute::process(parts, session, now, request) {
        forward::process(parts, session, now, number, request.args);
    }
}

/// Calls `execute` with the words of a request.
#[inline(always)]
fn with_words<R>(ranges: &[Arg], bytes: &[u8], execute: impl FnOnce(&[&[u8]]) -> R) -> R {
    let word = |range: Arg| range.of(bytes);
    let (two, three, four);
    let many: SmallVec<[&[u8]; 16]>;
    execute(match *ranges {
        [a, b] => {
            two = [word(a), word(b)];
            &two
        }
        [a, b, c] => {
            three = [word(a), word(b), word(c)];
            &three
        }
        [a, b, c, d] => {
            four = [word(a), word(b), word(c), word(d)];
            &four
        }
        _ => {
            many = ranges.iter().copied().map(word).collect();
            &many
        }
    })
}

/// Replies to a protocol error, and closes the connection.
fn refuse_invalid(parts: &mut Parts, session: &mut Session, now: Now, error: ProtocolError) {
    let reply = error.reply();
    parts.stats.error(&reply);
    let start = session.out.position();
    if session.reply_mode == ReplyMode::On {
        session.out.error(&reply);
    }
    if session.is(alert::REPLICA) {
        replies::cut_talking_replica(parts, session, now, start);
    }
    session.set(alert::CLOSING, true);
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        if self.long_part.is_some() {
            self.count_long_time(self.engine.time());
        }
        // (Nobody must see a half-executed transaction, unless a script in it is suspended or it waits for MIGRATE or a long write.)
        while self.exec_can_step() {
            self.step_exec(self.engine.time());
        }
        // Links between servers are served even while clients are blocked.
        self.receive_links();
        let stalled = self.stall().is_some() || self.stalled;
        let parts = &mut self.engine.parts;
        let after_request = parts.stats.processed.saturating_sub(self.processed);
        parts.stats.most_commands = parts.stats.most_commands.max(after_request);
        self.close_sources(stalled);
        mem::swap(&mut self.engine.scratch, &mut self.scratch);
    }
}
