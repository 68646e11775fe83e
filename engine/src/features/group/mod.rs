//! Groups, whose members elect a leader. The protocol is in the crate `reprise-replication`.

pub(crate) mod commands;
pub(crate) mod driver;
pub(crate) mod gate;
pub(crate) mod rest;
pub(crate) mod state;
#[cfg(test)]
pub(crate) mod tests;
