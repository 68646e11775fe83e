//! The connections on which this server is a client, and the clients that wait for them.

pub(crate) mod caller;
pub(crate) mod calls;
pub(crate) mod connection_pool;
