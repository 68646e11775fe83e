//! What holds for the clients between two events, when no session is taken out. For tests and the simulator.

use alloc::collections::BTreeMap;

use super::{Blocked, Channels, Clients, Scope, Session, Watches, alert};

impl Clients {
    /// Checks the sessions, and the queues that name them.
    ///
    /// # Panics
    /// An invariant does not hold.
    pub fn invariants(&self) {
        let mut weight = 0;
        for (index, session) in self.slots.iter().flat_map(|all| all.iter().enumerate()) {
            let Some(session) = session else { continue };
            assert_eq!(session.conn.index(), index, "a session in a wrong place");
            assert_eq!(self.by_id(session.id), Some(session.conn));
            assert!(session.multi.is_none() || session.is(alert::MULTI));
            let subscribed = (session.subscriptions.as_ref()).is_some_and(|own| !own.is_empty());
            assert_eq!(subscribed, session.is(alert::SUBSCRIBED));
            let queued = self
                .ready
                .iter()
                .flatten()
                .filter(|conn| **conn == session.conn);
            assert_eq!(queued.count(), usize::from(session.queued));
            weight += session.weight.bytes();
        }
        assert_eq!(self.weights.total(), weight, "memory of the clients");
        let waiting = self.awaiting_journal.iter().map(|(offset, _)| offset);
        assert!(waiting.is_sorted(), "replies wait out of order");
    }
}

/// Checks that the indexes of blocked clients, watched keys and subscriptions say the same as the sessions.
///
/// # Panics
/// They differ.
pub fn check_indexes<'a>(
    sessions: impl Iterator<Item = &'a Session>,
    watches: &Watches,
    channels: &Channels,
) {
    let (mut blocked, mut watchers, mut subscriptions) = (0, 0, 0);
    let mut watched = BTreeMap::new();
    for session in sessions {
        if let Some(Blocked::Keys(waiting)) = session.blocked.as_deref() {
            blocked += 1;
            watches.waits.check_waiting(session.conn, waiting);
        }
        watchers += usize::from(!session.watched.is_empty());
        for key in &session.watched {
            *watched.entry((key.db, &key.key)).or_insert(0) += 1;
        }
        for scope in Scope::ALL {
            let own = session.subscriptions.as_deref();
            for name in own.into_iter().flat_map(|own| own.names(scope)) {
                subscriptions += 1;
                let listeners = channels.all(scope).get(name);
                assert!(
                    listeners.is_some_and(|all| all.contains(&session.conn)),
                    "missing in the index of subscriptions"
                );
            }
        }
    }
    assert_eq!(watches.waits.len(), blocked, "clients blocked on keys");
    assert_eq!(watches.watchers(), watchers, "clients that watch keys");
    watches.check_counts(&watched);
    let listed = Scope::ALL.iter().flat_map(|&scope| channels.all(scope));
    let listed: usize = listed.map(|(_, listeners)| listeners.len()).sum();
    assert_eq!(listed, subscriptions, "subscriptions");
}
