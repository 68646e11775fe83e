//! A node of the cluster, as known to this one: name, address, role, slots and last packets.

use super::ClientAddress;
use super::bus::MessageFlags;
use super::slots::SlotSet;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use rand_core::Rng;
use reprise_base::{ConnId, Now};

/// A node's name: 40 characters of `0-9a-z`, usually hexadecimal digits. Only CLUSTER RESET HARD changes it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId([u8; 40]);

impl NodeId {
    /// Bytes of a name, in text and on the wire.
    pub(crate) const LEN: usize = 40;

    /// The name in a packet whose sender does not say who it is.
    pub(crate) const ANONYMOUS: NodeId = NodeId([b'0'; 40]);

    /// Parses a name; `None` if it is invalid.
    pub fn parse(text: &[u8]) -> Option<NodeId> {
        let name: [u8; 40] = text.try_into().ok()?;
        // (Without an early exit the compiler checks many at once.)
        let is_valid = |all, b: &u8| all & (b.is_ascii_lowercase() | b.is_ascii_digit());
        name.iter().fold(true, is_valid).then_some(NodeId(name))
    }

    /// A new random name.
    pub(crate) fn draw(rng: &mut impl Rng) -> NodeId {
        let mut raw = [0u8; 20];
        rng.fill_bytes(&mut raw);
        let mut name = [0u8; 40];
        for (pair, byte) in name.as_chunks_mut::<2>().0.iter_mut().zip(raw) {
            pair[0] = b"0123456789abcdef"[usize::from(byte >> 4)];
            pair[1] = b"0123456789abcdef"[usize::from(byte & 15)];
        }
        NodeId(name)
    }

    /// The name as text.
    pub fn as_str(&self) -> &str {
        core::str::from_utf8(&self.0).unwrap_or_default()
    }

    /// The name as in packets.
    pub fn as_bytes(&self) -> &[u8; 40] {
        &self.0
    }
}

impl core::fmt::Display for NodeId {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(self.as_str())
    }
}

impl core::fmt::Debug for NodeId {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(&self.as_str()[..8])
    }
}

/// A node's role and condition, with the same bits as in packets.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Flags(pub u16);

impl Flags {
    /// A primary.
    pub const PRIMARY: Flags = Flags(1);
    /// A replica.
    pub const REPLICA: Flags = Flags(2);
    /// Suspected: it does not answer us.
    pub const PFAIL: Flags = Flags(4);
    /// Failed: a majority of the primaries agreed that it does not answer.
    pub const FAIL: Flags = Flags(8);
    /// This node itself.
    pub const MYSELF: Flags = Flags(16);
    /// The node has not answered yet, so its name is a placeholder.
    pub(crate) const HANDSHAKE: Flags = Flags(32);
    /// The node's address is unknown.
    pub const NOADDR: Flags = Flags(64);
    /// The first packet to it must be MEET.
    pub(crate) const MEET: Flags = Flags(128);
    /// Spare replicas may migrate to this primary.
    pub(crate) const MIGRATE_TO: Flags = Flags(256);
    /// A replica that takes part in no elections.
    pub const NOFAILOVER: Flags = Flags(512);

    /// The flags that are shown, with their names, in Redis's order.
    const NAMES: [(Flags, &'static str); 8] = [
        (Flags::MYSELF, "myself"),
        (Flags::PRIMARY, "master"),
        (Flags::REPLICA, "slave"),
        (Flags::PFAIL, "fail?"),
        (Flags::FAIL, "fail"),
        (Flags::HANDSHAKE, "handshake"),
        (Flags::NOADDR, "noaddr"),
        (Flags::NOFAILOVER, "nofailover"),
    ];

    /// Whether any of `other`'s bits is set.
    pub fn any(self, other: Flags) -> bool {
        self.0 & other.0 != 0
    }

    /// The union of both.
    pub const fn with(self, other: Flags) -> Flags {
        Flags(self.0 | other.0)
    }

    /// The bits that are set in both.
    pub const fn only(self, other: Flags) -> Flags {
        Flags(self.0 & other.0)
    }

    /// Only the role. A damaged packet may name both: then none, until the node's next packet tells.
    pub(super) fn role(self) -> Flags {
        let both = Flags::PRIMARY.with(Flags::REPLICA);
        match self.only(both) {
            role if role == both => Flags::default(),
            role => role,
        }
    }

    /// Sets `other`'s bits.
    pub fn set(&mut self, other: Flags) {
        self.0 |= other.0;
    }

    /// Clears `other`'s bits.
    pub fn clear(&mut self, other: Flags) {
        self.0 &= !other.0;
    }

    /// Appends the names, separated by commas, as in CLUSTER NODES.
    pub fn write(self, text: &mut String) {
        let start = text.len();
        for (flag, name) in Flags::NAMES {
            if self.any(flag) {
                if text.len() > start {
                    text.push(',');
                }
                text.push_str(name);
            }
        }
        if text.len() == start {
            text.push_str("noflags");
        }
    }

    /// Parses such a text; `None` if a name is unknown.
    pub fn parse(text: &str) -> Option<Flags> {
        let mut flags = Flags::default();
        for word in text.split(',') {
            if word.eq_ignore_ascii_case("noflags") {
                continue;
            }
            let (flag, _) = Flags::NAMES
                .iter()
                .find(|(_, name)| name.eq_ignore_ascii_case(word))?;
            flags.set(*flag);
        }
        Some(flags)
    }
}

/// A moment on both clocks, in milliseconds. Decisions use the monotonic one; the wall clock is for display and for
/// packets.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Stamp {
    /// Milliseconds of the monotonic clock.
    pub mono: u64,
    /// Milliseconds since the Unix epoch.
    pub wall: u64,
}

impl From<Now> for Stamp {
    fn from(now: Now) -> Stamp {
        Stamp {
            mono: now.mono_ms(),
            wall: now.unix_ms(),
        }
    }
}

/// Identifies a node inside the engine. Keys are never reused, so an outdated one finds nothing.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct NodeKey(pub(super) core::num::NonZeroU32);

/// This node's last vote for a replica of a primary.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Vote {
    /// When, in monotonic milliseconds.
    pub at: u64,
    /// The replica that got it.
    pub candidate: NodeKey,
}

/// A known node. Times are monotonic milliseconds unless they are a [`Stamp`].
#[derive(Clone, Debug)]
pub struct Node {
    /// The node's name; a placeholder during the handshake.
    pub id: NodeId,
    /// The node's role and condition.
    pub flags: Flags,
    /// The node's config epoch; a replica repeats its primary's.
    pub config_epoch: u64,
    /// The slots that it owns, as far as we know. Changed only by `nodes::Nodes::assign`.
    pub slots: SlotSet,
    /// A replica's primary, if we know that node.
    pub primary: Option<NodeKey>,
    /// The primary that it replicated just before it became a primary itself: it has that one's data.
    pub former_primary: Option<NodeKey>,
    /// Since when this primary's packets have looked as if they were from before its promotion.
    pub late_since: Option<u64>,
    /// A primary's replicas, in the order in which we learned of them.
    pub replicas: Vec<NodeKey>,
    /// When this entry was created.
    pub created: u64,
    /// The last ping, if it is unanswered.
    pub ping_sent: Option<Stamp>,
    /// The last answer to one of our pings.
    pub pong_received: Option<Stamp>,
    /// When the last answered ping was sent: at that time the link worked both ways.
    pub lease: Option<u64>,
    /// The last packet of any kind.
    pub data_received: Option<u64>,
    /// When the node was marked FAIL.
    pub fail_time: u64,
    /// Our last vote for one of this primary's replicas.
    pub voted: Option<Vote>,
    /// Since when this primary has had no working replica.
    pub orphaned_since: Option<u64>,
    /// The node's replication offset, as last announced.
    pub repl_offset: u64,
    /// Among replicas with equal offsets, the one with the lowest stands first.
    pub(crate) replica_priority: u32,
    /// The node's address; empty if unknown.
    pub ip: String,
    /// The node's announced host name; empty if it has none.
    pub hostname: String,
    /// The node's human-readable name for logs; empty if it has none.
    pub human_name: String,
    /// Where clients reach it, if that is elsewhere.
    pub for_clients: ClientAddress,
    /// The name of its shard, if known.
    pub shard: Option<NodeId>,
    /// The node's port for clients (TLS in a TLS cluster).
    pub port: u16,
    /// The node's plain-text port, in a TLS cluster.
    pub plain_port: u16,
    /// The node's port of the bus.
    pub bus_port: u16,
    /// The connection that we opened to it.
    pub link: Option<ConnId>,
    /// The connection that it opened to us.
    pub inbound: Option<ConnId>,
    /// Which nodes report that it fails, and when each last did.
    pub reports: BTreeMap<NodeKey, u64>,
    /// Since when we have waited for it to connect to us after our MEET: it may not know us.
    pub unmet_since: Option<u64>,
    /// An operator has named its address in CLUSTER MEET.
    pub is_invited: bool,
    /// The flags of its last packet; `None` before the first.
    pub says: Option<MessageFlags>,
}

impl Node {
    /// A node of which only the name is known.
    pub fn new(id: NodeId, flags: Flags, now: Now) -> Node {
        Node {
            id,
            flags,
            config_epoch: 0,
            slots: SlotSet::new(),
            primary: None,
            former_primary: None,
            late_since: None,
            replicas: Vec::new(),
            created: now.mono_ms(),
            ping_sent: None,
            pong_received: None,
            lease: None,
            data_received: None,
            fail_time: 0,
            voted: None,
            orphaned_since: None,
            repl_offset: 0,
            replica_priority: 0,
            ip: String::new(),
            hostname: String::new(),
            human_name: String::new(),
            for_clients: ClientAddress::default(),
            shard: None,
            port: 0,
            plain_port: 0,
            bus_port: 0,
            link: None,
            inbound: None,
            reports: BTreeMap::new(),
            unmet_since: None,
            is_invited: false,
            says: None,
        }
    }

    /// Whether the node's last packet had one of these flags.
    pub fn has_said(&self, flags: MessageFlags) -> bool {
        self.says.is_some_and(|says| says.any(flags))
    }

    /// The node's name in logs.
    pub(crate) fn shown(&self) -> String {
        if self.human_name.is_empty() {
            alloc::format!("{}", self.id)
        } else {
            alloc::format!("{} ({})", self.id, self.human_name)
        }
    }

    /// Whether the node is (or claims to be) a primary.
    pub fn is_primary(&self) -> bool {
        self.flags.any(Flags::PRIMARY)
    }

    /// Whether the node is a replica.
    pub fn is_replica(&self) -> bool {
        self.flags.any(Flags::REPLICA)
    }

    /// Whether the node's name is still a placeholder.
    pub fn in_handshake(&self) -> bool {
        self.flags.any(Flags::HANDSHAKE)
    }

    /// Whether a majority agreed that it failed.
    pub fn failed(&self) -> bool {
        self.flags.any(Flags::FAIL)
    }

    /// Whether we suspect that it failed.
    pub fn suspected(&self) -> bool {
        self.flags.any(Flags::PFAIL)
    }

    /// Whether the node can vote and counts for the quorum: a primary with at least one slot.
    pub fn votes(&self) -> bool {
        self.is_primary() && !self.slots.is_empty()
    }

    /// Whether the node's address is known.
    pub fn has_address(&self) -> bool {
        !self.flags.any(Flags::NOADDR) && !self.ip.is_empty() && self.bus_port != 0
    }

    /// Removes its address.
    pub(crate) fn lose_address(&mut self) {
        self.flags.set(Flags::NOADDR);
        self.ip.clear();
        self.port = 0;
        self.plain_port = 0;
        self.bus_port = 0;
    }

    /// The port shown to a client that uses plain text, or not.
    pub(crate) fn client_port(&self, plain: bool) -> u16 {
        if plain && self.plain_port != 0 {
            self.plain_port
        } else {
            self.port
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_round_trip() {
        for bits in 0..1024u16 {
            let shown = Flags(bits).only(Flags(0x27f & !128 & !256));
            let mut text = String::new();
            shown.write(&mut text);
            assert_eq!(Flags::parse(&text), Some(shown), "{text}");
        }
        assert_eq!(Flags::parse("myself,slave,sleeping"), None);
    }

    #[test]
    fn node_names_have_forty_lower_case_characters() {
        assert!(NodeId::parse(b"07c37dfeb235213a872192d90877d0cd55635b91").is_some());
        assert!(NodeId::parse(b"07C37dfeb235213a872192d90877d0cd55635b91").is_none());
        assert!(NodeId::parse(b"07c37dfeb235213a872192d90877d0cd55635b9").is_none());
    }
}
