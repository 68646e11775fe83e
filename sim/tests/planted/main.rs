//! Bugs planted in the engine must be found within a number of worlds; harmless changes must cause no violation.
//!
//! `sim/planted/run` runs these tests.
//!
//! The numbers of worlds are at least three times what was needed when they were set, because the
//! meaning of a seed changes with the engine. The output shows what is needed now, and `sim/planted/run --sim --plant BUG
//! --runs N --all` says how many worlds find a bug.

mod fault_kinds;
mod group_rules;
mod group_stages;
mod invariants;
mod stages;

use group_stages::*;
use reprise_sim::checkers::Invariant;
use reprise_sim::fault_kind::FaultKind;
use reprise_sim::plan::{Kind, Plan};
use reprise_sim::planted::{self, Bug};
use reprise_sim::scenario_file::{self, Scenario};
use reprise_sim::{fleet, panics};
use stages::*;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// As in the simulator's program.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// A planted bug applies to the whole process, so the tests take turns.
fn take_turn() -> MutexGuard<'static, ()> {
    assert!(!planted::ALL.is_empty(), "use sim/planted/run");
    static TURN: Mutex<()> = Mutex::new(());
    TURN.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Whether the case with this name is to be run: all are, unless `PLANTED` lists some.
fn is_chosen(name: &str) -> bool {
    let names = chosen();
    names.is_empty() || names.iter().any(|one| one == name)
}

fn chosen() -> Vec<String> {
    let names = std::env::var("PLANTED").unwrap_or_default();
    names.split_whitespace().map(String::from).collect()
}

/// The first invariant that a world breaks with this bug, or without any.
fn broken(plan: &Plan, planted: Option<Bug>) -> Option<Invariant> {
    let trial = panics::quietly(|| {
        fleet::Trial::run(Plan {
            planted,
            ..plan.clone()
        })
    });
    Some(trial.outcome.violations.first()?.invariant)
}

/// A scenario with a planted bug must break its invariant with its own seed or one of the next.
const SCENARIO_SEEDS: u64 = 100;

/// A bug, and the kind, the number and the stage of the worlds that must find it.
#[rustfmt::skip]
const BUGS: &[(Bug, Kind, u64, Stage)] = &[
    ("AcknowledgesBeforeSync", Kind::Always, 60, unchanged),
    ("AcknowledgesBeforeSync", Kind::Synchronous, 100, unchanged),
    ("AcknowledgesBeforeSync", Kind::Sentinel, 200, unchanged),
    ("AcknowledgesFromMemory", Kind::Group, 200, with_replicas_left_alone),
    ("AcknowledgesTransactionsEarly", Kind::Synchronous, 20, unchanged),
    ("AcknowledgesWhenDeposed", Kind::Synchronous, 400, unchanged),
    ("AsksAtOnce", Kind::KeyByKey, 750, with_source_cut_off),
    ("AsksWhileLoading", Kind::KeyByKey, 100, with_source_loading),
    ("ChangesKeysInTransit", Kind::KeyByKey, 200, unchanged),
    ("ChecksQueuedOnly", Kind::Always, 20, unchanged),
    ("ClaimsUnsafeSlots", Kind::Shards, 300, with_target_cut_off),
    ("ContinuesAnything", Kind::Replicated, 200, unchanged),
    ("CountsLaggingReplicas", Kind::VariedReplicated, 50, unchanged),
    ("CountsUnconfirmed", Kind::Synchronous, 30, unchanged),
    ("CountsUnsyncedLog", Kind::VariedReplicated, 60, unchanged),
    ("CountsUnsyncedReplicas", Kind::VariedReplicated, 60, unchanged),
    ("DeadlinesAsSpans", Kind::Always, 150, unchanged),
    ("DeletesUnconfirmedKeys", Kind::KeyByKey, 30, unchanged),
    ("ElectsForeignData", Kind::Cluster, 200, unchanged),
    ("EvictsLastingKeys", Kind::VariedReplicated, 900, unchanged),
    ("EvictsLastingKeys", Kind::Always, 30, with_tight_memory_alone),
    ("ExpiresAtFixedRate", Kind::FullLoad, 50, unchanged),
    ("ExpiresInSilence", Kind::Replicated, 100, unchanged),
    ("FailsWithoutMajority", Kind::Cluster, 300, unchanged),
    ("FollowsWithoutSync", Kind::Group, 30, with_leader_returning_last),
    ("ForgetsClusterSync", Kind::Cluster, 200, unchanged),
    ("ForgetsDeletions", Kind::Always, 40, unchanged),
    ("ForgetsDraftedEffect", Kind::VariedReplicated, 200, unchanged),
    ("ForgetsOpenSlots", Kind::KeyByKey, 1000, unchanged),
    ("ForgetsOrderlyStop", Kind::Group, 20, with_orderly_stop_of_all),
    ("ForgetsSelectedDb", Kind::Replicated, 60, with_bank_elsewhere),
    ("ForgetsSync", Kind::Always, 60, unchanged),
    ("ForgetsSyncDir", Kind::Always, 100, unchanged),
    ("HandsOverEarly", Kind::Cluster, 30, with_lagging_replicas),
    ("HeedsChangeLog", Kind::VariedReplicated, 100, run_twice),
    ("HeedsLastLeader", Kind::Group, 100, with_removed_leader),
    ("IgnoresLocks", Kind::VariedReplicated, 100, unchanged),
    ("IgnoresSuspension", Kind::Group, 20, with_suspended_member),
    ("KeepsBadDiskInOffice", Kind::Group, 100, with_reluctant_followers),
    ("KeepsBlockedAtDemotion", Kind::VariedReplicated, 300, unchanged),
    ("KeepsBlockedAtMove", Kind::Resharding, 400, unchanged),
    ("KeepsCachesAtExpiry", Kind::Always, 20, with_expiring_key),
    ("KeepsCachesAtFlush", Kind::VariedReplicated, 300, unchanged),
    ("KeepsIdWithoutBacklog", Kind::VariedReplicated, 600, unchanged),
    ("KeepsListeners", Kind::Always, 20, unchanged),
    ("KeepsProtocolAtReset", Kind::Replicated, 20, with_messages_alone),
    ("KeepsRehearsals", Kind::Always, 30, with_script_debugger),
    ("KeepsShardChannels", Kind::Resharding, 30, with_messages_alone),
    ("KillsWritingScripts", Kind::VariedReplicated, 200, unchanged),
    ("LeadsBadDisks", Kind::Group, 400, with_five_members),
    ("LeadsWithoutMajority", Kind::Sentinel, 600, unchanged),
    ("LeaksForwardingLinks", Kind::Resharding, 20, with_forwarded_flushes),
    ("LeavesOldPrimary", Kind::Sentinel, 60, unchanged),
    ("MovesWithoutChanges", Kind::Resharding, 60, unchanged),
    ("MovesWithoutFlush", Kind::Resharding, 200, with_flushes_during_moves),
    ("NullsAsInResp3", Kind::Always, 30, with_many_flushes),
    ("OpensOfferedSlots", Kind::Resharding, 200, with_slots_opened_during_moves),
    ("OpensTakenSlots", Kind::Resharding, 200, with_slots_opened_during_moves),
    ("ReadsNoSnapshot", Kind::Replicated, 60, unchanged),
    ("RejoinsAtOnce", Kind::Cluster, 60, unchanged),
    ("RepeatsForwardedWrites", Kind::Group, 30, with_lost_replies),
    ("RepeatsScripts", Kind::Always, 150, unchanged),
    ("RepeatsTransactions", Kind::Always, 150, unchanged),
    ("RepliesAtStepDown", Kind::Group, 20, with_isolated_leader),
    ("RunsScriptsInPause", Kind::Cluster, 250, unchanged),
    ("ScriptsInSilence", Kind::Cluster, 60, unchanged),
    ("ServesBeforeSync", Kind::Cluster, 20, unchanged),
    ("ServesOfferedSlots", Kind::Resharding, 60, unchanged),
    ("ServesOnOldLease", Kind::Group, 60, with_paused_leader),
    ("SkipsLongWrites", Kind::Replicated, 40, unchanged),
    ("SpinsWhenIdle", Kind::Always, 5, unchanged),
    ("SplitsTransactions", Kind::Always, 400, unchanged),
    ("SplitsTransactions", Kind::Always, 200, with_bank_alone),
    ("StaysSubReplica", Kind::VariedCluster, 500, unchanged),
    ("TrustsGossipCount", Kind::VariedCluster, 150, unchanged),
    ("TrustsLoadedTail", Kind::Always, 600, killed_before_power_failure),
    ("TrustsWholeLease", Kind::Group, 20, with_slow_clock),
    ("VotesBeforeSync", Kind::Cluster, 20, unchanged),
    ("VotesForOldClaim", Kind::Cluster, 1500, unchanged),
    ("VotesRightAfterStart", Kind::Group, 20, with_followers_restarting),
    ("VotesTwice", Kind::Cluster, 20, unchanged),
    ("VotesTwice", Kind::Sentinel, 300, unchanged),
    ("WatchesNothing", Kind::Always, 120, unchanged),
    ("WinsWithoutMajority", Kind::Cluster, 30, unchanged),
    ("WritesBeyondMaxmemory", Kind::FullLoad, 200, unchanged),
];

const HARMLESS: &[(Bug, Kind)] = &[
    ("KeepsHouseOften", Kind::Always),
    ("KeepsHouseOften", Kind::Replicated),
    ("LazyExpiryOnly", Kind::EverySec),
    ("LazyExpiryOnly", Kind::Replicated),
];

#[test]
fn chosen_names_exist() {
    for name in chosen() {
        let exists = planted::ALL.contains(&name.as_str())
            || Invariant::of_name(&name).is_some_and(|invariant| invariant.name() == name)
            || FaultKind::ALL.iter().any(|fault| fault.name() == name);
        assert!(exists, "{name} is no bug, fault or invariant");
    }
}

#[test]
fn stages_pass_without_a_bug() {
    let _turn = take_turn();
    let special: &[(Kind, Stage)] = &[
        (Kind::Always, killed_before_power_failure),
        (Kind::Always, with_bank_alone),
        (Kind::Always, with_expiring_key),
        (Kind::Always, with_script_debugger),
        (Kind::Cluster, with_lagging_replicas),
        (Kind::Resharding, with_slots_opened_during_moves),
        (Kind::Shards, with_target_cut_off),
        (Kind::Group, with_replicas_left_alone),
        (Kind::VariedReplicated, run_twice),
    ];
    for &(kind, tell) in special.iter().filter(|_| chosen().is_empty()) {
        let report = fleet::run(kind, 1..31, tell);
        assert!(
            report.failures.is_empty(),
            "\n{}",
            report.describe_failures()
        );
    }
}

#[test]
fn worlds_find_the_bugs() {
    let _turn = take_turn();
    let mut missed = Vec::new();
    for &(bug, kind, worlds, tell) in BUGS.iter().filter(|case| is_chosen(case.0)) {
        let report = fleet::run_until(kind, 1..1 + worlds, 1, |plan| {
            tell(plan);
            plan.planted = Some(bug);
        });
        // A world that fails without the bug, too, has not found it.
        let mut failures = report.failures.iter();
        match failures.find(|found| broken(&found.plan, None).is_none()) {
            Some(found) => println!(
                "{bug}: found as {} after {} of {worlds} worlds",
                found.invariant, report.worlds
            ),
            None => missed.push((bug, kind, worlds)),
        }
    }
    assert!(missed.is_empty(), "not found: {missed:?}");
}

#[test]
fn scenarios_find_their_bugs() {
    let _turn = take_turn();
    let mut missed = Vec::new();
    for path in scenario_file::all().expect("the folder can be listed") {
        let Scenario { plan, breaks, .. } = scenario_file::read(&path).expect("a scenario");
        let Some(bug) = plan.planted.filter(|bug| is_chosen(bug)) else {
            continue;
        };
        let fails = |offset: &u64| {
            let plan = Plan {
                seed: plan.seed.wrapping_add(*offset),
                ..plan.clone()
            };
            // A world that fails without the bug, too, has not found it.
            broken(&plan, Some(bug)) == Some(breaks) && broken(&plan, None).is_none()
        };
        match (0..SCENARIO_SEEDS).find(fails) {
            Some(offset) => println!(
                "{bug}: found as {breaks} in its scenario after {} runs",
                offset + 1
            ),
            None => missed.push((bug, path)),
        }
    }
    assert!(missed.is_empty(), "not found: {missed:?}");
}

#[test]
fn harmless_changes_raise_no_alarm() {
    let _turn = take_turn();
    for &(change, kind) in HARMLESS.iter().filter(|case| is_chosen(case.0)) {
        let report = fleet::run(kind, 1..61, |plan| plan.planted = Some(change));
        assert!(
            report.failures.is_empty(),
            "{change} is harmless:\n{}",
            report.describe_failures()
        );
    }
}
