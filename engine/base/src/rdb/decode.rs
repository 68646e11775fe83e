//! Incremental RDB decoder, for input that arrives in pieces from a file or a replication link.
//!
//! The decoder buffers at most one incomplete string: large collections are returned element by element, and large
//! strings are copied or decompressed to their final place as they arrive. For an announced length
//! alone, it allocates at most `PREALLOCATED_MAX` bytes. Any input gives events, a request for more bytes, or an error
//! with its file offset; never a panic.

mod batch;
mod ends;
mod plain;

use super::foreign::foreign_type;
pub use batch::{BATCH_KEYS, Batch, BatchKey, BatchValue, Elements};
pub use plain::{PLAIN_KEYS, Plain, PlainValue};

use super::checksum::Checksum;
use super::collection::PartialCollection;
use super::event::{Event, RdbError, RdbErrorKind, Value};
use super::foreign::{self, describe_module_type};
use super::lzf::{self, Unpacking};
use super::module_aux::TAKEN_OVER;
use super::reader::{ReadError, ReadResult, Reader, StringHeader, corrupt};
use super::steps::InSteps;
use super::stream::{self, ACTIVE_TIMES};
use super::templates::{Names, TemplatedHash, Templates};
use super::{Decompressed, KeyMeta, Origin, kind, legacy, list, op};
use crate::compression::Unpacker;
use crate::data_type::{Loading, Types};
use crate::value::listpack::{Entry, Listpack};
use crate::value::times::MAX_TIME_MS;
use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::mem;

/// Minimum size of a key in a snapshot: its type, an empty name and an empty value.
const SMALLEST_KEY: u64 = 3;

/// How much is preallocated for a large string before its bytes have arrived.
const PREALLOCATED_MAX: usize = 128 << 20;

/// Strings of at least this length are copied out of the buffer, or decompressed, as they arrive.
const LARGE_MIN_BYTES: u64 = 64 << 10;

/// An error shows at most this many bytes of a key.
const SHOWN_KEY_BYTES: usize = 256;

/// Decodes one snapshot: call [`feed`](Decoder::feed), then [`next`](Decoder::next_event) until it needs more bytes.
pub struct Decoder {
    /// The bytes that have arrived; of a compressed file, those that are unpacked.
    buffer: Vec<u8>,
    container: Option<Box<Unpacker>>,
    /// The length of that file, if it is known.
    container_len: Option<u64>,
    /// Index in `buffer` of the first unconsumed byte.
    at: usize,
    /// File offset of `buffer[at]`.
    offset: u64,
    /// Decoding cannot continue before this many unconsumed bytes are there.
    wanted: usize,
    total: Option<u64>,
    verify: bool,
    any_version: bool,
    /// Checksum of all bytes before `buffer[summed]`; updated for many items at once.
    digest: Checksum,
    summed: usize,
    version: u32,
    origin: Origin,
    state: State,
    db: u32,
    meta: KeyMeta,
    failed: Option<RdbError>,
    /// Whether large collections are returned in parts.
    in_parts: bool,
    /// The value of [`ACTIVE_TIMES`], if the next stream has one.
    active_times: Vec<u8>,
    types: Types,
    /// The module type at which decoding has failed.
    pub(super) module_type: Option<[u8; 9]>,
    templates: Templates,
    /// Strings of the piece that was fed last.
    decompressed: Decompressed,
    pub(super) expansion: super::reader::Expansion,
    /// See [`Decoder::next_batch`]; empty until that is called.
    scratch: Vec<u8>,
}

enum State {
    Header,
    Item,
    Value {
        kind: u8,
        key: Vec<u8>,
    },
    /// A plain string value; `left` bytes are missing.
    Large {
        key: Vec<u8>,
        text: Vec<u8>,
        left: u64,
    },
    /// A compressed string value; `left` compressed bytes are missing.
    Packed {
        key: Vec<u8>,
        unpacking: Unpacking,
        left: u64,
    },
    /// A collection; `left` elements are missing.
    Collection {
        key: Vec<u8>,
        gathered: PartialCollection,
        left: u64,
    },
    /// A stream, or a value of a registered type.
    InSteps {
        key: Vec<u8>,
        builder: Box<dyn InSteps>,
    },
    /// The names of a hash template.
    Template {
        id: u64,
        names: Names,
    },
    Checksum,
    /// What follows the checksum in a compressed file.
    Trailer {
        checked: bool,
    },
    Done,
}

impl core::fmt::Debug for Decoder {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("Decoder")
            .field("offset", &self.offset)
            .field("waiting_for", &self.expected())
            .finish_non_exhaustive()
    }
}

/// Name of the [`Event::Aux`] that reports the slots being imported when a Valkey snapshot was made.
pub(super) const SLOT_IMPORT: &[u8] = b"slot-import";

impl Decoder {
    /// A decoder for a snapshot. `total` is the size of the file or transfer, if known: reads
    /// beyond it fail instead of waiting for more bytes. `verify`: check the checksum (`rdbchecksum`).
    /// `types`: the registered types whose values it decodes.
    pub fn new(total: Option<u64>, verify: bool, types: Types) -> Decoder {
        Decoder {
            buffer: Vec::new(),
            container: None,
            container_len: None,
            at: 0,
            offset: 0,
            wanted: 0,
            total,
            verify,
            any_version: false,
            digest: Checksum::default(),
            summed: 0,
            version: 0,
            origin: Origin::Redis,
            state: State::Header,
            db: 0,
            meta: KeyMeta::default(),
            failed: None,
            in_parts: false,
            active_times: Vec::new(),
            types,
            module_type: None,
            templates: Templates::default(),
            decompressed: Decompressed::default(),
            expansion: Default::default(),
            scratch: Vec::new(),
        }
    }

    /// Whether to decode snapshots of later versions even without a checksum (`rdb-version-check relaxed`). Unknown types
    /// of values remain errors.
    pub fn any_version(self, allowed: bool) -> Decoder {
        Decoder {
            any_version: allowed,
            ..self
        }
    }

    /// Returns large collections in parts ([`Event::Part`]), as they arrive.
    pub fn in_parts(self) -> Decoder {
        Decoder {
            in_parts: true,
            ..self
        }
    }

    /// A decoder for items without a file header and end.
    pub(super) fn items(payload: &[u8]) -> Decoder {
        let mut decoder = Decoder::new(Some(payload.len() as u64), false, &[]);
        decoder.feed(payload);
        decoder.state = State::Item;
        decoder
    }

    /// A decoder for a single value without a key, as in a DUMP payload of this version.
    pub(super) fn object(payload: &[u8], version: u32, types: Types) -> Decoder {
        Decoder::object_of(payload.len() as u64, payload, version, types)
    }

    /// Like [`Decoder::object`], for a value of `len` bytes, of which `payload` has the first.
    pub(super) fn object_of(len: u64, payload: &[u8], version: u32, types: Types) -> Decoder {
        let mut decoder = Decoder::new(Some(len), false, types);
        (decoder.version, decoder.origin) = (version, Origin::of_version(version));
        decoder.feed(payload);
        decoder.state = match payload.first() {
            Some(&kind) => {
                decoder.consume(1);
                State::Value {
                    kind,
                    key: Vec::new(),
                }
            }
            None => State::Item,
        };
        decoder
    }

    /// Adds the next bytes of the file.
    pub fn feed(&mut self, bytes: &[u8]) {
        self.feed_decompressed(bytes, Decompressed::default());
    }

    /// Like `feed`, with [`Decompressed::of`] these bytes. That saves time, and changes nothing else.
    pub fn feed_decompressed(&mut self, bytes: &[u8], decompressed: Decompressed) {
        if let Some(container) = &mut self.container {
            return container.feed(bytes);
        }
        self.drop_consumed();
        self.decompressed = decompressed;
        self.decompressed.start = self.buffer.len();
        self.buffer.extend_from_slice(bytes);
    }

    fn drop_consumed(&mut self) {
        if self.at > 0 {
            self.update_checksum();
            self.buffer.drain(..self.at);
            (self.at, self.summed) = (0, 0);
        }
    }

    /// The number of consumed bytes; of a compressed file, as they are unpacked.
    pub fn offset(&self) -> u64 {
        self.offset
    }

    /// The number of consumed bytes of the file.
    pub fn file_offset(&self) -> u64 {
        (self.container.as_ref()).map_or(self.offset, |container| container.offset())
    }

    /// Whether [`Event::End`] was returned.
    pub fn is_done(&self) -> bool {
        matches!(self.state, State::Done)
    }

    /// Bytes after the end of the snapshot that were passed to [`feed`](Decoder::feed).
    pub fn take_rest(&mut self) -> Vec<u8> {
        if let Some(container) = &mut self.container {
            return container.take_rest();
        }
        (self.summed, self.decompressed) = (0, Decompressed::default());
        let mut rest = mem::take(&mut self.buffer);
        rest.drain(..mem::take(&mut self.at));
        rest
    }

    /// The error for a file that ends here.
    pub fn cut_short(&self) -> RdbError {
        let unread = (self.container.as_ref()).map_or(self.available(), |it| it.available());
        RdbError {
            offset: self.file_offset() + unread as u64,
            kind: RdbErrorKind::ShortRead(self.expected()),
        }
    }

    /// The next event. Repeats an error; returns [`Event::NeedMore`] after the end.
    pub fn next_event(&mut self) -> Result<Event, RdbError> {
        if let Some(error) = &self.failed {
            return Err(error.clone());
        }
        self.advance().map_err(|kind| {
            let offset = self.file_offset();
            self.failed.insert(RdbError { offset, kind }).clone()
        })
    }

    fn advance(&mut self) -> Result<Event, RdbErrorKind> {
        while !self.is_done() {
            while self.available() < self.wanted {
                if !self.unpack()? {
                    return Ok(Event::NeedMore);
                }
            }
            self.wanted = 0;
            match self.step() {
                Ok(Some(event)) => return Ok(event),
                Ok(None) => {}
                Err(ReadError::Incomplete(wanted)) => {
                    if self
                        .total
                        .is_some_and(|total| self.offset.saturating_add(wanted) > total)
                    {
                        return Err(RdbErrorKind::ShortRead(self.expected()));
                    }
                    self.wanted = usize::try_from(wanted).unwrap_or(usize::MAX);
                }
                Err(ReadError::Invalid(kind)) => return Err(kind),
            }
        }
        Ok(Event::NeedMore)
    }

    fn step(&mut self) -> ReadResult<Option<Event>> {
        match mem::replace(&mut self.state, State::Item) {
            State::Header => {
                self.state = State::Header;
                self.header()?;
                self.state = State::Item;
                Ok(None)
            }
            State::Item => self.item(),
            State::Value { kind, key } => match self.value(kind) {
                Ok(ValueStart::Value(value)) => Ok(Some(self.found(key, value))),
                Ok(ValueStart::Large(left)) => {
                    self.state = State::Large {
                        key,
                        text: Vec::new(),
                        left,
                    };
                    Ok(None)
                }
                Ok(ValueStart::Packed(unpacking, left)) => {
                    self.state = State::Packed {
                        key,
                        unpacking,
                        left,
                    };
                    Ok(None)
                }
                Ok(ValueStart::Collection(gathered, left)) => {
                    self.state = State::Collection {
                        key,
                        gathered,
                        left,
                    };
                    Ok(None)
                }
                Ok(ValueStart::InSteps(builder)) => {
                    self.state = State::InSteps { key, builder };
                    Ok(None)
                }
                Ok(ValueStart::Stream) => {
                    let active_times = mem::take(&mut self.active_times);
                    let builder = Box::new(stream::Builder::new(kind, active_times));
                    self.state = State::InSteps { key, builder };
                    Ok(None)
                }
                Err(stop) => {
                    self.state = State::Value { kind, key };
                    Err(stop)
                }
            },
            State::Large {
                key,
                mut text,
                mut left,
            } => {
                let here = self
                    .available()
                    .min(usize::try_from(left).unwrap_or(usize::MAX));
                left -= here as u64;
                // Doubles the capacity, but never beyond the string's end, so that the last growth fits exactly. Moving
                // data is expensive, so strings of usual length are allocated at once; untouched memory costs nothing.
                if text.capacity() - text.len() < here {
                    let all = left.saturating_add(here as u64);
                    let end = (self.total).map_or(u64::MAX, |total| total - self.offset.min(total));
                    let most = usize::try_from(all.min(end.max(here as u64))).unwrap_or(usize::MAX);
                    text.reserve_exact(most.min(here.max(text.len()).max(PREALLOCATED_MAX)));
                }
                text.extend_from_slice(&self.buffer[self.at..self.at + here]);
                self.consume(here);
                if left == 0 {
                    return Ok(Some(self.key_event(key, Value::Str(text))));
                }
                self.state = State::Large { key, text, left };
                Err(ReadError::Incomplete(1))
            }
            State::Packed {
                key,
                mut unpacking,
                left,
            } => {
                let damaged = || corrupt("Invalid LZF compressed string");
                let here = self
                    .available()
                    .min(usize::try_from(left).unwrap_or(usize::MAX));
                if unpacking.is_empty() {
                    let end = (self.total).map_or(u64::MAX, |total| total - self.offset.min(total));
                    let most = left.min(end).saturating_mul(lzf::MAX_RATIO as u64);
                    unpacking.reserve(most.min(PREALLOCATED_MAX as u64) as usize);
                }
                let used = unpacking
                    .step(&self.buffer[self.at..self.at + here])
                    .ok_or_else(damaged)?;
                self.consume(used);
                let left = left - used as u64;
                if left == 0 {
                    let text = unpacking.into_plain().ok_or_else(damaged)?;
                    return Ok(Some(self.key_event(key, Value::Str(text))));
                }
                let unused = here as u64 - used as u64;
                if unused == left {
                    return Err(damaged());
                }
                self.state = State::Packed {
                    key,
                    unpacking,
                    left,
                };
                Err(ReadError::Incomplete(unused + 1))
            }
            State::Collection {
                key,
                mut gathered,
                mut left,
            } => {
                // Reads all elements that have arrived: moving a large collection out of and into `state` for each
                // would be slow.
                let mut reader = self.reader();
                let mut read = 0;
                let stop = loop {
                    if left == 0 {
                        break None;
                    }
                    if self.in_parts && gathered.is_part() {
                        let value = gathered.take_part();
                        self.consume(read);
                        self.state = State::Collection {
                            key,
                            gathered,
                            left,
                        };
                        return Ok(Some(Event::Part { value, left }));
                    }
                    match gathered.push_element(&mut reader) {
                        Ok(()) => read = reader.at,
                        Err(stop) => break Some(stop),
                    }
                    left -= 1;
                };
                self.consume(read);
                let Some(stop) = stop else {
                    return Ok(Some(self.found(key, gathered.value())));
                };
                let stop = stop.after(read);
                self.state = State::Collection {
                    key,
                    gathered,
                    left,
                };
                Err(stop)
            }
            State::InSteps { key, mut builder } => {
                let stop = loop {
                    let mut reader = self.reader();
                    match builder.step(&mut reader) {
                        Ok(complete) => {
                            let read = reader.at;
                            self.consume(read);
                            if complete {
                                return Ok(Some(self.key_event(key, builder.value())));
                            }
                        }
                        Err(stop) => break stop,
                    }
                };
                self.state = State::InSteps { key, builder };
                Err(stop)
            }
            State::Template { id, mut names } => {
                let mut reader = self.reader();
                let outcome = names.step(&mut reader).map(|()| reader.at);
                match names.is_complete() {
                    true => self.templates.add(id, names)?,
                    false => self.state = State::Template { id, names },
                }
                self.consume(outcome?);
                Ok(None)
            }
            State::Checksum => {
                self.state = State::Checksum;
                let checked = self.checksum()?;
                self.state = State::Trailer { checked };
                Ok(None)
            }
            State::Trailer { checked } => {
                self.state = State::Trailer { checked };
                let checked = self.trailer(checked)?;
                self.state = State::Done;
                Ok(Some(Event::End { checked }))
            }
            State::Done => {
                self.state = State::Done;
                Ok(Some(Event::NeedMore))
            }
        }
    }

    /// Decodes one item, for a key up to its value. `self.state` is `Item`, and remains so unless a value or the end
    /// follows.
    fn item(&mut self) -> ReadResult<Option<Event>> {
        let mut reader = self.reader();
        let code = reader.byte()?;
        let (mut event, mut active_times) = (None, None);
        let (mut state, mut meta, mut db) = (State::Item, self.meta, self.db);
        match code {
            op::EXPIRE_S => {
                let seconds = i32::from_le_bytes(reader.array()?);
                meta.expire_ms = expiry(i64::from(seconds) * 1000);
            }
            op::EXPIRE_MS => meta.expire_ms = expiry(i64::from_le_bytes(reader.array()?)),
            op::FREQUENCY => meta.frequency = Some(reader.byte()?),
            op::IDLE => meta.idle_s = Some(reader.length()?),
            op::NO_EVICT if !self.is_of_later_valkey() => meta.is_blessed = true,
            op::EOF if self.version < 5 => {
                state = State::Done;
                event = Some(Event::End { checked: false });
            }
            op::EOF => state = State::Checksum,
            op::SELECT_DB => {
                db = u32::try_from(reader.length()?)
                    .map_err(|_| corrupt("Invalid database number"))?;
                event = Some(Event::SelectDb(db));
            }
            op::RESIZE_DB => {
                // (A compressed file may have more keys. The hint need not be right.)
                let left = match &self.container {
                    Some(_) => self.container_len,
                    None => self.total.map(|total| total - self.offset.min(total)),
                };
                let most = left.unwrap_or(u64::MAX) / SMALLEST_KEY;
                event = Some(Event::ResizeDb {
                    db,
                    keys: reader.length()?.min(most),
                    expires: reader.length()?.min(most),
                })
            }
            op::AUX => {
                let (name, value) = (reader.string()?, reader.string()?);
                if name == ACTIVE_TIMES {
                    active_times = Some(value);
                } else {
                    event = Some(Event::Aux { name, value });
                }
            }
            op::FUNCTION => event = Some(Event::Function(reader.string()?)),
            op::HASH_TEMPLATE if self.origin == Origin::Redis => {
                let (id, names) = (reader.length()?, Names::begin(&mut reader)?);
                state = State::Template { id, names };
            }
            op::SLOT_IMPORT if self.origin == Origin::Valkey => {
                reader.string()?;
                let mut slots = Vec::new();
                for _ in 0..reader.length()? {
                    let (first, last) = (reader.length()?, reader.length()?);
                    slots.extend_from_slice(format!(" {first}-{last}").as_bytes());
                }
                event = Some(Event::Aux {
                    name: SLOT_IMPORT.into(),
                    value: slots,
                });
            }
            op::KEY_META => {
                for _ in 0..reader.length()? {
                    reader.array::<4>()?;
                    reader.module_data()?;
                }
                // As in a Redis without the module, this is an error; it names the key.
                reader.byte()?;
                let key = reader.string()?;
                state = State::Value { kind: code, key };
            }
            op::SLOT_INFO => {
                // Hints about the slot of the next keys, their number, and how many expire.
                for _ in 0..3 {
                    reader.length()?;
                }
            }
            op::FUNCTION_PRE_GA => {
                let (number, name) = (code, "pre-release function");
                return Err(ReadError::Invalid(RdbErrorKind::Unsupported {
                    number,
                    name,
                }));
            }
            op::MODULE_AUX => {
                let start = reader.at;
                let module = super::module_name(reader.length()?);
                // When the module wants to load the data, as an opcode and a number: irrelevant without the module.
                reader.length()?;
                reader.length()?;
                reader.module_data()?;
                event = Some(match TAKEN_OVER.contains(&&module) {
                    true => Event::Aux {
                        name: super::MODULE_AUX.into(),
                        value: reader.bytes[start..reader.at].to_vec(),
                    },
                    false => Event::ModuleAux { module },
                });
            }
            code if code < foreign::TYPES_END => {
                state = State::Value {
                    kind: code,
                    key: reader.string()?,
                };
            }
            _ => return Err(foreign_type(code)),
        }
        let read = reader.at;
        (self.state, self.meta, self.db) = (state, meta, db);
        if let Some(active_times) = active_times {
            self.active_times = active_times;
        }
        self.consume(read);
        Ok(event)
    }

    fn value(&mut self, kind: u8) -> ReadResult<ValueStart> {
        let mut reader = self.reader();
        let found = match kind {
            // Its next types will have numbers that Redis has given to others.
            _ if kind > kind::LAST_OF_VALKEY && self.is_of_later_valkey() => {
                return Err(ReadError::Invalid(RdbErrorKind::UnknownType(kind)));
            }
            kind::PATH_HASH_VALKEY if self.origin == Origin::Valkey => self.native(kind)?,
            kind::HASH_NAMES
            | kind::HASH_NAMES_PACKED
            | kind::HASH_TEMPLATE
            | kind::HASH_TEMPLATE_PACKED => {
                let hash = TemplatedHash::begin(kind, &self.templates, &mut reader)?;
                ValueStart::InSteps(Box::new(hash))
            }
            kind::STRING => match reader.text()? {
                StringHeader::Int(number) => ValueStart::Value(Some(Value::Int(i64::from(number)))),
                StringHeader::Plain(length) if length >= LARGE_MIN_BYTES => {
                    ValueStart::Large(length)
                }
                StringHeader::Lzf { packed, plain }
                    if plain >= LARGE_MIN_BYTES && reader.decompressed(packed, plain).is_none() =>
                {
                    let unpacking = Unpacking::new(packed, plain)
                        .ok_or_else(|| corrupt("Invalid LZF compressed string"))?;
                    ValueStart::Packed(unpacking, packed)
                }
                text => ValueStart::Value(Some(Value::Str(reader.resolve(text)?))),
            },
            kind::HASH_LISTPACK => {
                let value = listpack(reader.string()?, 2, Value::HashListpack);
                require_valid(value, "Hash listpack integrity check failed.")?
            }
            kind::HASH_ZIPLIST => {
                let pairs = legacy::ziplist_pairs(&reader.string()?);
                let value = pairs.map(|pairs| PartialCollection::Pairs(pairs).value());
                require_valid(value, "Hash ziplist integrity check failed.")?
            }
            kind::HASH_ZIPMAP => {
                let pairs = legacy::zipmap_pairs(&reader.string()?);
                let value = pairs.map(|pairs| PartialCollection::Pairs(pairs).value());
                require_valid(value, "Zipmap integrity check failed.")?
            }
            kind::HASH_LISTPACK_TIMED | kind::HASH_LISTPACK_TIMED_PRE_GA => {
                if kind == kind::HASH_LISTPACK_TIMED {
                    reader.array::<8>()?;
                }
                let pairs = with_times(reader.string()?, |[field, value], time| {
                    (field, value, time)
                });
                let value =
                    pairs.map(|pairs| (!pairs.is_empty()).then_some(Value::HashTimed(pairs)));
                require_valid(value, "Hash listpack integrity check failed.")?
            }
            kind::SET_LISTPACK_TIMED => {
                reader.array::<8>()?;
                let members = with_times(reader.string()?, |[member], time| (member, time));
                let value = members.map(|all| (!all.is_empty()).then_some(Value::SetTimed(all)));
                require_valid(value, "Set listpack integrity check failed.")?
            }
            kind::LIST_ZIPLIST => {
                let parts = list::of_ziplist(&reader.string()?).map_err(corrupt)?;
                ValueStart::Value((!parts.is_empty()).then_some(Value::List(parts)))
            }
            kind::SET_INTSET => ValueStart::Value(Some(Value::SetIntset(reader.string()?))),
            kind::SET_LISTPACK => {
                let value = listpack(reader.string()?, 1, Value::SetListpack);
                require_valid(value, "Set listpack integrity check failed.")?
            }
            kind::STREAM | kind::STREAM_2 | kind::STREAM_3 | kind::STREAM_4 | kind::STREAM_5 => {
                ValueStart::Stream
            }
            kind::MODULE_PRE_GA | kind::MODULE_2 => {
                let id = reader.length()?;
                let loading = Loading::of_module(self.types, id);
                let Some(loading) = loading.filter(|_| kind == kind::MODULE_2) else {
                    self.module_type = Some(super::module_name(id));
                    return Err(foreign_type(kind));
                };
                ValueStart::InSteps(Box::new(loading))
            }
            kind::ZSET_LISTPACK => {
                let value = listpack(reader.string()?, 2, Value::ZSetListpack);
                require_valid(value, "Zset listpack integrity check failed.")?
            }
            kind::ZSET_ZIPLIST => {
                let members = legacy::ziplist_members(&reader.string()?);
                let value =
                    members.map(|members| (!members.is_empty()).then_some(Value::ZSet(members)));
                require_valid(value, "Zset ziplist integrity check failed.")?
            }
            kind => match PartialCollection::begin(kind, self.origin, &mut reader)? {
                Some(gathered) => match reader.length()? {
                    0 => ValueStart::Value(None),
                    left => ValueStart::Collection(gathered, left),
                },
                None => self.native(kind)?,
            },
        };
        let read = reader.at;
        self.consume(read);
        Ok(found)
    }

    /// Begins a value of a registered type that has an RDB type of its own.
    fn native(&self, kind: u8) -> ReadResult<ValueStart> {
        let loading = Loading::of_native(self.types, kind).ok_or_else(|| foreign_type(kind))?;
        Ok(ValueStart::InSteps(Box::new(loading)))
    }

    /// The event for a key with `value`; `None` is an empty collection.
    fn found(&mut self, key: Vec<u8>, value: Option<Value>) -> Event {
        match value {
            Some(value) => self.key_event(key, value),
            None => {
                self.meta = KeyMeta::default();
                Event::EmptyKey { key }
            }
        }
    }

    fn key_event(&mut self, key: Vec<u8>, value: Value) -> Event {
        let KeyMeta {
            expire_ms,
            idle_s,
            frequency,
            is_blessed,
        } = mem::take(&mut self.meta);
        Event::Key {
            db: self.db,
            key,
            expire_ms,
            idle_s,
            frequency,
            is_blessed,
            value,
        }
    }

    fn available(&self) -> usize {
        self.buffer.len() - self.at
    }

    fn reader(&self) -> Reader<'_> {
        Reader::new(&self.buffer, self.at, &self.decompressed).count(&self.expansion, self.offset)
    }

    fn consume(&mut self, count: usize) {
        self.at += count;
        self.offset += count as u64;
    }

    /// Adds the consumed bytes to the checksum.
    fn update_checksum(&mut self) {
        if self.verify {
            self.digest.update(&self.buffer[self.summed..self.at]);
        }
        self.summed = self.at;
    }

    /// The key whose value is being decoded.
    pub fn key_under_way(&self) -> Option<&[u8]> {
        match &self.state {
            State::Value { key, .. }
            | State::Large { key, .. }
            | State::Packed { key, .. }
            | State::Collection { key, .. }
            | State::InSteps { key, .. } => Some(key),
            State::Header
            | State::Item
            | State::Template { .. }
            | State::Checksum
            | State::Trailer { .. }
            | State::Done => None,
        }
    }

    /// The text of an error of this decoder, with the name of a module type that has caused it.
    pub fn explain(&self, kind: &RdbErrorKind) -> String {
        match &self.module_type {
            Some(name) => format!("{kind}: {}", describe_module_type(name)),
            None => kind.to_string(),
        }
    }

    /// Like `explain`, with the key at which the decoder has failed, if any, marked as users' data.
    pub fn explain_with_key(&self, kind: &RdbErrorKind) -> String {
        let (text, db) = (self.explain(kind), self.db);
        match self.key_under_way() {
            None => text,
            Some(key) => {
                let shown = key[..key.len().min(SHOWN_KEY_BYTES)].escape_ascii();
                let shown = crate::resp::user_data(shown.to_string());
                format!("{text}; in the key '{shown}' of DB {db}")
            }
        }
    }

    /// Describes what should follow the decoded bytes, for error messages.
    pub fn expected(&self) -> &'static str {
        match self.state {
            State::Header => "the signature and version",
            State::Item => "a key, an opcode or the end mark",
            State::Value { .. } | State::Large { .. } | State::Packed { .. } => "a value",
            State::Collection { ref gathered, .. } => gathered.expected(),
            State::InSteps { ref builder, .. } => builder.expected(),
            State::Template { .. } => "the names of a hash template",
            State::Checksum => "the checksum",
            State::Trailer { .. } => "the end of the compressed data",
            State::Done => "nothing",
        }
    }
}

/// The start of a value.
enum ValueStart {
    /// The complete value; `None` for an empty collection.
    Value(Option<Value>),
    /// A plain string with this many bytes.
    Large(u64),
    /// A compressed string with this many compressed bytes.
    Packed(Unpacking, u64),
    /// A collection with this many elements.
    Collection(PartialCollection, u64),
    /// A value that is decoded part by part.
    Stream,
    InSteps(Box<dyn InSteps>),
}

/// Wraps a collection stored as one blob. If it was invalid, returns the error `damage`.
fn require_valid(value: Option<Option<Value>>, damage: &'static str) -> ReadResult<ValueStart> {
    value.map(ValueStart::Value).ok_or_else(|| corrupt(damage))
}

/// Decodes a listpack in which an expiry, or 0 for none, follows each `N` texts.
fn with_times<const N: usize, T>(
    blob: Vec<u8>,
    make: fn([Vec<u8>; N], Option<u64>) -> T,
) -> Option<Vec<T>> {
    let list = Listpack::from_bytes(blob).ok()?;
    let (mut entries, mut all) = (list.iter().peekable(), Vec::new());
    while entries.peek().is_some() {
        let texts = [(); N].map(|()| {
            entries
                .next()
                .map_or_else(Vec::new, |it| it.text().to_vec())
        });
        let Entry::Int(time) = entries.next()? else {
            return None;
        };
        let time = u64::try_from(time)
            .ok()
            .filter(|time| *time <= MAX_TIME_MS)?;
        all.push(make(texts, (time > 0).then_some(time)));
    }
    Some(all)
}

/// Adds the usual attributes of a key to `meta`, and returns the byte after them.
#[inline(always)]
fn read_attributes(reader: &mut Reader<'_>, meta: &mut KeyMeta) -> ReadResult<u8> {
    loop {
        match reader.byte()? {
            op::EXPIRE_MS => meta.expire_ms = expiry(i64::from_le_bytes(reader.array()?)),
            op::FREQUENCY => meta.frequency = Some(reader.byte()?),
            op::IDLE => meta.idle_s = Some(reader.length()?),
            other => return Ok(other),
        }
    }
}

/// -1 means no expiry. Other negative times are before 1970, so the key has expired.
fn expiry(ms: i64) -> Option<u64> {
    (ms != -1).then(|| u64::try_from(ms).unwrap_or(0))
}

/// A listpack whose entries form groups of `each`, as a value. `None` if it is invalid, `Some(None)` if it is empty.
fn listpack(blob: Vec<u8>, each: usize, value: fn(Vec<u8>) -> Value) -> Option<Option<Value>> {
    Some(listpack_has_entries(&blob, each)?.then(|| value(blob)))
}

/// Checks the frame of such a listpack; `None` if it is invalid. Format: `total:u32 LE count:u16 LE entries 0xFF`
fn listpack_has_entries(blob: &[u8], each: usize) -> Option<bool> {
    let mut head = blob;
    let total = u32::from_le_bytes(head.split_off(..4)?.try_into().ok()?);
    let count = u16::from_le_bytes(head.split_off(..2)?.try_into().ok()?);
    // The header cannot store larger counts; the caller counts such entries when it parses them.
    let many = count == u16::MAX;
    let sound = total as usize == blob.len()
        && head.last() == Some(&0xFF)
        && (many || usize::from(count).is_multiple_of(each));
    sound.then_some(count > 0 && head.len() > 1)
}
