//! `cluster-forward` and `cluster-allow-cross-slot`: clients that know nothing of slots.

use reprise_tests::cluster::Cluster;
use reprise_tests::server::{Launch, subject_is_oracle};
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Server, Value, oracle, subject};
use std::collections::BTreeSet;

fn node() -> Launch {
    (subject().set("cluster-forward", "yes")).set("repl-diskless-sync-delay", "0")
}

/// The keys `b`, `c` and `a` are on the first, second and third primary. `None` if there is no redis-cli, or the server
/// under test is a Redis.
fn cluster(count: usize, replicas: usize, launch: impl Fn() -> Launch) -> Option<Cluster> {
    let nodes = (0..count).map(|_| launch()).collect();
    (oracle().is_some() && !subject_is_oracle()).then(|| Cluster::create(nodes, replicas))
}

fn move_slot(key: &str, source: &Server, target: &Server) {
    let (slot, id) = (
        source.run(&format!("CLUSTER KEYSLOT {key}")).text(),
        target.run("CLUSTER MYID").text(),
    );
    source.ok(&format!(
        "CLUSTER MIGRATESLOTS SLOTSRANGE {slot} {slot} NODE {id}"
    ));
    until(SOON, "the slot has moved", || {
        !source.run("CLUSTER INFO").text().contains("active_tasks")
    });
}

#[test]
fn every_node_answers_as_a_single_server_would() {
    let Some(cluster) = cluster(6, 1, node) else {
        return;
    };
    let single = subject().start();
    let lines = [
        "FLUSHALL",
        "SET a 1",
        "SET b 2",
        "INCR a",
        "GET a",
        "GET c",
        "HSET c f v",
        "HGETALL c",
        "GET c",
        "ZADD z 1.5 m",
        "ZSCORE z m",
        "MSET d 4 e 5 f 6 a 7",
        "MSET d 4 e",
        "MGET a b c d missing e a",
        "EXISTS a b missing a",
        "DBSIZE",
        "KEYS [e]",
        "TOUCH d e missing",
        "UNLINK d e missing",
        "DEL f z",
        "MULTI",
        "INCR a",
        "PING",
        "GET a",
        "EXEC",
        "MULTI",
        "SET a",
        "INCR a",
        "EXEC",
        "MULTI",
        "INCR a",
        "DISCARD",
        "EXEC",
        "SCRIPT LOAD return(KEYS)",
        "EVALSHA 0000000000000000000000000000000000000000 1 a",
        "BLPOP {a}none 0.01",
        "SCAN x",
        "FLUSHDB",
        "DBSIZE",
    ];
    for (at, node) in cluster.nodes.iter().enumerate() {
        let (mut ours, mut reference) = (node.conn(), single.conn());
        if at % 2 == 1 {
            ours.ok("HELLO 3");
            reference.ok("HELLO 3");
        }
        let script = format!(
            "EVALSHA {} 1 a",
            reference.ok("SCRIPT LOAD return(KEYS)").text()
        );
        let all: Vec<&str> = lines.iter().copied().chain([script.as_str()]).collect();
        // In one pipeline: the replies keep their order.
        all.iter()
            .for_each(|line| ours.send(&line.split(' ').collect::<Vec<_>>()));
        for line in all {
            assert_eq!(ours.reply(), reference.run(line), "{line} on node {at}");
        }
    }
    let mut conn = cluster.nodes[0].conn();
    assert!(conn.run("RENAME a b").text().starts_with("CROSSSLOT"));
    conn.ok("SET a 1");
    assert!(conn.run("WAIT 1 10").text().contains("forwarded"));
    conn.ok("CLIENT FORWARD OFF");
    assert!(conn.run("GET a").text().starts_with("MOVED"));
}

#[test]
fn a_scan_finds_all_keys_while_slots_move() {
    let Some(cluster) = cluster(3, 0, node) else {
        return;
    };
    let keys: BTreeSet<String> = (0..600)
        .map(|n| format!("{}{n}", ["{c}", "k"][n % 2]))
        .collect();
    let pairs = keys.iter().flat_map(|key| [key.as_str(), "v"]);
    assert!(
        cluster.nodes[0]
            .conn()
            .cmd(&["MSET"].into_iter().chain(pairs).collect::<Vec<_>>())
            .is_ok()
    );
    let (mut found, mut cursor, mut has_moved) = (BTreeSet::new(), "0".to_owned(), false);
    loop {
        let reply = cluster.nodes[2]
            .ok(&format!("SCAN {cursor} COUNT 20"))
            .items();
        found.extend(reply[1].items().iter().map(Value::text));
        if !has_moved && found.iter().any(|key| key.starts_with("{c}")) {
            move_slot("c", &cluster.nodes[1], &cluster.nodes[0]);
            has_moved = true;
        }
        cursor = reply[0].text();
        if cursor.parse::<u64>() == Ok(0) {
            break;
        }
    }
    assert_eq!(found, keys);
}

#[test]
fn watched_keys_are_watched_where_they_are() {
    let Some(cluster) = cluster(3, 0, node) else {
        return;
    };
    let [first, second, third] = [0, 1, 2].map(|at| &cluster.nodes[at]);
    let mut conn = first.conn();
    let mut transaction = |meanwhile: &dyn Fn()| {
        conn.ok("WATCH a");
        conn.ok("WATCH {a}2");
        conn.run("GET a");
        meanwhile();
        conn.ok("MULTI");
        conn.ok("INCR a");
        conn.run("EXEC")
    };
    assert_eq!(transaction(&|| ()).items(), [Value::Int(1)]);
    assert!(transaction(&|| drop(second.ok("INCR a"))).is_null());
    // If EXEC is forwarded before the loss of that connection is noticed, its outcome is unknown there. The count below
    // shows that it was not executed.
    let reply = transaction(&|| drop(third.ok("CLIENT KILL TYPE normal")));
    assert!(
        reply.is_null() || reply.text().starts_with("IOERR "),
        "{reply:?}"
    );
    assert!(transaction(&|| move_slot("a", third, first)).is_null());
    assert!(transaction(&|| move_slot("a", first, second)).is_null());
    assert_eq!(transaction(&|| ()).items(), [Value::Int(3)]);
}

#[test]
fn a_blocked_client_follows_its_key_and_takes_nothing_when_it_is_gone() {
    let Some(cluster) = cluster(3, 0, node) else {
        return;
    };
    let [first, second, third] = [0, 1, 2].map(|at| &cluster.nodes[at]);
    let blocked_on = |node: &Server, count: &str| {
        until(SOON, "the command blocks there", || {
            node.conn().info("clients", "blocked_clients") == count
        });
    };
    let mut conn = first.conn();
    conn.send(&["BLPOP", "b", "0"]);
    move_slot("b", first, second);
    blocked_on(second, "1");
    move_slot("b", second, third);
    blocked_on(third, "1");
    second.ok("RPUSH b x");
    assert_eq!(conn.reply().items()[1], Value::bulk("x"));
    conn.send(&["BLPOP", "b", "0"]);
    blocked_on(third, "1");
    drop(conn);
    blocked_on(third, "0");
    assert_eq!(second.run("RPUSH b y"), Value::Int(1));
    assert_eq!(second.run("LLEN b"), Value::Int(1));
}

#[test]
fn a_failover_only_delays_commands() {
    let Some(mut cluster) = cluster(6, 1, node) else {
        return;
    };
    cluster.nodes[2].ok("SET a 1");
    let mut conn = cluster.nodes[2].conn();
    conn.ok("SET a 1");
    assert_eq!(conn.run("WAIT 1 5000"), Value::Int(1));
    let (mut patient, mut hasty) = (cluster.nodes[0].conn(), cluster.nodes[1].conn());
    hasty.ok("CONFIG SET cluster-forward-timeout 100");
    cluster.nodes[2].kill();
    assert!(
        hasty
            .run("INCR a")
            .text()
            .starts_with("CLUSTERDOWN No node has taken the command")
    );
    assert_eq!(patient.run("INCR a"), Value::Int(2));
}

#[test]
fn a_user_has_no_more_rights_on_other_nodes() {
    let Some(cluster) = cluster(3, 0, node) else {
        return;
    };
    for node in &cluster.nodes {
        node.ok("ACL SETUSER nodes on >n +@all ~* &*");
        node.ok("ACL SETUSER app on >a +@all ~{a}own");
        node.ok("CONFIG SET masteruser nodes masterauth n");
    }
    cluster.nodes[2].ok("SET a secret");
    for (at, rules) in [(0, "local on >l +@all ~{a}own"), (2, "default off")] {
        let mut conn = cluster.nodes[at].conn();
        conn.ok("CLIENT FORWARD OFF");
        conn.ok(&format!("ACL SETUSER {rules}"));
    }
    let mut conn = cluster.nodes[0].conn();
    conn.ok("AUTH app a");
    conn.ok("SET {a}own 1");
    assert!(conn.run("GET a").text().starts_with("NOPERM"));
    let reply = conn.cmd(&["EVAL", "return redis.call('get', 'a')", "1", "{a}own"]);
    assert!(
        reply.is_error() && !reply.text().contains("secret"),
        "{reply:?}"
    );
    assert!(
        conn.run("CLUSTER PEER USER nodes")
            .text()
            .starts_with("NOPERM")
    );
    conn.ok("AUTH local l");
    assert!(
        conn.run("GET {a}own")
            .text()
            .contains("User local is not enabled")
    );
}

#[test]
fn nodes_log_in_with_requirepass_also_where_it_is_not_set_yet() {
    let Some(cluster) = cluster(3, 0, node) else {
        return;
    };
    cluster.nodes[1].ok("CONFIG SET requirepass sesame");
    let mut conn = cluster.nodes[0].conn();
    conn.ok("CONFIG SET requirepass sesame");
    conn.ok("MSET a 1 b 2 c 3");
    assert_eq!(conn.run("DBSIZE"), Value::Int(3));
}

#[test]
fn commands_on_all_keys_reach_an_open_slot_at_a_new_primary() {
    let Some(mut cluster) = cluster(3, 0, node) else {
        return;
    };
    let new = (node().set("cluster-enabled", "yes")).start();
    new.ok(&format!(
        "CLUSTER MEET 127.0.0.1 {}",
        cluster.nodes[0].port()
    ));
    cluster.nodes.push(new);
    cluster.settle(4);
    let [asked, source, _, target] = [0, 1, 2, 3].map(|at| &cluster.nodes[at]);
    let id = |node: &Server| node.run("CLUSTER MYID").text();
    for node in &cluster.nodes {
        node.ok("ACL SETUSER app on >a ~* +@read +@write");
        until(SOON, "the handshakes are over", || {
            !node.run("CLUSTER NODES").text().contains("handshake")
        });
    }
    let mut conn = asked.conn();
    conn.ok("AUTH app a");
    conn.ok("MSET a 1 b 2 c 3 {c}gone 4");
    target.ok(&format!("CLUSTER SETSLOT 7365 IMPORTING {}", id(source)));
    source.ok(&format!("CLUSTER SETSLOT 7365 MIGRATING {}", id(target)));
    source.ok(&format!(
        "MIGRATE 127.0.0.1 {} {{c}}gone 0 5000",
        target.port()
    ));
    assert_eq!(conn.run("GET {c}gone"), Value::bulk("4"));
    assert_eq!(conn.run("DBSIZE"), Value::Int(4));
    let mut keys = Vec::from_iter(conn.ok("KEYS *").items().iter().map(Value::text));
    keys.sort();
    assert_eq!(keys, ["a", "b", "c", "{c}gone"]);
    for node in &cluster.nodes {
        let (mut found, mut cursor) = (BTreeSet::new(), "0".to_owned());
        while found.is_empty() || cursor != "0" {
            let reply = node.ok(&format!("SCAN {cursor}")).items();
            found.extend(reply[1].items().iter().map(Value::text));
            cursor = reply[0].text();
        }
        assert_eq!(Vec::from_iter(found), keys);
    }
    conn.ok("FLUSHALL");
    assert_eq!(conn.run("EXISTS a b c"), Value::Int(0));
    assert_eq!(target.run("CLUSTER COUNTKEYSINSLOT 7365"), Value::Int(0));
}

#[test]
fn commands_on_all_keys_see_each_key_once_while_slots_move() {
    let Some(cluster) = cluster(3, 0, node) else {
        return;
    };
    let mut conn = cluster.nodes[0].conn();
    conn.ok("MSET a 1 b 2 c 3");
    let (mut source, mut target) = (&cluster.nodes[1], &cluster.nodes[2]);
    for _ in 0..10 {
        let id = target.run("CLUSTER MYID").text();
        let order = format!("CLUSTER MIGRATESLOTS SLOTSRANGE 7365 7365 NODE {id}");
        until(SOON, "the move begins", || source.run(&order).is_ok());
        until(SOON, "the slot has moved", || {
            for _ in 0..20 {
                assert_eq!(conn.run("DBSIZE"), Value::Int(3));
                assert_eq!(conn.ok("KEYS *").items().len(), 3);
            }
            !source.run("CLUSTER INFO").text().contains("active_tasks")
        });
        (source, target) = (target, source);
    }
}

#[test]
fn commands_are_forwarded_to_redis_also_while_it_migrates() {
    let Some((one, two)) = oracle().zip(oracle()).filter(|_| !subject_is_oracle()) else {
        return;
    };
    let cluster = Cluster::create(vec![node(), one, two], 0);
    let [ours, source, target] = [0, 1, 2].map(|at| &cluster.nodes[at]);
    ours.ok("MSET a 1 b 2 c 3");
    target.ok(&format!(
        "CLUSTER SETSLOT 7365 IMPORTING {}",
        source.run("CLUSTER MYID").text()
    ));
    source.ok(&format!(
        "CLUSTER SETSLOT 7365 MIGRATING {}",
        target.run("CLUSTER MYID").text()
    ));
    ours.ok("SET {c}new 4");
    assert_eq!(target.run("CLUSTER COUNTKEYSINSLOT 7365"), Value::Int(1));
    assert_eq!(
        ours.run("MGET a {c}new b").items(),
        ["1", "4", "2"].map(Value::bulk)
    );
    assert_eq!(ours.run("DBSIZE"), Value::Int(4));
}

#[test]
fn keys_of_one_node_can_be_used_together() {
    let Some(cluster) = cluster(3, 0, || subject().set("cluster-allow-cross-slot", "yes")) else {
        return;
    };
    // `b` and `f` are in two slots of the first node.
    let mut conn = cluster.nodes[0].conn();
    conn.ok("MSET b 1 f 2");
    conn.ok("RENAME b f");
    conn.ok("MULTI");
    conn.ok("GET b");
    conn.ok("GET f");
    assert_eq!(
        conn.run("EXEC").items(),
        [Value::NullBulk, Value::bulk("1")]
    );
    let script = "#!lua\nreturn redis.call('exists', 'b') + redis.call('exists', 'f')";
    assert_eq!(conn.cmd(&["EVAL", script, "2", "b", "f"]), Value::Int(1));
    assert!(conn.run("MGET b c").text().starts_with("CROSSSLOT"));
    assert!(cluster.nodes[1].run("MGET b f").text().starts_with("MOVED"));
    conn.ok(&format!(
        "CLUSTER SETSLOT 3168 MIGRATING {}",
        cluster.nodes[1].run("CLUSTER MYID").text()
    ));
    assert!(conn.run("MGET b f").text().starts_with("TRYAGAIN"));
}

#[test]
fn the_pipelines_of_many_clients_keep_their_order_and_outlast_a_closed_side() {
    const ROUNDS: i64 = 300;
    let Some(cluster) = cluster(3, 0, node) else {
        return;
    };
    let mut clients = Vec::from_iter((0..8).map(|n| (n * 1000, cluster.nodes[0].conn())));
    for (base, conn) in &mut clients {
        let each = |line: &str| {
            ["a", "b", "c"].map(|tag| line.replace("KEY", &format!("{{{tag}}}{base}")))
        };
        let set = each(&format!("SET KEY {base}\r\n")).concat();
        let round = [each("INCR KEY\r\n"), each("GET KEY\r\n")]
            .concat()
            .concat();
        conn.send_raw((set + &round.repeat(ROUNDS as usize)).as_bytes());
        conn.finish_sending();
    }
    for (base, conn) in &mut clients {
        (0..3).for_each(|_| assert_eq!(conn.reply().text(), "OK"));
        for count in *base + 1..=*base + ROUNDS {
            (0..3).for_each(|_| assert_eq!(conn.reply().int(), Some(count)));
            (0..3).for_each(|_| assert_eq!(conn.reply().text(), count.to_string()));
        }
    }
}
