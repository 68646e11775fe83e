//! The data structures of Reprise's core types, and their algorithms. They know nothing of keys, commands or clients.
#![no_std]

extern crate alloc;

pub mod bitmap;
mod compact_bytes;
pub mod copy_on_write;
mod digits;
pub mod edit_distance;
mod element;
pub mod float_text;
pub mod geohash;
pub mod glob;
mod grisu;
pub mod hash;
pub mod hashtable;
pub mod hll;
mod interleave;
pub mod intset;
pub mod lcs;
pub mod list;
pub mod listpack;
pub mod long_text;
pub mod longdouble;
pub mod lzf;
pub mod mover;
pub mod number;
pub mod ordered_map;
pub mod pack;
pub mod prefixes;
pub mod sample;
pub mod set;
pub mod siphash;
pub mod size_class;
pub mod slot;
pub mod slot_set;
pub mod stream;
pub mod times;
pub mod varint;
pub mod vectorise;
pub mod zset;
