//! Deletes expired hash fields.

use alloc::vec::Vec;

use super::server_state::Parts;
use crate::changes::Cause;
use crate::config::NotifyEvents;
use crate::data::keyspace::Keyspace;
use crate::face::Now;
use crate::store::{Place, Signal};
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
    let is_deleted = parts.keyspace.write(Signal::ByServer, |store| {
        let is_empty = store.modify_collection(db, key, place, |hash: &mut Hash| {
            due = hash.take_due(now.unix_ms(), most);
            hash.is_empty()
        });
        if is_empty {
            store.delete(db, key, place);
        }
        is_empty
    });
    parts.keyspace.changes += due.len() as u64;
    let chosen = parts.config.notify_keyspace_events;
    let fields = &mut due.iter().map(|field| &field[..]);
    (parts.keyspace.events).note_fields(chosen, (db, key.bytes), "hexpired", fields);
    parts.stats.expired_fields += due.len() as u64;
    // Each is journalled separately: they need not be atomic.
    for field in &due {
        let Keyspace {
            effects, journal, ..
        } = &mut parts.keyspace;
        effects.by_server(journal, Cause::Expiry, db, &[b"HDEL", key.bytes, field]);
    }
    if is_deleted {
        parts.notify(NotifyEvents::GENERIC, db, "del", key.bytes);
    }
    due.len()
}
