//! Valkey's path hashes: paths in the order of their bytes, each with fields and values.
//!
//! `path_hash` is the value, and `fields` what one path has. `docs/reference/path-hashes.md` is for users.
#![no_std]

extern crate alloc;

mod codec;
mod fields;
mod fuzz;
mod path_hash;
mod prefixes;
mod read;
mod rows;
mod scan;
mod words;
mod write;

use alloc::format;
use alloc::string::String;

use reprise_keyspace::module::{AcrossKeys, Module, ModuleType};

/// What the engine registers.
pub const MODULE: Module = Module {
    name: "pathhash",
    types: &[ModuleType {
        info: &codec::PATH_HASH,
        key_letter: 'P',
        lua_reader: LUA_READER,
        grow,
        large: 2500,
        fuzz_commands: FUZZ_COMMANDS,
    }],
    commands: rows::COMMANDS,
    across_keys: AcrossKeys::NONE,
    group: "pathhash",
    upper_case_errors: false,
    write_patterns: WRITE_PATTERNS,
    read_patterns: READ_PATTERNS,
    fuzz_targets: &[("pathhash", fuzz::operations)],
    web_view: include_str!("view.js"),
};

/// Many paths with one field and one with many, with values that a snapshot cannot compress.
fn grow(key: &str, n: usize) -> String {
    let part = |at: u64| (16 * n as u64 + at).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let value = String::from_iter((1..14).map(|at| format!("{:x}", part(at))));
    let path = if n.is_multiple_of(2) { 0 } else { n };
    format!("PHSET {key} /{path} FIELDS 1 f{n} {value}")
}

/// Fields are sorted, since their order depends on how a path came to them.
const LUA_READER: &str = "local all = {}
    for _, path in ipairs(call('PHPATHSCAN', key, 0, 'COUNT', 1000000)[2]) do
        local words, fields = call('PHGETALL', key, path), {}
        for at = 1, #words, 2 do fields[#fields + 1] = #words[at] .. ':' .. words[at] .. words[at + 1] end
        table.sort(fields)
        all[#all + 1] = {path, fields}
    end
    return all";

const WRITE_PATTERNS: &[&str] = &[
    "PHSET @P /<0..40> (FNX|FXX|||) (FIELDS 1 $member $value|FIELDS 2 $member $value $member $value)",
    "PHMSET @P [/<0..400> FIELDS 1 $member $value]",
    "PHDEL @P /<0..40> ([$member]|)",
    "PHPATHDEL @P (/<0..40>|/<0..40>|/) (WITHSUBPATHS|)",
];

const READ_PATTERNS: &[&str] = &[
    "PHPREFIXES @P /<0..400> (LENGTHS|) (FIELDS 1 $member|) (EXCLUDESELF|)",
    "PHPATHSCAN @P 0 (PREFIX /<0..9>|) COUNT <1..300>",
    "PHPATHCOUNT @P PREFIX /<0..9>",
];

const FUZZ_COMMANDS: &[&str] = &[
    "PHPATHSCAN k 0 COUNT 1000",
    "PHPATHSCAN k 1:2f PREFIX /",
    "PHPREFIXES k /0/1 WITHVALUES",
    "PHSCAN k /0 0 MATCH f*",
    "COPY k copy",
    "PHSET k /0 FNX FIELDS 1 a b",
    "DEBUG DIGEST-VALUE k",
    "DUMP k",
    "PHDEL k /0 f0 a",
    "PHPATHDEL copy / WITHSUBPATHS",
    "DEL k copy",
];
