//! The commands of a server in Sentinel mode: those that Redis 8 has there, and Valkey's names for some.

use alloc::vec::Vec;

use super::{ACL, CLIENT, COMMAND, introspection};
use crate::commands::connection;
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

static SENTINEL_MODE: &[Command] = &commands! {
    "ping" -1 [FAST NO_STATE ALLOW_SUBSCRIBED ALLOW_SUSPENDED] [FAST CONNECTION] [] ["request_policy:all_shards", "response_policy:all_succeeded" REPORTS_DISK_ERROR SHOWS] Server(connection::ping);
    "hello" -1 [NOSCRIPT LOADING STALE FAST NO_AUTH ALLOW_BUSY ALLOW_SUSPENDED] [FAST CONNECTION] [] [] Server(connection::hello);
    "auth" -2 [NOSCRIPT LOADING STALE FAST NO_AUTH ALLOW_BUSY ALLOW_SUSPENDED] [FAST CONNECTION] [] [] Server(connection::auth);
    "client" -2 [] [SLOW] [] [KEEPS_CACHING] Container => CLIENT_IN_SENTINEL;
    "acl" -2 [] [SLOW] [] [] Container => ACL;
    "command" -1 [LOADING STALE] [SLOW CONNECTION] [] ["nondeterministic_output_order"] Server(introspection::all) => COMMAND;
    "info" -1 [LOADING STALE ALLOW_SUSPENDED] [SLOW DANGEROUS] [] ["nondeterministic_output", "request_policy:all_shards", "response_policy:special" SHOWS] Server(info::info);
    "role" 1 [NOSCRIPT LOADING STALE FAST] [ADMIN FAST DANGEROUS] [] [SHOWS] Server(sentinel::role);
    "shutdown" -1 [ADMIN NOSCRIPT LOADING STALE NO_MULTI ALLOW_BUSY] [ADMIN SLOW DANGEROUS] [] [] Server(persistence::shutdown);
    "publish" 3 [PUBSUB LOADING STALE FAST MAY_REPLICATE] [PUBSUB FAST] [] [] Server(sentinel::publish);
    "subscribe" -2 [PUBSUB NOSCRIPT LOADING STALE ALLOW_SUBSCRIBED] [PUBSUB SLOW] [] [SUBSCRIBES] Server(pubsub::subscribe);
    "unsubscribe" -1 [PUBSUB NOSCRIPT LOADING STALE ALLOW_SUBSCRIBED] [PUBSUB SLOW] [] [] Server(pubsub::unsubscribe);
    "psubscribe" -2 [PUBSUB NOSCRIPT LOADING STALE ALLOW_SUBSCRIBED] [PUBSUB SLOW] [] [SUBSCRIBES_TO_PATTERNS] Server(pubsub::psubscribe);
    "punsubscribe" -1 [PUBSUB NOSCRIPT LOADING STALE ALLOW_SUBSCRIBED] [PUBSUB SLOW] [] [] Server(pubsub::punsubscribe);
    "sentinel" -2 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Container => SENTINEL;
};

/// Redis's subcommands of CLIENT there: without those at the beginning, which it lacks.
static CLIENT_IN_SENTINEL: &[Command] = CLIENT.split_at(5).1;

static SENTINEL: &[Command] = &commands! {
    "sentinel|ckquorum" 3 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::ckquorum);
    "sentinel|config" -4 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::config);
    "sentinel|debug" -2 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::debug);
    "sentinel|failover" -3 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::failover);
    "sentinel|flushconfig" 2 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::flushconfig);
    "sentinel|get-master-addr-by-name" 3 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::get_master_addr_by_name);
    "sentinel|get-primary-addr-by-name" 3 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::get_master_addr_by_name);
    "sentinel|help" 2 [LOADING STALE] [SLOW] [] [] Server(sentinel::help);
    "sentinel|info-cache" -3 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::info_cache);
    "sentinel|is-master-down-by-addr" 6 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::is_master_down_by_addr);
    "sentinel|is-primary-down-by-addr" 6 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::is_master_down_by_addr);
    "sentinel|master" 3 [ADMIN] [ADMIN SLOW DANGEROUS] [] [SHOWS] Server(sentinel::master);
    "sentinel|masters" 2 [ADMIN] [ADMIN SLOW DANGEROUS] [] [SHOWS] Server(sentinel::masters);
    "sentinel|monitor" 6 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::monitor);
    "sentinel|myid" 2 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::myid);
    "sentinel|pending-scripts" 2 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::pending_scripts);
    "sentinel|primaries" 2 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::masters);
    "sentinel|primary" 3 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::master);
    "sentinel|remove" 3 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::remove);
    "sentinel|replicas" 3 [ADMIN] [ADMIN SLOW DANGEROUS] [] [SHOWS] Server(sentinel::replicas);
    "sentinel|reset" 3 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::reset);
    "sentinel|sentinels" 3 [ADMIN] [ADMIN SLOW DANGEROUS] [] [SHOWS] Server(sentinel::sentinels);
    "sentinel|set" -5 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::set);
    "sentinel|simulate-failure" -3 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::simulate_failure);
    "sentinel|slaves" 3 [ADMIN] [ADMIN SLOW DANGEROUS] [] [] Server(sentinel::replicas);
};

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::docs;

    #[test]
    fn clients_of_a_sentinel_have_the_subcommands_of_redis() {
        let names = CLIENT_IN_SENTINEL.iter().map(Command::last_name);
        let names: Vec<&str> = names.collect();
        assert_eq!(names.len(), 17, "{names:?}");
        assert!(!names.contains(&"no-touch") && names.contains(&"caching"));
    }

    #[test]
    fn every_command_of_a_sentinel_has_documentation() {
        for command in Index::sentinel(&[]).all() {
            assert!(docs::find(command.name).is_some(), "{}", command.name);
        }
    }
}
