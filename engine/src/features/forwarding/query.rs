//! A [query](reprise_keyspace::module::query) of a module goes to all shards, whatever `cluster-forward` says.
//!
//! ```text
//! request   the client's words, slots, those of them to answer also while importing, digests of keys to leave out, _PART
//! reply     an array of three: the [`Coverage`], the module's part, the digests of its keys in open slots
//! coverage  an array: config epoch, version of definitions, settled slots, importing slots, then each migrating slot and its target's name
//! digests   a string: the digests in order; in a reply they are followed by their number, 8 bytes, little-endian
//! ```
//!
//! The shards answer at different moments, and yet each key counts exactly once. A round asks one node for each slot, and
//! the next round only for the slots that are left, such as one that has changed hands meanwhile.
//!
//! If two shards have different [definitions](reprise_keyspace::module::definitions), all are asked again. So a shard's error,
//! such as `Index not found`, counts only when all have answered.
//!
//! `MIGRATE` takes keys only from the source of an open slot to its target. So the source is asked first, and then the
//! target for all keys but those that have counted. Then the source is asked once more: the same config epoch shows that the
//! slot has not gone away and come back, with keys that neither had when it was asked.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::ToString;
use alloc::vec::Vec;
use bytes::Bytes;
use reprise_keyspace::module::definitions::Version;
use reprise_keyspace::module::query::KeyDigest;

use super::plan;
use super::state::{Gathering, OpenSlot, Part, State, Target};
use crate::cluster::Cluster;
use crate::cluster::node::NodeId;
use crate::resp::{Output, RawReply, write_command};
use crate::value::slot_set::SlotSet;

/// The last word of a query that asks for one shard's part.
const PART: &[u8] = b"_PART";

/// What a node is asked for.
pub(crate) struct Assignment<'a> {
    pub slots: SlotSet,
    /// The slots whose source has answered.
    pub importable: SlotSet,
    /// The keys that have counted, in order.
    pub counted: &'a [KeyDigest],
}

impl<'a> Assignment<'a> {
    /// The client's words and the assignment, if this is a request for a part.
    pub(crate) fn split(args: &'a [&'a [u8]]) -> Option<(&'a [&'a [u8]], Assignment<'a>)> {
        let [words @ .., slots, importable, counted, PART] = args else {
            return None;
        };
        let assignment = Assignment {
            slots: SlotSet::parse(slots)?,
            importable: SlotSet::parse(importable)?,
            counted: counted.as_chunks().0,
        };
        Some((words, assignment))
    }

    fn request(&self, words: &[&[u8]], node: NodeId) -> Part {
        let (slots, importable) = (self.slots.text(), self.importable.text());
        let counted = self.counted.as_flattened();
        let own = [slots.as_bytes(), importable.as_bytes(), counted, PART];
        plan::part(Target::Shard(node), &[words, &own].concat())
    }
}

/// The slots for which a node answers.
#[derive(Default)]
pub(crate) struct Coverage {
    pub epoch: u64,
    pub version: Version,
    /// The slots of which the node has all keys.
    pub settled: SlotSet,
    pub importing: SlotSet,
    /// Each with its target.
    pub migrating: Vec<(u16, NodeId)>,
}

impl Coverage {
    /// The slots of which the node may have only some keys.
    pub(crate) fn open(&self) -> SlotSet {
        let mut open = self.importing.clone();
        open.extend(self.migrating.iter().map(|(slot, _)| *slot));
        open
    }

    /// Writes what precedes the module's part.
    pub(crate) fn begin_reply(&self, out: &mut Output) {
        out.array(3);
        out.array(4 + 2 * self.migrating.len());
        out.int(self.epoch as i64);
        out.bulk(self.version.to_string().as_bytes());
        out.bulk(self.settled.text().as_bytes());
        out.bulk(self.importing.text().as_bytes());
        for (slot, target) in &self.migrating {
            out.int((*slot).into());
            out.bulk(target.as_bytes());
        }
    }

    fn parse(head: RawReply<'_>) -> Option<Coverage> {
        let [epoch, version, settled, importing, migrating @ ..] = &head.elements()[..] else {
            return None;
        };
        let pair = |[slot, target]: &[RawReply<'_>; 2]| {
            let slot = slot.integer()?.try_into().ok()?;
            Some((slot, NodeId::parse(target.bulk()?)?))
        };
        let migrating = migrating.as_chunks().0.iter().map(pair);
        Some(Coverage {
            epoch: epoch.integer()? as u64,
            version: Version::parse(version.bulk()?)?,
            settled: SlotSet::parse(settled.bulk()?)?,
            importing: SlotSet::parse(importing.bulk()?)?,
            migrating: migrating.collect::<Option<_>>()?,
        })
    }
}

/// Writes what follows the module's part.
pub(crate) fn end_reply(out: &mut Output, counted: &[KeyDigest]) {
    let number = (counted.len() as u64).to_le_bytes();
    out.bulk(&[counted.as_flattened(), &number].concat());
}

/// A node's reply. It is read from both ends, since the part between them may be long.
fn split_reply(reply: &[u8]) -> Option<(Coverage, &[u8], &[KeyDigest])> {
    let body = reply.strip_prefix(b"*3\r\n")?;
    let head = RawReply::all_in(body).next()?;
    let rest = body[head.0.len()..].strip_suffix(b"\r\n")?;
    let (rest, number) = rest.split_last_chunk()?;
    let number = usize::try_from(u64::from_le_bytes(*number)).ok()?;
    let bytes = number.checked_mul(size_of::<KeyDigest>())?;
    let (rest, counted) = rest.split_at(rest.len().checked_sub(bytes)?);
    let part = rest.strip_suffix(format!("${}\r\n", bytes + 8).as_bytes())?;
    Some((Coverage::parse(head)?, part, counted.as_chunks().0))
}

/// All slots that have an owner.
pub(crate) fn served_slots(cluster: &Cluster) -> SlotSet {
    let mut slots = SlotSet::new();
    let shards = cluster.nodes().by_name().filter(|node| node.votes());
    shards.for_each(|node| slots.unite(&node.slots));
    slots
}

/// What a round has come to.
pub(super) enum Progress {
    /// All keys have counted.
    Complete,
    /// The nodes have answered for all that they were asked, but slots are open.
    Open,
    /// Some have not.
    Refused,
    /// The nodes have different definitions.
    Disagreed,
    /// The reply for the client.
    Error(Bytes),
}

impl Gathering {
    pub(super) fn new(args: &[&[u8]], slots: SlotSet) -> Gathering {
        let mut request = Vec::new();
        write_command(&mut request, args);
        Gathering {
            request,
            left: slots.clone(),
            slots,
            skips_failed: false,
            version: None,
            open: BTreeMap::new(),
            counted: Vec::new(),
            parts: Vec::new(),
            error: None,
        }
    }

    pub(super) fn words(&self) -> Vec<&[u8]> {
        let words = RawReply(&self.request).elements().into_iter();
        words.filter_map(RawReply::bulk).collect()
    }

    /// The requests of the next round.
    pub(super) fn requests(&self, cluster: &Cluster) -> Vec<Part> {
        let blank = || Assignment {
            slots: SlotSet::new(),
            importable: SlotSet::new(),
            counted: &self.counted,
        };
        let (mut by_node, mut of_owners) = (BTreeMap::new(), self.left.clone());
        for (&slot, open) in &self.open {
            of_owners.remove(slot);
            let assignment = by_node.entry(open.next_node()).or_insert_with(blank);
            assignment.slots.insert(slot);
            if !open.has_target_answered {
                assignment.importable.insert(slot);
            }
        }
        let shards = cluster.nodes().by_name().filter(|node| node.votes());
        for node in shards.filter(|node| node.slots.overlaps(&of_owners)) {
            let mut slots = node.slots.clone();
            slots.intersect(&of_owners);
            let assignment = by_node.entry(node.id).or_insert_with(blank);
            assignment.slots.unite(&slots);
        }
        let words = self.words();
        (by_node.iter())
            .map(|(node, assignment)| assignment.request(&words, *node))
            .collect()
    }

    /// Takes the replies of a round that is over.
    pub(super) fn end_round(&mut self, cluster: &Cluster, states: Vec<State>) -> Progress {
        if !self.agrees_with(&states) {
            let (slots, skips_failed) = (self.slots.clone(), self.skips_failed);
            *self = Gathering::new(&self.words(), slots);
            self.skips_failed = skips_failed;
            return Progress::Disagreed;
        }
        let before = core::mem::take(&mut self.open);
        for state in states {
            if let (Target::Shard(node), Some(reply)) = (state.part.target, state.reply)
                && let Err(error) = self.add(node, reply, &before)
            {
                return Progress::Error(error);
            }
        }
        if self.skips_failed {
            // This query needs no keys, so the owner of an open slot is enough.
            let failed = cluster.nodes().by_name().filter(|node| node.failed());
            failed.for_each(|node| self.left.subtract(&node.slots));
            (core::mem::take(&mut self.open).keys()).for_each(|slot| _ = self.left.remove(*slot));
        }
        // (It finds the runs that are in order.)
        self.counted.sort();
        match usize::from(self.left.len()) {
            0 => (self.error.take()).map_or(Progress::Complete, Progress::Error),
            left if left == self.open.len() => Progress::Open,
            _ => Progress::Refused,
        }
    }

    /// Whether all nodes that have answered for any slot have the same definitions.
    fn agrees_with(&mut self, states: &[State]) -> bool {
        let replies = states
            .iter()
            .filter_map(|state| split_reply(state.reply.as_ref()?));
        (replies.map(|(coverage, ..)| coverage))
            .filter(|it| !it.settled.is_empty() || !it.open().is_empty())
            .all(|it| *self.version.get_or_insert(it.version) == it.version)
    }

    /// `before` has the slots that were open when the node was asked.
    fn add(
        &mut self,
        node: NodeId,
        reply: Bytes,
        before: &BTreeMap<u16, OpenSlot>,
    ) -> Result<(), Bytes> {
        if RawReply(&reply).error().is_some() {
            return Err(reply);
        }
        let (coverage, part, counted) = split_reply(&reply).ok_or_else(plan::invalid_reply)?;
        if coverage.settled.is_empty() && coverage.open().is_empty() {
            return Ok(());
        }
        let part = reply.slice_ref(part);
        if RawReply(&part).error().is_some() {
            self.error.get_or_insert(part);
        } else {
            self.parts.push(part);
        }
        self.counted.extend(counted);
        self.left.subtract(&coverage.settled);
        for slot in coverage.importing.iter() {
            let mut open = *before.get(&slot).ok_or_else(plan::invalid_reply)?;
            open.has_target_answered = true;
            self.open.insert(slot, open);
        }
        for (slot, target) in coverage.migrating {
            let open = |has_target_answered| OpenSlot {
                source: node,
                epoch: coverage.epoch,
                target,
                has_target_answered,
            };
            if before.get(&slot) == Some(&open(true)) {
                self.left.remove(slot);
            } else {
                self.open.insert(slot, open(false));
            }
        }
        Ok(())
    }
}
