//! Cluster mode: redirections, the commands, and the driver of the crate `reprise-cluster`.

pub(crate) mod commands;
pub(crate) mod compatibility;
pub(crate) mod driver;
pub(crate) mod redirect;
mod scan_cursor;
pub(crate) mod slot_keys;
pub(crate) mod slot_ledger;
#[cfg(test)]
pub(crate) mod tests;
