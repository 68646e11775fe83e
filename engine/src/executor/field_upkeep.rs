//! Deletes expired hash fields.

use alloc::vec::Vec;

use super::server_state::ServerState;
use crate::changes::Cause;
use crate::config::NotifyEvents;
use crate::data::keyspace::Keyspace;
use crate::face::Now;
use crate::store::{Place, Signal};
use crate::value::hash::Hash;

/// Deletes up to `most` expired fields of a hash, and journals this; returns how many were deleted.
pub(crate) fn expire_fields(
    state: &mut ServerState,
    now: Now,
    db: usize,
    name: &[u8],
    place: Place,
    most: usize,
) -> usize {
    let key = state.keyspace.store.hasher().key(name);
    let mut due = Vec::new();
    let is_deleted = state.keyspace.write(Signal::ByServer, |store| {
        let is_empty = store.modify_collection(db, key, place, |hash: &mut Hash| {
            due = hash.take_due(now.unix_ms(), most);
            hash.is_empty()
        });
        if is_empty {
            store.delete(db, key, place);
        }
        is_empty
    });
    state.keyspace.changes += due.len() as u64;
    let chosen = state.config.notify_keyspace_events;
    let fields = &mut due.iter().map(|field| &field[..]);
    (state.keyspace.events).note_fields(chosen, (db, key.bytes), "hexpired", fields);
    state.stats.expired_fields += due.len() as u64;
    // Each is journalled separately: they need not be atomic.
    for field in &due {
        let Keyspace {
            effects, journal, ..
        } = &mut state.keyspace;
        effects.by_server(journal, Cause::Expiry, db, &[b"HDEL", key.bytes, field]);
    }
    if is_deleted {
        state.notify(NotifyEvents::GENERIC, db, "del", key.bytes);
    }
    due.len()
}
