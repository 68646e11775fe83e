//! The dataset, with all that follows its changes. WATCH, blocked clients, client-side caching and other
//! [readers](NoticeReader) get the store's notices. The journal and keyspace notifications need to know what a command
//! meant, and get that from the command.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::any::Any;

use super::effects::Effects;
use super::long::Handover;
use super::stats::Stats;
use crate::changes::Cause;
use crate::client::{KeyEvents, Watches};
use crate::config::{DataConfig, NotifyEvents};
use crate::data_type::Types;
use crate::face::Now;
use crate::journal::Journal;
use crate::module::links::UsedLinks;
use crate::module::query::Scope;
use crate::random::Random;
use crate::store::{Key, Notice, Place, Signal, Store, Use};

/// The dataset, and all that is notified of its changes.
pub struct Keyspace {
    /// The databases.
    pub store: Store,
    /// The journal, from which replicas and the append-only file read.
    pub journal: Journal,
    /// What the running command will write to the journal.
    pub effects: Effects,
    /// Clients that watch keys, are blocked on them, or cache them.
    pub watches: Watches,
    /// Keyspace notifications of the running command.
    pub events: KeyEvents,
    /// The random number generator for commands.
    pub random: Random,
    /// Changes since the start, as `rdb_changes_since_last_save` counts them.
    pub changes: u64,
    /// Like `changes`, but each command counts at most as many as it has arguments: FLUSHALL, for example, adds no
    /// data.
    pub capped_changes: u64,
    /// The registered types, for RESTORE.
    pub(crate) types: Types,
    /// What commands may allocate depends on this.
    pub memory: super::allowance::MemoryUse,
    /// What a long command has left to do, or has prepared.
    pub long: Handover,
    /// VSIM counts a comparison as the work that it was without vector instructions. Only for old recordings.
    pub has_old_vector_costs: bool,
    /// Set for the handler of a query.
    pub scope: Option<Scope>,
    /// For moves of slots.
    pub used_links: UsedLinks,
    readers: Vec<Box<dyn NoticeReader>>,
}

/// Something outside of the store that follows the data by its notices. A module has an [`Index`](crate::store::Index) instead.
pub trait NoticeReader: Any {
    /// Called for each notice in order, when the command or step that left it has ended.
    fn read(&mut self, notice: Notice<'_>, store: &Store);

    /// Called instead for what the server has done by itself: expiry, eviction, the keys of a lost slot.
    fn read_by_server(&mut self, notice: Notice<'_>, store: &Store) {
        self.read(notice, store);
    }
}

/// Why the server itself deletes a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeletionCause {
    /// The key has expired.
    Expired,
    /// The key was evicted because of `maxmemory`.
    Evicted,
    /// The key's slot belongs to another node of the cluster now.
    Moved,
}

impl DeletionCause {
    fn event(self) -> (NotifyEvents, &'static str) {
        match self {
            DeletionCause::Expired => (NotifyEvents::EXPIRED, "expired"),
            DeletionCause::Evicted => (NotifyEvents::EVICTED, "evicted"),
            DeletionCause::Moved => (NotifyEvents::GENERIC, "del"),
        }
    }

    fn logged(self) -> Cause {
        match self {
            DeletionCause::Expired => Cause::Expiry,
            DeletionCause::Evicted => Cause::Eviction,
            DeletionCause::Moved => Cause::Migration,
        }
    }

    fn verb(self, config: &DataConfig) -> &'static [u8] {
        deletion(match self {
            DeletionCause::Expired => config.lazyfree_lazy_expire,
            DeletionCause::Evicted => config.lazyfree_lazy_eviction,
            DeletionCause::Moved => false,
        })
    }
}

/// The command that is journalled for a deletion.
pub fn deletion(lazy: bool) -> &'static [u8] {
    if lazy { b"UNLINK" } else { b"DEL" }
}

impl Keyspace {
    /// A keyspace with these databases and an empty journal.
    pub fn new(store: Store, random: Random, types: Types) -> Keyspace {
        Keyspace {
            store,
            journal: Journal::new(0),
            memory: Default::default(),
            effects: Effects::default(),
            watches: Watches::default(),
            events: KeyEvents::default(),
            random,
            changes: 0,
            capped_changes: 0,
            types,
            long: Handover::default(),
            has_old_vector_costs: false,
            scope: None,
            used_links: UsedLinks::default(),
            readers: Vec::new(),
        }
    }

    /// Passes the store's notices to all that listen. To be called after each command; [`Keyspace::write`] does it for
    /// other writes.
    #[inline(always)]
    pub fn deliver_notices(&mut self) {
        if self.store.queued_notices() > 0 {
            self.deliver_notices_at(0);
        }
    }

    /// Like [`Keyspace::deliver_notices`], where keys that have expired before this time may have been swapped in.
    #[cold]
    pub(crate) fn deliver_notices_at(&mut self, due_before: u64) {
        self.watches.read_notices(&self.store, due_before);
        for reader in &mut self.readers {
            for (notice, signal) in self.store.notices() {
                match signal {
                    Signal::ByServer => reader.read_by_server(notice, &self.store),
                    _ => reader.read(notice, &self.store),
                }
            }
        }
        self.store.clear_notices();
        self.update_listeners();
    }

    /// Has the store give notices if anybody listens. To be called when a client begins to wait for keys or to cache
    /// them; that the last has stopped is found out at the next write.
    pub fn update_listeners(&mut self) {
        self.store.want_notices(self.has_listeners());
    }

    fn has_listeners(&self) -> bool {
        self.watches.need_notices() || !self.readers.is_empty()
    }

    /// Starts to watch a key; returns its version.
    pub fn watch(&mut self, db: usize, key: &[u8]) -> u64 {
        self.store.want_notices(true);
        self.watches.watch_in(&self.store, db, key)
    }

    /// Adds a reader. Its first notice is [`Notice::AllReplaced`].
    pub fn add_reader(&mut self, mut reader: Box<dyn NoticeReader>) {
        reader.read(Notice::AllReplaced, &self.store);
        self.readers.push(reader);
        self.update_listeners();
    }

    /// The reader of this type.
    pub fn reader<R: NoticeReader>(&self) -> Option<&R> {
        (self.readers.iter()).find_map(|reader| (&**reader as &dyn Any).downcast_ref())
    }

    /// The reader of this type, for changing it.
    pub fn reader_mut<R: NoticeReader>(&mut self) -> Option<&mut R> {
        (self.readers.iter_mut()).find_map(|reader| (&mut **reader as &mut dyn Any).downcast_mut())
    }

    /// Drops the reader of this type.
    pub fn remove_reader<R: NoticeReader>(&mut self) {
        (self.readers).retain(|reader| !(&**reader as &dyn Any).is::<R>());
        self.update_listeners();
    }

    /// Changes the store outside of a command on data, and delivers the notices with this signal.
    pub fn write<R>(&mut self, signal: Signal, write: impl FnOnce(&mut Store) -> R) -> R {
        let result = self.store.with_signal(signal, write);
        self.deliver_notices();
        result
    }

    /// Checks, between two events, that no notice is lost or late.
    ///
    /// # Panics
    /// One is.
    pub fn check_notices(&self) {
        assert_eq!(self.store.queued_notices(), 0, "notices are delivered");
        let is_heard = self.store.wants_notices() || !self.has_listeners();
        assert!(is_heard, "listeners get notices");
    }

    /// Counts the changes of the command that has run, and journals them: see [`Effects::end`].
    #[inline(always)]
    pub fn end_command(&mut self, db: usize, write: bool, args: &[&[u8]], raw: Option<&[u8]>) {
        if self.effects.dirty > 0 {
            self.changes += self.effects.dirty;
            self.capped_changes += self.effects.dirty.min(args.len() as u64);
        }
        self.effects.end(&mut self.journal, db, write, args, raw);
    }

    /// Deletes a key while a command runs; the deletion is journalled before the command's own effects.
    pub fn remove(
        &mut self,
        counted: (&DataConfig, &mut Stats),
        db: usize,
        key: Key<'_>,
        place: Place,
        cause: DeletionCause,
    ) {
        (self.store).with_signal(Signal::ByServer, |store| store.delete(db, key, place));
        let verb = cause.verb(counted.0);
        self.split().1.notify(counted, db, key.bytes, cause);
        self.effects
            .also_because(cause.logged(), db, &[verb, key.bytes]);
    }

    /// Deletes a key between commands.
    pub fn remove_between_commands(
        &mut self,
        counted: (&DataConfig, &mut Stats),
        db: usize,
        key: Key<'_>,
        place: Place,
        cause: DeletionCause,
    ) {
        self.write(Signal::ByServer, |store| store.delete(db, key, place));
        if cause == DeletionCause::Evicted {
            self.store.usage.note(db, key.hash, Use::Evict);
        }
        self.split()
            .1
            .notify_and_journal(counted, db, key.bytes, cause);
    }

    /// Deletes up to `most` expired keys of a database; returns their number.
    pub fn expire_due(
        &mut self,
        (config, stats): (&DataConfig, &mut Stats),
        db: usize,
        now: Now,
        most: usize,
    ) -> usize {
        let (store, mut observers) = self.split();
        let expired = |key: &[u8]| {
            observers.notify_and_journal((config, &mut *stats), db, key, DeletionCause::Expired);
        };
        let count = store.with_signal(Signal::ByServer, |store| {
            store.delete_due(db, now.unix_ms(), most, expired)
        });
        self.deliver_notices();
        count
    }

    fn split(&mut self) -> (&mut Store, Observers<'_>) {
        let observers = Observers {
            journal: &mut self.journal,
            effects: &mut self.effects,
            events: &mut self.events,
            changes: &mut self.changes,
        };
        (&mut self.store, observers)
    }
}

/// All that needs to know why a key is deleted.
struct Observers<'a> {
    journal: &'a mut Journal,
    effects: &'a mut Effects,
    events: &'a mut KeyEvents,
    changes: &'a mut u64,
}

impl Observers<'_> {
    fn notify(
        &mut self,
        (config, stats): (&DataConfig, &mut Stats),
        db: usize,
        key: &[u8],
        cause: DeletionCause,
    ) {
        let (class, name) = cause.event();
        (self.events).note(config.notify_keyspace_events, class, db, name, key);
        match cause {
            DeletionCause::Expired => stats.expired += 1,
            DeletionCause::Evicted => stats.evicted += 1,
            DeletionCause::Moved => {}
        }
    }

    /// Like `notify`, and journals the deletion on its own.
    fn notify_and_journal(
        &mut self,
        counted: (&DataConfig, &mut Stats),
        db: usize,
        key: &[u8],
        cause: DeletionCause,
    ) {
        let verb = cause.verb(counted.0);
        self.notify(counted, db, key, cause);
        *self.changes += 1;
        self.effects
            .by_server(self.journal, cause.logged(), db, &[verb, key]);
    }
}
