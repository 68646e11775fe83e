//! What holds between two events, for all parts of the engine. For tests and the simulator.

use super::parts::Parts;
use crate::client::{Blocked, alert, check_indexes};

impl Parts {
    /// Checks everything that takes little time: not the data, and not the cluster's slots.
    ///
    /// # Panics
    /// An invariant does not hold.
    pub fn quick_invariants(&self) {
        let (sessions, keyspace) = (&self.sessions, &self.keyspace);
        sessions.clients.invariants();
        keyspace.check_notices();
        keyspace.watches.waits.invariants();
        // A transaction whose client has left keeps the session, and all that it holds.
        let gone = (self.suspended.transaction.iter()).filter_map(|t| t.gone.as_deref());
        let all = sessions.clients.iter().chain(gone);
        check_indexes(all, &keyspace.watches, &sessions.channels);
        keyspace.journal.invariants();
        self.replication.invariants(&keyspace.journal);
        self.persistence.invariants(&keyspace.journal);
        self.forwarding.invariants();
        self.check_blocked();
        super::long::invariants(self);
        for (condition, holds) in self.derived_conditions() {
            assert_eq!(self.is(condition), holds, "condition {condition:#x}");
        }
        assert!(self.running.waiting.is_none());
        assert!(!keyspace.effects.is_open() || self.suspended.owns_data());
    }

    /// Checks the lists of sessions in a special state.
    fn check_blocked(&self) {
        for session in self.sessions.clients.iter() {
            let listed = self.sessions.blocked.iter().filter(|c| **c == session.conn);
            let blocked = session.blocked.as_deref();
            // (These are known to what they wait for.)
            let is_elsewhere = |why: &Blocked| {
                matches!(
                    why,
                    Blocked::Keys(_)
                        | Blocked::Script
                        | Blocked::Cluster
                        | Blocked::Forwarded
                        | Blocked::Steps
                )
            };
            let expected = blocked.is_some_and(|why| !is_elsewhere(why));
            assert_eq!(listed.count(), usize::from(expected), "{blocked:?}");
            let monitors = self.sessions.monitors.contains(&session.conn);
            assert_eq!(monitors, session.is(alert::MONITORS));
            // (During DEBUG RELOAD replication stands still, and does not close what it has dropped.)
            if session.is(alert::REPLICA)
                && !session.is(alert::CLOSING)
                && !self.debug.commands_held
            {
                assert!(self.replication.is_replica(session.conn));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::Engine;
    use crate::client::Waits;
    use crate::testing::{conn, engine, run};

    /// Runs a command, changes the engine's state behind its back, and checks it.
    fn broken(command: &str, change: impl FnOnce(&mut Engine)) {
        let mut engine = engine();
        run(&mut engine, command);
        engine.invariants();
        change(&mut engine);
        engine.invariants();
    }

    #[test]
    #[should_panic(expected = "subscriptions")]
    fn lost_subscriptions_are_found() {
        broken("SUBSCRIBE a", |engine| {
            let session = engine.parts.sessions.clients.get_mut(conn()).unwrap();
            let mut own = session.subscriptions.clone().unwrap();
            engine.parts.sessions.channels.forget(conn(), &mut own);
        });
    }

    #[test]
    #[should_panic(expected = "blocked on keys")]
    fn lost_waits_are_found() {
        broken("BLPOP a 0", |engine| {
            engine.parts.keyspace.watches.waits = Waits::default();
        });
    }

    #[test]
    #[should_panic(expected = "condition")]
    fn stale_conditions_are_found() {
        broken("PING", |engine| engine.parts.config.maxmemory = 1);
    }
}
