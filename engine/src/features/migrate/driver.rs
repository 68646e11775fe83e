//! Connects the transfers of MIGRATE to the network: opens, writes to and closes their connections.

use bytes::Bytes;

use super::state::Need;
use crate::client::Holder;
use crate::engine::Engine;
use crate::executor::locks;
use crate::face::Now;
use crate::features::migrate;
use crate::features::peers::driver::links::LinkKind;

impl Engine {
    /// Advances all transfers: opens connections, sends commands, completes those that have ended.
    pub(crate) fn advance_migrations(&mut self, now: Now) {
        if self.state.suspended.transfers.is_quiet() {
            return;
        }
        let links = &self.links;
        let unsent = |conn| links.output(conn).is_some_and(|out| out.pending() > 0);
        self.state.suspended.transfers.end_timed_out(now, unsent);
        while let Some(need) = self.state.suspended.transfers.next_need() {
            match need {
                Need::Connection { ticket, host, port } => {
                    let conn = self.open_link(host, port, LinkKind::Target);
                    self.state.suspended.transfers.opening(ticket, conn, now);
                }
                Need::Commands {
                    ticket,
                    conn,
                    selected,
                } => {
                    let Some(options) = self.state.suspended.transfers.options(ticket) else {
                        continue;
                    };
                    let (bytes, setup_commands, keys) = migrate::build_commands(
                        &self.state.keyspace.store,
                        &self.state.config,
                        now,
                        options,
                        selected,
                    );
                    self.links.send(conn, Bytes::from(bytes));
                    (self.state.suspended.transfers).sent(ticket, conn, setup_commands, keys, now);
                }
            }
        }
        if self.state.suspended.transfers.nested_has_ended() {
            // A script or transaction waited for this transfer: the next turn resumes it, then the requests that came
            // meanwhile.
            locks::release(&mut self.state, Holder::Transfer(None));
            self.state.resume_all();
        }
        migrate::complete(&mut self.state);
        while let Some(conn) = self.state.suspended.transfers.next_to_close() {
            self.close(conn);
        }
    }
}
