//! Scenarios for known failures of replication.

use super::world::{SECOND, World, settings};
use crate::{ReplconfReply, Settings};
use alloc::format;
use alloc::vec::Vec;

/// A primary (node 0) with synchronised replicas (nodes 1 and up), after a few writes.
pub(super) fn primary_and_replicas(replicas: usize, settings: Settings) -> World {
    let mut world = World::new(replicas + 1, settings);
    world.write(0, 0, "before");
    for n in 1..=replicas {
        world.follow(n, 0);
    }
    world.run(3, usize::MAX);
    world.write(0, 3, "after");
    world.run(2, usize::MAX);
    let all: Vec<usize> = (0..=replicas).collect();
    world.assert_same(&all);
    world
}

#[test]
fn a_replica_synchronises_for_any_read_size() {
    for piece in [1, 2, 3, 7, usize::MAX] {
        for diskless_sync in [true, false] {
            let mut world = World::new(
                2,
                Settings {
                    diskless_sync,
                    ..settings()
                },
            );
            world.write(0, 5, "one");
            world.follow(1, 0);
            world.run(2, piece);
            world.write(0, 5, "two");
            world.transaction(0, &[(5, "three"), (6, "four")]);
            world.settle(piece);
            world.assert_same(&[0, 1]);
            assert_eq!(world.nodes[0].data.writes, 4);
            assert!(world.nodes[1].repl.link_up());
            assert_eq!(world.logged(1, "Finished with success"), 1);
            assert_eq!(world.logged(0, "succeeded"), 1 + usize::from(diskless_sync));
        }
    }
}

/// Wherever the link breaks, the replica continues from the last command that it applied (NET-8).
///
/// Seen in Redis: the backlog could end inside a command, and a replica of a replica continued from there with wrong
/// data.
#[test]
fn a_link_cut_at_any_byte_resumes_partially() {
    let commands = 6;
    let mut cut_points = 0;
    for keep in 0.. {
        let mut world = primary_and_replicas(1, settings());
        for n in 0..commands {
            world.transaction(0, &[(n % 3, "x"), (n % 2, "yy")]);
        }
        let resumed = world.logged(0, "Partial resynchronization request");
        assert_eq!(resumed, 0);
        let full = world.nodes[0].repl.stats().sync_full;
        assert!(world.cut_link(1, keep));
        world.settle(5);
        world.write(0, 1, "more");
        world.run(2, usize::MAX);
        world.assert_same(&[0, 1]);
        assert_eq!(world.nodes[0].repl.stats().sync_full, full);
        assert_eq!(world.nodes[0].repl.stats().sync_partial_ok, 1);
        cut_points += 1;
        if keep > 500 {
            break;
        }
    }
    assert!(cut_points > 400);
}

#[test]
fn other_replicas_continue_with_a_promoted_one() {
    let mut world = primary_and_replicas(3, settings());
    let old = world.nodes[0].repl.ids().current();
    world.promote(1);
    assert_eq!(world.nodes[1].promotions, 1);
    assert_eq!(world.nodes[1].repl.ids().previous(), old);
    world.follow(2, 1);
    world.follow(3, 1);
    // The old primary returns as a replica, and offers to continue its own history.
    world.follow(0, 1);
    world.write(1, 2, "new history");
    world.run(3, 1);
    world.assert_same(&[0, 1, 2, 3]);
    let stats = world.nodes[1].repl.stats();
    assert_eq!((stats.sync_partial_ok, stats.sync_full), (3, 0));
    assert_eq!(world.logged(2, "Master replication ID changed"), 1);
    for n in [0, 2, 3] {
        let ids = world.nodes[n].repl.ids();
        assert_eq!(ids.current(), world.nodes[1].repl.ids().current());
        assert_eq!(ids.previous(), old);
    }
}

/// A new primary does not know the stream's selected database, so it must begin with SELECT.
#[test]
fn a_new_primary_begins_its_stream_with_select() {
    let mut world = primary_and_replicas(1, settings());
    world.write(0, 2, "the log is in two");
    world.settle(usize::MAX);
    world.promote(1);
    world.follow(0, 1);
    world.run(2, usize::MAX);
    world.write(1, 5, "and now in five");
    world.settle(usize::MAX);
    world.promote(0);
    world.follow(1, 0);
    world.run(2, usize::MAX);
    world.write(0, 2, "two again");
    world.run(1, usize::MAX);
    world.assert_same(&[0, 1]);
    assert_eq!(world.nodes[0].repl.stats().sync_full, 1);
}

/// Replicas of replicas learn of a new replication ID.
///
/// Seen in Redis: a replica of a replica continued although its source had changed to another history.
#[test]
fn a_new_replication_id_reaches_chained_replicas() {
    let mut world = primary_and_replicas(2, settings());
    world.follow(2, 1);
    world.run(2, usize::MAX);
    world.assert_same(&[0, 1, 2]);
    // Node 0 gets a new ID by a restart from its file.
    let file = world.file(0);
    world.restart(0, Some(file), settings());
    world.write(0, 1, "under the new name");
    world.run(3, usize::MAX);
    world.assert_same(&[0, 1, 2]);
    assert_eq!(world.logged(2, "Master replication ID changed"), 1);
    assert_eq!(world.nodes[1].repl.stats().sync_full, 0);
}

/// The head of a chain, or its second server, is told to follow the last one.
#[test]
fn a_loop_is_refused_until_one_of_its_servers_is_promoted() {
    for closer in [0, 1] {
        let mut world = World::new(4, settings());
        world.write(0, 0, "before");
        for n in 1..4 {
            world.follow(n, n - 1);
            world.run(2, usize::MAX);
        }
        let refusals = |world: &World, n| world.logged(n, "Refusing to replicate in a loop");
        world.run(3, usize::MAX);
        assert!((0..4).all(|n| refusals(&world, n) == 0));

        world.follow(closer, 3);
        world.run(5, usize::MAX);
        assert!(refusals(&world, closer) > 0);
        assert!(world.info(closer).contains("master_link_status:down"));

        // The refused link comes up by itself.
        world.promote(3);
        world.write(3, 0, "after");
        world.run(5, usize::MAX);
        world.assert_same(&[closer, 1, 2, 3]);
    }
}

#[test]
fn without_replicas_there_is_no_backlog() {
    let mut world = World::new(1, settings());
    world.write(0, 0, "x");
    let info = world.info(0);
    assert!(info.contains("repl_backlog_active:0\r\n"), "{info}");
    assert!(info.contains("repl_backlog_first_byte_offset:0\r\nrepl_backlog_histlen:0\r\n"));
    assert!(info.contains("connected_slaves:0\r\nmaster_failover_state:no-failover\r\n"));
    assert_eq!(world.file(0).1, None);
    assert_eq!(world.nodes[0].repl.deadline(), None);
}

/// R3: an old primary whose writes the new one lacks needs a full synchronisation.
#[test]
fn an_old_primary_with_extra_writes_needs_a_full_sync() {
    let mut world = primary_and_replicas(2, settings());
    world.cut_link(1, 0);
    world.promote(1);
    world.write(0, 0, "lost");
    world.settle(9);
    world.write(1, 0, "kept");
    world.follow(0, 1);
    world.follow(2, 1);
    world.run(4, usize::MAX);
    world.assert_same(&[0, 1, 2]);
    assert_eq!(world.nodes[1].repl.stats().sync_partial_ok, 0);
    assert_eq!(world.logged(1, "Requested offset for second ID was"), 2);
}

#[test]
fn a_too_small_backlog_causes_a_full_sync() {
    let mut world = primary_and_replicas(
        1,
        Settings {
            backlog_bytes: 64,
            ..settings()
        },
    );
    world.cut_link(1, 0);
    // The replica is reconnecting while the primary goes on writing.
    for n in 0..20 {
        world.write(0, 0, &format!("{n}"));
    }
    world.run(3, usize::MAX);
    world.assert_same(&[0, 1]);
    assert_eq!(world.logged(0, "for lack of backlog"), 1);
    let stats = world.nodes[0].repl.stats();
    // The replica's very first request, with its own ID, counts too.
    assert_eq!((stats.sync_partial_err, stats.sync_full), (2, 2));
}

/// An entry larger than the whole backlog is replicated.
///
/// Seen in Redis: entries larger than a block of the backlog got wrong offsets, or led to endless synchronisation.
#[test]
fn an_entry_larger_than_the_backlog_is_replicated() {
    let mut world = primary_and_replicas(
        2,
        Settings {
            backlog_bytes: 64,
            ..settings()
        },
    );
    world.write(0, 0, &"v".repeat(3 << 20));
    for _ in 0..3 {
        world.write(0, 1, "small");
    }
    world.run(1, 100_000);
    world.assert_same(&[0, 1, 2]);
    assert_eq!(world.nodes[0].repl.stats().sync_full, 2);
    // No replica needs it any more.
    assert!(world.nodes[0].journal.bytes_held() < 1 << 20);
}

/// A replica of a replica gets exactly what the replica between has applied, and synchronises again when that one's
/// history is replaced.
#[test]
fn chained_replicas_follow_their_primary() {
    let mut world = World::new(3, settings());
    world.write(0, 4, "root");
    world.follow(1, 0);
    world.run(2, 3);
    world.write(0, 7, "in database seven, before the leaf comes");
    world.settle(3);
    world.follow(2, 1);
    world.run(2, 3);
    // The snapshot told the last replica which database is selected, so no SELECT follows.
    world.write(0, 7, "still in seven");
    world.run(1, 1);
    world.assert_same(&[0, 1, 2]);

    // Another primary, with another history but the same offset.
    let mut other = World::new(4, settings());
    other.write(0, 0, "a");
    other.write(3, 0, "b");
    for (n, of) in [(1, 0), (2, 1)] {
        other.follow(n, of);
        other.run(2, usize::MAX);
    }
    other.assert_same(&[0, 1, 2]);
    other.follow(1, 3);
    other.run(5, usize::MAX);
    other.write(3, 0, "c");
    other.run(2, 1);
    other.assert_same(&[1, 2, 3]);
    assert_eq!(other.logged(2, "Successful partial"), 0);
}

/// If the link breaks inside a command, a replica's replica gets only what the replica has applied.
#[test]
fn a_chained_replica_never_gets_ahead_of_its_primary() {
    for keep in 0..60 {
        let mut world = World::new(3, settings());
        for (n, of) in [(1, 0), (2, 1)] {
            world.follow(n, of);
            world.run(2, usize::MAX);
        }
        world.transaction(0, &[(0, "first"), (0, "second")]);
        world.cut_link(1, keep);
        world.settle(1);
        world.promote(1);
        world.write(1, 0, "other");
        world.run(2, 4);
        world.assert_same(&[1, 2]);
        assert_eq!(world.nodes[1].repl.stats().sync_full, 1);
    }
}

#[test]
fn replicas_share_one_snapshot() {
    // Streamed: replicas that arrive within `repl-diskless-sync-delay` are included.
    let delayed = Settings {
        diskless_sync_delay_s: 5,
        ..settings()
    };
    let mut world = World::new(4, delayed.clone());
    for n in 1..=3 {
        world.follow(n, 0);
        world.settle(usize::MAX);
        world.advance(SECOND);
    }
    assert_eq!(world.nodes[0].snapshots, 0);
    world.run(5, usize::MAX);
    world.assert_same(&[0, 1, 2, 3]);
    assert_eq!(world.nodes[0].snapshots, 1);
    assert_eq!(world.logged(0, "Delay next BGSAVE for diskless SYNC"), 3);

    // With enough replicas there is no delay.
    let mut world = World::new(
        3,
        Settings {
            diskless_sync_max_replicas: 2,
            ..delayed
        },
    );
    world.follow(1, 0);
    world.follow(2, 0);
    world.settle(usize::MAX);
    assert_eq!(world.nodes[0].snapshots, 1);

    // Through a file: replicas that arrive while it is written are included, and get the writes made meanwhile.
    let disk = Settings {
        diskless_sync: false,
        ..settings()
    };
    let mut world = World::new(4, disk);
    world.nodes[0].hold_snapshots = true;
    world.follow(1, 0);
    world.settle(usize::MAX);
    world.write(0, 9, "meanwhile");
    world.follow(2, 0);
    world.settle(usize::MAX);
    assert!(
        world
            .info(0)
            .contains("slave1:ip=127.0.0.1,port=7002,state=wait_bgsave,offset=0,lag=0")
    );
    world.nodes[0].hold_snapshots = false;
    world.settle(usize::MAX);
    assert_eq!(world.nodes[0].snapshots, 1);
    world.follow(3, 0);
    world.run(2, 1);
    world.assert_same(&[0, 1, 2, 3]);
    assert_eq!(world.nodes[0].snapshots, 2);
}

/// A member may have acknowledged writes that such a snapshot lacks, and would vote without them.
#[test]
fn nobody_joins_a_running_snapshot_in_a_group() {
    let disk = Settings {
        diskless_sync: false,
        ..settings()
    };
    let mut world = World::new(3, disk);
    world.nodes[0].repl.start_in_group(world.now);
    world.promote(0);
    world.nodes[0].hold_snapshots = true;
    world.follow(1, 0);
    world.settle(usize::MAX);
    world.write(0, 0, "meanwhile");
    world.follow(2, 0);
    world.settle(usize::MAX);
    world.nodes[0].hold_snapshots = false;
    world.run(3, usize::MAX);
    world.assert_same(&[0, 1, 2]);
    assert_eq!(world.nodes[0].snapshots, 2);
}

#[test]
fn replicas_cannot_join_a_streamed_snapshot() {
    let mut world = World::new(3, settings());
    world.nodes[0].hold_snapshots = true;
    world.follow(1, 0);
    world.settle(usize::MAX);
    world.follow(2, 0);
    world.settle(usize::MAX);
    assert_eq!(world.logged(0, "Current BGSAVE has socket target"), 1);
    world.nodes[0].hold_snapshots = false;
    world.run(3, usize::MAX);
    assert_eq!(world.nodes[0].snapshots, 2);
    world.assert_same(&[0, 1, 2]);
}

#[test]
fn failed_or_cancelled_snapshots_are_restarted() {
    for diskless_sync in [true, false] {
        let mut world = World::new(
            3,
            Settings {
                diskless_sync,
                ..settings()
            },
        );
        world.nodes[0].hold_snapshots = true;
        world.follow(1, 0);
        world.settle(usize::MAX);
        world.break_snapshot(0);
        assert_eq!(world.logged(0, "BGSAVE child returned an error"), 1);
        world.run(2, usize::MAX);
        assert_eq!(world.nodes[0].snapshots, 2);
        // The snapshot's only replica leaves: it is cancelled, and one for the new replica starts.
        world.follow(2, 0);
        world.promote(1);
        world.nodes[0].hold_snapshots = false;
        world.run(3, usize::MAX);
        world.assert_same(&[0, 2]);
    }
}

/// Commands that were received but not executed are neither counted nor acknowledged (R5).
///
/// Seen in Redis: a paused replica counted writes that it had not executed. Promoted, it lacked them without a trace.
/// Seen in RedisRaft: followers acknowledged entries before they had applied them, and kept entries that were never
/// committed.
#[test]
fn only_what_was_applied_is_acknowledged() {
    let mut world = primary_and_replicas(2, settings());
    let before = world.nodes[0].journal.end();
    world.nodes[1].paused = true;
    world.write(0, 0, "paused on one");
    world.nodes[0].repl.request_acks();
    world.drain(0);
    world.settle(usize::MAX);
    let written = before + 1;
    assert_eq!(world.nodes[0].repl.acked_replicas(before), 2);
    assert_eq!(world.nodes[0].repl.acked_replicas(written), 1);
    world.run(3, usize::MAX);
    assert_eq!(world.nodes[0].repl.acked_replicas(written), 1);
    assert_eq!(world.nodes[1].journal.end(), before);
    assert!(world.nodes[1].repl.unapplied_bytes() > 0);
    // If it is promoted now, its offset shows which writes it lacks.
    world.promote(1);
    assert_eq!(world.nodes[1].repl.ids().second_offset(), before as i64 + 1);
    // The old primary cannot continue from the promoted replica.
    world.nodes[1].paused = false;
    world.follow(0, 1);
    world.run(3, usize::MAX);
    assert_eq!(world.nodes[1].repl.stats().sync_partial_ok, 0);
}

#[test]
fn acknowledgements_are_counted_by_offset() {
    let mut world = primary_and_replicas(3, settings());
    world.write(0, 0, "x");
    world.cut_link(3, 0);
    world.nodes[0].repl.request_acks();
    world.nodes[0].repl.request_acks();
    world.drain(0);
    world.settle(usize::MAX);
    let repl = &world.nodes[0].repl;
    assert_eq!(repl.acked_by(0), u64::MAX);
    assert!(repl.acked_by(3) <= repl.acked_by(2));
    assert_eq!(repl.acked_by(4), 0);
    // An offset that does not exist yet is ignored, even once it exists.
    assert_eq!(repl.acked_replicas(world.nodes[0].journal.end() + 1), 0);
    let ack: [&[u8]; 3] = [b"REPLCONF", b"ACK", b"1000000"];
    let conn = world.nodes[0].repl.serving.links[0].conn;
    let node = &mut world.nodes[0];
    let reply = node.repl.replconf(world.now, &mut node.journal, conn, &ack);
    assert_eq!(reply, ReplconfReply::Silent);
    world.write(0, 0, "now it exists");
    let written = world.nodes[0].journal.end();
    assert_eq!(world.nodes[0].repl.acked_replicas(written), 0);
}

#[test]
fn min_replicas_to_write_blocks_writes() {
    let careful = Settings {
        min_replicas_to_write: 2,
        min_replicas_max_lag_s: 3,
        ..settings()
    };
    let mut world = World::new(3, careful);
    assert!(!world.nodes[0].repl.writes_allowed(world.now));
    world.follow(1, 0);
    world.follow(2, 0);
    world.run(3, usize::MAX);
    assert!(world.nodes[0].repl.writes_allowed(world.now));
    assert!(world.nodes[1].repl.writes_allowed(world.now));
    assert!(world.info(0).contains("min_slaves_good_slaves:2"));
    // Nothing is delivered any more, so there are no acknowledgements.
    for _ in 0..5 {
        world.advance(SECOND);
    }
    assert!(!world.nodes[0].repl.writes_allowed(world.now));
    world.settle(usize::MAX);
    assert!(world.nodes[0].repl.writes_allowed(world.now));
}

/// `repl-backlog-ttl` counts from the promotion.
///
/// Seen in Redis: a promoted replica freed its backlog at once, because an old timer was due.
#[test]
fn a_promoted_replica_keeps_its_backlog_for_its_siblings() {
    let short = Settings {
        backlog_ttl_s: 10,
        ..settings()
    };
    let mut world = primary_and_replicas(2, short);
    world.run(30, usize::MAX);
    world.promote(1);
    world.run(5, usize::MAX);
    assert!(world.nodes[1].repl.wants_journal());
    world.follow(2, 1);
    world.run(2, usize::MAX);
    assert_eq!(world.nodes[1].repl.stats().sync_partial_ok, 1);
    assert_eq!(world.nodes[1].repl.stats().sync_full, 0);
}

#[test]
fn the_backlog_is_kept_for_repl_backlog_ttl() {
    let short = Settings {
        backlog_ttl_s: 10,
        ..settings()
    };
    let mut world = primary_and_replicas(1, short);
    world.run(30, usize::MAX);
    world.promote(1);
    world.run(8, usize::MAX);
    assert!(world.nodes[0].repl.wants_journal());
    world.run(4, usize::MAX);
    assert!(!world.nodes[0].repl.wants_journal());
}

/// A primary that dropped its backlog must not let anybody continue with the old ID.
#[test]
fn a_freed_backlog_invalidates_the_replication_id() {
    let short = Settings {
        backlog_ttl_s: 3,
        ..settings()
    };
    let mut world = primary_and_replicas(1, short);
    let id = world.nodes[0].repl.ids().current();
    world.promote(1);
    world.run(6, usize::MAX);
    assert_eq!(
        world.logged(0, "Replication backlog freed after 3 seconds"),
        1
    );
    assert!(!world.nodes[0].repl.wants_journal());
    assert_ne!(world.nodes[0].repl.ids().current(), id);
    world.write(0, 0, "not counted");
    // The former replica would accept the old ID.
    world.follow(0, 1);
    world.run(3, usize::MAX);
    world.assert_same(&[0, 1]);
    assert_eq!(world.nodes[1].repl.stats().sync_partial_ok, 0);
}

/// A replica that has received fewer idle pings than the promoted one continues. One that has received more undoes
/// them, and continues as well.
///
/// Seen in Redis: offsets were set back past idle pings, so that one offset stood for different bytes.
#[test]
fn extra_pings_cause_no_full_sync() {
    for ahead in [true, false] {
        let often = Settings {
            ping_period_s: 1,
            ..settings()
        };
        let mut world = primary_and_replicas(2, often);
        world.nodes[2].paused = true;
        world.run(5, usize::MAX);
        assert!(world.nodes[1].journal.end() > world.nodes[2].journal.end());
        let (heir, other) = if ahead { (1, 2) } else { (2, 1) };
        world.promote(heir);
        world.follow(other, heir);
        world.nodes[2].paused = false;
        world.write(heir, 0, "after");
        world.run(4, usize::MAX);
        world.assert_same(&[heir, other]);
        let stats = world.nodes[heir].repl.stats();
        assert_eq!((stats.sync_partial_ok, stats.sync_full), (1, 0));
    }
}

/// A primary keeps sending pings to its remaining replicas after the new primary has left it.
#[test]
fn the_last_replica_to_leave_the_old_primary_continues() {
    let often = Settings {
        ping_period_s: 1,
        ..settings()
    };
    let mut world = primary_and_replicas(4, often);
    world.follow(4, 3);
    world.run(3, usize::MAX);
    world.promote(1);
    world.run(3, usize::MAX);
    let end = |world: &World, n: usize| world.nodes[n].journal.end();
    assert!(
        [0, 2, 3, 4]
            .iter()
            .all(|n| end(&world, *n) > end(&world, 1))
    );
    let full: u64 = world.nodes.iter().map(|n| n.repl.stats().sync_full).sum();
    for (n, primary) in [(3, 1), (2, 3), (0, 2)] {
        world.follow(n, primary);
        world.run(1, 7);
    }
    world.write(1, 2, "new history");
    world.run(4, 1);
    world.assert_same(&[0, 1, 2, 3, 4]);
    let after: u64 = world.nodes.iter().map(|n| n.repl.stats().sync_full).sum();
    let logs = || world.nodes.iter().map(|n| &n.log).collect::<Vec<_>>();
    assert_eq!(after, full, "{:#?}", logs());
}

/// A replica that changes its primary and returns misses no write, however slowly the data arrives.
///
/// Seen in Dragonfly: a replica that switched its source and back lost entries.
#[test]
fn changing_the_primary_back_and_forth_loses_no_writes() {
    for seed in 0..60 {
        let mut world = primary_and_replicas(2, settings());
        for _ in 0..seed {
            world.random(2);
        }
        for hop in [2, 0, 2, 0] {
            for _ in 0..3 {
                world.write(0, 1, &format!("{hop}"));
                for _ in 0..world.random(30) {
                    let pipes = world.pipes() as u64;
                    let pipe = world.random(pipes) as usize;
                    world.deliver(pipe, 9);
                }
            }
            world.follow(1, hop);
        }
        world.run(4, 11);
        world.write(0, 1, "the end");
        world.run(2, usize::MAX);
        world.assert_same(&[0, 1, 2]);
        assert!(world.nodes[1].repl.link_up());
    }
}

/// After a restart from a file a server of either role continues its history up to the file's offset.
///
/// Seen in Redis: after a restart, replicas continued where they must not, or were refused where they could, if keys
/// had expired meanwhile.
#[test]
fn replication_continues_after_restarts() {
    // A replica.
    let mut world = primary_and_replicas(1, settings());
    let file = world.file(1);
    world.write(0, 0, "while it was down");
    world.restart(1, Some(file), settings());
    world.run(3, 1);
    world.assert_same(&[0, 1]);
    assert_eq!(world.nodes[0].repl.stats().sync_partial_ok, 1);

    // A primary, saved at its end.
    let mut world = primary_and_replicas(1, settings());
    let file = world.file(0);
    let old = world.nodes[0].repl.ids().current();
    world.restart(0, Some(file), settings());
    assert_eq!(world.nodes[0].repl.ids().previous(), old);
    world.write(0, 0, "after the restart");
    world.run(3, 2);
    world.assert_same(&[0, 1]);
    assert_eq!(world.nodes[0].repl.stats().sync_partial_ok, 1);

    // A primary whose file lacks what its replica has.
    let mut world = primary_and_replicas(1, settings());
    let file = world.file(0);
    world.write(0, 0, "not in the file");
    world.settle(usize::MAX);
    world.restart(0, Some(file), settings());
    world.run(3, usize::MAX);
    world.assert_same(&[0, 1]);
    assert_eq!(world.nodes[0].repl.stats().sync_partial_ok, 0);

    // An empty one has no history to continue. As in Redis and Valkey, a primary without persistence that restarts
    // before its failure is detected has its replicas copy the empty dataset; they never mix it with their old one.
    let mut world = primary_and_replicas(1, settings());
    world.restart(0, None, settings());
    world.run(3, usize::MAX);
    assert_eq!(world.nodes[0].repl.stats().sync_partial_ok, 0);
    world.assert_same(&[0, 1]);
}
