//! Commands from the command line and from stdin.

use crate::program::{Call, cli};
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Server, subject};
use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt;

#[test]
fn help_and_version_need_no_server() {
    let output = |arg| Call::default().arg(arg).ok();
    assert!(output("-v").starts_with("redis-cli 8.12.0 "));
    assert_eq!(output("--version"), output("-v"));
    assert!(output("--help").contains("--pipe-timeout <SECONDS>"));
    assert_eq!(output("-h"), output("--help"));
}

#[test]
fn arguments_are_bytes_and_may_look_like_options() {
    let server = subject().start();
    let call = |args| cli(server.port(), args);
    assert_eq!(call("echo --help").compare().out, "--help\n");
    assert_eq!(call("echo --").compare().out, "--\n");
    let echoed = call("echo").arg(OsStr::from_bytes(b"\xff\xfe")).compare();
    assert_eq!(echoed.bytes, b"\xff\xfe\n");
    assert_eq!(
        call(r#"--quoted-input echo "\x41\n""#).compare().out,
        "A\n\n"
    );
    assert_eq!(call(r#"--quoted-input echo "a"#).compare().code, Some(1));
    assert_eq!(call("-x echo").input(b"a\0\n").compare().out, "a\0\n\n");
    assert_eq!(call("-X T set T v").input("key").compare().out, "OK\n");
    assert_eq!(server.ok("GET key").text(), "v");
    assert_eq!(call("-X T echo U").compare().code, Some(1));
}

#[test]
fn exit_codes_are_those_of_redis_cli() {
    let mut server = subject().start();
    let port = server.port();
    let code = |args| cli(port, args).input("nonsense\n").compare().code;
    assert_eq!(code("nonsense"), Some(0));
    assert_eq!(code("-e nonsense"), Some(1));
    assert_eq!(code("-e"), Some(0));
    assert_eq!(code("-n 99 ping"), Some(0));
    assert_eq!(code("-n 99 --scan"), Some(1));
    assert_eq!(cli(port, "shutdown nosave").ok(), "");
    server.wait_exit();
    assert_eq!(code("ping"), Some(1));
    assert_eq!(code(""), Some(0));
    let refused = format!("Could not connect to Redis at 127.0.0.1:{port}: Connection refused\n");
    assert_eq!(cli(port, "ping").fails(), refused);
}

#[test]
fn commands_are_repeated() {
    let server = subject().start();
    let call = |args| cli(server.port(), args);
    assert_eq!(
        call("-r 5 -r 2 -i 0.001 ping").compare().out,
        "PONG\nPONG\n"
    );
    assert_eq!(call("-r 0 ping").compare().out, "");
    call("-r -1 -i 0.001 incr n").start().expect("\n20\n");
}

#[test]
fn lines_are_split_as_by_redis_cli() {
    let server = subject().start();
    let script = concat!(
        "echo \"a b\\x41\\x4\\q\"\n echo\t'it\\'s \\n' \r\n\necho a\"b c\"\n",
        "echo \"open\necho 'a'b\necho \"a\\\n2 echo twice\n0 ping\n-1 ping\n7\n",
        ":set nohints\n:set what\n:what\nrestart\necho \"\"\nquit\necho never\n",
    );
    let output = cli(server.port(), "--no-raw").input(script).compare().out;
    assert_eq!(output.matches("Invalid argument(s)\n").count(), 3);
    assert_eq!(cli(server.port(), "").input("ping").compare().out, "PONG\n");
}

#[test]
fn the_password_comes_from_an_option_a_uri_the_environment_or_stdin() {
    let server = subject()
        .set("requirepass", "pw")
        .login("default", "pw")
        .start();
    server.ok("ACL SETUSER ann on >-secret +@all");
    let call = |args: &str| cli(server.port(), args);
    let given = call("--user ann -a -secret acl whoami").compare();
    assert_eq!(given.out, "ann\n");
    assert!(given.err.starts_with("Warning: Using a password"));
    assert_eq!(call("--no-auth-warning -a pw ping").compare().err, "");
    let uri = format!(
        "-u redis://ann:-secret@127.0.0.1:{}/3 client info",
        server.port()
    );
    let info = call(&uri).ok();
    assert!(info.contains(" db=3 ") && info.contains(" user=ann "));
    let from_variable = call("ping").env("REDISCLI_AUTH", "pw").compare();
    assert_eq!((&*from_variable.out, &*from_variable.err), ("PONG\n", ""));
    assert_eq!(
        call("-a pw ping").env("REDISCLI_AUTH", "no").compare().out,
        "PONG\n"
    );
    assert_eq!(
        call("--askpass -a no").input("pw\nping\n").compare().out,
        "PONG\n"
    );
    let wrong = call("-a no ping").compare();
    assert!(wrong.err.contains("AUTH failed: WRONGPASS") && wrong.out.starts_with("NOAUTH"));
    let late = call("-n 2").input("auth pw\nclient info\n").ok();
    assert!(late.contains(" db=2 "), "{late}");
}

#[test]
fn a_unix_socket_is_used_instead_of_the_port() {
    let (server, other) = (subject().set("unixsocket", "s").start(), subject().start());
    server.ok("SET where socket");
    let call = cli(other.port(), "-s").arg(server.path("s"));
    assert_eq!(call.args("get where").compare().out, "socket\n");
}

/// The output of `after`, which follows `before` and a lost connection.
fn across_reconnect(server: &Server, before: &str, last_reply: &str, after: &str) -> String {
    let mut running = cli(server.port(), "").start();
    running.write(before);
    let earlier = running.expect(last_reply);
    server.ok("CLIENT KILL TYPE normal");
    running.write("ping\n");
    running.expect_error("Error: ");
    running.write(after);
    running.finish().out.split_off(earlier.len())
}

#[test]
fn a_new_connection_has_the_login_database_and_protocol_of_the_old() {
    let server = subject().start();
    server.ok("ACL SETUSER ann on >pw +@all");
    let cases = [
        (
            "auth ann pw\nselect 3\nhello 3\n",
            ["user=ann", "db=3", "resp=3"],
        ),
        (
            "hello 2 setname auth auth ann pw\nauth ann no\nselect 99\n",
            ["user=ann", "db=0", "resp=2"],
        ),
        (
            "multi\nselect 4\nexec\nmulti\nselect 5\ndiscard\n",
            ["user=default", "db=4", "resp=2"],
        ),
        (
            "hello 3 auth ann pw\nselect 3\nreset\n",
            ["user=default", "db=0", "resp=2"],
        ),
    ];
    for (before, fields) in cases {
        let before = format!("{before}echo done\n");
        let info = across_reconnect(&server, &before, "done\n", "client info\n");
        assert!(
            fields.iter().all(|field| info.contains(field)),
            "{before}{info}"
        );
    }
}

#[test]
fn the_rest_of_a_lost_transaction_is_not_run() {
    let server = subject().start();
    let output = across_reconnect(
        &server,
        "multi\nset a 1\n",
        "QUEUED\n",
        "set b 1\nexec\nping\n",
    );
    assert!(
        output.starts_with("QUEUED\nEXECABORT") && output.ends_with("PONG\n"),
        "{output}"
    );
    assert_eq!(server.ok("DBSIZE").int(), Some(0));
}

#[test]
fn a_transaction_ends_with_an_exec_that_finds_no_server() {
    let mut server = subject().start();
    let mut running = cli(server.port(), "").start();
    running.write("multi\nset a 1\n");
    running.expect("QUEUED\n");
    server.kill();
    running.write("set b 1\nexec\n");
    running.expect_error("Could not connect");
    server.restart();
    running.write("dbsize\n");
    assert_eq!(running.finish().out, "OK\nQUEUED\n0\n");
}

#[test]
fn messages_are_printed_until_the_server_goes() {
    for protocol in ["-2", "-3"] {
        let mut server = subject().start();
        let running = cli(server.port(), protocol)
            .args("--csv subscribe a b")
            .start();
        running.expect("\"b\",2\n");
        server.ok("PUBLISH b hello");
        let all = "\"subscribe\",\"a\",1\n\"subscribe\",\"b\",2\n\"message\",\"b\",\"hello\"\n";
        assert_eq!(running.expect("hello\"\n"), all);
        server.kill();
        assert_eq!(running.finish().code, Some(1));
    }
}

#[test]
fn a_script_goes_on_while_it_is_subscribed() {
    let server = subject().start();
    let mut running = cli(server.port(), "--csv").start();
    running.write("subscribe a b\nping\n");
    running.expect("\"pong\",\"\"\n");
    server.ok("PUBLISH a hello");
    running.expect("hello");
    running.write("unsubscribe\necho free\n");
    assert!(running.finish().out.ends_with(",0\n\"free\"\n"));
}

#[test]
fn monitor_prints_the_commands_of_others() {
    let server = subject().start();
    let running = cli(server.port(), "monitor").start();
    running.expect("OK\n");
    server.ok("SET a 1");
    running.expect("\"SET\" \"a\" \"1\"\n");
    assert!(
        cli(server.port(), "monitor x")
            .compare()
            .out
            .starts_with("ERR")
    );
}

#[test]
fn help_comes_from_the_server() {
    let server = subject().start();
    for topic in [
        "set",
        "zadd",
        "client kill",
        "config get",
        "@list",
        "@sorted-set",
        "@geo",
        "nothing",
    ] {
        cli(server.port(), "help")
            .args(topic)
            .compare_with(|version| version >= [8, 0]);
    }
    assert!(cli(server.port(), "help get").ok().contains("summary:"));
    server.ok("ACL SETUSER default -command");
    assert!(
        cli(server.port(), "help get")
            .fails()
            .contains("COMMAND DOCS")
    );
}

#[test]
fn a_script_file_gets_keys_and_arguments() {
    let server = subject().start();
    fs::write(server.path("a.lua"), "return {#KEYS, KEYS[2], ARGV}").unwrap();
    let eval = |file| cli(server.port(), "--csv --eval").arg(server.path(file));
    assert_eq!(
        eval("a.lua").args("a b , c , -d").compare().out,
        "2,\"b\",\"c\",\",\",\"-d\"\n"
    );
    assert_eq!(eval("missing.lua").compare().code, Some(1));
}

#[test]
fn the_debugger_steps_restarts_and_ends() {
    let server = subject().start();
    fs::write(
        server.path("a.lua"),
        "local a = 7\nredis.call('set', 'k', a)\nreturn a\n",
    )
    .unwrap();
    fs::write(server.path("bad.lua"), "return (").unwrap();
    let debug = |mode, file| {
        cli(server.port(), mode)
            .args("--eval")
            .arg(server.path(file))
    };
    let dialogue = "step\nprint a\neval 1 + #'two'\nrestart\nbreak 3\nwhole\ncontinue\ncontinue\n";
    for terminal in ["dumb", "xterm"] {
        let output = debug("--ldb", "a.lua")
            .env("TERM", terminal)
            .input(dialogue)
            // 8.8 crashes at `restart`.
            .compare_with(|version| version <= [8, 0])
            .out;
        assert!(
            output.contains("<retval> 4") && output.contains("rolled back"),
            "{output}"
        );
    }
    assert!(server.run("GET k").is_null());
    assert!(
        debug("--ldb", "bad.lua")
            .compare()
            .out
            .contains("can't start")
    );
    debug("--ldb-sync-mode", "a.lua")
        .input("continue\n")
        .compare();
    until(SOON, "the change stays", || !server.run("GET k").is_null());
}
