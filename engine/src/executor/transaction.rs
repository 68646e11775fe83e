//! Transactions: MULTI, EXEC, DISCARD and WATCH.

use alloc::boxed::Box;
use alloc::vec::Vec;
use smallvec::SmallVec;

use super::request::{Request, with_words};
use super::server_state::{Conditions, Server, ServerState};
use super::state::transaction::{Admission, Transaction};
use super::table::{Command, flag};
use super::{exec_conditions, execute, replies};
use crate::acl::Context;
use crate::client::{Multi, Queued, Session, Watched, alert};
use crate::data::allowance::NO_MEMORY;
use crate::data::error::{CommandError, Outcome};
use crate::data::keyspace::Keyspace;
use crate::data::long::Allowed;
use crate::executor::execute::Watching;
use crate::face::Now;
use crate::features::acl::permission::{Audit, Permissions};
use crate::features::acl::{permission, revocation};
use crate::features::cluster::slot_ledger;
use crate::features::long_commands::state::{Begun, KeptRequest};
use crate::features::long_commands::{LongWork, inner};
use crate::features::memory::{evict, reply_limit, unread_replies};
use crate::features::monitoring::monitor;
use crate::features::recording::authors::Authors;

/// `MULTI`. <https://redis.io/commands/multi/>
pub(crate) fn multi(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    if s.session.is(alert::MULTI) {
        return Err(CommandError::fixed("ERR MULTI calls can not be nested"));
    }
    s.session.multi = Some(Default::default());
    s.session.set(alert::MULTI, true);
    s.session.out.ok();
    Ok(())
}

/// `DISCARD`. <https://redis.io/commands/discard/>
pub(crate) fn discard(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    if !s.session.is(alert::MULTI) {
        return Err(CommandError::fixed("ERR DISCARD without MULTI"));
    }
    monitor::show_late_multi(s.state, s.session, s.now);
    execute::discard(&mut Watching!(s.state), s.session);
    s.session.out.ok();
    Ok(())
}

/// Executes the next command, unless `must_wait` says that it has to wait first, as MIGRATE does. False if there is none
/// left.
pub(crate) fn step(
    transaction: &mut Transaction,
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    must_wait: impl FnOnce(&mut ServerState, &Session, Now, &'static Command, &[&[u8]]) -> bool,
) -> bool {
    if session.out.pending() > unread_replies::UNCHECKED_BYTES
        && refuses_next_read(transaction, state, session)
    {
        return true;
    }
    let Some(queued) = transaction.multi.queue.get(transaction.next) else {
        return false;
    };
    state.scripts.step_us = Some(now.mono_us);
    let allowed = Allowed {
        reads: transaction.is_plain,
        writes: transaction.is_plain,
        repeats: state.replication.group().is_active(),
    };
    let first_hash = hash_first_key(
        state,
        &transaction.multi,
        transaction.next,
        &mut transaction.last_key,
    );
    let since = transaction.since;
    match execute_queued(
        state,
        session,
        since,
        (queued, first_hash),
        allowed,
        must_wait,
    ) {
        Executed::Wholly => transaction.next += 1,
        Executed::NotYet => {}
        Executed::InPart(part) if part.is_repeated() => {}
        Executed::InPart(write) if write.is_write() => transaction.write = Some(write),
        Executed::InPart(read) => {
            transaction.reads.push((session.out.position(), read));
            transaction.next += 1;
        }
    }
    transaction.can_be_repeated &= transaction.write.is_some() || can_be_repeated(state, queued);
    state.scripts.step_us = None;
    true
}

/// Answers the next command with an error if it is a read, and the replies so far have taken all memory that they may.
#[cold]
fn refuses_next_read(
    transaction: &mut Transaction,
    state: &mut ServerState,
    session: &mut Session,
) -> bool {
    let queued = transaction.multi.queue.get(transaction.next);
    let Some(number) = queued.map(|queued| usize::from(queued.number)) else {
        return false;
    };
    let is_refused = state.is(Conditions::MAXMEMORY)
        && state.index.all()[number].is(flag::READONLY)
        && session.out.position() - transaction.start > output_bytes_max(transaction, state);
    if is_refused {
        state.stats.commands[number].rejected += 1;
        state.stats.error(&NO_MEMORY.0);
        session.out.error(&NO_MEMORY.0);
        transaction.next += 1;
    }
    is_refused
}

fn output_bytes_max(transaction: &mut Transaction, state: &ServerState) -> u64 {
    let (multi, db) = (&transaction.multi, transaction.db);
    *(transaction.output_bytes_max).get_or_insert_with(|| {
        reply_limit::transaction_bytes_max(
            &state.keyspace,
            &state.index,
            state.config.maxmemory,
            multi,
            db,
        )
    })
}

/// The hash of the first key of the command at this index. `last` is the last key that was hashed: most transactions work on one.
#[inline]
fn hash_first_key(
    state: &ServerState,
    multi: &Multi,
    at: usize,
    last: &mut Option<(usize, u64)>,
) -> Option<u64> {
    let key_of = |at: usize| {
        let queued: &Queued = &multi.queue[at];
        let word = usize::from(state.index.shape(queued.number.into()).key);
        let place = queued.args.get(word).filter(|_| word > 0)?;
        Some(place.of(&queued.request))
    };
    let key = key_of(at)?;
    if last.is_none_or(|(earlier, _)| key_of(earlier) != Some(key)) {
        *last = Some((at, state.keyspace.store.hasher().hash(key)));
    }
    last.map(|(_, hash)| hash)
}

/// Takes the transaction back, which has only read so far: it is executed again when its first write is prepared.
pub(crate) fn postpone(transaction: Transaction, state: &mut ServerState, session: &mut Session) {
    let request = KeptRequest::new(transaction.exec, &transaction.words());
    (transaction.reads.into_iter()).for_each(|(_, read)| read.abandon(&mut state.keyspace.store));
    session.out.truncate(transaction.start);
    take_back(state, session, transaction.multi, transaction.db);
    if let Some(write) = transaction.write {
        inner::prepare(&mut LongWork!(state), session, request, *write);
    }
}

/// Commits the transaction after its last command ([`execute::end_exec`] counts EXEC itself). Returns the words
/// of EXEC as the client wrote them, for MONITOR; none if there are no monitors.
pub(crate) fn end(
    mut transaction: Transaction,
    state: &mut ServerState,
    session: &mut Session,
) -> Vec<Box<[u8]>> {
    let words = match state.sessions.monitors.is_empty() {
        true => Vec::new(),
        false => transaction.words().into_iter().map(Box::from).collect(),
    };
    commit(state, session);
    if !transaction.reads.is_empty() {
        let bytes_max = match state.is(Conditions::MAXMEMORY) && transaction.reads.len() > 1 {
            true => output_bytes_max(&mut transaction, state),
            false => u64::MAX,
        };
        inner::reply_later(
            &mut LongWork!(state),
            session,
            transaction.reads.into_iter(),
            bytes_max,
        );
    }
    words
}

/// Makes a transaction that has only read a queued one again. (Keys that it has found expired stay deleted.)
fn take_back(state: &mut ServerState, session: &mut Session, multi: Box<Multi>, db: usize) {
    close(state, session);
    (session.multi, session.db) = (Some(multi), db);
}

fn can_be_repeated(state: &ServerState, queued: &Queued) -> bool {
    inner::can_be_repeated(state.index.all()[usize::from(queued.number)])
}

/// Whether a command leaves the connection as it is, so that EXEC's reply can be completed later.
fn leaves_connection_alone(command: &Command) -> bool {
    command.is_on_data()
        || inner::can_be_repeated(command)
        || command.is(flag::SCRIPT)
        || command.publishes()
}

/// Begins to run a transaction step by step. False if EXEC fails or replies with null.
pub(crate) fn begin(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    (exec, args): (usize, &[&[u8]]),
    start: u64,
) -> bool {
    let aborted = (session.multi.as_ref()).is_none_or(|multi| multi.aborted);
    if aborted || may_run(state, session, now, args) != Ok(true) {
        return false;
    }
    monitor::show_late_multi(state, session, now);
    let multi = take_queued(state, session, args);
    let mut commands = (multi.queue.iter()).map(|q| state.index.all()[usize::from(q.number)]);
    let is_plain = inner::is_plain(session) && commands.all(leaves_connection_alone);
    if !is_plain {
        // (A plain one keeps its watches until it is committed: it may be postponed.)
        execute::unwatch(&mut Watching!(state), session);
    }
    session.out.array(multi.queue.len());
    state.keyspace.effects.open();
    state.suspended.used_by_scripts.clear();
    state.suspended.transaction = Some(Box::new(Transaction {
        conn: session.conn,
        since: now,
        exec,
        start,
        interrupted: false,
        gone: None,
        word: SmallVec::from(args[0]),
        conditions: args[1..].iter().copied().map(Box::from).collect(),
        multi,
        next: 0,
        last_key: None,
        db: session.db,
        is_plain,
        can_be_repeated: true,
        reads: Vec::new(),
        output_bytes_max: None,
        write: None,
    }));
    true
}

/// Takes the commands of a transaction that is about to end, and notes what kinds there are. The outcome of WATCH and of
/// conditions shows data, too.
fn take_queued(state: &mut ServerState, session: &mut Session, args: &[&[u8]]) -> Box<Multi> {
    let multi = session.multi.take().unwrap_or_default();
    let watched = match session.watched.is_empty() && !exec_conditions::are_in(args) {
        true => 0,
        false => flag::READONLY,
    };
    session.transaction_flags = multi.flags | watched;
    state.suspended.admission = Admission {
        lacks_room: evict::found_no_room(&state.pool, state.conditions),
        writes: multi.flags & flag::WRITE != 0,
        administers: multi.flags & flag::ADMIN != 0,
        slots: None,
    };
    multi
}

/// Whether no watched key has changed, and the conditions of this EXEC hold.
#[inline]
fn may_run(
    state: &ServerState,
    session: &Session,
    now: Now,
    args: &[&[u8]],
) -> Result<bool, CommandError> {
    match exec_conditions::are_in(args) {
        _ if must_abort(state, session, now) => Ok(false),
        true => exec_conditions::hold(state, session.db, now, args),
        false => Ok(true),
    }
}

/// The reply to an EXEC that fails for this reason.
pub(super) fn discarded(error: &CommandError) -> CommandError {
    CommandError::showing(&[
        b"EXECABORT Transaction discarded because of: ",
        error.0.strip_prefix(b"ERR ").unwrap_or(&error.0),
    ])
}

/// Whether a watched key has changed. Also true if the user has lost permission to read a watched key, so that EXEC
/// does not reveal whether it has changed; WATCH then reports the error.
fn must_abort(state: &ServerState, session: &Session, now: Now) -> bool {
    let hidden = session.is(alert::LIMITED) && !session.watched.is_empty();
    if hidden && !revocation::may_read_watched_keys(&Permissions!(state), session) {
        return true;
    }
    // Forwarding has ended since WATCH, as with ASKING. Only that other connection could tell of a change.
    if state.forwarding.is_watching(session.conn) {
        return true;
    }
    watched_changed(state, session, now)
}

/// `EXEC` of a transaction that runs in a single step. <https://redis.io/commands/exec/>
pub(crate) fn exec(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    if !s.session.is(alert::MULTI) {
        return Err(CommandError::fixed("ERR EXEC without MULTI"));
    }
    monitor::show_late_multi(s.state, s.session, s.now);
    let multi = take_queued(s.state, s.session, args);
    let verdict = may_run(s.state, s.session, s.now, args);
    // Unwatch first: the transaction's own changes do not matter.
    execute::unwatch(&mut Watching!(s.state), s.session);
    if multi.aborted || verdict != Ok(true) {
        execute::discard(&mut Watching!(s.state), s.session);
        if multi.aborted {
            return Err(CommandError::fixed(
                "EXECABORT Transaction discarded because of previous errors.",
            ));
        }
        verdict.map_err(|error| discarded(&error))?;
        s.session.out.null_array();
        return Ok(());
    }
    s.session.out.array(multi.queue.len());
    s.state.keyspace.effects.open();
    // (Nothing, unless it comes from the primary.)
    let (mut allowed, db) = (s.state.keyspace.long.allowed, s.session.db);
    for queued in &multi.queue {
        let executed = execute_queued(
            s.state,
            s.session,
            s.now,
            (queued, None),
            allowed,
            |_, _, _, _, _| false,
        );
        allowed.writes &= can_be_repeated(s.state, queued);
        if let Executed::InPart(write) = executed {
            take_back(s.state, s.session, multi, db);
            inner::pass_on(&mut s.state.keyspace.long, *write);
            return Ok(());
        }
    }
    commit(s.state, s.session);
    crate::features::replication::demotion::after_transaction(s.state, s.session, s.now);
    Ok(())
}

/// How far a queued command has come.
enum Executed {
    Wholly,
    /// The command has to wait for MIGRATE, which is only possible in a transaction that runs step by step.
    NotYet,
    /// The command goes on in steps.
    InPart(Box<Begun>),
}

/// Executes a queued command, in steps as far as `allowed`. The session still counts as being
/// in MULTI, so nothing blocks.
fn execute_queued(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    (queued, first_hash): (&Queued, Option<u64>),
    allowed: Allowed,
    must_wait: impl FnOnce(&mut ServerState, &Session, Now, &'static Command, &[&[u8]]) -> bool,
) -> Executed {
    with_words(
        &queued.args,
        &queued.request,
        #[inline(always)]
        |args| {
            let number = usize::from(queued.number);
            let command = state.index.all()[number];
            // A script was queued with the flags that it declared then, which do not even say that it reads.
            session.transaction_flags |= command.flags;
            let request = Request {
                args,
                raw: Some(&queued.request),
                command: Some((number, command)),
                first_hash,
            };
            if session.is(alert::LIMITED) {
                let (named, multi) = ((number, command), Context::Multi);
                let verdict = Audit!(state).check(session, now, named, args, multi, None);
                if let Err(denied) = verdict {
                    let error = permission::late_refusal(denied);
                    state.stats.error(&error.0);
                    session.out.error(&error.0);
                    return Executed::Wholly;
                }
            }
            if must_wait(state, session, now, command, args) {
                return Executed::NotYet;
            }
            let own = match command.is_on_data() {
                true => allowed,
                false => Allowed {
                    repeats: allowed.repeats,
                    ..Allowed::default()
                },
            };
            inner::before(&mut state.long, &mut state.keyspace, session.db, args, own);
            execute::call(state, session, now, number, command, &request);
            let begun = inner::after(&mut state.keyspace, number, args);
            replies::after_nested(state, now);
            begun.map_or(Executed::Wholly, Executed::InPart)
        },
    )
}

/// Journals the transaction's writes and ends it.
fn commit(state: &mut ServerState, session: &mut Session) {
    close(state, session);
    if session.transaction_flags & flag::ADMIN != 0
        && state.cluster.is_some()
        && !state.is_data_frozen()
    {
        slot_ledger::journal_marks(
            state.cluster.as_deref_mut(),
            &mut state.keyspace,
            &mut state.replication,
        );
    }
    execute::discard(&mut Watching!(state), session);
}

/// For a command whose flags do not say so: the reply to its transaction, if any, waits for replicas as that to a read does.
pub(crate) fn depends_on_data(session: &mut Session) {
    session.transaction_flags |= flag::READONLY;
}

/// Journals the transaction's writes.
fn close(state: &mut ServerState, session: &mut Session) {
    Authors!(state).close_effects(session, "exec");
    state.sessions.batches.end_nested();
    session.last_offset = state.keyspace.journal.end();
    // EXEC itself has changed nothing.
    state.keyspace.effects.begin();
}

/// `WATCH key [key …]`. <https://redis.io/commands/watch/>
pub(crate) fn watch(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    if s.session.is(alert::MULTI) {
        return Err(CommandError::fixed("ERR WATCH inside MULTI is not allowed"));
    }
    let db = s.session.db;
    for &key in &args[1..] {
        let found = lookup(s.state, db, key, s.now);
        add_watch(&mut s.state.keyspace, s.session, (db, key), found);
    }
    s.session.out.ok();
    Ok(())
}

/// Watches a key whose `WATCH` another member of a group executes. That may find it alive, so here it counts as changed if it has expired.
pub(crate) fn watch_copy(keyspace: &mut Keyspace, session: &mut Session, db: usize, key: &[u8]) {
    add_watch(keyspace, session, (db, key), KeyState::Present);
}

fn add_watch(
    keyspace: &mut Keyspace,
    session: &mut Session,
    (db, key): (usize, &[u8]),
    found: KeyState,
) {
    if Watched::is_in(&session.watched, db, key) {
        return;
    }
    if session.watched.is_empty() {
        keyspace.watches.count_watcher(true);
    }
    session.watched_bytes += key.len() + size_of::<Watched>();
    let watched = Watched {
        db,
        key: key.to_vec(),
        version: keyspace.watch(db, key),
        was_expired: found == KeyState::Overdue,
        was_absent: found == KeyState::Absent,
    };
    watched.add_to(&mut session.watched);
}

/// `UNWATCH`. <https://redis.io/commands/unwatch/>
pub(crate) fn unwatch(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    execute::unwatch(&mut Watching!(s.state), s.session);
    s.session.out.ok();
    Ok(())
}

/// Whether a watched key has changed or expired.
pub(crate) fn watched_changed(state: &ServerState, session: &Session, now: Now) -> bool {
    session.watched.iter().any(|watched| {
        let version = state.keyspace.watches.version(watched.db, &watched.key);
        let changes = version.saturating_sub(watched.version);
        let found = lookup(state, watched.db, &watched.key, now);
        if watched.was_expired {
            // The key had already expired when it was watched: deleting it is no change.
            changes > 1 || (changes == 1 && found != KeyState::Absent)
        } else {
            // (An expired key that SWAPDB has put in the place of a missing one is no change.)
            changes > 0 || (found == KeyState::Overdue && !watched.was_absent)
        }
    })
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum KeyState {
    Absent,
    Overdue,
    Present,
}

/// Looks a key up without expiring it.
fn lookup(state: &ServerState, db: usize, key: &[u8], now: Now) -> KeyState {
    match state
        .keyspace
        .store
        .find(db, state.keyspace.store.hasher().key(key))
    {
        None => KeyState::Absent,
        Some(place) => match state.keyspace.store.entry(db, place).deadline() {
            Some(deadline) if deadline < now.unix_ms() => KeyState::Overdue,
            _ => KeyState::Present,
        },
    }
}
