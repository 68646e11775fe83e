//! The steps of a failover:
//!
//! ```text
//! wait for votes → choose a replica → make it a primary → wait until INFO says that it is one
//!               → have the others follow it → watch it in place of the old primary
//! ```
//!
//! Up to the promotion a failover can be given up. After it, the group has the new primary, whatever happens.

use super::election::DESYNC_MS;
use super::group::GroupId;
use super::instance::{Instance, InstanceId, Kind};
use super::links::Question;
use super::{Refused, Sentinel};
use alloc::format;
use core::cmp::Reverse;
use reprise_base::{LogLevel, Now};
use reprise_config::LONGEST_MS;

/// Why a failover is done, which decides what it needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    /// The primary is down: needs votes.
    Automatic,
    /// SENTINEL FAILOVER: needs no votes.
    Forced,
    /// SENTINEL FAILOVER COORDINATED: needs votes, and the primary itself hands over.
    Coordinated,
}

/// The option of `SENTINEL FAILOVER`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// No option: the primary hands over if it answers.
    Plain,
    /// `COORDINATED`: the sentinel is elected first, and the primary hands over.
    Coordinated,
    /// `FORCE`: a replica is promoted at once. Writes that it lacks are lost.
    Force,
}

/// The step of a failover.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FailoverStage {
    /// Waiting for votes.
    WaitStart,
    /// Choosing a replica.
    SelectReplica,
    /// Making it a primary.
    Promote,
    /// Waiting until it is one.
    WaitPromotion,
    /// Having the other replicas follow it.
    ReconfigureReplicas,
    /// Watching it in place of the old primary, after the last commands to those that take too long.
    UpdateConfig,
}

impl FailoverStage {
    /// The stage's name in `failover-state`.
    pub(crate) fn name(self) -> &'static str {
        match self {
            FailoverStage::WaitStart => "wait_start",
            FailoverStage::SelectReplica => "select_slave",
            FailoverStage::Promote => "send_slaveof_noone",
            FailoverStage::WaitPromotion => "wait_promotion",
            FailoverStage::ReconfigureReplicas => "reconf_slaves",
            FailoverStage::UpdateConfig => "update_config",
        }
    }
}

/// A failover in progress.
#[derive(Clone, Debug)]
pub(crate) struct Failover {
    /// The failover's epoch.
    pub epoch: u64,
    /// The version that contains the epoch and our vote: nothing is done before its save has ended.
    pub version: u64,
    /// Why the failover is done.
    pub mode: Mode,
    /// Whether the primary is to hand over, so that the replica gets all its writes first.
    pub by_handover: bool,
    /// When the primary last refused to hand over.
    pub refused_ms: Option<u64>,
    /// The current step.
    pub step: FailoverStage,
    /// When the current stage began.
    pub since_ms: u64,
    /// When the election began.
    pub started_ms: u64,
    /// The replica that becomes the primary.
    pub promoted: Option<InstanceId>,
}

impl Failover {
    /// The new primary, once it is one.
    pub(crate) fn new_primary(&self) -> Option<InstanceId> {
        self.promoted
            .filter(|_| self.step >= FailoverStage::ReconfigureReplicas)
    }
}

impl Sentinel {
    /// Begins a failover if the primary is down, none is in progress, and the last attempt was long enough ago.
    pub(super) fn start_failover_if_needed(&mut self, id: GroupId) {
        // Each of our elections has the voters wait, and one of them may know a replica that we do not.
        let lacked_replica = (self.groups.get(&id)).is_some_and(|g| g.down && g.lacked_replica);
        if lacked_replica && self.select_replica(id).is_none() {
            return;
        }
        let Some(group) = self.groups.get_mut(&id) else {
            return;
        };
        if !group.down || group.failover.is_some() {
            return;
        }
        let pause_ms = group.failover_timeout_ms.min(LONGEST_MS) * 2;
        let next_ms = group.attempted_ms.map_or(0, |at| at + pause_ms);
        if self.now_ms >= next_ms {
            return self.start_failover(id, Mode::Automatic, false);
        }
        if !core::mem::replace(&mut group.delay_logged, true) {
            let seconds = (next_ms - self.now_ms).div_ceil(1000);
            let text = format!(
                "Next failover delay: I will not start a failover of {} for {seconds} seconds",
                group.name
            );
            self.log(LogLevel::Notice, text);
        }
    }

    fn start_failover(&mut self, id: GroupId, mode: Mode, by_handover: bool) {
        let epoch = self.take_epoch(id);
        let primary = self.groups.get(&id).map(|group| group.primary);
        self.event(LogLevel::Warning, "+try-failover", primary, "");
        self.vote_for_myself(id, epoch);
        self.refresh_replicas(id);
        let started_ms = self.now_ms + self.random_below(DESYNC_MS);
        let (now_ms, version) = (self.now_ms, self.version());
        if let Some(group) = self.groups.get_mut(&id) {
            group.attempted_ms = Some(started_ms);
            group.delay_logged = false;
            group.failover = Some(Failover {
                epoch,
                version,
                mode,
                by_handover,
                refused_ms: None,
                step: FailoverStage::WaitStart,
                since_ms: now_ms,
                started_ms,
                promoted: None,
            });
        }
    }

    /// Asks all replicas how new their data are: the best one is to be chosen.
    fn refresh_replicas(&mut self, id: GroupId) {
        let replicas = self.groups.get(&id).map(|group| group.replicas.clone());
        for replica in replicas.unwrap_or_default() {
            self.ask(replica, Question::Info, &[b"INFO"]);
        }
    }

    /// Whether a replica that seems to work has not answered that yet.
    fn awaits_replicas(&self, id: GroupId) -> bool {
        let replicas = self.groups.get(&id).map(|group| &group.replicas);
        replicas.into_iter().flatten().any(|id| {
            let is_up = self.instances.get(id).is_some_and(|replica| !replica.down);
            is_up && (self.link_of(*id)).is_some_and(|link| link.awaits(*id, Question::Info))
        })
    }

    /// Asks for votes as soon as the save of our own has ended. `before`: the version of the save before it.
    pub(super) fn ask_for_votes(&mut self, id: GroupId, before: u64) {
        let failover = self
            .groups
            .get(&id)
            .and_then(|group| group.failover.as_ref());
        let can_begin = |f: &Failover| f.version > before && self.saves.is_tried(f.version);
        if failover.is_some_and(|f| f.step == FailoverStage::WaitStart && can_begin(f)) {
            self.ask_others(id, true);
        }
    }

    /// SENTINEL FAILOVER.
    pub fn fail_over(&mut self, now: Now, name: &[u8], order: Order) -> Result<(), Refused> {
        self.begin(now);
        let id = self.named_group(name)?;
        let in_progress = (self.groups.get(&id)).is_some_and(|group| group.failover.is_some());
        if in_progress {
            return Err(Refused::coded("INPROG Failover already in progress"));
        }
        if self.select_replica(id).is_none() {
            return Err(Refused::coded("NOGOODSLAVE No suitable replica to promote"));
        }
        let shown = alloc::string::String::from_utf8_lossy(name);
        let text = format!("Executing user requested FAILOVER of '{shown}'");
        self.log(LogLevel::Notice, text);
        let answers = |primary: &Instance| !primary.down && primary.server.role == Kind::Primary;
        let can_hand_over = self.watched_primary(id).is_some_and(answers);
        match order {
            Order::Plain => self.start_failover(id, Mode::Forced, can_hand_over),
            Order::Coordinated => self.start_failover(id, Mode::Coordinated, true),
            Order::Force => self.start_failover(id, Mode::Forced, false),
        }
        self.settle();
        Ok(())
    }

    /// Goes on with the failover of a group, if there is one, until it has to wait for something.
    pub(super) fn advance_failover(&mut self, id: GroupId) {
        let failover = |s: &Self| s.groups.get(&id).and_then(|group| group.failover.clone());
        while let Some(before) = failover(self) {
            self.run_step(id, &before);
            let is_waiting = failover(self).is_none_or(|after| after.step == before.step);
            if is_waiting || before.step >= FailoverStage::Promote || self.crashed {
                return;
            }
        }
    }

    fn run_step(&mut self, id: GroupId, failover: &Failover) {
        match failover.step {
            FailoverStage::Promote | FailoverStage::WaitPromotion
                if self.handover_lost_primary(id, failover) =>
            {
                self.promote_without_handover(id);
            }
            FailoverStage::WaitStart => self.wait_for_votes(id, failover),
            // A replica that does not answer is waited for as long as for a ping.
            FailoverStage::SelectReplica
                if self.awaits_replicas(id)
                    && self.elapsed(failover.since_ms) < self.periods.ping => {}
            FailoverStage::SelectReplica => self.choose_replica(id),
            FailoverStage::Promote => self.promote(id, failover),
            FailoverStage::WaitPromotion => self.give_up_after_timeout(id, failover),
            FailoverStage::ReconfigureReplicas => self.reconfigure_replicas(id, failover),
            FailoverStage::UpdateConfig => {
                let new = failover.promoted.and_then(|id| self.instances.get(&id));
                if let Some(address) = new.map(|new| new.address.clone()) {
                    self.switch_primary(id, address);
                }
            }
        }
    }

    pub(super) fn enter_step(&mut self, id: GroupId, step: FailoverStage) {
        let now_ms = self.now_ms;
        let group = self.groups.get_mut(&id);
        if let Some(failover) = group.and_then(|group| group.failover.as_mut()) {
            failover.step = step;
            failover.since_ms = now_ms;
        }
    }

    fn wait_for_votes(&mut self, id: GroupId, failover: &Failover) {
        let Some(group) = self.groups.get(&id) else {
            return;
        };
        let primary = group.primary;
        let elected = failover.mode == Mode::Forced || self.is_elected(id, failover.epoch);
        if elected && self.saves.is_tried(failover.version) {
            self.event(LogLevel::Warning, "+elected-leader", Some(primary), "");
            if self.simulated.after_election {
                return self.crash();
            }
            self.enter_step(id, FailoverStage::SelectReplica);
            let kind = "+failover-state-select-slave";
            return self.event(LogLevel::Warning, kind, Some(primary), "");
        }
        let timeout_ms = self.periods.election_timeout.min(group.failover_timeout_ms);
        if self.elapsed(failover.started_ms) > timeout_ms {
            self.give_up(id, "-failover-abort-not-elected");
        }
    }

    fn choose_replica(&mut self, id: GroupId) {
        let Some(replica) = self.select_replica(id) else {
            if let Some(group) = self.groups.get_mut(&id) {
                group.lacked_replica = true;
            }
            return self.give_up(id, "-failover-abort-no-good-slave");
        };
        self.event(LogLevel::Warning, "+selected-slave", Some(replica), "");
        let group = self.groups.get_mut(&id);
        if let Some(failover) = group.and_then(|group| group.failover.as_mut()) {
            failover.promoted = Some(replica);
        }
        self.enter_step(id, FailoverStage::Promote);
        let kind = "+failover-state-send-slaveof-noone";
        self.event(LogLevel::Notice, kind, Some(replica), "");
    }

    fn promote(&mut self, id: GroupId, failover: &Failover) {
        let Some(replica) = failover.promoted else {
            return self.give_up(id, "-failover-abort-no-good-slave");
        };
        let sent = match failover.by_handover {
            true => self.begin_handover(id, failover),
            false => self.is_connected(replica) && self.send_replicaof(replica, None),
        };
        if !sent {
            return self.give_up_after_timeout(id, failover);
        }
        let kind = "+failover-state-wait-promotion";
        self.event(LogLevel::Notice, kind, Some(replica), "");
        self.enter_step(id, FailoverStage::WaitPromotion);
        if let Some(now) = self.groups.get_mut(&id).and_then(|g| g.failover.as_mut())
            && now.by_handover
        {
            // The attempts to hand over share one time-out, which is also that of the primary's pause.
            now.since_ms = failover.since_ms;
        }
        // The new role shows in INFO at once, unless the primary has to hand over first.
        self.ask(replica, Question::Info, &[b"INFO"]);
    }

    /// The primary that a group watches. During a failover it is the old one.
    pub(super) fn watched_primary(&self, id: GroupId) -> Option<&Instance> {
        self.instances.get(&self.groups.get(&id)?.primary)
    }

    fn give_up_after_timeout(&mut self, id: GroupId, failover: &Failover) {
        let timeout_ms = self.groups.get(&id).map(|g| g.failover_timeout_ms);
        if timeout_ms.is_some_and(|timeout| self.elapsed(failover.since_ms) > timeout) {
            self.give_up(id, "-failover-abort-slave-timeout");
        }
    }

    pub(super) fn give_up(&mut self, id: GroupId, kind: &'static str) {
        let Some(group) = self.groups.get_mut(&id) else {
            return;
        };
        group.failover = None;
        let primary = group.primary;
        self.event(LogLevel::Warning, kind, Some(primary), "");
    }

    /// The best replica to promote: the lowest priority, then the newest data, then the lowest run ID. Only those that
    /// answer, and that lost the primary not much earlier than we did.
    pub(super) fn select_replica(&self, id: GroupId) -> Option<InstanceId> {
        let group = self.groups.get(&id)?;
        let primary = self.instances.get(&group.primary)?;
        let down_ms = match primary.down {
            true => primary.down_since_ms.map_or(0, |at| self.elapsed(at)),
            false => 0,
        };
        // A primary that has become a replica counts as down only much later, and its replicas may have lost it at once.
        let demoted_ms = match primary.server.role {
            Kind::Replica => self.elapsed(primary.server.role_ms),
            _ => 0,
        };
        let down_ms = down_ms.max(demoted_ms);
        let link_down_max_ms = down_ms.saturating_add(group.down_after_ms.saturating_mul(10));
        let info_age_max_ms = match primary.down {
            true => self.periods.ping * 5,
            false => self.periods.info * 3,
        };
        let is_good = |instance: &Instance| {
            let server = &instance.server;
            let answers = (self.links.get(&instance.link)).is_some_and(|link| {
                link.is_connected(instance.kind)
                    && self.elapsed(link.available_ms) <= self.periods.ping * 5
            });
            let fresh = |at| self.elapsed(at) <= info_age_max_ms;
            !instance.down
                && answers
                && server.priority != 0
                && server.info_ms.is_some_and(fresh)
                && server.primary_link_down_ms <= link_down_max_ms as i64
        };
        let replicas = group.replicas.iter();
        let replicas = replicas.filter_map(|id| Some((*id, self.instances.get(id)?)));
        let good = replicas.filter(|(_, instance)| is_good(instance));
        let best = good.min_by_key(|(_, instance)| {
            let (server, run_id) = (&instance.server, instance.run_id.as_deref());
            (
                server.priority,
                Reverse(server.offset),
                run_id.is_none(),
                run_id,
            )
        });
        best.map(|(id, _)| id)
    }
}
