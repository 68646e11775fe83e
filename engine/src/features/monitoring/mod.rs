//! What operators see: INFO, metrics, MONITOR, SLOWLOG, LATENCY and HOTKEYS.

pub(crate) mod commands;
pub(crate) mod driver;
pub(crate) mod logs;
pub(crate) mod monitor;
pub(crate) mod nested;
pub(crate) mod state;
pub(crate) mod stream_stats;
#[cfg(test)]
pub(crate) mod tests;
