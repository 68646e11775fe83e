//! The variations that come to worlds whose replies wait for replicas, or whose slots move.

use super::{
    DESTRUCTIVE, HARMLESS, Variation, add_app, add_caches, add_damaged_packets, add_eviction,
    add_memory_limit, add_orders, add_refusals, add_silence, add_slow_snapshots, add_small_buffers,
    add_waitaof, draw,
};
use crate::apps::Job;
use crate::plan::{Kind, Plan};
use crate::rng::{Concern, Rng};
use crate::time::MS;

/// Adds some of them, or none. (Most draw once more whether they come.)
pub(crate) fn add(plan: &mut Plan) {
    let variations: [(u64, Variation); 14] = [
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
        (200, add_databases),
        (100, add_silence),
        (100, add_small_buffers),
        (100, add_more_copies),
    ];
    draw(plan, Concern::LentVariation, &variations);
}

/// Beside the append-only file. If a save fails, the server refuses writes and `PING`.
fn add_save_points(plan: &mut Plan, _: &mut Rng) {
    plan.configure("save", "1 5");
}

/// Operators change on single servers for how many replicas a reply waits.
fn add_more_copies(plan: &mut Plan, rng: &mut Rng) {
    if plan.kind.is_synchronous() && plan.servers() >= 3 {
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
