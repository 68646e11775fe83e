//! A replica prepares the long writes of its primary in steps, and loses nothing that waits behind them.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_test_disk::Disk;

use crate::engine::tests::node::{Node, config, later};
use crate::face::ConnId;
use crate::features::replication::tests::replica::{payloads, snapshot, synchronised};
use crate::resp::write_command;

const STORE: &str = "SUNIONSTORE d s t";

/// A replica with two large sets that has received these commands, and takes no turn by itself.
fn replica_with(lines: &[&str]) -> (Node, ConnId, usize) {
    let fill = "EVAL \"for i = 1, 200 do redis.call('sadd', 's', 'm' .. i) redis.call('sadd', 't', 'm' .. 2 * i) end\" 0";
    let mut node = Node::start(config("long-command-step 10"), Disk::default());
    let link = synchronised(&mut node, 0, &payloads(&snapshot(&[fill]))[0]);
    let mut stream = Vec::new();
    for line in lines {
        let words: Vec<&[u8]> = line.split(' ').map(str::as_bytes).collect();
        write_command(&mut stream, &words);
    }
    node.hold = true;
    node.receive(link, &stream);
    (node, link, stream.len())
}

fn state(node: &mut Node) -> String {
    format!("{} {}", node.run("SCARD d"), node.run("GET n"))
}

#[test]
fn clients_are_served_while_a_write_of_the_primary_is_prepared() {
    let transaction = ["MULTI", "SELECT 0", STORE, "INCR n", "EXEC"];
    for lines in [&[STORE, "INCR n"][..], &transaction] {
        let (mut node, _, bytes) = replica_with(lines);
        assert_eq!(state(&mut node), ":0 $-1");
        assert_eq!(node.info("slave_repl_offset"), "0");
        node.hold = false;
        node.settle();
        assert_eq!(state(&mut node), ":300 $1 1");
        assert_eq!(node.info("slave_repl_offset"), format!("{bytes}"));
        node.engine.invariants();
    }
}

#[test]
fn what_has_arrived_is_applied_when_the_link_breaks() {
    let (mut node, link, _) = replica_with(&[STORE, STORE, "INCR n"]);
    node.lose(link);
    assert_eq!(state(&mut node), ":300 $1 1");
    node.engine.invariants();
}

#[test]
fn a_promotion_waits_for_what_has_arrived() {
    let (mut node, ..) = replica_with(&[STORE, STORE, "INCR n"]);
    assert_eq!(node.run("REPLICAOF NO ONE"), "");
    node.hold = false;
    node.settle();
    assert_eq!(node.heard(0), "+OK");
    assert_eq!(state(&mut node), ":300 $1 1");
}

#[test]
fn a_replica_that_is_far_behind_takes_no_more_steps() {
    let turns_after = |ms| {
        let (mut node, ..) = replica_with(&[STORE; 4]);
        node.now = later(node.now, ms);
        let mut turns = 0;
        while node.engine.has_long_command() {
            node.turn();
            node.settle();
            turns += 1;
        }
        turns
    };
    assert!(turns_after(5000) * 3 < turns_after(4000));
}

#[test]
fn a_replica_prepares_pops_and_sorts_with_other_keys() {
    let lines = [
        "SET wm7 seven",
        "SORT s ALPHA BY w* DESC GET w* STORE l",
        "ZUNIONSTORE z 1 s",
        "ZPOPMIN z 150",
        "INCR n",
    ];
    let (mut node, ..) = replica_with(&lines);
    assert_eq!(node.run("LLEN l"), ":0");
    let mut sizes = Vec::new();
    while node.engine.has_long_command() {
        sizes.push(node.run("ZCARD z"));
        assert!(sizes.len() < 100_000);
    }
    sizes.push(node.run("ZCARD z"));
    sizes.dedup();
    assert_eq!(sizes, [":0", ":200", ":50"]);
    assert_eq!(node.run("LINDEX l 0"), "$5 seven");
    assert_eq!(node.run("GET n"), "$1 1");
    node.engine.invariants();
}
