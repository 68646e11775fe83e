//! A whole engine as a replica, with a primary that the test plays; and as a primary that counts acknowledgements.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_test_disk::{Disk, Loss};

use crate::engine::tests::node::{Node, client, config, later};
use crate::face::{ConnId, Input};

const ID: &str = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";

/// A snapshot of the data that these commands create.
pub(crate) fn snapshot(lines: &[&str]) -> Vec<u8> {
    let mut node = Node::start(config("rdbcompression no"), Disk::default());
    lines.iter().for_each(|line| drop(node.run(line)));
    assert_eq!(node.run("SAVE"), "+OK");
    node.disk.content("dump.rdb").unwrap().to_vec()
}

/// The two forms in which a primary sends a snapshot: with its length, and with an end mark.
pub(crate) fn payloads(snapshot: &[u8]) -> [Vec<u8>; 2] {
    let mark = "m".repeat(40);
    let sized = format!("${}\r\n", snapshot.len());
    let marked = format!("$EOF:{mark}\r\n");
    [
        [sized.as_bytes(), snapshot].concat(),
        [marked.as_bytes(), snapshot, mark.as_bytes()].concat(),
    ]
}

/// Lets the replica connect and synchronise up to its PSYNC; returns the PSYNC command.
pub(crate) fn asked(node: &mut Node) -> (ConnId, String) {
    let conn = node.connected();
    node.receive(conn, b"+PONG\r\n+OK\r\n+OK\r\n+OK\r\n");
    let mut sent = node.sent(conn);
    if sent.windows(8).any(|word| word == b"data-end") {
        node.receive(conn, b"+OK\r\n");
        sent.extend(node.sent(conn));
    }
    let sent = String::from_utf8_lossy(&sent).replace("\r\n", " ");
    let from = sent.find("PSYNC").expect("a PSYNC");
    (conn, sent[from..].into())
}

/// Lets the replica connect and synchronise up to the beginning of the replication stream.
pub(crate) fn synchronised(node: &mut Node, offset: u64, payload: &[u8]) -> ConnId {
    node.run("REPLICAOF 10.0.0.9 7000");
    let (conn, _) = asked(node);
    node.receive(conn, format!("+FULLRESYNC {ID} {offset}\r\n").as_bytes());
    node.receive(conn, payload);
    node.advance(100);
    assert_eq!(node.info("master_link_status"), "up", "{:?}", node.log);
    conn
}

fn offset(node: &mut Node) -> u64 {
    node.info("slave_repl_offset").parse().unwrap()
}

/// Until then its primary takes it for a tool, whose acknowledgements do not count.
#[test]
fn a_replica_that_has_announced_no_port_connects_again_when_it_has_one() {
    let [payload, _] = payloads(&snapshot(&[]));
    for port in [0, 7001] {
        let mut node = Node::start(config(&format!("port {port}")), Disk::default());
        let conn = synchronised(&mut node, 1, &payload);
        node.advance(2000);
        assert!(!node.closed.contains(&conn));
        assert_eq!(node.run("CONFIG SET port 7002"), "+OK");
        node.advance(2000);
        assert_eq!(node.closed.contains(&conn), port == 0);
    }
}

/// The reload would put the old data back, under the primary's offset.
#[test]
fn a_snapshot_that_is_loaded_during_a_reload_waits_for_its_end() {
    let [payload, _] = payloads(&snapshot(&["MSET k new a 1 b 1"]));
    for answers in 0..12 {
        let mut node = Node::start(config("key-load-delay 10000"), Disk::default());
        node.run("SET k old");
        node.run("REPLICAOF 10.0.0.9 7000");
        let (conn, _) = asked(&mut node);
        node.receive(conn, format!("+FULLRESYNC {ID} 1\r\n").as_bytes());
        node.receive(conn, &payload);
        node.hold = true;
        assert_eq!(node.run("DEBUG RELOAD"), "");
        for turn in 0..answers + 20 {
            if turn < answers {
                node.answer_one();
            } else {
                node.now = later(node.now, 10);
            }
            node.turn();
            node.settle();
        }
        node.hold = false;
        node.advance(1000);
        assert_eq!(node.heard(0), "+OK", "{answers}");
        assert_eq!(node.info("master_link_status"), "up");
        assert_eq!(node.run("GET k"), "$3 new", "{answers}");
    }
}

/// The stream that continues has no SELECT, and a rewrite has left an increment without one.
#[test]
fn a_restarted_replica_logs_the_stream_in_its_database() {
    let restart = |mut node: Node| {
        node.run("SHUTDOWN");
        node.advance(100);
        assert_eq!(node.exited, Some(0));
        node.restart(Loss::All, 0)
    };
    for (preamble, db) in [("yes", 3), ("no", 0)] {
        let lines =
            format!("replicaof 10.0.0.9 7000\nappendonly yes\naof-use-rdb-preamble {preamble}");
        let mut node = Node::start(config(&lines), Disk::default());
        let conn = synchronised(
            &mut node,
            0,
            &payloads(&snapshot(&["SELECT 5", "SET a 1"]))[0],
        );
        node.advance(500);
        node.receive(
            conn,
            format!("*2\r\n$6\r\nSELECT\r\n$1\r\n{db}\r\n").as_bytes(),
        );
        node.run("BGREWRITEAOF");
        node.advance(500);
        let mut node = restart(node);
        let (conn, _) = asked(&mut node);
        node.receive(conn, b"+CONTINUE\r\n");
        node.receive(conn, b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n");
        let mut node = restart(node);
        node.run(&format!("SELECT {db}"));
        assert_eq!(node.run("GET k"), "$1 v", "{preamble}");
    }
}

/// A link by SYNC would have no offsets for as long as it lasts.
#[test]
fn only_a_lasting_refusal_of_psync_is_followed_by_sync() {
    for code in ["BUSY", "LOADING", "MASTERDOWN", "NOMASTERLINK", "ERR"] {
        let mut node = Node::start(config(""), Disk::default());
        node.run("REPLICAOF 10.0.0.9 7000");
        let (conn, _) = asked(&mut node);
        node.receive(conn, format!("-{code} not now\r\n").as_bytes());
        let falls_back = node.sent(conn).ends_with(b"SYNC\r\n");
        assert_eq!(falls_back, code == "ERR", "{code}");
    }
}

/// Keepalive newlines in the stream count as one byte each, wherever reads are cut.
///
/// Seen in Redis: a keepalive newline that arrived together with a command was counted as two bytes; the replica's
/// offset drifted.
#[test]
fn keepalive_newlines_count_as_one_byte() {
    let payload = &payloads(&snapshot(&["SET old 1"]))[0];
    let piece = b"\n*1\r\n$4\r\nPING\r\n\r\n\n\n*3\r\n$6\r\nAPPEND\r\n$1\r\na\r\n$1\r\nx\r\n\n";
    for cut in 0..piece.len() {
        let mut node = Node::start(config(""), Disk::default());
        let conn = synchronised(&mut node, 1000, payload);
        assert_eq!(offset(&mut node), 1000);
        for (read, bytes) in [&piece[..cut], &piece[cut..]].into_iter().enumerate() {
            node.receive(conn, bytes);
            assert!(offset(&mut node) <= 1000 + (cut + read * piece.len()) as u64);
        }
        assert_eq!(offset(&mut node), 1000 + piece.len() as u64, "cut at {cut}");
        assert_eq!(node.run("GET a"), "$1 x");
        // The replica continues from this offset.
        node.lose(conn);
        let (_, words) = asked(&mut node);
        let next = format!("{}", 1001 + piece.len());
        assert!(words.contains(&next), "{words}");
    }
}

/// Newlines that a replica sends while it loads do not disturb the parsing of its acknowledgements.
#[test]
fn replica_newlines_do_not_disturb_acknowledgements() {
    let mut node = Node::start(config("repl-diskless-sync-delay 0"), Disk::default());
    replica_of(&mut node, 1);
    node.feed(1, b"\n\n\n", 0);
    node.run("SET a 1");
    let end: u64 = node.info("master_repl_offset").parse().unwrap();
    let digits = format!("{end}");
    let ack = format!(
        "*3\r\n$8\r\nREPLCONF\r\n$3\r\nACK\r\n${}\r\n{digits}\r\n",
        digits.len()
    );
    node.feed(1, format!("\n\n{ack}\n").as_bytes(), 0);
    node.settle();
    assert_eq!(node.run("WAIT 1 1000"), ":1");
}

/// Blocked clients get an error when the server becomes a replica, so that they can block again elsewhere. They take no
/// element that the new primary replicates.
///
/// Seen in Redis and Dragonfly: a client that waited in `BLPOP` survived a demotion and took an element that the new
/// primary had replicated.
#[test]
fn demotion_unblocks_clients() {
    let payload = &payloads(&snapshot(&[]))[0];
    for waiting in [
        "BLPOP l 0",
        "BRPOP l 1",
        "BLMPOP 0 1 l LEFT",
        "BLMOVE l m LEFT LEFT 0",
        "BRPOPLPUSH l m 0",
        "BZPOPMIN z 0",
        "BZMPOP 0 1 z MIN",
        "XREAD BLOCK 0 STREAMS x $",
        "XREADGROUP GROUP g c BLOCK 0 STREAMS x2 >",
        "WAIT 1 0",
    ] {
        let mut node = Node::start(config(""), Disk::default());
        node.run("XGROUP CREATE x2 g $ MKSTREAM");
        node.join(1);
        node.send(1, "SET own 1");
        assert_eq!(node.send(1, waiting), "", "{waiting}");
        node.run("REPLICAOF 10.0.0.9 7000");
        let told = node.heard(1);
        assert!(
            told.starts_with("-UNBLOCKED force unblock from blocking operation"),
            "{waiting}: {told}"
        );
        let (conn, _) = asked(&mut node);
        node.receive(conn, format!("+FULLRESYNC {ID} 0\r\n").as_bytes());
        node.receive(conn, payload);
        node.receive(conn, b"*3\r\n$5\r\nRPUSH\r\n$1\r\nl\r\n$1\r\na\r\n");
        node.receive(
            conn,
            b"*4\r\n$4\r\nZADD\r\n$1\r\nz\r\n$1\r\n1\r\n$1\r\na\r\n",
        );
        node.receive(
            conn,
            b"*5\r\n$4\r\nXADD\r\n$1\r\nx\r\n$3\r\n1-1\r\n$1\r\nf\r\n$1\r\nv\r\n",
        );
        node.advance(100);
        assert_eq!(node.heard(1), "", "{waiting}");
        let held = ["LLEN l", "ZCARD z", "XLEN x", "EXISTS m"].map(|line| node.run(line));
        assert_eq!(held, [":1", ":1", ":1", ":0"], "{waiting}");
    }
}

/// The timeout of blocked clients ends on replicas, and after a change of role, too.
///
/// Seen in Redis: after some changes of role, blocked clients were never released.
#[test]
fn blocking_timeouts_end_on_replicas() {
    let payload = &payloads(&snapshot(&[]))[0];
    let mut node = Node::start(config("replica-read-only no"), Disk::default());
    synchronised(&mut node, 0, payload);
    node.join(1);
    node.join(2);
    assert_eq!(node.send(1, "BLPOP l 1"), "");
    assert_eq!(node.send(2, "XREAD BLOCK 1000 STREAMS x $"), "");
    node.advance(500);
    // A promotion does not unblock clients before their timeout.
    node.run("REPLICAOF NO ONE");
    assert_eq!((node.heard(1).as_str(), node.heard(2).as_str()), ("", ""));
    node.advance(600);
    assert_eq!(
        (node.heard(1).as_str(), node.heard(2).as_str()),
        ("*-1", "*-1")
    );
}

/// A snapshot that breaks off at any byte, in either form, neither ends the process nor deletes the old data.
///
/// Seen in Redis: a truncated diskless synchronisation ended the replica's process.
#[test]
fn truncated_snapshot_leaves_the_old_data() {
    let new = snapshot(&[
        "SET new 1",
        "RPUSH l a b c",
        "HSET h f v",
        "FUNCTION LOAD \"#!lua name=x\\nredis.register_function('f', function() return 1 end)\"",
    ]);
    for (form, payload) in payloads(&new).iter().enumerate() {
        let mut node = Node::start(config(""), Disk::default());
        node.run("SET old 1");
        node.run("REPLICAOF 10.0.0.9 7000");
        for cut in 0..payload.len() {
            let (conn, _) = asked(&mut node);
            node.receive(conn, format!("+FULLRESYNC {ID} 7\r\n").as_bytes());
            node.receive(conn, &payload[..cut]);
            node.lose(conn);
            node.advance(50);
            assert_eq!(node.exited, None, "cut at {cut}: {:?}", node.log);
            assert_eq!(node.run("GET old"), "$1 1", "form {form}, cut at {cut}");
            assert_eq!(node.run("DBSIZE"), ":1", "form {form}, cut at {cut}");
        }
        let (conn, _) = asked(&mut node);
        node.receive(conn, format!("+FULLRESYNC {ID} 7\r\n").as_bytes());
        node.receive(conn, payload);
        node.advance(100);
        assert_eq!(node.run("MGET old new"), "*2 $-1 $1 1");
        assert!(node.run("FUNCTION LIST").starts_with("*1 "));
    }
}

/// After a power failure at any time during or after a full synchronisation, the files contain either all old data or
/// all new data; and the new data once they are reported as saved.
///
/// Seen in Redis: a received snapshot was renamed without a sync, and lost in a power failure.
#[test]
fn full_sync_survives_power_failures() {
    let payload = &payloads(&snapshot(&["SET new 1", "RPUSH l a b c"]))[0];
    let settings = "appendonly yes\nappendfsync always\nauto-aof-rewrite-percentage 0";
    let mut outcomes = [0, 0];
    for loss in [Loss::All, Loss::Nothing, Loss::Chance(5)] {
        for answers in 0..50 {
            let mut node = Node::start(config(settings), Disk::default());
            node.run("SET old 1");
            node.run("SET other 1");
            node.run("REPLICAOF 10.0.0.9 7000");
            let (conn, _) = asked(&mut node);
            node.hold = true;
            node.receive(conn, format!("+FULLRESYNC {ID} 7\r\n").as_bytes());
            node.receive(conn, payload);
            for _ in 0..answers {
                node.turn();
                node.answer_one();
                node.settle();
                node.now = later(node.now, 10);
            }
            let mut again = node.restart_as(config(settings), loss, 1000);
            assert_eq!(again.exited, None, "{loss:?} {answers}: {:?}", again.log);
            let held = again.run("MGET old other new");
            let new = match held.as_str() {
                "*3 $1 1 $1 1 $-1" => false,
                "*3 $-1 $-1 $1 1" => true,
                other => panic!("{loss:?} after {answers}: {other}"),
            };
            assert_eq!(again.run("LLEN l"), if new { ":3" } else { ":0" });
            outcomes[usize::from(new)] += 1;
        }
        // Without a failure the new data is there in the end.
        let mut node = Node::start(config(settings), Disk::default());
        node.run("SET old 1");
        synchronised(&mut node, 7, payload);
        node.advance(2000);
        assert_eq!(node.info("aof_rewrite_in_progress"), "0");
        let mut again = node.restart_as(config(settings), loss, 1000);
        assert_eq!(again.run("MGET old new"), "*2 $-1 $1 1", "{loss:?}");
    }
    assert!(outcomes.iter().all(|count| *count > 0), "{outcomes:?}");
}

/// The link is closed after the turn, which a command may prolong.
#[test]
fn data_age_counts_from_client_kill() {
    let payload = &payloads(&snapshot(&["SET a 1"]))[0];
    let mut node = Node::start(config(""), Disk::default());
    node.run("REPLICAOF 10.0.0.9 7000");
    let conn = synchronised(&mut node, 7, payload);
    node.engine.state.replication.condemn(node.now, conn);
    node.now.mono_us += 5_000_000;
    node.lose(conn);
    let age = node.engine.state.view(node.now).data_age_ms;
    assert!(age.is_some_and(|ms| ms >= 5000), "{age:?}");
}

/// The age of a replica's data counts from when the link was lost, however often it fails to reconnect.
///
/// Seen in Redis: failed attempts to reconnect changed the age of a replica's data, and a good replica did not stand
/// for election.
#[test]
fn data_age_counts_from_the_lost_link() {
    let payload = &payloads(&snapshot(&["SET a 1"]))[0];
    let mut node = Node::start(config(""), Disk::default());
    let age = |node: &Node| node.engine.state.view(node.now).data_age_ms;
    node.run("REPLICAOF 10.0.0.9 7000");
    assert_eq!(age(&node), None, "there never was a link");
    let mut conn = synchronised(&mut node, 7, payload);
    for flap in 0..3 {
        assert_eq!(age(&node), Some(0));
        node.advance(3000);
        assert_eq!(age(&node), Some(0));
        let ended = node.now.mono_us;
        node.lose(conn);
        for answer in [
            &b""[..],
            b"+PONG\r\n",
            b"+PONG\r\n+OK\r\n+OK\r\n+OK\r\n-NOMASTERLINK wait\r\n",
        ] {
            conn = node.connected();
            node.receive(conn, answer);
            node.lose(conn);
            assert_eq!(age(&node), Some((node.now.mono_us - ended) / 1000));
        }
        // An unsuccessful synchronisation does not change the age.
        let (conn2, _) = asked(&mut node);
        node.receive(conn2, format!("+FULLRESYNC {ID} 7\r\n").as_bytes());
        node.receive(conn2, &payload[..payload.len() / 2]);
        assert_eq!(age(&node), Some((node.now.mono_us - ended) / 1000));
        node.lose(conn2);
        assert_eq!(
            age(&node),
            Some((node.now.mono_us - ended) / 1000),
            "flap {flap}"
        );
        let (conn3, words) = asked(&mut node);
        conn = conn3;
        assert!(words.contains(ID), "{words}");
        node.receive(conn, b"+CONTINUE\r\n");
    }
}

/// If the end of a transaction is missing from the stream, nothing of it is applied or counted, and all of it is
/// requested again; a promotion discards it.
///
/// Seen in Dragonfly: an `EXEC` was missing from the stream, and replicas stalled or applied half of a transaction.
#[test]
fn incomplete_transactions_are_not_applied() {
    let payload = &payloads(&snapshot(&["SET n 0"]))[0];
    let head = b"*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n";
    let whole = b"*1\r\n$5\r\nMULTI\r\n*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n*1\r\n$4\r\nEXEC\r\n";
    let begins = 1000 + head.len() as u64;
    for cut in 0..whole.len() {
        for promoted in [false, true] {
            let mut node = Node::start(config(""), Disk::default());
            let conn = synchronised(&mut node, 1000, payload);
            node.receive(conn, head);
            node.receive(conn, &whole[..cut]);
            assert_eq!(offset(&mut node), begins, "cut at {cut}");
            assert_eq!(node.run("GET n"), "$1 0");
            node.lose(conn);
            if promoted {
                node.run("REPLICAOF NO ONE");
                assert_eq!(node.run("INCR n"), ":1");
                continue;
            }
            let (conn, words) = asked(&mut node);
            assert!(words.contains(&format!(" {} ", begins + 1)), "{words}");
            node.receive(conn, b"+CONTINUE\r\n");
            node.receive(conn, whole);
            assert_eq!(node.run("GET n"), "$1 2", "cut at {cut}");
            assert_eq!(offset(&mut node), begins + whole.len() as u64);
        }
    }
}

/// A command of the primary that fails on the replica is logged and counted, and ends the process if
/// `propagation-error-behavior` says so.
#[test]
fn errors_in_the_replication_stream_are_reported() {
    let payload = &payloads(&snapshot(&["SET text v"]))[0];
    let unknown = b"*2\r\n$7\r\nNOTHERE\r\n$1\r\na\r\n";
    let wrong = b"*3\r\n$5\r\nRPUSH\r\n$4\r\ntext\r\n$1\r\na\r\n";
    let queued =
        b"*1\r\n$5\r\nMULTI\r\n*3\r\n$5\r\nRPUSH\r\n$4\r\ntext\r\n$1\r\na\r\n*1\r\n$4\r\nEXEC\r\n";
    for (settings, ends) in [
        ("", false),
        ("propagation-error-behavior panic", true),
        ("propagation-error-behavior panic-on-replicas", true),
        (
            "propagation-error-behavior panic\nreplica-read-only no",
            false,
        ),
    ] {
        for (command, error) in [
            (
                &unknown[..],
                "ERR unknown command 'NOTHERE', with args beginning with: 'a' ' after processing the command '<unknown>'",
            ),
            (
                wrong,
                "WRONGTYPE Operation against a key holding the wrong kind of value' after processing the command 'rpush'",
            ),
            (
                queued,
                "WRONGTYPE Operation against a key holding the wrong kind of value' after processing the command 'rpush'",
            ),
        ] {
            let mut node = Node::start(config(settings), Disk::default());
            let conn = synchronised(&mut node, 0, payload);
            node.receive(conn, command);
            let text =
                format!("== CRITICAL == This replica is sending an error to its master: '{error}");
            assert_eq!(node.logged(&text), 1, "{settings}: {:?}", node.log);
            assert_eq!(node.exited, ends.then_some(1), "{settings}: {:?}", node.log);
            if !ends {
                assert_eq!(node.info("unexpected_error_replies"), "1");
                assert_eq!(offset(&mut node), command.len() as u64);
            }
        }
    }
}

/// Commands from an append-only file that fail are reported like those of a primary.
#[test]
fn errors_of_aof_commands_are_reported() {
    let aof = "appendonly yes\nappendfsync always";
    for (settings, ends) in [
        ("", false),
        ("propagation-error-behavior panic", true),
        ("propagation-error-behavior panic-on-replicas", false),
    ] {
        let mut node = Node::start(config(aof), Disk::default());
        node.run("SET text v");
        let path = "appendonlydir/appendonly.aof.1.incr.aof";
        let text = "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\nv\r\n*2\r\n$4\r\nINCR\r\n$1\r\na\r\n";
        node.disk.put(path, text.as_bytes());
        let settings = format!("{aof}\n{settings}");
        let mut again = node.restart_as(config(&settings), Loss::All, 0);
        let text = "This server is sending an error to its AOF-loading-client: 'ERR value is not an integer";
        assert_eq!(again.logged(text), 1, "{:?}", again.log);
        assert_eq!(
            again.exited,
            ends.then_some(1),
            "{settings}: {:?}",
            again.log
        );
        if !ends {
            assert_eq!(again.info("unexpected_error_replies"), "1");
        }
    }
}

/// If the link is closed in the same turn, commands that were held back are discarded with it.
#[test]
fn held_commands_are_discarded_with_their_link() {
    let payload = &payloads(&snapshot(&[]))[0];
    for goes in ["REPLICAOF 10.0.0.10 7000\r\n", "REPLICAOF NO ONE\r\n"] {
        let mut node = Node::start(config(""), Disk::default());
        let conn = synchronised(&mut node, 0, payload);
        assert_eq!(node.run("CLIENT PAUSE 1000 WRITE"), "+OK");
        node.receive(conn, b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n");
        assert_eq!(offset(&mut node), 0);
        node.feed(0, format!("CLIENT UNPAUSE\r\n{goes}").as_bytes(), 0);
        node.settle();
        assert_eq!(node.heard(0), "+OK +OK");
        assert_eq!(node.run("EXISTS a"), ":0");
    }
}

/// If REPLICAOF NO ONE comes in the same turn as the primary's snapshot, the snapshot is discarded.
#[test]
fn replicaof_no_one_keeps_the_data() {
    let payload = &payloads(&snapshot(&["SET new 1"]))[0];
    for goes in ["REPLICAOF NO ONE", "REPLICAOF 10.0.0.10 7000"] {
        let mut node = Node::start(config("replica-read-only no"), Disk::default());
        node.run("SET old 1");
        node.run("REPLICAOF 10.0.0.9 7000");
        let (conn, _) = asked(&mut node);
        node.receive(conn, format!("+FULLRESYNC {ID} 7\r\n").as_bytes());
        let commands = format!("{goes}\r\nSET own 1\r\n");
        let reads = [(conn, &payload[..]), (client(0), commands.as_bytes())];
        let mut turn = node.engine.receive(&reads);
        while turn.step(node.now) {}
        drop(turn);
        node.settle();
        node.advance(500);
        assert_eq!(node.heard(0), "+OK +OK");
        assert_eq!(node.run("MGET old own new"), "*3 $1 1 $1 1 $-1", "{goes}");
    }
}

/// Data is not mixed either if a shutdown holds the stream back, and is aborted after a new primary's data has arrived.
#[test]
fn aborted_shutdown_does_not_mix_two_primaries() {
    let payload = &payloads(&snapshot(&["SET new 1"]))[0];
    let mut node = Node::start(config("appendonly yes"), Disk::default());
    let conn = synchronised(&mut node, 0, payload);
    node.advance(3000);
    node.hold = true;
    let append = b"*3\r\n$6\r\nAPPEND\r\n$1\r\na\r\n$1\r\nx\r\n";
    node.receive(conn, append);
    let signal = "SIGTERM";
    node.engine.handle(node.now, Input::Shutdown { signal });
    node.settle();
    node.receive(conn, append);
    node.run("REPLICAOF 10.0.0.10 7000");
    let (conn, _) = asked(&mut node);
    node.receive(conn, format!("+FULLRESYNC {ID} 70\r\n").as_bytes());
    node.receive(conn, payload);
    for _ in 0..5 {
        node.turn();
        node.settle();
    }
    // (The reply to REPLICAOF has waited for the disk.)
    assert_eq!(node.run("SHUTDOWN ABORT"), "+OK +OK");
    node.hold = false;
    node.settle();
    node.receive(conn, append);
    assert_eq!(node.run("MGET a new"), "*2 $1 x $1 1");
    assert_eq!(offset(&mut node), 70 + append.len() as u64);
}

/// Makes a client a replica of this server.
pub(crate) fn replica_of(node: &mut Node, n: u32) {
    hello(node, n);
    node.advance(1500);
    node.sent(client(n));
}

/// Sends a replica's handshake as a client.
pub(crate) fn hello(node: &mut Node, n: u32) {
    node.join(n);
    assert_eq!(
        node.send(n, &format!("REPLCONF listening-port {}", 7000 + n)),
        "+OK"
    );
    assert_eq!(node.send(n, "REPLCONF capa eof capa psync2"), "+OK");
    node.feed(n, b"PSYNC ? -1\r\n", 0);
}

/// With Valkey's two connections, the first says nothing until the snapshot has begun on the second.
#[test]
fn a_replica_that_waits_for_its_snapshot_is_not_closed_as_idle() {
    let lines = "timeout 1\ndual-channel-replication-enabled yes";
    let mut node = Node::start(config(lines), Disk::default());
    node.join(1);
    node.join(2);
    node.send(1, "REPLCONF listening-port 7001 capa eof capa dual-channel");
    assert_eq!(node.send(1, "PSYNC ? -1"), "+DUALCHANNELSYNC");
    node.advance(4000);
    let is_open = |n| node.engine.state.sessions.clients.get(client(n)).is_some();
    assert_eq!([1, 2].map(is_open), [true, false]);
}

/// Redis and Valkey have different formats for hashes whose fields expire. A replica that reads both gets the format
/// of our files.
#[test]
fn replicas_get_a_snapshot_format_they_can_read() {
    for (words, form) in [
        ("capa eof", "REDIS0012"),
        ("version 8.1.4", "REDIS0012"),
        ("version 9.0.0", "VALKEY080"),
        ("capa all-hash-times version 9.0.0", "REDIS0012"),
    ] {
        let mut node = Node::start(config("repl-diskless-sync-delay 0"), Disk::default());
        node.run("HSET h f v");
        assert_eq!(node.run("HEXPIRE h 100 FIELDS 1 f"), "*1 :1");
        node.join(1);
        assert_eq!(node.send(1, &format!("REPLCONF {words}")), "+OK");
        node.feed(1, b"PSYNC ? -1\r\n", 0);
        node.advance(1500);
        let sent = node.sent(client(1));
        assert!(String::from_utf8_lossy(&sent).contains(form), "{words}");
    }
}

/// The replica acknowledges everything that it was sent.
pub(crate) fn acknowledge(node: &mut Node, n: u32, what: &str) {
    node.feed(n, format!("REPLCONF ACK {what}\r\n").as_bytes(), 0);
    node.settle();
}

/// Each WAIT counts the client's own writes, and is answered when they are acknowledged, whatever other clients wait
/// for.
///
/// Seen in Redis: `WAIT` results were shared between waiting clients, or missed after a blocked command.
#[test]
fn wait_counts_the_clients_own_writes() {
    let settings = "repl-diskless-sync-delay 0\nappendonly yes\nappendfsync everysec";
    let mut node = Node::start(config(settings), Disk::default());
    replica_of(&mut node, 1);
    replica_of(&mut node, 2);
    let mut ends = Vec::new();
    for writer in 3..9 {
        node.join(writer);
        node.send(writer, &format!("SET key:{writer} v"));
        ends.push(node.info("master_repl_offset"));
    }
    // An element that a blocked client pops counts as its write.
    node.join(9);
    node.send(9, "BLPOP l 0");
    node.run("RPUSH l a");
    assert_eq!(node.heard(9), "*2 $1 l $1 a");
    let popped = node.info("master_repl_offset");
    let waits = [
        "WAIT 1 0",
        "WAIT 2 0",
        "WAITAOF 0 1 0",
        "WAIT 2 0",
        "WAIT 1 0",
        "WAIT 2 400",
    ];
    for (writer, wait) in (3..9).zip(waits) {
        assert_eq!(node.send(writer, wait), "", "{wait}");
    }
    assert_eq!(node.send(9, "WAIT 1 0"), "");
    let heard = |node: &mut Node| (3..10).map(|n| node.heard(n)).collect::<Vec<_>>();
    let nobody = [""; 7];
    assert_eq!(heard(&mut node), nobody);
    // The first replica has the first two writes, which is enough for the first client.
    acknowledge(&mut node, 1, &ends[1]);
    assert_eq!(heard(&mut node), [":1", "", "", "", "", "", ""]);
    acknowledge(&mut node, 2, &ends[1]);
    assert_eq!(heard(&mut node), ["", ":2", "", "", "", "", ""]);
    // An acknowledged write may not be synced yet.
    acknowledge(&mut node, 2, &ends[3]);
    assert_eq!(heard(&mut node), nobody);
    acknowledge(&mut node, 2, &format!("{} FACK {}", ends[3], ends[2]));
    let told = heard(&mut node);
    assert!(
        told[2].starts_with("*2 :") && told[2].ends_with(" :1"),
        "{told:?}"
    );
    assert!(
        told.iter()
            .enumerate()
            .all(|(n, told)| n == 2 || told.is_empty()),
        "{told:?}"
    );
    acknowledge(&mut node, 1, &ends[4]);
    assert_eq!(heard(&mut node), ["", "", "", ":2", ":1", "", ""]);
    node.advance(500);
    assert_eq!(heard(&mut node), ["", "", "", "", "", ":0", ""]);
    acknowledge(&mut node, 1, &popped);
    assert_eq!(heard(&mut node), ["", "", "", "", "", "", ":1"]);
    // A client without later writes waits for the offset after its last command, as in Redis 7.0; the first replica
    // has that.
    assert_eq!(node.send(3, "WAIT 1 0"), ":1");
    node.send(3, "SET key:3 w");
    assert_eq!(node.send(3, "WAIT 1 0"), "");
}

/// A snapshot for a replica has each key once, even if writes during the snapshot resize the table.
///
/// Seen in Dragonfly: keys were missing on a replica if the table grew during its snapshot.
#[test]
fn snapshot_is_complete_while_the_table_resizes() {
    for keys in [3, 200, 1000] {
        let mut node = Node::start(config("repl-diskless-sync-delay 0"), Disk::default());
        node.run(&format!("DEBUG POPULATE {keys} first 100"));
        hello(&mut node, 1);
        // The replica reads slowly, so that the snapshot continues during many writes.
        node.deaf = Some(client(1));
        let mut payload = Vec::new();
        for round in 0..200u32 {
            let new = (0..keys / 10 + 1).map(|n| format!(" round{round}:{n} v"));
            node.run(&format!("MSET{}", new.collect::<String>()));
            node.run(&format!("APPEND round{}:0 x", round / 2));
            node.run(&format!("DEL first:{round}"));
            node.run(&format!("INCR counter:{}", round % 7));
            node.now = later(node.now, 10);
            payload.extend(node.take(client(1), 2000));
        }
        for _ in 0..100 {
            // (The commands after the snapshot are sent once the replica has loaded it.)
            acknowledge(&mut node, 1, "0");
            node.advance(20);
            payload.extend(node.take(client(1), usize::MAX));
        }
        let text = String::from_utf8_lossy(&payload[..100]);
        let begins = text.find("$EOF:").expect("a payload");
        let mut replica = Node::start(config(""), Disk::default());
        replica.run("REPLICAOF 10.0.0.9 7000");
        let (conn, _) = asked(&mut replica);
        replica.receive(conn, &payload[text.find("+FULL").unwrap()..begins]);
        payload[begins..]
            .chunks(5000)
            .for_each(|piece| replica.receive(conn, piece));
        replica.advance(500);
        assert_eq!(
            replica.info("master_link_status"),
            "up",
            "{:?}",
            replica.log
        );
        assert_eq!(
            offset(&mut replica),
            node.info("master_repl_offset").parse::<u64>().unwrap()
        );
        assert_eq!(replica.run("DBSIZE"), node.run("DBSIZE"));
        assert_eq!(
            replica.run("DEBUG DIGEST"),
            node.run("DEBUG DIGEST"),
            "{keys}"
        );
    }
}

/// Clients and health checks wait while INFO says `loading`.
#[test]
fn a_replica_is_loading_until_it_has_data_of_its_primary() {
    let payload = &payloads(&snapshot(&["SET k 1"]))[0];
    let (start, end) = payload.split_at(20);
    let mut node = Node::start(config(""), Disk::default());
    let state = |node: &mut Node| ["loading", "async_loading"].map(|name| node.info(name));
    for (port, meanwhile) in [(7000, ["1", "0"]), (7001, ["0", "1"])] {
        node.run(&format!("REPLICAOF 10.0.0.9 {port}"));
        let (conn, _) = asked(&mut node);
        node.receive(conn, format!("+FULLRESYNC {ID} {port}\r\n").as_bytes());
        node.receive(conn, start);
        assert_eq!(state(&mut node), meanwhile);
        node.receive(conn, end);
        node.advance(100);
        assert_eq!(state(&mut node), ["0", "0"]);
    }
}

#[test]
fn a_replica_does_without_replconf_in_the_end_unless_replies_wait_for_it() {
    for (lines, expected) in [("", Some(30)), ("min-replicas-to-ack 1", None)] {
        let settings = config(&format!("replicaof 10.0.0.9 7000\n{lines}"));
        let mut node = Node::start(settings, Disk::default());
        let first = (0..40).position(|_| {
            let conn = node.connected();
            node.receive(conn, b"+PONG\r\n-NOPERM no\r\n-NOPERM no\r\n-NOPERM no\r\n");
            node.sent(conn).windows(5).any(|word| word == b"PSYNC")
        });
        assert_eq!(first, expected, "{lines}");
    }
}

/// If such a connection fitted neither a streamed snapshot nor, as a second connection, a file, snapshots would be started
/// without end.
#[test]
fn a_second_connection_without_the_eof_capability_gets_a_file() {
    // With ACK there is no reply, for which a replica would be disconnected.
    let (channel, sync) = ("REPLCONF rdb-channel 1 ack 0", "SYNC");
    for lines in [[channel, sync], [sync, channel]] {
        let mut node = Node::start(config("repl-diskless-sync-delay 0"), Disk::default());
        node.join(1);
        // The connection has to wait for this snapshot's end.
        node.hold = true;
        node.run("BGSAVE");
        for line in lines {
            node.receive(client(1), format!("{line}\r\n").as_bytes());
        }
        node.hold = false;
        node.advance(1500);
        let received = node.sent(client(1));
        assert!(received.windows(5).any(|w| w == b"REDIS"), "{lines:?}");
        assert_eq!(node.logged("Starting BGSAVE for SYNC"), 1);
    }
}
