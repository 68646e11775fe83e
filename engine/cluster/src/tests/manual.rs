//! The conditions of each step of `CLUSTER FAILOVER`.

use super::bench::{Bench, OFFSET, REAL, REPLICA, SIBLING, STRANGER, id};
use super::*;
use crate::bus::Body;

const ASKS: &str = "Starting a failover election";
const LIMIT_MS: u64 = 5000;

fn ordered(is_forced: bool) -> Bench {
    let mut bench = Bench::new(REPLICA);
    (bench.run(|c, now| c.failover(now, is_forced, false))).unwrap();
    bench
}

/// A node says that it is paused at this offset.
fn paused(bench: &mut Bench, node: usize, offset: u64) {
    bench.hear(node, Body::MfStart, |header| {
        header.offset = offset;
        header.message.set(MessageFlags::PAUSED);
    });
}

#[test]
fn a_primary_pauses_for_its_own_replica_and_for_longer_than_that_may_stand() {
    let mut bench = Bench::new(0);
    bench.hear(STRANGER, Body::MfStart, |_| {});
    assert_eq!(bench.decisions, []);
    bench.hear(REPLICA, Body::MfStart, |_| {});
    let until_ms = bench.now.mono_ms() + 2 * LIMIT_MS;
    assert_eq!(bench.decisions, [Decision::PauseWrites { until_ms }]);
    assert!(bench.sent.is_empty(), "its offset is not final yet");
    let view = View {
        writes_paused: true,
        ..bench.c.view
    };
    bench.run(|c, now| c.observe(now, &view));
    let ping = bench.take(Kind::Ping).remove(0);
    assert!(ping.to == id(REPLICA) && ping.message.any(MessageFlags::PAUSED));
    bench.pass(LIMIT_MS);
    assert!(!bench.decisions.contains(&Decision::Unpause));
    bench.pass(1);
    assert!(bench.decisions.contains(&Decision::Unpause));
}

#[test]
fn a_replica_stands_at_once_when_it_has_all_that_its_paused_primary_has() {
    let mut bench = ordered(false);
    assert_eq!(bench.take(Kind::MfStart)[0].to, id(0));
    paused(&mut bench, 1, OFFSET);
    paused(&mut bench, 0, OFFSET + 1);
    bench.pass(900);
    assert!(!bench.logged(ASKS));
    bench.observe(OFFSET + 1, Some(0));
    let requests = bench.take(Kind::AuthRequest);
    assert!(requests[0].message.any(MessageFlags::FORCE_ACK));
    bench.pass(1);
    let starts = bench.log.iter().filter(|line| line.contains("can start"));
    assert_eq!(starts.count(), 1);
    bench.votes([1, 2], REAL);
    assert!(!bench.c.is_replica() && !bench.c.manual.in_progress());
}

#[test]
fn offsets_compare_only_while_the_link_to_the_primary_is_up() {
    let changes: [fn(&mut Cluster); 3] = [
        |c| c.view.synced = false,
        |c| c.view.data_age_ms = Some(1),
        |c| c.nodes.node_mut(c.nodes.me().primary.unwrap()).ip.clear(),
    ];
    for change in changes {
        let mut bench = ordered(false);
        change(&mut bench.c);
        bench.c.replication_target = None;
        bench.pass(0);
        paused(&mut bench, 0, OFFSET);
        assert!(!bench.logged(ASKS));
    }
}

#[test]
fn a_pause_for_another_replica_starts_nothing() {
    let mut bench = Bench::new(REPLICA);
    paused(&mut bench, 0, OFFSET);
    assert_eq!(bench.log, [""; 0]);
}

#[test]
fn votes_count_only_while_the_primary_says_that_it_is_paused() {
    for (silent_ms, wins) in [(1000, true), (1001, false)] {
        let mut bench = ordered(false);
        paused(&mut bench, 0, OFFSET);
        bench.pass(900);
        paused(&mut bench, 0, OFFSET);
        bench.pass(silent_ms);
        bench.votes([1, 2], REAL);
        assert_eq!(!bench.c.is_replica(), wins);
    }
}

#[test]
fn a_forced_failover_needs_no_pause_no_rank_and_no_recent_data() {
    let mut bench = Bench::new(REPLICA);
    bench.observe(OFFSET, None);
    bench.node(SIBLING).repl_offset += 1;
    bench.c.settings.replica_no_failover = true;
    (bench.run(|c, now| c.failover(now, true, false))).unwrap();
    assert!(bench.logged(ASKS));
    paused(&mut bench, 0, OFFSET);
    bench.pass(2000);
    bench.votes([1, 2], REAL);
    assert!(!bench.c.is_replica());
}

#[test]
fn an_order_does_not_wait_for_an_election_that_was_scheduled_before() {
    let mut bench = ordered(false);
    bench.fail(0);
    assert!(bench.logged("Start of election delayed"));
    paused(&mut bench, 0, OFFSET);
    assert!(bench.logged(ASKS));
}

/// Voters have given them although the primary worked, and it may hold a lease.
#[test]
fn the_votes_for_an_order_do_not_count_after_its_time_limit() {
    let mut bench = Bench::new(REPLICA);
    bench.c.settings.manual_failover_timeout_ms = 1000;
    (bench.run(|c, now| c.failover(now, true, false))).unwrap();
    bench.fail(0);
    assert_eq!(bench.until("Manual failover timed out", 2000), Some(1001));
    bench.votes([1, 2], REAL);
    assert!(bench.c.is_replica());
}
