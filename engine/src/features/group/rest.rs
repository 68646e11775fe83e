//! In a group, a long script or transaction rests now and then, so that the turn ends and the members hear from each
//! other. Otherwise they would take this server for gone. Clients go on waiting, and nobody sees the data meanwhile.

use alloc::boxed::Box;

use crate::client::{Blocked, Session};
use crate::executor::server_state::{Conditions, ServerState};
use crate::executor::table::{Command, Properties, flag};

/// How often a long script or transaction rests within one heartbeat.
const RESTS_PER_HEARTBEAT: u64 = 10;

/// For how many microseconds scripts and transactions may keep a turn.
pub(crate) fn period_us(state: &ServerState) -> u64 {
    state.replication.group().settings().heartbeat_us() / RESTS_PER_HEARTBEAT
}

/// Lets the running transaction, which is this session's, rest until the next turn.
pub(crate) fn begin_for_transaction(state: &mut ServerState, session: &mut Session) {
    state.suspended.transaction_rests = true;
    state.set(Conditions::YIELDED_FOR_HEARTBEAT, true);
    session.blocked = Some(Box::new(Blocked::Script));
}

/// A turn begins: a transaction that rests goes on.
#[cold]
pub(crate) fn end_for_transaction(state: &mut ServerState) {
    if core::mem::take(&mut state.suspended.transaction_rests)
        && let Some(transaction) = &mut state.suspended.transaction
        && let Some(session) =
            (transaction.gone.as_deref_mut()).or(state.sessions.clients.get_mut(transaction.conn))
    {
        session.blocked = None;
    }
}

/// Whether a command has to wait for the end of the resting script or transaction.
#[cold]
pub(crate) fn must_wait(state: &ServerState, command: &Command) -> bool {
    let suspended = &state.suspended;
    suspended.owns_data()
        && suspended.busy().is_none()
        && suspended.interleaving.is_none()
        && !(command.is(flag::ALLOW_SUSPENDED) || command.has(Properties::FROM_REPLICA))
}

/// Wakes the commands that [wait](must_wait) when the script or transaction has ended, or has run so long that they get BUSY.
pub(crate) fn release_waiting(state: &mut ServerState) {
    if state.is(Conditions::YIELDED_FOR_HEARTBEAT)
        && (!state.suspended.owns_data() || state.suspended.busy().is_some())
    {
        state.set(Conditions::YIELDED_FOR_HEARTBEAT, false);
        state.retry_waiting_commands();
    }
}
