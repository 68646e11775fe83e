//! Rows of the command table. Strings, bitmaps and HyperLogLogs.

use crate::data::{bitmap, comparison, counter, hyperloglog, lcs, string};
use crate::executor::table::Handler::Data;
use crate::executor::table::key::{ACCESS, DELETE, INSERT, OW, RM, RO, RW, UPDATE, VARIABLE_FLAGS};
use crate::executor::table::{Command, at, commands, numbered_by, span};

pub(super) static STRING: &[Command] = &commands! {
    "get" 2 [READONLY FAST] [READ STRING FAST] [at(1, RO | ACCESS)] [] Data(string::get)
        => "1.0.0" "string" "O(1)" "Reads a string." "key";
    "set" -3 [WRITE DENYOOM] [WRITE STRING SLOW] [at(1, RW | ACCESS | UPDATE | VARIABLE_FLAGS)] [QUICK] Data(string::set)
        => "1.0.0" "string" "O(1)" "Writes a string, on conditions and for a time if asked to."
        "key value [condition@2.6.12: NX | XX | IFEQ@8.4.0 ifeq-value | IFNE@8.4.0 ifne-value | IFDEQ@8.4.0 ifdeq-digest=integer | IFDNE@8.4.0 ifdne-digest=integer] [GET@6.2.0] [expiration: EX@2.6.12 seconds | PX@2.6.12 milliseconds | EXAT@6.2.0 unix-time-seconds | PXAT@6.2.0 unix-time-milliseconds | KEEPTTL@6.0.0]"
        changed "2.6.12" "New options `EX`, `PX`, `NX` and `XX`."
        changed "6.0.0" "New option `KEEPTTL`."
        changed "6.2.0" "New options `GET`, `EXAT` and `PXAT`."
        changed "7.0.0" "`GET` may be used with `NX`.";
    "setnx" 3 [WRITE DENYOOM FAST] [WRITE STRING FAST] [at(1, OW | INSERT)] [] Data(string::setnx)
        => "1.0.0" "string" "O(1)" "Writes a string unless the key is there." "key value"
        deprecated "2.6.12" "`SET` with the `NX` argument";
    "setex" 4 [WRITE DENYOOM] [WRITE STRING SLOW] [at(1, OW | UPDATE)] [] Data(string::setex)
        => "2.0.0" "string" "O(1)" "Writes a string that lives for some seconds." "key seconds value"
        deprecated "2.6.12" "`SET` with the `EX` argument";
    "psetex" 4 [WRITE DENYOOM] [WRITE STRING SLOW] [at(1, OW | UPDATE)] [] Data(string::psetex)
        => "2.6.0" "string" "O(1)" "Writes a string that lives for some milliseconds." "key milliseconds value"
        deprecated "2.6.12" "`SET` with the `PX` argument";
    "getset" 3 [WRITE DENYOOM FAST] [WRITE STRING FAST] [at(1, RW | ACCESS | UPDATE)] [] Data(string::getset)
        => "1.0.0" "string" "O(1)" "Replaces a string and answers with the old one." "key value"
        deprecated "6.2.0" "`SET` with the `!GET` argument";
    "getdel" 2 [WRITE FAST] [WRITE STRING FAST] [at(1, RW | ACCESS | DELETE)] [] Data(string::getdel)
        => "6.2.0" "string" "O(1)" "Reads a string and removes it." "key";
    "getex" -2 [WRITE FAST] [WRITE STRING FAST] [at(1, RW | ACCESS | UPDATE)] [] Data(string::getex)
        => "6.2.0" "string" "O(1)" "Reads a string and changes how long it lives."
        "key [expiration: EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | PERSIST]";
    "mget" -2 [READONLY FAST] [READ STRING FAST] [span(1, -1, 1, RO | ACCESS)] ["request_policy:multi_shard"] Data(string::mget)
        => "1.0.0" "string" "O(N) with N keys." "Reads several strings at one moment." "key [key ...]";
    "mset" -3 [WRITE DENYOOM] [WRITE STRING SLOW] [span(1, -1, 2, OW | UPDATE)] ["request_policy:multi_shard", "response_policy:all_succeeded"] Data(string::mset)
        => "1.0.1" "string" "O(N) with N keys." "Writes several strings at one moment." "<data: key value> [data ...]";
    "msetnx" -3 [WRITE DENYOOM] [WRITE STRING SLOW] [span(1, -1, 2, OW | INSERT)] [] Data(string::msetnx)
        => "1.0.1" "string" "O(N) with N keys." "Writes several strings at one moment, unless one of the keys is there."
        "<data: key value> [data ...]";
    "append" 3 [WRITE DENYOOM FAST] [WRITE STRING FAST] [at(1, RW | INSERT)] [] Data(string::append)
        => "2.0.0" "string" "O(M) with M bytes appended, amortised over the growth of the value." "Adds bytes to the end of a string, which begins empty if the key is new."
        "key value";
    "strlen" 2 [READONLY FAST] [READ STRING FAST] [at(1, RO)] [] Data(string::strlen)
        => "2.2.0" "string" "O(1)" "Measures a string in bytes." "key";
    "incr" 2 [WRITE DENYOOM FAST] [WRITE STRING FAST] [at(1, RW | ACCESS | UPDATE)] [] Data(counter::incr)
        => "1.0.0" "string" "O(1)" "Adds one to a whole number, which begins as 0." "key";
    "decr" 2 [WRITE DENYOOM FAST] [WRITE STRING FAST] [at(1, RW | ACCESS | UPDATE)] [] Data(counter::decr)
        => "1.0.0" "string" "O(1)" "Takes one from a whole number, which begins as 0." "key";
    "incrby" 3 [WRITE DENYOOM FAST] [WRITE STRING FAST] [at(1, RW | ACCESS | UPDATE)] [] Data(counter::incrby)
        => "1.0.0" "string" "O(1)" "Adds to a whole number, which begins as 0." "key increment";
    "decrby" 3 [WRITE DENYOOM FAST] [WRITE STRING FAST] [at(1, RW | ACCESS | UPDATE)] [] Data(counter::decrby)
        => "1.0.0" "string" "O(1)" "Subtracts from a whole number, which begins as 0." "key decrement";
    "incrbyfloat" 3 [WRITE DENYOOM FAST] [WRITE STRING FAST] [at(1, RW | ACCESS | UPDATE)] [] Data(counter::incrbyfloat)
        => "2.6.0" "string" "O(1)" "Adds to a decimal number, which begins as 0." "key increment=double";
    "setrange" 4 [WRITE DENYOOM] [WRITE STRING SLOW] [at(1, RW | UPDATE)] [] Data(string::setrange)
        => "2.2.0" "string" "O(M) with M bytes written, besides the growth of the value." "Writes over part of a string, which grows with zeros if need be."
        "key offset value";
    "getrange" 4 [READONLY] [READ STRING SLOW] [at(1, RO | ACCESS)] [] Data(string::getrange)
        => "2.4.0" "string" "O(N) with N bytes returned." "Reads part of a string." "key start end";
    "substr" 4 [READONLY] [READ STRING SLOW] [at(1, RO | ACCESS)] [] Data(string::substr)
        => "1.0.0" "string" "O(N) with N bytes returned." "Reads part of a string." "key start end"
        deprecated "2.0.0" "`GETRANGE`";
    "lcs" -3 [READONLY] [READ STRING SLOW] [span(1, 1, 1, RO | ACCESS)] [] Data(lcs::lcs)
        => "7.0.0" "string" "O(N*M) with strings of N and M bytes." "Finds the longest common subsequence of two strings."
        "key1=key key2=key#0 [LEN] [IDX] [MINMATCHLEN min-match-len=integer] [WITHMATCHLEN]";
    "delifeq" 3 [WRITE FAST] [WRITE STRING FAST] [at(1, RM | ACCESS | DELETE)] [] Data(comparison::delifeq)
        => "9.0.0" "string" "O(1)" "Removes a string if it is equal to a value." "key value";
    "delex" -2 [WRITE FAST] [WRITE STRING FAST] [at(1, RW | ACCESS | DELETE | VARIABLE_FLAGS)] [] Data(comparison::delex)
        => "8.4.0" "string" "O(1), or O(N) with N bytes in the string for IFDEQ and IFDNE." "Removes a key if its value meets a condition."
        "key [condition: IFEQ ifeq-value | IFNE ifne-value | IFDEQ ifdeq-digest=integer | IFDNE ifdne-digest=integer]";
    "digest" 2 [READONLY FAST] [READ STRING FAST] [at(1, RO | ACCESS)] [] Data(comparison::digest)
        => "8.4.0" "string" "O(N) with N bytes in the string." "Computes the XXH3 hash of a string." "key";
    "increx" -2 [WRITE DENYOOM FAST] [WRITE STRING FAST] [at(1, RW | ACCESS | UPDATE)] [] Data(counter::increx)
        => "8.8.0" "string" "O(1)" "Adds to a number within bounds, and sets how long it lives."
        "key [condition: NX | XX] [increment: BYFLOAT float=double | BYINT integer=integer] [SATURATE] [LBOUND lowerbound=string] [UBOUND upperbound=string] [expiration: EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | PERSIST] [ENX]";
    "msetex" -4 [WRITE DENYOOM MOVABLE_KEYS] [WRITE STRING SLOW] [numbered_by(1, 2, OW | UPDATE)] ["request_policy:multi_shard", "response_policy:all_succeeded"] Data(string::msetex)
        => "8.4.0" "string" "O(N) with N keys." "Writes several strings at one moment, on conditions and for a time if asked to."
        "numkeys=integer key value [key value ...] [condition: NX | XX] [expiration: EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL]";
};

pub(super) static BITMAP: &[Command] = &commands! {
    "setbit" 4 [WRITE DENYOOM] [WRITE BITMAP SLOW] [at(1, RW | ACCESS | UPDATE)] [] Data(bitmap::setbit)
        => "2.2.0" "bitmap" "O(1)" "Writes one bit of a string, which grows with zeros if need be." "key offset value=integer";
    "getbit" 3 [READONLY FAST] [READ BITMAP FAST] [at(1, RO | ACCESS)] [] Data(bitmap::getbit)
        => "2.2.0" "bitmap" "O(1)" "Reads one bit of a string." "key offset";
    "bitcount" -2 [READONLY] [READ BITMAP SLOW] [at(1, RO | ACCESS)] [] Data(bitmap::bitcount)
        => "2.6.0" "bitmap" "O(N) with N bytes looked at." "Counts the bits of a string that are 1."
        "key [range: start [end-unit-block: end [unit@7.0.0: BYTE | BIT]]]"
        changed "7.0.0" "New options `BYTE` and `BIT`.";
    "bitpos" -3 [READONLY] [READ BITMAP SLOW] [at(1, RO | ACCESS)] [] Data(bitmap::bitpos)
        => "2.8.7" "bitmap" "O(N) with N bytes looked at." "Finds the first bit of a string that is 1, or 0."
        "key bit=integer [range: start [end-unit-block: end [unit@7.0.0: BYTE | BIT]]]"
        changed "7.0.0" "New options `BYTE` and `BIT`.";
    "bitop" -4 [WRITE DENYOOM] [WRITE BITMAP SLOW] [at(2, OW | UPDATE), span(3, -1, 1, RO | ACCESS)] [] Data(bitmap::bitop)
        => "2.6.0" "bitmap" "O(N) with N bytes in the longest string." "Combines strings bit by bit and keeps the result."
        "<operation: AND | OR | XOR | NOT | DIFF | DIFF1 | ANDOR | ONE> destkey=key key [key ...]";
    "bitfield" -2 [WRITE DENYOOM] [WRITE BITMAP SLOW] [at(1, RW | ACCESS | UPDATE | VARIABLE_FLAGS)] [] Data(bitmap::bitfield)
        => "3.2.0" "bitmap" "O(1) for each operation." "Reads and writes integers of any width inside a string."
        "key [<operation: <get-block: GET encoding offset> | <write: [OVERFLOW <overflow-block: WRAP | SAT | FAIL>] <write-operation: <set-block: SET encoding offset value=integer> | <incrby-block: INCRBY encoding offset increment>>>> [operation ...]]";
    "bitfield_ro" -2 [READONLY FAST] [READ BITMAP FAST] [at(1, RO | ACCESS)] [] Data(bitmap::bitfield_ro)
        => "6.0.0" "bitmap" "O(1) for each operation." "Reads integers of any width inside a string."
        "key [get-block: GET encoding offset [GET encoding offset ...]]";
};

pub(super) static HYPERLOGLOG: &[Command] = &commands! {
    "pfadd" -2 [WRITE DENYOOM FAST] [WRITE HYPERLOGLOG FAST] [at(1, RW | INSERT)] [] Data(hyperloglog::pfadd)
        => "2.8.9" "hyperloglog" "O(1) for each element." "Shows elements to a HyperLogLog." "key [element [element ...]]";
    "pfcount" -2 [READONLY MAY_REPLICATE] [READ HYPERLOGLOG SLOW] [span(1, -1, 1, RW | ACCESS)] [] Data(hyperloglog::pfcount)
        => "2.8.9" "hyperloglog" "O(1) for one key, O(N) for N keys, each of them much dearer." "Estimates how many different elements HyperLogLogs were shown."
        "key [key ...]";
    "pfmerge" -2 [WRITE DENYOOM] [WRITE HYPERLOGLOG SLOW] [at(1, RW | ACCESS | INSERT), span(2, -1, 1, RO | ACCESS)] [] Data(hyperloglog::pfmerge)
        => "2.8.9" "hyperloglog" "O(N) with N HyperLogLogs, each of them dear." "Unites HyperLogLogs into one."
        "destkey=key [sourcekey=key [sourcekey=key ...]]";
    "pfdebug" 3 [WRITE DENYOOM ADMIN] [WRITE HYPERLOGLOG ADMIN SLOW DANGEROUS] [at(2, RW | ACCESS)] [] Data(hyperloglog::pfdebug)
        => "2.8.9" "hyperloglog" "" "Shows the inside of a HyperLogLog." "subcommand key" flag "syscmd";
    "pfselftest" 1 [ADMIN] [HYPERLOGLOG ADMIN SLOW DANGEROUS] [] [] Data(hyperloglog::pfselftest)
        => "2.8.9" "hyperloglog" "" "Tests the implementation of HyperLogLogs." "" flag "syscmd";
};
