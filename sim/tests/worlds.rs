//! Seeded worlds of each kind, more than five thousand in all. A failure prints the command that replays it.

use reprise_sim::aim::Blow;
use reprise_sim::checkers::Invariant;
use reprise_sim::faults::Fault;
use reprise_sim::plan::{Kind, Plan};
use reprise_sim::scenario;
use reprise_sim::time::{MS, SEC};
use reprise_sim::workload::Act;
use reprise_sim::{fleet, group};
use std::ops::Range;

/// As in the simulator's program.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The first seed. Nightly runs use others.
const FIRST: u64 = 1;

/// Any change to the engine gives a seed another world, so a rare mark may take more worlds than usual.
const MAX_ROUNDS: u64 = 6;

/// Runs `worlds` worlds, and as many again while one of the marks has not been reached.
fn check_worlds(kind: Kind, worlds: u64, marks: &[&str]) {
    let mut missing = marks.to_vec();
    for round in 0..MAX_ROUNDS {
        let report = check_seeds(kind, FIRST + round * worlds, worlds);
        missing.retain(|mark| report.marks.of(mark) == 0);
        if missing.is_empty() {
            return;
        }
        println!("reached: {}", report.marks.describe());
    }
    panic!("not reached: {missing:?}");
}

fn check_seeds(kind: Kind, first: u64, worlds: u64) -> fleet::Report {
    let seeds: Range<u64> = first..first + worlds;
    let report = fleet::run(kind, seeds, |_| {});
    println!("{}: {}", kind.name(), report.figures());
    assert!(
        report.failures.is_empty(),
        "\n{}",
        report.describe_failures()
    );
    assert_eq!(report.worlds, worlds);
    // A world without answers or faults proves nothing.
    let answers = worlds * if kind.is_short() { 5 } else { 50 };
    assert!(report.answered as u64 > answers, "{}", report.figures());
    assert!(
        report.explained > report.answered * 4 / 5,
        "{}",
        report.figures()
    );
    assert!(report.faults as u64 > worlds * 2, "{}", report.figures());
    report
}

/// For a mark that few worlds can reach: runs only those that `may_reach` it, until one does.
fn check_rare_mark(kind: Kind, mark: &str, may_reach: impl Fn(&Plan) -> bool) {
    let seeds = (FIRST..FIRST + 2000).filter(|seed| may_reach(&scenario::plan(*seed, kind)));
    for seed in seeds {
        let report = fleet::run(kind, seed..seed + 1, |_| {});
        assert!(report.failures.is_empty(), "{}", report.describe_failures());
        if report.marks.of(mark) > 0 {
            return;
        }
    }
    panic!("not reached: {mark}");
}

#[test]
fn appendfsync_always_loses_no_acknowledged_write() {
    let marks = [
        "aof.refused-write",
        "aof.sync-failed",
        "aof.torn-tail",
        "disk.error",
        "disk.read-failed",
        "disk.rot-found",
        "recording.compared",
        "rehearsal.begun",
        "rehearsal.ended",
        "seals.audited",
        "shutdown.aborted",
    ];
    check_worlds(Kind::Always, 400, &marks);
}

#[test]
fn appendfsync_everysec_loses_at_most_the_last_two_seconds() {
    let marks = [
        "aof.refused-write",
        "aof.sync-failed",
        "aof.torn-tail",
        "disk.error",
        "disk.read-failed",
        "disk.rot-found",
    ];
    check_worlds(Kind::EverySec, 300, &marks);
}

#[test]
fn appendfsync_no_restores_an_earlier_state() {
    check_worlds(Kind::NoSync, 200, &["aof.torn-tail"]);
}

#[test]
fn snapshots_restore_an_earlier_state() {
    check_worlds(Kind::Snapshots, 200, &["rehearsal.ended"]);
}

#[test]
fn failover_loses_only_writes_not_yet_replicated() {
    let marks = [
        "acks.resumed",
        "acl.expelled",
        "acl.refused",
        "acl.refused-after-waiting",
        "acl.refused-in-exec",
        "core.served",
        "disk.wiped",
        "link.cached-primary",
        "psync.accepted",
        "psync.no-backlog",
        "psync.other-history",
        "psync.too-far",
        "pubsub.heard",
        "search.compressed",
        "stream.compared",
    ];
    check_worlds(Kind::Replicated, 400, &marks);
}

#[test]
fn enough_replicas_have_each_write_that_is_acknowledged() {
    let marks = ["link.cached-primary", "psync.accepted", "psync.too-far"];
    check_worlds(Kind::Synchronous, 300, &marks);
}

#[test]
fn sentinels_agree_on_a_primary() {
    let marks = [
        "psync.accepted",
        "sentinel.elected",
        "sentinel.failover",
        "sentinel.not-elected",
        "sentinel.promotion-timed-out",
        "sentinel.returned-primary",
        "sentinel.tilt",
    ];
    check_worlds(Kind::Sentinel, 200, &marks);
}

#[test]
fn a_group_is_like_one_server_and_needs_no_operator() {
    let marks = [
        "cluster.new-address",
        "conversation.outlasted-leader",
        "core.served",
        "group.changed",
        "group.handed-over",
        "group.joined",
        "group.recovered",
        "group.renamed",
        "group.restored",
        "group.stalled",
        "group.stepped-down",
        "disk.wiped",
    ];
    check_worlds(Kind::Group, 150, &marks);
}

#[test]
fn clients_of_the_other_members_notice_nothing_when_one_crashes_or_stops() {
    let report = fleet::run(Kind::Group, FIRST..FIRST + 8, |plan| {
        group::stage_calm_failovers(plan);
        plan.set_operations(&[]);
    });
    assert!(report.failures.is_empty(), "{}", report.describe_failures());
    assert!(report.marks.of("conversation.outlasted-leader") >= 8);
}

#[test]
fn shards_that_are_groups_lose_nothing_and_survive_any_one_failure() {
    let marks = [
        "cluster.won",
        "core.served",
        "group.changed",
        "group.handed-over",
        "group.stepped-down",
        "disk.wiped",
        "group.member-moved",
    ];
    check_worlds(Kind::Shards, 60, &marks);
}

#[test]
fn no_moment_of_an_election_or_a_change_of_members_is_unsafe() {
    let marks = [
        "disk.restored",
        "disk.wiped",
        "group.changed",
        "group.handed-over",
        "group.renamed",
        "group.stepped-down",
    ];
    check_worlds(Kind::Elections, 2000, &marks);
}

#[test]
fn a_panel_of_primaries_is_as_safe_as_a_witness() {
    check_worlds(Kind::ShardElections, 60, &["cluster.won", "group.changed"]);
}

/// The first leader is cut off, and its clock is slower than the others'.
#[test]
fn leases_hold_until_clocks_differ_by_more_than_a_quarter() {
    let first_broken = |worlds: u64, drift_ppm: i64, unchecked: &[Invariant]| {
        let report = fleet::run_until(Kind::Group, FIRST..FIRST + worlds, 1, |plan| {
            group::stage(
                plan,
                3,
                "always",
                &[(0, Blow::Isolation.after_leader(0, 2 * SEC))],
            );
            plan.clocks = vec![(0, -drift_ppm), (0, drift_ppm), (0, drift_ppm)];
            plan.clock_slack_us = u64::MAX;
            plan.switches.unchecked.extend(unchecked);
            // After a write, the old leader's reads would wait for it.
            let reads = plan.clients.iter_mut().flat_map(|client| &mut client.ops);
            (reads.filter(|op| op.group != 0 || op.value % 2 == 0))
                .for_each(|op| op.act = Act::Audit);
            plan.clients
                .iter_mut()
                .for_each(|client| client.settings.timeout_us = 300 * MS);
        });
        report.failures.first().map(|failure| failure.invariant)
    };
    assert_eq!(first_broken(10, 110_000, &[]), None);
    assert_eq!(first_broken(10, 250_000, &[]), Some(Invariant::OneLease));
    let seen_by_clients = first_broken(60, 700_000, &[Invariant::OneLease]);
    assert_eq!(seen_by_clients, Some(Invariant::Linearizability));
}

#[test]
fn slots_move_and_nothing_is_lost() {
    let marks = [
        "cluster.won",
        "migration.asked-in-vain",
        "migration.cancelled",
        "pubsub.slot-left",
        "migration.drained",
        "migration.failed",
        "migration.rebalanced",
        "migration.succeeded",
    ];
    check_worlds(Kind::Resharding, 120, &marks);
}

#[test]
fn slots_move_key_by_key_and_nothing_is_lost() {
    let marks = [
        "cluster.won",
        "keys.import-defended",
        "keys.import-inherited",
        "keys.in-doubt",
        "keys.migrated",
        "keys.migration-inherited",
        "keys.slot-moved",
    ];
    check_worlds(Kind::KeyByKey, 120, &marks);
}

#[test]
fn cluster_recovers_and_agrees_on_slots() {
    let marks = [
        "cluster.cut-off",
        "cluster.failure-judged",
        "cluster.minority",
        "promotion.automatic",
        "promotion.coordinated",
        "cluster.taken-over",
        "cluster.upgraded",
        "cluster.won",
        "core.served",
        "disk.wiped",
        "psync.accepted",
        "psync.too-far",
        "stream.compared",
        "vote.denied.epoch",
        "vote.denied.recent",
        "vote.denied.up",
        "vote.denied.voted",
        "vote.granted",
    ];
    check_worlds(Kind::Cluster, 200, &marks);
}

#[test]
fn applications_keep_their_invariants_while_operators_work() {
    let marks = [
        "bank.audited",
        "cache.flushed",
        "cache.invalidated",
        "config.reloaded",
        "disk.error",
        "disk.restored",
        "failover.handed-over",
        "link.stale-data",
        "link.too-few-replicas",
        "memory.refused",
        "queue.audited",
        "queue.replicas-awaited",
        "queue.timed-out",
        "queue.unblocked",
        "tickets.audited",
        "script.busy",
        "script.killed",
        "script.unkillable",
        "sync.last-replica-dropped",
        "waitaof.local",
        "waitaof.replicas",
    ];
    check_worlds(Kind::VariedReplicated, 350, &marks);
}

#[test]
fn clusters_of_many_shapes_recover() {
    let marks = [
        "bank.audited",
        "bus.bad-frame",
        "bus.impossible-epoch",
        "cache.invalidated",
        "cluster.epoch-collision",
        "cluster.forgotten",
        "cluster.new-address",
        "cluster.rebuilt",
        "cluster.reset",
        "cluster.stranger",
        "disk.restored",
        "promotion.automatic",
        "promotion.coordinated",
        "promotion.takeover",
        "queue.unblocked",
    ];
    check_worlds(Kind::VariedCluster, 80, &marks);
}

/// Random faults rarely leave a primary without replicas for long enough.
#[test]
fn a_spare_replica_migrates_to_an_orphaned_primary() {
    let report = fleet::run(Kind::Cluster, FIRST..FIRST + 40, |plan| {
        let (node, for_us) = (3 + (plan.seed % 3) as u16, 10 * SEC);
        let crash = Fault::Crash {
            node,
            power: false,
            after: 0,
            for_us,
        };
        plan.faults = vec![(SEC, crash)];
        plan.chaos_until = plan.chaos_until.max(SEC + for_us);
    });
    assert!(report.failures.is_empty(), "{}", report.describe_failures());
    assert!(report.marks.of("cluster.replica-migrates") > 0);
}

#[test]
fn a_drained_primary_is_made_a_replica() {
    check_rare_mark(Kind::Resharding, "migration.replica-assigned", |plan| {
        (plan.programs[0].directive("cluster-rebalance-replicas")).is_some()
    });
}

#[test]
fn toy_without_bugs_breaks_no_invariant() {
    check_worlds(Kind::Toy, 150, &[]);
}
