//! Tests of replication.

pub(crate) mod acknowledge;
mod compression;
pub(crate) mod flush_before_load;
pub(crate) mod incomplete;
pub(crate) mod propagation;
pub(crate) mod replica;
pub(crate) mod role_changes;
