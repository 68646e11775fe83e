//! `CLUSTER SETSLOT … TIMEOUT`: the order takes effect at once, and its reply waits until all replicas that are online
//! have the journal with the slot's mark.

use alloc::boxed::Box;

use super::state::SlotOrder;
use crate::client::Blocked;
use crate::executor::replies::finish_reply;
use crate::executor::server_state::{Parts, Server};
use crate::face::Now;
use crate::features::cluster::slot_ledger::journal_marks;
use crate::features::peers::state::caller::Caller;

pub(crate) const NO_REPLICAS: &str = "NOREPLICAS Not enough good replicas to write.";

/// Blocks the client, at most until `until_us` for the replicas.
pub(crate) fn await_replicas(s: &mut Server<'_>, version: u64, until_us: u64) {
    s.parts.moves.slot_orders.push(SlotOrder {
        caller: Caller::of(s.session),
        offset: None,
        version,
        until_us,
    });
    s.session.blocked = Some(Box::new(Blocked::Cluster));
}

/// Answers those that have waited enough.
pub(super) fn advance(parts: &mut Parts, now: Now) {
    for mut order in core::mem::take(&mut parts.moves.slot_orders) {
        let session = parts.sessions.clients.get(order.caller.conn);
        if !session.is_some_and(|session| order.caller.waits_in(session)) {
            continue;
        }
        if order.has_reached_replicas(parts) {
            order.confirm(parts);
        } else if now.mono_us >= order.until_us {
            parts.fail(order.caller.conn, NO_REPLICAS);
        } else {
            parts.moves.slot_orders.push(order);
        }
    }
}

impl SlotOrder {
    fn has_reached_replicas(&mut self, parts: &mut Parts) -> bool {
        if self.offset.is_none() && !parts.is_data_frozen() {
            journal_marks(parts);
            parts.replication.request_acks();
            self.offset = Some(parts.keyspace.journal.data_end());
        }
        let online = parts.replication.acked_replicas(0);
        let has_all = |offset| parts.replication.acked_replicas(offset) >= online;
        online == 0 || self.offset.is_some_and(has_all)
    }

    /// From here on the reply waits for the same as that to an order without a time limit.
    fn confirm(&self, parts: &mut Parts) {
        let conn = self.caller.conn;
        let Some(mut session) = parts.sessions.clients.take(conn) else {
            return;
        };
        if parts.in_cluster().durable() < self.version {
            let (reply, saving) = ("OK".into(), true);
            session.blocked = Some(Box::new(Blocked::Config { reply, saving }));
            parts.sessions.clients.put(session);
            parts.sessions.config_waits.push((conn, self.version));
            return parts.sessions.blocked.push(conn);
        }
        let start = session.out.position();
        session.out.ok();
        finish_reply(parts, &mut session, start);
        parts.sessions.clients.put(session);
        parts.unblock(conn);
    }
}
