//! The executor. At its bottom are the owner of all state (`parts`) and the command table's types ([`table`]). Above them are
//! what surrounds a command (permissions, eviction, client-side caching, pub/sub, logs, replies), the `gates`, and
//! `execute` with transactions, blocking and long commands.
//!
//! It calls none of the features above it, such as scripts or forwarding: those are reached by their handlers in the table, or
//! by the engine.

pub(crate) mod authors;
pub(crate) mod blocking;
#[cfg(test)]
mod blocking_tests;
pub(crate) mod client_memory;
pub(crate) mod compatibility;
pub(crate) mod compression;
pub(crate) mod conditions;
pub(crate) mod config_confirmation;
mod database_use;
pub(crate) mod demotion;
pub(crate) mod describe;
pub(crate) mod evict;
pub(crate) mod execute;
pub(crate) mod field_upkeep;
pub(crate) mod forwardable;
pub(crate) mod gates;
pub(crate) mod http;
pub(crate) mod indexes;
pub(crate) mod invariants;
#[cfg(test)]
mod key_tests;
#[cfg(test)]
mod known_tests;
pub(crate) mod leader_gate;
mod locks;
pub(crate) mod login;
pub(crate) mod logs;
pub(crate) mod long;
pub(crate) mod monitor;
pub(crate) mod nested;
mod notified_key;
pub(crate) mod own_keys;
pub(crate) mod parts;
pub(crate) mod peer_keys;
pub(crate) mod permission;
pub(crate) mod propagated;
pub(crate) mod pubsub;
#[cfg(test)]
mod pubsub_tests;
pub(crate) mod redact;
pub(crate) mod redirect;
pub(crate) mod replica_gate;
pub(crate) mod replies;
pub(crate) mod reply_memory;
pub(crate) mod request;
pub(crate) mod rest;
pub(crate) mod revocation;
#[cfg(test)]
mod revocation_tests;
pub(crate) mod selection;
pub(crate) mod sentinel_gate;
pub(crate) mod slot_keys;
pub(crate) mod slot_ledger;
pub mod table;
pub(crate) mod tracking;
#[cfg(test)]
mod tracking_tests;
pub(crate) mod transaction;
pub(crate) mod unwritten;
pub(crate) mod used_keys;
