//! In a group: a member passes its clients on to the leader, over one connection, the [`tunnel`].
//!
//! Each client has a session at the leader, too (`mirror`), which executes all that concerns the data or other clients. The member
//! keeps the client's own session, and executes what concerns only that or this process. So it can open the client anew at
//! another leader.
//!
//! A client's command and those behind it in its pipeline (`pipeline`) become a relay, which is sent as one batch (`exchange`).
//! If the tunnel ends before the replies, the next leader's receipts say what was executed (`doubts`), and the rest is sent again.
//! If this server comes to serve, the requests go back in front of what the client has sent since.

mod doubts;
mod exchange;
mod info;
mod memcached;
mod mirror;
mod pipeline;
mod scripts;
#[cfg(test)]
mod tests;
pub(crate) mod tunnel;
mod watches;

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::state::relays::{Entry, Relay, Relays, Route, Stage, Tunnel};
use super::subscribers;
use crate::client::{Pending, Session, alert};
use crate::config::Config;
use crate::executor::delivery::Delivery;
use crate::executor::request::put_in_front;
use crate::executor::server_state::{Conditions, ServerState};
use crate::face::{ConnId, Now};
use crate::features::group::gate as leader_gate;
use crate::features::group::gate::Membership;
use crate::features::peers::state::calls::Peer;
use crate::features::tracking;
use crate::memcached::Frame;
use crate::replication::Replication;
use exchange::Exchange;
use pipeline::Batching;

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

fn open(state: &mut ServerState, session: &mut Session, now: Now, entry: Entry) {
    let relay = Relay {
        entries: VecDeque::from([entry]),
        stage: Stage::Waiting,
        number: 0,
        replies: 0,
        early_error: None,
        is_blocked: false,
        since_us: now.mono_us,
        deadline_us: now.mono_us + command_timeout_us(&state.config),
    };
    session.begin_pending(Pending::Forwarded);
    (state.forwarding.relays.by_client).insert(session.conn, Box::new(relay));
    state.forwarding.new.push(session.conn);
}

fn command_timeout_us(config: &Config) -> u64 {
    u64::from(config.group_command_timeout) * 1000
}

/// Follows the leader, passes on what it has sent, and sends it what is new.
pub(crate) fn advance(state: &mut ServerState, now: Now, woken: &[ConnId]) {
    let has_moved = update_route(state) | update_patience(state, now);
    stop_hearing_here(state);
    let has_news = tunnel::advance(state, now);
    begin_hearing_here(state, now);
    for conn in core::mem::take(&mut state.forwarding.relays.changed) {
        mirror::update(state, now, conn);
    }
    if has_moved || has_news {
        doubts::resolve_here(state, now);
    }
    let forwarding = &mut state.forwarding;
    let mut clients = core::mem::take(&mut forwarding.new);
    forwarding.pool.drop_ended(&mut state.calls, woken);
    if has_moved || has_news || now.mono_us >= forwarding.next_us {
        forwarding.pool.drop_idle(&mut state.calls, now);
        (forwarding.next_us, forwarding.has_retries) = (now.mono_us + PERIOD_US, false);
        if forwarding.relays.route != Route::Nowhere {
            forwarding.receipts.drop_old(now);
        }
        // The oldest first, as they would have been served.
        let relays = forwarding.relays.by_client.iter();
        let relays = relays.filter(|(_, relay)| !matches!(relay.stage, Stage::UnderWay { .. }));
        let mut all: Vec<_> = relays.map(|(conn, r)| (r.since_us, *conn)).collect();
        all.sort_unstable();
        clients = all.into_iter().map(|(_, conn)| conn).collect();
    }
    for conn in clients {
        exchange::with(state, now, conn, dispatch);
    }
    let forwarding = &mut state.forwarding;
    let retry_us = Some(forwarding.relays.retry_us).filter(|at| *at > now.mono_us);
    for due_us in retry_us
        .into_iter()
        .chain(forwarding.remotes.gathers_until_us)
    {
        forwarding.look_again_at(due_us);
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
    (relays.retry_us, relays.obstacle, relays.is_refused) = (0, None, false);
    true
}

/// When this server leads, and the last leader has no more messages for its clients: gives them the rest.
fn begin_hearing_here(state: &mut ServerState, now: Now) {
    let relays = &mut state.forwarding.relays;
    if relays.hears_here || !relays.route.is_here() || relays.tunnel.is_some() {
        return;
    }
    relays.hears_here = true;
    let (history, since) = relays.heard.clone();
    let late = core::mem::take(&mut relays.late_subscribers);
    let own = (state.sessions.clients.conns().into_iter()).filter(|conn| !conn.is_remote());
    let sessions = own.map(|conn| (conn, late.contains(&conn)));
    subscribers::catch_up(state, now, sessions, (&history, since));
    mirror::invalidate_caches(state);
}

/// When this server has ceased to lead: its clients get their messages from the next leader.
fn stop_hearing_here(state: &mut ServerState) {
    let relays = &mut state.forwarding.relays;
    if !relays.hears_here || relays.route.is_here() {
        return;
    }
    relays.hears_here = false;
    let released = state.sessions.batches.released();
    if released > 0 {
        let history = state.replication.ids().current();
        relays.heard = (history.as_str().into(), released);
    }
    for conn in state.sessions.clients.conns() {
        if let Some(session) = (state.sessions.clients.get_mut(conn)).filter(|_| !conn.is_remote())
        {
            session.hears_from_leader = mirror::is_to_hear_from_leader(relays, session);
        }
    }
    mirror::invalidate_caches(state);
}

/// True if this server has just ceased to expect a leader.
fn update_patience(state: &mut ServerState, now: Now) -> bool {
    let relays = &mut state.forwarding.relays;
    let is_served = matches!(relays.route, Route::Here | Route::There(..));
    relays.unserved_us = (!is_served).then(|| relays.unserved_us.unwrap_or(now.mono_us));
    let timeout_us = command_timeout_us(&state.config);
    let expects = (relays.unserved_us).is_some_and(|us| now.mono_us < us + timeout_us);
    core::mem::replace(&mut relays.expects_leader, expects) && !expects
}

/// Decides about requests that are not under way.
fn dispatch(exchange: &mut Exchange<'_>) {
    let is_info = exchange.is_info();
    let Exchange {
        state,
        session,
        relay,
        now,
    } = exchange;
    let is_late = now.mono_us >= relay.deadline_us;
    let (relays, forwards) = (&state.forwarding.relays, leader_gate::forwards(session));
    let is_confirmed = !state.group.settings.logins.is_unconfirmed(session.conn);
    match relay.stage {
        _ if session.is(alert::CLOSING) => return,
        Stage::UnderWay { .. } => return,
        Stage::InDoubt { .. } if is_late => return exchange.give_up(),
        Stage::InDoubt { .. } => {}
        Stage::Waiting if relays.route == Route::Here => return take_back(session, relay),
        Stage::Waiting if !forwards && !leader_gate::waits(&state.replication, session) => {
            return take_back(session, relay);
        }
        Stage::Waiting
            if forwards && is_confirmed && relays.tunnel.as_ref().is_some_and(Tunnel::is_open) =>
        {
            pipeline::extend(&Batching!(state), session, relay);
            return exchange.send();
        }
        // Monitoring does not wait for a leader.
        Stage::Waiting if is_info && !leader_gate::asks_where_to_write(session) => {
            state.forwarding.look_again_at(0);
            return exchange.answer_info(b"");
        }
        Stage::Waiting if pipeline::is_for_this_server(&Membership!(state), session, relay) => {
            return take_back(session, relay);
        }
        Stage::Waiting if is_late => {
            // Otherwise each command of a pipeline would wait in turn.
            pipeline::extend(&Batching!(state), session, relay);
            let text = format!("MASTERDOWN {}", obstacle(&state.replication, relays));
            return exchange.fail(usize::MAX, &text);
        }
        Stage::Waiting => {}
    }
    state.forwarding.look_again_at(relay.deadline_us);
}

/// Why a relay has found no leader.
fn obstacle(replication: &Replication, relays: &Relays) -> String {
    let group = replication.group();
    match (group.leader(), group.obstacle()) {
        _ if group.leads() => "This server leads the group, but no majority confirms that".into(),
        (Some((leader, _)), _) => {
            let why = relays.obstacle.as_deref().unwrap_or("it does not answer");
            format!("The leader {leader} has not taken the command in time: {why}")
        }
        (None, Some(why)) => format!("The group has no leader: {why}"),
        (None, None) => "The group has no leader: it is electing one".into(),
    }
}

/// Has the requests pass this server's gates again.
fn take_back(session: &mut Session, relay: &mut Relay) {
    let requests = relay.entries.iter().map(|e| &e.request.bytes()[..]);
    put_in_front(session, requests.collect::<Vec<_>>().concat());
    relay.entries.clear();
}
