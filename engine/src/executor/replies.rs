//! What follows a reply: it is dropped or held back, and the messages that have waited for it are sent.

use alloc::boxed::Box;
use alloc::format;

use super::delivery::Delivery;
use super::describe::ClientFacts;
use super::server_state::{Conditions, ServerState};
use super::table::{Properties, flag};
use crate::client::{Blocked, ReplyWait, Session, alert};
use crate::face::{LogLevel, Now};
use crate::features::forwarding::gate as forwardable;
use crate::features::persistence::unwritten::Unwritten;
use crate::features::persistence::{long_append, unwritten};
use crate::features::{pubsub, tracking};
use crate::replication::to_acknowledge;

/// After a reply that begins at `start`: releases it, and sends keyspace events, messages and invalidations. The
/// session itself gets its invalidations last, as in Redis. For `shown`, see [`long_append::shown_offset`].
#[inline(always)]
pub(crate) fn after_reply(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    (start, shown): (u64, Option<u64>),
) {
    finish_reply(state, session, start, shown);
    if !state.keyspace.events.is_empty() {
        state.forwarding.remotes.end_reply(session);
        // A command that is only suspended has no reply yet, so its client's messages are held back.
        let is_suspended = matches!(
            session.blocked.as_deref(),
            Some(Blocked::Script | Blocked::Steps)
        );
        let current = (!is_suspended).then_some(&mut *session);
        pubsub::publish_events(&mut Delivery!(state), current, now);
    }
    if state.keyspace.watches.tracking.any_due() {
        state.forwarding.remotes.end_reply(session);
        tracking::deliver(&mut Delivery!(state), Some(session), now);
    }
}

/// After a command in a transaction or script: publishes its keyspace events, so that they come before the messages of
/// the next ones.
#[inline]
pub(crate) fn after_nested(state: &mut ServerState, now: Now) {
    if !state.keyspace.events.is_empty() {
        pubsub::publish_events(&mut Delivery!(state), None, now);
    }
}

/// After the reply to a command that was not executed: it shows no data, and waits for no replica.
pub(crate) fn finish_refusal(state: &mut ServerState, session: &mut Session, start: u64) {
    session.reply_wait = ReplyWait::Unknown;
    match state.is(Conditions::ACKNOWLEDGED | Conditions::NOT_SERVING) {
        true => session.end_reply(start),
        false => {
            finish_reply(state, session, start, None);
            unwritten::forget(&mut state.sessions, session, start);
        }
    }
}

/// Unblocks a session that is taken out, and whose write or script has ended late, with the reply from `start` on. That reply
/// may wait for the disk and for replicas, like any other.
pub(crate) fn complete_write(state: &mut ServerState, mut session: Box<Session>, start: u64) {
    let conn = session.conn;
    finish_reply(state, &mut session, start, None);
    session.end_reply(start);
    state.sessions.clients.put(session);
    state.sessions.unblock(conn);
    if let Some(session) = state.sessions.clients.get(conn) {
        state.forwarding.remotes.end_reply(session);
    }
}

/// After every reply: drops it under CLIENT REPLY OFF or SKIP, and holds it back until the journal is in the append-only
/// file or acknowledged by replicas.
#[inline(always)]
fn finish_reply(state: &mut ServerState, session: &mut Session, start: u64, shown: Option<u64>) {
    if session.is(alert::MUTED) {
        mute(session, start);
    }
    if session.is(alert::REPLICA) {
        // The replication stream is not held back.
        return;
    }
    if state.is(Conditions::HELD_REPLIES) && !session.is(alert::TRUSTED) {
        let data_end = state.keyspace.journal.data_end();
        if let Some(offset) = shown {
            long_append::hold(state, session, start, offset);
        } else if state.is(Conditions::ACKNOWLEDGED)
            || session.out.last_hold() != Some(data_end)
                && data_end > state.persistence.durable_offset()
        {
            hold_reply(state, session, start, data_end);
        }
    }
}

#[inline(never)]
fn hold_reply(state: &mut ServerState, session: &mut Session, start: u64, data_end: u64) {
    let wait = match session.blocked {
        _ if !state.is(Conditions::ACKNOWLEDGED) => ReplyWait::Unknown,
        // The session's command has not ended.
        Some(_) => session.reply_wait,
        None => core::mem::take(&mut session.reply_wait),
    };
    if wait == ReplyWait::ChangesAfter(data_end) {
        return;
    }
    // QUEUED shows no data, and waits only to leave together with the reply to EXEC. But that may come from another node.
    let is_member = state.replication.group().is_active();
    if session.multi.is_some() && (is_member || forwardable::is_on(&state.config, session)) {
        return;
    }
    // (Also on a replica: the reply to the REPLICAOF that made it one must not be taken for a write that waits.)
    if state.replies_need_replicas() && !shows_unacknowledged(state, session) {
        return;
    }
    let offset = match state.is(Conditions::ACKNOWLEDGED) {
        true => to_acknowledge(&state.keyspace.journal),
        false => data_end,
    };
    // (With an empty journal, earlier replies may still wait for offset 1.)
    if offset > 0 {
        session.out.hold(start, offset);
        state.sessions.clients.hold(session.conn, offset);
        unwritten::note(&mut Unwritten!(state), session, start, offset);
    }
}

/// Whether the reply to the session's last command has to wait for replicas, because the command may have changed data
/// or shown changes. Others must not wait: a replica has to be able to connect, and Sentinel to watch and to promote
/// a server without replicas.
fn shows_unacknowledged(state: &ServerState, session: &Session) -> bool {
    let Some(number) = session.last_command else {
        return false;
    };
    let command = state.index.all()[usize::from(number)];
    let durable = || {
        !state.is(Conditions::STRICT)
            || state.persistence.durable_offset() >= state.keyspace.journal.data_end()
    };
    let read_waits = || !(session.dirty_reads && durable());
    let changes = flag::WRITE | flag::MAY_REPLICATE;
    let is_leader = state.is(Conditions::ACKNOWLEDGED) && state.config.declares_group();
    match command {
        _ if is_leader && command.is(flag::EXEC) => true,
        // Scripts and functions are a part of a group's data.
        _ if is_leader
            && (command.has(Properties::READS_SCRIPTS | Properties::CHANGES_SCRIPTS)) =>
        {
            true
        }
        // This is `cache_memlimit`, which sets a directive of the group.
        _ if is_leader && command.name == "config|set" => {
            session.is(alert::MEMCACHED | alert::FORWARDED_MEMCACHED)
        }
        _ if command.is(flag::EXEC) => session.transaction_flags & (flag::READONLY | changes) != 0,
        _ if command.has(Properties::ASSIGNS_SLOT) => true,
        // An operator gives a slot away when it seems empty.
        _ if command.has(Properties::READS_SLOT) => read_waits(),
        // Elsewhere a message is not committed, and the reply is only the number of subscribers.
        _ if command.publishes() => is_leader,
        _ => command.flags & flag::READONLY != 0 && read_waits() || command.flags & changes != 0,
    }
}

/// Applies CLIENT REPLY OFF or SKIP. A command that waits keeps its mode for the reply with which it will end.
#[cold]
fn mute(session: &mut Session, start: u64) {
    match session.blocked.as_deref() {
        None | Some(Blocked::Steps) => session.end_reply(start),
        Some(_) => session.drop_muted_output(start),
    }
}

/// Disconnects a replica whose command produced a reply: its connection may only carry the replication stream.
#[cold]
pub(crate) fn cut_talking_replica(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    start: u64,
) {
    let waits = session.blocked.is_some();
    if session.out.position() == start && !waits {
        return;
    }
    session.out.truncate(start);
    let command = session
        .last_command
        .and_then(|number| state.index.all().get(usize::from(number)));
    let command = command.map_or("<unknown>", |c| c.name);
    let client = ClientFacts!(state).describe(session, now);
    state.log(
        LogLevel::Warning,
        format!("Replica generated a reply to command '{command}', disconnecting it: {client}"),
    );
    session.set(alert::CLOSING, true);
    state.sessions.clients.doom(session.conn);
}
