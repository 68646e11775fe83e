//! How a runtime that has a recording answers HISTORY and UNDO. Without these calls, the commands fail.

use super::Engine;
use crate::face::Now;
use crate::resp::RawReply;
use crate::state::undo::{Guards, Task};

impl Engine {
    /// Promises that [`Engine::poll_history`] is called in each turn.
    pub fn offer_history(&mut self) {
        self.parts.undo.is_offered = true;
    }

    /// The next task. A plan needs all changes that were made before this call. What the engine does depends only on the
    /// answers, not on this.
    #[inline]
    pub fn poll_history(&mut self) -> Option<Task> {
        self.parts.undo.tasks.pop_front()
    }

    /// Answers the question of a client with a whole reply, which may be an error.
    pub fn answer(&mut self, now: Now, client: u64, reply: bytes::Bytes) {
        self.begin(now);
        let parts = &mut self.parts;
        let Some((caller, plan)) = parts.undo.waiting.remove(&client) else {
            return;
        };
        if let Some(error) = RawReply(&reply).error() {
            parts.stats.error(error);
            let keyspace = &mut parts.keyspace;
            (parts.undo).end_guards(keyspace, |guard| Some(&guard.id) == plan.as_ref());
        } else if let Some(guards) = parts.keyspace.reader_mut::<Guards>()
            && let (Some(plan), Some(session)) = (plan, parts.sessions.clients.get(caller.conn))
        {
            guards.touch(plan.as_bytes(), session.user, now);
        }
        let session = parts.sessions.clients.get_mut(caller.conn);
        if let Some(session) = session.filter(|session| caller.waits_in(session)) {
            session.out.shared(reply);
            parts.unblock(caller.conn);
        }
    }
}
