//! Changes of the password with which the members log in to each other.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_test_disk::{Disk, Loss};

use super::WITNESS;
use crate::features::group::tests::trio::Trio;

fn keys(group: &mut Trio, at: usize) -> Vec<String> {
    let keys = group.node(at).engine.state.group.settings.keys();
    keys.map(|key| String::from_utf8_lossy(key).into())
        .collect()
}

#[test]
fn the_password_is_changed_while_a_member_is_away() {
    let two_commands = "ACL SETUSER default >new; ACL SETUSER default <old";
    for (lines, third, change) in [
        ("requirepass old", "", two_commands),
        ("requirepass old\nmasterauth old", WITNESS, two_commands),
        ("requirepass old", "", "CONFIG SET requirepass new"),
    ] {
        for away in [1, 2] {
            let mut group = Trio::group([lines, lines, &format!("{lines}\n{third}")]);
            group.kill(away, Loss::All);
            group.settle();
            assert_eq!(group.run(0, &format!("AUTH old; {change}")), "+OK");
            group.kill(0, Loss::All);
            group.start(0);
            group.start(away);
            group.settle();
            group.all_say("AUTH old", "WRONGPASS");
            group.restart_all();
            group.all_say("AUTH old", "WRONGPASS");
            group.all_say("AUTH new; SET k v", "+OK");
        }
    }
}

#[test]
fn a_group_without_a_password_can_be_given_one() {
    let mut group = Trio::group(["", "", WITNESS]);
    assert_eq!(group.run(2, "CONFIG SET requirepass new"), "+OK");
    group.restart_all();
    group.all_say("GET k", "NOAUTH");
    group.all_say("AUTH new; SET k v", "+OK");
    assert_eq!(group.run(1, "AUTH new; CONFIG SET requirepass ''"), "+OK");
    group.all_say("SET k v", "+OK");
}

#[test]
fn an_empty_server_joins_with_a_password_that_no_member_has_in_its_files() {
    let mut group = Trio::group(["requirepass old"; 3]);
    let [leader, emptied, _] = group.roles();
    assert_eq!(
        group.run(leader, "AUTH old; SET k v; ACL SETUSER default >new <old"),
        "+OK"
    );
    group.kill(emptied, Loss::All);
    group.disks[emptied] = Disk::default();
    group.start(emptied);
    group.advance(5000);
    // Whoever has the old password stays outside.
    assert!(keys(&mut group, emptied).is_empty());
    assert!(
        !group
            .node(emptied)
            .engine
            .state
            .replication
            .group()
            .has_data()
    );
    let repair = "AUTH old; CLIENT FORWARD OFF; CONFIG SET requirepass new";
    assert_eq!(group.run(emptied, repair), "+OK");
    group.settle();
    assert_eq!(group.run(emptied, "AUTH new; READONLY; GET k"), "$1 v");
}

#[test]
fn the_key_goes_with_the_password_when_no_member_needs_it() {
    let mut group = Trio::group(["requirepass old"; 3]);
    let [leader, away, _] = group.roles();
    let login = format!("AUTH default {}", keys(&mut group, leader)[0]);
    group.kill(away, Loss::All);
    assert_eq!(
        group.run(leader, "AUTH old; CONFIG SET requirepass new"),
        "+OK"
    );
    group.advance(65_000);
    group.all_say(&login, "+OK");
    group.start(away);
    group.advance(65_000);
    group.all_say(&login, "WRONGPASS");
    group.restart_all();
    group.all_say("AUTH new; SET k v", "+OK");
}

#[test]
fn no_command_locks_the_members_out() {
    let lines = "user peer on >pw +@all ~* &*\nmasteruser peer\nmasterauth pw";
    let mut group = Trio::group([lines; 3]);
    for line in [
        "ACL DELUSER peer",
        "ACL SETUSER peer off",
        "ACL SETUSER peer -psync",
    ] {
        group.all_say(line, "who must stay on and keep all rights");
    }
    assert_eq!(group.run(1, "ACL SETUSER default off"), "+OK");
    group.restart_all();
    group.all_say("AUTH peer pw; SET k v", "+OK");
}

#[test]
fn a_limited_user_gets_no_stream_with_the_keys() {
    let mut group = Trio::group(["requirepass old"; 3]);
    let [leader, ..] = group.roles();
    let rules = "AUTH old; ACL SETUSER copy on >copy +@all ~* &*";
    assert_eq!(group.run(leader, rules), "+OK");
    let replica = group.client(leader);
    assert_eq!(group.send(replica, "AUTH copy copy"), "+OK");
    assert!(!group.send(replica, "PSYNC ? -1").starts_with('-'));
    assert!(!group.is_closed(replica));
    assert_eq!(group.run(leader, "AUTH old; ACL SETUSER copy -set"), "+OK");
    assert!(group.is_closed(replica));
    group.all_say("AUTH copy copy; PSYNC ? -1", "NOPERM");
}

#[test]
fn a_member_that_may_have_old_users_gives_no_data_for_a_password() {
    let mut group = Trio::group(["requirepass old"; 3]);
    let [leader, away, _] = group.roles();
    assert_eq!(group.run(leader, "AUTH old; SET k v"), "+OK");
    group.advance(100);
    group.kill(away, Loss::All);
    assert_eq!(
        group.run(leader, "AUTH old; ACL SETUSER default >new <old"),
        "+OK"
    );
    group.cut_off = Some(away);
    group.start(away);
    group.advance(100);
    for read in [
        "GET k",
        "CLIENT FORWARD OFF; KEYS *",
        "MULTI; GET k; EXEC",
        "EVAL_RO 'return 1' 0",
    ] {
        let reply = group.run(away, &format!("AUTH old; READONLY; {read}"));
        assert!(reply.contains("MASTERDOWN"), "{read}: {reply}");
    }
    for (order, text) in [
        ("GROUP STATUS", "problem"),
        ("GROUP RECOVER", "FORCE"),
        ("INFO", "group_state"),
    ] {
        let reply = group.run(away, &format!("AUTH old; {order}"));
        assert!(reply.contains(text), "{order}: {reply}");
    }
    group.cut_off = None;
    group.settle();
    assert_eq!(group.run(away, "AUTH new; READONLY; GET k"), "$1 v");
}

#[test]
fn config_get_shows_no_withdrawn_password() {
    let mut group = Trio::group(["requirepass old"; 3]);
    assert_eq!(group.run(0, "AUTH old; ACL SETUSER default >new"), "+OK");
    group.all_say("AUTH new; CONFIG GET requirepass", "$3 old");
    assert_eq!(group.run(0, "AUTH old; ACL SETUSER default <old"), "+OK");
    group.all_say("AUTH new; CONFIG GET requirepass", "requirepass $0");
}
