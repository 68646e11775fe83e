//! The command table, the documentation of commands, and the commands on the server and its connections.

pub(crate) mod client;
mod client_filter;
#[cfg(test)]
mod client_tests;
mod connection;
mod debug;
pub mod docs;
mod introspection;
mod lolwut;
#[cfg(test)]
mod operator_tests;
mod rows;
#[cfg(test)]
mod server_tests;

use alloc::string::String;

use crate::features::monitoring::commands::info;

pub use crate::features::monitoring::commands::metrics::{METRICS, Metric, MetricKind};

use crate::executor::describe::describe;
use crate::executor::server_state::ServerState;
use crate::executor::table;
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
pub(crate) fn crash_report(state: &ServerState, now: Now) -> String {
    let mut text = String::from("\n------ INFO OUTPUT ------\n");
    text += &info::marked_report(state, now);
    text += "\n------ CLIENT LIST OUTPUT ------\n";
    for session in state.sessions.clients.iter() {
        text += &describe(state, session, now);
        text.push('\n');
    }
    if let Some((id, conn, command)) = state.process.current {
        text += "\n------ CURRENT CLIENT INFO ------\n";
        text += &alloc::format!("id={id} conn={conn:?} cmd={command}\n");
    }
    crate::resp::unmarked(text, state.config.hide_user_data_from_log)
}
