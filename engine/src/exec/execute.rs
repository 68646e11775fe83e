//! Executes a command: resolves its name, checks the gates, runs or queues it, journals and counts it.

use super::gates::Verdict;
use super::parts::{Conditions, Parts, Server};
pub use super::replies::cut_talking_replica;
use super::replies::{after_reply, finish_refusal, wait_for_pause};
pub use super::request::{Request, resolve};
use super::request::{find, wrong_arity};
use super::table::{Command, Handler, flag};
use super::{
    authors, blocking, gates, long, monitor, own_keys, propagated, request, tracking, transaction,
};
use crate::client::{Blocked, Multi, Queued, Session, alert};
use crate::data::context::Data;
use crate::data::error::{CommandError, Outcome};
use crate::data::stats::Stats;
use crate::data::waiting::keep;
use crate::face::Now;
use crate::replication::to_acknowledge;
use crate::resp::Arg;
use crate::state::transaction::Transaction;

/// How a request has fared at the gates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Gated {
    /// It was executed or queued.
    Passed,
    /// It was refused, or its session waits.
    Stopped,
    /// Nothing was done: the caller has to forward the command with this number. Never that of a trusted session.
    Forward(usize),
}

/// Executes, queues or refuses a client's request. If the server is paused, blocks the session ([`Blocked::Paused`])
/// instead: then keep the request and process it again later.
#[inline(always)]
pub fn process(parts: &mut Parts, session: &mut Session, now: Now, request: Request<'_>) -> Gated {
    let gated = match session.is(alert::ASKING | alert::REPLICA) {
        true => process_rare(parts, session, now, request),
        false => process_one(parts, session, now, request),
    };
    after_request(parts, session, now, &request);
    gated
}

/// After any request: does what client-side caching needs.
#[inline(always)]
pub(crate) fn after_request(
    parts: &mut Parts,
    session: &mut Session,
    now: Now,
    request: &Request<'_>,
) {
    if parts.keyspace.watches.tracking.is_on() {
        tracking::end_caching(session, request.command.map(|(_, command)| command));
        if parts.keyspace.watches.tracking.any_due() {
            tracking::deliver(parts, Some(session), now);
        }
    }
}

/// What is left of [`process`] if nobody uses tracking, the session has only [ordinary](alert::ORDINARY) alerts, and the
/// request is a command on data that needs no [resolving](resolve) and is not renamed.
#[inline(always)]
pub(crate) fn process_plain(
    parts: &mut Parts,
    session: &mut Session,
    now: Now,
    request: Request<'_>,
) -> Gated {
    let (number, command, handler) = request.plain_command();
    let start = session.out.position();
    session.active_ms = now.mono_ms();
    session.last_command = Some(number as u16);
    // (A copy, so that the request itself can stay in registers.)
    if !gates::are_open(parts, session)
        && let gated @ (Gated::Stopped | Gated::Forward(_)) =
            admit(parts, session, now, (number, command), &{ request })
    {
        return gated;
    }
    parts.process.current = Some((session.id, session.conn, command.name));
    parts.keyspace.effects.begin();
    let mut data = plain_data(parts, session, now, request.first_hash);
    let outcome = handler(&mut data, request.args);
    end_plain(parts, session, now, request, start, outcome);
    Gated::Passed
}

/// The context for the handler of a [plain](process_plain) request.
#[inline(always)]
pub(crate) fn plain_data<'a>(
    parts: &'a mut Parts,
    session: &'a mut Session,
    now: Now,
    first_hash: Option<u64>,
) -> Data<'a> {
    // What is known of a plain session need not be worked out.
    Data {
        may_block: true,
        may_step: true,
        scripted: false,
        subscribed: false,
        ..parts.data(session, now, first_hash)
    }
}

/// All that follows the handler of a [plain](process_plain) request, whose reply begins at `start`.
#[inline(always)]
pub(crate) fn end_plain(
    parts: &mut Parts,
    session: &mut Session,
    now: Now,
    request: Request<'_>,
    start: u64,
    outcome: Outcome,
) {
    let (number, command, _) = request.plain_command();
    let (called, before) = ((number, command), (start, session.db));
    after_handler(parts, session, now, called, &request, before, outcome);
    after_call(parts, session, now, called, request.args);
    after_command(parts, session, now, start);
}

#[cold]
fn process_rare(parts: &mut Parts, session: &mut Session, now: Now, request: Request<'_>) -> Gated {
    let start = session.out.position();
    let gated = process_one(parts, session, now, request);
    if session.is(alert::REPLICA) {
        cut_talking_replica(parts, session, now, start);
    }
    // ASKING holds for one command, or for one transaction.
    let again = request.command.is_some_and(|(_, c)| c.name == "asking");
    let kept = session.blocked.as_deref() == Some(&Blocked::Paused);
    if !session.is(alert::MULTI) && !again && !kept {
        session.set(alert::ASKING, false);
    }
    gated
}

#[inline]
fn process_one(parts: &mut Parts, session: &mut Session, now: Now, request: Request<'_>) -> Gated {
    session.active_ms = now.mono_ms();
    let start = session.out.position();
    let (number, command) = match resolve(request.args, request.command) {
        Ok(found) => found,
        Err(error) => {
            if request.command.is_none() && super::http::is_http_request(request.args[0]) {
                super::http::close_http(parts, session, now);
                return Gated::Stopped;
            }
            let named = request.command.and_then(|_| find(parts, request.args));
            session.last_command = named.map(|(number, _)| number as u16);
            reject(parts, session, start, named, error);
            return Gated::Stopped;
        }
    };
    session.last_command = Some(number as u16);
    if !gates::are_open(parts, session)
        && let gated @ (Gated::Stopped | Gated::Forward(_)) =
            admit(parts, session, now, (number, command), &request)
    {
        return gated;
    }
    if session.is(alert::MULTI) && !command.is(flag::UNQUEUED) {
        let flags = request::effective_flags(parts, command, request.args);
        queue(session, number, flags, &request);
    } else if session.is(alert::MULTI) && begin_exec(parts, session, now, &request, start) {
        return Gated::Passed;
    } else {
        call(parts, session, now, number, command, &request);
    }
    after_command(parts, session, now, start);
    Gated::Passed
}

/// Checks the gates; refuses a command, or lets its session wait, if they say so.
#[inline(never)]
fn admit(
    parts: &mut Parts,
    session: &mut Session,
    now: Now,
    (number, command): (usize, &'static Command),
    request: &Request<'_>,
) -> Gated {
    let start = session.out.position();
    match gates::check(parts, session, now, (number, command), request) {
        Verdict::Pass => return Gated::Passed,
        Verdict::Later => wait_for_pause(&mut parts.sessions, session),
        Verdict::Forward => return Gated::Forward(number),
        Verdict::Redirect(error) if command.is(flag::EXEC) => {
            parts.stats.commands[number].rejected += 1;
            discard(parts, session);
            reject(parts, session, start, None, error);
        }
        Verdict::Redirect(error) | Verdict::Refuse(error) => {
            reject(parts, session, start, Some((number, command)), error);
        }
    }
    Gated::Stopped
}

/// After a command: releases its reply, and sends messages, and replies to clients that were blocked on its keys.
#[inline(always)]
pub(crate) fn after_command(parts: &mut Parts, session: &mut Session, now: Now, start: u64) {
    after_reply(parts, session, now, start);
    if parts.keyspace.watches.waits.any_ready() {
        blocking::serve(parts, now);
    }
}

/// Whether the command is an EXEC whose transaction now begins to run step by step: see [`Transaction`].
/// Transactions from a file or a link run at once, since their commands need not be timed.
#[cold]
fn begin_exec(
    parts: &mut Parts,
    session: &mut Session,
    now: Now,
    request: &Request<'_>,
    start: u64,
) -> bool {
    let exec = request.command.filter(|(_, c)| c.is(flag::EXEC));
    exec.filter(|_| !session.is(alert::TRUSTED | alert::REPLICA))
        .is_some_and(|(number, _)| {
            transaction::begin(parts, session, now, (number, request.args[0]), start)
        })
}

/// Ends a transaction after its last command, and counts EXEC.
#[cold]
pub fn end_exec(parts: &mut Parts, session: &mut Session, now: Now, ended: Transaction) {
    let (since, number, start) = (ended.since, ended.exec, ended.start);
    if ended.interrupted {
        session.out.go_on();
        // (Otherwise the turn measures the time.)
        let micros = now.mono_us.saturating_sub(since.mono_us);
        parts.stats.commands[number].micros += micros;
    }
    let command = parts.index.all()[number];
    let word = transaction::end(ended, parts, session);
    super::demotion::after_transaction(parts, session, now);
    count(&mut parts.stats, session, number, 1);
    if !parts.sessions.monitors.is_empty() {
        monitor::show(parts, session, since, command, &[&word]);
    }
    // (Commands that were blocked on keys see the current time.)
    after_command(parts, session, now, start);
    super::config_confirmation::end_exec(parts, session, start);
    session.set(alert::ASKING, false);
    if parts.keyspace.watches.tracking.is_on() {
        tracking::end_caching(session, Some(command));
    }
}

fn queue(session: &mut Session, number: usize, flags: u32, request: &Request<'_>) {
    let multi = session
        .multi
        .get_or_insert_with(|| alloc::boxed::Box::new(Multi::default()));
    let (kept, args) = keep(request.args);
    multi.word_bytes += args
        .iter()
        .map(|a| (a.end - a.start) as usize)
        .sum::<usize>();
    multi.queue_bytes += kept.len() + size_of::<Queued>() + args.len() * size_of::<Arg>();
    multi.queue.push(Queued {
        number: number as u16,
        request: kept,
        args,
    });
    multi.flags |= flags;
    multi.lacking |= !flags;
    session.out.simple("QUEUED");
}

/// Replies with an error instead of executing the command; in MULTI, EXEC will then fail.
pub fn reject(
    parts: &mut Parts,
    session: &mut Session,
    start: u64,
    command: Option<(usize, &'static Command)>,
    error: CommandError,
) {
    propagated::note_error(parts, session, command.map(|(_, command)| command), &error);
    if let Some(multi) = &mut session.multi {
        multi.aborted = true;
    }
    if let Some((number, command)) = command {
        parts.stats.commands[number].rejected += 1;
        // A node that forwards a transaction has sent the rest already, which must not run as single commands.
        if command.name == "multi" && session.forwards == Some(false) {
            session.set(alert::CLOSING, true);
        }
        // An EXEC that is refused discards its transaction.
        if command.is(flag::EXEC) {
            let error = CommandError::showing(&[
                b"EXECABORT Transaction discarded because of: ",
                error.0.strip_prefix(b"ERR ").unwrap_or(&error.0),
            ]);
            discard(parts, session);
            parts.stats.error(&error.0);
            session.out.error(&error.0);
            return finish_refusal(parts, session, start);
        }
    }
    parts.stats.error(&error.0);
    session.out.error(&error.0);
    finish_refusal(parts, session, start);
    // ASK shows that a key is not here. The client may create it elsewhere, so no failover may bring it back.
    if parts.is(Conditions::ACKNOWLEDGED) && error.0.starts_with(b"ASK ") {
        let offset = to_acknowledge(&parts.keyspace.journal);
        session.out.hold(start, offset);
        parts.sessions.clients.hold(session.conn, offset);
    }
}

/// Discards a transaction, and unwatches all keys.
pub fn discard(parts: &mut Parts, session: &mut Session) {
    session.multi = None;
    session.set(alert::MULTI, false);
    unwatch(parts, session);
}

/// Unwatches all keys. True if none of them has changed.
pub fn unwatch(parts: &mut Parts, session: &mut Session) -> bool {
    parts.forwarding.unwatch(&mut parts.calls, session.conn);
    if session.watched.is_empty() {
        return true;
    }
    let mut unchanged = true;
    for watched in session.watched.drain(..) {
        // Every key must be unwatched, also after one that has changed.
        unchanged &= parts.keyspace.watches.unwatch(&watched);
    }
    session.watched_bytes = 0;
    parts.keyspace.watches.count_watcher(false);
    unchanged
}

/// Executes a command without checking the gates; journals and counts it.
#[inline(always)]
pub fn call(
    parts: &mut Parts,
    session: &mut Session,
    now: Now,
    number: usize,
    command: &'static Command,
    request: &Request<'_>,
) {
    parts.process.current = Some((session.id, session.conn, command.name));
    execute(parts, session, now, number, command, request);
    after_call(parts, session, now, (number, command), request.args);
}

/// Counts a command and shows it to monitors; blocks its session if it has not ended.
#[inline(always)]
fn after_call(
    parts: &mut Parts,
    session: &mut Session,
    now: Now,
    (number, command): (usize, &'static Command),
    args: &[&[u8]],
) {
    if parts.keyspace.long.begun.is_some() && !long::begin(parts, session, number, args) {
        return;
    }
    match parts.running.waiting {
        // (A command that waits is counted when it ends.)
        Some(_) => blocking::begin(parts, session, number, args),
        None => count(&mut parts.stats, session, number, 1),
    }
    if !parts.sessions.monitors.is_empty() && !session.is(alert::TRUSTED) {
        monitor::show(parts, session, now, command, args);
    }
}

/// Like [`call`], but runs `body` in place of the command's handler. Only the effects that it names are journalled.
pub(crate) fn call_in_place(
    parts: &mut Parts,
    session: &mut Session,
    now: Now,
    request: &Request<'_>,
    body: impl FnOnce(&mut Data<'_>),
) {
    let Some((number, command)) = request.command else {
        return;
    };
    session.last_command = Some(number as u16);
    parts.process.current = Some((session.id, session.conn, command.name));
    with_effects(
        parts,
        session,
        now,
        (number, command),
        request,
        |parts, session| {
            parts.keyspace.effects.nothing();
            body(&mut parts.data(session, now, request.first_hash));
            Ok(())
        },
    );
    count(&mut parts.stats, session, number, 1);
    if !parts.sessions.monitors.is_empty() {
        monitor::show(parts, session, now, command, request.args);
    }
}

/// Counts calls of a command: afterwards, since INFO does not count itself.
#[inline]
pub(crate) fn count(stats: &mut Stats, session: &mut Session, number: usize, calls: u64) {
    session.commands += calls;
    stats.commands[number].calls += calls;
    stats.processed += calls;
}

/// Like [`call`], but does not count the command, nor block the session if it has to wait.
#[inline]
pub(crate) fn execute(
    parts: &mut Parts,
    session: &mut Session,
    now: Now,
    number: usize,
    command: &'static Command,
    request: &Request<'_>,
) {
    if parts.index.is_renamed(command, request.args[0]) {
        return execute_renamed(parts, session, now, number, command, request);
    }
    with_effects(
        parts,
        session,
        now,
        (number, command),
        request,
        |parts, session| match command.handler {
            Handler::Data(handler) => handler(
                &mut parts.data(session, now, request.first_hash),
                request.args,
            ),
            Handler::Server(handler) => handler(
                &mut Server {
                    now,
                    parts,
                    session,
                },
                request.args,
            ),
            Handler::Container => Err(wrong_arity(command)),
        },
    );
}

/// Runs a command's handler; replies with its error, and journals and tracks what it did.
#[inline(always)]
fn with_effects(
    parts: &mut Parts,
    session: &mut Session,
    now: Now,
    (number, command): (usize, &'static Command),
    request: &Request<'_>,
    handler: impl FnOnce(&mut Parts, &mut Session) -> Result<(), CommandError>,
) {
    let start = session.out.position();
    parts.keyspace.effects.begin();
    let db = session.db;
    // (If a command of a script turns tracking on, the script's own reads are not remembered.)
    let tracks = parts.keyspace.watches.tracking.is_on();
    let before = match tracks {
        true => parts.keyspace.watches.tracking.set_current(session.id),
        false => 0,
    };
    let outcome = handler(parts, session);
    let called = (number, command);
    after_handler(parts, session, now, called, request, (start, db), outcome);
    if tracks {
        parts.keyspace.watches.tracking.set_current(before);
        tracking::remember(parts, session, command, request.args);
    }
}

/// Replies with a handler's error, and passes on what it did. Its reply begins at `start`, and it began in the database `db`.
#[inline(always)]
fn after_handler(
    parts: &mut Parts,
    session: &mut Session,
    now: Now,
    (number, command): (usize, &'static Command),
    request: &Request<'_>,
    (start, db): (u64, usize),
    outcome: Outcome,
) {
    if let Err(error) = outcome {
        parts.stats.commands[number].failed += 1;
        session.out.truncate(start);
        propagated::note_error(parts, session, Some(command), &error);
        parts.stats.error(&error.0);
        session.out.error(&error.0);
    }
    parts.keyspace.deliver_notices();
    (parts.keyspace).end_command(db, command.may_write(), request.args, request.raw);
    // (Also for reads: a WAIT after them waits until replicas have what they returned.)
    session.last_offset = parts.keyspace.journal.end();
    if parts.keyspace.effects.log.is_some() {
        authors::after_command(parts, session, now, command);
    }
    // (Only commands with the WRITE flag: the commands of a script call this function themselves.)
    if command.flags & flag::WRITE != 0
        && parts.is(Conditions::REPLICA)
        && parts.keyspace.effects.dirty > 0
    {
        // (A copy, so that the request itself can stay in registers.)
        own_keys::note(parts, session, command, &{ *request });
    }
}

/// Like [`execute`], for a command that was called by its new name (`rename-command`). It is journalled by its
/// original name, since files and replicas may be read with other names.
#[cold]
fn execute_renamed(
    parts: &mut Parts,
    session: &mut Session,
    now: Now,
    number: usize,
    command: &'static Command,
    request: &Request<'_>,
) {
    let mut args: smallvec::SmallVec<[&[u8]; 8]> = request.args.into();
    args[0] = command.first_name().as_bytes();
    let request = Request {
        args: &args,
        raw: None,
        ..*request
    };
    execute(parts, session, now, number, command, &request);
}
