//! Scripts, transactions and transfers that outlast the turn in which they began.

use alloc::boxed::Box;
use alloc::string::String;

use super::transaction::{Admission, Transaction};
use crate::data::error::CommandError;
use crate::face::ConnId;
use crate::features::long_commands::state::Interleaving;
use crate::features::long_commands::state::used_keys::UsedKeys;
use crate::features::migrate::state::Transfers;
use crate::features::scripting::state::{BUSY_EVAL, BUSY_FUNCTION, Running};
use crate::script::Kind;

/// A script, a transaction and transfers of MIGRATE that are suspended between two turns.
#[derive(Default)]
pub(crate) struct Suspended {
    /// The script, which runs in steps. (A debugged script whose changes are rolled back makes nobody wait.)
    pub script: Option<Box<Running>>,
    /// The transaction; each step of a turn executes one of its commands.
    pub transaction: Option<Box<Transaction>>,
    /// The transaction has let a turn end, so that the group's heartbeats can leave, and goes on in the next.
    pub(crate) transaction_rests: bool,
    /// The transfers of MIGRATE.
    pub(crate) transfers: Transfers,
    /// Set while a long write of the script or transaction is prepared.
    pub(crate) interleaving: Option<Interleaving>,
    /// The keys that the running script has used; in a transaction, those of all its scripts so far.
    pub(crate) used_by_scripts: UsedKeys,
    /// The conditions under which the running transaction was admitted, which also hold for its scripts.
    pub(crate) admission: Admission,
    /// The host and port of a REPLICAOF in the running transaction, which is obeyed when its writes are journalled.
    pub(crate) next_primary: Option<(String, u16)>,
}

impl Suspended {
    /// Whether a script or transaction has begun and not ended: nothing else may read or change the data, except for the
    /// commands that it lets pass during a long write.
    pub(crate) fn owns_data(&self) -> bool {
        self.script.is_some() || self.transaction.is_some()
    }

    /// Whether the data may have a part of what a script or a transaction changes: it must not be saved now.
    pub(crate) fn is_half_done(&self) -> bool {
        self.script.as_ref().is_some_and(|running| running.wrote) || self.transaction.is_some()
    }

    /// The client that waits for the script or the transaction.
    pub(crate) fn caller(&self) -> Option<ConnId> {
        let of_script = self.script.as_ref().map(|running| running.caller);
        of_script.or(self.transaction.as_ref().map(|running| running.conn))
    }

    /// Whether the transaction must wait for one of its scripts, a MIGRATE, a long write or the next turn.
    pub(crate) fn delays_transaction(&self) -> bool {
        self.script.is_some()
            || self.transfers.suspends_server()
            || self.interleaving.is_some()
            || self.transaction_rests
    }

    /// Whether the script can continue at once.
    pub(crate) fn script_can_continue(&self) -> bool {
        self.script
            .as_ref()
            .is_some_and(|running| !running.is_stopped())
    }

    /// Whether the script or transaction is this client's, and goes on even if the client leaves.
    pub(crate) fn runs_for(&self, conn: ConnId) -> bool {
        self.caller() == Some(conn) && !self.script.as_deref().is_some_and(Running::is_debugged)
    }

    /// The BUSY error for other clients, once the script has run for too long.
    pub(crate) fn busy(&self) -> Option<CommandError> {
        let running = self.script.as_ref().filter(|running| running.busy)?;
        Some(match running.kind {
            Kind::Eval => BUSY_EVAL,
            Kind::Functions => BUSY_FUNCTION,
        })
    }
}
