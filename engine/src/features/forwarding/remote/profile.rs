//! Opens remote sessions, and gives them what their clients have set at their members.

use alloc::boxed::Box;

use crate::acl::Acl;
use crate::client::{Clients, Session, alert};
use crate::data::keyspace::Keyspace;
use crate::face::{ConnId, Listener, Now};
use crate::features::acl::permission;
use crate::features::forwarding::state::frames::{Opening, Profile};
use crate::features::forwarding::state::remotes::Remote;
use crate::features::recording::authors;

/// Adds the session of a client. It has the client's own ID, unless that is taken. It gets no messages yet unless its tunnel `is_ready`.
pub(crate) fn open(
    clients: &mut Clients,
    conn: ConnId,
    opening: Opening,
    is_ready: bool,
    now: Now,
) {
    let id = match clients.by_id(opening.id) {
        None if opening.id != 0 => opening.id,
        _ => clients.take_id(),
    };
    let (listener, peer, local) = (opening.listener, opening.peer, opening.local);
    let mut session = Session::new(id, conn, listener, peer, local, now);
    session.since_ms = now.mono_ms().saturating_sub(opening.age_ms);
    (session.forwards, session.needs_password) = (Some(false), true);
    session.alerts = alert::FORWARDED | alert::UNAUTHENTICATED;
    session.set(alert::FORWARDED_MEMCACHED, listener == Listener::Memcached);
    session.hears_from_leader = !is_ready;
    clients.add(session);
}

/// Applies a profile. False if it names a database that this server lacks.
pub(crate) fn apply(
    (acl, keyspace): (&Acl, &mut Keyspace),
    remote: &mut Remote,
    session: &mut Session,
    profile: Profile,
) -> bool {
    if profile.db >= keyspace.store.databases().len() {
        return false;
    }
    log_in(acl, remote, session, profile.user);
    (session.db, session.out.resp3) = (profile.db, profile.resp3);
    (session.no_touch, session.no_evict) = (profile.no_touch, profile.no_evict);
    (session.name, session.lib_name) = (profile.name, profile.lib_name);
    (session.lib_ver, session.fieldsets) = (profile.lib_ver, profile.fieldsets);
    authors::forget(&mut keyspace.effects, session.id);
    true
}

/// Makes the session this user's, if that is enabled here.
pub(crate) fn log_in(
    acl: &Acl,
    remote: &mut Remote,
    session: &mut Session,
    name: Option<Box<[u8]>>,
) {
    let user = name.as_deref().and_then(|name| acl.find_enabled(name));
    remote.unknown_user = name.filter(|_| user.is_none());
    if let Some(user) = user.filter(|user| *user != session.user) {
        if let Some(subscriptions) = &mut session.subscriptions {
            subscriptions.hand_over(session.user);
        }
        session.user = user;
    }
    session.authenticated = user.is_some();
    permission::update_session(acl, session);
}
