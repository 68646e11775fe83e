//! `CLUSTER SETSLOT … TIMEOUT`: the order takes effect at once, and its reply waits until all replicas that are online
//! have the journal with the slot's mark.

use super::context::Context;
use super::state::SlotOrder;
use crate::client::Pending;
use crate::executor::server_state::Server;
use crate::features::cluster::slot_ledger::journal_marks;
use crate::features::peers::state::caller::Caller;

pub(crate) const NO_REPLICAS: &str = "NOREPLICAS Not enough good replicas to write.";

/// Blocks the client, at most until `until_us` for the replicas.
pub(crate) fn await_replicas(s: &mut Server<'_>, version: u64, until_us: u64) {
    s.state.moves.slot_orders.push(SlotOrder {
        caller: Caller::of(s.session),
        offset: None,
        version,
        until_us,
    });
    s.session.begin_pending(Pending::Cluster);
}

impl SlotOrder {
    /// Journals the mark once that is possible; true when all replicas that are online have it.
    pub(super) fn has_reached_replicas(&mut self, cx: &mut Context<'_>) -> bool {
        if self.offset.is_none() && !cx.is_frozen {
            journal_marks(Some(cx.cluster), cx.keyspace, cx.replication);
            cx.replication.request_acks();
            self.offset = Some(cx.keyspace.journal.data_end());
        }
        let online = cx.replication.acked_replicas(0);
        let has_all = |offset| cx.replication.acked_replicas(offset) >= online;
        online == 0 || self.offset.is_some_and(has_all)
    }
}
