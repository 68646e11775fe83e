//! `requirepass` beside `user default` lines and ACL files, also those that a server has written.

use super::read;
use super::reload::{accepts, reload, replace};
use reprise_tests::server::{Launch, subject_is_oracle};
use reprise_tests::{Server, subject};
use std::fs;
use std::net::TcpListener;

/// As Redis rewrites the user `default`, without a password and with the password `secret`.
const OPEN: &str = "default on nopass sanitize-payload ~* &* +@all";
const WITH_SECRET: &str = "default on sanitize-payload \
    #2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b ~* &* +@all";

const CONFLICT: &str = "'requirepass' and the line 'user default' give different passwords";

#[track_caller]
fn assert_only_password(server: &Server, password: &str) {
    assert!(server.run("PING").text().starts_with("NOAUTH"));
    let accepted = ["first", "second", "secret"]
        .into_iter()
        .filter(|it| accepts(server, it));
    assert_eq!(Vec::from_iter(accepted), [password]);
}

fn with_acl_file(launch: Launch, text: &str) -> Server {
    (launch.set("aclfile", "users.acl"))
        .start_with(|dir| fs::write(dir.join("users.acl"), text).expect("a file"))
}

fn restart(server: &mut Server) {
    server.kill();
    server.restart();
}

fn send(server: &Server, password: &str, commands: &[&str]) {
    let mut conn = server.conn();
    conn.ok(&format!("AUTH {password}"));
    for command in commands {
        conn.ok(command);
    }
}

#[test]
fn requirepass_counts_beside_an_acl_file() {
    if subject_is_oracle() {
        return;
    }
    for text in ["user app on >a +ping\n", &format!("user {OPEN}\n")] {
        let mut server = with_acl_file(subject().set("requirepass", "first"), text);
        assert_only_password(&server, "first");
        send(&server, "first", &["ACL LOAD", "ACL SAVE", "ACL LOAD"]);
        assert_only_password(&server, "first");
        replace(&server, "server.conf", "first", "second");
        restart(&mut server);
        assert_only_password(&server, "second");

        fs::write(server.path("users.acl"), format!("user {WITH_SECRET}")).expect("a file");
        let mut conn = server.conn();
        conn.ok("AUTH second");
        assert!(conn.run("ACL LOAD").text().contains(CONFLICT));
        assert_only_password(&server, "second");
        server.kill();
        assert!(
            server
                .restart_fails()
                .contains(&format!("users.acl: {CONFLICT}"))
        );
    }
}

#[test]
fn requirepass_can_be_added_and_edited_after_a_rewrite() {
    if subject_is_oracle() {
        return;
    }
    // The first file is rewritten here, the second was by Redis, and the third limits the user.
    let launches = [
        subject(),
        subject().set("user", OPEN),
        subject().set("user", &format!("{OPEN} -flushall")),
    ];
    for launch in launches {
        let mut server = launch.start();
        server.ok("CONFIG REWRITE");
        replace(
            &server,
            "server.conf",
            "port ",
            "requirepass \"first\"\nport ",
        );
        restart(&mut server);
        assert_only_password(&server, "first");
        send(&server, "first", &["CONFIG REWRITE"]);
        replace(&server, "server.conf", "first", "second");
        restart(&mut server);
        assert_only_password(&server, "second");
        replace(&server, "server.conf", "second", "secret");
        reload(&server);
        assert_only_password(&server, "secret");
    }
}

#[test]
fn a_line_with_another_password_is_refused_unless_an_option_overrides_it() {
    if subject_is_oracle() {
        return;
    }
    let launch = || {
        subject()
            .set("requirepass", "secret")
            .set("user", WITH_SECRET)
    };
    let mut server = launch().start();
    assert_only_password(&server, "secret");
    replace(
        &server,
        "server.conf",
        "requirepass secret",
        "requirepass first",
    );
    server.kill();
    assert!(server.restart_fails().contains(CONFLICT));
    assert_only_password(&launch().arg("--requirepass first").start(), "first");
}

#[test]
fn a_rewrite_does_not_keep_a_password_that_was_revoked() {
    if subject_is_oracle() {
        return;
    }
    let launch = || subject().set("requirepass", "first");
    let revoke = "ACL SETUSER default resetpass >second";
    for (mut server, commands) in [
        (launch().start(), &[revoke, "CONFIG REWRITE"][..]),
        (
            with_acl_file(launch(), ""),
            &[revoke, "ACL SAVE", "ACL LOAD", "CONFIG REWRITE"],
        ),
    ] {
        send(&server, "first", commands);
        restart(&mut server);
        assert_only_password(&server, "second");
    }
}

#[test]
fn acl_save_does_not_copy_a_password_from_config_set() {
    if subject_is_oracle() {
        return;
    }
    let mut server = with_acl_file(subject().set("requirepass", "first"), "");
    send(
        &server,
        "first",
        &["CONFIG SET requirepass second", "ACL SAVE"],
    );
    restart(&mut server);
    assert_only_password(&server, "first");
}

#[test]
fn a_rewrite_takes_a_replaced_password_out_of_the_acl_file() {
    if subject_is_oracle() {
        return;
    }
    let mut server = with_acl_file(subject().set("requirepass", "first"), "user app on >a");
    let rotation = [
        "ACL SETUSER default >second",
        "ACL SAVE",
        "ACL SETUSER unsaved on >u",
        "CONFIG SET requirepass second",
        "CONFIG REWRITE",
    ];
    send(&server, "first", &rotation);
    restart(&mut server);
    assert_only_password(&server, "second");
    assert!(accepts(&server, "app a") && !accepts(&server, "unsaved u"));
}

#[test]
fn config_set_applies_a_password_unless_it_fails() {
    if subject_is_oracle() {
        return;
    }
    let server = subject().set("user", WITH_SECRET).start();
    let taken = TcpListener::bind(("127.0.0.1", 0)).expect("a port");
    let port = taken.local_addr().expect("its address").port();
    let mut conn = server.conn();
    conn.ok("AUTH secret");
    assert!(
        conn.run(&format!("CONFIG SET requirepass first metrics-port {port}"))
            .is_error()
    );
    assert_only_password(&server, "secret");
    conn.ok("CONFIG SET requirepass first metrics-port 0");
    assert_only_password(&server, "first");
    conn.ok("ACL SETUSER default nopass");
    conn.ok("CONFIG SET requirepass first");
    assert_only_password(&server, "first");
}

#[test]
fn a_sentinel_does_not_overwrite_an_edited_password() {
    if subject_is_oracle() {
        return;
    }
    let mut sentinel = subject()
        .set("requirepass", "first")
        .arg("--sentinel")
        .start();
    send(&sentinel, "first", &["SENTINEL FLUSHCONFIG"]);
    replace(&sentinel, "server.conf", "first", "second");
    send(&sentinel, "first", &["SENTINEL FLUSHCONFIG"]);
    restart(&mut sentinel);
    assert_only_password(&sentinel, "second");
}

#[test]
fn a_sentinel_writes_only_the_users_that_commands_have_changed() {
    if subject_is_oracle() {
        return;
    }
    let mut sentinel = (subject().arg("--sentinel"))
        .set("user ann", "on >a1")
        .set("user bob", "on >b1")
        .set("user eve", "on >e1")
        .set("user joe", "on >j1")
        .start();
    // The save with which it starts must have ended, or it would replace the edited file.
    sentinel.ok("SENTINEL FLUSHCONFIG");
    sentinel.ok("ACL SETUSER bob resetpass >b2");
    sentinel.ok("ACL DELUSER joe");
    replace(&sentinel, "server.conf", ">a1", ">a2");
    replace(
        &sentinel,
        "server.conf",
        "user eve on >e1",
        "user kim on >k1",
    );
    for apply in [|it: &mut Server| reload(it), restart] {
        sentinel.ok("SENTINEL FLUSHCONFIG");
        sentinel.ok("SENTINEL FLUSHCONFIG");
        apply(&mut sentinel);
        let logins = [
            "ann a1", "ann a2", "bob b1", "bob b2", "eve e1", "joe j1", "kim k1",
        ];
        let accepted = Vec::from_iter(logins.into_iter().filter(|it| accepts(&sentinel, it)));
        assert_eq!(accepted, ["ann a2", "bob b2", "kim k1"]);
    }
}

#[test]
fn a_rewrite_keeps_protected_mode_where_it_is_off_by_default() {
    if subject_is_oracle() {
        return;
    }
    let server = subject()
        .env("REPRISE_DEFAULT_PROTECTED_MODE", "no")
        .start();
    server.ok("CONFIG SET protected-mode yes");
    server.ok("CONFIG REWRITE");
    assert!(read(&server, "server.conf").contains("protected-mode yes"));
}
