//! The cursors of CLUSTERSCAN.
//!
//! ```text
//! cursor := fingerprint ['.' fingerprint] '-{' hash tag '}-' position        the hash tag stands for the slot
//! ```
//!
//! The position is one in the order of hashes, as in SCAN. The first fingerprint names that order and the shard: where it
//! does not fit, after a failover for example, the slot begins anew.
//!
//! A slot that moves key by key is read at its source, and then at its target, which by then has all keys that the source
//! lacked. Meanwhile the second fingerprint is the source's, and the source answers with `ASK`.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::cluster::{Cluster, slot_of};
use crate::store::{Hasher, POSITION_ZEROS, SLOT_SHIFT};
use crate::value::slot::hash_tag;

/// Names an order of hashes in a shard.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Fingerprint(u32);

impl Fingerprint {
    /// This node's fingerprint. With `hash-seed`, the order alone does not tell a slot's source from its target.
    pub(super) fn of(cluster: &Cluster, hasher: &Hasher) -> Fingerprint {
        let nodes = cluster.nodes();
        let primary = (nodes.primary_of(nodes.my_key())).and_then(|key| nodes.get(key));
        let shard = primary.unwrap_or(nodes.me()).id;
        Fingerprint(hasher.hash(shard.as_bytes()) as u32)
    }

    fn parse(text: &str) -> Option<Fingerprint> {
        u32::from_str_radix(text, 16).ok().map(Fingerprint)
    }
}

/// Where a scan of the cluster goes on.
pub(super) struct ScanCursor {
    /// A position in the table of keys, which begins with the slot.
    pub position: u64,
    /// The source of the slot, if the slot has been read there.
    pub read_at: Option<Fingerprint>,
}

impl ScanCursor {
    /// The beginning of a slot.
    pub(super) fn start_of(slot: u16) -> ScanCursor {
        ScanCursor {
            position: u64::from(slot) << SLOT_SHIFT,
            read_at: None,
        }
    }

    /// Reads a cursor at the node with the fingerprint `mine`.
    pub(super) fn parse(text: &[u8], mine: Fingerprint) -> Option<ScanCursor> {
        let parts: Vec<&[u8]> = text.split(|&byte| byte == b'-').collect();
        let [prints, tag, position] = parts[..] else {
            return None;
        };
        let digits = position.iter().all(u8::is_ascii_digit);
        let position = core::str::from_utf8(position).ok().filter(|_| digits)?;
        let inside = position.parse::<u64>().ok()? << POSITION_ZEROS;
        let mut prints =
            (core::str::from_utf8(prints).unwrap_or("").split('.')).map(Fingerprint::parse);
        let fits = prints.next().flatten() == Some(mine) && inside < 1 << SLOT_SHIFT;
        let start = ScanCursor::start_of(slot_of(tag)).position;
        Some(ScanCursor {
            position: if fits { start | inside } else { start },
            read_at: prints.next().flatten(),
        })
    }

    pub(super) fn slot(&self) -> u16 {
        (self.position >> SLOT_SHIFT) as u16
    }

    /// The cursor as the node with the fingerprint `mine` replies it.
    pub(super) fn text(&self, mine: Fingerprint) -> String {
        let inside = (self.position % (1 << SLOT_SHIFT)) >> POSITION_ZEROS;
        let print = if inside == 0 { 0 } else { mine.0 };
        let source = (self.read_at).map_or_else(String::new, |source| format!(".{:x}", source.0));
        format!("{print:x}{source}-{{{}}}-{inside}", hash_tag(self.slot()))
    }
}

/// Whether this cursor says that its slot has been read at this node, as the source of a move.
pub(super) fn is_for_target(text: &[u8], cluster: &Cluster, hasher: &Hasher) -> bool {
    let mine = Fingerprint::of(cluster, hasher);
    ScanCursor::parse(text, mine).is_some_and(|cursor| cursor.read_at == Some(mine))
}
