//! Blocking commands: what happens when there is nothing to return yet.
//!
//! The handler calls [`Data::block`] instead of replying. The executor keeps the request and executes it again when
//! one of its keys has changed, after the command, transaction or script that changed it: the same handler then finds
//! an element, replies, and journals what it took. So each command has a single implementation, which contains
//! nothing about waiting. A repeated command is checked like a new one, so permissions, limits and pauses that came
//! meanwhile apply to it. It is counted once, when it ends.

use alloc::boxed::Box;
use alloc::vec::Vec;

use super::gates::Verdict;
use super::request::Request;
use super::server_state::{Conditions, ServerState};
use super::table::Command;
use super::{execute, gates, replies};
use crate::client::{Blocked, Null, Session, Until, WaitKind, Waiting, alert};
use crate::data::waiting::{keep, write_timeout_reply};
use crate::face::{ConnId, Now};
use crate::features::acl::revocation;
use crate::features::monitoring::logs::{Ended, is_large};
use crate::store::{Object, ValueRef};

/// Blocks the session of the command that just ran.
#[cold]
pub(crate) fn begin(state: &mut ServerState, session: &mut Session, number: usize, args: &[&[u8]]) {
    let Some(mut waiting) = state.running.waiting.take() else {
        return;
    };
    waiting.number = number as u16;
    waiting.until_us = waiting
        .until_us
        .map(|us| session.kept_deadline_us().unwrap_or(us));
    if waiting.args.is_empty() {
        (waiting.request, waiting.args) = keep(args);
    }
    state.keyspace.watches.waits.add(session.conn, &waiting);
    state.keyspace.update_listeners();
    session.blocked = Some(Box::new(Blocked::Keys(waiting)));
}

/// Executes the commands that are blocked on keys that have changed.
pub(crate) fn serve(state: &mut ServerState, now: Now) {
    if must_wait(state) || !state.keyspace.watches.waits.any_ready() {
        return;
    }
    // (The same command may have changed the configuration.)
    state.update_conditions();
    while let Some(key) = state.keyspace.watches.waits.next_ready() {
        // Clients that block from here on have already seen the key's current value.
        let mut tickets = 0..state.keyspace.watches.waits.next_ticket();
        for kinds in [
            &[WaitKind::List][..],
            &[WaitKind::ZSet],
            &[WaitKind::Stream, WaitKind::Group],
            &[WaitKind::Registered],
        ] {
            tickets.start = 0;
            while let Some((ticket, conn)) = (kinds.iter())
                .filter(|kind| can_use(state, &key, **kind, now))
                .filter_map(|&kind| {
                    (state.keyspace.watches.waits).next_in_line(&key, kind, tickets.clone())
                })
                .min()
            {
                tickets.start = ticket + 1;
                retry(state, now, conn, false);
            }
        }
    }
}

/// Whether a DEBUG SLEEP in the transaction that changed the keys, or a suspended script, has to end first.
#[inline]
fn must_wait(state: &ServerState) -> bool {
    state.debug.stall_us > 0 || state.suspended.owns_data()
}

/// Whether the key has a value that clients blocked for `kind` can use. They do not wake up for an expired one.
fn can_use(state: &ServerState, (db, key): &(usize, Vec<u8>), kind: WaitKind, now: Now) -> bool {
    let place = state
        .keyspace
        .store
        .find(*db, state.keyspace.store.hasher().key(key));
    let entry = place.map(|place| state.keyspace.store.entry(*db, place));
    let deadline = entry.as_ref().and_then(|entry| entry.deadline());
    if deadline.is_some_and(|deadline| deadline < now.unix_ms()) {
        return false;
    }
    match (kind, entry.as_ref().map(|entry| entry.value())) {
        // A deleted stream is an answer, too: XREADGROUP fails.
        (WaitKind::Group | WaitKind::Registered, _) => true,
        (_, Some(ValueRef::Object(object))) => wait_kind(object) == Some(kind),
        _ => false,
    }
}

/// The kind of blocked command that a value of this type can serve.
fn wait_kind(object: &Object) -> Option<WaitKind> {
    match object {
        Object::ZSet(_) => Some(WaitKind::ZSet),
        Object::Str(_) | Object::Hash(_) | Object::Set(_) | Object::Module(_) => None,
        Object::Stream(_) => Some(WaitKind::Stream),
        Object::List(_) => Some(WaitKind::List),
    }
}

/// Executes a blocked command again, if it would still be accepted.
fn retry(state: &mut ServerState, now: Now, conn: ConnId, is_overdue: bool) {
    let Some(mut session) = state.sessions.clients.take(conn) else {
        return;
    };
    let waiting = match session.blocked.as_deref() {
        // (A client that is about to be closed would lose the element.)
        Some(Blocked::Keys(waiting)) if !session.is(alert::CLOSING) => waiting.clone(),
        _ => return state.sessions.clients.put(session),
    };
    let store = &state.keyspace.store;
    let is_gone = |key: &[u8]| store.find(waiting.db, store.hasher().key(key)).is_none();
    let words = match waiting.null {
        Null::Partial { words, has_key } if is_overdue || has_key && is_gone(&waiting.keys[0]) => {
            words
        }
        _ if is_overdue => return state.sessions.clients.put(session),
        _ => waiting.args.len(),
    };
    let args: smallvec::SmallVec<&[u8], 8> =
        (waiting.args[..words].iter().map(|a| a.of(&waiting.request))).collect();
    let number = usize::from(waiting.number);
    let command = state.index.all()[number];
    let request = Request {
        args: &args,
        raw: (words == waiting.args.len()).then_some(&waiting.request[..]),
        command: Some((number, command)),
        first_hash: None,
    };
    let start = session.out.position();
    match check_again(state, &mut session, now, (number, command), &request) {
        Verdict::Pass => {}
        Verdict::Later(Until::Unlocked(holder)) => {
            state.locks.serve_after(holder, waiting.db, &waiting.keys);
            return state.sessions.clients.put(session);
        }
        Verdict::Later(_) => {
            state.pauses.skipped_client = true;
            return state.sessions.clients.put(session);
        }
        // (In a cluster, `redirect_moved` is about to run. A group's leader may serve again.)
        Verdict::Forward => {
            state.pauses.skipped_client |= state.is(Conditions::NOT_SERVING);
            return state.sessions.clients.put(session);
        }
        Verdict::Redirect(error) | Verdict::Refuse(error) => {
            state.stats.error(&error.0);
            state.stats.commands[number].rejected += 1;
            session.out.error(&error.0);
            return end(state, session, &waiting, now, start);
        }
    }
    // (What was prepared in vain for the command that wakes it is not for this one.)
    let unused = state.keyspace.long.prepared.take();
    execute::execute(state, &mut session, now, number, command, &request);
    state.keyspace.long.prepared = unused;
    if let Some(again) = state.running.waiting.take() {
        if let Some(Blocked::Keys(waiting)) = session.blocked.as_deref_mut() {
            waiting.null = again.null;
        }
        // The command still waits, but may have changed something.
        state.sessions.clients.put(session);
        return replies::after_nested(state, now);
    }
    count(state, &mut session, &waiting, now, start);
    end(state, session, &waiting, now, start);
}

/// The checks before a blocked command is executed again: those of a new command, and whether its user was switched
/// off.
fn check_again(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    (number, command): (usize, &'static Command),
    request: &Request<'_>,
) -> Verdict {
    if session.is(alert::LIMITED)
        && let Some(error) = revocation::refuse_switched_off(&state.acl, session, command)
    {
        return Verdict::Refuse(error);
    }
    gates::check(state, session, now, (number, command), request)
}

/// Counts a command that has waited, when it ends. Its time is what it took before it waited: the rest belongs to the
/// command that woke it.
fn count(state: &mut ServerState, session: &mut Session, waiting: &Waiting, now: Now, start: u64) {
    let number = usize::from(waiting.number);
    let stats = &mut state.stats.commands[number];
    stats.calls += 1;
    stats.add_time(waiting.micros, state.config.latency_tracking);
    state.stats.processed += 1;
    session.commands += 1;
    let request_bytes = waiting.request.len() as u64;
    let reply_bytes = session.out.position().saturating_sub(start);
    if !state.logs.want(&state.config, waiting.micros)
        && !is_large(&state.config, request_bytes, reply_bytes)
    {
        return;
    }
    let words: Vec<&[u8]> = (waiting.args.iter().map(|a| a.of(&waiting.request))).collect();
    let ended = Ended {
        command: state.index.all()[number],
        words: &words,
        micros: Some(waiting.micros),
        request_bytes,
        reply_bytes,
        waited: true,
    };
    ended.record(&mut state.logs, now, &state.config, Some(session));
}

/// Ends the waiting of a session that is taken out, and whose reply begins at `start`.
fn end(
    state: &mut ServerState,
    mut session: Box<Session>,
    waiting: &Waiting,
    now: Now,
    start: u64,
) {
    let conn = session.conn;
    session.blocked = None;
    state.keyspace.watches.waits.remove(conn, waiting);
    replies::after_reply(state, &mut session, now, (start, None));
    if conn.is_remote() {
        state.forwarding.remotes.activate(conn);
    }
    // (A worker of a queue has sent nothing more. A turn for it would cost as much as its command.)
    if !session.query.is_empty() || session.request_bytes > 0 || session.is_held_up {
        state.sessions.clients.resume(conn);
    }
    state.sessions.clients.put_with_output(session);
}

/// Unblocks a session with a reply.
fn answer(
    state: &mut ServerState,
    conn: ConnId,
    now: Now,
    write: impl FnOnce(&mut Session, &Waiting),
) {
    let Some(mut session) = state.sessions.clients.take(conn) else {
        return;
    };
    let Some(Blocked::Keys(waiting)) = session.blocked.as_deref().cloned() else {
        return state.sessions.clients.put(session);
    };
    let start = session.out.position();
    write(&mut session, &waiting);
    count(state, &mut session, &waiting, now, start);
    end(state, session, &waiting, now, start);
}

/// Unblocks a session as if its timeout were reached.
pub(crate) fn give_up(state: &mut ServerState, conn: ConnId, now: Now) {
    answer(state, conn, now, |session, waiting| {
        write_timeout_reply(&mut session.out, waiting.null);
    });
}

/// Unblocks a session with an error.
pub(crate) fn refuse(state: &mut ServerState, conn: ConnId, now: Now, error: impl AsRef<[u8]>) {
    let error = error.as_ref();
    state.stats.error(error);
    let session = state.sessions.clients.get(conn);
    if let Some(Blocked::Keys(waiting)) = session.and_then(|session| session.blocked.as_deref()) {
        state.stats.commands[usize::from(waiting.number)].failed += 1;
    }
    answer(state, conn, now, |session, _| session.out.error(error));
}

/// Unblocks all sessions whose timeout is reached.
pub(crate) fn unblock_timed_out(state: &mut ServerState, now: Now) {
    state.keyspace.watches.waits.touch_due(now.mono_us);
    while let Some(conn) = state.keyspace.watches.waits.overdue(now.mono_us) {
        if !must_wait(state) {
            state.update_conditions();
            retry(state, now, conn, true);
        }
        give_up(state, conn, now);
    }
}

/// Unblocks all sessions with an error: this server has become a replica.
pub(crate) fn unblock_all_after_demotion(state: &mut ServerState, now: Now) {
    for conn in state.keyspace.watches.waits.conns() {
        refuse(
            state,
            conn,
            now,
            "UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)",
        );
        if let Some(session) = state.sessions.clients.get_mut(conn) {
            session.set(alert::CLOSING, true);
        }
    }
}
