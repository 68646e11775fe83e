//! Clients' limits, and users: rows of the table of directives.

subject! {
    ["Clients"]
    /// The most clients that may be connected at once. Further ones get an error and are disconnected.
    maxclients: u32 = 10000, "maxclients" => Rule::range(1, u32::MAX as i128), [APPLIED_BY_RUNTIME];
    /// How many of the last places under `maxclients` are only for clients from `priority-subnets`, if that is set.
    maxclients_reserved: u32 = 0, "maxclients-reserved" => Rule::range(0, u32::MAX as i128), [UNLISTED];
    /// The addresses and networks whose clients may use `maxclients-reserved`.
    priority_subnets: Networks = Networks::default(), "priority-subnets", [MULTI | UNLISTED];
    min_io_threads_avoid_copy_reply: u32 = 7, "min-io-threads-avoid-copy-reply" => COUNT, [HIDDEN];
    min_string_size_avoid_copy_reply: u32 = 16_384, "min-string-size-avoid-copy-reply" => COUNT, [HIDDEN];
    min_string_size_avoid_copy_reply_threaded: u32 = 65_536, "min-string-size-avoid-copy-reply-threaded" => COUNT, [HIDDEN];
    priority_preemptive_poll_interval_us: u32 = 2000, "priority-preemptive-poll-interval-us" => COUNT, [UNLISTED];
    // A percentage is stored as a negative number.
    /// The most memory that all clients may use together; beyond it, those that use most are disconnected. A percentage is
    /// of `maxmemory`. 0 for no limit.
    maxmemory_clients: i64 = 0, "maxmemory-clients"
        => Rule::range(-100, LONG_MAX).with_unit(Unit::MemoryOrPercent);
    /// A client is disconnected when more than this of its requests is waiting to be executed.
    client_query_buffer_limit: u64 = 1 << 30, "client-query-buffer-limit" => Rule::memory(MEGABYTE, LONG_MAX);
    /// `class hard soft seconds`, for the classes `normal`, `replica` and `pubsub`. A client is disconnected when its
    /// unsent output reaches the hard limit, or stays above the soft limit for that many seconds. 0 for no limit.
    client_output_buffer_limit, "client-output-buffer-limit", [MULTI];
    /// The longest argument of a command, and so the longest string.
    proto_max_bulk_len, "proto-max-bulk-len" => Rule::memory(MEGABYTE, LONG_MAX);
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
}
