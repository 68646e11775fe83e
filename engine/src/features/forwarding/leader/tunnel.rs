//! A member's connection to its leader: opens it, passes on its frames, and ends it.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::ToString;
use alloc::vec::Vec;
use bytes::BytesMut;

use super::{command_timeout_us, doubts, exchange, mirror};
use crate::client::{alert, limits};
use crate::config::Config;
use crate::executor::server_state::ServerState;
use crate::face::{ConnId, Now};
use crate::features::forwarding::state::frames::{self, Down, Up};
use crate::features::forwarding::state::relays::{Mirror, Relays, Route, Stage, Tunnel};
use crate::features::forwarding::subscribers;
use crate::features::memory::client_memory::Closing;
use crate::features::peers::state::calls::{Calls, Ended, Greeting};

/// The pause before the next tunnel to the same leader, in microseconds; and after a refusal, while no request waits.
const PAUSE_US: u64 = 10_000;
const IDLE_PAUSE_US: u64 = 1_000_000;

/// For how many microseconds either end of a tunnel may be silent.
pub(crate) fn silence_max_us(config: &Config) -> u64 {
    command_timeout_us(config).max(u64::from(config.group_timeout) * 5000)
}

/// How a tunnel has ended.
enum End {
    /// With the leader's word that it has executed no request without answering it.
    Bye,
    Lost(Ended),
}

/// Handles what has arrived, and sees to it that the tunnel leads to the leader. True if it has opened or ended.
pub(super) fn advance(state: &mut ServerState, now: Now) -> bool {
    let is_open = |state: &ServerState| {
        let tunnel = state.forwarding.relays.tunnel.as_ref();
        tunnel.is_some_and(Tunnel::is_open)
    };
    let was_open = is_open(state);
    let end = receive(state, now).err().or_else(|| watch(state, now));
    let has_ended = end.map(|end| on_end(state, now, end)).is_some();
    open(state, now);
    has_ended || was_open != is_open(state)
}

fn open(state: &mut ServerState, now: Now) {
    let relays = &mut state.forwarding.relays;
    let (Route::There(peer, _), None) = (&relays.route, &relays.tunnel) else {
        return;
    };
    let idles = relays.is_refused && relays.by_client.is_empty();
    if relays.is_leaving || now.mono_us < relays.retry_us + u64::from(idles) * IDLE_PAUSE_US {
        return;
    }
    let mut greeting = Greeting::of_node(&state.config);
    greeting.demand(&[b"GROUP", b"TUNNEL", relays.origin.to_string().as_bytes()]);
    relays.tunnel = Some(Tunnel {
        call: state.calls.open_stream(peer.clone(), greeting),
        route: relays.route.clone(),
        committed: None,
        history: Vec::new(),
        welcomed_at: 0,
        is_ready: false,
        progress: 0,
        may_refuse: None,
        is_ending: false,
        heard_us: now.mono_us,
        sent_us: now.mono_us,
        received: BytesMut::new(),
        unsent: Vec::new(),
        mirrors: BTreeMap::new(),
        by_handle: BTreeMap::new(),
        next_handle: 0,
    });
    for conn in state.sessions.clients.conns() {
        mirror::update(state, now, conn);
    }
    let relays = &mut state.forwarding.relays;
    let question = doubts::question(relays);
    let tunnel = relays.tunnel.as_mut().expect("it was just opened");
    let (history, heard) = &relays.heard;
    tunnel.send(&Up::Ready(*heard), history);
    tunnel.is_ready = true;
    if let Some(question) = question {
        tunnel.send(&Up::Ask(question), &relays.history_in_doubt);
    }
}

/// Keeps the tunnel alive, and has one ended that leads to a former leader. That may still owe replies.
fn watch(state: &mut ServerState, now: Now) -> Option<End> {
    let (relays, settings) = (
        &mut state.forwarding.relays,
        state.replication.group().settings(),
    );
    let tunnel = relays.tunnel.as_mut()?;
    let is_current = tunnel.route == relays.route;
    let patience_us = match is_current {
        true => silence_max_us(&state.config),
        false => settings.timeout_us(),
    };
    let must_end = relays.is_leaving || !is_current && relays.route != Route::Nowhere;
    let owes_nothing = tunnel.committed.is_none() || relays.route == Route::Here;
    if now.mono_us >= tunnel.heard_us + patience_us || must_end && owes_nothing {
        return Some(End::Lost(Ended::Broken("it does not answer".into())));
    }
    if must_end && !core::mem::replace(&mut tunnel.is_ending, true) {
        tunnel.send(&Up::Leave, b"");
    } else if now.mono_us >= tunnel.sent_us + settings.heartbeat_us() && tunnel.unsent.is_empty() {
        tunnel.send(&Up::Heartbeat, b"");
    }
    None
}

/// Sends the frames of this turn.
pub(crate) fn flush(relays: &mut Relays, calls: &mut Calls, now: Now) {
    if let Some(tunnel) = relays.tunnel.as_mut().filter(|it| !it.unsent.is_empty()) {
        tunnel.sent_us = now.mono_us;
        let next = Vec::with_capacity(tunnel.unsent.len().min(4096));
        let frames = core::mem::replace(&mut tunnel.unsent, next);
        calls.send_encoded(tunnel.call, frames.into());
    }
}

fn receive(state: &mut ServerState, now: Now) -> Result<(), End> {
    let Some(tunnel) = &mut state.forwarding.relays.tunnel else {
        return Ok(());
    };
    let (arrived, ended) = state.calls.take_stream(tunnel.call);
    if !arrived.is_empty() {
        tunnel.heard_us = now.mono_us;
        let mut received = core::mem::take(&mut tunnel.received);
        received.unsplit(arrived);
        let mut rest = &received[..];
        let invalid = |_| End::Lost(Ended::Broken("its reply is not valid".into()));
        while let Some((head, tail)) = frames::read(&mut rest).map_err(invalid)? {
            on_frame(state, now, head, tail)?;
        }
        let kept = received.split_off(received.len() - rest.len());
        if let Some(tunnel) = state.forwarding.relays.tunnel.as_mut() {
            tunnel.received = if kept.is_empty() {
                BytesMut::new()
            } else {
                kept
            };
        }
    }
    ended.map_or(Ok(()), |ended| Err(End::Lost(ended)))
}

fn on_frame(state: &mut ServerState, now: Now, head: Down, tail: &[u8]) -> Result<(), End> {
    let relays = &mut state.forwarding.relays;
    let tunnel = relays.tunnel.as_mut().expect("it has brought the frame");
    match head {
        Down::Reply(handle)
        | Down::Messages(handle)
        | Down::Part(handle)
        | Down::Blocked(handle, _)
        | Down::Closed(handle) => _ = on_frame_for_client(state, now, handle, head, tail),
        Down::Welcome(committed) => {
            (tunnel.committed, tunnel.welcomed_at) = (Some(committed), committed);
            (relays.obstacle, relays.is_refused) = (None, false);
            mirror::invalidate_caches(state);
        }
        Down::Progress(committed) => {
            tunnel.committed = tunnel.committed.and(Some(committed));
            tunnel.progress += 1;
            relays.heard.0.clone_from(&tunnel.history);
            relays.heard.1 = committed;
            relays.late_subscribers.clear();
        }
        Down::Receipts { known_from } => doubts::resolve(state, now, tail, known_from),
        Down::Bye {
            has_lost_reply: false,
        } => return Err(End::Bye),
        Down::Bye { .. } => return Err(End::Lost(Ended::Broken("it does not serve".into()))),
        Down::MayRefuse(may_refuse) => tunnel.may_refuse = may_refuse,
        Down::History => tunnel.history = tail.into(),
        Down::Heartbeat => {}
    }
    Ok(())
}

/// `None` if the client has left.
fn on_frame_for_client(
    state: &mut ServerState,
    now: Now,
    handle: u64,
    head: Down,
    tail: &[u8],
) -> Option<()> {
    let tunnel = state.forwarding.relays.tunnel.as_mut()?;
    let conn = *tunnel.by_handle.get(&handle)?;
    let Mirror {
        parts,
        listens,
        output_at,
        ..
    } = tunnel.mirrors.get_mut(&conn)?;
    match head {
        // The client has sent RESET in this turn, and its session at the leader is about to end.
        Down::Messages(_)
            if mirror::has_stopped_listening(state.sessions.clients.get(conn)?, *listens) =>
        {
            parts.clear()
        }
        Down::Part(_) => parts.extend_from_slice(tail),
        Down::Blocked(_, left_us) => {
            exchange::with(state, now, conn, |it| it.on_blocked(tail, left_us))?;
        }
        Down::Closed(_) => {
            tunnel.close(conn);
            subscribers::close_client(&mut state.sessions.clients, conn);
        }
        _ => {
            *output_at = Some(tunnel.progress);
            let parts = core::mem::take(parts);
            deliver(
                state,
                now,
                conn,
                matches!(head, Down::Reply(_)),
                (parts, tail),
            )?;
        }
    }
    Some(())
}

/// Gives a client a reply or messages, of which `tail` is the end.
fn deliver(
    state: &mut ServerState,
    now: Now,
    conn: ConnId,
    is_reply: bool,
    (mut whole, tail): (Vec<u8>, &[u8]),
) -> Option<()> {
    let bytes = match whole.is_empty() {
        true => exchange::Received::Short(tail),
        false => {
            whole.extend_from_slice(tail);
            exchange::Received::Long(whole.into())
        }
    };
    match is_reply {
        true => exchange::with(state, now, conn, |it| it.on_reply(bytes))?,
        false => {
            let session = state.sessions.clients.get_mut(conn)?;
            if !session.is(alert::CLOSING) {
                bytes.write(&mut session.out);
                session.muted_from = session.out.position();
            }
        }
    }
    match limits::overrun(state.sessions.clients.get_mut(conn)?, &state.config, now) {
        true => Closing!(state).close_for_output(conn, now),
        false => state.sessions.clients.queue_output(conn),
    }
    Some(())
}

fn on_end(state: &mut ServerState, now: Now, end: End) {
    let relays = &mut state.forwarding.relays;
    let tunnel = relays.tunnel.take().expect("only a tunnel ends");
    state.calls.close(tunnel.call);
    relays.sent_scripts.clear();
    if doubts::question(relays).is_none() {
        relays.history_in_doubt = tunnel.history;
    }
    // Nobody can tell which messages these have had.
    let ahead = (tunnel.mirrors.iter()).filter(|(_, it)| it.output_at == Some(tunnel.progress));
    subscribers::close(&mut state.sessions.clients, ahead.map(|(conn, _)| *conn));
    let deadline_us = now.mono_us + command_timeout_us(&state.config);
    for relay in relays.by_client.values_mut() {
        let Stage::UnderWay { since } = relay.stage else {
            continue;
        };
        let since = tunnel
            .committed
            .filter(|_| relay.is_blocked)
            .unwrap_or(since);
        relay.stage = match end {
            End::Lost(_) if relay.receipts() > 0 => Stage::InDoubt { since },
            _ => Stage::Waiting,
        };
        if relay.is_blocked || relay.stage != Stage::Waiting {
            relay.deadline_us = deadline_us;
        }
        (relay.replies, relay.early_error, relay.is_blocked) = (0, None, false);
    }
    if tunnel.route == relays.route {
        relays.retry_us = now.mono_us + PAUSE_US;
        match end {
            End::Lost(Ended::Refused(why)) if !why.starts_with("LOADING ") => {
                relays.is_refused = !why.starts_with("TRYAGAIN ");
                relays.obstacle = Some(why);
                fail_refused(state, now);
            }
            End::Lost(Ended::Refused(why) | Ended::Broken(why) | Ended::Unreachable(why)) => {
                relays.obstacle = Some(why);
            }
            End::Bye => relays.obstacle = Some("it does not serve".into()),
        }
    }
    if tunnel.committed.is_some() {
        mirror::invalidate_caches(state);
    }
}

/// Answers the requests that have waited for a tunnel, if the leader has refused that.
fn fail_refused(state: &mut ServerState, now: Now) {
    let relays = &state.forwarding.relays;
    let Some(why) = relays.obstacle.as_ref().filter(|_| relays.is_refused) else {
        return;
    };
    let text = match why.starts_with("NOPERM ") {
        true => why.clone(),
        false => format!("ERR The leader refuses forwarded commands: {why}"),
    };
    for conn in Vec::from_iter(relays.by_client.keys().copied()) {
        exchange::with(state, now, conn, |exchange| exchange.refuse(&text));
    }
}
