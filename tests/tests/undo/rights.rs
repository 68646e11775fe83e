//! What HISTORY and UNDO tell a limited user does not depend on other users' keys.

use super::commands::field;
use super::linked::mentions;
use super::servers::cluster;
use super::{recorded, run, start, undo};
use crate::group::{group_of, leader};
use reprise_tests::{Server, Value};

/// A reply without the fields that differ between any two servers.
fn comparable(reply: &Value) -> String {
    const VARYING: [&str; 10] = [
        "address",
        "client-id",
        "first",
        "label",
        "last",
        "plan",
        "previous",
        "time",
        "unbroken-since",
        "warnings",
    ];
    let Value::Array(items) = reply else {
        return format!("{reply:?}");
    };
    let is_varying = |at: usize| {
        at % 2 == 1
            && VARYING
                .iter()
                .any(|name| items[at - 1] == Value::Bulk(name.as_bytes().into()))
    };
    let kept = (0..items.len()).filter(|at| !is_varying(*at));
    format!(
        "[{}]",
        Vec::from_iter(kept.map(|at| comparable(&items[at]))).join(" ")
    )
}

#[test]
fn servers_that_differ_only_in_foreign_keys_give_the_same_answers() {
    // Each makes as many changes, and gives `app:*` the same values.
    let pasts = [
        "SET sec:a v; COPY sec:a app:copy; RENAME sec:a app:renamed; SADD sec:s m; SUNIONSTORE app:union sec:s; \
         MSET app:m 1 sec:pin 4242; MULTI; INCR app:n; LPUSH sec:l x; EXEC; RPUSH app:l 1; SORT app:l BY sec:w* STORE app:sorted; \
         SET sec:last 1",
        "SET sec:b v; COPY sec:b app:copy; RENAME sec:b app:renamed; SADD sec:t m; SUNIONSTORE app:union sec:t sec:u; \
         MSET sec:x 1 app:m 1 sec:y 2; MULTI; HSET sec:h f v; INCR app:n; DEL sec:x; EXEC; RPUSH app:l 1; SORT app:l BY sec:v* STORE app:sorted; \
         DEL sec:y",
    ];
    let mut conns = Vec::new();
    for past in pasts {
        let Some((server, mut conn)) = start() else {
            return;
        };
        run(&mut conn, past);
        run(
            &mut conn,
            "ACL SETUSER app on >pw +@all ~app:*; AUTH app pw",
        );
        conns.push((server, conn));
    }
    for question in [
        "HISTORY CHANGES",
        "HISTORY CHANGES COMMAND lpush",
        "HISTORY KEY app:copy",
        "HISTORY KEY app:m",
        "UNDO COUNT SINCE 1 KEY sec:pin",
        "UNDO COUNT SINCE 1 COMMAND set",
        "UNDO PLAN SINCE 1 KEY sec:pin",
        "UNDO PLAN SINCE 1",
        "UNDO PLAN COMMAND exec",
    ] {
        let replies = Vec::from_iter(conns.iter_mut().map(|it| comparable(&it.1.ok(question))));
        assert_eq!(replies[0], replies[1], "{question}");
    }
    let conn = &mut conns[0].1;
    assert_eq!(
        field(&conn.ok("UNDO PLAN SINCE 1"), "delete").int(),
        Some(7)
    );
    let change = field(&conn.ok("HISTORY KEY app:m"), "changes")
        .items()
        .remove(0);
    let words = field(&field(&change, "effects").items()[0], "words").items();
    assert_eq!(
        Vec::from_iter(words.iter().map(Value::text)),
        ["MSET", "app:m", "1"]
    );
}

/// The keys with the tag `{a}` are on another server, to which `via` passes the questions.
fn check_through(server: &Server, via: &str) {
    let mut conn = server.conn();
    run(
        &mut conn,
        "CLIENT FORWARD ON; ACL SETUSER app on >pw +@all ~app:*; MSET app:{a} 1 secret:{a} 2; SET secret:{a} 3; AUTH app pw",
    );
    let mut ask = |question: &str| conn.run(&format!("{via} {question}"));
    let plan = ask("UNDO PLAN SINCE 1");
    assert_eq!(field(&plan, "delete").int(), Some(1));
    let items = ask(&format!("UNDO NEXT {} 0", field(&plan, "plan").text()));
    let (changes, other) = (ask("HISTORY CHANGES"), ask("HISTORY KEY secret:{a}"));
    assert_eq!(field(&changes, "changes").items().len(), 1);
    assert!(other.text().starts_with("NOPERM"), "{other:?}");
    assert!(
        ![plan, items, changes]
            .iter()
            .any(|it| mentions(it, b"secret"))
    );
    undo(server, "--user app --pass pw --command mset", "Deleted: 1");
    run(&mut conn, "AUTH default any");
    assert_eq!(conn.ok("EXISTS app:{a} secret:{a}"), Value::Int(1));
}

#[test]
fn a_limited_user_gets_only_its_own_keys_through_other_servers() {
    let (Some(members), Some(cluster)) = (group_of(recorded), cluster()) else {
        return;
    };
    check_through(&members[(leader(&members) + 1) % 3], "");
    let owner = cluster.nodes[2].ok("CLUSTER MYID").text();
    check_through(&cluster.nodes[0], &format!("CLUSTER CALL {owner}"));
}
