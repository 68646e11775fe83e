//! A moved slot always has an owner, whichever node crashes during the move.

use super::super::DataState;
use super::super::ledger::{Record, Stage};
use super::super::slots::SlotSet;
use super::world::{TIMEOUT, World};

/// Moves slot 7 from 0 to 1, as redis-cli does, without waiting for the disk.
fn world_with_moved_slot(seed: u64, wait_ms: u64) -> World {
    let mut world = World::new(6, seed);
    world.create(3);
    let one = world.id(1);
    world.open_slot(7, 0, 1);
    world.run(wait_ms);
    for host in [1, 0, 2] {
        world
            .order(host, |c, now| c.set_slot_node(now, 7, one.as_bytes(), 0))
            .unwrap();
    }
    world
}

fn all_agree_on_owner(world: &World, owner: usize) -> bool {
    world.settled()
        && (0..6).all(|host| !world.is_up(host) || world.owner(host, 7) == Some(owner))
        && world.writable(owner, 7)
}

#[test]
fn a_moved_slot_keeps_an_owner_if_either_side_crashes() {
    for (seed, wait_ms) in [0, 10, 25, 50].into_iter().enumerate() {
        for victim in [0, 1] {
            let mut world = world_with_moved_slot(80 + seed as u64, wait_ms);
            world.run(wait_ms / 2);
            world.crash(victim);
            world.start(victim);
            world.until(5 * TIMEOUT, "the slot is the taker's", |w| {
                all_agree_on_owner(w, 1)
            });
            assert!(!world.my_line(0).contains('['), "{}", world.my_line(0));
        }
    }
}

#[test]
fn a_new_owner_that_lost_the_slot_in_a_crash_gets_it_again() {
    let mut world = world_with_moved_slot(90, 0);
    let conf = world.hosts[1].disk.nodes_conf().unwrap();
    assert!(
        conf.contains(" 5461-10921\n"),
        "nothing is durable yet: {conf}"
    );
    world.crash(1);
    world.start(1);
    assert_eq!(world.owner(1, 7), Some(0));
    world.until(5 * TIMEOUT, "it has the slot", |w| all_agree_on_owner(w, 1));
    assert!(world.logged(1, "gave 1 slots to me"));
}

#[test]
fn a_handover_that_arrives_after_the_slot_has_moved_back_is_ignored() {
    let mut world = world_with_moved_slot(91, 0);
    world.until(5 * TIMEOUT, "it has moved", |w| all_agree_on_owner(w, 1));
    let zero = world.id(0);
    world.open_slot(7, 1, 0);
    for host in [0, 1, 2] {
        world
            .order(host, |c, now| c.set_slot_node(now, 7, zero.as_bytes(), 0))
            .unwrap();
    }
    world.until(5 * TIMEOUT, "it is back", |w| all_agree_on_owner(w, 0));
    let slots: SlotSet = [7].into_iter().collect();
    world.order(1, |c, now| {
        c.on_handover(now, c.nodes.find(&zero).unwrap(), slots.bitmap());
    });
    assert_eq!(world.owner(1, 7), Some(0));
    assert!(world.logged(1, "Discarding UPDATE message about myself"));
}

#[test]
fn a_moved_slot_keeps_an_owner_if_both_sides_crash() {
    for seed in 0..4 {
        let mut world = world_with_moved_slot(100 + seed, 10 * seed);
        world.run(3 * seed);
        for host in [0, 1] {
            world.crash(host);
        }
        for host in [1, 0] {
            world.start(host);
        }
        world.until(5 * TIMEOUT, "all agree", |w| {
            all_agree_on_owner(w, 0) || all_agree_on_owner(w, 1)
        });
    }
}

/// The old owner would win with its epoch, and the new owner would delete the keys.
#[test]
fn an_old_owner_that_has_not_heard_the_claim_does_not_claim_the_slot_after_a_restart() {
    for taker_forgets in [false, true] {
        let mut world = World::new(3, 105);
        world.create(3);
        let one = world.id(1);
        world.open_slot(7, 0, 1);
        world.run(200);
        world.partition(&[1]);
        for host in [1, 0] {
            world
                .order(host, |c, now| c.set_slot_node(now, 7, one.as_bytes(), 0))
                .unwrap();
        }
        if !taker_forgets {
            world.run(200);
        }
        world.crash(1);
        world.order(0, |c, now| c.bump_config_epoch(now));
        world.run(200);
        world.crash(0);
        for host in [1, 0] {
            world.start(host);
        }
        world.heal();
        world.until(5 * TIMEOUT, "the taker has the slot", |w| {
            assert_eq!(w.owner(0, 7), Some(1));
            w.settled() && (0..3).all(|host| w.owner(host, 7) == Some(1))
        });
        world.run(200);
        let conf = world.hosts[0].disk.nodes_conf().unwrap();
        assert!(!conf.contains('['), "{conf}");
    }
}

#[test]
fn a_new_owner_keeps_the_slot_however_late_it_hears_of_a_newer_claim_of_the_old_one() {
    let mut world = World::new(3, 106);
    world.create(3);
    let one = world.id(1);
    world.open_slot(7, 0, 1);
    world.order(1, |c, now| c.bump_config_epoch(now));
    world.run(TIMEOUT);
    world.partition(&[1]);
    world.order(0, |c, now| c.bump_config_epoch(now));
    world
        .order(1, |c, now| c.set_slot_node(now, 7, one.as_bytes(), 1))
        .unwrap();
    world.run(3 * TIMEOUT);
    world.heal();
    world.until(5 * TIMEOUT, "all agree", |w| {
        assert_eq!(w.owner(1, 7), Some(1));
        w.settled() && (0..3).all(|host| w.owner(host, 7) == Some(1))
    });
    world.run(2 * TIMEOUT);
    assert!(world.c(1).imported.is_empty());
}

#[test]
fn a_new_owner_keeps_the_slot_against_a_newer_claim_of_the_old_one_after_a_restart() {
    let mut world = World::new(3, 107);
    world.create(3);
    let one = world.id(1);
    for slot in [7, 9] {
        world.open_slot(slot, 0, 1);
    }
    world.order(1, |c, now| c.bump_config_epoch(now));
    world.run(TIMEOUT);
    world.partition(&[1]);
    world.order(0, |c, now| c.bump_config_epoch(now));
    for slot in [7, 9] {
        let taken = world.order(1, |c, now| c.set_slot_node(now, slot, one.as_bytes(), 1));
        taken.unwrap();
    }
    world.run(TIMEOUT);
    let conf = |world: &World| world.hosts[1].disk.nodes_conf().unwrap();
    let line = alloc::format!("\nvars importedFrom-{} 7-7,9-9\n", world.id(0));
    assert!(conf(&world).ends_with(&line), "{}", conf(&world));
    world.crash(1);
    world.start(1);
    world.heal();
    world.until(5 * TIMEOUT, "all agree", |w| {
        assert_eq!(w.owner(1, 9), Some(1));
        w.settled() && (0..3).all(|host| w.owner(host, 9) == Some(1))
    });
    world.run(3 * TIMEOUT);
    assert!(!conf(&world).contains("importedFrom"), "{}", conf(&world));
}

#[test]
fn a_moved_slot_goes_to_the_replica_of_a_failed_new_owner() {
    for wait_ms in [0, 10, 30] {
        let mut world = world_with_moved_slot(110, wait_ms);
        world.crash(1);
        world.until(8 * TIMEOUT, "the replica has it", |w| {
            all_agree_on_owner(w, 4)
        });
        world.start(1);
        world.until(5 * TIMEOUT, "and keeps it", |w| {
            all_agree_on_owner(w, 4) && w.hosts[1].following == Some(4)
        });
    }
}

#[test]
fn passing_a_handover_on_outdates_nodes_conf() {
    let mut world = world_with_moved_slot(110, 0);
    let ids = [1, 4].map(|host| world.id(host));
    world.order(0, |c, _| {
        let [failed, successor] = ids.map(|id| c.nodes().find(&id).expect("a member"));
        let before = c.version();
        c.reassign_handovers(failed, successor);
        assert_eq!(c.nodes().slots.owner(7), Some(successor));
        assert!(c.version() > before);
    });
}

#[test]
fn a_node_that_has_given_its_last_slot_away_becomes_a_replica_whoever_crashes() {
    for (victims, wait_ms) in [(&[0][..], 5), (&[1], 0), (&[1, 0], 200)] {
        let mut world = World::new(3, 120);
        world.create(3);
        let [zero, one] = [0, 1].map(|host| world.id(host));
        let slots: alloc::vec::Vec<u16> = world.c(0).nodes().me().slots.iter().collect();
        for slot in slots {
            world
                .order(1, |c, now| c.set_slot_importing(now, slot, zero.as_bytes()))
                .unwrap();
            for host in [1, 0] {
                world
                    .order(host, |c, now| c.set_slot_node(now, slot, one.as_bytes(), 0))
                    .unwrap();
            }
        }
        if victims.contains(&1) {
            world.crash(1);
        }
        world.run(wait_ms);
        if victims.contains(&0) {
            world.crash(0);
        }
        victims.iter().for_each(|host| world.start(*host));
        world.until(5 * TIMEOUT, "0 follows 1", |w| {
            w.settled() && w.hosts[0].following == Some(1) && w.owner(2, 7) == Some(1)
        });
    }
}

#[test]
fn a_slot_that_was_given_away_is_not_claimed_while_the_disk_is_slow() {
    let mut world = World::new(3, 130);
    world.create(3);
    let [zero, one] = [0, 1].map(|host| world.id(host));
    world.hosts[0].disk.slow_ms = 500;
    world.open_slot(7, 0, 1);
    for host in [1, 0] {
        world
            .order(host, |c, now| c.set_slot_node(now, 7, one.as_bytes(), 0))
            .unwrap();
    }
    world.order(0, |c, _| c.publish(b"any", b"packet", false));
    assert!(world.ledger.last_claimed(zero, 8));
    assert!(!world.ledger.last_claimed(zero, 7));
}

#[test]
fn a_slot_moves_on_only_after_its_new_owner_has_claimed_it() {
    let mut world = world_with_moved_slot(131, 0);
    world.run(500);
    let one = world.id(1);
    world.hosts[1].disk.slow_ms = 50;
    // The move of slot 8 needs no new epoch.
    world.open_slot(8, 0, 1);
    world
        .order(1, |c, now| c.set_slot_node(now, 8, one.as_bytes(), 0))
        .unwrap();
    let answers = |w: &World| w.c(1).durable() >= w.c(1).epoch_version();
    assert!(answers(&world));
    world.open_slot(7, 1, 2);
    assert!(answers(&world), "a slot that it has claimed moves at once");
    world.open_slot(8, 1, 2);
    assert!(!answers(&world) && !world.ledger.last_claimed(one, 8));
    world.until(TIMEOUT, "SETSLOT is answered", answers);
    assert!(world.ledger.last_claimed(one, 8));
}

/// Beside Redis, the target claims a slot before it answers `SETSLOT … NODE`, and the source stops claiming it at once.
/// That leaves the race as narrow as it is among nodes of Redis.
///
/// Seen in Redis 7.0.13 to 7.2.3: a node remembers that a slot's owner has once denied it, even after it has imported
/// that slot itself. A late packet of the old owner then takes the slot away, and its keys are deleted.
#[test]
fn a_redis_is_told_of_a_move_only_after_the_new_owner_has_claimed_the_slot() {
    for is_mixed in [false, true] {
        let mut world = World::new(3, 132);
        world.hosts[2].poses_as_redis = is_mixed;
        world.create(3);
        world.hosts[1].disk.slow_ms = 50;
        let one = world.id(1);
        let answers = |w: &World| w.c(1).durable() >= w.c(1).epoch_version();
        // Only the first needs a new epoch.
        for slot in [7, 8] {
            world.open_slot(slot, 0, 1);
            world
                .order(1, |c, now| c.set_slot_node(now, slot, one.as_bytes(), 0))
                .unwrap();
            world.until(TIMEOUT, "SETSLOT is answered", answers);
        }
        assert_eq!(world.ledger.last_claimed(one, 8), is_mixed);
    }
}

/// `to` claims all slots of `from`, as at the end of a migration.
pub(super) fn take_all_slots(world: &mut World, from: usize, to: usize) {
    let slots = world.c(from).nodes().me().slots.clone();
    world.order(to, |c, now| c.take_slots(now, &slots));
    world.run(2 * TIMEOUT);
    assert!(world.c(from).nodes().me().slots.is_empty());
}

#[test]
fn a_slot_that_has_come_key_by_key_can_go_back_as_a_whole_at_once() {
    let mut world = world_with_moved_slot(132, 0);
    world.run(200);
    let slots = SlotSet::parse(b"7").unwrap();
    let record = Record {
        id: world.id(2),
        stage: Stage::Offered,
        peer: world.id(0),
        slots: slots.clone(),
    };
    world.order(1, |c, _| c.ledger_mut().add(record));
    world.order(0, |c, now| c.take_slots(now, &slots));
    world.run(2 * TIMEOUT);
    assert!((0..6).all(|host| world.owner(host, 7) == Some(0)));
}

#[test]
fn without_replica_migration_a_shard_stays_when_an_empty_one_takes_its_slots() {
    let mut world = World::new(6, 130);
    world.create(3);
    for host in 0..6 {
        world.configure(host, |s| s.allow_replica_migration = false);
    }
    take_all_slots(&mut world, 1, 2);
    take_all_slots(&mut world, 0, 1);
    assert!(world.is_primary(0));
    assert_eq!(world.hosts[3].following, Some(0));
}

#[test]
fn a_primary_that_loses_its_slots_while_it_loads_follows_them_afterwards() {
    let mut world = World::new(3, 131);
    world.create(3);
    world.order(0, |c, _| c.set_data_state(DataState::Loading));
    take_all_slots(&mut world, 0, 1);
    assert!(world.is_primary(0));
    world.order(0, |c, _| c.set_data_state(DataState::Current));
    world.until(TIMEOUT, "0 follows 1", |w| w.hosts[0].following == Some(1));
}
