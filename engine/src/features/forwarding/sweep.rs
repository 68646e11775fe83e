//! `KEYS`, `DBSIZE`, `FLUSHALL` and `FLUSHDB` go to all shards, and reach each key also while slots move.
//!
//! A node is asked for its [`Holdings`] just before and just after the command, on the same connection. A slot is finished if
//! the node has had it both times. For each slot that is left, its owner is asked until it has the slot, and then gets the
//! command again.
//!
//! `MIGRATE` takes keys only from the source of an open slot to its target. So the source executes the command first, and
//! then the target. Then the source is asked once more: the same config epoch shows that the slot has not gone elsewhere
//! meanwhile, and the same number of keys that `DBSIZE` has counted none twice.
//!
//! ```text
//! request   CLUSTER PEER HOLDINGS slots importable
//! reply     an array: config epoch, settled slots, their keys, then for each open slot: the slot, its keys, its target or ""
//! ```
//!
//! Redis, Valkey and release 0.1.0 do not know that request. Beside them, each shard executes the command once.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::vec::Vec;
use bytes::Bytes;

use super::plan;
use super::state::sweep::{OpenSlot, Sweep};
use super::state::{Merge, Part, State, Target};
use crate::cluster::node::NodeId;
use crate::cluster::{Cluster, SLOTS, slot_of};
use crate::resp::{Output, RawReply, write_command};
use crate::value::slot_set::SlotSet;

/// What a node has of the slots that it was asked about.
#[derive(Default)]
pub(crate) struct Holdings {
    pub epoch: u64,
    /// The slots of which the node has all keys.
    pub settled: SlotSet,
    /// The number of keys.
    pub keys: u64,
    /// For each slot that it shares: the number of its keys here, and the target if this node is the source.
    pub shared: BTreeMap<u16, (u64, Option<NodeId>)>,
}

impl Holdings {
    pub(crate) fn write(&self, out: &mut Output) {
        out.array(3 + 3 * self.shared.len());
        out.int(self.epoch as i64);
        out.bulk(self.settled.text().as_bytes());
        out.int(self.keys as i64);
        for (slot, (keys, target)) in &self.shared {
            out.int((*slot).into());
            out.int(*keys as i64);
            out.bulk(target.as_ref().map_or(&[], |id| id.as_bytes()));
        }
    }

    fn parse(reply: &[u8]) -> Option<Holdings> {
        let [epoch, settled, keys, shared @ ..] = &RawReply(reply).array()?[..] else {
            return None;
        };
        let count = |keys: &RawReply<'_>| u64::try_from(keys.integer()?).ok();
        let share = |[slot, keys, target]: &[RawReply<'_>; 3]| {
            let slot = u16::try_from(slot.integer()?).ok().filter(|it| *it < SLOTS);
            Some((slot?, (count(keys)?, NodeId::parse(target.bulk()?))))
        };
        Some(Holdings {
            epoch: epoch.integer()? as u64,
            settled: SlotSet::parse(settled.bulk()?)?,
            keys: count(keys)?,
            shared: (shared.as_chunks().0.iter().map(share)).collect::<Option<_>>()?,
        })
    }

    /// Keeps what the node still has `later`.
    fn retain(&mut self, later: &Holdings) {
        self.settled.intersect(&later.settled);
        (self.shared).retain(|slot, it| later.shared.get(slot).is_some_and(|now| now.1 == it.1));
    }
}

/// What a round has come to.
pub(super) enum Progress {
    /// The reply for the client.
    Reply(Bytes),
    /// Another round is needed.
    Incomplete,
    /// A node cannot tell its holdings. The request goes on with these parts, one for each shard.
    Plain(Vec<State>),
}

impl Sweep {
    /// A command that is to reach the keys of these slots.
    pub(super) fn new(args: &[&[u8]], merge: Merge, slots: SlotSet, cluster: &Cluster) -> Sweep {
        let mut command = Vec::new();
        write_command(&mut command, args);
        Sweep {
            command: command.into(),
            merge,
            left: slots,
            open: BTreeMap::new(),
            ready: shards(cluster).collect(),
            has_run: false,
            count: 0,
            names: Vec::new(),
        }
    }

    fn command_for(&self, node: NodeId) -> Part {
        Part {
            commands: self.command.clone(),
            ..plan::part(Target::Shard(node), &[])
        }
    }

    /// The requests of the next round: for each node, a question, or the command between two questions.
    pub(super) fn requests(&self, cluster: &Cluster) -> Vec<Part> {
        let mut by_node: BTreeMap<NodeId, (SlotSet, SlotSet)> = BTreeMap::new();
        let mut of_owners = self.left.clone();
        for (&slot, open) in &self.open {
            of_owners.remove(slot);
            let (slots, importable) = by_node.entry(open.next_node()).or_default();
            slots.insert(slot);
            if open.at_target.is_none() {
                importable.insert(slot);
            }
        }
        let owners = cluster.nodes().by_name().filter(|node| node.votes());
        for node in owners.filter(|node| node.slots.overlaps(&of_owners)) {
            let mut slots = node.slots.clone();
            slots.intersect(&of_owners);
            by_node.entry(node.id).or_default().0.unite(&slots);
        }
        let mut parts = Vec::new();
        for (node, (slots, importable)) in by_node {
            let (first, second) = (slots.text(), importable.text());
            let words = ["CLUSTER", "PEER", "HOLDINGS", &first, &second].map(str::as_bytes);
            let question = plan::part(Target::Shard(node), &words);
            if self.ready.contains(&node) || !importable.is_empty() {
                parts.extend([question.clone(), self.command_for(node)]);
            }
            parts.push(question);
        }
        parts
    }

    /// Takes the replies of a round that is over.
    pub(super) fn end_round(&mut self, cluster: &Cluster, states: &[State]) -> Progress {
        let by_node = || states.chunk_by(|a, b| a.part.target == b.part.target);
        let replies = || by_node().filter_map(|of_node| of_node.get(1)?.reply.as_ref());
        self.has_run |= replies().any(|reply| RawReply(reply).error().is_none());
        if let Some(error) = replies().find(|reply| RawReply(reply).error().is_some()) {
            return Progress::Reply(error.clone());
        }
        for of_node in by_node() {
            let replies = of_node.iter().map(|state| state.reply.as_ref());
            let (Target::Shard(node), Some(replies)) =
                (of_node[0].part.target, replies.collect::<Option<Vec<_>>>())
            else {
                continue;
            };
            let [Some(mut holdings), Some(later)] =
                [0, replies.len() - 1].map(|at| Holdings::parse(replies[at]))
            else {
                return Progress::Plain(self.plain(cluster, states));
            };
            let mut reply = replies.get(1).copied();
            match self.merge {
                // DBSIZE takes its numbers from the first answer alone.
                Merge::Sum => {}
                // A slot may have left before the flush, and come back. A listing takes too long to insist on that.
                Merge::Same if holdings.epoch != later.epoch => (holdings, reply) = (later, None),
                _ => holdings.retain(&later),
            }
            self.add(node, holdings, reply);
        }
        match (self.left.is_empty(), &self.merge) {
            (false, _) => Progress::Incomplete,
            (true, Merge::Same) => Progress::Reply(Bytes::from_static(b"+OK\r\n")),
            (true, Merge::Sum) => Progress::Reply(format!(":{}\r\n", self.count).into()),
            (true, _) => {
                let head = format!("*{}\r\n", self.count);
                Progress::Reply([head.as_bytes(), &self.names].concat().into())
            }
        }
    }

    /// The command for each shard, with the replies that this round has brought.
    fn plain(&self, cluster: &Cluster, states: &[State]) -> Vec<State> {
        let state = |part: Part| {
            let is_same =
                |it: &&State| it.part.target == part.target && it.part.commands == part.commands;
            State {
                reply: states.iter().find(is_same).and_then(|it| it.reply.clone()),
                redirect: None,
                part,
            }
        };
        shards(cluster)
            .map(|id| state(self.command_for(id)))
            .collect()
    }

    /// Notes what a node has. `reply` is that to the command, if the node has executed it with these holdings.
    fn add(&mut self, node: NodeId, mut holdings: Holdings, reply: Option<&Bytes>) {
        let asked = self.open.extract_if(.., |_, open| open.next_node() == node);
        let mut asked = BTreeMap::from_iter(asked);
        holdings.settled.intersect(&self.left);
        holdings.shared.retain(|slot, _| self.left.contains(*slot));
        let mut needs_command = !holdings.settled.is_empty();
        let mut reached = BTreeSet::new();
        for (slot, (keys, target)) in holdings.shared {
            let is_unchanged = |open: &OpenSlot| {
                (open.epoch, Some(open.target)) == (holdings.epoch, target)
                    && (self.merge != Merge::Sum || open.at_source == keys)
            };
            let open = match (asked.remove(&slot), target) {
                (Some(open), _) if open.at_target.is_some() && is_unchanged(&open) => {
                    self.finish(slot, open);
                    continue;
                }
                (Some(open), None) if open.at_target.is_none() => OpenSlot {
                    at_target: Some(keys),
                    ..open
                },
                (_, None) => continue,
                (_, Some(target)) => OpenSlot {
                    source: node,
                    epoch: holdings.epoch,
                    target,
                    at_source: keys,
                    at_target: None,
                    names: BTreeSet::new(),
                },
            };
            needs_command = true;
            if reply.is_some() {
                reached.insert(slot);
                self.open.insert(slot, open);
            }
        }
        self.ready.remove(&node);
        let Some(reply) = reply else {
            return self.ready.extend(needs_command.then_some(node));
        };
        self.left.subtract(&holdings.settled);
        match self.merge {
            Merge::Same => {}
            Merge::Sum => self.count = self.count.saturating_add(holdings.keys),
            _ => self.add_names(reply, &holdings.settled, &reached),
        }
    }

    /// Takes the elements of a reply to KEYS that are in these settled and open slots.
    fn add_names(&mut self, reply: &Bytes, settled: &SlotSet, open: &BTreeSet<u16>) {
        for element in RawReply(reply).elements() {
            let slot = slot_of(element.bulk().unwrap_or_default());
            if settled.contains(slot) {
                self.count += 1;
                self.names.extend_from_slice(element.0);
            } else if let Some(open) = self.open.get_mut(&slot).filter(|_| open.contains(&slot)) {
                open.names.insert(reply.slice_ref(element.0));
            }
        }
    }

    fn finish(&mut self, slot: u16, open: OpenSlot) {
        self.left.remove(slot);
        self.count = self.count.saturating_add(match self.merge {
            Merge::Sum => open.at_source + open.at_target.unwrap_or(0),
            _ => open.names.len() as u64,
        });
        self.names.extend(open.names.iter().flatten());
    }
}

fn shards(cluster: &Cluster) -> impl Iterator<Item = NodeId> {
    let owners = cluster.nodes().by_name().filter(|node| node.votes());
    owners.map(|node| node.id)
}
