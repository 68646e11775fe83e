//! Finding nodes by name: those of `cluster-seeds`, and members by the host names that they have announced.
//!
//! While this node is alone or misses a member, it connects to these names once a second, and so has them resolved anew.
//! Its PING tells the node there our address, and the PONG tells us who is there. Gossip spreads the rest. Only a node that
//! is alone joins a stranger: a name that has come to mean another cluster must not merge the two.

use super::bus::{Header, Kind};
use super::link::Link;
use super::node::{Flags, Node};
use super::{Action, Cluster};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_base::{ConnId, LogLevel, Now};

/// Milliseconds between two searches, and the most that one may take.
const PERIOD_MS: u64 = 1000;
const ANSWER_WAIT_MS: u64 = 5000;

/// The most members that one search looks for by name.
const MOST_MEMBERS: usize = 16;

/// The search for other nodes.
#[derive(Debug, Default)]
pub(super) struct Search {
    next_ms: u64,
    /// The search's connections, each with the name and bus port that it was opened to.
    links: Vec<(ConnId, (String, u16))>,
    /// Our own address was checked since the start.
    pub knows_own_address: bool,
}

impl Cluster {
    /// Whether a ping to a member has been unanswered for a while, or cannot be sent.
    fn misses(&self, now: Now, node: &Node) -> bool {
        let is_late = node
            .ping_sent
            .is_some_and(|ping| now.mono_ms() - ping.mono > PERIOD_MS / 2);
        !node.flags.any(Flags::MYSELF.with(Flags::HANDSHAKE)) && (is_late || !node.has_address())
    }

    /// Whether this node knows no other, except in handshakes.
    pub(super) fn is_alone(&self) -> bool {
        (self.nodes.by_name()).all(|node| node.flags.any(Flags::MYSELF.with(Flags::HANDSHAKE)))
    }

    /// Begins the next search, if one is needed.
    pub(super) fn search(&mut self, now: Now) {
        if now.mono_ms() < self.search.next_ms {
            return;
        }
        self.search.next_ms = now.mono_ms() + PERIOD_MS;
        for (conn, name) in core::mem::take(&mut self.search.links) {
            match self.links.get(&conn) {
                Some(link) if now.mono_ms() - link.created.mono < ANSWER_WAIT_MS => {
                    self.search.links.push((conn, name))
                }
                _ => self.close(conn),
            }
        }
        let mut missed: Vec<&Node> = self
            .nodes
            .by_name()
            .filter(|node| self.misses(now, node))
            .collect();
        if missed.is_empty() && self.nodes.len() > 1 {
            return;
        }
        missed.retain(|node| !node.hostname.is_empty());
        // (In turns, if there are many.)
        let first = (now.mono_ms() / PERIOD_MS) as usize * MOST_MEMBERS % missed.len().max(1);
        missed.rotate_left(first);
        let members = missed
            .iter()
            .take(MOST_MEMBERS)
            .map(|node| (node.hostname.clone(), node.bus_port));
        let names: Vec<(String, u16)> =
            members.chain(self.settings.seeds.iter().cloned()).collect();
        for name in names {
            if !self.search.links.iter().any(|(_, other)| *other == name) {
                let conn = self.next_conn();
                self.links.insert(conn, Link::searching(now));
                let (host, port) = name.clone();
                self.act(Action::Connect { conn, host, port });
                self.search.links.push((conn, name));
            }
        }
    }

    /// The bus port to which a connection of the search was opened; `None` for other connections.
    pub(super) fn searched_port(&self, conn: ConnId) -> Option<u16> {
        let link = self.search.links.iter().find(|(other, _)| *other == conn);
        link.map(|(_, (_, port))| *port)
    }

    /// A connection of the search is open.
    pub(super) fn on_search_connected(&mut self, now: Now, conn: ConnId, (ip, port): (&str, u16)) {
        let is_there =
            |node: &Node| node.ip == ip && node.bus_port == port && !self.misses(now, node);
        // (A member would take this connection for the successor of the one that works.)
        if self
            .nodes
            .by_name()
            .any(|node| !node.flags.any(Flags::MYSELF) && is_there(node))
            || !self.allows(now, ip)
        {
            return self.close(conn);
        }
        self.ping(now, conn, Kind::Ping);
    }

    /// The node at the other end has answered.
    pub(super) fn on_search_answered(&mut self, now: Now, conn: ConnId, header: &Header<'_>) {
        match self.nodes.find(&header.sender) {
            Some(key) if self.misses(now, self.nodes.node(key)) => {
                self.update_address(conn, key, header)
            }
            None if self.is_alone() => {
                let ports = (header.port, header.plain_port, header.bus_port);
                if let Some(ip) = self.address_of(conn, header)
                    && self.handshake(now, &ip, ports, true).is_some()
                {
                    let text = format!(
                        "Joining the cluster of {ip}:{} (cluster-seeds)",
                        header.port
                    );
                    self.log(LogLevel::Notice, text);
                }
            }
            _ => {}
        }
        self.close(conn);
    }
}
