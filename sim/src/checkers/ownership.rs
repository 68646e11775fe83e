//! C15: a node executes an operation only if it has had the slot by its own view, at some time between request and reply.
//!
//! The search for an order does not see this: it explains what each shard has answered by that shard's data alone.

use super::{Invariant, Violation};
use crate::history::{History, Op, Outcome};
use crate::time::Micros;
use crate::workload::slot;
use std::collections::BTreeMap;

/// For each node: the slots that it has claimed, in the order of time.
#[derive(Debug, Default)]
pub(crate) struct Ownership(BTreeMap<u16, Vec<Claim>>);

#[derive(Debug)]
struct Claim {
    since: Micros,
    /// The first and the last slot of each range.
    ranges: Vec<(u16, u16)>,
}

impl Ownership {
    /// After a turn that began at `at`, a node has these slots.
    pub(crate) fn observe(&mut self, node: u16, at: Micros, ranges: Vec<(u16, u16)>) {
        let claims = self.0.entry(node).or_default();
        if claims.last().is_none_or(|last| last.ranges != ranges) {
            claims.push(Claim { since: at, ranges });
        }
    }

    /// Looks for an operation that was executed elsewhere.
    pub(crate) fn judge(&self, history: &History) -> Option<Violation> {
        let mut answered = (history.ops.iter()).filter(|op| matches!(op.outcome, Outcome::Done(_)));
        let op = answered.find(|op| !self.has_had_slot(op))?;
        let (node, slot) = (op.node, slot(op.group));
        let text = format!(
            "n{node} has not had slot {slot}, but has executed {}",
            op.describe()
        );
        Some(Violation::new(Invariant::OwnerServes, op.ended?, text))
    }

    fn has_had_slot(&self, op: &Op) -> bool {
        let claims = self.0.get(&op.node).map_or(&[][..], Vec::as_slice);
        let earlier = claims.partition_point(|claim| claim.since < op.invoke);
        let slot = slot(op.group);
        (claims[earlier.saturating_sub(1)..].iter())
            .take_while(|claim| Some(claim.since) <= op.ended)
            .flat_map(|claim| &claim.ranges)
            .any(|(first, last)| (*first..=*last).contains(&slot))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::resp::Reply;
    use std::ops::Range;

    #[test]
    fn the_node_must_have_the_slot_at_some_moment_of_the_operation() {
        let mut ownership = Ownership::default();
        ownership.observe(0, 10, vec![(0, slot(0) - 1)]);
        ownership.observe(0, 100, vec![(0, slot(0))]);
        ownership.observe(0, 200, Vec::new());
        let holds = |node, during: Range<Micros>| {
            let op = Op {
                node,
                ..Op::for_test("GET k", during, Reply::Nil)
            };
            let history = History {
                ops: vec![op],
                ..History::default()
            };
            ownership.judge(&history).is_none()
        };
        assert!(holds(0, 120..130) && holds(0, 50..101) && holds(0, 199..300));
        assert!(!holds(0, 50..99) && !holds(0, 201..300));
        assert!(!holds(1, 120..130));
    }
}
