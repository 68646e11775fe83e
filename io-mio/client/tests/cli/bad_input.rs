//! Wrong options, broken servers and closed outputs end with a message and a code, never with a panic or a hang.

use crate::mock::{send, send_and_close, serve};
use crate::program::{Process, cli, isolated, tool};
use reprise_tests::subject;
use reprise_tests::wait::{SOON, until};
use std::io::{self, Read};
use std::net::TcpListener;
use std::process::Stdio;

#[test]
fn wrong_options_exit_with_1() {
    let port = serve(|_, _| send("+OK\r\n"));
    let cases = [
        (
            "--nonsense ping",
            "Unrecognized option or bad number of args for: '--nonsense'",
        ),
        ("-n", "Unrecognized option or bad number of args for: '-n'"),
        ("-ce ping", "Unrecognized option"),
        ("-2 -3 ping", "-2 and -3 are mutually exclusive"),
        ("-x -X t ping", "-x and -X are mutually exclusive"),
        ("--ldb ping", "require --eval"),
        ("-t -1 ping", "number of seconds"),
        ("--scan --quoted-pattern \"a", "Invalid quoted string"),
    ];
    for (args, message) in cases {
        let outcome = cli(port, args).compare();
        assert!(
            outcome.code == Some(1) && outcome.err.contains(message),
            "{args}: {outcome:?}"
        );
    }
    for args in ["-i nan", "-i 1e99", "-r x", "-p 65536", "-u http://x"] {
        cli(port, args).args("ping").fails();
    }
}

#[test]
fn garbage_and_half_replies_fail_every_mode() {
    let deep = "*1\r\n".repeat(2_000);
    for reply in [
        "HTTP/1.1 400\r\n",
        "$5\r\nab",
        "*2\r\n:1\r\n",
        ":x\r\n",
        "",
        &deep,
    ] {
        let reply = reply.to_owned();
        let port = serve(move |_, _| send_and_close(&reply));
        for args in [
            "get a",
            "subscribe a",
            "monitor",
            "--scan",
            "--keystats",
            "--replica",
            "--pipe",
        ] {
            let outcome = cli(port, args).input("*1\r\n$4\r\nPING\r\n").run();
            assert!(
                outcome.code == Some(1) && outcome.err.contains("Error"),
                "{args}: {outcome:?}"
            );
        }
    }
}

#[test]
fn replies_of_the_wrong_shape_are_survived() {
    let port = serve(|_, _| send("*2\r\n*0\r\n:1\r\n"));
    for args in ["--scan", "--bigkeys", "--hotkeys", "--stat"] {
        cli(port, args).fails();
    }
    for args in [
        "help get",
        "subscribe a",
        "--table hgetall a",
        "--table client list",
    ] {
        cli(port, args).ok();
    }
}

#[test]
fn the_deepest_reply_is_printed_in_every_format() {
    let port = serve(|_, _| send("*1\r\n".repeat(1_024) + ":7\r\n"));
    for format in ["--raw", "--no-raw", "--csv", "--json", "--table"] {
        assert!(cli(port, format).args("-2 x").ok().contains('7'));
    }
}

#[test]
fn a_server_that_dies_fails_the_waiting_command() {
    let mut server = subject().start();
    let running = cli(server.port(), "blpop nothing 0").start();
    until(SOON, "it blocks", || {
        server.conn().info("clients", "blocked_clients") == "1"
    });
    server.kill();
    let outcome = running.finish();
    assert_eq!(
        (outcome.code, &*outcome.err),
        (Some(1), "Error: Server closed the connection\n")
    );
}

#[test]
fn a_handshake_without_an_answer_times_out() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let call = cli(
        silent.local_addr().unwrap().port(),
        "--tls --insecure -t 0.05 ping",
    );
    assert!(call.fails().contains("timed out"));
}

#[test]
fn a_closed_stdout_ends_the_tool_quietly() {
    let server = subject().start();
    server.ok("SET a 1");
    for args in ["-r -1 ping", "--scan", "--stat", "--bigkeys", "--help"] {
        let (reader, writer) = io::pipe().unwrap();
        drop(reader);
        let mut command = isolated(tool(), server.dir());
        command
            .args(["-p", &server.port().to_string()])
            .args(args.split(' '));
        let mut process = Process(
            command
                .stdout(writer)
                .stderr(Stdio::piped())
                .spawn()
                .unwrap(),
        );
        assert_eq!(process.exit_code(), Some(141), "{args}");
        let mut errors = String::new();
        let stderr = process.0.stderr.as_mut().unwrap();
        stderr.read_to_string(&mut errors).unwrap();
        assert_eq!(errors, "");
    }
}
