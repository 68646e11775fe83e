//! The nodes of a cluster, found through one of them.

use super::arguments::Endpoint;
use super::console::say;
use super::failure::{Failure, Outcome};
use super::node::Node;
use super::view::{Entry, SlotMap};
use crate::slot::SLOTS;
use crate::target::Target;

/// Nodes are referred to by their index.
pub(crate) struct Cluster {
    /// The nodes that answer. The first is the one that the user has named; the others are in its order.
    pub nodes: Vec<Node>,
    /// How many primaries do not answer, or count as failed.
    pub unreachable_primaries: usize,
}

impl Cluster {
    /// Connects to all nodes that this one knows. Those that fail are reported and left out.
    pub(crate) fn load(entry: &Endpoint, settings: &Target) -> Outcome<Cluster> {
        let (first, others) = Node::open(entry, settings)?;
        let mut cluster = Cluster {
            nodes: vec![first],
            unreachable_primaries: 0,
        };
        for other in &others {
            match open_member(other, settings) {
                // During a handshake a node is listed under a made-up ID, perhaps beside its real one.
                Some(node) if cluster.find(node.id()).is_some() => {}
                Some(node) => cluster.nodes.push(node),
                None if other.is_replica() || other.has("handshake") => {}
                None => cluster.unreachable_primaries += 1,
            }
        }
        for node in &cluster.nodes {
            let primary = node.entry.primary.as_ref();
            if let Some(id) = primary.filter(|id| cluster.find(id).is_none()) {
                say!(
                    Warning,
                    "*** WARNING: {node} claims to be slave of unknown node ID {id}."
                );
            }
        }
        Ok(cluster)
    }

    /// The node with this ID.
    pub(crate) fn find(&self, id: &str) -> Option<usize> {
        (self.nodes.iter()).position(|node| node.id().eq_ignore_ascii_case(id))
    }

    pub(crate) fn primaries(&self) -> impl Iterator<Item = (usize, &Node)> {
        let nodes = self.nodes.iter().enumerate();
        nodes.filter(|(_, node)| node.is_primary())
    }

    pub(crate) fn replicas_of(&self, primary: &Node) -> impl Iterator<Item = &Node> {
        let nodes = self.nodes.iter();
        nodes.filter(|node| node.entry.primary.as_deref() == Some(primary.id()))
    }

    /// For each slot, the first primary that claims it.
    pub(crate) fn owners(&self) -> Vec<Option<usize>> {
        let mut owners = vec![None; SLOTS.into()];
        for (index, node) in self.primaries() {
            for &slot in &node.slots {
                owners[usize::from(slot)].get_or_insert(index);
            }
        }
        owners
    }

    /// The slots that no node claims.
    pub(crate) fn uncovered(&self) -> Vec<u16> {
        let slots = (0..SLOTS).zip(self.owners());
        (slots.filter_map(|(slot, owner)| owner.is_none().then_some(slot))).collect()
    }

    /// Whether slots are missing because their primary does not answer.
    pub(crate) fn lacks_a_shard(&self) -> bool {
        self.unreachable_primaries > 0 && !self.uncovered().is_empty()
    }

    /// Fails in that case, since what was asked of all nodes has not reached all keys.
    pub(crate) fn require_all_shards(&self) -> Outcome {
        let text = "[ERR] A primary that has slots does not answer, and was left out.";
        match self.lacks_a_shard() {
            true => Err(Failure::Stderr(text.into())),
            false => Ok(()),
        }
    }

    /// Notes that only this node claims the slot now.
    pub(crate) fn record_owner(&mut self, slot: u16, owner: usize) {
        for node in &mut self.nodes {
            node.slots.remove(&slot);
        }
        self.nodes[owner].slots.insert(slot);
    }

    /// Whether all nodes have the same owner for each slot.
    pub(crate) fn agrees(&self) -> Outcome<bool> {
        let maps = self.nodes.iter().map(|node| Ok(node.view()?.slot_map()));
        let maps: Vec<SlotMap> = maps.collect::<Outcome<_>>()?;
        // For redis-cli, nodes among which no slot is assigned do not agree.
        Ok((maps.windows(2)).all(|pair| pair[0] == pair[1] && !pair[0].is_empty()))
    }

    /// The lines about a node in reports.
    pub(crate) fn describe(&self, node: &Node) -> String {
        let summary = node.summary();
        match (&node.entry.primary, self.replicas_of(node).count()) {
            (Some(primary), _) => format!("{summary}\n   replicates {primary}"),
            (None, 0) => summary,
            (None, count) => format!("{summary}\n   {count} additional replica(s)"),
        }
    }
}

fn open_member(entry: &Entry, settings: &Target) -> Option<Node> {
    let opened = Node::open(entry.endpoint.as_ref()?, settings);
    let (node, _) = opened.inspect_err(|failure| failure.report()).ok()?;
    if node.id() != entry.id && !entry.has("handshake") {
        let (found, expected) = (node.id(), &entry.id);
        say!(Bad, "[ERR] Node {node} has the ID {found}, not {expected}");
        return None;
    }
    (!entry.has("fail") && !entry.has("noaddr")).then_some(node)
}
