//! In a group: what only the leader can execute is sent there, or waits until there is one.
//!
//! A client's command and those behind it in its pipeline (`pipeline`) become a relay, which goes to the leader on one
//! connection of the pool (`exchange`). A server that refuses one of them executes none of the later ones, so the rest can be
//! sent again in order. If this server comes to serve, they go back in front of what the client has sent since.
//!
//! The commands that another member has forwarded wait in the same way, but are refused instead of being sent on.

mod caches;
mod exchange;
mod memcached;
mod pipeline;
mod witness;

use alloc::collections::VecDeque;
use alloc::format;
use alloc::vec::Vec;

use super::state::relays::{Entry, Note, Relay, Route};
use crate::client::{Pending, Session, alert};
use crate::config::Config;
use crate::executor::delivery::Delivery;
use crate::executor::server_state::{Conditions, ServerState};
use crate::face::{ConnId, Now};
use crate::features::group::gate as leader_gate;
use crate::features::peers::state::calls::Peer;
use crate::features::tracking;
use crate::memcached::Frame;
use crate::replication::Replication;
use crate::resp::write_command;
use exchange::{Exchange, Relaying};
use pipeline::Batching;
use witness::Witness;

/// How often all relays are looked at without a reason, in microseconds.
const PERIOD_US: u64 = 100_000;

/// Takes over a command, and blocks its session.
pub(super) fn begin(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    number: usize,
    args: &[&[u8]],
) {
    let entry = pipeline::command_entry(&state.index, session, number, args);
    open(state, session, now, entry);
}

/// Takes over a request in memcached's protocol, and blocks its session.
#[cold]
pub(crate) fn begin_memcached(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    (frame, bytes): (Frame, &[u8]),
) {
    open(state, session, now, memcached::entry(frame, bytes));
}

/// Takes over a request of memcached's that another member has forwarded with these words. It is only kept, never sent.
#[cold]
pub(crate) fn hold_memcached(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    args: &[&[u8]],
) {
    let mut bytes = Vec::new();
    write_command(&mut bytes, args);
    begin_memcached(state, session, now, (Frame::Foreign, &bytes));
}

fn open(state: &mut ServerState, session: &mut Session, now: Now, entry: Entry) {
    let wait_us = match session.is(alert::FORWARDED) {
        // The forwarding member knows how long the request has waited before.
        true => state.replication.group().settings().heartbeat_us(),
        false => command_timeout_us(&state.config),
    };
    let relay = Relay {
        entries: VecDeque::from([entry]),
        lease: None,
        replies: 0,
        early_error: None,
        is_blocked: false,
        tracks: session.tracking.is_some(),
        since_us: now.mono_us,
        retry_us: 0,
        deadline_us: now.mono_us + wait_us,
        patience_us: None,
        obstacle: None,
    };
    session.begin_pending(Pending::Forwarded);
    (state.forwarding.relays.by_client).insert(session.conn, relay);
    state.forwarding.new.push(session.conn);
}

fn command_timeout_us(config: &Config) -> u64 {
    u64::from(config.group_command_timeout) * 1000
}

/// Sends new requests, handles what these connections have received, and follows the leader.
pub(crate) fn advance(state: &mut ServerState, now: Now, woken: &[ConnId]) {
    let has_moved = update_route(state);
    caches::flush_if_cut_off(
        &state.replication,
        &mut state.forwarding.relays,
        &mut state.keyspace,
    );
    if state.config.group_witness {
        witness::advance(&mut Witness!(state), now, has_moved);
    }
    let forwarding = &mut state.forwarding;
    let mut clients = core::mem::take(&mut forwarding.new);
    clients.extend(woken.iter().filter_map(|call| forwarding.owners.get(call)));
    forwarding.pool.drop_ended(&mut state.calls, woken);
    if has_moved || now.mono_us >= forwarding.next_us {
        forwarding.pool.drop_idle(&mut state.calls, now);
        (forwarding.next_us, forwarding.has_retries) = (now.mono_us + PERIOD_US, false);
        // The oldest first, as they would have been served.
        let relays = forwarding.relays.by_client.iter();
        let mut all: Vec<_> = relays.map(|(conn, r)| (r.since_us, *conn)).collect();
        all.sort_unstable();
        clients = all.into_iter().map(|(_, conn)| conn).collect();
    }
    for conn in clients {
        advance_client(state, now, conn);
    }
    if state.keyspace.watches.tracking.any_due() {
        tracking::deliver(&mut Delivery!(state), None, now);
    }
}

/// True if commands go elsewhere than before.
fn update_route(state: &mut ServerState) -> bool {
    let (group, relays) = (state.replication.group(), &mut state.forwarding.relays);
    let route = match group.leads() {
        true if state.conditions.contains(Conditions::NOT_SERVING) => Route::HereLater,
        true => Route::Here,
        false => match (group.reachable_leader(), &relays.route) {
            (Some((at, term)), Route::There(peer, known))
                if (&at.host, at.port, term) == (&peer.host, peer.port, *known) =>
            {
                return false;
            }
            (Some((at, term)), _) => {
                let (host, port) = (at.host.clone(), at.port);
                Route::There(Peer { host, port }, term)
            }
            (None, _) => Route::Nowhere,
        },
    };
    if route == relays.route {
        return false;
    }
    relays.route = route;
    relays.sent_scripts.clear();
    (relays.by_client.values_mut()).for_each(|relay| relay.retry_us = 0);
    // An old leader that is to exit waits for the end of these connections.
    state.forwarding.pool.drop_all(&mut state.calls);
    let watches = state.forwarding.watches.values_mut();
    for lease in watches.filter_map(|watch| watch.lease.take()) {
        state.calls.close(lease.call);
    }
    true
}

fn advance_client(state: &mut ServerState, now: Now, conn: ConnId) {
    let Some(mut relay) = state.forwarding.relays.by_client.remove(&conn) else {
        return;
    };
    let session = state.sessions.clients.take(conn);
    let mut session = session.expect("a relay ends with its session");
    let mut exchange = Exchange {
        cx: Relaying!(state),
        session: &mut session,
        relay: &mut relay,
        now,
    };
    exchange.receive();
    let is_refused = exchange.relay.lease.is_none() && dispatch(&mut exchange);
    if !relay.entries.is_empty() {
        let forwarding = &mut state.forwarding;
        if let Some(due_us) = due_us(&relay, now) {
            forwarding.has_retries = true;
            forwarding.next_us = forwarding.next_us.min(due_us);
        }
        forwarding.relays.by_client.insert(conn, relay);
    } else if !is_refused {
        (session.blocked, session.active_ms) = (None, now.mono_ms());
        if !session.query.is_empty() {
            session.is_held_up = true;
            state.sessions.clients.resume(conn);
        }
    }
    state.sessions.clients.put_with_output(session);
}

/// Decides about requests that are not under way. True if they are another member's and were refused: that session stays
/// blocked until the member closes it.
fn dispatch(exchange: &mut Exchange<'_>) -> bool {
    let Exchange {
        cx,
        session,
        relay,
        now,
    } = exchange;
    if relay.entries.is_empty() || session.is(alert::CLOSING) {
        return false;
    }
    let is_late = now.mono_us >= relay.deadline_us;
    let forwards = leader_gate::forwards(session);
    match &cx.forwarding.relays.route {
        Route::Here => take_back(session, relay),
        Route::HereLater if session.is(alert::FORWARDED) && !is_late => {}
        _ if session.is(alert::FORWARDED) => {
            relay.entries.clear();
            Note::Refused.write(&mut session.out);
            return true;
        }
        _ if !forwards && !leader_gate::waits(cx.replication, session) => take_back(session, relay),
        _ if is_late => {
            // Otherwise each command of a pipeline would wait in turn.
            pipeline::extend(&Batching!(cx), session, relay);
            let text = format!("MASTERDOWN {}", obstacle(cx.replication, relay));
            exchange.fail(usize::MAX, &text);
        }
        Route::There(peer, _) if forwards && now.mono_us >= relay.retry_us => {
            let peer = peer.clone();
            pipeline::extend(&Batching!(cx), session, relay);
            exchange.send(peer);
        }
        _ => {}
    }
    false
}

/// Why a relay has found no leader.
fn obstacle(replication: &Replication, relay: &Relay) -> alloc::string::String {
    let group = replication.group();
    match (group.leader(), group.obstacle()) {
        _ if group.leads() => "This server leads the group, but no majority confirms that".into(),
        (Some((leader, _)), _) => {
            let why = relay.obstacle.as_deref().unwrap_or("it does not answer");
            format!("The leader {leader} has not taken the command in time: {why}")
        }
        (None, Some(why)) => format!("The group has no leader: {why}"),
        (None, None) => "The group has no leader: it is electing one".into(),
    }
}

/// When a relay has to be looked at, even if nothing happens.
fn due_us(relay: &Relay, now: Now) -> Option<u64> {
    let retry_us = relay.lease.is_none().then_some(relay.retry_us);
    let times = [retry_us, relay.patience_us, Some(relay.deadline_us)];
    (times.into_iter().flatten())
        .filter(|at| *at > now.mono_us)
        .min()
}

/// Has the requests pass this server's gates again.
fn take_back(session: &mut Session, relay: &mut Relay) {
    let requests = relay.entries.iter().map(|e| &e.request.bytes()[..]);
    put_in_front(session, requests.collect::<Vec<_>>().concat());
    relay.entries.clear();
}

/// Puts requests in front of those that a session has buffered.
pub(super) fn put_in_front(session: &mut Session, mut requests: Vec<u8>) {
    requests.extend_from_slice(&session.query);
    session.query = requests;
    pipeline::forget_partial(session);
    // The session's CLIENT CACHING is used up. An invalidation too many does no harm.
    if let Some(mode) = &mut session.tracking {
        mode.caching = mode.opt_in;
    }
}
