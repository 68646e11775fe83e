//! What pings tell about ourselves and some other nodes, and how we handle what others tell us.

use super::bus::{self, Body, Extension, Gossip, Header, Kind, MessageFlags, Packet};
use super::node::{Flags, Node, NodeId, NodeKey};
use super::slots::SlotSet;
use super::{ClientAddress, Cluster, node::Stamp};
use alloc::borrow::Cow;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;
use rand_core::Rng as _;
use reprise_base::{ConnId, LogLevel, Now};

/// The longest time, in seconds, for which other nodes can ban a node; longer than any operator wants.
const MAX_BAN_S: u64 = 366 * 86_400;
/// How many forgotten nodes are remembered.
const MAX_FORGOTTEN: usize = 1024;
/// A new node is told about at most this many nodes at once, and learns of the others by gossip.
const MAX_ANNOUNCED: usize = 256;

/// What our packets claim about ourselves. It must be durable before it is sent.
#[derive(Clone, Debug)]
pub(crate) struct Claims {
    id: NodeId,
    pub(super) current_epoch: u64,
    pub(super) config_epoch: u64,
    pub(super) slots: SlotSet,
    pub(super) primary: Option<NodeId>,
    role: Flags,
}

impl Claims {
    /// Claims that name no node and no slot, for a peer that is not admitted yet.
    pub(super) fn anonymous(&self) -> Claims {
        Claims {
            id: NodeId::ANONYMOUS,
            current_epoch: self.current_epoch,
            config_epoch: 0,
            slots: SlotSet::new(),
            primary: None,
            role: Flags::default(),
        }
    }

    /// Whether these claims say something of the node itself that earlier ones did not.
    pub(super) fn is_news_since(&self, earlier: &Claims) -> bool {
        let owns_other = self.config_epoch != earlier.config_epoch || self.slots != earlier.slots;
        self.primary != earlier.primary || self.primary.is_none() && owns_other
    }
}

/// Nodes removed by CLUSTER FORGET.
#[derive(Clone, Debug, Default)]
pub(crate) struct Forgotten {
    /// Until when (monotonic milliseconds) each is banned. After that only a working node is added again: a dead one
    /// must not return because a slow peer still knows it.
    until: BTreeMap<NodeId, u64>,
}

impl Forgotten {
    /// Bans a node until `until_ms`.
    pub(crate) fn add(&mut self, id: NodeId, until_ms: u64) {
        if self.until.len() >= MAX_FORGOTTEN {
            let oldest = self
                .until
                .iter()
                .min_by_key(|(_, until)| **until)
                .map(|(id, _)| *id);
            oldest.and_then(|id| self.until.remove(&id));
        }
        self.until.insert(id, until_ms);
    }

    /// Lifts the ban, because an operator asked for the node again.
    fn lift(&mut self, id: &NodeId) {
        self.until.remove(id);
    }

    /// Whether gossip with these flags must not add a node.
    fn must_ignore(&self, id: &NodeId, flags: Flags, now_ms: u64) -> bool {
        self.until
            .get(id)
            .is_some_and(|until| now_ms < *until || flags.any(Flags::FAIL.with(Flags::PFAIL)))
    }

    /// Whether a node is banned.
    fn is_banned(&self, id: &NodeId, now_ms: u64) -> bool {
        self.until.get(id).is_some_and(|until| now_ms < *until)
    }

    /// The banned nodes, with the seconds left, to tell other nodes about them.
    fn still_banned(&self, now_ms: u64) -> impl Iterator<Item = (NodeId, u64)> {
        self.until
            .iter()
            .filter(move |(_, until)| **until > now_ms)
            .map(move |(id, until)| (*id, (until - now_ms).div_ceil(1000)))
    }
}

impl Cluster {
    /// Our current claims.
    pub(super) fn claims(&self) -> Claims {
        let me = self.nodes.me();
        let primary = me.primary.and_then(|key| self.nodes.get(key));
        let speaker = primary.filter(|_| me.is_replica()).unwrap_or(me);
        Claims {
            id: me.id,
            current_epoch: self.current_epoch,
            config_epoch: speaker.config_epoch,
            slots: speaker.slots.clone(),
            primary: primary.map(|node| node.id),
            role: me.flags.role(),
        }
    }

    /// Builds a packet with these claims.
    pub(super) fn packet(&self, claims: &Claims, message: MessageFlags, body: Body<'_>) -> Bytes {
        let me = self.nodes.me();
        let (port, plain_port, bus_port) = self.settings.announced_ports();
        let mut message = message;
        message.set(me.says.unwrap_or_default());
        if self.doubts_primary() {
            message.set(MessageFlags::DOUBTS);
        }
        if matches!(body, Body::Ping { .. }) {
            // Peers such as Valkey 8.0 send host names and other extensions only to nodes with this flag.
            message.set(MessageFlags::EXT_DATA);
        }
        if me.is_primary() && self.manual.in_progress() && self.view.writes_paused {
            message.set(MessageFlags::PAUSED);
        }
        let mut flags = me.flags;
        flags.clear(Flags::PRIMARY.with(Flags::REPLICA));
        flags.set(claims.role);
        let header = Header {
            port,
            plain_port,
            bus_port,
            current_epoch: claims.current_epoch,
            config_epoch: claims.config_epoch,
            offset: self.my_offset(),
            sender: claims.id,
            slots: claims.slots.bitmap(),
            primary: claims.primary,
            ip: &self.settings.announce_ip,
            flags,
            down: !self.serves(),
            message,
        };
        bus::encode(&Packet { header, body }).into()
    }

    /// Builds a packet with our durable claims; `None` before anything is durable.
    ///
    /// Slots that we have given up since are left out. Redis 7.0 can take a late claim for valid whatever its epoch,
    /// and then deletes its keys of the slot.
    pub(super) fn durable_packet(&self, body: Body<'_>) -> Option<Bytes> {
        self.flagged_packet(MessageFlags::default(), body)
    }

    /// Like [`Cluster::durable_packet`], with flags.
    pub(super) fn flagged_packet(&self, message: MessageFlags, body: Body<'_>) -> Option<Bytes> {
        let mut claims = Cow::Borrowed(self.advertised.as_ref()?);
        if claims.primary.is_none() && self.saver.durable() < self.saver.version() {
            claims.to_mut().slots.intersect(&self.nodes.me().slots);
        }
        Some(self.packet(&claims, message, body))
    }

    /// Whether our packets claim this slot already.
    pub(super) fn advertises(&self, slot: u16) -> bool {
        (self.advertised.as_ref())
            .is_some_and(|claims| claims.primary.is_none() && claims.slots.contains(slot))
    }

    /// Sends the first packet on a link of ours.
    pub(super) fn send_first_ping(&mut self, now: Now, conn: ConnId) {
        let Some(key) = self.links.get(&conn).and_then(|link| link.node) else {
            return;
        };
        let Some(node) = self.nodes.get_mut(key) else {
            return;
        };
        let kind = if node.flags.any(Flags::MEET) {
            Kind::Meet
        } else {
            Kind::Ping
        };
        node.flags.clear(Flags::MEET);
        self.greet(now, conn, kind);
    }

    /// Sends a PING or MEET that opens a link of ours. An earlier unanswered ping keeps its time.
    pub(super) fn greet(&mut self, now: Now, conn: ConnId, kind: Kind) {
        let key = self.links.get(&conn).and_then(|link| link.node);
        let awaited = key.and_then(|key| Some((key, self.nodes.get(key)?.ping_sent?)));
        self.ping(now, conn, kind);
        if let Some((key, sent)) = awaited {
            self.nodes.node_mut(key).ping_sent = Some(sent);
        }
    }

    /// Sends PING, PONG or MEET over a link, with gossip.
    pub(super) fn ping(&mut self, now: Now, conn: ConnId, kind: Kind) {
        self.ping_about(now, conn, (kind, MessageFlags::default()), &[]);
    }

    /// Asks the nodes of Reprise to ping these ones, which are late with their answers to us.
    pub(super) fn ask_to_ping(&mut self, now: Now, late: &[NodeKey]) {
        let is_asked = |(key, node): &(NodeKey, &Node)| {
            node.has_said(MessageFlags::REPRISE) && !late.contains(key)
        };
        let conns: Vec<ConnId> = self
            .nodes
            .iter()
            .filter(is_asked)
            .filter_map(|(_, node)| node.link)
            .collect();
        for conn in conns {
            self.ping_about(now, conn, (Kind::Pong, MessageFlags::TRIAL), late);
        }
    }

    /// Another node has asked for that.
    pub(super) fn ping_late_nodes(&mut self, now: Now, gossip: &[Gossip<'_>]) {
        for entry in gossip.iter().filter(|entry| entry.ping_sent != 0) {
            let node = self
                .node_named(entry.node)
                .filter(|node| node.ping_sent.is_none());
            if let Some(conn) = node.and_then(|node| node.link) {
                self.ping(now, conn, Kind::Ping);
            }
        }
    }

    /// Tells a few nodes at once that we suspect one, so that they soon have the reports of a majority: its replicas, and
    /// the first primaries by name.
    pub(super) fn report_suspects(&mut self, now: Now, suspects: &[NodeKey]) {
        const COLLECTORS: usize = 3;
        let working = self
            .nodes
            .by_name()
            .filter(|node| node.votes() && !node.failed() && !node.suspected());
        let first: Vec<NodeId> = working.take(COLLECTORS).map(|node| node.id).collect();
        self.pong_where(now, |node| {
            first.contains(&node.id) || node.primary.is_some_and(|key| suspects.contains(&key))
        });
    }

    /// Tells all nodes about new ones, and new nodes about all others. Normal gossip mentions only a few nodes per
    /// ping, so it would take seconds, in which nobody gives the new node slots.
    pub(super) fn announce_new_nodes(&mut self, now: Now) {
        let new_nodes = core::mem::take(&mut self.new_nodes);
        if new_nodes.is_empty() {
            return;
        }
        let skip = Flags::MYSELF.with(Flags::HANDSHAKE);
        let member = |(key, node): (NodeKey, &Node)| Some((key, node.link?));
        let members = self.nodes.iter().filter(|(_, node)| !node.flags.any(skip));
        let members: Vec<(NodeKey, ConnId)> = members.filter_map(member).collect();
        let all: Vec<NodeKey> = members
            .iter()
            .map(|(key, _)| *key)
            .take(MAX_ANNOUNCED)
            .collect();
        for (key, conn) in members {
            let about = if new_nodes.contains(&key) {
                &all
            } else {
                &new_nodes
            };
            self.ping_about(now, conn, (Kind::Pong, MessageFlags::default()), about);
        }
    }

    /// Sends a packet with gossip about these nodes, besides the usual.
    fn ping_about(
        &mut self,
        now: Now,
        conn: ConnId,
        (kind, message): (Kind, MessageFlags),
        about: &[NodeKey],
    ) {
        let Some(link) = self.links.get_mut(&conn) else {
            return;
        };
        let (to, outbound) = (link.node, !link.inbound);
        let credentials = link.credentials.take();
        let is_for_check = credentials.is_some() && !link.standing.is_admitted();
        let shard = self.shard_extension(conn, kind);
        let mut chosen = self.choose_gossip(to);
        let more = about.iter().filter(|key| Some(**key) != to);
        let more: Vec<NodeKey> = more.filter(|key| !chosen.contains(key)).copied().collect();
        chosen.extend(more);
        if is_for_check {
            chosen.clear();
        }
        let gossip = chosen
            .iter()
            .filter_map(|key| self.nodes.get(*key))
            .map(gossip_about)
            .collect();
        let me = self.nodes.me();
        let mut extensions = Vec::new();
        if !me.hostname.is_empty() {
            extensions.push(Extension::Hostname(&me.hostname));
        }
        if !me.human_name.is_empty() {
            extensions.push(Extension::HumanName(&me.human_name));
        }
        extensions.extend(me.for_clients.extensions());
        if me.replica_priority != 0 {
            extensions.push(Extension::ReplicaPriority(me.replica_priority));
        }
        extensions.extend(shard);
        extensions.extend(credentials);
        extensions.extend(self.group_extension(to));
        if to.is_some_and(|to| self.awaits_outcome_from(to)) {
            extensions.push(Extension::AWAITS_OUTCOME);
        }
        let still_banned = self.forgotten.still_banned(now.mono_ms());
        extensions.extend(still_banned.map(|(node, ttl_s)| Extension::Forgotten { node, ttl_s }));
        let Some(packet) = self.flagged_packet(
            message,
            Body::Ping {
                kind,
                gossip,
                extensions,
            },
        ) else {
            return;
        };
        if let Some(node) = to
            .filter(|_| outbound)
            .and_then(|key| self.nodes.get_mut(key))
        {
            match kind {
                Kind::Ping => node.ping_sent = Some(now.into()),
                // The answer to a MEET counts as a pong.
                Kind::Meet => node.ping_sent = node.ping_sent.or(Some(now.into())),
                _ => {}
            }
        }
        match is_for_check {
            true => self.transmit(conn, kind, packet),
            false => self.send(conn, kind, packet),
        }
    }

    /// Sends a PONG to all nodes, because something about us changed.
    pub(super) fn pong_all(&mut self, now: Now) {
        self.pong_where(now, |_| true);
    }

    /// Sends a PONG to the other replicas of our primary.
    pub(super) fn pong_siblings(&mut self, now: Now) {
        let shard = self.nodes.primary_of(self.nodes.my_key());
        self.pong_where(now, |node| {
            node.is_replica() && node.primary.is_some() && node.primary == shard
        });
    }

    fn pong_where(&mut self, now: Now, wanted: impl Fn(&Node) -> bool) {
        let skip = Flags::MYSELF.with(Flags::HANDSHAKE);
        let conns: Vec<ConnId> = self
            .nodes
            .iter()
            .filter(|(_, node)| !node.flags.any(skip) && wanted(node))
            .filter_map(|(_, node)| node.link)
            .collect();
        conns
            .into_iter()
            .for_each(|conn| self.ping(now, conn, Kind::Pong));
    }

    /// The nodes to mention: a random tenth of all, at least three; and every suspected node, so that a majority of
    /// reports is reached quickly. Redis relies on that tenth; for a Reprise a few are enough.
    ///
    /// A failed primary is mentioned, too, until it is replaced: its replica may have missed the one message about it.
    fn choose_gossip(&mut self, to: Option<NodeKey>) -> Vec<NodeKey> {
        let receiver = to.and_then(|key| self.nodes.get(key));
        let wanted = match receiver.is_some_and(|node| node.has_said(MessageFlags::REPRISE)) {
            true => (self.nodes.len() / 10).min(self.nodes.len().ilog2() as usize),
            false => self.nodes.len() / 10,
        };
        let wanted = wanted.max(3);
        let mut healthy = Vec::new();
        let mut suspects = Vec::new();
        for (key, node) in self.nodes.iter() {
            if node.flags.any(Flags::MYSELF.with(Flags::HANDSHAKE)) || Some(key) == to {
                continue;
            }
            if node.suspected() || node.failed() && !node.slots.is_empty() {
                suspects.push(key);
            } else if !node.flags.any(Flags::NOADDR)
                && (node.link.is_some() || !node.slots.is_empty())
            {
                healthy.push(key);
            }
        }
        for chosen in 0..wanted.min(healthy.len()) {
            let other = chosen + (self.rng.next_u64() % (healthy.len() - chosen) as u64) as usize;
            healthy.swap(chosen, other);
        }
        healthy.truncate(wanted);
        healthy.extend(suspects.into_iter().take(usize::from(u16::MAX) - wanted));
        healthy
    }

    /// Handles what a node tells about others over a link.
    pub(super) fn on_gossip(&mut self, now: Now, from: (ConnId, NodeKey), gossip: &[Gossip<'_>]) {
        for entry in gossip {
            match self.nodes.find(&entry.node) {
                Some(about) => self.on_gossip_entry(now, from, about, entry),
                None => self.on_unknown_node(now, from.0, entry),
            }
        }
    }

    fn on_gossip_entry(
        &mut self,
        now: Now,
        (conn, sender): (ConnId, NodeKey),
        about: NodeKey,
        entry: &Gossip<'_>,
    ) {
        if about == self.nodes.my_key() || about == sender {
            return;
        }
        let failing = entry.flags.any(Flags::FAIL.with(Flags::PFAIL));
        self.on_failure_report(now, sender, about, failing);
        let Some(node) = self.nodes.get(about) else {
            return;
        };
        let moved =
            node.ip != entry.ip || node.port != entry.port || node.bus_port != entry.bus_port;
        // The sender can reach a node at another address, and we cannot reach it: try that one.
        if node.flags.any(Flags::FAIL.with(Flags::PFAIL))
            && !failing
            && !entry.flags.any(Flags::NOADDR)
            && !entry.ip.is_empty()
            && moved
            && self.accepts_address(now, conn, entry)
        {
            if let Some(old) = self.nodes.node(about).link {
                self.close(old);
            }
            let node = self.nodes.node_mut(about);
            node.ip = entry.ip.into();
            node.port = entry.port;
            node.plain_port = entry.plain_port;
            node.bus_port = entry.bus_port;
            node.flags.clear(Flags::NOADDR);
            self.touch(false);
        }
    }

    /// Adds an unknown node that a member mentions. But a failure needs a majority (C10).
    fn on_unknown_node(&mut self, now: Now, conn: ConnId, entry: &Gossip<'_>) {
        if entry.flags.any(Flags::NOADDR.with(Flags::HANDSHAKE))
            || entry.ip.is_empty()
            || entry.bus_port == 0
            || self
                .forgotten
                .must_ignore(&entry.node, entry.flags, now.mono_ms())
            || !self.accepts_address(now, conn, entry)
        {
            return;
        }
        let flags = entry.flags.role().with(entry.flags.only(Flags::NOFAILOVER));
        let mut node = Node::new(entry.node, flags, now);
        node.ip = entry.ip.into();
        node.port = entry.port;
        node.plain_port = entry.plain_port;
        node.bus_port = entry.bus_port;
        if self.nodes.add(node).is_some() {
            self.todo.connect = true;
            self.touch(false);
        }
    }

    /// Handles a ping's extensions: the sender's names, its shard's name, and nodes that it was told to forget.
    pub(super) fn on_extensions(
        &mut self,
        now: Now,
        sender: NodeKey,
        extensions: &[Extension<'_>],
    ) {
        self.note_awaiting(sender, extensions.contains(&Extension::AWAITS_OUTCOME));
        self.note_group_shards(sender, extensions);
        let (mut hostname, mut human_name, mut replica_priority) = ("", "", 0);
        let mut for_clients = ClientAddress::default();
        for extension in extensions {
            match extension {
                Extension::Hostname(name) => hostname = name,
                Extension::HumanName(name) => human_name = name,
                Extension::ReplicaPriority(priority) => replica_priority = *priority,
                Extension::Shard(shard) => self.on_shard_name(sender, *shard),
                Extension::Forgotten { node, ttl_s } => {
                    self.on_forgotten_node(now, sender, node, *ttl_s)
                }
                Extension::Challenge(_) | Extension::Proofs(_) | Extension::Other { .. } => {}
                other => for_clients.learn(other),
            }
        }
        let Some(node) = self.nodes.get_mut(sender) else {
            return;
        };
        (node.for_clients, node.replica_priority) = (for_clients, replica_priority);
        if node.human_name != human_name {
            node.human_name = String::from(human_name);
        }
        if node.hostname != hostname {
            node.hostname = String::from(hostname);
            self.touch(false);
        }
    }

    fn on_forgotten_node(&mut self, now: Now, sender: NodeKey, id: &NodeId, ttl_s: u64) {
        let Some(key) = self.nodes.find(id) else {
            return;
        };
        let mine = key == self.nodes.my_key() || self.nodes.me().primary == Some(key);
        if mine || key == sender {
            return;
        }
        let until = now.mono_ms() + ttl_s.min(MAX_BAN_S) * 1000;
        self.forgotten.add(*id, until);
        self.remove_node(key);
        self.todo.update_state = true;
        self.touch(false);
    }

    /// Whether a node of this name was removed recently and has not returned.
    pub(super) fn has_forgotten(&self, now: Now, id: &[u8]) -> bool {
        let Some(id) = NodeId::parse(id) else {
            return false;
        };
        self.nodes.find(&id).is_none() && self.forgotten.is_banned(&id, now.mono_ms())
    }

    /// CLUSTER FORGET.
    pub(super) fn forget(&mut self, now: Now, key: NodeKey) {
        let Some(id) = self.nodes.get(key).map(|node| node.id) else {
            return;
        };
        let ttl_s = self.settings.blacklist_ttl_s.min(MAX_BAN_S);
        self.forgotten.add(id, now.mono_ms() + ttl_s * 1000);
        self.remove_node(key);
        self.todo.update_state = true;
        self.touch(true);
    }

    /// The running handshake with the node at an address.
    pub(super) fn handshake_at(&self, ip: &str, ports: (u16, u16, u16)) -> Option<NodeKey> {
        let running = self.nodes.iter().find(|(_, node)| {
            node.in_handshake() && node.ip == ip && (node.port, node.bus_port) == (ports.0, ports.2)
        });
        running.map(|(key, _)| key)
    }

    /// Starts a handshake with the node at an address; `None` if one is running already.
    pub(super) fn handshake(
        &mut self,
        now: Now,
        ip: &str,
        ports: (u16, u16, u16),
        meet: bool,
    ) -> Option<NodeKey> {
        if self.handshake_at(ip, ports).is_some() {
            return None;
        }
        let id = NodeId::draw(&mut self.rng);
        let mut node = Node::new(
            id,
            if meet {
                Flags::HANDSHAKE.with(Flags::MEET)
            } else {
                Flags::HANDSHAKE
            },
            now,
        );
        node.ip = ip.into();
        (node.port, node.plain_port, node.bus_port) = ports;
        self.todo.connect = true;
        self.nodes.add(node)
    }

    /// The answer to a handshake contained the node's name. False if we knew that node already, so the new entry was
    /// removed.
    pub(super) fn end_handshake(
        &mut self,
        now: Now,
        key: NodeKey,
        id: NodeId,
        flags: Flags,
    ) -> bool {
        self.forgotten.lift(&id);
        if !self.nodes.rename(key, id) {
            self.log(
                LogLevel::Verbose,
                alloc::format!(
                    "Handshake: we already know node {id}, updating the address if needed."
                ),
            );
            self.remove_node(key);
            return false;
        }
        let node = self.nodes.node_mut(key);
        node.flags.clear(Flags::HANDSHAKE);
        node.flags.set(flags.role());
        if node.inbound.is_none() {
            node.unmet_since = Some(now.mono_ms());
        }
        self.new_nodes.push(key);
        self.touch(false);
        true
    }
}

fn gossip_about(node: &Node) -> Gossip<'_> {
    let seconds = |stamp: Option<Stamp>| stamp.map_or(0, |stamp| (stamp.wall / 1000) as u32);
    Gossip {
        node: node.id,
        ping_sent: seconds(node.ping_sent),
        pong_received: seconds(node.pong_received),
        ip: &node.ip,
        port: node.port,
        bus_port: node.bus_port,
        plain_port: node.plain_port,
        flags: node.flags,
    }
}
