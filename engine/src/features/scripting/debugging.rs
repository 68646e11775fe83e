//! Debugging sessions of scripts: see [`crate::script::Debugger`].
//!
//! A session with SCRIPT DEBUG SYNC blocks other clients, like any suspended script. Sessions whose changes are
//! rolled back run beside other clients, each with an interpreter of its own. Both wait until their client sends the
//! next debugger command, which comes as an ordinary request, or until the client is gone.

use alloc::boxed::Box;

use super::call::{end_script, number_of_keys, remember_client, start};
use super::drive::{Driven, drive};
use super::handle::Executor;
use super::parked::{finish_parked, park};
use super::permit::{Call, check_script};
use super::rollback;
use super::state::{Debug, Running};
use crate::client::{Blocked, Holder, Session, Until, alert};
use crate::data::error::{CommandError, Outcome};
use crate::executor::request::Request;
use crate::executor::server_state::{Conditions, Server};
use crate::face::{LogLevel, Now};
use crate::resp::Output;
use crate::script::{self, Debugger, Event, Job, Kind, Vm};

/// Most sessions with rollback at the same time.
const ROLLBACK_SESSIONS_MAX: usize = 64;

/// A script that runs for this many milliseconds is stopped in the debugger, if `busy-reply-threshold` is 0.
const DEFAULT_THRESHOLD_MS: u64 = 5000;

/// `EVAL` of a client in debug mode: begins a session.
pub(crate) fn begin(s: &mut Server<'_>, args: &[&[u8]], read_only: bool) -> Outcome {
    if s.session.is(alert::MULTI) {
        return Err(CommandError::fixed(
            "ERR Scripts cannot be debugged in a transaction",
        ));
    }
    let Err(error) = try_begin(s, args, read_only) else {
        return Ok(());
    };
    // (As in Redis, the end of the session is announced before the error.)
    s.session.out.array(1);
    s.session.out.simple(END);
    let executor = &mut Executor::of(s.state);
    executor.stats_mut().error(&error.0);
    if let Some((number, _)) = executor.commands().find_original(args[0]) {
        executor.stats_mut().commands[number].failed += 1;
    }
    s.session.out.error(&error.0);
    s.session.set(alert::CLOSING, true);
    Ok(())
}

/// The last line of every session.
const END: &str = "<endsession>";

fn try_begin(s: &mut Server<'_>, args: &[&[u8]], read_only: bool) -> Result<(), CommandError> {
    let error = |text: &[u8]| CommandError::text([b"ERR ", text].concat());
    let sync = s.session.is(alert::DEBUGS_SYNC);
    let executor = &mut Executor::of(s.state);
    if !sync && executor.own().with_rollback.len() >= ROLLBACK_SESSIONS_MAX {
        return Err(error(b"Too many scripts are being debugged"));
    }
    if executor.suspended().script.is_some() || executor.keyspace().effects.is_open() {
        return Err(error(b"Another script is under way"));
    }
    let keys = number_of_keys(args[2], args.len() - 3)?;
    let head = script::shebang(args[1]).map_err(|why| error(&why))?;
    let vm = Vm::debugging(Debugger::new(args[1])).map_err(|why| error(why.as_bytes()))?;
    let mut vm = Box::new(vm);
    let compiled = vm.start(Job::Compile(args[1][head.code..].to_vec()));
    let Event::Outcome(script::Outcome::Compiled(compiled)) = compiled else {
        return Err(error(b"the interpreter is busy"));
    };
    let function = compiled
        .map_err(|why| error(&[b"Error compiling script (new function): ", &why[..]].concat()))?;
    let call = Call {
        kind: Kind::Eval,
        function,
        name: &script::sha1hex(args[1]),
        flags: head.flags,
        read_only,
        keys,
        words: &args[3..],
        all: args,
    };
    let oom = check_script(executor, s.session, s.now, &call)?;
    let how = if sync { "synchronous" } else { "rolled back" };
    let text = alloc::format!("Debugging session ({how}) started");
    executor.log(LogLevel::Warning, text);
    let (mut running, event) = start(executor, s.session, s.now, &call, vm, oom);
    remember_client(&mut running, executor, s.session);
    running.debug = Some(Debug {
        stopped: false,
        rollback: (!sync).then(Box::default),
    });
    running.words = args.iter().map(|word| word.to_vec()).collect();
    if sync {
        executor.keyspace_mut().effects.open();
        running.own_transaction = true;
        // Other clients get BUSY from the beginning.
        running.busy = true;
    } else {
        // The script's reads must not update the keys' access times.
        running.session.no_touch = true;
    }
    s.session.set(alert::DEBUGGING, true);
    go_on(executor, s.session, Box::new(running), event)
}

/// Takes the place of [`crate::executor::execute::process`] for a client whose script is being debugged.
#[cold]
pub(crate) fn process(
    executor: &mut Executor<'_>,
    session: &mut Session,
    now: Now,
    request: Request<'_>,
) {
    if executor.suspended().interleaving.is_some() {
        (executor.sessions_mut()).postpone(session, Until::Unlocked(Holder::Interleaving));
    } else {
        let start = session.out.position();
        session.active_ms = now.mono_ms();
        command(executor, session, now, request.args);
        executor.after_command(session, now, start);
    }
    executor.after_request(session, now, &request);
}

/// Handles the next command of the debugger's client.
fn command(executor: &mut Executor<'_>, session: &mut Session, now: Now, args: &[&[u8]]) {
    let Some(mut running) = take(executor, session) else {
        // (Unreachable: a session in this state has a stopped script.)
        return session.set(alert::CLOSING, true);
    };
    // Time only counts while the script runs.
    running.start = now;
    running.slices = 0;
    let Some(vm) = running.vm.as_mut() else {
        return session.set(alert::CLOSING, true);
    };
    let accepted = (vm.io.debugger.borrow_mut().as_mut()).is_some_and(|d| d.accept(args));
    if accepted {
        let mut words = vm.io.words.borrow_mut();
        words.clear();
        args.iter().for_each(|word| words.push(word));
    }
    vm.io.clock_us.set(now.mono_us);
    let event = vm.go_on();
    let number = running.number;
    if let Err(error) = go_on(executor, session, running, event) {
        executor.stats_mut().error(&error.0);
        if let Some(number) = number {
            executor.stats_mut().commands[number].failed += 1;
        }
        session.out.error(&error.0);
    }
}

/// Takes the client's stopped script.
fn take(executor: &mut Executor<'_>, session: &Session) -> Option<Box<Running>> {
    let mine = |running: &Running| running.caller == session.conn && running.is_stopped();
    let suspended = executor.suspended_mut();
    if suspended.script.as_deref().is_some_and(mine) {
        return suspended.script.take();
    }
    let scripts = executor.own_mut();
    let at = scripts.with_rollback.iter().position(mine)?;
    Some(Box::new(scripts.with_rollback.remove(at)))
}

/// Runs the script until it stops, uses up its slice, or ends.
fn go_on(
    executor: &mut Executor<'_>,
    session: &mut Session,
    mut running: Box<Running>,
    event: Event,
) -> Result<(), CommandError> {
    if let Some(debug) = &mut running.debug {
        debug.stopped = false;
    }
    match drive(executor, &mut running, None, event, false) {
        Driven::Done(finished) => {
            if !running.rolls_back() {
                executor.set(Conditions::SCRIPT, false);
            }
            end_session(&running, session);
            return end_script(executor, session, *running, finished);
        }
        Driven::Stopped => {
            stop(&mut running, &mut session.out);
            session.blocked = None;
        }
        Driven::Slice => session.blocked = Some(Box::new(Blocked::Script)),
    }
    if !running.rolls_back() {
        let blocked = session.blocked.take();
        park(executor, session, running);
        session.blocked = blocked;
    } else {
        executor.keyspace_mut().effects.begin();
        executor.own_mut().with_rollback.push(*running);
    }
    Ok(())
}

/// The script has stopped: sends the debugger's output.
fn stop(running: &mut Running, out: &mut Output) {
    send_lines(running, out, None);
    if let Some(debug) = &mut running.debug {
        debug.stopped = true;
    }
}

/// Ends a debugging session: sends the remaining output; EVAL's reply follows, then the connection is closed.
pub(super) fn end_session(running: &Running, session: &mut Session) {
    if running.debug.is_some() {
        send_lines(running, &mut session.out, Some(END));
        session.set(alert::DEBUGGING, false);
        session.set(alert::CLOSING, true);
    }
}

/// Sends the debugger's output, each line as a simple string.
fn send_lines(running: &Running, out: &mut Output, last: Option<&str>) {
    let lines = running.vm.as_ref().and_then(|vm| {
        let mut debugger = vm.io.debugger.borrow_mut();
        Some(debugger.as_mut()?.take_lines())
    });
    let lines = lines.unwrap_or_default();
    out.array(lines.len() + usize::from(last.is_some()));
    for mut line in lines {
        line.iter_mut()
            .filter(|c| matches!(c, b'\r' | b'\n'))
            .for_each(|c| *c = b' ');
        out.raw(b"+");
        out.raw(&line);
        out.raw(b"\r\n");
    }
    if let Some(last) = last {
        out.simple(last);
    }
}

/// Like [`stop`], for a script whose client is blocked.
pub(super) fn stop_for_client(executor: &mut Executor<'_>, running: &mut Running) {
    let conn = running.caller;
    match executor.sessions_mut().clients.get_mut(conn) {
        Some(session) => {
            stop(running, &mut session.out);
            executor.sessions_mut().unblock(conn);
        }
        // (The script will run to its end: see `can_continue`.)
        None => stop(running, &mut Output::default()),
    }
}

/// Whether the script can continue: it is not stopped, or it was killed, or its client is gone.
pub(super) fn can_continue(executor: &Executor<'_>, running: &mut Running) -> bool {
    if !running.is_stopped() {
        return true;
    }
    let Some(vm) = &running.vm else {
        return true;
    };
    let gone = executor.sessions().clients.get(running.caller).is_none();
    if gone && let Some(debugger) = vm.io.debugger.borrow_mut().as_mut() {
        debugger.leave();
    }
    let wakes = gone || vm.io.ended.get().is_some();
    if wakes && let Some(debug) = &mut running.debug {
        debug.stopped = false;
    }
    wakes
}

/// If the script has run for too long: stops it in the debugger, or ends it if its client is gone.
pub(super) fn check_busy_threshold(executor: &Executor<'_>, running: &Running, elapsed_ms: u64) {
    let threshold_ms = match executor.config().busy_reply_threshold {
        0 => DEFAULT_THRESHOLD_MS,
        threshold => threshold,
    };
    let Some(vm) = running.vm.as_ref().filter(|_| running.debug.is_some()) else {
        return;
    };
    if elapsed_ms < threshold_ms {
        return;
    }
    if executor.sessions().clients.get(running.caller).is_none() {
        vm.io.ended.set(Some(script::TIMEOUT));
    } else if let Some(debugger) = vm.io.debugger.borrow_mut().as_mut() {
        debugger.stop();
    }
}

/// Runs one slice of each script with rollback. Those whose client is gone are ended.
pub(crate) fn advance(executor: &mut Executor<'_>, now: Now) {
    if executor.own().with_rollback.is_empty() {
        return;
    }
    for mut running in core::mem::take(&mut executor.own_mut().with_rollback) {
        if executor.sessions().clients.get(running.caller).is_none() {
            if let Some(debug) = running.debug.take() {
                rollback::end(executor, debug);
            }
            continue;
        }
        if running.is_stopped() {
            executor.own_mut().with_rollback.push(running);
            continue;
        }
        let Some(vm) = running.vm.as_mut() else {
            continue;
        };
        vm.io.clock_us.set(now.mono_us);
        let event = vm.go_on();
        match drive(executor, &mut running, None, event, false) {
            Driven::Done(finished) => {
                finish_parked(executor, running, finished, now);
                continue;
            }
            Driven::Stopped => stop_for_client(executor, &mut running),
            Driven::Slice => {
                let elapsed = running.elapsed_ms(now);
                check_busy_threshold(executor, &running, elapsed);
            }
        }
        executor.own_mut().with_rollback.push(running);
    }
}
