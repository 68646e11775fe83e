//! Requests of commands that are performed after them: saving, shutdown, reload, configuration changes.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::ops::Range;

use crate::config::{Config, ShutdownFlags};
use crate::face::ConnId;

/// A request of a command that is performed at the end of the turn, before its client's next request but after the rest
/// of a transaction or script.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DeferredRequest {
    /// SHUTDOWN ABORT.
    AbortShutdown,
    /// ACL LOAD or ACL SAVE.
    AclFile {
        /// The client's connection.
        conn: ConnId,
        /// ACL SAVE.
        save: bool,
        /// The users are loaded for all members of a group.
        for_group: bool,
    },
    /// BGSAVE.
    Bgsave,
    /// FLUSHALL: abort a running snapshot, and replace the file with an empty one.
    Emptied,
    /// DEBUG RELOAD or DEBUG LOADAOF: load all data again, while all clients wait.
    Reload {
        /// The client's connection.
        conn: ConnId,
        /// What to load.
        source: ReloadSource,
    },
    /// Apply changed directives to all modules.
    Reconfigure,
    /// BGREWRITEAOF.
    Rewrite,
    /// CONFIG REWRITE.
    RewriteConfig {
        /// The client's connection.
        conn: ConnId,
        /// Also write directives with default values.
        all: bool,
    },
    /// SAVE.
    Save,
    /// SHUTDOWN.
    Shutdown(ShutdownFlags),
}

/// A configuration change that the runtime has not confirmed yet.
pub(crate) struct PendingConfigChange {
    /// The client of the CONFIG SET; `None` if this undoes a refused change, or if the configuration was reloaded.
    pub conn: Option<ConnId>,
    /// The directives that changed.
    pub names: Vec<&'static str>,
    /// The previous configuration, if the runtime may refuse the change.
    pub before: Option<Box<Config>>,
    /// Where the reply is in the client's output, if it is part of EXEC's. EXEC's reply is held back until the
    /// runtime has confirmed the change.
    pub answered: Option<Range<u64>>,
}

/// What DEBUG RELOAD and DEBUG LOADAOF load.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReloadSource {
    /// The append-only file.
    AppendOnly,
    /// The snapshot file.
    Snapshot {
        /// Write it first.
        save: bool,
        /// Delete the existing data first.
        flush: bool,
        /// Replace existing keys; otherwise they are an error.
        merge: bool,
    },
}

/// The arguments of CLIENT PAUSE.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Pause {
    /// When it ends, in monotonic milliseconds.
    pub until_ms: u64,
    /// Reads wait, too.
    pub all: bool,
}
