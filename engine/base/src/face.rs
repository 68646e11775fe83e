//! The types in the engine's inputs and effects that its lower crates use: time, connections, programs, the log and the disk.

use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;
use core::net::SocketAddr;
use serde::{Deserialize, Serialize};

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
/// an array), the engine those of outgoing ones (`Effect::Connect`); they never collide.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ConnId(u64);

const OUTGOING: u64 = 1 << 63;
const REMOTE: u32 = 1 << 31;

impl ConnId {
    /// An accepted connection in slot `index`, which had `serial` connections before (below 2³¹).
    pub fn accepted(index: u32, serial: u32) -> ConnId {
        ConnId((u64::from(serial) << 32 | u64::from(index)) & !OUTGOING)
    }

    /// A client of another member of the group, for which the engine has chosen the slot. The runtime never sees it.
    pub fn remote(index: u32, serial: u32) -> ConnId {
        ConnId::accepted(index | REMOTE, serial)
    }

    /// Whether the ID of a session is [remote](ConnId::remote). Such sessions have slots of their own.
    #[inline]
    pub fn is_remote(self) -> bool {
        self.0 as u32 & REMOTE != 0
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
        (self.0 as u32 & !REMOTE) as usize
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
        } else if self.is_remote() {
            write!(f, "remote#{}.{}", self.index(), self.0 >> 32)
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

/// What to do with a program of the operator.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub enum ProgramRequest {
    /// Start it without a shell; answered by [`ProgramEvent::Started`] and [`ProgramEvent::Ended`], or by the latter
    /// alone.
    Run {
        /// The program's number.
        id: u64,
        /// The path, then the arguments.
        words: Vec<String>,
    },
    /// Kill it. [`ProgramEvent::Ended`] follows as usual.
    Kill {
        /// The program's number.
        id: u64,
    },
}

/// What has happened to a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProgramEvent {
    /// The program is running.
    Started {
        /// The program's process ID.
        process_id: u32,
    },
    /// The program has ended, or could not be started (code 2).
    Ended {
        /// The program's exit code; 0 if a signal has ended it.
        code: i32,
        /// The signal; 0 if there was none.
        signal: i32,
    },
}

/// Turns of the event loop, from when it woke until it waits again. Times are in microseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TurnReport {
    /// The number of turns.
    pub count: u64,
    /// The total time of the turns.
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

    /// Whether this is a file of configuration, or the lock `NAME.lock` of one. Where such a file cannot be replaced, a
    /// runtime may carry out the requests from [`OpenMode::Create`] to [`DiskRequest::Rename`] by overwriting it, and lock
    /// the file itself. No other file may be overwritten.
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
        /// The file's length in bytes.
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
