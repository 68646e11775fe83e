//! Tests of the simulator itself: each bug of the toy server must be found within a number of seeds.

use reprise_sim::checkers::Invariant;
use reprise_sim::fleet;
use reprise_sim::node::Program;
use reprise_sim::plan::Kind;
use reprise_sim::toy::ToyBug;

#[test]
fn each_toy_bug_is_found() {
    let table = [
        (ToyBug::AcknowledgesBeforeSync, 40, Invariant::Durability),
        (ToyBug::DropsAnIncrement, 20, Invariant::Linearizability),
        (ToyBug::ForgetsSyncDir, 40, Invariant::Durability),
        (ToyBug::RelativeExpiry, 120, Invariant::Expiry),
        (ToyBug::SplitsTransactions, 400, Invariant::Atomicity),
        (ToyBug::TrustsFailedSync, 240, Invariant::Durability),
    ];
    for (bug, seeds, invariant) in table {
        let report = fleet::run_until(Kind::Toy, 1..1 + seeds, 1, |plan| {
            plan.programs = vec![Program::Toy(Some(bug))]
        });
        let found = report
            .failures
            .first()
            .unwrap_or_else(|| panic!("{bug:?} is not found in {seeds} seeds"));
        println!(
            "{bug:?}: found by {} after {} worlds",
            found.invariant, report.worlds
        );
        assert!(
            found.invariant == invariant,
            "{bug:?}: found as {}\n{}",
            found.invariant,
            found.text
        );
    }
}
