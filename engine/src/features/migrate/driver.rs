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
        let (state, links) = (&mut self.state, &mut self.links);
        let (transfers, calls) = (&mut state.suspended.transfers, &mut state.calls);
        if transfers.is_quiet() {
            return;
        }
        let has_unsent = |conn| links.output(conn).is_some_and(|out| out.pending() > 0);
        transfers.read_replies(calls, now, has_unsent);
        let (store, config) = (&state.keyspace.store, &state.config);
        transfers.send_commands(
            calls,
            now,
            || links.next_id(),
            |options, selected| migrate::build_commands(store, config, now, options, selected),
        );
        self.resume_after_nested_transfer();
        migrate::complete(&mut Executor::of(&mut self.state));
        self.perform_wants();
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
            self.state.resume_all();
        }
    }
}
