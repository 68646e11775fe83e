//! Events of the RDB decoder, decoded values, and errors.

use super::legacy;
use super::list::ListPart;
use crate::data_type::AnyValue;
use crate::value::stream::Stream;
use alloc::boxed::Box;
use alloc::vec::Vec;

/// An event of the decoder.
#[derive(Clone, Debug, PartialEq)]
pub enum Event {
    /// More input is needed: call [`feed`](super::Decoder::feed), or [`super::Decoder::cut_short`] if there is none.
    NeedMore,
    /// An aux field.
    Aux {
        /// The field's name.
        name: Vec<u8>,
        /// The field's value.
        value: Vec<u8>,
    },
    /// The following keys belong to this database. The caller must check the number.
    SelectDb(u32),
    /// A hint: the number of keys in this database, and of those that expire. Limited by the rest of the file if its
    /// size is known; otherwise unreliable.
    ResizeDb {
        /// The database.
        db: u32,
        /// Keys.
        keys: u64,
        /// Keys with an expiry.
        expires: u64,
    },
    /// A key. The caller must check for duplicates.
    Key {
        /// The database.
        db: u32,
        /// The key.
        key: Vec<u8>,
        /// Expiry as Unix time in milliseconds.
        expire_ms: Option<u64>,
        /// Seconds since the last access.
        idle_s: Option<u64>,
        /// Access frequency.
        frequency: Option<u8>,
        /// The key is never evicted.
        is_blessed: bool,
        /// The value.
        value: Value,
    },
    /// Some elements of a large collection. Further parts follow, the last one in [`Event::Key`]. Only if
    /// [`super::Decoder::in_parts`] was called.
    Part {
        /// The elements.
        value: Value,
        /// Number of missing elements according to the snapshot.
        left: u64,
    },
    /// A key with an empty collection, written by some old servers. Redis skips it with a warning.
    EmptyKey {
        /// The key.
        key: Vec<u8>,
    },
    /// Data that a module stored outside of keys. It is skipped, since modules are not supported.
    ModuleAux {
        /// The module's name, nine characters.
        module: [u8; 9],
    },
    /// A function library's source.
    Function(Vec<u8>),
    /// The snapshot is complete and valid. [`super::Decoder::take_rest`] returns any bytes after it.
    End {
        /// Whether the snapshot had a checksum, which was verified.
        checked: bool,
    },
}

/// A value in the form of the snapshot.
#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    /// A string.
    Str(Vec<u8>),
    /// A string in the canonical form of an integer.
    Int(i64),
    /// A small hash as a listpack of fields and values. Only the listpack's frame was checked, not its entries.
    HashListpack(Vec<u8>),
    /// The pairs of a hash. A corrupt file may contain duplicate fields, which the caller must reject.
    Hash(legacy::Pairs),
    /// The pairs of a hash with their expiry in Unix milliseconds. A corrupt file may contain duplicate fields, which
    /// the caller must reject.
    HashTimed(Vec<TimedPair>),
    /// A list.
    List(Vec<ListPart>),
    /// A set as an intset, unchecked.
    SetIntset(Vec<u8>),
    /// A small set as a listpack. Only the listpack's frame was checked, not its entries.
    SetListpack(Vec<u8>),
    /// The members of a set. A corrupt file may contain duplicates, which the caller must reject.
    Set(Vec<Vec<u8>>),
    /// Like [`Value::Set`], with their expiry.
    SetTimed(Vec<TimedMember>),
    /// A stream, fully checked.
    Stream(Box<Stream>),
    /// A value of a registered type, fully checked.
    Module(AnyValue),
    /// A small sorted set as a listpack of members and scores. Only the listpack's frame was checked, not its entries.
    ZSetListpack(Vec<u8>),
    /// The members of a sorted set, in any order, without NaN scores. A corrupt file may contain duplicates, which the
    /// caller must reject.
    ZSet(legacy::Members),
}

/// Values up to this size in bytes are small.
const SMALL: usize = 4096;

impl Value {
    /// Whether the value needs little memory, as far as this can be told cheaply.
    pub fn is_small(&self) -> bool {
        match self {
            Value::Int(_) => true,
            Value::Str(bytes)
            | Value::HashListpack(bytes)
            | Value::SetIntset(bytes)
            | Value::SetListpack(bytes)
            | Value::ZSetListpack(bytes) => bytes.len() <= SMALL,
            _ => false,
        }
    }
}

/// A field, its value, and its expiry in Unix milliseconds.
pub type TimedPair = (Vec<u8>, Vec<u8>, Option<u64>);

/// A member, and its expiry in Unix milliseconds.
pub type TimedMember = (Vec<u8>, Option<u64>);

/// A decoding error with its position.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{kind} (at offset {offset})")]
pub struct RdbError {
    /// File offset in bytes.
    pub offset: u64,
    /// The error.
    pub kind: RdbErrorKind,
}

/// A decoding error.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RdbErrorKind {
    /// The file does not start with `REDIS` or `VALKEY`.
    #[error("Wrong signature trying to load DB from file")]
    Signature,
    /// The version is invalid.
    #[error("Can't handle RDB format version {0}")]
    Version(u32),
    /// The version is later than all that we know, and no checksum shows that we have read it as it was meant.
    #[error(
        "Can't handle RDB format version {0} without a checksum. Save it with 'rdbchecksum yes', or load it with \
         'rdb-version-check relaxed'"
    )]
    Unchecked(u32),
    /// The checksum is wrong.
    #[error("Wrong RDB checksum expected: ({expected:x}) but got ({found:x}). Aborting now.")]
    Checksum {
        /// Computed from the bytes.
        expected: u64,
        /// Found in the file.
        found: u64,
    },
    /// Unknown value type or opcode.
    #[error("Unknown RDB encoding type {0}")]
    UnknownType(u8),
    /// A value type that this server does not support.
    #[error("The RDB file contains data of type {number} ({name}), which this server can't load")]
    Unsupported {
        /// The type byte.
        number: u8,
        /// Redis's name for it.
        name: &'static str,
    },
    /// Invalid data.
    #[error("{0}")]
    Corrupt(&'static str),
    /// The file ends too early.
    #[error("Unexpected EOF reading RDB file: expected {0}")]
    ShortRead(&'static str),
}
