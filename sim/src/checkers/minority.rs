//! C6: a primary that reaches no majority stops serving within the node timeout and a second.
//!
//! The checker knows which machines run and which links work. In doubt (a paused peer, a slow link) it counts a peer as
//! reachable. When the node itself is paused, slowed or killed, the time starts again: only time in which it could run
//! counts.

use crate::time::Micros;
use std::collections::{BTreeMap, BTreeSet};

/// The situation of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Position {
    /// Owners of slots in this node's view.
    pub owners: BTreeSet<u16>,
    /// The owners, this node included, that run and can be reached in both directions.
    pub reached: BTreeSet<u16>,
    /// The node runs as a primary, and is neither paused nor slowed.
    pub healthy: bool,
}

/// The primaries that are cut off from the majority, and since when.
#[derive(Debug, Default)]
pub(crate) struct Minority(BTreeMap<u16, (Micros, Position)>);

impl Minority {
    /// Updates a node's situation. If this ends a time without a majority, returns when that began.
    pub(crate) fn observe(&mut self, node: u16, now: Micros, position: Position) -> Option<Micros> {
        let have = position.reached.intersection(&position.owners).count();
        let cut_off = position.healthy
            && position.owners.contains(&node)
            && have < position.owners.len() / 2 + 1;
        // If the situation changed, a majority may have been reachable for a moment: start again.
        if cut_off
            && self
                .0
                .get(&node)
                .is_some_and(|(_, known)| *known == position)
        {
            return None;
        }
        let before = match cut_off {
            true => self.0.insert(node, (now, position)),
            false => self.0.remove(&node),
        };
        before.map(|(since, _)| since)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The times without a majority, after these changes: when, whom it reaches, and whether it is healthy.
    fn times(changes: &[(Micros, &[u16], bool)]) -> Vec<(Micros, Micros)> {
        let mut minority = Minority::default();
        let observe = |&(now, reached, healthy): &(Micros, &[u16], bool)| {
            let position = Position {
                owners: BTreeSet::from([0, 1, 2]),
                reached: reached.iter().copied().collect(),
                healthy,
            };
            Some((minority.observe(0, now, position)?, now))
        };
        changes.iter().filter_map(observe).collect()
    }

    #[test]
    fn a_time_without_a_majority_ends_with_any_change() {
        assert_eq!(
            times(&[(10, &[0], true), (90, &[0], true), (500, &[0, 1], true)]),
            [(10, 500)]
        );
        assert_eq!(times(&[(10, &[0, 2], true), (500, &[0], true)]), []);
        assert_eq!(
            times(&[(10, &[0], true), (150, &[], true), (500, &[0, 1], true)]),
            [(10, 150), (150, 500)]
        );
    }

    #[test]
    fn pauses_do_not_count() {
        let changes: [(_, &[u16], _); 4] = [
            (10, &[0], true),
            (90, &[0], false),
            (190, &[0], true),
            (500, &[0, 1], true),
        ];
        assert_eq!(times(&changes), [(10, 90), (190, 500)]);
    }
}
