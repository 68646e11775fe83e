//! Slots move while a shard elects a primary that knows nothing of it. The test plays the other nodes.

use alloc::format;
use alloc::string::String;
use reprise_test_disk::{Disk, Loss};

use crate::cluster::bus::{self, Body, Packet};
use crate::cluster::node::{Flags, NodeId};
use crate::engine::tests::node::{Node, client, config};
use crate::engine::tests::pair::{ME, MIGRATION, OTHER, Pair, REPLICA, Says, claim, pong};
use crate::features::replication::tests::replica::snapshot;
use crate::features::slot_moves;

const GROUP_SHARDS: &str = "appendonly yes\ngroup-shards yes";

#[test]
fn taken_keys_outlast_the_late_claim_of_a_replica_that_was_elected_unseen() {
    let mut pair = Pair::new("");
    let begin = format!("CLUSTER TRANSFER BEGIN {MIGRATION} {OTHER} 15000-16383");
    assert_eq!(pair.node.run(&begin), "+OK");
    assert_eq!(pair.node.run("CLUSTER TRANSFER TAKE"), "+OK");
    assert_eq!(pair.node.run("SET {a}new 1"), "+OK");
    pair.answer_for(60_000, &claim(OTHER, "8000-14999", 1, OTHER));
    pair.hear(&claim(REPLICA, "8000-16383", 9, OTHER));
    assert!(pair.has_keys_in(15495));
}

/// A source that is loading, has no quorum or cannot log in does not ask for the outcome. One that says nothing has got the slot
/// back long ago.
#[test]
fn a_found_record_waits_for_the_question_of_a_source_that_cannot_ask() {
    for (says, outcome) in [
        (Says::Down, "+TAKEN"),
        (Says::AwaitsOutcome, "+TAKEN"),
        (Says::Nothing, "+DROPPED"),
    ] {
        let mut pair = Pair::new("");
        let record = format!("taken {MIGRATION} {OTHER} 15495");
        pair.load_ledger(&record);
        assert_eq!(pair.node.run(&format!("CLUSTER FORGET {REPLICA}")), "+OK");
        let answer = pong(OTHER, "8000-16383", 1, OTHER, says);
        pair.answer_for(20_000, &answer);
        let question = format!("CLUSTER TRANSFER OUTCOME {MIGRATION} 15495");
        pair.node.run(&question);
        assert_eq!(pair.node.run(&question), outcome);
    }
}

#[test]
fn a_source_announces_its_question_as_long_as_it_owns_the_slots() {
    let mut pair = Pair::new("");
    let record = format!("offered {MIGRATION} {OTHER} 3300");
    pair.load_ledger(&record);
    for (slots, epoch, awaits) in [("8000-16383", 1, true), ("3300 8000-16383", 3, false)] {
        pair.sent_pings();
        pair.answer_for(1500, &claim(OTHER, slots, epoch, OTHER));
        assert_eq!(pair.sent_pings().last().unwrap().1, awaits);
    }
}

/// The target has taken the slot, but its new epoch is not known yet.
#[test]
fn the_claim_of_a_replaced_primary_is_not_that_of_a_later_owner() {
    for is_of_our_shard in [true, false] {
        let mut pair = Pair::with_replica_of(ME, "");
        let shard = match is_of_our_shard {
            true => format!("{}", pair.node.engine.state.in_cluster().my_shard()),
            false => REPLICA.into(),
        };
        pair.hear(&claim(REPLICA, "", 5, &shard));
        assert_eq!(pair.node.run("CLUSTER BUMPEPOCH"), "+BUMPED 6");
        pair.load_ledger(&format!("offered {MIGRATION} {OTHER} 3300"));
        let call = pair.node.called_with("OUTCOME");
        pair.node.receive(call, b"+TAKEN\r\n");
        pair.node
            .receive(client(5), &claim(REPLICA, "3300", 5, &shard));
        let slots = pair.node.engine.state.in_cluster().shard_slots();
        assert_eq!(slots.contains(3300), is_of_our_shard);
    }
}

/// Otherwise those slots would pass for a part of the newer claim, and win against their real owner.
#[test]
fn a_late_packet_does_not_claim_slots_again_that_a_newer_epoch_has_given_up() {
    for (epoch, owner) in [(1, REPLICA), (7, OTHER)] {
        let mut pair = Pair::new("");
        pair.answer_for(100, &claim(OTHER, "8000-14999", 7, OTHER));
        pair.answer_for(100, &claim(OTHER, "8000-16383", epoch, OTHER));
        pair.hear(&claim(REPLICA, "15000-16383", 6, REPLICA));
        let mut nodes = pair.node.engine.state.in_cluster().nodes().by_name();
        let found = nodes.find(|node| node.slots.contains(15000)).unwrap();
        assert_eq!(format!("{}", found.id), owner);
    }
}

/// The replica may also be of the shard from which the source had the slot.
#[test]
fn keys_that_came_one_by_one_outlast_such_a_claim() {
    for (shard, after_ms) in [(OTHER, 60_000), (REPLICA, 500)] {
        let mut pair = Pair::new("");
        let importing = format!("CLUSTER SETSLOT 15495 IMPORTING {OTHER}");
        for command in [
            &importing,
            &format!("CLUSTER SETSLOT 15495 NODE {ME}"),
            "SET {a}new 1",
        ] {
            assert_eq!(pair.node.run(command), "+OK");
        }
        pair.answer_for(after_ms, &claim(OTHER, "8000-15494 15496-16383", 1, OTHER));
        // (Its first packet only names a third shard.)
        let elected = claim(REPLICA, "8000-16383", 9, shard);
        let named = claim(REPLICA, "", 1, shard);
        pair.hear(if shard == OTHER { &elected } else { &named });
        pair.node.receive(client(5), &elected);
        pair.node.advance(200);
        assert!(pair.has_keys_in(15495), "{shard}");
    }
}

#[test]
fn keys_are_deleted_whose_slot_another_primary_of_the_shard_has() {
    for (settings, is_kept) in [("", false), (GROUP_SHARDS, true)] {
        let mut pair = Pair::new(settings);
        assert_eq!(pair.node.run("SET {b}old 1"), "+OK");
        let shard = pair.node.run("CLUSTER MYSHARDID");
        let shard = &shard[shard.len() - 40..];
        pair.answer_for(500, &claim(OTHER, "8000-16383", 1, shard));
        pair.answer_for(500, &claim(OTHER, "3000-16383", 3, shard));
        assert_eq!(pair.has_keys_in(3300), is_kept);
        let lines = pair
            .node
            .logged("Deleting 1 keys in 1 slots that another primary");
        assert_eq!(lines, usize::from(!is_kept));
    }
}

/// The node has found the offer in its files, and has no quorum to ask about it.
#[test]
fn a_command_waits_for_an_offered_slot_only_while_the_node_owns_it() {
    let mut pair = Pair::new("min-replicas-to-ack 1");
    pair.load_ledger(&format!("offered {MIGRATION} {OTHER} 3300"));
    pair.answer_for(200, &claim(OTHER, "8000-16383", 1, OTHER));
    assert_eq!(pair.node.run("SSUBSCRIBE {b}"), "");
    pair.answer_for(200, &claim(OTHER, "3300 8000-16383", 9, OTHER));
    assert_eq!(pair.node.heard(0), "-MOVED 3300 127.0.0.1:1");
}

#[test]
fn a_replica_that_has_missed_a_move_names_the_keys_that_are_left_over() {
    let conf = format!(
        "{OTHER} 127.0.0.1:1@10001 master - 0 0 1 connected 8000-16383\n\
         {REPLICA} 127.0.0.1:2@10002 master - 0 0 2 connected 0-7999\n\
         {ME} 127.0.0.1:6379@16379 myself,slave {REPLICA} 0 0 2 connected\n\
         vars currentEpoch 2 lastVoteEpoch 0\n"
    );
    let mut disk = Disk::default();
    disk.put("nodes.conf", conf.as_bytes());
    disk.put("dump.rdb", &snapshot(&["SET {a} 1", "SET {b} 1"]));
    let mut node = Node::start(config("cluster-enabled yes"), disk);
    assert_eq!(node.run("CLUSTER FAILOVER TAKEOVER"), "+OK");
    assert_eq!(node.logged("in slots of other nodes: 15495-15495. "), 1);
    assert_eq!(node.run("CLUSTER FLUSHSLOT 15495"), "+OK");
    assert_eq!(node.run("DBSIZE"), ":1");
}

/// The demotion closes their connections only when loading is over.
#[test]
fn a_refusal_does_not_wait_behind_the_replies_of_a_primary_that_is_demoted_while_loading() {
    let settings = "appendonly yes\nappendfsync always\nkey-load-delay 100000";
    let mut node = Pair::new(settings).node;
    for _ in 0..50 {
        assert_eq!(node.run("SET {b} 1"), "+OK");
    }
    let shard = node.run("CLUSTER MYSHARDID");
    let settings = format!("cluster-enabled yes\n{settings}\nmin-replicas-to-ack 1");
    let mut node = node.restart_as(config(&settings), Loss::All, 0);
    node.advance(500);
    let link = node.connected();
    node.join(1);
    let replies = ["MULTI", "PUBLISH news 1", "EXEC"].map(|command| node.send(1, command));
    assert_eq!(replies, ["+OK", "+QUEUED", ""]);
    let successor = |slots, epoch| claim(OTHER, slots, epoch, &shard[shard.len() - 40..]);
    let mut pair = Pair { node, link };
    pair.answer_for(100, &successor("8000-16383", 1));
    pair.answer_for(200, &successor("0-16383", 9));
    assert_eq!(pair.node.info("loading"), "1");
    assert_eq!(pair.node.run("SET {b} 2"), "-MOVED 3300 127.0.0.1:1");
}

#[test]
fn a_primary_that_leaves_its_newest_slots_to_its_successor_ends_their_subscriptions() {
    let mut pair = Pair::with_replica_of(ME, "");
    pair.load_ledger(&format!("taken {MIGRATION} {OTHER} 3300"));
    let shard = pair.node.run("CLUSTER MYSHARDID");
    assert!(pair.node.run("SSUBSCRIBE {b}").contains("ssubscribe"));
    pair.hear(&claim(
        REPLICA,
        "0-3299 3301-7999",
        9,
        &shard[shard.len() - 40..],
    ));
    assert_eq!(pair.node.logged("Reconfiguring myself as a replica"), 1);
    assert!(pair.node.heard(0).contains("sunsubscribe"));
}

/// The leader of a group. The node that does not answer is a replica of `primary`.
fn leader_with_ledger(ledger: &str, primary: &str) -> Pair {
    // The replica joins the shard later, since founding waits for all its nodes.
    let mut pair = Pair::new(GROUP_SHARDS);
    let shard = pair.node.run("CLUSTER MYSHARDID");
    if primary == ME {
        let follows = claim(REPLICA, "0-7999", 2, &shard[shard.len() - 40..]);
        let mut packet = bus::decode(&follows).unwrap();
        (packet.header.port, packet.header.bus_port) = (2, 10002);
        packet.header.flags = Flags::REPLICA;
        packet.header.primary = NodeId::parse(ME.as_bytes());
        pair.hear(&bus::encode(&packet));
        pair.answer_for(3000, &claim(OTHER, "8000-16383", 1, OTHER));
    }
    assert_eq!(pair.node.info("group_state"), "leader");
    pair.load_ledger(ledger);
    pair
}

#[test]
fn a_group_remembers_a_move_until_an_absent_member_is_forgotten() {
    for entry in [
        format!("offered {MIGRATION} {OTHER} 15495"),
        format!("going-to {OTHER} 15495"),
        // (The source may have had the slot from the shard of that member.)
        format!("taken {MIGRATION} {OTHER} 3300"),
    ] {
        let mut pair = leader_with_ledger(&entry, ME);
        let pong = claim(OTHER, "8000-16383", 1, OTHER);
        let ledger = |pair: &Pair| pair.node.engine.state.in_cluster().ledger().text();
        pair.answer_for(20_000, &pong);
        assert_eq!(ledger(&pair), entry);
        assert_eq!(pair.node.run(&format!("CLUSTER FORGET {REPLICA}")), "+OK");
        pair.answer_for(6000, &pong);
        assert_eq!(ledger(&pair), "");
    }
}

#[test]
fn a_leader_that_has_only_found_taken_slots_in_its_data_defends_them() {
    let mut pair = leader_with_ledger(&format!("taken {MIGRATION} {OTHER} 3300"), OTHER);
    pair.answer_for(300, &claim(OTHER, "8000-16383", 1, OTHER));
    pair.answer_for(200, &claim(OTHER, "3300 8000-16383", 9, OTHER));
    let me = pair.node.engine.state.in_cluster().nodes().me();
    assert_eq!((me.slots.text(), me.config_epoch), ("0-7999".into(), 10));
}

/// The slot's mark would be in no journal that the leader has.
#[test]
fn a_primary_that_does_not_lead_its_group_opens_no_slot() {
    // The primary founds no group while a node of its shard is silent.
    for (primary, leads) in [(ME, false), (OTHER, true)] {
        let mut pair = Pair::with_replica_of(primary, GROUP_SHARDS);
        assert_eq!(pair.node.info("group_state") == "leader", leads);
        let reply = (pair.node).run(&format!("CLUSTER SETSLOT 3300 MIGRATING {OTHER}"));
        let is_open = pair.node.engine.state.in_cluster().is_open(3300);
        assert_eq!(is_open, leads, "{reply}");
    }
}

/// After a restart, the slot's new owner may be of this shard and lack the keys.
#[test]
fn a_leader_keeps_the_keys_of_a_lost_slot_until_its_owner_has_named_another_shard() {
    let mut pair = Pair::new(GROUP_SHARDS);
    assert_eq!(pair.node.run("SET {b}old 1"), "+OK");
    assert_eq!(pair.node.run("CLUSTER DELSLOTS 3300"), "+OK");
    let state = &mut pair.node.engine.state;
    state.in_cluster_mut().keep_loaded_keys(&[3300]);
    slot_moves::trim(&mut slot_moves::Context::of(state), [3300].into_iter());
    pair.answer_for(500, &claim(OTHER, "8000-16383", 1, OTHER));
    assert!(pair.has_keys_in(3300));
    pair.answer_for(500, &claim(OTHER, "3300 8000-16383", 3, OTHER));
    assert!(!pair.has_keys_in(3300));
}

/// A replica of the primary of the slots from 8000 on, which is the only one, just after its start.
fn new_replica(settings: &str) -> Pair {
    let conf = format!(
        "{OTHER} 127.0.0.1:1@10001 master - 0 0 1 connected 8000-16383\n\
         {ME} 127.0.0.1:6379@16379 myself,slave {OTHER} 0 0 1 connected\n\
         vars currentEpoch 1 lastVoteEpoch 0\n"
    );
    let mut disk = Disk::default();
    disk.put("nodes.conf", conf.as_bytes());
    let mut node = Node::start(config(&format!("cluster-enabled yes\n{settings}")), disk);
    let link = node.called_with("RCmb");
    Pair { node, link }
}

#[test]
fn a_takeover_with_waiting_replies_waits_until_the_owners_of_slots_have_answered() {
    let mut pair = new_replica("min-replicas-to-ack 1");
    assert_eq!(pair.node.run("CLUSTER FAILOVER TAKEOVER"), "");
    pair.node.advance(1000);
    assert_eq!(pair.node.logged("Taking over the master"), 0);
    pair.answer_for(100, &claim(OTHER, "5000-16383", 1, OTHER));
    assert_eq!(pair.node.heard(0), "+OK");
    let slots = pair.node.engine.state.in_cluster().shard_slots();
    assert_eq!(slots.text(), "5000-16383");
    assert_eq!(pair.node.logged("may be old"), 0);

    let mut pair = new_replica("");
    assert_eq!(pair.node.run("CLUSTER FAILOVER TAKEOVER"), "+OK");
}

#[test]
fn a_takeover_goes_ahead_after_two_seconds_without_an_answer_or_a_new_owner() {
    for (answers, slots) in [(false, "8000-16383"), (true, "9000-16383")] {
        let mut pair = new_replica("min-replicas-to-ack 1");
        if answers {
            pair.answer_for(100, &claim(OTHER, slots, 1, OTHER));
        }
        pair.node.join(1);
        assert_eq!(pair.node.run("CLUSTER FAILOVER TAKEOVER"), "");
        assert_eq!(pair.node.send(1, "CLUSTER FAILOVER TAKEOVER"), "");
        pair.node.advance(1900);
        assert_eq!(pair.node.heard(0), "");
        pair.node.advance(200);
        assert_eq!(pair.node.heard(0), "+OK");
        let refusal = "-ERR You should send CLUSTER FAILOVER to a replica";
        assert_eq!(pair.node.heard(1), refusal);
        assert_eq!(pair.node.logged("may be old"), 1);
        let claimed = pair.node.engine.state.in_cluster().shard_slots();
        assert_eq!(claimed.text(), slots, "none that its primary has given up");
    }
}

/// The slots from 8000 to 8999 have gone to a node that the replica has not heard yet. A late packet gives up nothing.
#[test]
fn a_replica_that_replaces_its_primary_claims_only_what_that_has_claimed_last() {
    for (epoch, slots) in [(3, "9000-16383"), (1, "8000-16383")] {
        for order in ["TAKEOVER", "FORCE"] {
            let mut pair = new_replica("");
            pair.answer_for(100, &claim(OTHER, "8000-16383", 3, OTHER));
            pair.answer_for(100, &claim(OTHER, "9000-16383", epoch, OTHER));
            assert_eq!(pair.node.run(&format!("CLUSTER FAILOVER {order}")), "+OK");
            let vote = claim(OTHER, "9000-16383", 3, OTHER);
            let mut header = bus::decode(&vote).unwrap().header;
            header.current_epoch = 4;
            let body = Body::AuthAck;
            pair.answer_for(100, &bus::encode(&Packet { header, body }));
            let me = pair.node.engine.state.in_cluster().nodes().me();
            assert_eq!(me.slots.text(), slots, "{order}");
        }
    }
}

/// We were promoted in epoch 5, and have restarted with an older nodes.conf. Our former primary hears of the promotion: it claims
/// its slots no more, and then follows us.
#[test]
fn a_node_that_recalls_its_promotion_takes_the_slots_that_were_given_up_to_it() {
    for named in ["8000-16383", ""] {
        let mut pair = new_replica("");
        pair.answer_for(100, &claim(OTHER, "8000-16383", 3, OTHER));
        pair.answer_for(100, &claim(OTHER, "", 3, OTHER));
        let follows = claim(OTHER, named, 5, OTHER);
        let mut packet = bus::decode(&follows).unwrap();
        packet.header.flags = Flags::REPLICA;
        packet.header.primary = NodeId::parse(ME.as_bytes());
        pair.answer_for(100, &bus::encode(&packet));
        assert_eq!(pair.node.logged("nodes.conf is outdated"), 1);
        let me = pair.node.engine.state.in_cluster().nodes().me();
        assert_eq!((me.slots.text(), me.config_epoch), ("8000-16383".into(), 5));
    }
}

#[test]
fn a_takeover_does_not_wait_for_an_owner_that_has_failed() {
    let conf = format!(
        "{OTHER} 127.0.0.1:1@10001 master,fail - 0 0 1 connected 0-16383\n\
         {ME} 127.0.0.1:6379@16379 myself,slave {OTHER} 0 0 1 connected\n\
         vars currentEpoch 1 lastVoteEpoch 0\n"
    );
    let mut disk = Disk::default();
    disk.put("nodes.conf", conf.as_bytes());
    let mut node = Node::start(config("cluster-enabled yes\nmin-replicas-to-ack 1"), disk);
    assert_eq!(node.run("CLUSTER FAILOVER TAKEOVER"), "+OK");
}

#[test]
fn a_takeover_that_waits_is_refused_when_the_replica_begins_to_load() {
    let mut node = new_replica("min-replicas-to-ack 1\nenable-debug-command yes").node;
    assert_eq!(node.run("CLUSTER FAILOVER TAKEOVER"), "");
    node.join(1);
    assert_eq!(node.send(1, "DEBUG RELOAD"), "+OK");
    assert_eq!(node.heard(0), "-ERR The replica has begun to load its data");
    node.advance(3000);
    assert_eq!(node.logged("Taking over the master"), 0);
}

/// The successor may need the old primary for a quorum, and for its data.
#[test]
fn a_replaced_primary_stays_in_its_shard_although_another_takes_its_last_slots() {
    let mut pair = Pair::with_replica_of(ME, "");
    let shard = pair.node.run("CLUSTER MYSHARDID");
    pair.hear(&claim(REPLICA, "4000-7999", 9, &shard[shard.len() - 40..]));
    assert!(pair.node.run("SSUBSCRIBE {b}").contains("ssubscribe"));
    pair.answer_for(200, &claim(OTHER, "0-3999 8000-16383", 10, OTHER));
    assert!(pair.node.heard(0).contains("sunsubscribe"));
    assert_eq!(pair.node.logged("myself as a replica of"), 1);
    assert_eq!(pair.node.logged(&format!("a replica of {REPLICA}")), 1);
}

fn my_shard(pair: &Pair) -> String {
    format!("{}", pair.node.engine.state.in_cluster().my_shard())
}

/// A primary that has lost all slots to another shard, and then hears that its replica was elected before that.
fn replaced_without_slots(ledger: &str) -> Pair {
    let mut pair = Pair::with_replica_of(ME, "cluster-allow-replica-migration no");
    pair.answer_for(200, &claim(OTHER, "0-16383", 6, OTHER));
    pair.load_ledger(ledger);
    assert_eq!(pair.node.info("role"), "master");
    pair.hear(&claim(REPLICA, "", 5, &my_shard(&pair)));
    pair
}

#[test]
fn a_returning_primary_follows_a_successor_without_slots() {
    let pair = replaced_without_slots("");
    assert_eq!(pair.node.logged(&format!("as a replica of {REPLICA}")), 1);
}

/// The old primary's ledger keeps it from following its successor at once.
#[test]
fn a_replaced_primary_imports_no_slots() {
    let mut pair = replaced_without_slots(&format!("taken {MIGRATION} {OTHER} 15495"));
    assert_eq!(pair.node.info("role"), "master");
    let reply = (pair.node).run(&format!(
        "CLUSTER TRANSFER BEGIN {} {OTHER} 9000",
        "5".repeat(40)
    ));
    assert!(reply.contains("The target is a replica"), "{reply}");
}

/// The primary's replica was elected without knowing of the slot that it has taken, or that an offered one has gone to its
/// target.
#[test]
fn a_primary_that_offers_slots_notices_its_replacement() {
    let mut pair = Pair::with_replica_of(ME, "");
    let offer = "5".repeat(40);
    pair.load_ledger(&format!(
        "taken {MIGRATION} {OTHER} 3300;offered {offer} {OTHER} 0-1"
    ));
    pair.hear(&claim(REPLICA, "1-3299 3301-7999", 9, &my_shard(&pair)));
    assert_eq!(pair.node.logged(&format!("as a replica of {REPLICA}")), 1);
}

/// The other offer comes while the slots are being copied.
#[test]
fn a_slot_is_not_offered_to_two_targets() {
    let mut pair = Pair::new("");
    let order = format!("CLUSTER MIGRATESLOTS SLOTSRANGE 3300 3301 NODE {OTHER}");
    assert_eq!(pair.node.run(&order), "+OK");
    let call = pair.node.called_with("BEGIN");
    pair.load_ledger(&format!("offered {MIGRATION} {REPLICA} 3300"));
    pair.node.receive(call, b"+OK\r\n");
    let why = format!("migration {MIGRATION} has some of the slots");
    assert_eq!(pair.node.logged(&why), 1);
}

/// Only this shard's ledger defends it against that claim.
#[test]
fn a_slot_is_offered_on_only_when_its_source_has_stopped_claiming_it() {
    let mut pair = Pair::new("");
    pair.load_ledger(&format!("taken {MIGRATION} {OTHER} 3300"));
    let order = format!("CLUSTER MIGRATESLOTS SLOTSRANGE 3300 3300 NODE {OTHER}");
    assert_eq!(pair.node.run(&order), "+OK");
    let call = pair.node.called_with("BEGIN");
    pair.node.receive(call, b"+OK\r\n");
    for (slots, is_offered) in [("3300 8000-16383", false), ("8000-16383", true)] {
        pair.answer_for(200, &claim(OTHER, slots, 1, OTHER));
        assert_eq!(pair.node.sent(call).ends_with(b"PREPARE\r\n"), is_offered);
    }
}

/// For a moment the other one claims just what was ours, as a successor would.
#[test]
fn two_primaries_can_swap_their_slots() {
    let mut pair = Pair::new("cluster-allow-replica-migration no");
    pair.answer_for(200, &claim(OTHER, "0-7999", 9, OTHER));
    assert!(pair.node.engine.state.in_cluster().shard_slots().is_empty());
    assert_eq!(pair.node.info("role"), "master");
}
