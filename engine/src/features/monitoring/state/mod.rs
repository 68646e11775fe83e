//! The logs and samples that operators can ask for.

pub(crate) mod hot_windows;
pub(crate) mod hotkeys;
pub(crate) mod latency;
pub(crate) mod logs;
pub(crate) mod nested;
pub(crate) mod slowlog;
