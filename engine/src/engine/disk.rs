//! Disk requests and who gets the replies; and what is read before the data at start-up.

use alloc::collections::VecDeque;
use alloc::string::String;
use alloc::vec::Vec;

use super::Engine;
use crate::config::ClusterConfigSaveBehavior;
use crate::executor::server_state::Conditions;
use crate::face::{
    DiskError, DiskErrorKind, DiskReply, DiskRequest, Effect, FileId, LogLevel, Now, OpId, OpenMode,
};
use crate::saver::sync_name;

/// The file that is read before all others (nodes.conf).
const BOOT_FILE: FileId = FileId(0x2_0000);

/// The file that nodes lock instead of nodes.conf, since each save replaces nodes.conf itself.
const CLUSTER_LOCK: FileId = FileId::NODES_LOCK;

/// How long to wait for another node's lock: a node that is being replaced needs so long to exit.
const LOCK_WAIT_MS: u64 = 1000;

/// Who made a disk request and gets the reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DiskOwner {
    /// ACL LOAD and ACL SAVE.
    AclFile,
    /// Persistence, for an [append](DiskRequest::is_append).
    Append,
    /// A step of [`Boot`].
    Boot,
    /// The cluster.
    Cluster,
    /// The file of the cluster's users.
    ClusterUsers,
    /// CONFIG REWRITE.
    ConfigFile,
    /// A group's `group.conf`.
    Group,
    /// The result does not matter.
    Nobody,
    /// Persistence.
    Persistence,
    /// A snapshot file that is sent to replicas.
    SyncFile,
}

/// The disk requests that have no reply yet.
#[derive(Debug, Default)]
pub(crate) struct DiskQueue {
    /// The requests' numbers, who gets the replies, and the LATENCY events to record if they are slow.
    pending: VecDeque<(OpId, DiskOwner, Option<&'static str>)>,
    /// The number of the last request.
    last_op: u64,
    /// How long the request has taken whose reply comes next, in microseconds, if it was slow.
    pub slow_us: Option<u64>,
}

impl DiskQueue {
    /// The position of the append with this number, if it is one.
    fn append(&self, op: OpId) -> Option<usize> {
        (self.pending.iter()).rposition(|&(id, owner, _)| id == op && owner == DiskOwner::Append)
    }

    /// Whether the request with this number is an append.
    pub(crate) fn is_append(&self, op: OpId) -> bool {
        self.append(op).is_some()
    }
}

/// The steps of start-up before the data is loaded: the ACL file, the cluster's users, nodes.conf.
#[derive(Debug)]
pub(crate) enum Boot {
    /// Reading the users.
    Users,
    /// Locking nodes.conf.
    Lock,
    /// Opening or reading the file of the cluster's users, which has this path.
    ClusterUsers(String),
    /// Opening nodes.conf.
    Open,
    /// Reading nodes.conf.
    Read,
    /// Making the name of nodes.conf durable; its content.
    Sync(Vec<u8>),
    /// Syncing the file of a Sentinel, which connects to nobody until then.
    SyncSentinelFile,
}

impl Engine {
    /// Sends a request to the disk.
    pub(crate) fn disk(&mut self, owner: DiskOwner, request: DiskRequest) {
        self.disk_queue.last_op += 1;
        let op = OpId(self.disk_queue.last_op);
        let event = self.latency_event(owner, &request);
        let owner = if request.is_append() {
            DiskOwner::Append
        } else {
            owner
        };
        self.disk_queue.pending.push_back((op, owner, event));
        (self.state.pending.outbox).push_back(Effect::Disk { op, request });
    }

    /// Passes the disk's reply to the owner of its request: an append, or else the oldest.
    pub(super) fn on_disk_reply(
        &mut self,
        now: Now,
        op: OpId,
        result: Result<DiskReply, DiskError>,
    ) {
        let queue = &mut self.disk_queue;
        let answered = queue.pending.remove(queue.append(op).unwrap_or(0));
        if let (Some(micros), Some((_, _, Some(event)))) = (queue.slow_us.take(), answered) {
            self.record_slow_request(now, event, micros);
        }
        match answered.map(|(_, owner, _)| owner) {
            None | Some(DiskOwner::Nobody) => {}
            Some(DiskOwner::Append) => self.state.persistence.on_append(now, result),
            Some(DiskOwner::AclFile) => self.on_acl_file_reply(now, result),
            Some(DiskOwner::Boot) => self.on_boot_reply(now, result),
            Some(DiskOwner::Cluster) => {
                self.with_cluster(now, |cluster| cluster.on_disk(now, result))
            }
            Some(DiskOwner::ClusterUsers) => self.on_cluster_users_disk(now, result),
            Some(DiskOwner::ConfigFile) => self.on_config_file_reply(result),
            Some(DiskOwner::Group) => self.state.replication.on_group_disk(now, result),
            Some(DiskOwner::SyncFile) => self.on_sync_file_reply(now, result),
            Some(DiskOwner::Persistence) => {
                self.state.persistence.on_disk(now, result);
                self.answer_reconfigured();
            }
        }
    }

    /// Begins start-up: reads the users, then nodes.conf in cluster mode, then the data.
    pub(crate) fn boot(&mut self) {
        self.state.set(Conditions::LOADING, true);
        self.boot = Some(Boot::Users);
        if !self.begin_users() {
            self.begin_data(self.now);
        }
    }

    /// Goes on with start-up after the users: nodes.conf in cluster mode, then the data.
    pub(crate) fn begin_data(&mut self, now: Now) {
        self.boot = None;
        if self.state.sentinel.is_some() {
            self.boot = Some(Boot::SyncSentinelFile);
            self.disk(DiskOwner::Boot, sync_name(&self.state.config.config_file));
            return self.start_sentinel(now);
        }
        if self.state.cluster.is_none() {
            return self.begin_load(now);
        }
        self.boot = Some(Boot::Lock);
        let path = alloc::format!("{}.lock", self.state.config.cluster_config_file);
        self.disk(
            DiskOwner::Boot,
            DiskRequest::Lock {
                file: CLUSTER_LOCK,
                path,
                patience_ms: LOCK_WAIT_MS,
            },
        );
    }

    /// Two processes with the same nodes.conf would have the same node ID, so the second one does not start.
    fn cluster_locked(&mut self, result: Result<DiskReply, DiskError>) {
        let path = self.state.config.cluster_config_file.clone();
        let must_save =
            self.state.config.cluster_config_save_behavior == ClusterConfigSaveBehavior::Sync;
        match result {
            Err(error) if error.kind == DiskErrorKind::Locked => {
                let text = alloc::format!(
                    "Sorry, the cluster configuration file {path} is already used by a different Redis Cluster node: {}. \
                     Please make sure that different nodes use different cluster configuration files.",
                    error.message
                );
                self.state.log(LogLevel::Warning, text);
                return self
                    .state
                    .pending
                    .outbox
                    .push_back(Effect::Exit { code: 1 });
            }
            // The node could never vote, nor take over a slot.
            Err(error) if error.kind == DiskErrorKind::Denied && must_save => {
                let text = alloc::format!(
                    "Can't open {path} in order to acquire a lock: {}. A cluster node must be able to write this file.",
                    error.message
                );
                self.state.log(LogLevel::Warning, text);
                let exit = Effect::Exit { code: 1 };
                return self.state.pending.outbox.push_back(exit);
            }
            Err(error) => {
                let text = alloc::format!(
                    "Can't lock {path}.lock: {}. Make sure that no other node uses {path}.",
                    error.message
                );
                self.state.log(LogLevel::Warning, text);
            }
            Ok(_) => {}
        }
        match self.cluster_users_path() {
            Some(path) => self.open_at_boot(Boot::ClusterUsers(path.clone()), path),
            None => self.open_at_boot(Boot::Open, path),
        }
    }

    fn open_at_boot(&mut self, step: Boot, path: String) {
        let (file, mode) = (BOOT_FILE, OpenMode::Read);
        self.boot = Some(step);
        self.disk(DiskOwner::Boot, DiskRequest::Open { file, path, mode });
    }

    fn read_at_boot(&mut self, len: u64) {
        let (file, offset, len) = (BOOT_FILE, 0, len.min(u64::from(u32::MAX)) as u32);
        self.disk(DiskOwner::Boot, DiskRequest::Read { file, offset, len });
    }

    /// A node that cannot read this file does not start: it would accept passwords that were withdrawn.
    fn on_cluster_users_reply(&mut self, path: &str, result: Result<DiskReply, DiskError>) {
        let loaded = match result {
            Ok(DiskReply::Opened { len }) => return self.read_at_boot(len),
            Ok(DiskReply::Data(text)) => {
                self.disk(DiskOwner::Nobody, DiskRequest::Close { file: BOOT_FILE });
                self.load_cluster_users(Some(&text)).map_err(String::from)
            }
            Err(error) if error.kind != DiskErrorKind::NotFound => Err(error.message),
            _ => self.load_cluster_users(None).map_err(String::from),
        };
        match loaded {
            Ok(()) => self.open_at_boot(Boot::Open, self.state.config.cluster_config_file.clone()),
            Err(why) => {
                let text = alloc::format!("Loading the cluster's users from {path}: {why}");
                self.state.log(LogLevel::Warning, text);
                (self.state.pending.outbox).push_back(Effect::Exit { code: 1 });
            }
        }
    }

    fn on_boot_reply(&mut self, now: Now, result: Result<DiskReply, DiskError>) {
        let file = BOOT_FILE;
        if let Some(Boot::Lock) = self.boot {
            return self.cluster_locked(result);
        }
        if let Some(Boot::ClusterUsers(path)) = &self.boot {
            return self.on_cluster_users_reply(&path.clone(), result);
        }
        if let (Some(Boot::Sync(_) | Boot::SyncSentinelFile), Err(error)) = (&self.boot, &result) {
            // A disk that cannot be written keeps nobody from starting.
            let text = alloc::format!(
                "Could not sync the directory of the configuration: {}. A power failure may undo its last change.",
                error.message
            );
            self.state.log(LogLevel::Warning, text);
        }
        let text = match (self.boot.take(), result) {
            (Some(Boot::Open), Ok(DiskReply::Opened { len })) => {
                self.boot = Some(Boot::Read);
                return self.read_at_boot(len);
            }
            (Some(Boot::Open), Err(error)) if error.kind == DiskErrorKind::NotFound => None,
            (Some(Boot::Read), Ok(DiskReply::Data(bytes))) => {
                self.boot = Some(Boot::Sync(bytes));
                self.disk(DiskOwner::Nobody, DiskRequest::Close { file });
                let sync = sync_name(&self.state.config.cluster_config_file);
                return self.disk(DiskOwner::Boot, sync);
            }
            (Some(Boot::Sync(bytes)), _) => Some(bytes),
            (Some(Boot::SyncSentinelFile), _) => return,
            (_, Err(error)) => {
                let path = &self.state.config.cluster_config_file;
                let text = alloc::format!(
                    "Loading the cluster node config from {path}: {}",
                    error.message
                );
                self.state.log(LogLevel::Warning, text);
                return self
                    .state
                    .pending
                    .outbox
                    .push_back(Effect::Exit { code: 1 });
            }
            _ => return,
        };
        let text = text.map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
        self.start_cluster(now, text.as_deref());
        self.begin_load(now);
    }
}
