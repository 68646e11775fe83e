//! What the simulator's checkers read, and the one fault that it cannot inject from outside. Only with the feature `verify`.

mod mirror;

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use reprise_keyspace::module::definitions;
use xxhash_rust::xxh3::xxh3_128_with_seed;

use crate::data::item::HASHED_VERSION;
use crate::engine::Engine;
use crate::executor::server_state::Conditions;
use crate::face::{ConnId, Now};
use crate::features::memory::evict::MemoryUse;
use crate::store::{ItemMeta, Object, ValueRef};

pub use crate::replication::{GroupProbe, GroupView};

/// What a replica's full synchronisations depend on. Cheap to get.
#[derive(Clone, Copy, Debug)]
pub struct ReplicaProbe {
    /// INFO says `master_link_status:up`.
    pub shows_link_up: bool,
    /// Some database has a key.
    pub has_keys: bool,
    /// The replica has an append-only file or save points.
    pub keeps_files: bool,
    /// The replica's files begin with a snapshot, and not with commands.
    pub saves_snapshots: bool,
    /// The replica has `repl-diskless-load flush-before-load`.
    pub may_flush_first: bool,
    /// Only `REPLICAOF` changes its primary: it is in no cluster and in no group.
    pub follows_by_order: bool,
}

/// A node's role and replication state. Cheap to get.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Standing {
    /// The node's files are still being loaded, so its data is incomplete.
    pub loading: bool,
    /// The node is a primary.
    pub primary: bool,
    /// The replication id of its data.
    pub replid: [u8; 40],
    /// The replication offset of its data: what it has executed or applied, not what it has received.
    pub offset: u64,
    /// The offset of the last change of data. After it there are only a primary's pings, which may be taken back.
    pub data_end: u64,
    /// The previous replication ID, and the offset up to which both histories are the same.
    pub previous: Option<([u8; 40], u64)>,
    /// As a replica: the replication stream of its primary is being applied.
    pub link_up: bool,
    /// As a primary: its writes move the offset, because replicas or the AOF read the journal.
    pub journalling: bool,
    /// How many full synchronisations have replaced its data since it started.
    pub full_syncs: u64,
}

impl Default for Standing {
    fn default() -> Standing {
        Standing {
            loading: true,
            primary: true,
            replid: [b'0'; 40],
            offset: 0,
            data_end: 0,
            previous: None,
            link_up: false,
            journalling: false,
            full_syncs: 0,
        }
    }
}

/// One key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DumpedKey {
    /// The database.
    pub db: u32,
    /// The key.
    pub key: Vec<u8>,
    /// A digest of type, value and what memcached keeps with that, independent of the encoding.
    pub digest: [u8; 20],
    /// When it expires, in Unix milliseconds.
    pub expires_ms: Option<u64>,
}

/// A node's view of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterProbe {
    /// The node's node ID.
    pub my_id: String,
    /// The latest epoch that it knows.
    pub current_epoch: u64,
    /// The node's own config epoch, also as a replica.
    pub config_epoch: u64,
    /// The epoch of its last vote.
    pub last_vote_epoch: u64,
    /// Whether the cluster state is `ok`.
    pub state_ok: bool,
    /// Whether it is a primary.
    pub primary: bool,
    /// Ranges of slots with their owner, ascending.
    pub slots: Vec<(u16, u16, String)>,
    /// How many migrations of slots run there.
    pub migrations: usize,
}

/// What a node of a cluster knows about one of the members, or about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberProbe {
    /// The member's node ID.
    pub id: String,
    /// The node's config epoch.
    pub config_epoch: u64,
    /// The ID of its primary, if it is a replica.
    pub follows: Option<String>,
    /// Whether it counts as failed.
    pub failed: bool,
    /// The replication offset that it has last announced.
    pub offset: u64,
}

/// Work that the engine has left to do.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Backlog {
    /// For how many milliseconds the oldest expired key or field has been due.
    pub overdue_ms: u64,
    /// Bytes that count against `maxmemory`.
    pub used_bytes: u64,
    /// Bytes that wait to be freed.
    pub garbage_bytes: usize,
    /// Keys and fields that have expired since the start.
    pub expired: u64,
    /// Keys that were evicted since the start.
    pub evicted: u64,
    /// Values that were compressed since the start.
    pub compressed: u64,
}

impl Engine {
    /// From now on, requests for room under `maxmemory` fail as if nothing could be evicted: each whose bit is set, going
    /// round. 0 ends that.
    pub fn refuse_room(&mut self, pattern: u64) {
        self.state.pool.refusals = pattern;
        self.state.update_conditions();
    }

    /// The work that is left to do.
    pub fn backlog(&self, now: Now) -> Backlog {
        let store = &self.state.keyspace.store;
        let first = store.next_deadline();
        Backlog {
            overdue_ms: first.map_or(0, |at| now.unix_ms().saturating_sub(at)),
            used_bytes: MemoryUse!(self.state).used(),
            garbage_bytes: store.garbage_bytes(),
            expired: self.state.stats.expired + self.state.stats.expired_fields,
            evicted: self.state.stats.evicted,
            compressed: store.compression_report().counts.compressed,
        }
    }

    /// The memory of a client in bytes, as `CLIENT LIST` shows it.
    pub fn client_memory(&self, conn: ConnId) -> usize {
        (self.state.sessions.clients.get(conn)).map_or(0, |session| session.memory())
    }

    /// The address that a Sentinel gives as the primary's.
    pub fn sentinel_primary(&self, name: &[u8]) -> Option<(String, u16)> {
        let sentinel = self.state.sentinel.as_ref()?;
        let (host, port) = sentinel.primary_address(name)?;
        Some((host.to_string(), port))
    }

    /// The address of the server that it follows, if it is a replica.
    pub fn followed_server(&self) -> Option<(&str, u16)> {
        self.state.replication.primary()
    }

    /// The role and replication state.
    pub fn standing(&self) -> Standing {
        let replication = &self.state.replication;
        let mut replid = [b'0'; 40];
        let ids = replication.ids();
        replid.copy_from_slice(ids.current().as_str().as_bytes());
        let previous = u64::try_from(ids.second_offset() - 1).ok().map(|until| {
            let mut id = [b'0'; 40];
            id.copy_from_slice(ids.previous().as_str().as_bytes());
            (id, until)
        });
        Standing {
            loading: self.state.is(Conditions::LOADING),
            primary: !replication.following(),
            replid,
            offset: self.state.keyspace.journal.end(),
            data_end: self.state.keyspace.journal.data_end(),
            previous,
            link_up: replication.link_up(),
            journalling: self.state.keyspace.effects.wanted,
            full_syncs: self.sync.full_syncs,
        }
    }

    /// The node's state as a replica.
    pub fn replica_probe(&self) -> ReplicaProbe {
        let (config, replication) = (&self.state.config, &self.state.replication);
        ReplicaProbe {
            shows_link_up: replication.link_up() && !replication.is_unsaved(),
            has_keys: self.has_keys(),
            keeps_files: config.appendonly || !config.save.0.is_empty(),
            saves_snapshots: !config.appendonly || config.aof_use_rdb_preamble,
            may_flush_first: config.repl_diskless_load.flushes_first(),
            follows_by_order: !config.cluster_enabled && !replication.holds_acknowledged_writes(),
        }
    }

    /// Whether it is a primary that serves no data, because it is not the established leader of its shard's group.
    pub fn lacks_quorum(&self) -> bool {
        !self.state.replication.following()
            && !crate::features::cluster::slot_ledger::has_newest_data(
                &self.state.replication,
                self.state.cluster.as_deref(),
            )
    }

    /// The node's part in a group.
    pub fn group_probe(&self, now: Now) -> Option<GroupProbe> {
        self.state.replication.group().probe(now)
    }

    /// The node's group, as `GROUP STATUS` shows it.
    pub fn group_view(&self, now: Now) -> GroupView {
        self.state.replication.group().view(now)
    }

    /// Whether the append-only file is on, has its base, and has had no failed sync in an older increment.
    pub fn has_whole_log(&self) -> bool {
        self.state.persistence.synced_offset().is_some()
    }

    /// Whether a transaction or script has begun and not ended: the data may have a part of its changes.
    pub fn is_suspended(&self) -> bool {
        self.state.suspended.owns_data()
    }

    /// Whether a script has run for longer than `busy-reply-threshold`, and has not ended yet.
    pub fn is_busy(&self) -> bool {
        self.state.suspended.busy().is_some()
    }

    /// Whether the first database has this key, be it expired or not.
    pub fn stores(&self, key: &[u8]) -> bool {
        let store = &self.state.keyspace.store;
        store.find(0, store.hasher().key(key)).is_some()
    }

    /// All keys, sorted: O(n).
    pub fn dump(&self) -> Vec<DumpedKey> {
        let mut keys = Vec::new();
        for (db, database) in (0u32..).zip(self.state.keyspace.store.databases()) {
            let mut position = Some(0);
            while let Some(at) = position {
                position = database.table().walk(at, |_, entry| {
                    keys.push(DumpedKey {
                        db,
                        key: entry.key().to_vec(),
                        digest: with_blessing(
                            with_item(entry.read(digest), entry.item()),
                            entry.is_blessed(),
                        ),
                        expires_ms: entry.deadline(),
                    });
                });
            }
        }
        keys.sort();
        keys
    }

    /// The code of its function libraries.
    pub fn libraries(&self) -> impl Iterator<Item = &[u8]> {
        self.state.keyspace.store.functions()
    }

    /// A digest of the users and directives that commands have set for its group.
    pub fn settings_fingerprint(&self) -> u64 {
        self.state.group.settings.fingerprint()
    }

    /// The commands that make the definitions of its indexes, each after the number of its database.
    pub fn definitions(&self) -> Vec<Vec<u8>> {
        let (store, mut all) = (&self.state.keyspace.store, Vec::new());
        for db in (0..store.databases().len()).filter(|db| store.has_indexes(*db)) {
            let commands = definitions::all(store).flat_map(|(_, it)| (it.commands)(store, db));
            all.extend(
                commands.map(|words| [db.to_string().into(), words.join(&b' ')].join(&b' ')),
            );
        }
        all
    }

    /// When the first field or member of a key expires, in Unix milliseconds.
    pub fn first_field_deadline(&self, db: usize, key: &[u8]) -> Option<u64> {
        let store = &self.state.keyspace.store;
        store.find_entry(db, store.hasher().key(key))?.1.next_time()
    }

    /// In cluster mode: a number that grows whenever slots, roles or epochs change in its view. Cheap to get.
    pub fn cluster_version(&self) -> Option<u64> {
        Some(self.state.cluster.as_ref()?.version())
    }

    /// The members of its cluster as it knows them, itself included.
    pub fn cluster_members(&self) -> Vec<MemberProbe> {
        let Some(nodes) = self.state.cluster.as_ref().map(|cluster| cluster.nodes()) else {
            return Vec::new();
        };
        let members = nodes.iter().map(|(_, node)| MemberProbe {
            id: node.id.as_str().to_string(),
            config_epoch: node.config_epoch,
            follows: (node.primary).map(|key| nodes.node(key).id.as_str().to_string()),
            failed: node.failed(),
            offset: node.repl_offset,
        });
        members.collect()
    }

    /// The node's view of the cluster, in cluster mode.
    pub fn cluster_probe(&self) -> Option<ClusterProbe> {
        let cluster = self.state.cluster.as_ref()?;
        let nodes = cluster.nodes();
        let runs = nodes.ranges().into_iter();
        let (current_epoch, last_vote_epoch) = cluster.epochs();
        Some(ClusterProbe {
            my_id: nodes.me().id.as_str().to_string(),
            current_epoch,
            last_vote_epoch,
            config_epoch: nodes.me().config_epoch,
            state_ok: cluster.state(self.now) == crate::cluster::State::Ok,
            primary: !cluster.is_replica(),
            migrations: self
                .state
                .moves
                .reports
                .iter()
                .filter(|r| r.is_running())
                .count(),
            slots: runs
                .map(|(first, last, owner)| {
                    (first, last, nodes.node(owner).id.as_str().to_string())
                })
                .collect(),
        })
    }
}

fn with_item(digest: [u8; 20], item: Option<ItemMeta>) -> [u8; 20] {
    // (A string of Redis gets metadata on the server that lets a client renew it, and only there.)
    let item = item.filter(|item| item.cas < HASHED_VERSION || item.stale);
    item.map_or(digest, |item| of_parts(&digest, [item.text().as_bytes()]))
}

fn with_blessing(digest: [u8; 20], is_blessed: bool) -> [u8; 20] {
    match is_blessed {
        true => of_parts(&digest, [&b"blessed"[..]]),
        false => digest,
    }
}

fn digest(value: ValueRef<'_>) -> [u8; 20] {
    match value {
        ValueRef::Inline(bytes) => of_parts(b"string", [bytes]),
        ValueRef::Int(number) => of_parts(b"string", [number.to_string().as_bytes()]),
        ValueRef::Object(Object::Str(bytes)) => of_parts(b"string", [&bytes[..]]),
        ValueRef::Object(Object::Stream(stream)) => stream_digest(stream),
        ValueRef::Object(Object::List(list)) => {
            let mut sum = of_parts(b"list", []);
            list.visit(0, usize::MAX, crate::value::list::End::Front, |element| {
                sum = of_parts(b"element", [&sum[..], &text(element)[..]]);
                true
            });
            sum
        }
        ValueRef::Object(Object::Hash(hash)) => {
            let mut sum = of_parts(b"hash", []);
            for (field, value) in hash.iter() {
                let name = text(field);
                let time = hash.time(&name).unwrap_or(0).to_le_bytes();
                let pair = of_parts(b"pair", [&name[..], &text(value)[..], &time[..]]);
                sum.iter_mut()
                    .zip(pair)
                    .for_each(|(sum, byte)| *sum ^= byte);
            }
            sum
        }
        ValueRef::Object(Object::Set(set)) => {
            let mut sum = of_parts(b"set", []);
            for member in set.iter() {
                let name = text(member);
                let member = match set.time(&name) {
                    None => of_parts(b"member", [&name[..]]),
                    Some(time) => of_parts(b"timed", [&name[..], &time.to_le_bytes()[..]]),
                };
                sum.iter_mut()
                    .zip(member)
                    .for_each(|(sum, byte)| *sum ^= byte);
            }
            sum
        }
        ValueRef::Object(Object::Module(value)) => {
            let mut sum = of_parts(value.info().name.as_bytes(), []);
            let mut add = |parts: &[&[u8]]| {
                let sequence = (parts.iter()).fold([0; 20], |sum, part| of_parts(&sum, [*part]));
                sum.iter_mut()
                    .zip(sequence)
                    .for_each(|(sum, byte)| *sum ^= byte);
            };
            value.digest(&mut add);
            value.digest_structure(&mut add);
            sum
        }
        ValueRef::Object(Object::ZSet(set)) => {
            let mut sum = of_parts(b"zset", []);
            for (member, score) in set.iter() {
                // (As in Redis, a listpack does not keep the sign of zero.)
                let pair = of_parts(b"pair", [&text(member)[..], &(score + 0.0).to_le_bytes()]);
                sum.iter_mut()
                    .zip(pair)
                    .for_each(|(sum, byte)| *sum ^= byte);
            }
            sum
        }
    }
}

/// The digest of a stream, without what may differ on replicas, as in Redis: all times, and so which messages of producers are
/// still remembered, and the numbers of deliveries.
fn stream_digest(stream: &crate::value::stream::Stream) -> [u8; 20] {
    let mut sum = [0; 20];
    let mut add = |part: &[u8]| sum = of_parts(&sum, [part]);
    let entries = &stream.entries;
    add(b"stream");
    for id in [entries.last_id, entries.first_id, entries.max_deleted_id] {
        add(&id.to_bytes());
    }
    add(&entries.entries_added.to_le_bytes());
    for item in entries.iter() {
        add(&item.id.to_bytes());
        for (field, value) in item.pairs() {
            add(&text(field));
            add(&text(value));
        }
    }
    let unused = crate::value::stream::Idempotency::default();
    let remembered = stream.idempotency.as_deref().unwrap_or(&unused);
    add(&remembered.duration_s.to_le_bytes());
    add(&remembered.max_size.to_le_bytes());
    for (name, group) in stream.groups.iter() {
        add(name);
        add(&group.last_id.to_bytes());
        add(&group.entries_read.to_le_bytes());
        group.consumers().iter().for_each(|(name, _)| add(name));
        group.released().for_each(|id| add(&id.to_bytes()));
        for (id, pending) in group.pending().iter() {
            add(&id.to_bytes());
            add(pending.owner_text());
        }
    }
    sum
}

/// Only chance has to be excluded here, so a fast hash is enough.
fn of_parts<'a>(kind: &[u8], parts: impl IntoIterator<Item = &'a [u8]>) -> [u8; 20] {
    let add = |sum: u128, part| sum.rotate_left(1) ^ xxh3_128_with_seed(part, sum as u64);
    let sum = parts.into_iter().fold(xxh3_128_with_seed(kind, 0), add);
    let mut digest = [0; 20];
    digest[..16].copy_from_slice(&sum.to_le_bytes());
    digest
}

fn text(element: crate::value::listpack::Entry<'_>) -> Vec<u8> {
    let mut text = Vec::new();
    element.write_to(&mut text);
    text
}
