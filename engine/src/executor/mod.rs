//! Takes one command through the `gates`, and executes it (`execute`); with transactions, blocking and key locks.
//!
//! `server_state` owns all state, and [`table`] has the types of the command table. The executor calls the features that
//! surround every command, such as permissions, eviction and pub/sub. It never calls those that are built on it, such as scripts
//! or forwarding: they use its `handle` or its functions, and are reached by their handlers or by the engine.

pub(crate) mod blocking;
#[cfg(test)]
mod blocking_tests;
pub(crate) mod conditions;
pub(crate) mod delivery;
pub(crate) mod describe;
#[cfg(test)]
mod exec_condition_tests;
pub(crate) mod exec_conditions;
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
