//! The snapshot format (RDB). Only this module knows it, and each registered type its own fields.
//!
//! ```text
//! file     "REDIS" version:4 digits (Valkey from 9.0 on: "VALKEY" and 3), then items, then 0xFF and (version ≥ 5) a
//!          CRC-64 (Jones), little-endian, of everything before it; eight zero bytes stand for "no checksum"
//! item     0xFA string string          an aux field about the file (redis-ver, ctime, repl-id, …)
//!          0xF5 string                 a function library
//!          0xF2 length length string…  only Redis: a hash template (see `templates.rs`)
//!          0xF3 string length [length length]…   only Valkey: slots being imported from another node: the job's
//!                                      name, the number of ranges, first and last slot of each
//!          0xF3 length [class:4 [form value]… 0]…   only Redis: what modules have attached to the next key
//!          0xF4 length length length   hint of cluster nodes: the following keys belong to this slot; their number,
//!                                      and the number of those that expire
//!          0xF7 module:length length length [form value]… 0    data that a module stored outside of keys
//!          0xFE length                 the following keys belong to this database
//!          0xFB length length          hint: number of its keys, and of those that expire
//!          [attribute]… type string value     a key
//! attribute 0xFC i64 LE                expires at this Unix time in milliseconds
//!          0xFD i32 LE                 the same in seconds (version 1 and 2)
//!          0xF8 length                 seconds since the last access
//!          0xF9 u8                     access frequency (LFU)
//!          0xF1                        blessed: never evicted
//! value    by type: 0 string; 4 length (string string)…: hash; 9, 13, 16 string: a hash as one blob
//!          (zipmap, ziplist, listpack); 2 length string…: set; 11, 20 string: a set as one blob (intset,
//!          listpack); 1, 10, 14, 18: a list (see `list.rs`); 15, 19, 21, 26, 27: a stream (see `stream.rs`);
//!          7: a module's value (see `data_type/fields.rs`); 29 to 32: a hash with a template (see `templates.rs`);
//!          5 length (string f64 LE)…: members with scores, 3 the same with scores as text (a
//!          byte for its length, or 253 NaN, 254 infinite, 255 minus that); 12, 17 string: a sorted set as
//!          one blob (ziplist, listpack);
//!          24 first:i64 LE length (time string string)…: a hash whose fields expire, `time` being a length,
//!          0 for never, or one more than the milliseconds since `first`; 25 first:i64 LE string: the same as a
//!          listpack of field, value and time (0 for never), by time; 22 and 23 as these without `first`, and
//!          with whole times (only release candidates of Redis 7.4 wrote them); in files of Valkey, 22 is instead
//!          length (string string time:i64 LE)…: the time in Unix milliseconds, -1 for never;
//!          35 first:i64 LE length (time string)…: a set whose members expire, with times as in 24; 34 first:i64 LE string:
//!          the same as a listpack of member and time (0 for never), which is only read
//! length   00nnnnnn | 01nnnnnn n:8 | 0x80 n:32 BE | 0x81 n:64 BE
//! string   length, then as many bytes; or 0xC0 i8 | 0xC1 i16 LE | 0xC2 i32 LE: a number in decimal;
//!          or 0xC3 length length bytes: LZF, compressed and plain length first
//! ```
//!
//! [`Encoder`] writes version 10, which Redis 7.0 reads, unless the data [requires](Encoder::require) a later one.
//! [`Decoder`] reads Redis's versions 1 to 17 and Valkey's 80 and 81, in pieces of any size, also from Valkey's compressed
//! files (see [`compression`](crate::compression)). It reads a later version if it knows all types in it, and if a checksum at the end shows
//! that it has not lost its way. [`dump`] uses the same value encoding for DUMP, RESTORE and MIGRATE.
//!
//! Data that needs both Valkey's types and Redis's gets Valkey's version, and each type keeps its number. Only we read that.
//!
//! Source: Redis's RDB documentation and files written by Redis 2.4 to 8.12 and by Valkey 9.1 and 9.2.

mod checksum;
mod collection;
mod decode;
mod decompressed;
pub mod dump;
mod encode;
mod event;
mod facts;
mod foreign;
mod legacy;
mod list;
mod module_aux;
pub(crate) mod reader;
pub mod record;
pub(crate) mod steps;
mod stream;
mod templates;
mod text;

#[cfg(test)]
mod newer_tests;
#[cfg(test)]
mod tests;

pub use crate::value::lzf;
pub use checksum::checksum;
pub use decode::{BATCH_KEYS, Batch, BatchKey, BatchValue, Elements};
pub use decode::{Decoder, PLAIN_KEYS, Plain, PlainValue};
pub use decompressed::Decompressed;
pub use encode::{Encoder, Header, KeyMeta, Options, ReplicationPoint, ValueView};
pub use event::{Event, RdbError, RdbErrorKind, TimedMember, TimedPair, Value};
pub use facts::{Facts, LoadedReplication};
pub use list::ListPart;
pub use module_aux::{ModuleAux, ModuleField};
pub use stream::StreamPosition;
pub use text::{HeldText, TextPosition};

/// The version that [`Encoder`] writes by default.
pub const VERSION: u32 = 10;
/// The aux field with the stamp of a group (`engine/replication/src/group/stamp.rs`). Other servers skip it.
pub const GROUP_AUX: &str = "reprise-group";
/// The aux field with the users and directives of a group (`engine/src/features/settings/state/record.rs`). Other servers skip it.
pub const SETTINGS_AUX: &str = "reprise-settings";
/// The aux field with the slots that are changing hands (`engine/cluster/src/ledger.rs`). Other servers skip it.
pub const LEDGER_AUX: &str = "reprise-slots";
/// The aux field with what memcached keeps with the next key (`store/item.rs`). Other servers skip it.
pub const ITEM_AUX: &str = "reprise-item";
/// The aux field of a replica whose data lacks something (`engine/replication/src/unapplied.rs`). Other servers skip it.
pub const UNAPPLIED_AUX: &str = "reprise-unapplied";
/// The aux field with a record of a module's index (`engine/keyspace/src/module/definitions.rs`). Other servers skip it.
pub const INDEX_AUX: &str = "reprise-index";
/// The name of the [`Event::Aux`] with a [`ModuleAux`]. Only a decoder with the server's types reports it.
pub const MODULE_AUX: &str = "module-aux";
/// The version for hashes with expiring fields; Redis 7.4 and later read it.
const VERSION_WITH_TIMES: u32 = 12;
/// The version for keys that are never evicted; Redis 8.12 and later read it.
pub const VERSION_WITH_BLESSING: u32 = 16;
/// The version for sets with expiring members; Redis 8.12 and later read it.
pub const VERSION_WITH_TIMED_SETS: u32 = 17;
/// The newest version of Redis that we know.
const MAX_VERSION: u32 = 17;
/// The version for streams with released entries; Redis 8.8 and later read it.
pub(crate) const VERSION_OF_STREAMS: u32 = 14;
/// The version for streams that remember messages; Redis 8.6 and later read it.
pub(crate) const VERSION_WITH_MESSAGES: u32 = 13;
/// Valkey's versions start here, to avoid confusion with future versions of Redis.
const VALKEY_VERSION: u32 = 80;
/// The newest version of Valkey that we know.
const MAX_VALKEY_VERSION: u32 = 81;

/// Whether a file that begins with these bytes, at least five, is a snapshot. No command begins like one.
pub fn has_signature(head: &[u8]) -> bool {
    let magics = [Origin::Redis.magic(), b"VALKE", crate::compression::MAGIC];
    magics.iter().any(|magic| head.starts_with(magic))
}

/// Whose variant of the format a snapshot or payload uses: some type numbers have different meanings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// Redis, and Valkey before 9.0.
    Redis,
    /// Valkey from 9.0 on.
    Valkey,
}

impl Origin {
    /// The server that writes this version.
    pub fn of_version(version: u32) -> Origin {
        match version {
            ..VALKEY_VERSION => Origin::Redis,
            VALKEY_VERSION.. => Origin::Valkey,
        }
    }

    /// The server's first version with hashes whose fields expire.
    pub fn version_with_times(self) -> u32 {
        match self {
            Origin::Redis => VERSION_WITH_TIMES,
            Origin::Valkey => VALKEY_VERSION,
        }
    }

    /// The server's newest version that we know.
    fn max_version(self) -> u32 {
        match self {
            Origin::Redis => MAX_VERSION,
            Origin::Valkey => MAX_VALKEY_VERSION,
        }
    }

    /// The magic bytes at the start of a file.
    fn magic(self) -> &'static [u8] {
        match self {
            Origin::Redis => b"REDIS",
            Origin::Valkey => b"VALKEY",
        }
    }
}

/// The characters of a module's name, by their six bits.
pub(crate) const MODULE_LETTERS: &[u8; 64] =
    b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/// Decodes a module's name from its id: nine characters of six bits, above ten bits for the version.
pub(crate) fn module_name(number: u64) -> [u8; 9] {
    core::array::from_fn(|at| MODULE_LETTERS[(number >> (58 - 6 * at)) as usize & 63])
}

mod op {
    pub(crate) const NO_EVICT: u8 = 0xF1;
    pub(crate) const HASH_TEMPLATE: u8 = 0xF2;
    pub(crate) const SLOT_IMPORT: u8 = 0xF3;
    pub(crate) const KEY_META: u8 = 0xF3;
    pub(crate) const SLOT_INFO: u8 = 0xF4;
    pub(crate) const FUNCTION: u8 = 0xF5;
    pub(crate) const FUNCTION_PRE_GA: u8 = 0xF6;
    pub(crate) const MODULE_AUX: u8 = 0xF7;
    pub(crate) const IDLE: u8 = 0xF8;
    pub(crate) const FREQUENCY: u8 = 0xF9;
    pub(crate) const AUX: u8 = 0xFA;
    pub(crate) const RESIZE_DB: u8 = 0xFB;
    pub(crate) const EXPIRE_MS: u8 = 0xFC;
    pub(crate) const EXPIRE_S: u8 = 0xFD;
    pub(crate) const SELECT_DB: u8 = 0xFE;
    pub(crate) const EOF: u8 = 0xFF;
}

pub(crate) mod kind {
    pub(crate) const STRING: u8 = 0;
    pub(crate) const LIST: u8 = 1;
    pub(crate) const SET: u8 = 2;
    pub(crate) const ZSET: u8 = 3;
    pub(crate) const HASH: u8 = 4;
    pub(crate) const ZSET_2: u8 = 5;
    pub(crate) const MODULE_PRE_GA: u8 = 6;
    pub(crate) const MODULE_2: u8 = 7;
    pub(crate) const HASH_ZIPMAP: u8 = 9;
    pub(crate) const LIST_ZIPLIST: u8 = 10;
    pub(crate) const SET_INTSET: u8 = 11;
    pub(crate) const ZSET_ZIPLIST: u8 = 12;
    pub(crate) const HASH_ZIPLIST: u8 = 13;
    pub(crate) const LIST_QUICKLIST: u8 = 14;
    pub(crate) const HASH_LISTPACK: u8 = 16;
    pub(crate) const ZSET_LISTPACK: u8 = 17;
    pub(crate) const LIST_QUICKLIST_2: u8 = 18;
    pub(crate) const SET_LISTPACK: u8 = 20;
    pub(crate) const STREAM: u8 = 15;
    pub(crate) const STREAM_2: u8 = 19;
    pub(crate) const STREAM_3: u8 = 21;
    pub(crate) const STREAM_4: u8 = 26;
    pub(crate) const STREAM_5: u8 = 27;
    pub(crate) const HASH_TIMED_PRE_GA: u8 = 22;
    pub(crate) const HASH_LISTPACK_TIMED_PRE_GA: u8 = 23;
    pub(crate) const HASH_TIMED: u8 = 24;
    pub(crate) const HASH_LISTPACK_TIMED: u8 = 25;
    pub(crate) const HASH_TIMED_VALKEY: u8 = 22;
    pub(crate) const PATH_HASH_VALKEY: u8 = 23;
    pub(crate) const LAST_OF_VALKEY: u8 = PATH_HASH_VALKEY;
    pub(crate) const ARRAY: u8 = 28;
    pub(crate) const HASH_NAMES_PACKED: u8 = 29;
    pub(crate) const HASH_TEMPLATE_PACKED: u8 = 30;
    pub(crate) const HASH_NAMES: u8 = 31;
    pub(crate) const HASH_TEMPLATE: u8 = 32;
    pub(crate) const BITMAP: u8 = 33;
    pub(crate) const SET_LISTPACK_TIMED: u8 = 34;
    pub(crate) const SET_TIMED: u8 = 35;
}

/// First bytes of specially encoded strings.
mod special {
    pub(crate) const INT8: u8 = 0xC0;
    pub(crate) const INT16: u8 = 0xC1;
    pub(crate) const INT32: u8 = 0xC2;
    pub(crate) const LZF: u8 = 0xC3;
}
