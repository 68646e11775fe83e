//! Runs the interpreter and executes the commands that the script calls.

use alloc::string::String;
use alloc::vec::Vec;
use smallvec::SmallVec;

use super::handle::Executor;
use super::permit::{Refusal, acl_check_cmd, check_command};
use super::rollback;
use super::state::Running;
use crate::client::{Session, alert};
use crate::data::long::Allowed;
use crate::executor::table::{Command, key};
use crate::features::long_commands::inner;
use crate::features::migrate;
use crate::features::monitoring::nested;
use crate::journal::Audience;
use crate::resp::Output;
use crate::script::{self, Debugger, Event, Finished, Outcome, Vm};

/// A script that cannot be suspended (such as one from our primary) is ended after this many slices.
const SLICES_MAX: u64 = 20_000;

/// A script that has run for longer, in microseconds, is not repeated for a long write: others would wait twice.
const REPEATED_US: u64 = 10_000;

/// Why the interpreter stopped running.
pub(crate) enum Driven {
    /// The script has ended.
    Done(Finished),
    /// The script has used up its slice, asks for the time, or a command needs a step of its own.
    Slice,
    /// The script has stopped in the debugger.
    Stopped,
}

/// Runs the interpreter until the script ends or stops in the debugger. Unless `through` is set, also until it has
/// used up a slice, and before and after a command that needs a step of its own. `caller` is the client's session in
/// the first step, while that is taken out.
pub(super) fn drive(
    executor: &mut Executor<'_>,
    running: &mut Running,
    caller: Option<&Session>,
    mut event: Event,
    through: bool,
) -> Driven {
    let failed = Driven::Done(Finished::Error {
        counted: false,
        located: false,
    });
    let Some(mut vm) = running.vm.take() else {
        return failed;
    };
    let driven = loop {
        if !vm.io.log.borrow().is_empty() {
            write_log(executor, &vm);
        }
        match event {
            Event::Command => {
                if command(executor, running, caller, &vm, through) {
                    break Driven::Slice;
                }
            }
            Event::MayRun => acl_check_cmd(executor, running, &vm),
            Event::Clock => {
                if !through {
                    break Driven::Slice;
                }
            }
            Event::Slice => {
                running.slices += 1;
                if !through {
                    break Driven::Slice;
                }
                if running.slices > SLICES_MAX {
                    vm.io.ended.set(Some(script::KILLED));
                }
            }
            Event::Stopped => break Driven::Stopped,
            Event::Outcome(Outcome::Done(finished)) => break Driven::Done(finished),
            Event::Outcome(_) => break failed,
        }
        event = vm.go_on();
    };
    running.vm = Some(vm);
    rollback::hide_changes(executor, running);
    driven
}

#[cold]
fn write_log(executor: &mut Executor<'_>, vm: &Vm) {
    for (level, line) in vm.io.log.borrow_mut().drain(..) {
        executor.log(level, String::from_utf8_lossy(&line).into_owned());
    }
}

/// Executes the command that a script calls. True if the step must end, before or after the command.
fn command(
    executor: &mut Executor<'_>,
    running: &mut Running,
    caller: Option<&Session>,
    vm: &Vm,
    through: bool,
) -> bool {
    let words = vm.io.words.borrow();
    let mut args = SmallVec::<&[u8], 16>::new();
    words.iter().for_each(|word| args.push(word));
    let (args, reply) = (&args[..], &mut *vm.io.reply.borrow_mut());
    reply.clear();
    let found = match running.pending.take() {
        Some(number) => Ok((number, executor.commands().all()[number])),
        None => {
            show(running, vm, |d| d.show_command(args.iter().copied()));
            let found = check_command(executor, running, caller, args);
            found.and_then(|found| rollback::prepare_command(executor, running, found, args))
        }
    };
    // (Debugged scripts are not measured.)
    let timed = running.debug.is_none() && !running.session.is(alert::TRUSTED);
    let has_own_step = timed && executor.nested().needs_own_step();
    let (number, command) = match found {
        Ok(found) => found,
        Err(refusal) => {
            refuse(executor, running, vm, refusal, reply);
            return has_own_step;
        }
    };
    if running.rolls_back() && command.publishes() {
        rollback::count_listeners(executor, command, args, reply);
        show(running, vm, |d| d.show_reply(reply));
        return has_own_step;
    }
    if !through
        && waits(
            executor,
            running,
            (number, command),
            args,
            timed && !has_own_step,
        )
    {
        running.pending = Some(number);
        return true;
    }
    if timed {
        executor.nested().note(number);
    }
    execute(executor, running, vm, (number, command), args, through);
    take_reply(&mut running.session.out, reply);
    if !running.rolls_back() {
        executor.after_nested(running.start);
    }
    show(running, vm, |d| {
        if reply.first() == Some(&b'-') {
            d.show_error(reply.trim_ascii_end());
        }
        d.show_reply(reply);
    });
    has_own_step || running.begun.is_some() || running.pending.is_some()
}

/// Calls `f` if the script is being debugged line by line.
#[inline]
fn show(running: &Running, vm: &Vm, f: impl FnOnce(&mut Debugger)) {
    if running.is_debugged() {
        let mut debugger = vm.io.debugger.borrow_mut();
        debugger.as_mut().filter(|d| d.shows()).map(f);
    }
}

/// Answers a command that may not be executed.
#[cold]
fn refuse(
    executor: &mut Executor<'_>,
    running: &Running,
    vm: &Vm,
    refusal: Refusal,
    reply: &mut Vec<u8>,
) {
    let (number, error) = refusal;
    show(running, vm, |d| match error.strip_prefix(b"ERR ") {
        Some(text) => d.show_error(text),
        None => d.show_error(&[b"-", &error[..]].concat()),
    });
    executor.stats_mut().error(&error);
    if let Some(number) = number {
        executor.stats_mut().commands[number].rejected += 1;
    }
    reply.push(b'-');
    reply.extend_from_slice(&error);
    reply.extend_from_slice(b"\r\n");
}

/// Whether a command is left for a later step: a MIGRATE whose transfer this begins, or a command to be measured.
#[inline]
fn waits(
    executor: &mut Executor<'_>,
    running: &Running,
    (number, command): (usize, &'static Command),
    args: &[&[u8]],
    may_measure: bool,
) -> bool {
    let (session, start) = (&running.session, running.start);
    (command.has_key(key::SENT)
        && migrate::begin_transfer(&mut executor.for_migrate(), session, start, args))
        || (may_measure && nested::needs_own_step(&executor.stats().commands[number], command))
}

/// Executes a command with the protocol and the propagation that the script has chosen.
#[inline]
fn execute(
    executor: &mut Executor<'_>,
    running: &mut Running,
    vm: &Vm,
    (number, command): (usize, &'static Command),
    args: &[&[u8]],
    through: bool,
) {
    running.session.out.resp3 = vm.io.resp3.get();
    let audience = audience(vm.io.replicate.get());
    let effects = &mut executor.keyspace_mut().effects;
    let wanted = effects.wanted;
    effects.wanted &= audience.is_some();
    effects.audience = audience.unwrap_or_default();
    let allowed = allowed(running, command, through, executor.is_in_group());
    running.begun = executor.call_nested(running, (number, command), args, allowed);
    if running.begun.take_if(|begun| begun.is_repeated()).is_some() {
        running.pending = Some(number);
    } else if running.begun.as_ref().is_some_and(|begun| begun.is_write()) {
        running.pending = (!is_worth_repeating(running)).then_some(number);
    }
    running.can_be_repeated &= inner::can_be_repeated(command);
    let effects = &mut executor.keyspace_mut().effects;
    (effects.wanted, effects.audience) = (wanted, Audience::Everyone);
}

/// Moves a command's output to `reply`.
#[inline]
fn take_reply(out: &mut Output, reply: &mut Vec<u8>) {
    match out.whole() {
        Some(bytes) => reply.extend_from_slice(bytes),
        None => out
            .slices()
            .for_each(|bytes| reply.extend_from_slice(bytes)),
    }
    out.advance(out.pending() as usize);
}

/// What a script's command may do in steps.
#[inline]
fn allowed(running: &Running, command: &Command, through: bool, is_in_group: bool) -> Allowed {
    let may_wait = running.is_plain
        && command.is_on_data()
        && !(through || running.busy || running.debug.is_some());
    Allowed {
        reads: may_wait,
        writes: may_wait,
        repeats: is_in_group && !through && running.debug.is_none(),
    }
}

/// Whether a script is run again for its long write: then nobody waits for it meanwhile.
fn is_worth_repeating(running: &Running) -> bool {
    running.can_be_repeated && running.step_us.saturating_sub(running.start.mono_us) < REPEATED_US
}

/// Where a script's writes are propagated to, by the argument of `redis.set_repl`; `None` for nowhere.
fn audience(number: u8) -> Option<Audience> {
    match number {
        0 => None,
        1 => Some(Audience::File),
        2 => Some(Audience::Replicas),
        _ => Some(Audience::Everyone),
    }
}
