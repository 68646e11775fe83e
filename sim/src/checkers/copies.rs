//! R6 without a failover: with `min-replicas-to-ack`, that many replicas have applied a write when it is acknowledged.
//!
//! A write lies in the stream behind all that was answered before it was sent, so they must have got beyond that.

use super::{Invariant, Violation};
use crate::history::{History, Op, Outcome};
use crate::resp::Reply;
use crate::time::Micros;
use std::collections::BTreeMap;

/// Commands that have changed data if they answer with a number.
const CHANGES: [&[u8]; 6] = [
    b"APPEND", b"DECRBY", b"HINCRBY", b"INCR", b"LPUSH", b"RPUSH",
];

/// For each term and replica: how far that has applied the stream.
#[derive(Debug, Default)]
pub struct Copies(BTreeMap<(u32, u16), Progress>);

/// Since when an offset has been reached. Both rise.
#[derive(Debug, Default)]
struct Progress(Vec<(Micros, u64)>);

impl Progress {
    fn add(&mut self, at: Micros, offset: u64) {
        if self.0.last().is_none_or(|(_, before)| *before < offset) {
            self.0.push((at, offset));
        }
    }

    fn at(&self, at: Micros) -> u64 {
        let earlier = &self.0[..self.0.partition_point(|(since, _)| *since <= at)];
        earlier.last().map_or(0, |(_, offset)| *offset)
    }
}

impl Copies {
    /// A replica has applied the stream of a term up to this offset.
    pub(crate) fn observe(&mut self, term: u32, node: u16, at: Micros, offset: u64) {
        self.0.entry((term, node)).or_default().add(at, offset);
    }

    /// How many replicas had applied a term's stream up to this offset, at some time until `at`.
    pub fn count(&self, term: u32, at: Micros, offset: u64) -> usize {
        let replicas = self.0.range((term, 0)..=(term, u16::MAX));
        replicas
            .filter(|(_, progress)| progress.at(at) >= offset)
            .count()
    }

    /// Looks for a write that too few replicas had when it was acknowledged. `needed`: how many a node waits for.
    pub(crate) fn judge(
        &self,
        history: &History,
        needed: impl Fn(u16) -> usize,
    ) -> Option<Violation> {
        let mut by_term: BTreeMap<usize, Vec<&Op>> = BTreeMap::new();
        for op in &history.ops {
            if let Some(term) = history.executed_in(op) {
                by_term.entry(term).or_default().push(op);
            }
        }
        by_term.into_iter().find_map(|(term, mut ops)| {
            let needed = Some(needed(history.terms[term].node)).filter(|needed| *needed > 0)?;
            ops.sort_by_key(|op| op.ended);
            let mut answered = Progress::default();
            for op in &ops {
                let stamp = history.stamps[op.stamp as usize];
                if stamp.term as usize == term {
                    answered.add(history.due(op), stamp.offset);
                }
            }
            ops.iter().filter(|op| has_changed_data(op)).find_map(|op| {
                let (before, due) = (answered.at(op.invoke.saturating_sub(1)), history.due(op));
                let copies = self.count(term as u32, due, before + 1);
                (copies < needed).then(|| {
                    let text = format!(
                        "{copies} of {needed} replicas have this write: {}",
                        op.describe()
                    );
                    Violation::new(Invariant::FailoverLoss, due, text)
                })
            })
        })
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
    fn holds(command: &str, copied: &[(u16, Micros, u64)], needed: usize) -> bool {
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
        for (node, at, offset) in copied {
            copies.observe(0, *node, *at, *offset);
        }
        copies.judge(&history, |_| needed).is_none()
    }

    #[test]
    fn enough_replicas_must_have_passed_the_earlier_replies_in_time() {
        assert!(holds("INCR n", &[(1, 4, 50), (1, 15, 70), (1, 16, 40)], 1));
        assert!(!holds("INCR n", &[(1, 4, 50), (1, 21, 70)], 1));
        assert!(!holds(
            "INCR n",
            &[(1, 14, 60), (1, 15, 70), (2, 15, 50)],
            2
        ));
        assert!(holds("INCR n", &[(1, 15, 70), (2, 15, 70)], 2));
        assert!(!holds("INCR n", &[], 1));
        assert!(holds("INCR n", &[], 0));
        assert!(holds("DEL n", &[(1, 4, 50)], 1));
    }
}
