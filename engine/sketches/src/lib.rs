//! Bloom and cuckoo filters, count-min sketches, top-k and t-digests: Redis's module `bf`.
//!
//! A sketch keeps no items, so one that Redis has filled is of use only with Redis's hash functions and layout. Each type
//! has a module with its value, and below that its commands and its form in snapshots. `docs/reference/sketches.md` is for users.
#![no_std]

extern crate alloc;

mod bloom;
mod command;
mod count_min;
mod cuckoo;
mod exercises;
mod filter;
mod grid;
mod murmur;
mod paged;
mod rows;
mod sub_filters;
mod t_digest;
#[cfg(test)]
mod testing;
mod top_k;

use reprise_keyspace::module::{AcrossKeys, Module};

/// What the engine registers.
pub const MODULE: Module = Module {
    name: "bf",
    types: exercises::TYPES,
    commands: rows::COMMANDS,
    across_keys: AcrossKeys::NONE,
    group: "module",
    upper_case_errors: false,
    write_patterns: exercises::WRITE_PATTERNS,
    read_patterns: exercises::READ_PATTERNS,
    fuzz_targets: exercises::FUZZ_TARGETS,
    web_view: include_str!("view.js"),
};
