//! Arrays: strings at indexes from 0 to 2⁶⁴ − 2, with holes between them, and a cursor for appending.
#![no_std]

extern crate alloc;

mod aggregate;
mod array;
mod codec;
mod grep;
mod info;
mod leaf;
mod read;
mod regex;
mod rows;
mod tree;
mod words;
mod write;

use alloc::format;
use alloc::string::String;

use reprise_keyspace::module::{AcrossKeys, Module, ModuleType};

/// What the engine registers.
pub const MODULE: Module = Module {
    name: "array",
    types: &[ModuleType {
        info: &codec::ARRAY,
        key_letter: 'a',
        lua_reader: "return {call('ARSCAN', key, 0, '18446744073709551614'), call('ARNEXT', key)}",
        grow,
        large: 3000,
        fuzz_commands: FUZZ_COMMANDS,
    }],
    commands: rows::COMMANDS,
    across_keys: AcrossKeys::NONE,
    group: "array",
    upper_case_errors: false,
    write_patterns: WRITE_PATTERNS,
    read_patterns: READ_PATTERNS,
    fuzz_targets: &[("argrep", regex::fuzz)],
    web_view: include_str!("view.js"),
};

/// With a hole now and then, and values that a snapshot cannot compress.
fn grow(key: &str, n: usize) -> String {
    let part = |at: u64| (16 * n as u64 + at).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let value = String::from_iter((1..14).map(|at| format!("{:x}", part(at))));
    format!("ARSET {key} {} {value}", n + n / 100)
}

const WRITE_PATTERNS: &[&str] = &[
    "ARSET @a (<0..20>|<0..300>|<0..9>000000000) [$value]",
    "ARMSET @a [<0..200> ($value|$float|<0..99>)]",
    "ARINSERT @a [$value]",
    "ARRING @a (8|100|<1..200>) [$value]",
    "ARSEEK @a <0..50>",
    "ARDEL @a [<0..30>]",
    "ARDELRANGE @a <0..200> (<0..200>|99000000000)",
];

const READ_PATTERNS: &[&str] = &[
    "(ARGETRANGE|ARSCAN) @a <0..300> <0..300>",
    "ARLASTITEMS @a <1..300> (REV|)",
    "ARGREP @a - + (MATCH <0..9>|RE ^.<0..9>|GLOB *<0..9>) (WITHVALUES|)",
    "AROP @a 0 99000000000 (SUM|MAX|XOR|USED)",
    "ARINFO @a (FULL|)",
];

const FUZZ_COMMANDS: &[&str] = &[
    "ARINFO k FULL",
    "ARSCAN k 18446744073709551614 0",
    "ARGETRANGE k 0 20",
    "ARLASTITEMS k 100",
    "ARGREP k + - RE a.*1 MATCH b NOCASE",
    "AROP k 0 18446744073709551614 SUM",
    "AROP k 0 18446744073709551614 XOR",
    "COPY k copy",
    "ARINSERT k a 1.5",
    "DEBUG DIGEST-VALUE k",
    "DUMP k",
    "ARDELRANGE k 1 3",
    "ARRING k 4 a b c d e",
    "ARRING copy 9223372036854775807 a",
    "ARDEL k 0 1 2 3",
    "DEL k copy",
];
