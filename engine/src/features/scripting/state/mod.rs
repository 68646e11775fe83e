//! The interpreters, and the [scripts](crate::features::scripting) that have begun and not ended.

pub(crate) mod libraries;
pub(crate) mod script_cache;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use smallvec::SmallVec;

use crate::changes::ChangeLog;
use crate::client::{KeyEvents, Session, Watches};
use crate::cluster::slots::SlotSet;
use crate::data::error::CommandError;
use crate::face::{ConnId, Now};
use crate::features::long_commands::state::Begun;
use crate::features::replication::state::own_keys::OwnKeys;
use crate::resp::Output;
use crate::script::{Kind, Sha, Vm};
use crate::store::Parts as Version;
use libraries::Libraries;
use script_cache::{Cache, Script};

/// The error for other clients while EVAL runs for too long.
pub(crate) const BUSY_EVAL: CommandError = CommandError::fixed(
    "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.",
);

/// The error for other clients while a function runs for too long.
pub(crate) const BUSY_FUNCTION: CommandError = CommandError::fixed(
    "BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE.",
);

/// No machine runs more slices of instructions than this in a millisecond: how long a script has run at least, in case
/// the clock does not advance.
const SLICES_A_MS: u64 = 10;

/// The state of scripts and functions.
#[derive(Debug, Default)]
pub(crate) struct Scripts {
    pub(crate) eval: Option<Box<Vm>>,
    pub(crate) functions: Option<Box<Vm>>,
    /// Scripts may call commands with the NOSCRIPT flag (DEBUG SET-DISABLE-DENY-SCRIPTS).
    pub unrestricted: bool,
    /// The script cache for EVALSHA.
    pub cache: Cache,
    /// The last script of EVAL: if the same one comes again, comparing its text is faster than hashing it.
    pub last: Option<(Sha, Rc<Script>)>,
    /// Function libraries.
    pub libraries: Libraries,
    /// Debugged scripts whose changes are rolled back: they do not block other clients.
    pub(crate) with_rollback: Vec<Running>,
    /// A suspended script that has ended, until its time is known.
    pub(crate) ended: Option<Box<EndedScript>>,
    /// When the current command of a transaction began, if the transaction runs step by step; in monotonic
    /// microseconds.
    pub step_us: Option<u64>,
    /// The session that executes the commands of scripts, reused for the next script.
    pub(crate) session: Option<Box<Session>>,
}

impl Scripts {
    /// The interpreter for scripts or for functions; created if necessary.
    ///
    /// # Errors
    /// Out of memory.
    pub(crate) fn vm(&mut self, kind: Kind) -> Result<&mut Vm, CommandError> {
        let place = self.place(kind);
        let vm = match place.take() {
            Some(vm) => vm,
            None => {
                Box::new(Vm::new(kind).map_err(|why| CommandError::text(format!("ERR {why}")))?)
            }
        };
        Ok(place.insert(vm))
    }

    pub(crate) fn place(&mut self, kind: Kind) -> &mut Option<Box<Vm>> {
        match kind {
            Kind::Eval => &mut self.eval,
            Kind::Functions => &mut self.functions,
        }
    }

    /// Drops an interpreter and everything in it.
    pub(crate) fn drop_vm(&mut self, kind: Kind) {
        *self.place(kind) = None;
    }

    /// Memory of an interpreter in bytes.
    pub(crate) fn vm_memory(&self, kind: Kind) -> usize {
        let vm = match kind {
            Kind::Eval => &self.eval,
            Kind::Functions => &self.functions,
        };
        vm.as_ref().map_or(0, |vm| vm.io.memory.get())
    }

    /// The memory of what functions keep from one call to the next. It counts against `maxmemory`.
    #[inline]
    pub(crate) fn kept_bytes(&self) -> usize {
        self.functions.as_ref().map_or(0, |vm| vm.io.kept_bytes())
    }

    /// Whether a script can continue at once that makes nobody wait.
    pub(crate) fn can_continue(&self) -> bool {
        let mut debugged = self.with_rollback.iter();
        self.ended.is_some() || debugged.any(|running| !running.is_stopped())
    }

    /// Debugged scripts whose changes are rolled back.
    pub(crate) fn with_rollback(&mut self) -> impl Iterator<Item = &mut Running> {
        self.with_rollback.iter_mut()
    }

    /// SCRIPT FLUSH: drops all scripts of EVAL.
    pub(crate) fn flush(&mut self) {
        self.cache = Cache::default();
        self.last = None;
        self.eval = None;
    }
}

/// A script that has begun and not ended.
#[derive(Debug)]
pub(crate) struct Running {
    pub(crate) vm: Option<Box<Vm>>,
    /// Which interpreter it needs.
    pub kind: Kind,
    /// The script's SHA-1, or the function's name.
    pub name: SmallVec<u8, 40>,
    /// The session that executes its commands.
    pub(crate) session: Box<Session>,
    /// The number of the command that started it (EVAL, FCALL, …).
    pub(crate) number: Option<usize>,
    /// The client that called it.
    pub(crate) caller: ConnId,
    /// The client's description for ACL LOG, once the script is suspended, if its permissions are limited.
    pub(crate) client: String,
    /// The words of the command that started it, for FUNCTION STATS.
    pub words: Vec<Vec<u8>>,
    pub(crate) read_only: bool,
    pub(crate) allow_oom: bool,
    pub(crate) cross_slot: bool,
    /// Memory was above `maxmemory` when it began.
    pub(crate) oom: bool,
    /// The script's commands that need memory fail when the data has grown to this many bytes.
    pub(crate) data_bytes_max: usize,
    /// How many more bytes the script's writes may have before such commands fail, too. These bytes wait for the journal
    /// until it ends.
    pub(crate) effect_bytes_left: usize,
    pub(crate) wrote: bool,
    /// The slot of its keys, once known.
    pub(crate) slot: Option<u16>,
    /// The slots that this node had for itself when it began; `None` as long as the cluster cannot have changed.
    pub(crate) slots_at_start: Option<SlotSet>,
    /// When it began; its commands see this time.
    pub start: Now,
    /// When the first step and the current one began, in monotonic microseconds.
    pub(crate) began_us: u64,
    pub(crate) step_us: u64,
    /// The number of a command that was checked and is executed in the next step: to be measured, after the transfer of its
    /// MIGRATE, or when its long write is prepared.
    pub(crate) pending: Option<usize>,
    /// The script's writes are journalled as a transaction of their own.
    pub(crate) own_transaction: bool,
    pub(crate) slices: u64,
    /// The script has run for longer than `busy-reply-threshold`.
    pub busy: bool,
    /// For how long the script has run since then, in microseconds.
    pub(crate) busy_us: u64,
    /// The script is part of a transaction, which continues when the script has ended.
    pub(crate) in_transaction: bool,
    /// The script's transaction was allowed to write.
    pub(crate) in_writing_transaction: bool,
    /// The script could be given up and run again, and nobody would see a difference.
    pub(crate) can_be_repeated: bool,
    /// The script's commands may go on in steps.
    pub(crate) is_plain: bool,
    /// How long other clients were served in the middle of the script.
    pub(crate) others_us: u64,
    /// The script's last command, if that goes on in steps. For a write that is not `pending`, the script is run again.
    pub(crate) begun: Option<Box<Begun>>,
    /// The debugging session, if it is debugged.
    pub(crate) debug: Option<Debug>,
}

impl Running {
    /// The session that executes its commands.
    pub(crate) fn session(&mut self) -> &mut Session {
        &mut self.session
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

    /// Notes that the script has waited `micros` for a command, whose steps took `own_us`. Those count for
    /// `busy-reply-threshold`, and in the statistics for the command alone.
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
    pub(crate) fn is_stopped(&self) -> bool {
        self.debug.as_ref().is_some_and(|debug| debug.stopped)
    }

    /// Whether its changes are rolled back and hidden from other clients.
    pub(crate) fn rolls_back(&self) -> bool {
        self.debug.as_ref().is_some_and(Debug::rolls_back)
    }

    /// For how long it has run; estimated by its instructions, if the clock has not advanced.
    pub(crate) fn elapsed_ms(&self, now: Now) -> u64 {
        let elapsed = now
            .mono_us
            .saturating_sub(self.start.mono_us + self.others_us)
            / 1000;
        elapsed.max(self.slices / SLICES_A_MS)
    }
}

/// A script that was suspended and has ended, until its time is known.
#[derive(Debug)]
pub(crate) struct EndedScript {
    pub(crate) number: Option<usize>,
    pub(crate) caller: ConnId,
    pub(crate) words: Vec<Vec<u8>>,
    /// The size of its reply.
    pub(crate) reply_bytes: u64,
    /// The cluster slot of its keys.
    pub(crate) slot: Option<u16>,
    /// When the script and its last step began, in monotonic microseconds.
    pub(crate) began_us: u64,
    pub(crate) step_us: u64,
}

/// The debugging session of a script.
#[derive(Debug)]
pub(crate) struct Debug {
    /// The script is stopped and waits for a debugger command.
    pub stopped: bool,
    /// The changes to roll back; `None` with SCRIPT DEBUG SYNC.
    pub rollback: Option<Box<Rollback>>,
}

impl Debug {
    /// Whether the changes are rolled back and hidden from other clients.
    pub(crate) fn rolls_back(&self) -> bool {
        self.rollback.is_some()
    }
}

/// Values by database and key; `None` if the key does not exist.
pub(crate) type Versions = BTreeMap<(usize, Vec<u8>), Option<Version>>;

/// The changes of a debugged script, which are rolled back.
#[derive(Debug, Default)]
pub(crate) struct Rollback {
    /// The session's own versions, while none of its commands runs.
    pub own: Versions,
    /// The size of its own versions in bytes.
    pub bytes: usize,
    /// The real state, while the session's commands run.
    pub aside: Option<Aside>,
}

/// What is kept aside while the commands of such a script run.
#[derive(Debug)]
pub(crate) struct Aside {
    /// The real values.
    pub real: Versions,
    pub watches: Watches,
    pub events: KeyEvents,
    pub monitors: Vec<ConnId>,
    pub own_keys: OwnKeys,
    pub wanted: bool,
    pub log: Option<Box<ChangeLog>>,
    pub changes: u64,
}
