//! `loadmodule` and MODULE LOAD. No library is ever opened: the name of its file says which module is meant.

use crate::Config;
use crate::values::setting::Reason;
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
        prefixes: &["json.", "json-"],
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
        files: &["redisearch", "search"],
        prefixes: &["search-"],
        arguments: &[
            ("BG_INDEX_SLEEP_GAP", Some("search-bg-index-sleep-gap")),
            ("BM25STD_TANH_FACTOR", Some("search-bm25std-tanh-factor")),
            ("CONN_PER_SHARD", Some("search-conn-per-shard")),
            ("CURSOR_MAX_IDLE", Some("search-cursor-max-idle")),
            (
                "CURSOR_REPLY_THRESHOLD",
                Some("search-cursor-reply-threshold"),
            ),
            ("DEFAULT_DIALECT", Some("search-default-dialect")),
            ("DEFAULT_SCORER", Some("search-default-scorer")),
            (
                "ENABLE_UNSTABLE_FEATURES",
                Some("search-enable-unstable-features"),
            ),
            (
                "FORKGC_SLEEP_BEFORE_EXIT",
                Some("search-fork-gc-sleep-before-exit"),
            ),
            (
                "FORK_GC_CLEAN_THRESHOLD",
                Some("search-fork-gc-clean-threshold"),
            ),
            (
                "FORK_GC_RETRY_INTERVAL",
                Some("search-fork-gc-retry-interval"),
            ),
            ("FORK_GC_RUN_INTERVAL", Some("search-fork-gc-run-interval")),
            ("GCSCANSIZE", Some("search-gc-scan-size")),
            (
                "INDEXER_YIELD_EVERY_OPS",
                Some("search-indexer-yield-every-ops"),
            ),
            ("INDEX_CURSOR_LIMIT", Some("search-index-cursor-limit")),
            ("MAXAGGREGATERESULTS", Some("search-max-aggregate-results")),
            ("MAXDOCTABLESIZE", Some("search-max-doctablesize")),
            ("MAXEXPANSIONS", Some("search-max-prefix-expansions")),
            ("MAXPREFIXEXPANSIONS", Some("search-max-prefix-expansions")),
            ("MAXSEARCHRESULTS", Some("search-max-search-results")),
            ("MAX_AGGREGATE_GROUPS", Some("search-max-aggregate-groups")),
            ("MINPREFIX", Some("search-min-prefix")),
            ("MINSTEMLEN", Some("search-min-stem-len")),
            (
                "MIN_OPERATION_WORKERS",
                Some("search-min-operation-workers"),
            ),
            (
                "MIN_PHONETIC_TERM_LEN",
                Some("search-min-phonetic-term-len"),
            ),
            ("MULTI_TEXT_SLOP", Some("search-multi-text-slop")),
            ("NOGC", Some("search-no-gc")),
            ("NO_MEM_POOLS", Some("search-no-mem-pools")),
            ("ON_OOM", Some("search-on-oom")),
            ("ON_TIMEOUT", Some("search-on-timeout")),
            ("PARTIAL_INDEXED_DOCS", Some("search-partial-indexed-docs")),
            ("RAW_DOCID_ENCODING", Some("search-raw-docid-encoding")),
            ("SEARCH_IO_THREADS", Some("search-io-threads")),
            ("SEARCH_THREADS", Some("search-threads")),
            (
                "TIERED_HNSW_BUFFER_LIMIT",
                Some("search-tiered-hnsw-buffer-limit"),
            ),
            ("TIMEOUT", Some("search-timeout")),
            (
                "TOPOLOGY_VALIDATION_TIMEOUT",
                Some("search-topology-validation-timeout"),
            ),
            ("UNION_ITERATOR_HEAP", Some("search-union-iterator-heap")),
            ("VSS_MAX_RESIZE", Some("search-vss-max-resize")),
            ("WORKERS", Some("search-workers")),
            (
                "WORKERS_PRIORITY_BIAS_THRESHOLD",
                Some("search-workers-priority-bias-threshold"),
            ),
            ("GC_POLICY", None),
            ("MT_MODE", None),
            ("WORKER_THREADS", None),
        ],
    },
    BuiltInModule {
        files: &["vset"],
        prefixes: &["vset-"],
        arguments: &[],
    },
];

/// Arguments that stand alone, and mean `yes`.
const SWITCHES: [&str; 2] = ["NOGC", "NO_MEM_POOLS"];

/// Arguments for which -1 means the highest value, and that value.
const UNLIMITED: ([&str; 2], &[u8]) = (["MAXAGGREGATERESULTS", "MAXSEARCHRESULTS"], b"2147483648");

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
            "Reprise cannot load modules: only JSON, Bloom filters and the other sketches, time series, search and \
             vector sets are built in"
                .into(),
        )
    }

    /// Whether a directive is one of its own.
    pub fn has_directive(&self, name: &[u8]) -> bool {
        let name = name.to_ascii_lowercase();
        (self.prefixes.iter()).any(|prefix| name.starts_with(prefix.as_bytes()))
    }

    /// The names of its arguments that have a directive, with that.
    pub fn arguments(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        (self.arguments.iter()).filter_map(|(name, directive)| Some((*name, (*directive)?)))
    }

    /// The directives that its arguments stand for, with their values.
    pub fn directives<'a, W: AsRef<[u8]>>(
        &self,
        arguments: &'a [W],
    ) -> Result<Vec<(&'static str, &'a [u8])>, Reason> {
        let mut directives = Vec::new();
        let mut words = arguments.iter().map(W::as_ref);
        while let Some(name) = words.next() {
            let name = String::from_utf8_lossy(name);
            let mut known = self.arguments.iter();
            let Some((known, directive)) = known.find(|it| it.0.eq_ignore_ascii_case(&name)) else {
                return Err(format!("The module has no argument '{name}'").into());
            };
            let value = match SWITCHES.contains(known) {
                true => Some(&b"yes"[..]),
                false => words.next(),
            };
            let value = match value {
                Some(b"-1") if UNLIMITED.0.contains(known) => UNLIMITED.1,
                Some(b"true") => b"yes",
                Some(b"false") => b"no",
                Some(value) => value,
                None => return Err(format!("The module's argument '{name}' needs a value").into()),
            };
            directives.extend(directive.map(|directive| (directive, value)));
        }
        Ok(directives)
    }
}

/// The directives that the words after `loadmodule` stand for.
pub(crate) fn directives_of(words: &[Vec<u8>]) -> Result<Vec<(&'static str, &[u8])>, Reason> {
    let (path, arguments) = words.split_first().ok_or("wrong number of arguments")?;
    let module = BuiltInModule::at(path).map_err(|why| {
        format!("{why}. Without this line it starts, without the module's commands")
    })?;
    module.directives(arguments)
}

impl Config {
    /// Whether an argument on a `loadmodule` line stands for this directive.
    pub(crate) fn is_module_argument(&self, directive: &str) -> bool {
        let lines = self.modules.iter().flat_map(|words| directives_of(words));
        lines.flatten().any(|(name, _)| name == directive)
    }
}
