//! A replica that cannot apply all that its primary sends, and a primary with such a replica.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_test_disk::{Disk, Loss};

use super::replica::{asked, payloads, snapshot, synchronised};
use crate::engine::tests::node::{Node, config};
use crate::engine::tests::pair::{ME, OTHER};
use crate::face::ConnId;
use crate::resp::write_command;

const FOLLOWS: &str = "replicaof 10.0.0.9 7000";
const GAP: &str = "MULTI; SET before 1; DOCS.SET doc $ secret; SET after 1; EXEC";

/// Commands, divided by semicolons, as a primary sends them.
fn stream(commands: &str) -> Vec<u8> {
    let mut bytes = Vec::new();
    for line in commands.split("; ") {
        let words: Vec<&[u8]> = line.split(' ').map(str::as_bytes).collect();
        write_command(&mut bytes, &words);
    }
    bytes
}

fn replica(settings: &str) -> (Node, ConnId) {
    let mut node = Node::start(config(settings), Disk::default());
    let link = synchronised(&mut node, 100, &payloads(&snapshot(&[]))[0]);
    node.advance(1000);
    (node, link)
}

fn incomplete_replica(settings: &str) -> (Node, ConnId) {
    let (mut node, link) = replica(settings);
    assert_eq!(node.info("replica_incomplete"), "0");
    node.sent(link);
    node.receive(link, &stream(GAP));
    assert_eq!(node.info("replica_incomplete"), "1");
    (node, link)
}

fn sent_text(node: &mut Node, link: ConnId) -> String {
    String::from_utf8_lossy(&node.sent(link)).replace("\r\n", " ")
}

#[test]
fn a_transaction_keeps_the_commands_that_can_be_applied() {
    let (mut node, link) = incomplete_replica("");
    node.receive(link, &stream("MULTI; GET; SET third 1; EXEC"));
    assert_eq!(node.run("EXISTS before after third"), ":3");
    assert_eq!(node.info("replica_unapplied_commands"), "2");
    let metrics = node.engine.metrics(node.now);
    let primary = r#"{master_host="10.0.0.9",master_port="7000"}"#;
    for (name, value) in [("incomplete", 1), ("unapplied_commands", 2)] {
        assert!(metrics.contains(&format!("redis_replica_{name}{primary} {value}\n")));
    }
    let info = node.run("INFO replication");
    let first = r"replica_first_unapplied:ERR unknown command \'DOCS.SET\' ";
    assert!(info.contains(first) && !info.contains("secret"), "{info}");
}

#[test]
fn a_transaction_in_a_file_keeps_the_commands_that_can_be_applied() {
    let mut node = Node::start(config("appendonly yes"), Disk::default());
    let commands = stream("MULTI; SET before 1; CLUSTER NEWER; SET after 1; EXEC");
    (node.disk).put("appendonlydir/appendonly.aof.1.incr.aof", &commands);
    let mut node = node.restart(Loss::All, 0);
    assert_eq!(node.run("EXISTS before after"), ":2", "{:?}", node.log);
}

#[test]
fn an_incomplete_replica_acknowledges_nothing() {
    let (mut node, link) = incomplete_replica("appendonly yes\nappendfsync always");
    let nothing = "*5 $8 REPLCONF $3 ACK $1 0 $10 incomplete $1 1 ";
    assert_eq!(sent_text(&mut node, link), nothing, "at once, and once");
    node.receive(link, &stream("SET k v; REPLCONF GETACK *"));
    assert_eq!(sent_text(&mut node, link), nothing);
    assert_eq!(node.run("GET k"), "$1 v");

    node.lose(link);
    let link = node.connected();
    node.receive(link, b"+PONG\r\n");
    assert!(sent_text(&mut node, link).contains("capa $10 incomplete"));
}

#[test]
fn an_incomplete_replica_has_the_last_priority() {
    for (configured, shown) in [("1", "2147483647"), ("0", "0")] {
        let (mut node, _) = incomplete_replica(&format!("replica-priority {configured}"));
        assert_eq!(node.info("slave_priority"), shown);
    }
}

#[test]
fn an_incomplete_replica_keeps_its_position_in_a_group() {
    let mark = |node: &mut Node, link, index: u32| {
        let (group, member) = ("00000000000000aa", "00000000000000bb");
        let text = format!("{group} 1.{member}.{index} 1/{member} = 0 {member}@a:1");
        let mut bytes = Vec::new();
        write_command(&mut bytes, &crate::replication::mark_command(&text));
        node.receive(link, &bytes);
        node.engine.state.replication.stamp()
    };
    let (mut node, link) = replica("");
    let before = mark(&mut node, link, 1);
    assert!(before.is_some(), "{:?}", node.log);
    node.receive(link, &stream(GAP));
    assert_eq!(mark(&mut node, link, 2), before);
}

#[test]
fn a_restarted_replica_is_incomplete_until_a_full_synchronisation() {
    for files in [
        "save 1000 1",
        "appendonly yes",
        "appendonly yes\naof-use-rdb-preamble no",
    ] {
        let (mut node, link) = incomplete_replica(files);
        node.advance(1000);
        node.receive(link, &stream("DOCS.DEL doc; SET last 1"));
        node.run("SHUTDOWN");
        node.advance(100);
        assert_eq!(node.exited, Some(0));
        let mut node = node.restart_as(config(&format!("{files}\n{FOLLOWS}")), Loss::All, 0);
        assert_eq!(node.run("EXISTS before after last"), ":3", "{files}");
        assert_eq!(node.info("replica_unapplied_commands"), "2", "{files}");

        let link = node.connected();
        node.receive(link, b"+PONG\r\n+OK\r\n+OK\r\n+OK\r\n");
        assert!(sent_text(&mut node, link).ends_with("PSYNC $1 ? $2 -1 "));
        node.receive(link, format!("+FULLRESYNC {:b<40} 9\r\n", "").as_bytes());
        node.receive(link, &payloads(&snapshot(&[]))[0]);
        node.advance(100);
        assert_eq!(node.info("replica_incomplete"), "0");
        assert_eq!(node.info("slave_priority"), "100");
    }
}

/// The replica's append-only file has the primary's stream, with the commands that we do not know.
#[test]
fn an_incomplete_replica_can_start_as_a_primary() {
    let (mut node, link) = incomplete_replica("appendonly yes\nappendfsync always");
    node.advance(1000);
    node.receive(link, &stream("DOCS.DEL doc; SET last 1"));
    let mut node = node.restart(Loss::All, 0);
    assert_eq!(node.run("EXISTS before after last"), ":3", "{:?}", node.log);
    assert_eq!(node.logged("its history begins anew"), 1);
    node.advance(1000);
    let node = node.restart(Loss::All, 0);
    assert_eq!(node.logged("incomplete"), 0, "{:?}", node.log);
}

#[test]
fn nobody_continues_the_history_of_a_promoted_incomplete_replica() {
    let (mut node, _) = incomplete_replica("");
    assert_eq!(node.run("REPLICAOF NO ONE"), "+OK");
    assert_eq!(node.info("second_repl_offset"), "-1");
    node.run("REPLICAOF 10.0.0.9 7000");
    assert_eq!(node.info("replica_incomplete"), "0");
}

#[test]
fn the_replica_of_an_incomplete_replica_is_incomplete() {
    let (mut first, _) = incomplete_replica("");
    assert_eq!(first.run("SAVE"), "+OK");
    let payload = &payloads(first.disk.content("dump.rdb").unwrap())[0];
    let mut second = Node::start(config(""), Disk::default());
    synchronised(&mut second, 200, payload);
    assert_eq!(second.info("replica_unapplied_commands"), "1");
}

/// What a node of a cluster tells its replicas besides writes, also one that is no node.
#[test]
fn commands_on_slots_are_applied_outside_of_a_cluster() {
    let (mut node, link) = replica("");
    // The slots of {a}, {b} and {c} are 15495, 3300 and 7365.
    let commands = "MSET {a}1 1 {a}2 1; SET {b} 1; SET {c} 1; SELECT 3; SET {a} 1; \
        CLUSTER SYNCSLOTS CONF ASM-TASK x; CLUSTER SETSLOT 1 STABLE; CLUSTER FAILOVER FORCE REPLICAID x; \
        TRIMSLOTS RANGES 2 0 10 15000 16000; CLUSTER FLUSHSLOT 3300";
    node.receive(link, &stream(commands));
    assert_eq!(node.run("KEYS *"), "*1 $3 {c}");
    assert_eq!(node.info("db3"), "");
    assert_eq!(node.info("replica_incomplete"), "0", "{:?}", node.log);
}

#[test]
fn a_snapshot_that_cannot_be_loaded_is_named_and_asked_for_ever_more_rarely() {
    // A key `doc\n` of the module type ReJSON-RL, in an unknown encoding. The rest of the snapshot need not arrive.
    let json = b"$900\r\nREDIS0012\xfe\x02\x07\x04doc\n\x81\x45\xe2\x52\x38\xdf\x91\x2c\x09";
    let mut node = Node::start(config(FOLLOWS), Disk::default());
    let mut pauses_s = Vec::new();
    for _ in 0..5 {
        let (link, _) = asked(&mut node);
        node.receive(link, format!("+FULLRESYNC {:b<40} 9\r\n", "").as_bytes());
        node.receive(link, json);
        let since = node.now;
        while node.asked_for.is_empty() {
            node.advance(500);
        }
        pauses_s.push((node.now.mono_us - since.mono_us) / 1_000_000);
    }
    let are_near = |(pause, least): (&u64, u64)| (least..=least + 1).contains(pause);
    assert!(
        pauses_s.iter().zip([0, 4, 16, 60, 60]).all(are_near),
        "{pauses_s:?}"
    );
    let named = r"a JSON document of the module type 'ReJSON-RL'; in the key 'doc\n' of DB 2";
    assert_eq!(node.logged(named), 5, "{:?}", node.log);
    let shown = format!("{}", named.as_bytes().escape_ascii());
    assert!(node.run("INFO replication").contains(&shown));
    assert_eq!(node.info("replica_failed_loads"), "5");
    assert_eq!(node.info("replica_incomplete"), "1");

    let (link, _) = asked(&mut node);
    node.receive(link, format!("+FULLRESYNC {:b<40} 9\r\n", "").as_bytes());
    node.receive(link, &payloads(&snapshot(&[]))[0]);
    node.advance(100);
    assert_eq!(node.info("replica_incomplete"), "0");
}

#[test]
fn a_search_index_that_cannot_be_taken_over_makes_a_replica_incomplete() {
    // `ft_index0` of version 27 says that it has an index, and ends.
    let index = b"$900\r\nREDIS0012\xf7\x81\x7e\xdf\xe2\x9d\xd7\xb1\xd0\x1b\x02\x01\x02\x01\x00";
    let mut node = Node::start(config(FOLLOWS), Disk::default());
    let (link, _) = asked(&mut node);
    node.receive(link, format!("+FULLRESYNC {:b<40} 9\r\n", "").as_bytes());
    node.receive(link, index);
    node.advance(100);
    assert_eq!(node.info("replica_incomplete"), "1");
    assert!(
        node.run("INFO replication")
            .contains("of version 27 cannot be read")
    );
}

/// A primary whose client 1 is an online replica.
fn primary() -> Node {
    let mut node = Node::start(config("repl-diskless-sync no"), Disk::default());
    node.join(1);
    node.send(1, "REPLCONF listening-port 7001");
    node.send(1, "PSYNC ? -1");
    node.advance(1000);
    node.run("SET k v");
    let offset = node.info("master_repl_offset");
    node.send(1, &format!("REPLCONF ACK {offset}"));
    assert_eq!(node.run("WAIT 1 0"), ":1");
    node
}

#[test]
fn a_primary_does_not_count_an_incomplete_replica() {
    let mut node = primary();
    node.send(1, "REPLCONF ACK 0 incomplete 1");
    assert!(node.info("slave0").ends_with(",incomplete=1"));
    assert_eq!(node.run("WAIT 0 0"), ":0");
    for directive in ["min-replicas-to-write", "min-replicas-to-ack"] {
        node.run(&format!("CONFIG SET {directive} 1"));
        assert!(
            node.run("SET k w").starts_with("-NOREPLICAS"),
            "{directive}"
        );
        node.run(&format!("CONFIG SET {directive} 0"));
    }
}

#[test]
fn a_primary_hands_over_to_an_incomplete_replica_only_by_force() {
    let mut node = primary();
    node.send(1, "REPLCONF ACK 0 incomplete 1");
    for order in ["FAILOVER", "FAILOVER TO 127.0.0.1 7001"] {
        assert!(node.run(order).contains("is incomplete"), "{order}");
    }
    assert_eq!(
        node.run("FAILOVER TO 127.0.0.1 7001 TIMEOUT 10 FORCE"),
        "+OK"
    );
    node.advance(200);
    assert_eq!(node.info("master_failover_state"), "failover-in-progress");
}

#[test]
fn writes_to_a_missing_database_land_in_no_other() {
    let files = "databases 2\nappendonly yes\nappendfsync always";
    let (mut node, link) = replica(files);
    node.receive(link, &stream("SET kept 1; SELECT 5; FLUSHDB; SET other 1"));
    // The stream goes on without a SELECT, after a new link and in a new file.
    node.lose(link);
    let (link, _) = asked(&mut node);
    node.receive(link, b"+CONTINUE\r\n");
    node.advance(1000);
    let commands = "SET other 2; MULTI; SET other 3; SELECT 0; INCR kept; EXEC";
    node.receive(link, &stream(commands));
    let assert_data = |node: &mut Node| assert_eq!(node.run("MGET kept other"), "*2 $1 2 $-1");
    assert_data(&mut node);
    assert_data(&mut node.restart(Loss::All, 0));
}

#[test]
fn the_keys_of_trimmed_slots_are_deleted_in_steps() {
    let mut disk = Disk::default();
    let conf = format!(
        "{OTHER} 127.0.0.1:1@10001 master - 0 0 1 connected 0-16383\n\
         {ME} 127.0.0.1:6379@16379 myself,slave {OTHER} 0 0 1 connected\n\
         vars currentEpoch 1 lastVoteEpoch 0\n"
    );
    disk.put("nodes.conf", conf.as_bytes());
    let mut node = Node::start(config("cluster-enabled yes"), disk);
    let link = loop {
        let conn = node.connected();
        if sent_text(&mut node, conn) == "*1 $4 PING " {
            break conn;
        }
    };
    let answers = format!(
        "+PONG\r\n+OK\r\n+OK\r\n+OK\r\n+FULLRESYNC {:b<40} 9\r\n",
        ""
    );
    node.receive(link, answers.as_bytes());
    node.receive(link, &payloads(&snapshot(&[]))[0]);
    node.advance(100);
    let sets: Vec<String> = (0..5000).map(|n| format!("SET {{b}}{n} v")).collect();
    node.receive(link, &stream(&sets.join("; ")));
    let keys = |node: &Node| node.engine.state.keyspace.store.slot_size(3300);
    assert_eq!(keys(&node), 5000, "{:?}", node.log);

    node.hold = true;
    node.receive(link, &stream("TRIMSLOTS RANGES 1 3300 3300; SET {b}new v"));
    assert!((2000..5000).contains(&keys(&node)), "{}", keys(&node));
    node.hold = false;
    node.settle();
    assert_eq!(keys(&node), 1);
}
