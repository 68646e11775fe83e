//! Switches: what a run leaves out of the worlds that its seeds draw.

use crate::checkers::Invariant;
use crate::fault_kind::FaultKind;
use crate::plan::Plan;
use std::fmt;

/// The faults that do not happen, and the invariants that are not checked. By default there are none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Switches {
    /// If it is not empty, all other kinds of faults are left out.
    pub only: Vec<FaultKind>,
    /// The kinds of faults that are left out.
    pub without: Vec<FaultKind>,
    /// A world may break these invariants.
    pub unchecked: Vec<Invariant>,
}

impl Switches {
    /// Takes the faults out of a plan, which remembers the switches. What it left unchecked stays so.
    pub fn apply(&self, plan: &mut Plan) {
        for kind in FaultKind::ALL {
            if self.without.contains(kind) || !self.only.is_empty() && !self.only.contains(kind) {
                kind.remove_from(plan);
            }
        }
        let before = std::mem::replace(&mut plan.switches, self.clone());
        plan.switches.unchecked.extend(before.unchecked);
    }
}

/// As options of `reprise-sim`, each after a space.
impl fmt::Display for Switches {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let options: [(_, Vec<_>); 3] = [
            ("only", self.only.iter().map(|kind| kind.name()).collect()),
            (
                "without",
                self.without.iter().map(|kind| kind.name()).collect(),
            ),
            (
                "unchecked",
                self.unchecked
                    .iter()
                    .map(|invariant| invariant.name())
                    .collect(),
            ),
        ];
        for (option, names) in options.iter().filter(|(_, names)| !names.is_empty()) {
            write!(f, " --{option} {}", names.join(","))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::Kind;

    #[test]
    fn a_plan_keeps_the_chosen_faults_and_names_its_switches() {
        let mut plan = crate::scenario::plan(1, Kind::Cluster);
        let switches = Switches {
            only: vec![FaultKind::Latency, FaultKind::LostNames],
            without: vec![FaultKind::Latency],
            unchecked: vec![Invariant::Bank],
        };
        switches.apply(&mut plan);
        let left = FaultKind::ALL.iter().filter(|kind| kind.is_in(&plan));
        assert_eq!(Vec::from_iter(left), [&FaultKind::LostNames]);
        assert!(!plan.checks(Invariant::Bank) && plan.checks(Invariant::Queue));
        let options =
            "--seed 1 --only latency,lost-names --without latency --unchecked bank --verbose";
        assert!(plan.replay().ends_with(options), "{}", plan.replay());
    }

    #[test]
    fn what_a_seed_leaves_unchecked_is_no_switch() {
        let mut plans = (0..1000).map(|seed| crate::scenario::plan(seed, Kind::Always));
        let plan = plans.find(Plan::has_careless_operator).unwrap();
        assert!(!plan.checks(Invariant::Bank) && !plan.replay().contains("--unchecked"));
    }
}
