//! What a world of the kind `resharding` does besides: its operator's orders, and what must hold in the end.

use super::World;
use crate::node::Node;
use crate::probe::ClusterProbe;
use crate::resharding::{SHARDS, shard_of};
use crate::scenario::{name, number};
use reprise_engine::cluster::slot_of;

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

    /// Whether no migration runs, and every primary has only the keys of its own slots (M2).
    pub(super) fn keys_are_in_place(&self) -> bool {
        let is_in_place = |node: &Node| {
            let (Some(view), Some(keys)) = (node.cluster(), node.dump()) else {
                return false;
            };
            let owns = |slot| {
                view.slots
                    .iter()
                    .any(|(first, last, id)| (*first..=*last).contains(&slot) && *id == view.my_id)
            };
            view.migrations == 0
                && (!view.primary || keys.iter().all(|key| owns(slot_of(&key.key))))
        };
        self.nodes.iter().all(is_in_place)
    }
}
