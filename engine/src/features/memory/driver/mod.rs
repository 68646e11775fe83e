//! The engine's work on memory between commands.

pub(crate) mod backpressure;
pub(crate) mod defrag;
pub(crate) mod waste;
