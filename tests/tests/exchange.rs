//! Files are exchanged with Redis, backed up and restored, and protected from a second server.

use reprise_tests::files::{
    aof_files, copy, count, filled, held, settle, with_aof, write_until, written,
};
use reprise_tests::server::{Launch, link, subject_is_oracle, tool};
use reprise_tests::wait::{SOON, until};
use reprise_tests::zoo::{Kept, Zoo, encodings, view};
use reprise_tests::{Conn, Server, Value, oracle, peers, subject};
use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;

/// Moves the files of one server to a server of the other kind, and compares the data.
fn exchange(from: Launch, to: Launch, files: &[&str]) {
    let mut from = filled(from);
    let mut conn = from.conn();
    if files.contains(&"appendonlydir") {
        conn.ok("BGREWRITEAOF");
        settle(&mut conn);
        conn.ok("SET since-the-base 1");
        conn.ok("HSET since-the-base-too f v");
    } else {
        conn.ok("SAVE");
    }
    let before = held(&from);
    from.terminate();
    let to = to.start_with(|dir| {
        for name in files {
            copy(&from.path(name), &dir.join(name));
        }
    });
    assert_eq!(held(&to), before);
}

#[test]
fn snapshots_can_be_exchanged_with_redis() {
    let (Some(one), Some(two)) = (oracle(), oracle()) else {
        return;
    };
    exchange(subject(), one, &["dump.rdb"]);
    exchange(two, subject(), &["dump.rdb"]);
}

#[test]
fn append_only_files_can_be_exchanged_with_redis() {
    let (Some(one), Some(two)) = (oracle(), oracle()) else {
        return;
    };
    let aof = |launch: Launch| launch.set("appendonly", "yes");
    exchange(aof(subject()), aof(one), &["appendonlydir"]);
    exchange(aof(two), aof(subject()), &["appendonlydir"]);
}

/// What is alike in hashes and lists is stored once, and files must not show that.
#[test]
fn data_that_is_alike_takes_less_memory_and_is_the_same_in_redis() {
    let Some(redis) = oracle().filter(|_| !subject_is_oracle()) else {
        return;
    };
    let fill = "for i = 1, 5000 do \
          redis.call('rpush', 'jobs', '{\"queue\":\"mail\",\"id\":' .. i .. '}') \
          redis.call('hset', 'user:' .. i % 100, 'first_name', i, 'last_name', 'n' .. i) \
          redis.call('hincrby', 'user:' .. i % 100, 'visits_in_quarter_' .. math.floor(i / 1300), i) \
        end \
        redis.call('hdel', 'user:1', 'last_name') redis.call('lset', 'jobs', 2500, 'other')";
    let (mut ours, mut theirs) = (subject().start(), redis.start());
    for server in [&ours, &theirs] {
        assert!(!server.conn().cmd(&["EVAL", fill, "0"]).is_error());
        server.ok("SAVE");
    }
    let expected = held(&theirs);
    assert_eq!(held(&ours), expected);
    for key in ["jobs", "user:99"] {
        let memory = |server: &reprise_tests::Server| {
            server
                .run(&format!("MEMORY USAGE {key} SAMPLES 0"))
                .int()
                .unwrap()
        };
        assert!(memory(&ours) < memory(&theirs) * 2 / 3, "{key}");
    }
    ours.kill();
    theirs.kill();
    copy(&ours.path("dump.rdb"), &theirs.path("dump.rdb"));
    for server in [&mut ours, &mut theirs] {
        server.restart();
        assert_eq!(held(server), expected);
    }
}

/// How data is transferred.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Transfer {
    Snapshot,
    /// By an increment that was written while the commands were executed.
    Increment,
    /// By a base in snapshot format, and an increment.
    Base,
    /// By a base of commands, and an increment.
    BaseOfCommands,
}

/// Fills a server with generated data, moves its files to a server of the other kind, and compares everything that can
/// be seen.
fn exchange_generated_data(
    from: fn() -> Launch,
    to: fn() -> Launch,
    transfer: Transfer,
    seed: u64,
) -> BTreeSet<String> {
    let kept = match transfer {
        Transfer::Snapshot | Transfer::Base => Kept::InSnapshot,
        Transfer::Increment | Transfer::BaseOfCommands => Kept::AsCommands,
    };
    let mut zoo = Zoo::new(seed, kept);
    let from = zoo.settings(from());
    let to = Zoo::new(seed, kept).settings(to());
    let with = |launch: Launch| match transfer {
        Transfer::Snapshot => launch,
        Transfer::Increment | Transfer::Base => launch.set("appendonly", "yes"),
        Transfer::BaseOfCommands => launch
            .set("appendonly", "yes")
            .set("aof-use-rdb-preamble", "no"),
    };
    let mut from = with(from).start();
    let mut conn = from.conn();
    zoo.fill(&mut conn);
    match transfer {
        Transfer::Snapshot => drop(conn.ok("SAVE")),
        Transfer::Increment => {}
        Transfer::Base | Transfer::BaseOfCommands => {
            conn.ok("BGREWRITEAOF");
            settle(&mut conn);
            assert_eq!(conn.info("persistence", "aof_last_bgrewrite_status"), "ok");
            conn.ok("SET since 1");
        }
    }
    let before = view(&mut conn, kept);
    let encodings = encodings(&mut conn);
    assert!(before.len() > 150, "{}", before.len());
    from.terminate();
    let name = match transfer {
        Transfer::Snapshot => "dump.rdb",
        _ => "appendonlydir",
    };
    let to = with(to).start_with(|dir| copy(&from.path(name), &dir.join(name)));
    let after = view(&mut to.conn(), kept);
    let differs = before
        .iter()
        .zip(&after)
        .find(|(one, other)| one[..] != other[..]);
    assert_eq!(differs, None, "{transfer:?}, seed {seed}");
    assert_eq!(before.len(), after.len(), "{transfer:?}, seed {seed}");
    encodings
}

fn real() -> Launch {
    oracle().expect("it was there")
}

/// Transfers the data sets of these seeds in both directions.
fn exchange_generated_data_both_ways(transfer: Transfer, seeds: std::ops::Range<u64>) {
    if oracle().is_none() {
        return;
    }
    let mut encodings = BTreeSet::new();
    for seed in seeds {
        encodings.extend(exchange_generated_data(subject, real, transfer, seed));
        encodings.extend(exchange_generated_data(
            real,
            subject,
            transfer,
            seed + 1000,
        ));
    }
    for expected in [
        "hash hashtable",
        "hash listpack",
        "list quicklist",
        "set hashtable",
        "set intset",
        "stream stream",
        "string embstr",
        "string int",
        "string raw",
        "zset listpack",
        "zset skiplist",
    ] {
        assert!(encodings.contains(expected), "{expected}: {encodings:?}");
    }
}

#[test]
fn generated_snapshots_can_be_exchanged_with_redis() {
    exchange_generated_data_both_ways(Transfer::Snapshot, 0..4);
}

#[test]
fn generated_increments_can_be_exchanged_with_redis() {
    exchange_generated_data_both_ways(Transfer::Increment, 10..12);
}

#[test]
fn generated_bases_can_be_exchanged_with_redis() {
    exchange_generated_data_both_ways(Transfer::Base, 20..22);
}

#[test]
fn generated_command_bases_can_be_exchanged_with_redis() {
    exchange_generated_data_both_ways(Transfer::BaseOfCommands, 30..33);
}

const ARRAYS: [&str; 3] = ["forms", "ring", "sparse"];

/// Values of each form that snapshots have, a ring that has wrapped around, and indexes far apart.
fn fill_arrays(server: &Server) {
    let mut conn = server.conn();
    conn.ok("ARSET forms 3 7 -2305843009213693953 007 1.5 2.0 -0.0 0.1 0.3 1e3 short not-so-short");
    let (long, longer) = ("ab".repeat(100), "abc".repeat(50_000));
    assert!(!(conn.cmd(&["ARINSERT", "forms", "", &long])).is_error());
    assert!(!(conn.cmd(&["ARSET", "sparse", "9", &longer])).is_error());
    for n in 0..300u64 {
        conn.ok(&format!("ARRING ring {} {n}.25 v{n}", 200 - n / 200 * 50));
        conn.ok(&format!("ARSET sparse {} {n}", n * n * n * 600_000_000_000));
    }
    conn.ok("ARDELRANGE sparse 1000000000000 90000000000000000");
    conn.ok("ARSEEK sparse 18446744073709551615");
}

fn arrays(server: &Server) -> Vec<Value> {
    let mut conn = server.conn();
    conn.ok("HELLO 3");
    let reads = ARRAYS.iter().flat_map(|key| {
        let scan = format!("ARSCAN {key} 0 18446744073709551614");
        [scan, format!("ARNEXT {key}")]
    });
    let reads = reads.chain(["DEBUG DIGEST-VALUE forms ring".to_owned()]);
    reads.map(|read| conn.ok(&read)).collect()
}

#[test]
fn arrays_can_be_exchanged_with_redis() {
    let redis = || peers::redis_from([8, 8]);
    if redis().is_none() {
        return;
    }
    let launch = |is_ours| if is_ours { subject() } else { redis().unwrap() };
    let mut payloads = Vec::new();
    for is_ours in [true, false] {
        let with_file = |launch: Launch| launch.set("appendonly", "yes");
        let from = with_file(launch(is_ours)).set("aof-use-rdb-preamble", "no");
        let mut from = from.set("repl-diskless-sync-delay", "0").start();
        let primary = format!("127.0.0.1 {}", from.port());
        let replica = launch(!is_ours).set("replicaof", &primary).start();
        until(SOON, "the link is up", || {
            (replica.run("INFO replication").text()).contains("master_link_status:up")
        });
        fill_arrays(&from);
        let expected = arrays(&from);
        until(SOON, "the replica has them", || {
            arrays(&replica) == expected
        });
        payloads.push(["forms", "ring"].map(|key| from.ok(&format!("DUMP {key}"))));

        settle(&mut from.conn());
        from.ok("SAVE");
        from.ok("BGREWRITEAOF");
        settle(&mut from.conn());
        from.terminate();
        for (name, to) in [
            ("dump.rdb", launch(!is_ours)),
            ("appendonlydir", with_file(launch(!is_ours))),
        ] {
            let to = to.start_with(|dir| copy(&from.path(name), &dir.join(name)));
            assert!(arrays(&to) == expected, "{name}, ours: {is_ours}");
        }
    }
    assert_eq!(payloads[0][1], payloads[1][1]);
    for (payload, is_ours) in payloads.iter().zip([false, true]) {
        let to = launch(is_ours).start();
        let restore = [&b"RESTORE"[..], b"forms", b"0", payload[0].bytes()];
        assert!(to.conn().cmd(&restore).is_ok());
        assert_eq!(to.ok("ARGET forms 8").text(), "-0.0");
    }
}

#[test]
fn a_snapshot_in_the_format_of_valkey_keeps_its_arrays() {
    if subject_is_oracle() {
        return;
    }
    let mut server = subject().set("rdb-compatibility", "valkey").start();
    fill_arrays(&server);
    server.ok("HSETEX hash EX 1000 FIELDS 1 f v");
    let expected = arrays(&server);
    server.ok("SAVE");
    server.kill();
    assert!((fs::read(server.path("dump.rdb")).unwrap()).starts_with(b"VALKEY"));
    server.restart();
    assert!(arrays(&server) == expected);
}

#[test]
fn snapshot_can_be_saved_under_another_name() {
    let server = filled(subject().set("enable-protected-configs", "local"));
    let mut conn = server.conn();
    conn.ok("SAVE");
    let daily = fs::read(server.path("dump.rdb")).expect("a snapshot");
    conn.ok("SET later 1");
    let before = held(&server);
    conn.ok("CONFIG SET dbfilename backup.rdb");
    conn.run("BGSAVE");
    conn.ok("CONFIG SET dbfilename dump.rdb");
    conn.ok("SET later still");
    settle(&mut conn);
    let left = fs::read(server.path("dump.rdb")).expect("a snapshot");
    assert!(left == daily, "the daily one is as it was");
    let other = subject().start_with(|dir| copy(&server.path("backup.rdb"), &dir.join("dump.rdb")));
    assert_eq!(held(&other), before);
}

#[test]
fn copied_append_only_files_are_a_backup() {
    // With `always`, the file contains all acknowledged writes.
    let server = filled(with_aof("always").set("auto-aof-rewrite-percentage", "0"));
    let (stop, acknowledged) = (AtomicBool::new(false), AtomicU64::new(0));
    let writer = server.conn();
    server.ok("FLUSHALL");
    thread::scope(|threads| {
        threads.spawn(|| write_until(&stop, &acknowledged, writer));
        until(SOON, "some writes", || {
            acknowledged.load(Ordering::Acquire) > 300
        });
        let promised = acknowledged.load(Ordering::Acquire);
        let backup = with_aof("everysec").start_with(|dir| {
            copy(&server.path("appendonlydir"), &dir.join("appendonlydir"));
        });
        stop.store(true, Ordering::Relaxed);
        assert!(written(&mut backup.conn()) >= promised);
    });
}

#[test]
fn data_can_be_restored_to_a_point_in_time() {
    let mut server = with_aof("always")
        .set("aof-timestamp-enabled", "yes")
        .start();
    let mut conn = server.conn();
    let second =
        |conn: &mut Conn| -> u64 { conn.run("TIME").items()[0].text().parse().expect("a time") };
    conn.ok("SET n 1");
    let moment = second(&mut conn);
    until(SOON, "that second is over", || second(&mut conn) > moment);
    conn.ok("SET n 2");
    conn.ok("FLUSHALL");
    server.terminate();
    let tool = match subject_is_oracle() {
        true => PathBuf::from("redis-check-aof"),
        false => tool("reprise-check-aof"),
    };
    let manifest = server.path("appendonlydir/appendonly.aof.manifest");
    let output = Command::new(tool)
        .arg("--truncate-to-timestamp")
        .arg(moment.to_string())
        .arg(manifest)
        .output()
        .expect("the tool");
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{said}");
    assert!(said.contains("Successfully truncated AOF"), "{said}");
    server.restart();
    assert_eq!(server.run("GET n"), Value::bulk("1"));
}

#[test]
fn second_server_cannot_use_the_same_append_only_files() {
    let mut server = filled(with_aof("always"));
    let before = held(&server);
    if subject_is_oracle() {
        return; // Redis does not detect a second server.
    }
    let shared = server.dir().to_path_buf();
    let dir = shared.display().to_string();
    let mut second = subject().set("enable-protected-configs", "local").start();
    let mut conn = second.conn();
    let refused = |reply: Value| assert!(reply.text().contains("CONFIG SET failed"), "{reply:?}");
    conn.ok("CONFIG SET appendonly yes");
    settle(&mut conn);
    refused(conn.cmd(&["CONFIG", "SET", "dir", &dir]));
    conn.ok("CONFIG SET appendonly no");
    assert!(conn.cmd(&["CONFIG", "SET", "dir", &dir]).is_ok());
    refused(conn.cmd(&["CONFIG", "SET", "appendonly", "yes"]));
    let off = Value::Array(vec![Value::bulk("appendonly"), Value::bulk("no")]);
    assert_eq!(conn.run("CONFIG GET appendonly"), off);
    // The snapshot has a lock of its own.
    server.ok("SAVE");
    assert!(conn.run("SAVE").is_error());
    second.kill();
    server.ok("SET later 1");
    server.kill();
    server.restart();
    assert_eq!(count(&held(&server)), count(&before) + 1);
}

#[test]
fn redis_check_tools_accept_the_files() {
    if oracle().is_none() || subject_is_oracle() {
        return;
    }
    let mut server = filled(with_aof("always"));
    server.ok("SAVE");
    server.terminate();
    let check = |tool: &str, file: PathBuf| {
        let output = Command::new(tool).arg(file).output().expect("the tool");
        assert!(
            output.status.success(),
            "{}",
            String::from_utf8_lossy(&output.stdout)
        );
    };
    check("redis-check-rdb", server.path("dump.rdb"));
    let manifest = aof_files(&server.path("appendonlydir"))
        .pop()
        .expect("a manifest");
    check("redis-check-aof", manifest);
}

/// Writes 300 keys and flushes them; stops the server once `ready` has returned. Returns the increment and its text.
fn flushed_by_mistake(server: &mut Server, ready: impl FnOnce(&Server)) -> (PathBuf, String) {
    let mut conn = server.conn();
    for n in 0..300 {
        conn.ok(&format!("SET n:{n} 1"));
    }
    let path = server.path("appendonlydir/appendonly.aof.1.incr.aof");
    let text = || fs::read_to_string(&path).unwrap();
    let is_summed = || text().lines().last().unwrap().starts_with("#SUM:");
    until(SOON, "a checksum follows the keys", is_summed);
    conn.ok("FLUSHALL");
    until(SOON, "a checksum follows the flush", || {
        text().contains(FLUSHALL) && is_summed()
    });
    ready(server);
    server.terminate();
    let text = text();
    (path, text)
}

const FLUSHALL: &str = "*1\r\n$8\r\nFLUSHALL\r\n";

#[test]
fn a_flushall_can_be_deleted_from_the_append_only_file() {
    if subject_is_oracle() {
        return;
    }
    let mut server = with_aof("everysec").start();
    let (path, text) = flushed_by_mistake(&mut server, |server| drop(server.ok("SET n:300 1")));
    fs::write(path, text.replace(FLUSHALL, "")).unwrap();
    let log = server.restart_fails();
    let offer = log.split("run: reprise-check-aof ").nth(1).expect(&log);
    let accepted = Command::new(tool("reprise-check-aof"))
        .args(offer.split_whitespace().take(2))
        .current_dir(server.dir())
        .output();
    assert!(accepted.as_ref().unwrap().status.success(), "{accepted:?}");
    for count in [301, 302] {
        server.restart();
        assert_eq!(written(&mut server.conn()), count);
        server.ok(&format!("SET n:{count} 1"));
        server.terminate();
    }
}

#[test]
fn replicas_do_not_continue_after_an_edit_that_no_checksum_shows() {
    if subject_is_oracle() {
        return;
    }
    let mut server = with_aof("everysec").start();
    let primary = format!("127.0.0.1 {}", server.port());
    let replica = subject().set("replicaof", &primary).start();
    let in_step = |server: &Server| {
        until(SOON, "the replica has everything", || {
            server.ok("WAIT 1 100").int() == Some(1) && replica.run("DBSIZE") == server.ok("DBSIZE")
        });
    };
    in_step(&server);
    let (path, text) = flushed_by_mistake(&mut server, in_step);
    // With the checksum that follows it.
    let from = text.find(FLUSHALL).unwrap();
    let sum = from + text[from..].find("#SUM:").unwrap();
    let to = sum + text[sum..].find('\n').unwrap() + 1;
    fs::write(path, [&text[..from], &text[to..]].concat()).unwrap();
    server.restart();
    in_step(&server);
    assert_eq!(written(&mut replica.conn()), 300);
}

#[test]
fn an_append_only_file_can_be_piped_into_a_server() {
    if subject_is_oracle() {
        return;
    }
    let (path, text) = flushed_by_mistake(&mut with_aof("everysec").start(), |_| {});
    assert!(text.contains("#SUM:"), "{}", path.display());
    let target = subject().start();
    let mut conn = target.conn();
    conn.send_raw(text.replace(FLUSHALL, "").as_bytes());
    conn.send(&["DBSIZE"]);
    let last = std::iter::repeat_with(|| conn.reply()).find(|reply| !reply.is_ok());
    assert_eq!(last, Some(Value::Int(300)));
}

/// The guide's commands, while a client writes to the old server and moves when that refuses.
#[test]
fn moving_as_the_guide_tells_loses_no_write() {
    let guide = include_str!("../../docs/guides/moving.md");
    let script = (guide.split("```")).find(|block| block.contains(" failover to "));
    let script = script
        .and_then(|block| block.strip_prefix("sh example"))
        .unwrap();
    let peers = (oracle().into_iter())
        .chain(peers::every_redis())
        .chain(peers::valkey());
    for old in peers {
        let (old, new) = (old.start(), with_aof("everysec").start());
        let script = (script.replace("7001", "$OLD").replace("7002", "$NEW"))
            .replace("reprise cli", link("reprise-cli").to_str().unwrap());
        let (stop, acknowledged) = (AtomicBool::new(false), AtomicU64::new(0));
        let count = || acknowledged.load(Ordering::Acquire);
        let conn = old.conn();
        let moved = thread::scope(|threads| {
            threads.spawn(|| write_until(&stop, &acknowledged, conn));
            until(SOON, "some writes", || count() > 100);
            let moved = Command::new("timeout")
                .args(["60", "sh", "-ec", &script])
                .env("OLD", old.port().to_string())
                .env("NEW", new.port().to_string())
                .output();
            // (With the way that loses writes, the old server goes on taking them.)
            let late = old.run("SET late 1");
            stop.store(true, Ordering::Relaxed);
            (moved.unwrap(), late)
        });
        let name = old.program().display();
        assert!(moved.0.status.success(), "{name}: {moved:?}");
        assert!(moved.1.text().starts_with("READONLY"), "{name}: {moved:?}");
        assert_eq!(written(&mut new.conn()), count(), "{name}");
        new.ok("SET new 1");
        until(SOON, "the old server follows the new one", || {
            old.run("GET new") == Value::bulk("1")
        });
    }
}

/// Without save points, the first server has not locked the snapshot.
#[test]
fn a_snapshot_that_another_server_saves_there_does_not_replace_the_data() {
    if subject_is_oracle() {
        return;
    }
    let mut server = filled(with_aof("always"));
    let before = held(&server);
    let second = with_aof("no")
        .set("enable-protected-configs", "local")
        .start();
    second.ok("CONFIG SET appendonly no");
    let mut conn = second.conn();
    let dir = server.dir().display().to_string();
    until(SOON, "it has closed its file and moved", || {
        conn.cmd(&["CONFIG", "SET", "dir", &dir]).is_ok()
    });
    conn.ok("SAVE");
    drop(second);
    server.kill();
    assert!(
        server
            .restart_fails()
            .contains("cannot be told which is the later")
    );
    fs::remove_file(server.path("dump.rdb")).expect("the other one's snapshot");
    server.restart();
    assert_eq!(held(&server), before);
}
