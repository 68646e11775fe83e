//! The files of a server with default settings: what they keep, and who else may use them.

use reprise_tests::files::{aof_files, settle};
use reprise_tests::server::{Launch, subject_is_oracle};
use reprise_tests::{Server, oracle, subject};
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

/// Nothing is said about persistence.
fn by_default() -> Launch {
    subject().unset("save").unset("appendonly")
}

fn add_directive(server: &Server, line: &str) {
    let conf = fs::read_to_string(server.path("server.conf")).unwrap();
    fs::write(server.path("server.conf"), format!("{conf}{line}\n")).unwrap();
}

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().permissions().mode() & 0o777
}

#[test]
fn no_write_is_lost_to_a_kill_or_to_a_change_of_appendonly() {
    if subject_is_oracle() {
        return;
    }
    let mut server = by_default().start();
    server.ok("INCR n");
    server.kill();
    for (line, n) in [("", 2), ("appendonly no", 3), ("appendonly yes", 4)] {
        add_directive(&server, line);
        server.restart();
        assert_eq!(server.ok("INCR n").int(), Some(n), "{line}");
        match line {
            "appendonly no" => assert!(server.terminate().success()),
            _ => server.kill(),
        }
    }
}

#[test]
fn a_directory_of_redis_with_both_files_is_loaded() {
    let Some(redis) = oracle().filter(|_| !subject_is_oracle()) else {
        return;
    };
    let program = redis.program().to_owned();
    for is_killed in [false, true] {
        let redis = Launch::of(&program).unset("save").set("appendonly", "yes");
        let mut server = redis.start();
        for command in ["INCR n", "SAVE", "INCR n"] {
            server.ok(command);
        }
        match is_killed {
            true => server.kill(),
            false => assert!(server.terminate().success()),
        }
        server.replace_program(subject().program());
        server.restart();
        assert_eq!(server.ok("INCR n").int(), Some(3));
        // The first program loads the directory again.
        server.terminate();
        server.replace_program(&program);
        server.restart();
        assert_eq!(server.ok("INCR n").int(), Some(4));
    }
}

#[test]
fn a_second_server_cannot_overwrite_the_snapshot() {
    if subject_is_oracle() {
        return;
    }
    let first = subject().set("save", "3600 1").start();
    let dir = first.dir().display().to_string();
    let mut second = subject().set("dir", &dir).start();
    assert_eq!(second.run("SAVE").text(), "ERR");
    assert!(!first.path("dump.rdb").exists());
    second.kill();
    add_directive(&second, "save 3600 1");
    second.restart_fails();
    let words = format!(
        "another server uses it (process {}). Give",
        first.pid().unwrap()
    );
    assert_eq!(first.log().matches(&words).count(), 2, "{}", first.log());
    add_directive(&second, "dbfilename other.rdb");
    second.restart();
    second.ok("SAVE");
}

#[test]
fn a_directory_that_cannot_be_written_stops_the_start_and_says_what_to_type() {
    if subject_is_oracle() {
        return;
    }
    // (Not even root can create a file there.)
    let log_elsewhere = by_default().unset("logfile");
    let mut server = log_elsewhere.start();
    server.kill();
    add_directive(&server, "dir /proc");
    let log = server.restart_fails();
    assert!(
        log.contains("--dir DIRECTORY") && log.contains("--save \"\""),
        "{log}"
    );
    add_directive(&server, "save \"\"");
    server.restart();
}

#[test]
fn files_are_for_their_owner_until_the_operator_says_otherwise() {
    if subject_is_oracle() {
        return;
    }
    let mut server = by_default().start();
    let (dir, snapshot) = (server.path("appendonlydir"), server.path("dump.rdb"));
    let files = || [aof_files(&dir), vec![snapshot.clone()]].concat();
    server.ok("SAVE");
    assert_eq!(mode(&dir), 0o700);
    for file in files() {
        assert_eq!(mode(&file), 0o600, "{file:?}");
        fs::set_permissions(file, Permissions::from_mode(0o640)).unwrap();
    }
    server.ok("SET k 1");
    server.ok("SAVE");
    server.ok("BGREWRITEAOF");
    settle(&mut server.conn());
    server.terminate();
    assert!(dir.join("appendonly.aof.2.base.rdb").exists());
    for file in files() {
        assert_eq!(mode(&file), 0o640, "{file:?}");
    }
}
