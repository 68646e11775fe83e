//! Every command that changes data, as patterns of the [`grammar`](crate::grammar).
//!
//! Nearly all that is drawn from them is valid, and often finds the keys, members and entries that it names.

use reprise_engine::registry::{MODULE_TYPES, MODULES};
use std::sync::LazyLock;

/// Writes to the keys with a prefix. Those that add something stand here several times, so that values grow.
pub(crate) static WRITES: LazyLock<Vec<&str>> = LazyLock::new(|| {
    static RENAME: LazyLock<String> = LazyLock::new(|| {
        let letters = MODULE_TYPES.iter().map(|(_, kind)| kind.key_letter);
        let pairs = "slhtzx"
            .chars()
            .chain(letters)
            .map(|it| format!("@{it} @{it}|"));
        format!("(RENAME|RENAMENX) ({}@* @*)", String::from_iter(pairs))
    });
    let of_modules = MODULES.iter().flat_map(|module| module.write_patterns);
    let all = CORE_WRITES.iter().chain(of_modules).chain(GENERIC_WRITES);
    all.copied().chain([RENAME.as_str()]).collect()
});

/// Reads whose work is more than a lookup. They may find something that has expired, or go on in steps.
pub(crate) static READS: LazyLock<Vec<&str>> = LazyLock::new(|| {
    let of_modules = MODULES.iter().flat_map(|module| module.read_patterns);
    CORE_READS.iter().chain(of_modules).copied().collect()
});

/// Parts that several patterns have.
#[rustfmt::skip]
pub(crate) const RULES: &[(&str, &str)] = &[
    ("member", "(m<0..9>|m<0..9>|<0..9>|<0..9>|m<0..200>|<0..600>|$text)"),
    ("value", "(v<0..3>|<0..9>|-<1..70000>|$float|$text)"),
    ("float", "(<0..9>|-<0..9>.<0..999>|0.1|1e<0..17>|<1..9>e-<1..12>|<0..99>.<0..99999999999>)"),
    ("score", "($float|<0..9>|<0..9>|<0..9>|(+|-)inf)"),
    ("index", "(<0..3>|-<1..3>|<0..40>)"),
    ("end", "(LEFT|RIGHT)"),
    ("wait", "0.<0..3><1..9>"),
    ("if", "(NX|XX|GT|LT|||)"),
    ("life", "(EX $seconds|PX $ms|EXAT $atseconds|PXAT $atms)"),
    ("fields", "FIELDS (1 $member|2 $member $member|4 m<0..9> m<0..9> <0..9> <0..9>)"),
    ("members", "MEMBERS (1 $member|2 $member $member|4 m<0..9> m<0..9> <0..9> <0..9>)"),
    ("batch", "((COUNT|EXACTLY) <1..4> (OBO|BULK)|)"),
    ("bits", "(u<1..63>|i<1..64>) (#<0..9>|<0..300>)"),
    ("place", "1<0..3>.<0..9999> 4<0..3>.<0..9999>"),
    ("combine", "2 (@z|@t) (@z|@g) (WEIGHTS $score $float|) (AGGREGATE (SUM|MIN|MAX|COUNT)|)"),
    ("id", "<1..6>-<0..3>"),
    ("ids", "IDS (1 $id|3 $id $id $id|4 <1..6>-0 <1..6>-0 <3..6>-1 <3..6>-<2..9>)"),
    ("group", "g(0|0|0|1)"),
    ("consumer", "c<0..2>"),
    ("refs", "(KEEPREF|DELREF|ACKED||)"),
    ("trim", "(MAXLEN (=|~|) <0..40>|MINID (=|~|) $id|MAXLEN ~ <0..20> LIMIT <0..9>)"),
];

#[rustfmt::skip]
const CORE_WRITES: &[&str] = &[
    "APPEND @s $value",
    "BITFIELD @s [(GET $bits|(OVERFLOW (WRAP|SAT|FAIL)|) (SET|INCRBY) $bits (-|)<1..999>)]",
    "BITOP ((AND|OR|XOR) @s @s @s|NOT @s @s)",
    "(DECR|INCR) @n",
    "(DECRBY|INCRBY) @n <0..999>",
    "DELEX @s (IFEQ $value|IFNE $value|)",
    "DELIFEQ @s v<0..3>",
    "GETDEL @s",
    "GETEX @s ($life|PERSIST)",
    "(GETSET|SETNX) @s $value",
    "INCRBYFLOAT @n $float",
    "INCREX @n (BYFLOAT $float|BYINT (-|)<1..99>|) (SATURATE|) (LBOUND -<1..50>|) (UBOUND <1..50>|) ($life (ENX|)|PERSIST|)",
    "(MSET|MSETNX) @s $value @n <0..9>",
    "MSETEX 2 @s $value @n <0..9> (NX|XX|) ($life|KEEPTTL|)",
    "PSETEX @s $ms $value",
    "SET (@s|@s|@*) $value (NX|XX|IFEQ $value|IFNE $value||) (GET|) ($life|KEEPTTL|)",
    "SETBIT @s <0..3000> <0..1>",
    "SETEX @s $seconds $value",
    "SETRANGE @s (<0..9>|<0..400>) $value",
    "PFADD @p [$member]",
    "PFDEBUG (TODENSE|ENCODING|ENCODING) @p",
    "PFMERGE @p @p (@p|)",

    "(LPUSH|RPUSH) @l [$member]",
    "(LPUSH|RPUSH) @l [$member]",
    "(LPUSH|RPUSH|LPUSHX|RPUSHX) @l [$member]",
    "(LPOP|RPOP) @l (<0..4>|)",
    "(BLPOP|BRPOP) @l @l $wait",
    "(LMOVE @l @l $end $end|BLMOVE @l @l $end $end $wait)",
    "(LMOVEM @l @l $end $end|BLMOVEM @l @l $end $end $wait) $batch",
    "(LMPOP|BLMPOP $wait) 2 @l @l $end (COUNT <1..5>|)",
    "(RPOPLPUSH @l @l|BRPOPLPUSH @l @l $wait)",
    "LINSERT @l (BEFORE|AFTER) $member $member",
    "LREM @l (-<1..2>|<0..2>) $member",
    "LSET @l $index $value",
    "LTRIM @l <0..3> (-<1..4>|<0..60>)",
    "SORT (@l|@t|@z) (BY nosort|BY @@s*|BY @@h*->m1|) (LIMIT <0..2> <1..9>|) (GET # GET @@n*|) (DESC|) ALPHA STORE @l",

    "(HSET|HMSET) @h [$member $value]",
    "HSET @h [$member $value]",
    "HDEL @h [$member]",
    "(HEXPIRE @h $seconds|HPEXPIRE @h $ms|HEXPIREAT @h $atseconds|HPEXPIREAT @h $atms) $if $fields",
    "(HEXPIRE @h $seconds|HPEXPIRE @h $ms) $fields",
    "(HGETDEL|HPERSIST) @h $fields",
    "HGETEX @h ($life|PERSIST) $fields",
    "HINCRBY @h $member (-|)<1..99>",
    "HINCRBYFLOAT @h $member $float",
    "HSETEX @h (FNX|FXX||) ($life|KEEPTTL|) FIELDS (1|2 $member $value) $member $value",
    "HSETNX @h $member $value",

    "SADD @t [$member]",
    "SADD @t [<0..600>]",
    "(SDIFFSTORE|SINTERSTORE|SUNIONSTORE) @t @t @t",
    "SMOVE @t @t $member",
    "SPOP @t (<0..5>|<0..90>|)",
    "SREM @t [$member]",
    "(SEXPIRE @t $seconds|SPEXPIRE @t $ms|SEXPIREAT @t $atseconds|SPEXPIREAT @t $atms) $if $members",
    "(SADDEX @t (MNX|MXX||) ($life|KEEPTTL|)|SPERSIST @t) $members",

    "ZADD @z (NX|(XX|) (GT|LT|)|) (CH|) [$score $member]",
    "ZADD @z [$score $member]",
    "(ZADD @z (XX|) (GT|LT|) INCR|ZINCRBY @z) $float $member",
    "ZDIFFSTORE @z 2 @z (@z|@t)",
    "(ZINTERSTORE|ZUNIONSTORE) @z $combine",
    "(ZMPOP|BZMPOP $wait) 2 @z @z (MIN|MAX) (COUNT <1..5>|)",
    "(ZPOPMAX|ZPOPMIN) @z (<0..4>|)",
    "(BZPOPMAX|BZPOPMIN) @z @z $wait",
    "ZRANGESTORE @z @z ($index $index (REV|)|$score $score BYSCORE (REV|) (LIMIT <0..2> <1..9>|))",
    "(ZMOVE @z @z (MIN|MAX|BYSCORE $score $score)|BZMOVE @z @z (MIN|MAX) $wait) (COUNT <1..5>|)",
    "ZMOVEMEMBER @z @z (NX|XX|) $members",
    "ZREM @z [$member]",
    "(ZREMRANGEBYRANK @z $index $index|ZREMRANGEBYSCORE @z $score $score)",
    // (Ranges of names are defined only where all scores are equal.)
    r"(ZADD @@names [0 $member]|ZREMRANGEBYLEX @@names \[m<0..4> \(m<3..9>|ZRANGESTORE @z @@names \[m + BYLEX)",
    "GEOADD @g (NX|XX||) (CH|) [$place $member]",
    "(GEORADIUS @g $place|GEORADIUSBYMEMBER @g m<0..9>) <9..400> km (COUNT <1..9> (ANY|)|) (STORE @g|STOREDIST @z)",
    "GEOSEARCHSTORE (@g|@z) @g (FROMLONLAT $place (BYRADIUS <9..400>|BYBOX <9..900> <9..900>) km|BYPOLYGON 3 $place $place $place) (DESC|) (COUNT <1..9> (ANY|)|) (STOREDIST|)",

    // (No group is told that it has read more than was added: as in Redis, only replicas would correct that.)
    "XADD @x <1..3>-* [f<0..1> $value]",
    "XADD @@x0 <1..5>-* f $value",
    "XADD @x (NOMKSTREAM|) $refs ($trim|) <2..6>-* f $value",
    "XADD @@x1 (IDMP p<0..1> i<0..5>|IDMPAUTO p<0..1>|) ($trim|) * f v<0..3>",
    "XACK @x $group [$id]",
    "XACKDEL @x $group $refs $ids",
    "XAUTOCLAIM @x $group $consumer (0|<1..500>) (0|$id) (COUNT <1..5>|) (JUSTID|)",
    "XCFGSET @x (IDMP-DURATION <1..99>|IDMP-MAXSIZE <1..4>)",
    "XCLAIM @x $group $consumer (0|<1..500>) [$id] (IDLE <0..999>|TIME $atms|) (RETRYCOUNT <0..9>|) (FORCE|) (JUSTID|) (LASTID $id|||)",
    "XDEL @x [$id]",
    "XDELEX @x $refs $ids",
    "XGROUP CREATE @x $group (0|0|$|$id) MKSTREAM (ENTRIESREAD 0|||)",
    "XGROUP CREATE @x $group 0 MKSTREAM",
    "XGROUP ((CREATECONSUMER|DELCONSUMER) @x $group $consumer|DESTROY @x g1|SETID @x $group (0|$|$id) (ENTRIESREAD 0|))",
    "XIDMPRECORD @x p<0..1> i<0..5> $id",
    "XNACK @x $group (SILENT|FAIL|FATAL) $ids (RETRYCOUNT <0..9>|) (FORCE|)",
    "XREADGROUP GROUP $group $consumer (COUNT <1..9>|) (BLOCK <1..400>|) (CLAIM <0..500>||) (NOACK||) STREAMS (@x >|@x @x > >)",
    "XREADGROUP GROUP $group $consumer (COUNT <1..9>|) STREAMS @x >",
    "XSETID @x (6-<0..99>|$id) (MAXDELETEDID $id|)",
    "XTRIM @x $trim $refs",
];

/// Writes to keys of any type.
#[rustfmt::skip]
const GENERIC_WRITES: &[&str] = &[
    "BLESS (SET|CLEAR|CLEAR) @* NO-EVICT",
    "COPY @* @* (REPLACE|)",
    "(DEL|UNLINK) @* (@*|)",
    "(EXPIRE @* $seconds|PEXPIRE @* $ms|EXPIREAT @* $atseconds|PEXPIREAT @* $atms) $if",
    "PERSIST @*",
];

/// Writes that are not sealed: no script may call them, they reach beyond one database, or they count deliveries which, as in
/// Redis, are not replicated. Nobody else uses the databases 5 and 6.
#[rustfmt::skip]
pub(crate) const OTHER_WRITES: &[&str] = &[
    "COPY @* @* DB <5..6> (REPLACE|)",
    "EVAL $restore 2 @* @* (0|$ms) (REPLACE||)",
    "EVAL $flush 0 (SYNC|ASYNC)",
    "EVAL $count 1 @p",
    "FCALL f<0..2> 1 @n",
    "FUNCTION (LOAD (REPLACE|REPLACE|) $library|LOAD REPLACE $library|DELETE lib<0..1>|FLUSH (SYNC|ASYNC))",
    "HIMPORT (PREPARE f m1 m0|SET @h f $value $value)",
    "MOVE @* <5..6> (REPLACE|)",
    "(PUBLISH|SPUBLISH) @s $value",
    "SWAPDB 5 6",
    "XREADGROUP GROUP $group $consumer (COUNT <1..9>|) STREAMS @x (0|$id)",
];

#[rustfmt::skip]
const CORE_READS: &[&str] = &[
    "(DUMP|TOUCH|TYPE|PTTL|OBJECT ENCODING|MEMORY USAGE) @*",
    "(PFCOUNT @p @p|BITCOUNT @s|BITPOS @s <0..1>|LCS @s @s LEN|GETRANGE @s $index $index)",
    "(HGETALL @h|HLEN @h|HRANDFIELD @h (-|)<1..9>|HSCAN @h 0|HPTTL @h $fields)",
    "(KEYS @@*|SCAN 0 COUNT 20|RANDOMKEY)",
    "(LRANGE @l 0 -1|LPOS @l $member COUNT 0|SORT_RO (@l|@t) ALPHA)",
    "((SINTER|SUNION|SDIFF) @t @t|SINTERCARD 2 @t @t|SRANDMEMBER @t (-|)<1..9>|SISMEMBER @t $member|SPTTL @t $members)",
    "((ZINTER|ZUNION) $combine|ZRANGE @z 0 -1 WITHSCORES|GEOSEARCH @g FROMLONLAT $place BYRADIUS 300 km ASC)",
    "(XRANGE @x - +|XINFO STREAM @x FULL|XPENDING @x $group - + 9|XREAD BLOCK <1..400> STREAMS @x (0|$))",
];

/// Requests in memcached's protocol, without their last line end.
#[rustfmt::skip]
pub(crate) const MEMCACHED: &[&str] = &[
    "(set|set|add|replace|append|prepend) (@s|@n|@*) <0..99> (0|$seconds) 2\r\n<10..99>",
    "(incr|decr) @n <0..99>",
    "(delete @*|touch @* (0|$seconds)|gats (0|$seconds) @s @n)",
    "ma @n (N0 J<0..9>|) (MD|) D<1..9> (T$seconds|) (E<1..99>|)",
    "md (@s|@n) (I|I T$seconds|x|) (E<1..99>|)",
    "mg (@s|@n) v (N$seconds|T$seconds|R30|)",
    "ms (@s|@n) 2 F<0..99> (T$seconds|) (M(A|P|E|R|S)|MA N$seconds|) (C<1..99> I|E<1..99>||)\r\n<10..99>",
];
