//! Redis Cluster as a state machine, compatible with the cluster bus of Redis 7.0.
//!
//! Nodes ping each other over their own links (`link`, [`bus`]). Every ping contains the sender's name, the slots
//! that it or its primary owns, their *config epoch*, and some facts about other nodes (`gossip`). From these each
//! node builds its map of the cluster ([`nodes`], [`slots`]): a slot belongs to the claim with the highest epoch
//! (`epoch`). A node that does not answer is suspected, and marked as failed once a majority of the primaries agrees
//! (`failure`). Then one of its replicas is elected to replace it (`election`); an operator can also request that
//! (`manual`). A shard that is a group elects its primary itself (`group_shard`). `state` decides whether keys are served at all, and `route` redirects clients to the right node.
//! Where there is a password, `admission` decides who may take part.
//!
//! # What must be durable before it is sent
//!
//! nodes.conf (`conf`) contains what a node must not forget: epochs, its vote, and the owners of slots.
//! Every change has a version, and nothing that depends on a version is sent before it is durable:
//!
//! - votes, requests for votes and promotions wait for their version (`Deferred`);
//! - all other packets describe us as of the last durable version (`gossip::Claims`), so a slow disk delays news
//!   about us but never our answers.
//!
//! # The order of calls
//!
//! Call [`Cluster::start`] first. Then, for each event: [`Cluster::observe`] if the [`View`] changed, the event's
//! method, and [`Cluster::poll_action`] until it returns `None`. [`Cluster::tick`] is due at [`Cluster::deadline`].
//! The cluster chooses the ids of its outgoing connections itself, from a range that the engine passes to
//! [`Cluster::new`], so that the engine need not report them back.
//!
//! All decisions use the monotonic clock; the wall clock is only for display. All randomness comes from the
//! seed.
#![no_std]

extern crate alloc;

mod action;
mod admin;
mod admission;
mod announced;
pub mod balance;
pub mod bus;
pub mod conf;
mod cron;
mod deferred;
mod describe;
mod election;
mod epoch;
mod events;
mod failure;
mod faults;
mod gossip;
mod group_shard;
mod handovers;
mod imported;
pub mod ledger;
mod link;
mod lost_slots;
mod manual;
pub mod marks;
mod messages;
mod migration;
mod moves;
mod neighbours;
pub mod node;
pub mod nodes;
mod origin;
mod peers;
mod proof;
mod receive;
mod rollback;
mod route;
mod seeds;
pub mod series;
mod settings;
mod shard;
pub mod slots;
mod sparse;
mod state;
#[cfg(test)]
mod tests;

pub use action::{Action, Decision, View};
pub use admin::Refused;
pub use announced::{ClientAddress, ClientSide};
pub use conf::Corrupt;
pub use describe::{Health, LinkInfo, NodeInfo, Shard, SlotRange};
pub use faults::Direction;
pub use group_shard::{GroupRole, ShardMap};
pub use moves::{DataState, Offer};
pub use proof::{AddressProof, Key, Provable, Token, address_name};
pub use reprise_value::slot::{SLOTS, slot_of};
pub use route::{Endpoint, Route, RouteRequest};
pub use settings::{EndpointType, Settings};
pub use state::State;

use alloc::collections::VecDeque;
use alloc::string::String;
use bus::{Kind, MessageFlags};
use deferred::Deferred;
use link::{Link, Links};
use node::{Flags, Node, NodeId, NodeKey};
use nodes::Nodes;
use rand_chacha::ChaCha8Rng;
use rand_core::{Rng as _, SeedableRng};
use reprise_base::saver::{Progress, Saver};
use reprise_base::{DiskError, DiskReply, FileId, LogLevel, Now};

/// The id of nodes.conf, which is outside of persistence's range.
const CONF_FILE: FileId = FileId::NODES;

/// The cluster, as seen by this node.
#[derive(Debug)]
pub struct Cluster {
    settings: Settings,
    rng: ChaCha8Rng,
    nodes: Nodes,
    links: Links,
    next_link: u64,
    admission: admission::Admission,
    /// When the log may next report a refused peer: see [`peers`].
    next_refusal_report_ms: u64,
    /// The highest epoch that we know.
    current_epoch: u64,
    /// The epoch of our last vote.
    last_vote_epoch: u64,
    election: election::Election,
    manual: manual::Manual,
    health: state::Health,
    saver: Saver,
    /// Our claims in the version that is being saved.
    saving: Option<gossip::Claims>,
    /// The claims that our packets contain: those of the last durable version. `None` until our name is durable.
    advertised: Option<gossip::Claims>,
    deferred: VecDeque<(u64, Deferred)>,
    forgotten: gossip::Forgotten,
    /// Nodes that joined since the last periodic run.
    new_nodes: alloc::vec::Vec<NodeKey>,
    imported: imported::Imported,
    /// Slots that this process has imported since it became a primary, even if they have left. It cannot have forgotten them.
    completed_imports: slots::SlotSet,
    /// A slot of `completed_imports` that its old owner has claimed under a higher epoch than ours.
    contested_import: Option<u16>,
    handovers: handovers::Handovers,
    moves: moves::Moves,
    neighbours: neighbours::Neighbours,
    sparse: sparse::Sparse,
    published: events::Published,
    search: seeds::Search,
    /// When an operator last sent a slot command after our last slot was moved away (monotonic milliseconds).
    emptied_ms: Option<u64>,
    /// See [`Cluster::epoch_version`].
    epoch_version: u64,
    actions: VecDeque<Action>,
    view: View,
    data_origin: origin::DataOrigin,
    group: group_shard::GroupShard,
    /// On a replica with `cluster-allow-replica-migration no`: the node that has taken our shard's last slots, until
    /// we know its shard.
    possible_successor: Option<NodeKey>,
    /// Slots that we have lost, and whose keys stay until their owner has named its shard.
    kept_slots: slots::SlotSet,
    /// The node that replication was last told to follow, with its address; `None`: it was told that we are a primary.
    replication_target: Option<(NodeId, String, u16)>,
    todo: Todo,
    cron: cron::Cron,
    stats: Stats,
    faults: faults::Faults,
}

/// Work to do once after an input, however many of its packets requested it.
#[derive(Clone, Copy, Debug, Default)]
struct Todo {
    /// Some nodes have no link yet.
    connect: bool,
    update_state: bool,
    failover: bool,
    manual: bool,
}

/// Counters for CLUSTER INFO.
#[derive(Clone, Debug, Default)]
struct Stats {
    sent: [u64; Kind::ALL.len()],
    received: [u64; Kind::ALL.len()],
    /// The bytes of these packets.
    bytes_sent: [u64; Kind::ALL.len()],
    bytes_received: [u64; Kind::ALL.len()],
    links_over_limit: u64,
}

impl Cluster {
    /// A cluster of one node with a random name, unknown to others. Outgoing connections will be [`reprise_base::ConnId::outgoing`]
    /// of `first_link` and the following numbers.
    pub fn new(settings: Settings, seed: [u8; 32], first_link: u64, now: Now) -> Cluster {
        let mut rng = ChaCha8Rng::from_seed(seed);
        let mut me = Node::new(
            NodeId::draw(&mut rng),
            Flags::MYSELF.with(Flags::PRIMARY),
            now,
        );
        let mut of_shards = ChaCha8Rng::from_seed(seed);
        of_shards.set_stream(1);
        me.shard = Some(NodeId::draw(&mut of_shards));
        let mut cluster = Cluster {
            saver: Saver::new(CONF_FILE, &settings.config_file),
            settings,
            rng,
            nodes: Nodes::new(me),
            links: Links::new(),
            next_link: first_link,
            admission: admission::Admission::new(seed),
            next_refusal_report_ms: 0,
            current_epoch: 0,
            last_vote_epoch: 0,
            election: election::Election::default(),
            manual: manual::Manual::default(),
            health: state::Health::default(),
            saving: None,
            advertised: None,
            deferred: VecDeque::new(),
            forgotten: gossip::Forgotten::default(),
            new_nodes: alloc::vec::Vec::new(),
            imported: imported::Imported::default(),
            completed_imports: slots::SlotSet::new(),
            contested_import: None,
            handovers: handovers::Handovers::default(),
            moves: moves::Moves::default(),
            sparse: sparse::Sparse::default(),
            published: events::Published::default(),
            search: seeds::Search::default(),
            neighbours: neighbours::Neighbours::default(),
            emptied_ms: None,
            epoch_version: 0,
            actions: VecDeque::new(),
            view: View::default(),
            data_origin: origin::DataOrigin::default(),
            group: group_shard::GroupShard::default(),
            possible_successor: None,
            kept_slots: slots::SlotSet::new(),
            replication_target: None,
            todo: Todo::default(),
            cron: cron::Cron::new(now),
            stats: Stats::default(),
            faults: faults::Faults::default(),
        };
        cluster.apply_settings();
        cluster
    }

    /// Starts with the content of nodes.conf, or `None` if there is no file. Call it before anything else. On an
    /// error the node must not start.
    pub fn start(&mut self, now: Now, text: Option<&str>) -> Result<(), Corrupt> {
        match text.filter(|text| !text.is_empty()) {
            Some(text) => {
                let conf = conf::parse(text)?;
                self.load(now, conf);
                self.load_imported(now, text);
                self.group.load(text);
                self.log(
                    LogLevel::Notice,
                    alloc::format!("Node configuration loaded, I'm {}", self.nodes.me().id),
                );
                self.advertised = Some(self.claims());
            }
            None => {
                let text =
                    alloc::format!("No cluster configuration found, I'm {}", self.nodes.me().id);
                self.log(LogLevel::Notice, text);
                self.touch(true);
            }
        }
        self.apply_settings();
        self.todo.update_state = true;
        self.settle(now);
        Ok(())
    }

    fn load(&mut self, now: Now, conf: conf::Conf) {
        // A nodes.conf of Redis 7.0 contains no shard name: keep the random one.
        let fresh = self.nodes.me().shard;
        let Some(me) = conf.nodes.iter().find(|node| node.flags.any(Flags::MYSELF)) else {
            return;
        };
        let my_epoch = me.config_epoch;
        let mut nodes = Nodes::new(Node::new(me.id, Flags::MYSELF, now));
        let key_of = |nodes: &mut Nodes, id: NodeId| {
            nodes
                .find(&id)
                .or_else(|| nodes.add(Node::new(id, Flags::default(), now)))
        };
        let mut owned = slots::SlotSet::new();
        for line in conf.nodes {
            let Some(key) = key_of(&mut nodes, line.id) else {
                continue;
            };
            let primary = line
                .primary
                .and_then(|id| key_of(&mut nodes, id))
                .filter(|primary| *primary != key);
            let node = nodes.node_mut(key);
            // A suspicion must be confirmed again after a restart; an agreed failure remains.
            node.flags.set(line.flags);
            node.flags.clear(Flags::PFAIL);
            // If the file names both roles, the field for the primary decides.
            if node.is_primary() && node.is_replica() {
                node.flags.clear(match primary {
                    Some(_) => Flags::PRIMARY,
                    None => Flags::REPLICA,
                });
            }
            node.fail_time = now.mono_ms();
            node.ip = line.ip;
            node.hostname = line.hostname;
            node.shard = line.shard;
            node.port = line.port;
            node.bus_port = line.bus_port;
            node.ping_sent = line.pinged.then(|| now.into());
            node.pong_received = line.ponged.then(|| now.into());
            // A replica repeats its primary's epoch and has none of its own.
            node.config_epoch = if primary.is_some() {
                0
            } else {
                line.config_epoch
            };
            if primary.is_some() {
                nodes.follow(key, primary);
            }
            // A replica has slots in the file of a server that has let it add some. No other node believed that.
            let mut slots = match nodes.node(key).is_replica() {
                true => slots::SlotSet::new(),
                false => line.slots,
            };
            slots.subtract(&owned);
            owned.unite(&slots);
            nodes.assign_all(&slots, Some(key));
            for (slot, to) in line.migrating {
                if let Some(to) = key_of(&mut nodes, to) {
                    nodes.slots.migrating.insert(slot, to);
                }
            }
            for (slot, from) in line.importing {
                if let Some(from) = key_of(&mut nodes, from) {
                    nodes.slots.importing.insert(slot, from);
                }
            }
        }
        rollback::keep_forgotten_epoch(&mut nodes, my_epoch);
        let me = nodes.me_mut();
        if !me.is_primary() && !me.is_replica() {
            me.flags.set(Flags::PRIMARY);
        }
        // Others may have agreed that we failed, but we ignore that.
        me.flags
            .clear(Flags::FAIL.with(Flags::HANDSHAKE).with(Flags::NOADDR));
        me.shard = conf.shard.or(me.shard).or(fresh);
        self.handovers = handovers::Handovers::take_marks(&mut nodes);
        self.nodes = nodes;
        self.health.returning = self.nodes.len() > 1 || !self.nodes.me().slots.is_empty();
        self.last_vote_epoch = conf.last_vote_epoch;
        self.current_epoch = conf.current_epoch.max(self.nodes.max_config_epoch());
    }

    /// Replaces the settings (CONFIG SET).
    pub fn set_settings(&mut self, now: Now, settings: Settings) {
        let has_changed = settings != self.settings;
        self.settings = settings;
        self.apply_settings();
        self.close_disallowed();
        if has_changed && self.sparse.is_on {
            self.ping_all(now);
        }
        self.todo.update_state = true;
        self.settle(now);
    }

    /// Updates our own node entry from the settings.
    fn apply_settings(&mut self) {
        let settings = self.settings.clone();
        let (port, plain_port, bus_port) = settings.announced_ports();
        let says = self.own_flags();
        let me = self.nodes.me_mut();
        let before = (
            me.port,
            me.plain_port,
            me.bus_port,
            me.ip.clone(),
            me.hostname.clone(),
            me.flags,
        );
        (me.port, me.plain_port, me.bus_port) = (port, plain_port, bus_port);
        me.flags.clear(Flags::NOFAILOVER);
        if settings.replica_no_failover {
            me.flags.set(Flags::NOFAILOVER);
        }
        if !settings.announce_ip.is_empty() {
            me.ip = settings.announce_ip;
        }
        me.hostname = settings.announce_hostname;
        me.human_name = settings.announce_human_nodename;
        me.for_clients = settings.announce_client;
        me.replica_priority = settings.replica_priority;
        me.says.get_or_insert(says);
        if before
            != (
                me.port,
                me.plain_port,
                me.bus_port,
                me.ip.clone(),
                me.hostname.clone(),
                me.flags,
            )
        {
            self.touch(false);
        }
    }

    /// What all our packets say of us.
    fn own_flags(&self) -> MessageFlags {
        let mut flags = MessageFlags::REPRISE;
        if self.settings.balances {
            flags.set(MessageFlags::BALANCES);
        }
        if self.moves.ledger.drains() {
            flags.set(MessageFlags::DRAINS);
        }
        flags
    }

    /// The current settings.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Sets the current state of the rest of the engine. Call it before an event if the state changed, after all
    /// earlier actions were executed.
    pub fn observe(&mut self, now: Now, view: &View) {
        debug_assert!(
            self.actions.is_empty(),
            "actions must be carried out before the engine is observed"
        );
        let paused = view.writes_paused && !self.view.writes_paused;
        let moved = view.offset != self.view.offset;
        self.view = *view;
        if self.replicates_own_shard() {
            self.data_origin.observe(view);
        }
        if paused {
            self.announce_pause(now);
        }
        if moved && self.manual.in_progress() {
            self.todo.manual = true;
            self.settle(now);
        }
    }

    /// Does the periodic work that is due. Harmless before [`Cluster::deadline`].
    pub fn tick(&mut self, now: Now, view: &View) {
        self.observe(now, view);
        if self.cron.due(now) {
            self.on_cron(now);
        }
        self.todo.failover |= self.election.wakes(now);
        self.settle(now);
    }

    /// When [`Cluster::tick`] is due, in monotonic microseconds.
    pub fn deadline(&self) -> u64 {
        let election = self.election.wake_ms.map_or(u64::MAX, |ms| ms * 1000);
        self.cron.next_us().min(election)
    }

    /// When the work is due that is done ten times a second, in monotonic microseconds.
    pub fn next_cron_us(&self) -> u64 {
        self.cron.next_us()
    }

    /// Handles the answer to the oldest unanswered disk request.
    pub fn on_disk(&mut self, now: Now, result: Result<DiskReply, DiskError>) {
        match self.saver.on_disk(now.mono_ms(), result) {
            Progress::Next(request) => self.act(Action::Disk(request)),
            Progress::Saved(version) => self.on_saved(now, version),
            Progress::Failed(version, error) if self.settings.tolerates_failed_saves => {
                let file = &self.settings.config_file;
                let text = alloc::format!(
                    "Can't update the cluster config file {file}: {}. Going on without it (cluster-config-save-behavior).",
                    error.message
                );
                self.log(LogLevel::Warning, text);
                self.saver.tolerate_failure(version);
                self.on_saved(now, version);
            }
            Progress::Failed(_, error) => {
                self.saving = None;
                let file = &self.settings.config_file;
                let text = alloc::format!(
                    "Can't update the cluster config file {file}: {}. Votes, elections and new slots wait until it can be written.",
                    error.message
                );
                self.log(LogLevel::Warning, text);
                self.decide(Decision::SaveFailed {
                    message: error.message,
                });
            }
            Progress::Idle => {}
        }
        self.settle(now);
    }

    /// Whether the last save of nodes.conf has failed.
    pub fn has_save_failed(&self) -> bool {
        self.saver.has_failed()
    }

    /// What depends on this version of nodes.conf may now happen.
    fn on_saved(&mut self, now: Now, version: u64) {
        let first = self.advertised.is_none();
        let (saved, before) = (self.saving.take(), self.advertised.take());
        let is_news =
            (saved.as_ref().zip(before.as_ref())).is_some_and(|(new, old)| new.is_news_since(old));
        self.advertised = saved.or(before);
        // (Regular pings would reach only the neighbours, or take long.)
        let must_tell = is_news && (self.is_large() || self.may_be_sparse());
        let is_deferred =
            |(at, what): &(u64, Deferred)| *at <= version && matches!(what, Deferred::Pong);
        if must_tell && !self.deferred.iter().any(is_deferred) {
            self.pong_all(now);
        }
        self.decide(Decision::Saved { version });
        self.run_deferred(now);
        if first {
            self.read_all_links(now);
        }
    }

    /// The next action. Call it until it returns `None`.
    #[must_use]
    pub fn poll_action(&mut self) -> Option<Action> {
        self.actions.pop_front()
    }

    /// Whether no action is left.
    pub fn is_quiet(&self) -> bool {
        self.actions.is_empty()
    }

    /// The version of the state that nodes.conf should contain. A command's changes survive a crash once
    /// [`Cluster::durable`] has reached the version read after the command.
    pub fn version(&self) -> u64 {
        self.saver.version()
    }

    /// The version that must be durable before a command that moves slots is answered, so that no epoch is taken
    /// twice, and no slot moves on, or is named as ours to a Redis, before we have claimed it. The slots themselves are
    /// safe earlier (see `handovers`).
    pub fn epoch_version(&self) -> u64 {
        self.epoch_version
    }

    /// The last version that survives a crash.
    pub fn durable(&self) -> u64 {
        self.saver.durable()
    }

    /// Saves all changes now, for a shutdown. It is done when [`Cluster::durable`] has reached [`Cluster::version`].
    pub fn flush(&mut self, now: Now) {
        self.save(now, true);
    }

    /// All known nodes and the owners of all slots.
    pub fn nodes(&self) -> &Nodes {
        &self.nodes
    }

    /// The highest known epoch, and the epoch of this node's last vote.
    pub fn epochs(&self) -> (u64, u64) {
        (self.current_epoch, self.last_vote_epoch)
    }

    /// Whether this node is a replica.
    pub fn is_replica(&self) -> bool {
        self.nodes.me().is_replica()
    }

    /// Checks invariants. For tests and the simulator.
    pub fn invariants(&self) {
        self.nodes.invariants();
        for (conn, link) in &self.links {
            if let Some(key) = link.node {
                let node = self.nodes.get(key).expect("a link of a forgotten node");
                assert!(
                    node.link == Some(*conn) || node.inbound == Some(*conn),
                    "a link its node does not know"
                );
            }
        }
        assert!(self.saver.durable() <= self.saver.version());
        assert!(
            self.last_vote_epoch <= self.current_epoch,
            "voted in the future"
        );
        if self.is_replica() {
            assert!(
                self.nodes.slots.migrating.is_empty(),
                "a replica migrates slots"
            );
        }
    }

    /// Does what the packets of an input have requested, updates replication, and starts a save.
    fn settle(&mut self, now: Now) {
        self.follow_replacement();
        let says = Some(self.own_flags());
        if core::mem::replace(&mut self.nodes.me_mut().says, says) != says {
            self.pong_all(now);
        }
        let todo = core::mem::take(&mut self.todo);
        if todo.connect && self.advertised.is_some() {
            self.reconnect(now);
        }
        if todo.manual || todo.failover {
            // After a standstill, packets come before the timer.
            self.expire_manual(now);
        }
        if todo.manual {
            self.advance_manual();
        }
        if todo.manual || todo.failover || self.todo.failover {
            self.todo.failover = false;
            self.advance_election(now);
        }
        if todo.update_state || self.todo.update_state {
            self.update_state(now);
        }
        self.update_replication();
        self.save(now, false);
    }

    fn save(&mut self, now: Now, lazily: bool) {
        if self.saver.wanted(now.mono_ms(), lazily) {
            self.saving = Some(self.claims());
            let marked = self.handovers.marked(&self.nodes);
            let nodes = marked.as_ref().unwrap_or(&self.nodes);
            let mut text = conf::write(nodes, self.current_epoch, self.last_vote_epoch);
            self.write_imported(&mut text);
            self.group.write(&mut text);
            let request = self.saver.begin(text);
            self.act(Action::Disk(request));
        }
    }

    /// Tells replication which node to follow if that has changed. After a promotion it is told to become a primary
    /// only once that is durable.
    fn update_replication(&mut self) {
        let me = self.nodes.me();
        if !me.is_replica() {
            return;
        }
        let Some(primary) = me.primary.and_then(|key| self.nodes.get(key)) else {
            return;
        };
        if !primary.has_address() {
            return;
        }
        let port = self.replication_port(primary);
        let is_known = |known: &(NodeId, String, u16)| {
            known.0 == primary.id && known.1 == primary.ip && known.2 == port
        };
        if !self.replication_target.as_ref().is_some_and(is_known) {
            let host = primary.ip.clone();
            self.replication_target = Some((primary.id, host.clone(), port));
            self.decide(Decision::Replicate { host, port });
        }
    }

    /// The port at which replicas reach a node. In a TLS cluster its normal port is the TLS port.
    fn replication_port(&self, node: &Node) -> u16 {
        node.client_port(self.settings.tls_cluster && !self.settings.tls_replication)
    }

    /// The node that replication was last told to follow.
    pub fn followed_node(&self) -> Option<NodeId> {
        self.replication_target.as_ref().map(|target| target.0)
    }

    /// False while our primary has no address: replication then goes on as before, perhaps with another shard.
    fn replicates_own_shard(&self) -> bool {
        let primary = self.nodes.me().primary.and_then(|key| self.nodes.get(key));
        !self.is_replica() || primary.is_some_and(|node| Some(node.id) == self.followed_node())
    }

    /// Marks nodes.conf as outdated; returns the version that will contain the change.
    fn touch(&mut self, urgent: bool) -> u64 {
        self.saver.touch(urgent)
    }

    fn act(&mut self, action: Action) {
        self.actions.push_back(action);
    }

    fn decide(&mut self, decision: Decision) {
        self.act(Action::Decision(decision));
    }

    fn log(&mut self, level: LogLevel, text: String) {
        self.act(Action::Log { level, text });
    }

    /// A random number below `bound`.
    fn random_below(&mut self, bound: u64) -> u64 {
        self.rng.next_u64() % bound.max(1)
    }

    /// This node's name.
    pub fn my_id(&self) -> NodeId {
        self.nodes.me().id
    }

    /// Removes a node and its links.
    fn remove_node(&mut self, key: NodeKey) {
        let ends = self
            .nodes
            .get(key)
            .map(|node| [node.link, node.inbound])
            .unwrap_or_default();
        ends.into_iter().flatten().for_each(|conn| self.close(conn));
        // Writes stay paused: the replica may have been elected already.
        self.manual.replica.take_if(|replica| *replica == key);
        if let Some(node) = self.nodes.get(key) {
            self.group.forget(&node.id);
        }
        self.nodes.remove(key);
    }
}

impl Cluster {
    /// Number of bus connections.
    pub fn connections(&self) -> usize {
        self.links.len()
    }

    /// The memory of the bus connections in bytes, with the packets that the current command has queued.
    pub fn link_bytes(&self) -> usize {
        let queued = self.actions.iter().map(|action| match action {
            Action::Send { bytes, .. } => bytes.len(),
            _ => 0,
        });
        self.links.values().map(Link::bytes).chain(queued).sum()
    }

    /// Whether a connection belongs to the cluster bus.
    #[cfg(test)]
    pub(crate) fn owns(&self, conn: reprise_base::ConnId) -> bool {
        self.links.contains_key(&conn)
    }
}
