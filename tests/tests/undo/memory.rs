//! Questions to the recording keep the process within `maxmemory` and its headroom.

use super::commands::{elements, field};
use super::{recorded, run};
use reprise_tests::server::subject_is_oracle;
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Conn, Server, Value};
use std::fs;

const MB: u64 = 1 << 20;
const HEADROOM_BYTES: u64 = 48 * MB;

/// A process that has used up its headroom, as the code of an unoptimised one does, may still grow by this much.
const GROWTH_BYTES: u64 = 26 * MB;

/// A figure of the kernel's. That of `INFO` may be older than the last write.
fn status_bytes(server: &Server, name: &str) -> u64 {
    let status = fs::read_to_string(format!("/proc/{}/status", server.pid().unwrap())).unwrap();
    let line = status.lines().find_map(|it| it.strip_prefix(name));
    let kilobytes = line.unwrap().trim().trim_end_matches(" kB");
    kilobytes.parse::<u64>().unwrap() << 10
}

#[track_caller]
fn check_peak(server: &Server, maxmemory: u64, work: impl FnOnce()) {
    let peak_bytes = || status_bytes(server, "VmHWM:");
    fs::write(format!("/proc/{}/clear_refs", server.pid().unwrap()), "5").unwrap();
    let bound = (maxmemory + HEADROOM_BYTES).max(peak_bytes() + GROWTH_BYTES);
    work();
    let peak = peak_bytes();
    assert!(peak < bound, "{peak} bytes, and not below {bound}");
}

fn await_recording(conn: &mut Conn) {
    until(SOON * 3, "it records", || {
        conn.info("recording", "record_status") == "recording"
    });
}

/// Makes a plan, and carries it out. Returns the replies to its steps.
fn undo(conn: &mut Conn, filter: &str) -> Vec<String> {
    let plan = field(&conn.ok(&format!("UNDO PLAN {filter}")), "plan").text();
    let (mut replies, mut cursor) = (Vec::new(), Some(0));
    while let Some(at) = cursor {
        let page = conn.ok(&format!("UNDO NEXT {plan} {at}"));
        for item in field(&page, "items").items() {
            for step in field(&item, "steps").items() {
                let words = step.items();
                let words = Vec::from_iter(words.iter().map(Value::bytes));
                replies.push(conn.cmd(&words).text());
            }
        }
        cursor = field(&page, "next").int();
    }
    replies
}

#[test]
fn a_hash_that_fills_the_server_has_a_history_and_is_undone_by_fields() {
    // Above 48 MB the limit is lowered while the process exceeds its headroom, half of which the code of this build takes.
    const FIELDS: i64 = 2300;
    if subject_is_oracle() {
        return;
    }
    // The hash is in changes, or in a snapshot.
    for from_start in ["yes", "no"] {
        let launch = recorded()
            .set("record", from_start)
            .set("record-inputs", "no");
        let server = launch.set("save", "").set("rdbcompression", "no").start();
        let (mut conn, value) = (server.conn(), "v".repeat(16 << 10));
        for n in 0..FIELDS {
            conn.cmd(&["HSET", "h", &format!("f{n}"), &value]);
        }
        run(
            &mut conn,
            "HSET h small a-value-of-more-than-twenty-bytes; PEXPIREAT h 4000000000000; \
             HPEXPIREAT h 3900000000000 FIELDS 1 small; CONFIG SET record yes",
        );
        await_recording(&mut conn);
        let maxmemory = conn.info("memory", "used_memory").parse::<u64>().unwrap() + MB;
        run(
            &mut conn,
            &format!("CONFIG SET maxmemory {maxmemory}; HDEL h small"),
        );
        check_peak(&server, maxmemory, || {
            let change = field(&conn.ok("HISTORY KEY h COUNT 1"), "changes")
                .items()
                .remove(0);
            let [before, after] = ["before", "after"].map(|name| field(&change, name));
            assert_eq!(elements(&before), "small a-value-of-more-than-twenty-bytes");
            assert_eq!(field(&after, "length").int(), Some(FIELDS));
            assert_eq!(field(&after, "expires").int(), Some(4_000_000_000_000));
            assert_eq!(undo(&mut conn, "COMMAND hdel"), ["RESTORED"]);
            let mut text = |command| conn.ok(command).items()[0].text();
            assert_eq!(text("HMGET h small"), "a-value-of-more-than-twenty-bytes");
            assert_eq!(text("HPEXPIRETIME h FIELDS 1 small"), "3900000000000");

            // Beside a hash that is created, and a key of another type.
            run(
                &mut conn,
                "CLIENT SETNAME job; HSET h new 1 f7 short; HSET other a 1; SET text 1; CLIENT SETNAME me",
            );
            let replies = undo(&mut conn, "SINCE 1 CLIENT job");
            assert_eq!(replies, ["DELETED", "DELETED", "RESTORED"]);
            assert_eq!(conn.ok("HGET h f7").text(), value);
            assert_eq!(conn.ok("HLEN h").int(), Some(FIELDS + 1));
            assert_eq!(conn.ok("PEXPIRETIME h").int(), Some(4_000_000_000_000));

            conn.ok("PERSIST h");
            let refusal = conn.run("UNDO PLAN COMMAND persist").text();
            assert!(refusal.starts_with("OOM"), "{refusal}");
        });
        // As the error says.
        conn.ok(&format!("CONFIG SET maxmemory {}", 6 * maxmemory));
        assert_eq!(undo(&mut conn, "COMMAND persist"), ["RESTORED"]);
        assert_eq!(conn.ok("PEXPIRETIME h").int(), Some(4_000_000_000_000));
    }
}

#[test]
fn a_plan_takes_little_memory_without_a_limit() {
    const KEYS: i64 = 64_000;
    if subject_is_oracle() {
        return;
    }
    let server = with_new_keys(KEYS);
    // With the headroom, the plan may add 64 MB.
    check_peak(&server, status_bytes(&server, "VmRSS:") + 16 * MB, || {
        let plan = server.ok("UNDO PLAN SINCE 1 COMMAND mset");
        assert_eq!(field(&plan, "delete").int(), Some(KEYS));
    });
}

/// A server that has got `keys` keys after a flush.
fn with_new_keys(keys: i64) -> Server {
    let launch = recorded().set("save", "").set("record-inputs", "no");
    let server = launch.start();
    let mut conn = server.conn();
    await_recording(&mut conn);
    run(&mut conn, "MSET 1 old kept old; FLUSHALL");
    for first in (0..keys).step_by(1000) {
        let pairs = (first..first + 1000).map(|n| format!(" {n} v"));
        conn.ok(&format!("MSET{}", String::from_iter(pairs)));
    }
    server
}

#[test]
fn many_keys_are_planned_in_little_memory() {
    const KEYS: i64 = 40_000;
    if subject_is_oracle() {
        return;
    }
    let server = with_new_keys(KEYS);
    let mut conn = server.conn();
    conn.ok("CONFIG SET maxmemory 4mb");
    check_peak(&server, 4 * MB, || {
        let plan = conn.ok("UNDO PLAN SINCE 1 COMMAND mset");
        assert_eq!(field(&plan, "delete").int(), Some(KEYS));
        let plan = conn.ok("UNDO PLAN COMMAND flushall");
        assert_eq!(
            ["restore", "keep"].map(|it| field(&plan, it).int()),
            [Some(1); 2]
        );
    });
}
