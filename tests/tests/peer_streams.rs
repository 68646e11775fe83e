//! What today's Redis and Valkey send to a replica and write to their files: we apply it, or say that we could not.
//!
//! A database that the primary has and the replica has not stands for all that we lack.

use reprise_tests::cluster::Cluster;
use reprise_tests::content::{content, content_of_node};
use reprise_tests::files::copy;
use reprise_tests::sentinel::{Setup, entries, role};
use reprise_tests::server::{Launch, link};
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Server, peers, subject};
use std::fs;
use std::process::Command;

fn field(server: &Server, name: &str) -> String {
    server.conn().info("replication", name)
}

fn is_linked(replica: &Server) -> bool {
    let info = replica.run("INFO replication").text();
    info.contains("master_link_status:up")
}

fn at_once(launch: Launch) -> Launch {
    launch.set("repl-diskless-sync-delay", "0")
}

fn replica_of(primary: &Server, launch: Launch) -> Server {
    let replica = (launch.set("replicaof", &format!("127.0.0.1 {}", primary.port()))).start();
    until(SOON, "the link is up", || is_linked(&replica));
    replica
}

/// A new node of the primary's cluster, as its replica.
fn node_behind(primary: &Server, launch: Launch) -> Server {
    let launch = at_once(launch).set("cluster-enabled", "yes");
    let node = launch.set("cluster-node-timeout", "2000").start();
    node.ok(&format!("CLUSTER MEET 127.0.0.1 {}", primary.port()));
    let replicate = format!("CLUSTER REPLICATE {}", primary.ok("CLUSTER MYID").text());
    until(SOON, "it knows its primary", || {
        node.run(&replicate).text() == "OK"
    });
    until(SOON, "the link is up", || is_linked(&node));
    until(SOON, "it knows the other primaries", || {
        node.run("CLUSTER INFO").text().contains("cluster_state:ok")
    });
    node
}

/// Waits until the replica has applied all that the primary has written so far.
fn catch_up(primary: &Server, replica: &Server) {
    let offset = |server, name| field(server, name).parse::<u64>().unwrap();
    let end = offset(primary, "master_repl_offset");
    until(SOON, "the replica catches up", || {
        offset(replica, "slave_repl_offset") >= end
    });
}

/// The slot of `{b}`, which is the first node's, moves away, loses keys, and comes back. `order` moves it between two nodes.
fn slot_moves_away_and_back(peer: fn() -> Option<Launch>, order: fn(&Server, &Server)) {
    let Some(nodes) = [peer(), peer(), peer()]
        .into_iter()
        .collect::<Option<Vec<_>>>()
    else {
        return;
    };
    // With `always`, the file of a running server has all that it has acknowledged.
    let with_file = |node: Launch| {
        let node = at_once(node).set("appendonly", "yes");
        node.set("appendfsync", "always")
    };
    let cluster = Cluster::create(nodes.into_iter().map(with_file).collect(), 0);
    let (home, away) = (&cluster.nodes[0], &cluster.nodes[1]);
    let (node, outsider) = (node_behind(home, subject()), replica_of(home, subject()));
    let mut conn = home.conn();
    for line in [
        "SET {b}text v EX 1000",
        "HSET {b}hash f v g w",
        "HEXPIRE {b}hash 1000 FIELDS 1 f",
        "RPUSH {b}list a b",
        "SADD {b}set a b",
        "ZADD {b}zset 1 a",
        "XADD {b}stream 1-1 f v",
        "SET {f}stays v",
    ] {
        conn.ok(line);
    }
    // More than a replica deletes in one step.
    let old: Vec<String> = (0..700).map(|n| format!("{{b}}old:{n}")).collect();
    conn.ok(&format!("MSET {} v", old.join(" v ")));
    let moves = |from: &Server, to: &Server| {
        order(from, to);
        until(SOON, "the slot has moved", || {
            to.run("EXISTS {b}text").int() == Some(1)
                && from.run("CLUSTER COUNTKEYSINSLOT 3300").int() == Some(0)
        });
    };
    moves(home, away);
    away.ok(&format!("DEL {}", old.join(" ")));
    moves(away, home);

    let expected = content_of_node(&mut home.conn());
    assert_eq!(expected.len(), 7);
    catch_up(home, &node);
    catch_up(home, &outsider);
    // The owners of slots come over the bus, which can be later than the keys.
    let mut reader = node.conn();
    reader.ok("READONLY");
    until(SOON, "the replica serves the slot", || {
        !reader.run("EXISTS {b}text").is_error()
    });
    assert_eq!(content_of_node(&mut reader), expected);
    assert_eq!(content(&mut outsider.conn()), expected);
    let from_file = subject().set("appendonly", "yes").start_with(|dir| {
        copy(&home.path("appendonlydir"), &dir.join("appendonlydir"));
    });
    assert_eq!(content(&mut from_file.conn()), expected);
    for server in [&node, &outsider, &from_file] {
        assert!(!server.log().contains("CRITICAL"), "{}", server.log());
    }
}

#[test]
fn slot_migrations_of_redis_are_followed() {
    slot_moves_away_and_back(redis, |_, to| {
        to.ok("CLUSTER MIGRATION IMPORT 3300 3300");
    });
}

#[test]
fn slot_migrations_of_valkey_are_followed() {
    slot_moves_away_and_back(peers::valkey, |from, to| {
        let target = to.ok("CLUSTER MYID").text();
        from.ok(&format!(
            "CLUSTER MIGRATESLOTS SLOTSRANGE 3300 3300 NODE {target}"
        ));
    });
}

/// A Redis with slot migrations.
fn redis() -> Option<Launch> {
    peers::redis_from([8, 8])
}

fn write_to_database(server: &Server, db: u32) {
    let mut conn = server.conn();
    conn.ok(&format!("SELECT {db}"));
    conn.ok("SET {b} v");
}

#[test]
fn trimslots_answers_as_in_redis() {
    let Some(redis) = redis() else { return };
    let replies = |launch: Launch| {
        let node = launch.set("cluster-enabled", "yes").start();
        let mut conn = node.conn();
        conn.ok("CLUSTER ADDSLOTSRANGE 0 16383");
        until(SOON, "the cluster is up", || {
            conn.run("MSET {b}1 v {b}2 v").text() == "OK"
        });
        conn.ok("SET {a} v");
        conn.ok("CONFIG SET cluster-require-full-coverage no");
        conn.ok("CLUSTER DELSLOTSRANGE 3000 4000");
        let replies = [
            "SLOTS 1 1 2",
            "RANGES x 1 2",
            "RANGES 2 1 2",
            "RANGES 1 1 16384",
            "RANGES 1 3500 3400",
            "RANGES 2 3000 3400 3400 3500",
            "RANGES 1 3000 4001",
            "RANGES 2 3000 3100 3200 4000",
        ]
        .map(|words| conn.run(&format!("TRIMSLOTS {words}")));
        until(SOON, "the keys are gone", || {
            conn.ok("DBSIZE").int() == Some(1)
        });
        replies
    };
    assert_eq!(replies(subject()), replies(redis));
}

#[test]
fn a_payload_may_have_no_checksum() {
    let server = subject().start();
    let mut conn = server.conn();
    conn.ok("RPUSH list a b");
    let mut payload = conn.ok("DUMP list").bytes().to_vec();
    let sum = payload.len() - 8;
    payload[sum..].fill(0);
    let restored = conn.cmd(&[&b"RESTORE"[..], b"copy", b"0", &payload]);
    assert_eq!(restored.text(), "OK");
    assert_eq!(conn.ok("LRANGE copy 0 -1"), conn.ok("LRANGE list 0 -1"));
}

#[test]
fn an_incomplete_replica_says_so_and_does_not_count_at_redis() {
    let Some(redis) = redis() else { return };
    let primary = at_once(redis).set("databases", "17").start();
    let replica = replica_of(&primary, subject().set("appendonly", "yes"));
    let mut conn = primary.conn();
    conn.ok("SET k v");
    assert_eq!(conn.ok("WAIT 1 0").int(), Some(1));
    for line in [
        "MULTI",
        "SELECT 16",
        "SET far 1",
        "SELECT 0",
        "SET t 1",
        "EXEC",
    ] {
        conn.ok(line);
    }
    catch_up(&primary, &replica);
    assert_eq!(replica.ok("GET t").text(), "1");
    assert_eq!(conn.ok("WAIT 1 300").int(), Some(0));
    assert_eq!(conn.ok("WAITAOF 0 1 300").items()[1].int(), Some(0));
    assert_eq!(field(&replica, "replica_incomplete"), "1");

    // A restart asks for all data, which has the same key.
    let mut replica = replica;
    replica.terminate();
    replica.restart();
    until(SOON, "the snapshot is refused", || {
        let info = replica.run("INFO replication").text();
        info.contains("replica_last_load_error:") && info.contains("databases")
    });
    conn.ok("SELECT 16");
    conn.ok("DEL far");
    conn.ok("SELECT 0");
    until(SOON * 2, "it is complete", || {
        field(&replica, "replica_incomplete") == "0"
    });
    conn.ok("SET k w");
    assert_eq!(conn.ok("WAIT 1 0").int(), Some(1));
}

#[test]
fn sentinels_promote_an_incomplete_replica_last() {
    for sentinel in [Some(subject()), redis()] {
        let (Some(sentinel), Some(primary), Some(whole)) = (sentinel, redis(), redis()) else {
            return;
        };
        let preferred = subject().set("replica-priority", "1");
        let [primary, whole] = [primary, whole].map(|redis| redis.set("databases", "17"));
        let servers = [primary, preferred, whole].map(at_once).into();
        let mut group = Setup::of(vec![sentinel], servers).start();
        write_to_database(&group.servers[0], 16);
        group.sentinels[0].ok("SENTINEL DEBUG INFO-PERIOD 200");
        until(SOON, "the Sentinel has seen it", || {
            let replicas = entries(&group.sentinels[0].ok("SENTINEL REPLICAS mymaster"));
            replicas
                .iter()
                .any(|replica| replica["slave-priority"] == "2147483647")
        });
        group.servers[0].kill();
        assert_eq!(group.replaced(0), 2);
        group.follows(1, 2);
        group.settle();
        group.servers[2].kill();
        assert_eq!(group.replaced(2), 1);
    }
}

#[test]
fn a_cluster_elects_an_incomplete_replica_last() {
    let valkey = || Some(peers::valkey()?.set("cluster-databases", "2"));
    let (Some(primary), Some(whole)) = (valkey(), valkey()) else {
        return;
    };
    let mut cluster = Cluster::create(vec![at_once(primary), subject(), subject()], 0);
    let incomplete = node_behind(&cluster.nodes[0], subject());
    // However long that one takes to stand, the other waits for it.
    let mut whole = node_behind(&cluster.nodes[0], whole);
    write_to_database(&cluster.nodes[0], 1);
    catch_up(&cluster.nodes[0], &incomplete);
    let refusal = incomplete.run("CLUSTER FAILOVER").text();
    assert!(refusal.contains("incomplete"), "{refusal}");
    let id = whole.ok("CLUSTER MYID").text();
    until(SOON, "all know both replicas", || {
        let knows = |node: &Server| node.run("CLUSTER NODES").text().matches("slave ").count() == 2;
        cluster.nodes.iter().chain([&incomplete, &whole]).all(knows)
    });
    catch_up(&cluster.nodes[0], &whole);
    cluster.nodes[0].kill();
    until(SOON * 2, "a replica takes over", || {
        assert_eq!(role(&incomplete), "slave");
        let line = format!("slave {id}");
        is_linked(&incomplete) && incomplete.run("CLUSTER NODES").text().contains(&line)
    });
    whole.kill();
    until(SOON * 2, "the last one takes over", || {
        role(&incomplete) == "master"
    });
}

#[test]
fn a_file_with_a_foreign_value_names_its_type_and_key() {
    let module = b"\x07\x03odd\x81\x6e\x5a\x28\x99\xf9\x6d\xac\x01\x00";
    for (item, what) in [
        (&module[..], "a Bloom filter of the module type 'bloomfltr'"),
        (b"\x28\x03odd\x00", "type 40"),
        (
            b"\xf3\x01abcd\x02\x07\x00\x00\x03odd\x01v",
            "a module's metadata",
        ),
    ] {
        let mut server = subject().start();
        server.kill();
        let file = [b"REDIS0014\xfe\x00", item, b"\xff", &[0; 8]].concat();
        fs::write(server.path("dump.rdb"), file).unwrap();
        let check = Command::new(link("reprise-check-rdb"))
            .arg(server.path("dump.rdb"))
            .output();
        let report = String::from_utf8(check.unwrap().stdout).unwrap();
        for text in [report, server.restart_fails()] {
            assert!(text.contains(what) && text.contains("key 'odd'"), "{text}");
        }
    }
}

#[test]
fn a_valkey_with_two_connections_gets_fields_with_times() {
    let Some(valkey) = peers::valkey() else {
        return;
    };
    let dual = |launch: Launch| launch.set("dual-channel-replication-enabled", "yes");
    let primary = dual(at_once(subject())).start();
    primary.ok("HSETEX hash PXAT 4000000000000 FIELDS 1 f v");
    let replica = replica_of(&primary, dual(valkey));
    let time = replica.ok("HPEXPIRETIME hash FIELDS 1 f");
    assert_eq!(time.items()[0].int(), Some(4_000_000_000_000));
    assert!(primary.log().contains("rdb channel"), "{}", primary.log());
}
