//! Roles.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_test_disk::Disk;

use crate::config::Config;
use crate::config::file::Loader;
use crate::engine::tests::node::{Node, client, config};
use crate::face::Input;

/// A server whose client 1 is the user `u`, with rights only from the role `r`.
fn with_role(rules: &str) -> Node {
    let lines = format!("user u on nopass role=r\nrole r {rules}");
    let mut node = Node::start(config(&lines), Disk::default());
    node.join(1);
    assert_eq!(node.send(1, "AUTH u x"), "+OK");
    node
}

fn file(node: &mut Node, path: &str) -> String {
    String::from_utf8(node.disk.content(path).expect("it is written").into()).unwrap()
}

#[test]
fn each_role_permits_a_command_wholly_or_not_at_all() {
    let mut node = with_role("+get +mget +keys ~a*");
    node.run("MSET a 1 b 2 c 3");
    assert_eq!(node.run("ACL SETROLE s +mget +set ~b* (+del ~c)"), "+OK");
    assert_eq!(node.run("ACL SETUSER u role=r,s,r +strlen ~c"), "+OK");
    for (command, reply) in [
        ("GET a", "$1 1"),
        ("GET b", "-NOPERM No permissions to access a key"),
        ("MGET b", "*1 $1 2"),
        ("MGET a b", "-NOPERM No permissions to access a key"),
        ("SET a 2", "-NOPERM No permissions to access a key"),
        ("KEYS *", "*1 $1 a"),
        ("STRLEN c", ":1"),
        ("DEL c", ":1"),
    ] {
        assert_eq!(node.send(1, command), reply, "{command}");
    }
    assert!(node.run("ACL GETUSER u").ends_with("$5 roles *2 $1 r $1 s"));
    assert_eq!(node.run("ACL ROLES"), "*2 $1 r $1 s");
    assert_eq!(
        node.run("ACL GETROLE r"),
        "*10 $8 commands $22 -@all +get +mget +keys $4 keys $3 ~a* $8 channels $0  $9 selectors *0 $5 users *1 $1 u"
    );
    node.run("ACL SETUSER u resetroles");
    assert!(node.send(1, "GET a").starts_with("-NOPERM"));
    assert!(!node.run("ACL GETUSER u").contains("roles"));
    assert_eq!(node.run("ACL DELROLE r r nobody"), ":1");
    assert_eq!(node.run("ACL GETROLE r"), "$-1");
}

#[test]
fn a_refused_command_changes_nothing() {
    let mut node = with_role("+get ~*");
    node.run("ACL SETROLE spare");
    let digest = node.run("ACL DIGEST");
    for (command, error) in [
        ("SETROLE r +set on", "Syntax error"),
        ("SETROLE r >secret", "Syntax error"),
        ("SETROLE r role=spare", "Syntax error"),
        ("SETROLE new +nothing", "Unknown command"),
        ("SETROLE r (+set", "Unmatched parenthesis"),
        ("SETROLE a,b", "contain commas"),
        ("SETROLE \"a b\"", "printable ASCII"),
        ("SETROLE \"\"", "be empty"),
        ("SETUSER u role=spare,nobody", "role does not exist"),
        ("SETUSER u role=", "Syntax error"),
        ("SETUSER u role=r,", "Syntax error"),
        ("SETUSER u (role=r)", "Syntax error"),
        ("DELROLE spare r", "is assigned to one or more users"),
    ] {
        let reply = node.run(&format!("ACL {command}"));
        assert!(
            reply.starts_with("-ERR") && reply.contains(error),
            "{command}: {reply}"
        );
        assert_eq!(node.run("ACL DIGEST"), digest, "{command}");
    }
    node.run("ACL SETROLE spare +get");
    assert_ne!(node.run("ACL DIGEST"), digest);
}

#[test]
fn a_change_reaches_what_its_users_have_begun() {
    let all = "+@all ~* &*";
    let mut node = with_role(all);
    assert_eq!(node.send(1, "BLPOP k 0"), "");
    node.run("ACL SETROLE r resetkeys");
    node.run("RPUSH k 1");
    assert!(node.heard(1).starts_with("-NOPERM"));
    assert_eq!(node.run("LLEN k"), ":1");

    let mut node = with_role(all);
    node.send(1, "MULTI");
    assert_eq!(node.send(1, "SET k v"), "+QUEUED");
    node.run("ACL SETROLE r -set");
    assert!(node.send(1, "EXEC").starts_with("*1 -NOPERM"));

    for (work, harmless, change) in [
        ("SUBSCRIBE news", "resetchannels &news", "resetchannels"),
        ("MONITOR", "-get", "-monitor"),
    ] {
        let mut node = with_role(all);
        node.send(1, work);
        node.run(&format!("ACL SETROLE r {harmless}"));
        assert_eq!(node.closed, []);
        node.run(&format!("ACL SETROLE r {change}"));
        assert_eq!(node.closed, [client(1)], "{work}");
    }
}

#[test]
fn an_acl_file_has_roles_in_any_place() {
    let mut disk = Disk::default();
    disk.put(
        "users.acl",
        b"user u on nopass role=r\nrole r ~a* (+get ~b)\n",
    );
    let mut node = Node::start(config("aclfile users.acl"), disk);
    assert_eq!(node.run("ACL DRYRUN u GET b"), "+OK");
    let digest = node.run("ACL DIGEST");
    assert_eq!(node.run("ACL SAVE"), "+OK");
    assert!(file(&mut node, "users.acl").starts_with("role r ~a* resetchannels -@all (~b "));
    node.run("ACL SETROLE extra");
    assert_eq!(node.run("ACL LOAD"), "+OK");
    for (text, error) in [
        (
            "user u role=r",
            "users.acl:1: The specified ACL role does not exist",
        ),
        ("role r\nrole r", "users.acl:2: Duplicate role"),
        ("role r nopass", "users.acl:1: Error in ACL SETROLE"),
        ("role  r", "users.acl:1: Role names"),
        ("role", "users.acl:1 should start"),
    ] {
        node.disk.put("users.acl", text.as_bytes());
        let reply = node.run("ACL LOAD");
        assert!(reply.contains(error), "{reply}");
    }
    assert_eq!(node.run("ACL DIGEST"), digest);
}

#[test]
fn config_rewrite_writes_roles_that_the_next_start_reads() {
    let old = "role gone +get\nuser r on role=r\nrole r +get";
    let mut disk = Disk::default();
    disk.put("a.conf", old.as_bytes());
    let mut first = config(old);
    first.config_file = "a.conf".into();
    let mut node = Node::start(first, disk);
    for command in [
        "ACL DELROLE gone",
        "ACL SETROLE r (+set ~a)",
        "ACL SETROLE new",
    ] {
        assert!(!node.run(command).starts_with('-'));
    }
    assert_eq!(node.run("CONFIG REWRITE"), "+OK");
    let mut again = Node::start(config(&file(&mut node, "a.conf")), Disk::default());
    assert_eq!(again.run("ACL LIST"), node.run("ACL LIST"));
    assert_eq!(again.run("ACL ROLES"), "*2 $3 new $1 r");
}

#[test]
fn invalid_lines_stop_the_start() {
    for lines in [
        ["role r", "ROLE r"],
        ["role r", "role s on"],
        ["", "user \"role r\" +get"],
    ] {
        let mut loader = Loader::new(Config::default());
        assert!(loader.line(1, lines[0].as_bytes()).is_ok());
        assert!(loader.line(2, lines[1].as_bytes()).is_err(), "{lines:?}");
    }
    let now = crate::testing::NOW;
    let mut node = Node::cold(config("user u role=nobody"), Disk::default(), now);
    node.settle();
    assert_eq!(
        (node.exited, node.logged("role does not exist")),
        (Some(1), 1)
    );
}

#[test]
fn reloading_an_edited_role_leaves_its_users_as_commands_have_set_them() {
    let mut node = with_role("+get ~*");
    node.run("ACL SETUSER u +ping");
    let config = Box::new(config("user u on nopass role=r\nrole r +set ~*"));
    let names = Vec::new();
    node.engine
        .handle(node.now, Input::Reload { config, names });
    assert_eq!(node.send(1, "PING"), "+PONG");
    assert_eq!(node.send(1, "SET k v"), "+OK");
    assert!(node.send(1, "GET k").starts_with("-NOPERM"));
}
