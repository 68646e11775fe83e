//! Times in which a node must refuse operations (D4, R7, R9, R10, C6, C12). None that was sent in such a time may be answered in it.

use super::{Invariant, Violation};
use crate::history::{History, Op, Outcome};
use crate::time::Micros;
use std::collections::BTreeMap;
use std::ops::Range;

/// Why a node must refuse operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reason {
    /// The node is a primary that has paused its writes for a failover.
    Handover,
    /// The node is a primary that has not reached a majority for longer than its lease.
    Minority,
    /// The node has `appendfsync always`, and an append-only file from which it could not start.
    NoLog,
    /// The node is a primary that has just started, or was in a minority a moment ago.
    Rejoining,
    /// The node is a replica without a link, and has `replica-serve-stale-data no`.
    StaleData,
    /// The node has heard from fewer replicas than `min-replicas-to-write`.
    TooFewReplicas,
    /// In its view, a slot has no working owner.
    UncoveredSlots,
}

impl Reason {
    fn invariant(self) -> Invariant {
        match self {
            Reason::Handover => Invariant::LosslessHandover,
            Reason::Minority | Reason::Rejoining => Invariant::MinorityStops,
            Reason::NoLog => Invariant::WriteErrors,
            Reason::StaleData => Invariant::NoStaleData,
            Reason::TooFewReplicas => Invariant::MinReplicas,
            Reason::UncoveredSlots => Invariant::FullCoverage,
        }
    }

    fn forbids(self, op: &Op) -> bool {
        !matches!(
            self,
            Reason::Handover | Reason::NoLog | Reason::TooFewReplicas
        ) || !op.only_reads()
    }

    fn describe(self) -> &'static str {
        match self {
            Reason::Handover => "has paused its writes for a failover",
            Reason::Minority => "reaches no majority",
            Reason::NoLog => "has no whole append-only file",
            Reason::Rejoining => "may have been replaced while it was away",
            Reason::StaleData => "has no link to its primary",
            Reason::TooFewReplicas => "has heard from too few replicas",
            Reason::UncoveredSlots => "knows of slots without a working owner",
        }
    }
}

/// For each node and reason: the times.
#[derive(Debug, Default)]
pub(crate) struct Refusals(BTreeMap<(u16, Reason), Vec<Range<Micros>>>);

impl Refusals {
    /// A reason holds for a node during this time, unless it is ended earlier.
    pub(crate) fn add(&mut self, node: u16, reason: Reason, during: Range<Micros>) {
        if !during.is_empty() {
            self.0.entry((node, reason)).or_default().push(during);
        }
    }

    /// A reason does not hold any more.
    pub(crate) fn end(&mut self, node: u16, reason: Reason, now: Micros) {
        for during in self.0.get_mut(&(node, reason)).into_iter().flatten() {
            during.end = during.end.min(now);
        }
    }

    /// Says whether a reason holds from now on.
    pub(crate) fn set(&mut self, node: u16, reason: Reason, now: Micros, holds: bool) {
        let last = self.0.get(&(node, reason)).and_then(|times| times.last());
        match (last.is_some_and(|during| during.end > now), holds) {
            (false, true) => self.add(node, reason, now..Micros::MAX),
            (true, false) => self.end(node, reason, now),
            _ => {}
        }
    }

    /// The node's process ended.
    pub(crate) fn gone(&mut self, node: u16, now: Micros) {
        let own = self.0.iter_mut().filter(|((of, _), _)| *of == node);
        for during in own.flat_map(|(_, times)| times) {
            during.end = during.end.min(now);
        }
    }

    /// Whether a reason has ever held for some node.
    pub(crate) fn has_held(&self, reason: Reason) -> bool {
        self.0.keys().any(|(_, known)| *known == reason)
    }

    /// Looks for operations that should have been refused: at most one for each node and reason.
    pub(crate) fn judge(&self, history: &History) -> Vec<Violation> {
        let judge = |(&(node, reason), times): (&(u16, Reason), &Vec<Range<Micros>>)| {
            let is_suspect = |op: &&Op| {
                op.node == node && matches!(op.outcome, Outcome::Done(_)) && reason.forbids(op)
            };
            history.ops.iter().filter(is_suspect).find_map(|op| {
                let ended = op.ended?;
                let during =
                    (times.iter()).find(|time| time.start < op.invoke && ended < time.end)?;
                let (why, since) = (reason.describe(), during.start as f64 / 1e6);
                let text = format!(
                    "n{node} {why} since {since:.6} s, but answers {}",
                    op.describe()
                );
                Some(Violation::new(reason.invariant(), ended, text))
            })
        };
        self.0.iter().filter_map(judge).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::resp::Reply;

    fn broken(refusals: &Refusals, line: &str, time: Range<Micros>) -> Option<Invariant> {
        let history = History {
            ops: vec![Op::for_test(line, time, Reply::Nil)],
            ..History::default()
        };
        Some(refusals.judge(&history).first()?.invariant)
    }

    #[test]
    fn only_what_was_sent_and_answered_while_a_reason_held_is_reported() {
        let mut refusals = Refusals::default();
        for (now, holds) in [(100, true), (150, true), (200, false), (300, true)] {
            refusals.set(0, Reason::StaleData, now, holds);
        }
        refusals.add(1, Reason::StaleData, 0..1000);
        refusals.gone(0, 400);
        let is_broken = |time| broken(&refusals, "GET a", time) == Some(Invariant::NoStaleData);
        assert!(is_broken(110..190) && is_broken(310..390));
        for time in [90..190, 110..210, 210..290, 110..390, 410..420] {
            assert!(!is_broken(time));
        }
    }

    #[test]
    fn a_pause_forbids_only_writes_and_may_end_early() {
        let mut refusals = Refusals::default();
        refusals.add(0, Reason::Handover, 100..500);
        assert_eq!(broken(&refusals, "GET a", 300..310), None);
        assert_eq!(
            broken(&refusals, "DEL a", 300..310),
            Some(Invariant::LosslessHandover)
        );
        refusals.end(0, Reason::Handover, 200);
        assert_eq!(broken(&refusals, "DEL a", 300..310), None);
    }
}
