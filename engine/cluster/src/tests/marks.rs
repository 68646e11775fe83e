//! Failovers at the end of a move key by key. (Those in its middle are the simulator's.)

use super::super::Decision;
use super::super::marks::MarkKind;
use super::world::{TIMEOUT, World};

/// Slot 7 is moving from 0 to 1, whose replicas are 3 and 4.
fn world(seed: u64) -> World {
    let mut world = World::new(6, seed);
    world.create(3);
    world.order(1, |c, now| c.bump_config_epoch(now));
    world.open_slot(7, 0, 1);
    world.run(TIMEOUT);
    world
}

fn assign(world: &mut World, host: usize) {
    let target = world.id(1);
    let assigned = world.order(host, |c, now| c.set_slot_node(now, 7, target.as_bytes(), 0));
    assigned.expect("an order");
}

/// What replication does.
fn copy_ledger(world: &mut World, from: usize, to: usize) {
    let text = world.c(from).ledger().text();
    assert!(world.order(to, |c, _| c.ledger_mut().load(text.as_bytes())));
}

#[test]
fn a_replica_that_has_missed_the_claim_completes_the_import() {
    let mut world = world(120);
    world.cut_one_way(1, 4);
    assign(&mut world, 1);
    copy_ledger(&mut world, 1, 4);
    world.run(200);
    assert_eq!([0, 4].map(|host| world.owner(host, 7)), [Some(1), Some(0)]);
    world.crash(1);
    world.until(5 * TIMEOUT, "its replica is elected", |w| w.is_primary(4));
    world.run(TIMEOUT);
    world.order(4, |c, now| c.tend_open_slots(now, false));
    world.until(TIMEOUT, "it has the slot, too", |w| {
        [0, 2, 4].iter().all(|host| w.owner(*host, 7) == Some(4))
    });
}

/// Otherwise the old primary would stay one for this slot, without replicas and so without serving it.
#[test]
fn a_primary_that_comes_back_with_only_a_new_slot_leaves_it_to_its_successor() {
    let mut world = world(123);
    world.cut_one_way(1, 4);
    assign(&mut world, 1);
    let ledger = world.c(1).ledger().text();
    world.run(200);
    world.order(4, |c, _| c.ledger_mut().load(ledger.as_bytes()));
    world.crash(1);
    world.until(5 * TIMEOUT, "its replica is elected", |w| w.is_primary(4));
    world.run(200);
    world.crash(4);
    world.heal();
    [4, 1].into_iter().for_each(|host| world.start(host));
    world.order(4, |c, _| c.ledger_mut().load(ledger.as_bytes()));
    world.run(4 * TIMEOUT);
    assert!(!world.is_primary(1));
    world.order(4, |c, now| c.tend_open_slots(now, true));
    world.until(TIMEOUT, "the shard has one primary", |w| {
        !w.is_primary(1) && (0..6).all(|host| w.owner(host, 7) == Some(4))
    });
}

/// Otherwise the source's shard would have two primaries, neither with the replica that it needs.
#[test]
fn a_source_that_comes_back_with_only_an_emptied_slot_hands_it_over() {
    let mut world = world(126);
    copy_ledger(&mut world, 1, 4);
    let ledger = world.c(0).ledger().text();
    // Only the source's replica hears the claim, and both sides fail over.
    [0, 2, 4, 5]
        .into_iter()
        .for_each(|host| world.cut_one_way(1, host));
    world.cut_one_way(3, 0);
    assign(&mut world, 1);
    world.run(200);
    assert_eq!([0, 3].map(|host| world.owner(host, 7)), [Some(0), Some(1)]);
    [0, 1].into_iter().for_each(|host| world.crash(host));
    world.heal();
    for host in [4, 3] {
        let taken = world.order(host, |c, now| c.failover(now, false, true));
        taken.expect("an order");
        world.run(TIMEOUT);
    }
    world.start(1);
    world.until(4 * TIMEOUT, "the target follows", |w| !w.is_primary(1));
    world.run(TIMEOUT);
    world.start(0);
    world.order(0, |c, _| c.ledger_mut().load(ledger.as_bytes()));
    world.run(4 * TIMEOUT);
    world.order(0, |c, now| c.end_moves_if_replaced(now, |_| false));
    assert!(world.is_primary(0) && world.is_primary(3), "it has keys");
    world.order(0, |c, now| c.end_moves_if_replaced(now, |_| true));
    world.until(2 * TIMEOUT, "the target's successor has the slot", |w| {
        !w.is_primary(0) && (0..6).all(|host| w.owner(host, 7) == Some(4))
    });
}

#[test]
fn the_target_keeps_a_slot_that_the_successor_of_the_source_claims() {
    let mut world = world(121);
    copy_ledger(&mut world, 0, 3);
    world.partition(&[1]);
    assign(&mut world, 1);
    world
        .order(3, |c, now| c.failover(now, false, true))
        .expect("an order");
    world.run(200);
    assert!(world.c(3).is_open(7), "it serves no key that it lacks");
    world.heal();
    world.until(5 * TIMEOUT, "the target has the slot", |w| {
        assert_eq!(w.owner(1, 7), Some(1));
        (0..6).all(|host| w.owner(host, 7) == Some(1))
    });
}

#[test]
fn a_new_slot_that_goes_back_to_its_source_keeps_its_keys() {
    let mut world = world(125);
    assign(&mut world, 1);
    // Long enough for the target to stop defending it.
    world.run(4 * TIMEOUT);
    let source = world.id(0);
    world.order(0, |c, now| {
        c.bump_config_epoch(now);
        c.set_slot_node(now, 7, source.as_bytes(), 0)
            .expect("an order");
    });
    world.until(TIMEOUT, "the source has it", |w| w.owner(1, 7) == Some(0));
    assert!(world.my_line(1).contains(&alloc::format!("[7-<-{source}]")));
    assert!(!world.decided(1, &Decision::DeleteSlotKeys { slots: [7].into() }));
}

/// In a group its successor may have got its journal, with the deletions.
#[test]
fn a_replaced_primary_with_a_new_slot_deletes_no_keys() {
    let mut world = world(124);
    world.partition(&[1]);
    assign(&mut world, 1);
    world.until(5 * TIMEOUT, "its replica is elected", |w| w.is_primary(4));
    let slots = world.c(4).nodes().me().slots.iter().collect();
    world.heal();
    world.until(2 * TIMEOUT, "it follows", |w| !w.is_primary(1));
    assert!(!world.decided(1, &Decision::DeleteSlotKeys { slots }));
}

#[test]
fn marks_outlast_the_move_until_they_are_forgotten() {
    let mut world = world(122);
    [1, 0].into_iter().for_each(|host| assign(&mut world, host));
    world.open_slot(8, 0, 1);
    let steps = |w: &World| {
        [(0, 7), (1, 7), (0, 8)]
            .map(|(host, slot)| w.c(host).ledger().mark_of(slot).map(|mark| mark.step))
    };
    assert_eq!(
        steps(&world),
        [MarkKind::Migrating, MarkKind::Imported, MarkKind::Migrating].map(Some)
    );
    for host in [0, 1] {
        assert!(world.order(host, |c, now| c.tend_open_slots(now, false)));
        world.order(host, |c, _| c.forget_old_marks());
        assert!(!world.order(host, |c, now| c.tend_open_slots(now, false)));
    }
    assert_eq!(steps(&world), [None, None, Some(MarkKind::Migrating)]);
}
