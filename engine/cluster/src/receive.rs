//! Handles received packets.

use super::bus::{Body, Extension, Gossip, Header, Kind, MessageFlags, Packet};
use super::epoch::Claim;
use super::node::{Flags, Node, NodeKey};
use super::slots::{Bitmap, SlotSet};
use super::state::State;
use super::{Cluster, Decision};
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use bytes::Bytes;
use reprise_base::{ConnId, LogLevel, Now};

/// A larger jump of the epoch is treated as damage: no cluster takes this many epochs while a node is away.
const EPOCH_LEAP: u64 = 1 << 40;

impl Cluster {
    pub(super) fn on_packet(&mut self, now: Now, conn: ConnId, packet: &Packet<'_>) {
        let header = &packet.header;
        let highest = self.current_epoch.saturating_add(EPOCH_LEAP);
        if header.current_epoch > highest || header.config_epoch > highest {
            let text = format!(
                "Ignoring a packet of {} with an impossible epoch",
                header.sender
            );
            return self.log(LogLevel::Warning, text);
        }
        if self.searched_port(conn).is_some() {
            return self.on_search_answered(now, conn, header);
        }
        let sender = self
            .nodes
            .find(&header.sender)
            .filter(|key| *key != self.nodes.my_key());
        if let Some(sender) = sender {
            self.claim_inbound(conn, sender);
            self.on_header(now, sender, header);
        }
        match &packet.body {
            Body::Ping {
                kind,
                gossip,
                extensions,
            } => {
                let ping = Ping {
                    kind: *kind,
                    header,
                    gossip,
                    extensions,
                };
                self.on_ping(now, conn, sender, &ping);
            }
            Body::Fail { node } => match sender {
                Some(_) => self.on_fail(now, header.sender, *node),
                None => {
                    let text = format!(
                        "Ignoring FAIL message from unknown node {} about {node}",
                        header.sender
                    );
                    self.log(LogLevel::Notice, text);
                }
            },
            Body::Unknown { number } => {
                self.log(
                    LogLevel::Warning,
                    format!("Received unknown packet type: {number}"),
                );
            }
            body => {
                if let Some(sender) = sender {
                    self.on_member_packet(now, sender, header, body);
                }
            }
        }
    }

    /// Handles the header of a member's packet.
    fn on_header(&mut self, now: Now, sender: NodeKey, header: &Header<'_>) {
        let node = self.nodes.node_mut(sender);
        node.data_received = Some(now.mono_ms());
        node.repl_offset = header.offset;
        node.says = Some(header.message);
        // A primary that has become a replica sends its successor's epoch. That is not the epoch of the slots that it
        // still owns here (see hand_over).
        let own = header.primary.is_none() || node.is_replica();
        if own && header.config_epoch > node.config_epoch {
            node.config_epoch = header.config_epoch;
            self.touch(true);
        }
        if header.current_epoch > self.current_epoch {
            self.current_epoch = header.current_epoch;
            self.touch(true);
        }
        self.note_down(sender, header.down);
        if header.message.any(MessageFlags::PAUSED) {
            self.on_paused_offset(now, sender, header.offset);
        }
    }

    fn on_member_packet(
        &mut self,
        now: Now,
        sender: NodeKey,
        header: &Header<'_>,
        body: &Body<'_>,
    ) {
        match body {
            Body::Publish {
                sharded,
                channel,
                message,
            } => self.decide(Decision::Publish {
                channel: Bytes::copy_from_slice(channel),
                message: Bytes::copy_from_slice(message),
                sharded: *sharded,
            }),
            Body::AuthRequest => self.on_vote_request(now, sender, header),
            Body::AuthAck if header.message.any(MessageFlags::TRIAL) => self.on_trial_vote(sender),
            Body::AuthAck => self.on_vote(sender, header.current_epoch),
            Body::MfStart => self.on_mfstart(now, sender),
            Body::Update {
                config_epoch,
                node,
                slots,
            } => {
                if let Some(about) = self.nodes.find(node) {
                    self.on_update(now, (sender, about), *config_epoch, slots);
                }
            }
            _ => {}
        }
    }

    /// Handles another node's newer claim, sent because ours or the one in our packet was outdated.
    fn on_update(
        &mut self,
        now: Now,
        (sender, about): (NodeKey, NodeKey),
        epoch: u64,
        slots: &Bitmap,
    ) {
        if about == self.nodes.my_key() {
            return self.on_handover(now, sender, slots);
        }
        if self.nodes.node(about).config_epoch >= epoch {
            return;
        }
        let mine = self.nodes.me().primary == Some(about);
        if !mine || !self.nodes.node(about).is_primary() {
            self.nodes.make_primary(about);
        }
        self.nodes.node_mut(about).config_epoch = epoch;
        self.touch(true);
        self.on_claim(&Claim {
            node: about,
            epoch,
            slots,
            serving: false,
        });
        if mine {
            // We were refused votes because we did not know this claim: request them again.
            self.election.retry_soon();
        }
    }

    fn on_ping(&mut self, now: Now, conn: ConnId, sender: Option<NodeKey>, ping: &Ping<'_>) {
        if ping.kind != Kind::Pong {
            if ping.kind == Kind::Meet || sender.is_some() || self.is_invited(conn) {
                self.learn_my_address(conn, ping.kind);
            }
            if sender.is_none() && ping.kind == Kind::Meet && ping.header.sender != self.my_id() {
                self.meet_back(now, conn, ping.header);
            }
            if sender.is_some() && sender == self.nodes.me().primary && !self.doubts_primary() {
                self.neighbours.promised_ms = Some(now.mono_ms());
            }
            self.ping(now, conn, Kind::Pong);
        }
        let known = sender.is_some();
        let Some(sender) = self.check_sender(now, conn, sender, ping.header) else {
            return;
        };
        if !known {
            self.on_header(now, sender, ping.header);
        }
        self.update_flags(sender, ping.header);
        if ping.kind == Kind::Ping {
            self.update_address(conn, sender, ping.header);
            self.sparse.on_ping(now, sender);
        }
        if ping.kind == Kind::Pong && self.links.get(&conn).is_some_and(|link| !link.inbound) {
            self.on_pong(now, sender);
        }
        self.recall_promotion(now, sender, ping.header);
        if !self.is_late(now, sender, ping.header) {
            self.update_role(sender, ping.header);
            self.on_slots(sender, ping.header);
            let node = self.nodes.node(sender);
            if node.is_primary() && ping.header.config_epoch == self.nodes.me().config_epoch {
                self.resolve_collision(sender, ping.header.slots, ping.header.down);
            }
        }
        self.on_gossip(now, (conn, sender), ping.gossip);
        if ping.header.message.any(MessageFlags::TRIAL) {
            self.ping_late_nodes(now, ping.gossip);
        }
        self.on_extensions(now, sender, ping.extensions);
        self.learn_shard_from_sibling(ping.header, ping.extensions);
        self.check_possible_successor(sender);
        self.decide_on_kept_keys(sender, ping.header, ping.extensions);
    }

    /// Whether a primary sent this packet before its promotion. Two nodes have two connections, so such a packet can
    /// arrive after the claim. It would leave the slots without an owner, and no replica stands for election for those.
    ///
    /// A node that has lost its promotion in a crash sends the same, but goes on doing so: after a node time-out it is
    /// believed.
    fn is_late(&mut self, now: Now, sender: NodeKey, header: &Header<'_>) -> bool {
        let node = self.nodes.node_mut(sender);
        // A late packet may name any primary: its sender can have changed its shard just before it took over.
        if !(header.primary.is_some() && node.votes() && header.config_epoch < node.config_epoch) {
            node.late_since = None;
            return false;
        }
        let since = *node.late_since.get_or_insert(now.mono_ms());
        now.mono_ms() - since < self.settings.node_timeout_ms
    }

    /// Whether the peer has an address to which we have just sent a MEET: it answers before we know its id. Packets of
    /// other unknown nodes get an answer and have no other effect.
    fn is_invited(&self, conn: ConnId) -> bool {
        let peer = self.links.get(&conn).map(|link| &link.peer);
        let invited = |node: &Node| node.in_handshake() && Some(&node.ip) == peer;
        self.nodes.iter().any(|(_, node)| invited(node))
    }

    /// Learns our own address: the local end of a connection that brought a MEET, or of the first one that a member opens.
    /// The address in nodes.conf may be another node's by now.
    fn learn_my_address(&mut self, conn: ConnId, kind: Kind) {
        if !self.settings.announce_ip.is_empty() {
            return;
        }
        let Some(local) = self.links.get(&conn).map(|link| link.local.clone()) else {
            return;
        };
        let is_first = !core::mem::replace(&mut self.search.knows_own_address, true);
        let me = self.nodes.me_mut();
        let is_open = kind == Kind::Meet || me.ip.is_empty() || is_first;
        if !local.is_empty() && local != me.ip && is_open {
            me.ip = local.clone();
            self.log(
                LogLevel::Warning,
                format!("IP address for this node updated to {local}"),
            );
            self.touch(false);
        }
    }

    /// An unknown node sent MEET: start a handshake over a connection of our own.
    fn meet_back(&mut self, now: Now, conn: ConnId, header: &Header<'_>) {
        let Some(ip) = self.address_of(conn, header) else {
            return;
        };
        if self
            .handshake(
                now,
                &ip,
                (header.port, header.plain_port, header.bus_port),
                false,
            )
            .is_some()
        {
            self.touch(false);
        }
    }

    /// The address that the sender announces, or else that of its connection.
    pub(super) fn address_of(&self, conn: ConnId, header: &Header<'_>) -> Option<String> {
        if !header.ip.is_empty() {
            return Some(header.ip.into());
        }
        self.links
            .get(&conn)
            .map(|link| link.peer.clone())
            .filter(|peer| !peer.is_empty())
    }

    /// Checks that an answer on our own link comes from the node that we connected to. Returns the sender if it is a
    /// member.
    fn check_sender(
        &mut self,
        now: Now,
        conn: ConnId,
        sender: Option<NodeKey>,
        header: &Header<'_>,
    ) -> Option<NodeKey> {
        let link = self.links.get(&conn)?;
        let Some(called) = link.node.filter(|_| !link.inbound) else {
            return sender;
        };
        let node = self.nodes.get(called)?;
        if node.in_handshake() {
            if let Some(known) = sender {
                self.update_address(conn, known, header);
            }
            return self
                .end_handshake(now, called, header.sender, header.flags)
                .then_some(called);
        }
        if node.id != header.sender {
            self.on_wrong_node(now, conn);
            return None;
        }
        Some(called)
    }

    /// Another node has answered on our link to a member, so that member's address is unknown.
    pub(super) fn on_wrong_node(&mut self, now: Now, conn: ConnId) {
        if let Some(called) = self.links.get(&conn).and_then(|link| link.node) {
            let node = self.nodes.node_mut(called);
            node.lose_address();
            node.ping_sent.get_or_insert(now.into());
        }
        self.close(conn);
        self.touch(false);
    }

    fn update_flags(&mut self, sender: NodeKey, header: &Header<'_>) {
        let node = self.nodes.node_mut(sender);
        node.flags.clear(Flags::NOFAILOVER);
        node.flags.set(header.flags.only(Flags::NOFAILOVER));
    }

    /// Updates a member's address.
    pub(super) fn update_address(&mut self, conn: ConnId, sender: NodeKey, header: &Header<'_>) {
        if self.nodes.node(sender).link == Some(conn) || !self.may_move(conn) {
            return;
        }
        let Some(ip) = self.address_of(conn, header) else {
            return;
        };
        let node = self.nodes.node_mut(sender);
        let (port, plain, bus) = (header.port, header.plain_port, header.bus_port);
        if (node.port, node.plain_port, node.bus_port) == (port, plain, bus) && node.ip == ip {
            return;
        }
        node.ip = ip;
        (node.port, node.plain_port, node.bus_port) = (port, plain, bus);
        node.flags.clear(Flags::NOADDR);
        let text = format!(
            "Address updated for node {}, now {}:{}",
            node.id, node.ip, node.port
        );
        let link = node.link;
        self.log(LogLevel::Warning, text);
        if let Some(old) = link {
            self.close(old);
        }
        self.todo.update_state = true;
        self.touch(false);
    }

    fn on_pong(&mut self, now: Now, sender: NodeKey) {
        let node = self.nodes.node_mut(sender);
        node.pong_received = Some(now.into());
        let ping = node.ping_sent.take();
        if let Some(ping) = ping.filter(|_| !node.has_said(MessageFlags::DOUBTS)) {
            node.lease = Some(ping.mono);
            self.todo.update_state |= self.health.state() == State::Fail;
        }
        self.on_node_alive(now, sender);
    }

    /// Updates a member's role.
    fn update_role(&mut self, sender: NodeKey, header: &Header<'_>) {
        let Some(primary) = header.primary else {
            if self.nodes.make_primary(sender) {
                self.todo.update_state = true;
                self.touch(false);
            }
            return;
        };
        let primary = self.nodes.find(&primary).filter(|key| *key != sender);
        if !self.nodes.node(sender).is_replica() {
            self.nodes.make_replica(sender);
            self.hand_over(sender, primary, header);
            self.todo.update_state = true;
            self.touch(false);
        }
        if primary.is_some() && self.nodes.node(sender).primary != primary {
            self.nodes.follow(sender, primary);
            self.touch(false);
            self.leave_sub_replica();
        }
    }

    /// A primary became a replica, and we may not know its successor's claim yet. Its packet repeats that claim, so
    /// assign the slots now: otherwise they would have no owner meanwhile.
    fn hand_over(&mut self, sender: NodeKey, primary: Option<NodeKey>, header: &Header<'_>) {
        let epoch = header.config_epoch;
        if let Some(winner) = primary.and_then(|named| self.successor(sender, named, epoch)) {
            // The sender may list slots that its successor has given up: those of third nodes stay where they are.
            let mut slots = self.nodes.node(sender).slots.clone();
            slots.unite(&self.nodes.node(winner).slots);
            slots.intersect(&SlotSet::from_bitmap(header.slots));
            self.on_claim(&Claim {
                node: winner,
                epoch,
                slots: slots.bitmap(),
                serving: false,
            });
            self.reassign_handovers(sender, winner);
        }
        if self.nodes.me().primary == Some(sender) {
            // We are about to follow it into another shard.
            self.drop_channels(self.shard_slots().iter().collect());
        }
        self.nodes.unassign_all(sender);
    }

    /// The node that has a former primary's slots now. The packet names the node that the former primary follows, and
    /// the epoch of that one's claim.
    fn successor(&mut self, former: NodeKey, named: NodeKey, epoch: u64) -> Option<NodeKey> {
        let me = self.nodes.my_key();
        let node = self.nodes.get(named).filter(|_| named != me)?;
        if epoch < node.config_epoch {
            return None;
        }
        let newer = epoch > node.config_epoch;
        let next = node.primary.filter(|key| *key != former && !newer);
        if let Some(next) = next {
            // The packet is late: the named node has been replaced itself, and repeats its successor's epoch as a
            // replica. Slots must not be assigned to a replica, or they would never return to its primary.
            return Some(next).filter(|key| *key != me && self.nodes.node(*key).is_primary());
        }
        if newer || !node.is_primary() {
            self.nodes.make_primary(named);
            self.nodes.node_mut(named).config_epoch = epoch;
            self.touch(true);
        }
        Some(named)
    }

    fn on_slots(&mut self, sender: NodeKey, header: &Header<'_>) {
        if header.primary.is_none() {
            self.on_slots_claimed(sender, header.slots);
            self.note_released(sender, header.slots);
        }
        let Some(speaker) = self
            .nodes
            .primary_of(sender)
            .and_then(|key| self.nodes.get(key))
        else {
            return;
        };
        if speaker.slots.bitmap() == header.slots && self.nodes.slots.unclaimed.is_empty() {
            return;
        }
        if self.nodes.node(sender).is_primary() {
            let epoch = header.config_epoch;
            self.on_claim(&Claim {
                node: sender,
                epoch,
                slots: header.slots,
                serving: !header.down,
            });
        }
        self.send_newer_claims(sender, header);
    }

    /// Sends the sender newer claims to slots that it (or its primary) claims.
    fn send_newer_claims(&mut self, sender: NodeKey, header: &Header<'_>) {
        let runs = self.nodes.claimed_runs(&SlotSet::from_bitmap(header.slots));
        let winners: BTreeSet<NodeKey> = (runs.into_iter().map(|(_, owner)| owner))
            .filter(|owner| *owner != sender)
            .filter(|owner| self.nodes.node(*owner).config_epoch > header.config_epoch)
            .collect();
        for owner in winners {
            let (to, about) = (self.nodes.node(sender).id, self.nodes.node(owner).id);
            let text = format!(
                "Node {to} has old slots configuration, sending an UPDATE message about {about}"
            );
            self.log(LogLevel::Verbose, text);
            self.send_update(sender, owner);
        }
    }
}

/// The contents of a PING, PONG or MEET.
struct Ping<'a> {
    kind: Kind,
    header: &'a Header<'a>,
    gossip: &'a [Gossip<'a>],
    extensions: &'a [Extension<'a>],
}
