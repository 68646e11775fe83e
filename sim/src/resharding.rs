//! Worlds of the kind `resharding`: a cluster whose slots move all the time, by orders, by `CLUSTER DRAIN` and by
//! `cluster-rebalance`, with faults aimed at the moments in which they change hands.
//!
//! In worlds of the kind `key-by-key` an operator moves them with `CLUSTER SETSLOT` and `MIGRATE` instead.
//!
//! In most of them nothing may be lost at all, whichever node has a key: see `History::as_one_term`.

use crate::apps::{AppPlan, Job};
use crate::faults::{Fault, Menu};
use crate::layout::Layout;
use crate::node::Program;
use crate::plan::{Durability, Kind, Plan};
use crate::rng::{Concern, Rng};
use crate::scenario;
use crate::time::{MS, Micros, SEC};
use crate::workload::Act;

/// The first nodes are the primaries of this many shards.
pub const SHARDS: u16 = 3;

const ORDERS: &[&str] = &[
    "BGREWRITEAOF",
    "BGSAVE",
    "CLUSTER CANCELSLOTMIGRATIONS",
    "CLUSTER DRAIN",
    "CLUSTER DRAIN CANCEL",
    "CLUSTER DRAIN CANCEL",
    "CLUSTER FAILOVER",
    "CLUSTER FAILOVER",
    "CLUSTER MIGRATION CANCEL ALL",
];

/// What keeps the data of the shards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Keeper {
    /// The disks of primaries without replicas.
    Disks,
    /// `group-shards`.
    GroupShards,
    /// Asynchronous replicas, so a failover may lose writes.
    Replicas,
}

/// The shard in which a node begins: shards take turns in getting replicas.
pub fn shard_of(node: u16) -> u16 {
    node % SHARDS
}

/// Who was in which shard, and when.
#[derive(Debug, Default)]
pub struct Shards {
    /// When a node has gone to another shard: the time, the node and the shard.
    changes: Vec<(Micros, u16, u16)>,
}

impl Shards {
    /// The shard of a node at some time.
    pub fn of(&self, node: u16, at: Micros) -> u16 {
        let last = (self.changes.iter()).rfind(|(since, one, _)| *one == node && *since <= at);
        last.map_or(shard_of(node), |(.., shard)| *shard)
    }

    /// A node follows another one. Returns whether that takes it to another shard.
    pub(crate) fn on_follow(&mut self, now: Micros, node: u16, primary: u16) -> bool {
        let shard = self.of(primary, now);
        let is_new = shard != self.of(node, now);
        self.changes.extend(is_new.then_some((now, node, shard)));
        is_new
    }
}

/// Draws the plan of a seed. Its network, disks and clients are those of a world of the kind `cluster`.
pub fn plan(seed: u64) -> Plan {
    let rng = &mut Rng::new(seed, Concern::Resharding);
    let (keeper, nodes) = match rng.below(10) {
        0..=6 => (Keeper::Disks, SHARDS),
        _ => (Keeper::Replicas, rng.range(5, 7) as u16),
    };
    with_migrations(seed, keeper, nodes, rng)
}

/// Like `plan`, for `nodes` nodes with `group-shards`.
pub(crate) fn with_group_shards(seed: u64, nodes: u16) -> Plan {
    let rng = &mut Rng::new(seed, Concern::Resharding);
    with_migrations(seed, Keeper::GroupShards, nodes, rng)
}

/// A cluster of `nodes` nodes with `group-shards`, which moves no slots by itself. Its faults are still to be replaced.
pub(crate) fn with_still_slots(seed: u64, nodes: u16) -> Plan {
    let rng = &mut Rng::new(seed, Concern::Resharding);
    still_cluster(seed, Keeper::GroupShards, nodes, rng)
}

/// A cluster that loses nothing, and has no `cluster-rebalance`.
fn still_cluster(seed: u64, keeper: Keeper, nodes: u16, rng: &mut Rng) -> Plan {
    let mut plan = scenario::basic_plan(seed, Kind::Cluster);
    let mut directives = directives(keeper, rng);
    directives.retain(|(name, _)| !name.starts_with("cluster-rebalance"));
    set_shards(&mut plan, nodes, directives);
    plan.durability = Durability::All;
    plan
}

fn with_migrations(seed: u64, keeper: Keeper, nodes: u16, rng: &mut Rng) -> Plan {
    let mut plan = scenario::basic_plan(seed, Kind::Cluster);
    let directives = directives(keeper, rng);
    plan.kind = Kind::Resharding;
    set_shards(&mut plan, nodes, directives);
    plan.durability = if keeper == Keeper::Replicas {
        Durability::Nothing
    } else {
        Durability::All
    };
    plan.chaos_until = plan.chaos_until.min(14 * SEC);
    let clock = plan.clock_slack_us == u64::MAX && rng.chance(400);
    let menu = Menu {
        commands: ORDERS,
        wipe: false,
        every_us: rng.log_range(300 * MS, 5 * SEC),
        ..scenario::menu(rng, Kind::Cluster, nodes, clock)
    };
    // (A primary that has just started serves after two seconds.)
    plan.faults = menu.schedule(rng, 2 * SEC, plan.chaos_until);
    let moves = moves(&plan, rng);
    plan.faults.extend(moves);
    plan.faults.sort_by_key(|(at, _)| *at);
    plan
}

/// Draws a world of the kind `key-by-key`: three shards that lose nothing. They are single primaries, or groups that fail over.
pub(crate) fn key_by_key(seed: u64) -> Plan {
    let rng = &mut Rng::new(seed, Concern::Resharding);
    match rng.chance(300) {
        true => with_moved_keys(seed, Keeper::GroupShards, *rng.pick(&[5, 6, 6, 7]), rng),
        false => with_moved_keys(seed, Keeper::Disks, SHARDS, rng),
    }
}

fn with_moved_keys(seed: u64, keeper: Keeper, nodes: u16, rng: &mut Rng) -> Plan {
    let mut plan = still_cluster(seed, keeper, nodes, rng);
    plan.kind = Kind::KeyByKey;
    let versions = &mut Rng::new(seed, Concern::Versions);
    if keeper == Keeper::Disks && versions.chance(200) {
        plan.plain_nodes = (0..nodes).filter(|_| versions.chance(300)).collect();
    }
    plan.chaos_until = plan.chaos_until.min(14 * SEC);
    // (For failovers to meet open slots, many must be open for long.)
    let (movers, pause_us) = match keeper {
        Keeper::GroupShards if rng.chance(800) => (plan.groups, rng.log_range(30 * MS, 500 * MS)),
        _ => (1, rng.log_range(100, 100 * MS)),
    };
    let job = Job::MoveSlots;
    plan.apps = vec![AppPlan { job, pause_us }; movers.into()];
    // As in Redis, a script fails half-way if it deletes a key of a slot that is being moved, and then uses it again.
    for planned in plan.clients.iter_mut().flat_map(|client| &mut client.ops) {
        if let Act::Scripted(a, b, c) = planned.act {
            planned.act = Act::Many(a, b, c);
        }
    }
    // `MIGRATE` sends the time that a key has left, so its deadline moves by however long that takes.
    plan.clock_slack_us = u64::MAX;
    let clock = rng.chance(200);
    let menu = Menu {
        commands: &["BGREWRITEAOF", "BGSAVE"],
        wipe: false,
        every_us: rng.log_range(100 * MS, 3 * SEC),
        ..scenario::menu(rng, Kind::Cluster, nodes, clock)
    };
    plan.faults = menu.schedule(rng, 2 * SEC, plan.chaos_until);
    if keeper != Keeper::Disks {
        let failovers = failovers(nodes, plan.chaos_until, rng);
        plan.faults.extend(failovers);
        plan.faults.sort_by_key(|(at, _)| *at);
    }
    plan
}

/// Orders to take over, and first primaries that stay away until they are replaced. Their replicas have often missed
/// their last writes.
fn failovers(nodes: u16, until: Micros, rng: &mut Rng) -> Vec<(Micros, Fault)> {
    let every_us = rng.log_range(300 * MS, 3 * SEC);
    let (mut faults, mut at) = (Vec::new(), 2 * SEC);
    loop {
        at += 1 + rng.exponential(every_us);
        if at >= until {
            return faults;
        }
        if rng.chance(700) {
            let (node, line) = (rng.below(nodes.into()) as u16, "CLUSTER FAILOVER");
            faults.push((at, Fault::Command { node, line }));
            continue;
        }
        let (node, lag_us) = (rng.below(SHARDS.into()) as u16, rng.below(SEC));
        for to in (SHARDS..nodes).filter(|to| shard_of(*to) == node) {
            let (from, for_us) = (node, lag_us + 100 * MS);
            faults.push((at, Fault::Clog { from, to, for_us }));
        }
        at += lag_us;
        let (power, after, for_us) = (true, 0, rng.range(3 * SEC, 5 * SEC));
        faults.push((
            at,
            Fault::Crash {
                node,
                power,
                after,
                for_us,
            },
        ));
        at += for_us / 2;
    }
}

/// Gives a cluster `nodes` nodes, all with the same directives.
fn set_shards(plan: &mut Plan, nodes: u16, directives: Vec<(&'static str, String)>) {
    // (With them slots would move key by key, and an operator would have to finish what a fault interrupts.)
    plan.plain_nodes.clear();
    plan.programs = vec![Program::Engine(directives); usize::from(nodes)];
    plan.layout = Some(Layout {
        primaries: SHARDS,
        replicas_of: (SHARDS..nodes).map(shard_of).collect(),
    });
    plan.clocks = (plan.clocks.iter().cycle().take(usize::from(nodes)))
        .copied()
        .collect();
    (plan.acl_client, plan.script_debug_client) = (false, false);
    plan.clients
        .iter_mut()
        .for_each(|client| client.settings.nodes = nodes);
}

fn directives(keeper: Keeper, rng: &mut Rng) -> Vec<(&'static str, String)> {
    let mut directives = vec![
        ("save", "\"\""),
        ("protected-mode", "no"),
        ("cluster-enabled", "yes"),
        ("cluster-node-timeout", "2000"),
        ("cluster-config-file", "nodes.conf"),
        ("cluster-forward-timeout", "3000"),
        ("repl-diskless-sync-delay", "0"),
        ("repl-timeout", "10"),
        ("repl-ping-replica-period", "1"),
        ("appendonly", "yes"),
    ];
    if keeper != Keeper::Replicas {
        directives.push(("appendfsync", "always"));
    }
    if keeper == Keeper::GroupShards {
        directives.push(("group-shards", "yes"));
    }
    // (The checker knows a shard by its nodes, and a primary without replicas would become one.)
    if keeper != Keeper::GroupShards && (keeper != Keeper::Replicas || rng.chance(500)) {
        directives.push(("cluster-allow-replica-migration", "no"));
    }
    let options = [
        (300, "cluster-forward", "yes"),
        (200, "aof-use-rdb-preamble", "no"),
        (200, "cluster-allow-cross-slot", "yes"),
    ];
    let chosen = options
        .into_iter()
        .filter(|(per_mille, ..)| rng.chance(*per_mille));
    directives.extend(chosen.map(|(_, name, value)| (name, value)));
    if rng.chance(300) {
        directives.push((
            "cluster-rebalance",
            *rng.pick(&["slots", "slots", "memory", "load"]),
        ));
        directives.push(("cluster-rebalance-rate", "100000"));
    }
    directives
        .into_iter()
        .map(|(name, value)| (name, value.into()))
        .collect()
}

/// Orders to move slots. Many are followed by a fault, in about the time that a migration takes.
fn moves(plan: &Plan, rng: &mut Rng) -> Vec<(Micros, Fault)> {
    let nodes = plan.programs.len() as u64;
    let link = plan.net.link;
    let takes_us = 12 * (link.latency_min_us + link.latency_mean_us)
        + 10 * (plan.disk.sync_us + plan.disk.op_us);
    let (every_us, aimed) = (rng.log_range(150 * MS, 2 * SEC), rng.below(700));
    let (mut faults, mut at) = (Vec::new(), 2 * SEC);
    loop {
        at += 1 + rng.exponential(every_us);
        if at + takes_us >= plan.chaos_until {
            return faults;
        }
        let order = Fault::Reshard {
            group: rng.below(u64::from(plan.groups)) as u16,
            step: rng.range(1, u64::from(SHARDS) - 1) as u16,
            around: *rng.pick(&[0, 0, 100, 2000, 16384]),
            pulls: rng.chance(300),
        };
        faults.push((at, order));
        if rng.chance(aimed) {
            let node = if rng.chance(700) {
                rng.below(u64::from(SHARDS))
            } else {
                rng.below(nodes)
            } as u16;
            let when = at + rng.below(takes_us);
            let for_us = rng.log_range(5 * MS, 6 * SEC).min(plan.chaos_until - when);
            faults.push((when, aimed_fault(node, for_us, rng)));
        }
    }
}

fn aimed_fault(node: u16, for_us: u64, rng: &mut Rng) -> Fault {
    match rng.below(6) {
        0 => Fault::Pause { node, for_us },
        1 => Fault::Split {
            mask: 1 << node | u16::from(rng.chance(500)) << 15,
            one_way: rng.chance(300),
            for_us,
        },
        2 => Fault::Clog {
            from: node,
            to: rng.below(u64::from(SHARDS)) as u16,
            for_us,
        },
        _ => Fault::Crash {
            node,
            power: rng.chance(500),
            after: rng.below(6) as u32,
            for_us,
        },
    }
}

/// Whether the nodes of a plan forward commands.
pub(crate) fn forwards(plan: &Plan) -> bool {
    plan.kind.has_group() || plan.programs[0].directive("cluster-forward").is_some()
}
