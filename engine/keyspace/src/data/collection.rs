//! Access to the collection at a key, for all collection types: look it up, change it, delete it when it is empty.

use super::context::Data;
use super::effects::Effects;
use super::error::CommandError;
use super::keyspace::Keyspace;
use crate::random::Random;
use crate::resp::Output;
use crate::store::{Collection, Deadline, Key, Place, Value, ValueRef};

/// What a command needs to reply from a collection.
pub struct Reading<'d, C> {
    /// The collection, if the key exists.
    pub value: Option<&'d C>,
    /// The reply.
    pub out: &'d mut Output,
    /// The random number generator.
    pub random: &'d mut Random,
}

/// The value as a collection of type `C`.
///
/// # Errors
/// [`CommandError::WRONG_TYPE`].
#[inline]
pub fn of<C: Collection>(value: ValueRef<'_>) -> Result<&C, CommandError> {
    match value {
        ValueRef::Object(object) => C::of(object),
        _ => None,
    }
    .ok_or(CommandError::WRONG_TYPE)
}

/// Looks up the command's first key, to read the collection there.
///
/// # Errors
/// [`CommandError::WRONG_TYPE`].
#[inline]
pub fn read<'d, C: Collection>(
    d: &'d mut Data<'_>,
    key: &[u8],
) -> Result<Reading<'d, C>, CommandError> {
    let key = d.first_key(key);
    let found = d.lookup_read(key);
    let Keyspace { store, random, .. } = &mut *d.keyspace;
    let (out, db) = (&mut *d.out, &d.db);
    let value = match found {
        Some(place) => Some(of(store.entry(*db, place).value())?),
        None => None,
    };
    Ok(Reading { value, out, random })
}

/// Looks up a key, to change the collection there.
///
/// # Errors
/// [`CommandError::WRONG_TYPE`].
#[inline]
pub fn find<C: Collection>(d: &mut Data<'_>, key: Key<'_>) -> Result<Option<Place>, CommandError> {
    match d.lookup_write_with(key, |value, _| of::<C>(value).is_ok()) {
        Some((_, false)) => Err(CommandError::WRONG_TYPE),
        found => Ok(found.map(|(place, _)| place)),
    }
}

/// Calls `change` with the collection at a key, which is created if absent. `found` is the result of [`find`].
///
/// If a snapshot or a copy shares the collection, `change` gets a clone, which still shares what it does not change.
#[inline]
pub fn edit<C: Collection, R>(
    d: &mut Data<'_>,
    key: Key<'_>,
    found: Option<Place>,
    change: impl FnOnce(&mut C) -> R,
) -> R {
    let Some(place) = found else {
        let mut collection = C::default();
        let result = change(&mut collection);
        put(d, key, collection);
        return result;
    };
    d.keyspace.effects.dirty += 1;
    d.keyspace.store.modify_collection(d.db, key, place, change)
}

/// Like [`edit`], where `change` returns its number of changes: see [`Data::counted`].
#[inline]
pub fn edit_counted<C: Collection>(
    d: &mut Data<'_>,
    key: Key<'_>,
    found: Option<Place>,
    change: impl FnOnce(&mut C) -> usize,
) -> usize {
    d.counted(|d| {
        let changes = edit(d, key, found, change);
        (changes, changes)
    })
}

/// Like [`edit`], for an existing key, where `change` also writes the reply or the effects.
#[inline]
pub fn edit_and_reply<C: Collection, R>(
    d: &mut Data<'_>,
    key: Key<'_>,
    place: Place,
    change: impl FnOnce(&mut C, &mut Output, &mut Effects) -> R,
) -> R {
    let Keyspace { store, effects, .. } = &mut *d.keyspace;
    effects.dirty += 1;
    store.modify_collection(d.db, key, place, |value| change(value, d.out, effects))
}

/// Overwrites a key with a collection. If the collection is empty, nothing is done.
pub fn put<C: Collection>(d: &mut Data<'_>, key: Key<'_>, collection: C) {
    if collection.is_empty() {
        return;
    }
    let object = collection.into_object();
    d.notify_set(key, ValueRef::Object(&object).type_name());
    let access = d.access();
    d.set((key, None), Value::Object(object), Deadline::Clear, access);
}

/// Deletes a key if its collection is empty, with the keyspace event `del`.
#[inline]
pub fn delete_if_empty<C: Collection>(d: &mut Data<'_>, key: Key<'_>, place: Place) {
    if of::<C>(d.value(place)).is_ok_and(Collection::is_empty) {
        d.delete_emptied(key, place);
    }
}
