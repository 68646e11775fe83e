//! Running scripts: the state of the interpreters, and how a script begins and ends.
//!
//! A script that has used up a slice of instructions is suspended ("parked"), and continues with the next step of a
//! turn or the next tick. Until `busy-reply-threshold` it blocks all other clients; after that they get BUSY and may
//! kill it, as long as it has written nothing.
//!
//! `drive.rs` runs the interpreter and executes the commands that the script calls, `parked.rs` handles suspended
//! scripts, `cache.rs` is the script cache. `permit.rs` checks what a script may do; `debugging.rs` and
//! `rollback.rs` are the debugger.

mod cache;
pub mod debugging;
mod drive;
pub mod eval;
#[cfg(test)]
mod eval_tests;
pub mod function;
pub mod libraries;
mod parked;
mod permit;
mod rollback;
#[cfg(test)]
mod tests;

use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;

use cache::Cache;
pub use cache::Script;
use debugging::Debug;
use drive::{Driven, drive};
pub(crate) use parked::remember_slots;
use parked::{EndedScript, park};
pub use parked::{advance, count_step_time, kill};
use permit::check_script;
pub use permit::effective_flags;
use smallvec::SmallVec;

use crate::client::{Session, alert};
use crate::cluster::slot_of;
use crate::cluster::slots::SlotSet;
use crate::config;
use crate::data::error::CommandError;
use crate::exec::long::inner::{self, Begun};
use crate::exec::parts::Parts;
use crate::exec::table::Command;
use crate::exec::tracking;
use crate::face::{Address, ConnId, Listener, LogLevel, Now};
use crate::resp::Output;
use crate::script::{self, Event, Finished, Job, Kind, Sha, Vm};
use libraries::Libraries;

/// The error for other clients while EVAL runs for too long.
pub const BUSY_EVAL: CommandError = CommandError::fixed(
    "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.",
);

/// The error for other clients while a function runs for too long.
pub const BUSY_FUNCTION: CommandError = CommandError::fixed(
    "BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE.",
);

/// No machine runs more slices of instructions than this in a millisecond: how long a script has run at least, in case
/// the clock does not advance.
const SLICES_A_MS: u64 = 10;

/// The state of scripts and functions.
#[derive(Debug, Default)]
pub struct Scripts {
    eval: Option<Box<Vm>>,
    functions: Option<Box<Vm>>,
    /// Scripts may call commands with the NOSCRIPT flag (DEBUG SET-DISABLE-DENY-SCRIPTS).
    pub unrestricted: bool,
    /// The script cache for EVALSHA.
    pub cache: Cache,
    /// The last script of EVAL: if the same one comes again, comparing its text is faster than hashing it.
    pub last: Option<(Sha, Rc<Script>)>,
    /// Function libraries.
    pub libraries: Libraries,
    /// Debugged scripts whose changes are rolled back: they do not block other clients.
    with_rollback: Vec<Running>,
    /// A suspended script that has ended, until its time is known.
    ended: Option<Box<EndedScript>>,
    /// When the current command of a transaction began, if the transaction runs step by step; in monotonic
    /// microseconds.
    pub step_us: Option<u64>,
    /// The session that executes the commands of scripts, reused for the next script.
    session: Option<Box<Session>>,
}

impl Scripts {
    /// The interpreter for scripts or for functions; created if necessary.
    ///
    /// # Errors
    /// Out of memory.
    pub fn vm(&mut self, kind: Kind) -> Result<&mut Vm, CommandError> {
        let place = self.place(kind);
        let vm = match place.take() {
            Some(vm) => vm,
            None => {
                Box::new(Vm::new(kind).map_err(|why| CommandError::text(format!("ERR {why}")))?)
            }
        };
        Ok(place.insert(vm))
    }

    fn place(&mut self, kind: Kind) -> &mut Option<Box<Vm>> {
        match kind {
            Kind::Eval => &mut self.eval,
            Kind::Functions => &mut self.functions,
        }
    }

    /// Drops an interpreter and everything in it.
    pub fn drop_vm(&mut self, kind: Kind) {
        *self.place(kind) = None;
    }

    /// Memory of an interpreter in bytes.
    pub fn vm_memory(&self, kind: Kind) -> usize {
        let vm = match kind {
            Kind::Eval => &self.eval,
            Kind::Functions => &self.functions,
        };
        vm.as_ref().map_or(0, |vm| vm.io.memory.get())
    }

    /// Whether a script can continue at once that makes nobody wait.
    pub fn can_continue(&self) -> bool {
        let mut debugged = self.with_rollback.iter();
        self.ended.is_some() || debugged.any(|running| !running.is_stopped())
    }

    /// Debugged scripts whose changes are rolled back.
    pub fn with_rollback(&mut self) -> impl Iterator<Item = &mut Running> {
        self.with_rollback.iter_mut()
    }

    /// SCRIPT FLUSH: drops all scripts of EVAL.
    pub fn flush(&mut self) {
        self.cache = Cache::default();
        self.last = None;
        self.eval = None;
    }
}

/// A script that has begun and not ended.
#[derive(Debug)]
pub struct Running {
    vm: Option<Box<Vm>>,
    /// Which interpreter it needs.
    pub kind: Kind,
    /// The script's SHA-1, or the function's name.
    pub name: SmallVec<[u8; 40]>,
    /// The session that executes its commands.
    session: Box<Session>,
    /// The number of the command that started it (EVAL, FCALL, …).
    pub(crate) number: Option<usize>,
    /// The client that called it.
    pub(crate) caller: ConnId,
    /// The client's description for ACL LOG, once the script is suspended, if its permissions are limited.
    client: String,
    /// The words of the command that started it, for FUNCTION STATS.
    pub words: Vec<Vec<u8>>,
    read_only: bool,
    allow_oom: bool,
    cross_slot: bool,
    /// Memory was above `maxmemory` when it began.
    oom: bool,
    pub(crate) wrote: bool,
    /// The slot of its keys, once known.
    slot: Option<u16>,
    /// The slots that this node had for itself when it began; `None` as long as the cluster cannot have changed.
    slots_at_start: Option<SlotSet>,
    /// When it began; its commands see this time.
    pub start: Now,
    /// When the first step and the current one began, in monotonic microseconds.
    began_us: u64,
    step_us: u64,
    /// A command that was checked and is executed in the next step: to be measured, after the transfer of its
    /// MIGRATE, or when its long write is prepared.
    pending: Option<(usize, &'static Command)>,
    /// Its writes are journalled as a transaction of their own.
    own_transaction: bool,
    slices: u64,
    /// It has run for longer than `busy-reply-threshold`.
    pub busy: bool,
    /// It is part of a transaction, which continues when the script has ended.
    in_transaction: bool,
    /// Its transaction was allowed to write.
    in_writing_transaction: bool,
    /// It could be given up and run again, and nobody would see a difference.
    can_be_repeated: bool,
    /// Its commands may go on in steps.
    is_plain: bool,
    /// For so many microseconds other clients were served in its middle.
    others_us: u64,
    /// Its last command, if that goes on in steps. For a write that is not `pending`, the script is run again.
    begun: Option<Box<Begun>>,
    /// The debugging session, if it is debugged.
    debug: Option<Debug>,
}

impl Running {
    /// The session that executes its commands.
    pub fn session(&mut self) -> &mut Session {
        &mut self.session
    }

    /// To be called if it goes on after its first step: its client may be gone when a command is denied.
    fn remember_client(&mut self, parts: &Parts, caller: &Session) {
        if caller.is(alert::LIMITED) {
            self.client = crate::exec::describe::client_line(parts, caller, self.start);
        }
    }

    /// Adds what a long read has written to the reply that it waits for.
    pub(crate) fn add_to_reply(&mut self, rest: &Output) {
        if let Some(vm) = &self.vm {
            let mut reply = vm.io.reply.borrow_mut();
            reply.reserve(rest.pending() as usize);
            rest.slices()
                .for_each(|bytes| reply.extend_from_slice(bytes));
        }
    }

    /// It has waited so long for a command, whose steps took `own_us`. Those count for `busy-reply-threshold`, and in the
    /// statistics for the command alone.
    pub(crate) fn has_waited(&mut self, micros: u64, own_us: u64) {
        self.others_us += micros.saturating_sub(own_us);
        self.began_us += micros;
        self.step_us += micros;
    }

    /// Whether it runs under the debugger.
    pub(crate) fn is_debugged(&self) -> bool {
        self.debug.is_some()
    }

    /// Whether it is stopped in the debugger.
    pub fn is_stopped(&self) -> bool {
        self.debug.as_ref().is_some_and(|debug| debug.stopped)
    }

    /// Whether its changes are rolled back and hidden from other clients.
    fn rolls_back(&self) -> bool {
        self.debug.as_ref().is_some_and(Debug::rolls_back)
    }

    /// For how long it has run; estimated by its instructions, if the clock has not advanced.
    fn elapsed_ms(&self, now: Now) -> u64 {
        let elapsed = now
            .mono_us
            .saturating_sub(self.start.mono_us + self.others_us)
            / 1000;
        elapsed.max(self.slices / SLICES_A_MS)
    }
}

/// A call of a script or function.
pub struct Call<'a> {
    /// The interpreter.
    pub kind: Kind,
    /// The function's number in the interpreter.
    pub function: u32,
    /// The script's SHA-1, or the function's name.
    pub name: &'a [u8],
    /// See [`script::flag`].
    pub flags: u32,
    /// Called by a read-only command (EVAL_RO, …).
    pub read_only: bool,
    /// How many of `words` are keys.
    pub keys: usize,
    /// The keys and arguments.
    pub words: &'a [&'a [u8]],
    /// All words of the command.
    pub all: &'a [&'a [u8]],
}

/// Parses the numkeys argument.
///
/// # Errors
/// It is not an integer, or out of range.
pub fn number_of_keys(word: &[u8], words_after: usize) -> Result<usize, CommandError> {
    let n = crate::value::number::parse_i64(word).ok_or(CommandError::NOT_INTEGER)?;
    if n > words_after as i64 {
        return Err(CommandError::fixed(
            "ERR Number of keys can't be greater than number of args",
        ));
    }
    usize::try_from(n).map_err(|_| CommandError::fixed("ERR Number of keys can't be negative"))
}

/// Runs a script for a session. If it takes long, it is suspended: the session is blocked and gets its reply later.
///
/// # Errors
/// The script may not run, or has failed.
pub fn run(
    parts: &mut Parts,
    caller: &mut Session,
    now: Now,
    call: &Call<'_>,
) -> Result<(), CommandError> {
    let oom = check_script(parts, caller, now, call)?;
    parts.scripts.vm(call.kind)?;
    let Some(vm) = parts.scripts.place(call.kind).take() else {
        unreachable!("the interpreter was made above");
    };
    let opened = !parts.keyspace.effects.is_open();
    if opened {
        parts.keyspace.effects.open();
        parts.suspended.used_by_scripts.clear();
    }
    let (mut running, event) = start(parts, caller, now, call, vm, oom);
    running.own_transaction = opened;
    // Commands from a file or from our primary are not interrupted.
    let may_park =
        !caller.is(alert::TRUSTED) && (!caller.is(alert::MULTI) || parts.scripts.step_us.is_some());
    match drive(parts, &mut running, Some(caller), event, !may_park) {
        Driven::Done(finished) => end_script(parts, caller, running, finished),
        Driven::Slice | Driven::Stopped => {
            running.words = call.all.iter().map(|word| word.to_vec()).collect();
            running.remember_client(parts, caller);
            park(parts, caller, Box::new(running));
            Ok(())
        }
    }
}

/// Starts a script in its interpreter.
fn start(
    parts: &mut Parts,
    caller: &Session,
    now: Now,
    call: &Call<'_>,
    mut vm: Box<Vm>,
    oom: bool,
) -> (Running, Event) {
    vm.io.verbosity.set(verbosity(parts.config.loglevel));
    {
        let mut words = vm.io.words.borrow_mut();
        words.clear();
        call.words.iter().for_each(|word| words.push(word));
    }
    let declared = call.flags & script::flag::COMPATIBLE == 0;
    parts.running.nested.begin();
    let began_us = parts.scripts.step_us.unwrap_or(now.mono_us);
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
        name: SmallVec::from_slice(call.name),
        session: session_for(parts, caller, now),
        number: parts
            .index
            .find_original(call.all[0])
            .map(|(number, _)| number),
        caller: caller.conn,
        client: String::new(),
        words: Vec::new(),
        read_only: call.read_only || (declared && call.flags & script::flag::NO_WRITES != 0),
        allow_oom: declared && call.flags & script::flag::ALLOW_OOM != 0,
        cross_slot: !declared
            || parts.config.cluster_allow_cross_slot
            || call.flags & script::flag::ALLOW_CROSS_SLOT_KEYS != 0,
        oom,
        wrote: false,
        slot: call
            .words
            .first()
            .filter(|_| call.keys > 0)
            .map(|key| slot_of(key)),
        slots_at_start: in_transaction
            .then(|| parts.suspended.admission.slots.clone())
            .flatten(),
        start: now,
        began_us,
        step_us: began_us,
        pending: None,
        own_transaction: false,
        slices: 0,
        busy: false,
        in_transaction,
        in_writing_transaction: permit::is_in_writing_transaction(parts, caller),
        is_plain: inner::is_plain(caller),
        others_us: 0,
        can_be_repeated: !in_transaction
            // (CLIENT CACHING holds for one request.)
            && caller.tracking.is_none()
            && call.flags & script::flag::HAS_UPVALUES == 0
            && parts.index.keeps_name(call.all[0]),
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
fn session_for(parts: &mut Parts, caller: &Session, now: Now) -> Box<Session> {
    let mut session = parts.scripts.session.take().unwrap_or_else(|| {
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
fn end_script(
    parts: &mut Parts,
    caller: &mut Session,
    mut running: Running,
    finished: Finished,
) -> Result<(), CommandError> {
    journal_writes(parts, &running, caller);
    caller.last_offset = parts.keyspace.journal.end();
    caller.commands += core::mem::take(&mut running.session.commands);
    let Some(vm) = running.vm.take() else {
        unreachable!("a script has its interpreter until it is over");
    };
    let outcome = write_reply(caller, &vm, &running, finished);
    vm.io.clear_reply();
    let mut errors = vm.io.errors.borrow_mut();
    let itself = matches!(finished, Finished::Error { counted: true, .. });
    if let Some(number) = running.number {
        parts.stats.commands[number].failed += errors.len() as u64 + u64::from(itself);
    }
    if !errors.is_empty() {
        errors.iter().for_each(|error| parts.stats.error(error));
        errors.clear();
    }
    drop(errors);
    return_interpreter(parts, running, vm);
    outcome
}

/// Returns the interpreter and the session for the next script.
fn return_interpreter(parts: &mut Parts, running: Running, vm: Box<Vm>) {
    match running.debug {
        None => *parts.scripts.place(running.kind) = Some(vm),
        Some(debug) => debug.end(parts),
    }
    parts.scripts.session = Some(running.session);
}

/// Journals the script's writes.
fn journal_writes(parts: &mut Parts, running: &Running, caller: &Session) {
    if let Some(log) = parts
        .keyspace
        .effects
        .log
        .as_mut()
        .filter(|_| running.wrote)
    {
        log.add_script(&running.name);
    }
    parts.suspended.admission.writes |= running.in_transaction && running.wrote;
    if running.own_transaction {
        parts.keyspace.effects.close(&mut parts.keyspace.journal);
        let name = (running.number).map_or("eval", |number| parts.index.all()[number].name);
        crate::exec::authors::sign(parts, caller, name);
    }
    // EVAL itself has changed nothing.
    parts.keyspace.effects.begin();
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
                let mut parts = reply.splitn(2, |&c| c == 0);
                text.extend_from_slice(parts.next().unwrap_or_default());
                if let Some(rest) = parts.next() {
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
