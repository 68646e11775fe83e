//! JSON documents: the value, JSONPath, the commands, and their registration.
//!
//! Other crates can read a [`Document`] that they find in the store: [`Path::select`] gives the [`Value`]s that a path
//! matches, and [`Value::view`] and [`Value::items`] say what they are.
#![no_std]

extern crate alloc;

mod commands;
mod document;
mod format;
mod fuzz;
mod path;
mod value;
mod work;

use alloc::format;
use alloc::string::String;

use reprise_keyspace::module::{AcrossKeys, Module, ModuleType};

pub use document::Document;
pub use path::{Path, PathError};
pub use value::{Item, Items, Number, Text, Value, View};
pub use work::LimitError;

/// What the engine registers.
pub const MODULE: Module = Module {
    name: "ReJSON",
    types: &[ModuleType {
        info: &format::snapshot::JSON,
        key_letter: 'j',
        lua_reader: "return call('JSON.GET', key)",
        grow,
        large: 3000,
        fuzz_commands: FUZZ_COMMANDS,
    }],
    commands: commands::COMMANDS,
    group: "json",
    upper_case_errors: false,
    write_patterns: WRITE_PATTERNS,
    read_patterns: READ_PATTERNS,
    fuzz_targets: fuzz::TARGETS,
    web_view: include_str!("view.js"),
    across_keys: AcrossKeys::NONE,
};

/// A member with some 250 bytes of digits that a snapshot cannot compress.
fn grow(key: &str, n: usize) -> String {
    let mut state = n as u64 + 1;
    let mut digits = || {
        state = (state ^ state >> 29).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        format!("{state:016x}")
    };
    let text: String = (0..16).map(|_| digits()).collect();
    format!(r#"JSON.SET {key} $.m{n} '["{text}",{n}]' MKPATH"#)
}

/// A document has a number `n`, a boolean `b`, a string `s`, an array `a` and an object `o`, unless they were replaced.
const WRITE_PATTERNS: &[&str] = &[
    r#"JSON.SET @j ($|.) {"n":$float,"b":true,"s":"$text","a":\[1,2.5,"x",\[<0..9>\],{"n":3}\],"o":{"n":<0..99>,"b":false}} (NX|||)"#,
    r#"JSON.SET @j ($.n|$.o.n|$.o.k<0..80>|$.o.k<0..80>|$..n|$.a\[-<1..9>\]) ($float|"$text"|\[\]) (XX|NX|||)"#,
    r#"JSON.SET @j ($.p.q<0..3>.r|$.o.k<0..80>|$.s) "$text" MKPATH (PX $ms|EXAT $atseconds|PERSIST|||)"#,
    r"JSON.SET @j $.v \[0.1,$float,<0..9>\] FPHA (FP16|BF16|FP32|FP64)",
    r#"JSON.MSET [@j ($|$) {"n":<0..9>,"b":true,"s":"","a":\[4\],"o":{}}] (@j $.o.k<0..9> $float|)"#,
    r#"JSON.MERGE @j ($|$.o|$..o|$.*) {"k<0..80>":(null|$float|"$text"|{"n":1,"b":null})}"#,
    r"(JSON.DEL|JSON.FORGET) @j ($.o.k<0..80>|$.a\[<0..3>\]|$.a\[::-2\]|$.o\[?\@\<5\]|$.p|$..k<0..9>)",
    r"JSON.CLEAR @j ($.o|$.a|$..n|$.p..*)",
    r"JSON.TOGGLE @j ($.b|.b|$..b|$\[?!\@.n\])",
    r"(JSON.NUMINCRBY|JSON.NUMINCRBY|JSON.NUMMULTBY) @j ($.n|.o.n|$..n|$.v\[0\]|$.a\[?\@==\@.x\|\|\@>2\]) $float",
    r"JSON.NUMPOWBY @j ($.n|$.a\[*\]) (2|0.5|-1|0)",
    r#"JSON.STRAPPEND @j ($.s|.s|$..s|$.*\[?match\(\@,'t+'\)\]) "$text""#,
    r#"JSON.ARRAPPEND @j ($.a|.a|$..a|$.v) [($float|"$text"|{"n":<0..9>})]"#,
    r#"JSON.ARRINSERT @j ($.a|.a|$.*) (0|1|-1|<0..40>) [($float|"$text")]"#,
    r"JSON.ARRPOP @j ($.a|.a|$..*) (0|<0..9>|-<1..9>|)",
    r"JSON.ARRTRIM @j ($.a|.a|$.a\[-9\]) <0..2> (-1|-2|<0..99>)",
];

const READ_PATTERNS: &[&str] = &[
    r"JSON.GET @j (INDENT _ NEWLINE \||) [($|.n|$..n|$..*|$.a\[?\@>1\]|$\[?\@=~'t'\])]",
    r"JSON.MGET [@j] ($|.s|$..b|$.o~|$.a.append\($..n\)|sum\($..n\))",
    r"(JSON.RESP|JSON.TYPE|JSON.OBJKEYS|JSON.OBJLEN|JSON.ARRLEN|JSON.STRLEN) @j ($|.a|$..*)",
    r"JSON.ARRINDEX @j ($.a|$..*) $float",
];

const FUZZ_COMMANDS: &[&str] = &[
    "JSON.GET k",
    "JSON.GET k INDENT _ $..* .a",
    "JSON.RESP k",
    "JSON.GET k $..*~ $.append($..*).last() '$..[?@ in $.*]'",
    "JSON.TYPE k $..[?@>1||@==$[0]]",
    "JSON.OBJKEYS k $..*",
    "DEBUG DIGEST-VALUE k",
    "COPY k copy",
    "JSON.NUMINCRBY k $..* 0.5",
    "JSON.TOGGLE k $..*",
    r#"JSON.STRAPPEND k $..* '"more"'"#,
    "JSON.ARRINSERT k $..* 0 {} 1.5",
    "JSON.ARRPOP k $..*",
    "JSON.ARRTRIM k $ 1 -2",
    "JSON.SET k $.new.inner [] MKPATH",
    r#"JSON.MERGE k $.* '{"a":null,"b":{}}'"#,
    "DUMP k",
    "MEMORY USAGE k",
    "JSON.DEL k $..[0]",
    "JSON.CLEAR k $..*",
    "JSON.GET copy",
    "DEL k copy",
];
