//! Snapshots and the append-only file: the commands, and the driver of the crate `reprise-persistence`.

pub(crate) mod commands;
pub(crate) mod driver;
pub(crate) mod long_append;
#[cfg(test)]
pub(crate) mod tests;
pub(crate) mod unwritten;
