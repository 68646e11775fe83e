//! What operators can order, as patterns of the [`grammar`](crate::grammar).
//!
//! The world adds the rules `$host` and `$node` (the address and the name of any node), `$used` (a slot with keys), `$around`
//! (a range with such a slot), `$first` (the slot of `{g0}`) and `$setting` (a directive with a value that it accepts).

/// Parts that several patterns have.
#[rustfmt::skip]
pub(crate) const RULES: &[(&str, &str)] = &[
    ("address", "($host 6379|$host 6379|$host 6379|$host 6379|$host (16379|11211|1|0|65535)|(10.0.9.9|nowhere|::1|0.0.0.0) 6379)"),
    ("slot", "($used|$used|$used|0|16383|<0..16383>)"),
    ("range", "($around|$around|0 16383|0 5460|5461 10922|10923 16383|<0..8000> <8000..16383>)"),
    ("number", "(0|1|2|<0..100>|<0..5000>|2147483647|4294967295|9223372036854775807)"),
    ("ms", "(1|<1..50>|<1..3000>|<1..3000>|2147483647|9223372036854775807)"),
    ("key", "{g<0..2>}(s0|l0|h0|n0|any:s0)"),
    ("name", "(mymaster|mymaster|mymaster|other)"),
    ("epoch", "($number|<0..10>|18446744073709551615)"),
    ("id", "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa<0..2>"),
    ("flush", "(SYNC|ASYNC|)"),
    ("offset", "(%offset+1|%offset+1|%offset+0|%offset(+|-|-)<1..300>|-1|$number)"),
    ("option", "(capa (eof|psync2|all-hash-times|dual-channel|rdb-channel-repl|shard-data|from=x)|listening-port (6379|6379|-1|$number)|ip-address $host\
        |rdb-only 1|rdb-channel 1|rdb-filter-only (functions|'')|version 9.0.0|data-end $offset|(main-ch|set-rdb)-client-id <1..60>|group -)"),
    ("sync", "(SYNC|PSYNC ? -1|PSYNC %replid $offset|PSYNC %replid $offset)"),
    ("ack", "REPLCONF (ACK $offset (FACK $offset|GROUP -||)|GETACK *|$option)"),
    ("mode", "(MONITOR|RESET|MULTI|EXEC|DISCARD|WATCH $key|HELLO <2..3>|SELECT <0..1>|READONLY|ASKING|SUBSCRIBE c|CLIENT REPLY (ON|OFF|SKIP)\
        |CLIENT TRACKING ON (BCAST|REDIRECT <1..60>|)|AUTH peer secret|BLPOP {g0}none <0..1>|WAIT 1 <0..500>|INCR {g0}any:n0|QUIT)"),
    ("data", "%(INCR,{g0}any:n0|DEL,{g0}any:l0|SET,{g0}any:s0,x,PX,<1..300>|RPUSH,{g0}any:n0,x|SELECT,1|BLPOP,{g0}none,0|SET,other,x|MULTI|FLUSHALL)"),
];

/// For any server with data.
#[rustfmt::skip]
pub(crate) const ANY: &[&str] = &[
    r"ACL SETUSER peer (on|off|reset|>secret +\@all ~* &*|-\@admin)",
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
    "CONFIG SET maxmemory (0|1|<1..2000>kb) maxmemory-policy (allkeys-(lru|lfu|random|adaptive)|volatile-(lru|ttl|adaptive)|noeviction)",
    "CONFIG SET min-replicas-to-ack <0..3>",
    "CONFIG SET repl-diskless-load (disabled|swapdb|on-empty-db)",
    "CONFIG SET import-mode (yes|yes|no)",
    "CONFIG SET (maxmemory-clients <1..50>%|notify-keyspace-events (AKEmno|'')|rdb-compatibility (redis|valkey)|shutdown-on-sigterm (no|)save)",
    "DEBUG (RELOAD|RELOAD|SET-ACTIVE-EXPIRE <0..1>|QUICKLIST-PACKED-THRESHOLD <1..50>)",
    "DEBUG (CLUSTERLINK KILL (FROM|TO|ALL) (ALL|$node)|DIGEST)",
    "FAILOVER (TO $address (FORCE|)|) (TIMEOUT $ms|)",
    "FAILOVER ABORT",
    "(FLUSHALL|FLUSHDB|FUNCTION FLUSH|SCRIPT FLUSH) $flush",
    "HOTKEYS (START METRICS 2 CPU NET (COUNT <1..10>|) (DURATION <1..2>|)|GET|STOP|RESET)",
    "(INFO everything|CLIENT LIST|ROLE|MEMORY (STATS|DOCTOR|PURGE)|LATENCY (DOCTOR|HISTOGRAM|RESET)|SLOWLOG (GET|RESET))",
    "MIGRATE $address ($key <0..1> <1..500>|'' 0 <1..500>) (COPY|) (REPLACE|)",
    "MIGRATE $address '' 0 <1..500> (COPY|) (REPLACE|) KEYS [$key]",
    "REPLICAOF $address",
    "REPLICAOF (NO ONE|NO ONE|$address)",
    "SAVE",
    "(SCRIPT|FUNCTION) KILL",
    "SHUTDOWN (ABORT|(SAVE|NOSAVE|) (NOW|) (FORCE|) (SAFE|FAILOVER||))",
    "SWAPDB <0..1> <0..3>",
    "(WAIT <0..2>|WAITAOF <0..1> <0..2>) $ms",
];

/// What a faulty tool sends that poses as a replica, or as the source of a migration.
#[rustfmt::skip]
pub(crate) const TOOL: &[&str] = &[
    "$ack",
    "$mode",
    "$mode ; $mode ; (... ;|) $mode",
    "$sync",
    "$mode ; $sync ; (... ;|) $mode",
    "PSYNC %replid $offset FAILOVER (SYNCED|)",
    "REPLCONF [$option] ; $sync",
    "REPLCONF [$option] ; $sync ; ... ; $ack ; (... ;|) ($ack|$mode|$sync)",
    "REPLCONF capa eof capa psync2 listening-port 6379 ; $sync ; ... ; $ack ; ... ; $ack ; ($mode|$ack)",
    "REPLCONF capa eof capa (dual-channel|rdb-channel-repl) ; $sync ; (... ;|) REPLCONF [$option] ; $sync",
    "CLUSTER PEER (PUSH $node $node ($first|$used|0-16383)|WEIGHTS (MEMORY|LOAD)|USER (peer|nobody))",
    "CLUSTER TRANSFER (DATA $data|PREPARE|TAKE|OUTCOME $node ($first|$used|0-16383))",
    "CLUSTER TRANSFER BEGIN $node $node ($first|$used) (; CLUSTER TRANSFER DATA $data|) (; ...|) (; CLUSTER TRANSFER PREPARE|) (; CLUSTER TRANSFER TAKE|)",
];

/// Writes that come between the orders.
pub(crate) const WRITE: &str = "(INCR {g0}any:n0|SET {g0}any:n0 1 PX <1..300>|RPUSH {g0}any:l0 x|HSETEX {g0}any:h0 PX <1..300> FIELDS 1 m0 1)";

/// For the nodes of a cluster.
#[rustfmt::skip]
pub(crate) const CLUSTER: &[&str] = &[
    "CLUSTER (ADDSLOTS|DELSLOTS) $slot",
    "CLUSTER (ADDSLOTSRANGE|DELSLOTSRANGE) $range",
    "CLUSTER BUMPEPOCH",
    "CLUSTER (CANCELSLOTMIGRATIONS|MIGRATION CANCEL ALL)",
    "CLUSTER DRAIN (CANCEL||)",
    "CLUSTER FAILOVER (FORCE|TAKEOVER|)",
    "CLUSTER FLUSHSLOT $slot $flush",
    "CLUSTER FLUSHSLOTS",
    "CLUSTER FORGET $node",
    "CLUSTER (INFO|LINKS|NODES|SHARDS|SLOTS|REPLICAS $node|GETSLOTMIGRATIONS|MIGRATION STATUS ALL|SLOT-STATS SLOTSRANGE $around)",
    "CLUSTER MEET $address (16379|6379||||)",
    "CLUSTER MIGRATESLOTS SLOTSRANGE $range NODE $node (SLOTSRANGE $range NODE $node||)",
    "CLUSTER MIGRATION IMPORT $range",
    "CLUSTER REPLICATE ($node|$node|$node|NO ONE)",
    "CLUSTER RESET (HARD|SOFT)",
    "CLUSTER SAVECONFIG",
    "CLUSTER SET-CONFIG-EPOCH $number",
    "CLUSTER SETSLOT $slot ((IMPORTING|MIGRATING|NODE) $node|STABLE) (TIMEOUT 50||)",
    "CONFIG SET cluster-announce-(ip|client-ipv4) ($host|'')",
    "CONFIG SET cluster-allow-cross-slot (yes|no)",
    "CONFIG SET cluster-forward (yes|no)",
    "CONFIG SET cluster-rebalance (no|slots)",
    "CONFIG SET cluster-seeds ($host:6379|'')",
    "CONFIG SET cluster-preferred-endpoint-type (ip|hostname|unknown-endpoint)",
    "FLUSHALL ; CLUSTER (RESET (HARD|SOFT)|FLUSHSLOTS|REPLICATE $node) (; CLUSTER MEET $host 6379|)",
];

/// For Sentinels.
#[rustfmt::skip]
pub(crate) const SENTINEL: &[&str] = &[
    "CLIENT KILL TYPE (normal|pubsub)",
    "CLIENT PAUSE <0..1500>",
    "INFO",
    "PUBLISH __sentinel__:hello $host,(6379|0|1),$id,$epoch,$name,$host,(6379|6379|0),$epoch",
    "SENTINEL (CKQUORUM|GET-MASTER-ADDR-BY-NAME|INFO-CACHE|MASTER|REPLICAS|SENTINELS) $name",
    "SENTINEL CONFIG SET (announce-ip $host|announce-port (0|1|6379)|resolve-hostnames (yes|no)|announce-hostnames (yes|no)|sentinel-pass x)",
    "SENTINEL DEBUG ((INFO|PING|ASK|PUBLISH|TILT|MIN-LINK-RECONNECT)-PERIOD|TILT-TRIGGER|(ELECTION|SLAVE-RECONF)-TIMEOUT|DEFAULT-DOWN-AFTER) $ms",
    "SENTINEL FAILOVER $name (COORDINATED|FORCE|)",
    "SENTINEL FLUSHCONFIG",
    "SENTINEL IS-MASTER-DOWN-BY-ADDR $address $epoch (*|$node)",
    "SENTINEL MONITOR $name $address (<1..3>|$number)",
    "SENTINEL REMOVE $name",
    "SENTINEL REMOVE mymaster ; SENTINEL MONITOR mymaster $address <1..3>",
    "SENTINEL RESET ($name|*)",
    "SENTINEL SET $name [((down-after-milliseconds|failover-timeout|master-reboot-down-after-period) $ms|(parallel-syncs|quorum) $number)]",
    "SENTINEL SET $name (auth-(pass|user) (x|'')|rename-command (CONFIG|INFO|PING|SLAVEOF|MULTI|EXEC) (PING|INFO|x))",
];
