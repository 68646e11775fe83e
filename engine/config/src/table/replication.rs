//! Replicas and groups: rows of the table of directives.

subject! {
    ["Replication"]
    /// `host port` of the primary that this server follows. At run time, use the command `REPLICAOF`.
    replicaof: ReplicaOf = ReplicaOf::default(), "replicaof" / "slaveof", [IMMUTABLE | MULTI];
    /// The password with which this server logs in to its primary, and to other members of its group or cluster.
    masterauth: Vec<u8> = vec![], "masterauth" / "primaryauth", [SENSITIVE | UNLISTED_ALIAS];
    /// The user for that; empty for `default`.
    masteruser: Vec<u8> = vec![], "masteruser" / "primaryuser", [SENSITIVE | UNLISTED_ALIAS];
    /// Compresses replication. Set it on both sides: to the same level of zstd from 1 to 22, as in Redis; or, as in Valkey, to
    /// `lz4` (also `yes`) or `zstd`, of which the weaker is used, also for a diskless snapshot. It costs the primary's main thread
    /// time for each replica. A change reconnects the links.
    repl_compression: String = text("no"), "repl-compression" => Rule::NONE.with_check(checks::repl_compression), [UNLISTED];
    repl_compression_max_latency: u32 = 100, "repl-compression-max-latency" => COUNT, [UNLISTED];
    repl_throttling_enabled: bool = false, "repl-throttling-enabled" => Rule::NONE.with_check(checks::repl_throttling), [IMMUTABLE | UNLISTED];
    /// Whether a replica answers from its old data while it has no link to its primary. With `no` it answers `MASTERDOWN`.
    replica_serve_stale_data: bool = true, "replica-serve-stale-data" / "slave-serve-stale-data";
    /// Whether a replica refuses the writes of clients.
    replica_read_only: bool = true, "replica-read-only" / "slave-read-only";
    /// Whether a replica leaves eviction to its primary.
    replica_ignore_maxmemory: bool = true, "replica-ignore-maxmemory" / "slave-ignore-maxmemory";
    replica_lazy_flush: bool = false, "replica-lazy-flush" / "slave-lazy-flush";
    /// Sentinels promote the replica with the lowest number, and never one with 0. In a group, a member with 0 leads only
    /// until another can.
    replica_priority: u32 = 100, "replica-priority" / "slave-priority" => COUNT;
    /// The address that a replica gives its primary, if others reach it elsewhere than it connects from.
    replica_announce_ip: String = text(""), "replica-announce-ip" / "slave-announce-ip"
        => Rule::NONE.with_check(checks::announced_ip);
    /// The port that a replica gives its primary; 0 for its own.
    replica_announce_port: u16 = 0, "replica-announce-port" / "slave-announce-port" => PORT;
    /// Whether sentinels list this replica for their clients.
    replica_announced: bool = true, "replica-announced";
    /// Whether a replica that cannot write its files goes on. With `no` it exits at its primary's next write.
    replica_ignore_disk_write_errors: bool = true, "replica-ignore-disk-write-errors";
    /// Whether connections to other servers use Multipath TCP.
    repl_mptcp: bool = false, "repl-mptcp", [UNLISTED];
    /// Whether a full synchronisation sends the snapshot straight to the replica, instead of through `dump.rdb`.
    repl_diskless_sync: bool = true, "repl-diskless-sync";
    /// Seconds for which such a transfer waits for further replicas that can share it.
    repl_diskless_sync_delay: u32 = 5, "repl-diskless-sync-delay" => COUNT;
    /// A full synchronisation begins without further delay once this many replicas wait for it; 0 always waits.
    repl_diskless_sync_max_replicas: u32 = 0, "repl-diskless-sync-max-replicas" => COUNT;
    /// With `flushdb` or `flush-before-load`, a replica frees its old data before it loads its primary's. With `swapdb` it keeps
    /// the old data until the new has arrived, and otherwise for as long as it has room for both.
    repl_diskless_load: ReplDisklessLoad = ReplDisklessLoad::Disabled, "repl-diskless-load", [DENY_LOADING];
    /// Whether a full synchronisation with Valkey uses a second connection for the snapshot. Set it on both sides.
    dual_channel_replication_enabled: bool = false, "dual-channel-replication-enabled", [UNLISTED];
    /// Whether a full synchronisation with Reprise or Redis 8 uses a second connection for the snapshot. Set it on both
    /// sides.
    repl_rdb_channel: bool = true, "repl-rdb-channel", [HIDDEN];
    /// How much of its primary's new writes a replica buffers while it loads a snapshot. 0 means the hard limit of
    /// `client-output-buffer-limit replica`, or less if `maxmemory` leaves no room for that.
    replica_full_sync_buffer_limit: u64 = 0, "replica-full-sync-buffer-limit" => MEMORY;
    /// Seconds between a primary's pings to its replicas.
    repl_ping_replica_period: u32 = 10, "repl-ping-replica-period" / "repl-ping-slave-period"
        => Rule::range(1, INT_MAX);
    /// Seconds of silence after which either side closes a replication link. It must be longer than the time between pings.
    repl_timeout: u32 = 60, "repl-timeout" => Rule::range(1, INT_MAX);
    /// Whether the kernel may collect writes to replicas into fewer packets, which delays them.
    repl_disable_tcp_nodelay: bool = false, "repl-disable-tcp-nodelay";
    /// How much of the latest writes is kept, so that a replica that reconnects needs no full synchronisation.
    repl_backlog_size: u64 = 1 << 20, "repl-backlog-size" => Rule::memory(1, LONG_MAX);
    /// Seconds without replicas after which a primary frees that backlog; 0 for never.
    repl_backlog_ttl: u64 = 3600, "repl-backlog-ttl" => LONG;
    /// Writes get `NOREPLICAS` while fewer replicas than this are connected and within `min-replicas-max-lag`. Replies do
    /// not wait for them.
    min_replicas_to_write: u32 = 0, "min-replicas-to-write" / "min-slaves-to-write" => COUNT;
    /// Seconds since its last acknowledgement within which a replica counts for `min-replicas-to-write`.
    min_replicas_max_lag: u32 = 10, "min-replicas-max-lag" / "min-slaves-max-lag" => COUNT;
    /// The reply to a write waits until this many replicas have it; 0 does not wait. A failover can still lose the write,
    /// except with `group` or `group-shards`.
    min_replicas_to_ack: u32 = 0, "min-replicas-to-ack" => COUNT, [UNLISTED];
    /// Milliseconds after which such a reply leaves without the replicas; 0 for never.
    min_replicas_ack_timeout: u32 = 0, "min-replicas-ack-timeout" => COUNT, [UNLISTED];
    /// The addresses of the members of this server's group, separated by spaces or commas. It changes the default of
    /// `appendonly` to `yes`, and that of `appendfsync` to `always`.
    group: GroupAddresses = GroupAddresses::default(), "group", [MULTI | UNLISTED];
    /// Milliseconds of silence after which a member counts as absent. It must be several round trips.
    group_timeout: u32 = 600, "group-timeout" => Rule::range(60, 60_000), [UNLISTED];
    /// Milliseconds for which a command waits for a leader, or for a majority.
    group_command_timeout: u32 = 3000, "group-command-timeout" => Rule::range(100, INT_MAX), [UNLISTED];
    /// The name by which Sentinel's clients ask the members for the leader.
    group_name: String = text("mymaster"), "group-name" => MAY_BE_EMPTY.with_check(checks::group_name), [UNLISTED];
    /// A further port for clients, on which a member answers `ROLE` as a sentinel; 0 for none. It speaks TLS with
    /// `tls-replication`.
    group_sentinel_port: u16 = 0, "group-sentinel-port" => PORT, [UNLISTED | APPLIED_BY_RUNTIME];
    /// Whether this member only votes, and holds no data.
    group_witness: bool = false, "group-witness", [IMMUTABLE | UNLISTED];
    /// In a cluster: whether this node's shard is a group. It changes the same defaults as `group`.
    group_shards: bool = false, "group-shards", [UNLISTED];
    /// Whether the server exits when a command from its primary or from its append-only file fails.
    propagation_error_behavior: PropagationErrorBehavior = PropagationErrorBehavior::Ignore,
        "propagation-error-behavior";
}
