//! Executes a command: resolves its name, checks the gates, runs or queues it, journals and counts it.

use alloc::boxed::Box;
use alloc::vec::Vec;

use super::delivery::Delivery;
use super::gates::Verdict;
use super::propagated::Divergence;
use super::replies::{after_reply, finish_refusal};
use super::request::{find, wrong_arity};
use super::selection::MissingDb;
use super::server_state::{Conditions, Server, ServerState};
use super::state::transaction::Transaction;
use super::table::{Command, Handler, Properties, flag};
use super::{blocking, gates, propagated, request, transaction};
use crate::client::{Multi, Queued, Session, alert};
use crate::data::allowance::NO_MEMORY;
use crate::data::context::Data;
use crate::data::error::{CommandError, Outcome};
use crate::data::keyspace::Keyspace;
use crate::data::long::Work;
use crate::data::stats::Stats;
use crate::data::waiting::keep;
use crate::executor::state::view::view;
use crate::face::Now;
use crate::features::forwarding::gate as forwardable;
use crate::features::forwarding::state::Forwarding;
use crate::features::long_commands::LongWork;
use crate::features::long_commands::state::abandon_begun;
use crate::features::memory::client_memory::Closing;
use crate::features::memory::evict::Eviction;
use crate::features::memory::unread_replies::LargeReads;
use crate::features::memory::{evict, reply_limit};
use crate::features::monitoring::monitor;
use crate::features::peers::state::calls::Calls;
use crate::features::persistence::long_append;
use crate::features::recording::authors;
use crate::features::recording::authors::Authors;
use crate::features::replication::own_keys;
use crate::features::{long_commands, tracking, undo};
use crate::replication::to_acknowledge;
use crate::resp::{Arg, word_positions};

view! {
    /// What keeps the keys that clients watch, here and on other nodes.
    pub(crate) struct Watching {
        reads {}
        writes { calls: Calls, forwarding: Forwarding, keyspace: Keyspace }
    }
}

pub(crate) use super::replies::cut_talking_replica;
pub(crate) use super::request::Request;
pub(crate) use super::request::resolve;

/// How a request has fared at the gates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Gated {
    /// The command was executed or queued.
    Passed,
    /// The command was refused, or its session waits.
    Stopped,
    /// Nothing was done: the caller has to forward the command with this number. Never that of a trusted session.
    Forward(usize),
}

/// Executes, queues or refuses a client's request. If the gates [postpone](Session::is_postponed) it instead, the caller keeps
/// the request, and processes it again when the session is woken.
#[inline(never)]
pub(crate) fn process(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    request: Request<'_>,
) -> Gated {
    process_inlined(state, session, now, request)
}

/// [`process`] for the loop over a pipeline.
#[inline(always)]
pub(crate) fn process_inlined(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    request: Request<'_>,
) -> Gated {
    let gated = match session.is(alert::ASKING | alert::REPLICA) {
        true => process_rare(state, session, now, request),
        false => process_one(state, session, now, request),
    };
    // (A forwarded request takes its CLIENT CACHING along.)
    if !matches!(gated, Gated::Forward(_)) {
        after_request(state, session, now, &request);
    }
    gated
}

/// After any request: does what client-side caching needs.
#[inline(always)]
pub(crate) fn after_request(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    request: &Request<'_>,
) {
    if state.keyspace.watches.tracking.is_on() {
        tracking::end_caching(session, request.command.map(|(_, command)| command));
        if state.keyspace.watches.tracking.any_due() {
            tracking::deliver(&mut Delivery!(state), Some(session), now);
        }
    }
}

#[cold]
#[inline(never)]
fn process_rare(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    request: Request<'_>,
) -> Gated {
    let start = session.out.position();
    let gated = process_one(state, session, now, request);
    if session.is(alert::REPLICA) {
        cut_talking_replica(state, session, now, start);
    }
    // ASKING holds for one command, or for one transaction.
    let again = request
        .command
        .is_some_and(|(_, c)| c.has(Properties::ASKS));
    if !session.is(alert::MULTI) && !again && !session.is_postponed() {
        session.set(alert::ASKING, false);
    }
    gated
}

#[inline(always)]
fn process_one(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    request: Request<'_>,
) -> Gated {
    session.active_ms = now.mono_ms();
    let start = session.out.position();
    let (number, command) = match resolve(request.args, request.command) {
        Ok(found) => found,
        Err(error) => {
            if request.command.is_none() && super::http::is_http_request(request.args[0]) {
                super::http::close_http(
                    &mut state.process,
                    &mut state.pending,
                    &state.config,
                    session,
                    now,
                );
                return Gated::Stopped;
            }
            let named = request
                .command
                .and_then(|_| find(&state.index, request.args));
            session.last_command = named.map(|(number, _)| number as u16);
            reject(state, session, start, named, error);
            return Gated::Stopped;
        }
    };
    session.last_command = Some(number as u16);
    match gates::check(state, session, now, (number, command), &request) {
        Verdict::Pass => {}
        verdict => return stop(state, session, (number, command), start, verdict),
    }
    let mut shown = None;
    if session.is(alert::MULTI) && !command.is(flag::UNQUEUED) {
        let flags = request::effective_flags(&state.scripts, command, request.args);
        queue(session, number, flags, &request);
        session.out.raw(b"+QUEUED\r\n");
    } else if session.is(alert::MULTI) && begin_exec(state, session, now, &request, start) {
        return Gated::Passed;
    } else {
        call(state, session, now, number, command, &request);
        shown = long_append::shown_offset(state, session.db, command, request.args);
    }
    after_command(state, session, now, (start, shown));
    Gated::Passed
}

/// Refuses a command, or lets its session wait, as the gates have said.
#[cold]
fn stop(
    state: &mut ServerState,
    session: &mut Session,
    (number, command): (usize, &'static Command),
    start: u64,
    verdict: Verdict,
) -> Gated {
    match verdict {
        Verdict::Pass => return Gated::Passed,
        Verdict::Later(_) if forwardable::has_followers(session, command) => {
            session.is_held_up = false;
            session.out.error(forwardable::WOULD_WAIT);
            finish_refusal(state, session, start);
        }
        Verdict::Later(until) => state.sessions.postpone(session, until),
        Verdict::Forward => return Gated::Forward(number),
        Verdict::Redirect(error) if command.is(flag::EXEC) => {
            state.stats.commands[number].rejected += 1;
            discard(&mut Watching!(state), session);
            reject(state, session, start, None, error);
        }
        Verdict::Redirect(error) | Verdict::Refuse(error) => {
            reject(state, session, start, Some((number, command)), error);
        }
    }
    Gated::Stopped
}

/// After a command: releases its reply, and sends messages, and replies to clients that were blocked on its keys.
#[inline(always)]
pub(crate) fn after_command(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    reply: (u64, Option<u64>),
) {
    after_reply(state, session, now, reply);
    if state.keyspace.watches.waits.any_ready() {
        blocking::serve(state, now);
    }
}

/// Whether the command is an EXEC whose transaction now begins to run step by step: see [`Transaction`].
/// Transactions from a file or a link run at once, since their commands need not be timed.
#[inline(never)]
fn begin_exec(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    request: &Request<'_>,
    start: u64,
) -> bool {
    let exec = request.command.filter(|(_, c)| c.is(flag::EXEC));
    exec.filter(|_| !session.is(alert::TRUSTED | alert::REPLICA))
        .is_some_and(|(number, _)| {
            transaction::begin(state, session, now, (number, request.args), start)
        })
}

/// Ends a transaction after its last command, and counts EXEC.
pub(crate) fn end_exec(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    ended: Transaction,
) {
    let (since, number, start) = (ended.since, ended.exec, ended.start);
    if ended.interrupted {
        session.out.go_on();
        // (Otherwise the turn measures the time.)
        let micros = now.mono_us.saturating_sub(since.mono_us);
        state.stats.commands[number].micros += micros;
    }
    let command = state.index.all()[number];
    let words = transaction::end(ended, state, session);
    crate::features::replication::demotion::after_transaction(state, session, now);
    count(&mut state.stats, session, number);
    if !state.sessions.monitors.is_empty() {
        monitor::show(
            &mut Closing!(state),
            session,
            since,
            command,
            &Vec::from_iter(words.iter().map(|it| &it[..])),
        );
    }
    // (Commands that were blocked on keys see the current time.)
    after_command(state, session, now, (start, None));
    crate::features::config::confirmation::end_exec(&state.pending, session, start);
    crate::features::settings::gate::end_exec(&mut state.group.settings, session, start);
    session.set(alert::ASKING, false);
    if state.keyspace.watches.tracking.is_on() {
        tracking::end_caching(session, Some(command));
    }
}

/// Adds a request with these effective flags to the session's transaction.
#[inline(never)]
pub(crate) fn queue(session: &mut Session, number: usize, flags: u32, request: &Request<'_>) {
    let multi = session
        .multi
        .get_or_insert_with(|| Box::new(Multi::default()));
    let (kept, args): (Box<[u8]>, Box<[Arg]>) = match request.raw {
        Some(raw) => (raw.into(), word_positions(request.args).collect()),
        None => keep(request.args),
    };
    debug_assert!((args.iter().map(|arg| arg.of(&kept))).eq(request.args.iter().copied()));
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
}

/// Replies with an error instead of executing the command; in MULTI, EXEC will then fail.
pub(crate) fn reject(
    state: &mut ServerState,
    session: &mut Session,
    start: u64,
    command: Option<(usize, &'static Command)>,
    error: CommandError,
) {
    Divergence!(state).note_error(session, command.map(|(_, command)| command), &error);
    if let Some(multi) = &mut session.multi {
        multi.aborted = true;
    }
    if let Some((number, command)) = command {
        state.stats.commands[number].rejected += 1;
        // A node that forwards a transaction has sent the rest already, which must not run as single commands.
        if command.has(Properties::BEGINS_TRANSACTION) && session.forwards == Some(false) {
            session.set(alert::CLOSING, true);
        }
        // An EXEC that is refused discards its transaction.
        if command.is(flag::EXEC) {
            let error = transaction::discarded(&error);
            discard(&mut Watching!(state), session);
            state.stats.error(&error.0);
            session.out.error(&error.0);
            return finish_refusal(state, session, start);
        }
    }
    state.stats.error(&error.0);
    session.out.error(&error.0);
    finish_refusal(state, session, start);
    // ASK shows that a key is not here. The client may create it elsewhere, so no failover may bring it back.
    if state.is(Conditions::ACKNOWLEDGED) && error.0.starts_with(b"ASK ") {
        let offset = to_acknowledge(&state.keyspace.journal);
        session.out.hold(start, offset);
        state.sessions.clients.hold(session.conn, offset);
    }
}

/// Refuses a command of a primary or a file if it is for a database that this server lacks. True if it did.
#[inline]
pub(crate) fn reject_for_missing_db(
    state: &mut ServerState,
    session: &mut Session,
    missing: &mut MissingDb,
    request: Request<'_>,
) -> bool {
    let is_from_primary =
        || propagated::is_from_primary(&state.replication, state.cluster.as_deref());
    let Some(error) = missing.refusal(&state.keyspace.store, request, is_from_primary) else {
        return false;
    };
    let start = session.out.position();
    reject(state, session, start, request.command, error);
    true
}

/// Discards a transaction, and unwatches all keys.
pub(crate) fn discard(cx: &mut Watching<'_>, session: &mut Session) {
    session.multi = None;
    session.set(alert::MULTI, false);
    unwatch(cx, session);
}

/// Unwatches all keys. True if none of them has changed.
pub(crate) fn unwatch(cx: &mut Watching<'_>, session: &mut Session) -> bool {
    cx.forwarding.unwatch(cx.calls, session.conn);
    if session.watched.is_empty() {
        return true;
    }
    let mut unchanged = true;
    for watched in session.watched.drain(..) {
        // Every key must be unwatched, also after one that has changed.
        unchanged &= cx.keyspace.watches.unwatch(&watched);
    }
    session.watched_bytes = 0;
    cx.keyspace.watches.count_watcher(false);
    unchanged
}

/// Executes a command without checking the gates; journals and counts it.
#[inline(always)]
pub(crate) fn call(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    number: usize,
    command: &'static Command,
    request: &Request<'_>,
) {
    state.process.current = Some((session.id, session.conn, command.name));
    let start = session.out.position();
    execute(state, session, now, number, command, request);
    if state.keyspace.long.begun.is_some()
        && !begin_steps(state, session, now, (number, start), request.args)
    {
        return;
    }
    after_call(state, session, now, (number, command), request.args);
}

/// Lets a command go on in steps whose reply begins at `start`. False if it is not to be counted now.
#[cold]
fn begin_steps(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    (number, start): (usize, u64),
    args: &[&[u8]],
) -> bool {
    let command = state.index.all()[number];
    if forwardable::has_followers(session, command) && !command.may_write() {
        abandon_begun(&mut state.keyspace);
        session.out.truncate(start);
        session.out.error(forwardable::WOULD_WAIT);
        return false;
    }
    LargeReads!(state).admit(session, now, (number, start))
        && long_commands::begin(&mut LongWork!(state), session, number, args)
}

/// Counts a command and shows it to monitors; blocks its session if it has not ended.
#[inline(always)]
fn after_call(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    (number, command): (usize, &'static Command),
    args: &[&[u8]],
) {
    match state.running.waiting {
        // (A command that waits is counted when it ends.)
        Some(_) => blocking::begin(state, session, number, args),
        None => count(&mut state.stats, session, number),
    }
    if !state.sessions.monitors.is_empty() && !session.is(alert::TRUSTED) {
        monitor::show(&mut Closing!(state), session, now, command, args);
    }
}

/// Like [`call`], but runs `body` in place of the command's handler. Only the effects that it names are journalled.
pub(crate) fn call_in_place(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    request: &Request<'_>,
    body: impl FnOnce(&mut Data<'_>),
) {
    let Some((number, command)) = request.command else {
        return;
    };
    session.last_command = Some(number as u16);
    state.process.current = Some((session.id, session.conn, command.name));
    with_effects(
        state,
        session,
        now,
        (number, command),
        request,
        |state, session| {
            state.keyspace.effects.nothing();
            body(&mut state.data(session, now, request.first_hash));
            Ok(())
        },
    );
    count(&mut state.stats, session, number);
    if !state.sessions.monitors.is_empty() {
        monitor::show(&mut Closing!(state), session, now, command, request.args);
    }
}

/// Counts a call of a command: afterwards, since INFO does not count itself.
#[inline]
pub(crate) fn count(stats: &mut Stats, session: &mut Session, number: usize) {
    session.commands += 1;
    stats.commands[number].calls += 1;
    stats.processed += 1;
}

/// Like [`call`], but does not count the command, nor block the session if it has to wait.
#[inline(always)]
pub(crate) fn execute(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    number: usize,
    command: &'static Command,
    request: &Request<'_>,
) {
    if state.index.is_renamed(command, request.args[0]) {
        return execute_renamed(state, session, now, number, command, request);
    }
    with_effects(
        state,
        session,
        now,
        (number, command),
        request,
        #[inline(always)]
        |state, session| {
            if reply_limit::needs_limit(command, request.args) && state.is(Conditions::MAXMEMORY) {
                // (A copy, so that the request itself can stay in registers.)
                return run_handler_limited(state, session, now, command, &{ *request });
            }
            run_handler(state, session, now, command, request)
        },
    );
}

#[inline(always)]
fn run_handler(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    command: &'static Command,
    request: &Request<'_>,
) -> Outcome {
    match command.handler {
        Handler::Data(handler) => handler(
            &mut state.data(session, now, request.first_hash),
            request.args,
        ),
        Handler::Server(handler) => handler(
            &mut Server {
                now,
                state,
                session,
            },
            request.args,
        ),
        Handler::Container => Err(wrong_arity(command)),
    }
}

#[inline(never)]
fn run_handler_limited(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    command: &'static Command,
    request: &Request<'_>,
) -> Outcome {
    let reply = reply_limit::begin(&mut state.data(session, now, None), command, request.args);
    let outcome = run_handler(state, session, now, command, request);
    reply_limit::end(&mut state.keyspace, &mut session.out, reply, outcome)
}

/// Runs a command's handler; replies with its error, and journals and tracks what it did.
#[inline(always)]
fn with_effects(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    (number, command): (usize, &'static Command),
    request: &Request<'_>,
    handler: impl FnOnce(&mut ServerState, &mut Session) -> Result<(), CommandError>,
) {
    let start = session.out.position();
    state.keyspace.effects.begin();
    let db = session.db;
    // (If a command of a script turns tracking on, the script's own reads are not remembered.)
    let tracks = state.keyspace.watches.tracking.is_on();
    let before = match tracks {
        true => state.keyspace.watches.tracking.set_current(session.id),
        false => 0,
    };
    let outcome = handler(state, session);
    let called = (number, command);
    after_handler(state, session, now, called, request, (start, db), outcome);
    if tracks {
        let table = &mut state.keyspace.watches.tracking;
        table.set_current(before);
        if tracking::remember(table, session, command, request.args)
            && table.exceeds(state.config.tracking_table_max_keys)
        {
            state.update_conditions();
        }
    }
}

/// Replies with a handler's error, and passes on what it did. Its reply begins at `start`, and it began in the database `db`.
#[inline(always)]
fn after_handler(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    (number, command): (usize, &'static Command),
    request: &Request<'_>,
    (start, db): (u64, usize),
    outcome: Outcome,
) {
    if let Err(error) = outcome {
        session.out.truncate(start);
        if !waits_for_eviction(state, session, now, command, &error) {
            state.stats.commands[number].failed += 1;
            Divergence!(state).note_error(session, Some(command), &error);
            state.stats.error(&error.0);
            session.out.error(&error.0);
        }
    }
    undo::state::deliver_notices(&mut state.keyspace, db, request.args);
    state.keyspace.store.unload();
    if state.keyspace.effects.author_tags.is_some() {
        authors::before_end(
            &mut state.keyspace,
            &state.acl,
            session,
            command.name,
            command.may_write(),
        );
    }
    (state.keyspace).end_command(db, command.may_write(), request.args, request.raw);
    // (Also for reads: a WAIT after them waits until replicas have what they returned.)
    session.last_offset = state.keyspace.journal.end();
    if state.keyspace.effects.log.is_some() {
        Authors!(state).sign_command(session, now, command);
    }
    // (Only commands with the WRITE flag: the commands of a script call this function themselves.)
    if command.flags & flag::WRITE != 0
        && state.is(Conditions::REPLICA)
        && state.keyspace.effects.dirty > 0
    {
        // (A copy, so that the request itself can stay in registers.)
        own_keys::note(
            &mut state.own_keys,
            &state.keyspace.store,
            session,
            command,
            &{ *request },
        );
    }
}

/// Has a write that lacks memory wait until keys are evicted for it, if that is possible.
#[cold]
fn waits_for_eviction(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    command: &Command,
    error: &CommandError,
) -> bool {
    let may_wait = *error == NO_MEMORY
        && command.is(flag::WRITE)
        && !state.keyspace.long.allowed.any()
        && state.data(session, now, None).may_step;
    let Some(reserved) = may_wait
        .then(|| evict::reserve_for_retry(&Eviction!(state)))
        .flatten()
    else {
        return false;
    };
    state.keyspace.long.begun = Some(Work::Evict(reserved));
    true
}

/// Like [`execute`], for a command that was called by its new name (`rename-command`). It is journalled by its
/// original name, since files and replicas may be read with other names.
#[cold]
#[inline(never)]
fn execute_renamed(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    number: usize,
    command: &'static Command,
    request: &Request<'_>,
) {
    let mut args: smallvec::SmallVec<&[u8], 8> = request.args.into();
    args[0] = command.first_name().as_bytes();
    let request = Request {
        args: &args,
        raw: None,
        ..*request
    };
    execute(state, session, now, number, command, &request);
}
