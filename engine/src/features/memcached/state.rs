//! What the server keeps for memcached's clients.

use crate::data::item::Versions;

/// What the server keeps for memcached's clients.
#[derive(Debug, Default)]
pub(crate) struct State {
    pub versions: Versions,
    /// When a `flush_all` with a time is due, in Unix milliseconds.
    pub flush_at_ms: Option<u64>,
    /// Where that `flush_all` goes on in the key table, once it has begun.
    pub flush_position: Option<u64>,
    /// A request waits for the files to be loaded, or for its client to read.
    pub has_waiting: bool,
}
