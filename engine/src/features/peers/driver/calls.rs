//! Runs what works by connections to other nodes: migrations of slots, forwarded commands, a group's hellos.

use super::links::LinkKind;
use crate::engine::Engine;
use crate::executor::handle::Executor;
use crate::face::Now;
use crate::features::forwarding::node_call::NodeCalls;
use crate::features::group::driver::hellos::Exchange;
use crate::features::peers::state::calls::Want;
use crate::features::{forwarding, scripting};

impl Engine {
    /// Lets these features do all that they can now; with `may_copy`, also one step of each copy of slots. True if that has
    /// changed the journal, or left work for others.
    pub(crate) fn run_calls(&mut self, now: Now, may_copy: bool) -> bool {
        let is_node = self.state.cluster.is_some();
        let woken = self.state.calls.take_woken();
        if !is_node && !self.state.config.declares_group() || self.boot.is_some() {
            return false;
        }
        self.state.forwarding.relays.is_leaving = self.is_leaving();
        let state = &mut self.state;
        let before = state.keyspace.journal.end();
        let has_heard = state.config.is_group_member()
            && self
                .group
                .hellos
                .advance(&mut Exchange!(state), now, &woken);
        if !is_node && state.replication.group().is_active() {
            forwarding::leader::advance(state, now, &woken);
            for body in core::mem::take(&mut state.forwarding.relays.scripts_to_keep) {
                scripting::eval::keep(&mut Executor::of(state), &body);
            }
        }
        if is_node {
            self.advance_slot_moves(now, may_copy);
            forwarding::advance(&mut self.state, now, &woken);
            self.advance_cluster_users(now);
        }
        let state = &mut self.state;
        if !state.forwarding.node_calls.is_empty() {
            forwarding::node_call::advance(&mut NodeCalls!(state), now);
        }
        self.perform_wants();
        has_heard
            || self.state.keyspace.journal.end() != before
            || is_node && !self.state.in_cluster().is_quiet()
    }

    /// Opens, writes to and closes connections, as their owners have asked.
    pub(crate) fn perform_wants(&mut self) {
        while let Some(want) = self.state.calls.next_want() {
            match want {
                Want::Connect(conn, peer) => {
                    self.connect(conn, peer.host, peer.port, LinkKind::Call)
                }
                Want::ConnectToTarget(conn, peer) => {
                    self.connect(conn, peer.host, peer.port, LinkKind::Target)
                }
                Want::Send(conn, bytes) => self.links.send(conn, bytes),
                Want::Close(conn) if self.is_link(conn) => self.close(conn),
                Want::Close(_) => {}
            }
        }
    }
}
