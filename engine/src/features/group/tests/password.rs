//! Who is sent the password of a group.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_test_disk::Disk;

use crate::engine::tests::node::{Node, client, config};
use crate::face::ConnId;

/// What release 0.1.0 answers to `GROUP PROVE`.
const UNKNOWN: &[u8] = b"-ERR unknown subcommand 'PROVE'. Try GROUP HELP.\r\n";

/// A member that calls one address. All its connections lead to 127.0.0.1:7000, and it is reached at 127.0.0.1:6379.
fn member(address: &str, lines: &str) -> Node {
    let lines = format!("group {address}\nrequirepass secret\n{lines}");
    Node::start(config(&lines), Disk::default())
}

/// The next connection of a member, and what it sends first.
fn call(node: &mut Node) -> (ConnId, Vec<u8>) {
    let conn = node.connected();
    let request = node.sent(conn);
    assert!(!String::from_utf8_lossy(&request).contains("secret"));
    (conn, request)
}

fn answer(node: &mut Node, request: &[u8]) -> Vec<u8> {
    node.receive(client(0), request);
    node.sent(client(0))
}

/// Whether the member sends its password after this answer. If not, it must close the connection.
fn logs_in(node: &mut Node, conn: ConnId, answer: &[u8]) -> bool {
    let (first, rest) = answer.split_at(3);
    node.receive(conn, first);
    assert!(node.sent(conn).is_empty());
    node.receive(conn, rest);
    let logs_in = String::from_utf8_lossy(&node.sent(conn)).contains("secret");
    assert_ne!(logs_in, node.closed.contains(&conn));
    logs_in
}

#[test]
fn only_a_server_that_knows_the_password_at_its_own_address_is_sent_it() {
    for (address, lines, is_member) in [
        ("127.0.0.1:6379", "", true),
        ("db1:1", "replica-announce-port 7000", true),
        ("db1:6379", "replica-announce-ip DB1", true),
        (
            "127.0.0.1:6379",
            "requirepass old\nuser next on >secret +@all",
            true,
        ),
        (
            "127.0.0.1:6379",
            "requirepass old\nuser app on >secret +@read",
            false,
        ),
        ("127.0.0.1:6379", "requirepass other", false),
        // Whoever holds the address passes the request on to a member.
        ("127.0.0.1:6380", "", false),
    ] {
        let (mut caller, mut called) = (member(address, ""), member(address, lines));
        let (conn, request) = call(&mut caller);
        let answer = answer(&mut called, &request);
        assert_eq!(answer.starts_with(b"-WRONGPASS"), !is_member, "{lines}");
        assert_eq!(logs_in(&mut caller, conn, &answer), is_member, "{lines}");
        assert_eq!(caller.logged("has not proven"), usize::from(!is_member));
        assert!(called.run("GET k").starts_with("-NOAUTH"));
    }
}

/// In each step the caller is ahead of the member that it calls, and then behind it.
#[test]
fn a_password_can_be_set_and_changed_member_by_member() {
    let setting = [
        "ACL SETUSER peer on >secret +@all ~* &*",
        "CONFIG SET masteruser peer masterauth secret",
        "CONFIG SET requirepass secret",
    ];
    let changing = [
        "ACL SETUSER default >secret",
        "CONFIG SET masterauth secret",
        "CONFIG SET requirepass secret",
    ];
    for (first, steps) in [("\"\"", setting), ("old", changing)] {
        let after = |done: usize| {
            let mut node = member("127.0.0.1:6379", &format!("requirepass {first}"));
            node.run("AUTH old");
            node.run("CLIENT FORWARD OFF");
            (steps[..done].iter()).for_each(|step| assert_eq!(node.run(step), "+OK"));
            node
        };
        for (own, other) in [(1, 0), (0, 1), (2, 1), (1, 2), (3, 2), (2, 3)] {
            let (mut caller, mut called) = (after(own), after(other));
            // This connection was requested before the steps.
            let early = caller.connected();
            caller.lose(early);
            let (conn, request) = call(&mut caller);
            if String::from_utf8_lossy(&request).contains("PROVE") {
                caller.receive(conn, &answer(&mut called, &request));
                let login = caller.sent(conn);
                assert_eq!(
                    answer(&mut called, &login),
                    b"+OK\r\n",
                    "{first} {own} {other}"
                );
            } else {
                assert!(first != "old" && own < 2);
            }
        }
    }
}

#[test]
fn a_stranger_is_not_sent_the_password() {
    let mut node = member("127.0.0.1:6379", "");
    let (conn, request) = call(&mut node);
    let earlier = answer(&mut member("127.0.0.1:6379", ""), &request);
    node.lose(conn);
    let endless = [&b"$9999\r\n"[..], &[0; 2000]].concat();
    for answer in [&earlier[..], b"+OK\r\n", UNKNOWN, &endless] {
        let (conn, _) = call(&mut node);
        assert!(!logs_in(&mut node, conn, answer));
    }
    // The member's own proof, which ends its request.
    let (conn, request) = call(&mut node);
    let reflected = &request[request.len() - earlier.len()..];
    assert!(reflected.starts_with(b"$32\r\n"));
    assert!(!logs_in(&mut node, conn, reflected));
}

#[test]
fn no_proof_is_needed_while_a_member_runs_a_release_without_proofs() {
    let mut node = member("127.0.0.1:6379", "");
    assert_eq!(node.run("AUTH secret"), "+OK");
    for (serial, flags, silent_ms, is_forgiven) in [
        (1, "", 0, true),
        (2, "", 700, false),
        (3, "proving,", 0, false),
    ] {
        let (conn, _) = call(&mut node);
        let name = "000000000000000b";
        let status = format!(
            "process={name};serial={serial};sent=1;lease=0;name={name};term=1.{name};offset=0;is={flags}"
        );
        assert!(
            node.run(&format!("GROUP HELLO {status}"))
                .contains("proving")
        );
        node.advance(silent_ms);
        assert_eq!(logs_in(&mut node, conn, UNKNOWN), is_forgiven, "{serial}");
        if is_forgiven {
            node.lose(conn);
        }
    }
}

/// Therefore a group behind NAT that has formed before an upgrade needs no further directive.
#[test]
fn a_member_answers_for_the_address_at_which_its_group_has_it() {
    let mut node = member("db1:1", "replica-announce-port 7000");
    let conn = node.connected();
    for _ in 0..100 {
        let request = node.sent(conn);
        let answer = answer(&mut node, &request);
        node.receive(conn, &answer);
        node.advance(50);
    }
    assert_eq!(node.info("group_state"), "leader");
    assert_eq!(node.run("CONFIG SET replica-announce-port 0"), "+OK");
    let mut caller = member("db1:1", "");
    let (conn, request) = call(&mut caller);
    assert!(logs_in(&mut caller, conn, &answer(&mut node, &request)));
}
