//! Nodes that find each other by name.

use super::world::{TIMEOUT, World};
use alloc::format;
use alloc::vec::Vec;

fn seed(world: &mut World, host: usize, seeds: &[usize]) {
    let seeds: Vec<_> = seeds.iter().map(|n| (format!("node-{n}"), 16379)).collect();
    world.configure(host, |settings| settings.seeds = seeds);
}

#[test]
fn nodes_that_are_alone_join_their_seeds() {
    let mut world = World::new(5, 1);
    (0..5).for_each(|host| seed(&mut world, host, &[0, 1]));
    world.until(4000, "all know each other", |w| {
        let knows_all = |host| (0..5).all(|other| w.c(host).node_named(w.id(other)).is_some());
        (0..5).all(|host| knows_all(host) && w.c(host).nodes().len() == 5)
    });
}

#[test]
fn nodes_that_all_come_back_with_new_addresses_find_each_other() {
    for has_seeds in [false, true] {
        let mut world = World::new(6, 2);
        for host in 0..6 {
            match has_seeds {
                true => seed(&mut world, host, &[0, 1]),
                false => world.configure(host, |s| s.announce_hostname = format!("node-{host}")),
            }
        }
        world.create(3);
        (0..6).for_each(|host| world.crash(host));
        world.subnet = 1;
        (0..6).for_each(|host| world.start(host));
        world.until(6 * TIMEOUT, "all have the new addresses", |w| {
            let is_new = |host| {
                w.c(host)
                    .nodes()
                    .by_name()
                    .all(|node| node.ip.starts_with("10.0.1."))
            };
            (0..6).all(is_new) && w.settled()
        });
    }
}

#[test]
fn a_seed_in_another_cluster_merges_nothing() {
    let mut world = World::new(5, 3);
    world.run(50);
    for (host, ip) in [(1, "10.0.0.0"), (2, "10.0.0.0"), (4, "10.0.0.3")] {
        world
            .order(host, |c, now| c.meet(now, ip.as_bytes(), 6379, None))
            .unwrap();
    }
    world.run(TIMEOUT);
    seed(&mut world, 0, &[1, 3]);
    world.crash(2);
    let accepted = |w: &World| {
        w.hosts[1]
            .log
            .iter()
            .filter(|line| line.starts_with("Accepting"))
            .count()
    };
    let before = accepted(&world);
    world.run(4 * TIMEOUT);
    assert_eq!([0, 3].map(|host| world.c(host).nodes().len()), [3, 2]);
    assert!(accepted(&world) > before, "it has searched");
    let link = world
        .c(0)
        .node_named(world.id(1))
        .and_then(|node| node.link);
    world.run(2 * TIMEOUT);
    assert_eq!(
        world
            .c(0)
            .node_named(world.id(1))
            .and_then(|node| node.link),
        link
    );
}
