//! `check`, `info`, `call` and `set-timeout`, beside the real redis-cli.

use crate::harness::{Cluster, KEYS, Run, redis_cli, tool};
use reprise_tests::subject;
use std::fs;
use std::process::Stdio;

/// Runs both tools, which must do the same.
#[track_caller]
fn both(cluster: &Cluster, line: &str) -> Run {
    let ours = cluster.run(line);
    if let Some(real) = redis_cli() {
        assert_eq!(ours, Run::of(real, &cluster.expand(line), ""), "{line}");
    }
    ours
}

#[test]
fn reports_are_those_of_redis_cli() {
    let mut cluster = Cluster::start((0..6).map(|_| subject())).create(1);
    let total = format!("[OK] {KEYS} keys in 3 masters.");
    both(&cluster, "info @0").succeeds().says(&total);
    both(&cluster, "check @4").succeeds();
    both(&cluster, "fix @0").succeeds();
    let apart = format!("check 127.0.0.1 {}", cluster.nodes[1].port());
    both(&cluster, &apart).succeeds();
    for command in [
        "CLUSTER MYID",
        "CONFIG GET port",
        "NONSENSE",
        "DBSIZE --cluster-only-masters",
        "CLIENT GETNAME --cluster-only-replicas",
    ] {
        both(&cluster, &format!("call @0 {command}")).succeeds();
    }
    let valkeys = cluster.run("call @0 PING --cluster-only-primaries");
    assert_eq!(valkeys.out.matches("PONG").count(), 3);

    cluster.on(0, "CLUSTER SETSLOT 7 MIGRATING #1");
    cluster.on(1, "CLUSTER SETSLOT 7 IMPORTING #0");
    both(&cluster, "check @0").fails().says("are open: 7.");
    both(&cluster, "reshard @0").fails();
    both(&cluster, "rebalance @0").fails();

    cluster.nodes[2].kill();
    let report = both(&cluster, "check @0").fails();
    report.says("Not all 16384 slots").says("Could not connect");
    both(&cluster, "info @2").fails();
}

#[test]
fn the_timeout_is_set_and_saved_everywhere() {
    let cluster = Cluster::small();
    both(&cluster, "set-timeout @0 99").fails();
    let report = cluster.run("set-timeout @0 12345").succeeds();
    report.says("3 OK, 0 ERR.");
    for node in &cluster.nodes {
        let saved = fs::read_to_string(node.path("server.conf")).unwrap();
        assert!(saved.contains("cluster-node-timeout 12345"), "{saved}");
    }
    cluster.on(1, "ACL SETUSER default -config");
    both(&cluster, "set-timeout @0 9000").says("2 OK, 1 ERR.");
}

#[test]
fn a_closed_output_does_not_stop_the_work() {
    let cluster = Cluster::small();
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let line =
        "--cluster reshard @0 --cluster-from #0 --cluster-to #1 --cluster-slots 3 --cluster-yes";
    let mut program = tool();
    program.args(cluster.expand(line).split(' '));
    let status = program.stdin(Stdio::null()).stdout(writer).status();
    assert_eq!(status.unwrap().code(), Some(0));
    cluster.run("info @0").says("5465 slots");
}
