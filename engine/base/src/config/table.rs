//! The table of directives. Each row defines one completely:
//!
//! ```text
//! field: type = default, "name" / "alias" => rule, [traits];
//! ```
//!
//! Defaults are those compiled into Redis 8.8. Directives that it lacks, of later versions, of Valkey and our own, are
//! marked `UNLISTED`: CONFIG SET and GET accept their names, but patterns that match other names do not list them.

use super::checks;
use super::choices::{
    AclPubsubDefault, AppendFsync, ClusterConfigSaveBehavior, ClusterPreferredEndpointType,
    ClusterRebalance, DuplicatePolicy, LibmrProtocol, LogFormat, LogLevel, LogTimestampFormat,
    MaxmemoryPolicy, MemcachedProtocol, OomScoreAdj, PropagationErrorBehavior, ProtectedAction,
    RdbCompatibility, ReplDisklessLoad, SanitizeDumpPayload, SearchOomPolicy, SearchTimeoutPolicy,
    SeriesEncoding, Supervised, SyslogFacility, TlsAuthClients, TlsAuthClientsUser, VersionCheck,
};
use super::data_types::{CompactionPolicy, ErrorRate, ValueDifference, chunk_size, scorer};
use super::file::SentinelLine;
use super::group::GroupAddresses;
use super::included::Included;
use super::networks::Networks;
use super::seeds::Seeds;
use super::setting::{Rule, Setting, Unit};
use super::shutdown::{ShutdownFlags, SlotHandover};
use super::slot_stats::SlotStatsEnabled;
use super::special::{
    BindList, Dir, NotifyEvents, OomScores, OutputLimits, Percentiles, ReplicaOf, SavePoints,
};
use alloc::boxed::Box;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;

/// CONFIG SET refuses it.
pub(super) const IMMUTABLE: u16 = 1;
/// CONFIG SET accepts it only if `enable-protected-configs` allows it for the client.
pub(super) const PROTECTED: u16 = 1 << 1;
/// Its value must not appear in logs.
pub(super) const SENSITIVE: u16 = 1 << 2;
/// CONFIG SET refuses it while a dataset is loaded.
pub(super) const DENY_LOADING: u16 = 1 << 3;
/// Accepts several words.
pub(super) const MULTI: u16 = 1 << 4;
/// CONFIG GET shows it only for its exact name.
pub(super) const HIDDEN: u16 = 1 << 5;
/// Setting the same value applies it again (a file or the network may have changed).
pub(super) const VOLATILE: u16 = 1 << 6;
/// Unknown to Redis 8.8: CONFIG GET shows it for its exact name, and for a pattern that matches nothing else.
pub(super) const UNLISTED: u16 = 1 << 7;

/// Its alias is unknown to Redis 8.8; otherwise like `UNLISTED`.
pub(super) const UNLISTED_ALIAS: u16 = 1 << 9;
/// The runtime applies it and may fail.
pub(super) const APPLIED_BY_RUNTIME: u16 = 1 << 8;

/// The definition of one directive.
pub struct Directive {
    /// Its name.
    pub name: &'static str,
    /// Its alias, or an empty string.
    pub alias: &'static str,
    pub(super) rule: Rule,
    pub(super) traits: u16,
    pub(super) of: fn(&Config) -> &dyn Setting,
    pub(super) of_mut: fn(&mut Config) -> &mut dyn Setting,
}

impl core::fmt::Debug for Directive {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_tuple("Directive").field(&self.name).finish()
    }
}

macro_rules! directives {
    ($( $(#[$meta:meta])* $field:ident: $ty:ty = $default:expr, $name:literal $(/ $alias:literal)?
        $(=> $rule:expr)? $(, [$($traits:ident)|+])? ;)*) => {
        /// The configuration: one field per directive, and further settings that are not directives.
        #[derive(Clone, Debug, PartialEq)]
        pub struct Config {
            $( #[doc = concat!("`", $name, "`")] $(#[$meta])* pub $field: $ty, )*
            /// Absolute path of the configuration file; empty if there is none.
            pub config_file: String,
            /// Whether RESTORE accepts payloads with wrong checksums (DEBUG SET-SKIP-CHECKSUM-VALIDATION).
            pub skip_checksums: bool,
            /// List elements of this many bytes or more get a node of their own. 0: only those too large for a listpack
            /// (DEBUG QUICKLIST-PACKED-THRESHOLD).
            pub quicklist_packed_threshold: u64,
            /// Absolute path of the executable, for INFO.
            pub executable: String,
            /// Name, release and machine of the operating system, for INFO.
            pub os: String,
            /// `user` lines: the words after `user`.
            pub users: Vec<Vec<Vec<u8>>>,
            /// `rename-command` lines: old and new name; an empty new name removes the command.
            pub renamed_commands: Vec<(Vec<u8>, Vec<u8>)>,
            /// `loadmodule` lines: the words after `loadmodule`.
            pub modules: Vec<Vec<Vec<u8>>>,
            /// `safe` and `failover` of `shutdown-on-sigint`.
            pub handover_on_sigint: SlotHandover,
            /// `safe` and `failover` of `shutdown-on-sigterm`.
            pub handover_on_sigterm: SlotHandover,
            /// What included files set.
            pub included: Option<Box<Included>>,
            /// Whether the server is a sentinel. To be set before the first line is read.
            pub sentinel_mode: bool,
            /// The `sentinel` lines.
            pub sentinel: Vec<SentinelLine>,
        }

        impl Default for Config {
            fn default() -> Config {
                Config {
                    $( $field: $default, )*
                    config_file: String::new(),
                    skip_checksums: false,
                    quicklist_packed_threshold: 0,
                    executable: String::new(),
                    os: String::new(),
                    users: Vec::new(),
                    renamed_commands: Vec::new(),
                    modules: Vec::new(),
                    handover_on_sigint: SlotHandover::default(),
                    handover_on_sigterm: SlotHandover::default(),
                    included: None,
                    sentinel_mode: false,
                    sentinel: Vec::new(),
                }
            }
        }

        pub(super) static DIRECTIVES: &[Directive] = &[
            $( Directive {
                name: $name,
                alias: directives!(@or "" $($alias)?),
                rule: directives!(@or Rule::NONE $($rule)?),
                traits: 0 $($(| $traits)+)?,
                of: |config| &config.$field,
                of_mut: |config| &mut config.$field,
            }, )*
        ];
    };
    (@or $default:expr, ) => { $default };
    (@or $default:literal $given:literal) => { $given };
    (@or $default:literal) => { $default };
    (@or Rule::NONE $given:expr) => { $given };
    (@or Rule::NONE) => { Rule::NONE };
}

const INT_MAX: i128 = i32::MAX as i128;
const LONG_MAX: i128 = i64::MAX as i128;
const ULONG_MAX: i128 = u64::MAX as i128;
const COUNT: Rule = Rule::range(0, INT_MAX);
const PORT: Rule = Rule::range(0, 65535);
const ANY_INT: Rule = Rule::range(i32::MIN as i128, INT_MAX);
const LONG: Rule = Rule::range(0, LONG_MAX);
const POSITIVE: Rule = Rule::range(1, LONG_MAX);
const RESULTS: Rule = Rule::range(0, 1 << 31);
const MEMORY: Rule = Rule::memory(0, LONG_MAX);
const MAY_BE_EMPTY: Rule = Rule::may_be_empty();
const MEGABYTE: i128 = 1 << 20;

fn text(text: &str) -> String {
    text.to_string()
}

directives! {
    // General.
    daemonize: bool = false, "daemonize", [IMMUTABLE];
    pidfile: String = text(""), "pidfile", [IMMUTABLE];
    dir: Dir = Dir::default(), "dir", [PROTECTED | DENY_LOADING | APPLIED_BY_RUNTIME | VOLATILE];
    databases: u32 = 16, "databases" => Rule::range(1, INT_MAX), [IMMUTABLE];
    loglevel: LogLevel = LogLevel::Notice, "loglevel";
    logfile: String = text(""), "logfile" => MAY_BE_EMPTY, [IMMUTABLE];
    log_format: LogFormat = LogFormat::Legacy, "log-format", [UNLISTED];
    log_timestamp_format: LogTimestampFormat = LogTimestampFormat::Legacy, "log-timestamp-format", [UNLISTED];
    syslog_enabled: bool = false, "syslog-enabled", [IMMUTABLE];
    syslog_ident: String = text("redis"), "syslog-ident" => MAY_BE_EMPTY, [IMMUTABLE];
    syslog_facility: SyslogFacility = SyslogFacility::Local0, "syslog-facility", [IMMUTABLE];
    always_show_logo: bool = false, "always-show-logo", [IMMUTABLE];
    set_proc_title: bool = true, "set-proc-title", [IMMUTABLE];
    proc_title_template: String = text("{title} {listen-addr} {server-mode}"), "proc-title-template"
        => MAY_BE_EMPTY.with_check(checks::proc_title_template);
    supervised: Supervised = Supervised::No, "supervised", [IMMUTABLE];
    crash_log_enabled: bool = true, "crash-log-enabled";
    crash_memcheck_enabled: bool = true, "crash-memcheck-enabled";
    use_exit_on_panic: bool = false, "use-exit-on-panic", [HIDDEN];
    watchdog_period: u32 = 0, "watchdog-period" => COUNT, [HIDDEN];
    ignore_warnings: String = text(""), "ignore-warnings" => MAY_BE_EMPTY;
    disable_thp: bool = true, "disable-thp", [IMMUTABLE];
    oom_score_adj: OomScoreAdj = OomScoreAdj::No, "oom-score-adj", [APPLIED_BY_RUNTIME];
    oom_score_adj_values: OomScores = OomScores([0, 200, 800]), "oom-score-adj-values", [MULTI | APPLIED_BY_RUNTIME];
    server_cpulist: String = text(""), "server-cpulist" / "server_cpulist", [IMMUTABLE];
    bio_cpulist: String = text(""), "bio-cpulist" / "bio_cpulist", [IMMUTABLE];
    aof_rewrite_cpulist: String = text(""), "aof-rewrite-cpulist" / "aof_rewrite_cpulist", [IMMUTABLE];
    bgsave_cpulist: String = text(""), "bgsave-cpulist" / "bgsave_cpulist", [IMMUTABLE];
    /// 0 is `auto`.
    io_threads: u32 = 1, "io-threads" => Rule::range(1, 128).with_unit(Unit::PlainOrAuto), [APPLIED_BY_RUNTIME];
    io_threads_always_active: bool = false, "io-threads-always-active", [UNLISTED | APPLIED_BY_RUNTIME];
    io_threads_do_reads: bool = false, "io-threads-do-reads", [IMMUTABLE | HIDDEN];
    jemalloc_bg_thread: bool = true, "jemalloc-bg-thread";
    /// In hertz; 1 to 500.
    hz: u32 = 10, "hz" => COUNT;
    dynamic_hz: bool = true, "dynamic-hz";
    enable_protected_configs: ProtectedAction = ProtectedAction::No, "enable-protected-configs", [IMMUTABLE];
    enable_debug_command: ProtectedAction = ProtectedAction::No, "enable-debug-command", [IMMUTABLE];
    enable_module_command: ProtectedAction = ProtectedAction::No, "enable-module-command", [IMMUTABLE];
    locale_collate: String = text(""), "locale-collate" => MAY_BE_EMPTY;

    /// Shown by INFO, for clients that prefer servers nearby.
    availability_zone: String = text(""), "availability-zone" => MAY_BE_EMPTY, [UNLISTED];
    extended_redis_compatibility: bool = false, "extended-redis-compatibility", [UNLISTED];
    /// Orders the keys of all servers with the same seed alike; empty for a random order.
    hash_seed: String = text(""), "hash-seed", [IMMUTABLE | UNLISTED];
    vset_force_single_threaded_execution: bool = false, "vset-force-single-threaded-execution";
    lookahead: u32 = 16, "lookahead" => Rule::range(1, INT_MAX);
    prefetch_batch_max_size: u32 = 16, "prefetch-batch-max-size" => Rule::range(0, 128), [UNLISTED];

    // Network.
    port: u16 = 6379, "port" => PORT, [APPLIED_BY_RUNTIME];
    bind: BindList = BindList::default(), "bind", [MULTI | APPLIED_BY_RUNTIME | VOLATILE];
    bind_source_addr: String = text(""), "bind-source-addr";
    protected_mode: bool = true, "protected-mode";
    tcp_backlog: u32 = 511, "tcp-backlog" => COUNT, [IMMUTABLE];
    /// Seconds; 0 disables keepalives.
    tcp_keepalive: u32 = 300, "tcp-keepalive" => COUNT;
    unixsocket: String = text(""), "unixsocket", [IMMUTABLE];
    /// 0 keeps the mode given by the umask.
    unixsocketperm: u32 = 0, "unixsocketperm" => Rule::range(0, 0o777).with_unit(Unit::Octal), [IMMUTABLE];
    /// The group that owns the socket file; empty keeps that of the process.
    unixsocketgroup: String = text(""), "unixsocketgroup", [IMMUTABLE | UNLISTED];
    /// Whether clients may use several paths at once (Multipath TCP).
    mptcp: bool = false, "mptcp", [IMMUTABLE | UNLISTED];
    rdma_bind: BindList = BindList(vec![]), "rdma-bind", [MULTI | IMMUTABLE | UNLISTED];
    rdma_port: u16 = 0, "rdma-port" => PORT, [IMMUTABLE | UNLISTED];
    rdma_rx_size: u32 = 1 << 20, "rdma-rx-size" => Rule::memory(64 << 10, 16 << 20), [IMMUTABLE | UNLISTED];
    rdma_completion_vector: i32 = -1, "rdma-completion-vector" => Rule::range(-1, 1024), [IMMUTABLE | UNLISTED];
    socket_mark_id: u32 = 0, "socket-mark-id" => Rule::range(0, u32::MAX as i128), [IMMUTABLE];
    /// Seconds after which idle clients are disconnected; 0: never.
    timeout: u32 = 0, "timeout" => COUNT;

    // TLS. The runtime reads the files.
    tls_port: u16 = 0, "tls-port" => PORT, [APPLIED_BY_RUNTIME];
    tls_cert_file: String = text(""), "tls-cert-file", [VOLATILE | APPLIED_BY_RUNTIME];
    tls_key_file: String = text(""), "tls-key-file", [VOLATILE | APPLIED_BY_RUNTIME];
    tls_key_file_pass: Vec<u8> = vec![], "tls-key-file-pass", [SENSITIVE | APPLIED_BY_RUNTIME];
    tls_client_cert_file: String = text(""), "tls-client-cert-file", [VOLATILE | APPLIED_BY_RUNTIME];
    tls_client_key_file: String = text(""), "tls-client-key-file", [VOLATILE | APPLIED_BY_RUNTIME];
    tls_client_key_file_pass: Vec<u8> = vec![], "tls-client-key-file-pass", [SENSITIVE | APPLIED_BY_RUNTIME];
    /// Without effect: finite-field Diffie-Hellman is not supported.
    tls_dh_params_file: String = text(""), "tls-dh-params-file", [VOLATILE | APPLIED_BY_RUNTIME];
    tls_ca_cert_file: String = text(""), "tls-ca-cert-file", [VOLATILE | APPLIED_BY_RUNTIME];
    tls_ca_cert_dir: String = text(""), "tls-ca-cert-dir", [VOLATILE | APPLIED_BY_RUNTIME];
    tls_auth_clients: TlsAuthClients = TlsAuthClients::Yes, "tls-auth-clients", [APPLIED_BY_RUNTIME];
    tls_auth_clients_user: TlsAuthClientsUser = TlsAuthClientsUser::Off, "tls-auth-clients-user";
    tls_replication: bool = false, "tls-replication", [APPLIED_BY_RUNTIME];
    tls_cluster: bool = false, "tls-cluster", [APPLIED_BY_RUNTIME];
    tls_protocols: String = text(""), "tls-protocols", [APPLIED_BY_RUNTIME];
    tls_ciphers: String = text(""), "tls-ciphers", [APPLIED_BY_RUNTIME];
    tls_ciphersuites: String = text(""), "tls-ciphersuites", [APPLIED_BY_RUNTIME];
    tls_prefer_server_ciphers: bool = false, "tls-prefer-server-ciphers", [APPLIED_BY_RUNTIME];
    tls_session_caching: bool = true, "tls-session-caching", [APPLIED_BY_RUNTIME];
    tls_session_cache_size: u32 = 20480, "tls-session-cache-size" => COUNT, [APPLIED_BY_RUNTIME];
    tls_session_cache_timeout: u32 = 300, "tls-session-cache-timeout" => COUNT, [APPLIED_BY_RUNTIME];
    /// Seconds between checks whether the files have changed; 0 disables them.
    tls_auto_reload_interval: u32 = 0, "tls-auto-reload-interval" => COUNT, [UNLISTED];

    // Prometheus metrics; not in Redis.
    /// 0 disables the endpoint.
    metrics_port: u16 = 0, "metrics-port" => PORT, [UNLISTED | APPLIED_BY_RUNTIME];
    metrics_bind: String = text("127.0.0.1"), "metrics-bind" => MAY_BE_EMPTY, [UNLISTED | APPLIED_BY_RUNTIME];

    // Recordings; not in Redis.
    record: bool = false, "record", [UNLISTED | APPLIED_BY_RUNTIME];
    record_dir: String = text("recording"), "record-dir", [UNLISTED | PROTECTED | APPLIED_BY_RUNTIME];
    record_file_size: u64 = 256 << 20, "record-file-size" => Rule::memory(64 << 10, LONG_MAX), [UNLISTED | APPLIED_BY_RUNTIME];
    record_files: u32 = 4, "record-files" => Rule::range(2, 1 << 20), [UNLISTED | APPLIED_BY_RUNTIME];
    record_values: bool = true, "record-values", [UNLISTED | APPLIED_BY_RUNTIME];

    // The web page; not in Redis.
    /// 0 disables it.
    http_port: u16 = 0, "http-port" => PORT, [UNLISTED | APPLIED_BY_RUNTIME];
    http_bind: String = text("127.0.0.1"), "http-bind" => MAY_BE_EMPTY, [UNLISTED | APPLIED_BY_RUNTIME];
    /// Names by which browsers may ask for it, besides addresses and `localhost`; separated by spaces or commas.
    http_hosts: String = text(""), "http-hosts" => MAY_BE_EMPTY, [UNLISTED | APPLIED_BY_RUNTIME];

    // memcached's protocol; not in Redis.
    /// 0 disables it.
    memcached_port: u16 = 0, "memcached-port" => PORT, [UNLISTED | APPLIED_BY_RUNTIME];
    memcached_tls_port: u16 = 0, "memcached-tls-port" => PORT, [UNLISTED | APPLIED_BY_RUNTIME];
    memcached_udp_port: u16 = 0, "memcached-udp-port" => PORT, [UNLISTED | APPLIED_BY_RUNTIME];
    /// Listeners that do not follow `bind`: each is `host:port` or `tls:host:port`; separated by spaces or commas.
    memcached_listen: String = text(""), "memcached-listen" => MAY_BE_EMPTY, [UNLISTED | IMMUTABLE];
    memcached_protocol: MemcachedProtocol = MemcachedProtocol::Auto, "memcached-protocol", [UNLISTED];
    /// Whether these clients may list the items.
    memcached_dump: bool = true, "memcached-dump", [UNLISTED];
    /// Whether they have the command `shutdown`.
    memcached_shutdown: bool = false, "memcached-shutdown", [UNLISTED];
    memcached_unixsocket: String = text(""), "memcached-unixsocket", [UNLISTED | IMMUTABLE];
    memcached_max_item_size: u64 = MEGABYTE as u64, "memcached-max-item-size" => Rule::memory(1024, 512 << 20), [UNLISTED];

    // Clients.
    maxclients: u32 = 10000, "maxclients" => Rule::range(1, u32::MAX as i128), [APPLIED_BY_RUNTIME];
    /// Bytes; negative: percent of `maxmemory`; 0: no limit.
    maxmemory_clients: i64 = 0, "maxmemory-clients"
        => Rule::range(-100, LONG_MAX).with_unit(Unit::MemoryOrPercent);
    client_query_buffer_limit: u64 = 1 << 30, "client-query-buffer-limit" => Rule::memory(MEGABYTE, LONG_MAX);
    client_output_buffer_limit: OutputLimits = OutputLimits::default(), "client-output-buffer-limit", [MULTI];
    proto_max_bulk_len: u64 = 512 << 20, "proto-max-bulk-len" => Rule::memory(MEGABYTE, LONG_MAX);
    tracking_table_max_keys: u64 = 1_000_000, "tracking-table-max-keys" => LONG;
    max_new_connections_per_cycle: u32 = 10, "max-new-connections-per-cycle" => Rule::range(1, 1000);
    max_new_tls_connections_per_cycle: u32 = 1, "max-new-tls-connections-per-cycle" => Rule::range(1, 1000);

    // Security.
    requirepass: Vec<u8> = vec![], "requirepass", [SENSITIVE];
    aclfile: String = text(""), "aclfile" => MAY_BE_EMPTY, [IMMUTABLE];
    acllog_max_len: u64 = 128, "acllog-max-len" => LONG;
    acl_pubsub_default: AclPubsubDefault = AclPubsubDefault::ResetChannels, "acl-pubsub-default";
    sanitize_dump_payload: SanitizeDumpPayload = SanitizeDumpPayload::No, "sanitize-dump-payload";
    hide_user_data_from_log: bool = false, "hide-user-data-from-log";

    // Memory.
    /// Bytes; 0: no limit.
    maxmemory: u64 = 0, "maxmemory" => Rule::memory(0, ULONG_MAX);
    maxmemory_policy: MaxmemoryPolicy = MaxmemoryPolicy::NoEviction, "maxmemory-policy";
    /// Valkey 8.1: keys are being imported from another server, which expires them.
    import_mode: bool = false, "import-mode", [HIDDEN];
    maxmemory_samples: u32 = 5, "maxmemory-samples" => Rule::range(1, 64);
    maxmemory_eviction_tenacity: u32 = 10, "maxmemory-eviction-tenacity" => Rule::range(0, 100);
    lfu_log_factor: u32 = 10, "lfu-log-factor" => COUNT;
    /// Minutes.
    lfu_decay_time: u32 = 1, "lfu-decay-time" => COUNT;
    active_expire_effort: u32 = 1, "active-expire-effort" => Rule::range(1, 10);
    long_command_step: u32 = 8192, "long-command-step" => Rule::range(0, 1 << 30), [UNLISTED];
    pipeline_gather_us: u32 = 100, "pipeline-gather-us" => Rule::range(0, 1000), [UNLISTED];
    lazyfree_lazy_eviction: bool = false, "lazyfree-lazy-eviction";
    lazyfree_lazy_expire: bool = false, "lazyfree-lazy-expire";
    lazyfree_lazy_server_del: bool = false, "lazyfree-lazy-server-del";
    lazyfree_lazy_user_del: bool = false, "lazyfree-lazy-user-del";
    lazyfree_lazy_user_flush: bool = false, "lazyfree-lazy-user-flush";
    key_memory_histograms: bool = false, "key-memory-histograms";
    activerehashing: bool = true, "activerehashing";
    activedefrag: bool = true, "activedefrag";
    active_defrag_cycle_min: u32 = 1, "active-defrag-cycle-min" => Rule::range(1, 99);
    active_defrag_cycle_us: u32 = 500, "active-defrag-cycle-us" => Rule::range(0, 100_000), [UNLISTED];
    active_defrag_cycle_max: u32 = 25, "active-defrag-cycle-max" => Rule::range(1, 99);
    active_defrag_threshold_lower: u32 = 10, "active-defrag-threshold-lower" => Rule::range(0, 1000);
    active_defrag_threshold_upper: u32 = 100, "active-defrag-threshold-upper" => Rule::range(0, 1000);
    active_defrag_ignore_bytes: u64 = 10 << 20, "active-defrag-ignore-bytes" => Rule::memory(1, LONG_MAX);
    active_defrag_max_scan_fields: u64 = 1000, "active-defrag-max-scan-fields" => Rule::range(1, LONG_MAX);

    // Encodings.
    hash_max_listpack_entries: u64 = 512, "hash-max-listpack-entries" / "hash-max-ziplist-entries" => LONG;
    hash_max_listpack_value: u64 = 64, "hash-max-listpack-value" / "hash-max-ziplist-value" => MEMORY;
    /// Positive: entries per node; -1 to -5: 4, 8, 16, 32, 64 kB per node.
    list_max_listpack_size: i32 = -2, "list-max-listpack-size" / "list-max-ziplist-size" => ANY_INT;
    list_compress_depth: u32 = 0, "list-compress-depth" => COUNT;
    set_max_intset_entries: u64 = 512, "set-max-intset-entries" => LONG;
    set_max_listpack_entries: u64 = 128, "set-max-listpack-entries" => LONG;
    set_max_listpack_value: u64 = 64, "set-max-listpack-value" => LONG;
    zset_max_listpack_entries: u64 = 128, "zset-max-listpack-entries" / "zset-max-ziplist-entries" => LONG;
    zset_max_listpack_value: u64 = 64, "zset-max-listpack-value" / "zset-max-ziplist-value" => MEMORY;
    hll_sparse_max_bytes: u64 = 3000, "hll-sparse-max-bytes" => MEMORY;
    stream_node_max_bytes: u64 = 4096, "stream-node-max-bytes" => MEMORY;
    stream_node_max_entries: u64 = 100, "stream-node-max-entries" => LONG;
    array_slice_size: u32 = 4096, "array-slice-size" => Rule::range(256, 65536);
    array_sparse_kmax: u32 = 10, "array-sparse-kmax" => Rule::range(0, 256);
    array_sparse_kmin: u32 = 5, "array-sparse-kmin" => Rule::range(0, 256);
    stream_idmp_duration: u64 = 100, "stream-idmp-duration" => Rule::range(1, 86_400);
    stream_idmp_maxsize: u64 = 100, "stream-idmp-maxsize" => Rule::range(1, 10_000);

    // JSON. (Valkey.)
    /// Bytes; 0: no limit.
    json_max_document_size: u64 = 0, "json.max-document-size" => MEMORY, [UNLISTED];
    /// Levels of nesting.
    json_max_path_limit: u32 = 128, "json.max-path-limit" => COUNT, [UNLISTED];

    // New Bloom and cuckoo filters.
    bf_error_rate: ErrorRate = ErrorRate(0.01), "bf-error-rate";
    bf_initial_size: u64 = 100, "bf-initial-size" => Rule::range(1, 1 << 30);
    /// 0: the filter does not grow.
    bf_expansion_factor: u32 = 2, "bf-expansion-factor" => Rule::range(0, 32768);
    cf_bucket_size: u32 = 2, "cf-bucket-size" => Rule::range(1, 255);
    /// At least two buckets.
    cf_initial_size: u64 = 1024, "cf-initial-size" => Rule::range(2, 1 << 30);
    cf_max_iterations: u32 = 20, "cf-max-iterations" => Rule::range(1, 65535);
    /// 0: the filter does not grow.
    cf_expansion_factor: u32 = 1, "cf-expansion-factor" => Rule::range(0, 32768);
    cf_max_expansions: u32 = 32, "cf-max-expansions" => Rule::range(1, 65536);

    // New time series.
    ts_compaction_policy: CompactionPolicy = CompactionPolicy::default(), "ts-compaction-policy";
    /// Milliseconds; 0: for ever.
    ts_retention_policy: u64 = 0, "ts-retention-policy" => LONG;
    ts_duplicate_policy: DuplicatePolicy = DuplicatePolicy::Block, "ts-duplicate-policy";
    /// A multiple of 8.
    ts_chunk_size_bytes: u32 = 4096, "ts-chunk-size-bytes"
        => Rule::range(48, MEGABYTE).with_check(chunk_size);
    ts_encoding: SeriesEncoding = SeriesEncoding::Compressed, "ts-encoding";
    /// Milliseconds.
    ts_ignore_max_time_diff: u64 = 0, "ts-ignore-max-time-diff" => LONG;
    ts_ignore_max_val_diff: ValueDifference = ValueDifference(0.0), "ts-ignore-max-val-diff";
    ts_num_threads: u32 = 3, "ts-num-threads" => Rule::range(1, 16);
    ts_libmr_protocol: LibmrProtocol = LibmrProtocol::Internal, "ts-libmr-protocol", [IMMUTABLE | UNLISTED];

    // Search. (A module of Redis.)
    /// Milliseconds after which a query fails; 0: never.
    search_timeout: u64 = 0, "search-timeout" => LONG, [UNLISTED];
    search_default_dialect: u32 = 1, "search-default-dialect" => Rule::range(1, 4), [UNLISTED];
    search_default_scorer: String = text("BM25STD"), "search-default-scorer" => Rule::NONE.with_check(scorer), [UNLISTED];
    search_bm25std_tanh_factor: u64 = 4, "search-bm25std-tanh-factor" => Rule::range(1, 10_000), [UNLISTED];
    search_min_prefix: u64 = 2, "search-min-prefix" => POSITIVE, [UNLISTED];
    search_max_prefix_expansions: u64 = 200, "search-max-prefix-expansions" => POSITIVE, [UNLISTED];
    search_max_search_results: u64 = 1_000_000, "search-max-search-results" => RESULTS, [UNLISTED];
    search_max_aggregate_results: u64 = 1 << 31, "search-max-aggregate-results" => RESULTS, [UNLISTED];
    search_max_aggregate_groups: u64 = 1_000_000, "search-max-aggregate-groups" => Rule::range(1, 1 << 26), [UNLISTED];
    /// Milliseconds.
    search_cursor_max_idle: u64 = 300_000, "search-cursor-max-idle" => POSITIVE, [UNLISTED];
    search_index_cursor_limit: u64 = 128, "search-index-cursor-limit" => LONG, [UNLISTED];
    search_bg_index_sleep_gap: u64 = 100, "search-bg-index-sleep-gap" => POSITIVE, [UNLISTED];
    search_conn_per_shard: u64 = 0, "search-conn-per-shard" => LONG, [UNLISTED];
    search_cursor_reply_threshold: u64 = 1, "search-cursor-reply-threshold" => POSITIVE, [UNLISTED];
    search_enable_unstable_features: bool = false, "search-enable-unstable-features", [UNLISTED];
    search_fork_gc_clean_threshold: u64 = 100, "search-fork-gc-clean-threshold" => LONG, [UNLISTED];
    search_fork_gc_retry_interval: u64 = 5, "search-fork-gc-retry-interval" => POSITIVE, [UNLISTED];
    search_fork_gc_run_interval: u64 = 30, "search-fork-gc-run-interval" => POSITIVE, [UNLISTED];
    search_fork_gc_sleep_before_exit: u64 = 0, "search-fork-gc-sleep-before-exit" => LONG, [UNLISTED];
    search_gc_scan_size: u64 = 100, "search-gc-scan-size" => POSITIVE, [UNLISTED];
    search_indexer_yield_every_ops: u64 = 1000, "search-indexer-yield-every-ops" => POSITIVE, [UNLISTED];
    search_io_threads: u64 = 1, "search-io-threads" => POSITIVE, [UNLISTED];
    search_max_doctablesize: u64 = 1_000_000, "search-max-doctablesize" => POSITIVE, [UNLISTED];
    search_min_operation_workers: u64 = 4, "search-min-operation-workers" => LONG, [UNLISTED];
    search_min_phonetic_term_len: u64 = 3, "search-min-phonetic-term-len" => POSITIVE, [UNLISTED];
    search_min_stem_len: u64 = 4, "search-min-stem-len" => Rule::range(2, INT_MAX), [UNLISTED];
    search_multi_text_slop: u64 = 100, "search-multi-text-slop" => POSITIVE, [UNLISTED];
    search_no_gc: bool = false, "search-no-gc", [UNLISTED];
    search_no_mem_pools: bool = false, "search-no-mem-pools", [UNLISTED];
    search_on_oom: SearchOomPolicy = SearchOomPolicy::Return, "search-on-oom", [UNLISTED];
    search_on_timeout: SearchTimeoutPolicy = SearchTimeoutPolicy::Fail, "search-on-timeout", [UNLISTED];
    search_partial_indexed_docs: bool = false, "search-partial-indexed-docs", [UNLISTED];
    search_raw_docid_encoding: bool = false, "search-raw-docid-encoding", [UNLISTED];
    search_threads: u64 = 20, "search-threads" => POSITIVE, [UNLISTED];
    search_tiered_hnsw_buffer_limit: u64 = 1024, "search-tiered-hnsw-buffer-limit" => LONG, [UNLISTED];
    search_topology_validation_timeout: u64 = 30_000, "search-topology-validation-timeout" => LONG, [UNLISTED];
    search_union_iterator_heap: u64 = 20, "search-union-iterator-heap" => POSITIVE, [UNLISTED];
    search_vss_max_resize: u64 = 0, "search-vss-max-resize" => LONG, [UNLISTED];
    search_workers: u64 = 0, "search-workers" => LONG, [UNLISTED];
    search_workers_priority_bias_threshold: u64 = 1, "search-workers-priority-bias-threshold" => LONG, [UNLISTED];

    // Snapshots.
    save: SavePoints = SavePoints::default(), "save", [MULTI];
    dbfilename: String = text("dump.rdb"), "dbfilename" => MAY_BE_EMPTY.with_check(checks::dbfilename), [PROTECTED];
    rdbchecksum: bool = true, "rdbchecksum", [IMMUTABLE];
    rdbcompression: bool = true, "rdbcompression";
    /// Redis (from 7.4) and Valkey (from 9.0) use different formats for hashes with expiring fields.
    rdb_compatibility: RdbCompatibility = RdbCompatibility::Redis, "rdb-compatibility", [HIDDEN];
    rdb_version_check: VersionCheck = VersionCheck::Strict, "rdb-version-check", [UNLISTED];
    rdb_del_sync_files: bool = false, "rdb-del-sync-files";
    rdb_save_incremental_fsync: bool = true, "rdb-save-incremental-fsync";
    stop_writes_on_bgsave_error: bool = true, "stop-writes-on-bgsave-error";
    /// Microseconds per key; negative: keys per microsecond (for tests).
    rdb_key_save_delay: i32 = 0, "rdb-key-save-delay" => ANY_INT, [HIDDEN];
    /// Like `rdb-key-save-delay`, while loading.
    key_load_delay: i32 = 0, "key-load-delay" => ANY_INT, [HIDDEN];
    loading_process_events_interval_bytes: u64 = 512 << 10, "loading-process-events-interval-bytes"
        => Rule::range(1024, INT_MAX), [HIDDEN];

    // Append-only file.
    appendonly: bool = false, "appendonly", [APPLIED_BY_RUNTIME];
    appendfsync: AppendFsync = AppendFsync::EverySec, "appendfsync";
    appendfilename: String = text("appendonly.aof"), "appendfilename"
        => MAY_BE_EMPTY.with_check(checks::appendfilename), [IMMUTABLE];
    appenddirname: String = text("appendonlydir"), "appenddirname"
        => MAY_BE_EMPTY.with_check(checks::appenddirname), [IMMUTABLE];
    no_appendfsync_on_rewrite: bool = false, "no-appendfsync-on-rewrite";
    auto_aof_rewrite_percentage: u32 = 100, "auto-aof-rewrite-percentage" => COUNT;
    auto_aof_rewrite_min_size: u64 = 64 << 20, "auto-aof-rewrite-min-size" => MEMORY;
    aof_load_truncated: bool = true, "aof-load-truncated";
    /// Bytes of a damaged end that are cut off when loading; 0: none.
    aof_load_corrupt_tail_max_size: u64 = 0, "aof-load-corrupt-tail-max-size" => LONG;
    aof_use_rdb_preamble: bool = true, "aof-use-rdb-preamble";
    aof_timestamp_enabled: bool = false, "aof-timestamp-enabled";
    aof_rewrite_incremental_fsync: bool = true, "aof-rewrite-incremental-fsync";
    aof_disable_auto_gc: bool = false, "aof-disable-auto-gc", [HIDDEN];

    // Replication.
    replicaof: ReplicaOf = ReplicaOf::default(), "replicaof" / "slaveof", [IMMUTABLE | MULTI];
    masterauth: Vec<u8> = vec![], "masterauth" / "primaryauth", [SENSITIVE | UNLISTED_ALIAS];
    masteruser: Vec<u8> = vec![], "masteruser" / "primaryuser", [SENSITIVE | UNLISTED_ALIAS];
    replica_serve_stale_data: bool = true, "replica-serve-stale-data" / "slave-serve-stale-data";
    replica_read_only: bool = true, "replica-read-only" / "slave-read-only";
    replica_ignore_maxmemory: bool = true, "replica-ignore-maxmemory" / "slave-ignore-maxmemory";
    replica_lazy_flush: bool = false, "replica-lazy-flush" / "slave-lazy-flush";
    replica_priority: u32 = 100, "replica-priority" / "slave-priority" => COUNT;
    replica_announce_ip: String = text(""), "replica-announce-ip" / "slave-announce-ip"
        => Rule::NONE.with_check(checks::announced_ip);
    replica_announce_port: u16 = 0, "replica-announce-port" / "slave-announce-port" => PORT;
    replica_announced: bool = true, "replica-announced";
    replica_ignore_disk_write_errors: bool = true, "replica-ignore-disk-write-errors";
    repl_mptcp: bool = false, "repl-mptcp", [UNLISTED];
    repl_diskless_sync: bool = true, "repl-diskless-sync";
    /// Seconds.
    repl_diskless_sync_delay: u32 = 5, "repl-diskless-sync-delay" => COUNT;
    repl_diskless_sync_max_replicas: u32 = 0, "repl-diskless-sync-max-replicas" => COUNT;
    repl_diskless_load: ReplDisklessLoad = ReplDisklessLoad::Disabled, "repl-diskless-load", [DENY_LOADING];
    dual_channel_replication_enabled: bool = false, "dual-channel-replication-enabled", [UNLISTED];
    repl_rdb_channel: bool = true, "repl-rdb-channel", [HIDDEN];
    replica_full_sync_buffer_limit: u64 = 0, "replica-full-sync-buffer-limit" => MEMORY;
    /// Seconds.
    repl_ping_replica_period: u32 = 10, "repl-ping-replica-period" / "repl-ping-slave-period"
        => Rule::range(1, INT_MAX);
    /// Seconds.
    repl_timeout: u32 = 60, "repl-timeout" => Rule::range(1, INT_MAX);
    repl_disable_tcp_nodelay: bool = false, "repl-disable-tcp-nodelay";
    repl_backlog_size: u64 = 1 << 20, "repl-backlog-size" => Rule::memory(1, LONG_MAX);
    /// Seconds.
    repl_backlog_ttl: u64 = 3600, "repl-backlog-ttl" => LONG;
    min_replicas_to_write: u32 = 0, "min-replicas-to-write" / "min-slaves-to-write" => COUNT;
    /// Seconds.
    min_replicas_max_lag: u32 = 10, "min-replicas-max-lag" / "min-slaves-max-lag" => COUNT;
    /// Replies wait until so many replicas have acknowledged the write.
    min_replicas_to_ack: u32 = 0, "min-replicas-to-ack" => COUNT, [UNLISTED];
    /// Milliseconds; 0 for no time-out.
    min_replicas_ack_timeout: u32 = 0, "min-replicas-ack-timeout" => COUNT, [UNLISTED];
    group: GroupAddresses = GroupAddresses::default(), "group", [MULTI | UNLISTED];
    /// Milliseconds of silence after which a member is taken for absent.
    group_timeout: u32 = 600, "group-timeout" => Rule::range(60, 60_000), [UNLISTED];
    /// Milliseconds for which a command waits for a leader, or for a majority.
    group_command_timeout: u32 = 3000, "group-command-timeout" => Rule::range(100, INT_MAX), [UNLISTED];
    /// The name under which members answer Sentinel's questions.
    group_name: String = text("mymaster"), "group-name" => MAY_BE_EMPTY.with_check(checks::group_name), [UNLISTED];
    group_witness: bool = false, "group-witness", [IMMUTABLE | UNLISTED];
    /// In a cluster: this node's shard is a group.
    group_shards: bool = false, "group-shards", [UNLISTED];
    propagation_error_behavior: PropagationErrorBehavior = PropagationErrorBehavior::Ignore,
        "propagation-error-behavior";

    // Cluster.
    cluster_enabled: bool = false, "cluster-enabled", [IMMUTABLE];
    // (Valkey 9.)
    cluster_databases: u32 = 1, "cluster-databases" => Rule::range(1, INT_MAX), [IMMUTABLE | UNLISTED];
    cluster_config_file: String = text("nodes.conf"), "cluster-config-file" => MAY_BE_EMPTY, [IMMUTABLE];
    /// 0: the client port plus 10000.
    cluster_port: u16 = 0, "cluster-port" => PORT, [IMMUTABLE];
    /// Milliseconds.
    cluster_node_timeout: u64 = 15000, "cluster-node-timeout" => LONG;
    cluster_replica_validity_factor: u32 = 10, "cluster-replica-validity-factor" / "cluster-slave-validity-factor"
        => COUNT;
    cluster_replica_no_failover: bool = false, "cluster-replica-no-failover" / "cluster-slave-no-failover";
    cluster_migration_barrier: u32 = 1, "cluster-migration-barrier" => COUNT;
    cluster_allow_replica_migration: bool = true, "cluster-allow-replica-migration";
    cluster_require_full_coverage: bool = true, "cluster-require-full-coverage";
    cluster_require_tls: bool = false, "cluster-require-tls", [IMMUTABLE | UNLISTED];
    /// Who may speak on the bus; empty for everybody.
    cluster_allowed_peers: Networks = Networks::default(), "cluster-allowed-peers", [MULTI | UNLISTED];
    cluster_allow_reads_when_down: bool = false, "cluster-allow-reads-when-down";
    cluster_allow_pubsubshard_when_down: bool = true, "cluster-allow-pubsubshard-when-down";
    cluster_announce_ip: String = text(""), "cluster-announce-ip"
        => Rule::NONE.with_check(checks::announced_node_ip);
    cluster_announce_port: u16 = 0, "cluster-announce-port" => PORT;
    cluster_announce_tls_port: u16 = 0, "cluster-announce-tls-port" => PORT;
    cluster_announce_bus_port: u16 = 0, "cluster-announce-bus-port" => PORT;
    // (Valkey 9.)
    cluster_announce_client_ipv4: String = text(""), "cluster-announce-client-ipv4"
        => Rule::NONE.with_check(checks::ipv4), [UNLISTED];
    cluster_announce_client_ipv6: String = text(""), "cluster-announce-client-ipv6"
        => Rule::NONE.with_check(checks::ipv6), [UNLISTED];
    cluster_announce_client_port: u16 = 0, "cluster-announce-client-port" => PORT, [UNLISTED];
    cluster_announce_client_tls_port: u16 = 0, "cluster-announce-client-tls-port" => PORT, [UNLISTED];
    cluster_announce_hostname: String = text(""), "cluster-announce-hostname"
        => Rule::NONE.with_check(checks::announced_hostname);
    cluster_announce_human_nodename: String = text(""), "cluster-announce-human-nodename"
        => Rule::NONE.with_check(checks::announced_hostname);
    cluster_preferred_endpoint_type: ClusterPreferredEndpointType = ClusterPreferredEndpointType::Ip,
        "cluster-preferred-endpoint-type";
    /// Bytes; 0: no limit.
    cluster_link_sendbuf_limit: u64 = 0, "cluster-link-sendbuf-limit" => Rule::memory(0, ULONG_MAX);
    /// Milliseconds; 0: half the node timeout.
    cluster_ping_interval: u64 = 0, "cluster-ping-interval" => LONG, [UNLISTED];
    /// Seconds.
    cluster_blacklist_ttl: u64 = 60, "cluster-blacklist-ttl" => LONG, [UNLISTED];
    /// Milliseconds.
    cluster_manual_failover_timeout: u32 = 5000, "cluster-manual-failover-timeout"
        => Rule::range(1, INT_MAX), [UNLISTED];
    cluster_config_save_behavior: ClusterConfigSaveBehavior = ClusterConfigSaveBehavior::Sync,
        "cluster-config-save-behavior", [UNLISTED];
    cluster_slot_migration_log_max_len: u64 = 1000, "cluster-slot-migration-log-max-len" => LONG, [UNLISTED];
    slot_migration_max_failover_repl_bytes: i64 = 0, "slot-migration-max-failover-repl-bytes"
        => Rule::range(-1, LONG_MAX), [UNLISTED];
    /// Bytes. (Redis 8.)
    cluster_slot_migration_handoff_max_lag_bytes: u64 = 1 << 20, "cluster-slot-migration-handoff-max-lag-bytes"
        => Rule::memory(0, LONG_MAX as _);
    /// Milliseconds. (Redis 8.)
    cluster_slot_migration_write_pause_timeout: u64 = 10_000, "cluster-slot-migration-write-pause-timeout"
        => LONG;
    /// Migrations that run, and records in the ledger.
    cluster_slot_migration_series_after: u32 = 16, "cluster-slot-migration-series-after" => COUNT, [UNLISTED];
    cluster_rebalance: ClusterRebalance = ClusterRebalance::No, "cluster-rebalance", [UNLISTED];
    /// Slots per second.
    cluster_rebalance_rate: u32 = 512, "cluster-rebalance-rate" => Rule::range(1, INT_MAX), [UNLISTED];
    cluster_rebalance_replicas: u32 = 0, "cluster-rebalance-replicas" => COUNT, [UNLISTED];
    cluster_forward: bool = false, "cluster-forward", [UNLISTED];
    /// Milliseconds.
    cluster_forward_timeout: u32 = 20_000, "cluster-forward-timeout" => Rule::range(1, INT_MAX), [UNLISTED];
    cluster_allow_cross_slot: bool = false, "cluster-allow-cross-slot", [UNLISTED];
    cluster_shard_failover: bool = false, "cluster-shard-failover", [UNLISTED];
    cluster_seeds: Seeds = Seeds::default(), "cluster-seeds", [MULTI | UNLISTED];
    cluster_drop_foreign_keys: bool = false, "cluster-drop-foreign-keys", [UNLISTED];
    /// Percent of the commands, outside of cluster mode. (Redis 8.)
    cluster_compatibility_sample_ratio: u32 = 0, "cluster-compatibility-sample-ratio"
        => Rule::range(0, 100);
    cluster_slot_stats_enabled: SlotStatsEnabled = SlotStatsEnabled::default(), "cluster-slot-stats-enabled",
        [MULTI];

    // Observation.
    /// Microseconds; negative disables the log.
    slowlog_log_slower_than: i64 = 10000, "slowlog-log-slower-than" / "commandlog-execution-slower-than"
        => Rule::range(-1, LONG_MAX), [UNLISTED_ALIAS];
    slowlog_max_len: u64 = 128, "slowlog-max-len" / "commandlog-slow-execution-max-len" => LONG, [UNLISTED_ALIAS];
    /// Most words of a command that a log keeps.
    slowlog_entry_max_argc: u32 = 32, "slowlog-entry-max-argc" => Rule::range(2, INT_MAX);
    /// Most bytes of a word that a log keeps.
    slowlog_entry_max_string_len: u64 = 128, "slowlog-entry-max-string-len" => Rule::range(1, LONG_MAX);
    /// Bytes; negative disables the log.
    commandlog_request_larger_than: i64 = MEGABYTE as i64, "commandlog-request-larger-than"
        => Rule::range(-1, LONG_MAX), [UNLISTED];
    commandlog_large_request_max_len: u64 = 128, "commandlog-large-request-max-len" => LONG, [UNLISTED];
    /// Bytes; negative disables the log.
    commandlog_reply_larger_than: i64 = MEGABYTE as i64, "commandlog-reply-larger-than"
        => Rule::range(-1, LONG_MAX), [UNLISTED];
    commandlog_large_reply_max_len: u64 = 128, "commandlog-large-reply-max-len" => LONG, [UNLISTED];
    /// Milliseconds; 0 disables it.
    latency_monitor_threshold: u64 = 0, "latency-monitor-threshold" => LONG;
    latency_tracking: bool = true, "latency-tracking";
    latency_tracking_info_percentiles: Percentiles = Percentiles(vec![50.0, 99.0, 99.9]),
        "latency-tracking-info-percentiles", [MULTI];
    notify_keyspace_events: NotifyEvents = NotifyEvents::default(), "notify-keyspace-events";

    // Scripts and shutdown.
    lua_enable_deprecated_api: bool = false, "lua-enable-deprecated-api", [IMMUTABLE | HIDDEN];
    /// Milliseconds.
    busy_reply_threshold: u64 = 5000, "busy-reply-threshold" / "lua-time-limit" => LONG;
    /// Seconds.
    shutdown_timeout: u32 = 10, "shutdown-timeout" => COUNT;
    shutdown_on_sigint: ShutdownFlags = ShutdownFlags::default(), "shutdown-on-sigint", [MULTI];
    shutdown_on_sigterm: ShutdownFlags = ShutdownFlags::default(), "shutdown-on-sigterm", [MULTI];
}
