//! Discovery, and when an instance counts as down.

use super::world::{DOWN_AFTER, Node, World};

#[test]
fn sentinels_find_replicas_and_each_other() {
    let mut world = World::new(3, 3);
    world.run(15_000);
    for host in &world.hosts {
        let sentinel = host.sentinel.as_ref().unwrap();
        assert_eq!(sentinel.check_votes(b"main"), Ok(3), "{}", world.logs());
        assert_eq!(sentinel.replicas(world.now(), b"main").unwrap().len(), 2);
        assert_eq!(sentinel.sentinels(world.now(), b"main").unwrap().len(), 2);
    }
    assert_eq!(world.count("+sdown"), 0, "{}", world.logs());
}

#[test]
fn a_silent_server_is_down_after_the_configured_time() {
    let mut world = World::new(3, 2);
    world.run(5000);
    world.servers[1].frozen = true;
    let took = world.until(5000, |world| world.count("+sdown slave") == 3);
    assert!((DOWN_AFTER..DOWN_AFTER + 1300).contains(&took), "{took}");
    world.servers[1].frozen = false;
    world.until(3000, |world| world.count("-sdown slave") == 3);
    assert_eq!(world.count("+odown"), 0);
}

#[test]
fn one_sentinel_alone_does_not_fail_over() {
    let mut world = World::new(3, 2);
    world.run(5000);
    let (alone, server) = ([Node::Sentinel(0)], [Node::Server(0)]);
    world.partition(&alone, &server, true);
    world.until(5000, |world| world.count("+sdown master") == 1);
    world.run(20_000);
    assert_eq!(world.count("+odown"), 0, "{}", world.logs());
    world.partition(&alone, &server, false);
    world.until(20_000, |world| world.count("-sdown master") == 1);
}

/// A process that stood still sees everything as timed out.
#[test]
fn a_sentinel_that_stood_still_does_not_judge() {
    let mut world = World::new(1, 2);
    world.run(5000);
    world.now_us += 10_000_000;
    world.run(5000);
    assert_eq!(world.count("+tilt"), 1);
    assert_eq!(world.count("+sdown"), 0, "{}", world.logs());
    world.run(30_000);
    assert_eq!(world.count("-tilt"), 1);
    world.kill_server(0);
    world.until(5000, |world| world.agree_on(1));
}
