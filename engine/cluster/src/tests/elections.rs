//! How soon elections end, trials before them, and elections by a shard's own nodes.

use super::world::{TIMEOUT, World};
use super::*;
use crate::bus::Body;
use crate::deferred::Deferred;
use alloc::vec::Vec;

#[test]
fn a_primary_is_replaced_within_a_second_of_the_timeout() {
    for is_silent in [false, true] {
        let time = |seed| {
            let mut world = World::formed(3, seed);
            world.until(10_000, "the cluster is up", World::settled);
            world.run(TIMEOUT + seed * 70);
            match is_silent {
                true => world.partition(&[0]),
                false => world.crash(0),
            }
            world.until(3 * TIMEOUT, "it is replaced", |w| {
                assert!(!(w.writable(0, 0) && w.writable(3, 0)), "two primaries");
                w.writable(3, 0)
            })
        };
        let mut times: Vec<u64> = (0..5).map(time).collect();
        times.sort_unstable();
        assert!(times[2] <= TIMEOUT + 1000, "{times:?}");
    }
}

#[test]
fn several_primaries_are_replaced_at_once() {
    let mut world = World::formed(9, 7);
    world.until(10_000, "the cluster is up", World::settled);
    (0..4).for_each(|host| world.crash(host));
    world.until(TIMEOUT + 1500, "all four are replaced", |w| {
        (0..4).all(|lost| w.writable(9 + lost, (lost * 16384 / 9) as u16))
    });
}

#[test]
fn a_replica_that_cannot_win_takes_no_epoch() {
    let mut world = World::new(6, 52);
    world.create(3);
    let epochs = world.c(1).epochs();
    world.cut_one_way(2, 3);
    world.crash(0);
    world.run(5 * TIMEOUT);
    assert!(world.logged(3, "Start of election delayed"));
    assert_eq!(world.c(1).epochs(), epochs);
    world.heal();
    world.until(TIMEOUT, "it wins at once", |w| w.is_primary(3));
}

#[test]
fn a_vote_is_not_sent_to_whoever_has_the_candidates_address() {
    let mut world = World::with_two_replicas(1);
    let id = world.id(3);
    world.order(1, |c, now| {
        let candidate = c.nodes.find(&id).unwrap();
        let node = c.nodes.node(candidate);
        let (ours, theirs) = (node.link.unwrap(), node.inbound.unwrap());
        for (has_answered, expected) in [(true, ours), (false, theirs)] {
            c.links.get_mut(&ours).unwrap().has_answered = has_answered;
            let packet = c.durable_packet(Body::AuthAck).unwrap();
            c.defer(0, Deferred::Vote { candidate, packet });
            c.run_deferred(now);
            let sent = c.poll_action();
            core::assert_matches!(sent, Some(Action::Send { conn, .. }) if conn == expected);
        }
    });
}

/// The node that has taken over the address would count the vote as its own.
#[test]
fn only_a_valid_packet_of_the_node_itself_shows_where_a_link_ends() {
    for (sender, is_damaged, is_proof) in [(3, false, true), (3, true, false), (4, false, false)] {
        let mut world = World::with_two_replicas(1);
        let packet = world.order(sender, |c, _| c.durable_packet(Body::MfStart).unwrap());
        let mut packet = packet.to_vec();
        // (The version of the protocol.)
        packet[8] |= u8::from(is_damaged) << 7;
        let id = world.id(3);
        world.order(1, |c, now| {
            let candidate = c.nodes.find(&id).unwrap();
            let ours = c.nodes.node(candidate).link.unwrap();
            c.links.get_mut(&ours).unwrap().has_answered = false;
            c.on_bytes(now, ours, &packet);
            assert_eq!(c.link_for_vote(candidate) == Some(ours), is_proof);
        });
    }
}

#[test]
fn a_trial_is_not_sent_to_whoever_has_a_voters_address() {
    for (has_answered, voters) in [(true, 2), (false, 0)] {
        let mut world = World::new(6, 53);
        world.create(3);
        world.run(TIMEOUT);
        world.order(3, |c, now| {
            c.mark_failed(now, c.nodes.me().primary.unwrap());
            (c.links.values_mut()).for_each(|link| link.has_answered = has_answered);
            c.advance_election(now);
            c.advance_election(now);
            let kind = (bus::Kind::AuthRequest as u16).to_be_bytes();
            let requests = core::iter::from_fn(|| c.poll_action()).filter(
                |action| matches!(action, Action::Send { bytes, .. } if bytes[12..14] == kind),
            );
            assert_eq!(requests.count(), voters);
        });
    }
}

#[test]
fn the_wait_begins_anew_however_briefly_the_primary_was_back() {
    let mut world = World::new(6, 52);
    world.create(3);
    world.cut_one_way(2, 3);
    world.crash(0);
    world.run(5 * TIMEOUT);
    let waits = |w: &World| w.log_text().matches("Start of election delayed").count();
    let (before, primary) = (waits(&world), world.c(3).nodes.me().primary.unwrap());
    world.order(3, |cluster, now| {
        cluster.on_node_alive(now, primary);
        cluster.settle(now);
        cluster.mark_failed(now, primary);
        cluster.settle(now);
    });
    assert!(world.logged(3, "Clear FAIL state"));
    assert_eq!(waits(&world), before + 1);
}

#[test]
fn an_incomplete_replica_stands_only_when_no_complete_one_is_left() {
    let mut world = World::with_two_replicas(3);
    world.configure(3, |settings| settings.replica_validity_factor = 0);
    world.hosts[3].blocked = true;
    world.hosts[3].offset = crate::View::INCOMPLETE_OFFSET;
    // The other one takes long to win.
    world.hosts[4].loses_votes = true;
    world.crash(0);
    world.run(8 * TIMEOUT);
    assert!(!world.logged(3, "Start of election delayed"));
    world.crash(4);
    world.until(8 * TIMEOUT, "it takes over", |w| w.writable(3, 0));
}
