//! `TS.READ`.

use super::{plain, server, talk};
use crate::testing::{NOW, after_ms, collect, engine, join, run, send, wait};

#[test]
fn samples_are_read_from_a_time_on() {
    talk(
        &mut server(""),
        "TS.READ s - =>
         TS.CREATE s RETENTION 25
         TS.MADD s 1 1 s 10 1 s 20 2 s 30 3
         TS.READ s - => 10 1 20 2 30 3
         TS.READ s 11 MAX_COUNT 1 => 20 2
         TS.READ s + => 30 3
         TS.READ s $ =>
         TS.READ s 20 MAX_COUNT 2 BLOCK 0 2 => 20 2 30 3
         TS.READ s x => -TSDB: invalid timestamp
         TS.READ s - BLOCK 1 => -ERR wrong number of arguments…
         TS.READ s - BLOCK -1 1 => -TSDB: BLOCK milliseconds must…
         TS.READ s - BLOCK 1 0 => -TSDB: BLOCK min_count must be a positive integer
         TS.READ s - MAX_COUNT 0 => -TSDB: MAX_COUNT must be a positive integer
         TS.READ s - BLOCK 1 2 MAX_COUNT 1 => -TSDB: BLOCK min_count must be <= MAX_COUNT
         EVAL \"return redis.call('TS.READ', 's', '$', 'BLOCK', 0, 1)\" 0 => …is not allowed…
         MULTI
         TS.READ s - BLOCK 0 4
         EXEC => …is not allowed…
         SET s text
         TS.READ s - => -WRONGTYPE…",
    );
}

#[test]
fn a_reader_waits_until_there_are_enough_samples_after_its_call() {
    let e = &mut engine();
    let [first, second, compacted] = [1, 2, 3].map(|n| join(e, n));
    for command in [
        "TS.ADD s 1 1",
        "TS.CREATE sums",
        "TS.CREATERULE s sums AGGREGATION sum 10",
    ] {
        run(e, command);
    }
    assert_eq!(send(e, first, NOW, "TS.READ s $ BLOCK 0 2"), "");
    assert_eq!(send(e, second, NOW, "TS.READ s $ BLOCK 0 1"), "");
    assert_eq!(send(e, compacted, NOW, "TS.READ sums - BLOCK 0 1"), "");
    let mut heard = |command| {
        run(e, command);
        [first, second, compacted].map(|conn| plain(&collect(e, conn)))
    };
    assert_eq!(heard("TS.ADD s 2 5"), ["", "2 5", ""]);
    assert_eq!(heard("TS.ADD s 10 7"), ["2 5 10 7", "", "0 5"]);
    e.invariants();
}

#[test]
fn a_timeout_replies_the_samples_that_there_are() {
    let e = &mut engine();
    let reader = join(e, 1);
    assert_eq!(send(e, reader, NOW, "TS.READ s - BLOCK 100 3"), "");
    run(e, "TS.ADD s 1 5");
    assert_eq!(wait(e, reader, after_ms(99)), "");
    assert_eq!(wait(e, reader, after_ms(101)), "*1 *2 :1 +5");
    assert_eq!(
        send(e, reader, after_ms(101), "TS.READ s $ BLOCK 100 1"),
        ""
    );
    assert_eq!(wait(e, reader, after_ms(300)), "*0");
    e.invariants();
}

#[test]
fn a_reader_stops_waiting_when_its_series_is_deleted() {
    let e = &mut engine();
    let reader = join(e, 1);
    for (command, expected) in [
        ("DEL s", "*0"),
        ("FLUSHALL", "*0"),
        ("SET s text", "-WRONGTYPE"),
    ] {
        assert_eq!(send(e, reader, NOW, "TS.READ s - BLOCK 0 2"), "");
        // Neither deletes anything of it.
        run(e, "FLUSHALL");
        run(e, "TS.ADD s 1 5");
        assert_eq!(collect(e, reader), "");
        run(e, command);
        assert!(collect(e, reader).starts_with(expected), "{command}");
    }
}
