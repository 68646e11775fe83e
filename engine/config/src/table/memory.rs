//! The memory limit, compression and defragmentation: rows of the table of directives.

subject! {
    ["Memory"]
    /// The memory limit, at which `maxmemory-policy` applies; 0 for no limit. `75%` is that share of the container's or the
    /// machine's memory.
    maxmemory, "maxmemory" => Rule::memory(0, ULONG_MAX);
    /// Which keys are evicted at the limit. `volatile-…` evicts only keys with a time to live, and `…-lrm` those changed longest ago. With `noeviction`, or when
    /// no key qualifies, commands that need memory get `OOM`. For a cache, take `allkeys-adaptive`.
    maxmemory_policy, "maxmemory-policy";
    /// For a server that is being filled from another one: leaves the expiry of keys to that server. A write of a client
    /// without `CLIENT IMPORT-SOURCE` still deletes the expired keys that it meets.
    import_mode, "import-mode", [HIDDEN];
    /// How many keys are sampled to choose one to evict. More are more exact, and cost more CPU time.
    maxmemory_samples, "maxmemory-samples" => Rule::range(1, 64);
    /// How much a command evicts before it runs. The rest is evicted between commands; with 100, nothing is left for then.
    maxmemory_eviction_tenacity: u32 = 10, "maxmemory-eviction-tenacity" => Rule::range(0, 100);
    /// How slowly the access counter of the LFU policies grows. A higher factor tells more frequent keys apart.
    lfu_log_factor, "lfu-log-factor" => COUNT;
    /// Minutes without an access after which that counter falls by one; 0 for never.
    lfu_decay_time, "lfu-decay-time" => COUNT;
    active_expire_effort: u32 = 1, "active-expire-effort" => Rule::range(1, 10);
    /// The size of the first step of a long command, after which other clients are served. With 0, commands are never
    /// interrupted.
    long_command_step, "long-command-step" => Rule::range(0, 1 << 30), [UNLISTED];
    /// Microseconds for which the event loop may sleep so that the pipelines of many clients are read together. 50 or less
    /// turns this off.
    pipeline_gather_us: u32 = 100, "pipeline-gather-us" => Rule::range(0, 1000), [UNLISTED];
    /// Whether an eviction reaches replicas and the append-only file as `UNLINK` instead of `DEL`.
    lazyfree_lazy_eviction, "lazyfree-lazy-eviction";
    /// Whether an expiry reaches replicas and the append-only file as `UNLINK` instead of `DEL`.
    lazyfree_lazy_expire, "lazyfree-lazy-expire";
    /// Whether a deletion that is a side effect of a command, such as `SPOP`, reaches replicas and the append-only file as
    /// `UNLINK` instead of `DEL`.
    lazyfree_lazy_server_del, "lazyfree-lazy-server-del";
    lazyfree_lazy_user_del, "lazyfree-lazy-user-del";
    lazyfree_lazy_user_flush: bool = false, "lazyfree-lazy-user-flush";
    key_memory_histograms: bool = false, "key-memory-histograms";
    activerehashing: bool = true, "activerehashing";
    /// Whether strings and JSON documents that are not in use are compressed in memory.
    value_compression, "value-compression", [UNLISTED];
    /// Seconds for which a value must not have been used before it is compressed, unless `maxmemory` is reached.
    value_compression_idle_time, "value-compression-idle-time" => Rule::range(0, 86_400), [UNLISTED];
    /// Values with fewer bytes are not compressed.
    value_compression_min_size, "value-compression-min-size" => Rule::memory(64, 256 << 10), [UNLISTED];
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
}
