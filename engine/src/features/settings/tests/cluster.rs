//! The users of a cluster.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use reprise_test_disk::{Disk, Loss};

use super::{APP, HASH};
use crate::engine::tests::node::Node;
use crate::face::Input;
use crate::features::group::tests::trio::Trio;
use crate::features::slot_moves::tests::migration::node;

const GROUPS: &str = "group-shards yes";
const FILE: &str = "nodes.conf.users";

fn keys(cluster: &mut Trio, n: usize) -> usize {
    cluster.node(n).engine.state.group.settings.keys().count()
}

#[track_caller]
fn check_agreement(cluster: &mut Trio, login: &str) {
    for n in 0..3 {
        let info = cluster.run(n, &format!("{login}; CLUSTER INFO"));
        assert!(
            info.contains("cluster_state:ok") && !info.contains("other_users"),
            "{n}: {info}"
        );
    }
}

#[test]
fn a_change_at_any_node_is_in_effect_at_all_when_it_is_answered() {
    for lines in ["", GROUPS] {
        let mut cluster = Trio::cluster([lines; 3]);
        for at in 0..3 {
            assert_eq!(cluster.run(at, APP), "+OK");
            cluster.all_say("AUTH app pw", "+OK");
            assert_eq!(
                cluster.run(at, "MULTI; ACL SETUSER app <pw >new; EXEC"),
                "*1 +OK"
            );
            cluster.all_say("AUTH app pw", "WRONGPASS");
            let clients = [0, 1, 2].map(|n| cluster.client(n));
            for client in clients {
                assert_eq!(cluster.send(client, "AUTH app new"), "+OK");
            }
            assert_eq!(cluster.run(at, "ACL DELUSER app nobody"), ":1");
            assert!(clients.iter().all(|client| cluster.is_closed(*client)));
        }
        check_agreement(&mut cluster, "PING");
    }
}

#[test]
fn users_reach_nodes_that_were_away_and_outlast_restarts() {
    for more in ["", GROUPS] {
        let lines = format!("user old on >pw +@all\n{more}");
        for away in 0..3 {
            let mut cluster = Trio::cluster([&lines[..]; 3]);
            let (first, second) = ((away + 1) % 3, (away + 2) % 3);
            cluster.kill(away, Loss::All);
            assert_eq!(
                cluster.run(first, &format!("ACL DELUSER old; {APP}")),
                "+OK"
            );
            cluster.kill(first, Loss::All);
            cluster.advance(100);
            cluster.start(away);
            let early = cluster.client(away);
            assert_eq!(cluster.send(early, "AUTH old pw"), "+OK");
            cluster.advance(500);
            assert!(cluster.is_closed(early));
            cluster.all_say("AUTH app pw", "+OK");
            cluster.kill(away, Loss::All);
            cluster.kill(second, Loss::All);
            for n in 0..3 {
                cluster.start(n);
                cluster.all_say("AUTH app pw", "+OK");
                cluster.all_say("AUTH old pw", "WRONGPASS");
                assert_eq!(cluster.node(n).logged("instead of this node's files"), 1);
                cluster.kill(n, Loss::All);
            }
        }
    }
}

/// It would bring the password back, with the rest of the user.
#[test]
fn a_node_that_was_away_does_not_build_on_an_old_user() {
    let mut cluster = Trio::cluster([""; 3]);
    assert_eq!(cluster.run(0, APP), "+OK");
    cluster.advance(100);
    cluster.kill(2, Loss::All);
    assert_eq!(cluster.run(0, "ACL SETUSER app <pw >new"), "+OK");
    cluster.start(2);
    assert_eq!(cluster.run(2, "ACL SETUSER app -get"), "+OK");
    cluster.all_say("AUTH app pw", "WRONGPASS");
    cluster.all_say("AUTH app new; GET k", "NOPERM");
}

#[test]
fn both_sides_of_a_partition_keep_their_changes_and_the_later_of_one_user_counts() {
    let mut cluster = Trio::cluster([""; 3]);
    cluster.cut_off = Some(0);
    for (at, user) in [(0, "left"), (1, "right")] {
        let lines = format!("ACL SETUSER {user} on >pw; ACL SETUSER both on >{user}");
        assert_eq!(cluster.run(at, &lines), "+OK");
        cluster.advance(100);
    }
    cluster.cut_off = None;
    cluster.advance(3000);
    for login in ["left pw", "right pw", "both right"] {
        cluster.all_say(&format!("AUTH {login}"), "+OK");
    }
    cluster.all_say("AUTH both left", "WRONGPASS");
}

#[test]
fn a_tool_may_send_the_same_commands_to_every_node() {
    let mut cluster = Trio::cluster([""; 3]);
    assert_eq!(cluster.run(0, APP), "+OK");
    for line in [
        "ACL SETUSER app >new",
        "ACL SETUSER app <pw",
        "ACL SETUSER app (~own:* +get)",
    ] {
        let clients = [0, 1, 2].map(|n| cluster.client(n));
        // At once, and then one after the other.
        for (n, number) in clients {
            assert_eq!(cluster.node(n).send(number, line), "");
        }
        cluster.advance(100);
        for (n, number) in clients {
            assert_eq!(cluster.node(n).heard(number), "+OK");
        }
        cluster.all_say(line, "+OK");
    }
    cluster.all_say("ACL SETUSER app <pw", "+OK");
    cluster.all_say("ACL SETUSER app <typo", "does not exist");
    cluster.all_say("ACL SETUSER app >pw <pw; AUTH app pw", "WRONGPASS");
    assert_eq!(cluster.run(2, "ACL LIST").matches("own:*").count(), 1);
    check_agreement(&mut cluster, "AUTH app new");
}

/// The files keep the old password. Forwarding, replication and the bus have to go on.
#[test]
fn the_password_is_changed_while_a_node_is_away() {
    let peer = "user peer on >old +@all ~* &*\nmasteruser peer\nmasterauth old\nuser default off";
    for (lines, user, more) in [
        ("requirepass old", "default", ""),
        ("requirepass old\nmasterauth old", "default", GROUPS),
        (peer, "peer", ""),
    ] {
        let lines = format!("{lines}\n{more}\ncluster-forward yes\nappendonly yes");
        let mut cluster = Trio::cluster([&lines[..]; 3]);
        let (old, new) = (format!("AUTH {user} old"), format!("AUTH {user} new"));
        cluster.kill(2, Loss::All);
        let change = format!("{old}; ACL SETUSER {user} >new; ACL SETUSER {user} <old");
        assert_eq!(cluster.run(0, &change), "+OK");
        cluster.advance(6000);
        cluster.start(2);
        cluster.advance(3000);
        for value in ["before", "after"] {
            cluster.all_say(&old, "WRONGPASS");
            cluster.all_say(&format!("{new}; MSET a {value} 06S {value}"), "+OK");
            cluster.advance(100);
            let read = format!("{new}; CLIENT FORWARD OFF; READONLY; GET a");
            assert!(cluster.run(2, &read).ends_with(value));
            check_agreement(&mut cluster, &new);
            cluster.restart_all();
        }
    }
}

#[test]
fn all_nodes_may_be_given_their_first_password_at_once() {
    let mut cluster = Trio::cluster(["cluster-forward yes"; 3]);
    for (n, number) in [0, 1, 2].map(|n| cluster.client(n)) {
        cluster.node(n).send(number, "ACL SETUSER default >new");
    }
    cluster.advance(100);
    cluster.restart_all();
    cluster.all_say("GET a", "NOAUTH");
    cluster.all_say("AUTH new; MSET a 1 06S 1", "+OK");
    assert_eq!(
        cluster.run(2, "AUTH new; CONFIG SET requirepass newer"),
        "+OK"
    );
    cluster.all_say("AUTH new", "WRONGPASS");
    cluster.all_say("AUTH newer; MSET a 1 06S 1", "+OK");
}

#[test]
fn a_node_that_has_only_the_new_password_gets_the_users() {
    let mut cluster = Trio::cluster(["requirepass old"; 3]);
    cluster.kill(2, Loss::All);
    let change = format!("AUTH old; {APP}; ACL SETUSER default >new <old");
    assert_eq!(cluster.run(0, &change), "+OK");
    cluster.lines[2] = cluster.lines[2].replace("requirepass old", "requirepass new");
    cluster.start(2);
    cluster.advance(3000);
    check_agreement(&mut cluster, "AUTH app pw");
}

#[test]
fn old_keys_go_when_all_nodes_have_the_new_one() {
    let mut cluster = Trio::cluster(["requirepass old"; 3]);
    assert_eq!(cluster.run(0, &format!("AUTH old; {APP}")), "+OK");
    cluster.advance(100);
    cluster.kill(2, Loss::All);
    assert_eq!(
        cluster.run(0, "AUTH old; ACL SETUSER default >new <old"),
        "+OK"
    );
    cluster.advance(65_000);
    assert_eq!(keys(&mut cluster, 0), 2);
    cluster.start(2);
    cluster.advance(65_000);
    assert_eq!([0, 1, 2].map(|n| keys(&mut cluster, n)), [1; 3]);
}

#[test]
fn files_that_disagree_are_reported_and_one_node_is_changed_only_explicitly() {
    let mut cluster = Trio::cluster(["", "", "user extra on nopass"]);
    for (n, count) in [(0, 1), (2, 2)] {
        let info = cluster.run(n, "CLUSTER INFO");
        assert!(info.contains(&format!("other_users:{count}")), "{info}");
        assert_eq!(cluster.node(n).logged("has other users"), count);
    }
    assert_eq!(cluster.run(0, APP), "+OK");
    assert_eq!(cluster.run(2, "AUTH extra x"), "+OK");
    assert_eq!(cluster.run(0, "ACL DELUSER extra"), ":0");
    cluster.advance(3000);
    check_agreement(&mut cluster, "PING");
    // The second would keep the nodes from logging in to each other.
    for line in [
        "CLIENT FORWARD OFF; ACL DELUSER app",
        "ACL SETUSER default -get",
    ] {
        assert!(!cluster.run(1, line).starts_with('-'));
        cluster.advance(3000);
        assert_eq!(
            cluster.run(0, "AUTH app pw; AUTH default x; GET 06S"),
            "$-1"
        );
        assert!(cluster.run(0, "CLUSTER INFO").contains("other_users:1"));
    }
    assert_eq!(cluster.node(1).logged("that change stays on this node"), 1);
}

#[test]
fn acl_load_gives_the_file_of_its_node_to_all() {
    let disks = [(); 3].map(|()| {
        let mut disk = Disk::default();
        disk.put("users.acl", b"user old on >pw +@all\n");
        disk
    });
    let mut cluster = Trio::cluster_on(["aclfile users.acl\nrequirepass a"; 3], disks);
    assert_eq!(cluster.run(0, &format!("AUTH a; {APP}")), "+OK");
    (cluster.node(2).disk).put("users.acl", b"user new on >pw +@all\n");
    assert_eq!(cluster.run(2, "AUTH a; ACL LOAD"), "+OK");
    for _ in 0..2 {
        for (login, reply) in [
            ("new pw", "+OK"),
            ("old pw", "WRONG"),
            ("app pw", "WRONG"),
            ("a", "+OK"),
        ] {
            cluster.all_say(&format!("AUTH {login}"), reply);
        }
        cluster.restart_all();
    }
}

#[test]
fn an_edit_that_a_node_reloads_replaces_the_user_of_the_cluster() {
    let mut cluster = Trio::cluster(["user app on >first"; 3]);
    assert_eq!(cluster.run(0, "ACL SETUSER app +@all"), "+OK");
    let mut config = Box::new(cluster.config(2, ""));
    config.users[0][2] = b">second".into();
    let (node, names) = (cluster.node(2), Default::default());
    (node.engine).handle(node.now, Input::Reload { config, names });
    cluster.advance(200);
    cluster.all_say("AUTH app second", "+OK");
}

#[test]
fn no_hash_is_shown_or_part_of_the_data() {
    let mut cluster = Trio::cluster(["slowlog-log-slower-than 0\nloglevel debug"; 3]);
    assert_eq!(cluster.run(0, APP), "+OK");
    cluster.all_say("SAVE", "+OK");
    for n in 0..3 {
        let (slow_log, node) = (cluster.run(n, "SLOWLOG GET -1"), cluster.node(n));
        let backup = String::from_utf8_lossy(node.disk.content("dump.rdb").unwrap());
        assert!(
            ![slow_log, node.log.concat(), backup.into()]
                .concat()
                .contains(HASH)
        );
        assert!(String::from_utf8_lossy(node.disk.content(FILE).unwrap()).contains(HASH));
    }
    let question = format!("CLUSTER USERS {} 0-0", "2".repeat(40));
    let limited = format!("ACL SETUSER ops on nopass +cluster; AUTH ops x; {question}");
    assert!(cluster.run(0, &limited).starts_with("-NOPERM"));
    assert_eq!(
        cluster.run(0, &format!("{question} junk")),
        "-ERR syntax error"
    );
}

#[test]
fn a_node_that_is_reset_leaves_the_users_behind() {
    let mut cluster = Trio::cluster([""; 3]);
    assert_eq!(cluster.run(0, APP), "+OK");
    assert_eq!(cluster.run(2, "CLUSTER RESET"), "+OK");
    cluster.advance(3000);
    cluster.restart_all();
    assert!(cluster.run(2, "AUTH app pw").starts_with("-WRONGPASS"));
    assert_eq!(cluster.run(1, "AUTH app pw"), "+OK");
}

#[test]
fn a_node_does_not_start_with_a_damaged_file() {
    let mut cluster = Trio::cluster([""; 3]);
    let mut disk = Disk::default();
    disk.put(FILE, b"reprise-passwords\n\"user\" \"app\" \"on");
    let node = Node::start(cluster.config(0, ""), disk);
    assert_eq!((node.exited, node.logged("it is damaged")), (Some(1), 1));
    assert_eq!(cluster.node(0).disk.content(FILE), None);
}

#[test]
fn a_node_of_redis_is_asked_once_and_gets_no_hash() {
    let mut node = node(true, "");
    assert_eq!(node.run(APP), "");
    let call = node.called_with("USERS");
    node.receive(
        call,
        b"-ERR unknown subcommand 'USERS'. Try CLUSTER HELP.\r\n",
    );
    assert_eq!(node.heard(0), "+OK");
    assert_eq!(node.run("ACL DELUSER app"), ":1");
    node.advance(5000);
    assert!(node.closed.contains(&call) && node.sent(call).is_empty() && node.asked_for.is_empty());
    assert!(!node.run("CLUSTER INFO").contains("other_users"));
}
