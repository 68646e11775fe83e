//! The steps of long commands, at the end of each turn, and what follows the last one.

use alloc::boxed::Box;
use core::mem;

use super::interleaving::Interleaver;
use super::state::{Call, LongCommands, PartOf, abandon};
use super::{LongWork, block, enqueue, inner, interleaving, release};
use crate::client::{Holder, Session, alert, limits};
use crate::data::allowance::NO_MEMORY;
use crate::data::context::Data;
use crate::data::error::CommandError;
use crate::data::long::{Product, Views, Work};
use crate::data::pace;
use crate::executor::delivery::Delivery;
use crate::executor::locks::Locking;
use crate::executor::replies;
use crate::executor::request::Request;
use crate::executor::server_state::ServerState;
use crate::face::Now;
use crate::features::memory::client_memory::Closing;
use crate::features::memory::evict::{self, Eviction, Room};
use crate::features::monitoring::logs::{Ended, is_large};
use crate::features::tracking;
use crate::resp::Output;

/// The number of commands that take turns. The others wait, since each of these has an incomplete result in memory.
const AT_A_TIME: usize = 4;

/// A turn has one step, and one more each time it has executed this number of requests, up to [`MOST_STEPS`].
const REQUESTS_PER_STEP: u64 = 32;

const MOST_STEPS: u64 = 8;

/// Processes a client's request, as the turn does with a new one.
pub(crate) type Dispatch = fn(&mut ServerState, &mut Session, Now, Request<'_>);

/// The number of steps of a turn, by the number of requests that it has executed.
pub(crate) fn steps_after(requests: u64) -> u64 {
    (1 + requests / REQUESTS_PER_STEP).min(MOST_STEPS)
}

/// Whether a step can be done now.
#[inline]
pub(crate) fn can_step(state: &ServerState) -> bool {
    !state.long.is_empty()
        && (!state.suspended.owns_data() || state.suspended.interleaving.is_some())
        && !state.suspended.transfers.suspends_server()
        && !state.debug.reloading
}

/// Does a step of the next command. [`count_time`] must be called before anything else happens.
#[cold]
pub(crate) fn step(state: &mut ServerState, now: Now, dispatch: Dispatch) {
    let Some((mut call, work)) = state.long.queue.pop_front() else {
        return;
    };
    // (The directive may have been changed to 0 meanwhile.)
    let at_once = (state.config.long_command_step.wrapping_sub(1) as usize).saturating_add(1);
    let units = pace::step_units(at_once);
    if let Work::Reply(views, _) | Work::Build(views, _) = &work
        && (views.lookups.is_some() || views.finder.is_some())
    {
        let answer = |mut d: Data<'_>| {
            if let Some(lookups) = &views.lookups {
                lookups.answer(&mut d, units);
            }
            if let Some(finder) = &views.finder {
                finder.answer(&mut d);
            }
        };
        if let Some(mut session) = state.sessions.clients.take(call.conn) {
            answer(state.data(&mut session, now, None));
            state.sessions.clients.put(session);
        } else {
            answer(state.data(&mut Session::trusted(now), now, None));
        }
    }
    let store = &mut state.keyspace.store;
    let left = match work {
        Work::Keys(id) => match store.listing_step(id, units) {
            None => Some(Work::Keys(id)),
            Some(reply) => {
                end_read(state, now, &mut call, Ok(reply));
                None
            }
        },
        Work::Reply(views, mut task) => match pace::step(task.as_mut()) {
            None => Some(Work::Reply(views, task)),
            Some(reply) => {
                abandon(store, Work::Reply(views, task));
                end_read(state, now, &mut call, reply);
                None
            }
        },
        Work::Build(views, mut task) => match pace::step(task.as_mut()) {
            None => Some(Work::Build(views, task)),
            Some(result) => {
                drop(task);
                if !end_write(state, now, &mut call, views, result, dispatch) {
                    return;
                }
                None
            }
        },
        Work::Evict(reserved) => match evict_step(state, now) {
            Room::Evicting => Some(Work::Evict(reserved)),
            Room::Enough => {
                drop(reserved);
                return execute_again(state, now, &mut call, dispatch);
            }
            Room::Exhausted => {
                end_read(state, now, &mut call, Err(NO_MEMORY));
                None
            }
        },
        Work::Wait => {
            if let Some(session) = state.sessions.clients.get_mut(call.conn) {
                session.long_write_at = session.commands;
            }
            execute_again(state, now, &mut call, dispatch);
            return;
        }
    };
    state.long.stepped = Some((call, left));
}

/// Evicts for a write that waits for memory, and sends the events and invalidations of the evicted keys.
fn evict_step(state: &mut ServerState, now: Now) -> Room {
    let room = evict::evict_for_retry(&mut Eviction!(state), now);
    replies::after_nested(state, now);
    if state.keyspace.watches.tracking.any_due() {
        tracking::deliver(&mut Delivery!(state), None, now);
    }
    room
}

/// Adds the time of a long command's beginning to the command, unless that is a part of a transaction or script.
pub(crate) fn count_beginning(long: &mut LongCommands, micros: u64) {
    if let Some((call, _)) = long.queue.back_mut()
        && matches!(call.part_of, PartOf::Nothing)
    {
        call.add_time(micros);
    }
}

/// Counts the time of the last step. If that step has ended its command, also counts and logs the command.
#[cold]
pub(crate) fn count_time(state: &mut ServerState, now: Now, micros: u64) {
    let Some((mut call, left)) = state.long.stepped.take() else {
        return;
    };
    call.add_time(micros);
    if let Some(work) = left {
        let place = match call.part_of {
            PartOf::Suspended => 0,
            _ => state.long.queue.len().min(AT_A_TIME - 1),
        };
        return state.long.queue.insert(place, (call, work));
    }
    let stats = &mut state.stats.commands[call.request.number];
    let longest_us = stats.longest_us.max(call.longest_us);
    stats.add_time(call.micros, state.config.latency_tracking);
    stats.longest_us = longest_us;
    let request_bytes = call.request.bytes.len() as u64;
    let is_measured = state.config.cluster_enabled && state.config.measures_slots();
    if let Some(slot) = call.slot.filter(|_| is_measured) {
        let used = state.stats.of_slot(slot);
        used.cpu_us += call.micros;
        used.bytes_in += request_bytes;
        used.bytes_out += call.reply_bytes;
    }
    if state.logs.want(&state.config, call.micros)
        || is_large(&state.config, request_bytes, call.reply_bytes)
    {
        let ended = Ended {
            command: state.index.all()[call.request.number],
            words: &call.request.words(),
            micros: Some(call.micros),
            request_bytes,
            reply_bytes: call.reply_bytes,
            waited: true,
        };
        let client = state.sessions.clients.get(call.conn);
        ended.record(&mut state.logs, now, &state.config, client);
        state.logs.add_waiting(&state.config);
    }
}

fn end_read(
    state: &mut ServerState,
    now: Now,
    call: &mut Call,
    reply: Result<Output, CommandError>,
) {
    let unread_bytes = (state.sessions.clients.get(call.conn)).map_or(0, |it| it.out.pending());
    let reply = match unread_bytes > call.unread_bytes_max {
        true => Err(NO_MEMORY),
        false => reply,
    };
    let reply = reply.unwrap_or_else(|error| {
        state.stats.commands[call.request.number].failed += 1;
        state.stats.error(&error.0);
        let mut reply = Output::default();
        reply.error(&error.0);
        reply
    });
    if let (PartOf::Suspended, Some(script)) = (&call.part_of, &mut state.suspended.script) {
        script.add_to_reply(&reply);
        return interleaving::end(&mut Interleaver!(state), now, call);
    }
    let Some(mut session) = state.sessions.clients.take(call.conn) else {
        return;
    };
    session.blocked = None;
    let start = session.out.position();
    session.out.append(reply);
    call.reply_bytes = session.out.position() - start;
    if let PartOf::Reply(replies, mut reads) = mem::replace(&mut call.part_of, PartOf::Nothing) {
        session.out.append(replies);
        if let Some((mut next, work)) = reads.pop_front() {
            if let PartOf::Reply(_, later) = &mut next.part_of {
                *later = reads;
            }
            next.notices = mem::take(&mut call.notices);
            block(&mut session);
            enqueue(&mut LongWork!(state), next, work);
        }
    }
    go_on(state, now, call, session);
}

/// Executes a write whose result is prepared; false if it has not passed the gates.
fn end_write(
    state: &mut ServerState,
    now: Now,
    call: &mut Call,
    views: Views,
    result: Result<Product, CommandError>,
    dispatch: Dispatch,
) -> bool {
    if matches!(call.part_of, PartOf::Suspended) {
        inner::keep_prepared(
            &mut state.long,
            &mut state.keyspace,
            &state.suspended,
            call.request.clone(),
            views,
            result,
        );
        interleaving::end(&mut Interleaver!(state), now, call);
        return true;
    }
    Locking!(state).release(Holder::LongWrite);
    if !matches!(call.part_of, PartOf::Nothing) {
        inner::keep_prepared(
            &mut state.long,
            &mut state.keyspace,
            &state.suspended,
            call.request.clone(),
            views,
            result,
        );
        if !call.is_of_primary() {
            execute_again(state, now, call, dispatch);
        }
        return true;
    }
    state.keyspace.long.prepared = Some((views, result));
    let processed = state.stats.processed;
    execute_again(state, now, call, dispatch);
    if let Some((views, unused)) = state.keyspace.long.prepared.take() {
        release(&mut state.keyspace.store, views, unused);
    }
    state.stats.processed != processed
}

/// Processes the client's request like a new one.
fn execute_again(state: &mut ServerState, now: Now, call: &mut Call, dispatch: Dispatch) {
    let Some(mut session) = state.sessions.clients.take(call.conn) else {
        return;
    };
    let kept = match &call.part_of {
        PartOf::Request(outer) => outer,
        _ => &call.request,
    };
    session.blocked = None;
    let start = session.out.position();
    if !session.is(alert::CLOSING) {
        let request = Request {
            args: &kept.words(),
            raw: Some(&kept.bytes),
            command: Some((kept.number, state.index.all()[kept.number])),
            first_hash: None,
        };
        dispatch(state, &mut session, now, request);
    }
    if session.is_postponed() {
        // The postponed request goes back in front of the session's others.
        crate::executor::request::put_in_front(&mut session, kept.bytes.to_vec());
    }
    if let Some(transaction) = &mut state.suspended.transaction {
        transaction.interrupted = true;
    }
    call.reply_bytes = session.out.position().saturating_sub(start);
    go_on(state, now, call, session);
}

/// Puts back a session whose command has ended.
fn go_on(state: &mut ServerState, now: Now, call: &mut Call, mut session: Box<Session>) {
    let overrun = limits::overrun(&mut session, &state.config, now);
    let is_over = session.is(alert::CLOSING) && session.out.pending() == 0;
    state.sessions.clients.put(session);
    if overrun {
        Closing!(state).close_for_output(call.conn, now);
    } else if is_over {
        state.sessions.clients.doom(call.conn);
    }
    state.sessions.clients.queue_output(call.conn);
    state.sessions.clients.resume(call.conn);
    let tracking = &mut state.keyspace.watches.tracking;
    call.notices.append(&mut tracking.take_due());
    tracking.put_back(mem::take(&mut call.notices));
}
