//! How far definitions have [spread](crate::features::forwarding::spread) to the other primaries of a cluster.

use alloc::collections::{BTreeMap, VecDeque};
use reprise_keyspace::module::definitions::Version;

use crate::cluster::node::NodeId;
use crate::face::ConnId;
use crate::features::peers::state::calls::Peer;

#[derive(Default)]
pub(crate) struct Spreading {
    /// This node's versions when the partners were chosen.
    pub versions: BTreeMap<Subject, Version>,
    pub is_keeper: bool,
    pub partners: BTreeMap<NodeId, Partner>,
    /// When they are chosen again, in monotonic microseconds.
    pub next_us: u64,
}

/// The definitions of one module in one database.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Subject {
    pub db: usize,
    pub module: &'static str,
}

/// A node whose versions are compared with ours.
pub(crate) struct Partner {
    pub peer: Peer,
    pub is_myself: bool,
    pub has_slots: bool,
    pub call: Option<ConnId>,
    /// The database that the connection has selected.
    pub db: usize,
    /// For each reply that is missing, whose version it will be, if it is one.
    pub awaited: VecDeque<Option<Subject>>,
    /// What it has replied last.
    pub known: BTreeMap<Subject, Version>,
    /// For each database that it has flushed: our version then, and when it gets that back, in monotonic microseconds.
    pub flushed: BTreeMap<Subject, (Version, u64)>,
    /// When the last command was sent, and when it is asked again, in monotonic microseconds.
    pub sent_us: u64,
    pub ask_us: u64,
    /// A failure is in the log, and nothing has succeeded since.
    pub has_failed: bool,
}
