//! Keeps a client's session at the leader like its own. The leader's session gets the client's messages and invalidations.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use crate::acl::Acl;
use crate::client::{Scope, Session, alert};
use crate::executor::server_state::ServerState;
use crate::face::{ConnId, Now};
use crate::features::forwarding::state::frames::{Opening, Profile, Up};
use crate::features::forwarding::state::relays::{Mirror, Relays, Tunnel, Watches};
use crate::features::forwarding::subscribers::close_client;
use crate::features::group::gate::{self as leader_gate, hears_whole_group};
use crate::features::tracking;

/// Tells the leader what has changed about a client.
pub(super) fn update(state: &mut ServerState, now: Now, conn: ConnId) {
    let Some(session) = state
        .sessions
        .clients
        .get_mut(conn)
        .filter(|_| !conn.is_remote())
    else {
        return;
    };
    if state.replication.is_server(conn) {
        session.forwards = Some(false);
    }
    if !state.group.settings.logins.is_unconfirmed(conn)
        && !update_session(&mut state.forwarding.relays, &state.acl, session, now)
    {
        close_client(&mut state.sessions.clients, conn);
    }
}

pub(super) fn is_to_hear_from_leader(relays: &Relays, session: &Session) -> bool {
    leader_gate::forwards(session) && !relays.hears_here && !session.is(alert::READONLY)
}

/// [`update`] for a session that is taken out. False if the client is to be closed, since it may miss messages.
#[must_use]
pub(super) fn update_session(
    relays: &mut Relays,
    acl: &Acl,
    session: &mut Session,
    now: Now,
) -> bool {
    let (conn, has_heard) = (session.conn, session.hears_from_leader);
    session.hears_from_leader = is_to_hear_from_leader(relays, session);
    let Some(tunnel) = relays.tunnel.as_mut().filter(|tunnel| !tunnel.is_ending) else {
        return true;
    };
    match tunnel.mirrors.get_mut(&conn) {
        _ if !leader_gate::forwards(session) => tunnel.close(conn),
        Some(mirror) if mirror.listens == Some(listens(session)) => {
            let handle = mirror.handle;
            let unwatches = mirror.watches != Watches::None && session.watched.is_empty();
            if unwatches {
                mirror.watches = Watches::None;
            }
            if !mirror.profile.is_of(acl, session) {
                mirror.profile = Profile::of(acl, session);
                let head = Up::Profile(handle, Box::new(mirror.profile.clone()));
                tunnel.send(&head, b"");
            }
            if unwatches {
                tunnel.send(&Up::Unwatch(handle), b"");
            }
        }
        _ if session.is(alert::CLOSING) => {}
        _ => {
            tunnel.close(conn);
            let is_late = relays.late_subscribers.contains(&conn);
            open(tunnel, acl, session, is_late, now);
            let listens = has_heard && session.hears_from_leader && hears_whole_group(session);
            return !(tunnel.is_ready && listens);
        }
    }
    true
}

/// The alerts by which a session gets messages.
const LISTENING: u32 = alert::SUBSCRIBED | alert::MONITORS;

/// Which of these the client's session at the leader is to have, and whether it is to track keys.
pub(super) fn listens(session: &Session) -> (u32, bool) {
    match session.hears_from_leader {
        true => (session.alerts & LISTENING, session.tracking.is_some()),
        false => (0, false),
    }
}

/// Whether a client has ended any of that, although its session at the leader still `listens`.
pub(super) fn has_stopped_listening(session: &Session, listens: Option<(u32, bool)>) -> bool {
    let (alerts, tracks) = listens.unwrap_or_default();
    alerts & !session.alerts != 0 || tracks && session.tracking.is_none()
}

fn open(tunnel: &mut Tunnel, acl: &Acl, session: &Session, is_late: bool, now: Now) {
    let (handle, profile) = (tunnel.next_handle, Profile::of(acl, session));
    tunnel.next_handle += 1;
    let opening = Opening {
        id: session.id,
        age_ms: now.mono_ms().saturating_sub(session.since_ms),
        is_late,
        listener: session.listener,
        peer: session.peer.clone(),
        local: session.local.clone(),
    };
    tunnel.send(&Up::Open(handle, Box::new(opening)), b"");
    tunnel.send(&Up::Profile(handle, Box::new(profile.clone())), b"");
    if session.hears_from_leader {
        for (scope, name) in subscriptions(session) {
            tunnel.send(&Up::Subscribed(handle, scope), name);
        }
        if let Some(mode) = &session.tracking {
            tunnel.send(&Up::Tracks(handle, mode.clone()), b"");
        }
        if session.is(alert::MONITORS) {
            tunnel.send(&Up::Monitors(handle), b"");
        }
    }
    let watches = match &session.watched[..] {
        [] => Watches::None,
        _ if tunnel.is_ready => Watches::Lost,
        all => {
            (all.iter()).for_each(|it| tunnel.send(&Up::Watches(handle, it.db), &it.key));
            Watches::Restored
        }
    };
    let mirror = Mirror {
        handle,
        profile,
        listens: Some(listens(session)),
        watches,
        output_at: None,
        parts: Vec::new(),
    };
    tunnel.mirrors.insert(session.conn, mirror);
    tunnel.by_handle.insert(handle, session.conn);
}

fn subscriptions(session: &Session) -> impl Iterator<Item = (Scope, &[u8])> {
    (session.subscriptions.iter()).flat_map(|all| {
        let of = |scope| all.names(scope).iter().map(move |name| (scope, &**name));
        Scope::ALL.into_iter().flat_map(of)
    })
}

/// No leader knows any more what the clients have read: they are told to empty their caches. Those whose invalidations go from
/// one member to another cannot be told, and are closed.
pub(super) fn invalidate_caches(state: &mut ServerState) {
    let clients = &mut state.sessions.clients;
    let own = || clients.iter().filter(|session| !session.conn.is_remote());
    let target =
        |session: &Session| Some(session.tracking.as_ref()?.redirect).filter(|id| *id != 0);
    let targets: BTreeSet<u64> = own().filter_map(target).collect();
    let is_split = |session: &&Session| {
        let listens = subscriptions(session).any(|it| it == (Scope::Channel, tracking::CHANNEL));
        target(session).is_some_and(|id| clients.by_id(id).is_none_or(ConnId::is_remote))
            || listens && !targets.contains(&session.id)
    };
    for conn in Vec::from_iter(own().filter(is_split).map(|session| session.conn)) {
        close_client(clients, conn);
    }
    state.keyspace.watches.tracking.touch_all();
}
