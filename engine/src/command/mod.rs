//! The command table, the documentation of commands, and the commands on the server and its connections.

pub(crate) mod acl;
#[cfg(test)]
mod acl_tests;
mod client;
mod client_filter;
#[cfg(test)]
mod client_tests;
mod cluster;
mod cluster_moves;
mod cluster_scan;
mod cluster_stats;
#[cfg(test)]
mod cluster_tests;
mod cluster_trim;
mod compression;
mod config;
mod config_reload;
mod connection;
mod debug;
pub mod docs;
mod group;
mod group_proof;
mod group_sentinel;
mod holdings;
mod hotkeys;
mod info;
mod introspection;
mod latency;
mod lolwut;
pub(crate) mod memory;
mod memory_scan;
#[cfg(test)]
mod memory_tests;
mod metrics;
mod module;
mod node_call;
#[cfg(test)]
mod observation_tests;
#[cfg(test)]
mod operator_tests;
mod persistence;
mod query;
mod replication;
mod rows;
mod sentinel;
#[cfg(test)]
mod server_tests;
mod slowlog;
mod undo;

use alloc::string::String;

pub(crate) use cluster_trim::slots_to_trim;
pub(crate) use config::{confirm_append_only, reconfigured};
pub(crate) use config_reload::reload as reload_config;
pub(crate) use metrics::render as metrics;
pub use metrics::{METRICS, Metric, MetricKind};
pub(crate) use replication::wait_state;

use crate::exec::describe::describe;
use crate::exec::parts::Parts;
use crate::exec::table;
use crate::face::Now;

/// All commands, for parsing the configuration and ACL rules.
pub fn catalogue() -> crate::acl::Catalogue {
    let common = table::Index::default().all().len();
    table::Index::of_member(&[]).catalogue().hiding_from(common)
}

/// The same for a server in Sentinel mode.
pub fn sentinel_catalogue() -> crate::acl::Catalogue {
    table::Index::sentinel(&[]).catalogue()
}

/// The state of a crashing server for the crash report: INFO, the clients and the current or last command.
pub(crate) fn crash_report(parts: &Parts, now: Now) -> String {
    let mut text = String::from("\n------ INFO OUTPUT ------\n");
    text += &info::marked_report(parts, now);
    text += "\n------ CLIENT LIST OUTPUT ------\n";
    for session in parts.sessions.clients.iter() {
        text += &describe(parts, session, now);
        text.push('\n');
    }
    if let Some((id, conn, command)) = parts.process.current {
        text += "\n------ CURRENT CLIENT INFO ------\n";
        text += &alloc::format!("id={id} conn={conn:?} cmd={command}\n");
    }
    crate::resp::unmarked(text, parts.config.hide_user_data_from_log)
}
