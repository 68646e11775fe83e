//! Failovers, and what happens to the other servers.

use super::world::{Node, TIMEOUT, World, line};
use crate::Order;
use alloc::vec::Vec;

/// The primary has died: exactly one failover follows.
#[test]
fn a_dead_primary_is_replaced_once() {
    for servers in 2..5 {
        let mut world = World::new(3, servers);
        world.run(5000);
        let last = servers - 1;
        world.servers[last].offset = 100;
        world.run(11_000); // until INFO shows the offset
        world.kill_server(0);
        world.until(10_000, |world| world.agree_on(last));
        world.run(30_000);
        let promotions: usize = world.servers.iter().map(|s| s.promotions).sum();
        assert_eq!(
            (promotions, world.leaders.len()),
            (1, 1),
            "{}",
            world.logs()
        );
        for server in &world.servers[1..last] {
            let follows = server.primary.as_ref().map(|(ip, _)| ip.as_str());
            assert_eq!(follows, Some(&*world.servers[last].ip));
        }
    }
}

/// The sentinel has the shortest pause between attempts, and each of its elections makes the others' begin anew.
#[test]
fn a_sentinel_that_knows_no_replica_lets_others_lead() {
    let mut world = World::new(3, 2);
    world.run(5000);
    world.kill(0);
    let file = &mut world.hosts[0].file;
    file.retain(|line| !line.text.contains("known-replica"));
    file.push(line("failover-timeout main 1000"));
    world.kill_server(0);
    world.kill_server(1);
    world.start(0);
    world.run(4 * TIMEOUT);
    world.revive_server(1);
    world.until(12 * TIMEOUT, |world| world.agree_on(1));
}

#[test]
fn a_replica_that_returns_late_is_still_promoted() {
    let mut world = World::new(3, 2);
    world.run(5000);
    world.kill_server(1);
    world.kill_server(0);
    world.run(10 * TIMEOUT);
    assert_eq!(world.count("-failover-abort-no-good-slave"), 3);
    world.revive_server(1);
    world.until(4 * TIMEOUT, |world| world.agree_on(1));
}

#[test]
fn the_old_primary_returns_as_a_replica() {
    let mut world = World::new(3, 3);
    world.run(5000);
    world.kill_server(0);
    world.until(10_000, |world| world.agree_on(1) || world.agree_on(2));
    world.run(5000);
    world.revive_server(0);
    world.until(40_000, |world| world.servers[0].primary.is_some());
    world.run(20_000);
    assert_eq!(world.leaders.len(), 1, "{}", world.logs());
    let primaries = world.servers.iter().filter(|s| s.primary.is_none());
    assert_eq!(primaries.count(), 1);
}

/// The promoted server's file could not be rewritten. The old primary must not be told to follow it: each would follow the
/// other.
#[test]
fn a_promoted_server_that_restarts_as_a_replica_gets_no_replicas() {
    let mut world = World::new(3, 2);
    world.run(5000);
    world.kill_server(0);
    world.until(10_000, |world| world.agree_on(1));
    // Wait so that the restart comes after an INFO of the new primary, and before the one that would have the old one
    // demoted.
    world.run(3000);
    world.revive_server(0);
    world.run(8000);
    world.kill_server(1);
    world.servers[1].primary = Some((world.servers[0].ip.clone(), 6379));
    world.revive_server(1);
    world.until(60_000, |world| world.agree_on(0));
    let mut orders = world.servers[0].orders.iter();
    assert!(orders.all(|(_, to)| to == "NO ONE"), "{}", world.logs());
}

#[test]
fn a_reset_after_a_promotion_keeps_the_new_primary() {
    let mut world = World::new(3, 3);
    world.servers[1].offset = 100;
    world.servers[2].sync_ms = 3000;
    world.run(16_000);
    world.kill_server(0);
    world.until(10_000, |world| world.count("+promoted-slave") == 1);
    assert_eq!(world.count("+failover-end"), 0);
    let now = world.now();
    for sentinel in world.hosts.iter_mut().filter_map(|h| h.sentinel.as_mut()) {
        if sentinel.primary_address(b"main").unwrap().0 == world.servers[1].ip {
            sentinel.reset(now, b"main");
            let (ip, _) = sentinel.primary_address(b"main").unwrap();
            return assert_eq!(ip, world.servers[1].ip);
        }
    }
    panic!("nobody names the promoted replica: {}", world.logs());
}

/// As after somebody has written an old address into its file. The epoch alone does not say who is right.
#[test]
fn a_sentinel_that_names_a_replica_in_the_same_epoch_gives_way() {
    for (right, wrong, knows_right) in [(1, 2, true), (2, 1, true), (1, 2, false)] {
        let mut world = World::new(3, 3);
        world.servers[right].offset = 100;
        world.run(16_000);
        world.kill_server(0);
        world.until(10_000, |world| world.agree_on(right));
        world.run(20_000);
        world.kill(0);
        let [right_ip, wrong_ip] = [right, wrong].map(|n| world.servers[n].ip.clone());
        for word in world.hosts[0]
            .file
            .iter_mut()
            .flat_map(|line| &mut line.words)
        {
            if *word == right_ip.as_bytes() {
                *word = wrong_ip.clone().into_bytes();
            } else if *word == wrong_ip.as_bytes() {
                *word = right_ip.clone().into_bytes();
            }
        }
        let right_ip = right_ip.into_bytes();
        (world.hosts[0].file).retain(|line| knows_right || !line.words.contains(&right_ip));
        world.start(0);
        assert!(!world.agree_on(right));
        world.until(6000, |world| world.agree_on(right));
        assert_eq!(world.leaders.len(), 1, "{}", world.logs());
    }
}

/// A replica that no sentinel knew follows the old primary when that returns.
#[test]
fn replicas_of_the_old_primary_follow_the_new_one() {
    let mut world = World::new(3, 3);
    world.servers[2].running = false;
    world.run(5000);
    world.kill_server(0);
    world.until(10_000, |world| world.agree_on(1));
    world.revive_server(0);
    world.revive_server(2);
    let new = Some((world.servers[1].ip.clone(), 6379));
    world.until(60_000, |world| {
        [0, 2].iter().all(|&n| world.servers[n].primary == new)
    });
}

#[test]
fn the_priority_decides_before_the_offset() {
    let mut world = World::new(3, 4);
    world.servers[1].priority = 0;
    world.servers[2].priority = 10;
    world.servers[3].offset = 1000;
    world.run(5000);
    world.kill_server(0);
    world.until(10_000, |world| world.agree_on(2));
}

#[test]
fn replicas_are_reconfigured_one_at_a_time() {
    let mut world = World::new(1, 5);
    world.servers.iter_mut().for_each(|s| s.sync_ms = 1500);
    world.run(5000);
    world.kill_server(0);
    world.until(20_000, |world| world.count("+switch-master") == 1);
    let mut times: Vec<u64> = Vec::new();
    for server in world.servers.iter().filter(|s| s.promotions == 0).skip(1) {
        assert_eq!(server.orders.len(), 1, "{:?}", server.orders);
        times.push(server.orders[0].0);
    }
    times.sort_unstable();
    assert_eq!(times.len(), 3);
    for pair in times.windows(2) {
        assert!(pair[1] - pair[0] >= 1500, "{times:?}");
    }
}

#[test]
fn a_failover_can_be_requested() {
    let mut world = World::new(3, 3);
    world.run(5000);
    let now = world.now();
    let sentinel = world.hosts[1].sentinel.as_mut().unwrap();
    sentinel.fail_over(now, b"main", Order::Force).unwrap();
    let again = sentinel.fail_over(now, b"main", Order::Force).unwrap_err();
    assert_eq!(again.0, "INPROG Failover already in progress");
    world.until(10_000, |world| world.agree_on(1) || world.agree_on(2));
    world.until(40_000, |world| world.servers[0].primary.is_some());
}

/// The primary hands over: it is a replica at once, and needs no correction.
#[test]
fn a_coordinated_failover_is_elected_and_handed_over() {
    let mut world = World::new(3, 2);
    world.run(5000);
    let now = world.now();
    let sentinel = world.hosts[2].sentinel.as_mut().unwrap();
    sentinel
        .fail_over(now, b"main", Order::Coordinated)
        .unwrap();
    world.until(5000, |world| world.agree_on(1));
    assert!(world.servers[0].primary.is_some());
    assert_eq!(world.leaders.len(), 1);
    world.run(30_000);
    assert_eq!(world.servers[0].orders.len(), 1, "{}", world.logs());
}

/// A primary and its replica, and a sentinel that has just got a plain `SENTINEL FAILOVER`.
fn ordered_plainly(prepare: impl FnOnce(&mut World)) -> World {
    let mut world = World::new(1, 2);
    world.run(5000);
    prepare(&mut world);
    let now = world.now();
    let sentinel = world.hosts[0].sentinel.as_mut().unwrap();
    sentinel.fail_over(now, b"main", Order::Plain).unwrap();
    world
}

/// A replica that is promoted beside a working primary lacks that primary's last writes.
#[test]
fn a_primary_that_answers_hands_over() {
    let mut world = ordered_plainly(|_| {});
    world.until(5000, |world| world.agree_on(1));
    assert!(world.servers[0].primary.is_some() && !world.servers[0].is_paused);
}

#[test]
fn a_refused_handover_ends_the_pause_and_is_tried_again() {
    let mut world = ordered_plainly(|world| world.servers[0].refuses_failover = true);
    world.run(2500);
    assert!(world.agree_on(0) && !world.servers[0].is_paused);
    assert_eq!(world.servers[1].promotions, 0);
    assert_eq!(world.count("The primary does not hand over"), 1);
    world.servers[0].refuses_failover = false;
    world.until(3000, |world| world.agree_on(1));
}

#[test]
fn a_handover_that_is_always_refused_is_given_up() {
    let mut world = ordered_plainly(|world| world.servers[0].refuses_failover = true);
    world.run(TIMEOUT + 3000);
    assert_eq!(world.count("-failover-abort-slave-timeout"), 1);
    assert!(world.agree_on(0) && !world.servers[0].is_paused);
}

#[test]
fn a_primary_that_stops_answering_is_replaced_without_a_handover() {
    let mut world = ordered_plainly(|world| world.servers[0].frozen = true);
    world.until(TIMEOUT / 2, |world| world.agree_on(1));
    assert_eq!(world.count("+try-failover"), 1);
}

/// The leader dies after it was elected: another one goes on after the time-out.
#[test]
fn a_leader_that_dies_is_replaced() {
    for after_promotion in [false, true] {
        let mut world = World::new(3, 3);
        world.run(5000);
        for host in &mut world.hosts {
            host.sentinel
                .as_mut()
                .unwrap()
                .simulate(super::super::Simulated {
                    after_election: !after_promotion,
                    after_promotion,
                });
        }
        world.kill_server(0);
        world.until(10_000, |world| world.count("Sentinel CRASH") == 1);
        for host in &mut world.hosts {
            if let Some(sentinel) = &mut host.sentinel {
                sentinel.simulate(Default::default());
            }
        }
        world.until(TIMEOUT * 2 + 30_000, |world| {
            world.agree_on(1) || world.agree_on(2)
        });
        world.run(40_000);
        let primaries = world.servers[1..].iter().filter(|s| s.primary.is_none());
        assert_eq!(primaries.count(), 1, "{}", world.logs());
    }
}

/// A primary is cut off with a minority, and goes on there. After the partition it is demoted.
#[test]
fn a_partition_that_heals_leaves_one_primary() {
    let mut world = World::new(3, 3);
    world.run(5000);
    let minority = [Node::Sentinel(0), Node::Server(0)];
    let majority = [
        Node::Sentinel(1),
        Node::Sentinel(2),
        Node::Server(1),
        Node::Server(2),
    ];
    world.partition(&minority, &majority, true);
    world.run(20_000);
    assert!(world.servers[0].primary.is_none());
    assert_eq!(world.leaders.len(), 1, "{}", world.logs());
    world.partition(&minority, &majority, false);
    world.until(60_000, |world| {
        (world.agree_on(1) || world.agree_on(2)) && world.servers[0].primary.is_some()
    });
    world.run(30_000);
    assert_eq!(world.leaders.len(), 1, "{}", world.logs());
}

/// The first of two sentinels has been told to fail over; the second one is down.
fn failing_over() -> World {
    let mut world = World::new(2, 3);
    world.kill(1);
    world.run(5000);
    let now = world.now();
    let sentinel = world.hosts[0].sentinel.as_mut().unwrap();
    sentinel.fail_over(now, b"main", Order::Force).unwrap();
    world
}

/// The first sentinel gets a hello message from the second one's address, which names this server.
fn announce(world: &mut World, server: usize, epoch: u64) {
    let (id, ip, now) = ("f".repeat(40), &world.servers[server].ip, world.now());
    let hello = alloc::format!("10.0.0.2,26379,{id},{epoch},main,{ip},6379,{epoch}");
    let sentinel = world.hosts[0].sentinel.as_mut().unwrap();
    let channel = b"__sentinel__:hello";
    sentinel.publish(now, channel, hello.as_bytes()).unwrap();
}

/// Others fail back to the first primary while the leader of the first failover still waits for a replica.
#[test]
fn a_leader_that_reconfigures_replicas_hears_of_a_failover_back() {
    let mut world = failing_over();
    world.servers.iter_mut().for_each(|s| s.sync_ms = 3000);
    world.until(10_000, |world| world.count("+promoted-slave") == 1);
    assert!(world.agree_on(1) || world.agree_on(2));
    announce(&mut world, 0, 5);
    assert!(world.agree_on(0), "{}", world.logs());
    world.run(40_000);
    assert!(world.agree_on(0), "{}", world.logs());
    assert!(world.servers[1..].iter().all(|s| s.primary.is_some()));
}

/// The earlier failover's promotion would get a lower epoch than the configuration that it replaces.
#[test]
fn a_failover_that_a_later_one_has_overtaken_is_given_up() {
    let mut world = failing_over();
    announce(&mut world, 0, 5);
    world.run(10_000);
    let promotions: usize = world.servers.iter().map(|s| s.promotions).sum();
    assert_eq!(promotions, 0, "{}", world.logs());
}

#[test]
fn the_longest_failover_timeout_allows_one_attempt() {
    let mut world = World::new(1, 2);
    world.run(5000);
    world.kill(0);
    let longest = alloc::format!("failover-timeout main {}", i64::MAX);
    world.hosts[0].file.push(line(&longest));
    world.kill_server(1);
    world.start(0);
    world.run(4 * TIMEOUT);
    world.kill_server(0);
    world.run(10 * TIMEOUT);
    world.revive_server(1);
    world.run(10 * TIMEOUT);
    assert_eq!(world.count("+try-failover"), 1);
}
