//! Drives the transfers of MIGRATE between turns.

use crate::client::Holder;
use crate::engine::Engine;
use crate::executor::handle::Executor;
use crate::executor::locks::Locking;
use crate::face::Now;
use crate::features::migrate;

impl Engine {
    /// Advances all transfers: reads replies, opens connections, sends commands, and completes those that have ended.
    pub(crate) fn advance_migrations(&mut self, now: Now) {
        if self.state.suspended.transfers.is_quiet() {
            return;
        }
        self.read_targets(now);
        let (state, links) = (&mut self.state, &mut self.links);
        let (transfers, calls) = (&mut state.suspended.transfers, &mut state.calls);
        let (store, config) = (&state.keyspace.store, &state.config);
        transfers.send_commands(
            calls,
            now,
            || links.next_id(),
            |options, selected| migrate::build_commands(store, config, now, options, selected),
        );
        self.resume_after_nested_transfer();
        if migrate::complete(&mut Executor::of(&mut self.state)) {
            // In a cluster, requests for a key that has expired in transit wait to be redirected.
            self.state.retry_waiting_commands();
        }
        self.perform_wants();
    }

    /// Takes what has come from the targets. A script or transaction that waits for one can go on in the very next turn.
    pub(crate) fn read_targets(&mut self, now: Now) {
        let (state, links) = (&mut self.state, &self.links);
        let has_unsent = |conn| links.output(conn).is_some_and(|out| out.pending() > 0);
        (state.suspended.transfers).read_replies(&mut state.calls, now, has_unsent);
        self.resume_after_nested_transfer();
    }

    /// Ends all transfers with this error: this server has become a replica.
    pub(crate) fn abort_migrations(&mut self, error: &[u8]) {
        let state = &mut self.state;
        state.suspended.transfers.abort(&mut state.calls, error);
        self.resume_after_nested_transfer();
        self.perform_wants();
    }

    /// If the transfer of a script or transaction has ended, the next turn resumes that, and then the requests that came
    /// meanwhile. So its keys are released now: nobody else can write before it goes on.
    fn resume_after_nested_transfer(&mut self) {
        if self.state.suspended.transfers.nested_has_ended() {
            Locking!(self.state).release(Holder::Transfer(None));
            self.state.retry_waiting_commands();
            self.state.resume_all();
        }
    }
}
