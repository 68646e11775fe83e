//! When the store [compresses values](crate::store::Store::compress_due): between commands, and before it evicts.

use super::evict::{SLACK, used};
use crate::executor::server_state::ServerState;
use crate::face::Now;

/// Units of compression, of about a nanosecond: in place of one eviction, and for each byte that has to be freed.
const UNITS_PER_EVICTION: usize = 500;
const UNITS_PER_OWED_BYTE: usize = 32;

/// Compresses towards `limit`, for about as long as it takes to evict `most` keys and `owed` bytes. Returns whether that is
/// enough for now, so that nothing has to be evicted.
pub(crate) fn make_room(
    state: &mut ServerState,
    now: Now,
    limit: u64,
    most: usize,
    owed: u64,
) -> bool {
    (state.keyspace.store).prepare_compression(&state.config, now);
    let begun_at = used(state);
    let mut units = (most.saturating_mul(UNITS_PER_EVICTION))
        .saturating_add((owed as usize).saturating_mul(UNITS_PER_OWED_BYTE));
    while let Some(work) = state.keyspace.store.compress_for_room() {
        let used = used(state);
        units = units.saturating_sub(work);
        if used <= limit || units == 0 {
            return used <= limit.saturating_add(limit / SLACK)
                || begun_at.saturating_sub(used) >= owed;
        }
    }
    false
}

/// Whether compression is on, or has left anything behind.
pub(crate) fn is_in_use(state: &ServerState) -> bool {
    state.config.value_compression || state.keyspace.store.has_compression()
}

/// Does a step between commands; true if there may be more.
pub(crate) fn upkeep(state: &mut ServerState, now: Now) -> bool {
    if !is_in_use(state) {
        return false;
    }
    let others = used(state) - state.keyspace.store.bytes() as u64;
    let ceiling = match state.config.maxmemory {
        0 => usize::MAX,
        limit => state.waste.budget(limit).saturating_sub(others) as usize,
    };
    let store = &mut state.keyspace.store;
    store.prepare_compression(&state.config, now);
    store.compress_due(ceiling)
}
