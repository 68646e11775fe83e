//! Reads the packets that nodes send on the cluster bus, without the engine's decoder.

use crate::network::EndRef;
use std::collections::{BTreeMap, BTreeSet};

/// The types of packets, by their numbers.
const NAMES: [&str; 11] = [
    "PING",
    "PONG",
    "MEET",
    "FAIL",
    "PUBLISH",
    "VOTE-REQUEST",
    "VOTE",
    "UPDATE",
    "MFSTART",
    "MODULE",
    "PUBLISHSHARD",
];
/// The type of an answer to a ping.
#[cfg(test)]
pub(crate) const PONG: u16 = 1;
/// The type of a request to join.
const MEET: u16 = 2;
/// The type of the news that a node has failed.
pub(crate) const FAIL: u16 = 3;
/// The type of a request for votes.
pub(crate) const REQUEST: u16 = 5;
/// The type of a vote.
pub(crate) const VOTE: u16 = 6;

/// What checkers and stories need to know of a packet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Packet {
    /// The packet's type.
    pub kind: u16,
    /// The sender's current epoch.
    pub current_epoch: u64,
    /// The config epoch of the sender, or of its primary.
    pub config_epoch: u64,
    /// The sender is a primary.
    pub from_primary: bool,
    /// A request or a vote that binds nobody.
    pub is_trial: bool,
    /// A request for votes by an operator's order.
    pub is_forced: bool,
    /// The name of the node that has failed, in a packet of that type.
    pub failed: Option<String>,
    /// One bit for each slot that a request for votes claims; empty in other packets.
    pub slots: Vec<u8>,
}

impl Packet {
    /// The name of its type.
    pub(crate) fn name(&self) -> &'static str {
        NAMES.get(usize::from(self.kind)).unwrap_or(&"UNKNOWN")
    }

    /// Whether it is a request for votes that claims this slot.
    pub(crate) fn claims(&self, slot: u16) -> bool {
        (self.slots.get(usize::from(slot / 8))).is_some_and(|byte| byte >> (slot % 8) & 1 == 1)
    }
}

/// Puts packets together from the pieces in which they are sent.
#[derive(Debug, Default)]
pub(crate) struct Reader {
    /// For each end that is in the middle of a packet: what it has sent of it.
    partial: BTreeMap<EndRef, Vec<u8>>,
    /// The ends that have sent something else. A piece of that may look like the beginning of a packet.
    others: BTreeSet<EndRef>,
}

impl Reader {
    /// Passes on the packets that these bytes complete. Returns false if they are no bytes of the bus.
    pub(crate) fn read(&mut self, end: EndRef, bytes: &[u8], mut each: impl FnMut(Packet)) -> bool {
        if self.others.contains(&end) {
            return false;
        }
        let mut earlier = self.partial.remove(&end);
        let mut rest = match &mut earlier {
            Some(earlier) => {
                earlier.extend_from_slice(bytes);
                &earlier[..]
            }
            None => bytes,
        };
        if !SIGNATURE.starts_with(&rest[..rest.len().min(SIGNATURE.len())]) {
            self.others.insert(end);
            return false;
        }
        while let Some(length) = field(rest, LENGTH).map(u32::from_be_bytes)
            && let Some((packet, after)) = rest.split_at_checked(length.max(8) as usize)
        {
            parse(packet).into_iter().for_each(&mut each);
            rest = after;
        }
        if !rest.is_empty() {
            self.partial.insert(end, rest.to_vec());
        }
        true
    }
}

const SIGNATURE: &[u8] = b"RCmb";
/// Offsets in the header (`clusterMsg`).
const LENGTH: usize = 4;
const VERSION: usize = 8;
const PORT: usize = 10;
const TYPE: usize = 12;
const CURRENT_EPOCH: usize = 16;
const CONFIG_EPOCH: usize = 24;
const SENDER: usize = 40;
const SLOTS: std::ops::Range<usize> = 80..2128;
const BUS_PORT: usize = 2248;
const FLAGS: usize = 2250;
const MESSAGE_FLAGS: usize = 2253;
const OWN_FLAGS: usize = 2255;
const BODY: usize = 2256;
/// A bit of each of the three kinds of flags.
const PRIMARY: u16 = 1;
const FORCED: u8 = 2;
const TRIAL: u8 = 8;

/// `None` for a light header, which has no epochs.
fn parse(bytes: &[u8]) -> Option<Packet> {
    let kind = u16::from_be_bytes(field(bytes, TYPE)?);
    let name = bytes.get(BODY..BODY + 40).filter(|_| kind == FAIL);
    Some(Packet {
        kind,
        current_epoch: u64::from_be_bytes(field(bytes, CURRENT_EPOCH)?),
        config_epoch: u64::from_be_bytes(field(bytes, CONFIG_EPOCH)?),
        from_primary: u16::from_be_bytes(field(bytes, FLAGS)?) & PRIMARY != 0,
        is_trial: bytes.get(OWN_FLAGS)? & TRIAL != 0,
        is_forced: bytes.get(MESSAGE_FLAGS)? & FORCED != 0,
        failed: name.map(|name| String::from_utf8_lossy(name).into_owned()),
        slots: bytes
            .get(SLOTS)
            .filter(|_| kind == REQUEST)
            .unwrap_or_default()
            .to_vec(),
    })
}

/// The MEET of a new, empty node that knows no password.
pub(crate) fn meet(port: u16, bus_port: u16) -> Vec<u8> {
    let mut bytes = vec![0; BODY];
    let mut put =
        |offset: usize, field: &[u8]| bytes[offset..][..field.len()].copy_from_slice(field);
    put(0, SIGNATURE);
    put(LENGTH, &(BODY as u32).to_be_bytes());
    put(VERSION, &1_u16.to_be_bytes());
    put(PORT, &port.to_be_bytes());
    put(TYPE, &MEET.to_be_bytes());
    put(SENDER, &[b'f'; 40]);
    put(BUS_PORT, &bus_port.to_be_bytes());
    put(FLAGS, &PRIMARY.to_be_bytes());
    bytes
}

fn field<const N: usize>(bytes: &[u8], offset: usize) -> Option<[u8; N]> {
    bytes.get(offset..)?.first_chunk().copied()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::ConnRef;

    fn encode(kind: u16, epoch: u64, body: &[u8]) -> Vec<u8> {
        let mut bytes = [&[0; BODY], body].concat();
        let length = bytes.len() as u32;
        bytes[..4].copy_from_slice(SIGNATURE);
        bytes[LENGTH..][..4].copy_from_slice(&length.to_be_bytes());
        bytes[TYPE..][..2].copy_from_slice(&kind.to_be_bytes());
        bytes[CURRENT_EPOCH..][..8].copy_from_slice(&epoch.to_be_bytes());
        bytes
    }

    #[test]
    fn packets_are_read_from_pieces_of_any_size() {
        let bytes = [encode(VOTE, 5, b""), encode(FAIL, 6, &[b'a'; 40])].concat();
        let conn = ConnRef::for_test(0);
        let end = EndRef { conn, side: 0 };
        for size in [1, 3, 2000, bytes.len()] {
            let (mut reader, mut read) = (Reader::default(), Vec::new());
            for piece in bytes.chunks(size) {
                assert!(reader.read(end, piece, |p| read.push((
                    p.name(),
                    p.current_epoch,
                    p.failed
                ))));
            }
            assert_eq!(read, [("VOTE", 5, None), ("FAIL", 6, Some("a".repeat(40)))]);
        }
    }

    #[test]
    fn no_piece_of_a_replication_stream_is_taken_for_a_packet() {
        let conn = ConnRef::for_test(0);
        let (mut reader, end) = (Reader::default(), EndRef { conn, side: 1 });
        for piece in b"*1\r\n$8\r\nREPLCONF\r\n".chunks(1) {
            assert!(!reader.read(end, piece, |_| panic!("no packet")));
        }
    }
}
