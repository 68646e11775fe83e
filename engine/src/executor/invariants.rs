//! What holds between two events, for all parts of the engine. For tests and the simulator.

use super::server_state::ServerState;
use crate::client::{Session, alert, check_indexes};
use smallvec::SmallVec;

/// Checks everything that takes little time: not the data, and not the cluster's slots.
///
/// # Panics
/// An invariant does not hold.
pub(crate) fn check(state: &ServerState) {
    let (sessions, keyspace) = (&state.sessions, &state.keyspace);
    sessions.clients.invariants();
    // The simulator calls this after each turn, and a slice is much faster to go through than the clients' tree.
    let clients: SmallVec<&Session, 32> = sessions.clients.iter().collect();
    keyspace.check_notices();
    keyspace.watches.waits.invariants();
    // A transaction whose client has left keeps the session, and all that it holds.
    let gone = (state.suspended.transaction.iter()).filter_map(|t| t.gone.as_deref());
    let all = clients.iter().copied().chain(gone);
    check_indexes(all, &keyspace.watches, &sessions.channels);
    keyspace.journal.invariants();
    state.replication.invariants(&keyspace.journal);
    state.persistence.invariants(&keyspace.journal);
    state.forwarding.invariants();
    state.pool.hit_ratios.invariants();
    sessions.check_queues(&clients);
    super::locks::invariants(&state.locks, &state.long, &state.sessions, &state.suspended);
    check_roles(state, &clients);
    crate::features::long_commands::invariants(
        &state.keyspace,
        &state.locks,
        &state.long,
        &clients,
        &state.suspended,
    );
    for (condition, holds) in state.derived_conditions() {
        assert_eq!(state.is(condition), holds, "condition {condition:?}");
    }
    assert!(state.running.waiting.is_none());
    assert!(!keyspace.effects.is_open() || state.suspended.owns_data());
}

/// Checks the lists of monitors and replicas.
fn check_roles(state: &ServerState, clients: &[&Session]) {
    for session in clients {
        let monitors = state.sessions.monitors.contains(&session.conn);
        assert_eq!(monitors, session.is(alert::MONITORS));
        // (During DEBUG RELOAD replication stands still, and does not close what it has dropped.)
        if session.is(alert::REPLICA) && !session.is(alert::CLOSING) && !state.debug.reloading {
            assert!(state.replication.is_replica(session.conn));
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
            let session = engine.state.sessions.clients.get_mut(conn()).unwrap();
            let mut own = session.subscriptions.clone().unwrap();
            engine.state.sessions.channels.forget(conn(), &mut own);
        });
    }

    #[test]
    #[should_panic(expected = "blocked on keys")]
    fn lost_waits_are_found() {
        broken("BLPOP a 0", |engine| {
            engine.state.keyspace.watches.waits = Waits::default();
        });
    }

    #[test]
    #[should_panic(expected = "condition")]
    fn stale_conditions_are_found() {
        broken("PING", |engine| engine.state.config.maxmemory = 1);
    }
}
