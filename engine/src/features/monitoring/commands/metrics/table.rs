//! Every metric once: its name, type, labels and help text. The rows also become `docs/reference/metrics.md`.

use MetricKind::{Counter, Gauge, Summary};

/// The definition of one metric.
#[derive(Debug)]
pub struct Metric {
    /// The name, without the prefix `redis_`.
    pub name: &'static str,
    /// The metric's type.
    pub kind: MetricKind,
    /// The names of the metric's labels.
    pub labels: &'static [&'static str],
    /// What the metric measures, as plain text on one line.
    pub help: &'static str,
    pub(super) source: Source,
}

/// Prometheus's types of metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricKind {
    /// A number that only rises.
    Counter,
    /// A number that rises and falls.
    Gauge,
    /// Quantiles, with a sum and a count.
    Summary,
}

impl MetricKind {
    /// The type's name in a `# TYPE` line.
    pub fn name(self) -> &'static str {
        match self {
            Counter => "counter",
            Gauge => "gauge",
            Summary => "summary",
        }
    }
}

/// Where the value of a metric comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
    /// Code in the parent module, which names the metric.
    Computed,
    /// This field of INFO, unchanged.
    Field(&'static str),
    /// This field of INFO, labelled with the address of the primary.
    FieldOfLink(&'static str),
}

/// All metrics.
pub(super) fn all() -> impl Iterator<Item = &'static Metric> {
    METRICS.iter().flat_map(|(_, metrics)| *metrics)
}

const fn plain(
    field: &'static str,
    name: &'static str,
    kind: MetricKind,
    help: &'static str,
) -> Metric {
    Metric {
        source: Source::Field(field),
        ..computed(name, kind, &[], help)
    }
}

const fn of_link(field: &'static str, name: &'static str, help: &'static str) -> Metric {
    Metric {
        source: Source::FieldOfLink(field),
        ..computed(name, Gauge, &LINK_LABELS, help)
    }
}

const fn computed(
    name: &'static str,
    kind: MetricKind,
    labels: &'static [&'static str],
    help: &'static str,
) -> Metric {
    Metric {
        name,
        kind,
        labels,
        help,
        source: Source::Computed,
    }
}

/// The fields of INFO that label what a replica says of its link.
pub(super) const LINK_LABELS: [&str; 2] = ["master_host", "master_port"];

/// The fields of INFO that label `instance_info`.
#[rustfmt::skip]
pub(super) const INSTANCE_LABELS: [&str; 10] = [
    "role", "redis_version", "redis_build_id", "redis_mode", "os", "maxmemory_policy", "tcp_port", "run_id", "process_id",
    "master_replid",
];

/// The metrics, by topic. Where a field has two, one name is redis_exporter's and the other was released before it.
#[rustfmt::skip] // a table reads by its columns
pub static METRICS: &[(&str, &[Metric])] = &[
    ("Server", &[
        computed("up", Gauge, &[], "Always 1: the server has answered."),
        computed("instance_info", Gauge, &INSTANCE_LABELS, "Always 1; the labels describe the server."),
        computed("start_time_seconds", Gauge, &[], "Unix time at which the server started."),
        computed("tls_cert_expires_in_seconds", Gauge, &["cert"], "Seconds until a certificate expires: of the server, of its outgoing connections (client), or the first of the trusted ones (ca)."),
        plain("uptime_in_seconds", "uptime_in_seconds", Gauge, "Seconds since the server started."),
        plain("process_id", "process_id", Gauge, "The id of the process."),
        plain("hz", "hz", Gauge, "The directive hz, which has no effect."),
        plain("configured_hz", "configured_hz", Gauge, "The same as redis_hz."),
        plain("io_threads_active", "io_threads_active", Gauge, "1 while I/O threads are in use."),
        plain("config_io_threads", "config_io_threads", Gauge, "The directive io-threads; 0 for auto."),
    ]),
    ("Clients", &[
        plain("connected_clients", "connected_clients", Gauge, "Connected clients, without replicas."),
        plain("cluster_connections", "cluster_connections", Gauge, "Connections of the cluster bus."),
        plain("maxclients", "config_maxclients", Gauge, "The directive maxclients."),
        plain("maxclients", "max_clients", Gauge, "The same as redis_config_maxclients."),
        plain("pubsub_clients", "pubsub_clients", Gauge, "Clients that have a subscription."),
        plain("watching_clients", "watching_clients", Gauge, "Clients that watch keys for a transaction."),
        plain("total_watched_keys", "total_watched_keys", Gauge, "Keys that clients watch."),
        plain("total_blocking_keys", "total_blocking_keys", Gauge, "Keys on which clients are blocked."),
        plain("total_blocking_keys_on_nokey", "total_blocking_keys_on_nokey", Gauge, "Keys whose deletion would release a blocked client."),
        plain("client_recent_max_input_buffer", "client_recent_max_input_buffer_bytes", Gauge, "The largest input buffer of any client lately."),
        plain("client_recent_max_output_buffer", "client_recent_max_output_buffer_bytes", Gauge, "The largest output buffer of any client lately."),
        plain("blocked_clients", "blocked_clients", Gauge, "Clients that wait in a blocking command."),
        plain("tracking_clients", "tracking_clients", Gauge, "Clients that use client-side caching."),
        plain("clients_in_timeout_table", "clients_in_timeout_table", Gauge, "Blocked clients that have a timeout."),
        plain("total_connections_received", "connections_received_total", Counter, "Connections that were accepted."),
        plain("rejected_connections", "rejected_connections_total", Counter, "Connections that were refused, as at maxclients."),
        plain("evicted_clients", "evicted_clients_total", Counter, "Clients that were disconnected at maxmemory-clients."),
        plain("pubsub_channels", "pubsub_channels", Gauge, "Channels with subscribers."),
        plain("pubsub_patterns", "pubsub_patterns", Gauge, "Patterns with subscribers."),
        plain("pubsubshard_channels", "pubsubshard_channels", Gauge, "Sharded channels with subscribers."),
        plain("tracking_total_keys", "tracking_total_keys", Gauge, "Keys that are remembered for client-side caches."),
        plain("tracking_total_items", "tracking_total_items", Gauge, "Pairs of such a key and a client."),
        plain("tracking_total_prefixes", "tracking_total_prefixes", Gauge, "Prefixes for which invalidations are broadcast."),
        plain("client_query_buffer_limit_disconnections", "client_query_buffer_limit_disconnections_total", Counter, "Clients that were disconnected at client-query-buffer-limit."),
        plain("client_output_buffer_limit_disconnections", "client_output_buffer_limit_disconnections_total", Counter, "Clients that were disconnected at client-output-buffer-limit."),
        plain("acl_access_denied_auth", "acl_access_denied_auth_total", Counter, "Logins that failed."),
        plain("acl_access_denied_cmd", "acl_access_denied_cmd_total", Counter, "Commands that were refused because the user may not call them."),
        plain("acl_access_denied_key", "acl_access_denied_key_total", Counter, "Commands that were refused because of a key."),
        plain("acl_access_denied_channel", "acl_access_denied_channel_total", Counter, "Commands that were refused because of a channel."),
        plain("acl_access_denied_tls_cert", "acl_access_denied_tls_cert_total", Counter, "Certificates that named no enabled user."),
        plain("acl_access_denied_db", "acl_access_denied_db_total", Counter, "Commands that were refused because of a database."),
    ]),
    ("Commands", &[
        computed("commands_total", Counter, &["cmd"], "Calls of a command."),
        computed("commands_duration_seconds_total", Counter, &["cmd"], "Time spent in a command."),
        computed("commands_rejected_calls_total", Counter, &["cmd"], "Calls that were refused before they ran."),
        computed("commands_failed_calls_total", Counter, &["cmd"], "Calls that ran and failed."),
        computed("latency_percentiles_usec", Summary, &["cmd", "quantile"], "How long calls take. Each quantile is there as a fraction (0.99) and as a percentage (99)."),
        computed("errors_total", Counter, &["err"], "Errors that were sent to clients, by their code."),
        plain("total_commands_processed", "commands_processed_total", Counter, "Commands that were executed."),
        plain("evicted_scripts", "evicted_scripts_total", Counter, "Scripts that were dropped from the full cache."),
        plain("total_error_replies", "total_error_replies", Counter, "Errors that were sent to clients."),
        plain("slowlog_length", "slowlog_length", Gauge, "Entries in SLOWLOG."),
        plain("slowlog_last_id", "slowlog_last_id", Gauge, "The id of its latest entry."),
        plain("slowlog_last_seconds", "last_slow_execution_duration_seconds", Gauge, "How long the command of that entry took."),
    ]),
    ("Keys", &[
        computed("db_keys", Gauge, &["db"], "Keys in a database."),
        computed("db_keys_expiring", Gauge, &["db"], "Keys with a time to live."),
        computed("db_avg_ttl_seconds", Gauge, &["db"], "Their mean time to live."),
        computed("db_keys_with_expiring_items", Gauge, &["db"], "Hashes with fields that expire."),
        plain("expired_keys", "expired_keys_total", Counter, "Keys that have expired."),
        plain("expired_stale_perc", "expired_stale_percentage", Gauge, "Always 0: expired keys are found by their time, not by sampling."),
        plain("expired_time_cap_reached_count", "expired_time_cap_reached_total", Gauge, "Always 0: there is no expiry cycle."),
        plain("expire_cycle_cpu_milliseconds", "expire_cycle_cpu_time_ms_total", Counter, "Always 0: there is no expiry cycle."),
        plain("blessed_keys", "blessed_keys", Gauge, "Keys that are never evicted."),
        plain("evicted_keys", "evicted_keys_total", Counter, "Keys that were evicted at maxmemory."),
        plain("keyspace_hits", "keyspace_hits_total", Counter, "Reads that found their key."),
        plain("keyspace_misses", "keyspace_misses_total", Counter, "Reads that did not find their key."),
        computed("hit_ratio_estimate", Gauge, &["memory_factor"], "The estimated share of reads that would find their key with so many times the memory."),
        plain("hit_ratio_memory", "hit_ratio_estimate_memory_bytes", Gauge, "The memory that a memory_factor of 1 stands for."),
        plain("dump_payload_sanitizations", "dump_payload_sanitizations", Counter, "Always 0, although every payload is checked."),
        plain("expired_subkeys", "expired_subkeys_total", Counter, "Fields and members that have expired."),
        plain("expired_fields", "expired_fields_total", Counter, "The same, under Valkey's name."),
    ]),
    ("Memory", &[
        plain("used_memory", "memory_used_bytes", Gauge, "Memory in use, by the server's own accounting."),
        plain("used_memory_rss", "memory_used_rss_bytes", Gauge, "Resident memory of the process."),
        plain("used_memory_peak", "memory_used_peak_bytes", Gauge, "The most memory that has been in use."),
        plain("used_memory_overhead", "memory_used_overhead_bytes", Gauge, "Memory in use for other things than data, such as tables and buffers."),
        plain("used_memory_startup", "memory_used_startup_bytes", Gauge, "Memory that the empty server uses."),
        plain("used_memory_dataset", "memory_used_dataset_bytes", Gauge, "Memory in use for keys and values."),
        plain("used_memory_lua", "memory_used_lua_bytes", Gauge, "Memory of the Lua interpreter for EVAL."),
        plain("used_memory_vm_eval", "memory_used_vm_eval_bytes", Gauge, "The same as redis_memory_used_lua_bytes."),
        plain("used_memory_vm_functions", "memory_used_vm_functions", Gauge, "Bytes of the Lua interpreter for functions."),
        plain("used_memory_vm_functions", "memory_used_vm_functions_bytes", Gauge, "The same as redis_memory_used_vm_functions."),
        plain("used_memory_vm_total", "memory_used_vm_total", Gauge, "Bytes of both Lua interpreters."),
        plain("used_memory_scripts", "memory_used_scripts_bytes", Gauge, "Memory of cached scripts and of libraries of functions."),
        plain("used_memory_scripts_eval", "memory_used_scripts_eval_bytes", Gauge, "Memory of cached scripts."),
        plain("used_memory_functions", "memory_used_functions", Gauge, "Bytes of libraries of functions."),
        plain("used_memory_functions", "memory_used_functions_bytes", Gauge, "The same as redis_memory_used_functions."),
        plain("number_of_cached_scripts", "number_of_cached_scripts", Gauge, "Scripts in the cache."),
        plain("number_of_functions", "number_of_functions", Gauge, "Loaded functions."),
        plain("number_of_libraries", "number_of_libraries", Gauge, "Loaded libraries of functions."),
        plain("maxmemory", "memory_max_bytes", Gauge, "The memory limit; 0 for none."),
        plain("maxmemory_reserve", "memory_reserve_bytes", Gauge, "The part of maxmemory that stays free of data because of the allocator's waste."),
        plain("mem_waste", "memory_waste_bytes", Gauge, "Resident memory beyond what the server counts."),
        plain("total_available_memory", "total_available_memory_bytes", Gauge, "The container's limit, or else the memory of the machine."),
        plain("total_system_memory", "total_system_memory_bytes", Gauge, "Memory of the machine."),
        plain("allocator_active", "allocator_active_bytes", Gauge, "The same as redis_memory_used_rss_bytes."),
        plain("allocator_allocated", "allocator_allocated_bytes", Gauge, "The same as redis_memory_used_bytes."),
        plain("allocator_resident", "allocator_resident_bytes", Gauge, "The same as redis_memory_used_rss_bytes."),
        plain("allocator_frag_ratio", "allocator_frag_ratio", Gauge, "The same as redis_mem_fragmentation_ratio."),
        plain("allocator_frag_bytes", "allocator_frag_bytes", Gauge, "The same as redis_mem_fragmentation_bytes."),
        plain("allocator_rss_ratio", "allocator_rss_ratio", Gauge, "Always 1."),
        plain("allocator_rss_bytes", "allocator_rss_bytes", Gauge, "Always 0."),
        plain("mem_fragmentation_ratio", "mem_fragmentation_ratio", Gauge, "Resident memory divided by memory in use."),
        plain("mem_fragmentation_bytes", "mem_fragmentation_bytes", Gauge, "Resident memory less memory in use."),
        plain("mem_clients_slaves", "mem_clients_slaves", Gauge, "Bytes used for the connections of replicas."),
        plain("mem_clients_normal", "mem_clients_normal", Gauge, "Bytes used for other clients."),
        plain("mem_cluster_links", "mem_cluster_links_bytes", Gauge, "Memory used for the cluster bus."),
        plain("mem_aof_buffer", "mem_aof_buffer_bytes", Gauge, "Memory of writes on their way to the append-only file."),
        plain("mem_eviction", "mem_eviction_bytes", Gauge, "Memory of an adaptive eviction policy."),
        plain("mem_hit_ratio_estimate", "mem_hit_ratio_estimate_bytes", Gauge, "Memory of the estimate of hit ratios. It is not part of the memory used."),
        plain("mem_replication_backlog", "mem_replication_backlog_bytes", Gauge, "Memory of the replication backlog."),
        plain("mem_total_replication_buffers", "mem_total_replication_buffers_bytes", Gauge, "Memory of the stream that the backlog and all replicas share."),
        plain("mem_not_counted_for_evict", "mem_not_counted_for_eviction_bytes", Gauge, "Memory in use that does not count towards maxmemory."),
        plain("mem_overhead_db_hashtable_rehashing", "mem_overhead_db_hashtable_rehashing_bytes", Gauge, "Always 0: tables are never rehashed as a whole."),
        plain("lazyfree_pending_objects", "lazyfree_pending_objects", Gauge, "Deleted values that have yet to be freed."),
        plain("lazyfreed_objects", "lazyfreed_objects", Gauge, "Values that were freed in the background."),
        plain("compressed_values", "compressed_values", Gauge, "Values that are compressed now."),
        plain("compressed_original_bytes", "compressed_original_bytes", Gauge, "The length of the compressed values before compression."),
        plain("compressed_bytes", "compressed_bytes", Gauge, "The length of the compressed values."),
        plain("compression_saved_bytes", "compression_saved_bytes", Gauge, "Memory that value-compression saves, less what it needs itself."),
        plain("total_values_compressed", "values_compressed_total", Counter, "How often a value was compressed."),
        plain("total_values_expanded", "values_expanded_total", Counter, "How often a compressed value was stored expanded again."),
        plain("total_values_incompressible", "values_incompressible_total", Counter, "How often a value was not worth compressing."),
        plain("total_compressed_hits", "compressed_hits_total", Counter, "Uses of compressed values by commands."),
        plain("active_defrag_running", "active_defrag_running", Gauge, "The percentage of the main thread that defragmentation may use now; 0 while it does not run."),
        plain("total_eviction_exceeded_time", "eviction_exceeded_time_ms_total", Counter, "Always 0: the time above maxmemory is not measured."),
        plain("active_defrag_hits", "defrag_hits", Gauge, "Blocks of memory that defragmentation has moved."),
        plain("active_defrag_misses", "defrag_misses", Gauge, "Blocks of memory that it has looked at and left in place."),
        plain("active_defrag_key_hits", "defrag_key_hits", Gauge, "Keys of which it has moved something."),
        plain("active_defrag_key_misses", "defrag_key_misses", Gauge, "Keys that it has looked at and left in place."),
        plain("current_eviction_exceeded_time", "current_eviction_exceeded_time_ms", Gauge, "Always 0: the time above maxmemory is not measured."),
        plain("config_maxmemory", "config_maxmemory", Gauge, "The directive maxmemory, in bytes."),
    ]),
    ("Persistence", &[
        plain("loading", "loading_dump_file", Gauge, "1 while data is being loaded."),
        plain("async_loading", "async_loading", Gauge, "1 while a replica loads newer data of the same primary, and answers from its old data."),
        plain("rdb_changes_since_last_save", "rdb_changes_since_last_save", Gauge, "Changes since the last snapshot."),
        plain("rdb_bgsave_in_progress", "rdb_bgsave_in_progress", Gauge, "1 while a snapshot is being saved."),
        plain("rdb_last_save_time", "rdb_last_save_timestamp_seconds", Gauge, "Unix time of the last snapshot that succeeded."),
        plain("rdb_last_bgsave_status", "rdb_last_bgsave_status", Gauge, "1 if the last snapshot succeeded, 0 if it failed."),
        plain("rdb_last_bgsave_time_sec", "rdb_last_bgsave_duration_sec", Gauge, "How long the last snapshot took; -1 if there was none."),
        plain("rdb_current_bgsave_time_sec", "rdb_current_bgsave_duration_sec", Gauge, "How long the current snapshot has taken; -1 if there is none."),
        plain("rdb_saves", "rdb_saves_total", Counter, "Snapshots since the start."),
        plain("backup_in_progress", "backup_in_progress", Gauge, "1 from BACKUP START until the backup is sealed or has failed."),
        plain("set_aside_files", "set_aside_files", Gauge, "Files in which a replica has set its data aside, because its primary came with another history."),
        plain("rdb_last_cow_size", "rdb_last_cow_size_bytes", Gauge, "Keys and strings that were copied because they changed during the last snapshot."),
        plain("rdb_last_load_keys_expired", "rdb_last_load_expired_keys", Gauge, "Keys that the last load left out because they had expired."),
        plain("rdb_last_load_keys_loaded", "rdb_last_load_loaded_keys", Gauge, "Keys that the last load of a snapshot read."),
        plain("aof_enabled", "aof_enabled", Gauge, "1 if the append-only file is on."),
        plain("aof_rewrite_in_progress", "aof_rewrite_in_progress", Gauge, "1 while the append-only file is being rewritten."),
        plain("aof_rewrite_scheduled", "aof_rewrite_scheduled", Gauge, "1 while a rewrite waits to begin."),
        plain("aof_last_rewrite_time_sec", "aof_last_rewrite_duration_sec", Gauge, "How long the last rewrite took; -1 if there was none."),
        plain("aof_current_rewrite_time_sec", "aof_current_rewrite_duration_sec", Gauge, "How long the current rewrite has taken; -1 if there is none."),
        plain("aof_last_cow_size", "aof_last_cow_size_bytes", Gauge, "Keys and strings that were copied because they changed during the last rewrite."),
        plain("aof_current_size", "aof_current_size_bytes", Gauge, "The size of the append-only file."),
        plain("aof_base_size", "aof_base_size_bytes", Gauge, "Its size after the last rewrite, or at the start."),
        plain("aof_pending_rewrite", "aof_pending_rewrite", Gauge, "Always 0; see redis_aof_rewrite_scheduled."),
        plain("aof_buffer_length", "aof_buffer_length", Gauge, "Bytes that have yet to be written to the append-only file."),
        plain("aof_pending_bio_fsync", "aof_pending_bio_fsync", Gauge, "Syncs of the append-only file that are under way."),
        plain("aof_delayed_fsync", "aof_delayed_fsync", Gauge, "Grows by one for every two seconds that a sync of the append-only file takes."),
        plain("aof_last_bgrewrite_status", "aof_last_bgrewrite_status", Gauge, "1 if the last rewrite succeeded, 0 if it failed."),
        plain("aof_last_write_status", "aof_last_write_status", Gauge, "1 while the append-only file can be written, 0 after an error."),
        plain("module_fork_in_progress", "module_fork_in_progress", Gauge, "Always 0: there are no child processes."),
        plain("module_fork_last_cow_size", "module_fork_last_cow_size", Gauge, "Always 0: there are no child processes."),
        plain("latest_fork_usec", "latest_fork_usec", Gauge, "Always 0: snapshots need no fork."),
        plain("total_forks", "forks_total", Counter, "Snapshots of any kind, for which Redis would have forked."),
        plain("latest_fork_seconds", "latest_fork_seconds", Gauge, "Always 0: snapshots need no fork."),
    ]),
    ("Recording", &[
        plain("record_enabled", "record_enabled", Gauge, "1 if the server is set to record, 0 if not."),
        plain("record_running", "record_running", Gauge, "1 while changes are recorded; 0 while recording is off, starting, paused or failed."),
        plain("record_reach_seconds", "record_reach_seconds", Gauge, "How far back the recording reaches."),
        plain("record_files", "record_files", Gauge, "Files of the recording."),
        plain("record_bytes", "record_bytes", Gauge, "The size of those files."),
    ]),
    ("Replication", &[
        computed("connected_slave_offset_bytes", Gauge, &["slave_ip", "slave_port", "slave_state"], "The offset that a replica has acknowledged. Replicas with equal labels are told apart by the label slave."),
        computed("connected_slave_lag_seconds", Gauge, &["slave_ip", "slave_port", "slave_state"], "Seconds since a replica last acknowledged."),
        computed("slave_info", Gauge, &["master_host", "master_port", "read_only"], "Always 1, on a replica; the labels name its primary."),
        of_link("master_link_status", "master_link_up", "1 while the link to the primary is up."),
        of_link("master_last_io_seconds_ago", "master_last_io_seconds_ago", "Seconds since the primary last sent something."),
        of_link("master_sync_in_progress", "master_sync_in_progress", "1 during a full synchronisation with the primary."),
        of_link("slave_repl_offset", "slave_repl_offset", "The offset up to which this replica has applied its primary's stream."),
        of_link("replica_incomplete", "replica_incomplete", "1 if this replica lacks some of its primary's data because it could not apply or load it."),
        of_link("replica_unapplied_commands", "replica_unapplied_commands", "Commands of the primary that this replica has skipped."),
        of_link("replica_failed_loads", "replica_failed_loads", "Snapshots in a row that this replica could not load."),
        plain("total_net_repl_input_bytes", "net_repl_input_bytes_total", Counter, "Bytes received by replication."),
        plain("total_net_repl_output_bytes", "net_repl_output_bytes_total", Counter, "Bytes sent by replication."),
        plain("sync_full", "replica_resyncs_full", Gauge, "Full synchronisations of replicas."),
        plain("sync_partial_ok", "replica_partial_resync_accepted", Gauge, "Replicas that continued from the backlog."),
        plain("sync_partial_err", "replica_partial_resync_denied", Gauge, "Replicas that asked to continue from the backlog, and could not."),
        plain("slave_expires_tracked_keys", "slave_expires_tracked_keys", Gauge, "Keys with a time to live that clients have written to this replica."),
        plain("unexpected_error_replies", "unexpected_error_replies", Counter, "Commands from the primary or the append-only file that have failed."),
        plain("connected_slaves", "connected_slaves", Gauge, "Connected replicas."),
        plain("repl_backlog_size", "replication_backlog_bytes", Gauge, "The directive repl-backlog-size."),
        plain("repl_backlog_active", "repl_backlog_is_active", Gauge, "1 if there is a backlog."),
        plain("repl_backlog_first_byte_offset", "repl_backlog_first_byte_offset", Gauge, "The offset at which the backlog begins."),
        plain("repl_backlog_histlen", "repl_backlog_history_bytes", Gauge, "How much the backlog holds."),
        plain("master_repl_offset", "master_repl_offset", Gauge, "This server's offset in the replication stream."),
        plain("second_repl_offset", "second_repl_offset", Gauge, "The offset up to which replicas of the previous primary can continue here; -1 for none."),
        plain("slave_priority", "slave_priority", Gauge, "This replica's priority for promotion."),
        plain("slave_read_repl_offset", "slave_read_repl_offset", Gauge, "The offset up to which this replica has received its primary's stream."),
        plain("slave_read_only", "slave_read_only", Gauge, "1 if this replica refuses writes."),
        plain("min_slaves_good_slaves", "min_slaves_good_slaves", Gauge, "Replicas that count for min-replicas-to-write."),
    ]),
    ("Groups", &[
        computed("replication_group_is_leader", Gauge, &[], "1 on the leader of a group, 0 on its other members."),
        plain("group_term", "replication_group_term", Gauge, "The group's term, which rises with each election."),
        plain("group_spare_members", "replication_group_spare_members", Gauge, "How many more members may fail. At 0, the next failure stops the group."),
        plain("group_outsiders", "replication_group_outsiders", Gauge, "Connected replicas that are not members."),
        plain("group_quorum", "replication_group_quorum", Gauge, "How many members make a quorum."),
        plain("group_has_leader", "replication_group_has_leader", Gauge, "1 if this member knows a leader."),
        plain("group_absent_members", "replication_group_absent_members", Gauge, "Members that are absent."),
    ]),
    ("Cluster", &[
        plain("migrate_cached_sockets", "migrate_cached_sockets_total", Gauge, "Connections that MIGRATE keeps open."),
        plain("cluster_config_save_status", "cluster_config_save_status", Gauge, "1 if the node could save nodes.conf, 0 if not."),
        plain("cluster_enabled", "cluster_enabled", Gauge, "1 in cluster mode."),
        plain("cluster_state", "cluster_state", Gauge, "1 while this node serves, 0 while the cluster is down for it."),
        plain("cluster_slots_assigned", "cluster_slots_assigned", Gauge, "Slots that have an owner."),
        plain("cluster_slots_ok", "cluster_slots_ok", Gauge, "Slots whose owner works."),
        plain("cluster_slots_pfail", "cluster_slots_pfail", Gauge, "Slots whose owner this node suspects of having failed."),
        plain("cluster_slots_fail", "cluster_slots_fail", Gauge, "Slots whose owner has failed."),
        plain("cluster_known_nodes", "cluster_known_nodes", Gauge, "Nodes that this node knows, including itself."),
        plain("cluster_size", "cluster_size", Gauge, "Primaries that own slots."),
        plain("cluster_current_epoch", "cluster_current_epoch", Gauge, "The highest epoch that this node knows."),
        plain("cluster_my_epoch", "cluster_my_epoch", Gauge, "The epoch of this shard's claim to its slots."),
        plain("cluster_stats_messages_sent", "cluster_messages_sent_total", Gauge, "Messages sent on the cluster bus."),
        plain("cluster_stats_messages_received", "cluster_messages_received_total", Gauge, "Messages received on the cluster bus."),
    ]),
    ("Sentinel", &[
        plain("sentinel_config_save_status", "sentinel_config_save_status", Gauge, "1 if the sentinel could save its file, 0 if not."),
    ]),
    ("Network and event loop", &[
        plain("total_net_input_bytes", "net_input_bytes_total", Counter, "Bytes read from the network."),
        plain("total_net_output_bytes", "net_output_bytes_total", Counter, "Bytes written to the network."),
        plain("reply_buffer_shrinks", "reply_buffer_shrinks_total", Counter, "Always 0."),
        plain("reply_buffer_expands", "reply_buffer_expands_total", Counter, "Always 0."),
        plain("total_reads_processed", "total_reads_processed", Counter, "Reads from sockets."),
        plain("total_writes_processed", "total_writes_processed", Counter, "Writes to sockets."),
        plain("io_threaded_reads_processed", "io_threaded_reads_processed", Counter, "Reads that I/O threads have made."),
        plain("io_threaded_writes_processed", "io_threaded_writes_processed", Counter, "Writes that I/O threads have made."),
        plain("eventloop_cycles", "eventloop_cycles_total", Counter, "Turns of the event loop."),
        plain("eventloop_duration_sum", "eventloop_duration_sum_usec_total", Counter, "Time spent in those turns."),
        plain("eventloop_duration_cmd_sum", "eventloop_duration_cmd_sum_usec_total", Counter, "The part of that time that was spent on requests."),
        plain("instantaneous_eventloop_cycles_per_sec", "instantaneous_eventloop_cycles_per_sec", Gauge, "Turns of the event loop in a second, lately."),
        plain("instantaneous_eventloop_duration_usec", "instantaneous_eventloop_duration_usec", Gauge, "The mean duration of a turn, lately."),
    ]),
    ("CPU", &[
        plain("used_cpu_sys", "cpu_sys_seconds_total", Counter, "CPU time of the process in the kernel."),
        plain("used_cpu_user", "cpu_user_seconds_total", Counter, "CPU time of the process outside of the kernel."),
        plain("used_cpu_sys_children", "cpu_sys_children_seconds_total", Counter, "Always 0: there are no child processes."),
        plain("used_cpu_user_children", "cpu_user_children_seconds_total", Counter, "Always 0: there are no child processes."),
        plain("used_cpu_sys_main_thread", "cpu_sys_main_thread_seconds_total", Counter, "CPU time of the main thread in the kernel."),
        plain("used_cpu_user_main_thread", "cpu_user_main_thread_seconds_total", Counter, "CPU time of the main thread outside of the kernel."),
        plain("used_active_time_main_thread", "active_time_main_thread_seconds_total", Counter, "Time that the main thread has spent in turns of the event loop."),
    ]),
];
