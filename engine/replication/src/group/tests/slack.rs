//! The timeouts during a very large request.

use super::*;

const SECOND_US: u64 = 1_000_000;

#[test]
fn a_leader_outlasts_silence_and_a_slow_commit_only_after_a_large_request() {
    for (megabytes, slack_s) in [(15, 0), (300, 18)] {
        let mut bench = Bench::leader();
        (bench.replication.group).note_request(bench.now, megabytes << 20);
        bench.write();
        assert_eq!(bench.own().slack_s, slack_s);
        bench.silent = Vec::from([B, C]);
        bench.pass(17 * SECOND_US);
        assert_eq!(bench.leads(), slack_s > 0);
        assert!(!bench.logged("No majority"));
        bench.pass(SECOND_US);
        assert!(!bench.leads() && bench.own().slack_s == 0);
    }
}

#[test]
fn the_slack_lasts_while_the_request_is_being_sent() {
    let mut bench = Bench::leader();
    (bench.replication.group).note_request(bench.now, 20 << 20);
    bench.journal.append_raw(&alloc::vec![0; 20 << 20]);
    bench.turn();
    for _ in 0..15 {
        bench.replication.serving.links[0].position += 1 << 20;
        bench.pass(SECOND_US / 2);
        assert!(bench.serves() && bench.own().slack_s == 1);
    }
    bench.pass(COMMAND_TIMEOUT_US);
    assert!(!bench.serves() && bench.own().slack_s == 0);
}

#[test]
fn a_large_request_does_not_exceed_the_output_limit_of_members() {
    for (is_noted, links) in [(true, 2), (false, 0)] {
        let mut bench = Bench::leader();
        bench.replication.settings.output_hard_bytes = 2 << 20;
        if is_noted {
            (bench.replication.group).note_request(bench.now, 20 << 20);
        }
        bench.journal.append_raw(&alloc::vec![0; 20 << 20]);
        bench.turn();
        let _ = (bench.replication).poll_action(bench.now, &mut bench.journal);
        assert_eq!(bench.replication.replica_count(), links);
    }
}

#[test]
fn a_follower_waits_longer_for_a_leader_that_has_warned_it_and_is_still_connected() {
    for is_connected in [true, false] {
        let mut bench = Bench::idle();
        bench.promote(B, 2, Role::Leader);
        bench.other(B).slack_s = 5;
        bench.turn();
        bench.silent = Vec::from([B]);
        if !is_connected {
            (bench.replication.group).on_unreachable(&"b:2".parse().unwrap());
        }
        bench.pass(5 * SECOND_US);
        assert_eq!(bench.own().supports == Some(B), is_connected);
        bench.pass(TIMEOUT_US);
        assert_eq!(bench.own().supports, Some(A));
    }
}
