//! What later versions of Redis changed in a command, for COMMAND DOCS.

/// A version, and what it changed.
pub type Change = (&'static str, &'static str);

/// The changes of a command, by its upper-case name; empty if there were none.
pub(super) fn changes(name: &str) -> &'static [Change] {
    let found = HISTORY.binary_search_by(|(known, _)| (*known).cmp(name));
    found.map_or(&[], |at| HISTORY[at].1)
}

/// Sorted by name for binary search, which a test checks.
#[rustfmt::skip] // a table reads by its columns
static HISTORY: &[(&str, &[Change])] = &[
    ("ACL GETUSER", &[("6.2.0", "Shows patterns of channels."), ("7.0.0", "Shows selectors, and patterns as they are written in rules.")]),
    ("ACL LOG", &[("7.2.0", "Entries have an ID and the times of their first and last event.")]),
    ("ACL SETUSER", &[("6.2.0", "Rules about channels."), ("7.0.0", "Selectors, and rules that tell reading from writing.")]),
    ("AUTH", &[("6.0.0", "Takes a user name, too.")]),
    ("BGSAVE", &[("3.2.2", "New option `SCHEDULE`.")]),
    ("BITCOUNT", &[("7.0.0", "New options `BYTE` and `BIT`.")]),
    ("BITPOS", &[("7.0.0", "New options `BYTE` and `BIT`.")]),
    ("BLPOP", &[("6.0.0", "`timeout` may have a fraction.")]),
    ("BRPOP", &[("6.0.0", "`timeout` may have a fraction.")]),
    ("BRPOPLPUSH", &[("6.0.0", "`timeout` may have a fraction.")]),
    ("BZPOPMAX", &[("6.0.0", "`timeout` may have a fraction.")]),
    ("BZPOPMIN", &[("6.0.0", "`timeout` may have a fraction.")]),
    ("CLIENT KILL", &[("2.8.12", "Filters by name and value."), ("2.8.12", "New filter `ID`."), ("3.2.0", "`TYPE` knows `master`."), ("5.0.0", "`TYPE` knows `replica`, which means the same as `slave`."), ("6.2.0", "New filter `LADDR`."), ("7.4.0", "New filter `MAXAGE`.")]),
    ("CLIENT LIST", &[("2.8.12", "New field `id`."), ("5.0.0", "New filter `TYPE`."), ("6.0.0", "New field `user`."), ("6.2.0", "New filter `ID`, and fields `argv-mem`, `tot-mem`, `laddr` and `redir`."), ("7.0.0", "New fields `resp`, `multi-mem`, `rbs` and `rbp`."), ("7.0.3", "New field `ssub`."), ("7.2.0", "New fields `lib-name` and `lib-ver`."), ("7.4.0", "New field `watch`."), ("8.0.0", "New field `io-thread`.")]),
    ("CLIENT PAUSE", &[("6.2.0", "New modes `WRITE` and `ALL`.")]),
    ("CLUSTER MEET", &[("4.0.0", "Takes the port of the cluster bus, too.")]),
    ("CLUSTER SLOTS", &[("4.0.0", "Shows the IDs of nodes."), ("7.0.0", "Shows host names and other addresses of nodes.")]),
    ("COMMAND INFO", &[("7.0.0", "Without names, it describes all commands.")]),
    ("CONFIG GET", &[("7.0.0", "Takes several patterns.")]),
    ("CONFIG SET", &[("7.0.0", "Takes several settings.")]),
    ("EXISTS", &[("3.0.3", "Takes several keys.")]),
    ("EXPIRE", &[("7.0.0", "New options `NX`, `XX`, `GT` and `LT`.")]),
    ("EXPIREAT", &[("7.0.0", "New options `NX`, `XX`, `GT` and `LT`.")]),
    ("FLUSHALL", &[("4.0.0", "New option `ASYNC`."), ("6.2.0", "New option `SYNC`.")]),
    ("FLUSHDB", &[("4.0.0", "New option `ASYNC`."), ("6.2.0", "New option `SYNC`.")]),
    ("GEOADD", &[("6.2.0", "New options `CH`, `NX` and `XX`.")]),
    ("GEORADIUS", &[("6.2.0", "`COUNT` takes `ANY`."), ("7.0.0", "Units may be in upper case.")]),
    ("GEORADIUSBYMEMBER", &[("6.2.0", "`COUNT` takes `ANY`."), ("7.0.0", "Units may be in upper case.")]),
    ("GEORADIUSBYMEMBER_RO", &[("6.2.0", "`COUNT` takes `ANY`."), ("7.0.0", "Units may be in upper case.")]),
    ("GEORADIUS_RO", &[("6.2.0", "`COUNT` takes `ANY`."), ("7.0.0", "Units may be in upper case.")]),
    ("GEOSEARCH", &[("7.0.0", "Units may be in upper case.")]),
    ("GEOSEARCHSTORE", &[("7.0.0", "Units may be in upper case.")]),
    ("HDEL", &[("2.4.0", "Takes several fields.")]),
    ("HELLO", &[("6.2.0", "Without a version, it only describes the connection.")]),
    ("HSET", &[("4.0.0", "Takes several fields with their values.")]),
    ("INFO", &[("7.0.0", "Takes several sections.")]),
    ("LPOP", &[("6.2.0", "Takes a count.")]),
    ("LPUSH", &[("2.4.0", "Takes several elements.")]),
    ("LPUSHX", &[("4.0.0", "Takes several elements.")]),
    ("MIGRATE", &[("3.0.0", "New options `COPY` and `REPLACE`."), ("3.0.6", "New option `KEYS`."), ("4.0.7", "New option `AUTH`."), ("6.0.0", "New option `AUTH2`.")]),
    ("PEXPIRE", &[("7.0.0", "New options `NX`, `XX`, `GT` and `LT`.")]),
    ("PEXPIREAT", &[("7.0.0", "New options `NX`, `XX`, `GT` and `LT`.")]),
    ("PTTL", &[("2.8.0", "The reply is -2 if there is no key.")]),
    ("RENAMENX", &[("3.2.0", "Both names may be the same.")]),
    ("RESTORE", &[("3.0.0", "New option `REPLACE`."), ("5.0.0", "New option `ABSTTL`."), ("5.0.0", "New options `IDLETIME` and `FREQ`.")]),
    ("RESTORE-ASKING", &[("3.0.0", "New option `REPLACE`."), ("5.0.0", "New option `ABSTTL`."), ("5.0.0", "New options `IDLETIME` and `FREQ`.")]),
    ("RPOP", &[("6.2.0", "Takes a count.")]),
    ("RPUSH", &[("2.4.0", "Takes several elements.")]),
    ("RPUSHX", &[("4.0.0", "Takes several elements.")]),
    ("SADD", &[("2.4.0", "Takes several members.")]),
    ("SCAN", &[("6.0.0", "New option `TYPE`.")]),
    ("SCRIPT FLUSH", &[("6.2.0", "New options `ASYNC` and `SYNC`.")]),
    ("SET", &[("2.6.12", "New options `EX`, `PX`, `NX` and `XX`."), ("6.0.0", "New option `KEEPTTL`."), ("6.2.0", "New options `GET`, `EXAT` and `PXAT`."), ("7.0.0", "`GET` may be used with `NX`.")]),
    ("SHUTDOWN", &[("7.0.0", "New options `NOW`, `FORCE` and `ABORT`.")]),
    ("SLOWLOG GET", &[("4.0.0", "Shows the client's address and name.")]),
    ("SPOP", &[("3.2.0", "Takes a count.")]),
    ("SRANDMEMBER", &[("2.6.0", "Takes a count.")]),
    ("SREM", &[("2.4.0", "Takes several members.")]),
    ("TTL", &[("2.8.0", "The reply is -2 if there is no key.")]),
    ("XADD", &[("6.2.0", "New options `NOMKSTREAM`, `MINID` and `LIMIT`."), ("7.0.0", "An ID may leave its second part to the server: `<ms>-*`.")]),
    ("XAUTOCLAIM", &[("7.0.0", "The reply also has the pending entries that were deleted, and are dropped.")]),
    ("XGROUP CREATE", &[("7.0.0", "New option `ENTRIESREAD`.")]),
    ("XGROUP SETID", &[("7.0.0", "New option `ENTRIESREAD`.")]),
    ("XINFO CONSUMERS", &[("7.2.0", "New field `inactive`; `idle` counts from the last attempt to read.")]),
    ("XINFO GROUPS", &[("7.0.0", "New fields `entries-read` and `lag`.")]),
    ("XINFO STREAM", &[("6.0.0", "New option `FULL`."), ("7.0.0", "New fields `max-deleted-entry-id`, `entries-added`, `recorded-first-entry-id`, `entries-read` and `lag`."), ("7.2.0", "New field `active-time`; `seen-time` is that of the last attempt to read.")]),
    ("XPENDING", &[("6.2.0", "New option `IDLE`, and ranges without their ends.")]),
    ("XRANGE", &[("6.2.0", "Ranges without their ends.")]),
    ("XREVRANGE", &[("6.2.0", "Ranges without their ends.")]),
    ("XSETID", &[("7.0.0", "New options `ENTRIESADDED` and `MAXDELETEDID`.")]),
    ("XTRIM", &[("6.2.0", "New options `MINID` and `LIMIT`.")]),
    ("ZADD", &[("2.4.0", "Takes several members."), ("3.0.2", "New options `XX`, `NX`, `CH` and `INCR`."), ("6.2.0", "New options `GT` and `LT`.")]),
    ("ZRANGE", &[("6.2.0", "New options `REV`, `BYSCORE`, `BYLEX` and `LIMIT`.")]),
    ("ZRANGEBYSCORE", &[("2.0.0", "New option `WITHSCORES`.")]),
    ("ZRANK", &[("7.2.0", "New option `WITHSCORE`.")]),
    ("ZREM", &[("2.4.0", "Takes several members.")]),
    ("ZREVRANGEBYSCORE", &[("2.1.6", "Ranges without their ends.")]),
    ("ZREVRANK", &[("7.2.0", "New option `WITHSCORE`.")]),
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::docs::find;

    #[test]
    fn changes_are_sorted_and_belong_to_commands() {
        assert!(HISTORY.windows(2).all(|pair| pair[0].0 < pair[1].0));
        for (name, changes) in HISTORY {
            assert!(find(name).is_some(), "{name}");
            assert!(!changes.is_empty(), "{name}");
        }
        assert_eq!(changes("EXISTS"), [("3.0.3", "Takes several keys.")]);
        assert!(changes("GET").is_empty());
    }
}
