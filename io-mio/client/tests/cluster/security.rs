//! Passwords, users and TLS, also in what the nodes are told to send each other.

use crate::harness::{Cluster, address, id, mixed, run, slots, start_node};
use reprise_tests::Server;
use reprise_tests::server::{Launch, free_port};
use reprise_tests::tls::Authority;
use reprise_tests::wait::{SOON, until};
use reprise_tests::{oracle, subject};
use std::io::{Read, Write};
use std::net::TcpListener;

const RESHARD: &str = "--cluster-from #0 --cluster-to #1 --cluster-slots 100 --cluster-yes";

#[test]
fn nodes_that_lack_the_password_move_keys_with_the_tools() {
    let launch = |_| with_password(subject()).set("masterauth", "outdated");
    let mut cluster = Cluster::start((0..3).map(launch));
    cluster.options = "-a sesame".into();
    let mut cluster = cluster.create(0);
    let check = cluster.expand("check @0");
    run(&check).fails().says("NOAUTH");
    run(&format!("{check} -a wrong")).fails().says("WRONGPASS");

    let moved = cluster.run(&format!("reshard @0 {RESHARD}")).succeeds();
    moved.says("Moving keys one by one");
    assert_eq!(slots(&cluster.nodes[0]), "100-5460");

    let source = subject().start();
    source.ok("SET imported value");
    cluster.expected.insert("imported".into(), "value".into());
    let line = format!("import @0 --cluster-from {}", address(&source));
    cluster.run(&line).succeeds();
    cluster.assert_sound();
}

fn with_password(launch: Launch) -> Launch {
    let launch = launch
        .set("requirepass", "sesame")
        .set("masterauth", "sesame");
    launch.login("default", "sesame")
}

fn knows(node: &Server, other: &Server) -> bool {
    node.ok("CLUSTER NODES").text().contains(&id(other))
}

#[test]
fn a_node_without_the_password_joins_only_if_a_member_meets_it() {
    let mut cluster = Cluster::start([(); 3].map(|()| with_password(subject())));
    cluster.options = "-a sesame".into();
    let cluster = cluster.create(0);
    let (member, stranger) = (&cluster.nodes[0], start_node(subject()));
    stranger.ok(&format!("CLUSTER MEET 127.0.0.1 {}", member.port()));
    until(SOON, "the member has decided", || {
        member.log().contains("has not proven") || knows(member, &stranger)
    });
    assert!(!knows(member, &stranger) && !knows(&stranger, member));

    member.ok(&format!("CLUSTER MEET 127.0.0.1 {}", stranger.port()));
    until(SOON, "all know each other", || {
        (cluster.nodes.iter()).all(|node| knows(node, &stranger) && knows(&stranger, node))
    });
}

#[test]
fn redis_and_valkey_join_from_a_trusted_network() {
    let [ours, redis, valkey] = mixed().map(with_password);
    let ours = ours.set("cluster-trusted-peers", "127.0.0.1");
    let mut cluster = Cluster::start([ours, redis, valkey]);
    cluster.options = "-a sesame".into();
    cluster.create(0).assert_sound();
}

#[test]
fn a_node_with_a_password_joins_a_cluster_of_redis_as_a_replica() {
    let redis = || with_password(oracle().unwrap_or_else(subject));
    let mut cluster = Cluster::start([redis(), redis(), redis()]);
    cluster.options = "-a sesame".into();
    let (cluster, new) = (cluster.create(0), start_node(with_password(subject())));
    let line = format!(
        "add-node {} @0 --cluster-replica --cluster-primary-id #1",
        address(&new)
    );
    cluster.run(&line).succeeds();
    until(SOON, "it has synchronised", || {
        new.conn().info("replication", "master_link_status") == "up"
    });
}

#[test]
fn a_stranger_at_a_primarys_address_is_not_sent_the_password() {
    let mut cluster = Cluster::start([(); 3].map(|()| with_password(subject())));
    cluster.options = "-a sesame".into();
    let (mut cluster, replica) = (cluster.create(0), start_node(with_password(subject())));
    let line = format!(
        "add-node {} @0 --cluster-replica --cluster-primary-id #2",
        address(&replica)
    );
    cluster.run(&line).succeeds();
    until(SOON, "it has synchronised", || {
        replica.conn().info("replication", "master_link_status") == "up"
    });
    cluster.nodes[2].kill();
    let stranger = TcpListener::bind(address(&cluster.nodes[2])).unwrap();
    let (mut connection, _) = stranger.accept().unwrap();
    // This answers a replica's PING, after which it would log in.
    connection.write_all(b"+PONG\r\n").unwrap();
    cluster.nodes[2] = replica;
    cluster.on(2, "CLUSTER FAILOVER TAKEOVER");
    let mut received = Vec::new();
    connection.set_read_timeout(Some(SOON)).unwrap();
    let _ = connection.read_to_end(&mut received);
    assert_eq!(String::from_utf8_lossy(&received), "");
}

#[test]
fn a_user_is_named_in_migrate() {
    let launch = |_| {
        let launch = subject().add("user", "admin on >secret ~* &* +@all");
        launch.add("user", "default off").login("admin", "secret")
    };
    let mut cluster = Cluster::start((0..3).map(launch));
    cluster.options = "--user admin -a secret".into();
    let cluster = cluster.create(0);
    let line = format!("reshard @0 {RESHARD} --cluster-by-keys");
    cluster.run(&line).succeeds().says(": .\n");
    cluster.assert_sound();
}

#[test]
fn all_nodes_are_reached_with_tls() {
    let authority = Authority::new();
    authority.issue("node");
    let ports = [(); 4].map(|()| free_port());
    let [a, b, c, source] = ports.map(|port| {
        let launch = authority.serve(subject(), "node", port);
        (launch.set("tls-cluster", "yes")).set("tls-replication", "yes")
    });
    let mut cluster = Cluster::start([a, b, c]);
    let source = source.start();
    cluster.options = authority.cli_options("node").join(" ");
    let [a, b, c, from] = ports.map(|port| format!("127.0.0.1:{port}"));
    let line = format!("create {a} {b} {c} --cluster-yes");
    cluster.run(&line).succeeds();
    cluster.fill();
    for way in ["", "--cluster-by-keys"] {
        let line = format!("reshard {c} {RESHARD} {way}");
        cluster.run(&line).succeeds();
    }
    assert_eq!(slots(&cluster.nodes[0]), "200-5460");
    source.ok("SET imported value");
    cluster.expected.insert("imported".into(), "value".into());
    let line = format!("import {a} --cluster-from {from} --cluster-from-tls");
    cluster.run(&line).succeeds();
    cluster.assert_keys();
}
