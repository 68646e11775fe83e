//! Partial resynchronisations that Redis refuses, although the histories allow them.

use super::scenarios::primary_and_replicas;
use super::world::{World, settings};
use crate::Settings;

/// How many full and partial synchronisations a server has served.
fn served(world: &World, n: usize) -> (u64, u64) {
    let stats = world.nodes[n].repl.stats();
    (stats.sync_full, stats.sync_partial_ok)
}

#[test]
fn a_replica_ahead_of_its_sibling_waits_for_it() {
    let mut world = primary_and_replicas(2, settings());
    world.nodes[2].paused = true;
    world.write(0, 1, "arrives later at one of them");
    world.settle(usize::MAX);
    assert!(world.nodes[1].journal.end() > world.nodes[2].journal.end());
    world.follow(1, 2);
    world.run(1, usize::MAX);
    assert!(world.nodes[1].repl.link_up());
    world.nodes[2].paused = false;
    world.execute(2);
    world.drain(2);
    world.write(0, 2, "after");
    world.run(1, 3);
    world.assert_same(&[0, 1, 2]);
    assert_eq!(served(&world, 2), (0, 1));
}

/// The sibling is promoted before it has received what the other has: that is no common history any more.
#[test]
fn a_replica_ahead_of_a_promoted_sibling_gets_all_data() {
    let mut world = primary_and_replicas(2, settings());
    world.nodes[2].paused = true;
    world.write(0, 1, "never arrives at one of them");
    world.settle(usize::MAX);
    world.follow(1, 2);
    world.settle(usize::MAX);
    world.promote(2);
    world.nodes[2].paused = false;
    world.write(2, 2, "after");
    world.run(3, usize::MAX);
    world.assert_same(&[1, 2]);
    assert_eq!(served(&world, 2), (1, 1));
    assert!(world.info(2).contains("last_full_sync_reason:diverged\r\n"));
}

#[test]
fn a_replica_that_missed_a_failover_continues_after_the_next() {
    let mut world = primary_and_replicas(3, settings());
    world.promote(1);
    world.follow(2, 1);
    world.run(1, usize::MAX);
    world.write(1, 0, "second history");
    world.run(1, usize::MAX);
    world.promote(2);
    world.write(2, 0, "third history");
    world.follow(3, 2);
    world.run(2, usize::MAX);
    world.assert_same(&[2, 3]);
    assert_eq!(served(&world, 2), (0, 1));
}

/// The old primary has sent pings that a promoted Redis or Valkey has not got.
#[test]
fn extra_pings_cause_no_full_sync_from_redis() {
    for rdb_channel in [false, true] {
        let mut world = primary_and_replicas(
            2,
            Settings {
                ping_period_s: 1,
                rdb_channel,
                ..settings()
            },
        );
        world.nodes[1].like_redis = true;
        world.promote(1);
        world.run(3, usize::MAX);
        assert!(world.nodes[2].journal.end() > world.nodes[1].journal.end());
        world.follow(2, 1);
        world.write(1, 0, "after");
        world.run(4, usize::MAX);
        world.assert_same(&[1, 2]);
        let partial = world.nodes[1].repl.stats().sync_partial_ok;
        assert_eq!(partial, 1);
        assert_eq!(world.logged(2, "Finished with success"), 1);
    }
}
