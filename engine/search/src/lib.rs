//! Search: indexes over hashes and JSON documents, by their text, tags, numbers, places and vectors.
//!
//! A definition (`schema`) says what an `index` covers, and a `query` finds its hits. The `catalog` has those of a database.
//! `docs/reference/search.md` is for users.
#![no_std]

extern crate alloc;

mod aggregate;
mod catalog;
mod commands;
mod expression;
mod fuzz;
mod highlight;
mod index;
mod patterns;
mod query;
mod rights;
mod saved;
mod schema;
mod shape;
mod source;
mod spelling;
mod suggest;
mod synonyms;
mod text;
mod vector;
mod words;

use reprise_keyspace::module::definitions::Definitions;
use reprise_keyspace::module::{AcrossKeys, Module};

pub use catalog::info;

/// What the engine registers.
pub const MODULE: Module = Module {
    name: "search",
    types: &[suggest::TYPE],
    commands: commands::rows::COMMANDS,
    across_keys: AcrossKeys {
        index: Some(catalog::Catalog::boxed),
        merge: Some(commands::merge),
        links: None,
        definitions: Some(&DEFINITIONS),
    },
    group: "search",
    upper_case_errors: false,
    write_patterns: patterns::WRITES,
    read_patterns: patterns::READS,
    fuzz_targets: fuzz::TARGETS,
    web_view: include_str!("suggest/view.js"),
};

const DEFINITIONS: Definitions = Definitions {
    upkeep: catalog::upkeep,
    is_building: catalog::is_building,
    due: catalog::due,
    save: saved::save,
    load: saved::load,
    take_over: saved::take_over,
    commands: saved::commands,
    deletes_keys: commands::create::deletes_keys,
    check_rights: rights::check,
    version: commands::sync::version,
    question: commands::sync::question,
    update: commands::sync::update,
};
