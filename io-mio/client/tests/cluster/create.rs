//! `create`.

use crate::harness::{Cluster, Run, address, own_line, redis_cli, run, slots, tool};
use reprise_tests::server::free_port;
use reprise_tests::subject;

#[test]
fn the_plan_is_that_of_redis_cli_and_needs_a_yes() {
    let cluster = Cluster::start((0..7).map(|_| subject()));
    let declined = cluster.answer("create @all", "no\n").succeeds();
    if let Some(real) = redis_cli() {
        let line = cluster.expand("create @all");
        assert_eq!(declined, Run::of(real, &line, "no\n"));
    }
    // The end of the input is no yes either.
    let plan = cluster.run("create @all --cluster-replicas 1").succeeds();
    assert_eq!(slots(&cluster.nodes[0]), "");
    if let Some(real) = redis_cli() {
        // redis-cli then exchanges replicas at random.
        let head = |run: &Run| run.out.split("M: ").next().unwrap().to_owned();
        let line = cluster.expand("create @all --cluster-replicas 1");
        assert_eq!(head(&plan), head(&Run::of(real, &line, "")));
    }

    let done = cluster.answer("create @all --cluster-replicas 1", "yes\n");
    done.succeeds().says("[OK] All 16384 slots covered.");
    assert_eq!(slots(&cluster.nodes[1]), "5461-10922");
    for (replica, primary) in [(4, "#0"), (5, "#1"), (6, "#2"), (3, "#0")] {
        let role = cluster.expand(&format!("slave {primary}"));
        assert!(own_line(&cluster.nodes[replica]).contains(&role));
    }
}

#[test]
fn names_and_other_bus_ports_work_and_replicas_avoid_their_primarys_host() {
    let launch = |_| subject().set("cluster-port", &(free_port() + 10_000).to_string());
    let mut cluster = Cluster::start((0..6).map(launch));
    let named = |n: usize| format!("localhost:{}", cluster.nodes[n].port());
    let (a, b, c) = (named(0), named(1), named(2));
    let line = cluster.expand(&format!("create {a} {b} {c} @3 @4 @5 --cluster-replicas 1"));
    let mut program = tool();
    program.env("REDISCLI_CLUSTER_YES", "1");
    let out = Run::of(program, &line, "").succeeds().out;
    let pairs: Vec<&str> = out.lines().filter(|l| l.starts_with("Adding")).collect();
    assert_eq!(pairs.len(), 3);
    for pair in pairs {
        assert_eq!(pair.matches("localhost").count(), 1, "{pair}");
    }
    cluster.fill();
    cluster.assert_sound();
}

#[test]
fn unfit_nodes_are_refused_before_anything_changes() {
    let cluster = Cluster::start((0..3).map(|_| subject()));
    let single = subject().start();
    let refused = |nodes: &str, text: &str| {
        let line = format!("create {nodes} --cluster-yes");
        cluster.run(&line).fails().says(text);
        assert_eq!(slots(&cluster.nodes[0]), "");
    };
    refused("@0 @1", "At least 3 nodes are required.");
    refused(
        "@all --cluster-replicas 1",
        "At least 6 nodes are required.",
    );
    refused("@0 @1 @0", "are the same node");
    refused("@0 @1 nonsense", "Invalid address format: nonsense");
    let not_a_node = format!("@0 @1 {}", address(&single));
    refused(&not_a_node, "is not configured as a cluster node.");
    cluster.on(2, "CLUSTER ADDSLOTSRANGE 0 16383");
    refused("@all", "has other slots already");
    cluster.on(2, "SET key value");
    refused("@all", "is not empty");
}

#[test]
fn wrong_command_lines_fail_as_in_redis_cli() {
    for line in ["nonsense", "check", "info nowhere", "del-node a:1"] {
        let ours = run(line).fails();
        if let Some(real) = redis_cli() {
            assert_eq!(ours, Run::of(real, line, ""));
        }
    }
    run("help").fails().says("--cluster-use-empty-masters");
}

#[test]
fn nodes_that_forward_are_asked_for_their_own_keys() {
    let cluster = Cluster::start((0..3).map(|_| subject()));
    for node in 0..3 {
        cluster.on(node, "CONFIG SET cluster-forward yes");
    }
    cluster.run("create @all --cluster-yes").succeeds();
    cluster.on(0, "SET key value");
    let info = cluster.run("info @0").succeeds();
    info.says("[OK] 1 keys in 3 masters.");
}
