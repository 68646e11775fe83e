//! Each invariant has a world in which it alone finds a bug: with that one unchecked, the world passes.

use crate::group_stages::*;
use crate::stages::*;
use crate::{broken, is_chosen, take_turn};
use reprise_sim::checkers::Invariant;
use reprise_sim::plan::Kind;
use reprise_sim::planted::Bug;
use reprise_sim::scenario;

/// The most worlds that this may take.
const WORLDS_MAX: u64 = 1000;

/// The bug of an invariant, and the worlds that find it.
#[rustfmt::skip]
fn case(invariant: Invariant) -> (Bug, Kind, Stage) {
    use Invariant::*;
    match invariant {
        Linearizability => ("RepeatsScripts", Kind::Always, unchanged),
        Durability => ("AcknowledgesBeforeSync", Kind::Always, unchanged),
        CleanRestart => ("ExitsWithoutSave", Kind::Snapshots, unchanged),
        WriteErrors => ("IgnoresSyncErrors", Kind::EverySec, unchanged),
        Expiry => ("DeadlinesAsSpans", Kind::Always, with_short_lives),
        Atomicity => ("WatchesNothing", Kind::Always, unchanged),
        HonestWaitAof => ("CountsUnsyncedLog", Kind::VariedReplicated, unchanged),
        EqualReplicas => ("ExpiresInSilence", Kind::Replicated, unchanged),
        OneStream => ("KeepsIdAtRestart", Kind::Replicated, with_save_points),
        PartialSync => ("ContinuesAnything", Kind::Replicated, unchanged),
        HonestAcks => ("AcknowledgesAhead", Kind::Replicated, unchanged),
        FailoverLoss => ("CountsUnconfirmed", Kind::Synchronous, unchanged),
        LosslessHandover => ("HandsOverEarly", Kind::Cluster, with_lagging_replicas),
        HonestWait => ("CountsLaggingReplicas", Kind::VariedReplicated, unchanged),
        MinReplicas => ("IgnoresLag", Kind::VariedReplicated, unchanged),
        NoStaleData => ("ServesStaleData", Kind::VariedReplicated, unchanged),
        SafeSync => ("SetsNothingAside", Kind::Replicated, unchanged),
        OneLease => ("IgnoresSuspension", Kind::Group, with_suspended_member),
        PromisedTerms => ("AdmitsAnyTerm", Kind::Group, with_missed_election),
        KeptVotes => ("ShowsUnsavedVote", Kind::Elections, unchanged),
        CompleteLeaders => ("VotesForOldData", Kind::Elections, unchanged),
        Majorities => ("ServesBeforeFirstCommit", Kind::Elections, unchanged),
        PreVote => ("StandsWithoutTrial", Kind::Elections, unchanged),
        OneOwner => ("CopiesRivalEpoch", Kind::Cluster, unchanged),
        DistinctEpochs => ("IgnoresCollisions", Kind::Cluster, with_takeovers),
        OneVote => ("VotesTwice", Kind::Cluster, unchanged),
        DurableEpochs => ("ForgetsSyncDir", Kind::Cluster, without_logs),
        SlotAgreement => ("IgnoresClaimsAsReplica", Kind::Cluster, unchanged),
        MinorityStops => ("ServesInMinority", Kind::Cluster, with_primary_in_minority),
        Descent => ("ElectsForeignData", Kind::Cluster, unchanged),
        StaysForgotten => ("ForgetsBan", Kind::VariedCluster, unchanged),
        Suspicion => ("FailsWithoutMajority", Kind::Cluster, unchanged),
        ElectedByMajority => ("WinsWithoutMajority", Kind::Cluster, unchanged),
        FullCoverage => ("IgnoresCoverage", Kind::Cluster, unchanged),
        Candidacy => ("IgnoresRank", Kind::Cluster, unchanged),
        FairVote => ("VotesAgainstWorkingPrimary", Kind::Cluster, unchanged),
        OwnerServes => ("ServesAfterAsking", Kind::Cluster, with_asking_client),
        OneCopy => ("MovesWithoutChanges", Kind::Resharding, unchanged),
        KeysInPlace => ("KeepsMovedKeys", Kind::Resharding, unchanged),
        SentinelOneVote => ("VotesTwice", Kind::Sentinel, unchanged),
        SentinelMajority => ("LeadsWithoutMajority", Kind::Sentinel, unchanged),
        SentinelEpochs => ("HeedsOldNews", Kind::Sentinel, unchanged),
        SentinelQuorum => ("IgnoresQuorum", Kind::Sentinel, unchanged),
        SentinelChoice => ("ChoosesOldReplica", Kind::Sentinel, unchanged),
        Tilt => ("IgnoresTilt", Kind::Sentinel, unchanged),
        Bank => ("IgnoresLocks", Kind::VariedReplicated, unchanged),
        Queue => ("EvictsLastingKeys", Kind::Always, with_queue_in_tight_memory),
        FreshCache => ("KeepsCachesAtExpiry", Kind::Always, with_expiring_key),
        Tickets => ("ForgetsDraftedEffect", Kind::Always, with_tickets_alone),
        Seals => ("MovesWithoutDeadline", Kind::Resharding, with_seals_alone),
        Messages => ("JournalsBusMessages", Kind::Cluster, with_messages_alone),
        ExactSearch => ("FindsExpiredKeys", Kind::Replicated, with_search_alone),
        Conversation => ("SkipsMissedMessages", Kind::Group, with_lost_replies),
        CoreServes => ("WantsAllVotes", Kind::Cluster, unchanged),
        Convergence => ("LeavesOldPrimary", Kind::Sentinel, unchanged),
        RequestsEnd => ("KeepsBlockedAtDemotion", Kind::VariedReplicated, unchanged),
        SyncEnds => ("KeepsOutputLimit", Kind::Replicated, with_writes_beyond_the_output_limit),
        Progress => ("TicksByWallClock", Kind::Always, unchanged),
        Protocol => ("IgnoresShortWritesToClients", Kind::Always, with_slow_reader),
        Permissions => ("KeepsListeners", Kind::Always, unchanged),
        NoPanic => ("TrustsBulkLength", Kind::Always, unchanged),
        Timeouts => ("TimesOutEarly", Kind::Always, unchanged),
        LockedOut => ("PublishesWithoutLogin", Kind::Always, with_intruder_alone),
        TimelyExpiry => ("ExpiresAtFixedRate", Kind::FullLoad, unchanged),
        NoRefusal => ("RefusesWhileEvicting", Kind::FullLoad, unchanged),
        MemoryLimit => ("EvictsTooLate", Kind::FullLoad, unchanged),
        Cleanup => ("FreesNothing", Kind::FullLoad, unchanged),
        Determinism => ("HeedsChangeLog", Kind::VariedReplicated, run_twice),
        Recording => ("RecordsNoItems", Kind::Replicated, with_recorded_random_commands),
    }
}

fn finds_alone(invariant: Invariant, seed: u64) -> bool {
    let (bug, kind, stage) = case(invariant);
    let mut plan = scenario::plan(seed, kind);
    stage(&mut plan);
    if broken(&plan, Some(bug)) != Some(invariant) {
        return false;
    }
    assert_eq!(broken(&plan, None), None, "seed {seed} without {bug}");
    plan.switches.unchecked.push(invariant);
    broken(&plan, Some(bug)).is_none()
}

#[test]
fn each_invariant_is_needed_to_find_its_bug() {
    let _turn = take_turn();
    let mut missed = Vec::new();
    for &invariant in Invariant::ALL
        .iter()
        .filter(|one| is_chosen(one.name()) || is_chosen(case(**one).0))
    {
        match (1..=WORLDS_MAX).find(|seed| finds_alone(invariant, *seed)) {
            Some(seed) => println!("{invariant}: world {seed}"),
            None => missed.push(invariant),
        }
    }
    assert!(missed.is_empty(), "not needed in any world: {missed:?}");
}
