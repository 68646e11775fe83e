//! Links: a value names other keys, which a command on it uses although its arguments do not name them.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use crate::config::DataConfig;
use crate::data::context::Data;
use crate::store::{Key, Store};

/// How the values of a module are linked to other keys of their database.
#[derive(Debug)]
pub struct Links {
    /// The other keys that a command on a key may use; if the key is absent, those that may be created with it.
    pub of_key: OfKey,
    /// Called after RENAME has moved a value of any registered type.
    pub after_rename: fn(&mut Data<'_>, from: &[u8], to: Key<'_>),
}

type OfKey = fn(&Store, &DataConfig, db: usize, key: &[u8]) -> Vec<Vec<u8>>;

/// What [`Links::of_key`] says in all modules.
pub fn linked_keys(store: &Store, config: &DataConfig, db: usize, key: &[u8]) -> Vec<Vec<u8>> {
    let keys = all_links(store).flat_map(|links| (links.of_key)(store, config, db, key));
    keys.collect()
}

pub(crate) fn after_rename(d: &mut Data<'_>, from: &[u8], to: Key<'_>) {
    all_links(&d.keyspace.store).for_each(|links| (links.after_rename)(d, from, to));
}

fn all_links(store: &Store) -> impl Iterator<Item = &'static Links> + use<> {
    (store.modules().iter()).filter_map(|module| module.across_keys.links.as_ref())
}

/// The links that commands have used lately. A move of slots needs them, because the journal does not show them.
#[derive(Debug, Default)]
pub struct UsedLinks {
    are_wanted: bool,
    by_key: BTreeMap<(usize, Box<[u8]>), Names>,
}

type Names = BTreeSet<Box<[u8]>>;

impl UsedLinks {
    /// Forgets those so far, and says whether further ones are wanted.
    pub fn reset(&mut self, are_wanted: bool) {
        self.by_key.clear();
        self.are_wanted = are_wanted;
    }

    /// The keys that commands on `key` have used.
    pub fn of(&self, db: usize, key: &[u8]) -> impl Iterator<Item = &[u8]> + use<'_> {
        let found = (!self.by_key.is_empty()).then(|| self.by_key.get(&(db, key.into())));
        found.flatten().into_iter().flatten().map(|name| &**name)
    }
}

impl Data<'_> {
    /// A write on `key` must call this before it reads or writes a linked key.
    pub fn use_link(&mut self, key: &[u8], linked: &[u8]) {
        let used = &mut self.keyspace.used_links;
        if used.are_wanted {
            let names = used.by_key.entry((self.db, key.into())).or_default();
            names.insert(linked.into());
        }
    }

    /// A write on `key` must call this when it changes a linked key that its words do not name. The change log then has
    /// `TOUCH linked key`, which changes nothing when it is applied, but lets history and undo find the linked key.
    pub fn note_linked_write(&mut self, key: &[u8], linked: &[u8]) {
        (self.keyspace.effects).log_only(self.db, &[b"TOUCH", linked, key]);
    }
}
