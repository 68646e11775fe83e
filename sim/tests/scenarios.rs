//! The worlds of `sim/scenarios/` have failed once, or fail with a planted bug. None may fail now.

use reprise_sim::scenario_file;
use reprise_sim::world::{self, Options};

/// As in the simulator's program.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Any change to the engine shifts a world's timing, so each scenario is also run with other latencies and seeds.
const SEEDS: u64 = 10;

#[test]
fn no_scenario_breaks_an_invariant() {
    let paths = scenario_file::all().expect("the folder can be listed");
    assert!(!paths.is_empty());
    for path in paths {
        let mut plan = scenario_file::read(&path).expect("a scenario").plan;
        plan.planted = None;
        for _ in 0..SEEDS {
            if let Some(violation) = world::run(&plan, Options::default()).violations.first() {
                let (path, seed) = (path.display(), plan.seed);
                panic!(
                    "{violation}\ncargo run --profile sim --bin reprise-sim -- --scenario {path} --seed {seed} --verbose"
                );
            }
            plan.seed = plan.seed.wrapping_add(1);
        }
    }
}
