//! What eviction and the memory limit remember between commands.

pub(crate) mod eviction;
pub(crate) mod waste;
