//! The table of directives. Each row defines one completely:
//!
//! ```text
//! ["Topic"]
//! /// What it means for an operator, with its unit.
//! field: type = default, "name" / "alias" => rule, [traits];
//! ```
//!
//! Topics and descriptions become `docs/reference/directives.md`. A directive without effect has its reason in
//! `without_effect.rs` instead of a description.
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
use super::period::Period;
use super::seeds::Seeds;
use super::setting::{Rule, Setting, Unit};
use super::shutdown::ShutdownFlags;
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
    pub(super) topic: &'static str,
    pub(super) description: &'static str,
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
    ($( [$topic:literal] $( $(#[doc = $doc:literal])* $field:ident: $ty:ty = $default:expr, $name:literal $(/ $alias:literal)?
        $(=> $rule:expr)? $(, [$($traits:ident)|+])? ;)* )*) => {
        /// The configuration: one field per directive, and further settings that are not directives.
        #[derive(Clone, Debug, PartialEq)]
        pub struct Config {
            $($( #[doc = concat!("`", $name, "`.")] $(#[doc = $doc])* pub $field: $ty, )*)*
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
            /// The names of the users that options declare, whatever the files say of them.
            pub option_users: Vec<Vec<u8>>,
            /// `rename-command` lines: old and new name; an empty new name removes the command.
            pub renamed_commands: Vec<(Vec<u8>, Vec<u8>)>,
            /// `loadmodule` lines: the words after `loadmodule`.
            pub modules: Vec<Vec<Vec<u8>>>,
            /// `maxmemory` in percent of `available_memory`, if it was given so.
            pub maxmemory_percent: Option<u8>,
            /// The container's limit or the machine's memory in bytes; 0 if unknown. See [`Config::set_available_memory`].
            pub available_memory: u64,
            /// Whether a line or CONFIG SET has chosen `appendfsync everysec`, which is also the default outside of groups.
            pub is_everysec_chosen: bool,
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
                    $($( $field: $default, )*)*
                    config_file: String::new(),
                    skip_checksums: false,
                    quicklist_packed_threshold: 0,
                    executable: String::new(),
                    os: String::new(),
                    users: Vec::new(),
                    option_users: Vec::new(),
                    renamed_commands: Vec::new(),
                    modules: Vec::new(),
                    maxmemory_percent: None,
                    available_memory: 0,
                    is_everysec_chosen: false,
                    included: None,
                    sentinel_mode: false,
                    sentinel: Vec::new(),
                }
            }
        }

        pub(super) static DIRECTIVES: &[Directive] = &[
            $($( Directive {
                name: $name,
                alias: directives!(@or "" $($alias)?),
                topic: $topic,
                description: concat!($($doc),*),
                rule: directives!(@or Rule::NONE $($rule)?),
                traits: 0 $($(| $traits)+)?,
                of: |config| &config.$field,
                of_mut: |config| &mut config.$field,
            }, )*)*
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
    ["General"]
    /// Whether the server detaches from its terminal and runs in the background.
    daemonize: bool = false, "daemonize", [IMMUTABLE];
    /// A file that holds the process id while the server runs.
    pidfile: String = text(""), "pidfile", [IMMUTABLE];
    /// The working directory, which holds snapshots, append-only files and `nodes.conf`; empty for the current one.
    dir: Dir = Dir::default(), "dir", [PROTECTED | DENY_LOADING | APPLIED_BY_RUNTIME | VOLATILE];
    /// The number of databases outside of cluster mode. Clients choose one with `SELECT`.
    databases: u32 = 16, "databases" => Rule::range(1, INT_MAX), [IMMUTABLE];
    /// The least important kind of message that is logged.
    loglevel: LogLevel = LogLevel::Notice, "loglevel";
    /// The file that the log is appended to; empty for standard output.
    logfile: String = text(""), "logfile" => MAY_BE_EMPTY, [IMMUTABLE];
    /// The form of log lines: Redis's (`legacy`), or one that is meant for programs.
    log_format: LogFormat = LogFormat::Legacy, "log-format", [UNLISTED];
    /// The form of times in the log: Redis's (`legacy`), ISO 8601, or milliseconds since 1970.
    log_timestamp_format: LogTimestampFormat = LogTimestampFormat::Legacy, "log-timestamp-format", [UNLISTED];
    /// Whether the log also goes to syslog.
    syslog_enabled: bool = false, "syslog-enabled", [IMMUTABLE];
    /// The program's name in syslog.
    syslog_ident: String = text("redis"), "syslog-ident" => MAY_BE_EMPTY, [IMMUTABLE];
    /// The facility of messages to syslog.
    syslog_facility: SyslogFacility = SyslogFacility::Local0, "syslog-facility", [IMMUTABLE];
    /// Whether the start-up banner is printed even if the log does not go to a terminal.
    always_show_logo: bool = false, "always-show-logo", [IMMUTABLE];
    /// Whether the server changes the title under which `ps` shows it.
    set_proc_title: bool = true, "set-proc-title", [IMMUTABLE];
    /// The title of the process. Variables in braces, such as `{title}` and `{listen-addr}`, are replaced.
    proc_title_template: String = text("{title} {listen-addr} {server-mode}"), "proc-title-template"
        => MAY_BE_EMPTY.with_check(checks::proc_title_template);
    /// The init system that is told when the server is ready. `auto` finds it from the environment.
    supervised: Supervised = Supervised::No, "supervised", [IMMUTABLE];
    /// Whether a crash writes a report to the log.
    crash_log_enabled: bool = true, "crash-log-enabled";
    crash_memcheck_enabled: bool = true, "crash-memcheck-enabled";
    /// Whether the process exits after a crash report, instead of aborting with a core dump.
    use_exit_on_panic: bool = false, "use-exit-on-panic", [HIDDEN];
    /// For debugging: logs a report when the main thread has been busy for this many milliseconds. 0 turns it off.
    watchdog_period: u32 = 0, "watchdog-period" => COUNT, [HIDDEN];
    ignore_warnings: String = text(""), "ignore-warnings" => MAY_BE_EMPTY;
    /// Whether transparent huge pages are turned off while a snapshot is written.
    disable_thp: bool = true, "disable-thp", [IMMUTABLE];
    /// Whether the server sets its score for Linux's OOM killer: relative to the score that it started with, or absolutely.
    oom_score_adj: OomScoreAdj = OomScoreAdj::No, "oom-score-adj", [APPLIED_BY_RUNTIME];
    /// Three scores for `oom-score-adj`: of a primary, of a replica, and of a child process (unused).
    oom_score_adj_values: OomScores = OomScores([0, 200, 800]), "oom-score-adj-values", [MULTI | APPLIED_BY_RUNTIME];
    /// The CPUs of the main thread and the I/O threads, such as `0-3,8`; empty for all.
    server_cpulist: String = text(""), "server-cpulist" / "server_cpulist", [IMMUTABLE];
    /// The CPUs of the background threads, such as the one that writes to disk; empty for all.
    bio_cpulist: String = text(""), "bio-cpulist" / "bio_cpulist", [IMMUTABLE];
    aof_rewrite_cpulist: String = text(""), "aof-rewrite-cpulist" / "aof_rewrite_cpulist", [IMMUTABLE];
    bgsave_cpulist: String = text(""), "bgsave-cpulist" / "bgsave_cpulist", [IMMUTABLE];
    // `auto` is stored as 0.
    /// The number of threads that read, write and encrypt, including the main thread. `auto` is one less than there are
    /// CPUs, at most 12.
    io_threads: u32 = 1, "io-threads" => Rule::range(1, 128).with_unit(Unit::PlainOrAuto), [APPLIED_BY_RUNTIME];
    /// For tests: uses the I/O threads even when the load is low.
    io_threads_always_active: bool = false, "io-threads-always-active", [UNLISTED | APPLIED_BY_RUNTIME];
    io_threads_do_reads: bool = false, "io-threads-do-reads", [IMMUTABLE | HIDDEN];
    jemalloc_bg_thread: bool = true, "jemalloc-bg-thread";
    hz: u32 = 10, "hz" => COUNT;
    dynamic_hz: bool = true, "dynamic-hz";
    /// Who may change protected directives with `CONFIG SET`. `local` means clients on the same machine.
    enable_protected_configs: ProtectedAction = ProtectedAction::No, "enable-protected-configs", [IMMUTABLE];
    /// Who may call `DEBUG`. `local` means clients on the same machine.
    enable_debug_command: ProtectedAction = ProtectedAction::No, "enable-debug-command", [IMMUTABLE];
    /// Who may call `MODULE`. `local` means clients on the same machine.
    enable_module_command: ProtectedAction = ProtectedAction::No, "enable-module-command", [IMMUTABLE];
    locale_collate: String = text(""), "locale-collate" => MAY_BE_EMPTY;

    /// A name that `INFO server` shows, for clients that prefer servers nearby.
    availability_zone: String = text(""), "availability-zone" => MAY_BE_EMPTY, [UNLISTED];
    extended_redis_compatibility: bool = false, "extended-redis-compatibility", [UNLISTED];
    /// Servers with the same text here return keys in the same order, so that a `SCAN` can continue on a replica. Empty
    /// gives a random order.
    hash_seed: String = text(""), "hash-seed", [IMMUTABLE | UNLISTED];
    vset_force_single_threaded_execution: bool = false, "vset-force-single-threaded-execution";
    lookahead: u32 = 16, "lookahead" => Rule::range(1, INT_MAX);
    prefetch_batch_max_size: u32 = 16, "prefetch-batch-max-size" => Rule::range(0, 128), [UNLISTED];

    ["Network"]
    /// The TCP port for clients; 0 for none.
    port: u16 = 6379, "port" => PORT, [APPLIED_BY_RUNTIME];
    /// The addresses to listen on. `*` is every IPv4 address and `::*` every IPv6 address. A `-` in front skips an address
    /// that is not available.
    bind: BindList = BindList::default(), "bind", [MULTI | APPLIED_BY_RUNTIME | VOLATILE];
    /// The local address of connections to other servers; empty lets the system choose.
    bind_source_addr: String = text(""), "bind-source-addr";
    /// Whether only clients on the same machine are served while the default user has no password.
    protected_mode: bool = true, "protected-mode";
    /// How many new connections the kernel queues until the server accepts them.
    tcp_backlog: u32 = 511, "tcp-backlog" => COUNT, [IMMUTABLE];
    /// Seconds of silence after which TCP keepalive probes are sent; 0 for none.
    tcp_keepalive: u32 = 300, "tcp-keepalive" => COUNT;
    /// The path of a Unix socket for clients; empty for none.
    unixsocket: String = text(""), "unixsocket", [IMMUTABLE];
    /// The mode of the Unix socket. 0 keeps the mode that the umask gives.
    unixsocketperm: u32 = 0, "unixsocketperm" => Rule::range(0, 0o777).with_unit(Unit::Octal), [IMMUTABLE];
    /// The group that owns the Unix socket; empty keeps that of the process.
    unixsocketgroup: String = text(""), "unixsocketgroup", [IMMUTABLE | UNLISTED];
    /// Whether clients may connect with Multipath TCP.
    mptcp: bool = false, "mptcp", [IMMUTABLE | UNLISTED];
    rdma_bind: BindList = BindList(vec![]), "rdma-bind", [MULTI | IMMUTABLE | UNLISTED];
    rdma_port: u16 = 0, "rdma-port" => PORT, [IMMUTABLE | UNLISTED];
    rdma_rx_size: u32 = 1 << 20, "rdma-rx-size" => Rule::memory(64 << 10, 16 << 20), [IMMUTABLE | UNLISTED];
    rdma_completion_vector: i32 = -1, "rdma-completion-vector" => Rule::range(-1, 1024), [IMMUTABLE | UNLISTED];
    /// A mark for listening sockets (`SO_MARK`), which routing and firewall rules can match; 0 for none.
    socket_mark_id: u32 = 0, "socket-mark-id" => Rule::range(0, u32::MAX as i128), [IMMUTABLE];
    /// Seconds after which an idle client is disconnected; 0 for never.
    timeout: u32 = 0, "timeout" => COUNT;

    ["TLS"]
    /// The port for clients that use TLS; 0 for none.
    tls_port: u16 = 0, "tls-port" => PORT, [APPLIED_BY_RUNTIME];
    /// The server's certificate and its chain, in PEM form.
    tls_cert_file: String = text(""), "tls-cert-file", [VOLATILE | APPLIED_BY_RUNTIME];
    /// The private key of that certificate, in PEM form.
    tls_key_file: String = text(""), "tls-key-file", [VOLATILE | APPLIED_BY_RUNTIME];
    /// The passphrase of `tls-key-file`, if it is encrypted.
    tls_key_file_pass: Vec<u8> = vec![], "tls-key-file-pass", [SENSITIVE | APPLIED_BY_RUNTIME];
    /// The certificate for connections to other servers; empty uses `tls-cert-file`.
    tls_client_cert_file: String = text(""), "tls-client-cert-file", [VOLATILE | APPLIED_BY_RUNTIME];
    /// The private key of `tls-client-cert-file`.
    tls_client_key_file: String = text(""), "tls-client-key-file", [VOLATILE | APPLIED_BY_RUNTIME];
    /// The passphrase of `tls-client-key-file`, if it is encrypted.
    tls_client_key_file_pass: Vec<u8> = vec![], "tls-client-key-file-pass", [SENSITIVE | APPLIED_BY_RUNTIME];
    tls_dh_params_file: String = text(""), "tls-dh-params-file", [VOLATILE | APPLIED_BY_RUNTIME];
    /// A file with the certificates that are trusted to sign those of clients and other servers.
    tls_ca_cert_file: String = text(""), "tls-ca-cert-file", [VOLATILE | APPLIED_BY_RUNTIME];
    /// A directory with such certificates.
    tls_ca_cert_dir: String = text(""), "tls-ca-cert-dir", [VOLATILE | APPLIED_BY_RUNTIME];
    /// Whether clients must show a certificate. With `optional` they need none, but one that they show must be valid.
    tls_auth_clients: TlsAuthClients = TlsAuthClients::Yes, "tls-auth-clients", [APPLIED_BY_RUNTIME];
    /// Logs a client in as the user that this field of its certificate names.
    tls_auth_clients_user: TlsAuthClientsUser = TlsAuthClientsUser::Off, "tls-auth-clients-user";
    /// Whether a replica connects to its primary with TLS.
    tls_replication: bool = false, "tls-replication", [APPLIED_BY_RUNTIME];
    /// Whether the cluster bus, and other connections between nodes, use TLS.
    tls_cluster: bool = false, "tls-cluster", [APPLIED_BY_RUNTIME];
    /// The versions of TLS that are allowed, such as `"TLSv1.2 TLSv1.3"`; empty for both.
    tls_protocols: String = text(""), "tls-protocols", [APPLIED_BY_RUNTIME];
    /// The cipher suites for TLS 1.2, by OpenSSL's names; empty for all that are supported.
    tls_ciphers: String = text(""), "tls-ciphers", [APPLIED_BY_RUNTIME];
    /// The cipher suites for TLS 1.3; empty for all that are supported.
    tls_ciphersuites: String = text(""), "tls-ciphersuites", [APPLIED_BY_RUNTIME];
    /// Whether the server's order of cipher suites decides, instead of the client's.
    tls_prefer_server_ciphers: bool = false, "tls-prefer-server-ciphers", [APPLIED_BY_RUNTIME];
    /// Whether clients can resume a TLS session, which makes reconnecting cheaper.
    tls_session_caching: bool = true, "tls-session-caching", [APPLIED_BY_RUNTIME];
    /// How many TLS sessions are kept for that.
    tls_session_cache_size: u32 = 20480, "tls-session-cache-size" => COUNT, [APPLIED_BY_RUNTIME];
    /// Seconds for which a TLS session can be resumed.
    tls_session_cache_timeout: u32 = 300, "tls-session-cache-timeout" => COUNT, [APPLIED_BY_RUNTIME];
    /// Seconds between checks whether certificates and keys have changed on disk. Changed ones are read again. 0 turns the
    /// checks off.
    tls_auto_reload_interval: u32 = 0, "tls-auto-reload-interval" => COUNT, [UNLISTED];

    ["Metrics"]
    /// The port that serves `/metrics` for Prometheus; 0 for none.
    metrics_port: u16 = 0, "metrics-port" => PORT, [UNLISTED | APPLIED_BY_RUNTIME];
    /// The address of that port. It has no password and no TLS.
    metrics_bind: String = text("127.0.0.1"), "metrics-bind" => MAY_BE_EMPTY, [UNLISTED | APPLIED_BY_RUNTIME];

    ["Recordings"]
    /// Whether the server records every change. In a file or on the command line, a path means `yes` with that
    /// `record-dir`.
    record: bool = false, "record", [UNLISTED | APPLIED_BY_RUNTIME];
    /// The directory of the recording, relative to `dir`. Each server needs its own.
    record_dir: String = text("recording"), "record-dir", [UNLISTED | PROTECTED | APPLIED_BY_RUNTIME];
    /// A new file begins when the current one holds this much besides its snapshot, or as much as its snapshot if that is
    /// more.
    record_file_size: u64 = 256 << 20, "record-file-size" => Rule::memory(64 << 10, LONG_MAX), [UNLISTED | APPLIED_BY_RUNTIME];
    /// The most files of the recording that are kept, at least 2; one more while a snapshot is written. With 0, any number.
    record_files: u32 = 0, "record-files" => Rule::range(0, 1 << 20), [UNLISTED | APPLIED_BY_RUNTIME];
    /// Whether a recording that begins with the process also has every input in its first file, so that the run can be
    /// played again exactly. History and undo do not need that.
    record_inputs: bool = true, "record-inputs", [UNLISTED | APPLIED_BY_RUNTIME];
    /// How far back the recording reaches, as in `90m`, `24h` or `7d`; older files are deleted. With 0, as far as its size
    /// allows.
    record_keep: Period = Period(0), "record-keep", [UNLISTED | APPLIED_BY_RUNTIME];
    /// The most bytes of the recording's files. With 0, 2 GB or four full files, whichever is more; or no bound if
    /// `record-files` is set.
    record_max_size: u64 = 0, "record-max-size" => Rule::memory(0, LONG_MAX), [UNLISTED | APPLIED_BY_RUNTIME];
    /// Whether values are recorded. With `no`, every word except commands and keys is replaced by its length and a hash.
    record_values: bool = true, "record-values", [UNLISTED | APPLIED_BY_RUNTIME];

    ["Web page"]
    /// The port of the web page; 0 for none.
    http_port: u16 = 0, "http-port" => PORT, [UNLISTED | APPLIED_BY_RUNTIME];
    /// The address of that port. `bind` does not apply to it.
    http_bind: String = text("127.0.0.1"), "http-bind" => MAY_BE_EMPTY, [UNLISTED | APPLIED_BY_RUNTIME];
    /// Host names under which browsers may open the page, separated by spaces or commas. IP addresses and `localhost`
    /// always work.
    http_hosts: String = text(""), "http-hosts" => MAY_BE_EMPTY, [UNLISTED | APPLIED_BY_RUNTIME];

    ["memcached"]
    /// The TCP port for memcached's clients, on the addresses of `bind`; 0 for none.
    memcached_port: u16 = 0, "memcached-port" => PORT, [UNLISTED | APPLIED_BY_RUNTIME];
    /// The TLS port for memcached's clients, with the `tls-…` directives of `tls-port`; 0 for none.
    memcached_tls_port: u16 = 0, "memcached-tls-port" => PORT, [UNLISTED | APPLIED_BY_RUNTIME];
    /// The UDP port for memcached's clients; 0 for none. Senders can be forged, so keep it off the internet.
    memcached_udp_port: u16 = 0, "memcached-udp-port" => PORT, [UNLISTED | APPLIED_BY_RUNTIME];
    /// Further listeners that do not follow `bind`. Each is `host:port` or `tls:host:port`; spaces or commas separate them.
    memcached_listen: String = text(""), "memcached-listen" => MAY_BE_EMPTY, [UNLISTED | IMMUTABLE];
    /// Which of memcached's protocols clients may speak. With `auto`, the first byte of a connection decides.
    memcached_protocol: MemcachedProtocol = MemcachedProtocol::Auto, "memcached-protocol", [UNLISTED];
    /// Whether memcached's clients may list the items.
    memcached_dump: bool = true, "memcached-dump", [UNLISTED];
    /// Whether memcached's clients have the command `shutdown`.
    memcached_shutdown: bool = false, "memcached-shutdown", [UNLISTED];
    /// The path of a Unix socket for memcached's clients, with the mode `unixsocketperm`; empty for none.
    memcached_unixsocket: String = text(""), "memcached-unixsocket", [UNLISTED | IMMUTABLE];
    /// The largest value that memcached's clients may store.
    memcached_max_item_size: u64 = MEGABYTE as u64, "memcached-max-item-size" => Rule::memory(1024, 512 << 20), [UNLISTED];

    ["Clients"]
    /// The most clients that may be connected at once. Further ones get an error and are disconnected.
    maxclients: u32 = 10000, "maxclients" => Rule::range(1, u32::MAX as i128), [APPLIED_BY_RUNTIME];
    // A percentage is stored as a negative number.
    /// The most memory that all clients may use together; beyond it, those that use most are disconnected. A percentage is
    /// of `maxmemory`. 0 for no limit.
    maxmemory_clients: i64 = 0, "maxmemory-clients"
        => Rule::range(-100, LONG_MAX).with_unit(Unit::MemoryOrPercent);
    /// A client is disconnected when more than this of its requests is waiting to be executed.
    client_query_buffer_limit: u64 = 1 << 30, "client-query-buffer-limit" => Rule::memory(MEGABYTE, LONG_MAX);
    /// `class hard soft seconds`, for the classes `normal`, `replica` and `pubsub`. A client is disconnected when its
    /// unsent output reaches the hard limit, or stays above the soft limit for that many seconds. 0 for no limit.
    client_output_buffer_limit: OutputLimits = OutputLimits::default(), "client-output-buffer-limit", [MULTI];
    /// The longest argument of a command, and so the longest string.
    proto_max_bulk_len: u64 = 512 << 20, "proto-max-bulk-len" => Rule::memory(MEGABYTE, LONG_MAX);
    /// How many keys are remembered for client-side caching. Beyond that, some are invalidated although they have not
    /// changed. 0 for no limit.
    tracking_table_max_keys: u64 = 1_000_000, "tracking-table-max-keys" => LONG;
    /// How many plain connections a listener accepts in one turn of the event loop.
    max_new_connections_per_cycle: u32 = 10, "max-new-connections-per-cycle" => Rule::range(1, 1000);
    /// How many TLS connections a listener accepts in one turn of the event loop.
    max_new_tls_connections_per_cycle: u32 = 1, "max-new-tls-connections-per-cycle" => Rule::range(1, 1000);

    ["Security"]
    /// The password of the user `default`; empty for none.
    requirepass: Vec<u8> = vec![], "requirepass", [SENSITIVE];
    /// A file that defines the users. It is read at the start and by `ACL LOAD`, and written by `ACL SAVE`.
    aclfile: String = text(""), "aclfile" => MAY_BE_EMPTY, [IMMUTABLE];
    /// How many entries `ACL LOG` keeps.
    acllog_max_len: u64 = 128, "acllog-max-len" => LONG;
    /// Whether a new user may use all channels, or none.
    acl_pubsub_default: AclPubsubDefault = AclPubsubDefault::ResetChannels, "acl-pubsub-default";
    sanitize_dump_payload: SanitizeDumpPayload = SanitizeDumpPayload::No, "sanitize-dump-payload";
    /// Whether the log and crash reports have `*redacted*` for keys, values, arguments, the text of errors, and the names
    /// of clients and users. What `redis.log` and `DEBUG` are told to log stays, and so do recordings.
    hide_user_data_from_log: bool = false, "hide-user-data-from-log";

    ["Memory"]
    /// The memory limit, at which `maxmemory-policy` applies; 0 for no limit. `75%` is that share of the container's or the
    /// machine's memory.
    maxmemory: u64 = 0, "maxmemory" => Rule::memory(0, ULONG_MAX);
    /// Which keys are evicted at the limit. `volatile-…` evicts only keys with a time to live. With `noeviction`, or when
    /// no key qualifies, commands that need memory get `OOM`. For a cache, take `allkeys-adaptive`.
    maxmemory_policy: MaxmemoryPolicy = MaxmemoryPolicy::NoEviction, "maxmemory-policy";
    /// For a server that is being filled from another one: leaves the expiry of keys to that server. A write of a client
    /// without `CLIENT IMPORT-SOURCE` still deletes the expired keys that it meets.
    import_mode: bool = false, "import-mode", [HIDDEN];
    /// How many keys are sampled to choose one to evict. More are more exact, and cost more CPU time.
    maxmemory_samples: u32 = 5, "maxmemory-samples" => Rule::range(1, 64);
    /// How much a command evicts before it runs. The rest is evicted between commands; with 100, nothing is left for then.
    maxmemory_eviction_tenacity: u32 = 10, "maxmemory-eviction-tenacity" => Rule::range(0, 100);
    /// How slowly the access counter of the LFU policies grows. A higher factor tells more frequent keys apart.
    lfu_log_factor: u32 = 10, "lfu-log-factor" => COUNT;
    /// Minutes without an access after which that counter falls by one; 0 for never.
    lfu_decay_time: u32 = 1, "lfu-decay-time" => COUNT;
    active_expire_effort: u32 = 1, "active-expire-effort" => Rule::range(1, 10);
    /// The size of the first step of a long command, after which other clients are served. With 0, commands are never
    /// interrupted.
    long_command_step: u32 = 8192, "long-command-step" => Rule::range(0, 1 << 30), [UNLISTED];
    /// Microseconds for which the event loop may sleep so that the pipelines of many clients are read together. 50 or less
    /// turns this off.
    pipeline_gather_us: u32 = 100, "pipeline-gather-us" => Rule::range(0, 1000), [UNLISTED];
    /// Whether an eviction reaches replicas and the append-only file as `UNLINK` instead of `DEL`.
    lazyfree_lazy_eviction: bool = false, "lazyfree-lazy-eviction";
    /// Whether an expiry reaches replicas and the append-only file as `UNLINK` instead of `DEL`.
    lazyfree_lazy_expire: bool = false, "lazyfree-lazy-expire";
    /// Whether a deletion that is a side effect of a command, such as `SPOP`, reaches replicas and the append-only file as
    /// `UNLINK` instead of `DEL`.
    lazyfree_lazy_server_del: bool = false, "lazyfree-lazy-server-del";
    lazyfree_lazy_user_del: bool = false, "lazyfree-lazy-user-del";
    lazyfree_lazy_user_flush: bool = false, "lazyfree-lazy-user-flush";
    key_memory_histograms: bool = false, "key-memory-histograms";
    activerehashing: bool = true, "activerehashing";
    /// Whether strings and JSON documents that are not in use are compressed in memory.
    value_compression: bool = false, "value-compression", [UNLISTED];
    /// Seconds for which a value must not have been used before it is compressed, unless `maxmemory` is reached.
    value_compression_idle_time: u32 = 10, "value-compression-idle-time" => Rule::range(0, 86_400), [UNLISTED];
    /// Values with fewer bytes are not compressed.
    value_compression_min_size: u64 = 128, "value-compression-min-size" => Rule::memory(64, 256 << 10), [UNLISTED];
    /// Whether values are moved in the background so that free memory can go back to the system.
    activedefrag: bool = true, "activedefrag";
    /// The percentage of the main thread's time for defragmentation at `active-defrag-threshold-lower`.
    active_defrag_cycle_min: u32 = 1, "active-defrag-cycle-min" => Rule::range(1, 99);
    /// The longest step of defragmentation, in microseconds.
    active_defrag_cycle_us: u32 = 500, "active-defrag-cycle-us" => Rule::range(0, 100_000), [UNLISTED];
    /// The percentage of the main thread's time for defragmentation at `active-defrag-threshold-upper`. It takes more if the
    /// process would otherwise outgrow `maxmemory`.
    active_defrag_cycle_max: u32 = 25, "active-defrag-cycle-max" => Rule::range(1, 99);
    /// Defragmentation begins when this percentage of memory is wasted, and at least `active-defrag-ignore-bytes`.
    active_defrag_threshold_lower: u32 = 10, "active-defrag-threshold-lower" => Rule::range(0, 1000);
    /// The percentage of wasted memory at which defragmentation works hardest.
    active_defrag_threshold_upper: u32 = 100, "active-defrag-threshold-upper" => Rule::range(0, 1000);
    /// Less wasted memory than this is never defragmented.
    active_defrag_ignore_bytes: u64 = 10 << 20, "active-defrag-ignore-bytes" => Rule::memory(1, LONG_MAX);
    active_defrag_max_scan_fields: u64 = 1000, "active-defrag-max-scan-fields" => Rule::range(1, LONG_MAX);

    ["Encodings"]
    /// The most fields of a hash in the compact encoding.
    hash_max_listpack_entries: u64 = 512, "hash-max-listpack-entries" / "hash-max-ziplist-entries" => LONG;
    /// The longest field or value of a hash in the compact encoding.
    hash_max_listpack_value: u64 = 64, "hash-max-listpack-value" / "hash-max-ziplist-value" => MEMORY;
    /// The size of a list's nodes. A positive number counts elements; -1 to -5 mean 4, 8, 16, 32 and 64 kB.
    list_max_listpack_size: i32 = -2, "list-max-listpack-size" / "list-max-ziplist-size" => ANY_INT;
    /// How many nodes at each end of a list stay uncompressed. 0 compresses none.
    list_compress_depth: u32 = 0, "list-compress-depth" => COUNT;
    /// The most members of a set that is stored as an array of integers.
    set_max_intset_entries: u64 = 512, "set-max-intset-entries" => LONG;
    /// The most members of any other set in the compact encoding.
    set_max_listpack_entries: u64 = 128, "set-max-listpack-entries" => LONG;
    /// The longest member of such a set, in bytes.
    set_max_listpack_value: u64 = 64, "set-max-listpack-value" => LONG;
    /// The most members of a sorted set in the compact encoding.
    zset_max_listpack_entries: u64 = 128, "zset-max-listpack-entries" / "zset-max-ziplist-entries" => LONG;
    /// The longest member of a sorted set in the compact encoding.
    zset_max_listpack_value: u64 = 64, "zset-max-listpack-value" / "zset-max-ziplist-value" => MEMORY;
    /// The size beyond which a HyperLogLog changes from the sparse to the dense encoding.
    hll_sparse_max_bytes: u64 = 3000, "hll-sparse-max-bytes" => MEMORY;
    /// The largest node of a stream; 0 for no limit. Trimming with `~` removes whole nodes.
    stream_node_max_bytes: u64 = 4096, "stream-node-max-bytes" => MEMORY;
    /// The most entries in a node of a stream; 0 for no limit.
    stream_node_max_entries: u64 = 100, "stream-node-max-entries" => LONG;
    array_slice_size: u32 = 4096, "array-slice-size" => Rule::range(256, 65536);
    array_sparse_kmax: u32 = 10, "array-sparse-kmax" => Rule::range(0, 256);
    array_sparse_kmin: u32 = 5, "array-sparse-kmin" => Rule::range(0, 256);
    /// Seconds for which a stream remembers a message of an idempotent `XADD`, unless `XCFGSET` says otherwise.
    stream_idmp_duration: u64 = 100, "stream-idmp-duration" => Rule::range(1, 86_400);
    /// How many such messages it remembers for each producer, unless `XCFGSET` says otherwise.
    stream_idmp_maxsize: u64 = 100, "stream-idmp-maxsize" => Rule::range(1, 10_000);

    ["JSON"]
    /// The most memory that one document may use; 0 for no limit.
    json_max_document_size: u64 = 0, "json.max-document-size" => MEMORY, [UNLISTED];
    /// A document must have fewer levels of nesting than this. Above 256 it has no effect.
    json_max_path_limit: u32 = 128, "json.max-path-limit" => COUNT, [UNLISTED];

    ["Bloom and cuckoo filters"]
    /// The rate of false positives of a Bloom filter that is created without one; between 0 and 1.
    bf_error_rate: ErrorRate = ErrorRate(0.01), "bf-error-rate";
    /// The capacity of a Bloom filter that is created without one.
    bf_initial_size: u64 = 100, "bf-initial-size" => Rule::range(1, 1 << 30);
    /// How many times larger each further part of a full Bloom filter is, unless its command says. With 0 it does not grow.
    bf_expansion_factor: u32 = 2, "bf-expansion-factor" => Rule::range(0, 32768);
    /// The items in each bucket of a cuckoo filter, unless its command says.
    cf_bucket_size: u32 = 2, "cf-bucket-size" => Rule::range(1, 255);
    /// The capacity of a cuckoo filter that is created without one; at least two buckets.
    cf_initial_size: u64 = 1024, "cf-initial-size" => Rule::range(2, 1 << 30);
    /// How many items an insertion may displace before a cuckoo filter counts as full, unless its command says.
    cf_max_iterations: u32 = 20, "cf-max-iterations" => Rule::range(1, 65535);
    /// How many times larger each further part of a full cuckoo filter is, unless its command says. With 0 it does not
    /// grow.
    cf_expansion_factor: u32 = 1, "cf-expansion-factor" => Rule::range(0, 32768);
    /// A cuckoo filter with this many parts takes no more items.
    cf_max_expansions: u32 = 32, "cf-max-expansions" => Rule::range(1, 65536);

    ["Time series"]
    /// Rules of compaction for each series that a write creates, such as `avg:1m:1d;max:1h:30d`. A rule is
    /// `aggregator:bucket:retention[:alignment]`.
    ts_compaction_policy: CompactionPolicy = CompactionPolicy::default(), "ts-compaction-policy";
    /// Milliseconds for which a new series keeps its samples, unless it has `RETENTION`; 0 for ever.
    ts_retention_policy: u64 = 0, "ts-retention-policy" => LONG;
    /// What a new series does with a second sample for the same time, unless it has `DUPLICATE_POLICY`.
    ts_duplicate_policy: DuplicatePolicy = DuplicatePolicy::Block, "ts-duplicate-policy";
    /// The bytes in each chunk of a new series, unless it has `CHUNK_SIZE`; a multiple of 8.
    ts_chunk_size_bytes: u32 = 4096, "ts-chunk-size-bytes"
        => Rule::range(48, MEGABYTE).with_check(chunk_size);
    /// How a new series stores its samples, unless it has `ENCODING`.
    ts_encoding: SeriesEncoding = SeriesEncoding::Compressed, "ts-encoding";
    /// The first value of `IGNORE` for new series: a sample may be dropped if it comes within this many milliseconds of the
    /// last.
    ts_ignore_max_time_diff: u64 = 0, "ts-ignore-max-time-diff" => LONG;
    /// The second value of `IGNORE` for new series: such a sample is dropped if its value differs by at most this much.
    ts_ignore_max_val_diff: ValueDifference = ValueDifference(0.0), "ts-ignore-max-val-diff";
    ts_num_threads: u32 = 3, "ts-num-threads" => Rule::range(1, 16);
    ts_libmr_protocol: LibmrProtocol = LibmrProtocol::Internal, "ts-libmr-protocol", [IMMUTABLE | UNLISTED];

    ["Search"]
    /// Milliseconds after which a query without `TIMEOUT` fails; 0 for never.
    search_timeout: u64 = 0, "search-timeout" => LONG, [UNLISTED];
    /// The dialect of queries without `DIALECT`.
    search_default_dialect: u32 = 1, "search-default-dialect" => Rule::range(1, 4), [UNLISTED];
    /// The scorer of queries without `SCORER`.
    search_default_scorer: String = text("BM25STD"), "search-default-scorer" => Rule::NONE.with_check(scorer), [UNLISTED];
    /// What the scorer `BM25STD.TANH` divides a score by before it takes the hyperbolic tangent.
    search_bm25std_tanh_factor: u64 = 4, "search-bm25std-tanh-factor" => Rule::range(1, 10_000), [UNLISTED];
    search_min_prefix: u64 = 2, "search-min-prefix" => POSITIVE, [UNLISTED];
    search_max_prefix_expansions: u64 = 200, "search-max-prefix-expansions" => POSITIVE, [UNLISTED];
    /// The highest `LIMIT` of a search.
    search_max_search_results: u64 = 1_000_000, "search-max-search-results" => RESULTS, [UNLISTED];
    /// The most rows of an aggregation.
    search_max_aggregate_results: u64 = 1 << 31, "search-max-aggregate-results" => RESULTS, [UNLISTED];
    /// The most groups of a `GROUPBY`.
    search_max_aggregate_groups: u64 = 1_000_000, "search-max-aggregate-groups" => Rule::range(1, 1 << 26), [UNLISTED];
    /// Milliseconds for which a cursor lives without being read.
    search_cursor_max_idle: u64 = 300_000, "search-cursor-max-idle" => POSITIVE, [UNLISTED];
    /// How many cursors an index may have.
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

    ["Snapshots"]
    /// Pairs of `seconds changes`: a snapshot is saved when that much time has passed and at least that many changes were
    /// made. `""` turns this off.
    save: SavePoints = SavePoints::default(), "save", [MULTI];
    /// The name of the snapshot in `dir`.
    dbfilename: String = text("dump.rdb"), "dbfilename" => MAY_BE_EMPTY.with_check(checks::dbfilename), [PROTECTED];
    /// Whether snapshots get a checksum, which is verified when they are loaded.
    rdbchecksum: bool = true, "rdbchecksum", [IMMUTABLE];
    /// Whether strings in snapshots are compressed.
    rdbcompression: bool = true, "rdbcompression";
    /// Which server can read hashes with expiring fields in snapshots and `DUMP` payloads: Redis (from 7.4) or Valkey (from
    /// 9.0).
    rdb_compatibility: RdbCompatibility = RdbCompatibility::Redis, "rdb-compatibility", [HIDDEN];
    /// With `relaxed`, a snapshot of an unknown version is loaded as long as it has only known types.
    rdb_version_check: VersionCheck = VersionCheck::Strict, "rdb-version-check", [UNLISTED];
    /// Whether a snapshot that was written only for a replica is deleted afterwards. It applies without save points and
    /// append-only file.
    rdb_del_sync_files: bool = false, "rdb-del-sync-files";
    /// Whether a snapshot is synced piece by piece while it is written, instead of all at the end.
    rdb_save_incremental_fsync: bool = true, "rdb-save-incremental-fsync";
    /// Whether writes get `MISCONF` while there are save points and the last snapshot has failed.
    stop_writes_on_bgsave_error: bool = true, "stop-writes-on-bgsave-error";
    /// For tests: microseconds to wait after each key that is saved. A negative number is keys per microsecond.
    rdb_key_save_delay: i32 = 0, "rdb-key-save-delay" => ANY_INT, [HIDDEN];
    /// For tests: the same for each key that is loaded.
    key_load_delay: i32 = 0, "key-load-delay" => ANY_INT, [HIDDEN];
    /// A server with less than this many bytes to load lets its first clients wait, instead of answering `LOADING`.
    loading_process_events_interval_bytes: u64 = 512 << 10, "loading-process-events-interval-bytes"
        => Rule::range(1024, INT_MAX), [HIDDEN];

    ["Append-only file"]
    /// Whether every write is logged in the append-only file, which is loaded at the next start. It is `yes` if the
    /// configuration has neither `appendonly` nor `save`.
    appendonly: bool = false, "appendonly", [APPLIED_BY_RUNTIME];
    /// When that file is synced to disk: before each reply, about once a second, or when the kernel decides.
    appendfsync: AppendFsync = AppendFsync::EverySec, "appendfsync";
    /// The name with which the names of the append-only file's parts begin.
    appendfilename: String = text("appendonly.aof"), "appendfilename"
        => MAY_BE_EMPTY.with_check(checks::appendfilename), [IMMUTABLE];
    /// The directory of those parts, in `dir`.
    appenddirname: String = text("appendonlydir"), "appenddirname"
        => MAY_BE_EMPTY.with_check(checks::appenddirname), [IMMUTABLE];
    /// Whether syncs of the append-only file are left out while a snapshot or a rewrite runs. A power failure then loses
    /// more.
    no_appendfsync_on_rewrite: bool = false, "no-appendfsync-on-rewrite";
    /// The file is rewritten when it has grown by this percentage since the last rewrite; 0 for never.
    auto_aof_rewrite_percentage: u32 = 100, "auto-aof-rewrite-percentage" => COUNT;
    /// A smaller file is not rewritten automatically.
    auto_aof_rewrite_min_size: u64 = 64 << 20, "auto-aof-rewrite-min-size" => MEMORY;
    /// Whether a file that ends in the middle of a command is cut off there and loaded. With `no` the server does not
    /// start.
    aof_load_truncated: bool = true, "aof-load-truncated";
    /// A damaged end of the file of up to this many bytes is cut off at the start; 0 for none.
    aof_load_corrupt_tail_max_size: u64 = 0, "aof-load-corrupt-tail-max-size" => LONG;
    /// Whether a rewrite stores the data as a snapshot, instead of as commands.
    aof_use_rdb_preamble: bool = true, "aof-use-rdb-preamble";
    /// Whether the file has timestamps, by which it can be cut back to an earlier moment.
    aof_timestamp_enabled: bool = false, "aof-timestamp-enabled";
    /// Whether a rewrite is synced piece by piece while it is written, instead of all at the end.
    aof_rewrite_incremental_fsync: bool = true, "aof-rewrite-incremental-fsync";
    /// For tests: keeps the parts that a rewrite has replaced.
    aof_disable_auto_gc: bool = false, "aof-disable-auto-gc", [HIDDEN];

    ["Replication"]
    /// `host port` of the primary that this server follows. At run time, use the command `REPLICAOF`.
    replicaof: ReplicaOf = ReplicaOf::default(), "replicaof" / "slaveof", [IMMUTABLE | MULTI];
    /// The password with which this server logs in to its primary, and to other members of its group or cluster.
    masterauth: Vec<u8> = vec![], "masterauth" / "primaryauth", [SENSITIVE | UNLISTED_ALIAS];
    /// The user for that; empty for `default`.
    masteruser: Vec<u8> = vec![], "masteruser" / "primaryuser", [SENSITIVE | UNLISTED_ALIAS];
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
    /// It begins without further delay once this many replicas wait; 0 always waits.
    repl_diskless_sync_max_replicas: u32 = 0, "repl-diskless-sync-max-replicas" => COUNT;
    /// With `flush-before-load`, a replica frees its old data before it loads its primary's. With `swapdb` it keeps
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

    ["Cluster"]
    /// Whether the server is a node of a cluster.
    cluster_enabled: bool = false, "cluster-enabled", [IMMUTABLE];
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
    /// Whether this replica stays out of automatic failovers. `CLUSTER FAILOVER` still promotes it.
    cluster_replica_no_failover: bool = false, "cluster-replica-no-failover" / "cluster-slave-no-failover";
    /// A replica moves to a primary without replicas only if its own primary keeps this many others.
    cluster_migration_barrier: u32 = 1, "cluster-migration-barrier" => COUNT;
    /// Whether nodes change their shard by themselves: spare replicas, and a shard that has lost its last slot.
    cluster_allow_replica_migration: bool = true, "cluster-allow-replica-migration";
    /// Whether the whole cluster stops serving while any slot has no working owner.
    cluster_require_full_coverage: bool = true, "cluster-require-full-coverage";
    /// Whether a node refuses to start without `tls-cluster yes`.
    cluster_require_tls: bool = false, "cluster-require-tls", [IMMUTABLE | UNLISTED];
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

    ["Logs of commands, latency and notifications"]
    /// Commands that take at least this many microseconds enter `SLOWLOG`; -1 turns it off.
    slowlog_log_slower_than: i64 = 10000, "slowlog-log-slower-than" / "commandlog-execution-slower-than"
        => Rule::range(-1, LONG_MAX), [UNLISTED_ALIAS];
    /// How many entries `SLOWLOG` keeps.
    slowlog_max_len: u64 = 128, "slowlog-max-len" / "commandlog-slow-execution-max-len" => LONG, [UNLISTED_ALIAS];
    /// How many words of a command an entry keeps.
    slowlog_entry_max_argc: u32 = 32, "slowlog-entry-max-argc" => Rule::range(2, INT_MAX);
    /// How many bytes of a word an entry keeps.
    slowlog_entry_max_string_len: u64 = 128, "slowlog-entry-max-string-len" => Rule::range(1, LONG_MAX);
    /// Requests of more bytes than this enter `COMMANDLOG`; -1 turns it off.
    commandlog_request_larger_than: i64 = MEGABYTE as i64, "commandlog-request-larger-than"
        => Rule::range(-1, LONG_MAX), [UNLISTED];
    /// How many large requests `COMMANDLOG` keeps.
    commandlog_large_request_max_len: u64 = 128, "commandlog-large-request-max-len" => LONG, [UNLISTED];
    /// Commands with a reply of more bytes than this enter `COMMANDLOG`; -1 turns it off.
    commandlog_reply_larger_than: i64 = MEGABYTE as i64, "commandlog-reply-larger-than"
        => Rule::range(-1, LONG_MAX), [UNLISTED];
    /// How many large replies `COMMANDLOG` keeps.
    commandlog_large_reply_max_len: u64 = 128, "commandlog-large-reply-max-len" => LONG, [UNLISTED];
    /// Events that take at least this many milliseconds are kept for `LATENCY`; 0 turns it off.
    latency_monitor_threshold: u64 = 0, "latency-monitor-threshold" => LONG;
    /// Whether each command has a histogram of its durations, for `LATENCY HISTOGRAM` and `INFO latencystats`.
    latency_tracking: bool = true, "latency-tracking";
    /// The percentiles that `INFO latencystats` and the metrics show.
    latency_tracking_info_percentiles: Percentiles = Percentiles(vec![50.0, 99.0, 99.9]),
        "latency-tracking-info-percentiles", [MULTI];
    /// Letters that choose the keyspace notifications. Channels: `K` by key, `E` by event, `S`, `T`, `I` and `V` with the
    /// fields of hashes. Events: `g` generic, `$` string, `l` list, `s` set, `h` hash, `z` sorted set, `t` stream, `a`
    /// array, `d` other types, `x` expired, `e` evicted, `A` all of these; `m` missed, `n` new, `o` overwritten, `c`
    /// changed type.
    notify_keyspace_events: NotifyEvents = NotifyEvents::default(), "notify-keyspace-events";

    ["Scripts and shutdown"]
    lua_enable_deprecated_api: bool = false, "lua-enable-deprecated-api", [IMMUTABLE | HIDDEN];
    /// Milliseconds for which a script may run before other clients get `BUSY`, and `SCRIPT KILL` can end it.
    busy_reply_threshold: u64 = 5000, "busy-reply-threshold" / "lua-time-limit" => LONG;
    /// Seconds for which a shutdown waits for replicas to catch up.
    shutdown_timeout: u32 = 10, "shutdown-timeout" => COUNT;
    /// The options of `SHUTDOWN` that SIGINT uses: `default`, or some of `save`, `nosave`, `now`, `force`, `safe` and
    /// `failover`.
    shutdown_on_sigint: ShutdownFlags = ShutdownFlags::default(), "shutdown-on-sigint", [MULTI];
    /// The options of `SHUTDOWN` that SIGTERM uses, as for `shutdown-on-sigint`.
    shutdown_on_sigterm: ShutdownFlags = ShutdownFlags::default(), "shutdown-on-sigterm", [MULTI];
}
