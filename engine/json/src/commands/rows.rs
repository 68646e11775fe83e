//! The commands: name, arity, flags, ACL categories, keys, tips and handler; then their documentation.

use reprise_keyspace::command_spec::key::{ACCESS, RO, RW, UPDATE};
use reprise_keyspace::command_spec::{at, span, unknown};
use reprise_keyspace::module::ModuleCommand;
use reprise_keyspace::module_commands;

use super::{arrays, delete, get, inspect, merge, scalars, set};

const READS: u16 = RO | ACCESS;

/// A write's reply can show what it has matched, and its filters can read the rest.
const WRITES: u16 = RW | ACCESS | UPDATE;

pub(crate) const COMMANDS: &[ModuleCommand] = module_commands! {
    "json.arrappend" -3 [WRITE DENYOOM] [WRITE "json"] [at(1, WRITES)] [] arrays::arrappend
        => "JSON.ARRAPPEND" "1.0.0" "O(log N) for each match and value, with N elements." "Appends values to arrays."
        "key path value [value ...]";
    "json.arrindex" -4 [READONLY] [READ "json"] [at(1, READS)] [] inspect::arrindex
        => "JSON.ARRINDEX" "1.0.0" "O(N) for each match, with N elements." "Finds the first index of a value in arrays."
        "key path value [range: start=integer [stop=integer]]";
    "json.arrinsert" -5 [WRITE DENYOOM] [WRITE "json"] [at(1, WRITES)] [] arrays::arrinsert
        => "JSON.ARRINSERT" "1.0.0" "O(log N) for each match and value, with N elements." "Inserts values into arrays, before an index."
        "key path index=integer value [value ...]";
    "json.arrlen" -2 [READONLY] [READ "json"] [at(1, READS)] [] inspect::arrlen
        => "JSON.ARRLEN" "1.0.0" "O(1) for each match." "Counts the elements of arrays."
        "key [path]";
    "json.arrpop" -2 [WRITE] [WRITE "json"] [at(1, WRITES)] [] arrays::arrpop
        => "JSON.ARRPOP" "1.0.0" "O(log N + M) for each match, with N elements and a value of size M." "Removes an element from arrays, and returns it."
        "key [FORMAT <format: STRINGS | EXPAND1 | EXPAND>] [path_index: path [index=integer]]";
    "json.arrtrim" 5 [WRITE] [WRITE "json"] [at(1, WRITES)] [] arrays::arrtrim
        => "JSON.ARRTRIM" "1.0.0" "O(log N) for each match, with N elements." "Keeps only a range of the elements of arrays."
        "key path start=integer stop=integer";
    "json.clear" -2 [WRITE] [WRITE "json"] [at(1, WRITES)] [] delete::clear
        => "JSON.CLEAR" "2.0.0" "O(1) for each match." "Empties arrays and objects, and sets numbers to 0."
        "key [path]";
    "json.debug" -2 [READONLY] [READ "json"] [unknown(READS)] [] inspect::debug, inspect::debug_keys
        => "JSON.DEBUG" "1.0.0" "O(1) for each match." "Tells how much memory values take."
        "<subcommand: MEMORY key [path] | HELP>";
    "json.del" -2 [WRITE] [WRITE "json"] [at(1, WRITES)] [] delete::del
        => "JSON.DEL" "1.0.0" "O(log N) for each match, with N values next to it." "Deletes values, or a whole document."
        "key [path]";
    "json.forget" -2 [WRITE] [WRITE "json"] [at(1, WRITES)] [] delete::del
        => "JSON.FORGET" "1.0.0" "O(log N) for each match, with N values next to it." "Deletes values, as JSON.DEL does."
        "key [path]";
    "json.get" -2 [READONLY] [READ "json"] [at(1, READS)] [QUICK] get::get
        => "JSON.GET" "1.0.0" "O(N) with matches of size N." "Reads values of a document as JSON text."
        "key [INDENT indent] [NEWLINE newline] [SPACE space] [FORMAT <format: STRING | EXPAND1 | EXPAND>] [path [path ...]]";
    "json.merge" -4 [WRITE DENYOOM] [WRITE "json"] [at(1, WRITES)] [] merge::merge
        => "JSON.MERGE" "2.6.0" "O(N) for each match, with a patch of size N." "Applies a JSON Merge Patch to values."
        "key path value";
    "json.mget" -3 [READONLY] [READ "json"] [at(1, READS)] [] get::mget, get::mget_keys
        => "JSON.MGET" "1.0.0" "O(K + N) with K keys and matches of size N." "Reads the values at one path of several documents."
        "key [key ...] path";
    "json.mset" -4 [WRITE DENYOOM] [WRITE "json"] [span(1, -1, 3, WRITES)] [] set::mset
        => "JSON.MSET" "2.6.0" "O(N) with values of size N." "Sets values in several documents at once."
        "key path value [key path value ...]";
    "json.numincrby" 4 [WRITE] [WRITE "json"] [at(1, WRITES)] [QUICK] scalars::numincrby
        => "JSON.NUMINCRBY" "1.0.0" "O(1) for each match." "Adds to numbers."
        "key path value=double";
    "json.nummultby" 4 [WRITE] [WRITE "json"] [at(1, WRITES)] [] scalars::nummultby
        => "JSON.NUMMULTBY" "1.0.0" "O(1) for each match." "Multiplies numbers."
        "key path value=double";
    "json.numpowby" 4 [WRITE] [WRITE "json"] [at(1, WRITES)] [] scalars::numpowby
        => "JSON.NUMPOWBY" "1.0.0" "O(1) for each match." "Raises numbers to a power."
        "key path value=double";
    "json.objkeys" -2 [READONLY] [READ "json"] [at(1, READS)] [] inspect::objkeys
        => "JSON.OBJKEYS" "1.0.0" "O(N) for each match, with N members." "Lists the names of the members of objects."
        "key [path]";
    "json.objlen" -2 [READONLY] [READ "json"] [at(1, READS)] [] inspect::objlen
        => "JSON.OBJLEN" "1.0.0" "O(1) for each match." "Counts the members of objects."
        "key [path]";
    "json.resp" -2 [READONLY] [READ "json"] [at(1, READS)] [] get::resp
        => "JSON.RESP" "1.0.0" "O(N) with matches of size N." "Reads values as nested replies."
        "key [path]";
    "json.set" -4 [WRITE DENYOOM] [WRITE "json"] [at(1, WRITES)] [] set::set
        => "JSON.SET" "1.0.0" "O(N) with a value of size N." "Sets a document, or values in one."
        "key path value [condition: NX | XX] [FPHA <fpha-type: BF16 | FP16 | FP32 | FP64>] [MKPATH] [expiration: EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL | PERSIST]";
    "json.strappend" -3 [WRITE DENYOOM] [WRITE "json"] [at(1, WRITES)] [] scalars::strappend
        => "JSON.STRAPPEND" "1.0.0" "O(N) for each match, with N bytes appended." "Appends to strings."
        "key [path] value";
    "json.strlen" -2 [READONLY] [READ "json"] [at(1, READS)] [] inspect::strlen
        => "JSON.STRLEN" "1.0.0" "O(1) for each match." "Counts the bytes of strings."
        "key [path]";
    "json.toggle" 3 [WRITE] [WRITE "json"] [at(1, WRITES)] [] scalars::toggle
        => "JSON.TOGGLE" "2.0.0" "O(1) for each match." "Negates booleans."
        "key path";
    "json.type" -2 [READONLY] [READ "json"] [at(1, READS)] [] inspect::type_of
        => "JSON.TYPE" "1.0.0" "O(1) for each match." "Tells the types of values."
        "key [path]";
};
