//! Deletes expired hash fields.

use alloc::vec::Vec;

use super::parts::Parts;
use crate::changes::Cause;
use crate::config::NotifyEvents;
use crate::data::keyspace::Keyspace;
use crate::face::Now;
use crate::store::Place;
use crate::value::hash::Hash;

/// Deletes up to `most` expired fields of a hash, and journals this; returns how many were deleted.
pub(crate) fn expire_fields(
    parts: &mut Parts,
    now: Now,
    db: usize,
    name: &[u8],
    place: Place,
    most: usize,
) -> usize {
    let key = parts.keyspace.store.hasher().key(name);
    let mut due = Vec::new();
    let left = parts.keyspace.store.modify(db, key, place, |object| {
        let hash = <Hash as crate::store::Collection>::of_mut(object)?;
        due = hash.take_due(now.unix_ms(), most);
        Some(hash.len())
    });
    parts.keyspace.watches.touch_by_server(db, key.bytes);
    parts.keyspace.changes += due.len() as u64;
    parts.notify(NotifyEvents::HASH, db, "hexpired", key.bytes);
    parts.stats.expired_fields += due.len() as u64;
    // Each is journalled separately: they need not be atomic.
    for field in &due {
        let Keyspace {
            effects, journal, ..
        } = &mut parts.keyspace;
        effects.by_server(journal, Cause::Expiry, db, &[b"HDEL", key.bytes, field]);
    }
    if left.flatten() == Some(0) {
        parts.keyspace.store.delete(db, key, place);
        parts.notify(NotifyEvents::GENERIC, db, "del", key.bytes);
    }
    due.len()
}
