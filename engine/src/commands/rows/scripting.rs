//! Rows of the command table. Scripts and functions.

use crate::executor::table::Handler::{Container, Server};
use crate::executor::table::key::{ACCESS, RO, RW, UPDATE};
use crate::executor::table::{Command, commands, numbered};
use crate::features::scripting::{eval, function};

pub(super) static SCRIPTING: &[Command] = &commands! {
    "eval" -3 [NOSCRIPT STALE SKIP_MONITOR MAY_REPLICATE NO_MANDATORY_KEYS MOVABLE_KEYS SCRIPT] [SLOW SCRIPTING] [numbered(2, RW | ACCESS | UPDATE)] [] Server(eval::eval)
        => "2.6.0" "scripting" "O(1), and what the script does." "Runs a script." "script=string numkeys=integer [key [key ...]] [arg [arg ...]]";
    "eval_ro" -3 [READONLY NOSCRIPT STALE SKIP_MONITOR NO_MANDATORY_KEYS MOVABLE_KEYS SCRIPT] [SLOW SCRIPTING] [numbered(2, RO | ACCESS)] [] Server(eval::eval_ro)
        => "7.0.0" "scripting" "O(1), and what the script does." "Runs a script that only reads."
        "script=string numkeys=integer [key [key ...]] [arg [arg ...]]";
    "evalsha" -3 [NOSCRIPT STALE SKIP_MONITOR MAY_REPLICATE NO_MANDATORY_KEYS MOVABLE_KEYS SCRIPT] [SLOW SCRIPTING] [numbered(2, RW | ACCESS | UPDATE)] [SCRIPT_BY_DIGEST] Server(eval::evalsha)
        => "2.6.0" "scripting" "O(1), and what the script does." "Runs a script that the server has, by its digest."
        "sha1=string numkeys=integer [key [key ...]] [arg [arg ...]]";
    "evalsha_ro" -3 [READONLY NOSCRIPT STALE SKIP_MONITOR NO_MANDATORY_KEYS MOVABLE_KEYS SCRIPT] [SLOW SCRIPTING] [numbered(2, RO | ACCESS)] [SCRIPT_BY_DIGEST] Server(eval::evalsha_ro)
        => "7.0.0" "scripting" "O(1), and what the script does." "Runs a script that the server has and that only reads."
        "sha1=string numkeys=integer [key [key ...]] [arg [arg ...]]";
    "script" -2 [] [SLOW] [] [] Container => SCRIPT
        => "2.6.0" "scripting" "O(1) or O(N), by subcommand." "Holds the commands about scripts." "";
    "fcall" -3 [NOSCRIPT STALE SKIP_MONITOR MAY_REPLICATE NO_MANDATORY_KEYS MOVABLE_KEYS SCRIPT] [SLOW SCRIPTING] [numbered(2, RW | ACCESS | UPDATE)] [SCRIPT_BY_NAME] Server(function::fcall)
        => "7.0.0" "scripting" "O(1), and what the function does." "Calls a function."
        "function=string numkeys=integer [key [key ...]] [arg [arg ...]]";
    "fcall_ro" -3 [READONLY NOSCRIPT STALE SKIP_MONITOR NO_MANDATORY_KEYS MOVABLE_KEYS SCRIPT] [SLOW SCRIPTING] [numbered(2, RO | ACCESS)] [SCRIPT_BY_NAME] Server(function::fcall_ro)
        => "7.0.0" "scripting" "O(1), and what the function does." "Calls a function that only reads."
        "function=string numkeys=integer [key [key ...]] [arg [arg ...]]";
    "function" -2 [] [SLOW] [] [] Container => FUNCTION
        => "7.0.0" "scripting" "O(1) or O(N), by subcommand." "Holds the commands about functions." "";
};

static SCRIPT: &[Command] = &commands! {
    "script|help" 2 [LOADING STALE] [SLOW SCRIPTING] [] [] Server(eval::help)
        => "5.0.0" "scripting" "O(1)" "Lists the subcommands of SCRIPT." "";
    "script|exists" -3 [NOSCRIPT] [SLOW SCRIPTING] [] ["request_policy:all_shards", "response_policy:agg_logical_and" SHOWS READS_SCRIPTS] Server(eval::exists)
        => "2.6.0" "scripting" "O(N) with N digests." "Tells which scripts the server has." "sha1=string [sha1=string ...]";
    "script|debug" 3 [NOSCRIPT] [SLOW SCRIPTING] [] [] Server(eval::debug)
        => "3.2.0" "scripting" "O(1)" "Sets how scripts are debugged." "<mode: YES | SYNC | NO>";
    "script|load" 3 [NOSCRIPT STALE] [SLOW SCRIPTING] [] ["request_policy:all_nodes", "response_policy:all_succeeded" CHANGES_SCRIPTS LOADS_SCRIPT] Server(eval::load)
        => "2.6.0" "scripting" "O(N) with N bytes of script." "Keeps a script for EVALSHA." "script=string";
    "script|flush" -2 [NOSCRIPT] [SLOW SCRIPTING] [] ["request_policy:all_nodes", "response_policy:all_succeeded" CHANGES_SCRIPTS] Server(eval::flush)
        => "2.6.0" "scripting" "O(N) with N scripts." "Forgets all scripts." "[flush-type@6.2.0: ASYNC | SYNC]"
        changed "6.2.0" "New options `ASYNC` and `SYNC`.";
    "script|show" 3 [NOSCRIPT] [SLOW SCRIPTING] [] [READS_SCRIPTS] Server(eval::show)
        => "8.0.0" "scripting" "O(1)" "Gives the text of a script." "sha1=string";
    "script|kill" 2 [NOSCRIPT ALLOW_BUSY] [SLOW SCRIPTING] [] ["request_policy:all_shards", "response_policy:one_succeeded" NEEDS_LEADER] Server(eval::kill)
        => "2.6.0" "scripting" "O(1)" "Ends the script that runs, if it has written nothing." "";
};

static FUNCTION: &[Command] = &commands! {
    "function|load" -3 [WRITE DENYOOM NOSCRIPT] [WRITE SLOW SCRIPTING] [] ["request_policy:all_shards", "response_policy:all_succeeded"] Server(function::load)
        => "7.0.0" "scripting" "O(1), and compiling the library." "Loads a library of functions." "[REPLACE] function-code=string";
    "function|delete" 3 [WRITE NOSCRIPT] [WRITE SLOW SCRIPTING] [] ["request_policy:all_shards", "response_policy:all_succeeded"] Server(function::delete)
        => "7.0.0" "scripting" "O(1)" "Deletes a library with its functions." "library-name=string";
    "function|flush" -2 [WRITE NOSCRIPT] [WRITE SLOW SCRIPTING] [] ["request_policy:all_shards", "response_policy:all_succeeded"] Server(function::flush)
        => "7.0.0" "scripting" "O(N) with N functions." "Deletes all libraries." "[flush-type: ASYNC | SYNC]";
    "function|restore" -3 [WRITE DENYOOM NOSCRIPT] [WRITE SLOW SCRIPTING] [] ["request_policy:all_shards", "response_policy:all_succeeded"] Server(function::restore)
        => "7.0.0" "scripting" "O(N) with N functions." "Loads what FUNCTION DUMP gave." "serialized-value=string [policy: FLUSH | APPEND | REPLACE]";
    "function|dump" 2 [NOSCRIPT] [SLOW SCRIPTING] [] [READS_SCRIPTS] Server(function::dump)
        => "7.0.0" "scripting" "O(N) with N functions." "Reads all libraries in a form that FUNCTION RESTORE takes." "";
    "function|help" 2 [LOADING STALE] [SLOW SCRIPTING] [] [] Server(function::help)
        => "7.0.0" "scripting" "O(1)" "Lists the subcommands of FUNCTION." "";
    "function|list" -2 [NOSCRIPT] [SLOW SCRIPTING] [] ["nondeterministic_output_order" SHOWS READS_SCRIPTS] Server(function::list)
        => "7.0.0" "scripting" "O(N) with N functions." "Lists the libraries with their functions."
        "[LIBRARYNAME library-name-pattern=string] [WITHCODE]";
    "function|kill" 2 [NOSCRIPT ALLOW_BUSY] [SLOW SCRIPTING] [] ["request_policy:all_shards", "response_policy:one_succeeded" NEEDS_LEADER] Server(function::kill)
        => "7.0.0" "scripting" "O(1)" "Ends the function that runs, if it has written nothing." "";
    "function|stats" 2 [NOSCRIPT ALLOW_BUSY] [SLOW SCRIPTING] [] ["nondeterministic_output", "request_policy:all_shards", "response_policy:special" NEEDS_LEADER] Server(function::stats)
        => "7.0.0" "scripting" "O(1)" "Tells which function runs, and what there is." "";
};
