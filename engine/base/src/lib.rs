//! What all parts of Reprise's engine build on: protocols, users, file formats.
//!
//! The runtime and the tools reach this crate through `reprise-engine`.
#![no_std]

extern crate alloc;

pub mod acl;
pub mod certificates;
pub mod changes;
pub mod compression;
pub mod config;
pub mod data_type;
pub mod face;
pub mod history;
pub mod info;
pub mod journal;
pub mod memcached;
pub mod random;
pub mod rdb;
pub mod resp;
pub mod saver;

use reprise_value as value;

/// The version of Redis whose behaviour, protocol and file formats Reprise follows.
pub const REDIS_VERSION: &str = "8.12.0";

/// The version of Valkey whose additions Reprise has. Scripts written for Valkey ask for it.
pub const VALKEY_VERSION: &str = "9.2.0";

pub use face::*;
