//! The commands: name, arity, flags, ACL categories, keys, tips and handler; then their documentation.

use reprise_keyspace::command_spec::at;
use reprise_keyspace::command_spec::key::{ACCESS, DELETE, RO, RW, UPDATE};
use reprise_keyspace::module::ModuleCommand;
use reprise_keyspace::module_commands;

use crate::{read, search, write};

pub(crate) const COMMANDS: &[ModuleCommand] = module_commands! {
    "vadd" -5 [WRITE DENYOOM] [WRITE SLOW] [at(1, RW | UPDATE)] [] write::vadd
        => "VADD" "8.0.0" "O(log N) with N elements." "Adds an element with its vector to a vector set, or changes its vector."
        "key [REDUCE dim=integer] <input: <fp32: FP32 vector> | <values: VALUES num=integer vector=double [vector=double ...]>> element [CAS] [quantization: NOQUANT | Q8 | BIN] [EF build-exploration-factor=integer] [SETATTR attributes] [M numlinks=integer]";
    "vcard" 2 [READONLY FAST] [READ FAST] [at(1, RO)] [] read::vcard
        => "VCARD" "8.0.0" "O(1)" "Counts the elements of a vector set."
        "key";
    "vdim" 2 [READONLY FAST] [READ FAST] [at(1, RO)] [] read::vdim
        => "VDIM" "8.0.0" "O(1)" "Tells how many dimensions the vectors of a set have."
        "key";
    "vemb" -3 [READONLY FAST] [READ FAST] [at(1, RO | ACCESS)] [] read::vemb
        => "VEMB" "8.0.0" "O(D) with D dimensions." "Reads the vector of an element, as far as it was preserved."
        "key element [RAW]";
    "vgetattr" 3 [READONLY FAST] [READ FAST] [at(1, RO | ACCESS)] [] read::vgetattr
        => "VGETATTR" "8.0.0" "O(1)" "Reads the attributes of an element."
        "key element";
    "vinfo" 2 [READONLY FAST] [READ FAST] [at(1, RO | ACCESS)] [] read::vinfo
        => "VINFO" "8.0.0" "O(1)" "Describes a vector set."
        "key";
    "vismember" 3 [READONLY FAST] [READ FAST] [at(1, RO)] [] read::vismember
        => "VISMEMBER" "8.0.0" "O(1)" "Tells whether an element is in a vector set."
        "key element";
    "vlinks" -3 [READONLY FAST] [READ FAST] [at(1, RO | ACCESS)] [] read::vlinks
        => "VLINKS" "8.0.0" "O(1)" "Lists the elements that an element is linked to, for each level of the graph."
        "key element [WITHSCORES]";
    "vrandmember" -2 [READONLY] [READ SLOW] [at(1, RO | ACCESS)] ["nondeterministic_output"] read::vrandmember
        => "VRANDMEMBER" "8.0.0" "O(N) with N elements returned." "Draws elements of a vector set at random."
        "key [count]";
    "vrange" -4 [READONLY] [READ SLOW] [at(1, RO | ACCESS)] [] read::vrange
        => "VRANGE" "8.4.0" "O(log N + M) with N elements in all and M returned." "Reads the elements in a range of texts."
        "key start=string end=string [count]";
    "vrem" 3 [WRITE] [WRITE SLOW] [at(1, RW | DELETE)] [] write::vrem
        => "VREM" "8.0.0" "O(log N) with N elements." "Removes an element from a vector set."
        "key element";
    "vsetattr" 4 [WRITE FAST] [WRITE FAST] [at(1, RW | UPDATE)] [] write::vsetattr
        => "VSETATTR" "8.0.0" "O(1)" "Gives an element attributes, or removes them."
        "key element attributes";
    "vsim" -4 [READONLY] [READ SLOW] [at(1, RO | ACCESS)] [] search::vsim
        => "VSIM" "8.0.0" "O(log N) with N elements." "Finds the elements whose vectors are the most similar to one."
        "key <input: <ele: ELE element> | <fp32: FP32 vector> | <values: VALUES num=integer vector=double [vector=double ...]>> [WITHSCORES] [WITHATTRIBS@8.2.0] [COUNT count] [EPSILON max_distance=double] [EF search-exploration-factor=integer] [FILTER expression] [FILTER-EF max-filtering-effort=integer] [TRUTH] [NOTHREAD]";
};
