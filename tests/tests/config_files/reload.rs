//! SIGHUP applies what was edited in the files, and nothing else.

use super::read;
use reprise_tests::server::subject_is_oracle;
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Conn, Server, subject};
use std::fs;

/// Replaces a text in a file, which must have it.
#[track_caller]
pub(crate) fn replace(server: &Server, file: &str, old: &str, new: &str) {
    let text = read(server, file);
    assert!(text.contains(old), "{old}: {text}");
    fs::write(server.path(file), text.replacen(old, new, 1)).expect("a file");
}

/// Sends SIGHUP, and waits until the directives are applied.
pub(crate) fn reload(server: &Server) {
    let reloads = || server.log().matches("Configuration reloaded").count();
    let before = reloads();
    server.signal("HUP");
    until(SOON, "the file is reloaded", || reloads() > before);
}

/// Whether these arguments of `AUTH` log in.
pub(crate) fn accepts(server: &Server, login: &str) -> bool {
    !server.run(&format!("AUTH {login}")).is_error()
}

fn value(conn: &mut Conn, name: &str) -> String {
    conn.ok(&format!("CONFIG GET {name}")).items()[1].text()
}

#[test]
fn an_unchanged_file_undoes_no_command() {
    if subject_is_oracle() {
        return;
    }
    let server = (subject().set("requirepass", "old").login("default", "old"))
        .set("appendonly", "no")
        .set("maxmemory", "100mb")
        .set("user", "app on >a +get")
        .set("replicaof", "127.0.0.1 1")
        .start();
    let mut conn = server.conn();
    conn.ok("REPLICAOF NO ONE");
    conn.ok("CONFIG SET requirepass new appendonly yes maxmemory 200000000");
    conn.ok("ACL SETUSER app off");
    let users = conn.ok("ACL LIST");
    reload(&server);
    let values = ["requirepass", "appendonly", "maxmemory"].map(|name| value(&mut conn, name));
    assert_eq!(values, ["new", "yes", "200000000"]);
    assert_eq!(conn.ok("ACL LIST"), users);
    assert!(!server.log().contains("be reloaded"));

    replace(&server, "server.conf", "100mb", "300000000");
    reload(&server);
    let values = ["requirepass", "maxmemory"].map(|name| value(&mut conn, name));
    assert_eq!(values, ["new", "300000000"]);
}

#[test]
fn new_save_points_leave_the_append_only_file_on() {
    if subject_is_oracle() {
        return;
    }
    let server = (subject().unset("save").unset("appendonly").set("hz", "20")).start();
    for (old, new, expected) in [
        ("hz 20", "save 900 1", "yes"),
        ("save 900 1", "save 900 1\nappendonly no", "no"),
    ] {
        replace(&server, "server.conf", old, new);
        reload(&server);
        assert_eq!(value(&mut server.conn(), "appendonly"), expected);
    }
}

#[test]
fn edits_count_from_the_last_rewrite() {
    if subject_is_oracle() {
        return;
    }
    let server = subject().set("hz", "20").arg("--timeout 100").start();
    let (mut conn, original) = (server.conn(), read(&server, "server.conf"));
    conn.ok("CONFIG SET hz 30 timeout 200");
    conn.ok("ACL SETUSER app on >a");
    conn.ok("CONFIG REWRITE");
    conn.ok("CONFIG SET hz 40");
    conn.ok("ACL SETUSER app >b");
    reload(&server);
    assert_eq!(
        ["hz", "timeout"].map(|name| value(&mut conn, name)),
        ["40", "200"]
    );
    assert!(accepts(&server, "app b") && server.log().contains("nothing to change"));

    conn.ok("CONFIG REWRITE");
    fs::write(server.path("server.conf"), original).expect("a file");
    reload(&server);
    assert_eq!(
        ["hz", "timeout"].map(|name| value(&mut conn, name)),
        ["20", "200"]
    );
    assert!(!accepts(&server, "app b"));
}

#[test]
fn edited_users_are_reloaded_and_the_others_stay() {
    if subject_is_oracle() {
        return;
    }
    let users = "user ann on >a1 +@all\nuser bob on >b1\nuser eve on >e1 +ping\n";
    for directive in ["include", "aclfile"] {
        let server = (subject().set(directive, "users"))
            .start_with(|dir| fs::write(dir.join("users"), users).expect("a file"));
        server.ok("ACL SETUSER bob resetpass >b2");
        server.ok("ACL SETUSER dan on >d1");
        let mut eve = server.conn();
        eve.ok("AUTH eve e1");
        replace(&server, "users", ">a1", ">a2");
        replace(&server, "users", "user eve on >e1", "user kim on >k1");
        reload(&server);
        until(SOON, "the deleted user is disconnected", || {
            eve.run("PING");
            eve.is_closed()
        });
        let logins = [
            "ann a1", "ann a2", "bob b1", "bob b2", "dan d1", "eve e1", "kim k1",
        ];
        let accepted = Vec::from_iter(logins.into_iter().filter(|it| accepts(&server, it)));
        assert_eq!(
            accepted,
            ["ann a2", "bob b2", "dan d1", "kim k1"],
            "{directive}"
        );

        replace(&server, "users", ">a2", ">a3 +nosuch");
        reload(&server);
        until(SOON, "the mistake is logged", || {
            server.log().contains("The users stay as they are")
        });
        assert!(accepts(&server, "ann a2"));
    }
}

#[test]
fn a_password_that_moves_to_the_users_leaves_no_open_server() {
    if subject_is_oracle() {
        return;
    }
    for moved in ["user default on >secret ~* +@all", "aclfile next.acl"] {
        let server = subject().set("requirepass", "secret").start();
        replace(&server, "server.conf", "requirepass secret", moved);
        reload(&server);
        assert!(
            server.run("PING").is_error() && accepts(&server, "secret"),
            "{moved}"
        );
    }
}

#[test]
fn a_file_that_is_half_written_opens_no_server() {
    if subject_is_oracle() {
        return;
    }
    for (name, value) in [
        ("requirepass", "secret"),
        ("user", "default on >secret +@all"),
    ] {
        let server = subject().set(name, value).start();
        replace(&server, "server.conf", &format!("{name} {value}"), "");
        reload(&server);
        assert!(server.run("PING").is_error() && accepts(&server, "secret"));

        fs::write(server.path("server.conf"), "").expect("a file");
        server.signal("HUP");
        until(SOON, "the empty file is refused", || {
            server.log().contains("The configuration stays as it is")
        });
        assert!(server.run("PING").is_error());
    }
}

#[test]
fn a_user_of_the_command_line_keeps_its_changes() {
    if subject_is_oracle() {
        return;
    }
    let server = subject().arg("--user app on >old").start();
    server.ok("ACL SETUSER app resetpass >new");
    for _ in 0..2 {
        server.ok("CONFIG REWRITE");
        reload(&server);
        assert!(accepts(&server, "app new") && !accepts(&server, "app old"));
    }
}
