//! Queries in a cluster of two nodes. The test carries the requests for parts to servers that have the shards' data.

use alloc::string::String;
use alloc::vec::Vec;

use super::super::migration::node;
use super::super::node::{Node, client};
use super::{plain, talk};
use crate::face::ConnId;

/// The node that a client asks, which has slot 0, and its connections to both shards.
fn asked(query: &str) -> (Node, [ConnId; 2]) {
    let mut node = node(false, "cluster-forward-timeout 1000");
    assert_eq!(node.run(query), "");
    let calls = [(); 2].map(|()| node.called_with("FORWARD"));
    calls
        .iter()
        .for_each(|call| node.receive(*call, b"+OK\r\n"));
    (node, calls)
}

/// What a shard with all slots, or with slot 0, replies if it has these series.
fn part(has_all_slots: bool, series: &str, request: &[u8]) -> Vec<u8> {
    let mut shard = node(has_all_slots, "");
    talk(&mut shard, series);
    shard.receive(client(0), request);
    shard.sent(client(0))
}

fn answer(node: &mut Node, call: ConnId, has_all_slots: bool, series: &str) {
    let request = node.sent(call);
    node.receive(call, &part(has_all_slots, series, &request));
}

/// (The slot of `06S` is 0.)
const HERE: &str = "TS.ADD {06S}1 10 1 LABELS a b\nTS.ADD {06S}2 10 2 LABELS a b";
const THERE: &str = "TS.ADD x 10 6 LABELS a b\nTS.ADD {06S}2 10 2 LABELS a b";

#[test]
fn parts_are_merged_in_order_and_each_series_counts_once() {
    for (query, expected) in [
        ("TS.QUERYINDEX a=b", "x {06S}1 {06S}2"),
        ("TS.MGET FILTER a=b", "x 10 6 {06S}1 10 1 {06S}2 10 2"),
        (
            "TS.MREVRANGE - + FILTER a=b GROUPBY a REDUCE avg",
            "a=b 10 3",
        ),
        ("TS.MGET FILTER a", "-ERR TSDB: failed parsing labels"),
    ] {
        let (mut node, calls) = asked(query);
        answer(&mut node, calls[0], false, HERE);
        assert_eq!(node.heard(0), "");
        answer(&mut node, calls[1], true, THERE);
        assert_eq!(plain(&node.heard(0)), expected);
        talk(&mut node, "PING => PONG");
    }
}

fn ends_with_clusterdown(node: &mut Node) {
    node.advance(1500);
    let reply: String = node.heard(0);
    assert!(reply.starts_with("-CLUSTERDOWN"), "{reply}");
}

#[test]
fn a_silent_shard_gives_an_error() {
    let (mut node, calls) = asked("TS.QUERYINDEX a=b");
    answer(&mut node, calls[0], false, HERE);
    ends_with_clusterdown(&mut node);
}

#[test]
fn all_are_asked_again_while_slots_are_missing() {
    for comes_back in [true, false] {
        let (mut node, calls) = asked("TS.QUERYINDEX a=b");
        calls
            .iter()
            .for_each(|call| answer(&mut node, *call, false, HERE));
        node.advance(50);
        assert_eq!(node.heard(0), "");
        if !comes_back {
            ends_with_clusterdown(&mut node);
            continue;
        }
        answer(&mut node, calls[0], false, HERE);
        answer(&mut node, calls[1], true, THERE);
        assert_eq!(plain(&node.heard(0)), "x {06S}1 {06S}2");
    }
}

#[test]
fn only_a_node_with_all_slots_runs_a_query_in_a_transaction() {
    for (has_all_slots, reply) in [
        (true, "{06S}1 {06S}2"),
        (false, "-Can not run multi sharded command…"),
    ] {
        let lines = alloc::format!("{HERE}\nMULTI\nTS.QUERYINDEX a=b\nEXEC => {reply}");
        talk(&mut node(has_all_slots, ""), &lines);
    }
}

#[test]
fn the_policy_creates_no_key_in_another_slot() {
    talk(
        &mut node(true, "ts-compaction-policy max:1s:0"),
        "TS.ADD plain 1 1\nTS.ADD {tagged} 1 1\nKEYS *_* => {tagged}_MAX_1000",
    );
}
