//! `--cluster`.

use crate::tool::{benchmark, calls, keys, original, run, shape, start};
use reprise_tests::cluster::Cluster;
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Server, subject};

fn three_primaries() -> Cluster {
    Cluster::create(vec![subject(), subject(), subject()], 0)
}

fn id(node: &Server) -> String {
    node.ok("CLUSTER MYID").text()
}

#[test]
fn each_primary_gets_keys_of_its_slots() {
    let cluster = three_primaries();
    let port = cluster.nodes[0].port();
    // With a rate, the clients share the requests equally.
    let line = "--cluster -c 3 -n 60 -r 100 -t set,mset";
    let outcome = run(port, &format!("{line} --rate 100000")).succeeded();
    assert!(!outcome.err.contains("redirection"), "{outcome:?}");
    for node in &cluster.nodes {
        assert_eq!([calls(node, "set"), calls(node, "mset")], [20, 20]);
        assert!(keys(node).iter().all(|key| key.starts_with("key:{")));
    }
    if let Some(mut theirs) = original(port, line) {
        let theirs = start(&mut theirs).finish().succeeded();
        assert_eq!(shape(&run(port, line).succeeded().out), shape(&theirs.out));
    }
    run(port, "--cluster -c 3 -n 3 --rate 1000 get untagged").failed_with(": MOVED ");
}

#[test]
fn requests_follow_slots_that_move() {
    // The second node has one slot, so all its requests are for that one.
    let start_node = || subject().set("cluster-enabled", "yes").start();
    let nodes = vec![start_node(), start_node()];
    let cluster = Cluster { nodes };
    let (big, small) = (&cluster.nodes[0], &cluster.nodes[1]);
    big.ok("CLUSTER ADDSLOTSRANGE 1 16383");
    run(big.port(), "--cluster").failed_with("Invalid cluster: 1 node(s).");
    small.ok("CLUSTER ADDSLOTS 0");
    small.ok("CLUSTER SET-CONFIG-EPOCH 1");
    big.ok("CLUSTER SET-CONFIG-EPOCH 2");
    big.ok(&format!("CLUSTER MEET 127.0.0.1 {}", small.port()));
    cluster.settle(2);

    let mut command = benchmark(big.port(), "--cluster -c 2 --rate 200 -t get");
    let _running = start(&mut command);
    until(SOON, "the test has begun", || calls(small, "get") > 0);
    big.ok(&format!("CLUSTER SETSLOT 0 IMPORTING {}", id(small)));
    small.ok(&format!("CLUSTER SETSLOT 0 MIGRATING {}", id(big)));
    until(SOON, "requests go on after ASK", || {
        let count = small.conn().info("errorstats", "errorstat_ASK");
        !["", "count=1"].contains(&count.as_str())
    });
    for node in [big, small] {
        // The node that loses its last slot may have become a replica already, and refuses then.
        node.run(&format!("CLUSTER SETSLOT 0 NODE {}", id(big)));
    }
    until(SOON, "both clients are with the remaining primary", || {
        big.ok("CLIENT LIST").text().matches("cmd=get ").count() == 2
    });
}
