//! The tools that talk to a server, with the options and the output of Redis's: [`cli`] with its cluster manager, and
//! [`benchmark`]. They do not depend on the engine, and work with Redis and Valkey as well. [`demo`] starts servers
//! of its own, [`undo`] is for Reprise alone, and [`moving`] takes data to it.

pub mod benchmark;
pub mod cli;
mod cluster;
mod connection;
pub mod demo;
pub mod moving;
mod password;
mod resp;
mod slot;
mod target;
mod tls;
mod topology;
pub mod undo;
mod variables;

/// The version of Redis whose tools these replace.
pub(crate) const REDIS_VERSION: &str = "8.12.0";

/// The output of `--version`. As in Redis, the version comes first, because programs look for it there.
fn version(tool: &str) -> String {
    let own = env!("CARGO_PKG_VERSION");
    format!("{tool} {REDIS_VERSION} (compatible: Reprise {own})")
}
