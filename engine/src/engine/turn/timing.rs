//! Times commands: each takes until the next step begins, and is then counted, and logged if it was slow or large.

use alloc::vec::Vec;

use super::Turn;
use super::batch::RequestKind;
use crate::client::Blocked;
use crate::cluster::slot_of;
use crate::config::Config;
use crate::data::stats::Stats;
use crate::executor::server_state;
use crate::executor::server_state::Conditions;
use crate::executor::state::view::view;
use crate::face::{ConnId, Now};
use crate::features::long_commands::steps;
use crate::features::monitoring::logs::Ended;
use crate::resp::{Arg, split_words};

/// A command that was executed, and whose time is measured.
#[derive(Clone, Copy, Debug)]
pub(super) struct Running {
    pub number: u16,
    pub since_us: u64,
    /// The request's index in the batch; `None` if it was queued in the current transaction.
    pub at: Option<usize>,
    /// The size of its reply.
    pub reply_bytes: u64,
    /// The request or its reply is large enough for COMMANDLOG.
    pub large: bool,
    /// The command is blocked on keys.
    pub waits: bool,
    /// The command is blocked on keys, or goes on in steps: its time is counted when it ends.
    pub goes_on: bool,
}

/// A part of a long command.
#[derive(Clone, Copy, Debug)]
pub(super) enum LongPart {
    /// The call of its handler, which may do the first step.
    Beginning,
    Step,
}

view! {
    /// Where the times of commands are counted.
    pub(super) struct Timing {
        reads { config: Config }
        writes { running: server_state::Running, stats: Stats }
    }
}

impl Timing<'_> {
    /// Adds the time of a command that has ended to its statistics, and to those of the commands that it has called.
    #[inline(always)]
    pub(super) fn add(&mut self, number: u16, micros: u64) {
        let tracking = self.config.latency_tracking;
        if !self.running.nested.is_empty() {
            self.running.nested.settle(self.stats, micros, tracking);
        }
        self.stats.commands[usize::from(number)].add_time(micros, tracking);
    }
}

/// Whether commands are also counted for the slot of their keys.
#[inline(always)]
pub(super) fn counts_slots(config: &Config, conditions: Conditions) -> bool {
    conditions.intersects(Conditions::CLUSTER) && config.measures_slots()
}

impl Turn<'_> {
    /// Counts the time of the last part of a long command, which is now over.
    #[cold]
    pub(super) fn count_long_time(&mut self, now: Now) {
        if let Some((part, since_us)) = self.long_part.take() {
            let micros = now.mono_us.saturating_sub(since_us);
            match part {
                LongPart::Beginning => steps::count_beginning(&mut self.engine.state.long, micros),
                LongPart::Step => steps::count_time(&mut self.engine.state, now, micros),
            }
        }
    }

    /// Counts the time of the last command, which is now over.
    #[inline(always)]
    pub(super) fn count_time(&mut self, now: Now, running: Running) {
        let state = &mut self.engine.state;
        let micros = now.mono_us.saturating_sub(running.since_us);
        if running.goes_on {
            if running.waits {
                self.note_time_before_waiting(running, micros);
            } else if running.large {
                self.record(now, running, None);
            }
            return;
        }
        Timing!(state).add(running.number, micros);
        if counts_slots(&state.config, state.conditions) {
            self.count_for_slot(&running, micros);
        }
        let state = &self.engine.state;
        if running.large || state.logs.want(&state.config, micros) {
            self.record(now, running, Some(micros));
        }
    }

    /// A command is now blocked on keys: its time counts when it ends.
    #[cold]
    fn note_time_before_waiting(&mut self, running: Running, micros: u64) {
        let Some(at) = running.at else {
            return;
        };
        let source = &self.scratch.sources[self.scratch.batch.requests[at].source as usize];
        let session = (self.engine.state.sessions.clients).get_mut(source.conn);
        if let Some(Blocked::Keys(waiting)) = session.and_then(|s| s.blocked.as_deref_mut()) {
            waiting.micros += micros;
        }
    }

    /// Counts what the last command has used for the slot of its keys.
    #[cold]
    fn count_for_slot(&mut self, running: &Running, micros: u64) {
        let state = &mut self.engine.state;
        let command = state.index.all()[usize::from(running.number)];
        let first_slot = |bytes: &[u8], args: &[Arg]| {
            let (mut slot, word) = (None, |i: usize| args[i].of(bytes));
            // (Contradictory arguments have no keys.)
            let _ = command.each_key(args.len(), word, |i, _| {
                slot = slot.or(Some(slot_of(word(i))));
            });
            slot
        };
        let (len, slot) = match running.at {
            Some(at) => {
                let item = &self.scratch.batch.requests[at];
                let RequestKind::Command { args, .. } = item.kind else {
                    return;
                };
                let source = &self.scratch.sources[item.source as usize];
                let bytes = &source.origin.bytes(self.reads)[item.start..item.start + item.len];
                let args = &self.scratch.batch.args[args.0 as usize..args.1 as usize];
                (item.len, first_slot(bytes, args))
            }
            None => {
                let transaction = state.suspended.transaction.as_ref();
                let Some(queued) = transaction.and_then(|transaction| transaction.last()) else {
                    return;
                };
                (
                    queued.request.len(),
                    first_slot(&queued.request, &queued.args),
                )
            }
        };
        let Some(slot) = slot else {
            return;
        };
        let used = state.stats.of_slot(slot);
        used.cpu_us += micros;
        used.bytes_in += len as u64;
        used.bytes_out += running.reply_bytes;
    }

    /// Adds the last command to the logs that have to remember it; without its time if it goes on.
    #[cold]
    fn record(&mut self, now: Now, running: Running, micros: Option<u64>) {
        let state = &mut self.engine.state;
        let inline;
        let (conn, len, words): (ConnId, usize, Vec<&[u8]>) = match running.at {
            None => {
                let Some(transaction) = &state.suspended.transaction else {
                    return;
                };
                let Some(queued) = transaction.last() else {
                    return;
                };
                let words = queued.args.iter().map(|a| a.of(&queued.request)).collect();
                (transaction.conn, queued.request.len(), words)
            }
            Some(at) => {
                let item = &self.scratch.batch.requests[at];
                let source = &self.scratch.sources[item.source as usize];
                let bytes = source.origin.bytes(self.reads);
                let bytes = &bytes[item.start..item.start + item.len];
                let words = match item.kind {
                    RequestKind::Command { args, .. } => {
                        let ranges = &self.scratch.batch.args[args.0 as usize..args.1 as usize];
                        ranges.iter().map(|a| a.of(bytes)).collect()
                    }
                    RequestKind::Inline { line } => {
                        inline = split_words(&bytes[..line]).unwrap_or_default();
                        inline.iter().map(Vec::as_slice).collect()
                    }
                    RequestKind::Memcached { frame, .. } => match frame.shown(bytes) {
                        Some(words) => words.into_vec(),
                        None => return,
                    },
                    RequestKind::Broken(_) => return,
                };
                (source.conn, item.len, words)
            }
        };
        let ended = Ended {
            command: state.index.all()[usize::from(running.number)],
            words: &words,
            micros,
            request_bytes: len as u64,
            reply_bytes: running.reply_bytes,
            waited: false,
        };
        let client = state.sessions.clients.get(conn);
        ended.record(&mut state.logs, now, &state.config, client);
        state.logs.add_waiting(&state.config);
    }
}
