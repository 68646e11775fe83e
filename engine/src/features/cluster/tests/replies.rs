//! CLUSTER commands, against recorded replies of Redis and Valkey.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::Server;
use crate::cluster::{SLOTS, slot_of};
use crate::config::{Config, DataConfig, SlotStatsEnabled};
use crate::testing::conn;
use crate::value::slot::hash_tag;

/// Replaces node names, which are 40 hexadecimal digits, by NAME.
fn without_names(text: &str) -> String {
    let mut out = String::new();
    for part in text
        .as_bytes()
        .chunk_by(|a, b| a.is_ascii_alphanumeric() == b.is_ascii_alphanumeric())
    {
        let part = core::str::from_utf8(part).unwrap();
        out += if part.len() == 40 { "NAME" } else { part };
    }
    out
}

#[test]
fn replies_match_redis() {
    let mut server = Server::cluster();
    let mut recorded = include_str!("../../../golden/cluster.txt")
        .lines()
        .peekable();
    while let Some(line) = recorded.next() {
        let (kind, rest) = line.split_once(' ').unwrap_or((line, ""));
        match (kind, rest.split_once(' ')) {
            (">", _) => {
                let expected = recorded.next_if(|l| l.starts_with('<')).unwrap_or_default();
                // Journalled commands are tested elsewhere.
                while recorded.next_if(|l| l.starts_with('!')).is_some() {}
                let reply = format!("< {}", without_names(&server.run(rest)));
                assert_eq!(reply.trim(), expected.trim(), "{rest}");
            }
            ("@", Some(("advance", ms))) => server.advance(ms.parse().unwrap()),
            ("@", Some(("protocol", n))) => {
                server
                    .engine
                    .state
                    .sessions
                    .clients
                    .get_mut(conn())
                    .unwrap()
                    .out
                    .resp3 = n == "3";
            }
            _ => assert!(line.starts_with('#') || line.is_empty(), "{line}"),
        }
    }
    let cluster = server.engine.state.cluster.as_ref().unwrap();
    cluster.invariants();
}

/// Recorded from Valkey 9 without `cluster-slot-stats-enabled`, where only keys are counted.
#[test]
fn slot_stats_match_valkey() {
    let mut server = Server::new(Config {
        cluster_require_full_coverage: false,
        port: 21790,
        data: DataConfig {
            cluster_enabled: true,
            ..DataConfig::default()
        },
        ..Config::default()
    });
    server.run("CLUSTER ADDSLOTSRANGE 860 870 5061 5061 12182 12182");
    server.advance(9000);
    for key in ["foo", "bar", "hello", "{hello}2"] {
        assert_eq!(server.run(&format!("SET {key} v")), "+OK");
    }
    let stats = |slots: &[(u16, usize)]| {
        let mut text = format!("*{}", slots.len());
        for (slot, keys) in slots {
            text += &format!(" *2 :{slot} *2 $9 key-count :{keys}");
        }
        text
    };
    let arity = "-ERR wrong number of arguments for \\'cluster|slot-stats\\' command";
    let wrong = "-ERR unknown subcommand or wrong number of arguments for \\'SLOT-STATS\\'. Try CLUSTER HELP.";
    let range = "-ERR Invalid or out of range slot";
    let limit = "-ERR Limit has to lie in between 1 and 16384 (maximum number of slots).";
    let metric = "-ERR Unrecognized sort metric for ORDERBY.";
    let twice = "-ERR Multiple filters of the same type are disallowed.";
    let syntax = "-ERR syntax error";
    for (words, reply) in [
        (
            "SLOTSRANGE 865 867",
            &*stats(&[(865, 0), (866, 2), (867, 0)]),
        ),
        ("SLOTSRANGE 5000 6000", &stats(&[(5061, 1)])),
        ("slotsrange 102 102", "*0"),
        ("SLOTSRANGE 5", wrong),
        ("SLOTSRANGE 3 5 6", wrong),
        ("SLOTSRANGE", arity),
        ("FOO bar", wrong),
        ("FOO", arity),
        (
            "SLOTSRANGE 5 3",
            "-ERR Start slot number 5 is greater than end slot number 3",
        ),
        ("SLOTSRANGE 5 x", range),
        ("SLOTSRANGE 5 16384", range),
        ("SLOTSRANGE -1 3", range),
        (
            "ORDERBY key-count LIMIT 3",
            &stats(&[(866, 2), (5061, 1), (12182, 1)]),
        ),
        (
            "ORDERBY Key-Count asc limit 2",
            &stats(&[(860, 0), (861, 0)]),
        ),
        ("ORDERBY key-count desc limit 1", &stats(&[(866, 2)])),
        ("ORDERBY", arity),
        ("ORDERBY cpu-usec", metric),
        ("ORDERBY foo LIMIT x", metric),
        ("ORDERBY key-count LIMIT", syntax),
        ("ORDERBY key-count foo", syntax),
        ("ORDERBY key-count LIMIT 0", limit),
        ("ORDERBY key-count LIMIT 16385", limit),
        ("ORDERBY key-count LIMIT x", limit),
        ("ORDERBY key-count ASC DESC", twice),
        ("ORDERBY key-count LIMIT 1 LIMIT 2", twice),
    ] {
        let told = server.run(&format!("CLUSTER SLOT-STATS {words}"));
        assert_eq!(told, reply, "{words}");
    }
    let all = server.run("CLUSTER SLOT-STATS ORDERBY key-count");
    assert!(all.starts_with("*13 "), "{all}");
    let name = server.run("CLUSTER MYSHARDID");
    assert_eq!(
        (name.len(), name == server.run("CLUSTER MYID")),
        (44, false)
    );
    assert_eq!(name, server.run("CLUSTER MYSHARDID"));
}

/// A server with all slots and this many databases, and `cluster-slot-stats-enabled`.
fn with_databases(cluster_databases: u32) -> Server {
    let mut server = Server::new(Config {
        cluster_databases,
        cluster_require_full_coverage: false,
        cluster_slot_stats_enabled: SlotStatsEnabled {
            cpu: true,
            net: true,
            mem: true,
        },
        port: 21790,
        data: DataConfig {
            cluster_enabled: true,
            ..DataConfig::default()
        },
        ..Config::default()
    });
    server.run("CLUSTER ADDSLOTSRANGE 0 16383");
    server.advance(9000);
    server
}

/// Recorded from Valkey 9.1.2 with `cluster-databases 4`. The slot of `k` is 7629.
#[test]
fn a_cluster_can_have_several_databases() {
    let mut server = with_databases(4);
    for (command, reply) in [
        ("MSET {k}1 a {k}2 b", "+OK"),
        ("COPY {k}1 {k}3 DB 2", ":1"),
        ("MOVE {k}1 1", ":1"),
        ("SWAPDB 0 1", "-ERR SWAPDB is not allowed in cluster mode"),
        ("SELECT 4", "-ERR DB index is out of range"),
        ("CLUSTER COUNTKEYSINSLOT 7629", ":1"),
        ("SELECT 1", "+OK"),
        ("SET {k}4 c", "+OK"),
        ("CLUSTER COUNTKEYSINSLOT 7629", ":2"),
        ("CLUSTER GETKEYSINSLOT 7629 1", "*1 $4 {k}1"),
        (
            "CLUSTERSCAN 0-{k}-0 SLOT 7629 MATCH *4",
            "*2 $1 0 *1 $4 {k}4",
        ),
        (
            "CLUSTER FLUSHSLOTS",
            "-ERR DB must be empty to perform CLUSTER FLUSHSLOTS.",
        ),
        (
            "CLUSTER FLUSHSLOT 16384",
            "-ERR Invalid or out of range slot",
        ),
        ("CLUSTER FLUSHSLOT 7629 NOW", "-ERR syntax error"),
        ("CLUSTER FLUSHSLOT 7629 SYNC", "+OK"),
        ("INFO keyspace", "$12 # Keyspace"),
    ] {
        assert_eq!(server.run(command), reply, "{command}");
    }
    let mut one = with_databases(1);
    for command in ["SELECT", "MOVE k"] {
        let name = command.split(' ').next().unwrap();
        let reply = format!("-ERR {name} is not allowed in cluster mode");
        assert_eq!(one.run(&format!("{command} 1")), reply);
    }
}

/// Recorded from Valkey 9.1.2. The slot of `06S` is 0, that of `Qi` 1.
#[test]
fn clusterscan_walks_from_slot_to_slot() {
    let mut server = with_databases(1);
    server.run("MSET {06S}1 a {06S}2 b {06S}3 c");
    server.run("SET {Qi}4 d");
    for (words, reply) in [
        ("0", "*2 $9 0-{06S}-0 *0"),
        ("0 SLOT 1", "*2 $8 0-{Qi}-0 *0"),
        ("0-{06S}-0 COUNT 100 MATCH *4", "*2 $1 0 *1 $5 {Qi}4"),
        ("0-{Qi}-0 SLOT 1", "*2 $1 0 *1 $5 {Qi}4"),
        ("0-{Qi}-0 TYPE list", "*2 $1 0 *0"),
        (
            "0-{Qi}-0 SLOT 0",
            "-ERR Cursor slot mismatch with SLOT argument",
        ),
        (
            "0 SLOT 1 SLOT 1",
            "-ERR SLOT option can only be specified once",
        ),
        ("0 SLOT 16384", "-ERR Invalid or out of range slot"),
        ("0 COUNT", "-ERR syntax error"),
        ("1", "-ERR Invalid cursor"),
        ("0-{06S}-x", "-ERR Invalid cursor"),
    ] {
        assert_eq!(
            server.run(&format!("CLUSTERSCAN {words}")),
            reply,
            "{words}"
        );
    }
    // In small steps, every key comes once, and a cursor of another server begins its slot anew.
    let (mut cursor, mut keys) = (String::from("0"), Vec::new());
    loop {
        let reply = server.run(&format!("CLUSTERSCAN {cursor} COUNT 1"));
        let words: Vec<&str> = reply.split(' ').collect();
        keys.extend(
            words[4..]
                .iter()
                .skip(1)
                .step_by(2)
                .map(|key| String::from(*key)),
        );
        cursor = words[2].into();
        if cursor == "0" {
            break;
        }
    }
    keys.sort();
    assert_eq!(keys, ["{06S}1", "{06S}2", "{06S}3", "{Qi}4"]);
    let anew = server.run("CLUSTERSCAN abc-{06S}-99999 SLOT 0 COUNT 100");
    assert!(anew.starts_with("*2 $1 0 *3 "), "{anew}");
    // The part of a slot that another node serves is left to that.
    server.run("CLUSTER DELSLOTS 1");
    assert!(
        server
            .run("CLUSTERSCAN 0-{06S}-0 COUNT 100")
            .starts_with("*2 $8 0-{Qi}-0 *3 ")
    );
}

#[test]
fn every_slot_has_a_hash_tag() {
    for slot in 0..SLOTS {
        let tag = hash_tag(slot);
        assert!(
            (1..=3).contains(&tag.len()) && slot_of(tag.as_bytes()) == slot,
            "{slot}: {tag}"
        );
    }
    // As Valkey 9.1.2 has them.
    assert_eq!([2, 80, 16383].map(hash_tag), ["5L5", "avs", "6ZJ"]);
}

#[test]
fn what_a_slot_uses_is_counted() {
    let mut server = with_databases(2);
    server.run("SET k v");
    server.run("MULTI");
    server.run("GET k");
    server.run("EXEC");
    server.run("SELECT 1");
    server.run("SET k v");
    let told = server.run("CLUSTER SLOT-STATS ORDERBY network-bytes-in LIMIT 1");
    let figures = "$9 key-count :2 $12 memory-bytes :";
    assert!(
        told.starts_with(&format!("*1 *2 :7629 *10 {figures}")),
        "{told}"
    );
    // Two SETs of 27 bytes and a GET of 20; two times +OK and a value of 7 bytes.
    assert!(
        told.ends_with("$16 network-bytes-in :74 $17 network-bytes-out :17"),
        "{told}"
    );
    server.run("CONFIG RESETSTAT");
    server.run("CONFIG SET cluster-slot-stats-enabled net");
    let told = server.run("CLUSTER SLOT-STATS SLOTSRANGE 7629 7629");
    assert_eq!(
        told,
        "*1 *2 :7629 *6 $9 key-count :2 $16 network-bytes-in :0 $17 network-bytes-out :0"
    );
}

#[test]
fn help_names_every_subcommand_for_users() {
    let mut server = Server::cluster();
    let help = server.run("CLUSTER HELP") + " ";
    let list = server.run("COMMAND LIST FILTERBY PATTERN cluster|*");
    let mut missing: Vec<&str> = (list.split(' '))
        .filter_map(|word| word.strip_prefix("cluster|"))
        .filter(|name| !help.contains(&format!("+{} ", name.to_uppercase())))
        .collect();
    missing.sort_unstable();
    // An old name, and what nodes send each other.
    assert_eq!(
        missing,
        ["author", "peer", "slaves", "syncslots", "transfer", "users"]
    );
}

#[test]
fn cluster_commands_fail_without_cluster_mode() {
    let mut server = Server::new(Config::default());
    for command in ["CLUSTER INFO", "CLUSTER HELP", "CLUSTER RESET", "ASKING"] {
        let reply = server.run(command);
        assert_eq!(reply, "-ERR This instance has cluster support disabled");
    }
}

/// As Valkey 9.1 answers.
#[test]
fn readonly_lets_a_client_read_that_a_single_replica_would_redirect() {
    let mut server = Server::new(Config::default());
    let redirect = "-REDIRECT 10.0.0.9:7000";
    for (command, reply) in [
        ("READONLY", "+OK"),
        ("READWRITE", "+OK"),
        ("CLIENT CAPA redirect", "+OK"),
        ("REPLICAOF 10.0.0.9 7000", "+OK"),
        ("EXISTS k", redirect),
        ("READONLY", "+OK"),
        ("EXISTS k", ":0"),
        ("SET k 1", redirect),
        ("READWRITE", "+OK"),
        ("EXISTS k", redirect),
    ] {
        assert_eq!(server.run(command), reply, "{command}");
    }
}
