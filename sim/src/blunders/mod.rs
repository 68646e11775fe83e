//! Draws blunders (OP-9): any orders of operators, to any nodes, whether they make sense or not.
//!
//! After them no promise about keys, slots or roles holds. But the servers must still stay up, agree with their replicas,
//! let an operator put things right, and start again from their files.

mod patterns;

use crate::apps::{AppPlan, Job};
use crate::checkers::Invariant;
use crate::grammar::Grammar;
use crate::plan::Plan;
use crate::rng::Rng;
use crate::time::{MS, Micros, SEC};
use crate::workload;
use patterns::{ANY, CLUSTER, RULES, SENTINEL, WRITE};
use reprise_engine::config::{Access, Config, Directive};
use serde::{Deserialize, Serialize};
use std::sync::LazyLock;

/// What holds whatever an operator orders.
const PROMISES: &[Invariant] = &[
    Invariant::CleanRestart,
    Invariant::Convergence,
    Invariant::Determinism,
    Invariant::DistinctEpochs,
    Invariant::EqualReplicas,
    Invariant::HonestAcks,
    Invariant::KeysInPlace,
    Invariant::NoPanic,
    Invariant::OneStream,
    Invariant::PartialSync,
    Invariant::Progress,
    Invariant::Protocol,
    Invariant::Recording,
    Invariant::RequestsEnd,
    Invariant::SlotAgreement,
];

/// Directives that are not changed.
const SPARED: &[&str] = &[
    // They are meant to give up one of the promises.
    "aof-load-truncated",
    "replica-ignore-maxmemory",
    "replica-read-only",
    // They must be the same on all servers.
    "hll-sparse-max-bytes",
    "stream-idmp-duration",
    "stream-idmp-maxsize",
    // They lock the operator out.
    "maxclients",
    "protected-mode",
    "requirepass",
    // They make a server slow.
    "key-load-delay",
    "rdb-key-save-delay",
    // The runtime does what it says.
    "record",
];

/// The values that are tried with each directive: the usual ones, and the ends of the usual ranges.
const VALUES: &str = "yes no -1 0 1 2 10 100 1024 65535 1048576 2147483647 4294967295 9223372036854775807 18446744073709551615";

/// Executes the command in `ARGV`.
const SCRIPT: &str = "return(redis.pcall(unpack(ARGV)))";

/// A pattern for each directive that accepts some of [`VALUES`], but not any text.
static SETTINGS: LazyLock<Vec<String>> = LazyLock::new(|| {
    let mut config = Config::default();
    let mut accepts = |name: &str, value: &str| {
        let pair = [(name.as_bytes(), value.as_bytes())];
        config.set_many(&pair, Access::default()).is_ok()
    };
    let names = Directive::all().iter().map(|directive| directive.name);
    let pattern = |name: &str| {
        let values = Vec::from_iter(VALUES.split(' ').filter(|value| accepts(name, value)));
        let is_text = accepts(name, "text");
        (!values.is_empty() && !is_text).then(|| format!("{name} ({})", values.join("|")))
    };
    let changed = names.filter(|name| !SPARED.contains(name));
    changed.filter_map(pattern).collect()
});

/// One pipeline of orders.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Blunder {
    /// When it is sent.
    pub at_us: Micros,
    /// To which node.
    pub node: u16,
    /// The commands, separated by ` ; `. The word `%3` is the name that node 3 has at that moment, and `''` is empty.
    pub line: String,
}

/// Adds a careless operator, and leaves only the invariants that still hold.
pub fn add(plan: &mut Plan, rng: &mut Rng) {
    let pause_us = rng.log_range(20 * MS, 300 * MS);
    let jobs = [Job::Blunder, Job::RandomCommands];
    plan.apps.extend(jobs.map(|job| AppPlan { job, pause_us }));
    plan.configure("enable-debug-command", "yes");
    (plan.drops_keys, plan.acl_client, plan.script_debug_client) = (true, false, false);
    let others = Invariant::ALL.iter().filter(|one| !PROMISES.contains(one));
    plan.switches.unchecked = others.copied().collect();

    let own_rules = rules(plan, rng);
    let own_rules = own_rules.iter().map(|(name, rule)| (*name, rule.as_str()));
    let rules = Vec::from_iter(RULES.iter().copied().chain(own_rules));
    let mut for_servers = favourites(rng, ANY);
    if plan.layout.is_some() {
        for_servers.extend([favourites(rng, CLUSTER), favourites(rng, CLUSTER)].concat());
    }
    for_servers.extend(vec![WRITE; for_servers.len().div_ceil(3)]);
    let for_sentinels = favourites(rng, SENTINEL);
    let (pause_us, mut at_us) = (rng.log_range(30 * MS, SEC), rng.below(3 * SEC));
    while at_us < plan.chaos_until {
        let node = rng.below(plan.programs.len() as u64) as u16;
        let patterns = match node < plan.servers() {
            true => &for_servers,
            false => &for_sentinels,
        };
        let line = pipeline(&mut Grammar::new(rng, &rules), patterns);
        plan.blunders.push(Blunder { at_us, node, line });
        // Some come while the last one is at work.
        let mean_us = if rng.chance(300) { 3 * MS } else { pause_us };
        at_us += 1 + rng.exponential(mean_us);
    }
}

/// The rules that depend on the world.
fn rules(plan: &Plan, rng: &mut Rng) -> [(&'static str, String); 5] {
    let nodes = plan.programs.len();
    let slots = || (0..plan.groups).map(workload::slot);
    let range = |slot: u16| format!("{} {slot}", slot.saturating_sub(slot % 3));
    // Those that concern several servers are drawn more often.
    let is_shared = |pattern: &&String| {
        let prefixes = ["cluster", "min-replicas", "repl"];
        prefixes.iter().any(|prefix| pattern.starts_with(prefix))
    };
    let settings = Vec::from_iter(SETTINGS.iter().chain(SETTINGS.iter().filter(is_shared)));
    let choice = |all: Vec<String>| format!("({})", all.join("|"));
    [
        ("host", format!("10.0.0.<1..{nodes}>")),
        ("node", format!("%<0..{}>", nodes - 1)),
        (
            "used",
            choice(slots().map(|slot| slot.to_string()).collect()),
        ),
        ("around", choice(slots().map(range).collect())),
        (
            "setting",
            choice((0..30).map(|_| rng.pick(&settings).to_string()).collect()),
        ),
    ]
}

/// A few of the patterns: with all of them, the most destructive would leave nothing for the others to break.
fn favourites(rng: &mut Rng, patterns: &[&'static str]) -> Vec<&'static str> {
    let count = rng.log_range(1, 16);
    (0..count).map(|_| *rng.pick(patterns)).collect()
}

/// A few orders: as they are, in scripts, or in a transaction.
fn pipeline(grammar: &mut Grammar<'_>, patterns: &[&str]) -> String {
    let mut commands = Vec::new();
    for _ in 0..grammar.rng.log_range(1, 6) {
        let pattern = *grammar.rng.pick(patterns);
        let order = grammar.draw(pattern).join(" ");
        commands.push(match grammar.rng.chance(80) {
            true => format!("EVAL {SCRIPT} 0 {order}"),
            false => order,
        });
    }
    match grammar.rng.chance(150) {
        true => format!("MULTI ; {} ; EXEC", commands.join(" ; ")),
        false => commands.join(" ; "),
    }
}
