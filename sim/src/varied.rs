//! Worlds of the kinds `varied-cluster` and `varied-replicated`: other shapes, applications, silence, and operators who
//! do more.
//!
//! They begin as a world of the plain kind. All that they add is drawn from streams of its own, and each addition is
//! left out of many worlds.

pub(crate) mod lent;

use crate::apps::{AppPlan, Job};
use crate::bus_damage::Damage;
use crate::faults::{CLIENTS_BIT, Fault, Line, Menu};
use crate::layout::Layout;
use crate::plan::{Durability, Kind, Plan};
use crate::resharding;
use crate::rng::{Concern, Rng};
use crate::scenario;
use crate::time::{MS, SEC};

/// Orders that no client may notice, except by its connection.
const HARMLESS: &[Line] = &[
    "BGREWRITEAOF",
    "BGSAVE",
    "CLIENT KILL TYPE master",
    "CLIENT KILL TYPE replica",
    "CLIENT PAUSE 300 WRITE",
    "CONFIG SET appendfsync always",
    "CONFIG SET appendfsync no",
    "CONFIG SET aof-use-rdb-preamble no",
    "CONFIG SET hash-max-listpack-entries 2 set-max-listpack-entries 2",
    "CONFIG SET list-max-listpack-size 1 zset-max-listpack-entries 0",
    "CONFIG SET repl-backlog-size 16kb",
    "CONFIG SET repl-diskless-load swapdb",
    "CONFIG SET repl-diskless-sync no",
    "SCRIPT FLUSH",
];
/// Further orders that change no promise.
const RARE: &[Line] = &[
    "BGSAVE SCHEDULE",
    "CLIENT PAUSE 100 ALL",
    "CLIENT UNPAUSE",
    "CONFIG RESETSTAT",
    "CONFIG SET dual-channel-replication-enabled yes repl-rdb-channel no",
    "CONFIG SET repl-diskless-load on-empty-db",
    "CONFIG SET repl-diskless-sync yes",
    "CONFIG SET repl-rdb-channel yes",
    "SAVE",
];
/// Directives that change how servers work, but not what they promise.
pub(crate) const SETTINGS: &[(&str, &str)] = &[
    ("aof-timestamp-enabled", "yes"),
    ("auto-aof-rewrite-min-size", "1kb"),
    ("key-load-delay", "5000"),
    ("latency-monitor-threshold", "1"),
    ("notify-keyspace-events", "AKE"),
    ("rdb-del-sync-files", "yes"),
    ("rdbcompression", "no"),
    ("repl-backlog-ttl", "1"),
    ("repl-diskless-load", "swapdb"),
    ("repl-diskless-sync-max-replicas", "1"),
    ("slowlog-log-slower-than", "10"),
];
const DESTRUCTIVE: &[Line] = &["FLUSHALL", "FLUSHALL ASYNC", "FLUSHDB", "SWAPDB 0 1"];
const POLICIES: &[&str] = &[
    "allkeys-adaptive",
    "allkeys-lfu",
    "allkeys-lru",
    "allkeys-random",
];
const VOLATILE_POLICIES: &[&str] = &[
    "volatile-adaptive",
    "volatile-lfu",
    "volatile-lru",
    "volatile-random",
    "volatile-ttl",
];

/// Draws a primary with its replicas.
pub(crate) fn replicated(seed: u64) -> Plan {
    let rng = &mut Rng::new(seed, Concern::Variety);
    let mut plan = scenario::basic_plan(seed, Kind::Replicated);
    plan.kind = Kind::VariedReplicated;
    vary(&mut plan, Kind::Replicated, rng);
    add_orders(&mut plan, rng, 500, &["FAILOVER TIMEOUT 1000"]);
    if rng.chance(100) {
        add_eviction(&mut plan, rng);
    }
    if rng.chance(200) {
        add_small_buffers(&mut plan, rng);
    }
    add_variations(&mut plan);
    if rng.chance(300) && plan.programs[0].directive("maxmemory").is_none() {
        add_app(
            &mut plan,
            Job::BankElsewhere,
            rng.log_range(5 * MS, 200 * MS),
        );
    }
    plan
}

/// Draws a cluster of two to seven primaries, with up to three replicas each.
pub(crate) fn cluster(seed: u64) -> Plan {
    let rng = &mut Rng::new(seed, Concern::Variety);
    let mut plan = scenario::basic_plan(seed, Kind::Cluster);
    let layout = layout(rng);
    let nodes = layout.nodes();
    plan.kind = Kind::VariedCluster;
    plan.programs = (0..nodes)
        .map(|node| scenario::program(Kind::Cluster, node, None, rng))
        .collect();
    plan.clocks = plan
        .clocks
        .iter()
        .cycle()
        .take(nodes.into())
        .copied()
        .collect();
    plan.plain_nodes.retain(|node| *node < nodes);
    plan.clients
        .iter_mut()
        .for_each(|client| client.settings.nodes = nodes);
    plan.chaos_until = plan.chaos_until.min(18 * SEC);
    plan.layout = Some(layout);
    vary(&mut plan, Kind::Cluster, rng);
    add_orders(&mut plan, rng, 400, &["CLUSTER FAILOVER"]);
    // On one node, or on two at once.
    add(&mut plan, rng, 250, |rng| {
        let line = "CLUSTER FAILOVER TAKEOVER";
        let count = rng.range(1, 2);
        (0..count)
            .map(|_| Fault::Command {
                node: any(rng, nodes),
                line,
            })
            .collect()
    });
    add(&mut plan, rng, 400, |rng| {
        vec![Fault::Replicate {
            node: any(rng, nodes),
            primary: any(rng, nodes),
        }]
    });
    let forgets = add(&mut plan, rng, 250, |rng| {
        let (node, other, for_us) = (
            any(rng, nodes),
            any(rng, nodes),
            rng.log_range(SEC, 6 * SEC),
        );
        vec![Fault::Forget {
            node,
            other,
            for_us,
        }]
    });
    if forgets {
        plan.configure("cluster-blacklist-ttl", "2");
    }
    add_variations(&mut plan);
    plan
}

fn layout(rng: &mut Rng) -> Layout {
    let (primaries, most) = (*rng.pick(&[2, 3, 3, 4, 4, 5, 6, 7]), rng.range(1, 3));
    let mut replicas_of = Vec::new();
    for primary in 0..primaries {
        replicas_of.extend((0..rng.range(0, most)).map(|_| primary));
    }
    rng.shuffle(&mut replicas_of);
    replicas_of.truncate((CLIENTS_BIT - primaries).into());
    Layout {
        primaries,
        replicas_of,
    }
}

/// What both kinds have: new faults, applications and silence.
fn vary(plan: &mut Plan, base: Kind, rng: &mut Rng) {
    let nodes = plan.servers();
    let clock = plan.clock_slack_us == u64::MAX && rng.chance(600);
    let menu = Menu {
        disk_errors: rng.chance(500),
        ..scenario::menu(rng, base, nodes, clock)
    };
    plan.faults = menu.schedule(rng, SEC, plan.chaos_until);
    // As when the server that all take their time from is wrong.
    add(plan, rng, if clock { 500 } else { 0 }, |rng| {
        let by_us = rng.log_range(MS, 86_400 * SEC) as i64 * rng.pick(&[-1, 1]);
        (0..nodes)
            .filter(|_| rng.chance(700))
            .map(|node| Fault::Jump { node, by_us })
            .collect()
    });
    if rng.chance(300) {
        let (node, saved) = (any(rng, nodes), rng.range(SEC, plan.chaos_until));
        let (at, for_us) = (
            rng.range(saved, plan.chaos_until),
            rng.log_range(5 * MS, 3 * SEC),
        );
        plan.faults.extend([
            (saved, Fault::Backup { node }),
            (at, Fault::Restore { node, for_us }),
        ]);
    }
    add_orders(plan, rng, 600, HARMLESS);
    plan.drops_keys = add_orders(plan, rng, 120, DESTRUCTIVE);
    // (It expects its own keys to stay.)
    plan.acl_client &= !plan.drops_keys;
    add_bank_and_queue(plan, rng);
    if rng.chance(300) {
        add_silence(plan, rng);
    }
}

/// For some seconds the ordinary clients send nothing, and the applications little.
fn add_silence(plan: &mut Plan, rng: &mut Rng) {
    let from = rng.range(SEC, plan.chaos_until);
    let silence = from..from + rng.range(2, 10) * SEC;
    let mut operations = plan.operations();
    operations.retain(|op| !silence.contains(&op.at_us));
    plan.set_operations(&operations);
    (plan.acl_client, plan.script_debug_client) = (false, false);
    plan.apps
        .iter_mut()
        .for_each(|app| app.pause_us = app.pause_us.max(2 * SEC));
}

/// Replicas that fall behind lose their connection, and need a full synchronisation.
fn add_small_buffers(plan: &mut Plan, _: &mut Rng) {
    plan.configure("repl-backlog-size", "16kb");
    plan.configure("client-output-buffer-limit", "replica 16kb 0 0");
}

/// For worlds of other kinds: a part of the applications that keep their keys in one slot.
pub(crate) fn add_applications(plan: &mut Plan, rng: &mut Rng) {
    for variation in [
        add_bank_and_queue,
        add_tickets,
        add_long_writes,
        add_long_scripts,
    ] {
        variation(plan, rng);
    }
}

/// Adds something to a plan.
pub(crate) type Variation = fn(&mut Plan, &mut Rng);

/// Adds each variation to its number of plans in a thousand. Each has the random stream of its index.
pub(crate) fn draw(plan: &mut Plan, stream: fn(u16) -> Concern, variations: &[(u64, Variation)]) {
    for (number, (per_mille, variation)) in (0..).zip(variations) {
        let rng = &mut Rng::new(plan.seed, stream(number));
        if rng.chance(*per_mille) {
            variation(plan, rng);
        }
    }
    plan.faults.sort_by_key(|(at, _)| *at);
}

/// `maxmemory` with a policy that may evict any key.
pub(crate) fn add_eviction(plan: &mut Plan, rng: &mut Rng) {
    let limit = format!("{}kb", rng.log_range(100, 400));
    plan.configure("maxmemory", &limit);
    plan.configure("maxmemory-policy", rng.pick::<&str>(POLICIES));
    for client in &mut plan.clients {
        client.settings.large = client.settings.large.max(20_000);
    }
    (plan.drops_keys, plan.acl_client) = (true, false);
    plan.apps.retain(|app| app.job == Job::MoveSlots);
}

/// A part of the bank, the producer and two consumers.
fn add_bank_and_queue(plan: &mut Plan, rng: &mut Rng) {
    for job in [Job::Bank, Job::Produce, Job::Consume, Job::Consume] {
        if rng.chance(600) {
            let pause_us = rng.log_range(10 * MS, 2 * SEC);
            plan.apps.push(AppPlan { job, pause_us });
        }
    }
}

/// Adds the variations that have a random stream each: a new one leaves what the others draw as it is.
fn add_variations(plan: &mut Plan) {
    let variations = [
        add_caches,
        add_waitaof,
        add_long_scripts,
        add_memory_limit,
        add_damaged_packets,
        add_slow_snapshots,
        add_strangers,
        add_tickets,
        add_long_writes,
        add_log_switching,
        add_rare_settings,
        add_refusals,
    ];
    for (number, variation) in (0..).zip(variations) {
        variation(plan, &mut Rng::new(plan.seed, Concern::Variation(number)));
    }
    plan.faults.sort_by_key(|(at, _)| *at);
}

/// Clients with a local cache. In some worlds the servers remember only a few keys for them.
fn add_caches(plan: &mut Plan, rng: &mut Rng) {
    if !rng.chance(400) {
        return;
    }
    for _ in 0..rng.range(1, 2) {
        add_app(plan, Job::Cache, rng.log_range(30 * MS, SEC));
    }
    if rng.chance(200) {
        plan.configure("tracking-table-max-keys", "4");
    }
}

/// A client that uses `WAITAOF`. (A key that is dropped at once may never be in a file.)
fn add_waitaof(plan: &mut Plan, rng: &mut Rng) {
    if rng.chance(400) && !plan.drops_keys {
        add_app(plan, Job::WaitForDisks, rng.log_range(10 * MS, SEC));
        if rng.chance(500) {
            plan.configure("appendonly", "yes");
        }
    }
}

/// Two clients that hand out tickets.
fn add_tickets(plan: &mut Plan, rng: &mut Rng) {
    if rng.chance(250) && !plan.drops_keys {
        for _ in 0..2 {
            add_app(plan, Job::Tickets, rng.log_range(50 * MS, SEC));
        }
    }
}

/// Transfers with a long write in their middle, during which other clients are served.
fn add_long_writes(plan: &mut Plan, rng: &mut Rng) {
    if rng.chance(200) && !plan.drops_keys {
        plan.configure("long-command-step", "1");
        for _ in 0..2 {
            add_app(plan, Job::LongBank, rng.log_range(50 * MS, 500 * MS));
        }
    }
}

/// Scripts that keep a server busy for up to half a second, and somebody who tries to kill them.
fn add_long_scripts(plan: &mut Plan, rng: &mut Rng) {
    if !rng.chance(200) || plan.drops_keys {
        return;
    }
    plan.configure("busy-reply-threshold", "1");
    add_app(plan, Job::SlowBank, rng.log_range(100 * MS, SEC));
    if rng.chance(700) {
        add_app(plan, Job::KillScripts, rng.log_range(30 * MS, 300 * MS));
    }
    // (They do not expect BUSY.)
    (plan.acl_client, plan.script_debug_client) = (false, false);
}

/// `maxmemory` with a policy under which writes may be refused. The applications' keys have no deadline, and must stay.
pub(crate) fn add_memory_limit(plan: &mut Plan, rng: &mut Rng) {
    if !rng.chance(150) || plan.programs[0].directive("maxmemory").is_some() {
        return;
    }
    let policy = if rng.chance(400) {
        "noeviction"
    } else {
        *rng.pick(VOLATILE_POLICIES)
    };
    plan.configure("maxmemory", &format!("{}kb", rng.log_range(100, 400)));
    plan.configure("maxmemory-policy", policy);
    for client in &mut plan.clients {
        client.settings.large = client.settings.large.max(20_000);
    }
    plan.drops_keys |= policy != "noeviction";
    (plan.acl_client, plan.script_debug_client) = (false, false);
}

/// An operator turns the append-only file off, and on again. (`WAITAOF` would promise nothing.)
fn add_log_switching(plan: &mut Plan, rng: &mut Rng) {
    const OFF: Line = "CONFIG SET appendonly no";
    const ON: Line = "CONFIG SET appendonly yes";
    if !rng.chance(300) || plan.apps.iter().any(|app| app.job == Job::WaitForDisks) {
        return;
    }
    plan.configure("appendonly", "yes");
    for _ in 0..rng.log_range(1, 30) {
        let (node, off) = (any(rng, plan.servers()), rng.range(SEC, plan.chaos_until));
        let orders = [(off, OFF), (off + rng.log_range(100, 2 * SEC), ON)];
        plan.faults
            .extend(orders.map(|(at, line)| (at, Fault::Command { node, line })));
    }
}

/// A part of the [`SETTINGS`], and orders that few operators give.
pub(crate) fn add_rare_settings(plan: &mut Plan, rng: &mut Rng) {
    if !rng.chance(500) {
        return;
    }
    for (name, value) in SETTINGS.iter().filter(|_| rng.chance(300)) {
        plan.configure(name, value);
    }
    // These settings change what a crash may lose.
    for (name, value) in [("no-appendfsync-on-rewrite", "yes"), ("save", "1 5")] {
        if rng.chance(300) && plan.durability == Durability::Nothing {
            plan.configure(name, value);
        }
    }
    add_orders(plan, rng, 500, RARE);
}

/// Directives that decide when a node refuses to serve, or to stand for election.
fn add_refusals(plan: &mut Plan, rng: &mut Rng) {
    // (A node that forwards a command does not know why another refuses it, and `MIGRATE` might never succeed.)
    if !rng.chance(300) || resharding::forwards(plan) || plan.moves_keys() {
        return;
    }
    // (They do not expect these errors.)
    (plan.acl_client, plan.script_debug_client) = (false, false);
    if rng.chance(500) {
        plan.configure("replica-serve-stale-data", "no");
    }
    if rng.chance(500) {
        plan.configure("min-replicas-to-write", rng.pick::<&str>(&["1", "1", "2"]));
        plan.configure("min-replicas-max-lag", "1");
    }
    for (name, value) in [
        ("cluster-replica-validity-factor", "1"),
        ("cluster-require-full-coverage", "no"),
    ] {
        if rng.chance(500) && plan.layout.is_some() {
            plan.configure(name, value);
        }
    }
}

fn add_damaged_packets(plan: &mut Plan, rng: &mut Rng) {
    let (nodes, per_mille) = (plan.servers(), if plan.layout.is_some() { 300 } else { 0 });
    let damage = if rng.chance(200) {
        Damage::Any
    } else {
        Damage::Evident
    };
    add(plan, rng, per_mille, |rng| {
        let (packets, for_us) = (
            rng.log_range(20, 1000) as u32,
            rng.log_range(100 * MS, 8 * SEC),
        );
        vec![Fault::Garble {
            node: any(rng, nodes),
            damage,
            packets,
            for_us,
        }]
    });
}

/// Snapshots take so long that faults strike them: a replica leaves during its synchronisation, or a server dies before
/// the rewrite that a failed sync has begun.
fn add_slow_snapshots(plan: &mut Plan, rng: &mut Rng) {
    if !rng.chance(150) {
        return;
    }
    plan.configure(
        "rdb-key-save-delay",
        &rng.log_range(2 * MS, 30 * MS).to_string(),
    );
    let (node, at) = (any(rng, plan.servers()), rng.range(SEC, plan.chaos_until));
    let errors = Fault::DiskErrors {
        node,
        writes: 0,
        syncs: 400,
        for_us: SEC,
    };
    let crash = Fault::Crash {
        node,
        power: rng.chance(500),
        after: 0,
        for_us: 100 * MS,
    };
    plan.faults
        .extend([(at, errors), (at + rng.range(SEC / 2, SEC), crash)]);
}

pub(crate) fn add_strangers(plan: &mut Plan, rng: &mut Rng) {
    // (The operator who introduces forgotten nodes again would invite the stranger.)
    let meets = plan.programs[0]
        .directive("cluster-blacklist-ttl")
        .is_some();
    if rng.chance(300) && plan.layout.is_some() && !meets {
        let (node, for_us) = (any(rng, plan.servers()), rng.log_range(100 * MS, 8 * SEC));
        plan.faults.push((
            rng.range(SEC, plan.chaos_until),
            Fault::Stranger { node, for_us },
        ));
    }
}

fn add_app(plan: &mut Plan, job: Job, pause_us: u64) {
    plan.apps.push(AppPlan { job, pause_us });
}

/// In `per_mille` of the worlds, adds faults at a rate of that world's own. Returns whether it did.
fn add(
    plan: &mut Plan,
    rng: &mut Rng,
    per_mille: u64,
    mut draw: impl FnMut(&mut Rng) -> Vec<Fault>,
) -> bool {
    if !rng.chance(per_mille) {
        return false;
    }
    let every_us = rng.log_range(300 * MS, 8 * SEC);
    let mut at = SEC + rng.exponential(every_us);
    while at < plan.chaos_until {
        plan.faults
            .extend(draw(rng).into_iter().map(|fault| (at, fault)));
        at += 1 + rng.exponential(every_us);
    }
    true
}

pub(crate) fn add_orders(plan: &mut Plan, rng: &mut Rng, per_mille: u64, lines: &[Line]) -> bool {
    let nodes = plan.servers();
    add(plan, rng, per_mille, |rng| {
        vec![Fault::Command {
            node: any(rng, nodes),
            line: rng.pick::<Line>(lines),
        }]
    })
}

fn any(rng: &mut Rng, nodes: u16) -> u16 {
    rng.below(nodes.into()) as u16
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn clusters_have_two_to_seven_primaries_with_up_to_three_replicas() {
        let (mut primaries, mut replicas) = (BTreeSet::new(), BTreeSet::new());
        for layout in (0..200).map(|seed| layout(&mut Rng::from_state(seed))) {
            assert!(layout.nodes() <= CLIENTS_BIT);
            primaries.insert(layout.primaries);
            replicas.insert(layout.replicas_of.iter().filter(|of| **of == 0).count());
        }
        assert_eq!(
            (primaries, replicas),
            ((2..=7).collect(), (0..=3).collect())
        );
    }
}
