//! `group-shards`: a cluster of six survives any one failure, and loses nothing.

use super::info;
use reprise_tests::cluster::Cluster;
use reprise_tests::server::{Launch, subject_is_oracle};
use reprise_tests::wait::{SOON, eventually, until};
use reprise_tests::{Server, Value, oracle, subject};
use std::fs;

const KEYS: usize = 60;

fn member() -> Launch {
    // A machine that runs other tests may stall a server for longer than the default.
    (subject()
        .set("group-shards", "yes")
        .set("appendonly", "yes"))
    .set("group-timeout", "1500")
}

/// `None` if there is no redis-cli, or the server under test is a Redis.
fn cluster(nodes: impl IntoIterator<Item = Launch>, replicas: usize) -> Option<Cluster> {
    (oracle().is_some() && !subject_is_oracle())
        .then(|| Cluster::create(nodes.into_iter().collect(), replicas))
}

fn six() -> Option<Cluster> {
    let cluster = cluster([(); 6].map(|()| member()), 1)?;
    is_in_step(&cluster);
    Some(cluster)
}

#[track_caller]
fn is_in_step(cluster: &Cluster) {
    until(SOON * 3, "each shard can spare a node", || {
        (cluster.running()).all(|node| info(node, "group_spare_members") == "1")
    });
}

fn id(node: &Server) -> String {
    node.run("CLUSTER MYID").text()
}

/// Whether a node is a primary by its own line of `CLUSTER NODES`.
fn is_primary(node: &Server) -> bool {
    node.run("CLUSTER NODES").text().contains("myself,master")
}

/// The index of the other node of a shard.
fn partner(cluster: &Cluster, index: usize) -> usize {
    let shard = |index: usize| cluster.nodes[index].run("CLUSTER MYSHARDID");
    (0..6)
        .find(|other| *other != index && shard(*other) == shard(index))
        .unwrap()
}

/// Sends a command until a primary has answered it.
#[track_caller]
fn served(cluster: &Cluster, args: &[&str]) -> Value {
    eventually(SOON * 3, "a primary answers", || {
        let reply = cluster.client().cmd(args);
        (!reply.is_error() && reply != Value::Closed).then_some(reply)
    })
}

#[track_caller]
fn write(cluster: &Cluster, value: &str) {
    (0..KEYS).for_each(|n| drop(served(cluster, &["SET", &format!("k{n}"), value])));
}

#[track_caller]
fn has(cluster: &Cluster, value: &str) {
    for n in 0..KEYS {
        assert_eq!(
            served(cluster, &["GET", &format!("k{n}")]),
            Value::bulk(value)
        );
    }
}

#[test]
fn a_shard_of_two_goes_on_without_either_node() {
    let Some(mut cluster) = six() else { return };
    let replica = partner(&cluster, 0);
    write(&cluster, "first");
    // The replica, the primary, and then its successor.
    for (round, victim) in [replica, 0, replica].into_iter().enumerate() {
        write(&cluster, "before");
        cluster.nodes[victim].kill();
        has(&cluster, "before");
        write(&cluster, &round.to_string());
        cluster.nodes[victim].restart();
        is_in_step(&cluster);
        has(&cluster, &round.to_string());
    }
}

#[test]
fn a_node_that_is_out_of_step_waits_for_its_partner_or_for_an_operator() {
    let Some(mut cluster) = six() else { return };
    let replica = partner(&cluster, 0);
    write(&cluster, "on both");
    cluster.nodes[replica].kill();
    write(&cluster, "on one");
    cluster.nodes[0].kill();
    cluster.nodes[replica].restart();
    let late = &cluster.nodes[replica];
    until(SOON * 3, "it knows that it is behind", || {
        late.run("GROUP STATUS").items()[5]
            .text()
            .contains("GROUP RECOVER")
    });
    late.ok("CLUSTER FAILOVER TAKEOVER");
    until(SOON * 3, "the order is given up", || {
        late.log().contains("Manual failover timed out")
    });
    assert!(!is_primary(late));

    late.ok("GROUP RECOVER FORCE");
    assert_eq!(served(&cluster, &["GET", "k2"]), Value::bulk("on both"));
    cluster.nodes[0].restart();
    is_in_step(&cluster);
    assert_eq!(served(&cluster, &["GET", "k2"]), Value::bulk("on both"));
}

#[test]
fn a_primary_that_returns_empty_replaces_no_data() {
    let Some(mut cluster) = six() else { return };
    write(&cluster, "kept");
    let primary = &mut cluster.nodes[0];
    primary.kill();
    fs::remove_dir_all(primary.path("appendonlydir")).unwrap();
    fs::remove_file(primary.path("nodes.conf.group")).unwrap();
    primary.restart();
    has(&cluster, "kept");
    is_in_step(&cluster);
    assert!(!is_primary(&cluster.nodes[0]));
}

#[test]
fn orders_and_sigterm_hand_the_slots_over() {
    let Some(mut cluster) = six() else { return };
    let replica = partner(&cluster, 0);
    write(&cluster, "kept");
    cluster.nodes[replica].ok("CLUSTER FAILOVER");
    until(SOON, "the roles have changed", || {
        is_primary(&cluster.nodes[replica]) && !is_primary(&cluster.nodes[0])
    });
    is_in_step(&cluster);
    cluster.nodes[replica].terminate();
    assert!(is_primary(&cluster.nodes[0]));
    has(&cluster, "kept");
    let refused = cluster.nodes[0].run("GROUP ADD 127.0.0.1:1").text();
    assert!(
        refused.contains("CLUSTER REPLICATE") || refused.starts_with("TRYAGAIN"),
        "{refused}"
    );
}

#[test]
fn a_replica_goes_to_another_shard_and_leaves_the_cluster() {
    let Some(cluster) = six() else { return };
    let (moved, target) = (&cluster.nodes[partner(&cluster, 0)], &cluster.nodes[1]);
    write(&cluster, "kept");
    moved.ok(&format!("CLUSTER REPLICATE {}", id(target)));
    until(SOON * 3, "it is a member there", || {
        info(target, "group_members").contains(&info(moved, "group_myid"))
            && moved.run("DBSIZE") == target.run("DBSIZE")
    });
    write(&cluster, "later");
    let report = cluster.cli(&format!("del-node HERE {}", id(moved)));
    assert!(!report.contains("[ERR]"), "{report}");
    until(SOON * 3, "it is empty, and on its own", || {
        moved.run("DBSIZE") == Value::Int(0) && info(moved, "group_state") == "leader"
    });
    has(&cluster, "later");
    write(&cluster, "last");
}

#[test]
fn a_running_cluster_gets_the_directive_node_by_node() {
    let plain = || {
        subject()
            .set("appendonly", "yes")
            .set("group-timeout", "1500")
    };
    let Some(mut cluster) = cluster([(); 6].map(|()| plain()), 1) else {
        return;
    };
    for (index, node) in [4, 0, 1, 3, 2, 5].map(|index| (index, &cluster.nodes[index])) {
        node.ok("CONFIG SET group-shards yes");
        write(&cluster, &index.to_string());
    }
    is_in_step(&cluster);
    write(&cluster, "kept");
    cluster.nodes[1].kill();
    has(&cluster, "kept");
}

#[test]
fn members_replace_the_primaries_of_a_redis_cluster() {
    let Some(primaries) = [(); 3]
        .map(|()| oracle())
        .into_iter()
        .collect::<Option<Vec<_>>>()
    else {
        return;
    };
    let Some(cluster) = cluster(primaries.into_iter().chain([(); 3].map(|()| member())), 1) else {
        return;
    };
    write(&cluster, "from Redis");
    for node in &cluster.nodes[3..] {
        node.ok("CLUSTER FAILOVER");
        until(SOON, "it leads its shard", || {
            let fields = node.run("INFO replication").text();
            is_primary(node) && fields.contains("group_state:leader")
        });
    }
    has(&cluster, "from Redis");
    write(&cluster, "to Redis");
    cluster.settle(6);
}
