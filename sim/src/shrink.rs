//! Shrinks a failing world: cuts off its time, and takes away faults, operations, keys, nodes and settings.
//!
//! Each concern has a random stream of its own, so removing a fault or an operation leaves much of the world as it was.
//! A smaller plan counts if the same invariant is the first to break; the message may differ. When nothing more can
//! be removed, other seeds are tried: within a plan, the seed only decides about latencies and other chances.

use crate::checkers::Violation;
use crate::network::Chop;
use crate::node::Program;
use crate::plan::{Kind, Plan};
use crate::story::What;
use crate::time::{MS, Micros};
use crate::workload::Act;
use crate::world::{self, Options};
use crate::{more_clients, tuning, varied};
use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// A directive and its value.
type Setting = (&'static str, &'static str);

/// When shrinking stops, at the latest.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    /// The most worlds to run.
    pub runs: usize,
    /// No world is begun after this time.
    pub time: Duration,
}

/// Shrinks a plan that causes `violation`. Returns the smallest plan found, with its violation.
pub fn shrink(plan: &Plan, violation: &Violation, budget: Budget) -> (Plan, Violation) {
    let mut search = Search {
        best: plan.clone(),
        violation: violation.clone(),
        tries_other_seeds: false,
        runs_left: budget.runs,
        deadline: Instant::now().checked_add(budget.time),
    };
    search.attempt(pin_times);
    // What saves the most time comes first. Each step may make room for the others.
    loop {
        let before = search.best.clone();
        search.cut_time();
        search.simplify();
        search.minimise(
            |plan| plan.faults.clone(),
            |plan, faults| plan.faults = faults.to_vec(),
        );
        search.minimise(
            |plan| plan.blunders.clone(),
            |plan, blunders| plan.blunders = blunders.to_vec(),
        );
        search.shorten_blunders();
        while search.attempt(remove_last_node) {}
        search.minimise(
            |plan| plan.apps.clone(),
            |plan, apps| plan.apps = apps.to_vec(),
        );
        search.remove_groups();
        search.minimise(Plan::operations, Plan::set_operations);
        search.minimise(optional_settings, keep_settings);
        if search.best == before {
            if search.tries_other_seeds {
                return (search.best, search.violation);
            }
            search.tries_other_seeds = true;
        }
    }
}

/// With how many other seeds a large part is removed, before it is taken to be needed.
const OTHER_SEEDS: u64 = 20;

struct Search {
    best: Plan,
    violation: Violation,
    /// Nothing more can be removed under the present seed, perhaps only because the timing would change.
    tries_other_seeds: bool,
    runs_left: usize,
    deadline: Option<Instant>,
}

impl Search {
    fn is_over(&self) -> bool {
        self.runs_left == 0
            || self
                .deadline
                .is_some_and(|deadline| Instant::now() >= deadline)
    }

    /// Keeps a change if the plan still fails with it.
    fn attempt(&mut self, change: impl FnOnce(&mut Plan)) -> bool {
        let mut plan = self.best.clone();
        change(&mut plan);
        if plan == self.best || self.is_over() {
            return false;
        }
        self.runs_left -= 1;
        let first = world::run(&plan, Options::default())
            .violations
            .into_iter()
            .next();
        let Some(violation) = first.filter(|found| found.invariant == self.violation.invariant)
        else {
            return false;
        };
        (self.best, self.violation) = (plan, violation);
        true
    }

    /// Ends chaos after the violation, or earlier still.
    fn cut_time(&mut self) {
        // (Its load is drawn while it runs, and it ends with its violation.)
        if self.best.kind == Kind::FullLoad {
            return;
        }
        let end = (self.violation.at + 1).next_multiple_of(100 * MS);
        self.attempt(|plan| end_chaos(plan, end));
        for tenths in [5, 8, 9] {
            let end = (self.best.chaos_until / 10 * tenths).next_multiple_of(100 * MS);
            self.attempt(|plan| end_chaos(plan, end));
        }
    }

    fn simplify(&mut self) {
        let changes: [fn(&mut Plan); 12] = [
            |plan| plan.set_operations(&[]),
            |plan| plan.acl_client = false,
            |plan| plan.script_debug_client = false,
            |plan| plan.plain_nodes.clear(),
            load_at_once,
            |plan| plan.clocks.fill((0, 0)),
            |plan| (plan.net.chop, plan.net.chopped_per_mille) = (Chop::Whole, 0),
            |plan| plan.net.link.bandwidth = 0,
            |plan| {
                for settings in plan.clients.iter_mut().map(|client| &mut client.settings) {
                    (
                        settings.depth,
                        settings.resp3,
                        settings.slow,
                        settings.large,
                    ) = (1, false, None, 0);
                    settings.always_asks = false;
                }
            },
            |plan| (plan.clients.iter_mut()).for_each(|client| client.settings.exec_delay_us = 0),
            |plan| (plan.clients.iter_mut()).for_each(|client| client.settings.publishes = false),
            // The first client stays, for the audit.
            |plan| {
                let last_busy = plan
                    .clients
                    .iter()
                    .rposition(|client| !client.ops.is_empty());
                plan.clients.truncate(last_busy.unwrap_or(0) + 1);
            },
        ];
        for change in changes {
            self.attempt(change);
        }
    }

    /// Takes single commands out of the pipelines.
    fn shorten_blunders(&mut self) {
        for index in 0..self.best.blunders.len() {
            for left_out in (0..self.best.blunders[index].line.split(" ; ").count()).rev() {
                self.attempt(|plan| {
                    let line = &mut plan.blunders[index].line;
                    let mut commands = Vec::from_iter(line.split(" ; "));
                    if commands.len() > 1 && !matches!(commands[left_out], "MULTI" | "EXEC") {
                        commands.remove(left_out);
                        *line = commands.join(" ; ");
                    }
                });
            }
        }
    }

    fn remove_groups(&mut self) {
        for group in (0..self.best.groups).rev() {
            self.attempt(|plan| {
                let mut operations = plan.operations();
                operations.retain(|op| op.group != group);
                plan.set_operations(&operations);
                if group > 0 && group + 1 == plan.groups {
                    plan.groups = group;
                }
            });
        }
    }

    /// After Zeller's ddmin: removes ever smaller parts of a list while the failure remains, from its end.
    fn minimise<T: Clone>(
        &mut self,
        list: impl Fn(&Plan) -> Vec<T>,
        set: impl Fn(&mut Plan, &[T]),
    ) {
        let mut items = list(&self.best);
        let mut part = items.len();
        while part > 0 {
            let mut end = items.len();
            while end > 0 && !self.is_over() {
                let start = end.saturating_sub(part);
                let rest = [&items[..start], &items[end..]].concat();
                let is_large = part >= items.len() / 8;
                let others = if self.tries_other_seeds && is_large {
                    OTHER_SEEDS
                } else {
                    0
                };
                let remove = |offset| {
                    self.attempt(|plan| {
                        plan.seed = plan.seed.wrapping_add(offset);
                        set(plan, &rest);
                    })
                };
                if (0..=others).any(remove) {
                    items = rest;
                }
                end = start;
            }
            part = part.min(items.len()) / 2;
        }
    }
}

/// Plans each operation for the time at which it was sent. A client that waits for replies falls behind its plan, and
/// would catch up, and miss a fault, if earlier operations were removed.
fn pin_times(plan: &mut Plan) {
    let options = Options {
        story: true,
        ..Options::default()
    };
    let mut sent = vec![VecDeque::new(); plan.clients.len()];
    for event in world::run(plan, options).story {
        if let What::Operation(op) = event.what
            && op.invoke < plan.chaos_until
        {
            sent[usize::from(op.client)].push_back(op.invoke);
        }
    }
    let mut operations = plan.operations();
    operations.retain_mut(|op| {
        let times = &mut sent[usize::from(op.client)];
        // (Garbage is in no story: it goes with the next operation.)
        let time = match op.act {
            Act::Garbage => times.front().copied(),
            _ => times.pop_front(),
        };
        time.inspect(|at| op.at_us = *at).is_some()
    });
    plan.set_operations(&operations);
}

/// The directives in a plan that change no promise. Without another one, the invariant might break for that reason.
fn optional_settings(plan: &Plan) -> Vec<Setting> {
    let is_used = |(name, value): &Setting| {
        (plan.programs.iter()).any(|program| program.directive(name) == Some(value))
    };
    all_optional_settings().filter(is_used).collect()
}

/// Takes all other optional settings from all servers.
fn keep_settings(plan: &mut Plan, kept: &[Setting]) {
    let mut dropped = optional_settings(plan);
    dropped.retain(|setting| !kept.contains(setting));
    for program in &mut plan.programs {
        if let Program::Engine(directives) = program {
            directives.retain(|(name, value)| !dropped.iter().any(|one| *one == (*name, value)));
        }
    }
}

/// Takes `key-load-delay` from all servers, whatever its value.
fn load_at_once(plan: &mut Plan) {
    for program in &mut plan.programs {
        if let Program::Engine(directives) = program {
            directives.retain(|(name, _)| *name != "key-load-delay");
        }
    }
}

fn all_optional_settings() -> impl Iterator<Item = Setting> {
    let lists = [
        &more_clients::ENCODINGS[..],
        tuning::LIMITS,
        tuning::SETTINGS,
        &[("value-compression", "yes")],
        varied::SETTINGS,
    ];
    lists.into_iter().flatten().copied()
}

fn end_chaos(plan: &mut Plan, at: Micros) {
    let end = plan.chaos_until.min(at);
    plan.chaos_until = end;
    plan.faults.retain(|(at, _)| *at < end);
    plan.blunders.retain(|blunder| blunder.at_us < end);
    let mut operations = plan.operations();
    operations.retain(|op| op.at_us < end);
    plan.set_operations(&operations);
}

/// Removes the last node with its faults, if it is a replica that the others can do without.
fn remove_last_node(plan: &mut Plan) {
    let last = plan.programs.len() as u16 - 1;
    // Without it, a primary might wait for ever, and break a liveness invariant for another reason.
    let is_awaited = plan.programs[usize::from(last)]
        .directive("min-replicas-to-ack")
        .is_some_and(|count| {
            plan.layout.is_some() || count.parse().is_ok_and(|count: u16| count >= last)
        });
    let is_replica = match &plan.layout {
        Some(layout) => last >= layout.primaries,
        None => plan.kind.has_operator() && last > 1,
    };
    if is_awaited || !is_replica {
        return;
    }
    if let Some(layout) = &mut plan.layout {
        layout.replicas_of.pop();
    }
    plan.programs.pop();
    plan.clocks.pop();
    plan.plain_nodes.retain(|node| *node != last);
    plan.blunders.retain(|blunder| blunder.node != last);
    plan.faults.retain_mut(|(_, fault)| {
        if let crate::faults::Fault::Split { mask, .. } = fault {
            *mask &= !(1 << last);
        }
        !fault.nodes().contains(&last)
    });
    plan.clients
        .iter_mut()
        .for_each(|client| client.settings.nodes = last);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::TimedOperation;
    use crate::toy::ToyBug;
    use crate::workload::Verb;
    use crate::{scenario, scenario_file};

    #[test]
    fn a_failure_shrinks_to_a_file_that_fails_in_the_same_way() {
        let broken = |seed| {
            let mut plan = scenario::plan(seed, Kind::Toy);
            plan.programs = vec![Program::Toy(Some(ToyBug::AcknowledgesBeforeSync))];
            let found = world::run(&plan, Options::default()).violations;
            Some((plan, found.into_iter().next()?))
        };
        let (plan, violation) = (0..200)
            .find_map(broken)
            .expect("the bug is found within 200 seeds");
        let budget = |runs| Budget {
            runs,
            time: Duration::MAX,
        };
        assert!(shrink(&plan, &violation, budget(0)).0 == plan);

        let (small, last) = shrink(&plan, &violation, budget(400));
        let text = scenario_file::write(&small, &last);
        assert!(
            small.faults.len() <= 3 && small.operations().len() <= 20,
            "{text}"
        );
        assert!(small.chaos_until < plan.chaos_until, "{text}");
        let read = scenario_file::parse(&text).expect("it can be read");
        assert_eq!(read.breaks, violation.invariant);
        assert_eq!(
            world::run(&read.plan, Options::default()).violations[0],
            last
        );
    }

    #[test]
    fn an_operation_keeps_its_time_when_those_that_held_it_up_are_removed() {
        let mut plan = scenario::plan(1, Kind::Toy);
        plan.faults.clear();
        plan.clients.truncate(1);
        plan.clients[0].settings.depth = 1;
        let op = |value| TimedOperation {
            at_us: 500 * MS,
            client: 0,
            group: 0,
            act: Act::One(Verb::Set),
            value,
        };
        plan.set_operations(&[op(1), op(2), op(3)]);
        let trace = |plan: &Plan| world::run(plan, Options::default()).trace;
        let before = trace(&plan);
        pin_times(&mut plan);
        let times: Vec<Micros> = plan.operations().iter().map(|op| op.at_us).collect();
        assert!(
            times[0] == 500 * MS && times[0] < times[1] && times[1] < times[2],
            "{times:?}"
        );
        assert_eq!(trace(&plan), before);
    }

    #[test]
    fn settings_are_taken_away_but_none_that_a_promise_needs() {
        let mut plan = scenario::basic_plan(1, Kind::Always);
        plan.configure("timeout", "2");
        plan.configure("hash-seed", "fixed");
        plan.configure("rdbcompression", "no");
        keep_settings(&mut plan, &[("hash-seed", "fixed")]);
        let names = ["appendfsync", "timeout", "hash-seed", "rdbcompression"];
        let left = names.map(|name| plan.programs[0].directive(name));
        assert_eq!(left, [Some("always"), None, Some("fixed"), None]);
    }

    #[test]
    fn a_drawn_delay_of_loading_is_taken_away() {
        let mut plan = scenario::basic_plan(1, Kind::Always);
        plan.configure("key-load-delay", "34595");
        load_at_once(&mut plan);
        assert!(plan == scenario::basic_plan(1, Kind::Always));
    }

    #[test]
    fn replicas_are_taken_away_with_their_faults_but_no_primaries() {
        let mut plan = scenario::plan(1, Kind::Cluster);
        (0..6).for_each(|_| remove_last_node(&mut plan));
        assert_eq!(
            (plan.programs.len(), plan.clients[0].settings.nodes),
            (3, 3)
        );
        assert!(
            plan.faults
                .iter()
                .flat_map(|(_, fault)| fault.nodes())
                .all(|node| node < 3)
        );
        assert_eq!(world::run(&plan, Options::default()).violations, []);
    }
}
