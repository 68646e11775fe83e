//! Snapshots and the append-only file: rows of the table of directives.

subject! {
    ["Snapshots"]
    /// Pairs of `seconds changes`: a snapshot is saved when that much time has passed and at least that many changes were
    /// made. `""` turns this off.
    save: SavePoints = SavePoints::default(), "save", [MULTI];
    /// The name of the snapshot in `dir`.
    dbfilename: String = text("dump.rdb"), "dbfilename" => MAY_BE_EMPTY.with_check(checks::dbfilename), [PROTECTED];
    /// Whether snapshots get a checksum, which is verified when they are loaded.
    rdbchecksum: bool = true, "rdbchecksum", [IMMUTABLE];
    /// Whether strings in snapshots are compressed. That is always done with LZF, which all servers read: Valkey's `lzf`, `lz4` and
    /// `zstd` count as `yes`.
    rdbcompression, "rdbcompression" => Rule::also_yes(&["lzf", "lz4", "zstd"]);
    /// Which server can read hashes with expiring fields in snapshots and `DUMP` payloads: Redis (from 7.4) or Valkey (from
    /// 9.0).
    rdb_compatibility, "rdb-compatibility", [HIDDEN];
    /// With `relaxed`, a snapshot of an unknown version is loaded even without a checksum.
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
    forkless_infrastructure_enabled: bool = false, "forkless-infrastructure-enabled", [IMMUTABLE | UNLISTED];
    forkless_policy: ForklessPolicy = ForklessPolicy::RequireFork, "forkless-policy", [UNLISTED];
    /// The folder in `dir` to which `BACKUP` writes.
    backupdirname: String = text("backupdir"), "backupdirname"
        => MAY_BE_EMPTY.with_check(checks::backupdirname), [IMMUTABLE | UNLISTED];
    /// `rdb:` and the absolute path of a snapshot, or `aof:` and that of a manifest or a single log. It is loaded at every start
    /// instead of the server's own files, and its data replaces theirs: remove the directive afterwards.
    preload_file: String = text(""), "preload-file" => MAY_BE_EMPTY.with_check(checks::preload_file), [IMMUTABLE | UNLISTED];
    /// Seconds after which a sealed backup is deleted; 0 for never.
    backup_sealed_ttl: u64 = 0, "backup-sealed-ttl" => LONG, [UNLISTED];

    ["Append-only file"]
    /// Whether every write is logged in the append-only file, which is loaded at the next start. It is `yes` if the
    /// configuration has neither `appendonly` nor `save`.
    appendonly: bool = false, "appendonly", [APPLIED_BY_RUNTIME];
    /// When the append-only file is synced to disk: before each reply, about once a second, or when the kernel decides.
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
}
