//! Options, URIs and variables as applications, Compose files and health checks write them.

use crate::program::{Call, cli, tool};
use reprise_tests::subject;
use std::os::unix::process::CommandExt;

#[test]
fn uris_of_applications_work() {
    let server = subject().start();
    server.ok("ACL SETUSER ann on >p@s?s#/ +@all");
    for (login, rest, user, db) in [
        ("", "?family=0", "default", 0),
        ("", "/?db=1", "default", 0),
        ("", "/2#insecure", "default", 2),
        ("", "/2/cache", "default", 2),
        ("", "//", "default", 0),
        ("", "/2\r", "default", 2),
        (
            "ann:p%40s%3Fs%23%2F@",
            "/3?ssl_cert_reqs=none&name=a@b",
            "ann",
            3,
        ),
        ("ann:p@s?s#/@", "/3", "ann", 3),
    ] {
        let uri = format!("redis://{login}127.0.0.1:{}{rest}", server.port());
        let info = Call::default().arg("-u").arg(&uri).args("client info").ok();
        let has = |field: String| info.split(' ').any(|found| found == field);
        assert!(
            has(format!("user={user}")) && has(format!("db={db}")),
            "{uri}: {info}"
        );
    }
}

#[test]
fn values_from_empty_or_untidy_variables_work() {
    let server = subject().start();
    let port = Call::default()
        .arg("-p")
        .arg(format!("{}\r", server.port()));
    assert_eq!(port.arg("-n").arg("").arg("ping").ok(), "PONG\n");
    assert_eq!(cli(server.port(), "--cert unused ping").ok(), "PONG\n");
    assert!(
        cli(server.port(), "--tls --cert a ping")
            .fails()
            .contains("--key")
    );
}

#[test]
fn the_password_may_be_in_valkeys_variable() {
    let launch = subject().set("requirepass", "right");
    let server = launch.login("default", "right").start();
    let ping = || cli(server.port(), "ping");
    assert_eq!(ping().env("VALKEYCLI_AUTH", "right").ok(), "PONG\n");
    for (program, redis, valkey) in [("redis-cli", "right", "x"), ("valkey-cli", "x", "right")] {
        let output = (tool().arg0(program))
            .args(["-p", &server.port().to_string(), "ping"])
            .envs([("REDISCLI_AUTH", redis), ("VALKEYCLI_AUTH", valkey)])
            .output();
        assert_eq!(output.unwrap().stdout, b"PONG\n", "{program}");
    }
}

#[test]
fn the_connection_can_have_a_name() {
    let server = subject().start();
    assert_eq!(
        cli(server.port(), "--name probe client getname").ok(),
        "probe\n"
    );
}

#[test]
fn the_number_of_hot_keys_can_be_chosen() {
    let server = subject().set("maxmemory-policy", "allkeys-lfu").start();
    server.ok("MSET a 1 b 2 c 3");
    let report = cli(server.port(), "--hotkeys-count 2").ok();
    assert_eq!(report.matches("hot key found with").count(), 2, "{report}");
}
