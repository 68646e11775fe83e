//! What set, string and HyperLogLog commands journal, where it differs from the command itself.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::Engine;
use crate::config::{Config, DataConfig, ProtectedAction};
use crate::testing::{NOW, engine, engine_with, run, run_and_journal};

fn effects(engine: &mut Engine, command: &str) -> Vec<String> {
    run_and_journal(engine, NOW, command)
        .1
        .into_iter()
        .filter(|command| !command.starts_with("SELECT"))
        .collect()
}

#[test]
fn spop_is_journalled_as_srem() {
    let mut e = engine();
    for n in 0..700 {
        run(&mut e, &format!("SADD s {n}"));
    }
    for (command, members) in [("SPOP s", 1), ("SPOP s 5", 5), ("SPOP s 600", 600)] {
        let left = run(&mut e, "SCARD s");
        let journalled = effects(&mut e, command);
        assert_eq!(journalled.len(), 1);
        let words: Vec<&str> = journalled[0].split(' ').collect();
        assert_eq!(
            (words[0], words[1], words.len()),
            ("SREM", "s", members + 2)
        );
        assert!(
            words[2..]
                .iter()
                .all(|member| { run(&mut e, &format!("SISMEMBER s {member}")).trim() == ":0" })
        );
        let expected: usize = left.trim()[1..].parse().unwrap();
        assert_eq!(
            run(&mut e, "SCARD s").trim(),
            format!(":{}", expected - members)
        );
        e.invariants();
    }
    // As in Redis, the few that are left of a table are a listpack, even if they are integers.
    assert_eq!(run(&mut e, "OBJECT ENCODING s").trim(), "$8 listpack");
    assert_eq!(effects(&mut e, "SPOP s 1000"), ["DEL s"]);
    assert_eq!(effects(&mut e, "SPOP s 1000"), [""; 0]);
    assert_eq!(run(&mut e, "EXISTS s").trim(), ":0");
}

#[test]
fn sets_of_all_encodings_survive_a_reload() {
    let mut e = engine_with(Config {
        enable_debug_command: ProtectedAction::Yes,
        ..Config::default()
    });
    for n in 0..2000 {
        run(&mut e, &format!("SADD large member:{n}"));
    }
    run(&mut e, "SADD list a b 3");
    run(&mut e, "SADD integers 1 -70000");
    run(&mut e, "COPY large copy");
    let digest = run(&mut e, "DEBUG DIGEST");
    assert_eq!(run(&mut e, "DEBUG RELOAD").trim(), "+OK");
    assert_eq!(run(&mut e, "DEBUG DIGEST"), digest);
    for (key, encoding) in [
        ("large", "$9 hashtable"),
        ("list", "$8 listpack"),
        ("integers", "$6 intset"),
    ] {
        assert_eq!(
            run(&mut e, &format!("OBJECT ENCODING {key}")).trim(),
            encoding
        );
    }
    assert_eq!(run(&mut e, "SINTERCARD 2 large copy").trim(), ":2000");
    e.invariants();
}

#[test]
fn without_listpacks_sets_have_the_encodings_of_redis_7_0() {
    let mut e = engine_with(Config {
        data: DataConfig {
            set_max_listpack_entries: 0,
            ..DataConfig::default()
        },
        ..Config::default()
    });
    run(&mut e, "SADD s a");
    run(&mut e, "SADD i 1 2");
    assert_eq!(run(&mut e, "OBJECT ENCODING s").trim(), "$9 hashtable");
    assert_eq!(run(&mut e, "OBJECT ENCODING i").trim(), "$6 intset");
    run(&mut e, "SADD i x");
    assert_eq!(run(&mut e, "OBJECT ENCODING i").trim(), "$9 hashtable");
}

#[test]
fn conditional_writes_are_journalled_unconditionally() {
    let mut e = engine();
    assert_eq!(run(&mut e, "SET k v IFEQ v").trim(), "$-1");
    run(&mut e, "SET k v EX 100");
    assert_eq!(effects(&mut e, "SET k w IFEQ x"), [""; 0]);
    assert_eq!(
        effects(&mut e, "SET k w IFEQ v KEEPTTL"),
        ["SET k w KEEPTTL"]
    );
    assert_eq!(run(&mut e, "SET k x IFEQ w GET").trim(), "$1 w");
    assert_eq!(run(&mut e, "SET k x NX IFEQ w").trim(), "-ERR syntax error");
    assert_eq!(effects(&mut e, "DELIFEQ k w"), [""; 0]);
    assert_eq!(effects(&mut e, "DELIFEQ k x"), ["DEL k"]);
    assert_eq!(
        effects(&mut e, "MSETEX 2 a 1 b 2 PX 5"),
        [
            "MULTI",
            "SET a 1 PXAT 1700000000005",
            "SET b 2 PXAT 1700000000005",
            "EXEC"
        ]
    );
    assert_eq!(run(&mut e, "MSETEX 2 a 1 c 2 NX").trim(), ":0");
    assert_eq!(run(&mut e, "MSETEX 2 a 1 c 2 XX").trim(), ":0");
    assert_eq!(
        run(&mut e, "MSETEX 2 a 1 c").trim(),
        "-ERR wrong number of key-value pairs"
    );
    assert_eq!(
        run(&mut e, "MSETEX 0 a 1 c").trim(),
        "-ERR invalid numkeys value"
    );
}

#[test]
fn pfcount_is_journalled_when_it_caches_its_estimate() {
    let mut e = engine();
    run(&mut e, "PFADD h a b c");
    assert_eq!(effects(&mut e, "PFCOUNT h"), ["PFCOUNT h"]);
    assert_eq!(effects(&mut e, "PFCOUNT h"), [""; 0]);
    assert_eq!(effects(&mut e, "PFADD h a"), [""; 0]);
    assert_eq!(effects(&mut e, "PFCOUNT h nosuch"), [""; 0]);
    // The string grew, so the command is journalled although `OVERFLOW FAIL` prevented the increment.
    assert_eq!(
        effects(&mut e, "BITFIELD b OVERFLOW FAIL INCRBY u1 0 5"),
        ["BITFIELD b OVERFLOW FAIL INCRBY u1 0 5"]
    );
    assert_eq!(effects(&mut e, "SETBIT b 0 0"), [""; 0]);
    e.invariants();
}

#[test]
fn unions_and_differences_are_counted() {
    let mut e = engine();
    run(&mut e, "SADD a 1 2 3 x");
    run(&mut e, "SADD b 3 4 x y");
    for (command, reply) in [
        ("SUNIONCARD 2 a b", ":6"),
        ("SUNIONCARD 3 a none b", ":6"),
        ("SUNIONCARD 2 a a", ":4"),
        ("SUNIONCARD 1 none", ":0"),
        ("SUNIONCARD 2 a b LIMIT 5", ":5"),
        ("SUNIONCARD 2 a b LIMIT 2 APPROX", ":2"),
        ("SUNIONCARD 2 a b approx limit 0", ":6"),
        ("SDIFFCARD 2 a b", ":2"),
        ("SDIFFCARD 2 a a", ":0"),
        ("SDIFFCARD 2 a none", ":4"),
        ("SDIFFCARD 2 none a", ":0"),
        ("SDIFFCARD 2 a b LIMIT 1", ":1"),
        ("SDIFFCARD 2 a b APPROX", "-ERR syntax error"),
        ("SUNIONCARD 2 a b LIMIT", "-ERR syntax error"),
        ("SUNIONCARD 2 a b LIMIT -1", "-ERR LIMIT can't be negative"),
        ("SDIFFCARD 0 a", "-ERR numkeys should be greater than 0"),
        (
            "SDIFFCARD 3 a b",
            "-ERR Number of keys can't be greater than number of args",
        ),
    ] {
        assert_eq!(run(&mut e, command).replace("\\'", "'"), reply, "{command}");
    }
    // More members to remove than to look up, and the other way round.
    for n in 0..5000 {
        run(&mut e, &format!("SADD large {n} {}", n + 4000));
    }
    for (command, reply) in [
        ("SDIFFCARD 2 large a", ":8997"),
        ("SDIFFCARD 2 a large", ":1"),
        ("SDIFFCARD 4 a b b large LIMIT 7", ":0"),
        ("SUNIONCARD 2 large a", ":9001"),
        ("SUNIONCARD 2 large a LIMIT 9000", ":9000"),
    ] {
        assert_eq!(run(&mut e, command), reply, "{command}");
    }
    run(&mut e, "SUNIONSTORE other large b");
    let estimate = run(&mut e, "SUNIONCARD 2 large other APPROX");
    let estimate: usize = estimate[1..].parse().unwrap();
    assert!((9002..9300).contains(&estimate), "{estimate}");
}

/// Seen in Redis and Valkey: replicas refused what such a command had journalled.
#[test]
fn msetex_with_a_repeated_time_journals_only_the_last() {
    let effects = effects(&mut engine(), "MSETEX 1 a 1 EX 100 EX 5");
    assert_eq!(effects, ["SET a 1 PXAT 1700000005000"]);
}
