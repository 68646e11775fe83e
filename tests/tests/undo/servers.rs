//! Undo with replicas, in a group and in a cluster.

use super::{Tool, moment, named, recorded, run, undo, values};
use crate::group::{address, group_of, is_whole, leader};
use reprise_tests::cluster::Cluster;
use reprise_tests::server::{replay, subject_is_oracle};
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Server, Value};

/// Waits until a replica has all that its primary has, and a recording of it.
fn catches_up(replica: &Server, primary: &Server) {
    until(SOON * 3, "the replica has the data", || {
        replica.conn().info("replication", "master_link_status") == "up"
            && replica.run("DEBUG DIGEST") == primary.run("DEBUG DIGEST")
    });
    replica.ok("HISTORY INFO");
}

#[test]
fn a_group_undoes_what_was_done_under_a_former_leader() {
    let Some(mut servers) = group_of(recorded) else {
        return;
    };
    let first = leader(&servers);
    let (mut conn, mut job) = (servers[first].conn(), named(&servers[first], "nightly"));
    run(
        &mut conn,
        "MSET a 1 b 2 c 3 d 4; SELECT 1; MSET x 1 y 2; FLUSHDB; SET y new; SELECT 0",
    );
    run(&mut job, "INCR a; MULTI; SET b 0; SET c 0; EXEC");
    run(&mut conn, "SET c shop; SET d shop; WAIT 2 0");
    servers[first].kill();
    let second = leader(&servers);
    let follower = 3 - first - second;
    named(&servers[second], "nightly").ok("INCR a");

    undo(
        &servers[follower],
        "--command flushdb",
        "Restored: 1. Deleted: 0. Left alone: 1",
    );
    undo(
        &servers[follower],
        "--client nightly --since 10m",
        "Restored: 2. Deleted: 0. Left alone: 1",
    );
    let mut conn = servers[follower].conn();
    assert_eq!(values(&mut conn, "a b c d"), "1 2 shop shop");
    conn.ok("SELECT 1");
    assert_eq!(values(&mut conn, "x y"), "1 new");

    servers[first].restart();
    is_whole(&servers);
    let last = leader(&servers);
    servers[last].ok("GROUP HANDOVER");
    is_whole(&servers);
    undo(&servers[last], "--command undo", "Restored: 2");
    assert_eq!(
        values(&mut servers[last].conn(), "a b c d"),
        "3 0 shop shop"
    );
}

#[test]
fn a_primary_that_has_not_seen_the_mistake_is_helped_by_its_replica() {
    if subject_is_oracle() {
        return;
    }
    let [old, new] = [(); 2].map(|()| recorded().set("repl-diskless-sync-delay", "0").start());
    run(&mut old.conn(), "MSET a 1 b 2 c 3; FLUSHALL; SET other 1");
    new.ok(&format!("REPLICAOF 127.0.0.1 {}", old.port()));
    catches_up(&new, &old);
    run(&mut new.conn(), "REPLICAOF NO ONE; SET b new");
    Tool::start(&new, "--command flushall").ends_with(1, "No recorded change");
    undo(
        &new,
        &format!("--command flushall --key b --ask {}", address(&old)),
        "Left alone: 1",
    );

    old.ok(&format!("REPLICAOF 127.0.0.1 {}", new.port()));
    catches_up(&old, &new);
    let tool = Tool::asking(&new, "--command flushall");
    run(&mut new.conn(), "SET c new; DEL c");
    tool.answer("y").ends_with(0, "Restored: 1");
    assert_eq!(values(&mut new.conn(), "a b c other"), "1 new - 1");
    catches_up(&old, &new);
}

#[test]
fn the_clients_of_a_primary_that_did_not_record_are_said_to_be_unknown() {
    if subject_is_oracle() {
        return;
    }
    let [old, new] = [(); 2].map(|()| recorded().set("repl-diskless-sync-delay", "0").start());
    new.ok(&format!("REPLICAOF 127.0.0.1 {}", old.port()));
    catches_up(&new, &old);
    let mut job = named(&old, "nightly");
    run(&mut job, "SET a 1");
    old.ok("CONFIG SET record no");
    run(&mut old.conn(), "SET b 1; SET c 1");
    catches_up(&new, &old);
    new.ok("REPLICAOF NO ONE");
    Tool::start(&new, "--client nightly --since 10m --yes").ends_with(0, "are not known: 2.");
    assert_eq!(values(&mut new.conn(), "a b c"), "- 1 1");
    let (_, history) = replay(new.dir(), &["recording", "--key", "b"], "");
    let author = format!("the primary 127.0.0.1:{}", old.port());
    assert!(history.contains(&author), "{history}");
}

pub(crate) fn cluster() -> Option<Cluster> {
    (!subject_is_oracle()).then(|| Cluster::create(vec![recorded(), recorded(), recorded()], 0))
}

fn set_all(cluster: &Cluster, value: &str) {
    let mut client = cluster.client();
    (0..60).for_each(|n| {
        assert!(
            !client
                .cmd(&["HSET", &format!("k{n}"), "t", value])
                .is_error()
        )
    });
}

/// How many keys have this value.
fn count(cluster: &Cluster, value: &str) -> usize {
    let mut client = cluster.client();
    (0..60)
        .filter(|n| client.cmd(&["HGET", &format!("k{n}"), "t"]) == Value::bulk(value))
        .count()
}

#[test]
fn a_cluster_undoes_the_last_change_on_all_shards_that_it_has_reached() {
    let Some(cluster) = cluster() else { return };
    let nodes = &cluster.nodes;
    nodes[1].ok("FT.CREATE i SCHEMA t TEXT");
    set_all(&cluster, "good");
    let finds_all = || {
        until(SOON, "all are found", || {
            nodes[2].run("FT.SEARCH i good LIMIT 0 0").items() == [Value::Int(60)]
        })
    };
    nodes.iter().for_each(|node| drop(node.ok("FLUSHALL")));
    undo(&nodes[1], "--command flushall", "on 3 of 3 shards");
    finds_all();

    nodes[1].ok("FT.DROPINDEX i DD");
    undo(&nodes[2], "--command ft.dropindex", "Left alone: 0");
    finds_all();
    undo(&nodes[2], "--command undo", "Deleted: 61");
    undo(&nodes[2], "--command undo", "Restored: 61");
    finds_all();

    // These keys are on different shards.
    let mut client = cluster.client();
    ["k0", "k1"]
        .iter()
        .for_each(|key| assert_eq!(client.cmd(&["DEL", key]), Value::Int(1)));
    undo(&nodes[0], "--command del", "on 1 of 3 shards");
    assert_eq!(client.cmd(&["EXISTS", "k0"]), Value::Int(0));
    assert_eq!(count(&cluster, "good"), 59);
}

#[test]
fn a_cluster_tells_apart_the_clients_whose_writes_a_node_forwards() {
    let Some(cluster) = cluster() else { return };
    let nodes = &cluster.nodes;
    let mut clients = ["by-name", "by-id", "shop"].map(|name| named(&nodes[0], name));
    for client in &mut clients {
        client.ok("CLIENT FORWARD ON");
    }
    for n in 0..60 {
        clients[n % 3].ok(&format!("HSET k{n} t {}", n % 3));
    }
    let id = clients[1].ok("CLIENT ID").int().unwrap();
    for (who, left) in [
        ("by-name".into(), [0, 20, 20]),
        (id.to_string(), [0, 0, 20]),
    ] {
        undo(
            &nodes[1],
            &format!("--client {who} --since 10m"),
            "Deleted: 20",
        );
        assert_eq!(["0", "1", "2"].map(|value| count(&cluster, value)), left);
    }
}

#[test]
fn keys_are_restored_where_their_slots_have_moved() {
    let Some(cluster) = cluster() else { return };
    let nodes = &cluster.nodes;
    set_all(&cluster, "good");
    let then = moment(&mut nodes[0].conn());
    set_all(&cluster, "bad");
    let target = nodes[2].ok("CLUSTER MYID").text();
    let keys = |node: &Server| node.ok("DBSIZE").int().unwrap();
    let before = keys(&nodes[2]);
    nodes[0].ok(&format!(
        "CLUSTER MIGRATESLOTS SLOTSRANGE 0 4000 NODE {target}"
    ));
    until(SOON * 3, "all know that the slots have moved", || {
        let knows = |node: &Server| {
            node.ok("CLUSTER NODES")
                .text()
                .lines()
                .any(|it| it.starts_with(&target) && it.contains(" 0-4000"))
        };
        nodes.iter().all(knows)
            && keys(&nodes[2]) > before
            && nodes.iter().map(keys).sum::<i64>() == 60
    });
    set_all(&cluster, "worse");
    undo(
        &nodes[1],
        &format!("--key k* --to {then}"),
        "Deleted: 0. Left alone: 0",
    );
    assert_eq!(count(&cluster, "good"), 60);
}
