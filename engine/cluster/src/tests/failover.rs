//! Failovers, automatic and manual.

use super::world::{TIMEOUT, World};
use super::*;
use crate::Cluster;
use crate::node::NodeKey;
use crate::slots::SlotSet;
use reprise_base::Now;

fn world_with_cluster(seed: u64) -> World {
    let mut world = World::new(6, seed);
    world.create(3);
    world
}

#[test]
fn a_failed_primary_is_replaced_and_returns_as_a_replica() {
    for seed in 0..6 {
        let mut world = world_with_cluster(seed);
        world.crash(0);
        let took = world.until(3 * TIMEOUT + 1000, "a replica takes over", |w| {
            w.writable(3, 0)
        });
        assert!(
            took > TIMEOUT,
            "replaced before it was silent for the node timeout: {took} ms"
        );
        assert!(world.logged(3, "Failover election won: I'm the new master."));
        assert!(world.decided(3, &Decision::Promote));
        world.until(TIMEOUT, "everyone knows", |w| {
            (1..6).all(|host| w.owner(host, 0) == Some(3))
        });
        world.start(0);
        assert!(
            !world.writable(0, 0),
            "an old primary must not serve before it has heard of the new one"
        );
        world.until(5 * TIMEOUT, "the old primary follows", |w| {
            !w.writable(0, 0) && !w.is_primary(0) && w.hosts[0].following == Some(3)
        });
        world.until(5 * TIMEOUT, "all agree again", World::settled);
    }
}

#[test]
fn the_replica_with_the_newest_data_is_elected() {
    for seed in 0..4 {
        let mut world = World::with_two_replicas(seed);
        // 3 does not get its primary's latest writes, while the bus works.
        world.hosts[3].blocked = true;
        world.run(TIMEOUT);
        world.crash(0);
        world.until(4 * TIMEOUT, "someone takes over", |w| {
            w.writable(3, 0) || w.writable(4, 0)
        });
        assert!(
            world.writable(4, 0),
            "the replica with less data won\n{}",
            world.log_text()
        );
        assert!(!world.logged(3, "Failover election won"));
    }
}

/// With equal data and a slow network, both replicas request votes before they hear of each other.
#[test]
fn replicas_that_split_the_votes_do_not_split_them_again() {
    let mut split = 0;
    for seed in 0..60 {
        let mut world = World::with_two_replicas(seed);
        world.latency_ms = 400;
        world.run(TIMEOUT);
        world.crash(0);
        world.until(9 * TIMEOUT, "someone takes over", |w| {
            w.writable(3, 0) || w.writable(4, 0)
        });
        split += usize::from([1, 2].iter().any(|&host| world.logged(host, "auth denied")));
    }
    assert!(split > 10, "votes were split in {split} worlds only");
}

/// Redis answers no trial. Each voter is bound to one replica, and each attempt of that one would bind it anew.
#[test]
fn replicas_that_split_the_votes_of_redis_wait_until_all_voters_are_free() {
    for seed in 0..10 {
        let mut world = World::with_two_replicas(seed);
        world.hosts[1].poses_as_redis = true;
        world.hosts[2].poses_as_redis = true;
        world.hosts[4].blocked = true;
        world.run(TIMEOUT);
        world.crash(0);
        let both = |one, other, text| move |w: &World| w.logged(one, text) && w.logged(other, text);
        world.until(3 * TIMEOUT, "both wait", both(3, 4, "election delayed"));
        world.cut_one_way(3, 2);
        world.cut_one_way(4, 1);
        world.until(TIMEOUT, "each has a vote", both(1, 2, "auth granted"));
        world.heal();
        world.run(TIMEOUT / 2);
        assert!(!world.is_primary(3) && !world.is_primary(4));
        world.until(3 * TIMEOUT, "the one with newer data takes over", |w| {
            w.writable(3, 0)
        });
    }
}

#[test]
fn a_replica_without_its_shards_data_is_never_elected() {
    for seed in 0..3 {
        let mut world = World::with_two_replicas(seed);
        // 4 is moved to the second shard. That shard's primary dies before 4 has synchronised with it, while 4's old
        // data has the highest offset of all.
        // Seen in Valkey: voters did not look at how much data a candidate had, and elected an empty replica.
        world.hosts[4].offset = 1 << 40;
        let second = world.id(1);
        world.hosts[1].frozen = true;
        world
            .order(4, |c, now| c.replicate(now, second.as_bytes(), 0))
            .unwrap();
        world.run(500);
        world.crash(1);
        world.run(12 * TIMEOUT);
        assert!(
            !world.is_primary(4),
            "foreign data took over a shard\n{}",
            world.log_text()
        );
        assert!(!world.logged(4, "Starting a failover election"));
    }
}

#[test]
fn a_link_to_the_old_primary_does_not_count_for_one_without_an_address() {
    let mut world = World::with_two_replicas(1);
    let second = world.id(1);
    world.crash(1);
    let order = |c: &mut Cluster, now| {
        let key = c.nodes.find(&second).unwrap();
        c.nodes.node_mut(key).lose_address();
        c.replicate(now, second.as_bytes(), 0)
    };
    world.order(4, order).unwrap();
    assert!(world.hosts[4].following == Some(0) && world.hosts[4].synced);
    world.run(6 * TIMEOUT);
    assert!(!world.is_primary(4), "foreign data took over a shard");
}

#[test]
fn a_second_failure_before_the_next_sync_is_survived() {
    let mut world = World::with_two_replicas(3);
    world.crash(0);
    world.hosts[3].blocked = true;
    world.hosts[4].blocked = true;
    world.until(4 * TIMEOUT, "one takes over", |w| {
        w.writable(3, 0) || w.writable(4, 0)
    });
    let (first, second) = if world.writable(3, 0) { (3, 4) } else { (4, 3) };
    // The winner dies before the other replica has synchronised with it, whose data still belongs to the shard.
    world.until(2 * TIMEOUT, "the other follows", |w| {
        w.hosts[second].following == Some(first)
    });
    assert!(!world.hosts[second].synced);
    world.crash(first);
    world.until(8 * TIMEOUT, "the other takes over", |w| {
        w.writable(second, 0)
    });
}

/// Replicas of several failed primaries take turns, and try again early after a split vote.
///
/// Seen in Redis and Valkey: replicas of several failed primaries asked for votes in the same epoch, split them, and
/// each waited long before trying again.
#[test]
fn two_of_five_primaries_can_fail_together() {
    for seed in 0..3 {
        let mut world = World::new(10, seed);
        world.create(5);
        world.crash(0);
        world.crash(1);
        world.until(3 * TIMEOUT + 2000, "both replicas take over", |w| {
            w.writable(5, 0) && w.writable(6, 4000)
        });
    }
}

#[test]
fn a_minority_stops_serving_and_the_majority_continues() {
    for seed in 0..4 {
        let mut world = world_with_cluster(seed);
        assert!(world.writable(0, 0));
        world.partition(&[0]);
        world.until(TIMEOUT + 1000, "the lonely primary stops", |w| {
            !w.writable(0, 0)
        });
        let stopped = world.now_us;
        world.until(4 * TIMEOUT, "its replica takes over", |w| w.writable(3, 0));
        assert!(world.now_us >= stopped);
        world.heal();
        world.until(5 * TIMEOUT, "all agree again", |w| {
            w.settled() && w.hosts[0].following == Some(3)
        });
    }
}

#[test]
fn two_primaries_never_accept_writes_to_the_same_slot() {
    for seed in 0..4 {
        let mut world = world_with_cluster(seed);
        let minority: &[usize] = if seed % 2 == 0 { &[0] } else { &[0, 4] };
        world.partition(minority);
        for _ in 0..(6 * TIMEOUT / 20) {
            world.run(20);
            let takers = (0..6).filter(|host| world.writable(*host, 0)).count();
            assert!(takers <= 1, "seed {seed}\n{}", world.log_text());
        }
        assert!(world.writable(3, 0));
    }
}

#[test]
fn a_resumed_process_accepts_no_writes() {
    let mut world = world_with_cluster(7);
    world.hosts[0].frozen = true;
    world.until(4 * TIMEOUT, "its replica takes over", |w| w.writable(3, 0));
    // The resumed node is asked before any tick or packet.
    assert!(!world.writable(0, 0));
    world.hosts[0].frozen = false;
    world.until(5 * TIMEOUT, "it follows", |w| {
        w.settled() && w.hosts[0].following == Some(3)
    });
    assert!(
        !world.logged(0, "possibly failing"),
        "a sleeper accuses the others"
    );
}

/// All writes of the old primary reach the new one.
///
/// Seen in Redis: during a failover that Sentinel ordered the old primary still accepted writes, which were lost.
#[test]
fn a_manual_failover_loses_no_write() {
    for seed in 0..4 {
        let mut world = world_with_cluster(seed);
        let refused = world
            .order(0, |c, now| c.failover(now, false, false))
            .unwrap_err();
        assert_eq!(
            refused.0,
            b"ERR You should send CLUSTER FAILOVER to a replica"
        );
        world
            .order(3, |c, now| c.failover(now, false, false))
            .unwrap();
        world.until(1500, "the replica takes over", |w| w.writable(3, 0));
        let reached = world.hosts[0].offset;
        assert!(world.hosts[3].offset >= reached, "a write was lost");
        assert!(world.logged(
            3,
            "All master replication stream processed, manual failover can start."
        ));
        world.until(1500, "the old primary follows and goes on", |w| {
            w.hosts[0].following == Some(3) && !w.hosts[0].paused && w.settled()
        });
    }
}

#[test]
fn a_manual_failover_waits_for_the_link_to_a_primary_at_offset_zero() {
    // The replica is new, or has the history that the primary had before a restart.
    for (synced, offset) in [(false, 0), (true, 700)] {
        let mut world = world_with_cluster(3);
        (world.hosts[0].writing, world.hosts[0].offset) = (false, 0);
        let replica = &mut world.hosts[3];
        (replica.blocked, replica.synced, replica.offset) = (true, synced, offset);
        world.run(100);
        world
            .order(3, |c, now| c.failover(now, false, false))
            .unwrap();
        world.run(2000);
        assert!(world.is_primary(0) && !world.is_primary(3), "{synced}");
        world.hosts[3].blocked = false;
        world.until(1500, "the replica takes over", |w| w.writable(3, 0));
    }
}

/// A manual failover whose replica has caught up, and whose votes are still on their way.
fn world_with_late_votes() -> World {
    let mut world = world_with_cluster(2);
    (1..6).for_each(|host| world.configure(host, |s| s.node_timeout_ms = 15_000));
    world
        .order(3, |c, now| c.failover(now, false, false))
        .unwrap();
    (1..3).for_each(|voter| world.cut_one_way(voter, 3));
    world.until(500, "it asks for votes", |w| {
        w.logged(3, "Starting a failover election")
    });
    world
}

#[test]
fn a_manual_failover_does_not_replace_a_primary_that_has_forgotten_its_pause() {
    let mut world = world_with_late_votes();
    world.run(100);
    world.crash(0);
    world.start(0);
    world.until(3000, "the primary serves", |w| w.writable(0, 0));
    world.heal();
    world.until(5000, "it is given up", |w| {
        w.logged(3, "Manual failover timed out.")
    });
    assert!(world.writable(0, 0) && !world.is_primary(3));
}

#[test]
fn a_manual_failover_goes_on_when_a_silent_primary_is_still_paused() {
    let mut world = world_with_late_votes();
    world.cut_one_way(0, 3);
    world.until(1500, "the replica stands back", |w| {
        w.logged(3, "Manual failover suspended")
    });
    world.heal();
    world.until(1000, "the replica takes over", |w| w.writable(3, 0));
}

/// If it did, it would take its new primary's next pause for the answer to an order of its own.
#[test]
fn a_replica_does_not_pause_for_one_that_has_missed_its_demotion() {
    let mut world = World::with_two_replicas(2);
    (0..4).for_each(|from| world.cut_one_way(from, 4));
    world
        .order(3, |c, now| c.failover(now, true, true))
        .unwrap();
    world.until(500, "it is demoted", |w| !w.is_primary(0));
    world
        .order(4, |c, now| c.failover(now, false, false))
        .unwrap();
    world.run(200);
    assert!(!world.hosts[0].paused);
}

/// After a standstill the packets that have waited come before the timer. By then the primary takes writes again.
#[test]
fn a_manual_failover_does_not_begin_after_its_time_limit() {
    let mut world = world_with_cluster(2);
    world.cut_one_way(0, 3);
    world
        .order(3, |c, now| c.failover(now, false, false))
        .unwrap();
    world.until(200, "it pauses", |w| w.hosts[0].paused);
    world.run(200);
    world.now_us += 11_000_000;
    // The replica's link counts as up in the world's next step.
    world.hosts[3].heard = Some(world.now_us + 5000);
    world.heal();
    world.run(100);
    assert!(world.logged(3, "Manual failover timed out."));
    assert!(!world.logged(3, "Starting a failover election"));
}

#[test]
fn a_manual_failover_without_an_answer_is_aborted() {
    let mut world = world_with_cluster(2);
    world.cut_one_way(0, 3);
    world
        .order(3, |c, now| c.failover(now, false, false))
        .unwrap();
    world.until(6000, "it is given up", |w| {
        w.logged(3, "Manual failover timed out.")
    });
    world.heal();
    world.until(15_000, "writes go on", |w| {
        w.writable(0, 0) && !w.hosts[0].paused
    });
    assert!(!world.is_primary(3));
}

#[test]
fn failover_force_needs_no_primary_and_takeover_no_votes() {
    let mut world = world_with_cluster(4);
    world
        .order(3, |c, now| c.failover(now, true, false))
        .unwrap();
    world.until(1000, "forced", |w| w.writable(3, 0));
    world.until(5000, "settled", |w| w.settled());
    // 1, 2 and their replicas are disconnected, so nobody can vote; TAKEOVER needs no votes.
    world.ledger.claims_unchecked = true;
    world.partition(&[0, 3]);
    world.run(100);
    world
        .order(0, |c, now| c.failover(now, false, true))
        .unwrap();
    world.until(1000, "taken over", |w| w.is_primary(0) && !w.is_primary(3));
    world.heal();
    world.until(6 * TIMEOUT, "all agree", |w| {
        w.settled() && w.owner(2, 0) == Some(0)
    });
}

#[test]
fn a_takeover_wins_against_a_primary_with_the_same_epoch() {
    for seed in 0..4 {
        let mut world = world_with_cluster(seed);
        world.ledger.claims_unchecked = true;
        let epoch = |w: &World, host: usize| w.c(host).nodes().me().config_epoch;
        world.order(1, |c, now| c.bump_config_epoch(now));
        world.run(TIMEOUT);
        for host in [0, 3] {
            world.order(host, |c, now| c.bump_config_epoch(now));
        }
        world.run(TIMEOUT);
        assert_eq!(epoch(&world, 0), epoch(&world, 3));
        world
            .order(3, |c, now| c.failover(now, false, true))
            .unwrap();
        world.run(3 * TIMEOUT);
        assert!(world.settled() && world.owner(2, 0) == Some(3), "{seed}");
    }
}

/// The replica's old primary would take it for a member of that shard, whose slots it has the data of.
#[test]
fn a_replica_does_not_carry_its_shards_name_to_another_shard() {
    let mut world = world_with_cluster(1);
    world.ledger.claims_unchecked = true;
    assert_eq!(world.c(5).my_shard(), world.c(2).my_shard());
    // After a restart it knows the names of other shards only when it has heard them.
    world.crash(5);
    world.partition(&[5]);
    world.start(5);
    world.run(100);
    let id = world.id(0);
    let sent = world.order(5, |c, now| c.replicate(now, id.as_bytes(), 0));
    let promoted = world.order(5, |c, now| c.failover(now, false, true));
    assert!(sent.is_ok() && promoted.is_ok() && world.is_primary(5));
    assert_ne!(world.c(5).my_shard(), world.c(2).my_shard());
}

#[test]
fn a_primary_follows_a_successor_that_has_only_heard_its_replica() {
    let mut world = world_with_cluster(1);
    world.ledger.claims_unchecked = true;
    for host in 0..6 {
        world.configure(host, |settings| {
            settings.allow_replica_migration = false;
            settings.replica_no_failover = true;
        });
    }
    world.crash(5);
    world.partition(&[0]);
    world.start(5);
    world.run(100);
    let id = world.id(0);
    let sent = world.order(5, |c, now| c.replicate(now, id.as_bytes(), 0));
    world.run(TIMEOUT);
    let promoted = world.order(5, |c, now| c.failover(now, false, true));
    assert!(sent.is_ok() && promoted.is_ok() && world.is_primary(5));
    assert_eq!(world.c(5).my_shard(), world.c(0).my_shard());
    world.heal();
    world.until(3 * TIMEOUT, "the old primary follows", |w| !w.is_primary(0));
}

#[test]
fn slots_always_have_an_owner_during_a_failover() {
    // 2 learns of the change only from the old primary, not from the new one.
    // Seen in Redis: a node that heard of a failover first from the old primary left its slots without an owner, or
    // crashed.
    for seed in 0..4 {
        let mut world = world_with_cluster(seed);
        world.cut_one_way(3, 2);
        world
            .order(3, |c, now| c.failover(now, false, false))
            .unwrap();
        for _ in 0..150 {
            world.run(10);
            assert!((0..6).all(|host| { world.info(host).contains("slots_assigned:16384") }));
        }
        assert_eq!(world.owner(2, 0), Some(3));
    }
}

/// Delivers a PONG in which `former` says that it follows `named`, whose claim to `slots` has epoch 9.
fn hear_of_successor(c: &mut Cluster, now: Now, [former, named]: [NodeKey; 2], slots: &SlotSet) {
    use super::super::bus::{Body, Header, Kind, MessageFlags, Packet};
    let header = Header {
        port: 6379,
        plain_port: 0,
        bus_port: 16379,
        current_epoch: 9,
        config_epoch: 9,
        offset: 0,
        sender: c.nodes.node(former).id,
        slots: slots.bitmap(),
        primary: Some(c.nodes.node(named).id),
        ip: "",
        flags: Flags::REPLICA,
        down: false,
        message: MessageFlags::default(),
    };
    let body = Body::Ping {
        kind: Kind::Pong,
        gossip: alloc::vec::Vec::new(),
        extensions: alloc::vec::Vec::new(),
    };
    let conn = c.nodes.node(former).link.unwrap();
    c.on_packet(now, conn, &Packet { header, body });
    c.invariants();
}

/// A late packet of a former primary names a node that has been replaced itself since.
#[test]
fn late_packets_assign_no_slots_to_a_replica() {
    let mut world = World::with_two_replicas(3);
    let ids = [0, 3, 4].map(|host| world.id(host));
    world.order(2, |c, now| {
        let [former, named, successor] = ids.map(|id| c.nodes.find(&id).unwrap());
        c.nodes.make_primary(successor);
        c.nodes.follow(named, Some(successor));
        for node in [named, successor] {
            c.nodes.node_mut(node).config_epoch = 9;
        }
        let slots = c.nodes.node(former).slots.clone();
        hear_of_successor(c, now, [former, named], &slots);
        assert_eq!(c.nodes.slots.owner(0), Some(successor));
    });
}

/// The successor had our slots once, and the former primary has missed that it has changed its shard since.
#[test]
fn a_former_primary_hands_over_only_its_own_slots() {
    let mut world = World::with_two_replicas(3);
    let ids = [0, 3].map(|host| world.id(host));
    world.order(2, |c, now| {
        let [former, successor] = ids.map(|id| c.nodes.find(&id).unwrap());
        let mine = c.nodes.me().slots.clone();
        let mut slots = c.nodes.node(former).slots.clone();
        slots.unite(&mine);
        hear_of_successor(c, now, [former, successor], &slots);
        assert_eq!(c.nodes.slots.owner(0), Some(successor));
        assert!(c.nodes.me().slots == mine);
    });
}

/// We have missed that our primary was replaced, and hear of it only when it has gone to another shard.
#[test]
fn a_replica_that_follows_its_primary_into_another_shard_ends_its_subscriptions() {
    let mut world = World::with_two_replicas(3);
    let ids = [0, 1].map(|host| world.id(host));
    let left = world.order(3, |c, now| {
        let [former, named] = ids.map(|id| c.nodes.find(&id).unwrap());
        let (left, slots) = (c.shard_slots().clone(), c.nodes.node(named).slots.clone());
        hear_of_successor(c, now, [former, named], &slots);
        assert_eq!(c.nodes.me().primary, Some(named));
        left
    });
    let slots = left.iter().collect();
    assert!(world.decided(3, &Decision::DropShardChannels { slots }));
}

/// A failover between two replicas, and a packet that the winner sent before it.
struct LatePacket {
    world: World,
    winner: usize,
    other: usize,
    packet: alloc::vec::Vec<u8>,
}

impl LatePacket {
    fn after_failover() -> LatePacket {
        use super::super::bus::{Body, Kind};
        let mut world = World::with_two_replicas(4);
        let before = [3, 4].map(|host| {
            let body = Body::Ping {
                kind: Kind::Pong,
                gossip: alloc::vec::Vec::new(),
                extensions: alloc::vec::Vec::new(),
            };
            world.c(host).durable_packet(body).unwrap()
        });
        world.crash(0);
        world.until(8 * TIMEOUT, "one follows the other", |w| {
            w.hosts[3].following == Some(4) || w.hosts[4].following == Some(3)
        });
        let (winner, other) = if world.is_primary(3) { (3, 4) } else { (4, 3) };
        LatePacket {
            world,
            winner,
            other,
            packet: before[winner - 3].to_vec(),
        }
    }

    /// Gives the packet to the other replica, which has been getting such packets for `for_ms`.
    fn deliver(&mut self, for_ms: u64) {
        let id = self.world.id(self.winner);
        let packet = super::super::bus::decode(&self.packet).unwrap();
        self.world.order(self.other, |c, now| {
            let node = c.nodes.node_mut(c.nodes.find(&id).unwrap());
            node.late_since = (for_ms > 0).then(|| now.mono_ms() - for_ms);
            let conn = node.link.unwrap();
            c.on_packet(now, conn, &packet);
            c.settle(now);
        });
    }
}

#[test]
fn a_winner_that_fails_after_a_late_packet_is_replaced() {
    let mut late = LatePacket::after_failover();
    let (winner, other) = (late.winner, late.other);
    late.deliver(0);
    assert_eq!(late.world.hosts[other].following, Some(winner));
    assert_eq!(late.world.owner(other, 0), Some(winner));
    late.world.crash(winner);
    late.world.until(16 * TIMEOUT, "the other takes over", |w| {
        w.hosts[other].following.is_none()
    });
}

#[test]
fn a_late_packet_starts_a_timer_that_the_next_claim_resets() {
    let mut late = LatePacket::after_failover();
    let (id, other) = (late.world.id(late.winner), late.other);
    let is_timed = |w: &World| {
        let nodes = &w.c(other).nodes;
        nodes.node(nodes.find(&id).unwrap()).late_since.is_some()
    };
    late.deliver(0);
    assert!(is_timed(&late.world));
    late.world.until(TIMEOUT, "a claim comes", |w| !is_timed(w));
}

#[test]
fn a_winner_that_goes_on_calling_itself_a_replica_is_believed_until_its_next_claim() {
    let mut late = LatePacket::after_failover();
    let (winner, other) = (late.winner, late.other);
    late.deliver(TIMEOUT);
    assert_eq!(late.world.hosts[other].following, Some(0));
    late.world.until(2 * TIMEOUT, "it follows the winner", |w| {
        w.hosts[other].following == Some(winner)
    });
}

#[test]
fn a_failure_needs_more_than_one_report() {
    // 0 does not receive 1's packets; all others do (C10).
    let mut world = world_with_cluster(8);
    let one = world.id(1);
    world.cut_one_way(1, 0);
    world.run(6 * TIMEOUT);
    assert!(world.flags_of(0, &one).unwrap().any(Flags::PFAIL));
    assert!((0..6).all(|host| !world.flags_of(host, &one).unwrap().any(Flags::FAIL)));
    assert!(world.is_primary(1) && world.writable(1, 6000));
    assert_eq!(
        world.order(2, |c, now| c.failure_reports(now, one.as_bytes())),
        Ok(1)
    );
    world.heal();
    world.until(3 * TIMEOUT, "the suspicion ends", |w| {
        !w.flags_of(0, &one).unwrap().any(Flags::PFAIL)
    });
    world.run(3 * TIMEOUT);
    assert_eq!(
        world.order(2, |c, now| c.failure_reports(now, one.as_bytes())),
        Ok(0)
    );
}

#[test]
fn a_report_that_nobody_withdraws_expires() {
    let mut world = world_with_cluster(8);
    let one = world.id(1);
    let reports =
        |world: &mut World| world.order(2, |c, now| c.failure_reports(now, one.as_bytes()));
    world.cut_one_way(1, 0);
    world.run(3 * TIMEOUT);
    world.crash(0);
    world.run(TIMEOUT / 2);
    assert_eq!(reports(&mut world), Ok(1));
    world.run(2 * TIMEOUT);
    assert_eq!(reports(&mut world), Ok(0));
}

/// Changes of the wall clock have no effect.
///
/// Seen in Redis: a wall clock that was set back kept a cluster in the failed state.
#[test]
fn wall_clock_changes_have_no_effect() {
    let mut world = world_with_cluster(5);
    world.wall_shift = -3_600_000_000;
    world.run(1000);
    world.crash(1);
    world.until(3 * TIMEOUT + 1000, "a replica takes over", |w| {
        w.writable(4, 6000)
    });
    world.wall_shift = 86_400_000_000;
    world.start(1);
    world.until(6 * TIMEOUT, "all agree", World::settled);
}

#[test]
fn voters_send_newer_claims_to_the_candidate() {
    // The primary takes a new epoch and dies before its replica learns of it.
    // Seen in Valkey: a primary took a new epoch and died before its replica heard of it. Voters refused the replica
    // for ever.
    for seed in 0..3 {
        let mut world = world_with_cluster(seed);
        world.cut_one_way(0, 3);
        for other in [1, 2, 4, 5] {
            // The others could correct the replica, but have not seen its old claim yet.
            world.cut_one_way(other, 3);
        }
        let (bumped, _) = world.order(0, |c, now| c.bump_config_epoch(now));
        assert!(bumped);
        world.run(300);
        world.order(0, |c, _| c.publish(b"x", b"y", false));
        world.run(TIMEOUT / 2);
        world.crash(0);
        world.heal();
        world.until(15 * TIMEOUT, "the replica takes over all the same", |w| {
            w.writable(3, 0)
        });
    }
}

#[test]
fn a_spare_replica_migrates_to_an_orphaned_primary() {
    let mut world = World::new(7, 9);
    world.create(3); // the first shard has two replicas: 3 and 6
    world.crash(4); // the second has none now
    world.until(10 * TIMEOUT, "a spare replica moves", |w| {
        w.hosts[3].following == Some(1) || w.hosts[6].following == Some(1)
    });
    world.until(6 * TIMEOUT, "all agree", World::settled);
}

/// If it were promoted there, its old primary would take it for a member of the old shard.
#[test]
fn a_spare_replica_leaves_its_shards_name_behind_although_it_knows_no_new_one() {
    let mut world = World::new(7, 9);
    world.create(3);
    world.crash(4);
    let (orphan, limit) = (world.id(1), world.now_us + 10_000 * TIMEOUT);
    let spare = loop {
        // As with a Redis 7.0, which names no shard.
        for host in [3, 6] {
            world.order(host, |c, _| {
                let key = c.nodes.find(&orphan).unwrap();
                c.nodes.node_mut(key).shard = None;
            });
        }
        world.run(1);
        let mut spares = [3, 6].into_iter();
        if let Some(host) = spares.find(|host| world.logged(*host, "Migrating to orphaned")) {
            break host;
        }
        assert!(world.now_us < limit);
    };
    assert_ne!(world.c(spare).my_shard(), world.c(0).my_shard());
}

/// The primary and the sibling of a spare replica die shortly before it would move; nobody suspects them yet.
#[test]
fn the_last_replica_of_a_shard_does_not_migrate() {
    let orphaned = || {
        let mut world = World::new(7, 9);
        world.create(3);
        world.crash(4);
        world
    };
    let moved = |w: &World| {
        [3, 6]
            .into_iter()
            .find(|n| w.hosts[*n].following == Some(1))
    };
    let mut world = orphaned();
    let moves_after = world.until(10 * TIMEOUT, "one moves", |w| moved(w).is_some());
    let spare = moved(&world).unwrap();

    let mut world = orphaned();
    world.run(moves_after - 500);
    world.crash(0);
    world.crash(if spare == 3 { 6 } else { 3 });
    world.until(10 * TIMEOUT, "it takes over", |w| w.is_primary(spare));
    assert!(!world.logged(spare, "Migrating to orphaned master"));
}

#[test]
fn the_cluster_recovers_from_random_faults() {
    (100..140).for_each(run_random_faults);
}

#[test]
#[ignore = "long"]
fn the_cluster_recovers_from_random_faults_in_many_runs() {
    (1000..3000).for_each(run_random_faults);
}

/// Random crashes, partitions and restarts; the ledgers check all votes and claims.
fn run_random_faults(seed: u64) {
    let mut world = if seed.is_multiple_of(3) {
        World::with_two_replicas(seed)
    } else {
        world_with_cluster(seed)
    };
    let hosts = world.hosts.len() as u64;
    // Only a forced failover may let an old primary and its successor both accept writes for a moment.
    let forceful = seed.is_multiple_of(2);
    for host in &mut world.hosts {
        host.disk.slow_ms = 1 + seed % 40;
    }
    world.mtu = if seed.is_multiple_of(5) {
        700
    } else {
        usize::MAX
    };
    for _ in 0..14 {
        match world.random(8) {
            0 => {
                let host = world.random(hosts) as usize;
                if world.is_up(host) {
                    world.crash(host);
                }
            }
            1 => restart_all(&mut world),
            2 => {
                let group = [world.random(hosts) as usize, world.random(hosts) as usize];
                world.partition(&group);
            }
            3 => world.heal(),
            4 => {
                let (from, to) = (world.random(hosts) as usize, world.random(hosts) as usize);
                world.cut_one_way(from, to);
            }
            5 => {
                let host = world.random(hosts) as usize;
                world.hosts[host].frozen ^= true;
            }
            6 => {
                let host = world.random(hosts) as usize;
                world.hosts[host].disk.failing ^= true;
            }
            _ => {
                let replica = world.random(hosts) as usize;
                if world.is_up(replica) {
                    let force = forceful && world.random(2) == 0;
                    let _ = world.order(replica, |c, now| c.failover(now, force, false));
                }
            }
        }
        for _ in 0..world.random(3 * TIMEOUT) / 50 {
            world.run(50);
            for slot in [0, 6000, 16000] {
                let takers = (0..world.hosts.len()).filter(|host| world.writable(*host, slot));
                assert!(
                    forceful || takers.count() <= 1,
                    "seed {seed}, slot {slot}\n{}",
                    world.log_text()
                );
            }
        }
    }
    world.heal();
    for host in &mut world.hosts {
        host.frozen = false;
        host.disk.failing = false;
    }
    restart_all(&mut world);
    world.until(
        20 * TIMEOUT,
        &alloc::format!("all agree in the end, seed {seed}"),
        World::settled,
    );
}

fn restart_all(world: &mut World) {
    for host in 0..world.hosts.len() {
        if !world.is_up(host) {
            world.start(host);
        }
    }
}
