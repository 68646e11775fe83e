//! Sentinel mode: the commands, and the driver of the crate `reprise-sentinel`.

pub(crate) mod commands;
pub(crate) mod driver;
pub(crate) mod gate;
#[cfg(test)]
pub(crate) mod tests;
