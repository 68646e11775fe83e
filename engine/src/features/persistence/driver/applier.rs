//! Inserts the events of an RDB snapshot into a store: at start-up, on DEBUG RELOAD and during a full
//! synchronisation. [`LoadRules`] holds what differs between them; the caller handles errors (a server that cannot load
//! its files exits, a full synchronisation is retried).

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_keyspace::module::definitions;
use smallvec::SmallVec;

use crate::config::Config;
use crate::data::access;
use crate::face::Now;
use crate::features::scripting::state::libraries;
use crate::rdb::{BATCH_KEYS, Batch, BatchValue, Event, ITEM_AUX, KeyMeta};
use crate::resp::user_data;
use crate::snapshot::dataset;
use crate::snapshot::dataset::{Building, Limits};
use crate::store::{ItemMeta, Key, Store};

/// The cost of one part of a large collection, in items.
const PART_COST: usize = 64;

/// The cost of applying an event, in small items.
pub(crate) fn event_cost(event: &Event) -> usize {
    match event {
        Event::Part { .. } => PART_COST,
        _ => 1,
    }
}

/// This many keys or elements of a batch count as one item, and so do `BYTES_PER_ITEM` of its bytes.
pub(crate) const BATCHED_PER_ITEM: usize = 4;
const BYTES_PER_ITEM: usize = 2048;

/// The cost of applying a batch, in small items.
pub(crate) fn batch_cost(batch: &Batch<'_>) -> usize {
    (batch.keys.len() + batch.elements).div_ceil(BATCHED_PER_ITEM) + batch.bytes / BYTES_PER_ITEM
}

/// How to load a snapshot; depends on its source and on who loads it.
#[derive(Clone, Copy)]
pub(crate) struct LoadRules<'a> {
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
pub(crate) struct Applier {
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
    /// Whether an aux field with this name is a part of the data.
    pub(crate) fn takes_aux(name: &[u8]) -> bool {
        name == ITEM_AUX.as_bytes() || definitions::is_aux(name)
    }

    /// Applies a batch.
    ///
    /// # Errors
    /// The snapshot is invalid.
    pub(crate) fn apply_batch(
        &mut self,
        store: &mut Store,
        batch: Batch<'_>,
        rules: &LoadRules<'_>,
    ) -> Result<(), String> {
        let (db, limits) = (batch.db as usize, Limits::new(rules.config, store));
        if let Some((elements, left)) = &batch.part {
            let building = self.building.get_or_insert_default();
            return (building.add_elements(elements, *left, &limits)).map_err(|why| corrupt(&why));
        }
        let table = store.database(db).table();
        let names: SmallVec<Key<'_>, BATCH_KEYS> = (batch.keys.iter())
            .map(|key| store.hasher().key(key.name))
            .inspect(|name| table.prefetch_segment(name.hash))
            .collect();
        store.prefetch(names.iter().map(|name| (db, name.hash)));
        for (key, name) in batch.keys.into_iter().zip(names) {
            self.insert(store, (db, name), key.meta, key.value, rules, &limits)?;
        }
        Ok(())
    }

    /// Inserts a key, unless it has expired. The parts of a collection that came before belong to its value.
    #[inline(always)]
    fn insert(
        &mut self,
        store: &mut Store,
        (db, key): (usize, Key<'_>),
        meta: KeyMeta,
        value: BatchValue<'_>,
        rules: &LoadRules<'_>,
        limits: &Limits,
    ) -> Result<(), String> {
        let (begun, item) = (self.building.take(), self.item.take());
        if rules.is_dropped(meta.expire_ms) {
            if let Some(begun) = begun {
                begun.discard(store);
            }
            self.expired.push((db, key.bytes.to_vec()));
            return Ok(());
        }
        if let Some(place) = store.find(db, key) {
            if !rules.replace_existing {
                let key = user_data(key.bytes);
                return Err(format!("RDB has duplicated key '{key}' in DB {db}"));
            }
            store.delete(db, key, place);
        }
        let access = access::loaded(rules.config, rules.now, meta.idle_s, meta.frequency);
        let place = dataset::load_value(begun, value, limits, |value| {
            store.insert(db, key, value, meta.expire_ms, access)
        })
        .map_err(|why| corrupt(&format!("key '{}': {why}", user_data(key.bytes))))?;
        if meta.is_blessed {
            store.set_blessed(db, key, place, true);
        }
        if let Some(item) = item {
            store.set_item(db, key, place, item);
        }
        Ok(())
    }

    /// Applies an event; metadata changes nothing.
    ///
    /// # Errors
    /// The snapshot is invalid.
    pub(crate) fn apply(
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
                is_blessed,
            } => {
                let meta = KeyMeta {
                    expire_ms,
                    idle_s,
                    frequency,
                    is_blessed,
                };
                let key = (db as usize, store.hasher().key(&key));
                let limits = Limits::new(rules.config, store);
                self.insert(store, key, meta, BatchValue::Owned(value), rules, &limits)
            }
            Event::Aux { name, value } if name == ITEM_AUX.as_bytes() => {
                let item = ItemMeta::parse(&value).ok_or_else(|| corrupt("an item's flags"))?;
                self.item = Some(item);
                Ok(())
            }
            Event::Aux { name, value } if definitions::is_aux(&name) => {
                definitions::load(store, &name, &value)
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
    pub(crate) fn discard(self, store: &mut Store) {
        if let Some(building) = self.building {
            building.discard(store);
        }
    }
}

fn corrupt(why: &str) -> String {
    format!("Internal error in RDB reading: {why}")
}
