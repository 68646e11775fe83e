//! What is special about a few commands, for the parts of the engine that treat them differently.

bitflags::bitflags! {
    /// The properties of a command. Clients do not see them. What has to be combined over a transaction is a
    /// [flag](super::flag) instead.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub struct Properties: u64 {
        /// The command is not forwarded: it acts on its connection, or on the node that gets it.
        const BOUND_TO_NODE = 1 << 0;
        /// The command has no keys, and means the same on each node of a cluster.
        const ANY_NODE = 1 << 1;
        /// The command lets the next command use a slot that is being imported.
        const ASKS = 1 << 2;
        /// The command gives a slot another owner or state.
        const ASSIGNS_SLOT = 1 << 3;
        /// The command shows the keys of a slot, without being a read.
        const READS_SLOT = 1 << 4;
        /// The command deletes the keys of slots.
        const TRIMS_SLOTS = 1 << 5;
        /// The command begins or stops migrations, which are of all databases, unless its action is `STATUS`.
        const CONTROLS_MIGRATION = 1 << 6;
        /// The command is a step of a migration; with the action `OUTCOME`, only a question.
        const TRANSFERS_SLOTS = 1 << 7;

        /// The command begins a transaction.
        const BEGINS_TRANSACTION = 1 << 8;
        /// The command watches its keys for a transaction.
        const WATCHES = 1 << 9;
        /// The command's arguments are channels to subscribe to.
        const SUBSCRIBES = 1 << 10;
        /// The command's arguments are patterns to subscribe to.
        const SUBSCRIBES_TO_PATTERNS = 1 << 11;
        /// The command does not use up a `CLIENT CACHING`.
        const KEEPS_CACHING = 1 << 12;

        /// The command is a [query](crate::module::query): it finds its keys in an index, and in a cluster on all shards.
        const QUERY = 1 << 13;
        /// The command reads [definitions](crate::module::definitions) and gets a scope like a query, but stays on the node that is asked.
        const SCOPED = 1 << 14;
        /// The command changes [definitions](crate::module::definitions), in a cluster those of all shards. It gets a scope, too.
        const DEFINES = 1 << 15;
        /// The command reads or sets the directives of its module. The engine does that; the handler only checks the words of
        /// a read.
        const CONFIGURES = 1 << 16;
        /// The command changes all keys of a database.
        const WRITES_DATABASE = 1 << 17;
        /// The command may show any key of any database, so its user must be able to read them all.
        const READS_ALL_KEYS = 1 << 18;
        /// The command may change any key of the databases that it uses, so its user must be able to write them all.
        const WRITES_ALL_KEYS = 1 << 19;
        /// The command returns data of its key, which takes the right to read, although its key's flags, those of Redis, do not say so.
        const RETURNS_DATA = 1 << 20;
        /// The command returns data of its key, but only with the option `INCR`.
        const RETURNS_INCREMENTED = 1 << 21;
        /// The command uses the two databases that it names, and not its client's.
        const SWAPS_DATABASES = 1 << 22;
        /// The command's [other database](super::key::OTHER_DB) follows the option `DB`, instead of the key.
        const DB_OPTION = 1 << 23;

        /// The command names its script by the digest.
        const SCRIPT_BY_DIGEST = 1 << 24;
        /// The command names a function.
        const SCRIPT_BY_NAME = 1 << 25;
        /// The command shows scripts or functions, without being a read.
        const READS_SCRIPTS = 1 << 26;
        /// The command changes the cache of scripts.
        const CHANGES_SCRIPTS = 1 << 27;
        /// The command's argument is a script for that cache.
        const LOADS_SCRIPT = 1 << 28;

        /// In a group the command is for the leader, without being a read or a write.
        const NEEDS_LEADER = 1 << 29;
        /// The command asks about the recording. In a group it is treated like a read.
        const READS_RECORDING = 1 << 30;
        /// A member of a group sends the command to another.
        const FROM_MEMBER = 1 << 31;

        /// The command makes this server follow another primary, or none.
        const CHANGES_PRIMARY = 1 << 32;
        /// The command asks for the replication stream from an offset on.
        const CONTINUES_STREAM = 1 << 33;
        /// A replica sends the command on its link.
        const FROM_REPLICA = 1 << 34;
        /// The command fails like a write while the disk does.
        const REPORTS_DISK_ERROR = 1 << 35;
        /// The command only shows something, without being a read: a recording answers it.
        const SHOWS = 1 << 36;
        /// The command concerns the node that executes it: `CLUSTER CALL` may send it to another.
        const CALLABLE = 1 << 37;

        /// The command's time hardly depends on the data, though Redis does not call it fast.
        const QUICK = 1 << 38;
        /// The command looks up the element that follows its key.
        const ELEMENT_AFTER_KEY = 1 << 39;
        /// The command looks up the element that follows its key and a score.
        const ELEMENT_AFTER_SCORE = 1 << 40;

        /// The command concerns the clients of a whole group: a member passes it on if it reaches a leader.
        const OF_GROUP = 1 << 50;
        /// The command changes its connection. If the leader has executed it, the client's member repeats it.
        const CHANGES_SESSION = 1 << 51;
    }
}
