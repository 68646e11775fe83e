//! Suspended scripts: they continue step by step and end in a later turn than they began. They may be reported as
//! slow, and be killed; their time is counted at the end.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::call::{end_script, journal_writes, return_interpreter};
use super::debugging;
use super::drive::{Driven, drive};
use super::handle::Executor;
use super::state::{BUSY_EVAL, BUSY_FUNCTION, EndedScript, Running};
use crate::client::{Blocked, Session};
use crate::data::error::CommandError;
use crate::executor::server_state::Conditions;
use crate::face::{LogLevel, Now};
use crate::features::long_commands::state::{Begun, KeptRequest};
use crate::features::monitoring::logs::Ended;
use crate::script::{self, Event, Finished, Kind};

/// A step counts for at most this long in [`Running::busy_us`]: the process may have been frozen.
const LONGEST_STEP_US: u64 = 100_000;

/// Suspends a script; other clients wait until it continues.
pub(super) fn park(executor: &mut Executor<'_>, caller: &mut Session, running: Box<Running>) {
    executor.suspended_mut().script = Some(running);
    executor.set(Conditions::SCRIPT, true);
    caller.blocked = Some(Box::new(Blocked::Script));
    executor.keyspace_mut().effects.begin();
}

/// To be called before the cluster may change: the suspended script goes on with the slots with which it began, and so
/// do the further scripts of a transaction.
pub(crate) fn remember_slots(executor: &mut Executor<'_>) {
    let suspended = executor.suspended();
    let script_lacks = (suspended.script.as_ref()).is_some_and(|s| s.slots_at_start.is_none());
    let transaction_lacks = suspended.transaction.is_some() && suspended.admission.slots.is_none();
    let Some(cluster) = executor
        .cluster()
        .filter(|_| script_lacks || transaction_lacks)
    else {
        return;
    };
    let slots = cluster.settled_slots();
    let suspended = executor.suspended_mut();
    if let Some(running) = &mut suspended.script {
        running.slots_at_start.get_or_insert_with(|| slots.clone());
    }
    if transaction_lacks {
        suspended.admission.slots = Some(slots);
    }
}

/// Runs one step of the suspended script. False if other clients still have to wait: until the script has ended, and
/// for one more step, whose time tells how long the last one took.
pub(crate) fn advance(executor: &mut Executor<'_>, now: Now) -> bool {
    if executor.suspended().transfers.suspends_server() {
        return executor.suspended().busy().is_some();
    }
    if executor.suspended().interleaving.is_some() {
        return true;
    }
    if let Some(ended) = executor.own_mut().ended.take() {
        executor.set(Conditions::SCRIPT, false);
        count_total_time(executor, *ended, now);
        return true;
    }
    let Some(mut running) = executor.suspended_mut().script.take() else {
        // (It was a transaction that waited for MIGRATE or a long write.)
        executor.set(Conditions::SCRIPT, false);
        return true;
    };
    if !debugging::can_continue(executor, &mut running) {
        executor.suspended_mut().script = Some(running);
        return true;
    }
    let Some(vm) = running.vm.as_mut() else {
        return true;
    };
    let step_us = now.mono_us.saturating_sub(running.step_us);
    executor.count_step_time(step_us);
    if running.busy {
        running.busy_us += step_us.min(LONGEST_STEP_US);
    }
    running.step_us = now.mono_us;
    if let Some(begun) = running.begun.take() {
        if begun.is_write() && running.pending.is_none() {
            postpone(executor, *running, *begun);
        } else {
            let caller = running.caller;
            executor.suspended_mut().script = Some(running);
            executor.interleave(now, caller, *begun);
        }
        return true;
    }
    if running.pending.is_some() {
        executor.measure_next_command();
    }
    vm.io.clock_us.set(now.mono_us);
    let event = match running.pending {
        Some(_) => Event::Command,
        None => vm.go_on(),
    };
    match drive(executor, &mut running, None, event, false) {
        Driven::Done(finished) => {
            let timed = running.debug.is_none();
            finish_parked(executor, *running, finished, now);
            !timed
        }
        Driven::Stopped => {
            debugging::stop_for_client(executor, &mut running);
            executor.suspended_mut().script = Some(running);
            true
        }
        Driven::Slice => {
            check_busy_threshold(executor, &mut running, now);
            let busy = running.busy;
            executor.suspended_mut().script = Some(running);
            busy
        }
    }
}

/// Gives up a script that has only read so far: it is run again when its first write is prepared.
fn postpone(executor: &mut Executor<'_>, mut running: Running, write: Begun) {
    executor.set(Conditions::SCRIPT, false);
    (running.wrote, running.session.commands) = (false, 0);
    // (Keys that it has found expired stay deleted.)
    journal_writes(executor, &running, &running.session);
    let caller = (running.number).and_then(|number| {
        Some((
            number,
            executor.sessions_mut().clients.take(running.caller)?,
        ))
    });
    match caller {
        Some((number, mut caller)) => {
            // The script was counted when it was suspended.
            let stats = executor.stats_mut();
            let calls = &mut stats.commands[number].calls;
            for count in [calls, &mut stats.processed, &mut caller.commands] {
                *count = count.saturating_sub(1);
            }
            let words: Vec<&[u8]> = running.words.iter().map(Vec::as_slice).collect();
            executor.prepare_write(&mut caller, KeptRequest::new(number, &words), write);
            executor.sessions_mut().clients.put(caller);
        }
        None => write.abandon(&mut executor.keyspace_mut().store),
    }
    give_up(executor, running);
}

/// Ends a script where it is, without a reply.
pub(super) fn give_up(executor: &mut Executor<'_>, mut running: Running) {
    if let Some(mut vm) = running.vm.take() {
        vm.give_up();
        return_interpreter(executor, running, vm);
    }
}

/// Ends a script that was suspended, and sends its reply. Its time is counted with the next step, unless it was
/// debugged.
pub(super) fn finish_parked(
    executor: &mut Executor<'_>,
    mut running: Running,
    finished: Finished,
    now: Now,
) {
    let (conn, number, in_transaction) = (running.caller, running.number, running.in_transaction);
    if running.debug.is_none() {
        executor.own_mut().ended = Some(Box::new(EndedScript {
            number,
            caller: conn,
            words: core::mem::take(&mut running.words),
            reply_bytes: 0,
            slot: running.slot,
            began_us: running.began_us,
            step_us: running.step_us,
        }));
    } else if !running.rolls_back() {
        executor.set(Conditions::SCRIPT, false);
    }
    match executor.sessions_mut().clients.take(conn) {
        Some(mut caller) => {
            let start = caller.out.position();
            debugging::end_session(&running, &mut caller);
            if let Err(error) = end_script(executor, &mut caller, running, finished) {
                if let Some(number) = number {
                    executor.stats_mut().commands[number].failed += 1;
                }
                executor.stats_mut().error(&error.0);
                caller.out.error(&error.0);
            }
            if let Some(ended) = &mut executor.own_mut().ended {
                ended.reply_bytes = caller.out.position().saturating_sub(start);
            }
            if in_transaction {
                // The reply is part of EXEC's, which is not complete yet.
                caller.blocked = None;
                executor.sessions_mut().clients.put(caller);
            } else {
                executor.complete_write(caller, start);
            }
        }
        // The client is gone.
        None => {
            journal_writes(executor, &running, &running.session);
            if let Some(vm) = running.vm.take() {
                return_interpreter(executor, running, vm);
            }
        }
    }
    if !in_transaction {
        executor.announce_changes(now);
    }
}

/// If the suspended script has reached `busy-reply-threshold`: other clients get BUSY from now on.
fn check_busy_threshold(executor: &mut Executor<'_>, running: &mut Running, now: Now) {
    let elapsed = running.elapsed_ms(now);
    let threshold = executor.config().busy_reply_threshold;
    debugging::check_busy_threshold(executor, running, elapsed);
    if running.busy || threshold == 0 || elapsed < threshold {
        return;
    }
    running.busy = true;
    executor.log(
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

/// Counts the time of a script that was suspended, and adds it to the logs.
fn count_total_time(executor: &mut Executor<'_>, ended: EndedScript, now: Now) {
    executor.count_step_time(now.mono_us.saturating_sub(ended.step_us));
    let Some(number) = ended.number else {
        return;
    };
    let micros = now.mono_us.saturating_sub(ended.began_us);
    let tracking = executor.config().latency_tracking;
    executor.stats_mut().commands[number].add_time(micros, tracking);
    if let Some(slot) = ended
        .slot
        .filter(|_| executor.cluster().is_some() && executor.config().measures_slots())
    {
        let used = executor.stats_mut().of_slot(slot);
        used.cpu_us += micros;
        used.bytes_out += ended.reply_bytes;
    }
    let words: Vec<&[u8]> = ended.words.iter().map(Vec::as_slice).collect();
    let caller = ended.caller;
    let ended = Ended {
        command: executor.commands().all()[number],
        words: &words,
        micros: Some(micros),
        // (The request was compared with COMMANDLOG's limit when the script was suspended.)
        request_bytes: 0,
        reply_bytes: ended.reply_bytes,
        waited: false,
    };
    executor.record(&ended, now, caller);
}

/// SCRIPT KILL and FUNCTION KILL.
///
/// # Errors
/// No script is running, or it cannot be killed.
pub(super) fn kill(executor: &mut Executor<'_>, kind: Kind) -> Result<(), CommandError> {
    let Some(running) = executor.suspended_mut().script.as_mut() else {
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
    executor.log(
        LogLevel::Warning,
        "Lua script killed by user with SCRIPT KILL.",
    );
    Ok(())
}
