//! Draws clients that worlds of any kind may have: those with random commands, a publisher with its subscribers, and one that searches.

use crate::apps::{AppPlan, Job};
use crate::node::Program;
use crate::plan::Plan;
use crate::rng::{Concern, Rng};
use crate::time::MS;
use crate::tuning;

/// Limits under which small values have the encodings of large ones. Each server has some of its own.
pub(crate) const ENCODINGS: [(&str, &str); 11] = [
    ("hash-max-listpack-entries", "3"),
    ("hash-max-listpack-value", "8"),
    ("list-compress-depth", "1"),
    ("list-max-listpack-size", "2"),
    ("set-max-intset-entries", "3"),
    ("set-max-listpack-entries", "3"),
    ("set-max-listpack-value", "4"),
    ("stream-node-max-bytes", "64"),
    ("stream-node-max-entries", "2"),
    ("zset-max-listpack-entries", "3"),
    ("zset-max-listpack-value", "4"),
];

/// Adds any of them, or none.
pub(crate) fn add(mut plan: Plan) -> Plan {
    add_random_commands(&mut plan);
    add_messages(&mut plan);
    add_search(&mut plan);
    plan
}

fn add_random_commands(plan: &mut Plan) {
    let rng = &mut Rng::new(plan.seed, Concern::RandomCommands);
    if !rng.chance(150) {
        return;
    }
    // (Seals do not survive the eviction of single keys, nor `MIGRATE`, which moves deadlines.)
    let seals_hold = !plan.drops_keys && !plan.moves_keys();
    let jobs: &[Job] = match seals_hold && rng.chance(400) {
        true => &[Job::SealedCommands],
        // One serves the blocking commands of the other.
        false => &[Job::RandomCommands; 2],
    };
    for &job in jobs {
        let pause_us = rng.log_range(20 * MS, 300 * MS);
        plan.apps.push(AppPlan { job, pause_us });
    }
    for program in &mut plan.programs {
        if let Program::Engine(directives) = program {
            let own = ENCODINGS.iter().filter(|_| rng.chance(400));
            directives.extend(own.map(|(name, value)| (*name, value.to_string())));
        }
    }
}

fn add_messages(plan: &mut Plan) {
    let rng = &mut Rng::new(plan.seed, Concern::Messages);
    // (A witness gets no messages.)
    let has_witness = (plan.programs.iter()).any(|one| one.directive("group-witness").is_some());
    if rng.chance(100) && plan.servers() > 1 && !has_witness {
        let (job, pause_us) = (Job::Messages, rng.log_range(30 * MS, 500 * MS));
        plan.apps.push(AppPlan { job, pause_us });
    }
}

fn add_search(plan: &mut Plan) {
    let rng = &mut Rng::new(plan.seed, Concern::Search);
    if rng.chance(150) {
        let pause_us = rng.log_range(20 * MS, 200 * MS);
        let job = *rng.pick(&[Job::Search, Job::SearchJson]);
        plan.apps.push(AppPlan { job, pause_us });
        // Of the values that an index finds, only JSON documents are ever compressed.
        if job == Job::SearchJson && rng.chance(800) {
            tuning::add_compression(plan, rng);
        }
    }
}
