//! What a command on data has access to.

use super::access::{after_adaptive_use, is_lfu, is_lrm};
use super::error::{CommandError, Outcome};
use super::keyspace::{DeletionCause, Keyspace};
use super::stats::Stats;
use crate::acl::{KeyRights, LimitedUser};
use crate::client::Waiting;
use crate::config::{DataConfig, NotifyEvents};
use crate::face::Now;
use crate::resp::Output;
use crate::store::{EntryRef, Key, Object, Place, Use, ValueRef};
use crate::value::long_text::LongText;
use crate::value::number::ItoaBuffer;

/// The function of a command on data.
pub type DataHandler = fn(&mut Data<'_>, &[&[u8]]) -> Outcome;

/// What a command does with expired keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Overdue {
    /// Delete them and journal a DEL: on a primary.
    Delete,
    /// Treat them as absent, but keep them: on a replica, for its clients, until the primary's DEL arrives; also for reads while
    /// clients are paused and in `import-mode`, and in debugged scripts that are rolled back.
    Hide,
    /// Treat them as present: for commands from our primary and from files.
    Keep,
    /// Treat them as present for this client, which imports data (`import-mode`).
    Show,
}

impl Overdue {
    /// Whether a key with this deadline counts as absent.
    #[inline(always)]
    fn hides(self, deadline: Option<u64>, now: Now) -> bool {
        deadline.is_some_and(|at| at < now.unix_ms())
            && !matches!(self, Overdue::Keep | Overdue::Show)
    }
}

/// What a command on data has access to.
pub struct Data<'a> {
    /// The time; it does not change while the command runs.
    pub now: Now,
    /// The selected database.
    pub db: usize,
    /// The reply.
    pub out: &'a mut Output,
    /// The dataset, and all that is notified of its changes.
    pub keyspace: &'a mut Keyspace,
    /// The configuration.
    pub config: &'a DataConfig,
    /// Counters.
    pub stats: &'a mut Stats,
    /// What the command does with expired keys.
    pub overdue: Overdue,
    /// Set by a command that blocks: what it waits for. See `executor::blocking`.
    pub waiting: &'a mut Option<Waiting>,
    /// Whether the command may block: not in transactions, scripts, or commands from our primary.
    pub may_block: bool,
    /// Whether the command may go on in steps: only a plain request of a client, whose reply is sent, and which has not been
    /// blocked.
    pub may_step: bool,
    /// Whether the client has subscriptions: the `pubsub` output buffer limits apply to it then.
    pub subscribed: bool,
    /// Whether a script called the command.
    pub scripted: bool,
    /// The client's user, unless that has all permissions: see [`Data::key_rights`].
    pub limited_user: Option<LimitedUser<'a>>,
    /// Whether lookups count as uses of a key: not after CLIENT NO-TOUCH.
    pub touches: bool,
    /// The hash of the command's first key, if it was computed before.
    pub first_hash: Option<u64>,
}

impl Data<'_> {
    /// The user's rights to the keys that the running command, which has these words, does not name.
    #[inline]
    pub fn key_rights(&self, args: &[&[u8]]) -> KeyRights {
        (self.limited_user).map_or(KeyRights::ALL, |user| user.key_rights(Some(self.db), args))
    }

    /// The command's first key, whose hash may be known already.
    #[inline]
    pub fn first_key<'k>(&self, bytes: &'k [u8]) -> Key<'k> {
        match self.first_hash {
            Some(hash) => Key { bytes, hash },
            None => self.keyspace.store.hasher().key(bytes),
        }
    }

    /// A key with its hash.
    #[inline]
    pub fn key<'k>(&self, bytes: &'k [u8]) -> Key<'k> {
        self.keyspace.store.hasher().key(bytes)
    }

    /// Prefetches the entries of several keys, so that their cache misses overlap.
    pub fn prefetch(&self, keys: &[Key<'_>]) {
        let table = self.keyspace.store.database(self.db).table();
        keys.iter().for_each(|key| table.prefetch_segment(key.hash));
        let lookups = keys.iter().map(|key| (self.db, key.hash));
        self.keyspace.store.prefetch(lookups);
    }

    /// Looks up a key to read it: counts a hit or miss, and records the use.
    #[inline]
    pub fn lookup_read(&mut self, key: Key<'_>) -> Option<Place> {
        let found = self.lookup_write(key);
        match found {
            Some(_) => self.hit(key),
            None => self.missed(key),
        }
        found
    }

    /// Takes back the hits of a long write, which will be executed once more.
    pub(crate) fn uncount_hits(&mut self, hits: usize) {
        self.stats.hits -= hits as u64;
    }

    /// Looks up a key to inspect it: counts a hit or miss, but records no use.
    #[inline]
    pub(crate) fn lookup_no_touch(&mut self, key: Key<'_>) -> Option<Place> {
        let found = self.lookup_no_stats(key);
        match found {
            Some(_) => self.hit(key),
            None => self.missed(key),
        }
        found
    }

    #[inline(always)]
    fn hit(&mut self, key: Key<'_>) {
        self.stats.hits += 1;
        self.keyspace.store.usage.note(self.db, key.hash, Use::Hit);
    }

    /// A client has asked to delete a key that is not there. With more memory it might have been.
    pub(crate) fn note_delete_miss(&mut self, key: Key<'_>) {
        (self.keyspace.store.usage).note(self.db, key.hash, Use::Delete);
    }

    #[inline]
    fn missed(&mut self, key: Key<'_>) {
        self.stats.misses += 1;
        self.keyspace.store.usage.note(self.db, key.hash, Use::Miss);
        self.notify(NotifyEvents::KEY_MISS, "keymiss", key.bytes);
    }

    /// Before a key is written: publishes the event `new` if it does not exist. (The lookup deletes an expired key,
    /// with its event `expired`.)
    #[inline(always)]
    pub(crate) fn notify_if_new(&mut self, db: usize, key: Key<'_>) {
        let chosen = self.config.notify_keyspace_events;
        if !chosen.is_empty() {
            self.notify_unless_found(db, key);
        }
    }

    #[inline(never)]
    fn notify_unless_found(&mut self, db: usize, key: Key<'_>) {
        if self.lookup_no_stats_in(db, key).is_none() {
            self.notify_new(db, key);
        }
    }

    /// Before a key of the selected database gets a whole value of this type: publishes `new`, or that it is overwritten.
    #[inline(always)]
    pub(crate) fn notify_set(&mut self, key: Key<'_>, type_name: &str) {
        if !self.config.notify_keyspace_events.is_empty() {
            self.notify_new_or_overwritten(key, type_name);
        }
    }

    #[inline(never)]
    fn notify_new_or_overwritten(&mut self, key: Key<'_>, type_name: &str) {
        match self.lookup_no_stats(key) {
            None => self.notify_new(self.db, key),
            Some(place) => {
                let types = [
                    self.keyspace.store.entry(self.db, place).type_name(),
                    type_name,
                ];
                self.notify_overwritten(self.db, key, types);
            }
        }
    }

    /// Publishes that a value of one type has been replaced by one of the other.
    pub(crate) fn notify_overwritten(&mut self, db: usize, key: Key<'_>, [old, new]: [&str; 2]) {
        self.notify_in(db, NotifyEvents::OVERWRITTEN, "overwritten", key.bytes);
        if old != new {
            self.notify_in(db, NotifyEvents::TYPE_CHANGED, "type_changed", key.bytes);
        }
    }

    /// Publishes the event `new` for a key, also if it replaces another.
    #[inline]
    pub(crate) fn notify_new(&mut self, db: usize, key: Key<'_>) {
        self.notify_in(db, NotifyEvents::NEW, "new", key.bytes);
    }

    /// Looks up a key to change its value: records the use, but counts no hit or miss.
    #[inline]
    pub fn lookup_write(&mut self, key: Key<'_>) -> Option<Place> {
        Some(self.lookup_entry(key, |_, _| ())?.0)
    }

    /// Like [`Data::lookup_read`], and has `reply` read the value, which need not be found again by its place.
    #[inline(always)]
    pub(crate) fn lookup_read_with<R>(
        &mut self,
        key: Key<'_>,
        reply: impl FnOnce(ValueRef<'_>, &mut Output) -> R,
    ) -> Option<R> {
        let found = self.lookup_write_with(key, reply);
        match found {
            Some(_) => self.hit(key),
            None => self.missed(key),
        }
        Some(found?.1)
    }

    /// Like [`Data::lookup_write`], and has `read` read the value, which need not be found again by its place.
    #[inline(always)]
    pub(crate) fn lookup_write_with<R>(
        &mut self,
        key: Key<'_>,
        read: impl FnOnce(ValueRef<'_>, &mut Output) -> R,
    ) -> Option<(Place, R)> {
        self.lookup_entry(
            key,
            #[inline(always)]
            |entry, out| read(entry.value(), out),
        )
    }

    #[inline(always)]
    fn lookup_entry<R>(
        &mut self,
        key: Key<'_>,
        read: impl FnOnce(EntryRef<'_>, &mut Output) -> R,
    ) -> Option<(Place, R)> {
        let (db, now) = (self.db, self.now);
        let (place, entry) = if !self.touches || is_lfu(self.config) {
            let place = self.lookup_and_touch(key)?;
            (place, self.keyspace.store.entry(db, place))
        } else {
            let access = |entry: EntryRef<'_>| match self.config.evicts_adaptively() {
                true => after_adaptive_use(now, entry.access()),
                false if is_lrm(self.config) => entry.access(),
                false => now.access_clock(),
            };
            let (place, entry) = self.keyspace.store.find_and_touch(db, key, access)?;
            if self.overdue.hides(entry.deadline(), now) {
                self.found_expired(db, key, place);
                return None;
            }
            (place, entry)
        };
        Some((place, read(entry, self.out)))
    }

    #[inline(never)]
    fn lookup_and_touch(&mut self, key: Key<'_>) -> Option<Place> {
        let place = self.lookup_no_stats(key)?;
        self.used(place);
        Some(place)
    }

    /// Whether a key with this deadline has expired as far as this command is concerned.
    #[inline]
    pub fn is_due(&self, deadline: Option<u64>) -> bool {
        self.overdue.hides(deadline, self.now)
    }

    /// Whether a deadline that has passed already deletes its key or field. Otherwise it is stored.
    #[inline]
    pub fn obeys_past_deadlines(&self) -> bool {
        self.overdue == Overdue::Delete && !self.config.import_mode
    }

    /// The length up to which the command may extend a string. What comes from our primary or a file was accepted
    /// before, maybe under a higher `proto-max-bulk-len`; it is only kept from asking for absurd amounts of memory.
    #[inline]
    pub(crate) fn max_string_len(&self) -> u64 {
        const ACCEPTED_BEFORE: u64 = 16 << 30;
        match self.overdue {
            Overdue::Keep => self.config.proto_max_bulk_len.max(ACCEPTED_BEFORE),
            _ => self.config.proto_max_bulk_len,
        }
    }

    /// The time (Unix milliseconds) before which fields and members have expired as far as this command is concerned.
    #[inline]
    pub fn due_before(&self) -> u64 {
        match self.overdue {
            Overdue::Keep | Overdue::Show => 0,
            Overdue::Delete | Overdue::Hide => self.now.unix_ms(),
        }
    }

    /// Whether the database has expired fields or members that this command may delete.
    #[inline]
    pub(crate) fn has_due_fields(&self) -> bool {
        let next = self.keyspace.store.database(self.db).next_field_time();
        self.overdue == Overdue::Delete && next.is_some_and(|at| at < self.now.unix_ms())
    }

    /// Looks up a key without counting a hit or miss, and without recording a use.
    #[inline]
    pub fn lookup_no_stats(&mut self, key: Key<'_>) -> Option<Place> {
        self.lookup_no_stats_in(self.db, key)
    }

    /// Like [`Data::lookup_no_stats`], in another database.
    #[inline]
    pub(crate) fn lookup_no_stats_in(&mut self, db: usize, key: Key<'_>) -> Option<Place> {
        let (place, entry) = self.keyspace.store.find_entry(db, key)?;
        if self.is_due(entry.deadline()) {
            self.found_expired(db, key, place);
            return None;
        }
        Some(place)
    }

    /// Deletes an expired key, if this command may do that.
    #[cold]
    fn found_expired(&mut self, db: usize, key: Key<'_>, place: Place) {
        if self.overdue == Overdue::Delete {
            self.expire(db, key, place);
        }
    }

    /// Deletes an expired key, and journals the deletion.
    pub(crate) fn expire(&mut self, db: usize, key: Key<'_>, place: Place) {
        let counted = (self.config, &mut *self.stats);
        self.keyspace
            .remove(counted, db, key, place, DeletionCause::Expired);
    }

    /// Publishes a keyspace event for a key of the selected database.
    #[inline]
    pub fn notify(&mut self, class: NotifyEvents, name: &'static str, key: &[u8]) {
        self.notify_in(self.db, class, name, key);
    }

    /// Like [`Data::notify`], for an event on fields of a hash.
    #[inline]
    pub(crate) fn notify_fields<'f>(
        &mut self,
        name: &'static str,
        key: Key<'_>,
        fields: impl IntoIterator<Item = &'f &'f [u8]>,
    ) {
        self.notify_elements(NotifyEvents::HASH, name, key, fields);
    }

    /// Like [`Data::notify`], for an event on fields or members.
    #[inline]
    pub(crate) fn notify_elements<'f>(
        &mut self,
        class: NotifyEvents,
        name: &'static str,
        key: Key<'_>,
        elements: impl IntoIterator<Item = &'f &'f [u8]>,
    ) {
        let chosen = self.config.notify_keyspace_events;
        if chosen.contains(class) {
            let elements = &mut elements.into_iter().copied();
            (self.keyspace.events).note_fields(
                chosen,
                (self.db, key.bytes),
                (class, name),
                elements,
            );
        }
    }

    /// Like [`Data::notify`], for another database.
    #[inline]
    pub(crate) fn notify_in(
        &mut self,
        db: usize,
        class: NotifyEvents,
        name: &'static str,
        key: &[u8],
    ) {
        let chosen = self.config.notify_keyspace_events;
        self.keyspace.events.note(chosen, class, db, name, key);
    }

    /// The value at a place in the selected database.
    #[inline]
    pub fn value(&self, place: Place) -> ValueRef<'_> {
        self.keyspace.store.entry(self.db, place).value()
    }

    /// The string at a place.
    ///
    /// # Errors
    /// [`CommandError::WRONG_TYPE`].
    #[inline]
    pub fn string(&self, place: Place) -> Result<Text<'_>, CommandError> {
        Text::of(self.value(place)).ok_or(CommandError::WRONG_TYPE)
    }
}

/// A string value's bytes, in any encoding.
pub enum Text<'a> {
    /// Bytes stored in the entry.
    Inline(&'a [u8]),
    /// The digits of a value stored as an integer.
    Int(ItoaBuffer),
    /// A long string.
    Long(&'a LongText),
}

impl<'a> Text<'a> {
    /// The bytes of a value, if it is a string.
    #[inline]
    pub fn of(value: ValueRef<'a>) -> Option<Text<'a>> {
        match value {
            ValueRef::Inline(bytes) => Some(Text::Inline(bytes)),
            ValueRef::Int(n) => Some(Text::Int(ItoaBuffer::new(n))),
            ValueRef::Object(Object::Str(s)) => Some(Text::Long(s)),
            ValueRef::Object(_) => None,
        }
    }
}

impl core::ops::Deref for Text<'_> {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        match self {
            Text::Inline(bytes) => bytes,
            Text::Int(digits) => digits,
            Text::Long(bytes) => bytes,
        }
    }
}
