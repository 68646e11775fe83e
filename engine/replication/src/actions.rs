//! The settings that replication reads, and the actions and counters that it returns.

use super::{Filter, ReplId};
use alloc::collections::VecDeque;
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;
use reprise_base::compression::Compression;
use reprise_base::{ConnId, LogLevel};

/// The directives that replication reads; the engine updates them after CONFIG SET.
#[derive(Clone, Debug, PartialEq)]
pub struct Settings {
    /// `replica-announce-ip`, if not empty.
    pub announce_ip: Option<String>,
    /// `repl-backlog-size` in bytes.
    pub backlog_bytes: u64,
    /// `repl-backlog-ttl` in seconds; 0 keeps the backlog for ever.
    pub backlog_ttl_s: u64,
    /// `repl-compression`.
    pub compression: Compression,
    /// `repl-diskless-load`. It only decides whether the log says that snapshots go to the parser or to disk.
    pub diskless_load: bool,
    /// `repl-diskless-sync`.
    pub diskless_sync: bool,
    /// `repl-diskless-sync-delay` in seconds.
    pub diskless_sync_delay_s: u64,
    /// `repl-diskless-sync-max-replicas`; 0 is no limit.
    pub diskless_sync_max_replicas: usize,
    /// `dual-channel-replication-enabled`: full synchronisations over two connections, in Valkey's way.
    pub dual_channel: bool,
    /// `replica-full-sync-buffer-limit`: how much of the stream may wait for a snapshot, in bytes; 0 is the hard limit of
    /// `client-output-buffer-limit replica`.
    pub full_sync_buffer_bytes: u64,
    /// `client-output-buffer-limit replica`: hard limit in bytes, 0 for none.
    pub output_hard_bytes: u64,
    /// Soft limit in bytes, 0 for none.
    pub output_soft_bytes: u64,
    /// For how many seconds the soft limit may be exceeded.
    pub output_soft_s: u64,
    /// The port announced to a primary: `replica-announce-port`, or the one that we listen on.
    pub listening_port: u16,
    /// `min-replicas-max-lag` in seconds.
    pub min_replicas_max_lag_s: u64,
    /// `min-replicas-to-write`.
    pub min_replicas_to_write: usize,
    /// `min-replicas-to-ack`.
    pub min_replicas_to_ack: usize,
    /// `min-replicas-ack-timeout` in milliseconds; 0 for none.
    pub min_replicas_ack_timeout_ms: u64,
    /// Our disk has every write before it is answered (`appendfsync always`): as a replica we acknowledge only what is
    /// durable.
    pub acks_when_durable: bool,
    /// `repl-ping-replica-period` in seconds.
    pub ping_period_s: u64,
    /// `masterauth`, if set.
    pub primary_auth: Option<Vec<u8>>,
    /// `masteruser`, if set.
    pub primary_user: Option<Vec<u8>>,
    /// `repl-rdb-channel`: full synchronisations over two connections, in Redis's way.
    pub rdb_channel: bool,
    /// `replica-announced`. Only INFO shows it.
    pub replica_announced: bool,
    /// `replica-priority`. Only INFO shows it.
    pub replica_priority: i64,
    /// `replica-read-only`. Only INFO shows it.
    pub replica_read_only: bool,
    /// `repl-timeout` in seconds.
    pub timeout_s: u64,
}

impl Default for Settings {
    /// Redis 7.0's defaults.
    fn default() -> Settings {
        Settings {
            announce_ip: None,
            backlog_bytes: 1 << 20,
            backlog_ttl_s: 3600,
            compression: Compression::Off,
            diskless_load: false,
            diskless_sync: true,
            diskless_sync_delay_s: 5,
            diskless_sync_max_replicas: 0,
            dual_channel: false,
            full_sync_buffer_bytes: 0,
            output_hard_bytes: 256 << 20,
            output_soft_bytes: 64 << 20,
            output_soft_s: 60,
            listening_port: 6379,
            min_replicas_max_lag_s: 10,
            min_replicas_to_write: 0,
            min_replicas_to_ack: 0,
            min_replicas_ack_timeout_ms: 0,
            acks_when_durable: false,
            ping_period_s: 10,
            primary_auth: None,
            primary_user: None,
            rdb_channel: false,
            replica_announced: true,
            replica_priority: 100,
            replica_read_only: true,
            timeout_s: 60,
        }
    }
}

impl Settings {
    /// How many bytes of the stream may wait for a snapshot.
    pub(super) fn full_sync_buffer(&self) -> u64 {
        let limits = [self.full_sync_buffer_bytes, self.output_hard_bytes];
        limits
            .into_iter()
            .find(|limit| *limit > 0)
            .unwrap_or(u64::MAX)
    }
}

/// What the engine must do for replication. Execute the actions in order.
#[derive(Clone, Debug, PartialEq)]
#[must_use]
pub enum Action {
    /// The requested or running snapshot is not needed any more. Report nothing about it.
    CancelSnapshot,
    /// Close a connection and forget its client, without calling [`crate::Replication::closed`].
    Close {
        /// The connection.
        conn: ConnId,
    },
    /// Open a connection to the primary; answer with [`crate::Replication::connecting`] at once.
    Connect {
        /// Host name or address.
        host: String,
        /// TCP port.
        port: u16,
    },
    /// Open a second connection to the primary, for its snapshot; answer with [`crate::Replication::connecting`] at once.
    ConnectForSnapshot {
        /// Host name or address.
        host: String,
        /// TCP port.
        port: u16,
    },
    /// We became a replica: unblock clients whose commands may write; stop expiring and evicting keys.
    Demoted,
    /// A failover has ended, successfully or not: writes need not be paused for it any more.
    FailoverOver,
    /// A line for the log.
    Log {
        /// Severity.
        level: LogLevel,
        /// The line.
        text: String,
    },
    /// A replica exceeded `client-output-buffer-limit`: log it with the client's description ("Client … scheduled to
    /// be closed ASAP for overcoming of output buffer limits."), close the connection and forget its client, without
    /// calling [`crate::Replication::closed`].
    Overrun {
        /// The connection.
        conn: ConnId,
    },
    /// Bytes of the primary's snapshot, in order.
    Payload(Bytes),
    /// Drop the incomplete snapshot and what was loaded from it. The old data stays.
    PayloadAbort,
    /// The primary's snapshot begins.
    PayloadBegin {
        /// The snapshot's length in bytes, if the primary sent it.
        size: Option<u64>,
    },
    /// The snapshot is complete. Check and load it, then call [`crate::Replication::loaded`] or
    /// [`crate::Replication::load_failed`].
    PayloadEnd {
        /// The snapshot's replication ID.
        replid: ReplId,
        /// The snapshot's replication offset.
        offset: u64,
    },
    /// We became a primary: expire and evict keys; the append-only file may restart.
    Promoted,
    /// Read these offsets of the journal from the append-only file, and call [`crate::Replication::recalled`].
    Recall(core::ops::Range<u64>),
    /// Keepalives (PING, REPLCONF GETACK) at the end of the journal were undone: it continues at an earlier offset.
    Rewound,
    /// Append bytes to the output of a connection.
    Send {
        /// The connection.
        conn: ConnId,
        /// The bytes.
        bytes: Bytes,
    },
    /// Bytes of the primary's stream, in pieces of any size.
    Stream(Bytes),
    /// A new stream of commands from the primary begins: reset the parser.
    StreamBegin {
        /// The link.
        conn: ConnId,
        /// The selected database.
        db: u32,
    },
    /// The stream has ended after its link was lost: drop what is left of it.
    StreamEnd,
    /// Start a snapshot for replicas; call [`crate::Replication::snapshot_began`], or
    /// [`crate::Replication::snapshot_ended`]`(false)` if that is impossible.
    WantSnapshot {
        /// Stream it while it is written; otherwise write it to a file first, to know its length.
        diskless: bool,
        /// What goes into it.
        filter: Filter,
        /// The replicas that wait for it. Others may still join.
        replicas: Vec<ConnId>,
    },
}

/// Counters for INFO stats.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stats {
    /// `sync_full`: full synchronisations served.
    pub sync_full: u64,
    /// `sync_partial_ok`: partial ones served.
    pub sync_partial_ok: u64,
    /// `sync_partial_err`: partial ones refused.
    pub sync_partial_err: u64,
    /// `total_net_repl_input_bytes`: from our primary.
    pub input_bytes: u64,
    /// `total_net_repl_output_bytes`: to our replicas.
    pub output_bytes: u64,
}

/// The replication fields of an RDB file, which allow to continue the history after a restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RdbInfo {
    /// `repl-stream-db`: the stream's selected database.
    pub stream_db: u32,
    /// `repl-id`.
    pub replid: ReplId,
    /// `repl-offset`.
    pub offset: u64,
}

/// The end of the stream before an [`RdbInfo`], as far as the files had it.
#[derive(Debug, Default)]
pub struct Backlog<'a> {
    /// Whole commands.
    pub data: &'a [u8],
    /// The keepalives that follow them.
    pub keepalives: &'a [u8],
    /// The earlier IDs of the history, the oldest first, each with the offset up to which it is shared.
    pub earlier_ids: Vec<(ReplId, u64)>,
}

/// The queue of actions.
#[derive(Debug, Default)]
pub(super) struct Outbox(pub(super) VecDeque<Action>);

impl Outbox {
    pub(super) fn push(&mut self, action: Action) {
        self.0.push_back(action);
    }

    pub(super) fn log(&mut self, level: LogLevel, text: impl Into<String>) {
        let text = text.into();
        self.push(Action::Log { level, text });
    }

    pub(super) fn notice(&mut self, text: impl Into<String>) {
        self.log(LogLevel::Notice, text);
    }

    pub(super) fn warning(&mut self, text: impl Into<String>) {
        self.log(LogLevel::Warning, text);
    }

    /// Removes actions that were not polled yet and are obsolete.
    pub(super) fn remove_obsolete(&mut self, senseless: impl Fn(&Action) -> bool) {
        self.0.retain(|action| !senseless(action));
    }
}
