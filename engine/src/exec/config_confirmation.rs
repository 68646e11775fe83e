//! Delays the reply of a transaction until the runtime has confirmed its CONFIG SET.

use alloc::boxed::Box;

use super::parts::{Parts, PendingWork};
use crate::client::{Blocked, Session};
use crate::face::ConnId;

/// After EXEC: holds its reply back if the runtime has not yet confirmed a CONFIG SET in the transaction.
pub(crate) fn end_exec(parts: &mut Parts, session: &mut Session, start: u64) {
    if waits_for_runtime(&parts.pending, session.conn) {
        session.out.suspend(start);
        session.blocked = Some(Box::new(Blocked::ConfigSet));
        parts.sessions.blocked.push(session.conn);
    }
}

/// Whether a transaction's reply waits for the runtime.
pub fn waits_for_runtime(pending: &PendingWork, conn: ConnId) -> bool {
    let mut told = pending.config_changes.iter();
    told.any(|told| told.conn == Some(conn) && told.answered.is_some())
}
