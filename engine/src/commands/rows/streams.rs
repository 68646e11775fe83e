//! Rows of the command table. Streams.

use crate::data::stream;
use crate::executor::table::Handler::{Container, Data};
use crate::executor::table::key::{ACCESS, CONSUMED, DELETE, INSERT, RO, RW, UPDATE};
use crate::executor::table::{Command, at, commands, keyword};

pub(super) static STREAM: &[Command] = &commands! {
    "xadd" -5 [WRITE DENYOOM FAST] [WRITE STREAM FAST] [at(1, RW | UPDATE)] ["nondeterministic_output"] Data(stream::add::xadd)
        => "5.0.0" "stream" "O(1), and O(N) to trim N entries." "Adds an entry to a stream, and may trim it."
        "key [NOMKSTREAM@6.2.0] [condition: KEEPREF | DELREF | ACKED] [idmp@8.6.0: IDMPAUTO pid=string | <idmp: IDMP pid=string iid=string>] [trim: <strategy: MAXLEN | MINID@6.2.0> [operator: <equal: => | <approximately: ~>] threshold [LIMIT@6.2.0 count]] <id_or_auto: <auto_id: *> | id> field value [field value ...]"
        changed "6.2.0" "New options `NOMKSTREAM`, `MINID` and `LIMIT`."
        changed "7.0.0" "An ID may leave its second part to the server: `<ms>-*`.";
    "xrange" -4 [READONLY] [READ STREAM SLOW] [at(1, RO | ACCESS)] [] Data(stream::range::xrange)
        => "5.0.0" "stream" "O(N) with N entries returned." "Lists the entries between two ids." "key start=string end=string [COUNT count]"
        changed "6.2.0" "Ranges without their ends.";
    "xrevrange" -4 [READONLY] [READ STREAM SLOW] [at(1, RO | ACCESS)] [] Data(stream::range::xrevrange)
        => "5.0.0" "stream" "O(N) with N entries returned." "Lists the entries between two ids, the newest first."
        "key end=string start=string [COUNT count]"
        changed "6.2.0" "Ranges without their ends.";
    "xlen" 2 [READONLY FAST] [READ STREAM FAST] [at(1, RO)] [] Data(stream::range::xlen)
        => "5.0.0" "stream" "O(1)" "Counts the entries of a stream." "key";
    "xread" -4 [READONLY BLOCKING MOVABLE_KEYS] [READ STREAM SLOW BLOCKING] [keyword("STREAMS", 1, -1, 1, 2, RO | ACCESS)] [] Data(stream::read::xread), stream::read::xread_keys
        => "5.0.0" "stream" "O(N) with N entries returned; when clients wait, XADD takes O(M) to serve M of them." "Reads what streams hold after given ids, and may wait for it."
        "[COUNT count] [MAXCOUNT@8.10.0 maxcount=integer] [MAXSIZE@8.10.0 maxsize=integer] [BLOCK milliseconds] <streams: STREAMS key [key ...] id [id ...]>";
    "xreadgroup" -7 [WRITE BLOCKING MOVABLE_KEYS] [WRITE STREAM SLOW BLOCKING] [keyword("STREAMS", 4, -1, 1, 2, RO | ACCESS | CONSUMED)] [] Data(stream::read::xreadgroup), stream::read::xreadgroup_keys
        => "5.0.0" "stream" "O(N) with N entries returned; when clients wait, XADD takes O(M) to serve M of them." "Gives a consumer new entries of its group, or what it has pending, and may wait for them."
        "<GROUP group consumer> [COUNT count] [MAXCOUNT@8.10.0 maxcount=integer] [MAXSIZE@8.10.0 maxsize=integer] [BLOCK milliseconds] [CLAIM min-idle-time=integer] [NOACK] <streams: STREAMS key [key ...] id [id ...]>";
    "xgroup" -2 [] [SLOW] [] [] Container => XGROUP
        => "5.0.0" "stream" "O(1) or O(N), by subcommand." "Holds the commands about consumer groups." "";
    "xsetid" -3 [WRITE DENYOOM FAST] [WRITE STREAM FAST] [at(1, RW | UPDATE)] [] Data(stream::add::xsetid)
        => "5.0.0" "stream" "O(1)" "Sets a stream's counters; for servers among themselves."
        "key last-id [ENTRIESADDED@7.0.0 entries-added=integer] [MAXDELETEDID@7.0.0 max-deleted-id]"
        changed "7.0.0" "New options `ENTRIESADDED` and `MAXDELETEDID`.";
    "xack" -4 [WRITE FAST] [WRITE STREAM FAST] [at(1, RW | UPDATE)] [] Data(stream::pending::xack)
        => "5.0.0" "stream" "O(1) for each id." "Takes entries off a group's list of what is pending." "key group id [id ...]";
    "xpending" -3 [READONLY] [READ STREAM SLOW] [at(1, RO | ACCESS)] ["nondeterministic_output"] Data(stream::pending::xpending)
        => "5.0.0" "stream" "O(N) with N entries returned; O(M) with M entries looked at when IDLE is given; O(N) with N consumers for the summary." "Tells what a group was given and has not acknowledged."
        "key group [filters: [IDLE@6.2.0 min-idle-time=integer] start=string end=string count [consumer]]"
        changed "6.2.0" "New option `IDLE`, and ranges without their ends.";
    "xclaim" -6 [WRITE FAST] [WRITE STREAM FAST] [at(1, RW | UPDATE)] ["nondeterministic_output" RETURNS_DATA] Data(stream::claim::xclaim)
        => "5.0.0" "stream" "O(log N) with N entries pending in the group." "Gives pending entries to a consumer, whoever had them."
        "key group consumer min-idle-time id [id ...] [IDLE ms=integer] [TIME unix-time-milliseconds] [RETRYCOUNT count] [FORCE] [JUSTID] [LASTID lastid]";
    "xautoclaim" -6 [WRITE FAST] [WRITE STREAM FAST] [at(1, RW | DELETE)] ["nondeterministic_output" RETURNS_DATA] Data(stream::claim::xautoclaim)
        => "6.2.0" "stream" "O(1) if COUNT is small." "Gives entries that have been pending for long to a consumer, from an id on."
        "key group consumer min-idle-time start=string [COUNT count] [JUSTID]"
        changed "7.0.0" "The reply also has the pending entries that were deleted, and are dropped.";
    "xinfo" -2 [] [SLOW] [] [] Container => XINFO
        => "5.0.0" "stream" "O(1) or O(N), by subcommand." "Holds the commands that inspect streams." "";
    "xdel" -3 [WRITE FAST] [WRITE STREAM FAST] [at(1, RW | DELETE)] [] Data(stream::delete::xdel)
        => "5.0.0" "stream" "O(1) for each entry, however long the stream." "Deletes entries of a stream." "key id [id ...]";
    "xdelex" -5 [WRITE FAST] [WRITE STREAM FAST] [at(1, RW | DELETE)] [] Data(stream::delete::xdelex)
        => "8.2.0" "stream" "O(1) for each entry, however long the stream." "Deletes entries of a stream, as far as groups allow it."
        "key [condition: KEEPREF | DELREF | ACKED] <ids: IDS numids=integer id [id ...]>";
    "xackdel" -6 [WRITE FAST] [WRITE STREAM FAST] [at(1, RW | UPDATE | DELETE)] [] Data(stream::delete::xackdel)
        => "8.2.0" "stream" "O(1) for each id." "Acknowledges entries for a group, and deletes them as far as other groups allow it."
        "key group [condition: KEEPREF | DELREF | ACKED] <ids: IDS numids=integer id [id ...]>";
    "xnack" -7 [WRITE FAST] [WRITE STREAM FAST] [at(1, RW | UPDATE)] [] Data(stream::pending::xnack)
        => "8.8.0" "stream" "O(1) for each id." "Gives pending entries back to their group, for any consumer to claim."
        "key group <mode: SILENT | FAIL | FATAL> <ids: IDS numids=integer id [id ...]> [RETRYCOUNT count] [FORCE]";
    "xcfgset" -2 [WRITE FAST] [WRITE STREAM FAST] [at(1, RW | UPDATE)] [] Data(stream::idempotency::xcfgset)
        => "8.6.0" "stream" "O(1)" "Sets how many messages of its producers a stream remembers, and for how long."
        "key [IDMP-DURATION idmp-duration=integer] [IDMP-MAXSIZE idmp-maxsize=integer]";
    "xidmprecord" 5 [WRITE DENYOOM FAST] [WRITE STREAM FAST] [at(1, RW | UPDATE)] [] Data(stream::idempotency::xidmprecord)
        => "8.6.2" "stream" "O(1)" "Remembers which entry holds a producer's message; for servers among themselves."
        "key pid=string iid=string stream-id=string";
    "xtrim" -4 [WRITE] [WRITE STREAM SLOW] [at(1, RW | DELETE)] ["nondeterministic_output"] Data(stream::add::xtrim)
        => "5.0.0" "stream" "O(N) with N entries removed." "Removes the oldest entries of a stream."
        "key <trim: <strategy: MAXLEN | MINID@6.2.0> [operator: <equal: => | <approximately: ~>] threshold [LIMIT@6.2.0 count] [condition: KEEPREF | DELREF | ACKED]>"
        changed "6.2.0" "New options `MINID` and `LIMIT`.";
};

static XGROUP: &[Command] = &commands! {
    "xgroup|create" -5 [WRITE DENYOOM] [WRITE STREAM SLOW] [at(2, RW | INSERT)] [] Data(stream::group::create)
        => "5.0.0" "stream" "O(1)" "Makes a consumer group."
        "key group <id-selector: id | <new-id: $>> [MKSTREAM] [entriesread: ENTRIESREAD entries-read=integer]"
        changed "7.0.0" "New option `ENTRIESREAD`.";
    "xgroup|setid" -5 [WRITE] [WRITE STREAM SLOW] [at(2, RW | UPDATE)] [] Data(stream::group::setid)
        => "5.0.0" "stream" "O(1)" "Moves a group to another place in its stream."
        "key group <id-selector: id | <new-id: $>> [entriesread: ENTRIESREAD entries-read=integer]"
        changed "7.0.0" "New option `ENTRIESREAD`.";
    "xgroup|destroy" 4 [WRITE] [WRITE STREAM SLOW] [at(2, RW | DELETE)] [] Data(stream::group::destroy)
        => "5.0.0" "stream" "O(N) with N entries pending in the group." "Removes a consumer group." "key group";
    "xgroup|createconsumer" 5 [WRITE DENYOOM] [WRITE STREAM SLOW] [at(2, RW | INSERT)] [] Data(stream::group::createconsumer)
        => "6.2.0" "stream" "O(1)" "Makes a consumer in a group." "key group consumer";
    "xgroup|delconsumer" 5 [WRITE] [WRITE STREAM SLOW] [at(2, RW | DELETE)] [] Data(stream::group::delconsumer)
        => "5.0.0" "stream" "O(1)" "Removes a consumer from a group, with what it has pending." "key group consumer";
    "xgroup|help" 2 [LOADING STALE] [STREAM SLOW] [] [] Data(stream::group::help)
        => "5.0.0" "stream" "O(1)" "Lists the subcommands of XGROUP." "";
};

static XINFO: &[Command] = &commands! {
    "xinfo|consumers" 4 [READONLY] [READ STREAM SLOW] [at(2, RO | ACCESS)] ["nondeterministic_output"] Data(stream::info::consumers)
        => "5.0.0" "stream" "O(1)" "Describes the consumers of a group." "key group"
        changed "7.2.0" "New field `inactive`; `idle` counts from the last attempt to read.";
    "xinfo|groups" 3 [READONLY] [READ STREAM SLOW] [at(2, RO | ACCESS)] [] Data(stream::info::groups)
        => "5.0.0" "stream" "O(1)" "Describes the consumer groups of a stream." "key"
        changed "7.0.0" "New fields `entries-read` and `lag`.";
    "xinfo|stream" -3 [READONLY] [READ STREAM SLOW] [at(2, RO | ACCESS)] [] Data(stream::info::stream)
        => "5.0.0" "stream" "O(1)" "Describes a stream, briefly or with all that belongs to it." "key [full-block: <FULL> [COUNT count]]"
        changed "6.0.0" "New option `FULL`."
        changed "7.0.0" "New fields `max-deleted-entry-id`, `entries-added`, `recorded-first-entry-id`, `entries-read` and `lag`."
        changed "7.2.0" "New field `active-time`; `seen-time` is that of the last attempt to read.";
    "xinfo|help" 2 [LOADING STALE] [STREAM SLOW] [] [] Data(stream::info::help)
        => "5.0.0" "stream" "O(1)" "Lists the subcommands of XINFO." "";
};
