//! The configured sizes up to which values keep their compact encodings.

use crate::config::DataConfig;
use crate::store::Store;
use crate::value::hash::Limits;
use crate::value::list as list_value;

/// Limits of a hash's compact encoding.
pub fn hash_limits(config: &DataConfig, store: &Store) -> Limits {
    Limits {
        max_entries: config.hash_max_listpack_entries as usize,
        max_value: config.hash_max_listpack_value as usize,
        hash_key: store.hasher().keys(),
    }
}

/// Limits of a sorted set's compact encoding.
pub(crate) fn zset_limits(config: &DataConfig, store: &Store) -> Limits {
    Limits {
        max_entries: config.zset_max_listpack_entries as usize,
        max_value: config.zset_max_listpack_value as usize,
        hash_key: store.hasher().keys(),
    }
}

/// Sizes of a list's nodes, and their compression.
pub(crate) fn list_limits(config: &DataConfig) -> list_value::Limits {
    let limits = list_value::Limits {
        fill: config.list_max_listpack_size,
        compress_depth: config.list_compress_depth as usize,
        plain_at: config.quicklist_packed_threshold as usize,
    };
    match limits.plain_at {
        0 => list_value::Limits {
            plain_at: limits.max_bytes() + 1,
            ..limits
        },
        _ => limits,
    }
}
