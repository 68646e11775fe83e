//! Commands that go to another node together, and replies that leave together.

use alloc::format;
use alloc::string::String;

use super::GREETED;
use crate::engine::tests::node::{Node, client};
use crate::face::ConnId;
use crate::features::group::tests::trio::Trio;
use crate::features::slot_moves::tests::migration::node;
use crate::testing::shown;

/// A node with the clients 0 to 3, and an idle connection to the other node, which has given these first replies.
fn connected(greeted: &[u8]) -> (Node, ConnId) {
    let mut node = node(false, "cluster-forward yes");
    (1..4).for_each(|n| node.join(n));
    assert_eq!(node.run("GET a"), "");
    let call = node.called_with("FORWARD");
    node.receive(call, greeted);
    node.receive(call, b"$-1\r\n");
    assert_eq!(node.heard(0), "$-1");
    node.sent(call);
    (node, call)
}

/// The replies of Reprise to the greeting and to `CLUSTER AUTHOR`.
const REPRISE: &[u8] = b"+OK\r\n+OK\r\n";

/// Has the first clients send a line each, in one turn.
fn send_together(node: &mut Node, lines: &[&str]) {
    for (n, line) in (0..).zip(lines) {
        node.feed(n, format!("{line}\r\n").as_bytes(), 0);
    }
    node.settle();
}

fn count(node: &mut Node, call: ConnId, word: &str) -> usize {
    shown(&node.sent(call)).matches(word).count()
}

#[test]
fn the_reads_of_one_turn_share_a_connection_and_each_gets_its_own_reply() {
    let (mut node, call) = connected(REPRISE);
    send_together(&mut node, &["GET a", "GET a", "GET a", "GET a"]);
    assert_eq!(count(&mut node, call, "SHARED"), 4);
    node.lose(client(0));
    node.lose(client(2));
    node.receive(call, b"+OK\r\n:0\r\n+OK\r\n:1\r\n+OK\r\n");
    assert_eq!([1, 3].map(|n| node.heard(n)), [":1", ""]);
    node.receive(call, b":2\r\n+OK\r\n:3\r\n");
    assert_eq!([1, 3].map(|n| node.heard(n)), ["", ":3"]);
    assert_eq!(node.send(1, "GET a"), "");
    assert_eq!(count(&mut node, call, "SHARED"), 1, "it is idle again");
}

#[test]
fn a_connection_is_closed_if_only_replies_to_nobody_are_due() {
    let (mut node, call) = connected(REPRISE);
    send_together(&mut node, &["GET a", "GET a"]);
    node.lose(client(1));
    assert!(!node.closed.contains(&call));
    node.receive(call, b"+OK\r\n:0\r\n");
    assert_eq!(node.heard(0), ":0");
    assert!(node.closed.contains(&call));
}

#[test]
fn the_writes_on_a_lost_connection_are_not_repeated() {
    let (mut node, call) = connected(REPRISE);
    send_together(&mut node, &["INCR a", "INCR a", "INCR a"]);
    node.receive(call, b"+OK\r\n:1\r\n");
    node.lose(call);
    let [first, second, third] = [0, 1, 2].map(|n| node.heard(n));
    assert_eq!(first, ":1");
    assert!(second.starts_with("-IOERR") && third.starts_with("-IOERR"));
}

#[test]
fn no_command_follows_one_that_may_hold_it_up() {
    let long = format!("SET a {}", "x".repeat(20_000));
    for (greeted, lines) in [
        (GREETED, ["GET a", "GET a"]),
        (REPRISE, ["BLPOP a 0", "LPUSH a a"]),
        (REPRISE, ["SET a 1", "GET a"]),
        (REPRISE, ["LREM a 0 a", "INCR a"]),
        (REPRISE, ["EVAL_RO return 1 a", "GET a"]),
        (REPRISE, [&long, "INCR a"]),
    ] {
        let (mut node, call) = connected(greeted);
        send_together(&mut node, &lines);
        let sent = shown(&node.sent(call));
        let [first, second] = lines.map(|line| line.split(' ').next().unwrap_or_default());
        let commands = sent
            .split(' ')
            .filter(|word| [first, second].contains(word));
        assert_eq!(commands.count(), 1, "{first}, {second}");
    }
}

/// Node 0 forwards, and has a connection to node 1, which has the key `a`.
fn cluster() -> (Trio, [u32; 2]) {
    let mut cluster = Trio::cluster(["cluster-forward yes\nlong-command-step 10"; 3]);
    let items: String = (0..1000).map(|n| format!(" {n}")).collect();
    assert_eq!(cluster.run(0, &format!("RPUSH a{items}")), ":1000");
    let clients = [(); 2].map(|()| cluster.join(0));
    (cluster, clients)
}

fn retries(cluster: &mut Trio) -> u64 {
    cluster.node(0).engine.state.forwarding.retries
}

#[test]
fn a_long_read_makes_way_and_is_sent_again() {
    let (mut cluster, [long, short]) = cluster();
    cluster.node(0).feed(long, b"LRANGE a 0 -1\r\n", 0);
    assert_eq!(cluster.send((0, short), "LLEN a"), ":1000");
    assert_eq!(cluster.node(0).heard(long), "");
    cluster.advance(20);
    assert!(cluster.node(0).heard(long).starts_with("*1000 $1 0 $1 1"));
    assert_eq!(retries(&mut cluster), 1);
    let stats = cluster.run(1, "INFO commandstats errorstats");
    assert!(stats.contains("cmdstat_lrange:calls=1,") && !stats.contains("TRYAGAIN"));
}

#[test]
fn a_write_that_must_wait_does_so_on_its_own_connection_and_is_executed_once() {
    let (mut cluster, clients) = cluster();
    assert_eq!(cluster.run(1, "CLIENT PAUSE 300 WRITE"), "+OK");
    for n in clients {
        cluster.node(0).feed(n, b"RPUSH a x\r\n", 0);
    }
    cluster.advance(200);
    assert_eq!(clients.map(|n| cluster.node(0).heard(n)), ["", ""]);
    assert_eq!(retries(&mut cluster), 2);
    cluster.advance(300);
    let mut replies = clients.map(|n| cluster.node(0).heard(n));
    replies.sort();
    assert_eq!(replies, [":1001", ":1002"]);
}

#[test]
fn the_replies_of_a_pipeline_leave_together_unless_one_is_late() {
    let (mut node, call) = connected(REPRISE);
    let pipeline = b"GET a\r\nPING\r\nGET a\r\n";
    node.receive(client(0), pipeline);
    node.receive(call, b"+OK\r\n:1\r\n");
    assert_eq!(node.heard(0), "");
    node.receive(call, b"+OK\r\n:2\r\n");
    assert_eq!(node.heard(0), ":1 +PONG :2");

    node.receive(client(0), pipeline);
    node.receive(call, b"+OK\r\n:1\r\n");
    node.advance(10);
    assert_eq!(node.heard(0), ":1 +PONG");
    node.receive(call, b"+OK\r\n:2\r\n");
    assert_eq!(node.heard(0), ":2");

    for rest in ["GET", "BLPOP 06S 0\r\n"] {
        let (mut node, call) = connected(REPRISE);
        node.receive(client(0), format!("GET a\r\n{rest}").as_bytes());
        node.receive(call, b"+OK\r\n:1\r\n");
        assert_eq!(node.heard(0), ":1", "{rest}");
    }
}

/// The runtime asks that before it reports the end of a client's requests.
#[test]
fn a_client_that_has_closed_its_side_gets_its_forwarded_replies() {
    let (mut node, _) = connected(REPRISE);
    send_together(&mut node, &["GET a", "BLPOP a 0"]);
    assert_eq!(
        [0, 1].map(|n| node.engine.works_for(client(n))),
        [true, false]
    );
}

#[test]
fn a_client_is_not_read_far_ahead_of_its_forwarded_command() {
    let (mut node, _) = connected(REPRISE);
    node.receive(client(0), &b"GET a\r\n".repeat(1000));
    assert_eq!(node.engine.room(client(0), 100), 100);
    node.receive(client(0), &b"GET a\r\n".repeat(200_000));
    assert_eq!(node.engine.room(client(0), 100), 0);
}
