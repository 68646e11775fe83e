//! Nodes join and leave, and change their addresses and names.

use super::world::{TIMEOUT, World};
use super::*;
use proptest::prelude::*;

#[test]
fn redis_cli_can_create_a_cluster_of_six() {
    let mut world = World::new(6, 1);
    world.create(3);
    for host in 0..6 {
        let info = world.info(host);
        let begins =
            "cluster_state:ok\r\ncluster_slots_assigned:16384\r\ncluster_slots_ok:16384\r\n";
        assert!(info.starts_with(begins), "{info}");
        assert!(
            info.contains("cluster_known_nodes:6\r\ncluster_size:3\r\n"),
            "{info}"
        );
        assert_eq!(world.is_primary(host), host < 3);
    }
    assert_eq!(world.hosts[4].following, Some(1));
    let slots = world.c(5).slot_ranges(Default::default());
    let shape: alloc::vec::Vec<_> = slots
        .iter()
        .map(|range| (range.first, range.last, range.nodes.len()))
        .collect();
    assert_eq!(shape, [(0, 5460, 2), (5461, 10921, 2), (10922, 16383, 2)]);
}

/// `redis-cli --cluster create` waits until all nodes name the same owners of all slots.
#[test]
fn a_new_cluster_serves_once_all_slots_are_known() {
    for seed in 0..4 {
        let mut world = World::new(3, seed);
        for host in 0..3 {
            let range = [(0, 4999), (5000, 9999), (10_000, 16_383)][host];
            world
                .order(host, |c, now| c.set_config_epoch(now, host as i64 + 1))
                .unwrap();
            world
                .order(host, |c, now| c.add_slots(now, &[range]))
                .unwrap();
        }
        for host in 1..3 {
            world
                .order(host, |c, now| c.meet(now, b"10.0.0.0", 6379, None))
                .unwrap();
        }
        let all = |w: &World, host| w.c(host).nodes().ranges().len() == 3;
        let joined = world.until(TIMEOUT, "all know all slots", |w| {
            (0..3).all(|host| all(w, host))
        });
        let served = world.until(100, "all serve", World::settled);
        assert!(joined + served < 500, "{joined} and {served} ms");
    }
}

#[test]
fn a_node_that_has_just_joined_can_import_slots() {
    let mut world = World::new(4, 3);
    world.create(3);
    world.order(3, |c, now| c.reset(now, true, 0)).unwrap();
    world.run(TIMEOUT);
    world
        .order(0, |c, now| c.meet(now, b"10.0.0.3", 6379, None))
        .unwrap();
    let ms = world.until(TIMEOUT, "the new node serves", |w| {
        w.c(3).state(w.now()) == State::Ok
    });
    assert!(ms < 200, "{ms} ms");
}

#[test]
fn all_nodes_list_replicas_in_the_same_order() {
    let mut world = World::new(6, 7);
    world.create(1);
    let order = |w: &World, host: usize| {
        let range = w.c(host).slot_ranges(Default::default()).remove(0);
        let shard = w.c(host).shards(Default::default()).remove(0);
        let ids = |nodes: alloc::vec::Vec<NodeInfo>| nodes.into_iter().map(|node| node.id);
        let ids = ids(range.nodes).chain(ids(shard.nodes));
        ids.collect::<alloc::vec::Vec<_>>()
    };
    let first = order(&world, 0);
    assert!(first.len() == 12 && first[1..6].is_sorted());
    assert!((1..6).all(|host| order(&world, host) == first));
}

/// redis-cli tells every node to forget one, while the first ones already spread this.
#[test]
fn forgetting_a_node_twice_succeeds() {
    let mut world = World::new(4, 12);
    world.create(3);
    let gone = world.id(3);
    world
        .order(0, |c, now| c.forget_node(now, gone.as_bytes()))
        .unwrap();
    world.until(2 * TIMEOUT, "1 hears of it", |w| {
        w.flags_of(1, &gone).is_none()
    });
    let again = world.order(1, |c, now| c.forget_node(now, gone.as_bytes()));
    assert_eq!(again, Ok(()));
    let nobody = b"0123456789012345678901234567890123456789";
    assert!(world.order(1, |c, now| c.forget_node(now, nobody)).is_err());
}

#[test]
fn packets_can_arrive_byte_by_byte() {
    let mut world = World::new(3, 2);
    world.mtu = 611;
    world.create(2);
    assert!(world.settled());
}

/// The others learn of 0 by a handshake, and of each other by its gossip.
#[test]
fn a_new_node_gets_one_role_although_packets_name_both() {
    let mut world = World::new(4, 3);
    world.hosts[0].names_both_roles = true;
    world.create(3);
    for (seen_by, host) in [(1, 0), (1, 2), (1, 3), (3, 1)] {
        let flags = world.flags_of(seen_by, &world.id(host)).unwrap();
        let roles = [Flags::PRIMARY, Flags::REPLICA].map(|role| flags.any(role));
        assert_eq!(roles, [host < 3, host == 3], "{host} at {seen_by}");
    }
}

#[test]
fn epoch_collisions_are_resolved() {
    for seed in 0..3 {
        let mut world = World::new(3, seed);
        world.ledger.claims_unchecked = true;
        world.run(50);
        for host in 0..3 {
            let first = host as u16 * 5000;
            let last = if host == 2 { 16383 } else { first + 4999 };
            world
                .order(host, |c, now| c.set_config_epoch(now, 1))
                .unwrap();
            world
                .order(host, |c, now| c.add_slots(now, &[(first, last)]))
                .unwrap();
        }
        world
            .order(1, |c, now| c.meet(now, b"10.0.0.0", 6379, None))
            .unwrap();
        world
            .order(2, |c, now| c.meet(now, b"10.0.0.0", 6379, None))
            .unwrap();
        world.until(20_000, "epochs are unique", World::settled);
    }
}

/// A forgotten node does not return.
///
/// Seen in Redis and Valkey: forgotten nodes came back through gossip of nodes that were told late.
#[test]
fn a_forgotten_node_stays_away_even_if_a_peer_still_knows_it() {
    for seed in 0..2 {
        let mut world = World::new(4, seed);
        world.create(3);
        let gone = world.id(3);
        // 2 is unreachable while the operator tells 0 and 1 to forget the node; nobody tells 2.
        world.crash(3);
        world.run(2 * TIMEOUT);
        world.partition(&[2]);
        for host in [0, 1] {
            world
                .order(host, |c, now| c.forget_node(now, gone.as_bytes()))
                .unwrap();
        }
        world.run(TIMEOUT / 2);
        world.heal();
        world.until(10 * TIMEOUT, "2 hears of it", |w| {
            w.flags_of(2, &gone).is_none()
        });
        world.run(70_000); // after the ban
        for host in 0..3 {
            assert!(
                world.flags_of(host, &gone).is_none(),
                "a ghost\n{}",
                world.log_text()
            );
        }
    }
}

/// A forgotten node that is dead does not return, although a slow peer still knows it.
#[test]
fn a_dead_forgotten_node_is_not_added_again_by_gossip() {
    let mut world = World::new(4, 11);
    world.create(3);
    let gone = world.id(3);
    world.crash(3);
    world.run(3 * TIMEOUT);
    world.partition(&[2]);
    for host in [0, 1] {
        world
            .order(host, |c, now| c.forget_node(now, gone.as_bytes()))
            .unwrap();
    }
    world.run(70_000);
    world.heal();
    world.run(10 * TIMEOUT);
    assert!(world.flags_of(2, &gone).is_some(), "2 was not told");
    for host in [0, 1] {
        assert!(
            world.flags_of(host, &gone).is_none(),
            "a ghost\n{}",
            world.log_text()
        );
    }
    // MEET adds it again.
    world.start(3);
    world
        .order(0, |c, now| c.meet(now, b"10.0.0.3", 6379, None))
        .unwrap();
    world.until(10 * TIMEOUT, "it is back", |w| {
        (0..3).all(|host| w.flags_of(host, &gone).is_some())
    });
}

#[test]
fn forget_and_replicate_errors_match_redis() {
    let mut world = World::new(6, 12);
    world.create(3);
    let [zero, one, three] = [0, 1, 3].map(|host| world.id(host));
    let nobody = "0123456789012345678901234567890123456789";
    let mut refused =
        |host: usize, order: fn(&mut Cluster, Now, &[u8]) -> Result<(), Refused>, id: &str| {
            world
                .order(host, |c, now| order(c, now, id.as_bytes()))
                .unwrap_err()
                .0
        };
    let forget: fn(&mut Cluster, Now, &[u8]) -> Result<(), Refused> =
        |c, now, id| c.forget_node(now, id);
    let replicate: fn(&mut Cluster, Now, &[u8]) -> Result<(), Refused> =
        |c, now, id| c.replicate(now, id, 0);
    assert_eq!(
        refused(0, forget, nobody),
        alloc::format!("ERR Unknown node {nobody}").into_bytes()
    );
    assert_eq!(
        refused(0, forget, zero.as_str()),
        b"ERR I tried hard but I can't forget myself..."
    );
    assert_eq!(
        refused(3, forget, zero.as_str()),
        b"ERR Can't forget my master!"
    );
    assert_eq!(
        refused(0, replicate, zero.as_str()),
        b"ERR Can't replicate myself"
    );
    assert_eq!(
        refused(0, replicate, three.as_str()),
        b"ERR I can only replicate a master, not a replica."
    );
    assert_eq!(
        refused(0, replicate, one.as_str()),
        b"ERR To set a master the node must be empty and without assigned slots."
    );
}

#[test]
fn a_half_completed_meet_is_repeated() {
    // 1 adds 0, but cannot open its own connection until its handshake with 0 has timed out.
    // Seen in Valkey: when `MEET` was lost half-way, one node knew the other but not the reverse.
    let mut world = World::new(2, 13);
    world.run(50);
    world
        .order(0, |c, now| c.meet(now, b"10.0.0.1", 6379, None))
        .unwrap();
    let (zero, one) = (world.id(0), world.id(1));
    world.until(2000, "0 knows 1", |w| w.flags_of(0, &one).is_some());
    let handshake = world.c(1).nodes().len();
    world.order(1, |c, now| {
        let strangers: alloc::vec::Vec<_> = c.nodes().keys();
        let me = c.nodes().my_key();
        strangers
            .into_iter()
            .filter(|key| *key != me)
            .for_each(|key| c.remove_node(key));
        let _ = now;
    });
    assert!(handshake <= 2 && world.flags_of(1, &zero).is_none());
    world.until(10 * TIMEOUT, "1 knows 0 after all", |w| {
        w.flags_of(1, &zero).is_some()
    });
}

#[test]
fn a_node_with_a_new_address_is_found() {
    // A Redis node at a new address announces it with its pings; here the announced address changes.
    let mut world = World::new(3, 14);
    world.create(3);
    let two = world.id(2);
    let mut settings = world.hosts[2].settings.clone();
    settings.announce_port = 7777;
    world.order(2, |c, now| c.set_settings(now, settings));
    world.until(5 * TIMEOUT, "all have the new port", |w| {
        (0..3).all(|host| {
            w.c(host)
                .nodes()
                .find(&two)
                .is_some_and(|key| w.c(host).nodes().node(key).port == 7777)
        })
    });
}

#[test]
fn another_node_at_a_failed_nodes_address_is_not_mistaken_for_it() {
    // 1 dies and a new node starts at its address: 1 must still be marked as failed (NET-12).
    let mut world = World::new(4, 15);
    world.create(3);
    let one = world.id(1);
    world.crash(1);
    world.hosts[1].disk = super::disk::Disk::empty();
    world.start(1);
    world.until(5 * TIMEOUT, "it is found out", |w| {
        w.flags_of(0, &one)
            .is_some_and(|flags| flags.any(Flags::FAIL))
            && w.flags_of(2, &one).is_some_and(|f| f.any(Flags::FAIL))
    });
}

/// News of its promotion ends the suspicion, but brings no address. Gossip only gives one to a suspected node.
#[test]
fn a_replica_without_an_address_is_suspected_again_after_its_promotion() {
    let mut world = World::new(6, 15);
    world.create(3);
    let four = world.id(4);
    world.crash(4);
    world.hosts[4].disk = super::disk::Disk::empty();
    world.start(4);
    let is_failing = |w: &World| {
        let flags = w.flags_of(0, &four).unwrap();
        flags.any(Flags::NOADDR) && flags.any(Flags::FAIL.with(Flags::PFAIL))
    };
    world.until(5 * TIMEOUT, "it is found out", is_failing);
    world.run(TIMEOUT * 2);
    world.order(0, |c, _| {
        let key = c.nodes.find(&four).unwrap();
        assert!(c.nodes.make_primary(key));
    });
    assert!(!is_failing(&world));
    world.until(5 * TIMEOUT, "it is suspected again", is_failing);
}

#[test]
fn cluster_reset_leaves_a_single_node() {
    let mut world = World::new(6, 16);
    world.create(3);
    let (three, epoch) = (world.id(3), world.c(3).epochs().0);
    let refused = world.order(0, |c, now| c.reset(now, false, 7)).unwrap_err();
    assert_eq!(
        refused.0,
        b"ERR CLUSTER RESET can't be called with master nodes containing keys"
    );
    world.order(3, |c, now| c.reset(now, false, 7)).unwrap();
    assert_eq!(
        (world.id(3), world.c(3).nodes().len(), world.c(3).epochs().0),
        (three, 1, epoch)
    );
    assert!(world.decided(3, &Decision::FlushAll) && world.decided(3, &Decision::Promote));
    world.order(5, |c, now| c.reset(now, true, 7)).unwrap();
    assert_eq!((world.c(5).epochs(), world.c(5).nodes().len()), ((0, 0), 1));
    assert!(world.logged(5, "Node hard reset, now I'm "));
    world.run(5 * TIMEOUT);
    assert_eq!(
        world.c(5).nodes().len(),
        1,
        "the others know it only by its old name"
    );
}

#[test]
fn a_node_that_is_reset_bans_nobody_in_its_next_cluster() {
    let mut world = World::new(6, 16);
    world.create(3);
    let five = world.id(5);
    let forgotten = world.order(0, |c, now| c.forget_node(now, five.as_str().as_bytes()));
    forgotten.unwrap();
    for host in [0, 1, 5] {
        let reset = world.order(host, |c, now| c.reset(now, host < 5, 0));
        reset.unwrap();
    }
    for host in [0, 5] {
        let met = world.order(host, |c, now| c.meet(now, b"10.0.0.1", 6379, None));
        met.unwrap();
    }
    world.run(3 * TIMEOUT);
    assert_eq!([0, 1, 5].map(|host| world.c(host).nodes().len()), [3; 3]);
}

#[test]
fn published_messages_reach_all_nodes_or_the_shard() {
    let mut world = World::new(6, 17);
    world.create(3);
    let publish = |sharded| Decision::Publish {
        channel: "news".into(),
        message: "hello".into(),
        sharded,
    };
    world.order(0, |c, _| c.publish(b"news", b"hello", false));
    world.run(50);
    assert!((1..6).all(|host| world.decided(host, &publish(false))));
    world.order(3, |c, _| c.publish(b"news", b"hello", true));
    world.run(50);
    assert!(world.decided(0, &publish(true)));
    assert!(
        [1, 2, 4, 5]
            .iter()
            .all(|host| !world.decided(*host, &publish(true)))
    );
}

#[test]
fn a_node_at_the_old_address_of_another_gets_a_message_once() {
    for knows_who_is_there in [true, false] {
        let mut world = World::formed(3, 17);
        world.run(500);
        let [heir, gone] = [1, 2].map(|host| world.id(host));
        world.crash(2);
        world.order(0, |c, now| {
            let [heir, gone] = [heir, gone].map(|id| c.nodes.find(&id).unwrap());
            c.nodes.node_mut(gone).ip = c.nodes.node(heir).ip.clone();
            for key in [gone, heir]
                .into_iter()
                .take(if knows_who_is_there { 1 } else { 2 })
            {
                c.nodes
                    .node(key)
                    .link
                    .into_iter()
                    .for_each(|conn| c.close(conn));
                c.connect(now, key);
            }
            c.publish(b"news", b"hello", false);
        });
        world.run(50);
        // (Not what arrives: the second connection may end the first before its message is read.)
        let publish = usize::from(super::super::bus::Kind::Publish.number());
        let others = world.hosts.len() as u64 - 1;
        assert_eq!(world.c(0).stats.sent[publish], others - 1);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    /// No input causes a panic.
    ///
    /// Seen in Redis: lengths in bus packets were trusted and led to reads out of bounds.
    #[test]
    fn any_input_on_the_bus_is_handled(
        junk in proptest::collection::vec((0usize..4, proptest::collection::vec((0usize..2500, any::<u8>()), 0..8)), 1..6),
        cuts in proptest::collection::vec(1usize..3000, 1..20),
    ) {
        const GOLDEN: [&[u8]; 4] = [
            include_bytes!("../bus/golden/meet.bin"), include_bytes!("../bus/golden/ping.bin"),
            include_bytes!("../bus/golden/publish.bin"), include_bytes!("../bus/golden/update.bin"),
        ];
        let mut world = World::new(1, 1);
        world.run(100);
        let mut stream = alloc::vec::Vec::new();
        for (which, damage) in junk {
            let start = stream.len();
            stream.extend_from_slice(GOLDEN[which]);
            for (at, byte) in damage {
                // Mostly leave the start of the packet intact, so that the rest is parsed.
                let at = start + 12 + at % (GOLDEN[which].len() - 12);
                stream[at] = byte;
            }
        }
        let conn = ConnId::accepted(9, 9);
        world.order(0, |c, now| c.on_accepted(now, conn, "10.0.0.9", "10.0.0.0"));
        let mut rest = stream.as_slice();
        for cut in cuts.iter().cycle() {
            let (part, after) = rest.split_at((*cut).min(rest.len()));
            world.order(0, |c, now| c.on_bytes(now, conn, part));
            rest = after;
            if rest.is_empty() { break; }
        }
        world.c(0).invariants();
        world.run(1000);
        world.c(0).invariants();
        let conf = world.hosts[0].disk.nodes_conf().unwrap();
        prop_assert!(conf::parse(&conf).is_ok(), "{}", conf);
    }
}

/// Valkey 8.0 sends host names, shard ids and forgotten nodes only to peers whose last packet had this flag.
#[test]
fn pings_without_extensions_say_that_extensions_are_understood() {
    use super::super::bus::{self, Body, Kind, MessageFlags};
    let mut world = World::new(3, 1);
    world.create(3);
    for kind in [Kind::Ping, Kind::Pong, Kind::Meet] {
        let body = Body::Ping {
            kind,
            gossip: alloc::vec::Vec::new(),
            extensions: alloc::vec::Vec::new(),
        };
        let bytes = world.c(0).durable_packet(body).unwrap();
        let flags = bus::decode(&bytes).unwrap().header.message;
        assert!(flags.any(MessageFlags::EXT_DATA), "{kind:?}");
    }
}
