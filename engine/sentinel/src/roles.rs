//! What follows from a server's INFO: new replicas, changed roles, and servers that must be corrected.

use super::Sentinel;
use super::failover::FailoverStage;
use super::info::{self, Report};
use super::instance::{InstanceId, Kind, Progress};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use reprise_base::LogLevel;

impl Sentinel {
    /// The reply to INFO.
    pub(super) fn on_info(&mut self, id: InstanceId, text: Vec<u8>) {
        let owned = String::from_utf8_lossy(&text).into_owned();
        let report = info::parse(&owned);
        if let Some(instance) = self.instances.get_mut(&id) {
            instance.server.info = Some(text);
        }
        self.check_reboot(id, &report);
        // (Replicas of an old primary that returns have to follow the new one, also if they came while it was alone.)
        let is_primary = self.instances.get(&id).map(|i| i.kind) == Some(Kind::Primary);
        if is_primary || report.role == Some(Kind::Primary) {
            self.discover_replicas(id, &report);
        }
        self.record_facts(id, &report);
        self.record_role(id, &report);
        if self.tilt.is_none() {
            self.act_on_role(id);
        }
    }

    /// Notices a restart by the run ID.
    fn check_reboot(&mut self, id: InstanceId, report: &Report<'_>) {
        let now_ms = self.now_ms;
        let (Some(run_id), Some(instance)) = (report.run_id, self.instances.get_mut(&id)) else {
            return;
        };
        let before = instance.run_id.replace(run_id.to_string());
        if before.is_none_or(|before| before == run_id) {
            return;
        }
        let group = self.groups.get(&instance.group);
        if instance.kind == Kind::Primary && group.is_some_and(|g| g.reboot_down_after_ms > 0) {
            instance.server.rebooted_ms = Some(now_ms);
        }
        self.event(LogLevel::Notice, "+reboot", Some(id), "");
    }

    fn discover_replicas(&mut self, primary: InstanceId, report: &Report<'_>) {
        let Some(group) = self.instances.get(&primary).map(|primary| primary.group) else {
            return;
        };
        // (A primary that hands over is a replica of the next one before that takes its place.)
        let current = self.groups.get(&group).map(|group| group.primary);
        let current = current.and_then(|id| Some(self.instances.get(&id)?.address.clone()));
        for &(host, port) in &report.replicas {
            let address = self.address(host, port).ok();
            let added = address.filter(|address| !current.as_ref().is_some_and(|c| c.is(address)));
            if let Some(added) = added.and_then(|address| self.add_replica(group, address)) {
                self.event(LogLevel::Notice, "+slave", Some(added), "");
                self.touch();
            }
        }
    }

    fn record_facts(&mut self, id: InstanceId, report: &Report<'_>) {
        let now_ms = self.now_ms;
        let Some(instance) = self.instances.get_mut(&id) else {
            return;
        };
        let server = &mut instance.server;
        server.info_ms = Some(now_ms);
        server.primary_link_down_ms = report.link_down_s.unwrap_or(0).saturating_mul(1000);
        if report.role != Some(Kind::Replica) {
            return;
        }
        if let (Some(host), Some(port)) = (report.primary_host, report.primary_port) {
            let primary = Some((host.to_string(), port));
            if server.primary != primary {
                server.primary = primary;
                server.primary_changed_ms = now_ms;
            }
        }
        server.primary_link_up = report.link_up.unwrap_or(server.primary_link_up);
        server.priority = report.priority.unwrap_or(server.priority);
        server.offset = report.offset.unwrap_or(server.offset);
        server.announced = report.announced.unwrap_or(server.announced);
    }

    fn record_role(&mut self, id: InstanceId, report: &Report<'_>) {
        let now_ms = self.now_ms;
        let (Some(role), Some(instance)) = (report.role, self.instances.get_mut(&id)) else {
            return;
        };
        if instance.server.role == role {
            return;
        }
        instance.server.role = role;
        instance.server.role_ms = now_ms;
        if role == Kind::Replica {
            instance.server.primary_changed_ms = now_ms;
        }
        let kind = match instance.kind == role {
            true => "+role-change",
            false => "-role-change",
        };
        let text = format!(" new reported role is {}", role.name());
        self.event(LogLevel::Verbose, kind, Some(id), &text);
    }

    /// Reacts to the role that a replica reports. (A primary that reports to be a replica counts as down after a time.)
    fn act_on_role(&mut self, id: InstanceId) {
        let Some(instance) = self.instances.get(&id) else {
            return;
        };
        match (instance.kind, instance.server.role) {
            (Kind::Replica, Kind::Primary) if self.is_awaited(id) => self.on_promoted(id),
            (Kind::Replica, Kind::Primary) => self.demote(id),
            (Kind::Replica, Kind::Replica) => {
                self.correct_primary(id);
                self.follow_progress(id);
            }
            _ => {}
        }
    }

    /// Whether a failover waits for this replica to become a primary.
    fn is_awaited(&self, id: InstanceId) -> bool {
        let group = self
            .instances
            .get(&id)
            .and_then(|i| self.groups.get(&i.group));
        let failover = group.and_then(|group| group.failover.as_ref());
        failover.is_some_and(|f| f.step == FailoverStage::WaitPromotion && f.promoted == Some(id))
    }

    /// Whether the primary of an instance's group works: then servers may be told to follow it.
    fn primary_is_sane(&self, id: InstanceId) -> bool {
        let group = self
            .instances
            .get(&id)
            .and_then(|i| self.groups.get(&i.group));
        let Some(group) = group else { return false };
        (self.instances.get(&group.primary)).is_some_and(|primary| {
            let fresh = |at| self.elapsed(at) < self.periods.info * 2;
            primary.server.role == Kind::Primary
                && !primary.down
                && !group.down
                && self.current_info_ms(group.primary).is_some_and(fresh)
        })
    }

    /// Whether an instance was not down in the last `ms` milliseconds.
    fn was_up_for(&self, id: InstanceId, ms: u64) -> bool {
        let since = self.instances.get(&id).and_then(|i| i.down_since_ms);
        since.is_none_or(|at| self.elapsed(at) > ms)
    }

    /// A replica says that it is a primary: it was one, and has returned. It becomes a replica after a time in which
    /// we would hear of it if another sentinel had made it a primary.
    fn demote(&mut self, id: InstanceId) {
        let wait_ms = self.periods.publish * 4;
        let Some(instance) = self.instances.get(&id) else {
            return;
        };
        let group = self.groups.get(&instance.group);
        let chosen = group.and_then(|g| g.failover.as_ref()?.promoted) == Some(id);
        let settled = self.elapsed(instance.server.role_ms) > wait_ms;
        if !chosen
            && settled
            && self.primary_is_sane(id)
            && self.was_up_for(id, wait_ms)
            && self.follow_primary(id)
        {
            self.event(LogLevel::Notice, "+convert-to-slave", Some(id), "");
        }
    }

    /// A replica follows another server than the primary: corrects it after a time.
    fn correct_primary(&mut self, id: InstanceId) {
        let Some(instance) = self.instances.get(&id) else {
            return;
        };
        let Some(group) = self.groups.get(&instance.group) else {
            return;
        };
        let (Some(primary), Some((host, port))) =
            (self.instances.get(&group.primary), &instance.server.primary)
        else {
            return;
        };
        let wait_ms = group.failover_timeout_ms;
        if !self.is_at(&primary.address, host, *port)
            && self.elapsed(instance.server.primary_changed_ms) > wait_ms
            && self.primary_is_sane(id)
            && self.was_up_for(id, wait_ms)
            && self.follow_primary(id)
        {
            self.event(LogLevel::Notice, "+fix-slave-config", Some(id), "");
        }
    }

    /// Tells a server to follow its group's primary.
    fn follow_primary(&mut self, id: InstanceId) -> bool {
        let group = self
            .instances
            .get(&id)
            .and_then(|i| self.groups.get(&i.group));
        let primary = group.and_then(|group| self.instances.get(&group.primary));
        let address = primary.map(|primary| primary.address.clone());
        address.is_some_and(|address| self.send_replicaof(id, Some(&address)))
    }

    /// Follows a replica on its way to the new primary of a failover.
    fn follow_progress(&mut self, id: InstanceId) {
        let Some(instance) = self.instances.get(&id) else {
            return;
        };
        let group = self.groups.get(&instance.group);
        let promoted = group.and_then(|group| group.failover.as_ref()?.promoted);
        let Some(target) = promoted.and_then(|id| self.instances.get(&id)) else {
            return;
        };
        let server = &instance.server;
        let (mut progress, up) = (server.progress, server.primary_link_up);
        let follows = (server.primary.as_ref())
            .is_some_and(|(host, port)| self.is_at(&target.address, host, *port));
        if progress == Progress::Sent && follows {
            progress = Progress::Synchronising;
            self.event(LogLevel::Notice, "+slave-reconf-inprog", Some(id), "");
        }
        if progress == Progress::Synchronising && up {
            progress = Progress::Done;
            self.event(LogLevel::Notice, "+slave-reconf-done", Some(id), "");
        }
        if let Some(instance) = self.instances.get_mut(&id) {
            instance.server.progress = progress;
        }
    }

    /// The chosen replica has become a primary: from now on the group has this one, under the epoch of the failover.
    fn on_promoted(&mut self, id: InstanceId) {
        let now_ms = self.now_ms;
        let Some(group_id) = self.instances.get(&id).map(|instance| instance.group) else {
            return;
        };
        let Some(group) = self.groups.get_mut(&group_id) else {
            return;
        };
        let old = group.primary;
        let Some(failover) = &mut group.failover else {
            return;
        };
        failover.step = FailoverStage::ReconfigureReplicas;
        failover.since_ms = now_ms;
        group.config_epoch = failover.epoch;
        let by_handover = failover.by_handover;
        self.touch();
        self.event(LogLevel::Warning, "+promoted-slave", Some(id), "");
        if self.simulated.after_promotion {
            return self.crash();
        }
        let kind = "+failover-state-reconf-slaves";
        self.event(LogLevel::Warning, kind, Some(old), "");
        let address = |id| self.instances.get(&id).map(|i| i.address.clone());
        if let (Some(from), Some(to)) = (address(old), address(id)) {
            self.tell_clients(group_id, "leader", &from, &to);
        }
        if by_handover {
            self.end_handover(old);
            self.end_handover(id);
        }
    }
}
