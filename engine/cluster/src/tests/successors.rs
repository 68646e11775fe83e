//! Which node counts as the successor of a shard's primary: the one that has its data, and no other.

use super::handovers::take_all_slots;
use super::world::{TIMEOUT, World};
use crate::bus::Kind;
use crate::epoch::Claim;
use crate::slots::SlotSet;
use crate::{Action, Decision};

/// Three primaries, whose replicas are 3, 4 and 5, then 6, 7 and 8, and stay where they are put.
fn without_replica_migration(hosts: usize, seed: u64) -> World {
    let mut world = World::new(hosts, seed);
    for host in 0..hosts {
        world.configure(host, |s| s.allow_replica_migration = false);
    }
    world.create(3);
    world
}

fn replicate(world: &mut World, replica: usize, primary: usize) {
    let id = world.id(primary);
    let order = world.order(replica, |c, now| c.replicate(now, id.as_bytes(), 0));
    order.unwrap();
}

fn join(world: &mut World, replica: usize, primary: usize) {
    replicate(world, replica, primary);
    world.run(2 * TIMEOUT);
    assert!(world.hosts[replica].synced);
}

fn fail_over_to(world: &mut World, replica: usize) {
    let order = world.order(replica, |c, now| c.failover(now, false, false));
    order.unwrap();
    world.run(2 * TIMEOUT);
    assert!(world.is_primary(replica));
}

/// 3 replaces 0, which then joins the shard of 1 and 4, and becomes its primary.
fn with_a_primary_that_changed_shards(seed: u64) -> World {
    let mut world = without_replica_migration(6, seed);
    fail_over_to(&mut world, 3);
    join(&mut world, 0, 1);
    fail_over_to(&mut world, 0);
    world
}

/// Sends a replica to a primary that dies before they have synchronised. It must not be elected there.
fn assert_does_not_replace(world: &mut World, replica: usize, primary: usize) {
    replicate(world, replica, primary);
    world.crash(primary);
    world.run(5 * TIMEOUT);
    assert!(!world.is_primary(replica));
}

#[test]
fn a_replica_does_not_take_its_data_to_an_earlier_successor_of_its_primary() {
    let mut world = with_a_primary_that_changed_shards(1);
    assert_does_not_replace(&mut world, 4, 3);
}

#[test]
fn a_primary_does_not_take_a_migration_to_its_earlier_successor_for_a_failover() {
    let mut world = with_a_primary_that_changed_shards(2);
    take_all_slots(&mut world, 0, 3);
    assert!(world.is_primary(0));
    assert_eq!(world.hosts[4].following, Some(0));
}

#[test]
fn a_replica_that_was_reset_is_no_successor_of_its_primary() {
    let mut world = without_replica_migration(7, 3);
    world.order(3, |c, now| c.reset(now, false, 0)).unwrap();
    let order = world.order(3, |c, now| c.meet(now, b"10.0.0.0", 6379, None));
    order.unwrap();
    world.run(3 * TIMEOUT);
    take_all_slots(&mut world, 1, 3);
    assert_does_not_replace(&mut world, 6, 3);
}

#[test]
fn a_replica_that_was_down_does_not_take_a_migration_for_a_failover() {
    for seed in 0..3 {
        let mut world = without_replica_migration(6, seed);
        take_all_slots(&mut world, 1, 2);
        world.crash(3);
        take_all_slots(&mut world, 0, 1);
        world.start(3);
        world.run(2 * TIMEOUT);
        assert_eq!(world.hosts[3].following, Some(0));
    }
}

#[test]
fn a_replica_that_was_down_follows_a_stranger_that_was_elected_meanwhile() {
    for seed in 0..3 {
        let mut world = without_replica_migration(6, seed);
        world.crash(3);
        join(&mut world, 4, 0);
        fail_over_to(&mut world, 4);
        world.crash(0);
        world.start(3);
        world.run(2 * TIMEOUT);
        assert_eq!(world.hosts[3].following, Some(4));
    }
}

/// Restarts 3, which learns from the others who has the slots of 0, and waits until it hears from that node itself.
fn restart_out_of_reach_of(world: &mut World, owner: usize) {
    world.cut_one_way(owner, 3);
    world.cut_one_way(3, owner);
    world.start(3);
    world.run(TIMEOUT);
    assert_eq!(world.owner(3, 0), Some(owner));
    assert_eq!(world.hosts[3].following, Some(0));
    world.heal();
    world.run(3 * TIMEOUT);
}

#[test]
fn a_replica_follows_an_elected_stranger_once_it_names_its_shard() {
    let mut world = without_replica_migration(6, 4);
    world.crash(3);
    join(&mut world, 4, 0);
    fail_over_to(&mut world, 4);
    world.crash(0);
    restart_out_of_reach_of(&mut world, 4);
    assert_eq!(world.hosts[3].following, Some(4));
}

/// Redis 7.0 names no shard, so that its election looks like a migration of all slots.
#[test]
fn a_replica_follows_its_slots_to_a_stranger_only_if_that_is_a_redis() {
    for (is_redis, followed) in [(false, 0), (true, 1)] {
        let mut world = without_replica_migration(6, 5);
        take_all_slots(&mut world, 1, 2);
        world.crash(3);
        take_all_slots(&mut world, 0, 1);
        world.hosts[1].poses_as_redis = is_redis;
        restart_out_of_reach_of(&mut world, 1);
        assert_eq!(world.hosts[3].following, Some(followed));
    }
}

fn has_deleted(world: &World, host: usize) -> bool {
    let mut decisions = world.hosts[host].decisions.iter();
    decisions.any(|decision| matches!(decision, Decision::DeleteSlotKeys { .. }))
}

fn keep_apart(world: &mut World, one: usize, other: usize) {
    world.cut_one_way(one, other);
    world.cut_one_way(other, one);
}

/// The winner may lack them.
#[test]
fn a_primary_keeps_its_keys_for_a_successor_that_it_knows_from_another_shard() {
    let mut world = without_replica_migration(6, 6);
    keep_apart(&mut world, 0, 4);
    replicate(&mut world, 4, 0);
    world.run(TIMEOUT / 4);
    let order = world.order(4, |c, now| c.failover(now, true, false));
    order.unwrap();
    world.until(2 * TIMEOUT, "0 knows", |w| w.owner(0, 0) == Some(4));
    world.heal();
    world.run(3 * TIMEOUT);
    assert_eq!(world.hosts[0].following, Some(4));
    assert!(!has_deleted(&world, 0));
}

/// 4 changes its shard and takes over from 0. Then this host gets a packet of it that names the shard which it has left.
fn with_a_packet_from_the_old_shard(host: usize) -> World {
    let mut world = without_replica_migration(6, 6);
    // (So that their connections stay open.)
    world.configure(0, |s| s.node_timeout_ms = 60_000);
    keep_apart(&mut world, 0, 4);
    let (receiver, successor) = (world.id(host), world.id(4));
    let late = world.order(4, |c, now| {
        c.ping(
            now,
            c.node_named(receiver).unwrap().link.unwrap(),
            Kind::Ping,
        );
        let Some(Action::Send { bytes, .. }) = c.poll_action() else {
            panic!("no packet");
        };
        bytes
    });
    replicate(&mut world, 4, 0);
    world.run(TIMEOUT / 4);
    let order = world.order(4, |c, now| c.failover(now, true, false));
    order.unwrap();
    world.until(60_000, "it knows", |w| w.owner(host, 0) == Some(4));
    world.order(host, |c, now| {
        assert_eq!(c.is_replica(), host == 3);
        c.on_bytes(now, c.node_named(successor).unwrap().link.unwrap(), &late);
    });
    world
}

#[test]
fn a_late_packet_of_that_successor_does_not_have_the_keys_deleted() {
    assert!(!has_deleted(&with_a_packet_from_the_old_shard(0), 0));
}

#[test]
fn a_late_packet_of_that_successor_does_not_send_its_replica_to_its_old_shard() {
    let world = with_a_packet_from_the_old_shard(3);
    assert_eq!(world.hosts[3].following, Some(4));
    assert_eq!(world.owner(3, 0), Some(4));
}

/// A primary without slots takes slot 7, and 0 hears of it from the others.
fn with_a_slot_lost_on_hearsay(seed: u64) -> World {
    let mut world = without_replica_migration(6, seed);
    take_all_slots(&mut world, 1, 2);
    keep_apart(&mut world, 0, 1);
    let taker = world.id(1);
    let order = world.order(1, |c, now| {
        c.bump_config_epoch(now);
        c.set_slot_node(now, 7, taker.as_bytes(), 0)
    });
    order.unwrap();
    world.until(2 * TIMEOUT, "0 knows", |w| w.owner(0, 7) == Some(1));
    assert!(!has_deleted(&world, 0));
    world
}

#[test]
fn kept_keys_are_deleted_when_their_owner_names_another_shard() {
    let mut world = with_a_slot_lost_on_hearsay(7);
    world.heal();
    world.run(3 * TIMEOUT);
    assert!(world.decided(0, &Decision::DeleteSlotKeys { slots: [7].into() }));
}

#[test]
fn kept_keys_stay_if_their_slot_is_coming_back() {
    let mut world = with_a_slot_lost_on_hearsay(8);
    world.open_slot(7, 1, 0);
    world.heal();
    world.run(3 * TIMEOUT);
    assert!(!has_deleted(&world, 0));
}

/// The old primary's successor may be a Redis, which names no shard: so the claim to the last slot is the only occasion.
#[test]
fn an_old_primary_follows_its_successor_when_its_last_slot_goes_to_another_shard() {
    let mut world = without_replica_migration(6, 9);
    let (successor, other) = (world.id(3), world.id(1));
    world.order(0, |c, _| {
        let mut most = c.nodes.me().slots.clone();
        most.remove(7);
        let epoch = c.max_epoch() + 1;
        for (id, slots) in [(successor, most), (other, SlotSet::from_iter([7]))] {
            let node = c.nodes.find(&id).unwrap();
            assert!(!c.is_replica());
            c.nodes.make_primary(node);
            c.nodes.node_mut(node).config_epoch = epoch;
            c.on_claim(&Claim {
                node,
                epoch,
                slots: slots.bitmap(),
                serving: true,
            });
        }
        assert_eq!(c.nodes.me().primary, c.nodes.find(&successor));
    });
}
