//! Rows of the command table. The server: its configuration, users and files.

use crate::commands::{debug, introspection};
use crate::executor::table::Handler::{Container, Server};
use crate::executor::table::{Command, commands};
use crate::features::acl::commands::{self as acl, roles};
use crate::features::config::commands as config;
use crate::features::monitoring::commands::info;
use crate::features::persistence::commands::{self as persistence, backup};

pub(super) static SERVER: &[Command] = &commands! {
    "acl" -2 [] [SLOW] [] [] Container => ACL
        => "6.0.0" "server" "O(1) or O(N), by subcommand." "Holds the commands about users and what they may do." "";
    "command" -1 [LOADING STALE] [SLOW CONNECTION] [] ["nondeterministic_output_order"] Server(introspection::all) => COMMAND
        => "2.8.13" "server" "O(N) with N commands." "Describes all commands." "";
    "info" -1 [LOADING STALE ALLOW_SUSPENDED] [SLOW DANGEROUS] [] ["nondeterministic_output", "request_policy:all_shards", "response_policy:special" SHOWS CALLABLE] Server(info::info)
        => "1.0.0" "server" "O(1)" "Reports on the server, section by section." "[section [section ...]]"
        changed "7.0.0" "Takes several sections.";
    "time" 1 [LOADING STALE FAST NO_STATE ALLOW_SUSPENDED] [FAST] [] ["nondeterministic_output" ANY_NODE SHOWS] Server(info::time)
        => "2.6.0" "server" "O(1)" "Tells the server's Unix time in seconds and microseconds." "";
    "debug" -2 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] [READS_ALL_KEYS WRITES_ALL_KEYS] Server(debug::debug)
        => "1.0.0" "server" "O(1) or O(N), by subcommand." "Holds the commands with which the server is tested." "" flag "syscmd";
    "config" -2 [] [SLOW] [] [] Container => CONFIG
        => "2.0.0" "server" "O(1) or O(N), by subcommand." "Holds the commands about the server's settings." "";
};

pub(super) static COMMAND: &[Command] = &commands! {
    "command|count" 2 [LOADING STALE] [SLOW CONNECTION] [] [] Server(introspection::count)
        => "2.8.13" "server" "O(1)" "Counts the commands." "";
    "command|docs" -2 [LOADING STALE] [SLOW CONNECTION] [] ["nondeterministic_output_order"] Server(introspection::docs)
        => "7.0.0" "server" "O(N) with N commands asked for." "Shows what commands are for and which arguments they take."
        "[command-name [command-name ...]]";
    "command|getkeys" -3 [LOADING STALE] [SLOW CONNECTION] [] [] Server(introspection::getkeys)
        => "2.8.13" "server" "O(N) with N arguments." "Finds the keys in a whole command." "command [arg [arg ...]]";
    "command|getkeysandflags" -3 [LOADING STALE] [SLOW CONNECTION] [] [] Server(introspection::getkeysandflags)
        => "7.0.0" "server" "O(N) with N arguments." "Finds the keys in a whole command, and what would be done with each." "command [arg [arg ...]]";
    "command|help" 2 [LOADING STALE] [SLOW CONNECTION] [] [] Server(introspection::help)
        => "5.0.0" "server" "O(1)" "Lists the subcommands of COMMAND." "";
    "command|info" -2 [LOADING STALE] [SLOW CONNECTION] [] ["nondeterministic_output_order"] Server(introspection::info)
        => "2.8.13" "server" "O(N) with N commands asked for." "Describes some commands, or all." "[command-name [command-name ...]]"
        changed "7.0.0" "Without names, it describes all commands.";
    "command|list" -2 [LOADING STALE] [SLOW CONNECTION] [] ["nondeterministic_output_order"] Server(introspection::list)
        => "7.0.0" "server" "O(N) with N commands." "Names the commands."
        "[filterby: FILTERBY <MODULE module-name | ACLCAT category | PATTERN pattern>]";
};

static CONFIG: &[Command] = &commands! {
    "config|get" -3 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] [SHOWS] Server(config::get)
        => "2.0.0" "server" "O(N) with N settings asked for." "Reads the settings that match some patterns." "parameter [parameter ...]"
        changed "7.0.0" "Takes several patterns.";
    "config|help" 2 [LOADING STALE] [SLOW] [] [] Server(config::help)
        => "5.0.0" "server" "O(1)" "Lists the subcommands of CONFIG." "";
    "config|info" -3 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] [SHOWS] Server(config::info)
        => "9.2.0" "server" "O(N) with N directives." "Describes the directives that match some patterns: their types, bounds and traits." "parameter [parameter ...]";
    "config|resetstat" 2 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] ["request_policy:all_nodes", "response_policy:all_succeeded" OF_GROUP CHANGES_SESSION] Server(config::resetstat)
        => "2.0.0" "server" "O(1)" "Sets the counters that INFO shows back to zero." "";
    "config|rewrite" 2 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] ["request_policy:all_nodes", "response_policy:all_succeeded"] Server(config::rewrite)
        => "2.8.0" "server" "O(1)" "Brings the configuration file in line with the settings in force." "";
    "config|set" -4 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] ["request_policy:all_nodes", "response_policy:all_succeeded"] Server(config::set)
        => "2.0.0" "server" "O(N) with N settings given." "Changes settings while the server runs." "<data: parameter value> [data ...]"
        changed "7.0.0" "Takes several settings.";
};

pub(super) static ACL: &[Command] = &commands! {
    "acl|cat" -2 [NOSCRIPT LOADING STALE] [SLOW] [] [] Server(acl::cat)
        => "6.0.0" "server" "O(1), since the categories and commands are what they are." "Lists the categories of commands, or the commands in one."
        "[category]";
    "acl|delrole" -3 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] ["request_policy:all_nodes", "response_policy:all_succeeded"] Server(roles::delrole)
        => "9.2.0" "server" "O(N) for each role, with N users." "Removes roles that no user holds." "role [role ...]";
    "acl|deluser" -3 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] ["request_policy:all_nodes", "response_policy:all_succeeded"] Server(acl::deluser)
        => "6.0.0" "server" "O(N) with N connections." "Removes users, and closes their connections." "username [username ...]";
    "acl|digest" 2 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] [SHOWS] Server(acl::digest)
        => "9.2.0" "server" "O(N) with N users and roles." "Tells a hash of all users and roles, to compare servers by." "";
    "acl|dryrun" -4 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] [] Server(acl::dryrun)
        => "7.0.0" "server" "O(1)" "Tells whether a user may run a command, without running it." "username command=string [arg [arg ...]]";
    "acl|genpass" -2 [NOSCRIPT LOADING STALE] [SLOW] [] [] Server(acl::genpass)
        => "6.0.0" "server" "O(1)" "Makes up a password that nobody can guess." "[bits=integer]";
    "acl|getrole" 3 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] [SHOWS] Server(roles::getrole)
        => "9.2.0" "server" "O(N) with N users." "Shows what a role grants, and who holds it." "role";
    "acl|getuser" 3 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] [SHOWS] Server(acl::getuser)
        => "6.0.0" "server" "O(N) with N rules of the user." "Shows what a user may do." "username"
        changed "6.2.0" "Shows patterns of channels."
        changed "7.0.0" "Shows selectors, and patterns as they are written in rules.";
    "acl|help" 2 [LOADING STALE] [SLOW] [] [] Server(acl::help)
        => "6.0.0" "server" "O(1)" "Lists the subcommands of ACL." "";
    "acl|list" 2 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] [SHOWS] Server(acl::list)
        => "6.0.0" "server" "O(N) with N users." "Shows all users as lines of the ACL file." "";
    "acl|load" 2 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] [] Server(acl::load)
        => "6.0.0" "server" "O(N) with N users." "Takes the users from the ACL file." "";
    "acl|log" -2 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] [SHOWS READS_ALL_KEYS] Server(acl::log)
        => "6.0.0" "server" "O(N) with N entries shown." "Shows what was refused lately, or forgets it." "[operation: count=integer | RESET]"
        changed "7.2.0" "Entries have an ID and the times of their first and last event.";
    "acl|roles" 2 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] [SHOWS] Server(roles::roles)
        => "9.2.0" "server" "O(N) with N roles." "Lists the names of all roles." "";
    "acl|save" 2 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] ["request_policy:all_nodes", "response_policy:all_succeeded"] Server(acl::save)
        => "6.0.0" "server" "O(N) with N users." "Writes the users to the ACL file." "";
    "acl|setrole" -3 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] ["request_policy:all_nodes", "response_policy:all_succeeded"] Server(roles::setrole)
        => "9.2.0" "server" "O(N) with N users and connections." "Makes a role, or changes what it grants to the users with the rule `role=NAME`." "role [rule=string [rule ...]]";
    "acl|setuser" -3 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] ["request_policy:all_nodes", "response_policy:all_succeeded"] Server(acl::setuser)
        => "6.0.0" "server" "O(N) with N rules given." "Makes a user, or changes what it may do." "username [rule=string [rule ...]]"
        changed "6.2.0" "Rules about channels."
        changed "7.0.0" "Selectors, and rules that tell reading from writing.";
    "acl|users" 2 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS] [] [SHOWS] Server(acl::users)
        => "6.0.0" "server" "O(N) with N users." "Lists the names of all users." "";
    "acl|whoami" 2 [NOSCRIPT LOADING STALE] [SLOW] [] [] Server(acl::whoami)
        => "6.0.0" "server" "O(1)" "Tells who this connection is." "";
};

static BACKUP: &[Command] = &commands! {
    "backup|start" 2 [NO_ASYNC_LOADING ADMIN NOSCRIPT] [ADMIN SLOW DANGEROUS] [] [] Server(backup::start)
        => "8.10.0" "server" "O(1)" "Begins a backup in `backupdirname`: a snapshot, and the writes that follow it." "";
    "backup|seal" 2 [ADMIN NOSCRIPT] [ADMIN SLOW DANGEROUS] [] [] Server(backup::seal)
        => "8.10.0" "server" "O(1)" "Ends the backup with the writes so far, and replies when it is durable." "";
    "backup|list" 2 [ADMIN STALE] [ADMIN SLOW DANGEROUS] [] [] Server(backup::list)
        => "8.10.0" "server" "O(1)" "Lists the backup's files that are complete." "";
    "backup|status" 2 [ADMIN STALE] [ADMIN SLOW DANGEROUS] [] [] Server(backup::status)
        => "8.10.0" "server" "O(1)" "Shows the backup's state, error and times." "";
    "backup|abort" 2 [ADMIN NOSCRIPT] [ADMIN SLOW DANGEROUS] [] [] Server(backup::abort)
        => "8.10.0" "server" "O(1)" "Gives up a backup that is not sealed, and deletes its files." "";
    "backup|cleanup" 2 [ADMIN NOSCRIPT] [ADMIN SLOW DANGEROUS] [] [] Server(backup::cleanup)
        => "8.10.0" "server" "O(1)" "Deletes a sealed backup, or what a crash has left of one." "";
    "backup|help" 2 [LOADING STALE] [SLOW] [] [] Server(backup::help)
        => "8.10.0" "server" "O(1)" "Lists the subcommands of BACKUP." "";
};

pub(super) static PERSISTENCE: &[Command] = &commands! {
    "backup" -2 [] [SLOW] [] [] Container => BACKUP
        => "8.10.0" "server" "O(1)" "Holds the commands that write a backup of this server." "";
    "lastsave" 1 [LOADING STALE FAST] [ADMIN FAST DANGEROUS] [] ["nondeterministic_output"] Server(persistence::lastsave)
        => "1.0.0" "server" "O(1)" "Tells the Unix time of the last snapshot that reached the disk." "";
    "save" 1 [NO_ASYNC_LOADING ADMIN NOSCRIPT NO_MULTI] [ADMIN SLOW DANGEROUS] [] [] Server(persistence::save)
        => "1.0.0" "server" "O(N) with N keys in all databases." "Writes a snapshot to disk and answers when it is there." "";
    "bgsave" -1 [NO_ASYNC_LOADING ADMIN NOSCRIPT] [ADMIN SLOW DANGEROUS] [] [] Server(persistence::bgsave)
        => "1.0.0" "server" "O(1)" "Starts to write a snapshot to disk, in the background." "[operation: SCHEDULE@3.2.2 | CANCEL@8.1.0]"
        changed "3.2.2" "New option `SCHEDULE`.";
    "bgrewriteaof" 1 [NO_ASYNC_LOADING ADMIN NOSCRIPT] [ADMIN SLOW DANGEROUS] [] [] Server(persistence::bgrewriteaof)
        => "1.0.0" "server" "O(1)" "Starts to replace the append-only file by a compact one, in the background." "";
    "shutdown" -1 [ADMIN NOSCRIPT LOADING STALE NO_MULTI ALLOW_BUSY] [ADMIN SLOW DANGEROUS] [] [] Server(persistence::shutdown)
        => "1.0.0" "server" "O(N) with N keys when saving, otherwise O(1)." "Ends the server, with its data on disk if so set."
        "[save-selector: NOSAVE | SAVE] [NOW@7.0.0] [FORCE@7.0.0] [SAFE] [FAILOVER] [ABORT@7.0.0]"
        changed "7.0.0" "New options `NOW`, `FORCE` and `ABORT`.";
};
