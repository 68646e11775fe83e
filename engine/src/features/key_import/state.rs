//! An [import of keys](crate::features::key_import) from a server outside of the cluster.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use crate::client::Session;
use crate::cluster::slots::SlotSet;
use crate::face::ConnId;
use crate::features::peers::state::caller::Caller;

/// An import that runs.
pub(crate) struct KeyImport {
    pub caller: Caller,
    pub call: ConnId,
    pub session: Box<Session>,
    pub replaces: bool,
    /// This node's slots when it began.
    pub slots: SlotSet,
    /// The keys whose time to live and value were asked for, the last one first, and then the next SCAN, unless it is
    /// over.
    pub keys: Vec<Vec<u8>>,
    pub scans: bool,
    /// The time to live of the next key, once that is there.
    pub ttl_ms: Option<i64>,
    pub imported: u64,
    /// How many keys were kept although the other server's differ, and the first of them.
    pub conflicts: u64,
    pub first_conflict: String,
    /// When the server last answered, in monotonic microseconds.
    pub heard_us: u64,
}
