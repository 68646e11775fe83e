//! Commands with very many arguments. The sizes are such that no reply would come in time if the work grew with their square.

use super::{numbered, send_all, words};
use reprise_tests::{Value, subject};

#[test]
fn difference_of_many_sorted_sets() {
    const SETS: usize = 80_000;
    let server = subject().start();
    let mut conn = server.conn();
    send_all(&mut conn, numbered("ZADD k# 1 # 2 other", SETS - 2));
    conn.ok(&format!("SADD plain {}", words("#", 10)));
    conn.ok(&format!("ZADD large {} 0 {SETS}", words("0 x#", SETS)));
    conn.ok(&format!("ZADD all {} 0.5 left", words("# #", SETS)));
    let keys = format!("{} all plain large {}", SETS + 3, words("k#", SETS));
    assert_eq!(conn.run(&format!("ZDIFFSTORE d {keys}")), Value::Int(2));
    let left = ["left", "0.5", "79999", "79999"].map(Value::bulk);
    assert_eq!(conn.run("ZRANGE d 0 -1 WITHSCORES").items(), left);
    assert_eq!(conn.run(&format!("ZDIFF {keys} WITHSCORES")).items(), left);
}

#[test]
fn set_algebra_with_repeated_keys() {
    const MEMBERS: usize = 30_000;
    let server = subject().start();
    let mut conn = server.conn();
    conn.ok(&format!("SADD a {} only-a", words("m#", MEMBERS)));
    conn.ok(&format!("SADD b {} only-b", words("m#", MEMBERS)));
    let (both, count) = (words("a b", MEMBERS), 2 * MEMBERS);
    for (command, size) in [
        (format!("SUNIONSTORE d {both}"), MEMBERS + 2),
        (format!("SINTERSTORE d {both}"), MEMBERS),
        (format!("SINTERCARD {count} {both}"), MEMBERS),
        (format!("ZINTERCARD {count} {both}"), MEMBERS),
        (format!("SDIFFSTORE d {both}"), 0),
        (format!("ZDIFFSTORE d {count} {both}"), 0),
        (format!("SDIFFSTORE d a {}", words("b", MEMBERS)), 1),
    ] {
        assert_eq!(conn.run(&command), Value::Int(size as i64), "{command:.12}");
    }
}

#[test]
fn watch_of_many_keys() {
    const KEYS: usize = 200_003;
    let server = subject().start();
    let mut conn = server.conn();
    let watch = format!("WATCH {}", words("k#", KEYS));
    conn.ok(&watch);
    conn.ok(&watch);
    conn.ok("SELECT 1");
    conn.ok("WATCH k1 k1");
    let info = conn.run("CLIENT INFO").text();
    assert!(info.contains(&format!(" watch={} ", KEYS + 1)), "{info}");
    server.ok("SET k77777 changed");
    conn.ok("MULTI");
    assert!(conn.run("EXEC").is_null());
}

#[test]
fn filter_with_many_operators_in_a_row() {
    let server = subject().start();
    let mut conn = server.conn();
    conn.ok(r#"VADD v VALUES 2 1 2 a SETATTR {"n":1}"#);
    for (opening, found) in [("(", 1), ("!(", 0)] {
        let filter = format!("{}.n{}", opening.repeat(300_001), ")".repeat(300_001));
        let reply = conn.ok(&format!("VSIM v ELE a FILTER {filter}"));
        assert_eq!(reply.items().len(), found);
    }
}

#[test]
fn bit_operations_on_one_long_and_many_short_strings() {
    const SHORT: usize = 50_000;
    let server = subject().start();
    let mut conn = server.conn();
    send_all(&mut conn, numbered("SET k# a", SHORT));
    conn.ok("SETRANGE long 0 c");
    conn.ok("SETRANGE long 8000000 z");
    for step in ["8192", "0"] {
        conn.ok(&format!("CONFIG SET long-command-step {step}"));
        for (operation, first, last) in
            [("OR", "c", "z"), ("AND", "a", "\0"), ("DIFF", "\x02", "z")]
        {
            conn.ok(&format!("BITOP {operation} d long {}", words("k#", SHORT)));
            assert_eq!(conn.run("GETRANGE d 0 0"), Value::bulk(first));
            assert_eq!(conn.run("GETRANGE d 8000000 -1"), Value::bulk(last));
        }
    }
}

#[test]
fn deletion_of_many_entries_with_many_groups() {
    const MANY: usize = 40_000;
    let server = subject().start();
    let mut conn = server.conn();
    send_all(&mut conn, numbered("XADD s # f v", MANY));
    send_all(&mut conn, numbered("XGROUP CREATE s g# $", MANY));
    send_all(&mut conn, numbered("XCLAIM s g# c 0 1 FORCE JUSTID", MANY));
    let ids = format!("IDS {MANY} {}", words("#", MANY));
    conn.ok(&format!("XDELEX s ACKED {ids}"));
    assert_eq!(conn.run("XLEN s"), Value::Int(1));
    conn.ok(&format!("XDELEX s DELREF {ids}"));
    assert_eq!(conn.run("XLEN s"), Value::Int(0));
    assert_eq!(conn.run("XPENDING s g777").items()[0], Value::Int(0));
}

#[test]
fn user_with_many_patterns() {
    const PATTERNS: usize = 150_000;
    let server = subject().start();
    let mut conn = server.conn();
    let patterns = words("%R~k# &c#", PATTERNS);
    conn.ok(&format!("ACL SETUSER u +@all {patterns}"));
    conn.ok("ACL SETUSER u %W~k7 &c7");
    assert!(conn.run("ACL DRYRUN u SET k7 v GET").is_ok());
    assert!(!conn.run("ACL DRYRUN u SET k8 v").is_ok());
    conn.ok("ACL SETUSER u resetkeys resetchannels ~k8 &c8");
    assert!(conn.run("ACL DRYRUN u SET k8 v").is_ok());
    assert!(conn.run("ACL DRYRUN u PUBLISH c8 m").is_ok());
}

#[test]
fn library_with_many_functions() {
    let server = subject().start();
    let code = "#!lua name=many\n\
        for i = 1, 50000 do redis.register_function('f' .. i, function() return i end) end";
    assert_eq!(
        server.conn().cmd(&["FUNCTION", "LOAD", code]),
        Value::bulk("many")
    );
    assert_eq!(server.run("FCALL f49999 0"), Value::Int(49_999));
}
