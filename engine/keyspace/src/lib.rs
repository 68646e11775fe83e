//! The keys of Reprise's engine, the clients that use them, the commands on them, and their snapshots.
//!
//! Programs use `reprise-engine`, which re-exports what they may rely on.
#![no_std]

extern crate alloc;

pub mod client;
pub mod command_spec;
pub mod data;
pub mod module;
pub mod snapshot;
pub mod store;

use reprise_base::*;
