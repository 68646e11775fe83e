//! A change includes the keys that it changes without naming them, such as the destinations of a time series.

use super::commands::field;
use super::{moment, named, run, start, undo};
use reprise_tests::{Conn, Value};

const SERIES: &str = "TS.CREATE raw; TS.CREATE sums; TS.CREATERULE raw sums AGGREGATION sum 10; \
    TS.MADD raw 5 1 raw 15 2 raw 25 3 raw 35 4 raw 45 5";

fn samples(conn: &mut Conn) -> [usize; 2] {
    ["raw", "sums"].map(|key| conn.ok(&format!("TS.RANGE {key} - +")).items().len())
}

#[test]
fn a_destination_goes_back_with_its_source() {
    for (mistake, options) in [
        ("TS.DEL raw 0 29; FLUSHALL", "--to THEN"),
        ("TS.DEL raw 0 29; FLUSHALL", "--client job --since THEN"),
        (
            "TS.ADD raw 55 6; TS.DEL sums 0 9",
            "--client job --since THEN",
        ),
        ("TS.ADD raw 6 9; DEL raw sums", "--to THEN"),
        ("RENAME raw other; FLUSHDB", "--to THEN"),
        ("RENAME sums other; DEL raw", "--client job --since THEN"),
    ] {
        let Some((server, mut conn)) = start() else {
            return;
        };
        run(&mut conn, SERIES);
        let (sums, then) = (conn.ok("TS.RANGE sums - +"), moment(&mut conn));
        run(&mut named(&server, "job"), mistake);
        undo(&server, &options.replace("THEN", &then), "Left alone: 0");
        assert_eq!(conn.ok("TS.RANGE sums - +"), sums, "{mistake}");
        // The rule works again.
        conn.ok("TS.ADD raw 65 1");
        assert_eq!(samples(&mut conn), [6, 5], "{mistake}");
    }
}

#[test]
fn a_destination_has_a_history_and_is_undone_by_its_name() {
    let Some((server, mut conn)) = start() else {
        return;
    };
    run(&mut conn, SERIES);
    let then = moment(&mut conn);
    conn.ok("TS.DEL raw 0 29");
    let change = field(&conn.ok("HISTORY KEY sums"), "changes")
        .items()
        .remove(0);
    assert_eq!(field(&change, "command").text(), "ts.del");
    let first = field(&change, "effects").items().remove(0);
    assert_eq!(field(&first, "keys").items(), [Value::bulk("raw")]);
    undo(&server, &format!("--key sums --to {then}"), "Restored: 1");
    assert_eq!(samples(&mut conn), [2, 4]);
}

#[test]
fn a_destination_stays_if_its_source_does() {
    let Some((server, mut conn)) = start() else {
        return;
    };
    run(&mut conn, SERIES);
    named(&server, "job").ok("TS.ADD raw 55 6");
    conn.ok("TS.ADD raw 56 1");
    let output = undo(&server, "--client job", "Left alone: 2");
    assert!(
        output.contains("this type cannot be undone by element"),
        "{output}"
    );
    assert_eq!(samples(&mut conn), [7, 5]);
}
