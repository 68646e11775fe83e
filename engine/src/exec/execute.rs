//! Executes a command: resolves its name, checks the gates, runs or queues it, journals and counts it.

use alloc::boxed::Box;
use alloc::format;

use super::gates::Verdict;
use super::parts::{Parts, Server, condition};
use super::table::{Command, DataHandler, Handler, flag};
use super::{
    authors, blocking, gates, long, monitor, own_keys, propagated, pubsub, tracking, transaction,
};
use crate::client::{Blocked, Multi, Queued, ReplyMode, Session, alert};
use crate::data::context::Data;
use crate::data::error::{CommandError, Outcome};
use crate::data::waiting::keep;
use crate::face::{LogLevel, Now};
use crate::replication::to_acknowledge;
use crate::resp::{Arg, shown};
use crate::state::transaction::Transaction;
use crate::{forward, scripting};

/// A decoded request.
#[derive(Clone, Copy)]
pub struct Request<'a> {
    /// The command's name and arguments; at least one word.
    pub args: &'a [&'a [u8]],
    /// The request's bytes, if they are canonical RESP: they can be journalled as they are.
    pub raw: Option<&'a [u8]>,
    /// The command and its number, if the name is known.
    pub command: Option<(usize, &'static Command)>,
    /// The hash of the first key, if it was already computed.
    pub first_hash: Option<u64>,
}

impl Request<'_> {
    /// The number, command and handler of a [plain](process_plain) request.
    #[inline(always)]
    pub(crate) fn plain_command(&self) -> (usize, &'static Command, DataHandler) {
        match self.command {
            Some((
                number,
                command @ Command {
                    handler: Handler::Data(handler),
                    ..
                },
            )) => (number, command, *handler),
            _ => unreachable!("a plain request is a command on data"),
        }
    }
}

/// Resolves a command, or its subcommand.
///
/// # Errors
/// Unknown command or subcommand, or a wrong number of arguments; the text is Redis's.
#[inline(always)]
pub fn resolve(
    _: &Parts,
    args: &[&[u8]],
    found: Option<(usize, &'static Command)>,
) -> Result<(usize, &'static Command), CommandError> {
    let (mut number, mut command) = found.ok_or_else(|| gates::unknown_command(args))?;
    if !command.subcommands.is_empty() && args.len() > 1 {
        match command.subcommand(args[1]) {
            Some(sub) => {
                // Subcommands are numbered right after their container.
                number += 1 + command
                    .subcommands
                    .iter()
                    .position(|c| core::ptr::eq(c, sub))
                    .unwrap_or(0);
                command = sub;
            }
            None => {
                return Err(CommandError::showing(&[
                    b"ERR unknown subcommand '",
                    shown(args[1]),
                    b"'. Try ",
                    &shown(args[0]).to_ascii_uppercase(),
                    b" HELP.",
                ]));
            }
        }
    }

    if !command.arity_ok(args.len()) {
        return Err(wrong_arity(command));
    }
    Ok((number, command))
}

/// The error for a wrong number of arguments.
pub(crate) fn wrong_arity(command: &Command) -> CommandError {
    let error = |name: &str| {
        CommandError::text(format!(
            "ERR wrong number of arguments for '{name}' command"
        ))
    };
    // Redis writes the commands on vector sets, and only these, in upper case.
    match command.name.starts_with('v') {
        true => error(&command.name.to_uppercase()),
        false => error(command.name),
    }
}

/// Finds a command or subcommand; `None` if either is unknown. A container without a subcommand is found, too.
pub(crate) fn find(parts: &Parts, args: &[&[u8]]) -> Option<(usize, &'static Command)> {
    let (number, command) = parts.index.find(args[0])?;
    if command.subcommands.is_empty() || args.len() < 2 {
        return Some((number, command));
    }
    let sub = command.subcommand(args[1])?;
    Some((parts.index.number(sub), sub))
}

/// Executes, queues or refuses a client's request. If the server is paused, blocks the session ([`Blocked::Paused`])
/// instead: then keep the request and process it again later.
#[inline(always)]
pub fn process(parts: &mut Parts, session: &mut Session, now: Now, request: Request<'_>) {
    if session.alerts & (alert::ASKING | alert::REPLICA | alert::DEBUGGING) != 0 {
        process_rare(parts, session, now, request);
    } else {
        process_one(parts, session, now, request);
    }
    if parts.keyspace.watches.tracking.is_on() {
        tracking::end_caching(session, request.command.map(|(_, command)| command));
        if parts.keyspace.watches.tracking.any_due() {
            tracking::deliver(parts, Some(session), now);
        }
    }
}

/// What is left of [`process`] if nobody uses tracking, the session has only [ordinary](alert::ORDINARY) alerts, and the
/// request is a command on data that needs no [resolving](resolve) and is not renamed. Returns whether it has passed the gates.
#[inline(always)]
pub(crate) fn process_plain(
    parts: &mut Parts,
    session: &mut Session,
    now: Now,
    request: Request<'_>,
) -> bool {
    let (number, command, handler) = request.plain_command();
    let start = session.out.position();
    session.active_ms = now.mono_ms();
    session.last_command = Some(number as u16);
    // (A copy, so that the request itself can stay in registers.)
    if !gates::are_open(parts, session)
        && !admit(parts, session, now, (number, command), &{ request })
    {
        return false;
    }
    parts.process.current = Some((session.id, session.conn, command.name));
    parts.keyspace.effects.begin();
    let mut data = plain_data(parts, session, now, request.first_hash);
    let outcome = handler(&mut data, request.args);
    end_plain(parts, session, now, request, start, outcome);
    true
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
fn process_rare(parts: &mut Parts, session: &mut Session, now: Now, request: Request<'_>) {
    let start = session.out.position();
    if session.is(alert::DEBUGGING) {
        if parts.suspended.interleaving.is_some() {
            return wait_for_pause(parts, session);
        }
        session.active_ms = now.mono_ms();
        scripting::debugging::command(parts, session, now, request.args);
        return after_command(parts, session, now, start);
    }
    process_one(parts, session, now, request);
    if session.is(alert::REPLICA) {
        cut_talking_replica(parts, session, now, start);
    }
    // ASKING holds for one command, or for one transaction.
    let again = request.command.is_some_and(|(_, c)| c.name == "asking");
    let kept = session.blocked.as_deref() == Some(&Blocked::Paused);
    if !session.is(alert::MULTI) && !again && !kept {
        session.set(alert::ASKING, false);
    }
}

#[inline]
fn process_one(parts: &mut Parts, session: &mut Session, now: Now, request: Request<'_>) {
    session.active_ms = now.mono_ms();
    let start = session.out.position();
    let (number, command) = match resolve(parts, request.args, request.command) {
        Ok(found) => found,
        Err(error) => {
            if request.command.is_none() && super::http::is_http_request(request.args[0]) {
                return super::http::close_http(parts, session, now);
            }
            let named = request.command.and_then(|_| find(parts, request.args));
            session.last_command = named.map(|(number, _)| number as u16);
            return reject(parts, session, start, named, error);
        }
    };
    session.last_command = Some(number as u16);
    if !gates::are_open(parts, session) && !admit(parts, session, now, (number, command), &request)
    {
        return;
    }
    if session.is(alert::MULTI) && !runs_during_multi(command.name) {
        let flags = scripting::effective_flags(parts, command, request.args);
        queue(session, number, flags, &request);
    } else if session.is(alert::MULTI) && begin_exec(parts, session, now, &request, start) {
        return;
    } else {
        call(parts, session, now, number, command, &request);
    }
    after_command(parts, session, now, start);
}

/// Whether a command passes the gates. If not, it is refused or forwarded, or its session waits.
#[inline(never)]
fn admit(
    parts: &mut Parts,
    session: &mut Session,
    now: Now,
    (number, command): (usize, &'static Command),
    request: &Request<'_>,
) -> bool {
    let start = session.out.position();
    match gates::check(parts, session, now, (number, command), request) {
        Verdict::Pass => return true,
        Verdict::Later => wait_for_pause(parts, session),
        Verdict::Forward => {
            if let Err(error) = forward::begin(parts, session, now, command, request.args) {
                reject(parts, session, start, Some((number, command)), error);
            }
        }
        Verdict::Redirect(error) if command.name == "exec" => {
            parts.stats.commands[number].rejected += 1;
            discard(parts, session);
            reject(parts, session, start, None, error);
        }
        Verdict::Redirect(error) | Verdict::Refuse(error) => {
            reject(parts, session, start, Some((number, command)), error);
        }
    }
    false
}

/// Blocks a session until the server is no longer paused.
pub(crate) fn wait_for_pause(parts: &mut Parts, session: &mut Session) {
    session.blocked = Some(Box::new(Blocked::Paused));
    parts.sessions.blocked.push(session.conn);
}

/// After a command: releases its reply, and sends messages, and replies to clients that were blocked on its keys.
#[inline(always)]
pub(crate) fn after_command(parts: &mut Parts, session: &mut Session, now: Now, start: u64) {
    after_reply(parts, session, now, start);
    if parts.keyspace.watches.waits.any_ready() {
        blocking::serve(parts, now);
    }
}

/// After a reply that begins at `start`: releases it, and sends keyspace events, messages and invalidations. The
/// session itself gets its invalidations last, as in Redis.
#[inline(always)]
pub(crate) fn after_reply(parts: &mut Parts, session: &mut Session, now: Now, start: u64) {
    finish_reply(parts, session, start);
    if !parts.keyspace.events.is_empty() {
        pubsub::publish_events(parts, Some(session), now);
    }
    if parts.keyspace.watches.tracking.any_due() {
        tracking::deliver(parts, Some(session), now);
    }
}

/// After a command in a transaction or script: publishes its keyspace events, so that they come before the messages of
/// the next ones.
#[inline]
pub(crate) fn after_nested(parts: &mut Parts, now: Now) {
    if !parts.keyspace.events.is_empty() {
        pubsub::publish_events(parts, None, now);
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
    let exec = request.command.filter(|(_, c)| c.name == "exec");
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
    count(parts, session, number, 1);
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

/// Commands that are executed at once between MULTI and EXEC.
pub(crate) fn runs_during_multi(name: &str) -> bool {
    matches!(
        name,
        "exec" | "discard" | "multi" | "watch" | "quit" | "reset"
    )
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
        if command.name == "exec" {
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
    if parts.is(condition::ACKNOWLEDGED) && error.0.starts_with(b"ASK ") {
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
    forward::unwatch(parts, session.conn);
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
        None => count(parts, session, number, 1),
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
    count(parts, session, number, 1);
    if !parts.sessions.monitors.is_empty() {
        monitor::show(parts, session, now, command, request.args);
    }
}

/// Counts calls of a command: afterwards, since INFO does not count itself.
#[inline]
pub(crate) fn count(parts: &mut Parts, session: &mut Session, number: usize, calls: u64) {
    session.commands += calls;
    parts.stats.commands[number].calls += calls;
    parts.stats.processed += calls;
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

/// Replies with a handler's error, and journals what it did. Its reply begins at `start`, and it began in the database `db`.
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
    (parts.keyspace).end_command(db, command.may_write(), request.args, request.raw);
    // (Also for reads: a WAIT after them waits until replicas have what they returned.)
    session.last_offset = parts.keyspace.journal.end();
    if parts.keyspace.effects.log.is_some() {
        authors::after_command(parts, session, now, command);
    }
    // (Only commands with the WRITE flag: the commands of a script call this function themselves.)
    if command.flags & flag::WRITE != 0
        && parts.is(condition::REPLICA)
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

/// After the reply to a command that was not executed: it shows no data, and waits for no replica.
pub(crate) fn finish_refusal(parts: &mut Parts, session: &mut Session, start: u64) {
    match parts.is(condition::ACKNOWLEDGED) {
        true => finish_at_once(session, start),
        false => finish_reply(parts, session, start),
    }
}

/// After a reply that does not depend on this server's data, and so waits for nothing.
pub(crate) fn finish_at_once(session: &mut Session, start: u64) {
    if session.is(alert::MUTED) {
        mute(session, start);
    }
}

/// After every reply: drops it under CLIENT REPLY OFF or SKIP, and holds it back until the journal is in the append-only
/// file or acknowledged by replicas.
#[inline(always)]
pub(crate) fn finish_reply(parts: &mut Parts, session: &mut Session, start: u64) {
    if session.is(alert::MUTED) {
        mute(session, start);
    }
    if session.is(alert::REPLICA) {
        // The replication stream is not held back.
        return;
    }
    if parts.is(condition::HELD_REPLIES) && !session.is(alert::TRUSTED) {
        hold_reply(parts, session, start);
    }
}

#[inline(never)]
fn hold_reply(parts: &mut Parts, session: &mut Session, start: u64) {
    let data_end = parts.keyspace.journal.data_end();
    if data_end <= parts.persistence.durable_offset() && !parts.is(condition::ACKNOWLEDGED) {
        return;
    }
    // QUEUED shows no data, and waits only to leave together with the reply to EXEC. But that may come from another node.
    if session.multi.is_some() && forward::is_on(parts, session) {
        return;
    }
    // (Also on a replica: the reply to the REPLICAOF that made it one must not be taken for a write that waits.)
    if parts.config.min_replicas_to_ack > 0 && !shows_unacknowledged(parts, session) {
        return;
    }
    let offset = match parts.is(condition::ACKNOWLEDGED) {
        true => to_acknowledge(&parts.keyspace.journal),
        false => data_end,
    };
    // (With an empty journal, earlier replies may still wait for offset 1.)
    if offset > 0 {
        session.out.hold(start, offset);
        parts.sessions.clients.hold(session.conn, offset);
    }
}

/// Whether the reply to the session's last command has to wait for replicas, because the command may have changed data
/// or shown changes. Others must not wait: a replica has to be able to connect, and Sentinel to watch and to promote
/// a server without replicas.
fn shows_unacknowledged(parts: &Parts, session: &Session) -> bool {
    let Some(number) = session.last_command else {
        return false;
    };
    let command = parts.index.all()[usize::from(number)];
    let durable = || {
        !parts.is(condition::STRICT)
            || parts.persistence.durable_offset() >= parts.keyspace.journal.data_end()
    };
    let read_waits = || !(session.dirty_reads && durable());
    let changes = flag::WRITE | flag::MAY_REPLICATE;
    match command.name {
        "exec" => session.transaction_flags & (flag::READONLY | changes) != 0,
        "cluster|setslot" => true,
        // Reads without the flag. An operator gives a slot away when it seems empty.
        "cluster|getkeysinslot" | "cluster|countkeysinslot" => read_waits(),
        // Only the number of subscribers.
        "publish" | "spublish" => false,
        _ => command.flags & flag::READONLY != 0 && read_waits() || command.flags & changes != 0,
    }
}

#[cold]
fn mute(session: &mut Session, start: u64) {
    if session.reply_mode != ReplyMode::On {
        session.out.truncate(start.max(session.muted_from));
    }
    if matches!(session.blocked.as_deref(), Some(Blocked::Keys(_))) {
        // The command is still blocked.
        return;
    }
    if session.reply_mode == ReplyMode::Skip {
        session.reply_mode = ReplyMode::On;
    }
    if core::mem::take(&mut session.skip_next) && session.reply_mode == ReplyMode::On {
        session.reply_mode = ReplyMode::Skip;
        session.muted_from = session.out.position();
    }
    session.set(alert::MUTED, session.reply_mode != ReplyMode::On);
}

/// Disconnects a replica whose command produced a reply: its connection may only carry the replication stream.
#[cold]
pub fn cut_talking_replica(parts: &mut Parts, session: &mut Session, now: Now, start: u64) {
    let waits = session.blocked.is_some();
    if session.out.position() == start && !waits {
        return;
    }
    session.out.truncate(start);
    let command = session
        .last_command
        .and_then(|number| parts.index.all().get(usize::from(number)));
    let command = command.map_or("<unknown>", |c| c.name);
    let client = super::describe::describe(parts, session, now);
    parts.log(
        LogLevel::Warning,
        format!("Replica generated a reply to command '{command}', disconnecting it: {client}"),
    );
    session.set(alert::CLOSING, true);
    parts.sessions.clients.doom(session.conn);
}
