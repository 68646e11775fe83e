//! Large clusters, in which a node pings only its neighbours.

extern crate std;

use super::world::{TIMEOUT, World};
use alloc::vec::Vec;

/// A cluster of `nodes` nodes, half of them primaries, some time after their start.
fn started(nodes: usize, seed: u64) -> World {
    let mut world = World::formed(nodes / 2, seed);
    world.until(10_000, "the cluster is up", World::settled);
    world.run(TIMEOUT);
    world
}

/// Cuts the first primary off. Returns the milliseconds until its replica takes writes, and from then until all agree.
fn fail_over(world: &mut World) -> (u64, u64) {
    let replica = world.hosts.len() / 2;
    world.partition(&[0]);
    let replaced = world.until(3 * TIMEOUT, "it is replaced", |w| {
        assert!(
            !(w.writable(0, 0) && w.writable(replica, 0)),
            "two primaries"
        );
        w.writable(replica, 0)
    });
    world.crash(0);
    (replaced, world.until(3000, "all agree", World::settled))
}

#[test]
fn traffic_grows_slower_than_the_cluster_and_failovers_stay_quick() {
    let small = started(34, 1).traffic(TIMEOUT);
    let mut world = started(100, 2);
    let large = world.traffic(TIMEOUT);
    assert!(large * 2 < small * 3, "{small} and {large} bytes a second");
    let (replaced, _) = fail_over(&mut world);
    assert!(replaced <= TIMEOUT + 1200, "{replaced} ms");
}

#[test]
fn a_replica_that_has_missed_the_failure_of_its_primary_learns_of_it() {
    let (mut world, replica) = (started(64, 8), 32);
    let primary = world.id(0);
    world.crash(0);
    world.partition(&[replica]);
    world.run(3 * TIMEOUT);
    let has_failed = |host| world.c(host).node_named(primary).unwrap().failed();
    assert!(has_failed(1) && !has_failed(replica));
    world.heal();
    world.until(2 * TIMEOUT, "it is elected", |w| w.is_primary(replica));
}

/// The figures of `docs/reference/cluster.md`.
#[test]
#[ignore = "takes a quarter of an hour and 17 GB"]
fn a_thousand_nodes() {
    for nodes in [30, 100, 300, 1000] {
        let mut world = started(nodes, 3);
        let (traffic, (replaced, agreed)) = (world.traffic(TIMEOUT), fail_over(&mut world));
        std::println!(
            "{nodes} nodes: {traffic} bytes a second, replaced in {replaced} ms, known {agreed} ms later"
        );
    }
}

#[test]
fn new_neighbours_interrupt_nothing() {
    let mut world = started(38, 7);
    world.run(TIMEOUT);
    let (gone, first) = (world.id(20), world.id(0));
    world.crash(20);
    for host in (0..38).filter(|host| *host != 20) {
        world
            .order(host, |c, now| c.forget_node(now, gone.as_bytes()))
            .unwrap();
    }
    world
        .order(21, |c, now| c.replicate(now, first.as_bytes(), 0))
        .unwrap();
    for _ in 0..200 {
        world.run(10);
        assert!((0..19).all(|host| world.writable(host, (host * 16384 / 19) as u16)));
    }
}

#[test]
fn a_minority_stops_serving() {
    let mut world = started(36, 4);
    let minority: Vec<usize> = (0..4).chain(18..22).collect();
    world.partition(&minority);
    world.run(TIMEOUT + 500);
    assert!((0..4).all(|host| !world.writable(host, (host * 16384 / 18) as u16)));
    world.heal();
    world.until(5 * TIMEOUT, "all agree", World::settled);
}

/// Only its neighbours reach the primary, so the majority calls it failed while its lease goes on.
#[test]
fn a_replica_waits_for_the_lease_that_it_has_given() {
    let mut world = started(36, 5);
    let is_watched = |host| {
        world
            .c(0)
            .watches(world.c(0).nodes().find(&world.id(host)).unwrap())
    };
    let strangers: Vec<usize> = (1..18).filter(|host| !is_watched(*host)).collect();
    assert!(strangers.len() >= 10);
    for stranger in strangers {
        world.cut_one_way(0, stranger);
        world.cut_one_way(stranger, 0);
    }
    world.until(20 * TIMEOUT, "it is replaced", |w| {
        assert!(!(w.writable(0, 0) && w.writable(18, 0)), "two primaries");
        w.writable(18, 0)
    });
}

#[test]
fn all_hear_of_a_new_slot_and_of_a_failed_replica() {
    let mut world = started(36, 6);
    world
        .order(0, |c, now| c.delete_slots(now, &[(0, 0)]))
        .unwrap();
    world
        .order(1, |c, now| c.delete_slots(now, &[(0, 0)]))
        .unwrap();
    world
        .order(1, |c, now| c.add_slots(now, &[(0, 0)]))
        .unwrap();
    world.until(500, "all agree", |w| {
        (0..36).all(|host| w.owner(host, 0) == Some(1))
    });
    let id = world.id(20);
    world.partition(&[20]);
    world.until(2 * TIMEOUT, "all know", |w| {
        let has_failed = |host| w.c(host).node_named(id).is_some_and(|node| node.failed());
        (0..20).all(has_failed)
    });
}
