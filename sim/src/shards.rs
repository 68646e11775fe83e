//! Draws worlds of the kind `shards`: a cluster with `group-shards`, whose slots move as in the worlds of
//! [`resharding`], with faults that are [aimed](crate::aim) at elections and changes of members.
//!
//! No operator helps it. Nothing may be lost, and once a shard is in step it must go on without any one node.

use crate::aim::Blow;
use crate::faults::Fault;
use crate::plan::{Kind, Plan};
use crate::resharding::{self, SHARDS, shard_of};
use crate::rng::{Concern, Rng};
use crate::time::{MS, SEC};
use crate::varied::{self, Variation};
use crate::{group, members, tuning};

/// Draws a world.
pub(crate) fn plan(seed: u64) -> Plan {
    let rng = &mut Rng::new(seed, Concern::Group);
    let nodes = *rng.pick(&[4, 6, 6, 6, 6, 6, 7, 9]);
    let mut plan = resharding::with_group_shards(seed, nodes);
    plan.kind = Kind::Shards;
    vary(plan)
}

/// Adds faults and settings to a cluster with `group-shards`, whose slots may also move key by key.
pub(crate) fn vary(mut plan: Plan) -> Plan {
    let rng = &mut Rng::new(plan.seed, Concern::Variety);
    let variations: [(u64, Variation); 12] = [
        (700, add_aimed_faults),
        (400, add_forced_failovers),
        (300, add_lost_disk),
        (200, add_moved_member),
        (150, add_reset),
        (100, add_second_primary),
        (100, add_passive_nodes),
        (200, add_late_directives),
        (300, add_applications),
        (300, varied::add_rare_settings),
        (1000, tuning::add_for_group),
        (150, crate::group::add_passwords),
    ];
    varied::draw(&mut plan, Concern::GroupVariation, &variations);
    // (Who moves keys knows the nodes by their first addresses.)
    if !plan.moves_keys() {
        members::add_new_addresses(&mut plan);
    }
    // More time, so that all shards are in step when one node stays away.
    if rng.chance(400) {
        plan.chaos_until += 8 * SEC;
    }
    plan.faults.sort_by_key(|(at, _)| *at);
    plan
}

fn add_aimed_faults(plan: &mut Plan, rng: &mut Rng) {
    use Blow::*;
    let blows = [
        Crash,
        PowerFailure,
        Shutdown,
        Pause,
        Isolation,
        Muting,
        Deafness,
        SlowSync,
    ];
    group::aim_blows(plan, rng, blows.into());
}

fn add_forced_failovers(plan: &mut Plan, rng: &mut Rng) {
    let lines = [
        "CLUSTER FAILOVER FORCE",
        "CLUSTER FAILOVER TAKEOVER",
        "GROUP HANDOVER",
    ];
    varied::add_orders(plan, rng, 1000, &lines);
}

/// A node keeps only its `nodes.conf`, if its shard is in step then.
fn add_lost_disk(plan: &mut Plan, rng: &mut Rng) {
    let (node, for_us) = (
        rng.below(plan.servers().into()) as u16,
        rng.log_range(5 * MS, 4 * SEC),
    );
    let at = rng.range(2 * SEC, plan.chaos_until);
    plan.faults.push((at, Fault::Wipe { node, for_us }));
}

/// A replica is sent to another shard, and often told to take over there at once.
fn add_moved_member(plan: &mut Plan, rng: &mut Rng) {
    if members::takes_a_member(plan) || plan.moves_keys() {
        return;
    }
    let node = rng.range(SHARDS.into(), u64::from(plan.servers()) - 1) as u16;
    let primary = shard_of(node + rng.range(1, 2) as u16);
    // The operator repeats an order for five seconds: none is left when the faults end.
    let at = rng.range(SEC, plan.chaos_until - 6 * SEC);
    plan.faults.push((at, Fault::Replicate { node, primary }));
    if rng.chance(700) {
        let line = *rng.pick(&["CLUSTER FAILOVER FORCE", "CLUSTER FAILOVER TAKEOVER"]);
        plan.faults
            .push((at + rng.log_range(MS, SEC), Fault::Command { node, line }));
    }
}

fn add_reset(plan: &mut Plan, rng: &mut Rng) {
    if !members::takes_a_member(plan) {
        let (node, for_us) = (
            rng.below(plan.servers().into()) as u16,
            rng.log_range(20 * MS, 4 * SEC),
        );
        let at = rng.range(SEC, plan.chaos_until - 6 * SEC);
        plan.faults.push((at, Fault::Dismiss { node, for_us }));
    }
}

/// The first replica takes over with a map that lacks some of its shard's slots.
fn add_second_primary(plan: &mut Plan, _: &mut Rng) {
    // (`DELSLOTS` overrules the marks of slots that move key by key.)
    if plan.moves_keys() {
        return;
    }
    // The node may be the primary by then. On that, `DELSLOTS` would be an order not to serve the slots any more.
    let line = "EVAL return(redis.call('CLUSTER','NODES'):find('myself,slave')\
                and(redis.call('CLUSTER','DELSLOTSRANGE',0,3000))) 0 ; CLUSTER FAILOVER TAKEOVER";
    (plan.faults).push((1500 * MS, Fault::Command { node: SHARDS, line }));
}

fn add_passive_nodes(plan: &mut Plan, rng: &mut Rng) {
    tuning::add_passive_replicas(plan, rng);
}

/// The cluster begins without the directive, and its nodes get it one after the other before the other faults.
fn add_late_directives(plan: &mut Plan, rng: &mut Rng) {
    plan.faults.iter_mut().for_each(|(at, _)| *at += 3 * SEC);
    plan.chaos_until += 3 * SEC;
    for node in 0..plan.servers() {
        let restarts = false;
        (plan.faults).push((rng.range(SEC, 3 * SEC), Fault::Declare { node, restarts }));
    }
}

fn add_applications(plan: &mut Plan, rng: &mut Rng) {
    if !plan.moves_keys() {
        varied::add_applications(plan, rng);
    }
}
