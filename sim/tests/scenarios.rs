//! The worlds of `sim/scenarios/` have failed once, or fail with a planted bug. None may fail now, and each must show that it
//! still reaches its fault: here by a coverage mark, or in `sim/planted/run` by a planted bug.

use reprise_sim::marks::{self, Marks};
use reprise_sim::scenario_file::{self, Scenario};
use reprise_sim::world::{self, Options};
use std::path::PathBuf;

/// As in the simulator's program.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Any change to the engine shifts a world's timing, so each scenario is also run with other latencies and seeds.
const SEEDS: u64 = 10;

/// A scenario is run with up to this many seeds while it has not reached its mark.
const SEEDS_MAX: u64 = 100;

fn scenarios() -> Vec<(PathBuf, Scenario)> {
    let paths = scenario_file::all().expect("the folder can be listed");
    assert!(!paths.is_empty());
    let read = |path: PathBuf| {
        let scenario = scenario_file::read(&path).expect("a scenario");
        (path, scenario)
    };
    paths.into_iter().map(read).collect()
}

#[test]
fn each_scenario_names_a_mark_or_a_planted_bug() {
    let mut scenarios = scenarios();
    scenarios.retain(|(_, scenario)| scenario.reaches.is_none() && scenario.plan.planted.is_none());
    let paths = Vec::from_iter(scenarios.iter().map(|(path, _)| path));
    assert!(
        paths.is_empty(),
        "neither `reaches` nor `planted`: {paths:#?}"
    );
}

#[test]
fn each_rare_mark_has_a_scenario() {
    let named = Vec::from_iter(scenarios().into_iter().filter_map(|(_, one)| one.reaches));
    for mark in marks::RARE {
        assert!(
            named.iter().any(|one| one == mark),
            "no scenario reaches {mark}"
        );
    }
}

#[test]
fn scenarios_reach_their_marks_and_break_no_invariant() {
    let mut missed = Vec::new();
    for (
        path,
        Scenario {
            mut plan, reaches, ..
        },
    ) in scenarios()
    {
        plan.planted = None;
        let mut reached = Marks::default();
        let lacks_mark =
            |reached: &Marks| reaches.as_ref().is_some_and(|mark| reached.of(mark) == 0);
        for run in 0..SEEDS_MAX {
            if run >= SEEDS && !lacks_mark(&reached) {
                break;
            }
            let outcome = world::run(&plan, Options::default());
            if let Some(violation) = outcome.violations.first() {
                let (path, seed) = (path.display(), plan.seed);
                panic!(
                    "{violation}\ncargo run --profile sim --bin reprise-sim -- --scenario {path} --seed {seed} --verbose"
                );
            }
            reached.add(&outcome.marks);
            plan.seed = plan.seed.wrapping_add(1);
        }
        if lacks_mark(&reached) {
            missed.push(path);
        }
    }
    assert!(
        missed.is_empty(),
        "no longer reach their marks: {missed:#?}"
    );
}
