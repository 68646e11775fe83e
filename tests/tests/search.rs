//! Search indexes on several servers: in a cluster, and in a snapshot that Redis loads.

use reprise_tests::cluster::Cluster;
use reprise_tests::server::{Launch, subject_is_oracle};
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Server, oracle, subject};
use std::{fs, thread};

const CREATE: &str = "FT.CREATE i PREFIX 1 d SCHEMA n NUMERIC g TAG v VECTOR HNSW 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2";

fn node() -> Launch {
    (subject().set("cluster-forward", "yes"))
        .set("cluster-require-full-coverage", "no")
        .set("cluster-forward-timeout", "5000")
        .set("repl-diskless-sync-delay", "0")
}

/// `None` if there is no redis-cli, or the server under test is a Redis.
fn cluster(count: usize, replicas: usize) -> Option<Cluster> {
    let nodes = (0..count).map(|_| node()).collect();
    (oracle().is_some() && !subject_is_oracle()).then(|| Cluster::create(nodes, replicas))
}

fn fill(server: &Server) {
    let mut conn = server.conn();
    for n in 0..100 {
        conn.ok(&format!("HSET d{n} n {n} g g{} v {n:02}", n % 3));
    }
}

fn indexes(server: &Server) -> Vec<String> {
    (server.run("FT._LIST").items().iter().map(|it| it.text())).collect()
}

fn documents(server: &Server, index: &str) -> Option<i64> {
    let info = server.ok(&format!("FT.INFO {index}")).items();
    info[info
        .iter()
        .position(|it| *it == reprise_tests::Value::simple("num_docs"))?
        + 1]
    .int()
}

#[test]
fn a_node_that_knows_only_some_slots_gives_no_partial_result() {
    if subject_is_oracle() {
        return;
    }
    // The owner would answer for its slots.
    let [owner, new] = [node(), subject()].map(|it| it.set("cluster-enabled", "yes").start());
    owner.ok("CLUSTER ADDSLOTSRANGE 0 99");
    new.ok(&format!("CLUSTER MEET 127.0.0.1 {}", owner.port()));
    until(SOON, "it has heard of these slots", || {
        (new.ok("CLUSTER INFO").text()).contains("cluster_slots_assigned:100\r")
    });
    new.ok("CONFIG SET cluster-forward yes");
    for query in [
        "TS.QUERYINDEX a=b",
        "FT.SEARCH i *",
        "KEYS *",
        "DBSIZE",
        "FLUSHALL",
    ] {
        assert_eq!(new.run(query).text(), "CLUSTERDOWN The cluster is down");
    }
    owner.ok("CLUSTER ADDSLOTSRANGE 100 16383");
    until(SOON, "it answers", || {
        !new.run("TS.QUERYINDEX a=b").is_error()
    });
}

#[test]
fn every_node_answers_for_all_shards() {
    let Some(cluster) = cluster(6, 1) else {
        return;
    };
    let (single, nodes) = (subject().start(), &cluster.nodes);
    for (server, other) in [(&single, &single), (&nodes[1], &nodes[2])] {
        fill(server);
        server.ok(CREATE);
        other.ok("FT.ALIASADD a i");
    }
    for node in nodes {
        for line in [
            "FT.SEARCH a @g:{g1} SORTBY n DESC LIMIT 3 5",
            "FT.SEARCH i * LIMIT 0 0",
            "FT.SEARCH none *",
        ] {
            assert_eq!(node.run(line), single.run(line), "{line}");
        }
        assert_eq!(documents(node, "a"), Some(100));
    }
    until(SOON, "the replicas have the index", || {
        nodes.iter().all(|node| indexes(node) == ["i"])
    });
    nodes[2].ok("FT.DROPINDEX a DD");
    assert_eq!(nodes[0].run("DBSIZE").int(), Some(0));
    assert!(nodes[..3].iter().all(|node| indexes(node).is_empty()));

    nodes[1].ok(CREATE);
    nodes[1].ok("FLUSHALL");
    nodes[2].ok(CREATE);
    assert_eq!(documents(&nodes[0], "i"), Some(0));
}

#[test]
fn of_clients_that_create_one_index_at_different_nodes_one_succeeds() {
    let Some(cluster) = cluster(3, 0) else {
        return;
    };
    for round in 0..10 {
        let line = &format!("FT.CREATE i{round} SCHEMA t TEXT");
        let conns = Vec::from_iter(cluster.nodes.iter().map(Server::conn));
        let mut replies: Vec<String> = thread::scope(|scope| {
            let create = |mut conn: reprise_tests::Conn| scope.spawn(move || conn.run(line).text());
            let clients = Vec::from_iter(conns.into_iter().map(create));
            clients.into_iter().map(|it| it.join().unwrap()).collect()
        });
        replies.sort();
        assert_eq!(
            replies,
            [
                "OK",
                "SEARCH_INDEX_EXISTS Index already exists",
                "SEARCH_INDEX_EXISTS Index already exists"
            ]
        );
        assert!(
            cluster
                .nodes
                .iter()
                .all(|it| indexes(it).len() == round + 1)
        );
    }
}

#[test]
fn definitions_reach_nodes_that_were_down_or_are_new() {
    let Some(mut cluster) = cluster(3, 0) else {
        return;
    };
    cluster.nodes[1].ok("FT.CREATE old SCHEMA t TEXT");
    cluster.nodes[0].ok("SAVE");
    cluster.nodes[0].kill();
    cluster.nodes[1].ok(CREATE);
    cluster.nodes[2].ok("FT.DROPINDEX old");
    cluster.nodes[0].restart();
    cluster.settle(3);
    fill(&cluster.nodes[0]);
    // If the definition comes after the keys, they are indexed in the background.
    until(SOON, "all are found", || {
        documents(&cluster.nodes[0], "i") == Some(100)
    });
    assert!(cluster.nodes.iter().all(|node| indexes(node) == ["i"]));

    // The new node has a longer history of its own.
    let new = node().set("cluster-enabled", "yes").start();
    new.ok("CLUSTER ADDSLOTSRANGE 0 16383");
    (0..9).for_each(|n| drop(new.ok(&format!("FT.CREATE own{n} SCHEMA t TEXT"))));
    new.ok("CLUSTER DELSLOTSRANGE 0 16383");
    new.ok(&format!(
        "CLUSTER MEET 127.0.0.1 {}",
        cluster.nodes[2].port()
    ));
    cluster.nodes.push(new);
    cluster.settle(4);
    until(SOON, "all have the cluster's index", || {
        cluster.nodes.iter().all(|node| indexes(node) == ["i"])
    });
    let (source, id) = (
        &cluster.nodes[1],
        cluster.nodes[3].run("CLUSTER MYID").text(),
    );
    source.ok(&format!(
        "CLUSTER MIGRATESLOTS SLOTSRANGE 6000 10000 NODE {id}"
    ));
    until(SOON, "the slots have moved", || {
        assert_eq!(documents(source, "i"), Some(100));
        !source.run("CLUSTER INFO").text().contains("active_tasks")
    });
    assert_eq!(
        cluster.nodes[3].ok("FT.SEARCH i * LIMIT 0 0").items()[0].int(),
        Some(100)
    );
}

#[test]
fn a_temporary_index_expires_on_all_shards() {
    let Some(cluster) = cluster(3, 0) else {
        return;
    };
    fill(&cluster.nodes[0]);
    cluster.nodes[1].ok("FT.CREATE i TEMPORARY 1 SCHEMA n NUMERIC");
    until(SOON * 2, "it is gone", || {
        cluster.nodes.iter().all(|node| indexes(node).is_empty())
    });
    assert_eq!(cluster.nodes[0].run("DBSIZE").int(), Some(0));
}

#[test]
fn redis_loads_the_keys_of_a_snapshot_with_indexes() {
    let Some(redis) = oracle().filter(|_| !subject_is_oracle()) else {
        return;
    };
    let ours = subject().start();
    ours.ok(CREATE);
    fill(&ours);
    ours.ok("SAVE");
    let redis = redis.start_with(|dir| {
        fs::copy(ours.path("dump.rdb"), dir.join("dump.rdb")).unwrap();
    });
    assert_eq!(redis.run("DEBUG DIGEST"), ours.run("DEBUG DIGEST"));
    assert_eq!(redis.run("DBSIZE").int(), Some(100));
}

#[test]
fn a_masteruser_that_may_not_read_all_keys_gives_an_error_and_no_part_of_the_hits() {
    let Some(cluster) = cluster(3, 0) else {
        return;
    };
    let nodes = &cluster.nodes;
    for node in nodes {
        node.ok("ACL SETUSER peer on >secret ~* &* +@all");
        node.ok("ACL SETUSER few on >secret ~d1* +@all");
        node.ok("CONFIG SET masteruser peer masterauth secret cluster-forward-timeout 1000");
    }
    fill(&nodes[0]);
    nodes[0].ok(CREATE);
    let count = "FT.SEARCH i * LIMIT 0 0";
    assert_eq!(nodes[0].ok(count).items()[0].int(), Some(100));
    let mut few = nodes[0].conn();
    few.ok("AUTH few secret");
    for node in nodes {
        let mut few = node.conn();
        few.ok("AUTH few secret");
        for line in [
            count,
            "FT.DROPINDEX i DD",
            "FT.ALTER i SCHEMA ADD t TEXT",
            "FT.CREATE all TEMPORARY 1 SCHEMA n NUMERIC",
        ] {
            assert!(few.run(line).text().starts_with("NOPERM "), "{line}");
        }
    }
    few.ok("FT.CREATE own PREFIX 1 d1 SCHEMA n NUMERIC");
    let own = few.ok("FT.SEARCH own * LIMIT 0 0");
    assert_eq!(own.items()[0].int(), Some(11));
    assert_eq!(few.ok("FT._LIST").items().len(), 1);

    nodes[1].ok("ACL SETUSER peer resetkeys");
    let reply = format!("{:?}", nodes[0].run(count));
    assert!(reply.contains("masteruser needs all rights"), "{reply}");
    nodes[1].ok("ACL SETUSER peer ~*");
    assert_eq!(nodes[0].ok(count).items()[0].int(), Some(100));
}
