//! Operation: metrics, supervisors, signals, orderly shutdown, and crash reports.

use reprise_tests::server::free_port;
use reprise_tests::server::subject_is_oracle;
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Server, Value, subject};
use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::process::ExitStatusExt;

/// Sends bytes to a port and returns the response.
fn exchange(port: u16, request: &[u8]) -> String {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).expect("a connection");
    stream.set_read_timeout(Some(SOON)).expect("a timeout");
    let _ = stream.write_all(request);
    let mut answer = Vec::new();
    let _ = stream.read_to_end(&mut answer);
    String::from_utf8_lossy(&answer).into_owned()
}

/// The samples of a scrape by their series. Each series must be there once, with a number.
fn scrape(port: u16) -> BTreeMap<String, f64> {
    let answer = exchange(port, b"GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n");
    let (_, body) = answer.split_once("\r\n\r\n").expect("a head");
    let mut samples = BTreeMap::new();
    for line in body.lines().filter(|line| !line.starts_with('#')) {
        let (series, value) = line.rsplit_once(' ').expect(line);
        let earlier = samples.insert(series.to_string(), value.parse().expect(line));
        assert_eq!(earlier, None, "{line}");
    }
    samples
}

#[test]
fn error_codes_stay_text_in_info_and_metrics() {
    if subject_is_oracle() {
        return;
    }
    let port = free_port();
    let server = subject().set("metrics-port", &port.to_string()).start();
    let mut conn = server.conn();
    for code in ["LIMIT:count=5", "E:a", "E#a", "E:b", "Q\"}\\"] {
        let script = "return redis.error_reply(ARGV[1] .. ' over')";
        assert!(conn.cmd(&["EVAL", script, "0", code]).is_error());
    }
    let samples = scrape(port);
    for (label, count) in [
        ("LIMIT_count=5", 1.0),
        ("E_a", 2.0),
        ("E_b", 1.0),
        (r#"Q\"}\\"#, 1.0),
    ] {
        let series = format!("redis_errors_total{{err=\"{label}\"}}");
        assert_eq!(samples.get(&series), Some(&count), "{series}");
    }
    assert_eq!(conn.info("errorstats", "errorstat_E_a"), "count=2");
}

#[test]
fn the_start_time_is_constant_and_expired_fields_are_counted() {
    if subject_is_oracle() {
        return;
    }
    let port = free_port();
    let server = subject().set("metrics-port", &port.to_string()).start();
    server.ok("HSETEX h PX 1 FIELDS 2 a 1 b 2");
    let started = scrape(port)["redis_start_time_seconds"];
    // Within a whole second, both the clock's second and the uptime change.
    until(SOON, "a second has passed", || {
        let samples = scrape(port);
        assert_eq!(samples["redis_start_time_seconds"], started);
        samples["redis_uptime_in_seconds"] >= 1.0
    });
    server.ok("HGETALL h");
    assert_eq!(server.conn().info("stats", "expired_fields"), "2");
    assert_eq!(scrape(port)["redis_expired_fields_total"], 2.0);
}

#[test]
fn metrics_are_served_to_prometheus() {
    if subject_is_oracle() {
        return;
    }
    let port = free_port();
    let server = subject().set("metrics-port", &port.to_string()).start();
    server.ok("MSET a 1 b 2");
    server.ok("SET c 3 EX 100");
    assert!(server.run("INCR a b").is_error());
    let get = |path: &str| {
        exchange(
            port,
            format!("GET {path} HTTP/1.1\r\nHost: x\r\n\r\n").as_bytes(),
        )
    };
    let answer = get("/metrics");
    let (head, body) = answer.split_once("\r\n\r\n").expect("a head");
    assert!(head.starts_with("HTTP/1.1 200 OK\r\n"), "{head}");
    assert!(
        head.contains("Content-Type: text/plain; version=0.0.4"),
        "{head}"
    );
    assert!(
        head.contains(&format!("Content-Length: {}", body.len())),
        "{head}"
    );
    for line in [
        "redis_up 1",
        "redis_db_keys{db=\"db0\"} 3",
        "redis_db_keys_expiring{db=\"db0\"} 1",
        "redis_commands_total{cmd=\"mset\"} 1",
        "redis_errors_total{err=\"ERR\"} 1",
        "# TYPE redis_commands_processed_total counter",
    ] {
        assert!(body.lines().any(|found| found == line), "{line}\n{body}");
    }

    // Other requests get short responses.
    assert!(get("/").starts_with("HTTP/1.1 404 "));
    assert!(exchange(port, b"POST /metrics HTTP/1.1\r\n\r\n").starts_with("HTTP/1.1 405 "));
    assert!(exchange(port, b"\xff\xfe\r\n\r\n").starts_with("HTTP/1.1 400 "));
    let endless = [b"GET /metrics HTTP/1.1\r\nX: ".as_slice(), &[b'x'; 100_000]].concat();
    let refused = exchange(port, &endless);
    assert!(
        refused.is_empty() || refused.starts_with("HTTP/1.1 431 "),
        "{refused}"
    );
    // Many silent connections: the server still serves its clients, and metrics again when there is room.
    let silent: Vec<_> = (0..40)
        .map(|_| TcpStream::connect(("127.0.0.1", port)))
        .collect();
    server.ok("PING");
    drop(silent);
    until(SOON, "metrics are there again", || {
        get("/metrics").contains("redis_up 1")
    });

    server.ok("CONFIG SET metrics-port 0");
    assert!(TcpStream::connect(("127.0.0.1", port)).is_err());
    let taken = std::net::TcpListener::bind(("127.0.0.1", 0)).expect("a port");
    let busy = taken.local_addr().expect("its address").port();
    let refusal = server.run(&format!("CONFIG SET metrics-port {busy}"));
    assert!(refusal.is_error(), "{refusal:?}");
}

#[cfg(target_os = "linux")]
#[test]
fn systemd_is_notified() {
    use std::os::unix::net::UnixDatagram;
    if subject_is_oracle() {
        return;
    }
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("notify");
    let socket = UnixDatagram::bind(&path).expect("a socket");
    socket.set_read_timeout(Some(SOON)).expect("a timeout");
    let heard = || {
        let mut buffer = [0; 4096];
        let n = socket.recv(&mut buffer).expect("a message");
        String::from_utf8_lossy(&buffer[..n]).into_owned()
    };
    let mut server = subject()
        .set("supervised", "auto")
        .env("NOTIFY_SOCKET", path.as_os_str())
        .start();
    assert_eq!(heard(), "STATUS=Redis is loading...\n");
    assert_eq!(heard(), "STATUS=Ready to accept connections\nREADY=1\n");
    assert_eq!(
        server.conn().info("server", "process_supervised"),
        "systemd"
    );
    server.ok("CONFIG SET maxmemory 0");
    server.ok("CONFIG SET maxmemory 1gb");
    assert!(heard().starts_with("RELOADING=1\nMONOTONIC_USEC="));
    assert_eq!(heard(), "READY=1\n");
    server.terminate();
    assert_eq!(heard(), "STOPPING=1\n");
}

/// Crashes a server. Returns its log and the signal that ended it.
fn crash_server(how: impl FnOnce(&Server)) -> (String, Option<i32>) {
    let mut server = subject().start();
    server.ok("SET key value");
    how(&server);
    let status = server.wait_exit();
    (server.log(), status.signal())
}

#[test]
fn crashes_are_reported_in_the_log() {
    let debug = |what: &'static str| {
        move |server: &Server| assert_eq!(server.run(&format!("DEBUG {what}")), Value::Closed)
    };
    let whole = |log: &str| {
        let parts = [
            "=== REDIS BUG REPORT START: Cut & paste starting from here ===",
            "STACK TRACE ------",
            "------ INFO OUTPUT ------",
            "db0:keys=1,",
            "------ CLIENT LIST OUTPUT ------",
            "=== REDIS BUG REPORT END. ",
        ];
        parts.iter().try_fold(0, |from, part| {
            let at = log[from..]
                .find(part)
                .ok_or_else(|| format!("no {part} in\n{log}"))?;
            Ok::<_, String>(from + at)
        })
    };
    let (log, signal) = crash_server(debug("SEGFAULT"));
    assert!(log.contains("crashed by signal: 11"), "{log}");
    assert_eq!((signal, whole(&log).map(|_| ())), (Some(11), Ok(())));
    assert!(log.contains("cmd=debug"), "{log}");
    let (log, signal) = crash_server(|server| server.signal("ABRT"));
    assert!(
        log.contains("crashed by signal: 6") && log.contains("Killed by PID: "),
        "{log}"
    );
    assert_eq!((signal, whole(&log).map(|_| ())), (Some(6), Ok(())));
    if subject_is_oracle() {
        return;
    }
    for (what, words) in [
        ("PANIC", "Guru Meditation: "),
        ("ASSERT", "=== ASSERTION FAILED ==="),
    ] {
        let (log, signal) = crash_server(debug(what));
        assert!(log.contains(words), "{log}");
        assert_eq!((signal, whole(&log).map(|_| ())), (Some(6), Ok(())));
        assert_eq!(log.matches("REPORT START").count(), 1, "{log}");
    }
    let (log, signal) = crash_server(|server| {
        server.ok("CONFIG SET crash-log-enabled no");
        assert_eq!(server.run("DEBUG SEGFAULT"), Value::Closed);
    });
    assert!(signal == Some(11) && !log.contains("REPORT START"), "{log}");
}

#[test]
fn watchdog_logs_the_stack_of_a_slow_command() {
    let server = subject().start();
    server.ok("CONFIG SET watchdog-period 500");
    server.ok("DEBUG SLEEP 1.2");
    until(SOON, "the watchdog barks", || {
        server.log().contains("--- WATCHDOG TIMER EXPIRED ---")
    });
    server.ok("CONFIG SET watchdog-period 0");
    if !subject_is_oracle() {
        // (Redis handles this signal only while the watchdog is on.)
        server.signal("ALRM");
        until(SOON, "the signal is logged", || {
            server.log().contains("Received SIGALRM")
        });
    }
    server.ok("PING");
}

#[test]
fn process_title_follows_the_template() {
    let mut server = subject()
        .set("proc-title-template", "\"{title} {port} for tests\"")
        .start();
    let shown = |server: &Server| {
        let pid = server.pid().expect("it runs");
        let text = std::fs::read_to_string(format!("/proc/{pid}/cmdline")).expect("its title");
        text.split('\0').next().unwrap_or_default().to_owned()
    };
    let title = shown(&server);
    assert!(
        title.ends_with(&format!(" {} for tests", server.port())),
        "{title}"
    );
    server
        .conn()
        .cmd(&["CONFIG", "SET", "proc-title-template", "plain {{x"]);
    assert_eq!(shown(&server), "plain {x");
    server.kill();
}

/// A primary with a connected replica that is paused.
fn with_paused_replica(settings: &[(&str, &str)]) -> (Server, Server) {
    let mut launch = subject();
    for (name, value) in settings {
        launch = launch.set(name, value);
    }
    let (primary, replica) = (launch.start(), subject().start());
    replica.ok(&format!("REPLICAOF 127.0.0.1 {}", primary.port()));
    until(SOON * 2, "the link is up", || {
        replica.conn().info("replication", "master_link_status") == "up"
            && primary
                .conn()
                .info("replication", "slave0")
                .contains("state=online")
    });
    replica.signal("STOP");
    primary.ok("SET key value");
    (primary, replica)
}

/// SHUTDOWN and SIGTERM wait for replicas.
///
/// Seen in Redis: an orderly shutdown did not wait for replicas, and the last writes were lost.
#[test]
fn shutdown_waits_for_replicas_and_can_be_cancelled() {
    let (mut primary, replica) = with_paused_replica(&[("shutdown-timeout", "60")]);
    let mut waiting = primary.conn();
    waiting.send(&["SHUTDOWN"]);
    until(SOON, "it waits", || {
        primary
            .log()
            .contains("Waiting for replicas before shutting down.")
    });
    let left = primary.conn().info("server", "shutdown_in_milliseconds");
    assert!((1..=60_000).contains(&left.parse().unwrap_or(0)), "{left}");
    primary.ok("GET key");
    primary.ok("SHUTDOWN ABORT");
    assert_eq!(
        waiting.reply().text(),
        "ERR Errors trying to SHUTDOWN. Check logs."
    );
    assert_eq!(
        primary.run("SHUTDOWN ABORT").text(),
        "ERR No shutdown in progress."
    );
    assert!(primary.log().contains("Shutdown manually aborted."));
    primary.ok("SET key other");
    // Again; now the replica continues.
    primary.signal("TERM");
    until(SOON, "it waits again", || {
        primary
            .log()
            .matches("Waiting for replicas before shutting down.")
            .count()
            == 2
    });
    replica.signal("CONT");
    assert_eq!(primary.wait_exit().code(), Some(0));
    assert!(
        primary
            .log()
            .contains("1 of 1 replicas are in sync when shutting down.")
    );
    assert_eq!(replica.run("GET key").text(), "other");
}

#[test]
fn shutdown_stops_waiting_after_the_timeout() {
    let (mut primary, replica) = with_paused_replica(&[("shutdown-timeout", "1")]);
    assert_eq!(primary.terminate().code(), Some(0));
    let log = primary.log();
    assert!(
        log.contains("Lagging replica ") && log.contains("0 of 1 replicas are in sync"),
        "{log}"
    );
    replica.signal("CONT");

    let (mut primary, replica) = with_paused_replica(&[("shutdown-on-sigterm", "now")]);
    assert_eq!(primary.terminate().code(), Some(0));
    assert!(!primary.log().contains("Waiting for replicas"));
    replica.signal("CONT");

    // A second signal ends the wait.
    let (mut primary, replica) = with_paused_replica(&[("shutdown-timeout", "60")]);
    primary.signal("INT");
    until(SOON, "it waits", || {
        primary.log().contains("Waiting for replicas")
    });
    primary.signal("INT");
    assert_eq!(primary.wait_exit().code(), Some(1));
    assert!(primary.log().contains("You insist... exiting now."));
    replica.signal("CONT");
}

#[test]
fn directives_without_effect_are_reported_and_the_pidfile_is_removed() {
    if subject_is_oracle() {
        return;
    }
    let mut server = subject()
        .set("activerehashing", "no")
        .set("pidfile", "it.pid")
        .start();
    assert!(
        server
            .log()
            .contains("Directive activerehashing has no effect: ")
    );
    let pid = server.pid().expect("it runs").to_string();
    let written = std::fs::read_to_string(server.path("it.pid")).expect("the pid file");
    assert_eq!(written.trim(), pid);
    server.terminate();
    assert!(!server.path("it.pid").exists() && server.log().contains("Removing the pid file."));
}

#[test]
fn replica_lists_its_primary_as_a_client_and_can_kill_it() {
    let primary = subject().start();
    let replica = subject().start();
    replica.ok(&format!("REPLICAOF 127.0.0.1 {}", primary.port()));
    let link = || {
        let list = replica.run("CLIENT LIST TYPE master").text();
        list.lines().next().map(str::to_owned)
    };
    until(SOON, "the link is up", || link().is_some());
    let line = link().expect("the link");
    for part in [
        format!(" addr=127.0.0.1:{} ", primary.port()),
        " flags=M ".into(),
        " user=(superuser) ".into(),
    ] {
        assert!(line.contains(&part), "{part}: {line}");
    }
    until(SOON, "it counts as a client", || {
        replica.conn().info("clients", "connected_clients") == "2"
    });
    assert_eq!(replica.run("CLIENT KILL TYPE master"), Value::Int(1));
    until(SOON, "it is up again", || {
        link().is_some_and(|again| again.split(' ').nth(2) != line.split(' ').nth(2))
    });
    replica.ok("REPLICAOF NO ONE");
    assert_eq!(link(), None);
}

#[test]
fn scripts_choose_where_their_writes_are_propagated() {
    let mut primary = subject()
        .set("appendonly", "yes")
        .set("appendfsync", "always")
        .start();
    let replica = subject().start();
    replica.ok(&format!("REPLICAOF 127.0.0.1 {}", primary.port()));
    until(SOON, "the link is up", || {
        replica.conn().info("replication", "master_link_status") == "up"
    });
    let script = "for i, to in ipairs({'REPL_NONE', 'REPL_AOF', 'REPL_REPLICA', 'REPL_ALL'}) do \
                  redis.set_repl(redis[to]) redis.call('set', KEYS[i], to) end";
    let names = ["none", "aof", "replica", "all"];
    let mut eval = vec!["EVAL", script, "4"];
    eval.extend(names);
    assert!(!primary.conn().cmd(&eval).is_error());
    primary.ok("SET last 1");
    until(SOON, "all has arrived", || {
        replica.run("EXISTS last") == Value::Int(1)
    });
    let known = |server: &Server| -> Vec<&str> {
        let there = |name: &&str| server.run(&format!("EXISTS {name}")) == Value::Int(1);
        names.into_iter().filter(there).collect()
    };
    assert_eq!(known(&primary), names);
    assert_eq!(known(&replica), ["replica", "all"]);
    primary.kill();
    primary.restart();
    assert_eq!(known(&primary), ["aof", "all"]);
}

#[test]
fn sighup_reloads_the_configuration() {
    if subject_is_oracle() {
        return;
    }
    let server = subject()
        .set("maxmemory", "100mb")
        .set("hz", "20")
        .set("databases", "16")
        .start();
    let edit = |pairs: &[(&str, &str)]| {
        let path = server.path("server.conf");
        let mut text = std::fs::read_to_string(&path).expect("the file");
        for (from, to) in pairs {
            assert!(text.contains(from), "{from}: {text}");
            text = text.replace(from, to);
        }
        std::fs::write(path, text).expect("the file");
    };
    let reloaded = |times: usize| {
        server.signal("HUP");
        until(SOON, "it is reloaded", || {
            server.log().matches("Configuration reloaded: ").count() == times
        });
    };
    let value = |name: &str| server.ok(&format!("CONFIG GET {name}")).items()[1].text();
    server.ok("CONFIG SET timeout 77");
    let port = free_port().to_string();
    let new_port = format!("metrics-port {port}");
    edit(&[
        ("maxmemory 100mb", "maxmemory 200mb"),
        ("hz 20", &new_port),
        ("databases 16", "databases 32"),
    ]);
    reloaded(1);
    assert_eq!(value("maxmemory"), "209715200");
    assert_eq!(value("hz"), "10", "its line is gone");
    assert_eq!(value("timeout"), "77", "no line ever named it");
    assert_eq!(value("databases"), "16");
    let log = server.log();
    let told = "Directive databases cannot be reloaded: the new value counts from the next start.";
    assert!(log.contains(told), "{log}");
    until(SOON, "metrics are there", || {
        TcpStream::connect(format!("127.0.0.1:{port}")).is_ok()
    });

    // One port that is in use does not affect the other changes.
    let taken = std::net::TcpListener::bind(("127.0.0.1", 0)).expect("a port");
    let busy = taken.local_addr().expect("its address").port().to_string();
    edit(&[
        (&new_port, &format!("metrics-port {busy}")),
        ("maxmemory 200mb", "maxmemory 300mb"),
    ]);
    reloaded(2);
    until(SOON, "the port is refused", || {
        server
            .log()
            .contains("Reloading failed (possibly related to argument 'metrics-port')")
    });
    assert_eq!(
        (value("maxmemory"), value("metrics-port")),
        ("314572800".into(), port)
    );
    drop(taken);

    // An invalid file changes nothing.
    edit(&[("maxmemory 300mb", "maxmemory 1xb")]);
    server.signal("HUP");
    until(SOON, "the mistake is told", || {
        let log = server.log();
        log.contains("The configuration stays as it is: ") && log.contains("'maxmemory 1xb'")
    });
    assert_eq!(value("maxmemory"), "314572800");
}

#[test]
fn sigquit_shuts_down_in_order() {
    if subject_is_oracle() {
        return;
    }
    let mut server = subject().set("save", "900 1").start();
    server.ok("SET key value");
    server.signal("QUIT");
    assert_eq!(server.wait_exit().code(), Some(0));
    assert!(
        server
            .log()
            .contains("Received SIGQUIT scheduling shutdown...")
    );
    server.restart();
    assert_eq!(server.run("GET key").text(), "value");
}

#[test]
fn a_limit_on_the_size_of_files_refuses_writes_until_it_is_raised() {
    if subject_is_oracle() {
        return;
    }
    let server = subject().set("appendonly", "yes").start();
    let limit = |bytes: &str| {
        let mut prlimit = std::process::Command::new("prlimit");
        prlimit.arg(format!("--pid={}", server.pid().unwrap()));
        let status = prlimit.arg(format!("--fsize={bytes}:")).status();
        assert!(status.unwrap().success());
    };
    server.ok("SET kept 1");
    limit("1000000");
    let refusal = server.conn().cmd(&["SET", "long", &"v".repeat(2_000_000)]);
    assert!(refusal.text().starts_with("IOERR"), "{}", refusal.text());
    limit("unlimited");
    until(SOON, "it takes writes again", || {
        !server.run("SET later 1").is_error()
    });
    assert_eq!(server.ok("GET kept").text(), "1");
}

#[test]
fn bind_accepts_host_names() {
    let server = subject().set("bind", "localhost").start();
    server.ok("PING");
}
