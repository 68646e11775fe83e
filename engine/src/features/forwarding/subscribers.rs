//! In a group: gives subscribers the [messages](crate::features::pubsub::state) that they have missed while no leader knew them.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use crate::client::{Clients, alert};
use crate::executor::delivery::Delivery;
use crate::executor::server_state::ServerState;
use crate::face::{ConnId, Now};
use crate::features::group::gate::hears_whole_group;
use crate::features::pubsub::{self, state as batches};

/// At the leader: these sessions have had the messages up to the offset `since` of a replication history. They get the later ones,
/// and from now on those that are published.
///
/// Those for which that cannot be done are closed, which is how Redis's clients learn of a gap. So is a session that is marked
/// *late*, if there is a message for it: it has subscribed at some time after `since`.
pub(super) fn catch_up(
    state: &mut ServerState,
    now: Now,
    sessions: impl IntoIterator<Item = (ConnId, bool)>,
    (history, since): (&[u8], u64),
) {
    let mut subscribers = BTreeMap::new();
    for (conn, is_late) in sessions {
        let Some(session) = state.sessions.clients.get_mut(conn) else {
            continue;
        };
        if core::mem::take(&mut session.hears_from_leader) && hears_whole_group(session) {
            subscribers.insert(conn, is_late.then_some(session.out.position()));
        }
    }
    if subscribers.is_empty() {
        return;
    }
    let receipts = &state.forwarding.receipts;
    let mut missed = receipts.messages(state.replication.ids(), history, since);
    if let Some(missed) = &mut missed {
        missed.extend(state.sessions.batches.unjournalled());
    }
    let Some(messages) = missed.as_deref().and_then(batches::read) else {
        let clients = &mut state.sessions.clients;
        return (subscribers.into_keys()).for_each(|conn| close_client(clients, conn));
    };
    for message in messages {
        let is_meant = |conn| subscribers.contains_key(&conn);
        pubsub::deliver_again(&mut Delivery!(state), now, message, is_meant);
    }
    state.sessions.batches.note_late(&state.keyspace.journal);
    let clients = &mut state.sessions.clients;
    for (conn, position) in subscribers {
        if let Some((session, position)) = clients.get_mut(conn).zip(position)
            && session.out.position() > position
        {
            session.out.truncate(position);
            close_client(clients, conn);
        }
    }
}

/// Closes those of these clients that get messages from the leader: they may lack some, or would get some twice.
pub(super) fn close(clients: &mut Clients, conns: impl IntoIterator<Item = ConnId>) {
    let listens = |conn: &ConnId| {
        (clients.get(*conn)).is_some_and(|it| it.hears_from_leader && hears_whole_group(it))
    };
    for conn in Vec::from_iter(conns.into_iter().filter(listens)) {
        close_client(clients, conn);
    }
}

/// Closes a client when it has got the output that it has so far.
pub(super) fn close_client(clients: &mut Clients, conn: ConnId) {
    match clients.get_mut(conn) {
        Some(session) if session.out.pending() > 0 => session.set(alert::CLOSING, true),
        _ => clients.doom(conn),
    }
}
