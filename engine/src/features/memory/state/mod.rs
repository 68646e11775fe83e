//! What eviction and the memory limit remember between commands.

pub(crate) mod adaptive;
pub(crate) mod eviction;
pub(crate) mod hit_ratios;
pub(crate) mod waste;
