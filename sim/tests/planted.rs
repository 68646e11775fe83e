//! Bugs planted in the engine must be found within a number of worlds; harmless changes must cause no violation.
//!
//! `cargo test -p reprise-sim --features planted --test planted`. A planted bug applies to the whole process, so this
//! is a single test. The numbers of worlds are at least three times what was needed when they were set, because the
//! meaning of a seed changes with the engine. The output shows what is needed now, and `reprise-sim --plant BUG --runs
//! N --all` says how many worlds find a bug.
#![cfg(feature = "planted")]

use reprise_engine::planted::Bug;
use reprise_sim::apps::{AppPlan, Job};
use reprise_sim::faults::Fault;
use reprise_sim::fleet;
use reprise_sim::node::Program;
use reprise_sim::plan::{Kind, Plan};
use reprise_sim::resharding::shard_of;
use reprise_sim::scenario_file::{self, Scenario};
use reprise_sim::time::MS;
use reprise_sim::workload::Act;
use reprise_sim::world::{self, Options};

/// A process is killed while it writes its log; the next one reads the log and serves clients; then power fails. Syncs
/// are slow and only one client writes: a sync after any write covers all earlier writes.
fn killed_before_power_failure(plan: &mut Plan) {
    plan.disk.sync_us = 100 * MS;
    let readers = plan.clients.len() - 1;
    for client in &mut plan.clients[..readers] {
        client.ops.iter_mut().for_each(|op| op.act = Act::Audit);
    }
    let rounds = (1100..plan.chaos_until / MS).step_by(400);
    let pair = |at: u64| {
        let (node, after) = (0, (at % 7) as u32);
        let crash = |power, for_us| Fault::Crash {
            node,
            power,
            after,
            for_us,
        };
        [
            (at * MS, crash(false, 10 * MS)),
            ((at + 90 + at % 120) * MS, crash(true, 10 * MS)),
        ]
    };
    plan.faults = rounds.flat_map(pair).collect();
}

fn unchanged(_: &mut Plan) {}

/// A client debugs scripts while slow snapshots are made all the time.
fn with_script_debugger(plan: &mut Plan) {
    plan.script_debug_client = true;
    for program in &mut plan.programs {
        if let Program::Engine(directives) = program {
            directives.push(("rdb-key-save-delay", "5000".into()));
        }
    }
    let rounds = (1000..plan.chaos_until / MS).step_by(400);
    let line = "BGREWRITEAOF";
    plan.faults = rounds
        .map(|at| (at * MS, Fault::Command { node: 0, line }))
        .collect();
}

/// Two servers take turns as the primary. The others follow the new one just long enough to vote for it, return to the
/// old one, and follow the new one again.
fn with_wavering_replicas(plan: &mut Plan) {
    const FOLLOW: [&str; 2] = ["REPLICAOF 10.0.0.1 6379", "REPLICAOF 10.0.0.2 6379"];
    plan.faults.clear();
    for (round, at) in (1500..plan.chaos_until / MS).step_by(1500).enumerate() {
        let (old, new) = (round % 2, 1 - round % 2);
        let moment = (plan.net.link.latency_mean_us + plan.disk.sync_us) * (2 + round as u64 * 3);
        let mut order = |after_us, node: usize, line| {
            let node = node as u16;
            plan.faults
                .push((at * MS + after_us, Fault::Command { node, line }));
        };
        order(0, new, "REPLICAOF NO ONE");
        for node in 2..plan.programs.len() {
            order(0, node, FOLLOW[new]);
            order(moment.min(500 * MS), node, FOLLOW[old]);
            order(900 * MS, node, FOLLOW[new]);
        }
        order(900 * MS, old, FOLLOW[new]);
    }
}

/// The replicas' disks are slow. Then power fails everywhere, and the replicas go on without the primary.
fn with_replicas_left_alone(plan: &mut Plan) {
    let crash = |node, for_us| Fault::Crash {
        node,
        power: true,
        after: 0,
        for_us,
    };
    plan.faults = vec![(2000 * MS, crash(0, plan.chaos_until))];
    for node in 1..plan.programs.len() as u16 {
        let slow = Fault::SlowSync {
            node,
            mean_us: 2000 * MS,
            for_us: 500 * MS,
        };
        plan.faults
            .extend([(1500 * MS, slow), (2000 * MS, crash(node, 10 * MS))]);
    }
    plan.faults.push((2100 * MS, Fault::Promote { node: 1 }));
}

/// Slots move to the first shard from one whose disk is slow. While they wait for that disk, the target is cut off from
/// its replicas. It is told to take the slots, and then loses power.
fn with_target_cut_off(plan: &mut Plan) {
    let (order, cut, end) = (3000 * MS, 3200 * MS, 5000 * MS);
    let slow = Fault::SlowSync {
        node: 2,
        mean_us: 800 * MS,
        for_us: 500 * MS,
    };
    plan.faults = vec![(order, slow)];
    for group in 0..plan.groups {
        let reshard = Fault::Reshard {
            group,
            step: 1,
            around: 0,
            pulls: false,
        };
        plan.faults.push((order, reshard));
    }
    for to in (1..plan.programs.len() as u16).filter(|node| shard_of(*node) == 0) {
        let (from, for_us) = (0, plan.chaos_until - cut);
        plan.faults.push((cut, Fault::Clog { from, to, for_us }));
    }
    let crash = Fault::Crash {
        node: 0,
        power: true,
        after: 0,
        for_us: plan.chaos_until - end,
    };
    plan.faults.push((end, crash));
}

/// The first primary is cut off from its replicas while operators begin to move its slots key by key, and then loses
/// power.
fn with_source_cut_off(plan: &mut Plan) {
    let (cut, end) = (2100 * MS, 3900 * MS);
    plan.apps.iter_mut().for_each(|app| app.pause_us = MS);
    let crash = Fault::Crash {
        node: 0,
        power: true,
        after: 0,
        for_us: plan.chaos_until - end,
    };
    plan.faults = vec![(end, crash)];
    for to in (1..plan.programs.len() as u16).filter(|node| shard_of(*node) == 0) {
        let (from, for_us) = (0, plan.chaos_until - cut);
        plan.faults.push((cut, Fault::Clog { from, to, for_us }));
    }
}

/// The replicas of a cluster lose their links and cannot open new ones, while the bus goes on. Then they are told to
/// take over.
fn with_lagging_replicas(plan: &mut Plan) {
    plan.faults.clear();
    for primary in 0..3 {
        let (node, order) = (primary + 3, |node, line| Fault::Command { node, line });
        plan.faults.extend([
            (
                4000 * MS,
                Fault::Refuse {
                    node: primary,
                    for_us: 3000 * MS,
                },
            ),
            (4000 * MS, order(node, "CLIENT KILL TYPE master")),
            (5000 * MS, order(node, "CLUSTER FAILOVER")),
        ]);
    }
}

/// The bank works as fast as it can, and nobody else does, while power fails again and again.
fn with_bank_alone(plan: &mut Plan) {
    plan.set_operations(&[]);
    plan.apps = vec![AppPlan {
        job: Job::Bank,
        pause_us: MS,
    }];
    (plan.acl_client, plan.script_debug_client) = (false, false);
    let crash = Fault::Crash {
        node: 0,
        power: true,
        after: 0,
        for_us: MS,
    };
    plan.chaos_until = 4000 * MS;
    plan.faults = (1000..4000)
        .step_by(200)
        .map(|at| (at * MS, crash))
        .collect();
}

/// A client caches a key that nobody touches until it expires.
fn with_expiring_key(plan: &mut Plan) {
    plan.set_operations(&[]);
    plan.groups = 1;
    plan.apps = vec![AppPlan {
        job: Job::Cache,
        pause_us: 20 * MS,
    }];
    let line = "SET {g0}s0 x PX 300";
    plan.faults = vec![(1000 * MS, Fault::Command { node: 0, line })];
}

/// Gives the plan one of the seeds that are run twice.
fn run_twice(plan: &mut Plan) {
    plan.seed = plan.seed * 100 + 7;
}

/// A scenario with a planted bug must break its invariant with its own seed or one of the next.
const SCENARIO_SEEDS: u64 = 100;

type Change = fn(&mut Plan);
type Case = (Bug, Kind, u64, Change);

#[test]
fn planted_bugs_are_found_and_harmless_changes_pass() {
    let bugs: &[Case] = &[
        (Bug::AcknowledgesBeforeSync, Kind::Always, 60, unchanged),
        (
            Bug::AcknowledgesBeforeSync,
            Kind::Synchronous,
            100,
            unchanged,
        ),
        (Bug::AcknowledgesBeforeSync, Kind::Sentinel, 200, unchanged),
        (
            Bug::AcknowledgesFromMemory,
            Kind::Synchronous,
            200,
            with_replicas_left_alone,
        ),
        (
            Bug::BreaksPromise,
            Kind::Synchronous,
            400,
            with_wavering_replicas,
        ),
        (Bug::AsksAtOnce, Kind::KeyByKey, 300, with_source_cut_off),
        (Bug::ForgetsOpenSlots, Kind::KeyByKey, 400, unchanged),
        (Bug::ChangesKeysInTransit, Kind::KeyByKey, 200, unchanged),
        (Bug::ChecksQueuedOnly, Kind::Always, 20, unchanged),
        (Bug::ContinuesAnything, Kind::Replicated, 200, unchanged),
        (
            Bug::CountsLaggingReplicas,
            Kind::VariedReplicated,
            50,
            unchanged,
        ),
        (
            Bug::CountsUnsyncedLog,
            Kind::VariedReplicated,
            60,
            unchanged,
        ),
        (
            Bug::CountsUnsyncedReplicas,
            Kind::VariedReplicated,
            60,
            unchanged,
        ),
        (Bug::DeadlinesAsSpans, Kind::Always, 150, unchanged),
        (Bug::ElectsForeignData, Kind::Cluster, 200, unchanged),
        (
            Bug::EvictsLastingKeys,
            Kind::VariedReplicated,
            900,
            unchanged,
        ),
        (Bug::ExpiresAtFixedRate, Kind::FullLoad, 50, unchanged),
        (Bug::ExpiresInSilence, Kind::Replicated, 100, unchanged),
        (Bug::FailsWithoutMajority, Kind::Cluster, 300, unchanged),
        (Bug::ForgetsClusterSync, Kind::Cluster, 200, unchanged),
        (Bug::ForgetsDeletions, Kind::Always, 40, unchanged),
        (Bug::ForgetsPromise, Kind::Synchronous, 600, unchanged),
        (Bug::ForgetsSync, Kind::Always, 60, unchanged),
        (Bug::ForgetsSyncDir, Kind::Always, 100, unchanged),
        (
            Bug::HandsOverEarly,
            Kind::Cluster,
            30,
            with_lagging_replicas,
        ),
        (
            Bug::KeepsBlockedAtDemotion,
            Kind::VariedReplicated,
            100,
            unchanged,
        ),
        (
            Bug::KeepsCachesAtExpiry,
            Kind::Always,
            20,
            with_expiring_key,
        ),
        (
            Bug::KeepsCachesAtFlush,
            Kind::VariedReplicated,
            300,
            unchanged,
        ),
        (
            Bug::ForgetsDraftedEffect,
            Kind::VariedReplicated,
            200,
            unchanged,
        ),
        (Bug::HeedsChangeLog, Kind::VariedReplicated, 100, run_twice),
        (Bug::IgnoresLocks, Kind::VariedReplicated, 100, unchanged),
        (Bug::KeepsListeners, Kind::Always, 20, unchanged),
        (Bug::KeepsRehearsals, Kind::Always, 30, with_script_debugger),
        (
            Bug::KillsWritingScripts,
            Kind::VariedReplicated,
            200,
            unchanged,
        ),
        (Bug::LeadsWithOldData, Kind::Synchronous, 150, unchanged),
        (Bug::LeadsWithoutMajority, Kind::Sentinel, 600, unchanged),
        (Bug::LeadsWithoutQuorum, Kind::Synchronous, 150, unchanged),
        (Bug::LeavesOldPrimary, Kind::Sentinel, 60, unchanged),
        (Bug::RepeatsScripts, Kind::Always, 150, unchanged),
        (Bug::RepeatsTransactions, Kind::Always, 150, unchanged),
        (Bug::ScriptsInSilence, Kind::Cluster, 60, unchanged),
        (
            Bug::ClaimsUnsafeSlots,
            Kind::Resharding,
            300,
            with_target_cut_off,
        ),
        (Bug::MovesWithoutChanges, Kind::Resharding, 60, unchanged),
        (Bug::ServesOfferedSlots, Kind::Resharding, 60, unchanged),
        (Bug::SkipsLongWrites, Kind::Replicated, 40, unchanged),
        (Bug::SplitsTransactions, Kind::Always, 400, unchanged),
        (Bug::SplitsTransactions, Kind::Always, 200, with_bank_alone),
        (Bug::TrustsGossipCount, Kind::VariedCluster, 150, unchanged),
        (
            Bug::TrustsLoadedTail,
            Kind::Always,
            600,
            killed_before_power_failure,
        ),
        (
            Bug::TrustsRestartedMember,
            Kind::Synchronous,
            1000,
            unchanged,
        ),
        (Bug::VotesTwice, Kind::Cluster, 300, unchanged),
        (Bug::VotesTwice, Kind::Sentinel, 300, unchanged),
        (Bug::WatchesNothing, Kind::Always, 120, unchanged),
        (Bug::WinsWithoutMajority, Kind::Cluster, 30, unchanged),
    ];
    // Without a bug, the special plans must cause no violation.
    let special: &[(Kind, Change)] = &[
        (Kind::Always, killed_before_power_failure),
        (Kind::Always, with_bank_alone),
        (Kind::Always, with_expiring_key),
        (Kind::Always, with_script_debugger),
        (Kind::Cluster, with_lagging_replicas),
        (Kind::Resharding, with_target_cut_off),
        (Kind::Synchronous, with_replicas_left_alone),
        (Kind::Synchronous, with_wavering_replicas),
        (Kind::VariedReplicated, run_twice),
    ];
    for &(kind, tell) in special {
        let report = fleet::run(kind, 1..31, tell);
        assert!(
            report.failures.is_empty(),
            "\n{}",
            report.describe_failures()
        );
    }
    let mut missed = Vec::new();
    for &(bug, kind, worlds, tell) in bugs {
        let report = fleet::run_until(kind, 1..1 + worlds, 1, |plan| {
            tell(plan);
            plan.planted = Some(bug);
        });
        match report.failures.first() {
            Some(found) => println!(
                "{bug:?}: found as {} after {} of {worlds} worlds",
                found.invariant, report.worlds
            ),
            None => missed.push((bug, kind, worlds)),
        }
    }
    for path in scenario_file::all().expect("the folder can be listed") {
        let Scenario { plan, breaks } = scenario_file::read(&path).expect("a scenario");
        let Some(bug) = plan.planted else { continue };
        let fails = |offset: &u64| {
            let plan = Plan {
                seed: plan.seed.wrapping_add(*offset),
                ..plan.clone()
            };
            let violations = world::run(&plan, Options::default()).violations;
            violations
                .first()
                .is_some_and(|violation| violation.invariant == breaks)
        };
        match (0..SCENARIO_SEEDS).find(fails) {
            Some(offset) => println!(
                "{bug:?}: found as {breaks} in its scenario after {} runs",
                offset + 1
            ),
            None => missed.push((bug, plan.kind, SCENARIO_SEEDS)),
        }
    }
    assert!(missed.is_empty(), "not found: {missed:?}");
    for (change, kind) in [
        (Bug::KeepsHouseOften, Kind::Always),
        (Bug::KeepsHouseOften, Kind::Replicated),
        (Bug::LazyExpiryOnly, Kind::EverySec),
        (Bug::LazyExpiryOnly, Kind::Replicated),
    ] {
        let report = fleet::run(kind, 1..61, |plan| plan.planted = Some(change));
        assert!(
            report.failures.is_empty(),
            "{change:?} is harmless:\n{}",
            report.describe_failures()
        );
    }
}
