//! What the engine has to know and to say so that a full synchronisation loses no data.
//!
//! * Before the old data goes: whether somebody has *ordered* the change of history.
//! * After the new data has come: it is *unsaved* until our files have it. Meanwhile the stream is applied, but we
//!   acknowledge nothing, show the link as down, and offer ourselves for no failover.

use super::Following;
use crate::{CRON_US, ReplId, Replication};
use alloc::string::String;
use reprise_base::journal::Journal;
use reprise_base::{ConnId, Now};

/// What a replica remembers from one full synchronisation to the next.
#[derive(Debug, Default)]
pub(super) struct FullSync {
    /// We were told to follow this primary, and have not synchronised with it since.
    pub is_ordered: bool,
    /// In a cluster: the node that we followed before that. An order that only changes its address is none.
    earlier_node: Option<String>,
    /// The data of the last snapshot is not in our files yet.
    is_unsaved: bool,
    /// The last transfer was given up, because the snapshot did not fit beside our data and was going to no file.
    needs_file: bool,
}

impl Following {
    pub(crate) fn is_unsaved(&self) -> bool {
        self.full_sync.is_unsaved
    }

    /// From now on, our data counts as the copy of this primary's.
    pub(super) fn forget_order(&mut self) {
        self.full_sync.is_ordered = false;
        self.full_sync.needs_file = false;
        self.full_sync.earlier_node = self.followed_node().cloned();
    }

    fn followed_node(&self) -> Option<&String> {
        self.node_names.as_ref().map(|[primary, _]| primary)
    }

    fn is_ordered(&self) -> bool {
        let node = self.followed_node();
        self.full_sync.is_ordered
            && (node.is_none() || node != self.full_sync.earlier_node.as_ref())
    }
}

impl Replication {
    /// At the end of startup: the primary that we follow is that of the last process, which is no order.
    pub fn forget_order(&mut self) {
        if let Some(following) = &mut self.following {
            following.forget_order();
        }
    }

    /// The replication ID of the snapshot that is arriving, if that is not ours and nobody has ordered the change.
    /// In a group, the election is the order.
    pub fn unordered_history(&self) -> Option<ReplId> {
        let following = self.following.as_ref()?;
        let is_ordered = following.is_ordered() || self.group.is_active();
        (following.incoming_history()).filter(|id| !is_ordered && *id != self.ids.current())
    }

    /// Whether the data of the last full synchronisation is not in our files yet.
    pub fn is_unsaved(&self) -> bool {
        self.following.as_ref().is_some_and(Following::is_unsaved)
    }

    /// Sets that: before [`Replication::loaded`] if the server keeps files, and when they are complete.
    pub fn set_unsaved(&mut self, is_unsaved: bool) {
        if let Some(following) = &mut self.following {
            following.full_sync.is_unsaved = is_unsaved;
        }
    }

    /// Gives the transfer up and asks for another, which the engine is going to write to a file.
    pub fn retry_with_file(&mut self, now: Now, journal: &mut Journal) {
        if let (_, Some(following), mut cx) = self.split(now, journal) {
            following.full_sync.needs_file = true;
            let line = "No room for both the old and the new data: asking again, to receive the snapshot into a file";
            following.retry_now(&mut cx, line.into());
        }
    }

    /// Whether the last transfer was given up [for that](Replication::retry_with_file).
    pub fn needs_file(&self) -> bool {
        (self.following.as_ref()).is_some_and(|following| following.full_sync.needs_file)
    }

    /// Takes the place of [`Replication::tick`] while the engine loads the snapshot from that file and reads nothing.
    /// Returns the link once a second: send it a newline, so that the primary keeps it.
    pub fn keep_link_alive(&mut self, now: Now) -> Option<ConnId> {
        let following =
            (self.following.as_mut()).filter(|it| now.mono_us >= it.last_io_us + CRON_US)?;
        following.last_io_us = now.mono_us;
        following.link
    }
}
