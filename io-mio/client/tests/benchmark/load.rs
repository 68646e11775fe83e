//! What arrives at the server, over each kind of connection.

use crate::tool::{benchmark, calls, keys, run, start, start_with_stdout};
use reprise_tests::server::free_port;
use reprise_tests::tls::Authority;
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Server, Value, subject};
use rustix::pty::{self, OpenptFlags};
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::Read;
use std::os::unix::ffi::OsStrExt;

#[test]
fn without_a_list_all_tests_run() {
    let server = subject().start();
    let outcome = run(server.port(), "-c 2 -n 10 -q").succeeded();
    assert_eq!((outcome.out.lines().count(), &*outcome.err), (22, ""));
    assert_eq!(server.ok("XLEN mystream").int(), Some(10));
}

#[test]
fn threads_send_exactly_the_requests() {
    let server = subject().start();
    run(server.port(), "--threads 3 -c 7 -n 1001 incr a").succeeded();
    run(server.port(), "--threads 10 -c 5 -n 3 incr b").succeeded();
    assert_eq!(server.ok("GET a").int(), Some(1001));
    assert_eq!(server.ok("GET b").int(), Some(3));
}

#[test]
fn a_seed_gives_the_same_keys_with_any_clients() {
    let server = subject().start();
    let keys_after = |line: &str| {
        server.ok("FLUSHALL");
        run(
            server.port(),
            &format!("-t set -n 20 -r 1000000000000 {line}"),
        )
        .succeeded();
        keys(&server)
    };
    let first = keys_after("-c 1 --seed 5");
    assert_eq!(first.len(), 20);
    assert_eq!(keys_after("-c 4 --threads 2 --seed 5"), first);
    assert_ne!(keys_after("-c 1 --seed 6"), first);
    assert_ne!(keys_after("-c 1"), keys_after("-c 1"));
}

#[test]
fn arguments_and_standard_input_are_bytes() {
    let server = subject().start();
    fs::write(server.path("input"), b"\0\xfe\r\n__rand_int__").unwrap();
    let mut command = benchmark(server.port(), "-c 1 -n 1 -r 1 -x set");
    command.arg(OsStr::from_bytes(b"\xff"));
    command.stdin(File::open(server.path("input")).unwrap());
    start(&mut command).finish().succeeded();
    let value = server.conn().cmd(&[&b"GET"[..], b"\xff"]);
    assert_eq!(value, Value::bulk(b"\0\xfe\r\n000000000000"));
}

#[test]
fn a_duration_replaces_the_count() {
    let server = subject().start();
    let outcome = run(server.port(), "-c 2 -n 1 --duration 0.2 -t incr").succeeded();
    let completed = format!(" {} requests completed", calls(&server, "incr"));
    assert!(calls(&server, "incr") >= 2);
    assert!(outcome.out.contains(&completed) || outcome.err.contains("no reply"));
}

#[test]
fn a_loop_repeats_the_tests() {
    let server = subject().start();
    let _running = start(&mut benchmark(server.port(), "-c 1 -n 2 -l -q -t get"));
    until(SOON, "a third pass", || calls(&server, "get") > 4);
}

#[test]
fn idle_connections_are_held_until_the_server_ends_one() {
    let server = subject().start();
    let running = start(&mut benchmark(server.port(), "-c 7 -I"));
    let mut conn = server.conn();
    until(SOON, "all are connected", || {
        conn.info("clients", "connected_clients") == "8"
    });
    conn.ok("CLIENT KILL TYPE normal");
    let outcome = running.finish();
    outcome.failed_with("Error: ");
    assert!(outcome.out.starts_with("Creating 7 idle connections"));
}

#[test]
fn invalidations_are_no_replies() {
    let server = subject().start();
    let mut command = benchmark(server.port(), "-c 3 -n 90 -3 --enable-tracking eval");
    command.args(["redis.call('incr', 'n') return redis.call('get', 'n')", "0"]);
    start(&mut command).finish().succeeded();
    assert_eq!(server.ok("GET n").int(), Some(90));
}

#[test]
fn each_connection_authenticates() {
    let launch = subject().set("requirepass", "secret");
    let server = launch.login("default", "secret").start();
    server.ok("ACL SETUSER ann on >hers ~* +@all");
    let port = server.port();
    run(port, "-c 2 -n 5 -a secret incr n").succeeded();
    run(port, "-c 2 -n 5 --user ann -a hers -k 0 incr n").succeeded();
    run(port, "-c 2 -n 5 -u redis://ann:hers@127.0.0.1 incr n").succeeded();
    assert_eq!(server.ok("GET n").int(), Some(15));
    run(port, "-n 1").failed_with("replied with error:\nNOAUTH");
    run(port, "-n 1 -a wrong").failed_with("replied with error:\nWRONGPASS");
}

/// Requests and replies that do not fit into the sockets' buffers, on connections that are kept and on new ones.
fn large_and_small_requests(server: &Server, port: u16, options: &str) {
    let run = |line: &str| run(port, &format!("{options} -q -c 2 {line}")).succeeded();
    run("-n 8 -P 4 -d 1500000 -r 1 -t set,get");
    run("-n 4 -k 0 -d 200000 -t lpush");
    run("-n 6000 -P 3000 -r 1000000000000 --seed 1 sadd set __rand_int__");
    run("-n 20 -k 0 -3 -t incr");
    assert_eq!(server.ok("STRLEN key:000000000000").int(), Some(1_500_000));
    assert_eq!(server.ok("SCARD set").int(), Some(6_000));
    let counts = ["get", "lpush", "incr", "hello"].map(|name| calls(server, name));
    assert_eq!(counts, [8, 4, 20, 20]);
}

#[test]
fn over_tcp() {
    let server = subject().start();
    large_and_small_requests(&server, server.port(), "");
}

#[test]
fn over_a_unix_socket() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("socket").display().to_string();
    let server = subject().set("unixsocket", &path).start();
    large_and_small_requests(&server, server.port(), &format!("-s {path}"));
}

#[test]
fn over_tls() {
    let (authority, port) = (Authority::new(), free_port());
    authority.issue("server");
    authority.issue("client");
    let launch = authority.serve(subject(), "server", port);
    let server = launch.set("tls-auth-clients", "yes").start();
    large_and_small_requests(&server, port, &authority.cli_options("client").join(" "));
    run(port, "-n 1 --tls").failed_with("Could not connect");
}

#[test]
fn a_terminal_shows_progress() {
    let server = subject().start();
    let terminal = pty::openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).unwrap();
    pty::grantpt(&terminal).unwrap();
    pty::unlockpt(&terminal).unwrap();
    let name = pty::ptsname(&terminal, Vec::new()).unwrap();
    let flags = rustix::fs::OFlags::WRONLY | rustix::fs::OFlags::NOCTTY;
    let screen = rustix::fs::open(&*name, flags, rustix::fs::Mode::empty()).unwrap();
    let mut command = benchmark(server.port(), "-c 1 -n 1 -q blpop list 0");
    let running = start_with_stdout(&mut command, Some(screen.into()));

    rustix::io::ioctl_fionbio(&terminal, true).unwrap();
    let (mut terminal, mut shown) = (File::from(terminal), Vec::new());
    let mut shows = |text: &str| {
        let _ = terminal.read_to_end(&mut shown);
        String::from_utf8_lossy(&shown).contains(text)
    };
    until(SOON, "progress", || {
        shows("blpop list 0: rps=0.0 (overall: 0.0) avg_msec=")
    });
    server.ok("LPUSH list a");
    until(SOON, "the result on a clean line", || {
        shows("  \rblpop list 0: ")
    });
    running.finish().succeeded();
}

#[test]
fn options_of_valkey_benchmark_work() {
    let server = subject().start();
    run(
        server.port(),
        "-c 3 -P 2 -n 100 -r 100 --sequential --rps 0 -t set,mget",
    )
    .succeeded();
    assert_eq!((keys(&server).len(), calls(&server, "mget")), (100, 100));
    let outcome = run(server.port(), "-c 1 -n 5 --rps 1000 --warmup 0.1 -t incr").succeeded();
    assert!(
        outcome.out.contains(" 5 requests completed"),
        "{}",
        outcome.out
    );
    assert!(calls(&server, "incr") > 5);
}
