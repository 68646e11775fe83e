//! The command table, the documentation of commands, and the commands on the server and its connections.

pub(crate) mod client;
mod client_filter;
#[cfg(test)]
mod client_tests;
mod connection;
mod debug;
pub mod docs;
mod himport;
mod introspection;
mod lolwut;
#[cfg(test)]
mod operator_tests;
mod rows;
#[cfg(test)]
mod server_tests;

pub use crate::features::monitoring::commands::metrics::{METRICS, Metric, MetricKind};

pub use crate::executor::table;

/// All commands, for parsing the configuration and ACL rules.
pub fn catalogue() -> crate::acl::Catalogue {
    let common = table::Index::default().all().len();
    table::Index::of_member(&[]).catalogue().hiding_from(common)
}

/// The commands of Sentinel mode, for parsing its configuration and ACL rules.
pub fn sentinel_catalogue() -> crate::acl::Catalogue {
    table::Index::sentinel(&[]).catalogue()
}
