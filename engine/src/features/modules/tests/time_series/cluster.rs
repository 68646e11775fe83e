//! Queries in a cluster of two nodes. The test carries the requests for parts to servers that have the shards' data.

use alloc::format;
use alloc::string::String;

use super::{plain, talk};
use crate::cluster::SLOTS;
use crate::engine::tests::node::{Node, client};
use crate::face::{Address, ConnId, Input, Listener};
use crate::features::slot_moves::tests::migration::{claim, node};

/// To each of these servers, the other node has this name.
const OTHER: &str = "1111111111111111111111111111111111111111";

/// The shard with slot 0, which is that of `06S`, and the one with all others.
const SMALL: usize = 1;
const LARGE: usize = 0;

/// The node that a client asks, its connections to both shards, and these.
struct Setup {
    asked: Node,
    calls: [ConnId; 2],
    shards: [Node; 2],
}

impl Setup {
    fn new(query: &str, settings: &str) -> Setup {
        let mut asked = node(false, "cluster-forward-timeout 1000");
        assert_eq!(asked.run(query), "");
        let calls = [(); 2].map(|()| asked.called_with("FORWARD"));
        (calls.iter()).for_each(|call| asked.receive(*call, b"+OK\r\n"));
        let mut shards = [true, false].map(|has_all_slots| node(has_all_slots, settings));
        let lines = format!("CLUSTER SETSLOT 0 NODE {OTHER}\nTS.ADD x 10 6 LABELS a b");
        talk(&mut shards[LARGE], &lines);
        let lines = "TS.ADD {06S}1 10 1 LABELS a b\nTS.ADD {06S}2 10 2 LABELS a b";
        talk(&mut shards[SMALL], lines);
        Setup {
            asked,
            calls,
            shards,
        }
    }

    /// Has a shard answer; false if it was not asked.
    fn answer(&mut self, shard: usize) -> bool {
        let (call, shard) = (self.calls[shard], &mut self.shards[shard]);
        let request = self.asked.sent(call);
        shard.receive(client(0), &request);
        self.asked.receive(call, &shard.sent(client(0)));
        !request.is_empty()
    }

    /// Both answer until the client has its reply.
    fn reply(&mut self) -> String {
        for _ in 0..200 {
            let reply = self.asked.heard(0);
            if !reply.is_empty() {
                return plain(&reply);
            }
            if !self.answer(SMALL) && !self.answer(LARGE) {
                self.asked.advance(50);
            }
        }
        panic!("no reply");
    }

    fn open_slot(&mut self) {
        let line = |state| format!("CLUSTER SETSLOT 0 {state} {OTHER} => OK");
        talk(&mut self.shards[LARGE], &line("IMPORTING"));
        talk(&mut self.shards[SMALL], &line("MIGRATING"));
    }

    /// What MIGRATE does first.
    fn copy(&mut self, n: u32) {
        let lines = format!("ASKING\nTS.ADD {{06S}}{n} 10 {n} LABELS a b => 10");
        talk(&mut self.shards[LARGE], &lines);
    }

    fn migrate(&mut self, n: u32) {
        self.copy(n);
        talk(&mut self.shards[SMALL], &format!("DEL {{06S}}{n} => 1"));
    }
}

const ALL_KEYS: &str = "x {06S}1 {06S}2";

#[test]
fn parts_are_merged_in_order() {
    for (query, expected) in [
        ("TS.QUERYINDEX a=b", ALL_KEYS),
        ("TS.MGET FILTER a=b", "x 10 6 {06S}1 10 1 {06S}2 10 2"),
        (
            "TS.MREVRANGE - + FILTER a=b GROUPBY a REDUCE avg",
            "a=b 10 3",
        ),
        (
            "TS.MRANGE - + FILTER_BY_VALUE 2 6 FILTER a=b EXCLUDEEMPTY",
            "x 10 6 {06S}2 10 2",
        ),
        ("TS.QUERYLABELS LABELS", "a"),
        ("TS.QUERYLABELS VALUES a FILTER a=b", "b"),
        ("TS.MGET FILTER a", "-ERR TSDB: failed parsing labels"),
    ] {
        let mut setup = Setup::new(query, "");
        setup.answer(SMALL);
        assert_eq!(setup.asked.heard(0), "");
        setup.answer(LARGE);
        assert_eq!(plain(&setup.asked.heard(0)), expected);
        talk(&mut setup.asked, "PING => PONG");
    }
}

#[test]
fn a_key_counts_once_whenever_migrate_moves_it() {
    let moves: [fn(&mut Setup, u32); 2] = [Setup::migrate, Setup::copy];
    for (settings, send) in ["", "long-command-step 1"].into_iter().zip(moves) {
        for (first, second) in [(SMALL, LARGE), (LARGE, SMALL)] {
            for answers_before in 0..4 {
                let mut setup = Setup::new("TS.QUERYINDEX a=b", settings);
                setup.open_slot();
                send(&mut setup, 1);
                for shard in &[first, second, LARGE][..answers_before] {
                    assert!(setup.answer(*shard));
                }
                send(&mut setup, 2);
                assert_eq!(setup.reply(), ALL_KEYS, "{first} {answers_before}");
            }
        }
    }
}

#[test]
fn a_slot_that_changes_hands_between_two_answers_counts_once() {
    let mut setup = Setup::new("TS.QUERYINDEX a=b", "");
    setup.answer(SMALL);
    setup.open_slot();
    (1..=2).for_each(|n| setup.migrate(n));
    let me = plain(&setup.shards[LARGE].run("CLUSTER MYID"));
    let line = format!("CLUSTER SETSLOT 0 NODE {me} => OK");
    talk(&mut setup.shards[LARGE], &line);
    assert_eq!(setup.reply(), ALL_KEYS);
}

#[test]
fn the_target_is_asked_again_if_the_source_has_a_new_epoch() {
    let mut setup = Setup::new("TS.QUERYINDEX a=b", "");
    setup.open_slot();
    // The key is in neither part: it has gone there, has come back with the slot, and has gone again.
    talk(&mut setup.shards[SMALL], "DEL {06S}2");
    assert!(setup.answer(SMALL) && setup.answer(LARGE) && setup.answer(LARGE));
    let (small, conn) = (&mut setup.shards[SMALL], client(5));
    let ip = |port| Address::Ip(([127, 0, 0, 1], port).into());
    let accepted = Input::Accepted {
        conn,
        listener: Listener::Bus,
        peer: ip(50_005),
        local: ip(16379),
    };
    small.engine.handle(small.now, accepted);
    small.receive(conn, &claim(&(1..SLOTS).collect(), 5));
    talk(small, "CLUSTER BUMPEPOCH => BUMPED 6");
    setup.copy(2);
    assert_eq!(setup.reply(), ALL_KEYS);
}

#[test]
fn a_slot_that_is_open_on_one_side_gives_an_error() {
    let mut setup = Setup::new("TS.QUERYINDEX a=b", "");
    setup.open_slot();
    setup.migrate(1);
    talk(&mut setup.shards[LARGE], "CLUSTER SETSLOT 0 STABLE");
    assert!(setup.reply().starts_with("-CLUSTERDOWN"));
}

#[test]
fn a_silent_shard_gives_an_error() {
    let mut setup = Setup::new("TS.QUERYINDEX a=b", "");
    setup.answer(SMALL);
    setup.asked.advance(1500);
    assert!(setup.asked.heard(0).starts_with("-CLUSTERDOWN"));
}

#[test]
fn only_missing_slots_are_asked_for_again() {
    let mut setup = Setup::new("TS.QUERYINDEX a=b", "");
    let large = core::mem::replace(&mut setup.shards[LARGE], node(false, ""));
    assert!(setup.answer(SMALL) && setup.answer(LARGE));
    setup.asked.advance(50);
    setup.shards[LARGE] = large;
    assert!(!setup.answer(SMALL));
    assert_eq!(setup.reply(), ALL_KEYS);
}

#[test]
fn only_a_node_with_all_slots_runs_a_query_in_a_transaction() {
    for (has_all_slots, reply) in [
        (true, "{06S}"),
        (false, "-Can not run multi sharded command…"),
    ] {
        let lines =
            format!("TS.CREATE {{06S}} LABELS a b\nMULTI\nTS.QUERYINDEX a=b\nEXEC => {reply}");
        talk(&mut node(has_all_slots, ""), &lines);
    }
    let lines =
        format!("CLUSTER SETSLOT 0 MIGRATING {OTHER}\nMULTI\nTS.QUERYINDEX a=b\nEXEC => -Can not…");
    talk(&mut node(true, ""), &lines);
}

#[test]
fn the_policy_creates_no_key_in_another_slot() {
    talk(
        &mut node(true, "ts-compaction-policy max:1s:0"),
        "TS.ADD plain 1 1\nTS.ADD {tagged} 1 1\nKEYS *_* => {tagged}_MAX_1000",
    );
}
