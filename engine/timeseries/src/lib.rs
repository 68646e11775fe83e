//! Time series: samples of a value over time, with labels to find them by, and rules that aggregate them into other series.
//!
//! `series` is the value, and `samples` its memory; `range` reads it. `docs/reference/time-series.md` is for users.
#![no_std]

extern crate alloc;

mod aggregator;
mod buckets;
mod commands;
mod filter;
mod fuzz;
mod index;
mod labels;
mod number;
mod range;
mod rdb;
mod reduce;
mod rule;
mod samples;
mod series;
mod time_weighted;

use alloc::format;
use alloc::string::String;

use reprise_keyspace::module::{AcrossKeys, Module, ModuleType};

/// What the engine registers.
pub const MODULE: Module = Module {
    name: "timeseries",
    types: &[ModuleType {
        info: &rdb::SERIES,
        key_letter: 'S',
        lua_reader: LUA_READER,
        grow,
        large: 1400,
        fuzz_commands: FUZZ_COMMANDS,
    }],
    commands: commands::rows::COMMANDS,
    across_keys: AcrossKeys {
        index: Some(index::LabelIndex::boxed),
        merge: Some(|_, args, parts, out, pace| commands::merge::merge(args, parts, out, pace)),
        links: Some(commands::links::LINKS),
        definitions: None,
    },
    group: "timeseries",
    upper_case_errors: false,
    write_patterns: WRITE_PATTERNS,
    read_patterns: READ_PATTERNS,
    fuzz_targets: fuzz::TARGETS,
    web_view: include_str!("view.js"),
};

/// Samples that take much memory: their times and values are all but random.
fn grow(key: &str, n: usize) -> String {
    const SAMPLES: u64 = 32;
    let samples = (n as u64 * SAMPLES..).take(SAMPLES as usize).map(|n| {
        let noise = n.wrapping_mul(n).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        format!(" {key} {} {}e-19", n << 32 | noise >> 32, noise | 1)
    });
    match n {
        0 => format!("TS.ADD {key} 0 1.5 LABELS kind test"),
        _ => format!("TS.MADD{}", String::from_iter(samples)),
    }
}

const WRITE_PATTERNS: &[&str] = &[
    "TS.CREATE @S (RETENTION <0..900>|) (CHUNK_SIZE 48|) (ENCODING UNCOMPRESSED|) (DUPLICATE_POLICY (LAST|MIN|SUM)|) (LABELS a <0..2> b <0..2>|)",
    "TS.ALTER @S (RETENTION (0|<1..900>)|IGNORE <0..20> <0..5>|DUPLICATE_POLICY (FIRST|LAST|MAX)|LABELS (a <0..2>|))",
    "TS.ADD @S (<0..999>|<0..999>|<0..9999>) ($float|nan) (ON_DUPLICATE (LAST|SUM)|) (CHUNK_SIZE 48|) (LABELS a <0..2>|)",
    "TS.MADD [@S <0..999> $float]",
    "(TS.INCRBY|TS.DECRBY) @S $float (TIMESTAMP <500..9999>|TIMESTAMP <500..9999>|TIMESTAMP <500..9999>|)",
    "TS.DEL @S (<0..999> <0..999>|<0..9999> +)",
    "TS.CREATERULE @S @S AGGREGATION (avg|first|last|max|sum|std.s|twa|countnan) <10..200> (<0..9>|)",
    "TS.DELETERULE @S @S",
];

const READ_PATTERNS: &[&str] = &[
    "(TS.RANGE|TS.REVRANGE) @S <0..500> <500..9999> (LATEST|) (AGGREGATION (avg|twa,last) <10..200> (EMPTY|)|)",
    "(TS.MRANGE|TS.MREVRANGE) - + (LATEST|) (WITHLABELS|) FILTER a=<0..2> (GROUPBY a REDUCE sum|EXCLUDEEMPTY|)",
    "(TS.NRANGE|TS.NREVRANGE) 2 @S @S <0..500> + (COUNT <1..9>|) (AGGREGATION avg min,max <10..200>|)",
    "TS.READ @S (<0..999>|+) (MAX_COUNT <1..9>|)",
    "TS.QUERYLABELS (LABELS|VALUES a) (FILTER b=<0..2>|)",
    r"(TS.QUERYINDEX|TS.MGET LATEST FILTER) a=\(0,1\) b!=2",
];

/// Without the figures of memory and chunks, and without the links, which depend on other keys.
const LUA_READER: &str = "local info = call('TS.INFO', key)
    for _, at in ipairs({4, 12, 22, 24}) do info[at] = 0 end
    return {info, call('TS.RANGE', key, '-', '+')}";

const FUZZ_COMMANDS: &[&str] = &[
    "TS.INFO k DEBUG",
    "TS.GET k LATEST",
    "TS.RANGE k - + COUNT 1000",
    "TS.REVRANGE k - + COUNT 1000 AGGREGATION twa,std.s,last 7 EMPTY",
    "TS.MRANGE - + WITHLABELS COUNT 1000 FILTER kind=test GROUPBY kind REDUCE avg",
    "TS.NREVRANGE 2 k k - + COUNT 1000 AGGREGATION twa min,max 7 EMPTY",
    "TS.QUERYLABELS LABELS",
    "COPY k copy",
    "TS.ADD k 5 1.5 ON_DUPLICATE SUM",
    "TS.MADD k 1 nan k 9223372036854775000 2 k 77 1e300",
    "TS.CREATE compacted",
    "TS.CREATERULE k compacted AGGREGATION twa 100",
    "TS.INCRBY k 1 TIMESTAMP 9223372036854775807",
    "TS.DEL k 3 9223372036854775000",
    "TS.ALTER k RETENTION 10 LABELS other label",
    "RENAME k renamed",
    "TS.DEL renamed 9223372036854775800 +",
    "DEBUG DIGEST-VALUE renamed copy",
    "DUMP renamed",
    "DEL renamed copy compacted",
];
