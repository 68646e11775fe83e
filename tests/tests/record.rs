//! Recordings of real servers, played by `reprise replay`.

use reprise_tests::cluster::Cluster;
use reprise_tests::compare::Pair;
use reprise_tests::compare::grammar::Grammar;
use reprise_tests::compare::pool;
use reprise_tests::compare::script::{self, ScriptStep};
use reprise_tests::server::{Launch, replay, subject_is_oracle};
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Conn, Server, oracle, sentinel, subject};
use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

/// What `reprise replay` prints for a server's recording; it must succeed.
#[track_caller]
fn played(server: &Server, args: &[&str]) -> String {
    played_with(server, args, "")
}

#[track_caller]
fn played_with(server: &Server, args: &[&str], input: &str) -> String {
    let (succeeded, output) = replay(server.dir(), &[&["recording"], args].concat(), input);
    assert!(succeeded, "{args:?}\n{output}");
    output
}

fn recorded() -> Launch {
    subject().arg("--record").arg("recording")
}

/// Waits until a file can be played, and no snapshot is being written.
fn await_recording(server: &Server) {
    let mut conn = server.conn();
    until(SOON, "it records", || {
        conn.info("recording", "record_status") == "recording"
            && conn.info("persistence", "rdb_bgsave_in_progress") == "0"
    });
}

/// Stops a server, whose recording must play without a complaint, to the data that it had. Returns the summary.
#[track_caller]
fn check(server: &mut Server) -> String {
    await_recording(server);
    server.ok("DEBUG SET-ACTIVE-EXPIRE 0");
    let digest = server.ok("DEBUG DIGEST").text();
    server.terminate();
    let summary = played(server, &[]);
    let last = summary.lines().rfind(|line| line.contains("digest"));
    assert_eq!(last, Some(&*format!("    digest {digest}")), "{summary}");
    summary
}

/// Writes until the file with this number has begun.
fn fill_files(server: &Server, number: u32) {
    let (mut conn, mut n) = (server.conn(), 1u64);
    let file = server.path(&format!("recording/{number:08}"));
    let mut rounds = 0..1000;
    while conn.info("recording", "record_file") < file.display().to_string() {
        rounds.next().expect("the file begins");
        for _ in 0..200 {
            n = n.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            conn.ok(&format!("SET k{} {n:x}{n}{n:o}", n % 10));
        }
    }
}

/// The id of the first change in a list.
fn first_id(list: &str) -> &str {
    list.split(' ').next().unwrap()
}

#[test]
fn a_wrong_value_leads_to_its_author_and_the_data_before_a_flush_is_exported() {
    if subject_is_oracle() {
        return;
    }
    for from_start in [true, false] {
        let mut server = if from_start { recorded() } else { subject() }.start();
        let (mut shop, mut job) = (server.conn(), server.conn());
        shop.ok("HSET cart:7 apples 2");
        shop.ok("CONFIG SET record yes");
        await_recording(&server);
        shop.ok("SET price:42 1999");
        job.ok("CLIENT SETNAME nightly");
        job.cmd(&[
            "EVAL",
            "redis.call('set', KEYS[1], '\\27[2J')",
            "1",
            "price:42",
        ]);
        shop.ok("SET other 1");
        job.ok("FLUSHALL");
        shop.ok("SET after 1");
        server.terminate();

        let history = played(&server, &["--key", "price:42"]);
        let lines: Vec<&str> = history.lines().map(str::trim).collect();
        assert_eq!(lines.len(), 12, "{history}");
        assert_eq!(
            lines[1..4],
            ["SET price:42 1999", "was (no such key)", "now \"1999\""]
        );
        assert!(
            lines[4].contains("127.0.0.1:")
                && lines[4].contains("name=nightly user=default, by EVAL ")
        );
        assert_eq!(
            lines[5..8],
            [
                r#"SET price:42 "\x1b[2J""#,
                "was \"1999\"",
                r#"now "\x1b[2J""#
            ]
        );
        assert_eq!(lines[9], "FLUSHALL");
        let time = lines[0].split_whitespace().nth(1).unwrap();
        assert_eq!(
            played(&server, &["--until", time, "--", "GET", "price:42"]),
            "\"1999\"\n"
        );
        assert_eq!(played(&server, &["--client", "nightly"]).lines().count(), 4);

        let flush = played(&server, &["--command", "flushall"]);
        played(
            &server,
            &["--before", first_id(&flush), "--export", "undo.rdb"],
        );
        std::os::unix::fs::symlink("/dev/stdout", server.path("out")).unwrap();
        assert!(played(&server, &["--export", "out"]).contains("REDIS00"));
        for name in ["undo.rdb", "recording", "recording/00000001.rec"] {
            let mode = fs::metadata(server.path(name))
                .unwrap()
                .permissions()
                .mode();
            assert_eq!(mode & 0o77, 0, "{name}");
        }
        for launch in [Some(subject()), oracle()].into_iter().flatten() {
            let copy = |dir: &std::path::Path| {
                drop(fs::copy(server.path("undo.rdb"), dir.join("dump.rdb")))
            };
            let restored = launch.start_with(copy);
            assert_eq!(restored.ok("DBSIZE").int(), Some(3));
            assert_eq!(restored.ok("HGET cart:7 apples").text(), "2");
        }

        let input =
            "DBSIZE\n:back\nDBSIZE\n:back 2\nGET price:42\n:next 99\nKEYS *\nDEL after\n:until x\n";
        let session = played_with(&server, &["--until", first_id(&flush)], input);
        let mut rest = &session[..];
        for expected in [
            "(integer) 0",
            "SET other 1",
            "(integer) 3",
            "\"1999\"",
            "1) \"after\"",
            "only commands that read",
            "expected a time",
        ] {
            rest = &rest[rest
                .find(expected)
                .unwrap_or_else(|| panic!("{expected}\n{session}"))..];
        }
        for wrong in [
            &["--until", "1-999"][..],
            &["--until", "7-1"],
            &["--until", "2001-01-01T00:00:00"],
        ] {
            assert!(
                !replay(server.dir(), &[&["recording"], wrong].concat(), "").0,
                "{wrong:?}"
            );
        }
    }
}

/// Sends random commands of all kinds on two connections, without waiting for those that block.
fn send_random_commands(server: &Server, grammar: &Grammar, seeds: std::ops::Range<u64>) {
    for seed in seeds {
        let mut conns: [Conn; 2] = [server.conn(), server.conn()];
        for step in script::generate(grammar, seed).steps {
            if let ScriptStep::Command { conn, args, .. } = step {
                conns[conn].send(&args);
                let _ = conns[conn].try_reply(Duration::from_millis(2));
            }
        }
        server.ok("INFO everything");
    }
}

/// A key's history is made from the changes that it depends on. It must be what comes of all changes.
fn check_histories(server: &Server) {
    // Each change, with the values that stand after this text.
    let values = |list: &str, key: &str| {
        assert!(!list.starts_with("skipped"), "{list}");
        let (mut id, mut values) = ("", BTreeSet::new());
        for line in list.lines() {
            if !line.starts_with(' ') {
                id = first_id(line);
            } else if let Some(value) = line.strip_prefix(&format!("      {key}now ")) {
                // (The order of a large set's members is not a part of its value.)
                values.insert(format!("{id} {}", value.split(": ").next().unwrap()));
            }
        }
        values
    };
    let (all, mut count) = (played(server, &["--key", "**"]), 0);
    let keys = pool::keys()
        .into_iter()
        .filter_map(|key| String::from_utf8(key).ok());
    for key in keys.filter(|key| !key.is_empty()) {
        let alone = values(&played(server, &["--key", &key]), "");
        let among_all = values(&all, &format!("{key} "));
        assert_eq!(
            among_all.difference(&alone).next(),
            None,
            "{key}: {alone:?}"
        );
        count += among_all.len();
    }
    assert!(count > 20, "{all}");
}

#[test]
fn all_commands_are_played_again_across_files_and_on_a_replica() {
    if subject_is_oracle() {
        return;
    }
    let small = || {
        recorded()
            .set("record-file-size", "64kb")
            .set("record-files", "1000")
    };
    let teacher = subject().start();
    let grammar = Grammar::learn(&Pair::new(teacher.port(), teacher.port()), &[]);
    let mut primary = small().set("appendonly", "yes").start();
    let mut replica = small().start();
    let mut seeds = (1..20_000).step_by(5);
    let mut send_until = |what: &str, holds: &dyn Fn() -> bool| {
        while !holds() {
            let seed = seeds.next().expect(what);
            send_random_commands(&primary, &grammar, seed..seed + 5);
        }
    };
    let has_file = |server: &Server, n: u32| server.path(&format!("recording/{n:08}.rec")).exists();
    send_until("a second file begins", &|| has_file(&primary, 2));
    replica.ok(&format!("REPLICAOF 127.0.0.1 {}", primary.port()));
    send_until("more files begin", &|| {
        has_file(&primary, 4) && has_file(&replica, 3)
    });
    // Both get data that their logs do not have.
    primary.ok("DEBUG RELOAD");
    replica.ok("DEBUG RELOAD");
    await_recording(&primary);
    send_random_commands(&primary, &grammar, 0..1);
    replica.ok("REPLICAOF NO ONE");
    for server in [&mut primary, &mut replica] {
        let summary = check(server);
        assert!(
            summary.contains("every input") && summary.contains("every change"),
            "{summary}"
        );
    }
    check_histories(&primary);
    // The primary has told it who its clients are.
    let changes = played(&replica, &["--changes"]);
    assert!(changes.contains("user=default, by"), "{changes}");
}

#[test]
fn keys_are_chosen_by_patterns_and_times_are_taken_as_typed() {
    if subject_is_oracle() {
        return;
    }
    let mut server = recorded().start();
    // (In the inline form.)
    let mut conn = server.conn();
    conn.send_raw(b"MSET p:1 a \"p:2\" b q c\r\n");
    conn.reply();
    for command in ["SET q d", "SET p[1] e", "RENAME q p:1", "FLUSHALL"] {
        server.ok(command);
    }
    server.terminate();
    let list = |args: &[&str]| {
        let list = played(&server, args);
        let lines = list
            .lines()
            .map(|line| line.strip_prefix("    ").map_or(first_id(line), str::trim));
        lines.collect::<Vec<_>>().join("; ")
    };
    assert_eq!(
        list(&["--key", "p:*", "--since", "1-1", "--until", "now"]),
        "1-4; RENAME q p:1; p:1 was \"a\"; p:1 now \"d\"; \
         1-5; FLUSHALL; p:1 was \"d\"; p:1 now (no such key); p:2 was \"b\"; p:2 now (no such key)"
    );
    assert_eq!(
        list(&["--since", "1h", "--before", "1-2"]),
        "1-1; MSET p:1 a p:2 b q c"
    );
    assert!(
        played(&server, &["--changes", "--until", "2 hours ago"]).starts_with("no such change")
    );
    let literal = played(&server, &["--key", "p[1]"]);
    assert!(
        literal.contains("not taken as a pattern") && literal.contains("now \"e\""),
        "{literal}"
    );
}

#[test]
fn a_history_goes_across_kills_and_restarts_with_and_without_inputs() {
    if subject_is_oracle() {
        return;
    }
    for inputs in ["yes", "no"] {
        let launch = recorded()
            .set("record-inputs", inputs)
            .set("record-keep", "24h");
        let mut server = launch.set("appendonly", "yes").start();
        let history = |server: &Server| replay(server.dir(), &["recording", "--key", "n"], "").1;
        for n in 1..=6 {
            await_recording(&server);
            server.ok("INCR n");
            until(SOON, "the change is in the file", || {
                history(&server).contains(&format!("now \"{n}\""))
            });
            server.kill();
            server.restart();
        }
        let history = history(&server);
        for n in 1..6 {
            let change = format!("INCR n\n      was \"{n}\"\n      now \"{}\"", n + 1);
            assert!(history.contains(&change), "{history}");
        }
        until(SOON, "INFO counts the files", || {
            server.conn().info("recording", "record_files") == "7"
        });
        assert_eq!(check(&mut server).contains("every input"), inputs == "yes");
    }
}

#[test]
fn a_time_without_a_recording_is_refused_and_an_idle_one_is_not() {
    if subject_is_oracle() {
        return;
    }
    let now = || {
        let today_us = std::time::UNIX_EPOCH.elapsed().unwrap().as_micros() % 86_400_000_000;
        let (seconds, us) = (today_us / 1_000_000, today_us % 1_000_000);
        let (hour, minute) = (seconds / 3600, seconds / 60 % 60);
        format!("{hour:02}:{minute:02}:{:02}.{us:06}Z", seconds % 60)
    };
    for inputs in ["yes", "no"] {
        let mut server = recorded().set("record-inputs", inputs).start();
        await_recording(&server);
        server.ok("SET k old");
        server.ok("PING");
        let idle = now();
        server.ok("CONFIG SET record no");
        server.ok("SET k new");
        let off = now();
        server.ok("CONFIG SET record yes");
        until(SOON, "the second file is written", || {
            let (_, value) = replay(server.dir(), &["recording", "--", "GET", "k"], "");
            value.ends_with("\"new\"\n")
        });
        server.kill();
        let down = now();
        server.restart();
        await_recording(&server);
        let value = played(&server, &["--until", &idle, "--", "GET", "k"]);
        assert_eq!(value, "\"old\"\n");
        for stop in [&off[..], &down, "2999-01-01"] {
            let args = ["recording", "--until", stop, "--export", "stale.rdb"];
            let (succeeded, output) = replay(server.dir(), &args, "");
            assert!(
                !succeeded && output.contains("nothing is recorded from"),
                "{stop}: {output}"
            );
            assert!(!server.path("stale.rdb").exists());
        }
    }
}

#[test]
fn an_offset_is_the_same_moment_on_a_primary_and_its_replica() {
    if subject_is_oracle() {
        return;
    }
    let mut primary = recorded().start();
    let mut replica = recorded()
        .set("replicaof", &format!("127.0.0.1 {}", primary.port()))
        .start();
    let mut conn = primary.conn();
    until(SOON, "the link is up", || {
        replica.conn().info("replication", "master_link_status") == "up"
    });
    // In one piece, so that the replica applies them in one call of its engine.
    conn.send_raw("INCR n\r\nROLE\r\n".repeat(3).as_bytes());
    let offsets = [(); 3].map(|()| (conn.reply(), conn.reply().items()[1].int().unwrap()));
    assert_eq!(conn.ok("WAIT 1 0").int(), Some(1));
    for server in [&mut replica, &mut primary] {
        server.terminate();
        for (count, offset) in &offsets {
            let value = played(server, &["--until", &offset.to_string(), "--", "GET", "n"]);
            assert_eq!(value, format!("\"{}\"\n", count.int().unwrap()));
        }
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_recording_that_begins_later_is_written_on_the_cpus_of_bio_cpulist() {
    let cpus_of = |task: &std::path::Path| {
        let status = fs::read_to_string(task.join("status")).unwrap();
        let mut lines = status.lines();
        let list = lines.find_map(|line| line.strip_prefix("Cpus_allowed_list:"));
        list.unwrap().trim().to_owned()
    };
    let all = cpus_of("/proc/self".as_ref());
    let several = reprise_tests::skip::found("two CPUs", all.split_once([',', '-']));
    let Some((first, _)) = several.filter(|_| !subject_is_oracle()) else {
        return;
    };
    let launch = subject().set("server_cpulist", first);
    let server = launch.set("bio_cpulist", &all).start();
    server.ok("CONFIG SET record yes");
    let tasks = format!("/proc/{}/task", server.pid().unwrap());
    until(SOON, "the thread may use all CPUs", || {
        fs::read_dir(&tasks).unwrap().any(|task| {
            let task = task.unwrap().path();
            let name = fs::read_to_string(task.join("comm")).unwrap_or_default();
            name == "record\n" && cpus_of(&task) == all
        })
    });
}

/// The snapshot with which a file begins loads the score as 0, and the file before it ends with -0.
#[test]
fn a_zero_that_loses_its_sign_is_no_gap_between_files() {
    if subject_is_oracle() {
        return;
    }
    let launch = recorded()
        .set("record-file-size", "64kb")
        .set("zset-max-listpack-entries", "1");
    let mut server = launch.start();
    server.ok("ZADD z 1 a -0 b");
    server.ok("ZREM z a");
    fill_files(&server, 2);
    await_recording(&server);
    let digest = server.ok("DEBUG DIGEST").text();
    server.terminate();
    let summary = played(&server, &[]);
    let last = summary.lines().rfind(|line| line.contains("digest"));
    assert_ne!(last, Some(&*format!("    digest {digest}")), "{summary}");
}

#[test]
fn old_files_are_deleted_and_others_are_not() {
    if subject_is_oracle() {
        return;
    }
    let launch = recorded()
        .set("record-file-size", "64kb")
        .set("record-files", "2");
    let mut server = launch.start();
    fs::write(server.path("recording/1.rec"), "notes").unwrap();
    fill_files(&server, 5);
    check(&mut server);
    assert_eq!(fs::read_dir(server.path("recording")).unwrap().count(), 3);
    assert!(server.path("recording/1.rec").exists());
}

#[test]
fn a_crash_report_names_the_recording_which_has_the_last_command() {
    if subject_is_oracle() {
        return;
    }
    let mut server = recorded().start();
    server
        .conn()
        .send_raw(b"SET last words\r\nDEBUG SEGFAULT\r\n");
    assert!(!server.wait_exit().success());
    let path = server.path("recording/00000001.rec");
    assert!(
        server
            .log()
            .contains(&format!("What led here is in {}", path.display()))
    );
    assert_eq!(played(&server, &["--", "GET", "last"]), "\"words\"\n");
    // The next process goes on with the next file. What a kill leaves can be played.
    server.restart();
    server.ok("SET k v");
    let is_there = |server: &Server| {
        replay(server.dir(), &["recording", "--", "GET", "k"], "")
            .1
            .ends_with("\"v\"\n")
    };
    until(SOON, "the change is in the file", || is_there(&server));
    server.kill();
    assert!(is_there(&server) && played(&server, &[]).contains("00000002.rec: every input"));
}

#[test]
fn each_node_of_a_cluster_is_played_by_itself() {
    if subject_is_oracle() || oracle().is_none() {
        return;
    }
    let mut cluster = Cluster::create(vec![recorded(), recorded(), subject()], 0);
    cluster.nodes[2].ok("CONFIG SET record yes");
    await_recording(&cluster.nodes[2]);
    let mut client = cluster.client();
    for n in 0..300 {
        client.cmd(&["SET", &format!("key:{n}"), "v"]);
    }
    for (source, slots) in [(0, "0 2000"), (2, "14000 16383")] {
        let target = cluster.nodes[2 - source].ok("CLUSTER MYID").text();
        cluster.nodes[source].ok(&format!(
            "CLUSTER MIGRATESLOTS SLOTSRANGE {slots} NODE {target}"
        ));
        until(SOON * 3, "the slots' keys have left", || {
            let args = ["recording", "--command", "del"];
            replay(cluster.nodes[source].dir(), &args, "")
                .1
                .contains("its slot has moved")
        });
        until(SOON, "each key is on one node", || {
            let sizes = cluster
                .nodes
                .iter()
                .map(|node| node.ok("INFO keyspace").text());
            let keys = |info: String| {
                info.split(['=', ','])
                    .nth(1)
                    .and_then(|n| n.parse::<u32>().ok())
            };
            sizes.filter_map(keys).sum::<u32>() == 300
        });
    }
    for node in &mut cluster.nodes {
        node.ok("CLIENT PAUSE 60000 WRITE");
        check(node);
    }
    assert!(
        played(&cluster.nodes[0], &["--", "CLUSTER", "NODES"]).contains("2001-5460 14000-16383")
    );
}

#[test]
fn a_failover_is_shown_on_one_time_line() {
    if subject_is_oracle() {
        return;
    }
    let record = |_, launch: Launch| launch.set("record", "yes");
    let mut group = sentinel::group(3, 2)
        .servers(record)
        .sentinels(record)
        .start();
    let old = group.primary();
    group.servers[old].ok("SET </script> 1");
    group.servers[old].terminate();
    let new = group.replaced(old);
    // The leader names the new primary before it has finished the failover.
    until(SOON * 2, "all Sentinels have switched", || {
        !group.events("+switch-master").contains(&0)
    });
    group.servers[new].ok("SET k 2");
    let named = group.servers[new].port().to_string();
    check(&mut group.servers[new]);
    for sentinel in &mut group.sentinels {
        sentinel.terminate();
        played(sentinel, &[]);
    }
    assert!(played(&group.sentinels[0], &["--", "SENTINEL", "MASTERS"]).contains(&named));
    let all = group.servers.iter().chain(&group.sentinels);
    let dirs: Vec<String> = all
        .map(|s| s.path("recording").display().to_string())
        .collect();
    let args: Vec<&str> = dirs
        .iter()
        .map(String::as_str)
        .chain(["--html", "story.html"])
        .collect();
    let (succeeded, output) = replay(group.servers[0].dir(), &args, "");
    assert!(succeeded, "{output}");
    let page = fs::read_to_string(group.servers[0].path("story.html")).unwrap();
    assert!(page.contains("+switch-master") && page.contains("SET k 2"));
    assert!(!page.contains("SET </script>"));
}

#[test]
fn the_page_draws_a_server_as_down_only_if_it_has_ended_before_another() {
    if subject_is_oracle() {
        return;
    }
    let [mut first, second] = [(); 2].map(|()| subject().set("record", "yes").start());
    for server in [&first, &second] {
        server.ok("SET k 1");
        until(SOON, "it is recorded", || {
            replay(server.dir(), &["recording", "--changes"], "")
                .1
                .contains("SET k 1")
        });
    }
    let other = first.path("recording").display().to_string();
    let has_gap = || {
        played(&second, &[&other, "--html", "story.html"]);
        let page = fs::read_to_string(second.path("story.html")).unwrap();
        page.contains("not recorded")
    };
    assert!(!has_gap());
    first.kill();
    second.ok("SET k 2");
    until(SOON, "the first is down", has_gap);
}
