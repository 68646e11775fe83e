//! Writes and orders that come together with a change of role.

use alloc::format;
use alloc::string::String;
use reprise_test_disk::{Disk, Loss};

use super::replica::{acknowledge, payloads, replica_of, snapshot, synchronised};
use crate::engine::tests::node::{Node, client, config, later};
use crate::engine::tests::pair::{ME, OTHER};
use crate::face::Input;

const STRICT: &str = "appendonly yes\nappendfsync always";

/// Sends lines in one piece, and returns the replies.
fn pipeline(node: &mut Node, lines: &str) -> String {
    node.feed(0, (lines.replace(" ; ", "\r\n") + "\r\n").as_bytes(), 0);
    node.advance(100);
    node.heard(0)
}

fn writable_replica() -> Node {
    let settings = config(&format!("{STRICT}\nreplica-read-only no"));
    let mut node = Node::start(settings, Disk::default());
    synchronised(&mut node, 7, &payloads(&snapshot(&["SET old 1"]))[0]);
    node
}

/// This is how servers are replaced without a pause: clients move to a writable replica, which is then promoted.
#[test]
fn a_writable_replica_keeps_its_own_writes_after_its_promotion() {
    let mut node = writable_replica();
    assert_eq!(node.run("RPUSH own a"), ":1");
    let replies = pipeline(&mut node, "REPLICAOF NO ONE ; RPUSH own b");
    assert_eq!(replies, "+OK :2");
    let mut node = node.restart(Loss::All, 10);
    assert_eq!(node.run("LRANGE own 0 -1"), "*2 $1 a $1 b");
    assert_eq!(node.run("GET old"), "$1 1");
}

#[test]
fn others_continue_its_history_only_if_it_has_no_writes_of_its_own() {
    for (command, continues) in [("DEL nothing", true), ("SET own 1", false)] {
        let mut node = writable_replica();
        let old = node.info("master_replid");
        node.run(command);
        assert_eq!(node.run("REPLICAOF NO ONE"), "+OK");
        assert_eq!(node.info("master_replid2") == old, continues, "{command}");
    }
}

/// `FAILOVER`: the old primary asks to continue with the same command that promotes.
#[test]
fn the_old_primary_does_not_continue_without_those_writes() {
    for (command, continues) in [("DEL nothing", true), ("SET own 1", false)] {
        let mut node = writable_replica();
        let old = node.info("master_replid");
        node.run(command);
        node.join(1);
        node.feed(1, format!("PSYNC {old} 8 FAILOVER\r\n").as_bytes(), 0);
        node.advance(100);
        assert_eq!(node.info("role"), "master");
        assert_eq!(node.info("sync_full") == "0", continues, "{command}");
        assert_eq!(node.info("connected_slaves"), "1");
    }
}

/// `redis-cli --replica` is such a client. The primary would follow port 0 for ever, with its writes paused.
#[test]
fn failover_does_not_choose_a_client_that_only_reads_the_stream() {
    let mut node = Node::start(config("repl-diskless-sync-delay 0"), Disk::default());
    node.join(1);
    node.feed(1, b"PSYNC ? -1\r\n", 0);
    node.advance(1500);
    replica_of(&mut node, 2);
    node.run("SET k 1");
    let end = node.info("master_repl_offset");
    acknowledge(&mut node, 1, &end);
    let no_replica = "-ERR FAILOVER target HOST and PORT is not a replica.";
    assert_eq!(node.run("FAILOVER TO 127.0.0.1 0"), no_replica);
    assert_eq!(node.run("FAILOVER"), "+OK");
    node.advance(200);
    assert_eq!(node.info("master_failover_state"), "waiting-for-sync");
    acknowledge(&mut node, 2, &end);
    node.advance(200);
    assert_eq!(node.info("master_port"), "7002");
}

#[test]
fn failover_is_refused_if_no_replica_has_announced_a_port() {
    for port in ["0", "-1", "65536"] {
        let mut node = Node::start(config("repl-diskless-sync-delay 0"), Disk::default());
        node.join(1);
        node.send(1, &format!("REPLCONF listening-port {port}"));
        node.feed(1, b"PSYNC ? -1\r\n", 0);
        node.advance(1500);
        assert_eq!(node.info("connected_slaves"), "1");
        let refusal = "-ERR FAILOVER requires connected replicas.";
        assert_eq!(node.run("FAILOVER"), refusal, "{port}");
    }
}

/// `CONFIG SET` is one of the commands after which the next ones of the turn see the new role.
#[test]
fn a_write_in_the_turn_of_a_failover_is_journalled() {
    let mut node = Node::start(config(STRICT), Disk::default());
    synchronised(&mut node, 7, &payloads(&snapshot(&["SET old 1"]))[0]);
    let failover = format!("PSYNC {} 8 FAILOVER\r\n", node.info("master_replid"));
    (1..4).for_each(|n| node.join(n));
    let reads = [
        (client(1), failover.as_bytes()),
        (client(2), b"CONFIG SET hz 20\r\n"),
        (client(3), b"SET new 1\r\n"),
    ];
    let mut turn = node.engine.receive(&reads);
    while turn.step(node.now) {}
    drop(turn);
    node.advance(100);
    assert_eq!(node.heard(3), "+OK");
    assert!(node.sent(client(1)).windows(3).any(|word| word == b"new"));
    assert_eq!(node.restart(Loss::All, 10).run("GET new"), "$1 1");
}

#[test]
fn all_writes_of_a_transaction_that_demotes_its_server_are_logged() {
    let mut node = Node::start(config(STRICT), Disk::default());
    let lines = "MULTI ; INCR a ; REPLICAOF 10.0.0.9 7000 ; INCR b ; EXEC ; INCR c";
    let replies = pipeline(&mut node, lines);
    assert!(replies.contains("*3 :1 +OK :1 -READONLY"), "{replies}");
    assert_eq!(node.run("REPLICAOF NO ONE"), "+OK");
    let mut node = node.restart(Loss::All, 10);
    assert_eq!(node.run("MGET a b c"), "*3 $1 1 $1 1 $-1");
}

#[test]
fn the_last_order_of_a_transaction_counts() {
    let mut node = Node::start(config(""), Disk::default());
    let lines = "MULTI ; INCR a ; REPLICAOF 10.0.0.9 7000 ; REPLICAOF NO ONE ; EXEC";
    assert!(pipeline(&mut node, lines).ends_with("*3 :1 +OK +OK"));
    assert_eq!(node.info("role"), "master");
}

/// The transaction's reply would not wait for replicas.
#[test]
fn a_transaction_that_writes_does_not_demote_a_primary_whose_replies_wait() {
    let mut node = Node::start(config(""), Disk::default());
    let lines =
        "MULTI ; CONFIG SET min-replicas-to-ack 1 ; INCR a ; REPLICAOF 10.0.0.9 7000 ; EXEC";
    assert!(!pipeline(&mut node, lines).contains(":1"));
    node.join(1);
    assert!(node.send(1, "ROLE").contains("master"));
}

fn replica_in_a_cluster() -> Node {
    let conf = format!(
        "{OTHER} 10.0.0.9:7000@17000 master - 0 0 1 connected 0-16383\n\
         {ME} 127.0.0.1:6379@16379 myself,slave {OTHER} 0 0 1 connected\n\
         vars currentEpoch 1 lastVoteEpoch 0\n"
    );
    let mut disk = Disk::default();
    disk.put("nodes.conf", conf.as_bytes());
    let mut node = Node::start(config("cluster-enabled yes"), disk);
    node.advance(200);
    node
}

#[test]
fn a_node_that_is_reset_before_its_promotion_is_saved_follows_nobody() {
    let mut node = replica_in_a_cluster();
    assert_eq!(node.info("role"), "slave");
    let replies = pipeline(&mut node, "CLUSTER FAILOVER TAKEOVER ; CLUSTER RESET");
    assert_eq!((&*replies, &*node.info("role")), ("+OK +OK", "master"));
}

/// The replica would stop replicating, and the cluster would still take it for a replica.
#[test]
fn psync_does_not_promote_the_replica_of_a_cluster() {
    let mut node = replica_in_a_cluster();
    let line = format!("PSYNC {} 1 FAILOVER", node.info("master_replid"));
    let reply = node.run(&line);
    assert!(reply.contains("not allowed in cluster mode"), "{reply}");
    assert_eq!(node.info("role"), "slave");
}

/// A pause ends in the turn in which the journal gets its first reader: the pop comes after the snapshot has begun.
#[test]
fn what_follows_the_first_snapshot_in_its_turn_is_journalled() {
    for order in ["PSYNC ? -1", "CONFIG SET appendonly yes"] {
        let mut node = Node::start(config("repl-diskless-sync-delay 0"), Disk::default());
        (1..3).for_each(|n| node.join(n));
        assert_eq!(node.send(1, "BLPOP list 0"), "");
        node.receive(
            client(0),
            b"MULTI\r\nRPUSH list x\r\nCLIENT PAUSE 50 WRITE\r\nEXEC\r\n",
        );
        assert_eq!(node.heard(1), "");
        node.feed(2, format!("{order}\r\n").as_bytes(), 0);
        node.now = later(node.now, 60);
        node.engine.handle(node.now, Input::Tick);
        node.advance(500);
        assert_eq!(node.heard(1), "*2 $4 list $1 x");
        if order.starts_with("PSYNC") {
            assert!(node.sent(client(2)).windows(4).any(|word| word == b"LPOP"));
        } else {
            assert_eq!(
                node.restart_as(config(STRICT), Loss::Nothing, 10)
                    .run("LLEN list"),
                ":0"
            );
        }
    }
}
