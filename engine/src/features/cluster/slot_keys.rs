//! Deletes the keys of cluster slots on command. A primary sends such a command in place of the keys' names, also to a
//! replica that is no node of a cluster.

use alloc::vec::Vec;

use crate::cluster::slot_of;
use crate::cluster::slots::SlotSet;
use crate::config::Config;
use crate::data::keyspace::{DeletionCause, Keyspace};
use crate::data::stats::Stats;
use crate::store::Store;

/// Most keys that [`delete_some`] deletes.
const STEP_KEYS: usize = 256;

/// Up to `most` keys of these slots in a database. Outside of cluster mode all keys are looked at.
pub(crate) fn keys_in(store: &Store, db: usize, slots: &SlotSet, most: usize) -> Vec<Vec<u8>> {
    let mut keys = Vec::new();
    if store.database(db).is_empty() {
        return keys;
    }
    if store.hasher().by_slot() {
        for slot in slots.iter() {
            if keys.len() == most {
                break;
            }
            keys.extend(store.some_slot_keys(db, slot, most - keys.len()));
        }
        return keys;
    }
    let mut next = Some(0);
    while let Some(position) = next.filter(|_| keys.len() < most) {
        next = store.database(db).table().walk(position, |_, entry| {
            if slots.contains(slot_of(entry.key())) {
                keys.push(entry.key().to_vec());
            }
        });
    }
    keys.truncate(most);
    keys
}

/// Deletes all keys of these slots, as a part of the running command.
pub(crate) fn delete_all(
    keyspace: &mut Keyspace,
    config: &Config,
    stats: &mut Stats,
    slots: &SlotSet,
) {
    for db in 0..keyspace.store.databases().len() {
        for name in keys_in(&keyspace.store, db, slots, usize::MAX) {
            let key = keyspace.store.hasher().key(&name);
            if let Some(place) = keyspace.store.find(db, key) {
                let counted = (&config.data, &mut *stats);
                keyspace.remove(counted, db, key, place, DeletionCause::Moved);
                keyspace.effects.dirty += 1;
            }
        }
    }
}

/// Deletes some keys of these slots ahead of a primary's command, so that clients are served in between. True if there
/// may be many more.
pub(crate) fn delete_some(
    keyspace: &mut Keyspace,
    config: &Config,
    stats: &mut Stats,
    db: usize,
    slots: &SlotSet,
) -> bool {
    if !keyspace.store.hasher().by_slot() {
        return false;
    }
    let names = keys_in(&keyspace.store, db, slots, STEP_KEYS);
    for name in &names {
        let key = keyspace.store.hasher().key(name);
        if let Some(place) = keyspace.store.find(db, key) {
            let counted = (&config.data, &mut *stats);
            keyspace.remove_between_commands(counted, db, key, place, DeletionCause::Moved);
        }
    }
    names.len() == STEP_KEYS
}
