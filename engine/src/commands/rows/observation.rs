//! Rows of the command table. Observing the server, and the history of keys.

use crate::commands::lolwut;
use crate::executor::table::Handler::{Container, Data, Server};
use crate::executor::table::key::{ACCESS, DELETE, RO, RW, UPDATE};
use crate::executor::table::{Command, at, commands};
use crate::features::memory::commands as memory;
use crate::features::memory::commands::scan as memory_scan;
use crate::features::modules::commands as module;
use crate::features::monitoring::commands::{hotkeys, latency, slowlog};
use crate::features::monitoring::monitor;
use crate::features::undo::commands as undo;

static MEMORY: &[Command] = &commands! {
    "memory|doctor" 2 [] [SLOW] [] ["nondeterministic_output", "request_policy:all_shards", "response_policy:special"] Server(memory::doctor)
        => "4.0.0" "server" "O(1)" "Looks for trouble with memory and says what it found." "";
    "memory|help" 2 [LOADING STALE] [SLOW] [] [] Server(memory::help)
        => "4.0.0" "server" "O(1)" "Lists the subcommands of MEMORY." "";
    "memory|malloc-stats" 2 [] [SLOW] [] ["nondeterministic_output", "request_policy:all_shards", "response_policy:special"] Server(memory::malloc_stats)
        => "4.0.0" "server" "O(N), by what the allocator counts." "Shows the allocator's own report." "";
    "memory|purge" 2 [] [SLOW] [] ["request_policy:all_shards", "response_policy:all_succeeded"] Server(memory::purge)
        => "4.0.0" "server" "O(N), by what the allocator holds." "Asks the allocator to give memory back to the system." "";
    "memory|scan" -3 [READONLY NOSCRIPT] [KEYSPACE READ SLOW] [] ["nondeterministic_output" CALLABLE] Server(memory_scan::scan)
        => "0.1.0" "server" "O(1) a call, O(N) for a whole round over N keys." "Walks over the keys of the database, and sums up their memory by prefix."
        "cursor [PREFIX prefix] [DELIMITER delimiter] [COUNT count] [LARGEST largest=integer] [WITHNAMES]";
    "memory|stats" 2 [] [SLOW] [] ["nondeterministic_output", "request_policy:all_shards", "response_policy:special" SHOWS] Server(memory::stats)
        => "4.0.0" "server" "O(1)" "Shows what memory is used for." "";
    "memory|usage" -3 [READONLY] [READ SLOW] [at(2, RO)] [] Data(memory::usage)
        => "4.0.0" "server" "O(N) with N elements sampled." "Estimates the bytes that a key and its value take." "key [SAMPLES count]";
};

static MODULE: &[Command] = &commands! {
    "module|help" 2 [LOADING STALE] [SLOW] [] [] Server(module::help)
        => "5.0.0" "server" "O(1)" "Lists the subcommands of MODULE." "";
    "module|list" 2 [ADMIN NOSCRIPT] [ADMIN SLOW DANGEROUS] [] ["nondeterministic_output_order"] Server(module::list)
        => "4.0.0" "server" "O(N) with N modules." "Lists the modules that are loaded." "";
    "module|load" -3 [NO_ASYNC_LOADING ADMIN NOSCRIPT] [ADMIN SLOW DANGEROUS] [] [] Server(module::load)
        => "4.0.0" "server" "O(1)" "Loads a module." "path=string [arg=string [arg=string ...]]";
    "module|loadex" -3 [NO_ASYNC_LOADING ADMIN NOSCRIPT] [ADMIN SLOW DANGEROUS] [] [] Server(module::load)
        => "7.0.0" "server" "O(1)" "Loads a module, and gives it settings."
        "path [configs: CONFIG name value [CONFIG name value ...]] [ARGS args [args ...]]";
    "module|unload" 3 [NO_ASYNC_LOADING ADMIN NOSCRIPT] [ADMIN SLOW DANGEROUS] [] [] Server(module::unload)
        => "4.0.0" "server" "O(1)" "Unloads a module." "name=string";
};

pub(super) static OBSERVATION: &[Command] = &commands! {
    "slowlog" -2 [] [SLOW] [] [] Container => SLOWLOG
        => "2.2.12" "server" "O(1) or O(N), by subcommand." "Holds the commands about the log of slow commands." "";
    "commandlog" -2 [] [SLOW] [] [] Container => COMMANDLOG
        => "8.1.0" "server" "O(1) or O(N), by subcommand." "Holds the commands about the logs of slow and large commands." "";
    "memory" -2 [] [SLOW] [] [] Container => MEMORY
        => "4.0.0" "server" "O(1) or O(N), by subcommand." "Holds the commands about memory." "";
    "module" -2 [] [SLOW] [] [] Container => MODULE
        => "4.0.0" "server" "O(1) or O(N), by subcommand." "Holds the commands about modules." "";
    "lolwut" -1 [READONLY FAST] [READ FAST] [] [] Data(lolwut::lolwut)
        => "5.0.0" "server" "" "Shows a picture and the server's version." "[VERSION version]";
    "latency" -2 [] [SLOW] [] [] Container => LATENCY
        => "2.8.13" "server" "O(1) or O(N), by subcommand." "Holds the commands about delays." "";
    "hotkeys" -2 [] [SLOW] [] [] Container => HOTKEYS
        => "8.6.0" "server" "O(1) or O(N), by subcommand." "Holds the commands that find the keys which are used most." "";
    "history" -2 [] [SLOW] [] [] Container => HISTORY
        => "0.1.0" "server" "O(1) or O(N), by subcommand." "Holds the commands that show recorded changes." "";
    "undo" -2 [] [SLOW] [] [] Container => UNDO
        => "0.1.0" "server" "O(1) or O(N), by subcommand." "Holds the commands that take recorded changes back." "";
    "monitor" 1 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] [READS_ALL_KEYS OF_GROUP CHANGES_SESSION] Server(monitor::monitor)
        => "1.0.0" "server" "" "Shows every command that the server runs, as it runs." "";
};

static SLOWLOG: &[Command] = &commands! {
    "slowlog|help" 2 [LOADING STALE] [SLOW] [] [] Server(slowlog::help)
        => "6.2.0" "server" "O(1)" "Lists the subcommands of SLOWLOG." "";
    "slowlog|reset" 2 [ADMIN LOADING STALE] [ADMIN SLOW DANGEROUS] [] ["request_policy:all_nodes", "response_policy:all_succeeded" OF_GROUP] Server(slowlog::reset)
        => "2.2.12" "server" "O(N) with N entries." "Forgets the slow commands on record." "";
    "slowlog|len" 2 [ADMIN LOADING STALE] [ADMIN SLOW DANGEROUS] [] ["request_policy:all_nodes", "response_policy:agg_sum", "nondeterministic_output" SHOWS OF_GROUP] Server(slowlog::len)
        => "2.2.12" "server" "O(1)" "Counts the slow commands on record." "";
    "slowlog|get" -2 [ADMIN LOADING STALE] [ADMIN SLOW DANGEROUS] [] ["request_policy:all_nodes", "nondeterministic_output" SHOWS READS_ALL_KEYS CALLABLE OF_GROUP] Server(slowlog::get)
        => "2.2.12" "server" "O(N) with N entries returned." "Shows the newest slow commands." "[count]"
        changed "4.0.0" "Shows the client's address and name.";
};

static COMMANDLOG: &[Command] = &commands! {
    "commandlog|help" 2 [LOADING STALE] [SLOW] [] [] Server(slowlog::command_help)
        => "8.1.0" "server" "O(1)" "Lists the subcommands of COMMANDLOG." "";
    "commandlog|reset" 3 [ADMIN LOADING STALE] [ADMIN SLOW DANGEROUS] [] ["request_policy:all_nodes", "response_policy:all_succeeded" OF_GROUP] Server(slowlog::command_reset)
        => "8.1.0" "server" "O(N) with N entries." "Forgets the commands in a log." "<type: SLOW | LARGE-REQUEST | LARGE-REPLY>";
    "commandlog|len" 3 [ADMIN LOADING STALE] [ADMIN SLOW DANGEROUS] [] ["request_policy:all_nodes", "response_policy:agg_sum", "nondeterministic_output" OF_GROUP] Server(slowlog::command_len)
        => "8.1.0" "server" "O(1)" "Counts the commands in a log." "<type: SLOW | LARGE-REQUEST | LARGE-REPLY>";
    "commandlog|get" -4 [ADMIN LOADING STALE] [ADMIN SLOW DANGEROUS] [] ["request_policy:all_nodes", "nondeterministic_output" SHOWS READS_ALL_KEYS CALLABLE OF_GROUP] Server(slowlog::command_get)
        => "8.1.0" "server" "O(N) with N entries returned." "Shows the newest commands in a log."
        "count=integer <type: SLOW | LARGE-REQUEST | LARGE-REPLY>";
};

static LATENCY: &[Command] = &commands! {
    "latency|graph" 3 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] ["nondeterministic_output", "request_policy:all_nodes", "response_policy:special" OF_GROUP] Server(latency::graph)
        => "2.8.13" "server" "O(1)" "Draws the delays of one kind of event." "event";
    "latency|doctor" 2 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] ["nondeterministic_output", "request_policy:all_nodes", "response_policy:special" OF_GROUP] Server(latency::doctor)
        => "2.8.13" "server" "O(1)" "Explains the delays seen, in prose." "";
    "latency|latest" 2 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] ["nondeterministic_output", "request_policy:all_nodes", "response_policy:special" SHOWS OF_GROUP] Server(latency::latest)
        => "2.8.13" "server" "O(1)" "Shows the newest delay of every kind of event." "";
    "latency|histogram" -2 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] ["nondeterministic_output", "request_policy:all_nodes", "response_policy:special" CALLABLE OF_GROUP] Server(latency::histogram)
        => "7.0.0" "server" "O(N) with N commands that have figures." "Shows how the durations of commands are spread." "[command [command ...]]";
    "latency|help" 2 [LOADING STALE] [SLOW] [] [] Server(latency::help)
        => "2.8.13" "server" "O(1)" "Lists the subcommands of LATENCY." "";
    "latency|reset" -2 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] ["request_policy:all_nodes", "response_policy:agg_sum" OF_GROUP] Server(latency::reset)
        => "2.8.13" "server" "O(1)" "Forgets the delays of some kinds of events, or of all." "[event [event ...]]";
    "latency|history" 3 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] ["nondeterministic_output", "request_policy:all_nodes", "response_policy:special" SHOWS OF_GROUP] Server(latency::history)
        => "2.8.13" "server" "O(1)" "Lists the delays of one kind of event with their times." "event";
};

static HOTKEYS: &[Command] = &commands! {
    "hotkeys|start" -2 [ADMIN NOSCRIPT] [ADMIN SLOW DANGEROUS] [] ["request_policy:special" READS_ALL_KEYS CALLABLE OF_GROUP] Server(hotkeys::start)
        => "8.6.0" "server" "O(1)" "Begins to count how much each key is used."
        "<metrics: METRICS count [CPU] [NET]> [COUNT k=integer] [DURATION seconds] [SAMPLE ratio=integer] [slots: SLOTS count slot [slot ...]]";
    "hotkeys|get" 2 [ADMIN NOSCRIPT] [ADMIN SLOW DANGEROUS] [] ["nondeterministic_output", "request_policy:special", "response_policy:special" READS_ALL_KEYS CALLABLE OF_GROUP] Server(hotkeys::get)
        => "8.6.0" "server" "O(N log N) with N keys that were counted." "Shows the keys that were used most." "";
    "hotkeys|stop" 2 [ADMIN NOSCRIPT] [ADMIN SLOW DANGEROUS] [] ["request_policy:special" READS_ALL_KEYS OF_GROUP] Server(hotkeys::stop)
        => "8.6.0" "server" "O(1)" "Stops counting; the result can still be read." "";
    "hotkeys|help" 2 [LOADING STALE] [SLOW] [] [] Server(hotkeys::help)
        => "8.6.1" "server" "O(1)" "Lists the subcommands of HOTKEYS." "";
    "hotkeys|reset" 2 [ADMIN NOSCRIPT] [ADMIN SLOW DANGEROUS] [] ["request_policy:special" READS_ALL_KEYS OF_GROUP] Server(hotkeys::reset)
        => "8.6.0" "server" "O(N) with N keys that were counted." "Forgets which keys were used most." "";
};

static HISTORY: &[Command] = &commands! {
    "history|changes" -2 [NOSCRIPT BLOCKING STALE] [READ SLOW BLOCKING DANGEROUS] [] ["nondeterministic_output" READS_RECORDING CALLABLE] Server(undo::ask)
        => "0.1.0" "server" "O(N) with N recorded changes, on a thread of its own." "Lists recorded changes, the newest first."
        "[KEY pattern [KEY pattern ...]] [NAME name [NAME name ...]] [DB index=integer] [CLIENT who] [COMMAND command] [SINCE since-microseconds=integer] [UNTIL until-microseconds=integer] [CHANGE change] [BEFORE id] [COUNT count] [ELEMENTS elements=integer]";
    "history|help" 2 [LOADING STALE] [SLOW] [] [] Server(undo::history_help)
        => "0.1.0" "server" "O(1)" "Lists the subcommands of HISTORY." "";
    "history|info" 2 [NOSCRIPT BLOCKING STALE] [READ SLOW BLOCKING DANGEROUS] [] ["nondeterministic_output" READS_RECORDING CALLABLE] Server(undo::ask)
        => "0.1.0" "server" "O(N) with N files, on a thread of its own." "Tells how far back the recording goes." "";
    "history|key" -3 [NOSCRIPT BLOCKING STALE] [READ SLOW BLOCKING DANGEROUS] [at(2, RO | ACCESS)] ["nondeterministic_output" READS_RECORDING CALLABLE] Server(undo::ask)
        => "0.1.0" "server" "O(N) with N recorded changes, on a thread of its own." "Lists the changes of a key, with its value before and after each."
        "key [BEFORE id] [COUNT count] [ELEMENTS elements=integer]";
};

static UNDO: &[Command] = &commands! {
    "undo|count" -3 [NOSCRIPT BLOCKING STALE] [READ SLOW BLOCKING DANGEROUS] [] ["nondeterministic_output" READS_RECORDING] Server(undo::ask)
        => "0.1.0" "server" "O(N) with N recorded changes, on a thread of its own." "Counts the recorded changes that a plan would take back."
        "[KEY pattern [KEY pattern ...]] [NAME name [NAME name ...]] [DB index=integer] [CLIENT who] [COMMAND command] [SINCE since-microseconds=integer] [UNTIL until-microseconds=integer] [CHANGE change] [TO time-or-id]";
    "undo|define" -7 [WRITE DENYOOM NOSCRIPT NO_MULTI] [WRITE SLOW DANGEROUS] [] [CALLABLE] Server(undo::steps::define)
        => "0.1.0" "server" "O(N) with N definitions, and that of the command." "A step of a plan: changes an index, alias or dictionary unless it has changed."
        "label kind name expected command argument [argument ...]" flag "syscmd";
    "undo|delete" -6 [WRITE NOSCRIPT NO_MULTI] [KEYSPACE WRITE SLOW DANGEROUS] [at(2, RW | ACCESS | DELETE)] [CALLABLE] Server(undo::steps::delete)
        => "0.1.0" "server" "O(N) with N elements." "A step of a plan: deletes a key, or some of its elements, unless they have changed."
        "key label plan expected [EXACT] [RECEIPT receipt] [origin: SOURCE series=string fingerprint] [elements: ELEMENTS type numelements=integer <element: operation name digest text deadline=integer> [element ...]]" flag "syscmd";
    "undo|end" 3 [NOSCRIPT STALE] [READ SLOW DANGEROUS] [] [READS_RECORDING CALLABLE] Server(undo::end)
        => "0.1.0" "server" "O(1)" "Drops a plan." "plan";
    "undo|function" -5 [WRITE DENYOOM NOSCRIPT NO_MULTI] [WRITE SLOW DANGEROUS SCRIPTING] [] [CALLABLE] Server(undo::steps::function)
        => "0.1.0" "server" "O(1), and compiling the library." "A step of a plan: restores a library unless it has changed."
        "library label expected [code]" flag "syscmd";
    "undo|help" 2 [LOADING STALE] [SLOW] [] [] Server(undo::undo_help)
        => "0.1.0" "server" "O(1)" "Lists the subcommands of UNDO." "";
    "undo|next" -4 [NOSCRIPT BLOCKING STALE] [READ SLOW BLOCKING DANGEROUS] [] ["nondeterministic_output" READS_RECORDING CALLABLE] Server(undo::next)
        => "0.1.0" "server" "O(N) with N items." "Gives the next items of a plan, with the commands that carry them out."
        "plan cursor [COUNT count] [BRIEF] [KEPT]";
    "undo|plan" -3 [NOSCRIPT BLOCKING STALE] [READ SLOW BLOCKING DANGEROUS] [] ["nondeterministic_output" READS_RECORDING CALLABLE] Server(undo::plan)
        => "0.1.0" "server" "O(N) with N recorded changes, on a thread of its own." "Works out what takes recorded changes back, without changing anything."
        "[KEY pattern [KEY pattern ...]] [NAME name [NAME name ...]] [DB index=integer] [CLIENT who] [COMMAND command] [SINCE since-microseconds=integer] [UNTIL until-microseconds=integer] [CHANGE change] [TO time-or-id] [OVERWRITE] [LABEL label]";
    "undo|restore" -8 [WRITE DENYOOM NOSCRIPT NO_MULTI] [KEYSPACE WRITE SLOW DANGEROUS] [at(2, RW | ACCESS | UPDATE)] [CALLABLE] Server(undo::steps::restore)
        => "0.1.0" "server" "O(N) with N elements." "A step of a plan: restores a key, or some of its elements, unless they have changed."
        "key label plan expected wanted payload [EXACT] [RECEIPT receipt] [origin: SOURCE series=string fingerprint] [FLAGS flags=integer] [fields: FIELDS numfields=integer <data: field deadline=integer value> [data ...]] [elements: ELEMENTS type numelements=integer <element: operation name digest text deadline=integer> [element ...]]" flag "syscmd";
    "undo|watch" 2 [NOSCRIPT NO_MULTI STALE] [SLOW DANGEROUS] [] [] Server(undo::watch)
        => "0.1.0" "server" "O(1)" "Notes which keys are written, for the steps of another server's plan." "" flag "syscmd";
};
