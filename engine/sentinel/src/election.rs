//! Epochs and votes: one leader for each failover.
//!
//! Who wants to fail over a primary takes a new epoch and asks the others for their votes. Each sentinel votes once in
//! an epoch, and never in an older one than it has seen. A majority of all known sentinels, and no fewer than the
//! quorum, makes a leader. So no two sentinels can lead under one epoch.

use super::group::GroupId;
use super::{Refused, Sentinel};
use alloc::format;
use alloc::string::{String, ToString};
use reprise_base::{LogLevel, Now};

/// After a vote for another sentinel we wait before our own attempt, and at random up to this much longer.
pub(crate) const DESYNC_MS: u64 = 1000;

/// No sentinel is further ahead of another. An epoch near the end of the integers would leave none for later failovers.
const LARGEST_LEAD: u64 = 1 << 40;

/// The answer to `SENTINEL IS-MASTER-DOWN-BY-ADDR`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Opinion {
    /// Whether the primary is down in our opinion.
    pub down: bool,
    /// For whom we voted, and in which epoch.
    pub vote: Option<(String, u64)>,
    /// The epoch of our last vote if we have forgotten for whom it was, else 0.
    pub forgotten_epoch: u64,
    /// The version whose save must have ended before the answer is sent, see [`Sentinel::version`].
    pub version: u64,
}

impl Sentinel {
    /// Another sentinel asks whether the primary at this address is down and, unless `candidate` is `*`, for our vote.
    pub fn opinion(
        &mut self,
        now: Now,
        host: &str,
        port: i64,
        epoch: i64,
        candidate: &str,
    ) -> Result<Opinion, Refused> {
        self.begin(now);
        let mut opinion = Opinion {
            down: false,
            vote: None,
            forgotten_epoch: 0,
            version: 0,
        };
        let Some(group) = self.find_group_at(host, port) else {
            return Ok(opinion);
        };
        let primary = self.groups.get(&group).map(|group| group.primary);
        let primary = primary.and_then(|id| self.instances.get(&id));
        opinion.down = self.tilt.is_none() && primary.is_some_and(|primary| primary.down);
        if candidate == "*" {
            return Ok(opinion);
        }
        let epoch = u64::try_from(epoch).ok().filter(|&n| self.is_plausible(n));
        let epoch = epoch.ok_or_else(|| Refused::new("Invalid epoch"))?;
        if !super::is_id(candidate) {
            return Err(Refused::new("Invalid runid"));
        }
        self.vote(group, epoch, candidate);
        opinion.version = self.version();
        if let Some(group) = self.groups.get(&group) {
            opinion.vote = (group.leader.clone()).map(|leader| (leader, group.leader_epoch));
            opinion.forgotten_epoch = group.leader_epoch;
        }
        self.settle();
        Ok(opinion)
    }

    fn find_group_at(&self, host: &str, port: i64) -> Option<GroupId> {
        let port = u16::try_from(port).ok()?;
        let mut groups = self.groups.iter();
        let found = groups.find(|(_, group)| {
            let primary = self.instances.get(&group.primary);
            primary.is_some_and(|primary| self.is_at(&primary.address, host, port))
        });
        found.map(|(id, _)| *id)
    }

    /// Whether another sentinel may have come to this epoch.
    pub(super) fn is_plausible(&self, epoch: u64) -> bool {
        epoch.saturating_sub(self.current_epoch) <= LARGEST_LEAD
    }

    /// Another sentinel knows this epoch: no older one will get our vote.
    pub(super) fn see_epoch(&mut self, group: GroupId, epoch: u64) {
        if epoch > self.current_epoch {
            self.current_epoch = epoch;
            self.touch();
            self.tell_epoch(group);
        }
    }

    fn tell_epoch(&mut self, group: GroupId) {
        let primary = self.groups.get(&group).map(|group| group.primary);
        let epoch = self.current_epoch.to_string();
        self.event_about(LogLevel::Warning, "+new-epoch", primary, epoch);
    }

    /// Votes for a candidate, unless we have voted in this epoch or know a newer one.
    fn vote(&mut self, id: GroupId, epoch: u64, candidate: &str) {
        self.see_epoch(id, epoch);
        let current = self.current_epoch;
        let Some(group) = self.groups.get_mut(&id) else {
            return;
        };
        let has_voted = group.leader_epoch >= epoch;
        if has_voted || current > epoch {
            return;
        }
        group.leader = Some(candidate.to_string());
        group.leader_epoch = epoch;
        let primary = group.primary;
        self.touch();
        let text = format!("{candidate} {epoch}");
        self.event_about(LogLevel::Warning, "+vote-for-leader", Some(primary), text);
        if candidate != self.my_id {
            let wait = self.random_below(DESYNC_MS);
            if let Some(group) = self.groups.get_mut(&id) {
                group.attempted_ms = Some(self.now_ms + wait);
                group.delay_logged = false;
            }
        }
    }

    /// Takes a new epoch for a failover, with our own vote.
    pub(super) fn take_epoch(&mut self, group: GroupId) -> u64 {
        self.current_epoch = self.current_epoch.saturating_add(1);
        self.touch();
        self.tell_epoch(group);
        self.current_epoch
    }

    /// Votes for ourselves in the epoch of our failover.
    pub(super) fn vote_for_myself(&mut self, group: GroupId, epoch: u64) {
        let me = self.my_id.clone();
        self.vote(group, epoch, &me);
    }

    /// Whether we have the votes to lead a failover under this epoch.
    pub(super) fn is_elected(&self, group: GroupId, epoch: u64) -> bool {
        let Some(group) = self.groups.get(&group) else {
            return false;
        };
        let mine = group.leader.as_ref() == Some(&self.my_id) && group.leader_epoch == epoch;
        let others = group.sentinels.iter().filter(|id| {
            let peer = self.instances.get(id).map(|instance| &instance.peer);
            peer.is_some_and(|p| p.vote.as_ref() == Some(&self.my_id) && p.vote_epoch == epoch)
        });
        let votes = usize::from(mine) + others.count();
        let voters = group.sentinels.len() + 1;
        votes > voters / 2 && votes as u64 >= group.quorum
    }
}
