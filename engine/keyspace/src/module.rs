//! What a crate of data types registers: its types, its commands, and what the simulator and the web page need for them.
//!
//! A module is compiled in; the name is Redis's. `docs/internals/adding-a-type.md` has the whole way.

pub mod definitions;
pub mod links;
pub mod query;

use alloc::string::String;

use crate::command_spec::{KeyParser, KeySpec, Properties, flag};
use crate::data::context::DataHandler;
use crate::data_type::TypeInfo;
use crate::store::NewIndex;

/// Data types that belong together, with their commands.
#[derive(Debug)]
pub struct Module {
    /// The module's name in Redis.
    pub name: &'static str,
    /// The module's types of values.
    pub types: &'static [ModuleType],
    /// The module's commands: see [`module_commands`](crate::module_commands).
    pub commands: &'static [ModuleCommand],
    /// What the module does beyond the keys that a command names.
    pub across_keys: AcrossKeys,
    /// The group of its commands in COMMAND DOCS.
    pub group: &'static str,
    /// Whether the error for a wrong number of arguments has a command's name in upper case.
    pub upper_case_errors: bool,
    /// All commands that write, as patterns of the simulator's grammar (`sim/src/grammar.rs`).
    pub write_patterns: &'static [&'static str],
    /// The reads whose work is more than a lookup, as patterns like `write_patterns`.
    pub read_patterns: &'static [&'static str],
    /// The module's parsers and decoders, for `fuzz/run`.
    pub fuzz_targets: &'static [FuzzTarget],
    /// A JavaScript module whose default export lists how the web page shows each type. It is served in `keys/types/`,
    /// where `all.js` says what the list holds.
    pub web_view: &'static str,
}

/// A name, which is also that of a folder of seeds in `fuzz/seeds/`, and a function that panics if its input shows a fault.
pub type FuzzTarget = (&'static str, fn(&[u8]));

/// What a module does beyond the keys that a command names.
#[derive(Debug)]
pub struct AcrossKeys {
    /// Each database has one of these.
    pub index: Option<NewIndex>,
    /// Needed if it has [queries](query).
    pub merge: Option<query::Merge>,
    /// Needed if its values name other keys.
    pub links: Option<links::Links>,
    /// Needed if commands say what its index holds.
    pub definitions: Option<&'static definitions::Definitions>,
}

impl AcrossKeys {
    /// For a module whose keys stand alone.
    pub const NONE: AcrossKeys = AcrossKeys {
        index: None,
        merge: None,
        links: None,
        definitions: None,
    };
}

/// A type of values, and how tests make and use one.
#[derive(Debug)]
pub struct ModuleType {
    /// The type.
    pub info: &'static TypeInfo,
    /// In patterns, `@` and this letter stand for a key of the type. No other type has it.
    pub key_letter: char,
    /// The body of a Lua function of `key` that returns all that clients can read of the value. It may use `call`.
    pub lua_reader: &'static str,
    /// The command that adds element number `n` to a key, and creates the key for number 0, as an inline command.
    pub grow: fn(key: &str, n: usize) -> String,
    /// A number of elements that take more than 500 KB.
    pub large: usize,
    /// Commands on the key `k`, which the fuzzer sends after it has restored any value of the type there.
    pub fuzz_commands: &'static [&'static str],
}

/// A row of the command table, with its documentation.
#[derive(Debug)]
pub struct ModuleCommand {
    /// The name in lower case.
    pub name: &'static str,
    /// Number of words including the name; negative: the minimum.
    pub arity: i32,
    /// See [`flag`].
    pub flags: u32,
    /// See [`category`](crate::command_spec::category).
    pub categories: u64,
    /// A further ACL category, which exists because a command names it.
    pub own_category: Option<&'static str>,
    /// Where the keys are among the arguments, as clients are told.
    pub keys: &'static [KeySpec],
    /// Finds the keys, where the command's options decide which words are keys.
    pub key_parser: Option<KeyParser>,
    /// Command tips, as in COMMAND INFO.
    pub tips: &'static [&'static str],
    /// What the engine has to know of it besides.
    pub properties: Properties,
    /// Executes it.
    pub handler: DataHandler,
    /// What COMMAND DOCS says.
    pub doc: ModuleDoc,
}

impl ModuleCommand {
    /// Whether the command is a [query].
    pub const fn is_query(&self) -> bool {
        self.has(Properties::QUERY)
    }

    /// Whether the command changes data or definitions.
    pub const fn writes(&self) -> bool {
        self.flags & flag::WRITE != 0
    }

    /// Whether the command has any of these properties.
    pub const fn has(&self, properties: Properties) -> bool {
        self.properties.intersects(properties)
    }
}

/// The documentation of a command.
#[derive(Clone, Copy, Debug)]
pub struct ModuleDoc {
    /// The name in upper case.
    pub name: &'static str,
    /// The version that introduced it.
    pub since: &'static str,
    /// The command's complexity.
    pub complexity: &'static str,
    /// One sentence.
    pub summary: &'static str,
    /// The command's arguments, in the notation of `engine/src/commands/docs/syntax.rs`.
    pub syntax: &'static str,
    /// The version that deprecated it, and its replacement.
    pub deprecated: Option<(&'static str, &'static str)>,
}

/// Makes the [`ModuleCommand`]s of a module. A row is
///
/// ```text
/// "name" arity [FLAGS] [CATEGORIES "own category"?] [key specs] [tips PROPERTIES] handler (, key parser)?
///     => "NAME" "since" "complexity" "summary" "syntax" (deprecated "since" "replacement")?;
/// ```
#[macro_export]
macro_rules! module_commands {
    ($($name:literal $arity:literal [$($flag:ident)*] [$($category:ident)* $($own:literal)?] [$($key:expr),*]
       [$($tip:literal),* $($property:ident)*] $handler:expr $(, $key_parser:expr)?
       => $upper:literal $since:literal $complexity:literal $summary:literal $syntax:literal
       $(deprecated $gone:literal $instead:literal)?;)*) => {
        &[$($crate::module::ModuleCommand {
            name: $name,
            arity: $arity,
            flags: 0 $(| $crate::command_spec::flag::$flag)*,
            categories: 0 $(| $crate::command_spec::category::$category)*,
            own_category: $crate::module_commands!(@option $($own)?),
            keys: &[$($key),*],
            key_parser: $crate::module_commands!(@option $($key_parser)?),
            tips: &[$($tip),*],
            properties: $crate::command_spec::Properties::empty()
                $(.union($crate::command_spec::Properties::$property))*,
            handler: $handler,
            doc: $crate::module::ModuleDoc {
                name: $upper,
                since: $since,
                complexity: $complexity,
                summary: $summary,
                syntax: $syntax,
                deprecated: $crate::module_commands!(@option $(($gone, $instead))?),
            },
        }),*]
    };
    (@option) => { None };
    (@option $value:expr) => { Some($value) };
}
