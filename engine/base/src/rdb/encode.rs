//! Incremental RDB encoder. Each call appends to a buffer, which the caller takes repeatedly, so that snapshots of any
//! size need little memory.

use super::checksum::Checksum;
use super::stream::{ACTIVE_TIMES, StreamPosition, active_times, kind_of};
use super::{Origin, VERSION, kind, lzf, op, special};
use crate::data_type::{AnyValue, Purpose, Saving, TypeInfo};
use crate::value::hash::Hash;
use crate::value::list::List;
use crate::value::listpack::Listpack;
use crate::value::pack::Pack;
use crate::value::set::Set;
use crate::value::stream::Stream;
use alloc::format;
use alloc::vec::Vec;
use bytes::Bytes;
use core::mem;

/// Encoding options.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    /// Compress strings of more than 20 bytes (`rdbcompression`).
    pub compress: bool,
    /// Write a checksum rather than zeros (`rdbchecksum`).
    pub checksum: bool,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            compress: true,
            checksum: true,
        }
    }
}

/// The aux fields at the start of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Header<'a> {
    /// `redis-ver`: the Redis version that we are compatible with.
    pub redis_version: &'a str,
    /// `ctime`: Unix time in seconds.
    pub ctime_s: u64,
    /// `used-mem` in bytes.
    pub used_memory: u64,
    /// The snapshot's replication offset, if the server has a replication history.
    pub replication: Option<ReplicationPoint<'a>>,
    /// Whether the snapshot is the base file of an AOF.
    pub aof_base: bool,
}

/// A replication position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicationPoint<'a> {
    /// `repl-stream-db`: the database selected in the stream.
    pub selected_db: i64,
    /// `repl-id`: the replication id, 40 characters.
    pub id: &'a str,
    /// `repl-offset` in bytes.
    pub offset: u64,
}

/// A key's metadata.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KeyMeta {
    /// Expiry as Unix time in milliseconds.
    pub expire_ms: Option<u64>,
    /// Seconds since the last access; stored when the eviction policy is LRU.
    pub idle_s: Option<u64>,
    /// Access frequency; stored when the eviction policy is LFU.
    pub frequency: Option<u8>,
    /// The key is never evicted.
    pub is_blessed: bool,
}

/// A value that can be written in one call. Large hashes use [`Encoder::hash`] and [`Encoder::pair`], large sets
/// [`Encoder::set`] and [`Encoder::element`].
#[derive(Clone, Copy, Debug)]
pub enum ValueView<'a> {
    /// A string.
    Str(&'a [u8]),
    /// A string in the canonical form of an integer.
    Int(i64),
    /// A hash, written as a listpack: field, value, field, value, …
    HashPack(&'a Pack),
    /// A list. Long lists use [`Encoder::list`] and [`Encoder::list_node`].
    List(&'a List),
    /// A set, written member by member, since Redis 7.0 cannot read sets as listpacks.
    Set(&'a Set),
    /// A stream.
    Stream(&'a Stream),
    /// A sorted set, written as a listpack: member, score, member, score, …
    ZSetPack(&'a Pack),
    /// A hash with expiring fields.
    HashTimed(&'a Hash),
    /// A value of a registered type, such as a JSON document.
    Module(&'a AnyValue),
}

/// Maximum length of a string that may be stored as a 32-bit integer: `-2147483648` has eleven characters.
const MAX_INT_TEXT: usize = 11;
/// Only longer strings are compressed, and only if that saves [`MIN_GAIN`] bytes.
const MIN_COMPRESSED: usize = 20;
pub(super) const MIN_GAIN: usize = 4;
/// Maximum capacity of scratch buffers kept between values, in bytes.
const SCRATCH_MAX: usize = 1 << 16;

/// Length of the signature: `REDIS` or `VALKEY` and the version.
const SIGNATURE_BYTES: usize = 9;

/// Encodes one snapshot: call [`begin`](Encoder::begin), then the other methods, then [`end`](Encoder::end).
#[derive(Debug)]
pub struct Encoder {
    options: Options,
    out: Vec<u8>,
    /// How many bytes of `out` are included in `digest`.
    summed: usize,
    digest: Checksum,
    taken: u64,
    lzf: lzf::Compressor,
    packed: Vec<u8>,
    /// Scratch buffer for values that are assembled before they are written.
    whole: Vec<u8>,
    version: u32,
    /// Whose format is used for hashes with expiring fields.
    origin: Origin,
}

impl Encoder {
    /// An encoder that has written nothing.
    pub fn new(options: Options) -> Encoder {
        Encoder {
            options,
            out: Vec::new(),
            summed: 0,
            digest: Checksum::default(),
            taken: 0,
            lzf: lzf::Compressor::default(),
            packed: Vec::new(),
            whole: Vec::new(),
            version: VERSION,
            origin: Origin::Redis,
        }
    }

    /// Raises the version, if the data needs that; before [`begin`](Encoder::begin). A version of Valkey also selects its
    /// format for hashes with expiring fields.
    pub fn require(&mut self, version: u32) {
        self.version = self.version.max(version);
        self.origin = Origin::of_version(self.version);
    }

    /// The version that is written.
    pub(super) fn version(&self) -> u32 {
        self.version
    }

    /// Writes the signature and the aux fields.
    pub fn begin(&mut self, header: &Header<'_>) {
        let magic = self.origin.magic();
        self.out.extend_from_slice(magic);
        let digits = SIGNATURE_BYTES - magic.len();
        self.out
            .extend_from_slice(format!("{:0digits$}", self.version).as_bytes());
        self.aux("redis-ver", header.redis_version);
        self.aux("redis-bits", "64");
        self.aux("ctime", &format!("{}", header.ctime_s));
        self.aux("used-mem", &format!("{}", header.used_memory));
        if let Some(point) = &header.replication {
            self.aux("repl-stream-db", &format!("{}", point.selected_db));
            self.aux("repl-id", point.id);
            self.aux("repl-offset", &format!("{}", point.offset));
        }
        self.aux("aof-base", if header.aof_base { "1" } else { "0" });
    }

    /// Writes an aux field.
    pub fn aux(&mut self, name: &str, value: &str) {
        self.out.push(op::AUX);
        self.string(name.as_bytes());
        self.string(value.as_bytes());
    }

    /// Writes an aux field whose value is not worth compressing.
    pub fn plain_aux(&mut self, name: &str, value: &[u8]) {
        self.out.push(op::AUX);
        self.string(name.as_bytes());
        self.length(value.len() as u64);
        self.out.extend_from_slice(value);
    }

    /// Writes a function library's source.
    pub fn function(&mut self, code: &[u8]) {
        self.out.push(op::FUNCTION);
        self.string(code);
    }

    /// Starts database `db` with `keys` keys, `expires` of which have an expiry.
    pub fn select_db(&mut self, db: u32, keys: u64, expires: u64) {
        self.out.push(op::SELECT_DB);
        self.length(u64::from(db));
        self.out.push(op::RESIZE_DB);
        self.length(keys);
        self.length(expires);
    }

    /// Writes a key with its value.
    pub fn key(&mut self, key: &[u8], meta: &KeyMeta, value: ValueView<'_>) {
        if let ValueView::Stream(stream) = value {
            self.active_times(stream);
        }
        self.meta(meta);
        self.out.push(value_kind(value, self.origin));
        self.string(key);
        self.value(value);
    }

    /// Starts a key with a string value; all steps of its [`TextPosition`](super::TextPosition) must come next.
    pub fn text(&mut self, key: &[u8], meta: &KeyMeta) {
        self.meta(meta);
        self.out.push(kind::STRING);
        self.string(key);
    }

    /// Starts a key with a hash of `pairs` pairs; as many calls of [`pair`](Encoder::pair) must come next.
    pub fn hash(&mut self, key: &[u8], meta: &KeyMeta, pairs: u64) {
        self.meta(meta);
        self.out.push(kind::HASH);
        self.string(key);
        self.length(pairs);
    }

    /// Writes a field and value of a hash started by [`hash`](Encoder::hash).
    pub fn pair(&mut self, field: &[u8], value: &[u8]) {
        self.string(field);
        self.string(value);
    }

    /// Starts a key with a hash of `pairs` pairs, whose earliest field expiry is `first_ms`; as many calls of
    /// [`timed_pair`](Encoder::timed_pair) must come next.
    pub fn timed_hash(&mut self, key: &[u8], meta: &KeyMeta, pairs: u64, first_ms: u64) {
        self.meta(meta);
        match self.origin {
            Origin::Redis => {
                self.out.push(kind::HASH_TIMED);
                self.string(key);
                self.out.extend_from_slice(&first_ms.to_le_bytes());
            }
            Origin::Valkey => {
                self.out.push(kind::HASH_TIMED_VALKEY);
                self.string(key);
            }
        }
        self.length(pairs);
    }

    /// Writes a field, value and expiry of a hash started by [`timed_hash`](Encoder::timed_hash).
    pub fn timed_pair(&mut self, field: &[u8], value: &[u8], time: Option<u64>, first_ms: u64) {
        if self.origin == Origin::Redis {
            self.time_since(first_ms, time);
        }
        self.string(field);
        self.string(value);
        if self.origin == Origin::Valkey {
            let time = time.map_or(-1, |time| i64::try_from(time).unwrap_or(i64::MAX));
            self.out.extend_from_slice(&time.to_le_bytes());
        }
    }

    /// Starts a key with a set of `members` members; as many calls of [`element`](Encoder::element) must come next.
    pub fn set(&mut self, key: &[u8], meta: &KeyMeta, members: u64) {
        self.meta(meta);
        self.out.push(kind::SET);
        self.string(key);
        self.length(members);
    }

    /// Starts a key with a set whose earliest expiry of a member is `first_ms`; a call of
    /// [`member_of`](Encoder::member_of) for each member must come next.
    pub fn timed_set(&mut self, key: &[u8], meta: &KeyMeta, members: u64, first_ms: u64) {
        self.meta(meta);
        self.out.push(kind::SET_TIMED);
        self.string(key);
        self.out.extend_from_slice(&first_ms.to_le_bytes());
        self.length(members);
    }

    /// Writes a member of the started set, with its expiry if the set has any.
    pub fn member_of(&mut self, set: &Set, member: &[u8]) {
        if let Some(first_ms) = set.next_time() {
            self.time_since(first_ms, set.time(member));
        }
        self.string(member);
    }

    fn time_since(&mut self, first_ms: u64, time: Option<u64>) {
        self.length(time.map_or(0, |time| time.saturating_sub(first_ms) + 1));
    }

    /// Starts a key with a sorted set of `members` members; as many calls of [`member`](Encoder::member) must come
    /// next.
    pub fn zset(&mut self, key: &[u8], meta: &KeyMeta, members: u64) {
        self.meta(meta);
        self.out.push(kind::ZSET_2);
        self.string(key);
        self.length(members);
    }

    /// Writes one element of the started collection.
    pub fn element(&mut self, element: &[u8]) {
        self.string(element);
    }

    /// Starts a key with a stream; all steps of its [`StreamPosition`] must come next.
    pub fn stream(&mut self, key: &[u8], meta: &KeyMeta, stream: &Stream) {
        self.active_times(stream);
        self.meta(meta);
        self.out.push(kind_of(stream));
        self.string(key);
    }

    /// Starts a key with a value of a registered type; all steps of its [`Saving`] must come next.
    pub fn registered(&mut self, key: &[u8], meta: &KeyMeta, info: &TypeInfo) {
        self.meta(meta);
        self.out.push(info.rdb_type());
        self.string(key);
    }

    fn active_times(&mut self, stream: &Stream) {
        if let Some(times) = active_times(stream) {
            self.out.push(op::AUX);
            self.string(ACTIVE_TIMES);
            self.string(&times);
        }
    }

    /// Writes a member and score of a sorted set started by [`zset`](Encoder::zset).
    pub fn member(&mut self, member: &[u8], score: f64) {
        self.string(member);
        self.out.extend_from_slice(&score.to_le_bytes());
    }

    /// Writes the end opcode and the checksum. Only [`take`](Encoder::take) may follow.
    pub fn end(&mut self) {
        self.out.push(op::EOF);
        self.checksum();
    }

    /// Writes the checksum of all that was written.
    pub(super) fn checksum(&mut self) {
        self.sum();
        let sum = if self.options.checksum {
            self.digest.0
        } else {
            0
        };
        self.out.extend_from_slice(&sum.to_le_bytes());
    }

    /// Reserves memory for this many bytes that will be written before the next [`take`](Encoder::take).
    pub fn expect(&mut self, bytes: usize) {
        self.out.reserve(bytes);
    }

    /// Number of bytes not taken yet.
    pub fn pending(&self) -> usize {
        self.out.len()
    }

    /// Number of bytes written so far, including those already taken.
    #[cfg(test)]
    pub(crate) fn written(&self) -> u64 {
        self.taken + self.out.len() as u64
    }

    /// Returns the bytes written since the last call.
    #[must_use]
    pub fn take(&mut self) -> Bytes {
        self.sum();
        self.summed = 0;
        self.taken += self.out.len() as u64;
        Bytes::from(mem::take(&mut self.out))
    }

    /// Writes a value with its type but without a key: the body of a DUMP payload.
    pub(super) fn object(&mut self, value: ValueView<'_>) {
        /// Most payloads fit, and need not grow.
        const USUAL_BYTES: usize = 512;
        self.out.reserve(USUAL_BYTES);
        self.out.push(value_kind(value, self.origin));
        self.value(value);
    }

    /// Writes the start of a hash of `pairs` pairs without a key.
    pub(super) fn hash_object(&mut self, pairs: u64) {
        self.out.push(kind::HASH);
        self.length(pairs);
    }

    /// Writes the start of a sorted set of `members` members without a key.
    pub(super) fn zset_object(&mut self, members: u64) {
        self.out.push(kind::ZSET_2);
        self.length(members);
    }

    fn sum(&mut self) {
        if self.options.checksum {
            self.digest.update(&self.out[self.summed..]);
        }
        self.summed = self.out.len();
    }

    pub(super) fn meta(&mut self, meta: &KeyMeta) {
        if let Some(at) = meta.expire_ms {
            self.out.push(op::EXPIRE_MS);
            self.out
                .extend_from_slice(&at.min(i64::MAX as u64).to_le_bytes());
        }
        if let Some(idle) = meta.idle_s {
            self.out.push(op::IDLE);
            self.length(idle);
        }
        if let Some(frequency) = meta.frequency {
            self.out.extend_from_slice(&[op::FREQUENCY, frequency]);
        }
        if meta.is_blessed {
            self.out.push(op::NO_EVICT);
        }
    }

    fn value(&mut self, value: ValueView<'_>) {
        match value {
            ValueView::Str(bytes) => self.string(bytes),
            ValueView::Int(number) => match i32::try_from(number) {
                Ok(small) => self.int(small),
                Err(_) => self.string(format!("{number}").as_bytes()),
            },
            ValueView::HashPack(pack) | ValueView::ZSetPack(pack) => {
                self.as_string(|bytes| pack.write_listpack(bytes));
            }
            ValueView::HashTimed(hash) => {
                let first = hash.next_time().unwrap_or(0);
                if self.origin == Origin::Redis {
                    self.out.extend_from_slice(&first.to_le_bytes());
                    if hash.as_pack().is_some() {
                        return self.string(by_time(hash).bytes());
                    }
                }
                self.length(hash.len() as u64);
                for (field, value) in hash.iter() {
                    let field = field.text();
                    self.timed_pair(&field, &value.text(), hash.time(&field), first);
                }
            }
            ValueView::List(list) => self.list_nodes(list),
            ValueView::Set(set) => match set.as_intset() {
                Some(integers) => self.string(integers.bytes()),
                None => {
                    if let Some(first) = set.next_time() {
                        self.out.extend_from_slice(&first.to_le_bytes());
                    }
                    self.length(set.len() as u64);
                    set.iter()
                        .for_each(|member| self.member_of(set, &member.text()));
                }
            },
            ValueView::Stream(stream) => {
                let mut at = StreamPosition::default();
                while !at.step(stream, self, usize::MAX) {}
            }
            ValueView::Module(value) => {
                let mut saving = Saving::new(value.clone(), b"", Purpose::Dump);
                while !saving.step(self, usize::MAX) {}
            }
        }
    }

    pub(crate) fn string(&mut self, bytes: &[u8]) {
        if let Some(number) = canonical_i32(bytes) {
            return self.int(number);
        }
        if self.options.compress && bytes.len() > MIN_COMPRESSED {
            self.packed.clear();
            if self
                .lzf
                .compress(bytes, bytes.len() - MIN_GAIN, &mut self.packed)
            {
                let packed = mem::take(&mut self.packed);
                self.compressed(&packed, bytes.len() as u64);
                self.packed = packed;
                return;
            }
        }
        self.length(bytes.len() as u64);
        self.out.extend_from_slice(bytes);
    }

    /// Writes the output of `write` as a string.
    pub(super) fn as_string(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        let mut whole = mem::take(&mut self.whole);
        write(&mut whole);
        self.string(&whole);
        if whole.capacity() <= SCRATCH_MAX {
            whole.clear();
            self.whole = whole;
        }
    }

    /// Writes a compressed string; `plain` is its uncompressed length.
    pub(super) fn compressed(&mut self, packed: &[u8], plain: u64) {
        self.compressed_head(packed.len() as u64, plain);
        self.out.extend_from_slice(packed);
    }

    /// Writes the header of a compressed string: compressed and uncompressed length.
    pub(crate) fn compressed_head(&mut self, packed: u64, plain: u64) {
        self.out.push(special::LZF);
        self.length(packed);
        self.length(plain);
    }

    /// Whether strings are compressed.
    pub(super) fn compresses(&self) -> bool {
        self.options.compress
    }

    fn int(&mut self, number: i32) {
        if let Ok(byte) = i8::try_from(number) {
            self.out.extend_from_slice(&[special::INT8, byte as u8]);
        } else if let Ok(short) = i16::try_from(number) {
            self.out.push(special::INT16);
            self.out.extend_from_slice(&short.to_le_bytes());
        } else {
            self.out.push(special::INT32);
            self.out.extend_from_slice(&number.to_le_bytes());
        }
    }

    /// Appends raw bytes.
    pub(crate) fn raw(&mut self, bytes: &[u8]) {
        self.out.extend_from_slice(bytes);
    }

    pub(crate) fn length(&mut self, length: u64) {
        if length < 1 << 6 {
            self.out.push(length as u8);
        } else if length < 1 << 14 {
            self.out
                .extend_from_slice(&(length as u16 | 1 << 14).to_be_bytes());
        } else if let Ok(word) = u32::try_from(length) {
            self.out.push(0x80);
            self.out.extend_from_slice(&word.to_be_bytes());
        } else {
            self.out.push(0x81);
            self.out.extend_from_slice(&length.to_be_bytes());
        }
    }
}

fn value_kind(value: ValueView<'_>, origin: Origin) -> u8 {
    match value {
        ValueView::Str(_) | ValueView::Int(_) => kind::STRING,
        ValueView::HashPack(_) => kind::HASH_LISTPACK,
        ValueView::HashTimed(_) if origin == Origin::Valkey => kind::HASH_TIMED_VALKEY,
        ValueView::HashTimed(hash) if hash.as_pack().is_some() => kind::HASH_LISTPACK_TIMED,
        ValueView::HashTimed(_) => kind::HASH_TIMED,
        ValueView::List(_) => kind::LIST_QUICKLIST_2,
        ValueView::Set(set) if set.as_intset().is_some() => kind::SET_INTSET,
        ValueView::Set(set) if set.next_time().is_some() => kind::SET_TIMED,
        ValueView::Set(_) => kind::SET,
        ValueView::Stream(stream) => kind_of(stream),
        ValueView::Module(value) => value.info().rdb_type(),
        ValueView::ZSetPack(_) => kind::ZSET_LISTPACK,
    }
}

/// Redis's format for a small hash with expiring fields: field, value and expiry (0: none), sorted by expiry.
fn by_time(hash: &Hash) -> Listpack {
    let mut pairs: Vec<_> = hash
        .iter()
        .map(|(field, value)| (hash.time(&field.text()), field, value))
        .collect();
    pairs.sort_by_key(|(time, ..)| time.unwrap_or(u64::MAX));
    let mut list = Listpack::new();
    for (time, field, value) in pairs {
        list.append(&field.text());
        list.append(&value.text());
        list.append_int(time.unwrap_or(0) as i64);
    }
    list
}

/// The 32-bit integer whose canonical text is `text`.
fn canonical_i32(text: &[u8]) -> Option<i32> {
    if text.is_empty() || text.len() > MAX_INT_TEXT {
        return None;
    }
    i32::try_from(crate::value::number::parse_i64(text)?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_canonical_integers_are_stored_as_integers() {
        for (text, number) in [
            ("0", 0),
            ("-1", -1),
            ("2147483647", i32::MAX),
            ("-2147483648", i32::MIN),
        ] {
            assert_eq!(canonical_i32(text.as_bytes()), Some(number));
        }
        for text in [
            "",
            "-",
            "-0",
            "00",
            "01",
            "+1",
            " 1",
            "1 ",
            "1.0",
            "2147483648",
            "-2147483649",
            "12345678901",
        ] {
            assert_eq!(canonical_i32(text.as_bytes()), None, "{text}");
        }
    }
}
