//! `loadmodule` and MODULE LOAD. No library is ever opened: the name of its file says which module is meant.

use super::Config;
use super::setting::Reason;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// A module of Redis or Valkey whose commands are built in.
#[derive(Debug)]
pub struct BuiltInModule {
    /// The names of its library, without `lib` and from the first dot or dash on.
    files: &'static [&'static str],
    /// What the names of its directives begin with.
    prefixes: &'static [&'static str],
    /// The arguments that it takes, each with the directive that has replaced it; none if it has no meaning here.
    arguments: &'static [(&'static str, Option<&'static str>)],
}

const BUILT_IN: &[BuiltInModule] = &[
    BuiltInModule {
        files: &["rejson", "redisjson", "json", "valkey_json"],
        prefixes: &["json."],
        arguments: &[],
    },
    BuiltInModule {
        files: &["redisbloom", "rebloom", "valkey_bloom"],
        prefixes: &["bf-", "cf-"],
        arguments: &[
            ("CF_MAX_EXPANSIONS", Some("cf-max-expansions")),
            ("ERROR_RATE", Some("bf-error-rate")),
            ("INITIAL_SIZE", Some("bf-initial-size")),
        ],
    },
    BuiltInModule {
        files: &["redistimeseries"],
        prefixes: &["ts-"],
        arguments: &[
            ("CHUNK_SIZE_BYTES", Some("ts-chunk-size-bytes")),
            ("CHUNK_TYPE", Some("ts-encoding")),
            ("COMPACTION_POLICY", Some("ts-compaction-policy")),
            ("DUPLICATE_POLICY", Some("ts-duplicate-policy")),
            ("ENCODING", Some("ts-encoding")),
            ("IGNORE_MAX_TIME_DIFF", Some("ts-ignore-max-time-diff")),
            ("IGNORE_MAX_VAL_DIFF", Some("ts-ignore-max-val-diff")),
            ("NUM_THREADS", Some("ts-num-threads")),
            ("RETENTION_POLICY", Some("ts-retention-policy")),
            // On how the module asks other shards.
            ("global-password", None),
            ("LIBMR_PROTOCOL", None),
            ("OSS_GLOBAL_PASSWORD", None),
        ],
    },
    BuiltInModule {
        files: &["vset"],
        prefixes: &["vset-"],
        arguments: &[],
    },
];

/// Redis's default configuration loads this one, too.
const SEARCH: &str = "redisearch";

/// `redisbloom` for `/lib/libRedisBloom.Linux-x86_64.so`.
fn library_name(path: &[u8]) -> String {
    let path = String::from_utf8_lossy(path).to_ascii_lowercase();
    let file = path.rsplit('/').next().unwrap_or_default();
    let file = file.strip_prefix("lib").unwrap_or(file);
    file.split(['.', '-']).next().unwrap_or_default().into()
}

impl BuiltInModule {
    /// The module whose library this is.
    pub fn at(path: &[u8]) -> Result<&'static BuiltInModule, Reason> {
        let name = library_name(path);
        let found = BUILT_IN.iter().find(|it| it.files.contains(&&name[..]));
        found.ok_or(
            "Reprise cannot load modules: only JSON, Bloom filters and the other sketches, time series and vector sets \
             are built in"
                .into(),
        )
    }

    /// Whether a directive is one of its own.
    pub fn has_directive(&self, name: &[u8]) -> bool {
        let name = name.to_ascii_lowercase();
        (self.prefixes.iter()).any(|prefix| name.starts_with(prefix.as_bytes()))
    }

    /// The directives that its arguments stand for, with their values.
    pub fn directives<'a, W: AsRef<[u8]>>(
        &self,
        arguments: &'a [W],
    ) -> Result<Vec<(&'static str, &'a [u8])>, Reason> {
        let mut directives = Vec::new();
        for pair in arguments.chunks(2) {
            let name = String::from_utf8_lossy(pair[0].as_ref());
            let mut known = self.arguments.iter();
            match (known.find(|it| it.0.eq_ignore_ascii_case(&name)), pair) {
                (Some((_, directive)), [_, value]) => {
                    directives.extend(directive.map(|directive| (directive, value.as_ref())));
                }
                (Some(_), _) => {
                    return Err(format!("The module's argument '{name}' needs a value").into());
                }
                (None, _) => return Err(format!("The module has no argument '{name}'").into()),
            }
        }
        Ok(directives)
    }
}

/// The directives that the words after `loadmodule` stand for.
pub(super) fn directives_of(words: &[Vec<u8>]) -> Result<Vec<(&'static str, &[u8])>, Reason> {
    let (path, arguments) = words.split_first().ok_or("wrong number of arguments")?;
    if library_name(path) == SEARCH {
        return Ok(Vec::new());
    }
    let module = BuiltInModule::at(path).map_err(|why| {
        format!("{why}. Without this line it starts, without the module's commands")
    })?;
    module.directives(arguments)
}

impl Config {
    /// Whether a `loadmodule` line names Redis's search module, which is accepted but missing.
    pub fn asks_for_search(&self) -> bool {
        let mut paths = self.modules.iter().filter_map(|words| words.first());
        paths.any(|path| library_name(path) == SEARCH)
    }

    /// Whether an argument on a `loadmodule` line stands for this directive.
    pub(super) fn is_module_argument(&self, directive: &str) -> bool {
        let lines = self.modules.iter().flat_map(|words| directives_of(words));
        lines.flatten().any(|(name, _)| name == directive)
    }
}
