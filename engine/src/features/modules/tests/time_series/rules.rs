//! Compaction rules, and what becomes of them when their keys change.

use alloc::format;
use alloc::string::String;

use super::{server, talk};
use crate::engine::tests::node::{Node, later};

fn linked(settings: &str) -> Node {
    let mut node = server(settings);
    let lines = "TS.CREATE raw DUPLICATE_POLICY LAST
        TS.CREATE sums
        TS.CREATERULE raw sums AGGREGATION sum 10
        TS.MADD raw 1 1 raw 2 2 raw 11 4";
    talk(&mut node, lines);
    node
}

#[test]
fn buckets_close_and_follow_later_changes() {
    talk(
        &mut linked(""),
        "TS.INFO raw => … sourceKey nil rules sums 10 SUM 0 ignore
         TS.INFO sums => … sourceKey raw rules ignore
         TS.GET sums => 0 3
         TS.GET sums LATEST => 10 4
         TS.REVRANGE sums - + LATEST => 10 4 0 3
         TS.RANGE sums - 9 LATEST => 0 3
         TS.MADD raw 2 20 raw 10 1 raw 35 7 raw 25 6
         TS.RANGE sums - + => 0 21 10 5 20 6
         TS.GET sums => 20 6
         TS.DEL raw 2 11 => 3
         TS.RANGE sums - + => 0 1 20 6
         TS.DEL raw 30 + => 1
         TS.RANGE sums - + => 0 1
         TS.MADD raw 26 1 raw 40 0
         TS.RANGE sums - + => 0 1 20 7
         TS.ALTER raw RETENTION 15
         TS.DEL raw 26 26 => -ERR TSDB: When a series has compactions…",
    );
}

#[test]
fn a_time_weighted_rule_reaches_to_the_samples_around_its_bucket() {
    talk(
        &mut server(""),
        "TS.CREATE raw
         TS.CREATE mean
         TS.CREATERULE raw mean AGGREGATION twa 10 5
         TS.MADD raw 0 0 raw 10 10 raw 20 20 raw 30 0
         TS.RANGE mean - + => 0 2.5 5 10 15 16.25
         TS.RANGE raw - 25 ALIGN 5 AGGREGATION twa 10 => 0 2.5 5 10 15 16.25",
    );
}

#[test]
fn rules_form_no_chains() {
    talk(
        &mut linked(""),
        "TS.CREATE other
         TS.CREATERULE other raw AGGREGATION sum 10 => -ERR TSDB: the destination key already has a dst rule
         TS.CREATERULE sums other AGGREGATION sum 10 => -ERR TSDB: the source key already has a source rule
         TS.CREATERULE raw sums AGGREGATION max 10 => -ERR TSDB: the destination key already has a src rule
         TS.CREATERULE raw other AGGREGATION min,max 10 => -ERR TSDB: CREATERULE requires exactly one aggregation type
         TS.CREATERULE raw other AGGREGATION min 10 -1 => -ERR TSDB: Couldn't parse alignTimestamp
         TS.CREATERULE raw other AGGREGATION min => -ERR wrong number of arguments…
         TS.DELETERULE raw other => -ERR TSDB: compaction rule does not exist
         TS.DELETERULE raw sums => OK
         TS.CREATERULE sums raw AGGREGATION sum 10 => OK",
    );
}

#[test]
fn a_rule_follows_rename_and_survives_a_reload() {
    talk(
        &mut linked(""),
        "RENAME raw source
         RENAME sums totals
         DEBUG RELOAD
         TS.MADD source 12 1 source 20 0
         TS.RANGE totals - + => 0 3 10 5
         TS.INFO totals => … sourceKey source
         RENAME source totals
         TS.INFO totals => … sourceKey nil rules ignore
         TS.ADD totals 30 0
         TS.RANGE totals 20 + => 20 0 30 0",
    );
}

#[test]
fn a_rule_ends_with_either_key_and_is_not_copied() {
    let restore =
        "EVAL \"redis.call('RESTORE', 'sums', 0, redis.call('DUMP', 'sums'), 'REPLACE')\" 0";
    for change in [
        "DEL sums\nTS.ADD sums 0 3",
        "PEXPIRE sums 1",
        "COPY raw copy\nRENAME copy raw",
        "COPY sums copy\nRENAME copy sums",
        restore,
    ] {
        let node = &mut linked("");
        talk(node, change);
        node.advance(2);
        talk(
            node,
            "TS.INFO raw => … rules ignore
             TS.ADD sums 0 3 ON_DUPLICATE LAST
             TS.ADD raw 50 1
             TS.RANGE sums - + LATEST => 0 3
             TS.DELETERULE raw sums => -ERR TSDB: compaction rule does not exist
             TS.CREATERULE raw sums AGGREGATION max 10
             TS.INFO raw => … rules sums 10 MAX 0 ignore",
        );
    }
}

#[test]
fn the_policy_gives_rules_to_series_that_a_sample_creates() {
    talk(
        &mut server("ts-compaction-policy max:10m:1h;std.p:1s:0:3m;min:10m:0\nts-encoding uncompressed"),
        "TS.CREATE plain
         SET k_MIN_10 taken
         TS.INCRBY k 5 TIMESTAMP 1 LABELS room a
         TS.INFO k => … rules k_MAX_10 10 MAX 0 k_STD.P_1000_3 1000 STD.P 3 ignore
         TS.INFO k_MAX_10 => … retentionTime 3600000 chunkCount 1 chunkSize 4096 chunkType uncompressed
         TS.ADD k 10 1
         TS.MGET WITHLABELS FILTER aggregation=MAX => k_MAX_10 room a aggregation MAX time_bucket 10 0 5
         DBSIZE => 5",
    );
}

#[test]
fn a_write_to_the_source_fails_a_watch_of_the_destination() {
    let node = &mut linked("");
    node.join(1);
    node.send(1, "WATCH sums");
    talk(node, "TS.ADD raw 20 1");
    node.send(1, "MULTI");
    assert_eq!(node.send(1, "EXEC"), "*-1");
}

#[test]
fn the_debugger_rolls_back_the_keys_that_a_rule_writes() {
    let node = &mut linked("ts-compaction-policy max:10m:0");
    let before = node.run("DEBUG DIGEST");
    node.join(1);
    node.send(1, "SCRIPT DEBUG YES");
    node.send(
        1,
        "EVAL \"redis.call('TS.ADD', 'new', 1, 1) return redis.call('TS.ADD', 'raw', 20, 1)\" 0",
    );
    assert!(node.send(1, "continue").ends_with(":20"));
    assert_eq!(node.run("DEBUG DIGEST"), before);
    node.engine.invariants();
}

#[test]
fn nobody_sees_a_destination_in_the_middle_of_a_script() {
    use crate::testing::{NOW, collect, engine, join, run, send};
    let e = &mut engine();
    for line in [
        "TS.ADD raw 1 1",
        "TS.CREATE sums",
        "TS.CREATERULE raw sums AGGREGATION sum 10",
        "TS.ADD raw 2 1",
    ] {
        run(e, line);
    }
    run(
        e,
        &format!(
            "RPUSH list{}",
            String::from_iter((0..500).map(|n| format!(" {n}")))
        ),
    );
    e.state.config.long_command_step = 10;
    let (first, second) = (join(e, 1), join(e, 2));
    let script = "redis.call('TS.ADD', 'raw', 10, 1) redis.call('LRANGE', 'list', 0, -1) redis.call('TS.ADD', 'raw', 20, 1)";
    send(e, first, NOW, &format!("EVAL \"{script}\" 0"));
    assert!(e.state.suspended.interleaving.is_some());
    assert_eq!(send(e, second, NOW, "TS.GET sums"), "");
    run(e, "PING");
    run(e, "PING");
    assert_eq!(collect(e, second), "*2 :10 +1");
}

#[test]
fn long_corrections_and_deletions_go_in_steps_to_the_same_result() {
    let filled = |step| {
        let mut node = server(&format!(
            "long-command-step {step}\nenable-debug-command yes"
        ));
        let samples = String::from_iter((0..900).map(|n| format!(" raw {n} {}", n % 17)));
        let lines = format!(
            "TS.CREATE raw DUPLICATE_POLICY SUM
             TS.CREATE mean
             TS.CREATE each CHUNK_SIZE 48 UNCOMPRESSED
             TS.CREATERULE raw mean AGGREGATION twa 300
             TS.CREATERULE raw each AGGREGATION max 1
             TS.MADD{samples}"
        );
        talk(&mut node, &lines);
        node.join(1);
        node
    };
    for command in [
        "TS.ADD raw 5 1.5",
        "TS.ADD raw 899 1.5 ON_DUPLICATE LAST",
        "TS.INCRBY raw 2 TIMESTAMP 899",
        "TS.MADD raw 901 1 raw 7 2 raw x 1 none 1 1 raw 900 3 each 7 9 raw 7 nan raw 310 4",
        "TS.DEL raw 10 10",
        "TS.DEL raw 0 599",
        "TS.DEL raw 600 +",
    ] {
        let (mut at_once, mut in_steps) = (filled(0), filled(100));
        let before = in_steps.run("DEBUG DIGEST");
        in_steps.hold = true;
        assert_eq!(in_steps.run(command), "", "{command}");
        assert_eq!(in_steps.send(1, "DEBUG DIGEST"), before);
        assert_eq!(in_steps.send(1, "TS.ADD raw 950 1"), "");
        in_steps.hold = false;
        in_steps.settle();
        assert_eq!(in_steps.heard(0), at_once.run(command), "{command}");
        assert_eq!(in_steps.heard(1), at_once.run("TS.ADD raw 950 1"));
        assert_eq!(in_steps.run("DEBUG DIGEST"), at_once.run("DEBUG DIGEST"));
        in_steps.engine.invariants();
    }
}

#[test]
fn a_correction_in_steps_has_the_time_at_which_it_began() {
    let mut node = server("long-command-step 100");
    let now = node.now.unix_ms();
    let samples = String::from_iter((now - 450..now + 450).map(|time| format!(" raw {time} 1")));
    let lines = format!(
        "TS.CREATE raw DUPLICATE_POLICY SUM
         TS.CREATE sum
         TS.CREATERULE raw sum AGGREGATION sum {}
         TS.MADD{samples}",
        2 * now
    );
    talk(&mut node, &lines);
    node.hold = true;
    assert_eq!(node.run("TS.ADD raw * 5"), "");
    (node.now, node.hold) = (later(node.now, 1000), false);
    node.settle();
    assert_eq!(node.heard(0), format!(":{now}"));
    talk(&mut node, "TS.GET sum LATEST => 0 905");
}
