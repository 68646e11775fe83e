//! The connections of the cluster bus, and their incomplete packets.
//!
//! Two nodes have two links: each opens one to send its pings, and answers pings on the other.

use super::admission::AdmissionStage;
use super::bus::{self, Extension, FrameError, Kind};
use super::node::NodeKey;
use super::{Action, Cluster};
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;
use reprise_base::{ConnId, LogLevel, Now};

/// A connection of the cluster bus.
#[derive(Clone, Debug)]
pub(crate) struct Link {
    /// The peer: known at once for our own links, and with the first packet for the others.
    pub node: Option<NodeKey>,
    /// Whether the peer opened it.
    pub inbound: bool,
    /// Whether the connection is open, so that bytes can be sent.
    pub open: bool,
    /// When the connection was created, in monotonic and in Unix milliseconds.
    pub created: super::node::Stamp,
    /// When the connection was opened or last received bytes, in monotonic milliseconds.
    pub heard: u64,
    /// The peer's address, as known by the socket; empty if unknown.
    pub peer: String,
    /// Our address, as known by the socket; empty if unknown.
    pub local: String,
    /// Whether the name of our shard was sent.
    pub told_shard: bool,
    /// Bytes that were not sent yet at the last report.
    pub unsent: u64,
    /// Whether a valid packet of `node` has arrived. Until then our own link may end at another node that has its address.
    pub(super) has_answered: bool,
    /// How far the check of the password has come.
    pub(super) standing: AdmissionStage,
    /// The challenge or the proofs that our next PING, PONG or MEET carries.
    pub(super) credentials: Option<Extension<'static>>,
    received: Vec<u8>,
    /// Packets that wait until the link is open and its peer is admitted.
    waiting: Vec<(Kind, Bytes)>,
}

/// All links, by connection.
pub(crate) type Links = BTreeMap<ConnId, Link>;

/// Longest packet from an unknown node: a MEET with gossip. Members may send long messages.
const MAX_UNKNOWN_PACKET: usize = 8 << 20;
/// Longest packet from a member: a message of the greatest size that clients can send, and its channel.
const MAX_MEMBER_PACKET: usize = 1 << 30;
/// Most packets that wait for a link to open.
const MAX_WAITING: usize = 16;
/// Most packets that wait for the check of an open link, which takes two round trips.
const MAX_WAITING_FOR_CHECK: usize = 1024;

impl Link {
    fn new(now: Now, node: Option<NodeKey>, peer: String, local: String) -> Link {
        Link {
            node,
            inbound: node.is_none(),
            open: node.is_none(),
            created: now.into(),
            heard: now.mono_ms(),
            peer,
            local,
            told_shard: false,
            unsent: 0,
            has_answered: false,
            standing: AdmissionStage::Unchecked,
            credentials: None,
            received: Vec::new(),
            waiting: Vec::new(),
        }
    }

    /// A link to a name, at which any node may be: see [`super::seeds`].
    pub(super) fn searching(now: Now) -> Link {
        Link {
            inbound: false,
            open: false,
            ..Link::new(now, None, String::new(), String::new())
        }
    }

    /// The link's memory in bytes.
    pub(super) fn bytes(&self) -> usize {
        let waiting: usize = self.waiting.iter().map(|(_, packet)| packet.len()).sum();
        size_of::<Link>() + self.received.capacity() + waiting + self.unsent as usize
    }
}

impl Cluster {
    /// A peer connected to our bus port. `peer` and `local` are the IP addresses of the two ends.
    pub fn on_accepted(&mut self, now: Now, conn: ConnId, peer: &str, local: &str) {
        if !self.allows(now, peer) {
            return self.act(Action::Close { conn });
        }
        self.log(
            LogLevel::Verbose,
            alloc::format!("Accepting cluster node connection from {peer}"),
        );
        self.links
            .insert(conn, Link::new(now, None, peer.into(), local.into()));
    }

    /// A connection that we requested is open.
    pub fn on_connected(&mut self, now: Now, conn: ConnId, peer: &str, local: &str) {
        let Some(link) = self.links.get_mut(&conn) else {
            return;
        };
        link.open = true;
        link.peer = peer.into();
        link.local = local.into();
        self.begin_check(conn);
        if let Some(port) = self.searched_port(conn) {
            self.on_search_connected(now, conn, (peer, port));
        }
        self.send_first_ping(now, conn);
        self.send_waiting(conn);
        self.settle(now);
    }

    /// Sends the packets that have waited for a link, if it is ready for them.
    pub(super) fn send_waiting(&mut self, conn: ConnId) {
        let waiting = self.links.get_mut(&conn).map(|link| &mut link.waiting);
        for (kind, bytes) in waiting.map(core::mem::take).unwrap_or_default() {
            self.send(conn, kind, bytes);
        }
    }

    /// A connection was closed or could not be opened.
    pub fn on_closed(&mut self, now: Now, conn: ConnId) {
        self.forget_link(conn);
        self.settle(now);
    }

    /// Sets how many bytes wait to be sent on each connection; 0 for those not in the list. Call it with every tick.
    /// A connection above `cluster-link-sendbuf-limit` is closed; a working peer gets the current state again over a
    /// new one.
    pub fn on_backlogs(&mut self, now: Now, unsent: &[(ConnId, u64)]) {
        for link in self.links.values_mut() {
            link.unsent = 0;
        }
        let limit = self.settings.link_sendbuf_limit;
        for &(conn, bytes) in unsent {
            if let Some(link) = self.links.get_mut(&conn) {
                link.unsent = bytes;
                if limit > 0 && bytes > limit {
                    self.drop_over_limit(conn, bytes);
                }
            }
        }
        self.settle(now);
    }

    fn drop_over_limit(&mut self, conn: ConnId, bytes: u64) {
        let Some(link) = self.links.get(&conn) else {
            return;
        };
        let direction = if link.inbound { "from" } else { "to" };
        let name = link
            .node
            .and_then(|key| self.nodes.get(key))
            .map(|node| node.id);
        let name = name.as_ref().map_or("", |id| id.as_str());
        let text = alloc::format!(
            "Freeing cluster link({direction} node {name}, used memory: {bytes}) due to exceeding send buffer memory limit."
        );
        self.log(LogLevel::Warning, text);
        self.stats.links_over_limit += 1;
        self.close(conn);
    }

    /// Bytes arrived on a bus connection, in pieces of any size.
    pub fn on_bytes(&mut self, now: Now, conn: ConnId, bytes: &[u8]) {
        let Some(link) = self.links.get_mut(&conn) else {
            return;
        };
        link.heard = now.mono_ms();
        // We cannot answer until our name is durable, so the packets wait.
        if self.advertised.is_some() {
            self.read_link(now, conn, bytes);
        } else {
            link.received.extend_from_slice(bytes);
            if link.received.len() > MAX_UNKNOWN_PACKET {
                self.close(conn);
            }
        }
        self.settle(now);
    }

    /// Handles the packets that waited for our name to be durable.
    pub(super) fn read_all_links(&mut self, now: Now) {
        let conns: Vec<ConnId> = self.links.keys().copied().collect();
        for conn in conns {
            self.read_link(now, conn, &[]);
        }
    }

    /// Handles the packets that these bytes complete, and keeps the rest. A long packet is not copied for each piece.
    fn read_link(&mut self, now: Now, conn: ConnId, bytes: &[u8]) {
        let Some(link) = self.links.get_mut(&conn) else {
            return;
        };
        let mut buffer = core::mem::take(&mut link.received);
        let all = if buffer.is_empty() {
            bytes
        } else {
            buffer.extend_from_slice(bytes);
            &buffer
        };
        let rest = self.read_packets(now, conn, all);
        let is_unread = !buffer.is_empty() && rest.len() == buffer.len();
        if let Some(link) = self.links.get_mut(&conn) {
            link.received = if is_unread { buffer } else { rest.to_vec() };
        }
    }

    /// Handles whole packets until the link is closed; returns what follows them.
    fn read_packets<'a>(&mut self, now: Now, conn: ConnId, mut rest: &'a [u8]) -> &'a [u8] {
        while !rest.is_empty() && self.links.contains_key(&conn) {
            match bus::frame_len(rest) {
                Ok(Some(len)) if len > self.packet_limit(conn) => {
                    self.refuse(conn, FrameError::Signature);
                }
                Ok(Some(len)) if len <= rest.len() => {
                    self.on_frame(now, conn, &rest[..len]);
                    rest = &rest[len..];
                }
                Ok(_) => break,
                Err(error) => self.refuse(conn, error),
            }
        }
        rest
    }

    fn packet_limit(&self, conn: ConnId) -> usize {
        match self.links.get(&conn).and_then(|link| link.node) {
            Some(_) if self.is_open_to(conn) => MAX_MEMBER_PACKET,
            _ => MAX_UNKNOWN_PACKET,
        }
    }

    fn on_frame(&mut self, now: Now, conn: ConnId, bytes: &[u8]) {
        if let Some(kind) = bytes.get(12..14) {
            let kind = u16::from_be_bytes([kind[0], kind[1]]);
            if let Some(received) = self.stats.received.get_mut(usize::from(kind)) {
                *received += 1;
                self.stats.bytes_received[usize::from(kind)] += bytes.len() as u64;
            }
            if self.ignores(conn, kind) {
                return;
            }
        }
        match bus::decode(bytes) {
            Ok(packet) if !self.admits(now, conn, &packet) => {}
            Ok(packet) => {
                self.on_packet(now, conn, &packet);
                let sender = self.nodes.find(&packet.header.sender);
                if let Some(link) = self.links.get_mut(&conn) {
                    link.has_answered |= sender.is_some() && sender == link.node;
                }
            }
            Err(error) => self.log(LogLevel::Warning, alloc::format!("{error}")),
        }
    }

    fn refuse(&mut self, conn: ConnId, error: FrameError) {
        self.log(LogLevel::Warning, alloc::format!("{error}"));
        self.close(conn);
    }

    /// Opens a connection to a node with a known address.
    pub(super) fn connect(&mut self, now: Now, key: NodeKey) {
        let Some(node) = self.nodes.get_mut(key) else {
            return;
        };
        // The unanswered ping counts from the connection attempt, so that a node that cannot be reached is detected,
        // too.
        if !node.in_handshake() && node.ping_sent.is_none() {
            node.ping_sent = Some(now.into());
        }
        let (host, port) = (node.ip.clone(), node.bus_port);
        if !self.allows(now, &host) {
            return;
        }
        let conn = self.next_conn();
        self.nodes.node_mut(key).link = Some(conn);
        self.links
            .insert(conn, Link::new(now, Some(key), host.clone(), String::new()));
        self.act(Action::Connect { conn, host, port });
    }

    /// The id of a connection that we are about to open.
    pub(super) fn next_conn(&mut self) -> ConnId {
        self.next_link += 1;
        ConnId::outgoing(self.next_link - 1)
    }

    /// Sends a packet, or keeps it until the link is open and its peer is admitted.
    pub(super) fn send(&mut self, conn: ConnId, kind: Kind, bytes: Bytes) {
        let Some(link) = self.links.get_mut(&conn) else {
            return;
        };
        let most_waiting = match link.open {
            true if !link.standing.is_pending() => return self.transmit(conn, kind, bytes),
            true => MAX_WAITING_FOR_CHECK,
            false => MAX_WAITING,
        };
        if link.waiting.len() < most_waiting {
            link.waiting.push((kind, bytes));
        }
    }

    /// Sends a packet over an open link, whether or not its peer is admitted.
    pub(super) fn transmit(&mut self, conn: ConnId, kind: Kind, bytes: Bytes) {
        self.stats.sent[usize::from(kind.number())] += 1;
        self.stats.bytes_sent[usize::from(kind.number())] += bytes.len() as u64;
        self.act(Action::Send { conn, bytes });
    }

    /// Closes a connection and forgets it.
    pub(super) fn close(&mut self, conn: ConnId) {
        if self.forget_link(conn) {
            self.act(Action::Close { conn });
        }
    }

    fn forget_link(&mut self, conn: ConnId) -> bool {
        let Some(link) = self.links.remove(&conn) else {
            return false;
        };
        if let Some(node) = link.node.and_then(|key| self.nodes.get_mut(key)) {
            for end in [&mut node.link, &mut node.inbound] {
                if *end == Some(conn) {
                    *end = None;
                }
            }
        }
        true
    }

    /// Sets the peer of an accepted link. A node has only one: an older one is probably dead.
    pub(super) fn claim_inbound(&mut self, conn: ConnId, key: NodeKey) {
        let Some(link) = self.links.get_mut(&conn).filter(|link| link.inbound) else {
            return;
        };
        if link.node == Some(key) {
            return;
        }
        let previous = link.node.replace(key);
        if let Some(node) = previous.and_then(|key| self.nodes.get_mut(key)) {
            node.inbound = None;
        }
        let older = self.nodes.get_mut(key).and_then(|node| {
            node.unmet_since = None;
            node.inbound.replace(conn)
        });
        if let Some(older) = older {
            self.close(older);
        }
    }
}
