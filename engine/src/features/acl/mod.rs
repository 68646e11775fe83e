//! Users and their permissions.

pub(crate) mod commands;
pub(crate) mod database_use;
pub(crate) mod driver;
pub(crate) mod login;
pub(crate) mod permission;
pub(crate) mod revocation;
#[cfg(test)]
pub(crate) mod tests;
