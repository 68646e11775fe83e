//! The state of groups and instances, for the replies of SENTINEL, INFO and ROLE.

use super::group::{Group, GroupId};
use super::instance::{Instance, InstanceId, Kind, Progress};
use super::programs::Program;
use super::{Refused, Sentinel};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use reprise_base::Now;
use reprise_base::resp::list_value;

/// A field of a reply: its name and value.
pub type Field = (&'static str, String);

/// An INFO as it was last received, and how old it is in milliseconds.
pub(crate) type CachedInfo = (u64, Option<Vec<u8>>);

/// Figures for INFO.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Summary {
    /// Since how many seconds TILT lasts.
    pub tilt_s: Option<u64>,
    /// How often TILT began.
    pub tilts: u64,
    /// Programs that are running.
    pub running_programs: usize,
    /// All programs in the queue.
    pub programs: usize,
    /// `SENTINEL SIMULATE-FAILURE` as bits.
    pub simulated: u8,
}

impl Sentinel {
    /// The figures for INFO.
    pub fn summary(&self, now: Now) -> Summary {
        let simulated = &self.simulated;
        let since = |at: u64| now.mono_ms().saturating_sub(at) / 1000;
        Summary {
            tilt_s: self.tilt.map(since),
            tilts: self.tilts,
            running_programs: self.programs.running(),
            programs: self.programs.all().len(),
            simulated: u8::from(simulated.after_election)
                | u8::from(simulated.after_promotion) << 1,
        }
    }

    /// The names of all groups.
    pub fn names(&self) -> impl ExactSizeIterator<Item = &str> {
        self.groups.values().map(|group| group.name.as_str())
    }

    /// Each group in INFO: `name=…,status=…`.
    pub fn status_lines(&self) -> impl Iterator<Item = String> {
        self.groups.values().filter_map(|group| {
            let primary = self.instances.get(&group.primary)?;
            let status = match (group.down, primary.down) {
                (true, _) => "odown",
                (false, true) => "sdown",
                (false, false) => "ok",
            };
            Some(alloc::format!(
                "name={},status={status},address={}:{},slaves={},sentinels={}",
                list_value(&group.name),
                list_value(self.shown(&primary.address)),
                primary.address.port,
                group.replicas.len(),
                group.sentinels.len() + 1,
            ))
        })
    }

    /// SENTINEL MASTERS.
    pub fn primaries(&self, now: Now) -> Vec<Vec<Field>> {
        let primaries = self.groups.values().map(|group| group.primary);
        self.describe_all(now, primaries)
    }

    /// SENTINEL MASTER.
    pub fn primary(&self, now: Now, name: &[u8]) -> Result<Vec<Field>, Refused> {
        let group = self.group_named(name)?;
        let mut described = self.describe_all(now, core::iter::once(group.primary));
        Ok(described.pop().unwrap_or_default())
    }

    /// SENTINEL REPLICAS: those that want to be known.
    pub fn replicas(&self, now: Now, name: &[u8]) -> Result<Vec<Vec<Field>>, Refused> {
        let replicas = self.group_named(name)?.replicas.iter().copied();
        let announced =
            replicas.filter(|id| (self.instances.get(id)).is_some_and(|i| i.server.announced));
        Ok(self.describe_all(now, announced))
    }

    /// SENTINEL SENTINELS.
    pub fn sentinels(&self, now: Now, name: &[u8]) -> Result<Vec<Vec<Field>>, Refused> {
        let sentinels = self.group_named(name)?.sentinels.iter().copied();
        Ok(self.describe_all(now, sentinels))
    }

    /// SENTINEL GET-MASTER-ADDR-BY-NAME: host and port of the primary.
    pub fn primary_address(&self, name: &[u8]) -> Option<(&str, u16)> {
        let address = self.current_address(self.group_named(name).ok()?)?;
        Some((self.shown(address), address.port))
    }

    /// SENTINEL CKQUORUM: the number of sentinels that can be reached, with us, if they suffice.
    pub fn check_votes(&self, name: &[u8]) -> Result<usize, Refused> {
        let group = self.group_named(name)?;
        let up = |id: &&InstanceId| self.instances.get(id).is_some_and(|i| !i.down);
        let usable = group.sentinels.iter().filter(up).count() + 1;
        let voters = group.sentinels.len() + 1;
        let mut missing = Vec::new();
        if (usable as u64) < group.quorum {
            missing.push(
                "Not enough available Sentinels to reach the specified quorum for this master",
            );
        }
        if usable <= voters / 2 {
            missing.push(
                "Not enough available Sentinels to reach the majority and authorize a failover",
            );
        }
        match missing.is_empty() {
            true => Ok(usable),
            false => Err(Refused(alloc::format!(
                "NOQUORUM {usable} usable Sentinels. {}",
                missing.join(". ")
            ))),
        }
    }

    /// SENTINEL INFO-CACHE: for each group its name and the last INFO of its primary and replicas.
    pub fn cached_info(&self, now: Now, names: &[&[u8]]) -> Vec<(&str, Vec<CachedInfo>)> {
        let mut groups: Vec<GroupId> = Vec::new();
        for id in names.iter().filter_map(|name| self.find_group(name)) {
            if !groups.contains(&id) {
                groups.push(id);
            }
        }
        let cached = |id: &InstanceId| {
            let server = &self.instances.get(id)?.server;
            let age = |at: u64| now.mono_ms().saturating_sub(at);
            Some((server.info_ms.map_or(0, age), server.info.clone()))
        };
        let group = |id: &GroupId| {
            let group = self.groups.get(id)?;
            let servers = core::iter::once(&group.primary).chain(&group.replicas);
            Some((group.name.as_str(), servers.filter_map(cached).collect()))
        };
        groups.iter().filter_map(group).collect()
    }

    /// SENTINEL PENDING-SCRIPTS.
    pub fn pending_programs(&self) -> &[Program] {
        self.programs.all()
    }

    fn group_named(&self, name: &[u8]) -> Result<&Group, Refused> {
        let id = self.named_group(name)?;
        let group = self.groups.get(&id);
        group.ok_or_else(|| Refused::new("No such master with that name"))
    }

    fn describe_all(&self, now: Now, ids: impl Iterator<Item = InstanceId>) -> Vec<Vec<Field>> {
        let instances = ids.filter_map(|id| self.instances.get(&id));
        let described = instances.filter_map(|instance| self.describe(now, instance));
        described.collect()
    }

    fn describe(&self, now: Now, instance: &Instance) -> Option<Vec<Field>> {
        let (group, link) = (
            self.groups.get(&instance.group)?,
            self.links.get(&instance.link)?,
        );
        let age = |at: u64| now.mono_ms().saturating_sub(at).to_string();
        let mut fields: Vec<Field> = Vec::from([
            ("name", instance.name.clone()),
            ("ip", self.shown(&instance.address).into()),
            ("port", instance.address.port.to_string()),
            ("runid", instance.run_id.clone().unwrap_or_default()),
            ("flags", self.flags(group, instance)),
            ("link-pending-commands", link.unanswered().to_string()),
            ("link-refcount", link.users.len().to_string()),
        ]);
        let is_primary = instance.kind == Kind::Primary;
        if let Some(failover) = group.failover.as_ref().filter(|_| is_primary) {
            fields.push(("failover-state", failover.step.name().into()));
        }
        let unanswered = link.ping_unanswered_ms.map_or("0".into(), age);
        fields.push(("last-ping-sent", unanswered));
        fields.push(("last-ok-ping-reply", age(link.available_ms)));
        fields.push(("last-ping-reply", age(link.answered_ms)));
        if let Some(since) = instance.down_since_ms.filter(|_| instance.down) {
            fields.push(("s-down-time", age(since)));
        }
        if let Some(since) = group.down_since_ms.filter(|_| is_primary && group.down) {
            fields.push(("o-down-time", age(since)));
        }
        fields.push(("down-after-milliseconds", group.down_after_ms.to_string()));
        match instance.kind {
            Kind::Sentinel => fields.extend(describe_peer(instance, age)),
            _ => fields.extend(describe_server(instance, age)),
        }
        match instance.kind {
            Kind::Primary => fields.extend(describe_group(group)),
            Kind::Replica => fields.extend(describe_replica(instance)),
            Kind::Sentinel => {}
        }
        Some(fields)
    }

    fn flags(&self, group: &Group, instance: &Instance) -> String {
        let is_primary = instance.kind == Kind::Primary;
        let failover = group.failover.as_ref();
        let mode = failover.filter(|_| is_primary).map(|f| f.mode);
        let id = |id: InstanceId| self.instances.get(&id);
        let promoted = failover.and_then(|f| id(f.promoted?));
        let connected =
            (self.links.get(&instance.link)).is_some_and(|link| link.is_connected(instance.kind));
        let progress = instance.server.progress;
        let flags = [
            ("s_down", instance.down),
            ("o_down", is_primary && group.down),
            (instance.kind.name(), true),
            ("disconnected", !connected),
            ("master_down", instance.peer.says_down),
            ("failover_in_progress", mode.is_some()),
            (
                "promoted",
                promoted.is_some_and(|p| core::ptr::eq(p, instance)),
            ),
            ("reconf_sent", progress == Progress::Sent),
            ("reconf_inprog", progress == Progress::Synchronising),
            ("reconf_done", progress == Progress::Done),
            (
                "force_failover",
                mode == Some(super::failover::Mode::Forced),
            ),
            (
                "coordinated_failover",
                mode == Some(super::failover::Mode::Coordinated),
            ),
            ("script_kill_sent", instance.script_killed),
            ("master_reboot", instance.server.rebooted_ms.is_some()),
        ];
        let set = flags.into_iter().filter(|(_, set)| *set);
        set.map(|(name, _)| name).collect::<Vec<_>>().join(",")
    }
}

fn describe_server(instance: &Instance, age: impl Fn(u64) -> String) -> [Field; 3] {
    let server = &instance.server;
    [
        ("info-refresh", server.info_ms.map_or("0".into(), &age)),
        ("role-reported", server.role.name().into()),
        ("role-reported-time", age(server.role_ms)),
    ]
}

fn describe_group(group: &Group) -> Vec<Field> {
    let mut fields: Vec<Field> = Vec::from([
        ("config-epoch", group.config_epoch.to_string()),
        ("num-slaves", group.replicas.len().to_string()),
        ("num-other-sentinels", group.sentinels.len().to_string()),
        ("quorum", group.quorum.to_string()),
        ("failover-timeout", group.failover_timeout_ms.to_string()),
        ("parallel-syncs", group.parallel_syncs.to_string()),
    ]);
    for (name, program) in [
        ("notification-script", &group.notification_script),
        ("client-reconfig-script", &group.client_reconfig_script),
    ] {
        if !program.is_empty() {
            fields.push((name, program.clone()));
        }
    }
    fields
}

fn describe_replica(instance: &Instance) -> [Field; 7] {
    let server = &instance.server;
    let (host, port) = match &server.primary {
        Some((host, port)) => (host.clone(), *port),
        None => ("?".into(), 0),
    };
    let status = if server.primary_link_up { "ok" } else { "err" };
    [
        (
            "master-link-down-time",
            server.primary_link_down_ms.to_string(),
        ),
        ("master-link-status", status.into()),
        ("master-host", host),
        ("master-port", port.to_string()),
        ("slave-priority", server.priority.to_string()),
        ("slave-repl-offset", server.offset.to_string()),
        ("replica-announced", u8::from(server.announced).to_string()),
    ]
}

fn describe_peer(instance: &Instance, age: impl Fn(u64) -> String) -> [Field; 3] {
    let peer = &instance.peer;
    [
        ("last-hello-message", age(peer.heard_ms)),
        ("voted-leader", peer.vote.clone().unwrap_or("?".into())),
        ("voted-leader-epoch", peer.vote_epoch.to_string()),
    ]
}
