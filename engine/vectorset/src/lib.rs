//! Vector sets as a data type: their commands and their form in snapshots. The structure itself is in `reprise-vector`.
#![no_std]

extern crate alloc;

mod codec;
mod read;
mod rows;
mod search;
mod value;
mod words;
mod write;

use alloc::format;

use reprise_keyspace::module::{AcrossKeys, Module, ModuleType};

use value::VECTOR_SET;

/// What the engine registers.
pub const MODULE: Module = Module {
    name: "vectorset",
    types: &[ModuleType {
        info: &VECTOR_SET,
        key_letter: 'v',
        lua_reader: LUA_READER,
        grow: |key, n| format!("VADD {key} VALUES 2 {} {} {n} EF 4 M 4", n % 97, n % 89 + 1),
        large: 3000,
        fuzz_commands: FUZZ_COMMANDS,
    }],
    commands: rows::COMMANDS,
    across_keys: AcrossKeys::NONE,
    group: "vector_set",
    upper_case_errors: true,
    write_patterns: WRITE_PATTERNS,
    read_patterns: &["VSIM @v VALUES 2 $float <1..9> (TRUTH|) (FILTER .n><0..9>|)"],
    fuzz_targets: &[],
    web_view: include_str!("view.js"),
};

const WRITE_PATTERNS: &[&str] = &[
    "VADD @v VALUES 2 $float <1..9> $member (SETATTR {\"n\":<0..9>}|)",
    "VADD @v VALUES 2 <0..99> <1..99> m<0..40> (CAS|) (EF <1..9>|)",
    "VADD @v (REDUCE 2 VALUES 3 <0..9>|VALUES 2) $float <1..9> $member (NOQUANT|BIN|Q8) (M 4|)",
    "VREM @v $member",
    "VSETATTR @v $member {\"n\":<0..9>}",
];

const LUA_READER: &str = "local parts = {}
    for _, name in ipairs(call('VRANGE', key, '-', '+')) do
        table.insert(parts, {name, call('VEMB', key, name), call('VGETATTR', key, name)})
    end
    return parts";

const FUZZ_COMMANDS: &[&str] = &[
    "VCARD k",
    "VINFO k",
    "VRANGE k - +",
    "VRANDMEMBER k -3",
    "VLINKS k a WITHSCORES",
    "VEMB k a",
    "VEMB k b RAW",
    "VSIM k ELE a WITHSCORES WITHATTRIBS",
    "VSIM k ELE b EF 1 COUNT 1 FILTER .a>1",
    "VADD k VALUES 3 1 2 3 new",
    "VADD k VALUES 3 1 -2 3 new NOQUANT SETATTR {}",
    "VADD k VALUES 3 1 -2 3 a BIN M 4",
    "VADD k REDUCE 2 VALUES 3 1 -2 3 other",
    "DEBUG DIGEST-VALUE k",
    "COPY k copy",
    "VSETATTR k a {}",
    "VREM k a",
    "DUMP k",
    "MEMORY USAGE k",
    "VREM k b",
    "VREM k new",
    "VSIM copy ELE a TRUTH",
    "DEL k copy",
];
