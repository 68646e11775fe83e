//! What a script may do: whether it may run at all, and which commands it may call.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::handle::Executor;
use super::state::Running;
use crate::client::{Session, alert};
use crate::cluster::slot_of;
use crate::data::error::CommandError;
use crate::executor::request::Request;
use crate::executor::server_state::Conditions;
use crate::executor::table::{Command, flag};
use crate::face::Now;
use crate::features::acl::permission;
use crate::features::forwarding::gate::CROSS_SLOT;
use crate::script::{self, Kind, Vm};

/// Checks whether a script may run; returns whether memory is above `maxmemory`.
pub(super) fn check_script(
    executor: &mut Executor<'_>,
    caller: &Session,
    now: Now,
    call: &Call<'_>,
) -> Result<bool, CommandError> {
    let is = |bit: u32| call.flags & bit != 0;
    let trusted = caller.is(alert::TRUSTED);
    let is_admitted = is_in_writing_transaction(executor, caller);
    let stale = executor.is(Conditions::STALE)
        && !executor.config().replica_serve_stale_data
        && !is_admitted;
    let fail = |text: &'static str| Err(CommandError::fixed(text));
    let oom = executor.is(Conditions::MAXMEMORY) && !trusted && lacks_room(executor, caller, now);
    if is(script::flag::COMPATIBLE) {
        if stale {
            return fail(
                "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.",
            );
        }
        return Ok(oom);
    }
    if is(script::flag::NO_CLUSTER) && executor.cluster().is_some() {
        return fail("ERR Can not run script on cluster, 'no-cluster' flag is set.");
    }
    if stale && !is(script::flag::ALLOW_STALE) {
        return fail(
            "MASTERDOWN Link with MASTER is down, replica-serve-stale-data is set to 'no' and 'allow-stale' flag is not set on the script.",
        );
    }
    if !is(script::flag::NO_WRITES) {
        let is_exempt = trusted || is_admitted;
        if executor.is_read_only() && !is_exempt {
            return fail("READONLY Can not run script with write flag on readonly replica");
        }
        if executor.is(Conditions::DISK_ERROR)
            && !is_exempt
            && let Some(gate) = executor.write_gate()
        {
            return Err(CommandError::text(format!(
                "MISCONF {} Writable scripts are blocked. Use 'no-writes' flag for read only scripts.{}",
                "Redis is configured to persist data, but it's currently unable to persist to disk.",
                match gate {
                    crate::persistence::WriteGate::Aof(why) => format!(" AOF error: {why}"),
                    crate::persistence::WriteGate::SaveFailed => String::new(),
                }
            )));
        }
        if call.read_only {
            return fail("ERR Can not execute a script with write flag using *_ro command.");
        }
        if executor.is(Conditions::MIN_REPLICAS)
            && !is_admitted
            && !executor.has_enough_replicas(now)
        {
            return fail("NOREPLICAS Not enough good replicas to write.");
        }
        if oom && !is(script::flag::ALLOW_OOM) {
            return fail(
                "OOM allow-oom flag is not set on the script, can not run it when used memory > 'maxmemory'",
            );
        }
    }
    Ok(oom)
}

/// No key is evicted in the middle of a transaction, and what it has added does not count against its scripts.
fn lacks_room(executor: &mut Executor<'_>, caller: &Session, now: Now) -> bool {
    match caller.is(alert::MULTI) {
        true => executor.suspended().admission.lacks_room,
        false => !executor.make_room(now),
    }
}

/// Counts a script's command that needs memory; false if the script has had its allowance.
fn take_memory(executor: &Executor<'_>, running: &mut Running, args: &[&[u8]]) -> bool {
    let keyspace = executor.keyspace();
    if keyspace.effects.are_read() {
        let bytes = args
            .iter()
            .map(|word| word.len() + WORD_FRAMING_BYTES)
            .sum();
        running.effect_bytes_left = running.effect_bytes_left.saturating_sub(bytes);
    }
    running.effect_bytes_left > 0 && keyspace.store.bytes() <= running.data_bytes_max
}

/// What a short word of a command has in the journal beside its bytes.
const WORD_FRAMING_BYTES: usize = 8;

/// Whether a script of this caller is a part of a transaction that was allowed to write, and stays so.
pub(super) fn is_in_writing_transaction(executor: &Executor<'_>, caller: &Session) -> bool {
    caller.is(alert::MULTI)
        && executor.suspended().admission.writes
        && !executor.suspended().admission.administers
}

/// The number of the command that was refused, if it is known, and the error.
pub(super) type Refusal = (Option<usize>, Vec<u8>);

/// Checks whether a script may call a command. For `caller` see [`drive`](super::drive::drive).
pub(super) fn check_command(
    executor: &mut Executor<'_>,
    running: &mut Running,
    caller: Option<&Session>,
    args: &[&[u8]],
) -> Result<(usize, &'static Command), Refusal> {
    let Some((number, command)) = executor.find(args) else {
        return Err((
            None,
            b"ERR Unknown Redis command called from script".to_vec(),
        ));
    };
    let fail = |text: &str| Err((Some(number), text.as_bytes().to_vec()));
    let is = |flags: u32| command.flags & flags != 0;
    if !command.arity_ok(args.len()) {
        return fail("ERR Wrong number of args calling Redis command from script");
    }
    if is(flag::NOSCRIPT) && !executor.own().unrestricted {
        return fail("ERR This Redis command is not allowed from script");
    }
    // The script must not end halfway, whatever has become of the server since it began; nor must its transaction.
    let must_finish = running.wrote || running.in_writing_transaction;
    if !must_finish
        && executor.is(Conditions::STALE)
        && !executor.config().replica_serve_stale_data
        && !is(flag::STALE)
    {
        return fail("ERR Can not execute the command on a stale replica");
    }
    if running.session.is(alert::LIMITED)
        && let Err(denied) = executor.check_permission(running, caller, (number, command), args)
    {
        let why = permission::explanation(executor.acl(), running.session.user, denied, command);
        let error = [b"ERR ACL failure in script: ", &*why].concat();
        return Err((Some(number), error));
    }
    if executor.is(Conditions::COMPATIBILITY) {
        executor.sample_compatibility(&running.session, command, args);
    }
    if running.read_only && is(flag::WRITE | flag::MAY_REPLICATE) {
        return fail("ERR Write commands are not allowed from read-only scripts.");
    }
    let trusted = running.session.is(alert::TRUSTED);
    if is(flag::WRITE) && !must_finish && !trusted {
        if executor.is_read_only() {
            return fail("READONLY You can't write against a read only replica.");
        }
        if executor.is(Conditions::DISK_ERROR)
            && let Some(gate) = executor.write_gate()
        {
            return fail(&gate.message());
        }
        if executor.is(Conditions::MIN_REPLICAS) && !executor.has_enough_replicas(running.start) {
            return fail("NOREPLICAS Not enough good replicas to write.");
        }
    }
    if running.oom && is(flag::DENYOOM) && !running.allow_oom && !running.wrote && !trusted {
        return fail("OOM command not allowed when used memory > 'maxmemory'.");
    }
    if is(flag::DENYOOM)
        && executor.is(Conditions::MAXMEMORY)
        && !take_memory(executor, running, args)
    {
        return fail("OOM the script writes more than 'maxmemory' leaves.");
    }
    if executor.cluster().is_some() && !trusted {
        let request = Request {
            args,
            raw: None,
            command: Some((number, command)),
            first_hash: None,
        };
        let session = &running.session;
        // The cluster may go down while a slow script runs, or give its slots to another node.
        let goes_on = |error: &CommandError| {
            must_finish && *error != CROSS_SLOT && had_slots_of(running, command, args)
        };
        let refusal = executor.redirect(session, running.start, command, &request);
        if let Some(error) = refusal.filter(|error| !goes_on(error)) {
            return fail(match &error.0[..] {
                b"CLUSTERDOWN The cluster is down and only accepts read commands" => {
                    "ERR Script attempted to execute a write command while the cluster is down and readonly"
                }
                b"CLUSTERDOWN The cluster is down" => {
                    "ERR Script attempted to execute a command while the cluster is down"
                }
                _ => "ERR Script attempted to access a non local key in a cluster node",
            });
        }
        if !running.cross_slot {
            let mut slot = None;
            let word = |i: usize| args[i];
            let _ = command.each_key(args.len(), word, |i, _| slot = Some(slot_of(args[i])));
            if slot.is_some() && running.slot.is_some() && slot != running.slot {
                return fail(
                    "ERR Script attempted to access keys that do not hash to the same slot",
                );
            }
            running.slot = running.slot.or(slot);
        }
    }
    running.wrote |= is(flag::WRITE);
    running.session.transaction_flags |= command.flags;
    Ok((number, command))
}

/// Whether this node had the slots of all keys of a command for itself when the script, or its transaction, began.
fn had_slots_of(running: &Running, command: &Command, args: &[&[u8]]) -> bool {
    let Some(slots) = &running.slots_at_start else {
        return false;
    };
    let mut had_all = true;
    let word = |i: usize| args[i];
    let _ = command.each_key(args.len(), word, |i, _| {
        had_all &= slots.contains(slot_of(args[i]));
    });
    had_all
}

/// `redis.acl_check_cmd`: whether the script's user may execute a command.
pub(super) fn acl_check_cmd(executor: &Executor<'_>, running: &Running, vm: &Vm) {
    let words = vm.io.words.borrow();
    let args: Vec<&[u8]> = words.iter().collect();
    let mut reply = vm.io.reply.borrow_mut();
    reply.clear();
    let limited = running.session.is(alert::LIMITED);
    reply.extend_from_slice(match executor.find(&args) {
        Some((number, command)) if limited => {
            match executor.permits(&running.session, (number, command), &args) {
                Ok(()) => b":1\r\n",
                Err(_) => b":0\r\n",
            }
        }
        Some(_) => b":1\r\n",
        None => b"-ERR Invalid command passed to redis.acl_check_cmd()\r\n",
    });
}

/// A call of a script or function.
pub(crate) struct Call<'a> {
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
