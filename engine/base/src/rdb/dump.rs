//! DUMP payloads, which RESTORE and MIGRATE accept: one value with version and checksum.
//!
//! ```text
//! payload  type:u8 value (as in a snapshot), version:u16 LE, CRC-64 (Jones):u64 LE of all before it
//! ```
//!
//! As in RDB files, eight zero bytes mean "no checksum". Redis 8.8 sends such payloads when it moves slots, and accepts
//! them from any client. A payload of a later version is accepted if its type is known, and its value ends at the footer.

use super::checksum::Checksum;
use super::foreign::describe_module_type;
use super::stream::kind_of;
use super::{
    Decoder, Encoder, Event, Options, Origin, RdbErrorKind, Value, ValueView, checksum, kind,
};
use crate::data_type::{TypeInfo, Types};
use crate::value::listpack::Entry;
use crate::value::stream::Stream;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;

const NO_CHECKSUM: u64 = 0;

/// No snapshot has room for a later version of Valkey.
const VERSION_MAX: u16 = 999;

/// Why a payload is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DumpError {
    /// Too short, or with an impossible version or a wrong checksum.
    #[error("DUMP payload version or checksum are wrong")]
    Footer,
    /// The checksum is correct, but the value is invalid.
    #[error("Bad data format")]
    Format,
}

/// Encodes a value as a DUMP payload.
pub fn dump(value: ValueView<'_>, compress: bool) -> Vec<u8> {
    dump_for(Origin::Redis, value, compress)
}

/// Like [`dump`], in the format that the reading server understands.
pub fn dump_for(reader: Origin, value: ValueView<'_>, compress: bool) -> Vec<u8> {
    let mut encoder = Encoder::new(Options {
        compress,
        checksum: false,
    });
    encoder.require(match value {
        ValueView::HashTimed(_) => reader.version_with_times(),
        ValueView::Set(set) if set.next_time().is_some() => super::VERSION_WITH_TIMED_SETS,
        ValueView::Stream(stream) => version_of_stream(kind_of(stream)),
        _ => super::VERSION,
    });
    encoder.object(value);
    with_footer(encoder)
}

/// The first version that has this kind of stream.
fn version_of_stream(kind: u8) -> u32 {
    match kind {
        kind::STREAM_5 => super::VERSION_OF_STREAMS,
        kind::STREAM_4 => super::VERSION_WITH_MESSAGES,
        _ => super::VERSION,
    }
}

/// The payload of a hash with `count` pairs, which must be the length of the iterator.
pub fn dump_hash<'a>(
    count: u64,
    pairs: impl Iterator<Item = (&'a [u8], &'a [u8])>,
    compress: bool,
) -> Vec<u8> {
    let mut encoder = Encoder::new(Options {
        compress,
        checksum: false,
    });
    encoder.hash_object(count);
    for (field, value) in pairs {
        encoder.pair(field, value);
    }
    with_footer(encoder)
}

/// The payload of a sorted set with `count` members, which must be the length of the iterator; highest score first.
pub fn dump_zset<'a>(
    count: u64,
    members: impl Iterator<Item = (Entry<'a>, f64)>,
    compress: bool,
) -> Vec<u8> {
    let mut encoder = Encoder::new(Options {
        compress,
        checksum: false,
    });
    encoder.zset_object(count);
    for (member, score) in members {
        encoder.member(&member.text(), score);
    }
    with_footer(encoder)
}

/// The payload of a large value, in pieces that are checksummed as they are written.
pub struct Pieces {
    /// For the elements, as in a snapshot.
    pub encoder: Encoder,
    pieces: Vec<Bytes>,
}

/// What [`Pieces`] hold, with the number of pairs, nodes or members.
#[derive(Clone, Copy, Debug)]
#[expect(missing_docs, reason = "the cases are the types")]
pub enum Shape<'a> {
    Text,
    Hash(usize),
    /// With the earliest time of its fields, and who reads it.
    TimedHash(usize, u64, Origin),
    List(usize),
    Set(usize),
    /// With the earliest time of its members.
    TimedSet(usize, u64),
    ZSet(usize),
    Stream(&'a Stream),
    /// A value of a registered type.
    Registered(&'a TypeInfo),
}

impl Pieces {
    const PIECE_BYTES: usize = 32 << 10;

    /// Begins a payload.
    pub fn new(shape: Shape<'_>, compress: bool) -> Pieces {
        let checksum = true;
        let mut encoder = Encoder::new(Options { compress, checksum });
        let (kind, len) = match shape {
            Shape::Text => (kind::STRING, None),
            Shape::Hash(pairs) => (kind::HASH, Some(pairs)),
            Shape::TimedHash(pairs, _, Origin::Redis) => (kind::HASH_TIMED, Some(pairs)),
            Shape::TimedHash(pairs, _, Origin::Valkey) => (kind::HASH_TIMED_VALKEY, Some(pairs)),
            Shape::List(nodes) => (kind::LIST_QUICKLIST_2, Some(nodes)),
            Shape::Set(members) => (kind::SET, Some(members)),
            Shape::TimedSet(members, _) => (kind::SET_TIMED, Some(members)),
            Shape::ZSet(members) => (kind::ZSET_2, Some(members)),
            Shape::Stream(stream) => (kind_of(stream), None),
            Shape::Registered(info) => (info.rdb_type(), None),
        };
        encoder.raw(&[kind]);
        if let Shape::TimedHash(_, first_ms, Origin::Redis) | Shape::TimedSet(_, first_ms) = shape {
            encoder.raw(&first_ms.to_le_bytes());
        }
        encoder.require(match shape {
            Shape::TimedHash(_, _, reader) => reader.version_with_times(),
            Shape::TimedSet(..) => super::VERSION_WITH_TIMED_SETS,
            Shape::Stream(_) => version_of_stream(kind),
            Shape::Registered(info) => info.version(),
            _ => super::VERSION,
        });
        len.into_iter().for_each(|len| encoder.length(len as u64));
        Pieces {
            encoder,
            pieces: Vec::new(),
        }
    }

    /// To be called between elements.
    pub fn cut(&mut self) {
        if self.encoder.pending() >= Pieces::PIECE_BYTES {
            self.pieces.push(self.encoder.take());
        }
    }

    /// The whole payload, after the last element.
    pub fn end(mut self) -> Vec<Bytes> {
        let version = self.encoder.version() as u16;
        self.encoder.raw(&version.to_le_bytes());
        self.encoder.checksum();
        self.pieces.push(self.encoder.take());
        self.pieces
    }
}

/// The payload of FUNCTION DUMP.
pub fn dump_functions<'a>(libraries: impl Iterator<Item = &'a [u8]>) -> Vec<u8> {
    let mut encoder = Encoder::new(Options::default());
    libraries.for_each(|code| encoder.function(code));
    with_footer(encoder)
}

/// Decodes the payload of FUNCTION DUMP.
///
/// # Errors
/// The payload is invalid or contains something else.
pub fn restore_functions(payload: &[u8]) -> Result<Vec<Vec<u8>>, DumpError> {
    let (body, _) = without_footer(payload)?;
    let mut decoder = Decoder::items(body);
    let mut libraries = Vec::new();
    while decoder.offset() < body.len() as u64 {
        match decoder.next_event() {
            Ok(Event::Function(code)) => libraries.push(code),
            _ => return Err(DumpError::Format),
        }
    }
    Ok(libraries)
}

/// Decodes a DUMP payload of a core type, or of one of `types`. Empty collections are rejected, as in Redis.
pub fn restore(payload: &[u8], types: Types) -> Result<Value, DumpError> {
    let (body, version) = verified(payload)?;
    let mut decoder = Decoder::object(body, version, types);
    match decoder.next_event() {
        Ok(Event::Key { value, .. }) if decoder.offset() == body.len() as u64 => Ok(value),
        _ => Err(DumpError::Format),
    }
}

/// Says what the value of a payload is, if its type is a module's or a later version's, and not one of `types`.
pub fn describe_unknown(payload: &[u8], types: Types) -> Option<String> {
    /// The type, and the id of a module.
    const HEAD_BYTES: usize = 10;
    let (body, version, _) = split_footer(payload).ok()?;
    let head = &body[..body.len().min(HEAD_BYTES)];
    let mut decoder = Decoder::object_of(body.len() as u64, head, version, types);
    match decoder.next_event().err()?.kind {
        RdbErrorKind::UnknownType(number) if decoder.is_of_later_version() => Some(format!(
            "a value of the unknown type {number}, from RDB version {version}"
        )),
        _ => decoder.module_type.as_ref().map(describe_module_type),
    }
}

/// A payload that is verified and decoded piece by piece, with the same outcome as by [`restore`].
pub struct Unpacking<'a> {
    /// The bytes that `digest` has not got yet, and the sum that it must come to.
    unsummed: &'a [u8],
    digest: Checksum,
    sum: u64,
    /// The bytes that the decoder has not got yet, and the length of all.
    unread: &'a [u8],
    decoder: Decoder,
    len: u64,
}

/// What [`Unpacking::next`] has come to.
pub enum Part {
    /// More bytes were taken, without a result yet.
    Nothing,
    /// Some elements of a collection, and how many will follow.
    Elements(Value, u64),
    /// The whole value, or the rest of a collection; `None` if that is empty.
    Last(Option<Value>),
}

impl<'a> Unpacking<'a> {
    /// Checks the length and the version.
    pub fn new(payload: &'a [u8], types: Types) -> Result<Unpacking<'a>, DumpError> {
        let (body, version, sum) = split_footer(payload)?;
        let (&kind, unread) = body.split_first().ok_or(DumpError::Footer)?;
        let len = body.len() as u64;
        Ok(Unpacking {
            unsummed: &payload[..payload.len() - size_of_val(&sum)],
            digest: Checksum::default(),
            sum,
            unread,
            decoder: Decoder::object_of(len, &[kind], version, types).in_parts(),
            len,
        })
    }

    /// Adds up to `bytes` bytes to the checksum; returns whether it is complete, and right.
    pub fn verify(&mut self, bytes: usize) -> Result<bool, DumpError> {
        if self.sum == NO_CHECKSUM {
            return Ok(true);
        }
        self.digest.update(take_up_to(&mut self.unsummed, bytes));
        match self.unsummed {
            [] if self.digest.0 != self.sum => Err(DumpError::Footer),
            rest => Ok(rest.is_empty()),
        }
    }

    /// The length of the compressed strings so far when they are decompressed. One that is longer than a piece counts
    /// before that is done.
    pub fn expanded_bytes(&self) -> u64 {
        self.decoder.expansion.bytes.get()
    }

    /// Goes on decoding; takes up to `bytes` more bytes, if it needs any.
    pub fn next(&mut self, bytes: usize) -> Result<Part, DumpError> {
        let event = self.decoder.next_event();
        let is_at_end = self.decoder.offset() == self.len;
        match event {
            Ok(Event::NeedMore) if !self.unread.is_empty() => {
                self.decoder.feed(take_up_to(&mut self.unread, bytes));
                Ok(Part::Nothing)
            }
            Ok(Event::Part { value, left }) => Ok(Part::Elements(value, left)),
            Ok(Event::Key { value, .. }) if is_at_end => Ok(Part::Last(Some(value))),
            Ok(Event::EmptyKey { .. }) if is_at_end => Ok(Part::Last(None)),
            _ => Err(DumpError::Format),
        }
    }
}

fn take_up_to<'a>(rest: &mut &'a [u8], bytes: usize) -> &'a [u8] {
    let taken;
    (taken, *rest) = rest.split_at(bytes.min(rest.len()));
    taken
}

/// Checks the footer and returns the payload without it.
fn verified(payload: &[u8]) -> Result<(&[u8], u32), DumpError> {
    without_footer(payload).and_then(|found| match found.0 {
        [] => Err(DumpError::Footer),
        _ => Ok(found),
    })
}

/// Like [`verified`], but accepts a payload that consists only of the footer.
fn without_footer(payload: &[u8]) -> Result<(&[u8], u32), DumpError> {
    let (body, version, sum) = split_footer(payload)?;
    if sum == NO_CHECKSUM || sum == checksum(&payload[..payload.len() - size_of_val(&sum)]) {
        Ok((body, version))
    } else {
        Err(DumpError::Footer)
    }
}

/// The value's bytes, the version, and the checksum that the payload claims.
fn split_footer(payload: &[u8]) -> Result<(&[u8], u32, u64), DumpError> {
    let (checked, sum) = payload.split_last_chunk().ok_or(DumpError::Footer)?;
    let (body, version) = checked.split_last_chunk().ok_or(DumpError::Footer)?;
    let (sum, version) = (u64::from_le_bytes(*sum), u16::from_le_bytes(*version));
    if version > VERSION_MAX {
        return Err(DumpError::Footer);
    }
    Ok((body, version.into(), sum))
}

fn with_footer(mut encoder: Encoder) -> Vec<u8> {
    let mut payload = Vec::from(encoder.take());
    payload.extend_from_slice(&(encoder.version() as u16).to_le_bytes());
    let sum = checksum(&payload);
    payload.extend_from_slice(&sum.to_le_bytes());
    payload
}
