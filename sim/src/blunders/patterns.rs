//! What operators can order, as patterns of the [`grammar`](crate::grammar).
//!
//! The world adds the rules `$host` and `$node` (the address and the name of any node), `$used` (a slot with keys), `$around`
//! (a range with such a slot) and `$setting` (a directive with a value that it accepts).

/// Parts that several patterns have.
#[rustfmt::skip]
pub const RULES: &[(&str, &str)] = &[
    ("address", "($host 6379|$host 6379|$host 6379|$host 6379|$host (16379|11211|1|0|65535)|(10.0.9.9|nowhere|::1|0.0.0.0) 6379)"),
    ("slot", "($used|$used|$used|0|16383|<0..16383>)"),
    ("range", "($around|$around|0 16383|0 5460|5461 10922|10923 16383|<0..8000> <8000..16383>)"),
    ("number", "(0|1|2|<0..100>|<0..5000>|2147483647|4294967295|9223372036854775807)"),
    ("ms", "(1|<1..50>|<1..3000>|<1..3000>|2147483647|9223372036854775807)"),
    ("key", "{g<0..2>}(s0|l0|h0|n0|any:s0)"),
    ("name", "(mymaster|mymaster|mymaster|other)"),
    ("flush", "(SYNC|ASYNC|)"),
];

/// For any server with data.
#[rustfmt::skip]
pub const ANY: &[&str] = &[
    "ACL SETUSER peer (on|off|reset|>secret +@all ~* &*|-@admin)",
    "ACL (DELUSER peer|SAVE|LOAD)",
    "BGREWRITEAOF",
    "BGSAVE (SCHEDULE|CANCEL|)",
    "CLIENT (IMPORT-SOURCE|NO-EVICT|NO-TOUCH) ON",
    "CLIENT KILL (TYPE (master|replica|normal|pubsub)|USER (default|peer)|ID <1..40>|MAXAGE <1..3>) (SKIPME no|)",
    "CLIENT PAUSE <0..1500> (WRITE|ALL)",
    "CLIENT UNBLOCK <1..60> (ERROR|TIMEOUT)",
    "CLIENT UNPAUSE",
    "CONFIG (RESETSTAT|REWRITE)",
    "CONFIG SET $setting",
    "CONFIG SET $setting $setting",
    "CONFIG SET appendonly (yes|no)",
    "CONFIG SET appendfsync (always|everysec|no)",
    "CONFIG SET maxmemory (0|1|<1..2000>kb) maxmemory-policy (allkeys-(lru|lfu|random)|volatile-(lru|ttl)|noeviction)",
    "CONFIG SET min-replicas-to-ack <0..3>",
    "CONFIG SET repl-diskless-load (disabled|swapdb|on-empty-db)",
    "CONFIG SET import-mode (yes|yes|no)",
    "CONFIG SET (maxmemory-clients <1..50>%|notify-keyspace-events (AKEmno|'')|rdb-compatibility (redis|valkey)|shutdown-on-sigterm (no|)save)",
    "DEBUG (RELOAD|RELOAD|SET-ACTIVE-EXPIRE <0..1>|QUICKLIST-PACKED-THRESHOLD <1..50>)",
    "FAILOVER (TO $address (FORCE|)|) (TIMEOUT $ms|)",
    "FAILOVER ABORT",
    "(FLUSHALL|FLUSHDB|FUNCTION FLUSH|SCRIPT FLUSH) $flush",
    "INFO everything",
    "MIGRATE $address ($key <0..1> <1..500>|'' 0 <1..500>) (COPY|) (REPLACE|)",
    "MIGRATE $address '' 0 <1..500> (COPY|) (REPLACE|) KEYS [$key]",
    "REPLICAOF (NO ONE|$address|$address)",
    "SAVE",
    "SHUTDOWN (ABORT|(SAVE|NOSAVE|) (NOW|) (FORCE|))",
    "SWAPDB <0..1> <0..3>",
    "(WAIT <0..2>|WAITAOF <0..1> <0..2>) $ms",
];

/// Writes that come between the orders.
pub const WRITE: &str = "(INCR {g0}any:n0|SET {g0}any:n0 1 PX <1..300>|RPUSH {g0}any:l0 x|HSETEX {g0}any:h0 PX <1..300> FIELDS 1 m0 1)";

/// For the nodes of a cluster.
#[rustfmt::skip]
pub const CLUSTER: &[&str] = &[
    "CLUSTER (ADDSLOTS|DELSLOTS) $slot",
    "CLUSTER (ADDSLOTSRANGE|DELSLOTSRANGE) $range",
    "CLUSTER BUMPEPOCH",
    "CLUSTER (CANCELSLOTMIGRATIONS|MIGRATION CANCEL ALL)",
    "CLUSTER DRAIN (CANCEL||)",
    "CLUSTER FAILOVER (FORCE|TAKEOVER|)",
    "CLUSTER FLUSHSLOT $slot $flush",
    "CLUSTER FLUSHSLOTS",
    "CLUSTER FORGET $node",
    "CLUSTER IMPORT-FROM $address (DB 0|) (REPLACE|)",
    "CLUSTER (INFO|LINKS|NODES|SHARDS|SLOTS|REPLICAS $node|GETSLOTMIGRATIONS|MIGRATION STATUS ALL|SLOT-STATS SLOTSRANGE $around)",
    "CLUSTER MEET $address (16379|6379||||)",
    "CLUSTER MIGRATESLOTS SLOTSRANGE $range NODE $node (SLOTSRANGE $range NODE $node||)",
    "CLUSTER MIGRATION IMPORT $range",
    "CLUSTER REPLICATE ($node|$node|$node|NO ONE)",
    "CLUSTER RESET (HARD|SOFT)",
    "CLUSTER SAVECONFIG",
    "CLUSTER SET-CONFIG-EPOCH $number",
    "CLUSTER SETSLOT $slot ((IMPORTING|MIGRATING|NODE) $node|STABLE)",
    "CONFIG SET cluster-announce-(ip|client-ipv4) ($host|'')",
    "CONFIG SET cluster-(forward|allow-cross-slot|shard-failover) (yes|no)",
    "CONFIG SET cluster-rebalance (no|slots)",
    "CONFIG SET cluster-seeds ($host:6379|'')",
    "CONFIG SET cluster-preferred-endpoint-type (ip|hostname|unknown-endpoint)",
    "FLUSHALL ; CLUSTER (RESET (HARD|SOFT)|FLUSHSLOTS|REPLICATE $node) (; CLUSTER MEET $host 6379|)",
];

/// For Sentinels.
#[rustfmt::skip]
pub const SENTINEL: &[&str] = &[
    "CLIENT KILL TYPE (normal|pubsub)",
    "CLIENT PAUSE <0..1500>",
    "INFO",
    "SENTINEL (CKQUORUM|GET-MASTER-ADDR-BY-NAME|INFO-CACHE|MASTER|REPLICAS|SENTINELS) $name",
    "SENTINEL CONFIG SET (announce-ip $host|announce-port (0|1|6379)|resolve-hostnames yes|announce-hostnames (yes|no)|sentinel-pass x)",
    "SENTINEL DEBUG ((INFO|PING|ASK|PUBLISH|TILT|MIN-LINK-RECONNECT)-PERIOD|TILT-TRIGGER|(ELECTION|SLAVE-RECONF)-TIMEOUT|DEFAULT-DOWN-AFTER) $ms",
    "SENTINEL FAILOVER $name (COORDINATED|)",
    "SENTINEL FLUSHCONFIG",
    "SENTINEL IS-MASTER-DOWN-BY-ADDR $address <0..5000> (*|$node)",
    "SENTINEL MONITOR $name $address (<1..3>|$number)",
    "SENTINEL REMOVE $name",
    "SENTINEL REMOVE mymaster ; SENTINEL MONITOR mymaster $address <1..3>",
    "SENTINEL RESET ($name|*)",
    "SENTINEL SET $name [((down-after-milliseconds|failover-timeout|master-reboot-down-after-period) $ms|(parallel-syncs|quorum) $number)]",
    "SENTINEL SET $name (auth-(pass|user) (x|'')|rename-command (CONFIG|INFO|PING|SLAVEOF|MULTI|EXEC) (PING|INFO|x))",
];
