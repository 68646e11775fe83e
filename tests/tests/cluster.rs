//! Clusters that redis-cli creates, checks and changes; also clusters of Reprise and Redis nodes together.

use reprise_tests::cluster::{Client, Cluster};
use reprise_tests::content::content_of_node;
use reprise_tests::server::{Launch, subject_is_oracle};
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Server, Value, oracle, subject};

const KEYS: usize = 500;

fn nodes(count: usize, launch: impl Fn() -> Launch) -> Vec<Launch> {
    (0..count).map(|_| launch()).collect()
}

fn write_all(client: &mut Client, value: &str) {
    for n in 0..KEYS {
        let reply = client.cmd(&["SET", &format!("key:{n}"), &format!("{value} {n}")]);
        assert!(reply.is_ok(), "key:{n}: {reply:?}");
    }
}

fn read_all(client: &mut Client, value: &str) {
    for n in 0..KEYS {
        let reply = client.cmd(&["GET", &format!("key:{n}")]);
        assert_eq!(reply, Value::bulk(format!("{value} {n}")), "key:{n}");
    }
}

fn id(node: &Server) -> String {
    node.run("CLUSTER MYID").text()
}

fn role(node: &Server) -> String {
    node.conn().info("replication", "role")
}

/// The index of a primary's replica.
fn replica_of(cluster: &Cluster, primary: usize) -> usize {
    let port = cluster.nodes[primary].port().to_string();
    let follows = |node: &Server| {
        role(node) == "slave" && node.conn().info("replication", "master_port") == port
    };
    cluster.nodes.iter().position(follows).expect("a replica")
}

/// Waits until a replica has all writes of its primary.
fn caught_up(cluster: &Cluster, primary: usize, replica: usize) {
    let offset = |node: usize| {
        cluster.nodes[node]
            .conn()
            .info("replication", "master_repl_offset")
    };
    until(SOON, "the replica has caught up", || {
        offset(primary) == offset(replica)
    });
}

#[test]
fn cluster_redirects_clients_and_passes_redis_cli_check() {
    if oracle().is_none() {
        return;
    }
    let cluster = Cluster::create(nodes(3, subject), 0);
    let mut client = cluster.client();
    write_all(&mut client, "a");
    read_all(&mut client, "a");
    let held: Vec<usize> = cluster
        .nodes
        .iter()
        .map(|node| content_of_node(&mut node.conn()).len())
        .collect();
    assert_eq!(held.iter().sum::<usize>(), KEYS);
    assert!(held.iter().all(|count| *count > KEYS / 6), "{held:?}");

    assert_eq!(
        client.cmd(&["CLUSTER", "KEYSLOT", "{user}.name"]),
        client.cmd(&["CLUSTER", "KEYSLOT", "user"])
    );
    let apart = Value::error("CROSSSLOT Keys in request don't hash to the same slot");
    assert_eq!(client.cmd(&["MSET", "a", "1", "b", "2"]), apart);
    assert!(client.cmd(&["MSET", "{t}a", "1", "{t}b", "2"]).is_ok());
    assert_eq!(
        client.cmd(&["MGET", "{t}a", "{t}b"]),
        Value::Array(vec![Value::bulk("1"), Value::bulk("2")])
    );

    let report = cluster.cli("check HERE");
    assert!(
        report.contains("[OK] All nodes agree about slots configuration"),
        "{report}"
    );
    assert!(report.contains("[OK] All 16384 slots covered"), "{report}");
    let info = cluster.cli("info HERE");
    assert!(
        info.contains(&format!("[OK] {} keys in 3 masters", KEYS + 2)),
        "{info}"
    );
    // All nodes report the same slots.
    let slots = |node: &Server| {
        let mut ranges = node.run("CLUSTER SLOTS").items();
        ranges.sort();
        ranges
    };
    assert_eq!(slots(&cluster.nodes[0]).len(), 3);
    assert!(
        cluster
            .nodes
            .iter()
            .all(|node| slots(node) == slots(&cluster.nodes[0]))
    );
    assert_eq!(cluster.nodes[0].run("CLUSTER SHARDS").items().len(), 3);
}

/// Three primaries and three replicas: a primary is killed and replaced, and returns as a replica.
fn survives_a_crash(launches: Vec<Launch>) {
    let mut cluster = Cluster::create(launches, 1);
    let mut client = cluster.client();
    write_all(&mut client, "before");
    let victim = cluster
        .nodes
        .iter()
        .position(|node| role(node) == "master")
        .expect("a primary");
    let heir = replica_of(&cluster, victim);
    caught_up(&cluster, victim, heir);

    cluster.nodes[victim].kill();
    until(SOON * 2, "the replica is promoted", || {
        role(&cluster.nodes[heir]) == "master"
    });
    until(SOON * 2, "the cluster works again", || {
        cluster
            .running()
            .all(|node| node.run("CLUSTER INFO").text().contains("cluster_state:ok"))
    });
    let mut client = cluster.client();
    client.begin_at(&cluster.nodes[heir]);
    read_all(&mut client, "before");
    write_all(&mut client, "after");

    cluster.nodes[victim].restart();
    until(SOON * 2, "the old primary follows", || {
        role(&cluster.nodes[victim]) == "slave"
    });
    cluster.settle(6);
    caught_up(&cluster, heir, victim);
    let held = |node: usize| content_of_node(&mut cluster.nodes[node].conn());
    assert!(
        held(heir) == held(victim),
        "the old primary holds something else"
    );
    read_all(&mut cluster.client(), "after");
}

#[test]
fn replica_replaces_a_dead_primary() {
    if oracle().is_none() {
        return;
    }
    survives_a_crash(nodes(6, subject));
}

#[test]
fn cluster_with_redis_nodes_survives_a_crash() {
    let (Some(a), Some(b), Some(c)) = (oracle(), oracle(), oracle()) else {
        return;
    };
    // redis-cli makes the first three nodes primaries, so there are primaries and replicas of both kinds.
    survives_a_crash(vec![subject(), a, subject(), b, subject(), c]);
}

#[test]
fn migrating_slot_replies_with_ask() {
    if oracle().is_none() {
        return;
    }
    let cluster = Cluster::create(nodes(3, subject), 0);
    let mut client = cluster.client();
    assert!(client.cmd(&["SET", "{t}here", "1"]).is_ok());
    let slot = client.cmd(&["CLUSTER", "KEYSLOT", "{t}here"]).text();
    let owns =
        |node: &&Server| node.run(&format!("CLUSTER COUNTKEYSINSLOT {slot}")) == Value::Int(1);
    let source = cluster.nodes.iter().find(owns).expect("an owner");
    let target = cluster
        .nodes
        .iter()
        .find(|node| node.port() != source.port())
        .expect("another");
    assert!(
        target
            .run(&format!("CLUSTER SETSLOT {slot} IMPORTING {}", id(source)))
            .is_ok()
    );
    assert!(
        source
            .run(&format!("CLUSTER SETSLOT {slot} MIGRATING {}", id(target)))
            .is_ok()
    );
    let ask = Value::error(&format!("ASK {slot} 127.0.0.1:{}", target.port()));
    let moved = Value::error(&format!("MOVED {slot} 127.0.0.1:{}", source.port()));
    assert_eq!(source.run("GET {t}here"), Value::bulk("1"));
    assert_eq!(source.run("GET {t}gone"), ask);
    assert_eq!(target.run("GET {t}gone"), moved);
    let mut asking = target.conn();
    assert!(asking.run("ASKING").is_ok());
    assert_eq!(asking.run("GET {t}gone"), Value::NullBulk);
    assert_eq!(asking.run("GET {t}gone"), moved);
    assert_eq!(
        source.run("MGET {t}here {t}gone"),
        Value::error("TRYAGAIN Multiple keys request during rehashing of slot")
    );
    let migrate = source.run(&format!(
        "MIGRATE 127.0.0.1 {} {{t}}here 0 5000",
        target.port()
    ));
    assert!(migrate.is_ok(), "{migrate:?}");
    for node in [target, source] {
        assert!(
            node.run(&format!("CLUSTER SETSLOT {slot} NODE {}", id(target)))
                .is_ok()
        );
    }
    assert_eq!(client.cmd(&["GET", "{t}here"]), Value::bulk("1"));
}

/// redis-cli asks only for the keys of database 0.
#[test]
fn resharding_moves_the_keys_of_all_databases() {
    if oracle().is_none() || subject_is_oracle() {
        return;
    }
    let launch = || subject().set("cluster-databases", "4");
    let cluster = Cluster::create(nodes(3, launch), 0);
    // The first slot of the second node, which redis-cli moves first. (The third has that of the key `0`.)
    let cursor = cluster.nodes[2].run("CLUSTERSCAN 0 SLOT 5461").items()[0].text();
    let tag = cursor
        .split(['{', '}'])
        .nth(1)
        .expect("a hash tag")
        .to_owned();
    let (from, to) = (&cluster.nodes[1], &cluster.nodes[0]);
    let sizes = [3, 0, 1, 25];
    let mut conn = from.conn();
    for (db, size) in sizes.iter().enumerate() {
        conn.ok(&format!("SELECT {db}"));
        for n in 0..*size {
            conn.ok(&format!("SET {{{tag}}}{n} {db}"));
        }
    }
    cluster.cli(&format!(
        "reshard HERE --cluster-from {} --cluster-to {} --cluster-slots 1 --cluster-yes",
        id(from),
        id(to)
    ));
    let mut conn = to.conn();
    for (db, size) in sizes.iter().enumerate() {
        conn.ok(&format!("SELECT {db}"));
        assert_eq!(conn.ok("DBSIZE"), Value::Int(*size), "database {db}");
        for n in 0..*size {
            assert_eq!(conn.ok(&format!("GET {{{tag}}}{n}")).text(), db.to_string());
        }
    }
    let left = from.conn().ok("CLUSTER SLOT-STATS SLOTSRANGE 0 5461");
    assert!(left.items().is_empty(), "{left:?}");
}

#[test]
fn manual_failover_loses_no_write() {
    if oracle().is_none() {
        return;
    }
    let cluster = Cluster::create(nodes(6, subject), 1);
    let mut client = cluster.client();
    write_all(&mut client, "v");
    let primary = cluster
        .nodes
        .iter()
        .position(|node| role(node) == "master")
        .expect("a primary");
    let replica = replica_of(&cluster, primary);
    assert!(cluster.nodes[replica].run("CLUSTER FAILOVER").is_ok());
    until(SOON, "the roles are exchanged", || {
        role(&cluster.nodes[replica]) == "master" && role(&cluster.nodes[primary]) == "slave"
    });
    cluster.settle(6);
    read_all(&mut client, "v");
    write_all(&mut client, "w");
}

#[test]
fn nodes_publish_a_failure_and_the_failover_to_those_who_ask() {
    let (Some(a), Some(b)) = (oracle().filter(|_| !subject_is_oracle()), oracle()) else {
        return;
    };
    let mut cluster = Cluster::create(vec![subject(), a, subject(), subject(), b, subject()], 1);
    let heir = replica_of(&cluster, 1);
    caught_up(&cluster, 1, heir);
    let [old, new] = [1, heir].map(|node| id(&cluster.nodes[node]));
    let address = format!("127.0.0.1:{}", cluster.nodes[1].port());
    let listen = |node: usize, pattern: &str| {
        let mut conn = cluster.nodes[node].conn();
        conn.ok(&format!("PSUBSCRIBE {pattern}"));
        conn
    };
    let listeners = [0, 2].map(|node| listen(node, "__cluster__:*"));
    let mut bystander = listen(0, "*");
    cluster.nodes[0].ok("ACL SETUSER narrow on nopass +@all resetchannels &news");
    let mut narrow = cluster.nodes[0].conn();
    narrow.ok("AUTH narrow any");
    let refusal = narrow.run("SUBSCRIBE __cluster__:nodes").text();
    assert!(refusal.starts_with("NOPERM"), "{refusal}");

    cluster.nodes[1].kill();
    for mut listener in listeners {
        let mut next = || {
            let message = listener.reply().items();
            format!("{} {}", message[2].text(), message[3].text())
        };
        assert_eq!(next(), format!("__cluster__:nodes failed {old} {address}"));
        assert!(next().starts_with(&format!("__cluster__:failover {old} {new} ")));
        assert_eq!(next(), format!("__cluster__:slots {old} {new} 5461-10922"));
        // Nothing came a second time, from another node.
        assert_eq!(listener.run("PING").items()[0].text(), "pong");
    }
    assert_eq!(bystander.run("PING").items()[0].text(), "pong");
}

#[test]
fn a_primary_hands_its_slots_over_before_it_shuts_down() {
    if oracle().is_none() || subject_is_oracle() {
        return;
    }
    let launch = || subject().set("shutdown-on-sigterm", "failover safe");
    let mut cluster = Cluster::create(nodes(6, launch), 1);
    let replica = replica_of(&cluster, 0);
    write_all(&mut cluster.client(), "a");
    caught_up(&cluster, 0, replica);
    assert!(cluster.nodes[0].terminate().success());
    assert_eq!(role(&cluster.nodes[replica]), "master");
    read_all(&mut cluster.client(), "a");
    // The successor has no replica that could take over.
    let refusal = Value::error("ERR Errors trying to SHUTDOWN. Check logs.");
    assert_eq!(
        cluster.nodes[replica].run("SHUTDOWN SAFE FAILOVER"),
        refusal
    );
}

#[test]
fn replicas_serve_reads_after_readonly() {
    if oracle().is_none() {
        return;
    }
    let cluster = Cluster::create(nodes(6, subject), 1);
    let mut client = cluster.client();
    assert!(client.cmd(&["SET", "key", "v"]).is_ok());
    let slot = client.cmd(&["CLUSTER", "KEYSLOT", "key"]).text();
    let owner = cluster.nodes.iter().position(|node| {
        role(node) == "master"
            && node.run(&format!("CLUSTER COUNTKEYSINSLOT {slot}")) == Value::Int(1)
    });
    let owner = owner.expect("an owner");
    let replica = replica_of(&cluster, owner);
    caught_up(&cluster, owner, replica);
    let moved = Value::error(&format!(
        "MOVED {slot} 127.0.0.1:{}",
        cluster.nodes[owner].port()
    ));
    let mut conn = cluster.nodes[replica].conn();
    assert_eq!(conn.run("GET key"), moved);
    assert!(conn.run("READONLY").is_ok());
    assert_eq!(conn.run("GET key"), Value::bulk("v"));
    assert_eq!(conn.run("SET key w"), moved);
    let script = |first_line| ["EVAL", first_line, "1", "key"];
    assert_eq!(conn.cmd(&script("#!lua\nreturn 1")), moved);
    assert_eq!(
        conn.cmd(&script("#!lua flags=no-writes\nreturn 1")),
        Value::Int(1)
    );
    assert!(conn.run("READWRITE").is_ok());
    assert_eq!(conn.run("GET key"), moved);
    if subject_is_oracle() {
        return;
    }
    // A replica that leaves its shard ends the subscriptions to its channels.
    conn.run("SSUBSCRIBE key");
    let other = id(&cluster.nodes[(owner + 1) % 3]);
    cluster.nodes[replica].ok(&format!("CLUSTER REPLICATE {other}"));
    assert_eq!(conn.reply().items()[0].text(), "sunsubscribe");
}

#[test]
fn node_rejoins_its_cluster_after_a_restart() {
    if oracle().is_none() {
        return;
    }
    let mut cluster = Cluster::create(nodes(3, subject), 0);
    let (before, map) = (
        id(&cluster.nodes[1]),
        cluster.nodes[1].run("CLUSTER SLOTS").items().len(),
    );
    cluster.nodes[1].kill();
    cluster.nodes[1].restart();
    cluster.settle(3);
    assert_eq!(id(&cluster.nodes[1]), before);
    assert_eq!(cluster.nodes[1].run("CLUSTER SLOTS").items().len(), map);
    write_all(&mut cluster.client(), "v");
}

#[test]
fn cluster_without_a_primary_replies_clusterdown() {
    if oracle().is_none() {
        return;
    }
    let mut cluster = Cluster::create(nodes(3, subject), 0);
    cluster.nodes[2].kill();
    until(SOON * 2, "the others notice", || {
        cluster.running().all(|node| {
            node.run("CLUSTER INFO")
                .text()
                .contains("cluster_state:fail")
        })
    });
    let reply = cluster.client().cmd(&["GET", "key"]);
    assert!(reply.text().starts_with("CLUSTERDOWN "), "{reply:?}");
    cluster.nodes[2].restart();
    cluster.settle(3);
    write_all(&mut cluster.client(), "v");
}

#[test]
fn redis_crate_cluster_client_works() -> redis::RedisResult<()> {
    if oracle().is_none() {
        return Ok(());
    }
    let cluster = Cluster::create(nodes(3, subject), 0);
    let urls: Vec<String> = cluster
        .nodes
        .iter()
        .map(|node| format!("redis://127.0.0.1:{}", node.port()))
        .collect();
    let mut conn = redis::cluster::ClusterClient::new(urls)?.get_connection()?;
    use redis::Commands;
    for n in 0..100 {
        conn.set::<_, _, ()>(format!("key:{n}"), n)?;
    }
    for n in 0..100 {
        assert_eq!(conn.get::<_, i64>(format!("key:{n}"))?, n);
    }
    Ok(())
}

/// (A Redis has no such directive.)
#[test]
fn nodes_speak_with_allowed_peers_only() {
    if subject_is_oracle() {
        return;
    }
    let node = || {
        let node = subject().set("cluster-enabled", "yes");
        node.set("cluster-node-timeout", "1000")
    };
    let closed = node().set("cluster-allowed-peers", "127.9.0.0/16").start();
    let other = node().start();
    let known = |server: &Server| server.ok("CLUSTER NODES").text().lines().count();
    let meet =
        |from: &Server, to: &Server| from.run(&format!("CLUSTER MEET 127.0.0.1 {}", to.port()));

    assert_eq!(
        meet(&closed, &other).text(),
        "ERR Node address 127.0.0.1 is not in cluster-allowed-peers"
    );
    assert!(meet(&other, &closed).is_ok());
    until(SOON, "the other is refused", || {
        (closed.log()).contains("127.0.0.1, which is not in cluster-allowed-peers")
    });
    assert_eq!(known(&closed), 1);

    let mut conn = closed.conn();
    let networks = "127.9.0.0/16 127.0.0.0/24";
    assert!(
        conn.cmd(&["CONFIG", "SET", "cluster-allowed-peers", networks])
            .is_ok()
    );
    until(SOON, "they know each other", || {
        // (What is left of the first attempt may have to time out.)
        if known(&closed) == 1 {
            assert!(meet(&other, &closed).is_ok());
        }
        [&closed, &other]
            .iter()
            .all(|server| known(server) == 2 && server.ok("CLUSTER LINKS").items().len() == 2)
    });
}

#[test]
fn indexes_outlast_the_flush_of_one_shard_but_not_that_of_all() {
    if oracle().is_none() || subject_is_oracle() {
        return;
    }
    const CREATE: &str = "FT.CREATE i SCHEMA t TEXT";
    let cluster = Cluster::create(nodes(3, subject), 0);
    let found = |node: &Server| node.ok("FT.SEARCH i word LIMIT 0 0").items()[0].int();
    cluster.nodes[1].ok(CREATE);
    // The first shard orders the changes of definitions.
    for flushed in [0, 2] {
        let mut client = cluster.client();
        for n in 0..30 {
            client.cmd(&["HSET", &format!("d{n}"), "t", "word"]);
        }
        let lost = cluster.nodes[flushed].ok("DBSIZE").int().unwrap();
        cluster.nodes[flushed].ok("FLUSHALL");
        for node in &cluster.nodes {
            assert_eq!(found(node), Some(30 - lost));
        }
    }
    for node in &cluster.nodes {
        node.ok("FLUSHALL");
    }
    cluster.nodes[2].ok(CREATE);
    assert_eq!(found(&cluster.nodes[0]), Some(0));
}
