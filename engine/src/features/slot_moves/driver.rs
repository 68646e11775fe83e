//! Advances the migrations, and does for them what needs the executor: replies, messages and redirections.

use super::slot_orders::NO_REPLICAS;
use super::state::SlotOrder;
use super::{Context, advance_migrations, epoch_bumps, rebalance, takeover};
use crate::client::{Pending, Scope};
use crate::engine::Engine;
use crate::executor::delivery::Delivery;
use crate::executor::replies::complete_write;
use crate::executor::state::sessions::Answer;
use crate::face::Now;
use crate::features::pubsub;

impl Engine {
    /// Does all that migrations can do now. `may_copy`: also one step of each copy.
    pub(crate) fn advance_slot_moves(&mut self, now: Now, may_copy: bool) {
        let cx = &mut Context::of(&mut self.state);
        takeover::advance(cx, now);
        epoch_bumps::advance(cx, now);
        self.answer_slot_orders(now);
        if !self.state.is_data_frozen() {
            advance_migrations(&mut Context::of(&mut self.state), now, may_copy);
            self.announce_slot_moves(now);
        }
    }

    /// Answers the clients of `CLUSTER SETSLOT … TIMEOUT` whose replicas have the order, or whose time is up.
    fn answer_slot_orders(&mut self, now: Now) {
        for mut order in core::mem::take(&mut self.state.moves.slot_orders) {
            let session = self.state.sessions.clients.get(order.caller.conn);
            if !session.is_some_and(|session| order.caller.waits_in(session)) {
                continue;
            }
            if order.has_reached_replicas(&mut Context::of(&mut self.state)) {
                self.confirm_slot_order(&order);
            } else if now.mono_us >= order.until_us {
                let error = Answer::Error(NO_REPLICAS.as_bytes());
                self.state
                    .complete(order.caller.conn, Pending::Cluster, error);
            } else {
                self.state.moves.slot_orders.push(order);
            }
        }
    }

    /// Answers `CLUSTER SETSLOT`. Like the reply to an order without a time limit, this one still waits for `nodes.conf`.
    fn confirm_slot_order(&mut self, order: &SlotOrder) {
        let state = &mut self.state;
        let Some(mut session) = state.sessions.clients.take(order.caller.conn) else {
            return;
        };
        if state.in_cluster().durable() < order.version {
            (state.sessions).await_state_file(&mut session, order.version, b"+OK\r\n", None);
            return state.sessions.clients.put(session);
        }
        let start = session.out.position();
        session.out.ok();
        complete_write(state, session, start);
    }

    /// Publishes the rebalancer's messages, and redirects the clients that are blocked on slots that have moved.
    fn announce_slot_moves(&mut self, now: Now) {
        let state = &mut self.state;
        for text in core::mem::take(&mut state.moves.announcements) {
            let (channel, text) = (rebalance::CHANNEL, text.as_bytes());
            pubsub::deliver(
                &mut Delivery!(state),
                None,
                now,
                Scope::Channel,
                channel,
                text,
            );
        }
        if core::mem::take(&mut state.moves.has_changed_offers) {
            self.redirect_moved(now);
            self.state.keyspace.watches.waits.touch_database(None);
        }
    }
}
