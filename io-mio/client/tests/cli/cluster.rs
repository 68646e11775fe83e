//! `-c`: following redirections.

use crate::mock::{send, serve};
use crate::program::cli;
use reprise_tests::Server;
use reprise_tests::subject;
use reprise_tests::wait::{SOON, until};

/// Two nodes; the first has the slot of `b` (3300), the second that of `a` (15495).
fn two_nodes() -> [Server; 2] {
    let nodes = ["0 8191", "8192 16383"].map(|slots| {
        let node = subject().set("cluster-enabled", "yes").start();
        node.ok(&format!("CLUSTER ADDSLOTSRANGE {slots}"));
        node
    });
    nodes[0].ok(&format!("CLUSTER MEET 127.0.0.1 {}", nodes[1].port()));
    let is_up = |node: &Server| node.ok("CLUSTER INFO").text().contains("cluster_state:ok");
    until(SOON, "the cluster is up", || nodes.iter().all(is_up));
    nodes
}

#[test]
fn moved_and_ask_are_followed() {
    let [first, second] = two_nodes();
    let call = |args| cli(first.port(), args);
    assert!(call("set a 1").compare().out.starts_with("MOVED 15495"));
    assert_eq!(call("-c -e set a 1").compare().out, "OK\n");
    let redirected = format!(
        "-> Redirected to slot [15495] located at 127.0.0.1:{}\n1\n1\n",
        second.port()
    );
    assert!(
        call("-c")
            .input("get a\nget a\nget b\n")
            .compare()
            .out
            .starts_with(&redirected)
    );

    // A transaction moves as long as it is empty, and is never run in part.
    assert!(
        call("-c")
            .input("multi\nincr a\nincr a\nexec\n")
            .ok()
            .ends_with("QUEUED\n2\n3\n")
    );
    assert!(
        call("-c")
            .input("multi\nincr b\nincr a\nexec\n")
            .ok()
            .contains("EXECABORT")
    );
    assert_eq!(second.ok("GET a").text(), "3");

    let id = |node: &Server| node.ok("CLUSTER MYID").text();
    second.ok(&format!("CLUSTER SETSLOT 3300 IMPORTING {}", id(&first)));
    first.ok(&format!("CLUSTER SETSLOT 3300 MIGRATING {}", id(&second)));
    assert_eq!(call("-c set b 1").compare().out, "OK\n");
    assert_eq!(second.ok("CLUSTER COUNTKEYSINSLOT 3300").int(), Some(1));
}

#[test]
fn endless_redirections_are_given_up() {
    let port = serve(|port, _| send(format!("-MOVED 1 :{port}\r\n")));
    assert!(
        cli(port, "-c get a")
            .fails()
            .contains("Too many cluster redirections")
    );
}

#[test]
fn a_malformed_redirection_is_an_ordinary_error() {
    let port = serve(|_, _| send("-MOVED somewhere\r\n"));
    assert_eq!(cli(port, "-c get a").ok(), "MOVED somewhere\n\n");
}
