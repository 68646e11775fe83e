//! Draws what operators tune on single servers: limits, timeouts and passwords, and orders that they give in trouble.

use crate::checkers::Invariant;
use crate::faults::Line;
use crate::node::Program;
use crate::plan::Plan;
use crate::rng::{Concern, Rng};
use crate::varied::{self, Variation, add_orders};

/// Directives that change no promise. Each server has some of its own.
const SETTINGS: &[(&str, &str)] = &[
    ("active-expire-effort", "10"),
    ("aof-rewrite-incremental-fsync", "no"),
    ("cluster-announce-human-nodename", "somebody"),
    ("cluster-slot-migration-write-pause-timeout", "200"),
    ("cluster-slot-stats-enabled", "yes"),
    ("hz", "1"),
    ("hz", "100"),
    ("key-memory-histograms", "yes"),
    ("lazyfree-lazy-eviction", "yes"),
    ("lazyfree-lazy-expire", "yes"),
    ("lazyfree-lazy-server-del", "yes"),
    ("lazyfree-lazy-user-del", "yes"),
    ("lazyfree-lazy-user-flush", "yes"),
    ("lookahead", "1"),
    ("repl-diskless-sync-delay", "3"),
    ("replica-lazy-flush", "yes"),
    ("sanitize-dump-payload", "yes"),
    ("shutdown-timeout", "0"),
];
/// Limits that end connections, but must spare those between servers.
const LIMITS: &[(&str, &str)] = &[
    ("cluster-link-sendbuf-limit", "16kb"),
    ("maxmemory-clients", "400kb"),
    ("repl-timeout", "4"),
    ("timeout", "2"),
];
const INTERVENTIONS: &[Line] = &[
    "BGSAVE CANCEL",
    "CLIENT KILL TYPE normal",
    "CLIENT KILL TYPE pubsub",
    "CLUSTER SAVECONFIG",
    // (The name of n0.)
    "DEBUG CLUSTERLINK KILL all 0000000000000000000000000000000000000abc",
    "DEBUG RELOAD",
    "FAILOVER ABORT",
    "HOTKEYS START METRICS 2 CPU NET",
    "MEMORY PURGE",
];
const NODE_TIMEOUTS: &[Line] = &[
    "CONFIG SET cluster-node-timeout 2000",
    "CONFIG SET cluster-node-timeout 3000",
    "CONFIG SET cluster-node-timeout 8000",
];

/// Adds some of these, or none.
pub fn add(mut plan: Plan) -> Plan {
    let variations: [(u64, Variation); 6] = [
        (150, add_settings),
        (100, add_limits),
        (100, add_password),
        (150, add_interventions),
        (100, add_node_timeouts),
        (50, add_epoch_bumps),
    ];
    varied::draw(&mut plan, Concern::Tuning, &variations);
    plan
}

fn add_settings(plan: &mut Plan, rng: &mut Rng) {
    give_each_some(plan, rng, SETTINGS);
}

fn add_limits(plan: &mut Plan, rng: &mut Rng) {
    give_each_some(plan, rng, LIMITS);
}

fn give_each_some(plan: &mut Plan, rng: &mut Rng, settings: &[(&'static str, &str)]) {
    for program in &mut plan.programs {
        if let Program::Engine(directives) = program {
            let own = settings.iter().filter(|_| rng.chance(300));
            directives.extend(own.map(|(name, value)| (*name, value.to_string())));
        }
    }
}

/// Servers log in at each other.
fn add_password(plan: &mut Plan, _: &mut Rng) {
    plan.configure("user", "peer on >secret ~* &* +@all");
    plan.configure("masteruser", "peer");
    plan.configure("masterauth", "secret");
    // (It expects to know all users.)
    plan.acl_client = false;
}

fn add_interventions(plan: &mut Plan, rng: &mut Rng) {
    plan.configure("enable-debug-command", "yes");
    add_orders(plan, rng, 1000, INTERVENTIONS);
}

fn add_node_timeouts(plan: &mut Plan, rng: &mut Rng) {
    if plan.layout.is_some() {
        add_orders(plan, rng, 1000, NODE_TIMEOUTS);
    }
}

/// Nodes take epochs without an election, also while they stand in one.
fn add_epoch_bumps(plan: &mut Plan, rng: &mut Rng) {
    if plan.layout.is_some() {
        add_orders(plan, rng, 1000, &["CLUSTER BUMPEPOCH"]);
        let unchecked = [Invariant::OneOwner, Invariant::ElectedByMajority];
        plan.switches.unchecked.extend(unchecked);
    }
}
