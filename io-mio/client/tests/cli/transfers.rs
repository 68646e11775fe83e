//! `--pipe`, `--rdb` and `--replica`.

use crate::mock::{send, send_and_close, serve};
use crate::program::cli;
use reprise_tests::{resp, subject};
use std::fs;
use std::os::unix::fs::PermissionsExt;
use tempfile::TempDir;

/// 100 commands of 50 KB with replies as long: more than sockets buffer.
pub(crate) fn bulky_commands() -> Vec<u8> {
    resp::command(&["ECHO", &"x".repeat(50_000)]).repeat(100)
}

#[test]
fn pipe_counts_replies_and_errors() {
    let server = subject().start();
    let pipe = |input: &[u8]| cli(server.port(), "--pipe").input(input).compare();
    assert!(
        pipe(&bulky_commands())
            .out
            .ends_with("errors: 0, replies: 100\n")
    );
    assert!(pipe(b"").out.ends_with("errors: 0, replies: 0\n"));
    let failed = pipe(b"SET a x\r\nINCR a\nPING");
    assert!(failed.out.ends_with("errors: 1, replies: 3\n") && failed.err.starts_with("ERR value"));
    assert_eq!(failed.code, Some(1));
}

#[test]
fn pipe_fails_if_the_input_is_cut_or_refused() {
    let server = subject().start();
    let pipe = |args, input| cli(server.port(), "--pipe").args(args).input(input).fails();
    assert!(pipe("--pipe-timeout 1", "*1\r\n$500\r\nabc").contains("No replies for 1 seconds"));
    assert!(pipe("", "*1\r\nx\r\n").contains("ERR Protocol error"));
}

#[test]
fn a_snapshot_can_be_loaded() {
    for diskless in ["yes", "no"] {
        let server = subject().set("repl-diskless-sync", diskless).start();
        server.ok("DEBUG POPULATE 500 key 300");
        let library = "#!lua name=lib\nredis.register_function('f', function() return 1 end)";
        server.conn().cmd(&["FUNCTION", "LOAD", library]);
        let load = |bytes: &[u8]| {
            subject().start_with(|dir| fs::write(dir.join("dump.rdb"), bytes).unwrap())
        };
        let path = server.path("copy.rdb");
        cli(server.port(), "--rdb").arg(&path).ok();
        let saved = fs::read(&path).unwrap();
        assert_eq!(load(&saved).ok("DEBUG DIGEST"), server.ok("DEBUG DIGEST"));
        assert_eq!(saved[saved.len() - 9], 0xff, "the checksum is the end");

        let functions = load(&cli(server.port(), "--functions-rdb -").run().bytes);
        assert_eq!(functions.ok("DBSIZE").int(), Some(0));
        assert_eq!(functions.ok("FCALL f 0").int(), Some(1));
    }
}

#[test]
fn a_new_backup_is_for_its_owner_only() {
    let dir = TempDir::new().unwrap();
    let path = dir.path().join("backup.rdb");
    let port = serve(|_, command| match command {
        "SYNC" => send("$3\r\nnew"),
        _ => send("+OK\r\n"),
    });
    cli(port, "--rdb").arg(&path).ok();
    assert_eq!(
        fs::metadata(&path).unwrap().permissions().mode() & 0o777,
        0o600
    );
}

#[test]
fn a_failed_transfer_leaves_the_old_file() {
    let mark = "m".repeat(40);
    let dir = TempDir::new().unwrap();
    let path = dir.path().join("backup.rdb");
    fs::write(&path, "old").unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).unwrap();
    let download = |reply: String, closes: bool| {
        let port = serve(move |_, command| match command {
            "SYNC" if closes => send_and_close(&reply),
            "SYNC" => send(&reply),
            _ => send("+OK\r\n"),
        });
        cli(port, "--rdb").arg(&path)
    };
    let half_mark = format!("$EOF:{mark}\r\nREDIS{}", &mark[1..]);
    for reply in ["$100\r\nREDIS", &half_mark, "-ERR no\r\n", "$x\r\n", "\n\n"] {
        download(reply.into(), true).fails();
    }
    let stalled = download("$100\r\nREDIS".into(), false).start();
    stalled.expect_error("SYNC sent");
    stalled.interrupt();
    assert_eq!(stalled.finish().code, Some(130));
    assert_eq!(fs::read_to_string(&path).unwrap(), "old");
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);

    download(format!("\n\n$EOF:{mark}\r\nnew{mark}"), false).ok();
    assert_eq!(fs::read_to_string(&path).unwrap(), "new");
    assert_eq!(
        fs::metadata(&path).unwrap().permissions().mode() & 0o777,
        0o600
    );
}

#[test]
fn a_replica_prints_the_stream() {
    for (diskless, args) in [
        ("yes", "--replica"),
        ("no", "--slave"),
        ("yes", "psync ? -1"),
    ] {
        let mut server = subject().set("repl-diskless-sync", diskless).start();
        let running = cli(server.port(), args).start();
        running.expect_error("Logging commands from master.");
        server.ok("SET a 1");
        running.expect("\"SET\",\"a\",\"1\"\n");
        server.kill();
        assert_eq!(running.finish().code, Some(1));
    }
}
