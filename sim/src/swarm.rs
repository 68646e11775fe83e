//! Runs worlds of several kinds, in turns, for as long as it is told to.

use crate::fleet::{Report, Trial};
use crate::marks::Marks;
use crate::plan::Kind;
use crate::planted::Bug;
use crate::switches::Switches;
use crate::{panics, scenario};
use std::collections::BTreeMap;
use std::fmt::Write;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc;
use std::time::Duration;

/// Which worlds to run.
#[derive(Clone, Debug)]
pub struct Swarm {
    /// The kinds; each gets the same seeds.
    pub kinds: Vec<Kind>,
    /// The first seed.
    pub first_seed: u64,
    /// The most worlds to run.
    pub worlds: u64,
    /// Number of threads.
    pub jobs: usize,
    /// A bug to plant in the engines.
    pub planted: Option<Bug>,
    /// What is left out of each world.
    pub switches: Switches,
}

/// The results so far, by kind.
#[derive(Debug, Default)]
pub struct Tally(pub BTreeMap<Kind, Report>);

impl Swarm {
    /// Calls `progress` after each world. Once that breaks, the worlds that have begun are finished.
    pub fn run(&self, mut progress: impl FnMut(&Tally) -> ControlFlow<()>) -> Tally {
        let (next, end) = (AtomicU64::new(0), AtomicU64::new(self.worlds));
        // Without a buffer, the threads cannot run ahead of a decision to stop.
        let (sender, trials) = mpsc::sync_channel(0);
        let mut tally = Tally::default();
        std::thread::scope(|scope| {
            for sender in vec![sender; self.jobs] {
                let (next, end) = (&next, &end);
                scope.spawn(move || {
                    loop {
                        let number = next.fetch_add(1, Ordering::Relaxed);
                        if number >= end.load(Ordering::Relaxed)
                            || sender.send(self.trial(number)).is_err()
                        {
                            return;
                        }
                    }
                });
            }
            for trial in trials {
                tally.0.entry(trial.plan.kind).or_default().add(trial);
                if progress(&tally).is_break() {
                    end.store(0, Ordering::Relaxed);
                }
            }
        });
        tally
    }

    fn trial(&self, number: u64) -> Trial {
        let kinds = self.kinds.len() as u64;
        let seed = self.first_seed.wrapping_add(number / kinds);
        let mut plan = scenario::plan(seed, self.kinds[(number % kinds) as usize]);
        plan.planted = self.planted;
        self.switches.apply(&mut plan);
        panics::quietly(|| Trial::run(plan))
    }
}

impl Tally {
    /// Number of worlds.
    pub fn worlds(&self) -> u64 {
        self.0.values().map(|report| report.worlds).sum()
    }

    /// Number of worlds that failed.
    pub fn failures(&self) -> usize {
        self.0.values().map(|report| report.failures.len()).sum()
    }

    /// The coverage marks of all kinds.
    pub fn marks(&self) -> Marks {
        let mut marks = Marks::default();
        self.0.values().for_each(|report| marks.add(&report.marks));
        marks
    }

    /// One line: totals, and rates over the time that the swarm has run.
    pub fn progress(&self, elapsed: Duration) -> String {
        let simulated_us: u64 = self.0.values().map(|report| report.simulated_us).sum();
        let (simulated, seconds) = (simulated_us as f64 / 1e6, elapsed.as_secs_f64());
        format!(
            "{seconds:.0} s: {} worlds ({:.1}/s), {:.2} simulated hours ({:.0} s/s), {} failed",
            self.worlds(),
            self.worlds() as f64 / seconds,
            simulated / 3600.0,
            simulated / seconds,
            self.failures(),
        )
    }

    /// A table with a row for each kind.
    pub fn table(&self) -> String {
        let mut text = format!(
            "{:<17} {:>8} {:>12} {:>11} {:>11} {:>9} {:>7}\n",
            "kind", "worlds", "simulated s", "answers", "explained", "faults", "failed"
        );
        for (kind, report) in &self.0 {
            let _ = writeln!(
                text,
                "{:<17} {:>8} {:>12} {:>11} {:>11} {:>9} {:>7}",
                kind.name(),
                report.worlds,
                report.simulated_us / 1_000_000,
                report.answered,
                report.explained,
                report.faults,
                report.failures.len()
            );
        }
        text
    }

    /// The failures by kind and invariant, each with its first line and the command that replays it.
    pub fn describe_failures(&self) -> String {
        let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for failure in self.0.values().flat_map(|report| &report.failures) {
            let group = (failure.plan.kind, failure.invariant);
            groups.entry(group).or_default().push(failure);
        }
        let mut text = String::new();
        for ((kind, invariant), mut failures) in groups {
            failures.sort_by_key(|failure| failure.plan.seed);
            let _ = writeln!(
                text,
                "{}, {invariant}: {} failed",
                kind.name(),
                failures.len()
            );
            for failure in failures {
                let line = failure.text.lines().next().unwrap_or_default();
                let _ = writeln!(text, "  {line:.200}\n    {}", failure.plan.replay());
            }
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn swarm(worlds: u64, jobs: usize) -> Swarm {
        Swarm {
            kinds: vec![Kind::Toy, Kind::NoSync],
            first_seed: 1,
            worlds,
            jobs,
            planted: None,
            switches: Switches::default(),
        }
    }

    #[test]
    fn kinds_take_turns_whatever_the_number_of_jobs() {
        let [one, three] = [1, 3].map(|jobs| swarm(5, jobs).run(|_| ControlFlow::Continue(())));
        assert_eq!(
            (one.0[&Kind::Toy].worlds, one.0[&Kind::NoSync].worlds),
            (3, 2)
        );
        assert_eq!(one.table(), three.table());
    }

    #[test]
    fn a_swarm_stops_when_told_to() {
        let tally = swarm(u64::MAX, 1).run(|_| ControlFlow::Break(()));
        assert_eq!(tally.0.values().map(|report| report.worlds).min(), Some(1));
        assert!(tally.worlds() <= 2);
    }
}
