//! What primaries and replicas keep about keys.

pub(crate) mod own_keys;
pub(crate) mod unacknowledged;
