//! In a group, a long script or transaction rests now and then, so that the turn ends and the members hear from each
//! other. Otherwise they would take this server for gone. Clients go on waiting, and nobody sees the data meanwhile.

use alloc::boxed::Box;

use crate::client::{Blocked, Session};
use crate::executor::server_state::Conditions;
use crate::executor::state::sessions::Sessions;
use crate::executor::state::suspended::Suspended;
use crate::executor::table::{Command, Properties, flag};
use crate::replication::Replication;

/// How often a long script or transaction rests within one heartbeat.
const RESTS_PER_HEARTBEAT: u64 = 10;

/// For how many microseconds scripts and transactions may keep a turn.
pub(crate) fn period_us(replication: &Replication) -> u64 {
    replication.group().settings().heartbeat_us() / RESTS_PER_HEARTBEAT
}

/// Lets the running transaction, which is this session's, rest until the next turn.
pub(crate) fn begin_for_transaction(
    suspended: &mut Suspended,
    conditions: &mut Conditions,
    session: &mut Session,
) {
    suspended.transaction_rests = true;
    conditions.insert(Conditions::YIELDED_FOR_HEARTBEAT);
    session.blocked = Some(Box::new(Blocked::Script));
}

/// A turn begins: a transaction that rests goes on.
#[cold]
pub(crate) fn end_for_transaction(suspended: &mut Suspended, sessions: &mut Sessions) {
    if core::mem::take(&mut suspended.transaction_rests)
        && let Some(transaction) = &mut suspended.transaction
        && let Some(session) =
            (transaction.gone.as_deref_mut()).or(sessions.clients.get_mut(transaction.conn))
    {
        session.blocked = None;
    }
}

/// Whether a command has to wait for the end of the resting script or transaction.
#[cold]
pub(crate) fn must_wait(suspended: &Suspended, command: &Command) -> bool {
    suspended.owns_data()
        && suspended.busy().is_none()
        && suspended.interleaving.is_none()
        && !(command.is(flag::ALLOW_SUSPENDED) || command.has(Properties::FROM_REPLICA))
}

/// Ends the rest if the script or transaction has ended, or has run long enough that others get BUSY. True if the commands
/// that have waited are to be tried again.
pub(crate) fn end_if_over(suspended: &Suspended, conditions: &mut Conditions) -> bool {
    let is_over = conditions.contains(Conditions::YIELDED_FOR_HEARTBEAT)
        && (!suspended.owns_data() || suspended.busy().is_some());
    if is_over {
        conditions.remove(Conditions::YIELDED_FOR_HEARTBEAT);
    }
    is_over
}
