//! Delays the reply to CONFIG SET, or to its transaction, until the change is in effect.

use crate::client::{Pending, Session};
use crate::config::Config;
use crate::executor::server_state::{Conditions, PendingWork};
use crate::face::ConnId;
use crate::persistence::Persistence;

/// After EXEC: holds its reply back if the runtime has not yet confirmed a CONFIG SET in the transaction.
pub(crate) fn end_exec(pending: &PendingWork, session: &mut Session, start: u64) {
    if waits_for_runtime(pending, session.conn) {
        session.out.suspend(start);
        session.begin_pending(Pending::ConfigSet);
    }
}

/// Whether a transaction's reply waits for the runtime, or for the append-only file.
pub(crate) fn waits_for_runtime(pending: &PendingWork, conn: ConnId) -> bool {
    let mut changes = (pending.config_changes.iter()).chain(&pending.awaiting_first_base);
    changes.any(|change| change.conn == Some(conn) && change.answered.is_some())
}

/// Whether `CONFIG SET appendonly yes` may not answer yet: a crash would still lose writes that are acknowledged.
pub(crate) fn awaits_first_base(
    config: &Config,
    conditions: Conditions,
    persistence: &Persistence,
) -> bool {
    // Redis's tests stall a snapshot or a load with these, and need the reply to look at the server in that state.
    let is_stalled = config.rdb_key_save_delay > 0 || config.key_load_delay > 0;
    config.appendonly
        && !is_stalled
        && (conditions.intersects(Conditions::LOADING) || persistence.awaits_first_base())
}
