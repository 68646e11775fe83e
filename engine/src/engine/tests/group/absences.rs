//! Members that stop, fall silent, lose their files or come late.

use alloc::format;
use alloc::string::String;

use super::super::node::{Node, client, config};
use super::super::replica::acknowledge;
use super::{become_members, primary, report};
use crate::face::{ConnId, Input};
use reprise_test_disk::{Disk, Loss};

const LAZY: &str = "appendonly yes\nappendfsync everysec";

/// These clients acknowledge all, and each step that follows from that.
fn acknowledge_all(node: &mut Node, clients: &[u32]) {
    for n in clients.repeat(5) {
        let end = node.engine.parts.keyspace.journal.end();
        acknowledge(node, n, &format!("{end}"));
    }
}

/// The `n`th client connects from a port, and promises the primary's term under the name `n`.
fn vote(node: &mut Node, n: u32, port: u16) {
    node.join(n);
    node.send(n, &format!("REPLCONF listening-port {port}"));
    let answer = node.send(n, "REPLCONF GROUP -");
    let mut words = answer[1..].split(' ');
    let [group, position, term] = [(); 3].map(|()| words.next().unwrap());
    report(node, n, position, group, term);
}

/// It also synchronises. `others` stay in touch meanwhile.
fn follow(node: &mut Node, n: u32, port: u16, others: &[u32]) {
    vote(node, n, port);
    node.feed(n, b"PSYNC ? -1\r\n", 0);
    node.advance(1500);
    acknowledge_all(node, &[others, &[n]].concat());
}

/// The leader of the members 1 and 2, with the key `old`.
fn trio(lines: &str) -> Node {
    let mut node = primary(lines);
    become_members(&mut node);
    write(&mut node, "SET old 1", &[1, 2]);
    node
}

/// The leader of the member 1, with the key `old`.
fn pair(lines: &str) -> Node {
    let mut node = primary(lines);
    node.lose(client(1));
    follow(&mut node, 1, 7001, &[]);
    write(&mut node, "SET old 1", &[1]);
    node
}

fn write(node: &mut Node, line: &str, members: &[u32]) {
    assert_eq!(node.run(line), "");
    acknowledge_all(node, members);
    assert_eq!(node.heard(0), "+OK");
}

/// The reply that a new client gets at once.
fn ask(node: &mut Node, lines: &[&str]) -> String {
    let n = 100 + node.engine.parts.sessions.clients.iter().count() as u32;
    node.join(n);
    lines
        .iter()
        .fold(String::new(), |_, line| node.send(n, line))
}

fn members(node: &mut Node) -> [bool; 3] {
    let members = node.info("group_members");
    [1, 2, 3].map(|n| members.contains(&format!("{n:016x}")))
}

// ── An orderly stop ─────────────────────────────────────────────────────────────────────────────

fn stop(mut node: Node, line: &str) -> Node {
    node.run(line);
    if node.exited.is_none() {
        node.advance(100);
    }
    assert_eq!(node.exited, Some(0), "{line}: {:?}", node.log.last());
    node.restart(Loss::All, 0)
}

/// Whether a restarted primary leads with one of its two replicas.
fn counts_itself(node: &mut Node) -> bool {
    vote(node, 1, 7001);
    node.info("group_state") == "leader"
}

#[test]
fn an_orderly_stop_forgets_nothing() {
    for (lines, line, is_intact) in [
        (LAZY, "SHUTDOWN NOW", true),
        ("appendonly yes\nappendfsync no", "SHUTDOWN NOW", true),
        ("", "SHUTDOWN NOW SAVE", true),
        ("", "SHUTDOWN NOW NOSAVE", false),
    ] {
        let mut node = trio(lines);
        assert_eq!(node.run("SAVE"), "+OK");
        write(&mut node, "SET new 1", &[1]);
        let mut node = stop(node, line);
        assert_eq!(counts_itself(&mut node), is_intact, "{lines}: {line}");
    }
}

#[test]
fn a_crash_after_an_orderly_stop_may_forget() {
    let mut node = stop(trio(LAZY), "SHUTDOWN NOW");
    assert!(counts_itself(&mut node));
    assert!(!counts_itself(&mut node.restart(Loss::All, 0)));
}

#[test]
fn a_shutdown_that_is_aborted_is_no_orderly_stop() {
    let mut node = trio(LAZY);
    node.join(3);
    node.hold = true;
    node.run("SHUTDOWN NOW");
    let says_complete = |node: &Node| {
        let file = node.disk.content("replication-6379.conf").unwrap();
        String::from_utf8_lossy(file).contains("complete yes")
    };
    while !says_complete(&node) {
        assert!(node.answer_one() && node.exited.is_none());
        while let Some(effect) = node.engine.poll_effect() {
            node.apply_effect(effect);
        }
    }
    node.feed(3, b"SHUTDOWN ABORT\r\n", 0);
    node.settle();
    node.hold = false;
    node.settle();
    assert_eq!(node.exited, None);
    assert!(!counts_itself(&mut node.restart(Loss::All, 0)));
}

#[test]
fn what_a_crash_forgets_depends_on_the_policy_before_it() {
    let always = "min-replicas-to-ack 1\nappendonly yes\nappendfsync always";
    for policy in ["always", "everysec"] {
        let mut node = trio(LAZY);
        assert_eq!(node.run(&format!("CONFIG SET appendfsync {policy}")), "+OK");
        write(&mut node, "SET new 1", &[1]);
        let mut node = node.restart_as(config(always), Loss::All, 0);
        assert_eq!(counts_itself(&mut node), policy == "always");
    }
}

// ── Reads beside a write that waits ─────────────────────────────────────────────────────────────

#[test]
fn a_write_that_waits_holds_up_only_reads_of_its_keys() {
    let mut node = pair("");
    write(&mut node, "MSET gone 1 renamed 1", &[1]);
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
        let mut node = pair("");
        assert_eq!(node.run("DEBUG SET-ACTIVE-EXPIRE 0"), "+OK");
        write(&mut node, "SET k 1 PX 100", &[1]);
        node.run(line);
        node.advance(200);
        let expected = if line == "PING" { "$1 1" } else { "" };
        assert_eq!(ask(&mut node, &["GET old"]), expected, "{line}");
        assert_eq!(ask(&mut node, &["GET k"]), "", "{line}");
    }
}

#[test]
fn a_primary_that_stands_again_shows_no_key() {
    let mut node = trio("");
    let answer = node.send(0, "REPLCONF GROUP -");
    let mut words = answer[1..].split(' ');
    let [group, position] = [(); 2].map(|()| words.next().unwrap());
    node.join(3);
    report(&mut node, 3, position, group, "9.000000000000000c");
    assert_eq!(node.info("group_state"), "candidate");
    assert_eq!(ask(&mut node, &["GET old"]), "");
}

// ── Members that are gone ───────────────────────────────────────────────────────────────────────

#[test]
fn a_server_that_returns_under_a_new_name_replaces_its_old_one() {
    for port in [7001, 7003] {
        let mut node = pair("");
        node.lose(client(1));
        follow(&mut node, 3, port, &[]);
        assert_eq!(members(&mut node), [port != 7001, false, true]);
        assert_eq!(node.info("group_spare_members"), "0");
    }
}

#[test]
fn only_members_that_are_heard_are_spare() {
    let mut node = trio("");
    assert_eq!(node.info("group_spare_members"), "1");
    node.advance(2000);
    acknowledge_all(&mut node, &[1]);
    assert_eq!(node.info("group_spare_members"), "0");
    let status = node.run("GROUP STATUS");
    for (port, health) in [(7001, "$2 ok"), (7002, "$6 absent")] {
        let member = format!("127.0.0.1:{port} $4 role $8 follower $6 health {health}");
        assert!(status.contains(&member), "{status}");
    }
    acknowledge_all(&mut node, &[2]);
    assert_eq!(node.info("group_spare_members"), "1");
}

#[test]
fn an_operator_removes_a_member_that_is_away() {
    for which in ["0000000000000002", "127.0.0.1:7002"] {
        let mut node = trio("");
        let order = format!("GROUP REMOVE {which}");
        assert!(node.run(&order).starts_with("-ERR That member is there"));
        assert!(
            node.run("GROUP REMOVE x")
                .starts_with("-ERR The group has no")
        );
        node.advance(2000);
        assert!(node.run(&order).starts_with("-NOREPLICAS"));
        acknowledge_all(&mut node, &[1]);
        write(&mut node, &order, &[1]);
        assert_eq!(members(&mut node), [true, false, false]);
        let mut node = node.restart(Loss::All, 0);
        assert!(node.run(&order).starts_with("-ERR Only a primary that has"));
    }
}

// ── A primary that is cut off ───────────────────────────────────────────────────────────────────

#[test]
fn a_write_without_effect_is_confirmed_like_any_other() {
    let script = "EVAL \"return redis.call('exists', 'session')\" 0";
    for (lines, reply) in [
        (&["DEL session"][..], ":0"),
        (&["SET old 2 NX"], "$-1"),
        (&[script], ":0"),
        (&["MULTI", "DEL session", "EXEC"], "*1 :0"),
    ] {
        let mut node = trio("");
        let before = node.engine.parts.keyspace.journal.end();
        let replies = lines.iter().map(|line| node.run(line));
        assert_eq!(replies.last().unwrap(), "", "{lines:?}");
        acknowledge(&mut node, 1, &format!("{before}"));
        assert_eq!(node.heard(0), "");
        acknowledge_all(&mut node, &[1]);
        assert_eq!(node.heard(0), reply);
    }
}

#[test]
fn the_writes_without_effect_of_one_turn_share_a_mark() {
    let growth = |requests: usize| {
        let mut node = trio("");
        let before = node.engine.parts.keyspace.journal.data_end();
        node.feed(0, &b"DEL session\r\n".repeat(requests), 0);
        assert_eq!(ask(&mut node, &["DBSIZE"]), "");
        node.engine.invariants();
        node.engine.parts.keyspace.journal.data_end() - before
    };
    assert_eq!(growth(20), growth(1));
}

#[test]
fn reads_wait_and_then_fail_while_there_may_be_a_successor() {
    let mut node = trio("");
    node.advance(1400);
    assert_eq!(node.run("GET old"), "$1 1");
    node.advance(200);
    assert_eq!(node.run("GET old"), "");
    acknowledge_all(&mut node, &[2]);
    assert_eq!(node.heard(0), "$1 1");
    node.advance(1600);
    assert_eq!(node.run("GET old"), "");
    node.advance(1000);
    assert!(node.heard(0).starts_with("-MASTERDOWN"));
    assert!(
        node.run("EVAL_RO \"return 1\" 0")
            .starts_with("-MASTERDOWN")
    );
    assert_eq!(node.run("PING"), "+PONG");
    assert_eq!(
        ask(&mut node, &["CLIENT DIRTY-READS ON", "GET old"]),
        "$1 1"
    );
    acknowledge_all(&mut node, &[1]);
    assert_eq!(node.run("GET old"), "$1 1");
}

/// Ends the connections that the node has asked for, with these reasons.
fn fail_calls(node: &mut Node, reasons: [&str; 2]) {
    for reason in reasons.into_iter().cycle() {
        let Some(conn) = node.asked_for.pop_front() else {
            return;
        };
        let reason = reason.into();
        node.engine.handle(node.now, Input::Closed { conn, reason });
        node.settle();
    }
}

#[test]
fn reads_go_on_while_no_other_member_runs() {
    for second in ["Connection refused", "No route to host"] {
        let mut node = trio("");
        for n in [1, 2] {
            node.lose(client(n));
        }
        for _ in 0..50 {
            fail_calls(&mut node, ["Connection refused", second]);
            node.advance(100);
        }
        let is_served = node.run("GET old") == "$1 1";
        assert_eq!(is_served, second == "Connection refused");
        // One of them starts, and follows another server.
        if is_served {
            node.connected();
        }
        node.advance(3000);
        fail_calls(&mut node, ["Connection refused"; 2]);
        assert!(node.run("GET old").starts_with("-MASTERDOWN"));
    }
}

// ── A member that comes late ────────────────────────────────────────────────────────────────────

/// The client 3 reports data of another group, with so many members. Returns the answer.
fn come_late(node: &mut Node, members: usize) -> String {
    node.join(3);
    let options = format!("listening-port 7003 capa group-data capa group-size={members}");
    assert_eq!(node.send(3, &format!("REPLCONF {options}")), "+OK");
    let text = "3.000000000000000c.7 intact 0000000000000003 000000000000000b 3.000000000000000c";
    node.send(3, &format!("REPLCONF GROUP \"{text}\""))
}

#[test]
fn a_group_that_began_empty_gives_way_to_a_latecomers_data() {
    let mut node = primary("");
    node.lose(client(1));
    follow(&mut node, 1, 7001, &[]);
    assert_eq!(node.info("group_state"), "leader");
    assert!(come_late(&mut node, 3).starts_with('-'));
    assert!(node.engine.parts.replication.is_fetching());
}

#[test]
fn a_group_that_was_written_to_leaves_a_latecomer_alone() {
    let mut node = pair("");
    assert!(come_late(&mut node, 3).contains("GROUP JOIN"));
    assert!(
        node.run("GROUP STATUS")
            .contains("127.0.0.1:7003 has the data")
    );
    assert_eq!(node.run("GET old"), "$1 1");
    node.lose(client(3));
    assert!(come_late(&mut node, 2).starts_with('+'), "it is no remnant");
}

/// That is how a backup is restored, and how a group goes on without its quorum.
#[test]
fn a_group_that_began_with_data_replaces_any_other() {
    let mut node = Node::start(config("repl-diskless-sync-delay 0"), Disk::default());
    assert_eq!(node.run("SET k 1"), "+OK");
    assert_eq!(node.run("CONFIG SET min-replicas-to-ack 1"), "+OK");
    follow(&mut node, 1, 7001, &[]);
    assert!(come_late(&mut node, 3).starts_with('+'));
}

/// Whether the node says in its next handshake that it may have the last copy of its group's data.
fn claims_last_copy(node: &mut Node) -> (ConnId, bool) {
    let conn = node.connected();
    node.receive(conn, b"+PONG\r\n");
    let sent = String::from_utf8_lossy(&node.sent(conn)).into_owned();
    (conn, sent.contains("group-size=3"))
}

#[test]
fn a_member_claims_the_last_copy_unless_it_was_sent_away() {
    for is_working in [true, false] {
        let mut node = trio("");
        node.advance(if is_working { 0 } else { 3000 });
        assert_eq!(node.run("REPLICAOF 10.0.0.9 7000"), "+OK");
        let (conn, claims) = claims_last_copy(&mut node);
        assert_eq!(claims, !is_working);
        node.lose(conn);
        assert_eq!(node.run("GROUP JOIN"), "+OK");
        assert!(!claims_last_copy(&mut node).1);
    }
}
