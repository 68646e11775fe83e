//! Concurrent saves, and what start-up finds.

use alloc::format;
use alloc::string::String;

use super::node::{Node, client, config};
use super::replica::{asked, hello};
use crate::face::Input;
use crate::persistence::tests::disk::{Disk, Loss};

/// A replica that asks during an earlier save gets a snapshot that matches its offset, however far that save is.
#[test]
fn replica_gets_no_file_of_an_earlier_save() {
    for answers in 0..15 {
        let settings = "repl-diskless-sync no\nrepl-diskless-sync-delay 0\nrdbcompression no";
        let mut node = Node::start(config(settings), Disk::default());
        node.run("SET a old");
        node.hold = true;
        node.run("BGSAVE");
        for _ in 0..answers {
            node.turn();
            node.settle();
            node.answer_one();
        }
        node.run("SET a new");
        hello(&mut node, 1);
        node.settle();
        node.hold = false;
        node.advance(3000);
        let sent = node.sent(client(1));
        let text = String::from_utf8_lossy(&sent);
        let from = text.find("+FULLRESYNC").expect("a full copy");
        let mut replica = Node::start(config(""), Disk::default());
        replica.run("REPLICAOF 10.0.0.9 7000");
        let (conn, _) = asked(&mut replica);
        replica.receive(conn, &sent[from..]);
        replica.advance(100);
        assert_eq!(replica.run("GET a"), "$3 new", "after {answers} answers");
    }
}

/// The same for SAVE: it replies when its own snapshot is complete.
#[test]
fn save_replies_after_its_own_snapshot() {
    let mut saved = 0;
    for answers in 0..15 {
        let mut node = Node::start(config(""), Disk::default());
        node.run("SET a old");
        node.hold = true;
        node.run("BGSAVE");
        for _ in 0..answers {
            node.turn();
            node.settle();
            node.answer_one();
        }
        node.run("SET a new");
        node.join(1);
        let mut reply = node.send(1, "SAVE");
        if reply.starts_with("-ERR Background save already in progress") {
            continue;
        }
        saved += 1;
        for _ in 0..100 {
            if !reply.is_empty() {
                break;
            }
            node.turn();
            node.settle();
            node.answer_one();
            reply = node.heard(1);
        }
        assert_eq!(reply, "+OK", "after {answers} answers");
        let mut again = node.restart(Loss::All, 0);
        assert_eq!(again.run("GET a"), "$3 new", "after {answers} answers");
    }
    assert!(saved > 0);
}

/// If `appendonly` is switched on in the configuration file, the server begins with its RDB snapshot, and loses no
/// data if the power fails at any time.
#[test]
fn enabling_aof_keeps_the_rdb_data() {
    let mut before = Node::start(config(""), Disk::default());
    before.run("MSET a 1 b 2");
    assert_eq!(before.run("SAVE"), "+OK");
    for preamble in ["yes", "no"] {
        let on = config(&format!(
            "appendonly yes\nappendfsync always\naof-use-rdb-preamble {preamble}"
        ));
        for answers in 0..60 {
            for loss in [Loss::All, Loss::Nothing, Loss::Chance(3)] {
                let mut node = Node::cold(on.clone(), before.disk.clone(), before.now);
                node.hold = true;
                for _ in 0..answers {
                    node.settle();
                    node.answer_one();
                    node.turn();
                }
                node.settle();
                let written = node.run("SET c 3") == "+OK";
                let mut again = node.restart(loss, 0);
                assert_eq!(again.exited, None, "{answers} {loss:?}: {:?}", again.log);
                let expected = if written {
                    "*3 $1 1 $1 2 $1 3"
                } else {
                    "*3 $1 1 $1 2 $-1"
                };
                let held = again.run("MGET a b c");
                assert!(held == expected || !written, "{answers} {loss:?}: {held}");
                assert!(
                    held.starts_with("*3 $1 1 $1 2 "),
                    "{answers} {loss:?}: {held}"
                );
            }
        }
        let mut node = Node::start_at(on.clone(), before.disk.clone(), before.now);
        assert_eq!(node.logged("it will begin with the data of dump.rdb"), 1);
        assert_eq!(node.run("DEL a"), ":1");
        let mut again = node.restart(Loss::All, 0);
        assert_eq!(again.logged("it will begin with the data of dump.rdb"), 0);
        assert_eq!(again.run("MGET a b"), "*2 $-1 $1 2");
    }
}

/// Two nodes with the same nodes.conf would have the same node ID.
#[test]
fn second_node_with_the_same_nodes_conf_does_not_start() {
    let enabled = config("cluster-enabled yes");
    let disk = Disk::locked_by_others(&["nodes.conf.lock"]);
    let node = Node::start(enabled.clone(), disk);
    assert_eq!(node.exited, Some(1));
    let text = "the cluster configuration file nodes.conf is already used by a different Redis Cluster node";
    assert_eq!(node.logged(text), 1, "{:?}", node.log);
    assert!(node.disk.paths().is_empty());
    let node = Node::start(enabled, Disk::default());
    assert_eq!(node.exited, None);
}

/// Sends requests of which the last is a script that counts up `a`, and `b` after a loop; returns while it is in the loop.
fn begin_slow_script(settings: &str, before: &str, first: &str, rounds: &str) -> Node {
    let settings = format!("busy-reply-threshold 1\n{settings}");
    let mut node = Node::start(config(&settings), Disk::default());
    node.advance(1000);
    node.join(1);
    let script = format!("{first} for i = 1, {rounds} do end redis.call('incr', 'b')");
    node.hold = true;
    node.feed(0, format!("{before}EVAL \"{script}\" 0\r\n").as_bytes(), 0);
    for _ in 0..3 {
        node.advance(1);
        node.turn();
    }
    assert!(node.engine.parts.suspended.busy().is_some());
    node
}

const INCR: &str = "redis.call('incr', 'a')";

fn terminate(node: &mut Node) {
    node.engine
        .handle(node.now, Input::Shutdown { signal: "SIGTERM" });
}

#[test]
fn no_file_has_half_of_a_script() {
    let flush = format!("redis.call('flushall') {INCR}");
    for (settings, before, first) in [
        ("", "BGSAVE\r\n", INCR),
        ("appendonly yes", "BGREWRITEAOF\r\n", INCR),
        ("save 3600 1", "", &flush),
        ("save 3600 2", "", INCR),
    ] {
        let mut node = begin_slow_script(settings, before, first, "3e6");
        if settings == "save 3600 2" {
            terminate(&mut node);
        }
        node.settle();
        node.hold = false;
        node.settle();
        if node.exited.is_none() {
            node.advance(3000);
        }
        let mut node = node.restart(Loss::Nothing, 0);
        assert_eq!(node.run("MGET a b"), "*2 $1 1 $1 1", "{settings} {before}");
    }
}

#[test]
fn an_endless_script_delays_a_shutdown_only_if_it_has_written_and_until_nosave() {
    let works = |node: &mut Node| {
        for _ in 0..100 {
            node.turn();
            node.settle();
            node.answer_one();
        }
    };
    for first in ["", INCR] {
        let mut node = begin_slow_script("save 3600 1", "", first, "math.huge");
        terminate(&mut node);
        works(&mut node);
        assert_eq!(node.exited, first.is_empty().then_some(0));
        if node.exited.is_none() {
            assert_eq!(node.logged("waits for the running script"), 1);
            node.send(1, "SHUTDOWN NOSAVE");
            works(&mut node);
            assert_eq!(node.exited, Some(0));
        }
    }
}
