//! Tests of a group's users and directives.

mod cluster;
mod passwords;
mod roles;

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_test_disk::{Disk, Loss};

use crate::face::Input;
use crate::features::group::tests::trio::Trio;

const APP: &str = "ACL SETUSER app on >pw +@all ~* &*";

/// The beginning of the SHA-256 of `pw`.
const HASH: &str = "30c952fab122c3f9";

const WITNESS: &str = "group-witness yes";

#[test]
fn a_change_at_any_member_is_in_effect_at_all_when_it_is_answered() {
    for third in ["", WITNESS] {
        let mut group = Trio::group(["", "", third]);
        for at in 0..3 {
            assert_eq!(group.run(at, APP), "+OK");
            group.all_say("AUTH app pw", "+OK");
            assert_eq!(group.run(at, "ACL SETUSER app <pw >new"), "+OK");
            group.all_say("AUTH app pw", "WRONGPASS");
            assert_eq!(group.run(at, "ACL DELUSER app nobody"), ":1");
            group.all_say("AUTH app new", "WRONGPASS");
            let limit = 100_000_000 + at;
            assert_eq!(
                group.run(at, &format!("CONFIG SET maxmemory {limit}")),
                "+OK"
            );
            group.all_say("CONFIG GET maxmemory", &format!("{limit}"));
            assert_eq!(
                group.run(at, &format!("FT.CONFIG SET TIMEOUT 77{at}")),
                "+OK"
            );
            group.all_say("CONFIG GET search-timeout", &format!("77{at}"));
        }
        let [_, follower, _] = group.roles();
        assert_eq!(group.run(follower, "CONFIG SET maxmemory 1"), "+OK");
        assert!(group.run(follower, "SET k v").starts_with("-OOM"));
    }
}

#[test]
fn a_transaction_changes_settings_with_its_writes() {
    let mut group = Trio::group(["", "", WITNESS]);
    let [leader, ..] = group.roles();
    let lines = format!("MULTI; SET k v; {APP}; CONFIG SET slowlog-max-len 7; EXEC");
    assert_eq!(group.run(leader, &lines), "*3 +OK +OK +OK");
    group.all_say("AUTH app pw; CONFIG GET slowlog-max-len", "$1 7");
    group.restart_all();
    group.all_say("AUTH app pw; CONFIG GET slowlog-max-len", "$1 7");
}

#[test]
fn settings_reach_members_that_were_away_and_outlast_the_data() {
    for format in ["aof-use-rdb-preamble yes", "aof-use-rdb-preamble no"] {
        let lines = format!("{format}\nuser old on >pw +@all");
        let mut group = Trio::group([&lines, &lines, &lines]);
        let [leader, away, emptied] = group.roles();
        assert_eq!(group.run(leader, "SET k backup; SAVE"), "+OK");
        group.kill(away, Loss::All);
        let changes = format!("{APP}; ACL DELUSER old; CONFIG SET slowlog-max-len 7");
        assert_eq!(group.run(leader, &changes), "+OK");
        let check = |group: &mut Trio| {
            group.settle();
            group.all_say("AUTH old pw", "WRONGPASS");
            group.all_say("AUTH app pw", "+OK");
            group.all_say("CONFIG GET slowlog-max-len", "$1 7");
        };
        group.start(away);
        check(&mut group);
        group.kill(emptied, Loss::All);
        group.disks[emptied] = Disk::default();
        group.start(emptied);
        check(&mut group);
        assert_eq!(group.run(leader, "FLUSHALL; GROUP RESTORE dump.rdb"), "+OK");
        check(&mut group);
        group.all_say("GET k", "backup");
        group.all_say("BGREWRITEAOF", "+");
        group.advance(500);
        group.restart_all();
        check(&mut group);
        assert_eq!(
            group
                .node(0)
                .logged("counts instead of this member's files"),
            1
        );
    }
}

#[test]
fn a_change_that_is_not_committed_is_taken_back() {
    let mut group = Trio::group(["slowlog-max-len 5"; 3]);
    let [leader, ..] = group.roles();
    group.cut_off = Some(leader);
    let other = group.client(leader);
    group.node(leader).run("CONFIG SET slowlog-max-len 7");
    assert!(group.send(other, APP).starts_with("-IOERR"));
    group.settle();
    group.cut_off = None;
    group.settle();
    group.all_say("AUTH app pw", "WRONGPASS");
    group.all_say("CONFIG GET slowlog-max-len", "$1 5");
}

#[test]
fn revocation_closes_connections_at_all_members() {
    let mut group = Trio::group(["", "", WITNESS]);
    let [leader, ..] = group.roles();
    for (work, change) in [
        ("SUBSCRIBE news", "ACL SETUSER app resetchannels"),
        ("PING", "ACL DELUSER app"),
    ] {
        assert_eq!(group.run(leader, APP), "+OK");
        let clients = [0, 1, 2].map(|at| group.client(at));
        for client in clients {
            assert_eq!(group.send(client, "AUTH app pw"), "+OK");
            assert!(!group.send(client, work).starts_with('-'));
            assert!(!group.is_closed(client));
        }
        assert!(!group.run(leader, change).starts_with('-'));
        assert!(clients.iter().all(|client| group.is_closed(*client)));
    }
    assert_eq!(group.run(leader, APP), "+OK");
    let own = group.client(leader);
    assert_eq!(group.send(own, "AUTH app pw"), "+OK");
    assert_eq!(group.send(own, "ACL DELUSER app"), ":1");
    assert!(group.is_closed(own));
}

#[test]
fn one_member_is_changed_only_explicitly_and_the_difference_is_reported() {
    let mut group = Trio::group(["", "", "user extra on nopass"]);
    group.advance(2000);
    assert!(
        group
            .run(0, "GROUP STATUS")
            .contains("127.0.0.1:7003 has other users:")
    );
    assert_eq!(group.node(0).logged("has other users"), 1);
    assert_eq!(group.run(2, "AUTH extra x"), "+OK");
    group.run(0, "ACL DELUSER extra");
    group.advance(3000);
    group.all_say("GROUP STATUS", "problem $-1");

    let refused = group.run(1, "CONFIG SET maxmemory x maxclients 77");
    assert!(refused.contains("a memory value"), "{refused}");
    assert!(!group.run(1, "CONFIG GET maxclients").ends_with(" 77"));
    for (member, limit) in [(1, "1000000000"), (1, "2000000000"), (0, "3000000000")] {
        assert!(!group.run(0, "CONFIG GET maxclients").ends_with(" 77"));
        let mixed = format!("CONFIG SET maxmemory {limit} maxclients 77");
        assert_eq!(group.run(member, &mixed), "+OK");
        assert!(group.run(member, "CONFIG GET maxclients").ends_with(" 77"));
        group.all_say("CONFIG GET maxmemory", limit);
    }
    let mixed = group.run(1, "MULTI; CONFIG SET maxmemory 1gb loglevel debug; EXEC");
    assert!(mixed.contains("send two commands"), "{mixed}");
    assert_eq!(group.run(1, "CONFIG SET hz 11"), "+OK");
    assert!(group.run(0, "CONFIG GET hz").ends_with("10"));
    assert_eq!(
        group.run(1, "CLIENT FORWARD OFF; CONFIG SET slowlog-max-len 7"),
        "+OK"
    );
    group.advance(3000);
    assert!(group.run(0, "CONFIG GET slowlog-max-len").ends_with("128"));
    assert!(
        group
            .run(0, "GROUP STATUS")
            .contains("127.0.0.1:7002 has other directives")
    );

    group.kill(0, Loss::All);
    group.kill(2, Loss::All);
    group.advance(1000);
    assert!(group.run(1, APP).starts_with("-MASTERDOWN"));
    assert_eq!(
        group.run(1, &format!("CLIENT FORWARD OFF; {APP}; AUTH app pw")),
        "+OK"
    );
}

#[test]
fn an_edit_that_the_leader_reloads_replaces_the_value_of_the_group() {
    let mut group = Trio::group([
        "user app on >first",
        "user app on >first",
        "user app on >first",
    ]);
    let [leader, ..] = group.roles();
    assert_eq!(
        group.run(
            leader,
            "CONFIG SET slowlog-max-len 7; ACL SETUSER app +@all"
        ),
        "+OK"
    );
    let mut config = Box::new(group.config(leader, "slowlog-max-len 9\nacllog-max-len 9"));
    config.users[0][2] = b">second".into();
    let (node, names) = (group.node(leader), Vec::new());
    node.engine
        .handle(node.now, Input::Reload { config, names });
    group.advance(100);
    group.restart_all();
    group.all_say("AUTH app second", "+OK");
    group.all_say("CONFIG GET slowlog-max-len", "$1 9");
    // No command has set this one, so it is what the files say.
    group.all_say("CONFIG GET acllog-max-len", "128");
}

#[test]
fn acl_load_gives_the_file_of_the_leader_to_all() {
    let disk = || {
        let mut disk = Disk::default();
        disk.put("users.acl", b"user old on >pw +@all\n");
        disk
    };
    let mut group = Trio::group_on(
        ["aclfile users.acl\nrequirepass a"; 3],
        [(); 3].map(|()| disk()),
    );
    let [leader, follower, _] = group.roles();
    assert_eq!(
        group.run(follower, &format!("AUTH a; {APP}; ACL SAVE; ACL LOAD")),
        "+OK"
    );
    group.all_say("AUTH app pw", "+OK");
    assert_eq!(
        group.run(follower, "AUTH a; ACL SETUSER default >b <a"),
        "+OK"
    );
    (group.node(leader).disk).put("users.acl", b"user new on >pw +@all\n");
    assert_eq!(group.run(follower, "AUTH b; ACL LOAD"), "+OK");
    for (login, reply) in [
        ("new pw", "+OK"),
        ("old pw", "WRONG"),
        ("app pw", "WRONG"),
        ("a", "WRONG"),
        ("b", "+OK"),
    ] {
        group.all_say(&format!("AUTH {login}"), reply);
    }
}

#[test]
fn no_hash_is_shown_or_recorded_and_a_backup_has_no_key() {
    let mut group = Trio::group(["slowlog-log-slower-than 0\nloglevel debug"; 3]);
    let [leader, follower, _] = group.roles();
    for at in 0..3 {
        let node = group.node(at);
        node.engine.log_changes(true);
        assert_eq!(node.run("CLIENT FORWARD OFF"), "+OK");
        assert_eq!(node.run("MONITOR"), "+OK");
    }
    assert_eq!(group.run(follower, APP), "+OK");
    assert_eq!(
        group.run(leader, &format!("MULTI; SET k v; {APP}; EXEC")),
        "*2 +OK +OK"
    );
    group.all_say("ACL LIST", HASH);
    let limited = "ACL SETUSER ops on nopass +group; AUTH ops x; GROUP SETTINGS";
    assert!(group.run(leader, limited).starts_with("-NOPERM"));
    let key = group.node(leader).engine.state.group.settings.keys().next();
    let key = String::from_utf8(key.unwrap().into()).unwrap();
    for at in 0..3 {
        let slow_log = group.run(at, "SLOWLOG GET -1");
        let (node, mut changes) = (group.node(at), Vec::new());
        node.engine.drain_changes(&mut changes);
        let changes = String::from_utf8_lossy(&changes).into();
        let shown = [slow_log, node.heard(0), node.log.concat(), changes].concat();
        assert!(shown.contains("SET") && !shown.contains(HASH) && !shown.contains(&key));
    }
    assert_eq!(group.run(leader, "SAVE"), "+OK");
    let backup = String::from_utf8_lossy(group.node(leader).disk.content("dump.rdb").unwrap());
    assert!(
        backup.contains("reprise-passwords") && backup.contains(HASH) && !backup.contains(&key)
    );
}

#[test]
fn a_member_that_has_missed_settings_gets_them_again() {
    let mut group = Trio::group(["", "", ""]);
    let [leader, follower, _] = group.roles();
    assert_eq!(group.run(leader, APP), "+OK");
    // As after an upgrade, before which it has rewritten its file.
    let state = &mut group.node(follower).engine.state;
    super::commands::apply::receive(state, super::state::record::Record::NONE);
    assert!(group.run(follower, "AUTH app pw").starts_with("-WRONGPASS"));
    group.advance(7000);
    group.all_say("AUTH app pw", "+OK");
}
