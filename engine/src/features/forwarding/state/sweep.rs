//! How far a command on [all keys of a cluster](crate::features::forwarding::sweep) has got.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use bytes::Bytes;

use super::Merge;
use crate::cluster::node::NodeId;
use crate::value::slot_set::SlotSet;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Sweep {
    /// The client's command.
    pub command: Bytes,
    /// How the replies of whole nodes are merged: a sum for DBSIZE, a list for KEYS, any one for a flush.
    pub merge: Merge,
    /// The slots of which keys may have been missed.
    pub left: SlotSet,
    /// The slots of `left` that move key by key.
    pub open: BTreeMap<u16, OpenSlot>,
    /// The nodes that get the command in the next round. Others are only asked which slots they have.
    pub ready: BTreeSet<NodeId>,
    /// Some node has executed the command.
    pub has_run: bool,
    /// How many keys the finished slots have; for KEYS, how many of them match.
    pub count: u64,
    /// For KEYS: the elements of its reply.
    pub names: Vec<u8>,
}

/// A slot that its owner was migrating when it executed the command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct OpenSlot {
    pub source: NodeId,
    /// The source's config epoch then.
    pub epoch: u64,
    pub target: NodeId,
    /// The number of keys at the source.
    pub at_source: u64,
    /// The number of keys at the target, once it has executed the command, too.
    pub at_target: Option<u64>,
    /// For KEYS: the elements that either has listed.
    pub names: BTreeSet<Bytes>,
}

impl OpenSlot {
    /// Who is asked next.
    pub(crate) fn next_node(&self) -> NodeId {
        self.at_target.map_or(self.target, |_| self.source)
    }
}
