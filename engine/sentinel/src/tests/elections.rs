//! Votes and epochs.

use super::world::{Node, TIMEOUT, World};
use crate::{Address, Refused};
use alloc::format;
use reprise_base::resp::RawReply;

/// All sentinels begin at the same moment: at most one leads in an epoch (which the world checks), and in the end one
/// does.
#[test]
fn split_votes_are_repeated() {
    let mut world = World::new(3, 2);
    world.run(5000);
    world.kill_server(0);
    for host in &mut world.hosts {
        // As if each had found enough others that agree.
        let sentinel = host.sentinel.as_mut().unwrap();
        let id = *sentinel.groups.keys().next().unwrap();
        sentinel.groups.get_mut(&id).unwrap().down = true;
        sentinel.now_ms = world.now_us / 1000;
        sentinel.start_failover_if_needed(id);
        sentinel.settle();
    }
    world.until(TIMEOUT * 8, |world| world.agree_on(1));
    assert_eq!(world.servers[1].promotions, 1, "{}", world.logs());
}

/// If it heard of the epoch before it was asked for its vote, it would stand in the next one, and both would promote a replica.
#[test]
fn a_sentinel_that_stands_a_moment_later_is_not_elected_too() {
    let mut world = World::new(3, 3);
    world.run(5000);
    let set_last_attempt = |world: &mut World, host: usize, at_ms| {
        let sentinel = world.hosts[host].sentinel.as_mut().unwrap();
        let id = *sentinel.groups.keys().next().unwrap();
        sentinel.groups.get_mut(&id).unwrap().attempted_ms = at_ms;
        sentinel.start_failover_if_needed(id);
        sentinel.settle();
    };
    for host in 0..3 {
        set_last_attempt(&mut world, host, Some(1_000_000));
    }
    world.kill_server(0);
    world.until(TIMEOUT * 2, |world| world.count("+odown") == 3);
    world.partition(&[Node::Sentinel(0)], &[Node::Sentinel(1)], true);
    for host in [0, 1] {
        set_last_attempt(&mut world, host, None);
        world.perform(host);
        world.run(5);
    }
    world.run(1000);
    assert_eq!(world.count("+try-failover"), 2, "{}", world.logs());
    assert_eq!(world.count("+elected-leader"), 1, "{}", world.logs());
}

#[test]
fn without_a_majority_nobody_leads() {
    let mut world = World::new(5, 2);
    for host in &mut world.hosts {
        let sentinel = host.sentinel.as_mut().unwrap();
        sentinel.groups.values_mut().for_each(|g| g.quorum = 2);
    }
    world.run(5000);
    let (few, many) = (
        [Node::Sentinel(0), Node::Sentinel(1)],
        [Node::Sentinel(2), Node::Sentinel(3), Node::Sentinel(4)],
    );
    world.partition(&few, &many, true);
    world.partition(&many, &[Node::Server(1)], true);
    world.kill_server(0);
    world.run(TIMEOUT * 5);
    assert!(world.count("+odown") >= 2 && world.count("+try-failover") >= 1);
    assert_eq!(world.servers[1].promotions, 0, "{}", world.logs());
    world.partition(&few, &many, false);
    world.partition(&many, &[Node::Server(1)], false);
    world.until(TIMEOUT * 6, |world| world.agree_on(1));
}

#[test]
fn a_vote_counts_only_in_its_epoch() {
    let mut world = World::new(3, 2);
    world.run(5000);
    let sentinel = world.hosts[0].sentinel.as_mut().unwrap();
    let (&id, group) = sentinel.groups.iter().next().unwrap();
    let (voter, me) = (group.sentinels[0], sentinel.my_id.clone());
    sentinel.vote_for_myself(id, 7);
    for (epoch, is_elected) in [(6, false), (7, true)] {
        let answer = format!("*3\r\n:1\r\n${}\r\n{me}\r\n:{epoch}\r\n", me.len());
        sentinel.on_opinion(voter, RawReply(answer.as_bytes()));
        assert_eq!(sentinel.is_elected(id, 7), is_elected);
    }
}

/// A vote is durable before it is sent: after a crash the sentinel does not vote again in the same epoch, which the
/// world checks for each answer.
#[test]
fn votes_survive_a_crash() {
    let mut world = World::new(3, 2);
    world.run(5000);
    let now = world.now();
    let vote = |world: &mut World, candidate: &str| {
        let sentinel = world.hosts[0].sentinel.as_mut().unwrap();
        sentinel
            .opinion(now, "10.0.1.1", 6379, 7, candidate)
            .unwrap()
    };
    let (one, other) = ("1".repeat(40), "2".repeat(40));
    let first = vote(&mut world, &one);
    assert_eq!(first.vote, Some((one.clone(), 7)));
    assert!(
        !world.hosts[0]
            .sentinel
            .as_ref()
            .unwrap()
            .is_durable(first.version)
    );
    world.run(100);
    assert!(
        world.hosts[0]
            .sentinel
            .as_ref()
            .unwrap()
            .is_durable(first.version)
    );
    assert_eq!(vote(&mut world, &other).vote, Some((one, 7)));
    world.kill(0);
    world.start(0);
    let after = vote(&mut world, &other);
    assert_eq!((after.vote, after.forgotten_epoch), (None, 7));
}

#[test]
fn sentinels_with_full_disks_fail_over_and_save_later() {
    let mut world = World::new(3, 2);
    world.run(5000);
    world
        .hosts
        .iter_mut()
        .for_each(|host| host.disk_full = true);
    world.kill_server(0);
    world.until(TIMEOUT * 6, |world| world.servers[1].primary.is_none());
    assert!(world.count("WARNING: Sentinel was not able to save") > 0);
    world.hosts[0].disk_full = false;
    world.run(2000);
    let sentinel = |n: usize| world.hosts[n].sentinel.as_ref().unwrap();
    assert_eq!(sentinel(0).save_error(), None);
    assert_eq!(sentinel(1).save_error(), Some("No space left on device"));
}

/// The highest epoch spreads to all sentinels and their files, and each failover needs a higher one.
#[test]
fn one_wrong_epoch_does_not_end_all_failovers() {
    for (epoch, config_epoch) in [(u64::MAX, 0), (i64::MAX as u64, 0), (0, u64::MAX), (0, 500)] {
        let mut world = World::new(3, 2);
        world.run(5000);
        let now = world.now();
        for n in 0..3 {
            let other = world.hosts[(n + 1) % 3].sentinel.as_ref().unwrap();
            let id = other.my_id.clone();
            let sentinel = world.hosts[n].sentinel.as_mut().unwrap();
            let group = sentinel.groups.values().next().unwrap();
            let sender = sentinel.instances.values().find(|one| one.name == id);
            let (from, primary) = (
                &sender.unwrap().address,
                &sentinel.instances[&group.primary],
            );
            let Address { host, port, .. } = primary.address.clone();
            let hello = format!(
                "{},{},{id},{epoch},{},{host},{port},{config_epoch}",
                from.host, from.port, group.name
            );
            let heard = sentinel.publish(now, b"__sentinel__:hello", hello.as_bytes());
            assert_eq!(heard, Ok(()));
            let asked = sentinel.opinion(now, &host, port.into(), i64::MAX, &id);
            assert_eq!(asked.err(), Some(Refused::new("Invalid epoch")));
        }
        world.kill_server(0);
        world.until(TIMEOUT * 6, |world| world.agree_on(1));
    }
}
