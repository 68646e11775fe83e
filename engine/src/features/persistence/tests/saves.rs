//! Concurrent saves, and what start-up finds.

use alloc::format;
use alloc::string::String;
use reprise_test_disk::{Disk, Loss};

use crate::engine::tests::node::{Node, client, config, later};
use crate::face::Input;
use crate::features::replication::tests::replica::{asked, hello};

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

/// During an earlier save, DEBUG RELOAD sets the data aside only when its own snapshot is complete.
#[test]
fn a_reload_during_a_save_keeps_the_data() {
    let mut node = Node::start(config(""), Disk::default());
    node.run("SET a 1");
    node.hold = true;
    node.run("BGSAVE");
    node.run("DEBUG RELOAD");
    for _ in 0..100 {
        node.turn();
        node.settle();
        node.answer_one();
    }
    assert_eq!(node.heard(0), "+OK");
    assert_eq!(node.run("GET a"), "$1 1");
}

/// Else the log would continue the old value, and its deadline would take the new one.
#[test]
fn a_key_that_expires_during_a_reload_is_deleted_in_the_log() {
    let mut node = Node::start(config("appendonly yes"), Disk::default());
    for line in ["DEBUG SET-ACTIVE-EXPIRE 0", "RPUSH l old", "PEXPIRE l 10"] {
        node.run(line);
    }
    node.advance(20);
    assert_eq!(node.run("DEBUG RELOAD"), "+OK");
    assert_eq!(node.run("RPUSH l new"), ":1");
    node.advance(3000);
    assert_eq!(node.restart(Loss::All, 0).run("LRANGE l 0 -1"), "*1 $3 new");
}

/// During an earlier save, SAVE replies only when its own snapshot is complete.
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

/// Redis executes no commands during SAVE, so they never find it in progress.
#[test]
fn snapshots_wait_for_a_save_of_the_same_turn() {
    for (command, reply) in [
        ("SAVE\r\n", "+OK"),
        ("BGSAVE\r\n", "+Background saving started"),
        (
            "BGREWRITEAOF\r\n",
            "+Background append only file rewriting started",
        ),
    ] {
        let mut node = Node::start(config(""), Disk::default());
        node.join(1);
        node.feed(0, b"SAVE\r\n", 0);
        node.feed(1, command.as_bytes(), 0);
        node.advance(1000);
        assert_eq!([node.heard(0), node.heard(1)], ["+OK", reply]);
    }
}

/// Else the request of a client that has finished sending would be dropped with its connection.
#[test]
fn the_engine_works_for_a_client_behind_a_save_that_has_to_wait() {
    let mut node = Node::start(config(""), Disk::default());
    node.run("DEBUG POPULATE 50000");
    node.join(1);
    node.hold = true;
    node.run("BGSAVE");
    node.run("BGSAVE CANCEL");
    node.feed(0, b"SAVE\r\n", 0);
    node.feed(1, b"SAVE\r\n", 0);
    assert!(node.engine.works_for(client(1)));
    node.settle();
    assert!(!node.engine.state.persistence.saving());
    assert!(node.engine.works_for(client(1)));
    node.hold = false;
    node.advance(10_000);
    assert_eq!([node.heard(0), node.heard(1)], ["+OK", "+OK"]);
}

/// What a client sends in one piece, and what it then hears.
fn pipeline(node: &mut Node, requests: &str) -> String {
    node.receive(client(0), requests.as_bytes());
    node.advance(1000);
    node.heard(0)
}

#[test]
fn a_snapshot_has_nothing_that_follows_its_bgsave_in_a_pipeline() {
    let mut node = Node::start(config(""), Disk::default());
    let replies = pipeline(&mut node, "SET a 1\r\nBGSAVE\r\nDEL a\r\nSET b 2\r\n");
    assert_eq!(replies, "+OK +Background saving started :1 +OK");
    assert_eq!(node.restart(Loss::All, 0).run("MGET a b"), "*2 $1 1 $-1");
}

#[test]
fn info_in_the_same_pipeline_knows_of_the_snapshot() {
    for (command, field) in [
        ("BGSAVE", "rdb_bgsave_in_progress:1"),
        ("BGREWRITEAOF", "aof_rewrite_in_progress:1"),
    ] {
        let mut node = Node::start(config(""), Disk::default());
        node.hold = true;
        node.feed(
            0,
            format!("{command}\r\nINFO persistence\r\n").as_bytes(),
            0,
        );
        node.settle();
        node.turn();
        node.settle();
        assert!(node.heard(0).contains(field), "{command}");
    }
}

#[test]
fn bgsave_begins_after_a_flushall_of_the_same_pipeline_has_ended_another() {
    let mut node = Node::start(config(""), Disk::default());
    node.hold = true;
    node.run("BGSAVE");
    node.feed(0, b"FLUSHALL\r\nSET a 1\r\nBGSAVE\r\n", 0);
    node.hold = false;
    node.advance(1000);
    assert_eq!(node.heard(0), "+OK +OK +Background saving started");
    assert_eq!(node.restart(Loss::All, 0).run("GET a"), "$1 1");
}

/// A server that has said that a BGSAVE has started, while it still clears away what a cancelled one has left.
fn with_promised_save() -> Node {
    let mut node = Node::start(config(""), Disk::default());
    node.run("DEBUG POPULATE 50000");
    node.hold = true;
    node.run("BGSAVE");
    node.run("BGSAVE CANCEL");
    node.run("SET a new");
    assert_eq!(node.run("BGSAVE"), "+Background saving started");
    assert!(!node.engine.state.persistence.saving());
    node
}

#[test]
fn a_bgsave_that_has_to_wait_is_in_progress_until_its_file_is_there() {
    let mut node = with_promised_save();
    for turn in 0.. {
        if node.info("rdb_bgsave_in_progress") == "0" {
            break;
        }
        assert!(turn < 10_000);
        node.now = later(node.now, 1);
        node.turn();
        node.settle();
        node.answer_one();
    }
    assert_eq!(node.restart(Loss::All, 0).run("GET a"), "$3 new");
}

#[test]
fn commands_take_a_bgsave_that_has_to_wait_for_a_running_one() {
    let mut node = with_promised_save();
    assert!(node.run("BGSAVE").contains("already in progress"));
    assert_eq!(node.run("BGSAVE CANCEL"), "+Background saving cancelled");
    assert_eq!(node.info("rdb_bgsave_in_progress"), "0");
}

#[test]
fn a_rewrite_that_has_started_is_in_progress_however_far_the_last_one_is() {
    let mut started = 0;
    for answers in 0..40 {
        let mut node = Node::start(config("appendonly yes"), Disk::default());
        node.hold = true;
        node.run("BGREWRITEAOF");
        for _ in 0..answers {
            node.turn();
            node.settle();
            node.answer_one();
        }
        node.settle();
        started += usize::from(node.run("BGREWRITEAOF").ends_with("started"));
        let again = node.run("BGREWRITEAOF");
        assert!(again.ends_with("already in progress"), "{answers}: {again}");
    }
    assert!(started > 0);
}

#[test]
fn flushall_ends_a_bgsave_that_has_to_wait() {
    let mut node = with_promised_save();
    node.run("FLUSHALL");
    node.hold = false;
    node.advance(1000);
    assert_eq!(node.logged("DB saved on disk"), 0);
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
    // (From another client, so that the script begins before the engine has done what that asks for.)
    node.join(9);
    node.feed(9, before.as_bytes(), 0);
    node.feed(0, format!("EVAL \"{script}\" 0\r\n").as_bytes(), 0);
    for _ in 0..3 {
        node.advance(1);
        node.turn();
    }
    assert!(node.engine.state.suspended.busy().is_some());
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
