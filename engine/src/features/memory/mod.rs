//! Memory: the limit, eviction, compression and defragmentation.

pub(crate) mod client_memory;
pub(crate) mod commands;
pub(crate) mod compression;
pub(crate) mod driver;
pub(crate) mod evict;
pub(crate) mod reply_limit;
pub(crate) mod state;
#[cfg(test)]
pub(crate) mod tests;
pub(crate) mod unread_replies;
