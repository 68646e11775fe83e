//! Converts the store to the snapshot format, in steps, and back.

use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use smallvec::SmallVec;

use crate::config::DataConfig;
use crate::data::limits::{hash_limits, list_limits, zset_limits};
use crate::data::string::encoded;
use crate::data::{access, set};
use crate::data_type::{Purpose, Saving};
use crate::face::Now;
use crate::module::definitions::Records;
use crate::rdb::{
    self, BatchValue, Elements, Encoder, HeldText, KeyMeta, ListPart, StreamPosition, TextPosition,
    ValueView,
};
use crate::store::{
    Collection, DatabaseSize, ItemMeta, Object, OwnedValue, SnapshotItem, SnapshotValue, Store,
    Value, ValueRef, WHOLE_INLINE_MAX,
};
use crate::value::hash::{self, Hash};
use crate::value::hashtable::{self, Position, TOGETHER};
use crate::value::intset::IntSet;
use crate::value::list::chunk::Chunk;
use crate::value::list::node::Node;
use crate::value::list::{self, List};
use crate::value::long_text::LongText;
use crate::value::pack::Pack;
use crate::value::set::Set;
use crate::value::stream::Stream;
use crate::value::zset::{self, Updated, ZSet};

/// No snapshot takes longer.
const SNAPSHOT_MAX_S: u32 = 86_400;

/// Approximate number of bytes encoded in one step.
const STEP_BYTES: usize = 32 * 1024;

/// Elements of a large collection that are encoded at a time.
const STEP_ELEMENTS: usize = 64;

/// A collection with fewer elements stays in the cache while it is built.
const PREFETCH_MIN_ELEMENTS: usize = 16 << 10;

/// The configured limits of the compact encodings.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    hash: hash::Limits,
    set: crate::value::set::Limits,
    zset: hash::Limits,
    list: crate::value::list::Limits,
}

impl Limits {
    /// The limits for this store, or one with the same hash function.
    pub fn new(config: &DataConfig, store: &Store) -> Limits {
        Limits {
            hash: hash_limits(config, store),
            set: set::limits(config, store),
            zset: zset_limits(config, store),
            list: list_limits(config),
        }
    }
}

/// What a snapshot stores with each key about its use, depending on the `maxmemory` policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccessMeta {
    /// Nothing.
    None,
    /// LRU: seconds since the last use. Pauses the present value of the access clock.
    Idle(u32),
    /// LFU: the use counter after decay. Pauses the present time and `lfu-decay-time`.
    Frequency(Now, u32),
}

/// Encodes a walk of the store as a snapshot.
pub struct Writer {
    encoder: Encoder,
    sizes: Vec<DatabaseSize>,
    /// The database of the last SELECTDB opcode.
    db: Option<usize>,
    access: AccessMeta,
    /// See [`access::idle_mask`].
    idle_mask: u32,
    /// What is left of the modules' definitions, which come before the keys.
    records: Option<Records>,
    /// Values too large for one step; the first is being written.
    large: VecDeque<Large>,
    /// Large streams; the first is being written.
    streams: VecDeque<LargeStream>,
    walked: bool,
    /// Where [records](rdb::record) begin in the bytes that were not taken, if anybody wants to know.
    starts: Option<Vec<usize>>,
    /// The number of keys written.
    pub keys: u64,
}

/// A large value that is being written. It shares the value as it was when the snapshot began; a command that changes
/// the value copies what it changes.
struct Large {
    db: usize,
    key: Vec<u8>,
    meta: KeyMeta,
    item: Option<ItemMeta>,
    value: LargeValue,
    /// The next element; `None` if the key is not written yet.
    next: Option<Position>,
}

enum LargeValue {
    Hash(Hash),
    Set(Set),
    /// With the number of members not written yet: like Redis, it begins with the last.
    ZSet(ZSet, usize),
    /// With the index of the next element.
    List(Rc<List>, usize),
    Str(LongText, TextPosition),
    Held(HeldText),
    Registered(Saving),
}

impl LargeValue {
    /// Frees a value that is no longer needed. It may hold the last reference to it, so the store frees it in steps.
    fn discard(self, store: &mut Store) {
        store.discard_object(match self {
            LargeValue::Hash(hash) => Object::Hash(hash),
            LargeValue::Set(set) => Object::Set(set),
            LargeValue::ZSet(set, _) => Object::ZSet(set),
            LargeValue::List(list, _) => Object::List(list),
            LargeValue::Registered(saving) => Object::Module(saving.into_value()),
            LargeValue::Str(..) | LargeValue::Held(_) => return,
        });
    }

    /// Writes the key, the type and the length.
    fn begin(&self, encoder: &mut Encoder, key: &[u8], meta: &KeyMeta) {
        match self {
            LargeValue::Hash(hash) => match hash.next_time() {
                None => encoder.hash(key, meta, hash.len() as u64),
                Some(first) => encoder.timed_hash(key, meta, hash.len() as u64, first),
            },
            LargeValue::Set(set) => match set.next_time() {
                None => encoder.set(key, meta, set.len() as u64),
                Some(first) => encoder.timed_set(key, meta, set.len() as u64, first),
            },
            LargeValue::ZSet(set, _) => encoder.zset(key, meta, set.len() as u64),
            LargeValue::List(list, _) => encoder.list(key, meta, list.nodes() as u64),
            LargeValue::Str(..) | LargeValue::Held(_) => encoder.text(key, meta),
            LargeValue::Registered(saving) => encoder.registered(key, meta, saving.info()),
        }
    }

    /// Writes some elements; returns the position of the next, `None` at the end.
    fn step(&mut self, encoder: &mut Encoder, from: Position) -> Option<Position> {
        match self {
            LargeValue::Hash(hash) => {
                let mut pairs = hash.as_table()?.iter_from(from);
                for _ in 0..STEP_ELEMENTS {
                    let (field, value) = pairs.next()?;
                    match hash.next_time() {
                        None => encoder.pair(field, value),
                        Some(first) => encoder.timed_pair(field, value, hash.time(field), first),
                    }
                }
                Some(pairs.position())
            }
            LargeValue::List(list, next) => {
                *next = list.visit_node(*next, |node| encoder.list_node(node))?;
                Some(from)
            }
            LargeValue::Str(text, at) => (!at.step(text, encoder)).then_some(from),
            LargeValue::Held(text) => (!text.step(encoder)).then_some(from),
            LargeValue::Registered(saving) => (!saving.step(encoder, STEP_BYTES)).then_some(from),
            LargeValue::Set(set) => {
                set.part(from, STEP_ELEMENTS, |member| encoder.member_of(set, member))
            }
            LargeValue::ZSet(set, left) => {
                let next = left.saturating_sub(STEP_ELEMENTS);
                for (member, score) in set.slice(next..*left, true) {
                    encoder.member(&member.text(), score);
                }
                *left = next;
                (next > 0).then_some(from)
            }
        }
    }
}

/// A large stream that is being written.
struct LargeStream {
    db: usize,
    key: Vec<u8>,
    meta: KeyMeta,
    stream: Rc<Stream>,
    /// The present position; `None` if the key is not written yet.
    next: Option<StreamPosition>,
}

impl Writer {
    /// `encoder` has written the header. `sizes` is the result of [`Store::begin_walk`]; `None`: a snapshot without
    /// keys.
    pub fn new(encoder: Encoder, sizes: Option<Vec<DatabaseSize>>, access: AccessMeta) -> Writer {
        Writer {
            encoder,
            walked: sizes.is_none(),
            sizes: sizes.unwrap_or_default(),
            db: None,
            access,
            idle_mask: access::CLOCK_MASK,
            records: None,
            large: VecDeque::new(),
            streams: VecDeque::new(),
            starts: None,
            keys: 0,
        }
    }

    /// Writes these before the keys.
    pub fn with_records(self, records: Option<Records>) -> Writer {
        Writer { records, ..self }
    }

    /// Notes for [`Writer::take_starts`] where each key's [record](rdb::record) begins, and where the last one ends.
    pub fn with_starts(self, is_wanted: bool) -> Writer {
        let starts = is_wanted.then(Vec::new);
        Writer { starts, ..self }
    }

    /// Moves the starts of records to `out`. They are positions in the bytes of [`Writer::take`], so call both together.
    pub fn take_starts(&mut self, out: &mut Vec<usize>) {
        if let Some(starts) = &mut self.starts {
            out.append(starts);
        }
    }

    /// Takes idle times from these bits of the access fields: see [`access::idle_mask`].
    pub fn with_idle_mask(self, idle_mask: u32) -> Writer {
        Writer { idle_mask, ..self }
    }

    /// Cancels the snapshot. Values that only it still holds are freed in steps.
    pub fn abandon(self, store: &mut Store) {
        for large in self.large {
            large.value.discard(store);
        }
        for large in self.streams {
            store.discard_object(Object::Stream(large.stream));
        }
    }

    /// Takes the encoded bytes.
    pub fn take(&mut self) -> Bytes {
        self.encoder.take()
    }

    /// The number of encoded bytes that were not taken.
    pub fn pending(&self) -> usize {
        self.encoder.pending()
    }

    /// Encodes up to `pieces` buckets, or parts of large values; returns true when the snapshot is complete.
    pub fn step(&mut self, store: &mut Store, pieces: usize) -> bool {
        let room = STEP_BYTES + STEP_BYTES / 8;
        self.encoder.expect(room.saturating_sub(self.pending()));
        for _ in 0..pieces {
            if self.encoder.pending() >= STEP_BYTES {
                return false;
            }
            if let Some(records) = &mut self.records {
                if let Some(record) = records.next() {
                    self.encoder.plain_aux(rdb::INDEX_AUX, &record);
                    continue;
                }
                self.records = None;
            }
            if !self.large.is_empty() {
                self.large_step(store);
            } else if !self.streams.is_empty() {
                self.stream_step(store);
            } else if self.walked {
                self.note_start();
                self.encoder.end();
                return true;
            } else {
                self.walked = store.walk_step(|item| self.item(item));
            }
        }
        false
    }

    fn note_start(&mut self) {
        if let Some(starts) = &mut self.starts {
            starts.push(self.encoder.pending());
        }
    }

    /// Begins a key.
    fn select(&mut self, db: usize) {
        self.note_start();
        if self.db != Some(db) {
            self.db = Some(db);
            let size = self.sizes.iter().find(|s| s.db == db);
            let (keys, expires) = size.map_or((0, 0), |s| (s.keys as u64, s.expires as u64));
            self.encoder.select_db(db as u32, keys, expires);
        }
    }

    fn item(&mut self, item: SnapshotItem<'_>) {
        let (idle_s, frequency) = match self.access {
            AccessMeta::None => (None, None),
            AccessMeta::Idle(clock) => {
                let idle = clock.wrapping_sub(item.access) & self.idle_mask;
                // The key was read after the snapshot began.
                let is_ahead = self.idle_mask - idle < SNAPSHOT_MAX_S;
                let idle = if is_ahead { 0 } else { idle };
                (Some(u64::from(idle)), None)
            }
            AccessMeta::Frequency(now, decay_time) => {
                let counter = access::frequency(decay_time, now, item.access);
                (None, Some(counter as u8))
            }
        };
        let meta = KeyMeta {
            expire_ms: item.deadline,
            idle_s,
            frequency,
            is_blessed: item.is_blessed,
        };
        self.keys += 1;
        let mut large = |value| {
            self.large.push_back(Large {
                db: item.db,
                key: item.key.to_vec(),
                meta,
                item: item.item,
                value,
                next: None,
            });
        };
        let value = match item.value {
            SnapshotValue::Held(text) => return large(LargeValue::Held(HeldText::new(text))),
            SnapshotValue::Plain(value) => value,
        };
        let pairs;
        let view = match value {
            ValueRef::Inline(bytes) => ValueView::Str(bytes),
            ValueRef::Int(n) => ValueView::Int(n),
            ValueRef::Object(Object::Str(bytes)) if bytes.len() > STEP_BYTES => {
                return large(LargeValue::Str(bytes.clone(), TextPosition::Begin));
            }
            ValueRef::Object(Object::Str(bytes)) => ValueView::Str(bytes),
            ValueRef::Object(Object::Stream(stream)) if stream.memory_bytes() > STEP_BYTES => {
                let large = LargeStream {
                    db: item.db,
                    key: item.key.to_vec(),
                    meta,
                    stream: Rc::clone(stream),
                    next: None,
                };
                self.streams.push_back(large);
                return;
            }
            ValueRef::Object(Object::Stream(stream)) => ValueView::Stream(stream),
            ValueRef::Object(Object::Hash(hash)) => match hash.to_pack() {
                Some(_) if hash.next_time().is_some() => ValueView::HashTimed(hash),
                Some(pack) => {
                    pairs = pack;
                    ValueView::HashPack(&pairs)
                }
                None => return large(LargeValue::Hash(hash.clone())),
            },
            ValueRef::Object(Object::List(list)) if list.nodes() > 1 => {
                return large(LargeValue::List(Rc::clone(list), 0));
            }
            ValueRef::Object(Object::List(list)) => ValueView::List(list),
            ValueRef::Object(Object::Module(value)) => {
                let saving = Saving::new(value.clone(), item.key, Purpose::Keep);
                return large(LargeValue::Registered(saving));
            }
            ValueRef::Object(Object::Set(set)) if set.as_table().is_some() => {
                return large(LargeValue::Set(set.clone()));
            }
            ValueRef::Object(Object::Set(set)) => ValueView::Set(set),
            ValueRef::Object(Object::ZSet(set)) => match set.as_pack() {
                Some(pack) => ValueView::ZSetPack(pack),
                None => return large(LargeValue::ZSet(set.clone(), set.len())),
            },
        };
        self.select(item.db);
        write_item(&mut self.encoder, item.item);
        self.encoder.key(item.key, &meta, view);
    }

    fn stream_step(&mut self, store: &mut Store) {
        let Some(LargeStream { db, next, .. }) = self.streams.front() else {
            return;
        };
        if next.is_none() {
            self.select(*db);
            let large = &self.streams[0];
            self.encoder.stream(&large.key, &large.meta, &large.stream);
        }
        let large = &mut self.streams[0];
        let next = large.next.get_or_insert_default();
        if next.step(&large.stream, &mut self.encoder, STEP_BYTES)
            && let Some(large) = self.streams.pop_front()
        {
            store.discard_object(Object::Stream(large.stream));
        }
    }

    fn large_step(&mut self, store: &mut Store) {
        let Some(large) = self.large.front() else {
            return;
        };
        let from = match large.next {
            Some(from) => from,
            None => {
                self.select(large.db);
                let large = &self.large[0];
                write_item(&mut self.encoder, large.item);
                large
                    .value
                    .begin(&mut self.encoder, &large.key, &large.meta);
                Position::default()
            }
        };
        let next = self.large[0].value.step(&mut self.encoder, from);
        if next.is_some() {
            self.large[0].next = next;
        } else if let Some(large) = self.large.pop_front() {
            large.value.discard(store);
        }
    }
}

/// Writes what memcached keeps with the next key.
fn write_item(encoder: &mut Encoder, item: Option<ItemMeta>) {
    if let Some(item) = item {
        encoder.aux(rdb::ITEM_AUX, &item.text());
    }
}

fn add_nodes(list: &mut List, parts: Vec<ListPart>, limits: &list::Limits) {
    for part in parts {
        match part {
            ListPart::Element(text) => list.append(&text, limits),
            ListPart::Plain(text) => list.push_node(Node::Plain(Rc::new(text)), limits),
            ListPart::Node(listpack) => {
                list.push_node(Node::Packed(Chunk::from_listpack(listpack)), limits);
            }
        }
    }
    list.settle(limits);
}

/// Converts a value of a snapshot or of DUMP to the store's form.
///
/// # Errors
/// The value is damaged.
pub fn decode_value(value: rdb::Value, limits: &Limits) -> Result<OwnedValue, String> {
    Ok(match value {
        rdb::Value::SetIntset(bytes) => {
            let integers = IntSet::from_bytes(bytes)
                .map_err(|_| String::from("Intset integrity check failed."))?;
            Set::from_intset(integers, &limits.set).into_object().into()
        }
        rdb::Value::HashListpack(bytes) => hash_of_listpack(&bytes, limits)?.into(),
        rdb::Value::SetListpack(bytes) => set_of_listpack(&bytes, limits)?.into(),
        rdb::Value::ZSetListpack(bytes) => zset_of_listpack(&bytes, limits)?.into(),
        // Snapshots store integers of more than 32 bits as text.
        rdb::Value::Str(bytes) => match encoded(&bytes) {
            Value::Int(n) => OwnedValue::Int(n),
            // A long string takes over the buffer without copying it.
            Value::Bytes(_) if bytes.len() > WHOLE_INLINE_MAX => Object::Str(bytes.into()).into(),
            Value::Bytes(_) | Value::Object(_) => OwnedValue::Bytes(bytes),
        },
        rdb::Value::Int(n) => OwnedValue::Int(n),
        rdb::Value::Stream(stream) => OwnedValue::Object(Object::Stream(Rc::new(*stream))),
        rdb::Value::Module(value) => Object::Module(value).into(),
        rdb::Value::Hash(_)
        | rdb::Value::HashTimed(_)
        | rdb::Value::List(_)
        | rdb::Value::Set(_)
        | rdb::Value::SetTimed(_)
        | rdb::Value::ZSet(_) => Building::default().finish(value, limits)?.into(),
    })
}

/// Like `decode_value`, for the value of a key that is being loaded; `insert` gets the result. `begun` holds the elements
/// that came before it.
///
/// # Errors
/// The value is damaged.
#[inline]
pub fn load_value<R>(
    begun: Option<Building>,
    value: BatchValue<'_>,
    limits: &Limits,
    insert: impl FnOnce(Value<'_>) -> R,
) -> Result<R, String> {
    let value = match value {
        BatchValue::Str(bytes) => encoded(bytes),
        BatchValue::Int(number) => Value::Int(number),
        BatchValue::HashListpack(bytes) => Value::Object(hash_of_listpack(bytes, limits)?),
        BatchValue::SetListpack(bytes) => Value::Object(set_of_listpack(bytes, limits)?),
        BatchValue::ZSetListpack(bytes) => Value::Object(zset_of_listpack(bytes, limits)?),
        BatchValue::Elements(elements) => {
            let mut building = Building::default();
            building.add_elements(&elements, 0, limits)?;
            Value::Object(building.0.ok_or("no elements")?)
        }
        BatchValue::Owned(value) => match begun {
            Some(begun) => Value::Object(begun.finish(value, limits)?),
            None => match decode_value(value, limits)? {
                OwnedValue::Object(object) => Value::Object(object),
                OwnedValue::Int(number) => Value::Int(number),
                OwnedValue::Bytes(bytes) => return Ok(insert(Value::Bytes(&bytes))),
            },
        },
    };
    Ok(insert(value))
}

fn hash_of_listpack(bytes: &[u8], limits: &Limits) -> Result<Object, &'static str> {
    let mut hash = Pack::from_listpack(bytes)
        .and_then(Hash::from_pack)
        .map_err(|_| "Hash listpack integrity check failed.")?;
    if hash.len() > limits.hash.max_entries {
        // Too long for a compact encoding: create a hash table.
        hash.make_room(usize::MAX, &limits.hash);
    }
    Ok(hash.into_object())
}

fn set_of_listpack(bytes: &[u8], limits: &Limits) -> Result<Object, &'static str> {
    let set = Pack::from_listpack(bytes)
        .and_then(|pack| Set::from_pack(pack, &limits.set))
        .map_err(|_| "Set listpack integrity check failed.")?;
    Ok(set.into_object())
}

fn zset_of_listpack(bytes: &[u8], limits: &Limits) -> Result<Object, &'static str> {
    let mut set = Pack::from_listpack(bytes)
        .and_then(ZSet::from_pack)
        .map_err(|_| "Zset listpack integrity check failed.")?;
    // Converts the set to a tree if it is too long for the compact encoding.
    set.make_room(0, 0, &limits.zset);
    Ok(set.into_object())
}

/// A large collection that is being decoded in parts.
#[derive(Default)]
pub struct Building(Option<Object>);

impl Building {
    /// Adds elements; `left` more will follow.
    ///
    /// # Errors
    /// An element is duplicated, or has another type.
    pub fn add(&mut self, value: rdb::Value, left: u64, limits: &Limits) -> Result<(), String> {
        #[expect(
            clippy::wildcard_enum_match_arm,
            reason = "no other value comes in parts"
        )]
        let elements = match value {
            rdb::Value::List(parts) => return self.add_nodes(parts, limits),
            rdb::Value::HashTimed(pairs) => return self.add_timed(&pairs, limits),
            rdb::Value::SetTimed(members) => return self.add_timed_members(&members, left, limits),
            rdb::Value::Hash(ref pairs) => {
                Elements::Hash(pairs.iter().map(|(f, v)| (&f[..], &v[..])).collect())
            }
            rdb::Value::Set(ref members) => {
                Elements::Set(members.iter().map(Vec::as_slice).collect())
            }
            rdb::Value::ZSet(ref members) => {
                Elements::ZSet(members.iter().map(|(m, score)| (&m[..], *score)).collect())
            }
            _ => return Err(TWO_TYPES.into()),
        };
        self.add_elements(&elements, left, limits)
    }

    /// Like `add`, for elements that are borrowed.
    ///
    /// # Errors
    /// An element is duplicated, or has another type.
    pub fn add_elements(
        &mut self,
        elements: &Elements<'_>,
        left: u64,
        limits: &Limits,
    ) -> Result<(), String> {
        let empty = || empty_with_capacity(elements, left, limits);
        let added = match (elements, self.0.get_or_insert_with(empty)) {
            (Elements::Hash(pairs), Object::Hash(hash)) => add_pairs(hash, pairs, limits),
            (Elements::Set(members), Object::Set(set)) => add_members(set, members, limits),
            (Elements::ZSet(members), Object::ZSet(set)) => add_scored(set, members, limits),
            _ => Err(TWO_TYPES),
        };
        Ok(added?)
    }

    fn add_timed(&mut self, pairs: &[rdb::TimedPair], limits: &Limits) -> Result<(), String> {
        let Object::Hash(hash) = self.0.get_or_insert_with(|| Hash::new().into_object()) else {
            return Err(TWO_TYPES.into());
        };
        for (field, value, time) in pairs {
            if !hash.set(field, value, &limits.hash) {
                return Err(DUPLICATE_FIELDS.into());
            }
            hash.set_time(field, *time, limits.hash.hash_key);
        }
        Ok(())
    }

    fn add_timed_members(
        &mut self,
        members: &[rdb::TimedMember],
        left: u64,
        limits: &Limits,
    ) -> Result<(), String> {
        let names = members.iter().map(|(member, _)| &member[..]);
        self.add_elements(&Elements::Set(names.collect()), left, limits)?;
        if let Some(Object::Set(set)) = &mut self.0 {
            for (member, time) in members {
                set.set_time(member, *time, &limits.set);
            }
        }
        Ok(())
    }

    fn add_nodes(&mut self, parts: Vec<ListPart>, limits: &Limits) -> Result<(), String> {
        let Object::List(list) = self.0.get_or_insert_with(|| List::new().into_object()) else {
            return Err(TWO_TYPES.into());
        };
        add_nodes(Rc::make_mut(list), parts, &limits.list);
        Ok(())
    }

    /// Adds the last elements.
    fn finish(mut self, value: rdb::Value, limits: &Limits) -> Result<Object, String> {
        self.add(value, 0, limits)?;
        Ok(self.0.ok_or("no elements")?)
    }

    /// The number of elements so far.
    pub(crate) fn len(&self) -> usize {
        self.0.as_ref().map_or(0, Object::len)
    }

    /// The memory of the collection so far.
    pub(crate) fn memory(&self) -> usize {
        self.0.as_ref().map_or(0, Object::memory)
    }

    /// Takes the collection as it is.
    pub fn take(&mut self) -> Option<Object> {
        self.0.take()
    }

    /// Frees an incomplete collection, in steps.
    pub fn discard(self, store: &mut Store) {
        if let Some(object) = self.0 {
            store.discard_object(object);
        }
    }
}

const TWO_TYPES: &str = "a collection of two types";
const DUPLICATE_FIELDS: &str = "Duplicate hash fields detected";

/// An empty collection with capacity for these elements and `left` more.
fn empty_with_capacity(elements: &Elements<'_>, left: u64, limits: &Limits) -> Object {
    match elements {
        Elements::Hash(_) => Hash::new().into_object(),
        Elements::Set(members) => {
            let first = members.first().copied().unwrap_or_default();
            let left = usize::try_from(left).unwrap_or(usize::MAX);
            Set::for_members(first, members.len().saturating_add(left), &limits.set).into_object()
        }
        Elements::ZSet(_) => ZSet::new().into_object(),
    }
}

fn add_pairs(
    hash: &mut Hash,
    pairs: &[(&[u8], &[u8])],
    limits: &Limits,
) -> Result<(), &'static str> {
    for some in pairs.chunks(TOGETHER) {
        if hash.len() >= PREFETCH_MIN_ELEMENTS {
            hashtable::fetch(some.iter().filter_map(|(field, _)| hash.ahead(field)));
        }
        if !(some.iter()).all(|(field, value)| hash.set(field, value, &limits.hash)) {
            return Err(DUPLICATE_FIELDS);
        }
    }
    Ok(())
}

fn add_members(set: &mut Set, members: &[&[u8]], limits: &Limits) -> Result<(), &'static str> {
    for some in members.chunks(TOGETHER) {
        if set.len() >= PREFETCH_MIN_ELEMENTS {
            hashtable::fetch(some.iter().filter_map(|member| set.ahead(member)));
        }
        if !some.iter().all(|member| set.insert(member, &limits.set)) {
            return Err("Duplicate set members detected");
        }
    }
    Ok(())
}

fn add_scored(
    set: &mut ZSet,
    members: &[(&[u8], f64)],
    limits: &Limits,
) -> Result<(), &'static str> {
    for some in members.chunks(TOGETHER) {
        if set.len() >= PREFETCH_MIN_ELEMENTS {
            let lookups = some.iter().filter_map(|(member, _)| set.ahead(member));
            zset::fetch(&lookups.collect::<SmallVec<_, TOGETHER>>());
        }
        let is_new = |&(member, score): &(&[u8], f64)| {
            set.set(member, score, &limits.zset) == Updated::Added
        };
        if !some.iter().all(is_new) {
            return Err("Duplicate zset fields detected");
        }
    }
    Ok(())
}
