//! Creating series, and adding and deleting samples.

use alloc::format;
use alloc::string::String;
use reprise_test_disk::Loss;

use super::{server, talk};
use crate::engine::tests::node::config;
use crate::testing::{effects_of, engine, run};

#[test]
fn settings_are_given_at_creation_and_altered_one_by_one() {
    talk(
        &mut server("ts-retention-policy 7000\nts-duplicate-policy max\nts-chunk-size-bytes 64"),
        "TS.CREATE plain => OK
         TS.INFO plain => … retentionTime 7000 chunkCount 1 chunkSize 64 chunkType compressed duplicatePolicy max labels sourceKey nil
         TS.CREATE plain => -ERR TSDB: key already exists
         TS.CREATE labels retention 9 ENCODING uncompressed CHUNK_SIZE 128 DUPLICATE_POLICY first IGNORE 3 0.5 LABELS a 1 b 2
         TS.INFO labels => … retentionTime 9 chunkCount 1 chunkSize 128 chunkType uncompressed duplicatePolicy first labels a 1 b 2
         TS.ALTER labels RETENTION 0 LABELS c 3 => OK
         TS.INFO labels => … retentionTime 0 chunkCount 1 chunkSize 128 chunkType uncompressed duplicatePolicy first labels c 3 sourceKey
         TS.ALTER labels LABELS
         TS.INFO labels => … labels sourceKey nil rules ignoreMaxTimeDiff 3 ignoreMaxValDiff 0.5
         TS.INFO labels DEBUG => … keySelfName labels Chunks startTimestamp -1 endTimestamp -1 samples 0
         TS.CREATE late LABELS a 1 IGNORE 5 10.0
         TS.INFO late => … ignoreMaxTimeDiff 5 ignoreMaxValDiff 10",
    );
}

#[test]
fn bad_writes_get_an_error_and_create_nothing() {
    talk(
        &mut server(""),
        "TS.CREATE k RETENTION soon => -ERR TSDB: Couldn't parse RETENTION
         TS.CREATE k CHUNK_SIZE => -ERR TSDB: Couldn't parse CHUNK_SIZE
         TS.CREATE k CHUNK_SIZE 1048584 => -ERR TSDB: CHUNK_SIZE value must be a multiple of 8…
         TS.CREATE k ENCODING => -ERR wrong number of arguments for 'ts.create' command
         TS.CREATE k DUPLICATE_POLICY => -ERR TSDB: Couldn't parse DUPLICATE_POLICY
         TS.CREATE k IGNORE 5 => -ERR TSDB: Couldn't parse IGNORE
         TS.CREATE k IGNORE 5 -1 => -ERR TSDB: IGNORE arguments cannot be negative
         TS.ADD k 1 1 LABELS a (b) => -ERR TSDB: Couldn't parse LABELS
         TS.ADD k 1.5 1 => -ERR TSDB: invalid timestamp
         TS.ADD k 1 1e400 => -ERR TSDB: invalid value
         TS.INCRBY k nan => -ERR TSDB: invalid increase/decrease value
         TS.INCRBY k 1 TIMESTAMP => -ERR wrong number of arguments for 'ts.incrby' command
         TS.DECRBY k 1 TIMESTAMP -4 => -ERR TSDB: invalid timestamp, must be a nonnegative integer
         TS.MADD k 1 1 k 2 => -ERR wrong number of arguments for 'ts.madd' command
         TS.MADD k 1 1 => -ERR TSDB: the key is not a TSDB key
         DBSIZE => 0",
    );
}

#[test]
fn each_policy_chooses_its_value() {
    let refused = "-ERR TSDB: Error at upsert…";
    for (policy, of_numbers, after_nan, before_nan) in [
        ("BLOCK", None, None, None),
        ("FIRST", Some("5"), Some("3"), Some("5")),
        ("LAST", Some("3"), Some("3"), Some("5")),
        ("MIN", Some("3"), None, None),
        ("MAX", Some("5"), None, None),
        ("SUM", Some("8"), None, None),
    ] {
        for (old, new, result) in [
            ("5", "3", of_numbers),
            ("NaN", "3", after_nan),
            ("5", "nan", before_nan),
        ] {
            let (reply, value) = (result.map_or(refused, |_| "10"), result.unwrap_or(old));
            talk(
                &mut server(""),
                &format!(
                    "TS.ADD last 10 {old} DUPLICATE_POLICY {policy}
                     TS.ADD last 10 {new} => {reply}
                     TS.GET last => 10 {value}
                     TS.CREATE earlier
                     TS.MADD earlier 10 {old} earlier 20 0
                     TS.ADD earlier 10 {new} ON_DUPLICATE {policy} => {reply}
                     TS.RANGE earlier - + => 10 {value} 20 0"
                ),
            );
        }
    }
}

#[test]
fn near_samples_are_ignored_under_the_policy_last() {
    talk(
        &mut server(""),
        "TS.ADD k 100 10 DUPLICATE_POLICY LAST IGNORE 5 1
         TS.MADD k 105 11 k 106 11 k 107 12.5 k 108 nan k 90 nan => 100 106 107 108 90
         TS.ADD k 109 7
         TS.ADD k 110 7 ON_DUPLICATE MAX => 110
         TS.INCRBY k 0.5 TIMESTAMP 111 => 110
         TS.RANGE k - + => 90 NaN 100 10 106 11 107 12.5 108 NaN 109 7 110 7",
    );
}

#[test]
fn counters_go_on_from_the_last_sample() {
    talk(
        &mut server(""),
        "TS.DECRBY k 2.5 TIMESTAMP 5 LABELS a b => 5
         TS.INCRBY k 10 TIMESTAMP 5
         TS.INCRBY k 1 => 1700000000000
         TS.RANGE k - + => 5 7.5 1700000000000 8.5
         TS.INCRBY k 1 TIMESTAMP 6 => -TSDB: timestamp must be equal to or higher…
         TS.ADD k 1800000000000 nan
         TS.INCRBY k 1 TIMESTAMP 1800000000001 => -ERR TSDB: cannot increment/decrement NaN value",
    );
}

#[test]
fn retention_hides_at_once_and_deletes_with_the_next_sample() {
    talk(
        &mut server(""),
        "TS.CREATE k CHUNK_SIZE 48 UNCOMPRESSED
         TS.MADD k 1 1 k 2 2 k 3 3 k 4 4 k 50 5 k 60 6 k 70 7
         TS.ALTER k RETENTION 10
         TS.RANGE k - + => 60 6 70 7
         TS.INFO k => totalSamples 2 …
         TS.ADD k 59 1 => -ERR TSDB: Timestamp is older than retention
         TS.ALTER k RETENTION 25
         TS.RANGE k - + => 50 5 60 6 70 7
         TS.ADD k 80 8
         TS.ALTER k RETENTION 0
         TS.ADD k 2 9 => 2
         TS.RANGE k - + => 2 9 60 6 70 7 80 8
         TS.DEL k 3 70 => 2
         TS.DEL k 80 2 => 0
         TS.DEL k - + => 2
         TS.GET k =>
         EXISTS k => 1",
    );
}

#[test]
fn a_series_with_retention_stays_small() {
    let node = &mut server("");
    talk(node, "TS.CREATE k RETENTION 100");
    for batch in 0..50 {
        let samples = (batch * 200..)
            .take(200)
            .map(|n| format!(" k {n} {}", n * n % 9973));
        talk(node, &format!("TS.MADD{}", String::from_iter(samples)));
    }
    assert!(node.run("MEMORY USAGE k")[1..].parse::<u32>().unwrap() < 2600);
}

#[test]
fn a_small_series_with_labels_takes_less_than_500_bytes() {
    let e = &mut engine();
    let before = e.state.keyspace.store.bytes();
    for n in 0..200 {
        run(
            e,
            &format!("TS.CREATE sensor:{n:05} LABELS sensor_id {n} region europe-west"),
        );
        let samples = (0..12).map(|at| {
            format!(
                " sensor:{n:05} {}000 {}.{:02}",
                1_700_000_000 + at,
                20 + at % 3,
                at * 37 % 100
            )
        });
        run(e, &format!("TS.MADD{}", String::from_iter(samples)));
    }
    let each = (e.state.keyspace.store.bytes() - before) / 200;
    assert!(each < 500, "{each}");
}

#[test]
fn the_journal_depends_on_neither_clock_nor_directives() {
    let e = &mut engine();
    let create = "TS.CREATE k RETENTION 0 CHUNK_SIZE 4096 ENCODING compressed DUPLICATE_POLICY block IGNORE 0 0";
    let add = "TS.ADD k 1700000000000 1 ON_DUPLICATE block";
    assert_eq!(
        effects_of(e, "TS.ADD k * 1"),
        ["MULTI", create, add, "EXEC"]
    );
    assert_eq!(effects_of(e, "TS.ADD k 5 1"), ["TS.ADD k 5 1"]);
    assert_eq!(
        effects_of(e, "TS.MADD k 5 2 k 6 2 none 1 1"),
        ["TS.MADD k 6 2"]
    );
    assert!(effects_of(e, "TS.MADD k 5 2").is_empty());
    assert_eq!(
        effects_of(e, "TS.DECRBY k 2"),
        ["TS.DECRBY k 2 TIMESTAMP 1700000000000"]
    );
}

#[test]
fn a_restart_with_other_directives_and_another_time_gives_the_same_data() {
    let durable = "appendonly yes\nappendfsync always\n";
    let directives = "ts-compaction-policy avg:10m:0;twa:1s:1h:7m\nts-duplicate-policy last\nts-ignore-max-time-diff 3";
    let mut node = server(&format!("{durable}{directives}"));
    talk(
        &mut node,
        "TS.ADD a 1 1 LABELS retention 500
         TS.MADD a 2 1 a 15 2 a 15 3 a 400 4
         TS.INCRBY b 1
         TS.CREATE c
         TS.ADD c * 0.1",
    );
    let digest = node.run("DEBUG DIGEST");
    let other = config(&format!(
        "{durable}ts-retention-policy 1\nts-compaction-policy max:1m:0"
    ));
    let mut node = node.restart_as(other, Loss::All, 5000);
    assert_eq!(node.run("DEBUG DIGEST"), digest);
    talk(&mut node, "DEBUG RELOAD");
    assert_eq!(node.run("DEBUG DIGEST"), digest);
}

#[test]
fn writes_publish_their_events() {
    let node = &mut server("notify-keyspace-events Ed");
    node.join(1);
    node.send(1, "PSUBSCRIBE __keyevent@0__:*");
    talk(
        node,
        "TS.CREATE a
         TS.ADD b 1 1
         TS.CREATERULE a b AGGREGATION sum 10
         TS.MADD a 1 1 a 20 1
         TS.INCRBY a 1 TIMESTAMP 21
         TS.DECRBY a 1 TIMESTAMP 21
         TS.ALTER a RETENTION 0
         TS.DEL a 1 1
         TS.DELETERULE a b",
    );
    let heard =
        super::plain(&node.heard(1)).replace("pmessage __keyevent@0__:* __keyevent@0__:ts.", "");
    let expected = "create a add b createrule:src a createrule:dest b add a add:dest b add a incrby a decrby a alter a del a \
        deleterule:src a deleterule:dest b";
    assert_eq!(heard, expected);
}
