//! Names for the values that we cannot load, so that an operator can tell what is in the way.

use super::event::RdbErrorKind;
use super::reader::ReadError;
use super::{kind, op};
use alloc::format;
use alloc::string::String;

/// Unknown bytes below this are taken for the types of newer servers, which a key follows. Opcodes count down from 255.
pub(super) const TYPES_END: u8 = 64;

/// Valkey's Bloom filters, and why they cannot be loaded.
const VALKEY_BLOOM: &[u8; 9] = b"bloomfltr";
const OTHER_HASHES: &str = "Valkey's Bloom filters use other hash functions and keep no items, so they cannot be converted";

/// The module types that come with Redis 8 and Valkey, and what users call them.
const MODULE_TYPES: [(&[u8; 9], &str); 8] = [
    (b"ReJSON-RL", "a JSON document"),
    (b"MBbloom--", "a Bloom filter"),
    (VALKEY_BLOOM, "a Bloom filter"),
    (b"MBbloomCF", "a cuckoo filter"),
    (b"CMSk-TYPE", "a count-min sketch"),
    (b"TopK-TYPE", "a top-k sketch"),
    (b"TDIS-TYPE", "a t-digest"),
    (b"TSDB-TYPE", "a time series"),
];

/// The error for a value of this type.
pub(super) fn foreign_type(number: u8) -> ReadError {
    let name = match number {
        kind::MODULE_PRE_GA | kind::MODULE_2 => "module",
        kind::ARRAY => "array",
        kind::BITMAP => "bitmap",
        kind::PATH_HASH_VALKEY => "path hash",
        op::KEY_META => "a module's metadata of a key",
        _ => return ReadError::Invalid(RdbErrorKind::UnknownType(number)),
    };
    ReadError::Invalid(RdbErrorKind::Unsupported { number, name })
}

/// Says what a value of this module type is.
pub(super) fn describe_module_type(name: &[u8; 9]) -> String {
    let known = MODULE_TYPES.iter().find(|(known, _)| *known == name);
    let what = known.map_or("a value", |(_, what)| what);
    let text = format!("{what} of the module type '{}'", name.escape_ascii());
    match name {
        VALKEY_BLOOM => format!("{text} ({OTHER_HASHES})"),
        _ => text,
    }
}
