//! What the executor keeps between commands: sessions, suspended work and deferred requests.

pub(crate) mod key_locks;
pub(crate) mod requests;
pub(crate) mod sessions;
pub(crate) mod suspended;
pub(crate) mod transaction;
pub(crate) mod view;
