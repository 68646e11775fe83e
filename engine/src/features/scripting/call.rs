//! A call of a script or function: how it begins and ends.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use smallvec::SmallVec;

use super::handle::Executor;
use super::permit::{self, Call};
use super::rollback;
use super::state::{Running, Scripts};
use crate::client::{Session, alert};
use crate::cluster::slot_of;
use crate::config;
use crate::data::error::CommandError;
use crate::face::{Address, ConnId, Listener, LogLevel, Now};
use crate::features::long_commands::inner;
use crate::features::tracking;
use crate::script::{self, Event, Finished, Job, Vm};

/// Parses the numkeys argument.
///
/// # Errors
/// It is not an integer, or out of range.
pub(crate) fn number_of_keys(word: &[u8], words_after: usize) -> Result<usize, CommandError> {
    let n = crate::value::number::parse_i64(word).ok_or(CommandError::NOT_INTEGER)?;
    if n > words_after as i64 {
        return Err(CommandError::fixed(
            "ERR Number of keys can't be greater than number of args",
        ));
    }
    usize::try_from(n).map_err(|_| CommandError::fixed("ERR Number of keys can't be negative"))
}

/// To be called if a script goes on after its first step: its client may be gone when a command is denied.
pub(super) fn remember_client(running: &mut Running, executor: &Executor<'_>, caller: &Session) {
    if caller.is(alert::LIMITED) {
        running.client = executor.client_line(caller, running.start);
    }
}

/// What `maxmemory` leaves to a client's Lua code.
#[derive(Clone, Copy)]
pub(super) struct MemoryLimit {
    allowed_bytes: usize,
    /// By how many bytes `maxmemory` is exceeded already.
    excess_bytes: usize,
}

impl MemoryLimit {
    pub(crate) fn of(executor: &Executor<'_>, caller: &Session) -> MemoryLimit {
        let maxmemory = match caller.is(alert::TRUSTED) {
            true => 0,
            false => executor.config().maxmemory,
        };
        MemoryLimit {
            allowed_bytes: executor.keyspace().left_to_work(maxmemory),
            excess_bytes: executor.keyspace().excess_bytes(maxmemory),
        }
    }

    /// Limits the next job of an interpreter, which also needs `request_bytes` for what it is given. What functions have kept
    /// of the margin is not given again.
    pub(crate) fn apply(self, vm: &Vm, request_bytes: usize) {
        // Lua counts its many small blocks without their padding, which adds up to a half.
        let bytes = (self.allowed_bytes / 3 * 2).saturating_add(request_bytes);
        let kept_bytes = vm.io.kept_bytes().min(self.excess_bytes) / 3 * 2;
        vm.io.allowed_bytes.set(bytes.saturating_sub(kept_bytes));
    }
}

/// Starts a script in its interpreter.
pub(super) fn start(
    executor: &mut Executor<'_>,
    caller: &Session,
    now: Now,
    call: &Call<'_>,
    mut vm: Box<Vm>,
    oom: bool,
) -> (Running, Event) {
    vm.io.verbosity.set(verbosity(executor.config().loglevel));
    let argument_bytes = {
        let mut words = vm.io.words.borrow_mut();
        words.clear();
        call.words.iter().for_each(|word| words.push(word));
        2 * words.bytes()
    };
    let limit = MemoryLimit::of(executor, caller);
    limit.apply(&vm, argument_bytes);
    let may_write_bytes = limit.allowed_bytes.saturating_add(argument_bytes);
    let declared = call.flags & script::flag::COMPATIBLE == 0;
    executor.nested().begin();
    let began_us = executor.own().step_us.unwrap_or(now.mono_us);
    vm.io.clock_us.set(began_us);
    let event = vm.start(Job::Run {
        function: call.function,
        keys: call.keys,
        resp3: caller.out.resp3,
    });
    let in_transaction = caller.is(alert::MULTI);
    let running = Running {
        vm: Some(vm),
        kind: call.kind,
        name: SmallVec::from(call.name),
        session: session_for(executor.own_mut(), caller, now),
        number: executor
            .commands()
            .find_original(call.all[0])
            .map(|(number, _)| number),
        caller: caller.conn,
        client: String::new(),
        words: Vec::new(),
        read_only: call.read_only || (declared && call.flags & script::flag::NO_WRITES != 0),
        allow_oom: declared && call.flags & script::flag::ALLOW_OOM != 0,
        cross_slot: !declared
            || executor.config().cluster_allow_cross_slot
            || call.flags & script::flag::ALLOW_CROSS_SLOT_KEYS != 0,
        oom,
        data_bytes_max: (executor.keyspace().store.bytes()).saturating_add(may_write_bytes),
        effect_bytes_left: may_write_bytes,
        wrote: false,
        slot: call
            .words
            .first()
            .filter(|_| call.keys > 0 && executor.cluster().is_some())
            .map(|key| slot_of(key)),
        slots_at_start: in_transaction
            .then(|| executor.suspended().admission.slots.clone())
            .flatten(),
        start: now,
        began_us,
        step_us: began_us,
        pending: None,
        own_transaction: false,
        slices: 0,
        busy: false,
        busy_us: 0,
        in_transaction,
        in_writing_transaction: permit::is_in_writing_transaction(executor, caller),
        is_plain: inner::is_plain(caller),
        others_us: 0,
        can_be_repeated: !in_transaction
            // (CLIENT CACHING holds for one request.)
            && caller.tracking.is_none()
            && call.flags & script::flag::HAS_UPVALUES == 0
            && executor.commands().keeps_name(call.all[0]),
        begun: None,
        debug: None,
    };
    (running, event)
}

fn verbosity(level: config::LogLevel) -> LogLevel {
    match level {
        config::LogLevel::Debug => LogLevel::Debug,
        config::LogLevel::Verbose => LogLevel::Verbose,
        config::LogLevel::Notice => LogLevel::Notice,
        config::LogLevel::Warning | config::LogLevel::Nothing => LogLevel::Warning,
    }
}

/// The session that executes the script's commands, with the caller's permissions and settings.
fn session_for(scripts: &mut Scripts, caller: &Session, now: Now) -> Box<Session> {
    let mut session = scripts.session.take().unwrap_or_else(|| {
        // MONITOR and ACL LOG show `lua` as its address; it has no connection.
        let lua = Address::Unix("lua".into());
        let conn = ConnId::outgoing(0);
        let session = Session::new(caller.id, conn, Listener::Unix, lua.clone(), lua, now);
        Box::new(session)
    });
    session.id = caller.id;
    session.db = caller.db;
    session.user = caller.user;
    session.authenticated = caller.authenticated;
    // As in a transaction, commands do not block.
    let kept = alert::TRUSTED | alert::READONLY | alert::ASKING | alert::LIMITED;
    session.alerts = caller.alerts & kept | alert::MULTI;
    session.transaction_flags = 0;
    session.no_touch = caller.no_touch;
    session.imports = caller.imports;
    session.tracking = tracking::script_mode(caller);
    session
}

/// Ends a script: journals its writes and writes its reply.
pub(super) fn end_script(
    executor: &mut Executor<'_>,
    caller: &mut Session,
    mut running: Running,
    finished: Finished,
) -> Result<(), CommandError> {
    journal_writes(executor, &running, caller);
    caller.last_offset = executor.keyspace().journal.end();
    caller.commands += core::mem::take(&mut running.session.commands);
    let Some(vm) = running.vm.take() else {
        unreachable!("a script has its interpreter until it is over");
    };
    let outcome = write_reply(caller, &vm, &running, finished);
    vm.io.clear_reply();
    let mut errors = vm.io.errors.borrow_mut();
    let itself = matches!(finished, Finished::Error { counted: true, .. });
    if let Some(number) = running.number {
        executor.stats_mut().commands[number].failed += errors.len() as u64 + u64::from(itself);
    }
    if !errors.is_empty() {
        errors
            .iter()
            .for_each(|error| executor.stats_mut().error(error));
        errors.clear();
    }
    drop(errors);
    return_interpreter(executor, running, vm);
    outcome
}

/// Returns the interpreter and the session for the next script.
pub(super) fn return_interpreter(executor: &mut Executor<'_>, mut running: Running, vm: Box<Vm>) {
    match running.debug {
        None => *executor.own_mut().place(running.kind) = Some(vm),
        Some(debug) => rollback::end(executor, debug),
    }
    running.session.fieldsets.discard_all();
    executor.own_mut().session = Some(running.session);
}

/// Journals the script's writes.
pub(super) fn journal_writes(executor: &mut Executor<'_>, running: &Running, caller: &Session) {
    if running.wrote
        && let Some(log) = &mut executor.keyspace_mut().effects.log
    {
        log.add_script(&running.name);
    }
    executor.suspended_mut().admission.writes |= running.in_transaction && running.wrote;
    if running.own_transaction {
        let name = (running.number).map_or("eval", |number| executor.commands().all()[number].name);
        executor.close_effects(caller, name);
    }
    // EVAL itself has changed nothing.
    executor.keyspace_mut().effects.begin();
}

fn write_reply(
    caller: &mut Session,
    vm: &Vm,
    running: &Running,
    finished: Finished,
) -> Result<(), CommandError> {
    let reply = vm.io.reply.borrow();
    match finished {
        Finished::Reply => {
            caller.out.raw(&reply);
            Ok(())
        }
        Finished::Error { counted, located } => {
            let mut text = Vec::new();
            if located {
                let mut pieces = reply.splitn(2, |&c| c == 0);
                text.extend_from_slice(pieces.next().unwrap_or_default());
                if let Some(rest) = pieces.next() {
                    text.extend_from_slice(&running.name);
                    text.extend_from_slice(rest);
                }
            } else {
                text = reply.to_vec();
            }
            // An error is a single line: trailing line ends are removed, others replaced by spaces.
            let is_end = |c: &u8| matches!(c, b'\r' | b'\n');
            text.truncate(
                text.iter()
                    .rposition(|c| !is_end(c))
                    .map_or(0, |last| last + 1),
            );
            text.iter_mut()
                .filter(|c| is_end(c))
                .for_each(|c| *c = b' ');
            if counted {
                caller.out.error(&text);
                Ok(())
            } else {
                Err(CommandError::text(text))
            }
        }
    }
}
