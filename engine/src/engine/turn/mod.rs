//! A turn of the event loop: executes all requests that were received from all connections, one per step.
//!
//! Requests are decoded a batch ahead, across pipelines and connections. Before the first of them is executed, the
//! keys of the whole batch are hashed and their buckets and entries prefetched, so that the cache misses overlap.
//! This only affects speed, not results.

mod batch;
mod earlier_pace;
mod request;
#[cfg(test)]
mod tests;
mod timing;
mod transaction;

use alloc::vec::Vec;
use core::mem;

use crate::client::{QueryBuffer, alert};
use crate::engine::Engine;
use crate::executor::handle::Executor;
use crate::executor::server_state::Conditions;
use crate::face::{ConnId, Now};
use crate::features::group::rest;
use crate::features::long_commands::steps;
use crate::features::scripting;
use batch::Origin;
pub(crate) use batch::Scratch;
use timing::{LongPart, Running};

/// A request this long that fills most of its buffer: the store and the journal may adopt the buffer instead of copying.
const ADOPT_MIN_BYTES: usize = 256 << 10;

/// How exact the time of a step has to be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Precision {
    /// The time separates the durations of different commands.
    Exact,
    /// The time lies between two calls of one quick command, so the time of the last step will mostly do.
    Rough,
}

/// Gives the time of the step that begins.
pub type StepClock<'c> = dyn FnMut(Precision) -> Now + 'c;

/// A turn in progress. When it is dropped, requests that were not executed are kept for later.
pub struct Turn<'a> {
    engine: &'a mut Engine,
    reads: &'a [(ConnId, &'a [u8])],
    scratch: Scratch,
    /// The index of the next request in the batch.
    at: usize,
    /// The index of the source that is being decoded.
    source: usize,
    /// Some of the reads are from links between servers; these are handled first.
    link_reads: bool,
    /// The index of EXEC in the batch, while its transaction is running.
    exec: Option<usize>,
    /// A transaction from an earlier batch is running: one of its scripts was suspended, or it had to wait.
    resumes_exec: bool,
    /// The last command, which took until the next step begins.
    running: Option<Running>,
    /// Steps of long commands in this turn.
    long_steps: u64,
    /// The last part of a long command and when it began, until its time is counted.
    long_part: Option<(LongPart, u64)>,
    /// DEBUG SLEEP was called in this turn.
    stalled: bool,
    /// The number of commands executed before this turn.
    processed: u64,
    /// In a group: from when on scripts and transactions [`rest`], in monotonic microseconds.
    rest_us: Option<u64>,
}

impl<'a> Turn<'a> {
    pub(crate) fn new(engine: &'a mut Engine, reads: &'a [(ConnId, &'a [u8])]) -> Turn<'a> {
        let mut scratch = mem::take(&mut engine.scratch);
        scratch.batch.clear();
        scratch.sources.clear();
        let processed = engine.state.stats.processed;
        let resumes_exec = engine.state.suspended.transaction.is_some();
        if resumes_exec {
            rest::end_for_transaction(&mut engine.state.suspended, &mut engine.state.sessions);
        }
        let mut turn = Turn {
            engine,
            reads,
            scratch,
            at: 0,
            source: 0,
            link_reads: false,
            exec: None,
            resumes_exec,
            running: None,
            long_steps: 0,
            long_part: None,
            stalled: false,
            processed,
            rest_us: None,
        };
        turn.open_sources();
        turn
    }

    /// Executes the next request, or after the last one a step of a long command; false if there is nothing to do.
    #[inline]
    pub fn step(&mut self, now: Now) -> bool {
        self.step_on(now, None)
    }

    /// Does one step or more, and asks the clock once for each. The result is that of [`Turn::step`] with those times.
    /// Only the last of the steps can have begun a long command.
    #[inline]
    pub fn steps(&mut self, clock: &mut StepClock<'_>) -> bool {
        self.step_on(clock(Precision::Exact), Some(clock))
    }

    /// Does a step; with a clock, maybe more.
    fn step_on(&mut self, now: Now, clock: Option<&mut StepClock<'_>>) -> bool {
        // (The time of DEBUG SLEEP counts for the command.)
        if self.engine.state.debug.stall_us > 0 {
            return false;
        }
        if let Some(running) = self.running.take() {
            self.count_time(now, running);
        }
        if self.long_part.is_some() {
            self.count_long_time(now);
        }
        // A running script blocks all clients until `busy-reply-threshold`; then they get BUSY.
        if self.engine.state.is(Conditions::SCRIPT) {
            // The script or transaction may itself wait for MIGRATE. (Clients that get BUSY need not wait.)
            if self.engine.state.suspended.transfers.suspends_server()
                && self.engine.state.suspended.busy().is_none()
            {
                return self.serve_only_links(now);
            }
            if !scripting::advance(&mut Executor::of(&mut self.engine.state), now)
                && !self.script_rests(now)
            {
                self.engine.begin(now);
                return true;
            }
        }
        if self.exec_can_step() {
            self.step_exec(now);
            return true;
        }
        if self.engine.state.debug.reloading {
            return self.serve_only_links(now);
        }
        loop {
            if self.at == self.scratch.batch.requests.len() && !self.next_batch(now) {
                return steps::can_step(&self.engine.state) && self.step_long(now);
            }
            let item = &self.scratch.batch.requests[self.at];
            self.at += 1;
            if !self.scratch.sources[item.source as usize].halted {
                let begun = self.execute_pipeline(now, self.at - 1, clock);
                return begun.is_none_or(|now| self.step_on(now, None));
            }
        }
    }

    /// Whether scripts and transactions have kept this turn for long enough.
    #[inline]
    fn is_time_to_rest(&mut self, now: Now) -> bool {
        let state = &self.engine.state;
        state.replication.group().is_active()
            && now.mono_us
                >= *(self.rest_us)
                    .get_or_insert_with(|| now.mono_us + rest::period_us(&state.replication))
    }

    /// Whether the turn goes on with other requests, and then ends, although a script has not.
    fn script_rests(&mut self, now: Now) -> bool {
        let rests = self.is_time_to_rest(now) && self.engine.state.suspended.script.is_some();
        if rests {
            self.engine
                .state
                .set(Conditions::YIELDED_FOR_HEARTBEAT, true);
        }
        rests
    }

    /// The last step of a turn in which clients wait. The links' bytes, handled at its end, need its time.
    #[cold]
    fn serve_only_links(&mut self, now: Now) -> bool {
        if self.link_reads {
            self.engine.begin(now);
        }
        false
    }

    /// Does a step of a long command, unless this turn has had its share.
    #[cold]
    fn step_long(&mut self, now: Now) -> bool {
        // (A write that has to wait at its end goes back in front of its session's requests.)
        self.close_sources(self.stalled);
        let state = &mut self.engine.state;
        let requests = state.stats.processed.saturating_sub(self.processed);
        if self.long_steps >= steps::steps_after(requests) {
            return false;
        }
        self.long_steps += 1;
        self.long_part = Some((LongPart::Step, now.mono_us));
        steps::step(state, now, request::dispatch);
        // (Its write may have been prepared.)
        self.resumes_exec = state.suspended.transaction.is_some();
        true
    }

    /// How many microseconds the whole server must stop now (DEBUG SLEEP): do not read, write or accept anything in
    /// that time, as if the process were stopped. [`Turn::step`] does nothing until this was called. Afterwards keep
    /// stepping, or drop the turn, which keeps the remaining requests.
    pub fn stall(&mut self) -> Option<u64> {
        let stall = mem::take(&mut self.engine.state.debug.stall_us);
        self.stalled |= stall > 0;
        (stall > 0).then_some(stall)
    }

    /// The engine, between two steps.
    #[inline]
    pub fn engine(&self) -> &Engine {
        self.engine
    }

    /// [`Engine::drain_changes`], between two steps.
    pub fn drain_changes(&mut self, out: &mut Vec<u8>) -> bool {
        self.engine.drain_changes(out)
    }

    /// Ends the turn without changing the data any further, for the player of a recording. The engine cannot serve afterwards.
    pub fn abandon(mut self) {
        (self.exec, self.resumes_exec, self.link_reads) = (None, false, false);
    }

    /// Decodes the next batch; false if there is nothing left.
    #[inline(never)]
    fn next_batch(&mut self, now: Now) -> bool {
        self.scratch.batch.clear();
        self.at = 0;
        self.engine.begin(now);
        self.receive_links();
        self.decode_ahead();
        !self.scratch.batch.requests.is_empty()
    }

    /// Gives the requests that were not executed back to their sessions; with `resume` they go on in the next turn.
    #[inline]
    fn close_sources(&mut self, resume: bool) {
        let state = &mut self.engine.state;
        for source in self.scratch.sources.drain(..) {
            let Some(session) = state.sessions.clients.get_mut(source.conn) else {
                continue;
            };
            session.request_bytes = 0;
            session.awaited_bytes = 0;
            if session.is(alert::CLOSING) {
                continue;
            }
            let bytes = source.origin.bytes(self.reads);
            if source.done.max(source.decoded) >= bytes.len() && source.done == source.decoded {
                continue;
            }
            if source.done == source.decoded {
                session.awaited_bytes = source.partial.wanted(0);
                session.partial = source.partial;
                session.partial_args = source.partial_args;
            }
            session.query = match source.origin {
                Origin::Kept(kept) if source.done == 0 || source.halted && kept.is_unique() => {
                    QueryBuffer::rest_of(kept.into_vec(), source.done)
                }
                origin => {
                    let rest = &origin.bytes(self.reads)[source.done..];
                    let room = batch::capacity_for_word(&session.partial, rest.len());
                    let mut query = Vec::with_capacity(room.unwrap_or(rest.len()));
                    query.extend_from_slice(rest);
                    query.into()
                }
            };
            state.sessions.clients.weigh(source.conn);
            if resume {
                state.sessions.clients.resume(source.conn);
            }
        }
    }

    /// Handles the bytes that links between servers have received.
    fn receive_links(&mut self) {
        if core::mem::take(&mut self.link_reads) {
            for &(conn, bytes) in self.reads {
                self.engine.receive_link(conn, bytes);
            }
        }
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        if self.long_part.is_some() {
            self.count_long_time(self.engine.time());
        }
        // (Nobody must see a half-executed transaction, unless a script in it is suspended or it waits for MIGRATE or a long write.)
        while self.exec_can_step() {
            self.step_exec(self.engine.time());
        }
        // Links between servers are served even while clients are blocked.
        self.receive_links();
        let stalled = self.stall().is_some() || self.stalled;
        let state = &mut self.engine.state;
        let after_request = state.stats.processed.saturating_sub(self.processed);
        state.stats.most_commands = state.stats.most_commands.max(after_request);
        self.close_sources(stalled);
        mem::swap(&mut self.engine.scratch, &mut self.scratch);
    }
}
