//! `add-node` and `del-node`.

use crate::harness::{Cluster, id, own_line, size, start_node, tool};
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Server, oracle, subject};
use std::io::{BufRead, BufReader, Read};
use std::process::Stdio;

const LIBRARY: &str = "#!lua name=lib\nredis.register_function('answer', function() return 42 end)";

fn load_library(node: &Server) {
    assert!(!node.conn().cmd(&["FUNCTION", "LOAD", LIBRARY]).is_error());
}

fn knows(node: &Server, other: &Server) -> bool {
    node.ok("CLUSTER NODES").text().contains(&id(other))
}

#[test]
fn a_new_primary_gets_the_functions_and_is_known_at_once() {
    let mut cluster = Cluster::small();
    load_library(&cluster.nodes[0]);
    let launch = oracle().unwrap_or_else(subject);
    cluster.nodes.push(start_node(launch));
    load_library(&cluster.nodes[3]);
    let refused = cluster.run("add-node @3 @0").fails();
    refused.says("already contains functions");
    cluster.on(3, "FUNCTION FLUSH");
    cluster.on(3, "CLUSTER ADDSLOTS 1");
    cluster.run("add-node @3 @0").fails().says("has slots");
    cluster.on(3, "CLUSTER RESET");

    cluster.run("add-node @3 @0").succeeds();
    assert!(knows(&cluster.nodes[2], &cluster.nodes[3]));
    assert_eq!(cluster.on(3, "FCALL answer 0").int(), Some(42));
    cluster.run("add-node @3 @0").fails().says("is not empty");
    cluster.assert_sound();
}

#[test]
fn replicas_come_and_go() {
    let mut cluster = Cluster::small();
    (cluster.nodes).extend((0..2).map(|_| start_node(subject())));
    let unknown = cluster.run("add-node @3 @0 --cluster-slave --cluster-master-id abc");
    unknown.fails().says("No such master ID abc");
    let line = "add-node @3 @1 --cluster-replica --cluster-primary-id #0";
    cluster.run(line).succeeds();
    until(SOON, "the replica has the keys", || {
        size(&cluster.nodes[3]) == size(&cluster.nodes[0])
    });
    cluster.run("add-node @4 @0 --cluster-slave").succeeds();
    let line = own_line(&cluster.nodes[4]);
    assert!(line.contains("slave") && !line.contains(&id(&cluster.nodes[0])));

    cluster.run("del-node @0 #1").fails().says("is not empty!");
    cluster.run("del-node @0 abc").fails().says("No such node");
    cluster.run("del-node @3 #3").succeeds();
    let gone = cluster.nodes.remove(3);
    for node in &cluster.nodes {
        assert!(!knows(node, &gone) && !knows(&gone, node));
    }
    cluster.assert_sound();
}

#[test]
fn the_replica_of_a_removed_primary_gets_another() {
    let mut cluster = Cluster::small();
    (cluster.nodes).extend((0..2).map(|_| start_node(subject())));
    cluster.run("add-node @3 @0").succeeds();
    let line = "add-node @4 @0 --cluster-slave --cluster-master-id #3";
    cluster.run(line).succeeds();
    cluster.run("del-node @0 #3").succeeds();
    assert!(own_line(&cluster.nodes[4]).contains(&cluster.expand("slave #0")));
}

#[test]
fn a_primary_with_keys_but_no_slots_is_not_removed() {
    let mut cluster = Cluster::small();
    cluster.nodes.push(start_node(subject()));
    cluster.run("add-node @3 @0").succeeds();
    cluster.put_stray(3, 2, "foo", "unique");
    cluster.run("del-node @0 #3").fails().says("is not empty!");
    assert!(knows(&cluster.nodes[0], &cluster.nodes[3]));
}

#[test]
fn waiting_ends_when_the_new_node_is_gone() {
    let mut cluster = Cluster::small();
    cluster.nodes.push(start_node(subject()));
    // The new node cannot join: the node that it is to meet accepts no peers.
    cluster.on(0, "CONFIG SET cluster-allowed-peers 127.0.0.2");
    let line = cluster.expand("--cluster add-node @3 @0 --cluster-slave");
    let mut program = tool();
    program.args(line.split(' ')).stdout(Stdio::piped());
    let mut child = program.spawn().unwrap();
    let mut out = BufReader::new(child.stdout.take().unwrap());
    assert!((out.by_ref().lines()).any(|line| line.unwrap().starts_with("Waiting")));
    cluster.nodes[3].kill();
    let rest = std::io::read_to_string(out).unwrap();
    assert_eq!(child.wait().unwrap().code(), Some(1));
    assert!(rest.contains(&cluster.expand("[ERR] Node @3: ")), "{rest}");
}
