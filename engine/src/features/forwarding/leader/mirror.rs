//! Keeps a client's session at the leader like its own. The leader's session gets the client's messages and invalidations.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use crate::acl::Acl;
use crate::client::{Clients, Scope, Session, alert};
use crate::executor::server_state::ServerState;
use crate::face::{ConnId, Now};
use crate::features::forwarding::state::Forwarding;
use crate::features::forwarding::state::frames::{Opening, Profile, Up};
use crate::features::forwarding::state::relays::{Mirror, Tunnel};
use crate::features::group::gate as leader_gate;
use crate::features::group::state::announced;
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
    if !state.group.settings.logins.is_unconfirmed(conn) {
        update_session(&mut state.forwarding, &state.acl, session, now);
    }
}

/// [`update`] for a session that is taken out.
pub(super) fn update_session(
    forwarding: &mut Forwarding,
    acl: &Acl,
    session: &mut Session,
    now: Now,
) {
    let (conn, watches) = (session.conn, forwarding.is_watching(session.conn));
    let relays = &mut forwarding.relays;
    let is_passed_on = leader_gate::forwards(session) && !relays.route.is_here();
    session.hears_from_leader = is_passed_on && !session.is(alert::READONLY);
    let Some(tunnel) = relays.tunnel.as_mut().filter(|tunnel| !tunnel.is_ending) else {
        return;
    };
    match tunnel.mirrors.get_mut(&conn) {
        _ if !is_passed_on => tunnel.close(conn),
        Some(mirror) if mirror.listens == Some(listens(session)) => {
            let handle = mirror.handle;
            let unwatches = mirror.watches && !watches;
            mirror.watches &= watches;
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
            open(tunnel, acl, session, now);
        }
    }
}

/// Whether the client's session at the leader is to have subscriptions, and to track keys.
pub(super) fn listens(session: &Session) -> (bool, bool) {
    let hears = session.hears_from_leader;
    (
        hears && session.is(alert::SUBSCRIBED),
        hears && session.tracking.is_some(),
    )
}

/// Whether a client has ended its subscriptions or its tracking, although its session at the leader still `listens`.
pub(super) fn has_stopped_listening(session: &Session, listens: Option<(bool, bool)>) -> bool {
    let (subscribes, tracks) = listens.unwrap_or_default();
    subscribes && !session.is(alert::SUBSCRIBED) || tracks && session.tracking.is_none()
}

fn open(tunnel: &mut Tunnel, acl: &Acl, session: &Session, now: Now) {
    let (handle, profile) = (tunnel.next_handle, Profile::of(acl, session));
    tunnel.next_handle += 1;
    let opening = Opening {
        id: session.id,
        age_ms: now.mono_ms().saturating_sub(session.since_ms),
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
    }
    let mirror = Mirror {
        handle,
        profile,
        listens: Some(listens(session)),
        watches: false,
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

/// Closes a client when it has got the output that it has so far.
pub(super) fn close_client(clients: &mut Clients, conn: ConnId) {
    match clients.get_mut(conn) {
        Some(session) if session.out.pending() > 0 => session.set(alert::CLOSING, true),
        _ => clients.doom(conn),
    }
}

/// Closes the subscribers that may have missed messages. That is how Redis's clients learn of a gap.
pub(super) fn close_subscribers(clients: &mut Clients) {
    let is_of_leader = |(scope, name)| !announced::is_own_channel(scope, name);
    let subscribers = (clients.iter())
        .filter(|session| session.hears_from_leader && subscriptions(session).any(is_of_leader));
    for conn in Vec::from_iter(subscribers.map(|session| session.conn)) {
        close_client(clients, conn);
    }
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
