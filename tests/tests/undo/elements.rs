//! Keys that other clients have written, too, are undone element by element.

use super::commands::{elements, field};
use super::servers::cluster;
use super::{Tool, named, recorded, run, start, undo, values};
use crate::group::{group_of, leader};
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Conn, Server, Value};

const JOB: &str = "--client job --since 10m";

/// A reply as words.
#[track_caller]
fn read(conn: &mut Conn, line: &str) -> String {
    let word = |it: &Value| match it.int() {
        _ if it.is_null() => "-".into(),
        Some(number) => number.to_string(),
        None => it.text(),
    };
    match conn.ok(line) {
        Value::Array(items) => Vec::from_iter(items.iter().map(word)).join(" "),
        other => word(&other),
    }
}

/// Runs the commands of a story, of which those after a `!` are the job's.
fn play(server: &Server, story: &str) {
    let (mut shop, mut job) = (named(server, "shop"), named(server, "job"));
    for line in story.split("; ") {
        match line.strip_prefix('!') {
            Some(line) => drop(job.ok(line)),
            None => drop(shop.ok(line)),
        }
    }
}

/// What has happened to a key; how it is read; and what that gives after the undo.
#[rustfmt::skip] // a table
const CASES: &[[&str; 3]] = &[
    ["HSET @ a 1 b 2 c 3; !HSET @ a 0 b 0 new 0; !HDEL @ c; HSET @ b shop d 4", "HMGET @ a b c d new", "1 shop 3 4 -"],
    ["HSET @ a 1 b 2; !HSET @ a 0; HSET @ c 3; !HSET @ b 0", "HMGET @ a b c", "1 2 3"],
    ["HSET @ a 1 b 2; !HSET @ a 0 b 0; HSET @ a 0", "HMGET @ a b", "0 2"],
    ["HSET @ a 1 b 2; !DEL @; HSET @ b shop", "HMGET @ a b", "1 shop"],
    ["HSET @ a 1 b 2; !HSET @ a 0; DEL @; HSET @ c 3", "HMGET @ a b c", "- - 3"],
    ["HSET @ a 1 b 2; PEXPIREAT @ 4000000000000; !HDEL @ a; HDEL @ b", "PEXPIRETIME @", "4000000000000"],
    ["HSETEX @ PXAT 4000000000000 FIELDS 1 a 1; !HSET @ a 0; HSET @ b 2", "HPEXPIRETIME @ FIELDS 2 a b", "4000000000000 -1"],
    ["HSET @ a 1; !EXPIRE @ 1000; HSET @ b 2", "TTL @", "-1"],
    ["SADD @ a b; !SADD @ x y; !SREM @ a; SADD @ c y", "SMISMEMBER @ a b c x y", "1 1 1 0 1"],
    ["ZADD @ 1 a 2 b 3 c 4 d; !ZREMRANGEBYSCORE @ 2 3; !ZADD @ 9 a 9 x; ZADD @ 5 e; ZPOPMIN @", "ZRANGE @ 0 -1 WITHSCORES", "a 1 b 2 c 3 e 5"],
    ["SET @ 10; !INCRBY @ 5; INCR @; !DECRBY @ 2; INCR @", "GET @", "12"],
    ["SET @ 10; !INCR @; DECR @", "GET @", "9"],
    ["SET @ 10; !INCR @; SET @ 50; INCR @", "GET @", "51"],
    ["SET @ 10; !SET @ 0; INCR @", "GET @", "1"],
    ["SET @ 10.5; !INCRBYFLOAT @ 0.1; INCRBYFLOAT @ 0.2", "GET @", "10.7"],
    ["HSET @ n 10; !HINCRBY @ n 5; !HINCRBY @ new 1; HINCRBY @ n 1", "HMGET @ n new", "11 -"],
    ["ZADD @ 10 a; !ZINCRBY @ 2.5 a; ZADD @ INCR 1 a", "ZSCORE @ a", "11"],
    [r#"JSON.SET @ $ {"a":1,"o":{"x":1,"y":2}}; !JSON.SET @ $ {"a":0,"o":{"x":0,"y":0},"z":0}; JSON.SET @ $.o.y 7"#, "JSON.GET @", r#"{"a":1,"o":{"x":1,"y":7}}"#],
    [r#"JSON.SET @ $ {"u":[{"r":1},{"r":2}]}; !JSON.SET @ $.u[0].r 0; JSON.SET @ $.u[1].r 7; JSON.ARRAPPEND @ $.u 3"#, "JSON.GET @", r#"{"u":[{"r":1},{"r":7},3]}"#],
    [r#"JSON.SET @ $ {"u":[{"r":0},{"r":2},{"r":0}]}; !JSON.SET @ $.u[1].r 0; JSON.DEL @ $.u[0]"#, "JSON.GET @", r#"{"u":[{"r":0},{"r":0}]}"#],
    [r#"JSON.SET @ $ {"n":1,"o":{"x":1,"y":2}}; !JSON.DEL @ $.o.y; !JSON.SET @ $.o.x 0; !JSON.DEL @ $.o; !JSON.NUMINCRBY @ $.n 5; JSON.NUMINCRBY @ $.n 1"#, "JSON.GET @", r#"{"n":2,"o":{"x":1,"y":2}}"#],
    [r#"JSON.SET @ $ {"a":1,"b":2}; !JSON.MERGE @ $ {"a":0,"c":0}; JSON.MERGE @ $ {"b":7}"#, "JSON.GET @", r#"{"a":1,"b":7}"#],
    [r#"JSON.SET @ $ {"u":[{"r":1},{"r":2}]}; !JSON.SET @ $ {"u":[{"r":0},{"r":2}]}; JSON.SET @ $.u[1].r 7"#, "JSON.GET @", r#"{"u":[{"r":1},{"r":7}]}"#],
    [r#"JSON.SET @ $ {"u":[1,2,3]}; !JSON.SET @ $.u [2,1,3]; JSON.SET @ $.u[0] 7"#, "JSON.GET @", r#"{"u":[7,1,3]}"#],
    ["SET @ v; BLESS SET @ NO-EVICT; !DEL @", "BLESS GET @", "NO-EVICT"],
    ["SET @ v; BLESS SET @ NO-EVICT; !BLESS CLEAR @ NO-EVICT", "BLESS GET @", "NO-EVICT"],
    ["SET @ v; !BLESS SET @ NO-EVICT", "BLESS GET @", ""],
    ["SADDEX @ PXAT 4000000000000 MEMBERS 1 a; !SPERSIST @ MEMBERS 1 a; SADD @ b", "SPEXPIRETIME @ MEMBERS 2 a b", "4000000000000 -1"],
    ["BITCONVERT @; SETBIT @ 7 1; !SETBIT @ 9 1", "BITRANGEINTARRAY @ 0 -1", "7"],
    ["PHSET @ /p FIELDS 1 f 1; !PHPATHDEL @ /p", "PHGETALL @ /p", "f 1"],
    ["RPUSH @ a; !RPUSH @ x; RPUSH @ b", "LRANGE @ 0 -1", "a x b"],
];

fn play_cases(server: &Server) {
    for (at, [story, ..]) in CASES.iter().enumerate() {
        play(server, &story.replace('@', &format!("k{at}")));
    }
}

#[track_caller]
fn check_cases(conn: &mut Conn) {
    for (at, [story, line, expected]) in CASES.iter().enumerate() {
        let line = line.replace('@', &format!("k{at}"));
        assert_eq!(read(conn, &line), *expected, "{story}");
    }
}

#[test]
fn only_the_elements_that_others_have_written_are_left_alone() {
    let Some((server, mut conn)) = start() else {
        return;
    };
    play_cases(&server);
    let before = conn.ok("MGET k10 k11 k14");
    let output = undo(&server, JOB, "Only in part");
    check_cases(&mut conn);
    undo(&server, JOB, "There is nothing to undo");
    check_cases(&mut conn);

    let label = output.split_whitespace().last().unwrap();
    for _ in 0..2 {
        undo(&server, &format!("--client {label}"), "");
        assert_eq!(conn.ok("MGET k10 k11 k14"), before);
    }
    undo(&server, JOB, "Done");
    check_cases(&mut conn);
}

#[test]
fn the_preview_shows_the_elements_and_why_a_list_has_none() {
    let Some((server, mut conn)) = start() else {
        return;
    };
    play(
        &server,
        "HSET h a 1 b 2 n 10; !HSET h a 0 b 0 new 0; !HINCRBY h n 5; HSET h b shop; !RPUSH l x; RPUSH l y",
    );
    let shown = Tool::start(&server, &format!("{JOB} --dry-run")).ends_with(0, "Only in part: 1");
    for line in [
        "restore     h (hash): element by element",
        "restore     a: 0 -> 1",
        "restore     n: 15 -> 10 (takes back increments of 5)",
        "delete      new",
        "leave alone b (it was written since, by HSET of shop)",
        "leave alone l (list): it was written since, by RPUSH of shop; it cannot be undone by element, because its order",
    ] {
        assert!(shown.contains(line), "{line}\n{shown}");
    }
    assert_eq!(read(&mut conn, "HMGET h a n"), "0 15");
}

#[test]
fn a_flush_is_undone_around_later_writes_of_fields() {
    let Some((server, mut conn)) = start() else {
        return;
    };
    let fields = String::from_iter((0..1200).map(|n| format!(" f{n} {n}")));
    play(
        &server,
        &format!("HSET h{fields}; !FLUSHALL; HSET h f7 shop"),
    );
    undo(
        &server,
        "--command flushall",
        "Restored: 1. Deleted: 0. Left alone: 0",
    );
    assert_eq!(read(&mut conn, "HLEN h"), "1200");
    assert_eq!(read(&mut conn, "HMGET h f7 f1199"), "shop 1199");
}

#[test]
fn writes_between_the_plan_and_its_steps_stay() {
    let Some((server, mut conn)) = start() else {
        return;
    };
    play(
        &server,
        "HSET h a 1 b 2 c 3; MSET hot 0 reset 0; !HSET h a 0 b 0; !HDEL h c; !INCRBY hot 5; !INCRBY reset 5; \
         HSET h d 4; INCR hot; INCR reset",
    );
    let tool = Tool::asking(&server, JOB);
    run(
        &mut conn,
        "HSET h b 0 c new e 5; HDEL h c; INCR hot; SET reset 5; INCR reset",
    );
    (tool.answer("y")).ends_with(
        0,
        "h (hash): some of its elements were written during the undo",
    );
    assert_eq!(read(&mut conn, "HMGET h a b c d e"), "1 0 - 4 5");
    assert_eq!(values(&mut conn, "hot reset"), "2 6");
}

#[test]
fn an_increment_is_taken_back_once() {
    let Some((server, mut conn)) = start() else {
        return;
    };
    play(&server, "SET n 100; !INCR n; INCR n");
    // Two people at once, while the counter comes back to the number that both have seen.
    let [first, second] = [(); 2].map(|()| Tool::asking(&server, JOB));
    first.answer("y").ends_with(0, "Restored: 1");
    conn.ok("INCR n");
    second.answer("y").ends_with(0, "Restored: 0");
    undo(&server, JOB, "There is nothing to undo");
    assert_eq!(values(&mut conn, "n"), "102");

    // An undo of another client's increment of the same size is not the job's.
    play(&server, "!INCR n; INCR n");
    undo(&server, "--client shop", "Restored: 1");
    conn.ok("INCR n");
    undo(&server, JOB, "Restored: 1");
    assert_eq!(values(&mut conn, "n"), "103");

    // The increment does not count again when the number that the job has left is put back.
    play(&server, "SET m 100; !INCR m; INCR m");
    undo(&server, JOB, "Restored: 1");
    play(&server, "SET m 0");
    undo(&server, "--client shop", "Restored: 1");
    undo(&server, JOB, "There is nothing to undo");
    assert_eq!(values(&mut conn, "m"), "101");
}

/// While nothing is recorded, the increments are taken back and others add as much.
#[test]
fn an_increment_is_not_taken_back_across_a_gap() {
    let Some((server, mut conn)) = start() else {
        return;
    };
    play(
        &server,
        "MSET alone 10 shared 10; HSET h n 10 f good; !INCR alone; !INCR shared; INCR shared; !HINCRBY h n 1; !HSET h f bad",
    );
    run(&mut conn, "HISTORY INFO; CONFIG SET record no");
    until(SOON, "nothing is recorded", || {
        conn.info("recording", "record_status") == "off"
    });
    run(
        &mut conn,
        "DECR alone; INCR alone; DECR shared; INCR shared; HINCRBY h n -1; HINCRBY h n 1; CONFIG SET record yes",
    );
    until(SOON, "it records again", || {
        conn.info("recording", "record_status") == "recording"
    });
    let output = undo(&server, JOB, "Restored: 1. Deleted: 0. Left alone: 2");
    assert!(output.contains("where the recording has a gap"), "{output}");
    assert_eq!(values(&mut conn, "alone shared"), "11 12");
    assert_eq!(read(&mut conn, "HMGET h n f"), "11 good");
}

#[test]
fn a_limited_user_needs_the_rights_of_a_whole_undo_and_removals_work_on_a_full_server() {
    let Some((server, mut conn)) = start() else {
        return;
    };
    play(
        &server,
        "HSET my:h a 1; !HSET my:h a 0; !SADD my:s x; !HSET secret a hidden; HSET my:h b 2; SADD my:s y; HSET secret b 2",
    );
    let args = format!("--user u -a pw {JOB} --yes");
    conn.ok("ACL SETUSER u on >pw +@all -restore ~my:*");
    Tool::start(&server, &args).ends_with(1, "NOPERM");
    run(&mut conn, "ACL SETUSER u +restore; CONFIG SET maxmemory 1");
    Tool::start(&server, &args).ends_with(1, "OOM");
    assert_eq!(read(&mut conn, "SMEMBERS my:s"), "y");
    conn.ok("CONFIG SET maxmemory 0");
    let output = Tool::start(&server, &args).ends_with(0, "Restored: 1");
    assert!(
        !output.contains("secret") && !output.contains("hidden"),
        "{output}"
    );
    assert_eq!(read(&mut conn, "HMGET my:h a b"), "1 2");
    assert_eq!(read(&mut conn, "HGET secret a"), "hidden");
}

#[test]
fn a_write_between_two_bad_ones_is_reported_and_can_be_overwritten() {
    let Some((server, mut conn)) = start() else {
        return;
    };
    play(&server, "RPUSH l a; !RPUSH l x; RPUSH l b; !RPUSH l y");
    let plan = conn.ok("UNDO PLAN CLIENT job SINCE 0");
    assert_eq!(field(&plan, "partial").int(), Some(1));
    undo(&server, JOB, "Only in part: 1");
    assert_eq!(read(&mut conn, "LRANGE l 0 -1"), "a x b");
    undo(&server, JOB, "an earlier change stays");
    undo(&server, &format!("{JOB} --overwrite"), "Restored: 1");
    assert_eq!(read(&mut conn, "LRANGE l 0 -1"), "a");
}

#[test]
fn a_filter_without_a_wildcard_is_one_key() {
    let Some((server, mut conn)) = start() else {
        return;
    };
    play(&server, "!MSET ord:1 x ord:10 x ORD:1x x ORD:1 x");
    undo(&server, "--key ord:1 --since 10m", "Deleted: 1.");
    assert_eq!(values(&mut conn, "ord:1 ord:10 ORD:1x ORD:1"), "- x x x");
}

#[test]
fn a_group_takes_elements_back_once_across_a_failover() {
    let Some(mut servers) = group_of(recorded) else {
        return;
    };
    let first = leader(&servers);
    play_cases(&servers[first]);
    undo(&servers[(first + 1) % 3], JOB, "Done");
    servers[first].ok("WAIT 2 0");
    servers[first].kill();
    let second = leader(&servers);
    check_cases(&mut servers[second].conn());
    play(&servers[second], "INCRBY k10 3; !INCR k10; INCR k10");
    undo(&servers[3 - first - second], JOB, "Restored: 1. Deleted: 0");
    assert_eq!(values(&mut servers[second].conn(), "k10 k11"), "16 9");
}

#[test]
fn a_cluster_undoes_elements_and_keeps_their_history_when_the_slot_moves() {
    let Some(cluster) = cluster() else { return };
    let nodes = &cluster.nodes;
    // The slot of this tag is 3300.
    play(
        &nodes[0],
        "HSET {b}h a 1 b 2; !HSET {b}h a 0; HSET {b}h b shop; !INCRBY {b}n 5; INCR {b}n",
    );
    undo(&nodes[1], &format!("{JOB} --key {{b}}n"), "Restored: 1");
    play(
        &nodes[0],
        "HSET {b}sum n 10; !HINCRBY {b}sum n 5; HSET {b}sum other 1; HSET {b}own f old; !HSET {b}own f bad; \
         SET {b}count 10; !INCR {b}count; !SET {b}text bad",
    );
    move_slots(nodes, 0, 2);
    let history = nodes[0].ok("HISTORY CHANGES NAME {b}h DB 0 ELEMENTS 10");
    let changes = field(&history, "changes").items();
    let after = Vec::from_iter(changes.iter().map(|it| elements(&field(it, "after"))));
    assert_eq!(after, ["-", "a 0 b shop", "a 0 b 2", "a 1 b 2"]);
    assert!(
        nodes[0]
            .run("HISTORY CHANGES KEY * DB 0 ELEMENTS 10")
            .is_error()
    );

    let mut owner = nodes[2].conn();
    run(
        &mut owner,
        "HSET {b}h c 3; INCRBY {b}n 5; HSET {b}own later 1; SET {b}text good",
    );
    let output = undo(&nodes[1], JOB, "Restored: 4. Deleted: 0. Left alone: 1");
    assert!(
        output.contains("it was written since its slot has moved"),
        "{output}"
    );
    assert_eq!(read(&mut owner, "HMGET {b}own f later"), "old 1");
    assert_eq!(read(&mut owner, "HMGET {b}sum n other"), "10 1");

    // The counters come back to the numbers that they left with.
    run(&mut owner, "HINCRBY {b}sum n 5; INCR {b}count");
    undo(
        &nodes[1],
        JOB,
        "an earlier undo has written it since its slot has moved",
    );
    assert_eq!(read(&mut owner, "HGET {b}sum n"), "15");
    assert_eq!(values(&mut owner, "{b}count {b}text"), "11 good");
    assert_eq!(read(&mut owner, "HMGET {b}h a b c"), "1 shop 3");
    assert_eq!(values(&mut owner, "{b}n"), "6");
}

/// Moves the slots up to 4000, which have all keys of the first node.
fn move_slots(nodes: &[Server], from: usize, to: usize) {
    let target = nodes[to].ok("CLUSTER MYID").text();
    let keys = nodes[from].ok("KEYS *").items();
    nodes[from].ok(&format!(
        "CLUSTER MIGRATESLOTS SLOTSRANGE 0 4000 NODE {target}"
    ));
    until(SOON * 3, "all know that the slots have moved", || {
        let knows = |node: &Server| {
            let lines = node.ok("CLUSTER NODES").text();
            (lines.lines()).any(|it| it.starts_with(&target) && it.contains(" 0-"))
        };
        nodes.iter().all(knows)
    });
    // The old node hides the keys at once, and deletes them in the background.
    let has_left = |key: &Value| {
        let page = nodes[from].ok(&format!("HISTORY CHANGES NAME {} COUNT 1", key.text()));
        let effects = field(&field(&page, "changes").items()[0], "effects").items();
        field(&effects[0], "cause").text() == "migration"
    };
    until(SOON * 3, "it has recorded that", || {
        keys.iter().all(has_left)
    });
}

#[test]
fn an_increment_is_taken_back_once_wherever_its_slot_goes() {
    let Some(cluster) = cluster() else { return };
    let nodes = &cluster.nodes;
    play(
        &nodes[0],
        "SET {b}c 10; !INCRBY {b}c 5; HSET {b}h n 10; !HINCRBY {b}h n 5",
    );
    move_slots(nodes, 0, 2);
    undo(&nodes[1], JOB, "Restored: 2");
    // The counters come back to the numbers that they left with.
    run(&mut nodes[2].conn(), "INCRBY {b}c 5; HINCRBY {b}h n 5");
    for (from, to) in [(2, 2), (2, 1), (1, 0)] {
        if from != to {
            move_slots(nodes, from, to);
        }
        undo(&nodes[1], JOB, "Left alone: 2");
        let owner = &mut nodes[to].conn();
        assert_eq!(
            [read(owner, "GET {b}c"), read(owner, "HGET {b}h n")],
            ["15", "15"]
        );
    }
}

#[test]
fn a_counter_that_has_moved_is_left_alone_if_its_new_node_cannot_tell_of_earlier_undos() {
    let Some(cluster) = cluster() else { return };
    let nodes = &cluster.nodes;
    play(
        &nodes[0],
        "MSET {b}c 10 {b}text good; !INCRBY {b}c 5; !SET {b}text bad",
    );
    move_slots(nodes, 0, 2);
    nodes
        .iter()
        .for_each(|it| drop(it.ok("ACL SETUSER u on >pw +@all -history ~*")));
    let (why, owner) = (
        "cannot tell whether its increments were taken back",
        &mut nodes[2].conn(),
    );
    undo(&nodes[1], &format!("--user u -a pw {JOB}"), why);
    assert_eq!(values(owner, "{b}c {b}text"), "15 good");

    // A shard that does not record is left out of the plan, so the tool fails.
    owner.ok("CONFIG SET record no");
    Tool::start(&nodes[1], &format!("{JOB} --yes")).ends_with(1, why);
    assert_eq!(values(owner, "{b}c"), "15");
    owner.ok("CONFIG SET record yes");
    undo(
        &nodes[1],
        &format!("{JOB} --key {{b}}c --overwrite"),
        "Restored: 1",
    );
    assert_eq!(values(owner, "{b}c"), "10");
}
