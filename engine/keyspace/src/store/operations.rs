//! The store: finds and changes keys in all databases. All writes go through this module, which keeps memory accounting
//! and expiry indexes up to date, preserves entries for a running snapshot, and leaves [notices](super::notices).

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::compression::Compression;
use super::database::{Database, Measures};
use super::databases::Databases;
use super::entry::{
    Collection, Entry, EntryRef, INLINE_MAX, Object, Parts, Value, WHOLE_INLINE_MAX,
};
use super::garbage::Garbage;
use super::item::ItemMeta;
use super::key::{Hasher, Key};
use super::listing::Listings;
use super::notices::{Notices, Write};
use super::sizes::Bin;
use super::slots::SlotBits;
use super::snapshot::Walk;
use super::table::{self, Place};
use super::usage::{Usage, Use};
use crate::module::Module;
use crate::value::hash::Templates;
use crate::value::long_text::LongText;

/// How setting a value changes the key's expiry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deadline {
    /// Keeps the current expiry (`KEEPTTL`).
    Keep,
    /// Removes it.
    Clear,
    /// Sets it to this Unix time in milliseconds.
    At(u64),
}

/// All databases, with their keys and their memory accounting.
pub struct Store {
    pub(super) databases: Databases,
    pub(super) hasher: Hasher,
    /// The modules, for their indexes and links.
    pub(super) modules: &'static [&'static Module],
    hints: table::Hints,
    pub(super) walk: Option<Walk>,
    pub(super) listings: Listings,
    pub(super) notices: Notices,
    pub(super) garbage: Garbage,
    /// New keys, and the uses of a sample of keys.
    pub usage: Usage,
    /// Under an LRM policy, the access field that a key gets when it is changed.
    pub change_clock: Option<u32>,
    pub(super) compression: Compression,
    /// Strings of up to this many bytes are stored in their entries.
    inline_max: usize,
    /// See [`Store::hide_slots`].
    pub(super) hidden: Option<Box<SlotBits>>,
    /// Field names that hashes share.
    templates: Templates,
    /// How often a database was emptied or replaced.
    flushes: u64,
    /// Function libraries in the format of snapshots. They are stored but not interpreted here.
    functions: BTreeSet<Vec<u8>>,
    function_bytes: usize,
    /// Incremented whenever the function libraries change.
    functions_version: u64,
    /// The buffer of the current request, see [`Store::set_request_buffer`].
    lent: Option<LongText>,
    /// In tests: the names of all keys looked up, if a test has put a set here.
    #[cfg(feature = "verify")]
    pub looked_up: core::cell::RefCell<Option<BTreeSet<Vec<u8>>>>,
}

impl Store {
    /// `count` empty databases.
    pub fn new(count: usize, hasher: Hasher) -> Store {
        Store {
            databases: Databases::new(count),
            hasher,
            modules: &[],
            hints: table::Hints::default(),
            walk: None,
            listings: Listings::default(),
            notices: Notices::default(),
            garbage: Garbage::default(),
            usage: Usage::default(),
            change_clock: None,
            compression: Compression::default(),
            inline_max: WHOLE_INLINE_MAX,
            hidden: None,
            templates: Templates::default(),
            flushes: 0,
            functions: BTreeSet::new(),
            function_bytes: 0,
            functions_version: 0,
            lent: None,
            #[cfg(feature = "verify")]
            looked_up: core::cell::RefCell::default(),
        }
    }

    /// Gives an empty store the modules whose indexes it keeps.
    pub fn with_modules(self, modules: &'static [&'static Module]) -> Store {
        Store { modules, ..self }
    }

    /// An empty store that can take the place of this one.
    pub fn blank(&self) -> Store {
        Store {
            compression: self.compression.blank(),
            inline_max: self.inline_max,
            ..Store::new(self.databases.len(), self.hasher).with_modules(self.modules)
        }
    }

    /// Makes an empty store give strings the sizes that releases up to `0.1.0+6` did, so that it evicts as they did.
    pub fn keep_earlier_sizes(&mut self) {
        self.inline_max = INLINE_MAX;
    }

    pub(crate) fn modules(&self) -> &'static [&'static Module] {
        self.modules
    }

    /// Provides the buffer of the current request, so that a large argument can become a string value without copying.
    /// Ends with [`Store::clear_request_buffer`].
    pub fn set_request_buffer(&mut self, request: LongText) {
        self.lent = Some(request);
    }

    /// The request has been executed; its buffer is no longer available.
    pub fn clear_request_buffer(&mut self) {
        self.lent = None;
    }

    /// An argument of the current request as a string that reuses the request's buffer. `None` unless the argument
    /// fills nearly the whole buffer.
    #[inline]
    pub(crate) fn lent_text(&self, word: &[u8]) -> Option<LongText> {
        self.lent.as_ref()?.part(word)
    }

    /// The hash function for keys.
    #[inline]
    pub fn hasher(&self) -> &Hasher {
        &self.hasher
    }

    /// The databases.
    pub fn databases(&self) -> &[Database] {
        &self.databases
    }

    /// One database.
    #[inline]
    pub fn database(&self, db: usize) -> &Database {
        &self.databases[db]
    }

    /// Prefetches what the given lookups (database number and hash) will read. Their segments must have been prefetched
    /// before ([`super::Table::prefetch_segment`]).
    #[inline]
    pub fn prefetch(&self, lookups: impl Iterator<Item = (usize, u64)> + Clone) {
        self.prefetch_located(
            lookups.map(|(db, hash)| (db, self.databases[db].table.locate(hash))),
        );
    }

    /// Like `prefetch`, for hashes whose segments have been found.
    #[inline]
    pub fn prefetch_located(&self, lookups: impl Iterator<Item = (usize, table::Located)>) {
        table::fetch(
            lookups.map(|(db, located)| (&self.databases[db].table, located)),
            &self.hints,
        );
    }

    /// Memory of the data. With the buffers, this is compared with `maxmemory`.
    #[inline]
    pub fn bytes(&self) -> usize {
        self.databases.memory() + self.function_bytes + self.compression.memory()
    }

    /// The function libraries in the format of snapshots. They are stored even by servers that cannot run them.
    pub fn functions(&self) -> impl ExactSizeIterator<Item = &[u8]> {
        self.functions.iter().map(Vec::as_slice)
    }

    /// Stores a function library from a snapshot.
    pub fn keep_function(&mut self, library: Vec<u8>) {
        let len = library.len();
        if self.functions.insert(library) {
            self.function_bytes += len;
        }
        self.functions_version += 1;
    }

    /// Removes a function library.
    pub fn drop_function(&mut self, library: &[u8]) {
        if self.functions.remove(library) {
            self.function_bytes -= library.len();
        }
        self.functions_version += 1;
    }

    /// A number that changes with every change of the function libraries.
    pub fn functions_version(&self) -> u64 {
        self.functions_version
    }

    /// Finds a key, even if it has expired.
    #[inline]
    pub fn find(&self, db: usize, key: Key<'_>) -> Option<Place> {
        Some(self.find_entry(db, key)?.0)
    }

    /// Like [`Store::find`], with the entry.
    #[inline]
    pub fn find_entry(&self, db: usize, key: Key<'_>) -> Option<(Place, EntryRef<'_>)> {
        self.note_lookup(key);
        self.databases[db]
            .table
            .find_entry(key.hash, key.bytes, &self.hints)
    }

    /// Like [`Store::find_entry`], for a key that once was at `place`.
    #[inline]
    pub fn find_again(
        &self,
        db: usize,
        key: Key<'_>,
        place: Place,
    ) -> Option<(Place, EntryRef<'_>)> {
        self.hints.set(key.hash, place);
        self.find_entry(db, key)
    }

    /// [`Store::find`] and [`Store::touch`] in one. Returns the entry, too.
    #[inline(always)]
    pub(crate) fn find_and_touch(
        &mut self,
        db: usize,
        key: Key<'_>,
        access: impl FnOnce(EntryRef<'_>) -> u32,
    ) -> Option<(Place, EntryRef<'_>)> {
        self.note_lookup(key);
        self.limit_copies();
        let (place, mut entry) =
            self.databases[db]
                .table
                .find_entry_mut(key.hash, key.bytes, &self.hints)?;
        entry.touch(access(*entry));
        if entry.is_cold() {
            self.compression.count_use(db, key.hash);
        }
        Some((place, *entry))
    }

    #[inline]
    fn note_lookup(&self, _key: Key<'_>) {
        #[cfg(feature = "verify")]
        if let Some(names) = &mut *self.looked_up.borrow_mut() {
            names.insert(_key.bytes.to_vec());
        }
    }

    /// The entry at a place.
    #[inline(always)]
    pub fn entry(&self, db: usize, place: Place) -> EntryRef<'_> {
        self.databases[db].table.entry(place)
    }

    /// The value of a key if it is an [`Object`].
    #[inline]
    pub fn object(&self, db: usize, key: Key<'_>) -> Option<&Object> {
        self.find_entry(db, key)?.1.object()
    }

    /// Sets the access clock of an entry.
    #[inline]
    pub fn touch(&mut self, db: usize, place: Place, access: u32) {
        self.limit_copies();
        let mut entry = self.databases[db].table.entry_mut(place);
        entry.touch(access);
        if entry.is_cold() {
            (self.compression).count_use(db, self.hasher.hash(entry.key()));
        }
    }

    /// Sets the access field of an entry that has not been used.
    #[inline]
    pub fn set_access(&mut self, db: usize, place: Place, access: u32) {
        self.databases[db].table.entry_mut(place).set_access(access);
    }

    /// Marks a short string as having the `raw` encoding (see `EntryRef::is_raw`).
    pub fn set_raw(&mut self, db: usize, place: Place) {
        self.databases[db].table.entry_mut(place).set_raw();
    }

    /// Must be called before an entry is changed or removed: for snapshots and listings that have not reached it, and for
    /// the notice.
    #[inline(always)]
    fn before_write(&mut self, db: usize, hash: u64, place: Place, write: Write) {
        let kind = match write {
            Write::Set => Use::Write,
            Write::Remove => Use::Delete,
        };
        self.usage.note(db, hash, kind);
        if self.notices.are_wanted {
            self.add_notice(db, place, write);
        }
        if self.databases[db]
            .walk_from
            .is_some_and(|from| hash >= from)
        {
            self.save_for_walk(db, place);
        }
        if !self.listings.is_empty() {
            let entry = self.databases[db].table.entry(place);
            let bytes = entry.key();
            self.listings.settle(db, Key { bytes, hash }, Some(entry));
        }
        if let Some(clock) = self.change_clock {
            self.set_access(db, place, clock);
        }
    }

    #[cold]
    fn add_notice(&mut self, db: usize, place: Place, write: Write) {
        let key = self.databases[db].table.entry(place).key();
        self.notices.add_key(db, key, write);
    }

    #[cold]
    fn save_for_walk(&mut self, db: usize, place: Place) {
        let entry = self.databases[db].table.entry(place);
        if entry.marked() {
            return;
        }
        let Some(walk) = self.walk.as_mut().filter(|walk| walk.saves_changes()) else {
            return;
        };
        walk.save(db, entry);
        self.databases[db].table.entry_mut(place).mark(true);
    }

    /// Sets a key's value, replacing any old one. Returns its new place.
    #[inline]
    pub fn set(
        &mut self,
        db: usize,
        key: Key<'_>,
        value: Value<'_>,
        deadline: Deadline,
        access: u32,
    ) -> Place {
        let Some(place) = self.find(db, key) else {
            let deadline = match deadline {
                Deadline::At(at) => Some(at),
                _ => None,
            };
            return self.insert(db, key, value, deadline, access);
        };
        self.set_at(db, key, place, value, deadline, access)
    }

    /// Like [`Store::set`], for an existing key at `place`.
    #[inline]
    pub fn set_at(
        &mut self,
        db: usize,
        key: Key<'_>,
        place: Place,
        value: Value<'_>,
        deadline: Deadline,
        access: u32,
    ) -> Place {
        self.before_write(db, key.hash, place, Write::Set);
        let database = &mut self.databases[db];
        let mut entry = database.table.entry_mut(place);
        (database.sizes).change(Bin::of_entry(*entry), Bin::of_new(&value));
        let old = entry.deadline();
        let new = match deadline {
            Deadline::Keep => old,
            Deadline::Clear => None,
            Deadline::At(at) => Some(at),
        };
        if old.is_some() == new.is_some() && entry.overwrite(&value) {
            entry.overwrite_deadline(new);
            entry.touch(access);
            if old != new {
                self.databases[db].move_deadline(key.hash, old, new);
            }
        } else {
            self.replace_entry(db, key, place, value, new, access);
        }
        self.enqueue(db, key.hash, place);
        place
    }

    /// The rest of [`Store::set_at`], for a value or a `new` deadline that does not fit the old entry.
    #[inline(never)]
    fn replace_entry(
        &mut self,
        db: usize,
        key: Key<'_>,
        place: Place,
        value: Value<'_>,
        new: Option<u64>,
        access: u32,
    ) {
        let mut fresh = self.new_entry(key, value, new, access);
        let entry = self.entry(db, place);
        let old = entry.deadline();
        fresh.view_mut().succeed(entry);
        let is_object = fresh.view().is_object();
        let database = &mut self.databases[db];
        let (memory, new_time) = (fresh.view().memory(), fresh.view().next_time());
        let gone = database.table.replace(place, fresh);
        database.resize(key.hash, gone.view().memory(), memory);
        database.compression.remove(gone.view());
        if is_object || gone.view().is_object() {
            database.types.add(database.table.entry(place));
            database.types.remove(gone.view());
            self.tell_indexes(db, Some(gone.view()), Some(place));
        }
        let old_time = gone.view().next_time();
        self.garbage.add_entry(gone);
        self.databases[db].move_deadline(key.hash, old, new);
        self.databases[db].move_field_time(key.hash, old_time, new_time);
    }

    #[inline(always)]
    fn new_entry(
        &mut self,
        key: Key<'_>,
        mut value: Value<'_>,
        deadline: Option<u64>,
        access: u32,
    ) -> Entry {
        if let Value::Object(Object::Hash(hash)) = &mut value {
            hash.share_names(&mut self.templates);
        }
        let room = (&mut self.garbage.spares, self.inline_max);
        Entry::reusing(room, key.bytes, value, deadline, access)
    }

    /// Preallocates the table of an empty database for this many keys. Has no effect in cluster mode, where hashes are
    /// not evenly distributed because they start with the slot.
    pub fn expect(&mut self, db: usize, keys: usize) {
        if !self.hasher.by_slot() && self.databases[db].walk_from.is_none() {
            self.databases[db].table.expect(keys);
        }
    }

    /// Inserts a new key.
    pub fn insert(
        &mut self,
        db: usize,
        key: Key<'_>,
        value: Value<'_>,
        deadline: Option<u64>,
        access: u32,
    ) -> Place {
        if self.notices.are_wanted {
            self.notices.add_key(db, key.bytes, Write::Set);
        }
        if !self.listings.is_empty() {
            self.listings.settle(db, key, None);
        }
        self.usage.on_insert(db, key.hash, deadline.is_some());
        let mut entry = self.new_entry(key, value, deadline, access);
        let hasher = self.hasher;
        let database = &mut self.databases[db];
        // A running snapshot that has not reached this position must skip the new entry.
        if database.walk_from.is_some_and(|from| key.hash >= from)
            && self.walk.as_ref().is_some_and(Walk::saves_changes)
        {
            entry.view_mut().mark(true);
        }
        let memory = entry.view().memory();
        database.bytes += memory;
        if hasher.by_slot() {
            database.slots.add(key.hash, memory);
        }
        database.types.add(entry.view());
        database.sizes.add(Bin::of_entry(entry.view()));
        let time = entry.view().next_time();
        let is_object = entry.view().is_object();
        let place = database
            .table
            .insert(key.hash, entry, |key| hasher.hash(key));
        self.databases[db].move_deadline(key.hash, None, deadline);
        self.databases[db].move_field_time(key.hash, None, time);
        if is_object {
            self.tell_indexes(db, None, Some(place));
        }
        self.enqueue(db, key.hash, place);
        place
    }

    /// Changes a key's expiry.
    pub fn set_deadline(&mut self, db: usize, key: Key<'_>, place: Place, deadline: Option<u64>) {
        self.before_write(db, key.hash, place, Write::Set);
        let mut entry = self.databases[db].table.entry_mut(place);
        let old = entry.deadline();
        if !entry.overwrite_deadline(deadline) {
            let fresh = entry.rebuilt(deadline, entry.item());
            self.databases[db].replace_by_copy(key.hash, place, fresh);
        }
        if old.is_none() && deadline.is_some() {
            self.usage.on_first_deadline(db, key.hash);
        }
        let database = &mut self.databases[db];
        database.move_deadline(key.hash, old, deadline);
        (database.indexes).after_new_deadline(key.bytes, deadline, &mut database.bytes);
    }

    /// Says whether a key is never evicted.
    pub fn set_blessed(&mut self, db: usize, key: Key<'_>, place: Place, is_blessed: bool) {
        if self.entry(db, place).is_blessed() != is_blessed {
            self.before_write(db, key.hash, place, Write::Set);
            let database = &mut self.databases[db];
            database.table.entry_mut(place).set_blessed(is_blessed);
            database.index_blessed(key.hash, is_blessed);
        }
    }

    /// Sets what memcached keeps with a value. Values other than strings get none.
    pub fn set_item(&mut self, db: usize, key: Key<'_>, place: Place, item: ItemMeta) {
        if self.entry(db, place).type_name() != "string" {
            return;
        }
        self.before_write(db, key.hash, place, Write::Set);
        let mut entry = self.databases[db].table.entry_mut(place);
        if !entry.overwrite_item(item) {
            let fresh = entry.rebuilt(entry.deadline(), Some(item));
            self.databases[db].replace_by_copy(key.hash, place, fresh);
        }
    }

    /// Like [`Store::set_item`], if the key exists.
    pub fn set_item_by_name(&mut self, db: usize, key: &[u8], item: ItemMeta) {
        let key = self.hasher.key(key);
        if let Some(place) = self.find(db, key) {
            self.set_item(db, key, place, item);
        }
    }

    /// Records that an item was read. That is no change of the data.
    pub(crate) fn note_fetched(&mut self, db: usize, place: Place) {
        let mut entry = self.databases[db].table.entry_mut(place);
        if let Some(item) = entry.item().filter(|item| !item.fetched) {
            entry.overwrite_item(ItemMeta {
                fetched: true,
                ..item
            });
        }
    }

    /// Gives an entry that was made from `parts` their encoding and metadata.
    pub fn restore_properties(&mut self, db: usize, key: Key<'_>, place: Place, parts: &Parts) {
        self.set_blessed(db, key, place, parts.is_blessed);
        if parts.raw {
            self.set_raw(db, place);
        }
        if let Some(item) = parts.item {
            self.set_item(db, key, place, item);
        }
    }

    /// Changes the object at a place; returns `None` if the value is not an object.
    pub fn modify<R>(
        &mut self,
        db: usize,
        key: Key<'_>,
        place: Place,
        change: impl FnOnce(&mut Object) -> R,
    ) -> Option<R> {
        self.modify_measured(db, key, place, Measures::of_any, change)
    }

    /// Like [`Store::modify`], for a value that has the type `C`.
    #[inline]
    pub fn modify_collection<C: Collection, R>(
        &mut self,
        db: usize,
        key: Key<'_>,
        place: Place,
        change: impl FnOnce(&mut C) -> R,
    ) -> R {
        let change = |object: &mut Object| C::of_mut(object).map(change);
        let result = self.modify_measured(
            db,
            key,
            place,
            #[inline(always)]
            |object| Measures::of::<C>(object),
            change,
        );
        result.flatten().expect("the caller has checked the type")
    }

    #[inline]
    fn modify_measured<R>(
        &mut self,
        db: usize,
        key: Key<'_>,
        place: Place,
        measure: impl Fn(&Object) -> Measures,
        change: impl FnOnce(&mut Object) -> R,
    ) -> Option<R> {
        self.before_write(db, key.hash, place, Write::Set);
        if self.entry(db, place).is_cold() {
            self.expand(db, key.hash, place);
        }
        let database = &mut self.databases[db];
        let mut entry = database.table.entry_mut(place);
        let object = entry.object_mut()?;
        let before = measure(object);
        let is_followed = database.indexes.follow(object);
        if is_followed {
            database.indexes.before_change(key.bytes, object);
        }
        let result = change(object);
        if let Object::Hash(hash) = object
            && hash.len() != before.len
        {
            hash.share_names(&mut self.templates);
        }
        let after = measure(object);
        let may_compress = matches!(object, Object::Str(_) | Object::Module(_));
        if is_followed {
            let entry = database.table.entry(place);
            (database.indexes).after_change(key.bytes, Some(entry), &mut database.bytes);
        }
        database.sizes.change(before.bin, after.bin);
        match before.kind == after.kind {
            true => (database.types).resize(after.kind, before.memory, after.memory),
            false => {
                (database.types).convert(database.table.entry(place), before.kind, before.memory)
            }
        }
        database.resize(key.hash, before.memory, after.memory);
        if before.next_time != after.next_time {
            self.databases[db].move_field_time(key.hash, before.next_time, after.next_time);
        }
        if may_compress {
            self.enqueue(db, key.hash, place);
        }
        Some(result)
    }

    /// Puts an object in the place of another, which is freed in steps.
    pub(crate) fn replace_object(&mut self, db: usize, key: Key<'_>, place: Place, new: Object) {
        if let Some(old) = self.modify(db, key, place, |value| core::mem::replace(value, new)) {
            self.discard_object(old);
        }
    }

    /// Removes a key and returns its value.
    pub fn remove(&mut self, db: usize, key: Key<'_>, place: Place) -> Parts {
        let entry = self.take(db, key.hash, place);
        entry.into_parts()
    }

    /// Deletes a key; large values are freed in steps.
    pub fn delete(&mut self, db: usize, key: Key<'_>, place: Place) {
        let entry = self.take(db, key.hash, place);
        self.garbage.add_entry(entry);
    }

    /// Removes the entry at a place, given the key's hash.
    pub(super) fn take(&mut self, db: usize, hash: u64, place: Place) -> Entry {
        self.before_write(db, hash, place, Write::Remove);
        let database = &mut self.databases[db];
        let entry = database.table.remove(place);
        let memory = entry.view().memory();
        database.bytes -= memory;
        database.slots.remove(hash, memory);
        database.types.remove(entry.view());
        database.compression.remove(entry.view());
        database.sizes.remove(Bin::of_entry(entry.view()));
        self.databases[db].move_deadline(hash, entry.view().deadline(), None);
        self.databases[db].move_field_time(hash, entry.view().next_time(), None);
        if entry.view().is_blessed() {
            self.databases[db].index_blessed(hash, false);
        }
        if entry.view().is_object() {
            self.tell_indexes(db, Some(entry.view()), None);
        }
        entry
    }

    /// A number that changes whenever a database is emptied or replaced.
    pub fn flushes(&self) -> u64 {
        self.flushes
    }

    /// Empties a database; its table is freed in steps.
    pub fn flush(&mut self, db: usize) {
        self.notices.add_database(Some(db));
        self.usage.on_flush(db, &self.databases[db]);
        self.flushes += 1;
        let database = core::mem::replace(&mut self.databases[db], Database::new());
        self.databases[db].indexes = database.indexes.after_flush(self.modules, &self.hasher);
        self.listings.complete(db, &database.table, &self.hasher);
        let unneeded = match (&mut self.walk, database.walk_from) {
            (Some(walk), Some(from)) => walk.detach(db, database.table, from, database.bytes),
            _ => Some(database.table),
        };
        if self.walk.as_ref().is_some_and(Walk::is_finished) {
            self.walk = None;
        }
        if let Some(table) = unneeded {
            self.garbage.add_table(table, database.bytes);
        }
        self.garbage.add_times(database.deadlines);
        self.garbage.add_times(database.field_times);
        self.garbage.add_times(database.blessed);
        self.garbage.add_indexes(database.indexes);
    }

    /// Swaps two databases.
    pub fn swap(&mut self, a: usize, b: usize) {
        self.notices.add_database(Some(a));
        self.notices.add_database(Some(b));
        self.databases.swap(a, b);
        self.usage.on_swap(a, b);
        self.compression.on_swap();
        self.listings.swapped(a, b);
        if let Some(walk) = &mut self.walk {
            walk.swapped(a, b);
        }
    }

    /// Replaces all data by that of another store. The old data is freed in steps, and a running snapshot of it ends.
    pub fn replace(&mut self, other: Store) {
        let Store {
            databases,
            hasher,
            garbage,
            compression,
            templates,
            functions,
            function_bytes,
            ..
        } = other;
        self.announce_all();
        let old = core::mem::replace(&mut self.databases, databases);
        for (db, database) in old.iter().enumerate() {
            self.listings.complete(db, &database.table, &self.hasher);
            self.usage.on_flush(db, database);
        }
        self.discard_tables(old);
        self.garbage.append(garbage);
        self.hasher = hasher;
        self.compression.replace(compression);
        self.templates = templates;
        self.flushes += 1;
        (self.functions, self.function_bytes) = (functions, function_bytes);
        self.functions_version += 1;
        self.walk = None;
    }

    /// Frees the data of another store in steps.
    pub fn discard_all(&mut self, other: Store) {
        self.discard_tables(other.databases);
        self.garbage.append(other.garbage);
    }

    fn discard_tables(&mut self, databases: Databases) {
        for database in databases.into_vec() {
            self.garbage.add_table(database.table, database.bytes);
            self.garbage.add_times(database.deadlines);
            self.garbage.add_times(database.field_times);
            self.garbage.add_times(database.blessed);
            self.garbage.add_indexes(database.indexes);
        }
    }

    /// Frees a value, large ones in steps.
    pub fn discard_object(&mut self, object: Object) {
        self.garbage.add_object(object);
    }

    /// Frees part of the deleted data: about `budget` keys and chunks of values (some kilobytes each). Returns whether
    /// none is left.
    pub fn free_some(&mut self, budget: usize) -> bool {
        self.garbage.free_some(budget)
    }

    /// Frees all deleted data at once, which does not count for [`Store::freed`].
    pub fn free_all(&mut self) {
        self.garbage.free_all();
    }

    /// Approximate memory of deleted data that is not freed yet.
    pub fn garbage_bytes(&self) -> usize {
        self.garbage.bytes()
    }

    /// Deleted keys and values that are not freed yet (`lazyfree_pending_objects`).
    pub fn garbage(&self) -> usize {
        self.garbage.len()
    }

    /// Keys and values freed in steps since startup or [`Store::reset_freed`] (`lazyfreed_objects`).
    pub fn freed(&self) -> u64 {
        self.garbage.freed()
    }

    /// Resets [`Store::freed`] to 0.
    pub fn reset_freed(&mut self) {
        self.garbage.reset_freed();
    }

    /// The first key after `from` in the order of (expiry, hash), or the first of all if none follows; with its place.
    pub fn next_expiring(&self, db: usize, from: (u64, u64)) -> Option<((u64, u64), Place)> {
        let database = &self.databases[db];
        let at = (database.deadlines.after(from)).or_else(|| database.deadlines.first())?;
        let place = database.table.find_by(at.1, |e| {
            e.deadline() == Some(at.0) && self.hasher.hash(e.key()) == at.1
        })?;
        Some((at, place))
    }

    /// Checks the consistency of all data; O(n).
    ///
    /// # Panics
    /// An invariant does not hold.
    pub fn invariants(&self) {
        let functions = self.functions.iter().map(Vec::len);
        let all = self.databases.iter().map(Database::memory).chain(functions);
        let all = all.chain([self.compression.memory()]);
        assert_eq!(self.bytes(), all.sum(), "the total is up to date");
        for database in self.databases.iter() {
            database.invariants(&self.hasher, self.walk.is_some());
        }
    }
}
