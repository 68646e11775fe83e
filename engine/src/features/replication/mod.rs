//! Primaries and replicas: the commands, and the driver of the crate `reprise-replication`.

pub(crate) mod commands;
pub(crate) mod demotion;
pub(crate) mod driver;
pub(crate) mod gate;
pub(crate) mod own_keys;
pub(crate) mod state;
#[cfg(test)]
pub(crate) mod tests;
