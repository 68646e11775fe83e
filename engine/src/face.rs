//! The engine's interface: its inputs, its effects, and the types in them.
//!
//! The types that the lower crates need too, such as [`Now`] and [`DiskRequest`], are defined in `reprise-base`.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;
use serde::{Deserialize, Deserializer, Serialize, de};

use crate::certificates::CertificatesReport;
use crate::changes::Extent;
use crate::config::{Config, Directive};
use crate::history::Task;

pub use reprise_base::face::*;

/// A name that is compiled into the program. (Under this alias serde does not try to borrow it.)
type Name = &'static str;

/// An event for the engine. (Received bytes are passed to `Engine::receive`.)
///
/// Recordings store a variant by its position, so a new one goes to the end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Input {
    /// A peer connected to one of our listeners.
    Accepted {
        /// The connection's ID from now on.
        conn: ConnId,
        /// The listener that accepted it.
        listener: Listener,
        /// The peer's address.
        peer: Address,
        /// Our address, as the peer sees it.
        local: Address,
    },
    /// The client that was accepted just before has proved its identity with a certificate.
    Certificate {
        /// The client's connection.
        conn: ConnId,
        /// Whom the certificate names.
        names: CertificateNames,
    },
    /// An [`Effect::Connect`] succeeded.
    Connected {
        /// The ID from the effect.
        conn: ConnId,
        /// Our address on this connection.
        local: Address,
        /// The peer's resolved address.
        peer: Address,
    },
    /// A connection was closed, or could not be opened. The engine forgets it; no Close effect follows.
    Closed {
        /// The connection.
        conn: ConnId,
        /// The reason for the log (`Connection refused`, `Connection reset by peer`, …); empty if the peer closed it
        /// normally.
        reason: String,
    },
    /// The reply to an [`Effect::Disk`]. Replies come in the order in which the requests were performed.
    Disk {
        /// The number of the request.
        op: OpId,
        /// The outcome.
        result: Result<DiskReply, DiskError>,
    },
    /// The reply to an [`Effect::Reconfigured`].
    Reconfigured {
        /// The change that could not be applied. The engine then undoes it: another Reconfigured effect with the same
        /// names follows, and the runtime has to restore the previous state.
        refused: Option<Refusal>,
    },
    /// A timer has expired: see `Engine::deadline`. Harmless at any other time.
    Tick,
    /// The configuration was read again (SIGHUP). What was edited since it was last read or rewritten is applied like
    /// CONFIG SET, if it can change at run time. At least one [`Effect::Reconfigured`] follows, perhaps without names.
    Reload {
        /// The configuration from the files and the command line.
        config: Box<Config>,
        /// The directives for which a line of the main file counts: those that no option overrides.
        #[serde(deserialize_with = "directives")]
        names: Vec<Name>,
    },
    /// SIGTERM, SIGINT or SIGQUIT: shut down like SHUTDOWN. [`Effect::Exit`] follows.
    Shutdown {
        /// The signal's name, for the log.
        #[serde(deserialize_with = "signal")]
        signal: Name,
    },
    /// Memory figures of the allocator and the system, only shown in INFO.
    Memory(MemoryReport),
    /// Figures on I/O threads, only shown in INFO.
    Threads(ThreadsReport),
    /// A program of [`Effect::Program`] has started or ended.
    Program {
        /// The program's number.
        id: u64,
        /// What has happened.
        event: ProgramEvent,
    },
    /// Something was slow; only shown in LATENCY.
    Took {
        /// What was slow.
        work: Work,
        /// The duration in microseconds.
        micros: u64,
    },
    /// A measurement or a promise of the runtime. The engine only stores it, and does not read the time.
    Report(Report),
    /// The answer to a [`Task::Ask`].
    Answer {
        /// The id of the client that has asked.
        client: u64,
        /// A whole reply, which may be an error.
        reply: Vec<u8>,
    },
    /// Begins a *checkpoint*: a snapshot of the data as it is now, which the caller pulls with `Engine::checkpoint_step`.
    /// Clients see it as they see a snapshot for replicas. Ignored unless `Engine::can_begin_checkpoint`.
    BeginCheckpoint,
    /// Gives the checkpoint up, if there is one. The engine does not read the time.
    AbortCheckpoint,
}

/// What the runtime tells the engine about itself. A report starts no background work, so one can come in each turn.
///
/// Recordings store a variant by its position, so a new one goes to the end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Report {
    /// Turns of the event loop since the last such report, for INFO.
    Turns(TurnReport),
    /// The progress of defragmentation, for INFO.
    Defrag(DefragReport),
    /// When the certificates expire, for INFO.
    Certificates(CertificatesReport),
    /// The state of the recording, for INFO.
    Recording(RecordingReport),
    /// What the recording's files cover, for INFO.
    RecordingExtent(Extent),
    /// A measurement of the process's memory, on which later decisions depend. Without any, nothing is evicted for waste,
    /// a replica keeps its data until it has the new, and `maxmemory` as a share is no limit.
    Waste(WasteReport),
    /// The runtime performs [`Effect::History`]. Without this promise, HISTORY and UNDO fail.
    AnswersHistory,
    /// From now on, while there is a change log, replicas are told who makes the changes, so that their logs name the same
    /// authors. That makes the replication stream longer.
    AllowsAuthorTags,
}

/// Whom a client's certificate names, for `tls-auth-clients-user`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateNames {
    /// The common name of its subject.
    pub common_name: Option<Vec<u8>>,
    /// The URIs among its alternative names.
    pub uris: Vec<Vec<u8>>,
}

/// What the runtime measures.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Work {
    /// The disk request whose reply is the next input.
    Disk,
    /// The last [`Input::Tick`].
    Tick,
}

/// Why the runtime cannot apply a directive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refusal {
    /// The directive's name.
    #[serde(deserialize_with = "directive")]
    pub name: Name,
    /// The error for the client, in Redis's words.
    pub reason: String,
}

/// Figures about the process that only the runtime knows. Only for display: no decision depends on them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct MemoryReport {
    /// Resident set size in bytes.
    pub rss_bytes: u64,
    /// The machine's memory in bytes.
    pub system_bytes: u64,
    /// Seconds of CPU time in user mode.
    pub cpu_user: f64,
    /// Seconds of CPU time in the kernel.
    pub cpu_sys: f64,
    /// The process ID.
    pub process_id: u32,
    /// The allocator's name and version; empty if unknown.
    #[serde(skip)]
    pub allocator: Name,
    /// The longest turn of the event loop since the last report, in microseconds of the thread's CPU time.
    pub longest_turn_cpu_us: u64,
    /// The turns of the event loop since the last report.
    pub turns: TurnReport,
}

/// What the runtime has measured of the memory: see [`Report::Waste`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WasteReport {
    /// The container's limit or the machine's memory, whichever is less, in bytes.
    pub available_bytes: u64,
    /// What a small process needs beside its data. The headroom is no less, and no data is evicted for waste below it.
    pub base_bytes: u64,
    /// Resident memory beyond `Engine::data_bytes`.
    pub waste_bytes: u64,
    /// The runtime has just returned all that it can: only eviction may return more.
    pub is_lasting: bool,
}

/// How defragmentation goes: see `Engine::defragment`. Only for display.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DefragReport {
    /// The share of the engine's thread that it may take, in percent; 0 if the pass has ended.
    pub running_percent: u32,
    /// For how long the pass has been running since the last report, in microseconds.
    pub elapsed_us: u64,
    /// Blocks that were moved since the last report, and others.
    pub blocks: (u64, u64),
    /// Keys of which something was moved, and others.
    pub keys: (u64, u64),
}

/// How recording goes. Only for display.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordingReport {
    /// The file that can be played up to now; empty if there is none.
    pub file: String,
    /// A snapshot is being written, or waited for, with which a new file begins.
    pub is_starting: bool,
    /// Why recording has stopped; empty once it goes on.
    pub error: String,
}

/// What a step of a checkpoint gives: see `Engine::checkpoint_step`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub enum Checkpoint {
    /// The next bytes of the snapshot, perhaps none.
    Part(Bytes),
    /// The checkpoint's last bytes.
    Last(Bytes),
    /// There is none any more: the data was replaced, or the server shuts down.
    Aborted,
}

/// I/O threads. Only for display: no decision depends on it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ThreadsReport {
    /// Whether I/O threads are in use now.
    pub active: bool,
    /// CPU time of the engine's thread in seconds: in user mode, and in the kernel.
    pub engine_cpu: (f64, f64),
    /// The engine's thread first, then the I/O threads.
    pub threads: Vec<ThreadReport>,
    /// The thread of each connection, by [`ConnId::index`]. Missing ones are served by the engine's thread, 0.
    pub places: Vec<u8>,
}

/// Figures about one thread.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ThreadReport {
    /// Connections that it serves now.
    pub clients: u64,
    /// Reads that returned data, since the start.
    pub reads: u64,
    /// Outputs that it had to write, since the start.
    pub writes: u64,
    /// Microseconds of CPU time since the start.
    pub cpu_us: u64,
    /// Recent CPU usage, in thousandths.
    pub load_permille: u32,
}

/// An action that the engine requests. Perform effects in the order in which they are polled.
#[derive(Clone, Debug)]
#[must_use]
pub enum Effect {
    /// Open a connection; answered by [`Input::Connected`] or [`Input::Closed`].
    Connect {
        /// The ID of the new connection.
        conn: ConnId,
        /// Host name or IP address.
        host: String,
        /// TCP port.
        port: u16,
        /// Whether to use TLS: [`Input::Connected`] then follows the handshake.
        tls: bool,
    },
    /// Close a connection now, and drop its unsent output. No [`Input::Closed`] follows.
    Close {
        /// The connection.
        conn: ConnId,
    },
    /// Perform a disk operation; answered by [`Input::Disk`].
    Disk {
        /// The number for the reply. Numbers increase by one.
        op: OpId,
        /// The operation.
        request: DiskRequest,
    },
    /// Write a log line.
    Log {
        /// The line's level.
        level: LogLevel,
        /// The text, without time, process ID and role.
        text: String,
    },
    /// The role in log lines has changed: `M` primary, `S` replica (see Redis's log format).
    Role(char),
    /// Directives were changed: the runtime applies those that concern it, from the engine's current configuration.
    /// Answered by [`Input::Reconfigured`], in the order of the effects.
    Reconfigured {
        /// The directives' names.
        names: Vec<&'static str>,
    },
    /// Allow small writes to this connection to be combined (`repl-disable-tcp-nodelay`).
    Delay {
        /// The connection.
        conn: ConnId,
    },
    /// Return free memory from the allocator to the system (MEMORY PURGE).
    Purge,
    /// Tell the supervisor of the process (such as systemd).
    Status(Status),
    /// Start or stop a program of the operator (a sentinel's script).
    Program(ProgramRequest),
    /// Work on a question of HISTORY or UNDO. A plan needs all changes that were made before this effect is polled.
    History(Task),
    /// Crash on purpose (DEBUG).
    Crash(Crash),
    /// Exit with this code. Everything that must be durable already is.
    Exit {
        /// 0 after an orderly shutdown.
        code: i32,
    },
}

/// The state of the server for a process supervisor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// The data is loaded; a replica still has to synchronise.
    Ready {
        /// Whether the server is a replica.
        replica: bool,
    },
    /// Shutting down.
    Stopping,
    /// Writing the final snapshot.
    Saving,
    /// The shutdown has failed, since the files could not be written.
    Failed,
    /// The shutdown was aborted.
    Resumed,
}

/// Ways to crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Crash {
    /// DEBUG ASSERT.
    Assert,
    /// DEBUG PANIC.
    Panic,
    /// DEBUG SEGFAULT.
    Segfault,
}

fn directive<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Name, D::Error> {
    directive_named(&String::deserialize(deserializer)?)
}

fn directives<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Name>, D::Error> {
    let names = Vec::<String>::deserialize(deserializer)?;
    names.iter().map(|name| directive_named(name)).collect()
}

fn directive_named<E: de::Error>(name: &str) -> Result<Name, E> {
    let found = Directive::find(name.as_bytes()).map(|directive| directive.name);
    found.ok_or_else(|| E::custom(format_args!("no directive {name}")))
}

fn signal<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Name, D::Error> {
    let name = String::deserialize(deserializer)?;
    let known = ["SIGINT", "SIGQUIT", "SIGTERM"];
    Ok(known
        .into_iter()
        .find(|known| *known == name)
        .unwrap_or("a signal"))
}
