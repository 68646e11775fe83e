//! Runs the interpreter and executes the commands that the script calls.

use alloc::string::String;

use smallvec::SmallVec;

use super::permit::{acl_check_cmd, check_command};
use super::rollback;
use crate::client::{Session, alert};
use crate::data::long::Allowed;
use crate::exec::long::inner;
use crate::exec::parts::Parts;
use crate::exec::request::Request;
use crate::exec::table::{Command, Handler};
use crate::exec::{execute, nested, replies, used_keys};
use crate::journal::Audience;
use crate::migrate;
use crate::script::{self, Debugger, Event, Finished, Outcome, Vm};
use crate::state::scripts::Running;

/// A script that cannot be suspended (such as one from our primary) is ended after so many slices.
const SLICES_MAX: u64 = 20_000;

/// A script that has run for longer, in microseconds, is not repeated for a long write: others would wait twice.
const REPEATED_US: u64 = 10_000;

/// Why the interpreter stopped running.
pub enum Driven {
    /// The script has ended.
    Done(Finished),
    /// It has used up its slice, asks for the time, or a command needs a step of its own.
    Slice,
    /// It has stopped in the debugger.
    Stopped,
}

/// Runs the interpreter until the script ends or stops in the debugger. Unless `through` is set, also until it has
/// used up a slice, and before and after a command that needs a step of its own. `caller` is the client's session in
/// the first step, while that is taken out.
pub fn drive(
    parts: &mut Parts,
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
        for (level, line) in vm.io.log.borrow_mut().drain(..) {
            parts.log(level, String::from_utf8_lossy(&line).into_owned());
        }
        match event {
            Event::Command => {
                if command(parts, running, caller, &vm, through) {
                    break Driven::Slice;
                }
            }
            Event::MayRun => acl_check_cmd(parts, running, &vm),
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
    rollback::hide_changes(parts, running);
    driven
}

/// Executes the command that a script calls. True if the step must end, before or after the command.
fn command(
    parts: &mut Parts,
    running: &mut Running,
    caller: Option<&Session>,
    vm: &Vm,
    through: bool,
) -> bool {
    let words = core::mem::take(&mut *vm.io.words.borrow_mut());
    let args: SmallVec<[&[u8]; 8]> = words.iter().collect();
    let mut reply = core::mem::take(&mut *vm.io.reply.borrow_mut());
    reply.clear();
    let show = |f: &dyn Fn(&mut Debugger)| {
        let mut debugger = vm.io.debugger.borrow_mut();
        debugger.as_mut().filter(|d| d.shows()).map(f);
    };
    let found = match running.pending.take() {
        Some(number) => Ok((number, parts.index.all()[number])),
        None => {
            show(&|d| d.show_command(args.iter().copied()));
            let found = check_command(parts, running, caller, &args);
            found.and_then(|found| rollback::prepare_command(parts, running, found, &args))
        }
    };
    // (Debugged scripts are not measured.)
    let timed = running.debug.is_none() && !running.session.is(alert::TRUSTED);
    let mut step_ends = timed && parts.running.nested.needs_own_step();
    match found {
        Ok((_, command)) if running.rolls_back() && command.publishes() => {
            rollback::count_listeners(parts, command, &args, &mut reply);
            show(&|d| d.show_reply(&reply));
        }
        Ok((number, command))
            if !through
                && migrate::begin_nested(
                    parts,
                    &running.session,
                    running.start,
                    command,
                    &args,
                ) =>
        {
            running.pending = Some(number);
            step_ends = true;
        }
        Ok((number, command))
            if timed
                && !through
                && !step_ends
                && nested::needs_own_step(&parts.stats.commands[number], command) =>
        {
            running.pending = Some(number);
            step_ends = true;
        }
        Ok((number, command)) => {
            if timed {
                parts.running.nested.note(number);
            }
            let used = &mut parts.suspended.used_by_scripts;
            let used_before = used.len();
            let request = Request {
                args: &args,
                raw: None,
                command: Some((number, command)),
                first_hash: used_keys::add_command(
                    used,
                    parts.keyspace.store.hasher(),
                    command,
                    &args,
                ),
            };
            inner::before(
                parts,
                running.session.db,
                &args,
                allowed(running, command, through),
            );
            let session = &mut running.session;
            session.out.resp3 = vm.io.resp3.get();
            let wanted = parts.keyspace.effects.wanted;
            let audience = audience(vm.io.replicate.get());
            parts.keyspace.effects.wanted &= audience.is_some();
            parts.keyspace.effects.audience = audience.unwrap_or_default();
            execute::call(parts, session, running.start, number, command, &request);
            running.begun = inner::after(&mut parts.keyspace, number, &args);
            if let Some(begun) = &running.begun {
                if begun.is_write() {
                    parts.suspended.used_by_scripts.truncate(used_before);
                    running.pending = (!is_worth_repeating(running)).then_some(number);
                } else {
                    parts.running.nested.take_back(number);
                }
                step_ends = true;
            }
            running.can_be_repeated &= inner::can_be_repeated(command);
            parts.keyspace.effects.wanted = wanted;
            parts.keyspace.effects.audience = Audience::Everyone;
            let out = &mut running.session.out;
            out.slices()
                .for_each(|bytes| reply.extend_from_slice(bytes));
            out.advance(out.pending() as usize);
            if !running.rolls_back() {
                replies::after_nested(parts, running.start);
            }
            if reply.first() == Some(&b'-') {
                show(&|d| d.show_error(reply.trim_ascii_end()));
            }
            show(&|d| d.show_reply(&reply));
        }
        Err((command, error)) => {
            show(&|d| match error.strip_prefix(b"ERR ") {
                Some(text) => d.show_error(text),
                None => d.show_error(&[b"-", &error[..]].concat()),
            });
            parts.stats.error(&error);
            if let Some(number) = command {
                parts.stats.commands[number].rejected += 1;
            }
            reply.push(b'-');
            reply.extend_from_slice(&error);
            reply.extend_from_slice(b"\r\n");
        }
    }
    drop(args);
    *vm.io.words.borrow_mut() = words;
    *vm.io.reply.borrow_mut() = reply;
    step_ends
}

/// What a script's command may do in steps.
#[inline]
fn allowed(running: &Running, command: &Command, through: bool) -> Allowed {
    let may_wait = running.is_plain
        && matches!(command.handler, Handler::Data(_))
        && !(through || running.busy || running.debug.is_some());
    Allowed {
        reads: may_wait,
        writes: may_wait,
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
