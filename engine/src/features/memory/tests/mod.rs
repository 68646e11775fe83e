//! Tests of the memory limit, eviction and compression.

pub(crate) mod adaptive;
pub(crate) mod cache;
pub(crate) mod commands;
pub(crate) mod compression;
pub(crate) mod hit_ratios;
pub(crate) mod memory_limit;
pub(crate) mod waste;
