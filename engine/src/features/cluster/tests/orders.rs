//! An operator's orders to a node of a cluster, whose peers the test plays.

use alloc::format;
use reprise_test_disk::{Disk, Loss};

use crate::engine::tests::node::{Node, config};
use crate::engine::tests::pair::{ME, OTHER, Pair, REPLICA, claim};
use crate::face::Input;
use crate::features::replication::tests::replica::{
    acknowledge, asked, payloads, replica_of, snapshot,
};
use crate::features::slot_moves::tests::migration::node;

const REFUSED: &str = "-ERR Errors trying to SHUTDOWN. Check logs.";

/// A replica whose own line in nodes.conf ends with these slots.
fn replica(slots: &str) -> Node {
    let conf = format!(
        "{OTHER} 127.0.0.1:1@10001 master - 0 0 1 connected 8000-16383\n\
         {ME} 127.0.0.1:6379@16379 myself,slave {OTHER} 0 0 1 connected{slots}\n\
         vars currentEpoch 1 lastVoteEpoch 0\n"
    );
    let mut disk = Disk::default();
    disk.put("nodes.conf", conf.as_bytes());
    Node::start(config("cluster-enabled yes\nappendonly yes"), disk)
}

/// A subscriber there would get no messages, and nobody would tell it when the slot goes.
#[test]
fn a_replica_has_no_slots_of_its_own() {
    for slots in ["", " 0-7999"] {
        let mut node = replica(slots);
        for order in ["ADDSLOTS 3300", "ADDSLOTSRANGE 0 7999"] {
            let reply = node.run(&format!("CLUSTER {order}"));
            assert_eq!(reply, "-ERR Please use ADDSLOTS only with masters.");
        }
        assert!(node.engine.state.in_cluster().nodes().me().slots.is_empty());
        let reply = node.run("SSUBSCRIBE {b}");
        assert_eq!(reply, "-CLUSTERDOWN Hash slot not served");
    }
}

#[test]
fn a_replica_of_no_one_is_an_empty_primary_in_a_shard_of_its_own() {
    let mut node = replica("");
    let bus = node.called_with("RCmb");
    node.receive(bus, &claim(OTHER, "8000-16383", 1, OTHER));
    let (link, _) = asked(&mut node);
    node.receive(link, format!("+FULLRESYNC {OTHER} 7\r\n").as_bytes());
    node.receive(link, &payloads(&snapshot(&["SET {a}key 1"]))[0]);
    node.advance(500);
    assert_eq!(node.run("DBSIZE"), ":1");
    assert!(
        node.run("CLUSTER REPLICATE NO TWO")
            .starts_with("-ERR wrong")
    );
    assert_eq!(node.run("CLUSTER REPLICATE NO ONE"), "+OK");
    node.advance(2000);
    for _ in 0..2 {
        assert_eq!(node.info("role"), "master");
        assert_eq!(node.run("DBSIZE"), ":0");
        assert!(!node.run("CLUSTER MYSHARDID").contains(OTHER));
        assert!(node.run("CLUSTER NODES").contains(OTHER));
        node = node.restart(Loss::All, 0);
    }
}

/// With the old ledger it would claim the slots that its shard has just taken, without their keys.
#[test]
fn no_file_of_a_replica_that_was_reset_has_the_ledger_without_the_data() {
    let mut node = replica("");
    let bus = node.called_with("RCmb");
    node.receive(bus, &claim(OTHER, "8000-16383", 1, OTHER));
    let (link, _) = asked(&mut node);
    node.receive(link, format!("+FULLRESYNC {OTHER} 7\r\n").as_bytes());
    node.receive(link, &payloads(&snapshot(&["SET {a}key 1"]))[0]);
    node.advance(500);
    let ledger = node.engine.state.in_cluster_mut().ledger_mut();
    assert!(ledger.load(format!("taken {REPLICA} {REPLICA} 15495").as_bytes()));
    assert_eq!(node.run("CLUSTER RESET"), "+OK");
    node.advance(2000);
    let paths = node.disk.paths();
    let log = paths.iter().find(|path| path.ends_with("incr.aof"));
    let log = alloc::string::String::from_utf8_lossy(node.disk.content(log.unwrap()).unwrap());
    let (before, _) = log.split_once("FLUSHALL").unwrap();
    assert!(before.contains("SLOTS\r\n$0\r\n"), "{log}");
}

#[test]
fn a_primary_keeps_its_keys_when_it_is_to_replicate_no_one() {
    let mut node = node(true, "");
    assert_eq!(node.run("SET k 1"), "+OK");
    assert_eq!(node.run("CLUSTER REPLICATE no one"), "+OK");
    assert_eq!(node.run("GET k"), "$1 1");
}

#[test]
fn setslot_waits_for_replicas_as_long_as_it_is_told_to() {
    let mut node = node(true, "repl-diskless-sync-delay 0");
    for (words, reply) in [
        ("TIMEOUT 100", "+OK"),
        ("TIMEOUT", "-ERR Missing timeout value"),
        ("TIMEOUT -1", "-ERR timeout is negative"),
        (
            "TIMEOUT x",
            "-ERR timeout is not an integer or out of range",
        ),
    ] {
        let order = format!("CLUSTER SETSLOT 5 STABLE {words}");
        assert_eq!(node.run(&order), reply);
    }
    replica_of(&mut node, 1);
    acknowledge(&mut node, 1, "0");
    let order = format!("CLUSTER SETSLOT 5 MIGRATING {OTHER} timeout 1000");
    assert_eq!(node.run(&order), "");
    node.advance(900);
    assert_eq!(node.heard(0), "");
    node.advance(300);
    assert!(node.heard(0).starts_with("-NOREPLICAS"));

    assert_eq!(node.run("CLUSTER SETSLOT 5 STABLE TIMEOUT 0"), "");
    node.advance(5000);
    let end = node.engine.state.keyspace.journal.data_end();
    acknowledge(&mut node, 1, &format!("{}", end - 1));
    assert_eq!(node.heard(0), "");
    acknowledge(&mut node, 1, &format!("{end}"));
    assert_eq!(node.heard(0), "+OK");

    node.run("MULTI");
    node.run(&order);
    assert_eq!(node.run("EXEC"), "*1 +OK");
}

#[test]
fn setslot_with_a_timeout_also_waits_for_a_new_epoch_to_be_durable() {
    let mut node = node(false, "");
    assert_eq!(
        node.run(&format!("CLUSTER SETSLOT 5 IMPORTING {OTHER}")),
        "+OK"
    );
    node.hold = true;
    assert_eq!(
        node.run(&format!("CLUSTER SETSLOT 5 NODE {ME} TIMEOUT 10")),
        ""
    );
    node.hold = false;
    node.advance(200);
    assert_eq!(node.heard(0), "+OK");
}

#[test]
fn only_a_user_with_all_databases_moves_slots() {
    let mut node = node(true, "cluster-databases 2");
    assert_eq!(node.run("CLIENT FORWARD OFF"), "+OK");
    assert_eq!(node.run("ACL SETUSER u on nopass ~* &* +@all db=1"), "+OK");
    assert_eq!(node.run("AUTH u x"), "+OK");
    assert_eq!(node.run("SELECT 1"), "+OK");
    for order in [
        &format!("MIGRATESLOTS SLOTSRANGE 0 9 NODE {OTHER}"),
        "CANCELSLOTMIGRATIONS",
        "MIGRATION IMPORT 0 9",
        "MIGRATION CANCEL ALL",
        "DRAIN",
        "FLUSHSLOT 0",
        &format!("PEER PUSH {REPLICA} {OTHER} 0-9"),
        "TRANSFER TAKE",
    ] {
        let reply = node.run(&format!("CLUSTER {order}"));
        assert_eq!(
            reply, "-NOPERM No permissions to access database",
            "{order}"
        );
    }
    for question in ["GETSLOTMIGRATIONS", "MIGRATION STATUS ALL"] {
        assert_eq!(node.run(&format!("CLUSTER {question}")), "*0");
    }
}

/// Others find them there, for the sake of `redis-cli --cluster reshard`.
#[test]
fn a_user_of_database_0_finds_no_keys_of_another_in_a_slot_that_moves() {
    let mut node = node(true, "cluster-databases 2");
    let open = format!("CLUSTER SETSLOT 15495 MIGRATING {OTHER}");
    assert_eq!(node.run("CLIENT FORWARD OFF"), "+OK");
    let user = "ACL SETUSER u on nopass ~* &* +@all db=0";
    for line in ["SELECT 1", "SET {a}k 1", "SELECT 0", &open, user] {
        assert_eq!(node.run(line), "+OK");
    }
    assert_eq!(node.run("CLUSTER GETKEYSINSLOT 15495 9"), "*1 $4 {a}k");
    assert_eq!(node.run("AUTH u x"), "+OK");
    assert_eq!(
        node.run("CLUSTER GETKEYSINSLOT 15495 9"),
        "-NOPERM No permissions to access database"
    );
    assert_eq!(node.run("MIGRATE 127.0.0.1 1 {a}k 0 100"), "+NOKEY");
}

#[test]
fn a_safe_shutdown_is_refused_while_the_node_has_slots() {
    for (before, words, exits) in [
        ("PING", "SAFE", false),
        ("PING", "SAFE FAILOVER", false),
        ("PING", "SAFE FORCE", true),
        ("PING", "FAILOVER", true),
        ("CLUSTER FLUSHSLOTS", "SAFE", true),
    ] {
        let mut node = node(true, "");
        node.run(before);
        let reply = node.run(&format!("SHUTDOWN NOSAVE {words}"));
        assert_eq!(reply, if exits { "" } else { REFUSED }, "{words}");
        node.advance(200);
        assert_eq!(node.exited.is_some(), exits, "{words}");
    }
    let mut single = Node::start(config(""), Disk::default());
    assert!(
        single
            .run("SHUTDOWN FAILOVER")
            .contains("only supported in cluster")
    );
    single.run("SHUTDOWN SAFE");
    single.advance(200);
    assert_eq!(single.exited, Some(0));
}

#[test]
fn a_shutdown_with_a_failover_waits_until_the_replica_has_won_or_cannot() {
    for outcome in ["wins", "refuses", "is slow", "abort"] {
        let settings = "save \"\"\ncluster-node-timeout 60000\nshutdown-on-sigterm failover";
        let mut pair = Pair::with_replica_of(ME, settings);
        let shard = format!("{}", pair.node.engine.state.in_cluster().my_shard());
        let signal = Input::Shutdown { signal: "SIGTERM" };
        pair.node.engine.handle(pair.node.now, signal);
        let call = pair.node.called_with("FAILOVER");
        pair.node.advance(1000);
        assert_eq!(pair.node.exited, None);
        match outcome {
            "wins" => {
                pair.node.receive(call, b"+OK\r\n");
                pair.hear(&claim(REPLICA, "0-7999", 9, &shard));
            }
            "refuses" => pair.node.receive(call, b"-NOAUTH no\r\n"),
            "is slow" => pair.node.advance(5200),
            _ => {
                assert_eq!(pair.node.run("SHUTDOWN ABORT"), "+OK");
                pair.node.advance(9000);
            }
        }
        pair.node.advance(200);
        assert_eq!(pair.node.exited.is_some(), outcome != "abort", "{outcome}");
        let has_failed = pair.node.logged("has not taken over") == 1;
        assert_eq!(has_failed, matches!(outcome, "refuses" | "is slow"));
    }
}

/// A primary with a replica that has just restarted, and has been sent `CLUSTER BUMPEPOCH`.
fn bumped_after_a_restart() -> Pair {
    let mut pair = Pair::with_replica_of(ME, "");
    pair.answer_for(500, &claim(OTHER, "8000-16383", 3, OTHER));
    let mut node = pair.node.restart(Loss::Nothing, 0);
    let link = node.connected();
    assert_eq!(node.run("CLUSTER BUMPEPOCH"), "");
    Pair { node, link }
}

#[test]
fn a_replaced_primary_takes_no_epoch_for_its_old_slots() {
    let mut pair = bumped_after_a_restart();
    let shard = format!("{}", pair.node.engine.state.in_cluster().my_shard());
    pair.hear(&claim(REPLICA, "0-7999", 4, &shard));
    let refusal = "-ERR This node has been replaced, and is a replica now";
    assert_eq!(pair.node.heard(0), refusal);
    assert!(pair.node.engine.state.in_cluster().is_replica());
}

#[test]
fn a_restarted_primary_takes_an_epoch_when_it_serves_again() {
    let mut pair = bumped_after_a_restart();
    pair.answer_for(1500, &claim(OTHER, "8000-16383", 5, OTHER));
    assert_eq!(pair.node.heard(0), "");
    pair.answer_for(1000, &claim(OTHER, "8000-16383", 5, OTHER));
    assert_eq!(pair.node.heard(0), "+BUMPED 6");
}

#[test]
fn a_primary_that_hears_nobody_takes_an_epoch_once_its_replica_is_forgotten() {
    let mut pair = bumped_after_a_restart();
    pair.node.advance(7100);
    let reply = pair.node.heard(0);
    assert!(reply.starts_with("-ERR This node may have been replaced"));
    assert_eq!(pair.node.run(&format!("CLUSTER FORGET {REPLICA}")), "+OK");
    assert_eq!(pair.node.run("CLUSTER BUMPEPOCH"), "");
    pair.node.advance(1100);
    assert_eq!(pair.node.heard(0), "+BUMPED 4");
}
