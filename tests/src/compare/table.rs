//! How to compare the replies of commands, as far as COMMAND DOCS does not say it.

/// How to compare two replies if neither is an error. (Errors must always be equal, byte for byte.)
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Policy {
    /// Equal, but RESP3 maps and sets in any order.
    Exact,
    /// Arrays of four elements, of which the third is an idle time; the others must be equal.
    Idle,
    /// Equal except for the values of these map fields (in RESP2: flat arrays of pairs), at any depth.
    Masked(&'static [&'static str]),
    /// Integers (also in arrays) that differ by no more than this: for times.
    Near(i64),
    /// A flat array of pairs (RESP2) in any order.
    Pairs,
    /// Random replies: the same type and length.
    Random,
    /// A cursor and elements: the results of whole iterations are compared, as sets.
    Scan,
    /// An array that may lack some of the oracle's elements.
    Subset,
    /// Any reply of the same type.
    Type,
    /// Equal, except that recent Unix times in milliseconds may differ by less than a minute; with excluded fields as
    /// for `Masked`, and without those in `OPTIONAL`.
    Times(&'static [&'static str]),
    /// Arrays in any order, at any depth.
    Unordered,
}

/// Counters of consumer groups. Redis 7.0 loses them after XDEL and XTRIM; Reprise does not, like Redis 8.
const COUNTS: &[&str] = &["entries-read", "lag"];

/// What depends on the order in which an array of Redis was written.
const SLICES: &[&str] = &[
    "avg-dense-fill",
    "avg-dense-size",
    "avg-sparse-size",
    "dense-slices",
    "directory-size",
    "sparse-slices",
    "super-dir-entries",
];

/// Fields that only some releases have: those of XADD's IDMP option and of XNACK.
pub(crate) const OPTIONAL: &[&str] = &[
    "idmp-duration",
    "idmp-maxsize",
    "iids-added",
    "iids-duplicates",
    "iids-tracked",
    "nacked-count",
    "pids-tracked",
];

/// Commands whose replies are not compared exactly, with the reason.
pub const POLICIES: &[(&str, Policy)] = &[
    ("acl|genpass", Policy::Random),                // chance
    ("acl|cat", Policy::Unordered),                 // order of a table
    ("acl|getuser", Policy::Masked(&["commands"])), // described by what commands there are
    ("acl|log", Policy::Type),                      // ages
    ("arinfo", Policy::Masked(SLICES)),
    ("client|id", Policy::Type),   // counts all connections
    ("client|info", Policy::Type), // addresses, ages
    ("client|list", Policy::Type),
    // Redis also returns a destination that a later option replaces.
    ("command|getkeys", Policy::Subset),
    ("command|getkeysandflags", Policy::Subset),
    ("command|info", Policy::Unordered), // flags are a set
    ("config|get", Policy::Pairs),
    ("dump", Policy::Type), // order within a hash table; see `script::DUMPED`
    (
        "hello",
        Policy::Masked(&["id", "modules", "server", "version"]),
    ),
    ("hexpiretime", Policy::Near(2)),
    ("hgetall", Policy::Pairs),
    ("hkeys", Policy::Unordered),
    ("hpexpiretime", Policy::Near(2_000)),
    ("hpttl", Policy::Near(2_000)),
    ("hrandfield", Policy::Random),
    ("hscan", Policy::Scan),
    ("httl", Policy::Near(1)),
    ("hvals", Policy::Unordered),
    ("info", Policy::Type), // see tests/server.rs
    ("keys", Policy::Unordered),
    ("lastsave", Policy::Near(3600)),
    ("lolwut", Policy::Type),
    ("memory|usage", Policy::Type), // another memory layout
    ("object|idletime", Policy::Near(1)),
    ("pexpiretime", Policy::Near(2_000)),
    ("expiretime", Policy::Near(2)),
    ("pttl", Policy::Near(2_000)),
    ("pubsub|channels", Policy::Unordered),
    ("randomkey", Policy::Random),
    ("role", Policy::Near(1 << 40)), // its replica came at another offset
    ("scan", Policy::Scan),
    ("sdiff", Policy::Unordered),
    ("sinter", Policy::Unordered),
    ("smembers", Policy::Unordered),
    ("spop", Policy::Random), // the set is deleted afterwards: see `run::Pair`
    ("srandmember", Policy::Random),
    ("sscan", Policy::Scan),
    ("sunion", Policy::Unordered),
    ("time", Policy::Type),
    ("ttl", Policy::Near(1)),
    ("wait", Policy::Type), // a replica may acknowledge later
    ("vinfo", Policy::Masked(&["hnsw-max-node-uid", "max-level"])),
    ("vlinks", Policy::Type), // the graph depends on chance
    ("vrandmember", Policy::Random),
    ("vsim", Policy::Unordered),
    ("xinfo|consumers", Policy::Masked(&["idle", "inactive"])),
    ("xinfo|groups", Policy::Masked(COUNTS)),
    ("xinfo|stream", Policy::Times(COUNTS)), // times of delivery
    ("xpending", Policy::Idle),
    ("zrandmember", Policy::Random),
    ("zscan", Policy::Scan),
];

/// How to compare the replies of a command (`get`, `config|set`).
pub(crate) fn policy(command: &str) -> Policy {
    POLICIES
        .iter()
        .find(|(name, _)| *name == command)
        .map_or(Policy::Exact, |(_, policy)| *policy)
}

/// Commands that scripts do not contain, with the reason. A name that ends with `|` stands for all subcommands, and
/// one that begins with `|` for that subcommand of all containers.
pub const EXCUSED: &[(&str, &str)] = &[
    ("|help", "prose of our own"),
    (
        "acl|list",
        "the words for permissions differ with the commands there are",
    ),
    ("acl|load", "needs a file"),
    ("acl|save", "needs a file"),
    ("bgrewriteaof", "in the background: tests/persistence.rs"),
    ("bgsave", "in the background: tests/persistence.rs"),
    ("client|caching", "sends messages out of turn"),
    ("client|kill", "the connections' numbers differ"),
    ("client|pause", "holds up the comparison itself"),
    ("client|reply", "no reply to compare: tests/protocol.rs"),
    ("client|tracking", "sends messages out of turn"),
    ("client|trackinginfo", "as client|tracking"),
    ("cluster|", "tests/cluster.rs"),
    ("clusterscan", "as cluster"),
    (
        "command",
        "a list of all commands: tests/server.rs compares each",
    ),
    ("command|count", "as command"),
    (
        "command|docs",
        "prose of our own; engine/src/commands/docs compares the trees",
    ),
    ("command|list", "as command"),
    ("commandlog|", "durations"),
    (
        "config|rewrite",
        "writes over the file that the server was started with",
    ),
    ("debug", "for tests: each has its own words"),
    ("eval", "needs programs, which the grammar cannot make"),
    ("eval_ro", "as eval"),
    ("evalsha", "as eval"),
    ("evalsha_ro", "as eval"),
    ("failover", "tests/replication.rs"),
    ("fcall", "as eval"),
    ("fcall_ro", "as eval"),
    ("function|", "as eval"),
    ("hotkeys|", "durations"),
    ("latency|", "durations"),
    ("memory|doctor", "prose of our own"),
    ("memory|malloc-stats", "another allocator"),
    ("memory|purge", "another allocator"),
    ("memory|stats", "another memory layout"),
    ("migrate", "needs a third server"),
    ("module|", "the real server comes with fewer modules"),
    ("monitor", "sends lines out of turn: tests/server.rs"),
    ("pfdebug", "the inside of Redis's implementation"),
    ("pfselftest", "the inside of Redis's implementation"),
    ("psubscribe", "sends messages out of turn"),
    ("psync", "tests/replication.rs"),
    ("punsubscribe", "as psubscribe"),
    ("readonly", "as in Valkey, it also works outside clusters"),
    ("readwrite", "as readonly"),
    ("replconf", "tests/replication.rs"),
    ("replicaof", "tests/replication.rs"),
    ("save", "tests/persistence.rs"),
    ("script|", "as eval"),
    ("shutdown", "ends the comparison"),
    ("slaveof", "as replicaof"),
    ("slowlog|", "durations"),
    ("ssubscribe", "as psubscribe"),
    ("subscribe", "as psubscribe"),
    ("sunsubscribe", "as psubscribe"),
    ("sync", "tests/replication.rs"),
    ("trimslots", "needs a cluster: tests/peer_streams.rs"),
    ("unsubscribe", "as psubscribe"),
    ("xidmprecord", "for the append-only file"),
];

/// Why scripts do not contain this command, if they do not.
pub fn excuse(command: &str) -> Option<&'static str> {
    let matches = |pattern: &str| match (pattern.strip_suffix('|'), pattern.starts_with('|')) {
        (Some(container), _) => command
            .split_once('|')
            .is_some_and(|(first, _)| first == container),
        (None, true) => command.ends_with(pattern),
        (None, false) => command == pattern,
    };
    EXCUSED
        .iter()
        .find(|(pattern, _)| matches(pattern))
        .map(|(_, why)| *why)
}

/// Commands that delete what a script has built: drawn with a twentieth of the usual frequency.
pub(crate) const RARE: &[&str] = &[
    "client|no-evict",
    "flushall",
    "flushdb",
    "hello",
    "quit",
    "reset",
    "swapdb",
    "wait",
    "acl|genpass",
    "acl|log",
    "pubsub|",
    "lolwut",
];
