//! Whether this node's data is its shard's. A replica that was sent to another shard has the old one's until it has
//! synchronised: it must not be elected with that, nor give it to a primary that has lost its disk.
//!
//! A process knows it by having synchronised. The data of a replication group has the group's name in it, so that name
//! tells after a restart, too. It is kept in nodes.conf, on a line of its own that other servers and older releases skip:
//!
//! ```text
//! vars shardGroup <16 hexadecimal digits>
//! ```

use super::{Cluster, View};
use alloc::string::String;
use core::fmt::Write as _;

const LINE: &str = "vars shardGroup ";

/// See the module's documentation.
#[derive(Clone, Debug, Default)]
pub(super) struct DataOrigin {
    ours: bool,
    /// The group that the data was of when it was last known to be ours.
    group: Option<u64>,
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

    /// Appends the line for nodes.conf, if a group is known.
    pub(super) fn write(&self, text: &mut String) {
        if let Some(group) = self.group {
            let _ = writeln!(text, "{LINE}{group:016x}");
        }
    }

    /// Reads it from a nodes.conf.
    pub(super) fn load(&mut self, text: &str) {
        let name = text.lines().find_map(|line| line.strip_prefix(LINE));
        self.group = name.and_then(|name| u64::from_str_radix(name.trim(), 16).ok());
    }
}

impl Cluster {
    /// Whether this process has synchronised with its shard, or has been promoted.
    pub(super) fn has_synced_with_shard(&self) -> bool {
        self.data_origin.ours
    }

    /// Our data is of this replication group now, or of none. Returns whether it is known to be our shard's.
    pub fn note_group(&mut self, group: Option<u64>) -> bool {
        let origin = &mut self.data_origin;
        if origin.ours && group.is_some() && group != origin.group {
            origin.group = group;
            self.touch(true);
        }
        self.data_origin.ours || group.is_some() && group == self.data_origin.group
    }
}
