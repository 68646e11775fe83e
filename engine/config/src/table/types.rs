//! The data types: rows of the table of directives.

subject! {
    ["Encodings"]
    /// The most fields of a hash in the compact encoding.
    hash_max_listpack_entries, "hash-max-listpack-entries" / "hash-max-ziplist-entries" => LONG;
    /// The longest field or value of a hash in the compact encoding.
    hash_max_listpack_value, "hash-max-listpack-value" / "hash-max-ziplist-value" => MEMORY;
    hash_min_template_entries: u64 = 0, "hash-min-template-entries" => LONG, [UNLISTED];
    hash_max_template_entries: u64 = 0, "hash-max-template-entries" => LONG, [UNLISTED];
    hash_rdb_load_min_template_entries: u64 = 0, "hash-rdb-load-min-template-entries" => LONG, [UNLISTED];
    hash_rdb_load_max_template_entries: u64 = 0, "hash-rdb-load-max-template-entries" => LONG, [UNLISTED];
    hash_rdb_load_template_disassembly_threshold: u64 = 0, "hash-rdb-load-template-disassembly-threshold" => LONG, [UNLISTED];
    /// The size of a list's nodes. A positive number counts elements; -1 to -5 mean 4, 8, 16, 32 and 64 kB.
    list_max_listpack_size, "list-max-listpack-size" / "list-max-ziplist-size" => ANY_INT;
    /// How many nodes at each end of a list stay uncompressed. 0 compresses none.
    list_compress_depth, "list-compress-depth" => COUNT;
    /// The most members of a set that is stored as an array of integers.
    set_max_intset_entries, "set-max-intset-entries" => LONG;
    /// The most members of any other set in the compact encoding.
    set_max_listpack_entries, "set-max-listpack-entries" => LONG;
    /// The longest member of such a set, in bytes.
    set_max_listpack_value, "set-max-listpack-value" => LONG;
    /// The most members of a sorted set in the compact encoding.
    zset_max_listpack_entries, "zset-max-listpack-entries" / "zset-max-ziplist-entries" => LONG;
    /// The longest member of a sorted set in the compact encoding.
    zset_max_listpack_value, "zset-max-listpack-value" / "zset-max-ziplist-value" => MEMORY;
    /// The size beyond which a HyperLogLog changes from the sparse to the dense encoding.
    hll_sparse_max_bytes, "hll-sparse-max-bytes" => MEMORY;
    /// The largest node of a stream; 0 for no limit. Trimming with `~` removes whole nodes.
    stream_node_max_bytes, "stream-node-max-bytes" => MEMORY;
    /// The most entries in a node of a stream; 0 for no limit.
    stream_node_max_entries, "stream-node-max-entries" => LONG;
    array_slice_size, "array-slice-size" => Rule::range(256, 65536);
    array_sparse_kmax, "array-sparse-kmax" => Rule::range(0, 256);
    array_sparse_kmin: u32 = 5, "array-sparse-kmin" => Rule::range(0, 256);
    /// `SETBIT`, `BITFIELD` and `BITOP` make compressed values of the type `bitmap`, which only the commands on bits can read.
    bitmap_default_roaring, "bitmap-default-roaring", [UNLISTED];
    /// Seconds for which a stream remembers a message of an idempotent `XADD`, unless `XCFGSET` says otherwise.
    stream_idmp_duration, "stream-idmp-duration" => Rule::range(1, 86_400);
    /// How many such messages it remembers for each producer, unless `XCFGSET` says otherwise.
    stream_idmp_maxsize, "stream-idmp-maxsize" => Rule::range(1, 10_000);
    /// Whether `INFO streams` has histograms of consumer groups, their pending entries and their consumers. Each write to a stream
    /// then looks at all its groups.
    stream_stats: bool = false, "stream-stats", [UNLISTED];

    ["JSON"]
    /// Whether writes [create the objects](json.md#missing-paths) that their paths lack.
    json_auto_create_deep_paths, "json-auto-create-deep-paths", [UNLISTED];
    json_legacy_rdb_depth_limit: bool = false, "json-legacy-rdb-depth-limit", [UNLISTED];
    /// The most memory that one document may use; 0 for no limit.
    json_max_document_size, "json.max-document-size" => MEMORY, [UNLISTED];
    /// A document must have fewer levels of nesting than this. Above 256 it has no effect.
    json_max_path_limit, "json.max-path-limit" => COUNT, [UNLISTED];

    ["Bloom and cuckoo filters"]
    /// The rate of false positives of a Bloom filter that is created without one; between 0 and 1.
    bf_error_rate, "bf-error-rate";
    /// The capacity of a Bloom filter that is created without one.
    bf_initial_size, "bf-initial-size" => Rule::range(1, 1 << 30);
    /// How many times larger each further part of a full Bloom filter is, unless its command says. With 0 it does not grow.
    bf_expansion_factor, "bf-expansion-factor" => Rule::range(0, 32768);
    /// The items in each bucket of a cuckoo filter, unless its command says.
    cf_bucket_size, "cf-bucket-size" => Rule::range(1, 255);
    /// The capacity of a cuckoo filter that is created without one; at least two buckets.
    cf_initial_size, "cf-initial-size" => Rule::range(2, 1 << 30);
    /// How many items an insertion may displace before a cuckoo filter counts as full, unless its command says.
    cf_max_iterations, "cf-max-iterations" => Rule::range(1, 65535);
    /// How many times larger each further part of a full cuckoo filter is, unless its command says. With 0 it does not
    /// grow.
    cf_expansion_factor, "cf-expansion-factor" => Rule::range(0, 32768);
    /// A cuckoo filter with this many parts takes no more items.
    cf_max_expansions, "cf-max-expansions" => Rule::range(1, 65536);

    ["Time series"]
    /// Rules of compaction for each series that a write creates, such as `avg:1m:1d;max:1h:30d`. A rule is
    /// `aggregator:bucket:retention[:alignment]`.
    ts_compaction_policy, "ts-compaction-policy";
    /// Milliseconds for which a new series keeps its samples, unless it has `RETENTION`; 0 for ever.
    ts_retention_policy, "ts-retention-policy" => LONG;
    /// What a new series does with a second sample for the same time, unless it has `DUPLICATE_POLICY`.
    ts_duplicate_policy, "ts-duplicate-policy";
    /// The bytes in each chunk of a new series, unless it has `CHUNK_SIZE`; a multiple of 8.
    ts_chunk_size_bytes, "ts-chunk-size-bytes"
        => Rule::range(48, MEGABYTE).with_check(chunk_size);
    /// How a new series stores its samples, unless it has `ENCODING`.
    ts_encoding, "ts-encoding";
    /// The first value of `IGNORE` for new series: a sample may be dropped if it comes within this many milliseconds of the
    /// last.
    ts_ignore_max_time_diff, "ts-ignore-max-time-diff" => LONG;
    /// The second value of `IGNORE` for new series: such a sample is dropped if its value differs by at most this much.
    ts_ignore_max_val_diff, "ts-ignore-max-val-diff";
    ts_topology_events: bool = true, "ts-topology-events", [IMMUTABLE | UNLISTED];
    ts_num_threads: u32 = 3, "ts-num-threads" => Rule::range(1, 16);
    ts_libmr_protocol: LibmrProtocol = LibmrProtocol::Internal, "ts-libmr-protocol", [IMMUTABLE | UNLISTED];

    ["Search"]
    /// Milliseconds after which a query without `TIMEOUT` fails; 0 for never.
    search_timeout, "search-timeout" => LONG, [UNLISTED];
    /// The dialect of queries without `DIALECT`.
    search_default_dialect, "search-default-dialect" => Rule::range(1, 4), [UNLISTED];
    /// The scorer of queries without `SCORER`.
    search_default_scorer, "search-default-scorer" => Rule::NONE.with_check(scorer), [UNLISTED];
    /// What the scorer `BM25STD.TANH` divides a score by before it takes the hyperbolic tangent.
    search_bm25std_tanh_factor, "search-bm25std-tanh-factor" => Rule::range(1, 10_000), [UNLISTED];
    search_min_prefix: u64 = 2, "search-min-prefix" => POSITIVE, [UNLISTED];
    search_max_prefix_expansions: u64 = 200, "search-max-prefix-expansions" => POSITIVE, [UNLISTED];
    /// The highest `LIMIT` of a search.
    search_max_search_results, "search-max-search-results" => RESULTS, [UNLISTED];
    /// The most rows of an aggregation.
    search_max_aggregate_results, "search-max-aggregate-results" => RESULTS, [UNLISTED];
    /// The most groups of a `GROUPBY`.
    search_max_aggregate_groups, "search-max-aggregate-groups" => Rule::range(1, 1 << 26), [UNLISTED];
    /// Milliseconds for which a cursor lives without being read.
    search_cursor_max_idle, "search-cursor-max-idle" => POSITIVE, [UNLISTED];
    /// How many cursors an index may have.
    search_index_cursor_limit, "search-index-cursor-limit" => LONG, [UNLISTED];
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
}
