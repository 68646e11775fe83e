//! The engine's side of the [questions](crate::history) of HISTORY and UNDO: their memory, and their answers.

use super::state::Guards;
use crate::client::Pending;
use crate::engine::Engine;
use crate::executor::state::sessions::Answer;
use crate::face::Now;
use crate::resp::RawReply;

/// Questions stop when the process has taken this percentage of its headroom, or of all available memory. The rest is for
/// what they allocate between two measurements.
const HEADROOM_PERCENT: u64 = 75;
const AVAILABLE_PERCENT: u64 = 90;

impl Engine {
    /// The resident size of the process up to which questions may take memory.
    pub fn history_memory_limit(&self) -> u64 {
        let available = (self.state.waste.report()).map_or(0, |report| report.available_bytes);
        let by_machine = (available > 0).then_some(available / 100 * AVAILABLE_PERCENT);
        let by_maxmemory = self.headroom_bytes().map(|headroom| {
            let exempt = self.data_bytes().saturating_sub(self.held_bytes(0));
            (self.state.config.maxmemory).saturating_add(headroom / 100 * HEADROOM_PERCENT + exempt)
        });
        let limits = by_machine.into_iter().chain(by_maxmemory);
        limits.min().unwrap_or(u64::MAX)
    }

    /// Answers the question of a client with a whole reply, which may be an error.
    pub(crate) fn on_answer(&mut self, now: Now, client: u64, reply: bytes::Bytes) {
        self.begin(now);
        let state = &mut self.state;
        let Some((caller, plan)) = state.undo.waiting.remove(&client) else {
            return;
        };
        if let Some(error) = RawReply(&reply).error() {
            state.stats.error(error);
            let keyspace = &mut state.keyspace;
            (state.undo).end_guards(keyspace, |guard| Some(&guard.id) == plan.as_ref());
        } else if let Some(guards) = state.keyspace.reader_mut::<Guards>()
            && let (Some(plan), Some(session)) = (plan, state.sessions.clients.get(caller.conn))
        {
            guards.touch(plan.as_bytes(), session.user, now);
        }
        let answer = Answer::With(&|out| out.shared(reply.clone()));
        state.complete(caller.conn, Pending::History, answer);
    }
}
