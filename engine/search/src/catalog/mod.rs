//! All indexes of a database, with their aliases. The store tells the catalog of each change of a key.
//!
//! Like the keys, it is emptied by FLUSHDB and goes along with SWAPDB.

mod access;
mod backlog;
mod entry;
mod expiry;
mod prefixes;
mod scan;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::pace::LOOKUP;
use reprise_keyspace::module::definitions::{Command, Upkeep, Version};
use reprise_keyspace::store::{Hasher, Index, Object, Table};
use reprise_value::mover::Mover;
use reprise_value::siphash::siphash;

pub use access::info;
pub(crate) use access::{
    build, change, definition, due, is_building, is_stalled, note_dialect, of, query, upkeep, with,
};
pub(crate) use entry::Entry;

use crate::aggregate::Cursors;
use crate::schema::Definition;
use crate::source::Source;
use crate::spelling::Dictionaries;
use crate::words::quoting;
use expiry::Expiry;
use prefixes::Prefixes;

/// The name of an index or an alias.
pub(crate) type Name = Rc<[u8]>;

/// What a name in a map takes beside its bytes.
const NAME_BYTES: usize = 64;

pub(crate) fn unknown_index(name: &[u8]) -> CommandError {
    quoting("SEARCH_INDEX_NOT_FOUND Index not found: ", name, "")
}

/// All indexes of a database, with their aliases.
pub(crate) struct Catalog {
    hasher: Hasher,
    entries: BTreeMap<Name, Entry>,
    /// The name of the index for which each stands.
    aliases: BTreeMap<Name, Name>,
    prefixes: Prefixes,
    /// The indexes with background work, in the order of their turns.
    busy: VecDeque<Name>,
    /// Dropped ones that are being freed. Their memory still counts.
    dropped: Vec<Entry>,
    expiry: Expiry,
    /// The memory of all this.
    bytes: usize,
    pub dictionaries: Dictionaries,
    /// The open cursors, which are not saved.
    pub cursors: Cursors,
    /// Counts only in a cluster.
    pub version: Version,
    /// The command that has led to this version, and the version before.
    last_change: Option<(Version, Command)>,
}

impl Catalog {
    pub(crate) fn new(hasher: &Hasher) -> Catalog {
        Catalog {
            hasher: *hasher,
            entries: BTreeMap::new(),
            aliases: BTreeMap::new(),
            prefixes: Prefixes::default(),
            busy: VecDeque::new(),
            dropped: Vec::new(),
            expiry: Expiry::default(),
            bytes: 0,
            dictionaries: Dictionaries::default(),
            cursors: Cursors::default(),
            version: Version::default(),
            last_change: None,
        }
    }

    pub(crate) fn boxed(hasher: &Hasher) -> Box<dyn Index> {
        Box::new(Catalog::new(hasher))
    }

    /// In the order of their names.
    pub(crate) fn entries(&self) -> impl ExactSizeIterator<Item = &Entry> {
        self.entries.values()
    }

    /// The index with this name, which is no alias.
    pub(crate) fn named(&self, name: &[u8]) -> Option<&Entry> {
        self.entries.get(name)
    }

    /// The index with this name or alias.
    pub(crate) fn find(&self, name: &[u8]) -> Option<&Entry> {
        (self.named(name)).or_else(|| self.named(self.aliases.get(name)?))
    }

    /// Each alias with the name of its index.
    pub(crate) fn aliases(&self) -> impl Iterator<Item = (&Name, &Name)> {
        self.aliases.iter()
    }

    /// Whether the catalog has no definition of any kind.
    fn is_blank(&self) -> bool {
        self.entries.is_empty() && self.dictionaries.is_empty()
    }

    /// Adds an index. With `scans` it will get the keys that exist, too.
    pub(crate) fn create(&mut self, definition: Definition, scans: bool) -> Outcome {
        if self.find(&definition.name).is_some() {
            return Err(CommandError::fixed(
                "SEARCH_INDEX_EXISTS Index already exists",
            ));
        }
        let entry = Entry::new(definition, self.hasher.keys(), scans);
        let name = Rc::clone(&entry.name);
        self.prefixes.add(&name, entry.definition());
        self.expiry.add(&entry);
        self.entries.insert(Rc::clone(&name), entry);
        self.edit(&name, |_| ());
        Ok(())
    }

    /// Changes the definition of an index, by its name or alias: its synonyms, or further fields.
    pub(crate) fn redefine(
        &mut self,
        name: &[u8],
        change: impl FnOnce(&mut Definition) -> Outcome,
    ) -> Outcome {
        let entry = self.find(name).ok_or_else(|| unknown_index(name))?;
        let (name, mut definition) = (
            Rc::clone(&entry.name),
            Definition::clone(entry.definition()),
        );
        change(&mut definition)?;
        self.edit(&name, |entry| entry.redefine(definition));
        Ok(())
    }

    /// Drops an index, if there is one with this name, and its aliases.
    pub(crate) fn drop_index(&mut self, name: &[u8]) {
        let Some(entry) = self.entries.remove(name) else {
            return;
        };
        let own = self.aliases().filter(|(_, index)| **index == entry.name);
        for alias in Vec::from_iter(own.map(|(alias, _)| Rc::clone(alias))) {
            self.remove_alias(&alias);
        }
        self.prefixes.remove(&entry.name, entry.definition());
        self.busy.retain(|busy| *busy != entry.name);
        self.expiry.remove(&entry);
        self.cursors.drop_index(name);
        self.dropped.push(entry);
    }

    /// Lets an alias stand for an index, whatever it stood for before.
    pub(crate) fn set_alias(&mut self, alias: &[u8], index: &[u8]) -> Outcome {
        let unknown = CommandError::fixed(
            "SEARCH_INDEX_NOT_FOUND Unknown index name (or name is an alias itself)",
        );
        let index = Rc::clone(&self.named(index).ok_or(unknown)?.name);
        if self.named(alias).is_some() {
            return Err(quoting(
                "SEARCH_ALIAS_CONFLICT Alias conflicts with the index ",
                alias,
                "",
            ));
        }
        if self.aliases.insert(alias.into(), index).is_none() {
            self.bytes += NAME_BYTES + alias.len();
        }
        Ok(())
    }

    pub(crate) fn has_alias(&self, alias: &[u8]) -> bool {
        self.aliases.contains_key(alias)
    }

    /// False if there is none.
    pub(crate) fn remove_alias(&mut self, alias: &[u8]) -> bool {
        let was_there = self.aliases.remove(alias).is_some();
        self.bytes -= usize::from(was_there) * (NAME_BYTES + alias.len());
        was_there
    }

    /// Adds an index for existing keys, in the place of any other with its name. An equal one stays.
    pub(crate) fn restore(&mut self, definition: Definition) -> Outcome {
        if (self.named(&definition.name)).is_some_and(|old| **old.definition() == definition) {
            return Ok(());
        }
        self.drop_index(&definition.name);
        self.remove_alias(&definition.name);
        self.create(definition, true)
    }

    /// Takes the definitions of another catalog in the place of its own.
    pub(crate) fn adopt(&mut self, other: Catalog) -> Outcome {
        for alias in Vec::from_iter(self.aliases.keys().cloned()) {
            self.remove_alias(&alias);
        }
        let gone = (self.entries.keys()).filter(|name| other.named(name).is_none());
        for name in Vec::from_iter(gone.cloned()) {
            self.drop_index(&name);
        }
        self.dictionaries = other.dictionaries.clone();
        for entry in other.entries() {
            self.restore(Definition::clone(entry.definition()))?;
        }
        (other.aliases()).try_for_each(|(alias, index)| self.set_alias(alias, index))
    }

    /// Advances the version by a command that has changed the definitions.
    pub(crate) fn note_change(&mut self, words: &[&[u8]]) {
        if !self.hasher.by_slot() {
            return;
        }
        let before = self.version;
        let changes = before.changes.saturating_add(1);
        let mix = |digest, word: &&[u8]| siphash((digest, changes), word);
        let digest = words.iter().fold(before.digest, mix);
        self.version = Version { changes, digest };
        self.last_change = Some((before, words.iter().map(|it| it.to_vec()).collect()));
    }

    pub(crate) fn set_version(&mut self, version: Version) {
        if self.hasher.by_slot() {
            (self.version, self.last_change) = (version, None);
        }
    }

    /// The one command that leads from a version to the present one, if that is known.
    pub(crate) fn change_since(&self, version: Version) -> Option<&Command> {
        let (before, command) = self.last_change.as_ref()?;
        (*before == version).then_some(command)
    }

    /// Changes an index that exists.
    pub(crate) fn edit<R>(&mut self, name: &[u8], change: impl FnOnce(&mut Entry) -> R) -> R {
        let entry = self.entries.get_mut(name).expect("it was found before");
        let result = change(entry);
        entry.settle(&mut self.bytes, &mut self.busy);
        result
    }

    /// Does a step of background work; returns whether another can follow at once.
    pub(crate) fn upkeep(&mut self, table: &Table, now_ms: u64, step: Upkeep) -> bool {
        let Upkeep {
            units,
            expires,
            has_room,
        } = step;
        (self.expiry).advance(&mut self.entries, now_ms, expires, self.hasher.by_slot());
        if let Some(name) = self.next_busy(has_room).and_then(|at| self.busy.remove(at)) {
            let (hasher, has_backlog) = (self.hasher, self.entries[&name].has_backlog());
            self.edit(&name, |entry| {
                entry.dequeue();
                if has_backlog {
                    entry.catch_up((table, &hasher), units);
                } else if entry.is_built() {
                    entry.upkeep(units);
                }
            });
            if !has_backlog {
                self.scan(&name, table, units);
            }
        }
        let has_garbage = !self.free_dropped(units / LOOKUP);
        self.cursors.upkeep(now_ms, units);
        has_garbage || self.cursors.has_upkeep() || self.next_busy(has_room).is_some()
    }

    /// The place of the busy index whose turn it is. A backlog has writes that were accepted, and needs no room.
    fn next_busy(&self, has_room: bool) -> Option<usize> {
        (self.busy.iter()).position(|name| has_room || self.entries[name].has_backlog())
    }

    /// Frees about `budget` allocations of dropped indexes; returns whether none is left.
    fn free_dropped(&mut self, budget: usize) -> bool {
        if let Some(freed) = self.dropped.pop_if(|entry| entry.free_step(budget.max(1))) {
            self.bytes -= freed.accounted();
        }
        self.dropped.is_empty()
    }

    /// Calls `tell` for each index that has to hear of a change of this key.
    #[inline]
    fn each_covering(&mut self, key: &[u8], mut tell: impl FnMut(&mut Entry)) {
        for name in self.prefixes.covering(key) {
            let entry = self.entries.get_mut(name).expect("it has prefixes");
            if !entry.will_scan(key, &self.hasher) {
                tell(entry);
                entry.settle(&mut self.bytes, &mut self.busy);
            }
        }
    }
}

impl Index for Catalog {
    fn follows_core_types(&self) -> bool {
        !self.entries.is_empty()
    }

    fn before_change(&mut self, _: &[u8], _: &Object) {}

    fn after_change(&mut self, key: &[u8], value: Option<&Object>, deadline: Option<u64>) {
        let now_ms = self.expiry.now_ms;
        match value.filter(|value| Source::is_one(value)) {
            Some(value) => self.each_covering(key, |it| it.put(key, value, deadline, now_ms)),
            None => self.each_covering(key, |it| it.remove(key)),
        }
    }

    fn after_new_deadline(&mut self, key: &[u8], deadline: Option<u64>) {
        self.each_covering(key, |entry| entry.set_deadline(key, deadline));
    }

    fn before_defrag(&mut self, key: &[u8], value: &Object) {
        self.each_covering(key, |entry| entry.index.release_vectors(key, value));
    }

    fn defrag_key(&mut self, key: &[u8], value: Option<&Object>, mover: &mut Mover<'_>) {
        self.each_covering(key, |entry| {
            entry.index.defrag_key(key, mover);
            entry.index.defrag_vectors(key, value, mover);
        });
    }

    /// Keeps a version, by which the other shards of a cluster know that they have to give the definitions back.
    fn after_flush(&self) -> Option<Box<dyn Index>> {
        let mut next = Catalog::new(&self.hasher);
        next.version = match self.is_blank() {
            true => self.version,
            false => self.version.flushed(),
        };
        (next.version != Version::default()).then(|| Box::new(next) as _)
    }

    fn memory(&self) -> usize {
        self.bytes + self.dictionaries.memory() + self.cursors.memory()
    }

    fn free_step(&mut self, budget: usize) -> bool {
        if self.dropped.is_empty() {
            (self.dropped).extend(self.entries.pop_first().map(|(_, entry)| entry));
        }
        self.free_dropped(budget)
            && self.entries.is_empty()
            && self.dictionaries.free_step(budget)
            && self.cursors.free_step(budget)
    }

    fn invariants(&self, table: &Table) {
        let entries = self.entries().chain(&self.dropped).map(Entry::accounted);
        let aliases = self.aliases.keys().map(|alias| NAME_BYTES + alias.len());
        assert_eq!(self.bytes, entries.chain(aliases).sum());
        for (alias, index) in &self.aliases {
            assert!(self.named(alias).is_none() && self.named(index).is_some());
        }
        for entry in self.entries() {
            assert!(!entry.needs_upkeep() || self.busy.contains(&entry.name));
            entry.invariants(table, &self.hasher);
        }
    }
}
