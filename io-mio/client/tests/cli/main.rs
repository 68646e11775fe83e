//! `reprise cli` from outside. Where it must behave as `redis-cli` does, it is compared with each one on the path.

mod bad_input;
mod cluster;
mod command_lines;
mod commands;
mod formats;
mod keyspace;
mod measuring;
mod mock;
mod program;
// These modules two need `setsid` of util-linux.
#[cfg(target_os = "linux")]
mod prompt;
#[cfg(target_os = "linux")]
mod terminal;
mod tls;
mod transfers;
