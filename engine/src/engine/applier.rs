//! Inserts the events of an RDB snapshot into a store: at start-up, on DEBUG RELOAD and during a full
//! synchronisation. [`LoadRules`] holds what differs between them; the caller handles errors (a server that cannot load
//! its files exits, a full synchronisation is retried).

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::config::Config;
use crate::data::access;
use crate::face::Now;
use crate::rdb::{Event, ITEM_AUX, Plain};
use crate::resp::user_data;
use crate::snapshot::dataset;
use crate::snapshot::dataset::{Building, Limits};
use crate::state::libraries;
use crate::store::{ItemMeta, Store};

/// The cost of one part of a large collection, in items.
const PART_COST: usize = 64;

/// The cost of applying an event, in small items.
pub(super) fn event_cost(event: &Event) -> usize {
    match event {
        Event::Part { .. } => PART_COST,
        _ => 1,
    }
}

/// How to load a snapshot; depends on its source and on who loads it.
#[derive(Clone, Copy)]
pub(super) struct LoadRules<'a> {
    /// Size limits of compact encodings, and the eviction policy (LRU or LFU).
    pub config: &'a Config,
    /// The time.
    pub now: Now,
    /// Keep expired keys: the primary decides when they go, or the AOF that follows the snapshot relies on them.
    pub keep_expired: bool,
    /// Replace existing keys and libraries (DEBUG RELOAD); otherwise they are an error.
    pub replace_existing: bool,
    /// The snapshot's length is known, which bounds the number of keys: its RESIZEDB counts can be trusted.
    pub size_known: bool,
}

impl LoadRules<'_> {
    fn is_dropped(&self, expire_ms: Option<u64>) -> bool {
        !self.keep_expired && expire_ms.is_some_and(|at| at < self.now.unix_ms())
    }
}

/// State kept between events.
#[derive(Default)]
pub(super) struct Applier {
    /// A large collection that has arrived in part.
    building: Option<Building>,
    /// The store's function libraries by name; filled when the snapshot's first library arrives.
    libraries: Option<BTreeMap<Vec<u8>, Vec<u8>>>,
    /// What memcached keeps with the next key.
    item: Option<ItemMeta>,
    /// Expired keys that were dropped, with their databases.
    pub expired: Vec<(usize, Vec<u8>)>,
}

impl Applier {
    /// Inserts keys with short string values.
    ///
    /// # Errors
    /// A key exists already.
    pub fn insert_plain_keys(
        &mut self,
        store: &mut Store,
        keys: &[Plain<'_>],
        rules: &LoadRules<'_>,
    ) -> Result<(), String> {
        let inserted = dataset::insert_plain(
            store,
            keys,
            |plain| access::loaded(rules.config, rules.now, plain.idle_s, plain.frequency),
            |store, plain| {
                let db = plain.db as usize;
                if rules.is_dropped(plain.expire_ms) {
                    self.expired.push((db, plain.key.to_vec()));
                    return false;
                }
                if rules.replace_existing {
                    store.forget(db, plain.key);
                }
                true
            },
        );
        inserted.map_err(|at| duplicate_key(keys[at].db, keys[at].key))?;
        if let Some(first) = keys.first()
            && let Some(item) = self.item.take()
            && !rules.is_dropped(first.expire_ms)
        {
            store.set_item_by_name(first.db as usize, first.key, item);
        }
        Ok(())
    }

    /// Applies an event; metadata changes nothing.
    ///
    /// # Errors
    /// The snapshot is invalid.
    pub fn apply(
        &mut self,
        store: &mut Store,
        event: Event,
        rules: &LoadRules<'_>,
    ) -> Result<(), String> {
        match event {
            Event::SelectDb(db) if db as usize >= store.databases().len() => Err(format!(
                "Data file was created with a Redis server configured to handle more than {} databases",
                store.databases().len()
            )),
            Event::ResizeDb { db, keys, expires } => {
                // Keys with a TTL may have expired: reserve no room for them.
                let stay = if rules.keep_expired {
                    keys
                } else {
                    keys.saturating_sub(expires)
                };
                if rules.size_known {
                    store.expect(db as usize, usize::try_from(stay).unwrap_or(usize::MAX));
                }
                Ok(())
            }
            Event::Part { value, left } => {
                let limits = Limits::new(rules.config, store);
                let building = self.building.get_or_insert_default();
                (building.add(value, left, &limits)).map_err(|why| corrupt(&why))
            }
            Event::Key {
                db,
                key,
                expire_ms,
                value,
                idle_s,
                frequency,
            } => {
                let (begun, item) = (self.building.take(), self.item.take());
                let database = db as usize;
                if rules.is_dropped(expire_ms) {
                    if let Some(begun) = begun {
                        begun.discard(store);
                    }
                    self.expired.push((database, key));
                    return Ok(());
                }
                if rules.replace_existing {
                    store.forget(database, &key);
                }
                let access = access::loaded(rules.config, rules.now, idle_s, frequency);
                let limits = Limits::new(rules.config, store);
                match dataset::insert(
                    store, database, &key, begun, value, expire_ms, access, &limits,
                ) {
                    Ok(true) => {
                        if let Some(item) = item {
                            store.set_item_by_name(database, &key, item);
                        }
                        Ok(())
                    }
                    Ok(false) => Err(duplicate_key(db, &key)),
                    Err(why) => {
                        let key = user_data(&key);
                        Err(corrupt(&format!("key '{key}': {why}")))
                    }
                }
            }
            Event::Aux { name, value } if name == ITEM_AUX.as_bytes() => {
                let item = ItemMeta::parse(&value).ok_or_else(|| corrupt("an item's flags"))?;
                self.item = Some(item);
                Ok(())
            }
            Event::Function(code) => self.library(store, code, rules.replace_existing),
            _ => Ok(()),
        }
    }

    /// Stores a library's code. Libraries are compiled once all have been loaded.
    fn library(
        &mut self,
        store: &mut Store,
        code: Vec<u8>,
        replace_existing: bool,
    ) -> Result<(), String> {
        let by_name = self.libraries.get_or_insert_with(|| {
            let named = |code: &[u8]| Some((libraries::name(code).ok()?, code.to_vec()));
            store.functions().filter_map(named).collect()
        });
        // A library without a name cannot be used, nor conflict with another.
        if let Ok(name) = libraries::name(&code) {
            match by_name.insert(name.clone(), code.clone()) {
                Some(_) if !replace_existing => {
                    let name = String::from_utf8_lossy(&name);
                    return Err(format!(
                        "Failed loading library, Library '{name}' already exists"
                    ));
                }
                Some(old) => store.drop_function(&old),
                None => {}
            }
        }
        store.keep_function(code);
        Ok(())
    }

    /// Discards an incomplete collection: the snapshot is not wanted any more. Its memory is freed in steps.
    pub fn discard(self, store: &mut Store) {
        if let Some(building) = self.building {
            building.discard(store);
        }
    }
}

fn duplicate_key(db: u32, key: &[u8]) -> String {
    let key = user_data(key);
    format!("RDB has duplicated key '{key}' in DB {db}")
}

fn corrupt(why: &str) -> String {
    format!("Internal error in RDB reading: {why}")
}
