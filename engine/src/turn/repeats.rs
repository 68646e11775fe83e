//! The shortest way: a pipeline that repeats one command on data, on a server where nothing else goes on.
//!
//! The calls share one context and are counted together. They end with the first that leaves anything to do: only that one
//! goes through all that follows a command.

use super::StepClock;
use super::batch::{Batch, RequestKind};
use crate::client::Session;
use crate::client::limits::{self, EXEMPT_OUTPUT};
use crate::data::context::Data;
use crate::exec::execute;
use crate::exec::logs::is_large;
use crate::exec::parts::Parts;
use crate::face::Now;

/// Most words of a request that takes this way.
pub(super) const MOST_WORDS: usize = 8;

/// The last of the requests. It is executed, but its time is not counted.
pub(super) struct Last {
    /// Its index in the batch.
    pub at: usize,
    /// The time of its step.
    pub now: Now,
    /// The number of commands before it, and the position of its reply.
    pub before: (u64, u64),
    /// The time of the next step, if the clock has been asked for it.
    pub then: Option<Now>,
}

/// Whether the plain requests of a session pass all gates, and nobody follows them one by one.
#[inline]
pub(super) fn are_possible(parts: &Parts, session: &Session) -> bool {
    session.alerts == 0
        && parts.conditions.is_empty()
        && limits::is_exempt(session)
        && parts.sessions.monitors.is_empty()
        && !parts.keyspace.watches.tracking.any_due()
}

/// Executes the plain request at this index, and those that repeat it. `all` is the bytes of their source.
#[inline(always)]
pub(super) fn execute(
    parts: &mut Parts,
    session: &mut Session,
    requests: (&Batch, &[u8]),
    first: (usize, Now),
    clock: &mut StepClock<'_>,
) -> Last {
    match parts.keyspace.effects.log {
        None => execute_all::<false>(parts, session, requests, first, clock),
        Some(_) => execute_all::<true>(parts, session, requests, first, clock),
    }
}

/// `SIGNS`: there is a change log. Without one the loop has no code for it.
#[inline(never)]
fn execute_all<const SIGNS: bool>(
    parts: &mut Parts,
    session: &mut Session,
    (batch, all): (&Batch, &[u8]),
    (first, mut now): (usize, Now),
    clock: &mut StepClock<'_>,
) -> Last {
    let (mut item, mut rest) = (&batch.requests[first], batch.requests[first + 1..].iter());
    let RequestKind::Command { args, shape, .. } = item.kind else {
        unreachable!("a plain request is a command");
    };
    let (number, command, handler) = shape.request(&[], None, 0).plain_command();
    let mut words = [batch.args[args.0 as usize].of(&all[item.start..]); MOST_WORDS];
    let words = &mut words[..(args.1 - args.0) as usize];
    let (precision, writes) = (shape.precision_before(&shape), command.may_write());
    let logged_from_us = parts.logs.wanted_from_us(&parts.config);
    let (mut calls, mut timed_calls) = (0, 0);
    let (id, log) = (session.id, &parts.keyspace.effects.log);
    let is_new_author = SIGNS && log.as_ref().is_some_and(|log| !log.knows(id));

    parts.process.current = Some((id, session.conn, command.name));
    let mut data = execute::plain_data(parts, session, now, None);
    let (bytes, hash, reply_from, outcome, then) = loop {
        let RequestKind::Command { args, hash, .. } = item.kind else {
            unreachable!("a command is repeated");
        };
        let bytes = &all[item.start..][..item.len];
        let args = &batch.args[args.0 as usize..][..words.len()];
        for (word, arg) in words[1..].iter_mut().zip(&args[1..]) {
            *word = arg.of(bytes);
        }
        (data.now, data.first_hash) = (now, (shape.key != 0).then_some(hash));
        data.keyspace.effects.begin();
        let reply_from = data.out.position();
        let outcome = handler(&mut data, words);
        if outcome.is_err() {
            break (bytes, hash, reply_from, outcome, None);
        }
        data.keyspace.deliver_notices();
        let is_over = leaves_nothing(&data, bytes.len(), reply_from)
            && !(is_new_author && data.keyspace.effects.may_need_signature());
        let Some(next) = rest.next().filter(|next| next.repeats && is_over) else {
            break (bytes, hash, reply_from, Ok(()), None);
        };
        let then = clock(precision);
        let micros = then.mono_us.saturating_sub(now.mono_us);
        if micros >= logged_from_us {
            break (bytes, hash, reply_from, Ok(()), Some(then));
        }
        if micros > 0 {
            data.stats.commands[number].add_time(micros, data.config.latency_tracking);
            timed_calls += 1;
        }
        (data.keyspace).end_command(data.db, writes, words, Some(bytes));
        if SIGNS && let Some(log) = &mut data.keyspace.effects.log {
            log.now_us = now.unix_us;
            log.sign(data.keyspace.journal.end(), id, command.name);
        }
        (item, now, calls) = (next, then, calls + 1);
    };

    let stats = &mut parts.stats.commands[number];
    stats.add_instant_calls(calls - timed_calls, parts.config.latency_tracking);
    execute::count(&mut parts.stats, session, number, calls.into());
    session.note_executed(item.start - batch.requests[first].start);
    (session.active_ms, session.last_command) = (now.mono_ms(), Some(shape.number));
    let before = (parts.stats.processed, reply_from);
    let request = shape.request(words, Some(bytes), hash);
    execute::end_plain(parts, session, now, request, reply_from, outcome);
    Last {
        at: first + calls as usize,
        now,
        before,
        then,
    }
}

/// Whether a handler that has succeeded leaves nothing to do but to journal, sign and count its call.
#[inline(always)]
fn leaves_nothing(data: &Data<'_>, request_bytes: usize, reply_from: u64) -> bool {
    let reply_bytes = data.out.position().wrapping_sub(reply_from);
    data.keyspace.long.begun.is_none()
        && data.waiting.is_none()
        && data.keyspace.events.is_empty()
        && !data.keyspace.watches.waits.any_ready()
        && data.out.pending() <= EXEMPT_OUTPUT
        && !is_large(data.config, request_bytes as u64, reply_bytes)
}
