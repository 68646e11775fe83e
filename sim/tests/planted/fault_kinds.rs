//! Each kind of fault has a bug of its own, which worlds find with it and do not find without it. So no fault is injected
//! in vain: one that has lost its effect fails here.

use crate::stages::*;
use crate::{broken, is_chosen, take_turn};
use reprise_sim::fault_kind::FaultKind;
use reprise_sim::plan::Kind;
use reprise_sim::planted::Bug;
use reprise_sim::scenario;
use reprise_sim::switches::Switches;

/// This many worlds must find the bug: a single one might do so only because the fault changes its timing.
const FINDS: usize = 4;

/// The most worlds with the fault that this may take, and the most seeds that are drawn for them.
const WORLDS_MAX: usize = 1000;
const SEEDS_MAX: u64 = 20_000;

/// The bug of a fault, the worlds that find it, and the only other faults that these have.
#[rustfmt::skip]
fn case(fault: FaultKind) -> (Bug, Kind, Stage, &'static [FaultKind]) {
    use FaultKind::*;
    match fault {
        Refusal => ("GivesUpWhenRefused", Kind::Replicated, with_killed_links, &[Administration]),
        Latency => ("ChangesKeysInTransit", Kind::KeyByKey, with_fast_disks, &[Resharding]),
        Partition => ("ServesInMinority", Kind::Cluster, with_primary_in_minority, &[]),
        SlowLink => ("IgnoresShortWritesToNodes", Kind::Replicated, with_narrow_links, &[]),
        Reset => ("SkipsBacklog", Kind::Replicated, with_plain_links, &[Latency]),
        SplitWrites => ("DropsHalfRequests", Kind::Always, with_small_values, &[Latency]),
        Clog => ("FailsWithoutMajority", Kind::Cluster, unchanged, &[]),
        Stall => ("HandsOverEarly", Kind::Cluster, with_stalled_handovers, &[Failover]),
        Stranger => ("LosesAddressForEver", Kind::VariedCluster, unchanged, &[]),
        DamagedPackets => ("TrustsGossipCount", Kind::VariedCluster, unchanged, &[]),
        NewAddress => ("GoesByAddress", Kind::Cluster, with_passed_address, &[]),
        Crash => ("RefusesCutLog", Kind::Always, with_slow_disks, &[]),
        PowerFailure => ("ForgetsSync", Kind::Always, unchanged, &[]),
        Pause => ("IgnoresOversleeping", Kind::Always, with_short_lives, &[Pipelining]),
        LostDisk => ("ElectsForeignData", Kind::Cluster, unchanged, &[Partition]),
        OldBackup => ("KeepsIdAtRestart", Kind::VariedReplicated, with_save_points, &[]),
        Blackout => ("AcknowledgesFromMemory", Kind::Group, with_blackout, &[Pause, SlowSync]),
        SlowCpu => ("SkipsAfterSlowCommand", Kind::Always, with_slow_log, &[Pipelining]),
        Sigterm => ("WritesDuringShutdown", Kind::Snapshots, with_slow_disks, &[]),
        MixedVersions => ("AwaitsTrialOfRedis", Kind::Cluster, unchanged, &[]),
        LongScripts => ("KillsWritingScripts", Kind::VariedReplicated, unchanged, &[]),
        ClockSkew => ("ExpiresOnReplica", Kind::Replicated, unchanged, &[]),
        ClockJump => ("TrustsWallClock", Kind::Always, unchanged, &[]),
        FrozenClock => ("TicksByWallClock", Kind::Always, unchanged, &[]),
        TornWrites => ("RefusesZeros", Kind::EverySec, unchanged, &[PowerFailure]),
        BitRot => ("IgnoresChecksums", Kind::Always, with_long_lists, &[]),
        FullDisk => ("IgnoresFullDisk", Kind::Always, unchanged, &[]),
        IoErrors => ("IgnoresWriteErrors", Kind::Always, unchanged, &[]),
        SyncErrors => ("IgnoresSyncErrors", Kind::Always, unchanged, &[]),
        SlowSync => ("ClaimsUnsafeSlots", Kind::Shards, with_target_cut_off, &[Clog, PowerFailure, Resharding]),
        LostNames => ("ForgetsSyncDir", Kind::Always, unchanged, &[PowerFailure]),
        Maxmemory => ("EvictsLastingKeys", Kind::Always, with_tight_memory, &[]),
        NoRoom => ("MakesRoomInTransaction", Kind::Always, with_bank_short_of_room, &[]),
        OutputLimit => ("SkipsOverflow", Kind::VariedReplicated, unchanged, &[]),
        SlowReader => ("IgnoresShortWritesToClients", Kind::Always, with_slow_reader, &[Pipelining]),
        Pipelining => ("DropsRequestsBehindBlocked", Kind::Always, unchanged, &[]),
        Hangup => ("ExpectsWholeRequests", Kind::Always, with_small_values, &[]),
        StrayAsking => ("ServesAfterAsking", Kind::Cluster, with_asking_client, &[]),
        Tracking => ("KeepsCachesAtExpiry", Kind::Always, with_expiring_key, &[Administration]),
        Garbage => ("TrustsBulkLength", Kind::Always, unchanged, &[]),
        Intruder => ("BuffersForIntruders", Kind::Always, with_intruder_alone, &[Administration]),
        BlockedClients => ("KeepsBlockedAtDemotion", Kind::VariedReplicated, unchanged, &[ReplicaOf]),
        Failover => ("PausesBriefly", Kind::Cluster, unchanged, &[Latency]),
        Resharding => ("MovesWithoutChanges", Kind::Resharding, unchanged, &[Latency]),
        Membership => ("ForgetsBan", Kind::VariedCluster, unchanged, &[]),
        Administration => ("LeavesLogOff", Kind::VariedReplicated, unchanged, &[]),
        ReplicaOf => ("ContinuesAnything", Kind::Replicated, unchanged, &[Latency]),
        Saves => ("KeepsRehearsals", Kind::Always, with_script_debugger, &[]),
        AclChanges => ("ChecksQueuedOnly", Kind::Always, unchanged, &[]),
        Flushes => ("KeepsCachesAtFlush", Kind::Always, with_flushed_key, &[Administration, Tracking]),
        Blunders => ("HidesKeysFromWrites", Kind::Replicated, with_careless_operator, &[]),
    }
}

fn bugs() -> impl Iterator<Item = Bug> {
    FaultKind::ALL.iter().map(|fault| case(*fault).0)
}

/// Returns how many worlds it took.
fn find(fault: FaultKind) -> Result<usize, String> {
    let (bug, kind, stage, others) = case(fault);
    let switches = Switches {
        only: [others, &[fault]].concat(),
        ..Switches::default()
    };
    let plans = (1..SEEDS_MAX).filter_map(|seed| {
        // (Long replies to random commands, or a delayed synchronisation, can do what a fault does.)
        let mut plan = scenario::own_plan(seed, kind);
        stage(&mut plan);
        (switches.only.iter().all(|fault| fault.is_in(&plan))).then_some(plan)
    });
    let mut finds = 0;
    for (worlds, mut plan) in (1..=WORLDS_MAX).zip(plans) {
        switches.apply(&mut plan);
        if broken(&plan, Some(bug)).is_none() {
            continue;
        }
        if let Some(invariant) = broken(&plan, None) {
            return Err(format!(
                "seed {} breaks {invariant} without a bug",
                plan.seed
            ));
        }
        fault.remove_from(&mut plan);
        if let Some(invariant) = broken(&plan, Some(bug)) {
            return Err(format!(
                "seed {} finds {bug} without the fault, as {invariant}",
                plan.seed
            ));
        }
        finds += 1;
        if finds == FINDS {
            return Ok(worlds);
        }
    }
    Err(format!("only {finds} worlds find {bug}"))
}

#[test]
fn each_fault_is_needed_to_find_its_bug() {
    let _turn = take_turn();
    let mut failed = Vec::new();
    for &fault in FaultKind::ALL
        .iter()
        .filter(|fault| is_chosen(fault.name()) || is_chosen(case(**fault).0))
    {
        assert_eq!(bugs().filter(|bug| *bug == case(fault).0).count(), 1);
        match find(fault) {
            Ok(worlds) => println!("{}: {FINDS} of {worlds} worlds", fault.name()),
            Err(why) => failed.push(format!("{}: {why}", fault.name())),
        }
    }
    assert!(failed.is_empty(), "{failed:#?}");
}
