//! Rows of the command table. Sorted sets and geospatial indexes.

use crate::data::{geo, zset};
use crate::executor::table::Handler::Data;
use crate::executor::table::key::{ACCESS, DELETE, OW, RO, RW, UPDATE};
use crate::executor::table::{Command, at, commands, keyword, numbered, span};

pub(super) static ZSET: &[Command] = &commands! {
    "bzmpop" -5 [WRITE BLOCKING MOVABLE_KEYS] [WRITE SORTEDSET SLOW BLOCKING] [numbered(2, RW | ACCESS | DELETE)] [] Data(zset::bzmpop)
        => "7.0.0" "sorted-set" "O(K + M log N) with K keys, N members of the one that is taken from, and M taken." "Takes the lowest or highest members from the first sorted set that has any, and waits for one."
        "timeout=double numkeys=integer key [key ...] <where: MIN | MAX> [COUNT count]";
    "bzpopmax" -3 [WRITE BLOCKING FAST] [WRITE SORTEDSET FAST BLOCKING] [span(1, -2, 1, RW | ACCESS | DELETE)] [] Data(zset::bzpopmax)
        => "5.0.0" "sorted-set" "O(log N) with N members." "Takes the highest member from the first sorted set that has any, and waits for one."
        "key [key ...] timeout=double"
        changed "6.0.0" "`timeout` may have a fraction.";
    "bzpopmin" -3 [WRITE BLOCKING FAST] [WRITE SORTEDSET FAST BLOCKING] [span(1, -2, 1, RW | ACCESS | DELETE)] [] Data(zset::bzpopmin)
        => "5.0.0" "sorted-set" "O(log N) with N members." "Takes the lowest member from the first sorted set that has any, and waits for one."
        "key [key ...] timeout=double"
        changed "6.0.0" "`timeout` may have a fraction.";
    "zadd" -4 [WRITE DENYOOM FAST] [WRITE SORTEDSET FAST] [at(1, RW | UPDATE)] [ELEMENT_AFTER_SCORE RETURNS_INCREMENTED] Data(zset::zadd)
        => "1.2.0" "sorted-set" "O(log N) for each member added, with N members." "Adds members, and gives those that are there a new score."
        "key [condition@3.0.2: NX | XX] [comparison@6.2.0: GT | LT] [change: CH@3.0.2] [increment: INCR@3.0.2] <data: score=double member> [data ...]"
        changed "2.4.0" "Takes several members."
        changed "3.0.2" "New options `XX`, `NX`, `CH` and `INCR`."
        changed "6.2.0" "New options `GT` and `LT`.";
    "zcard" 2 [READONLY FAST] [READ SORTEDSET FAST] [at(1, RO)] [] Data(zset::zcard)
        => "1.2.0" "sorted-set" "O(1)" "Counts the members." "key";
    "zcount" 4 [READONLY FAST] [READ SORTEDSET FAST] [at(1, RO | ACCESS)] [] Data(zset::zcount)
        => "2.0.0" "sorted-set" "O(log N) with N members." "Counts the members whose scores are in a range." "key min=double max=double";
    "zdiff" -3 [READONLY MOVABLE_KEYS] [READ SORTEDSET SLOW] [numbered(1, RO | ACCESS)] [] Data(zset::zdiff)
        => "6.2.0" "sorted-set" "O(L + (N - K) log N) with L members in all sets together, N in the first and K in the result." "Replies the members of the first sorted set that the others do not have."
        "numkeys=integer key [key ...] [WITHSCORES]";
    "zdiffstore" -4 [WRITE DENYOOM MOVABLE_KEYS] [WRITE SORTEDSET SLOW] [at(1, OW | UPDATE), numbered(2, RO | ACCESS)] [] Data(zset::zdiffstore)
        => "6.2.0" "sorted-set" "O(L + (N - K) log N) with L members in all sets together, N in the first and K in the result." "Stores the members of the first sorted set that the others do not have."
        "destination numkeys=integer key [key ...]";
    "zincrby" 4 [WRITE DENYOOM FAST] [WRITE SORTEDSET FAST] [at(1, RW | ACCESS | UPDATE)] [ELEMENT_AFTER_SCORE] Data(zset::zincrby)
        => "1.2.0" "sorted-set" "O(log N) with N members." "Adds to the score of a member, which begins as 0." "key increment=integer member";
    "zinter" -3 [READONLY MOVABLE_KEYS] [READ SORTEDSET SLOW] [numbered(1, RO | ACCESS)] [] Data(zset::zinter)
        => "6.2.0" "sorted-set" "O(N K + M log M) with N members in the smallest of K sets and M in the result." "Replies the members that all of several sorted sets have."
        "numkeys=integer key [key ...] [WEIGHTS weight=integer [weight=integer ...]] [AGGREGATE <aggregate: SUM | MIN | MAX | COUNT@8.8.0>] [WITHSCORES]";
    "zintercard" -3 [READONLY MOVABLE_KEYS] [READ SORTEDSET SLOW] [numbered(1, RO | ACCESS)] [] Data(zset::zintercard)
        => "7.0.0" "sorted-set" "O(N K) with N members in the smallest of K sets." "Counts the members that all of several sorted sets have."
        "numkeys=integer key [key ...] [LIMIT limit=integer]";
    "zinterstore" -4 [WRITE DENYOOM MOVABLE_KEYS] [WRITE SORTEDSET SLOW] [at(1, OW | UPDATE), numbered(2, RO | ACCESS)] [] Data(zset::zinterstore)
        => "2.0.0" "sorted-set" "O(N K + M log M) with N members in the smallest of K sets and M in the result." "Stores the members that all of several sorted sets have."
        "destination numkeys=integer key [key ...] [WEIGHTS weight=integer [weight=integer ...]] [AGGREGATE <aggregate: SUM | MIN | MAX | COUNT@8.8.0>]";
    "zlexcount" 4 [READONLY FAST] [READ SORTEDSET FAST] [at(1, RO | ACCESS)] [] Data(zset::zlexcount)
        => "2.8.9" "sorted-set" "O(log N) with N members." "Counts the members in a range of texts." "key min max";
    "zmpop" -4 [WRITE MOVABLE_KEYS] [WRITE SORTEDSET SLOW] [numbered(1, RW | ACCESS | DELETE)] [] Data(zset::zmpop)
        => "7.0.0" "sorted-set" "O(K + M log N) with K keys, N members of the one that is taken from, and M taken." "Takes the lowest or highest members from the first sorted set that has any."
        "numkeys=integer key [key ...] <where: MIN | MAX> [COUNT count]";
    "zmscore" -3 [READONLY FAST] [READ SORTEDSET FAST] [at(1, RO | ACCESS)] [ELEMENT_AFTER_KEY] Data(zset::zmscore)
        => "6.2.0" "sorted-set" "O(N) with N members asked for." "Reads the scores of several members." "key member [member ...]";
    "zpopmax" -2 [WRITE FAST] [WRITE SORTEDSET FAST] [at(1, RW | ACCESS | DELETE)] [] Data(zset::zpopmax)
        => "5.0.0" "sorted-set" "O(M log N) with N members and M taken." "Takes the highest members." "key [count]";
    "zpopmin" -2 [WRITE FAST] [WRITE SORTEDSET FAST] [at(1, RW | ACCESS | DELETE)] [] Data(zset::zpopmin)
        => "5.0.0" "sorted-set" "O(M log N) with N members and M taken." "Takes the lowest members." "key [count]";
    "zrandmember" -2 [READONLY] [READ SORTEDSET SLOW] [at(1, RO | ACCESS)] ["nondeterministic_output"] Data(zset::zrandmember)
        => "6.2.0" "sorted-set" "O(N) with N members returned." "Draws members at random." "key [options: count [WITHSCORES]]";
    "zmove" -4 [WRITE DENYOOM] [WRITE SORTEDSET SLOW] [at(1, RW | ACCESS | DELETE), at(2, RW | UPDATE)] [] Data(zset::zmove)
        => "8.12.0" "sorted-set" "O(M log N) with N members in all and M moved." "Takes the lowest or highest members, or a range of scores, to another sorted set."
        "source destination <where: MIN | MAX | BYSCORE min=double max=double> [COUNT count]";
    "bzmove" -5 [WRITE DENYOOM BLOCKING] [WRITE SORTEDSET SLOW BLOCKING] [at(1, RW | ACCESS | DELETE), at(2, RW | UPDATE)] [] Data(zset::bzmove)
        => "8.12.0" "sorted-set" "O(M log N) with N members in all and M moved." "Takes the lowest or highest members to another sorted set, and waits for one."
        "source destination <where: MIN | MAX> timeout=double [COUNT count]";
    "zmovemember" -6 [WRITE DENYOOM] [WRITE SORTEDSET SLOW] [at(1, RW | ACCESS | DELETE), at(2, RW | UPDATE)] [] Data(zset::zmovemember)
        => "8.12.0" "sorted-set" "O(M log N) with N members in all and M given." "Takes members to another sorted set."
        "source destination [condition: NX | XX] <members: MEMBERS nummembers=integer member [member ...]>";
    "zrange" -4 [READONLY] [READ SORTEDSET SLOW] [at(1, RO | ACCESS)] [] Data(zset::zrange)
        => "1.2.0" "sorted-set" "O(log N + M) with N members in all and M returned." "Reads the members in a range of ranks, scores or texts."
        "key start=string stop [sortby@6.2.0: BYSCORE | BYLEX] [REV@6.2.0] [limit: LIMIT@6.2.0 offset count] [WITHSCORES] [XX]"
        changed "6.2.0" "New options `REV`, `BYSCORE`, `BYLEX` and `LIMIT`.";
    "zrangebylex" -4 [READONLY] [READ SORTEDSET SLOW] [at(1, RO | ACCESS)] [] Data(zset::zrangebylex)
        => "2.8.9" "sorted-set" "O(log N + M) with N members in all and M returned." "Reads the members in a range of texts."
        "key min max [limit: LIMIT offset count] [XX]"
        deprecated "6.2.0" "`ZRANGE` with the `BYLEX` argument";
    "zrangebyscore" -4 [READONLY] [READ SORTEDSET SLOW] [at(1, RO | ACCESS)] [] Data(zset::zrangebyscore)
        => "1.0.5" "sorted-set" "O(log N + M) with N members in all and M returned." "Reads the members in a range of scores."
        "key min=double max=double [WITHSCORES@2.0.0] [limit: LIMIT offset count] [XX]"
        deprecated "6.2.0" "`ZRANGE` with the `BYSCORE` argument"
        changed "2.0.0" "New option `WITHSCORES`.";
    "zrangestore" -5 [WRITE DENYOOM] [WRITE SORTEDSET SLOW] [at(1, OW | UPDATE), at(2, RO | ACCESS)] [] Data(zset::zrangestore)
        => "6.2.0" "sorted-set" "O(log N + M) with N members in all and M stored." "Stores the members in a range of ranks, scores or texts."
        "dst=key src=key min max [sortby: BYSCORE | BYLEX] [REV] [limit: LIMIT offset count]";
    "zrank" -3 [READONLY FAST] [READ SORTEDSET FAST] [at(1, RO | ACCESS)] [ELEMENT_AFTER_KEY] Data(zset::zrank)
        => "2.0.0" "sorted-set" "O(log N)" "Tells how many members are lower than one." "key member [WITHSCORE@7.2.0]"
        changed "7.2.0" "New option `WITHSCORE`.";
    "zrem" -3 [WRITE FAST] [WRITE SORTEDSET FAST] [at(1, RW | DELETE)] [ELEMENT_AFTER_KEY] Data(zset::zrem)
        => "1.2.0" "sorted-set" "O(M log N) with N members and M removed." "Removes members." "key member [member ...]"
        changed "2.4.0" "Takes several members.";
    "zremrangebylex" 4 [WRITE] [WRITE SORTEDSET SLOW] [at(1, RW | DELETE)] [] Data(zset::zremrangebylex)
        => "2.8.9" "sorted-set" "O(log N + M) with N members and M removed." "Removes the members in a range of texts." "key min max";
    "zremrangebyrank" 4 [WRITE] [WRITE SORTEDSET SLOW] [at(1, RW | DELETE)] [] Data(zset::zremrangebyrank)
        => "2.0.0" "sorted-set" "O(log N + M) with N members and M removed." "Removes the members in a range of ranks." "key start stop=integer";
    "zremrangebyscore" 4 [WRITE] [WRITE SORTEDSET SLOW] [at(1, RW | DELETE)] [] Data(zset::zremrangebyscore)
        => "1.2.0" "sorted-set" "O(log N + M) with N members and M removed." "Removes the members in a range of scores." "key min=double max=double";
    "zrevrange" -4 [READONLY] [READ SORTEDSET SLOW] [at(1, RO | ACCESS)] [] Data(zset::zrevrange)
        => "1.2.0" "sorted-set" "O(log N + M) with N members in all and M returned." "Reads the members in a range of ranks, the highest first."
        "key start stop=integer [WITHSCORES] [XX]"
        deprecated "6.2.0" "`ZRANGE` with the `REV` argument";
    "zrevrangebylex" -4 [READONLY] [READ SORTEDSET SLOW] [at(1, RO | ACCESS)] [] Data(zset::zrevrangebylex)
        => "2.8.9" "sorted-set" "O(log N + M) with N members in all and M returned." "Reads the members in a range of texts, the last first."
        "key max min [limit: LIMIT offset count] [XX]"
        deprecated "6.2.0" "`ZRANGE` with the `REV` and `BYLEX` arguments";
    "zrevrangebyscore" -4 [READONLY] [READ SORTEDSET SLOW] [at(1, RO | ACCESS)] [] Data(zset::zrevrangebyscore)
        => "2.2.0" "sorted-set" "O(log N + M) with N members in all and M returned." "Reads the members in a range of scores, the highest first."
        "key max=double min=double [WITHSCORES] [limit: LIMIT offset count] [XX]"
        deprecated "6.2.0" "`ZRANGE` with the `REV` and `BYSCORE` arguments"
        changed "2.1.6" "Ranges without their ends.";
    "zrevrank" -3 [READONLY FAST] [READ SORTEDSET FAST] [at(1, RO | ACCESS)] [ELEMENT_AFTER_KEY] Data(zset::zrevrank)
        => "2.0.0" "sorted-set" "O(log N)" "Tells how many members are higher than one." "key member [WITHSCORE@7.2.0]"
        changed "7.2.0" "New option `WITHSCORE`.";
    "zscan" -3 [READONLY] [READ SORTEDSET SLOW] [at(1, RO | ACCESS)] ["nondeterministic_output"] Data(zset::zscan)
        => "2.8.0" "sorted-set" "O(1) a call, O(N) for a whole round over N members." "Walks over the members, some at a time."
        "key cursor [MATCH pattern] [COUNT count] [NOSCORES@8.0.0]";
    "zscore" 3 [READONLY FAST] [READ SORTEDSET FAST] [at(1, RO | ACCESS)] [ELEMENT_AFTER_KEY] Data(zset::zscore)
        => "1.2.0" "sorted-set" "O(1)" "Reads the score of a member." "key member";
    "zunion" -3 [READONLY MOVABLE_KEYS] [READ SORTEDSET SLOW] [numbered(1, RO | ACCESS)] [] Data(zset::zunion)
        => "6.2.0" "sorted-set" "O(N + M log M) with N members in all sets together and M in the result." "Replies the members that any of several sorted sets has."
        "numkeys=integer key [key ...] [WEIGHTS weight=integer [weight=integer ...]] [AGGREGATE <aggregate: SUM | MIN | MAX | COUNT@8.8.0>] [WITHSCORES]";
    "zunionstore" -4 [WRITE DENYOOM MOVABLE_KEYS] [WRITE SORTEDSET SLOW] [at(1, OW | UPDATE), numbered(2, RO | ACCESS)] [] Data(zset::zunionstore)
        => "2.0.0" "sorted-set" "O(N + M log M) with N members in all sets together and M in the result." "Stores the members that any of several sorted sets has."
        "destination numkeys=integer key [key ...] [WEIGHTS weight=integer [weight=integer ...]] [AGGREGATE <aggregate: SUM | MIN | MAX | COUNT@8.8.0>]";
};

pub(super) static GEO: &[Command] = &commands! {
    "geoadd" -5 [WRITE DENYOOM] [WRITE GEO SLOW] [at(1, RW | UPDATE)] [] Data(geo::geoadd)
        => "3.2.0" "geo" "O(log N) for each position, with N members." "Puts members at positions on the earth."
        "key [condition@6.2.0: NX | XX] [change: CH@6.2.0] <data: longitude=double latitude=double member> [data ...]"
        changed "6.2.0" "New options `CH`, `NX` and `XX`.";
    "geodist" -4 [READONLY] [READ GEO SLOW] [at(1, RO | ACCESS)] [] Data(geo::geodist)
        => "3.2.0" "geo" "O(log N)" "Tells how far apart two members are." "key member1 member2 [unit: M | KM | FT | MI]";
    "geohash" -2 [READONLY] [READ GEO SLOW] [at(1, RO | ACCESS)] [] Data(geo::geohash)
        => "3.2.0" "geo" "O(log N) for each member asked for, with N members." "Tells where members are, as standard geohash texts."
        "key [member [member ...]]";
    "geopos" -2 [READONLY] [READ GEO SLOW] [at(1, RO | ACCESS)] [] Data(geo::geopos)
        => "3.2.0" "geo" "O(N) with N members asked for." "Tells the longitude and latitude of members." "key [member [member ...]]";
    "georadius" -6 [WRITE DENYOOM MOVABLE_KEYS] [WRITE GEO SLOW] [at(1, RO | ACCESS), keyword("STORE", 6, 0, 1, 0, OW | UPDATE), keyword("STOREDIST", 6, 0, 1, 0, OW | UPDATE)] [] Data(geo::georadius), geo::georadius_keys
        => "3.2.0" "geo" "O(N + log M) with N members in the square around the circle and M in all." "Searches a circle around a position, and replies or stores what is there."
        "key longitude=double latitude=double radius=double <unit: M | KM | FT | MI> [WITHCOORD] [WITHDIST] [WITHHASH] [count-block: <COUNT count> [ANY@6.2.0]] [order: ASC | DESC] [store: <storekey: STORE key> | <storedistkey: STOREDIST key>]"
        deprecated "6.2.0" "`GEOSEARCH` and `GEOSEARCHSTORE` with the `BYRADIUS` argument"
        changed "6.2.0" "`COUNT` takes `ANY`."
        changed "7.0.0" "Units may be in upper case.";
    "georadius_ro" -6 [READONLY] [READ GEO SLOW] [at(1, RO | ACCESS)] [] Data(geo::georadius_ro)
        => "3.2.10" "geo" "O(N + log M) with N members in the square around the circle and M in all." "Searches a circle around a position, without storing."
        "key longitude=double latitude=double radius=double <unit: M | KM | FT | MI> [WITHCOORD] [WITHDIST] [WITHHASH] [count-block: <COUNT count> [ANY@6.2.0]] [order: ASC | DESC]"
        deprecated "6.2.0" "`GEOSEARCH` with the `BYRADIUS` argument"
        changed "6.2.0" "`COUNT` takes `ANY`."
        changed "7.0.0" "Units may be in upper case.";
    "georadiusbymember" -5 [WRITE DENYOOM MOVABLE_KEYS] [WRITE GEO SLOW] [at(1, RO | ACCESS), keyword("STORE", 5, 0, 1, 0, OW | UPDATE), keyword("STOREDIST", 5, 0, 1, 0, OW | UPDATE)] [] Data(geo::georadiusbymember), geo::georadiusbymember_keys
        => "3.2.0" "geo" "O(N + log M) with N members in the square around the circle and M in all." "Searches a circle around a member, and replies or stores what is there."
        "key member radius=double <unit: M | KM | FT | MI> [WITHCOORD] [WITHDIST] [WITHHASH] [count-block: <COUNT count> [ANY]] [order: ASC | DESC] [store: <storekey: STORE key> | <storedistkey: STOREDIST key>]"
        deprecated "6.2.0" "`GEOSEARCH` and `GEOSEARCHSTORE` with the `BYRADIUS` and `FROMMEMBER` arguments"
        changed "6.2.0" "`COUNT` takes `ANY`."
        changed "7.0.0" "Units may be in upper case.";
    "georadiusbymember_ro" -5 [READONLY] [READ GEO SLOW] [at(1, RO | ACCESS)] [] Data(geo::georadiusbymember_ro)
        => "3.2.10" "geo" "O(N + log M) with N members in the square around the circle and M in all." "Searches a circle around a member, without storing."
        "key member radius=double <unit: M | KM | FT | MI> [WITHCOORD] [WITHDIST] [WITHHASH] [count-block: <COUNT count> [ANY]] [order: ASC | DESC]"
        deprecated "6.2.0" "`GEOSEARCH` with the `BYRADIUS` and `FROMMEMBER` arguments"
        changed "6.2.0" "`COUNT` takes `ANY`."
        changed "7.0.0" "Units may be in upper case.";
    "geosearch" -7 [READONLY] [READ GEO SLOW] [at(1, RO | ACCESS)] [] Data(geo::geosearch)
        => "6.2.0" "geo" "O(N + log M) with N members in the square around the shape and M in all." "Searches a circle, a box or a polygon."
        "key [from: FROMMEMBER member | FROMLONLAT longitude=double latitude=double] <by: <circle: <BYRADIUS radius=double> <unit: M | KM | FT | MI>> | <box: <BYBOX width=double> height=double <unit: M | KM | FT | MI>> | <polygon@9.0.0: <BYPOLYGON num-vertices=integer> <vertices: longitude=double latitude=double [longitude latitude ...]>>> [order: ASC | DESC] [count: <COUNT count> [ANY]] [WITHCOORD] [WITHDIST] [WITHHASH]"
        changed "7.0.0" "Units may be in upper case.";
    "geosearchstore" -8 [WRITE DENYOOM] [WRITE GEO SLOW] [at(1, OW | UPDATE), at(2, RO | ACCESS)] [] Data(geo::geosearchstore)
        => "6.2.0" "geo" "O(N + log M) with N members in the square around the shape and M in all." "Searches a circle, a box or a polygon, and stores what is there."
        "destination source [from: FROMMEMBER member | FROMLONLAT longitude=double latitude=double] <by: <circle: <BYRADIUS radius=double> <unit: M | KM | FT | MI>> | <box: <BYBOX width=double> height=double <unit: M | KM | FT | MI>> | <polygon@9.0.0: <BYPOLYGON num-vertices=integer> <vertices: longitude=double latitude=double [longitude latitude ...]>>> [order: ASC | DESC] [count: <COUNT count> [ANY]] [STOREDIST]"
        changed "7.0.0" "Units may be in upper case.";
};
