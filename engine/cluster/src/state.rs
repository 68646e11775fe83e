//! The cluster state: whether keys can be served.
//!
//! They cannot while a slot has no working owner (unless configured otherwise), nor while this node is not in contact
//! with a majority of the primaries that own slots. A primary does not rely on suspicions for this. It holds a
//! *lease* from each other primary, from the time when the last answered ping was sent, for one node timeout and a
//! little more. The lease ends before a majority can have elected a successor: each of them has received our ping no
//! earlier than that time and waits for the timeout, and the successor a little longer (C6). The lease is
//! checked at every command, so that a process that was suspended serves no outdated data when it continues.

use super::node::{Flags, Node};
use super::{Cluster, Decision};
use alloc::vec::Vec;
use reprise_base::{LogLevel, Now};
use reprise_value::slot::SLOTS;

/// A primary that was in a minority serves again only after the node timeout, within these bounds, so that it learns
/// if it was replaced.
const REJOIN_MS: core::ops::RangeInclusive<u64> = 500..=5000;
/// A restarted primary serves only after this time.
pub(super) const WRITABLE_MS: u64 = 2000;

/// A lease lasts this many milliseconds longer than the node timeout, so that a late pong does not interrupt the
/// service. It must be less than the time that every candidate waits.
pub(super) const LEASE_SLACK_MS: u64 = 250;

/// The cluster state, as seen by this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum State {
    /// Keys are served.
    Ok,
    /// Keys are not served.
    #[default]
    Fail,
}

/// The cluster state and its reasons.
#[derive(Clone, Debug)]
pub(crate) struct Health {
    state: State,
    /// Number of primaries that own slots.
    pub(super) size: usize,
    began: Option<u64>,
    /// We are a member since before our start and have not served since: we may have been replaced.
    pub(super) returning: bool,
    minority_at: Option<u64>,
    /// When (monotonic milliseconds) the majority's leases end.
    lease_until: u64,
    /// When the lease from our neighbours ends, in a large cluster.
    prolonged_until: u64,
    /// We would know by now if we had been replaced, as of the last update.
    pub(super) is_settled: bool,
}

impl Default for Health {
    fn default() -> Health {
        Health {
            state: State::Fail,
            size: 1,
            began: None,
            returning: false,
            minority_at: None,
            lease_until: 0,
            prolonged_until: 0,
            is_settled: false,
        }
    }
}

impl Health {
    /// The state at the last update.
    pub(crate) fn state(&self) -> State {
        self.state
    }
}

impl Cluster {
    /// Whether keys are served at this moment.
    pub fn state(&self, now: Now) -> State {
        if self.nodes.me().is_primary() && now.mono_ms() > self.health.lease_until {
            return State::Fail;
        }
        self.health.state
    }

    /// Whether this node is a primary that has not been replaced, as far as a majority can tell. It would serve keys if
    /// all slots had working owners.
    pub fn is_settled(&self, now: Now) -> bool {
        self.nodes.me().is_primary()
            && self.health.is_settled
            && now.mono_ms() <= self.health.lease_until
            && !self.promotion_pending()
    }

    /// How many primaries are a majority.
    pub(super) fn quorum(&self) -> usize {
        self.health.size / 2 + 1
    }

    /// Updates the state.
    pub(super) fn update_state(&mut self, now: Now) {
        self.todo.update_state = false;
        let at = now.mono_ms();
        let began = *self.health.began.get_or_insert(at);
        let primary = self.nodes.me().is_primary();
        self.health.size = self.nodes.iter().filter(|(_, node)| node.votes()).count();
        let majority = self.has_majority(at, primary);
        if !majority && self.was_cut_off(at, primary) {
            self.health.minority_at = Some(at);
        }
        let is_down = primary && self.health.state == State::Fail;
        let early = self.health.returning && at.saturating_sub(began) < WRITABLE_MS;
        let rejoin = (self.settings.node_timeout_ms).clamp(*REJOIN_MS.start(), *REJOIN_MS.end());
        let rejoins = (self.health.minority_at).is_some_and(|was| at.saturating_sub(was) < rejoin);
        self.health.is_settled = majority && !(is_down && (early || rejoins));
        let new = if self.health.is_settled && self.covers_slots() {
            State::Ok
        } else {
            State::Fail
        };
        if new == self.health.state {
            return;
        }
        self.health.state = new;
        self.health.returning &= new == State::Fail;
        let (ok, name) = (
            new == State::Ok,
            if new == State::Ok { "ok" } else { "fail" },
        );
        self.log(
            LogLevel::Warning,
            alloc::format!("Cluster state changed: {name}"),
        );
        self.decide(Decision::StateChanged { ok });
    }

    /// Whether we may have been replaced without knowing it, now that we have no majority. That is impossible if no
    /// primary has slots, or while we join a cluster and wait for the first answers: others cannot replace a node that
    /// they have never known.
    fn was_cut_off(&self, at: u64, primary: bool) -> bool {
        if self.health.size == 0 {
            return false;
        }
        if !primary || self.health.returning {
            return true;
        }
        let lease = self.settings.node_timeout_ms + LEASE_SLACK_MS;
        let bad = Flags::FAIL.with(Flags::PFAIL);
        let in_touch = |node: &Node| {
            let since = node.lease.unwrap_or(node.created);
            node.flags.any(Flags::MYSELF) || (!node.flags.any(bad) && since + lease >= at)
        };
        let voters = self.nodes.iter().filter(|(_, node)| node.votes());
        voters.filter(|(_, node)| in_touch(node)).count() < self.quorum()
    }

    fn covers_slots(&self) -> bool {
        let working = self.nodes.iter().filter(|(_, node)| !node.failed());
        let covered: u32 = working.map(|(_, node)| u32::from(node.slots.len())).sum();
        !self.settings.require_full_coverage || covered == u32::from(SLOTS)
    }

    /// Whether we are in contact with a majority of the primaries with slots, including this node if it is one.
    /// Updates the end of the lease.
    fn has_majority(&mut self, at: u64, primary: bool) -> bool {
        let lease = self.settings.node_timeout_ms + LEASE_SLACK_MS;
        let bad = Flags::FAIL.with(Flags::PFAIL);
        let reachable = || {
            self.nodes
                .iter()
                .filter(|(_, node)| node.votes() && !node.flags.any(bad))
        };
        let quorum = self.quorum();
        if !primary {
            return reachable().count() >= quorum;
        }
        let mut leases: Vec<u64> = reachable()
            .map(|(_, node)| {
                if node.flags.any(Flags::MYSELF) {
                    u64::MAX
                } else {
                    node.lease.map_or(0, |at| at + lease)
                }
            })
            .collect();
        leases.sort_unstable_by(|a, b| b.cmp(a));
        let until = |sent: Option<u64>| sent.map_or(0, |at| at.saturating_add(lease));
        let of_majority = leases.get(quorum - 1).copied().unwrap_or(0);
        // Neighbours only prolong a lease, and only while a majority is not known to be away.
        let may_prolong = self.health.is_settled && leases.len() >= quorum;
        // (A new neighbour, which has not answered yet, does not end what the old ones have given.)
        let renewed = until(self.answered_by_neighbours());
        let of_neighbours = if may_prolong {
            renewed.max(self.health.prolonged_until)
        } else {
            0
        };
        self.health.prolonged_until = of_neighbours;
        // As long as no node owns a slot, contact with others is not needed.
        self.health.lease_until = match self.health.size {
            0 => u64::MAX,
            _ => of_majority.max(of_neighbours),
        };
        self.health.size > 0 && self.health.lease_until >= at
    }
}
