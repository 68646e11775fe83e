//! The process and its log: rows of the table of directives.

subject! {
    ["General"]
    /// Whether the server detaches from its terminal and runs in the background.
    daemonize: bool = false, "daemonize", [IMMUTABLE];
    /// A file that holds the process id while the server runs.
    pidfile: String = text(""), "pidfile", [IMMUTABLE];
    /// The working directory, which holds snapshots, append-only files and `nodes.conf`; empty for the current one.
    dir: Dir = Dir::default(), "dir", [PROTECTED | DENY_LOADING | APPLIED_BY_RUNTIME | VOLATILE];
    /// The number of databases outside of cluster mode. Clients choose one with `SELECT`.
    databases, "databases" => Rule::range(1, INT_MAX), [IMMUTABLE];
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
    io_threads_client_types: String = text("all"), "io-threads-client-types", [IMMUTABLE | UNLISTED];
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
    config_rewrite_source_aware: bool = false, "config-rewrite-source-aware", [IMMUTABLE | HIDDEN];
    debug_context: String = text(""), "debug-context", [HIDDEN];
    enable_debug_assert: bool = false, "enable-debug-assert", [IMMUTABLE | HIDDEN];
    lazyexpire_nested_arbitrary_keys: bool = true, "lazyexpire-nested-arbitrary-keys", [HIDDEN];
}
