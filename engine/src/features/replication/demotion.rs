//! `REPLICAOF host port`. A replica journals nothing of its own, so in a transaction that writes it takes effect at the end.

use alloc::format;
use alloc::string::String;

use crate::client::{Session, alert};
use crate::data::error::{CommandError, Outcome};
use crate::executor::describe::describe;
use crate::executor::server_state::{Conditions, Parts};
use crate::executor::table::flag;
use crate::face::{LogLevel, Now};

/// Makes this server a replica, now or when the session's transaction ends.
pub(crate) fn order(
    parts: &mut Parts,
    session: &Session,
    now: Now,
    (host, port): (String, u16),
) -> Outcome {
    if parts.replication.following() || !is_in_writing_transaction(parts, session) {
        follow(parts, session, now, &host, port);
    } else if parts.is(Conditions::ACKNOWLEDGED) {
        // The reply could not wait for replicas.
        return Err(CommandError::fixed(
            "ERR REPLICAOF not allowed in a transaction that writes while min-replicas-to-ack is set.",
        ));
    } else {
        parts.suspended.next_primary = Some((host, port));
    }
    Ok(())
}

/// After a transaction is journalled: obeys its order, if it had one.
pub(crate) fn after_transaction(parts: &mut Parts, session: &Session, now: Now) {
    if let Some((host, port)) = parts.suspended.next_primary.take() {
        follow(parts, session, now, &host, port);
    }
}

/// As in Redis, a script does not write after the order.
pub(crate) fn is_replica_or_about_to_be(parts: &Parts) -> bool {
    parts.is(Conditions::REPLICA) || parts.suspended.next_primary.is_some()
}

fn is_in_writing_transaction(parts: &Parts, session: &Session) -> bool {
    let may_write = session.transaction_flags & (flag::WRITE | flag::MAY_REPLICATE) != 0;
    // (A read may have deleted an expired key.)
    session.is(alert::MULTI) && (may_write || parts.keyspace.effects.has_collected())
}

fn follow(parts: &mut Parts, session: &Session, now: Now, host: &str, port: u16) {
    (parts.replication).set_primary(now, &mut parts.keyspace.journal, host, port);
    parts.update_conditions();
    parts.keyspace.effects.wanted = false;
    let client = describe(parts, session, now);
    let text = format!("REPLICAOF {host}:{port} enabled (user request from '{client}')");
    parts.log(LogLevel::Notice, text);
}
