//! Messages on the channels `__cluster__:*`: what has changed in this node's map of the cluster.
//!
//! They come from comparing the map with an earlier one, so they do not depend on how this node has learned of a change.

use super::Cluster;
use super::node::NodeId;
use super::slots::SlotSet;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// The map as it was last published.
#[derive(Debug, Default)]
pub(super) struct Published {
    /// The version of the cluster's state then; `None` before the first time.
    version: Option<u64>,
    /// Each node, and whether it had failed.
    nodes: BTreeMap<NodeId, bool>,
    /// The ranges of slots that had an owner, in order.
    ranges: Vec<(u16, u16, NodeId)>,
    /// The slots without an owner, by their last one.
    vacant: BTreeMap<NodeId, SlotSet>,
    /// How the map differs from the one before, until that is taken.
    events: Vec<(&'static str, String)>,
}

fn owner(ranges: &[(u16, u16, NodeId)], slot: u16) -> Option<NodeId> {
    let range = ranges.get(ranges.partition_point(|(_, last, _)| *last < slot))?;
    (range.0 <= slot).then_some(range.2)
}

impl Cluster {
    /// Channels and messages for what the last [`Cluster::tick`] has found changed.
    pub fn take_events(&mut self) -> Vec<(&'static str, String)> {
        core::mem::take(&mut self.published.events)
    }

    /// Finds out what has changed since the last call.
    pub(super) fn publish_changes(&mut self) {
        if self.published.version == Some(self.version()) {
            return;
        }
        let members = self.nodes.by_name().filter(|node| !node.in_handshake());
        let name = |(first, last, key)| (first, last, self.nodes.node(key).id);
        let now = Published {
            version: Some(self.version()),
            nodes: members.map(|node| (node.id, node.failed())).collect(),
            ranges: self.nodes.ranges().into_iter().map(name).collect(),
            ..Published::default()
        };
        let before = core::mem::replace(&mut self.published, now);
        if before.version.is_some() {
            let mut events = self.changes_of_nodes(&before);
            events.extend(self.changes_of_slots(before));
            self.published.events = events;
        }
    }

    fn changes_of_nodes(&self, before: &Published) -> Vec<(&'static str, String)> {
        let now = &self.published.nodes;
        let mut messages = Vec::new();
        for (id, failed) in now {
            let changes: &[&str] = match (before.nodes.get(id), failed) {
                (None, false) => &["joined"],
                (None, true) => &["joined", "failed"],
                (Some(false), true) => &["failed"],
                (Some(true), false) => &["recovered"],
                _ => continue,
            };
            if let Some(node) = self.node_named(*id) {
                let message = |what| format!("{what} {id} {}:{}", node.ip, node.port);
                messages.extend(changes.iter().map(message));
            }
        }
        let gone = before.nodes.keys().filter(|id| !now.contains_key(id));
        let all = (messages.into_iter()).chain(gone.map(|id| format!("forgotten {id}")));
        all.map(|message| ("__cluster__:nodes", message)).collect()
    }

    fn changes_of_slots(&mut self, mut before: Published) -> Vec<(&'static str, String)> {
        let shown = |id: Option<NodeId>| id.map_or("-".into(), |id| format!("{id}"));
        let mut events = Vec::new();
        for ((from, to), slots) in moved_slots(&before.ranges, &self.published.ranges) {
            let last_owner = from.or_else(|| before.take_vacant(&slots));
            let was_empty = !before.ranges.iter().any(|(.., id)| Some(*id) == to);
            match (last_owner, to) {
                (Some(old), Some(new)) if was_empty => events.extend(self.failover_event(old, new)),
                (Some(old), None) => before.vacant.entry(old).or_default().unite(&slots),
                _ => {}
            }
            let message = format!("{} {} {}", shown(from), shown(to), slots.text());
            events.push(("__cluster__:slots", message));
        }
        before.vacant.retain(|_, slots| !slots.is_empty());
        self.published.vacant = before.vacant;
        events
    }

    /// The message about a node that has got its first slots from another, if it has replaced that one.
    fn failover_event(&self, old: NodeId, new: NodeId) -> Option<(&'static str, String)> {
        let (from, to) = (self.nodes.find(&old)?, self.nodes.find(&new)?);
        let node = self.nodes.node(to);
        // (A replica may take over before it has learned the name of its shard.)
        let has_all = node.former_primary == Some(from) && self.nodes.node(from).slots.is_empty();
        let message = format!("{old} {new} {}", node.config_epoch);
        (from != to && (has_all || self.are_of_one_shard(from, to)))
            .then_some(("__cluster__:failover", message))
    }
}

impl Published {
    /// Notes that `slots` have an owner again. Returns their last owner, if they had any.
    fn take_vacant(&mut self, slots: &SlotSet) -> Option<NodeId> {
        let mut last_owner = None;
        for (id, vacant) in self.vacant.iter_mut().filter(|(_, v)| v.overlaps(slots)) {
            vacant.subtract(slots);
            last_owner = Some(*id);
        }
        last_owner
    }
}

/// The slots that have changed hands, by their old and new owners.
fn moved_slots(
    before: &[(u16, u16, NodeId)],
    now: &[(u16, u16, NodeId)],
) -> BTreeMap<(Option<NodeId>, Option<NodeId>), SlotSet> {
    let ends = (before.iter().chain(now)).flat_map(|(first, last, _)| [*first, last + 1]);
    let mut ends: Vec<u16> = ends.collect();
    ends.sort_unstable();
    ends.dedup();
    let mut moved: BTreeMap<_, SlotSet> = BTreeMap::new();
    for pair in ends.windows(2) {
        let (from, to) = (owner(before, pair[0]), owner(now, pair[0]));
        if from != to {
            (moved.entry((from, to)).or_default()).insert_range(pair[0]..pair[1]);
        }
    }
    moved
}
