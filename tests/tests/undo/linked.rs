//! A change includes the keys that it changes without naming them, such as the destinations of a time series.

use super::commands::field;
use super::{Tool, moment, named, run, start, undo};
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
fn a_destination_has_a_history_and_goes_back_alone_only_with_overwrite() {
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
    let args = format!("--key sums --to {then}");
    undo(&server, &args, "its source does not go back with it");
    assert_eq!(samples(&mut conn), [2, 1]);
    undo(&server, &format!("{args} --overwrite"), "Restored: 1");
    assert_eq!(samples(&mut conn), [2, 4]);
}

#[test]
fn a_destination_goes_back_if_only_its_source_is_named() {
    for options in ["--client job --key raw", "--key r?w --to THEN"] {
        let Some((server, mut conn)) = start() else {
            return;
        };
        run(&mut conn, SERIES);
        let (sums, then) = (conn.ok("TS.RANGE sums - +"), moment(&mut conn));
        named(&server, "job").ok("TS.MADD raw 46 100 raw 55 6");
        undo(&server, &options.replace("THEN", &then), "Restored: 2");
        assert_eq!(conn.ok("TS.RANGE sums - +"), sums, "{options}");

        named(&server, "job").ok("TS.ADD raw 55 6");
        conn.ok("TS.ADD sums 100 1");
        undo(&server, "--client job --key raw", "Left alone: 1");
        assert_eq!(samples(&mut conn), [5, 6]);
    }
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

#[test]
fn a_destination_keeps_its_bucket_if_its_source_is_written_after_the_plan() {
    let Some((server, mut conn)) = start() else {
        return;
    };
    run(&mut conn, SERIES);
    named(&server, "job").ok("TS.ADD raw 55 6");
    undo(&server, "--client job --key sums", "Left alone: 1");
    let tool = Tool::asking(&server, "--client job");
    conn.ok("TS.ADD raw 56 1");
    let output = tool
        .answer("y")
        .ends_with(0, "Restored: 0. Deleted: 0. Left alone: 2");
    assert!(output.contains("it or its source was written"), "{output}");
    assert_eq!(samples(&mut conn), [7, 5]);
}

#[test]
fn a_limited_user_neither_parts_a_series_from_a_hidden_one_nor_learns_its_name() {
    let Some((server, mut conn)) = start() else {
        return;
    };
    for (source, destination) in [("app:s", "hidden-d"), ("hidden-s", "app:d")] {
        let series = SERIES.replace("raw", source).replace("sums", destination);
        run(&mut conn, &series);
        // The history gets the payloads of an undo.
        conn.ok(&format!("TS.ADD {source} 55 6"));
        undo(&server, "--command ts.add", "Restored: 2");
        named(&server, "job").ok(&format!("TS.ADD {source} 55 6"));
    }
    run(&mut conn, "ACL SETUSER u on >pw +@all ~app:*; AUTH u pw");
    for options in ["", "OVERWRITE"] {
        let plan = conn.ok(&format!("UNDO PLAN CLIENT job SINCE 0 {options}"));
        let counts = ["restore", "keep"].map(|name| field(&plan, name).int());
        assert_eq!(counts, [Some(0), Some(2)]);
        let id = field(&plan, "plan").text();
        assert!(!mentions_hidden(
            &conn.ok(&format!("UNDO NEXT {id} 0 KEPT"))
        ));
    }
    for question in ["CHANGES", "KEY app:s", "KEY app:d"] {
        assert!(
            !mentions_hidden(&conn.ok(&format!("HISTORY {question}"))),
            "{question}"
        );
    }
    let guess = conn.run("UNDO DELETE app:d undo-1 p none SOURCE hidden-s none");
    assert!(guess.text().starts_with("NOPERM"), "{guess:?}");
}

fn mentions_hidden(reply: &Value) -> bool {
    mentions(reply, b"hidden")
}

pub(super) fn mentions(reply: &Value, word: &[u8]) -> bool {
    match reply {
        Value::Array(items) => items.iter().any(|it| mentions(it, word)),
        Value::Bulk(bytes) => bytes.windows(word.len()).any(|it| it == word),
        _ => false,
    }
}
