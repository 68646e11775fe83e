//! `cluster-forward`: a command on keys of other nodes is sent there, and their reply is passed on to the client.
//!
//! A command becomes one or more parts (`plan`), each for a slot or a shard. They are sent in rounds (`request`): all
//! parts for one node on one connection of a pool, and again in the next round if that node redirects or cannot serve
//! yet. Parts for this node take the same way, so they pass the same gates. The client is blocked meanwhile.
//! Short commands of different clients go together ([`state::queues`]).
//!
//! The members of a group pass whole clients on to their [`leader`], where they have [`remote`] sessions.

pub(crate) mod commands;
pub(crate) mod define;
mod driver;
pub(crate) mod gate;
pub(crate) mod leader;
pub(crate) mod node_call;
mod plan;
pub(crate) mod query;
pub(crate) mod remote;
mod request;
mod spread;
pub(crate) mod state;
mod subscribers;
pub(crate) mod sweep;
#[cfg(test)]
pub(crate) mod tests;

use alloc::boxed::Box;
use bytes::Bytes;
use reprise_keyspace::module::query::Scope;

use crate::client::{Clients, Pending, Session, limits};
use crate::data::error::CommandError;
use crate::data::pace::Pace;
use crate::executor::execute;
use crate::executor::execute::Watching;
use crate::executor::server_state::ServerState;
use crate::executor::table::{Command, Properties, flag};
use crate::face::{ConnId, Now};
use crate::features::long_commands;
use crate::features::long_commands::LongWork;
use crate::features::long_commands::state::KeptRequest;
use crate::features::memory::client_memory::Closing;
use crate::features::peers::state::calls::Calls;
use crate::registry;
use plan::Planning;
use request::{Answer, Context};
use spread::Spread;
use state::{Forwarding, Gathering, Request};

/// How often at most requests are looked at that wait for time, in microseconds.
const PERIOD_US: u64 = 10_000;

/// Earlier replies of a pipeline wait for that of a short command, for one period at most, while they have fewer bytes.
const GATHERED_BYTES: u64 = 16 << 10;

/// Takes over a request that the gates have not let pass, since its keys are elsewhere, or it needs the leader.
#[cold]
pub(crate) fn process(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    number: usize,
    args: &[&[u8]],
) {
    if state.cluster.is_none() {
        return leader::begin(state, session, now, number, args);
    }
    let (command, start) = (state.index.all()[number], session.out.position());
    if let Err(error) = begin(state, session, now, command, args) {
        execute::reject(state, session, start, Some((number, command)), error);
    }
}

/// A client has executed a command at a server that does not serve its group.
#[cold]
pub(crate) fn note_command(state: &mut ServerState, session: &Session) {
    let subscribes = |command: &Command| match command.is(flag::EXEC) {
        true => session.transaction_flags & flag::PUBSUB != 0,
        false => command.has(Properties::SUBSCRIBES | Properties::SUBSCRIBES_TO_PATTERNS),
    };
    let command = (session.last_command).map(|number| state.index.all()[usize::from(number)]);
    let relays = &mut state.forwarding.relays;
    if !relays.hears_here && session.multi.is_none() && command.is_some_and(subscribes) {
        relays.late_subscribers.insert(session.conn);
    }
    note_change(state, session.conn);
}

/// A client is new, or has executed a command at a server that does not serve its group: the leader may have to hear of that.
#[cold]
pub(crate) fn note_change(state: &mut ServerState, conn: ConnId) {
    let changed = &mut state.forwarding.relays.changed;
    if state.cluster.is_none()
        && state.replication.group().is_active()
        && changed.last() != Some(&conn)
    {
        changed.push(conn);
    }
}

/// Forwards a command, and blocks its session until the reply is there.
///
/// # Errors
/// It cannot be forwarded.
pub(crate) fn begin(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    command: &'static Command,
    args: &[&[u8]],
) -> Result<(), CommandError> {
    let plan = plan::of(&Planning!(state), session, command, args)?;
    let takes_watch = command.is(flag::EXEC) || command.has(Properties::WATCHES);
    let watch = takes_watch
        .then(|| state.forwarding.watches.remove(&session.conn))
        .flatten();
    if command.is(flag::EXEC) {
        execute::discard(&mut Watching!(state), session);
    }
    // (A client that knows slots gets this far, too, and its later writes must remain such that WAIT can count them.)
    session.has_forwarded_writes |= plan.writes && plan.defining.is_none();
    let request = Request::new(&state.acl, &state.config, session, now, plan, watch);
    session.begin_pending(Pending::Forwarded);
    let forwarding = &mut state.forwarding;
    forwarding.commands += 1;
    if request.is_short && (1..GATHERED_BYTES).contains(&session.out.pending()) {
        session.gathers_replies = true;
        forwarding.look_again_at(now.mono_us + PERIOD_US);
    }
    forwarding.requests.insert(session.conn, Box::new(request));
    forwarding.new.push(session.conn);
    Ok(())
}

/// A client has left.
pub(crate) fn forget(forwarding: &mut Forwarding, calls: &mut Calls, conn: ConnId) {
    if let Some(mut request) = forwarding.requests.remove(&conn) {
        request.abandon(forwarding, calls, conn);
    }
    if let Some(call) = forwarding.node_calls.remove(&conn) {
        calls.close(call.lease.call);
    }
    forwarding.relays.by_client.remove(&conn);
    forwarding.relays.late_subscribers.remove(&conn);
    if let Some(tunnel) = &mut forwarding.relays.tunnel {
        tunnel.close(conn);
    }
}

/// Sends new requests, and handles what these connections have received.
pub(crate) fn advance(state: &mut ServerState, now: Now, woken: &[ConnId]) {
    spread::advance(&mut Spread!(state), now);
    let forwarding = &mut state.forwarding;
    let mut clients = core::mem::take(&mut forwarding.new);
    clients.extend(
        woken
            .iter()
            .flat_map(|call| forwarding.queues.clients(*call)),
    );
    forwarding.pool.drop_ended(&mut state.calls, woken);
    if now.mono_us >= forwarding.next_us {
        forwarding.pool.drop_idle(&mut state.calls, now);
        forwarding.next_us = now.mono_us + PERIOD_US * 10;
        forwarding.has_retries = false;
        for &conn in forwarding.requests.keys() {
            clients.push(conn);
            stop_gathering(&mut state.sessions.clients, conn);
        }
    }
    for conn in clients {
        let Some(mut request) = state.forwarding.requests.remove(&conn) else {
            continue;
        };
        let cx = &mut Context {
            forwarding: &mut state.forwarding,
            calls: &mut state.calls,
            cluster: state.cluster.as_deref().expect("cluster mode"),
            config: &state.config,
            random: &mut state.keyspace.random,
        };
        if let Some(ended) = request.advance(cx, now, conn) {
            request.abandon(cx.forwarding, cx.calls, conn);
            match ended {
                Answer::Reply(reply) => {
                    answer(&mut state.sessions.clients, conn, &reply);
                    let session = state.sessions.clients.get_mut(conn);
                    if session.is_some_and(|it| limits::overrun(it, &state.config, now)) {
                        Closing!(state).close_for_output(conn, now);
                    }
                }
                Answer::Parts(gathering) => merge_query(state, now, conn, *gathering),
            }
            continue;
        }
        let forwarding = &mut state.forwarding;
        if let Some(retry_us) = request.retry_us() {
            let due_us = retry_us.max(now.mono_us + PERIOD_US);
            forwarding.look_again_at(due_us);
        }
        forwarding.requests.insert(conn, request);
    }
    state.forwarding.queues.end_turn();
}

/// Sends a client's replies that have waited for the next one.
fn stop_gathering(clients: &mut Clients, conn: ConnId) {
    if (clients.get_mut(conn)).is_some_and(|it| core::mem::take(&mut it.gathers_replies)) {
        clients.queue_output(conn);
    }
}

fn answer(clients: &mut Clients, conn: ConnId, reply: &Bytes) {
    let Some(mut session) = clients.take(conn) else {
        return;
    };
    session.blocked = None;
    write_reply(&mut session, reply);
    // In a pipeline, the reply waits at least for the next turn.
    let has_more = !session.query.is_empty();
    (session.is_held_up, session.gathers_replies) = (has_more, has_more);
    clients.put_with_output(session);
    if has_more {
        clients.resume(conn);
    }
}

/// Passes on a reply, which waits for nothing here.
fn write_reply(session: &mut Session, reply: &Bytes) {
    let start = session.out.position();
    match reply.len() {
        ..4096 => session.out.raw(reply),
        _ => session.out.shared(reply.clone()),
    }
    session.end_reply(start);
}

/// Has the module merge the shards' parts into the reply of a waiting client, in steps.
fn merge_query(state: &mut ServerState, now: Now, conn: ConnId, mut gathering: Gathering) {
    let of_shards = core::mem::take(&mut gathering.parts);
    let args = &gathering.words();
    let Some(mut session) = state.sessions.clients.take(conn) else {
        return;
    };
    let (number, command) = state.index.find_original(args[0]).expect("it has run");
    let (module, _) = registry::find_command(command.name).expect("it is a module's");
    let merge = module.across_keys.merge.expect("the module has queries");
    let pace = match state.config.long_command_step {
        0 => Pace::endless(),
        units => Pace::new(units as usize),
    };
    let (mut scope, out) = (Scope::default(), session.out.blank());
    scope.user_name = state.acl.name(session.user).into();
    scope.library = session.lib_name[..].into();
    state.keyspace.scope = Some(scope);
    let d = &mut state.data(&mut session, now, None);
    let reply = merge(d, args, of_shards, out, pace);
    state.keyspace.scope = None;
    state.sessions.clients.put(session);
    long_commands::reply_in_steps(
        &mut LongWork!(state),
        conn,
        KeptRequest::new(number, args),
        reply,
    );
}
