//! The variations that come to worlds whose servers lose nothing, or whose slots move.

use super::{
    DESTRUCTIVE, HARMLESS, Variation, add_app, add_caches, add_damaged_packets, add_eviction,
    add_memory_limit, add_orders, add_refusals, add_silence, add_slow_snapshots, add_small_buffers,
    add_waitaof, draw,
};
use crate::apps::Job;
use crate::faults::Fault;
use crate::members;
use crate::plan::{Kind, Plan};
use crate::resharding::{SHARDS, shard_of};
use crate::rng::{Concern, Rng};
use crate::time::{MS, SEC};

/// Adds some of them, or none. (Most draw once more whether they come.)
pub(crate) fn add(plan: &mut Plan) {
    let variations: [(u64, Variation); 19] = [
        (200, add_harmless_orders),
        (250, add_caches),
        (250, add_waitaof),
        (500, add_memory_limit),
        (500, add_slow_snapshots),
        (50, add_flushes),
        (500, add_refusals),
        (300, add_damaged_packets),
        (50, add_eviction),
        (100, add_save_points),
        (200, add_forced_failovers),
        (200, add_databases),
        (100, add_silence),
        (100, add_small_buffers),
        (100, add_more_copies),
        (50, add_second_primary),
        (500, add_moved_member),
        (300, add_lost_disk),
        (200, add_late_takeover),
    ];
    draw(plan, Concern::LentVariation, &variations);
}

/// Beside the append-only file. If a save fails, the server refuses writes and `PING`.
fn add_save_points(plan: &mut Plan, _: &mut Rng) {
    plan.configure("save", "1 5");
}

/// Where each shard is a replication group, these lose nothing, either.
fn add_forced_failovers(plan: &mut Plan, rng: &mut Rng) {
    if plan.layout.is_some() && plan.programs[0].is_synchronous() {
        let lines = ["CLUSTER FAILOVER FORCE", "CLUSTER FAILOVER TAKEOVER"];
        let count = rng.range(1, 2) as usize;
        add_orders(plan, rng, 1000, &lines[..count]);
    }
}

/// Just before the chaos, the first replica of the first group takes over with a map that lacks some of its shard's slots.
/// Its primary keeps those, as it would after an election that has crossed a migration.
fn add_second_primary(plan: &mut Plan, rng: &mut Rng) {
    if plan.layout.is_some() && plan.programs[0].is_synchronous() && plan.plain_nodes.is_empty() {
        let line = *rng.pick(&[
            "CLUSTER DELSLOTS 0 ; CLUSTER FAILOVER TAKEOVER",
            "CLUSTER DELSLOTSRANGE 0 3000 ; CLUSTER FAILOVER TAKEOVER",
        ]);
        (plan.faults).push((900 * MS, Fault::Command { node: SHARDS, line }));
    }
}

/// Where each shard is a replication group of three, one member is sent to another shard. Often it is told to take over there
/// at once, and its new primary cannot hear it.
fn add_moved_member(plan: &mut Plan, rng: &mut Rng) {
    let has_groups = plan.programs[0].is_synchronous() && plan.servers() == 3 * SHARDS;
    if plan.kind != Kind::Resharding || !has_groups {
        return;
    }
    let node = rng.range(SHARDS.into(), u64::from(plan.servers()) - 1) as u16;
    let primary = shard_of(node + rng.range(1, 2) as u16);
    // The operator repeats an order for five seconds: none is left when the faults end.
    let at = rng.range(SEC, plan.chaos_until - 6 * SEC);
    plan.faults.push((at, Fault::Replicate { node, primary }));
    if rng.chance(500) {
        let (from, to, for_us) = (node, primary, rng.log_range(10 * MS, 4 * SEC));
        plan.faults.push((at, Fault::Clog { from, to, for_us }));
    }
    if rng.chance(700) {
        let line = *rng.pick(&["CLUSTER FAILOVER FORCE", "CLUSTER FAILOVER TAKEOVER"]);
        let at = at + rng.log_range(MS, SEC);
        plan.faults.push((at, Fault::Command { node, line }));
    }
}

/// Where each shard is a replication group, a replica is cut off while slots move. Its order to take over arrives before
/// it has heard of that. Not beside nodes that speak as Redis does: a second primary among them stays without a quorum.
fn add_late_takeover(plan: &mut Plan, rng: &mut Rng) {
    let moves_slots = matches!(plan.kind, Kind::Resharding | Kind::KeyByKey);
    if !moves_slots || !plan.programs[0].is_synchronous() || !plan.plain_nodes.is_empty() {
        return;
    }
    let node = rng.range(SHARDS.into(), u64::from(plan.servers()) - 1) as u16;
    let at = rng.range(2 * SEC, 3 * SEC);
    let (mask, one_way) = (1 << node, false);
    let for_us = rng.range(4 * SEC, 9 * SEC).min(plan.chaos_until - at);
    let split = Fault::Split {
        mask,
        one_way,
        for_us,
    };
    let line = "CLUSTER FAILOVER TAKEOVER";
    let order = (at + for_us - rng.below(SEC), Fault::Command { node, line });
    plan.faults.extend([(at, split), order]);
}

/// One member of a replication group loses its disk, often the first primary. Not where others may forget writes, too, or all
/// may be needed.
fn add_lost_disk(plan: &mut Plan, rng: &mut Rng) {
    let mut servers = plan.programs[..plan.servers().into()].iter();
    let is_durable =
        servers.all(|p| p.is_synchronous() && p.directive("appendfsync") == Some("always"));
    let changes_copies = plan.faults.iter().any(
        |(_, fault)| matches!(fault, Fault::Command { line, .. } if line.contains("min-replicas-to-ack")),
    );
    if is_durable && !changes_copies && !members::takes_a_member(plan) {
        let any = rng.below(plan.servers().into()) as u16;
        let (node, for_us) = (*rng.pick(&[0, any]), rng.log_range(5 * MS, 4 * SEC));
        let at = rng.range(2 * SEC, plan.chaos_until);
        plan.faults.push((at, Fault::Wipe { node, for_us }));
    }
}

/// Operators change on single servers for how many replicas a reply waits.
fn add_more_copies(plan: &mut Plan, rng: &mut Rng) {
    let shards = plan.layout.as_ref().map_or(1, |layout| layout.primaries);
    // (There members are reset, which a group cannot spare if it waits for all.)
    if plan.kind != Kind::Resharding && plan.servers() >= 3 * shards {
        let lines = [
            "CONFIG SET min-replicas-to-ack 1",
            "CONFIG SET min-replicas-to-ack 2",
        ];
        add_orders(plan, rng, 1000, &lines);
    }
}

/// Slots that have keys in several databases.
fn add_databases(plan: &mut Plan, rng: &mut Rng) {
    if plan.kind == Kind::Resharding {
        plan.configure("cluster-databases", "16");
        let job = *rng.pick(&[Job::BankElsewhere, Job::RandomCommands]);
        if job == Job::RandomCommands || !plan.drops_keys {
            add_app(plan, job, rng.log_range(20 * MS, 300 * MS));
        }
    }
}

/// The [`HARMLESS`] orders that leave a server as durable as it is.
fn add_harmless_orders(plan: &mut Plan, rng: &mut Rng) {
    let mut lines = HARMLESS.to_vec();
    lines.retain(|line| !line.contains("appendfsync"));
    add_orders(plan, rng, 1000, &lines);
}

/// Flushes, in a plan that has its applications already.
fn add_flushes(plan: &mut Plan, rng: &mut Rng) {
    use Job::{Bank, Cache, MoveSlots};
    plan.drops_keys |= add_orders(plan, rng, 1000, DESTRUCTIVE);
    plan.acl_client = false;
    (plan.apps).retain(|app| matches!(app.job, Bank | Cache | MoveSlots));
}
