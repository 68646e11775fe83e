//! The commands: name, arity, flags, ACL categories, keys, tips and handler; then their documentation.

use reprise_keyspace::command_spec::at;
use reprise_keyspace::command_spec::key::{ACCESS, DELETE, RO, RW, UPDATE};
use reprise_keyspace::module::ModuleCommand;
use reprise_keyspace::module_commands;

use crate::{aggregate, grep, info, read, write};

pub(crate) const COMMANDS: &[ModuleCommand] = module_commands! {
    "arcount" 2 [READONLY FAST] [READ FAST "array"] [at(1, RO | ACCESS)] [] read::arcount
        => "ARCOUNT" "8.8.0" "O(1)" "Counts the elements of an array, without its holes."
        "key";
    "ardel" -3 [WRITE FAST] [WRITE FAST "array"] [at(1, RW | DELETE)] [] write::ardel
        => "ARDEL" "8.8.0" "O(log N) for each index, with N elements." "Deletes elements of an array, which leaves holes."
        "key index [index ...]";
    "ardelrange" -4 [WRITE] [WRITE SLOW "array"] [at(1, RW | DELETE)] [] write::ardelrange
        => "ARDELRANGE" "8.8.0" "O(log N) for each range, with N elements." "Deletes the elements of an array in ranges of indexes."
        "key <range: start end> [range ...]";
    "arget" 3 [READONLY FAST] [READ FAST "array"] [at(1, RO | ACCESS)] [] read::arget
        => "ARGET" "8.8.0" "O(log N) with N elements." "Reads an element of an array."
        "key index";
    "argetrange" 4 [READONLY] [READ SLOW "array"] [at(1, RO | ACCESS)] [] read::argetrange
        => "ARGETRANGE" "8.8.0" "O(M) with M indexes in the range." "Reads a range of an array, with nulls for its holes."
        "key start end";
    "argrep" -6 [READONLY] [READ SLOW "array"] [at(1, RO | ACCESS)] [] grep::argrep
        => "ARGREP" "8.8.0" "O(M * P) with M elements in the range and P predicates." "Finds the elements of an array that match texts or patterns."
        "key start=string end=string <predicate: EXACT string | MATCH string | GLOB pattern=string | RE pattern=string> [predicate ...] [operator: AND | OR] [LIMIT limit=integer] [WITHVALUES] [NOCASE]";
    "arinfo" -2 [READONLY] [READ SLOW "array"] [at(1, RO | ACCESS)] [] info::arinfo
        => "ARINFO" "8.8.0" "O(S) with S slices; with FULL, O(N) with N elements." "Describes an array."
        "key [FULL]";
    "arinsert" -3 [WRITE DENYOOM FAST] [WRITE FAST "array"] [at(1, RW | UPDATE)] [] write::arinsert
        => "ARINSERT" "8.8.0" "O(log N) for each value, with N elements." "Writes values at the cursor of an array, and advances it."
        "key value [value ...]";
    "arlastitems" -3 [READONLY] [READ SLOW "array"] [at(1, RO | ACCESS)] [] read::arlastitems
        => "ARLASTITEMS" "8.8.0" "O(M) with M items replied." "Reads what is before the cursor of an array: the latest items."
        "key count [REV]";
    "arlen" 2 [READONLY FAST] [READ FAST "array"] [at(1, RO | ACCESS)] [] read::arlen
        => "ARLEN" "8.8.0" "O(1)" "Tells the length of an array: its highest index plus one."
        "key";
    "armget" -3 [READONLY FAST] [READ FAST "array"] [at(1, RO | ACCESS)] [] read::armget
        => "ARMGET" "8.8.0" "O(log N) for each index, with N elements." "Reads several elements of an array."
        "key index [index ...]";
    "armset" -4 [WRITE DENYOOM FAST] [WRITE FAST "array"] [at(1, RW | UPDATE)] [] write::armset
        => "ARMSET" "8.8.0" "O(log N) for each value, with N elements." "Sets elements of an array, each at its own index."
        "key <data: index value> [data ...]";
    "arnext" 2 [READONLY FAST] [READ FAST "array"] [at(1, RO | ACCESS)] [] read::arnext
        => "ARNEXT" "8.8.0" "O(1)" "Tells the cursor of an array: where ARINSERT writes next."
        "key";
    "arop" -5 [READONLY] [READ SLOW "array"] [at(1, RO | ACCESS)] [] aggregate::arop
        => "AROP" "8.8.0" "O(M) with M elements in the range." "Computes one value from a range of an array."
        "key start end <operation: SUM | MIN | MAX | AND | OR | XOR | MATCH value | USED>";
    "arring" -4 [WRITE DENYOOM] [WRITE SLOW "array"] [at(1, RW | UPDATE)] [] write::arring
        => "ARRING" "8.8.0" "O(log N) for each value, with N elements; O(N) if the size changes." "Writes values into an array as a ring buffer of a given size."
        "key size=integer value [value ...]";
    "arscan" -4 [READONLY] [READ SLOW "array"] [at(1, RO | ACCESS)] [] read::arscan
        => "ARSCAN" "8.8.0" "O(M) with M elements replied." "Reads the elements in a range of an array, with their indexes."
        "key start end [LIMIT limit=integer]";
    "arseek" 3 [WRITE FAST] [WRITE FAST "array"] [at(1, RW | UPDATE)] [] write::arseek
        => "ARSEEK" "8.8.0" "O(1)" "Moves the cursor of an array."
        "key index";
    "arset" -4 [WRITE DENYOOM FAST] [WRITE FAST "array"] [at(1, RW | UPDATE)] [] write::arset
        => "ARSET" "8.8.0" "O(log N) for each value, with N elements." "Sets consecutive elements of an array."
        "key index value [value ...]";
};
