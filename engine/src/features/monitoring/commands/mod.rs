//! The commands that show the server's state and logs.

pub(crate) mod hotkeys;
pub(crate) mod info;
pub(crate) mod latency;
pub(crate) mod metrics;
pub(crate) mod slowlog;
