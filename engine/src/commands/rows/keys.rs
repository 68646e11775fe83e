//! Rows of the command table. Keys of any type, and their expiry.

use crate::data::{bless, expire, generic, object, scan};
use crate::executor::table::Handler::{Container, Data, Server};
use crate::executor::table::key::{
    ACCESS, DELETE, INCOMPLETE, INSERT, OTHER_DB, OW, RM, RO, RW, SENT, UPDATE,
};
use crate::executor::table::{Command, at, commands, keyword, span};
use crate::features::migrate;
use crate::features::persistence::commands as persistence;
use crate::snapshot::{dump, restore};

pub(super) static GENERIC: &[Command] = &commands! {
    "del" -2 [WRITE] [KEYSPACE WRITE SLOW] [span(1, -1, 1, RM | DELETE)] ["request_policy:multi_shard", "response_policy:agg_sum"] Data(generic::del)
        => "1.0.0" "generic" "O(N) with N keys, and O(M) for a collection of M elements among them." "Removes keys." "key [key ...]";
    "unlink" -2 [WRITE FAST] [KEYSPACE WRITE FAST] [span(1, -1, 1, RM | DELETE)] ["request_policy:multi_shard", "response_policy:agg_sum"] Data(generic::unlink)
        => "4.0.0" "generic" "O(1) for each key; memory is freed afterwards." "Removes keys and frees their memory later." "key [key ...]";
    "exists" -2 [READONLY FAST] [KEYSPACE READ FAST] [span(1, -1, 1, RO)] ["request_policy:multi_shard", "response_policy:agg_sum"] Data(generic::exists)
        => "1.0.0" "generic" "O(N) with N keys." "Counts how many of the given keys are there." "key [key ...]"
        changed "3.0.3" "Takes several keys.";
    "type" 2 [READONLY FAST] [KEYSPACE READ FAST] [at(1, RO)] [] Data(generic::kind)
        => "1.0.0" "generic" "O(1)" "Tells the type of a value." "key";
    "keys" 2 [READONLY ALL_SHARDS] [KEYSPACE READ SLOW DANGEROUS] [] ["request_policy:all_shards", "nondeterministic_output_order"] Data(scan::keys)
        => "1.0.0" "generic" "O(N) with N keys in the database." "Names all keys that match a pattern." "pattern";
    "scan" -2 [READONLY ALL_SHARDS] [KEYSPACE READ SLOW] [] ["nondeterministic_output", "request_policy:special", "response_policy:special"] Data(scan::scan)
        => "2.8.0" "generic" "O(1) a call, O(N) for a whole round over N keys." "Walks over the keys of the database, some at a time."
        "cursor [MATCH pattern] [COUNT count] [TYPE@6.0.0 type]"
        changed "6.0.0" "New option `TYPE`.";
    "randomkey" 1 [READONLY] [KEYSPACE READ SLOW] [] ["request_policy:all_shards", "response_policy:special", "nondeterministic_output"] Data(scan::randomkey)
        => "1.0.0" "generic" "O(1)" "Draws a key of the current database at random." "";
    "rename" 3 [WRITE] [KEYSPACE WRITE SLOW] [at(1, RW | ACCESS | DELETE), at(2, OW | UPDATE)] [] Data(generic::rename)
        => "1.0.0" "generic" "O(1)" "Gives a value another key, whatever was there." "key newkey";
    "renamenx" 3 [WRITE FAST] [KEYSPACE WRITE FAST] [at(1, RW | ACCESS | DELETE), at(2, OW | INSERT)] [] Data(generic::renamenx)
        => "1.0.0" "generic" "O(1)" "Gives a value another key if that one is free." "key newkey"
        changed "3.2.0" "Both names may be the same.";
    "copy" -3 [WRITE DENYOOM] [KEYSPACE WRITE SLOW] [at(1, RO | ACCESS | OTHER_DB), at(2, OW | UPDATE | OTHER_DB)] [DB_OPTION] Data(generic::copy)
        => "6.2.0" "generic" "O(N) with N elements in a collection, O(1) for a string." "Duplicates a value under another key."
        "source destination [DB destination-db] [REPLACE]";
    "move" -3 [WRITE FAST] [KEYSPACE WRITE FAST] [at(1, RW | ACCESS | UPDATE | OTHER_DB)] [] Data(generic::move_key)
        => "1.0.0" "generic" "O(1)" "Puts a key into another database." "key db [REPLACE]";
    "touch" -2 [READONLY FAST] [KEYSPACE READ FAST] [span(1, -1, 1, RO)] ["request_policy:multi_shard", "response_policy:agg_sum"] Data(generic::touch)
        => "3.2.1" "generic" "O(N) with N keys." "Marks keys as just used, and counts those that are there." "key [key ...]";
    "dbsize" 1 [READONLY FAST ALL_SHARDS] [KEYSPACE READ FAST] [] ["request_policy:all_shards", "response_policy:agg_sum"] Data(generic::dbsize)
        => "1.0.0" "server" "O(1)" "Counts the keys of the current database." "";
    "flushdb" -1 [WRITE ALL_SHARDS] [KEYSPACE WRITE SLOW DANGEROUS] [] ["request_policy:all_shards", "response_policy:all_succeeded" WRITES_DATABASE WRITES_ALL_KEYS] Data(generic::flushdb)
        => "1.0.0" "server" "O(N) with N keys in the database." "Empties the current database." "[flush-type: ASYNC@4.0.0 | SYNC@6.2.0]"
        changed "4.0.0" "New option `ASYNC`."
        changed "6.2.0" "New option `SYNC`.";
    "flushall" -1 [WRITE ALL_DBS ALL_SHARDS] [KEYSPACE WRITE SLOW DANGEROUS] [] ["request_policy:all_shards", "response_policy:all_succeeded" WRITES_DATABASE WRITES_ALL_KEYS] Server(persistence::flushall)
        => "1.0.0" "server" "O(N) with N keys in all databases." "Empties all databases." "[flush-type: ASYNC@4.0.0 | SYNC@6.2.0]"
        changed "4.0.0" "New option `ASYNC`."
        changed "6.2.0" "New option `SYNC`.";
    "swapdb" 3 [WRITE FAST] [KEYSPACE WRITE FAST DANGEROUS] [] [WRITES_DATABASE SWAPS_DATABASES] Data(generic::swapdb)
        => "4.0.0" "server" "O(N) with N clients that watch or wait for keys of either." "Exchanges the contents of two databases." "index1 index2";
    "object" -2 [] [SLOW] [] [] Container => OBJECT
        => "2.2.3" "generic" "O(1) or O(N), by subcommand." "Holds the commands about how values are kept." "";
    "bless" -2 [] [SLOW] [] [] Container => BLESS
        => "8.12.0" "generic" "O(1) or O(N), by subcommand." "Holds the commands about keys that are never evicted." "";
};

static BLESS: &[Command] = &commands! {
    "bless|clear" 4 [WRITE FAST] [WRITE FAST DANGEROUS] [at(2, RW | UPDATE)] [] Data(bless::clear)
        => "8.12.0" "generic" "O(1)" "Lets a key be evicted again." "key NO-EVICT";
    "bless|get" 3 [READONLY FAST] [KEYSPACE READ FAST] [at(2, RO)] [] Data(bless::get)
        => "8.12.0" "generic" "O(1)" "Tells whether a key is never evicted." "key";
    "bless|help" 2 [LOADING STALE] [KEYSPACE SLOW] [] [] Data(bless::help)
        => "8.12.0" "generic" "O(1)" "Lists the subcommands of BLESS." "";
    "bless|scan" -4 [READONLY] [KEYSPACE READ SLOW] [] ["nondeterministic_output", "request_policy:special", "response_policy:special"] Data(bless::scan)
        => "8.12.0" "generic" "O(N) with N keys returned." "Walks over this node's keys that are never evicted." "cursor NO-EVICT [COUNT count]";
    "bless|set" 4 [WRITE DENYOOM FAST] [WRITE FAST DANGEROUS] [at(2, RW | UPDATE)] [] Data(bless::set)
        => "8.12.0" "generic" "O(1)" "Keeps a key from being evicted." "key NO-EVICT";
};

static OBJECT: &[Command] = &commands! {
    "object|encoding" 3 [READONLY] [KEYSPACE READ SLOW] [at(2, RO)] ["nondeterministic_output"] Data(object::encoding)
        => "2.2.3" "generic" "O(1)" "Tells the form in which a value is kept." "key";
    "object|freq" 3 [READONLY] [KEYSPACE READ SLOW] [at(2, RO)] ["nondeterministic_output"] Data(object::freq)
        => "4.0.0" "generic" "O(1)" "Tells how often a key is used, as a logarithmic count." "key";
    "object|help" 2 [LOADING STALE] [KEYSPACE SLOW] [] [] Data(object::help)
        => "6.2.0" "generic" "O(1)" "Lists the subcommands of OBJECT." "";
    "object|idletime" 3 [READONLY] [KEYSPACE READ SLOW] [at(2, RO)] ["nondeterministic_output"] Data(object::idletime)
        => "2.2.3" "generic" "O(1)" "Tells for how many seconds a key was not used." "key";
    "object|refcount" 3 [READONLY] [KEYSPACE READ SLOW] [at(2, RO)] ["nondeterministic_output"] Data(object::refcount)
        => "2.2.3" "generic" "O(1)" "Counts the references to a value." "key";
};

pub(super) static DUMP: &[Command] = &commands! {
    "dump" 2 [READONLY] [KEYSPACE READ SLOW] [at(1, RO | ACCESS)] ["nondeterministic_output"] Data(dump::dump)
        => "2.6.0" "generic" "O(N*M) with N parts of M bytes on average." "Encodes a value so that RESTORE can bring it back elsewhere." "key";
    "restore" -4 [WRITE DENYOOM] [KEYSPACE WRITE SLOW DANGEROUS] [at(1, OW | UPDATE)] [] Data(restore::restore)
        => "2.6.0" "generic" "O(N*M) with N parts of M bytes on average; O(N*M*log(N)) for a sorted set." "Brings back a value that DUMP encoded."
        "key ttl serialized-value [REPLACE@3.0.0] [ABSTTL@5.0.0] [IDLETIME@5.0.0 seconds] [FREQ@5.0.0 frequency]"
        changed "3.0.0" "New option `REPLACE`."
        changed "5.0.0" "New option `ABSTTL`."
        changed "5.0.0" "New options `IDLETIME` and `FREQ`.";
    "migrate" -6 [WRITE MOVABLE_KEYS] [KEYSPACE WRITE SLOW DANGEROUS] [at(3, RW | ACCESS | DELETE | SENT), keyword("KEYS", -2, -1, 1, 0, RW | ACCESS | DELETE | INCOMPLETE | SENT)] ["nondeterministic_output" BOUND_TO_NODE] Server(migrate::migrate), migrate::keys
        => "2.6.0" "generic" "O(N) with N bytes that are sent; see DUMP and RESTORE." "Moves keys to another server, or copies them."
        r#"host port <key-selector: key | ""> destination-db timeout [COPY@3.0.0] [REPLACE@3.0.0] [authentication: <auth: AUTH@4.0.7 password> | <auth2: AUTH2@6.0.0 username password>] [keys: KEYS@3.0.6 key [key ...]]"#
        changed "3.0.0" "New options `COPY` and `REPLACE`."
        changed "3.0.6" "New option `KEYS`."
        changed "4.0.7" "New option `AUTH`."
        changed "6.0.0" "New option `AUTH2`.";
    "restore-asking" -4 [WRITE DENYOOM ASKING] [KEYSPACE WRITE SLOW DANGEROUS] [at(1, OW | UPDATE)] [BOUND_TO_NODE] Data(restore::restore)
        => "3.0.0" "server" "O(1) to make the key, and O(N M) for a value of N elements of size M; O(N M log N) for sorted sets." "As RESTORE, into a slot that is being imported; for servers among themselves."
        "key ttl=integer serialized-value=string [REPLACE@3.0.0] [ABSTTL@5.0.0] [IDLETIME@5.0.0 seconds=integer] [FREQ@5.0.0 frequency=integer]" flag "syscmd"
        changed "3.0.0" "New option `REPLACE`."
        changed "5.0.0" "New option `ABSTTL`."
        changed "5.0.0" "New options `IDLETIME` and `FREQ`.";
};

pub(super) static EXPIRE: &[Command] = &commands! {
    "expire" -3 [WRITE FAST] [KEYSPACE WRITE FAST] [at(1, RW | UPDATE)] [] Data(expire::expire)
        => "1.0.0" "generic" "O(1)" "Lets a key live for some seconds more." "key seconds [condition@7.0.0: NX | XX | GT | LT]"
        changed "7.0.0" "New options `NX`, `XX`, `GT` and `LT`.";
    "pexpire" -3 [WRITE FAST] [KEYSPACE WRITE FAST] [at(1, RW | UPDATE)] [] Data(expire::pexpire)
        => "2.6.0" "generic" "O(1)" "Lets a key live for some milliseconds more." "key milliseconds [condition@7.0.0: NX | XX | GT | LT]"
        changed "7.0.0" "New options `NX`, `XX`, `GT` and `LT`.";
    "expireat" -3 [WRITE FAST] [KEYSPACE WRITE FAST] [at(1, RW | UPDATE)] [] Data(expire::expireat)
        => "1.2.0" "generic" "O(1)" "Lets a key live until a Unix time in seconds." "key unix-time-seconds [condition@7.0.0: NX | XX | GT | LT]"
        changed "7.0.0" "New options `NX`, `XX`, `GT` and `LT`.";
    "pexpireat" -3 [WRITE FAST] [KEYSPACE WRITE FAST] [at(1, RW | UPDATE)] [] Data(expire::pexpireat)
        => "2.6.0" "generic" "O(1)" "Lets a key live until a Unix time in milliseconds."
        "key unix-time-milliseconds [condition@7.0.0: NX | XX | GT | LT]"
        changed "7.0.0" "New options `NX`, `XX`, `GT` and `LT`.";
    "ttl" 2 [READONLY FAST] [KEYSPACE READ FAST] [at(1, RO | ACCESS)] ["nondeterministic_output"] Data(expire::ttl)
        => "1.0.0" "generic" "O(1)" "Tells for how many seconds a key will live." "key"
        changed "2.8.0" "The reply is -2 if there is no key.";
    "pttl" 2 [READONLY FAST] [KEYSPACE READ FAST] [at(1, RO | ACCESS)] ["nondeterministic_output"] Data(expire::pttl)
        => "2.6.0" "generic" "O(1)" "Tells for how many milliseconds a key will live." "key"
        changed "2.8.0" "The reply is -2 if there is no key.";
    "expiretime" 2 [READONLY FAST] [KEYSPACE READ FAST] [at(1, RO | ACCESS)] [] Data(expire::expiretime)
        => "7.0.0" "generic" "O(1)" "Tells the Unix time in seconds until which a key lives." "key";
    "pexpiretime" 2 [READONLY FAST] [KEYSPACE READ FAST] [at(1, RO | ACCESS)] [] Data(expire::pexpiretime)
        => "7.0.0" "generic" "O(1)" "Tells the Unix time in milliseconds until which a key lives." "key";
    "persist" 2 [WRITE FAST] [KEYSPACE WRITE FAST] [at(1, RW | UPDATE)] [] Data(expire::persist)
        => "2.2.0" "generic" "O(1)" "Lets a key live for ever." "key";
};
