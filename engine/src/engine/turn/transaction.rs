//! The steps of a transaction: one for each of its commands, and one that ends it.

use super::Turn;
use super::timing::Running;
use crate::client::{alert, limits};
use crate::executor::handle::Executor;
use crate::executor::{execute, transaction};
use crate::face::Now;
use crate::features::group::rest;
use crate::features::long_commands::interleaving::Interleaver;
use crate::features::memory::client_memory::Closing;
use crate::features::monitoring::logs::is_large;
use crate::features::{long_commands, migrate};

impl Turn<'_> {
    /// Whether the next step belongs to a transaction.
    #[inline]
    pub(super) fn exec_can_step(&self) -> bool {
        (self.exec.is_some() || self.resumes_exec)
            && !self.engine.state.suspended.delays_transaction()
    }

    /// Executes the next command of the current transaction, or ends it.
    #[inline(never)]
    pub(super) fn step_exec(&mut self, now: Now) {
        let may_rest = self.is_time_to_rest(now);
        let state = &mut self.engine.state;
        let taken = (state.suspended.transaction.take()).and_then(|mut transaction| {
            let gone = transaction.gone.take();
            let is_gone = gone.is_some();
            let session = gone.or_else(|| state.sessions.clients.take(transaction.conn))?;
            Some((transaction, session, is_gone))
        });
        let Some((mut transaction, mut session, is_gone)) = taken else {
            (self.exec, self.resumes_exec) = (None, false);
            return;
        };
        let reply_from = session.out.position();
        let processed = state.stats.processed;
        // One of a leader's stream is in the journal already, even if we lead by now.
        let is_muted = is_gone
            && session.is(alert::TRUSTED)
            && core::mem::take(&mut state.keyspace.effects.wanted);
        let has_stepped = transaction::step(
            &mut transaction,
            state,
            &mut session,
            now,
            |state, session, now, command, args| {
                migrate::begin_nested(&mut Executor::of(state), session, now, command, args)
            },
        );
        if is_muted {
            state.keyspace.effects.wanted = true;
        }
        if has_stepped && !transaction.needs_preparation() {
            let replied = session.out.position().saturating_sub(reply_from);
            let (conn, write) = (transaction.conn, transaction.take_write());
            if may_rest && write.is_none() && !state.suspended.delays_transaction() {
                rest::begin_for_transaction(
                    &mut state.suspended,
                    &mut state.conditions,
                    &mut session,
                );
            }
            if write.is_some() || state.suspended.delays_transaction() {
                // The transaction's time is counted when it ends. Requests after EXEC have to wait.
                transaction.interrupted = true;
                session.out.suspend(transaction.start);
                // (Other batches may come before it goes on.)
                self.resumes_exec = true;
                if let Some(at) = self.exec.take() {
                    let source = self.scratch.batch.requests[at].source;
                    self.scratch.sources[source as usize].halted = true;
                }
            } else {
                self.running = (transaction.last())
                    .filter(|_| state.stats.processed != processed)
                    .filter(|_| !transaction.last_goes_on(&session))
                    .map(|queued| Running {
                        number: queued.number,
                        since_us: now.mono_us,
                        at: None,
                        reply_bytes: replied,
                        large: is_large(&state.config, queued.request.len() as u64, replied),
                        waits: false,
                        goes_on: false,
                    });
            }
            match is_gone {
                true => transaction.gone = Some(session),
                false => state.sessions.clients.put(session),
            }
            state.suspended.transaction = Some(transaction);
            if let Some(write) = write {
                long_commands::interleaving::begin(&mut Interleaver!(state), now, conn, *write);
            }
            return;
        }
        let at = self.exec.take();
        self.resumes_exec = false;
        let since = (transaction.since.mono_us, transaction.start);
        let (exec, interrupted) = (transaction.exec as u16, transaction.interrupted);
        let ran = (!transaction.needs_preparation()).then_some(exec);
        match ran {
            Some(_) => execute::end_exec(state, &mut session, now, *transaction),
            None => transaction::postpone(*transaction, state, &mut session),
        }
        match at.filter(|_| !interrupted && !is_gone) {
            Some(at) => {
                self.after_request(now, at, session, ran, since);
                self.wait_for_deferred_requests(at);
            }
            None if is_gone => self.engine.release_session(session),
            None => {
                let conn = session.conn;
                let overrun = limits::overrun(&mut session, &state.config, now);
                session.is_held_up = true;
                state.sessions.clients.put(session);
                if overrun {
                    Closing!(state).close_for_output(conn, now);
                }
                state.sessions.clients.queue_output(conn);
                state.sessions.clients.resume(conn);
            }
        }
    }
}
