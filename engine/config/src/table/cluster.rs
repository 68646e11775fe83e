//! The cluster: rows of the table of directives.

subject! {
    ["Cluster"]
    /// Whether the server is a node of a cluster.
    cluster_enabled, "cluster-enabled", [IMMUTABLE];
    /// The number of databases in cluster mode. It must be the same on all nodes.
    cluster_databases: u32 = 1, "cluster-databases" => Rule::range(1, INT_MAX), [IMMUTABLE | UNLISTED];
    /// The file in `dir` in which the node keeps its view of the cluster. The node writes it itself.
    cluster_config_file: String = text("nodes.conf"), "cluster-config-file" => MAY_BE_EMPTY, [IMMUTABLE];
    /// The port of the cluster bus; 0 means the port for clients plus 10000.
    cluster_port: u16 = 0, "cluster-port" => PORT, [IMMUTABLE];
    /// Milliseconds without an answer after which a node is suspected of having failed.
    cluster_node_timeout: u64 = 15000, "cluster-node-timeout" => LONG;
    /// A replica does not stand for election if its link has been down for longer than this many node timeouts, plus
    /// `repl-ping-replica-period`. With 0 it always stands.
    cluster_replica_validity_factor: u32 = 10, "cluster-replica-validity-factor" / "cluster-slave-validity-factor"
        => COUNT;
    /// Whether this replica stays out of automatic failovers; with `if-empty`, while its replication offset is 0.
    /// `CLUSTER FAILOVER` still promotes it.
    cluster_replica_no_failover: ClusterReplicaNoFailover = ClusterReplicaNoFailover::No,
        "cluster-replica-no-failover" / "cluster-slave-no-failover";
    /// Of replicas with the same data, the one with the lowest number stands for election first. Not with `group-shards`.
    cluster_replica_priority: u32 = 0, "cluster-replica-priority" => COUNT, [UNLISTED];
    /// A replica moves to a primary without replicas only if its own primary keeps this many others.
    cluster_migration_barrier: u32 = 1, "cluster-migration-barrier" => COUNT;
    /// Whether nodes change their shard by themselves: spare replicas, and a shard that has lost its last slot.
    cluster_allow_replica_migration: bool = true, "cluster-allow-replica-migration";
    /// Whether the whole cluster stops serving while any slot has no working owner.
    cluster_require_full_coverage: bool = true, "cluster-require-full-coverage";
    /// Whether a node refuses to start without `tls-cluster yes`.
    cluster_require_tls: bool = false, "cluster-require-tls" / "cluster-bus-port-protected-mode", [IMMUTABLE | UNLISTED];
    /// The networks and addresses that may use the cluster bus, such as `10.1.0.0/16`; empty for all.
    cluster_allowed_peers: Networks = Networks::default(), "cluster-allowed-peers", [MULTI | UNLISTED];
    /// The networks and addresses whose nodes may join without proving that they know the password, as those of Redis must.
    cluster_trusted_peers: Networks = Networks::default(), "cluster-trusted-peers", [MULTI | UNLISTED];
    /// Whether a node answers reads of its own slots while the cluster is down.
    cluster_allow_reads_when_down: bool = false, "cluster-allow-reads-when-down";
    /// Whether a node serves the sharded channels of its own slots while the cluster is down.
    cluster_allow_pubsubshard_when_down: bool = true, "cluster-allow-pubsubshard-when-down";
    /// The address that this node gives to other nodes and to clients; empty to have it detected.
    cluster_announce_ip: String = text(""), "cluster-announce-ip"
        => Rule::NONE.with_check(checks::announced_node_ip);
    /// The plain port for clients that this node announces; 0 for its own.
    cluster_announce_port: u16 = 0, "cluster-announce-port" => PORT;
    /// The TLS port for clients that this node announces; 0 for its own.
    cluster_announce_tls_port: u16 = 0, "cluster-announce-tls-port" => PORT;
    /// The bus port that this node announces; 0 for its own.
    cluster_announce_bus_port: u16 = 0, "cluster-announce-bus-port" => PORT;
    /// The address for clients that connect with IPv4, if it differs from the one for nodes.
    cluster_announce_client_ipv4: String = text(""), "cluster-announce-client-ipv4"
        => Rule::NONE.with_check(checks::ipv4), [UNLISTED];
    /// The address for clients that connect with IPv6, if it differs from the one for nodes.
    cluster_announce_client_ipv6: String = text(""), "cluster-announce-client-ipv6"
        => Rule::NONE.with_check(checks::ipv6), [UNLISTED];
    /// The plain port for clients, if it differs from the one that other nodes use; otherwise 0.
    cluster_announce_client_port: u16 = 0, "cluster-announce-client-port" => PORT, [UNLISTED];
    /// The TLS port for clients, if it differs from the one that other nodes use; otherwise 0.
    cluster_announce_client_tls_port: u16 = 0, "cluster-announce-client-tls-port" => PORT, [UNLISTED];
    /// A host name that this node announces besides its address.
    cluster_announce_hostname: String = text(""), "cluster-announce-hostname"
        => Rule::NONE.with_check(checks::announced_hostname);
    /// A readable name for this node in the logs of all nodes.
    cluster_announce_human_nodename: String = text(""), "cluster-announce-human-nodename"
        => Rule::NONE.with_check(checks::announced_hostname);
    /// What redirections and `CLUSTER SLOTS` name: a node's address, its host name, or only its port.
    cluster_preferred_endpoint_type: ClusterPreferredEndpointType = ClusterPreferredEndpointType::Ip,
        "cluster-preferred-endpoint-type";
    /// A bus connection with more unsent data than this is closed; 0 for no limit.
    cluster_link_sendbuf_limit: u64 = 0, "cluster-link-sendbuf-limit" => Rule::memory(0, ULONG_MAX);
    /// Milliseconds between pings to each other node. With 0 it follows from the node timeout and the size of the cluster.
    cluster_ping_interval: u64 = 0, "cluster-ping-interval" => LONG, [UNLISTED];
    /// Seconds after `CLUSTER FORGET` during which gossip cannot bring the node back.
    cluster_blacklist_ttl: u64 = 60, "cluster-blacklist-ttl" => LONG, [UNLISTED];
    /// Milliseconds after which `CLUSTER FAILOVER` is given up.
    cluster_manual_failover_timeout: u32 = 5000, "cluster-manual-failover-timeout"
        => Rule::range(1, INT_MAX), [UNLISTED];
    /// What happens if `nodes.conf` cannot be written. With `sync`, votes and claims to slots wait. With `best-effort` they
    /// go on, and after a crash the node may vote twice.
    cluster_config_save_behavior: ClusterConfigSaveBehavior = ClusterConfigSaveBehavior::Sync,
        "cluster-config-save-behavior", [UNLISTED];
    /// How many ended migrations of slots the node remembers for their status.
    cluster_slot_migration_log_max_len: u64 = 1000, "cluster-slot-migration-log-max-len" => LONG, [UNLISTED];
    cluster_slot_migration_max_archived_tasks: u32 = 32, "cluster-slot-migration-max-archived-tasks"
        => Rule::range(1, INT_MAX), [HIDDEN];
    cluster_slot_migration_sync_buffer_drain_timeout: u64 = 60_000, "cluster-slot-migration-sync-buffer-drain-timeout"
        => LONG, [HIDDEN];
    cluster_message_gossip_perc: u32 = 10, "cluster-message-gossip-perc" => Rule::range(1, 100), [HIDDEN];
    slot_migration_max_failover_repl_bytes: i64 = 0, "slot-migration-max-failover-repl-bytes"
        => Rule::range(-1, LONG_MAX), [UNLISTED];
    cluster_slot_migration_handoff_max_lag_bytes: u64 = 1 << 20, "cluster-slot-migration-handoff-max-lag-bytes"
        => Rule::memory(0, LONG_MAX as _);
    /// Milliseconds for which commands wait while their slot changes its owner. After that they get `CLUSTERDOWN`.
    cluster_slot_migration_write_pause_timeout: u64 = 10_000, "cluster-slot-migration-write-pause-timeout"
        => LONG;
    /// When a node has this many migrations that run or have just ended, further ones between the same two nodes run one
    /// after the other.
    cluster_slot_migration_series_after: u32 = 16, "cluster-slot-migration-series-after" => COUNT, [UNLISTED];
    /// What the cluster keeps equal among its primaries by moving slots: their number, their memory, or their CPU time.
    cluster_rebalance: ClusterRebalance = ClusterRebalance::No, "cluster-rebalance", [UNLISTED];
    /// The most slots that it moves in a second.
    cluster_rebalance_rate: u32 = 512, "cluster-rebalance-rate" => Rule::range(1, INT_MAX), [UNLISTED];
    /// New nodes become replicas until each primary has this many.
    cluster_rebalance_replicas: u32 = 0, "cluster-rebalance-replicas" => COUNT, [UNLISTED];
    /// Whether a command on another node's keys is forwarded to that node, instead of getting `MOVED`.
    cluster_forward: bool = false, "cluster-forward", [UNLISTED];
    /// A further port for clients, on which commands are always forwarded; 0 for none. It speaks TLS with `tls-cluster`.
    cluster_forward_port: u16 = 0, "cluster-forward-port" => PORT, [UNLISTED | APPLIED_BY_RUNTIME];
    /// Milliseconds for which a forwarded command is tried again.
    cluster_forward_timeout: u32 = 20_000, "cluster-forward-timeout" => Rule::range(1, INT_MAX), [UNLISTED];
    /// Whether a command may use keys of several slots, as long as one node has them all.
    cluster_allow_cross_slot: bool = false, "cluster-allow-cross-slot", [UNLISTED];
    cluster_shard_failover: bool = false, "cluster-shard-failover", [IMMUTABLE | UNLISTED];
    /// Addresses, as `host:port[@bus-port]`, at which a node looks for the others while it is alone or misses one.
    cluster_seeds: Seeds = Seeds::default(), "cluster-seeds", [MULTI | UNLISTED];
    /// Whether loaded keys that belong to other nodes' slots are deleted, unless their slot is moving.
    cluster_drop_foreign_keys: bool = false, "cluster-drop-foreign-keys", [UNLISTED];
    /// Outside of cluster mode: the percentage of commands that are checked for whether they would fail in a cluster.
    /// `INFO` counts those as `cluster_incompatible_ops`.
    cluster_compatibility_sample_ratio: u32 = 0, "cluster-compatibility-sample-ratio"
        => Rule::range(0, 100);
    /// What `CLUSTER SLOT-STATS` measures besides the number of keys: `no`, `yes` for everything, or some of `cpu`, `net`
    /// and `mem`.
    cluster_slot_stats_enabled: SlotStatsEnabled = SlotStatsEnabled::default(), "cluster-slot-stats-enabled",
        [MULTI];
}
