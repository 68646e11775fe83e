//! What a node publishes about its map of the cluster.

use super::world::{TIMEOUT, World};
use super::*;
use alloc::format;
use alloc::vec::Vec;

/// Three primaries with a replica each. Nothing is left to be published.
fn quiet_world(seed: u64) -> World {
    let mut world = World::formed(3, seed);
    world.until(10_000, "the cluster is up", World::settled);
    heard(&mut world, 200);
    world
}

/// Advances the clock, and returns what each host has published meanwhile.
fn heard(world: &mut World, ms: u64) -> Vec<Vec<String>> {
    let mut all = alloc::vec![Vec::new(); world.hosts.len()];
    for _ in 0..ms / 50 {
        world.run(50);
        for (host, lines) in world.hosts.iter_mut().zip(&mut all) {
            let events = host.cluster.iter_mut().flat_map(|c| c.take_events());
            let name = |channel: &'static str| channel.strip_prefix("__cluster__:").unwrap();
            lines.extend(events.map(|(channel, message)| format!("{} {message}", name(channel))));
        }
    }
    all
}

#[test]
fn a_failure_its_failover_and_the_return_are_published_by_all() {
    let mut world = quiet_world(9);
    let [old, new] = [0, 3].map(|host| world.id(host));
    world.crash(0);
    let expected = [
        format!("nodes failed {old} 10.0.0.0:6379"),
        format!("failover {old} {new} 4"),
        format!("slots {old} {new} 0-5460"),
    ];
    for lines in &heard(&mut world, 2 * TIMEOUT)[1..] {
        assert_eq!(*lines, expected);
    }
    world.start(0);
    for lines in &heard(&mut world, TIMEOUT)[1..] {
        assert_eq!(*lines, [format!("nodes recovered {old} 10.0.0.0:6379")]);
    }
}

#[test]
fn each_kind_of_manual_failover_is_published_once_by_all() {
    for (seed, (force, takeover)) in (0..).zip([(false, false), (true, false), (false, true)]) {
        for is_redis in [false, true] {
            let mut world = quiet_world(seed);
            world.latency_ms = 120;
            let [old, new] = [0, 3].map(|host| world.id(host));
            world.hosts[3].poses_as_redis = is_redis;
            (world.order(3, |c, now| c.failover(now, force, takeover))).unwrap();
            let expected = [
                format!("failover {old} {new} 4"),
                format!("slots {old} {new} 0-5460"),
            ];
            for lines in heard(&mut world, TIMEOUT) {
                assert_eq!(lines, expected);
            }
        }
    }
}

#[test]
fn a_node_that_missed_one_failover_of_two_publishes_the_sum() {
    let mut world = World::with_two_replicas(4);
    let [first, second, third] = [0, 3, 4].map(|host| world.id(host));
    heard(&mut world, 200);
    // Node 1 hears that the third follows the second, but not of the second's slots.
    world.order(1, |c, _| {
        let [second, third] = [second, third].map(|id| c.nodes.find(&id).unwrap());
        c.nodes.follow(third, Some(second));
    });
    world.partition(&[1]);
    for host in [3, 4] {
        (world.order(host, |c, now| c.failover(now, false, true))).unwrap();
        heard(&mut world, 200);
    }
    world.hosts[0].frozen = true;
    world.heal();
    world.cut_one_way(3, 1);
    world.cut_one_way(0, 1);
    let lines = heard(&mut world, 500).swap_remove(1);
    let epoch = world.c(4).nodes.me().config_epoch;
    assert!(
        lines.contains(&format!("failover {first} {third} {epoch}")),
        "{lines:?}"
    );
}

#[test]
fn a_failover_is_published_also_if_the_slots_had_no_owner_meanwhile() {
    let mut world = quiet_world(5);
    let [old, new] = [0, 3].map(|host| world.id(host));
    world.crash(0);
    (world.order(1, |c, now| c.delete_slots(now, &[(0, 5460)]))).unwrap();
    assert_eq!(heard(&mut world, 200)[1], [format!("slots {old} - 0-5460")]);
    (world.order(3, |c, now| c.failover(now, false, true))).unwrap();
    let expected = [
        format!("failover {old} {new} 4"),
        format!("slots - {new} 0-5460"),
    ];
    assert_eq!(heard(&mut world, 300)[1], expected);
}

#[test]
fn moved_slots_are_published_as_ranges_and_as_no_failover() {
    let mut world = quiet_world(6);
    let [source, target] = [0, 1].map(|host| world.id(host));
    for slot in [7, 8, 9, 20] {
        world.open_slot(slot, 0, 1);
        (world.order(1, |c, now| c.set_slot_node(now, slot, target.as_bytes(), 0))).unwrap();
    }
    let all = heard(&mut world, 1000);
    assert_eq!(all[1], [format!("slots {source} {target} 7-9 20-20")]);
    for lines in all {
        let prefix = format!("slots {source} {target} ");
        assert!(!lines.is_empty() && lines.iter().all(|line| line.starts_with(&prefix)));
    }
}

#[test]
fn slots_for_a_replica_that_has_left_its_shard_are_no_failover() {
    let mut world = quiet_world(8);
    let [source, target] = [0, 3].map(|host| world.id(host));
    world.order(3, Cluster::replicate_no_one).unwrap();
    heard(&mut world, TIMEOUT);
    world.open_slot(7, 0, 3);
    (world.order(3, |c, now| c.set_slot_node(now, 7, target.as_bytes(), 0))).unwrap();
    for lines in heard(&mut world, 1000) {
        assert_eq!(lines, [format!("slots {source} {target} 7-7")]);
    }
}

#[test]
fn a_node_that_has_failed_when_it_becomes_known_is_published_as_failed() {
    let mut world = quiet_world(7);
    let id = NodeId::draw(&mut ChaCha8Rng::seed_from_u64(1));
    world.order(1, |c, now| {
        let mut node = Node::new(id, Flags::PRIMARY, now);
        (node.ip, node.port) = ("10.0.0.9".into(), 6379);
        let key = c.nodes.add(node).unwrap();
        c.mark_failed(now, key);
    });
    let expected = ["joined", "failed"].map(|what| format!("nodes {what} {id} 10.0.0.9:6379"));
    assert_eq!(heard(&mut world, 200)[1], expected);
    (world.order(1, |c, now| c.forget_node(now, id.as_bytes()))).unwrap();
    assert_eq!(heard(&mut world, 200)[1], [format!("nodes forgotten {id}")]);
}
