//! Logs of commands, notifications, scripts and shutdown: rows of the table of directives.

subject! {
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
    /// array, `b` bitmap, `d` other types, `x` expired, `e` evicted, `A` all of these; `m` missed, `n` new, `o` overwritten, `c`
    /// changed type.
    notify_keyspace_events, "notify-keyspace-events";
    off_cpu_tracking: bool = true, "off-cpu-tracking", [UNLISTED];
    /// If above 0, `HOTKEYS GET` needs no `HOTKEYS START`: it lists this many of the keys that were used most often in the last
    /// complete window, as Valkey does.
    hotkeys_top_k: u32 = 0, "hotkeys-top-k" => Rule::range(0, 1000), [UNLISTED];
    /// The percentage of commands that are counted for `hotkeys-top-k`.
    hotkeys_sampling_percentage: u32 = 1, "hotkeys-sampling-percentage" => Rule::range(1, 100), [UNLISTED];
    /// The length of a window of `hotkeys-top-k`, in seconds.
    hotkeys_window_seconds: u32 = 1, "hotkeys-window-seconds" => Rule::range(1, 300), [UNLISTED];

    ["Scripts and shutdown"]
    lua_enable_deprecated_api: bool = false, "lua-enable-deprecated-api" / "lua-enable-insecure-api", [IMMUTABLE | HIDDEN];
    /// Milliseconds for which a script may run before other clients get `BUSY`, and `SCRIPT KILL` can end it.
    busy_reply_threshold: u64 = 5000, "busy-reply-threshold" / "lua-time-limit" => LONG;
    /// The most that cached scripts may take, as a size or a share of `maxmemory`; 0 for no limit. A new script from `EVAL`
    /// evicts the least recently used ones beyond it, but none from `SCRIPT LOAD`.
    maxmemory_scripts: i64 = 0, "maxmemory-scripts" => Rule::range(-100, LONG_MAX).with_unit(Unit::MemoryOrPercent), [UNLISTED];
    /// Seconds for which a shutdown waits for replicas to catch up.
    shutdown_timeout: u32 = 10, "shutdown-timeout" => COUNT;
    /// The options of `SHUTDOWN` that SIGINT uses: `default`, or some of `save`, `nosave`, `now`, `force`, `safe` and
    /// `failover`.
    shutdown_on_sigint: ShutdownFlags = ShutdownFlags::default(), "shutdown-on-sigint", [MULTI];
    /// The options of `SHUTDOWN` that SIGTERM uses, as for `shutdown-on-sigint`.
    shutdown_on_sigterm: ShutdownFlags = ShutdownFlags::default(), "shutdown-on-sigterm", [MULTI];
}
