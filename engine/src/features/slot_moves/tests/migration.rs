//! Slot migration between a whole engine and another node, which the test plays.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_test_disk::{Disk, Loss};

use crate::cluster::SLOTS;
use crate::cluster::bus::{self, Body, Header, Kind, MessageFlags, Packet};
use crate::cluster::node::{Flags, NodeId};
use crate::cluster::slots::SlotSet;
use crate::engine::tests::node::{Node, client, config, later};
use crate::engine::tests::pair::{self, REPLICA};
use crate::face::{Address, ConnId, Input, Listener};

const OTHER: &str = "1111111111111111111111111111111111111111";
const ME: &str = "2222222222222222222222222222222222222222";

/// A node of a cluster of two. With `owns` it has all slots, else only slot 0. (The slot of `{a}` is 15495.)
pub(crate) fn node(owns: bool, settings: &str) -> Node {
    let (mine, its) = if owns {
        (" 0-16383", "")
    } else {
        (" 0", " 1-16383")
    };
    let conf = format!(
        "{OTHER} 127.0.0.1:1@10001 master - 0 0 1 connected{its}\n\
         {ME} 127.0.0.1:6379@16379 myself,master - 0 0 2 connected{mine}\n\
         vars currentEpoch 2 lastVoteEpoch 0\n"
    );
    let mut disk = Disk::default();
    disk.put("nodes.conf", conf.as_bytes());
    let settings = format!("cluster-enabled yes\ncluster-node-timeout 600000\n{settings}");
    let mut node = Node::start(config(&settings), disk);
    node.advance(500);
    // The other node answers once, which is enough until the node timeout.
    while let Some(conn) = node.asked_for.pop_front() {
        node.open(conn);
        node.receive(conn, &pong(owns));
    }
    node.advance(9000);
    node
}

#[test]
fn protected_mode_keeps_strangers_off_the_bus() {
    for (line, host, is_refused) in [
        ("PING", [10, 0, 0, 9], true),
        ("PING", [127, 0, 0, 1], false),
        ("CLUSTER MEET 10.0.0.9 6379", [10, 0, 0, 9], false),
        ("CONFIG SET protected-mode no", [10, 0, 0, 9], false),
        ("CONFIG SET requirepass secret", [10, 0, 0, 9], false),
        (
            "CONFIG SET cluster-allowed-peers 10.0.0.0/8",
            [10, 0, 0, 9],
            false,
        ),
    ] {
        let mut node = node(true, "");
        assert!(node.run(line).starts_with('+'), "{line}");
        let accepted = Input::Accepted {
            conn: client(5),
            listener: Listener::Bus,
            peer: Address::Ip((host, 50_005).into()),
            local: Address::Ip(([10, 0, 0, 1], 16379).into()),
        };
        node.engine.handle(node.now, accepted);
        node.settle();
        assert_eq!(node.closed.contains(&client(5)), is_refused, "{line}");
        assert_eq!(node.logged("in protected mode"), usize::from(is_refused));
    }
}

/// A cluster bus connection whose peer does not read is closed at `cluster-link-sendbuf-limit`.
#[test]
fn bus_link_is_closed_at_its_buffer_limit() {
    for limit in [0, 100_000, 1000] {
        let mut node = node(true, &format!("cluster-link-sendbuf-limit {limit}"));
        let ip = |port| Address::Ip(([127, 0, 0, 1], port).into());
        let conn = client(5);
        node.engine.handle(
            node.now,
            Input::Accepted {
                conn,
                listener: Listener::Bus,
                peer: ip(50_005),
                local: ip(16379),
            },
        );
        node.deaf = Some(conn);
        let ping = include_bytes!("../../../../cluster/src/bus/golden/ping.bin");
        node.receive(conn, ping);
        let waits = node.engine.output(conn).flatten().count();
        assert!(waits > 2000);
        node.advance(300);
        let over = limit == 1000;
        assert_eq!(node.closed.contains(&conn), over);
        let info = node.run("CLUSTER INFO");
        let count = format!(
            "total_cluster_links_buffer_limit_exceeded:{}",
            u8::from(over)
        );
        assert!(info.contains(&count), "{info}");
    }
}

/// A PONG of the other node.
fn pong(owns: bool) -> Vec<u8> {
    let mut slots = SlotSet::new();
    for slot in (1..SLOTS).filter(|_| !owns) {
        slots.insert(slot);
    }
    claim(&slots, 1)
}

/// A PONG in which the other node claims these slots.
pub(crate) fn claim(slots: &SlotSet, epoch: u64) -> Vec<u8> {
    let header = Header {
        port: 1,
        plain_port: 0,
        bus_port: 10001,
        current_epoch: epoch.max(2),
        config_epoch: epoch,
        offset: 0,
        sender: NodeId::parse(OTHER.as_bytes()).unwrap(),
        slots: slots.bitmap(),
        primary: None,
        ip: "127.0.0.1",
        flags: Flags::PRIMARY,
        down: false,
        message: MessageFlags::default(),
    };
    let body = Body::Ping {
        kind: Kind::Pong,
        gossip: Vec::new(),
        extensions: Vec::new(),
    };
    bus::encode(&Packet { header, body })
}

/// The source node of the slot; the test plays the target.
fn source(settings: &str) -> Node {
    let mut node = node(true, settings);
    assert_eq!(node.run("SET {a}here 1"), "+OK", "{:?}", node.log);
    assert_eq!(
        node.run(&format!("CLUSTER SETSLOT 15495 MIGRATING {OTHER}")),
        "+OK"
    );
    node
}

/// Commands that are sent one after the other, with their replies.
type Conversation = &'static [(&'static str, &'static str)];

const ASK: &str = "-ASK 15495 127.0.0.1:1";
const TRY_AGAIN: &str = "-TRYAGAIN Multiple keys request during rehashing of slot";

/// The replies of the source node after some keys have moved. `{a}due` has expired and is not deleted yet.
const SOURCE: Conversation = &[
    ("GET {a}here", "$1 1"),
    ("GET {a}gone", ASK),
    ("GET {a}due", ASK),
    ("TTL {a}due", ASK),
    ("EXISTS {a}due", ASK),
    ("SET {a}due 1", ASK),
    ("DEL {a}due", ASK),
    ("MGET {a}here {a}here", "*2 $1 1 $1 1"),
    ("MGET {a}here {a}gone", TRY_AGAIN),
    ("MGET {a}gone {a}here", TRY_AGAIN),
    ("MGET {a}here {a}due", TRY_AGAIN),
    ("MGET {a}due {a}here", TRY_AGAIN),
    ("MGET {a}gone {a}due", ASK),
    ("RENAME {a}here {a}gone", TRY_AGAIN),
    ("RENAME {a}due {a}gone", ASK),
    ("COPY {a}here {a}due", TRY_AGAIN),
    ("MSET {a}here 1 {a}gone 1", TRY_AGAIN),
    ("DEL {a}here {a}due", TRY_AGAIN),
    ("EVAL return(1) 2 {a}here {a}due", TRY_AGAIN),
    ("EVAL return(1) 1 {a}due", ASK),
    ("BLPOP {a}due 0", ASK),
    ("BLPOP {a}here {a}due 0", TRY_AGAIN),
    ("MULTI", "+OK"),
    ("GET {a}here", "+QUEUED"),
    ("GET {a}due", ASK),
    (
        "EXEC",
        "-EXECABORT Transaction discarded because of previous errors.",
    ),
    ("MIGRATE 10.0.0.1 7000 {a}due 0 100", "+NOKEY"),
    (
        "MGET {a}here b",
        "-CROSSSLOT Keys in request don\\'t hash to the same slot",
    ),
    ("GET {a}here", "$1 1"),
];

/// The replies of the target node during the import: it has `{a}here` and `{a}due`, but not `{a}gone`.
const TARGET: Conversation = &[
    ("GET {a}here", "-MOVED 15495 127.0.0.1:1"),
    ("ASKING", "+OK"),
    ("GET {a}here", "$1 1"),
    ("GET {a}here", "-MOVED 15495 127.0.0.1:1"),
    ("ASKING", "+OK"),
    ("GET {a}gone", "$-1"),
    ("ASKING", "+OK"),
    ("GET {a}due", "$-1"),
    ("ASKING", "+OK"),
    ("MGET {a}here {a}gone", TRY_AGAIN),
    ("ASKING", "+OK"),
    ("MGET {a}here {a}due", TRY_AGAIN),
    ("ASKING", "+OK"),
    ("MGET {a}gone {a}due", TRY_AGAIN),
    ("ASKING", "+OK"),
    ("MGET {a}here {a}here", "*2 $1 1 $1 1"),
    ("ASKING", "+OK"),
    ("RENAME {a}due {a}here", TRY_AGAIN),
];

fn talk(node: &mut Node, talk: Conversation) {
    for (line, reply) in talk {
        assert_eq!(node.run(line), *reply, "{line}");
    }
}

#[test]
fn the_longest_node_timeout_finds_no_node_failed() {
    let mut node = node(true, "");
    let longest = format!("CONFIG SET cluster-node-timeout {}", i64::MAX);
    assert_eq!(node.run(&longest), "+OK");
    assert_eq!(node.run("CLUSTER MEET 127.0.0.1 3"), "+OK");
    node.advance(200);
    let conn = node.connected();
    node.receive(conn, &pair::claim(REPLICA, "1", 0, OTHER));
    node.advance(20_000);
    let nodes = node.run("CLUSTER NODES");
    assert!(
        nodes.contains(REPLICA) && !nodes.contains("fail"),
        "{nodes}"
    );
}

/// Commands with several keys of a migrating slot get TRYAGAIN if only some of them are here, not ASK. Expired keys
/// count as missing, and are not deleted by the commands.
///
/// Seen in Redis: commands on several keys of a moving slot were redirected wrongly, or crashed on expired keys.
#[test]
fn multi_key_commands_during_slot_migration() {
    for due in [false, true] {
        let mut source = node(true, "");
        source.run("SET {a}here 1");
        if due {
            source.run("SET {a}due 1 PX 50");
        }
        source.run(&format!("CLUSTER SETSLOT 15495 MIGRATING {OTHER}"));
        source.now = later(source.now, 60);
        talk(&mut source, SOURCE);

        let mut target = node(false, "");
        target.run(&format!("CLUSTER SETSLOT 15495 IMPORTING {OTHER}"));
        for line in ["SET {a}here 1", "SET {a}due 1 PX 50"] {
            target.run("ASKING");
            assert_eq!(target.run(line), "+OK");
        }
        if !due {
            target.run("ASKING");
            target.run("DEL {a}due");
        }
        target.now = later(target.now, 60);
        talk(&mut target, TARGET);
    }
}

/// The source has more `cluster-databases`. The migration fails and says why; no replica's data is in doubt.
#[test]
fn a_command_that_a_target_cannot_execute_is_no_error_of_replication() {
    let mut node = node(false, "");
    let begin = format!("CLUSTER TRANSFER BEGIN {} {OTHER} 15495", "4".repeat(40));
    assert_eq!(node.run(&begin), "+OK");
    let reply = node.run(r#"CLUSTER TRANSFER DATA "*2\r\n$6\r\nSELECT\r\n$1\r\n1\r\n""#);
    assert!(reply.contains("SELECT is not allowed"), "{reply}");
    assert_eq!(node.logged("CRITICAL"), 0);
    assert_eq!(node.info("unexpected_error_replies"), "0");
}

/// The node crashes before `nodes.conf` has anything of the move.
#[test]
fn keys_that_have_just_arrived_are_not_dropped_as_foreign() {
    let by_keys = [
        format!("CLUSTER SETSLOT 15495 IMPORTING {OTHER}"),
        "ASKING".into(),
    ];
    let begin = format!("CLUSTER TRANSFER BEGIN {} {OTHER} 15495", "4".repeat(40));
    for commands in [by_keys, [begin, "CLUSTER TRANSFER TAKE".into()]] {
        let settings = "appendonly yes\nappendfsync always\ncluster-drop-foreign-keys yes";
        let mut node = node(false, settings);
        let conf = node.disk.content("nodes.conf").unwrap().to_vec();
        for command in commands.iter().map(String::as_str).chain(["SET {a}new 1"]) {
            assert_eq!(node.run(command), "+OK", "{command}");
        }
        node.disk.put("nodes.conf", &conf);
        let mut node = node.restart(Loss::All, 0);
        node.advance(500);
        let keys = node.engine.state.keyspace.store.slot_size(15495);
        assert_eq!((keys, node.logged("Deleting")), (1, 0), "{commands:?}");
    }
}

/// `nodes.conf` has nothing of the move, for a full disk or a crash. But the target may have keys: `ASK` does not wait for that file.
#[test]
fn a_source_that_loses_no_write_remembers_its_open_slots() {
    for (is_cancelled, reply) in [(false, ASK), (true, "$-1")] {
        let mut node = node(true, "appendonly yes\nappendfsync always");
        let conf = node.disk.content("nodes.conf").unwrap().to_vec();
        node.run(&format!("CLUSTER SETSLOT 15495 MIGRATING {OTHER}"));
        assert_eq!(node.run("SET {a}new 1"), ASK);
        if is_cancelled {
            assert_eq!(node.run("CLUSTER SETSLOT 15495 STABLE"), "+OK");
        }
        node.disk.put("nodes.conf", &conf);
        let mut node = node.restart(Loss::All, 0);
        node.advance(9000);
        assert_eq!(node.run("GET {a}new"), reply);
    }
}

/// A node that got a slot key by key long ago. It has restarted, and its append-only file is loaded beyond the mark of that move.
fn loading_after_an_import(keys_have_left: bool) -> (Node, ConnId) {
    let settings = "appendonly yes\nappendfsync always\nkey-load-delay 20000";
    let mut node = node(false, settings);
    node.run(&format!("CLUSTER SETSLOT 15495 IMPORTING {OTHER}"));
    node.run(&format!("CLUSTER SETSLOT 15495 NODE {ME}"));
    node.advance(10);
    for _ in 0..50 {
        assert_eq!(node.run("SET {a}key 1"), "+OK");
    }
    if keys_have_left {
        assert_eq!(node.run("DEL {a}key"), ":1");
    }
    let conf = String::from_utf8_lossy(node.disk.content("nodes.conf").unwrap());
    let conf = conf.replace("importedFrom", "unknown");
    node.disk.put("nodes.conf", conf.as_bytes());
    let mut node = node.restart(Loss::All, 0);
    node.advance(500);
    let bus = node.connected();
    assert_eq!(node.info("loading"), "1");
    (node, bus)
}

#[test]
fn a_slot_that_is_lost_while_loading_is_open_only_if_it_has_keys() {
    for keys_have_left in [true, false] {
        let (mut node, bus) = loading_after_an_import(keys_have_left);
        node.receive(bus, &claim(&(1..SLOTS).collect(), 9));
        node.advance(2000);
        let nodes = node.run("CLUSTER NODES");
        assert!(nodes.contains("connected 1-16383"), "{nodes}");
        assert_eq!(nodes.contains("[15495-<-"), !keys_have_left, "{nodes}");
        assert_eq!(node.run("DBSIZE") == ":0", keys_have_left);
    }
}

/// At the target the client would miss the key, or create it a second time.
#[test]
fn a_source_sends_nobody_to_the_target_for_a_key_that_it_has_not_loaded_yet() {
    let settings = "appendonly yes\nappendfsync always\nkey-load-delay 100000";
    let mut node = node(true, settings);
    for _ in 0..100 {
        assert_eq!(node.run("SET other 1"), "+OK");
    }
    assert_eq!(node.run("SET {a}last 1"), "+OK");
    node.run(&format!("CLUSTER SETSLOT 15495 MIGRATING {OTHER}"));
    assert_eq!(node.run("CLUSTER SAVECONFIG"), "+OK");
    let mut node = node.restart(Loss::All, 0);
    node.advance(500);
    let bus = node.connected();
    node.receive(bus, &pong(true));
    node.advance(5500);
    let reply = node.run("GET {a}last");
    assert!(reply.starts_with("-LOADING"), "{reply}");
    node.advance(10_000);
    assert_eq!(node.run("GET {a}last"), "$1 1");
    assert_eq!(node.run("GET {a}gone"), ASK);
}

/// Leases and the wait of an election count from a packet's time.
#[test]
fn a_packet_that_arrives_during_a_reload_has_the_time_of_its_turn() {
    let (mut node, bus) = loading_after_an_import(false);
    node.advance(2000);
    node.run("CONFIG SET rdb-key-save-delay 500000");
    assert_eq!(node.run("DEBUG RELOAD"), "");
    node.now = later(node.now, 1);
    let arrival_ms = node.now.unix_ms();
    node.receive(bus, &pong(false));
    node.advance(2000);
    assert_eq!(node.heard(0), "+OK");
    let nodes = node.run("CLUSTER NODES");
    assert!(nodes.contains(&format!(" {arrival_ms} 1 ")), "{nodes}");
}

#[test]
fn a_packet_that_arrives_while_a_script_migrates_has_the_time_of_its_turn() {
    let pair::Pair { mut node, link } = pair::Pair::new("");
    assert_eq!(node.run("SET {b} 1"), "+OK");
    let script = "redis.pcall('MIGRATE', '127.0.0.1', 1, KEYS[1], 0, 500)";
    assert_eq!(node.run(&format!("EVAL \"{script}\" 1 {{b}}")), "");
    node.now = later(node.now, 1);
    let arrival_ms = node.now.unix_ms();
    node.receive(link, &pair::claim(OTHER, "8000-16383", 1, OTHER));
    node.advance(600);
    assert_eq!(node.heard(0), "$-1");
    let nodes = node.run("CLUSTER NODES");
    assert!(nodes.contains(&format!(" {arrival_ms} 1 ")), "{nodes}");
}

/// A reload leaves the marks as they are.
#[test]
fn an_imported_slot_that_is_lost_in_a_reload_is_open_again() {
    let (mut node, bus) = loading_after_an_import(false);
    node.advance(2000);
    node.run("CONFIG SET rdb-key-save-delay 500000");
    assert_eq!(node.run("DEBUG RELOAD"), "");
    node.receive(bus, &claim(&(1..SLOTS).collect(), 9));
    assert_eq!(node.logged("DB reloaded"), 0);
    node.advance(2000);
    assert_eq!(node.heard(0), "+OK");
    let nodes = node.run("CLUSTER NODES");
    assert!(nodes.contains("[15495-<-"), "{nodes}");
    assert_eq!(node.run("DBSIZE"), ":1");
}

#[test]
fn a_target_that_refuses_writes_says_whether_it_has_taken_slots() {
    let outcome = format!("CLUSTER TRANSFER OUTCOME {} 15495", "4".repeat(40));
    let mut target = node(false, "min-replicas-to-write 1");
    assert_eq!(target.run(&outcome), "+DROPPED");
    let begin = format!("CLUSTER TRANSFER BEGIN {} {OTHER} 15495", "5".repeat(40));
    assert!(target.run(&begin).starts_with("-NOREPLICAS"));
    // Without its replicas it may have been replaced.
    let mut target = node(false, "min-replicas-to-ack 1");
    assert!(target.run(&outcome).starts_with("-NOREPLICAS"));
}

/// The primary may have lost its disk, and an operator would take its slot for empty.
#[test]
fn a_primary_without_its_replicas_does_not_say_which_keys_a_slot_has() {
    for (question, answer) in [
        ("CLUSTER GETKEYSINSLOT 15495 10", "*0"),
        ("CLUSTER COUNTKEYSINSLOT 15495", ":0"),
    ] {
        let mut node = node(true, "min-replicas-to-ack 1");
        assert_eq!(node.run(question), "");
        node.join(1);
        assert_eq!(node.send(1, "CLIENT DIRTY-READS ON"), "+OK");
        assert_eq!(node.send(1, question), answer);
    }
}

#[test]
fn a_targets_error_is_passed_on_with_one_prefix() {
    let mut node = node(true, "");
    let push = format!("CLUSTER PEER PUSH {} {OTHER} 5", "4".repeat(40));
    assert_eq!(node.run(&push), "");
    let call = node.called_with("IMPORTING");
    node.receive(call, b"-ERR not now\r\n");
    let reply = node.heard(0);
    assert!(reply.starts_with("-ERR not now."), "{reply}");
}

/// The DUMP payload of `{a}here`.
pub(crate) fn dumped(node: &mut Node) -> Vec<u8> {
    node.feed(0, b"DUMP {a}here\r\n", 0);
    node.settle();
    let reply = node.sent(client(0));
    let begins = reply.iter().position(|byte| *byte == b'\n').unwrap() + 1;
    reply[begins..reply.len() - 2].to_vec()
}

/// A target that cannot accept a key replies with an error, and stores nothing.
///
/// Seen in Garnet: the target answered OK for a key that it had not stored, and the source deleted it.
#[test]
fn failed_restore_stores_nothing() {
    let payload = dumped(&mut source(""));
    let mut rotten = payload.clone();
    rotten[1] ^= 1;
    for (before, payload, reply) in [
        (
            "CONFIG SET maxmemory 1",
            &payload,
            "-OOM command not allowed when used memory > \\'maxmemory\\'.",
        ),
        (
            "CLUSTER SETSLOT 15495 STABLE",
            &payload,
            "-MOVED 15495 127.0.0.1:1",
        ),
        (
            "PING",
            &rotten,
            "-ERR DUMP payload version or checksum are wrong",
        ),
        (
            "CONFIG SET min-replicas-to-write 1",
            &payload,
            "-NOREPLICAS Not enough good replicas to write.",
        ),
        ("PING", &payload, "+OK"),
    ] {
        let mut target = node(false, "");
        target.run(&format!("CLUSTER SETSLOT 15495 IMPORTING {OTHER}"));
        target.run(before);
        let mut request = Vec::new();
        let words: [&[u8]; 4] = [b"RESTORE-ASKING", b"{a}here", b"0", payload];
        crate::resp::write_command(&mut request, &words);
        target.feed(0, &request, 0);
        target.settle();
        assert_eq!(target.heard(0), reply, "{before}");
        assert_eq!(
            target.run("DBSIZE"),
            if reply == "+OK" { ":1" } else { ":0" }
        );
    }
}

/// The target would say that the key does not exist, or accept a write, and then receive it.
#[test]
fn key_that_expires_in_transit_is_not_redirected_before_it_arrives() {
    for command in ["GET {a}due", "SET {a}due 2"] {
        let mut node = node(true, "");
        node.run("SET {a}due 1 PX 50");
        node.run(&format!("CLUSTER SETSLOT 15495 MIGRATING {OTHER}"));
        node.join(1);
        node.join(2);
        node.asked_for.clear();
        node.send(1, "MIGRATE 127.0.0.1 1 {a}due 0 5000 REPLACE");
        let conn = node.connected();
        assert!(String::from_utf8_lossy(&node.sent(conn)).contains("RESTORE"));
        node.advance(300);
        assert_eq!(node.send(2, command), "");
        assert_eq!(node.run("GET {a}gone"), ASK);
        node.receive(conn, b"+OK\r\n+OK\r\n");
        assert_eq!(node.heard(1), "+OK");
        assert_eq!(node.heard(2), ASK);
    }
}

/// The list does not exist anywhere yet, so its client has nothing to follow.
#[test]
fn blocked_consumer_follows_its_stream() {
    let mut node = node(true, "");
    node.run("XGROUP CREATE {a}stream g $ MKSTREAM");
    node.join(1);
    node.join(2);
    node.send(1, "XREADGROUP GROUP g c BLOCK 0 STREAMS {a}stream >");
    node.send(2, "BLPOP {a}list 0");
    node.run(&format!("CLUSTER SETSLOT 15495 MIGRATING {OTHER}"));
    node.asked_for.clear();
    node.run("MIGRATE 127.0.0.1 1 {a}stream 0 5000");
    let conn = node.connected();
    node.advance(300);
    assert_eq!(node.heard(1), "");
    node.receive(conn, b"+OK\r\n+OK\r\n");
    assert_eq!(node.heard(0), "+OK");
    assert_eq!(node.heard(1), ASK);
    node.advance(300);
    assert_eq!(node.heard(2), "");
}

/// Whatever the target replies, and wherever the connection breaks, a key is deleted if the target has acknowledged it,
/// and only then.
///
/// Seen in Redis: after an error during `MIGRATE` a key was on both sides, or on none that clients could see.
#[test]
fn keys_are_deleted_only_after_acknowledgement() {
    const IO: &str = "-IOERR error or timeout reading to target instance";
    let target = |error: &str| format!("-ERR Target instance replied with error: {error}");
    // Replies to SELECT and two RESTOREs; whether the connection is closed then; the client's reply; the remaining
    // keys.
    let cases: &[(&str, bool, String, &str)] = &[
        ("", true, IO.into(), "*2 $1 1 $1 2"),
        ("+", true, IO.into(), "*2 $1 1 $1 2"),
        ("+OK\r\n", true, IO.into(), "*2 $1 1 $1 2"),
        ("+OK\r\n+O", true, IO.into(), "*2 $1 1 $1 2"),
        ("+OK\r\n+OK\r", true, IO.into(), "*2 $1 1 $1 2"),
        ("+OK\r\n+OK\r\n", true, IO.into(), "*2 $-1 $1 2"),
        ("+OK\r\n+OK\r\n+OK\r\n", false, "+OK".into(), "*2 $-1 $-1"),
        ("+OK\r\n+OK\r\n+OK\r\n", true, "+OK".into(), "*2 $-1 $-1"),
        (
            "+OK\r\n-OOM no\r\n+OK\r\n",
            false,
            target("OOM no"),
            "*2 $1 1 $-1",
        ),
        (
            "+OK\r\n+OK\r\n-BUSYKEY x\r\n",
            false,
            target("BUSYKEY x"),
            "*2 $-1 $1 2",
        ),
        (
            "+OK\r\n-MOVED 1 h:1\r\n-MOVED 1 h:1\r\n",
            false,
            target("MOVED 1 h:1"),
            "*2 $1 1 $1 2",
        ),
        (
            "-ERR DB index\r\n-ERR x\r\n-ERR x\r\n",
            false,
            target("ERR DB index"),
            "*2 $1 1 $1 2",
        ),
        (
            "-NOAUTH a\r\n-NOAUTH a\r\n-NOAUTH a\r\n",
            false,
            target("NOAUTH a"),
            "*2 $1 1 $1 2",
        ),
    ];
    for (replies, ends, told, held) in cases {
        let mut node = Node::start(config("appendonly yes"), Disk::default());
        node.run("MSET a 1 b 2");
        node.join(1);
        assert_eq!(
            node.send(1, "MIGRATE 10.0.0.1 7000 \"\" 0 1000 KEYS a b"),
            ""
        );
        let conn = node.connected();
        assert!(String::from_utf8_lossy(&node.sent(conn)).contains("RESTORE"));
        node.receive(conn, replies.as_bytes());
        if *ends {
            node.lose(conn);
        }
        // A connection that has failed before the first acknowledgement is retried once.
        if let Some(again) = node.asked_for.pop_front() {
            assert!(!replies.contains("+OK\r\n+OK\r\n"), "{replies:?}");
            node.open(again);
            node.receive(again, replies.as_bytes());
            node.lose(again);
        }
        assert_eq!(node.heard(1), *told, "{replies:?}");
        assert_eq!(node.run("MGET a b"), *held, "{replies:?}");
        // The keys are not locked any more.
        assert_eq!(node.run("MSET a 3 b 3"), "+OK", "{replies:?}");
    }
}

#[test]
fn the_source_logs_in_as_its_order_says_and_logs_no_password() {
    let mut node = node(true, "slowlog-log-slower-than 0");
    let order = format!("CLUSTER MIGRATESLOTS SLOTSRANGE 1 1 NODE {OTHER} AUTH mover");
    assert_eq!(node.run(&order), "-ERR syntax error");
    assert_eq!(node.run(&format!("{order} hush")), "+OK");
    node.called_with("AUTH\r\n$5\r\nmover\r\n$4\r\nhush\r\n");
    assert!(!node.run("SLOWLOG GET").contains("hush"));
    assert_eq!(node.logged("hush"), 0);
}
