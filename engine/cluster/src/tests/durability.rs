//! What a node has sent remains true after a crash.

use super::world::{TIMEOUT, World};
use super::*;
use alloc::vec::Vec;

/// Votes survive a crash.
#[test]
fn a_crashing_voter_votes_once_per_epoch() {
    // Two replicas of the failed primary request votes. Voters crash after every possible number of disk requests and
    // restart at once. The world's ledger compares each vote with all others of its epoch, and the epochs after each
    // start with those announced before.
    for after in (0..14).step_by(2) {
        let mut world = World::new(5, 40 + after);
        world.create(3);
        let first = world.id(0);
        world
            .order(4, |c, now| c.replicate(now, first.as_bytes(), 0))
            .unwrap();
        world.run(2 * TIMEOUT);
        world.crash(0);
        world.until(3 * TIMEOUT, "an election begins", |w| {
            [3, 4]
                .iter()
                .any(|host| w.logged(*host, "Starting a failover election"))
        });
        for voter in [1, 2] {
            let done = world.hosts[voter].disk.requests;
            for _ in 0..100 {
                if world.hosts[voter].disk.requests >= done + after {
                    break;
                }
                world.run(5);
            }
            world.crash(voter);
            world.start(voter);
        }
        world.until(15 * TIMEOUT, "someone takes over in the end", |w| {
            w.writable(3, 0) || w.writable(4, 0)
        });
    }
}

/// A vote waits for the disk.
///
/// Seen in Redis: a vote could leave before `nodes.conf` was synced. After a crash the voter had forgotten it.
#[test]
fn votes_wait_for_the_disk_and_pongs_do_not() {
    let mut world = World::new(6, 3);
    world.create(3);
    for voter in [1, 2] {
        world.hosts[voter].disk.slow_ms = 300; // six requests a save
    }
    world.crash(0);
    world.until(3 * TIMEOUT, "votes are granted", |w| {
        w.logged(1, "Failover auth granted")
    });
    world.run(200);
    assert!(!world.is_primary(3), "a vote left before it was durable");
    world.until(8 * TIMEOUT, "the replica takes over", |w| w.writable(3, 0));
    world.run(2 * TIMEOUT);
    for host in [2, 3, 4, 5] {
        let flags = world.flags_of(host, &world.id(1)).unwrap();
        assert!(
            !flags.any(Flags::PFAIL.with(Flags::FAIL)),
            "a slow disk made a node look dead"
        );
    }
}

#[test]
fn a_promotion_is_not_served_before_it_is_durable() {
    let mut world = World::new(6, 4);
    world.create(3);
    world.crash(0);
    world.until(3 * TIMEOUT, "an election begins", |w| {
        w.logged(3, "Starting a failover election")
    });
    world.run(10);
    world.hosts[3].disk.slow_ms = 200;
    world.until(6 * TIMEOUT, "it wins", |w| {
        w.logged(3, "Failover election won")
    });
    let request = RouteRequest {
        slot: 0,
        write: true,
        ..RouteRequest::default()
    };
    assert_eq!(
        world.c(3).route(world.now(), &request),
        Route::Down("CLUSTERDOWN The cluster is down")
    );
    assert!(!world.decided(3, &Decision::Promote));
    assert!(
        (1..6)
            .filter(|host| *host != 3)
            .all(|host| world.owner(host, 0) != Some(3)),
        "told too early"
    );
    world.until(6 * TIMEOUT, "then it serves", |w| w.writable(3, 0));
}

/// No node learns of a promotion before it is durable, not even the old primary: it would become a replica, and after
/// a crash of the new one both would be replicas of each other.
#[test]
fn a_promotion_lost_in_a_crash_leaves_no_shard_without_primary() {
    for seed in 0..4 {
        let mut world = World::new(6, 70 + seed);
        world.create(3);
        world
            .order(3, |c, now| c.failover(now, true, false))
            .unwrap();
        world.until(TIMEOUT, "it has a vote", |w| {
            [1, 2]
                .iter()
                .any(|host| w.logged(*host, "Failover auth granted"))
        });
        world.hosts[3].disk.slow_ms = TIMEOUT;
        world.until(2 * TIMEOUT, "it wins", |w| {
            w.logged(3, "Failover election won")
        });
        world.run(2 * TIMEOUT);
        assert!(world.is_primary(0), "told too early");
        world.crash(3);
        world.hosts[3].disk.slow_ms = 0;
        world.start(3);
        world.until(10 * TIMEOUT, "somebody has the slots", |w| {
            w.writable(0, 0) || w.writable(3, 0)
        });
    }
}

/// A node keeps working while nodes.conf cannot be written.
///
/// Seen in Redis and Valkey: a node exited when it could not save `nodes.conf`, and others followed.
#[test]
fn a_full_disk_stops_only_votes() {
    let mut world = World::new(6, 5);
    world.create(3);
    for voter in [1, 2] {
        world.hosts[voter].disk.failing = true;
    }
    world.crash(0);
    world.run(6 * TIMEOUT);
    assert!(
        !world.is_primary(3),
        "elected with votes that a crash could take back"
    );
    assert!(world.logged(1, "No space left on device"));
    assert!(
        world.hosts[1]
            .decisions
            .iter()
            .any(|d| matches!(d, Decision::SaveFailed { .. }))
    );
    for voter in [1, 2] {
        assert!(world.writable(voter, if voter == 1 { 6000 } else { 16000 }) || !world.settled());
        world.hosts[voter].disk.failing = false;
    }
    world.until(
        15 * TIMEOUT,
        "with room again, the replica takes over",
        |w| w.writable(3, 0),
    );
}

/// `nodes.conf` is replaced atomically.
///
/// Seen in Redis: `nodes.conf` was overwritten in place. After a crash it was truncated, and the node did not start.
#[test]
fn nodes_conf_is_valid_after_a_crash_at_any_disk_request() {
    for after in (0..40).step_by(3) {
        let mut world = World::new(1, after);
        let mut orders: Vec<(u16, u16)> = (0..10).map(|n| (n * 100, n * 100 + 50)).collect();
        let mut requests = 0;
        while let Some(range) = orders.pop() {
            world.order(0, |c, now| c.add_slots(now, &[range])).unwrap();
            world.run(5);
            requests = world.hosts[0].disk.requests;
            if requests >= after {
                break;
            }
        }
        let durable = world.c(0).durable();
        world.crash(0);
        world.start(0); // panics if the file is damaged
        if durable > 0 {
            assert!(!world.c(0).nodes().me().slots.is_empty() || requests < 12);
        }
    }
}

#[test]
fn a_saved_config_survives_a_crash() {
    let mut world = World::new(1, 1);
    world.run(100);
    world
        .order(0, |c, now| c.add_slots(now, &[(0, 16383)]))
        .unwrap();
    let version = world.c(0).version();
    assert!(world.c(0).durable() < version);
    world.until(1000, "it is durable", move |w| w.c(0).durable() >= version);
    assert!(
        world.hosts[0]
            .decisions
            .iter()
            .all(|d| !matches!(d, Decision::SaveFailed { .. }))
    );
    let name = world.id(0);
    world.crash(0);
    world.start(0);
    assert_eq!(world.id(0), name);
    assert_eq!(world.c(0).nodes().me().slots.len(), 16384);
}

#[test]
fn a_restarted_replica_has_no_epoch_of_its_own() {
    // Otherwise TAKEOVER would not take a new epoch.
    // Seen in Redis: a replica kept an epoch of its own after a restart, and other nodes ignored its `TAKEOVER`.
    let mut world = World::new(6, 6);
    world.create(3);
    world.crash(3);
    world.start(3);
    world.until(5000, "it follows again", |w| w.hosts[3].synced);
    let before = world.c(3).epochs().0;
    world
        .order(3, |c, now| c.failover(now, false, true))
        .unwrap();
    world.until(5000, "it takes over", |w| w.writable(3, 0));
    assert!(world.c(3).nodes().me().config_epoch > before);
    world.until(5 * TIMEOUT, "all agree", |w| {
        w.settled() && w.owner(1, 0) == Some(3)
    });
}

/// Until its new role is saved, its packets say that it is a primary, and its epoch may be the higher one.
#[test]
fn an_empty_primary_does_not_follow_its_new_replica() {
    for (replica, primary) in [(1, 2), (2, 1)] {
        let mut world = World::new(3, 132);
        world.create(3);
        for host in [1, 2] {
            world.configure(host, |s| s.allow_replica_migration = false);
            let slots = world.c(host).nodes().me().slots.clone();
            world.order(0, |c, now| c.take_slots(now, &slots));
            world.run(2 * TIMEOUT);
        }
        world.hosts[replica].disk.slow_ms = TIMEOUT / 4;
        let id = world.id(primary);
        world
            .order(replica, |c, now| c.replicate(now, id.as_bytes(), 0))
            .unwrap();
        world.run(4 * TIMEOUT);
        assert!(world.is_primary(primary));
        assert_eq!(world.hosts[replica].following, Some(primary));
    }
}
