//! `value-compression`.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;
use reprise_test_disk::{Disk, Loss};

use crate::engine::tests::node::{Node, config};
use crate::features::memory::evict::MemoryUse;
use crate::features::replication::tests::replica::{asked, payloads};
use crate::store::CompressionReport;

const ON: &str = "value-compression yes\n";

/// More than the default of `value-compression-idle-time`.
const IDLE_MS: u64 = 11_000;

fn start(settings: &str) -> Node {
    Node::start(config(settings), Disk::default())
}

fn report(node: &Node) -> CompressionReport {
    node.engine.invariants();
    node.engine.state.keyspace.store.compression_report()
}

fn scatter(n: u64) -> u64 {
    let n = (n + 1).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    (n ^ n >> 29).wrapping_mul(0xBF58_476D_1CE4_E5B9) >> 16
}

/// About 800 bytes of JSON. Those of one `kind` have the same names, and hardly anything repeats within one of them.
fn record(kind: u64, n: u64) -> String {
    let member = |field| {
        let name = scatter(kind << 8 | field);
        format!(
            "\"f{name:x}{:x}\":{}",
            scatter(name),
            scatter(n << 8 | field) % 1000
        )
    };
    format!(
        "{{\"n\":{n},{}}}",
        Vec::from_iter((0..25).map(member)).join(",")
    )
}

fn fill(node: &mut Node, kind: u64, keys: Range<u64>) {
    for n in keys {
        assert_eq!(node.run(&format!("SET k{n} '{}'", record(kind, n))), "+OK");
    }
}

fn holds(node: &mut Node, kind: u64, n: u64) -> bool {
    let (value, reply) = (record(kind, n), node.run(&format!("GET k{n}")));
    reply.replace("\\\"", "\"") == format!("${} {value}", value.len())
}

#[test]
fn idle_values_are_compressed_with_a_trained_dictionary() {
    let mut node = start(ON);
    fill(&mut node, 0, 0..1000);
    let (before, digest) = (
        MemoryUse!(node.engine.state).used(),
        node.run("DEBUG DIGEST"),
    );
    node.advance(9000);
    assert_eq!(report(&node).totals.values, 0);
    node.advance(2000);
    let CompressionReport { totals, .. } = report(&node);
    assert_eq!(totals.values, 1000);
    assert!(
        totals.original_bytes > 5 * totals.compressed_bytes,
        "{totals:?}"
    );
    assert!(MemoryUse!(node.engine.state).used() < before / 2);
    assert_eq!(node.info("compressed_values"), "1000");
    let saved: u64 = node.info("compression_saved_bytes").parse().unwrap();
    assert!(saved.abs_diff(before - MemoryUse!(node.engine.state).used()) < saved / 10);
    assert_eq!(node.run("DEBUG DIGEST"), digest);
    node.run("MULTI");
    assert_eq!(node.run(&format!("EXEC IFEQ k7 '{}'", record(0, 7))), "*0");
    // One pass through all keys expands none.
    assert!((0..1000).all(|n| holds(&mut node, 0, n)));
    node.advance(200);
    assert_eq!(report(&node).totals, totals);
    assert_eq!(node.info("total_compressed_hits"), "1000");

    node.run("CONFIG SET value-compression no");
    node.advance(500);
    let CompressionReport {
        totals,
        overhead_bytes,
        ..
    } = report(&node);
    assert_eq!((totals.values, overhead_bytes), (0, 0));
    assert_eq!(node.run("DEBUG DIGEST"), digest);
    assert!(!node.run("INFO").contains("compress"));

    node.run("CONFIG SET value-compression yes");
    node.advance(IDLE_MS);
    assert_eq!(report(&node).totals.values, 1000);
    node.run("FLUSHALL");
    node.advance(500);
    assert_eq!(report(&node).overhead_bytes, 0);
}

/// A recording is played by compressing again. If a change makes this fail, the player needs the earlier rules.
#[test]
fn sizes_are_the_same_on_every_platform() {
    let mut node = start(ON);
    fill(&mut node, 0, 0..200);
    node.advance(IDLE_MS);
    assert_eq!(report(&node).totals.compressed_bytes, 17_726);
}

#[test]
fn a_dictionary_is_renewed_when_the_values_change() {
    let mut node = start(ON);
    for kind in 0..3 {
        fill(&mut node, kind, 0..1500);
        node.advance(IDLE_MS);
        fill(&mut node, kind, 0..1500);
        node.advance(IDLE_MS);
        let CompressionReport {
            totals,
            dictionaries,
            counts,
            ..
        } = report(&node);
        assert!(
            totals.original_bytes > 5 * totals.compressed_bytes,
            "{kind}: {totals:?}"
        );
        assert!(
            counts.trained > kind && dictionaries <= 2,
            "{counts:?} {dictionaries}"
        );
        assert!(holds(&mut node, kind, 7));
    }
}

#[test]
fn values_in_use_stay_expanded_or_are_expanded_again() {
    let mut node = start(ON);
    fill(&mut node, 0, 0..100);
    for _ in 0..10 {
        node.advance(3000);
        assert!(holds(&mut node, 0, 1));
    }
    let CompressionReport { totals, counts, .. } = report(&node);
    assert_eq!((totals.values, counts.hits), (99, 0));
    for _ in 0..20 {
        assert!(holds(&mut node, 0, 2));
        node.advance(100);
    }
    let CompressionReport { totals, counts, .. } = report(&node);
    assert_eq!((totals.values, counts.hits), (98, 4));
    node.advance(2 * IDLE_MS);
    assert_eq!(report(&node).totals.values, 100);
}

#[test]
fn random_short_and_very_long_values_are_left_alone() {
    let mut node = start(ON);
    for n in 0..50 {
        let bytes = (0..600).map(|at| format!("\\x{:02x}", scatter(n << 16 | at) as u8));
        node.run(&format!("SET random{n} \"{}\"", String::from_iter(bytes)));
    }
    node.run(&format!("SET short {}", "s".repeat(127)));
    node.run("SETRANGE long 300000 x");
    node.advance(3 * IDLE_MS);
    let CompressionReport {
        totals,
        counts,
        overhead_bytes,
        ..
    } = report(&node);
    assert_eq!(
        (totals.values, counts.incompressible, overhead_bytes),
        (0, 50, 0)
    );
}

/// Each command finds its keys compressed on one of two servers.
#[test]
fn commands_see_no_difference() {
    let items = Vec::from_iter((0..60).map(|n| record(1, n))).join(",");
    let setup = [
        format!("SET s '{}'", record(0, 1)),
        format!("SET timed '{}' PXAT 4000000000000", record(0, 2)),
        format!("SET long '[{items}]'"),
        format!("APPEND grown '{}'", record(0, 3)),
        format!("APPEND grown '{}'", record(0, 4)),
        format!(
            "JSON.SET j:small $ '{{\"n\":1,\"text\":\"{}\"}}'",
            "Ab ".repeat(200)
        ),
        format!(
            "JSON.SET j:large $ '{{\"n\":2,\"items\":[{items}],\"text\":\"{}\"}}'",
            "Ab ".repeat(900)
        ),
        "RPUSH names s long".into(),
        "FT.CREATE idx ON JSON PREFIX 1 j: SCHEMA $.n AS n NUMERIC".into(),
    ];
    let commands = "GET s; MGET s long j:small grown; STRLEN long; GETRANGE long 5 900; GETDEL s; GETSET s x; \
        SET s x GET; SET timed x KEEPTTL; GETEX timed PERSIST; APPEND s x; APPEND long x; SETRANGE grown 3 x; \
        SETBIT s 7 1; SETBIT long 7 0; BITCOUNT long; BITFIELD s INCRBY u8 8 1; BITOP XOR d s long; INCR s; \
        LCS s timed LEN; PFADD s x; LPUSH s x; HGET j:small n; TYPE s; TYPE j:large; OBJECT ENCODING s; \
        OBJECT ENCODING j:small; PEXPIREAT s 4000000000000; PEXPIREAT j:small 4000000000000; PERSIST timed; \
        RENAME s t; RENAME j:small j:other; COPY long t; COPY j:large j:copy; MOVE grown 1; SWAPDB 0 1; DEL s j:small; \
        UNLINK long j:large; SET j:small x; DUMP s; DUMP long; DUMP j:large; SORT names BY nosort GET *; \
        SCAN 0 COUNT 100 TYPE string; INFO keysizes; JSON.GET j:large; JSON.GET j:small $.n; JSON.GET s; \
        JSON.MGET j:small j:large $.n; JSON.NUMINCRBY j:small $.n 5; JSON.SET j:large $..n 9; \
        JSON.ARRPOP j:large $.items; JSON.DEL j:large; JSON.DEBUG MEMORY j:large; DEBUG RELOAD; FLUSHDB; \
        EVAL \"redis.call('append', 's', 'x') return redis.call('mget', 's', 'long')\" 0; \
        FT.CREATE late ON JSON SCHEMA $.n AS n NUMERIC";
    let checks = "DEBUG DIGEST; FT.SEARCH idx @n:[1,9] SORTBY n; FT.SEARCH late * NOCONTENT SORTBY n; INFO keysizes";
    for command in commands.split("; ") {
        let [plain, compressed] = [("", 0), (ON, 6)].map(|(settings, expected)| {
            let mut node = start(&format!(
                "{settings}appendonly yes\nvalue-compression-idle-time 0"
            ));
            setup
                .iter()
                .for_each(|line| assert!(!node.run(line).starts_with('-'), "{line}"));
            node.advance(300);
            assert_eq!(report(&node).totals.values, expected);
            let mut seen = Vec::from([node.run(command)]);
            node.engine.invariants();
            node.advance(300);
            seen.extend(checks.split("; ").map(|check| node.run(check)));
            assert_eq!(node.run("SAVE"), "+OK");
            let mut node = node.restart(Loss::Nothing, 0);
            node.engine.invariants();
            seen.push(node.run("DEBUG DIGEST"));
            seen
        });
        assert_eq!(plain, compressed, "{command}");
    }
}

#[test]
fn a_cache_compresses_before_it_evicts_or_refuses() {
    for policy in ["allkeys-lru", "noeviction"] {
        let mut node = start(&format!("{ON}maxmemory 1mb\nmaxmemory-policy {policy}"));
        fill(&mut node, 0, 0..3000);
        assert_eq!(node.info("evicted_keys"), "0");
        assert!(
            MemoryUse!(node.engine.state).used() < (1 << 20) + 50_000 && holds(&mut node, 0, 0)
        );
        let write = |node: &mut Node, n| node.run(&format!("SET k{n} '{}'", record(0, n)));
        let refused = (3000..7000)
            .filter(|n| write(&mut node, *n) != "+OK")
            .count();
        let evicted = node.info("evicted_keys") != "0";
        assert_eq!(
            (evicted, refused > 0),
            (policy != "noeviction", policy == "noeviction")
        );
        assert!(report(&node).totals.values > 3000);
        assert!(MemoryUse!(node.engine.state).used() < (1 << 20) + 50_000);
    }
}

#[test]
fn a_tiny_cache_spends_no_memory_on_dictionaries() {
    let [plain, compressed] = ["", ON].map(|on| {
        let mut node = start(&format!(
            "{on}maxmemory 130kb\nmaxmemory-policy allkeys-lru"
        ));
        fill(&mut node, 0, 0..300);
        node.engine.state.keyspace.store.database(0).len()
    });
    assert!(compressed + 5 >= plain, "{compressed} keys, not {plain}");
}

#[test]
fn a_lower_limit_is_reached_by_compression() {
    let mut node = start("maxmemory-policy allkeys-lru");
    fill(&mut node, 0, 0..2500);
    node.run("CONFIG SET value-compression yes maxmemory 1mb");
    node.advance(1000);
    assert_eq!(node.run("DBSIZE"), ":2500");
    assert!(MemoryUse!(node.engine.state).used() <= 1 << 20);

    // Values are expanded only as far as there is room.
    node.run("CONFIG SET value-compression no");
    node.advance(1000);
    assert!(MemoryUse!(node.engine.state).used() <= 1 << 20 && report(&node).totals.values > 1000);
    assert!(node.run("INFO").contains("compression_enabled:0"));
}

#[test]
fn data_that_fits_only_compressed_is_loaded_within_the_limit() {
    let settings = format!("{ON}maxmemory 1mb\nmaxmemory-policy allkeys-lru");
    let mut node = start(&settings);
    fill(&mut node, 0, 0..3000);
    node.run("SAVE");
    let (digest, file) = (
        node.run("DEBUG DIGEST"),
        node.disk.content("dump.rdb").unwrap().to_vec(),
    );
    let mut restarted = node.restart(Loss::Nothing, 0);
    assert!(MemoryUse!(restarted.engine.state).used() <= 1 << 20);
    assert_eq!(restarted.run("DEBUG DIGEST"), digest);

    let mut replica = start(&format!("{settings}\nreplicaof 10.0.0.9 7000"));
    let (conn, _) = asked(&mut replica);
    replica.receive(
        conn,
        format!("+FULLRESYNC {} 7\r\n", "a".repeat(40)).as_bytes(),
    );
    replica.receive(conn, &payloads(&file)[0]);
    replica.advance(100);
    assert_eq!(replica.run("DEBUG DIGEST"), digest);
    assert!(MemoryUse!(replica.engine.state).used() <= 1 << 20);
}

/// 200 compressed strings `k…`, short and long, and as many documents `j…` with an index.
fn with_cold_values() -> Node {
    let mut node = start(&format!("{ON}value-compression-idle-time 0"));
    node.run("FT.CREATE idx ON JSON SCHEMA $.n AS n NUMERIC");
    for n in 0..200 {
        let text = record(0, n).repeat(if n % 10 == 0 { 8 } else { 1 });
        node.run(&format!("SET k{n} '{text}'"));
        node.run(&format!(
            "JSON.SET j{n} $ '{{\"n\":{n},\"t\":\"{}\"}}'",
            "Ab ".repeat(200)
        ));
        node.run(&format!("RPUSH names {n}"));
    }
    node.advance(1000);
    assert_eq!(report(&node).totals.values, 400);
    node
}

/// Without the check of the invariants, which reads all values.
fn figures(node: &Node) -> CompressionReport {
    node.engine.state.keyspace.store.compression_report()
}

#[test]
fn defragmentation_expands_no_value() {
    let mut node = with_cold_values();
    let (before, mut done) = (figures(&node).decompressions, Default::default());
    while !node.engine.defragment(100, &|_| true, &mut done) {}
    assert_eq!((figures(&node).decompressions, done.keys.0), (before, 401));
    assert!(node.run("FT.SEARCH idx @n:[7,7] NOCONTENT").ends_with("j7"));
}

#[test]
fn commands_over_many_keys_keep_few_expanded_copies() {
    let mut node = with_cold_values();
    let keys = String::from_iter((0..200).map(|n| format!(" k{n}")));
    let long = String::from_iter((0..20).map(|n| format!(" k{n}0 j{n}")));
    for command in [
        &format!("MGET{keys}"),
        &format!("SUNIONSTORE d{long}"),
        &format!("DEBUG DIGEST-VALUE{keys}"),
        "SORT names BY k* ALPHA GET k*",
        "SORT names GET k* STORE copies",
        "FT.SEARCH idx * LIMIT 0 200",
        "FT.CREATE late ON JSON SCHEMA $.t AS t TEXT",
        "SCAN 0 COUNT 1000 TYPE string",
        "MEMORY SCAN 0 COUNT 1000",
        "DEBUG DIGEST",
        "SAVE",
    ] {
        node.run(command);
        node.advance(10);
        assert!(figures(&node).most_copies <= 5, "{command:.30}");
    }
}

#[test]
fn old_values_stay_compressed_until_they_are_needed() {
    let mut node = with_cold_values();
    let digest = node.run("DEBUG DIGEST");
    node.join(1);
    node.join(2);
    node.run("CONFIG SET long-command-step 50 rdb-key-save-delay 1000");
    let readers = [
        (1, "SORT names GET k*"),
        (2, "FT.SEARCH idx * SORTBY n LIMIT 0 200"),
    ];
    let replies = readers.map(|(n, command)| node.send(n, command));
    // The snapshot waits for the clock, and the two readers get no further step.
    node.run("BGSAVE");
    for (n, command) in readers {
        node.feed(n, format!("{command}\r\n").as_bytes(), 0);
    }
    let before = figures(&node).decompressions;
    let keys = String::from_iter((0..200).map(|n| format!(" k{n} j{n}")));
    node.feed(0, format!("DEL{keys}\r\n").as_bytes(), 0);
    assert!(node.engine.state.keyspace.store.saved_ahead() > 300);
    assert!(figures(&node).decompressions < before + 20);
    node.advance(1000);
    assert!(readers.map(|(n, _)| node.heard(n)) == replies);
    assert_eq!(node.restart(Loss::Nothing, 0).run("DEBUG DIGEST"), digest);
}
