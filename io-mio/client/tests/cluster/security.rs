//! Passwords, users and TLS, also in what the nodes are told to send each other.

use crate::harness::{Cluster, address, run, slots};
use reprise_tests::server::free_port;
use reprise_tests::subject;
use reprise_tests::tls::Authority;

const RESHARD: &str = "--cluster-from #0 --cluster-to #1 --cluster-slots 100 --cluster-yes";

#[test]
fn nodes_that_lack_the_password_move_keys_with_the_tools() {
    let launch = |_| (subject().set("requirepass", "sesame")).login("default", "sesame");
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
