//! Decisions, as pure functions. Nodes are indices into what the caller passes.
//!
//! Shares of slots are computed with 32-bit floats, as redis-cli does, so that both tools round the same way.

pub(crate) mod balance;
pub(crate) mod layout;
pub(crate) mod repair;
pub(crate) mod reshard;
