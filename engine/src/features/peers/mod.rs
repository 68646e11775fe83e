//! Connections to other servers, which several features use.

pub(crate) mod driver;
pub(crate) mod peer_keys;
pub(crate) mod state;
