//! Runs what works by connections to other nodes: migrations of slots, forwarded commands, imports of keys.

use super::Engine;
use super::links::LinkKind;
use crate::face::Now;
use crate::state::calls::Want;
use crate::{forward, key_import, moves};

impl Engine {
    /// Lets them do all that they can now; with `may_copy`, also one step of each copy of slots. True if that has
    /// changed the journal.
    pub(super) fn run_calls(&mut self, now: Now, may_copy: bool) -> bool {
        if self.parts.cluster.is_none() || self.boot.is_some() {
            return false;
        }
        let parts = &mut self.parts;
        let before = parts.keyspace.journal.end();
        let woken = parts.calls.take_woken();
        moves::advance(parts, now, may_copy);
        key_import::advance(parts, now);
        forward::advance(parts, now, &woken);
        while let Some(want) = self.parts.calls.next_want() {
            match want {
                Want::Connect(conn, peer) => {
                    self.connect(conn, peer.host, peer.port, LinkKind::Call)
                }
                Want::Send(conn, bytes) => self.links.send(conn, bytes),
                Want::Close(conn) if self.is_link(conn) => self.close(conn),
                Want::Close(_) => {}
            }
        }
        self.parts.keyspace.journal.end() != before || !self.parts.in_cluster().is_quiet()
    }
}
