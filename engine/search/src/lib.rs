//! Search: indexes over hashes and JSON documents, by their text, tags, numbers, places and vectors.
//!
//! A definition (`schema`) says what an `index` covers, and a `query` finds its hits. `docs/search.md` is for users.
#![no_std]

extern crate alloc;

mod commands;
mod expression;
mod highlight;
mod index;
mod query;
mod schema;
mod source;
mod text;
mod vector;
mod words;

use reprise_keyspace::module::{AcrossKeys, Module};

/// What the engine registers.
pub const MODULE: Module = Module {
    name: "search",
    types: &[],
    commands: commands::rows::COMMANDS,
    across_keys: AcrossKeys::NONE,
    group: "search",
    upper_case_errors: false,
    write_patterns: &[],
    read_patterns: &[],
    fuzz_targets: &[("search-expression", expression::fuzz::evaluate)],
    web_view: "export default [];\n",
};
