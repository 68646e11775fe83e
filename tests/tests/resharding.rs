//! Slots that move as a whole, by order or by `cluster-rebalance`; and keys that come from a single server.

use reprise_tests::cluster::Cluster;
use reprise_tests::content::{content, content_of_node, fill};
use reprise_tests::server::{Launch, subject_is_oracle};
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Server, Value, oracle, peers, subject};
use std::sync::atomic::{AtomicBool, Ordering};
use std::{fs, thread};

/// The slot of the keys `{b}…`, on the first of three primaries.
const B: u16 = 3300;

fn node() -> Launch {
    subject().set("repl-diskless-sync-delay", "0")
}

/// `None` if there is no redis-cli, or the server under test is a Redis.
fn cluster(count: usize, replicas: usize, launch: impl Fn() -> Launch) -> Option<Cluster> {
    let nodes = (0..count).map(|_| launch()).collect();
    (oracle().is_some() && !subject_is_oracle()).then(|| Cluster::create(nodes, replicas))
}

fn alone(launch: Launch) -> Launch {
    launch
        .set("cluster-enabled", "yes")
        .set("cluster-node-timeout", "2000")
}

fn id(node: &Server) -> String {
    node.run("CLUSTER MYID").text()
}

fn slots_of(node: &Server) -> i64 {
    let (ranges, id) = (node.run("CLUSTER SLOTS").items(), id(node));
    let own = ranges
        .iter()
        .map(Value::items)
        .filter(|range| range[2].items()[2].text() == id);
    own.map(|range| range[1].int().unwrap() - range[0].int().unwrap() + 1)
        .sum()
}

/// The two sides of a migration hear of its end one after the other.
#[track_caller]
fn have_slots(nodes: &[Server], counts: &[i64]) {
    until(SOON, "each node has its number of slots", || {
        nodes.iter().map(slots_of).eq(counts.iter().copied())
    });
}

/// A field of the node's latest migration.
fn latest(node: &Server, field: &str) -> String {
    let all = node.run("CLUSTER GETSLOTMIGRATIONS").items();
    let fields = all.first().map(Value::items).unwrap_or_default();
    let pair = fields.chunks(2).find(|pair| pair[0].text() == field);
    pair.map(|pair| pair[1].text()).unwrap_or_default()
}

fn order(source: &Server, ranges: &str, target: &Server) {
    source.ok(&format!(
        "CLUSTER MIGRATESLOTS SLOTSRANGE {ranges} NODE {}",
        id(target)
    ));
}

#[track_caller]
fn ends(node: &Server, state: &str) {
    until(SOON * 4, "the migration ends", || {
        ["success", "failed", "cancelled"].contains(&latest(node, "state").as_str())
    });
    assert_eq!(latest(node, "state"), state, "{}", node.log());
}

fn stored_keys(node: &Server) -> String {
    let line = node.conn().info("keyspace", "db0");
    line.split(',').next().unwrap_or_default().into()
}

/// Counts up 200 keys while `action` runs, without a single error; then checks them all.
#[track_caller]
fn under_load(cluster: &Cluster, action: impl FnOnce()) {
    let is_over = AtomicBool::new(false);
    let mut client = cluster.client();
    let count = || {
        let mut rounds = 0;
        while !is_over.load(Ordering::Relaxed) || rounds < 2 {
            rounds += 1;
            for n in 0..200 {
                assert_eq!(
                    client.cmd(&["INCR", &format!("count:{n}")]),
                    Value::Int(rounds)
                );
            }
        }
    };
    thread::scope(|scope| {
        scope.spawn(count);
        let result = std::panic::catch_unwind(std::panic::AssertUnwindSafe(action));
        is_over.store(true, Ordering::Relaxed);
        result.unwrap_or_else(|panic| std::panic::resume_unwind(panic));
    });
}

#[test]
fn slots_move_under_load_without_ask_and_replicas_follow() {
    let Some(cluster) = cluster(6, 1, node) else {
        return;
    };
    let (source, target) = (&cluster.nodes[0], &cluster.nodes[1]);
    under_load(&cluster, || {
        order(source, "0 999 2000 4999", target);
        ends(source, "success");
        let task = source.ok("CLUSTER MIGRATION IMPORT 0 499").text();
        until(SOON, "some come back", || {
            let status = source
                .run(&format!("CLUSTER MIGRATION STATUS ID {task}"))
                .items();
            status[0].items().contains(&Value::bulk("completed"))
        });
    });
    have_slots(&cluster.nodes[..2], &[5461 - 3500, 5462 + 3500]);
    for node in &cluster.nodes {
        let errors = node.run("INFO errorstats").text();
        assert!(
            !errors.contains("_ASK") && !errors.contains("_TRYAGAIN"),
            "{errors}"
        );
    }
    until(SOON, "each key is on one primary and its replica", || {
        let sizes = cluster
            .nodes
            .iter()
            .map(|node| node.run("DBSIZE").int().unwrap());
        let is_stored =
            |node: &Server| stored_keys(node) == format!("keys={}", node.run("DBSIZE").text());
        sizes.sum::<i64>() == 400 && cluster.nodes.iter().all(is_stored)
    });
    cluster.settle(6);
    assert!(
        cluster
            .cli("check HERE")
            .contains("[OK] All 16384 slots covered")
    );
}

/// Values of all types and sizes, which change while they travel.
/// Each change of the ledger journals all its records.
#[test]
fn slots_that_move_one_by_one_fill_no_journal() {
    let Some(cluster) = cluster(3, 0, || node().set("appendonly", "yes")) else {
        return;
    };
    let (source, target) = (&cluster.nodes[0], &cluster.nodes[1]);
    for node in [source, target] {
        // No record ends meanwhile.
        node.ok("CONFIG SET cluster-node-timeout 600000");
    }
    for slot in 0..300 {
        order(source, &format!("{slot} {slot}"), target);
    }
    ends(source, "success");
    have_slots(&cluster.nodes, &[5461 - 300, 5462 + 300, 5461]);
    for node in [source, target] {
        let size = node.conn().info("persistence", "aof_current_size");
        assert!(size.parse::<u64>().unwrap() < 300 * 8000, "{size}");
    }
}

#[test]
fn values_arrive_as_they_are() {
    if oracle().is_none() || subject_is_oracle() {
        return;
    }
    let launch = || {
        alone(node())
            // The script below may take seconds on a busy machine.
            .set("cluster-node-timeout", "15000")
            .set("cluster-allow-cross-slot", "yes")
            .set("cluster-allow-replica-migration", "no")
    };
    let (source, target, twin) = (launch().start(), launch().start(), subject().start());
    fill(&mut twin.conn(), 1);
    source.ok("CLUSTER ADDSLOTSRANGE 0 16383");
    source.ok(&format!("CLUSTER MEET 127.0.0.1 {}", target.port()));
    let cluster = Cluster {
        nodes: vec![source, target],
    };
    cluster.settle(2);
    let (source, target) = (&cluster.nodes[0], &cluster.nodes[1]);
    let mut copy = [b"MIGRATE" as &[u8], b"127.0.0.1"].map(Vec::from).to_vec();
    copy.push(source.port().to_string().into());
    copy.extend(["", "0", "5000", "COPY", "KEYS"].map(Vec::from));
    copy.extend(
        twin.run("KEYS *")
            .items()
            .iter()
            .map(|key| key.bytes().to_vec()),
    );
    assert!(twin.conn().cmd(&copy).is_ok());
    let script = "for i = 1, 30000 do redis.call('rpush', 'list', i) redis.call('hset', 'hash', i, i) \
                  redis.call('zadd', 'zset', i / 3, i) redis.call('sadd', 'set', 'x' .. i) \
                  redis.call('xadd', 'events', i .. '-1', 'f', i) end \
                  redis.call('setrange', 'text', 3000000, 'x') redis.call('pexpireat', 'list', '99999999999999')";
    let (mut conns, mut rounds) = ([source.conn(), twin.conn()], 0);
    for conn in &mut conns {
        assert_eq!(conn.cmd(&["EVAL", script, "0"]), Value::NullBulk);
        conn.ok("XGROUP CREATE events group 0");
        conn.ok("XREADGROUP GROUP group reader COUNT 20000 STREAMS events >");
        // The entries that are removed here stay pending.
        conn.ok("XTRIM events MINID 3");
        conn.ok("XDEL events 5-1");
    }
    order(source, "0 16383", target);
    while slots_of(source) > 0 {
        assert_ne!(latest(source, "state"), "failed");
        rounds += 1;
        let n = rounds;
        for line in [
            format!("LSET list {n} changed"),
            format!("HDEL hash {n}"),
            format!("APPEND text {n}"),
            format!("SET new:{n} {n}"),
            format!("RENAME new:{n} renamed:{n}"),
            format!("SMOVE set other:{n} x{n}"),
            format!("ZRANGESTORE part:{} zset {n} {}", n % 7, n + 3),
        ] {
            if conns[0].run(&line).text().starts_with("MOVED") {
                target.ok(&line);
            }
            conns[1].ok(&line);
        }
    }
    assert!(rounds > 1, "nothing has changed during the migration");
    let (mut moved, mut expected) = (
        content_of_node(&mut target.conn()),
        content(&mut twin.conn()),
    );
    expected.retain(|(db, _), _| *db == 0);
    // (An import keeps the time to live, not the millisecond.)
    for (_, _, expiry) in moved.values_mut().chain(expected.values_mut()) {
        *expiry = (*expiry).min(1);
    }
    assert!(moved == expected, "the data differs");
    assert_eq!(target.run("PEXPIRETIME list"), Value::Int(99999999999999));
    assert_eq!(
        target.run("XPENDING events group"),
        twin.run("XPENDING events group")
    );
}

/// A target whose replica does not answer has all keys, and cannot take them.
fn stalled() -> Option<(Cluster, usize)> {
    let cluster = cluster(6, 1, || node().set("appendonly", "yes"))?;
    let port = cluster.nodes[1].port().to_string();
    let replica =
        (3..6).find(|at| cluster.nodes[*at].conn().info("replication", "master_port") == port)?;
    cluster.nodes[0].ok("MSET {b}1 one {b}2 two");
    cluster.nodes[replica].signal("STOP");
    order(&cluster.nodes[0], &format!("{B} {B}"), &cluster.nodes[1]);
    until(SOON, "the keys are there", || {
        stored_keys(&cluster.nodes[1]) == "keys=2"
    });
    Some((cluster, replica))
}

#[test]
fn keys_on_their_way_are_hidden_and_gone_after_a_cancel() {
    let Some((cluster, replica)) = stalled() else {
        return;
    };
    let (source, target) = (&cluster.nodes[0], &cluster.nodes[1]);
    assert_eq!(target.run("DBSIZE"), Value::Int(0));
    assert!(target.run("KEYS *").items().is_empty() && target.run("RANDOMKEY").is_null());
    assert!(target.run("SCAN 0").items()[1].items().is_empty());
    assert!(target.run("GET {b}1").text().starts_with("MOVED"));
    let again = format!("CLUSTER MIGRATESLOTS SLOTSRANGE 0 {B} NODE {}", id(target));
    assert_eq!(
        source.run(&again),
        Value::error("ERR I am already migrating slot 3300.")
    );
    source.ok("CLUSTER CANCELSLOTMIGRATIONS");
    ends(source, "cancelled");
    until(SOON, "its keys are deleted", || {
        target.run(&format!("CLUSTER COUNTKEYSINSLOT {B}")) == Value::Int(0)
    });
    assert_eq!(source.run("GET {b}1"), Value::bulk("one"));
    cluster.nodes[replica].signal("CONT");
}

#[test]
fn either_side_may_be_killed() {
    for victim in [0, 1] {
        let Some((mut cluster, replica)) = stalled() else {
            return;
        };
        until(SOON, "all is on the disks", || {
            cluster.nodes[0]
                .conn()
                .info("persistence", "aof_buffer_length")
                == "0"
        });
        cluster.nodes[victim].kill();
        cluster.nodes[victim].restart();
        cluster.nodes[replica].signal("CONT");
        cluster.settle(6);
        until(SOON, "one shard has the keys", || {
            let has =
                |node: &&Server| node.run(&format!("CLUSTER COUNTKEYSINSLOT {B}")) == Value::Int(2);
            cluster.nodes.iter().filter(has).count() == 2
        });
        assert_eq!(cluster.client().cmd(&["GET", "{b}2"]), Value::bulk("two"));
        assert!(!cluster.cli("check HERE").contains("WARNING"));
    }
}

/// The snapshot says that the node has just taken a slot, which it has given back since.
#[test]
fn an_old_snapshot_takes_no_slot() {
    let Some(mut cluster) = cluster(3, 0, || node().set("save", "\"\"")) else {
        return;
    };
    let (first, second) = (&cluster.nodes[0], &cluster.nodes[1]);
    first.ok("SET {b}1 old");
    order(first, &format!("{B} {B}"), second);
    ends(first, "success");
    second.ok("SAVE");
    order(second, &format!("{B} {B}"), first);
    ends(second, "success");
    first.ok("SET {b}1 new");
    second.ok("CLUSTER SAVECONFIG");
    cluster.nodes[1].kill();
    cluster.nodes[1].restart();
    until(SOON, "it has deleted its old copy", || {
        stored_keys(&cluster.nodes[1]).is_empty()
    });
    assert_eq!(cluster.nodes[0].run("GET {b}1"), Value::bulk("new"));
}

#[test]
fn a_target_without_room_refuses_and_a_blocked_client_is_redirected() {
    let Some(cluster) = cluster(3, 0, node) else {
        return;
    };
    let (source, target) = (&cluster.nodes[0], &cluster.nodes[1]);
    source.ok("SET {b}1 one");
    let (mut waiter, mut listener) = (source.conn(), cluster.nodes[2].conn());
    waiter.send(&["BLPOP", "{b}list", "0"]);
    listener.ok("SUBSCRIBE __cluster__:slots");
    target.ok("CONFIG SET maxmemory 1");
    order(source, "0 4000", target);
    ends(source, "failed");
    assert!(latest(source, "message").contains("maxmemory"));
    target.ok("CONFIG SET maxmemory 0");
    order(source, "0 4000", target);
    assert_eq!(
        waiter.reply().text(),
        format!("MOVED {B} 127.0.0.1:{}", target.port())
    );
    let expected = format!("{} {} 0-4000", id(source), id(target));
    while listener.reply().items()[2].text() != expected {}
}

#[test]
fn a_connection_brings_only_keys_of_its_slots() {
    let Some(cluster) = cluster(3, 0, node) else {
        return;
    };
    let (source, target) = (id(&cluster.nodes[0]), &cluster.nodes[1]);
    let encoded = |line: &str| reprise_tests::resp::command(&line.split(' ').collect::<Vec<_>>());
    let wrong = [
        "SET c 1",
        "FLUSHALL",
        "CONFIG SET maxmemory 1",
        "EVAL x 1 b",
        "RENAME b c",
        "SELECT 9",
    ];
    let wrong = wrong
        .map(encoded)
        .into_iter()
        .chain([b"*1\r\n$9".to_vec(), b"PING\r\n".to_vec()]);
    for (n, commands) in wrong.enumerate() {
        let mut conn = target.conn();
        assert!(conn.run("CLUSTER TRANSFER TAKE").is_error());
        conn.ok(&format!("CLUSTER TRANSFER BEGIN {n:040x} {source} {B}"));
        assert!(
            conn.cmd(&[
                b"CLUSTER" as &[u8],
                &b"TRANSFER"[..],
                b"DATA",
                &encoded("SET b 1")
            ])
            .is_ok()
        );
        assert!(
            conn.cmd(&[b"CLUSTER" as &[u8], &b"TRANSFER"[..], b"DATA", &commands])
                .is_error()
        );
        assert!(conn.run("CLUSTER TRANSFER TAKE").is_error());
    }
    until(SOON, "nothing is left", || {
        !target.run("INFO keyspace").text().contains("db0")
    });
    assert_eq!(slots_of(target), 5462);
}

#[test]
fn slots_move_to_and_from_redis_and_valkey_key_by_key() {
    for other in [oracle(), peers::redis(), peers::valkey()]
        .into_iter()
        .flatten()
    {
        if subject_is_oracle() {
            return;
        }
        let cluster = Cluster::create(vec![node(), other, node()], 0);
        let (ours, theirs) = (&cluster.nodes[0], &cluster.nodes[1]);
        under_load(&cluster, || {
            order(ours, "0 999", theirs);
            ends(ours, "success");
            ours.ok("CLUSTER MIGRATION IMPORT 5461 6999");
            ends(ours, "success");
        });
        assert_eq!(slots_of(ours), 5461 - 1000 + 1539);
        until(SOON, "all agree", || {
            cluster.cli("check HERE").contains("[OK] All nodes agree")
        });
    }
}

/// A Valkey passes commands of its own migrations on to its replicas.
#[test]
fn replicas_follow_valkeys_that_move_slots() {
    if peers::valkey().is_none() || oracle().is_none() || subject_is_oracle() {
        return;
    }
    let valkey = || {
        peers::valkey()
            .expect("a Valkey")
            .set("repl-diskless-sync-delay", "0")
    };
    let nodes = vec![valkey(), valkey(), valkey(), node(), node(), node()];
    let cluster = Cluster::create(nodes, 1);
    let (source, target) = (&cluster.nodes[0], &cluster.nodes[1]);
    until(SOON, "the replicas are fed", || {
        let is_up = |node: &Server| node.conn().info("replication", "master_link_status") == "up";
        cluster.nodes[3..].iter().all(is_up)
    });
    source.ok("SET b 1");
    source.ok("CLUSTER SETSLOT 0 STABLE");
    order(source, "0 3999", target);
    ends(source, "success");
    until(SOON, "the replicas have what their primaries have", || {
        let sizes = |nodes: &[Server]| {
            nodes
                .iter()
                .filter_map(|n| n.run("DBSIZE").int())
                .sum::<i64>()
        };
        target.run("EXISTS b").int() == Some(1) && sizes(&cluster.nodes) == 2
    });
    for replica in &cluster.nodes[3..] {
        assert!(!replica.log().contains("CRITICAL"), "{}", replica.log());
    }
}

#[test]
fn a_new_pair_gets_its_share_and_gives_it_back() {
    let launch = || {
        let launch = node()
            .set("cluster-rebalance", "slots")
            .set("cluster-rebalance-rate", "8000");
        launch.set("cluster-rebalance-replicas", "1")
    };
    let Some(cluster) = cluster(6, 1, launch) else {
        return;
    };
    let mut listener = cluster.nodes[4].conn();
    listener.ok("SUBSCRIBE __cluster__:rebalance");
    let seed = format!("localhost:{}", cluster.nodes[0].port());
    let pair = [(); 2].map(|()| alone(launch()).set("cluster-seeds", &seed).start());
    under_load(&cluster, || {
        until(SOON * 4, "one of them has a quarter", || {
            pair.iter().any(|node| slots_of(node) == 4096)
        });
        have_slots(&cluster.nodes[..3], &[4096; 3]);
        let (new, replica) = if slots_of(&pair[0]) > 0 {
            (&pair[0], &pair[1])
        } else {
            (&pair[1], &pair[0])
        };
        until(SOON, "the other one is its replica", || {
            let line = format!("master_port:{}\r\n", new.port());
            replica.run("INFO replication").text().contains(&line)
        });
        // The first of the pair may get slots before the second has joined.
        let (mut moves, mut others) = (0, Vec::new());
        while moves == 0 || others.is_empty() {
            match listener.reply().items()[2].text() {
                decision if decision.starts_with("move ") => moves += 1,
                decision => others.push(decision),
            }
        }
        assert_eq!(others, [format!("replicate {} {}", id(replica), id(new))]);
        new.ok("CLUSTER DRAIN");
        until(SOON * 4, "it is empty", || slots_of(new) == 0);
        assert!((0..3).all(|at| (5460..=5463).contains(&slots_of(&cluster.nodes[at]))));
    });
}

#[test]
fn memory_and_load_are_shared_out() {
    for mode in ["memory", "load"] {
        let Some(cluster) = cluster(3, 0, || node().set("cluster-rebalance-rate", "8000")) else {
            return;
        };
        let tags: Vec<String> = (0..)
            .map(|n| format!("{{{n}}}"))
            .filter(|tag| cluster.nodes[0].run(&format!("EXISTS {tag}")) == Value::Int(0))
            .take(12)
            .collect();
        let mut client = cluster.client();
        for tag in &tags {
            assert!(!client.cmd(&["SETRANGE", tag, "2000000", "x"]).is_error());
        }
        cluster
            .nodes
            .iter()
            .for_each(|node| drop(node.ok(&format!("CONFIG SET cluster-rebalance {mode}"))));
        until(SOON * 8, "the first node has given most away", || {
            for tag in tags.iter().filter(|_| mode == "load") {
                assert_eq!(
                    client.cmd(&["EVAL", "for i = 1, 200000 do end return 1", "1", tag]),
                    Value::Int(1)
                );
            }
            cluster
                .nodes
                .iter()
                .all(|node| (2..=6).contains(&node.run("DBSIZE").int().unwrap()))
        });
    }
}

#[test]
fn each_node_keeps_its_keys_of_a_single_server() {
    let launch = || {
        node()
            .set("cluster-drop-foreign-keys", "yes")
            .set("save", "\"\"")
    };
    let Some(mut cluster) = cluster(3, 0, launch) else {
        return;
    };
    let single = oracle().expect("a Redis").start();
    single.ok("DEBUG POPULATE 3000");
    single.ok("PEXPIRE key:1 600000");
    single.ok("SAVE");
    let mut total = 0;
    for node in &mut cluster.nodes {
        node.kill();
        fs::copy(single.path("dump.rdb"), node.path("dump.rdb")).expect("its snapshot");
        node.restart();
        let count = node.run("DBSIZE");
        total += count.int().expect("a number");
        until(SOON, "the other keys are deleted", || {
            stored_keys(node) == format!("keys={}", count.text())
        });
    }
    assert_eq!(total, 3000);
    cluster.settle(3);
    let left = cluster.client().cmd(&["PTTL", "key:1"]);
    assert!(left.int().is_some_and(|ms| ms > 500_000));
    assert!(!cluster.cli("check HERE").contains("WARNING"));
}

#[test]
fn a_move_key_by_key_goes_on_after_failovers_on_both_sides() {
    let Some(cluster) = cluster(6, 1, node) else {
        return;
    };
    let (source, target) = (&cluster.nodes[0], &cluster.nodes[1]);
    let migrate = |from: &Server, to: &Server, key: &str| {
        from.ok(&format!("MIGRATE 127.0.0.1 {} {key} 0 5000", to.port()));
    };
    source.ok("MSET {b}1 one {b}2 two");
    target.ok(&format!("CLUSTER SETSLOT {B} IMPORTING {}", id(source)));
    source.ok(&format!("CLUSTER SETSLOT {B} MIGRATING {}", id(target)));
    migrate(source, target, "{b}1");
    let [source, target] = [source, target].map(|primary| {
        let field = |node: &Server, name| node.conn().info("replication", name);
        let follows = |node: &&Server| field(node, "master_port") == primary.port().to_string();
        let replica = cluster.nodes[3..].iter().find(follows).expect("a replica");
        until(SOON, "it is in step", || {
            field(replica, "master_link_status") == "up"
        });
        replica.ok("CLUSTER FAILOVER");
        until(SOON * 2, "they have swapped roles", || {
            field(replica, "role") == "master" && field(primary, "role") == "slave"
        });
        replica
    });
    let ask = format!("ASK {B} 127.0.0.1:{}", target.port());
    until(SOON, "the new source names the new target", || {
        source.run("GET {b}1").text() == ask
    });
    let values = || ["{b}1", "{b}2"].map(|key| cluster.client().cmd(&["GET", key]).text());
    assert_eq!(values(), ["one", "two"]);
    migrate(source, target, "{b}2");
    for node in [target, source] {
        node.ok(&format!("CLUSTER SETSLOT {B} NODE {}", id(target)));
    }
    cluster.settle(6);
    assert_eq!(values(), ["one", "two"]);
    assert_eq!(target.run("GET {b}2").text(), "two");
}
