//! What a world of the kind `resharding` does besides: its operator's orders, and what must hold in the end.

use super::World;
use crate::node::Node;
use crate::plan::Durability;
use crate::probe::ClusterProbe;
use crate::resharding::{SHARDS, shard_of};
use crate::scenario::{name, number};
use reprise_engine::cluster::slot_of;
use reprise_engine::cluster::slots::SlotSet;

impl World<'_> {
    /// Orders the slot of a key group, with those around it that have the same owner, to move to another shard. The
    /// operator goes by the view of some node, which may be outdated.
    pub(super) fn reshard(&mut self, group: u16, step: u16, around: u16, pulls: bool) {
        let views: Vec<(u16, ClusterProbe)> = (self.nodes.iter())
            .filter_map(|node| Some((node.id, node.cluster()?)))
            .collect();
        let slot = slot_of(format!("{{g{group}}}").as_bytes());
        let Some((_, view)) = views.get(self.now as usize % views.len().max(1)) else {
            return;
        };
        let range = view
            .slots
            .iter()
            .find(|(first, last, _)| (*first..=*last).contains(&slot));
        let Some((first, last, source)) =
            range.and_then(|(a, b, owner)| Some((*a, *b, number(owner)?)))
        else {
            return;
        };
        let (first, last) = (
            first.max(slot.saturating_sub(around)),
            last.min(slot + around),
        );
        let is_target = |(id, view): &&(u16, ClusterProbe)| {
            view.primary && shard_of(*id) == (source + step) % SHARDS
        };
        match views.iter().find(is_target) {
            Some((target, _)) if pulls => {
                self.operate(*target, format!("CLUSTER MIGRATION IMPORT {first} {last}"))
            }
            Some((target, _)) => {
                let line = format!(
                    "CLUSTER MIGRATESLOTS SLOTSRANGE {first} {last} NODE {}",
                    name(*target)
                );
                self.operate(source, line);
            }
            None => {}
        }
    }

    /// The migrations that still run, and the keys that primaries have in slots of other shards (M2). Where a crash
    /// may undo deletions, it is enough that a node has reported them.
    pub(super) fn unfinished_moves(&self) -> Vec<String> {
        let is_excused =
            |slot| self.plan.durability != Durability::All && self.reported_slots.contains(&slot);
        let mut lines = Vec::new();
        for node in self.nodes.iter().filter(|_| self.plan.kind.moves_slots()) {
            let id = node.id;
            let (Some(view), Some(keys)) = (node.cluster(), node.dump()) else {
                lines.push(format!("the keys of n{id} cannot be seen"));
                continue;
            };
            if view.migrations > 0 {
                lines.push(format!("n{id} runs {} migration(s)", view.migrations));
            }
            if self.has_missed_its_successor(id, &view) {
                continue;
            }
            let owns = |slot| {
                view.slots
                    .iter()
                    .any(|(first, last, id)| (*first..=*last).contains(&slot) && *id == view.my_id)
            };
            let slots = keys.iter().map(|key| (key, slot_of(&key.key)));
            for (key, slot) in
                slots.filter(|(_, slot)| view.primary && !owns(*slot) && !is_excused(*slot))
            {
                let key = key.key.escape_ascii();
                lines.push(format!("n{id} has {key}, but not its slot {slot}"));
            }
        }
        lines
    }

    /// Whether a primary has no slots and was replaced, over a bus on which shards have no names. If its last slots went to
    /// another shard, it cannot tell, and keeps its old keys.
    fn has_missed_its_successor(&self, id: u16, view: &ClusterProbe) -> bool {
        let is_plain = |node| self.plan.plain_nodes.contains(&node);
        let is_successor = |node: &Node| {
            let is_newer = |its: ClusterProbe| its.primary && its.config_epoch > view.config_epoch;
            shard_of(node.id) == shard_of(id)
                && (is_plain(id) || is_plain(node.id))
                && node.cluster().is_some_and(is_newer)
        };
        view.slots.iter().all(|(.., owner)| *owner != view.my_id)
            && self.nodes.iter().any(is_successor)
    }
}

/// The slots that a line of a log names, if it says that a node has found keys of other nodes: in its files, or at its promotion.
pub(super) fn reported_slots(line: &str) -> Option<SlotSet> {
    let (slots, _) = (line.strip_prefix("I have keys for slot "))
        .or_else(|| line.strip_prefix("Promoted with keys in slots of other nodes: "))?
        .split_once([',', '.'])?;
    SlotSet::parse(slots.as_bytes())
}
