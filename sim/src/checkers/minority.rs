//! C6: a primary that reaches no majority stops accepting writes within the node timeout and a second.
//!
//! The checker knows which machines run and which links work. In doubt (a paused peer, a slow link) it counts a peer as
//! reachable. When the node itself is paused, slowed or killed, the time starts again: only time in which it could run
//! counts.

use super::{Invariant, Violation};
use crate::history::{History, Outcome};
use crate::time::Micros;
use std::collections::{BTreeMap, BTreeSet};

/// The situation of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Position {
    /// Owners of slots in this node's view.
    pub owners: BTreeSet<u16>,
    /// Those owners, itself included, that run and can be reached in both directions.
    pub reached: BTreeSet<u16>,
    /// It runs as a primary, and is neither paused nor slowed.
    pub healthy: bool,
}

/// Follows which primaries are cut off from the majority.
#[derive(Debug, Default)]
pub struct Minority {
    since: BTreeMap<u16, (Micros, Position)>,
    /// Node, time from which it must refuse writes, end of the isolation.
    windows: Vec<(u16, Micros, Micros)>,
}

impl Minority {
    /// Updates a node's situation. `limit`: how long it may accept writes after it was cut off.
    pub fn observe(&mut self, node: u16, now: Micros, limit: Micros, position: Position) {
        let have = position.reached.intersection(&position.owners).count();
        let cut_off = position.healthy
            && position.owners.contains(&node)
            && have < position.owners.len() / 2 + 1;
        match self.since.get(&node) {
            // If the situation changed, a majority may have been reachable for a moment: start again.
            Some((_, known)) if cut_off && *known == position => return,
            Some(&(since, _)) => {
                self.windows.push((node, since + limit, now));
                self.since.remove(&node);
            }
            None => {}
        }
        if cut_off {
            self.since.insert(node, (now, position));
        }
    }

    /// How many times a primary had to refuse writes.
    pub fn windows(&self) -> usize {
        let long = self.windows.iter().filter(|(_, from, until)| from < until);
        long.count()
    }

    /// Looks for writes that such a primary acknowledged.
    pub fn judge(&self, history: &History) -> Option<Violation> {
        for op in &history.ops {
            let (Outcome::Done(_), Some(ended)) = (&op.outcome, op.ended) else {
                continue;
            };
            let node = history
                .stamps
                .get(op.stamp as usize)
                .map(|stamp| stamp.node);
            let inside = self.windows.iter().find(|&&(which, from, until)| {
                node == Some(which) && from < op.invoke && ended < until
            });
            if let Some(&(node, from, until)) = inside
                && !op.only_reads()
            {
                let text = format!(
                    "node {node} reached no majority and should have refused from {from} to {until}, but took {}",
                    op.describe()
                );
                return Some(Violation::new(Invariant::MinorityStops, ended, text));
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{Op, Shape, Stamp};
    use crate::resp::Reply;

    fn position(reached: &[u16]) -> Position {
        Position {
            owners: BTreeSet::from([0, 1, 2]),
            reached: reached.iter().copied().collect(),
            healthy: true,
        }
    }

    fn found(positions: &[(Micros, Position)], invoke: Micros, ended: Micros) -> bool {
        let mut minority = Minority::default();
        for (at, position) in positions {
            minority.observe(0, *at, 100, position.clone());
        }
        let mut history = History::default();
        let stamp = history.stamp(Stamp::default());
        history.ops.push(Op {
            client: 0,
            group: 0,
            cmds: vec![vec!["SET".into(), "k".into(), "v".into()]],
            shape: Shape::Single,
            invoke,
            ended: Some(ended),
            outcome: Outcome::Done(vec![Reply::ok()]),
            node: 0,
            conn: None,
            stamp,
        });
        minority.judge(&history).is_some()
    }

    #[test]
    fn writes_accepted_without_a_majority_are_found() {
        let cut = [(10, position(&[0])), (500, position(&[0, 1]))];
        assert!(found(&cut, 200, 210));
        assert!(!found(&cut, 100, 105));
        assert!(!found(&cut, 490, 510));
        assert!(!found(
            &[(10, position(&[0, 2])), (500, position(&[0]))],
            200,
            210
        ));
        // Another peer was reachable in between: together they may have been a majority.
        let blink = [
            (10, position(&[0])),
            (150, position(&[])),
            (500, position(&[0, 1])),
        ];
        assert!(!found(&blink, 200, 210));
        assert!(found(&blink, 300, 310));
    }

    #[test]
    fn pauses_do_not_count_towards_the_limit() {
        let mut paused = position(&[0]);
        paused.healthy = false;
        let cut = [
            (10, position(&[0])),
            (90, paused),
            (190, position(&[0])),
            (500, position(&[0, 1])),
        ];
        assert!(!found(&cut, 200, 210));
        assert!(found(&cut, 300, 310));
    }
}
