//! Server-wide conditions as bits: if none is set, a command needs a single comparison to skip all checks.

use super::parts::Parts;
use crate::config::AppendFsync;

/// Conditions that commands may have to respect. Usually none is set.
pub mod condition {
    /// Data is being loaded.
    pub const LOADING: u32 = 1;
    /// `maxmemory` is set.
    pub const MAXMEMORY: u32 = 1 << 1;
    /// We are a replica.
    pub const REPLICA: u32 = 1 << 2;
    /// Cluster mode.
    pub const CLUSTER: u32 = 1 << 3;
    /// `min-replicas-to-write` or `min-replicas-to-ack` is set.
    pub const MIN_REPLICAS: u32 = 1 << 4;
    /// Writes to disk fail.
    pub const DISK_ERROR: u32 = 1 << 5;
    /// Commands wait (CLIENT PAUSE, a coordinated failover).
    pub const PAUSED: u32 = 1 << 6;
    /// `appendfsync always`: replies wait until the journal is durable.
    pub const STRICT: u32 = 1 << 7;
    /// We are a replica whose link to its primary is down.
    pub const STALE: u32 = 1 << 8;
    /// A script is suspended between two of its steps, or a transaction waits.
    pub const SCRIPT: u32 = 1 << 9;
    /// MIGRATE is in progress: writes to its keys wait.
    pub const MIGRATING: u32 = 1 << 10;
    /// The tracking table has more keys than `tracking-table-max-keys`.
    pub const TRACKING_FULL: u32 = 1 << 11;
    /// `import-mode` is on: this server does not expire keys.
    pub const IMPORT: u32 = 1 << 12;
    /// A debugged script whose changes are rolled back is executing commands: see [`crate::script`]'s debugger.
    pub const REHEARSAL: u32 = 1 << 13;
    /// `min-replicas-to-ack`: replies wait until replicas have acknowledged the journal.
    pub const ACKNOWLEDGED: u32 = 1 << 14;
    /// Replies wait for something.
    pub const HELD_REPLIES: u32 = APPEND_ONLY | STRICT | ACKNOWLEDGED;
    /// Commands are checked for whether a cluster could execute them (`cluster-compatibility-sample-ratio`).
    pub const COMPATIBILITY: u32 = 1 << 15;
    /// We are to be a primary, but first get newer data from one of our replicas.
    pub const FETCHING: u32 = 1 << 16;
    /// A long write is being prepared: writes to its sources wait.
    pub const PREPARING: u32 = 1 << 17;
    /// `appendfsync always`: we were promoted while the first base after a full synchronisation is being written. A write
    /// would be in no file, so it waits.
    pub const NO_BASE: u32 = 1 << 18;
    /// `appendonly yes`: replies wait until the journal is written to the file.
    pub(crate) const APPEND_ONLY: u32 = 1 << 19;
    /// Writes to some keys wait.
    pub const LOCKS: u32 = MIGRATING | PREPARING;
}

impl Parts {
    /// Whether a condition of [`condition`] holds.
    #[inline]
    pub fn is(&self, condition: u32) -> bool {
        self.conditions & condition != 0
    }

    /// Sets or clears a condition of [`condition`].
    pub fn set(&mut self, condition: u32, on: bool) {
        self.conditions = if on {
            self.conditions | condition
        } else {
            self.conditions & !condition
        };
    }

    /// Updates the conditions that follow from other state. Called after each turn; call it earlier if the next
    /// command of the same turn must see a change.
    pub fn update_conditions(&mut self) {
        let had_no_base = self.is(condition::NO_BASE);
        let was_replica = self.is(condition::REPLICA);
        for (condition, holds) in self.derived_conditions() {
            self.set(condition, holds);
        }
        if was_replica && !self.is(condition::REPLICA | condition::LOADING) {
            // Writes may come from now on. Whether the journal has a reader is known only at the end of the turn.
            self.keyspace.effects.wanted = true;
        }
        if had_no_base && !self.is(condition::NO_BASE) {
            self.retry_waiting_commands();
        }
    }

    /// The conditions that follow from other state, and whether each holds now.
    pub(super) fn derived_conditions(&self) -> [(u32, bool); 16] {
        let (config, replication) = (&self.config, &self.replication);
        let tracking = &self.keyspace.watches.tracking;
        let strict = config.appendonly && config.appendfsync == AppendFsync::Always;
        let follows = replication.following();
        let disk_fails = self.persistence.write_gate().is_some();
        let has_no_base = self.persistence.writes_first_base() && self.persistence.was_rebased();
        [
            (condition::CLUSTER, config.cluster_enabled),
            (
                condition::MAXMEMORY,
                config.maxmemory > 0 || self.pool.has_refusals(),
            ),
            (
                condition::MIN_REPLICAS,
                config.min_replicas_to_write > 0 || config.min_replicas_to_ack > 0,
            ),
            (
                condition::ACKNOWLEDGED,
                config.min_replicas_to_ack > 0 && !follows,
            ),
            (
                condition::COMPATIBILITY,
                config.cluster_compatibility_sample_ratio > 0 && !config.cluster_enabled,
            ),
            (condition::IMPORT, config.import_mode),
            (condition::APPEND_ONLY, config.appendonly),
            (condition::STRICT, strict),
            (condition::REPLICA, follows),
            (
                condition::FETCHING,
                replication.is_fetching() || replication.loads_without_data(),
            ),
            (condition::STALE, follows && !replication.link_up()),
            (condition::DISK_ERROR, disk_fails),
            (
                condition::NO_BASE,
                has_no_base && strict && !follows && !disk_fails,
            ),
            (condition::MIGRATING, !self.suspended.transfers.is_empty()),
            (condition::PREPARING, self.long.is_preparing()),
            (
                condition::TRACKING_FULL,
                tracking.exceeds(config.tracking_table_max_keys),
            ),
        ]
    }
}
