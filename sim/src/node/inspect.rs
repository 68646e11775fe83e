//! What checkers and reports can see of a node. Nothing here changes it.

use super::process::Process;
use super::{Node, number_of};
use crate::network::{EndRef, Host, Network};
use crate::probe::{
    Backlog, ClusterProbe, DumpedKey, GroupProbe, GroupView, MemberProbe, ReplicaProbe, Standing,
};
use crate::time::Micros;
use reprise_engine::Engine;
use reprise_engine::config::AppendFsync;
use std::ops::Range;

impl Node {
    /// The time that its last turn took, which began at `start`.
    pub(crate) fn last_turn(&self, start: Micros) -> Range<Micros> {
        start..self.busy_until.max(start)
    }

    /// Whether its process has this connection.
    pub(crate) fn has_connection(&self, end: EndRef) -> bool {
        self.conns.contains_key(&end)
    }

    /// The memory that its process has for the client on this connection, in bytes.
    pub(crate) fn memory_for(&self, end: EndRef) -> usize {
        match (&self.process, self.conns.get(&end)) {
            (Some(Process::Engine(engine)), Some(conn)) => engine.client_memory(*conn),
            _ => 0,
        }
    }

    /// See [`Standing`]; `None` for a Sentinel.
    pub(crate) fn standing(&self) -> Option<Standing> {
        let process = self
            .process
            .as_ref()
            .filter(|_| !self.is_sentinel() && !self.is_stranger());
        process.map(Process::standing)
    }

    /// See [`ReplicaProbe`].
    pub(crate) fn replica(&self) -> Option<ReplicaProbe> {
        match &self.process {
            Some(Process::Engine(engine)) => Some(engine.replica_probe()),
            Some(Process::Toy(_)) | None => None,
        }
    }

    /// Whether it is loading, and has been told to take its time.
    pub(crate) fn loads_slowly(&self) -> bool {
        self.program.directive("key-load-delay").is_some()
            && self.standing().is_some_and(|standing| standing.loading)
    }

    /// The node that this Sentinel gives as the primary.
    pub(crate) fn named_primary(&self) -> Option<Host> {
        let Some(Process::Engine(engine)) = &self.process else {
            return None;
        };
        let (host, _) = engine.sentinel_primary(crate::client::PRIMARY_NAME.as_bytes())?;
        number_of(&host)
    }

    /// Overdue work of the engine at a time of the world: expired keys, memory to free.
    pub(crate) fn backlog(&self, now: Micros) -> Option<Backlog> {
        match &self.process {
            Some(Process::Engine(engine)) => Some(engine.backlog(self.clock.now(now))),
            Some(Process::Toy(_)) | None => None,
        }
    }

    /// The bytes of `maxmemory` that it keeps free because of waste.
    pub(crate) fn reserve_bytes(&self) -> u64 {
        match &self.process {
            Some(Process::Engine(engine)) => engine.reserve_bytes(),
            Some(Process::Toy(_)) | None => 0,
        }
    }

    /// All keys, in order; `None` in the middle of a script or transaction.
    pub(crate) fn dump(&self) -> Option<Vec<DumpedKey>> {
        self.whole_data().map(Engine::dump)
    }

    /// What its replicas and its files must have; `None` like its [keys](Node::dump).
    pub(crate) fn content(&self) -> Option<Vec<DumpedKey>> {
        self.whole_data().map(content_of)
    }

    /// The definitions of its indexes; `None` like its [keys](Node::dump).
    pub(crate) fn definitions(&self) -> Option<Vec<Vec<u8>>> {
        self.whole_data().map(Engine::definitions)
    }

    /// A digest of the users and directives of its group; `None` like its [keys](Node::dump).
    pub(crate) fn settings(&self) -> Option<u64> {
        self.whole_data().map(Engine::settings_fingerprint)
    }

    fn whole_data(&self) -> Option<&Engine> {
        match &self.process {
            Some(Process::Engine(engine)) if !self.is_sentinel() && !engine.is_suspended() => {
                Some(engine)
            }
            _ => None,
        }
    }

    /// Whether it has this key, be it expired or not.
    pub(crate) fn stores(&self, key: &[u8]) -> bool {
        matches!(&self.process, Some(Process::Engine(engine)) if engine.stores(key))
    }

    /// Whether it is to sync each write to an append-only file that it could not start from.
    pub(crate) fn lacks_synced_log(&self) -> bool {
        let Some(Process::Engine(engine)) = &self.process else {
            return false;
        };
        let config = engine.config();
        let is_strict = config.appendonly && config.appendfsync == AppendFsync::Always;
        // (Until a file that an operator has turned on has its base, writes are accepted.)
        is_strict && !self.log_is_switched && !engine.has_whole_log()
    }

    /// The node's part in a group, at a time of the world.
    pub fn group(&self, now: Micros) -> Option<GroupProbe> {
        match &self.process {
            Some(Process::Engine(engine)) => engine.group_probe(self.clock.now(now)),
            Some(Process::Toy(_)) | None => None,
        }
    }

    /// The node's group, as `GROUP STATUS` shows it.
    pub(crate) fn group_view(&self, now: Micros) -> GroupView {
        match &self.process {
            Some(Process::Engine(engine)) => engine.group_view(self.clock.now(now)),
            Some(Process::Toy(_)) | None => GroupView::default(),
        }
    }

    /// Whether it is a primary that is not the established leader of its shard's group.
    pub(crate) fn lacks_quorum(&self) -> bool {
        matches!(&self.process, Some(Process::Engine(engine)) if engine.lacks_quorum())
    }

    /// The node at the address that it follows, if it is a replica.
    pub fn follows(&self, net: &Network) -> Option<Host> {
        match &self.process {
            Some(Process::Engine(engine)) => net.host_at(number_of(engine.followed_server()?.0)?),
            Some(Process::Toy(_)) | None => None,
        }
    }

    /// The node's view of the cluster, if it is in one.
    pub fn cluster(&self) -> Option<ClusterProbe> {
        match &self.process {
            Some(Process::Engine(engine)) if !self.is_stranger() => engine.cluster_probe(),
            _ => None,
        }
    }

    /// Whether it is the primary of this slot by its own view. Outside a cluster, any node may be.
    pub(crate) fn owns(&self, slot: u16) -> bool {
        self.cluster().is_none_or(|view| {
            let mut ranges = view.slots.iter();
            ranges.any(|(first, last, owner)| {
                (*first..=*last).contains(&slot) && *owner == view.my_id
            })
        })
    }

    /// A number that grows with each change of its view of the cluster, if it is in one.
    pub(crate) fn cluster_version(&self) -> Option<u64> {
        match &self.process {
            Some(Process::Engine(engine)) if !self.is_stranger() => engine.cluster_version(),
            _ => None,
        }
    }

    /// The members of its cluster, as it knows them.
    pub fn members(&self) -> Vec<MemberProbe> {
        match &self.process {
            Some(Process::Engine(engine)) => engine.cluster_members(),
            Some(Process::Toy(_)) | None => Vec::new(),
        }
    }

    /// Checks those of the engine's internal invariants that take little time.
    pub(crate) fn quick_invariants(&self) {
        if let Some(Process::Engine(engine)) = &self.process {
            engine.quick_invariants();
        }
    }

    /// Checks the engine's internal invariants.
    pub(crate) fn invariants(&self) {
        if let Some(Process::Engine(engine)) = &self.process {
            engine.invariants();
        }
    }
}

/// An engine's keys, and its function libraries and definitions as keys of one more database. A hash or set counts as expiring with its first element.
pub(crate) fn content_of(engine: &Engine) -> Vec<DumpedKey> {
    let mut keys = engine.dump();
    for key in &mut keys {
        if let Some(first) = engine.first_field_deadline(key.db as usize, &key.key) {
            let own = key.expires_ms.unwrap_or(u64::MAX);
            key.digest[..8]
                .iter_mut()
                .zip(own.to_le_bytes())
                .for_each(|(sum, byte)| *sum ^= byte);
            key.expires_ms = Some(first.min(own));
        }
    }
    let mut others = Vec::from_iter(engine.libraries().map(Vec::from));
    // (A recording is played outside of the cluster, where definitions have no version.)
    let is_version = |line: &Vec<u8>| line.split(|byte| *byte == b' ').nth(1) == Some(b"FT._SYNC");
    others.extend(
        engine
            .definitions()
            .into_iter()
            .filter(|it| !is_version(it)),
    );
    others.sort();
    keys.extend(others.into_iter().map(|key| DumpedKey {
        db: u32::MAX,
        key,
        digest: Default::default(),
        expires_ms: None,
    }));
    keys
}
