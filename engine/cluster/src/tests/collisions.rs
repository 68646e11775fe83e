//! Two primaries have the same epoch: which of them takes a new one, and when.

use super::super::DataState;
use super::world::{TIMEOUT, World};

fn epoch(world: &World, host: usize) -> u64 {
    world.c(host).nodes().me().config_epoch
}

#[test]
fn the_primary_that_leads_its_replication_group_keeps_the_slots() {
    for seed in 0..6 {
        let mut world = World::new(6, seed);
        world.create(3);
        world.ledger.claims_unchecked = true;
        // For so short a time that the old primary keeps its majority.
        world.partition(&[0]);
        world.order(0, |c, now| {
            c.set_data_state(DataState::Unconfirmed);
            c.bump_config_epoch(now)
        });
        let takeover = world.order(3, |c, now| c.failover(now, false, true));
        assert!(takeover.is_ok() && epoch(&world, 0) == epoch(&world, 3));
        world.heal();
        world.run(2 * TIMEOUT);
        assert_eq!(world.owner(1, 0), Some(3), "seed {seed}");
        assert_eq!(world.hosts[0].following, Some(3), "seed {seed}");
    }
}

#[test]
fn a_primary_that_may_have_been_replaced_takes_no_epoch_for_another_shard() {
    let mut world = World::formed(3, 1);
    let (small, large) = match world.id(0) < world.id(1) {
        true => (0, 1),
        false => (1, 0),
    };
    world.order(small, |c, _| c.set_data_state(DataState::Loading));
    world.partition(&[small]);
    for host in [small, large] {
        world.order(host, |c, _| c.take_next_epoch());
    }
    world.heal();
    world.run(2 * TIMEOUT);
    assert_eq!(epoch(&world, small), epoch(&world, large));
    world.order(small, |c, _| c.set_data_state(DataState::Current));
    world.run(2 * TIMEOUT);
    assert!(epoch(&world, small) > epoch(&world, large));
}

/// With a new epoch, the old primary would look like the successor of the node that has replaced it.
#[test]
fn of_two_primaries_of_a_shard_the_one_with_slots_takes_the_epoch() {
    for seed in 0..6 {
        let mut world = World::new(6, seed);
        world.create(3);
        world.ledger.claims_unchecked = true;
        world.partition(&[0]);
        world.order(0, |c, now| {
            c.bump_config_epoch(now);
            c.flush_slots(now, 0).unwrap();
        });
        (world.order(3, |c, now| c.failover(now, false, true))).unwrap();
        let shared = epoch(&world, 3);
        assert_eq!(epoch(&world, 0), shared);
        world.heal();
        world.run(2 * TIMEOUT);
        assert_eq!(epoch(&world, 0), shared, "seed {seed}");
        assert_eq!(world.owner(1, 0), Some(3), "seed {seed}");
    }
}
