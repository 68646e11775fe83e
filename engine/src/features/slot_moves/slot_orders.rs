//! `CLUSTER SETSLOT … TIMEOUT`: the order takes effect at once, and its reply waits until all replicas that are online
//! have the journal with the slot's mark.

use super::state::SlotOrder;
use crate::client::Pending;
use crate::executor::replies::complete_write;
use crate::executor::server_state::{Server, ServerState};
use crate::executor::state::sessions::Answer;
use crate::face::Now;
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

/// Answers those that have waited enough.
pub(super) fn advance(state: &mut ServerState, now: Now) {
    for mut order in core::mem::take(&mut state.moves.slot_orders) {
        let session = state.sessions.clients.get(order.caller.conn);
        if !session.is_some_and(|session| order.caller.waits_in(session)) {
            continue;
        }
        if order.has_reached_replicas(state) {
            order.confirm(state);
        } else if now.mono_us >= order.until_us {
            let error = Answer::Error(NO_REPLICAS.as_bytes());
            state.complete(order.caller.conn, Pending::Cluster, error);
        } else {
            state.moves.slot_orders.push(order);
        }
    }
}

impl SlotOrder {
    fn has_reached_replicas(&mut self, state: &mut ServerState) -> bool {
        if self.offset.is_none() && !state.is_data_frozen() {
            journal_marks(state);
            state.replication.request_acks();
            self.offset = Some(state.keyspace.journal.data_end());
        }
        let online = state.replication.acked_replicas(0);
        let has_all = |offset| state.replication.acked_replicas(offset) >= online;
        online == 0 || self.offset.is_some_and(has_all)
    }

    /// From here on the reply waits for the same as that to an order without a time limit.
    fn confirm(&self, state: &mut ServerState) {
        let Some(mut session) = state.sessions.clients.take(self.caller.conn) else {
            return;
        };
        if state.in_cluster().durable() < self.version {
            (state.sessions).await_state_file(&mut session, self.version, b"+OK\r\n", None);
            return state.sessions.clients.put(session);
        }
        let start = session.out.position();
        session.out.ok();
        complete_write(state, session, start);
    }
}
