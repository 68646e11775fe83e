//! R6 without a failover: with `min-replicas-to-ack`, a replica has applied a write when it is acknowledged.
//!
//! A write lies in the stream behind all that was answered before it was sent, so a replica must have got beyond that.

use super::{Invariant, Violation};
use crate::history::{History, Op, Outcome};
use crate::resp::Reply;
use crate::time::Micros;
use std::collections::BTreeMap;

/// Commands that have changed data if they answer with a number.
const CHANGES: [&[u8]; 6] = [
    b"APPEND", b"DECRBY", b"HINCRBY", b"INCR", b"LPUSH", b"RPUSH",
];

/// For each term: since when some replica has had its stream up to which offset. Both rise.
#[derive(Debug, Default)]
pub struct Copies(BTreeMap<u32, Vec<(Micros, u64)>>);

impl Copies {
    /// A replica has applied the stream of a term up to this offset.
    pub fn observe(&mut self, term: u32, at: Micros, offset: u64) {
        let steps = self.0.entry(term).or_default();
        if steps.last().is_none_or(|(_, before)| *before < offset) {
            steps.push((at, offset));
        }
    }

    /// Looks for a write that no replica had when a node whose replies wait for replicas acknowledged it.
    pub fn judge(&self, history: &History, waits: impl Fn(u16) -> bool) -> Option<Violation> {
        let mut by_term: BTreeMap<usize, Vec<&Op>> = BTreeMap::new();
        for op in history.ops.iter().filter(|op| waits(op.node)) {
            if let Some(term) = history.executed_in(op) {
                by_term.entry(term).or_default().push(op);
            }
        }
        by_term.into_iter().find_map(|(term, mut ops)| {
            ops.sort_by_key(|op| op.ended);
            let mut answered = Copies::default();
            for op in &ops {
                let stamp = history.stamps[op.stamp as usize];
                answered.observe(stamp.term, history.due(op), stamp.offset);
            }
            let op = ops.iter().find(|op| {
                let before = answered.offset(term as u32, op.invoke.saturating_sub(1));
                has_changed_data(op) && self.offset(term as u32, history.due(op)) <= before
            })?;
            let text = format!("no replica has this write yet: {}", op.describe());
            Some(Violation::new(
                Invariant::FailoverLoss,
                history.due(op),
                text,
            ))
        })
    }

    fn offset(&self, term: u32, at: Micros) -> u64 {
        let steps = self.0.get(&term).map_or(&[][..], Vec::as_slice);
        let earlier = &steps[..steps.partition_point(|(since, _)| *since <= at)];
        earlier.last().map_or(0, |(_, offset)| *offset)
    }
}

fn has_changed_data(op: &Op) -> bool {
    let Outcome::Done(replies) = &op.outcome else {
        return false;
    };
    let mut answers = op.cmds.iter().zip(replies);
    answers.any(|(argv, reply)| CHANGES.contains(&&argv[0][..]) && matches!(reply, Reply::Int(_)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{PrimaryTerm, Stamp};

    /// A read is answered at offset 50, and then another command from 10 to 20.
    fn holds(command: &str, copied: &[(Micros, u64)], waits: bool) -> bool {
        let mut history = History::default();
        history.terms.push(PrimaryTerm {
            node: 0,
            start: 0,
            end: None,
            parent: None,
            held: Vec::new(),
        });
        for (line, time, offset) in [("STRLEN a", 1..5, 50), (command, 10..20, 90)] {
            let stamp = history.stamp(Stamp {
                offset,
                ..Stamp::default()
            });
            let op = Op::for_test(line, time, Reply::Int(1));
            history.ops.push(Op { stamp, ..op });
        }
        let mut copies = Copies::default();
        for (at, offset) in copied {
            copies.observe(0, *at, *offset);
        }
        copies.judge(&history, |_| waits).is_none()
    }

    #[test]
    fn a_replica_must_have_passed_the_earlier_replies_in_time() {
        assert!(holds("INCR n", &[(4, 50), (15, 70), (16, 40)], true));
        assert!(!holds("INCR n", &[(4, 50), (21, 70)], true));
        assert!(!holds("INCR n", &[], true));
        assert!(holds("INCR n", &[], false));
        assert!(holds("DEL n", &[(4, 50)], true));
    }
}
