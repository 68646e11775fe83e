//! Clusters of 9 to 32 nodes, whose pings are sparse while all is well.

use super::world::World;
use alloc::string::String;

/// The default of `cluster-node-timeout`.
const TIMEOUT: u64 = 15_000;

/// A cluster whose pings have had time to thin out.
fn idle(primaries: usize, nodes: usize, seed: u64) -> World {
    let mut world = World::formed_with(primaries, nodes, TIMEOUT, seed);
    world.until(10_000, "the cluster is up", World::settled);
    world.run(TIMEOUT + seed * 1700);
    world
}

/// Cuts a node off, and returns the milliseconds until the first one takes it for failed.
fn time_to_fail(world: &mut World, host: usize) -> u64 {
    let id = world.id(host);
    world.partition(&[host]);
    world.until(2 * TIMEOUT, "it has failed", |w| {
        w.c(0).node_named(id).is_some_and(|node| node.failed())
    })
}

#[test]
fn an_idle_node_of_thirty_sends_less_than_one_of_redis() {
    let traffic = idle(15, 30, 0).traffic(2 * TIMEOUT);
    assert!(traffic < 13_000, "{traffic} bytes a second");
}

#[test]
fn a_primary_always_has_recent_leases_from_a_majority() {
    let mut world = idle(9, 12, 1);
    for _ in 0..TIMEOUT / 50 {
        world.run(50);
        let recent = world.now().mono_ms() - TIMEOUT / 4 - 150;
        for host in 0..9 {
            let voters = world.c(host).nodes().iter().filter(|(_, n)| n.votes());
            assert!(voters.filter(|(_, n)| n.lease >= Some(recent)).count() >= 4);
        }
    }
}

#[test]
fn the_majority_serves_on_and_the_minority_stops() {
    let mut world = idle(9, 9, 2);
    (0..9).for_each(|host| world.configure(host, |s| s.require_full_coverage = false));
    world.run(TIMEOUT);
    let serves = |w: &World, host: usize| w.writable(host, (host * 16384 / 9) as u16);
    world.partition(&[0, 1, 2, 3]);
    for elapsed in (100..=2 * TIMEOUT).step_by(100) {
        world.run(100);
        assert!((4..9).all(|host| serves(&world, host)), "{elapsed} ms");
        assert!(elapsed < TIMEOUT + 300 || !(0..4).any(|host| serves(&world, host)));
    }
}

#[test]
fn any_silent_node_is_found_soon_after_the_timeout() {
    // A primary with a replica, one without, and a replica.
    for (seed, host) in [(0, 1), (1, 7), (2, 12)] {
        let found = time_to_fail(&mut idle(8, 14, seed), host);
        assert!(found < TIMEOUT + 3000, "host {host}: {found} ms");
    }
}

#[test]
fn all_hear_of_a_new_role_and_a_new_name_at_once() {
    let mut world = idle(5, 10, 3);
    let (first, moved) = (world.id(0), world.id(9));
    world
        .order(9, |c, now| c.replicate(now, first.as_bytes(), 0))
        .unwrap();
    world.until(200, "all know its primary", |w| {
        (0..10).all(|host| {
            w.c(host).node_named(moved).unwrap().primary == w.c(host).nodes().find(&first)
        })
    });
    world.configure(9, |s| s.announce_hostname = String::from("nine"));
    world.until(200, "all know its name", |w| {
        (0..10).all(|host| w.c(host).node_named(moved).unwrap().hostname == "nine")
    });
}

#[test]
fn every_link_is_used_although_the_other_side_pings_often() {
    let mut world = idle(5, 10, 4);
    world.configure(9, |s| s.ping_interval_ms = 1000);
    let (busy, before) = (world.id(9), world.now().mono_ms() + 100);
    world.until(3 * TIMEOUT + 300, "all have pinged it", |w| {
        let pong = |host| w.c(host).node_named(busy).unwrap().pong_received.unwrap();
        (0..9).all(|host| pong(host).mono > before)
    });
}
