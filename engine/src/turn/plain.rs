//! The short way for the most common requests: short commands on data, from a client in no special state.
//!
//! Such requests often follow each other in a pipeline. All that holds for the server and the session is then checked
//! once, and the session is taken once. Each request is still a step with a time of its own.

use super::batch::{BatchedRequest, RequestKind};
use super::heads::Shape;
use super::{ADOPT_MIN_BYTES, Running, StepClock, Turn, repeats, with_words};
use crate::client::limits;
use crate::exec::execute;
use crate::exec::execute::Gated;
use crate::exec::logs::is_large;
use crate::exec::parts::Conditions;
use crate::face::Now;
use crate::forward;

impl BatchedRequest {
    /// The range of its words, its shape and its key's hash, if it is a short command on data.
    #[inline(always)]
    fn as_plain(&self) -> Option<(&(u32, u32), &Shape, &u64)> {
        match &self.kind {
            RequestKind::Command {
                args,
                canonical: true,
                shape,
                hash,
            } if shape.is_plain && self.len < ADOPT_MIN_BYTES => Some((args, shape, hash)),
            _ => None,
        }
    }
}

impl Turn<'_> {
    /// Executes a request as [`Turn::execute_request`] would, if it is plain; returns whether it is. With a clock, also
    /// does the steps of the plain requests that follow it in its pipeline.
    #[inline(never)]
    pub(super) fn execute_plain(
        &mut self,
        mut now: Now,
        mut at: usize,
        clock: Option<&mut StepClock<'_>>,
    ) -> bool {
        let mut clock = clock.filter(|_| self.has_only_requests());
        let (batch, parts) = (&self.scratch.batch, &mut self.engine.parts);
        let mut item = &batch.requests[at];
        let Some(mut plain) = item.as_plain() else {
            return false;
        };
        if parts.config.maxmemory_clients != 0 || parts.keyspace.watches.tracking.is_on() {
            return false;
        }
        let source = &mut self.scratch.sources[item.source as usize];
        let Some(mut session) = parts.sessions.clients.take_plain(source.conn) else {
            return false;
        };
        let all = source.origin.bytes(self.reads);
        let logged_from_us = parts.logs.wanted_from_us(&parts.config);
        let (reply_bytes, next_step) = loop {
            let (args, shape, hash) = plain;
            let (mut processed, mut reply_from) = (parts.stats.processed, session.out.position());
            let mut asked = None;
            let has_run = if batch.requests.get(at + 1).is_some_and(|next| next.repeats)
                && let Some(clock) = &mut clock
                && repeats::are_possible(parts, &session)
            {
                let last = repeats::execute(parts, &mut session, (batch, all), (at, now), *clock);
                (at, now, (processed, reply_from), asked) =
                    (last.at, last.now, last.before, last.then);
                item = &batch.requests[at];
                true
            } else {
                let bytes = &all[item.start..][..item.len];
                with_words(
                    &batch.args[args.0 as usize..args.1 as usize],
                    bytes,
                    #[inline(always)]
                    |words| {
                        let request = shape.request(words, Some(bytes), *hash);
                        let gated = execute::process_plain(parts, &mut session, now, request);
                        if let Gated::Forward(number) = gated {
                            forward::process(parts, &mut session, now, number, words);
                        }
                        gated == Gated::Passed
                    },
                )
            };
            let replied = session.out.position().wrapping_sub(reply_from);
            if !has_run
                || !session.is_plain()
                || !limits::is_exempt(&session)
                || is_large(&parts.config, item.len as u64, replied)
            {
                self.at = at + 1;
                self.end_request(now, at, session, (processed, reply_from));
                return true;
            }
            source.done = item.start + item.len;
            session.note_executed(item.len);
            parts.sessions.clients.note_output(&mut session);

            let next = (batch.requests.get(at + 1)).filter(|next| next.source == item.source);
            let next = next.and_then(|next| Some((next, next.as_plain()?)));
            let (Some(clock), Some((next, next_plain))) = (&mut clock, next) else {
                break (replied, None);
            };
            let then = asked.unwrap_or_else(|| clock(shape.precision_before(next_plain.1)));
            let micros = then.mono_us.saturating_sub(now.mono_us);
            if micros >= logged_from_us {
                break (replied, Some(then));
            }
            let stats = &mut parts.stats.commands[usize::from(shape.number)];
            stats.add_time(micros, parts.config.latency_tracking);
            (now, at, item, plain) = (then, at + 1, next, next_plain);
        };
        parts.sessions.clients.put(session);
        self.at = at + 1;
        self.running = Some(Running {
            number: plain.1.number,
            since_us: now.mono_us,
            at: Some(at),
            reply_bytes,
            large: false,
            waits: false,
            goes_on: false,
        });
        // The clock was asked, so this step has begun.
        if let Some(now) = next_step {
            self.step_on(now, None);
        }
        true
    }

    /// Whether a step after a plain request has nothing to do but count its time and execute the next.
    #[inline(always)]
    fn has_only_requests(&self) -> bool {
        let parts = &self.engine.parts;
        let counts_slots = parts.is(Conditions::CLUSTER) && parts.config.measures_slots();
        !parts.is(Conditions::SCRIPT)
            && self.exec.is_none()
            && !self.resumes_exec
            && parts.running.nested.is_empty()
            && !counts_slots
    }
}
