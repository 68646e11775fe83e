//! The commands: name, arity, flags, ACL categories, keys, tips and handler; then their documentation.

use reprise_keyspace::command_spec::at;
use reprise_keyspace::command_spec::key::{ACCESS, DELETE, RO, RW, UPDATE};
use reprise_keyspace::module::ModuleCommand;
use reprise_keyspace::module_commands;

use crate::{prefixes, read, scan, write};

pub(crate) const COMMANDS: &[ModuleCommand] = module_commands! {
    "phdel" -3 [WRITE] [WRITE SLOW "pathhash"] [at(1, RW | ACCESS | DELETE)] [] write::phdel
        => "PHDEL" "9.2.0" "O(log N) for each field." "Deletes fields of a path, or the whole path."
        "key path [field [field ...]]";
    "phget" -4 [READONLY FAST] [READ FAST "pathhash"] [at(1, RO | ACCESS)] [] read::phget
        => "PHGET" "9.2.0" "O(log N) for each field." "Reads fields of a path."
        "key path field [field ...]";
    "phgetall" 3 [READONLY] [READ SLOW "pathhash"] [at(1, RO | ACCESS)] ["nondeterministic_output_order"] read::phgetall
        => "PHGETALL" "9.2.0" "O(F) with F fields." "Reads all fields of a path."
        "key path";
    "phmget" -6 [READONLY FAST] [READ FAST "pathhash"] [at(1, RO | ACCESS)] [] read::phmget
        => "PHMGET" "9.2.0" "O(log N) for each field." "Reads fields of several paths."
        "key <group: path FIELDS numfields field [field ...]> [group ...]";
    "phmset" -7 [WRITE DENYOOM FAST] [WRITE FAST "pathhash"] [at(1, RW | UPDATE)] [] write::phmset
        => "PHMSET" "9.2.0" "O(log N) for each field." "Sets fields of several paths."
        "key <group: path FIELDS numfields <data: field value> [data ...]> [group ...]";
    "phpathcount" -2 [READONLY] [READ SLOW "pathhash"] [at(1, RO | ACCESS)] [] scan::phpathcount
        => "PHPATHCOUNT" "9.2.0" "O(1); with a prefix, O(M) with M paths counted." "Counts the paths of a path hash."
        "key [PREFIX prefix]";
    "phpathdel" -3 [WRITE] [WRITE SLOW "pathhash"] [at(1, RW | DELETE)] [] write::phpathdel
        => "PHPATHDEL" "9.2.0" "O(log N) for each path deleted." "Deletes a path, or all that begin with it."
        "key path [WITHSUBPATHS]";
    "phpathexists" 3 [READONLY FAST] [READ FAST "pathhash"] [at(1, RO | ACCESS)] [] read::phpathexists
        => "PHPATHEXISTS" "9.2.0" "O(log N) with N paths." "Tells whether a path exists."
        "key path";
    "phpathscan" -3 [READONLY] [READ SLOW "pathhash"] [at(1, RO | ACCESS)] [] scan::phpathscan
        => "PHPATHSCAN" "9.2.0" "O(M) with M paths replied." "Lists a page of paths, in order."
        "key cursor=string [PREFIX prefix] [COUNT count]";
    "phprefixes" -3 [READONLY] [READ SLOW "pathhash"] [at(1, RO | ACCESS)] [] prefixes::phprefixes
        => "PHPREFIXES" "9.2.0" "O(log N) for each branch along the query." "Finds the paths with which a text begins, the longest first."
        "key query [LENGTHS] [values: WITHVALUES | <fields: FIELDS numfields field [field ...]>] [COUNT count] [MAXPATHLEN bytes=integer] [EXCLUDESELF]";
    "phscan" -4 [READONLY] [READ SLOW "pathhash"] [at(1, RO | ACCESS)] ["nondeterministic_output"] scan::phscan
        => "PHSCAN" "9.2.0" "O(M) with M fields looked at." "Lists a page of the fields of a path."
        "key path cursor [MATCH pattern] [COUNT count]";
    "phset" -7 [WRITE DENYOOM FAST] [WRITE FAST "pathhash"] [at(1, RW | UPDATE)] [] write::phset
        => "PHSET" "9.2.0" "O(log N) for each field." "Sets fields of a path."
        "key path [condition: FNX | FXX] <fields: FIELDS numfields <data: field value> [data ...]>";
};
