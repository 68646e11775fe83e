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
    /// How it differs from the one before, until that is taken.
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
            events: Vec::new(),
        };
        let before = core::mem::replace(&mut self.published, now);
        if before.version.is_some() {
            let mut events = self.changes_of_nodes(&before);
            events.extend(self.changes_of_slots(&before));
            self.published.events = events;
        }
    }

    fn changes_of_nodes(&self, before: &Published) -> Vec<(&'static str, String)> {
        let now = &self.published.nodes;
        let changed = now.iter().filter_map(|(id, failed)| {
            let what = match (before.nodes.get(id), failed) {
                (None, _) => "joined",
                (Some(false), true) => "failed",
                (Some(true), false) => "recovered",
                _ => return None,
            };
            let node = self.node_named(*id)?;
            Some(format!("{what} {id} {}:{}", node.ip, node.port))
        });
        let gone = before.nodes.keys().filter(|id| !now.contains_key(id));
        let all = changed.chain(gone.map(|id| format!("forgotten {id}")));
        all.map(|message| ("__cluster__:nodes", message)).collect()
    }

    fn changes_of_slots(&self, before: &Published) -> Vec<(&'static str, String)> {
        let now = &self.published.ranges;
        let ends = before
            .ranges
            .iter()
            .chain(now)
            .flat_map(|(first, last, _)| [*first, last + 1]);
        let mut ends: Vec<u16> = ends.collect();
        ends.sort_unstable();
        ends.dedup();
        let mut moved: BTreeMap<(Option<NodeId>, Option<NodeId>), SlotSet> = BTreeMap::new();
        for pair in ends.windows(2) {
            let (from, to) = (owner(&before.ranges, pair[0]), owner(now, pair[0]));
            if from != to {
                moved
                    .entry((from, to))
                    .or_default()
                    .extend(pair[0]..pair[1]);
            }
        }
        let shown = |id: Option<NodeId>| id.map_or("-".into(), |id| format!("{id}"));
        let mut events = Vec::new();
        for ((from, to), slots) in moved {
            let (old, new) = (
                from.and_then(|id| self.nodes.find(&id)),
                to.and_then(|id| self.node_named(id)),
            );
            let was_empty = !before.ranges.iter().any(|(.., id)| Some(*id) == to);
            let (from, to) = (shown(from), shown(to));
            if let Some(new) =
                new.filter(|new| was_empty && old.is_some() && new.former_primary == old)
            {
                events.push((
                    "__cluster__:failover",
                    format!("{from} {to} {}", new.config_epoch),
                ));
            }
            events.push(("__cluster__:slots", format!("{from} {to} {}", slots.text())));
        }
        events
    }
}
