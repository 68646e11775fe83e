//! Delays the reply to CONFIG SET, or to its transaction, until the change is in effect.

use crate::client::{Pending, Session};
use crate::executor::server_state::{Conditions, PendingWork, ServerState};
use crate::face::ConnId;

/// After EXEC: holds its reply back if the runtime has not yet confirmed a CONFIG SET in the transaction.
pub(crate) fn end_exec(state: &mut ServerState, session: &mut Session, start: u64) {
    if waits_for_runtime(&state.pending, session.conn) {
        session.out.suspend(start);
        session.begin_pending(Pending::ConfigSet);
    }
}

/// Whether a transaction's reply waits for the runtime, or for the append-only file.
pub fn waits_for_runtime(pending: &PendingWork, conn: ConnId) -> bool {
    let mut told = (pending.config_changes.iter()).chain(&pending.awaiting_first_base);
    told.any(|told| told.conn == Some(conn) && told.answered.is_some())
}

/// Whether `CONFIG SET appendonly yes` may not answer yet: a crash would still lose writes that are acknowledged.
pub(crate) fn awaits_first_base(state: &ServerState) -> bool {
    let config = &state.config;
    // Redis's tests stall a snapshot or a load with these, and need the reply to look at the server in that state.
    let is_stalled = config.rdb_key_save_delay > 0 || config.key_load_delay > 0;
    config.appendonly
        && !is_stalled
        && (state.is(Conditions::LOADING) || state.persistence.awaits_first_base())
}
