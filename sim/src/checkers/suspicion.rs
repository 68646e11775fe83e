//! C10: a node that a majority of the primaries could reach all the time is not declared failed.
//!
//! The checker adds up, for each pair of nodes, how long faults have kept them apart. From a quarter of the node timeout
//! on, either may suspect the other for the rest of the run: reports travel, and may arrive late. Wrong wall clocks, slow
//! disks and load are no reason for a suspicion.

use super::{Invariant, Violation};
use crate::faults::Fault;
use crate::time::Micros;
use std::collections::{BTreeMap, BTreeSet};

/// Follows which nodes had a reason to suspect which.
#[derive(Debug)]
pub(crate) struct Suspicion {
    nodes: u16,
    timeout_us: Micros,
    /// For each pair of nodes, the lower one first: how long they were apart.
    apart: BTreeMap<[u16; 2], Micros>,
    /// All nodes that have owned slots, and the lowest number of owners in any view.
    voters: BTreeSet<u16>,
    fewest_voters: usize,
}

impl Suspicion {
    /// For `nodes` nodes with this `cluster-node-timeout`.
    pub(crate) fn new(nodes: u16, timeout_us: Micros) -> Suspicion {
        Suspicion {
            nodes,
            timeout_us,
            apart: BTreeMap::new(),
            voters: BTreeSet::new(),
            fewest_voters: usize::MAX,
        }
    }

    /// The owners of slots in some node's view.
    pub(crate) fn on_view(&mut self, owners: &BTreeSet<u16>) {
        self.voters.extend(owners);
        self.fewest_voters = self.fewest_voters.min(owners.len());
    }

    /// A fault strikes these nodes. The end of a process is reported to [`Suspicion::on_absence`].
    pub(crate) fn on_fault(&mut self, fault: Fault, nodes: &[u16]) {
        let has = |node| nodes.contains(&node);
        match fault {
            Fault::Pause { for_us, .. }
            | Fault::Refuse { for_us, .. }
            | Fault::Split { for_us, .. } => self.separate(for_us, |a, b| has(a) != has(b)),
            Fault::Clog { for_us, .. } | Fault::Stall { for_us, .. } => {
                self.separate(for_us, |a, b| has(a) && has(b))
            }
            // The backlog of these outlasts them.
            Fault::Throttle { .. } => self.separate(Micros::MAX, |a, b| has(a) && has(b)),
            Fault::Slow { node, .. }
            | Fault::Garble { node, .. }
            | Fault::Dismiss { node, .. }
            | Fault::Isolate { node, .. }
            | Fault::Forget { other: node, .. } => self.on_absence(node),
            _ => {}
        }
    }

    /// A node has ended, or is kept away from all others.
    pub(crate) fn on_absence(&mut self, node: u16) {
        self.separate(Micros::MAX, |a, b| a == node || b == node);
    }

    /// Checks a node's announcement that another one has failed.
    pub(crate) fn judge(&mut self, node: u16, at: Micros, failed: u16) -> Option<Violation> {
        let has_reason = |voter: &&u16| {
            let apart = self.apart.get(&[failed.min(**voter), failed.max(**voter)]);
            apart.is_some_and(|us| *us >= self.timeout_us / 4)
        };
        let witnesses: Vec<u16> = self.voters.iter().filter(has_reason).copied().collect();
        if witnesses.len() > self.fewest_voters / 2 {
            // Who hears of it reports it, too.
            self.on_absence(failed);
            return None;
        }
        let text = format!(
            "n{node} declares n{failed} failed, but of the primaries {:?} only {witnesses:?} were ever kept from it",
            self.voters
        );
        Some(Violation::new(Invariant::Suspicion, at, text))
    }

    fn separate(&mut self, us: Micros, is_between: impl Fn(u16, u16) -> bool) {
        let pairs = (0..self.nodes).flat_map(|high| (0..high).map(move |low| [low, high]));
        for pair in pairs.filter(|[low, high]| is_between(*low, *high)) {
            let apart = self.apart.entry(pair).or_default();
            *apart = apart.saturating_add(us);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether n0 may be declared failed after these faults. The primaries are n0, n1 and n2.
    fn may_fail(faults: &[Fault]) -> bool {
        let mut suspicion = Suspicion::new(6, 2000);
        suspicion.on_view(&BTreeSet::from([0, 1, 2]));
        faults
            .iter()
            .for_each(|fault| suspicion.on_fault(*fault, &fault.nodes()));
        suspicion.judge(1, 0, 0).is_none()
    }

    #[test]
    fn a_majority_of_the_primaries_needs_a_reason() {
        let pause = |node, for_us| Fault::Pause { node, for_us };
        let clog = |to| Fault::Clog {
            from: 0,
            to,
            for_us: 3000,
        };
        assert!(!may_fail(&[]));
        assert!(may_fail(&[pause(0, 3000)]));
        assert!(!may_fail(&[pause(0, 300)]));
        assert!(may_fail(&[pause(0, 300), pause(0, 300)]));
        assert!(!may_fail(&[pause(1, 3000)]));
        assert!(may_fail(&[clog(1), clog(2)]));
        assert!(!may_fail(&[clog(1), clog(3), clog(4)]));
        assert!(!may_fail(&[Fault::Jump {
            node: 0,
            by_us: 9000
        }]));
    }
}
