//! The primary of a replication group, whose members the test plays.

mod absences;

use alloc::format;
use alloc::string::String;

use super::node::{Node, client, config};
use super::replica::{acknowledge, payloads, replica_of, snapshot, synchronised};
use crate::face::ConnId;
use reprise_test_disk::{Disk, Fault, Loss};

/// A new primary. The clients 1 and 2 have begun a replica's handshake.
fn primary(lines: &str) -> Node {
    let lines = format!("repl-diskless-sync-delay 0\nmin-replicas-to-ack 1\n{lines}");
    let mut node = Node::start(config(&lines), Disk::default());
    for n in [1, 2] {
        node.join(n);
        let port = format!("REPLCONF listening-port {}", 7000 + n);
        assert_eq!(node.send(n, &port), "+OK");
    }
    node
}

/// The `n`th client reports where its data is, and the term that it has promised.
pub fn report(node: &mut Node, n: u32, position: &str, group: &str, term: &str) {
    let text = format!("{position} intact {n:016x} {group} {term}");
    node.send(n, &format!("REPLCONF GROUP \"{text}\""));
}

/// Both clients promise the primary's term, synchronise, and acknowledge each step to the new roster.
fn become_members(node: &mut Node) {
    let answer = node.send(1, "REPLCONF GROUP -");
    let mut words = answer[1..].split(' ');
    let [group, position, term] = [(); 3].map(|()| words.next().unwrap());
    for n in [1, 2] {
        report(node, n, position, group, term);
        node.feed(n, b"PSYNC ? -1\r\n", 0);
    }
    node.advance(1500);
    for n in [1, 2].repeat(5) {
        let end = node.engine.parts.keyspace.journal.end();
        acknowledge(node, n, &format!("{end}"));
    }
    let members = node.info("group_members");
    assert_eq!(members.split(',').count(), 3, "{:?}", node.log);
}

/// An election compares marks. A member that has a write without the mark after it looks no newer than one that lacks the write.
#[test]
fn a_write_is_acknowledged_only_with_the_mark_after_it() {
    let mut node = primary("");
    become_members(&mut node);
    assert_eq!(node.run("SET k 1"), "");
    let marked = node.engine.parts.keyspace.journal.data_end();
    acknowledge(&mut node, 1, &format!("{}", marked - 1));
    assert_eq!(node.heard(0), "");
    acknowledge(&mut node, 1, &format!("{marked}"));
    assert_eq!(node.heard(0), "+OK");
}

/// If power failed while it is loading, it would be a second member without data, beside the one whose disk was lost.
#[test]
fn a_new_server_takes_a_members_place_only_when_it_has_the_data() {
    let mut node = primary("");
    become_members(&mut node);
    node.lose(client(2));
    let end = node.engine.parts.keyspace.journal.data_end();
    node.join(3);
    let answer = node.send(3, "REPLCONF GROUP -");
    let mut words = answer[1..].split(' ');
    let [group, position, term] = [(); 3].map(|()| words.next().unwrap());
    report(&mut node, 3, position, group, term);
    node.feed(3, b"PSYNC ? -1\r\n", 0);
    node.advance(1500);
    // With `appendfsync always` it says 0 until its files are complete.
    acknowledge(&mut node, 3, "0");
    assert_eq!(node.engine.parts.keyspace.journal.data_end(), end);
    for n in [3, 1].repeat(5) {
        let end = node.engine.parts.keyspace.journal.end();
        acknowledge(&mut node, n, &format!("{end}"));
    }
    let members = node.info("group_members");
    let is_member = |n: u32| members.contains(&format!("{n:016x}"));
    assert_eq!([1, 2, 3].map(is_member), [true, false, true]);
}

/// It follows that member meanwhile, but its clients take it for the primary: they must not get a replica's stale answers.
#[test]
fn a_primary_that_fetches_newer_data_serves_none() {
    let mut node = primary("");
    let (group, term) = ("000000000000000b", "3.000000000000000c");
    report(&mut node, 1, &format!("{term}.7"), group, term);
    assert_eq!(node.info("group_state"), "fetching");
    for line in ["GET k", "SET k 1"] {
        let reply = node.run(line);
        assert!(reply.starts_with("-LOADING"), "{line}: {reply}");
    }
}

/// The member has no link, or a failing disk; the others may be gone.
#[test]
fn a_candidate_fetches_from_a_member_that_refuses_ping() {
    for (code, goes_on) in [("MASTERDOWN", true), ("MISCONF", true), ("LOADING", false)] {
        let mut node = primary("");
        let (group, term) = ("000000000000000b", "3.000000000000000c");
        report(&mut node, 1, &format!("{term}.7"), group, term);
        let conn = node.connected();
        node.sent(conn);
        node.receive(conn, format!("-{code} not now\r\n").as_bytes());
        assert_eq!(
            node.logged("replication can continue") == 1,
            goes_on,
            "{code}"
        );
    }
}

/// It may have the last copy. But when all servers start from a backup, the primary has data, too.
#[test]
fn only_an_empty_primary_refuses_a_replica_that_has_lost_its_name() {
    for (has_keys, capability) in [(false, "group-data"), (true, "group-data"), (false, "eof")] {
        let mut node = Node::start(config(""), Disk::default());
        if has_keys {
            assert_eq!(node.run("SET k 1"), "+OK");
        }
        assert_eq!(node.run("CONFIG SET min-replicas-to-ack 1"), "+OK");
        node.join(1);
        node.send(1, &format!("REPLCONF capa {capability}"));
        let is_refused = node.send(1, "REPLCONF GROUP -").starts_with('-');
        assert_eq!(is_refused, !has_keys && capability == "group-data");
    }
}

/// The disk of a member that has lost its data.
fn disk_of_a_member() -> Disk {
    let mut disk = Disk::default();
    let promise = b"000000000000000a 000000000000000b 3.000000000000000c";
    disk.put("replication-6379.conf", promise);
    disk
}

/// It comes back without its data, and at first without the directive. An old member has missed all that.
#[test]
fn a_member_that_took_writes_without_its_group_keeps_them() {
    let (name, group, term) = ("000000000000000a", "000000000000000b", "3.000000000000000c");
    let files = "appendonly yes\nappendfsync always";
    for (writes, restarts) in [(true, false), (true, true), (false, false)] {
        let mut node = Node::start(config(files), disk_of_a_member());
        if writes {
            assert_eq!(node.run("SET new 1"), "+OK");
        }
        if restarts {
            let lines = format!("{files}\nmin-replicas-to-ack 1");
            node = node.restart_as(config(&lines), Loss::All, 0);
        }
        assert_eq!(node.run("CONFIG SET min-replicas-to-ack 1"), "+OK");
        assert_eq!(node.info("group_myid") != name, writes);
        node.join(1);
        report(&mut node, 1, &format!("{term}.7"), group, term);
        let expected = if writes { "candidate" } else { "fetching" };
        assert_eq!(node.info("group_state"), expected, "{:?}", node.log);
    }
}

/// As the primary of its next group it would wait for the members of the last one.
#[test]
fn a_member_without_data_leaves_its_group_before_it_has_read_its_file() {
    for lines in ["cluster-enabled yes", ""] {
        for restarts in [false, true] {
            let mut node = Node::start(config(lines), disk_of_a_member());
            if lines.is_empty() {
                // It follows a server without a group.
                synchronised(&mut node, 7, &payloads(&snapshot(&["SET k 1"]))[0]);
                assert_eq!(node.run("CONFIG SET min-replicas-to-ack 1"), "+OK");
                assert_eq!(node.run("REPLICAOF NO ONE"), "+OK");
            } else {
                assert_eq!(node.run("CLUSTER RESET"), "+OK");
            }
            if restarts {
                node = node.restart(Loss::All, 0);
            }
            assert_eq!(node.run("CONFIG SET min-replicas-to-ack 1"), "+OK");
            let name = node.info("group_myid");
            assert_ne!(name, "000000000000000a", "{lines} {restarts}");
        }
    }
}

/// A primary gets its password before its replicas do. Without their stamps, nobody could tell which of them has all writes.
#[test]
fn a_member_stays_in_its_group_when_its_primary_refuses_it() {
    // (The last is a Sentinel, named by mistake.)
    for code in ["NOAUTH", "NOPERM", "ERR", "ERR unknown command"] {
        let mut node = primary("");
        become_members(&mut node);
        let members = node.info("group_members");
        assert_eq!(node.run("REPLICAOF 10.0.0.9 7000"), "+OK");
        let conn = node.connected();
        node.receive(conn, b"+PONG\r\n");
        let asked = node.sent(conn);
        let options = asked.windows(8).filter(|word| word == b"REPLCONF").count();
        node.receive(conn, format!("-{code} no\r\n").repeat(options).as_bytes());
        assert_eq!(node.info("group_members"), members, "{code}");
    }
}

/// The leader of another group answers a report.
const FOREIGN: &[u8] =
    b"+000000000000000b 3.000000000000000c.7 3.000000000000000c 3.000000000000000c.0\r\n";

/// A member with the key `old`, which has been told to follow another server; and its name.
fn redirected_member() -> (Node, String) {
    let mut node = primary("appendonly yes\nappendfsync always");
    become_members(&mut node);
    node.run("SET old 1");
    let end = node.engine.parts.keyspace.journal.end();
    acknowledge(&mut node, 1, &format!("{end}"));
    assert_eq!(node.heard(0), "+OK");
    let name = node.info("group_myid");
    assert_eq!(node.run("REPLICAOF 10.0.0.9 7000"), "+OK");
    (node, name)
}

/// Plays a primary without a group, or of another one, until the node has sent PSYNC.
fn let_it_ask(node: &mut Node, has_group: bool) -> ConnId {
    let conn = node.connected();
    node.receive(conn, b"+PONG\r\n");
    let mut sent = String::from_utf8_lossy(&node.sent(conn)).into_owned();
    for option in sent.split("REPLCONF").skip(1) {
        let offers = has_group && option.contains("version");
        node.receive(conn, if offers { b"+OK group\r\n" } else { b"+OK\r\n" });
    }
    loop {
        sent = String::from_utf8_lossy(&node.sent(conn)).into_owned();
        if sent.contains("PSYNC") {
            return conn;
        }
        assert!(sent.contains("group"), "{sent}: {:?}", node.log);
        node.receive(conn, FOREIGN);
    }
}

fn is_named_on_disk(node: &Node, name: &str) -> bool {
    let file = node.disk.content("replication-6379.conf").unwrap();
    String::from_utf8_lossy(file).contains(&format!("\n{name} "))
}

const FULL: &[u8] = b"+FULLRESYNC aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa 7\r\n";

/// Its address was mistyped, it dies, or its snapshot is damaged.
#[test]
fn a_member_stays_in_its_group_while_another_primarys_data_has_not_arrived() {
    let [payload, _] = payloads(&snapshot(&["SET new 1"]));
    let mut damaged = payload.clone();
    *damaged.last_mut().unwrap() ^= 1;
    for has_group in [false, true] {
        for bytes in [&[][..], &payload[..payload.len() - 1], &damaged] {
            let (mut node, name) = redirected_member();
            let members = node.info("group_members");
            let conn = let_it_ask(&mut node, has_group);
            node.receive(conn, &[FULL, bytes].concat());
            node.advance(100);
            node.lose(conn);
            assert_eq!(node.info("group_members"), members, "{has_group}");
            let mut node = node.restart(Loss::All, 0);
            assert_eq!(node.info("group_myid"), name);
            assert_eq!(node.info("group_members"), members);
        }
    }
}

/// After a crash it would otherwise count as a member, with data that is not the group's.
#[test]
fn a_member_takes_another_primarys_snapshot_when_it_has_left_on_its_disk() {
    let [payload, _] = payloads(&snapshot(&["MSET new 1 newer 2"]));
    for has_group in [false, true] {
        let (mut node, name) = redirected_member();
        let conn = let_it_ask(&mut node, has_group);
        node.hold = true;
        node.receive(conn, &[FULL, &payload].concat());
        for _ in 0..20 {
            node.turn();
            node.settle();
        }
        let keys = |node: &Node| node.engine.parts.keyspace.store.databases()[0].len();
        assert!(keys(&node) == 1 && is_named_on_disk(&node, &name));
        node.hold = false;
        node.advance(100);
        assert!(keys(&node) == 2 && !is_named_on_disk(&node, &name));
        assert_eq!(node.info("master_link_status"), "up");
        // The other group's primary hears its new name.
        let sent = String::from_utf8_lossy(&node.sent(conn)).into_owned();
        assert_eq!(sent.contains("000000000000000b"), has_group, "{sent}");
    }
}

/// That primary was an outsider, or has begun a new group.
#[test]
fn a_member_leaves_before_it_continues_with_another_primarys_stream() {
    let stream = b"+CONTINUE\r\n*3\r\n$3\r\nSET\r\n$3\r\nnew\r\n$1\r\n1\r\n";
    for has_group in [false, true] {
        let (mut node, name) = redirected_member();
        for reply in ["$-1", "$1 1"] {
            let conn = let_it_ask(&mut node, has_group);
            assert_eq!(is_named_on_disk(&node, &name), reply == "$-1");
            node.receive(conn, stream);
            assert_eq!(node.run("GET new"), reply, "{:?}", node.log);
        }
    }
}

/// It would count the offsets that it acknowledges from 0.
#[test]
fn a_member_never_asks_with_sync() {
    let mut node = Node::start(config("replicaof 10.0.0.9 7000"), Disk::default());
    let conn = node.connected();
    node.receive(conn, b"+PONG\r\n+OK\r\n+OK\r\n+OK group\r\n");
    let answer = b"+000000000000000b 3.000000000000000c.7 3.000000000000000c\r\n";
    for _ in 0..2 {
        node.receive(conn, answer);
    }
    assert!(node.sent(conn).ends_with(b"$2\r\n-1\r\n"), "{:?}", node.log);
    node.receive(conn, b"-NOPERM no\r\n");
    assert!(node.sent(conn).is_empty() && node.closed.contains(&conn));
}

#[test]
fn a_membership_is_over_although_its_file_cannot_be_deleted() {
    let mut node = Node::start(config(""), disk_of_a_member());
    node.disk.faults = [(node.disk.operations + 1, Fault::Io)].into();
    assert_eq!(node.run("SET new 1"), "+OK");
    assert!(node.disk.content("replication-6379.conf").is_some());
    assert_eq!(node.run("CONFIG SET min-replicas-to-ack 1"), "+OK");
    assert_eq!(node.info("group_term"), "1");
}

/// In its next shard it would wait for ever for the members of the last one.
#[test]
fn a_primary_that_is_reset_leaves_its_group() {
    let mut node = primary("cluster-enabled yes");
    assert_eq!(node.run("CLUSTER ADDSLOTS 0"), "+OK");
    become_members(&mut node);
    let name = node.info("group_myid");
    for n in [1, 2] {
        node.lose(client(n));
    }
    assert_eq!(node.run("CLUSTER RESET"), "+OK");
    assert_eq!(node.info("group_members"), "");
    assert_ne!(node.info("group_myid"), name);
    assert_eq!(node.run("CLUSTER ADDSLOTS 1"), "+OK");
    replica_of(&mut node, 5);
    acknowledge(&mut node, 5, "0");
    assert_eq!(node.info("group_state"), "leader");
}

/// It restarts before its group has a leader, and its first replica has begun another group.
#[test]
fn a_founder_keeps_the_name_that_a_replica_waits_for() {
    for has_told_its_name in [true, false] {
        let mut node = primary("");
        if has_told_its_name {
            node.send(2, "REPLCONF GROUP -");
        }
        let mut node = node.restart(Loss::All, 0);
        node.join(1);
        let other = "000000000000000b";
        report(
            &mut node,
            1,
            "0.0000000000000000.0",
            other,
            "1.000000000000000c",
        );
        let answer = node.send(1, "REPLCONF GROUP -");
        assert_eq!(&answer[1..17] != other, has_told_its_name, "{answer}");
    }
}
