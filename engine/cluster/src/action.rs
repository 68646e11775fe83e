//! The actions that the cluster returns, and what it must know of the rest of the engine, as plain data.

use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;
use reprise_base::{ConnId, DiskRequest, LogLevel};

/// An action. Execute all actions in order before the next input.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub enum Action {
    /// Open a bus connection; call `on_connected` or `on_closed` afterwards.
    Connect {
        /// The id of the new connection, from the range given to [`super::Cluster::new`].
        conn: ConnId,
        /// IP address.
        host: String,
        /// Bus port.
        port: u16,
    },
    /// Close a connection, without calling `on_closed`.
    Close {
        /// The connection.
        conn: ConnId,
    },
    /// Send a packet. Everything that it claims is durable already.
    Send {
        /// The connection.
        conn: ConnId,
        /// The packet.
        bytes: Bytes,
    },
    /// Execute a disk request; pass the answers to `on_disk` in the same order.
    Disk(DiskRequest),
    /// A line for the log.
    Log {
        /// Severity.
        level: LogLevel,
        /// The line.
        text: String,
    },
    /// A decision that the rest of the engine must execute.
    Decision(Decision),
}

/// What the rest of the engine must do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// Become a replica of this node, or connect to its new address.
    Replicate {
        /// The primary's address.
        host: String,
        /// The primary's port.
        port: u16,
    },
    /// Stop replicating and become a primary. Our claim to the slots is durable.
    Promote,
    /// Pause writes, expiry, eviction and replication pings, so that the replication offset does not change; then set
    /// [`View::writes_paused`].
    PauseWrites {
        /// When the pause ends by itself, in monotonic milliseconds.
        until_ms: u64,
    },
    /// End that pause.
    Unpause,
    /// Delete all data (CLUSTER RESET of a replica).
    FlushAll,
    /// Other nodes own these slots now: delete our keys in them.
    DeleteSlotKeys {
        /// The slots.
        slots: Vec<u16>,
    },
    /// Slots have left our shard: end the subscriptions to their channels.
    DropShardChannels {
        /// The slots.
        slots: Vec<u16>,
    },
    /// The cluster state changed: check blocked clients.
    StateChanged {
        /// Whether keys can be served now.
        ok: bool,
    },
    /// Deliver another node's message to our subscribers.
    Publish {
        /// The channel.
        channel: Bytes,
        /// The message.
        message: Bytes,
        /// Whether the message was published with SPUBLISH.
        sharded: bool,
    },
    /// nodes.conf is durable up to this version, see [`super::Cluster::version`].
    Saved {
        /// The version.
        version: u64,
    },
    /// nodes.conf could not be written. It is retried; whatever depends on it waits.
    SaveFailed {
        /// The operating system's error text.
        message: String,
    },
}

/// What the cluster must know of the rest of the engine. Pass the current state with every input.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct View {
    /// Our replication offset: what we produced as a primary, or applied as a replica.
    pub offset: u64,
    /// As a replica: a synchronisation with the current primary, full or partial, has succeeded since the last
    /// [`Decision::Replicate`].
    pub synced: bool,
    /// As a replica: for how many milliseconds the link to the primary has been down, so 0 while it is up. `None` if
    /// there never was one.
    pub data_age_ms: Option<u64>,
    /// Writes are paused, as [`Decision::PauseWrites`] requested.
    pub writes_paused: bool,
}

impl View {
    /// The offset of a replica that could not apply all that its primary has sent. Every node ranks it behind the
    /// replicas that have all data, and before those that have none. No stream has this offset: every command is longer.
    pub const INCOMPLETE_OFFSET: u64 = 1;
}
