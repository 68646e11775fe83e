//! A script or transaction is whole, whatever becomes of its server's role and slots while it runs.

use alloc::format;
use alloc::string::String;
use reprise_test_disk::{Disk, Fault, Loss};

use crate::cluster::slots::SlotSet;
use crate::engine::tests::node::{Node, client, config};
use crate::face::{Address, Input, Listener};
use crate::features::replication::tests::replica::{asked, payloads, snapshot};
use crate::features::slot_moves::tests::migration::{claim, node};
use crate::resp::write_command;

const SETTINGS: &str = "appendonly yes\nbusy-reply-threshold 1";
const REFUSED: &str = "-ERR Script attempted to access a non local key";

/// Begins a script as client 1 that calls two commands with a long pause between them, and returns both replies.
fn begin(node: &mut Node, first: &str, second: &str) {
    node.join(1);
    node.hold = true;
    let pause = "for i = 1, 3e6 do end";
    let script =
        format!("local a = redis.call({first}) {pause} return {{a, redis.call({second})}}");
    node.feed(1, format!("EVAL \"{script}\" 0\r\n").as_bytes(), 0);
    for _ in 0..3 {
        node.advance(1);
        node.turn();
    }
    assert!(node.engine.state.suspended.busy().is_some());
}

/// Lets the script end, and returns its reply.
fn finish(node: &mut Node) -> String {
    assert!(node.engine.state.suspended.owns_data());
    node.hold = false;
    node.settle();
    node.heard(1)
}

/// The other node wins these slots.
fn lose(node: &mut Node, slots: &str) {
    let ip = |port| Address::Ip(([127, 0, 0, 1], port).into());
    let (conn, listener, peer, local) = (client(5), Listener::Bus, ip(50_005), ip(16379));
    let accepted = Input::Accepted {
        conn,
        listener,
        peer,
        local,
    };
    node.engine.handle(node.now, accepted);
    node.receive(conn, &claim(&SlotSet::parse(slots.as_bytes()).unwrap(), 3));
}

#[test]
fn a_script_that_has_written_is_whole_in_memory_and_on_disk_after_a_failover() {
    let mut node = node(true, SETTINGS);
    begin(&mut node, "'incr', '{a}1'", "'incr', '{a}2'");
    lose(&mut node, "0-16383");
    assert_eq!(finish(&mut node), "*2 :1 :1");
    assert_eq!(node.info("role"), "slave");
    assert!(!node.engine.state.keyspace.effects.wanted);
    assert_eq!(node.run("DBSIZE"), ":2");
    node.advance(2000);
    assert_eq!(node.restart(Loss::All, 0).run("DBSIZE"), ":2");
}

#[test]
fn a_script_goes_on_only_if_it_has_written_and_only_in_the_slots_that_it_had() {
    for (owns, first, expected) in [
        (true, "'incr', '{a}1'", "*2 :1 :1"),
        (true, "'get', '{a}1'", REFUSED),
        // (The slot of this key is 0.)
        (false, "'incr', '3560'", REFUSED),
    ] {
        let mut node = node(owns, SETTINGS);
        begin(&mut node, first, "'incr', '{a}2'");
        lose(&mut node, "1-16383");
        let reply = finish(&mut node);
        assert!(reply.starts_with(expected), "{first}: {reply}");
    }
}

#[test]
fn a_demoted_synchronous_primary_does_not_acknowledge_the_script() {
    let mut node = node(true, SETTINGS);
    begin(&mut node, "'incr', '{a}1'", "'incr', '{a}2'");
    node.engine.state.config.min_replicas_to_ack = 1;
    lose(&mut node, "0-16383");
    assert_eq!(finish(&mut node), "");
    assert!(node.closed.contains(&client(1)));
    assert_eq!(node.run("DBSIZE"), ":2");
}

/// The deletion is journalled when the script ends, which must not be within the new primary's history.
#[test]
fn a_script_that_has_only_found_an_expired_key_ends_the_history() {
    for (key, goes_on) in [("other", true), ("due", false)] {
        let mut node = node(true, SETTINGS);
        node.run("DEBUG SET-ACTIVE-EXPIRE 0");
        assert_eq!(node.run("SET due 1 PX 1"), "+OK");
        node.advance(10);
        let before = node.info("master_replid");
        begin(&mut node, &format!("'get', '{key}'"), "'ping'");
        lose(&mut node, "0-16383");
        finish(&mut node);
        assert_eq!(node.info("master_replid") == before, goes_on, "{key}");
    }
}

#[test]
fn the_data_of_a_primary_waits_for_a_script() {
    let payload = &payloads(&snapshot(&["SET k new"]))[0];
    let mut node = Node::start(config(SETTINGS), Disk::default());
    node.run("SET k old");
    node.run("REPLICAOF 10.0.0.9 7000");
    let (conn, _) = asked(&mut node);
    let answer = format!("+FULLRESYNC {} 7\r\n", "a".repeat(40));
    node.receive(conn, answer.as_bytes());
    begin(&mut node, "'get', 'k'", "'get', 'k'");
    node.receive(conn, payload);
    node.turn();
    node.settle();
    assert_eq!(finish(&mut node), "*2 $3 old $3 old");
    node.advance(100);
    assert_eq!(node.run("GET k"), "$3 new");
}

/// Redis up to 6.2 may send its replicas the script instead of its effects.
#[test]
fn a_script_of_the_primary_writes_although_clients_may_not() {
    let payload = &payloads(&snapshot(&["SET k old"]))[0];
    let mut node = Node::start(config("save 3600 1"), Disk::default());
    node.run("REPLICAOF 10.0.0.9 7000");
    let (conn, _) = asked(&mut node);
    let answer = format!("+FULLRESYNC {} 7\r\n", "a".repeat(40));
    node.receive(conn, answer.as_bytes());
    node.receive(conn, payload);
    node.advance(100);
    let next = node.disk.operations;
    node.disk.faults = (next..next + 100).map(|at| (at, Fault::Full)).collect();
    node.run("BGSAVE");
    node.advance(100);
    assert!(node.run("PING").starts_with("-MISCONF"));
    let mut stream = alloc::vec::Vec::new();
    write_command(
        &mut stream,
        &[b"EVAL", b"redis.call('set', 'k', 'new')", b"0"],
    );
    node.receive(conn, &stream);
    assert_eq!(node.run("GET k"), "$3 new");
}

const CREDIT: &str = "return redis.call('incr', '{a}2')";

/// Begins a transaction as client 1, and stops in the script that comes after its first command.
fn begin_transaction(node: &mut Node, first: &str, slow_script: &str, last: &str) {
    node.join(1);
    node.hold = true;
    let slow = format!("EVAL \"for i = 1, 3e6 do end {slow_script}\" 0");
    let commands = ["MULTI", first, &slow, last, "EXEC", ""].join("\r\n");
    node.feed(1, commands.as_bytes(), 0);
    let is_busy = (0..20).any(|_| {
        node.advance(1);
        node.turn();
        node.engine.state.suspended.busy().is_some()
    });
    assert!(is_busy);
}

#[test]
fn a_transaction_that_writes_is_whole_after_a_failover() {
    let credit = format!("EVAL \"{CREDIT}\" 0");
    let declared = format!("EVAL \"#!lua\\n{CREDIT}\" 0");
    let debit = "EVAL \"return redis.call('incr', '{a}1')\" 0";
    let cases = [
        ("INCR {a}1", CREDIT, "ECHO 1"),
        ("INCR {a}1", "", &credit),
        ("INCR {a}1", "", &declared),
        (debit, "", &credit),
        ("ECHO 1", CREDIT, "INCR {a}1"),
    ];
    for (first, slow_script, last) in cases {
        let mut node = node(true, &format!("{SETTINGS}\nreplica-serve-stale-data no"));
        begin_transaction(&mut node, first, slow_script, last);
        lose(&mut node, "0-16383");
        let reply = finish(&mut node);
        assert!(!reply.contains(" -"), "{first}, {last}: {reply}");
        assert_eq!(node.info("role"), "slave");
        node.advance(2000);
        let keys = node
            .restart(Loss::All, 0)
            .engine
            .state
            .keyspace
            .store
            .database(0)
            .len();
        assert_eq!(keys, 2, "{first}, {last}");
    }
}

#[test]
fn a_transaction_that_has_only_read_does_not_write_after_a_failover() {
    let mut node = node(true, SETTINGS);
    let credit = format!("EVAL \"{CREDIT}\" 0");
    // (What held for an earlier transaction does not count.)
    for command in ["MULTI", "DEL {a}1", "EXEC"] {
        node.run(command);
    }
    begin_transaction(&mut node, "GET {a}1", CREDIT, &credit);
    lose(&mut node, "0-16383");
    assert_eq!(finish(&mut node).matches("-READONLY").count(), 2);
    assert_eq!(node.run("DBSIZE"), ":0");
}

#[test]
fn a_script_does_not_write_after_replicaof_in_its_own_transaction() {
    let mut node = Node::start(config(SETTINGS), Disk::default());
    let credit = format!("EVAL \"{CREDIT}\" 0");
    for command in ["MULTI", "SET k v", "REPLICAOF 10.0.0.9 7000", &credit] {
        node.run(command);
    }
    let reply = node.run("EXEC");
    assert!(reply.starts_with("*3 +OK +OK -READONLY"), "{reply}");
}

/// The reader's requests have waited for the script, and follow it in the same turn.
#[test]
fn a_slow_script_invalidates_keys_before_the_next_reply() {
    let mut node = Node::start(config(""), Disk::default());
    for line in ["HELLO 3", "CLIENT TRACKING ON", "GET k", "MULTI", "GET k"] {
        node.run(line);
    }
    node.join(1);
    let script = b"EVAL \"for i = 1, 3e6 do end redis.call('set', 'k', 1)\" 0\r\n";
    let reads = [(client(1), &script[..]), (client(0), b"EXEC\r\n")];
    let mut turn = node.engine.receive(&reads);
    while turn.step(node.now) {}
    drop(turn);
    node.settle();
    assert_eq!(node.heard(0), ">2 $10 invalidate *1 $1 k *1 $1 1");
}
