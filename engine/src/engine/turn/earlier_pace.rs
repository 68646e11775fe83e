//! For the player of an earlier release's recording: ends a client's part of a turn where that release did.

use super::Turn;
use super::batch::RequestKind;
use crate::executor::table::flag;
use crate::face::ConnId;

impl Turn<'_> {
    /// If the last step has ended a script or a transaction, whose client has sent more: asks `ends`, with the client and
    /// its unsent bytes, whether the rest is to wait for the next turn. Returns the answer.
    pub fn postpone_after_script(&mut self, ends: impl FnOnce(ConnId, u64) -> bool) -> bool {
        let last = (self.at.checked_sub(1)).and_then(|at| self.scratch.batch.requests.get(at));
        let Some(item) = last.filter(|_| self.exec.is_none()) else {
            return false;
        };
        let is_script = matches!(item.kind, RequestKind::Command { command: Some(command), .. }
            if command.is(flag::SCRIPT | flag::EXEC));
        let source = self.scratch.sources.get_mut(item.source as usize);
        let Some(source) = source.filter(|source| is_script && !source.halted) else {
            return false;
        };
        let clients = &mut self.engine.state.sessions.clients;
        source.halted = source.done < source.origin.bytes(self.reads).len()
            && (clients.get(source.conn)).is_some_and(|s| ends(source.conn, s.out.pending()));
        if source.halted {
            clients.resume(source.conn);
        }
        source.halted
    }
}
