//! The part of the configuration that the keyspace and the data types read.
//!
//! The table of directives is in `reprise-config`, on which they do not depend. So only a new field of [`DataConfig`]
//! compiles them again.

mod choices;
mod notify;

use alloc::string::String;
use alloc::vec::Vec;

pub use choices::{DuplicatePolicy, MaxmemoryPolicy, RdbCompatibility, SeriesEncoding};
pub use notify::NotifyEvents;

macro_rules! data_config {
    ($($(#[$doc:meta])* $field:ident: $ty:ty = $default:expr,)*) => {
        /// The values of the directives that commands on data read. The table of directives says what each means.
        #[derive(Clone, Debug, PartialEq)]
        pub struct DataConfig {
            $(#[doc = concat!("`", stringify!($field), "`.")] $(#[$doc])* pub $field: $ty,)*
        }

        impl Default for DataConfig {
            fn default() -> DataConfig {
                DataConfig { $($field: $default,)* }
            }
        }
    };
}

data_config! {
    databases: u32 = 16,
    memcached_max_item_size: u64 = 1 << 20,
    client_output_buffer_limit: OutputLimits = OutputLimits::default(),
    proto_max_bulk_len: u64 = 512 << 20,
    maxmemory: u64 = 0,
    maxmemory_policy: MaxmemoryPolicy = MaxmemoryPolicy::NoEviction,
    import_mode: bool = false,
    maxmemory_samples: u32 = 5,
    lfu_log_factor: u32 = 10,
    lfu_decay_time: u32 = 1,
    long_command_step: u32 = 8192,
    lazyfree_lazy_eviction: bool = false,
    lazyfree_lazy_expire: bool = false,
    lazyfree_lazy_server_del: bool = false,
    lazyfree_lazy_user_del: bool = false,
    value_compression: bool = false,
    value_compression_idle_time: u32 = 10,
    value_compression_min_size: u64 = 128,
    hash_max_listpack_entries: u64 = 512,
    hash_max_listpack_value: u64 = 64,
    list_max_listpack_size: i32 = -2,
    list_compress_depth: u32 = 0,
    set_max_intset_entries: u64 = 512,
    set_max_listpack_entries: u64 = 128,
    set_max_listpack_value: u64 = 64,
    zset_max_listpack_entries: u64 = 128,
    zset_max_listpack_value: u64 = 64,
    bitmap_default_roaring: bool = false,
    hll_sparse_max_bytes: u64 = 3000,
    stream_node_max_bytes: u64 = 4096,
    stream_node_max_entries: u64 = 100,
    array_slice_size: u32 = 4096,
    array_sparse_kmax: u32 = 10,
    stream_idmp_duration: u64 = 100,
    stream_idmp_maxsize: u64 = 100,
    json_auto_create_deep_paths: bool = false,
    json_max_document_size: u64 = 0,
    json_max_path_limit: u32 = 128,
    bf_error_rate: ErrorRate = ErrorRate(0.01),
    bf_initial_size: u64 = 100,
    bf_expansion_factor: u32 = 2,
    cf_bucket_size: u32 = 2,
    cf_initial_size: u64 = 1024,
    cf_max_iterations: u32 = 20,
    cf_expansion_factor: u32 = 1,
    cf_max_expansions: u32 = 32,
    ts_compaction_policy: CompactionPolicy = CompactionPolicy::default(),
    ts_retention_policy: u64 = 0,
    ts_duplicate_policy: DuplicatePolicy = DuplicatePolicy::Block,
    ts_chunk_size_bytes: u32 = 4096,
    ts_encoding: SeriesEncoding = SeriesEncoding::Compressed,
    ts_ignore_max_time_diff: u64 = 0,
    ts_ignore_max_val_diff: ValueDifference = ValueDifference(0.0),
    search_timeout: u64 = 0,
    search_default_dialect: u32 = 1,
    search_default_scorer: String = "BM25STD".into(),
    search_bm25std_tanh_factor: u64 = 4,
    search_max_search_results: u64 = 1_000_000,
    search_max_aggregate_results: u64 = 1 << 31,
    search_max_aggregate_groups: u64 = 1_000_000,
    search_cursor_max_idle: u64 = 300_000,
    search_index_cursor_limit: u64 = 128,
    rdbcompression: bool = true,
    rdb_compatibility: RdbCompatibility = RdbCompatibility::Redis,
    cluster_enabled: bool = false,
    notify_keyspace_events: NotifyEvents = NotifyEvents::default(),
    /// Whether RESTORE accepts payloads with wrong checksums (DEBUG SET-SKIP-CHECKSUM-VALIDATION).
    skip_checksums: bool = false,
    /// List elements of this many bytes or more get a node of their own. 0: only those too large for a listpack
    /// (DEBUG QUICKLIST-PACKED-THRESHOLD).
    quicklist_packed_threshold: u64 = 0,
}

impl DataConfig {
    /// Whether `maxmemory-policy` is `allkeys-adaptive` or `volatile-adaptive`.
    #[inline]
    pub fn evicts_adaptively(&self) -> bool {
        use MaxmemoryPolicy::{AllkeysAdaptive, VolatileAdaptive};
        matches!(self.maxmemory_policy, AllkeysAdaptive | VolatileAdaptive)
    }
}

/// Limits of the output buffer for one class of clients.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OutputLimit {
    /// At this many bytes the client is disconnected immediately; 0: no limit.
    pub hard_bytes: u64,
    /// At this many bytes for `soft_seconds` the client is disconnected; 0: no limit.
    pub soft_bytes: u64,
    /// Seconds without interruption above `soft_bytes`.
    pub soft_seconds: u64,
}

/// `client-output-buffer-limit`: the limits per client class.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OutputLimits {
    /// Ordinary clients.
    pub normal: OutputLimit,
    /// Replicas.
    pub replica: OutputLimit,
    /// Clients with a subscription to channels or patterns.
    pub pubsub: OutputLimit,
}

impl Default for OutputLimits {
    fn default() -> Self {
        let limit = |hard_mb: u64, soft_mb: u64| OutputLimit {
            hard_bytes: hard_mb << 20,
            soft_bytes: soft_mb << 20,
            soft_seconds: 60,
        };
        OutputLimits {
            normal: OutputLimit::default(),
            replica: limit(256, 64),
            pubsub: limit(32, 8),
        }
    }
}

/// `bf-error-rate`: above 0, and at most [`ErrorRate::MAX`].
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ErrorRate(pub f64);

impl ErrorRate {
    /// A higher rate counts as this one.
    pub const MAX: f64 = 0.25;
}

/// `ts-ignore-max-val-diff`: finite, and not negative.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ValueDifference(pub f64);

/// `ts-compaction-policy`: the rules of a series that a sample creates.
///
/// ```text
/// policy   := rule (';' rule)*
/// rule     := aggregator ':' bucket ':' retention [':' alignment]
/// duration := digits ('m' | 's' | 'M' | 'h' | 'd') | '0'
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CompactionPolicy(pub Vec<CompactionRule>);

/// A rule of a [`CompactionPolicy`]. Its durations fit an `i64`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompactionRule {
    /// The aggregator's name, in lower case.
    pub aggregator: &'static str,
    /// The length of a bucket, above 0.
    pub bucket_ms: u64,
    /// The retention of the target; 0 for ever.
    pub retention_ms: u64,
    /// A time at which a bucket begins.
    pub alignment_ms: u64,
}
