//! `fix`. The broken slots are all of the first primary.

use crate::harness::{Cluster, size, slots};
use reprise_tests::server::Launch;
use reprise_tests::{oracle, peers, subject};

/// Who is migrating to whom, who is importing, which other nodes have a key, and the owner after the repair.
type OpenSlot = (Option<usize>, &'static [usize], &'static [usize], usize);

const OPEN_SLOTS: [OpenSlot; 10] = [
    (Some(1), &[1], &[], 1),
    (Some(1), &[1], &[1], 1),
    (Some(1), &[], &[1], 1),
    (Some(1), &[1, 2], &[], 1),
    (Some(1), &[1, 2], &[1, 2], 1),
    (Some(1), &[], &[], 0),
    (Some(1), &[2], &[], 0),
    (Some(1), &[2], &[2], 0),
    (None, &[1], &[], 0),
    (None, &[1], &[1, 2], 0),
];

fn cluster_of(launch: impl Fn() -> Option<Launch>) -> Option<Cluster> {
    Some(Cluster::start([launch()?, launch()?, launch()?]).create(0))
}

fn every_open_slot_is_closed(cluster: &mut Cluster) {
    let tags = cluster.free_tags(OPEN_SLOTS.len());
    for ((tag, slot), (target, importers, holders, _)) in tags.iter().zip(OPEN_SLOTS) {
        cluster.put(0, &format!("{tag}home"), "home");
        for &node in holders {
            cluster.put_stray(node, 0, &format!("{tag}{node}"), "away");
        }
        for &node in importers {
            cluster.on(node, &format!("CLUSTER SETSLOT {slot} IMPORTING #0"));
        }
        if let Some(target) = target {
            cluster.on(0, &format!("CLUSTER SETSLOT {slot} MIGRATING #{target}"));
        }
    }
    cluster.run("check @0").fails();
    cluster.run("fix @2").succeeds();
    cluster.assert_sound();
    for ((tag, _), (.., owner)) in tags.iter().zip(OPEN_SLOTS) {
        cluster.on(owner, &format!("GET {tag}home"));
    }
}

fn every_uncovered_slot_gets_an_owner(cluster: &mut Cluster, fix: &str) {
    let tags = cluster.free_tags(30);
    let [_empty, single, scattered, open, half_moved, ..] = &tags[..] else {
        unreachable!()
    };
    cluster.put(0, &single.0, "single");
    cluster.put(0, &scattered.0, "first");
    cluster.put_stray(2, 0, &format!("{}a", scattered.0), "second");
    cluster.put_stray(2, 0, &format!("{}b", scattered.0), "third");
    cluster.put(0, &open.0, "left");
    cluster.put_stray(1, 0, &format!("{}a", open.0), "moved");
    cluster.put(0, &half_moved.0, "waits");
    cluster.on(0, &format!("CLUSTER SETSLOT {} MIGRATING #1", half_moved.1));
    cluster.on(1, &format!("CLUSTER SETSLOT {} IMPORTING #0", half_moved.1));
    cluster.on(1, &format!("CLUSTER SETSLOT {} IMPORTING #0", open.1));
    for (_, slot) in &tags[..4] {
        cluster.on(0, &format!("CLUSTER DELSLOTS {slot}"));
    }
    let report = cluster.answer(fix, "yes\nyes\nyes\n").succeeds();
    let report = report.says("no keys across").says("in just one node");
    report.says("keys in multiple nodes");
    cluster.assert_sound();
    cluster.on(2, &format!("GET {}", scattered.0));
}

#[test]
fn open_slots_of_reprise() {
    every_open_slot_is_closed(&mut Cluster::small());
}

#[test]
fn open_slots_of_redis() {
    cluster_of(oracle).as_mut().map(every_open_slot_is_closed);
}

#[test]
fn open_slots_of_valkey_and_its_replicas() {
    let launches: Option<Vec<Launch>> = (0..6).map(|_| peers::valkey()).collect();
    if let Some(launches) = launches {
        every_open_slot_is_closed(&mut Cluster::start(launches).create(1));
    }
}

#[test]
fn uncovered_slots_of_reprise() {
    every_uncovered_slot_gets_an_owner(&mut Cluster::small(), "fix @0");
}

#[test]
fn uncovered_slots_of_redis() {
    let launch = || Some(oracle()?.set("cluster-node-timeout", "3000"));
    if let Some(mut cluster) = cluster_of(launch) {
        every_uncovered_slot_gets_an_owner(&mut cluster, "fix @0");
    }
}

#[test]
fn uncovered_slots_of_valkey() {
    let launch = || Some(peers::valkey()?.set("cluster-node-timeout", "3000"));
    if let Some(mut cluster) = cluster_of(launch) {
        // The node that imports an uncovered slot takes it by itself, which hides the keys that have not moved.
        let fix = "fix @0 --cluster-search-multiple-owners";
        every_uncovered_slot_gets_an_owner(&mut cluster, fix);
    }
}

#[test]
fn only_equal_copies_are_merged_without_replace() {
    let mut cluster = Cluster::small();
    let (tag, slot) = cluster.free_tags(1).remove(0);
    cluster.on(1, &format!("CLUSTER SETSLOT {slot} IMPORTING #0"));
    for (node, members, value) in [(0, "a b c", "kept"), (1, "c b a", "other")] {
        cluster.asking(node, &format!("SADD {tag}set {members}"));
        cluster.asking(node, &format!("SET {tag}text {value}"));
    }
    let refused = cluster.run("fix @0").fails().says("Found 1 key(s)");
    refused.says(&format!("    - {tag}text\n"));
    cluster.run("check @0").fails();
    assert_eq!(cluster.asking(1, &format!("GET {tag}text")).text(), "other");

    cluster.put(1, &format!("{tag}text"), "kept");
    cluster.run("fix @0").succeeds();
    assert_eq!(cluster.on(0, &format!("SCARD {tag}set")).int(), Some(3));
    cluster.on(0, &format!("DEL {tag}set"));
    cluster.assert_sound();
}

#[test]
fn hidden_keys_are_found_on_request_and_go_to_the_owner() {
    let mut cluster = Cluster::small();
    let (tag, slot) = cluster.free_tags(1).remove(0);
    cluster.put_stray(2, 0, &tag, "hidden");
    cluster.run("check @0").succeeds();
    let found = cluster.run("check @0 --cluster-search-multiple-owners");
    found.fails().says(&format!("Slot {slot} has 2 owners:"));
    let fixed = cluster.run("fix @0 --cluster-search-multiple-owners");
    fixed.succeeds().says("No multiple owners found.");
    assert_eq!(slots(&cluster.nodes[0]), "0-5460");
    cluster.assert_sound();
}

#[test]
fn two_claims_become_one_with_the_keys_of_both() {
    // Nodes that may not talk cannot settle it themselves, which would delete keys.
    let launch = |_| subject().set("cluster-node-timeout", "60000");
    let mut cluster = Cluster::start((0..3).map(launch)).create(0);
    let (tag, slot) = cluster.free_tags(1).remove(0);
    cluster.put(0, &format!("{tag}a"), "first");
    cluster.put(0, &format!("{tag}b"), "second");
    cluster.put_stray(2, 0, &format!("{tag}c"), "third");
    let allow = |peers: &str| {
        for node in &cluster.nodes {
            let set = ["CONFIG", "SET", "cluster-allowed-peers", peers];
            assert!(node.conn().cmd(&set).is_ok());
        }
    };
    allow("127.0.0.2");
    cluster.on(2, &format!("CLUSTER DELSLOTS {slot}"));
    cluster.on(2, &format!("CLUSTER ADDSLOTS {slot}"));
    cluster.run("check @0").fails().says("don't agree");
    let fixed = cluster.run("fix @0 --cluster-search-multiple-owners");
    fixed.succeeds();
    allow("127.0.0.1");
    assert_eq!(slots(&cluster.nodes[0]), "0-5460");
    cluster.assert_sound();
}

#[test]
fn nothing_is_repaired_while_nodes_move_slots() {
    let cluster = Cluster::small();
    cluster.on(2, "CLUSTER SETSLOT 5000 IMPORTING #0");
    // The migration cannot end while its target takes no writes.
    cluster.on(1, "CLIENT PAUSE 60000 WRITE");
    cluster.on(0, "CLUSTER MIGRATESLOTS SLOTSRANGE 0 999 NODE #1");
    cluster.run("fix @0").fails().says("is moving slots");
    assert!(slots(&cluster.nodes[2]).contains("[5000-<-"));
}

#[test]
fn a_primary_keeps_what_it_imports_while_it_loses_its_last_slot() {
    let mut cluster = Cluster::small();
    let line = "reshard @0 --cluster-from #0 --cluster-to #1 --cluster-slots 5460 --cluster-yes";
    cluster.run(line).succeeds();
    cluster.on(1, "CLUSTER SETSLOT 5460 IMPORTING #0");
    cluster.on(0, "CLUSTER SETSLOT 5460 MIGRATING #1");
    cluster.on(0, "CLUSTER SETSLOT 12182 IMPORTING #2");
    cluster.put(0, "foo", "unique");
    cluster.run("fix @0").succeeds();
    cluster.assert_sound();
}

#[test]
fn the_slots_of_a_primary_that_is_down_are_taken_only_on_demand() {
    let mut cluster = Cluster::small();
    let left = size(&cluster.nodes[0]) + size(&cluster.nodes[1]);
    cluster.nodes[2].kill();
    let refused = cluster.answer("fix @0", "yes\n").fails();
    refused.says("1 unreachable masters is dangerous");
    let forced = "fix @0 --cluster-fix-with-unreachable-primaries --cluster-yes";
    cluster.run(forced).fails().says("[10923-16383]");
    assert_eq!(slots(&cluster.nodes[0]), "0-5460");

    cluster.answer(forced, "yes\n").succeeds();
    let mut conn = cluster.nodes[0].conn();
    (cluster.expected).retain(|key, _| conn.cmd(&["CLUSTER", "KEYSLOT", key]).int() < Some(10_923));
    assert_eq!(cluster.expected.len(), left);
    cluster.assert_sound();
}
