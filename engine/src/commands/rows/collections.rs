//! Rows of the command table. Hashes, sets and lists.

use crate::commands::himport;
use crate::data::{
    field_expiry, hash, list, list_blocking, list_move, list_pop, list_search, member_expiry, set,
    set_algebra, sort,
};
use crate::executor::table::Handler::{Container, Data, Server};
use crate::executor::table::key::{ACCESS, DELETE, INSERT, OW, RO, RW, UPDATE};
use crate::executor::table::{Command, at, commands, hidden, numbered, span, unknown};

pub(super) static HASH: &[Command] = &commands! {
    "hset" -4 [WRITE DENYOOM FAST] [WRITE HASH FAST] [at(1, RW | UPDATE)] [] Data(hash::hset)
        => "2.0.0" "hash" "O(N) with N fields given." "Writes fields of a hash, which is made if need be." "key <data: field value> [data ...]"
        changed "4.0.0" "Takes several fields with their values.";
    "hget" 3 [READONLY FAST] [READ HASH FAST] [at(1, RO | ACCESS)] [] Data(hash::hget)
        => "2.0.0" "hash" "O(1)" "Reads a field of a hash." "key field";
    "hmget" -3 [READONLY FAST] [READ HASH FAST] [at(1, RO | ACCESS)] [] Data(hash::hmget)
        => "2.0.0" "hash" "O(N) with N fields asked for." "Reads several fields of a hash." "key field [field ...]";
    "hmset" -4 [WRITE DENYOOM FAST] [WRITE HASH FAST] [at(1, RW | UPDATE)] [] Data(hash::hmset)
        => "2.0.0" "hash" "O(N) with N fields given." "Writes several fields of a hash." "key <data: field value> [data ...]"
        deprecated "4.0.0" "`HSET` with multiple field-value pairs";
    "hdel" -3 [WRITE FAST] [WRITE HASH FAST] [at(1, RW | DELETE)] [] Data(hash::hdel)
        => "2.0.0" "hash" "O(N) with N fields to remove." "Removes fields from a hash, and the hash with its last field." "key field [field ...]"
        changed "2.4.0" "Takes several fields.";
    "hgetall" 2 [READONLY] [READ HASH SLOW] [at(1, RO | ACCESS)] ["nondeterministic_output_order"] Data(hash::hgetall)
        => "2.0.0" "hash" "O(N) with N fields." "Reads a whole hash." "key";
    "hkeys" 2 [READONLY] [READ HASH SLOW] [at(1, RO | ACCESS)] ["nondeterministic_output_order"] Data(hash::hkeys)
        => "2.0.0" "hash" "O(N) with N fields." "Names the fields of a hash." "key";
    "hvals" 2 [READONLY] [READ HASH SLOW] [at(1, RO | ACCESS)] ["nondeterministic_output_order"] Data(hash::hvals)
        => "2.0.0" "hash" "O(N) with N fields." "Reads the values of a hash without their names." "key";
    "hlen" 2 [READONLY FAST] [READ HASH FAST] [at(1, RO)] [] Data(hash::hlen)
        => "2.0.0" "hash" "O(1)" "Counts the fields of a hash." "key";
    "hexists" 3 [READONLY FAST] [READ HASH FAST] [at(1, RO)] [] Data(hash::hexists)
        => "2.0.0" "hash" "O(1)" "Tells whether a hash has a field." "key field";
    "hincrby" 4 [WRITE DENYOOM FAST] [WRITE HASH FAST] [at(1, RW | ACCESS | UPDATE)] [] Data(hash::hincrby)
        => "2.0.0" "hash" "O(1)" "Adds to a whole number in a field, which begins as 0." "key field increment";
    "hincrbyfloat" 4 [WRITE DENYOOM FAST] [WRITE HASH FAST] [at(1, RW | ACCESS | UPDATE)] [] Data(hash::hincrbyfloat)
        => "2.6.0" "hash" "O(1)" "Adds to a decimal number in a field, which begins as 0." "key field increment=double";
    "hsetnx" 4 [WRITE DENYOOM FAST] [WRITE HASH FAST] [at(1, RW | INSERT)] [] Data(hash::hsetnx)
        => "2.0.0" "hash" "O(1)" "Writes a field of a hash unless it is there." "key field value";
    "hstrlen" 3 [READONLY FAST] [READ HASH FAST] [at(1, RO)] [] Data(hash::hstrlen)
        => "3.2.0" "hash" "O(1)" "Measures the value of a field in bytes." "key field";
    "hrandfield" -2 [READONLY] [READ HASH SLOW] [at(1, RO | ACCESS)] ["nondeterministic_output"] Data(hash::hrandfield)
        => "6.2.0" "hash" "O(N) with N fields returned." "Draws fields of a hash at random." "key [options: count [WITHVALUES]]";
    "hscan" -3 [READONLY] [READ HASH SLOW] [at(1, RO | ACCESS)] ["nondeterministic_output"] Data(hash::hscan)
        => "2.8.0" "hash" "O(1) a call, O(N) for a whole round over N fields." "Walks over the fields of a hash, some at a time."
        "key cursor [MATCH pattern] [COUNT count] [NOVALUES]";
    "hexpire" -6 [WRITE FAST] [WRITE HASH FAST] [at(1, RW | UPDATE)] [] Data(field_expiry::hexpire)
        => "7.4.0" "hash" "O(N) with N fields given." "Lets fields of a hash live for some seconds more."
        "key seconds [condition: NX | XX | GT | LT] <fields: FIELDS numfields=integer field [field ...]>";
    "hpexpire" -6 [WRITE FAST] [WRITE HASH FAST] [at(1, RW | UPDATE)] [] Data(field_expiry::hpexpire)
        => "7.4.0" "hash" "O(N) with N fields given." "Lets fields of a hash live for some milliseconds more."
        "key milliseconds [condition: NX | XX | GT | LT] <fields: FIELDS numfields=integer field [field ...]>";
    "hexpireat" -6 [WRITE FAST] [WRITE HASH FAST] [at(1, RW | UPDATE)] [] Data(field_expiry::hexpireat)
        => "7.4.0" "hash" "O(N) with N fields given." "Lets fields of a hash live until a Unix time in seconds."
        "key unix-time-seconds [condition: NX | XX | GT | LT] <fields: FIELDS numfields=integer field [field ...]>";
    "hpexpireat" -6 [WRITE FAST] [WRITE HASH FAST] [at(1, RW | UPDATE)] [] Data(field_expiry::hpexpireat)
        => "7.4.0" "hash" "O(N) with N fields given." "Lets fields of a hash live until a Unix time in milliseconds."
        "key unix-time-milliseconds [condition: NX | XX | GT | LT] <fields: FIELDS numfields=integer field [field ...]>";
    "httl" -5 [READONLY FAST] [READ HASH FAST] [at(1, RO | ACCESS)] ["nondeterministic_output"] Data(field_expiry::httl)
        => "7.4.0" "hash" "O(N) with N fields asked for." "Tells for how many seconds fields of a hash will live."
        "key <fields: FIELDS numfields=integer field [field ...]>";
    "hpttl" -5 [READONLY FAST] [READ HASH FAST] [at(1, RO | ACCESS)] ["nondeterministic_output"] Data(field_expiry::hpttl)
        => "7.4.0" "hash" "O(N) with N fields asked for." "Tells for how many milliseconds fields of a hash will live."
        "key <fields: FIELDS numfields=integer field [field ...]>";
    "hexpiretime" -5 [READONLY FAST] [READ HASH FAST] [at(1, RO | ACCESS)] [] Data(field_expiry::hexpiretime)
        => "7.4.0" "hash" "O(N) with N fields asked for." "Tells the Unix time in seconds until which fields of a hash live."
        "key <fields: FIELDS numfields=integer field [field ...]>";
    "hpexpiretime" -5 [READONLY FAST] [READ HASH FAST] [at(1, RO | ACCESS)] [] Data(field_expiry::hpexpiretime)
        => "7.4.0" "hash" "O(N) with N fields asked for." "Tells the Unix time in milliseconds until which fields of a hash live."
        "key <fields: FIELDS numfields=integer field [field ...]>";
    "hpersist" -5 [WRITE FAST] [WRITE HASH FAST] [at(1, RW | UPDATE)] [] Data(field_expiry::hpersist)
        => "7.4.0" "hash" "O(N) with N fields given." "Lets fields of a hash live for ever."
        "key <fields: FIELDS numfields=integer field [field ...]>";
    "hgetdel" -5 [WRITE FAST] [WRITE HASH FAST] [at(1, RW | ACCESS | DELETE)] [] Data(field_expiry::hgetdel)
        => "8.0.0" "hash" "O(N) with N fields given." "Reads fields of a hash and removes them."
        "key <fields: FIELDS numfields=integer field [field ...]>";
    "hgetex" -5 [WRITE FAST] [WRITE HASH FAST] [at(1, RW | ACCESS | UPDATE)] [] Data(field_expiry::hgetex)
        => "8.0.0" "hash" "O(N) with N fields given." "Reads fields of a hash and changes how long they live."
        "key [expiration: EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | PERSIST] <fields: FIELDS numfields=integer field [field ...]>";
    "hsetex" -6 [WRITE DENYOOM FAST] [WRITE HASH FAST] [at(1, RW | UPDATE)] [] Data(field_expiry::hsetex)
        => "8.0.0" "hash" "O(N) with N fields given." "Writes fields of a hash, on conditions and for a time if asked to."
        "key [key-condition: NX | XX] [condition: FNX | FXX] [expiration: EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL] <fields: FIELDS numfields=integer <data: field value> [data ...]>";
    "himport" -2 [] [HASH SLOW] [] [] Container => HIMPORT
        => "8.10.0" "hash" "O(N) with N fields." "Holds the commands that write many hashes with the same fields." "";
};

static HIMPORT: &[Command] = &commands! {
    "himport|discard" 3 [] [HASH SLOW] [] ["request_policy:all_shards" CHANGES_SESSION] Server(himport::discard)
        => "8.10.0" "hash" "O(N) with N fields." "Forgets a list of fields." "fieldset=string";
    "himport|discardall" 2 [] [HASH SLOW] [] ["request_policy:all_shards" CHANGES_SESSION] Server(himport::discard_all)
        => "8.10.0" "hash" "O(N) with N fields in all lists." "Forgets the connection's lists of fields." "";
    "himport|help" 2 [LOADING STALE] [HASH SLOW] [] [] Server(himport::help)
        => "8.10.0" "hash" "O(1)" "Lists the subcommands of HIMPORT." "";
    "himport|prepare" -4 [DENYOOM] [HASH SLOW] [] ["request_policy:all_shards" CHANGES_SESSION] Server(himport::prepare)
        => "8.10.0" "hash" "O(N log N) with N fields." "Names a list of fields, for this connection." "fieldset=string field [field ...]";
    "himport|set" -5 [WRITE DENYOOM] [WRITE HASH SLOW] [at(2, OW | UPDATE)] [BOUND_TO_NODE] Server(himport::set)
        => "8.10.0" "hash" "O(N) with N fields." "Replaces a hash by values for a prepared list of fields." "key fieldset=string value [value ...]";
};

pub(super) static SET: &[Command] = &commands! {
    "sadd" -3 [WRITE DENYOOM FAST] [WRITE SET FAST] [at(1, RW | INSERT)] [] Data(set::sadd)
        => "1.0.0" "set" "O(N) with N members given." "Adds members to a set, which is made if need be." "key member [member ...]"
        changed "2.4.0" "Takes several members.";
    "srem" -3 [WRITE FAST] [WRITE SET FAST] [at(1, RW | DELETE)] [] Data(set::srem)
        => "1.0.0" "set" "O(N) with N members given." "Removes members from a set, and the set with its last member." "key member [member ...]"
        changed "2.4.0" "Takes several members.";
    "scard" 2 [READONLY FAST] [READ SET FAST] [at(1, RO)] [] Data(set::scard)
        => "1.0.0" "set" "O(1)" "Counts the members of a set." "key";
    "sismember" -3 [READONLY FAST] [READ SET FAST] [at(1, RO)] [] Data(set::sismember)
        => "1.0.0" "set" "O(1)" "Tells whether a set has a member." "key member [XX]";
    "smismember" -3 [READONLY FAST] [READ SET FAST] [at(1, RO | ACCESS)] [] Data(set::smismember)
        => "6.2.0" "set" "O(N) with N members asked for." "Tells for each of several members whether a set has it." "key member [member ...]";
    "smembers" 2 [READONLY] [READ SET SLOW] [at(1, RO | ACCESS)] ["nondeterministic_output_order"] Data(set::smembers)
        => "1.0.0" "set" "O(N) with N members." "Lists the members of a set." "key";
    "smove" 4 [WRITE FAST] [WRITE SET FAST] [at(1, RW | ACCESS | DELETE), at(2, RW | INSERT)] [] Data(set::smove)
        => "1.0.0" "set" "O(1)" "Takes a member from one set to another." "source destination member";
    "spop" -2 [WRITE FAST] [WRITE SET FAST] [at(1, RW | ACCESS | DELETE)] ["nondeterministic_output"] Data(set::spop)
        => "1.0.0" "set" "O(N) with N members taken." "Takes members out of a set at random." "key [count@3.2.0]"
        changed "3.2.0" "Takes a count.";
    "srandmember" -2 [READONLY] [READ SET SLOW] [at(1, RO | ACCESS)] ["nondeterministic_output"] Data(set::srandmember)
        => "1.0.0" "set" "O(N) with N members returned." "Draws members of a set at random." "key [count@2.6.0]"
        changed "2.6.0" "Takes a count.";
    "sscan" -3 [READONLY] [READ SET SLOW] [at(1, RO | ACCESS)] ["nondeterministic_output"] Data(set::sscan)
        => "2.8.0" "set" "O(1) a call, O(N) for a whole round over N members." "Walks over the members of a set, some at a time."
        "key cursor [MATCH pattern] [COUNT count]";
    "sexpire" -6 [WRITE FAST] [WRITE SET FAST] [at(1, RW | UPDATE)] [] Data(member_expiry::sexpire)
        => "8.12.0" "set" "O(N) with N members given." "Lets members of a set live for some seconds more."
        "key seconds [condition: NX | XX | GT | LT] <members: MEMBERS nummembers=integer member [member ...]>";
    "spexpire" -6 [WRITE FAST] [WRITE SET FAST] [at(1, RW | UPDATE)] [] Data(member_expiry::spexpire)
        => "8.12.0" "set" "O(N) with N members given." "Lets members of a set live for some milliseconds more."
        "key milliseconds [condition: NX | XX | GT | LT] <members: MEMBERS nummembers=integer member [member ...]>";
    "sexpireat" -6 [WRITE FAST] [WRITE SET FAST] [at(1, RW | UPDATE)] [] Data(member_expiry::sexpireat)
        => "8.12.0" "set" "O(N) with N members given." "Lets members of a set live until a Unix time in seconds."
        "key unix-time-seconds [condition: NX | XX | GT | LT] <members: MEMBERS nummembers=integer member [member ...]>";
    "spexpireat" -6 [WRITE FAST] [WRITE SET FAST] [at(1, RW | UPDATE)] [] Data(member_expiry::spexpireat)
        => "8.12.0" "set" "O(N) with N members given." "Lets members of a set live until a Unix time in milliseconds."
        "key unix-time-milliseconds [condition: NX | XX | GT | LT] <members: MEMBERS nummembers=integer member [member ...]>";
    "sttl" -5 [READONLY FAST] [READ SET FAST] [at(1, RO | ACCESS)] ["nondeterministic_output"] Data(member_expiry::sttl)
        => "8.12.0" "set" "O(N) with N members given." "Tells how many seconds members of a set have left."
        "key <members: MEMBERS nummembers=integer member [member ...]>";
    "spttl" -5 [READONLY FAST] [READ SET FAST] [at(1, RO | ACCESS)] ["nondeterministic_output"] Data(member_expiry::spttl)
        => "8.12.0" "set" "O(N) with N members given." "Tells how many milliseconds members of a set have left."
        "key <members: MEMBERS nummembers=integer member [member ...]>";
    "sexpiretime" -5 [READONLY FAST] [READ SET FAST] [at(1, RO | ACCESS)] [] Data(member_expiry::sexpiretime)
        => "8.12.0" "set" "O(N) with N members given." "Tells when members of a set expire, in Unix seconds."
        "key <members: MEMBERS nummembers=integer member [member ...]>";
    "spexpiretime" -5 [READONLY FAST] [READ SET FAST] [at(1, RO | ACCESS)] [] Data(member_expiry::spexpiretime)
        => "8.12.0" "set" "O(N) with N members given." "Tells when members of a set expire, in Unix milliseconds."
        "key <members: MEMBERS nummembers=integer member [member ...]>";
    "spersist" -5 [WRITE FAST] [WRITE SET FAST] [at(1, RW | UPDATE)] [] Data(member_expiry::spersist)
        => "8.12.0" "set" "O(N) with N members given." "Lets members of a set live for ever."
        "key <members: MEMBERS nummembers=integer member [member ...]>";
    "saddex" -5 [WRITE DENYOOM FAST] [WRITE SET FAST] [at(1, RW | UPDATE)] [] Data(member_expiry::saddex)
        => "8.12.0" "set" "O(N) with N members given." "Adds members to a set, on conditions and for a time if asked to."
        "key [condition: MNX | MXX] [expiration: EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL] <members: MEMBERS nummembers=integer member [member ...]>";
    "sinter" -2 [READONLY] [READ SET SLOW] [span(1, -1, 1, RO | ACCESS)] ["nondeterministic_output_order"] Data(set_algebra::sinter)
        => "1.0.0" "set" "O(N*M) with N members in the smallest of M sets." "Lists what several sets have in common." "key [key ...]";
    "sintercard" -3 [READONLY MOVABLE_KEYS] [READ SET SLOW] [numbered(1, RO | ACCESS)] [] Data(set_algebra::sintercard)
        => "7.0.0" "set" "O(N*M) with N members in the smallest of M sets." "Counts what several sets have in common."
        "numkeys=integer key [key ...] [LIMIT limit=integer]";
    "sunioncard" -3 [READONLY MOVABLE_KEYS] [READ SET SLOW] [numbered(1, RO | ACCESS)] [] Data(set_algebra::sunioncard)
        => "8.10.0" "set" "O(N) with N members in all sets." "Counts what is in any of several sets."
        "numkeys=integer key [key ...] [APPROX] [LIMIT limit=integer]";
    "sdiffcard" -3 [READONLY MOVABLE_KEYS] [READ SET SLOW] [numbered(1, RO | ACCESS)] [] Data(set_algebra::sdiffcard)
        => "8.10.0" "set" "O(N) with N members in all sets." "Counts what is in the first of several sets only."
        "numkeys=integer key [key ...] [LIMIT limit=integer]";
    "sinterstore" -3 [WRITE DENYOOM] [WRITE SET SLOW] [at(1, OW | UPDATE), span(2, -1, 1, RO | ACCESS)] [] Data(set_algebra::sinterstore)
        => "1.0.0" "set" "O(N*M) with N members in the smallest of M sets." "Keeps what several sets have in common." "destination key [key ...]";
    "sunion" -2 [READONLY] [READ SET SLOW] [span(1, -1, 1, RO | ACCESS)] ["nondeterministic_output_order"] Data(set_algebra::sunion)
        => "1.0.0" "set" "O(N) with N members in all sets." "Lists what is in any of several sets." "key [key ...]";
    "sunionstore" -3 [WRITE DENYOOM] [WRITE SET SLOW] [at(1, OW | UPDATE), span(2, -1, 1, RO | ACCESS)] [] Data(set_algebra::sunionstore)
        => "1.0.0" "set" "O(N) with N members in all sets." "Keeps what is in any of several sets." "destination key [key ...]";
    "sdiff" -2 [READONLY] [READ SET SLOW] [span(1, -1, 1, RO | ACCESS)] ["nondeterministic_output_order"] Data(set_algebra::sdiff)
        => "1.0.0" "set" "O(N) with N members in all sets." "Lists what is in the first of several sets only." "key [key ...]";
    "sdiffstore" -3 [WRITE DENYOOM] [WRITE SET SLOW] [at(1, OW | UPDATE), span(2, -1, 1, RO | ACCESS)] [] Data(set_algebra::sdiffstore)
        => "1.0.0" "set" "O(N) with N members in all sets." "Keeps what is in the first of several sets only." "destination key [key ...]";
};

pub(super) static LIST: &[Command] = &commands! {
    "lpush" -3 [WRITE DENYOOM FAST] [WRITE LIST FAST] [at(1, RW | INSERT)] [] Data(list::lpush)
        => "1.0.0" "list" "O(N) with N elements given." "Puts elements at the head of a list, which begins empty if the key is new."
        "key element [element ...]"
        changed "2.4.0" "Takes several elements.";
    "rpush" -3 [WRITE DENYOOM FAST] [WRITE LIST FAST] [at(1, RW | INSERT)] [] Data(list::rpush)
        => "1.0.0" "list" "O(N) with N elements given." "Puts elements at the tail of a list, which begins empty if the key is new."
        "key element [element ...]"
        changed "2.4.0" "Takes several elements.";
    "lpushx" -3 [WRITE DENYOOM FAST] [WRITE LIST FAST] [at(1, RW | INSERT)] [] Data(list::lpushx)
        => "2.2.0" "list" "O(N) with N elements given." "Puts elements at the head of a list that is there already." "key element [element ...]"
        changed "4.0.0" "Takes several elements.";
    "rpushx" -3 [WRITE DENYOOM FAST] [WRITE LIST FAST] [at(1, RW | INSERT)] [] Data(list::rpushx)
        => "2.2.0" "list" "O(N) with N elements given." "Puts elements at the tail of a list that is there already." "key element [element ...]"
        changed "4.0.0" "Takes several elements.";
    "lpop" -2 [WRITE FAST] [WRITE LIST FAST] [at(1, RW | ACCESS | DELETE)] [] Data(list_pop::lpop)
        => "1.0.0" "list" "O(N) with N elements taken." "Takes elements from the head of a list." "key [count@6.2.0]"
        changed "6.2.0" "Takes a count.";
    "rpop" -2 [WRITE FAST] [WRITE LIST FAST] [at(1, RW | ACCESS | DELETE)] [] Data(list_pop::rpop)
        => "1.0.0" "list" "O(N) with N elements taken." "Takes elements from the tail of a list." "key [count@6.2.0]"
        changed "6.2.0" "Takes a count.";
    "llen" 2 [READONLY FAST] [READ LIST FAST] [at(1, RO)] [] Data(list::llen)
        => "1.0.0" "list" "O(1)" "Counts the elements of a list." "key";
    "lindex" 3 [READONLY] [READ LIST SLOW] [at(1, RO | ACCESS)] [] Data(list::lindex)
        => "1.0.0" "list" "O(log N) with N nodes of the list." "Shows the element at a position of a list." "key index";
    "linsert" 5 [WRITE DENYOOM] [WRITE LIST SLOW] [at(1, RW | INSERT)] [] Data(list_search::linsert)
        => "2.2.0" "list" "O(N) with N elements before the pivot." "Puts an element before or after another."
        "key <where: BEFORE | AFTER> pivot element";
    "lset" 4 [WRITE DENYOOM] [WRITE LIST SLOW] [at(1, RW | UPDATE)] [] Data(list::lset)
        => "1.0.0" "list" "O(log N) with N nodes of the list." "Replaces the element at a position of a list." "key index element";
    "lrange" 4 [READONLY] [READ LIST SLOW] [at(1, RO | ACCESS)] [] Data(list::lrange)
        => "1.0.0" "list" "O(log S+N) with S nodes of the list and N elements shown." "Shows some of the elements of a list, in order."
        "key start stop=integer";
    "ltrim" 4 [WRITE] [WRITE LIST SLOW] [at(1, RW | DELETE)] [] Data(list::ltrim)
        => "1.0.0" "list" "O(N) with N elements removed." "Keeps some of the elements of a list, and removes those at both ends."
        "key start stop=integer";
    "lrem" 4 [WRITE] [WRITE LIST SLOW] [at(1, RW | DELETE)] [] Data(list_search::lrem)
        => "1.0.0" "list" "O(N) with N elements of the list." "Removes elements that are equal to a given one." "key count element";
    "lpos" -3 [READONLY] [READ LIST SLOW] [at(1, RO | ACCESS)] [] Data(list_search::lpos)
        => "6.0.6" "list" "O(N) with N elements looked at." "Finds where an element stands in a list."
        "key element [RANK rank=integer] [COUNT num-matches=integer] [MAXLEN len=integer]";
    "lmove" 5 [WRITE DENYOOM] [WRITE LIST SLOW] [at(1, RW | ACCESS | DELETE), at(2, RW | INSERT)] [] Data(list_move::lmove)
        => "6.2.0" "list" "O(1)" "Moves an element from one list to another." "source destination <wherefrom: LEFT | RIGHT> <whereto: LEFT | RIGHT>";
    "lmovem" -5 [WRITE DENYOOM] [WRITE LIST SLOW] [at(1, RW | ACCESS | DELETE), at(2, RW | INSERT)] [] Data(list_move::lmovem)
        => "8.10.0" "list" "O(N) with N elements moved." "Moves elements from one list to another."
        "source destination <wherefrom: LEFT | RIGHT> <whereto: LEFT | RIGHT> [how-many: <selector: COUNT count=integer | EXACTLY exactly=integer> <ordering: OBO | BULK>]";
    "rpoplpush" 3 [WRITE DENYOOM] [WRITE LIST SLOW] [at(1, RW | ACCESS | DELETE), at(2, RW | INSERT)] [] Data(list_move::rpoplpush)
        => "1.2.0" "list" "O(1)" "Moves the tail of a list to the head of another." "source destination"
        deprecated "6.2.0" "`LMOVE` with the `RIGHT` and `LEFT` arguments";
    "lmpop" -4 [WRITE MOVABLE_KEYS] [WRITE LIST SLOW] [numbered(1, RW | ACCESS | DELETE)] [] Data(list_pop::lmpop)
        => "7.0.0" "list" "O(N+M) with N keys and M elements taken." "Takes elements from the first list that has some."
        "numkeys=integer key [key ...] <where: LEFT | RIGHT> [COUNT count]";
    "blpop" -3 [WRITE BLOCKING] [WRITE LIST SLOW BLOCKING] [span(1, -2, 1, RW | ACCESS | DELETE)] [] Data(list_blocking::blpop)
        => "2.0.0" "list" "O(N) with N keys." "Takes the head of the first list that has one, waiting if none has." "key [key ...] timeout=double"
        changed "6.0.0" "`timeout` may have a fraction.";
    "brpop" -3 [WRITE BLOCKING] [WRITE LIST SLOW BLOCKING] [span(1, -2, 1, RW | ACCESS | DELETE)] [] Data(list_blocking::brpop)
        => "2.0.0" "list" "O(N) with N keys." "Takes the tail of the first list that has one, waiting if none has." "key [key ...] timeout=double"
        changed "6.0.0" "`timeout` may have a fraction.";
    "blmove" 6 [WRITE DENYOOM BLOCKING] [WRITE LIST SLOW BLOCKING] [at(1, RW | ACCESS | DELETE), at(2, RW | INSERT)] [] Data(list_blocking::blmove)
        => "6.2.0" "list" "O(1)" "Moves an element from one list to another, waiting for one if there is none."
        "source destination <wherefrom: LEFT | RIGHT> <whereto: LEFT | RIGHT> timeout=double";
    "brpoplpush" 4 [WRITE DENYOOM BLOCKING] [WRITE LIST SLOW BLOCKING] [at(1, RW | ACCESS | DELETE), at(2, RW | INSERT)] [] Data(list_blocking::brpoplpush)
        => "2.2.0" "list" "O(1)" "Moves the tail of a list to the head of another, waiting for one if there is none."
        "source destination timeout=double"
        deprecated "6.2.0" "`BLMOVE` with the `RIGHT` and `LEFT` arguments"
        changed "6.0.0" "`timeout` may have a fraction.";
    "blmovem" -6 [WRITE DENYOOM BLOCKING] [WRITE LIST SLOW BLOCKING] [at(1, RW | ACCESS | DELETE), at(2, RW | INSERT)] [] Data(list_blocking::blmovem)
        => "8.10.0" "list" "O(N) with N elements moved." "Moves elements from one list to another, waiting until there are enough."
        "source destination <wherefrom: LEFT | RIGHT> <whereto: LEFT | RIGHT> timeout=double [how-many: <selector: COUNT count=integer | EXACTLY exactly=integer> <ordering: OBO | BULK>]";
    "blmpop" -5 [WRITE BLOCKING MOVABLE_KEYS] [WRITE LIST SLOW BLOCKING] [numbered(2, RW | ACCESS | DELETE)] [] Data(list_blocking::blmpop)
        => "7.0.0" "list" "O(N+M) with N keys and M elements taken." "Takes elements from the first list that has some, waiting for one if none has."
        "timeout=double numkeys=integer key [key ...] <where: LEFT | RIGHT> [COUNT count]";
    "sort" -2 [WRITE DENYOOM MOVABLE_KEYS] [WRITE SET SORTEDSET LIST SLOW DANGEROUS] [at(1, RO | ACCESS), unknown(RO | ACCESS), hidden("STORE", OW | UPDATE)] [] Data(sort::sort), sort::keys
        => "1.0.0" "generic" "O(N+M*log(M)) with N elements and M of them wanted." "Shows or stores the elements of a list, set or sorted set in order."
        "key [by-pattern: BY pattern#1] [limit: LIMIT offset count] [get-pattern: GET pattern#1 [GET pattern#1 ...]] [order: ASC | DESC] [sorting: ALPHA] [STORE destination]";
    "sort_ro" -2 [READONLY MOVABLE_KEYS] [READ SET SORTEDSET LIST SLOW DANGEROUS] [at(1, RO | ACCESS), unknown(RO | ACCESS)] [] Data(sort::sort_ro), sort::keys_ro
        => "7.0.0" "generic" "O(N+M*log(M)) with N elements and M of them wanted." "Shows the elements of a list, set or sorted set in order."
        "key [by-pattern: BY pattern#1] [limit: LIMIT offset count] [get-pattern: GET pattern#1 [GET pattern#1 ...]] [order: ASC | DESC] [sorting: ALPHA]";
};
