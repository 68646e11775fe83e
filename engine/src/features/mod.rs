//! One folder for each feature. A name inside the folder tells a file's layer:
//!
//! | name | what it has | what it may use |
//! |---|---|---|
//! | `state` | the feature's types, with the methods that need nothing else | other state |
//! | `gate` | the checks that the executor makes before a command | state, the executor |
//! | any other | the feature's logic | state, the executor |
//! | `commands` | the handlers that the command table names | all of the above |
//! | `driver` | methods of [`Engine`](crate::Engine): inputs, effects and the work between turns | everything |
//!
//! `engine/tests/layers.rs` checks this order.

pub(crate) mod acl;
pub(crate) mod cluster;
pub(crate) mod config;
pub(crate) mod forwarding;
pub(crate) mod group;
pub(crate) mod long_commands;
pub(crate) mod memcached;
pub(crate) mod memory;
pub(crate) mod migrate;
pub(crate) mod modules;
pub(crate) mod monitoring;
pub(crate) mod peers;
pub(crate) mod persistence;
pub(crate) mod pubsub;
pub(crate) mod recording;
pub(crate) mod replication;
pub(crate) mod scripting;
pub(crate) mod sentinel;
pub(crate) mod settings;
pub(crate) mod slot_moves;
pub(crate) mod tracking;
pub(crate) mod undo;
