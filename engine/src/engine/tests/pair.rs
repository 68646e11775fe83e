//! A primary of a cluster beside another one, which the test plays.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::node::{Node, client, config};
use crate::cluster::bus::{self, Body, Extension, Header, Kind, MessageFlags, Packet};
use crate::cluster::node::{Flags, NodeId};
use crate::cluster::slots::SlotSet;
use crate::face::{Address, ConnId, Input, Listener};
use reprise_test_disk::Disk;

pub(crate) const OTHER: &str = "1111111111111111111111111111111111111111";
pub(crate) const ME: &str = "2222222222222222222222222222222222222222";
pub(crate) const REPLICA: &str = "3333333333333333333333333333333333333333";
pub(crate) const MIGRATION: &str = "4444444444444444444444444444444444444444";

/// A primary beside another one, whose replica does not answer. (The slot of `{a}` is 15495, that of `{b}` 3300.)
pub(crate) struct Pair {
    pub node: Node,
    pub link: ConnId,
}

impl Pair {
    /// The other primary has the slots from 8000 on.
    pub(crate) fn new(settings: &str) -> Pair {
        Pair::with_replica_of(OTHER, settings)
    }

    /// Like `new`, with the replica following `primary`.
    pub(crate) fn with_replica_of(primary: &str, settings: &str) -> Pair {
        let conf = format!(
            "{OTHER} 127.0.0.1:1@10001 master - 0 0 1 connected 8000-16383\n\
             {ME} 127.0.0.1:6379@16379 myself,master - 0 0 2 connected 0-7999\n\
             {REPLICA} 127.0.0.1:2@10002 slave {primary} 0 0 1 connected\n\
             vars currentEpoch 2 lastVoteEpoch 0\n"
        );
        let mut disk = Disk::default();
        disk.put("nodes.conf", conf.as_bytes());
        let settings = format!("cluster-enabled yes\ncluster-node-timeout 2000\n{settings}");
        let mut node = Node::start(config(&settings), disk);
        let link = node.connected();
        let mut pair = Pair { node, link };
        pair.answer_for(5000, &claim(OTHER, "8000-16383", 1, OTHER));
        pair
    }

    /// Lets `ms` milliseconds pass, in which the other primary answers with this packet.
    pub(crate) fn answer_for(&mut self, ms: u64, pong: &[u8]) {
        for _ in 0..ms / 100 {
            self.node.receive(self.link, pong);
            self.node.advance(100);
        }
    }

    /// The pings and pongs that the node has sent to the other primary since the last call: the slots that each claims, and
    /// whether it announces a question.
    pub(crate) fn sent_pings(&mut self) -> Vec<(String, bool)> {
        let sent = self.node.sent(self.link);
        let (mut rest, mut pings) = (&sent[..], Vec::new());
        while let Some(len) = bus::frame_len(rest).unwrap() {
            let Packet { header, body } = bus::decode(&rest[..len]).unwrap();
            if let Body::Ping { extensions, .. } = body {
                let slots = SlotSet::from_bitmap(header.slots).text();
                pings.push((slots, extensions.contains(&Extension::AWAITS_OUTCOME)));
            }
            rest = &rest[len..];
        }
        pings
    }

    /// Gives the node this ledger, as if it had found it in its data.
    pub(crate) fn load_ledger(&mut self, text: &str) {
        let cluster = self.node.engine.state.in_cluster_mut();
        assert!(cluster.ledger_mut().load(text.as_bytes()));
    }

    /// Whether the node has keys in a slot, hidden or not.
    pub(crate) fn has_keys_in(&self, slot: u16) -> bool {
        self.node.engine.state.keyspace.store.slot_size(slot) > 0
    }

    /// A packet arrives on a new connection.
    pub(crate) fn hear(&mut self, packet: &[u8]) {
        let ip = |port| Address::Ip(([127, 0, 0, 1], port).into());
        let accepted = Input::Accepted {
            conn: client(5),
            listener: Listener::Bus,
            peer: ip(50_005),
            local: ip(16379),
        };
        self.node.engine.handle(self.node.now, accepted);
        self.node.receive(client(5), packet);
        self.node.advance(200);
    }
}

/// A PONG in which a primary of this shard claims slots.
pub(crate) fn claim(sender: &str, slots: &str, epoch: u64, shard: &str) -> Vec<u8> {
    pong(sender, slots, epoch, shard, Says::Nothing)
}

/// What a primary says besides its claim.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Says {
    Nothing,
    Down,
    AwaitsOutcome,
    /// The primary lacks the flag of Reprise.
    IsRedis,
}

/// Like `claim`, with what else the primary says.
pub(crate) fn pong(sender: &str, slots: &str, epoch: u64, shard: &str, says: Says) -> Vec<u8> {
    let id = |name: &str| NodeId::parse(name.as_bytes()).unwrap();
    let slots = SlotSet::parse(slots.as_bytes()).unwrap();
    let header = Header {
        port: 1,
        plain_port: 0,
        bus_port: 10001,
        current_epoch: epoch,
        config_epoch: epoch,
        offset: 0,
        sender: id(sender),
        slots: slots.bitmap(),
        primary: None,
        ip: "127.0.0.1",
        flags: Flags::PRIMARY,
        down: says == Says::Down,
        message: match says {
            Says::IsRedis => MessageFlags::default(),
            _ => MessageFlags::REPRISE,
        },
    };
    let mut extensions = alloc::vec![Extension::Shard(id(shard))];
    extensions.extend((says == Says::AwaitsOutcome).then_some(Extension::AWAITS_OUTCOME));
    let body = Body::Ping {
        kind: Kind::Pong,
        gossip: Vec::new(),
        extensions,
    };
    bus::encode(&Packet { header, body })
}
