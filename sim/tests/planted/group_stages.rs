//! Changes of a plan with a group after which a rare bug shows in few worlds.

use reprise_sim::aim::Blow;
use reprise_sim::apps::{AppPlan, Job};
use reprise_sim::faults::{Fault, Order};
use reprise_sim::group::stage;
use reprise_sim::node::Program;
use reprise_sim::plan::Plan;
use reprise_sim::time::{MS, SEC};

/// Requests pile up at a paused leader, while the others go on.
pub(crate) fn with_paused_leader(plan: &mut Plan) {
    let pause = Blow::Pause.after_leader(0, 1500 * MS);
    stage(plan, 3, "always", &[(0, pause)]);
    for client in &mut plan.clients {
        (client.settings.depth, client.settings.timeout_us) = (30, 3 * SEC);
    }
}

pub(crate) fn with_isolated_leader(plan: &mut Plan) {
    let isolation = Blow::Isolation.after_leader(0, 2 * SEC);
    stage(plan, 3, "always", &[(0, isolation)]);
}

/// One clock runs as much slower than the others as leases allow.
pub(crate) fn with_slow_clock(plan: &mut Plan) {
    with_isolated_leader(plan);
    plan.clocks = vec![(0, -110_000), (0, 110_000), (0, 110_000)];
    plan.clock_slack_us = u64::MAX;
}

pub(crate) fn with_suspended_member(plan: &mut Plan) {
    let (node, for_us) = (0, 1500 * MS);
    stage(plan, 3, "always", &[(0, Fault::Suspend { node, for_us })]);
}

/// The followers restart just when their leader is cut off.
pub(crate) fn with_followers_restarting(plan: &mut Plan) {
    let faults = [
        Blow::Isolation.after_leader(0, 2 * SEC),
        Blow::Crash.after_leader(1, 5 * MS),
        Blow::Crash.after_leader(2, 5 * MS),
    ];
    stage(plan, 3, "always", &faults.map(|fault| (0, fault)));
}

/// All lose power while syncs are slow on the followers, and the leader is the last to return.
pub(crate) fn with_leader_returning_last(plan: &mut Plan) {
    let round = [
        (0, Blow::SlowSync.after_leader(1, 400 * MS)),
        (0, Blow::SlowSync.after_leader(2, 400 * MS)),
        (300 * MS, Blow::PowerFailure.after_leader(1, 5 * MS)),
        (300 * MS, Blow::PowerFailure.after_leader(2, 5 * MS)),
        (300 * MS, Blow::PowerFailure.after_leader(0, 2 * SEC)),
    ];
    stage(plan, 3, "always", &round);
}

/// The last thing that happens is that all get SIGTERM.
pub(crate) fn with_orderly_stop_of_all(plan: &mut Plan) {
    stage(plan, 3, "everysec", &[]);
    let at = plan.chaos_until - 500 * MS;
    plan.faults = Vec::from_iter((0..3).map(|node| (at, Blow::Shutdown.on(node, SEC))));
}

/// The first leader removes itself, and the other two restart before it can hand over.
pub(crate) fn with_removed_leader(plan: &mut Plan) {
    stage(plan, 3, "always", &[]);
    let (order, node) = (Order::Remove, 0);
    plan.faults = vec![(SEC, Fault::Order { order, node })];
    let at = SEC + plan.seed % 40 * MS;
    plan.faults.push((at, Fault::CrashAll { for_us: 5 * MS }));
}

/// A member misses how its leader is elected again, and connections come back in any order.
pub(crate) fn with_missed_election(plan: &mut Plan) {
    let order = |node| Fault::Order {
        order: Order::HandOver,
        node,
    };
    let mut round = vec![
        (0, Blow::Isolation.on(2, 400 * MS)),
        (10 * MS, order(1)),
        (200 * MS, order(0)),
    ];
    let stall = |pick| Fault::Stall { pick, for_us: SEC };
    let picks = (0..6).map(|index| (plan.seed * 7 + index * 3) as u32);
    round.extend(picks.map(|pick| (390 * MS, stall(pick))));
    stage(plan, 3, "always", &round);
}

/// Only the first member wants to lead. Its disk is slow if it is the one that stays away after the faults.
pub(crate) fn with_reluctant_followers(plan: &mut Plan) {
    stage(plan, 3, "always", &[]);
    plan.chaos_until = SEC;
    plan.configure("replica-priority", "0");
    if let Program::Engine(directives) = &mut plan.programs[0] {
        directives.pop();
    }
}

/// Five members, of which two are impaired after the faults.
pub(crate) fn with_five_members(plan: &mut Plan) {
    stage(plan, 5, "always", &[]);
    plan.chaos_until = 500 * MS;
}

/// One follower hears no more from the first leader, while the others commit its clients' writes. Then the leader loses power.
pub(crate) fn with_lost_replies(plan: &mut Plan) {
    let (from, to, for_us) = (0, 1, 2500 * MS);
    let clog = (0, Fault::Clog { from, to, for_us });
    let death = (200 * MS, Blow::PowerFailure.after_leader(0, 2 * SEC));
    plan.chaos_until = 4 * SEC;
    stage(plan, 3, "always", &[clog, death]);
    plan.set_operations(&[]);
    plan.configure("notify-keyspace-events", "AE");
    let (job, pause_us) = (Job::Converse, 30 * MS);
    plan.apps.push(AppPlan { job, pause_us });
}
