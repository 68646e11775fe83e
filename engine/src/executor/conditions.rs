//! Server-wide conditions as bits: if none is set, a command needs a single comparison to skip all checks.

bitflags::bitflags! {
    /// Conditions that commands may have to respect. Usually none is set.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub struct Conditions: u32 {
        /// Data is being loaded.
        const LOADING = 1;
        /// `maxmemory` is set.
        const MAXMEMORY = 1 << 1;
        /// We are a replica.
        const REPLICA = 1 << 2;
        /// Cluster mode.
        const CLUSTER = 1 << 3;
        /// `min-replicas-to-write` or `min-replicas-to-ack` is set.
        const MIN_REPLICAS = 1 << 4;
        /// Writes to disk fail.
        const DISK_ERROR = 1 << 5;
        /// Commands wait (CLIENT PAUSE, a coordinated failover).
        const PAUSED = 1 << 6;
        /// `appendfsync always`: replies wait until the journal is durable.
        const STRICT = 1 << 7;
        /// We are a replica whose link to its primary is down.
        const STALE = 1 << 8;
        /// A script is suspended between two of its steps, or a transaction waits.
        const SCRIPT = 1 << 9;
        /// MIGRATE or a long write has locked keys: writes to them wait.
        const LOCKS = 1 << 10;
        /// The tracking table has more keys than `tracking-table-max-keys`.
        const TRACKING_FULL = 1 << 11;
        /// `import-mode` is on: this server does not expire keys.
        const IMPORT = 1 << 12;
        /// A debugged script whose changes are rolled back is executing commands: see [`crate::script`]'s debugger.
        const REHEARSAL = 1 << 13;
        /// `min-replicas-to-ack`: replies wait until replicas have acknowledged the journal.
        const ACKNOWLEDGED = 1 << 14;
        /// Replies wait for something.
        const HELD_REPLIES = Self::APPEND_ONLY.bits() | Self::STRICT.bits() | Self::ACKNOWLEDGED.bits();
        /// Commands are checked for whether a cluster could execute them (`cluster-compatibility-sample-ratio`).
        const COMPATIBILITY = 1 << 15;
        /// Our data was deleted to make room for the primary's snapshot, which is still arriving.
        const AWAITS_DATA = 1 << 16;
        /// We were promoted while the append-only file begins anew for another history, and has no base yet. A write would be
        /// in no file, so it waits.
        const NO_BASE = 1 << 18;
        /// `appendonly yes`: replies wait until the journal is written to the file.
        const APPEND_ONLY = 1 << 19;
        /// We are in a group, and not its leader with a lease.
        const NOT_SERVING = 1 << 20;
        /// In a group: a script or transaction has ended a turn early so that heartbeats go out. Commands may have to wait.
        const YIELDED_FOR_HEARTBEAT = 1 << 21;
        /// We are a replica that is writing the data of a full synchronisation to its files: a promotion waits.
        const UNSAVED = 1 << 22;
        /// Writes wait until the disk, a snapshot or a long command has let go of memory: see `features/memory/driver/backpressure.rs`.
        const BACKPRESSURE = 1 << 23;
        /// This server is a sentinel.
        const SENTINEL = 1 << 25;
    }
}
