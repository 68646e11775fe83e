//! The commands of a server in Sentinel mode: those that Redis 8 has there, and Valkey's names for some.

use alloc::vec::Vec;

use super::clients::{self, CLIENT};
use super::replication;
use super::server::{self, ACL, COMMAND};
use crate::commands::connection;
use crate::commands::introspection;
use crate::executor::table::Handler::{Container, Server};
use crate::executor::table::{Command, Index, commands};
use crate::features::monitoring::commands::info;
use crate::features::persistence::commands as persistence;
use crate::features::pubsub;
use crate::features::sentinel::commands as sentinel;

static GROUPS: &[&[Command]] = &[SENTINEL_MODE];

impl Index {
    /// The commands of Sentinel mode, of which some have other names, or (if the new name is empty) none.
    pub fn sentinel(names: &[(Vec<u8>, Vec<u8>)]) -> Index {
        Index::with_names(GROUPS, names)
    }
}

pub(super) static SENTINEL_MODE: &[Command] = &commands! {
    "ping" -1 [FAST NO_STATE ALLOW_SUBSCRIBED ALLOW_SUSPENDED] [FAST CONNECTION] [] ["request_policy:all_shards", "response_policy:all_succeeded" REPORTS_DISK_ERROR SHOWS] Server(connection::ping)
        => [as in clients::CONNECTION];
    "hello" -1 [NOSCRIPT LOADING STALE FAST NO_AUTH ALLOW_BUSY ALLOW_SUSPENDED] [FAST CONNECTION] [] [] Server(connection::hello)
        => [as in clients::CONNECTION];
    "auth" -2 [NOSCRIPT LOADING STALE FAST NO_AUTH ALLOW_BUSY ALLOW_SUSPENDED] [FAST CONNECTION] [] [] Server(connection::auth)
        => [as in clients::CONNECTION];
    "client" -2 [] [SLOW] [] [KEEPS_CACHING] Container => CLIENT_IN_SENTINEL
        => [as in clients::CONNECTION];
    "acl" -2 [] [SLOW] [] [] Container => ACL
        => [as in server::SERVER];
    "command" -1 [LOADING STALE] [SLOW CONNECTION] [] ["nondeterministic_output_order"] Server(introspection::all) => COMMAND
        => [as in server::SERVER];
    "info" -1 [LOADING STALE ALLOW_SUSPENDED] [SLOW DANGEROUS] [] ["nondeterministic_output", "request_policy:all_shards", "response_policy:special" SHOWS] Server(info::info)
        => [as in server::SERVER];
    "role" 1 [NOSCRIPT LOADING STALE FAST] [ADMIN FAST DANGEROUS] [] [SHOWS] Server(sentinel::role)
        => [as in replication::REPLICATION];
    "shutdown" -1 [ADMIN NOSCRIPT LOADING STALE NO_MULTI ALLOW_BUSY] [ADMIN SLOW DANGEROUS] [] [] Server(persistence::shutdown)
        => [as in server::PERSISTENCE];
    "publish" 3 [PUBSUB LOADING STALE FAST MAY_REPLICATE] [PUBSUB FAST] [] [] Server(sentinel::publish)
        => [as in clients::PUBSUB_GROUP];
    "subscribe" -2 [PUBSUB NOSCRIPT LOADING STALE ALLOW_SUBSCRIBED] [PUBSUB SLOW] [] [SUBSCRIBES] Server(pubsub::subscribe)
        => [as in clients::PUBSUB_GROUP];
    "unsubscribe" -1 [PUBSUB NOSCRIPT LOADING STALE ALLOW_SUBSCRIBED] [PUBSUB SLOW] [] [] Server(pubsub::unsubscribe)
        => [as in clients::PUBSUB_GROUP];
    "psubscribe" -2 [PUBSUB NOSCRIPT LOADING STALE ALLOW_SUBSCRIBED] [PUBSUB SLOW] [] [SUBSCRIBES_TO_PATTERNS] Server(pubsub::psubscribe)
        => [as in clients::PUBSUB_GROUP];
    "punsubscribe" -1 [PUBSUB NOSCRIPT LOADING STALE ALLOW_SUBSCRIBED] [PUBSUB SLOW] [] [] Server(pubsub::punsubscribe)
        => [as in clients::PUBSUB_GROUP];
    "sentinel" -2 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Container => SENTINEL
        => "2.8.4" "sentinel" "O(1) or O(N), by subcommand." "Holds the commands of a sentinel." "";
};

/// Redis's subcommands of CLIENT there: without those at the beginning, which it lacks.
static CLIENT_IN_SENTINEL: &[Command] = CLIENT.split_at(5).1;

pub(super) static SENTINEL: &[Command] = &commands! {
    "sentinel|ckquorum" 3 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::ckquorum)
        => "2.8.4" "sentinel" "O(N) with N sentinels of the group." "Tells whether enough sentinels can be reached for a failover." "master-name";
    "sentinel|config" -4 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::config)
        => "6.2.0" "sentinel" "O(N) with N settings given." "Shows or changes the settings of all groups."
        "<action: <set: SET parameter value> | <get: GET parameter>>";
    "sentinel|debug" -2 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::debug)
        => "7.0.0" "sentinel" "O(N) with N periods given." "Shows or changes how often the sentinel does what."
        "[data: parameter value [parameter value ...]]";
    "sentinel|failover" -3 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::failover)
        => "2.8.4" "sentinel" "O(N) with N replicas." "Replaces the primary by one of its replicas." "master-name [mode: COORDINATED@9.0.0 | FORCE]";
    "sentinel|flushconfig" 2 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::flushconfig)
        => "2.8.4" "sentinel" "O(N) with N servers and sentinels known." "Writes the configuration file again." "";
    "sentinel|get-master-addr-by-name" 3 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::get_master_addr_by_name)
        => "2.8.4" "sentinel" "O(N) with N groups." "Tells clients where the primary is." "master-name";
    "sentinel|get-primary-addr-by-name" 3 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::get_master_addr_by_name)
        => "8.0.0" "sentinel" "O(N) with N groups." "Tells clients where the primary is." "primary-name";
    "sentinel|help" 2 [LOADING STALE] [SLOW] [] [] Server(sentinel::help)
        => "6.2.0" "sentinel" "O(1)" "Lists the subcommands of SENTINEL." "";
    "sentinel|info-cache" -3 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::info_cache)
        => "3.2.0" "sentinel" "O(N) with N servers in the groups." "Shows the last INFO of a group's servers." "nodename [nodename ...]";
    "sentinel|is-master-down-by-addr" 6 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::is_master_down_by_addr)
        => "2.8.4" "sentinel" "O(N) with N groups." "Answers another sentinel whether a primary is down, with a vote if it asks for one."
        "ip port=integer current-epoch=integer runid";
    "sentinel|is-primary-down-by-addr" 6 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::is_master_down_by_addr)
        => "8.0.0" "sentinel" "O(N) with N groups." "Answers another sentinel whether a primary is down, with a vote if it asks for one."
        "ip port=integer current-epoch=integer runid";
    "sentinel|master" 3 [ADMIN] [ADMIN SLOW DANGEROUS] [] [SHOWS] Server(sentinel::master)
        => "2.8.4" "sentinel" "O(N) with N groups." "Shows the state of a primary." "master-name";
    "sentinel|masters" 2 [ADMIN] [ADMIN SLOW DANGEROUS] [] [SHOWS] Server(sentinel::masters)
        => "2.8.4" "sentinel" "O(N) with N groups." "Shows the state of all primaries." "";
    "sentinel|monitor" 6 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::monitor)
        => "2.8.4" "sentinel" "O(N) with N groups." "Begins to watch a primary." "name ip port=integer quorum=integer";
    "sentinel|myid" 2 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::myid)
        => "6.2.0" "sentinel" "O(1)" "Tells the ID of this sentinel." "";
    "sentinel|pending-scripts" 2 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::pending_scripts)
        => "2.8.4" "sentinel" "O(N) with N programs." "Lists the programs that run or wait." "";
    "sentinel|primaries" 2 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::masters)
        => "8.0.0" "sentinel" "O(N) with N groups." "Shows the state of all primaries." "";
    "sentinel|primary" 3 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::master)
        => "8.0.0" "sentinel" "O(N) with N groups." "Shows the state of a primary." "primary-name";
    "sentinel|remove" 3 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::remove)
        => "2.8.4" "sentinel" "O(N) with N groups." "Stops watching a primary." "master-name";
    "sentinel|replicas" 3 [ADMIN] [ADMIN SLOW DANGEROUS] [] [SHOWS] Server(sentinel::replicas)
        => "5.0.0" "sentinel" "O(N) with N replicas." "Shows the state of a primary's replicas." "master-name";
    "sentinel|reset" 3 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::reset)
        => "2.8.4" "sentinel" "O(N) with N groups." "Forgets the replicas and sentinels of groups, and finds them again." "pattern";
    "sentinel|sentinels" 3 [ADMIN] [ADMIN SLOW DANGEROUS] [] [SHOWS] Server(sentinel::sentinels)
        => "2.8.4" "sentinel" "O(N) with N sentinels." "Shows the other sentinels that watch a primary." "master-name";
    "sentinel|set" -5 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::set)
        => "2.8.4" "sentinel" "O(N) with N settings given." "Changes the settings of a group." "master-name <data: option value> [data ...]";
    "sentinel|simulate-failure" -3 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::simulate_failure)
        => "3.2.0" "sentinel" "O(1)" "Has the sentinel exit during the next failover." "[mode: CRASH-AFTER-ELECTION | CRASH-AFTER-PROMOTION | HELP]";
    "sentinel|slaves" 3 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::replicas)
        => "2.8.0" "sentinel" "O(N) with N replicas." "Shows the state of a primary's replicas." "master-name"
        deprecated "5.0.0" "`SENTINEL REPLICAS`";
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_of_a_sentinel_have_the_subcommands_of_redis() {
        let names = CLIENT_IN_SENTINEL.iter().map(Command::last_name);
        let names: Vec<&str> = names.collect();
        assert_eq!(names.len(), 17, "{names:?}");
        assert!(!names.contains(&"no-touch") && names.contains(&"caching"));
    }
}
