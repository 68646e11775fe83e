//! The keys of Reprise's engine, the clients that use them, the commands on them, and their snapshots.
//!
//! The runtime and the tools reach this crate through `reprise-engine`.
#![no_std]

extern crate alloc;

pub mod client;
pub mod command_spec;
pub mod data;
pub mod module;
pub mod snapshot;
pub mod store;

use reprise_base::*;
use reprise_value as value;
