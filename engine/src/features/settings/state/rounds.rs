//! What commands and the driver tell each other about the exchanges of settings in a cluster.
//!
//! In a *round*, a node compares its settings with those of all others that work. A change waits for one before it is made, so
//! that it builds on the latest users, and has connections that outlast a change of the password. Its reply waits for another.

use alloc::collections::BTreeMap;

use crate::cluster::node::NodeId;
use crate::face::Now;

#[derive(Default)]
pub(crate) struct Rounds {
    /// The numbers of the last round that was asked for, and of the last that has ended.
    pub wanted: u64,
    pub ended: u64,
    /// Until when a change needs no round before it, in monotonic microseconds.
    pub fresh_until_us: u64,
    /// How other nodes differ from this one.
    pub differences: BTreeMap<NodeId, &'static str>,
    /// The fingerprint of the settings and the revision of the users, and the digest of these users.
    pub users_digest: Option<((u64, u64), u64)>,
}

impl Rounds {
    pub(crate) fn is_under_way(&self) -> bool {
        self.ended < self.wanted
    }

    /// Whether a change has to wait for a round. Then one is under way.
    pub(crate) fn delay_change(&mut self, now: Now) -> bool {
        let is_stale = now.mono_us >= self.fresh_until_us;
        self.wanted += u64::from(is_stale && !self.is_under_way());
        is_stale
    }
}
