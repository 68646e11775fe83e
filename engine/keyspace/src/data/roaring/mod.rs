//! Compressed bitmaps, Redis 8.12's type `bitmap`. The commands on [strings as bitmaps](super::bitmap) take them, too; so the
//! type is registered from here, not from a crate of its own.

mod codec;
mod combine;
mod commands;
mod value;

use alloc::format;
use alloc::string::String;

use crate::command_spec::key::{ACCESS, OW, RO, RW, UPDATE};
use crate::command_spec::{at, span};
use crate::module::{AcrossKeys, Module, ModuleType};
use crate::module_commands;

pub(super) use combine::{bitop, is_for_bitmaps};
pub(super) use commands::{bitfield, is_default, prepare_conversion, setbit, target};
pub(crate) use value::Bitmap;

/// What the engine registers.
pub const MODULE: Module = Module {
    name: "bitmap",
    types: &[ModuleType {
        info: &codec::BITMAP,
        key_letter: 'r',
        lua_reader: "return {call('BITRANGEINTARRAY', key, 0, -1), call('BITPOS', key, 0, -1)}",
        grow,
        large: 4000,
        fuzz_commands: FUZZ_COMMANDS,
    }],
    commands: module_commands! {
        "bitconvert" 2 [WRITE DENYOOM] [WRITE BITMAP SLOW] [at(1, RW | ACCESS | UPDATE)] [] commands::bitconvert
            => "BITCONVERT" "8.12.0" "O(N) with N bytes." "Turns a string into a compressed bitmap."
            "key";
        "bitroarop" -4 [WRITE DENYOOM] [WRITE BITMAP SLOW] [at(2, OW | UPDATE), span(3, -1, 1, RO | ACCESS)] [] super::bitmap::bitroarop
            => "BITROAROP" "8.12.0" "O(N) with N bytes in the sources." "Like BITOP, with a compressed bitmap as its result."
            "operation=string destkey=key key [key ...]";
        "bitrangeintarray" -4 [READONLY] [READ BITMAP SLOW] [at(1, RO | ACCESS)] [] commands::bitrangeintarray
            => "BITRANGEINTARRAY" "8.12.0" "O(N) with N bytes looked at." "Lists the offsets of the bits that are 1, or 0."
            "key start end [unit: BYTE | BIT] [LIMIT limit=integer] [ZEROS]";
    },
    across_keys: AcrossKeys::NONE,
    group: "bitmap",
    upper_case_errors: false,
    write_patterns: &[
        "BITCONVERT @r",
        "BITROAROP ((AND|OR|XOR|DIFF|ONE) @r @r (@r|@s)|XOR @r @s)",
        "SETBIT @r (<0..300>|<65500..65600>) <0..1>",
        "BITFIELD @r [(SET|INCRBY) $bits (-|)<1..999>]",
    ],
    read_patterns: &[
        "(BITCOUNT @r <0..9> -1|BITPOS @r <0..1>|BITRANGEINTARRAY (@r|@s) 0 -1 LIMIT <1..99> (ZEROS|))",
    ],
    fuzz_targets: &[],
    web_view: include_str!("view.js"),
};

/// Every other bit of 64, in a chunk of their own.
fn grow(key: &str, n: usize) -> String {
    match n {
        0 => format!("BITCONVERT {key}"),
        _ => format!("BITFIELD {key} SET i64 {} {}", n << 16, u64::MAX / 3),
    }
}

const FUZZ_COMMANDS: &[&str] = &[
    "BITCOUNT k",
    "BITCOUNT k 3 -9 BIT",
    "BITPOS k 0",
    "BITPOS k 1 -70000 -1 BIT",
    "BITRANGEINTARRAY k 0 -1 LIMIT 9",
    "BITRANGEINTARRAY k -3 -1 ZEROS",
    "COPY k copy",
    "SETBIT k 65536 0",
    "BITFIELD k INCRBY i64 65500 -7 GET u8 3",
    "BITOP XOR copy copy k",
    "DEBUG DIGEST-VALUE k copy",
    "DUMP k",
    "DEL k copy",
];
