//! Runs many worlds on several threads, one world at a time on each.

use crate::checkers::Invariant;
use crate::marks::Marks;
use crate::plan::{Kind, Plan};
use crate::world::{self, Options, Outcome};
use crate::{panics, scenario};
use std::ops::Range;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

/// A world that broke an invariant, or whose second run differed.
#[derive(Debug)]
pub struct Failure {
    /// The world's plan.
    pub plan: Plan,
    /// What is wrong.
    pub text: String,
    /// The first broken invariant.
    pub invariant: Invariant,
}

/// A world that has been run.
#[derive(Debug)]
pub struct Trial {
    /// The world's plan.
    pub plan: Plan,
    /// The world's outcome. If a second run differed, that is a violation, too.
    pub outcome: Outcome,
}

impl Trial {
    /// Runs a plan; one seed in a hundred twice (X1).
    pub fn run(plan: Plan) -> Trial {
        let mut outcome = world::run(&plan, Options::default());
        if plan.seed % 100 == 7 {
            outcome.violations.extend(world::run_again(&plan, &outcome));
        }
        Trial { plan, outcome }
    }
}

/// Statistics of many worlds.
#[derive(Debug, Default)]
pub struct Report {
    /// Worlds run.
    pub worlds: u64,
    /// Simulated microseconds.
    pub simulated_us: u64,
    /// Operations that were answered.
    pub answered: usize,
    /// Answered operations for which the linearizability search has found an order.
    pub explained: usize,
    /// Faults that were injected.
    pub faults: usize,
    /// For each world: time from the healing of all nodes until all key groups were read.
    pub recoveries: Vec<u64>,
    /// For each world: time until the core served all keys while other servers were down.
    pub cores: Vec<u64>,
    /// Coverage marks.
    pub marks: Marks,
    /// Worlds that failed, by seed.
    pub failures: Vec<Failure>,
}

/// Runs all seeds of a range on all processors. `adjust` may change each plan first. Runs one seed in a hundred twice
/// (X1). Stops early after a few failures.
pub fn run(kind: Kind, seeds: Range<u64>, adjust: impl Fn(&mut Plan) + Sync) -> Report {
    run_until(kind, seeds, 3, adjust)
}

/// Like [`run`], but stops after `failures` failures.
pub fn run_until(
    kind: Kind,
    seeds: Range<u64>,
    failures: usize,
    adjust: impl Fn(&mut Plan) + Sync,
) -> Report {
    let next = AtomicU64::new(seeds.start);
    let report = Mutex::new(Report::default());
    let threads = std::thread::available_parallelism().map_or(1, |count| count.get());
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                panics::quietly(|| {
                    loop {
                        let seed = next.fetch_add(1, Ordering::Relaxed);
                        if seed >= seeds.end
                            || report
                                .lock()
                                .is_ok_and(|report| report.failures.len() >= failures)
                        {
                            return;
                        }
                        let mut plan = scenario::plan(seed, kind);
                        adjust(&mut plan);
                        let trial = Trial::run(plan);
                        if let Ok(mut report) = report.lock() {
                            report.add(trial);
                        }
                    }
                });
            });
        }
    });
    let mut report = report.into_inner().unwrap_or_default();
    report.failures.sort_by_key(|failure| failure.plan.seed);
    report
}

impl Report {
    /// Counts a world.
    pub fn add(&mut self, Trial { plan, outcome }: Trial) {
        self.worlds += 1;
        self.simulated_us += outcome.lasted;
        self.answered += outcome.fates[0];
        self.explained += outcome.explained;
        self.faults += outcome.faults;
        self.recoveries.extend(outcome.recovered_in);
        self.cores.extend(outcome.core_served_in);
        self.marks.add(&outcome.marks);
        if let Some(violation) = outcome.violations.first() {
            self.failures.push(Failure {
                plan,
                text: violation.to_string(),
                invariant: violation.invariant,
            });
        }
    }

    /// The failures, each with the command that replays it.
    pub fn describe_failures(&self) -> String {
        let line = |failure: &Failure| {
            let text: String = failure.text.chars().take(3000).collect();
            format!(
                "{}\n    {}\n{text}\n",
                failure.plan.summary(),
                failure.plan.replay()
            )
        };
        self.failures.iter().map(line).collect()
    }

    /// One line of figures.
    pub fn figures(&self) -> String {
        let at = |times: &[u64], per_cent: usize| {
            let mut times = times.to_vec();
            times.sort_unstable();
            let found = times.get(times.len() * per_cent / 100);
            found.map_or(0.0, |us| *us as f64 / 1e6)
        };
        format!(
            "{} worlds, {:.0} simulated s, {} answers ({} explained), {} faults, recovered in {:.1} s (p50) {:.1} s (p99), {} cores served in {:.1} s (p50) {:.1} s (p99)",
            self.worlds,
            self.simulated_us as f64 / 1e6,
            self.answered,
            self.explained,
            self.faults,
            at(&self.recoveries, 50),
            at(&self.recoveries, 99),
            self.cores.len(),
            at(&self.cores, 50),
            at(&self.cores, 99),
        )
    }
}
