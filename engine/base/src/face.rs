//! The engine's interface: its inputs, its effects, and the types in them.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;
use core::net::SocketAddr;
use serde::{Deserialize, Deserializer, Serialize, de};

use crate::certificates::CertificatesReport;
use crate::changes::Extent;
use crate::config::{Config, Directive};
use crate::history::Task;

/// A name that is compiled into the program. (Under this alias serde does not try to borrow it.)
type Name = &'static str;

/// The time, read from both clocks at once by the caller; the engine never reads a clock.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Now {
    /// Microseconds of a monotonic clock with any origin: for timers and durations.
    pub mono_us: u64,
    /// Microseconds since the Unix epoch. May jump in either direction: for expiry, `TIME` and timestamps.
    pub unix_us: u64,
}

impl Now {
    /// Unix time in milliseconds, the unit of expiry.
    pub fn unix_ms(self) -> u64 {
        self.unix_us / 1000
    }

    /// The clock for LRU access times: monotonic seconds modulo 2²⁴.
    pub fn access_clock(self) -> u32 {
        (self.mono_us / 1_000_000) as u32 & 0xFF_FFFF
    }

    /// Monotonic time in milliseconds.
    pub fn mono_ms(self) -> u64 {
        self.mono_us / 1000
    }
}

/// The ID of a connection. IDs are never reused while the engine lives: the serial number distinguishes successive
/// connections in the same slot, so a late event for a closed connection is ignored.
///
/// The runtime assigns the IDs of accepted connections (with small, dense indexes, since the engine keeps sessions in
/// an array), the engine those of outgoing ones ([`Effect::Connect`]); they never collide.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ConnId(u64);

const OUTGOING: u64 = 1 << 63;

impl ConnId {
    /// An accepted connection in slot `index`, which had `serial` connections before (below 2³¹).
    pub fn accepted(index: u32, serial: u32) -> ConnId {
        ConnId((u64::from(serial) << 32 | u64::from(index)) & !OUTGOING)
    }

    /// The `n`th connection that this engine opened.
    pub fn outgoing(n: u64) -> ConnId {
        ConnId(n | OUTGOING)
    }

    /// Whether the engine opened this connection itself.
    pub fn is_outgoing(self) -> bool {
        self.0 & OUTGOING != 0
    }

    /// The slot of an accepted connection.
    pub fn index(self) -> usize {
        self.0 as u32 as usize
    }

    /// The ID as a number, for a poll token.
    pub fn to_bits(self) -> u64 {
        self.0
    }

    /// The ID from the result of [`ConnId::to_bits`].
    pub fn from_bits(bits: u64) -> ConnId {
        ConnId(bits)
    }
}

impl core::fmt::Debug for ConnId {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        if self.is_outgoing() {
            write!(f, "out#{}", self.0 & !OUTGOING)
        } else {
            write!(f, "in#{}.{}", self.index(), self.0 >> 32)
        }
    }
}

/// The listener that accepted a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Listener {
    /// The clients' TCP port.
    Tcp,
    /// The clients' TLS port; the engine sees decrypted bytes.
    Tls,
    /// The clients' Unix socket.
    Unix,
    /// The cluster bus port: TLS if `tls-cluster` is on.
    Bus,
    /// A port or socket for memcached's clients.
    Memcached,
}

/// One end of a connection.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Address {
    /// An IP address and port.
    Ip(SocketAddr),
    /// A Unix socket's path.
    Unix(String),
}

/// An event for the engine. (Received bytes are passed to `Engine::receive`.)
///
/// Recordings store a variant by its position, so a new one goes to the end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Input {
    /// A peer connected to one of our listeners.
    Accepted {
        /// Its ID from now on.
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
        /// Its connection.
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
        /// Its number.
        id: u64,
        /// What has happened.
        event: ProgramEvent,
    },
    /// Something was slow; only shown in LATENCY.
    Took {
        /// What was slow.
        work: Work,
        /// Its duration in microseconds.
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
    AllowsBylines,
}

/// What to do with a program of the operator.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub enum ProgramRequest {
    /// Start it without a shell; answered by [`ProgramEvent::Started`] and [`ProgramEvent::Ended`], or by the latter
    /// alone.
    Run {
        /// Its number.
        id: u64,
        /// The path, then the arguments.
        words: Vec<String>,
    },
    /// Kill it. [`ProgramEvent::Ended`] follows as usual.
    Kill {
        /// Its number.
        id: u64,
    },
}

/// What has happened to a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProgramEvent {
    /// It is running.
    Started {
        /// Its process ID.
        process_id: u32,
    },
    /// It has ended, or could not be started (code 2).
    Ended {
        /// Its exit code; 0 if a signal has ended it.
        code: i32,
        /// The signal; 0 if there was none.
        signal: i32,
    },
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
    /// Its last bytes.
    Last(Bytes),
    /// There is none any more: the data was replaced, or the server shuts down.
    Aborted,
}

/// Turns of the event loop, from when it woke until it waits again. Times are in microseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TurnReport {
    /// The number of turns.
    pub count: u64,
    /// Their total time.
    pub total_us: u64,
    /// Time spent on requests.
    pub requests_us: u64,
    /// Time spent on ticks.
    pub ticks_us: u64,
    /// The longest turn.
    pub longest_us: u64,
}

impl TurnReport {
    /// Adds the figures of later turns.
    pub fn add(&mut self, other: TurnReport) {
        self.count += other.count;
        self.total_us += other.total_us;
        self.requests_us += other.requests_us;
        self.ticks_us += other.ticks_us;
        self.longest_us = self.longest_us.max(other.longest_us);
    }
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
        /// Its level.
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
        /// Whether it is a replica.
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

/// Redis's log levels.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum LogLevel {
    /// `.`
    Debug,
    /// `-`
    Verbose,
    /// `*`
    Notice,
    /// `#`
    Warning,
}

/// The number of a disk request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct OpId(pub u64);

/// The engine's ID of an open file. Assigned by [`DiskRequest::Open`], free again after Close.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FileId(pub u32);

impl FileId {
    /// The increment of the append-only file that is in use, and the next one, take turns with these.
    pub const INCREMENTS: [FileId; 2] = [FileId(5), FileId(6)];

    /// The configuration file.
    pub const CONFIG: FileId = FileId(0x2_0001);
    /// The ACL file.
    pub const USERS: FileId = FileId(0x2_0002);
    /// nodes.conf.
    pub const NODES: FileId = FileId(0x1_0000);
    /// nodes.conf.lock.
    pub const NODES_LOCK: FileId = FileId(0x2_0004);

    /// Whether it is a file of configuration, or the lock `NAME.lock` of one. Where such a file cannot be replaced, a
    /// runtime may carry out the requests from [`OpenMode::Create`] to [`DiskRequest::Rename`] by overwriting it, and
    /// lock the file itself. No other file may be overwritten.
    pub fn is_configuration(self) -> bool {
        [Self::CONFIG, Self::USERS, Self::NODES, Self::NODES_LOCK].contains(&self)
    }

    /// Whether this is an increment of the append-only file.
    pub fn is_increment(self) -> bool {
        self == Self::INCREMENTS[0] || self == Self::INCREMENTS[1]
    }
}

/// How a file is opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum OpenMode {
    /// For reading; the file must exist.
    Read,
    /// For writing from the start; created, or truncated if it exists.
    Create,
    /// For appending; created if it does not exist.
    Append,
}

/// A disk operation. Requests are performed one after the other, in order, on the runtime's disk thread; only an
/// [append](DiskRequest::is_append) may overtake others. Paths are relative to the working directory unless they start with `/`.
///
/// New files and directories must be accessible to their owner only. A file that replaces another gets that file's owner
/// and mode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskRequest {
    /// Opens a file → [`DiskReply::Opened`].
    Open {
        /// The ID for the requests that follow.
        file: FileId,
        /// The file's path.
        path: String,
        /// How to open it.
        mode: OpenMode,
    },
    /// Reads `len` bytes at `offset` → [`DiskReply::Data`]; fewer only at the end of the file.
    Read {
        /// A file opened with [`OpenMode::Read`].
        file: FileId,
        /// Position in the file, in bytes.
        offset: u64,
        /// At most this many bytes.
        len: u32,
    },
    /// Appends to the file → [`DiskReply::Done`]. If it fails, [`DiskError::written`] bytes were written
    /// nevertheless.
    Write {
        /// A file opened for writing.
        file: FileId,
        /// The bytes, in pieces.
        data: Vec<Bytes>,
    },
    /// Makes a file's data and size durable (`fdatasync`) → [`DiskReply::Done`].
    Sync {
        /// A file opened for writing.
        file: FileId,
    },
    /// Truncates a file → [`DiskReply::Done`].
    Truncate {
        /// The file's path.
        path: String,
        /// The new length in bytes.
        len: u64,
    },
    /// Closes a file → [`DiskReply::Done`].
    Close {
        /// The file.
        file: FileId,
    },
    /// Renames a file, replacing an existing one → [`DiskReply::Done`]. Durable only after [`DiskRequest::SyncDir`].
    Rename {
        /// Old path.
        from: String,
        /// New path.
        to: String,
    },
    /// Deletes a file → [`DiskReply::Done`]. Durable only after [`DiskRequest::SyncDir`].
    Remove {
        /// The file's path.
        path: String,
    },
    /// Creates a directory; no error if it exists → [`DiskReply::Done`].
    MakeDir {
        /// The directory's path.
        path: String,
    },
    /// Lists the regular files of a directory → [`DiskReply::Names`].
    List {
        /// The directory's path.
        path: String,
    },
    /// Asks when a file was last written to → [`DiskReply::Modified`].
    Modified {
        /// The file's path.
        path: String,
    },
    /// Asks how much more may be written to a file system → [`DiskReply::Space`].
    Space {
        /// A directory on it.
        path: String,
    },
    /// Takes an exclusive lock and keeps it until the file is closed or the process exits → [`DiskReply::Done`], or
    /// [`DiskErrorKind::Locked`]. Releases the lock that `file` had before.
    Lock {
        /// The ID for [`DiskRequest::Close`].
        file: FileId,
        /// A file, which is created if it does not exist, or a directory.
        path: String,
        /// How long to wait for another process to release the lock, in milliseconds.
        patience_ms: u64,
    },
    /// Makes a directory's entries durable (`fsync`) → [`DiskReply::Done`].
    SyncDir {
        /// The directory's path.
        path: String,
    },
}

impl DiskRequest {
    /// Whether this writes to the append-only file. Replies to clients wait for that, so the runtime should not let it wait
    /// for a sync or a snapshot: it may be performed and answered before all earlier requests that are no appends.
    pub fn is_append(&self) -> bool {
        matches!(self, DiskRequest::Write { file, .. } if file.is_increment())
    }
}

/// The result of a disk request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DiskReply {
    /// The operation has succeeded.
    Done,
    /// The file is open.
    Opened {
        /// Its length in bytes.
        len: u64,
    },
    /// The bytes that were read.
    Data(Vec<u8>),
    /// File names, in no particular order.
    Names(Vec<String>),
    /// When a file was last written to.
    Modified {
        /// Unix time in microseconds.
        unix_us: u64,
    },
    /// How much more may be written to a file system.
    Space {
        /// In bytes; `u64::MAX` if it does not tell.
        free_bytes: u64,
    },
}

/// Why a disk request failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskError {
    /// The class of the error.
    pub kind: DiskErrorKind,
    /// For writes: the number of bytes that were written nevertheless.
    pub written: u64,
    /// The system's message (`No space left on device`).
    pub message: String,
}

/// Classes of disk errors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum DiskErrorKind {
    /// Another process holds the lock.
    Locked,
    /// ENOENT.
    NotFound,
    /// ENOSPC, EDQUOT.
    NoSpace,
    /// EACCES, EPERM, EROFS.
    Denied,
    /// EIO and all others.
    Io,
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
