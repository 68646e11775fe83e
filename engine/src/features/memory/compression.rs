//! When the store [compresses values](crate::store::Store::compress_due): between commands, and before it evicts.

use super::evict::{Eviction, MemoryUse, SLACK};
use crate::config::Config;
use crate::face::Now;
use crate::store::Store;

/// Units of compression, of about a nanosecond: in place of one eviction, and for each byte that has to be freed.
const UNITS_PER_EVICTION: usize = 500;
const UNITS_PER_OWED_BYTE: usize = 32;

/// Compresses towards `limit`, for about as long as it takes to evict `most` keys and `owed` bytes. Returns whether that is
/// enough for now, so that nothing has to be evicted.
pub(crate) fn make_room(
    cx: &mut Eviction<'_>,
    now: Now,
    limit: u64,
    most: usize,
    owed: u64,
) -> bool {
    (cx.keyspace.store).prepare_compression(cx.config, now);
    let begun_at = MemoryUse!(cx).used();
    let mut units = (most.saturating_mul(UNITS_PER_EVICTION))
        .saturating_add((owed as usize).saturating_mul(UNITS_PER_OWED_BYTE));
    while let Some(work) = cx.keyspace.store.compress_for_room() {
        let used = MemoryUse!(cx).used();
        units = units.saturating_sub(work);
        if used <= limit || units == 0 {
            return used <= limit.saturating_add(limit / SLACK)
                || begun_at.saturating_sub(used) >= owed;
        }
    }
    false
}

/// Whether compression is on, or has left anything behind.
pub(crate) fn is_in_use(config: &Config, store: &Store) -> bool {
    config.value_compression || store.has_compression()
}

/// Does a step between commands; true if there may be more.
pub(crate) fn upkeep(cx: &mut Eviction<'_>, now: Now) -> bool {
    if !is_in_use(cx.config, &cx.keyspace.store) {
        return false;
    }
    let others = MemoryUse!(cx).used() - cx.keyspace.store.bytes() as u64;
    let ceiling = match cx.config.maxmemory {
        0 => usize::MAX,
        limit => cx.waste.budget(limit).saturating_sub(others) as usize,
    };
    let store = &mut cx.keyspace.store;
    store.prepare_compression(cx.config, now);
    store.compress_due(ceiling)
}
