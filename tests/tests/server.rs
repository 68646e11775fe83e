//! Administration: INFO, COMMAND, CONFIG, CLIENT, MONITOR, limits, signals, the log.

use reprise_tests::server::subject_is_oracle;
use reprise_tests::skip::have;
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Conn, Value, oracle, peers, subject};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::time::Duration;

/// The fields of each section, except for those whose names contain numbers or depend on earlier commands.
fn info_fields(conn: &mut Conn) -> BTreeMap<String, BTreeSet<String>> {
    let mut sections = BTreeMap::new();
    let mut section = String::new();
    for line in conn.cmd(&["INFO", "everything"]).text().lines() {
        if let Some(name) = line.strip_prefix("# ") {
            section = name.to_owned();
        } else if let Some((field, _)) = line.split_once(':')
            && !["Commandstats", "Errorstats", "Latencystats", "Keyspace"]
                .contains(&section.as_str())
        {
            sections
                .entry(section.clone())
                .or_insert_with(BTreeSet::new)
                .insert(field.to_owned());
        }
    }
    sections
}

#[test]
fn info_has_every_field_of_redis() {
    let Some(oracle) = peers::redis() else { return };
    let (subject, oracle) = (subject().start(), oracle.start());
    let (ours, theirs) = (
        info_fields(&mut subject.conn()),
        info_fields(&mut oracle.conn()),
    );
    // The allocators differ, and so do the fields about them.
    let excused = |field: &str| {
        field.starts_with("allocator_")
            || field.starts_with("active_defrag")
            || field == "gcc_version"
            // Slots move in the journal and in ordinary buffers of connections.
            || field.starts_with("mem_cluster_slot_migration")
    };
    let mut missing = Vec::new();
    for (section, fields) in &theirs {
        let known = ours.get(section);
        let absent = fields
            .iter()
            .filter(|field| !excused(field) && known.is_none_or(|known| !known.contains(*field)));
        missing.extend(absent.map(|field| format!("{section}: {field}")));
    }
    assert!(missing.is_empty(), "missing:\n{}", missing.join("\n"));
}

#[test]
fn info_counters_work() {
    let server = subject().start();
    let mut conn = server.conn();
    conn.ok("SET key v");
    conn.ok("SET brief v EX 100");
    conn.ok("GET key");
    conn.ok("GET none");
    conn.run("NOSUCH");
    conn.run("INCR key");
    assert_eq!(conn.info("stats", "keyspace_hits"), "1");
    assert_eq!(conn.info("stats", "keyspace_misses"), "1");
    assert!(
        conn.info("keyspace", "db0")
            .starts_with("keys=2,expires=1,")
    );
    assert!(
        conn.info("commandstats", "cmdstat_set")
            .starts_with("calls=2,")
    );
    assert!(
        conn.info("commandstats", "cmdstat_incr")
            .contains(",failed_calls=1")
    );
    assert_eq!(conn.info("errorstats", "errorstat_ERR"), "count=2");
    assert_eq!(conn.info("server", "tcp_port"), server.port().to_string());
    assert_eq!(
        conn.info("server", "process_id"),
        server.pid().expect("it runs").to_string()
    );
    until(SOON, "the connection of the start is forgotten", || {
        conn.info("clients", "connected_clients") == "1"
    });
    conn.ok("CONFIG RESETSTAT");
    assert_eq!(conn.info("stats", "keyspace_hits"), "0");
    assert_eq!(conn.info("commandstats", "cmdstat_set"), "");
}

#[test]
fn command_info_matches_redis() {
    let Some(oracle) = peers::redis() else { return };
    let (subject, oracle) = (subject().start(), oracle.start());
    let (mut ours, mut theirs) = (subject.conn(), oracle.conn());
    let names: BTreeSet<String> = ours
        .ok("COMMAND LIST")
        .items()
        .iter()
        .map(Value::text)
        .collect();
    assert!(names.len() > 100, "{names:?}");
    let known: BTreeSet<String> = theirs
        .ok("COMMAND LIST")
        .items()
        .iter()
        .map(Value::text)
        .collect();
    let mut differing = Vec::new();
    for name in names.intersection(&known) {
        let (a, b) = (
            ours.cmd(&["COMMAND", "INFO", name]),
            theirs.cmd(&["COMMAND", "INFO", name]),
        );
        if name == "exec" {
            // Reprise also takes Valkey's conditions, which have keys.
            continue;
        }
        // Name, arity, flags, positions of the keys, categories. The order of flags does not matter.
        let facts = |reply: &Value| -> Vec<Value> {
            let row = reply.items().first().map_or(Vec::new(), Value::items);
            row.into_iter()
                .take(7)
                .map(|fact| match fact {
                    Value::Array(mut flags) => {
                        // Two flags that only newer versions than 8.0 give to these.
                        let newer = match name {
                            name if name.starts_with("cluster|") => "loading",
                            name if name.ends_with("subscribe") => "denyoom",
                            _ => "",
                        };
                        flags.retain(|flag| flag.text() != newer);
                        flags.sort();
                        Value::Array(flags)
                    }
                    // Reprise also takes Valkey's `NO ONE`, `REPLACE` and `XX`.
                    Value::Int(-3)
                        if ["cluster|replicate", "move", "sismember"].contains(&name.as_str()) =>
                    {
                        Value::Int(3)
                    }
                    fact => fact,
                })
                .collect()
        };
        if facts(&a) != facts(&b) {
            differing.push(format!(
                "{name}\n  subject: {:?}\n  oracle:  {:?}",
                facts(&a),
                facts(&b)
            ));
        }
    }
    assert!(
        differing.is_empty(),
        "{} differ:\n{}",
        differing.len(),
        differing.join("\n")
    );
    assert_eq!(
        ours.run("COMMAND COUNT"),
        Value::Int(names.iter().filter(|name| !name.contains('|')).count() as i64)
    );
    assert_eq!(
        ours.run("COMMAND INFO nosuch"),
        theirs.run("COMMAND INFO nosuch")
    );
}

#[test]
fn command_docs_match_redis() {
    let Some(oracle) = peers::redis() else { return };
    let (subject, oracle) = (subject().start(), oracle.start());
    let (mut ours, mut theirs) = (subject.conn(), oracle.conn());
    for name in [
        "get",
        "set",
        "mset",
        "copy",
        "hello",
        "expire",
        "client|list",
        "replicaof",
        "config|set",
        "scan",
    ] {
        let arguments = |conn: &mut Conn| {
            let docs = conn.cmd(&["COMMAND", "DOCS", name]).items();
            let docs = docs.get(1).map_or(Vec::new(), Value::items);
            let at = docs.iter().position(|field| field.text() == "arguments");
            at.and_then(|at| docs.get(at + 1).cloned())
        };
        let tree = arguments(&mut theirs);
        assert!(tree.is_some(), "{name}");
        assert_eq!(arguments(&mut ours), tree, "{name}");
    }
}

#[test]
fn config_has_every_directive_of_redis() {
    let Some(oracle) = peers::redis() else { return };
    let (subject, oracle) = (subject().start(), oracle.start());
    let directives = |conn: &mut Conn| -> BTreeMap<String, String> {
        let reply = conn.cmd(&["CONFIG", "GET", "*"]).items();
        reply
            .chunks(2)
            .map(|pair| (pair[0].text(), pair[1].text()))
            .collect()
    };
    let (ours, theirs) = (
        directives(&mut subject.conn()),
        directives(&mut oracle.conn()),
    );
    // (Directives of versions after 8.0 are not listed, but known by their names.)
    let is_known = |name: &str| !subject.ok(&format!("CONFIG GET {name}")).items().is_empty();
    let missing: Vec<&String> = theirs
        .keys()
        .filter(|name| !name.starts_with("cluster-slot-migration-") && !is_known(name))
        .collect();
    assert!(missing.is_empty(), "missing: {missing:?}");
    let local = ["port", "dir", "io-threads", "jemalloc-bg-thread"];
    let mut theirs = theirs;
    if !subject_is_oracle() {
        // Reprise defragments by default, and begins earlier.
        theirs.insert("activedefrag".into(), "yes".into());
        theirs.insert("active-defrag-ignore-bytes".into(), "10485760".into());
        theirs.insert("replica-ignore-disk-write-errors".into(), "yes".into());
    }
    let differing: Vec<String> = theirs
        .iter()
        .filter(|(name, value)| {
            !local.contains(&name.as_str()) && ours.get(*name).is_some_and(|ours| ours != *value)
        })
        .map(|(name, value)| format!("{name}: {:?} instead of {value:?}", ours[name]))
        .collect();
    assert!(
        differing.is_empty(),
        "other defaults:\n{}",
        differing.join("\n")
    );
}

#[test]
fn config_set_get_and_rewrite_work() {
    let mut server = subject().start();
    let mut conn = server.conn();
    assert!(
        conn.run("CONFIG SET hash-max-listpack-entries 7 maxmemory 100mb")
            .is_ok()
    );
    let get = |conn: &mut Conn, name: &str| {
        conn.cmd(&["CONFIG", "GET", name])
            .items()
            .last()
            .map(Value::text)
    };
    assert_eq!(get(&mut conn, "hash-max-ziplist-entries"), Some("7".into()));
    assert_eq!(get(&mut conn, "maxmemory"), Some("104857600".into()));
    // CONFIG SET changes either all directives or none.
    assert!(conn.run("CONFIG SET maxmemory 0 hz nonsense").is_error());
    assert_eq!(get(&mut conn, "maxmemory"), Some("104857600".into()));
    assert!(conn.run("CONFIG REWRITE").is_ok());
    let file = fs::read_to_string(server.path("server.conf")).unwrap();
    assert!(
        file.contains("hash-max-listpack-entries 7") && file.contains("maxmemory 100mb"),
        "{file}"
    );
    server.kill();
    server.restart();
    assert_eq!(
        get(&mut server.conn(), "hash-max-listpack-entries"),
        Some("7".into())
    );
}

#[test]
fn invalid_configuration_is_refused_with_its_line() {
    let mut server = subject().start();
    server.kill();
    let conf = fs::read_to_string(server.path("server.conf")).unwrap();
    fs::write(server.path("server.conf"), conf + "nosuchdirective yes\n").unwrap();
    let log = server.restart_fails();
    assert!(log.contains("*** FATAL CONFIG FILE ERROR"), "{log}");
    assert!(log.contains(">>> 'nosuchdirective yes'"), "{log}");
    assert!(
        log.contains("Bad directive or wrong number of arguments"),
        "{log}"
    );
}

#[test]
fn log_has_the_lines_that_test_suites_wait_for() {
    let mut server = subject().start();
    let pid = server.pid().expect("it runs");
    server.terminate();
    let log = server.log();
    for line in [
        "Server initialized",
        "Ready to accept connections",
        "Received SIGTERM scheduling shutdown...",
        "ready to exit, bye bye...",
    ] {
        assert!(log.contains(line), "no {line:?} in\n{log}");
    }
    assert!(log.contains(&format!("{pid}:M ")), "{log}");
}

#[test]
fn a_server_with_little_to_load_never_says_loading() {
    if subject_is_oracle() {
        return;
    }
    // A node waits a moment for another's lock; its port is open by then.
    let launch = subject().set("cluster-enabled", "yes");
    let server = launch.start_with(|dir| {
        let lock = fs::File::create(dir.join("nodes.conf.lock")).unwrap();
        lock.lock().unwrap();
        let log = dir.join("server.log");
        std::thread::spawn(move || {
            until(SOON, "the port is open", || {
                fs::read_to_string(&log).is_ok_and(|log| log.contains("Server initialized"))
            });
            std::thread::sleep(Duration::from_millis(100));
            // (A child that another test is starting may have a copy of the descriptor.)
            lock.unlock().unwrap();
        });
    });
    let errors = server.run("INFO errorstats").text();
    assert!(!errors.contains("LOADING"), "{errors}");
}

#[test]
fn client_list_setname_and_kill_work() {
    let server = subject().start();
    let (mut one, mut two) = (server.conn(), server.conn());
    assert!(two.run("CLIENT SETNAME other").is_ok());
    assert_eq!(two.run("CLIENT GETNAME"), Value::bulk("other"));
    let id = two.run("CLIENT ID").int().expect("a number");
    let list = one.run("CLIENT LIST").text();
    assert!(
        list.lines()
            .any(|line| line.starts_with(&format!("id={id} ")) && line.contains(" name=other ")),
        "{list}"
    );
    until(SOON, "the connection that saw it start is gone", || {
        one.run("CLIENT LIST").text().lines().count() == 2
    });
    assert_eq!(one.run(&format!("CLIENT KILL ID {id}")), Value::Int(1));
    assert_eq!(two.reply(), Value::Closed);
    assert_eq!(one.run("CLIENT KILL ID 999999"), Value::Int(0));
    assert_eq!(
        one.run("CLIENT KILL 1.2.3.4:5"),
        Value::error("ERR No such client")
    );
}

#[test]
fn client_pause_delays_writes() {
    let server = subject().start();
    let (mut operator, mut writer) = (server.conn(), server.conn());
    assert!(operator.run("CLIENT PAUSE 100000 WRITE").is_ok());
    assert_eq!(writer.run("GET key"), Value::NullBulk);
    writer.send(&["SET", "key", "v"]);
    until(SOON, "the write is held back", || {
        operator.info("clients", "blocked_clients") != "0"
    });
    assert_eq!(operator.run("EXISTS key"), Value::Int(0));
    assert!(operator.run("CLIENT UNPAUSE").is_ok());
    assert!(writer.reply().is_ok());
    assert_eq!(operator.run("EXISTS key"), Value::Int(1));
}

#[test]
fn watch_and_discard_work() {
    let server = subject().start();
    let (mut one, mut two) = (server.conn(), server.conn());
    one.ok("WATCH key");
    two.ok("SET key changed");
    one.ok("MULTI");
    assert_eq!(one.run("SET key mine"), Value::simple("QUEUED"));
    assert_eq!(one.run("EXEC"), Value::NullArray);
    assert_eq!(one.run("GET key"), Value::bulk("changed"));
    one.ok("MULTI");
    assert!(one.run("NOSUCH").is_error());
    assert_eq!(
        one.run("EXEC"),
        Value::error("EXECABORT Transaction discarded because of previous errors.")
    );
    one.ok("MULTI");
    one.ok("INCR key");
    one.ok("SET other 1");
    let results = one.run("EXEC").items();
    assert!(
        results[0].is_error() && results[1].is_ok(),
        "one failure does not undo the rest: {results:?}"
    );
    // A watched key that expires counts as changed.
    until(SOON, "it is watched before it expires", || {
        one.ok("UNWATCH");
        one.ok("SET brief v PX 30");
        one.ok("WATCH brief");
        one.run("EXISTS brief") == Value::Int(1)
    });
    until(SOON, "it expires", || {
        two.run("EXISTS brief") == Value::Int(0)
    });
    one.ok("MULTI");
    one.ok("PING");
    assert_eq!(one.run("EXEC"), Value::NullArray);
}

#[test]
fn clients_beyond_maxclients_are_refused() {
    let server = subject().set("maxclients", "5").start();
    let mut first = server.conn();
    until(
        SOON,
        "the connection that waited for the start is gone",
        || first.info("clients", "connected_clients") == "1",
    );
    let mut conns: Vec<Conn> = (0..4).map(|_| server.conn()).chain([first]).collect();
    assert!(
        conns
            .iter_mut()
            .all(|conn| conn.run("PING") == Value::simple("PONG"))
    );
    let mut refused = server.conn();
    assert_eq!(
        refused.reply(),
        Value::error("ERR max number of clients reached")
    );
    assert_eq!(refused.reply(), Value::Closed);
    conns.pop();
    until(SOON, "there is room again", || {
        server.conn().run("PING") == Value::simple("PONG")
    });
}

#[test]
fn idle_clients_are_closed() {
    let server = subject().set("timeout", "1").start();
    let mut conn = server.conn();
    assert_eq!(conn.run("PING"), Value::simple("PONG"));
    assert_eq!(conn.reply(), Value::Closed);
}

#[test]
fn slow_readers_are_closed_at_the_output_limit() {
    let server = subject().start();
    let mut conn = server.conn();
    assert!(
        conn.cmd(&[
            "CONFIG",
            "SET",
            "client-output-buffer-limit",
            "normal 8mb 0 0"
        ])
        .is_ok()
    );
    conn.cmd(&["SET", "big", &"x".repeat(1 << 20)]);
    let mut slow = server.conn();
    for _ in 0..64 {
        slow.send(&["GET", "big"]);
    }
    until(SOON, "it is closed", || {
        conn.info("clients", "connected_clients") == "1"
    });
}

#[test]
fn maxmemory_refuses_writes_or_evicts_keys() {
    let server = subject().set("maxmemory", "20mb").start();
    let mut conn = server.conn();
    let value = "x".repeat(10_000);
    let refused = (0..10_000)
        .map(|n| conn.cmd(&["SET", &format!("key:{n}"), &value]))
        .find(Value::is_error);
    assert_eq!(
        refused,
        Some(Value::error(
            "OOM command not allowed when used memory > 'maxmemory'."
        ))
    );
    assert_eq!(conn.run("GET key:0").bytes().len(), 10_000);
    assert!(conn.run("DEL key:0 key:1").int() == Some(2));

    conn.ok("CONFIG SET maxmemory-policy allkeys-lru");
    for n in 0..5_000 {
        assert!(
            conn.cmd(&["SET", &format!("more:{n}"), &value]).is_ok(),
            "write {n}"
        );
    }
    assert_eq!(conn.run("EXISTS more:4999"), Value::Int(1));
    assert!(
        conn.info("stats", "evicted_keys")
            .parse::<u64>()
            .is_ok_and(|evicted| evicted > 1_000)
    );
    let used: u64 = conn
        .info("memory", "used_memory")
        .parse()
        .expect("a number");
    assert!(used < 24 << 20, "{used} bytes are in use");
}

#[test]
fn port_in_use_is_reported_at_the_start() {
    let server = subject().start();
    let mut other = subject().start();
    other.kill();
    let conf = fs::read_to_string(other.path("server.conf")).unwrap();
    let conf: String = conf
        .lines()
        .filter(|line| !line.starts_with("port "))
        .map(|line| format!("{line}\n"))
        .collect();
    fs::write(
        other.path("server.conf"),
        format!("{conf}port {}\n", server.port()),
    )
    .unwrap();
    let log = other.restart_fails();
    assert!(log.contains("Failed listening on port"), "{log}");
}

#[test]
fn server_continues_after_sigstop() {
    let server = subject().start();
    let mut conn = server.conn();
    server.signal("STOP");
    conn.send(&["INCR", "n"]);
    assert_eq!(conn.try_reply(Duration::from_millis(50)), Ok(None));
    server.signal("CONT");
    assert_eq!(conn.reply(), Value::Int(1));
}

#[test]
fn debug_digest_matches_redis() {
    let Some(oracle) = oracle() else { return };
    if subject_is_oracle() {
        return;
    }
    let (subject, oracle) = (subject().start(), oracle.start());
    for server in [&subject, &oracle] {
        let mut conn = server.conn();
        for line in [
            "SET s value",
            "SET n 12345",
            "SET e v PXAT 4102444800000",
            "HSET h a 1 b 2",
            "SELECT 1",
            "SET other 1",
        ] {
            conn.ok(line);
        }
    }
    assert_eq!(subject.run("DEBUG DIGEST"), oracle.run("DEBUG DIGEST"));
    assert_eq!(
        subject.run("DEBUG DIGEST-VALUE s h"),
        oracle.run("DEBUG DIGEST-VALUE s h")
    );
}

/// If the operating system refuses a change, CONFIG SET returns an error and nothing changes.
#[test]
fn config_set_is_undone_if_the_system_refuses() {
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port();
    let commands = [
        format!("CONFIG SET port {port}"),
        format!("CONFIG SET timeout 55 port {port} maxmemory 100mb"),
        "CONFIG SET bind 192.0.2.1".to_owned(),
        format!("CONFIG SET bind 127.0.0.1 port {port}"),
        "CONFIG SET dir /no/such/directory timeout 77".to_owned(),
        format!("CONFIG SET dir / port {port}"),
        "CONFIG SET maxclients 3000000 timeout 88".to_owned(),
        // (Refused without privileges.)
        "CONFIG SET oom-score-adj-values \"-1000 -1000 -1000\"".to_owned(),
        "CONFIG SET oom-score-adj yes".to_owned(),
        "CONFIG GET oom-score-adj".to_owned(),
        "CONFIG GET port".to_owned(),
        "CONFIG GET bind".to_owned(),
        "CONFIG GET timeout".to_owned(),
        "CONFIG GET maxmemory".to_owned(),
        "CONFIG GET maxclients".to_owned(),
        "CONFIG SET bind 127.0.0.1 maxclients 77".to_owned(),
        "CONFIG GET maxclients".to_owned(),
    ];
    let launch = |launch: reprise_tests::server::Launch| {
        launch.set("enable-protected-configs", "yes").start()
    };
    let subject = launch(subject());
    let mut conn = subject.conn();
    let dir = conn.run("CONFIG GET dir");
    // A client's commands are executed in order, also those after a change that waits.
    commands
        .iter()
        .for_each(|command| conn.send_raw(format!("{command}\r\n").as_bytes()));
    let ours: Vec<Value> = commands.iter().map(|_| conn.reply()).collect();
    assert_eq!(conn.run("CONFIG GET dir"), dir);
    // The server still listens, or listens again.
    assert_eq!(subject.run("PING"), Value::simple("PONG"));
    assert!(subject.run("SAVE").is_ok() && subject.path("dump.rdb").exists());
    let line = "Failed applying new configuration. Possibly related to new port setting. Restoring previous settings.";
    assert!(subject.log().contains(line), "{}", subject.log());
    let Some(oracle) = peers::redis() else { return };
    let oracle = launch(oracle);
    let mut conn = oracle.conn();
    for (command, ours) in commands.iter().zip(ours) {
        conn.send_raw(format!("{command}\r\n").as_bytes());
        let theirs = conn.reply();
        let (ours, theirs) = (format!("{ours:?}"), format!("{theirs:?}"));
        let same_port = |text: String, server: &reprise_tests::Server| {
            text.replace(&server.port().to_string(), "PORT")
        };
        assert_eq!(
            same_port(ours, &subject),
            same_port(theirs, &oracle),
            "{command}"
        );
    }
}

#[test]
fn config_set_in_a_transaction_does_not_wait() {
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port();
    let server = subject().start();
    let mut conn = server.conn();
    conn.ok("MULTI");
    conn.run(&format!("CONFIG SET port {port}"));
    conn.run("EXEC");
    until(SOON, "it is undone", || {
        conn.run("CONFIG GET port").items()[1].text() == server.port().to_string()
    });
    assert_eq!(server.run("PING"), Value::simple("PONG"));
}

#[test]
fn debug_sleep_blocks_all_clients() {
    let server = subject().set("enable-debug-command", "yes").start();
    let (mut sleeper, mut other) = (server.conn(), server.conn());
    let before = std::time::Instant::now();
    sleeper.send_raw(b"PING first\r\nDEBUG SLEEP 0.5\r\nPING last\r\n");
    // The server is asleep when this arrives, or falls asleep before it replies.
    assert_eq!(sleeper.reply(), Value::bulk("first"));
    assert!(before.elapsed() >= Duration::from_millis(500));
    assert_eq!(sleeper.reply(), Value::simple("OK"));
    assert_eq!(sleeper.reply(), Value::bulk("last"));
    assert_eq!(other.run("PING"), Value::simple("PONG"));
    let spent = other.info("commandstats", "cmdstat_debug");
    let usec = spent
        .split("usec=")
        .nth(1)
        .and_then(|rest| rest.split(',').next()?.parse::<u64>().ok());
    assert!(usec.is_some_and(|usec| usec >= 500_000), "{spent}");
}

/// Resident memory of a process in bytes.
fn resident(pid: u32) -> u64 {
    let text = fs::read_to_string(format!("/proc/{pid}/statm")).expect("its memory");
    let pages = text.split(' ').nth(1).and_then(|n| n.parse::<u64>().ok());
    pages.expect("a number of pages") * 4096
}

#[test]
fn setbit_far_away_takes_no_memory_for_the_zeros() {
    if !have("Linux", cfg!(target_os = "linux")) {
        return;
    }
    let server = subject().start();
    let pid = server.pid().expect("it runs");
    let before = resident(pid);
    server.run("SETBIT bits 2147483647 1");
    server.run("SETRANGE text 268435456 end");
    assert_eq!(server.run("BITCOUNT bits 268435400 -1"), Value::Int(1));
    assert_eq!(server.run("GETRANGE text 268435454 -1").bytes(), b"\0\0end");
    let grown = resident(pid).saturating_sub(before);
    assert!(grown < 64 << 20, "{grown} bytes for three bytes and a bit");
}
