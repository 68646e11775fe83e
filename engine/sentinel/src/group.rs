//! A group: a watched primary with its replicas, the other sentinels that watch it, and its settings.

use super::address::Address;
use super::failover::Failover;
use super::instance::{Instance, InstanceId, Kind};
use super::settings::Periods;
use super::{Refused, Sentinel};
use alloc::string::{String, ToString};
use alloc::vec::Vec;

/// Identifies a group. Groups are kept in the order in which they were configured.
pub(crate) type GroupId = u64;

/// A group. An empty text means that a directive is not set.
#[derive(Clone, Debug)]
pub(crate) struct Group {
    /// The name by which clients ask for the primary.
    pub name: String,
    /// The primary.
    pub primary: InstanceId,
    /// The group's replicas.
    pub replicas: Vec<InstanceId>,
    /// The other sentinels.
    pub sentinels: Vec<InstanceId>,
    /// How many sentinels must agree that the primary is down.
    pub quorum: u64,
    /// `down-after-milliseconds`.
    pub down_after_ms: u64,
    /// `failover-timeout`.
    pub failover_timeout_ms: u64,
    /// `parallel-syncs`.
    pub parallel_syncs: u64,
    /// `master-reboot-down-after-period`; 0 if not set.
    pub reboot_down_after_ms: u64,
    /// `auth-pass`.
    pub auth_pass: Vec<u8>,
    /// `auth-user`.
    pub auth_user: Vec<u8>,
    /// `notification-script`.
    pub notification_script: String,
    /// `client-reconfig-script`.
    pub client_reconfig_script: String,
    /// `rename-command`: the usual names and those of these servers.
    pub renamed: Vec<(String, String)>,
    /// The epoch of the failover that made the primary one.
    pub config_epoch: u64,
    /// The sentinel for which we voted last; `None` after a restart.
    pub leader: Option<String>,
    /// The epoch of that vote.
    pub leader_epoch: u64,
    /// Enough sentinels agree that the primary is down (ODOWN).
    pub down: bool,
    /// When the sentinels began to agree; kept when the primary is up again.
    pub down_since_ms: Option<u64>,
    /// The failover in progress.
    pub failover: Option<Failover>,
    /// When we last began a failover or voted for another sentinel: we wait before the next one.
    pub attempted_ms: Option<u64>,
    /// The log says that we wait.
    pub delay_logged: bool,
    /// Since the primary went down we have been elected, and had no replica to promote.
    pub lacked_replica: bool,
}

impl Group {
    fn new(name: String, primary: InstanceId, quorum: u64, periods: &Periods) -> Group {
        Group {
            name,
            primary,
            replicas: Vec::new(),
            sentinels: Vec::new(),
            quorum,
            down_after_ms: periods.default_down_after,
            failover_timeout_ms: periods.default_failover_timeout,
            parallel_syncs: 1,
            reboot_down_after_ms: 0,
            auth_pass: Vec::new(),
            auth_user: Vec::new(),
            notification_script: String::new(),
            client_reconfig_script: String::new(),
            renamed: Vec::new(),
            config_epoch: 0,
            leader: None,
            leader_epoch: 0,
            down: false,
            down_since_ms: None,
            failover: None,
            attempted_ms: None,
            delay_logged: false,
            lacked_replica: false,
        }
    }

    /// The primary, the replicas and the other sentinels.
    pub(crate) fn instances(&self) -> impl Iterator<Item = InstanceId> {
        let others = self.replicas.iter().chain(&self.sentinels);
        core::iter::once(self.primary).chain(others.copied())
    }

    /// The name of a command on these servers.
    pub(crate) fn command<'a>(&'a self, name: &'a str) -> &'a str {
        let renamed = (self.renamed.iter()).find(|(old, _)| old.eq_ignore_ascii_case(name));
        renamed.map_or(name, |(_, new)| new)
    }
}

impl Sentinel {
    /// Finds a group by its name.
    pub(super) fn find_group(&self, name: &[u8]) -> Option<GroupId> {
        let mut groups = self.groups.iter();
        let found = groups.find(|(_, group)| group.name.as_bytes() == name);
        found.map(|(id, _)| *id)
    }

    /// Adds a group with this primary.
    pub(super) fn add_group(
        &mut self,
        name: &str,
        address: Address,
        quorum: u64,
    ) -> Result<GroupId, Refused> {
        if self.find_group(name.as_bytes()).is_some() {
            return Err(Refused::new("Duplicate master name."));
        }
        self.last_group += 1;
        let id = self.last_group;
        let primary = self.add_instance(Kind::Primary, id, name.to_string(), address);
        let group = Group::new(name.to_string(), primary, quorum, &self.periods);
        self.groups.insert(id, group);
        Ok(id)
    }

    /// Creates an instance and its link. The caller adds it to the group's list.
    pub(super) fn add_instance(
        &mut self,
        kind: Kind,
        group: GroupId,
        name: String,
        address: Address,
    ) -> InstanceId {
        self.last_instance += 1;
        let id = self.last_instance;
        let link = self.add_link(id);
        let instance = Instance::new(self.now_ms, kind, group, name, address, link);
        self.instances.insert(id, instance);
        id
    }

    /// Forgets an instance, and closes its link unless another group uses it, too.
    pub(super) fn remove_instance(&mut self, id: InstanceId) {
        if let Some(instance) = self.instances.remove(&id) {
            self.leave_link(instance.link, id);
        }
    }

    /// Adds a replica to a group unless it is there already.
    pub(super) fn add_replica(&mut self, group: GroupId, address: Address) -> Option<InstanceId> {
        if self.find_replica(group, &address).is_some() {
            return None;
        }
        let host = self.shown(&address);
        let name = match host.contains(':') {
            true => alloc::format!("[{host}]:{}", address.port),
            false => alloc::format!("{host}:{}", address.port),
        };
        let id = self.add_instance(Kind::Replica, group, name, address);
        self.groups.get_mut(&group)?.replicas.push(id);
        Some(id)
    }

    fn find_replica(&self, group: GroupId, address: &Address) -> Option<InstanceId> {
        let is = |id: &&InstanceId| (self.instances.get(id)).is_some_and(|i| i.address.is(address));
        self.groups.get(&group)?.replicas.iter().find(is).copied()
    }

    /// Adds a sentinel to a group. If it watches other groups, too, they share its link.
    pub(super) fn add_sentinel(
        &mut self,
        group: GroupId,
        id: &str,
        address: Address,
    ) -> InstanceId {
        let known = self
            .instances
            .iter()
            .find(|(_, other)| other.kind == Kind::Sentinel && other.run_id.as_deref() == Some(id));
        let shared = known.map(|(_, other)| other.link);
        let instance = self.add_instance(Kind::Sentinel, group, id.to_string(), address);
        if let Some(shared) = shared {
            self.share_link(instance, shared);
        }
        if let Some(instance) = self.instances.get_mut(&instance) {
            instance.run_id = Some(id.to_string());
        }
        if let Some(group) = self.groups.get_mut(&group) {
            group.sentinels.push(instance);
        }
        instance
    }

    /// The sentinel with this ID in a group.
    pub(super) fn find_sentinel(&self, group: GroupId, id: &str) -> Option<InstanceId> {
        let is = |i: &&InstanceId| (self.instances.get(i)).is_some_and(|i| i.name == id);
        self.groups.get(&group)?.sentinels.iter().find(is).copied()
    }

    /// The address of the primary for clients and other sentinels: during a failover that of the new primary, as soon
    /// as that is one.
    pub(super) fn current_address(&self, group: &Group) -> Option<&Address> {
        let promoted = group.failover.as_ref().and_then(Failover::new_primary);
        let id = promoted.unwrap_or(group.primary);
        self.instances.get(&id).map(|instance| &instance.address)
    }

    /// Forgets all that was learned of a group's servers, and of its sentinels if asked. A failover in progress ends.
    /// New connections are opened at once, and the next failover need not wait.
    pub(super) fn reset_group(&mut self, id: GroupId, address: Address, sentinels: bool) {
        let Some(group) = self.groups.get_mut(&id) else {
            return;
        };
        let name = group.name.clone();
        let mut gone = core::mem::take(&mut group.replicas);
        gone.push(group.primary);
        if sentinels {
            gone.append(&mut group.sentinels);
        }
        group.leader = None;
        group.down = false;
        group.down_since_ms = None;
        group.failover = None;
        group.attempted_ms = None;
        gone.into_iter().for_each(|id| self.remove_instance(id));
        let primary = self.add_instance(Kind::Primary, id, name, address);
        if let Some(group) = self.groups.get_mut(&id) {
            group.primary = primary;
        }
    }
}
