//! Draws blunders (OP-9): any orders of operators, to any nodes, whether they make sense or not.
//!
//! After them no promise about keys, slots or roles holds. But the servers must still stay up, agree with their replicas,
//! let an operator put things right, and start again from their files. *Slips* are the blunders that must not cost data.

mod mistakes;
mod patterns;

pub use mistakes::Mistake;

use crate::apps::{AppPlan, Job};
use crate::checkers::Invariant;
use crate::fault_kind::FaultKind;
use crate::grammar::Grammar;
use crate::plan::{Kind, Plan};
use crate::rng::Rng;
use crate::time::{MS, Micros, SEC};
use crate::workload;
use patterns::{ANY, CLUSTER, RULES, SENTINEL, TOOL, WRITE};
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

/// What holds as well, unless an order has one of the [`COSTLY`] words.
const DATA_PROMISES: &[Invariant] = &[
    Invariant::Atomicity,
    Invariant::Bank,
    Invariant::Durability,
    Invariant::Expiry,
    Invariant::FailoverLoss,
    Invariant::Linearizability,
    Invariant::Messages,
    Invariant::OneCopy,
    Invariant::Queue,
    Invariant::Seals,
    Invariant::Tickets,
];

/// Parts of the patterns and directives that delete data, give up a promise about it, or that the checkers cannot follow.
#[rustfmt::skip]
const COSTLY: &[&str] = &[
    "FLUSHALL", "FLUSHSLOT", "MIGRATE ", "SHUTDOWN", "SWAPDB", "import-mode", "maxmemory",
    "append", "cluster-forward", "min-replicas", "save", "shutdown", "-failover-timeout", "-pause-timeout",
    "ADDSLOTS", "CLUSTER FORGET", "CLUSTER REPLICATE", "CLUSTER RESET", "NO ONE", "$offset FAILOVER", "SETSLOT", "TRANSFER",
    "SET-CONFIG-EPOCH",
];

/// Parts of those that move slots. Only in worlds of the kind `resharding` do the checkers follow a key to another shard.
const MOVES: &[&str] = &[
    "DRAIN",
    "MIGRATESLOTS",
    "MIGRATION IMPORT",
    "PEER",
    "cluster-rebalance",
];

/// Directives that are not changed.
const SPARED: &[&str] = &[
    // These directives are meant to give up one of the promises.
    "aof-load-truncated",
    "replica-ignore-maxmemory",
    "replica-read-only",
    // These directives must be the same on all servers.
    "hll-sparse-max-bytes",
    "stream-idmp-duration",
    "stream-idmp-maxsize",
    // These directives lock the operator out.
    "maxclients",
    "protected-mode",
    "requirepass",
    // These directives make a server slow.
    "key-load-delay",
    "rdb-key-save-delay",
    // The runtime does what it says.
    "record",
];

/// The values that are tried with each directive: the usual ones, and the ends of the usual ranges.
const VALUES: &str = "yes no -1 0 1 2 10 100 1024 65535 1048576 2147483647 4294967295 9223372036854775807 18446744073709551615";

/// In place of a command: the rest is sent together with the next blunder.
pub(crate) const PAUSE: &str = "...";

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
    /// The commands, separated by ` ; `, and perhaps `PAUSE`. Some words stand for others when they are sent:
    ///
    /// | word | stands for |
    /// |---|---|
    /// | `''` | an empty one |
    /// | `%3` | the name of node 3 |
    /// | `%replid`, `%offset+1` | the receiver's replication ID; its offset, plus or minus a number |
    /// | `%INCR,k` | this command in RESP |
    pub line: String,
}

/// Adds a careless operator, and leaves only the invariants that still hold.
pub fn add(plan: &mut Plan, rng: &mut Rng) {
    plan.drops_keys = true;
    add_operator(plan, rng, PROMISES, &[]);
    mistakes::add(plan, rng);
}

/// Adds an operator who is as careless, but gives no order that may cost data: what clients see is checked.
pub fn add_slips(plan: &mut Plan, rng: &mut Rng) {
    if !plan.drops_keys && !plan.has_careless_operator() {
        let left_out = match plan.kind {
            Kind::Resharding => COSTLY.to_vec(),
            _ => [COSTLY, MOVES].concat(),
        };
        // (One that was met could be given slots, and vanish with them.)
        FaultKind::Stranger.remove_from(plan);
        add_operator(plan, rng, &[PROMISES, DATA_PROMISES].concat(), &left_out);
    }
}

fn add_operator(plan: &mut Plan, rng: &mut Rng, promises: &[Invariant], left_out: &[&str]) {
    let pause_us = rng.log_range(20 * MS, 300 * MS);
    let jobs = [Job::Blunder, Job::RandomCommands];
    plan.apps.extend(jobs.map(|job| AppPlan { job, pause_us }));
    plan.configure("enable-debug-command", "yes");
    (plan.acl_client, plan.script_debug_client) = (false, false);
    let others = Invariant::ALL.iter().filter(|one| !promises.contains(one));
    plan.switches.unchecked.extend(others);

    let own_rules = rules(plan, rng, left_out);
    let own_rules = own_rules.iter().map(|(name, rule)| (*name, rule.as_str()));
    let rules = Vec::from_iter(RULES.iter().copied().chain(own_rules));
    let favourites = |rng: &mut Rng, patterns| favourites(rng, patterns, left_out);
    let mut for_servers = favourites(rng, ANY);
    if rng.chance(400) {
        for_servers.extend(favourites(rng, TOOL));
    }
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
fn rules(plan: &Plan, rng: &mut Rng, left_out: &[&str]) -> [(&'static str, String); 6] {
    let nodes = plan.programs.len();
    let slots = || (0..plan.groups).map(workload::slot);
    let range = |slot: u16| format!("{} {slot}", slot.saturating_sub(slot % 3));
    // The directives that concern several servers are drawn more often.
    let is_shared = |pattern: &&String| {
        let prefixes = ["cluster", "min-replicas", "repl"];
        prefixes.iter().any(|prefix| pattern.starts_with(prefix))
    };
    let settings = SETTINGS.iter().chain(SETTINGS.iter().filter(is_shared));
    let settings = Vec::from_iter(settings.filter(|pattern| has_none(pattern, left_out)));
    let choice = |all: Vec<String>| format!("({})", all.join("|"));
    [
        ("host", format!("10.0.0.<1..{nodes}>")),
        ("node", format!("%<0..{}>", nodes - 1)),
        (
            "used",
            choice(slots().map(|slot| slot.to_string()).collect()),
        ),
        ("around", choice(slots().map(range).collect())),
        ("first", workload::slot(0).to_string()),
        (
            "setting",
            choice((0..30).map(|_| rng.pick(&settings).to_string()).collect()),
        ),
    ]
}

/// A few of the patterns: with all of them, the most destructive would leave nothing for the others to break.
fn favourites(rng: &mut Rng, patterns: &[&'static str], left_out: &[&str]) -> Vec<&'static str> {
    let patterns = Vec::from_iter(
        patterns
            .iter()
            .copied()
            .filter(|pattern| has_none(pattern, left_out)),
    );
    let count = rng.log_range(1, 16);
    (0..count).map(|_| *rng.pick(&patterns)).collect()
}

fn has_none(pattern: &str, parts: &[&str]) -> bool {
    !parts.iter().any(|part| pattern.contains(part))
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
        if grammar.rng.chance(100) {
            commands.push(PAUSE.into());
        }
    }
    match grammar.rng.chance(150) {
        true => format!("MULTI ; {} ; EXEC", commands.join(" ; ")),
        false => commands.join(" ; "),
    }
}
