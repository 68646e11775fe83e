//! `cluster-forward` to a node that the test plays.

mod sharing;
mod whole_cluster;

use alloc::format;
use alloc::vec::Vec;

use super::query::{Coverage, end_reply};
use crate::engine::tests::node::{Node, client};
use crate::face::ConnId;
use crate::features::slot_moves::tests::migration::node;
use crate::resp::Output;
use crate::testing::shown;
use crate::value::slot_set::SlotSet;

/// The replies to the greeting, and to `CLUSTER AUTHOR`. Like Redis, the node does not know that.
const GREETED: &[u8] = b"+OK\r\n-ERR unknown subcommand\r\n";
const MOVED: &[u8] = b"-MOVED 15495 127.0.0.1:1\r\n";
const ASK: &[u8] = b"-ASK 15495 127.0.0.1:1\r\n";
const TRYAGAIN: &[u8] = b"+OK\r\n-TRYAGAIN not now\r\n";

/// For a command that gets these replies in turn, each after `after_ms` milliseconds, until its time is up: the pause after
/// each reply, in milliseconds.
fn pauses(command: &str, replies: &[&[u8]], after_ms: u64) -> Vec<u64> {
    let mut node = node(false, "cluster-forward yes\ncluster-forward-timeout 1000");
    assert_eq!(node.run(command), "");
    let call = node.called_with("FORWARD");
    node.receive(call, GREETED);
    node.sent(call);
    let mut pauses = Vec::new();
    for reply in replies.iter().cycle().take(200) {
        node.advance(after_ms);
        node.receive(call, reply);
        let mut pause = 0;
        while node.sent(call).is_empty() {
            let reply = node.heard(0);
            if !reply.is_empty() {
                assert!(reply.starts_with("-CLUSTERDOWN No node"), "{reply}");
                return pauses;
            }
            node.advance(1);
            pause += 1;
        }
        pauses.push(pause);
    }
    panic!("the command never ends");
}

/// The source of a move answers ASK, and its target TRYAGAIN.
#[test]
fn the_pauses_between_attempts_grow_however_slow_the_replies_are() {
    for after_ms in [0, 30] {
        let pauses = pauses("MGET {a}1 {a}2", &[ASK, TRYAGAIN], after_ms);
        assert_eq!(pauses[..10], [0, 10, 0, 20, 0, 40, 0, 80, 0, 160]);
        assert!(pauses.iter().all(|pause| *pause <= 160), "{pauses:?}");
        let spent_ms = pauses.iter().map(|pause| pause + after_ms).sum::<u64>();
        assert!((800..1000).contains(&spent_ms), "{pauses:?}");
    }
}

#[test]
fn only_three_redirections_in_a_row_are_followed_at_once() {
    let pauses = pauses("GET {a}key", &[MOVED], 0);
    assert_eq!(pauses[..8], [0, 0, 0, 10, 0, 0, 0, 20]);
}

#[test]
fn a_blocking_command_that_is_always_redirected_ends() {
    assert_eq!(pauses("BLPOP {a}list 0", &[MOVED], 50).len(), 16);
    assert_eq!(pauses("BLPOP {a}list 0", &[MOVED], 2000), [0; 32]);
}

#[test]
fn a_forwarded_transaction_does_not_wait_for_this_nodes_replicas() {
    let mut node = node(false, "cluster-forward yes\nmin-replicas-to-ack 1");
    assert_eq!(node.run("MULTI"), "+OK");
    assert_eq!(node.run("SET {a}key 1"), "+QUEUED");
    assert_eq!(node.run("EXEC"), "");
    let call = node.called_with("FORWARD");
    node.receive(call, GREETED);
    node.receive(call, b"+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n");
    assert_eq!(node.heard(0), "*1 +OK");
}

#[test]
fn a_forwarded_transaction_follows_ask_only_if_the_source_has_none_of_its_keys() {
    let ask = "-ASK 15495 127.0.0.1:1";
    for (second, reply, follows) in [
        ("GET {a}here", "+QUEUED", false),
        ("INCR {a}here", "-NOREPLICAS Not enough", false),
        ("GET {a}left", ask, true),
        ("PING", "+QUEUED", true),
    ] {
        let mut node = node(false, "cluster-forward yes");
        for line in ["MULTI", "GET {a}gone", second, "EXEC"] {
            node.run(line);
        }
        let call = node.called_with("FORWARD");
        node.receive(call, GREETED);
        node.sent(call);
        let replies = ["+OK", ask, reply, "-EXECABORT no", ""].join("\r\n");
        node.receive(call, replies.as_bytes());
        node.advance(100);
        let next = node.sent(call);
        let has = |word| memchr::memmem::find(&next, word).is_some();
        assert!(has(b"MULTI".as_slice()), "it is sent again");
        assert_eq!(has(b"ASKING"), follows, "{second}");
    }
}

#[test]
fn a_forwarded_transaction_is_not_executed_without_its_multi() {
    let mut owner = node(false, "");
    assert_eq!(owner.run("CLIENT FORWARD OFF"), "+OK");
    assert_eq!(owner.run("ACL SETUSER default -multi"), "+OK");
    owner.receive(client(0), b"MULTI\r\nSET 06S 1\r\nEXEC\r\n");
    let refusal = owner.sent(client(0));
    owner.join(1);
    assert_eq!(owner.send(1, "EXISTS 06S"), ":0");

    let mut node = node(false, "cluster-forward yes");
    for line in ["MULTI", "SET {a}key 1", "EXEC"] {
        node.run(line);
    }
    node.heard(0);
    let call = node.called_with("FORWARD");
    node.receive(call, GREETED);
    node.receive(call, &refusal);
    let reply = node.heard(0);
    assert!(
        reply.starts_with("-IOERR") && reply.contains("NOPERM"),
        "{reply}"
    );
}

#[test]
fn a_forwarded_reply_does_not_wait_for_this_nodes_disk() {
    let settings = "cluster-forward yes\nappendonly yes\nappendfsync always";
    let mut node = node(false, settings);
    node.join(1);
    node.hold = true;
    // (The slot of this key is 0.)
    assert_eq!(node.send(1, "SET 06S 1"), "");
    assert_eq!(node.run("GET {a}key"), "");
    let call = node.called_with("FORWARD");
    node.receive(call, GREETED);
    node.receive(call, b"$-1\r\n");
    assert_eq!((node.heard(0), node.heard(1)), ("$-1".into(), "".into()));
}

/// A node that has sent the parts of a command to the other node and to itself, on these connections.
fn divided(line: &str) -> (Node, [ConnId; 2]) {
    let mut node = node(false, "cluster-forward yes\ncluster-forward-timeout 1000");
    assert_eq!(node.run(line), "");
    let calls = [(); 2].map(|()| node.called_with("FORWARD"));
    for call in calls {
        node.receive(call, GREETED);
    }
    (node, calls)
}

#[test]
fn a_write_that_loses_one_connection_closes_the_others() {
    for lost in 0..2 {
        let (mut node, calls) = divided("MSET a 1 06S 2");
        node.lose(calls[lost]);
        assert!(node.heard(0).starts_with("-IOERR"));
        assert!(node.closed.contains(&calls[1 - lost]), "{lost}");
    }
}

/// Has a node answer the command between two questions for its holdings, which are these slots with one key.
fn answer_sweep(node: &mut Node, call: ConnId, [before, after]: [&str; 2], reply: &str) {
    let holdings = |slots: &str| format!("*3\r\n:1\r\n${}\r\n{slots}\r\n:1\r\n", slots.len());
    node.sent(call);
    node.receive(
        call,
        [&holdings(before), reply, &holdings(after)]
            .concat()
            .as_bytes(),
    );
}

/// Slot 15495, that of `a`, leaves the other node while that executes the command, and comes back later.
#[test]
fn a_command_on_all_keys_is_repeated_for_a_slot_that_was_away() {
    let list = |first, second| format!("*2\r\n$1\r\n{first}\r\n$1\r\n{second}\r\n");
    for (line, [own, first, second], expected) in [
        ("FLUSHALL", ["+OK\r\n"; 3], "+OK\r\n"),
        (
            "KEYS *",
            [&list('a', 'c'), "*1\r\n$1\r\nb\r\n", &list('a', 'b')],
            &list('b', 'a'),
        ),
    ] {
        let (mut node, [other, me]) = divided(line);
        answer_sweep(&mut node, me, ["0"; 2], own);
        answer_sweep(&mut node, other, ["1-16383", "1-15494 15496-16383"], first);
        for slots in ["", "15495"] {
            let asked = shown(&node.sent(other));
            assert!(
                asked.contains("15495-15495") && !asked.contains(&line[..4]),
                "{asked}"
            );
            let holdings = format!("*3\r\n:1\r\n${}\r\n{slots}\r\n:0\r\n", slots.len());
            node.receive(other, holdings.as_bytes());
            assert_eq!(node.heard(0), "");
        }
        assert!(shown(&node.sent(other)).contains(&line[..4]) && node.sent(me).is_empty());
        answer_sweep(&mut node, other, ["15495"; 2], second);
        assert_eq!(node.heard(0), shown(expected.as_bytes()));
    }
}

#[test]
fn the_error_of_a_divided_write_says_if_a_part_was_executed() {
    let answer = |line: &str, replies: [&str; 2]| {
        let (mut node, calls) = divided(line);
        for (call, reply) in calls.into_iter().zip(replies) {
            node.receive(call, &[reply.as_bytes(), b"\r\n"].concat());
        }
        node.heard(0)
    };
    let in_part = "-OOM (other parts of the command may have been executed)";
    assert_eq!(answer("MSET a 1 06S 2", ["-OOM", "+OK"]), in_part);
    let unknown = "-ERR syntax error";
    let flushed = ["+OK", "-OOM"].map(|reply| [unknown, reply, unknown].join("\r\n"));
    assert_eq!(answer("FLUSHALL", [&flushed[0], &flushed[1]]), in_part);
    assert_eq!(answer("MSET a 1 06S 2", ["-OOM", "-OOM"]), "-OOM");
    assert_eq!(answer("EXISTS a 06S", ["-BUSY", ":1"]), "-BUSY");
}

/// A node whose client watches a key on the other one, and the connection for that.
fn watching() -> (Node, ConnId) {
    let mut node = node(false, "cluster-forward yes\ncluster-databases 2");
    assert_eq!(node.run("WATCH {a}key"), "");
    let call = node.called_with("FORWARD");
    node.receive(call, GREETED);
    node.receive(call, b"+OK\r\n");
    assert_eq!(node.heard(0), "+OK");
    node.sent(call);
    (node, call)
}

/// Only the other node knows whether that key has changed.
#[test]
fn a_transaction_that_stays_here_fails_if_its_watch_was_forwarded() {
    for end_of_forwarding in [
        "ASKING",
        "CLIENT FORWARD OFF",
        "CLIENT TRACKING ON",
        "CONFIG SET cluster-forward no",
    ] {
        let (mut node, call) = watching();
        for reply in ["*-1", "*1 :1"] {
            assert_eq!(node.run(end_of_forwarding), "+OK");
            assert_eq!(node.run("MULTI"), "+OK");
            assert_eq!(node.run("INCR 06S"), "+QUEUED");
            assert_eq!(node.run("EXEC"), reply, "{end_of_forwarding}");
        }
        assert!(node.closed.contains(&call));
    }
}

/// The connection that watches has the database, the protocol and the user that the client had then.
#[test]
fn a_transaction_is_not_sent_on_a_connection_that_no_longer_fits_its_client() {
    for (change, reply) in [
        ("SELECT 0", ""),
        ("SELECT 1", "*-1"),
        ("HELLO 3", "_"),
        ("AUTH other secret", "*-1"),
    ] {
        let (mut node, call) = watching();
        node.join(1);
        for line in [
            "CLIENT FORWARD OFF",
            "ACL SETUSER other on >secret ~{a}* +@all",
        ] {
            assert_eq!(node.send(1, line), "+OK");
        }
        for line in [change, "MULTI", "SET {a}key 1"] {
            node.run(line);
        }
        assert_eq!(node.run("EXEC"), reply, "{change}");
        assert_eq!(node.sent(call).is_empty(), !reply.is_empty(), "{change}");
    }
}

/// The other node has the index, but does not serve its slots yet. This one has not got the definition yet.
#[test]
fn an_error_of_one_shard_waits_until_all_have_answered_with_the_same_definitions() {
    let answer = |other_slots| {
        let (mut node, calls) = divided("FT.SEARCH index *");
        for (call, slots) in calls.into_iter().zip([other_slots, "0"]) {
            let mut out = Output::default();
            let coverage = Coverage {
                settled: SlotSet::parse(str::as_bytes(slots)).unwrap_or_default(),
                ..Coverage::default()
            };
            coverage.begin_reply(&mut out);
            out.error(b"No such index index");
            end_reply(&mut out, &[]);
            node.receive(call, &out.take_back(0));
        }
        node.heard(0)
    };
    assert_eq!(answer("1-16383"), "-No such index index");
    assert_eq!(answer(""), "");
}

const CALL: &str = "CLUSTER CALL 1111111111111111111111111111111111111111";

#[test]
fn a_call_passes_on_one_nodes_reply_and_keeps_the_connection() {
    let mut node = node(false, "");
    assert_eq!(node.run(&format!("{CALL} INFO keyspace")), "");
    let call = node.called_with("FORWARD");
    node.receive(call, GREETED);
    assert!(shown(&node.sent(call)).ends_with("default $5 ALONE *2 $4 INFO $8 keyspace"));
    node.receive(call, b"$3\r\nits\r\n");
    assert_eq!(node.heard(0), "$3 its");
    assert_eq!(node.run(&format!("{CALL} MEMORY SCAN 0")), "");
    assert_eq!(shown(&node.sent(call)), "*3 $6 MEMORY $4 SCAN $1 0");
    node.receive(call, b"-LOADING not now\r\n");
    assert_eq!(node.heard(0), "-LOADING not now");
}

#[test]
fn a_call_ends_if_the_node_is_silent_or_lost() {
    let mut node = node(false, "cluster-forward-timeout 5000");
    assert_eq!(node.run(&format!("{CALL} INFO")), "");
    node.called_with("FORWARD");
    node.advance(5200);
    assert!(node.heard(0).ends_with("not answered: the time is up"));
    assert_eq!(node.run(&format!("{CALL} INFO")), "");
    let call = node.called_with("FORWARD");
    node.lose(call);
    assert!(node.heard(0).starts_with("-IOERR The node has not"));
}

#[test]
fn a_call_only_asks_a_known_node_what_the_user_may_ask() {
    let mut node = node(false, "");
    for (command, error) in [
        ("FLUSHALL", "-ERR This command cannot be sent"),
        ("GET key", "-ERR This command cannot be sent"),
        (&format!("{CALL} INFO"), "-ERR This command cannot be sent"),
        ("MEMORY SCAN", "-ERR wrong number"),
        ("NOSUCH", "-ERR unknown command"),
    ] {
        let reply = node.run(&format!("{CALL} {command}"));
        assert!(reply.starts_with(error), "{command}: {reply}");
    }
    let unknown = node.run("CLUSTER CALL 127.0.0.1:1 INFO");
    assert!(unknown.starts_with("-ERR Unknown node"), "{unknown}");
    node.run("CLIENT FORWARD OFF");
    node.run("ACL SETUSER default -info");
    assert!(node.run(&format!("{CALL} INFO")).starts_with("-NOPERM"));
}
