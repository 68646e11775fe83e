//! The executor. At its bottom are the owner of all state (`server_state`) and the command table's types ([`table`]). Above them are
//! what surrounds a command (permissions, eviction, client-side caching, pub/sub, logs, replies), the `gates`, and
//! `execute` with transactions, blocking and long commands.
//!
//! The executor calls none of the features above it, such as scripts or forwarding: those are reached by their handlers in the table, or
//! by the engine.

pub(crate) mod blocking;
#[cfg(test)]
mod blocking_tests;
pub(crate) mod conditions;
pub(crate) mod delivery;
pub(crate) mod describe;
pub(crate) mod execute;
pub(crate) mod field_upkeep;
pub(crate) mod gates;
pub(crate) mod handle;
pub(crate) mod http;
pub(crate) mod invariants;
#[cfg(test)]
mod key_tests;
#[cfg(test)]
mod known_tests;
#[cfg(test)]
mod lock_tests;
pub(crate) mod locks;
pub(crate) mod propagated;
pub(crate) mod redact;
pub(crate) mod replies;
pub(crate) mod request;
pub(crate) mod selection;
pub(crate) mod server_state;
pub(crate) mod state;
pub mod table;
pub(crate) mod transaction;
#[cfg(test)]
mod waiting_tests;
