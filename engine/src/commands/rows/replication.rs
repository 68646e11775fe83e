//! Rows of the command table. Replication and groups.

use crate::executor::table::Handler::{Container, Server};
use crate::executor::table::{Command, commands};
use crate::features::forwarding::commands as node_call;
use crate::features::group::commands as group;
use crate::features::group::commands::proof;
use crate::features::replication::commands as replication;
use crate::features::settings::commands as settings;

pub(super) static REPLICATION: &[Command] = &commands! {
    "replicaof" 3 [NO_ASYNC_LOADING ADMIN NOSCRIPT STALE] [ADMIN SLOW DANGEROUS] [] [CHANGES_PRIMARY] Server(replication::replicaof)
        => "5.0.0" "server" "O(1)" "Makes this server the replica of another, or a primary again."
        "<args: <host-port: host port> | <no-one: NO ONE>>";
    "slaveof" 3 [NO_ASYNC_LOADING ADMIN NOSCRIPT STALE] [ADMIN SLOW DANGEROUS] [] [CHANGES_PRIMARY] Server(replication::slaveof)
        => "1.0.0" "server" "O(1)" "Makes this server the replica of another, or a primary again."
        "<args: <host-port: host port> | <no-one: NO ONE>>"
        deprecated "5.0.0" "`REPLICAOF`";
    "failover" -1 [ADMIN NOSCRIPT STALE] [ADMIN SLOW DANGEROUS] [] [] Server(replication::failover)
        => "6.2.0" "server" "O(1)" "Hands this primary's role to one of its replicas."
        "[target: TO host port [FORCE]] [ABORT] [TIMEOUT milliseconds]";
    "replconf" -1 [ADMIN NOSCRIPT LOADING STALE ALLOW_BUSY] [ADMIN SLOW DANGEROUS] [] [FROM_REPLICA] Server(replication::replconf)
        => "3.0.0" "server" "O(1)" "Is how a replica and its primary agree on the details." "" flag "syscmd";
    "psync" -3 [NO_ASYNC_LOADING ADMIN NO_MULTI NOSCRIPT] [ADMIN SLOW DANGEROUS] [] [CONTINUES_STREAM] Server(replication::psync)
        => "2.8.0" "server" "" "Is how a replica asks for the stream of changes." "replicationid offset";
    "sync" 1 [NO_ASYNC_LOADING ADMIN NO_MULTI NOSCRIPT] [ADMIN SLOW DANGEROUS] [] [] Server(replication::sync)
        => "1.0.0" "server" "" "Is how an old replica asks for the data and the stream of changes." "";
    "role" 1 [NOSCRIPT LOADING STALE FAST] [ADMIN FAST DANGEROUS] [] [SHOWS] Server(replication::role)
        => "2.8.12" "server" "O(1)" "Tells this server's part in replication." "";
    "wait" 3 [BLOCKING] [SLOW BLOCKING CONNECTION] [] ["request_policy:all_shards", "response_policy:agg_min" NEEDS_LEADER] Server(replication::wait)
        => "3.0.0" "generic" "O(1)" "Waits until replicas have acknowledged this connection's writes." "numreplicas timeout";
    "waitaof" 4 [BLOCKING] [SLOW BLOCKING CONNECTION] [] ["request_policy:all_shards", "response_policy:agg_min" NEEDS_LEADER] Server(replication::waitaof)
        => "7.2.0" "generic" "O(1)" "Waits until this connection's writes are on the disks of the server and of replicas."
        "numlocal=integer numreplicas timeout";
    "group" -2 [] [SLOW] [] [] Container => GROUP
        => "0.1.0" "server" "O(1) or O(N), by subcommand." "Holds the commands about a group." "";
};

static GROUP: &[Command] = &commands! {
    "group|add" 3 [ADMIN NOSCRIPT NO_MULTI LOADING STALE] [ADMIN SLOW DANGEROUS] [] [NEEDS_LEADER] Server(group::add)
        => "0.1.0" "server" "O(N) with N members." "Makes the server at an address a member of the group." "address";
    "group|call" -4 [NOSCRIPT NO_MULTI STALE] [SLOW DANGEROUS] [] ["nondeterministic_output"] Server(node_call::in_group)
        => "0.1.0" "server" "O(1), and that of the command." "Sends another member of the group a command that concerns it, such as INFO." "address command [arg [arg ...]]";
    "group|forward" 5 [ADMIN NOSCRIPT NO_MULTI LOADING STALE ALLOW_BUSY ALLOW_SUSPENDED] [ADMIN SLOW DANGEROUS] [] [FROM_MEMBER] Server(group::forward)
        => "0.1.0" "server" "O(1)" "Used between members, to prepare a connection for GROUP CALL."
        "protocol index=integer username" flag "syscmd";
    "group|handover" -2 [ADMIN NOSCRIPT NO_MULTI LOADING STALE] [ADMIN SLOW DANGEROUS] [] [NEEDS_LEADER] Server(group::handover)
        => "0.1.0" "server" "O(N) with N members." "Lets another member lead the group." "[address]";
    "group|hello" -3 [ADMIN NOSCRIPT NO_MULTI LOADING STALE ALLOW_BUSY ALLOW_SUSPENDED] [ADMIN SLOW DANGEROUS] [] [FROM_MEMBER] Server(group::hello)
        => "0.1.0" "server" "O(N) with N members." "Used between members, to exchange their state." "status [node]" flag "syscmd";
    "group|help" 2 [LOADING STALE] [SLOW] [] [] Server(group::help)
        => "0.1.0" "server" "O(N) with N members." "Lists the subcommands of GROUP." "";
    "group|join" 2 [ADMIN NOSCRIPT NO_MULTI LOADING STALE] [ADMIN SLOW DANGEROUS] [] [] Server(group::join)
        => "0.1.0" "server" "O(N) with N members." "Lets the group replace this server's own data." "";
    "group|prove" 5 [NOSCRIPT NO_MULTI LOADING STALE NO_AUTH ALLOW_BUSY ALLOW_SUSPENDED] [SLOW CONNECTION] [] [FROM_MEMBER] Server(proof::prove)
        => "0.2.0" "server" "O(N) with N passwords." "Used between members, to show that they know the password before one logs in."
        "challenge proof second-proof" flag "syscmd";
    "group|recover" -2 [ADMIN NOSCRIPT NO_MULTI LOADING STALE] [ADMIN SLOW DANGEROUS] [] [] Server(group::recover)
        => "0.1.0" "server" "O(N) with N members." "Goes on from this server's data, without a majority that is gone for good." "[FORCE]";
    "group|remove" 3 [ADMIN NOSCRIPT NO_MULTI LOADING STALE] [ADMIN SLOW DANGEROUS] [] [NEEDS_LEADER] Server(group::remove)
        => "0.1.0" "server" "O(N) with N members." "Takes a member out of the group." "address";
    "group|restore" 3 [ADMIN NOSCRIPT NO_MULTI STALE] [ADMIN SLOW DANGEROUS] [] [] Server(group::restore)
        => "0.1.0" "server" "O(N) with N keys." "Replaces the data of all members by that of a snapshot file." "file";
    "group|settings" 2 [ADMIN NOSCRIPT NO_MULTI STALE ALLOW_BUSY ALLOW_SUSPENDED] [ADMIN SLOW DANGEROUS] [] [FROM_MEMBER] Server(settings::settings)
        => "0.2.0" "server" "O(N) with N users." "Used between members, to get the users and directives of the group." "" flag "syscmd";
    "group|status" 2 [NOSCRIPT LOADING STALE] [SLOW] [] ["nondeterministic_output" SHOWS] Server(group::status)
        => "0.1.0" "server" "O(N) with N members." "Shows the group as this server sees it." "";
    "group|tunnel" 3 [ADMIN NOSCRIPT NO_MULTI LOADING STALE ALLOW_BUSY ALLOW_SUSPENDED] [ADMIN SLOW DANGEROUS] [] [FROM_MEMBER] Server(group::tunnel)
        => "0.2.0" "server" "O(1)" "Used between members, to pass clients on to the leader." "origin=integer" flag "syscmd";
};
