//! HISTORY and UNDO, as the web page sends them.

use super::{named, run, start, values};
use reprise_tests::{Conn, Value};

#[track_caller]
pub(crate) fn field(map: &Value, name: &str) -> Value {
    let items = map.items();
    let pair = items.chunks(2).find(|pair| pair[0].text() == name);
    pair.unwrap_or_else(|| panic!("no {name} in {map:?}"))[1].clone()
}

/// A field of each change in the reply to a command.
#[track_caller]
fn column(conn: &mut Conn, line: &str, name: &str) -> Vec<Value> {
    let changes = field(&conn.ok(line), "changes").items();
    changes.iter().map(|change| field(change, name)).collect()
}

#[track_caller]
fn commands(conn: &mut Conn, line: &str) -> String {
    Vec::from_iter(column(conn, line, "command").iter().map(Value::text)).join(" ")
}

pub(crate) fn elements(value: &Value) -> String {
    if value.is_null() {
        return "-".into();
    }
    let parts = field(value, "elements")
        .items()
        .into_iter()
        .flat_map(|it| it.items());
    Vec::from_iter(parts.filter(|it| !it.is_null()).map(|it| it.text())).join(" ")
}

#[test]
fn a_key_shows_who_has_changed_it_and_how() {
    let Some((server, mut conn)) = start() else {
        return;
    };
    run(&mut conn, "FLUSHDB; HSET h a 1 b 2 c 3; SET other 1");
    run(
        &mut named(&server, "job"),
        "HSET h b 9; FLUSHALL; RPUSH h x",
    );
    for protocol in [2, 3] {
        conn.ok(&format!("HELLO {protocol}"));
        assert_eq!(
            commands(&mut conn, "HISTORY KEY h"),
            "rpush flushall hset hset"
        );
        assert_eq!(column(&mut conn, "HISTORY KEY h", "name")[0].text(), "job");
        let mut side =
            |line, name| Vec::from_iter(column(&mut conn, line, name).iter().map(elements));
        assert_eq!(
            side("HISTORY KEY h", "after"),
            ["0 x", "-", "a 1 b 9 c 3", "a 1 b 2 c 3"]
        );
        assert_eq!(side("HISTORY KEY h ELEMENTS 2", "before")[2], "b 2");
    }
    let next = field(&conn.ok("HISTORY KEY h COUNT 3"), "next").text();
    assert_eq!(
        commands(&mut conn, &format!("HISTORY KEY h BEFORE {next}")),
        "hset"
    );
}

#[test]
fn changes_are_filtered_and_shown_only_to_those_who_may_read_their_keys() {
    let Some((server, mut conn)) = start() else {
        return;
    };
    run(
        &mut conn,
        "SET mine 1; LPUSH secret 1; MULTI; SET secret 2; INCR mine; EXEC",
    );
    run(
        &mut named(&server, "job"),
        "APPEND mine 0; SELECT 1; SADD mine a",
    );
    for (filter, expected) in [
        ("", "sadd append exec lpush set"),
        ("COUNT 2", "sadd append"),
        ("CLIENT job DB 0", "append"),
        ("COMMAND set", "exec set"),
        ("KEY s* KEY nothing", "exec lpush"),
        ("NAME s*", ""),
        ("UNTIL 1", ""),
    ] {
        assert_eq!(
            commands(&mut conn, &format!("HISTORY CHANGES {filter}")),
            expected,
            "{filter}"
        );
    }
    run(
        &mut conn,
        "ACL SETUSER u on >pw +@all %R~mine %W~*; AUTH u pw",
    );
    assert_eq!(
        commands(&mut conn, "HISTORY CHANGES DB 0"),
        "append exec set"
    );
    assert!(!format!("{:?}", conn.ok("HISTORY CHANGES")).contains("secret"));
    assert!(conn.run("HISTORY KEY secret").text().starts_with("NOPERM"));
}

#[test]
fn a_client_restores_one_value_by_the_steps_of_a_plan() {
    let Some((server, mut conn)) = start() else {
        return;
    };
    run(&mut conn, "SET k* 1; SET k* 2; SET k* 3; SET k2 2");
    let id = column(&mut conn, "HISTORY KEY k*", "id")[2].text();
    let plan = field(&conn.ok(&format!("UNDO PLAN NAME k* DB 0 TO {id}")), "plan").text();
    // A plan is its user's, on any connection.
    let mut other = server.conn();
    let items = field(&other.ok(&format!("UNDO NEXT {plan} 0")), "items").items();
    assert_eq!(items.len(), 1);
    let step = field(&items[0], "steps").items()[0].items();
    assert_eq!(
        other
            .cmd(&Vec::from_iter(step.iter().map(Value::bytes)))
            .text(),
        "RESTORED"
    );
    assert_eq!(values(&mut conn, "k* k2"), "1 2");
    run(&mut other, "ACL SETUSER u on >pw +@all ~*; AUTH u pw");
    assert!(other.run(&format!("UNDO NEXT {plan} 0")).is_error());

    for line in [
        &format!("UNDO NEXT {plan} 2"),
        &format!("UNDO NEXT {plan} 0 COUNT 0"),
        "UNDO PLAN OVERWRITE",
        "UNDO PLAN KEY",
        "UNDO PLAN KEY k LABEL x",
        "UNDO COUNT KEY k OVERWRITE",
        "UNDO PLAN TO 1-999",
        "UNDO PLAN TO 18446744073709551615-18446744073709551615",
        "UNDO PLAN CHANGE 1-0",
        "UNDO PLAN SINCE -1",
        "HISTORY CHANGES DB 0 DB 1",
        "HISTORY KEY k CLIENT x",
    ] {
        assert!(conn.run(line).is_error(), "{line}");
    }
    conn.ok(&format!("UNDO END {plan}"));
    assert!(conn.run(&format!("UNDO NEXT {plan} 0")).is_error());
}
