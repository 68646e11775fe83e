//! Known failures of other clusters that must not happen here.

use super::world::{TIMEOUT, World};
use super::*;
use alloc::vec::Vec;

/// A replica whose primary joined another shard cannot be elected there before it has synchronised.
///
/// Seen in Valkey: the replica of a primary that joined another shard kept the old shard's data and could win an
/// election there.
#[test]
fn a_replica_with_another_shards_data_is_not_elected() {
    for seed in 0..3 {
        let mut world = World::new(5, seed);
        world.create(4); // 4 is 0's replica
        let [zero, one] = [0, 1].map(|host| world.id(host));
        // 0 gives all its slots to 1 and follows it, and so does 4, which has 0's history and the highest offset.
        world.hosts[4].offset = 1 << 40;
        world.hosts[4].blocked = true;
        let slots: Vec<u16> = world.c(0).nodes().me().slots.iter().collect();
        for slot in slots.iter().copied() {
            world
                .order(1, |c, now| c.set_slot_importing(now, slot, zero.as_bytes()))
                .unwrap();
        }
        for slot in slots {
            let _ = world.order(1, |c, now| c.set_slot_node(now, slot, one.as_bytes(), 0));
            let _ = world.order(0, |c, now| c.set_slot_node(now, slot, one.as_bytes(), 0));
        }
        world.until(5 * TIMEOUT, "both follow 1", |w| {
            w.hosts[0].following == Some(1) && w.hosts[4].following == Some(1)
        });
        world.until(TIMEOUT, "0 has data", |w| w.hosts[0].synced);
        world.run(TIMEOUT);
        world.crash(1);
        world.until(10 * TIMEOUT, "0 takes over", |w| w.writable(0, 0));
        assert!(!world.logged(4, "Starting a failover election"));
    }
}

/// Of two primaries with the same epoch, the one that served meanwhile keeps the slots, whatever their names.
///
/// Seen in Valkey: when an old and a new primary had the same epoch, the node name decided, so a returning primary
/// could take its slots back with stale data.
#[test]
fn a_returning_primary_does_not_win_slots_by_its_name() {
    for seed in 0..6 {
        let mut world = World::new(6, seed);
        world.create(3);
        world.ledger.claims_unchecked = true;
        world.partition(&[0]);
        let (bumped, old) = world.order(0, |c, now| c.bump_config_epoch(now));
        world
            .order(3, |c, now| c.failover(now, false, true))
            .unwrap();
        assert!(bumped && world.c(3).nodes().me().config_epoch == old);
        world.run(TIMEOUT * 2);
        assert!(world.writable(3, 0) && !world.writable(0, 0));
        world.heal();
        world.until(8 * TIMEOUT, "all agree", |w| {
            w.settled() && (0..6).all(|host| w.owner(host, 0) == Some(3))
        });
        assert_eq!(world.hosts[0].following, Some(3), "seed {seed}");
    }
}

/// A node that returns after two failovers of its shard, and learns of them from others first, still belongs to the
/// shard.
///
/// Seen in Valkey: a node that knew others only from gossip gave them random shard names. A primary that came back then
/// saw its successor as another shard, and stayed a second primary.
#[test]
fn a_node_that_missed_two_failovers_rejoins_its_shard() {
    for seed in 0..4 {
        let mut world = World::with_two_replicas(seed);
        world.crash(0);
        // (The first votes may be split.)
        world.until(8 * TIMEOUT, "one takes over", |w| {
            w.writable(3, 0) || w.writable(4, 0)
        });
        let (first, second) = if world.writable(3, 0) { (3, 4) } else { (4, 3) };
        world.until(2 * TIMEOUT, "the other follows", |w| {
            w.hosts[second].following == Some(first) && w.hosts[second].synced
        });
        world.run(TIMEOUT);
        world.crash(first);
        world.until(8 * TIMEOUT, "the other takes over", |w| {
            w.writable(second, 0)
        });
        // The returning node does not receive the current primary's packets.
        world.cut_one_way(second, 0);
        world.start(0);
        for _ in 0..(2 * TIMEOUT / 50) {
            world.run(50);
            assert!(!world.writable(0, 0), "two primaries\n{}", world.log_text());
        }
        world.start(first);
        world.heal();
        world.until(8 * TIMEOUT, "both follow", |w| {
            w.settled()
                && w.hosts[0].following == Some(second)
                && w.hosts[first].following == Some(second)
        });
        let shards = [0, 3, 4].map(|host| world.c(host).my_shard());
        assert!(shards.iter().all(|shard| *shard == shards[0]));
    }
}

/// A voter still knows its vote after a crash.
///
/// Seen in Redis: the epoch of a node's last vote was not in `nodes.conf`, so after a restart it could vote again in
/// the same election.
#[test]
fn votes_are_saved_before_they_are_sent() {
    for seed in 0..4 {
        let mut world = World::with_two_replicas(seed);
        world.crash(0);
        // (The first votes may be split.)
        world.until(8 * TIMEOUT, "someone takes over", |w| {
            w.writable(3, 0) || w.writable(4, 0)
        });
        // (Both had to vote.)
        for voter in [1, 2] {
            let (current, voted) = world.c(voter).epochs();
            assert!(voted > 0);
            let winner = if world.is_primary(3) { 3 } else { 4 };
            assert_eq!(voted, world.c(winner).nodes().me().config_epoch);
            world.crash(voter);
            let conf = conf::parse(&world.hosts[voter].disk.nodes_conf().unwrap()).unwrap();
            assert_eq!(conf.last_vote_epoch, voted, "seed {seed}");
            assert!(conf.current_epoch >= voted && current >= voted);
            world.start(voter);
            assert_eq!(world.c(voter).epochs(), (conf.current_epoch, voted));
        }
    }
}

/// The epoch of a candidate that has received no votes yet, and its voters.
fn candidate(world: &mut World) -> (u64, [NodeKey; 2]) {
    let voters = [1, 2].map(|host| world.id(host));
    world.crash(0);
    world.until(4 * TIMEOUT, "it will ask", |w| {
        w.logged(3, "Start of election delayed")
    });
    world.cut_one_way(1, 3);
    world.cut_one_way(2, 3);
    world.until(TIMEOUT, "it asks", |w| {
        w.logged(3, "Starting a failover election")
    });
    world.run(100);
    let epoch = world.c(3).epochs().0;
    (
        epoch,
        voters.map(|id| world.c(3).nodes().find(&id).unwrap()),
    )
}

/// A vote counts only in its own election, and each voter counts once.
///
/// Seen in Valkey: refusals did not name their election, and late ones were counted against the next.
#[test]
fn votes_of_other_elections_do_not_count() {
    let mut world = World::new(6, 51);
    // (So there is no trial, which would end the election before it begins.)
    (1..3).for_each(|host| world.hosts[host].poses_as_redis = true);
    world.create(3);
    let (epoch, [one, two]) = candidate(&mut world);
    let mut hear = |voter, epoch| {
        world.order(3, |c, now| {
            c.on_vote(voter, epoch);
            c.settle(now);
        });
        world.logged(3, "Failover election won")
    };
    assert!(!hear(one, epoch));
    assert!(!hear(two, epoch - 1), "a vote of an earlier election");
    assert!(!hear(two, epoch + 1), "a vote of a later election");
    assert!(!hear(one, epoch), "the same vote twice");
    assert!(hear(two, epoch));
}

/// The second attempt starts without the votes of the first.
///
/// Seen in Redis: votes were not reset between two attempts, and a replica could win the second without asking.
#[test]
fn each_attempt_counts_its_own_votes() {
    let mut world = World::new(6, 52);
    // (So there is no trial, which would end the election before it begins.)
    (1..3).for_each(|host| world.hosts[host].poses_as_redis = true);
    world.create(3);
    // The candidate never receives 2's vote: each attempt gets one of the two votes that it needs.
    world.hosts[2].loses_votes = true;
    world.crash(0);
    world.run(7 * TIMEOUT);
    let asked = world.hosts[3]
        .log
        .iter()
        .filter(|line| line.starts_with("Starting a failover election"));
    assert!(asked.count() >= 2);
    assert!(!world.is_primary(3), "won without a majority");
    world.hosts[2].loses_votes = false;
    world.until(12 * TIMEOUT, "with both it wins", |w| w.writable(3, 0));
}

/// The bare majority that is left detects all failures and replaces the failed primaries.
///
/// Seen in Valkey: with nearly half of many primaries gone at once, some shards never failed over although a majority
/// was left.
#[test]
fn nearly_half_of_many_primaries_can_fail_together() {
    for seed in 0..2 {
        let mut world = World::new(22, seed);
        world.create(11);
        (0..5).for_each(|host| world.crash(host));
        world.until(3 * TIMEOUT + 5000, "all five are replaced", |w| {
            (0..5).all(|lost| w.writable(11 + lost, (lost * 16384 / 11) as u16))
        });
        world.until(6 * TIMEOUT, "all agree", World::settled);
    }
}

/// All nodes end with the same map and no replica has a replica as its primary, whichever nodes may migrate, and in
/// whatever order the packets arrive.
///
/// Seen in Valkey: a replica that heard of the move of its shard's last slot in another order than its primary stayed
/// in the old shard.
#[test]
fn the_last_slot_can_move_whether_replica_migration_is_allowed_or_not() {
    for flags in 0..4 {
        for source_first in [true, false] {
            let mut world = World::new(4, 60 + flags);
            for (host, bit) in [(0, 1), (3, 2)] {
                world.hosts[host].settings.allow_replica_migration = flags & bit != 0;
                let settings = world.hosts[host].settings.clone();
                world.order(host, |c, now| c.set_settings(now, settings));
            }
            world.create(3); // 3 is 0's replica
            let [zero, one] = [0, 1].map(|host| world.id(host));
            let slots: Vec<u16> = world.c(0).nodes().me().slots.iter().collect();
            for slot in slots.iter().copied() {
                world
                    .order(1, |c, now| c.set_slot_importing(now, slot, zero.as_bytes()))
                    .unwrap();
            }
            let order = if source_first { [0, 1] } else { [1, 0] };
            for host in order {
                for slot in slots.iter().copied() {
                    let _ =
                        world.order(host, |c, now| c.set_slot_node(now, slot, one.as_bytes(), 0));
                }
                world.run(30);
            }
            world.until(6 * TIMEOUT, "all agree", |w| {
                w.settled() && w.owner(3, 0) == Some(1)
            });
            world.run(3 * TIMEOUT);
            assert_eq!(
                world.is_primary(0),
                flags & 1 == 0,
                "{flags} {source_first}"
            );
            let followed = world.hosts[3].following.expect("a replica");
            assert!(world.is_primary(followed), "{flags} {source_first}");
            assert!(world.settled());
        }
    }
}

/// A new owner dies right after it has announced a slot: its replica gets the slot.
///
/// Seen in Redis: the new owner of a slot died before it had announced it, and nobody owned the slot.
#[test]
fn a_moved_slot_survives_the_new_owners_failure() {
    for seed in 0..4 {
        let mut world = World::new(6, seed);
        world.create(3);
        let one = world.id(1);
        world.open_slot(7, 0, 1);
        world.run(500);
        world
            .order(1, |c, now| c.set_slot_node(now, 7, one.as_bytes(), 0))
            .unwrap();
        let version = world.c(1).version();
        // The reply is sent once this is durable; packets sent at that time still arrive.
        world.until(1000, "the order is answered", |w| {
            w.c(1).durable() >= version
        });
        world.run(10);
        world.crash(1);
        world.until(5 * TIMEOUT, "its replica takes over", |w| {
            w.writable(4, 6000)
        });
        world.until(3 * TIMEOUT, "with the slot", |w| w.writable(4, 7));
        world.until(5 * TIMEOUT, "as all know", |w| {
            [0, 2, 3, 4, 5]
                .iter()
                .all(|host| w.owner(*host, 7) == Some(4))
        });
    }
}

/// After a move was interrupted at any step, while others take new epochs, all nodes agree.
///
/// Seen in Redis: after an interrupted move, nodes kept different slot maps.
#[test]
fn an_interrupted_move_leaves_one_slot_map() {
    for steps in 0..5 {
        let mut world = World::new(6, 70 + steps);
        world.create(3);
        world.ledger.claims_unchecked = true; // epochs taken without an election may be the same
        let [zero, one] = [0, 1].map(|host| world.id(host));
        type HostOrder<'a> = (usize, &'a dyn Fn(&mut Cluster, Now) -> Result<(), Refused>);
        let moves: [HostOrder<'_>; 4] = [
            (1, &|c, now| c.set_slot_importing(now, 7, zero.as_bytes())),
            (0, &|c, now| c.set_slot_migrating(now, 7, one.as_bytes())),
            (1, &|c, now| c.set_slot_node(now, 7, one.as_bytes(), 0)),
            (0, &|c, now| c.set_slot_node(now, 7, one.as_bytes(), 0)),
        ];
        for (host, step) in moves.iter().take(steps as usize) {
            world.order(*host, step).unwrap();
            for bumping in [0, 2] {
                world.order(bumping, |c, now| c.bump_config_epoch(now));
            }
            world.run(20);
        }
        for host in [0, 1] {
            let _ = world.order(host, |c, now| c.set_slot_stable(now, 7));
        }
        world.until(8 * TIMEOUT, "all agree", World::settled);
        world.run(4 * TIMEOUT);
        let owner = if steps < 3 { 0 } else { 1 };
        assert!(
            (0..6).all(|host| world.owner(host, 7) == Some(owner)),
            "{steps}"
        );
        assert!(world.settled());
    }
}

/// The old owner takes a new epoch just before the move ends, and the new owner does not know of it. The slot still
/// belongs to the new owner, and not to nobody once the old owner is told, too.
///
/// Seen in Valkey: rarely, a key disappeared when a half-finished move was repaired.
#[test]
fn a_moved_slot_stays_if_the_source_has_just_taken_an_epoch() {
    for seed in 0..4 {
        let mut world = World::new(3, seed);
        world.create(3);
        let [zero, one] = [0, 1].map(|host| world.id(host));
        world.open_slot(7, 0, 1);
        world.order(1, |c, now| c.bump_config_epoch(now));
        world.run(TIMEOUT);
        let (bumped, newer) = world.order(0, |c, now| c.bump_config_epoch(now));
        assert!(bumped && world.c(1).nodes().me().config_epoch < newer);
        world
            .order(1, |c, now| c.set_slot_node(now, 7, one.as_bytes(), 1))
            .unwrap();
        // The new owner's disk is slow: the operator tells the old owner only after the new one has answered.
        world.run(TIMEOUT);
        world
            .order(0, |c, now| c.set_slot_node(now, 7, one.as_bytes(), 0))
            .unwrap();
        world.until(4 * TIMEOUT, "it is the target's", |w| {
            w.settled() && (0..3).all(|host| w.owner(host, 7) == Some(1))
        });
        // The slot may be moved back at once.
        for (to, id) in [(0, zero), (1, zero)] {
            if to == 0 {
                world.open_slot(7, 1, 0);
            }
            world
                .order(to, |c, now| c.set_slot_node(now, 7, id.as_bytes(), 0))
                .unwrap();
            world.run(10);
        }
        world.until(4 * TIMEOUT, "it is back", |w| {
            w.settled() && (0..3).all(|host| w.owner(host, 7) == Some(0))
        });
    }
}

/// A slot stays with the node to which redis-cli gives it for having its keys. The old owner claims it under an epoch that
/// the new one does not know, before it is told to give the slot up.
#[test]
fn a_slot_assigned_by_redis_cli_fix_keeps_its_owner() {
    for seed in 0..4 {
        let mut world = World::new(3, seed);
        world.create(3);
        world.order(1, |c, now| c.bump_config_epoch(now));
        world.run(TIMEOUT);
        let (_, newer) = world.order(0, |c, now| c.bump_config_epoch(now));
        assert!(world.c(1).nodes().me().config_epoch < newer);
        let slot = [(7, 7)];
        world.order(1, |c, now| c.delete_slots(now, &slot)).unwrap();
        world.order(1, |c, now| c.add_slots(now, &slot)).unwrap();
        let (bumped, _) = world.order(1, |c, now| c.bump_config_epoch(now));
        assert!(!bumped, "it knows of none that is newer");
        world.run(TIMEOUT);
        // (It may have learned of it already.)
        let _ = world.order(0, |c, now| c.delete_slots(now, &slot));
        world.until(4 * TIMEOUT, "it is the new one's", |w| {
            w.settled() && (0..3).all(|host| w.owner(host, 7) == Some(1))
        });
    }
}

/// Two replicas of a primary take over by force, on both sides of a partition and under the same epoch.
///
/// Seen in Redis: two primaries with the same slots and the same epoch could coexist for a long time.
#[test]
fn two_takeovers_with_one_epoch_leave_one_primary() {
    for seed in 0..4 {
        let mut world = World::with_two_replicas(seed);
        world.ledger.claims_unchecked = true;
        world.crash(0);
        world.run(200);
        world.partition(&[3, 1]);
        for host in [3, 4] {
            world
                .order(host, |c, now| c.failover(now, false, true))
                .unwrap();
        }
        world.run(TIMEOUT * 2);
        assert!(world.is_primary(3) && world.is_primary(4));
        let epoch = |w: &World, host: usize| w.c(host).nodes().me().config_epoch;
        assert_eq!(epoch(&world, 3), epoch(&world, 4));
        world.heal();
        world.until(8 * TIMEOUT, "one is left", |w| {
            w.settled() && w.is_primary(3) != w.is_primary(4)
        });
        world.start(0);
        world.until(8 * TIMEOUT, "which all follow", |w| {
            let winner = if w.is_primary(3) { 3 } else { 4 };
            w.settled() && w.hosts[0].following == Some(winner)
        });
    }
}

/// Replicas that take over from each other at the same time do not form a circle: one has the slots, and no node
/// follows a replica. (The world checks that no node follows itself.)
///
/// Seen in Redis: simultaneous failovers could make a node replicate from itself through others.
#[test]
fn simultaneous_failovers_form_no_replication_cycle() {
    for seed in 0..8 {
        let mut world = World::with_two_replicas(seed);
        world.ledger.claims_unchecked = true;
        world.cut_one_way(3, 4);
        for round in 0..3 {
            let (a, b) = if round % 2 == 0 { (3, 4) } else { (4, 0) };
            for host in [a, b] {
                let _ = world.order(host, |c, now| c.failover(now, false, true));
                let pause = world.random(40);
                world.run(pause);
            }
        }
        world.heal();
        world.until(10 * TIMEOUT, "nobody follows a replica", |w| {
            w.settled()
                && [0, 3, 4].iter().all(|&host| match w.is_primary(host) {
                    true => w.hosts[host].following.is_none(),
                    false => w.hosts[host].following == w.owner(1, 0),
                })
        });
    }
}

/// A node that is busy with one command for less than the node timeout is not marked as failed.
///
/// Seen in Redis: a large key kept the target busy until it was taken for dead.
#[test]
fn a_busy_node_is_not_marked_as_failed() {
    let mut world = World::new(6, 80);
    world.create(3);
    let zero = world.id(0);
    for _ in 0..5 {
        world.hosts[0].frozen = true;
        // (The last ping may be up to a quarter of the timeout old.)
        world.run(TIMEOUT * 3 / 4);
        world.hosts[0].frozen = false;
        world.run(TIMEOUT);
        assert!((1..6).all(|host| { !world.flags_of(host, &zero).unwrap().any(Flags::FAIL) }));
    }
    assert!(world.writable(0, 0) && !world.logged(3, "Starting a failover election"));
}
