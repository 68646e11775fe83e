//! Suspended scripts: they continue step by step and end in a later turn than they began. They may be reported as
//! slow, and be killed; their time is counted at the end.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::call::{end_script, journal_writes, return_interpreter};
use super::debugging;
use super::drive::{Driven, drive};
use crate::client::{Blocked, Session};
use crate::data::error::CommandError;
use crate::exec::logs::Ended;
use crate::exec::long::inner;
use crate::exec::long::interleaving;
use crate::exec::parts::{Conditions, Parts};
use crate::exec::{blocking, pubsub, replies, tracking};
use crate::face::{LogLevel, Now};
use crate::script::{self, Event, Finished, Kind};
use crate::state::long::{Begun, KeptRequest};
use crate::state::scripts::{BUSY_EVAL, BUSY_FUNCTION, EndedScript, Running};

/// Suspends a script; other clients wait until it continues.
pub fn park(parts: &mut Parts, caller: &mut Session, running: Box<Running>) {
    parts.suspended.script = Some(running);
    parts.set(Conditions::SCRIPT, true);
    caller.blocked = Some(Box::new(Blocked::Script));
    parts.keyspace.effects.begin();
}

/// To be called before the cluster may change: the suspended script goes on with the slots with which it began, and so
/// do the further scripts of a transaction.
pub(crate) fn remember_slots(parts: &mut Parts) {
    let (suspended, Some(cluster)) = (&mut parts.suspended, &parts.cluster) else {
        return;
    };
    if let Some(running) = &mut suspended.script {
        (running.slots_at_start).get_or_insert_with(|| cluster.settled_slots());
    }
    if suspended.transaction.is_some() {
        (suspended.admission.slots).get_or_insert_with(|| cluster.settled_slots());
    }
}

/// Runs one step of the suspended script. False if other clients still have to wait: until the script has ended, and
/// for one more step, whose time tells how long the last one took.
pub fn advance(parts: &mut Parts, now: Now) -> bool {
    if parts.suspended.transfers.suspends_server() {
        return parts.suspended.busy().is_some();
    }
    if parts.suspended.interleaving.is_some() {
        return true;
    }
    if let Some(ended) = parts.scripts.ended.take() {
        parts.set(Conditions::SCRIPT, false);
        count_total_time(parts, *ended, now);
        return true;
    }
    let Some(mut running) = parts.suspended.script.take() else {
        // (It was a transaction that waited for MIGRATE or a long write.)
        parts.set(Conditions::SCRIPT, false);
        return true;
    };
    if !debugging::can_continue(parts, &mut running) {
        parts.suspended.script = Some(running);
        return true;
    }
    let Some(vm) = running.vm.as_mut() else {
        return true;
    };
    count_step_time(parts, now.mono_us.saturating_sub(running.step_us));
    running.step_us = now.mono_us;
    if let Some(begun) = running.begun.take() {
        if begun.is_write() && running.pending.is_none() {
            postpone(parts, *running, *begun);
        } else {
            let caller = running.caller;
            parts.suspended.script = Some(running);
            interleaving::begin(parts, now, caller, *begun);
        }
        return true;
    }
    if running.pending.is_some() {
        let tracking = parts.config.latency_tracking;
        parts.running.nested.set_apart(&mut parts.stats, tracking);
    }
    vm.io.clock_us.set(now.mono_us);
    let event = match running.pending {
        Some(_) => Event::Command,
        None => vm.go_on(),
    };
    match drive(parts, &mut running, None, event, false) {
        Driven::Done(finished) => {
            let timed = running.debug.is_none();
            finish_parked(parts, *running, finished, now);
            !timed
        }
        Driven::Stopped => {
            debugging::stop_for_client(parts, &mut running);
            parts.suspended.script = Some(running);
            true
        }
        Driven::Slice => {
            check_busy_threshold(parts, &mut running, now);
            let busy = running.busy;
            parts.suspended.script = Some(running);
            busy
        }
    }
}

/// Gives up a script that has only read so far: it is run again when its first write is prepared.
fn postpone(parts: &mut Parts, mut running: Running, write: Begun) {
    parts.set(Conditions::SCRIPT, false);
    (running.wrote, running.session.commands) = (false, 0);
    // (Keys that it has found expired stay deleted.)
    journal_writes(parts, &running, &running.session);
    let caller = (running.number)
        .and_then(|number| Some((number, parts.sessions.clients.take(running.caller)?)));
    match caller {
        Some((number, mut caller)) => {
            // It was counted when it was suspended.
            let calls = &mut parts.stats.commands[number].calls;
            for count in [calls, &mut parts.stats.processed, &mut caller.commands] {
                *count = count.saturating_sub(1);
            }
            let words: Vec<&[u8]> = running.words.iter().map(Vec::as_slice).collect();
            inner::prepare(parts, &mut caller, KeptRequest::new(number, &words), write);
            parts.sessions.clients.put(caller);
        }
        None => write.abandon(&mut parts.keyspace.store),
    }
    if let Some(mut vm) = running.vm.take() {
        vm.give_up();
        return_interpreter(parts, running, vm);
    }
}

/// Ends a script that was suspended, and sends its reply. Its time is counted with the next step, unless it was
/// debugged.
pub fn finish_parked(parts: &mut Parts, mut running: Running, finished: Finished, now: Now) {
    let (conn, number, in_transaction) = (running.caller, running.number, running.in_transaction);
    if running.debug.is_none() {
        parts.scripts.ended = Some(Box::new(EndedScript {
            number,
            caller: conn,
            words: core::mem::take(&mut running.words),
            reply_bytes: 0,
            slot: running.slot,
            began_us: running.began_us,
            step_us: running.step_us,
        }));
    } else if !running.rolls_back() {
        parts.set(Conditions::SCRIPT, false);
    }
    match parts.sessions.clients.take(conn) {
        Some(mut caller) => {
            let start = caller.out.position();
            debugging::end_session(&running, &mut caller);
            if let Err(error) = end_script(parts, &mut caller, running, finished) {
                if let Some(number) = number {
                    parts.stats.commands[number].failed += 1;
                }
                parts.stats.error(&error.0);
                caller.out.error(&error.0);
            }
            if let Some(ended) = &mut parts.scripts.ended {
                ended.reply_bytes = caller.out.position().saturating_sub(start);
            }
            if in_transaction {
                // The reply is part of EXEC's, which is not complete yet.
                caller.blocked = None;
                parts.sessions.clients.put(caller);
            } else {
                replies::finish_reply(parts, &mut caller, start);
                parts.sessions.clients.put(caller);
                parts.unblock(conn);
            }
        }
        // The client is gone.
        None => {
            journal_writes(parts, &running, &running.session);
            if let Some(vm) = running.vm.take() {
                return_interpreter(parts, running, vm);
            }
        }
    }
    if in_transaction {
        return;
    }
    if !parts.keyspace.events.is_empty() {
        pubsub::publish_events(parts, None, now);
    }
    if parts.keyspace.watches.tracking.any_due() {
        tracking::deliver(parts, None, now);
    }
    if parts.keyspace.watches.waits.any_ready() {
        blocking::serve(parts, now);
    }
}

/// If the suspended script has reached `busy-reply-threshold`: other clients get BUSY from now on.
fn check_busy_threshold(parts: &mut Parts, running: &mut Running, now: Now) {
    let elapsed = running.elapsed_ms(now);
    let threshold = parts.config.busy_reply_threshold;
    debugging::check_busy_threshold(parts, running, elapsed);
    if running.busy || threshold == 0 || elapsed < threshold {
        return;
    }
    running.busy = true;
    parts.log(
        LogLevel::Warning,
        format!(
            "Slow script detected: still in execution after {elapsed} milliseconds. \
             You can try killing the script using the {} command. Script name is: {}.",
            match running.kind {
                Kind::Eval => "SCRIPT KILL",
                Kind::Functions => "FUNCTION KILL",
            },
            String::from_utf8_lossy(&running.name)
        ),
    );
}

/// Distributes the time of a step among the commands that scripts have called in it.
#[inline]
pub fn count_step_time(parts: &mut Parts, micros: u64) {
    if !parts.running.nested.is_empty() {
        let tracking = parts.config.latency_tracking;
        parts
            .running
            .nested
            .settle(&mut parts.stats, micros, tracking);
    }
}

/// Counts the time of a script that was suspended, and adds it to the logs.
fn count_total_time(parts: &mut Parts, ended: EndedScript, now: Now) {
    count_step_time(parts, now.mono_us.saturating_sub(ended.step_us));
    let Some(number) = ended.number else {
        return;
    };
    let micros = now.mono_us.saturating_sub(ended.began_us);
    parts.stats.commands[number].add_time(micros, parts.config.latency_tracking);
    if let Some(slot) = ended
        .slot
        .filter(|_| parts.cluster.is_some() && parts.config.measures_slots())
    {
        let used = parts.stats.of_slot(slot);
        used.cpu_us += micros;
        used.bytes_out += ended.reply_bytes;
    }
    let words: Vec<&[u8]> = ended.words.iter().map(Vec::as_slice).collect();
    let client = parts.sessions.clients.get(ended.caller);
    let ended = Ended {
        command: parts.index.all()[number],
        words: &words,
        micros: Some(micros),
        // (The request was compared with COMMANDLOG's limit when the script was suspended.)
        request_bytes: 0,
        reply_bytes: ended.reply_bytes,
        waited: false,
    };
    ended.record(&mut parts.logs, now, &parts.config, client);
}

/// SCRIPT KILL and FUNCTION KILL.
///
/// # Errors
/// No script is running, or it cannot be killed.
pub fn kill(parts: &mut Parts, kind: Kind) -> Result<(), CommandError> {
    let Some(running) = parts.suspended.script.as_mut() else {
        return Err(CommandError::fixed(
            "NOTBUSY No scripts in execution right now.",
        ));
    };
    // (A debugged script can be killed even if it has written.)
    if running.wrote && running.debug.is_none() {
        return Err(CommandError::fixed(
            "UNKILLABLE Sorry the script already executed write commands against the dataset. You can either wait the script termination or kill the server in a hard way using the SHUTDOWN NOSAVE command.",
        ));
    }
    match (kind, running.kind) {
        (Kind::Eval, Kind::Functions) => return Err(BUSY_FUNCTION),
        (Kind::Functions, Kind::Eval) => return Err(BUSY_EVAL),
        _ => {}
    }
    if let Some(vm) = &running.vm {
        vm.io.ended.set(Some(script::KILLED));
    }
    parts.log(
        LogLevel::Warning,
        "Lua script killed by user with SCRIPT KILL.",
    );
    Ok(())
}
