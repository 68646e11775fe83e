//! Bugs planted in the engine must be found within a number of worlds; harmless changes must cause no violation.
//!
//! `cargo test -p reprise-sim --features planted --test planted`.
//!
//! The numbers of worlds are at least three times what was needed when they were set, because the
//! meaning of a seed changes with the engine. The output shows what is needed now, and `reprise-sim --plant BUG --runs
//! N --all` says how many worlds find a bug.
#![cfg(feature = "planted")]

mod fault_kinds;
mod invariants;
mod stages;

use reprise_engine::planted::Bug;
use reprise_sim::checkers::Invariant;
use reprise_sim::plan::{Kind, Plan};
use reprise_sim::scenario_file::{self, Scenario};
use reprise_sim::world::{self, Options};
use reprise_sim::{fleet, panics};
use stages::*;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// As in the simulator's program.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// A planted bug applies to the whole process, so the tests take turns.
fn take_turn() -> MutexGuard<'static, ()> {
    static TURN: Mutex<()> = Mutex::new(());
    TURN.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Whether the case with this name is to be run: all are, unless `PLANTED` lists some.
fn is_chosen(name: &str) -> bool {
    std::env::var("PLANTED").map_or(true, |names| names.split(',').any(|one| one == name))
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

type Case = (Bug, Kind, u64, Stage);

#[test]
fn planted_bugs_are_found_and_harmless_changes_pass() {
    let _turn = take_turn();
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
            Bug::AcknowledgesTransactionsEarly,
            Kind::Synchronous,
            20,
            unchanged,
        ),
        (
            Bug::AcknowledgesWhenDeposed,
            Kind::Synchronous,
            200,
            unchanged,
        ),
        (
            Bug::BreaksPromise,
            Kind::Synchronous,
            400,
            with_wavering_replicas,
        ),
        (Bug::AsksAtOnce, Kind::KeyByKey, 300, with_source_cut_off),
        (
            Bug::AsksWhileLoading,
            Kind::KeyByKey,
            100,
            with_source_loading,
        ),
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
        (Bug::CountsUnconfirmed, Kind::Synchronous, 30, unchanged),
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
        (Bug::DeletesUnconfirmedKeys, Kind::KeyByKey, 30, unchanged),
        (Bug::ElectsForeignData, Kind::Cluster, 200, unchanged),
        (
            Bug::EvictsLastingKeys,
            Kind::VariedReplicated,
            900,
            unchanged,
        ),
        (
            Bug::EvictsLastingKeys,
            Kind::Always,
            30,
            with_tight_memory_alone,
        ),
        (Bug::ExpiresAtFixedRate, Kind::FullLoad, 50, unchanged),
        (Bug::ExpiresInSilence, Kind::Replicated, 100, unchanged),
        (Bug::FailsWithoutMajority, Kind::Cluster, 300, unchanged),
        (Bug::ForgetsClusterSync, Kind::Cluster, 200, unchanged),
        (Bug::ForgetsDeletions, Kind::Always, 40, unchanged),
        (Bug::ForgetsPromise, Kind::Synchronous, 700, unchanged),
        (
            Bug::ForgetsSelectedDb,
            Kind::Replicated,
            60,
            with_bank_elsewhere,
        ),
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
            300,
            unchanged,
        ),
        (Bug::KeepsBlockedAtMove, Kind::Resharding, 400, unchanged),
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
        (
            Bug::KeepsIdWithoutBacklog,
            Kind::VariedReplicated,
            600,
            unchanged,
        ),
        (Bug::KeepsListeners, Kind::Always, 20, unchanged),
        (Bug::KeepsRehearsals, Kind::Always, 30, with_script_debugger),
        (
            Bug::KeepsShardChannels,
            Kind::Resharding,
            30,
            with_messages_alone,
        ),
        (
            Bug::KillsWritingScripts,
            Kind::VariedReplicated,
            200,
            unchanged,
        ),
        (Bug::LeadsWithOldData, Kind::Synchronous, 150, unchanged),
        (Bug::LeadsWithoutMajority, Kind::Sentinel, 600, unchanged),
        (Bug::LeadsWithoutQuorum, Kind::Synchronous, 150, unchanged),
        (
            Bug::LeaksForwardingLinks,
            Kind::Resharding,
            20,
            with_forwarded_flushes,
        ),
        (Bug::LeavesOldPrimary, Kind::Sentinel, 60, unchanged),
        (Bug::RejoinsAtOnce, Kind::Cluster, 60, unchanged),
        (Bug::RepeatsScripts, Kind::Always, 150, unchanged),
        (Bug::RepeatsTransactions, Kind::Always, 150, unchanged),
        (Bug::RunsScriptsInPause, Kind::Cluster, 250, unchanged),
        (Bug::ScriptsInSilence, Kind::Cluster, 60, unchanged),
        (
            Bug::ClaimsUnsafeSlots,
            Kind::Resharding,
            300,
            with_target_cut_off,
        ),
        (Bug::MovesWithoutChanges, Kind::Resharding, 60, unchanged),
        (
            Bug::MovesWithoutFlush,
            Kind::Resharding,
            200,
            with_flushes_during_moves,
        ),
        (
            Bug::OpensOfferedSlots,
            Kind::Resharding,
            200,
            with_slots_opened_during_moves,
        ),
        (
            Bug::OpensTakenSlots,
            Kind::Resharding,
            200,
            with_slots_opened_during_moves,
        ),
        (Bug::ServesBeforeSync, Kind::Cluster, 20, unchanged),
        (Bug::ServesOfferedSlots, Kind::Resharding, 60, unchanged),
        (Bug::SkipsLongWrites, Kind::Replicated, 40, unchanged),
        (Bug::SpinsWhenIdle, Kind::Always, 5, unchanged),
        (Bug::SplitsTransactions, Kind::Always, 400, unchanged),
        (Bug::SplitsTransactions, Kind::Always, 200, with_bank_alone),
        (Bug::StaysSubReplica, Kind::VariedCluster, 250, unchanged),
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
        (
            Bug::KeepsProtocolAtReset,
            Kind::Replicated,
            20,
            with_messages_alone,
        ),
        (Bug::NullsAsInResp3, Kind::Always, 30, with_many_flushes),
        (Bug::ReadsNoSnapshot, Kind::Replicated, 60, unchanged),
        (Bug::VotesBeforeSync, Kind::Cluster, 20, unchanged),
        (Bug::VotesForOldClaim, Kind::Cluster, 500, unchanged),
        (Bug::VotesTwice, Kind::Cluster, 20, unchanged),
        (Bug::VotesTwice, Kind::Sentinel, 300, unchanged),
        (Bug::WatchesNothing, Kind::Always, 120, unchanged),
        (Bug::WinsWithoutMajority, Kind::Cluster, 30, unchanged),
        (Bug::WritesBeyondMaxmemory, Kind::FullLoad, 200, unchanged),
    ];
    let harmless = [
        (Bug::KeepsHouseOften, Kind::Always),
        (Bug::KeepsHouseOften, Kind::Replicated),
        (Bug::LazyExpiryOnly, Kind::EverySec),
        (Bug::LazyExpiryOnly, Kind::Replicated),
    ];
    let paths = scenario_file::all().expect("the folder can be listed");
    let scenarios = Vec::from_iter(
        paths
            .iter()
            .map(|path| scenario_file::read(path).expect("a scenario")),
    );
    let tried = (bugs.iter().map(|case| case.0)).chain(harmless.map(|case| case.0));
    let tried = tried.chain(
        scenarios
            .iter()
            .filter_map(|scenario| scenario.plan.planted),
    );
    let tried = Vec::from_iter(tried.chain(fault_kinds::bugs()).chain(invariants::bugs()));
    assert_eq!(Bug::ALL.iter().find(|bug| !tried.contains(bug)), None);
    // Without a bug, the special plans must cause no violation.
    let special: &[(Kind, Stage)] = &[
        (Kind::Always, killed_before_power_failure),
        (Kind::Always, with_bank_alone),
        (Kind::Always, with_expiring_key),
        (Kind::Always, with_script_debugger),
        (Kind::Cluster, with_lagging_replicas),
        (Kind::Resharding, with_slots_opened_during_moves),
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
        // A world that fails without the bug, too, has not found it.
        let mut failures = report.failures.iter();
        match failures.find(|found| broken(&found.plan, None).is_none()) {
            Some(found) => println!(
                "{bug:?}: found as {} after {} of {worlds} worlds",
                found.invariant, report.worlds
            ),
            None => missed.push((bug, kind, worlds)),
        }
    }
    for Scenario { plan, breaks } in scenarios {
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
    for (change, kind) in harmless {
        let report = fleet::run(kind, 1..61, |plan| plan.planted = Some(change));
        assert!(
            report.failures.is_empty(),
            "{change:?} is harmless:\n{}",
            report.describe_failures()
        );
    }
}
