//! In a group, a script that does not end is given up: it would stop all members' clients for ever.
//!
//! A script's writes reach the journal only at its end, so neither the files nor other members have any of them. The member
//! stops leading, and loads its own files again. It needs no other member for that, and continues at its old offset.

use alloc::format;

use super::parked;
use crate::engine::Engine;
use crate::executor::execute::{self, Watching};
use crate::executor::handle::Executor;
use crate::executor::replies;
use crate::executor::server_state::Conditions;
use crate::face::{ConnId, LogLevel};

/// For how many `group-command-timeout`s a script may go on while other clients get BUSY.
const BUSY_TIMEOUTS: u64 = 5;

/// Ends a script that has only read.
const KILLED: &str = "Script killed because it has blocked its group for too long";

const DISCARDED: &str = "ERR Script killed because it has blocked its group for too long. \
                         Its writes are discarded, and so are those of its transaction";

impl Engine {
    /// Between two turns: gives up the suspended script if its time is over, and tells the group whether this member may lead.
    pub(crate) fn limit_script(&mut self) {
        let state = &self.state;
        let limit_us = BUSY_TIMEOUTS * 1000 * u64::from(state.config.group_command_timeout);
        let overdue = (state.suspended.script.as_deref())
            .filter(|running| running.busy_us >= limit_us && !running.is_debugged());
        let has_written = overdue.is_some_and(|running| running.wrote);
        if has_written {
            self.discard_script();
        } else if let Some(vm) = overdue.and_then(|running| running.vm.as_ref())
            && vm.io.ended.get().is_none()
        {
            vm.io.ended.set(Some(KILLED));
            self.state.log(LogLevel::Warning, KILLED);
        }
        let is_void = has_written || self.discards_changes();
        self.state.replication.group_mut().set_void(is_void);
    }

    /// Ends the script and its transaction without a trace. While that is not possible, they go on at a member that does not lead.
    fn discard_script(&mut self) {
        let suspended = &self.state.suspended;
        let is_in_command = suspended.interleaving.is_some()
            || suspended.transfers.suspends_server()
            || (suspended.script.as_ref()).is_some_and(|running| running.begun.is_some());
        if is_in_command || !self.can_discard_changes() {
            return;
        }
        let state = &mut self.state;
        let Some(running) = state.suspended.script.take() else {
            return;
        };
        let text = format!(
            "Script {} has blocked the group for too long. Loading the append-only file again, to discard its writes",
            alloc::string::String::from_utf8_lossy(&running.name)
        );
        state.log(LogLevel::Warning, text);
        let caller = running.caller;
        parked::give_up(&mut Executor::of(state), *running);
        state.set(Conditions::SCRIPT, false);
        state.keyspace.effects.discard();
        self.discard_transaction();
        self.refuse_caller(caller);
        self.discard_changes();
    }

    fn discard_transaction(&mut self) {
        let state = &mut self.state;
        let Some(transaction) = state.suspended.transaction.take() else {
            return;
        };
        for (_, read) in transaction.reads {
            read.abandon(&mut state.keyspace.store);
        }
        if let Some(session) = transaction.gone {
            self.release_session(session);
        } else if let Some(mut session) = state.sessions.clients.take(transaction.conn) {
            session.out.go_on();
            session.out.truncate(transaction.start);
            execute::discard(&mut Watching!(state), &mut session);
            state.sessions.clients.put(session);
        }
    }

    /// The caller gets an error, and not a closed connection: after that, libraries send the script again.
    fn refuse_caller(&mut self, caller: ConnId) {
        let state = &mut self.state;
        if let Some(mut session) = state.sessions.clients.take(caller) {
            let start = session.out.position();
            session.out.error(DISCARDED);
            state.stats.error(DISCARDED.as_bytes());
            replies::complete_write(state, session, start);
        }
    }
}
