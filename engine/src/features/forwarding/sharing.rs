//! Short commands of different clients go to a node on one connection, if they arrive in the same turn.
//!
//! None of them must wait behind another. So the node is told that a command is `SHARED` (see `CLUSTER AUTHOR`). If that
//! command cannot be executed at once, the node refuses it with [`WOULD_WAIT`], and it is sent again on a connection of its own.

use super::plan::Plan;
use crate::client::{Session, alert};
use crate::executor::table::{Command, Handler, flag};

/// The error for a shared command that would hold up the others.
pub(crate) const WOULD_WAIT: &[u8] = b"TRYAGAIN The command needs a connection of its own";

/// The longest request that shares a connection, in bytes.
const REQUEST_BYTES: usize = 16 << 10;

/// Whether a command may share its connection. A long read can be given up when it has begun, but a long write cannot.
pub(super) fn is_short(command: &Command, plan: &Plan) -> bool {
    let is_small = matches!(&plan.parts[..], [only] if only.commands.len() <= REQUEST_BYTES);
    is_small && is_on_data(command) && (!command.may_write() || command.is_quick())
}

/// Whether commands of other clients follow this one on a session's connection.
pub(crate) fn has_followers(session: &Session, command: &Command) -> bool {
    session.is_shared && is_on_data(command) && !session.is(alert::MULTI)
}

fn is_on_data(command: &Command) -> bool {
    matches!(command.handler, Handler::Data(_)) && !command.is(flag::BLOCKING)
}
