//! Strangers on the bus, and `cluster-allowed-peers`.

use super::disk::Disk;
use super::world::{TIMEOUT, World};
use super::*;
use reprise_config::Networks;

const MEET: &[u8] = include_bytes!("../bus/golden/meet.bin");
const PING: &[u8] = include_bytes!("../bus/golden/ping.bin");

fn allow(world: &mut World, host: usize, networks: &[&[u8]]) {
    let settings = &mut world.hosts[host].settings;
    settings.allowed_peers = Networks::parse(networks).expect("networks");
    let settings = settings.clone();
    world.order(host, |c, now| c.set_settings(now, settings));
}

/// Bytes arrive at host 0 over a new connection. True if they were answered.
fn say(world: &mut World, from: &str, bytes: &[u8]) -> bool {
    let conn = ConnId::accepted(9, 9);
    let sent = |c: &Cluster| c.stats.sent.iter().sum::<u64>();
    let before = sent(world.c(0));
    world.order(0, |c, now| c.on_accepted(now, conn, from, "10.0.0.0"));
    world.order(0, |c, now| c.on_bytes(now, conn, bytes));
    sent(world.c(0)) > before
}

#[test]
fn a_strangers_ping_has_no_effect_but_an_answer() {
    let mut world = World::new(1, 60);
    world.run(100);
    let before = (world.my_line(0), world.c(0).epochs(), world.c(0).version());
    assert!(say(&mut world, "10.0.0.9", PING));
    let after = (world.my_line(0), world.c(0).epochs(), world.c(0).version());
    assert_eq!(after, before);
    assert_eq!(world.c(0).nodes().len(), 1);
    // Who asks to be a member is one soon; and says where it found us.
    assert!(say(&mut world, "10.0.0.9", MEET));
    assert_eq!(world.c(0).nodes().len(), 2);
    assert!(world.my_line(0).contains("10.0.0.0:6379"));
}

#[test]
fn who_invites_others_learns_its_own_address_from_them() {
    let mut world = World::new(2, 61);
    world.run(50);
    (world.order(0, |c, now| c.meet(now, b"10.0.0.1", 6379, None))).expect("an order");
    world.until(200, "both know where they are", |w| {
        (0..2).all(|host| {
            w.my_line(host)
                .contains(&alloc::format!("10.0.0.{host}:6379"))
        })
    });
}

/// The node tells clients its own address, and forwards commands to it.
#[test]
fn a_node_that_restarts_at_another_address_learns_that_one() {
    let mut world = World::new(3, 64);
    world.create(3);
    world.run(TIMEOUT);
    world.crash(0);
    let conf = world.hosts[0].disk.nodes_conf().expect("a file");
    assert!(conf.contains("10.0.0.0:6379"));
    world.hosts[0].disk = Disk::with_nodes_conf(&conf.replace("10.0.0.0:", "10.0.0.1:"));
    world.start(0);
    world.until(TIMEOUT, "it knows where it is", |w| {
        w.my_line(0).contains("10.0.0.0:6379")
    });
}

#[test]
fn only_allowed_peers_are_let_in_and_called() {
    let mut world = World::new(2, 62);
    world.run(50);
    allow(&mut world, 0, &[b"10.0.0.2", b"192.168.0.0/16"]);
    assert!(!say(&mut world, "10.0.0.9", MEET));
    assert!(say(&mut world, "192.168.1.1", PING));
    let meet = |world: &mut World, host: usize, peer: &[u8]| {
        world.order(host, |c, now| c.meet(now, peer, 6379, None))
    };
    let refused = meet(&mut world, 0, b"10.0.0.1").expect_err("a refusal");
    assert_eq!(
        refused.0,
        b"ERR Node address 10.0.0.1 is not in cluster-allowed-peers"
    );
    meet(&mut world, 1, b"10.0.0.0").expect("an order");
    world.run(2 * TIMEOUT);
    assert_eq!(world.c(0).nodes().len(), 1);
    assert!(world.logged(0, "10.0.0.9, which is not in cluster-allowed-peers"));

    allow(&mut world, 0, &[b"10.0.0.0/24"]);
    meet(&mut world, 1, b"10.0.0.0").expect("an order");
    let one = world.id(1);
    world.until(TIMEOUT, "they know each other", |w| {
        w.flags_of(0, &one).is_some() && w.c(0).connections() == 2
    });
}

/// What members say of addresses leads nowhere else either, and who is not allowed any more is gone.
#[test]
fn members_elsewhere_are_not_spoken_with() {
    let mut world = World::new(3, 63);
    world.create(3);
    let (one, two) = (world.id(1), world.id(2));
    allow(&mut world, 0, &[b"10.0.0.1"]);
    assert_eq!(world.c(0).connections(), 2);
    world.until(5 * TIMEOUT, "2 counts as lost", |w| {
        w.flags_of(0, &two)
            .is_some_and(|flags| flags.any(Flags::PFAIL))
    });
    assert_eq!(world.c(0).connections(), 2);
    assert!(!(world.flags_of(0, &one).expect("a member")).any(Flags::PFAIL.with(Flags::FAIL)));
    allow(&mut world, 0, &[b""]);
    world.until(5 * TIMEOUT, "all is well again", World::settled);
}

/// To copy all that has arrived with each piece would mean a terabyte here.
#[test]
fn a_long_packet_is_read_in_linear_time() {
    use super::super::bus::{Body, Kind};
    let mut world = World::formed(3, 62);
    let (channel, message) = (b"news", &alloc::vec![b'x'; 7 << 20]);
    let sharded = false;
    let packet = world.c(1).durable_packet(Body::Publish {
        sharded,
        channel,
        message,
    });
    let conn = ConnId::accepted(99, 99);
    world.order(0, |c, now| {
        c.on_accepted(now, conn, "10.0.0.1", "10.0.0.0");
        (packet.unwrap().chunks(24)).for_each(|piece| c.on_bytes(now, conn, piece));
        assert_eq!(c.stats.received[usize::from(Kind::Publish.number())], 1);
    });
}
