//! The whole engine and its files: when replies are sent, and what shutdown and start-up do if the disk is full.

mod later_data;
mod small_disk;
mod switching_on;

use alloc::format;
use alloc::string::String;
use reprise_test_disk::{Disk, Fault, Loss};

use crate::engine::tests::node::{Node, config, later};

const ALWAYS: &str = "appendonly yes\nappendfsync always\nauto-aof-rewrite-percentage 0";

/// All disk operations fail from now on.
fn break_down(node: &mut Node, fault: Fault) {
    let from = node.disk.operations;
    node.disk.faults = (from..from + 100_000).map(|at| (at, fault)).collect();
}

/// With `appendfsync always` no client learns of a write before it is durable, whichever client wrote (D2).
#[test]
fn replies_wait_for_fsync() {
    // What the first client waits for, what the second sends, and both replies at the end.
    for (waiting, lines, told) in [
        ("PING", "SET k v", ["+PONG", "+OK"]),
        ("BLPOP l 0", "RPUSH l a", ["*2 $1 l $1 a", ":1"]),
        ("BRPOPLPUSH l m 0", "RPUSH l a", ["$1 a", ":1"]),
        ("BZPOPMIN z 0", "ZADD z 1 a", ["*3 $1 z $1 a $1 1", ":1"]),
        (
            "XREAD BLOCK 0 STREAMS s $",
            "XADD s 1-1 f v",
            ["*1 *2 $1 s *1 *2 $3 1-1 *2 $1 f $1 v", "$3 1-1"],
        ),
        (
            "SUBSCRIBE c",
            "EVAL \"return redis.call('set', 'k', 'v')\" 0",
            ["", "+OK"],
        ),
        (
            "BLPOP l 0",
            "EVAL \"return redis.call('rpush', 'l', 'a')\" 0",
            ["*2 $1 l $1 a", ":1"],
        ),
        (
            "BLPOP l 0",
            "EVAL \"for i = 1, 3000000 do end return redis.call('rpush', 'l', 'a')\" 0",
            ["*2 $1 l $1 a", ":1"],
        ),
        (
            "BLPOP l 0",
            "MULTI ; RPUSH l a ; EXEC",
            ["*2 $1 l $1 a", "*1 :1"],
        ),
        ("PING", "MULTI ; SET k v ; EXEC", ["+PONG", "*1 +OK"]),
        ("PING", "SET k v ; GET k", ["+PONG", "$1 v"]),
    ] {
        let mut node = Node::start(config(ALWAYS), Disk::default());
        node.join(1);
        let waits = node.send(1, waiting);
        let at_once = ["+PONG", ""].contains(&told[0]);
        assert_eq!(waits.is_empty(), !at_once, "{waiting}: {waits}");
        node.hold = true;
        let mut early = String::new();
        for line in lines.split(';') {
            early += &node.send(0, line.trim());
        }
        // (A long script needs several turns.)
        for _ in 0..50 {
            node.engine.handle(node.now, crate::face::Input::Tick);
            let mut turn = node.engine.receive(&[]);
            while turn.step(node.now) {}
            drop(turn);
            node.settle();
        }
        early += &node.heard(0);
        let early = early.replace("+OK+QUEUED", "");
        assert_eq!(
            (early.as_str(), node.heard(1).as_str()),
            ("", ""),
            "{lines}"
        );
        // Another client must not see the write, either.
        node.join(2);
        assert_eq!(node.send(2, "DBSIZE"), "", "{lines}");
        let mut answered = 0;
        while node.answer_one() {
            answered += 1;
            node.settle();
            if answered == 1 {
                assert_eq!(node.heard(0), "", "{lines}: written is not durable");
            }
        }
        assert!(answered >= 2, "{lines}");
        node.hold = false;
        node.settle();
        let heard = node.heard(0);
        assert!(heard.ends_with(told[1]), "{lines}: {heard}");
        if !at_once {
            assert_eq!(node.heard(1), told[0], "{lines}");
        }
        assert!(!node.heard(2).is_empty(), "{lines}");
    }
}

/// A server that cannot save its data does not exit, unless SHUTDOWN has FORCE (D4).
#[test]
fn shutdown_fails_if_the_disk_is_full() {
    let saving = "save 3600 1000000";
    let logging = "appendonly yes\nappendfsync everysec\nauto-aof-rewrite-percentage 0";
    for (settings, words) in [
        (saving, "Error trying to save the DB, can't exit."),
        (logging, "Writing to the append only file failed"),
    ] {
        for fault in [Fault::Full, Fault::Io] {
            let mut node = Node::start(config(settings), Disk::default());
            node.run("SET k v");
            break_down(&mut node, fault);
            node.run("SET late v");
            let reply = node.run("SHUTDOWN");
            assert_eq!(
                reply, "-ERR Errors trying to SHUTDOWN. Check logs.",
                "{settings}: {:?}",
                node.log
            );
            assert_eq!(
                (node.exited, node.logged(words)),
                (None, 1),
                "{:?}",
                node.log
            );
            assert_eq!(node.run("EXISTS k"), ":1");
            // A shutdown by a signal fails, too.
            node.engine
                .handle(node.now, crate::face::Input::Shutdown { signal: "SIGTERM" });
            node.advance(200);
            assert_eq!(
                (node.exited, node.logged(words)),
                (None, 2),
                "{:?}",
                node.log
            );
            // Once the disk has space again the shutdown succeeds, and no data is lost.
            node.disk.faults.clear();
            node.advance(200_000);
            node.run("SHUTDOWN");
            node.advance(200);
            assert_eq!(node.exited, Some(0), "{settings} {fault:?}: {:?}", node.log);
            let mut again = node.restart(Loss::All, 1000);
            assert_eq!(again.run("EXISTS k late"), ":2", "{settings} {fault:?}");
        }
        let mut node = Node::start(config(settings), Disk::default());
        node.run("SET k v");
        break_down(&mut node, Fault::Full);
        node.run("SHUTDOWN FORCE");
        node.advance(200);
        assert_eq!(node.exited, Some(0), "{settings}: {:?}", node.log);
    }
}

/// With `appendfsync always` a full disk ends the process. The file ends after the last acknowledged write, so it
/// loads without repair.
#[test]
fn full_disk_leaves_a_valid_aof() {
    let strict = format!("{ALWAYS}\naof-load-truncated no");
    let mut node = Node::start(config(&strict), Disk::default());
    assert_eq!(node.run("SET k v"), "+OK");
    let next = node.disk.operations + 1;
    node.disk.faults.insert(next, Fault::Full);
    assert_eq!(node.run("SET lost v"), "");
    assert_eq!(node.exited, Some(1), "{:?}", node.log);
    let mut again = node.restart(Loss::Nothing, 1000);
    assert_eq!(again.exited, None, "{:?}", again.log);
    assert_eq!(again.run("EXISTS k lost"), ":1");
}

/// No replication begins while files are being loaded, neither by REPLICAOF nor by the configuration.
///
/// Seen in Dragonfly: `REPLICAOF` during loading mixed two datasets.
#[test]
fn replication_does_not_begin_while_loading() {
    let mut node = Node::start(config(""), Disk::default());
    node.run("SET k v");
    node.run("SAVE");
    for settings in ["", "replicaof 10.0.0.1 7000"] {
        let mut loading = Node::cold(config(settings), node.disk.clone(), node.now);
        loading.hold = true;
        while loading.answer_one() || loading.log.is_empty() {
            loading.settle();
            if loading
                .engine
                .state
                .is(crate::executor::server_state::Conditions::LOADING)
            {
                break;
            }
        }
        let reply = loading.run("REPLICAOF 10.0.0.2 7000");
        assert!(reply.starts_with("-LOADING "), "{reply}");
        // The incomplete data must not be saved over its own file.
        for line in [
            "SAVE",
            "BGSAVE",
            "BGREWRITEAOF",
            "DEBUG RELOAD",
            "DEBUG LOADAOF",
        ] {
            let reply = loading.run(line);
            assert!(reply.starts_with("-LOADING "), "{line}: {reply}");
        }
        assert_eq!(loading.connects, 0);
        loading.hold = false;
        loading.settle();
        loading.advance(2000);
        assert_eq!(loading.run("DBSIZE"), ":1");
        assert_eq!(loading.connects > 0, !settings.is_empty());
    }
}

/// If an existing old append-only file cannot be read, the server must not start with an empty dataset.
#[test]
fn unreadable_old_aof_is_not_ignored() {
    let mut old = Disk::default();
    old.put(
        "appendonly.aof",
        b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n",
    );
    let whole = Node::start(config(ALWAYS), old.clone());
    let total = whole.disk.operations;
    let mut refused = 0;
    for at in 1..=total {
        let mut disk = old.clone();
        disk.faults.insert(at, Fault::Io);
        let mut node = Node::start(config(ALWAYS), disk);
        if node.exited.is_some() {
            refused += 1;
            let mut again = node.restart(Loss::Nothing, 1000);
            assert_eq!(again.run("EXISTS k"), ":1", "at {at}: {:?}", again.log);
        } else {
            assert_eq!(node.run("EXISTS k"), ":1", "at {at}: {:?}", node.log);
        }
    }
    assert!(refused > 5, "{refused}");
}

/// INFO shows the progress of a snapshot only while it is being written.
#[test]
fn info_shows_snapshot_progress() {
    let of = |node: &mut Node| {
        [
            "current_save_keys_processed",
            "current_save_keys_total",
            "current_fork_perc",
        ]
        .map(|name| node.info(name))
    };
    let settings = format!("{ALWAYS}\nappendfsync no");
    let mut node = Node::start(config(&settings), Disk::default());
    node.run("CONFIG SET rdb-key-save-delay 10000");
    node.run("DEBUG POPULATE 20");
    assert_eq!(of(&mut node), ["0", "0", "0.00"]);
    for command in ["BGSAVE", "BGREWRITEAOF"] {
        node.run(command);
        node.advance(105);
        let [keys, total, percent] = of(&mut node);
        let keys: u32 = keys.parse().unwrap();
        assert!((5..20).contains(&keys), "{command}: {keys}");
        assert_eq!(total, "20", "{command}");
        assert_eq!(
            percent,
            format!("{:.2}", f64::from(keys) * 5.0),
            "{command}"
        );
        node.advance(1000);
        assert_eq!(of(&mut node), ["0", "0", "0.00"], "{command}");
    }
}

#[test]
fn info_shows_what_was_copied_for_a_snapshot() {
    let mut node = Node::start(config(ALWAYS), Disk::default());
    node.run("DEBUG POPULATE 100 key 500");
    node.run("CONFIG SET rdb-key-save-delay 10000");
    node.run("BGSAVE");
    assert_eq!(node.info("current_cow_size"), "0");
    for key in 0..50 {
        node.run(&format!("SET key:{key} new"));
    }
    let copied = node.info("current_cow_size");
    assert!(
        (20_000..35_000).contains(&copied.parse::<u64>().unwrap()),
        "{copied}"
    );
    node.advance(2000);
    assert_eq!(node.info("rdb_last_cow_size"), copied);
    assert_eq!(node.info("current_cow_size"), "0");
    assert_eq!(node.info("aof_last_cow_size"), "0");
}

/// Empty collections, which servers with bugs have written, are skipped and counted; the rest is loaded.
///
/// Seen in Redis: snapshots with very long strings or with empty collections could not be loaded, or made odd keys.
#[test]
fn empty_collections_in_a_snapshot_are_skipped() {
    let empties: [(u8, &[u8]); 10] = [
        (1, b"\0"),
        (2, b"\0"),
        (3, b"\0"),
        (4, b"\0"),
        (5, b"\0"),
        (10, b"\x0b\x0b\0\0\0\x0a\0\0\0\0\0\xff"),
        (13, b"\x0b\x0b\0\0\0\x0a\0\0\0\0\0\xff"),
        (16, b"\x07\x07\0\0\0\0\0\xff"),
        (17, b"\x07\x07\0\0\0\0\0\xff"),
        (18, b"\0"),
    ];
    let mut file = b"REDIS0010\xfe\0".to_vec();
    for (at, (kind, value)) in (0..).zip(empties) {
        file.extend([kind, 2, b'e', b'a' + at]);
        file.extend(value);
    }
    file.extend(b"\0\x01k\x01v\xff\0\0\0\0\0\0\0\0");
    let mut disk = Disk::default();
    disk.put("dump.rdb", &file);
    let mut node = Node::start(config(""), disk);
    assert_eq!(node.exited, None, "{:?}", node.log);
    assert_eq!(node.run("KEYS *"), "*1 $1 k", "{:?}", node.log);
    assert_eq!(node.logged("rdbLoadObject skipping empty key: "), 10);
    assert_eq!(
        node.logged("keys loaded: 1, keys expired: 0, empty keys skipped: 10."),
        1
    );
}

/// A shutdown during a snapshot or rewrite leaves no temporary file.
#[test]
fn shutdown_leaves_no_temporary_file() {
    let logging = format!("{ALWAYS}\nappendfsync everysec");
    for (settings, command) in [
        ("", "BGSAVE"),
        (&logging, "BGSAVE"),
        (&logging, "BGREWRITEAOF"),
    ] {
        let mut node = Node::start(config(settings), Disk::default());
        node.run("DEBUG POPULATE 50");
        node.run("SET k v");
        node.run("CONFIG SET rdb-key-save-delay 100000");
        node.run(command);
        node.advance(350);
        let begun = |node: &Node| node.disk.paths().iter().any(|path| path.contains("temp-"));
        assert!(begun(&node), "{command}: {:?}", node.disk.paths());
        node.run("SHUTDOWN");
        node.advance(200);
        assert_eq!(node.exited, Some(0), "{command}: {:?}", node.log);
        assert!(!begun(&node), "{command}: {:?}", node.disk.paths());
        let mut again = node.restart(Loss::All, 1000);
        assert_eq!(again.exited, None, "{command}: {:?}", again.log);
        if !settings.is_empty() {
            assert_eq!(again.run("EXISTS k"), ":1", "{command}");
        }
    }
}

/// If a shutdown fails or is aborted, the background jobs that it had aborted are started again.
#[test]
fn failed_shutdown_restarts_aborted_jobs() {
    let logging = "appendonly yes\nappendfsync everysec\nauto-aof-rewrite-percentage 0";
    for (settings, command, end, finished) in [
        (
            logging,
            "BGREWRITEAOF",
            "SHUTDOWN NOSAVE",
            "Background AOF rewrite finished successfully",
        ),
        (
            logging,
            "BGREWRITEAOF",
            "SHUTDOWN SAVE",
            "Background AOF rewrite finished successfully",
        ),
        (
            logging,
            "BGSAVE",
            "SHUTDOWN NOSAVE",
            "Background saving terminated with success",
        ),
        (
            "",
            "BGSAVE",
            "SHUTDOWN NOSAVE",
            "Background saving terminated with success",
        ),
    ] {
        for fails in [true, false] {
            if fails && command == "BGSAVE" {
                continue;
            }
            let what = format!("{command}, {end}, {fails}");
            let mut node = Node::start(config(settings), Disk::default());
            node.join(1);
            node.run("DEBUG POPULATE 50");
            node.run("CONFIG SET rdb-key-save-delay 100000");
            node.run(command);
            node.advance(350);
            if fails {
                node.run("SET late v");
                break_down(&mut node, Fault::Full);
            }
            node.hold = true;
            let mut reply = node.run(end);
            assert_eq!(reply, "", "{what}: {:?}", node.log);
            if fails {
                for _ in 0..100 {
                    if !node.answer_one() {
                        node.now = later(node.now, 100);
                        node.engine.handle(node.now, crate::face::Input::Tick);
                    }
                    node.settle();
                    reply += &node.heard(0);
                }
            } else {
                assert_eq!(node.send(1, "SHUTDOWN ABORT"), "+OK", "{what}");
                reply = node.heard(0);
            }
            node.hold = false;
            let told = reply.ends_with("SHUTDOWN. Check logs.");
            assert!(told, "{what}: {reply} {:?}", node.log);
            assert_eq!(node.logged("Killing it!"), 1, "{what}: {:?}", node.log);
            assert_eq!(node.logged(finished), 0, "{what}: {:?}", node.log);
            node.disk.faults.clear();
            node.run("CONFIG SET rdb-key-save-delay 0");
            node.advance(120_000);
            assert_eq!(node.exited, None, "{what}: {:?}", node.log);
            // After a disk error the new rewrite may fail once more, and logs it.
            let begun = node.logged("Background append only file rewriting started");
            let done = node.logged(finished);
            assert!(
                if fails { begun >= 2 } else { done == 1 },
                "{what}: {:?}",
                node.log
            );
        }
    }
}

/// DEBUG LOADAOF reads the files as they are at one moment, however far a rewrite of them is.
#[test]
fn debug_loadaof_ignores_a_running_rewrite() {
    for answers in 0..40 {
        let mut node = Node::start(config(ALWAYS), Disk::default());
        node.run("SET a 1");
        node.hold = true;
        assert!(node.run("BGREWRITEAOF").starts_with("+Background"));
        for _ in 0..answers {
            node.answer_one();
            node.turn();
            node.settle();
        }
        node.join(1);
        let mut reply = node.send(1, "DEBUG LOADAOF");
        for _ in 0..200 {
            node.answer_one();
            node.turn();
            node.settle();
            reply += &node.heard(1);
        }
        node.hold = false;
        node.advance(2000);
        reply += &node.heard(1);
        assert_eq!(reply, "+OK", "after {answers} answers: {:?}", node.log);
        assert_eq!(node.run("GET a"), "$1 1");
    }
}

/// `XNACK … FATAL` gives an entry the highest number of deliveries that `XCLAIM` can state.
#[test]
fn a_rewrite_keeps_a_pending_entry_that_was_read_again_after_a_fatal_failure() {
    let settings = config("appendonly yes\naof-use-rdb-preamble no");
    let mut node = Node::start(settings, Disk::default());
    for line in [
        "XADD x 1 f v",
        "XGROUP CREATE x g 0",
        "XREADGROUP GROUP g c STREAMS x >",
        "XNACK x g FATAL IDS 1 1-0",
        "XCLAIM x g c 0 1-0",
        "XREADGROUP GROUP g c STREAMS x 0",
        "BGREWRITEAOF",
    ] {
        assert!(!node.run(line).starts_with('-'), "{line}");
    }
    node.advance(500);
    let pending = node.restart(Loss::Nothing, 10).run("XPENDING x g - + 9");
    assert!(pending.ends_with(" :9223372036854775807"), "{pending}");
}
