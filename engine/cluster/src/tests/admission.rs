//! Who may use the bus of a cluster that has a password.

use super::disk::Disk;
use super::world::{TIMEOUT, World};
use super::*;
use crate::admission::AdmissionStage;
use crate::bus::{Body, Extension};
use crate::proof::{Challenges, Statement};
use alloc::{format, vec};
use reprise_config::Networks;

fn set_password(world: &mut World, host: usize, password: &str) {
    let keys = Some(vec![Key(password.into())]);
    world.order(host, |c, now| c.set_keys(now, keys));
}

fn meet(world: &mut World, host: usize, other: usize) {
    let ip = format!("10.0.0.{other}");
    (world.order(host, |c, now| c.meet(now, ip.as_bytes(), 6379, None))).unwrap();
}

fn knows(world: &World, host: usize, other: usize) -> bool {
    world.c(host).node_named(world.id(other)).is_some()
}

fn all_know(world: &World, hosts: usize) -> bool {
    (0..hosts).all(|host| (0..hosts).all(|other| knows(world, host, other)))
}

/// Whether a message that one host publishes reaches another.
fn hears(world: &mut World, from: usize, to: usize) -> bool {
    world.hosts[to].decisions.clear();
    world.order(from, |c, _| c.publish(b"channel", b"message", false));
    world.run(100);
    (world.hosts[to].decisions.iter()).any(|it| matches!(it, Decision::Publish { .. }))
}

/// Hosts 0 to 2 are a cluster with a password. Hosts 3 and 4 are alone, and have none.
fn cluster_and_two_others(seed: u64) -> World {
    let mut world = World::new(5, seed);
    world.run(50);
    (0..3).for_each(|host| set_password(&mut world, host, "secret"));
    (1..3).for_each(|host| meet(&mut world, host, 0));
    world.until(TIMEOUT, "a cluster", |w| all_know(w, 3));
    world.run(200);
    world
}

#[test]
fn a_node_joins_only_with_the_password() {
    let mut world = cluster_and_two_others(1);
    set_password(&mut world, 4, "guess");
    for host in [3, 4] {
        meet(&mut world, host, 0);
        world.run(2 * TIMEOUT);
        assert!(!knows(&world, host, 0) && !hears(&mut world, 0, host));
        assert_eq!(world.c(0).nodes().len(), 3);
    }
    assert!(world.logged(0, "'CLUSTER MEET 10.0.0.3 6379 16379'"));
    set_password(&mut world, 3, "secret");
    meet(&mut world, 3, 0);
    world.until(TIMEOUT, "it is a member", |w| all_know(w, 4));
    assert!(hears(&mut world, 1, 3) && hears(&mut world, 3, 2));
}

#[test]
fn seeds_join_only_with_the_password() {
    let mut world = cluster_and_two_others(2);
    let seed = |host: usize| vec![(format!("node-{host}"), 16379)];
    set_password(&mut world, 3, "secret");
    world.configure(3, |settings| settings.seeds = seed(4));
    world.configure(4, |settings| settings.seeds = seed(0));
    world.run(2 * TIMEOUT);
    assert!(!knows(&world, 3, 4) && !knows(&world, 0, 4));
    world.configure(3, |settings| settings.seeds = seed(0));
    world.until(2 * TIMEOUT, "it is a member", |w| all_know(w, 4));
}

#[test]
fn an_operator_admits_one_node_and_not_those_that_it_lets_in() {
    let mut world = cluster_and_two_others(3);
    meet(&mut world, 0, 3);
    world.until(2 * TIMEOUT, "it is a member", |w| all_know(w, 4));
    world.run(500);
    assert!(hears(&mut world, 2, 3) && hears(&mut world, 3, 1));
    meet(&mut world, 4, 3);
    world.run(3 * TIMEOUT);
    assert!(knows(&world, 3, 4));
    assert!((0..3).all(|host| !knows(&world, host, 4) && !hears(&mut world, host, 4)));
    // With the password, the same gossip is enough.
    set_password(&mut world, 4, "secret");
    world.until(3 * TIMEOUT, "it is a member", |w| all_know(w, 5));
}

#[test]
fn a_trusted_network_needs_no_password() {
    let mut world = cluster_and_two_others(4);
    let trusted = Networks::parse(&[b"10.0.0.3"]).unwrap();
    world.configure(0, |settings| settings.trusted_peers = trusted);
    meet(&mut world, 3, 0);
    meet(&mut world, 4, 0);
    world.until(2 * TIMEOUT, "it is a member", |w| all_know(w, 4));
    assert!(!knows(&world, 0, 4));
}

#[test]
fn a_lone_node_joins_a_whole_cluster_that_cannot_prove_anything() {
    let mut world = World::new(5, 5);
    world.run(50);
    (1..3).for_each(|host| meet(&mut world, host, 0));
    world.until(TIMEOUT, "a cluster", |w| all_know(w, 3));
    set_password(&mut world, 3, "secret");
    meet(&mut world, 3, 0);
    world.until(2 * TIMEOUT, "it is a member", |w| all_know(w, 4));
    world.run(TIMEOUT);
    meet(&mut world, 4, 0);
    world.run(2 * TIMEOUT);
    assert!(knows(&world, 0, 4) && !knows(&world, 3, 4));
}

#[test]
fn members_stay_while_a_password_is_set_and_changed() {
    let mut world = World::formed(3, 6);
    world.run(3 * TIMEOUT);
    for password in ["first", "second"] {
        for host in 0..6 {
            if password == "second" {
                world.crash(host);
                world.start(host);
            }
            set_password(&mut world, host, password);
            world.run(2 * TIMEOUT);
            let next = (host + 1) % 6;
            assert!(hears(&mut world, host, next) && hears(&mut world, next, host));
            assert!(world.settled(), "{}", world.log_text());
        }
        let is_proven = |link: &Link| matches!(link.standing, AdmissionStage::Proven(_));
        assert!((0..6).all(|host| world.c(host).links.values().all(is_proven)));
    }
}

#[test]
fn a_members_name_at_another_address_needs_the_password() {
    let mut world = cluster_and_two_others(7);
    world.run(500);
    let (name, conf) = (world.id(2), world.hosts[2].disk.nodes_conf().unwrap());
    let address = |w: &World| w.c(0).node_named(name).unwrap().ip.clone();
    world.crash(2);
    world.crash(3);
    world.hosts[3].disk = Disk::with_nodes_conf(&conf);
    world.start(3);
    world.run(2 * TIMEOUT);
    assert_eq!(address(&world), "10.0.0.2");
    assert!(!hears(&mut world, 0, 3) && !hears(&mut world, 3, 0));
    set_password(&mut world, 3, "secret");
    world.until(TIMEOUT, "it has moved", |w| address(w) == "10.0.0.3");
}

#[test]
fn another_process_on_a_members_machine_does_not_pass_for_it() {
    let mut world = cluster_and_two_others(10);
    world.run(500);
    let body = Body::Publish {
        sharded: false,
        channel: b"channel",
        message: b"forged",
    };
    let (packet, conn) = (
        world.c(2).durable_packet(body).unwrap(),
        ConnId::accepted(100, 9),
    );
    world.hosts[0].decisions.clear();
    world.order(0, |c, now| c.on_accepted(now, conn, "10.0.0.2", "10.0.0.0"));
    world.order(0, |c, now| c.on_bytes(now, conn, &packet));
    assert!(!world.c(0).owns(conn) && world.hosts[0].decisions.is_empty());
    assert!(hears(&mut world, 2, 0));
}

#[test]
fn a_stranger_at_a_members_address_gets_no_message_and_no_login() {
    let mut world = cluster_and_two_others(8);
    let is_confirmed = |world: &mut World| {
        let since = world.now().mono_ms();
        world.order(0, |c, now| c.confirm(now, "10.0.0.2", 6379));
        world.run(300);
        world.c(0).has_confirmed("10.0.0.2", 6379, since)
    };
    assert!(world.c(0).must_confirm("10.0.0.2", 6379) && is_confirmed(&mut world));
    world.crash(2);
    world.hosts[2].disk = Disk::empty();
    world.start(2);
    let published = |w: &World| w.c(2).stats.received[usize::from(Kind::Publish.number())];
    for _ in 0..100 {
        world.order(0, |c, _| c.publish(b"channel", b"message", false));
        world.run(5);
    }
    assert_eq!(published(&world), 0);
    assert!(!is_confirmed(&mut world));
}

#[test]
fn a_proof_is_valid_for_one_link_and_one_receiver() {
    let mut world = cluster_and_two_others(9);
    let mut packet = bus::decode(include_bytes!("../bus/golden/meet.bin")).unwrap();
    let prover = packet.header.sender;
    // Returns the challenges of a new link to host 0, and whether that has taken the proof.
    let mut knock = |world: &mut World, number, old: Option<Challenges>, verifier: &str| {
        let conn = ConnId::accepted(number, 9);
        world.order(0, |c, now| c.on_accepted(now, conn, "10.0.0.9", "10.0.0.0"));
        let mut say = |world: &mut World, extension| {
            packet.body = Body::Ping {
                kind: Kind::Meet,
                gossip: vec![],
                extensions: vec![extension],
            };
            world.order(0, |c, now| c.on_bytes(now, conn, &bus::encode(&packet)));
        };
        say(world, Extension::Challenge([7; 32]));
        let AdmissionStage::AwaitingProof(challenges) = world.c(0).links[&conn].standing else {
            panic!("no challenge");
        };
        let statement = Statement {
            challenges: old.unwrap_or(challenges),
            by_connector: true,
            prover,
            verifier,
        };
        let proof = statement.prove(&Key("secret".into()));
        say(world, Extension::Proofs(vec![proof]));
        (challenges, world.c(0).owns(conn))
    };
    let [own, other] = [0, 1].map(|host| world.id(host));
    let (first, is_taken) = knock(&mut world, 100, None, own.as_str());
    assert!(is_taken);
    assert!(!knock(&mut world, 101, Some(first), own.as_str()).1);
    assert!(!knock(&mut world, 102, None, other.as_str()).1);
    // A node that meets another knows only its address.
    assert!(knock(&mut world, 103, None, "10.0.0.0 16379").1);
    assert!(!knock(&mut world, 104, None, "10.0.0.9 16379").1);
    assert!(!knock(&mut world, 105, None, "10.0.0.0 16380").1);
}
