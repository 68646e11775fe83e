//! Telling servers whom to follow.
//!
//! Commands are sent as one transaction, and their replies do not matter: the next INFO shows what they have done.
//! Clients are disconnected, so that they ask a sentinel for the primary again.

use super::Sentinel;
use super::address::Address;
use super::failover::{Failover, FailoverStage};
use super::group::GroupId;
use super::instance::{InstanceId, Progress};
use super::links::Question;
use alloc::format;
use alloc::string::ToString;
use reprise_base::LogLevel;

impl Sentinel {
    /// Whether the connections to an instance are there.
    pub(super) fn is_connected(&self, id: InstanceId) -> bool {
        let kind = self.instances.get(&id).map(|instance| instance.kind);
        kind.zip(self.link_of(id))
            .is_some_and(|(kind, link)| link.is_connected(kind))
    }

    /// Sends commands as a transaction. `question` gets the reply to EXEC. False if there is no connection.
    pub(super) fn send_transaction(
        &mut self,
        id: InstanceId,
        question: Question,
        commands: &[&[&[u8]]],
    ) -> bool {
        let mut sent = self.ask(id, Question::Nothing, &[b"MULTI"]);
        for command in commands {
            sent &= self.ask(id, Question::Nothing, command);
        }
        sent & self.ask(id, question, &[b"EXEC"])
    }

    /// Tells a server to follow the server at this address, or to be a primary. False if there is no connection.
    pub(super) fn send_replicaof(&mut self, id: InstanceId, target: Option<&Address>) -> bool {
        let (host, port) = match target {
            None => ("NO".into(), "ONE".into()),
            Some(address) => (self.shown(address).to_string(), address.port.to_string()),
        };
        self.send_transaction(
            id,
            Question::Nothing,
            &[
                &[b"SLAVEOF", host.as_bytes(), port.as_bytes()],
                &[b"CONFIG", b"REWRITE"],
                &[b"CLIENT", b"KILL", b"TYPE", b"normal"],
                &[b"CLIENT", b"KILL", b"TYPE", b"pubsub"],
            ],
        )
    }

    /// Has the replicas follow the new primary, `parallel-syncs` at a time, since each may have to load all data and
    /// serves nobody meanwhile. Ends the failover when all do, or after its time-out.
    pub(super) fn reconfigure_replicas(&mut self, id: GroupId, failover: &Failover) {
        let Some(group) = self.groups.get(&id) else {
            return;
        };
        let Some(promoted) = failover.promoted else {
            return;
        };
        let Some(target) = self.instances.get(&promoted).map(|i| i.address.clone()) else {
            return;
        };
        let (parallel, timeout_ms) = (group.parallel_syncs, group.failover_timeout_ms);
        let mut others = group.replicas.clone();
        others.retain(|replica| *replica != promoted);
        for replica in &others {
            self.check_slow_replica(*replica);
        }
        let busy = |id: &&InstanceId| {
            let progress = self.instances.get(id).map(|i| i.server.progress);
            matches!(progress, Some(Progress::Sent | Progress::Synchronising))
        };
        let mut in_progress = others.iter().filter(busy).count() as u64;
        for replica in &others {
            if in_progress < parallel && self.redirect(*replica, &target, "+slave-reconf-sent") {
                in_progress += 1;
            }
        }
        self.end_if_done(
            id,
            promoted,
            &others,
            self.elapsed(failover.since_ms) > timeout_ms,
        );
    }

    /// A replica that was told long ago and still follows another server is left to be corrected later.
    fn check_slow_replica(&mut self, id: InstanceId) {
        let (now_ms, limit_ms) = (self.now_ms, self.periods.reconfiguration);
        let Some(instance) = self.instances.get_mut(&id) else {
            return;
        };
        let server = &mut instance.server;
        if server.progress == Progress::Sent && now_ms.saturating_sub(server.told_ms) > limit_ms {
            server.progress = Progress::Done;
            self.event(LogLevel::Notice, "-slave-reconf-sent-timeout", Some(id), "");
        }
    }

    /// Tells a replica to follow the new primary, unless it was told already.
    fn redirect(&mut self, id: InstanceId, target: &Address, kind: &'static str) -> bool {
        let progress = self.instances.get(&id).map(|i| i.server.progress);
        if progress != Some(Progress::None)
            || !self.is_connected(id)
            || !self.send_replicaof(id, Some(target))
        {
            return false;
        }
        let now_ms = self.now_ms;
        if let Some(instance) = self.instances.get_mut(&id) {
            instance.server.progress = Progress::Sent;
            instance.server.told_ms = now_ms;
        }
        self.event(LogLevel::Notice, kind, Some(id), "");
        true
    }

    fn end_if_done(
        &mut self,
        id: GroupId,
        promoted: InstanceId,
        others: &[InstanceId],
        timed_out: bool,
    ) {
        let Some(new) = self.instances.get(&promoted) else {
            return;
        };
        if new.down {
            // Nobody can follow it now. It may return.
            return;
        }
        let target = new.address.clone();
        let waits = |id: &InstanceId| {
            let instance = self.instances.get(id);
            instance.is_some_and(|i| !i.down && i.server.progress != Progress::Done)
        };
        if others.iter().any(waits) && !timed_out {
            return;
        }
        let primary = self.groups.get(&id).map(|group| group.primary);
        if timed_out {
            let kind = "+failover-end-for-timeout";
            self.event(LogLevel::Warning, kind, primary, "");
        }
        self.event(LogLevel::Warning, "+failover-end", primary, "");
        if !timed_out {
            return self.switch_primary(id, target);
        }
        for replica in others {
            self.redirect(*replica, &target, "+slave-reconf-sent-be");
        }
        // The switch closes the connections: these commands must have left before.
        self.enter_step(id, FailoverStage::UpdateConfig);
    }

    /// The group has this primary from now on. The old one counts as a replica, and is made one when it returns.
    pub(super) fn switch_primary(&mut self, id: GroupId, new: Address) {
        let Some(group) = self.groups.get(&id) else {
            return;
        };
        let Some(old) = self.instances.get(&group.primary) else {
            return;
        };
        let (old_id, old) = (group.primary, old.address.clone());
        let text = format!(
            "{} {} {} {} {}",
            group.name,
            self.shown(&old),
            old.port,
            self.shown(&new),
            new.port
        );
        let replicas = group.replicas.iter();
        let replicas = replicas.filter_map(|id| Some(self.instances.get(id)?.address.clone()));
        let mut replicas: alloc::vec::Vec<Address> = replicas.collect();
        replicas.push(old);
        replicas.retain(|address| !address.is(&new));
        self.event_about(LogLevel::Warning, "+switch-master", Some(old_id), text);
        self.reset_group(id, new, false);
        for address in replicas {
            if let Some(replica) = self.add_replica(id, address) {
                self.event(LogLevel::Notice, "+slave", Some(replica), "");
            }
        }
        self.touch();
    }
}
