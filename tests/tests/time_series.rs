//! Time series in a cluster: queries at any node, and rules while their slot moves.

use reprise_tests::cluster::Cluster;
use reprise_tests::server::subject_is_oracle;
use reprise_tests::wait::{SOON, until};
use reprise_tests::{oracle, subject};

/// `None` if there is no redis-cli, or the server under test is a Redis.
fn cluster(count: usize, replicas: usize) -> Option<Cluster> {
    let node =
        || (subject().set("cluster-forward-timeout", "2000")).set("repl-diskless-sync-delay", "0");
    let nodes = (0..count).map(|_| node()).collect();
    (oracle().is_some() && !subject_is_oracle()).then(|| Cluster::create(nodes, replicas))
}

#[test]
fn every_node_answers_a_query_as_a_single_server_would() {
    let Some(mut cluster) = cluster(6, 1) else {
        return;
    };
    let (single, mut client) = (subject().start(), cluster.client());
    let mut reference = single.conn();
    for n in 0..300 {
        let line = format!(
            "TS.ADD s{} {} {}.{} LABELS all 1 part {}",
            n % 40,
            n / 70 * 10 + n / 40,
            n * n % 97,
            n % 10 + 1,
            n % 4
        );
        assert_eq!(
            client.cmd(&Vec::from_iter(line.split(' '))),
            reference.run(&line)
        );
    }
    let user = "ACL SETUSER some on nopass +@all ~s1*";
    reference.ok(user);
    cluster.nodes.iter().for_each(|node| drop(node.ok(user)));
    for (at, node) in cluster.nodes.iter().enumerate() {
        let (mut ours, mut reference) = (node.conn(), single.conn());
        for conn in [&mut ours, &mut reference] {
            conn.ok(&format!("HELLO {}", 2 + at % 2));
        }
        let lines = [
            "TS.QUERYINDEX all=1 part!=2",
            "TS.MGET WITHLABELS FILTER part=(0,3)",
            "TS.MREVRANGE - + COUNT 3 AGGREGATION min,max 7 FILTER all=1",
            "TS.MRANGE - + WITHLABELS COUNT 4 FILTER all=1 GROUPBY part REDUCE std.s",
            "TS.MREVRANGE - + AGGREGATION first 20 FILTER all=1 GROUPBY all REDUCE avg",
            "TS.MGET FILTER part=9",
            "AUTH some any",
            "TS.QUERYINDEX all=1",
            "TS.MGET FILTER all=1",
        ];
        // In one pipeline: the replies keep their order.
        (lines.iter()).for_each(|line| ours.send(&Vec::from_iter(line.split(' '))));
        for line in lines {
            assert_eq!(ours.reply(), reference.run(line), "{line} on node {at}");
        }
    }
    cluster.nodes[1..].iter_mut().for_each(|node| node.kill());
    let reply = cluster.nodes[0].run("TS.QUERYINDEX all=1");
    assert!(reply.text().starts_with("CLUSTERDOWN"), "{reply:?}");
}

#[test]
fn rules_lose_no_bucket_while_their_slot_moves() {
    const PAIRS: usize = 60;
    let Some(cluster) = cluster(3, 0) else {
        return;
    };
    let (source, target) = (&cluster.nodes[0], &cluster.nodes[1]);
    let mut conn = source.conn();
    conn.ok("CLIENT FORWARD ON");
    // With these between them, the two keys of a rule are sent at different times.
    let filling = "x".repeat(20_000);
    (0..600).for_each(|n| drop(conn.cmd(&["SET", &format!("{{b}}{n}"), &filling])));
    for n in 0..PAIRS {
        conn.ok(&format!("TS.CREATE {{b}}raw{n} LABELS kind raw"));
        conn.ok(&format!("TS.CREATE {{b}}sum{n} LABELS kind sum"));
        conn.ok(&format!(
            "TS.CREATERULE {{b}}raw{n} {{b}}sum{n} AGGREGATION sum 1"
        ));
    }
    let (slot, id) = (
        source.run("CLUSTER KEYSLOT b").text(),
        target.run("CLUSTER MYID").text(),
    );
    source.ok(&format!(
        "CLUSTER MIGRATESLOTS SLOTSRANGE {slot} {slot} NODE {id}"
    ));
    let mut rounds = 0;
    let mut write = || {
        (0..PAIRS).for_each(|n| {
            conn.send(&["TS.ADD", &format!("{{b}}raw{n}"), &rounds.to_string(), "1"])
        });
        (0..PAIRS).for_each(|_| assert_eq!(conn.reply().text(), rounds.to_string()));
        assert_eq!(conn.ok("TS.QUERYINDEX kind=sum").items().len(), PAIRS);
        rounds += 1;
    };
    until(SOON, "the slot has moved", || {
        write();
        !source.run("CLUSTER INFO").text().contains("active_tasks")
    });
    write();
    let counts = target.ok(
        "TS.MRANGE - + LATEST AGGREGATION count 1000000 FILTER kind=sum GROUPBY kind REDUCE min",
    );
    assert_eq!(
        counts.items()[0].items()[2].items()[0].items()[1].text(),
        rounds.to_string()
    );
}
