//! Directives that are accepted and shown but have no effect here, with the reason. Those set to a value other than the
//! default are logged at startup ([`Config::idle`]).

use crate::table::DIRECTIVES;
use crate::{Config, Directive};

const NO_FORK: &str = "there are no child processes";
const NO_SLICES: &str = "arrays are trees, and only ARINFO speaks of slices";
const WITHOUT_LAG: &str = "slots change hands when their target has caught up";
const NO_COPIES: &str = "the server chooses which values it sends without a copy";
const NO_RDMA: &str = "RDMA is not supported";
const ONE_THREAD: &str = "all commands run on one thread";
const READ_AHEAD: &str = "up to 32 requests are read ahead, and their keys prefetched";
const NO_COLLECTOR: &str = "a deleted key leaves its indexes at once";
const BUILT_IN_STEPS: &str = "indexes are always built in small steps";
const OTHER_LAYOUT: &str = "indexes are laid out differently";
const FIXED_TEXT_RULES: &str = "text is always indexed as with the default";
const WHOLE_PREFIXES: &str = "a prefix of any length stands for all its words";
const PLAIN_COMMANDS: &str = "shards are asked with plain commands";
const OWN_TEMPLATES: &str = "small hashes share their field names by themselves";
const FREED_IN_STEPS: &str = "large values and databases are always freed in small steps";

/// Directives without effect, by name, with the reason.
pub const WITHOUT_EFFECT: &[(&str, &str)] = &[
    (
        "active-defrag-max-scan-fields",
        "large values are always defragmented in steps",
    ),
    (
        "active-expire-effort",
        "what is due is found by time, without sampling",
    ),
    (
        "activerehashing",
        "tables grow by segments, never as a whole",
    ),
    ("aof-rewrite-cpulist", NO_FORK),
    ("array-slice-size", NO_SLICES),
    ("array-sparse-kmax", NO_SLICES),
    ("array-sparse-kmin", NO_SLICES),
    ("bgsave-cpulist", NO_FORK),
    (
        "cluster-message-gossip-perc",
        "the server chooses how many nodes a message tells of",
    ),
    (
        "cluster-shard-failover",
        "shards elect their primaries with group-shards, and yes needs that",
    ),
    ("cluster-slot-migration-handoff-max-lag-bytes", WITHOUT_LAG),
    (
        "cluster-slot-migration-max-archived-tasks",
        "cluster-slot-migration-log-max-len says that",
    ),
    (
        "cluster-slot-migration-sync-buffer-drain-timeout",
        WITHOUT_LAG,
    ),
    (
        "config-rewrite-source-aware",
        "CONFIG REWRITE never repeats what included files say",
    ),
    (
        "crash-memcheck-enabled",
        "the report of a crash tests no memory: use memtest86 for that",
    ),
    ("debug-context", "it is only a note for tests"),
    ("dynamic-hz", "timers are exact at any number of clients"),
    ("enable-debug-assert", "cheap assertions are always on"),
    (
        "extended-redis-compatibility",
        "the server always calls itself Redis",
    ),
    ("forkless-infrastructure-enabled", NO_FORK),
    ("forkless-policy", NO_FORK),
    ("hash-max-template-entries", OWN_TEMPLATES),
    ("hash-min-template-entries", OWN_TEMPLATES),
    ("hash-rdb-load-max-template-entries", OWN_TEMPLATES),
    ("hash-rdb-load-min-template-entries", OWN_TEMPLATES),
    (
        "hash-rdb-load-template-disassembly-threshold",
        OWN_TEMPLATES,
    ),
    ("hz", "timers do not depend on a rate"),
    (
        "ignore-warnings",
        "the system is not tested for faults that stop the start",
    ),
    (
        "io-threads-client-types",
        "the server chooses which connections I/O threads serve",
    ),
    ("io-threads-do-reads", "I/O threads always read, too"),
    ("jemalloc-bg-thread", "the allocator is mimalloc"),
    (
        "json-legacy-rdb-depth-limit",
        "loading needs no stack, and always refuses 256 levels",
    ),
    (
        "key-memory-histograms",
        "INFO counts keys by their number of elements only",
    ),
    (
        "lazyexpire-nested-arbitrary-keys",
        "the server chooses when expired keys are deleted",
    ),
    ("lazyfree-lazy-user-del", FREED_IN_STEPS),
    ("lazyfree-lazy-user-flush", FREED_IN_STEPS),
    ("locale-collate", "text is ordered by its bytes"),
    ("lookahead", READ_AHEAD),
    (
        "lua-enable-deprecated-api",
        "scripts never get getfenv, setfenv and newproxy",
    ),
    ("min-io-threads-avoid-copy-reply", NO_COPIES),
    ("min-string-size-avoid-copy-reply", NO_COPIES),
    ("min-string-size-avoid-copy-reply-threaded", NO_COPIES),
    ("off-cpu-tracking", "the slow log has no CPU times"),
    ("prefetch-batch-max-size", READ_AHEAD),
    (
        "priority-preemptive-poll-interval-us",
        "all clients are served in turn",
    ),
    ("rdma-bind", NO_RDMA),
    ("rdma-completion-vector", NO_RDMA),
    ("rdma-port", NO_RDMA),
    ("rdma-rx-size", NO_RDMA),
    (
        "repl-compression-max-latency",
        "what is compressed is sent at once",
    ),
    ("repl-throttling-enabled", "only no is accepted"),
    ("replica-lazy-flush", FREED_IN_STEPS),
    (
        "sanitize-dump-payload",
        "what comes from outside is always checked in full",
    ),
    ("search-bg-index-sleep-gap", BUILT_IN_STEPS),
    ("search-conn-per-shard", PLAIN_COMMANDS),
    ("search-cursor-reply-threshold", PLAIN_COMMANDS),
    (
        "search-enable-unstable-features",
        "no feature of search is hidden",
    ),
    ("search-fork-gc-clean-threshold", NO_COLLECTOR),
    ("search-fork-gc-retry-interval", NO_COLLECTOR),
    ("search-fork-gc-run-interval", NO_COLLECTOR),
    ("search-fork-gc-sleep-before-exit", NO_COLLECTOR),
    ("search-gc-scan-size", NO_COLLECTOR),
    ("search-indexer-yield-every-ops", BUILT_IN_STEPS),
    ("search-io-threads", ONE_THREAD),
    ("search-max-doctablesize", OTHER_LAYOUT),
    ("search-max-prefix-expansions", WHOLE_PREFIXES),
    ("search-min-operation-workers", ONE_THREAD),
    ("search-min-phonetic-term-len", FIXED_TEXT_RULES),
    ("search-min-prefix", WHOLE_PREFIXES),
    ("search-min-stem-len", FIXED_TEXT_RULES),
    ("search-multi-text-slop", FIXED_TEXT_RULES),
    ("search-no-gc", NO_COLLECTOR),
    ("search-no-mem-pools", OTHER_LAYOUT),
    ("search-on-oom", "queries run at any use of memory"),
    ("search-on-timeout", "a query that times out always fails"),
    ("search-partial-indexed-docs", OTHER_LAYOUT),
    ("search-raw-docid-encoding", OTHER_LAYOUT),
    ("search-threads", ONE_THREAD),
    ("search-tiered-hnsw-buffer-limit", OTHER_LAYOUT),
    ("search-topology-validation-timeout", PLAIN_COMMANDS),
    ("search-union-iterator-heap", OTHER_LAYOUT),
    ("search-vss-max-resize", OTHER_LAYOUT),
    ("search-workers", ONE_THREAD),
    ("search-workers-priority-bias-threshold", ONE_THREAD),
    ("slot-migration-max-failover-repl-bytes", WITHOUT_LAG),
    (
        "tls-dh-params-file",
        "no suite with finite-field Diffie-Hellman is supported",
    ),
    ("ts-libmr-protocol", PLAIN_COMMANDS),
    ("ts-num-threads", ONE_THREAD),
    ("ts-topology-events", PLAIN_COMMANDS),
    ("vset-force-single-threaded-execution", ONE_THREAD),
];

impl Config {
    /// Directives without effect whose value is not the default, with the reason.
    pub fn idle(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        let default = Config::default();
        WITHOUT_EFFECT.iter().copied().filter(move |(name, _)| {
            Directive::find(name.as_bytes()).is_some_and(|d| d.value(self) != d.value(&default))
        })
    }

    /// Names of all directives, without aliases.
    pub fn names() -> impl Iterator<Item = &'static str> {
        DIRECTIVES.iter().map(|directive| directive.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;

    #[test]
    fn directives_without_effect_are_reported() {
        for (name, _) in WITHOUT_EFFECT {
            assert!(Directive::find(name.as_bytes()).is_some(), "{name}");
        }
        let mut config = Config::default();
        assert_eq!(config.idle().count(), 0);
        config.io_threads_do_reads = true;
        let reported: Vec<_> = config.idle().map(|(name, _)| name).collect();
        assert_eq!(reported, ["io-threads-do-reads"]);
    }
}
