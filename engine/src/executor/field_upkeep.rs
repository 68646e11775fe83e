//! Deletes expired fields of hashes and members of sets.

use alloc::vec::Vec;

use crate::changes::Cause;
use crate::config::{Config, NotifyEvents};
use crate::data::expiring::Expiring;
use crate::data::keyspace::Keyspace;
use crate::data::stats::Stats;
use crate::face::Now;
use crate::store::{Object, Place, Signal};
use crate::value::hash::Hash;
use crate::value::set::Set;

/// Deletes up to `most` expired fields or members of a key, and journals this; returns how many were deleted.
pub(crate) fn expire_fields(
    keyspace: &mut Keyspace,
    config: &Config,
    stats: &mut Stats,
    now: Now,
    key: (usize, &[u8], Place),
    most: usize,
) -> usize {
    match keyspace.store.entry(key.0, key.2).resident_object() {
        Some(Object::Set(_)) => expire::<Set>(keyspace, config, stats, now, key, most),
        _ => expire::<Hash>(keyspace, config, stats, now, key, most),
    }
}

fn expire<C: Expiring>(
    keyspace: &mut Keyspace,
    config: &Config,
    stats: &mut Stats,
    now: Now,
    (db, name, place): (usize, &[u8], Place),
    most: usize,
) -> usize {
    let key = keyspace.store.hasher().key(name);
    let mut due = Vec::new();
    let is_deleted = keyspace.write(Signal::ByServer, |store| {
        let is_empty = store.modify_collection(db, key, place, |value: &mut C| {
            due = value.delete_due(now.unix_ms(), most);
            value.is_empty()
        });
        if is_empty {
            store.delete(db, key, place);
        }
        is_empty
    });
    keyspace.changes += due.len() as u64;
    let chosen = config.notify_keyspace_events;
    let fields = &mut due.iter().map(|field| &field[..]);
    let event = (C::WORDS.class, C::WORDS.expired_event);
    (keyspace.events).note_fields(chosen, (db, key.bytes), event, fields);
    stats.expired_fields += due.len() as u64;
    // Each is journalled separately: they need not be atomic.
    for field in &due {
        (keyspace.effects).by_server(
            &mut keyspace.journal,
            Cause::Expiry,
            db,
            &[C::WORDS.delete, key.bytes, field],
        );
    }
    if is_deleted {
        keyspace
            .events
            .note(chosen, NotifyEvents::GENERIC, db, "del", key.bytes);
    }
    due.len()
}
