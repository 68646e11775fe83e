//! `REPLICAOF host port`. A replica journals nothing of its own, so in a transaction that writes it takes effect at the end.

use alloc::format;
use alloc::string::String;

use crate::client::{Session, alert};
use crate::data::error::{CommandError, Outcome};
use crate::executor::describe::ClientFacts;
use crate::executor::server_state::{Conditions, ServerState};
use crate::executor::table::flag;
use crate::face::{LogLevel, Now};

/// Makes this server a replica, now or when the session's transaction ends.
pub(crate) fn order(
    state: &mut ServerState,
    session: &Session,
    now: Now,
    (host, port): (String, u16),
) -> Outcome {
    if state.replication.following() || !is_in_writing_transaction(state, session) {
        follow(state, session, now, &host, port);
    } else if state.is(Conditions::ACKNOWLEDGED) {
        // The reply could not wait for replicas.
        return Err(CommandError::fixed(
            "ERR REPLICAOF not allowed in a transaction that writes while min-replicas-to-ack is set.",
        ));
    } else {
        state.suspended.next_primary = Some((host, port));
    }
    Ok(())
}

/// After a transaction is journalled: obeys its order, if it had one.
pub(crate) fn after_transaction(state: &mut ServerState, session: &Session, now: Now) {
    if let Some((host, port)) = state.suspended.next_primary.take() {
        follow(state, session, now, &host, port);
    }
}

/// As in Redis, a script does not write after the order.
pub(crate) fn is_replica_or_about_to_be(state: &ServerState) -> bool {
    state.is(Conditions::REPLICA) || state.suspended.next_primary.is_some()
}

fn is_in_writing_transaction(state: &ServerState, session: &Session) -> bool {
    let may_write = session.transaction_flags & (flag::WRITE | flag::MAY_REPLICATE) != 0;
    // (A read may have deleted an expired key.)
    session.is(alert::MULTI) && (may_write || state.keyspace.effects.has_collected())
}

fn follow(state: &mut ServerState, session: &Session, now: Now, host: &str, port: u16) {
    (state.replication).set_primary(now, &mut state.keyspace.journal, host, port);
    state.update_conditions();
    state.keyspace.effects.wanted = false;
    let client = ClientFacts!(state).describe(session, now);
    let text = format!("REPLICAOF {host}:{port} enabled (user request from '{client}')");
    state.log(LogLevel::Notice, text);
}
