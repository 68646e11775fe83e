//! A member keeps the configuration that it runs with: across CONFIG REWRITE, SIGHUP, and in a recording.

use super::{address, configure, leader, plain};
use reprise_tests::server::replay;
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Server, subject};
use std::fs;

fn value(server: &Server, name: &str) -> String {
    server.ok(&format!("CONFIG GET {name}")).items()[1].text()
}

/// Changes the file, and waits until it is reloaded.
fn reload(server: &Server, change: impl Fn(String) -> String) {
    let path = server.path("server.conf");
    fs::write(&path, change(fs::read_to_string(&path).unwrap())).unwrap();
    let reloads = || server.log().matches("Configuration reloaded").count();
    let before = reloads();
    server.signal("HUP");
    until(SOON, "the file is reloaded", || reloads() > before);
}

fn without(text: String, names: &[&str]) -> String {
    let is_named = |line: &str| names.contains(&line.split(' ').next().unwrap());
    let lines = text.lines().filter(|line| !is_named(line));
    lines.map(|line| format!("{line}\n")).collect()
}

#[test]
fn a_member_without_a_leader_keeps_its_directives() {
    let Some([mut server, mut absent]) = plain(subject) else {
        return;
    };
    absent.kill();
    let group = format!("{} {}", address(&server), address(&absent));
    configure(
        &mut server,
        &format!("group {group}\nreplicaof 127.0.0.1 {}", absent.port()),
    );
    server.restart();
    assert_eq!(value(&server, "replicaof"), "");
    server.ok("CONFIG SET appendfsync everysec");
    reload(&server, |text| text);
    assert_eq!(value(&server, "appendfsync"), "everysec");
    assert!(!server.log().contains("cannot be reloaded"));

    server.ok("CONFIG REWRITE");
    assert!(server.terminate().success());
    server.restart();
    assert_eq!(value(&server, "appendfsync"), "everysec");
    let text = fs::read_to_string(server.path("server.conf")).unwrap();
    assert!(!text.contains("replicaof"), "{text}");

    reload(&server, |text| without(text, &["appendfsync"]));
    assert_eq!(value(&server, "appendfsync"), "always");
    reload(&server, |text| text + "appendfsync always\n");
    let names = ["group", "appendonly", "appendfsync"];
    reload(&server, |text| without(text, &names));
    assert_eq!(
        names.map(|name| value(&server, name)),
        [&group, "yes", "always"]
    );
}

#[test]
fn a_reload_gives_a_group_only_to_a_server_with_an_append_only_file() {
    let Some(servers) = plain::<1>(subject) else {
        return;
    };
    let server = &servers[0];
    let line = format!("group {}\n", address(server));
    reload(server, |text| without(text, &["appendonly"]) + &line);
    assert_eq!(value(server, "group"), "");
    let refusal = "group cannot be reloaded: a member of a group needs its append-only file";
    assert!(server.log().contains(refusal));
    server.ok("CONFIG SET appendonly yes");
    reload(server, |text| text);
    assert_eq!(leader(&servers), 0);
}

#[test]
fn a_recording_has_the_directives_of_a_member() {
    let Some(mut servers) = plain::<1>(subject) else {
        return;
    };
    let lines = "appendfsync everysec\ngroup-name orders\nrecord recording";
    let lines = format!("group {}\n{lines}", address(&servers[0]));
    configure(&mut servers[0], &lines);
    servers[0].restart();
    leader(&servers);
    let server = &mut servers[0];
    // The replay compares these replies with the recorded ones.
    assert_eq!(value(server, "appendfsync"), "everysec");
    server.ok("CONFIG GET group*");
    server.ok("SENTINEL MASTER orders");
    let digest = server.ok("DEBUG DIGEST").text();
    server.terminate();
    let (succeeded, output) = replay(server.dir(), &["recording"], "");
    assert!(succeeded && output.contains(&digest), "{output}");
}
