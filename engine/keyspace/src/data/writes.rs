//! How commands write, and what their writes count as.
//!
//! Each write of this module and of [`collection`](super::collection) counts as one change: the command is journalled, and
//! the store's notice reaches the clients that watch the key, cache it or wait for it. A command says more only where Redis
//! differs from that: [`Data::count_as`] for many elements, [`Data::counted`] for a write that may change nothing,
//! [`Data::quietly`] for one that clients are not to hear of.

use super::context::Data;
use crate::config::NotifyEvents;
use crate::store::{Deadline, Key, Place, Signal, Value};

impl Data<'_> {
    /// Sets a key's value; `found` is its place, if that is known. Returns its new place.
    #[inline(always)]
    pub(crate) fn set(
        &mut self,
        (key, found): (Key<'_>, Option<Place>),
        value: Value<'_>,
        deadline: Deadline,
        access: u32,
    ) -> Place {
        self.keyspace.effects.dirty += 1;
        let store = &mut self.keyspace.store;
        match found {
            Some(place) => store.set_at(self.db, key, place, value, deadline, access),
            None => store.set(self.db, key, value, deadline, access),
        }
    }

    /// Changes a key's expiry.
    pub fn set_deadline(&mut self, key: Key<'_>, place: Place, deadline: Option<u64>) {
        self.keyspace.effects.dirty += 1;
        (self.keyspace.store).set_deadline(self.db, key, place, deadline);
    }

    /// Deletes a key, with the keyspace event `del`.
    pub fn delete(&mut self, key: Key<'_>, place: Place) {
        self.keyspace.effects.dirty += 1;
        self.delete_emptied(key, place);
    }

    /// Deletes a key whose last elements the command has removed. That is no further change.
    pub(crate) fn delete_emptied(&mut self, key: Key<'_>, place: Place) {
        self.keyspace.store.delete(self.db, key, place);
        self.notify(NotifyEvents::GENERIC, "del", key.bytes);
    }

    /// Deletes the destination of a command whose result is empty, even if the key has expired: as a deletion by the
    /// command, not as an expiry.
    pub(crate) fn clear_destination(&mut self, key: Key<'_>) {
        if let Some(place) = self.keyspace.store.find(self.db, key) {
            self.delete(key, place);
        }
    }

    /// Counts one write as `changes` changes, at least one.
    #[inline]
    pub fn count_as(&mut self, changes: usize) {
        self.keyspace.effects.dirty += changes as u64 - 1;
    }

    /// Calls `write`, which also returns its number of changes. If there are none, clients hear nothing of it.
    #[inline(always)]
    pub fn counted<R>(&mut self, write: impl FnOnce(&mut Self) -> (R, usize)) -> R {
        self.write_as(|d| match write(d) {
            (result, 0) => (result, 0, Signal::None),
            (result, changes) => (result, changes, Signal::All),
        })
    }

    /// Calls `write`, which counts as no change, and of which clients hear nothing.
    #[inline(always)]
    pub fn quietly<R>(&mut self, write: impl FnOnce(&mut Self) -> R) -> R {
        self.counted(|d| (write(d), 0))
    }

    /// Calls `write`, which also returns its number of changes, and which clients hear of them.
    #[inline(always)]
    pub(crate) fn write_as<R>(&mut self, write: impl FnOnce(&mut Self) -> (R, usize, Signal)) -> R {
        let dirty = self.keyspace.effects.dirty;
        let notices = self.keyspace.store.queued_notices();
        let (result, changes, signal) = write(self);
        self.keyspace.effects.dirty = dirty + changes as u64;
        if signal != Signal::All {
            self.keyspace.store.set_signal(notices, signal);
        }
        result
    }
}
