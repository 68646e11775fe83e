//! The packets of the cluster bus, in the exact format of Redis 7.0.
//!
//! A link carries one packet after the other. Numbers are big-endian; node names have 40 characters; addresses are
//! text in 46 bytes, padded with NUL. A packet has a header of 2256 bytes and a body:
//!
//! ```text
//! offset  bytes  field
//!      0      4  signature "RCmb"
//!      4      4  length of the packet, header included
//!      8      2  version: 1
//!     10      2  the sender's port for clients
//!     12      2  type (see Kind)
//!     14      2  number of gossip entries (PING, PONG, MEET)
//!     16      8  the sender's current epoch
//!     24      8  config epoch of the sender, or of its primary if it is a replica
//!     32      8  replication offset of the sender
//!     40     40  name of the sender
//!     80   2048  slots of the sender, or of its primary: a bitmap
//!   2128     40  name of the sender's primary; NULs if it is one itself
//!   2168     46  address that the sender announces; NULs: take it from the connection
//!   2214      2  number of extensions
//!   2216     30  (zero)
//!   2246      2  the sender's plain-text port, if its port is TLS
//!   2248      2  the sender's bus port
//!   2250      2  flags of the sender (node::Flags)
//!   2252      1  cluster state as the sender sees it: 0 ok, 1 fail
//!   2253      3  message flags: PAUSED, FORCEACK, EXT_DATA in the first byte, those of Reprise in the third
//!   2256         body
//! ```
//!
//! | type | body |
//! |---|---|
//! | PING 0, PONG 1, MEET 2 | gossip entries of 104 bytes, then extensions |
//! | FAIL 3 | name of the node that failed |
//! | PUBLISH 4, PUBLISHSHARD 10 | two lengths of 4 bytes, channel, message |
//! | AUTH_REQUEST 5, AUTH_ACK 6, MFSTART 8 | nothing |
//! | UPDATE 7 | config epoch 8, name 40, slots 2048 |
//! | MODULE 9 | module 8, length 4, type 1, payload |
//!
//! Valkey 9.2 refuses a vote with type 11, but only towards nodes whose flags ask for that; ours do not.
//!
//! A gossip entry: name 40, ping sent and pong received 4 each (Unix seconds), address 46, port 2, bus port 2, flags
//! 2, plain-text port 2, zero 2. An extension: its length 4 (including this head, a multiple of 8), type 2, zero 2,
//! data. Redis 7.0 has one type, HOSTNAME (0); 7.2 adds a human name (1), FORGOTTEN_NODE (2) and SHARDID (3), and
//! Valkey where clients reach the sender: IPv4 (4), IPv6 (5), port (6), TLS port (7), and its priority as a replica (9).
//! Between nodes of Reprise there are
//! AWAITS_OUTCOME (0x5200) and GROUP_SHARDS (0x5201), without data; CHALLENGE (0x5202) with 32 bytes, and PROOFS (0x5203)
//! with up to 8 times 32. Unknown types are skipped.
//!
//! The decoder is safe for any input: it checks every length against the available bytes before using it, and
//! texts that are written to nodes.conf for invalid characters.

mod decode;
mod encode;

pub use decode::{FrameError, decode, frame_len};
pub use encode::encode;

use super::node::{Flags, NodeId};
use super::proof::{MAX_PROOFS, Token};
use super::slots::{BITMAP, Bitmap};
use alloc::vec::Vec;

/// Length of the header, which is also the shortest packet.
pub(crate) const HEADER: usize = 2256;
/// Length of a gossip entry.
pub(crate) const GOSSIP: usize = 104;
/// Length of an address.
pub(super) const ADDRESS: usize = 46;
/// Length of an UPDATE's body.
pub(super) const UPDATE: usize = 8 + NodeId::LEN + BITMAP;
/// Length of a MODULE's body before its payload.
pub(super) const MODULE: usize = 13;
/// The types of the extensions that check a password.
const CHALLENGE: u16 = 0x5202;
const PROOFS: u16 = 0x5203;
/// The protocol's version.
pub(super) const VERSION: u16 = 1;

/// The types of packets.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Hash)]
pub enum Kind {
    /// Requests a PONG and contains the sender's state.
    Ping,
    /// Answers a PING or MEET with the sender's state. Also sent unrequested when that state changed.
    Pong,
    /// A PING that asks the receiver to add the sender to its cluster.
    Meet,
    /// A majority agreed that a node has failed.
    Fail,
    /// A message for subscribers on all nodes.
    Publish,
    /// A replica requests votes.
    AuthRequest,
    /// A vote.
    AuthAck,
    /// Newer slots of a node, for a receiver whose view is outdated.
    Update,
    /// A replica asks its primary to pause writes for a manual failover.
    MfStart,
    /// For modules; ignored.
    Module,
    /// A message for subscribers in the shard.
    PublishShard,
}

impl Kind {
    /// All types, in the order of their numbers.
    pub const ALL: [Kind; 11] = [
        Kind::Ping,
        Kind::Pong,
        Kind::Meet,
        Kind::Fail,
        Kind::Publish,
        Kind::AuthRequest,
        Kind::AuthAck,
        Kind::Update,
        Kind::MfStart,
        Kind::Module,
        Kind::PublishShard,
    ];

    /// The type's name in CLUSTER INFO.
    pub fn name(self) -> &'static str {
        match self {
            Kind::Ping => "ping",
            Kind::Pong => "pong",
            Kind::Meet => "meet",
            Kind::Fail => "fail",
            Kind::Publish => "publish",
            Kind::AuthRequest => "auth-req",
            Kind::AuthAck => "auth-ack",
            Kind::Update => "update",
            Kind::MfStart => "mfstart",
            Kind::Module => "module",
            Kind::PublishShard => "publishshard",
        }
    }

    /// The type's number in packets.
    pub fn number(self) -> u16 {
        self as u16
    }
}

/// The message flags. The lower three are those of Redis; the others travel in a byte that it does not read.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct MessageFlags(pub u8);

impl MessageFlags {
    /// The sender has paused its clients for a manual failover, so its offset does not change.
    pub(crate) const PAUSED: MessageFlags = MessageFlags(1);
    /// Vote even though the primary is working (manual failover).
    pub(crate) const FORCE_ACK: MessageFlags = MessageFlags(2);
    /// The sender supports extensions, and some may follow the gossip entries.
    pub(crate) const EXT_DATA: MessageFlags = MessageFlags(4);
    /// A request for votes only asks whether they would be given, and a vote only says so. A PONG asks to ping the
    /// nodes that it names as pinged.
    pub(crate) const TRIAL: MessageFlags = MessageFlags(8);
    /// The sender is a replica that doubts its primary, and may stand for election.
    pub(crate) const DOUBTS: MessageFlags = MessageFlags(16);
    /// The sender gives its slots away (CLUSTER DRAIN).
    pub const DRAINS: MessageFlags = MessageFlags(32);
    /// The sender has `cluster-rebalance` on.
    pub const BALANCES: MessageFlags = MessageFlags(64);
    /// The sender is a Reprise.
    pub const REPRISE: MessageFlags = MessageFlags(128);
    /// The flags that Redis has.
    const OF_REDIS: u8 = 7;

    /// Whether any of `other`'s bits is set.
    pub fn any(self, other: MessageFlags) -> bool {
        self.0 & other.0 != 0
    }

    /// Sets `other`'s bits.
    pub fn set(&mut self, other: MessageFlags) {
        self.0 |= other.0;
    }
}

/// A packet; texts and bitmaps are borrowed from its bytes.
#[derive(Clone, PartialEq, Debug)]
pub struct Packet<'a> {
    /// The fields of every packet.
    pub header: Header<'a>,
    /// The fields that depend on the type.
    pub body: Body<'a>,
}

/// The fields of every packet, all about its sender.
#[derive(Clone, PartialEq)]
pub struct Header<'a> {
    /// Port for clients (TLS in a TLS cluster).
    pub port: u16,
    /// Plain-text port in a TLS cluster, otherwise 0.
    pub plain_port: u16,
    /// Port of the bus.
    pub bus_port: u16,
    /// The highest epoch that the sender knows.
    pub current_epoch: u64,
    /// The epoch of the claim in `slots`.
    pub config_epoch: u64,
    /// The sender's replication offset.
    pub offset: u64,
    /// The sender's name.
    pub sender: NodeId,
    /// The sender's slots, or its primary's.
    pub slots: &'a Bitmap,
    /// The sender's primary, if it is a replica.
    pub primary: Option<NodeId>,
    /// The address that the sender announces; empty to use the connection's.
    pub ip: &'a str,
    /// The sender's own flags.
    pub flags: Flags,
    /// Whether the cluster state is `fail` for the sender.
    pub down: bool,
    /// Flags of this message.
    pub message: MessageFlags,
}

impl core::fmt::Debug for Header<'_> {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("Header")
            .field("sender", &self.sender)
            .field("current_epoch", &self.current_epoch)
            .field("config_epoch", &self.config_epoch)
            .field("offset", &self.offset)
            .field("primary", &self.primary)
            .field("ip", &self.ip)
            .field("ports", &(self.port, self.plain_port, self.bus_port))
            .field("flags", &self.flags)
            .field("down", &self.down)
            .field("message", &self.message)
            .field("slots", &super::slots::SlotSet::from_bitmap(self.slots))
            .finish()
    }
}

/// The part of a packet that depends on its type.
#[derive(Clone, PartialEq, Debug)]
pub enum Body<'a> {
    /// PING, PONG or MEET.
    Ping {
        /// PING, PONG or MEET.
        kind: Kind,
        /// What the sender knows about some other nodes.
        gossip: Vec<Gossip<'a>>,
        /// The extensions, for example the sender's host name.
        extensions: Vec<Extension<'a>>,
    },
    /// FAIL.
    Fail {
        /// The failed node.
        node: NodeId,
    },
    /// PUBLISH or PUBLISHSHARD.
    Publish {
        /// Whether the message is for the shard only.
        sharded: bool,
        /// The channel.
        channel: &'a [u8],
        /// The message.
        message: &'a [u8],
    },
    /// AUTH_REQUEST.
    AuthRequest,
    /// AUTH_ACK.
    AuthAck,
    /// UPDATE.
    Update {
        /// The claim's config epoch.
        config_epoch: u64,
        /// The node that claims the slots.
        node: NodeId,
        /// The slots that it claims.
        slots: &'a Bitmap,
    },
    /// MFSTART.
    MfStart,
    /// MODULE: modules are not supported, the payload is skipped.
    Module,
    /// A type that Redis 7.0 does not have.
    Unknown {
        /// The type's number.
        number: u16,
    },
}

impl Body<'_> {
    /// The packet's type, if it is a known one.
    pub fn kind(&self) -> Option<Kind> {
        Some(match self {
            Body::Ping { kind, .. } => *kind,
            Body::Fail { .. } => Kind::Fail,
            Body::Publish { sharded: false, .. } => Kind::Publish,
            Body::Publish { sharded: true, .. } => Kind::PublishShard,
            Body::AuthRequest => Kind::AuthRequest,
            Body::AuthAck => Kind::AuthAck,
            Body::Update { .. } => Kind::Update,
            Body::MfStart => Kind::MfStart,
            Body::Module => Kind::Module,
            Body::Unknown { .. } => return None,
        })
    }
}

/// What the sender knows about another node.
#[derive(Clone, PartialEq, Debug)]
pub struct Gossip<'a> {
    /// The node's name.
    pub node: NodeId,
    /// When the sender's unanswered ping was sent, in Unix seconds; 0 if there is none.
    pub ping_sent: u32,
    /// When the node last answered the sender, in Unix seconds.
    pub pong_received: u32,
    /// The node's address.
    pub ip: &'a str,
    /// The node's port for clients.
    pub port: u16,
    /// The node's port of the bus.
    pub bus_port: u16,
    /// The node's plain-text port in a TLS cluster.
    pub plain_port: u16,
    /// The node's flags, as seen by the sender.
    pub flags: Flags,
}

/// An extension of a ping.
#[derive(Clone, PartialEq, Debug)]
pub enum Extension<'a> {
    /// The sender's host name.
    Hostname(&'a str),
    /// The sender's human-readable name (Redis 7.2).
    HumanName(&'a str),
    /// The name of the sender's shard (Redis 7.2).
    Shard(NodeId),
    /// A node that CLUSTER FORGET removed (Redis 7.2).
    Forgotten {
        /// The node's name.
        node: NodeId,
        /// For how many more seconds it must not be added again.
        ttl_s: u64,
    },
    /// Where clients that use IPv4 reach the sender (Valkey 8.1).
    ClientIpv4(&'a str),
    /// Where clients that use IPv6 reach the sender (Valkey 8.1).
    ClientIpv6(&'a str),
    /// The sender's port for clients that use plain text (Valkey 9).
    ClientPort(u16),
    /// The sender's port for clients that use TLS (Valkey 9).
    ClientTlsPort(u16),
    /// The sender's `cluster-replica-priority`, unless that is 0 (Valkey 9.2).
    ReplicaPriority(u32),
    /// A random number that the receiver's proofs must cover.
    Challenge(Token),
    /// Proofs that the sender knows passwords.
    Proofs(Vec<Token>),
    /// An unknown extension.
    Other {
        /// The extension's number.
        number: u16,
    },
}

impl Extension<'_> {
    /// The sender owns slots that it has offered to the receiver's shard, and will ask whether that has taken them.
    pub const AWAITS_OUTCOME: Extension<'static> = Extension::Other { number: 0x5200 };

    /// The sender has `group-shards yes`.
    pub(crate) const GROUP_SHARDS: Extension<'static> = Extension::Other { number: 0x5201 };
}

/// Whether a text is valid as an address in packets and in nodes.conf.
pub(super) fn is_address(text: &[u8]) -> bool {
    text.len() < ADDRESS && reprise_base::resp::is_node_address(text)
}

/// Whether a text is valid as a host name, as for cluster-announce-hostname.
pub(super) fn is_hostname(text: &[u8]) -> bool {
    text.len() < 256
        && text
            .iter()
            .all(|b| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'.' | b'_'))
}

#[cfg(test)]
mod tests;
