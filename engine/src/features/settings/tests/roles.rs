//! Roles in groups and clusters.

use reprise_test_disk::{Disk, Loss};

use super::WITNESS;
use crate::features::group::tests::trio::Trio;

const READER: &str = "ACL SETROLE r +get +subscribe ~* &*; ACL SETUSER u on >pw role=r";

#[test]
fn a_change_is_in_effect_everywhere_when_it_is_answered() {
    for mut all in [Trio::group(["", "", WITNESS]), Trio::cluster([""; 3])] {
        for at in 0..3 {
            assert_eq!(all.run(at, READER), "+OK");
            all.all_say("ACL DRYRUN u GET k", "+OK");
            let clients = [0, 1, 2].map(|n| all.client(n));
            for client in clients {
                assert_eq!(all.send(client, "AUTH u pw"), "+OK");
                assert!(all.send(client, "SUBSCRIBE news").starts_with("*3"));
            }
            assert_eq!(all.run(at, "ACL SETROLE r resetchannels"), "+OK");
            assert!(clients.iter().all(|client| all.is_closed(*client)));
            assert_eq!(all.run(at, "ACL DELUSER u; ACL DELROLE r"), ":1");
            all.all_say("ACL ROLES", "*0");
        }
    }
}

#[test]
fn roles_reach_a_server_that_was_away_and_outlast_restarts() {
    let lines = ["role old +get"; 3];
    for mut all in [Trio::group(lines), Trio::cluster(lines)] {
        let present = (0..2)
            .find(|n| all.run(*n, "ROLE").contains("master"))
            .unwrap_or(2);
        let away = (present + 1) % 3;
        all.kill(away, Loss::All);
        assert_eq!(all.run(present, "ACL DELROLE old"), ":1");
        assert_eq!(all.run(present, READER), "+OK");
        all.start(away);
        for _ in 0..2 {
            all.advance(2000);
            all.all_say("ACL ROLES", "*1 $1 r");
            all.all_say("ACL DRYRUN u GET k", "+OK");
            all.restart_all();
        }
    }
}

/// Nobody could mend the group any more.
#[test]
fn the_role_of_the_members_user_keeps_all_rights() {
    let lines = "role admin +@all ~* &*\nuser m on >pw role=admin\nmasteruser m\nmasterauth pw";
    let mut group = Trio::group([lines; 3]);
    assert!(
        group
            .run(0, "ACL SETROLE admin -get")
            .contains("keep all rights")
    );
    group.all_say("ACL DRYRUN m GET k", "+OK");
}

#[test]
fn a_role_that_a_member_lacks_grants_nothing_there_and_is_not_saved() {
    let mut group = Trio::group([""; 3]);
    let [leader, follower, _] = group.roles();
    assert_eq!(
        group.run(leader, "CLIENT FORWARD OFF; ACL SETROLE r +get ~*"),
        "+OK"
    );
    assert_eq!(
        group.run(leader, "ACL SETUSER u on >pw +ping role=r"),
        "+OK"
    );
    let acl = &group.node(follower).engine.state.acl;
    assert!(acl.initial().load(&acl.text(), "").is_ok());
    assert!(
        !acl.named(b"u")
            .unwrap()
            .all_selectors()
            .any(|it| it.ignores_keys())
    );
    assert_eq!(group.run(leader, "ACL SETROLE r"), "+OK");
    let acl = &group.node(follower).engine.state.acl;
    assert!(
        acl.named(b"u")
            .unwrap()
            .all_selectors()
            .any(|it| it.ignores_keys())
    );
}

#[test]
fn acl_load_keeps_a_subscriber_whose_right_moves_from_its_role_to_its_user() {
    let disks = [(); 3].map(|()| {
        let mut disk = Disk::default();
        disk.put("users.acl", b"role r +@all &news\nuser u on >pw role=r\n");
        disk
    });
    let mut group = Trio::group_on(["aclfile users.acl"; 3], disks);
    let [leader, follower, _] = group.roles();
    let subscriber = group.client(follower);
    group.send(subscriber, "AUTH u pw");
    assert!(group.send(subscriber, "SUBSCRIBE news").starts_with("*3"));
    (group.node(leader).disk).put("users.acl", b"user u on >pw +@all &news\n");
    assert_eq!(group.run(leader, "ACL LOAD"), "+OK");
    assert_eq!(group.node(follower).engine.state.acl.roles().count(), 0);
    assert!(!group.is_closed(subscriber));
}

/// Tools send the command to each node.
#[test]
fn a_selector_that_each_node_is_sent_is_added_once() {
    let mut cluster = Trio::cluster([""; 3]);
    for at in 0..3 {
        assert_eq!(cluster.run(at, "ACL SETROLE r (+get ~a)"), "+OK");
    }
    cluster.all_say("ACL GETROLE r", "selectors *1 ");
}
