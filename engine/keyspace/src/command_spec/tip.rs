//! The tips of a row that the engine reads.
//!
//! A row can get no further field, since programs may make one, and its flags have no room. So what is special about a
//! few commands is a private tip, which clients do not see. Tips cost nothing in a row that has none. A property that has to
//! be combined over a transaction is a [flag](super::flag) instead.

/// Its keys may be in several shards, each of which gets its own.
pub const MULTI_SHARD: &str = "request_policy:multi_shard";
/// It goes from shard to shard by its cursor, if it is for all shards.
pub const SPECIAL_ROUTE: &str = "request_policy:special";
/// The replies of shards are added up.
pub const SUM: &str = "response_policy:agg_sum";
/// The replies of shards are the same, unless one fails.
pub const ALL_SUCCEEDED: &str = "response_policy:all_succeeded";

/// Whether clients are told of a tip.
pub fn is_public(tip: &str) -> bool {
    !tip.starts_with('_')
}

macro_rules! private_tips {
    ($($(#[$doc:meta])* $name:ident;)*) => {
        $($(#[$doc])* pub const $name: &str = concat!("_", stringify!($name));)*
    };
}

private_tips! {
    /// It is not forwarded: it acts on its connection, or on the node that gets it.
    BOUND_TO_NODE;
    /// It has no keys, and means the same on each node of a cluster.
    ANY_NODE;
    /// It lets the next command use a slot that is being imported.
    ASKS;
    /// It gives a slot another owner or state.
    ASSIGNS_SLOT;
    /// It shows the keys of a slot, without being a read.
    READS_SLOT;
    /// It deletes the keys of slots.
    TRIMS_SLOTS;
    /// It begins or stops migrations, which are of all databases, unless its action is `STATUS`.
    CONTROLS_MIGRATION;
    /// It is a step of a migration; with the action `OUTCOME`, only a question.
    TRANSFERS_SLOTS;

    /// It begins a transaction.
    BEGINS_TRANSACTION;
    /// It watches its keys for a transaction.
    WATCHES;
    /// Its arguments are channels to subscribe to.
    SUBSCRIBES;
    /// Its arguments are patterns to subscribe to.
    SUBSCRIBES_TO_PATTERNS;
    /// It does not use up a `CLIENT CACHING`.
    KEEPS_CACHING;

    /// It is a [query](crate::module::query): it finds its keys in an index, and in a cluster on all shards.
    QUERY;
    /// It reads [definitions](crate::module::definitions) and gets a scope like a query, but stays on the node that is asked.
    SCOPED;
    /// It changes [definitions](crate::module::definitions), in a cluster those of all shards. It gets a scope, too.
    DEFINES;
    /// Its action `SET` changes directives, which it names as the arguments of its module do.
    CONFIGURES;
    /// It changes all keys of a database.
    WRITES_DATABASE;
    /// It may show any key of any database, so its user must be able to read them all.
    READS_ALL_KEYS;
    /// It may change any key of the databases that it uses, so its user must be able to write them all.
    WRITES_ALL_KEYS;
    /// It returns data of its key, which takes the right to read, although its key's flags, those of Redis, do not say so.
    RETURNS_DATA;
    /// The same, but only with the option `INCR`.
    RETURNS_INCREMENTED;
    /// It uses the two databases that it names, and not its client's.
    SWAPS_DATABASES;
    /// Its [other database](super::key::OTHER_DB) follows the option `DB`, instead of the key.
    DB_OPTION;

    /// It names its script by the digest.
    SCRIPT_BY_DIGEST;
    /// It names a function.
    SCRIPT_BY_NAME;
    /// It shows scripts or functions, without being a read.
    READS_SCRIPTS;
    /// It changes the cache of scripts.
    CHANGES_SCRIPTS;
    /// Its argument is a script for that cache.
    LOADS_SCRIPT;

    /// In a declared group it is for the leader, without being a read or a write.
    NEEDS_LEADER;
    /// It asks about the recording. In a declared group it is treated like a read.
    READS_RECORDING;
    /// A member of a declared group sends it to another.
    FROM_MEMBER;

    /// It makes this server follow another primary, or none.
    CHANGES_PRIMARY;
    /// It asks for the replication stream from an offset on.
    CONTINUES_STREAM;
    /// A replica sends it on its link.
    FROM_REPLICA;
    /// It fails like a write while the disk does.
    REPORTS_DISK_ERROR;
    /// It only shows something, without being a read: a recording answers it.
    SHOWS;
    /// It concerns the node that executes it: `CLUSTER CALL` may send it to another.
    CALLABLE;

    /// Its time hardly depends on the data, though Redis does not call it fast.
    QUICK;
    /// It looks up the element that follows its key.
    ELEMENT_AFTER_KEY;
    /// It looks up the element that follows its key and a score.
    ELEMENT_AFTER_SCORE;
}
