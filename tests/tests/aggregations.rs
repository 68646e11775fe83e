//! Aggregations, hybrid queries and spelling in a cluster.

use reprise_tests::cluster::Cluster;
use reprise_tests::server::subject_is_oracle;
use reprise_tests::{Value, oracle, subject};

const DEFINITIONS: [&str; 4] = [
    "FT.CREATE i PREFIX 1 d SCORE_FIELD s SCHEMA t TEXT g TAG n NUMERIC v VECTOR FLAT 6 TYPE UINT8 DIM 2 DISTANCE_METRIC L2",
    "FT.SYNUPDATE i group word1 alias",
    "FT.DICTADD slang wordy gone",
    "FT.DICTDEL slang gone",
];

/// Queries whose scores need no statistics, which each shard has for itself.
const QUERIES: [&str; 11] = [
    "FT.AGGREGATE i * LIMIT 0 0",
    "FT.AGGREGATE i alias LOAD * APPLY @n%7 AS rest FILTER @rest>1 SORTBY 2 @rest DESC LIMIT 3 9",
    "FT.AGGREGATE i * GROUPBY 1 @g REDUCE SUM 1 @n REDUCE QUANTILE 2 @n 0.9 REDUCE TOLIST 1 @t \
     REDUCE FIRST_VALUE 3 @__key BY @t REDUCE COLLECT 9 FIELDS 1 @n SORTBY 1 @t LIMIT 1 2",
    "FT.AGGREGATE i @g:{g1}=>[KNN\t7\t@v\t$v] LOAD 1 @__key PARAMS 2 v 50 DIALECT 2",
    "FT.AGGREGATE i *=>[KNN\t9\t@v\t$v] GROUPBY 1 @g REDUCE COUNT 0 PARAMS 2 v 33 DIALECT 2",
    "FT.AGGREGATE i * SCORER BM25STD.NORM GROUPBY 0 REDUCE MAX 1 @__score",
    "FT.HYBRID i SEARCH word2 SCORER DOCSCORE VSIM @v 50 KNN 2 K 8 LIMIT 0 100",
    "FT.HYBRID i SEARCH word2 SCORER DOCSCORE YIELD_SCORE_AS text VSIM @v 50 RANGE 2 RADIUS 9 FILTER @g:{g0} \
     COMBINE LINEAR 6 ALPHA 1 BETA 2 WINDOW 5 LOAD 2 @n @__score",
    "FT.SPELLCHECK i word|word3|rare TERMS INCLUDE slang",
    "FT.SYNDUMP i",
    "FT.DICTDUMP slang",
];

/// Without the time that a hybrid query took.
fn timeless(reply: Value) -> Vec<Value> {
    assert!(!reply.is_error(), "{reply:?}");
    let is_time = |item: &Value| item.text() == "execution_time";
    (reply.items().into_iter())
        .take_while(|item| !is_time(item))
        .collect()
}

#[test]
fn every_node_aggregates_as_a_single_server_would() {
    if oracle().is_none() || subject_is_oracle() {
        return;
    }
    let node = || subject().set("cluster-forward", "yes");
    let cluster = Cluster::create((0..3).map(|_| node()).collect(), 0);
    let single = subject().start();
    for server in [&single, &cluster.nodes[1]] {
        let mut conn = server.conn();
        DEFINITIONS.iter().for_each(|line| drop(conn.ok(line)));
        for n in 0..100 {
            let (word, group) = (n % 5, n % 3);
            conn.ok(&format!(
                "HSET d{n} t word{word} g g{group} n {n} v {n:02} s 0.{:02}",
                n * 37 % 100
            ));
        }
        conn.ok("HSET d100 t rare");
    }
    for server in cluster.nodes.iter().chain([&single]) {
        server.ok("ACL SETUSER some on nopass +@all %R~d* %R~slang");
    }
    for (node, hello) in cluster.nodes.iter().zip(["2", "3", "2 AUTH some any"]) {
        let mut conns = [node.conn(), single.conn()];
        conns
            .iter_mut()
            .for_each(|conn| drop(conn.ok(&format!("HELLO {hello}"))));
        for line in QUERIES {
            let words = Vec::from_iter(line.split(' '));
            let [ours, expected] = conns.each_mut().map(|conn| timeless(conn.cmd(&words)));
            assert_eq!(ours, expected, "{line}");
        }
        let [ours, expected] = conns.map(|mut conn| {
            let mut reply = conn
                .ok("FT.AGGREGATE i * SORTBY 1 @n WITHCURSOR COUNT 7")
                .items();
            let mut pages = vec![reply[0].clone()];
            while let Some(id @ 1..) = reply[1].int() {
                let read = format!("FT.CURSOR READ i {id}");
                let other = cluster.nodes.iter().find(|it| it.port() != node.port());
                assert!(other.unwrap().run(&read).is_error());
                reply = conn.ok(&read).items();
                pages.push(reply[0].clone());
            }
            pages
        });
        assert!(ours.len() > 3 && ours == expected, "{ours:?}");
    }
}
