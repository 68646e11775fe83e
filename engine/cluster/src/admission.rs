//! Who may use the bus of a cluster that has a password.
//!
//! Each link is checked once, with its first packets:
//!
//! ```text
//! connector                              acceptor
//! PING or MEET with CHALLENGE      →
//!                                  ←     PONG with CHALLENGE, which names no node
//! the same again, with PROOFS      →
//!                                  ←     the usual PONG, with PROOFS if one of the connector's was right
//! ```
//!
//! The connector proves first, so nobody can ask a node for a proof and guess the password from it. A peer that knows no
//! challenges (Redis, Valkey, an older release, a node without a password) skips the two packets in the middle.
//!
//! A peer without a valid proof is admitted only if it is a member at its known address, if an operator has sent us
//! CLUSTER MEET with its address, or if it is in `cluster-trusted-peers`. Such a peer may have let strangers in itself, so
//! its gossip neither adds nor moves a node: we connect to the address that it names, and ask for a proof there.
//!
//! Until a link is admitted, its packets have no effect, and we send it neither gossip nor messages.

use super::Cluster;
use super::bus::{Body, Extension, Gossip, Header, Kind, MessageFlags, Packet};
use super::gossip::Claims;
use super::node::{Flags, Node, NodeId, NodeKey};
use super::proof::{Challenges, Key, MAX_PROOFS, Provable as _, Statement, Token, address_name};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use rand_chacha::ChaCha8Rng;
use rand_core::{Rng as _, SeedableRng as _};
use reprise_base::{ConnId, Now};

/// How far the check of a link has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum AdmissionStage {
    /// No challenge was sent.
    #[default]
    Unchecked,
    /// We have connected and sent this challenge, in a MEET or else a PING.
    Challenging { challenge: Token, meets: bool },
    /// Both ends have sent their challenge, and the peer's proof is due.
    AwaitingProof(Challenges),
    /// The node of this name is admitted without a proof.
    Known(NodeId),
    /// The node of this name has proven that it knows the password.
    Proven(NodeId),
}

impl AdmissionStage {
    pub(crate) fn is_admitted(self) -> bool {
        matches!(self, AdmissionStage::Known(_) | AdmissionStage::Proven(_))
    }

    /// Whether the exchange of challenges and proofs has begun, and has not ended.
    pub(crate) fn is_pending(self) -> bool {
        !self.is_admitted() && self != AdmissionStage::Unchecked
    }
}

/// This node's keys, and its source of challenges.
#[derive(Debug)]
pub(super) struct Admission {
    /// `None` if there is no password, so that anybody may join.
    keys: Option<Vec<Key>>,
    rng: ChaCha8Rng,
    /// An operator has made this lone node join a cluster whose nodes cannot prove anything. Until this time (monotonic
    /// milliseconds) it learns that cluster's members from their gossip.
    joining_until_ms: u64,
}

impl Admission {
    pub(crate) fn new(seed: [u8; 32]) -> Admission {
        let mut rng = ChaCha8Rng::from_seed(seed);
        rng.set_stream(2);
        Admission {
            keys: None,
            rng,
            joining_until_ms: 0,
        }
    }

    fn keys(&self) -> &[Key] {
        self.keys.as_deref().unwrap_or_default()
    }

    fn challenge(&mut self) -> Token {
        let mut challenge = Token::default();
        self.rng.fill_bytes(&mut challenge);
        challenge
    }
}

impl Cluster {
    /// Sets the keys with which this node proves and checks that a password is known, the most likely first. With `None`
    /// anybody may join. Links whose check might now end otherwise are opened anew.
    pub fn set_keys(&mut self, now: Now, keys: Option<Vec<Key>>) {
        if keys == self.admission.keys {
            return;
        }
        let old = core::mem::replace(&mut self.admission.keys, keys);
        let keeps_all = (old.iter().flatten()).all(|key| self.admission.keys().contains(key));
        let stays = |standing| keeps_all && matches!(standing, AdmissionStage::Proven(_));
        let links = self.links.iter();
        let outdated = links.filter(|(_, link)| link.open && !stays(link.standing));
        let outdated: Vec<ConnId> = outdated.map(|(conn, _)| *conn).collect();
        outdated.into_iter().for_each(|conn| self.close(conn));
        self.todo.connect = true;
        self.settle(now);
    }

    pub(super) fn has_password(&self) -> bool {
        self.admission.keys.is_some()
    }

    /// Whether the peer of a link may send long packets.
    pub(super) fn is_open_to(&self, conn: ConnId) -> bool {
        let link = self.links.get(&conn);
        !self.has_password() || link.is_some_and(|link| link.standing.is_admitted())
    }

    /// Prepares the challenge for the first packet on a link that we have opened.
    pub(super) fn begin_check(&mut self, conn: ConnId) {
        if !self.has_password() {
            return;
        }
        let challenge = self.admission.challenge();
        let node = self.node_of(conn);
        let meets = node.is_some_and(|node| node.flags.any(Flags::MEET));
        let standing = AdmissionStage::Challenging { challenge, meets };
        self.advance_check(conn, standing, Some(Extension::Challenge(challenge)));
    }

    /// Checks a received packet. True if it is to be handled; otherwise it was a step of the check, or the link is closed.
    pub(super) fn admits(&mut self, now: Now, conn: ConnId, packet: &Packet<'_>) -> bool {
        let Some(link) = self.links.get(&conn) else {
            return false;
        };
        let (header, inbound) = (&packet.header, link.inbound);
        let (challenge, proofs) = credentials(&packet.body);
        let is_proven = match (link.standing, challenge) {
            (AdmissionStage::Known(id) | AdmissionStage::Proven(id), _) => {
                if id != header.sender {
                    self.close(conn);
                }
                return id == header.sender;
            }
            (AdmissionStage::Unchecked, _) if !self.has_password() => return true,
            (AdmissionStage::Unchecked, Some(connector)) if inbound => {
                self.answer_challenge(conn, connector);
                return false;
            }
            (AdmissionStage::Challenging { challenge, meets }, Some(acceptor)) => {
                let challenges = Challenges {
                    connector: challenge,
                    acceptor,
                };
                self.send_proofs(now, conn, challenges, meets);
                return false;
            }
            (AdmissionStage::AwaitingProof(challenges), _) => {
                self.check_proofs(conn, challenges, header.sender, proofs)
            }
            _ => false,
        };
        let called = self.node_of(conn).filter(|node| !node.in_handshake());
        if called.is_some_and(|node| node.id != header.sender) {
            self.on_wrong_node(now, conn);
            return false;
        }
        if !is_proven {
            if !self.needs_no_proof(conn, header) {
                self.refuse_stranger(now, conn, header);
                return false;
            }
            self.begin_joining_if_alone(now, conn);
            self.advance_check(conn, AdmissionStage::Known(header.sender), None);
        }
        self.send_waiting(conn);
        true
    }

    fn advance_check(
        &mut self,
        conn: ConnId,
        to: AdmissionStage,
        next: Option<Extension<'static>>,
    ) {
        if let Some(link) = self.links.get_mut(&conn) {
            (link.standing, link.credentials) = (to, next);
        }
    }

    fn node_of(&self, conn: ConnId) -> Option<&Node> {
        self.nodes.get(self.links.get(&conn)?.node?)
    }

    /// Sends our own challenge, in a packet without names and slots.
    fn answer_challenge(&mut self, conn: ConnId, connector: Token) {
        let acceptor = self.admission.challenge();
        let challenges = Challenges {
            connector,
            acceptor,
        };
        self.advance_check(conn, AdmissionStage::AwaitingProof(challenges), None);
        let body = Body::Ping {
            kind: Kind::Pong,
            gossip: Vec::new(),
            extensions: vec![Extension::Challenge(acceptor)],
        };
        if let Some(claims) = self.advertised.as_ref().map(Claims::anonymous) {
            let packet = self.packet(&claims, MessageFlags::default(), body);
            self.transmit(conn, Kind::Pong, packet);
        }
    }

    fn send_proofs(&mut self, now: Now, conn: ConnId, challenges: Challenges, meets: bool) {
        let peer = &self.links[&conn].peer;
        let verifier = match self.node_of(conn) {
            Some(node) if node.in_handshake() => address_name(peer, node.bus_port),
            Some(node) => node.id.as_str().into(),
            None => address_name(peer, self.searched_port(conn).unwrap_or_default()),
        };
        let statement = Statement {
            challenges,
            by_connector: true,
            prover: self.my_id(),
            verifier: &verifier,
        };
        let keys = self.admission.keys().iter().take(MAX_PROOFS);
        let proofs = Extension::Proofs(keys.map(|key| statement.prove(key)).collect());
        self.advance_check(
            conn,
            AdmissionStage::AwaitingProof(challenges),
            Some(proofs),
        );
        self.greet(now, conn, if meets { Kind::Meet } else { Kind::Ping });
    }

    /// Marks the link as proven if one of the proofs is right. An acceptor then puts its own into its next PONG.
    fn check_proofs(
        &mut self,
        conn: ConnId,
        challenges: Challenges,
        prover: NodeId,
        proofs: &[Token],
    ) -> bool {
        let (me, by_connector) = (self.my_id(), self.links[&conn].inbound);
        let names = self.own_names(conn);
        let theirs = names.each_ref().map(|verifier| Statement {
            challenges,
            by_connector,
            prover,
            verifier,
        });
        let fits = |key: &&Key| theirs.iter().any(|it| it.is_proven(key, proofs));
        let Some(key) = self.admission.keys().iter().find(fits) else {
            return false;
        };
        let ours = Statement {
            challenges,
            by_connector: false,
            prover: me,
            verifier: prover.as_str(),
        };
        let answer = by_connector.then(|| Extension::Proofs(vec![ours.prove(key)]));
        self.advance_check(conn, AdmissionStage::Proven(prover), answer);
        true
    }

    /// What a proof that is meant for us may call us: by our name, or by an address that leads to us.
    fn own_names(&self, conn: ConnId) -> [String; 5] {
        let (local, announced) = (&self.links[&conn].local, &self.settings.announce_ip);
        let port = self.settings.listening_bus_port();
        let (.., announced_port) = self.settings.announced_ports();
        [
            self.my_id().as_str().into(),
            address_name(local, port),
            address_name(local, announced_port),
            address_name(announced, port),
            address_name(announced, announced_port),
        ]
    }

    pub(super) fn is_trusted(&self, address: &str) -> bool {
        let trusted = &self.settings.trusted_peers;
        !trusted.is_empty() && trusted.contains(address)
    }

    /// Whether the sender of a link's first packet is admitted without a proof.
    fn needs_no_proof(&self, conn: ConnId, header: &Header<'_>) -> bool {
        let link = &self.links[&conn];
        let member = self.node_named(header.sender);
        if !self.has_password() || self.is_trusted(&link.peer) {
            return true;
        }
        if !link.inbound {
            return match self.node_of(conn) {
                Some(called) => !called.in_handshake() || called.is_invited,
                // A search has found a member under a name that the operator or the member has given.
                None => member.is_some(),
            };
        }
        let announces = |node: &Node| {
            node.bus_port == header.bus_port && (header.ip.is_empty() || header.ip == node.ip)
        };
        let is_invited = |node: &Node| {
            node.in_handshake() && node.is_invited && announces(node) && node.ip == link.peer
        };
        let is_member = |node: &Node| {
            let ours = node.link.and_then(|conn| self.links.get(&conn));
            match ours.map(|link| link.standing) {
                // The member can prove itself, so this is another process. Its links end if its password changes.
                Some(AdmissionStage::Proven(_)) => false,
                // The member has answered at its own address without a proof. Behind NAT it connects from another.
                Some(AdmissionStage::Known(_)) => announces(node),
                _ => announces(node) && node.ip == link.peer,
            }
        };
        member.is_some_and(is_member) || self.nodes.iter().any(|(_, node)| is_invited(node))
    }

    fn refuse_stranger(&mut self, now: Now, conn: ConnId, header: &Header<'_>) {
        let (ip, name) = (&self.links[&conn].peer, header.sender);
        let (port, bus_port) = (header.port, header.bus_port);
        let text = format!(
            "Refusing the cluster node {name} at {ip}:{port}, which has not proven that it knows this node's password. \
             Give it the same requirepass or masterauth. To admit a node of Redis or Valkey, send \
             'CLUSTER MEET {ip} {port} {bus_port}' to this node, or name its network in cluster-trusted-peers."
        );
        self.report_refusal(now, text);
        // (Whoever has answered a handshake would answer its next link in the same way.)
        match self.links[&conn].node {
            Some(handshake) => self.remove_node(handshake),
            None => self.close(conn),
        }
    }

    fn begin_joining_if_alone(&mut self, now: Now, conn: ConnId) {
        let is_invited = |node: &Node| node.in_handshake() && node.is_invited;
        let is_alone = self.is_alone() && self.nodes.me().slots.is_empty();
        if is_alone && self.node_of(conn).is_some_and(is_invited) {
            self.admission.joining_until_ms = now.mono_ms() + self.settings.handshake_timeout_ms();
        }
    }

    /// Whether a packet on this link may give its sender a new address.
    pub(super) fn may_move(&self, conn: ConnId) -> bool {
        self.links.get(&conn).is_some_and(|link| {
            !self.has_password()
                || !link.inbound
                || matches!(link.standing, AdmissionStage::Proven(_))
                || self.is_trusted(&link.peer)
        })
    }

    /// Whether to take the address in a member's gossip for that of the named node. If not, the node there is asked for
    /// a proof, and the handshake adds or moves it.
    pub(super) fn accepts_address(&mut self, now: Now, conn: ConnId, entry: &Gossip<'_>) -> bool {
        let link = self.links.get(&conn);
        let is_vouched =
            link.is_some_and(|link| matches!(link.standing, AdmissionStage::Proven(_)));
        if !self.has_password() || is_vouched || self.is_trusted(entry.ip) {
            return true;
        }
        if now.mono_ms() < self.admission.joining_until_ms {
            return true;
        }
        if !entry.flags.any(Flags::FAIL.with(Flags::PFAIL)) {
            let ports = (entry.port, entry.plain_port, entry.bus_port);
            self.handshake(now, entry.ip, ports, false);
        }
        false
    }

    /// The nodes that take clients at this address.
    fn members_at(&self, host: &str, port: u16) -> impl Iterator<Item = (NodeKey, &Node)> {
        let is_there = move |node: &Node| {
            !node.in_handshake() && node.ip == host && [node.port, node.plain_port].contains(&port)
        };
        self.nodes.iter().filter(move |(_, node)| is_there(node))
    }

    /// Whether a password must wait for [`Cluster::has_confirmed`] before it is sent to this address: it is another
    /// member's, or was our primary's, and a stranger may have it by now.
    pub fn must_confirm(&self, host: &str, port: u16) -> bool {
        let members = || self.members_at(host, port).map(|(key, _)| key);
        let is_followed = (self.replication_target.as_ref())
            .is_some_and(|target| target.1 == host && target.2 == port);
        (is_followed || members().next().is_some())
            && members().all(|key| key != self.nodes.my_key())
    }

    /// Pings the member at this address, unless an answer is due already.
    pub fn confirm(&mut self, now: Now, host: &str, port: u16) {
        let idle = (self.members_at(host, port)).filter(|(_, node)| node.ping_sent.is_none());
        let conns: Vec<ConnId> = idle.filter_map(|(_, node)| node.link).collect();
        (conns.into_iter()).for_each(|conn| self.ping(now, conn, Kind::Ping));
    }

    /// Whether an admitted member has answered at this address since a time (monotonic milliseconds).
    pub fn has_confirmed(&self, host: &str, port: u16, since_ms: u64) -> bool {
        let members = self.members_at(host, port);
        let mut links = members.filter_map(|(_, node)| self.links.get(&node.link?));
        links.any(|link| link.has_answered && link.heard >= since_ms)
    }
}

/// The challenge and the proofs in a packet.
fn credentials<'a>(body: &'a Body<'_>) -> (Option<Token>, &'a [Token]) {
    let mut found = (None, &[][..]);
    if let Body::Ping { extensions, .. } = body {
        for extension in extensions {
            match extension {
                Extension::Challenge(challenge) => found.0 = Some(*challenge),
                Extension::Proofs(proofs) => found.1 = proofs,
                _ => {}
            }
        }
    }
    found
}
