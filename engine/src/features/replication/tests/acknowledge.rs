//! Replies that wait for replicas: `min-replicas-to-ack`.

use alloc::format;
use alloc::string::String;
use reprise_test_disk::Disk;

use super::replica::{acknowledge, payloads, replica_of, snapshot, synchronised};
use crate::engine::tests::node::{Node, client, config};

/// A primary that waits for `wanted` of its two replicas, the clients 1 and 2.
fn primary(wanted: u32) -> Node {
    let mut node = new_primary(wanted);
    let end = format!("{}", written(&node));
    for n in [1, 2] {
        acknowledge(&mut node, n, &end);
    }
    node
}

fn new_primary(wanted: u32) -> Node {
    let lines = format!("repl-diskless-sync-delay 0\nmin-replicas-to-ack {wanted}");
    let mut node = Node::start(config(&lines), Disk::default());
    for n in [1, 2] {
        replica_of(&mut node, n);
        acknowledge(&mut node, n, "0"); // It has loaded the snapshot, but has nothing on disk yet.
    }
    node.join(3);
    node.settle();
    node
}

/// A new primary's journal is empty, but its data may come from files or from an old primary.
#[test]
fn nothing_is_shown_before_replicas_have_acknowledged_what_was_found() {
    let mut node = new_primary(2);
    assert_eq!(node.run("GET k"), "");
    let end = format!("{}", written(&node));
    for n in [1, 2] {
        assert_eq!(node.heard(0), "");
        acknowledge(&mut node, n, &end);
    }
    assert_eq!(node.heard(0), "$-1");
    assert_eq!(node.run("GET k"), "$-1");
}

/// The offset that replicas have to acknowledge: the end of the data, or 1 in an empty journal.
fn written(node: &Node) -> u64 {
    crate::replication::to_acknowledge(&node.engine.state.keyspace.journal)
}

#[test]
fn replies_wait_until_enough_replicas_have_acknowledged() {
    let mut node = primary(2);
    let before = node.engine.state.keyspace.journal.end();
    assert_eq!(node.run("SET k 1"), "");
    let end = written(&node);
    for n in [1, 2] {
        let sent = node.heard(n);
        assert!(sent.contains("GETACK"), "it is asked at once: {sent:?}");
    }
    acknowledge(&mut node, 1, &format!("{}", end));
    assert_eq!(node.heard(0), "", "one of two");
    acknowledge(&mut node, 2, &format!("{}", before + 20));
    assert_eq!(node.heard(0), "", "not the whole command");
    acknowledge(&mut node, 2, &format!("{end}"));
    assert_eq!(node.heard(0), "+OK");
}

/// A replica that was cut off and has connected again has two links, until the old one times out.
#[test]
fn a_server_counts_once() {
    let mut node = primary(2);
    node.lose(client(2));
    node.join(5);
    for line in [
        "REPLCONF listening-port 7001",
        "REPLCONF capa eof capa psync2",
    ] {
        assert_eq!(node.send(5, line), "+OK");
    }
    node.feed(5, b"PSYNC ? -1\r\n", 0);
    node.advance(1500);
    acknowledge(&mut node, 5, "0");
    let refused = "-NOREPLICAS Not enough good replicas to write.";
    assert_eq!(node.run("SET k 1"), refused);
    assert_eq!(node.run("CONFIG SET min-replicas-to-ack 1"), "+OK");
    node.run("SET k 1");
    let end = format!("{}", written(&node));
    acknowledge(&mut node, 1, &end);
    acknowledge(&mut node, 5, &end);
    assert_eq!(node.heard(0), "+OK");
    assert_eq!(node.run("WAIT 2 1"), "");
    node.advance(2);
    assert_eq!(node.heard(0), ":1");
}

#[test]
fn a_node_of_a_cluster_counts_once_at_any_address() {
    let mut node = primary(1);
    node.lose(client(1));
    node.lose(client(2));
    let replicas = [(5, "a"), (6, "a"), (7, "b")];
    for (n, name) in replicas {
        node.join(n);
        let name = name.repeat(40);
        let options = format!("REPLCONF listening-port 700{n} capa eof capa from={name}");
        assert_eq!(node.send(n, &options), "+OK");
        node.feed(n, b"PSYNC ? -1\r\n", 0);
        node.advance(1500);
        acknowledge(&mut node, n, "0");
    }
    node.run("SET k 1");
    let end = format!("{}", written(&node));
    for (n, _) in replicas {
        acknowledge(&mut node, n, &end);
    }
    assert_eq!(node.heard(0), "+OK");
    assert_eq!(node.run("WAIT 3 1"), "");
    node.advance(2);
    assert_eq!(node.heard(0), ":2");
}

/// The replica asks for what follows the data in its memory, which a power failure would take back.
#[test]
fn a_replica_that_continues_has_acknowledged_nothing_yet() {
    let mut node = primary(1);
    assert_eq!(node.run("SET k 1"), "");
    let state = &node.engine.state;
    let (id, end) = (
        state.replication.ids().current(),
        state.keyspace.journal.end(),
    );
    node.lose(client(1));
    node.join(5);
    assert_eq!(node.send(5, "REPLCONF listening-port 7001"), "+OK");
    let sent = node.send(5, &format!("PSYNC {id} {}", end + 1));
    assert!(sent.starts_with("+CONTINUE"), "{sent}");
    assert_eq!(node.heard(0), "");
    assert!(sent.contains("GETACK"), "it is asked at once: {sent}");
    acknowledge(&mut node, 5, &format!("{end}"));
    assert_eq!(node.heard(0), "+OK");
}

#[test]
fn reads_wait_for_the_writes_that_they_show() {
    let mut node = primary(1);
    node.run("SET k 1");
    assert_eq!(node.send(3, "GET k"), "");
    node.join(4);
    assert_eq!(
        node.send(4, "CLIENT DIRTY-READS ON"),
        "+OK",
        "it shows no data"
    );
    let end = written(&node);
    acknowledge(&mut node, 1, &format!("{end}"));
    assert_eq!(node.heard(3), "$1 1");
    node.run("SET k 2");
    assert_eq!(node.send(3, "GET k"), "");
    assert_eq!(node.send(4, "GET k"), "$1 2");
    assert_eq!(node.send(4, "INCR k"), "", "its writes wait");
}

#[test]
fn a_transaction_waits_for_what_a_script_without_writes_shows() {
    let mut node = primary(1);
    let script = r##""#!lua flags=no-writes\nreturn redis.call('get', 'k')""##;
    assert_eq!(node.run("MULTI"), "+OK");
    assert_eq!(node.run(&format!("EVAL {script} 0")), "+QUEUED");
    assert_eq!(node.send(3, "SET k 1"), "");
    assert_eq!(node.run("EXEC"), "");
    let end = written(&node);
    acknowledge(&mut node, 1, &format!("{end}"));
    assert_eq!(node.heard(0), "*1 $1 1");
}

#[test]
fn a_queued_function_that_is_replaced_by_a_writing_one_waits_as_a_write() {
    let mut node = primary(1);
    let load = |node: &mut Node, flags: &str| {
        let callback = "function() return redis.call('incr', 'k') end";
        let function = format!("{{function_name='f', callback={callback}, flags={{{flags}}}}}");
        let library = format!("#!lua name=l\\nredis.register_function{function}");
        node.send(3, &format!("FUNCTION LOAD REPLACE \"{library}\""));
        let end = written(node);
        acknowledge(node, 1, &format!("{end}"));
        assert_eq!(node.heard(3), "$1 l");
        end
    };
    load(&mut node, "'no-writes'");
    assert_eq!(node.run("MULTI"), "+OK");
    assert_eq!(node.run("FCALL f 0"), "+QUEUED");
    let before = load(&mut node, "");
    assert_eq!(node.send(3, "CLIENT PAUSE 500 WRITE"), "+OK");
    assert_eq!(node.run("EXEC"), "");
    assert_eq!(written(&node), before, "for the end of the pause");
    node.advance(700);
    assert_eq!(node.heard(0), "", "and for a replica");
    let end = written(&node);
    acknowledge(&mut node, 1, &format!("{end}"));
    assert_eq!(node.heard(0), "*1 :1");
}

/// What a Sentinel sends to a server that it watches or promotes: if it had to wait, the server would count as dead.
#[test]
fn commands_without_data_do_not_wait() {
    let mut node = primary(1);
    node.run("SET k 1");
    assert_eq!(node.send(3, "PUBLISH channel text"), ":0");
    let transaction = |node: &mut Node, line: &str| {
        node.send(3, "MULTI");
        node.send(3, line);
        node.send(3, "EXEC")
    };
    assert_eq!(transaction(&mut node, "REPLICAOF NO ONE"), "*1 +OK");
    assert_eq!(node.send(3, "PING"), "+PONG");
    assert_eq!(transaction(&mut node, "GET k"), "", "it shows the write");
}

#[test]
fn without_enough_replicas_writes_are_refused() {
    let mut node = primary(2);
    node.lose(client(2));
    let refused = "-NOREPLICAS Not enough good replicas to write.";
    assert_eq!(node.run("SET k 1"), refused);
    assert_eq!(node.run("CONFIG SET min-replicas-to-ack 1"), "+OK");
    assert_eq!(node.run("SET k 1"), "");
    node.send(3, "CONFIG SET min-replicas-to-ack 0");
    assert_eq!(node.heard(0), "+OK", "nobody has to be waited for any more");
}

#[test]
fn after_the_timeout_replies_leave_alone_until_replicas_have_caught_up() {
    let mut node = primary(2);
    node.run("CONFIG SET min-replicas-ack-timeout 50");
    assert_eq!(node.run("SET k 1"), "");
    node.advance(49);
    assert_eq!(node.heard(0), "");
    node.advance(2);
    assert_eq!(node.heard(0), "+OK");
    assert_eq!(node.logged("replies do not wait for them"), 1);
    assert_eq!(node.info("min_replicas_ack_state"), "alone");
    node.lose(client(2));
    assert_eq!(
        node.run("SET k 2"),
        "+OK",
        "a missing replica is a late one"
    );
    assert_eq!(node.run("CONFIG SET min-replicas-to-ack 1"), "+OK");
    let end = written(&node);
    acknowledge(&mut node, 1, &format!("{end}"));
    assert_eq!(node.logged("acknowledge writes again"), 1);
    assert_eq!(node.info("min_replicas_ack_state"), "waiting");
    assert_eq!(node.info("min_replicas_ack_timeouts"), "1");
    assert_eq!(node.run("SET k 3"), "");
}

/// A write that only the old primary has must not be acknowledged by the journal of the new one.
#[test]
fn a_deposed_primary_acknowledges_nothing() {
    let mut node = primary(1);
    assert_eq!(node.run("SET k 1"), "");
    assert_eq!(node.send(3, "REPLICAOF 10.0.0.9 7000"), "+OK");
    node.advance(2000);
    assert_eq!(node.heard(0), "");
    assert!(node.closed.contains(&client(0)), "{:?}", node.closed);
}

/// (With a time-out, a write without replicas is executed, and its reply waits.)
#[test]
fn acknowledgements_do_not_outlast_a_time_as_a_replica() {
    let lines = "repl-diskless-sync-delay 0\nmin-replicas-to-ack 1\nmin-replicas-ack-timeout 60000";
    let mut node = Node::start(config(lines), Disk::default());
    replica_of(&mut node, 1);
    node.run(&format!("SET k {}", "x".repeat(1000)));
    let end = format!("{}", written(&node));
    acknowledge(&mut node, 1, &end);
    assert_eq!(node.heard(0), "+OK");
    synchronised(&mut node, 7, &payloads(&snapshot(&["SET a 1"]))[0]);
    assert_eq!(node.run("REPLICAOF NO ONE"), "+OK");
    assert_eq!(
        node.run("SET k 1"),
        "",
        "its offset is lower, but no replica has it"
    );
}

/// The actions of replication wait for the end of the reload.
#[test]
fn a_primary_that_is_demoted_as_a_reload_begins_acknowledges_nothing() {
    let mut node = primary(1);
    assert_eq!(node.run("SET k 1"), "");
    node.feed(3, b"REPLICAOF 10.0.0.9 7000\r\nDEBUG RELOAD\r\n", 0);
    node.advance(100);
    assert_eq!(node.logged("DB reloaded"), 1);
    assert_eq!(node.heard(0), "");
    assert!(node.closed.contains(&client(0)));
}

#[test]
fn the_operator_who_demotes_a_primary_is_answered() {
    let settings = config("appendonly yes\nappendfsync always\nmin-replicas-to-ack 1");
    let mut node = Node::start(settings, Disk::default());
    assert_eq!(node.run("REPLICAOF 10.0.0.9 7000"), "+OK");
    assert_eq!(node.run("PING"), "+PONG");
}

#[test]
fn a_replica_that_syncs_always_acknowledges_what_is_durable() {
    let payload = &payloads(&snapshot(&["SET old 1"]))[0];
    let settings = config("appendonly yes\nappendfsync always");
    let mut node = Node::start(settings, Disk::default());
    let conn = synchronised(&mut node, 1000, payload);
    node.advance(1000);
    node.sent(conn);
    node.hold = true;
    let set = b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\n1\r\n";
    let ask = b"*3\r\n$8\r\nREPLCONF\r\n$6\r\nGETACK\r\n$1\r\n*\r\n";
    node.receive(conn, &[&set[..], ask].concat());
    assert_eq!(node.run("GET k"), "", "nor is it shown");
    let early = String::from_utf8(node.sent(conn)).unwrap();
    assert!(early.contains("ACK\r\n$4\r\n1000\r\n"), "{early}");
    node.hold = false;
    node.settle();
    let late = String::from_utf8(node.sent(conn)).unwrap();
    let end = 1000 + set.len() + ask.len();
    assert!(late.contains(&format!("ACK\r\n$4\r\n{end}\r\n")), "{late}");
}

/// A primary whose replica, client 1, has acknowledged this write.
fn primary_after(line: &str) -> Node {
    let mut node = primary(1);
    assert_eq!(node.run(line), "");
    let end = written(&node);
    acknowledge(&mut node, 1, &format!("{end}"));
    assert_eq!(node.heard(0), "+OK");
    node
}

/// The reply that a new client gets at once to the last of these lines.
fn ask(node: &mut Node, lines: &[&str]) -> String {
    let n = 100 + node.engine.state.sessions.clients.iter().count() as u32;
    node.join(n);
    lines
        .iter()
        .fold(String::new(), |_, line| node.send(n, line))
}

#[test]
fn a_write_that_waits_holds_up_only_reads_of_its_keys() {
    let mut node = primary_after("MSET old 1 gone 1 renamed 1");
    node.feed(0, b"SET k 1\r\nDEL gone\r\nRENAME renamed target\r\n", 0);
    node.lose(client(1));
    node.advance(5000);
    assert_eq!(ask(&mut node, &["GET old"]), "$1 1");
    assert_eq!(ask(&mut node, &["MGET old missing"]), "*2 $1 1 $-1");
    assert_eq!(ask(&mut node, &["MULTI", "GET old", "EXEC"]), "*1 $1 1");
    for line in [
        "GET k",
        "MGET old k",
        "EXISTS gone",
        "GET renamed",
        "GET target",
        "DBSIZE",
        "SORT_RO missing BY *",
        "EVAL_RO \"return redis.call('get', 'k')\" 1 old",
    ] {
        assert_eq!(ask(&mut node, &[line]), "", "{line}");
    }
    assert_eq!(ask(&mut node, &["MULTI", "GET old", "GET k", "EXEC"]), "");
    assert_eq!(node.heard(0), "");
}

#[test]
fn a_read_waits_for_a_flush_and_for_an_expiry() {
    for line in ["FLUSHDB", "SWAPDB 0 1", "PING"] {
        let mut node = primary_after("SET old 1");
        assert_eq!(node.run("DEBUG SET-ACTIVE-EXPIRE 0"), "+OK");
        assert_eq!(node.run("SET k 1 PX 100"), "");
        let end = written(&node);
        acknowledge(&mut node, 1, &format!("{end}"));
        assert_eq!(node.heard(0), "+OK");
        node.run(line);
        node.advance(200);
        let expected = if line == "PING" { "$1 1" } else { "" };
        assert_eq!(ask(&mut node, &["GET old"]), expected, "{line}");
        assert_eq!(ask(&mut node, &["GET k"]), "", "{line}");
    }
}

/// In earlier releases these settings made a replication group, whose failovers lost nothing.
#[test]
fn a_server_does_not_replicate_with_the_group_of_an_earlier_release_unawares() {
    for (lines, is_refused) in [
        ("min-replicas-to-ack 1", true),
        (
            "min-replicas-to-ack 1\nmin-replicas-ack-timeout 1000",
            false,
        ),
        ("", false),
    ] {
        let mut node = Node::start(config(lines), Disk::default());
        let reply = node.run("REPLCONF capa eof capa group-data");
        assert_eq!(reply.starts_with("-NOMASTERLINK"), is_refused, "{reply}");
        assert_eq!(node.run("REPLICAOF 10.0.0.9 7000"), "+OK");
        let conn = node.connected();
        node.receive(conn, b"+PONG\r\n+OK\r\n+OK\r\n+OK group\r\n");
        let asks = node.sent(conn).windows(5).any(|word| word == b"PSYNC");
        assert_eq!(asks, !is_refused, "{lines}");
        assert_eq!(
            node.logged("runs an earlier release"),
            usize::from(is_refused)
        );
    }
}
