//! Wrong options, and servers that fail: a message, and the code 1.

use crate::mock;
use crate::tool::{benchmark, calls, run, start, start_with_stdout};
use reprise_tests::subject;
use reprise_tests::wait::{SOON, until};
use std::process::Command;

#[test]
fn wrong_options_are_refused_before_any_request() {
    let port = mock::serve(|_| "-ERR a request was sent\r\n");
    for (line, text) in [
        ("-c 0", "-c <CLIENTS>"),
        ("-c 4000000000", "file descriptors"),
        ("-P 0", "-P <REQUESTS>"),
        ("-n 0", "-n <REQUESTS>"),
        ("-n 1e6", "-n <REQUESTS>"),
        ("-d 2000000000", "-d <BYTES>"),
        ("-d 1000000000", "A pipeline would be larger"),
        ("-P 4000000000 ping", "A pipeline would be larger"),
        ("-r 1000000000001", "-r <KEYS>"),
        ("-t get,gte", "no test \"gte\""),
        ("-t ,", "no test"),
        ("--rate 0", "--rate"),
        ("--rate nan", "--rate"),
        ("--duration inf", "--duration"),
        ("--rounds 2", "--compare"),
        ("--compare nowhere", "HOST:PORT"),
        ("--no-such-option", "--no-such-option"),
        ("-h", "-h <HOST>"),
    ] {
        run(port, line).failed_with(text);
    }
}

#[test]
fn help_and_version_succeed() {
    let port = mock::serve(|_| "");
    assert!(run(port, "--help").succeeded().out.contains("--rate"));
    for line in ["-v", "--version"] {
        let version = run(port, line).succeeded().out;
        assert!(version.starts_with("redis-benchmark 8."), "{version}");
    }
}

#[test]
fn a_server_without_config_is_measured_with_a_warning() {
    let outcome = run(mock::serve(|_| "+OK\r\n"), "-e -c 1 -n 1 -t get").succeeded();
    assert!(
        outcome
            .err
            .contains("WARNING: Could not fetch server CONFIG\n")
    );
    assert!(!outcome.out.contains("host configuration"));
}

#[test]
fn an_error_reply_stops_all_threads() {
    let port = mock::serve(|request| if request == 3 { "-ERR no\r\n" } else { "" });
    run(port, "-c 4 --threads 4 -t get").failed_with("Error from server: ERR no\n");
}

#[test]
fn what_is_no_reply_ends_the_run() {
    for (reply, text) in [
        (
            "HTTP",
            "Error: Protocol error, got \"H\" as reply type byte",
        ),
        ("$x\r\n", "Error: Protocol error, bad length"),
        ("+OK\r\n+OK\r\n", "no request asked for"),
    ] {
        run(mock::serve(move |_| reply), "-c 1 -t get").failed_with(text);
    }
}

#[test]
fn refusals_of_the_server_are_shown() {
    let server = subject().start();
    run(server.port(), "--dbnum 99").failed_with("Error from server: ERR DB index");
    run(server.port(), "--cluster").failed_with("Failed to fetch cluster configuration");
    server.ok("CONFIG SET maxclients 5");
    run(server.port(), "-c 10 -I").failed_with("Error");
}

#[test]
fn a_server_that_goes_away_ends_the_run() {
    let mut server = subject().start();
    let lines = ["-t get", "-t incr -k 0"].map(|line| format!("-c 2 --rate 100 {line}"));
    let running = lines.map(|line| start(&mut benchmark(server.port(), &line)));
    until(SOON, "both have begun", || {
        calls(&server, "get") > 0 && calls(&server, "incr") > 0
    });
    server.kill();
    for running in running {
        running.finish().failed_with("onnect");
    }
    let absent = format!("-s {}", server.path("absent").display());
    run(server.port(), &absent).failed_with("Could not connect to Redis at ");
}

#[test]
fn the_limit_on_descriptors_is_raised_if_it_can_be() {
    let server = subject().start();
    let limited = |option: &str| {
        let tool = benchmark(server.port(), "-c 60 -n 60 -t get");
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("ulimit {option} 30 && exec \"$@\""), "sh"]);
        start(shell.arg(tool.get_program()).args(tool.get_args())).finish()
    };
    limited("-Sn").succeeded();
    limited("-n").failed_with("ulimit -n");
}

#[test]
fn a_closed_output_ends_the_run_quietly() {
    let server = subject().start();
    let (_, writer) = std::io::pipe().unwrap();
    let mut command = benchmark(server.port(), "-c 1 -n 1 -l");
    let outcome = start_with_stdout(&mut command, Some(writer.into())).finish();
    assert_eq!(outcome.succeeded().err, "");
}
