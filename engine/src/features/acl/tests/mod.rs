//! Tests of users and permissions.

pub(crate) mod commands;
pub(crate) mod revocation;
pub(crate) mod rights;
mod roles;
