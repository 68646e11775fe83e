//! Whether this node's data is its shard's. A replica that was sent to another shard has the old one's until it has
//! synchronised, and must not be elected with that.

use super::{Cluster, View};

/// What this process knows of where its data came from.
#[derive(Clone, Debug, Default)]
pub(super) struct DataOrigin {
    ours: bool,
}

impl DataOrigin {
    pub(super) fn observe(&mut self, view: &View) {
        self.ours |= view.synced;
    }

    /// We follow another primary now. If it succeeded the old one, it has the same history.
    pub(super) fn change(&mut self, successor: bool) {
        if !successor {
            *self = DataOrigin::default();
        }
    }

    /// We became a primary, so our data is the shard's.
    pub(super) fn on_promotion(&mut self) {
        self.ours = true;
    }
}

impl Cluster {
    /// Whether this process has synchronised with its shard, or has been promoted.
    pub(super) fn has_synced_with_shard(&self) -> bool {
        self.data_origin.ours
    }
}
